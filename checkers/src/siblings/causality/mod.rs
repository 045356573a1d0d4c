//! Causality: provenance → causal order → visible sets, for one key. The parent module
//! defines these terms.
//!
//! The ground truth is which answers each context was made of, never the clock inside it. `Past(p)`
//! stands for what an answer `p` revealed:
//!
//! - `Past(read) = V(read)`, the downward closure of the returned siblings,
//! - `Past(acknowledgement of w0) = {w0} ∪ Covers(w0)`,
//! - `Covers(w)` is the union of `Past(p)` over the sources of `w`'s context.
//!
//! Two versions of this order are kept. `must` is the order above. `may` has, closed transitively,
//! two more rules: a write follows its client's earlier writes of the key; and an earlier write
//! that may have taken effect after a later one of its client follows that later one
//! (`late_writes.rs`). With `Early(w)` the union of `Past(p)` over `w`'s sources and of
//! `{e} ∪ Early(e)` over its client's earlier writes `e`, `Covers_may(w)` is `Early(w)` and, for
//! every later write `l` at which `w` is open, `{l} ∪ Early(l)`. A read holds only what was invoked
//! before it completed.
//!
//! Where reads may leave tombstones out (hidden, or reaped), the `may` set of a read also holds
//! every delete that the read may have left out, except those that must supersede a returned
//! sibling. A replica that holds a delete `d` does not return what `d` must supersede. So if a read
//! returned such a sibling, `d` is never in its `may` set, even if something else could explain why
//! `d` itself was not returned.
//!
//! Requirements ("this must be seen") are tested against `may`, prohibitions against `must`. Checks
//! are therefore complete under `must` and sound under `may`. When `d` is excluded from a read's
//! `may` set, what only `d` would bring into the read stays there, and each read may be explained
//! in its own way.
//!
//! In the replica model `may` rests on times and on what was observed of replicas
//! (`causality/replica.rs`).
//!
//! All sets are computed in one sweep by time (`causality/settling.rs`).

mod hidden_deletes;
mod late_writes;
mod op_view;
mod replica;
mod settling;
mod siblings;

use std::{ops::Range, sync::OnceLock};

use crate::{
    history::{History, OpId, Operation, Read, Status, TimeNs, Write},
    object_model::ObjectModel,
    siblings::{
        provenance::{OpKind, OpRecord, Provenance, ValueOrigin},
        semantics::Semantics,
        write_set::{NOTHING, WriteSet},
    },
};

use hidden_deletes::HiddenWord;
use late_writes::LateWrites;
pub(crate) use op_view::OpView;
use settling::SettlingEvent;
pub(crate) use siblings::ReturnedWrites;
use siblings::SiblingWrites;

/// A write that may have been applied.
pub(crate) struct WriteView<'h> {
    pub(crate) id: OpId,
    /// The recorded operation. It is far away in memory, so only rare questions should need it.
    pub(crate) op: &'h Operation,
    pub(crate) client: u32,
    pub(crate) node: u32,
    pub(crate) status: Status,
    pub(crate) tombstone: bool,
    pub(crate) invoked: TimeNs,
    pub(crate) completed: Option<TimeNs>,
    /// The operations whose answers the write's context was made of. [`KeyView::sources`] gives what
    /// they are.
    pub(crate) sources: &'h [OpId],
    record: &'h OpRecord,
    /// The previous write of the same client to this key.
    previous: Option<u32>,
    /// The writes that a correct store has to treat as superseded by this one.
    pub(crate) covers_must: WriteSet,
    /// The writes that a correct store may treat as superseded by this one, if these are more.
    may: Option<Box<WriteSet>>,
    /// The range of this write's [edges](KeyView::edges).
    edges: Range<u32>,
    /// The first write that may have to supersede this one; no earlier write has to.
    first_above: Option<u32>,
    settled: bool,
}

