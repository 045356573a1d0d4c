//! Campaigns: many runs of one subject with plans drawn from consecutive seeds, until one fails.
//!
//! A [`Subject`] is an in-process store or an external program. [`CampaignOn`] runs it at several fault levels, and
//! [`reproduce_and_shrink`] replays and shrinks what it finds. Run `k` of a level has the seed `seed + k`, so any
//! single run is reproduced by a campaign of one run. Memory does not grow with the number of runs: each is checked,
//! counted and dropped, and only the first finding is kept. The result does not depend on the number of threads.
//!
//! This crate is internal: users depend on `sibcheck`.

#[doc(hidden)]
pub mod annotation;
mod assumptions;
mod budget;
mod checked_run;
#[cfg(feature = "stores")]
mod compat;
mod coverage;
mod directed;
mod efficiency;
mod evidence;
mod failure;
#[doc(hidden)]
pub mod kept;
mod levels;
mod load_meter;
#[cfg(feature = "stores")]
mod of_store;
mod pacing;
mod reproduce;
mod rounds;
mod scheduler;
mod search;
mod shrink_limit;
mod subject;
mod tally;
#[doc(hidden)]
pub mod target;

pub use assumptions::Assumptions;
pub use budget::TimeBudget;
pub use checked_run::{CheckedRun, RunError, check_run, judged};
#[cfg(feature = "stores")]
pub use compat::{Campaign, Failure, run_and_judge, run_and_judge_traced, shrink_failure};
pub use coverage::{Coverage, Gap};
pub use efficiency::PERCENTILES;
pub use efficiency::{Delays, Efficiency, Limits, NoLimit};
#[doc(hidden)]
pub use evidence::Evidence;
pub use failure::{FailureKind, NodeFailure};
pub use levels::{FaultLevel, WantedFaults, fault_levels, had_no_effect, single_level};
#[doc(hidden)]
pub use pacing::{Pacing, Turn};
pub use reproduce::{Repeats, Reproduction, reproduce_and_shrink};
pub use rounds::{CampaignOn, Effort};
pub use search::{Batch, Search};
pub use shrink_limit::{MAX_SHRINK_TIME, ShrinkLimit};
pub use sibcheck_search::{NoShard, Shard};
pub use subject::{FirstFailure, Observed, Purpose, Subject};
pub use tally::{Answers, Counts, FaultCount, SERVICE_REQUESTS, SLOW_RUNS, THROTTLED_RUNS, Tally};
pub use tally::{LOST_COMMITS, PREEMPTED_RUNS, UNSEEN_TIMERS, add_counts};
