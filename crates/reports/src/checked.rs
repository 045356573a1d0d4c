//! The results of `sibcheck check`, from which its reports are made.

use std::{collections::BTreeMap, path::PathBuf, time::Duration};

use serde::{Deserialize, Serialize};
use sibcheck_base::{interrupt::EndSignal, names::as_text, outside::Outside};
use sibcheck_campaign::{
    Breach, CheckedRun, Coverage, Evidence, FailureKind, FaultLevel, Gap, Limits, Repeats, Shard,
    Tally, logs::LogViolation,
};
use sibcheck_checkers::{
    Claim, Invariant, Object, Outcome, Promise, history::Fault, transactions::Level,
};
#[cfg(feature = "programs")]
use sibcheck_driver::driver::{Deviation, UnknownRequest, UnsupportedKind};
use sibcheck_engine::{FailureClass, KeptResult, KeptState, Work};
#[cfg(feature = "programs")]
use sibcheck_process::Leaks;
use sibcheck_simulator::{
    plans::{Shape, Shrunk, Time},
    simulation::FaultName,
    with_workload,
    workloads::{Dialect, Workload},
};
use sibcheck_stores::Store;

use crate::{Aspect, Basis, RowState, exit::Exit, words::thousands};
#[cfg(feature = "command-line")]
use crate::{CheckedLibrary, JobRecord};

/// The version of the JSON reports' schema.
pub const SCHEMA_VERSION: u32 = 2;

/// The results of `sibcheck check`.
#[derive(Debug, Default)]
pub struct Report {
    /// What was asked for; `None` if merged reports did not record it.
    #[cfg(feature = "command-line")]
    pub job: Option<JobRecord>,
    /// The seed of the first run.
    pub seed: u64,
    /// The command line that repeats all runs.
    pub command: String,
    /// How many threads there were.
    pub threads: usize,
    /// The results for each store and program.
    pub checked: Vec<Checked>,
    /// The results for each library.
    #[cfg(feature = "command-line")]
    pub libraries: Vec<CheckedLibrary>,
    /// The results of the kept cases that ran first.
    pub kept: Vec<KeptResult>,
    /// Where the runs and the time went.
    pub work: Vec<Work>,
    /// The signal that interrupted the command, if any.
    pub interrupted: Option<EndSignal>,
    /// Which part of the campaign this is.
    pub shard: Shard,
}

impl Report {
    /// How the process should exit.
    pub fn exit(&self) -> Exit {
        let interrupted = self.interrupted.map(Exit::Interrupted);
        let results = self.checked.iter().map(Checked::exit);
        #[cfg(feature = "command-line")]
        let results = results.chain(self.libraries.iter().map(CheckedLibrary::exit));
        results
            .chain(self.kept.iter().map(|case| Exit::from(case.state)))
            .chain(interrupted)
            .fold(Exit::Holds, Exit::and)
    }

    /// The state, the name and the result of all kept cases that passed together, and of each other one.
    pub(super) fn kept_rows(&self) -> Vec<(KeptState, String, String)> {
        let (passed, others): (Vec<_>, Vec<_>) = self
            .kept
            .iter()
            .partition(|case| case.state == KeptState::Passed);
        let row = |case: &KeptResult| {
            (
                case.state,
                Outside(&case.path).to_string(),
                Outside(&case.detail).to_string(),
            )
        };
        let count = thousands(passed.len() as u64);
        let passed = passed.first().map(|case| {
            (
                case.state,
                "kept cases".to_owned(),
                format!("{count} passed"),
            )
        });
        passed
            .into_iter()
            .chain(others.into_iter().map(row))
            .collect()
    }

    /// The line on how to search for longer, if the check has passed and its time has ended it.
    pub(super) fn longer_search(&self) -> Option<&'static str> {
        let line = "to search for longer: raise --for, as in --for 10m, or use fuzz";
        (self.exit() == Exit::Holds
            && self
                .checked
                .iter()
                .any(|result| result.basis.was_ended_by_time))
        .then_some(line)
    }

    /// The verdict on one result. An interrupted check is never valid.
    pub(super) fn outcome_of(&self, result: &Checked) -> Outcome {
        match result.outcome() {
            Outcome::Valid if self.interrupted.is_some() => Outcome::Unknown,
            outcome => outcome,
        }
    }

    /// The name of one result: the store, or the program's command line, with the dialect if several were checked.
    pub(super) fn name_of(&self, result: &Checked) -> String {
        let Some(program) = &result.program else {
            return result.subject();
        };
        let command_line = Outside(&program.command_line);
        match self.checked.len() {
            1 => command_line.to_string(),
            _ => format!("{command_line} (dialect {})", Outside(&program.dialect)),
        }
    }
}

