//! The timestamp oracle, which also hands out the ids of regions. It is part of the first region's state machine, so
//! each timestamp is a committed log entry, and no later leader hands it out again.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{
    api::Mode,
    operation::{OpOutcome, OracleOp, pairs},
};
use crate::raft::FIRST_GROUP;

/// With a planted bug, only the multiples of this survive a change of the leader.
const CHECKPOINT_INTERVAL: u64 = 1_000;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Oracle {
    /// The latest timestamp.
    last: u64,
    /// The number of region ids that were handed out.
    regions: u64,
    /// The interactive transactions from the safe point on, by their start timestamps.
    #[serde(with = "pairs")]
    begun: BTreeMap<u64, Mode>,
}

impl Oracle {
    pub(super) const fn last(&self) -> u64 {
        self.last
    }

    pub(super) fn size(&self) -> usize {
        self.begun.len()
    }

    pub(super) fn look_up(&self, start: u64) -> OpOutcome {
        OpOutcome::Begun(self.begun.get(&start).copied())
    }

    pub(super) fn apply(&mut self, op: OracleOp) -> OpOutcome {
        match op {
            OracleOp::Timestamp => self.last += 1,
            OracleOp::Reserve => {
                self.last += 2;
                return OpOutcome::Number(self.last - 1);
            }
            OracleOp::Begin(mode) => {
                self.last += 1;
                self.begun.insert(self.last, mode);
            }
            OracleOp::Advance(timestamp) => self.last = self.last.max(timestamp),
            OracleOp::LookUp(start) => return self.look_up(start),
            OracleOp::RegionId => {
                self.regions += 1;
                return OpOutcome::Number(FIRST_GROUP + self.regions);
            }
        }
        OpOutcome::Number(self.last)
    }

    pub(super) fn collect(&mut self, safe_point: u64) {
        self.begun = self.begun.split_off(&safe_point);
    }

    /// A planted bug: a new leader continues from the last checkpoint.
    pub(super) const fn fall_back(&mut self) {
        self.last -= self.last % CHECKPOINT_INTERVAL;
    }
}
