//! Queues: what was put in comes out.
//!
//! - *No thin air*: only what somebody had put in by then is taken out, unless that was refused.
//! - *No lost update*: once a queue is found empty in the end, everything has been taken out that had been acknowledged
//!   before. A request to take something whose outcome is unknown may have taken one element.
//! - *No repeated element* (by the claim `quorum`): nothing is taken out more often than it was put in. Many queues
//!   deliver again what nobody has confirmed.
//!
//! In which order elements come out is not tested. O(operations · log operations).

use super::{
    Call, CollectionFinding, CollectionHistory, VerdictBuilder, identities::Identities,
    tries::Tries,
};
use crate::{
    history::{OpId, Status},
    sorting::Order,
    verdict::Invariant,
};

/// An element, whoever put it in.
#[derive(Default)]
struct Element {
    /// The requests to put it in.
    put: Tries,
    /// When each of them was acknowledged that was, and the request.
    acknowledged: Vec<(u64, OpId)>,
    /// The requests that took it out.
    taken: Vec<OpId>,
}

pub(super) fn check(history: &CollectionHistory, results: &mut VerdictBuilder) {
    let mut names = Identities::default();
    let mut elements: Vec<Element> = Vec::new();
    for (op, operation) in history.numbered() {
        if operation.action.call == Call::Enqueue {
            let number = names.number(&operation.action.request.to_json()) as usize;
            if number == elements.len() {
                elements.push(Element::default());
            }
            let element = &mut elements[number];
            element.put.push(op, operation);
            let acknowledged = operation.acknowledged().map(|at| (at, op));
            element.acknowledged.extend(acknowledged);
        }
    }
    // Requests that may have taken something, and the last one that found nothing although all had settled.
    let mut unknown = Vec::new();
    let mut empty = None;
    for (op, operation) in history.numbered() {
        if operation.action.call != Call::Dequeue {
            continue;
        }
        if operation.status == Status::Info {
            unknown.push(op);
        }
        let Some(completed) = operation.acknowledged() else {
            continue;
        };
        let taken = &operation.action.response;
        if taken.is_null() {
            let found = operation.action.last.then_some((operation.invoked, op));
            empty = empty.max(found);
            continue;
        }
        let element = names.find(&taken.to_json());
        let put = element.map(|element| &elements[element as usize].put);
        let broken = put.is_none_or(|put| put.by(completed) == 0).then(|| {
            let sent = put.and_then(|put| put.all.first().copied());
            let element = taken.clone();
            let evidence = sent.into_iter().chain([op]).collect();
            (
                evidence,
                CollectionFinding::FromNowhere { op, element, sent },
            )
        });
        results.record_check(Invariant::NoThinAir, broken);
        if let Some(element) = element {
            elements[element as usize].taken.push(op);
        }
    }
    if results.has_regular_reads() {
        for element in &elements {
            element.check_repeated(results);
        }
    }
    let acknowledged = || elements.iter().flat_map(|element| &element.acknowledged);
    match (empty, acknowledged().min()) {
        (Some(empty), _) => check_lost(&elements, empty, &unknown, results),
        (None, Some((_, write))) => results.record_missing_final_read(*write),
        (None, None) => {}
    }
}

impl Element {
    fn check_repeated(&self, results: &mut VerdictBuilder) {
        let sent = self.put.possible();
        // What nobody had put in is another violation.
        let repeated = self.taken.get(sent.max(1)).map(|op| {
            let earlier = self.taken[0];
            let write = self.put.all[0];
            let evidence = self.put.all.iter().chain(&self.taken).copied();
            let finding = CollectionFinding::TakenAgain {
                op: *op,
                earlier,
                write,
                sent,
            };
            (evidence.collect(), finding)
        });
        if !self.taken.is_empty() {
            results.record_check(Invariant::NoRepeatedElement, repeated);
        }
    }
}

/// Everything has been taken that was acknowledged before the queue was found empty.
fn check_lost(
    elements: &[Element],
    (began, read): (u64, OpId),
    unknown: &[OpId],
    results: &mut VerdictBuilder,
) {
    let mut due = 0;
    let mut missing = Vec::new();
    for element in elements {
        let acknowledged = element.acknowledged.iter();
        let before: Vec<OpId> = acknowledged
            .filter(|(at, _)| *at < began)
            .map(|(_, op)| *op)
            .collect();
        due += before.len() as u64;
        missing.extend(before.into_iter().skip(element.taken.len()));
    }
    missing.order();
    let lost = missing.len().saturating_sub(unknown.len());
    results.record_checks(Invariant::NoLostUpdate, (due, lost as u64), || {
        // As many as may have been taken, and one more.
        let evidence = missing.iter().take(unknown.len() + 1).chain(unknown);
        let evidence = evidence.copied().chain([read]).collect();
        let write = *missing.first()?;
        let seen_by = None;
        let finding = CollectionFinding::Missing {
            read,
            write,
            seen_by,
        };
        Some((evidence, finding))
    });
}
