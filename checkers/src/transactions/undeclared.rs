//! What a verdict of [`check_all`](super::check_all) means for a store that declares no level.
//!
//! Such a store is held to strict serializability. An anomaly that read uncommitted forbids is a violation. Any other
//! anomaly is a conditional finding, since the store may promise a level that permits it. If strict serializability is
//! undecided, the verdict on read uncommitted stands.

use super::{Level, TransactionVerdict};
use crate::{
    invariant::{Invariant, Outcome},
    verdict::{Reason, Unknown},
};

impl TransactionVerdict {
    /// The verdict on the weakest violated level, if all levels were checked and read uncommitted is not violated. It
    /// keeps the outcomes of all levels.
    pub fn at_weakest_violated_level(&self) -> Option<Self> {
        if self.outcome == Outcome::Violated {
            return None;
        }
        let mut failures = self.figures.failures.iter();
        let failure = failures.find(|failure| failure.outcome == Outcome::Violated)?;
        let mut verdict = failure.clone();
        verdict.figures.clone_from(&self.figures);
        verdict.figures.level = failure.figures.level;
        Some(verdict)
    }

    /// The verdict for a store that declares no level. That of a conditional finding is unknown, and has violations.
    #[must_use]
    pub fn without_declared_level(&self) -> Self {
        if let Some(mut verdict) = self.at_weakest_violated_level() {
            verdict.outcome = Outcome::Unknown;
            verdict.unknown = vec![Unknown {
                key: None,
                reason: Reason::UndeclaredLevel,
            }];
            return verdict;
        }
        let mut verdict = self.clone();
        let strict = (Level::STRICT_SERIALIZABLE, Outcome::Valid);
        if self.outcome == Outcome::Valid && self.figures.levels.contains(&strict) {
            let reads = self.exercised.count(Invariant::NoThinAir);
            verdict
                .exercised
                .add(Invariant::StrictSerializability, reads);
            verdict.claim = Level::STRICT_SERIALIZABLE.claim();
            verdict.figures.level = Level::STRICT_SERIALIZABLE;
        }
        verdict
    }
}
