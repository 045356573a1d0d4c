//! The levels of Biswas and Enea (2019): monotonic read committed, read atomic and causal.
//!
//! Each demands one commit order that extends session order and wr. If a transaction reads a key from W, and has seen
//! another writer V of that key, then V must commit before W. The levels differ in what *seen* means:
//!
//! | level | a transaction has seen |
//! | --- | --- |
//! | monotonic read committed | the writers of its earlier reads |
//! | read atomic | the writers of all its reads, and the earlier transactions of its session |
//! | causal | all that precedes it by session order and wr |
//!
//! The session guarantees of plain registers (Terry et al. 1994) ask the same of each key by itself: a client's earlier
//! write or read orders its version before that of the client's later read or write.
//!
//! A read of a list has seen the writers of all its elements. A level holds if these forced arcs close no cycle, and no
//! read of an empty key has seen a writer of it. Only enough arcs are added to keep reachability, as in AWDIT (Møldrup and
//! Pavlogiannis 2025): O(n^1.5 log n) for n operations, and for causal as `causal_past` says.

use super::{
    causal_past, dependencies,
    finding::{Dependency, Edge, Proof},
    graph::{Arc, Graph, Groups},
    index::{Index, NONE, Read},
    level::{Isolation, Level, Order},
};
use crate::{claim::Claim, history::Status, index::number};

/// For how many forced edges of a cycle a proof shows how the reader had seen the writer.
const MAX_EXPLAINED: usize = 4;

struct ForcedEdges<'i, 'h> {
    index: &'i Index<'h>,
    graph: Graph,
    /// The first read of an empty key that had seen a writer of it, as an anti-dependency.
    stale: Option<Arc>,
}

/// The certain dependencies with an order, in which a read of a list depends on the writers of all its elements.
fn visibility(index: &Index<'_>, order: Order) -> Graph {
    let mut graph = dependencies::certain(index, order);
    for reader in index.committed() {
        for read in index.reads(reader) {
            index
                .appenders(reader, *read)
                .for_each(|writer| graph.add(writer, reader, Dependency::Wr, read.key));
        }
    }
    graph
}

/// A cycle of the certain dependencies and those that the level forces, if there is one.
pub(super) fn cycle(index: &Index<'_>, level: Level) -> Option<Proof> {
    let mut forcing = ForcedEdges {
        index,
        graph: visibility(index, level.order),
        stale: None,
    };
    match (level.guarantees, level.isolation) {
        (Some(claim), _) => forcing.force_by_guarantees(claim),
        (None, Isolation::Causal) => {
            if let Some((order, predecessors)) = forcing.graph.sorted(false, is_causal) {
                causal_past::force(index, &order, &predecessors, |seen, reader, read| {
                    forcing.force(seen, reader, read);
                });
            }
        }
        (None, Isolation::ReadAtomic) => {
            forcing.force_by_sources(true);
            forcing.force_by_session();
        }
        (None, _) => forcing.force_by_sources(false),
    }
    let ForcedEdges { graph, stale, .. } = forcing;
    let edges = stale.map_or_else(
        || graph.cycle(false, |_| true),
        |stale| closed_by(index, level, stale),
    );
    drop(graph);
    edges.map(|edges| {
        let forced = edges
            .iter()
            .filter(|edge| edge.dependency == Dependency::Forced);
        let paths = forced.take(MAX_EXPLAINED).filter_map(|edge| {
            closed_by(
                index,
                level,
                Arc::new(edge.reader?.0, edge.from.0, Dependency::Rw, edge.key?),
            )
        });
        let mut seen = Vec::new();
        for edge in paths.flatten() {
            if edge.dependency != Dependency::Rw && !edges.contains(&edge) && !seen.contains(&edge)
            {
                seen.push(edge);
            }
        }
        Proof::Cycle {
            edges,
            forced_by: Some(level),
            seen,
        }
    })
}

/// The shortest cycle of wr, session order and an arc from a reader to a writer that it had seen.
fn closed_by(index: &Index<'_>, level: Level, arc: Arc) -> Option<Vec<Edge>> {
    let mut graph = visibility(index, Order::Session);
    graph.arcs.retain(is_causal);
    if level.guarantees == Some(Claim::MonotonicReads) {
        // Only an earlier read counts, even if the client wrote the value itself.
        let client = |at: u32| index.history.operations[at as usize].client;
        let has_read_it = |at: u32| index.reads(at).iter().any(|read| read.writer == arc.to);
        let earlier =
            (0..arc.from).rfind(|at| client(*at) == client(arc.from) && has_read_it(*at))?;
        graph.arcs.clear();
        graph.add(arc.to, earlier, Dependency::Wr, arc.key);
        graph.add(earlier, arc.from, Dependency::Process, NONE);
    }
    graph.arcs.push(arc);
    graph.cycle(false, |_| true)
}

/// The committed transactions of each client.
fn sessions(index: &Index<'_>) -> Groups {
    let client = |at: u32| (index.history.operations[at as usize].client, at);
    Groups::of(index.history.clients.len(), || {
        index.committed().map(client)
    })
}

fn is_causal(arc: &Arc) -> bool {
    matches!(arc.dependency, Dependency::Wr | Dependency::Process)
}

impl ForcedEdges<'_, '_> {
    /// Records that `reader` had seen `seen`, a writer of the key that it read from `writer`.
    fn force(&mut self, seen: u32, reader: u32, (key, writer): (u32, u32)) {
        if writer == NONE {
            self.stale
                .get_or_insert(Arc::new(reader, seen, Dependency::Rw, key));
        } else if writer != seen {
            self.graph.arcs.push(Arc {
                reader,
                ..Arc::new(seen, writer, Dependency::Forced, key)
            });
        }
    }

