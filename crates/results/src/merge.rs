//! The counts of shards, and the result that they add up to.

use std::time::Duration;

use serde::Deserialize;
use sibcheck_base::names::as_text;
use sibcheck_campaign::{Limits, Shard, Tally};
use sibcheck_simulator::{plans::Shape, simulation::FaultName};
use sibcheck_stores::Store;

use crate::{Basis, ProgramFigures, SubjectResult, exit::Exit};

/// The report on a whole.
#[derive(Debug)]
pub struct MergeResult {
    /// The report in JSON.
    pub report: String,
    /// How the process should exit.
    pub exit: Exit,
}

/// What the report of a shard has besides: the counts from which the rest is derived.
#[derive(Debug, Deserialize)]
pub struct ShardCounts {
    /// Which shard it is.
    #[serde(with = "as_text")]
    pub shard: Shard,
    /// How the command would have ended.
    pub exit: u8,
    /// The command line of the whole; none for a replay.
    pub command: Option<String>,
    /// The counts of each store or program.
    #[serde(default, rename = "checked")]
    pub subjects: Vec<SubjectCounts>,
}

/// The counts of a store or program.
#[derive(Debug, Deserialize)]
pub struct SubjectCounts {
    /// The bounds of the plans.
    pub shape: Shape,
    /// The planned number of runs.
    pub runs: u64,
    /// Statistics over the runs.
    pub tally: Tally,
    /// How long the campaign took, without shrinking.
    pub elapsed: Duration,
    /// Figures about an external program.
    pub program: Option<ProgramFigures>,
    /// The faults that the command line names.
    #[serde(rename = "asked")]
    pub requested_faults: Vec<FaultName>,
    /// What the program may cost.
    pub limits: Limits,
    /// What the result rests on.
    #[serde(default)]
    pub basis: Basis,
    /// How the command would have ended, if this were its only result.
    pub exit: u8,
}

impl SubjectCounts {
    /// Adds up the counts of one subject in all shards, of which there must be one at least. Runs after the shard at
    /// `first_finding` do not count. The result has no proof.
    pub fn add_up(
        store: Option<Store>,
        shards: &[&Self],
        first_finding: Option<usize>,
    ) -> SubjectResult {
        let end = first_finding.map_or(shards.len(), |at| at + 1);
        let first = shards[0];
        let mut result = SubjectResult {
            store,
            shape: first.shape.clone(),
            runs: 0,
            tally: Tally::default(),
            elapsed: Duration::ZERO,
            saved_first: None,
            program: first.program.clone(),
            proof: None,
            requested_faults: first.requested_faults.clone(),
            limits: first.limits,
            basis: shards[first_finding.unwrap_or(0)].basis.clone(),
        };
        result.basis.log_patterns.clear();
        for (at, shard) in shards.iter().enumerate() {
            result.runs += shard.runs;
            if at < end {
                result.tally.add(&shard.tally);
                result.elapsed += shard.elapsed;
                result.basis.add(&shard.basis);
            }
            if at > 0
                && let Some(figures) = &mut result.program
                && let Some(more) = &shard.program
            {
                figures.add(more, at < end);
            }
        }
        result
    }
}
