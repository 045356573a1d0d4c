//! The invariants, one file for each family, and the table of their checks.
//!
//! Each is a small function over the visible sets of one key ([`KeyView`]) that reports to a
//! [`Findings`]. A file's header is the specification of what it checks.
//!
//! `--verbose` shows how often each invariant was tested. One test is:
//!
//! - *no thin air*: a returned sibling.
//! - *clock identity*: two adjacent versions of a key, in sorted order; a returned version.
//! - *dot discipline*: a write acknowledged with a dot.
//! - *clock advance*: a version acknowledged for a write with a readable context.
//! - *clock soundness*: a write and another write that its sources acknowledged or returned, with comparable versions.
//! - *clock precision*: `w` and `s` with versions of one kind, `s` not in `Covers_may(w)`.
//! - *no duplicate sibling*: a response with several siblings.
//! - *dominance*: a read with `V_must(r)` larger than `S(r)`.
//! - *answer is an antichain of clocks*: two siblings of a read, with versions of one kind.
//! - *bounded siblings*: a read that completed no sooner than the second write of some chain was invoked.
//! - *sibling preservation*: a final read with several siblings or a violation.
//! - *no lost update*: a final read that some write precedes.
//! - *no resurrection*: a final read of a key in which reads showed a superseded write.
//! - *context covers*: a returned dot and the context of the same read; the contexts of a final read and an earlier
//!   read.
//! - *convergence*: a final read compared with the first final read.
//! - *read your writes*: a read after a write in its session.
//! - *monotonic reads*: a read after another read in its session that saw a write.
//! - *monotonic writes*: a returned write after another in its session, even if no violation could show.
//! - *writes follow reads*: a returned write after a read in its session that saw a write.
//! - *causality*: a read or a returned write that has a write of the key in its causal past.
//! - *regular reads*: a read that some write precedes.
//! - *monotonic replicas*: a read after another read at its node that saw a write.
//! - *linearizability*: a read that must be ordered.

mod answers;
mod atomic_register;
mod causal;
mod clocks;
mod convergence;
mod dominance;
mod dots;
mod final_reads;
mod linearizability;
mod local_results;
mod missing_write;
mod preservation;
mod quorum;
mod replica;
mod required;
mod sessions;

use std::sync::OnceLock;

use crate::{
    claim::Promise,
    history::OpId,
    object_model::ObjectModel,
    parallel::map_each,
    siblings::{causality::KeyView, clock_table::ClockTable, happens_before::Causes},
    verdict::{Invariant, Reason, SiblingFinding, Violation},
};

pub(crate) use local_results::LocalResults;
use sessions::Before;

/// One key, ready to be checked.
pub(crate) struct CheckInput<'v, 'h> {
    view: &'v KeyView<'h>,
    clocks: &'v ClockTable<'h>,
    /// Happens-before over all keys, if the promise includes causality.
    causes: Option<&'v Causes<'v, 'h>>,
    /// What its operations show by themselves.
    local: &'v LocalResults<'h>,
    /// Whether all reads are sound.
    all_sound: bool,
    /// What several session guarantees need. Computed when first asked for.
    before: OnceLock<Before>,
}

impl<'v, 'h> CheckInput<'v, 'h> {
    /// A key with what its operations show by themselves.
    pub(crate) fn new(
        view: &'v KeyView<'h>,
        clocks: &'v ClockTable<'h>,
        causes: Option<&'v Causes<'v, 'h>>,
        local: &'v LocalResults<'h>,
    ) -> Self {
        Self {
            view,
            clocks,
            causes,
            local,
            all_sound: view.reads.iter().all(|read| read.sound),
            before: OnceLock::new(),
        }
    }
}

/// Tests one invariant on one key.
type Check = fn(&CheckInput<'_, '_>, &mut Findings);

