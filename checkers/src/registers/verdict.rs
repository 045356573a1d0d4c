//! The verdict on registers as data, from which sentences and JSON are made.

use serde::Serialize;

use super::history::{Action, OpId, Time, ValueId};
use crate::verdict;
pub use crate::verdict::{Reason, Unknown};

/// The verdict on one history of registers.
pub type RegisterVerdict = verdict::Verdict<Action>;

/// A register whose operations have no valid order.
pub type RegisterViolation = verdict::Violation<Action>;

impl verdict::Checkable for Action {
    type Finding = Contradiction;
    type Figures = Figures;
}

/// How much there was to decide, and how it was decided.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Figures {
    /// Operations that took effect, may have, or observed something.
    pub operations: u64,
    /// Answered reads and compare-and-sets: the operations that reveal something.
    pub observations: u64,
    /// Keys decided by zones in near-linear time, since their values are unique.
    pub keys_by_zones: u64,
    /// Keys decided by search.
    pub keys_by_search: u64,
    /// The number of steps that all searches took.
    pub search_steps: u64,
}

/// A contradiction between operations of a register: what is wrong, and what the proof assumes
/// about the evidence.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Contradiction {
    /// What is wrong.
    #[serde(flatten)]
    pub what: RegisterFinding,
    /// The operations of the evidence that need not have taken effect, or may have taken effect
    /// before the others began: their outcome is unknown, or they were already in progress when the
    /// evidence begins.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub optional: Vec<OpId>,
    /// The compare-and-sets of the evidence whose expected value does not matter.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub waived: Vec<OpId>,
    /// What the register held before the evidence.
    pub start: Start,
}

/// What a register held before the first operation of a proof.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Start {
    /// The initial value of the history.
    Initial,
    /// Any value: the proof does not depend on it.
    Anything,
}

/// What is wrong with a register, as data.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum RegisterFinding {
    /// An operation observed a value that nothing wrote.
    NeverWritten {
        /// The operation.
        op: OpId,
        /// The value.
        value: ValueId,
        /// The operation that would have written it, but certainly did not take effect.
        failed: Option<OpId>,
    },
    /// An operation observed a value and completed before the value's only write was invoked.
    BeforeItsWrite {
        /// The operation.
        op: OpId,
        /// The write.
        write: OpId,
    },
    /// Two operations each replaced the same value, which was written only once.
    ReplacedTwice {
        /// The operations.
        ops: [OpId; 2],
    },
    /// Several operations each require the value of another one before them, in a cycle.
    Circle {
        /// One of them.
        op: OpId,
    },
    /// An operation observed a value that had certainly been replaced before it was invoked.
    Stale {
        /// The operation.
        op: OpId,
        /// An operation that completed before and proves that the value had been replaced.
        gone_by: OpId,
    },
    /// A read returned something that appends cannot have produced from what was written.
    Garbled {
        /// The read.
        op: OpId,
        /// Another read that contradicts it; `None` if it is impossible by itself.
        against: Option<OpId>,
    },
    /// A value was present both before and after another one, but was written only once.
    CameBack {
        /// Proves that the value was present before the other: it completed before the first of
        /// `between` was invoked. `None` for the initial value.
        before: Option<OpId>,
        /// Proves that the value was present after the other: it was invoked after the second of
        /// `between` had completed.
        after: OpId,
        /// Two operations that prove that the other value was present.
        between: [OpId; 2],
    },
    /// Final reads returned different values.
    Diverged {
        /// The reads.
        reads: [OpId; 2],
    },
    /// A final read returned a value that had been replaced at a node that held it.
    LostUpdate {
        /// The final read.
        read: OpId,
        /// The write of the value; `None` for the initial value.
        write: Option<OpId>,
        /// The acknowledged write that replaced it.
        by: OpId,
        /// The read that shows that the node held the value, unless the node had acknowledged it or `by` expected it.
        #[serde(rename = "shown_by")]
        observed_by: Option<OpId>,
    },
    /// A read returned a value that had been replaced for longer than its client accepts.
    TooOld {
        /// The read.
        op: OpId,
        /// The write that had replaced the value.
        gone_by: OpId,
        /// How long before the read that had been acknowledged.
        age: Time,
        /// How long it may have been.
        most: Time,
    },
    /// The evidence, which ends with this operation, has no valid order.
    NoOrder {
        /// The operation at whose completion all orders had failed.
        op: OpId,
    },
}
