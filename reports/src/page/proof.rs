//! The proof of a violation on the page: its picture, its steps as a table, and how the siblings came to be.

use std::sync::Arc;

use crate::words::count;
use maud::{Markup, html};
use sibcheck_checkers::{
    AnyJudged, History, Judged, Object, Outcome, by_claim::ByClaim, explanation::What,
    judged::Violated, outside::Outside, shown,
};

use crate::{
    levels::{self, Levels},
    picture::{Picture, Scope, Trace, Versions, Way},
};

use super::{cycle::cycle, diagram::diagram, graph::graph, plot, trace};

/// The most violations that get a picture of their own.
const MOST_PICTURES: usize = 6;

/// A judged history: its violations, or what was tested. `at` tells apart the parts of a page.
pub(super) fn judged(judged: &dyn AnyJudged, text: &str, at: usize) -> Markup {
    let trace = trace(judged, text);
    let violations = judged.violations();
    html! {
        @if let Some(first) = violations.first() {
            (subject(judged, first))
            (violation(judged, 0, &trace, &format!("p{at}")))
            (origins(judged, &trace))
            (others(judged, &violations, &trace, at))
        } @else if let Some(levels) = Levels::of_history(judged) {
            ul { @for (label, text) in levels.rows() { li { (label) ": " (text) } } }
            @for (nth, failure) in levels::failures(judged).iter().enumerate() {
                @if let Some(first) = failure.violations().first() { (subject(failure, first)) }
                (violation(failure, 0, &trace, &format!("p{at}-level{nth}")))
            }
        } @else {
            (without_violation(judged, &trace, at))
        }
        (untested(judged))
        (history(judged))
    }
}

/// Which invariant of what is violated.
fn subject(judged: &dyn AnyJudged, violation: &Violated<'_>) -> Markup {
    let key = shown::key(violation.key.as_str());
    html! {
        p.subject {
            strong { (violation.anomaly) }
            @if violation.is_of_a_key() { ", key " code { (key) } }
            " · claim " (judged.claim_name())
            " · " (violation.anomaly.statement)
        }
    }
}

/// The picture of a violation, what is around it, and its steps.
fn violation(judged: &dyn AnyJudged, at: usize, trace: &Trace, name: &str) -> Markup {
    let picture = Picture::of(judged, Some(at), trace, Scope::Proof);
    let around = Picture::of(judged, Some(at), trace, Scope::Around);
    let more = (
        around.bars.len() - picture.bars.len(),
        around.arrows.len().saturating_sub(picture.arrows.len()),
    );
    html! {
        @if let Some(cycle) = cycle(judged, at, name) { (cycle) }
        (figure(&picture, name, "The steps of the proof, in order of time"))
        (steps(judged, at, &picture, name))
        @if more != (0, 0) {
            details.around {
                summary { "What happened around it: " (numbered(&[(more.0, "more operation"), (more.1, "more message")])) }
                (figure(&around, &format!("{name}-around"), "The operations and messages around the proof"))
            }
        }
    }
}

/// Those of some things of which there are any: `2 more operations and 1 more message`.
fn numbered(things: &[(usize, &str)]) -> String {
    let some = things.iter().filter(|(number, _)| *number > 0);
    let told: Vec<String> = some
        .map(|(number, what)| count(*number as u64, what))
        .collect();
    told.join(" and ")
}

fn figure(picture: &Picture, name: &str, label: &str) -> Markup {
    let left_out = numbered(&[
        (picture.left_out.operations, "more operation"),
        (picture.left_out.messages, "more message"),
    ]);
    html! {
        figure {
            div.scroll tabindex="0" role="group" aria-label=(label) { (diagram(picture, name, label)) }
            figcaption {
                "Time runs down, and is not to scale."
                @if !left_out.is_empty() { " Not drawn: " (left_out) "." }
            }
        }
    }
}

/// The steps and faults of a proof as a table, with all of their text.
fn steps(judged: &dyn AnyJudged, at: usize, picture: &Picture, name: &str) -> Markup {
    let timeline = judged.timeline(at);
    let party = |lane: usize| picture.lanes.get(lane).map(|lane| Outside(&lane.name));
    html! {
        div.scroll tabindex="0" role="group" aria-label="The steps as a table" { table.steps {
            thead { tr {
                th scope="col" { "Step" } th scope="col" { "Time" } th scope="col" { "Who" }
                th scope="col" { "Asked" } th scope="col" { "Answered" } th scope="col" { "It should" }
            } }
            tbody { @for moment in &timeline.moments {
                @match (&moment.what, picture.bars.iter().find(|bar| moment.what == What::Operation(bar.op))) {
                    (What::Operation(_), Some(bar)) => {
                        tr id={ (name) "-" (bar.number.unwrap_or(0)) } class=[bar.expected.as_ref().map(|_| "wrong")]
                            data-find=(moment.text) {
                            th scope="row" { (moment.label) }
                            td { (picture.time(bar.begin)) }
                            td {
                                @if let Some(client) = party(bar.lane) { (client) }
                                @if let Some(node) = bar.node.and_then(party) { " at " (node) }
                            }
                            td { code { (bar.asked) } }
                            td { code { (bar.answered) } }
                            td { @if let Some(expected) = &bar.expected { (expected) } }
                        }
                    }
                    (What::LeftOut(_), _) => tr { td colspan="6" { (moment.text) } },
                    _ => tr.fault data-find=(moment.text) {
                        th scope="row" { (moment.label) }
                        td colspan="5" { (moment.text) }
                    }
                }
            } }
        } }
        @if !picture.relations.is_empty() {
            ul.relations { @for relation in &picture.relations {
                li { (relation.told()) @if relation.in_cycle { ", in a cycle" } }
            } }
        }
    }
}

