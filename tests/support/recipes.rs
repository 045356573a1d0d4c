//! The shell steps of the manual's pages on CI and on clusters.

use std::path::Path;

use super::{CommandOutput, search};

/// The steps that merge the reports of shards, and that make a sharded check.
pub(crate) fn recipes() -> [&'static str; 2] {
    let blocks = include_str!("../../docs/guide/cluster.md")
        .split("<!-- recipe -->\n```sh\n")
        .skip(1);
    let blocks: Vec<_> = blocks
        .map(|from| from.split_once("```").unwrap().0)
        .collect();
    blocks.try_into().unwrap()
}

/// Runs steps of a page, with smaller budgets.
pub(crate) fn shell(folder: &Path, steps: &str) -> CommandOutput {
    let steps = steps
        .replace("--nodes 3", search::quick_or_full("--nodes 1", "--nodes 3"))
        .replace("--runs 20", "--runs 2")
        .replace("--for 1m", "--runs 2")
        .replace("--for 30m", "--runs 4 --seed 1 --shrink-for 0s")
        .replace("/shards", "shards");
    CommandOutput::capture(super::shell(folder, &steps).env("GITHUB_STEP_SUMMARY", "summary.md"))
}
