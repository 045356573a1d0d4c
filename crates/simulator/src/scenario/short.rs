//! All short scenarios.
//!
//! Most failures under partitions need one isolated node and few requests (Alquraan et al., OSDI 2018). Random runs seldom
//! make such a case, since they keep every key busy, and a later write repairs the damage.
//!
//! To start a cluster costs as much as hundreds of requests, and keys are independent. So a run has one short list of faults,
//! and under it every short *script* of requests, each on a key of its own. A set or a counter is a single object, so its runs
//! have one script each.

use std::num::NonZeroU32;

use serde_json::Value as Json;
use sibcheck_checkers::collections::{Call, Model};
use sibcheck_clocks::Actor;

use super::{
    builder::{Builder, harshest_outage},
    step::{Change, Operation, Request, Step, StepError, Target},
};
use crate::{
    nodes::node_name,
    plans::{Plan, Shape, Time, directed::start_time},
    simulation::{FaultKind, FaultName, LeaderFault, Nanos},
    workloads::{Dialect, WorkloadName},
};

/// The least time of a long fault. It outlasts the usual timeouts and grace periods.
const MIN_LONG_TIME: Nanos = Nanos::from_millis(20_000);

/// One of the two nodes that get requests.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    /// The node that the first fault hits.
    Hit,
    Other,
}

/// The fault that lasts through the middle of a scenario.
#[derive(Clone, Copy, PartialEq, Eq)]
enum First {
    Nothing,
    Isolated,
    Down,
    Paused,
    Left,
    /// The node is upgraded, and the others follow at the end.
    Upgraded,
}

/// What happens just before the first fault ends.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Second {
    Nothing,
    /// Much time passes.
    Time,
    /// The leader is cut off in place of the node that was, so the others have to do with a node that lags.
    Failover,
    Restart(Role),
    RestartAll,
    UpgradeAll,
}

/// The lists of faults, the most promising first.
const FAULTS: [(First, Second); 15] = [
    (First::Nothing, Second::UpgradeAll),
    (First::Upgraded, Second::Nothing),
    (First::Isolated, Second::Failover),
    (First::Nothing, Second::RestartAll),
    (First::Isolated, Second::Time),
    (First::Isolated, Second::Restart(Role::Hit)),
    (First::Isolated, Second::Nothing),
    (First::Nothing, Second::Restart(Role::Hit)),
    (First::Down, Second::Time),
    (First::Isolated, Second::Restart(Role::Other)),
    (First::Isolated, Second::RestartAll),
    (First::Down, Second::Nothing),
    (First::Paused, Second::Time),
    (First::Left, Second::Nothing),
    (First::Nothing, Second::Time),
];

/// The most writes that race with a read, and how long the nodes then get no other request.
const RACING_WRITES: u32 = 3;
const RACE_TIME: Nanos = Nanos::from_millis(20);

/// What a script does with its key in one phase.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Move {
    /// A write of a new client, which has seen nothing.
    Blind,
    /// A read and a write.
    Update,
    /// A read and a delete.
    Delete,
    /// A write with the context that the key's client has from earlier phases.
    Stale,
    Read,
}

/// The moves of a key before, during and after the first fault.
type Script = [Option<(Move, Role)>; 3];

/// The short scenarios of a subject.
pub struct ShortScenarios<'a> {
    shape: &'a Shape,
    faults: Vec<(First, Second)>,
    /// The request that adds to its set or counter, if it has one.
    add: Option<Call>,
}

