//! Experiments that suggest what a program is built for. Their runs are not counted, and never give a finding.
//!
//! An experiment is a scenario, a generated plan, or a probe if its requests depend on the responses.

use std::{ops::Range, time::Duration};

use sibcheck_campaign::{CheckedRun, ObservedRun, Planner as _, RunError, Subject};
use sibcheck_checkers::{Claim, Outcome, history::Status};
use sibcheck_simulator::{
    facts::Fact,
    plans::{Conditions, DataKinds, Plan, PlanStep, SeededChoices, Shape, Time, generate},
    runner::Shortfall,
    scenario::{Call, Sequence},
    simulation::{Fault, FaultKind, Latency, Nanos, PartitionShape},
    workloads::WorkloadName,
};

use super::{ProgramFacts, ProgramUnderTest, Purpose};
use crate::driver::{FileEvidence, Inconclusive, Prober};

/// A question about a program that a few requests answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Experiment {
    /// Does the program try to keep its state? It does if it syncs a file that changes while clients write, or reads that file
    /// after a restart. A write that survives a restart shows it, too.
    Persistence,
    /// Does a write survive a clean restart of all nodes, right after its acknowledgement?
    Restart,
    /// Does it survive a kill of all nodes?
    Kill,
    /// Does it survive a power loss of all nodes?
    PowerLoss,
    /// Does it survive the loss of every disk, if the cluster settles after each?
    DiskLosses,
    /// Does a node read its wall clock while it handles a write?
    ReadsClock,
    /// Does a member accept the request to join?
    Join,
    /// Does the claim `quorum` hold without faults, although clients outrun replication?
    Quorum,
    /// Does it hold while both halves of a partition get requests?
    QuorumInPartition,
    /// Do all nodes of a counter show a subtraction, after they have agreed on an addition?
    Decrement,
}

impl Experiment {
    /// What it is about, for messages.
    pub const fn topic(self) -> &'static str {
        match self {
            Self::Persistence | Self::Restart | Self::Kill => "persistence",
            Self::PowerLoss => "syncing",
            Self::DiskLosses => "disk repair",
            Self::ReadsClock => "clock use",
            Self::Join => "membership support",
            Self::Quorum | Self::QuorumInPartition => "quorum overlap",
            Self::Decrement => "support for negative additions",
        }
    }

    /// Whether its result holds for all dialects that share their storage.
    pub const fn is_about_storage(self) -> bool {
        !matches!(
            self,
            Self::ReadsClock
                | Self::Join
                | Self::Quorum
                | Self::QuorumInPartition
                | Self::Decrement
        )
    }

    /// Whether it can be made on real servers in this kind of time.
    pub fn suits_servers(self, time: Time) -> bool {
        match self {
            Self::Kill => true,
            Self::Persistence | Self::Restart | Self::PowerLoss => time == Time::Virtual,
            // Each would take more starts of a cluster than a check has runs, or needs messages between nodes as lines.
            Self::DiskLosses
            | Self::ReadsClock
            | Self::Join
            | Self::Quorum
            | Self::QuorumInPartition
            | Self::Decrement => false,
        }
    }

    /// Runs the experiment on new nodes.
    ///
    /// # Errors
    ///
    /// When it did not get as far as an answer.
    pub fn run(self, subject: &ProgramUnderTest, shape: &Shape) -> Result<bool, Inconclusive> {
        let probe = |probe: &dyn Fn(&mut Prober) -> bool| {
            let mut prober = Prober::new(
                &subject.program,
                &subject.setup,
                shape.nodes,
                &subject.probe_deaths,
            );
            if subject.real_time_because().is_some() {
                prober.expect_real_time();
            }
            let answer = probe(&mut prober);
            match prober.take_inconclusive() {
                Some(reason) if !answer => Err(reason),
                _ => Ok(answer),
            }
        };
        let quorum = Shape {
            claim: Claim::Quorum,
            ..shape.clone()
        };
        // A store that saves in batches cannot have ended one after both numbers of writes.
        let at_once = |fault| {
            (1..=2).try_fold(true, |held, writes| {
                Ok(held
                    && survives(subject, shape, writes, |sequence| {
                        restart(sequence, 0..shape.nodes, fault);
                    })?)
            })
        };
        match self {
            Self::Persistence => persists(subject, shape),
            Self::Restart => at_once(stop),
            // Only a checker can tell whether the reads of calls show a write, and only plans give servers virtual time.
            Self::Kill
                if shape.workload() == WorkloadName::Collections
                    || subject.capabilities().has_long_runs() && shape.time == Time::Virtual =>
            {
                at_once(|node| FaultKind::Crash { node })
            }
            Self::Kill => probe(&Prober::survives_crashes),
            Self::PowerLoss => at_once(power_loss),
            Self::DiskLosses => survives(subject, shape, 1, |sequence| {
                for node in 0..shape.nodes {
                    sequence.wait(sequence.plan().settle_ns);
                    restart(sequence, node..node + 1, |node| FaultKind::DiskLoss {
                        node,
                    });
                }
            }),
            Self::ReadsClock => reads_clock(subject, shape),
            Self::Join => probe(&Prober::accepts_membership_changes),
            Self::Decrement => probe(&|prober| prober.subtracts(shape.period)),
            Self::Quorum => (0..CLAIM_RUNS).try_fold(true, |held, seed| {
                Ok(held && holds(subject, &outrunning_plan(&quorum, seed))?)
            }),
            Self::QuorumInPartition => holds(subject, &split_plan(&quorum)),
        }
    }
}

