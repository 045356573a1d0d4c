//! Scenarios that reach the code behind thresholds: pages, bounded queues, snapshots, and the buffers for a record.
//!
//! In a *backlog*, one node is cut off, down or not yet started, while another gets many writes. These come in bursts that double
//! the total, with a timer period between them, so that replication and compaction take their turns. A node that has no peer to
//! lose gets the same writes. The plans have a [budget](Plan::budget), so they go only as far as requests stay cheap.

use std::{num::NonZeroU32, ops::Range};

use sibcheck_checkers::collections::{Call, Model};
use sibcheck_clocks::Actor;

use super::{
    builder::{Builder, harshest_outage},
    step::{Change, Operation, Request, Step, StepError, Target},
};
use crate::{
    nodes::node_name,
    plans::{DataKind, Plan, Shape, Time, directed::start_time},
    simulation::{FaultKind, FaultName, LeaderFault, Nanos},
    workloads::{Dialect, Schema as _, WorkloadName, collections::Verb, with_schema},
};

/// The number of bursts.
const BURSTS: u32 = 4;

/// The number of clients that write new keys together. A program takes many requests at once for little more than one.
const WIDTH: u32 = 16;

/// The number of keys that all nodes have before the backlog, and of those in each stretch that is read, updated or deleted.
const OLD_KEYS: u32 = 16;
const STRETCH: u32 = 4;

/// For each so many writes of a burst, the node that is cut off gets a write, and the hot key an update.
const WRITES_PER_OTHER: u32 = 20;
const WRITES_PER_UPDATE: u32 = 20;

/// The bounds of the pause after a burst.
const MIN_PAUSE: Nanos = Nanos::from_millis(100);
const MAX_PAUSE: Nanos = Nanos::from_millis(60_000);

/// The least time between the end of a backlog and the final reads of a program without a leader. It costs less than
/// another round of them.
const MIN_SETTLING_TIME: Nanos = Nanos::from_millis(10_000);

/// The events that each write of a backlog adds to its budget.
const BUDGET_PER_WRITE: u64 = 2;

/// The most writes of a backlog of transactions, which can name only 65,536 keys.
const MAX_TRANSACTIONS: u32 = 60_000;

/// The lengths of large values: more than the usual buffer of 64 KiB, and the most that a plan may have.
pub const LARGE_VALUES: [usize; 2] = [70_000, 999_000];

/// The budget of their plan. A program that sends the first value again and again does not get the second.
const BUDGET_OF_LARGE_VALUES: u64 = 2_000;

/// What happens to the nodes during a backlog.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Absence {
    /// One node is cut off, and gets writes of its own. No node restarts, since that hides some mistakes.
    CutOff,
    /// One node is down, and the others restart after each burst.
    DownWithRestarts,
    /// One node starts only after the backlog.
    NotStarted,
    /// One node is cut off, and all restart after the last burst.
    CutOffWithRestart,
}

impl Absence {
    /// Those that some bounds allow, the most promising first.
    pub fn all(shape: &Shape) -> Vec<Self> {
        let mut all = vec![Self::CutOff];
        if shape.harshest_restart().is_some() {
            all.extend([Self::DownWithRestarts, Self::CutOffWithRestart]);
            all.extend((shape.nodes > 1).then_some(Self::NotStarted));
        }
        all
    }
}

/// How a workload adds to its state.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Writes {
    /// It writes keys, which it can also update.
    Keys,
    /// It adds to a set or to one log.
    Elements(Call),
    /// It adds to a counter.
    Increments,
    /// It makes transactions of one micro-operation.
    Transactions(Verb),
}

/// A backlog, apart from the bounds of its subject.
#[derive(Clone, Copy, Debug)]
pub struct Backlog {
    /// What happens to the nodes.
    pub absence: Absence,
    /// About how many writes it has.
    pub size: u32,
    /// The most nodes that may be down at once.
    pub max_down: Option<NonZeroU32>,
    /// Whether the nodes use a service. The writes of one object then contend, and so follow each other.
    pub uses_services: bool,
}

