//! Finds the write of a value: by its tag, or by the value itself.

use std::hash::Hasher as _;

use hashbrown::{HashTable, hash_table::Entry};
use rustc_hash::FxHasher;
use serde_json::Value as Json;

use super::{HistoryError, ValueOrigin};
use crate::{
    history::{Action, Content, Data, History, OpId, Operation, Sibling, Status, Write},
    index::Index,
    verdict::ThinAir,
};

/// An index of writes by tag or value. Writes are added in the order of their invocation.
pub(super) struct WriteIndex<'h> {
    history: &'h History,
    tags: Tags,
    /// The writes without a tag.
    values: WritesByValue,
    /// Numbers below this count as small.
    limit: u64,
    shows_tombstones: bool,
}

/// Writes by value.
enum WritesByValue {
    /// Used while every value is a small number that was written only once.
    Dense(Dense),
    /// A hash table by key, kind (value or tombstone) and value.
    Hashed(HashTable<OpId>),
}

/// Writes by tag.
enum Tags {
    /// Used while every tag is a small number.
    Dense(Dense),
    Hashed(HashTable<(u64, OpId)>),
}

/// Writes by a small number, with the properties that are needed when their values are returned.
#[derive(Default)]
struct Dense(Vec<PackedWrite>);

/// The properties of a write that are needed when its value is returned.
#[derive(Clone, Copy)]
struct WriteSummary {
    op: OpId,
    key: u32,
    tombstone: bool,
    has_failed: bool,
}

impl WriteSummary {
    fn of(op: OpId, operation: &Operation, write: &Write) -> Self {
        Self {
            op,
            key: operation.key,
            tombstone: write.tombstone,
            has_failed: operation.status == Status::Fail,
        }
    }
}

/// A compact form of [`WriteSummary`]; or no write.
#[derive(Clone, Copy)]
struct PackedWrite {
    op: Option<Index>,
    key_and_flags: u32,
}

/// The largest number of keys that leaves room for the flags.
const MAX_KEYS: u32 = 1 << 30;
const TOMBSTONE: u32 = MAX_KEYS;
const FAILED: u32 = MAX_KEYS << 1;

impl From<WriteSummary> for PackedWrite {
    fn from(written: WriteSummary) -> Self {
        let tombstone = TOMBSTONE * u32::from(written.tombstone);
        let failed = FAILED * u32::from(written.has_failed);
        Self {
            op: Some(written.op.into()),
            key_and_flags: written.key | tombstone | failed,
        }
    }
}

/// The list of writes grows in steps of this size.
const STEP: usize = 512;

impl Dense {
    const NONE: PackedWrite = PackedWrite {
        op: None,
        key_and_flags: 0,
    };

    /// Adds a write. Returns the one that already has this number, if there is one.
    fn insert(&mut self, at: usize, written: WriteSummary) -> Option<OpId> {
        if at >= self.0.len() {
            self.0.resize((at + 1).next_multiple_of(STEP), Self::NONE);
        }
        let before = std::mem::replace(&mut self.0[at], written.into());
        before.op.map(OpId::from)
    }

    fn get(&self, at: u64) -> Option<WriteSummary> {
        let packed = self.0.get(usize::try_from(at).ok()?)?;
        packed.op.map(|op| WriteSummary {
            op: op.into(),
            key: packed.key_and_flags % MAX_KEYS,
            tombstone: packed.key_and_flags & TOMBSTONE != 0,
            has_failed: packed.key_and_flags & FAILED != 0,
        })
    }
}

impl<'h> WriteIndex<'h> {
    /// An empty index.
    pub(super) fn of(history: &'h History) -> Self {
        Self {
            history,
            tags: Tags::Dense(Dense::default()),
            values: WritesByValue::Dense(Dense::default()),
            limit: if history.keys.len() < MAX_KEYS as usize {
                history.operations.len() as u64 * 4 + 64
            } else {
                0
            },
            shows_tombstones: history.header.tombstones.are_returned(),
        }
    }

    /// Adds the next write.
    pub(super) fn take(
        &mut self,
        op: OpId,
        operation: &Operation,
        write: &Write,
    ) -> Result<(), HistoryError> {
        if let Some(tag) = write.value.tag {
            let first = self.take_tag(tag, op, operation, write);
            first.map_or(Ok(()), |first| {
                Err(HistoryError::TagUsedTwice { op, first, tag })
            })
        } else if is_identified_by_value(write, self.shows_tombstones) {
            let first = self.take_value(op, operation, write);
            first.map_or(Ok(()), |first| {
                Err(HistoryError::ValueUsedTwice { op, first })
            })
        } else {
            Ok(())
        }
    }