/// The results for one store or program.
#[derive(Debug)]
pub struct Checked {
    /// The store in this process, or `None` for a program.
    pub store: Option<Store>,
    /// The bounds of the plans.
    pub shape: Shape,
    /// The planned number of runs.
    pub runs: u64,
    /// Statistics over the runs.
    pub tally: Tally,
    /// How long the campaign took, without shrinking.
    pub elapsed: Duration,
    /// If the first run was to be saved: its folder, or why saving failed.
    pub saved_first: Option<Result<PathBuf, String>>,
    /// Figures about an external program.
    pub program: Option<ProgramFigures>,
    /// The first violation.
    pub proof: Option<Proof>,
    /// The faults that the command line names.
    pub asked: Vec<FaultName>,
    /// What the program may cost.
    pub limits: Limits,
    /// What the result rests on.
    pub basis: Basis,
}

impl Checked {
    /// What the nodes of a program got from the working directory, if anything.
    pub fn provided_files(&self) -> Option<&str> {
        self.program.as_ref()?.provided_files.as_deref()
    }

    /// The name of the store, or `program`.
    pub fn subject(&self) -> String {
        let store = self.store.map(|store| store.to_string());
        store.unwrap_or_else(|| "program".to_owned())
    }

    /// The name of the claim or isolation level that was checked.
    pub(super) fn claim_name(&self) -> &'static str {
        match self.shape.program.as_ref().and_then(Dialect::transactions) {
            Some(options)
                if options.isolation.is_some()
                    || options.is_maelstrom()
                    || options.is_store_task() =>
            {
                options.level().unwrap_or(Level::READ_UNCOMMITTED).name()
            }
            _ => self.shape.claim.name(),
        }
    }

    /// The claim, and whether nodes must be monotonic.
    pub(super) const fn promise(&self) -> Promise {
        Promise {
            claim: self.shape.claim,
            replica_monotonic: self.shape.replica_monotonic,
        }
    }

    /// The invariants for this kind of object, each with how often there was something to test.
    pub fn tested(&self) -> impl Iterator<Item = (Invariant, u64)> {
        let all = with_workload!(self.shape.workload(), W => {
            <<W as Workload>::Object as Object>::tested(self.promise())
        });
        let times = |invariant: &Invariant| (*invariant, self.tally.exercised.count(*invariant));
        all.iter().map(times)
    }

    /// Why the store promises the claim, if that follows from its quorums.
    pub fn claim_because(&self) -> Option<String> {
        if self.shape.program.is_some() {
            return None;
        }
        let store = self.store?;
        let Shape { nodes, claim, .. } = self.shape;
        let because = store.claim_because(nodes)?;
        if claim == store.claim(nodes) {
            return Some(because);
        }
        let loses_disks = self.shape.faults.iter().any(|fault| fault.loses_disks());
        (loses_disks && claim == Claim::Eventual)
            .then(|| "the node in which quorums overlap may lose its disk".to_owned())
    }

    /// The number of runs before it was interrupted, if it was.
    pub fn interrupted_after(&self, report: &Report) -> Option<u64> {
        let done = self.tally.outcomes.values().sum();
        let cut_short = done < self.runs && self.proof.is_none();
        (report.interrupted.is_some() && cut_short).then_some(done)
    }

    /// Whether a node or the machine failed before anything was violated.
    pub fn failed(&self) -> bool {
        let node_failed = self.proof.as_ref().is_some_and(Proof::is_of_a_failure);
        let program = self.program.as_ref();
        node_failed && !self.basis.is_conditional()
            || program.is_some_and(|program| program.refused.is_some())
    }

    /// Advice for a violation of nodes that share state, but have not talked to each other.
    #[cfg(feature = "command-line")]
    pub(super) fn lacks_peer_traffic(&self) -> Option<&'static str> {
        let coverage = self.coverage();
        let applies = self.proof.is_some()
            && !self.failed()
            && coverage.has_no_peer_traffic()
            && !coverage.needs_no_messages();
        applies.then_some("the nodes sent no messages to each other; if the program is meant for one node, use --nodes 1")
    }

    /// The verdict on the whole check.
    pub fn outcome(&self) -> Outcome {
        match self.evidence().outcome() {
            Outcome::Valid if !self.untested_declarations().is_empty() => Outcome::Unknown,
            outcome => outcome,
        }
    }

    /// A sentence on each row that was declared and not tested: the recovery, the internal faults, and the patterns for logs.
    fn untested_declarations(&self) -> Vec<String> {
        let recovery = self
            .basis
            .declares_recovery
            .then(|| self.row_of(Aspect::Recovery));
        let extra = self
            .basis
            .declared_internal_faults
            .iter()
            .map(|fault| self.row_of(Aspect::Fault(*fault)));
        let rows = recovery.into_iter().chain(extra).chain(self.log_rows());
        rows.filter(|row| self.proof.is_none() && row.state == RowState::NotTested)
            .map(|row| format!("{}: {}", Outside(row.name), row.detail))
            .collect()
    }

    /// What the runs have exercised. Faults are not demanded of an interrupted check, which is reported separately.
    pub(super) fn coverage(&self) -> Coverage<'_> {
        let finished = self.tally.outcomes.values().sum::<u64>() >= self.runs;
        Coverage {
            shape: &self.shape,
            tally: &self.tally,
            levels: self
                .program
                .as_ref()
                .map_or(&self.basis.levels, |program| &program.rungs),
            faults: if finished && self.program.is_none() {
                &self.asked
            } else {
                &[]
            },
        }
    }

    fn evidence(&self) -> Evidence<'_> {
        let mut evidence = Evidence::new(self.coverage(), &self.basis.inferred_faults);
        evidence.limits = self.limits;
        evidence.finding = match &self.proof {
            _ if self.basis.is_conditional() => Some(FailureClass::Conditional),
            Some(proof) if proof.is_of_a_failure() => Some(FailureClass::Breakdown),
            Some(_) => Some(FailureClass::Violation),
            None => None,
        };
        evidence
    }

    /// Whether the check has passed although a fault had no effect, since that was only inferred.
    pub fn excuses_faults(&self) -> bool {
        self.proof.is_none() && self.evidence().gaps().len() < self.coverage().gaps().len()
    }

    /// What was requested but not exercised, one sentence each.
    pub fn untested(&self) -> Vec<String> {
        let mut untested = self.evidence().untested();
        untested.extend(self.untested_declarations());
        untested
    }

    /// Advice on how to exercise what is still untested.
    pub fn advice(&self) -> Option<String> {
        let more = self.shape.operations.saturating_mul(20).max(2_000);
        let program = self.program.as_ref();
        let time = program.map(|program| program.time);
        let gaps = self.evidence().gaps();
        // A shortfall names its own remedy.
        let first = gaps
            .first()
            .filter(|gap| !matches!(gap, Gap::Shortfall(_)))?;
        if let Some(error) = program.and_then(|program| program.first_error.as_ref())
            && matches!(first, Gap::Writes | Gap::Reads)
        {
            let all = match (self.tally.writes.ok, self.tally.reads.ok) {
                (0, 0) => "request",
                (0, _) => "write",
                _ => "read",
            };
            return Some(format!(
                "it refused every {all}, the first with {}",
                Outside(error)
            ));
        }
        if time == Some(Time::Virtual) && *first == Gap::Writes && self.tally.writes.all() > 0 {
            return Some(
                "it responded to no write: the handler may hang, throw or lack its reply"
                    .to_owned(),
            );
        }
        if gaps.contains(&Gap::BigValues) {
            return Some("try smaller values: lower --big-values".to_owned());
        }
        let lacks_only = |fault| {
            gaps.iter()
                .all(|gap| matches!(gap, Gap::Faults(_, faults) if *faults == [fault]))
        };
        if lacks_only(FaultName::Clock) {
            return Some("if the store reads no clock, leave clock out of --faults".to_owned());
        }
        if lacks_only(FaultName::Reorder) && time == Some(Time::Real) && self.shape.period.is_some()
        {
            return Some(
                "in real time, messages on timers are too rare to be reordered: leave reorder out, as in --faults partition"
                    .to_owned(),
            );
        }
        let timers = format!(
            "in lockstep, faults end before any timer fires, so if \
             the nodes send messages on timers, use --time virtual, or --time real --ops {more}"
        );
        let outside = "if the nodes replicate over sockets of their own, add --network namespaces; if they share files, use \
                       --faults pause,crash";
        Some(match (first, time) {
            (Gap::Messages, Some(Time::Lockstep)) => format!("{outside}; {timers}"),
            (Gap::Messages, _) => outside.to_owned(),
            (_, Some(Time::Lockstep)) => timers,
            (_, Some(Time::Virtual)) => {
                format!("raise --runs, or make each run longer with --ops {more}")
            }
            (_, Some(Time::Real)) => format!("make each run longer with --ops {more}"),
            (_, None) => format!("try more runs: --runs {}", (self.runs * 20).max(200)),
        })
    }

    /// What costs more than it may, a sentence each.
    pub fn exceeded(&self) -> Vec<String> {
        self.evidence().exceeded()
    }

    pub(super) fn exit(&self) -> Exit {
        let over = if self.exceeded().is_empty() {
            Exit::Holds
        } else {
            Exit::Violation
        };
        let failed = match &self.proof {
            Some(_) if self.basis.is_conditional() => Exit::Inconclusive,
            Some(proof) if proof.lacks_a_service() => Exit::Usage,
            Some(proof) if proof.is_of_a_failure() => Exit::Node,
            _ if self.failed() => Exit::Machine,
            _ => Exit::Holds,
        };
        failed.and(self.outcome().into()).and(over)
    }

    /// The number of client operations simulated and checked per second, or 0 if no run was timed.
    pub fn speed(&self) -> f64 {
        if self.elapsed.is_zero() {
            return 0.0;
        }
        #[expect(clippy::cast_precision_loss, reason = "a figure for people")]
        let operations = self.tally.operations as f64;
        operations / self.elapsed.as_secs_f64()
    }
}

