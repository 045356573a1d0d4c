//! An external program under test: single runs, each with new processes in their own folders; campaigns over fault
//! levels; and the reproduction and shrinking of findings.

mod command;
mod contention;
mod crash_sites;
mod experiments;
mod facts;
mod log_checks;
mod logging;
mod quiet_reads;
mod servers;
mod shortfalls;
mod statistics;
mod subject;
mod time;

pub use contention::pace_clients;
pub use experiments::{Experiment, has_side_channel};
pub use facts::ProgramFacts;
pub use log_checks::LogChecks;
pub use logging::Logging;
pub use time::{NeedsVirtualTime, may_follow_leader, settle_real_time, settle_time};

use std::{
    any::Any,
    fs, io,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    thread,
    time::Duration,
};

use sibcheck_base::{
    files::{create_folder, remove_folder},
    outside,
    registry::lock,
};
use sibcheck_campaign::{
    Breach, CheckedRun, ObservedRun, Purpose, RunError, Subject, check_run, logs::LogViolation,
};
use sibcheck_checkers::{Claim, Outcome, collections, history::Status};
use sibcheck_process::{self as process, CpuPin};
use sibcheck_simulator::{
    facts::Fact,
    plans::{Pacing, Plan, Setup, Time},
    runner,
    simulation::Nanos,
    with_schema,
    workloads::Workload,
};

use crate::driver::{
    BadNames, External, FailureKind, NodeFailure, NodeNames, ProbeDeaths, Program,
    ProtocolObservations,
};

/// How much later than a node this process may get the signal that ends their job.
const MAX_SIGNAL_DELAY: Duration = Duration::from_millis(100);

/// How often nodes may send each text of a plan before that counts towards the limit of bytes. Saved plans have no such limit.
const FREE_COPIES: u64 = 1_000;

/// The start of a process costs about as much as this many messages and timers.
const START_COST: u64 = 600;

/// A program under test and the observations from its runs.
#[derive(Debug)]
pub struct ProgramUnderTest {
    program: Program,
    /// Its command line as the user gave it.
    command_line: String,
    /// The same for the program from which it is upgraded, if any.
    pub old_command_line: Option<String>,
    /// The flags that set its nodes up, each after a space.
    pub flags: String,
    /// Its dialect as the user gave it.
    dialect_name: String,
    /// The number of the next run.
    next_run: AtomicU64,
    /// Whether its plans are saved ones, which run to their end.
    is_replay: bool,
    /// Whether its runs end with the check that the nodes serve again.
    checks_recovery: AtomicBool,
    /// Whether a run of transactions without an isolation level fails if it violates any.
    demands_all_levels: AtomicBool,
    stats: Mutex<ProgramFacts>,
    schedule: Pacing,
    /// How its nodes are set up. Threads are preempted only in the plans that allow it.
    pub setup: Setup,
    /// The nodes that have died in its experiments.
    pub probe_deaths: ProbeDeaths,
    /// The patterns for the logs of its runs. Experiments have none: the runs have their faults, too.
    pub log_checks: LogChecks,
    logging: Option<Logging>,
    /// Whether its traces have annotations.
    is_annotated: bool,
    /// The plan whose run is to be kept, and then that run.
    watched: Mutex<(Option<Plan>, Option<ObservedRun>)>,
}

impl ProgramUnderTest {
    /// A program without any runs yet.
    pub fn new(program: Program) -> Self {
        let command_line = shell_words::join(&program.argv);
        let dialect_name = program.dialect.to_string();
        Self::named(program, command_line, dialect_name)
    }

