//! Provenance: checks that a history is consistent, and finds the write of each returned value.
//!
//! Both happen before anything is checked. Values are matched by their tag. If a history has no
//! tags, they are matched by the value itself, which then has to be unique for its key.

mod errors;
mod passes;
mod values;

use crate::{
    history::{Action, History, OpId, Operation, Status, TimeNs},
    index::{Index, number, typed_index, typed_number},
    siblings::semantics::Semantics,
    verdict::ThinAir,
};

pub use errors::HistoryError;
use errors::validate;
use fixedbitset::FixedBitSet;
use passes::Passes;
pub(crate) use values::{hash_of, same_value};

typed_index! {
    /// The position of an operation among all operations of its key.
    Place
}

typed_number! {
    /// The number of an operation among the writes, or among the reads, of its key that can matter.
    ///
    /// Both are numbered in the order of invocation. But writes that left no trace come after all
    /// others: they have an unknown outcome, no read returned them, and nothing reported their
    /// version. Replicas seem to lack them, and numbered among the others each would leave a hole in
    /// every set of writes.
    Slot
}

typed_number! {
    /// The number of a client among the clients of a key.
    SessionNumber
}

impl Slot {
    /// The slot as a number, for storage.
    pub(crate) const fn number(self) -> u32 {
        self.0
    }
}

/// The write that a returned value comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ValueOrigin {
    /// The value was written by this operation.
    Write(OpId),
    /// No write explains the value.
    ThinAir(ThinAir),
}

/// A consistent history, with its operations sorted by key and the origin of every returned value.
pub(crate) struct Provenance<'h> {
    pub(crate) history: &'h History,
    pub(crate) semantics: Semantics,
    by_key: Vec<OpId>,
    key_starts: Vec<usize>,
    origins: Vec<ValueOrigin>,
    sources: Vec<OpId>,
    /// The position of each operation among those sorted by key.
    places: Vec<u32>,
    /// For each key the number of writes that left a trace.
    traced: Vec<u32>,
    /// The first and the last operation of each client that has any.
    spans: Vec<Option<(OpId, OpId)>>,
    /// The number of writes with an unknown outcome.
    unknown_writes: u64,
    /// Whether any write that is no delete has a tag.
    pub(crate) has_tags: bool,
    /// When the first final read was invoked.
    final_reads_from: Option<TimeNs>,
    /// Records in the order of `by_key`: the operations of a key are read together, but are far
    /// apart in the history.
    records: Vec<OpRecord>,
}

/// The most frequently used properties of an operation, stored compactly so that they share a cache
/// line.
#[derive(Clone, Copy)]
pub(crate) struct OpRecord {
    pub(crate) invoked: TimeNs,
    /// The time by which it had certainly completed; `TimeNs::MAX` for an unknown outcome.
    pub(crate) over: TimeNs,
    pub(crate) client: u32,
    pub(crate) node: u32,
    pub(crate) session: SessionNumber,
    pub(crate) slot: Slot,
    /// The same client's previous operation on the key, among those that can matter, and its
    /// previous write there.
    pub(crate) previous: Option<Place>,
    pub(crate) previous_write: Option<Place>,
    /// The start and number of the read's origins, or of the write's sources.
    linked: (u32, u32),
    /// The only source of a write, or the only write that a read returned. Most operations have
    /// one, which is thus found without looking elsewhere.
    link: Option<Place>,
    pub(crate) kind: OpKind,
    pub(crate) status: Status,
    /// Whether it is a read after the cluster has settled.
    pub(crate) is_final_read: bool,
    pub(crate) is_tombstone: bool,
}

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum OpKind {
    Write,
    Read,
    /// An operation that failed, or a read that was not answered.
    Nothing,
}

impl OpKind {
    pub(crate) fn of(op: &Operation) -> Self {
        match (&op.action, op.status) {
            (_, Status::Fail) | (Action::Read(_), Status::Info) => Self::Nothing,
            (Action::Write(_), _) => Self::Write,
            (Action::Read(_), _) => Self::Read,
        }
    }
}

impl OpRecord {
    fn of(op: &Operation, linked: LinkRange, link: Option<Place>) -> Self {
        Self {
            invoked: op.invoked,
            over: match op.status {
                Status::Info => TimeNs::MAX,
                _ => op.completed.unwrap_or(TimeNs::MAX),
            },
            client: op.client,
            node: op.node,
            session: SessionNumber::MISSING,
            slot: Slot::MISSING,
            previous: None,
            previous_write: None,
            linked: (number(linked.0), number(linked.1)),
            link,
            kind: OpKind::of(op),
            status: op.status,
            is_final_read: matches!(&op.action, Action::Read(read) if read.last),
            is_tombstone: matches!(&op.action, Action::Write(write) if write.tombstone),
        }
    }