/// Whether a short run fails in virtual time but not in lockstep, or its nodes share their state without any message. They
/// then share files or sockets, for which virtual time does not wait.
pub(super) fn works_only_in_lockstep(subject: &ProgramUnderTest, shape: &Shape) -> bool {
    let served_run = |time| {
        let shape = Shape {
            time,
            ..shape.clone()
        };
        let plan = written(subject, &shape, PROBE_WRITES).ok()?.finish();
        let run = run(subject, &plan).ok()?;
        let has = |status| run.operations().any(|operation| operation.status == status);
        (has(Status::Ok) && !has(Status::Info)).then_some(run)
    };
    let Some(run) = served_run(Time::Virtual) else {
        return served_run(Time::Lockstep).is_some();
    };
    let uses_services = run.record.facts.has(Fact::ServiceRequest);
    shape.nodes > 1
        && subject.dialect().has_shared_state()
        && run.record.traffic.between == 0
        && !uses_services
        && !run.violates(None)
}

/// The number of writes in such a run.
const PROBE_WRITES: usize = 4;

/// Whether a write reaches a node that a partition cuts off from it. Few other runs can show that.
pub fn has_side_channel(subject: &ProgramUnderTest, shape: &Shape) -> bool {
    observe(subject, &split_plan(shape), false)
        .is_ok_and(|(observed, _)| observed.run.record.facts.has(Fact::SideChannel))
}

/// The number of writes after which a program that persists its state must have changed a file.
const PERSISTED_WRITES: usize = 20;

/// The latency of clients that are much faster than the messages between nodes.
const FAST_CLIENTS: Latency = Latency::Constant {
    ns: Nanos::from_micros(50),
};

/// The length of a fault that only has to happen.
const BRIEF: Nanos = Nanos::from_millis(1);

/// The real time that a run may take, besides that for starting a node.
pub(super) const TIME_LIMIT: Duration = Duration::from_secs(10);

/// The number of runs that a claim must pass.
const CLAIM_RUNS: u64 = 2;

/// How long clients wait for a node that may be cut off from the others.
const SPLIT_TIMEOUT: Nanos = Nanos::from_millis(50);

/// A plan of the default size without faults.
fn quiet_plan(shape: &Shape, seed: u64) -> Plan {
    let shape = Shape {
        faults: Vec::new(),
        bursts: false,
        left_out: DataKinds::ALL.and_cas(),
        conditions: Conditions::default(),
        operations: Shape::OPERATIONS,
        clients: Shape::CLIENTS,
        keys: 1,
        groups: 1,
        ..shape.clone()
    };
    generate(&shape, &mut SeededChoices::new(seed), String::new())
}

const fn stop(node: u32) -> FaultKind {
    FaultKind::Stop { node }
}

const fn power_loss(node: u32) -> FaultKind {
    FaultKind::PowerLoss {
        node,
        nth: None,
        keeps_names: true,
    }
}

