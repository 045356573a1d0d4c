//! The results of `sibcheck replay`, for reports.

use std::{collections::BTreeMap, path::PathBuf};

use sibcheck_campaign::Shard;
use sibcheck_libraries::ScriptFinding;

use crate::{
    NO_VIRTUAL_TIME,
    cases::{CaseFile, CaseVerdict},
    caveats::RANDOM_ADDRESSES,
    exit::{Exit, Failure},
};

/// The results of `sibcheck replay`.
#[derive(Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct ReplayResult {
    /// The cases that were checked.
    pub cases: Vec<(CaseFile, CaseVerdict)>,
    /// The cases that could not be checked, and why.
    pub unreadable: Vec<(PathBuf, Failure)>,
    /// The evidence for the cases that are scripts for a library.
    pub scripts: BTreeMap<PathBuf, ScriptFinding>,
    /// The runs of the plans among all cases.
    pub runs: BTreeMap<PathBuf, ReplayedRun>,
    /// Which part of the cases this is.
    pub shard: Shard,
    /// Whether a program ran in virtual time with random memory addresses.
    pub has_random_addresses: bool,
    /// Whether a plan for virtual time ran in real time, since this machine has no other.
    pub has_fallen_back: bool,
    /// Whether a plan has passed after a single run in real time.
    pub has_passed_in_real_time: bool,
    /// Whether a plan that was saved under other rules has not failed, nor have its variations.
    pub has_passed_under_other_rules: bool,
}

/// What a report says of the run of a plan, besides its verdict.
#[derive(Debug, Default)]
pub struct ReplayedRun {
    /// The folder in which it was saved, if it was.
    pub saved: Option<PathBuf>,
    /// Notes, each of which may have several lines.
    pub notes: Vec<String>,
    /// Its timeline, if that is to be printed.
    pub timeline: String,
}

impl ReplayResult {
    /// Why the verdicts may be weaker than they seem.
    pub fn caveats(&self) -> Vec<&'static str> {
        let mut caveats = Vec::new();
        if self.has_fallen_back {
            caveats.push(NO_VIRTUAL_TIME);
        } else if self.has_passed_in_real_time {
            caveats.push("a plan passed once in real time, where runs differ; `sibcheck keep` makes it a case that is run several times");
        } else if self.has_random_addresses {
            caveats.push(RANDOM_ADDRESSES);
        }
        if self.has_passed_under_other_rules {
            caveats.push("a plan was saved under other rules of virtual time, so it may miss its bug; its variations ran too, and none failed");
        }
        caveats
    }

    /// How the process should exit.
    pub fn exit(&self) -> Exit {
        let verdicts = self
            .cases
            .iter()
            .map(|(_, result)| result.standing().into());
        let failures = self.unreadable.iter().map(|(_, failure)| failure.exit);
        verdicts.chain(failures).fold(Exit::Holds, Exit::and)
    }
}
