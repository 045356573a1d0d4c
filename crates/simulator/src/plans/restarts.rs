//! Plans that end with a crash and a quick restart.
//!
//! A node that has forgotten a version uses it again only if it takes a write before it hears from its peers. The loss shows
//! only if no later write hides it. And a log that was repaired badly shows only at the start after the next.
//! Other damage is repaired by any write, so some restarts are followed by none. Peers repair almost anything, so some nodes are
//! cut off from theirs.

use std::{cmp::Reverse, collections::VecDeque};

use sibcheck_checkers::Claim;

use super::{
    LONG_TIMEOUT, Plan, PlanStep, Shape, StepPosition, Time, leaders::RECOVERIES_TO_START,
};
use crate::{
    choices::narrow,
    simulation::{Fault, FaultName, LeaderFault, Nanos, Outage},
    workloads::WorkloadName,
};

/// How long a node is down.
pub(crate) const DOWNTIME: Nanos = Nanos::from_millis(1);

/// The most keys that are written after a restart.
const MAX_KEYS: usize = 3;

/// A file operation of a run, as a fault can name it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CrashPoint {
    /// The position of its node.
    pub node: u32,
    /// A time shortly before it, at which the node was not changing files.
    pub since: Nanos,
    /// Which operation it is since then, counted from 1.
    pub nth: u32,
    /// A time by which it was reached.
    pub at: Nanos,
    /// Whether the node had not responded to `init` yet.
    pub is_of_start: bool,
    /// Whether a power loss there may tear a record.
    pub can_tear: bool,
}

/// A file operation as any run may reach it: by a restart of its node, or by a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Aim {
    /// The position of its node.
    pub node: u32,
    /// Which operation it was since that restart, or since the node's latest message.
    pub nth: u32,
    /// How long after that it came.
    pub delay: Nanos,
    /// Whether it follows a restart.
    pub is_of_start: bool,
    /// Whether that message came from a peer, so that the write has to go to another node.
    pub is_of_peer: bool,
    /// Whether it belongs to the job that the previous crash has interrupted. The very next write may begin that job again.
    pub is_of_interrupted_job: bool,
}

impl Outage {
    /// Those that some bounds allow.
    pub fn allowed(shape: &Shape) -> Vec<Self> {
        let mut all = vec![Self::Torn, Self::Crash, Self::PowerLoss, Self::Stop];
        all.retain(|outage| shape.time == Time::Virtual && shape.faults.contains(&outage.name()));
        all
    }
}

impl Shape {
    /// Whether a node may be cut off from its peers, and still takes writes then.
    pub fn may_cut_off_writer(&self) -> bool {
        self.nodes > 1
            && self.faults.contains(&FaultName::Partition)
            && !self.agrees_first
            && !self.has_leader()
    }
}

/// What follows the restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AfterRestart {
    /// Only reads, if the workload has any.
    Reads,
    /// Reads, and then writes.
    Writes,
    /// Writes, the same outage, and further writes.
    SecondOutage,
}

/// The end of such a plan.
#[derive(Clone, Copy, Debug)]
pub struct Ending {
    /// How the node goes down.
    pub outage: Outage,
    /// Whether the other nodes go down with it.
    pub hits_all: bool,
    /// Whether the node is cut off from its peers until the end.
    pub is_cut_off: bool,
    /// What the node gets afterwards.
    pub after_restart: AfterRestart,
}

