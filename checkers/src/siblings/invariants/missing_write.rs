//! Evidence that a read lacks a write.
//!
//! A read lacks a write that is not in its `V_may`. `V_may` holds whatever may have been superseded
//! in the read: by what it returned, and by deletes that it may leave out. The evidence must
//! convince by itself, so it has to refute every excuse that its own operations suggest. Two things
//! refute an excuse:
//!
//! - a returned sibling that the write must supersede, and the proof of that;
//! - where something in the read might have taken effect after a later write of its client, and so
//!   might have superseded what that write covers (`late_writes.rs`): a read that proves that it
//!   took effect before.
//!
//! ```text
//! c1  delete ─ info  read ─ ok [deleted]  write "a" ─ ok  read ─ ok ["a"]
//! c1                                                                     read ─ ok []
//! ```
//! The last read may leave out the delete. Without the first read, the delete might have taken
//! effect after "a".

use crate::{
    history::OpId,
    siblings::causality::{KeyView, OpView, ReadView},
    verdict::SiblingFinding,
};

/// A write that a read lacks, and the operations that prove it.
pub(super) struct MissingWrite<'v, 'h> {
    view: &'v KeyView<'h>,
    read: &'v ReadView<'h>,
    write: usize,
    /// The returned sibling that proves that nothing superseded the write.
    pub(super) ignored: Option<OpId>,
    evidence: Vec<OpId>,
}

impl<'v, 'h> MissingWrite<'v, 'h> {
    /// Starts the evidence with the read, what it returned, the write, and the proof that nothing
    /// returned superseded the write.
    pub(super) fn of(view: &'v KeyView<'h>, read: &'v ReadView<'h>, write: usize) -> Self {
        let mut evidence = vec![view.writes[write].id, read.id];
        evidence.extend(view.ids(&read.returned));
        let ignored = ignored(view, read, write);
        if let Some(ignored) = ignored {
            evidence.extend(view.proof(ignored, write));
        }
        Self {
            view,
            read,
            write,
            ignored: ignored.map(|ignored| view.writes[ignored].id),
            evidence,
        }
    }

    /// Adds an earlier read that returned the write.
    pub(super) fn returned_by(mut self, read: &ReadView<'_>) -> Self {
        self.evidence.push(read.id);
        self.evidence.extend(self.view.ids(&read.returned));
        self
    }

    /// Adds other operations, of whatever keys.
    pub(super) fn with(mut self, operations: impl IntoIterator<Item = OpId>) -> Self {
        self.evidence.extend(operations);
        self
    }

    /// The finding that the read lacks a write that was acknowledged before it.
    pub(super) fn missed(self) -> (Vec<OpId>, SiblingFinding) {
        let finding = SiblingFinding::WriteMissed {
            read: self.read.id,
            write: self.view.writes[self.write].id,
            ignored: self.ignored,
        };
        self.proves(finding)
    }

    pub(super) fn proves(mut self, finding: SiblingFinding) -> (Vec<OpId>, SiblingFinding) {
        if self.ignored.is_none() {
            self.evidence.extend(self.in_time());
            self.evidence.extend(self.not_deleted());
        }
        (self.evidence, finding)
    }

    /// The writes of the key in the evidence.
    fn writes(&self) -> impl Iterator<Item = usize> + Clone {
        let of_key = |op: &&OpId| self.view.operation(**op).key == self.view.key;
        let of_key = self.evidence.iter().filter(of_key);
        of_key.filter_map(|op| match self.view.op_view(*op) {
            Some(OpView::Write(write, _)) => Some(write),
            _ => None,
        })
    }

    /// The proofs that the read does not just leave out a delete in the evidence that supersedes the missing write: that
    /// delete must also supersede something that the read returned.
    fn not_deleted(&self) -> Vec<OpId> {
        let Self { view, read, .. } = self;
        let deletes = self.writes().filter(|delete| {
            view.hides(*delete) && view.writes[*delete].covers_may().contains(self.write)
        });
        let refuted = deletes.filter_map(|delete| Some((view.refuted_by(read, delete)?, delete)));
        refuted
            .flat_map(|(sibling, delete)| view.proof(sibling, delete))
            .collect()
    }

    /// The reads that prove that writes which the read may have held took effect before later
    /// writes of their clients that cover the missing one. Only writes in the evidence are
    /// considered.
    fn in_time(&self) -> Vec<OpId> {
        let Self { view, read, .. } = self;
        if !view.has_open_writes() {
            return Vec::new();
        }
        let writes = self.writes();
        let covers = |later: &usize| {
            *later == self.write || view.writes[*later].covers_may().contains(self.write)
        };
        let later: Vec<_> = writes.clone().filter(covers).collect();
        let held = writes.filter(|write| read.visible_may().contains(*write));
        let witnesses = |write| {
            later
                .iter()
                .filter_map(move |l| view.order_witness(write, *l))
        };
        held.flat_map(witnesses).collect()
    }
}

/// Whether a missing write could be excused as left out, or as superseded by another write of its
/// client, if only this read were known and it had not returned a sibling that the write
/// supersedes.
pub(super) fn excused(view: &KeyView<'_>, read: &ReadView<'_>, write: usize) -> bool {
    let mut returned = read.returned.iter();
    view.hides(write)
        || read.refuted().contains(write)
        || returned.any(|sibling| view.order_witness(sibling, write).is_some())
}

/// The returned sibling that proves that an excusable write is missing after all.
fn ignored(view: &KeyView<'_>, read: &ReadView<'_>, write: usize) -> Option<usize> {
    let covers = &view.writes[write].covers_must;
    let mut returned = read.returned.iter().filter(|_| excused(view, read, write));
    returned.find(|sibling| covers.contains(*sibling))
}