/// How the siblings of the key came to be, or how a value got through the nodes.
fn origins(judged: &dyn AnyJudged, trace: &Trace) -> Markup {
    let versions = Versions::of(judged, 0);
    let way = Way::of(judged, 0, trace);
    html! {
        @if let Some(versions) = versions.filter(|versions| versions.stored.len() > 1) {
            h2 { "How the versions of " code { (versions.key) } " came to be" }
            @match &versions.disagreement {
                Some(found) => p.wrong {
                    "The store's clocks disagree with what the writers had seen, first at the versions with a red edge"
                    @if judged.sentence(0) != found.told { ": " (found.told) } "."
                },
                None if versions.stored.iter().any(|stored| stored.version.is_some()) => {
                    p { "The store's clocks agree with what the writers had seen." }
                }
                None => {}
            }
            div.scroll tabindex="0" role="group" aria-label="Versions" { (graph(&versions)) }
            @if versions.left_out > 0 { p { "Not drawn: " (count(versions.left_out as u64, "more version")) "." } }
        }
        @if let Some(way) = way {
            h2 { "The way of " code { (way.value) } " through the nodes" }
            ol.way {
                li { (Outside(&way.first)) " got it from a client" }
                @for hop in &way.hops { li { (Outside(&hop.from)) " → " (Outside(&hop.to)) } }
                @for (node, fates) in &way.missed {
                    li.wrong {
                        (Outside(node)) " never got it"
                        @if !fates.is_empty() {
                            ": " (count(fates.len() as u64, "message")) " with it did not arrive ("
                            (fates[0].name()) ")"
                        }
                    }
                }
            }
        }
    }
}

fn others(judged: &dyn AnyJudged, violations: &[Violated<'_>], trace: &Trace, at: usize) -> Markup {
    let others = violations.iter().enumerate().skip(1);
    html! {
        @if violations.len() > 1 {
            h2 { "Also violated" }
            @for (place, other) in others {
                details {
                    summary { strong { (other.anomaly) } ": " (other.sentence()) }
                    @if place <= MOST_PICTURES {
                        (violation(judged, place, trace, &format!("p{at}v{place}")))
                    } @else {
                        p { "Only the first violations are drawn." }
                    }
                }
            }
        }
    }
}

fn without_violation(judged: &dyn AnyJudged, trace: &Trace, at: usize) -> Markup {
    let picture = Picture::of(judged, None, trace, Scope::Proof);
    html! {
        p.subject { "claim " (judged.claim_name()) }
        @if !picture.is_empty() {
            (figure(&picture, &format!("p{at}"), "The first operations, in order of time"))
        }
    }
}

fn untested(judged: &dyn AnyJudged) -> Markup {
    html! {
        @if !judged.unknown().is_empty() {
            h2 { "Not tested" }
            ul { @for unknown in judged.unknown() { li { (judged.why(unknown)) } } }
        }
    }
}

/// What the history exercised.
fn history(judged: &dyn AnyJudged) -> Markup {
    let exercised = judged.exercised();
    html! {
        details {
            summary { "What this history tested: " (count(judged.operations() as u64, "operation")) }
            (plot::counts("Tests of each invariant", exercised.iter().map(|(invariant, times)| (invariant.name(), *times))))
            (plot::counts("Situations", judged.situations().into_iter()))
            (plot::latencies(judged))
        }
    }
}

/// The claims that hold for a history, and those that fail, each with its proof.
pub(super) fn by_claim<A: Object>(
    history: &Arc<History<A>>,
    verdicts: &ByClaim<A>,
    at: usize,
) -> Markup {
    let failing = verdicts.failing();
    html! {
        ul {
            @for verdict in verdicts.holding() { li { "holds: " (verdict.claim) " (" (A::summary(verdict.claim)) ")" } }
            @for verdict in verdicts.undecided() { li { "undecided: " (verdict.claim) } }
        }
        @for (place, verdict) in failing.into_iter().enumerate() {
            @let judged = Judged { history: Arc::clone(history), verdict: verdict.clone() };
            @let title = judged.violations().first().map(Violated::sentence);
            h2 { "fails: " (verdict.claim) " (" (A::summary(verdict.claim)) ")" }
            @if judged.outcome() == Outcome::Violated {
                @if let Some(title) = title { p { (title) } }
                (violation(&judged, 0, &trace(&judged, ""), &format!("p{at}s{place}")))
            }
        }
    }
}
