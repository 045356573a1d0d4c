//! Isolation levels, and their lattice.
//!
//! A level has two parts: which phenomena it forbids, and which order of transactions it must respect. One level
//! implies another if it is at least as strong in both.
//!
//! Deciding a level takes polynomial time up to `causal`, and is NP-complete from `snapshot-isolation` up. For the
//! NP-complete levels, sibcheck infers as much of the order as it can, and searches for the rest. Reports mark the
//! inferred edges.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::{
    claim::Claim,
    names::{UnknownName, as_text},
};

/// The phenomena that a level forbids. Each forbids those of the ones before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Isolation {
    ReadUncommitted,
    ReadCommitted,
    MonotonicReadCommitted,
    ReadAtomic,
    Causal,
    Snapshot,
    Serializable,
}

/// The order that a level adds to the dependencies between transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Order {
    None,
    Session,
    RealTime,
}

/// An isolation level. Parse it from its name, such as `snapshot-isolation`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Level {
    name: &'static str,
    /// The names under which a report counts the runs that keep it, and those that violate it.
    situations: &'static [&'static str; 2],
    pub(super) isolation: Isolation,
    pub(super) order: Order,
    /// The session guarantees that it demands on each key, if it stands for a claim of plain registers.
    pub(super) guarantees: Option<Claim>,
}

macro_rules! level {
    ($name:literal, $isolation:ident, $order:ident) => {
        Level {
            name: $name,
            situations: &[
                concat!("runs that keep ", $name),
                concat!("runs that violate ", $name),
            ],
            isolation: Isolation::$isolation,
            order: Order::$order,
            guarantees: None,
        }
    };
}

impl Level {
    /// The level that all others imply.
    pub const READ_UNCOMMITTED: Self = level!("read-uncommitted", ReadUncommitted, None);
    pub(super) const MONOTONIC_READ_COMMITTED: Self =
        level!("monotonic-read-committed", MonotonicReadCommitted, Session);
    pub(super) const READ_ATOMIC: Self = level!("read-atomic", ReadAtomic, Session);
    pub(super) const CAUSAL: Self = level!("causal", Causal, Session);
    pub(super) const SNAPSHOT_ISOLATION: Self = level!("snapshot-isolation", Snapshot, None);
    /// Sequential consistency. It is another name of `strong-session-serializable`, which plain registers can claim too.
    pub const SEQUENTIAL: Self = level!("sequential", Serializable, Session);
    /// The level that implies all others.
    pub const STRICT_SERIALIZABLE: Self = level!("strict-serializable", Serializable, RealTime);

    /// Every level. None implies a later one, unless they are equivalent.
    pub const ALL: &[Self] = &[
        Self::READ_UNCOMMITTED,
        level!("strong-session-read-uncommitted", ReadUncommitted, Session),
        level!("strong-read-uncommitted", ReadUncommitted, RealTime),
        level!("read-committed", ReadCommitted, None),
        level!("strong-session-read-committed", ReadCommitted, Session),
        level!("strong-read-committed", ReadCommitted, RealTime),
        Self::MONOTONIC_READ_COMMITTED,
        Self::READ_ATOMIC,
        Self::CAUSAL,
        Self::SNAPSHOT_ISOLATION,
        level!("strong-session-snapshot-isolation", Snapshot, Session),
        level!("strong-snapshot-isolation", Snapshot, RealTime),
        level!("serializable", Serializable, None),
        // It differs from serializability only in predicate reads, which these histories do not have.
        level!("repeatable-read", Serializable, None),
        level!("strong-session-serializable", Serializable, Session),
        Self::STRICT_SERIALIZABLE,
    ];

    /// The level that means for transactions what a claim means for single operations, if there is one.
    pub fn of_claim(claim: Claim) -> Option<Self> {
        match claim {
            Claim::Linearizable => Some(Self::STRICT_SERIALIZABLE),
            Claim::Causal => Some(Self::CAUSAL),
            _ => None,
        }
    }

    /// The level at which plain registers are checked for a claim: its own, or read committed with its session guarantees.
    pub fn of_registers(claim: Claim) -> Self {
        Self::of_claim(claim).unwrap_or(Self {
            name: claim.name(),
            guarantees: Some(claim),
            ..level!("read-committed", ReadCommitted, None)
        })
    }

    /// The same under another order, but with its own name.
    pub(super) const fn with_order(self, order: Order) -> Self {
        Self { order, ..self }
    }

    /// The name on the command line and in reports.
    pub const fn name(self) -> &'static str {
        self.name
    }

    /// The names of the situations that count the runs which keep it, and those which violate it.
    pub const fn situations(self) -> [&'static str; 2] {
        *self.situations
    }

    /// Whether it adds nothing but the order of sessions to another level.
    pub fn adds_only_sessions(self) -> bool {
        let is_base =
            |other: &Self| other.isolation == self.isolation && other.order == Order::None;
        self.order == Order::Session && Self::ALL.iter().any(is_base)
    }

    /// Whether every history that keeps this level keeps the other.
    pub fn implies(self, other: Self) -> bool {
        let has = |wanted| self.claim().implies(wanted);
        self.isolation >= other.isolation
            && self.order >= other.order
            && other.guarantees.is_none_or(has)
    }

    /// Those of some levels that no other one implies; of equivalent ones the first.
    pub fn strongest(levels: &[Self]) -> Vec<Self> {
        Self::extremes(levels, Self::implies)
    }

    /// Those of some levels that imply no other one; of equivalent ones the first.
    pub fn weakest(levels: &[Self]) -> Vec<Self> {
        Self::extremes(levels, |one, other| other.implies(one))
    }

    fn extremes(levels: &[Self], covers: fn(Self, Self) -> bool) -> Vec<Self> {
        let mut extremes: Vec<Self> = Vec::new();
        for &level in levels {
            if !extremes.iter().any(|other| covers(*other, level)) {
                extremes.retain(|other| !covers(level, *other));
                extremes.push(level);
            }
        }
        extremes
    }

    /// The strongest [`Claim`] that it implies, or the weakest of all.
    pub(super) fn claim(self) -> Claim {
        if self == Self::STRICT_SERIALIZABLE {
            Claim::Linearizable
        } else if self.isolation >= Isolation::Causal && self.order >= Order::Session {
            Claim::Causal
        } else {
            self.guarantees.unwrap_or(Claim::Convergent)
        }
    }
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name)
    }
}

impl FromStr for Level {
    type Err = UnknownName;

    /// Also takes `sequential`, and `strong-serializable` and `linearizable` for `strict-serializable`.
    fn from_str(name: &str) -> Result<Self, UnknownName> {
        if matches!(name, "strong-serializable" | "linearizable") {
            return Ok(Self::STRICT_SERIALIZABLE);
        }
        let mut all = Self::ALL.iter().chain([&Self::SEQUENTIAL]);
        let found = all.find(|level| level.name == name);
        found.copied().ok_or_else(|| {
            let known: Vec<_> = Self::ALL.iter().map(|level| level.name).collect();
            UnknownName::new("isolation level", name, &known)
        })
    }
}

impl Serialize for Level {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name)
    }
}

impl<'de> Deserialize<'de> for Level {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        as_text::deserialize(deserializer)
    }
}
