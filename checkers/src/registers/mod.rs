//! Registers and key-value maps: linearizability, and what stores promise that are not linearizable
//! (`weaker.rs`).
//!
//! **Object.** A map from keys to values with reads, writes, compare-and-sets and appends; each key
//! is an independent register. Values are any JSON and may repeat. There are no siblings: where a
//! multi-value register keeps concurrent values, this one overwrites.
//!
//! **Definition.** There is one order of all acknowledged operations of a key and some of those
//! with an unknown outcome (`info`), in which an operation that completed at an earlier time than
//! another was invoked comes first. In this order every read returns the current value, every
//! compare-and-set that took effect found the value that it expected, and every refused one found
//! another value (Herlihy & Wing 1990). Failed operations took no effect, and reads with an unknown
//! outcome say nothing. Linearizability is local, so each key is checked by itself.
//!
//! ```text
//! c1  write 1 ─ ok
//! c2                write 2 ─ ok
//! c3                              read ─ ok 1        1 was overwritten before
//! ```
//!
//! **Two checkers.** If every observed value was written once, the zones of Gibbons and Korach
//! decide in O(n log n) (`zones.rs`). This includes compare-and-set and append, and unknown
//! outcomes cost nothing extra. Otherwise the problem is NP-complete, and a search decides
//! (`portfolio.rs`) within a [`Budget`] of steps and memory; if that is exceeded, the verdict is
//! unknown. Both are sound and, within the budget, complete.
//!
//! **Assumptions.** Real time is the only order: at equal times neither operation precedes the
//! other, and even a client's own operations are ordered by their times alone. A history in which
//! no operation observed anything is `Unknown`, never `Valid`.
//!
//! Sources: Herlihy & Wing 1990; Wing & Gong 1993; Gibbons & Korach 1997; Lowe 2017; Horn &
//! Kroening 2015 (P-compositionality).

mod appends;
mod by_key;
mod evidence;
mod expected;
mod explanation;
mod findings;
pub mod history;
mod longest_order;
mod observed;
mod portfolio;
mod replaced;
mod search;
pub mod situations;
mod states;
pub mod verdict;
mod weaker;
mod witness;
mod zones;

use std::collections::BTreeMap;

pub use crate::linearize::Budget;
pub use history::{HistoryError, RegisterHistory};
pub use longest_order::LongestOrder;
pub use verdict::{RegisterVerdict, RegisterViolation};

use crate::{
    by_claim::ByClaim,
    claim::Claim,
    index::number,
    parallel::map_each,
    verdict::{ExerciseCounts, Invariant, Outcome},
};
use by_key::ByKey;
use history::{Action, OpId, Status, ValueId};
use observed::{Obstacle, Proof, RelevantOperation};
use search::{SearchResult, Subhistory};
use sibcheck_base::sorting::Gather as _;
use verdict::{Contradiction, Figures, Reason, RegisterFinding, Start, Unknown};
use weaker::WeakerChecks;

/// The claims that a store of registers can make. Each comes after all claims that it implies.
pub const CLAIMS: [Claim; 6] = [
    Claim::Convergent,
    Claim::Eventual,
    Claim::ReadYourWrites,
    Claim::BoundedStaleness,
    Claim::Quorum,
    Claim::Linearizable,
];

/// Checks every key of a history of registers, several keys in parallel.
///
/// The same history and budget give the same verdict, whatever the number of threads. The budget
/// applies to the search on one key; each thread runs at most one search at a time.
///
/// # Errors
///
/// When the history contradicts itself.
pub fn check(history: &RegisterHistory, budget: Budget) -> Result<RegisterVerdict, HistoryError> {
    check_each_key(check_key, history, budget)
}

/// Checks against one of [`CLAIMS`]. Any other claim is taken for the strongest of them that it implies.
///
/// # Errors
///
/// When the history contradicts itself.
pub fn check_claim(
    history: &RegisterHistory,
    claim: Claim,
    budget: Budget,
) -> Result<RegisterVerdict, HistoryError> {
    if claim == Claim::Linearizable {
        return check(history, budget);
    }
    history.validate()?;
    Ok(weaker_verdict(history, &WeakerChecks::of(history), claim))
}

