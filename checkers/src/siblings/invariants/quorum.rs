//! Regular reads: strict quorums see every write that was acknowledged before the read began.
//!
//! **Definition.** `w ∈ V(r)` whenever `w` was acknowledged before `r` was invoked, by whatever
//! clients. R + W > N guarantees this if no write is accepted by nodes outside its preference list:
//! then the quorum of the read overlaps that of the write. A write that is concurrent with the read
//! may be seen or not, and two such reads may disagree in any order; a write with an unknown
//! outcome may never be seen. (That nothing is seen before it was invoked is covered by no thin
//! air.)
//!
//! ```text
//! c1 at n1  write "a" ─ ok
//! c2 at n2                  read ─ ok []
//! ```
//!
//! Sound for `V_may`, complete under `must`. Equal times do not order operations of different
//! clients. Cost: O(n log n), and one comparison of sets for each read. Sources: Gifford 1979;
//! Lamport 1986 (regular registers); `DeCandia` et al. 2007.

use super::{
    CheckInput, Findings,
    missing_write::MissingWrite,
    required::{RequiredWrites, acknowledged_before},
};
use crate::siblings::{
    causality::{OpView, ReadView, WriteView},
    pending::{AtOnce, Pending},
};

pub(super) fn regular_reads(input: &CheckInput<'_, '_>, found: &mut Findings) {
    let view = input.view;
    let mut pending = Pending::default();
    let mut past = RequiredWrites::default();
    // Operations of one instant are ordered only if they are of the same client.
    let mut own = AtOnce::default();
    for (_, record) in view.records() {
        let session = record.session.at();
        let invoked = record.invoked;
        let (number, read) = match view.op_view_of(record) {
            Some(OpView::Read(number, read)) => (number, read),
            Some(OpView::Write(write, view)) if view.acknowledged() => {
                pending.push(record.over, write);
                own.push(session, record.over, write);
                continue;
            }
            _ => continue,
        };
        while let Some(write) = pending.over_before(invoked) {
            past.add(write);
        }
        if !read.sound {
            continue;
        }
        let mut at_once = own.at(session, invoked).peekable();
        if past.is_empty() && at_once.peek().is_none() {
            continue;
        }
        found.tested();
        let was_required =
            |write: &WriteView<'_>, last: &ReadView<'_>| acknowledged_before(write, last.invoked);
        let missing = past.missing_in(view, number, was_required);
        let missing =
            missing.or_else(|| at_once.find(|write| !read.visible_may().contains(*write)));
        if let Some(write) = missing {
            found.violated(|| MissingWrite::of(view, read, write).missed());
        }
    }
}
