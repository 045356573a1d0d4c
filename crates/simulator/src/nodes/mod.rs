//! The interface of nodes under test, and its implementation for in-process stores.
//!
//! A cluster drives all kinds of nodes through [`Nodes`], which knows no workload. Messages are opaque: a [`Translator`]
//! encodes the requests of a workload, and decodes the responses. Nodes that are real processes also
//! implement [`Processes`]. A trace is formatted after the run, through [`TraceFormat`].

mod in_process;
mod internal_faults;
mod processes;
mod region_node;
mod serves;
mod state_log;
pub mod store_messages;
mod transaction_store;

pub use in_process::{Direct, InProcess, Packet, StoreUnderTest, node_name};
pub use internal_faults::{FaultEvent, FaultRequest};
pub use processes::{Grace, NextEvent, Processes, Progress, WaitLimits};
pub use region_node::SimulatedRegionNode;
pub use serves::Serves;
pub use state_log::StateChange;

use sibcheck_base::random::stable_hash;
use sibcheck_clocks::Actor;
use sibcheck_stores::{Change, Load};

use crate::{
    facts::{Fact, OrderedCounts},
    simulation::{Address, Death, FaultRules, Nanos},
    workloads::{ClientRequest, Workload},
};

/// An action that a node requests.
#[derive(Clone, Debug)]
pub enum Output<M> {
    /// Send a message.
    Send(Address, M),
    /// Call [`Nodes::timer`] with this number after this time.
    SetTimer(Nanos, u32),
}

/// A fault that is applied to one node. Crashes have [`Nodes::crash`], since they report what was lost.
#[derive(Clone, Copy, Debug)]
pub enum NodeFault {
    /// The node shuts down cleanly: it loses nothing that it had accepted.
    Stop,
    /// From its next start on, the node runs the program under test instead of the old one.
    Upgrade,
    /// The node is paused; it gets no messages meanwhile.
    Pause,
    /// The paused node resumes.
    Resume,
    /// The node's storage is backed up, for a later [`Death::OldDisk`].
    BackUp,
    /// The node's clocks change. Only simulated clocks do.
    ChangeClock {
        /// How far its wall clock jumps.
        jump_ns: i64,
        /// By how many parts per million all its clocks run too fast from now on.
        drift_ppm: i32,
    },
    /// The node is requested to leave or rejoin the cluster.
    ChangeMembers(Change),
    /// The node is requested to remove this other node from the cluster, as permanently failed.
    RemoveMember(u32),
}

/// What carries the messages between nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeerNetwork {
    /// The simulated network carries whole messages.
    Simulated,
    /// The nodes are servers, and the simulated network carries the packets of their sockets.
    RelayedSockets,
    /// The nodes reach each other outside the simulated network.
    OwnSockets,
}

/// What is true of the nodes during a whole run.
#[derive(Clone, Copy, Debug)]
pub struct Capabilities {
    /// How faults apply to the nodes.
    pub fault_rules: FaultRules,
    /// What carries the messages between the nodes.
    pub network: PeerNetwork,
    /// Whether the nodes also share their state past that network, as through files.
    pub has_side_channel: bool,
    /// Whether the run takes place in real time.
    pub in_real_time: bool,
    /// If the first final reads are to decide: the minimum time for which the healed nodes get no requests before them.
    pub quiet_period: Option<Nanos>,
    /// How long healed nodes may take beyond the usual wait. With `None` they get no more time, and no faster network.
    pub long_wait: Option<WaitLimits>,
}

impl Capabilities {
    /// Whether the nodes are servers whose sockets the simulated network carries.
    pub fn has_relayed_sockets(&self) -> bool {
        self.network == PeerNetwork::RelayedSockets
    }
}