/// What a report says about an external program.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ProgramFigures {
    /// Its command line.
    pub command_line: String,
    /// The flag for the names of its nodes, empty for the default names.
    pub names_flag: String,
    /// Its dialect.
    pub dialect: Dialect,
    /// The kind of time in which it ran.
    #[serde(with = "as_text")]
    pub time: Time,
    /// Why the program's clock could not be replaced, if that was tried.
    pub clock_refused: Option<String>,
    /// What could not be kept in virtual time.
    #[cfg(feature = "programs")]
    pub leaks: Leaks,
    /// Why it ran in real time although virtual time was requested.
    pub real_time_because: Option<String>,
    /// Why this number of nodes was chosen, if none was given.
    pub nodes_because: Option<String>,
    /// The fault levels, with their results.
    pub rungs: Vec<FaultLevel>,
    /// The number of messages that were delivered to it.
    pub messages: u64,
    /// How many messages of each type its nodes have sent to each other.
    pub sent: BTreeMap<String, u64>,
    /// The first error that it gave to a client.
    pub first_error: Option<String>,
    /// The kinds of keys and values that it does not accept, which were therefore left out.
    #[cfg(feature = "programs")]
    pub not_taken: Vec<UnsupportedKind>,
    /// What its nodes get from the working directory, if anything.
    pub provided_files: Option<String>,
    /// The request that it does not know, which was therefore left out.
    #[cfg(feature = "programs")]
    pub unknown_request: Option<UnknownRequest>,
    /// Always false, since nodes that talk to each other are checked together.
    pub replicates: bool,
    /// What was not exercised because the dialect cannot express it, one sentence each.
    pub not_exercised: Vec<String>,
    /// The deviations from the protocol that were tolerated.
    #[cfg(feature = "programs")]
    pub tolerated: Vec<Oddity>,
    /// The error of the operating system that ended the check, if any.
    pub refused: Option<String>,
}

