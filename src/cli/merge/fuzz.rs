//! `sibcheck merge` for the shards of `fuzz`: groups their findings, and collects these and the plan pools in one folder.

use std::{
    collections::BTreeSet,
    fs, io,
    path::{Path, PathBuf},
};

use serde_json::{Value as Json, json};
use sibcheck_base::{
    files,
    outside::{self, Outside},
    sorting::{Gather as _, Order},
};
use sibcheck_reports::json::fuzz_merge::{
    DuplicateFinding, FuzzMergeReport, MergedFinding, MergedShard,
};
use sibcheck_reports::{Shards, json};

use crate::{
    cli::{Exit, output},
    corpus::SCRIPT_FILE,
};

/// The depth of subfolders that is copied. The files of a node may lie deep in a finding's folder.
const MAX_DEPTH: u8 = 32;

/// A finding of one shard.
struct ShardFinding<'r> {
    /// The file of the shard's report.
    report: &'r Path,
    /// What was searched, and whether this is a violation, a failure or conditional.
    subject: Json,
    anomalies: BTreeSet<&'r str>,
    /// The operations or steps that are left after shrinking.
    size: u64,
    details: &'r Json,
}

fn items(list: &Json) -> impl Iterator<Item = &Json> {
    list.as_array().into_iter().flatten()
}

/// Returns the report on all shards and their exit code, and copies their files into `results`.
pub(super) fn merge(
    reports: &[(PathBuf, Json)],
    Shards { jobs, missing }: &Shards,
    results: &Path,
) -> (String, Exit) {
    let mut exit = Exit::Holds;
    if !missing.is_empty() {
        output::print_error(&format!(
            "these shards gave no result: {}; run them again",
            missing.join(", ")
        ));
        exit = Exit::Inconclusive;
    }
    for ((path, report), job) in reports.iter().zip(jobs) {
        let code = report["exit_code"]
            .as_u64()
            .and_then(|code| u8::try_from(code).ok());
        // An interrupted shard has not searched for all of its time.
        let own = code.and_then(Exit::of_code).unwrap_or(Exit::Inconclusive);
        exit = exit.and(own);
        let state = match own {
            _ if report["interrupted"] == true => "interrupted",
            Exit::Inconclusive => "inconclusive",
            _ => continue,
        };
        if let Some(job) = job {
            output::note(&format!(
                "warning: shard {} was {state}; see {}",
                job.shard,
                outside::path(path)
            ));
        }
    }
    let mut copy = |from: &Path, to: PathBuf| {
        let copied = copy_folder(from, &to, MAX_DEPTH).inspect_err(|error| {
            output::print_error(&format!(
                "failed to copy {} to {}: {error}; name another folder with --results",
                outside::path(from),
                outside::path(&to)
            ));
            exit = exit.and(Exit::Machine);
        });
        copied.ok().map(|()| to.to_string_lossy().into_owned())
    };
    let mut corpus = None;
    for ((path, _), job) in reports.iter().zip(jobs) {
        corpus = job
            .as_ref()
            .and_then(|job| locate(path, job.corpus.as_ref()?))
            .and_then(|from| copy(&from, results.join("corpus")))
            .or(corpus);
    }
    let mut findings = Vec::new();
    for group in groups(reports) {
        let first = &group[0];
        let saved = group
            .iter()
            .find_map(|each| each.folders(results))
            .and_then(|(from, to)| copy(&from, to));
        let anomalies: Vec<_> = first.anomalies.iter().copied().collect();
        let place = saved.clone().unwrap_or_else(|| {
            format!(
                "not copied; put the folder {} beside {}",
                first.details["saved_in"],
                outside::path(first.report)
            )
        });
        output::note(
            &Outside(format!(
                "{} ({} found): {place}",
                anomalies.join(", "),
                group.len()
            ))
            .to_string(),
        );
        let duplicates = group[1..].iter().map(|other| DuplicateFinding {
            report: other.report.to_string_lossy().into_owned(),
            saved_in: other.details["saved_in"].clone(),
        });
        findings.push(MergedFinding {
            subject: first.subject.clone(),
            anomalies: anomalies.into_iter().map(str::to_owned).collect(),
            saved_in: saved,
            finding: first.details.clone(),
            duplicates: duplicates.collect(),
        });
    }
    let report = json::line(&json!(FuzzMergeReport {
        schema_version: sibcheck_reports::SCHEMA_VERSION,
        exit_code: exit.code(),
        shards: reports.iter().map(merged_shard).collect(),
        missing_shards: missing.clone(),
        findings,
        corpus,
    }));
    (report, exit)
}

