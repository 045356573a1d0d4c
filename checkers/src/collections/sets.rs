//! Sets that only grow, among them the messages of a broadcast.
//!
//! - *No thin air*: a read returns only what somebody had sent by then, unless that was refused.
//! - *No repeated element*: a read returns nothing more often than it was sent.
//! - *No lost update*: a final read returns everything that had been acknowledged, or returned by another read, before
//!   it began.
//! - *Regular reads* (by the claim `quorum`): every read returns everything that was acknowledged before it began.
//! - *Monotonic replicas* (if promised): a read returns everything that an earlier one returned at the same node.
//!
//! O((operations + returned elements) · log operations).

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap},
};

use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;

use super::{
    Call, CollectionFinding, CollectionHistory, CollectionOperation, VerdictBuilder,
    identities::Identities, items, tries::Tries,
};
use crate::{
    history::{OpId, Status},
    verdict::Invariant,
};

/// In histories with more reads times elements than this, delays are not measured.
const MAX_MEASURED_PAIRS: usize = 100_000_000;

/// What was sent, and who knew of it first.
struct Element {
    /// The requests to add it.
    sent: Tries,
    /// The first moment at which it was acknowledged, and that request.
    acknowledged: Option<(u64, OpId)>,
    /// The first moment at which a read had returned it, and that read.
    first_returned: Option<(u64, OpId)>,
    /// The last read that returned it, by its position, and how often.
    returned: (usize, usize),
    /// When the last read began that lacked it.
    lacked: u64,
}

impl Element {
    /// When it was first known, and by whom.
    fn known(&self) -> Option<(u64, OpId)> {
        self.acknowledged
            .into_iter()
            .chain(self.first_returned)
            .min()
    }
}

/// An answered read.
struct SetRead<'h> {
    op: OpId,
    operation: &'h CollectionOperation,
    completed: u64,
    elements: Vec<u32>,
}

/// What reads have to return.
struct Demand {
    invariant: Invariant,
    /// From when on they have to return an element, and who had it then.
    due: fn(&Element) -> Option<(u64, OpId)>,
    /// Whether this is asked of final reads only.
    of_final: bool,
    /// The moments from which on there is one element more to return, in order.
    times: Vec<u64>,
}

impl Demand {
    fn all(elements: &[Element]) -> [Self; 2] {
        let demand = |invariant, due: fn(&Element) -> Option<(u64, OpId)>, of_final| {
            let times = elements.iter().filter_map(|element| Some(due(element)?.0));
            let mut times: Vec<u64> = times.collect();
            times.sort_unstable();
            Self {
                invariant,
                due,
                of_final,
                times,
            }
        };
        [
            demand(Invariant::NoLostUpdate, Element::known, true),
            demand(
                Invariant::RegularReads,
                |element| element.acknowledged,
                false,
            ),
        ]
    }

    /// Compares what a read returned with what it had to.
    fn check(
        &self,
        read: &SetRead<'_>,
        (position, returned): (usize, &[u32]),
        elements: &[Element],
        results: &mut VerdictBuilder,
    ) {
        let applies = if self.of_final {
            read.operation.action.last
        } else {
            results.has_regular_reads()
        };
        if !applies {
            return;
        }
        let began = read.operation.invoked;
        let is_due = |element: &Element| (self.due)(element).filter(|(at, _)| *at < began);
        let all = self.times.partition_point(|at| *at < began);
        let there = returned.iter();
        let there = there.filter(|element| is_due(&elements[**element as usize]).is_some());
        let missing = all - there.count();
        results.record_checks(self.invariant, (all as u64, missing as u64), || {
            elements.iter().find_map(|element| {
                if element.returned.0 == position {
                    return None;
                }
                let (_, known_by) = is_due(element)?;
                Some(is_missing(element, known_by, read.op))
            })
        });
    }
}

pub(super) fn check(history: &CollectionHistory, results: &mut VerdictBuilder) {
    let mut names = Identities::default();
    let mut elements = sent(history, &mut names);
    let reads = answered(history, &names, &mut elements, results);
    let demands = Demand::all(&elements);
    let mut by_node: BTreeMap<u32, ReturnedElements> = BTreeMap::new();
    let measures = reads.len().saturating_mul(elements.len()) <= MAX_MEASURED_PAIRS;
    for (position, read) in reads.iter().enumerate() {
        let returned = count(&mut elements, (position, read), results);
        if measures {
            note_lacking(&mut elements, (position, read));
        }
        let began = read.operation.invoked;
        for demand in &demands {
            demand.check(read, (position, &returned), &elements, results);
        }
        if results.promise.replica_monotonic {
            let of_node = by_node.entry(read.operation.node).or_default();
            of_node.advance(began, &reads);
            of_node.check(read.op, (position, &returned), &elements, results);
            of_node.in_flight.push(Reverse((read.completed, position)));
        }
    }
    if measures {
        let known = elements.iter().filter_map(|element| {
            let (at, _) = element.known()?;
            Some(element.lacked.saturating_sub(at))
        });
        results.figures.delays = known.collect();
    }
    let is_final = |read: &SetRead<'_>| read.operation.action.last;
    let mut acknowledged = elements.iter().filter_map(|element| element.acknowledged);
    if let Some((_, write)) = acknowledged.next()
        && !reads.iter().any(is_final)
    {
        results.record_missing_final_read(write);
    }
}

/// What a node has returned.
#[derive(Default)]
struct ReturnedElements {
    /// The reads that had not ended when the last one began, by their ends and positions.
    in_flight: BinaryHeap<Reverse<(u64, usize)>>,
    /// What the others returned, each with the first that did.
    by_now: HashMap<u32, OpId, FxBuildHasher>,
}

