//! The report as a page for browsers: one file that needs no network, and shows everything without its script.
//!
//! Text from outside cannot become markup, since `maud` escapes whatever is put into a page, nor can it run: the
//! page's policy allows only the style sheet and the script whose hashes it names.

#[cfg(feature = "command-line")]
mod check;
#[cfg(feature = "command-line")]
mod commands;
mod cycle;
mod diagram;
mod events;
mod graph;
mod layout;
mod legend;
mod library;
mod plot;
mod proof;
mod rows;
#[cfg(test)]
mod tests;
mod timeline;

#[cfg(feature = "command-line")]
pub use commands::{HtmlReport, finding_pages};
pub use library::of_script;

use maud::{DOCTYPE, Html, html};
use sibcheck_base::outside::{Outside, OutsideLines};
use sibcheck_campaign::{CheckedRun, ObservedRun, logs::LogViolation};
use sibcheck_checkers::{AnyCheckedHistory, Outcome};

const STYLE: &str = include_str!("style.css");
const SCRIPT: &str = include_str!("script.js");
/// What the page may load and run, with the hashes of its style sheet and script.
const POLICY: &str = include_str!("policy.txt");

/// A section of a page with its own heading.
struct Section {
    /// The store, program or file that it is about.
    subject: String,
    title: String,
    outcome: Option<Outcome>,
    content: Html,
}

/// The observed causes of a finding, which stand above its proof.
fn causes(all: impl IntoIterator<Item = String>) -> Html {
    html! {
        @for cause in all { p { strong { "Cause: " } (Outside(cause)) } }
    }
}

/// The page that is saved with a finding: its proof, and the run that shows it.
pub fn of_run(observed: &ObservedRun) -> String {
    let checked = &*observed.run.history;
    let failure = observed.breach.as_ref().map(ToString::to_string);
    let notes = crate::timeline::notes(checked, &observed.trace);
    let mut causes = crate::timeline::causes(checked, &observed.trace);
    causes.retain(|_| observed.is_finding());
    let content = html! {
        @if let Some(failure) = &failure { (text(failure)) }
        (self::causes(causes.iter().cloned()))
        (proof::checked_history(checked, &observed.trace, 0))
        @for note in notes.iter().filter(|note| !causes.contains(note)) { p { (note) } }
        (message_statistics(&observed.run))
    };
    document(&[Section {
        subject: String::new(),
        title: title(checked)
            .or(observed.log_violation().map(log_title))
            .unwrap_or_else(|| match failure {
                Some(_) => "A node failed".to_owned(),
                None => "This run holds".to_owned(),
            }),
        outcome: Some(observed.outcome()),
        content,
    }])
}

/// The headline of a violation in the logs.
fn log_title(violation: &LogViolation) -> String {
    let text = violation.to_string();
    Outside(text.lines().next().unwrap_or_default()).to_string()
}

/// The headline of the violation that the report leads with.
fn title(checked: &dyn AnyCheckedHistory) -> Option<String> {
    checked
        .violations()
        .get(checked.lead())
        .map(|lead| lead.explanation().to_string())
}

/// Text of several lines.
fn text(text: &str) -> Html {
    html! { pre { (OutsideLines(text)) } }
}

/// A whole page.
fn document(sections: &[Section]) -> String {
    let first = sections
        .first()
        .map_or("sibcheck", |section| &section.title);
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta http-equiv="Content-Security-Policy" content=(POLICY.trim());
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                title { (first) }
                style { (Html::from_already_escaped_const(STYLE)) }
            }
            body {
                form #tools role="search" hidden {
                    label { "Search " input #find type="search" placeholder="key, client, node or value"; }
                    output #found {}
                    span.zoom {
                        button type="button" data-zoom="-1" aria-label="Smaller" { "−" }
                        button type="button" data-zoom="0" aria-label="Fit" { "fit" }
                        button type="button" data-zoom="1" aria-label="Larger" { "+" }
                    }
                }
                main {
                    @for (at, section) in sections.iter().enumerate() {
                        section {
                            @if let Some(outcome) = section.outcome {
                                p class={ "outcome " (outcome.name()) } { (outcome.name()) }
                            }
                            span.checked { (section.subject) }
                            @if at == 0 { h1 { (section.title) } } @else { h1.next { (section.title) } }
                            (section.content)
                        }
                    }
                }
                footer { p { "Made by sibcheck " (env!("CARGO_PKG_VERSION")) ". This file needs no network." } }
                script { (Html::from_already_escaped_const(SCRIPT)) }
            }
        }
    };
    page.into_string()
}

/// The messages and faults of one run.
fn message_statistics(run: &CheckedRun) -> Html {
    let traffic = &run.record.traffic;
    let fates = [
        ("sent", traffic.sent),
        ("between nodes", traffic.between),
        ("lost", traffic.lost),
        ("cut off", traffic.cut),
        ("to dead nodes", traffic.at_dead_node),
        ("delivered twice", traffic.duplicated),
        ("out of order", traffic.reordered),
    ];
    html! {
        details {
            summary { "Message statistics" }
            (plot::counts("Messages", fates.into_iter()))
        }
    }
}