/// A deviation of a program from the protocol that was tolerated.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[cfg(feature = "programs")]
pub struct Oddity {
    /// The kind of deviation.
    pub deviation: Deviation,
    /// How often.
    pub count: u64,
    /// The first instance: node, line number, and the line.
    pub first: String,
}

/// A violation or the failure of a node, with everything that is needed to repeat it.
#[derive(Clone, Debug)]
pub struct Proof {
    /// The seed of the failing run.
    pub seed: u64,
    /// The command line that repeats only this run.
    pub command: String,
    /// How many operations the failing plan had.
    pub original: usize,
    /// The shrunk plan.
    pub shrunk: Shrunk,
    /// The run of the shrunk plan, and its verdict.
    pub judged: CheckedRun,
    /// The trace of its messages, as it is saved.
    pub trace: String,
    /// The folder in which the proof is saved, or why saving failed.
    pub saved: Result<PathBuf, String>,
    /// What went wrong in that run besides its history, if anything.
    pub breach: Option<Breach>,
    /// How often the shrunk plan failed again, unless every run was the same.
    pub repeats: Option<Repeats>,
    /// Further notes, such as how a node failed in a repeated run.
    pub notes: Vec<String>,
}

impl Proof {
    /// Whether it proves the failure of a node and no violation.
    pub fn is_of_a_failure(&self) -> bool {
        self.breach.as_ref().is_some_and(Breach::is_breakdown)
            && self.judged.told.outcome() != Outcome::Violated
    }