/// Runs a plan within a time limit, since nodes may start ever more threads.
pub(super) fn observe(
    subject: &ProgramUnderTest,
    plan: &Plan,
    watches_files: bool,
) -> Result<(ObservedRun, ProgramFacts), Inconclusive> {
    let program = &subject.program;
    // A bug that needs a slow disk must not pass for a promise that the program does not make.
    let known = ProgramFacts {
        is_probe: true,
        watches_files,
        ..subject.known()
    };
    let attempt = || subject.attempt(plan, Purpose::Shrink, 0, &known);
    match program
        .interrupt
        .within(program.startup_timeout + TIME_LIMIT, attempt)
    {
        Ok((observed, _)) if observed.run.record.machine_was_busy => Err(Inconclusive::Timeout),
        Ok(run) => Ok(run),
        Err(RunError::Interrupted) => Err(Inconclusive::Timeout),
        _ => Err(Inconclusive::NodeFailure),
    }
}

/// Runs a plan in which no node may fail.
fn run(subject: &ProgramUnderTest, plan: &Plan) -> Result<CheckedRun, Inconclusive> {
    let (observed, _) = observe(subject, plan, false)?;
    observed
        .breach
        .map_or(Ok(observed.run), |_| Err(Inconclusive::NodeFailure))
}

/// Whether a plan's claim holds by means of messages between the nodes.
fn holds(subject: &ProgramUnderTest, plan: &Plan) -> Result<bool, Inconclusive> {
    let run = run(subject, plan)?;
    match run.history.verdict().outcome {
        _ if run.record.traffic.between == 0 => Ok(false),
        Outcome::Unknown => Err(Inconclusive::Unavailable),
        outcome => Ok(outcome == Outcome::Valid),
    }
}

/// An empty scenario, and up to so many plain writes of one client at one node for it. The generator knows what a write is in
/// each dialect, and how long the nodes need before the first.
fn plain_writes(
    subject: &ProgramUnderTest,
    shape: &Shape,
    count: usize,
) -> Result<(Sequence, Vec<Call>), Inconclusive> {
    let mut plan = quiet_plan(shape, 0);
    plan.claim = shape.usual_claim();
    subject.fit(&mut plan, shape);
    let steps = || plan.clients.iter().flatten();
    let is_change = |step: &PlanStep| step.act.alone().is_some();
    let is_plain = |step: &PlanStep| {
        is_change(step) && step.act.values().len() == 1 && step.act.operations() == 1
    };
    let has_plain_writes = steps().any(is_plain);
    let is_write = |step: &&PlanStep| is_plain(step) || !has_plain_writes && is_change(step);
    let (first, write) = steps()
        .next()
        .zip(steps().find(is_write))
        .ok_or(Inconclusive::Unavailable)?;
    let call = |step: &PlanStep| Call {
        client: 0,
        node: write.node,
        key: step.key,
        act: step.act,
    };
    let writes = steps().filter(is_write).take(count).map(call).collect();
    let start = first.think_ns;
    Ok((Sequence::new(plan, start), writes))
}

/// A scenario with so many writes in a row at one node.
fn written(
    subject: &ProgramUnderTest,
    shape: &Shape,
    count: usize,
) -> Result<Sequence, Inconclusive> {
    let (mut sequence, writes) = plain_writes(subject, shape, count)?;
    for write in writes {
        sequence.send([write]);
    }
    Ok(sequence)
}

/// Takes some nodes down together, and starts them again.
fn restart(sequence: &mut Sequence, nodes: Range<u32>, fault: fn(u32) -> FaultKind) {
    // A message that is still in flight could carry a write across the restart.
    let length = BRIEF + sequence.plan().network.longest();
    sequence.inject(nodes.map(fault), length);
    sequence.wait(length);
}

/// The plan of a scenario whose nodes settle at its end.
fn settled(mut sequence: Sequence) -> Plan {
    sequence.wait(sequence.plan().settle_ns);
    sequence.finish()
}

