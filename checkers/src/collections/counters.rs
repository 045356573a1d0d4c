//! Counters.
//!
//! - *No thin air*: any other than a final read lies between the least and the greatest sum of some of the numbers that
//!   were added by its end. If the final sum is wrong, only that is reported, since its proof names the cause.
//! - *Exact sum*: a final read returns the sum of all acknowledged numbers, and of some of those whose outcome is
//!   unknown.
//! - *Regular reads* (by the claim `quorum`): a read returns the sum of what was acknowledged before it began, and of
//!   some of what else was added by its end.
//! - *Monotonic replicas* (if promised): a read returns the sum of some of the numbers that were added by its end, and a
//!   counter to which nothing negative is added never shrinks at a node.
//!
//! Between two possible sums, every value counts as possible if there are more than [`MAX_SUMS`]. O(operations · log
//! operations + operations with unknown outcome · sums).

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, BinaryHeap},
};

use super::{
    Call, CollectionFinding, CollectionHistory, CollectionOperation, Model, VerdictBuilder, whole,
};
use crate::{
    history::{Data, OpId, Status},
    verdict::Invariant,
};

/// The most possible sums that are told apart.
const MAX_SUMS: usize = 4_096;

/// A sum of many 64-bit numbers.
type Sum = i128;

/// The possible results of a final read.
enum Sums {
    These(BTreeSet<Sum>),
    Between(Sum, Sum),
}

impl Sums {
    /// The sum of the acknowledged numbers, with some of the others.
    fn of(acknowledged: Sum, others: &[Sum]) -> Self {
        let mut sums = BTreeSet::from([acknowledged]);
        for other in others.iter().filter(|other| **other != 0) {
            let more: Vec<Sum> = sums.iter().map(|sum| sum + other).collect();
            sums.extend(more);
            if sums.len() > MAX_SUMS {
                let part =
                    |wanted: fn(&Sum) -> bool| others.iter().copied().filter(wanted).sum::<Sum>();
                return Self::Between(
                    acknowledged + part(|sum| *sum < 0),
                    acknowledged + part(|sum| *sum > 0),
                );
            }
        }
        Self::These(sums)
    }

    fn has(&self, sum: Sum) -> bool {
        match self {
            Self::These(sums) => sums.contains(&sum),
            Self::Between(least, most) => (*least..=*most).contains(&sum),
        }
    }

    fn bounds(&self) -> [Sum; 2] {
        match self {
            Self::These(sums) => [sums.first(), sums.last()].map(|sum| sum.copied().unwrap_or(0)),
            Self::Between(least, most) => [*least, *most],
        }
    }
}

/// Numbers by a moment, with the sums of all up to each.
struct PrefixSums(Vec<(u64, Sum)>);

impl PrefixSums {
    fn of(numbers: impl Iterator<Item = (u64, Sum)>) -> Self {
        let mut all: Vec<(u64, Sum)> = numbers.collect();
        all.sort_unstable();
        let mut sum = 0;
        for (_, number) in &mut all {
            sum += *number;
            *number = sum;
        }
        Self(all)
    }

    /// The sum of the numbers before this moment, or also of those at it.
    fn by(&self, moment: u64, included: bool) -> Sum {
        let before = |(at, _): &(u64, Sum)| *at < moment || included && *at == moment;
        let end = self.0.partition_point(before);
        end.checked_sub(1).map_or(0, |last| self.0[last].1)
    }
}

/// A request of a history, with its number or the one in its answer.
type OperationWithNumber<'h> = (OpId, &'h CollectionOperation, Sum);

/// What the sum can have been at any time.
struct Bounds<'h> {
    adds: &'h [OperationWithNumber<'h>],
    /// By when numbers had been asked to be added, those below and above zero.
    begun: [PrefixSums; 2],
    /// By when that had been acknowledged.
    done: [PrefixSums; 2],
}

