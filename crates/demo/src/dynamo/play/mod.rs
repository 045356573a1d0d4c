//! The cluster of the Dynamo-style store: its owners, siblings and members, and what clients ask of it.

use sibcheck_checkers::history;
use sibcheck_simulator::{
    plans,
    workloads::{
        Siblings,
        siblings::{Act, TaggedValue},
    },
};
use sibcheck_stores::{
    Base, Store,
    dynamo::{Dynamo, DynamoInspection, Quorums},
};

use crate::{
    cluster::{Steppable, SteppedCluster, between, blank, value_text},
    refusal::Refusal,
};

/// A recorded operation.
pub type SiblingOperation = history::Operation<history::Action>;

/// A cluster of the Dynamo-style store and everything that happened in it so far.
pub type Play = SteppedCluster<Dynamo<TaggedValue>>;

impl Steppable for Dynamo<TaggedValue> {
    type Workload = Siblings;

    const READ: plans::Act = plans::Act::Siblings(Act::Read);

    /// The first of the key's owners that is up.
    fn usual_node(play: &Play, key: &str) -> u32 {
        let owners = play.owners(key);
        let up = owners.iter().find(|node| !play.is_down(**node));
        up.or(owners.first()).copied().unwrap_or(0)
    }
}

impl SteppedCluster<Dynamo<TaggedValue>> {
    /// Starts a cluster of `nodes` nodes. The seed determines the latencies.
    ///
    /// # Errors
    ///
    /// When the store is not Dynamo-style.
    pub fn new(store: Store, nodes: u32, seed: u64) -> Result<Self, Refusal> {
        if !matches!(store.base(), Base::Dynamo(_)) {
            return Err(Refusal::Store(store));
        }
        let plan = blank(store, nodes, seed, between(500, 1_500));
        Ok(Self::started(store, plan))
    }

    /// The quorums among the present members.
    pub fn quorums(&self) -> Quorums {
        let members = self.newest("").map(|node| node.members.len());
        let members = members.unwrap_or(self.nodes() as usize);
        self.store().quorums().among(members)
    }

    /// The owners of a key, the most preferred first.
    pub fn owners(&self, key: &str) -> Vec<u32> {
        self.newest(key).map_or_else(Vec::new, |node| node.owners)
    }

    /// The state of a key at the node with the newest view of the members.
    pub fn newest(&self, key: &str) -> Option<DynamoInspection<TaggedValue>> {
        let all = self.inspected(key).into_iter().flatten();
        all.max_by_key(|node| node.view)
    }

    /// The state of a key at each node, `None` for a node that is down.
    pub fn inspected(&self, key: &str) -> Vec<Option<DynamoInspection<TaggedValue>>> {
        self.map_nodes(|node| node.inspected(&key.into()))
    }

    /// A stored value as text, or `None` for a tombstone.
    pub fn display_value(&self, value: TaggedValue) -> Option<String> {
        let json = self.plan.values.get(value.position? as usize)?;
        Some(value_text(json))
    }
}

#[cfg(test)]
mod tests;
