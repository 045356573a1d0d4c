//! In-process nodes: the nodes of a reference store, called directly.
//!
//! Their reads return tombstones, so that it is known exactly what a replica had observed.

use std::sync::Arc;

use sibcheck_base::sorting::Gather as _;
use sibcheck_clocks::Actor;
use sibcheck_stores::{
    Amount, EffectsOf, Load, Outgoing, Setting, Storage, Store, StoreNode, apply_effects,
};

use crate::{
    plans::Plan,
    simulation::{Address, Death, Disk, FaultRules, Nanos, NodeClock, Purpose, Random},
    workloads::{ClientRequest, Workload},
};

use super::{
    Capabilities, NodeFault, NodeStatistics, Nodes, Output, PeerNetwork, Serves, StateChange,
    TraceFormat, Translator, Usage, state_log::StateLog,
};

/// A message between clients and in-process nodes.
#[derive(Clone, Debug)]
pub enum Packet<W: Workload, A, M> {
    /// A request from a client.
    Request(ClientRequest<W>),
    /// A response to a client.
    Answer {
        /// The id of the request.
        to: u32,
        /// The response.
        answer: A,
    },
    /// A message between nodes.
    Peer(M),
}

/// The packets of a store's nodes.
type PacketOf<W, N> = Packet<W, <N as StoreNode>::Answer, <N as StoreNode>::Message>;

/// A built-in store with what its runs demand of it.
#[derive(Clone, Copy, Debug)]
pub struct StoreUnderTest {
    /// The store.
    pub store: Store,
    /// Whether its runs end with the check that it serves again.
    pub checks_recovery: bool,
}

impl StoreUnderTest {
    /// A store as it was tested when a plan was saved.
    pub const fn for_replay(store: Store, plan: &Plan) -> Self {
        Self {
            store,
            checks_recovery: plan.setup.checks_recovery,
        }
    }
}

impl From<Store> for StoreUnderTest {
    fn from(store: Store) -> Self {
        Self {
            store,
            checks_recovery: false,
        }
    }
}

/// The nodes of one run of a store, each with its disk.
pub struct InProcess<W: Workload, N: Serves<W>> {
    store: Store,
    settings: Vec<Setting>,
    nodes: Vec<HostedNode<N>>,
    now: Nanos,
    effects: EffectsOf<N>,
    /// The client of each request that has arrived, by request id.
    requesters: Vec<Option<Address>>,
    recorder: N::Recorder,
    /// Whether clients retry a request after a timeout.
    clients_retry: bool,
    /// Whether the run ends with the check that the nodes serve again.
    pub(crate) checks_recovery: bool,
    /// Decides how much of a torn batch survives.
    torn_write_random: Random,
    /// How often mechanisms were used by earlier incarnations of the nodes.
    past_situations: Vec<(&'static str, u64)>,
    /// The load on earlier incarnations of the nodes.
    past_load: Load,
    /// The total size of the messages between nodes, if their store reports it.
    bytes: Option<u64>,
    /// See [`Usage::rewrites`].
    rewrites: u64,
    states: Option<StateLog>,
}

struct HostedNode<N: StoreNode> {
    store: N,
    disk: Disk<N::Place, N::Record>,
    /// The latest backup of its disk, and the number of changes that had reached the disk by then.
    backup: (Disk<N::Place, N::Record>, u64),
    starts: u64,
    clock: NodeClock,
    clock_used: bool,
}

/// The name of the total message size in reports.
const MESSAGE_BYTES: &str = "bytes of these messages, as JSON";

/// A disk with no more records than this has the whole state of its node in one of them.
const MAX_RECORDS_OF_WHOLE_STATE: usize = 2;

/// Adds counts that always come in the same order.
fn add_counts(all: &mut Vec<(&'static str, u64)>, counts: Vec<(&'static str, u64)>) {
    if all.is_empty() {
        *all = counts;
    } else {
        for ((_, all), (_, count)) in all.iter_mut().zip(counts) {
            *all += count;
        }
    }
}

/// The name of the node at a position: `n1` for 0.
pub fn node_name(position: u32) -> Actor {
    compact_str::format_compact!("n{}", position + 1).into()
}

impl<W: Workload, N: Serves<W>> InProcess<W, N> {
    /// Creates the nodes of a plan's run. Only built-in nodes use `store`.
    pub fn of_store(store: Store, plan: &Plan) -> Self {
        let cluster: Arc<[Actor]> = (0..plan.nodes).map(node_name).collect();
        let setting = |position: u32| Setting {
            position,
            cluster: Arc::clone(&cluster),
            disk: 0,
            anti_entropy: plan.anti_entropy_ns,
        };
        let settings: Vec<Setting> = (0..plan.nodes).map(setting).collect();
        let node = |setting: &Setting| HostedNode {
            store: N::build(store, setting.clone()),
            disk: Disk::default(),
            backup: (Disk::default(), 0),
            starts: 0,
            clock: NodeClock::default(),
            clock_used: false,
        };
        Self {
            store,
            nodes: settings.iter().map(node).collect(),
            settings,
            now: Nanos::ZERO,
            effects: Vec::new(),
            requesters: Vec::new(),
            recorder: N::recorder(plan),
            clients_retry: false,
            checks_recovery: false,
            torn_write_random: Random::new(plan.network.seed, Purpose::Storage),
            past_situations: Vec::new(),
            past_load: Load::default(),
            bytes: None,
            rewrites: 0,
            states: None,
        }
    }

