//! The interface of nodes under test, and its implementation for in-process stores.
//!
//! The runner drives all kinds of nodes through [`Nodes`]. It never inspects messages: the implementations encode
//! requests and decode responses, and messages between nodes are opaque.

mod in_process;
mod internal_faults;
mod region_node;
mod serves;
mod state_log;
pub mod store_messages;
mod transaction_store;

pub use in_process::{InProcess, Packet, StoreUnderTest, node_name};
pub use internal_faults::{FaultEvent, FaultRequest};
pub use region_node::SimulatedRegionNode;
pub use serves::Serves;
pub use state_log::StateChange;

use sibcheck_base::random::stable_hash;
use sibcheck_clocks::Actor;
use sibcheck_stores::{Change, Load};

use crate::{
    facts::{Counts, Fact},
    simulation::{Address, Death, FaultRules, Nanos, Packets, Transition},
    workloads::{Request, Siblings, Workload},
};

/// An action that a node requests.
#[derive(Clone, Debug)]
pub enum Output<M> {
    /// Send a message.
    Send(Address, M),
    /// Call [`Nodes::timer`] with this number after this time.
    SetTimer(Nanos, u32),
}

/// A grace period for the nodes' own timers, such as those for gossip, before the final reads are repeated.
#[derive(Clone, Debug)]
pub struct Grace<M> {
    /// The nodes' output while real time passed.
    pub outputs: Vec<(u32, Output<M>)>,
    /// The time that the healed cluster gets to settle beyond the plan's settling time.
    pub settle: Nanos,
}

/// The next event of the simulation. Until then, nodes run on their own.
#[derive(Clone, Copy, Debug)]
pub struct Next {
    /// The number of nodes.
    pub nodes: u32,
    /// The current time of the simulation.
    pub now: Nanos,
    /// The time of its next event, if there is one.
    pub at: Option<Nanos>,
    /// The id of the request that times out at that time, if any.
    pub given_up: Option<u32>,
}

/// The activity of nodes between events; see [`Nodes::go_on`].
#[derive(Clone, Debug)]
pub struct Progress<M> {
    /// The time at which it ended.
    pub at: Nanos,
    /// The nodes that acted, with their output, which may be empty.
    pub acted: Vec<(u32, Vec<Output<M>>)>,
    /// Whether the next event has become due meanwhile, which happens in real time.
    pub event_is_due: bool,
}

impl<M> Progress<M> {
    fn new(at: Nanos, acted: Vec<(u32, Vec<Output<M>>)>) -> Self {
        Self {
            at,
            acted,
            event_is_due: false,
        }
    }

    /// Wraps each output as the activity of its node. Returns `None` if there is no output.
    fn from_outputs(at: Nanos, outputs: Vec<(u32, Output<M>)>) -> Option<Self> {
        let acted = outputs.into_iter();
        let acted: Vec<_> = acted.map(|(node, output)| (node, vec![output])).collect();
        (!acted.is_empty()).then(|| Self::new(at, acted))
    }
}

/// What the run of a program has cost, in measures that do not depend on the machine.
#[derive(Clone, Copy, Debug, Default)]
pub struct Usage {
    /// The bytes that the nodes have written.
    pub bytes: u64,
    /// How many of them do not count towards the run's limit.
    pub free_bytes: u64,
    /// The timers that have fired in virtual time.
    pub timers: u64,
    /// Whether only the run's verdict is wanted, so that even a cheap run ends at its violation.
    pub needs_only_verdict: bool,
}

/// The nodes of one run, addressed by position from 0.
pub trait Nodes<W: Workload = Siblings> {
    /// The type of messages on the network.
    type Message: Clone;

    /// Starts a node, initially or again after [`Nodes::die`].
    fn start(&mut self, node: u32, out: &mut Vec<Output<Self::Message>>);

    /// Encodes a client's request.
    fn request(&mut self, request: Request<W>) -> Self::Message;

    /// The request id of a message, if it is a client's request.
    fn request_id(&self, message: &Self::Message) -> Option<u32>;

    /// Decodes a message that arrived at a client into a request id and the response to that request. Returns `None` if
    /// the message is not a response.
    fn reply(&mut self, client: u32, message: Self::Message) -> Option<(u32, W::Reply)>;

    /// Delivers a message to a node.
    fn deliver(
        &mut self,
        node: u32,
        from: Address,
        message: Self::Message,
        out: &mut Vec<Output<Self::Message>>,
    );

