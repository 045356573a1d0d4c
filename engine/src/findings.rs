//! One finding for each bug: failures are grouped by their identity, before they are shrunk.

/// The sort of a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureClass {
    /// A result is wrong.
    Violation,
    /// A call has thrown. Its type and place identify the bug.
    Exception,
    /// A process has died, hung or broken its protocol.
    Breakdown,
    /// It needs a promise that nobody has declared.
    Conditional,
}

/// What tells a failure from those of other bugs.
#[derive(Clone, Debug)]
pub struct Identity {
    /// Its sort.
    pub class: FailureClass,
    /// Failures that share one of these count as one bug.
    pub causes: Vec<String>,
    /// The names under which it can be marked as known. Edits of other code do not change them.
    pub labels: Vec<String>,
}

impl Identity {
    /// Whether both count as one bug.
    pub(crate) fn overlaps(&self, other: &Self) -> bool {
        self.causes.iter().any(|cause| other.causes.contains(cause))
    }
}

/// The failing runs of one bug.
#[derive(Debug)]
pub struct Group<F> {
    pub(crate) identity: Identity,
    /// Their number.
    pub runs: u64,
    /// The first of them, shrunk and saved.
    pub finding: F,
}

/// Keeps the shrinking of variants to a third of a search's runs. The first failure of a bug is always shrunk.
#[derive(Debug, Default)]
pub(crate) struct ShrinkBudget {
    spent: u64,
}

impl ShrinkBudget {
    /// The runs that shrinking one variant is assumed to take.
    const RESERVE: u64 = 100;

    /// Whether a further variant may be shrunk after so many runs of new cases.
    pub(crate) const fn allows_variant(&self, runs: u64) -> bool {
        2 * (self.spent + Self::RESERVE) <= runs
    }

    pub(crate) const fn spend(&mut self, runs: u64) {
        self.spent += runs;
    }
}