    /// The time by which the operation should have no more effect. An operation that never
    /// completes counts as in progress only at its invocation, since the settling time is meant to
    /// outlast it.
    pub(crate) fn settled_by(&self) -> TimeNs {
        match self.status {
            Status::Info => self.invoked,
            Status::Ok | Status::Fail => self.over,
        }
    }

    /// True when this operation certainly completed before `other` was invoked. Equal times do not
    /// order operations of different clients; operations of one client are then ordered as the
    /// history lists them.
    pub(crate) fn precedes(&self, other: &Self, stands_first: bool) -> bool {
        self.over < other.invoked
            || self.over == other.invoked
                && self.over != TimeNs::MAX
                && self.client == other.client
                && stands_first
    }
}

/// The start and length of a range.
type LinkRange = (usize, usize);

/// The last operation and the last write of a client on a key, and the client's number there.
#[derive(Clone, Copy, Default)]
struct LastOfClient {
    op: Option<Place>,
    write: Option<Place>,
    session: Option<Index>,
}

impl<'h> Provenance<'h> {
    pub(crate) fn of(history: &'h History) -> Result<Self, HistoryError> {
        if history.operations.len() > OpId::MAX_COUNT {
            let operations = history.operations.len();
            return Err(HistoryError::TooLong { operations });
        }
        let mut provenance = Self::empty(history);
        provenance.sort_by_key()?;
        let (mut provenance, traced) = Passes::over(provenance)?;
        provenance.number_by_key(&traced);
        Ok(provenance)
    }

    fn empty(history: &'h History) -> Self {
        let many = history.operations.len();
        let nothing = OpRecord {
            invoked: 0,
            over: 0,
            client: 0,
            node: 0,
            session: SessionNumber::MISSING,
            slot: Slot::MISSING,
            previous: None,
            previous_write: None,
            linked: (0, 0),
            link: None,
            kind: OpKind::Nothing,
            status: Status::Fail,
            is_final_read: false,
            is_tombstone: false,
        };
        Self {
            history,
            semantics: Semantics::of(history),
            by_key: vec![OpId(0); many],
            key_starts: vec![0; history.keys.len() + 1],
            origins: Vec::with_capacity(many),
            sources: Vec::with_capacity(many),
            places: Vec::with_capacity(many),
            traced: vec![0; history.keys.len()],
            spans: vec![None; history.clients.len()],
            unknown_writes: 0,
            has_tags: false,
            final_reads_from: None,
            records: vec![nothing; many],
        }
    }

    /// Finds the place of each key's operations.
    fn sort_by_key(&mut self) -> Result<(), HistoryError> {
        let history = self.history;
        let mut now = 0;
        for (id, op) in history.numbered() {
            validate(history, id, op, now)?;
            now = op.invoked;
            self.spans[op.client as usize].get_or_insert((id, id)).1 = id;
            self.key_starts[op.key as usize + 1] += 1;
            self.unknown_writes += u64::from(op.is_write() && op.status == Status::Info);
        }
        for key in 0..history.keys.len() {
            self.key_starts[key + 1] += self.key_starts[key];
        }
        Ok(())
    }

    /// Numbers the operations that can matter and the clients of each key, and finds each
    /// operation's predecessors by the same client. `traced` are the writes that left a trace.
    fn number_by_key(&mut self, traced: &FixedBitSet) {
        let mut last_of_client = vec![LastOfClient::default(); self.history.clients.len()];
        for key in 0..self.history.keys.len() {
            let range = self.key_starts[key]..self.key_starts[key + 1];
            let ids = &self.by_key[range.clone()];
            let records = &mut self.records[range];
            let many = number(ids.iter().filter(|id| traced.contains(id.at())).count());
            self.traced[key] = many;
            let mut first = 0;
            let mut last = many;
            let mut reads = 0;
            let mut sessions = 0;
            let matter = |op: &&mut OpRecord| op.kind != OpKind::Nothing;
            let places = (0..).map(Place::of_number).zip(ids);
            for ((place, &id), op) in places.zip(records.iter_mut()).filter(|(_, op)| matter(op)) {
                let next = match op.kind {
                    OpKind::Write if traced.contains(id.at()) => &mut first,
                    OpKind::Write => &mut last,
                    OpKind::Read | OpKind::Nothing => &mut reads,
                };
                op.slot = Slot(*next);
                *next += 1;
                let last = &mut last_of_client[op.client as usize];
                let session = *last.session.get_or_insert_with(|| {
                    sessions += 1;
                    Index::new(sessions - 1)
                });
                (op.previous, op.previous_write) = (last.op, last.write);
                op.session = SessionNumber(session.number());
                last.op = Some(place);
                if op.kind == OpKind::Write {
                    last.write = last.op;
                }
            }
            for op in records {
                last_of_client[op.client as usize] = LastOfClient::default();
            }
        }
    }