    /// Does the same as [`ProgramUnderTest::new`], with the command line and the dialect to use in commands
    /// that repeat a run.
    pub fn named(program: Program, command_line: String, dialect: String) -> Self {
        let real_time_because = (!process::supported())
            .then(|| "this system does not show whether a program is idle".to_owned());
        Self {
            program,
            command_line,
            old_command_line: None,
            flags: String::new(),
            dialect_name: dialect,
            next_run: AtomicU64::new(1),
            is_replay: false,
            checks_recovery: AtomicBool::new(false),
            demands_all_levels: AtomicBool::new(false),
            stats: Mutex::new(ProgramFacts {
                real_time_because,
                ..ProgramFacts::default()
            }),
            schedule: Pacing::default(),
            setup: Setup::of_program(),
            probe_deaths: ProbeDeaths::default(),
            log_checks: LogChecks::default(),
            logging: None,
            is_annotated: false,
            watched: Mutex::default(),
        }
    }

    /// A program with the dialect, the node names and the network of a saved plan. Names other than the default ones stay.
    ///
    /// # Errors
    ///
    /// When the plan's node names are invalid.
    pub fn for_replay(mut program: Program, plan: &Plan) -> Result<Self, BadNames> {
        if let Some(names) = &plan.setup.node_names
            && program.names == NodeNames::default()
        {
            program.names = names.parse()?;
        }
        program.dialect = plan.program.clone().unwrap_or(program.dialect);
        let mut subject = Self::new(program);
        subject.is_replay = true;
        subject.setup = plan.setup.without_results();
        subject.set_recovery_check(plan.setup.checks_recovery);
        let patterns = plan
            .setup
            .log_patterns
            .iter()
            .chain(&plan.setup.violated_pattern);
        subject.log_checks = subject.log_checks.with(patterns.cloned());
        subject.log_checks.is_of_replay = true;
        subject
            .log_checks
            .violated
            .clone_from(&plan.setup.violated_pattern);
        Ok(subject)
    }

    /// Adds logs, effects on files and packets to its traces, for timelines.
    #[must_use]
    pub const fn annotated(mut self) -> Self {
        self.is_annotated = true;
        self
    }

    /// Sets how the plans of its campaigns are generated, and what is printed of their runs.
    pub fn configure(&mut self, schedule: Pacing, logging: Option<Logging>) {
        (self.schedule, self.logging) = (schedule, logging);
        // A steady schedule measures latencies.
        let machine = self.setup.machine.get_or_insert_default();
        machine.instant_work = schedule.steady_for.is_some();
        machine.as_maelstrom =
            schedule.steady_for.is_some() && self.program.dialect.is_of_maelstrom();
    }

    /// Sets whether its next runs end with the check that the nodes serve again.
    pub fn set_recovery_check(&self, is_on: bool) {
        self.checks_recovery.store(is_on, Ordering::Relaxed);
    }

    /// Sets whether its next runs of transactions without an isolation level fail if they violate any.
    pub fn set_isolation_check(&self, is_on: bool) {
        self.demands_all_levels.store(is_on, Ordering::Relaxed);
    }

    /// Shares with other subjects of its program whether the nodes ignore the end of their input.
    pub fn share_ignores_eof(&mut self, ignores_eof: &Arc<AtomicBool>) {
        lock(&self.stats).tolerated.ignores_eof = Arc::clone(ignores_eof);
    }

    /// Runs a plan with new processes and checks the history. If a node fails, the history ends there.
    ///
    /// # Errors
    ///
    /// When a folder could not be created or removed, or this process was asked to end.
    pub fn run(&self, plan: &Plan, purpose: Purpose) -> Result<ObservedRun, RunError> {
        Subject::run(self, plan, purpose)
    }

    /// Runs a plan, in real time if the program turns out never to become idle.
    fn run_in_any_time(
        &self,
        plan: &Plan,
        purpose: Purpose,
        number: u64,
        stats: &mut ProgramFacts,
    ) -> Result<ObservedRun, RunError> {
        if self.setup.has_namespaces() && plan.time == Time::Virtual {
            return self.run_servers(plan, purpose, number, stats);
        }
        if stats.real_time_because.is_none() {
            let observed = self.run_once(plan, purpose, number, stats)?;
            match observed.node_failure().and_then(NodeFailure::why_restless) {
                Some(why) => stats.real_time_because = Some(why.to_owned()),
                None => return Ok(observed),
            }
        }
        self.run_once(&plan.in_real_time(), purpose, number, stats)
    }

