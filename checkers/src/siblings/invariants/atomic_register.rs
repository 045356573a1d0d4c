//! Linearizability of one key in the replica model: an atomic register, in O(n log n).
//!
//! **Definition.** There is one order of all acknowledged operations and some of those with an
//! unknown outcome, in which an operation that completed before another was invoked comes first,
//! and every read returns the last write before it. On one node every write supersedes all that
//! came before, so an answer has at most one sibling; before the first write it has none.
//!
//! **Criterion** (Gibbons & Korach 1997). Values are unique, so in any order each write stands
//! together with the reads of its value: a *cluster*. Let `end` be the earliest completion in a
//! cluster and `start` the latest invocation. One cluster has to come before another when its `end`
//! is before the other's `start`. The history is linearizable iff no two clusters have to come
//! before each other. The empty register is a cluster that precedes everything: its `end` is before
//! all times. A write with an unknown outcome that no read returned is left out, since it may never
//! have happened.
//!
//! ```text
//! c1  write "a" ─ ok
//! c2                  write "b" ─ ok
//! c3                                  read ─ ok ["a"]
//! ```
//!
//! Sound and complete for answers without thin air; an answer with more than one sibling is a
//! violation by itself. Equal times do not order operations of different clients. A client's own
//! operations are ordered even if it invokes one at the instant at which the one before completed.
//! With such clients, several clusters may have to precede each other in a longer cycle. That cycle
//! is searched for in the graph itself, on keys of up to [`MAX_PAIRWISE_OPERATIONS`] operations; larger keys
//! are checked by time alone. An empty answer that may leave out the tombstone of a delete has many
//! explanations, so a key with such an answer is `Unknown`. Evidence: a conflicting pair of
//! clusters, reduced to the operations that prove the conflict. Sources: Gibbons & Korach 1997;
//! Herlihy & Wing 1990; Misra 1986.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use sibcheck_base::sorting::Gather as _;

use super::{CheckInput, Findings};
use crate::{
    history::{OpId, Status, TimeNs},
    siblings::causality::KeyView,
    verdict::{Reason, SiblingFinding},
};

/// A write and the reads of its value.
#[derive(Clone, Copy, Default)]
struct ValueCluster {
    write: Option<OpId>,
    /// The operation that completed first.
    first_done: Option<Span>,
    /// The operation that was invoked last.
    last_begun: Option<Span>,
}

/// The invocation and completion of an operation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Span {
    op: OpId,
    start: TimeNs,
    /// `None` when the outcome is unknown.
    end: Option<TimeNs>,
}

pub(super) fn linearizability(input: &CheckInput<'_, '_>, found: &mut Findings) {
    let view = input.view;
    if view.leaves_deletes_open() {
        return found.leave_open(Reason::HiddenTombstones);
    }
    if let Some(circle) = circle_at_once(view) {
        found.violated(|| circle);
    }
    let mut clusters = clusters(view, found);
    clusters.sort_by_key(|cluster| (cluster.end(), cluster.write));
    // For each prefix of the clusters, the one in it that starts last.
    let mut latest: Vec<usize> = Vec::with_capacity(clusters.len());
    for (at, cluster) in clusters.iter().enumerate() {
        let before = at.min(clusters.partition_point(|earlier| earlier.end() < cluster.start()));
        if let Some(&other) = before.checked_sub(1).and_then(|last| latest.get(last)) {
            let other = &clusters[other];
            if let Some(proof) = conflict(view, other, cluster) {
                found.violated(|| proof);
            }
        }
        let so_far = latest.last().copied().unwrap_or(at);
        let later = cluster.start() > clusters[so_far].start();
        latest.push(if later { at } else { so_far });
    }
}

