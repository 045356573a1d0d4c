//! A search as data. It prints the command that repeats it, and tells which reports belong together.

use std::{fmt, path::PathBuf};

use serde::{Deserialize, Serialize};
use sibcheck_base::{names::as_text, random::mixed};

use crate::Shard;

/// The distance between the first seeds of two dialects.
const SEEDS_PER_DIALECT: u64 = 1_000_000_000;

/// The command that searches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Mode {
    /// A planned amount of work, up to the first finding. Shards divide it.
    #[default]
    Check,
    /// An open search, for all findings. Shards have different seeds.
    Fuzz,
}

/// What was asked for, which is enough to print the command line.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Job {
    /// The command.
    pub mode: Mode,
    /// The flags that select the subjects, each after a space.
    pub subject: String,
    /// The other flags that shape the search, each after a space.
    pub options: String,
    /// The seed, as it was given.
    pub seed: u64,
    /// The number of runs for all stores or fault levels, or for each; empty for the default.
    pub runs: Vec<u64>,
    /// Which part of the job this is.
    #[serde(with = "as_text")]
    pub shard: Shard,
    /// The folder of plans that reached new behaviour, if there is one.
    pub corpus: Option<PathBuf>,
}

impl Job {
    /// The seed from which runs are counted.
    pub fn first_seed(&self) -> u64 {
        if self.mode == Mode::Fuzz && self.shard != Shard::WHOLE {
            return mixed(self.seed, self.shard.number().into());
        }
        self.seed
    }

    /// The same for the dialect at this position among a program's. An open search gives each its own faults.
    pub fn seed_of(&self, dialect: usize) -> u64 {
        match self.mode {
            Mode::Check => self.first_seed(),
            Mode::Fuzz => self
                .first_seed()
                .wrapping_add(dialect as u64 * SEEDS_PER_DIALECT),
        }
    }

    /// The shard of a report. A shard of `fuzz` is a whole search of its own.
    pub fn share(&self) -> Shard {
        match self.mode {
            Mode::Check => self.shard,
            Mode::Fuzz => Shard::WHOLE,
        }
    }

    /// The same job for only the run with this seed.
    #[must_use]
    pub fn single_run(&self, seed: u64) -> Self {
        Self {
            seed,
            runs: vec![1],
            shard: Shard::WHOLE,
            ..self.clone()
        }
    }
}

impl fmt::Display for Job {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let command = match self.mode {
            Mode::Check => "check",
            Mode::Fuzz => "fuzz",
        };
        write!(f, "sibcheck {command}{} --seed {}", self.subject, self.seed)?;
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
        write!(f, "{}{}", self.options, self.shard.flag())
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