    /// Adds a write with a tag. Returns the one that already has this tag, if there is one.
    fn take_tag(
        &mut self,
        tag: u64,
        op: OpId,
        operation: &Operation,
        write: &Write,
    ) -> Option<OpId> {
        if let Tags::Dense(dense) = &mut self.tags {
            if let Some(at) = small(tag, self.limit) {
                return dense.insert(at, WriteSummary::of(op, operation, write));
            }
            let mut hashed = HashTable::new();
            for (op, _, write) in writes(self.history, op) {
                write.value.tag.and_then(|tag| by_tag(&mut hashed, tag, op));
            }
            cov_mark::hit!(tags_outgrow_their_list);
            self.tags = Tags::Hashed(hashed);
        }
        match &mut self.tags {
            Tags::Dense(_) => None,
            Tags::Hashed(hashed) => by_tag(hashed, tag, op),
        }
    }

    /// Adds a write without a tag. Returns the one that already has this value, if there is one.
    fn take_value(&mut self, op: OpId, operation: &Operation, write: &Write) -> Option<OpId> {
        let history = self.history;
        if let WritesByValue::Dense(dense) = &mut self.values {
            let value = write.value.data.as_u64();
            if let Some(at) = value.and_then(|value| small(value, self.limit))
                && dense
                    .insert(at, WriteSummary::of(op, operation, write))
                    .is_none()
            {
                return None;
            }
            let mut hashed = HashTable::new();
            for (op, key, write) in writes(history, op) {
                if is_identified_by_value(write, self.shows_tombstones) {
                    by_value(&mut hashed, history, op, key, write);
                }
            }
            cov_mark::hit!(values_outgrow_their_list);
            self.values = WritesByValue::Hashed(hashed);
        }
        match &mut self.values {
            WritesByValue::Dense(_) => None,
            WritesByValue::Hashed(hashed) => by_value(hashed, history, op, operation.key, write),
        }
    }

    /// The origin of a sibling that the read `reader` returned, among the writes added so far;
    /// `None` when there is none.
    pub(super) fn origin(
        &self,
        reader: OpId,
        read: &Operation,
        sibling: &Sibling,
    ) -> Option<ValueOrigin> {
        let found = match sibling.value.tag {
            Some(tag) => self.tagged(tag)?,
            None => self.write_of_value(read.key, sibling)?,
        };
        let write = found.op;
        Some(if found.key != read.key {
            ValueOrigin::ThinAir(ThinAir::OtherKey { write })
        } else if sibling.value.tag.is_some() && !self.wrote(found, sibling) {
            ValueOrigin::ThinAir(ThinAir::Altered { write })
        } else if found.has_failed {
            ValueOrigin::ThinAir(ThinAir::Failed { write })
        } else if write > reader && self.is_too_late(write, reader, read) {
            ValueOrigin::ThinAir(ThinAir::NotYetWritten { write })
        } else {
            ValueOrigin::Write(write)
        })
    }

    fn tagged(&self, tag: u64) -> Option<WriteSummary> {
        match &self.tags {
            Tags::Dense(dense) => dense.get(tag),
            Tags::Hashed(hashed) => {
                let found = hashed.find(hash_tag(tag), |(other, _)| *other == tag);
                self.written(found?.1)
            }
        }
    }

    fn write_of_value(&self, key: u32, sibling: &Sibling) -> Option<WriteSummary> {
        let data = &sibling.value.data;
        match &self.values {
            WritesByValue::Dense(dense) => {
                let found = dense.get(data.as_u64()?)?;
                (found.key == key && found.tombstone == sibling.tombstone).then_some(found)
            }
            WritesByValue::Hashed(hashed) => {
                let same = |op: &OpId| is_of(self.history, *op, key, sibling.tombstone, data);
                let found = hashed.find(hash_value(key, sibling.tombstone, data), same);
                self.written(*found?)
            }
        }
    }

    fn written(&self, op: OpId) -> Option<WriteSummary> {
        let (operation, write) = written(self.history, op)?;
        Some(WriteSummary::of(op, operation, write))
    }

    /// True when the write wrote exactly what `sibling` shows. Tombstones have no value to compare.
    fn wrote(&self, found: WriteSummary, sibling: &Sibling) -> bool {
        let is_same = || {
            let written = written(self.history, found.op);
            written.is_some_and(|(_, write)| write.value.data == sibling.value.data)
        };
        found.tombstone == sibling.tombstone && (found.tombstone || is_same())
    }

    /// True when a write was invoked only after the read had completed. At equal times, this holds
    /// if the write's client or context already had the read's answer.
    fn is_too_late(&self, write: OpId, reader: OpId, read: &Operation) -> bool {
        let operation = &self.history.operations[write.at()];
        let had = || {
            let context = match &operation.action {
                Action::Write(write) => &write.sources[..],
                Action::Read(_) => &[],
            };
            operation.client == read.client || context.contains(&reader)
        };
        read.completed < Some(operation.invoked)
            || read.completed == Some(operation.invoked) && had()
    }
}

