//! Puts the JSON reports on the parts of a check or a replay together. The result is the report on the whole, but for the
//! time that it took.
//!
//! What a report tells is derived from counts, and cannot be added up. So the report on a part has the counts, too
//! (`part.rs`). Runs after the first finding do not count, as if the parts had been made one after the other.

use std::{path::PathBuf, time::Duration};

use serde::Deserialize;
use serde_json::Value as Json;
use sibcheck_base::{outside, sorting::Order};
use sibcheck_campaign::Shard;
use sibcheck_engine::{Account, Work};
use sibcheck_results::{JobRecord, MergeResult, Report, ShardCounts, SubjectCounts, exit::Exit};

use crate::{
    json, library,
    shards::{Shards, mismatch},
};

/// A report, and what it says of its part.
struct ShardReport {
    path: PathBuf,
    part: ShardCounts,
    report: Json,
}

/// Puts the reports on all parts together, in whatever order they come.
///
/// # Errors
///
/// When a report is not one on a part, or they do not make up one whole.
pub fn merge(reports: Vec<(PathBuf, Json)>) -> Result<MergeResult, String> {
    let shards = Shards::of(&reports);
    let parsed = reports.into_iter().map(|(path, mut report)| {
        let part = report.get_mut("part").map(Json::take);
        let part = part.ok_or("it has no \"part\"".to_owned());
        let part = part.and_then(|part| {
            serde_json::from_value(part).map_err(|error| outside::json_error_message(&error))
        });
        match part {
            Ok(_) if report["interrupted"] == true => Err(format!(
                "{}: this shard was interrupted; run it again",
                outside::path(&path)
            )),
            Ok(part) => Ok(ShardReport { path, part, report }),
            Err(why) => Err(format!(
                "{} is not the report of a shard: {why}; such reports are written by --shard K/N --format json, and read by the \
                 same version",
                outside::path(&path)
            )),
        }
    });
    let mut parts: Vec<ShardReport> = parsed.collect::<Result<_, _>>()?;
    parts.order_by_key(|shard| shard.part.shard.number());
    are_alike(&parts)?;
    if let Some(missing) = shards?.missing.first() {
        return Err(format!("shard {missing} is missing"));
    }
    let Some(first) = parts.first() else {
        return Err("there is no report".to_owned());
    };
    let (report, exit) = match &first.part.command {
        Some(command) => check(&parts, command),
        None => replay(&parts),
    };
    Ok(MergeResult {
        report: json::line(&report),
        exit,
    })
}

/// Refuses parts whose runs are not those of one whole.
fn are_alike(parts: &[ShardReport]) -> Result<(), String> {
    for [one, other] in parts.array_windows() {
        let mut pairs = one.part.subjects.iter().zip(&other.part.subjects);
        if one.part.command != other.part.command
            || pairs.any(|(one, other)| one.shape != other.shape)
        {
            return Err(mismatch(
                "their runs differ",
                [(&one.path, &one.report), (&other.path, &other.report)],
            ));
        }
    }
    Ok(())
}

fn exit(code: u8) -> Exit {
    Exit::of_code(code).unwrap_or(Exit::Machine)
}

fn replay(parts: &[ShardReport]) -> (Json, Exit) {
    let all = |name: &str| -> Json {
        let lists = parts
            .iter()
            .filter_map(|shard| shard.report[name].as_array());
        lists.flatten().cloned().collect()
    };
    let mut report = parts[0].report.clone();
    if let Some(object) = report.as_object_mut() {
        object.remove("part");
    }
    for name in ["cases", "unreadable"] {
        report[name] = all(name);
    }
    report["caveats"] = all("caveats");
    if let Some(caveats) = report["caveats"].as_array_mut() {
        caveats.dedup();
    }
    let is_empty = |name: &str| report[name].as_array().is_none_or(Vec::is_empty);
    let initial = if is_empty("cases") && is_empty("unreadable") {
        Exit::Inconclusive
    } else {
        Exit::Holds
    };
    let codes = parts.iter().map(|shard| exit(shard.part.exit));
    (report, codes.fold(initial, Exit::and))
}

fn check(parts: &[ShardReport], command: &str) -> (Json, Exit) {
    let report = &parts[0].report;
    let job = JobRecord::deserialize(&report["job"]).ok();
    let account = Account::default();
    for shard in parts {
        for work in Vec::<Work>::deserialize(&shard.report["work"]).unwrap_or_default() {
            let elapsed = Duration::try_from_secs_f64(work.elapsed_s).unwrap_or_default();
            account.add(&work.name, work.runs, elapsed);
        }
    }
    let whole = Report {
        work: account.entries(),
        job: job.map(|job| JobRecord {
            shard: Shard::WHOLE,
            ..job
        }),
        seed: report["seed"].as_u64().unwrap_or(0),
        // The first part has run all kept cases.
        kept: Vec::deserialize(&report["kept"]).unwrap_or_default(),
        command: command.to_owned(),
        threads: report["threads"]
            .as_u64()
            .map_or(1, |threads| usize::try_from(threads).unwrap_or(1)),
        ..Report::default()
    };
    let stores = (0..parts[0].part.subjects.len()).map(|position| store(parts, position, &whole));
    let (stores, exits): (Vec<Json>, Vec<Exit>) = stores.unzip();
    let libraries = (0..json::libraries(report).len()).map(|at| {
        library::merge(
            parts
                .iter()
                .filter_map(|shard| json::libraries(&shard.report).get(at)),
        )
    });
    let (libraries, more): (Vec<Json>, Vec<Exit>) = libraries.unzip();
    let exit = exits.into_iter().chain(more).fold(whole.exit(), Exit::and);
    (json::check_of(&whole, exit, &stores, &libraries), exit)
}

/// The object of a store in the report on the whole.
fn store(parts: &[ShardReport], position: usize, whole: &Report) -> (Json, Exit) {
    let object_in = |shard: &ShardReport| shard.report["stores"][position].clone();
    let has_finding = |shard: &ShardReport| {
        let object = object_in(shard);
        !object["violation"].is_null() || !object["failure"].is_null()
    };
    let found = parts.iter().position(has_finding);
    let found = found.or_else(|| {
        parts
            .iter()
            .position(|shard| !object_in(shard)["conditional"].is_null())
    });
    let counts: Vec<_> = parts
        .iter()
        .map(|shard| &shard.part.subjects[position])
        .collect();
    let store = object_in(&parts[0])["store"]
        .as_str()
        .and_then(|name| name.parse().ok());
    let result = SubjectCounts::add_up(store, &counts, found);
    let mut object = json::store(&result, whole);
    let Some(found) = found else {
        return (object, result.exit());
    };
    let with_finding = object_in(&parts[found]);
    for field in ["violation", "failure", "conditional", "too_much", "covers"] {
        object[field] = with_finding[field].clone();
    }
    if result.program.is_some() {
        object["program"]["failure"] = with_finding["program"]["failure"].clone();
    }
    (object, exit(counts[found].exit))
}
