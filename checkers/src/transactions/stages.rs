//! Runs the stages of the check for one level, and makes the verdict.

use super::{
    Dependency, Edge, Figures, Level, RepeatedWrite, Transaction, TransactionFinding,
    TransactionHistory, TransactionVerdict, bank, commit_order, deletes, dependencies, final_reads,
    finding::Proof,
    graph::{Arc, Graph},
    index::{Index, Locals},
    level::{Isolation, Order},
    search, store_tasks,
};
use crate::{
    claim::Claim,
    invariant::{Invariant, Outcome},
    verdict::{ExerciseCounts, Reason, Unknown, Violation},
};

/// The violations that a stage found, or why it could not decide.
type StageResult = Result<Vec<Violation<Transaction>>, Reason>;

/// The budget of a search in a stricter order than a level demands.
const STEPS_PER_TRANSACTION: u64 = 500;

/// What all levels of a history have in common.
pub(super) struct Checker<'h> {
    pub(super) index: Index<'h>,
    final_reads: final_reads::FinalReadCoverage,
    max_steps: u64,
}

impl<'h> Checker<'h> {
    pub(super) fn of(
        history: &'h TransactionHistory,
        max_steps: u64,
    ) -> Result<Self, RepeatedWrite> {
        let mut index = Index::of(history)?;
        let final_reads = final_reads::check(&mut index);
        store_tasks::check(&mut index);
        Ok(Self {
            index,
            final_reads,
            max_steps,
        })
    }

    pub(super) fn check(&self, level: Level) -> TransactionVerdict {
        let index = &self.index;
        let reads: u64 = index
            .committed()
            .map(|reader| index.reads(reader).len() as u64)
            .sum();
        // The index leaves out ambiguous reads and anomalous ones.
        let reads = reads + u64::from(index.has_ambiguous_reads || !index.locals.is_empty());
        let mut exercised = ExerciseCounts::default();
        exercised.add(Invariant::NoThinAir, reads);
        exercised.add(Invariant::NoLostUpdate, self.final_reads.reads);
        if level == Level::STRICT_SERIALIZABLE {
            exercised.add(Invariant::StrictSerializability, reads);
        }
        let found = self.find(level).and_then(|violations| {
            // The order of a client's writes shows only in the value that stays.
            let needs_final_reads = matches!(
                level.guarantees,
                Some(Claim::MonotonicWrites | Claim::WritesFollowReads)
            );
            match self.final_reads.unread {
                _ if !violations.is_empty() => Ok(violations),
                // Strict serializability implies convergence, and is decided without final reads.
                Some(write) if level != Level::STRICT_SERIALIZABLE => Err(Reason::NoFinalRead {
                    write,
                    left_out: None,
                }),
                _ if needs_final_reads && self.final_reads.reads == 0 => {
                    Err(Reason::NotExercised {
                        invariant: level.claim().adds()[0],
                    })
                }
                _ if reads == 0
                    || store_tasks::has_only_failed_splits(index.history)
                    || level.order == Order::RealTime && !index.history.tables.has_real_time =>
                {
                    Err(Reason::NothingTested)
                }
                _ => Ok(violations),
            }
        });
        let mut verdict = conclude(level, found, exercised);
        verdict.figures.decided_by = store_tasks::has_timestamps(index.history)
            .then_some("by the timestamps that clients chose")
            .or(index
                .is_mixed
                .then_some("by the promise of each operation's interface"));
        verdict
    }

    fn find(&self, level: Level) -> StageResult {
        let index = &self.index;
        let mut violations = forbidden(&index.locals, level);
        for violation in &mut violations {
            if let (Invariant::Convergence, &[one, other]) =
                (violation.invariant, &violation.evidence[..])
            {
                let writers = final_reads::diverging_writers(index, [one, other], violation.key);
                violation.evidence.extend(writers);
                violation.evidence.sort_unstable();
                violation.evidence.dedup();
            }
        }
        if store_tasks::has_timestamps(index.history) {
            return Ok(violations);
        }
        // Runs give a store that claims strict serializability no time to converge, so what a final read misses may not be lost.
        let is_of_final_reads = |violation: &Violation<Transaction>| {
            matches!(
                violation.invariant,
                Invariant::NoLostUpdate | Invariant::Convergence
            )
        };
        if violations.is_empty()
            || level == Level::STRICT_SERIALIZABLE && violations.iter().all(is_of_final_reads)
        {
            let cycle = self.find_cycle(level, self.max_steps);
            if violations.is_empty() || cycle.as_ref().is_ok_and(|cycle| !cycle.is_empty()) {
                violations = cycle?;
            }
        }
        // The two weakest levels demand nothing of a read of an empty key.
        let ignores_them =
            level.isolation <= Isolation::ReadCommitted && level.guarantees.is_none();
        if !violations.is_empty() || !index.has_ambiguous_reads || ignores_them {
            return Ok(violations);
        }
        match deletes::contradiction(index)? {
            None => Ok(violations),
            Some(proof) if level == Level::STRICT_SERIALIZABLE && !index.is_mixed => {
                Ok(vec![violation(proof, 0, 0)])
            }
            Some(_) => Err(Reason::NothingTested),
        }
    }

