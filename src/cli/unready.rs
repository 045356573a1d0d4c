//! Names the nodes whose start is interrupted, and keeps their logs.

use std::{
    fs, io,
    path::{Path, PathBuf},
    time::Duration,
};

use sibcheck_base::{
    outside::{self, Outside},
    secrets,
};
use sibcheck_driver::driver::{ClusterStatus, StartingNode};

use crate::results::write_folder;

/// A shorter start was only caught by chance: each run begins with one.
const MIN_START_TIME: Duration = Duration::from_secs(1);

/// Saves the logs of a cluster's starting nodes below `results`, and returns a line on them, if there are any.
pub(super) fn save_logs(results: &Path) -> Option<String> {
    let is_late = |node: &StartingNode| node.since.elapsed() >= MIN_START_TIME;
    let mut clusters = ClusterStatus::all().into_iter();
    let nodes = clusters
        .find(|cluster| cluster.starting.iter().any(is_late))?
        .starting;
    let logs = match copy_logs(&nodes, results) {
        Ok(folder) => format!("their logs are in {}", outside::path(&folder)),
        Err(error) => format!(
            "failed to save their logs in {}: {error}",
            outside::path(results)
        ),
    };
    let names: Vec<_> = nodes.iter().map(|node| node.name.as_str()).collect();
    Some(format!(
        "nodes that were not ready: {}; {logs}",
        Outside(names.join(", "))
    ))
}

fn copy_logs(nodes: &[StartingNode], results: &Path) -> io::Result<PathBuf> {
    let mut logs = Vec::new();
    for node in nodes {
        let log = secrets::masked_bytes(&fs::read(&node.log)?).into_owned();
        logs.push((format!("{}.stderr", node.name), log));
    }
    write_folder(results, "not-ready", &logs, |_| false)
}
