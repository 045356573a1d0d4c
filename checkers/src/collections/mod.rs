//! Collections: sets, counters, queues and logs, as Maelstrom's workloads have them. Its echoes and ids are here too,
//! since their operations have the same form.
//!
//! An operation has a name ([`Call`]), a request and a response, as JSON:
//!
//! | object | call | request | response |
//! | --- | --- | --- | --- |
//! | `echo` | `echo` | any | the same |
//! | `unique-ids` | `generate` | | an id: any |
//! | `broadcast` | `broadcast` | a message: any | |
//! | | `read` | | the messages: a list |
//! | `g-set` | `add` | an element: any | |
//! | | `read` | | the elements: a list |
//! | `g-counter`, `pn-counter` | `add` | a whole number, not negative in a g-counter | |
//! | | `read` | | the sum |
//! | `kafka` | `send` | `{"key":…,"msg":…}` | the offset |
//! | | `poll` | `{key:offset}` | `{key:[[offset,msg],…]}` |
//! | | `commit_offsets` | `{key:offset}` | |
//! | | `list_committed_offsets` | a list of keys | `{key:offset}` |
//! | `queue` | `enqueue` | an element: any but null | |
//! | | `dequeue` | | the element, or null if there was none |
//! | `transactions` | `txn_execute`, `txn_read` | a list of `{"op":"put","key":…,"value":…}`, `get` and `delete` | a list of results |
//!
//! Transactions are only recorded in this form: [`crate::transactions`] checks them.
//!
//! A history may have several sets, counters or queues, each with a key of its own. They are checked one by one.
//!
//! Each file beside this one says what must hold for one kind of object. The claim [`Eventual`](Claim::Eventual)
//! demands what Maelstrom's checkers do, and also that a set returns nothing repeated or made up, and that committed
//! offsets are right. Two promises go further:
//!
//! - by [`Quorum`](Claim::Quorum), a read holds all that was acknowledged before it began, and a log orders messages as
//!   they were acknowledged;
//! - with [`Promise::replica_monotonic`], nothing that a node has shown vanishes from it.

mod commits;
mod counters;
mod echo;
mod excerpt;
mod expected;
mod explanation;
mod finding;
mod finding_text;
pub(crate) mod history;
mod identities;
mod logs;
mod queues;
mod sets;
mod single_log;
pub(crate) mod transactions;
mod tries;
mod unique_ids;
pub(crate) mod validation;

use std::collections::BTreeMap;

pub use commits::excuse_lost_commits;
pub use explanation::{ANSWERED, CROSS_NODE_READS, NONEMPTY_READS};
pub use finding::CollectionFinding;
pub use history::{Action, Call, CollectionHistory, CollectionOperation, Model, Tables};
pub use transactions::has_results;
pub use validation::HistoryError;

use crate::{
    by_claim::ByClaim,
    claim::{Claim, Promise},
    history::{OpId, TimeNs},
    parallel::map_each,
    verdict::{self, Checkable, ExerciseCounts, Invariant, Outcome, Reason, Unknown},
};
use history::{field, fields, is_keyed, items, whole};

/// The verdict on a history of a collection.
pub type CollectionVerdict = verdict::Verdict<Action>;

/// A violated invariant of a collection.
pub type CollectionViolation = verdict::Violation<Action>;

impl Checkable for Action {
    type Finding = CollectionFinding;
    type Figures = Figures;
}

/// What is measured besides.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Figures {
    /// The stable latency of each element of a set, as Jepsen defines it: the time from its acknowledgement, or from the
    /// first read that returned it, to the start of the last read that lacked it.
    pub delays: Vec<TimeNs>,
}

/// What must hold for an object.
fn checker_for(model: Model) -> fn(&CollectionHistory, &mut VerdictBuilder) {
    match model {
        Model::Echo => echo::check,
        Model::UniqueIds => unique_ids::check,
        Model::Broadcast | Model::GSet => sets::check,
        Model::GCounter | Model::PnCounter => counters::check,
        Model::Kafka => logs::check,
        Model::Queue => queues::check,
        // They have a checker of their own, for which they are converted.
        Model::Transactions => |_, _| {},
    }
}

/// Tests everything that is promised.
///
/// # Errors
///
/// When the history contradicts itself.
pub fn check(
    history: &CollectionHistory,
    promise: Promise,
) -> Result<CollectionVerdict, HistoryError> {
    validation::check(history)?;
    let checker = checker_for(history.tables.model);
    let mut results = VerdictBuilder::new(promise);
    if !is_keyed(history) {
        checker(history, &mut results);
        return Ok(results.verdict());
    }
    let of_keys = by_key(history);
    let of_keys = map_each(history.operations.len(), of_keys, |(part, ops)| {
        let mut results = VerdictBuilder::new(promise);
        checker(&part, &mut results);
        (results, ops)
    });
    for (key, (of_key, ops)) in (0..).zip(of_keys) {
        results.add(key, of_key, &ops);
    }
    Ok(results.verdict())
}

