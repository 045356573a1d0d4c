//! Decides whether reports are the shards of one job, for `check`, `fuzz` and `replay` alike.

use std::path::{Path, PathBuf};

use serde::Deserialize;
use serde_json::Value as Json;
use sibcheck_base::outside;
use sibcheck_engine::Mode;
use sibcheck_results::JobRecord;

/// The most missing shards that are listed.
const MAX_LISTED: usize = 100;

/// The jobs of reports that belong together.
#[derive(Debug)]
pub struct Shards {
    /// The job of each report. One that ended with an error has none.
    pub jobs: Vec<Option<JobRecord>>,
    /// The shards without a result, as in `2/3`.
    pub missing: Vec<String>,
}

impl Shards {
    /// Compares the jobs of reports.
    ///
    /// # Errors
    ///
    /// When two of them differ in the command, the subject or the number of shards, or are the same shard.
    pub fn of(reports: &[(PathBuf, Json)]) -> Result<Self, String> {
        let jobs: Vec<_> = reports.iter().map(|(_, report)| job(report)).collect();
        let known = reports.iter().zip(&jobs);
        let mut known: Vec<_> = known
            .filter_map(|(report, job)| Some((report, job.as_ref()?)))
            .collect();
        known.sort_by_key(|(_, job)| job.shard.number());
        for [(first, one), (second, other)] in known.array_windows() {
            let problem = if one.mode != other.mode {
                "one is not a report of fuzz"
            } else if one.mode == Mode::Fuzz && one.subject != other.subject {
                "one is about another subject"
            } else if one.shard.of() != other.shard.of() {
                "one has a different number of shards"
            } else if one.shard == other.shard {
                "they are of the same shard"
            } else {
                continue;
            };
            return Err(mismatch(
                problem,
                [(&first.0, &first.1), (&second.0, &second.1)],
            ));
        }
        let total = known.first().map_or(0, |(_, job)| job.shard.of());
        let is_missing = |number: &u32| {
            known
                .binary_search_by_key(number, |(_, job)| job.shard.number())
                .is_err()
        };
        let missing = (1..=total).filter(is_missing).take(MAX_LISTED);
        let missing = missing.map(|number| format!("{number}/{total}")).collect();
        Ok(Self { jobs, missing })
    }

    /// Whether `fuzz` wrote them.
    pub fn are_of_fuzz(&self) -> bool {
        self.jobs.iter().flatten().any(|job| job.mode == Mode::Fuzz)
    }
}

/// The message for two reports that are no shards of one job.
pub(super) fn mismatch(problem: &str, reports: [(&Path, &Json); 2]) -> String {
    let [one, other] = reports.map(|(path, report)| {
        let command = report["command"].as_str().unwrap_or("a replay");
        format!("{}: {command}", outside::path(path))
    });
    format!(
        "these two do not belong together, since {problem}:\n  {one}\n  {other}\n  run each shard once, with the same \
         command except for --shard"
    )
}

fn job(report: &Json) -> Option<JobRecord> {
    let recorded = JobRecord::deserialize(&report["job"]).ok();
    let is_result = report["command"].is_string() || report["part"].is_object();
    recorded.or_else(|| is_result.then(|| crate::job_of_command::job_of(report)))
}
