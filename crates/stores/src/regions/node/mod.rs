//! A node of the store: a replica of every region, and the coordinators of the requests that it has received.

mod placement;

use std::collections::{BTreeMap, VecDeque};

use serde_json::Value as Json;
use sibcheck_base::{sorting::Gather as _, time::Nanos};

use super::{
    api::{ClientRequest, RegionStatus, Response},
    dispatch::dispatch,
    operation::{OpOutcome, RoutedOperation},
    region::State,
    tasks::{Coordinator, CoordinatorTask, TaskCall},
    transport::{Cause, Content, Envelope, GroupPlace, GroupRecord, Outbox},
};
use crate::{
    Change, Effect, EffectsOf, Key, Load, Membership, RequestId, Setting, Store, StoreNode,
    raft::{
        self, DiskIdentity, FIRST_GROUP, Group, GroupId, Host, MessageOf, RaftInspection, TICK,
        freshness::{ServedResponse, WallClockReader},
        identity::Incarnation,
        message::{FirstDiskQuery, FirstDiskResponse, Place, Record},
    },
    safeguards::Safeguards,
};
use placement::should_lead;

/// A region that exceeds this many bytes is split in the middle. A snapshot is one message, so it must stay small.
const SPLIT_SIZE: usize = 1 << 20;

/// How often a node asks for the leadership of the regions that it should lead.
const REBALANCE_TICKS: u64 = 50;

const TICK_TIMER: u32 = 0;

/// The timer that continues an event which has had this many effects. A node without peers never has to wait, so its
/// tasks could otherwise run without end while nothing is written or answered.
const CONTINUE_TIMER: u32 = 1;
const MAX_EFFECTS: usize = 10_000;

type Effects = EffectsOf<RegionNode>;

/// A node of the store `raft`.
#[derive(Debug)]
pub struct RegionNode {
    host: Host,
    identity: DiskIdentity,
    /// It always has the first group.
    groups: BTreeMap<GroupId, Group<State>>,
    /// Whether its clients use regions and transactions, so that their mechanisms are worth reporting.
    counts_transactions: bool,
    outbox: Outbox,
    coordinator: Coordinator,
    /// The tasks that have not started.
    spawned: VecDeque<CoordinatorTask>,
    /// The calls of tasks that have not been carried out yet.
    calls: VecDeque<(CoordinatorTask, TaskCall)>,
    /// The tasks that wait for a group, by the id of their request.
    waiting: BTreeMap<RequestId, CoordinatorTask>,
    sleeping: Vec<CoordinatorTask>,
    /// Whether [`CONTINUE_TIMER`] is set.
    is_continued: bool,
    last_request: RequestId,
    /// The effects of a group, kept for their memory.
    buffer: raft::Effects<State>,
}

impl StoreNode for RegionNode {
    type Request = ClientRequest;
    type Answer = Response;
    type Message = Envelope;
    type Place = GroupPlace;
    type Record = GroupRecord;

    const BATCHES_TEAR: bool = true;

    fn create(setting: Setting) -> Self {
        Self::build(Store::RAFT, setting)
    }

    fn build(store: Store, setting: Setting) -> Self {
        let host = Host {
            me: setting.position,
            nodes: u32::try_from(setting.cluster.len())
                .unwrap_or(u32::MAX)
                .max(1),
            reads: store.reads(),
            safeguards: Safeguards {
                omitted: store.mutation().omitted(),
            },
            incarnation: Incarnation {
                disk: setting.disk,
                starts: 0,
            },
        };
        Self {
            host,
            identity: DiskIdentity::recovered(host, None),
            groups: [(FIRST_GROUP, Group::recovered(FIRST_GROUP, host, []))].into(),
            counts_transactions: store.dialect().is_some(),
            outbox: Outbox::new(host.nodes),
            coordinator: Coordinator::new(host.me, host.safeguards),
            spawned: VecDeque::new(),
            calls: VecDeque::new(),
            waiting: BTreeMap::new(),
            sleeping: Vec::new(),
            is_continued: false,
            last_request: 0,
            buffer: Vec::new(),
        }
    }

