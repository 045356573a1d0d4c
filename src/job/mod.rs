//! The requested search, as typed values. A job is printed as the command that requests it.

#[cfg(feature = "programs")]
mod command;

#[cfg(feature = "programs")]
pub(crate) use command::{Selector, flag};

use std::{
    io,
    ops::Range,
    path::{Path, PathBuf},
    time::Duration,
};

use sibcheck_base::{outside, random::mixed};
use sibcheck_campaign::Limits;
use sibcheck_engine::{Mode, SearchPolicy, Shard, pool::processors};
use sibcheck_results::exit::Failure;

#[cfg(feature = "programs")]
use crate::settings::{NamedDialect, Options};

/// The default of `--results`.
pub(crate) const RESULTS_FOLDER: &str = "sibcheck-results";

/// The distance between the first seeds of two dialects.
const SEEDS_PER_DIALECT: u64 = 1_000_000_000;

/// The failure to write into the results folder.
pub(crate) fn unwritable(results: &Path, error: &io::Error) -> Failure {
    let results = outside::path(results);
    Failure::machine(format!(
        "failed to write into {results}: {error}; name another folder with --results"
    ))
}

/// All that was requested. Each field has the meaning of the flag of its name.
#[derive(Clone, Debug, Default, PartialEq)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is a flag of the command line"
)]
pub(crate) struct Job {
    pub(crate) mode: Mode,
    #[cfg(feature = "programs")]
    pub(crate) selector: Selector,
    #[cfg(feature = "programs")]
    pub(crate) dialect: Option<NamedDialect>,
    /// The options that shape plans.
    #[cfg(feature = "programs")]
    pub(crate) options: Options,
    pub(crate) seed: u64,
    /// Empty for the default.
    pub(crate) runs: Vec<u64>,
    pub(crate) shard: Shard,
    /// The flag `--for`.
    pub(crate) duration: Option<Duration>,
    pub(crate) jobs: Option<u16>,
    pub(crate) shrink_for: Option<Duration>,
    pub(crate) call_timeout: Option<Duration>,
    pub(crate) limits: Option<Limits>,
    pub(crate) results: Option<PathBuf>,
    pub(crate) corpus: Option<PathBuf>,
    pub(crate) require_profile: bool,
    pub(crate) no_kept: bool,
    pub(crate) save_first: bool,
    pub(crate) first: bool,
    pub(crate) no_feedback: bool,
    /// The flag `--skip-source`.
    pub(crate) skipped_sources: Vec<String>,
    /// Whether faults need not have had an effect, as in a Rust test that names none.
    pub(crate) has_optional_faults: bool,
}

impl Job {
    /// How its command probes and searches.
    pub(crate) const fn policy(&self) -> SearchPolicy {
        match self.mode {
            Mode::Check if self.limits.is_some() => SearchPolicy::MEASURE,
            Mode::Check => SearchPolicy::CHECK,
            Mode::Fuzz => SearchPolicy::FUZZ,
            Mode::RustTest => SearchPolicy::RUST_TEST,
        }
    }

    /// The seed from which the runs of the dialect at this position are counted.
    pub(crate) fn first_seed(&self, dialect: usize) -> u64 {
        if self.policy().plans_runs {
            return self.seed;
        }
        let seed = match self.shard {
            Shard::WHOLE => self.seed,
            shard => mixed(self.seed, shard.number().into()),
        };
        seed.wrapping_add(dialect as u64 * SEEDS_PER_DIALECT)
    }

    /// Its part of the planned runs. A shard of an open search is a whole search of its own.
    pub(crate) const fn share(&self) -> Shard {
        if self.policy().plans_runs {
            self.shard
        } else {
            Shard::WHOLE
        }
    }

    /// Which of so many runs it makes.
    pub(crate) fn share_of(&self, all: u64) -> Result<Range<u64>, Failure> {
        let shard = self.share();
        if shard != Shard::WHOLE && all < shard.of().into() {
            return Err(Failure::usage(format!(
                "--shard {shard}: there are fewer runs than shards ({all}); add --runs, or use fewer shards"
            )));
        }
        Ok(shard.share(all))
    }

    /// Whether a time or a number of runs was given.
    pub(crate) const fn has_limit(&self) -> bool {
        self.duration.is_some() || !self.runs.is_empty()
    }

    /// The runs that were requested. Planned runs without a limit have this default.
    pub(crate) fn runs_or(&self, default: Option<u64>) -> Vec<u64> {
        match default {
            Some(runs) if self.policy().plans_runs && !self.has_limit() => vec![runs],
            _ => self.runs.clone(),
        }
    }

    /// Refuses more numbers of runs than there are stores or fault levels.
    pub(crate) fn validate_runs<T: ToString>(
        &self,
        what: &str,
        names: impl Iterator<Item = T>,
    ) -> Result<(), Failure> {
        let names: Vec<String> = names.map(|name| name.to_string()).collect();
        let (count, all) = (self.runs.len(), names.len());
        if count <= all {
            return Ok(());
        }
        Err(Failure::usage(format!(
            "--runs gives {count} numbers, and there are {all} {what} ({}): give one for all, or one for each",
            names.join(", ")
        )))
    }

    /// The number of parallel runs.
    pub(crate) fn threads(&self) -> usize {
        self.jobs.map_or_else(processors, usize::from)
    }

    /// The folder in which findings are saved.
    pub(crate) fn results(&self) -> &Path {
        self.results.as_deref().unwrap_or(RESULTS_FOLDER.as_ref())
    }

    /// The folder of the plans that reached new behaviour, if there is one.
    pub(crate) fn pool_folder(&self) -> Option<PathBuf> {
        let folder = self
            .corpus
            .clone()
            .unwrap_or_else(|| self.results().join("corpus"));
        (self.policy().records_behaviours && !self.no_feedback).then_some(folder)
    }

    /// The same job without its time, and without what changes none of its runs.
    pub(crate) fn runs_only(&self) -> Self {
        Self {
            duration: None,
            jobs: None,
            shrink_for: None,
            results: None,
            save_first: false,
            ..self.clone()
        }
    }

    /// The job as its report has it. Only an open search is defined by its time and its folders.
    pub(crate) fn as_reported(&self) -> Self {
        if self.policy().plans_runs {
            self.runs_only()
        } else {
            self.clone()
        }
    }
}
