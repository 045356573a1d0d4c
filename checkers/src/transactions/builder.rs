//! Builds histories of transactions, and numbers their keys and versions.

use std::fmt;

use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use serde_json::Value as Json;
use smallvec::SmallVec;

use super::history::{Effect, MicroOp, Scalar, Tables, Transaction, TransactionHistory};
use crate::{
    history::{self, Clock, Header, Name},
    index::number,
    interned::NameTable,
};

/// A key is used both as a register and as a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyTypeConflict {
    /// The key.
    pub key: Name,
}

impl fmt::Display for KeyTypeConflict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "key {} is used both as a register and as a list",
            self.key
        )
    }
}

impl std::error::Error for KeyTypeConflict {}

/// Builds a [`TransactionHistory`]: add the micro-operations of a transaction, then take it with [`Builder::transaction`].
///
/// Values are JSON texts. All methods that add a micro-operation fail if its key had the other type before.
#[derive(Debug, Default)]
pub struct Builder {
    keys: Vec<Name>,
    /// The number of each key whose name is a small integer, by that integer; and the numbers of the others.
    small_keys: Vec<u32>,
    other_keys: HashMap<Name, u32, FxBuildHasher>,
    /// For each key whether it is a list, once that is known.
    is_list_by_key: Vec<Option<bool>>,
    texts: NameTable,
    /// Most generators count the writes of each key. These versions are found by key and value, and the others by hashing.
    dense_versions: Vec<SmallVec<u32, 4>>,
    sparse_versions: HashMap<(u32, Scalar), u32, FxBuildHasher>,
    tables: Tables,
    /// The first step of the open transaction.
    first_step: u32,
}

/// In a table of numbers: none yet.
const UNNUMBERED: u32 = u32::MAX;

/// How far beyond its key's number of versions a value may be to count as counted.
const MAX_GAP: usize = 32;

/// The value of an integer of at most six digits without leading zeros.
fn small_integer(text: &str) -> Option<usize> {
    let digits = text.as_bytes();
    let add = |number: usize, digit: &u8| {
        digit
            .is_ascii_digit()
            .then(|| 10 * number + usize::from(digit - b'0'))
    };
    let is_plain = matches!(digits, [_] | [b'1'..=b'9', ..]) && digits.len() <= 6;
    is_plain.then(|| digits.iter().try_fold(0, add))?
}

#[expect(
    clippy::missing_errors_doc,
    reason = "the type's documentation has them"
)]
impl Builder {
    /// A builder in which these keys keep their numbers.
    pub(super) fn with_keys(keys: &[Name]) -> Self {
        let mut builder = Self::default();
        for key in keys {
            builder.intern_key(key.as_str());
        }
        builder
    }

    fn intern_key(&mut self, name: &str) -> u32 {
        let key = match small_integer(name) {
            Some(integer) => {
                self.small_keys
                    .resize(self.small_keys.len().max(integer + 1), UNNUMBERED);
                &mut self.small_keys[integer]
            }
            None => self.other_keys.entry(name.into()).or_insert(UNNUMBERED),
        };
        if *key == UNNUMBERED {
            *key = number(self.keys.len());
            self.keys.push(name.into());
            self.is_list_by_key.push(None);
            self.dense_versions.push(SmallVec::new());
        }
        *key
    }

    fn key(&mut self, name: &str, is_list: Option<bool>) -> Result<u32, KeyTypeConflict> {
        let key = self.intern_key(name);
        let known = &mut self.is_list_by_key[key as usize];
        *known = known.or(is_list);
        if is_list.is_some() && *known != is_list {
            return Err(KeyTypeConflict { key: name.into() });
        }
        Ok(key)
    }

    fn version(&mut self, key: u32, text: &str) -> u32 {
        let counted = &mut self.dense_versions[key as usize];
        let small = small_integer(text);
        if let Some(&version) = small
            .and_then(|value| counted.get(value))
            .filter(|version| **version != UNNUMBERED)
        {
            return version;
        }
        let integer = text
            .parse()
            .ok()
            .filter(|integer| small.is_some() || !(0..1_000_000).contains(integer));
        let value = integer.map_or_else(|| Scalar::Other(self.texts.number(text)), Scalar::Integer);
        let values = &mut self.tables.values;
        let add = || {
            values.push(value);
            number(values.len() - 1)
        };
        match small.filter(|value| *value < counted.len() + MAX_GAP) {
            Some(at) => {
                let version = self
                    .sparse_versions
                    .get(&(key, value))
                    .copied()
                    .unwrap_or_else(add);
                counted.resize(counted.len().max(at + 1), UNNUMBERED);
                counted[at] = version;
                version
            }
            None => *self.sparse_versions.entry((key, value)).or_insert_with(add),
        }
    }

