//! A recorded history of registers. Plain data, like [`crate::history`] for siblings.

use std::collections::BTreeMap;

use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use serde_json::Value as Json;

pub use crate::history::{Clock, Name, OpId, Status};
use crate::{
    claim::Claim,
    history::{self, Actions, Header},
    interned::NameTables,
};

/// A point in time: nanoseconds, or the position of an event in its file; see [`Clock`].
pub type Time = history::TimeNs;

/// Position of a value in [`Tables::values`].
pub type ValueId = u32;

/// Everything that was recorded about a map from keys to registers. Its operations may be in any
/// order.
pub type RegisterHistory = history::History<Action>;

/// One operation of one client on a register.
pub type RegisterOperation = history::Operation<Action>;

/// The values of a history, and the initial value of its registers.
#[derive(Clone, Debug, PartialEq)]
pub struct Tables {
    /// Every value that occurs, once. Null is the value of an absent key.
    pub values: Vec<Json>,
    /// The initial value of every register, an index into [`Tables::values`].
    pub initial: ValueId,
    /// The reads that were made after all faults had healed and the cluster had settled, in ascending order.
    pub final_reads: Vec<OpId>,
    /// For how long what a read returns may have been replaced, if its client said so.
    pub most_stale: BTreeMap<OpId, Time>,
}

impl Actions for Action {
    type Tables = Tables;

    fn is_write(&self) -> bool {
        !matches!(self, Self::Read(_))
    }
}

/// The default is that all keys are absent at first.
impl Default for Tables {
    fn default() -> Self {
        Self {
            values: vec![Json::Null],
            initial: 0,
            final_reads: Vec::new(),
            most_stale: BTreeMap::new(),
        }
    }
}

/// The request of an operation, and its answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// A read, with the returned value if it was answered.
    Read(Option<ValueId>),
    /// A write of a value.
    Write(ValueId),
    /// A write of `new` that takes effect only if the register holds `expected`.
    CompareAndSet {
        /// The value that the register has to hold.
        expected: ValueId,
        /// The value that the register holds afterwards.
        new: ValueId,
        /// For an answered compare-and-set, whether it took effect. `false` is an observation: the
        /// register held another value. It is true for all others. If it is only known that a
        /// compare-and-set did not take effect, for whatever reason, its status is `fail`.
        swapped: bool,
    },
    /// Appends a string to the value of the register, where an absent value counts as the empty
    /// string. The result of appending to any other value cannot be observed by any operation.
    Append(ValueId),
}

impl RegisterOperation {
    /// True when the operation may have taken effect, or has observed something.
    pub(super) const fn counts(&self) -> bool {
        match self.status {
            Status::Ok => true,
            Status::Fail => false,
            Status::Info => !matches!(self.action, Action::Read(_)),
        }
    }

    /// The time by which it had certainly taken effect; `Time::MAX` if that is unknown.
    pub(super) fn effective_by(&self) -> Time {
        match self.status {
            Status::Ok => self.completed.unwrap_or(Time::MAX),
            _ => Time::MAX,
        }
    }
}

/// A contradiction within a history. The store is not to blame for it, but whatever recorded or
/// edited the history.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HistoryError {
    /// More operations than can be numbered.
    #[error(
        "the history has {operations} operations, and there can be {} at most; split it by key",
        OpId::MAX_COUNT
    )]
    TooLong {
        /// The number of operations.
        operations: usize,
    },
    /// An index refers to nothing.
    #[error("operation {op} refers to {what} number {index}, and the history has only {names}")]
    NoSuch {
        /// The operation.
        op: OpId,
        /// `client`, `node`, `key` or `value`.
        what: &'static str,
        /// The index.
        index: u32,
        /// The number of entries that exist.
        names: usize,
    },
    /// The initial value does not exist.
    #[error("the initial value is number {index}, and the history has only {names} values")]
    NoInitial {
        /// The index.
        index: u32,
        /// The number of values.
        names: usize,
    },
    /// An operation completed before it was invoked.
    #[error("operation {op} completed before it was invoked")]
    CompletedTooEarly {
        /// The operation.
        op: OpId,
    },
    /// An operation was acknowledged, but never completed.
    #[error("operation {op} is ok and has no completion; give it one, or make it info")]
    NeverCompleted {
        /// The operation.
        op: OpId,
    },
    /// A time has the largest possible value, which stands for never.
    #[error("operation {op} has a time of {}, which stands for never", Time::MAX)]
    EndOfTime {
        /// The operation.
        op: OpId,
    },
    /// A compare-and-set was refused, but has no `ok` answer.
    #[error(
        "operation {op} is a compare-and-set that was refused and not ok; use fail for an operation that definitely had no effect"
    )]
    RefusedUnanswered {
        /// The operation.
        op: OpId,
    },
    /// A read was answered without a value, not even null for an absent key.
    #[error("operation {op} is a read that was answered without a value; null means absent")]
    NoAnswer {
        /// The operation.
        op: OpId,
    },
    /// An operation is marked as a read, and is none.
    #[error("operation {op} is marked as a read, but is not one")]
    NoRead {
        /// The operation.
        op: OpId,
    },
    /// Something other than a string was appended.
    #[error("operation {op} appends something that is not a string")]
    AppendsNoString {
        /// The operation.
        op: OpId,
    },
}

