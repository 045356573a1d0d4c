//! Histories of transactions over registers and lists.
//!
//! Keys start empty, and no value is written twice to a key. So a pair of a key and a value, a *version*, names the
//! write that made it. The exception is a delete, after which a register is empty again. Reads of transactions that did
//! not complete successfully are ignored.

use std::{collections::BTreeMap, ops::Range};

use serde_json::Value as Json;

use super::{details::Details, level::Level};
use crate::{
    display,
    history::{self, Actions, Name},
};

/// A history of transactions. Those of a client are listed in the order in which it made them.
pub type TransactionHistory = history::History<Transaction>;

/// The micro-operations of a transaction.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Transaction {
    pub(super) steps: Range<u32>,
    /// Whether the response had other micro-operations than the request.
    pub(crate) is_mismatched: bool,
    /// Whether it was made after all faults had healed and the cluster had settled.
    pub(crate) is_final: bool,
    pub(super) has_writes: bool,
}

impl Transaction {
    /// Marks it as a final read or not: one made after all faults had healed and the cluster had settled.
    #[must_use]
    pub const fn with_final(self, is_final: bool) -> Self {
        Self { is_final, ..self }
    }
}

impl Actions for Transaction {
    type Tables = Tables;

    fn is_write(&self) -> bool {
        self.has_writes
    }
}

/// A micro-operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct MicroOp {
    pub(super) key: u32,
    pub(super) effect: Effect,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Effect {
    /// Returned the versions in this part of [`Tables::observed`]: at most one for a register.
    Read { start: u32, end: u32 },
    /// Wrote or appended this version.
    Write(u32),
}

/// A value. Any but a 64-bit integer is the number of its JSON text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Scalar {
    Integer(i64),
    Other(u32),
    /// What a delete writes.
    Deleted,
}

/// What transactions refer to by number.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tables {
    pub(super) steps: Vec<MicroOp>,
    pub(super) observed: Vec<u32>,
    /// The value of each version.
    pub(super) values: Vec<Scalar>,
    pub(super) texts: Vec<Name>,
    /// For each key, whether it is a list.
    pub(super) is_list: Vec<bool>,
    /// Whether the times of different clients can be compared.
    pub(super) has_real_time: bool,
    /// Whether it is Jepsen's bank test: each read has the balances of all accounts, and writes are not known.
    pub(super) is_bank: bool,
    /// Whether reads of values that several transactions wrote were left out.
    pub(super) has_repeats: bool,
    pub(crate) claimed: Option<Level>,
    /// By operation.
    pub(crate) details: BTreeMap<u32, Details>,
}

impl Tables {
    /// Whether it is Jepsen's bank test, of which only totals and balances are checked.
    pub const fn is_bank(&self) -> bool {
        self.is_bank
    }

    /// The level that the store claimed when the history was recorded.
    pub const fn claimed(&self) -> Option<Level> {
        self.claimed
    }

    /// Replaces the claimed level.
    pub const fn set_claimed(&mut self, level: Level) {
        self.claimed = Some(level);
    }

    pub(super) fn is_delete(&self, version: u32) -> bool {
        self.values.get(version as usize) == Some(&Scalar::Deleted)
    }

    /// The micro-operations of a transaction in Elle's form: a verb, a key and a value.
    pub(crate) fn triples(
        &self,
        transaction: &Transaction,
    ) -> impl Iterator<Item = (&'static str, u32, Json)> {
        self.steps(transaction).iter().map(|step| {
            match (step.effect, self.is_list[step.key as usize]) {
                (Effect::Write(version), is_list) => (
                    if is_list { "append" } else { "w" },
                    step.key,
                    self.json(version),
                ),
                (Effect::Read { start, end }, is_list) => {
                    let mut values = self
                        .observed(start, end)
                        .iter()
                        .map(|version| self.json(*version));
                    (
                        "r",
                        step.key,
                        if is_list {
                            values.collect()
                        } else {
                            values.next().unwrap_or_default()
                        },
                    )
                }
            }
        })
    }

    pub(super) fn json(&self, version: u32) -> Json {
        match self.values[version as usize] {
            Scalar::Integer(integer) => integer.into(),
            Scalar::Other(text) => {
                let text = self.texts[text as usize].as_str();
                serde_json::from_str(text).unwrap_or_else(|_| text.into())
            }
            Scalar::Deleted => Json::Null,
        }
    }

    pub(super) fn steps(&self, transaction: &Transaction) -> &[MicroOp] {
        &self.steps[transaction.steps.start as usize..transaction.steps.end as usize]
    }

    pub(super) fn observed(&self, start: u32, end: u32) -> &[u32] {
        &self.observed[start as usize..end as usize]
    }

    /// The value of a version, safe to print.
    pub(super) fn version_text(&self, version: u32) -> String {
        match self.values[version as usize] {
            Scalar::Integer(integer) => integer.to_string(),
            Scalar::Other(_) => display::value(&self.json(version)),
            Scalar::Deleted => "nil".to_owned(),
        }
    }
}
