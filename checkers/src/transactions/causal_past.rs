//! Finds, for each version that was read, the other writers of its key in the causal past of its readers.
//!
//! The past of a transaction is a vector clock with an entry for each *chain*: a stretch of a session, or a transaction of
//! unknown outcome, which precedes none of its client's. The clocks are computed for [`LANES`] chains at a time, so that each
//! is one cache line. For n operations and k chains with writes this takes O(n k / `LANES`) time and O(n) memory, besides the
//! writers that are reported. Of these, most that precede another reported one are left out. Clocks are computed
//! only from the first write of these chains to the last read of their keys, so short-lived keys take linear time.

use std::ops::Range;

use super::{
    graph::Groups,
    index::{Index, NONE},
};
use crate::{history::Status, index::number};

const LANES: usize = 32;

/// For each of some chains, how many of its transactions are in a past. All processors have a vector maximum for `i16`.
#[derive(Clone, Copy)]
#[repr(align(64))]
struct ChainClock([i16; LANES]);

impl ChainClock {
    const EMPTY: Self = Self([0; LANES]);

    /// Written without iterators, so that it is vectorized in builds without link-time optimization, too.
    #[inline]
    const fn join(&mut self, other: &Self) {
        let mut lane = 0;
        while lane < LANES {
            self.0[lane] = if self.0[lane] < other.0[lane] {
                other.0[lane]
            } else {
                self.0[lane]
            };
            lane += 1;
        }
    }
}

/// The chain of a writer, and its position among the writers there, from 1. Others have the chain [`NONE`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct ChainPosition {
    chain: u32,
    position: i16,
}

impl ChainPosition {
    /// Its entry in the clocks of a block of chains, if it has one.
    const fn lane(self, block: u32) -> Option<usize> {
        if self.chain as usize / LANES == block as usize {
            Some(self.chain as usize % LANES)
        } else {
            None
        }
    }
}

/// The place of each transaction.
fn places(index: &Index<'_>) -> Vec<ChainPosition> {
    let none = ChainPosition {
        chain: NONE,
        position: i16::MAX,
    };
    let mut places = vec![none; index.len() as usize];
    let mut chains = 0;
    let mut last = vec![none; index.history.clients.len()];
    for at in index
        .committed()
        .filter(|at| !index.writes_of(*at).is_empty())
    {
        let operation = &index.history.operations[at as usize];
        let mut alone = none;
        let place = if operation.status == Status::Ok {
            &mut last[operation.client as usize]
        } else {
            &mut alone
        };
        if place.position == i16::MAX {
            (*place, chains) = (
                ChainPosition {
                    chain: chains,
                    position: 0,
                },
                chains + 1,
            );
        }
        place.position += 1;
        places[at as usize] = *place;
    }
    places
}

/// A final write. The order of the fields is the order in which they are visited.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct ChainWrite {
    block: u32,
    key: u32,
    place: ChainPosition,
    rank: u32,
}

/// The reads of each key, sorted by the version that they returned.
struct Reads {
    /// The ranks of writer and reader; the writer of an empty key is [`NONE`].
    ranks: Vec<(u32, u32)>,
    /// By key, and one more.
    starts: Vec<usize>,
}

impl Reads {
    /// For each key, the rank of its last reader.
    fn last_readers(&self) -> Vec<u32> {
        let last = |range: &[usize]| {
            self.ranks[range[0]..range[1]]
                .iter()
                .map(|(_, reader)| *reader)
                .max()
                .unwrap_or(0)
        };
        self.starts.windows(2).map(last).collect()
    }

    fn of(index: &Index<'_>, ranks: &[u32]) -> Self {
        let all = || {
            index
                .committed()
                .flat_map(|reader| index.reads(reader).iter().map(move |read| (reader, read)))
        };
        let mut starts = vec![0; index.history.keys.len() + 1];
        all().for_each(|(_, read)| starts[read.key as usize + 1] += 1);
        (1..starts.len()).for_each(|key| starts[key] += starts[key - 1]);
        let mut reads = vec![(0, 0); starts[starts.len() - 1]];
        let mut ends = starts.clone();
        for (reader, read) in all() {
            let writer = ranks.get(read.writer as usize).copied().unwrap_or(NONE);
            reads[ends[read.key as usize]] = (writer, ranks[reader as usize]);
            ends[read.key as usize] += 1;
        }
        starts
            .windows(2)
            .for_each(|range| reads[range[0]..range[1]].sort_unstable());
        Self {
            ranks: reads,
            starts,
        }
    }
}

/// The clocks of all transactions for one block of chains. Transactions are numbered by their rank in a topological order.
struct Clocks {
    places: Vec<ChainPosition>,
    /// The arcs of wr and session order, sorted by the rank that they lead to.
    arcs: Vec<(u32, u32)>,
    block: u32,
    computed: Range<usize>,
    /// Each includes the transaction itself.
    by_rank: Vec<ChainClock>,
}

impl Clocks {
    /// Computes the clocks of some ranks, before which the block has no transaction. All others become empty.
    fn compute(&mut self, block: u32, ranks: Range<usize>) {
        self.block = block;
        self.by_rank.resize(self.places.len(), ChainClock::EMPTY);
        self.by_rank[std::mem::replace(&mut self.computed, ranks.clone())].fill(ChainClock::EMPTY);
        let [first, last] = [ranks.start, ranks.end]
            .map(|rank| self.arcs.partition_point(|(_, own)| (*own as usize) < rank));
        for (clock, place) in self.by_rank[ranks.clone()]
            .iter_mut()
            .zip(&self.places[ranks])
        {
            if let Some(lane) = place.lane(block) {
                clock.0[lane] = place.position;
            }
        }
        // A loop without branches lets the processor wait for many cache lines at once.
        for &(before, own) in &self.arcs[first..last] {
            let before = self.by_rank[before as usize];
            self.by_rank[own as usize].join(&before);
        }
    }

