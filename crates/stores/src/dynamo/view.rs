//! The members of the cluster, and how they change.
//!
//! A change goes through two *versions* of the view. In the pending one, quorums need owners among both the
//! old and the new members; in the settled one, among the new members only. One node, the *claimant*, makes
//! all changes, one after the other (the pattern of Riak's claimant), so versions are totally ordered. It
//! settles a change when every old and new member has reported that it uses the pending view and has handed
//! over the keys that others own from now on. Then
//!
//! - no quorum of an older view can form, because members refuse requests under any version but their own;
//! - what a quorum of the old owners had, the same number of new owners have.
//!
//! A node that has left may have received data after it handed its keys over. The next change waits until the
//! node has handed over that too, and is empty. So no node has data from a version that others have
//! forgotten.
//!
//! So a read with a quorum under any version sees each write that was acknowledged before it under any
//! version. A member that is down, or goes down while it leaves, delays changes and nothing else.
//!
//! A node that never comes back can be *removed*, which is a step of its own that waits for all other nodes. From then
//! on nobody asks a removed node, counts its answers or waits for it, and the claimant makes it leave. It still counts
//! as an owner until then, so a quorum of the owners that are left has what any quorum had. Should it come back, it
//! learns of its removal from the view and forgets its data, since others may have forgotten what it still has.
//!
//! If the claimant itself is removed, the member that was told so succeeds it. Each successor numbers its versions from
//! the next [`TERM`] of its own, so no two nodes ever give out the same version.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use sibcheck_base::sorting::Gather as _;
use sibcheck_clocks::VectorClock;

use crate::{Change, Key};

/// One version of the membership. Views are ordered by version first. Two views have the same version only if
/// a claimant has lost its storage; then the greater one wins everywhere.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct View {
    /// The version number, which grows with each step of a change.
    pub version: u64,
    /// The node that makes changes, by position.
    pub claimant: u32,
    /// The members, by their positions.
    pub members: BTreeSet<u32>,
    /// The members after the pending change, if there is one: the same members if it only reaps tombstones.
    pub next: Option<BTreeSet<u32>>,
    /// Former members that may still have data to hand over.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub leaving: BTreeSet<u32>,
    /// Deleted keys that all members forget with this version, each with the events that are forgotten.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reaped: Vec<(Key, VectorClock)>,
    /// Nodes that were removed by force and have not joined again since.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub removed: BTreeSet<u32>,
}

/// The number of versions that a claimant has before those of its successors begin.
const TERM: u64 = 1 << 32;

/// Versions are below this: more than a cluster will ever need, and exact in every reader of JSON.
const VERSIONS: u64 = 1 << 53;

impl View {
    /// The first view: every node of the cluster is a member.
    pub fn first(nodes: u32) -> Self {
        Self {
            version: 0,
            claimant: 0,
            members: (0..nodes).gather(),
            next: None,
            leaving: BTreeSet::new(),
            reaped: Vec::new(),
            removed: BTreeSet::new(),
        }
    }

    /// The view in which this change is pending. `None` if it changes nothing, if another change is pending,
    /// or if no member would be left. A node that joins is no longer a removed one.
    pub fn with(&self, node: u32, change: Change) -> Option<Self> {
        let (mut next, mut removed) = (self.members.clone(), self.removed.clone());
        let changed = match change {
            Change::Join => {
                removed.remove(&node);
                next.insert(node)
            }
            Change::Leave => next.remove(&node),
        };
        if !changed || self.next.is_some() || next.is_subset(&removed) {
            return None;
        }
        Some(Self {
            next: Some(next),
            leaving: BTreeSet::new(),
            removed,
            ..self.following()?
        })
    }

    /// The view without these nodes, by decision of the node `by` in a cluster of `nodes` nodes. `None` if they are
    /// not in the view, or if no member would be left.
    pub fn without(&self, gone: &BTreeSet<u32>, by: u32, nodes: u32) -> Option<Self> {
        let removed: BTreeSet<u32> = self.removed.union(gone).copied().gather();
        let leaves_none = |members: &BTreeSet<u32>| members.is_subset(&removed);
        let in_view = gone.iter().any(|node| self.names(*node));
        if !in_view || leaves_none(&self.members) || self.next.as_ref().is_some_and(leaves_none) {
            return None;
        }
        let following = self.following()?;
        let version = if by == self.claimant {
            following.version
        } else {
            // The first term after this one that belongs to the successor.
            let nodes = u64::from(nodes.max(1));
            let next = self.version / TERM + 1;
            let own = next + (u64::from(by) + nodes - next % nodes) % nodes;
            own.checked_mul(TERM)
                .filter(|version| *version < VERSIONS)?
        };
        Some(Self {
            version,
            claimant: by,
            leaving: self.leaving.difference(&removed).copied().gather(),
            removed,
            ..following
        })
    }

    /// Whether changes wait for this node: it is a member, or becomes or was one, and is not removed.
    pub fn names(&self, node: u32) -> bool {
        !self.removed.contains(&node)
            && (self.leaving.contains(&node) || self.involved().contains(&node))
    }

    /// Whether there was another version between an earlier one and this one. No member misses one, so a node that did
    /// has an old copy of its disk.
    pub fn skips_after(&self, earlier: &Self) -> bool {
        if self.version / TERM == earlier.version / TERM {
            self.version > earlier.version + 1
        } else {
            !self.version.is_multiple_of(TERM)
        }
    }

    /// The view in which members find out which tombstones nobody needs. `None` if a change is pending.
    pub fn reaping(&self) -> Option<Self> {
        if self.next.is_some() {
            return None;
        }
        Some(Self {
            next: Some(self.members.clone()),
            ..self.following()?
        })
    }