    /// Runs the nodes until one of them has acted, or returns `None` if the next event of the simulation comes first.
    /// This advances their time during a run, in every time mode. The methods that it calls are its steps.
    fn go_on(&mut self, next: Next) -> Option<Progress<Self::Message>> {
        if self.wall_time().is_some() {
            return self.listen_until(next.at?);
        }
        // Nodes with work due before the timeout may still respond.
        let is_idle = || !self.are_busy() && self.due().is_none_or(|(due, _)| next.at <= Some(due));
        if let Some(request) = next.given_up.filter(|_| is_idle()) {
            let outputs = self.await_answer(request);
            if !outputs.is_empty() {
                return Progress::from_outputs(next.now, outputs);
            }
        }
        // All messages with the same arrival time are delivered before the nodes run until they are idle.
        if self.are_busy() && next.at != Some(next.now) {
            self.set_time(next.now);
            let mut acted = Vec::new();
            for node in 0..next.nodes {
                let mut out = Vec::new();
                self.rest(node, &mut out);
                acted.push((node, out));
            }
            return Some(Progress::new(next.now, acted));
        }
        let (due, node) = self.due()?;
        if next.at.is_some_and(|at| at <= due) {
            return None;
        }
        self.set_time(due.max(next.now));
        let mut out = Vec::new();
        self.fire(node, &mut out);
        Some(Progress::new(due, vec![(node, out)]))
    }

    /// Waits in real time until nodes produce output or the time `due` is reached. No operation may seem shorter than
    /// it was: completions are timestamped after their responses arrived, and invocations before their requests were
    /// sent.
    fn listen_until(&mut self, due: Nanos) -> Option<Progress<Self::Message>> {
        while !self.failed() {
            let timeout = due.0.saturating_sub(self.wall_time()?.0);
            let outputs = self.listen(Nanos(timeout));
            let now = self.wall_time()?;
            let event_is_due = now >= due;
            if let Some(progress) = Progress::from_outputs(now, outputs) {
                return Some(Progress {
                    event_is_due,
                    ..progress
                });
            }
            if event_is_due {
                return None;
            }
        }
        None
    }

    /// Whether a node that receives messages in batches has received one since the last call of [`Nodes::rest`].
    fn are_busy(&self) -> bool {
        false
    }

    /// Lets a node process its batch until it is idle: all messages for this time have been delivered.
    fn rest(&mut self, _node: u32, _out: &mut Vec<Output<Self::Message>>) {}

    /// Handles a timer that the node had set.
    fn timer(&mut self, node: u32, timer: u32, out: &mut Vec<Output<Self::Message>>);

    /// Kills a node, which loses its unsynced data or more, see [`Death`]. Returns the number of records
    /// or files that lost data, if known. For nodes whose files are not tracked, a power loss is a crash.
    fn die(&mut self, node: u32, death: Death) -> Option<u64>;

    /// Backs up a node's storage, which [`Death::OldDisk`] restores.
    fn back_up(&mut self, _node: u32) {}

    /// Sets a crash point: the node dies in this way just before its n-th file operation from now. `None` clears it.
    /// Returns false if crash points are not supported.
    fn doom(&mut self, _node: u32, _at: Option<(u32, Death)>) -> bool {
        false
    }

    /// Takes the nodes that reached a crash point ([`Nodes::doom`]) since the last call, each with the number of files
    /// that were rolled back, if known.
    fn take_fallen(&mut self) -> Vec<(u32, Option<u64>)> {
        Vec::new()
    }

    /// Shuts a node down cleanly: it loses nothing that it had accepted.
    fn stop(&mut self, node: u32, out: &mut Vec<Output<Self::Message>>);

    /// Pauses a node until [`Nodes::resume`]; it gets no messages meanwhile.
    fn pause(&mut self, _node: u32) {}

    /// Resumes a paused node.
    fn resume(&mut self, _node: u32, _out: &mut Vec<Output<Self::Message>>) {}

    /// Makes a node's wall clock jump, and all its clocks run too fast by `drift_ppm` parts per million
    /// from now on. Only for nodes on simulated clocks.
    fn change_clock(&mut self, _node: u32, _jump_ns: i64, _drift_ppm: i32) {}

    /// Requests that a node leave or rejoin the cluster.
    fn change_members(
        &mut self,
        _node: u32,
        _change: Change,
        _out: &mut Vec<Output<Self::Message>>,
    ) {
    }

    /// Requests that the node `by` remove another node from the cluster as permanently failed.
    fn remove_member(&mut self, _by: u32, _node: u32, _out: &mut Vec<Output<Self::Message>>) {}

    /// True when a node has used its clock since the last call, in a way that a wrong clock affects.
    fn clock_was_used(&mut self, _node: u32) -> bool {
        false
    }

    /// Encodes a message as JSON for the trace.
    fn shown(&self, message: &Self::Message) -> String;

