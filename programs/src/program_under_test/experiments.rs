//! Small runs that show what a program is built for. They are not counted, and never give a finding.

use std::{sync::atomic::Ordering, time::Duration};

use sibcheck_campaign::{CheckedRun, Observed, RunError, Subject};
use sibcheck_checkers_core::{Claim, Outcome, history::Status};
use sibcheck_simulator::{
    plans::{Conditions, Kinds, Plan, SeededChoices, Shape, Step, generate},
    simulation::{Fault, FaultKind, Latency, Nanos, PartitionShape},
    workloads::{Act, registers, siblings},
};

use super::{ProgramUnderTest, Purpose};

/// The length of a fault that only has to happen.
const BRIEF: Nanos = Nanos::from_millis(1);

/// The real time that a run may take, besides that for starting a node.
const TIME_LIMIT: Duration = Duration::from_secs(10);

/// The number of runs that a claim must pass.
const CLAIM_RUNS: u64 = 2;

/// How long clients wait for a node that may be cut off from the others.
const SPLIT_TIMEOUT: Nanos = Nanos::from_millis(50);

/// A plan of the default size without faults.
fn quiet_plan(shape: &Shape, seed: u64) -> Plan {
    let shape = Shape {
        faults: Vec::new(),
        bursts: false,
        left_out: Kinds::ALL.and_cas(),
        conditions: Conditions::default(),
        operations: Shape::OPERATIONS,
        clients: Shape::CLIENTS,
        keys: 1,
        groups: 1,
        ..shape.clone()
    };
    generate(&shape, &mut SeededChoices::new(seed), String::new())
}

/// Runs a plan. `None` if that takes too long, as with nodes that start ever more threads.
fn observe(subject: &ProgramUnderTest, plan: &Plan) -> Option<Observed> {
    let program = &subject.program;
    let run = || subject.attempt(plan, Purpose::Shrink, 0, &subject.known());
    let attempt = program
        .interrupt
        .within(program.start_patience + TIME_LIMIT, run);
    if matches!(attempt, Err(RunError::Interrupted)) && program.interrupt.signal().is_none() {
        subject
            .abandoned_experiments
            .fetch_add(1, Ordering::Relaxed);
    }
    Some(attempt.ok()?.0)
}

/// Whether an experiment was abandoned at its time limit. It counts as failed, although the program may have passed it.
pub fn timed_out(subject: &ProgramUnderTest) -> bool {
    subject.abandoned_experiments.load(Ordering::Relaxed) > 0
}

/// Runs a plan. `None` if a node fails or the claim is violated.
fn passed(subject: &ProgramUnderTest, plan: &Plan) -> Option<CheckedRun> {
    let observed = observe(subject, plan)?;
    (observed.failure.is_none() && !observed.is_violation()).then_some(observed.judged)
}

/// A plan with a single write.
fn one_write(shape: &Shape) -> Option<Plan> {
    let mut plan = quiet_plan(shape, 0);
    let is_write = |step: &&Step| step.act.values().len() == 1 && step.act.operations() == 1;
    let first = plan.clients.first()?.first()?;
    let write = Step {
        think_ns: first.think_ns,
        ..plan.clients.iter().flatten().find(is_write)?.clone()
    };
    plan.clients = vec![vec![write]];
    plan.claim = shape.usual_claim();
    Some(plan)
}

/// Whether a write, long after it was acknowledged, survives a fault of all nodes at once.
pub fn survives(
    subject: &ProgramUnderTest,
    shape: &Shape,
    fault: impl Fn(u32) -> FaultKind,
) -> bool {
    survives_at_intervals(subject, shape, fault, 0)
}

/// Whether a write survives the loss of every disk, if the cluster settles after each: a node with an empty disk is repaired.
pub fn repairs_lost_disks(subject: &ProgramUnderTest, shape: &Shape) -> bool {
    survives_at_intervals(subject, shape, |node| FaultKind::DiskLoss { node }, 1)
}

/// Whether a write survives a fault of each node, with `interval` settling times from one node to the next.
fn survives_at_intervals(
    subject: &ProgramUnderTest,
    shape: &Shape,
    fault: impl Fn(u32) -> FaultKind,
    interval: u64,
) -> bool {
    let experiment = || {
        let mut plan = one_write(shape)?;
        let written = passed(subject, &plan)?.run.healed;
        let faults = (0..plan.nodes).map(|node| {
            let begin_ns = written + plan.settle_ns.times(1 + interval * u64::from(node));
            Fault {
                what: fault(node),
                begin_ns,
                end_ns: begin_ns + BRIEF,
            }
        });
        plan.faults = faults.collect();
        // Faults end with the last operation.
        let mut read = plan.clients[0][0].clone();
        read.think_ns = plan.faults.last()?.end_ns + plan.settle_ns;
        read.act = match read.act {
            Act::Siblings(_) => siblings::Act::Read.into(),
            Act::Registers(_) => registers::Act::Read.into(),
            Act::Calls(_) => return None,
        };
        plan.clients.push(vec![read]);
        let checked = passed(subject, &plan)?;
        let succeeded: Vec<bool> = checked
            .operations()
            .map(|operation| operation.status == Status::Ok)
            .collect();
        Some(
            *succeeded.first()?
                && succeeded
                    .get(checked.run.first_final_read..)?
                    .contains(&true),
        )
    };
    experiment().unwrap_or(false)
}

