//! Explains the findings of the sibling checker.

use sibcheck_base::numbers::count;

use super::{Describer, Explanation, kinds};
use crate::{
    display,
    history::OpId,
    object_model::ObjectModel,
    verdict::{Difference, SiblingFinding, ThinAir},
};

impl Describer<'_> {
    /// Explains a finding about this key.
    #[expect(clippy::too_many_lines, reason = "an arm for each finding")]
    pub(super) fn explain(&self, finding: &SiblingFinding, key: &str) -> Explanation {
        let value = |op| self.value(op);
        let reader = |op| self.reader(op);
        match *finding {
            SiblingFinding::ThinAir {
                read,
                sibling,
                origin,
            } => self.thin_air(read, sibling, origin, key),
            SiblingFinding::Duplicate {
                read,
                siblings: [first, _],
            } => kinds::DUPLICATE_SIBLING.explain(format!(
                "{} returned {} twice for key {key}, although it was written once",
                reader(read),
                self.sibling(read, first)
            )),
            SiblingFinding::Dominated {
                read,
                superseded,
                by,
            } => {
                let old = value(superseded);
                let new = value(by);
                kinds::SUPERSEDED_SIBLING
                    .explain(format!(
                        "{} returned {old} for key {key} together with {new}, which supersedes it",
                        reader(read)
                    ))
                    .with(match self.history.header.model {
                        ObjectModel::Context => {
                            format!("The context of {} covers {old}", self.described_write(by))
                        }
                        ObjectModel::Replica => {
                            format!("{} had seen {old} when it accepted {new}", self.node_of(by))
                        }
                    })
            }
            SiblingFinding::TooManySiblings { read, chains } => {
                let returned = self.answered(read).map_or(0, |read| read.siblings.len());
                kinds::SIBLING_EXPLOSION
                    .explain(format!("{} returned {} for key {key}, but at most {chains} can be concurrent", reader(read), count(returned as u64, "sibling")))
                    .with("Every other write is covered by the context of its own client's next write")
            }
            SiblingFinding::SiblingDropped {
                read,
                write,
                seen_by,
                beside,
            } => {
                let lost = value(write);
                let kept = value(beside);
                let only = if self
                    .answered(read)
                    .is_some_and(|read| read.siblings.len() == 1)
                {
                    format!("returns only {kept}")
                } else {
                    format!("lacks {lost}")
                };
                kinds::DROPPED_SIBLING
                    .explain(format!(
                        "{lost} and {kept} were written concurrently to key {key}, but {} {only}",
                        reader(read)
                    ))
                    .with(match self.why_unseen(beside, write) {
                        Some(why) => format!("Neither may replace the other: {why}"),
                        None => {
                            "Neither write had seen the other, so neither may replace the other"
                                .to_owned()
                        }
                    })
                    .with_all(self.why_siblings_are_required())
                    .with_all(self.took_effect(write, seen_by))
            }
            SiblingFinding::UpdateLost {
                read,
                write,
                seen_by,
                ignored,
            } => {
                let how = if seen_by.is_some() {
                    "had been read"
                } else {
                    "was acknowledged"
                };
                let lacks = if self.is_delete(write) {
                    "ignores"
                } else {
                    "lacks"
                };
                kinds::LOST_WRITE
                    .explain(format!(
                        "{} {how}, but {} of key {key} {lacks} it",
                        value(write),
                        self.read_of(read)
                    ))
                    .with(self.not_superseded(read, write, ignored))
                    .with_all(self.took_effect(write, seen_by))
            }
            SiblingFinding::Resurrected {
                read,
                write,
                by,
                seen_by,
            } => kinds::RESURRECTED_VALUE
                .explain(format!(
                    "{} returned {} for key {key} after {} had superseded it",
                    reader(read),
                    value(write),
                    value(by)
                ))
                .with(format!("It was already gone in {}", self.read(seen_by))),
            SiblingFinding::Diverged {
                reads,
                ref difference,
            } => self.diverged(reads, difference, key),
            SiblingFinding::ClockNotAbove {
                lower,
                through,
                upper,
            } => {
                let old = value(lower);
                let new = value(upper);
                kinds::FALSE_CONCURRENCY
                    .explain(format!("{new} supersedes {old} on key {key}, but its version does not dominate that of {old}"))
                    .with(format!("{new} has {}, and {old} has {}", self.version(upper), self.version(lower)))
                    .with(match self.history.header.model {
                        ObjectModel::Context => format!("{new} was written with the context of {}, which covers {old}", self.source(through)),
                        ObjectModel::Replica => format!("{new} was written directly after {}, which returned {old}", self.source(through)),
                    })
            }
            SiblingFinding::FalseDominance { lower, upper } => {
                let old = value(lower);
                let new = value(upper);
                let why = match self.history.header.model {
                    ObjectModel::Context => format!(
                        "Nothing that {} had seen by then covers {old}",
                        self.client(upper)
                    ),
                    ObjectModel::Replica => self
                        .why_unseen(upper, lower)
                        .unwrap_or_else(|| self.completed_before(upper, lower)),
                };
                kinds::FALSE_DOMINANCE
                    .explain(format!("the version of {new} dominates that of {old} on key {key}, although its writer had not seen {old}"))
                    .with(format!("{new} has {}, and {old} has {}", self.version(upper), self.version(lower)))
                    .with(why)
            }
            SiblingFinding::NotAdvanced { write } => kinds::CLOCK_NOT_ADVANCED
                .explain(format!(
                    "{} got a version on key {key} that does not dominate the context of its write",
                    value(write)
                ))
                .with(format!(
                    "The context was {}, and the write got {}",
                    self.context(write),
                    self.version(write)
                )),
            SiblingFinding::SharedVersion {
                writes: [first, second],
            } => kinds::REUSED_VERSION.explain(format!(
                "{} and {} on key {key} both got {}",
                value(first),
                value(second),
                self.version(first)
            )),
            SiblingFinding::VersionChanged {
                write,
                known_from,
                read,
            } => {
                let source = if known_from == write {
                    "its acknowledgement".to_owned()
                } else {
                    self.read(known_from)
                };
                kinds::CHANGED_VERSION
                    .explain(format!(
                        "{} returned {} for key {key} with another version than before",
                        reader(read),
                        value(write)
                    ))
                    .with(format!(
                        "It has {} now, and had {} in {source}",
                        self.version_in(read, write),
                        self.version_in(known_from, write)
                    ))
            }
            SiblingFinding::OrderedAnswer {
                read,
                siblings: [low, high],
            } => kinds::ORDERED_SIBLINGS
                .explain(format!(
                    "{} returned {} and {} for key {key}, whose versions are not concurrent",
                    reader(read),
                    self.sibling(read, low),
                    self.sibling(read, high)
                ))
                .with(format!(
                    "They have {} and {}",
                    self.sibling_version(read, low),
                    self.sibling_version(read, high)
                )),
            SiblingFinding::ContextOmitsDot { read, sibling } => kinds::INCOMPLETE_CONTEXT
                .explain(format!(
                    "{} returned {} for key {key} with a context that does not cover it",
                    reader(read),
                    self.sibling(read, sibling)
                ))
                .with(format!(
                    "The context {} lacks {}",
                    self.context(read),
                    self.sibling_version(read, sibling)
                )),
            SiblingFinding::ContextShrank { earlier, read } => kinds::INCOMPLETE_CONTEXT
                .explain(format!(
                    "{} returned a context for key {key} that lacks part of an earlier one",
                    reader(read)
                ))
                .with(format!(
                    "It is {}, and {} had returned {}",
                    self.context(read),
                    self.read(earlier),
                    self.context(earlier)
                )),
            SiblingFinding::DotInOwnPast { write } => kinds::DOT_IN_OWN_PAST
                .explain(format!(
                    "the version of {} on key {key} supersedes itself",
                    value(write)
                ))
                .with(format!("It has {}", self.version(write))),
            SiblingFinding::CounterNotGrown { earlier, later } => {
                let old = value(earlier);
                let new = value(later);
                kinds::VERSION_REGRESSION
                    .explain(format!("{new} was written to key {key} after {old}, but its dot has no larger counter"))
                    .with(format!("{new} has {}, and {old} has {}", self.version(later), self.version(earlier)))
            }
            SiblingFinding::ReadsCross {
                reads: [first, second],
                writes: [one, other],
            } => {
                let one = value(one);
                let other = value(other);
                kinds::CROSSED_READS
                    .explain(format!("one read of key {key} saw {one} without {other}, and another saw {other} without {one}"))
                    .with(format!("Whichever of {} and {} came second must see both", self.read(first), self.read(second)))
            }
            SiblingFinding::WriteMissed {
                read,
                write,
                ignored,
            } => {
                let own = if self.op(read).client == self.op(write).client {
                    "its own"
                } else {
                    "the"
                };
                let what = if self.is_delete(write) {
                    "delete".to_owned()
                } else {
                    format!("write of {}", value(write))
                };
                kinds::STALE_READ
                    .explain(format!(
                        "{} read {} for key {key} after {own} {what} was acknowledged",
                        self.client(read),
                        self.result(read)
                    ))
                    .with(self.not_superseded(read, write, ignored))
            }
            SiblingFinding::ReadWentBack {
                earlier,
                read,
                write,
                ignored,
            } => kinds::NON_MONOTONIC_READ
                .explain(format!(
                    "{} does not see {} on key {key}, which an earlier read had returned",
                    reader(read),
                    value(write)
                ))
                .with(format!("The earlier one is {}", self.read(earlier)))
                .with(self.not_superseded(read, write, ignored)),
            SiblingFinding::WritesReordered {
                read,
                missed,
                saw,
                ignored,
            } => kinds::REORDERED_WRITES
                .explain(format!(
                    "{} saw {} but not the earlier {} on key {key}",
                    self.client(read),
                    value(saw),
                    value(missed)
                ))
                .with(self.completed_before(missed, saw))
                .with_all(ignored.map(|_| self.not_superseded(read, missed, ignored))),
            SiblingFinding::ReadNotFollowed {
                read,
                missed,
                seen_by,
                saw,
                ignored,
            } => {
                let cause = value(missed);
                let effect = value(saw);
                kinds::CAUSALITY_VIOLATION
                    .explain(format!(
                        "{} saw {effect} but not {cause} on key {key}, which its writer had read",
                        self.client(read)
                    ))
                    .with(format!(
                        "Before {} wrote {effect}, {} had returned {cause}",
                        self.client(saw),
                        self.read(seen_by)
                    ))
                    .with(self.not_superseded(read, missed, ignored))
            }
            SiblingFinding::CauseMissed {
                read,
                ref chain,
                ignored,
            } => {
                let write = chain.first().copied().unwrap_or(read);
                kinds::CAUSALITY_VIOLATION
                    .explain(format!(
                        "{} does not see {} on key {key}, which happened before it",
                        reader(read),
                        value(write)
                    ))
                    .with(self.chain(chain))
                    .with(self.not_superseded(read, write, ignored))
            }
            SiblingFinding::CausalCycle { read, ref chain } => {
                let write = chain.last().copied().unwrap_or(read);
                kinds::FUTURE_READ
                    .explain(format!(
                        "{} returned {} for key {key}, whose write depends on that read",
                        reader(read),
                        value(write)
                    ))
                    .with(self.chain(chain))
            }
            SiblingFinding::RegisterSplit { read } => kinds::UNEXPECTED_SIBLINGS.explain(format!(
                "{} returned {} for key {key}, but an atomic register holds one value",
                reader(read),
                self.result(read)
            )),
            SiblingFinding::RegisterWentBack {
                read,
                first_done,
                replaced_by,
                begun,
                done,
            } => kinds::STALE_READ
                .explain(format!(
                    "{} read {} for key {key} after {} had replaced that",
                    self.client(read),
                    self.result(read),
                    value(replaced_by)
                ))
                .with_all(first_done.map(|first| self.completed_before(first, begun)))
                .with(self.completed_before(done, read)),
            SiblingFinding::RegisterCircle { ref steps } => kinds::NOT_LINEARIZABLE
                .explain(format!(
                    "no order of the writes to key {key} explains all reads"
                ))
                .with_all(
                    steps
                        .iter()
                        .map(|[done, begun]| self.completed_before(*done, *begun)),
                ),
        }
    }

    /// A returned value that no write explains.
    fn thin_air(&self, read: OpId, sibling: usize, origin: ThinAir, key: &str) -> Explanation {
        let returned = format!(
            "{} returned {} for key {key}",
            self.reader(read),
            self.sibling(read, sibling)
        );
        match origin {
            ThinAir::NeverWritten => kinds::GARBAGE_READ
                .explain(format!("{returned}, which nobody wrote"))
                .with_all(self.mangled_write(read, sibling)),
            ThinAir::OtherKey { write } => kinds::GARBAGE_READ.explain(format!(
                "{returned}, but {} wrote it to key {}",
                self.client(write),
                self.key(write)
            )),
            ThinAir::Altered { write } => kinds::GARBAGE_READ.explain(format!(
                "{returned}, but {} wrote it as {}",
                self.client(write),
                self.value(write)
            )),
            ThinAir::Failed { write } => kinds::ABORTED_READ.explain(format!(
                "{returned}, although its write by {} was refused",
                self.client(write)
            )),
            ThinAir::NotYetWritten { write } => kinds::FUTURE_READ
                .explain(format!("{returned} before it was written"))
                .with(format!(
                    "{} invoked the write at {}",
                    self.client(write),
                    self.when(write)
                )),
        }
    }

    /// Describes the write in the evidence of a garbage read, if there is one.
    fn mangled_write(&self, read: OpId, sibling: usize) -> Option<String> {
        let write = *self.evidence.iter().find(|op| self.op(**op).is_write())?;
        let returned = self
            .answered(read)?
            .siblings
            .get(sibling)?
            .value
            .data
            .to_json();
        let written = self.op(write).write().value.data.to_json();
        Some(if self.is_delete(write) {
            format!(
                "It is the tombstone of the delete by {}, but the response does not mark it as one",
                self.client(write)
            )
        } else if self.op(write).key != self.op(read).key {
            format!(
                "{} wrote it to key {} instead",
                self.who(write),
                self.key(write)
            )
        } else if display::is_beginning(&returned, &written) {
            format!("It is only the beginning of what {} wrote", self.who(write))
        } else {
            format!(
                "It may be a mangled copy of {}, which {} wrote",
                self.value(write),
                self.who(write)
            )
        })
    }

    /// Two final reads that disagree.
    fn diverged(
        &self,
        [first, second]: [OpId; 2],
        difference: &Difference,
        key: &str,
    ) -> Explanation {
        let (what, [one, other]) = match *difference {
            Difference::Siblings { .. } => (
                format!("the siblings of key {key}"),
                [first, second].map(|read| self.result(read)),
            ),
            Difference::Version { write } => (
                format!("the version of {} on key {key}", self.value(write)),
                [first, second].map(|read| self.version_in(read, write)),
            ),
            Difference::Contexts => (
                format!("the context of key {key}"),
                [first, second].map(|read| self.context(read)),
            ),
        };
        kinds::DIVERGENCE
            .explain(format!(
                "final reads disagree on {what} after all faults have healed"
            ))
            .with(format!(
                "{} got {one}, and {} got {other}",
                self.who(first),
                self.who(second)
            ))
    }
}
