//! What the JSON report on a part of a check or a replay has besides: the counts from which the rest is derived.

use serde_json::{Value as Json, json};
use sibcheck_results::{ReplayResult, Report, SubjectResult};

/// What the report on a part of a check has besides.
pub(super) fn check_fields(report: &Report) -> Json {
    let counted = |result: &SubjectResult| {
        json!({
            "shape": result.shape,
            "runs": result.runs,
            "tally": result.tally,
            "elapsed": result.elapsed,
            "program": result.program,
            "asked": result.requested_faults,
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
        "checked": report.subjects.iter().map(counted).collect::<Vec<_>>(),
    })
}

/// What the report on a part of a replay has besides.
pub(super) fn replay_fields(replayed: &ReplayResult) -> Json {
    json!({"shard": replayed.shard.to_string(), "exit": replayed.exit().code()})
}