    /// Makes clients retry a request at another node after a timeout.
    #[must_use]
    pub fn with_retries(mut self) -> Self {
        self.clients_retry = true;
        self
    }

    /// Records the state changes of the nodes from now on.
    pub(crate) fn record_states(&mut self) {
        self.states = Some(StateLog::default());
    }

    /// The store node at a position, for inspection.
    pub fn store(&self, node: u32) -> Option<&N> {
        Some(&self.nodes.get(node as usize)?.store)
    }

    /// Applies the effects that a node requested, in order.
    fn apply_effects(&mut self, node: u32, out: &mut Vec<Output<PacketOf<W, N>>>) {
        if let Some(states) = &mut self.states {
            let state = self.nodes[node as usize]
                .store
                .state_for_diagrams(&self.recorder);
            states.record(self.now, node, state.into_iter().gather());
        }
        if self.nodes[node as usize].disk.records() <= MAX_RECORDS_OF_WHOLE_STATE {
            let persists = self
                .effects
                .iter()
                .filter(|effect| matches!(effect, sibcheck_stores::Effect::Persist(..)));
            self.rewrites += persists.count() as u64;
        }
        let Self {
            nodes,
            requesters,
            bytes,
            ..
        } = self;
        let mut emit = |outgoing| match outgoing {
            Outgoing::Send(peer, message) => {
                if let Some(size) = N::bytes(&message) {
                    *bytes = Some(bytes.unwrap_or(0).saturating_add(size));
                }
                out.push(Output::Send(Address::Node(peer), Packet::Peer(message)));
            }
            Outgoing::SetTimer(after, timer) => out.push(Output::SetTimer(after, timer)),
            Outgoing::Reply(request, answer) => {
                let to = u32::try_from(request).unwrap_or(u32::MAX);
                if let Some(&Some(client)) = requesters.get(to as usize) {
                    out.push(Output::Send(client, Packet::Answer { to, answer }));
                }
            }
        };
        let disk = &mut nodes[node as usize].disk;
        let Ok(()) = apply_effects::<N, _>(&mut self.effects, disk, &mut emit);
    }

    /// How often each mechanism of the nodes was used, by name.
    pub fn situations(&self) -> Vec<(&'static str, u64)> {
        let mut all = self.past_situations.clone();
        for node in &self.nodes {
            add_counts(&mut all, node.store.situations());
        }
        all
    }

    /// Measures of the nodes' work, by name.
    fn load(&self) -> Load {
        let mut all = self.past_load.clone();
        for node in &self.nodes {
            all.add(&node.store.load());
        }
        if let Some(bytes) = self.bytes {
            all.add(&Load::of(vec![(MESSAGE_BYTES, Amount::Sum(bytes))]));
        }
        all
    }
}

/// The translator for nodes in this process, which take the requests of their workload as they are.
pub struct Direct;

impl<W: Workload, N: Serves<W>> Translator<W, InProcess<W, N>> for Direct {
    fn client_behaviour(&self, nodes: &InProcess<W, N>) -> W::Behaviour {
        let count = u32::try_from(nodes.nodes.len()).unwrap_or(u32::MAX);
        if nodes.clients_retry {
            N::behaviour_with_retries(count)
        } else {
            N::behaviour(count)
        }
    }

    fn request(&mut self, _: &mut InProcess<W, N>, request: ClientRequest<W>) -> PacketOf<W, N> {
        Packet::Request(request)
    }

    fn reply(
        &mut self,
        nodes: &mut InProcess<W, N>,
        _: u32,
        message: PacketOf<W, N>,
    ) -> Option<(u32, W::Reply)> {
        let Packet::Answer { to, answer } = message else {
            return None;
        };
        Some((to, N::client_reply(&mut nodes.recorder, answer)))
    }
}

impl<W: Workload, N: Serves<W>> Nodes for InProcess<W, N> {
    type Message = PacketOf<W, N>;

    fn capabilities(&self) -> Capabilities {
        Capabilities {
            fault_rules: FaultRules {
                checks_recovery: self.checks_recovery,
                ..FaultRules::default()
            },
            network: PeerNetwork::Simulated,
            has_side_channel: false,
            in_real_time: false,
            quiet_period: None,
            long_wait: None,
        }
    }

    fn name(&self, node: u32) -> Actor {
        node_name(node)
    }

    fn start(&mut self, node: u32, out: &mut Vec<Output<Self::Message>>) {
        let HostedNode {
            store,
            disk,
            starts,
            ..
        } = &mut self.nodes[node as usize];
        let effects = &mut self.effects;
        *starts += 1;
        store.mark_start(*starts);
        let Ok(()) = Storage::recover(disk, &mut |recovered| store.start(recovered, effects));
        self.apply_effects(node, out);
    }