    /// The compact record of an operation.
    pub(crate) fn record(&self, op: OpId) -> &OpRecord {
        &self.records[self.place(op)]
    }

    /// The position of an operation among those sorted by key.
    pub(crate) fn place(&self, op: OpId) -> usize {
        self.places[op.at()] as usize
    }

    /// The position of a key's first operation among those sorted by key.
    pub(crate) fn first_place(&self, key: u32) -> usize {
        self.key_starts[key as usize]
    }

    /// The first and the last operation of each client that has any, with the client's number.
    pub(crate) fn spans(&self) -> impl Iterator<Item = (usize, (OpId, OpId))> {
        let spans = self.spans.iter().enumerate();
        spans.filter_map(|(client, span)| Some((client, (*span)?)))
    }

    /// Whether there are final reads, and all were invoked after this time.
    pub(crate) fn is_before_final_reads(&self, time: TimeNs) -> bool {
        self.final_reads_from.is_some_and(|from| time < from)
    }

    /// The number of writes with an unknown outcome.
    pub(crate) fn unknown_writes(&self) -> u64 {
        self.unknown_writes
    }

    /// All operations in the order of invocation, with the origins of the siblings that they
    /// returned.
    pub(crate) fn with_origins(
        &self,
    ) -> impl Iterator<Item = (OpId, &'h Operation, &[ValueOrigin])> {
        let mut others = &self.origins[..];
        self.history.numbered().map(move |(id, op)| {
            let many = match &op.action {
                Action::Read(read) if op.status == Status::Ok => read.siblings.len(),
                _ => 0,
            };
            let (own, rest) = others.split_at(many);
            others = rest;
            (id, op, own)
        })
    }

    /// True when `a` certainly completed before `b` was invoked: see [`OpRecord::precedes`].
    pub(crate) fn precedes(&self, a: OpId, b: OpId) -> bool {
        self.record(a).precedes(self.record(b), a < b)
    }

    /// The operations of a key, in the order of their invocation.
    pub(crate) fn operations_of_key(
        &self,
        key: u32,
    ) -> impl ExactSizeIterator<Item = (OpId, &OpRecord)> + Clone {
        let (ids, records) = self.records(key);
        ids.iter().copied().zip(records)
    }

    /// The operations of a key in the order of invocation, and their compact records.
    pub(crate) fn records(&self, key: u32) -> (&[OpId], &[OpRecord]) {
        let key = key as usize;
        let range = self.key_starts[key]..self.key_starts[key + 1];
        (&self.by_key[range.clone()], &self.records[range])
    }

    /// How many writes of a key left a trace. They have the first numbers.
    pub(crate) fn traced(&self, key: u32) -> usize {
        self.traced[key as usize] as usize
    }

    /// The origins of the siblings that a read returned, in the order of its answer.
    pub(crate) fn origins(&self, read: OpId) -> &[ValueOrigin] {
        self.origins_of(self.record(read))
    }

    /// The origins of the siblings that a read returned, in the order of its answer.
    pub(crate) fn origins_of(&self, read: &OpRecord) -> &[ValueOrigin] {
        let (start, many) = read.linked;
        &self.origins[start as usize..][..many as usize]
    }

    /// The operations whose answers a write's context was made of; none for other operations.
    pub(crate) fn sources_of(&self, op: &OpRecord) -> &[OpId] {
        if op.kind != OpKind::Write {
            return &[];
        }
        let (start, many) = op.linked;
        &self.sources[start as usize..][..many as usize]
    }

    /// The same operations, by their places among those of the key.
    pub(crate) fn source_places(&self, key: u32, op: &OpRecord) -> impl Iterator<Item = Place> {
        let only = if op.kind == OpKind::Write {
            op.link
        } else {
            None
        };
        let all = only.map_or_else(|| self.sources_of(op), |_| &[]);
        let places = all.iter().map(move |source| self.place_in(key, *source));
        only.into_iter().chain(places)
    }

    /// The write of each sibling that a read returned, by its place among the operations of the
    /// key; `None` for a value out of thin air.
    pub(crate) fn returned_places(
        &self,
        key: u32,
        read: &OpRecord,
    ) -> impl Iterator<Item = Option<Place>> {
        let all = read.link.map_or_else(|| self.origins_of(read), |_| &[]);
        let places = all.iter().map(move |origin| match origin {
            ValueOrigin::Write(write) => Some(self.place_in(key, *write)),
            ValueOrigin::ThinAir(_) => None,
        });
        read.link.into_iter().map(Some).chain(places)
    }

    fn place_in(&self, key: u32, op: OpId) -> Place {
        Place::new(self.place(op) - self.first_place(key))
    }
}
