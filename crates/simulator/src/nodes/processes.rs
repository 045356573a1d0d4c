//! What only nodes that are real processes have: time of their own, files and sockets, and ways to fail.

use super::{FaultEvent, FaultRequest, Output};
use crate::simulation::{Death, Nanos, Packets, Transition};

/// A grace period for the nodes' own timers, such as those for gossip, before the final reads are repeated.
#[derive(Clone, Debug)]
pub struct Grace<M> {
    /// The nodes' output while real time passed.
    pub outputs: Vec<(u32, Output<M>)>,
    /// The time that the healed cluster gets to settle beyond the plan's settling time.
    pub settle: Nanos,
}

/// How long healed nodes get at least, if they need it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WaitLimits {
    /// The time that they get whatever it costs, and also for reads that merely fail. It was declared, or an earlier run needed it.
    pub expected: Nanos,
    /// The time that they get before they are accused, while their events stay cheap.
    pub longest: Nanos,
    /// Whether the user has declared the expected time, so that not even nodes that make progress get more.
    pub is_declared: bool,
    /// How many events the time beyond the expected one may cost.
    pub max_cost: u64,
    /// Whether all of that time comes before the first final read, so that no read can repair anything.
    pub is_quiet: bool,
}

/// The next event of the simulation. Until then, nodes run on their own.
#[derive(Clone, Copy, Debug)]
pub struct NextEvent {
    /// The number of nodes.
    pub nodes: u32,
    /// The current time of the simulation.
    pub now: Nanos,
    /// The time of its next event, if there is one.
    pub at: Option<Nanos>,
    /// The id of the request that times out at that time, if any.
    pub expiring_request: Option<u32>,
}

/// The activity of nodes between events; see [`Processes::advance`].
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
    /// The activity of these nodes, before the next event is due.
    pub fn new(at: Nanos, acted: Vec<(u32, Vec<Output<M>>)>) -> Self {
        Self {
            at,
            acted,
            event_is_due: false,
        }
    }

    /// Wraps each output as the activity of its node. Returns `None` if there is no output.
    pub fn from_outputs(at: Nanos, outputs: Vec<(u32, Output<M>)>) -> Option<Self> {
        let acted = outputs.into_iter();
        let acted: Vec<_> = acted.map(|(node, output)| (node, vec![output])).collect();
        (!acted.is_empty()).then(|| Self::new(at, acted))
    }
}

/// The processes of the nodes of one run, which exchange messages of type `M`. They may act on their own while real time
/// passes.
pub trait Processes<M> {
    /// Called when all nodes have been started and the clients begin.
    fn begin(&mut self);

    /// Announces that the next requests are no steps of the plan, so that no other plan can repeat them.
    fn end_plan(&mut self);

    /// True when a node violated the protocol or died by itself: the run cannot continue.
    fn has_failed(&self) -> bool;

    /// Describes the first request that a node has received and not responded to, among the types that have had a response.
    /// `counts` selects the requests by their ids.
    fn unanswered_request(&self, counts: &dyn Fn(u32) -> bool) -> Option<String>;

    /// Whether a node has sent a request to a service, such as `seq-kv`.
    fn used_services(&self) -> bool;

    /// Called after the nodes have acted, with the number of events that the trace had by then, and the time.
    fn place_annotations(&mut self, position: usize, now: Nanos);

    /// Runs the nodes until one of them has acted, or returns `None` if the next event of the simulation comes first.
    /// This advances their time during a run, in every time mode.
    fn advance(&mut self, next: NextEvent) -> Option<Progress<M>>;

    /// The current time according to nodes on simulated clocks, else `None`. It is later than the time
    /// last set when a node waited by polling its clock, or computed for long.
    fn virtual_time(&self) -> Option<Nanos>;

    /// The time after which clients begin no further step of the plan, if there is one. It may be lowered during a run.
    fn time_limit(&self) -> Option<Nanos>;

    /// Called when the final reads differ between nodes; `changed` is whether they also differ from the previous final
    /// reads. Lets real time pass for the nodes' own timers, or returns how long to wait. Returns `None` if further
    /// waiting is useless.
    fn await_timers(&mut self, changed: bool) -> Option<Grace<M>>;

    /// Announces a long wait, on which a finding depends. No time limit of a search may end it.
    fn begin_long_wait(&mut self);

    /// Whether a node may act by itself while the time of the simulation passes.
    fn has_timers(&self) -> bool;

    /// Sets whether the calls of a node take no time, which also ends those in flight. Returns whether the node has run.
    fn set_instant_work(&mut self, node: u32, is_instant: bool, out: &mut Vec<Output<M>>) -> bool;

    /// Whether a node is still stopping or starting.
    fn transition(&self, node: u32) -> Option<Transition>;

    /// Gives a starting node its whole time from `from` on, since a fault may keep it from its peers until then.
    fn extend_start(&mut self, node: u32, from: Nanos);

    /// Sets a crash point: the node dies in this way just before its n-th file operation from now. `None` clears it.
    /// Returns false if crash points are not supported.
    fn set_crash_point(&mut self, node: u32, at: Option<(u32, Death)>) -> bool;

    /// Takes the nodes that reached a crash point since the last call, each with the number of files that were rolled
    /// back, if known.
    fn take_crashed(&mut self) -> Vec<(u32, Option<u64>)>;

    /// Does to a node what an internal fault needs.
    fn apply_internal_fault(
        &mut self,
        node: u32,
        request: FaultRequest<'_>,
        out: &mut Vec<Output<M>>,
    );

    /// Takes what has come of internal faults since the last call.
    fn take_fault_events(&mut self) -> Vec<FaultEvent>;

    /// Called when a node's message was lost at random.
    fn on_loss(&mut self, message: &M);

    /// In real time, the packets that nodes have sent over their own sockets since they were last returned. Unless
    /// `is_urgent`, they may be left for a later call.
    fn take_packets(&mut self, is_urgent: bool) -> Vec<Packets>;

    /// In real time, applies the partitions that are active now to the nodes' own sockets.
    fn cut_links(&mut self, is_cut: &dyn Fn(u32, u32) -> bool);
}
