//! Final reads, made at every node after all faults have healed and the cluster has settled. Every level demands:
//!
//! - They agree. Writes of unknown outcome are excused, since they may take effect at any time, and so are deletes.
//! - They miss no successful write: a list has all appends, and a written register is not empty.
//!
//! What they return of a register is its last version, which orders the other writers before that one.

use super::{
    finding::{Dependency, Local},
    graph::{Arc, Graph, Groups},
    history::Effect,
    index::{Index, NONE, note},
};
use crate::history::{OpId, Status};

/// What final reads were compared with.
pub(super) struct FinalReadCoverage {
    /// The number of final reads of keys with successful writes.
    pub(super) reads: u64,
    /// A successful transaction that wrote a key whose final reads all failed.
    pub(super) unread: Option<OpId>,
}

/// A micro-operation of a final transaction that reads a key.
#[derive(Clone, Copy)]
struct FinalRead<'h> {
    transaction: u32,
    step: u32,
    key: u32,
    versions: &'h [u32],
}

fn status(index: &Index<'_>, transaction: u32) -> Option<Status> {
    let operation = index.history.operations.get(transaction as usize);
    operation.map(|operation| operation.status)
}

/// Records the anomalies of final reads. O(final reads × writes of their keys).
pub(super) fn check(index: &mut Index<'_>) -> FinalReadCoverage {
    let history = index.history;
    let mut locals = std::mem::take(&mut index.locals);
    let tables = &history.tables;
    let mut reads = Vec::new();
    for (transaction, operation) in (0..)
        .zip(&history.operations)
        .filter(|(_, operation)| operation.action.is_final)
    {
        for (step, micro) in (0..).zip(tables.steps(&operation.action)) {
            if let Effect::Read { start, end } = micro.effect {
                reads.push(FinalRead {
                    transaction,
                    step,
                    key: micro.key,
                    versions: tables.observed(start, end),
                });
            }
        }
    }
    reads.sort_by_key(|read| read.key);
    let writes = Groups::of(history.keys.len(), || {
        let writes = (0..).zip(&index.writes).take_while(|_| !reads.is_empty());
        let successful =
            writes.filter(|(_, write)| status(index, write.transaction) == Some(Status::Ok));
        successful.map(|(at, write)| (write.key, at))
    });
    let is_unknown = |version: &u32| status(index, index.origin(*version)) == Some(Status::Info);
    let mut coverage = FinalReadCoverage {
        reads: 0,
        unread: None,
    };
    for of_key in reads.chunk_by(|one, other| one.key == other.key) {
        let key = of_key[0].key;
        let is_list = tables.is_list[key as usize];
        let mut writes = writes.get(key).iter().map(|at| index.writes[*at as usize]);
        let successful = of_key
            .iter()
            .filter(|read| status(index, read.transaction) == Some(Status::Ok));
        let Some(first) = successful.clone().next() else {
            coverage.unread = coverage
                .unread
                .or(writes.next().map(|write| OpId(write.transaction)));
            continue;
        };
        let expected = first.versions;
        for read in successful {
            let place = (read.transaction, read.step, key);
            let versions = read.versions;
            let known = |versions: &'_ [u32]| {
                versions
                    .iter()
                    .copied()
                    .filter(|version| !is_unknown(version))
                    .collect::<Vec<_>>()
            };
            let may_be_deleted =
                index.is_deleted[key as usize] && (versions.is_empty() || expected.is_empty());
            let is_excused =
                may_be_deleted || !is_list && versions.iter().chain(expected).any(is_unknown);
            let mut returned = known(versions);
            if returned != known(expected) && !is_excused {
                note(
                    &mut locals,
                    Local::Divergence,
                    place,
                    first.transaction,
                    NONE,
                );
            }
            returned.sort_unstable();
            let lacks = |version: &u32| {
                if is_list {
                    returned.binary_search(version).is_err()
                } else {
                    versions.is_empty() && !index.is_deleted[key as usize]
                }
            };
            if let Some(write) = writes.clone().find(|write| lacks(&write.version)) {
                note(
                    &mut locals,
                    Local::LostWrite,
                    place,
                    write.transaction,
                    write.version,
                );
            }
            coverage.reads += u64::from(writes.len() > 0);
        }
    }
    index.locals = locals;
    coverage
}

/// The transactions that wrote the first versions of a key in which two final reads differ.
pub(super) fn diverging_writers(index: &Index<'_>, reads: [OpId; 2], key: u32) -> Vec<OpId> {
    let tables = &index.history.tables;
    let [one, other] = reads.map(|read| {
        let mut steps = tables
            .steps(&index.history.operations[read.at()].action)
            .iter();
        let versions = steps.find_map(|step| match step.effect {
            Effect::Read { start, end } if step.key == key => Some(tables.observed(start, end)),
            _ => None,
        });
        versions.unwrap_or_default()
    });
    let common = one
        .iter()
        .zip(other)
        .take_while(|(one, other)| one == other)
        .count();
    let writers = one
        .get(common)
        .into_iter()
        .chain(other.get(common))
        .map(|version| index.origin(*version));
    writers
        .filter(|writer| status(index, *writer).is_some())
        .map(OpId)
        .collect()
}

/// Orders the successful writers of each register before the one whose value a final read returned.
pub(super) fn add_overwrites(index: &Index<'_>, graph: &mut Graph) {
    let history = index.history;
    let mut last = Vec::new();
    for reader in index
        .committed()
        .filter(|at| history.operations[*at as usize].action.is_final)
    {
        last.resize(history.keys.len(), (NONE, NONE));
        for read in index
            .reads(reader)
            .iter()
            .filter(|read| !history.tables.is_list[read.key as usize])
        {
            last[read.key as usize] = (read.writer, reader);
        }
    }
    for write in &index.writes {
        if let Some(&(writer, reader)) = last.get(write.key as usize)
            && ![NONE, write.transaction].contains(&writer)
            && status(index, write.transaction) == Some(Status::Ok)
        {
            graph.arcs.push(Arc {
                reader,
                ..Arc::new(write.transaction, writer, Dependency::Ww, write.key)
            });
        }
    }
}