impl WriteView<'_> {
    pub(crate) fn acknowledged(&self) -> bool {
        self.status == Status::Ok
    }

    /// The writes that a correct store may treat as superseded by this one.
    pub(crate) fn covers_may(&self) -> &WriteSet {
        self.may.as_deref().unwrap_or(&self.covers_must)
    }

    fn set_may(&mut self, may: WriteSet) {
        self.may = wider(may, &self.covers_must);
    }

    /// The previous write of the same client to this key.
    pub(crate) fn previous(&self) -> Option<usize> {
        self.previous.map(|write| write as usize)
    }
}

impl<'h> WriteView<'h> {
    /// What was written, as it was recorded.
    pub(crate) fn write(&self) -> &'h Write {
        self.op.write()
    }
}

/// A read that was answered.
#[expect(
    clippy::struct_excessive_bools,
    reason = "each says something else of the read"
)]
pub(crate) struct ReadView<'h> {
    pub(crate) id: OpId,
    /// The recorded operation. It is far away in memory, so only rare questions should need it.
    pub(crate) op: &'h Operation,
    pub(crate) client: u32,
    pub(crate) node: u32,
    pub(crate) invoked: TimeNs,
    pub(crate) completed: TimeNs,
    /// True for a read made after all faults healed and the cluster settled.
    pub(crate) last: bool,
    /// The writes of the siblings, in the order of the answer; `None` for a value out of thin air.
    pub(crate) siblings: SiblingWrites,
    /// The distinct writes among the siblings.
    pub(crate) returned: ReturnedWrites,
    /// The writes that the answering replica certainly held.
    pub(crate) visible_must: WriteSet,
    /// The writes that the answering replica may have held, if these are more.
    may: Option<Box<WriteSet>>,
    /// The writes that would be among them if they did not have to supersede a returned sibling, if
    /// there are any.
    refuted: Option<Box<WriteSet>>,
    /// False when `visible_may` depends on a client's write that may have taken effect late.
    pub(crate) in_order: bool,
    /// True when the answer has no value out of thin air and no duplicate. Other invariants ignore
    /// reads that are not sound.
    pub(crate) sound: bool,
    settled: bool,
}

impl<'h> ReadView<'h> {
    /// The recorded answer.
    pub(crate) fn read(&self) -> &'h Read {
        self.op.read()
    }

    /// The writes that the answering replica may have held.
    pub(crate) fn visible_may(&self) -> &WriteSet {
        self.may.as_deref().unwrap_or(&self.visible_must)
    }

    /// The writes that would be in `visible_may` if they did not have to supersede a returned
    /// sibling.
    pub(crate) fn refuted(&self) -> &WriteSet {
        self.refuted.as_deref().unwrap_or(&NOTHING)
    }

    fn set_may(&mut self, may: WriteSet, refuted: WriteSet) {
        self.may = wider(may, &self.visible_must);
        self.refuted = wider(refuted, &NOTHING);
    }
}

/// A set that includes `must`, if it holds more than that. Most do not, and take no space.
fn wider(may: WriteSet, must: &WriteSet) -> Option<Box<WriteSet>> {
    (may.len() > must.len()).then(|| Box::new(may))
}

/// One key of a history: its writes and reads, each by its number
/// ([`Slot`](crate::siblings::provenance::Slot)), and their causality.
pub(crate) struct KeyView<'h> {
    pub(crate) key: u32,
    /// How many writes left a trace. They come first, in the order of invocation.
    pub(crate) traced: usize,
    pub(crate) writes: Vec<WriteView<'h>>,
    pub(crate) reads: Vec<ReadView<'h>>,
    provenance: &'h Provenance<'h>,
    /// The operations of the key in the order of invocation, and their compact records.
    ids: &'h [OpId],
    ops: &'h [OpRecord],
    edges: Vec<Edge>,
    /// Deletes whose tombstones reads may leave out.
    hidden: Vec<usize>,
    /// The same, by the words of a [`WriteSet`].
    hidden_words: Vec<HiddenWord>,
    late: LateWrites,
    /// In the replica model, the writes that can have reached the replica of each write. Empty until all
    /// `must` sets are settled.
    reachable: Vec<WriteSet>,
    returned_by: OnceLock<ReturnedBy>,
}

