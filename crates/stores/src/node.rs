//! A store's node as a state machine, which the simulation drives, or a program on stdin and stdout.
//!
//! Its methods return nothing: they push what the node wants done, answers included, as [`Effect`]s. So a
//! node can wait for its peers before it answers, and may never answer a request at all.

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};
use sibcheck_base::time::Nanos;
use sibcheck_clocks::Actor;

use super::{Key, Load, Store};

/// Identifies a request. Whoever drives the node chooses it.
pub type RequestId = u64;

/// A node's identity, its cluster and its configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Setting {
    /// Its position in the cluster.
    pub position: u32,
    /// The names of the cluster's nodes, by position.
    pub cluster: Arc<[Actor]>,
    /// The number of the node's disk. A replacement for a lost disk has a new number, usually a higher one.
    pub disk: u64,
    /// The time between two rounds of anti-entropy.
    pub anti_entropy: Nanos,
}

impl Setting {
    /// The node's name.
    pub fn name(&self) -> Actor {
        let name = self.cluster.get(self.position as usize);
        name.cloned().unwrap_or_default()
    }

    /// The positions of the other nodes.
    pub fn peers(&self) -> Vec<u32> {
        let all = (0u32..).zip(&*self.cluster).map(|(peer, _)| peer);
        all.filter(|peer| *peer != self.position).collect()
    }
}

/// A node of a store.
pub trait StoreNode: Sized {
    /// A client's request.
    type Request;
    /// The answer to a client's request.
    type Answer: Clone + std::fmt::Debug;
    /// A message between nodes.
    type Message: Clone + std::fmt::Debug;
    /// The place of a record on storage.
    type Place: Ord + Clone;
    /// A record on storage.
    type Record: Clone;

    /// Whether a crash may keep a prefix of the writes since the last sync. If not, it loses all of them.
    const BATCHES_TEAR: bool = false;

    /// Creates a node that has not started yet.
    fn create(setting: Setting) -> Self;

    /// What drivers call. Built-in stores take their configuration and their planted bug from `store`.
    #[doc(hidden)]
    fn build(_store: Store, setting: Setting) -> Self {
        Self::create(setting)
    }

    /// Gives the node a number that none of its earlier starts had. It is told before each start, since an old copy of
    /// its storage does not know how often it has started.
    fn mark_start(&mut self, _number: u64) {}

    /// Starts the node with the records that were found on storage.
    fn start(
        &mut self,
        found: &mut dyn Iterator<Item = (Self::Place, Self::Record)>,
        effects: &mut EffectsOf<Self>,
    );

    /// Handles a client's request. `wall_ns` reads the node's wall clock, in nanoseconds.
    fn request(
        &mut self,
        id: RequestId,
        request: Self::Request,
        wall_ns: &mut dyn FnMut() -> u64,
        effects: &mut EffectsOf<Self>,
    );

    /// Handles a message from the peer at this position.
    fn message(&mut self, from: u32, message: &Self::Message, effects: &mut EffectsOf<Self>);

    /// Handles the timer that was set with this number.
    fn timer(&mut self, timer: u32, effects: &mut EffectsOf<Self>);

    /// Tells the node to leave the cluster, or to join it again. Does nothing for stores with a fixed
    /// membership.
    fn change_members(&mut self, _change: Change, _effects: &mut EffectsOf<Self>) {}

    /// Tells the node that another one never comes back, so that nobody waits for that one any more. Does nothing for
    /// stores with a fixed membership.
    fn remove_member(&mut self, _node: u32, _effects: &mut EffectsOf<Self>) {}

    /// Takes what the operator should know, each a sentence without a full stop.
    fn take_notices(&mut self) -> Vec<String> {
        Vec::new()
    }

    /// What the node knows of the cluster's members; `None` for stores with a fixed membership.
    fn membership(&self) -> Option<Membership> {
        None
    }

    /// Whether the nodes of a cluster of this size forget deleted keys, so that reads no longer return
    /// tombstones.
    fn reaps(_nodes: u32) -> bool {
        false
    }

    /// How often each mechanism was at work since the node started, by name, in the same order for every
    /// node.
    fn situations(&self) -> Vec<(&'static str, u64)> {
        Vec::new()
    }

    /// How much work the node had since it started, by name, in the same order for every node.
    fn load(&self) -> Load {
        Load::default()
    }

    /// The type of a message, with which diagrams label its arrow.
    fn message_type(_message: &Self::Message) -> Option<&'static str> {
        None
    }

    /// What diagrams show of the node's state: the name of each part, and its state in a few words.
    fn describe_state(&self) -> Vec<(String, String)> {
        Vec::new()
    }

    /// For diagrams of sibling stores: each key with the response to a read of this replica alone.
    fn local_reads(&self) -> Vec<(Key, Self::Answer)> {
        Vec::new()
    }

    /// The size of a message on the wire in bytes, if the load is to include it. A simulation does not
    /// serialize messages otherwise.
    fn bytes(_message: &Self::Message) -> Option<u64> {
        None
    }
}

/// A change of membership that a node is told to make.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Change {
    /// Become a member of the cluster.
    Join,
    /// Leave the cluster.
    Leave,
}

/// What one node knows of the members of its cluster. Nodes are named by their positions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Membership {
    /// The version of the node's view, which grows with each step of a change.
    pub version: u64,
    /// The node that makes all changes, if it is known.
    pub claimant: Option<u32>,
    /// The members.
    pub members: Vec<u32>,
    /// The members after the change that is pending, if one is.
    pub next: Option<Vec<u32>>,
    /// Nodes that were removed by force and have not joined again.
    pub removed: Vec<u32>,
    /// Nodes that did not answer this one in time, and of which it has not heard since.
    pub suspected: Vec<u32>,
    /// Each node that is suspected by some node, this one or others, with those that suspect it.
    pub suspected_by: BTreeMap<u32, Vec<u32>>,
    /// If this node is the claimant: the nodes for which the pending change or the next one has to wait.
    pub awaited: Vec<u32>,
}

/// One thing that a node wants done. Effects are carried out in order.
#[derive(Clone, Debug, PartialEq)]
pub enum Effect<A, M, P, R> {
    /// Answer a request.
    Reply(RequestId, A),
    /// Send a message to the peer at this position.
    Send(u32, M),
    /// Write a record to storage.
    Persist(P, R),
    /// Remove a record from storage.
    Remove(P),
    /// Make all writes and removals so far durable before the next effect.
    Sync,
    /// Call [`StoreNode::timer`] with this number after this span.
    SetTimer(Nanos, u32),
}

/// The effects of a node.
pub type EffectsOf<N> = Vec<
    Effect<
        <N as StoreNode>::Answer,
        <N as StoreNode>::Message,
        <N as StoreNode>::Place,
        <N as StoreNode>::Record,
    >,
>;
