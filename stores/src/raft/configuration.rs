//! What nodes know of the members and of their disks.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::Change;

/// A node with one of its disks. With another disk it is another member, since it has forgotten what it promised.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Member {
    /// The position of the node.
    pub node: u32,
    /// The number of the disk; [`Member::FIRST_DISK`] for the one with which the cluster began.
    #[serde(default, skip_serializing_if = "is_first")]
    pub disk: u64,
}

impl Member {
    /// The number of each node's first disk.
    pub const FIRST_DISK: u64 = 0;
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes references")]
pub(super) const fn is_first(disk: &u64) -> bool {
    *disk == Member::FIRST_DISK
}

/// Who decides, from an entry of the log on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Members {
    /// How many steps of changes there were before.
    pub version: u64,
    /// The members.
    pub now: BTreeSet<Member>,
    /// The members after the change that is under way, if one is. Until then both sets must agree.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<BTreeSet<Member>>,
}

impl Members {
    /// The members with which a cluster begins: every node.
    pub(super) fn first(nodes: u32) -> Self {
        let disk = Member::FIRST_DISK;
        Self {
            version: 0,
            now: (0..nodes).map(|node| Member { node, disk }).collect(),
            next: None,
        }
    }

    pub(super) fn sets(&self) -> impl Iterator<Item = &BTreeSet<Member>> {
        std::iter::once(&self.now).chain(&self.next)
    }

    pub(super) fn include(&self, member: Member) -> bool {
        self.sets().any(|set| set.contains(&member))
    }

    /// Whether these decide something: more than half of each set.
    pub(super) fn decide(&self, agrees: impl Fn(Member) -> bool) -> bool {
        self.reached(|member| u64::from(agrees(member))) > 0
    }

    /// The greatest number that more than half of each set have reached.
    pub(super) fn reached(&self, number: impl Fn(Member) -> u64) -> u64 {
        let reached = self.sets().map(|set| {
            let mut numbers: Vec<u64> = set.iter().map(|member| number(*member)).collect();
            numbers.sort_unstable();
            numbers.reverse();
            numbers.get(numbers.len() / 2).copied().unwrap_or(0)
        });
        reached.min().unwrap_or(0)
    }

    /// The first step of a change. `None` if it changes nothing, if another change is under way, or if nobody would be
    /// left. A node that joins with a new disk takes the place of its old one.
    pub(super) fn changing(&self, member: Member, change: Change) -> Option<Self> {
        let others = self.now.iter().filter(|other| other.node != member.node);
        let mut next: BTreeSet<Member> = others.copied().collect();
        if change == Change::Join {
            next.insert(member);
        }
        let changes = self.next.is_none() && next != self.now && !next.is_empty();
        changes.then(|| Self {
            version: self.version + 1,
            now: self.now.clone(),
            next: Some(next),
        })
    }

    /// Whether a member gets another disk in the change that is under way.
    pub(super) fn replace_a_disk(&self) -> bool {
        let nodes = |set: &BTreeSet<Member>| set.iter().map(|member| member.node).collect();
        let before: BTreeSet<u32> = nodes(&self.now);
        self.next.as_ref().is_some_and(|next| nodes(next) == before)
    }

    /// The second step of the change that is under way, if one is.
    pub(super) fn changed(&self) -> Option<Self> {
        Some(Self {
            version: self.version + 1,
            now: self.next.clone()?,
            next: None,
        })
    }
}

/// What a node was told about the members, and asks the leader for until it is so.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wishes {
    /// Whether it is to be a member itself.
    pub(super) own: Change,
    /// Nodes that never come back.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) gone: BTreeSet<u32>,
}

impl Default for Wishes {
    fn default() -> Self {
        Self {
            own: Change::Join,
            gone: BTreeSet::new(),
        }
    }
}

/// What a node knows of its disk and those of others.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Disks {
    /// The number under which its disk is a member; `None` until the node knows whether it is the first one.
    pub(super) own: Option<u64>,
    /// The first disks of other nodes for which it vouches, by position.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) vouched: BTreeMap<u32, u64>,
}

impl Disks {
    /// On the first disk of a node.
    pub(super) const FIRST: Self = Self {
        own: Some(Member::FIRST_DISK),
        vouched: BTreeMap::new(),
    };

    /// Whether the node knows whether its disk is the first one. Until then it takes no part in anything.
    pub(super) const fn is_known(&self) -> bool {
        self.own.is_some()
    }

    /// The number under which its disk is a member.
    pub(super) fn number(&self) -> u64 {
        self.own.unwrap_or(u64::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(node: u32, disk: u64) -> Member {
        Member { node, disk }
    }

    #[test]
    fn a_change_needs_both_majorities_until_it_is_over() {
        let first = Members::first(3);
        let joint = first.changing(member(2, 0), Change::Leave).unwrap();
        let agree = |members: &Members, nodes: &[u32]| {
            members.decide(|member| nodes.contains(&member.node))
        };
        assert!(agree(&first, &[0, 2]) && !agree(&first, &[0]));
        assert!(agree(&joint, &[0, 1]) && !agree(&joint, &[0, 2]));
        assert_eq!(joint.changing(member(1, 0), Change::Leave), None);
        let two = joint.changed().unwrap();
        assert_eq!((two.now.len(), two.changed()), (2, None));
        assert_eq!(
            two.changing(member(2, 0), Change::Leave),
            None,
            "it is gone"
        );
        let one = two.changing(member(1, 0), Change::Leave).unwrap();
        let one = one.changed().unwrap();
        assert!(agree(&one, &[0]));
        assert_eq!(one.changing(member(0, 0), Change::Leave), None, "the last");
    }

    #[test]
    fn a_new_disk_takes_the_place_of_the_old_one() {
        let joint = Members::first(3).changing(member(1, 7), Change::Join);
        let joint = joint.unwrap();
        assert!(joint.include(member(1, 0)) && joint.include(member(1, 7)));
        let settled = joint.changed().unwrap();
        assert!(settled.now.len() == 3 && !settled.include(member(1, 0)));
    }
}
