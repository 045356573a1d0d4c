//! The results of `sibcheck replay`, for reports.

use std::path::PathBuf;

use sibcheck_campaign::Shard;

use crate::{
    cases::{CaseFile, Judged},
    exit::{Exit, Failure},
};

/// The results of `sibcheck replay`.
#[derive(Debug, Default)]
pub struct Replayed {
    /// The cases that were judged.
    pub judged: Vec<(CaseFile, Judged)>,
    /// The cases that could not be judged, and why.
    pub unreadable: Vec<(PathBuf, Failure)>,
    /// Which part of the cases this is.
    pub shard: Shard,
}

impl Replayed {
    /// How the process should exit.
    pub fn exit(&self) -> Exit {
        let verdicts = self.judged.iter().map(|(_, judged)| {
            if judged.as_expected {
                Exit::Holds
            } else if judged.expected.is_none() {
                judged.outcome.into()
            } else {
                Exit::Violation
            }
        });
        let failures = self.unreadable.iter().map(|(_, failure)| failure.exit);
        verdicts.chain(failures).fold(Exit::Holds, Exit::and)
    }
}
