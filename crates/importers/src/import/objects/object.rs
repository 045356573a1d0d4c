//! Decides what a history is about, from the functions and values of all its operations.

use sibcheck_checkers::{
    collections::Model, format::AnyHistory, history::Action, raw_json::Raw,
    registers::history::Action as Register,
};

use super::{collections, transactions::has_balances};
use crate::import::{
    DeclaredObject, ImportError, ImportSettings,
    mapping::{
        columns::{Column, Columns},
        event::{Function, RecordedEvent},
        micro_ops::{RecordedMicroOp, first_verb},
    },
    pairing::{Operations, RecordedOperation},
    syntax::plain,
};

/// What a history is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ObjectKind {
    Registers,
    Siblings,
    Collections(Model),
    Transactions,
    Bank,
}

impl ObjectKind {
    /// The object that the user or the header names.
    pub(crate) const fn named(
        by_user: Option<DeclaredObject>,
        by_header: Option<plain::Object>,
    ) -> Option<Self> {
        Some(match (by_user, by_header) {
            (Some(DeclaredObject::Collections(model)), _) => Self::Collections(model),
            (_, Some(plain::Object::Siblings)) => Self::Siblings,
            (Some(DeclaredObject::Registers), _) | (_, Some(plain::Object::Register)) => {
                Self::Registers
            }
            (None, None) => return None,
        })
    }

    /// Whether it has a function.
    const fn has(self, function: Function) -> bool {
        use {Function as F, Model as M};
        matches!(
            (self, function),
            (
                Self::Registers | Self::Siblings,
                F::Read | F::Write | F::Delete
            ) | (Self::Registers, F::CompareAndSet | F::Append)
                | (Self::Collections(M::GSet), F::Add | F::Read)
                | (
                    Self::Collections(M::GCounter | M::PnCounter),
                    F::Add | F::Increment | F::Decrement | F::Read
                )
                | (Self::Collections(M::Broadcast), F::Broadcast | F::Read)
                | (Self::Collections(M::UniqueIds), F::Generate)
                | (Self::Collections(M::Echo), F::Echo)
                | (
                    Self::Collections(M::Queue),
                    F::Enqueue | F::Dequeue | F::Drain
                )
                | (
                    Self::Collections(M::Kafka),
                    F::Send | F::Poll | F::Txn | F::Assign | F::Subscribe
                )
                | (Self::Transactions, F::Txn | F::Read | F::Write | F::Append)
                | (Self::Bank, F::Transfer | F::Read)
                | (Self::Collections(_), F::Crash | F::DebugTopicPartitions)
        )
    }

    /// Whether a field of events is used, or cannot change its verdict.
    pub(crate) fn uses(self, column: Column) -> bool {
        match column {
            Column::Key => !matches!(self, Self::Collections(model) if !model.is_keyed()),
            Column::Expected | Column::Replaced | Column::Swapped => self == Self::Registers,
            Column::Final => {
                self.has(Function::Read) && !matches!(self, Self::Registers | Self::Bank)
            }
            Column::Amount => self.has(Function::Increment),
            Column::FromStart => self == Self::Collections(Model::Kafka),
            Column::Tombstone => false,
            other => self == Self::Siblings || !Column::OF_VERSIONS.contains(&other),
        }
    }
}

/// The functions of a file in the order in which they first occur, each with that line.
#[derive(Default)]
pub(crate) struct Functions {
    first_lines: Vec<(Function, u64)>,
    /// The name and the line of the first transaction of reads, writes and appends.
    transaction: Option<(&'static str, u64)>,
}

impl Functions {
    /// Notes the function of an event.
    pub(crate) fn add(&mut self, event: &RecordedEvent) {
        let Some(function) = event.function else {
            return;
        };
        if self.transaction.is_none()
            && (function == Function::Txn || ObjectKind::Registers.has(function))
            && let Some(verb) = event.value.as_deref().map(Raw).and_then(first_verb)
        {
            let name = if function == Function::Txn {
                function.name()
            } else {
                verb
            };
            self.transaction = Some((name, event.line));
        }
        if self.first_lines.iter().all(|(known, _)| *known != function) {
            self.first_lines.push((function, event.line));
        }
    }

