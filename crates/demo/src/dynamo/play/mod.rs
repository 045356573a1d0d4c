//! The cluster of the Dynamo-style store: its owners, siblings and members, and what clients ask of it.

use sibcheck_checkers::history;
use sibcheck_simulator::{
    nodes::node_name,
    plans::{self, Plan},
    simulation::FaultKind,
    workloads::{
        Siblings,
        siblings::{Act, ContextChoice, TaggedValue},
    },
};
use sibcheck_stores::{
    Base, Store,
    dynamo::{Dynamo, DynamoInspection, Quorums},
};

use crate::{
    cluster::{
        RequestResult, Steppable, SteppedCluster, Trouble, between, blank, value, value_text,
    },
    refusal::Refusal,
};

/// A recorded operation.
pub type SiblingOperation = history::Operation<history::Action>;

/// A cluster of the Dynamo-style store and everything that happened in it so far.
pub type Play = SteppedCluster<Dynamo<TaggedValue>>;

/// The context of the client's last answer for the key, from a read or a write.
const LAST_ANSWER: ContextChoice = ContextChoice::Stale(0);

/// The kind of a client's request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum What {
    /// Writes a value, with the context that the client last got for the key, or without one.
    Put {
        /// The value.
        value: String,
        /// Whether to write without a context.
        blind: bool,
    },
    /// Reads all siblings.
    Get,
    /// Writes a tombstone, with a context as for `Put`.
    Delete {
        /// Whether to delete without a context.
        blind: bool,
    },
    /// Reads all siblings and immediately writes a value that replaces them.
    Resolve {
        /// The value.
        value: String,
    },
}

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

    /// Sends a client's request and lets time pass until the answer or the timeout. Costs two runs.
    ///
    /// # Errors
    ///
    /// When the request would make the plan invalid.
    pub fn request(
        &mut self,
        client: &str,
        key: &str,
        via: Option<u32>,
        what: &What,
    ) -> Result<RequestResult, Refusal> {
        self.send(client, key, via, true, |plan| vec![act(plan, what)])
    }

    /// Tells a node to leave the cluster.
    ///
    /// # Errors
    ///
    /// When the node was told to leave already, is down, or is the only one that was not told to leave.
    pub fn leave(&mut self, node: u32) -> Result<(), Refusal> {
        if self.is_down(node) {
            return Err(Refusal::Deaf(node_name(node)));
        }
        self.check_may_leave(node)?;
        self.begin_trouble(Trouble::Left, node, FaultKind::Leave { node })
    }

    fn check_may_leave(&self, node: u32) -> Result<(), Refusal> {
        if self.is_in(Trouble::Left, node) {
            return Err(Refusal::Left(node_name(node)));
        }
        if self.all_in(Trouble::Left) + 1 == self.nodes() as usize {
            return Err(Refusal::Last(node_name(node)));
        }
        Ok(())
    }

    /// Tells the other nodes that a node that is down never comes back.
    ///
    /// # Errors
    ///
    /// When the node is up, was told to leave already, or is the only one that was not told to leave.
    pub fn remove(&mut self, node: u32) -> Result<(), Refusal> {
        if !self.is_down(node) {
            return Err(Refusal::Up(node_name(node)));
        }
        self.check_may_leave(node)?;
        self.begin_trouble(Trouble::Left, node, FaultKind::Remove { node })
    }

    /// Tells a node that was told to leave to join again.
    ///
    /// # Errors
    ///
    /// When the node was not told to leave, or is down.
    pub fn join(&mut self, node: u32) -> Result<(), Refusal> {
        if self.is_in(Trouble::Left, node) && self.is_down(node) {
            return Err(Refusal::Deaf(node_name(node)));
        }
        self.end_trouble(Trouble::Left, node, Refusal::Member)
    }
}

/// The plan's action for a request. Adds its value to the plan.
fn act(plan: &mut Plan, what: &What) -> Act {
    let context = |blind: bool| {
        if blind {
            ContextChoice::Blind
        } else {
            LAST_ANSWER
        }
    };
    match what {
        What::Put { value: text, blind } => Act::Write {
            value: value(plan, text),
            context: context(*blind),
        },
        What::Get => Act::Read,
        What::Delete { blind } => Act::Delete {
            context: context(*blind),
        },
        What::Resolve { value: text } => Act::Resolve {
            value: value(plan, text),
        },
    }
}

#[cfg(test)]
mod tests;
