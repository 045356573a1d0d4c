//! The record of the job that a search has done.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use sibcheck_base::names::as_text;
use sibcheck_engine::{Mode, Shard};

/// What was asked for, which is enough to print the command line.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct JobRecord {
    /// The command.
    pub mode: Mode,
    /// The flags that select the subjects, each after a space.
    pub subject: String,
    /// The other flags that shape the search, each after a space.
    pub options: String,
    /// The seed, as it was given.
    pub seed: u64,
    /// The number of runs for all stores or fault levels, or for each; empty for the default.
    pub runs: Vec<u64>,
    /// Which part of the job this is.
    #[serde(with = "as_text")]
    pub shard: Shard,
    /// The folder of plans that reached new behaviour, if there is one.
    pub corpus: Option<PathBuf>,
}