/// A small number as an index; `None` for larger ones.
fn small(number: u64, limit: u64) -> Option<usize> {
    let small = Some(number).filter(|number| *number < limit)?;
    usize::try_from(small).ok()
}

/// Adds a write by tag. Returns the one that already has this tag, if there is one.
fn by_tag(hashed: &mut HashTable<(u64, OpId)>, tag: u64, op: OpId) -> Option<OpId> {
    let same = |(other, _): &(u64, OpId)| *other == tag;
    match hashed.entry(hash_tag(tag), same, |(tag, _)| hash_tag(*tag)) {
        Entry::Occupied(first) => Some(first.get().1),
        Entry::Vacant(free) => {
            free.insert((tag, op));
            None
        }
    }
}

/// Adds a write by value. Returns the one that already has this value, if there is one.
fn by_value(
    hashed: &mut HashTable<OpId>,
    history: &History,
    op: OpId,
    key: u32,
    write: &Write,
) -> Option<OpId> {
    let data = &write.value.data;
    let same = |op: &OpId| is_of(history, *op, key, write.tombstone, data);
    let hash = |op: &OpId| {
        written(history, *op).map_or(0, |(op, write)| {
            hash_value(op.key, write.tombstone, &write.value.data)
        })
    };
    match hashed.entry(hash_value(key, write.tombstone, data), same, hash) {
        Entry::Occupied(first) => Some(*first.get()),
        Entry::Vacant(free) => {
            free.insert(op);
            None
        }
    }
}

/// True for a write without a tag that reads can return.
fn is_identified_by_value(write: &Write, shows_tombstones: bool) -> bool {
    write.value.tag.is_none() && (!write.tombstone || shows_tombstones)
}

/// All writes before an operation.
fn writes(history: &History, before: OpId) -> impl Iterator<Item = (OpId, u32, &Write)> {
    let operations = history.numbered().take(before.at());
    operations.filter_map(|(id, op)| match &op.action {
        Action::Write(write) => Some((id, op.key, &**write)),
        Action::Read(_) => None,
    })
}

fn written(history: &History, op: OpId) -> Option<(&Operation, &Write)> {
    let op = &history.operations[op.at()];
    match &op.action {
        Action::Write(write) => Some((op, write)),
        Action::Read(_) => None,
    }
}

/// True for a write of this value, or of a tombstone, to this key.
fn is_of(history: &History, op: OpId, key: u32, tombstone: bool, data: &Data) -> bool {
    written(history, op).is_some_and(|(op, write)| {
        op.key == key && write.tombstone == tombstone && same_value(&write.value.data, data)
    })
}

fn hash_value(key: u32, tombstone: bool, data: &Data) -> u64 {
    let mut hasher = FxHasher::default();
    hasher.write_u32(key);
    hasher.write_u8(tombstone.into());
    match data.content() {
        Content::Null => hasher.write_u8(0),
        Content::Whole(bits) => hasher.write_u64(bits),
        Content::Fraction(number) => hasher.write_u64(number.to_bits()),
        Content::Text(text) => hasher.write(text),
        Content::Other(json) => hash_json(json, &mut hasher),
    }
    hasher.finish()
}

fn hash_tag(tag: u64) -> u64 {
    let mut hasher = FxHasher::default();
    hasher.write_u64(tag);
    hasher.finish()
}

/// A hash of a value, independent of the key.
pub(crate) fn hash_of(data: &Data) -> u64 {
    hash_value(0, false, data)
}

fn hash_json(value: &Json, hasher: &mut FxHasher) {
    match value {
        Json::Null => hasher.write_u8(0),
        Json::Bool(value) => hasher.write_u8(1 + u8::from(*value)),
        Json::Number(number) => match (number.as_u64(), number.as_i64(), number.as_f64()) {
            (Some(number), ..) => hasher.write_u64(number),
            (None, Some(number), _) => hasher.write_i64(number),
            (None, None, number) => hasher.write_u64(number.map_or(0, f64::to_bits)),
        },
        Json::String(text) => hasher.write(text.as_bytes()),
        Json::Array(items) => {
            hasher.write_u8(3);
            for item in items {
                hash_json(item, hasher);
            }
        }
        Json::Object(fields) => {
            // The result does not depend on the order of the fields.
            let of_field = |(name, value): (&String, &Json)| {
                let mut own = FxHasher::default();
                own.write(name.as_bytes());
                hash_json(value, &mut own);
                own.finish()
            };
            let all = fields.iter().map(of_field).fold(4, u64::wrapping_add);
            hasher.write_u64(all);
        }
    }
}