/// The clusters that have to be in the order. The empty register comes first.
fn clusters(view: &KeyView<'_>, found: &mut Findings) -> Vec<ValueCluster> {
    let mut clusters = vec![ValueCluster::default(); view.writes.len() + 1];
    for (number, write) in view.writes.iter().enumerate() {
        let cluster = &mut clusters[number + 1];
        cluster.write = Some(write.id);
        if write.acknowledged() {
            cluster.add(view, write.id);
        }
    }
    for read in view.sound_reads() {
        found.tested();
        match (read.siblings.len(), read.returned.iter().next()) {
            (0, _) => clusters[0].add(view, read.id),
            (1, Some(write)) => {
                clusters[write + 1].add(view, read.id);
                clusters[write + 1].add(view, view.writes[write].id);
            }
            _ => found.violated(|| {
                let mut evidence: Vec<_> = view.ids(&read.returned).collect();
                evidence.push(read.id);
                (evidence, SiblingFinding::RegisterSplit { read: read.id })
            }),
        }
    }
    clusters.retain(|cluster| cluster.last_begun.is_some());
    clusters
}

impl ValueCluster {
    fn add(&mut self, view: &KeyView<'_>, op: OpId) {
        let operation = view.operation(op);
        let span = Span {
            op,
            start: operation.invoked,
            end: operation
                .completed
                .filter(|_| operation.status != Status::Info),
        };
        if self.last_begun.is_none_or(|last| last.start < span.start) {
            self.last_begun = Some(span);
        }
        let sooner =
            |first: Span| span.end.is_some() && (first.end.is_none() || span.end < first.end);
        if self.first_done.is_none_or(sooner) {
            self.first_done = Some(span);
        }
    }

    /// The earliest completion; `None`, which is before all times, for the empty register.
    fn end(&self) -> Option<TimeNs> {
        let end = self.first_done.and_then(|span| span.end);
        self.write.map(|_| end.unwrap_or(TimeNs::MAX))
    }

    fn start(&self) -> Option<TimeNs> {
        self.last_begun.map(|span| span.start)
    }
}

/// The proof that two clusters have to come before each other, if they do, with as few operations
/// as possible.
///
/// `first` has the smaller `end`, which is therefore also before its own `start`. That `start` must
/// then belong to a read, since no write is invoked after a read of it has completed.
fn conflict(
    view: &KeyView<'_>,
    first: &ValueCluster,
    second: &ValueCluster,
) -> Option<(Vec<OpId>, SiblingFinding)> {
    let mut kept = [*first, *second];
    if !conflicting(&kept) {
        return None;
    }
    // The register was empty before any operation, so this needs no evidence.
    kept[0].first_done.take_if(|_| first.write.is_none());
    for side in 0..2 {
        let Some(write) = kept[side].write else {
            continue;
        };
        let mut single = ValueCluster {
            write: Some(write),
            ..ValueCluster::default()
        };
        single.add(view, write);
        for (done, begun) in [(true, true), (true, false), (false, true)] {
            let mut fewer = kept;
            if done {
                fewer[side].first_done = single.first_done;
            }
            if begun {
                fewer[side].last_begun = single.last_begun;
            }
            if conflicting(&fewer) {
                kept = fewer;
                break;
            }
        }
    }
    for side in 0..2 {
        let mut merged = kept;
        let spans = [kept[side].first_done, kept[side].last_begun];
        // The write belongs to the evidence anyway.
        if spans
            .iter()
            .flatten()
            .any(|span| Some(span.op) == kept[side].write)
        {
            continue;
        }
        for span in spans {
            merged[side].first_done = span;
            merged[side].last_begun = span;
            if kept[side].write.is_some() && conflicting(&merged) {
                kept = merged;
                break;
            }
        }
    }
    let [first, second] = kept;
    let spans = [
        first.first_done,
        first.last_begun,
        second.first_done,
        second.last_begun,
    ];
    let mut evidence: Vec<_> = spans.iter().flatten().map(|span| span.op).collect();
    evidence.extend(first.write.into_iter().chain(second.write));
    let finding = SiblingFinding::RegisterWentBack {
        read: first.last_begun?.op,
        first_done: first.first_done.map(|span| span.op),
        replaced_by: second.write?,
        begun: second.last_begun?.op,
        done: second.first_done?.op,
    };
    Some((evidence, finding))
}