/// Every check, in the order of [`Invariant::OF_SIBLINGS`].
const REGISTRY: [(Invariant, Check); Invariant::OF_SIBLINGS.len()] = [
    (Invariant::NoThinAir, answers::no_thin_air),
    (Invariant::ClockIdentity, clocks::identity),
    (Invariant::DotDiscipline, dots::dot_discipline),
    (Invariant::ClockAdvance, clocks::advance),
    (Invariant::ClockSoundness, clocks::soundness),
    (Invariant::ClockPrecision, clocks::precision),
    (Invariant::NoDuplicateSibling, answers::no_duplicate_sibling),
    (Invariant::Dominance, dominance::dominance),
    (Invariant::AnswerAntichain, clocks::answer_antichain),
    (Invariant::BoundedSiblings, dominance::bounded_siblings),
    (
        Invariant::SiblingPreservation,
        preservation::sibling_preservation,
    ),
    (Invariant::NoLostUpdate, preservation::no_lost_update),
    (Invariant::NoResurrection, preservation::no_resurrection),
    (Invariant::ContextCovers, dots::context_covers),
    (Invariant::Convergence, convergence::convergence),
    (Invariant::ReadYourWrites, sessions::read_your_writes),
    (Invariant::MonotonicReads, sessions::monotonic_reads),
    (Invariant::MonotonicWrites, sessions::monotonic_writes),
    (Invariant::WritesFollowReads, sessions::writes_follow_reads),
    (Invariant::Causality, causal::causality),
    (Invariant::RegularReads, quorum::regular_reads),
    (Invariant::ReplicaMonotonicity, sessions::monotonic_replicas),
    (Invariant::Linearizability, linearizability::linearizability),
];

/// The check of an invariant that is defined differently in the replica model.
fn in_replica_model(invariant: Invariant) -> Option<Check> {
    match invariant {
        Invariant::SiblingPreservation => Some(replica::sibling_preservation),
        Invariant::NoLostUpdate => Some(replica::no_lost_update),
        Invariant::Linearizability => Some(atomic_register::linearizability),
        _ => None,
    }
}

/// Tests on one key every invariant that any of the promises includes.
pub(crate) fn check(
    promises: &[Promise],
    input: &CheckInput<'_, '_>,
) -> Vec<(Invariant, InvariantResult)> {
    let view = input.view;
    let model = view.model();
    let is_promised = |invariant| promises.iter().any(|promise| promise.includes(invariant));
    let mut checks = REGISTRY.to_vec();
    checks.retain(|(invariant, _)| is_promised(*invariant) && view.semantics().has(*invariant));
    let operations = view.writes.len() + view.reads.len();
    map_each(operations, checks, |(invariant, check)| {
        let check = match model {
            ObjectModel::Context => check,
            ObjectModel::Replica => in_replica_model(invariant).unwrap_or(check),
        };
        let mut found = Findings::default();
        check(input, &mut found);
        let violation = found.first.map(|(evidence, finding)| Violation {
            invariant,
            key: view.key,
            evidence,
            more: found.more,
            finding,
        });
        let tested = InvariantResult {
            times: found.tested,
            violation,
            open: found.open,
        };
        (invariant, tested)
    })
}

/// The result of one invariant on one key.
pub(crate) struct InvariantResult {
    /// How often it had something to test.
    pub(crate) times: u64,
    pub(crate) violation: Option<Violation>,
    /// Why it could not be decided whether the invariant is violated.
    pub(crate) open: Option<Reason>,
}

/// What a check found: the first violation in full, and the number of further ones.
#[derive(Default)]
pub(crate) struct Findings {
    tested: u64,
    first: Option<(Vec<OpId>, SiblingFinding)>,
    more: u64,
    open: Option<Reason>,
}

impl Findings {
    /// Records that something may be wrong, but cannot be decided.
    pub(crate) fn leave_open(&mut self, reason: Reason) {
        self.open = Some(reason);
    }

    /// Counts one test that could have failed.
    pub(crate) fn tested(&mut self) {
        self.tested += 1;
    }

    /// Counts `times` tests that could have failed.
    pub(crate) fn tested_times(&mut self, times: u64) {
        self.tested += times;
    }

    /// Whether there is a violation already, so that others are only counted.
    pub(crate) fn has_violation(&self) -> bool {
        self.first.is_some()
    }

    /// Counts `more` further violations without keeping their evidence.
    pub(crate) fn violated_more(&mut self, more: u64) {
        self.more += more;
    }

    /// Records a violation, provided that `proof` finds evidence for it.
    pub(crate) fn violated_if(
        &mut self,
        proof: impl FnOnce() -> Option<(Vec<OpId>, SiblingFinding)>,
    ) {
        if self.first.is_some() {
            self.more += 1;
        } else if let Some(proof) = proof() {
            self.violated(|| proof);
        }
    }

    /// Records a violation. The evidence may be in any order and contain repetitions.
    pub(crate) fn violated(&mut self, proof: impl FnOnce() -> (Vec<OpId>, SiblingFinding)) {
        if self.first.is_some() {
            self.more += 1;
            return;
        }
        let (mut evidence, finding) = proof();
        evidence.sort_unstable();
        evidence.dedup();
        self.first = Some((evidence, finding));
    }
}