impl<'a> ShortScenarios<'a> {
    /// Those within some bounds, if no more than `max_down` nodes may be down. `None` for other workloads than siblings,
    /// registers, sets and counters, and in real time.
    pub fn of(shape: &'a Shape, max_down: Option<NonZeroU32>) -> Option<Self> {
        let add = match shape.program.as_ref().and_then(Dialect::model) {
            Some(Model::GSet | Model::GCounter | Model::PnCounter) => Some(Call::Add),
            Some(Model::Broadcast) => Some(Call::Broadcast),
            _ if shape.workload() == WorkloadName::Collections => return None,
            _ => None,
        };
        let allows = |fault| shape.faults.contains(&fault);
        let restarts = shape.harshest_restart().is_some();
        let has_peers = shape.nodes > 1;
        let is_possible = |(first, second): &(First, Second)| {
            let first = match first {
                First::Nothing => true,
                First::Isolated => has_peers && allows(FaultName::Partition),
                First::Down => has_peers && restarts,
                First::Paused => has_peers && allows(FaultName::Pause),
                First::Left => has_peers && allows(FaultName::Leave),
                First::Upgraded => allows(FaultName::Upgrade),
            };
            first
                && match second {
                    Second::Nothing => true,
                    // In lockstep, the timers of a program do not fire.
                    Second::Time => shape.store.is_some() || shape.time == Time::Virtual,
                    Second::Failover => shape.has_leader(),
                    Second::Restart(_) => restarts,
                    Second::RestartAll => has_peers && shape.may_restart_all(max_down),
                    Second::UpgradeAll => {
                        has_peers && allows(FaultName::Upgrade) && shape.may_restart_all(max_down)
                    }
                }
        };
        let faults: Vec<_> = FAULTS.into_iter().filter(is_possible).collect();
        (shape.time != Time::Real && !faults.is_empty()).then_some(Self { shape, faults, add })
    }

    /// The number of runs that have all of them, for one node that is hit.
    pub fn runs(&self) -> u64 {
        self.faults.len() as u64 * if self.add.is_some() { 2 } else { 1 }
    }

    /// The number of its lists of faults that upgrade nodes. They come first.
    pub fn lists_with_upgrades(&self) -> u64 {
        let upgrades = |(first, second): &&(First, Second)| {
            *first == First::Upgraded || *second == Second::UpgradeAll
        };
        self.faults.iter().filter(upgrades).count() as u64
    }

    /// The plan of the run with this number. Later runs than [`ShortScenarios::runs`] repeat the scenarios at another node. Each
    /// key of the plan has one scenario.
    pub fn plan(&self, number: u64, seed: u64) -> Option<Plan> {
        let lists = self.faults.len() as u64;
        let (first, second) = self.faults[usize::try_from(number % lists).ok()?];
        let nodes = self.shape.nodes.max(1);
        let names: Vec<Actor> = (0..nodes).map(node_name).collect();
        let hit = u32::try_from(seed.wrapping_add(number / self.runs()) % u64::from(nodes)).ok()?;
        let mut run = Run {
            builder: Builder::new(self.shape, &names, seed),
            shape: self.shape,
            hit,
            values: 0,
        };
        let is_used_meanwhile = |role: Role| match first {
            First::Down | First::Paused => role == Role::Other,
            // As long as all nodes are alike, one of them stands for all.
            First::Nothing => role == Role::Hit,
            First::Isolated | First::Left | First::Upgraded => true,
        };
        let scripts = match self.add {
            Some(_) => Vec::new(),
            None => run.scripts(is_used_meanwhile),
        };
        // A later write often repairs a loss by accident, so half of the runs of a single object have none after the fault.
        let writing_phases = if (number / lists).is_multiple_of(2) {
            2
        } else {
            3
        };
        let requests = |run: &mut Run<'_>, phase: usize| match self.add {
            Some(call) if phase < writing_phases => {
                run.add_and_read(call, |role| phase != 1 || is_used_meanwhile(role))
            }
            Some(_) => Ok(()),
            None => run.take_moves(&scripts, phase),
        };
        if self.add.is_none() && nodes > 1 {
            run.race(scripts.len()).ok()?;
        }
        run.play((first, second), requests).ok()?;
        Some(run.builder.finish().0)
    }
}

/// One run of short scenarios, while its plan is built.
struct Run<'a> {
    builder: Builder<'a>,
    shape: &'a Shape,
    /// The position of the node that is hit.
    hit: u32,
    /// The number of values so far.
    values: usize,
}

