//! Counts how often a node's mechanisms were at work. A test in which no leader was replaced, for example, says
//! little about elections.

use super::Reads;
use crate::{Amount, Load};

/// How often each mechanism was at work.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct MechanismCounts {
    /// Elections in which it stood.
    pub(super) elections: u64,
    /// Those that it won.
    pub(super) elected: u64,
    /// Requests that it passed on to the leader.
    pub(super) passed_on: u64,
    /// Entries of other leaders that it replaced.
    pub(super) replaced: u64,
    /// Snapshots that took the place of a part of its log.
    pub(super) shortened: u64,
    /// Snapshots that it got from a leader.
    pub(super) installed: u64,
    /// Reads that it answered by a lease.
    pub(super) by_lease: u64,
    /// Changes of the members that it completed.
    pub(super) changed: u64,
    /// Changes in which a new disk took the place of a lost one.
    pub(super) new_disks: u64,
}

const ELECTED: &str = "leaders elected";
const PASSED_ON: &str = "requests passed on to the leader";
const REPLACED: &str = "entries replaced by those of another leader";
const SHORTENED: &str = "logs shortened by a snapshot";
const INSTALLED: &str = "snapshots sent to a node that was far behind";
const BY_LEASE: &str = "reads answered by a lease";
const CHANGED: &str = "changes of the members";
const NEW_DISKS: &str = "new disks in place of lost ones";

/// The name of the number of elections in reports.
const ELECTIONS: &str = "elections";

impl MechanismCounts {
    /// The counts by name.
    pub(super) fn named(self, reads: Reads) -> Vec<(&'static str, u64)> {
        let mut all = vec![
            (ELECTED, self.elected),
            (PASSED_ON, self.passed_on),
            (REPLACED, self.replaced),
            (SHORTENED, self.shortened),
            (INSTALLED, self.installed),
            (CHANGED, self.changed),
            (NEW_DISKS, self.new_disks),
        ];
        all.extend((reads == Reads::Lease).then_some((BY_LEASE, self.by_lease)));
        all
    }

    pub(super) fn load(self) -> Load {
        Load::of(vec![(ELECTIONS, Amount::Sum(self.elections))])
    }
}

/// The mechanisms of a cluster of this size, by name, each with the text that is shown if it was never at work.
pub(crate) fn mechanisms(reads: Reads, nodes: u32) -> Vec<(&'static str, &'static str)> {
    let mut all = vec![(SHORTENED, "no log was shortened")];
    if nodes > 1 {
        all.extend([
            (PASSED_ON, "every request went to the leader"),
            (
                INSTALLED,
                "no node was so far behind that it needed a snapshot",
            ),
            (CHANGED, "nobody left or joined"),
        ]);
    }
    if nodes > 2 {
        // Of two nodes none is elected without the other's entries.
        all.push((REPLACED, "no entry of a replaced leader was dropped"));
    }
    if reads == Reads::Lease {
        all.push((BY_LEASE, "no read was answered by a lease"));
    }
    all
}