impl Ending {
    /// Ends the plan of a run at one of its file operations, and then at `further` ones. `begun` has the time and the step of
    /// each client operation.
    pub fn at_crash_point(
        self,
        plan: &Plan,
        begun: &[(Nanos, StepPosition)],
        point: CrashPoint,
        further: &[Aim],
    ) -> Plan {
        let (mut plan, keys, mut spare) = cut_at(plan, begun, point);
        let first = plan.faults.len();
        let mut at = self.add(
            &mut plan,
            point.node,
            point.at + Nanos(1),
            &keys,
            &mut spare,
        );
        plan.faults[first].what = self.outage.of(point.node, Some(point.nth));
        plan.faults[first].begin_ns = point.since;
        for aim in further {
            at = self.add_further(&mut plan, *aim, at, &mut spare);
        }
        // The last crash may have torn a record, too.
        if let Some(last) = further.last().filter(|_| self.outage == Outage::Torn) {
            let key = plan.add_key().unwrap_or(0);
            let write = spare.writes.pop_front();
            add_client(&mut plan, [write, None], last.node, key, at);
            let ending = Self {
                after_restart: AfterRestart::Reads,
                ..self
            };
            let begin_ns = at + Nanos(plan.timeout_ns.0 / 4);
            at = ending.add(&mut plan, last.node, begin_ns, &[key], &mut spare);
        }
        self.cut_off(&mut plan, point.node, point.at + Nanos(1), at);
        plan
    }

    /// Cuts the node off for some time, if this ending does so.
    fn cut_off(self, plan: &mut Plan, node: u32, begin_ns: Nanos, end_ns: Nanos) {
        if self.is_cut_off {
            plan.faults.push(Fault {
                what: LeaderFault::Partition.of(node, plan.nodes),
                begin_ns,
                end_ns,
            });
        }
    }

    /// Adds a crash that is aimed at a file operation, between a write and a read of a key of its own. Returns when that is over.
    fn add_further(self, plan: &mut Plan, aim: Aim, at: Nanos, spare: &mut SpareRequests) -> Nanos {
        let node = aim.node;
        let key = plan.add_key().unwrap_or(0);
        let wait = Nanos(plan.timeout_ns.0 / 4);
        let via = (node + u32::from(aim.is_of_peer)) % plan.nodes;
        if !aim.is_of_interrupted_job {
            add_client(plan, [spare.writes.pop_front(), None], via, key, at);
        }
        let begin_ns = at + wait;
        if aim.is_of_start {
            plan.faults.push(Fault {
                what: self.outage.of(node, None),
                begin_ns: begin_ns.since(DOWNTIME),
                end_ns: begin_ns + DOWNTIME,
            });
        } else {
            // A short record is seldom torn.
            let write = match self.outage {
                Outage::Torn => spare.take_longest_write(plan),
                _ => spare.writes.pop_front(),
            };
            add_client(plan, [write, None], via, key, begin_ns);
        }
        let end_ns = begin_ns + wait + aim.delay.times(2);
        plan.faults.push(Fault {
            what: self.outage.of(node, Some(aim.nth)),
            begin_ns,
            end_ns,
        });
        add_client(
            plan,
            [spare.read.clone(), None],
            node,
            key,
            end_ns + Nanos(1),
        );
        end_ns + plan.timeout_ns
    }

    /// Replaces the faults of a plan. Each client takes some steps, a node gets two more writes of each key, and it goes down.
    pub(super) fn after_steps(self, plan: &mut Plan, shape: &Shape, node: u32, steps: usize) {
        plan.faults.clear();
        let keys = narrow(plan.keys.len().min(MAX_KEYS) as u64);
        let keys: Vec<u32> = (0..keys.min(shape.keys.max(1))).collect();
        let mut spare = SpareRequests::split_off(plan, |_| steps);
        // A write at once has to outlast the start and an election.
        plan.timeout_ns = plan.timeout_ns.max(
            shape
                .recovery
                .map_or(LONG_TIMEOUT, |time| time.times(RECOVERIES_TO_START)),
        );
        let margin = Nanos(plan.timeout_ns.0 / 8);
        let at = plan.planned_length() + margin;
        for &key in &keys {
            let writes = [spare.writes.pop_front(), spare.writes.pop_front()];
            add_client(plan, writes, node, key, at);
        }
        let end_ns = self.add(plan, node, at + margin, &keys, &mut spare);
        self.cut_off(plan, node, at + margin, end_ns);
        plan.drop_unused_keys();
    }