impl Run<'_> {
    const fn node(&self, role: Role) -> u32 {
        match role {
            Role::Hit => self.hit,
            Role::Other => (self.hit + 1) % self.builder.sequence.plan.nodes,
        }
    }

    fn roles(&self) -> &'static [Role] {
        if self.shape.nodes > 1 {
            &[Role::Hit, Role::Other]
        } else {
            &[Role::Hit]
        }
    }

    fn change(&mut self, change: Change) -> Result<(), StepError> {
        self.builder.add(&Step::Change(change))
    }

    fn begin(&mut self, fault: FaultKind) -> Result<(), StepError> {
        self.change(Change::Begin(vec![fault]))
    }

    fn outage(&self, node: u32) -> FaultKind {
        harshest_outage(self.shape, node)
    }

    fn restart(&mut self, nodes: &[u32]) -> Result<(), StepError> {
        self.builder.restart(self.shape, nodes)
    }

    /// Upgrades a node. One that may not survive restarts gets time to hand its state over, and to get it back.
    fn upgrade(&mut self, node: u32) -> Result<(), StepError> {
        let wait = match self.shape.harshest_restart() {
            Some(_) => start_time(self.shape),
            None => self.builder.sequence.plan.handover_time(),
        };
        self.builder.wait(wait);
        self.begin(FaultKind::Upgrade { node })?;
        self.builder.wait(wait);
        Ok(())
    }

    /// Adds the faults, and around them the requests of the three phases.
    fn play(
        &mut self,
        (first, second): (First, Second),
        requests: impl Fn(&mut Self, usize) -> Result<(), StepError>,
    ) -> Result<(), StepError> {
        let (hit, all): (u32, Vec<u32>) =
            (self.hit, (0..self.builder.sequence.plan.nodes).collect());
        let others: Vec<u32> = all.iter().copied().filter(|node| *node != hit).collect();
        requests(self, 0)?;
        self.builder.wait(
            self.builder
                .sequence
                .plan
                .settle_ns
                .since(start_time(self.shape)),
        );
        let ending = match first {
            First::Nothing => None,
            First::Isolated => self
                .change(Change::Partition(vec![vec![hit], others.clone()]))
                .map(|()| Some(Change::Heal))?,
            First::Down => self
                .begin(self.outage(hit))
                .map(|()| Some(Change::Restart(vec![Target::Node(hit)])))?,
            First::Paused => self
                .begin(FaultKind::Pause { node: hit })
                .map(|()| Some(Change::Resume(Target::Node(hit))))?,
            First::Left => self
                .begin(FaultKind::Leave { node: hit })
                .map(|()| Some(Change::Join(hit)))?,
            First::Upgraded => self.upgrade(hit).map(|()| None)?,
        };
        if ending.is_some() {
            // The others may have to elect a leader.
            self.builder.wait(start_time(self.shape));
        }
        requests(self, 1)?;
        match second {
            Second::Nothing => {}
            Second::Time => self.builder.wait(
                self.shape
                    .period
                    .unwrap_or_default()
                    .times(2)
                    .max(MIN_LONG_TIME),
            ),
            Second::Failover => {
                self.begin(FaultKind::Leader(LeaderFault::Partition))?;
                self.builder.wait(start_time(self.shape));
            }
            Second::Restart(role) => self.restart(&[self.node(role)])?,
            Second::RestartAll => self.restart(&all)?,
            Second::UpgradeAll => self.change(Change::Begin(
                all.iter()
                    .map(|&node| FaultKind::Upgrade { node })
                    .collect(),
            ))?,
        }
        if first == First::Upgraded {
            others.iter().try_for_each(|node| self.upgrade(*node))?;
        }
        ending.map(|ending| self.change(ending)).transpose()?;
        requests(self, 2)?;
        // A log that was repaired badly, or that has two formats, shows only at the start after the next.
        let may_restart = self.shape.harshest_restart().is_some();
        match (first, second) {
            (First::Nothing, Second::UpgradeAll) => self.restart(&all),
            (First::Nothing, Second::Restart(Role::Hit)) | (First::Upgraded, _) if may_restart => {
                self.restart(&[hit])
            }
            _ => Ok(()),
        }
    }

    /// Adds the one script whose requests overlap, on the key at this position: a read, and at once a write at each of a few
    /// nodes. The read finds replicas that all differ, and their repair meets the writes.
    fn race(&mut self, position: usize) -> Result<(), StepError> {
        let key = self
            .builder
            .sequence
            .plan
            .plain_key(position)
            .as_str()
            .to_owned();
        let mut requests = vec![(Operation::Read, self.hit)];
        for offset in (0..self.shape.nodes.min(RACING_WRITES)).rev() {
            let (value, blind) = (self.value(), true);
            let node = (self.hit + offset) % self.shape.nodes;
            requests.push((Operation::Write { value, blind }, node));
        }
        for (operation, node) in requests {
            self.builder.add(&Step::Request(Request {
                operation,
                key: key.clone(),
                via: Some(node),
                client: None,
                nowait: true,
            }))?;
        }
        self.builder.wait(RACE_TIME);
        Ok(())
    }

    /// All scripts that begin with a write, and during the fault use only some nodes.
    fn scripts(&self, is_used_meanwhile: impl Fn(Role) -> bool) -> Vec<Script> {
        let has_siblings = self.shape.workload() == WorkloadName::Siblings;
        let deletes = self.builder.supports(&Operation::Delete { blind: false });
        let choices = |moves: &[Move]| {
            let possible = moves.iter().filter(|next| match next {
                Move::Delete => deletes,
                Move::Stale => has_siblings,
                _ => true,
            });
            let at_each_node =
                possible.flat_map(|next| self.roles().iter().map(|role| Some((*next, *role))));
            std::iter::once(None)
                .chain(at_each_node)
                .collect::<Vec<_>>()
        };
        let mut scripts = Vec::new();
        for before in [Some((Move::Stale, Role::Hit)), None] {
            for during in choices(&[Move::Blind, Move::Update, Move::Delete]) {
                for after in choices(&[
                    Move::Blind,
                    Move::Update,
                    Move::Delete,
                    Move::Stale,
                    Move::Read,
                ]) {
                    let begins_with_write =
                        before.is_some() || matches!(during.or(after), Some((Move::Blind, _)));
                    // Without an earlier response, such a write is a blind one.
                    let has_context = before.is_some() || !matches!(after, Some((Move::Stale, _)));
                    if begins_with_write
                        && has_context
                        && during.is_none_or(|(_, role)| is_used_meanwhile(role))
                    {
                        scripts.push([before, during, after]);
                    }
                }
            }
        }
        scripts
    }

    /// A value that no other write has.
    fn value(&mut self) -> String {
        self.values += 1;
        match self.builder.sequence.plan.plain_value(self.values - 1) {
            Json::String(text) => text,
            other => other.to_string(),
        }
    }

    fn request(&self, operation: Operation, key: String, role: Role, client: String) -> Request {
        Request {
            operation,
            key,
            via: Some(self.node(role)),
            client: Some(client),
            nowait: false,
        }
    }

    /// Adds the moves of all scripts in a phase: first their reads, and then their writes.
    fn take_moves(&mut self, scripts: &[Script], phase: usize) -> Result<(), StepError> {
        let (mut reads, mut writes) = (Vec::new(), Vec::new());
        for (position, script) in scripts.iter().enumerate() {
            let Some((next, role)) = script[phase] else {
                continue;
            };
            let key = self
                .builder
                .sequence
                .plan
                .plain_key(position)
                .as_str()
                .to_owned();
            let client = if next == Move::Blind {
                format!("{key} in phase {phase}")
            } else {
                key.clone()
            };
            if matches!(next, Move::Update | Move::Delete | Move::Read) {
                reads.push(self.request(Operation::Read, key.clone(), role, client.clone()));
            }
            let write = match next {
                Move::Read => continue,
                Move::Delete => Operation::Delete { blind: false },
                _ => Operation::Write {
                    value: self.value(),
                    blind: next == Move::Blind,
                },
            };
            writes.push(self.request(write, key, role, client));
        }
        self.builder.send_together(&reads)?;
        self.builder.send_together(&writes)
    }

    /// Adds to a set or a counter at each node that `is_used`, and reads there.
    fn add_and_read(
        &mut self,
        call: Call,
        is_used: impl Fn(Role) -> bool,
    ) -> Result<(), StepError> {
        for role in self.roles().iter().copied().filter(|role| is_used(*role)) {
            for operation in [Operation::Call(call, Some(self.value())), Operation::Read] {
                let client = self.node(role).to_string();
                self.builder.send_together(&[self.request(
                    operation,
                    String::new(),
                    role,
                    client,
                )])?;
            }
        }
        Ok(())
    }
}