/// Whether a program tries to keep its state: clients write at all nodes, which then restart cleanly.
fn persists(subject: &ProgramUnderTest, shape: &Shape) -> Result<bool, Inconclusive> {
    let (mut sequence, writes) = plain_writes(subject, shape, PERSISTED_WRITES)?;
    for round in writes.chunks(shape.nodes as usize) {
        sequence.send((0..).zip(round).map(|(node, write)| Call {
            client: node as usize,
            node,
            ..*write
        }));
    }
    sequence.wait(sequence.plan().settle_ns.times(2));
    restart(&mut sequence, 0..shape.nodes, stop);
    let mut plan = settled(sequence);
    plan.network.client_latency = FAST_CLIENTS;
    let (observed, facts) = observe(subject, &plan, true)?;
    let run = &observed.run;
    if facts.file_evidence == FileEvidence::Persisted {
        return Ok(true);
    }
    subject.watch_for_other_files(facts.changed_paths.clone());
    if !run
        .operations()
        .any(|operation| operation.is_write && operation.status == Status::Ok)
    {
        return Err(Inconclusive::Unavailable);
    }
    if run.record.faults.iter().all(|fault| fault.began.is_none()) {
        return Err(Inconclusive::NodeFailure);
    }
    // Many programs with collections survive only because a service has their state, or their claim permits a loss.
    let counts_survival = shape.workload() != WorkloadName::Collections
        || shape.time != Time::Virtual
            && facts.file_evidence == FileEvidence::Changed
            && !facts.uses_services;
    Ok(counts_survival && has_survived(&observed)?)
}

/// Whether so many writes survive the faults that `add_faults` lets follow them.
fn survives(
    subject: &ProgramUnderTest,
    shape: &Shape,
    writes: usize,
    add_faults: impl Fn(&mut Sequence),
) -> Result<bool, Inconclusive> {
    let without_faults = written(subject, shape, writes)?;
    let mut sequence = without_faults.clone();
    add_faults(&mut sequence);
    let (observed, _) = observe(subject, &settled(sequence), false)?;
    if observed.breach.is_some() {
        // The faults are the cause only if no node fails without them.
        run(subject, &without_faults.finish())?;
    }
    has_survived(&observed)
}

/// Whether the writes of a run have survived its faults.
fn has_survived(observed: &ObservedRun) -> Result<bool, Inconclusive> {
    if observed.is_finding() {
        return Ok(false);
    }
    let (run, record) = (&observed.run, &observed.run.record);
    let mut writes = run.operations().filter(|operation| operation.is_write);
    let mut final_reads = run.operations().skip(record.first_final_read);
    let was_tested = record.shortfalls.iter().all(Shortfall::is_of_time)
        && record.faults.iter().all(|fault| fault.began.is_some())
        && writes.all(|write| write.status == Status::Ok)
        && final_reads.any(|read| read.status == Status::Ok);
    was_tested.then_some(true).ok_or(Inconclusive::Unavailable)
}

fn reads_clock(subject: &ProgramUnderTest, shape: &Shape) -> Result<bool, Inconclusive> {
    let (mut sequence, writes) = plain_writes(subject, shape, 1)?;
    let skew = |write: &Call| FaultKind::Clock {
        node: write.node,
        jump_ns: 1,
        drift_ppm: 0,
    };
    sequence.inject(writes.iter().map(skew), sequence.plan().timeout_ns);
    sequence.send(writes);
    let plan = sequence.finish();
    Ok(run(subject, &plan)?
        .record
        .faults
        .iter()
        .any(|fault| fault.affected() > 0))
}

/// A plan without faults whose clients are much faster than the messages between nodes.
fn outrunning_plan(shape: &Shape, seed: u64) -> Plan {
    let mut plan = quiet_plan(shape, seed);
    for step in plan
        .clients
        .iter_mut()
        .flat_map(|steps| steps.iter_mut().skip(1))
    {
        step.think_ns = Nanos::ZERO;
    }
    plan.network.client_latency = FAST_CLIENTS;
    plan.network.node_latency = Latency::Uniform {
        min_ns: BRIEF,
        max_ns: BRIEF.times(4),
    };
    plan
}

/// A plan whose nodes are split into two halves that both get requests.
fn split_plan(shape: &Shape) -> Plan {
    let mut plan = quiet_plan(shape, 0);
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
    plan
}
