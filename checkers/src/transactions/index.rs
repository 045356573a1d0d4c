//! Finds the writer of every read and the order of every list, and the anomalies that need no graph. O(history).
//!
//! A transaction counts as *committed* if it succeeded, or if its outcome is unknown and a successful one read what it
//! wrote. The others of unknown outcome count as aborted, which only removes constraints.
//!
//! Other transactions can see only the last write of a transaction to a key: its *final write*. A read is *external* as
//! far as it does not return the transaction's own writes.
//!
//! A read of an empty key that some transaction may have deleted does not tell its writer. It is *ambiguous*, and left out.
//!
//! Every read of a list must be a prefix of the longest one, which so gives the order of its elements.

use std::{collections::BTreeMap, ops::Range};

use super::{
    finding::{Local, Proof},
    history::{Effect, TransactionHistory},
};
use crate::{
    history::{Name, OpId, Status},
    index::number,
};

/// In place of a number: none.
pub(super) const NONE: u32 = u32::MAX;

/// A value is written twice to a key, so that a read does not tell its writer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{value} is written twice to key {key}, but this can be checked only if each write of a key has a value of its own"
)]
pub struct RepeatedWrite {
    /// The key.
    pub key: Name,
    /// The value, safe to print.
    pub value: String,
}

/// Who wrote a version.
#[derive(Clone, Copy)]
struct VersionOrigin {
    transaction: u32,
    step: u32,
    /// The version that the same transaction wrote to the key before.
    previous: u32,
    /// The index of the transaction's final write of the key.
    write: u32,
    is_final: bool,
}

/// The final write of a transaction to a key.
#[derive(Clone, Copy)]
pub(super) struct Write {
    pub(super) transaction: u32,
    pub(super) key: u32,
    pub(super) version: u32,
}

/// An external read of what a committed transaction wrote, or of an empty key.
#[derive(Clone, Copy)]
pub(super) struct Read {
    pub(super) key: u32,
    pub(super) step: u32,
    /// The index of the final write that it read, for a list that of the last element; [`NONE`] for an empty key.
    pub(super) write: u32,
    /// The transaction of that write, or [`NONE`].
    pub(super) writer: u32,
}

/// The longest read of a list.
#[derive(Clone, Copy, Default)]
struct LongestRead {
    transaction: u32,
    step: u32,
    observed: (u32, u32),
}

/// The first anomaly of each kind, with its key and the number of others.
pub(super) type Locals = BTreeMap<Local, (Proof, u32, u64)>;

pub(super) struct Index<'h> {
    pub(super) history: &'h TransactionHistory,
    pub(super) is_committed: Vec<bool>,
    /// Final writes, by transaction and then by key.
    pub(super) writes: Vec<Write>,
    write_starts: Vec<u32>,
    reads: Vec<Read>,
    read_starts: Vec<u32>,
    /// By version.
    origins: Vec<VersionOrigin>,
    /// By key; empty if there are no lists.
    longest: Vec<LongestRead>,
    /// By version: whether it is in the longest read of its list.
    is_ordered: Vec<bool>,
    /// By key: whether a transaction that did not fail deletes it.
    pub(super) is_deleted: Vec<bool>,
    pub(super) has_ambiguous_reads: bool,
    /// Whether each transaction is held to the promise of its interface.
    pub(super) is_mixed: bool,
    pub(super) locals: Locals,
}

/// What the transaction in hand has done with a key.
#[derive(Clone, Copy)]
struct Access {
    transaction: u32,
    /// Its latest write.
    written: u32,
    /// The last external version of its first read.
    read: Option<u32>,
}

const UNTOUCHED: Access = Access {
    transaction: NONE,
    written: NONE,
    read: None,
};

fn access(by_key: &mut [Access], transaction: u32, key: u32) -> &mut Access {
    let access = &mut by_key[key as usize];
    if access.transaction != transaction {
        *access = Access {
            transaction,
            ..UNTOUCHED
        };
    }
    access
}

/// A micro-operation: its transaction, its position there, and its key.
type MicroOpPlace = (u32, u32, u32);