/// Checks against each of [`CLAIMS`], except for those that the history says nothing about.
///
/// # Errors
///
/// When the history contradicts itself.
pub fn check_all_claims(
    history: &RegisterHistory,
    budget: Budget,
) -> Result<ByClaim<Action>, HistoryError> {
    let linearizable = check(history, budget)?;
    let mut verdicts = weaker_verdicts(history);
    verdicts.push(linearizable);
    Ok(ByClaim::new(verdicts))
}

/// Checks a valid history against the claims below linearizability.
fn check_weaker_claims(history: &RegisterHistory) -> ByClaim<Action> {
    ByClaim::new(weaker_verdicts(history))
}

fn weaker_verdicts(history: &RegisterHistory) -> Vec<RegisterVerdict> {
    let examined = WeakerChecks::of(history);
    let weaker = CLAIMS.into_iter().filter(|claim| match claim {
        Claim::Linearizable => false,
        Claim::BoundedStaleness => !history.tables.most_stale.is_empty(),
        _ => true,
    });
    weaker
        .map(|claim| weaker_verdict(history, &examined, claim))
        .collect()
}

fn weaker_verdict(
    history: &RegisterHistory,
    examined: &WeakerChecks<'_>,
    claim: Claim,
) -> RegisterVerdict {
    let mut verdict = examined.verdict(claim);
    name_failed_writes(history, &mut verdict.violations);
    verdict
}

/// Checks by the search alone, even where zones could decide, so that both checkers can be tested.
///
/// # Errors
///
/// When the history contradicts itself.
pub fn check_by_search(
    history: &RegisterHistory,
    budget: Budget,
) -> Result<RegisterVerdict, HistoryError> {
    let search =
        |history: &RegisterHistory, key: u32, ops: &[RelevantOperation], budget: Budget| {
            let mut of_key = KeyVerdict::of(ops);
            of_key.search(history, key, ops, budget);
            of_key
        };
    check_each_key(search, history, budget)
}

fn check_each_key(
    one: impl Fn(&RegisterHistory, u32, &[RelevantOperation], Budget) -> KeyVerdict + Sync,
    history: &RegisterHistory,
    budget: Budget,
) -> Result<RegisterVerdict, HistoryError> {
    history.validate()?;
    let keys = ByKey::of(history);
    // A search goes through the operations again and again, so it pays to divide even a few hundred.
    let visits = history.operations.len().saturating_pow(2);
    let of_keys = map_each(visits, 0..number(history.keys.len()), |key| {
        one(history, key, keys.operations(key), budget)
    });
    let mut figures = Figures::default();
    let mut violations = Vec::new();
    let mut unknown = Vec::new();
    for one in of_keys {
        figures.operations += one.figures.operations;
        figures.observations += one.figures.observations;
        figures.keys_by_zones += one.figures.keys_by_zones;
        figures.keys_by_search += one.figures.keys_by_search;
        figures.search_steps += one.figures.search_steps;
        violations.extend(one.violation);
        unknown.extend(one.unknown);
    }
    name_failed_writes(history, &mut violations);
    let mut exercised = ExerciseCounts::default();
    exercised.add(Invariant::Linearizability, figures.observations);
    if figures.observations == 0 && violations.is_empty() {
        let key = None;
        let reason = Reason::NothingTested;
        unknown.insert(0, Unknown { key, reason });
    }
    let outcome = match (violations.is_empty(), unknown.is_empty()) {
        (false, _) => Outcome::Violated,
        (true, false) => Outcome::Unknown,
        (true, true) => Outcome::Valid,
    };
    Ok(RegisterVerdict {
        outcome,
        claim: Claim::Linearizable,
        replica_monotonic: false,
        violations,
        unknown,
        exercised,
        figures,
    })
}