/// The operations on each key as a history of its own, with their numbers in the whole.
fn by_key(history: &CollectionHistory) -> Vec<(CollectionHistory, Vec<OpId>)> {
    let empty = || CollectionHistory {
        tables: history.tables,
        ..CollectionHistory::default()
    };
    let keys = history.keys.iter();
    let mut parts: Vec<_> = keys.map(|_| (empty(), Vec::new())).collect();
    for (op, operation) in history.numbered() {
        if let Some((part, ops)) = parts.get_mut(operation.key as usize) {
            part.operations.push(operation.clone());
            ops.push(op);
        }
    }
    parts
}

/// Checks against every claim that the object can have.
///
/// # Errors
///
/// As [`check`].
pub fn check_all_claims(history: &CollectionHistory) -> Result<ByClaim<Action>, HistoryError> {
    let claims = history.tables.model.claims().iter();
    let verdicts = claims.map(|claim| check(history, (*claim).into()));
    Ok(ByClaim::new(verdicts.collect::<Result<_, _>>()?))
}

/// What was tested, and what was found.
struct VerdictBuilder {
    promise: Promise,
    /// The violations by invariant and key.
    found: BTreeMap<(Invariant, u32), CollectionViolation>,
    exercised: ExerciseCounts,
    unknown: Vec<Unknown>,
    figures: Figures,
}

impl VerdictBuilder {
    fn new(promise: Promise) -> Self {
        Self {
            promise,
            found: BTreeMap::new(),
            exercised: ExerciseCounts::default(),
            unknown: Vec::new(),
            figures: Figures::default(),
        }
    }

    /// Adds what was found on one of several keys. `ops` are the numbers that its operations have in the whole.
    fn add(&mut self, key: u32, of_key: Self, ops: &[OpId]) {
        for ((invariant, _), mut violation) in of_key.found {
            let evidence = violation.evidence.iter_mut();
            for op in evidence.chain(violation.finding.operations()) {
                *op = ops[op.at()];
            }
            violation.key = key;
            self.found.insert((invariant, key), violation);
        }
        for (invariant, count) in of_key.exercised.iter() {
            self.exercised.add(invariant, count);
        }
        for Unknown { mut reason, .. } in of_key.unknown {
            if let Reason::NoFinalRead { write, .. } = &mut reason {
                *write = ops[write.at()];
            }
            let key = Some(key);
            self.unknown.push(Unknown { key, reason });
        }
        self.figures.delays.extend(of_key.figures.delays);
    }

    /// Notes that an invariant was tested, and its violation if there is one: the first is reported.
    fn record_check(
        &mut self,
        invariant: Invariant,
        broken: Option<(Vec<OpId>, CollectionFinding)>,
    ) {
        let times = u64::from(broken.is_some());
        self.record_checks(invariant, (1, times), || broken);
    }

    /// Notes that an invariant was tested so many times, and how often it was violated. Only the first violation needs a
    /// proof, because some take long to find.
    fn record_checks(
        &mut self,
        invariant: Invariant,
        (tests, broken): (u64, u64),
        proof: impl FnOnce() -> Option<(Vec<OpId>, CollectionFinding)>,
    ) {
        self.exercised.add(invariant, tests);
        if broken == 0 {
            return;
        }
        if let Some(known) = self.found.get_mut(&(invariant, 0)) {
            known.more += broken;
            return;
        }
        let Some((mut evidence, finding)) = proof() else {
            return;
        };
        evidence.sort_unstable();
        evidence.dedup();
        let violation = CollectionViolation {
            invariant,
            key: 0,
            evidence,
            more: broken - 1,
            finding,
        };
        self.found.insert((invariant, 0), violation);
    }

    /// Whether reads have to hold what was acknowledged before them.
    const fn has_regular_reads(&self) -> bool {
        matches!(self.promise.claim, Claim::Quorum | Claim::Linearizable)
    }

    /// Notes that nothing would have shown the loss of an acknowledged write.
    fn record_missing_final_read(&mut self, write: OpId) {
        let left_out = None;
        let reason = Reason::NoFinalRead { write, left_out };
        self.unknown.push(Unknown { key: None, reason });
    }

    fn verdict(mut self) -> CollectionVerdict {
        let is_exercised = self.exercised.iter().any(|(_, count)| count > 0);
        if !is_exercised {
            let key = None;
            let reason = Reason::NothingTested;
            self.unknown.insert(0, Unknown { key, reason });
        }
        CollectionVerdict {
            outcome: match (self.found.is_empty(), self.unknown.is_empty()) {
                (false, _) => Outcome::Violated,
                (true, false) => Outcome::Unknown,
                (true, true) => Outcome::Valid,
            },
            claim: self.promise.claim,
            replica_monotonic: self.promise.replica_monotonic,
            violations: self.found.into_values().collect(),
            unknown: self.unknown,
            exercised: self.exercised,
            figures: self.figures,
        }
    }
}