    fn start(
        &mut self,
        found: &mut dyn Iterator<Item = (GroupPlace, GroupRecord)>,
        effects: &mut Effects,
    ) {
        let (mut by_group, mut disks) = (BTreeMap::from([(FIRST_GROUP, Vec::new())]), None);
        for (GroupPlace { group, place }, GroupRecord(record)) in found {
            match record {
                Record::Starts(starts) => self.host.incarnation.starts = starts,
                Record::Disks(found) => disks = Some(found),
                record => by_group.entry(group).or_default().push((place, record)),
            }
        }
        self.host.incarnation.starts += 1;
        let (host, starts) = (self.host, self.host.incarnation.starts);
        self.identity = DiskIdentity::recovered(host, disks);
        let recover = |(id, records)| (id, Group::recovered(id, host, records));
        self.groups = by_group.into_iter().map(recover).gather();
        for region in self.replicas() {
            self.coordinator.shared().routes.update(&region.descriptor);
        }
        self.step_identity(effects, |identity, effects| {
            if starts == 1 {
                identity.init_empty_disk::<State>(effects);
            }
            effects.extend([
                Effect::Persist(Place::Starts, Record::Starts(starts)),
                Effect::Sync,
            ]);
            effects.extend((host.nodes > 1).then_some(Effect::SetTimer(TICK, TICK_TIMER)));
            identity.send_first_disk_query::<State>(effects);
        });
        self.step_all(effects, |group, effects| {
            // A group without a log gets its snapshot from its parent first.
            if host.nodes == 1 && group.may_campaign() && !group.is_leader() {
                group.start_election(None, effects);
            }
        });
        self.finish(Cause::Other, None, effects);
    }

    fn request(
        &mut self,
        id: RequestId,
        request: ClientRequest,
        wall_ns: WallClockReader<'_>,
        effects: &mut Effects,
    ) {
        self.resume(dispatch(&self.coordinator, id, request), None, effects);
        self.finish(Cause::Other, Some(wall_ns), effects);
    }

    fn message(&mut self, from: u32, Envelope(content): &Envelope, effects: &mut Effects) {
        let mut cause = Cause::Other;
        match &**content {
            Content::Single(message) => self.deliver(from, FIRST_GROUP, message, effects),
            Content::Batch {
                is_periodic,
                messages,
            } => {
                for (group, message) in messages {
                    self.deliver(from, *group, message, effects);
                }
                if *is_periodic && self.groups.values().any(Group::is_leader) {
                    cause = Cause::Heartbeats;
                }
            }
        }
        self.finish(cause, None, effects);
    }

    /// Handles a tick. A node without peers has ticks only while a task sleeps.
    fn timer(&mut self, timer: u32, effects: &mut Effects) {
        if timer == CONTINUE_TIMER {
            self.is_continued = false;
            return self.finish(Cause::Other, None, effects);
        }
        let ticks = self.coordinator.tick();
        let host = self.host;
        if host.nodes > 1 {
            effects.push(Effect::SetTimer(TICK, TICK_TIMER));
            self.step_all(effects, |group, effects| {
                group.tick(effects);
                if ticks.is_multiple_of(REBALANCE_TICKS)
                    && should_lead(host, group.state().descriptor.id)
                    && group.leader().is_some()
                {
                    group.stand_in_term(0, effects);
                }
            });
            if self.identity.number().is_none() {
                self.step_identity(effects, |identity, effects| {
                    identity.send_first_disk_query::<State>(effects);
                });
            }
        }
        for task in std::mem::take(&mut self.sleeping) {
            self.resume(task, None, effects);
        }
        self.finish(Cause::Tick, None, effects);
    }

    fn change_members(&mut self, change: Change, effects: &mut Effects) {
        self.step_all(effects, |group, effects| {
            group.request_change(change, effects);
        });
        self.finish(Cause::Other, None, effects);
    }

    fn remove_member(&mut self, node: u32, effects: &mut Effects) {
        self.step_all(effects, |group, effects| {
            group.request_removal(node, effects);
        });
        self.finish(Cause::Other, None, effects);
    }

    /// The members of the first group, unless another one lags behind in a change.
    fn membership(&self) -> Option<Membership> {
        let first = self.first_group().known_membership();
        let mut others = self
            .groups
            .values()
            .filter(|group| group.has_log())
            .map(Group::known_membership);
        let differing = others.find(|other| other.members != first.members || other.next.is_some());
        Some(match differing.filter(|_| first.next.is_none()) {
            Some(other) => Membership {
                members: other.members,
                next: Some(first.members.clone()),
                ..first
            },
            None => first,
        })
    }

