//! Happens-before over all keys: what each operation's client knew when it invoked the operation.
//!
//! `hb` is the transitive closure of program order (an acknowledged operation had completed when
//! its client invoked another) and visibility (a read returned a write). A client's knowledge is a
//! row that counts, for every client, the acknowledged operations that happened before: a vector
//! clock of the history, not of the store. Rows are computed in one sweep by time
//! (`happens_before/sweep.rs`), since program order and visibility both lead forward in time.
//! Within one instant, an answer waits for the writes that it returned. So `hb` is acyclic wherever
//! every returned value was written before. Reads that would have to wait for themselves are listed
//! in [`circular`](HappensBefore::circular).
//!
//! Rows are not stored. For each operation only a difference is stored: what its client has learnt
//! about the key since its previous operation on that key (`happens_before/deltas.rs`).
//!
//! Most healthy histories need no rows: [`ChainClocks`] give an upper bound that is cheaper and
//! suffices.
//!
//! A context that another client obtained adds nothing to `hb`: it says what a write supersedes on
//! its own key, not what its writer has seen. Reads with values out of thin air or duplicates add
//! nothing either.
//!
//! Cost: O(n log n) for n operations, and one step
//!
//! - for each write of the key that an operation's client has learnt of since its previous
//!   operation on the key, which is also the space;
//! - for each operation, and each client that has acknowledged writes of the key unknown to the
//!   operation's client;
//! - for each returned write and each 256 clients; where the knowledge of any of 16 clients
//!   differs, 16 (`happens_before/rows.rs`).
//!
//! Clients that have ended, and whose writes are known, cost nothing more. Sources: Lamport 1978;
//! Mattern 1989; Ahamad, Neiger, Burns, Kohli, Hutto 1995 (causal memory).

pub(crate) mod bounds;
mod chain_clocks;
mod deltas;
mod rows;
mod sweep;

use std::{collections::VecDeque, sync::OnceLock};

use crate::{
    history::OpId,
    index::typed_index,
    siblings::provenance::{OpKind, OpRecord, Provenance, ValueOrigin},
};

pub(crate) use chain_clocks::ChainClocks;
pub(crate) use deltas::KeyDeltas;
use sweep::Sweep;

typed_index! {
    /// The position of an acknowledged operation among those of its client, by completion.
    Position
}

/// Up to this many siblings are compared pairwise.
const FEW: usize = 8;

/// What happened before the operations of a history: an upper bound, and the exact relation, which
/// is computed only when needed.
pub(crate) struct Causes<'p, 'h> {
    provenance: &'p Provenance<'h>,
    chain_clocks: Option<ChainClocks>,
    exactly: OnceLock<Option<HappensBefore>>,
}

impl<'p, 'h> Causes<'p, 'h> {
    /// Prepares the upper bound.
    pub(crate) fn of(provenance: &'p Provenance<'h>) -> Self {
        Self {
            provenance,
            chain_clocks: ChainClocks::of(provenance),
            exactly: OnceLock::new(),
        }
    }

    /// The upper bound, if the history has one.
    pub(crate) fn chain_clocks(&self) -> Option<&ChainClocks> {
        self.chain_clocks.as_ref()
    }

    /// The exact relation. `None` when there are too many clients and operations to store it.
    pub(crate) fn exactly(&self) -> Option<&HappensBefore> {
        let exactly = || HappensBefore::of(self.provenance);
        self.exactly.get_or_init(exactly).as_ref()
    }

    /// True when the exact relation was needed, but there are too many clients and operations.
    pub(crate) fn are_too_many(&self) -> bool {
        matches!(self.exactly.get(), Some(None))
    }
}

/// The exact happens-before relation of a history.
pub(crate) struct HappensBefore {
    positions: Vec<Option<Position>>,
    /// The position after all acknowledged operations of its own client that happened before each
    /// operation that can matter.
    own: Vec<Option<Position>>,
    /// Reads that returned a write which happened after them, each with that write.
    circular: Vec<(OpId, OpId)>,
    /// For each key what the clients of its operations learnt about it, operation by operation.
    deltas: Vec<KeyDeltas>,
}

impl HappensBefore {
    /// `None` when there are too many clients and operations to store the relation.
    pub(crate) fn of(provenance: &Provenance<'_>) -> Option<Self> {
        Sweep::new(provenance).run()
    }

    /// How many acknowledged operations of its own client happened before an operation was invoked.
    fn known(&self, op: OpId) -> u32 {
        self.own[op.at()].map_or(0, Position::number)
    }