    fn set_time(&mut self, now: Nanos) {
        self.now = now;
    }

    fn request_id(&self, message: &Self::Message) -> Option<u32> {
        match message {
            Packet::Request(request) => Some(request.id),
            Packet::Answer { .. } | Packet::Peer(_) => None,
        }
    }

    fn has_type(&self, message: &Self::Message, kind: &str) -> bool {
        self.message_type(message) == Some(kind)
    }

    fn deliver(
        &mut self,
        node: u32,
        from: Address,
        message: Self::Message,
        out: &mut Vec<Output<Self::Message>>,
    ) {
        let HostedNode {
            store,
            clock,
            clock_used,
            ..
        } = &mut self.nodes[node as usize];
        match (message, from) {
            (Packet::Request(request), _) => {
                let id = request.id;
                let index = id as usize;
                if self.requesters.len() <= index {
                    self.requesters.resize(index + 1, None);
                }
                self.requesters[index] = Some(from);
                let mut wall_ns = || {
                    *clock_used = true;
                    clock.wall(self.now.0)
                };
                let store_request = if self.clients_retry {
                    N::retryable_request(request)
                } else {
                    N::store_request(request)
                };
                store.request(id.into(), store_request, &mut wall_ns, &mut self.effects);
            }
            (Packet::Peer(message), Address::Node(peer)) => {
                store.message(peer, &message, &mut self.effects);
            }
            // No other combination is ever sent.
            (Packet::Peer(_) | Packet::Answer { .. }, _) => {}
        }
        self.apply_effects(node, out);
    }

    fn timer(&mut self, node: u32, timer: u32, out: &mut Vec<Output<Self::Message>>) {
        let store = &mut self.nodes[node as usize].store;
        store.timer(timer, &mut self.effects);
        self.apply_effects(node, out);
    }

    fn crash(&mut self, node: u32, death: Death) -> Option<u64> {
        let setting = &mut self.settings[node as usize];
        let node = &mut self.nodes[node as usize];
        if death == Death::DiskLoss {
            setting.disk += 1;
            node.disk = Disk::default();
        }
        let mut rolled_back = 0;
        if death == Death::OldDisk {
            let (backup, changes) = &node.backup;
            rolled_back = node.disk.changes().saturating_sub(*changes);
            node.disk.put_back(backup);
        }
        add_counts(&mut self.past_situations, node.store.situations());
        self.past_load.add(&node.store.load());
        node.store = N::build(self.store, setting.clone());
        let surviving = match node.disk.unsynced() as u64 {
            unsynced @ 1.. if N::BATCHES_TEAR => self.torn_write_random.below(unsynced + 1),
            _ => 0,
        };
        let surviving = usize::try_from(surviving).unwrap_or(0);
        let lost = node.disk.crash(surviving) as u64;
        (death != Death::DiskLoss).then_some(lost + rolled_back)
    }

    fn apply_fault(&mut self, node: u32, fault: NodeFault, out: &mut Vec<Output<Self::Message>>) {
        let hosted = &mut self.nodes[node as usize];
        match fault {
            NodeFault::Stop => {
                hosted.disk.sync();
                self.crash(node, Death::Kill);
            }
            // The simulation holds back messages and timers, and these nodes do nothing on their own.
            // A store in this process has one version.
            NodeFault::Pause | NodeFault::Resume | NodeFault::Upgrade => {}
            NodeFault::BackUp => {
                hosted.backup = (hosted.disk.durable_copy(), hosted.disk.changes());
            }
            NodeFault::ChangeClock { jump_ns, drift_ppm } => {
                hosted.clock.change(self.now.0, jump_ns, drift_ppm);
            }
            NodeFault::ChangeMembers(change) => {
                hosted.store.change_members(change, &mut self.effects);
                self.apply_effects(node, out);
            }
            NodeFault::RemoveMember(other) => {
                hosted.store.remove_member(other, &mut self.effects);
                self.apply_effects(node, out);
            }
        }
    }

    fn take_clock_used(&mut self, node: u32) -> bool {
        std::mem::take(&mut self.nodes[node as usize].clock_used)
    }

    #[inline]
    fn usage(&self) -> Usage {
        Usage {
            bytes: self.bytes.unwrap_or(0),
            peer_bytes: self.bytes.unwrap_or(0),
            rewrites: self.rewrites,
            ..Usage::default()
        }
    }

    fn statistics(&self) -> NodeStatistics {
        NodeStatistics {
            situations: self.situations(),
            load: self.load(),
            ..NodeStatistics::default()
        }
    }
}

impl<W: Workload, N: Serves<W>> TraceFormat<PacketOf<W, N>> for InProcess<W, N> {
    fn message_text(&self, message: &PacketOf<W, N>) -> String {
        format!("{message:?}")
    }

    fn message_type(&self, message: &PacketOf<W, N>) -> Option<&'static str> {
        match message {
            Packet::Peer(message) => N::message_type(message),
            Packet::Request(_) | Packet::Answer { .. } => None,
        }
    }

    fn state_changes(&self) -> &[StateChange] {
        self.states.as_ref().map_or(&[], |states| &states.changes)
    }
}
