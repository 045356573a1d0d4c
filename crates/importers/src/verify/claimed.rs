//! The value of `--claim`.

use std::{fmt, str::FromStr};

use sibcheck_checkers::{Claim, transactions::Level};

/// A claim, or an isolation level. `causal` and `linearizable` are both, and count as claims here.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClaimOrLevel {
    /// A claim.
    Claim(Claim),
    /// An isolation level.
    Level(Level),
}

impl ClaimOrLevel {
    /// The names of the isolation levels, for messages.
    pub fn levels() -> String {
        let names: Vec<_> = Level::ALL.iter().map(|level| level.name()).collect();
        names.join(", ")
    }

    /// The claim for an object that has no isolation levels.
    ///
    /// # Errors
    ///
    /// When it is a level.
    pub fn claim(self) -> Result<Claim, String> {
        match self {
            Self::Claim(claim) => Ok(claim),
            Self::Level(Level::SEQUENTIAL) => Err(
                "sequential applies only to transactions, and to recorded histories of registers; correct --claim".to_owned(),
            ),
            Self::Level(level) => Err(format!(
                "{level} is an isolation level, and these are not transactions of reads, writes and appends; correct --claim"
            )),
        }
    }

    /// The level for transactions.
    ///
    /// # Errors
    ///
    /// When it is a claim to which no level corresponds.
    pub fn level(self) -> Result<Level, String> {
        match self {
            Self::Level(level) => Ok(level),
            Self::Claim(claim) => Level::of_claim(claim).ok_or_else(|| {
                format!(
                    "{claim} does not apply to transactions, whose claims are {}; correct --claim",
                    Self::levels()
                )
            }),
        }
    }
}

impl fmt::Display for ClaimOrLevel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Claim(claim) => claim.fmt(f),
            Self::Level(level) => level.fmt(f),
        }
    }
}

impl FromStr for ClaimOrLevel {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        name.parse().map(Self::Claim).or_else(|error| {
            name.parse().map(Self::Level).map_err(|_| {
                format!(
                    "{error}; for registers also sequential; for transactions: {}",
                    Self::levels()
                )
            })
        })
    }
}