/// What the nodes have counted during a run.
#[derive(Clone, Debug, Default)]
pub struct NodeStatistics {
    /// How often each mechanism of the nodes was used, by name.
    pub situations: Vec<(&'static str, u64)>,
    /// The facts of the run that only the nodes know.
    pub facts: OrderedCounts<Fact>,
    /// Measures of the nodes' work, by name.
    pub load: Load,
}

/// What a run has cost besides its events, in measures that do not depend on the machine.
#[derive(Clone, Copy, Debug, Default)]
pub struct Usage {
    /// The bytes that the nodes have written, or have sent to each other if they run in process.
    pub bytes: u64,
    /// How many of them do not count towards the run's limit.
    pub free_bytes: u64,
    /// How many of them the nodes have sent to peers or services.
    pub peer_bytes: u64,
    /// The longest line that was sent to a program's node, whether it arrived or not.
    pub longest_line: u64,
    /// The longest line after which a node of the program has still responded, in this run or an earlier one.
    pub longest_read: u64,
    /// How often a node in this process has saved its whole state as one record.
    pub rewrites: u64,
    /// The timers that have fired in virtual time.
    pub timers: u64,
    /// Whether only the run's verdict is wanted, so that even a cheap run ends at its violation.
    pub needs_only_verdict: bool,
}

/// The nodes of one run, addressed by position from 0.
pub trait Nodes {
    /// The type of messages on the network.
    type Message: Clone;

    /// Returns what is true of the nodes during the whole run. Called once, before they start.
    fn capabilities(&self) -> Capabilities;

    /// Returns the name of a node.
    fn name(&self, node: u32) -> Actor;

    /// Starts a node, initially or again after it has crashed or stopped.
    fn start(&mut self, node: u32, out: &mut Vec<Output<Self::Message>>);

    /// Sets the current time of the simulation; called before anything else happens at that time.
    fn set_time(&mut self, now: Nanos);

    /// The request id of a message, if it is a client's request.
    fn request_id(&self, message: &Self::Message) -> Option<u32>;

    /// Whether a message between nodes has this type.
    fn has_type(&self, message: &Self::Message, kind: &str) -> bool;

    /// Delivers a message to a node.
    fn deliver(
        &mut self,
        node: u32,
        from: Address,
        message: Self::Message,
        out: &mut Vec<Output<Self::Message>>,
    );

    /// Handles a timer that the node had set.
    fn timer(&mut self, node: u32, timer: u32, out: &mut Vec<Output<Self::Message>>);

    /// Kills a node, which loses its unsynced data or more, see [`Death`]. Returns the number of records
    /// or files that lost data, if known. For nodes whose files are not tracked, a power loss is a crash.
    fn crash(&mut self, node: u32, death: Death) -> Option<u64>;

    /// Applies a fault to a node. Nodes ignore a fault that they do not support.
    fn apply_fault(&mut self, node: u32, fault: NodeFault, out: &mut Vec<Output<Self::Message>>);

    /// True when a node has used its clock since the last call, in a way that a wrong clock affects.
    fn take_clock_used(&mut self, node: u32) -> bool;

    /// Returns what the run has cost so far. Called before every event, so O(1).
    fn usage(&self) -> Usage;

    /// Returns what the nodes have counted. Called when the run is over.
    fn statistics(&self) -> NodeStatistics;

    /// Returns the processes of the nodes, unless they run in this process.
    #[inline]
    fn processes(&self) -> Option<&dyn Processes<Self::Message>> {
        None
    }

    /// Like [`Nodes::processes`], for changes. Either both return `None`, or neither does.
    #[inline]
    fn processes_mut(&mut self) -> Option<&mut dyn Processes<Self::Message>> {
        None
    }
}

/// Translates between the operations of a workload and the messages of nodes of type `N`.
pub trait Translator<W: Workload, N: Nodes> {
    /// The client behaviour that the nodes require.
    fn client_behaviour(&self, nodes: &N) -> W::Behaviour;

    /// Encodes a client's request.
    fn request(&mut self, nodes: &mut N, request: ClientRequest<W>) -> N::Message;

    /// Decodes a message that arrived at a client into a request id and the response to that request. Returns `None` if
    /// the message is not a response.
    fn reply(&mut self, nodes: &mut N, client: u32, message: N::Message)
    -> Option<(u32, W::Reply)>;
}

/// How a trace presents the messages of type `M`, and the states of the nodes that sent them.
pub trait TraceFormat<M> {
    /// The text of a message. The trace has it as it is if it is JSON, and else as a string.
    fn message_text(&self, message: &M) -> String;

    /// The type of a message, unless its JSON has one.
    fn message_type(&self, _message: &M) -> Option<&'static str> {
        None
    }

    /// A number that is equal for messages of one type and outcome.
    fn message_class(&self, message: &M) -> u64 {
        self.message_type(message).map_or(0, stable_hash)
    }

    /// How the states of the nodes have changed, in order, if that was recorded.
    fn state_changes(&self) -> &[StateChange] {
        &[]
    }
}