/// The plan of a backlog. `None` in real time, and for workloads that keep no growing state.
pub fn backlog(shape: &Shape, backlog: Backlog, seed: u64) -> Option<Plan> {
    let Backlog { absence, size, .. } = backlog;
    let names: Vec<Actor> = (0..shape.nodes).map(node_name).collect();
    let mut run = Run::new(shape, backlog.max_down, &names, seed)?;
    if run.writes == Writes::Keys || !backlog.uses_services {
        run.width = WIDTH;
    }
    let size = match run.writes {
        Writes::Transactions(_) => size.min(MAX_TRANSACTIONS),
        Writes::Keys | Writes::Elements(_) | Writes::Increments => size,
    };
    run.play(absence, size).ok()?;
    let mut plan = run.builder.finish().0;
    if shape.store.is_none() && shape.time == Time::Virtual && !shape.has_leader() {
        plan.settle_ns = plan.settle_ns.max(MIN_SETTLING_TIME);
    }
    plan.budget = Some(BUDGET_PER_WRITE * u64::from(size));
    Some(plan)
}

/// The plan in which values of these lengths are written, each before a small one, and all nodes restart if they may. `None` in
/// real time, and unless keys hold long texts.
pub fn large_values(
    shape: &Shape,
    max_down: Option<NonZeroU32>,
    lengths: &[usize],
    seed: u64,
) -> Option<Plan> {
    let names: Vec<Actor> = (0..shape.nodes).map(node_name).collect();
    let mut run = Run::new(shape, max_down, &names, seed)?;
    let takes_texts =
        |dialect: &Dialect| with_schema!(dialect.schema(), W, schema => schema.sends_anything());
    if run.writes != Writes::Keys
        || shape.left_out.contains(DataKind::LongTexts)
        || !shape.program.iter().all(takes_texts)
    {
        return None;
    }
    for _ in lengths {
        run.add_new(run.near, "alice", 2).ok()?;
        run.pause();
    }
    run.builder.wait(run.builder.sequence.plan.settle_ns);
    run.restart(&Vec::from_iter(0..shape.nodes)).ok()?;
    let mut plan = run.builder.finish().0;
    for (value, length) in plan.values.iter_mut().step_by(2).zip(lengths) {
        *value = "x".repeat(*length).into();
    }
    plan.budget = Some(BUDGET_OF_LARGE_VALUES);
    Some(plan)
}

/// The plan in which a node gets so many writes, all nodes rest for a time, and then restart cleanly. `None` as for a backlog.
pub fn writes_and_restart(shape: &Shape, count: u32, rest: Nanos) -> Option<Plan> {
    let shape = &Shape {
        faults: vec![FaultName::Stop],
        ..shape.clone()
    };
    let names: Vec<Actor> = (0..shape.nodes).map(node_name).collect();
    let mut run = Run::new(shape, None, &names, 0)?;
    run.width = WIDTH;
    run.add_new(run.near, "alice", count.max(1)).ok()?;
    run.builder.wait(rest);
    run.restart(&Vec::from_iter(0..shape.nodes)).ok()?;
    Some(run.builder.finish().0)
}

/// One of these scenarios, while its plan is built.
struct Run<'a> {
    builder: Builder<'a>,
    shape: &'a Shape,
    max_down: Option<NonZeroU32>,
    writes: Writes,
    has_deletes: bool,
    /// Whether a write supersedes a value only if its client has read that.
    has_contexts: bool,
    /// Whether one request reads a key and supersedes what it has read.
    has_resolve: bool,
    /// The node that gets the bursts, and the node that misses them.
    near: u32,
    far: u32,
    /// How many new keys are written at a time.
    width: u32,
    /// The number of the latest new key or element at each of these nodes.
    last_near: u32,
    last_far: u32,
    /// The number of the latest value of an update.
    last_update: u32,
}

impl<'a> Run<'a> {
    /// The keys of the far node and the values of updates are numbered from here, so that no burst has a gap.
    const FIRST_FAR: u32 = 500_000;
    const FIRST_UPDATE: u32 = 1_000_000;

    fn new(
        shape: &'a Shape,
        max_down: Option<NonZeroU32>,
        names: &'a [Actor],
        seed: u64,
    ) -> Option<Self> {
        let builder = Builder::new(shape, names, seed);
        let writes = match shape.program.as_ref().and_then(Dialect::model) {
            _ if shape.time == Time::Real => return None,
            _ if shape.has_transactions() => {
                let is_supported = |verb: &Verb| {
                    builder.supports(&Operation::Transaction(vec![(*verb, "0".to_owned())]))
                };
                Writes::Transactions([Verb::Append, Verb::Write].into_iter().find(is_supported)?)
            }
            Some(Model::GCounter | Model::PnCounter) => Writes::Increments,
            Some(Model::GSet) => Writes::Elements(Call::Add),
            Some(Model::Broadcast) => Writes::Elements(Call::Broadcast),
            Some(Model::Kafka) => Writes::Elements(Call::Send),
            _ if shape.workload() == WorkloadName::Collections => return None,
            _ => Writes::Keys,
        };
        let near = u32::try_from(seed.checked_rem(shape.nodes.into())?).ok()?;
        let has_contexts = shape.workload() == WorkloadName::Siblings;
        Some(Self {
            has_deletes: builder.supports(&Operation::Delete { blind: false }),
            has_resolve: has_contexts && builder.supports(&Operation::Resolve(String::new())),
            has_contexts,
            builder,
            shape,
            max_down,
            writes,
            near,
            far: (near + shape.nodes - 1) % shape.nodes,
            width: 1,
            last_near: 0,
            last_far: Self::FIRST_FAR,
            last_update: Self::FIRST_UPDATE,
        })
    }

