//! Chain clocks: an upper bound on what happened before each operation, cheap to compute.
//!
//! A chain clock is a vector clock with an entry for each chain of operations, where a chain is
//! totally ordered (Mattern 1989; Agarwal, Garg 2005). Here a chain consists of clients that each
//! do one thing at a time. A client that begins at a node where another client has ended continues
//! that client's chain, as if it knew all that the other knew. So there are only as many chains as
//! there are concurrent clients, however many come and go.
//!
//! The price is that a clock may include more than what happened before. A read that holds
//! everything in its clock therefore holds all that happened before it. A read that lacks some of
//! it may still be correct; then the exact relation has to be computed (`happens_before.rs`).
//!
//! One answer is exact: whether any write of the operation's own key happened before it.
//!
//! O(n × chains) for n operations, with up to [`MAX_CHAINS`] chains.

use fixedbitset::FixedBitSet;

use super::writes_of_origins;
use crate::{
    history::{OpId, Operation, Status, TimeNs},
    index::{Index, number},
    siblings::provenance::{OpKind, Provenance, ValueOrigin},
    sorting::Order,
};

/// With more concurrent clients, computing the exact relation is cheaper.
const MAX_CHAINS: usize = 32;

/// The length of a clock is a multiple of this.
const ROW: usize = 4;

/// The maximum size of all sets of keys together, in words.
const MAX_KEY_SET_WORDS: usize = 1 << 22;

/// An upper bound on what happened before each operation of a history.
pub(crate) struct ChainClocks {
    /// The chain of each client; `None` for a client with a single operation, which nothing
    /// follows.
    of_clients: Vec<Option<Index>>,
    /// The number of entries of a clock.
    width: usize,
    /// The clock of each operation, by its place: how many acknowledged operations of each chain
    /// its client knows, when a write is invoked or when a read has completed.
    rows: Vec<u32>,
    /// The position of each acknowledged operation in its chain, by its place. A write without a
    /// position is known only to clients that have read it.
    positions: Vec<Option<Index>>,
    /// For each write without a position and each chain that returned it: the write, the chain, and
    /// the position of the first read there that returned it.
    first_reads: Vec<(u32, u32, u32)>,
    /// A bit for each operation, by its place: whether a write of its key happened before it.
    have_past: FixedBitSet,
}

/// What a client knows once a read of it has completed.
pub(crate) struct KnownPast<'c> {
    clocks: &'c ChainClocks,
    row: &'c [u32],
}

impl ChainClocks {
    /// `None` if a client does several things at once, if there are too many chains, or if a read
    /// returned a write that was invoked only at that instant.
    pub(crate) fn of(provenance: &Provenance<'_>) -> Option<Self> {
        let mut sweep = Sweep::new(provenance)?;
        for (op, operation, origins) in provenance.with_origins() {
            sweep.invoke(op, operation, origins)?;
        }
        for chain in 0..sweep.chains.len() {
            sweep.finish(chain, TimeNs::MAX)?;
        }
        for read in std::mem::take(&mut sweep.alone) {
            sweep.finish_alone(&read)?;
        }
        let mut clocks = sweep.clocks;
        clocks.first_reads.sort_unstable();
        let by_chain = |first_read: &mut (u32, u32, u32)| (first_read.0, first_read.1);
        clocks.first_reads.dedup_by_key(by_chain);
        Some(clocks)
    }

    /// True when a write of the operation's key happened before it. This is exact.
    pub(crate) fn has_past(&self, place: usize) -> bool {
        self.have_past.contains(place)
    }

    /// What the client knows when a read has completed.
    pub(crate) fn known_after(&self, read: usize) -> KnownPast<'_> {
        KnownPast {
            clocks: self,
            row: &self.rows[read * self.width..][..self.width],
        }
    }
}

impl KnownPast<'_> {
    /// False when a write, given by its place and its client, certainly did not happen before.
    pub(crate) fn may_hold(&self, write: usize, client: u32) -> bool {
        let clocks = self.clocks;
        let holds = |chain: u32, position: u32| self.row[chain as usize] > position;
        if let Some(position) = clocks.positions[write] {
            let chain = clocks.of_clients[client as usize];
            return chain.is_none_or(|chain| holds(chain.number(), position.number()));
        }
        let write = number(write);
        let first = clocks
            .first_reads
            .partition_point(|first_read| first_read.0 < write);
        let own = clocks.first_reads[first..].iter();
        own.take_while(|first_read| first_read.0 == write)
            .any(|&(_, chain, position)| holds(chain, position))
    }
}