fn merged_shard((path, report): &(PathBuf, Json)) -> MergedShard {
    MergedShard {
        report: path.to_string_lossy().into_owned(),
        command: report["command"].clone(),
        exit_code: report["exit_code"].clone(),
    }
}

/// The findings of all shards. Each group begins with its smallest, with which the others share an anomaly.
fn groups(reports: &[(PathBuf, Json)]) -> Vec<Vec<ShardFinding<'_>>> {
    let mut all = Vec::new();
    for (path, report) in reports {
        for library in json::libraries(report) {
            all.extend(items(&library["findings"]).map(|details| {
                ShardFinding {
                    report: path,
                    subject: json!({"library": library["library"]}),
                    anomalies: details["cause"]
                        .as_str()
                        .or(details["kind"].as_str())
                        .into_iter()
                        .gather(),
                    size: items(&details["steps"]).count() as u64,
                    details,
                }
            }));
        }
        for store in items(&report["stores"]) {
            for kind in ["violation", "failure", "conditional"]
                .into_iter()
                .filter(|kind| !store[kind].is_null())
            {
                let details = &store[kind];
                let program = &store["program"];
                let names = items(&details["verdict"]["violations"])
                    .filter_map(|each| each["anomaly"].as_str().or(each["invariant"].as_str()));
                let names = names.chain(details["verdict"]["log_violation"]["pattern"].as_str());
                all.push(ShardFinding {
                    report: path,
                    subject: json!({"store": store["store"], "program": program["command_line"], "dialect": program["dialect"], "kind": kind}),
                    anomalies: names.chain(details["node_failure"].as_str().map(|_| "node failure")).gather(),
                    size: details["shrunk_operations"].as_u64().unwrap_or(u64::MAX),
                    details,
                });
            }
        }
    }
    all.order_by_key(|finding| (finding.size, finding.report));
    let mut groups: Vec<Vec<ShardFinding<'_>>> = Vec::new();
    for finding in all {
        let is_same = |first: &ShardFinding<'_>| {
            first.subject == finding.subject && !first.anomalies.is_disjoint(&finding.anomalies)
        };
        match groups.iter_mut().find(|group| is_same(&group[0])) {
            Some(group) => group.push(finding),
            None => groups.push(vec![finding]),
        }
    }
    groups
}

impl ShardFinding<'_> {
    /// Its folder, and one in `results` that holds no other finding.
    fn folders(&self, results: &Path) -> Option<(PathBuf, PathBuf)> {
        let from = locate(self.report, self.details["saved_in"].as_str()?.as_ref())?;
        let plan = |folder: &Path| {
            ["plan.json", SCRIPT_FILE]
                .map(|name| folder.join(name))
                .into_iter()
                .find(|path| path.is_file())
                .and_then(|path| fs::read(path).ok())
        };
        let (own, name) = (
            plan(&from)?,
            from.file_name()?.to_string_lossy().into_owned(),
        );
        let names =
            std::iter::once(name.clone()).chain((2..).map(|number| format!("{name}.{number}")));
        let to = names
            .map(|name| results.join(name))
            .find(|to| !to.exists() || plan(to).as_ref() == Some(&own))?;
        Some((from, to))
    }
}

/// Finds a folder that a shard has saved, which may have moved with its report.
fn locate(report: &Path, saved: &Path) -> Option<PathBuf> {
    let beside = report.parent()?;
    [
        beside.join(saved.file_name()?),
        beside.join(saved),
        saved.to_owned(),
    ]
    .into_iter()
    .find(|path| path.is_dir())
}

/// Copies the regular files that `to` lacks, down to this depth of subfolders.
fn copy_folder(from: &Path, to: &Path, depth: u8) -> io::Result<()> {
    files::create_folder(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (kind, target) = (entry.file_type()?, to.join(entry.file_name()));
        if kind.is_dir() && depth > 0 {
            copy_folder(&entry.path(), &target, depth - 1)?;
        } else if kind.is_file() && !target.exists() {
            files::write(&target, |out| {
                io::copy(&mut fs::File::open(entry.path())?, out).map(drop)
            })?;
        }
    }
    Ok(())
}
