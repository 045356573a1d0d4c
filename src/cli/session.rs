//! What every `check` and `fuzz` does around its engines: it prepares the results folder, listens for Ctrl-C, and
//! completes the report.

use std::path::Path;

use sibcheck_base::files::IfEmpty;
use sibcheck_checkers::outside;
use sibcheck_programs::program_under_test::Logging;
use sibcheck_reports::Report;
use sibcheck_search::{Job, KeptCase, Mode, Policy, StopRule};

use super::{
    Failure,
    runs::{Budget, fresh_seed},
    terminal::Terminal,
};
use crate::{observer::Observer, profile::values::NOW, results::can_save};

/// The flags that a job has as fields, or that change no result.
const NO_OPTIONS: [&str; 8] = [
    "seed",
    "runs",
    "shard",
    "format",
    "output",
    "verbose",
    "color",
    "no-profile",
];

/// The flags that select subjects.
const SUBJECT_FLAGS: [&str; 5] = ["library", "bin", "store", "profile", "program"];

/// The further flags that do not change which runs a check makes.
const NO_OPTIONS_OF_CHECK: [&str; 5] = ["for", "jobs", "shrink-for", "results", "save-first"];

/// The flag that skips the kept cases, after a space.
const NO_KEPT: &str = " --no-kept";

/// What all targets of a command share.
pub(super) struct Session<'a> {
    pub(super) job: Job,
    pub(super) budget: &'a Budget,
    pub(super) terminal: Terminal,
    pub(super) rule: StopRule,
    /// What is printed of the runs of programs.
    pub(super) logging: Option<Logging>,
    /// Whether the plans of the pool are changed.
    pub(super) mutates: bool,
    /// The folders that are removed if they stay empty, the inner one first.
    _folders: [IfEmpty; 2],
}

impl<'a> Session<'a> {
    /// Begins the job of this process's command line. `subject` has the flags that select its subjects.
    pub(super) fn begin(mode: Mode, subject: String, budget: &'a Budget) -> Result<Self, Failure> {
        can_save(&budget.results)?;
        let terminal = Terminal::listen(&budget.results)?;
        let mut rule = StopRule::until_finding(terminal.interrupt());
        rule.duration = budget.duration.map(Into::into);
        let mut omitted = [&NO_OPTIONS[..], &SUBJECT_FLAGS].concat();
        if mode == Mode::Check {
            omitted.extend(NO_OPTIONS_OF_CHECK);
        } else {
            rule.has_limit = budget.duration.is_some() || !budget.runs.is_empty();
        }
        Ok(Self {
            job: Job {
                mode,
                subject,
                options: typed_flags(&omitted),
                seed: budget.seed.unwrap_or_else(fresh_seed),
                runs: budget.runs.clone(),
                shard: budget.shard,
                corpus: None,
            },
            budget,
            terminal,
            rule,
            logging: None,
            mutates: false,
            _folders: [
                IfEmpty::goes(&budget.nodes_folder()),
                IfEmpty::goes(&budget.results),
            ],
        })
    }

    /// The policy of its command.
    pub(super) fn policy(&self) -> Policy {
        match self.job.mode {
            Mode::Fuzz => Policy::FUZZ,
            Mode::Check if self.budget.limits.is_some() => Policy::MEASURE,
            Mode::Check => Policy::CHECK,
        }
    }

    /// The runs that were asked for. A check without a flag for either limit has this default.
    pub(super) fn runs_or(&self, default: Option<u64>) -> Vec<u64> {
        let has_limit = !self.budget.runs.is_empty() || self.budget.duration.is_some();
        match default {
            Some(runs) if self.job.mode == Mode::Check && !has_limit => vec![runs],
            _ => self.budget.runs.clone(),
        }
    }

    /// The cases in a folder that this shard runs first. Later shards need only the known bugs, to excuse their exceptions.
    pub(super) fn kept_cases(&self, folder: &Path) -> Result<Vec<KeptCase>, Failure> {
        if self.budget.no_kept {
            return Ok(Vec::new());
        }
        let mut cases = KeptCase::all_in(folder).map_err(|error| {
            Failure::reading(
                &error,
                format!(
                    "failed to read {}: {error}; --no-kept skips it",
                    outside::path(folder)
                ),
            )
        })?;
        cases.retain(|case| self.job.shard.number() == 1 || case.known.is_some());
        Ok(cases)
    }

    /// The options that were typed, without those of these names.
    pub(super) fn options_without(names: &[&str]) -> String {
        typed_flags(&[&NO_OPTIONS[..], &SUBJECT_FLAGS, &NO_OPTIONS_OF_CHECK, names].concat())
    }

    /// Completes a report with the job, and with the jobs that repeat its runs.
    pub(super) fn complete(&self, report: Report, repeats: &[Job]) -> Report {
        let skips_kept = self.job.options.contains(NO_KEPT);
        let command = |job: &Job| {
            let mut job = job.clone();
            job.options
                .extend((skips_kept && !job.options.contains(NO_KEPT)).then_some(NO_KEPT));
            job.to_string()
        };
        let commands: Vec<_> = repeats.iter().map(command).collect();
        self.rule.account.close(self.rule.started.elapsed());
        Report {
            work: self.rule.account.entries(),
            job: Some(self.job.clone()),
            seed: self.job.seed,
            command: commands.join(" && "),
            threads: self.budget.jobs(),
            // Ctrl-C is the normal end of a search without a limit.
            interrupted: self.rule.interrupt.signal().filter(|_| self.rule.has_limit),
            shard: self.job.share(),
            ..report
        }
    }
}

/// The flags on this process's command line, each after a space, without those that are `omitted`.
/// The date `now` is written out.
fn typed_flags(omitted: &[&str]) -> String {
    let (mut flags, mut is_kept) = (String::new(), false);
    for word in super::command_line() {
        if let Some(name) = word
            .strip_prefix("--")
            .and_then(|flag| flag.split('=').next())
        {
            is_kept = !omitted.contains(&name);
        }
        let word = match word.as_str() {
            "now" if flags.ends_with(" --date") => NOW.clone(),
            "--date=now" => format!("--date={}", *NOW),
            _ => word,
        };
        if is_kept {
            flags = format!("{flags} {}", shell_words::quote(&word));
        }
    }
    flags
}