    /// The stages that need a graph.
    fn find_cycle(&self, level: Level, max_steps: u64) -> StageResult {
        let index = &self.index;
        let cycle = |edges| {
            Ok(vec![violation(
                Proof::Cycle {
                    edges,
                    forced_by: None,
                    seen: Vec::new(),
                },
                0,
                0,
            )])
        };
        let has_commit_order = level.guarantees.is_some()
            || level.isolation > Isolation::ReadCommitted && level.isolation <= Isolation::Causal;
        let forced = match has_commit_order.then(|| commit_order::cycle(index, level)) {
            Some(None) => return Ok(Vec::new()),
            forced => forced.flatten(),
        };
        let mut graph = dependencies::certain(index, level.order);
        let writes_only = level.isolation == Isolation::ReadUncommitted;
        let stages: &[CycleStage] = &[
            (index.is_mixed, &[Dependency::Ww]),
            (index.is_mixed, &[Dependency::Ww, Dependency::Wr]),
        ];
        if let Some(edges) = weakest_cycle(&graph, &stages[..if writes_only { 1 } else { 2 }]) {
            return cycle(edges);
        }
        if let Some(proof) = forced {
            return Ok(vec![violation(
                self.by_weaker_rule(level).unwrap_or(proof),
                0,
                0,
            )]);
        }
        if level.isolation <= Isolation::ReadCommitted {
            return Ok(Vec::new());
        }
        let mut lost_updates = Locals::new();
        let blocks = dependencies::add_blocks(index, &mut graph, &mut lost_updates);
        if !lost_updates.is_empty() {
            return Ok(forbidden(&lost_updates, level));
        }
        let is_split = level.isolation == Isolation::Snapshot || index.is_mixed;
        let all = &[Dependency::Ww, Dependency::Wr, Dependency::Rw][..];
        if let Some(edges) = weakest_cycle(
            &graph,
            &[(true, all), (false, all)][..if is_split { 1 } else { 2 }],
        ) {
            return cycle(edges);
        }
        if !blocks
            .open
            .windows(2)
            .any(|pair| pair[0].key == pair[1].key)
        {
            return Ok(Vec::new());
        }
        if blocks.open.len() > search::WINDOW && self.holds_in_stricter_order(level, max_steps) {
            return Ok(Vec::new());
        }
        match search::cycle(index, &graph.view(is_split, |_| true), &blocks, max_steps) {
            Ok(None) => Ok(Vec::new()),
            Ok(Some(edges)) => cycle(edges),
            Err(search::OutOfSteps) => Err(Reason::Steps { steps: max_steps }),
        }
    }

    /// Whether a short search finds an order that also respects real time or sessions. Most stores keep these without a promise,
    /// and they leave far fewer orders to try.
    fn holds_in_stricter_order(&self, level: Level, max_steps: u64) -> bool {
        // The search in the order of sessions tries real time itself.
        let order = match level.order {
            Order::None => Order::Session,
            Order::Session if self.index.history.tables.has_real_time => Order::RealTime,
            Order::Session | Order::RealTime => return false,
        };
        let steps = max_steps.min(STEPS_PER_TRANSACTION * u64::from(self.index.len()));
        let found = self.find_cycle(level.with_order(order), steps);
        found.is_ok_and(|violations| violations.is_empty())
    }