/// Records an anomaly. `other` and `version` may be [`NONE`].
pub(super) fn note(
    locals: &mut Locals,
    kind: Local,
    (transaction, step, key): MicroOpPlace,
    other: u32,
    version: u32,
) {
    let proof = Proof::Local {
        kind,
        transaction: OpId(transaction),
        step,
        other: (other != NONE).then_some(OpId(other)),
        version: (version != NONE).then_some(version),
    };
    let entry = locals.entry(kind);
    entry
        .and_modify(|(.., more)| *more += 1)
        .or_insert((proof, key, 0));
}

impl<'h> Index<'h> {
    pub(super) fn of(history: &'h TransactionHistory) -> Result<Self, RepeatedWrite> {
        let versions = history.tables.values.len();
        let nobody = VersionOrigin {
            transaction: NONE,
            step: 0,
            previous: NONE,
            write: NONE,
            is_final: false,
        };
        let has_lists = history.tables.is_list.contains(&true);
        let statuses = history.operations.iter().map(|operation| operation.status);
        let mut index = Self {
            history,
            is_committed: statuses.map(|status| status == Status::Ok).collect(),
            writes: Vec::new(),
            write_starts: vec![0],
            reads: Vec::new(),
            read_starts: vec![0],
            origins: vec![nobody; versions],
            longest: vec![LongestRead::default(); if has_lists { history.keys.len() } else { 0 }],
            is_ordered: vec![false; versions],
            is_deleted: vec![false; history.keys.len()],
            has_ambiguous_reads: false,
            is_mixed: false,
            locals: Locals::new(),
        };
        index.find_writes()?;
        index.find_reads();
        index.order_lists();
        Ok(index)
    }

    fn find_writes(&mut self) -> Result<(), RepeatedWrite> {
        let TransactionHistory {
            operations,
            tables,
            keys,
            ..
        } = self.history;
        let mut by_key = vec![UNTOUCHED; keys.len()];
        for (transaction, operation) in (0..).zip(operations) {
            let first = self.writes.len();
            for (step, micro) in (0..).zip(tables.steps(&operation.action)) {
                let Effect::Write(version) = micro.effect else {
                    continue;
                };
                self.is_deleted[micro.key as usize] |=
                    tables.is_delete(version) && operation.status != Status::Fail;
                let origin = &mut self.origins[version as usize];
                if origin.transaction != NONE {
                    let key = keys[micro.key as usize].clone();
                    let value = tables.version_text(version);
                    return Err(RepeatedWrite { key, value });
                }
                let previous = std::mem::replace(
                    &mut access(&mut by_key, transaction, micro.key).written,
                    version,
                );
                *origin = VersionOrigin {
                    transaction,
                    step,
                    previous,
                    write: NONE,
                    is_final: false,
                };
                if previous == NONE {
                    self.writes.push(Write {
                        transaction,
                        key: micro.key,
                        version,
                    });
                }
            }
            self.writes[first..].sort_unstable_by_key(|write| write.key);
            for (at, write) in (number(first)..).zip(&mut self.writes[first..]) {
                write.version = by_key[write.key as usize].written;
                let mut version = write.version;
                self.origins[version as usize].is_final = true;
                while let Some(origin) = self.origins.get_mut(version as usize) {
                    (origin.write, version) = (at, origin.previous);
                }
            }
            self.write_starts.push(number(self.writes.len()));
        }
        Ok(())
    }

    fn find_reads(&mut self) {
        let TransactionHistory {
            operations,
            tables,
            keys,
            ..
        } = self.history;
        let mut by_key = vec![UNTOUCHED; keys.len()];
        // For each version, the start of the latest read that returned it.
        let mut returned_by = vec![NONE; self.origins.len()];
        for (transaction, operation) in (0..).zip(operations) {
            let steps = tables.steps(&operation.action);
            if operation.action.is_mismatched {
                note(
                    &mut self.locals,
                    Local::MismatchedResponse,
                    (transaction, 0, 0),
                    NONE,
                    NONE,
                );
            }
            let completed_steps = if operation.status == Status::Ok {
                steps
            } else {
                &[]
            };
            for (step, micro) in (0..).zip(completed_steps) {
                let access = access(&mut by_key, transaction, micro.key);
                match micro.effect {
                    Effect::Write(version) => access.written = version,
                    Effect::Read { start, end } => {
                        let place = (transaction, step, micro.key);
                        self.check_versions(place, (start, end), &mut returned_by);
                        self.add_read(place, (start, end), access);
                    }
                }
            }
            self.read_starts.push(number(self.reads.len()));
        }
    }

