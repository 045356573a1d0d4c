//! The operations of one register, the state that each of them observed, and proofs of violations.

use std::collections::BTreeSet;

use sibcheck_base::sorting::Gather as _;

use super::{
    history::{Action, OpId, RegisterHistory, RegisterOperation, Status, Time},
    verdict::RegisterFinding,
};
use crate::index::{number, typed_index};

typed_index! {
    /// The position of an operation among those of its key that count, or the state that this
    /// operation produced.
    Local
}

/// An operation that counts: only what decides a key, so that many fit into the processor's caches.
#[derive(Clone, Copy)]
pub(super) struct RelevantOperation {
    /// Its number in the history.
    pub(super) op: OpId,
    pub(super) action: Action,
    /// Whether its outcome is known.
    pub(super) answered: bool,
    pub(super) invoked: Time,
    /// The time by which it had certainly taken effect; `Time::MAX` if that is unknown.
    pub(super) effective_by: Time,
}

impl RelevantOperation {
    pub(super) fn of((op, operation): (OpId, &RegisterOperation)) -> Self {
        Self {
            op,
            action: operation.action,
            answered: operation.status == Status::Ok,
            invoked: operation.invoked,
            effective_by: operation.effective_by(),
        }
    }

    pub(super) const fn appends(&self) -> bool {
        matches!(self.action, Action::Append(_))
    }
}

/// The proof of a violation.
#[derive(Debug)]
pub(super) struct Proof {
    pub(super) evidence: Vec<OpId>,
    /// Compare-and-sets whose expected value does not matter for the proof.
    pub(super) waived: Vec<OpId>,
    pub(super) finding: RegisterFinding,
}

/// Why zones cannot show that a key is linearizable.
#[derive(Debug)]
pub(super) enum Obstacle {
    /// It is unclear which write some observation saw.
    NotUnique,
    /// The key is not linearizable.
    Proof(Box<Proof>),
}

impl From<Proof> for Obstacle {
    fn from(proof: Proof) -> Self {
        Self::Proof(Box::new(proof))
    }
}

/// The operations of one key, and the state that each of them observed.
pub(super) struct Register<'h> {
    pub(super) history: &'h RegisterHistory,
    /// The operations that count.
    pub(super) ops: &'h [RelevantOperation],
    /// For each operation the state that it saw or replaced: the position of the operation that
    /// produced that state, or [`Register::initial`].
    pub(super) observes: Vec<Option<Local>>,
    /// For each operation whether it took effect.
    pub(super) applied: Vec<bool>,
    /// For each operation with an unknown outcome, and for each append, an operation that observed
    /// its result.
    pub(super) observers: Vec<Option<Local>>,
}

impl Register<'_> {
    pub(super) fn id(&self, local: Local) -> OpId {
        self.ops[local.at()].op
    }

    pub(super) fn op(&self, local: Local) -> &RelevantOperation {
        &self.ops[local.at()]
    }

    /// The number of the initial state.
    pub(super) fn initial(&self) -> Local {
        Local::new(self.ops.len())
    }

    pub(super) fn locals(&self) -> impl Iterator<Item = Local> + use<> {
        (0..number(self.ops.len())).map(Local::of_number)
    }

    /// The state that the operation which produced this one observed or replaced; `None` for the
    /// initial state.
    pub(super) fn observed(&self, state: Local) -> Option<Local> {
        self.observes.get(state.at()).copied().flatten()
    }

    /// True when an append produced this state.
    pub(super) fn appends(&self, state: Local) -> bool {
        self.ops
            .get(state.at())
            .is_some_and(RelevantOperation::appends)
    }

    /// True of an operation that produces a state.
    pub(super) fn produces(&self, local: Local) -> bool {
        self.applied[local.at()]
            && match self.op(local).action {
                Action::Read(_) => false,
                Action::CompareAndSet { swapped, .. } => swapped,
                Action::Write(_) | Action::Append(_) => true,
            }
    }

    /// Records that `observer` proves that `state` was produced. True when this is new, for an
    /// operation whose outcome was unknown.
    pub(super) fn show(&mut self, state: Local, observer: Local) -> bool {
        let Some(applied) = self.applied.get_mut(state.at()) else {
            return false;
        };
        if std::mem::replace(applied, true) {
            return false;
        }
        self.note(state, observer);
        true
    }

    /// Records the first observer of a state, and returns it.
    pub(super) fn note(&mut self, state: Local, observer: Local) -> Local {
        self.observers.resize(self.ops.len(), None);
        *self.observers[state.at()].get_or_insert(observer)
    }

    /// The evidence for these operations. An operation with an unknown outcome needs a proof that
    /// it took effect, and an append a proof of the state that it extended.
    fn evidence(&self, locals: &[Local]) -> Vec<OpId> {
        // Finds the operations that the evidence already shows to have taken effect: what an answer
        // observed, and what in turn that observed, if it is part of the evidence. A string shows
        // all appends that it consists of.
        let chosen: BTreeSet<Local> = locals.iter().copied().gather();
        let mut covered = BTreeSet::new();
        for local in locals {
            let mut next = self.observed_by(*local);
            while let Some(state) = next.filter(|state| *state != self.initial())
                && covered.insert(state)
                && (self.appends(state) || chosen.contains(&state))
            {
                next = self.observed(state);
            }
        }
        let mut evidence = Vec::new();
        for &local in locals {
            let mut next = Some(local).filter(|local| *local != self.initial());
            while let Some(local) = next {
                evidence.push(self.id(local));
                let appended = self.appends(local) && self.observed(local).is_some();
                let unknown = !self.op(local).answered;
                if covered.contains(&local) || !unknown && !appended {
                    break;
                }
                next = self.observers.get(local.at()).copied().flatten();
            }
        }
        evidence.sort_unstable();
        evidence.dedup();
        evidence
    }

    /// The state that an answered read or compare-and-set observed.
    fn observed_by(&self, local: Local) -> Option<Local> {
        let operation = self.ops.get(local.at())?;
        match operation.action {
            Action::Read(_) | Action::CompareAndSet { .. } if operation.answered => {
                self.observed(local)
            }
            _ => None,
        }
    }

    pub(super) fn proof(
        &self,
        locals: impl IntoIterator<Item = Local>,
        finding: RegisterFinding,
    ) -> Proof {
        let evidence = self.evidence(&locals.into_iter().collect::<Vec<_>>());
        // If only a part of a block is in the evidence, the operations at its edges need no
        // explanation by what came before.
        let waived = self.locals().filter(|local| {
            let swaps = matches!(self.op(*local).action, Action::CompareAndSet { .. });
            let here = evidence.binary_search(&self.id(*local)).is_ok();
            let left_out = |operation: &RelevantOperation| {
                !operation.appends() && evidence.binary_search(&operation.op).is_err()
            };
            let before = || self.ops.get(self.observed(*local)?.at());
            here && swaps && before().is_some_and(left_out)
        });
        let waived = waived.map(|local| self.id(local)).collect();
        Proof {
            evidence,
            waived,
            finding,
        }
    }

    /// The proof that an operation observed a value that nothing wrote.
    pub(super) fn never_written(&self, local: Local, value: u32) -> Proof {
        let finding = RegisterFinding::NeverWritten {
            op: self.id(local),
            value,
            failed: None,
        };
        self.proof([local], finding)
    }
}
