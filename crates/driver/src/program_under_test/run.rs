//! One run of a plan: its folder, its processes, and what is kept of it.

use std::{
    any::Any,
    io,
    path::{Path, PathBuf},
    sync::{Arc, atomic::Ordering},
    thread,
    time::Duration,
};

use sibcheck_base::{
    files::{create_folder, remove_folder},
    outside,
    registry::lock,
    time::nanos,
};
use sibcheck_campaign::{
    Blame, Breach, CheckedRun, ObservedRun, Purpose, RunError, Subject as _, check_run,
    logs::LogViolation,
};
use sibcheck_checkers::{Claim, Outcome, collections};
use sibcheck_process::CpuPin;
use sibcheck_simulator::{
    facts::Fact,
    plans::{Plan, Time},
    runner::{self, FailedWait, RecordedRun, Recording, WaitEnd},
    simulation::Nanos,
    with_schema,
    workloads::Workload,
};

use super::{ProgramFacts, ProgramUnderTest, long_lines::note_unread_line, quiet_reads};
use crate::driver::{
    External, FailureKind, NodeFailure, Packet, ProgramTranslator, ProtocolObservations,
};

/// How much later than a node this process may get the signal that ends their job.
const MAX_SIGNAL_DELAY: Duration = Duration::from_millis(100);

/// How often nodes may send each text of a plan before that counts towards the limit of bytes. Saved plans have no such limit.
const FREE_COPIES: u64 = 1_000;

/// A run that is to be made.
struct RunRequest<'a> {
    plan: &'a Plan,
    purpose: Purpose,
    /// The folder for its nodes.
    folder: PathBuf,
    /// See [`sibcheck_simulator::nodes::Capabilities::quiet_period`].
    quiet_period: Option<Nanos>,
    /// See [`sibcheck_simulator::nodes::WaitLimits::is_quiet`].
    has_quiet_wait: bool,
}

/// What the nodes of a run have done, before its history is checked.
struct DrivenRun<W: Workload> {
    recorded: RecordedRun<W::Object>,
    recording: Recording<Packet>,
    /// Whether a node had more than one thread.
    had_threads: bool,
    /// Whether a node sent a clock or a context that cannot be interpreted.
    had_opaque_clock: bool,
}

impl ProgramUnderTest {
    /// Runs a plan in the folder of the run with this number.
    pub(super) fn run_in_folder(
        &self,
        plan: &Plan,
        purpose: Purpose,
        number: u64,
        stats: &mut ProgramFacts,
    ) -> Result<ObservedRun, RunError> {
        let schema = self.dialect_of(plan.program.as_ref()).schema();
        let run_once = |quiet_period, has_quiet_wait, stats: &mut ProgramFacts| {
            let request = RunRequest {
                plan,
                purpose,
                folder: self.program.folder.join(format!("run-{number}")),
                quiet_period,
                has_quiet_wait,
            };
            with_schema!(schema, W, schema => self.run_as::<W>(schema, request, stats))
        };
        let run = |quiet_period, stats: &mut ProgramFacts| {
            let observed = run_once(quiet_period, false, stats)?;
            let failed_wait = observed.run.record.failed_wait;
            if failed_wait.is_none_or(|wait| wait.end != WaitEnd::SingleRound) {
                return Ok(observed);
            }
            let _reprieve = (purpose != Purpose::Shrink).then(|| self.program.interrupt.reprieve());
            let longer = run_once(quiet_period, true, &mut stats.carry_over())?;
            stats.needed_wait = stats.needed_wait.max(longer.run.record.needed_wait);
            Ok::<_, RunError>(longer)
        };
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
        let mut of_rerun = stats.carry_over();
        let rerun = run(Some(period), &mut of_rerun)?;
        stats.needed_wait = of_rerun.needed_wait;
        Ok(if rerun.is_violation() {
            rerun
        } else {
            observed
        })
    }