    fn play(&mut self, absence: Absence, size: u32) -> Result<(), StepError> {
        let (shape, far) = (self.shape, self.far);
        let restarts = matches!(
            absence,
            Absence::DownWithRestarts | Absence::CutOffWithRestart
        );
        let is_down = shape.nodes > 1
            && match absence {
                Absence::DownWithRestarts => shape.may_restart_all(self.max_down),
                Absence::NotStarted => true,
                Absence::CutOff | Absence::CutOffWithRestart => false,
            };
        let is_cut_off =
            !is_down && shape.nodes > 1 && shape.faults.contains(&FaultName::Partition);
        let others: Vec<u32> = (0..shape.nodes).filter(|node| *node != far).collect();
        let running = if is_down {
            others.clone()
        } else {
            (0..shape.nodes).collect()
        };
        if absence != Absence::NotStarted {
            // With a client of their own, they do not count towards the threshold that a report names.
            let width = std::mem::replace(&mut self.width, 1);
            self.add_new(self.near, "old", OLD_KEYS)?;
            self.width = width;
            self.builder.wait(
                self.builder
                    .sequence
                    .plan
                    .settle_ns
                    .since(start_time(shape)),
            );
        }
        if is_down {
            self.change(Change::Begin(vec![harshest_outage(shape, far)]))?;
        } else if is_cut_off {
            self.change(Change::Partition(vec![vec![far], others]))?;
        }
        self.builder.wait(start_time(shape));
        let far_serves = !is_down && !shape.may_need_quorum();
        self.edit(self.near, 0)?;
        if far_serves {
            // The first stretch meets the last one of the other side.
            self.edit(far, STRETCH)?;
        }
        let mut written = 0;
        for halvings in (0..BURSTS).rev() {
            let is_last = halvings == 0;
            // A node may count only the writes since its start.
            let length = if absence == Absence::DownWithRestarts && is_last {
                size - size / 8
            } else {
                (size >> halvings) - written
            };
            written += length;
            self.burst(length.next_multiple_of(WIDTH), far_serves)?;
            if absence == Absence::DownWithRestarts || restarts && is_last {
                self.restart(&running)?;
            }
        }
        if is_down {
            self.change(Change::Restart(vec![Target::Node(far)]))?;
        }
        if shape.has_leader() && shape.nodes > 2 && shape.faults.contains(&FaultName::Partition) {
            self.let_far_node_lead()?;
        }
        Ok(())
    }

    /// Writes so many new keys, updates the hot key, edits some earlier keys, and pauses.
    fn burst(&mut self, length: u32, far_serves: bool) -> Result<(), StepError> {
        let earlier = self.last_near / 2;
        self.add_new(self.near, "alice", length)?;
        let has_keys = matches!(self.writes, Writes::Keys | Writes::Transactions(_));
        let updates = if has_keys {
            length / WRITES_PER_UPDATE
        } else {
            0
        };
        for _ in 0..updates {
            self.update(self.near, "hot", OLD_KEYS - 1)?;
        }
        if earlier >= OLD_KEYS {
            self.edit(self.near, earlier)?;
        }
        if far_serves {
            self.add_new(self.far, "bob", length / WRITES_PER_OTHER)?;
        }
        self.pause();
        Ok(())
    }

    /// Cuts two leaders off in turn. The first failover needs the far node to catch up, and the second lets it win, since
    /// the former leader then lags. Only a leader shows what it has received.
    fn let_far_node_lead(&mut self) -> Result<(), StepError> {
        for _ in 0..2 {
            self.change(Change::Begin(vec![FaultKind::Leader(
                LeaderFault::Partition,
            )]))?;
            self.builder.wait(start_time(self.shape).times(2));
            self.add_new(self.far, "carol", 1)?;
        }
        Ok(())
    }