    /// Adds the outages from a time on, and the requests that follow each. Returns when these are over.
    fn add(
        self,
        plan: &mut Plan,
        node: u32,
        mut begin_ns: Nanos,
        keys: &[u32],
        spare: &mut SpareRequests,
    ) -> Nanos {
        let is_repeated = self.after_restart == AfterRestart::SecondOutage;
        // A read shows what a write would replace. But it may also repair a forgotten version, so some plans have none.
        let reads_first = plan.workload() != WorkloadName::Siblings || !is_repeated;
        // Under the claim eventual, only the final reads of a register must show a loss.
        let writes_hide_losses =
            plan.workload() == WorkloadName::Registers && plan.claim == Claim::Eventual;
        for round in 0..=u32::from(is_repeated) {
            let only_reads =
                self.after_restart == AfterRestart::Reads || round > 0 && writes_hide_losses;
            let end_ns = begin_ns + DOWNTIME;
            for offset in 0..if self.hits_all { plan.nodes } else { 1 } {
                let what = self.outage.of((node + offset) % plan.nodes, None);
                plan.faults.push(Fault {
                    what,
                    begin_ns,
                    end_ns,
                });
            }
            for &key in keys {
                let mut write = spare.writes.pop_front();
                if only_reads && spare.read.is_some() {
                    write = None;
                }
                let read = if reads_first || write.is_none() {
                    spare.read.clone()
                } else {
                    None
                };
                add_client(plan, [read, write], node, key, end_ns + Nanos(1));
            }
            begin_ns = end_ns + plan.timeout_ns;
        }
        begin_ns
    }
}

/// The part of a plan that had begun at a file operation, the keys that it has written last, and the other requests.
pub(super) fn cut_at(
    plan: &Plan,
    begun: &[(Nanos, StepPosition)],
    point: CrashPoint,
) -> (Plan, Vec<u32>, SpareRequests) {
    let mut plan = plan.clone();
    plan.faults.retain(|fault| fault.begin_ns <= point.at);
    let begun = begun.iter().filter(|(at, _)| *at <= point.at);
    let begun = begun.map(|(_, position)| *position);
    let reached = plan.steps_reached(begun.clone());
    let earlier: Vec<_> = begun
        .map(|(client, step)| plan.clients[client][step].clone())
        .collect();
    let spare = SpareRequests::split_off(&mut plan, |client| reached[client]);
    (plan, latest_keys(&earlier, point.node), spare)
}

/// Requests that a plan's dialect can express, with values that it does not write.
pub(super) struct SpareRequests {
    pub(super) read: Option<PlanStep>,
    pub(super) writes: VecDeque<PlanStep>,
}

impl SpareRequests {
    /// Takes the steps of each client beyond the number that it `keeps`.
    fn split_off(plan: &mut Plan, keeps: impl Fn(usize) -> usize) -> Self {
        let read = plan
            .clients
            .iter()
            .flatten()
            .find(|step| step.act.alone().is_none())
            .cloned();
        let mut writes = VecDeque::new();
        for (client, steps) in plan.clients.iter_mut().enumerate() {
            let later = steps.drain(keeps(client).min(steps.len())..);
            writes.extend(later.filter_map(|step| {
                Some(PlanStep {
                    act: step.act.alone()?,
                    ..step
                })
            }));
        }
        writes.retain(|step| {
            plan.program
                .iter()
                .all(|dialect| dialect.lacks(step.act).is_none())
        });
        // Deletes come last.
        writes
            .make_contiguous()
            .sort_by_key(|step| step.act.values().is_empty());
        Self { read, writes }
    }

    /// Takes the first of the writes whose value is the longest.
    fn take_longest_write(&mut self, plan: &Plan) -> Option<PlanStep> {
        let length = |step: &PlanStep| {
            let value = plan.values.get(*step.act.values().first()? as usize)?;
            Some(value.to_string().len())
        };
        let longest = (0..self.writes.len()).min_by_key(|at| Reverse(length(&self.writes[*at])))?;
        self.writes.remove(longest)
    }
}

