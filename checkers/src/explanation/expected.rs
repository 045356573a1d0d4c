//! What answers about siblings should have been, in a few words beside each.

use sibcheck_base::numbers::count;

use super::Describer;
use crate::{
    history::OpId,
    verdict::{Difference, SiblingFinding},
};

impl Describer<'_> {
    /// What the answers that prove a finding should have been, by operation: what follows "it should".
    pub(super) fn expected(&self, finding: &SiblingFinding) -> Vec<(OpId, String)> {
        if let SiblingFinding::Diverged { reads, difference } = finding {
            return self.expected_alike(*reads, difference).into();
        }
        let one = self
            .expected_write(finding)
            .or_else(|| self.expected_siblings(finding))
            .or_else(|| self.expected_order(finding))
            .or_else(|| self.expected_version(finding));
        one.into_iter().collect()
    }

    /// The same for two reads that differ.
    fn expected_alike(
        &self,
        [first, second]: [OpId; 2],
        difference: &Difference,
    ) -> [(OpId, String); 2] {
        let what = match difference {
            Difference::Siblings { .. } => "siblings",
            Difference::Version { .. } => "clocks",
            Difference::Contexts => "context",
        };
        let same = |other| format!("have the same {what} as {}", self.who(other));
        [(first, same(second)), (second, same(first))]
    }

    /// The same for reads that lack a write.
    fn expected_write(&self, finding: &SiblingFinding) -> Option<(OpId, String)> {
        let (read, write, ignored) = match *finding {
            SiblingFinding::UpdateLost {
                read,
                write,
                ignored,
                ..
            }
            | SiblingFinding::WriteMissed {
                read,
                write,
                ignored,
            }
            | SiblingFinding::ReadWentBack {
                read,
                write,
                ignored,
                ..
            } => (read, write, ignored),
            SiblingFinding::ReadNotFollowed {
                read,
                missed,
                ignored,
                ..
            }
            | SiblingFinding::WritesReordered {
                read,
                missed,
                ignored,
                ..
            } => (read, missed, ignored),
            SiblingFinding::CauseMissed {
                read,
                ref chain,
                ignored,
            } => (read, *chain.first()?, ignored),
            _ => return None,
        };
        let write = self.value(write);
        let expectation = match ignored {
            Some(other) => format!("have {write}, not {}", self.value(other)),
            None => format!("have {write}"),
        };
        Some((read, expectation))
    }

    /// The same for reads whose siblings are wrong in another way.
    fn expected_siblings(&self, finding: &SiblingFinding) -> Option<(OpId, String)> {
        let value = |op| self.value(op);
        Some(match *finding {
            SiblingFinding::ThinAir { read, sibling, .. } => {
                (read, format!("not have {}", self.sibling(read, sibling)))
            }
            SiblingFinding::Duplicate {
                read,
                siblings: [first, _],
            } => (read, format!("have {} once", self.sibling(read, first))),
            SiblingFinding::Dominated {
                read,
                superseded,
                by,
            } => (
                read,
                format!("have {} without {}", value(by), value(superseded)),
            ),
            SiblingFinding::TooManySiblings { read, chains } => (
                read,
                format!("have {} at most", count(chains as u64, "sibling")),
            ),
            SiblingFinding::SiblingDropped {
                read,
                write,
                beside,
                ..
            } => (
                read,
                format!("have both {} and {}", value(write), value(beside)),
            ),
            SiblingFinding::CausalCycle { read, ref chain } => {
                (read, format!("not have {} yet", value(*chain.last()?)))
            }
            SiblingFinding::Resurrected { read, write, .. } => {
                (read, format!("not have {}", value(write)))
            }
            _ => return None,
        })
    }

    /// The same for reads that contradict the order of values.
    fn expected_order(&self, finding: &SiblingFinding) -> Option<(OpId, String)> {
        Some(match *finding {
            SiblingFinding::ReadsCross { reads, writes } => {
                let lacks = self.value(writes[1]);
                let other = self.value(writes[0]);
                let expectation = format!("have {lacks}, or {} {other}", self.read(reads[1]));
                (reads[0], expectation)
            }
            SiblingFinding::RegisterSplit { read } => (read, "have one value".to_owned()),
            SiblingFinding::RegisterWentBack {
                read, replaced_by, ..
            } => {
                let value = self.value(replaced_by);
                (read, format!("have {value} or a later value"))
            }
            _ => return None,
        })
    }

    /// The same for clocks, dots and contexts.
    fn expected_version(&self, finding: &SiblingFinding) -> Option<(OpId, String)> {
        Some(match *finding {
            SiblingFinding::ClockNotAbove { lower, upper, .. } => {
                let other = self.value(lower);
                (upper, format!("have a clock above that of {other}"))
            }
            SiblingFinding::FalseDominance { lower, upper } => {
                let other = self.value(lower);
                (upper, format!("not have a clock above that of {other}"))
            }
            SiblingFinding::NotAdvanced { write } => (
                write,
                format!("have a clock above its context {}", self.context(write)),
            ),
            SiblingFinding::SharedVersion {
                writes: [first, second],
            } => {
                let other = self.value(first);
                (second, format!("have another version than {other}"))
            }
            SiblingFinding::VersionChanged {
                write,
                known_from,
                read,
            } => {
                let version = self.version_in(known_from, write);
                (read, format!("have {} with {version}", self.value(write)))
            }
            SiblingFinding::OrderedAnswer { read, .. } => {
                let expectation = "have clocks of which none is above another";
                (read, expectation.to_owned())
            }
            SiblingFinding::ContextOmitsDot { read, sibling } => {
                let value = self.sibling(read, sibling);
                (read, format!("have a context that covers {value}"))
            }
            SiblingFinding::ContextShrank { earlier, read } => {
                let context = self.context(earlier);
                (read, format!("have a context that covers {context}"))
            }
            SiblingFinding::DotInOwnPast { write } => {
                (write, "have a past without its own dot".to_owned())
            }
            SiblingFinding::CounterNotGrown { earlier, later } => {
                let version = self.version(earlier);
                (later, format!("have a larger counter than {version}"))
            }
            _ => return None,
        })
    }
}