    fn situations(&self) -> Vec<(&'static str, u64)> {
        let mut all = self.first_group().mechanisms.named(self.host.reads);
        for group in self.groups.values().skip(1) {
            all.iter_mut()
                .zip(group.mechanisms.named(self.host.reads))
                .for_each(|((_, sum), (_, count))| *sum += count);
        }
        all.extend(
            self.coordinator
                .shared()
                .counts
                .named()
                .filter(|_| self.counts_transactions),
        );
        all
    }

    fn message_type(message: &Envelope) -> Option<&'static str> {
        message.type_name()
    }

    fn describe_state(&self) -> Vec<(String, String)> {
        if self.groups.len() == 1 {
            let parts = ["group", "log"].map(str::to_owned);
            return parts
                .into_iter()
                .zip(self.first_group().describe())
                .collect();
        }
        let role = |(id, group): (&GroupId, &Group<State>)| {
            let [role, _] = group.describe();
            (format!("group {id}"), format!("r{id} {role}"))
        };
        self.groups.iter().map(role).collect()
    }

    fn load(&self) -> Load {
        let mut all = Load::default();
        self.groups
            .values()
            .for_each(|group| all.add(&group.mechanisms.load()));
        all
    }
}

impl RegionNode {
    /// Inspects the first region, and a key in it. O(entries + log keys).
    pub fn inspected(&self, key: &Key) -> RaftInspection<RoutedOperation> {
        let group = self.first_group();
        group.inspected(group.state().value(key).cloned())
    }

    fn first_group(&self) -> &Group<State> {
        &self.groups[&FIRST_GROUP]
    }

    /// This node's replicas, in the order of their ids.
    pub fn replicas(&self) -> impl Iterator<Item = RegionStatus> {
        let initialized = self
            .groups
            .iter()
            .filter(|(id, group)| group.state().descriptor.id == **id);
        initialized.map(|(_, group)| group.state().status(group.leader()))
    }

    /// Starts an election of the first region in `term` or a later one, unless this node already leads it.
    pub fn stand_in_term(&mut self, term: u64, effects: &mut Effects) {
        self.step(FIRST_GROUP, effects, |group, effects| {
            group.stand_in_term(term, effects);
        });
        self.finish(Cause::Other, None, effects);
    }

    /// Installs these registers as a snapshot with this last index and term. Returns false and does nothing if the node
    /// has peers or was used, or has already committed that index.
    pub fn begin_with(
        &mut self,
        registers: BTreeMap<Key, Json>,
        last: (u64, u64),
        effects: &mut Effects,
    ) -> bool {
        let mut has_begun = false;
        self.step(FIRST_GROUP, effects, |group, effects| {
            has_begun = group.state().is_unused()
                && group.begin_with(State::with_registers(registers), last, effects);
        });
        self.finish(Cause::Other, None, effects);
        has_begun
    }

    /// Compacts the first region's log up to `up_to`. Returns the snapshot's last included index and term.
    pub fn take_snapshot(&mut self, up_to: u64, effects: &mut Effects) -> (u64, u64) {
        let mut last = (0, 0);
        self.step(FIRST_GROUP, effects, |group, effects| {
            last = group.take_snapshot(up_to, effects);
        });
        self.finish(Cause::Other, None, effects);
        last
    }

    fn deliver(
        &mut self,
        from: u32,
        group: GroupId,
        message: &MessageOf<State>,
        effects: &mut Effects,
    ) {
        match *message {
            FirstDiskQuery { disk } => {
                let has_log = self.first_group().has_log();
                self.step_identity(effects, |identity, effects| {
                    identity.handle_first_disk_query::<State>((from, disk), has_log, effects);
                });
            }
            FirstDiskResponse { disk, vouches, own } => {
                self.step_identity(effects, |identity, effects| {
                    identity.handle_first_disk_response::<State>(
                        (from, own),
                        (disk, vouches),
                        effects,
                    );
                });
            }
            _ if !(FIRST_GROUP..GroupId::MAX).contains(&group) => {}
            _ => self.step(group, effects, |group, effects| {
                group.handle_message(from, message, effects);
            }),
        }
    }

    fn step_identity(
        &mut self,
        effects: &mut Effects,
        step: impl FnOnce(&mut DiskIdentity, &mut raft::Effects<State>),
    ) {
        let mut buffer = Vec::new();
        step(&mut self.identity, &mut buffer);
        self.groups
            .values_mut()
            .for_each(|group| group.disk = self.identity.number());
        self.translate(FIRST_GROUP, &mut buffer, effects);
    }