/// The sweep through all operations.
struct Sweep<'p, 'h> {
    provenance: &'p Provenance<'h>,
    clocks: ChainClocks,
    chains: Vec<Chain<'p>>,
    /// The reads of clients with a single operation.
    alone: Vec<Open<'p>>,
    keys: KeySets,
    /// For each write the set of keys of which its client knew a write.
    keys_of_writes: Vec<Option<Index>>,
}

/// The present state of a chain.
struct Chain<'p> {
    client: Option<u32>,
    /// What its current client knows; of its own chain, all completed acknowledged operations.
    knows: ClientClock,
    open: Option<Open<'p>>,
}

/// What a client knows: its clock, and the keys of which it knows a write.
struct ClientClock {
    row: Vec<u32>,
    /// The number of the set of keys of which it knows a write.
    keys: u32,
}

/// An acknowledged operation of a chain, kept until the chain's next operation begins.
struct Open<'p> {
    place: usize,
    key: u32,
    over: TimeNs,
    is_write: bool,
    origins: &'p [ValueOrigin],
}

impl<'p, 'h> Sweep<'p, 'h> {
    fn new(provenance: &'p Provenance<'h>) -> Option<Self> {
        let many = provenance.history.operations.len();
        let (of_clients, chains) = chains_of(provenance);
        if chains > MAX_CHAINS {
            return None;
        }
        let width = chains.next_multiple_of(ROW);
        let chain = || Chain {
            client: None,
            knows: ClientClock::nothing(width),
            open: None,
        };
        Some(Self {
            provenance,
            clocks: ChainClocks {
                of_clients,
                width,
                rows: vec![0; many * width],
                positions: vec![None; many],
                first_reads: Vec::new(),
                have_past: FixedBitSet::with_capacity(many),
            },
            chains: (0..chains).map(|_| chain()).collect(),
            alone: Vec::new(),
            keys: KeySets::of(provenance.history.keys.len()),
            keys_of_writes: vec![None; many],
        })
    }

    fn invoke(
        &mut self,
        op: OpId,
        operation: &Operation,
        origins: &'p [ValueOrigin],
    ) -> Option<()> {
        let kind = OpKind::of(operation);
        if kind == OpKind::Nothing {
            return Some(());
        }
        let place = self.provenance.place(op);
        let open = (operation.status == Status::Ok).then(|| Open {
            place,
            key: operation.key,
            over: operation.completed.unwrap_or(TimeNs::MAX),
            is_write: kind == OpKind::Write,
            origins,
        });
        let Some(at) = self.clocks.of_clients[operation.client as usize] else {
            if kind == OpKind::Write {
                self.keys_of_writes[op.at()] = Some(Index::new(KeySets::NOTHING));
            } else {
                self.alone.extend(open);
            }
            return Some(());
        };
        let at = at.at();
        self.finish(at, operation.invoked)?;
        let chain = &mut self.chains[at];
        if chain.client != Some(operation.client) {
            chain.client = Some(operation.client);
            chain.knows.keys = KeySets::NOTHING;
        }
        if self.keys.holds(chain.knows.keys, operation.key) {
            self.clocks.have_past.insert(place);
        }
        if kind == OpKind::Write {
            self.keys_of_writes[op.at()] = Some(Index::new(chain.knows.keys));
            self.clocks.keep(place, &chain.knows.row);
        }
        if open.is_some() {
            self.clocks.positions[place] = Some(Index::new(chain.knows.row[at]));
        }
        chain.open = open;
        Some(())
    }

    /// Finishes the open operation of a chain, before the chain's next operation is invoked.
    fn finish(&mut self, at: usize, now: TimeNs) -> Option<()> {
        let Some(open) = self.chains[at].open.take() else {
            return Some(());
        };
        if open.over > now {
            return None;
        }
        let mut knows = std::mem::replace(&mut self.chains[at].knows, ClientClock::nothing(0));
        let position = knows.row[at];
        if open.is_write {
            knows.keys = self.keys.with(knows.keys, open.key)?;
        } else {
            self.learn(&open, &mut knows, Some((number(at), position)))?;
        }
        knows.row[at] = position + 1;
        self.chains[at].knows = knows;
        Some(())
    }

    /// Finishes the only operation of a client.
    fn finish_alone(&mut self, read: &Open<'p>) -> Option<()> {
        let mut knows = ClientClock::nothing(self.clocks.width);
        self.learn(read, &mut knows, None)
    }

