//! How much data the runs of a campaign have held without a finding.

use serde::{Deserialize, Serialize};
use sibcheck_checkers::history::Status;
use sibcheck_simulator::{plans::Plan, runner::LoadLimit};

use crate::CheckedRun;

/// The largest amounts that were acknowledged in any run that has passed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Volume {
    /// The keys that were written.
    pub keys: u64,
    /// The writes of a backlog.
    pub backlog: u64,
    /// The length of a text.
    pub value_bytes: u64,
    /// Why the longest backlog has ended before its plan did, if it has.
    pub backlog_limit: Option<LoadLimit>,
    /// Why a large value was not written or has not passed, if that happened.
    pub value_limit: Option<LoadLimit>,
}

impl Volume {
    /// That of one run without a finding. O(operations).
    pub(crate) fn of(plan: &Plan, run: &CheckedRun) -> Self {
        let mut volume = Self::default();
        let mut keys = vec![false; plan.keys.len()];
        let mut writes = 0;
        let steps = run.record.steps.iter().zip(run.operations());
        for ((client, step), operation) in steps {
            if run.has_unread_line() || !operation.is_write || operation.status != Status::Ok {
                continue;
            }
            let step = &plan.clients[*client][*step];
            writes += 1;
            keys[step.key as usize] = true;
            for value in step.act.values() {
                let length = plan.values[value as usize].as_str().map_or(0, str::len);
                volume.value_bytes = volume.value_bytes.max(length as u64);
            }
        }
        volume.keys = keys.iter().filter(|is_written| **is_written).count() as u64;
        if plan.has_backlog() {
            volume.backlog = writes;
            volume.backlog_limit = run.record.load_limit;
        } else if plan.is_scenario() {
            volume.value_limit = run.record.load_limit;
        }
        volume
    }

    /// Adds the volume of other runs.
    pub(crate) fn add(&mut self, other: Self) {
        let has_failed_backlog = other.backlog == 0 && other.backlog_limit.is_some();
        if other.backlog > self.backlog || has_failed_backlog {
            self.backlog_limit = other.backlog_limit;
        }
        self.keys = self.keys.max(other.keys);
        self.backlog = self.backlog.max(other.backlog);
        self.value_bytes = self.value_bytes.max(other.value_bytes);
        self.value_limit = self.value_limit.max(other.value_limit);
    }
}
