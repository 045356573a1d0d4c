//! Why a check from a Rust test did not pass.

use std::fmt::{self, Write as _};

use sibcheck_checkers::Outcome;
use sibcheck_simulator::plans::Guarantee;

/// The kind of a [`Problem`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ProblemKind {
    /// The claim was violated.
    Violation,
    /// A node of a program died, broke the protocol or never responded, or a library panicked, and nothing was violated until then.
    NodeFailure,
    /// The check could not be made, too little was exercised to say that the claim holds, or a finding is conditional: it
    /// needs a promise that was not declared.
    Inconclusive,
}

/// Why a check did not hold. Its text is meant for people; [`fmt::Debug`] gives the same, so that `unwrap()` shows it.
#[derive(Clone, PartialEq, Eq)]
pub struct Problem {
    /// Violated, or unknown if too little was exercised to say that the claim holds. A failed node counts as violated
    /// here; [`Problem::kind`] tells the two apart.
    pub outcome: Outcome,
    pub(super) kind: ProblemKind,
    pub(super) text: String,
    pub(super) seed: Option<u64>,
    pub(super) plan: Option<String>,
}

impl fmt::Display for Problem {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.text)
    }
}

impl fmt::Debug for Problem {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "\n{self}")
    }
}

impl std::error::Error for Problem {}

impl Problem {
    pub(super) fn new(outcome: Outcome, text: String) -> Self {
        let kind = if outcome == Outcome::Violated {
            ProblemKind::Violation
        } else {
            ProblemKind::Inconclusive
        };
        Self {
            outcome,
            kind,
            text,
            seed: None,
            plan: None,
        }
    }

    pub(super) fn unknown(why: impl fmt::Display) -> Self {
        Self::new(
            Outcome::Unknown,
            format!("sibcheck cannot say whether this holds: {why}"),
        )
    }

    /// Makes a finding conditional if it needs undeclared promises, and says how to demand and to decline each.
    pub(super) fn add_conditions(&mut self, needs: &[Guarantee]) {
        for guarantee in needs {
            self.outcome = Outcome::Unknown;
            self.kind = ProblemKind::Inconclusive;
            // Writing to a string cannot fail.
            let _ = write!(
                self.text,
                "\n  this finding is conditional: it needs {guarantee}, which the test does not declare"
            );
            if let Some([demand, decline]) = settings_of(*guarantee) {
                let _ = write!(
                    self.text,
                    "\n    if the program promises that, add {demand}\n    if it does not, add {decline}"
                );
            }
        }
    }

    /// What went wrong.
    pub const fn kind(&self) -> ProblemKind {
        self.kind
    }

    /// The seed of the failing run, for [`Check::seed`](super::Check::seed).
    pub fn seed(&self) -> Option<u64> {
        self.seed
    }

    /// The shrunk plan of the failing run as JSON, for [`Check::replay`](super::Check::replay).
    pub fn plan(&self) -> Option<&str> {
        self.plan.as_deref()
    }
}

/// The calls of the builder that demand a guarantee and that decline it. A Rust test guesses none that lacks them.
fn settings_of(guarantee: Guarantee) -> Option<[String; 2]> {
    Some(match guarantee {
        Guarantee::Survives(fault) => {
            ["with_fault", "without_fault"].map(|method| format!(".{method}(FaultName::{fault:?})"))
        }
        Guarantee::Quorum => ["Quorum", "Eventual"].map(|claim| format!(".claim(Claim::{claim})")),
        Guarantee::Isolation => ["STRICT_SERIALIZABLE", "READ_UNCOMMITTED"]
            .map(|level| format!(".isolation(Level::{level})")),
        Guarantee::Recovery => [true, false].map(|holds| format!(".recovers({holds})")),
        Guarantee::PastDate => ["2023-11-14", "now"].map(|date| format!(".date({date:?})")),
        Guarantee::ReplacedDisks | Guarantee::Decrements => return None,
    })
}
