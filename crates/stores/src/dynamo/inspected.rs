//! A read-only view of a node's state.

use std::collections::BTreeMap;

use sibcheck_clocks::{Dot, VectorClock};

use crate::{Key, Membership, StoredValue};

use super::Dynamo;

/// What a node knows of one key and of the other nodes. Nodes are named by their positions.
#[derive(Clone, Debug, PartialEq)]
pub struct DynamoInspection<V> {
    /// The version of the view that the node uses.
    pub view: u64,
    /// The members in that version.
    pub members: Vec<u32>,
    /// Whether a change of the members is pending in that version.
    pub changes: bool,
    /// The owners of the key in the node's view, the most preferred first.
    pub owners: Vec<u32>,
    /// The siblings with their dots: by actor, then newest first.
    pub siblings: Vec<(Dot, V)>,
    /// All events of the key that the node knows of.
    pub context: VectorClock,
    /// Owners for which the node keeps a hint for the key.
    pub hints: Vec<u32>,
    /// Nodes that did not answer in time and have not been heard of since.
    pub suspected: Vec<u32>,
}

impl<V: StoredValue> Dynamo<V> {
    pub(super) fn known_membership(&self) -> Membership {
        let view = &self.view;
        Membership {
            version: view.version,
            claimant: Some(view.claimant),
            members: view.members.iter().copied().collect(),
            next: view
                .next_members()
                .map(|next| next.iter().copied().collect()),
            removed: view.removed.iter().copied().collect(),
            suspected: self.suspected.iter().copied().collect(),
            suspected_by: self.suspected_by(),
            awaited: self.awaited(),
        }
    }

    /// For each node that is suspected, those that suspect it, as far as this one has heard.
    fn suspected_by(&self) -> BTreeMap<u32, Vec<u32>> {
        let own: Vec<u32> = self.suspected.iter().copied().collect();
        let heard = self.gossip.iter().flat_map(|gossip| &gossip.suspects);
        let heard = heard.filter(|(by, _)| !self.suspected.contains(by));
        let all = heard.chain([(&self.position, &own)]);
        let mut suspected: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
        for (by, nodes) in all {
            for node in nodes {
                suspected.entry(*node).or_default().push(*by);
            }
        }
        suspected
    }

    /// Inspects a key. O(siblings + log keys).
    pub fn inspected(&self, key: &Key) -> DynamoInspection<V> {
        let set = self.set(key);
        let siblings = set.values().map(|(dot, value)| (dot, value.clone()));
        let hints = self.kept.get(key).map(|kept| &kept.hints);
        DynamoInspection {
            view: self.view.version,
            members: self.view.members.iter().copied().collect(),
            changes: self.next_ring.is_some(),
            owners: self.owners(key),
            siblings: siblings.collect(),
            context: set.join(),
            hints: hints.into_iter().flatten().copied().collect(),
            suspected: self.suspected.iter().copied().collect(),
        }
    }
}
