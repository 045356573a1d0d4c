//! Dominance and bounded siblings: an answer holds nothing that is superseded.
//!
//! **Dominance.** The siblings of one answer are an antichain under `must`: no sibling is returned
//! together with a write whose context covers it. Sound and complete for any read, since a replica
//! that holds a write holds everything that the write supersedes as superseded.
//!
//! ```text
//! c1  write "a" ─ ok
//! c1                  read ─ ok ["a"]   write "b" (context of that read) ─ ok
//! c2                                                                           read ─ ok ["a", "b"]
//! ```
//!
//! **Bounded siblings.** Each client's writes of the key are divided into chains, in which every
//! write must supersede the one before; a write joins the first chain of its client that it
//! extends. No read returns more siblings than there are chains that began before it completed. A
//! client that always writes with the context that it just read, or with that of its own last
//! write, has one chain: then the number of clients bounds the number of siblings. Each blind write
//! begins a new chain, so unless some chain has two writes, nothing is bounded and nothing is
//! tested. By the pigeonhole principle a read over the bound breaks dominance too; this invariant
//! identifies it as a sibling explosion.
//!
//! ```text
//! c1  write "a" ─ ok   write "b" (context of "a") ─ ok     one client, one chain
//! c2                                                      read ─ ok ["a", "b"]
//! ```
//!
//! Cost of dominance: O(siblings) per answer for each sibling that some write superseded before the
//! last sibling was invoked; healthy answers have next to none. Cost of bounded siblings: for each
//! write, the difference between what it covers and what its client's previous write covered
//! ([`WriteChains`]). Sources: Parker et al. 1983; Preguiça et al. 2010; sibling explosion: Riak
//! `kv#746`.

use super::{CheckInput, Findings};
use crate::{
    siblings::{
        provenance::OpKind,
        write_chains::{BegunChains, WriteChains},
    },
    verdict::SiblingFinding,
};

pub(super) fn dominance(input: &CheckInput<'_, '_>, found: &mut Findings) {
    let view = input.view;
    for read in view.sound_reads() {
        if read.returned.len() != read.visible_must.len() {
            found.tested();
        }
        if read.siblings.len() < 2 {
            continue;
        }
        let open = view.may_be_superseded(&read.returned);
        if open.is_empty() {
            continue;
        }
        for by in read.returned.iter() {
            for &superseded in &open {
                if view.writes[by].covers_must.contains(superseded) {
                    found.tested();
                    found.violated(|| {
                        let mut evidence = view.proof(superseded, by);
                        evidence.push(read.id);
                        let finding = SiblingFinding::Dominated {
                            read: read.id,
                            superseded: view.writes[superseded].id,
                            by: view.writes[by].id,
                        };
                        (evidence, finding)
                    });
                }
            }
        }
    }
}

pub(super) fn bounded_siblings(input: &CheckInput<'_, '_>, found: &mut Findings) {
    let view = input.view;
    let mut chains: Vec<WriteChains> = Vec::new();
    let mut begun = BegunChains::default();
    for (_, record) in view.records() {
        let session = record.session.at();
        let number = record.slot.at();
        if session >= chains.len() {
            chains.resize_with(session + 1, WriteChains::default);
        }
        if record.kind == OpKind::Write {
            // Nothing supersedes a write that left no trace.
            let write = Some(number).filter(|write| *write < view.traced);
            let covers = &view.writes[number].covers_must;
            begun.take(&mut chains[session], record.invoked, write, covers);
        }
    }
    for read in view.sound_reads() {
        let Some(is_allowed) = begun.allow(read.siblings.len(), read.completed) else {
            continue;
        };
        found.tested();
        if !is_allowed {
            let chains = begun.by(read.completed);
            found.violated(|| {
                let mut evidence: Vec<_> = view.ids(&read.returned).collect();
                evidence.push(read.id);
                (
                    evidence,
                    SiblingFinding::TooManySiblings {
                        read: read.id,
                        chains,
                    },
                )
            });
        }
    }
}
