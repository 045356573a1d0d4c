//! Transactions as an [`Object`], which reports can show.

use std::io;

use serde_json::{Value as Json, json};

use super::{
    Dependency, Edge, Figures, Level, RepeatedWrite, Transaction, TransactionHistory,
    TransactionVerdict, check, check_all, explanation,
    history::{Effect, Scalar},
    store_tasks,
};
use crate::{
    anomaly::Anomaly,
    claim::{Claim, Promise},
    collections::{ANSWERED, CROSS_NODE_READS, NONEMPTY_READS},
    explanation::Explanation,
    figures::VerdictFigures,
    history::{OpId, Status},
    invariant::Invariant,
    object::{Numbers, Object, ObjectInfo, ProofLine},
    registers::Budget,
    relations::{Link, Relation},
    verdict::Violation,
};

impl Object for Transaction {
    type Error = RepeatedWrite;

    const INVARIANTS: &'static [Invariant] = &[
        Invariant::NoThinAir,
        Invariant::NoLostUpdate,
        Invariant::StrictSerializability,
    ];
    const DEFAULT_CLAIM: Claim = Claim::Convergent;

    fn info(history: &TransactionHistory) -> ObjectInfo {
        ObjectInfo {
            name: "transactions",
            has_keys: false,
            invariants: Self::INVARIANTS,
            counted: Self::INVARIANTS,
            clock: history.header.clock,
        }
    }

    /// Checks the level that the history names, or else the one of the claim, or else every level.
    fn check(
        history: &TransactionHistory,
        promise: Promise,
    ) -> Result<TransactionVerdict, RepeatedWrite> {
        let steps = Budget::default().steps;
        match history.tables.claimed.or(Level::of_claim(promise.claim)) {
            Some(level) => check(history, level, steps),
            None => check_all(history, steps),
        }
    }

    fn anomaly(violation: &Violation<Self>) -> Anomaly {
        violation.finding.anomaly()
    }

    fn explain(history: &TransactionHistory, violation: &Violation<Self>) -> Explanation {
        explanation::explain(history, violation)
    }

    fn proof(history: &TransactionHistory, violation: &Violation<Self>) -> Option<String> {
        Some(explanation::cycle(history, violation))
    }

    fn describe(history: &TransactionHistory, op: OpId) -> String {
        let client = history.client_name(history.operations[op.at()].client);
        format!("transaction {op} of {client}")
    }

    fn step(history: &TransactionHistory, op: OpId, numbers: Numbers<'_>) -> String {
        Self::exchange(history, op, numbers).join(" → ")
    }

    fn proof_line(
        history: &TransactionHistory,
        violation: &Violation<Self>,
        op: OpId,
        numbers: Numbers<'_>,
    ) -> ProofLine {
        ProofLine {
            label: Some(explanation::label_in_proof(violation, op)),
            text: Self::step(history, op, numbers),
        }
    }

    fn exchange(history: &TransactionHistory, op: OpId, _: Numbers<'_>) -> [String; 2] {
        explanation::transaction(history, op)
    }

    fn links(_: &TransactionHistory, violation: &Violation<Self>) -> Vec<Link> {
        let link = |&Edge {
                        from,
                        to,
                        dependency,
                        ..
                    }| {
            let relation = match dependency {
                Dependency::Wr => Relation::Visibility,
                Dependency::Process => Relation::ProgramOrder,
                Dependency::Realtime => Relation::RealTime,
                Dependency::Ww | Dependency::Rw | Dependency::Forced => return None,
            };
            Some(Link { from, to, relation })
        };
        violation.finding.cycle().iter().filter_map(link).collect()
    }

    fn why_nothing_was_tested(history: &TransactionHistory) -> &'static str {
        let tables = &history.tables;
        if tables.is_bank {
            "balances can be checked only if some were read, and only from snapshot isolation up; they cannot confirm a stronger level"
        } else if tables.has_repeats {
            "values are written more than once, and too many reads do not tell their writers; write unique values, or decide \
             strict serializability of registers with --model multi-register"
        } else if store_tasks::has_only_failed_splits(history) {
            "no region was split, although clients asked for that"
        } else if tables.values.contains(&Scalar::Deleted) {
            "after a delete, a read of nil does not tell its writer: the levels between read committed and strict \
             serializability are then decided only by other reads"
        } else if tables.has_real_time {
            "no committed transaction read anything but its own writes"
        } else {
            "the file has no times, which the levels with real time need, or no reads"
        }
    }

    fn situations(
        history: &TransactionHistory,
        _verdict: &TransactionVerdict,
    ) -> Vec<(&'static str, u64)> {
        let mut answered = 0;
        let mut returned = 0;
        let mut elsewhere = 0;
        let mut aborted = 0;
        let mut last_write_node = None;
        for operation in &history.operations {
            aborted += u64::from(operation.status == Status::Fail);
            if operation.status == Status::Ok {
                let mut steps = history.tables.steps(&operation.action).iter();
                let has_value = steps
                    .any(|step| matches!(step.effect, Effect::Read { start, end } if start < end));
                answered += 1;
                returned += u64::from(has_value);
                elsewhere += u64::from(
                    has_value && last_write_node.is_some_and(|node| node != operation.node),
                );
                last_write_node = operation
                    .action
                    .has_writes
                    .then_some(operation.node)
                    .or(last_write_node);
            }
        }
        vec![
            (ANSWERED, answered),
            (NONEMPTY_READS, returned),
            (CROSS_NODE_READS, elsewhere),
            ("aborted transactions", aborted),
        ]
    }

    fn write_history(history: &TransactionHistory, writer: &mut dyn io::Write) -> io::Result<()> {
        crate::format::write_transactions(history, writer)
    }
}

impl VerdictFigures for Figures {
    fn claim_name(&self) -> Option<&'static str> {
        Some(self.level.name())
    }

    fn how_decided(&self) -> Option<String> {
        self.decided_by.map(str::to_owned)
    }

    fn to_json(&self) -> Option<Json> {
        let levels = self.levels.iter().map(|(level, outcome)| {
            let failure = self
                .failures
                .iter()
                .find(|failure| level.implies(failure.figures.level));
            let anomaly = failure
                .and_then(|failure| failure.violations.first())
                .map(|first| first.finding.anomaly().name);
            json!({"level": level, "outcome": outcome, "anomaly": anomaly})
        });
        (!self.levels.is_empty()).then(|| json!({"levels": levels.collect::<Vec<_>>()}))
    }
}
