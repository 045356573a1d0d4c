//! The dependencies that hold in every version order, and those that snapshot isolation adds. All are linear in number.
//!
//! **Certain** at every level: a read depends on its writer (wr). Consecutive elements of a list order their writers
//! (ww), and appends that nobody read come after all others.
//!
//! **From snapshot isolation up**, a transaction that reads a key and writes it installs the version right after the one
//! that it read. Two such transactions are a lost update. So the versions of a key fall into *blocks*, runs of
//! consecutive versions. The first block begins with the empty key, and the order of the others is open. Whoever read a
//! version precedes the writer of the next one (rw).

use super::{
    final_reads,
    finding::{Dependency, Local},
    graph::{Arc, Graph, Groups},
    index::{Index, Locals, NONE, note},
    interfaces::{self, Interface},
    level::Order,
};
use crate::{history::Status, index::number};

/// The graph of certain dependencies, with an order.
pub(super) fn certain(index: &Index<'_>, order: Order) -> Graph {
    let mut graph = Graph::new(index.len());
    for transaction in index.committed() {
        for read in index
            .reads(transaction)
            .iter()
            .filter(|read| read.write != NONE)
        {
            graph.add(read.writer, transaction, Dependency::Wr, read.key);
        }
    }
    let last_writer = |key| {
        let mut last = NONE;
        for writer in index.list_order(key).map(|write| index.writer(write)) {
            if last != NONE {
                graph.add(last, writer, Dependency::Ww, key);
            }
            last = writer;
        }
        last
    };
    let last_writers: Vec<u32> = (0..number(index.history.keys.len()))
        .map(last_writer)
        .collect();
    for (at, write) in (0..).zip(&index.writes) {
        let last = last_writers[write.key as usize];
        if last != NONE && index.is_committed[write.transaction as usize] && !index.is_ordered(at) {
            graph.add(last, write.transaction, Dependency::Ww, write.key);
        }
    }
    final_reads::add_overwrites(index, &mut graph);
    if order >= Order::Session {
        add_session_order(index, &mut graph);
    }
    if order == Order::RealTime && index.history.tables.has_real_time {
        add_real_time(index, &mut graph);
    }
    if index.is_mixed {
        interfaces::add_freshness(index, &mut graph);
        graph.reads_at_commit = (0..index.len())
            .map(|each| index.interface(each) != Some(Interface::Snapshot))
            .collect();
    }
    graph
}

/// Orders each transaction after the last successful one of its client. One of unknown outcome may commit at any time.
fn add_session_order(index: &Index<'_>, graph: &mut Graph) {
    let mut last = vec![NONE; index.history.clients.len()];
    for transaction in index.committed().filter(|each| !index.may_be_stale(*each)) {
        let operation = &index.history.operations[transaction as usize];
        let last = &mut last[operation.client as usize];
        if *last != NONE {
            graph.add(*last, transaction, Dependency::Process, NONE);
        }
        if operation.status == Status::Ok {
            *last = transaction;
        }
    }
}

/// Adds a chain of hubs: one for each run of completions without an invocation between them.
fn add_real_time(index: &Index<'_>, graph: &mut Graph) {
    let mut events = Vec::new();
    for transaction in index.committed() {
        let operation = &index.history.operations[transaction as usize];
        // At equal times invocations come first, so that such transactions are concurrent.
        if !index.may_be_stale(transaction) {
            events.push((operation.invoked, false, transaction, transaction));
        }
        let completed = operation.acknowledged();
        events.extend(completed.map(|time| (time, true, transaction, transaction)));
        let snapshot = index.after_snapshot(transaction);
        events.extend(snapshot.map(|(time, next)| (time, false, next, transaction)));
    }
    events.sort_unstable();
    let mut hub = NONE;
    let mut is_open = false;
    for (_, is_completion, next, transaction) in events {
        let is_snapshot = next != transaction;
        let is_completion = is_completion || is_snapshot;
        if is_completion && !is_open {
            let previous = std::mem::replace(&mut hub, graph.add_hub());
            if previous != NONE {
                graph.add(previous, hub, Dependency::Realtime, NONE);
            }
        }
        if is_completion {
            graph.arcs.push(Arc {
                reader: if is_snapshot { transaction } else { NONE },
                ..Arc::new(transaction, hub, Dependency::Realtime, NONE)
            });
        } else if hub != NONE {
            graph.add(hub, transaction, Dependency::Realtime, NONE);
        }
        is_open = is_completion;
    }
}

/// Consecutive versions of a key.
#[derive(Clone, Copy)]
pub(super) struct Block {
    pub(super) key: u32,
    /// The writer of its first version.
    pub(super) first: u32,
    /// Its last version.
    pub(super) last_write: u32,
}

/// The blocks whose order is open, by key, and the readers of each version.
pub(super) struct Blocks {
    pub(super) open: Vec<Block>,
    /// By final write; after those, by empty key.
    pub(super) readers: Groups,
}

/// Adds the dependencies within blocks, and from the first block of each key to the others. The certain dependencies
/// must be free of cycles. Lost updates go into `locals`.
pub(super) fn add_blocks(index: &Index<'_>, graph: &mut Graph, locals: &mut Locals) -> Blocks {
    let writes = number(index.writes.len());
    let keys = number(index.history.keys.len());
    let version = |key, write| if write == NONE { writes + key } else { write };
    let all_reads = || {
        index
            .committed()
            .flat_map(|reader| index.reads(reader).iter().map(move |read| (reader, read)))
    };
    let versions = (writes + keys) as usize;
    let readers = Groups::of(versions, || {
        all_reads().map(|(reader, read)| (version(read.key, read.write), reader))
    });

    let mut next = vec![NONE; versions];
    for (reader, read) in all_reads() {
        if let Some(own) = index.write_of(reader, read.key) {
            let next = &mut next[version(read.key, read.write) as usize];
            if *next != NONE && *next != own {
                note(
                    locals,
                    Local::LostUpdate,
                    (reader, read.step, read.key),
                    index.writer(*next),
                    NONE,
                );
            }
            *next = own;
        }
    }
    // Where a list shows another successor, the reader depends on that one in both directions.
    for key in 0..keys {
        let mut last = writes + key;
        for write in index.list_order(key) {
            if write != last {
                next[last as usize] = write;
            }
            last = write;
        }
    }
    let mut is_first = vec![true; writes as usize];
    for (at, &write) in (0..).zip(&next).filter(|(_, write)| **write != NONE) {
        is_first[write as usize] = false;
        let key = index.writes[write as usize].key;
        for &reader in readers.get(at) {
            graph.add(reader, index.writer(write), Dependency::Rw, key);
        }
    }

    let end = |mut version: u32| {
        while next[version as usize] != NONE {
            version = next[version as usize];
        }
        version
    };
    let firsts = (0..).zip(&index.writes).filter(|(at, write)| {
        is_first[*at as usize] && index.is_committed[write.transaction as usize]
    });
    let mut open: Vec<Block> = firsts
        .map(|(at, write)| Block {
            key: write.key,
            first: write.transaction,
            last_write: end(at),
        })
        .collect();
    open.sort_by_key(|block| block.key);
    for blocks in open.chunk_by(|one, other| one.key == other.key) {
        let key = blocks[0].key;
        let last = end(writes + key);
        let hub = graph.add_hub();
        for &reader in readers.get(last) {
            graph.add(reader, hub, Dependency::Rw, key);
        }
        for block in blocks {
            graph.add(hub, block.first, Dependency::Rw, key);
            if last < writes {
                graph.add(index.writer(last), block.first, Dependency::Ww, key);
            }
        }
    }
    Blocks { open, readers }
}