impl RegisterHistory {
    /// Checks that the history is consistent.
    ///
    /// # Errors
    ///
    /// When an index refers to nothing, an operation completed before it was invoked, or an answer
    /// is missing.
    pub fn validate(&self) -> Result<(), HistoryError> {
        let names = self.operations.len();
        if names > OpId::MAX_COUNT {
            return Err(HistoryError::TooLong { operations: names });
        }
        if self.tables.initial as usize >= self.tables.values.len() {
            let index = self.tables.initial;
            let names = self.tables.values.len();
            return Err(HistoryError::NoInitial { index, names });
        }
        for (op, operation) in self.numbered() {
            self.validate_operation(op, operation)?;
        }
        let marked = self.tables.final_reads.iter();
        let mut marked = marked.chain(self.tables.most_stale.keys());
        let reads = |op: &&OpId| {
            let operation = self.operations.get(op.at());
            operation.is_some_and(|operation| matches!(operation.action, Action::Read(_)))
        };
        let wrong = marked.find(|op| !reads(op));
        wrong.map_or(Ok(()), |op| Err(HistoryError::NoRead { op: *op }))
    }

    fn validate_operation(
        &self,
        op: OpId,
        operation: &RegisterOperation,
    ) -> Result<(), HistoryError> {
        let within = |what, index: u32, names: usize| {
            if (index as usize) < names {
                return Ok(());
            }
            Err(HistoryError::NoSuch {
                op,
                what,
                index,
                names,
            })
        };
        within("client", operation.client, self.clients.len())?;
        if !self.nodes.is_empty() {
            within("node", operation.node, self.nodes.len())?;
        }
        within("key", operation.key, self.keys.len())?;
        let value = |index| within("value", index, self.tables.values.len());
        match operation.action {
            Action::Read(None) if operation.status == Status::Ok => {
                return Err(HistoryError::NoAnswer { op });
            }
            Action::Read(None) => {}
            Action::Read(Some(returned)) => value(returned)?,
            Action::Write(written) => value(written)?,
            Action::CompareAndSet {
                expected,
                new,
                swapped,
            } => {
                value(expected)?;
                value(new)?;
                if !swapped && operation.status != Status::Ok {
                    return Err(HistoryError::RefusedUnanswered { op });
                }
            }
            Action::Append(added) => {
                value(added)?;
                if !self.tables.values[added as usize].is_string() {
                    return Err(HistoryError::AppendsNoString { op });
                }
            }
        }
        if operation.completed.unwrap_or(operation.invoked) == Time::MAX {
            return Err(HistoryError::EndOfTime { op });
        }
        match operation.completed {
            Some(completed) if completed < operation.invoked => {
                Err(HistoryError::CompletedTooEarly { op })
            }
            None if operation.status == Status::Ok => Err(HistoryError::NeverCompleted { op }),
            _ => Ok(()),
        }
    }

    /// The value with this number; null if there is none.
    pub fn value(&self, id: ValueId) -> &Json {
        self.tables.values.get(id as usize).unwrap_or(&Json::Null)
    }
}

/// Numbers names and values while a history is built.
#[derive(Clone, Debug, Default)]
pub struct Interner {
    names: NameTables,
    integers: HashMap<i64, ValueId, FxBuildHasher>,
    /// All other values, as JSON.
    others: HashMap<String, ValueId, FxBuildHasher>,
    values: Vec<Json>,
}

impl Interner {
    /// The number of a client.
    pub fn client(&mut self, name: &str) -> u32 {
        self.names.clients.number(name)
    }

    /// The number of a node.
    pub fn node(&mut self, name: &str) -> u32 {
        self.names.nodes.number(name)
    }

    /// The number of a key.
    pub fn key(&mut self, name: &str) -> u32 {
        self.names.keys.number(name)
    }

    /// The number of a value. Equal JSON is one value: `-0.0` and `0.0` are the same, `1` and `1.0`
    /// are different.
    pub fn value(&mut self, value: &Json) -> ValueId {
        if let Some(integer) = value.as_i64() {
            return self.integer(integer);
        }
        let next = crate::index::number(self.values.len());
        let number = *self.others.entry(text(value)).or_insert(next);
        if number == next {
            self.values.push(value.clone());
        }
        number
    }

    /// The number of an integer.
    pub fn integer(&mut self, value: i64) -> ValueId {
        let next = crate::index::number(self.values.len());
        let number = *self.integers.entry(value).or_insert(next);
        if number == next {
            self.values.push(value.into());
        }
        number
    }

    /// The values, indexed by their numbers.
    pub fn into_values(self) -> Vec<Json> {
        self.values
    }

    /// The value with this number; null if there is none.
    pub fn named(&self, id: ValueId) -> &Json {
        self.values.get(id as usize).unwrap_or(&Json::Null)
    }

    /// Builds a history from operations that use these numbers.
    pub fn history(
        self,
        origin: String,
        clock: Clock,
        initial: ValueId,
        operations: Vec<RegisterOperation>,
    ) -> RegisterHistory {
        RegisterHistory {
            header: Header {
                origin,
                clock,
                claim: Some(Claim::Linearizable),
                ..Header::default()
            },
            clients: self.names.clients.names,
            nodes: self.names.nodes.names,
            keys: self.names.keys.names,
            operations,
            faults: Vec::new(),
            tables: Tables {
                values: self.values,
                initial,
                ..Tables::default()
            },
        }
    }
}

/// A text that is the same for equal values and different for others.
fn text(value: &Json) -> String {
    let text = value.to_string();
    if text.contains("-0.0") {
        let mut value = value.clone();
        make_zeros_positive(&mut value);
        return value.to_string();
    }
    text
}

fn make_zeros_positive(value: &mut Json) {
    match value {
        Json::Number(number) if number.is_f64() && number.as_f64() == Some(0.0) => {
            *value = Json::from(0.0);
        }
        Json::Array(items) => items.iter_mut().for_each(make_zeros_positive),
        Json::Object(fields) => fields.values_mut().for_each(make_zeros_positive),
        _ => {}
    }
}
