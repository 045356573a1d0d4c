//! No thin air and no duplicate sibling: the conditions under which an answer means anything.
//!
//! **No thin air.** Every returned value was written to that key by a write that was invoked before
//! the read completed, and that did not certainly fail. A value whose tag belongs to a write of
//! another value was altered, and is thin air too. At equal times the store gets the benefit of the
//! doubt, unless the write's client, or its context, already had the read's answer.
//!
//! ```text
//! c1  write "a" ─ ok
//! c2               read ─ ok ["q"]          nobody wrote "q"
//! ```
//!
//! **No duplicate sibling.** No write appears twice in one answer. Equal values of different
//! writes are legitimate siblings; tags tell them apart.
//!
//! ```text
//! c1  write "a" ─ ok
//! c2               read ─ ok ["a", "a"]
//! ```
//!
//! Both are sound and complete as stated, in O(siblings), but quadratic in the thin-air siblings of
//! one answer. A read that fails either is reported for that and ignored by the other read
//! invariants. Those of its siblings that do have a write still count as seen by its client.

use super::{CheckInput, Findings};
use crate::{
    history::Sibling,
    siblings::{mangled::mangled_write, provenance::ValueOrigin, write_set::WriteSet},
    verdict::{SiblingFinding, ThinAir},
};

pub(super) fn no_thin_air(input: &CheckInput<'_, '_>, found: &mut Findings) {
    for read in &input.view.reads {
        if read.sound {
            found.tested_times(read.siblings.len() as u64);
            continue;
        }
        let origins = input.view.origins(read).iter().zip(read.siblings.iter());
        for (sibling, (origin, write)) in origins.enumerate() {
            found.tested();
            let origin = match (write, *origin) {
                (Some(_), _) => continue,
                (None, ValueOrigin::ThinAir(origin)) => origin,
                (None, ValueOrigin::Write(write)) => ThinAir::NotYetWritten { write },
            };
            found.violated(|| {
                let mut evidence = vec![read.id];
                let view = input.view;
                let (of_key, _) = view.provenance().records(view.key);
                let mangled = || mangled_write(view.history(), of_key, read.id, sibling);
                evidence.extend(origin.write().or_else(mangled));
                (
                    evidence,
                    SiblingFinding::ThinAir {
                        read: read.id,
                        sibling,
                        origin,
                    },
                )
            });
        }
    }
}

pub(super) fn no_duplicate_sibling(input: &CheckInput<'_, '_>, found: &mut Findings) {
    for read in &input.view.reads {
        // A single value could have come twice.
        if read.read().siblings.is_empty() {
            continue;
        }
        found.tested();
        if read.sound {
            continue;
        }
        let mut seen = WriteSet::EMPTY;
        for (later, write) in read.siblings.iter().enumerate() {
            if write.is_some_and(|write| seen.insert(write)) {
                continue;
            }
            let twin = |earlier: &usize| match (write, read.siblings.get(*earlier)) {
                (Some(write), Some(other)) => write == other,
                (None, None) => same_value(
                    &read.read().siblings[*earlier],
                    &read.read().siblings[later],
                ),
                _ => false,
            };
            if let Some(earlier) = (0..later).find(twin) {
                let siblings = [earlier, later];
                found.violated(|| {
                    (
                        vec![read.id],
                        SiblingFinding::Duplicate {
                            read: read.id,
                            siblings,
                        },
                    )
                });
            }
        }
    }
}

fn same_value(a: &Sibling, b: &Sibling) -> bool {
    a.value == b.value && a.tombstone == b.tombstone
}
