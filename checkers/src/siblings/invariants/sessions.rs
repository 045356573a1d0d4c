//! Session guarantees of one key, and replicas that never go backwards.
//!
//! A session is a client. `a < b` means: one client invoked both, and `a` had completed when `b`
//! was invoked. Only acknowledged writes bind the store: a client whose write timed out was
//! promised nothing. (If it later reads that write, monotonic reads apply.)
//!
//! - **Read your writes**: `w < r` implies `w ∈ V(r)`.
//! - **Monotonic reads**: `r1 < r2` implies `V(r1) ⊆ V(r2)`.
//! - **Monotonic writes**: `w1 < w2` and `w2` returned by `r`, a read of any client, imply
//!   `w1 ∈ V(r)`.
//! - **Writes follow reads**: `r1 < w2` and `w2` returned by `r` imply `V(r1) ⊆ V(r)`.
//! - **Monotonic replicas**: `V(r1) ⊆ V(r2)` for reads at one node, of which `r1` had completed
//!   when `r2` was invoked.
//!
//! `V` is an interval: what must be seen is taken from `V_must`, and looked for in `V_may`. That is
//! sound for every store of siblings. It is complete under `must`. `may` lets a client's write
//! supersede its earlier ones, so a violation of monotonic writes is detected only if the missing
//! write would have superseded what was returned. These guarantees are tested per key; for all keys
//! together see `causal.rs`. In the replica model `V_may` rests on time alone.
//!
//! ```text
//! read your writes      c1  write "a" ─ ok                    read ─ ok []
//! monotonic reads       c2  read ─ ok ["a"]                   read ─ ok []
//! monotonic writes      c1  read ─ ok ["x"]   write "a" (that context) ─ ok   write "b" ─ ok
//!                       c2                                                      read ─ ok ["x", "b"]
//! writes follow reads   c2  read ─ ok ["a"]   write "b" (blind) ─ ok
//!                       c3                                      read ─ ok ["b"]
//! monotonic replicas    c2 at n1  read ─ ok ["a"]
//!                       c3 at n1                    read ─ ok []
//! ```
//!
//! Cost: O(n log n), and one union or comparison of sets for each operation and sibling. Sources:
//! Terry, Demers, Petersen, Spreitzer, Theimer, Welch 1994; Burckhardt et al. 2014.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap},
};

use super::{CheckInput, Findings, missing_write::MissingWrite, required::RequiredWrites};
use crate::{
    history::{OpId, Status, TimeNs},
    siblings::{
        causality::{KeyView, OpView, ReadView, WriteView},
        provenance::OpRecord,
        semantics::Semantics,
        write_set::WriteSet,
    },
    verdict::SiblingFinding,
};

pub(super) fn read_your_writes(input: &CheckInput<'_, '_>, found: &mut Findings) {
    let view = input.view;
    let add = |node: &OpView<'_, '_>, past: &mut RequiredWrites| {
        if let OpView::Write(number, _) = node {
            past.add(*number);
        }
    };
    sweep(view, Of::Client, add, |past, op| {
        let OpView::Read(number, read) = op else {
            return;
        };
        if !read.sound || past.is_empty() {
            return;
        }
        found.tested();
        let was_required = |write: &WriteView<'_>, last: &ReadView<'_>| {
            write.client == last.client && view.precedes(write.id, last.id)
        };
        if let Some(write) = past.missing_in(view, number, was_required) {
            found.violated(|| MissingWrite::of(view, read, write).missed());
        }
    });
}

pub(super) fn monotonic_reads(input: &CheckInput<'_, '_>, found: &mut Findings) {
    let view = input.view;
    let before = input.before.get_or_init(|| Before::of(view));
    for (read, seen) in view.reads.iter().zip(&before.reads) {
        if read.sound && !seen.is_empty() {
            found.tested();
            if !seen.is_subset(read.visible_may()) {
                went_back(view, read, |earlier| earlier.client == read.client, found);
            }
        }
    }
}

