//! The objects of the report of `merge` after `fuzz`. `docs/report.schema.json` is generated from these types and their comments.

use serde::Serialize;
use serde_json::Value as Json;

/// The report of `merge` on the shards of `fuzz`.
#[derive(Debug, Serialize)]
pub struct FuzzMergeReport {
    /// The version of this layout.
    pub schema_version: u32,
    /// The worst exit code of all shards.
    pub exit_code: u8,
    /// The shards that gave a report.
    pub shards: Vec<MergedShard>,
    /// The shards that gave none, such as `2/3`.
    pub missing_shards: Vec<String>,
    /// One finding of each group that shares an anomaly.
    pub findings: Vec<MergedFinding>,
    /// The folder with the plan pools of all shards, if they had any.
    pub corpus: Option<String>,
}

/// A shard of `fuzz`.
#[derive(Debug, Serialize)]
pub struct MergedShard {
    /// The path of its report.
    pub report: String,
    /// The command that repeats its runs, or null if it could not do its work.
    pub command: Json,
    /// Its exit code.
    pub exit_code: Json,
}

/// The smallest finding of a group.
#[derive(Debug, Serialize)]
pub struct MergedFinding {
    /// What was searched, and the kind of finding.
    pub subject: Json,
    /// The names of its anomalies.
    pub anomalies: Vec<String>,
    /// The folder into which its files were copied, if they were found.
    pub saved_in: Option<String>,
    /// The finding as the report of its shard has it.
    pub finding: Json,
    /// The other findings of the group.
    pub duplicates: Vec<DuplicateFinding>,
}

/// A finding that shares an anomaly with a smaller one.
#[derive(Debug, Serialize)]
pub struct DuplicateFinding {
    /// The path of its shard's report.
    pub report: String,
    /// Its folder on the machine of its shard.
    pub saved_in: Json,
}