    /// What the clients of a key's operations learnt about the key, operation by operation.
    pub(crate) fn deltas(&self, key: u32) -> &KeyDeltas {
        &self.deltas[key as usize]
    }

    /// The position of an acknowledged operation among those of its client, by completion.
    pub(crate) fn position(&self, op: OpId) -> Option<u32> {
        self.positions[op.at()].map(Position::number)
    }

    /// Reads that returned a write which happened after them, each with that write.
    pub(crate) fn circular(&self) -> &[(OpId, OpId)] {
        &self.circular
    }

    /// True when counting its client's operations suffices to say who knows this write: it is
    /// acknowledged, and its client did nothing else meanwhile.
    pub(crate) fn is_plain(&self, write: OpId) -> bool {
        self.position(write) == Some(self.known(write))
    }

    /// A shortest chain of operations from a cause to `effect`. Each operation happened before the
    /// next: it was acknowledged to the next one's client before that was invoked, or the next one
    /// returned it. What `effect` itself returned is at distance zero, since it belongs to the
    /// evidence anyway.
    pub(crate) fn chain(
        &self,
        provenance: &Provenance<'_>,
        is_cause: impl Fn(OpId) -> bool,
        effect: OpId,
    ) -> Option<Vec<OpId>> {
        let history = provenance.history;
        let mut by_client: Vec<Vec<(u32, OpId)>> = vec![Vec::new(); history.clients.len()];
        for (op, operation) in history.numbered() {
            if let Some(position) = self.position(op) {
                by_client[operation.client as usize].push((position, op));
            }
        }
        for own in &mut by_client {
            own.sort_unstable();
        }
        let mut taken = vec![0; history.clients.len()];
        let mut next: Vec<Option<OpId>> = vec![None; history.operations.len()];
        let mut queue = VecDeque::from([effect]);
        for write in returned(provenance, effect) {
            next[write.at()] = Some(effect);
            queue.push_back(write);
        }
        while let Some(op) = queue.pop_front() {
            if op != effect && is_cause(op) {
                let chain = std::iter::successors(Some(op), |op| next[op.at()]);
                return Some(chain.collect());
            }
            let mut reach = |earlier: OpId| {
                if earlier != effect && next[earlier.at()].is_none() {
                    next[earlier.at()] = Some(op);
                    queue.push_back(earlier);
                }
            };
            if op != effect {
                returned(provenance, op).for_each(&mut reach);
            }
            let client = history.operations[op.at()].client as usize;
            let known = self.known(op) as usize;
            for (_, earlier) in by_client[client].iter().take(known).skip(taken[client]) {
                reach(*earlier);
            }
            taken[client] = taken[client].max(known);
        }
        None
    }
}

/// The writes that a read returned, in the order of their invocation; none if the answer has a
/// value out of thin air or a duplicate.
pub(crate) fn returned<'p>(
    provenance: &'p Provenance<'_>,
    read: OpId,
) -> impl Iterator<Item = OpId> + 'p {
    let mut writes: Vec<_> = writes_in_answer(provenance, provenance.record(read)).collect();
    writes.sort_unstable();
    writes.into_iter()
}

/// The writes that a read returned, in the order of its answer; none if the answer has a value out
/// of thin air or a duplicate.
fn writes_in_answer<'p>(
    provenance: &'p Provenance<'_>,
    read: &OpRecord,
) -> impl Iterator<Item = OpId> + 'p {
    writes_of_origins(if read.kind == OpKind::Read {
        provenance.origins_of(read)
    } else {
        &[]
    })
}

/// The writes in an answer; none if it has a value out of thin air or a duplicate.
fn writes_of_origins(origins: &[ValueOrigin]) -> impl Iterator<Item = OpId> {
    let write = |origin: &ValueOrigin| match origin {
        ValueOrigin::Write(write) => Some(*write),
        ValueOrigin::ThinAir(_) => None,
    };
    let is_sound = match origins {
        few if few.len() <= FEW => {
            let mut each = few.iter().enumerate();
            each.all(|(at, one)| write(one).is_some() && !few[..at].contains(one))
        }
        many => {
            let mut writes: Vec<_> = many.iter().filter_map(write).collect();
            writes.sort_unstable();
            writes.dedup();
            writes.len() == many.len()
        }
    };
    let sound = if is_sound { origins } else { &[] };
    sound.iter().filter_map(write)
}