impl ReturnedElements {
    /// Adds what reads returned that had ended before this moment.
    fn advance(&mut self, moment: u64, reads: &[SetRead<'_>]) {
        while let Some(Reverse((ended, position))) = self.in_flight.peek().copied()
            && ended < moment
        {
            self.in_flight.pop();
            let read = &reads[position];
            for element in &read.elements {
                self.by_now.entry(*element).or_insert(read.op);
            }
        }
    }

    /// Compares what a read returned with what its node had returned before it began.
    fn check(
        &self,
        read: OpId,
        (position, returned): (usize, &[u32]),
        elements: &[Element],
        results: &mut VerdictBuilder,
    ) {
        let there = returned.iter();
        let there = there.filter(|element| self.by_now.contains_key(*element));
        let all = self.by_now.len();
        let counts = (all as u64, (all - there.count()) as u64);
        results.record_checks(Invariant::ReplicaMonotonicity, counts, || {
            let lacks =
                |(element, _): &(&u32, &OpId)| elements[**element as usize].returned.0 != position;
            let (element, earlier) = self.by_now.iter().filter(lacks).min()?;
            let write = elements[*element as usize].sent.all[0];
            let earlier = *earlier;
            let finding = CollectionFinding::Vanished {
                earlier,
                read,
                write,
            };
            Some((vec![write, earlier, read], finding))
        });
    }
}

/// The proof that a read lacks an element.
fn is_missing(element: &Element, known_by: OpId, read: OpId) -> (Vec<OpId>, CollectionFinding) {
    let write = element
        .acknowledged
        .map_or(element.sent.all[0], |(_, op)| op);
    let seen_by = (known_by != write).then_some(known_by);
    let finding = CollectionFinding::Missing {
        read,
        write,
        seen_by,
    };
    (vec![write, known_by, read], finding)
}

/// Notes which elements a read lacks, for the delays.
fn note_lacking(elements: &mut [Element], (position, read): (usize, &SetRead<'_>)) {
    let began = read.operation.invoked;
    for element in elements {
        if element.returned.0 != position {
            element.lacked = element.lacked.max(began);
        }
    }
}

/// The answered reads. Checks where their elements come from, and notes which reads were the first to return them.
fn answered<'h>(
    history: &'h CollectionHistory,
    names: &Identities,
    elements: &mut [Element],
    results: &mut VerdictBuilder,
) -> Vec<SetRead<'h>> {
    let mut reads = Vec::new();
    for (op, operation) in history.numbered() {
        let Some(completed) = operation.acknowledged() else {
            continue;
        };
        if operation.action.call != Call::Read {
            continue;
        }
        let returned = items(&operation.action.response).iter();
        let mut known = Vec::with_capacity(returned.len());
        for json in returned {
            let element = names.find(json);
            let sent = element.map(|element| &elements[element as usize].sent);
            let known_by_then = sent.is_some_and(|sent| sent.by(completed) > 0);
            let broken = (!known_by_then).then(|| {
                let sent = sent.and_then(|sent| sent.all.first().copied());
                let evidence = sent.into_iter().chain([op]).collect();
                let element = json.clone().into();
                (
                    evidence,
                    CollectionFinding::FromNowhere { op, element, sent },
                )
            });
            results.record_check(Invariant::NoThinAir, broken);
            known.extend(element);
        }
        for element in &known {
            let first_returned = &mut elements[*element as usize].first_returned;
            if first_returned.is_none_or(|(first, _)| completed < first) {
                *first_returned = Some((completed, op));
            }
        }
        reads.push(SetRead {
            op,
            operation,
            completed,
            elements: known,
        });
    }
    reads
}

/// Everything that was sent, by the number of its name.
fn sent(history: &CollectionHistory, names: &mut Identities) -> Vec<Element> {
    let mut elements: Vec<Element> = Vec::new();
    for (op, operation) in history.numbered() {
        if !matches!(operation.action.call, Call::Add | Call::Broadcast) {
            continue;
        }
        let number = names.number(&operation.action.request.to_json()) as usize;
        if number == elements.len() {
            elements.push(Element {
                sent: Tries::default(),
                acknowledged: None,
                first_returned: None,
                returned: (usize::MAX, 0),
                lacked: 0,
            });
        }
        let element = &mut elements[number];
        element.sent.push(op, operation);
        let acknowledged = operation.acknowledged().map(|at| (at, op));
        element.acknowledged = element.acknowledged.into_iter().chain(acknowledged).min();
    }
    elements
}

/// Counts how often a read returned each element, and compares that with how often it was sent. Returns the different
/// elements.
fn count(
    elements: &mut [Element],
    (position, read): (usize, &SetRead<'_>),
    results: &mut VerdictBuilder,
) -> Vec<u32> {
    let mut different = Vec::with_capacity(read.elements.len());
    for number in &read.elements {
        let element = &mut elements[*number as usize];
        if element.returned.0 != position {
            element.returned = (position, 0);
            different.push(*number);
        }
        element.returned.1 += 1;
        let times = element.returned.1;
        let sent = element.sent.by(read.completed);
        // What nobody had sent is another violation.
        let broken = (times > 1 && sent < times).then(|| {
            let op = read.op;
            let write = element.sent.all[0];
            let finding = CollectionFinding::Repeated { op, write, sent };
            let evidence = element.sent.all.iter().copied().take(sent.max(1));
            (evidence.chain([op]).collect(), finding)
        });
        results.record_check(Invariant::NoRepeatedElement, broken);
    }
    different
}

/// Used by the situations: whether an answered read returned something.
pub(super) fn returned_something(operation: &CollectionOperation) -> bool {
    operation.status == Status::Ok && !items(&operation.action.response).is_empty()
}