impl<'h> Bounds<'h> {
    fn of(adds: &'h [OperationWithNumber<'h>]) -> Self {
        let running = |sign: Sum, moment: fn(&CollectionOperation) -> Option<u64>| {
            let of_sign = adds
                .iter()
                .filter(move |(.., number)| number.signum() == sign);
            PrefixSums::of(of_sign.filter_map(|(_, add, number)| Some((moment(add)?, *number))))
        };
        Self {
            adds,
            begun: [-1, 1].map(|sign| running(sign, |add| Some(add.invoked))),
            done: [-1, 1].map(|sign| running(sign, CollectionOperation::acknowledged)),
        }
    }

    /// The least and the greatest sum of some of what was added by this time.
    fn partial_sum_bounds(&self, end: u64) -> [Sum; 2] {
        [0, 1].map(|sign| self.begun[sign].by(end, true))
    }

    /// The same, if all must be in it that was acknowledged before `began`.
    fn with_all(&self, began: u64, end: u64) -> [Sum; 2] {
        let [least, most] = self.partial_sum_bounds(end);
        [
            least + self.done[1].by(began, false),
            most + self.done[0].by(began, false),
        ]
    }

    fn proof(&self, op: OpId, bounds: [Sum; 2]) -> (Vec<OpId>, CollectionFinding) {
        let adds = self.adds.iter().map(|(add, ..)| *add);
        let evidence = adds.filter(|add| *add < op).chain([op]).collect();
        (evidence, CollectionFinding::sum(op, bounds))
    }
}

fn is_out(sum: Sum, [least, most]: [Sum; 2]) -> bool {
    !(least..=most).contains(&sum)
}

pub(super) fn check(history: &CollectionHistory, results: &mut VerdictBuilder) {
    let numbered = |call: Call, of: fn(&CollectionOperation) -> &Data| {
        let operations = history.numbered();
        let operations = operations.filter(move |(_, operation)| operation.action.call == call);
        operations.map(move |(op, operation)| {
            let number = whole(of(operation)).unwrap_or(0);
            (op, operation, Sum::from(number))
        })
    };
    let adds = numbered(Call::Add, |add| &add.action.request);
    let adds: Vec<OperationWithNumber<'_>> = adds
        .filter(|(_, add, _)| add.status != Status::Fail)
        .collect();
    let reads = numbered(Call::Read, |read| &read.action.response);
    let reads: Vec<OperationWithNumber<'_>> = reads
        .filter(|(_, read, _)| read.status == Status::Ok)
        .collect();

    let acknowledged = adds.iter().filter(|(_, add, _)| add.status == Status::Ok);
    let others = adds.iter().filter(|(_, add, _)| add.status != Status::Ok);
    let others: Vec<Sum> = others.map(|(.., number)| *number).collect();
    let sums = Sums::of(
        acknowledged.clone().map(|(.., number)| number).sum(),
        &others,
    );
    let mut finals = reads
        .iter()
        .filter(|(_, read, _)| read.action.last)
        .peekable();
    if let Some((write, ..)) = acknowledged.clone().next()
        && finals.peek().is_none()
    {
        results.record_missing_final_read(*write);
    }
    for &(op, _, sum) in finals {
        let proof = || Some(wrong_sum((op, sum), &sums, &adds));
        results.record_checks(Invariant::ExactSum, (1, u64::from(!sums.has(sum))), proof);
    }
    let bounds = Bounds::of(&adds);
    let is_exact = !results.found.contains_key(&(Invariant::ExactSum, 0));
    for &(op, read, sum) in reads
        .iter()
        .filter(|(_, read, _)| is_exact && !read.action.last)
    {
        let possible = bounds.partial_sum_bounds(read.completed.unwrap_or(u64::MAX));
        let proof = || Some(bounds.proof(op, possible));
        results.record_checks(
            Invariant::NoThinAir,
            (1, is_out(sum, possible).into()),
            proof,
        );
    }
    if results.has_regular_reads() {
        for &(op, read, sum) in &reads {
            let possible = bounds.with_all(read.invoked, read.completed.unwrap_or(u64::MAX));
            let broken = u64::from(is_out(sum, possible));
            let proof = || Some(bounds.proof(op, possible));
            results.record_checks(Invariant::RegularReads, (1, broken), proof);
        }
    }
    if results.promise.replica_monotonic {
        check_monotonic(history, &reads, &bounds, results);
    }
}