    /// The clock of a transaction without the transaction itself.
    #[inline]
    fn past(&self, rank: u32) -> ChainClock {
        let mut clock = self.by_rank[rank as usize];
        if let Some(lane) = self.places[rank as usize].lane(self.block) {
            clock.0[lane] -= 1;
        }
        clock
    }
}

/// Adds the last write of each chain that a clock has seen. The writes are of one key and one block.
fn last_seen(mut writes: &[ChainWrite], seen: &ChainClock, found: &mut Vec<ChainWrite>) {
    while let Some(chain) = writes.first().map(|first| first.place.chain) {
        let of_chain;
        (of_chain, writes) =
            writes.split_at(writes.partition_point(|write| write.place.chain == chain));
        let visible = of_chain
            .partition_point(|write| write.place.position <= seen.0[chain as usize % LANES]);
        found.extend(of_chain[..visible].last());
    }
}

/// A topological order close to that of the history, if that can keep blocks of chains apart.
fn by_time(index: &Index<'_>, order: &[u32], predecessors: &Groups) -> Vec<u32> {
    let mut order = order.to_vec();
    if index.history.tables.has_real_time {
        let mut latest = vec![0; order.len()];
        for &at in &order {
            latest[at as usize] = predecessors
                .get(at)
                .iter()
                .map(|before| latest[*before as usize])
                .fold(at, u32::max);
        }
        order.sort_by_key(|at| latest[*at as usize]);
    }
    order
}

/// Calls `force` with such writers, each with a reader that had seen it, and the key and writer of its read. `order` is a
/// topological order of wr and session order, and `predecessors` has their arcs.
pub(super) fn force(
    index: &Index<'_>,
    order: &[u32],
    predecessors: &Groups,
    mut force: impl FnMut(u32, u32, (u32, u32)),
) {
    let order = &by_time(index, order, predecessors);
    let mut ranks = vec![0; order.len()];
    (0..)
        .zip(order)
        .for_each(|(rank, at)| ranks[*at as usize] = rank);
    let rank = |transaction: u32| ranks[transaction as usize];
    let transaction = |rank: u32| order.get(rank as usize).copied().unwrap_or(NONE);
    let places = places(index);
    let committed = index
        .writes
        .iter()
        .filter(|write| index.is_committed[write.transaction as usize]);
    let mut all_writes: Vec<ChainWrite> = committed
        .map(|write| {
            let place = places[write.transaction as usize];
            ChainWrite {
                block: place.chain / number(LANES),
                key: write.key,
                place,
                rank: rank(write.transaction),
            }
        })
        .collect();
    all_writes.sort_unstable();
    let arcs = (0..).zip(order).flat_map(|(own, at)| {
        predecessors
            .get(*at)
            .iter()
            .map(move |before| (rank(*before), own))
    });
    let mut clocks = Clocks {
        places: order.iter().map(|at| places[*at as usize]).collect(),
        arcs: arcs.collect(),
        block: 0,
        computed: 0..0,
        by_rank: Vec::new(),
    };
    let reads = Reads::of(index, &ranks);
    let last_readers = reads.last_readers();
    // For the first read of each version, the latest writer that was reported for it.
    let mut latest = vec![NONE; reads.ranks.len()];
    let mut pasts = Vec::new();
    let mut candidates = Vec::new();
    for of_block in all_writes.chunk_by(|one, other| one.block == other.block) {
        let first = of_block.iter().map(|write| write.rank).min().unwrap_or(0);
        let last = of_block
            .iter()
            .map(|write| last_readers[write.key as usize])
            .fold(first, u32::max);
        clocks.compute(of_block[0].block, first as usize..last as usize + 1);
        for of_key in of_block.chunk_by(|one, other| one.key == other.key) {
            let key = of_key[0].key;
            let start = reads.starts[key as usize];
            let mut next = 0;
            let reads = &reads.ranks[start..reads.starts[key as usize + 1]];
            pasts.clear();
            pasts.extend(reads.iter().map(|(_, reader)| clocks.past(*reader)));
            for of_version in reads.chunk_by(|one, other| one.0 == other.0) {
                let writer = of_version[0].0;
                let latest = &mut latest[start + next];
                let pasts = &pasts[next..next + of_version.len()];
                next += of_version.len();
                let mut seen = ChainClock::EMPTY;
                let mut implied = ChainClock::EMPTY;
                for past in pasts {
                    seen.join(past);
                }
                last_seen(of_key, &seen, &mut candidates);
                if candidates.is_empty() {
                    continue;
                }
                for clock in [writer, *latest]
                    .iter()
                    .filter_map(|rank| clocks.by_rank.get(*rank as usize))
                {
                    implied.join(clock);
                }
                candidates.sort_unstable_by_key(|write| write.rank);
                while let Some(ChainWrite { place, rank, .. }) = candidates.pop() {
                    let has_it = |clock: &ChainClock| {
                        clock.0[place.chain as usize % LANES] >= place.position
                    };
                    if !has_it(&implied)
                        && let Some(at) = pasts.iter().position(has_it)
                    {
                        implied.join(&clocks.by_rank[rank as usize]);
                        *latest = if *latest == NONE {
                            rank
                        } else {
                            rank.max(*latest)
                        };
                        force(
                            transaction(rank),
                            transaction(of_version[at].1),
                            (key, transaction(writer)),
                        );
                    }
                }
            }
        }
    }
}