    /// Checks that each version that a read returned had been written, by a transaction that did not fail.
    fn check_versions(
        &mut self,
        place: MicroOpPlace,
        (start, end): (u32, u32),
        returned_by: &mut [u32],
    ) {
        let TransactionHistory {
            operations, tables, ..
        } = self.history;
        let mut after_aborted = NONE;
        for &version in tables.observed(start, end) {
            let VersionOrigin {
                transaction: writer,
                step,
                ..
            } = self.origins[version as usize];
            let mut note = |kind, other| note(&mut self.locals, kind, place, other, version);
            if end - start > 1
                && std::mem::replace(&mut returned_by[version as usize], start) == start
            {
                note(Local::DuplicateElements, NONE);
            }
            if writer == NONE {
                note(Local::GarbageRead, NONE);
            } else if writer == place.0 && step > place.1 {
                note(Local::FutureRead, NONE);
            } else if !self.is_committed[writer as usize]
                && operations[writer as usize].status == Status::Fail
            {
                note(Local::AbortedRead, writer);
                after_aborted = writer;
            } else {
                self.is_committed[writer as usize] = true;
                if after_aborted != NONE {
                    note(
                        Local::DirtyUpdate,
                        std::mem::replace(&mut after_aborted, NONE),
                    );
                }
            }
        }
    }

    /// Compares a read with the earlier steps of its transaction, and keeps its external part.
    fn add_read(&mut self, place: MicroOpPlace, (start, end): (u32, u32), access: &mut Access) {
        let (transaction, step, key) = place;
        let tables = &self.history.tables;
        let is_list = tables.is_list[key as usize];
        if let Some(longest) = self.longest.get_mut(key as usize)
            && is_list
            && end - start > longest.observed.1 - longest.observed.0
        {
            *longest = LongestRead {
                transaction,
                step,
                observed: (start, end),
            };
        }
        let mut external = tables.observed(start, end);
        let mut own = access.written;
        if external.is_empty() && tables.is_delete(own) {
            return;
        }
        while own != NONE && external.last() == Some(&own) {
            external = &external[..external.len() - 1];
            if !is_list {
                return;
            }
            own = self.origins[own as usize].previous;
        }
        if own != NONE {
            note(&mut self.locals, Local::MissedOwnWrite, place, NONE, own);
        }
        let last = external.last().copied().unwrap_or(NONE);
        if *access.read.get_or_insert(last) != last {
            note(
                &mut self.locals,
                Local::NonRepeatableRead,
                place,
                NONE,
                NONE,
            );
        }
        if last == NONE && self.is_deleted[key as usize] {
            self.has_ambiguous_reads = true;
            return;
        }
        let mut write = NONE;
        let mut writer = NONE;
        if let Some(origin) = self.origins.get(last as usize) {
            writer = origin.transaction;
            if writer == transaction || self.is_committed.get(writer as usize) != Some(&true) {
                return;
            }
            write = origin.write;
            if !origin.is_final {
                note(
                    &mut self.locals,
                    Local::IntermediateRead,
                    place,
                    writer,
                    last,
                );
            }
        }
        self.reads.push(Read {
            key,
            step,
            write,
            writer,
        });
    }