pub(super) fn monotonic_replicas(input: &CheckInput<'_, '_>, found: &mut Findings) {
    let view = input.view;
    // What a client was told by a node counts for its next request to that node, even at the same
    // instant.
    let mut answered: BTreeMap<(u32, u32), BTreeMap<TimeNs, WriteSet>> = BTreeMap::new();
    sweep(view, Of::Node, seen, |past, op| {
        let OpView::Read(_, read) = op else { return };
        if !read.sound {
            return;
        }
        let answered = answered.entry((read.client, read.node)).or_default();
        *answered = answered.split_off(&read.invoked);
        let at_once = answered.get(&read.invoked).cloned().unwrap_or_default();
        let seen = answered.entry(read.completed).or_default();
        seen.union_with(&read.visible_must);
        if past.is_empty() && at_once.is_empty() {
            return;
        }
        found.tested();
        if !past.is_subset(read.visible_may()) || !at_once.is_subset(read.visible_may()) {
            went_back(view, read, |earlier| earlier.node == read.node, found);
        }
    });
}

/// Reports a read that lacks what an earlier one of its session returned.
fn went_back(
    view: &KeyView<'_>,
    read: &ReadView<'_>,
    is_of_session: impl Fn(&ReadView<'_>) -> bool,
    found: &mut Findings,
) {
    found.violated_if(|| {
        let mut earlier = view.sound_reads().filter(|earlier| is_of_session(earlier));
        let (earlier, write) = earlier.find_map(|earlier| {
            let mut gone = earlier.returned.difference(read.visible_may());
            let write = gone.next()?;
            view.precedes(earlier.id, read.id)
                .then_some((earlier, write))
        })?;
        let missing_write = MissingWrite::of(view, read, write).returned_by(earlier);
        let finding = SiblingFinding::ReadWentBack {
            earlier: earlier.id,
            read: read.id,
            write: view.writes[write].id,
            ignored: missing_write.ignored,
        };
        Some(missing_write.proves(finding))
    });
}

pub(super) fn monotonic_writes(input: &CheckInput<'_, '_>, found: &mut Findings) {
    let view = input.view;
    let any_before = &input.before.get_or_init(|| Before::of(view)).wrote;
    let mut before = None;
    for read in view.sound_reads() {
        for saw in read.returned.iter().filter(|saw| any_before[*saw]) {
            found.tested();
            // `V_may` holds the client's earlier writes, unless a returned sibling or an observation refutes that.
            if read.refuted().is_empty() && view.semantics() != Semantics::MultiValue {
                continue;
            }
            let before = &before.get_or_insert_with(|| written_before(view))[saw];
            let missing = before.difference(read.visible_may()).next();
            let Some(write) = missing else { continue };
            found.violated(|| {
                let missing_write = MissingWrite::of(view, read, write);
                let finding = SiblingFinding::WritesReordered {
                    read: read.id,
                    missed: view.writes[write].id,
                    saw: view.writes[saw].id,
                    ignored: missing_write.ignored,
                };
                missing_write.proves(finding)
            });
        }
    }
}

pub(super) fn writes_follow_reads(input: &CheckInput<'_, '_>, found: &mut Findings) {
    let view = input.view;
    let before = &input.before.get_or_init(|| Before::of(view)).writes;
    for_each_returned(view, before, found, |read, saw, found| {
        if before[saw].is_subset(read.visible_may()) {
            return;
        }
        let by = &view.writes[saw];
        let of_writer = |earlier: &&ReadView<'_>| earlier.client == by.client;
        found.violated_if(|| {
            let mut earlier = view.sound_reads().filter(of_writer);
            let (earlier, write) = earlier.find_map(|earlier| {
                let mut gone = earlier.returned.difference(read.visible_may());
                let write = gone.next()?;
                view.precedes(earlier.id, by.id).then_some((earlier, write))
            })?;
            let missing_write = MissingWrite::of(view, read, write).returned_by(earlier);
            let finding = SiblingFinding::ReadNotFollowed {
                read: read.id,
                missed: view.writes[write].id,
                seen_by: earlier.id,
                saw: by.id,
                ignored: missing_write.ignored,
            };
            Some(missing_write.proves(finding))
        });
    });
}

/// What the client of each operation had done on the key when it invoked the operation.
pub(crate) struct Before {
    /// For each read, what the client's earlier reads certainly saw; and the same for each write.
    reads: Vec<WriteSet>,
    writes: Vec<WriteSet>,
    /// For each write, whether an earlier one was acknowledged to the client.
    wrote: Vec<bool>,
}

impl Before {
    fn of(view: &KeyView<'_>) -> Self {
        let mut before = Self {
            reads: vec![WriteSet::EMPTY; view.reads.len()],
            writes: vec![WriteSet::EMPTY; view.writes.len()],
            wrote: vec![false; view.writes.len()],
        };
        let add = |node: &OpView<'_, '_>, (past, wrote): &mut (WriteSet, bool)| {
            seen(node, past);
            *wrote |= node.is_write();
        };
        sweep(view, Of::Client, add, |(past, wrote), op| match op {
            OpView::Read(number, _) => before.reads[number] = past.clone(),
            OpView::Write(number, _) => {
                before.writes[number] = past.clone();
                before.wrote[number] = *wrote;
            }
        });
        before
    }
}

/// The writes that were acknowledged to the client of each write before it.
fn written_before(view: &KeyView<'_>) -> Vec<WriteSet> {
    let mut before = vec![WriteSet::EMPTY; view.writes.len()];
    sweep(view, Of::Client, written, |past, op| {
        if let OpView::Write(number, _) = op {
            before[number] = past.clone();
        }
    });
    before
}

/// Visits each sibling of the sound reads that has a non-empty past.
pub(super) fn for_each_returned<'v, 'h>(
    view: &'v KeyView<'h>,
    before: &[WriteSet],
    found: &mut Findings,
    mut visit: impl FnMut(&'v ReadView<'h>, usize, &mut Findings),
) {
    for read in view.sound_reads() {
        for write in read.returned.iter() {
            if !before[write].is_empty() {
                found.tested();
                visit(read, write, found);
            }
        }
    }
}

/// Whether the operations of one client or of one node form a session.
#[derive(Clone, Copy)]
enum Of {
    Client,
    Node,
}

impl Of {
    fn number(self, op: &OpRecord) -> usize {
        match self {
            Self::Client => op.session.at(),
            Self::Node => op.node as usize,
        }
    }
}

fn written(node: &OpView<'_, '_>, past: &mut WriteSet) {
    if let OpView::Write(number, _) = node {
        past.insert(*number);
    }
}

fn seen(node: &OpView<'_, '_>, past: &mut WriteSet) {
    if let OpView::Read(_, read) = node
        && read.sound
    {
        past.union_with(&read.visible_must);
    }
}

/// The operations of one session.
#[derive(Default)]
struct SessionState<'h, P> {
    /// The acknowledged operations that are not in `past` yet, in the order of completion.
    pending: BinaryHeap<Reverse<Completion<'h>>>,
    past: P,
}