    /// The violation in the logs of its run, if any.
    pub(super) fn log_violation(&self) -> Option<&LogViolation> {
        self.breach.as_ref()?.log_violation()
    }

    /// How many operations shrinking has removed, and in how many runs.
    #[cfg(feature = "command-line")]
    pub(super) fn how_far_shrunk(&self) -> String {
        let before = crate::words::count(self.original as u64, "operation");
        let runs = crate::words::count(self.shrunk.tries, "run");
        match self.shrunk.plan.operations() {
            after if after == self.original => format!("not below {before} in {runs}"),
            after => format!("from {before} to {after} in {runs}"),
        }
    }

    /// A sentence on the latencies between its nodes, if they are long enough to make timers fire.
    #[cfg(feature = "command-line")]
    pub(super) fn slow_links(&self) -> Option<String> {
        const SLOW: Duration = Duration::from_secs(1);
        let network = &self.shrunk.plan.network;
        let latencies = network
            .links
            .iter()
            .map(|link| link.latency)
            .chain([network.node_latency]);
        let longest = Duration::from_nanos(latencies.map(|latency| latency.longest().0).max()?);
        (longest >= SLOW && self.judged.run.traffic.between > 0).then(|| {
            format!("messages between nodes had latencies of up to {longest:.1?} in this run")
        })
    }

    /// The command that runs the shrunk plan again, if it was saved.
    #[cfg(feature = "command-line")]
    pub(super) fn replay_command(&self, result: &Checked) -> Option<String> {
        let bin = result.program.as_ref().map(|program| {
            let bin = shell_words::quote(&program.command_line);
            format!(" --bin {bin}{}", program.names_flag)
        });
        self.command_on_plan(
            "replay",
            &result.basis.profile.clone().or(bin).unwrap_or_default(),
        )
    }

    /// The command that keeps the shrunk plan as a regression test of a program.
    #[cfg(feature = "command-line")]
    pub(super) fn keep_command(&self, result: &Checked) -> Option<String> {
        if result.basis.is_of_kept_plan {
            return None;
        }
        let program = result.program.as_ref()?;
        let bin = || format!(" --bin {}", shell_words::quote(&program.command_line));
        self.command_on_plan("keep", &result.basis.profile.clone().unwrap_or_else(bin))
    }

    #[cfg(feature = "command-line")]
    fn command_on_plan(&self, command: &str, flags: &str) -> Option<String> {
        let plan = self.saved.as_ref().ok()?.join("plan.json");
        Some(format!(
            "sibcheck {command}{flags} {}",
            shell_words::quote(&plan.to_string_lossy())
        ))
    }

    /// Whether a node failed only because it needs a service that does not exist here.
    pub(super) fn lacks_a_service(&self) -> bool {
        let failure = self.breach.as_ref().and_then(Breach::node_failure);
        self.is_of_a_failure()
            && failure.is_some_and(|failure| failure.kind() == FailureKind::Service)
    }

    /// Whether no fault can have affected anything in the run that proves it.
    pub fn is_faultless(&self) -> bool {
        let mut faults = self.judged.told.faults().iter();
        !faults.any(Fault::may_have_affected)
    }
}

/// Every situation with its count, including those caused by the network and by faults.
pub(super) fn situations(tally: &Tally) -> impl Iterator<Item = (&'static str, u64)> {
    tally.situations.iter().chain([
        ("writes during a partition", tally.writes_during_partition),
        ("messages delivered twice", tally.traffic.duplicated),
    ])
}