    /// A cycle that a weaker rule than that of a level forces.
    fn by_weaker_rule(&self, level: Level) -> Option<Proof> {
        let weaker = if level.guarantees.is_some() {
            use Claim::{MonotonicReads, MonotonicWrites, ReadYourWrites, WritesFollowReads};
            [
                ReadYourWrites,
                MonotonicReads,
                MonotonicWrites,
                WritesFollowReads,
            ]
            .map(Level::of_registers)
            .to_vec()
        } else {
            vec![Level::MONOTONIC_READ_COMMITTED, Level::READ_ATOMIC]
        };
        let mut weaker = weaker
            .into_iter()
            .filter(|weaker| *weaker != level && level.implies(*weaker));
        weaker.find_map(|weaker| commit_order::cycle(&self.index, weaker))
    }
}

pub(super) fn check_bank(history: &TransactionHistory, level: Level) -> TransactionVerdict {
    let (locals, reads) = bank::check(history);
    let is_tested = level.isolation >= Isolation::Snapshot && reads > 0;
    let found = is_tested.then(|| forbidden(&locals, level));
    // A lost transfer or a stale read keeps the total.
    let found = found
        .filter(|violations| !violations.is_empty() || level == Level::SNAPSHOT_ISOLATION)
        .ok_or(Reason::NothingTested);
    let mut verdict = conclude(level, found, ExerciseCounts::default());
    verdict.figures.decided_by =
        Some("by totals and balances alone, which proves no isolation level");
    verdict
}

/// Whether the graph is split, and which dependencies it has besides orders.
type CycleStage<'s> = (bool, &'s [Dependency]);

/// A cycle of this length is easy to read, so it is preferred to a shorter one that proves less.
const SHORT_CYCLE: usize = 4;

/// A short cycle with as little order as possible, of the earliest stage that has one. The last stage has the cycles of all.
fn weakest_cycle(graph: &Graph, stages: &[CycleStage<'_>]) -> Option<Vec<Edge>> {
    const ORDERS: [Dependency; 2] = [Dependency::Process, Dependency::Realtime];
    let cycle = |(is_split, dependencies): CycleStage<'_>, orders: usize| {
        let keep = |arc: &Arc| {
            dependencies.contains(&arc.dependency) || ORDERS[..orders].contains(&arc.dependency)
        };
        graph.cycle(is_split, keep)
    };
    let shortest = cycle(*stages.last()?, ORDERS.len())?;
    let max_len = shortest.len().max(SHORT_CYCLE);
    let short = |stage: &CycleStage<'_>, orders| {
        cycle(*stage, orders).filter(|edges| edges.len() <= max_len)
    };
    (0..=ORDERS.len()).find_map(|orders| stages.iter().find_map(|stage| short(stage, orders)))
}

/// The anomalies that a level forbids.
fn forbidden(locals: &Locals, level: Level) -> Vec<Violation<Transaction>> {
    let forbidden = locals
        .iter()
        .filter(|(kind, _)| kind.facts().0 <= level.isolation);
    forbidden
        .map(|(_, (proof, key, more))| violation(proof.clone(), *key, *more))
        .collect()
}

fn violation(proof: Proof, key: u32, more: u64) -> Violation<Transaction> {
    let mut evidence: Vec<_> = match &proof {
        Proof::Local {
            transaction, other, ..
        } => other.iter().copied().chain([*transaction]).collect(),
        Proof::NoOrder { transactions, .. } => transactions.clone(),
        Proof::Cycle { edges, seen, .. } => {
            let members = |edge: &Edge| edge.reader.into_iter().chain([edge.from, edge.to]);
            edges.iter().chain(seen).flat_map(members).collect()
        }
    };
    evidence.sort_unstable();
    evidence.dedup();
    let finding = TransactionFinding(proof);
    Violation {
        invariant: finding.anomaly().invariant,
        key: finding
            .cycle()
            .iter()
            .find_map(|edge| edge.key)
            .unwrap_or(key),
        evidence,
        more,
        finding,
    }
}

fn conclude(level: Level, found: StageResult, exercised: ExerciseCounts) -> TransactionVerdict {
    let (outcome, violations, unknown) = match found {
        Ok(violations) if violations.is_empty() => (Outcome::Valid, violations, Vec::new()),
        Ok(violations) => (Outcome::Violated, violations, Vec::new()),
        Err(reason) => (
            Outcome::Unknown,
            Vec::new(),
            vec![Unknown { key: None, reason }],
        ),
    };
    TransactionVerdict {
        outcome,
        claim: level.claim(),
        replica_monotonic: false,
        violations,
        unknown,
        exercised,
        figures: Figures {
            level,
            ..Figures::default()
        },
    }
}