    fn add_write(&mut self, key: &str, value: &str, is_list: bool) -> Result<(), KeyTypeConflict> {
        let key = self.key(key, Some(is_list))?;
        let effect = Effect::Write(self.version(key, value));
        self.tables.steps.push(MicroOp { key, effect });
        Ok(())
    }

    fn add_read<'v>(&mut self, key: u32, values: impl IntoIterator<Item = &'v str>) {
        let start = number(self.tables.observed.len());
        for value in values {
            let version = self.version(key, value);
            self.tables.observed.push(version);
        }
        let end = number(self.tables.observed.len());
        let effect = Effect::Read { start, end };
        self.tables.steps.push(MicroOp { key, effect });
    }

    /// Adds a write of a register. A write of `null` is a delete.
    pub fn write(&mut self, key: &str, value: &str) -> Result<(), KeyTypeConflict> {
        if value != "null" {
            return self.add_write(key, value, false);
        }
        let key = self.key(key, Some(false))?;
        let effect = Effect::Write(number(self.tables.values.len()));
        self.tables.values.push(Scalar::Deleted);
        self.tables.steps.push(MicroOp { key, effect });
        Ok(())
    }

    /// Adds an append to a list.
    pub fn append(&mut self, key: &str, value: &str) -> Result<(), KeyTypeConflict> {
        self.add_write(key, value, true)
    }

    /// Adds a read of a register, or with `None` a read of any key that found it empty.
    pub fn read(&mut self, key: &str, value: Option<&str>) -> Result<(), KeyTypeConflict> {
        let key = self.key(key, value.map(|_| false))?;
        self.add_read(key, value);
        Ok(())
    }

    /// Adds a read of a list.
    pub fn read_list<'v>(
        &mut self,
        key: &str,
        values: impl IntoIterator<Item = &'v str>,
    ) -> Result<(), KeyTypeConflict> {
        let key = self.key(key, Some(true))?;
        self.add_read(key, values);
        Ok(())
    }

    /// Adds a read that returned a list, a value or null.
    pub(crate) fn read_json(&mut self, key: &str, value: &Json) -> Result<(), KeyTypeConflict> {
        match value {
            Json::Null => self.read(key, None),
            Json::Array(elements) => {
                let elements: Vec<String> = elements.iter().map(Json::to_string).collect();
                self.read_list(key, elements.iter().map(String::as_str))
            }
            value => self.read(key, Some(&value.to_string())),
        }
    }

    /// Takes the micro-operations since the last call. `is_mismatched` says that they are not those of the request.
    pub fn transaction(&mut self, is_mismatched: bool) -> Transaction {
        let end = number(self.tables.steps.len());
        let steps = std::mem::replace(&mut self.first_step, end)..end;
        let own = &self.tables.steps[steps.start as usize..];
        Transaction {
            has_writes: own
                .iter()
                .any(|step| matches!(step.effect, Effect::Write(_))),
            steps,
            is_mismatched,
            is_final: false,
        }
    }

    /// One transaction with the micro-operations of these parts.
    pub fn join<'t>(&mut self, parts: impl IntoIterator<Item = &'t Transaction>) -> Transaction {
        for Transaction { steps, .. } in parts {
            self.tables
                .steps
                .extend_from_within(steps.start as usize..steps.end as usize);
        }
        self.transaction(false)
    }

    /// Marks the history as one of Jepsen's bank test, whose reads return the balance of every account.
    pub const fn mark_as_bank(&mut self) {
        self.tables.is_bank = true;
    }

    /// The history of these transactions. Without `has_real_time` only the order within each client is known.
    pub fn finish(
        self,
        origin: String,
        clients: Vec<Name>,
        operations: Vec<history::Operation<Transaction>>,
        has_real_time: bool,
    ) -> TransactionHistory {
        TransactionHistory {
            header: Header {
                origin,
                clock: Clock::Positions,
                ..Header::default()
            },
            clients,
            nodes: Vec::new(),
            keys: self.keys,
            operations,
            faults: Vec::new(),
            tables: Tables {
                texts: self.texts.names,
                is_list: self
                    .is_list_by_key
                    .iter()
                    .map(|known| *known == Some(true))
                    .collect(),
                has_real_time,
                ..self.tables
            },
        }
    }
}
