//! Computes happens-before in one sweep by time through all operations.
//!
//! Rows exist only for clients, and for writes until the last read has returned them. Only what
//! each operation's client newly learnt is stored permanently.

use std::{cmp::Reverse, collections::BinaryHeap};

use super::{
    HappensBefore, Position,
    deltas::{ClientOperation, KeyLog},
    returned,
    rows::KnowledgeRow,
    writes_in_answer,
};
use crate::{
    history::{OpId, Operation, Status, TimeNs},
    index::{Index, number},
    siblings::provenance::{OpKind, OpRecord, Provenance},
};

/// The most numbers that are stored permanently, of four bytes each.
const MAX_STORED_NUMBERS: usize = 1 << 28;

/// The most pieces of rows that may exist, of 64 bytes each.
const MAX_ROW_PIECES: f64 = 1e7;

/// The number of pieces that are allocated between two counts of all pieces.
const PIECES_BETWEEN: usize = 1 << 22;

/// The most entries that may be visited: about a minute's work.
const MAX_WORK: usize = 1 << 34;

/// The number of operations whose records are loaded together, ahead of their use.
const AHEAD: u32 = 64;

/// The invocation or the completion of an operation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct SweepEvent {
    op: OpId,
    is_completion: bool,
}

/// What a client knows.
#[derive(Default)]
struct ClientKnowledge {
    /// How many of its own operations it knows.
    own: u32,
    /// How many operations of every other client it knows, and how many of its own the others knew.
    others: KnowledgeRow,
}

/// What a client learns when a read returns a write to it: all that the write's client knew at its
/// invocation, and the write itself if counting that client's operations can express it. Kept until
/// the write has been returned `times` more times.
struct Snapshot {
    row: KnowledgeRow,
    times: u32,
}

pub(super) struct Sweep<'p, 'h> {
    provenance: &'p Provenance<'h>,
    operations: &'h [Operation],
    positions: Vec<Option<Position>>,
    /// For each operation that was invoked, the position after those of its own operations that its
    /// client knew then.
    own: Vec<Option<Position>>,
    /// The number of each client that has appeared, in the order in which they appear.
    numbers: Vec<Option<Index>>,
    clients: Vec<ClientKnowledge>,
    /// How often each write will be returned after its invocation.
    returns: Vec<u32>,
    snapshots: Vec<Option<Snapshot>>,
    /// The snapshot of each write that was invoked and will be returned.
    snapshots_of: Vec<Option<Index>>,
    /// The places of snapshots that are no longer needed.
    free: Vec<Index>,
    keys: Vec<KeyLog>,
    circular: Vec<(OpId, OpId)>,
    /// How many entries have been visited.
    work: usize,
    /// How many pieces have been allocated since the last count.
    made: usize,
    is_too_large: bool,
}

impl<'p, 'h> Sweep<'p, 'h> {
    pub(super) fn new(provenance: &'p Provenance<'h>) -> Self {
        let history = provenance.history;
        let mut keys = Vec::new();
        keys.resize_with(history.keys.len(), KeyLog::default);
        Self {
            provenance,
            operations: &history.operations,
            positions: positions(provenance),
            own: vec![None; history.operations.len()],
            numbers: vec![None; history.clients.len()],
            clients: Vec::new(),
            returns: returns(provenance),
            snapshots: Vec::new(),
            snapshots_of: vec![None; history.operations.len()],
            free: Vec::new(),
            keys,
            circular: Vec::new(),
            work: 0,
            made: 0,
            is_too_large: false,
        }
    }

    /// Runs the sweep. `None` when there are too many clients and operations to store the result.
    pub(super) fn run(mut self) -> Option<HappensBefore> {
        let mut pending: BinaryHeap<Reverse<(TimeNs, OpId)>> = BinaryHeap::new();
        let mut instant = Vec::new();
        let mut invocations = Invocations::new(self.provenance).peekable();
        loop {
            let invoked = invocations.peek().map(|(_, record)| record.invoked);
            let completed = pending.peek().map(|Reverse((time, _))| *time);
            let Some(now) = invoked.into_iter().chain(completed).min() else {
                break;
            };
            while let Some((op, record)) = invocations.next_if(|(_, record)| record.invoked == now)
            {
                let is_completion = false;
                instant.push(SweepEvent { op, is_completion });
                if self.positions[op.at()].is_some() {
                    pending.push(Reverse((record.over, op)));
                }
            }
            while let Some(&Reverse((time, op))) = pending.peek()
                && time == now
            {
                let is_completion = true;
                instant.push(SweepEvent { op, is_completion });
                pending.pop();
            }
            self.settle_instant(&mut instant);
            if self.is_too_large {
                return None;
            }
        }
        Some(HappensBefore {
            positions: self.positions,
            own: self.own,
            circular: self.circular,
            deltas: self.keys.into_iter().map(|key| key.deltas).collect(),
        })
    }

