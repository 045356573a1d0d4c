//! The search in a library.

use std::path::Path;

use sibcheck_base::{
    numbers::count,
    outside::{self, Outside},
};
use sibcheck_campaign::OnRun;
use sibcheck_engine::{Account, Engine, Progress, Shard, StopRule};
use sibcheck_libraries::{
    Host, LibraryError, Machine, Script, ScriptFinding, SeedSearch,
    target::{Frontend, Scripts},
};
use sibcheck_results::{LibraryResult, exit::Failure};

use super::{Results, SearchContext, SubjectSearch, kept::cases_in};
use crate::{
    job::Job,
    results::script::SavedFinding,
    subjects::library::{SelectedLibrary, read_script, start, to_failure},
};

/// A library, and its scripts once they have begun.
pub(super) struct LibrarySearch<'a> {
    context: SearchContext<'a>,
    library: &'a SelectedLibrary,
    running: Option<ScriptSearch<'a>>,
}

/// The scripts of a library whose adapter is loaded.
struct ScriptSearch<'a> {
    engine: Engine<Scripts<Host, ScriptFiles<'a>>>,
    /// The number of scripts of all shards, if it is limited.
    planned: Option<u64>,
    on_run: OnRun,
    account: Account,
}

impl<'a> LibrarySearch<'a> {
    pub(super) const fn new(context: SearchContext<'a>, library: &'a SelectedLibrary) -> Self {
        Self {
            context,
            library,
            running: None,
        }
    }

    /// Loads the adapter, and announces the search.
    fn begin(&self, rule: &StopRule) -> Result<ScriptSearch<'a>, Failure> {
        let context @ SearchContext { job, observer } = self.context;
        let mut library = self.library.clone();
        let planned = match job.runs_or(library.runs.or(Some(SeedSearch::DEFAULT_SCRIPTS)))[..] {
            [] => None,
            [scripts] => Some(scripts),
            _ => {
                return Err(Failure::usage(
                    "--runs takes one number for a library; give the number of scripts, as in --runs 2000",
                ));
            }
        };
        let share = planned.map(|all| job.share_of(all)).transpose()?;
        let total = share.as_ref().map(|share| share.end - share.start);
        let kept = cases_in(&library.scripts_folder(), job)?;
        library.adapter.interrupt = rule.interrupt.clone();
        let hosts = start(&library.adapter, observer)?.into_pool(job.threads());
        let name = outside::path(&library.adapter.path).to_string();
        if job.policy().plans_runs {
            let work = total.map_or_else(
                || "as many scripts as fit in the time".to_owned(),
                |scripts| count(scripts, "script"),
            );
            observer.announce(&format!("checking {name}: {work}"));
        }
        let search = SeedSearch::new(job.first_seed(0), share.unwrap_or(0..u64::MAX));
        let mut scripts = Scripts::new(
            hosts,
            search,
            ScriptFiles { context, library },
            rule.clone(),
        );
        scripts.shrink_for = job.shrink_for;
        Ok(ScriptSearch {
            engine: Engine::new(scripts, rule.clone(), kept),
            planned,
            on_run: observer.begin_runs(&name, total),
            account: rule.account.clone(),
        })
    }
}

impl SubjectSearch for LibrarySearch<'_> {
    fn progress(&self) -> Vec<Option<Progress>> {
        vec![
            self.running
                .as_ref()
                .map(|running| running.engine.progress()),
        ]
    }

    fn advance(&mut self, rule: &StopRule, _: usize) -> Result<(), Failure> {
        let ScriptSearch { engine, on_run, .. } = match &mut self.running {
            Some(running) => running,
            None => self.running.insert(self.begin(rule)?),
        };
        on_run(engine.progress().runs, 0);
        engine.advance()
    }

    fn end_phase(&mut self, _rule: &StopRule, Results { report, repeats }: &mut Results) -> bool {
        let Some(ScriptSearch {
            mut engine,
            planned,
            account,
            ..
        }) = self.running.take()
        else {
            return false;
        };
        let Progress { runs, elapsed, .. } = engine.progress();
        account.add("scripts", runs, elapsed);
        let job = self.context.job;
        let search = &engine.target.search;
        let progress = search.progress();
        report.kept.append(&mut engine.kept);
        report.libraries.push(LibraryResult {
            adapter: self.library.adapter.path.to_string_lossy().into_owned(),
            contract: engine.target.machines[0].contract().clone(),
            seed: job.first_seed(0),
            statistics: search.statistics,
            is_cut_short: !progress.is_finished && !progress.is_covered,
            findings: engine
                .groups
                .into_iter()
                .map(|group| group.finding.finish())
                .collect(),
        });
        let runs = match planned {
            Some(all) if job.share() != Shard::WHOLE => all,
            _ => search.statistics.scripts.max(1),
        };
        repeats.push(Job {
            selector: self.library.selector.clone(),
            runs: vec![runs],
            ..job.runs_only()
        });
        false
    }
}

/// Reads the kept scripts of a library, and announces and saves its findings.
struct ScriptFiles<'a> {
    context: SearchContext<'a>,
    library: SelectedLibrary,
}

impl Frontend<Host> for ScriptFiles<'_> {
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

    fn on_failure(&self, finding: &ScriptFinding, kept: Option<&Path>, scripts: u64) {
        let cause = Outside(finding.cause());
        self.context.observer.announce(&match kept {
            Some(path) => format!("found in {}: {cause}", outside::path(path)),
            None => format!("found in script {scripts}: {cause}; shrinking"),
        });
    }

    fn finding(
        &self,
        finding: ScriptFinding,
        kept: Option<&Path>,
        host: &mut Host,
    ) -> SavedFinding {
        let SearchContext { job, observer } = self.context;
        SavedFinding::save(
            job.results(),
            &self.library,
            job.first_seed(0),
            finding,
            host,
            observer,
        )
        .kept_in(kept)
    }

    fn add_variant(&self, saved: &mut SavedFinding, script: Script) {
        saved.add_variant(script, self.context.observer);
    }
}
