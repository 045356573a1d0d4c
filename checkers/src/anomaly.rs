//! Kinds of findings.

use std::fmt;

use crate::invariant::Invariant;

/// A kind of finding, by which reports name a violation.
///
/// It refines an [`Invariant`]: tests are counted, and known failures are marked, by the invariant. A checker defines its
/// own kinds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Anomaly {
    /// Its name in the literature.
    pub name: &'static str,
    /// The rule that it breaks, in one line.
    pub statement: &'static str,
    /// The invariant that it violates.
    pub invariant: Invariant,
}

impl Anomaly {
    /// A particular way to violate `invariant`.
    pub const fn new(name: &'static str, statement: &'static str, invariant: Invariant) -> Self {
        Self {
            name,
            statement,
            invariant,
        }
    }
}

impl From<Invariant> for Anomaly {
    fn from(invariant: Invariant) -> Self {
        Self::new(invariant.name(), invariant.statement(), invariant)
    }
}

impl fmt::Display for Anomaly {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name)
    }
}
