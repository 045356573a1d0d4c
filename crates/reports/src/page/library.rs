//! A finding in a library: its script, with a lane for each replica.

use std::collections::BTreeSet;

use maud::html;
use sibcheck_base::{outside::Outside, sorting::Gather as _};
use sibcheck_checkers::{
    Outcome,
    history::{Clock, OpId, Party, Status, TimeNs},
};
use sibcheck_libraries::ScriptFinding;

use super::{Section, diagram::diagram, document, text};
use crate::picture::{Arrow, Bar, Fate, Lane, Picture};

/// The page that is saved with a finding in a library.
pub fn of_script(subject: &str, finding: &ScriptFinding) -> String {
    document(&[section(subject, finding, 0)])
}

/// A finding as the section of a page at this position.
pub(super) fn section(subject: &str, finding: &ScriptFinding, position: usize) -> Section {
    let name = format!("script{position}");
    let label = "The steps of each replica";
    Section {
        subject: Outside(subject).to_string(),
        title: finding.headline(),
        outcome: finding.is_violation().then_some(Outcome::Violated),
        content: html! {
            figure {
                div.scroll tabindex="0" role="group" aria-label=(label) { (diagram(&picture(finding), &name, label)) }
            }
            @for number in 1..=finding.events.len() { span id={ (name) "-" (number) } {} }
            (text(&finding.to_string()))
        },
    }
}

fn picture(
    ScriptFinding {
        events,
        values,
        kind,
        ..
    }: &ScriptFinding,
) -> Picture {
    let sources = events.iter().filter_map(|event| Some(event.source?.0));
    let replicas: BTreeSet<_> = events
        .iter()
        .map(|event| event.replica)
        .chain(sources)
        .gather();
    let lane = |replica| replicas.range(..replica).count();
    let begin = |step| 2 * step as TimeNs;
    let mut picture = Picture {
        clock: Clock::Positions,
        is_script: true,
        ..Picture::default()
    };
    for (number, replica) in (0..).zip(&replicas) {
        picture.lanes.push(Lane {
            name: format!("n{}", replica + 1),
            party: Party::Client(number),
        });
    }
    for (op, (at, event)) in (0..).zip(events.iter().enumerate()) {
        picture.bars.push(Bar {
            op: OpId(op),
            number: Some(at + 1),
            lane: lane(event.replica),
            node: None,
            begin: begin(at),
            end: Some(begin(at) + 1),
            request: Outside(&event.text).to_string(),
            response: Outside(event.result.as_deref().unwrap_or("ok")).to_string(),
            status: Status::Ok,
            expected: None,
            key: None,
        });
        if let Some((replica, step)) = event
            .source
            .filter(|(replica, _)| *replica != event.replica)
        {
            let last = events[..=step]
                .iter()
                .rposition(|event| event.replica == replica);
            picture.arrows.push(Arrow {
                from: lane(replica),
                to: lane(event.replica),
                sent: last.map_or(begin(at), |last| begin(last) + 1),
                ended: Some(begin(at)),
                fate: Fate::Delivered,
                content: event.text.clone(),
            });
        }
    }
    if let Some(last) = picture.bars.last_mut() {
        (last.response, last.expected) = match values {
            Some((expected, actual)) => (
                Outside(actual).to_string(),
                Some(format!("be {}", Outside(expected))),
            ),
            None => ((*kind).to_owned(), Some("return".to_owned())),
        };
    }
    picture.labels = vec![String::new(); picture.arrows.len()];
    picture
}