    /// Adds to what a client knows the writes that a read returned, and what happened before them.
    /// If the read has a position in a chain, other clients may come to know of it.
    fn learn(
        &mut self,
        read: &Open<'p>,
        knows: &mut ClientClock,
        position: Option<(u32, u32)>,
    ) -> Option<()> {
        for write in writes_of_origins(read.origins) {
            let keys = self.keys_of_writes[write.at()]?;
            let keys = self.keys.union(knows.keys, keys.number())?;
            knows.keys = self.keys.with(keys, read.key)?;
            let place = self.provenance.place(write);
            for (own, known) in knows.row.iter_mut().zip(self.clocks.row(place)) {
                *own = (*own).max(*known);
            }
            let client = self.provenance.history.operations[write.at()].client as usize;
            if let Some(known) = self.clocks.positions[place] {
                if let Some(chain) = self.clocks.of_clients[client] {
                    let own = &mut knows.row[chain.at()];
                    *own = (*own).max(known.number() + 1);
                }
            } else {
                let first_read = position.map(|(chain, at)| (number(place), chain, at));
                self.clocks.first_reads.extend(first_read);
            }
        }
        self.clocks.keep(read.place, &knows.row);
        Some(())
    }
}

impl ClientClock {
    fn nothing(width: usize) -> Self {
        Self {
            row: vec![0; width],
            keys: KeySets::NOTHING,
        }
    }
}

impl ChainClocks {
    fn row(&self, place: usize) -> &[u32] {
        &self.rows[place * self.width..][..self.width]
    }

    fn keep(&mut self, place: usize, row: &[u32]) {
        self.rows[place * self.width..][..self.width].copy_from_slice(row);
    }
}

/// The chain of each client, and the number of chains. A client continues the first chain at its
/// node whose client has ended; if there is none, it begins a new chain.
fn chains_of(provenance: &Provenance<'_>) -> (Vec<Option<Index>>, usize) {
    let operations = &provenance.history.operations;
    let mut clients: Vec<(usize, (OpId, OpId))> = provenance.spans().collect();
    clients.retain(|(_, (first, last))| first != last);
    clients.order_by_key(|(_, (first, _))| *first);
    let mut of_clients = vec![None; provenance.history.clients.len()];
    // The node of each chain, and the last operation of its client.
    let mut chains: Vec<(u32, OpId)> = Vec::new();
    for (client, (first, last)) in clients {
        let begins = &operations[first.at()];
        let is_free = |&(node, last): &(u32, OpId)| {
            let ends = &operations[last.at()];
            let is_over = ends.status != Status::Ok || ends.completed <= Some(begins.invoked);
            node == begins.node && last < first && is_over
        };
        let free = chains.iter().position(is_free);
        let chain = free.unwrap_or(chains.len());
        if free.is_none() {
            chains.push((begins.node, last));
        }
        chains[chain].1 = last;
        of_clients[client] = Some(Index::new(number(chain)));
    }
    (of_clients, chains.len())
}

/// Sets of keys. Each is stored once and has a number.
struct KeySets {
    keys: usize,
    /// The number of words of a set.
    width: usize,
    words: Vec<u64>,
}

impl KeySets {
    const NOTHING: u32 = 0;
    const ALL: u32 = 1;

    fn of(keys: usize) -> Self {
        let width = keys.div_ceil(64).max(1);
        let mut words = vec![0; 2 * width];
        for key in 0..keys {
            words[width + key / 64] |= 1 << (key % 64);
        }
        Self { keys, width, words }
    }

    fn set(&self, set: u32) -> &[u64] {
        &self.words[set as usize * self.width..][..self.width]
    }

    fn holds(&self, set: u32, key: u32) -> bool {
        set == Self::ALL || self.set(set)[key as usize / 64] >> (key % 64) & 1 == 1
    }

    fn with(&mut self, set: u32, key: u32) -> Option<u32> {
        if self.holds(set, key) {
            return Some(set);
        }
        let mut words = self.set(set).to_vec();
        words[key as usize / 64] |= 1 << (key % 64);
        self.take_up(&words)
    }

    fn union(&mut self, set: u32, other: u32) -> Option<u32> {
        if set == other || set == Self::ALL || other == Self::NOTHING {
            return Some(set);
        }
        if other == Self::ALL {
            return Some(other);
        }
        let both = self.set(set).iter().zip(self.set(other));
        let words: Vec<_> = both.map(|(one, other)| one | other).collect();
        if words == self.set(set) {
            return Some(set);
        }
        self.take_up(&words)
    }

    /// Stores a set and returns its number. `None` when the sets take too much space.
    fn take_up(&mut self, words: &[u64]) -> Option<u32> {
        let held: u32 = words.iter().map(|word| word.count_ones()).sum();
        if held as usize == self.keys {
            return Some(Self::ALL);
        }
        if self.words.len() > MAX_KEY_SET_WORDS {
            return None;
        }
        self.words.extend_from_slice(words);
        Some(number(self.words.len() / self.width - 1))
    }
}
