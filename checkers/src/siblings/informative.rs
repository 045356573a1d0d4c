//! Checks whether the operations of a key are informative: whether reads follow writes.
//!
//! To avoid `nothing_tested`, a history of siblings needs a read that follows two writes of its key, or whose `V_must`
//! contains two writes. Under `linearizable`, the `V_may` of that read must not depend on a late write.

use crate::{
    history::{OpId, Status},
    siblings::provenance::{OpKind, OpRecord},
    verdict::Reason,
};

/// True when two writes had completed before the read at a place was invoked. O(operations before
/// it).
pub(crate) fn follows_two_writes(ops: &[OpRecord], read: usize) -> bool {
    let is_write = |place: &usize| ops[*place].kind == OpKind::Write;
    let writes = (0..read).filter(is_write);
    let mut followed = writes.filter(|write| ops[*write].precedes(&ops[read], true));
    followed.nth(1).is_some()
}

/// Why a lost update could go unnoticed: the first acknowledged write that none of the final reads
/// in `sound_reads` followed, and a read of `left_out` that did follow it. Reads are given by their
/// places. O(operations · final reads), but O(operations) if one of `sound_reads` follows all writes.
pub(crate) fn no_final_read(
    (ids, ops): (&[OpId], &[OpRecord]),
    sound_reads: &[usize],
    left_out: &[usize],
) -> Option<Reason> {
    let last = sound_reads.iter().map(|read| ops[*read].invoked).max();
    let after = |write: usize, reads: &[usize]| {
        let follows = |read: &&usize| ops[write].precedes(&ops[**read], write < **read);
        reads.iter().find(follows).map(|read| ids[*read])
    };
    let is_followed =
        |write: usize| Some(ops[write].over) < last || after(write, sound_reads).is_some();
    let open = ops.iter().enumerate().find(|(place, op)| {
        op.kind == OpKind::Write && op.status == Status::Ok && !is_followed(*place)
    });
    open.map(|(write, _)| Reason::NoFinalRead {
        write: ids[write],
        left_out: after(write, left_out),
    })
}