    /// The type of a message for the trace, unless its JSON has one.
    fn message_type(&self, _message: &Self::Message) -> Option<&'static str> {
        None
    }

    /// A number that is equal for messages of one type and outcome.
    fn message_class(&self, message: &Self::Message) -> u64 {
        self.message_type(message).map_or(0, stable_hash)
    }

    /// How the states of the nodes have changed, in order, if that was recorded.
    fn state_changes(&self) -> &[StateChange] {
        &[]
    }

    /// Called after the nodes have acted, with the number of events that the trace had by then, and the time.
    fn place_annotations(&mut self, _position: usize, _now: Nanos) {}

    /// The name of a node.
    fn name(&self, node: u32) -> Actor {
        node_name(node)
    }

    /// The client profile that these nodes require.
    fn behaviour(&self) -> W::Behaviour {
        W::Behaviour::default()
    }

    /// How often each mechanism of the nodes was used, by name.
    fn situations(&self) -> Vec<(&'static str, u64)> {
        Vec::new()
    }

    /// The facts of the run that only the nodes know.
    fn facts(&self) -> Counts<Fact> {
        Counts::default()
    }

    /// Measures of the nodes' work, by name.
    fn load(&self) -> Load {
        Load::default()
    }

    /// The total size of the messages between nodes so far in bytes, if known.
    fn bytes_sent(&self) -> u64 {
        0
    }

    /// What their run has cost besides its events, if they are programs.
    fn usage(&self) -> Option<Usage> {
        None
    }

    /// True when a node violated the protocol or died by itself: the run cannot continue.
    fn failed(&self) -> bool {
        false
    }

    /// Whether the nodes may act on their own while real time passes.
    fn live_in_real_time(&self) -> bool {
        false
    }

    /// Called when this request is about to time out. Nodes that run in real time may still be processing it, so this
    /// waits briefly and returns their output.
    fn await_answer(&mut self, _request: u32) -> Vec<(u32, Output<Self::Message>)> {
        Vec::new()
    }

    /// Called when the final reads differ between nodes; `changed` is whether they also differ from the previous final
    /// reads. Lets real time pass for the nodes' own timers, or returns how long to wait. Returns `None` if further
    /// waiting is useless.
    fn await_timers(&mut self, _changed: bool) -> Option<Grace<Self::Message>> {
        None
    }

    /// If the first final reads are to decide: the minimum time for which the healed nodes get no requests before them.
    fn quiet_period(&self) -> Option<Nanos> {
        None
    }

    /// Whether a node has sent a request to a service, such as `seq-kv`.
    fn used_services(&self) -> bool {
        false
    }

    /// Whether nodes can reach each other outside the simulated network.
    fn have_own_network(&self) -> bool {
        false
    }

    /// Whether nodes are servers, whose sockets the simulated network carries.
    fn have_relayed_sockets(&self) -> bool {
        false
    }

    /// How faults apply to these nodes.
    fn fault_rules(&self) -> FaultRules {
        FaultRules::default()
    }

    /// Does to a node what an internal fault needs.
    fn apply_fault(
        &mut self,
        _node: u32,
        _request: FaultRequest<'_>,
        _out: &mut Vec<Output<Self::Message>>,
    ) {
    }

    /// Announces that the next requests are no steps of the plan, so that no other plan can repeat them.
    fn end_plan(&mut self) {}

    /// Takes what has come of internal faults since the last call.
    fn take_fault_events(&mut self) -> Vec<FaultEvent> {
        Vec::new()
    }

    /// Whether a node is still stopping or starting.
    fn transition(&self, _node: u32) -> Option<Transition> {
        None
    }

    /// Gives a starting node its whole time from `from` on, since a fault may keep it from its peers until then.
    fn extend_start(&mut self, _node: u32, _from: Nanos) {}

    /// Called when a node's message was lost at random.
    fn on_loss(&mut self, _message: &Self::Message) {}

    /// Sets whether the calls of a node take no time, which also ends those in flight. Returns whether the node has run.
    fn set_instant_work(
        &mut self,
        _node: u32,
        _is_instant: bool,
        _out: &mut Vec<Output<Self::Message>>,
    ) -> bool {
        false
    }

    /// The time after which clients begin no further step of the plan, if there is one.
    fn time_limit(&self) -> Option<Nanos> {
        None
    }

    /// Called when all nodes have been started and the clients begin.
    fn begin(&mut self) {}

    /// Sets the current time of the simulation; called before anything else happens at that time.
    fn set_time(&mut self, _now: Nanos) {}

    /// The current time according to nodes on simulated clocks, else `None`. It is later than the time
    /// last set when a node waited by polling its clock, or computed for long.
    fn time(&self) -> Option<Nanos> {
        None
    }

    /// The next time at which a node on a simulated clock wakes up on its own, and that node.
    fn due(&self) -> Option<(Nanos, u32)> {
        None
    }

    /// Wakes a node up to do the work that is due now.
    fn fire(&mut self, _node: u32, _out: &mut Vec<Output<Self::Message>>) {}

    /// The real time since [`Nodes::begin`], if the run takes place in real time.
    fn wall_time(&self) -> Option<Nanos> {
        None
    }

    /// In real time, the packets that nodes have sent over their own sockets since they were last returned. Unless
    /// `is_urgent`, they may be left for a later call.
    fn take_packets(&mut self, _is_urgent: bool) -> Vec<Packets> {
        Vec::new()
    }

    /// In real time, applies the partitions that are active now to the nodes' own sockets.
    fn cut_links(&mut self, _is_cut: &dyn Fn(u32, u32) -> bool) {}

    /// Waits in real time until nodes produce output or the timeout has elapsed, and returns the output.
    fn listen(&mut self, _timeout: Nanos) -> Vec<(u32, Output<Self::Message>)> {
        Vec::new()
    }
}