/// Adds the failed write, if there is one, to each finding of a value that nothing wrote.
fn name_failed_writes(history: &RegisterHistory, violations: &mut [RegisterViolation]) {
    let unwritten = |violation: &RegisterViolation| match violation.finding.what {
        RegisterFinding::NeverWritten { value, .. } => Some((violation.key, value)),
        _ => None,
    };
    let mut wanted: BTreeMap<(u32, ValueId), Option<OpId>> = violations
        .iter()
        .filter_map(unwritten)
        .map(|place| (place, None))
        .gather();
    if wanted.is_empty() {
        return;
    }
    for (op, operation) in history.numbered() {
        let (Action::Write(value) | Action::CompareAndSet { new: value, .. }) = operation.action
        else {
            continue;
        };
        if operation.status == Status::Fail
            && let Some(failed) = wanted.get_mut(&(operation.key, value))
        {
            failed.get_or_insert(op);
        }
    }
    for violation in violations {
        let found = unwritten(violation).and_then(|place| wanted.get(&place).copied().flatten());
        if let RegisterFinding::NeverWritten { failed, .. } = &mut violation.finding.what {
            *failed = found;
            violation.evidence.extend(found);
            evidence::sort_by_invocation(history, &mut violation.evidence);
        }
    }
}

/// The result of checking one key.
#[derive(Default)]
struct KeyVerdict {
    figures: Figures,
    violation: Option<RegisterViolation>,
    unknown: Option<Unknown>,
}

fn check_key(
    history: &RegisterHistory,
    key: u32,
    ops: &[RelevantOperation],
    budget: Budget,
) -> KeyVerdict {
    let mut of_key = KeyVerdict::of(ops);
    match zones::check(history, ops) {
        Ok(()) => of_key.figures.keys_by_zones = 1,
        Err(Obstacle::Proof(proof)) => {
            of_key.figures.keys_by_zones = 1;
            of_key.violation = Some(explain(history, key, *proof));
        }
        Err(Obstacle::NotUnique) => of_key.search(history, key, ops, budget),
    }
    of_key
}

impl KeyVerdict {
    /// The initial result for these operations, before any checker has run.
    fn of(ops: &[RelevantOperation]) -> Self {
        let observes = |operation: &&RelevantOperation| {
            let reads_state = !matches!(operation.action, Action::Write(_) | Action::Append(_));
            operation.answered && reads_state
        };
        let mut of_key = Self::default();
        of_key.figures.operations = ops.len() as u64;
        of_key.figures.observations = ops.iter().filter(observes).count() as u64;
        of_key
    }

    fn search(
        &mut self,
        history: &RegisterHistory,
        key: u32,
        ops: &[RelevantOperation],
        budget: Budget,
    ) {
        self.figures.keys_by_search = 1;
        let all: Vec<OpId> = ops.iter().map(|operation| operation.op).collect();
        let (searched, whole, steps) =
            portfolio::decide(history, ops, Subhistory::whole(history, &all), budget);
        self.figures.search_steps = steps;
        let reason = match searched {
            SearchResult::Found => return,
            SearchResult::Stuck(op) => {
                let (part, op) = evidence::smallest(history, whole, op);
                self.violation = Some(violation(
                    history,
                    key,
                    part,
                    RegisterFinding::NoOrder { op },
                ));
                return;
            }
            SearchResult::Steps => Reason::Steps {
                steps: budget.steps,
            },
            SearchResult::Memory => Reason::Memory {
                bytes: budget.bytes,
            },
        };
        let key = Some(key);
        self.unknown = Some(Unknown { key, reason });
    }
}

/// Converts a proof found by zones to a violation, with less evidence if the search shows that some
/// of it is not needed.
fn explain(history: &RegisterHistory, key: u32, proof: Proof) -> RegisterViolation {
    let unknown = |op: &OpId| history.operations[op.at()].status == Status::Info;
    let mut operations = proof.evidence;
    operations.retain(|op| history.operations[op.at()].counts());
    let part = Subhistory {
        optional: operations.iter().copied().filter(unknown).collect(),
        operations,
        waived: proof.waived,
        start: Start::Initial,
    };
    if let Some((smaller, op)) = evidence::smaller(history, &part) {
        return violation(history, key, smaller, RegisterFinding::NoOrder { op });
    }
    violation(history, key, part, proof.finding)
}

fn violation(
    history: &RegisterHistory,
    key: u32,
    part: Subhistory,
    finding: RegisterFinding,
) -> RegisterViolation {
    let mut evidence = part.operations;
    evidence::sort_by_invocation(history, &mut evidence);
    RegisterViolation {
        invariant: Invariant::Linearizability,
        key,
        evidence,
        more: 0,
        finding: Contradiction {
            what: finding,
            optional: part.optional,
            waived: part.waived,
            start: part.start,
        },
    }
}