/// The keys that these steps have written last, first those at one node.
fn latest_keys(steps: &[PlanStep], node: u32) -> Vec<u32> {
    let writes = steps.iter().rev().filter(|step| step.act.alone().is_some());
    let mut keys = Vec::new();
    for key in writes
        .clone()
        .filter(|step| step.node == node)
        .chain(writes)
        .map(|step| step.key)
        .chain([0])
    {
        if keys.len() < MAX_KEYS && !keys.contains(&key) {
            keys.push(key);
        }
    }
    keys
}

/// Adds a client that takes steps on one key from a time on, without a pause.
pub(super) fn add_client(
    plan: &mut Plan,
    steps: [Option<PlanStep>; 2],
    node: u32,
    key: u32,
    mut at: Nanos,
) {
    let mut steps: Vec<PlanStep> = steps.into_iter().flatten().collect();
    for step in &mut steps {
        (step.think_ns, step.node) = (std::mem::take(&mut at), node);
        step.map_keys(|_, _| key);
    }
    plan.clients.extend((!steps.is_empty()).then_some(steps));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        plans::{SeededChoices, directed::restarts, generate},
        workloads::Dialect,
    };

    #[test]
    fn each_further_crash_has_a_key_of_its_own() {
        for dialect in Dialect::all() {
            let shape = Shape {
                faults: Vec::new(),
                time: Time::Virtual,
                ..Shape::of_program(dialect.clone(), 3)
            };
            let source = generate(&shape, &mut SeededChoices::new(1), String::new());
            let ending = Ending {
                outage: Outage::Crash,
                hits_all: false,
                is_cut_off: false,
                after_restart: AfterRestart::Reads,
            };
            let point = CrashPoint {
                node: 0,
                since: Nanos(1),
                nth: 1,
                at: Nanos(2),
                can_tear: false,
                is_of_start: false,
            };
            let further = [true, false].map(|is_of_start| Aim {
                node: 1,
                nth: 7,
                delay: Nanos(5),
                is_of_start,
                is_of_peer: false,
                is_of_interrupted_job: false,
            });
            let plan = ending.at_crash_point(&source, &[], point, &further);
            plan.validated().unwrap();
            let aimed = plan
                .faults
                .iter()
                .filter(|fault| fault.what == Outage::Crash.of(1, Some(7)));
            assert_eq!(aimed.count(), 2);
            if *dialect == Dialect::LinKv {
                let steps = plan.clients.iter().flatten().filter(|step| step.node == 1);
                let keys: Vec<_> = steps
                    .map(|step| step.key as usize - source.keys.len())
                    .collect();
                assert_eq!(keys, [0, 0, 1, 1, 1]);
            }
        }
    }

    #[test]
    fn only_the_restarted_node_gets_requests_after_an_allowed_outage() {
        let kinds = [FaultName::Crash, FaultName::PowerLoss, FaultName::Stop];
        let mut repeated = 0;
        for dialect in Dialect::all() {
            for (seed, kind) in (0..9).zip(kinds.into_iter().cycle()) {
                let shape = Shape {
                    faults: vec![kind],
                    time: Time::Virtual,
                    ..Shape::of_program(dialect.clone(), 3)
                };
                let plan = restarts(&shape, seed, seed).swap_remove(usize::from(seed % 2 == 1));
                plan.validated().unwrap();
                assert!(plan.faults.iter().all(|fault| fault.what.name() == kind));
                let first = &plan.faults[0];
                let is_late = |steps: &&Vec<PlanStep>| {
                    steps.iter().map(|step| step.think_ns.0).sum::<u64>() > first.begin_ns.0
                };
                let late: Vec<_> = plan.clients.iter().filter(is_late).flatten().collect();
                assert_eq!(late[0].think_ns, first.end_ns + Nanos(1), "{dialect}");
                assert!(late.iter().all(|step| first.what.nodes() == [step.node]));
                repeated += usize::from(plan.end_of_faults() > Some(first.end_ns));
            }
        }
        assert!(repeated > 0);
    }
}