    /// This view under the next version, if there is one, with no keys to reap.
    fn following(&self) -> Option<Self> {
        let version = self.version + 1;
        (version < VERSIONS).then(|| Self {
            version,
            reaped: Vec::new(),
            ..self.clone()
        })
    }

    /// The members after the pending change, if it changes the members.
    pub fn next_members(&self) -> Option<&BTreeSet<u32>> {
        self.next.as_ref().filter(|next| **next != self.members)
    }

    /// The view after the pending change, if there is one.
    pub fn settled(&self) -> Option<Self> {
        let members = self.next.clone()?;
        let mut present = members.difference(&self.removed).copied();
        let stays = members.contains(&self.claimant);
        let first = present.next()?;
        let left = self.members.difference(&members).copied();
        Some(Self {
            claimant: if stays { self.claimant } else { first },
            leaving: left.filter(|node| !self.removed.contains(node)).gather(),
            members,
            next: None,
            ..self.following()?
        })
    }

    /// The members before and after the change that is pending, without those that were removed.
    pub fn involved(&self) -> BTreeSet<u32> {
        let all = self.members.iter().chain(self.next.iter().flatten());
        let present = all.filter(|node| !self.removed.contains(node));
        present.copied().gather()
    }

    /// Whether the view is valid in a cluster of this size: it has members, and names only nodes of the
    /// cluster. A view from another node may be anything.
    pub fn is_of(&self, nodes: usize) -> bool {
        let known = |node: &u32| (*node as usize) < nodes;
        let are_members =
            |all: &BTreeSet<u32>| all.iter().all(known) && !all.is_subset(&self.removed);
        self.version < VERSIONS
            && self.leaving.iter().all(known)
            && self.removed.iter().all(known)
            && known(&self.claimant)
            && are_members(&self.members)
            && self.next.as_ref().is_none_or(are_members)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_is_pending_first_and_settled_then() {
        let first = View::first(3);
        let pending = first.with(2, Change::Leave).unwrap();
        assert!(pending > first);
        assert_eq!(pending.involved(), BTreeSet::from([0, 1, 2]));
        assert_eq!(pending.with(1, Change::Leave), None, "one at a time");
        let settled = pending.settled().unwrap();
        assert!(settled > pending);
        assert_eq!(settled.members, BTreeSet::from([0, 1]));
        assert_eq!(settled.leaving, BTreeSet::from([2]));
        assert_eq!(settled.settled(), None);
        assert_eq!(settled.with(1, Change::Join), None, "it is there");
        assert!(!pending.skips_after(&first) && settled.skips_after(&first));
        let back = settled
            .with(2, Change::Join)
            .and_then(|view| view.settled());
        assert_eq!(back.unwrap().members, first.members);
    }

    #[test]
    fn a_claimant_that_leaves_has_a_successor_and_the_last_member_stays() {
        let left = |view: &View, node| {
            view.with(node, Change::Leave)
                .and_then(|view| view.settled())
        };
        let two = left(&View::first(3), 0).unwrap();
        assert_eq!(two.claimant, 1);
        let one = left(&two, 1).unwrap();
        assert_eq!((one.claimant, one.members.len()), (2, 1));
        assert_eq!(left(&one, 2), None);
    }

    #[test]
    fn a_view_of_strangers_is_none_of_this_cluster() {
        let mut view = View::first(3);
        assert!(view.is_of(3) && !view.is_of(2));
        view.next = Some(BTreeSet::new());
        assert!(!view.is_of(3));
        view.next = Some(BTreeSet::from([7]));
        assert!(!view.is_of(3));
    }

    #[test]
    fn nobody_waits_for_a_removed_node_until_it_joins_again() {
        let gone = BTreeSet::from([2]);
        let pending = View::first(4).with(3, Change::Leave).unwrap();
        let without = pending.without(&gone, 0, 4).unwrap();
        assert_eq!(without.version, pending.version + 1);
        assert_eq!(without.involved(), BTreeSet::from([0, 1, 3]));
        assert_eq!(without.without(&gone, 0, 4), None, "it is removed");
        let settled = without.settled().unwrap();
        assert_eq!(settled.members, BTreeSet::from([0, 1, 2]), "it counts");
        let left = settled.with(2, Change::Leave).and_then(|v| v.settled());
        let left = left.unwrap();
        assert_eq!((left.members.len(), left.leaving.len()), (2, 0));
        let back = left.with(2, Change::Join).unwrap();
        assert_eq!(back.involved(), BTreeSet::from([0, 1, 2]));
        assert_eq!(left.without(&BTreeSet::from([0, 1]), 0, 4), None);
    }

    #[test]
    fn successors_never_give_out_the_same_version() {
        let mut view = View::first(5);
        for by in [3, 1, 4, 2, 1] {
            let gone = BTreeSet::from([view.claimant]);
            let next = View {
                removed: BTreeSet::new(),
                ..view.without(&gone, by, 5).unwrap()
            };
            assert!(next > view && !next.skips_after(&view));
            assert!(next.following().unwrap().skips_after(&view));
            let term = next.version / TERM;
            assert_eq!((next.claimant, term % 5), (by, u64::from(by)));
            view = next;
        }
    }

    #[test]
    fn versions_end_without_an_overflow() {
        let mut view = View::first(3);
        view.version = u64::MAX;
        assert!(!view.is_of(3));
        view.version = VERSIONS - 1;
        assert!(view.is_of(3));
        assert_eq!((view.with(1, Change::Leave), view.reaping()), (None, None));
    }
}
