//! An external program under test: single runs, each with new processes in their own folders; campaigns over fault
//! levels; and the reproduction and shrinking of findings.

mod command;
mod contention;
mod crash_sites;
mod dates;
mod experiments;
mod facts;
mod late_files;
mod log_checks;
mod logging;
mod long_lines;
mod outside_state;
mod quiet_reads;
mod run;
mod servers;
mod shortfalls;
mod statistics;
mod subject;
mod time;
mod waits;

pub use contention::pace_clients;
pub use experiments::{Experiment, has_side_channel};
pub use facts::ProgramFacts;
pub use log_checks::LogChecks;
pub use logging::Logging;
pub use time::{NeedsVirtualTime, may_follow_leader, settle_real_time, settle_time};

use std::{
    fs,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

use sibcheck_base::registry::lock;
use sibcheck_campaign::{Blame, Breach, ObservedRun, Purpose, RunError, Subject};
use sibcheck_process as process;
use sibcheck_simulator::plans::{Pacing, Plan, Setup, Time};

use crate::driver::{BadNames, FailureKind, NodeFailure, NodeNames, ProbeDeaths, Program};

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
    /// Whether a run in virtual time has looked for outside state, although its plans use the real clock.
    has_traced_files: AtomicBool,
    stats: Mutex<ProgramFacts>,
    schedule: Pacing,
    /// How its nodes are set up. Threads are preempted only in the plans that allow it.
    pub setup: Setup,
    /// The nodes that have died in its experiments.
    pub probe_deaths: ProbeDeaths,
    /// See [`Subject::take_failed_probe`].
    failed_probe: Mutex<Option<Plan>>,
    /// What its runs have done to files, if the probe of persistence has seen none that is synced or read.
    late_files: Mutex<Option<late_files::LateFiles>>,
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
            has_traced_files: AtomicBool::new(false),
            stats: Mutex::new(ProgramFacts {
                real_time_because,
                ..ProgramFacts::default()
            }),
            schedule: Pacing::default(),
            setup: Setup::of_program(),
            probe_deaths: ProbeDeaths::default(),
            failed_probe: Mutex::default(),
            late_files: Mutex::default(),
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
        self.setup.has_maelstrom_wait = schedule.steady_for.is_some();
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
        let mut stats = lock(&self.stats);
        let mut tolerated = stats.tolerated.without_counts();
        tolerated.ignores_eof = Arc::clone(ignores_eof);
        stats.tolerated = tolerated.into();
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
        if let Some(error) = self.program.refusal.get().and_then(NodeFailure::as_error) {
            return Err(error);
        }
        let files = &self.program.files;
        let attempt = || {
            let observed = self.run_in_folder(plan, purpose, number, stats)?;
            let blame = observed.node_failure().map(NodeFailure::blame);
            if blame == Some(Blame::Refusal) {
                files.try_copies();
            }
            Ok(observed)
        };
        let mut observed =
            files.until_started(attempt, |result| result.as_ref().is_ok_and(has_died))?;
        // A program that is never idle would only use up the time limit.
        if purpose != Purpose::Shrink
            && stats.real_time_because.is_none()
            && observed.is_finding()
            && !observed.fails_regardless_of_requests()
            && observed
                .node_failure()
                .and_then(NodeFailure::why_restless)
                .is_none()
        {
            self.look_for_outside_state(plan);
        }
        if let Some(error) = self.error_of(&observed) {
            return Err(error);
        }
        if has_died(&observed)
            && let Some(Breach::Node(failure)) = &mut observed.breach
        {
            *failure = self.program.with_missing_files(failure.clone());
        }
        Ok(observed)
    }

    /// The error for a run whose failure says nothing about the program.
    fn error_of(&self, observed: &ObservedRun) -> Option<RunError> {
        if let Some(error) = observed.node_failure().and_then(NodeFailure::as_error) {
            return Some(error);
        }
        if !observed.is_finding() {
            return None;
        }
        self.program
            .outside_state_error(|| match (observed.run.gravest(), &observed.breach) {
                (Some(invariant), _) => format!("it violated {}", invariant.name()),
                (None, breach) => breach
                    .clone()
                    .map_or_default(|breach| breach.without_place().to_string()),
            })
    }
}

impl Drop for ProgramUnderTest {
    fn drop(&mut self) {
        // This fails if something was kept in the folder, which is intended.
        let _ = fs::remove_dir(&self.program.folder);
    }
}