    /// For each source of a transaction, intersects its writes with the transaction's reads, walking the shorter list.
    fn force_by_sources(&mut self, includes_earlier_reads: bool) {
        let index = self.index;
        let mut seen_by = vec![NONE; index.len() as usize];
        let mut by_key: Vec<&Read> = Vec::new();
        // Bloom filters of keys show that the sources of nearly all readers of registers write no other key that they read.
        let bit = |key: u32| 1_u64 << (key % 64);
        let mut written = vec![0; index.len() as usize];
        index
            .writes
            .iter()
            .for_each(|write| written[write.transaction as usize] |= bit(write.key));
        for reader in index.committed() {
            let reads = index.reads(reader);
            let (once, twice) = reads.iter().fold((0, 0), |(once, twice), read| {
                (once | bit(read.key), twice | once & bit(read.key))
            });
            let sources = |read: &Read| {
                index
                    .appenders(reader, *read)
                    .chain((read.writer != NONE).then_some(read.writer))
            };
            let mut overlap = 0;
            for read in reads {
                let of_source = written.get(read.writer as usize).copied().unwrap_or(0);
                overlap |= of_source & (once & !bit(read.key) | twice)
                    | u64::from(index.history.tables.is_list[read.key as usize]);
            }
            if overlap == 0 {
                continue;
            }
            by_key.clear();
            by_key.extend(reads);
            by_key.sort_unstable_by_key(|read| (read.key, read.step));
            for first in reads {
                for seen in sources(first) {
                    if std::mem::replace(&mut seen_by[seen as usize], reader) == reader {
                        continue;
                    }
                    let from_step = if includes_earlier_reads {
                        0
                    } else {
                        first.step + 1
                    };
                    if index.writes_of(seen).len() < by_key.len() {
                        for write in index.writes_of(seen) {
                            // Later reads of the key follow from the arcs of this one's writer, added below.
                            let key = index.writes[write as usize].key;
                            let at = by_key
                                .partition_point(|read| (read.key, read.step) < (key, from_step));
                            if let Some(read) = by_key.get(at).filter(|read| read.key == key) {
                                self.force(seen, reader, (read.key, read.writer));
                            }
                        }
                    } else {
                        for read in by_key.iter().filter(|read| read.step >= from_step) {
                            if index.write_of(seen, read.key).is_some() {
                                self.force(seen, reader, (read.key, read.writer));
                            }
                        }
                    }
                }
            }
            for pair in by_key
                .windows(2)
                .filter(|pair| pair[0].key == pair[1].key && pair[0].write != NONE)
            {
                self.force(pair[0].writer, reader, (pair[1].key, pair[1].writer));
            }
        }
    }

    /// Each read has seen the last writer of its key in the session.
    fn force_by_session(&mut self) {
        let index = self.index;
        let operations = &index.history.operations;
        let clients = index.history.clients.len();
        let sessions = sessions(index);
        let mut last_writers = vec![(NONE, NONE); index.history.keys.len()];
        for client in 0..number(clients) {
            for &transaction in sessions.get(client) {
                for read in index.reads(transaction) {
                    let (of, seen) = last_writers[read.key as usize];
                    if of == client {
                        self.force(seen, transaction, (read.key, read.writer));
                    }
                }
                if operations[transaction as usize].status == Status::Ok {
                    for write in index.writes_of(transaction) {
                        last_writers[index.writes[write as usize].key as usize] =
                            (client, transaction);
                    }
                }
            }
        }
    }

    /// Orders the versions that a client has read and written of a key, as far as a claim's guarantees demand.
    fn force_by_guarantees(&mut self, claim: Claim) {
        let index = self.index;
        let sessions = sessions(self.index);
        // By key: the client, its last write, its last read of a written value, and the writer of that value.
        let mut by_key = vec![[NONE; 4]; index.history.keys.len()];
        for client in 0..number(index.history.clients.len()) {
            for &transaction in sessions.get(client) {
                let mut known = |key: u32| {
                    let known = &mut by_key[key as usize];
                    if known[0] != client {
                        *known = [client, NONE, NONE, NONE];
                    }
                    *known
                };
                let demanded = |guarantee, earlier: u32| {
                    (claim.implies(guarantee) && earlier != NONE).then_some(earlier)
                };
                for read in index.reads(transaction) {
                    let [_, written, _, source] = known(read.key);
                    let seen = [
                        demanded(Claim::ReadYourWrites, written),
                        demanded(Claim::MonotonicReads, source),
                    ];
                    seen.into_iter()
                        .flatten()
                        .for_each(|seen| self.force(seen, transaction, (read.key, read.writer)));
                }
                let keys = || {
                    index
                        .writes_of(transaction)
                        .map(|write| index.writes[write as usize].key)
                };
                for key in keys() {
                    let [_, written, reader, _] = known(key);
                    let earlier = [
                        demanded(Claim::MonotonicWrites, written),
                        demanded(Claim::WritesFollowReads, reader),
                    ];
                    for earlier in earlier.into_iter().flatten() {
                        self.graph
                            .add(earlier, transaction, Dependency::Process, NONE);
                    }
                }
                for read in index
                    .reads(transaction)
                    .iter()
                    .filter(|read| read.write != NONE)
                {
                    by_key[read.key as usize][2..].copy_from_slice(&[transaction, read.writer]);
                }
                if index.history.operations[transaction as usize].status == Status::Ok {
                    keys().for_each(|key| by_key[key as usize][1] = transaction);
                }
            }
        }
    }
}
