//! Dotted version vectors: contexts cover what was returned, and dots only grow.
//!
//! **Context covers.** The context of a read includes every dot that the read returned, and the
//! context of a final read includes every context of the key that was read before it was invoked.
//! (If a context omits a returned dot, the next write becomes a sibling of that value instead of
//! its successor; if a context shrinks, the store has forgotten something.) Where reads may leave
//! tombstones out, a key with deletes is exempt from the second rule: once its tombstones are
//! removed, its context starts empty.
//!
//! ```text
//! c1  write "a" ─ ok dot (n1, 1)
//! c2                             read ─ ok ["a" dot (n1, 1)] context {}
//! ```
//!
//! **Dot discipline.** A dot is not in its own past. For one actor and key, if a write was
//! acknowledged before another was invoked, it has the smaller counter, even if the actor restarted
//! in between.
//!
//! ```text
//! c1  write "a" ─ ok dot (n1, 2)
//! c2                             write "b" ─ ok dot (n1, 1)
//! ```
//!
//! Both are sound and complete as stated, for reported dots. Cost: O(n log n), times the entries of
//! a clock; a final read whose context shrank is compared with all reads before it. Sources:
//! Preguiça et al. 2010, Almeida et al. 2014; Riak `kv#679` for counters that restart.

use std::collections::BTreeMap;

use super::{CheckInput, Findings};
use crate::{
    history::{Name, ReportedClock, Sibling, TimeNs, Version},
    siblings::{
        causality::KeyView,
        clock_table::KnownVersion,
        dot_growth::DotGrowth,
        same_clock::{includes, includes_dot},
    },
    verdict::SiblingFinding,
};

pub(super) fn context_covers(input: &CheckInput<'_, '_>, found: &mut Findings) {
    if !input.passed(input.local.contexts_include, found) {
        look_for_omitted_dots(input.view, found);
    }
    if !input.view.hides_deletes() && input.view.final_reads().next().is_some() {
        look_for_shrunk_contexts(input, found);
    }
}

fn look_for_omitted_dots(view: &KeyView<'_>, found: &mut Findings) {
    for read in view.sound_reads() {
        let answer = read.read();
        let Some(context) = &answer.context else {
            continue;
        };
        for (sibling, returned) in answer.siblings.iter().enumerate() {
            let Some(is_included) = includes_returned(context, returned) else {
                continue;
            };
            found.tested();
            if !is_included {
                found.violated(|| {
                    (
                        vec![read.id],
                        SiblingFinding::ContextOmitsDot {
                            read: read.id,
                            sibling,
                        },
                    )
                });
            }
        }
    }
}

/// Whether the context of an answer includes the dot of a sibling. `None` if that has no dot.
pub(super) fn includes_returned(context: &ReportedClock, sibling: &Sibling) -> Option<bool> {
    match &sibling.version {
        Some(Version::Dotted { actor, counter, .. }) => {
            Some(includes_dot(context, actor.as_str(), *counter))
        }
        _ => None,
    }
}