    /// Runs a plan once, without changing to real time.
    fn run_once(
        &self,
        plan: &Plan,
        purpose: Purpose,
        number: u64,
        stats: &mut ProgramFacts,
    ) -> Result<ObservedRun, RunError> {
        let has_died = |observed: &ObservedRun| {
            let failure = observed.node_failure().map(NodeFailure::kind);
            failure == Some(FailureKind::Death) && observed.run.record.steps.is_empty()
        };
        let mut observed = self.program.files.until_started(
            || self.run_in_folder(plan, purpose, number, stats),
            |result| result.as_ref().is_ok_and(has_died),
        )?;
        if has_died(&observed)
            && let Some(Breach::Node(failure)) = &mut observed.breach
        {
            *failure = self.program.with_missing_files(failure.clone());
        }
        Ok(observed)
    }

    /// Runs a plan in the folder of the run with this number.
    fn run_in_folder(
        &self,
        plan: &Plan,
        purpose: Purpose,
        number: u64,
        stats: &mut ProgramFacts,
    ) -> Result<ObservedRun, RunError> {
        let folder = self.program.folder.join(format!("run-{number}"));
        let schema = self.program.dialect.schema();
        let run = |quiet_period, stats: &mut ProgramFacts| with_schema!(schema, W, schema => self.run_as::<W>(schema, plan, (purpose, quiet_period), (folder.clone(), stats)));
        let observed = run(None, stats)?;
        // Nodes that converge after a silent wait do have timers, which fired before it.
        if purpose == Purpose::Search && has_converged(&observed.run) {
            stats.tolerated.expect_timers();
        }
        // Real servers have not promised to converge within Maelstrom's time.
        if self.setup.has_namespaces() {
            return Ok(observed);
        }
        let Some(period) = quiet_reads::period_for_rerun(plan, &observed) else {
            return Ok(observed);
        };
        let rerun = run(Some(period), &mut stats.carry_over())?;
        Ok(if rerun.is_violation() {
            rerun
        } else {
            observed
        })
    }