    /// Settles the events of one instant, each answer after the writes that it returned.
    fn settle_instant(&mut self, waiting: &mut Vec<SweepEvent>) {
        if let &mut [event] = &mut waiting[..]
            && self.is_ready(event)
        {
            waiting.clear();
            return self.settle(event);
        }
        waiting.sort_unstable();
        while !waiting.is_empty() {
            let before = waiting.len();
            let mut blocked = Vec::new();
            waiting.retain(|event| {
                let client = self.operations[event.op.at()].client;
                let ready = !blocked.contains(&client) && self.is_ready(*event);
                if ready {
                    self.settle(*event);
                } else {
                    blocked.push(client);
                }
                !ready
            });
            if waiting.len() == before {
                let read = waiting.remove(0);
                let late = returned(self.provenance, read.op)
                    .filter(|write| !self.is_invoked(*write))
                    .map(|write| (read.op, write));
                self.circular.extend(late.collect::<Vec<_>>());
                self.settle(read);
            }
        }
    }

    /// True when every write that an answer returned has been invoked.
    fn is_ready(&self, event: SweepEvent) -> bool {
        !event.is_completion
            || writes_in_answer(self.provenance, self.provenance.record(event.op))
                .all(|write| self.is_invoked(write))
    }

    fn is_invoked(&self, write: OpId) -> bool {
        self.own[write.at()].is_some()
    }

    fn settle(&mut self, event: SweepEvent) {
        let client = self.number(self.operations[event.op.at()].client);
        let step = ClientOperation {
            op: event.op,
            record: self.provenance.record(event.op),
            client,
        };
        if event.is_completion {
            self.complete(&step);
        } else {
            self.invoke(&step);
        }
    }

    fn invoke(&mut self, step: &ClientOperation<'_>) {
        let op = step.op.at();
        let client = &self.clients[step.client as usize];
        let own = client.own;
        self.own[op] = Some(Position::of_number(own));
        let knows_others = !client.others.is_empty();
        let known = |of: u32| {
            if of == step.client {
                own
            } else {
                client.others.at(of)
            }
        };
        let key = &mut self.keys[self.operations[op].key as usize];
        let kept = key.kept();
        self.work += key.visit(step, known, knows_others);
        self.work += (key.kept() - kept) * (MAX_WORK / MAX_STORED_NUMBERS);
        self.is_too_large |= self.work > MAX_WORK;
        if step.record.kind != OpKind::Write {
            return;
        }
        let position = self.positions[op].map(Position::number);
        let is_plain = position == Some(own);
        if let Some(position) = position {
            key.add(step, position, is_plain);
        }
        let times = self.returns[op];
        if times > 0 {
            let mut row = client.others.clone();
            self.made += row.learn(step.client, own + u32::from(is_plain));
            let at = self.free.pop().unwrap_or_else(|| {
                self.snapshots.push(None);
                Index::new(number(self.snapshots.len() - 1))
            });
            self.snapshots[at.at()] = Some(Snapshot { row, times });
            self.snapshots_of[op] = Some(at);
        }
    }

    fn complete(&mut self, step: &ClientOperation<'_>) {
        let Some(position) = self.positions[step.op.at()].map(Position::number) else {
            return;
        };
        let mut all_plain = true;
        for write in writes_in_answer(self.provenance, step.record) {
            all_plain &= self.learn(step.client, write);
        }
        if !all_plain {
            let key = self.operations[step.op.at()].key as usize;
            self.keys[key].add(step, position, false);
        }
        let own = &mut self.clients[step.client as usize].own;
        *own = (*own).max(position + 1);
        if self.made > PIECES_BETWEEN {
            self.made = 0;
            let snapshots = self.snapshots.iter().flatten().map(|kept| &kept.row);
            let rows = self.clients.iter().map(|client| &client.others);
            let pieces: f64 = rows.chain(snapshots).map(KnowledgeRow::pieces).sum();
            self.is_too_large |= pieces > MAX_ROW_PIECES;
        }
    }

