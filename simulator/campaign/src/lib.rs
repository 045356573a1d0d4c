//! Campaigns: many runs of one subject with plans drawn from consecutive seeds, until something is found.
//!
//! A [`Subject`] is a store in this process or an outside program. [`CampaignOn`] runs it on a ladder of faults,
//! and [`look_again`] repeats and shrinks what it finds. Run `k` of a rung has the seed `seed + k`, so any single
//! run is repeated by a campaign of one run. Memory does not grow with the number of runs: each is judged,
//! counted and forgotten, and only the first finding is kept. The result does not depend on the number of threads.

mod again;
mod allowance;
mod climb;
#[cfg(feature = "stores")]
mod compat;
mod coverage;
mod efficiency;
mod failure;
mod judged_run;
mod ladder;
#[cfg(feature = "stores")]
mod of_store;
mod shard;
mod shrink_limit;
mod subject;
mod tally;

pub use again::{Again, FirstSighting, Repeats, look_again};
pub use allowance::Allowance;
pub use climb::{CampaignOn, Effort};
#[cfg(feature = "stores")]
pub use compat::{Campaign, Failure, run_and_judge, run_and_judge_traced, shrink_failure};
pub use coverage::{Coverage, Gap};
pub use efficiency::PERCENTILES;
pub use efficiency::{Delays, Efficiency, Limits, NoLimit};
pub use failure::{FailureKind, NodeFailure};
pub use judged_run::{JudgedRun, RunError, judged};
pub use ladder::{Rung, Wanted, had_no_effect, ladder, without_ladder};
pub use shard::{NoShard, Shard};
pub use shrink_limit::{LONGEST_SHRINKING, ShrinkLimit};
pub use subject::{Observed, Purpose, Subject};
pub use tally::add_counts;
pub use tally::{Answers, Counts, FaultCount, SERVICE_REQUESTS, SLOW_RUNS, THROTTLED_RUNS, Tally};