/// A replica shows only what was added by then, and never less than before if nothing negative is added.
fn check_monotonic(
    history: &CollectionHistory,
    reads: &[OperationWithNumber<'_>],
    bounds: &Bounds<'_>,
    results: &mut VerdictBuilder,
) {
    let only_grows = history.tables.model == Model::GCounter;
    let mut by_node: BTreeMap<u32, ReturnedSums> = BTreeMap::new();
    for &(op, read, sum) in reads {
        let end = read.completed.unwrap_or(u64::MAX);
        let possible = bounds.partial_sum_bounds(end);
        let returned = by_node.entry(read.node).or_default();
        let greatest = returned.before(read.invoked);
        let greater = greatest.filter(|(greatest, _)| only_grows && *greatest > sum);
        returned.in_flight.push(Reverse((end, sum, op)));
        let is_out = is_out(sum, possible);
        let broken = u64::from(is_out || greater.is_some());
        results.record_checks(Invariant::ReplicaMonotonicity, (1, broken), || {
            Some(match greater {
                Some((_, earlier)) if !is_out => (
                    vec![earlier, op],
                    CollectionFinding::Shrank { earlier, read: op },
                ),
                _ => bounds.proof(op, possible),
            })
        });
    }
}

/// What a node has returned.
#[derive(Default)]
struct ReturnedSums {
    /// The reads that had not ended when the last one began, by their ends.
    in_flight: BinaryHeap<Reverse<(u64, Sum, OpId)>>,
    /// The greatest sum that the others returned.
    greatest: Option<(Sum, OpId)>,
}

impl ReturnedSums {
    /// The greatest sum that was returned before a moment. Moments must not run backwards.
    fn before(&mut self, moment: u64) -> Option<(Sum, OpId)> {
        while let Some(Reverse((ended, sum, op))) = self.in_flight.peek().copied()
            && ended < moment
        {
            self.in_flight.pop();
            if self.greatest.is_none_or(|(greatest, _)| greatest < sum) {
                self.greatest = Some((sum, op));
            }
        }
        self.greatest
    }
}

/// With more numbers than this, the proof has only the one that was lost or counted twice.
const MAX_ADDS_IN_PROOF: usize = 6;

/// The proof of a wrong sum: if a single number explains it, that one was lost or counted twice.
fn wrong_sum(
    (read, sum): (OpId, Sum),
    sums: &Sums,
    adds: &[(OpId, &CollectionOperation, Sum)],
) -> (Vec<OpId>, CollectionFinding) {
    let bounds = sums.bounds();
    let all = || {
        let adds = adds.iter().map(|(op, ..)| *op);
        adds.chain([read]).collect::<Vec<OpId>>()
    };
    // Among many numbers of both signs, one that equals the difference is a coincidence.
    let may_be_one =
        adds.len() <= MAX_ADDS_IN_PROOF || adds.iter().all(|(.., number)| *number >= 0);
    if bounds[0] == bounds[1] && may_be_one {
        let off = sum - bounds[0];
        // The sum can be checked by hand if there are few numbers.
        let evidence = |write| {
            if adds.len() <= MAX_ADDS_IN_PROOF {
                all()
            } else {
                vec![write, read]
            }
        };
        let is = |wanted: Sum| {
            let mut adds = adds.iter();
            adds.find(move |(.., number)| *number == wanted)
                .map(|(op, ..)| *op)
        };
        if let Some(write) = is(-off) {
            let seen_by = None;
            return (
                evidence(write),
                CollectionFinding::Missing {
                    read,
                    write,
                    seen_by,
                },
            );
        }
        if let Some(write) = is(off) {
            return (
                evidence(write),
                CollectionFinding::CountedTwice { read, write },
            );
        }
    }
    (all(), CollectionFinding::sum(read, bounds))
}
