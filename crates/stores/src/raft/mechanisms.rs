//! Counts how often a node's mechanisms were exercised. A test in which no leader was replaced, for example, says
//! little about elections.

use super::Reads;
use crate::{Amount, Load};

/// How often each mechanism was exercised on one node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct MechanismCounts {
    /// Elections started.
    pub(super) elections: u64,
    /// Elections won.
    pub(super) elections_won: u64,
    /// Requests forwarded to the leader.
    pub(super) forwarded: u64,
    /// Conflicting entries truncated from the log.
    pub(super) truncated: u64,
    /// Log compactions.
    pub(super) compactions: u64,
    /// Snapshots installed from a leader.
    pub(super) snapshots_installed: u64,
    /// Reads served under a lease.
    pub(super) lease_reads: u64,
    /// Membership changes whose joint configuration was committed.
    pub(super) membership_changes: u64,
    /// Membership changes in which a new disk replaced a lost one.
    pub(super) disk_replacements: u64,
}

const ELECTIONS_WON: &str = "leaders elected";
const FORWARDED: &str = "requests passed on to the leader";
const TRUNCATED: &str = "entries replaced by those of another leader";
const COMPACTIONS: &str = "logs shortened by a snapshot";
const SNAPSHOTS_INSTALLED: &str = "snapshots sent to a node that was far behind";
const LEASE_READS: &str = "reads answered by a lease";
const MEMBERSHIP_CHANGES: &str = "changes of the members";
const DISK_REPLACEMENTS: &str = "new disks in place of lost ones";

/// The name of the number of elections in reports.
const ELECTIONS: &str = "elections";

impl MechanismCounts {
    /// The counts by name.
    pub(crate) fn named(self, reads: Reads) -> Vec<(&'static str, u64)> {
        let mut all = vec![
            (ELECTIONS_WON, self.elections_won),
            (FORWARDED, self.forwarded),
            (TRUNCATED, self.truncated),
            (COMPACTIONS, self.compactions),
            (SNAPSHOTS_INSTALLED, self.snapshots_installed),
            (MEMBERSHIP_CHANGES, self.membership_changes),
            (DISK_REPLACEMENTS, self.disk_replacements),
        ];
        all.extend((reads == Reads::Lease).then_some((LEASE_READS, self.lease_reads)));
        all
    }

    pub(crate) fn load(self) -> Load {
        Load::of(vec![(ELECTIONS, Amount::Sum(self.elections))])
    }
}

/// The mechanisms of a cluster of this size, by name, each with the text shown if it was never exercised.
pub(crate) fn mechanisms(reads: Reads, nodes: u32) -> Vec<(&'static str, &'static str)> {
    let mut all = vec![(COMPACTIONS, "no log was shortened")];
    if nodes > 1 {
        all.extend([
            (FORWARDED, "every request went to the leader"),
            (
                SNAPSHOTS_INSTALLED,
                "no node was so far behind that it needed a snapshot",
            ),
            (MEMBERSHIP_CHANGES, "nobody left or joined"),
        ]);
    }
    if nodes > 2 {
        // With two nodes, neither is elected without the other's entries.
        all.push((TRUNCATED, "no entry of a replaced leader was dropped"));
    }
    if reads == Reads::Lease {
        all.push((LEASE_READS, "no read was answered by a lease"));
    }
    all
}
