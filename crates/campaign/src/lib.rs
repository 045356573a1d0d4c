//! Campaigns: many runs of one subject with plans drawn from consecutive seeds, until one fails.
//!
//! A [`Subject`] is an in-process store or an external program. A [`Campaign`] runs the plans of its
//! `schedule`, and [`reproduce_and_shrink`] replays and shrinks what it finds. Memory does not grow with the number of
//! runs: each is checked, counted and dropped. The result does not depend on the number of threads.
//!
//! This crate is internal: users depend on `sibcheck`.

mod assumptions;
mod capabilities;
mod checked_run;
mod coverage;
mod efficiency;
mod evidence;
mod execution;
mod failure;
mod finding;
mod isolation;
pub mod kept;
mod levels;
pub mod logs;
#[cfg(feature = "stores")]
mod of_store;
mod planner;
mod reproduce;
pub mod schedule;
mod shrink_limit;
mod shrinking;
mod situations;

mod subject;
mod tally;
mod threshold;
mod volume;

pub use assumptions::Assumptions;
pub use capabilities::{ObservedFeatures, SubjectCapabilities};
pub use checked_run::{BegunWrite, CheckedRun, RunError, check_run};
pub use coverage::{Coverage, Gap};
pub use efficiency::PERCENTILES;
pub use efficiency::{Delays, Efficiency, Limits, NoLimit};
pub use evidence::Evidence;
pub use execution::{Campaign, CampaignState, FailureOrigin, OnRun};
pub use failure::{Blame, Breach, FailureKind, NodeFailure};
pub use levels::add_disk_levels;
pub use levels::{FaultLevel, WantedFaults, fault_levels, had_no_effect, single_level};
pub use planner::Planner;
pub use reproduce::{Repeats, Reproduction, reproduce_and_shrink};
pub use shrink_limit::{MAX_SHRINK_TIME, ShrinkLimit};
pub use sibcheck_engine::{NoShard, Shard};
pub use situations::Situations;
pub use subject::{FirstFailure, ObservedRun, Purpose, RunStatistics, Subject};
pub use tally::{Answers, FaultCount, Tally, add_counts};
pub use volume::Volume;
