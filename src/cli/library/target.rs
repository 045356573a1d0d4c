//! Connects the target for scripts to the terminal.

use std::path::Path;

use sibcheck_campaign::Shard;
use sibcheck_checkers::outside::{self, Outside};
use sibcheck_libraries::{
    Finding, Host, LibraryError, Machine, Script, Search,
    target::{Frontend, Scripts},
};
use sibcheck_reports::{CheckedLibrary, Report};
use sibcheck_search::{Engine, Job, StopRule};

use crate::cli::{Failure, output, runs, session::Session};
use crate::{
    results::script::SavedFinding,
    subjects::library::{SelectedLibrary, read_script, start, to_failure},
};

/// The engine for the scripts of a library.
pub(in crate::cli) type ScriptEngine<'s> = Engine<Scripts<Host, LibraryRun<'s>>>;

/// Reads the kept scripts of a command, and announces and saves its findings.
pub(in crate::cli) struct LibraryRun<'s> {
    session: &'s Session<'s>,
    library: SelectedLibrary,
    /// The number of scripts of all shards, if it is limited.
    planned: Option<u64>,
}

impl<'s> LibraryRun<'s> {
    /// Loads an adapter, and returns the engine for its scripts.
    pub(in crate::cli) fn engine(
        session: &'s Session<'s>,
        mut library: SelectedLibrary,
        planned: Option<u64>,
        rule: StopRule,
    ) -> Result<ScriptEngine<'s>, Failure> {
        library.adapter.interrupt = session.rule.interrupt.clone();
        let runs = planned.map_or(Ok(0..u64::MAX), |all| runs::share(session.job.share(), all))?;
        let kept = session.kept_cases(&library.scripts_folder())?;
        let hosts = start(&library.adapter, &session.terminal)?.into_pool(session.budget.jobs());
        let search = Search::new(session.job.first_seed(), runs);
        let frontend = Self {
            session,
            library,
            planned,
        };
        let mut scripts = Scripts::new(hosts, search, frontend, rule.clone());
        scripts.shrink_for = session.budget.shrink_for.map(Into::into);
        Ok(Engine::new(scripts, rule, kept))
    }

    /// Adds the results to a report, and returns the job that repeats the scripts.
    pub(in crate::cli) fn report(engine: &mut ScriptEngine<'s>, report: &mut Report) -> Job {
        let Self {
            session: Session { job, .. },
            library,
            planned,
        } = &engine.target.frontend;
        let (hosts, search) = (&engine.target.machines, &engine.target.search);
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
}

impl Frontend<Host> for LibraryRun<'_> {
    type Finding = SavedFinding;
    type Error = Failure;

    fn read(&self, path: &Path) -> Result<Option<Script>, Failure> {
        read_script(path).map(Some).map_err(|failure| Failure {
            message: failure.message + "\ncorrect or remove this kept script, or add --no-kept",
            ..failure
        })
    }

    fn error(&self, error: &LibraryError) -> Failure {
        to_failure(&self.library.adapter, error)
    }

    fn on_failure(&self, finding: &Finding, kept: Option<&Path>, scripts: u64) {
        let cause = Outside(finding.cause());
        output::tell(&match kept {
            Some(path) => format!("found in {}: {cause}", outside::path(path)),
            None => format!("found in script {scripts}: {cause}; shrinking"),
        });
    }

    fn finding(&self, finding: Finding, kept: Option<&Path>, host: &mut Host) -> SavedFinding {
        let Session { budget, job, .. } = self.session;
        SavedFinding::save(
            &budget.results,
            &self.library,
            job.first_seed(),
            finding,
            host,
            &self.session.terminal,
        )
        .kept_in(kept)
    }

    fn add_variant(&self, saved: &mut SavedFinding, script: Script) {
        saved.add_variant(script, &self.session.terminal);
    }
}