    /// Adds a returned write, and what happened before it, to what a client knows. False when
    /// counting the operations of the write's client cannot express that the write is known.
    fn learn(&mut self, client: u32, write: OpId) -> bool {
        if !self.is_invoked(write) {
            self.returns[write.at()] -= 1;
            return false;
        }
        let learner = &mut self.clients[client as usize];
        if let Some(at) = self.snapshots_of[write.at()]
            && let Some(snapshot) = &mut self.snapshots[at.at()]
        {
            self.made += learner.others.learn_row(&snapshot.row);
            snapshot.times -= 1;
            if snapshot.times == 0 {
                self.snapshots[at.at()] = None;
                self.snapshots_of[write.at()] = None;
                self.free.push(at);
            }
        }
        learner.own = learner.own.max(learner.others.at(client));
        self.positions[write.at()] == self.own[write.at()]
    }

    /// The number of a client, which is assigned at its first operation.
    fn number(&mut self, client: u32) -> u32 {
        let at = self.numbers[client as usize].get_or_insert_with(|| {
            self.clients.push(ClientKnowledge::default());
            Index::new(number(self.clients.len() - 1))
        });
        at.number()
    }
}

/// The operations that can matter, in the order of invocation.
///
/// Their records are stored by key, so in the order of invocation they are scattered in memory.
/// They are fetched for many operations at once, so that the cache misses overlap.
struct Invocations<'p, 'h> {
    provenance: &'p Provenance<'h>,
    next: u32,
    ahead: std::vec::IntoIter<(OpId, OpRecord)>,
}

impl<'p, 'h> Invocations<'p, 'h> {
    fn new(provenance: &'p Provenance<'h>) -> Self {
        Self {
            provenance,
            next: 0,
            ahead: Vec::new().into_iter(),
        }
    }
}

impl Iterator for Invocations<'_, '_> {
    type Item = (OpId, OpRecord);

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some(next) = self.ahead.next() {
                return Some(next);
            }
            let end = number(self.provenance.history.operations.len());
            if self.next == end {
                return None;
            }
            let ops = self.next..end.min(self.next + AHEAD);
            self.next = ops.end;
            let ops = ops.map(|op| (OpId(op), *self.provenance.record(OpId(op))));
            let ahead: Vec<_> = ops.filter(|(_, op)| op.kind != OpKind::Nothing).collect();
            self.ahead = ahead.into_iter();
        }
    }
}

/// The position of each acknowledged operation among those of its client, by completion.
fn positions(provenance: &Provenance<'_>) -> Vec<Option<Position>> {
    let history = provenance.history;
    let mut positions = vec![None; history.operations.len()];
    let acknowledged = || {
        history.numbered().filter_map(|(op, operation)| {
            let completed = operation.completed?;
            (operation.status == Status::Ok).then_some((operation.client, completed, op))
        })
    };
    // For most clients, operations complete in the order of invocation.
    let mut last = vec![(0, 0); history.clients.len()];
    let mut in_order = vec![true; history.clients.len()];
    for (client, completed, op) in acknowledged() {
        let (time, many) = &mut last[client as usize];
        in_order[client as usize] &= *time <= completed;
        *time = completed;
        positions[op.at()] = Some(Position::of_number(*many));
        *many += 1;
    }
    if in_order.contains(&false) {
        let mut others: Vec<_> = acknowledged()
            .filter(|(client, ..)| !in_order[*client as usize])
            .collect();
        others.sort_unstable();
        for of_client in others.chunk_by(|a, b| a.0 == b.0) {
            for (position, (_, _, op)) in (0..).zip(of_client) {
                positions[op.at()] = Some(Position::of_number(position));
            }
        }
    }
    positions
}

/// How often each write is returned by reads.
fn returns(provenance: &Provenance<'_>) -> Vec<u32> {
    let history = provenance.history;
    let mut returns = vec![0; history.operations.len()];
    for key in 0..number(history.keys.len()) {
        for (_, record) in provenance.operations_of_key(key) {
            for write in writes_in_answer(provenance, record) {
                returns[write.at()] += 1;
            }
        }
    }
    returns
}