    /// Checks that all reads of a list agree with the longest one, and that with the order within each transaction.
    fn order_lists(&mut self) {
        let TransactionHistory {
            operations, tables, ..
        } = self.history;
        for (key, longest) in (0..).zip(&self.longest) {
            for &version in tables.observed(longest.observed.0, longest.observed.1) {
                let VersionOrigin {
                    transaction,
                    previous,
                    ..
                } = self.origins[version as usize];
                if self.is_ordered.get(previous as usize) == Some(&false) {
                    let place = (longest.transaction, longest.step, key);
                    note(
                        &mut self.locals,
                        Local::IncompatibleOrder,
                        place,
                        transaction,
                        version,
                    );
                }
                self.is_ordered[version as usize] = true;
            }
        }
        if self.longest.is_empty() {
            return;
        }
        let successful = (0..)
            .zip(operations)
            .filter(|(_, operation)| operation.status == Status::Ok);
        for (transaction, operation) in successful {
            for (step, micro) in (0..).zip(tables.steps(&operation.action)) {
                let longest = &self.longest[micro.key as usize];
                if let Effect::Read { start, end } = micro.effect
                    && tables.is_list[micro.key as usize]
                    && !tables
                        .observed(longest.observed.0, longest.observed.1)
                        .starts_with(tables.observed(start, end))
                {
                    let place = (transaction, step, micro.key);
                    note(
                        &mut self.locals,
                        Local::IncompatibleOrder,
                        place,
                        longest.transaction,
                        NONE,
                    );
                }
            }
        }
    }

    /// The number of transactions, whatever their outcome.
    pub(super) fn len(&self) -> u32 {
        number(self.is_committed.len())
    }

    pub(super) fn committed(&self) -> impl Iterator<Item = u32> {
        (0..self.len()).filter(|transaction| self.is_committed[*transaction as usize])
    }

    /// The external reads of a transaction, in its order.
    pub(super) fn reads(&self, transaction: u32) -> &[Read] {
        let at = transaction as usize;
        &self.reads[self.read_starts[at] as usize..self.read_starts[at + 1] as usize]
    }

    /// The indices of a transaction's final writes.
    pub(super) fn writes_of(&self, transaction: u32) -> Range<u32> {
        self.write_starts[transaction as usize]..self.write_starts[transaction as usize + 1]
    }

    /// The index of a transaction's final write of a key. O(log writes).
    pub(super) fn write_of(&self, transaction: u32, key: u32) -> Option<u32> {
        let Range { start, end } = self.writes_of(transaction);
        let own = &self.writes[start as usize..end as usize];
        let at = own.binary_search_by_key(&key, |write| write.key).ok()?;
        Some(start + number(at))
    }

    /// The transaction that wrote a version; [`NONE`] if nobody did.
    pub(super) fn origin(&self, version: u32) -> u32 {
        self.origins[version as usize].transaction
    }

    /// The transaction of a final write; [`NONE`] for [`NONE`].
    pub(super) fn writer(&self, write: u32) -> u32 {
        self.writes
            .get(write as usize)
            .map_or(NONE, |write| write.transaction)
    }

    /// For each version that a committed transaction wrote, its final write of that key.
    fn writes_in(&self, (start, end): (u32, u32)) -> impl Iterator<Item = u32> {
        let versions = self.history.tables.observed(start, end).iter();
        let origins = versions.map(|version| self.origins[*version as usize]);
        let committed = origins
            .filter(|origin| self.is_committed.get(origin.transaction as usize) == Some(&true));
        committed.map(|origin| origin.write)
    }

    /// The other transactions whose elements a read of a list returned; none for a register.
    pub(super) fn appenders(&self, reader: u32, read: Read) -> impl Iterator<Item = u32> {
        let TransactionHistory {
            operations, tables, ..
        } = self.history;
        let step = tables.is_list[read.key as usize]
            .then(|| tables.steps(&operations[reader as usize].action)[read.step as usize].effect);
        let observed = if let Some(Effect::Read { start, end }) = step {
            (start, end)
        } else {
            (0, 0)
        };
        self.writes_in(observed)
            .map(|write| self.writer(write))
            .filter(move |writer| *writer != reader)
    }

    /// The final writes of the elements of a list's longest read, in its order. Empty for a register.
    pub(super) fn list_order(&self, key: u32) -> impl Iterator<Item = u32> {
        self.writes_in(
            self.longest
                .get(key as usize)
                .map_or((0, 0), |longest| longest.observed),
        )
    }

    /// Whether the last element of a final write is in the longest read of its list.
    pub(super) fn is_ordered(&self, write: u32) -> bool {
        self.is_ordered[self.writes[write as usize].version as usize]
    }
}