/// The sound reads that returned each write, in the order of their invocation.
struct ReturnedBy {
    starts: Vec<u32>,
    reads: Vec<u32>,
}

/// A write that another write directly covers, and the answer through which the other's client knew
/// of it.
#[derive(Clone, Copy)]
pub(crate) struct Edge {
    lower: u32,
    pub(crate) source: OpId,
}

impl Edge {
    /// The number of the covered write.
    pub(crate) fn lower(self) -> usize {
        self.lower as usize
    }
}

impl<'h> KeyView<'h> {
    pub(crate) fn new(provenance: &'h Provenance<'h>, key: u32) -> Self {
        let (ids, ops) = provenance.records(key);
        let operations = ids.iter().copied().zip(ops);
        let mut view = Self {
            key,
            traced: provenance.traced(key),
            writes: Vec::with_capacity(operations.len()),
            reads: Vec::with_capacity(operations.len()),
            provenance,
            ids,
            ops,
            edges: Vec::with_capacity(operations.len()),
            hidden: Vec::new(),
            hidden_words: Vec::new(),
            late: LateWrites::default(),
            reachable: Vec::new(),
            returned_by: OnceLock::new(),
        };
        let mut events = Vec::with_capacity(operations.len());
        let mut untraced = Vec::new();
        for (id, record) in operations {
            let (time, is_read) = match record.kind {
                OpKind::Nothing => continue,
                OpKind::Write => {
                    if record.slot.at() < view.traced {
                        view.push_write(id, record);
                    } else {
                        untraced.push((id, record));
                    }
                    (record.invoked, false)
                }
                OpKind::Read => {
                    view.push_read(id, record);
                    (record.over, true)
                }
            };
            events.push(SettlingEvent {
                time,
                op: id,
                slot: record.slot,
                is_read,
            });
        }
        for (id, record) in untraced {
            view.push_write(id, record);
        }
        if view.semantics() == Semantics::Unobserved {
            view.settle_unobserved();
            return view;
        }
        events.sort_unstable();
        let mut left = Vec::new();
        for instant in events.chunk_by(|a, b| a.time == b.time) {
            view.settle_instant(instant, &mut left);
        }
        if view.model() == ObjectModel::Replica {
            // An upper bound may hold later writes, whose `must` sets are known only now.
            view.reachable = view.reachable_writes();
            while view.widen(&events) {}
            return view;
        }
        let late = LateWrites::of(&view);
        view.late = late;
        if !view.late.is_empty() {
            view.let_late_writes_supersede(&events);
        }
        view
    }