    /// Creates the folder and the network of a run's nodes.
    fn create_nodes<'p, W: Workload>(
        &'p self,
        schema: &'p W::Schema,
        plan: &'p Plan,
        folder: &Path,
        tolerated: &'p ProtocolObservations,
    ) -> Result<External<'p, W>, RunError> {
        // The folder may be left over from a killed process, or from a run whose nodes died at startup. Nodes must not
        // find old data.
        remove_folder(folder).map_err(|error| io_error("remove", folder, &error))?;
        create_folder(folder).map_err(|error| io_error("create", folder, &error))?;
        let mut nodes = External::new(&self.program, schema, tolerated, plan, folder.to_owned());
        if self.setup.has_namespaces() {
            nodes
                .use_namespaces(plan, &self.setup.localhost_ports)
                .map_err(|error| RunError::Machine(error.to_string()))?;
        }
        Ok(nodes)
    }

    /// Sets the machine of a run's nodes, how they are scheduled, and for how long.
    fn set_up<W: Workload>(
        &self,
        nodes: &mut External<'_, W>,
        plan: &Plan,
        purpose: Purpose,
        known: &ProgramFacts,
    ) {
        let is_probe = known.is_probe;
        nodes.use_machine(&self.setup.machine(), plan, is_probe);
        if known.watches_files {
            nodes.watch_files();
        }
        nodes.check_logs(if is_probe {
            &[]
        } else {
            &self.log_checks.patterns
        });
        nodes.fault_rules.max_down = if is_probe { None } else { self.setup.max_down };
        nodes.fault_rules.checks_recovery = self.checks_recovery.load(Ordering::Relaxed);
        nodes.setup = self.setup(plan);
        nodes.usage.free_bytes = if self.is_replay {
            u64::MAX
        } else {
            let lengths = plan
                .values
                .iter()
                .filter_map(|value| Some(value.as_str()?.len() as u64));
            FREE_COPIES * lengths.sum::<u64>()
        };
        match purpose {
            Purpose::Search if !self.is_replay => {
                nodes.time_limit = self.schedule.time_limit(plan, &self.setup);
            }
            Purpose::Shrink => nodes.shorten_waits(),
            Purpose::Search | Purpose::Repeat => {}
        }
    }

    fn run_as<W: Workload>(
        &self,
        schema: &W::Schema,
        plan: &Plan,
        (purpose, quiet_period): (Purpose, Option<Nanos>),
        (folder, stats): (PathBuf, &mut ProgramFacts),
    ) -> Result<ObservedRun, RunError> {
        let mut nodes = self.create_nodes::<W>(schema, plan, &folder, &stats.tolerated)?;
        nodes.quiet_period = quiet_period;
        self.set_up(&mut nodes, plan, purpose, stats);
        let pin = (plan.time == Time::Virtual).then(|| CpuPin::new(None));
        let (mut recorded, recording) = runner::drive_recorded(plan, &mut nodes);
        let history = &recorded.history;
        nodes.check_final_reads(&history.operations, recorded.run.first_final_read);
        add_situations(&mut recorded.run, &mut nodes);
        let has_lost_commits = self.excuse_lost_commits(plan, &mut recorded.history);
        recorded.run.facts.note(Fact::LostCommits, has_lost_commits);
        stats.has_threads |= nodes.have_threads();
        recorded.run.shortfalls = self.shortfalls(plan, &nodes);
        nodes.finish();
        drop(pin);
        let (log_counts, log_violation) = nodes.log_results();
        let is_retested = self.log_checks.is_retested_by(&log_counts);
        recorded.run.facts.note(Fact::RetestedPattern, is_retested);
        recorded.run.shortfalls.append(&mut nodes.shortfalls);
        if let Some(behaviours) = &mut stats.behaviours {
            *behaviours = recording.behaviours(plan.nodes, &nodes);
        }
        let counts = ProgramFacts::of_nodes(&nodes, plan, &recorded.run);
        let mut failure = nodes.failure_on(&self.setup.machine());
        let busy = failure.take_if(|failure| failure.kind() == FailureKind::BusyMachine);
        recorded.run.machine_was_busy = busy.is_some();
        // The search reports a death that a fault has caused, with the promise that it needs.
        let is_calm = recorded.run.faults.iter().all(|it| it.began.is_none());
        if let Some(failure) = failure.as_ref().filter(|_| stats.is_probe && is_calm) {
            let request = nodes.status.last_request();
            self.probe_deaths.record(failure, request);
        }
        let breach = gravest(failure, log_violation, &recorded.run);
        let is_interrupted = breach
            .as_ref()
            .is_some_and(|breach| self.is_interruption(breach, purpose));
        // The trace needs the names of the history.
        let client_names = recorded.history.clients.clone();
        let node_names = recorded.history.nodes.clone();
        let mut run = check_run::<W>(plan, recorded)?;
        let is_search = purpose == Purpose::Search;
        if is_search {
            let sites = &mut stats.crash_sites;
            sites.add_run(plan, &run, &nodes.file_operations, counts.cost);
        }
        let (of_machine, mut breach) = match breach {
            Some(Breach::Node(failure)) if failure.is_of_machine() => {
                (Some(failure.without_place()), None)
            }
            breach => (None, breach.or_else(|| Breach::of_recovery(&run))),
        };
        if self.demands_all_levels.load(Ordering::Relaxed) {
            run.demand_all_levels();
        }
        let found = run.history.verdict().outcome == Outcome::Violated
            || of_machine.is_some()
            || breach.is_some();
        let logging = if is_search { self.logging } else { None };
        let kept = found || purpose == Purpose::Repeat || logging.is_some() || stats.is_watched;
        let (mut trace, logs, files) = if kept {
            (
                recording.trace(&client_names, &node_names, &nodes),
                nodes.logs(),
                self.program.final_files(&folder, plan.nodes),
            )
        } else {
            Default::default()
        };
        if let Some(logging) = logging {
            logging.log(&trace, &logs);
        }
        if kept && self.is_annotated {
            trace = nodes.annotate(trace);
        }
        // Ends the processes before their folders are removed.
        drop(nodes);
        self.program.find_data(&folder, plan.nodes);
        stats.merge(counts);
        let node_failed = !is_interrupted
            && matches!(&breach, Some(Breach::Node(failure)) if failure.kind() != FailureKind::Restless);
        let keeps_folder = is_search && node_failed;
        if !keeps_folder {
            breach = breach.map(Breach::without_place);
            remove_folder(&folder).map_err(|error| io_error("remove", &folder, &error))?;
        }
        if is_interrupted {
            return Err(RunError::Interrupted);
        }
        if let Some(failure) = of_machine
            && run.history.verdict().outcome != Outcome::Violated
        {
            return Err(RunError::Machine(failure.to_string()));
        }
        if is_search && quiet_period.is_none() || self.log_checks.is_of_replay {
            self.log_checks.add(&log_counts);
        }
        Ok(ObservedRun {
            run,
            trace,
            logs,
            files,
            breach,
        })
    }

    /// Excuses the lost commits in a history with a steady schedule, which gets Maelstrom's verdict. Returns whether it had any.
    fn excuse_lost_commits(&self, plan: &Plan, history: &mut dyn Any) -> bool {
        self.schedule.steady_for.is_some()
            && plan.claim == Claim::Eventual
            && history
                .downcast_mut()
                .is_some_and(collections::excuse_lost_commits)
    }

    /// Whether a breach is only an interruption. Any is after a signal, since Slurm and systemd signal the nodes too.
    fn is_interruption(&self, breach: &Breach, purpose: Purpose) -> bool {
        // Shrinking repeats a failure many times, and cannot make a new finding.
        if purpose == Purpose::Search || purpose == Purpose::Repeat && self.is_replay {
            thread::sleep(MAX_SIGNAL_DELAY);
        }
        self.program.interrupt.signal().is_some()
            || breach.node_failure().map(NodeFailure::kind) == Some(FailureKind::Interrupted)
    }
}