    /// Creates the folder and the network of a run's nodes.
    fn create_nodes(
        &self,
        plan: &Plan,
        folder: &Path,
        tolerated: Arc<ProtocolObservations>,
    ) -> Result<External, RunError> {
        // The folder may be left over from a killed process, or from a run whose nodes died at startup. Nodes must not
        // find old data.
        remove_folder(folder).map_err(|error| io_error("remove", folder, &error))?;
        create_folder(folder).map_err(|error| io_error("create", folder, &error))?;
        let mut nodes = External::new(self.program.clone(), tolerated, plan, folder.to_owned());
        if self.setup.has_namespaces() {
            nodes
                .use_namespaces(plan, &self.setup.localhost_ports)
                .map_err(|error| RunError::Machine(error.to_string()))?;
        }
        Ok(nodes)
    }

    /// Sets the machine of a run's nodes, how they are scheduled, and for how long.
    fn set_up(&self, nodes: &mut External, plan: &Plan, purpose: Purpose, known: &ProgramFacts) {
        let is_probe = known.is_probe;
        let mut machine = self.setup.machine();
        machine.date = known.date.unwrap_or(machine.date);
        nodes.use_machine(&machine, plan, is_probe);
        if known.watches_files {
            nodes.watch_files();
        } else if purpose == Purpose::Search && self.watches_for_files() {
            nodes.watch_changes();
        }
        nodes.check_logs(if is_probe {
            &[]
        } else {
            &self.log_checks.patterns
        });
        nodes.fault_rules.max_down = if is_probe { None } else { self.setup.max_down };
        nodes.fault_rules.checks_recovery = self.checks_recovery.load(Ordering::Relaxed);
        nodes.fault_rules.needs_no_quorum = self.setup.needs_no_quorum;
        nodes.setup = self.setup(plan);
        nodes.usage.longest_read = known.longest_read;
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

    /// Lets the nodes run a plan, and ends them.
    fn drive<W: Workload>(
        &self,
        schema: &W::Schema,
        plan: &Plan,
        nodes: &mut External,
    ) -> DrivenRun<W> {
        let _pin = (plan.time == Time::Virtual).then(|| CpuPin::new(None));
        let mut translator = ProgramTranslator::<W>::new(schema, plan, nodes);
        let (mut recorded, recording) = runner::drive_recorded(plan, nodes, &mut translator);
        let history = &recorded.history;
        nodes.check_final_reads(&history.operations, recorded.run.first_final_read);
        add_situations(&mut recorded.run, nodes);
        let has_lost_commits = self.excuse_lost_commits(plan, &mut recorded.history);
        recorded.run.facts.note(Fact::LostCommits, has_lost_commits);
        let had_threads = nodes.have_threads();
        recorded.run.shortfalls = self.shortfalls(plan, nodes);
        nodes.finish();
        DrivenRun {
            recorded,
            recording,
            had_threads,
            had_opaque_clock: translator.has_seen_opaque_clock(),
        }
    }

    /// The first failure of a node. That of a busy machine is entered in the run instead.
    fn failure_of(
        &self,
        plan: &Plan,
        nodes: &External,
        run: &mut runner::Run,
        is_probe: bool,
    ) -> Option<NodeFailure> {
        let failure = nodes.failure_on(&self.setup.machine())?;
        if failure.kind() == FailureKind::BusyMachine {
            run.machine_was_busy = true;
            return None;
        }
        // The search reports a death that a fault has caused, with the promise that it needs.
        let had_faults = run.faults.iter().any(|fault| fault.began.is_some());
        if is_probe && !had_faults {
            self.probe_deaths
                .record(&failure, nodes.status.last_request());
            lock(&self.failed_probe).get_or_insert_with(|| Plan {
                faults: Vec::new(),
                ..plan.clone()
            });
        }
        Some(failure)
    }

    /// Makes a run of the dialect's workload, checks its history, and adds what it shows of the program to `stats`.
    fn run_as<W: Workload>(
        &self,
        schema: &W::Schema,
        request: RunRequest<'_>,
        stats: &mut ProgramFacts,
    ) -> Result<ObservedRun, RunError> {
        let RunRequest { plan, purpose, .. } = request;
        let folder = request.folder;
        let is_repetition = request.quiet_period.is_some() || request.has_quiet_wait;
        let mut nodes = self.create_nodes(plan, &folder, Arc::clone(&stats.tolerated))?;
        nodes.quiet_period = request.quiet_period;
        nodes.long_wait = self.wait_limits(plan, purpose, stats, request.has_quiet_wait);
        self.set_up(&mut nodes, plan, purpose, stats);
        let DrivenRun {
            mut recorded,
            recording,
            had_threads,
            had_opaque_clock,
        } = self.drive::<W>(schema, plan, &mut nodes);
        stats.has_threads |= had_threads;
        stats.has_opaque_clock |= had_opaque_clock;
        let (log_counts, log_violation) = nodes.log_results();
        let is_retested = self.log_checks.is_retested_by(&log_counts);
        recorded.run.facts.note(Fact::RetestedPattern, is_retested);
        recorded.run.shortfalls.append(&mut nodes.shortfalls);
        if let Some(behaviours) = &mut stats.behaviours {
            *behaviours = recording.behaviours(plan.nodes, &nodes);
        }
        let counts = ProgramFacts::of_nodes(&nodes, plan, &recorded.run);
        let failure = self.failure_of(plan, &nodes, &mut recorded.run, stats.is_probe);
        let breach = gravest(failure, log_violation, &recorded.run);
        let is_interrupted = breach
            .as_ref()
            .is_some_and(|breach| self.is_interruption(breach, purpose));
        // The trace needs the names of the history.
        let client_names = recorded.history.clients.clone();
        let node_names = recorded.history.nodes.clone();
        let mut run = check_run::<W>(plan, recorded)?;
        let is_search = purpose == Purpose::Search;
        note_unread_line(plan, &nodes, breach.as_ref(), &mut run);
        if is_search {
            self.note_changed_files(&run, &counts.changed_paths);
            let sites = &mut stats.crash_sites;
            sites.add_run(plan, &run, &nodes.file_operations, counts.cost);
        }
        let (of_machine, mut breach) = match breach {
            Some(Breach::Node(failure)) if failure.blame() == Blame::Machine => {
                (failure.as_error(), None)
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
        let is_wanted = found || purpose == Purpose::Repeat || stats.is_watched;
        let kept = is_wanted || logging.is_some();
        let (mut trace, logs) = if kept {
            (
                recording.trace(&client_names, &node_names, &nodes),
                nodes.logs(),
            )
        } else {
            Default::default()
        };
        // The smallest plan is run again before it is saved.
        let files = if is_wanted && purpose != Purpose::Shrink {
            self.program.final_files(&folder, plan.nodes)
        } else {
            Vec::new()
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
            && matches!(&breach, Some(Breach::Node(failure)) if failure.kind() != FailureKind::Restless && failure.blame() == Blame::Node);
        let keeps_folder = is_search && node_failed && !run.has_unread_line();
        if !keeps_folder {
            breach = breach.map(Breach::without_place);
            remove_folder(&folder).map_err(|error| io_error("remove", &folder, &error))?;
        }
        if is_interrupted {
            return Err(RunError::Interrupted);
        }
        if let Some(error) = of_machine
            && run.history.verdict().outcome != Outcome::Violated
        {
            return Err(error);
        }
        if is_search && !is_repetition || self.log_checks.is_of_replay {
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

/// The breach of a run. A violation in the logs outranks the failure of a node that has started.
fn gravest(
    failure: Option<NodeFailure>,
    violation: Option<LogViolation>,
    run: &runner::Run,
) -> Option<Breach> {
    let is_decisive = |failure: &NodeFailure| {
        failure.blame() != Blame::Node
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
fn add_situations(run: &mut runner::Run, nodes: &mut External) {
    run.facts
        .note(Fact::UnseenTimers, nodes.detect_unseen_timers());
    run.facts.note(Fact::Oversized, run.cut_short.is_some());
    if nodes.long_wait.is_some() && !nodes.waited_for_timers.is_zero() {
        run.failed_wait = Some(FailedWait {
            span: Nanos(nanos(nodes.waited_for_timers)),
            end: WaitEnd::Limit,
        });
    }
}

/// Whether all final reads of a run have succeeded, and none is wrong.
fn has_converged(run: &CheckedRun) -> bool {
    !run.violates(None) && run.has_complete_final_reads()
}

fn io_error(what: &str, folder: &Path, error: &io::Error) -> RunError {
    RunError::Machine(format!(
        "failed to {what} {}: {error}",
        outside::path(folder)
    ))
}
