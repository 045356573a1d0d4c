//! Makes the final reads after a [backlog](crate::plans::Plan::has_backlog), which may take nodes long to work off.
//!
//! Several keys are read at a time. Only the keys whose reads differ or lag are read again, and the wait is doubled for as long as the nodes make progress.

use std::collections::BTreeSet;

use sibcheck_base::sorting::Gather as _;
use sibcheck_checkers::history::OpId;

use super::{Runner, final_reads::FinalReadResults};
use crate::{
    nodes::Nodes,
    simulation::Nanos,
    workloads::{Clients, Workload},
};

/// The number of final reads that a node gets at a time.
const LANES: usize = 32;

/// How often the wait of a program is doubled after its long wait.
const MAX_PAUSES: u32 = 6;

/// The same for nodes in this process, which have no long wait. Their first pauses need no progress, since a node may show
/// nothing of a transfer until it is complete.
const MAX_PAUSES_IN_PROCESS: u32 = 16;
const FREE_PAUSES_IN_PROCESS: u32 = 3;

impl<W: Workload, N: Nodes> Runner<'_, W, N> {
    /// How many final reads a node gets at a time. Transactions that go through a service may abort each other.
    pub(super) fn final_read_lanes(&self) -> usize {
        let contends = self.plan.transactions().is_some() && self.nodes_used_services();
        if self.plan.has_backlog() && !contends {
            LANES
        } else {
            1
        }
    }

    /// The keys of the next round of final reads, unless that has all of them.
    pub(super) fn keys_to_repeat(&self) -> Option<BTreeSet<u32>> {
        let results = self.previous_results.as_ref()?;
        if !self.plan.has_backlog() {
            return None;
        }
        let keys: BTreeSet<u32> = results
            .differing_keys()
            .chain(self.lagging_keys.iter().copied())
            .gather();
        // If none is known, any key may be the one that lags.
        (1..self.keys_in_use() as usize)
            .contains(&keys.len())
            .then_some(keys)
    }

    /// Turns the final reads that the next round repeats into ordinary reads.
    pub(super) fn demote_repeated_reads(&mut self) {
        let Some(keys) = self.keys_to_repeat() else {
            return self.demote_final_reads();
        };
        let operations = self.history.operations.iter_mut().enumerate();
        for (at, read) in operations.skip(self.first_final_read) {
            if keys.contains(&read.key) {
                self.client_state
                    .demote_final_read(OpId::new(at), &mut read.action);
            }
        }
    }

    /// A further pause, if the nodes still differ after a backlog, but less than in the round before.
    pub(super) fn pause_to_catch_up(&mut self, results: &FinalReadResults) -> Option<Nanos> {
        let (free_pauses, max_pauses) = match self.cluster.nodes.processes() {
            Some(_) => (0, MAX_PAUSES),
            None => (FREE_PAUSES_IN_PROCESS, MAX_PAUSES_IN_PROCESS),
        };
        if !self.plan.has_backlog() || results.agree() || self.catch_up_pauses >= max_pauses {
            return None;
        }
        let has_gained = |before: &FinalReadResults| {
            results.differing_keys().count() < before.differing_keys().count()
                || self.keys_in_use() == 1 && results != before
        };
        let is_free = self.catch_up_pauses < free_pauses;
        if !is_free && !self.previous_results.as_ref().is_none_or(has_gained) {
            return None;
        }
        self.catch_up_pauses += 1;
        Some(self.cluster.simulation.now().since(self.healed))
    }
}
