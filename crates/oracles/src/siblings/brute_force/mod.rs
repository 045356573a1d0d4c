//! Answers the checkers' questions directly from the definitions, slowly. For tests and fuzzing.
//!
//! It shares no code with the checkers: values are looked up by comparing them with every write,
//! causality is a fixed point over a matrix, clocks are compared entry by entry by name, and
//! linearizability is a search over all orders. If a checker and its brute force disagree, one of
//! them is wrong.
//!
//! Whether an invariant holds does not depend on the claim that includes it. So all invariants of a
//! history are computed once ([`ExpectedViolations`]), and a claim selects from them.

mod causality;
mod claims;
mod clocks;
mod invariants;
mod naive;
mod orders;
mod replicas;
mod set;

use std::collections::BTreeSet;

use naive::Naive;
use replicas::ReplicaRequirements;
use set::Set;
use sibcheck_checkers::{
    claim::Promise, history::History, object_model::ObjectModel, verdict::Invariant,
};

/// The most operations of one key for which all orders are searched: `16!` orders, but at most
/// `2^16` different sets of operations placed first.
pub const LARGEST: usize = 16;

/// The history is too large to try everything.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TooLarge {
    /// The whole history has too many operations.
    #[error(
        "the history has {operations} operations, too many for all relations between them; the most is {}",
        set::LARGEST
    )]
    History {
        /// The number of operations.
        operations: usize,
    },
    /// A key has too many operations.
    #[error(
        "a key has {operations} operations, too many to try all orders of; the most is {LARGEST}"
    )]
    Key {
        /// The number of operations of the key.
        operations: usize,
    },
}

/// The result of every invariant on every key of a history, from the definitions.
#[derive(Clone, Debug)]
pub struct ExpectedViolations {
    model: ObjectModel,
    observed: Option<ReplicaRequirements>,
    violated: BTreeSet<(u32, Invariant)>,
    /// The error for the first key with too many operations to search all orders.
    orders: Result<(), TooLarge>,
}

impl ExpectedViolations {
    /// Computes the result of every invariant.
    ///
    /// The history has to be consistent (see [`HistoryError`](sibcheck_checkers::HistoryError)). It
    /// must also have no operations that precede themselves within one instant, through answers at
    /// equal times.
    ///
    /// # Errors
    ///
    /// When there are more operations than 64.
    pub fn of(history: &History) -> Result<Self, TooLarge> {
        let operations = history.operations.len();
        if operations > set::LARGEST {
            return Err(TooLarge::History { operations });
        }
        let keys = (0..).take(history.keys.len());
        let keys: Vec<_> = keys.map(|key| Naive::new(history, key)).collect();
        let before = claims::happens_before(history, &keys);
        let mut answers = Self {
            model: history.header.model,
            observed: ReplicaRequirements::of(history),
            violated: BTreeSet::new(),
            orders: Ok(()),
        };
        for (key, naive) in (0..).zip(&keys) {
            for invariant in Invariant::OF_SIBLINGS {
                let holds = match invariant {
                    Invariant::Linearizability => naive.linearizable().unwrap_or_else(|large| {
                        answers.orders = answers.orders.and(Err(large));
                        true
                    }),
                    other => naive.holds(other, &before),
                };
                if !holds {
                    answers.violated.insert((key, invariant));
                }
            }
        }
        Ok(answers)
    }

    /// Every promised invariant that the history violates, with the key.
    ///
    /// # Errors
    ///
    /// When linearizability is promised and a key has more than [`LARGEST`] operations.
    pub fn violations(
        &self,
        promise: impl Into<Promise>,
    ) -> Result<BTreeSet<(u32, Invariant)>, TooLarge> {
        let promise = promise.into();
        let applies = |invariant| match self.observed {
            Some(observed) => {
                observed.keeps_siblings || invariant != Invariant::SiblingPreservation
            }
            None => self.model.has(invariant),
        };
        let is_promised = |invariant| promise.includes(invariant) && applies(invariant);
        if is_promised(Invariant::Linearizability) {
            self.orders?;
        }
        let mut violated = self.violated.clone();
        violated.retain(|(_, invariant)| is_promised(*invariant));
        Ok(violated)
    }

    /// Whether the operations of every key have an order that explains all answers. Keys are not
    /// checked if it is unknown whether some read saw a delete that it left out.
    ///
    /// # Errors
    ///
    /// When a key has more than [`LARGEST`] operations, and no other invariant already decides.
    pub fn linearizable(&self) -> Result<bool, TooLarge> {
        let decisive = |invariant| {
            matches!(
                invariant,
                Invariant::NoThinAir
                    | Invariant::NoDuplicateSibling
                    | Invariant::Dominance
                    | Invariant::Linearizability
            )
        };
        if self.violated.iter().any(|(_, broken)| decisive(*broken)) {
            return Ok(false);
        }
        self.orders.map(|()| true)
    }
}

/// Every promised invariant that the history violates, with the key: [`ExpectedViolations::violations`].
///
/// # Errors
///
/// When there are too many operations.
pub fn violations(
    history: &History,
    promise: impl Into<Promise>,
) -> Result<BTreeSet<(u32, Invariant)>, TooLarge> {
    ExpectedViolations::of(history)?.violations(promise)
}

/// A relation between operations: `relation[a]` is the set of everything that `a` is related to.
type Relation = Vec<Set>;
