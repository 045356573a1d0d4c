//! The scripts of a library as the target of an engine.

use std::{cell::Cell, path::PathBuf};

use sibcheck_base::stopwatch::Stopwatch;
use sibcheck_campaign::Shard;
use sibcheck_checkers::outside::{self, Outside};
use sibcheck_libraries::{Finding, Host, LibraryError, Machine, Search, replay};
use sibcheck_reports::{CheckedLibrary, Report};
use sibcheck_search::{
    Engine, Identity, Job, KeptCase, Progress, Replay, ShouldStop, StopRule, Target,
};

use super::{SelectedLibrary, replay::read_script, saved::SavedFinding, start, to_failure};
use crate::cli::{Failure, output, runs, session::Session};

/// The scripts of a library, and the hosts that run them.
pub(in crate::cli) struct Scripts<'s> {
    session: &'s Session<'s>,
    library: SelectedLibrary,
    hosts: Vec<Host>,
    search: Search,
    /// The number of scripts of all shards, if it is limited.
    planned: Option<u64>,
    /// Whether a call has hung. Each further hang would cost the whole timeout.
    has_hung: bool,
    /// The kept script that has just run, until the new ones begin.
    kept_case: Option<PathBuf>,
}

impl<'s> Scripts<'s> {
    /// Loads an adapter, and returns the engine for its scripts.
    pub(in crate::cli) fn engine(
        session: &'s Session<'s>,
        mut library: SelectedLibrary,
        planned: Option<u64>,
        rule: StopRule,
    ) -> Result<Engine<Self>, Failure> {
        library.adapter.interrupt = session.listening.interrupt.clone();
        let runs = planned.map_or(Ok(0..u64::MAX), |all| runs::share(session.job.share(), all))?;
        let kept = session.kept_cases(&library.scripts_folder())?;
        let scripts = Self {
            session,
            hosts: start(&library.adapter)?.into_pool(session.budget.jobs()),
            library,
            search: Search::new(session.job.first_seed(), runs),
            planned,
            has_hung: false,
            kept_case: None,
        };
        Ok(Engine::new(scripts, rule, kept))
    }

    /// Adds the results to a report, and returns the job that repeats the scripts.
    pub(in crate::cli) fn report(engine: &mut Engine<Self>, report: &mut Report) -> Job {
        let Self {
            session: Session { job, .. },
            library,
            hosts,
            search,
            planned,
            ..
        } = &engine.target;
        let progress = search.progress();
        report.kept.append(&mut engine.kept);
        report.libraries.push(CheckedLibrary {
            adapter: library.adapter.path.to_string_lossy().into_owned(),
            contract: hosts[0].contract().clone(),
            seed: job.first_seed(),
            statistics: search.statistics,
            is_cut_short: !progress.is_finished && !progress.is_covered,
            findings: engine
                .groups
                .drain(..)
                .map(|group| group.finding.finish())
                .collect(),
        });
        let planned = planned.filter(|_| job.share() != Shard::WHOLE);
        Job {
            subject: library.run_flags(),
            options: Session::options_without(&["call-timeout"]),
            runs: vec![planned.unwrap_or(search.statistics.scripts.max(1))],
            ..job.clone()
        }
    }

    /// Tells when shrinking that begins now has to end.
    fn shrink_limit(&self) -> impl Fn() -> bool + use<'s> {
        let (session, began) = (self.session, Stopwatch::start());
        let limit = session
            .budget
            .shrink_for
            .map_or(Finding::SHRINK_TIME, Into::into);
        move || session.listening.interrupt.is_raised() || began.elapsed() >= limit
    }
}

impl Target for Scripts<'_> {
    type Failure = Finding;
    type Finding = SavedFinding;
    type Error = Failure;

    fn replay(&mut self, case: &KeptCase) -> Result<Replay<Finding>, Failure> {
        let script = read_script(&case.path).map_err(|failure| Failure {
            message: failure.message + "\ncorrect or remove this kept script, or add --no-kept",
            ..failure
        })?;
        // Adapters that differ only in their extension share a folder, and a host may serve several models.
        if script.model() != self.hosts[0].contract().model {
            return Ok(Replay::Inconclusive(format!(
                "not run, since it is for the model {}",
                script.model()
            )));
        }
        self.kept_case = Some(case.path.clone());
        match replay(&mut self.hosts[0], &script) {
            Ok(replay) => Ok(replay.into()),
            Err(error @ LibraryError::Interrupted) => Ok(Replay::Inconclusive(error.to_string())),
            Err(error) => Err(to_failure(&self.library.adapter, &error)),
        }
    }

    fn run(&mut self, should_stop: ShouldStop<'_>) -> Result<Vec<Finding>, Failure> {
        self.kept_case = None;
        match self.search.next_finding(&mut self.hosts, should_stop) {
            Ok(found) => Ok(found.into_iter().collect()),
            Err(LibraryError::Interrupted) => Ok(Vec::new()),
            Err(error) => Err(to_failure(&self.library.adapter, &error)),
        }
    }

    fn identify(&mut self, finding: &mut Finding) -> Identity {
        finding.identity()
    }

    fn follow_up(&mut self, finding: Finding, _: &mut Identity) -> SavedFinding {
        let (cause, script) = (Outside(finding.cause()), self.search.statistics.scripts);
        output::tell(&match &self.kept_case {
            Some(path) => format!("found in {}: {cause}", outside::path(path)),
            None => format!("found in script {script}: {cause}; shrinking"),
        });
        self.has_hung |= finding.is_hang();
        let (is_late, host) = (self.shrink_limit(), &mut self.hosts[0]);
        let finding = finding.shrunk(host, &|| self.kept_case.is_some() || is_late());
        let Session { budget, job, .. } = self.session;
        let saved = SavedFinding::save(
            &budget.results,
            &self.library,
            job.first_seed(),
            finding,
            host,
        );
        saved.kept_in(self.kept_case.as_deref())
    }

    fn add_variant(&mut self, saved: &mut SavedFinding, finding: Finding) -> u64 {
        let (is_late, rule, attempts) = (self.shrink_limit(), &self.session.rule, Cell::new(0));
        let is_over = || {
            attempts.update(|attempts| attempts + 1);
            is_late() || rule.is_over()
        };
        let variant = finding.minimized(&mut self.hosts[0], &is_over);
        if !is_over() {
            saved.add_variant(variant.script);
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
