//! The scripts of a library as the target of an engine, for the command line and Rust tests alike.

use std::{
    cell::Cell,
    path::{Path, PathBuf},
    time::Duration,
};

use sibcheck_base::stopwatch::Stopwatch;
use sibcheck_engine::{Identity, KeptCase, Progress, Replay, ShouldStop, StopRule, Target};

use crate::{
    compiled::{LibraryError, Machine},
    finding::{ScriptFinding, replay},
    script::Script,
    search::{SeedSearch, Statistics},
};

/// The outcome of a search in a library.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LibraryVerdict {
    /// All results were right, and they prove something.
    Valid,
    /// A result was wrong.
    Violated,
    /// A call did not return.
    Failed,
    /// The scripts prove nothing, for this reason.
    Inconclusive(&'static str),
}

impl LibraryVerdict {
    /// The outcome of a search, which `is_cut_short` if it has ended before the scripts that a verdict needs.
    pub fn of<'f>(
        statistics: &Statistics,
        is_cut_short: bool,
        findings: impl IntoIterator<Item = &'f ScriptFinding>,
    ) -> Self {
        match findings.into_iter().map(ScriptFinding::is_violation).max() {
            Some(true) => Self::Violated,
            Some(false) => Self::Failed,
            None if is_cut_short => Self::Inconclusive("the search ended early"),
            None => statistics.gap().map_or(Self::Valid, Self::Inconclusive),
        }
    }
}

/// The files and the user of a search on machines `M`.
pub trait Frontend<M> {
    /// A finding as the user gets it.
    type Finding;
    /// An error as the user gets it.
    type Error;

    /// Reads a kept script. `None` if the case is of another kind.
    fn read(&self, path: &Path) -> Result<Option<Script>, Self::Error>;

    /// Converts an error.
    fn error(&self, error: &LibraryError) -> Self::Error;

    /// Takes note of a failure before it is shrunk: that of a `kept` case, or of the last of so many scripts.
    fn on_failure(&self, _finding: &ScriptFinding, _kept: Option<&Path>, _scripts: u64) {}

    /// Saves and describes a shrunk failure.
    fn finding(
        &self,
        finding: ScriptFinding,
        kept: Option<&Path>,
        machine: &mut M,
    ) -> Self::Finding;

    /// Adds a further shrunk script to a finding.
    fn add_variant(&self, _finding: &mut Self::Finding, _script: Script) {}
}

/// The scripts of a library, and the machines that run them.
pub struct Scripts<M, F> {
    /// At least one machine.
    pub machines: Vec<M>,
    /// The scripts that are left, and what the others have exercised.
    pub search: SeedSearch,
    /// What gets their findings.
    pub frontend: F,
    /// The time for shrinking, if not the usual one.
    pub shrink_for: Option<Duration>,
    rule: StopRule,
    /// Whether a call has hung. Each further hang would cost the whole timeout.
    has_hung: bool,
    /// The kept script that has just run, until the new ones begin.
    kept_case: Option<PathBuf>,
}

impl<M, F> Scripts<M, F> {
    /// The scripts of a search. The rule ends the shrinking of variants.
    pub const fn new(machines: Vec<M>, search: SeedSearch, frontend: F, rule: StopRule) -> Self {
        Self {
            machines,
            search,
            frontend,
            shrink_for: None,
            rule,
            has_hung: false,
            kept_case: None,
        }
    }

    /// Tells when shrinking that begins now has to end.
    fn shrink_limit(&self) -> impl Fn() -> bool + use<M, F> {
        let interrupt = self.rule.interrupt.clone();
        let began = Stopwatch::start();
        let limit = self.shrink_for.unwrap_or(ScriptFinding::SHRINK_TIME);
        move || interrupt.is_raised() || began.elapsed() >= limit
    }
}

impl<M: Machine + Send, F: Frontend<M>> Target for Scripts<M, F> {
    type Failure = ScriptFinding;
    type Finding = F::Finding;
    type Error = F::Error;

    fn replay(&mut self, case: &KeptCase) -> Result<Replay<ScriptFinding>, F::Error> {
        let Some(script) = self.frontend.read(&case.path)? else {
            return Ok(Replay::Foreign);
        };
        // Adapters that differ only in their extension share a folder, and a host may serve several models.
        if script.model() != self.machines[0].contract().model {
            return Ok(Replay::Inconclusive(format!(
                "not run, since it is for the model {}",
                script.model()
            )));
        }
        self.kept_case = Some(case.path.clone());
        match replay(&mut self.machines[0], &script) {
            Ok(replay) => Ok(replay.into()),
            Err(error @ LibraryError::Interrupted) => Ok(Replay::Inconclusive(error.to_string())),
            Err(error) => Err(self.frontend.error(&error)),
        }
    }

    fn run(&mut self, should_stop: ShouldStop<'_>) -> Result<Vec<ScriptFinding>, F::Error> {
        self.kept_case = None;
        match self.search.next_finding(&mut self.machines, should_stop) {
            Ok(found) => Ok(found.into_iter().collect()),
            Err(LibraryError::Interrupted) => Ok(Vec::new()),
            Err(error) => Err(self.frontend.error(&error)),
        }
    }

    fn identify(&mut self, finding: &mut ScriptFinding) -> Identity {
        finding.identity()
    }

    fn follow_up(&mut self, finding: ScriptFinding, _: &mut Identity) -> F::Finding {
        let kept = self.kept_case.as_deref();
        self.frontend
            .on_failure(&finding, kept, self.search.statistics.scripts);
        self.has_hung |= finding.is_hang();
        let is_late = self.shrink_limit();
        let machine = &mut self.machines[0];
        let finding = finding.shrunk(machine, &|| kept.is_some() || is_late());
        self.frontend.finding(finding, kept, machine)
    }

    fn add_variant(&mut self, saved: &mut F::Finding, finding: ScriptFinding) -> u64 {
        let is_late = self.shrink_limit();
        let rule = &self.rule;
        let attempts = Cell::new(0);
        let is_over = || {
            attempts.update(|attempts| attempts + 1);
            is_late() || rule.is_over()
        };
        let variant = finding.minimized(&mut self.machines[0], &is_over);
        if !is_over() {
            self.frontend.add_variant(saved, variant.script);
        }
        attempts.get()
    }

    fn progress(&self) -> Progress {
        let progress = self.search.progress();
        Progress {
            is_finished: progress.is_finished || self.has_hung,
            ..progress
        }
    }
}
