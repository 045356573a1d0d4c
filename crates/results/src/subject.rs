//! The result of a search for one store or program, with its verdict and its exit code.

use std::{path::PathBuf, time::Duration};

use sibcheck_base::outside::Outside;
use sibcheck_campaign::{Coverage, Evidence, Gap, Limits, Tally};
use sibcheck_checkers::{Claim, Invariant, Object, Outcome, Promise, transactions::Level};
use sibcheck_engine::FailureClass;
use sibcheck_simulator::{
    plans::{Shape, Time},
    simulation::FaultName,
    with_workload,
    workloads::{Dialect, Workload},
};
use sibcheck_stores::Store;

use crate::{Aspect, Basis, ProgramFigures, Proof, Report, RowState, exit::Exit};

/// The results for one store or program.
#[derive(Debug)]
pub struct SubjectResult {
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
    pub requested_faults: Vec<FaultName>,
    /// What the program may cost.
    pub limits: Limits,
    /// What the result rests on.
    pub basis: Basis,
}

impl SubjectResult {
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
    pub fn claim_name(&self) -> &'static str {
        match self.shape.program.as_ref().and_then(Dialect::transactions) {
            Some(options)
                if options.isolation.is_some()
                    || options.is_maelstrom()
                    || options.is_store_task() =>
            {
                options
                    .level()
                    .map_or_else(|| self.undeclared_level_name(), Level::name)
            }
            _ => self.shape.claim.name(),
        }
    }

    /// The name of the level that the result is about if none is declared: that of its proof, or else strict serializability,
    /// unless some run was not seen to keep it.
    fn undeclared_level_name(&self) -> &'static str {
        let kept = &self.tally.situations.kept_levels;
        if let Some(proof) = &self.proof {
            proof.run.history.verdict().claim_name
        } else if kept.count(Level::STRICT_SERIALIZABLE) >= self.tally.runs(Outcome::Valid) {
            Level::STRICT_SERIALIZABLE.name()
        } else {
            Level::READ_UNCOMMITTED.name()
        }
    }

    /// The claim, and whether nodes must be monotonic.
    pub const fn promise(&self) -> Promise {
        Promise {
            claim: self.shape.claim,
            replica_monotonic: self.shape.replica_monotonic,
        }
    }

    /// The invariants for this kind of object, each with how often there was something to test.
    pub fn tested(&self) -> impl Iterator<Item = (Invariant, u64)> {
        let all = with_workload!(self.shape.workload(), W => {
            <<W as Workload>::Object as Object>::promised_invariants(self.promise())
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

    /// The verdict on the whole check.
    pub fn outcome(&self) -> Outcome {
        match self.evidence().outcome() {
            Outcome::Valid if !self.untested_declarations().is_empty() => Outcome::Unknown,
            outcome => outcome,
        }
    }

    /// A sentence on each row that was declared and not tested: the recovery, the internal faults, and the patterns for logs.
    /// The same for the requests and values that always fail.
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
        let rows = rows.chain(self.basis.unproven.iter().cloned());
        rows.filter(|row| self.proof.is_none() && row.state == RowState::NotTested)
            .map(|row| format!("{}: {}", Outside(row.name), row.detail))
            .collect()
    }

    /// What the runs have exercised. Faults are not demanded of an interrupted check, which is reported separately.
    pub fn coverage(&self) -> Coverage<'_> {
        let finished = self.tally.outcomes.values().sum::<u64>() >= self.runs;
        Coverage {
            shape: &self.shape,
            tally: &self.tally,
            levels: self
                .program
                .as_ref()
                .map_or(&self.basis.levels, |program| &program.levels),
            faults: if finished && self.program.is_none() {
                &self.requested_faults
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
                format!("raise --runs or --for, or make each run longer with --ops {more}")
            }
            (_, Some(Time::Real)) => format!("make each run longer with --ops {more}"),
            (_, None) => format!("try more runs: --runs {}", (self.runs * 20).max(200)),
        })
    }

    /// What costs more than it may, a sentence each.
    pub fn exceeded(&self) -> Vec<String> {
        self.evidence().exceeded()
    }

    /// How the process should exit, if this is the only result.
    pub fn exit(&self) -> Exit {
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
