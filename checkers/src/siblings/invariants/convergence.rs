//! Convergence: after healing and settling, final reads agree at all nodes.
//!
//! Final reads of a key return the same siblings. Where both reads report a clock or dot for a
//! sibling, or a context, these are equal too. Each final read is compared with the first. Only
//! those final reads count that were invoked when no write of the key was in progress or still to
//! come. An `info` write counts as in progress only at its invocation, since the settling time is
//! meant to outlast it. Where reads may leave tombstones out, one node may show a tombstone that
//! another has removed, so tombstones are compared only where both reads show them. Contexts of a
//! key with deletes are not compared at all: a node that has removed all tombstones of a key starts
//! with an empty context, and one that has not keeps the old entries.
//!
//! Sound for any store that settles, complete for what is compared. Cost: O(n log n) in the siblings of
//! final reads.
//!
//! ```text
//! c1  write "a" ─ ok
//! c2                  final read at n1 ─ ok ["a"]
//! c2                  final read at n2 ─ ok []
//! ```

use super::{CheckInput, Findings};
use crate::{
    siblings::{
        causality::ReadView,
        provenance::{OpKind, OpRecord},
        same_answer::ReadResponse,
    },
    verdict::{Difference, SiblingFinding},
};

pub(super) fn convergence<'h>(input: &CheckInput<'_, 'h>, found: &mut Findings) {
    let view = input.view;
    let writes = view.records().map(|(_, record)| record);
    let writes = writes.filter(|record| record.kind == OpKind::Write);
    let settled = writes.map(OpRecord::settled_by).max().unwrap_or(0);
    let mut reads = view.final_reads().filter(|read| read.invoked >= settled);
    let Some(first) = reads.next() else { return };
    let answer =
        |read: &ReadView<'h>| ReadResponse::new(read.read(), read.siblings.iter().flatten());
    let id = |write: usize| view.writes[write].id;
    let hidden = |write| view.hides(write);
    let expected = answer(first);
    for read in reads {
        found.tested();
        let difference = expected.difference(&answer(read), id, hidden);
        let counts = |found: &Difference| !(view.hides_deletes() && *found == Difference::Contexts);
        if let Some(difference) = difference.filter(counts) {
            let reads = [first.id, read.id];
            found.violated(|| {
                let mut evidence: Vec<_> = match &difference {
                    Difference::Siblings { only } => only
                        .iter()
                        .filter_map(|writes| writes.first().copied())
                        .collect(),
                    Difference::Version { write } => vec![*write],
                    Difference::Contexts => Vec::new(),
                };
                evidence.extend(reads);
                (evidence, SiblingFinding::Diverged { reads, difference })
            });
        }
    }
}