    fn change(&mut self, change: Change) -> Result<(), StepError> {
        self.builder.add(&Step::Change(change))
    }

    /// Lets every timer of the usual period fire.
    fn pause(&mut self) {
        let period = self.shape.period.unwrap_or_default();
        self.builder.wait((period + MIN_PAUSE).min(MAX_PAUSE));
    }

    /// Restarts some nodes, if the bounds allow that: together, or else one by one.
    fn restart(&mut self, nodes: &[u32]) -> Result<(), StepError> {
        if self.shape.harshest_restart().is_none() {
            return Ok(());
        }
        let together = if self.shape.may_restart_all(self.max_down) {
            nodes.len()
        } else {
            1
        };
        for nodes in nodes.chunks(together) {
            self.builder.restart(self.shape, nodes)?;
            self.builder.wait(start_time(self.shape));
        }
        Ok(())
    }

    /// A request for the key at a position.
    fn request(&self, node: u32, client: &str, key: u32, operation: Operation) -> Request {
        Request {
            operation,
            key: self.key(key),
            via: Some(node),
            client: Some(client.to_owned()),
            nowait: false,
        }
    }

    fn send(
        &mut self,
        node: u32,
        client: &str,
        key: u32,
        operation: Operation,
    ) -> Result<(), StepError> {
        self.builder
            .add_request(&self.request(node, client, key, operation))
    }

    fn key(&self, position: u32) -> String {
        let plan = &self.builder.sequence.plan;
        match self.writes {
            _ if !plan.has_keys() => String::new(),
            Writes::Elements(_) | Writes::Increments => plan.plain_key(0).as_str().to_owned(),
            Writes::Keys | Writes::Transactions(_) => {
                plan.plain_key(position as usize).as_str().to_owned()
            }
        }
    }

    /// The value with a number.
    fn value(&self, number: u32) -> String {
        let is_number = self.builder.sequence.plan.plain_value(0).is_number();
        format!("{}{number}", if is_number { "" } else { "v" })
    }

    /// The write of the value with this number to the key at a position.
    fn write(&self, key: u32, number: u32) -> Operation {
        let value = self.value(number);
        match self.writes {
            Writes::Keys => Operation::Write {
                value,
                blind: false,
            },
            // The sum of the numbers might exceed 32 bits.
            Writes::Increments => Operation::Call(Call::Add, Some("1".to_owned())),
            Writes::Elements(call) => Operation::Call(call, Some(value)),
            Writes::Transactions(verb) => Operation::Transaction(vec![(verb, self.key(key))]),
        }
    }

    /// Writes so many new keys, or adds so many elements.
    fn add_new(&mut self, node: u32, client: &str, count: u32) -> Result<(), StepError> {
        let last = if node == self.near {
            &mut self.last_near
        } else {
            &mut self.last_far
        };
        let keys = *last..*last + count;
        *last += count;
        let write = |key| self.request(node, client, key, self.write(key, key + 1));
        let requests: Vec<_> = keys.map(write).collect();
        self.builder.repeat(&requests, self.width as usize)
    }

    /// Replaces the value of a key.
    fn update(&mut self, node: u32, client: &str, key: u32) -> Result<(), StepError> {
        self.last_update += 1;
        let operation = if self.has_resolve {
            Operation::Resolve(self.value(self.last_update))
        } else {
            if self.has_contexts {
                self.send(node, client, key, Operation::Read)?;
            }
            self.write(key, self.last_update)
        };
        self.send(node, client, key, operation)
    }

    /// Reads and deletes a stretch of keys from this position on, and updates the next. A set or a log is read.
    fn edit(&mut self, node: u32, first: u32) -> Result<(), StepError> {
        let client = &format!("editor at {node}");
        let stretch = |number: u32| -> Range<u32> {
            first + number * STRETCH..first + (number + 1) * STRETCH
        };
        match self.writes {
            Writes::Elements(Call::Send) => {
                return self.send(node, client, 0, Operation::Call(Call::Poll, None));
            }
            Writes::Elements(_) | Writes::Increments => {
                return self.send(node, client, 0, Operation::Read);
            }
            Writes::Transactions(_) => {}
            Writes::Keys => {
                for key in stretch(0) {
                    self.send(node, client, key, Operation::Read)?;
                }
                let deleted = if self.has_deletes { stretch(0) } else { 0..0 };
                for key in deleted {
                    self.send(node, client, key, Operation::Delete { blind: false })?;
                }
            }
        }
        stretch(1).try_for_each(|key| self.update(node, client, key))
    }
}
