//! What the JSON report on a part of a check or a replay has besides: the counts from which the rest is derived.

use std::time::Duration;

use serde::Deserialize;
use serde_json::{Value as Json, json};
use sibcheck_base::names::as_text;
use sibcheck_campaign::{Limits, Shard, Tally};
use sibcheck_simulator::{plans::Shape, simulation::FaultName};

use super::{Basis, Checked, ProgramFigures, Replayed, Report};

/// What the report on a part has besides.
#[derive(Debug, Deserialize)]
pub(super) struct ShardCounts {
    #[serde(with = "as_text")]
    pub(super) shard: Shard,
    /// How the command would have ended.
    pub(super) exit: u8,
    /// The command line of the whole; none for a replay.
    pub(super) command: Option<String>,
    #[serde(default)]
    pub(super) checked: Vec<SubjectCounts>,
}

/// The counts of a store or program.
#[derive(Debug, Deserialize)]
pub(super) struct SubjectCounts {
    pub(super) shape: Shape,
    pub(super) runs: u64,
    pub(super) tally: Tally,
    pub(super) elapsed: Duration,
    pub(super) program: Option<ProgramFigures>,
    pub(super) asked: Vec<FaultName>,
    pub(super) limits: Limits,
    #[serde(default)]
    pub(super) basis: Basis,
    pub(super) exit: u8,
}

/// What the report on a part of a check has besides.
pub(super) fn of_check(report: &Report) -> Json {
    let counted = |result: &Checked| {
        json!({
            "shape": result.shape,
            "runs": result.runs,
            "tally": result.tally,
            "elapsed": result.elapsed,
            "program": result.program,
            "asked": result.asked,
            "basis": result.basis,
            "limits": result.limits,
            "exit": result.exit().code(),
        })
    };
    let flag = report.shard.flag();
    json!({
        "shard": report.shard.to_string(),
        "exit": report.exit().code(),
        "command": report.command.replace(&flag, ""),
        "checked": report.checked.iter().map(counted).collect::<Vec<_>>(),
    })
}

/// What the report on a part of a replay has besides.
pub(super) fn of_replay(replayed: &Replayed) -> Json {
    json!({"shard": replayed.shard.to_string(), "exit": replayed.exit().code()})
}