    pub(crate) fn history(&self) -> &'h History {
        self.provenance.history
    }

    /// What a write supersedes.
    pub(crate) fn model(&self) -> ObjectModel {
        self.history().header.model
    }

    /// The definitions that apply.
    pub(crate) fn semantics(&self) -> Semantics {
        self.provenance.semantics
    }

    pub(crate) fn operation(&self, id: OpId) -> &'h Operation {
        &self.provenance.history.operations[id.at()]
    }

    pub(crate) fn provenance(&self) -> &'h Provenance<'h> {
        self.provenance
    }

    /// The operations of the key that can matter, in the order of invocation, as compact records.
    pub(crate) fn records(&self) -> impl Iterator<Item = (OpId, &'h OpRecord)> + use<'h> {
        let all = self.ids.iter().copied().zip(self.ops);
        all.filter(|(_, record)| record.kind != OpKind::Nothing)
    }

    /// The writes in the order of invocation.
    pub(crate) fn in_order(&self) -> impl Iterator<Item = usize> + use<'h> {
        let writes = self
            .records()
            .filter(|(_, record)| record.kind == OpKind::Write);
        writes.map(|(_, record)| record.slot.at())
    }

    /// The write or read that a record stands for.
    pub(crate) fn op_view_of(&self, record: &OpRecord) -> Option<OpView<'_, 'h>> {
        let slot = record.slot.at();
        match record.kind {
            OpKind::Write => Some(OpView::Write(slot, &self.writes[slot])),
            OpKind::Read => Some(OpView::Read(slot, &self.reads[slot])),
            OpKind::Nothing => None,
        }
    }

    /// The origins of a read's siblings, in the order of its answer.
    pub(crate) fn origins(&self, read: &ReadView<'_>) -> &'h [ValueOrigin] {
        self.provenance.origins(read.id)
    }

    /// The reads without thin air or duplicates.
    pub(crate) fn sound_reads(&self) -> impl Iterator<Item = &ReadView<'h>> {
        self.reads.iter().filter(|read| read.sound)
    }

    /// The writes that a write directly covers, in the order of its sources and their answers.
    pub(crate) fn edges(&self, write: usize) -> &[Edge] {
        let Range { start, end } = self.writes[write].edges;
        &self.edges[start as usize..end as usize]
    }

    /// The sound reads that returned a write, in the order of their invocation.
    pub(crate) fn returned_by(&self, write: usize) -> impl Iterator<Item = &ReadView<'h>> {
        let all = self.returned_by.get_or_init(|| ReturnedBy::of(self));
        let reads = all.starts[write] as usize..all.starts[write + 1] as usize;
        all.reads[reads]
            .iter()
            .map(|read| &self.reads[*read as usize])
    }

    /// Sound reads made after all faults healed and the cluster settled.
    pub(crate) fn final_reads(&self) -> impl Iterator<Item = &ReadView<'h>> {
        self.sound_reads().filter(|read| read.last)
    }

    /// The returned siblings that another write of the same answer may have to supersede. Any write
    /// that supersedes a sibling was invoked no earlier than the first write that directly covers
    /// the sibling; comparing times rules out nearly all siblings.
    pub(crate) fn may_be_superseded(&self, returned: &ReturnedWrites) -> Vec<usize> {
        let last = returned
            .iter()
            .map(|write| self.writes[write].invoked)
            .max();
        let by_then = |write: &usize| {
            let above = self.writes[*write].first_above;
            above.is_some_and(|above| Some(self.writes[above as usize].invoked) <= last)
        };
        returned.iter().filter(by_then).collect()
    }

    /// The operations whose answers a write's context was made of.
    pub(crate) fn sources(&self, write: usize) -> impl Iterator<Item = (OpId, OpView<'_, 'h>)> {
        let record = self.writes[write].record;
        let places = self.provenance.source_places(self.key, record);
        places.filter_map(|place| {
            let node = self.op_view_of(&self.ops[place.at()])?;
            Some((self.ids[place.at()], node))
        })
    }

    /// The previous operation of a write's client on this key, among those that can matter.
    pub(crate) fn before(&self, write: usize) -> Option<OpView<'_, 'h>> {
        let previous = self.writes[write].record.previous?;
        self.op_view_of(&self.ops[previous.at()])
    }

    /// The node of an operation of this key: a write that may have been applied, or an answered
    /// read.
    pub(crate) fn op_view(&self, op: OpId) -> Option<OpView<'_, 'h>> {
        self.op_view_of(self.provenance.record(op))
    }

    /// True when `a` certainly completed before `b` was invoked: see [`OpRecord::precedes`].
    pub(crate) fn precedes(&self, a: OpId, b: OpId) -> bool {
        self.provenance.precedes(a, b)
    }

    /// The operations of the writes that a read returned.
    pub(crate) fn ids<'a>(
        &'a self,
        returned: &'a ReturnedWrites,
    ) -> impl Iterator<Item = OpId> + 'a {
        returned.iter().map(|write| self.writes[write].id)
    }

    /// True when some write may take effect after a later one of its client.
    pub(crate) fn has_late_writes(&self) -> bool {
        !self.late.is_empty()
    }

    /// True when some client wrote again before it knew that its earlier write had completed.
    pub(crate) fn has_open_writes(&self) -> bool {
        self.late.has_open()
    }

    /// The shortest proof that `upper` must supersede `lower`: both writes, and every answer and
    /// write between them through which `upper`'s client knew of `lower`. Call it only where
    /// `upper` does have to supersede `lower`.
    pub(crate) fn proof(&self, lower: usize, upper: usize) -> Vec<OpId> {
        let mut reached_from: Vec<Option<(usize, OpId)>> = vec![None; self.writes.len()];
        let mut queue = std::collections::VecDeque::from([upper]);
        while let Some(above) = queue.pop_front() {
            if above == lower {
                break;
            }
            for &source in self.writes[above].sources {
                let mut step = |below: usize| {
                    let leads = below == lower || self.writes[below].covers_must.contains(lower);
                    if leads && below != upper && reached_from[below].is_none() {
                        reached_from[below] = Some((above, source));
                        queue.push_back(below);
                    }
                };
                match self.op_view(source) {
                    Some(OpView::Write(write, _)) => step(write),
                    Some(OpView::Read(_, read)) => {
                        read.siblings.writes().for_each(step);
                    }
                    None => {}
                }
            }
        }
        let mut proof = vec![self.writes[upper].id, self.writes[lower].id];
        let mut at = lower;
        while let Some((above, source)) = reached_from[at] {
            proof.extend([source, self.writes[above].id]);
            at = above;
        }
        proof
    }

    fn push_write(&mut self, id: OpId, record: &'h OpRecord) {
        if record.is_tombstone && self.history().header.tombstones.may_be_left_out() {
            self.push_hidden(self.writes.len(), record.invoked);
        }
        let op = self.operation(id);
        let previous = record.previous_write;
        self.writes.push(WriteView {
            id,
            op,
            client: record.client,
            node: record.node,
            status: record.status,
            tombstone: record.is_tombstone,
            invoked: record.invoked,
            completed: match record.status {
                Status::Info => op.completed,
                _ => Some(record.over),
            },
            sources: self.provenance.sources_of(record),
            record,
            previous: previous.map(|place| self.ops[place.at()].slot.number()),
            covers_must: WriteSet::EMPTY,
            may: None,
            edges: 0..0,
            first_above: None,
            settled: false,
        });
    }

    fn push_read(&mut self, id: OpId, record: &OpRecord) {
        let returned = self.provenance.returned_places(self.key, record);
        let slots = returned.map(|write| Some(self.ops[write?.at()].slot.number()));
        let siblings = SiblingWrites::of(slots);
        self.reads.push(ReadView {
            id,
            op: self.operation(id),
            client: record.client,
            node: record.node,
            invoked: record.invoked,
            completed: record.over,
            last: record.is_final_read,
            siblings,
            returned: ReturnedWrites::NOTHING,
            visible_must: WriteSet::EMPTY,
            may: None,
            refuted: None,
            in_order: true,
            sound: true,
            settled: false,
        });
    }

    /// The returned sibling that proves that a read did not see `write`, because `write` must
    /// supersede that sibling. Only for writes that the read might otherwise have seen as
    /// superseded or left out.
    pub(crate) fn refuted_by(&self, read: &ReadView<'_>, write: usize) -> Option<usize> {
        let covers = &self.writes[write].covers_must;
        let excused = read.refuted().contains(write) || self.hides(write);
        let mut returned = read.returned.iter().filter(|_| excused);
        returned.find(|sibling| covers.contains(*sibling))
    }

    /// The read that proves that `write` took effect before its client's `later` was invoked, where
    /// a read is needed to prove it.
    pub(crate) fn order_witness(&self, write: usize, later: usize) -> Option<OpId> {
        self.late.order_witness(self, write, later)
    }
}

impl ReturnedBy {
    fn of(view: &KeyView<'_>) -> Self {
        let mut starts = vec![0; view.writes.len() + 1];
        for read in view.sound_reads() {
            for write in read.siblings.writes() {
                starts[write + 1] += 1;
            }
        }
        for write in 0..view.writes.len() {
            starts[write + 1] += starts[write];
        }
        let mut next = starts.clone();
        let mut reads = vec![0; starts.last().map_or(0, |all| *all as usize)];
        for (number, read) in (0..).zip(&view.reads).filter(|(_, read)| read.sound) {
            for write in read.siblings.writes() {
                reads[next[write] as usize] = number;
                next[write] += 1;
            }
        }
        Self { starts, reads }
    }
}
