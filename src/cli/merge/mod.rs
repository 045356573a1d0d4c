//! `sibcheck merge`: combines the reports of shards.

mod fuzz;

use std::path::PathBuf;

use clap::Args;
use serde_json::Value as Json;
use sibcheck_base::{files::FileKind, outside};
use sibcheck_reports as reports;

use super::{Exit, Failure, output};

/// Combine the JSON reports of a sharded check, replay or fuzz
#[derive(Debug, Args)]
#[command(after_help = "\
For check and replay, the report and the exit code are those of a single machine.
For fuzz, duplicate findings are grouped, and the exit code is the worst of all.

Example, on three machines, K being 1, 2 and 3:
  sibcheck check --seed 7 --runs 9000 --shard K/3 --format json --output part-K.json
and then on one:
  sibcheck merge part-*.json")]
pub(super) struct Arguments {
    /// The reports, in any order
    #[arg(required = true)]
    reports: Vec<PathBuf>,

    /// The folder that collects the findings and plan pools of fuzz
    #[arg(long, value_name = "DIR", default_value = "sibcheck-results")]
    results: PathBuf,

    /// Write the JSON report into this file instead of standard output
    #[arg(long, value_name = "FILE", value_parser = super::format::file)]
    output: Option<PathBuf>,
}

pub(super) fn merge(arguments: &Arguments) -> Result<Exit, Failure> {
    let read = |path: &PathBuf| {
        let name = outside::path(path);
        let text = crate::text_file::read_text(path, FileKind::Report).map_err(|error| {
            Failure::reading(
                &error,
                format!("failed to read {name}: {error}; give the report file of each shard"),
            )
        })?;
        let json: Json = serde_json::from_str(&text).map_err(|error| {
            Failure::usage(format!(
                "{name} is not a JSON report: {error}; run each shard with --format json"
            ))
        })?;
        Ok((path.clone(), json))
    };
    let reports = arguments.reports.iter().map(read);
    let reports = reports.collect::<Result<Vec<_>, Failure>>()?;
    let shards = reports::Shards::of(&reports).map_err(Failure::usage)?;
    let (report, exit) = if shards.are_of_fuzz() {
        fuzz::merge(&reports, &shards, &arguments.results)
    } else {
        let merged = reports::merge(reports).map_err(Failure::usage)?;
        (merged.report, merged.exit)
    };
    match &arguments.output {
        Some(file) => output::save(file, &report)?,
        None => output::print(&report)?,
    }
    Ok(exit)
}