    /// The object of the first function that tells one. The values tell a set from a counter, and siblings from registers.
    pub(crate) fn object(
        &self,
        operations: &Operations,
        columns: Columns,
        settings: &ImportSettings<'_>,
    ) -> ObjectKind {
        let only = |function| self.first_lines.iter().all(|(known, _)| *known == function);
        let mut responses = operations
            .list
            .iter()
            .filter_map(RecordedOperation::response)
            .peekable();
        if self.transaction.is_some() {
            return ObjectKind::Transactions;
        } else if self
            .first_lines
            .iter()
            .any(|(function, _)| *function == Function::Transfer)
            || only(Function::Read) && responses.peek().is_some() && responses.all(has_balances)
        {
            return ObjectKind::Bank;
        }
        let implied = self.first_lines.iter().find_map(|(function, _)| {
            Some(match function {
                Function::Read
                | Function::Transfer
                | Function::Crash
                | Function::Operation
                | Function::DebugTopicPartitions => return None,
                Function::Write | Function::Delete | Function::CompareAndSet | Function::Append => {
                    None
                }
                Function::Add | Function::Increment | Function::Decrement => {
                    Some(collections::set_or_counter(operations, settings))
                }
                Function::Broadcast => Some(Model::Broadcast),
                Function::Generate => Some(Model::UniqueIds),
                Function::Echo => Some(Model::Echo),
                Function::Enqueue | Function::Dequeue | Function::Drain => Some(Model::Queue),
                Function::Send
                | Function::Poll
                | Function::Txn
                | Function::Assign
                | Function::Subscribe => Some(Model::Kafka),
            })
        });
        if let Some(model) = implied.flatten() {
            return ObjectKind::Collections(model);
        }
        let mut reads = operations
            .list
            .iter()
            .filter(|each| each.function == Function::Read);
        let of_registers = self.demand(ObjectKind::Siblings).is_err()
            || reads.any(|read| read.response().is_some());
        let hints = [Column::Context, Column::Clock, Column::Dot, Column::Final];
        let may_be_siblings = !settings.is_edn
            && !operations.are_records
            && hints.iter().any(|hint| columns.has(*hint));
        if columns.has(Column::Siblings) || may_be_siblings && !of_registers {
            ObjectKind::Siblings
        } else {
            ObjectKind::Registers
        }
    }

    /// Whether a register lacks some of them, but fewer than another object does.
    pub(crate) fn are_nearer_to_register(&self, other: ObjectKind) -> bool {
        let [of_register, of_other] = [ObjectKind::Registers, other].map(|object| {
            let functions = self.first_lines.iter();
            functions
                .filter(|(function, _)| !object.has(*function))
                .count()
        });
        of_register > 0 && of_register < of_other
    }

    /// Checks that an object has all functions.
    pub(crate) fn demand(&self, object: ObjectKind) -> Result<(), ImportError> {
        if let Some((function, line)) = self.transaction
            && object != ObjectKind::Transactions
        {
            let function = function.to_owned();
            return Err(ImportError::OtherObject { line, function });
        }
        let Some((function, line)) = self
            .first_lines
            .iter()
            .find(|(function, _)| !object.has(*function))
        else {
            return Ok(());
        };
        let name = if *function == Function::CompareAndSet {
            "cas"
        } else {
            function.name()
        };
        Err(ImportError::OtherObject {
            line: *line,
            function: name.to_owned(),
        })
    }
}

/// Whether nothing but null was written or read, as after a mistake in the path of the values.
pub(crate) fn lacks_values(history: &AnyHistory, recorded: &Operations) -> bool {
    match history {
        AnyHistory::Registers(history) => history.operations.iter().all(|each| match each.action {
            Register::Read(None) => true,
            Register::Read(Some(id))
            | Register::Write(id)
            | Register::Append(id)
            | Register::CompareAndSet { new: id, .. } => history.value(id).is_null(),
        }),
        AnyHistory::Siblings(history) => history.operations.iter().all(|each| match &each.action {
            Action::Write(write) => write.value.data.is_null() && write.value.tag.is_none(),
            Action::Read(read) => read.siblings.iter().all(|each| each.value.data.is_null()),
        }),
        _ => {
            let values = recorded
                .list
                .iter()
                .flat_map(|each| [each.request(), each.response()]);
            let is_empty = |value: Raw<'_>| {
                value.is_null() || value.is_array() && value.items().all(Raw::is_null)
            };
            let is_empty_step =
                |item| RecordedMicroOp::of(item).is_some_and(|step| is_empty(step.value));
            values.flatten().all(|value| {
                is_empty(value) || value.is_array() && value.items().all(is_empty_step)
            })
        }
    }
}