fn look_for_shrunk_contexts(input: &CheckInput<'_, '_>, found: &mut Findings) {
    let view = input.view;
    // What was joined beforehand includes the contexts of reads that are not sound, if there are any.
    let early = input.all_sound.then_some(&input.local.early_contexts);
    let is_joined =
        |completed| early.is_some() && view.provenance().is_before_final_reads(completed);
    let mut contexts: Vec<_> = view
        .sound_reads()
        .filter(|read| !is_joined(read.completed))
        .filter_map(|read| Some((read.completed, read.id, read.read().context.as_ref()?)))
        .collect();
    contexts.sort_unstable_by_key(|(completed, id, _)| (*completed, *id));
    let mut finals: Vec<_> = view
        .final_reads()
        .filter_map(|read| Some((read, read.read().context.as_ref()?)))
        .collect();
    finals.sort_by_key(|(read, _)| read.invoked);
    let mut before = 0;
    let mut all = early.cloned().unwrap_or_default();
    let mut shrunk = Vec::new();
    for (read, context) in finals {
        let completed = contexts[before..]
            .iter()
            .take_while(|(completed, ..)| *completed < read.invoked);
        for (.., earlier) in completed {
            all.add(earlier);
            before += 1;
        }
        let at_once = contexts[before..]
            .iter()
            .take_while(|(completed, ..)| *completed == read.invoked);
        let at_once = at_once.filter(|(_, id, _)| view.precedes(*id, read.id));
        let mut covered = all.is_in(context);
        let mut tested = all.contexts;
        for (.., earlier) in at_once {
            tested += 1;
            covered &= includes(context, earlier);
        }
        found.tested_times(tested);
        if !covered {
            shrunk.push((read, context));
        }
    }
    shrunk.sort_by_key(|(read, _)| read.id);
    for (read, context) in shrunk {
        for earlier in view.sound_reads() {
            let Some(before) = &earlier.read().context else {
                continue;
            };
            if view.precedes(earlier.id, read.id) && !includes(context, before) {
                found.violated(|| {
                    let earlier = earlier.id;
                    let read = read.id;
                    (
                        vec![earlier, read],
                        SiblingFinding::ContextShrank { earlier, read },
                    )
                });
            }
        }
    }
}

/// The largest counter of each entry of several contexts.
#[derive(Clone, Default)]
pub(super) struct ContextJoin<'h> {
    /// How many were joined.
    contexts: u64,
    /// The position of each name in `highest`.
    known: BTreeMap<&'h Name, usize>,
    highest: Vec<u64>,
    /// The names of the last context, which most contexts share, and their positions.
    names: &'h [Name],
    positions: Vec<usize>,
}

impl<'h> ContextJoin<'h> {
    pub(super) fn add(&mut self, context: &'h ReportedClock) {
        self.contexts += 1;
        let names = context.entries().names();
        if !std::ptr::eq(self.names, names) {
            self.positions.clear();
            for name in names {
                let next = self.known.len();
                self.positions.push(*self.known.entry(name).or_insert(next));
            }
            self.highest.resize(self.known.len(), 0);
            self.names = names;
        }
        for (&at, &counter) in self.positions.iter().zip(context.entries().counters()) {
            self.highest[at] = self.highest[at].max(counter);
        }
    }

    /// True when a context includes every entry.
    fn is_in(&self, context: &ReportedClock) -> bool {
        let mut entries = context.entries().iter();
        self.known.iter().all(|(name, &at)| {
            let entry = entries.find(|(known, _)| known >= name);
            entry.is_some_and(|(known, counter)| known == *name && *counter >= self.highest[at])
        })
    }
}

pub(super) fn dot_discipline(input: &CheckInput<'_, '_>, found: &mut Findings) {
    let view = input.view;
    let clocks = input.clocks;
    let mut growth = DotGrowth::new(clocks.actors());
    for (number, write) in view.writes.iter().enumerate() {
        let is_acknowledged = |known: &KnownVersion<'_>| known.reported_by == write.id;
        let known = clocks.known(number).filter(is_acknowledged);
        let Some(dot) = known.and_then(|_| clocks.dot(number)) else {
            continue;
        };
        found.tested();
        if clocks.has_row(number) && clocks.holds_dot(number, number) {
            found.violated(|| {
                (
                    vec![write.id],
                    SiblingFinding::DotInOwnPast { write: write.id },
                )
            });
        }
        let acknowledged = if write.acknowledged() {
            write.completed
        } else {
            None
        };
        let times = (write.invoked, acknowledged.unwrap_or(TimeNs::MAX));
        if let Some(earlier) = growth.take(number, times, dot) {
            let earlier = view.writes[earlier].id;
            let later = write.id;
            found.violated(|| {
                (
                    vec![earlier, later],
                    SiblingFinding::CounterNotGrown { earlier, later },
                )
            });
        }
    }
}
