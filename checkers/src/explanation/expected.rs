//! What answers about siblings should have been, in a few words beside each.

use super::{Describer, counted};
use crate::{
    history::OpId,
    verdict::{Difference, Finding},
};

impl Describer<'_> {
    /// What the answers that prove a finding should have been, by operation: what follows "it should".
    pub(super) fn expected(&self, finding: &Finding) -> Vec<(OpId, String)> {
        if let Finding::Diverged { reads, difference } = finding {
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
    fn expected_write(&self, finding: &Finding) -> Option<(OpId, String)> {
        let (read, write, ignored) = match *finding {
            Finding::UpdateLost {
                read,
                write,
                ignored,
                ..
            }
            | Finding::WriteMissed {
                read,
                write,
                ignored,
            }
            | Finding::ReadWentBack {
                read,
                write,
                ignored,
                ..
            } => (read, write, ignored),
            Finding::ReadNotFollowed {
                read,
                missed,
                ignored,
                ..
            }
            | Finding::WritesReordered {
                read,
                missed,
                ignored,
                ..
            } => (read, missed, ignored),
            Finding::CauseMissed {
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
    fn expected_siblings(&self, finding: &Finding) -> Option<(OpId, String)> {
        let value = |op| self.value(op);
        Some(match *finding {
            Finding::ThinAir { read, sibling, .. } => {
                (read, format!("not have {}", self.sibling(read, sibling)))
            }
            Finding::Duplicate {
                read,
                siblings: [first, _],
            } => (read, format!("have {} once", self.sibling(read, first))),
            Finding::Dominated {
                read,
                superseded,
                by,
            } => (
                read,
                format!("have {} without {}", value(by), value(superseded)),
            ),
            Finding::TooManySiblings { read, chains } => {
                (read, format!("have {} at most", counted(chains)))
            }
            Finding::SiblingDropped {
                read,
                write,
                beside,
                ..
            } => (
                read,
                format!("have both {} and {}", value(write), value(beside)),
            ),
            Finding::CausalCycle { read, ref chain } => {
                (read, format!("not have {} yet", value(*chain.last()?)))
            }
            Finding::Resurrected { read, write, .. } => {
                (read, format!("not have {}", value(write)))
            }
            _ => return None,
        })
    }

    /// The same for reads that contradict the order of values.
    fn expected_order(&self, finding: &Finding) -> Option<(OpId, String)> {
        Some(match *finding {
            Finding::ReadsCross { reads, writes } => {
                let lacks = self.value(writes[1]);
                let other = self.value(writes[0]);
                let expectation = format!("have {lacks}, or {} {other}", self.read(reads[1]));
                (reads[0], expectation)
            }
            Finding::RegisterSplit { read } => (read, "have one value".to_owned()),
            Finding::RegisterWentBack {
                read, replaced_by, ..
            } => {
                let value = self.value(replaced_by);
                (read, format!("have {value} or a later value"))
            }
            _ => return None,
        })
    }

    /// The same for clocks, dots and contexts.
    fn expected_version(&self, finding: &Finding) -> Option<(OpId, String)> {
        Some(match *finding {
            Finding::ClockNotAbove { lower, upper, .. } => {
                let other = self.value(lower);
                (upper, format!("have a clock above that of {other}"))
            }
            Finding::FalseDominance { lower, upper } => {
                let other = self.value(lower);
                (upper, format!("not have a clock above that of {other}"))
            }
            Finding::NotAdvanced { write } => (
                write,
                format!("have a clock above its context {}", self.context(write)),
            ),
            Finding::SharedVersion {
                writes: [first, second],
            } => {
                let other = self.value(first);
                (second, format!("have another version than {other}"))
            }
            Finding::VersionChanged {
                write,
                known_from,
                read,
            } => {
                let version = self.version_in(known_from, write);
                (read, format!("have {} with {version}", self.value(write)))
            }
            Finding::OrderedAnswer { read, .. } => {
                let expectation = "have clocks of which none is above another";
                (read, expectation.to_owned())
            }
            Finding::ContextOmitsDot { read, sibling } => {
                let value = self.sibling(read, sibling);
                (read, format!("have a context that covers {value}"))
            }
            Finding::ContextShrank { earlier, read } => {
                let context = self.context(earlier);
                (read, format!("have a context that covers {context}"))
            }
            Finding::DotInOwnPast { write } => {
                (write, "have a past without its own dot".to_owned())
            }
            Finding::CounterNotGrown { earlier, later } => {
                let version = self.version(earlier);
                (later, format!("have a larger counter than {version}"))
            }
            _ => return None,
        })
    }
}
