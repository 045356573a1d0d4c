//! Applies the [`Machine`] of a plan to the processes of its nodes.

use std::sync::OnceLock;

use sibcheck_base::temporary::Temporary;
use sibcheck_campaign::Blame;
use sibcheck_process::{ExternalError, Leaks, Process, SpawnOptions, Tracing, WorkTimes};
use sibcheck_simulator::{
    nodes::Output,
    plans::{Date, Machine, Plan},
    simulation::{FaultName, Nanos, NodeClock},
    workloads::Dialect,
};

use super::{External, FailureKind, NodeFailure, Packet, Program};

/// The longest busy period of a node, and how many fit into a client's timeout and into the time to settle.
const MAX_BUSY_PERIOD: Nanos = Nanos::from_millis(50);
const BUSY_PERIODS_PER_TIMEOUT: u64 = 8;
const BUSY_PERIODS_TO_SETTLE: u64 = 16;

/// The longest time of a call at each degree of slowness, in percent of the busy period.
const SYNC_PERCENTS: [u64; 4] = [0, 15, 50, 100];
const WRITE_PERCENTS: [u64; 4] = [0, 2, 15, 60];
const SEND_PERCENTS: [u64; 4] = [0, 1, 3, 10];

impl External {
    /// Makes the nodes of a plan start on this machine. In a probe, no call takes time and no write is torn.
    pub(crate) fn use_machine(&mut self, machine: &Machine, plan: &Plan, is_probe: bool) {
        self.spawn_options = spawn_options(machine);
        self.expectations.as_maelstrom = machine.as_maelstrom;
        if !is_probe {
            self.spawn_options.work_times = work_times(machine, plan);
            self.spawn_options.tears_writes = true;
            self.spawn_options.records_sites = true;
        }
        if let Some(time) = self.time.simulated_mut() {
            self.fault_rules.in_virtual_time = true;
            let mut names = plan.faults.iter().map(|fault| fault.what.name());
            if names.any(|name| {
                matches!(
                    name,
                    FaultName::Crash | FaultName::PowerLoss | FaultName::DiskError
                )
            }) {
                time.crash_points = (0..plan.nodes).collect();
            }

            time.clocks = (0..plan.nodes).map(|node| machine.clock(node)).collect();
            time.now = Machine::start_time(plan);
        }
    }

    /// Sets whether the calls of a node take no time, and lets it finish those that this ends. Returns whether there were any.
    pub(super) fn switch_work(
        &mut self,
        node: u32,
        is_instant: bool,
        out: &mut Vec<Output<Packet>>,
    ) -> bool {
        let member = &mut self.members[node as usize];
        let has_work = member
            .process
            .as_mut()
            .is_some_and(|process| process.set_instant_work(is_instant));
        if has_work {
            member.needs_settling = true;
            self.end_burst(node, out);
        }
        has_work
    }

    /// The first failure of a node, with what the machine may have done to cause it.
    pub(crate) fn failure_on(&self, machine: &Machine) -> Option<NodeFailure> {
        let mut failure = self.failure.clone()?.unless_disk_is_full(&self.folder);
        if let Some(leaks) = self.leaks() {
            failure = unless_waiting_in_real_time(failure, leaks);
            let has_restarted = self.members.iter().any(|member| member.has_restarted);
            if self.requests.is_empty() && !has_restarted {
                failure = with_date(failure, machine.date);
            }
        }
        let nodes = self.names.iter().zip(&self.members);
        let old: Vec<_> = nodes
            .filter(|(_, member)| member.is_old && self.program.old_argv.is_some())
            .map(|(name, _)| name.as_str())
            .collect();
        if !old.is_empty() {
            let old = old.join(", ");
            failure = failure.with_note(&format!("the program of --upgrade-from ran on {old}"));
        }
        Some(failure)
    }
}

/// The options for a node whose work takes no time.
fn spawn_options(machine: &Machine) -> SpawnOptions {
    SpawnOptions {
        variables: machine.env.as_ref().map(|env| env.as_map().clone()),
        ..SpawnOptions::default()
    }
}

/// How long calls take in the run of a plan.
fn work_times(machine: &Machine, plan: &Plan) -> WorkTimes {
    let [sync, write, send] = machine.slowness(plan);
    let mut times = WorkTimes::default();
    times.busy_period = MAX_BUSY_PERIOD
        .0
        .min(plan.shortest_timeout().0 / BUSY_PERIODS_PER_TIMEOUT)
        .min(plan.settle_ns.0 / BUSY_PERIODS_TO_SETTLE);
    times.sync = times.busy_period * SYNC_PERCENTS[sync] / 100;
    times.write = times.busy_period * WRITE_PERCENTS[write] / 100;
    times.send = times.busy_period * SEND_PERCENTS[send] / 100;
    times
}

/// Why this machine cannot run programs in virtual time, if it cannot. That is tried once, on a shell.
pub fn why_no_virtual_time() -> Option<&'static str> {
    static REASON: OnceLock<Option<String>> = OnceLock::new();
    let reason = REASON.get_or_init(|| {
        let folder = Temporary::new("tracer").ok()?;
        let path = folder.path();
        let shell = Program::new(vec!["/bin/sh".to_owned()], Dialect::Vc, path.to_owned());
        let mut launch = shell
            .launch("n1", path.join("n1"), path.join("stderr"))
            .ok()?;
        launch.tracing = Some(Tracing {
            seed: 0,
            stream: 0,
            clock: NodeClock::default(),
            file_operations: false,
            storage: false,
        });
        match Process::spawn(&launch, &SpawnOptions::default()) {
            Err(ExternalError::System {
                action: Process::TRACE,
                source,
                ..
            }) => Some(source.to_string()),
            _ => None,
        }
    });
    reason.as_deref()
}

/// What interpreters print if they cannot load a program.
const LOAD_ERRORS: [&str; 5] = [
    "SyntaxError",
    "IndentationError",
    "ImportError",
    "ModuleNotFoundError",
    "Cannot find module",
];

/// Names the date in the failure of a node that did not start in virtual time, unless its code has not even run.
fn with_date(failure: NodeFailure, date: Date) -> NodeFailure {
    let is_of_start = matches!(
        failure.kind(),
        FailureKind::Death | FailureKind::Silence | FailureKind::Mute
    );
    let text = failure.to_string();
    let has_other_cause = LOAD_ERRORS.iter().any(|error| text.contains(error));
    if !is_of_start || has_other_cause || failure.blame() == Blame::Refusal {
        return failure;
    }
    failure.with_note(&format!("its clock started at {date}; if it needs another date, as for a new certificate, pass --date now"))
}

/// Blames the machine for the silence of nodes that have waited for something in real time.
fn unless_waiting_in_real_time(failure: NodeFailure, leaks: &Leaks) -> NodeFailure {
    match (failure.kind(), leaks.real_time_wait()) {
        (FailureKind::Silence | FailureKind::Mute, Some(wait)) => failure
            .with_note(&format!(
                "this is no finding, since virtual time does not wait for {wait}; use --time real"
            ))
            .of_machine(),
        _ => failure,
    }
}