/// Whether a node of a store of registers writes files during an election and a write, and syncs all of them. Logs for debugging are not synced.
pub fn syncs_files(subject: &ProgramUnderTest, shape: &Shape) -> bool {
    let files_lost = |fault: fn(Nanos) -> FaultKind| {
        let mut plan = one_write(shape)?;
        let begin_ns = plan.clients[0][0].think_ns + plan.timeout_ns;
        // Faults end with the last operation.
        let mut again = plan.clients[0][0].clone();
        (again.think_ns, again.act) = (begin_ns + plan.timeout_ns, registers::Act::Read.into());
        plan.clients.push(vec![again]);
        plan.faults = vec![Fault {
            what: fault(begin_ns),
            begin_ns,
            end_ns: begin_ns + BRIEF,
        }];
        observe(subject, &plan)?.judged.run.faults.first()?.unsynced
    };
    let first_disk = |age_ns| FaultKind::OldDisk { node: 0, age_ns };
    let power_loss = |_| FaultKind::PowerLoss {
        node: 0,
        nth: None,
        keeps_names: true,
    };
    files_lost(first_disk).is_some_and(|files| files > 0) && files_lost(power_loss) == Some(0)
}

/// Whether a node reads its wall clock while it handles a write.
pub fn reads_clock(subject: &ProgramUnderTest, shape: &Shape) -> bool {
    let Some(mut plan) = one_write(shape) else {
        return false;
    };
    let Step { node, think_ns, .. } = plan.clients[0][0];
    plan.faults = vec![Fault {
        what: FaultKind::Clock {
            node,
            jump_ns: 1,
            drift_ppm: 0,
        },
        begin_ns: think_ns,
        end_ns: think_ns + plan.timeout_ns,
    }];
    passed(subject, &plan)
        .is_some_and(|checked| checked.run.faults.iter().any(|fault| fault.affected() > 0))
}

/// Whether a claim holds without faults, although clients are much faster than the messages between nodes.
pub fn keeps(subject: &ProgramUnderTest, shape: &Shape, claim: Claim) -> bool {
    let shape = Shape {
        claim,
        ..shape.clone()
    };
    (0..CLAIM_RUNS).all(|seed| {
        let mut plan = quiet_plan(&shape, seed);
        for step in plan
            .clients
            .iter_mut()
            .flat_map(|steps| steps.iter_mut().skip(1))
        {
            step.think_ns = Nanos::ZERO;
        }
        plan.network.client_latency = Latency::Constant {
            ns: Nanos::from_micros(50),
        };
        plan.network.node_latency = Latency::Uniform {
            min_ns: BRIEF,
            max_ns: BRIEF.times(4),
        };
        passed(subject, &plan).is_some_and(|checked| checked.told.outcome() == Outcome::Valid)
    })
}

/// Whether a claim holds while the nodes are split into two halves that both get requests. A store that prefers
/// availability does not keep the quorum claim then.
pub fn keeps_when_split(subject: &ProgramUnderTest, shape: &Shape, claim: Claim) -> bool {
    let shape = Shape {
        claim,
        ..shape.clone()
    };
    let mut plan = quiet_plan(&shape, 0);
    let nodes = plan.nodes;
    let steps = plan.clients.iter_mut().flatten();
    for (step, node) in steps.zip((0..nodes).cycle()) {
        step.node = node;
    }
    let links = (0..nodes).flat_map(|from| (0..nodes).map(move |to| (from, to)));
    plan.timeout_ns = SPLIT_TIMEOUT;
    plan.faults = vec![Fault {
        what: FaultKind::Partition {
            shape: PartitionShape::Halves,
            cut: links.filter(|(from, to)| from % 2 != to % 2).collect(),
        },
        begin_ns: Nanos::ZERO,
        // Faults end with the last operation.
        end_ns: Nanos::from_millis(3_600_000),
    }];
    passed(subject, &plan).is_some_and(|checked| checked.told.outcome() == Outcome::Valid)
}