fn conflicting([one, other]: &[ValueCluster; 2]) -> bool {
    one.end() < other.start() && other.end() < one.start()
}

/// The largest number of operations that are compared pairwise.
const MAX_PAIRWISE_OPERATIONS: usize = 200;

/// A cycle of clusters that each have to come before the next. It is possible only where a client
/// invoked an operation at the instant at which its previous one completed.
fn circle_at_once(view: &KeyView<'_>) -> Option<(Vec<OpId>, SiblingFinding)> {
    if !invokes_without_delay(view) {
        return None;
    }
    let members = members(view);
    if members.len() > MAX_PAIRWISE_OPERATIONS {
        return None;
    }
    // For each ordered pair of clusters, two operations that prove it: one of the first completed
    // before one of the second was invoked.
    let mut steps: BTreeMap<(usize, usize), [OpId; 2]> = BTreeMap::new();
    for &(from, done) in &members {
        for &(to, begun) in &members {
            if from != to && view.precedes(done, begun) {
                steps.entry((from, to)).or_insert([done, begun]);
            }
        }
    }
    let clusters: BTreeSet<usize> = members.iter().map(|(cluster, _)| *cluster).gather();
    let empty = clusters.contains(&0);
    let before =
        |from: usize, to: usize| steps.contains_key(&(from, to)) || empty && from == 0 && to != 0;
    let circles = clusters.iter().filter_map(|cluster| {
        let mut reached: BTreeMap<usize, usize> = BTreeMap::new();
        let mut queue = VecDeque::from([*cluster]);
        while let Some(at) = queue.pop_front() {
            if at != *cluster && before(at, *cluster) {
                let back = |at: &usize| reached.get(at).copied();
                return Some(std::iter::successors(Some(at), back).collect::<Vec<_>>());
            }
            for next in &clusters {
                if next != cluster && !reached.contains_key(next) && before(at, *next) {
                    reached.insert(*next, at);
                    queue.push_back(*next);
                }
            }
        }
        None
    });
    let mut circle = circles.min_by_key(Vec::len)?;
    circle.reverse();
    let next = |at: usize| circle[(at + 1) % circle.len()];
    let pairs = (0..circle.len()).filter_map(|at| steps.get(&(circle[at], next(at))).copied());
    let steps: Vec<[OpId; 2]> = pairs.collect();
    let writes = circle.iter().filter_map(|cluster| cluster.checked_sub(1));
    let mut evidence: Vec<OpId> = writes.map(|write| view.writes[write].id).collect();
    evidence.extend(steps.as_flattened());
    Some((evidence, SiblingFinding::RegisterCircle { steps }))
}

/// Whether a client invoked an operation at the instant at which its previous one completed.
fn invokes_without_delay(view: &KeyView<'_>) -> bool {
    let writes = view.writes.iter().map(|write| write.id);
    let mut operations: Vec<OpId> = writes
        .chain(view.reads.iter().map(|read| read.id))
        .collect();
    operations.sort_unstable();
    let mut over = BTreeSet::new();
    operations.into_iter().any(|op| {
        let operation = view.operation(op);
        let is_immediate = over.contains(&(operation.client, Some(operation.invoked)));
        if operation.status == Status::Ok {
            over.insert((operation.client, operation.completed));
        }
        is_immediate
    })
}

/// The operations that have to be in the order, each with the number of its cluster.
fn members(view: &KeyView<'_>) -> BTreeSet<(usize, OpId)> {
    let mut members = BTreeSet::new();
    for (number, write) in view.writes.iter().enumerate() {
        if write.acknowledged() {
            members.insert((number + 1, write.id));
        }
    }
    for read in view.sound_reads() {
        match (read.siblings.len(), read.returned.iter().next()) {
            (0, _) => {
                members.insert((0, read.id));
            }
            (1, Some(write)) => {
                members.insert((write + 1, read.id));
                members.insert((write + 1, view.writes[write].id));
            }
            _ => {}
        }
    }
    members
}
