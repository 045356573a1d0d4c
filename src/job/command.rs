//! Prints a job as a command. Flags have a fixed order and spelling, so equal jobs give equal commands.

use std::{
    fmt::{self, Display},
    path::PathBuf,
};

use sibcheck_engine::{
    Mode,
    rust_test::{RUNS, SEED, test_name},
};
use sibcheck_simulator::plans::Flags;
use sibcheck_stores::Store;

use super::Job;

/// What selects the subjects of a command. It is printed as its flags, each after a space.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Selector {
    pub(crate) stores: Vec<Store>,
    pub(crate) profile: Option<PathBuf>,
    pub(crate) program: Option<String>,
    pub(crate) bin: Option<String>,
    pub(crate) no_profile: bool,
    pub(crate) library: Option<PathBuf>,
}

/// A flag with its value, after a space.
pub(crate) fn flag(name: &str, value: &str) -> String {
    Flags::default().text(name, Some(value)).to_string()
}

/// A path as a flag has it.
fn text_of(path: Option<&PathBuf>) -> Option<impl Display> {
    path.map(|path| path.to_string_lossy())
}

impl Display for Selector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let flags = self
            .stores
            .iter()
            .fold(Flags::default(), |flags, store| {
                flags.value("store", Some(store))
            })
            .text("profile", text_of(self.profile.as_ref()))
            .text("program", self.program.as_ref())
            .text("bin", self.bin.as_ref())
            .switch("no-profile", self.no_profile)
            .text("library", text_of(self.library.as_ref()));
        flags.fmt(f)
    }
}

impl Job {
    /// Its flags besides the selector, the seed, the runs and the shard: those that are printed before the seed, and the rest.
    pub(crate) fn other_flags(&self) -> [String; 2] {
        let first = Flags::default()
            .text(
                "dialect",
                self.dialect.as_ref().map(|dialect| &dialect.name),
            )
            .time("call-timeout", self.call_timeout);
        let rest = self
            .options
            .flags()
            .value("limits", self.limits)
            .time("for", self.duration)
            .value("jobs", self.jobs)
            .time("shrink-for", self.shrink_for)
            .text("results", text_of(self.results.as_ref()))
            .text("corpus", text_of(self.corpus.as_ref()))
            .switch("save-first", self.save_first)
            .switch("first", self.first)
            .switch("no-feedback", self.no_feedback)
            .switch("require-profile", self.require_profile)
            .switch("no-kept", self.no_kept);
        let skip = |flags: Flags, name| flags.text("skip-source", Some(name));
        let rest = self.skipped_sources.iter().fold(rest, skip);
        [first.to_string(), rest.to_string()]
    }
}

impl Display for Job {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let command = match self.mode {
            Mode::Check => "check",
            Mode::Fuzz => "fuzz",
            Mode::RustTest => {
                let (runs, test) = (
                    self.runs.last().unwrap_or(&1),
                    test_name().unwrap_or_default(),
                );
                return write!(f, "{SEED}={} {RUNS}={runs} cargo test {test}", self.seed);
            }
        };
        let [first, rest] = self.other_flags();
        write!(
            f,
            "sibcheck {command}{}{first} --seed {}",
            self.selector, self.seed
        )?;
        // The list ends before the first level that was not reached, and its last number applies to all that follow.
        let mut runs: Vec<_> = self.runs.iter().take_while(|runs| **runs > 0).collect();
        while let [.., last, again] = runs[..]
            && last == again
        {
            runs.pop();
        }
        for (at, number) in runs.iter().enumerate() {
            write!(f, "{}{number}", if at == 0 { " --runs " } else { "," })?;
        }
        write!(f, "{rest}{}", self.shard.flag())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_are_printed_up_to_the_last_that_was_reached() {
        for (runs, printed) in [
            (vec![30, 20, 20], " --runs 30,20"),
            (vec![3, 3, 3], " --runs 3"),
            (vec![30, 0, 0], " --runs 30"),
            (vec![4, 5, 4], " --runs 4,5,4"),
            (vec![], ""),
        ] {
            let job = Job {
                runs,
                ..Job::default()
            };
            assert_eq!(job.to_string(), format!("sibcheck check --seed 0{printed}"));
        }
    }
}