impl Drop for ProgramUnderTest {
    fn drop(&mut self) {
        // This fails if something was kept in the folder, which is intended.
        let _ = fs::remove_dir(&self.program.folder);
    }
}

/// The breach of a run. A violation in the logs outranks the failure of a node that has started.
fn gravest(
    failure: Option<NodeFailure>,
    violation: Option<LogViolation>,
    run: &runner::Run,
) -> Option<Breach> {
    let is_decisive = |failure: &NodeFailure| {
        failure.is_of_machine()
            || failure.kind() == FailureKind::Interrupted
            || run.steps.is_empty()
    };
    match violation {
        Some(violation) if !failure.as_ref().is_some_and(is_decisive) => {
            Some(Breach::Log(violation.into()))
        }
        _ => failure.map(Breach::Node),
    }
}

/// Adds the situations that limit or extend what a run has shown.
fn add_situations<W: Workload>(run: &mut runner::Run, nodes: &mut External<'_, W>) {
    run.facts
        .note(Fact::UnseenTimers, nodes.detect_unseen_timers());
    run.facts.note(Fact::Oversized, run.cut_short.is_some());
}

/// Whether all final reads of a run have succeeded, and none is wrong.
fn has_converged(run: &CheckedRun) -> bool {
    let mut final_reads = run.operations().skip(run.record.first_final_read);
    !run.violates(None) && final_reads.all(|read| read.status == Status::Ok)
}

fn io_error(what: &str, folder: &Path, error: &io::Error) -> RunError {
    RunError::Machine(format!(
        "failed to {what} {}: {error}",
        outside::path(folder)
    ))
}
