//! Converts saved JSON reports that have no field `job`.

use std::path::{Path, PathBuf};

use serde_json::Value as Json;
use sibcheck_engine::Mode;
use sibcheck_results::JobRecord;

/// What a report's printed command and its `part` tell of its job. A replay has only the latter.
pub(crate) fn job_of(report: &Json) -> JobRecord {
    let words =
        shell_words::split(report["command"].as_str().unwrap_or_default()).unwrap_or_default();
    let given = |flag: &str| {
        let after = words
            .array_windows()
            .find(|[word, _]| word == flag)
            .map(|[_, value]| value.as_str());
        after.or_else(|| {
            words
                .iter()
                .find_map(|word| word.strip_prefix(flag)?.strip_prefix('='))
        })
    };
    let shard = report["part"]["shard"].as_str().or(given("--shard"));
    let subject = ["--library", "--bin", "--store", "--profile", "--program"].into_iter();
    let subject =
        subject.filter_map(|flag| Some(format!(" {flag} {}", shell_words::quote(given(flag)?))));
    let results = Path::new(given("--results").unwrap_or("sibcheck-results"));
    JobRecord {
        mode: match words
            .iter()
            .find(|word| matches!(word.as_str(), "fuzz" | "check"))
        {
            Some(word) if word == "fuzz" => Mode::Fuzz,
            _ => Mode::Check,
        },
        subject: subject.collect(),
        shard: shard
            .and_then(|shard| shard.parse().ok())
            .unwrap_or_default(),
        corpus: Some(given("--corpus").map_or(results.join("corpus"), PathBuf::from)),
        ..JobRecord::default()
    }
}
