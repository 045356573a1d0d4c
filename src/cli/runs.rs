//! The budget of a campaign. `--runs` has one number for all stores or fault levels, or one for each.

use std::{
    hash::{BuildHasher, RandomState},
    path::PathBuf,
    time::Duration,
};

use clap::{Args, builder::PossibleValuesParser};
use sibcheck_campaign::schedule::source_names;
use sibcheck_campaign::{Limits, Shard};
use sibcheck_simulator::durations;

use super::shard;
use crate::job::RESULTS_FOLDER;

/// Which runs a campaign makes, and what becomes of their results. No plan depends on it, except by its seed.
#[derive(Debug, Args)]
#[group(skip)]
pub(super) struct Budget {
    /// The seed of the first run; run k of a fault level has the seed SEED + k [default: that of the profile, or random]
    #[arg(long)]
    pub(super) seed: Option<u64>,

    /// The number of runs for each store, each library, or each fault level of a program. A list such as 5,20,20 gives each
    /// store or level its own number, and the last one stands for all further ones [default: 2000, or 700 for a store with a leader; a program gets each kind of run once, and
    /// then more until its runs have taken 3 s, or 20 s if it has a leader; probes and shrinking come on top]
    #[arg(long, value_delimiter = ',', value_parser = clap::value_parser!(u64).range(1..))]
    pub(super) runs: Vec<u64>,

    /// How long to check, as in 30s, 10m or 2h. Probes count, and all subjects share the time. If it ends before each fault
    /// level of a program has had a run, the verdict is UNKNOWN. Kept cases and shrinking may go beyond it. With --runs, the check ends at whichever limit comes first
    #[arg(long = "for", value_name = "DURATION", value_parser = durations::parse)]
    pub(super) duration: Option<Duration>,

    #[arg(
        long,
        value_name = "K/N",
        help = format!("Make only shard K of N of the runs, as in 2/3. All shards need the same --seed and --runs. {}", shard::HELP),
        value_parser = shard::parse,
        conflicts_with = "duration",
        default_value_t,
        hide_default_value = true
    )]
    pub(super) shard: Shard,

    /// The number of runs that execute in parallel; always 1 in real time
    /// [default: the number of processors]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=1_024))]
    pub(super) jobs: Option<u16>,

    /// The time limit for shrinking, as in 30s; 0s turns it off [default: 10s; up to 25s for a slow program; for real
    /// servers 30s, or 60s in virtual time]
    #[arg(long, value_name = "TIME", value_parser = durations::parse)]
    pub(super) shrink_for: Option<Duration>,

    /// Fail if a limit is exceeded, as in messages=20,median=400ms,longest=600ms,availability=0.99. `messages` limits the
    /// messages between nodes per request. `median` and `longest` limit the time until an acknowledged value is on all
    /// nodes. `availability` is the fraction of requests that must succeed
    #[arg(long, value_name = "LIMITS", group = "program")]
    pub(super) limits: Option<Limits>,

    /// Do not run the kept cases first
    #[arg(long)]
    pub(super) no_kept: bool,

    /// The folder in which violations are saved
    #[arg(long, value_name = "DIR", default_value = RESULTS_FOLDER)]
    pub(super) results: PathBuf,

    /// If the check passes, save the plan, history and timeline of its first run
    #[arg(long)]
    pub(super) save_first: bool,

    /// Make no runs from this source of plans, to measure what it adds
    #[arg(long, hide = true, value_name = "NAME", value_parser = PossibleValuesParser::new(source_names()))]
    pub(super) skip_source: Vec<String>,
}

/// A random seed, short enough to be typed.
pub(super) fn fresh_seed() -> u64 {
    RandomState::new().hash_one(()) % 1_000_000_000
}
