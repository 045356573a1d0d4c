//! Cluster configurations and their quorums, including joint consensus (paper §6, thesis §4.3), and disk identities.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use sibcheck_base::sorting::Gather as _;

use crate::Change;

/// A node with one of its disks. With another disk it is another member, since it has lost its persistent state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Member {
    /// The position of the node.
    pub node: u32,
    /// The number of the disk; [`Member::FIRST_DISK`] for the one with which the cluster began.
    #[serde(default, skip_serializing_if = "is_first_disk")]
    pub disk: u64,
}

impl Member {
    /// The number of each node's first disk.
    pub const FIRST_DISK: u64 = 0;
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes references")]
pub(super) const fn is_first_disk(disk: &u64) -> bool {
    *disk == Member::FIRST_DISK
}

/// A cluster configuration: the voting members from a log entry on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Members {
    /// The number of configuration entries up to this one.
    pub version: u64,
    /// The members; `C_old` during joint consensus.
    pub now: BTreeSet<Member>,
    /// `C_new` during joint consensus, when every decision needs a majority of both sets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<BTreeSet<Member>>,
}

impl Members {
    /// The initial configuration: every node.
    pub(super) fn initial(nodes: u32) -> Self {
        let disk = Member::FIRST_DISK;
        Self {
            version: 0,
            now: (0..nodes).map(|node| Member { node, disk }).gather(),
            next: None,
        }
    }

    pub(super) fn sets(&self) -> impl Iterator<Item = &BTreeSet<Member>> {
        std::iter::once(&self.now).chain(&self.next)
    }

    pub(super) fn contains(&self, member: Member) -> bool {
        self.sets().any(|set| set.contains(&member))
    }

    /// Whether the members that agree form a quorum: a majority of each set.
    pub(super) fn has_quorum(&self, agrees: impl Fn(Member) -> bool) -> bool {
        self.quorum_value(|member| u64::from(agrees(member))) > 0
    }

    /// The highest value that a majority of each set has reached.
    pub(super) fn quorum_value(&self, value: impl Fn(Member) -> u64) -> u64 {
        let reached = self.sets().map(|set| {
            let mut values: Vec<u64> = set.iter().map(|member| value(*member)).collect();
            values.sort_unstable();
            values.reverse();
            values.get(values.len() / 2).copied().unwrap_or(0)
        });
        reached.min().unwrap_or(0)
    }

    /// The joint configuration `C_old,new` that starts a change. `None` if nothing would change, another change is in
    /// progress, or no member would be left. A node that joins with a new disk replaces its old one.
    pub(super) fn enter_joint(&self, member: Member, change: Change) -> Option<Self> {
        let others = self.now.iter().filter(|other| other.node != member.node);
        let mut next: BTreeSet<Member> = others.copied().gather();
        if change == Change::Join {
            next.insert(member);
        }
        let changes = self.next.is_none() && next != self.now && !next.is_empty();
        changes.then(|| Self {
            version: self.version.saturating_add(1),
            now: self.now.clone(),
            next: Some(next),
        })
    }

    /// Whether the change in progress replaces a member's disk.
    pub(super) fn replaces_disk(&self) -> bool {
        let nodes = |set: &BTreeSet<Member>| set.iter().map(|member| member.node).gather();
        let before: BTreeSet<u32> = nodes(&self.now);
        self.next.as_ref().is_some_and(|next| nodes(next) == before)
    }

    /// The configuration `C_new` that ends joint consensus; `None` if no change is in progress.
    pub(super) fn leave_joint(&self) -> Option<Self> {
        Some(Self {
            version: self.version.saturating_add(1),
            now: self.next.clone()?,
            next: None,
        })
    }
}

/// The membership changes that a node was told to make. It requests them from the leader until they are committed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Wishes", expecting = "struct Wishes")]
pub struct PendingChanges {
    /// Whether this node is to be a member.
    #[serde(rename = "own")]
    pub(super) own_change: Change,
    /// The nodes to remove, which were declared permanently down.
    #[serde(rename = "gone", default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) removals: BTreeSet<u32>,
}

impl Default for PendingChanges {
    fn default() -> Self {
        Self {
            own_change: Change::Join,
            removals: BTreeSet::new(),
        }
    }
}

/// The identity of a node's disk, and the disks of others that it vouches for.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Disks {
    /// The disk's number in configurations; `None` until the node knows whether it is its first disk.
    pub(super) own: Option<u64>,
    /// The first disks of other nodes for which this node vouches, by position.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) vouched: BTreeMap<u32, u64>,
}

impl Disks {
    /// The state on a node's first disk.
    pub(super) const FIRST: Self = Self {
        own: Some(Member::FIRST_DISK),
        vouched: BTreeMap::new(),
    };
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(node: u32, disk: u64) -> Member {
        Member { node, disk }
    }

    #[test]
    fn joint_consensus_needs_both_majorities() {
        let first = Members::initial(3);
        let joint = first.enter_joint(member(2, 0), Change::Leave).unwrap();
        let agree = |members: &Members, nodes: &[u32]| {
            members.has_quorum(|member| nodes.contains(&member.node))
        };
        assert!(agree(&first, &[0, 2]) && !agree(&first, &[0]));
        assert!(agree(&joint, &[0, 1]) && !agree(&joint, &[0, 2]));
        assert_eq!(joint.enter_joint(member(1, 0), Change::Leave), None);
        let two = joint.leave_joint().unwrap();
        assert_eq!((two.now.len(), two.leave_joint()), (2, None));
        assert_eq!(
            two.enter_joint(member(2, 0), Change::Leave),
            None,
            "it is gone"
        );
        let one = two.enter_joint(member(1, 0), Change::Leave).unwrap();
        let one = one.leave_joint().unwrap();
        assert!(agree(&one, &[0]));
        assert_eq!(
            one.enter_joint(member(0, 0), Change::Leave),
            None,
            "the last"
        );
    }

    #[test]
    fn a_new_disk_replaces_the_old_one() {
        let joint = Members::initial(3).enter_joint(member(1, 7), Change::Join);
        let joint = joint.unwrap();
        assert!(joint.contains(member(1, 0)) && joint.contains(member(1, 7)));
        let settled = joint.leave_joint().unwrap();
        assert!(settled.now.len() == 3 && !settled.contains(member(1, 0)));
    }
}