/// An acknowledged operation.
struct Completion<'h>(TimeNs, OpId, &'h OpRecord);

impl Completion<'_> {
    fn order(&self) -> (TimeNs, OpId) {
        (self.0, self.1)
    }

    /// True when it had completed when `op`, a later one of the session, was invoked. At equal
    /// times this is known only for operations of one client.
    fn precedes(&self, op: &OpRecord, of: Of) -> bool {
        let own = matches!(of, Of::Client);
        self.0 < op.invoked || self.0 == op.invoked && self.0 != TimeNs::MAX && own
    }
}

impl PartialEq for Completion<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.order() == other.order()
    }
}

impl Eq for Completion<'_> {}

impl PartialOrd for Completion<'_> {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Completion<'_> {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        self.order().cmp(&other.order())
    }
}

/// Visits the operations in the order of invocation, each with the past of its session. `add`
/// extends the past by each operation that has completed.
fn sweep<'v, 'h, P: Default>(
    view: &'v KeyView<'h>,
    of: Of,
    add: impl Fn(&OpView<'v, 'h>, &mut P),
    mut visit: impl FnMut(&mut P, OpView<'v, 'h>),
) {
    let mut sessions: Vec<SessionState<'h, P>> = Vec::new();
    for (op, record) in view.records() {
        let number = of.number(record);
        if number >= sessions.len() {
            sessions.resize_with(number + 1, SessionState::default);
        }
        let session = &mut sessions[number];
        let over = |done: &Reverse<Completion<'_>>| done.0.precedes(record, of);
        while session.pending.peek().is_some_and(over) {
            let node = session
                .pending
                .pop()
                .and_then(|done| view.op_view_of(done.0.2));
            if let Some(node) = node {
                add(&node, &mut session.past);
            }
        }
        if let Some(node) = view.op_view_of(record) {
            visit(&mut session.past, node);
        }
        if record.status == Status::Ok {
            session
                .pending
                .push(Reverse(Completion(record.over, op, record)));
        }
    }
}