/// True when both have the same JSON text, apart from the order of fields. So 0.0 and -0.0 are
/// different values.
pub(crate) fn same_value(a: &Data, b: &Data) -> bool {
    match (a.content(), b.content()) {
        (Content::Fraction(a), Content::Fraction(b)) => a.to_bits() == b.to_bits(),
        (Content::Other(a), Content::Other(b)) => same_json(a, b),
        _ => a == b,
    }
}

fn same_json(a: &Json, b: &Json) -> bool {
    match (a, b) {
        (Json::Number(a), Json::Number(b)) if a.is_f64() && b.is_f64() => {
            a.as_f64().map(f64::to_bits) == b.as_f64().map(f64::to_bits)
        }
        (Json::Array(a), Json::Array(b)) => {
            a.len() == b.len() && a.iter().zip(b).all(|(a, b)| same_json(a, b))
        }
        (Json::Object(a), Json::Object(b)) => {
            let twin = |(name, a): (&String, &Json)| b.get(name).is_some_and(|b| same_json(a, b));
            a.len() == b.len() && a.iter().all(twin)
        }
        (a, b) => a == b,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value as Json, json};

    use crate::{
        format::read_history,
        history::{History, OpId},
        siblings::provenance::{HistoryError, Provenance, ValueOrigin},
        verdict::ThinAir,
    };

    /// A history in which operations on one key follow one after another.
    fn history(operations: &[Json]) -> History {
        let header = json!({"sibcheck_history": 1, "origin": "test", "tombstones": "shown", "operations": operations.len()});
        let mut text = header.to_string();
        for (at, fields) in operations.iter().enumerate() {
            let mut line = json!({
                "op": at, "client": "c1", "node": "n1", "key": "x", "status": "ok",
                "invoked_ns": 10 * at, "completed_ns": 10 * at + 5,
            });
            for (field, value) in fields.as_object().unwrap() {
                line[field] = value.clone();
            }
            text = format!("{text}\n{line}");
        }
        read_history(text.as_bytes()).unwrap()
    }

    fn write(value: impl Into<Json>, tag: Option<u64>) -> Json {
        let value = value.into();
        match tag {
            Some(tag) => json!({"write": {"value": value, "tag": tag}}),
            None => json!({"write": {"value": value}}),
        }
    }

    /// The origins of the values in a read that returns all writes, some of which come before it
    /// and some after.
    fn origins(before: &[Json], after: &[Json]) -> Vec<ValueOrigin> {
        let written = before.iter().chain(after);
        let siblings: Vec<_> = written.map(|op| op["write"].clone()).collect();
        let read = json!({"read": {"siblings": siblings}});
        let history = history(&[before, &[read], after].concat());
        let provenance = Provenance::of(&history).unwrap();
        let read = OpId::new(before.len());
        provenance.origins(read).to_vec()
    }

    #[test]
    fn every_kind_of_value_identifies_its_write() {
        let numbers = [write(1, None), write(7, None)];
        let texts = [write("a", None), write("b", None)];
        let large = [write(u64::MAX, None), write(-1, None)];
        let tagged = [write("a", Some(3)), write("a", Some(4))];
        let tagged_large = [write(0, Some(u64::MAX)), write(0, Some(1 << 40))];
        let kinds = [numbers, texts, large, tagged, tagged_large];
        for (one, other) in kinds
            .iter()
            .flat_map(|one| kinds.iter().map(move |other| (one, other)))
        {
            if one == other {
                continue;
            }
            let matched = origins(&[&one[..], &other[..1]].concat(), &other[1..]);
            let late = ThinAir::NotYetWritten { write: OpId(4) };
            let expected = [
                ValueOrigin::Write(OpId(0)),
                ValueOrigin::Write(OpId(1)),
                ValueOrigin::Write(OpId(2)),
                ValueOrigin::ThinAir(late),
            ];
            assert_eq!(matched, expected, "{one:?} {other:?}");
        }
    }

    #[test]
    fn what_is_used_twice_is_refused_whatever_comes_between() {
        cov_mark::check!(values_outgrow_their_list);
        cov_mark::check!(tags_outgrow_their_list);
        let error_of = |operations: &[Json]| {
            Provenance::of(&history(operations))
                .map(|_| ())
                .unwrap_err()
        };
        for between in [json!(2), json!("a"), json!(u64::MAX)] {
            let again = || write(1, None);
            assert_eq!(
                error_of(&[again(), write(between, None), again()]),
                HistoryError::ValueUsedTwice {
                    op: OpId(2),
                    first: OpId(0)
                }
            );
        }
        for between in [2, u64::MAX] {
            let again = |value: &str| write(value, Some(1));
            assert_eq!(
                error_of(&[again("a"), write("c", Some(between)), again("b")]),
                HistoryError::TagUsedTwice {
                    op: OpId(2),
                    first: OpId(0),
                    tag: 1
                }
            );
        }
    }
}
