//! The scripts of a library as the target of an engine.

use std::cell::Cell;

use sibcheck_base::stopwatch::Stopwatch;
use sibcheck_campaign::Shard;
use sibcheck_checkers::outside::Outside;
use sibcheck_libraries::{Adapter, Finding, Host, LibraryError, Machine, Search};
use sibcheck_reports::{CheckedLibrary, Report};
use sibcheck_search::{Engine, Identity, Job, Progress, ShouldStop, StopRule, Target};

use super::{flags, saved::SavedFinding, start, to_failure};
use crate::cli::{Failure, output, runs, session::Session};

/// The scripts of a library, and the hosts that run them.
pub(in crate::cli) struct Scripts<'s> {
    session: &'s Session<'s>,
    adapter: Adapter,
    hosts: Vec<Host>,
    search: Search,
    /// The number of scripts of all shards, if it is limited.
    planned: Option<u64>,
    /// Whether a call has hung. Each further hang would cost the whole timeout.
    has_hung: bool,
}

impl<'s> Scripts<'s> {
    /// Loads an adapter, and returns the engine for its scripts.
    pub(in crate::cli) fn engine(
        session: &'s Session<'s>,
        mut adapter: Adapter,
        planned: Option<u64>,
        rule: StopRule,
    ) -> Result<Engine<Self>, Failure> {
        adapter.interrupt = session.listening.interrupt.clone();
        let runs = planned.map_or(Ok(0..u64::MAX), |all| runs::share(session.job.share(), all))?;
        let scripts = Self {
            session,
            hosts: start(&adapter)?.into_pool(session.budget.jobs()),
            adapter,
            search: Search::new(session.job.first_seed(), runs),
            planned,
            has_hung: false,
        };
        Ok(Engine::new(scripts, rule))
    }

    /// Adds the results to a report, and returns the job that repeats the scripts.
    pub(in crate::cli) fn report(engine: &mut Engine<Self>, report: &mut Report) -> Job {
        let Self {
            session: Session { job, .. },
            adapter,
            hosts,
            search,
            planned,
            ..
        } = &engine.target;
        let progress = search.progress();
        report.libraries.push(CheckedLibrary {
            adapter: adapter.path.to_string_lossy().into_owned(),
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
            subject: flags(adapter),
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

    fn run(&mut self, should_stop: ShouldStop<'_>) -> Result<Vec<Finding>, Failure> {
        match self.search.next_finding(&mut self.hosts, should_stop) {
            Ok(found) => Ok(found.into_iter().collect()),
            Err(LibraryError::Interrupted) => Ok(Vec::new()),
            Err(error) => Err(to_failure(&self.adapter, &error)),
        }
    }

    fn identify(&mut self, finding: &mut Finding) -> Identity {
        finding.identity()
    }

    fn follow_up(&mut self, finding: Finding, _: &mut Identity) -> SavedFinding {
        output::tell(&format!(
            "found in script {}: {}; shrinking",
            self.search.statistics.scripts,
            Outside(finding.cause())
        ));
        self.has_hung |= finding.is_hang();
        let (is_late, host) = (self.shrink_limit(), &mut self.hosts[0]);
        let finding = finding.shrunk(host, &is_late);
        let Session { budget, job, .. } = self.session;
        SavedFinding::save(
            &budget.results,
            &self.adapter,
            job.first_seed(),
            finding,
            host,
        )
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
