//! Counts how often the mechanisms of regions and transactions were exercised.

use strum::{EnumCount, IntoStaticStr, VariantArray};

#[derive(Clone, Copy, Debug, EnumCount, IntoStaticStr, VariantArray)]
pub(super) enum Mechanism {
    #[strum(serialize = "regions split")]
    Split,
    #[strum(serialize = "requests with a stale epoch")]
    StaleEpoch,
    #[strum(serialize = "commits in one log entry")]
    OnePhaseCommit,
    #[strum(serialize = "commits in two phases")]
    TwoPhaseCommit,
    #[strum(serialize = "aborts after a conflict")]
    Conflict,
    #[strum(serialize = "locks committed by another request")]
    RolledForward,
    #[strum(serialize = "locks rolled back by another request")]
    RolledBack,
    #[strum(serialize = "requests refused below the safe point")]
    TooOld,
}

/// How often each mechanism was exercised by one coordinator.
#[derive(Debug, Default)]
pub(super) struct MechanismCounts([u64; Mechanism::COUNT]);

impl MechanismCounts {
    pub(super) const fn add(&mut self, mechanism: Mechanism) {
        self.0[mechanism as usize] += 1;
    }

    pub(super) fn named(&self) -> impl Iterator<Item = (&'static str, u64)> {
        Mechanism::VARIANTS.iter().map(Into::into).zip(self.0)
    }
}