    fn step_all(
        &mut self,
        effects: &mut Effects,
        step: impl Fn(&mut Group<State>, &mut raft::Effects<State>),
    ) {
        let mut next = Some(FIRST_GROUP);
        while let Some(id) = next {
            self.step(id, effects, &step);
            next = self.groups.range(id + 1..).next().map(|(id, _)| *id);
        }
    }

    /// Lets a group act. If the node has no replica of it yet, it gets an empty one.
    fn step(
        &mut self,
        id: GroupId,
        effects: &mut Effects,
        step: impl FnOnce(&mut Group<State>, &mut raft::Effects<State>),
    ) {
        let mut buffer = std::mem::take(&mut self.buffer);
        let group = if let Some(group) = self.groups.get_mut(&id) {
            group
        } else {
            let empty = self.first_group().sibling(id, &mut buffer);
            self.groups.entry(id).or_insert(empty)
        };
        let epoch = group.state().descriptor.epoch;
        step(group, &mut buffer);
        let state = group.state();
        let needs_care = !state.children.is_empty() || state.mvcc.bytes() > SPLIT_SIZE;
        if state.descriptor.epoch != epoch {
            self.coordinator.shared().routes.update(&state.descriptor);
        }
        self.translate(id, &mut buffer, effects);
        self.buffer = buffer;
        if needs_care {
            self.create_children(id, effects);
            self.maintain(id);
        }
    }

    /// Turns the effects of a group into those of the node, and resumes the tasks that got a response.
    fn translate(
        &mut self,
        group: GroupId,
        buffer: &mut raft::Effects<State>,
        effects: &mut Effects,
    ) {
        for effect in buffer.drain(..) {
            match effect {
                Effect::Reply(id, response) => {
                    if let Some(task) = self.waiting.remove(&id) {
                        self.resume(task, Some(response), effects);
                    }
                }
                Effect::Send(to, message) => {
                    let envelope = self.outbox.add((to, group), message, self.groups.len());
                    effects.extend(envelope.map(|envelope| Effect::Send(to, envelope)));
                }
                Effect::Persist(place, record) => effects.push(Effect::Persist(
                    GroupPlace { group, place },
                    GroupRecord(record),
                )),
                Effect::Remove(place) => effects.push(Effect::Remove(GroupPlace { group, place })),
                Effect::Sync => effects.push(Effect::Sync),
                Effect::SetTimer(after, timer) => effects.push(Effect::SetTimer(after, timer)),
            }
        }
    }

    fn resume(
        &mut self,
        task: CoordinatorTask,
        response: Option<ServedResponse<OpOutcome>>,
        effects: &mut Effects,
    ) {
        self.calls.extend(self.coordinator.resume(task, response));
        let mut shared = self.coordinator.shared();
        self.spawned.append(&mut shared.spawned);
        effects.extend(
            shared
                .replies
                .drain(..)
                .map(|(id, response)| Effect::Reply(id, response)),
        );
    }

    /// Ends an event: runs tasks until all of them wait, then sends what the groups have for each peer.
    fn finish(
        &mut self,
        cause: Cause,
        mut wall_ns: Option<WallClockReader<'_>>,
        effects: &mut Effects,
    ) {
        loop {
            if let Some(task) = self.spawned.pop_front() {
                self.resume(task, None, effects);
                continue;
            }
            if effects.len() > MAX_EFFECTS && !self.calls.is_empty() {
                if !std::mem::replace(&mut self.is_continued, true) {
                    effects.push(Effect::SetTimer(Nanos::ZERO, CONTINUE_TIMER));
                }
                break;
            }
            match self.calls.pop_front() {
                Some((task, TaskCall::Submit(group, request))) => {
                    self.last_request += 1;
                    let id = self.last_request;
                    self.waiting.insert(id, task);
                    let clock = wall_ns
                        .as_mut()
                        .map(|clock| &mut **clock as WallClockReader<'_>);
                    self.step(group, effects, |group, effects| {
                        group.handle_client_request(id, request, clock, effects);
                    });
                }
                Some((task, TaskCall::Sleep)) => {
                    if self.host.nodes == 1 && self.sleeping.is_empty() {
                        effects.push(Effect::SetTimer(TICK, TICK_TIMER));
                    }
                    self.sleeping.push(task);
                }
                None => break,
            }
        }
        for (to, envelope) in self.outbox.flush(cause) {
            effects.push(Effect::Send(to, envelope));
        }
    }
}
