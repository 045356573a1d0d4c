//! Stops the clients of a [plan with a budget](crate::plans::Plan::budget) when the nodes cannot take more.
//!
//! Everything here is counted, and nothing is measured by a clock, so a seed fixes how far such a run goes.

use serde::{Deserialize, Serialize};

use super::{Runner, long_wait::BYTES_PER_EVENT};
use crate::{
    nodes::{Nodes, Usage},
    workloads::Workload,
};

/// The longest line that every program is expected to read. Maelstrom's Go library ends at 64 KiB.
const MAX_USUAL_LINE: u64 = 60_000;

/// A request is cheap if it causes at most so many messages and timers for each peer.
const EVENTS_PER_PEER: u64 = 3;

/// The same for servers, each of whose messages takes several packets.
const PACKETS_PER_PEER: u64 = 12;

/// A node in this process copies the state of so many requests in the time of one event.
const COPIES_PER_EVENT: u64 = 40;

/// The clients stop after so many timeouts in a row.
const MAX_TIMEOUTS: u32 = 40;

/// Why a run with a budget has not passed its whole plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LoadLimit {
    /// Requests had become expensive.
    Cost,
    /// Requests got no response.
    Timeouts,
    /// Messages might have become longer than the program reads.
    LineLength,
    /// A node died or fell silent after a line that was longer than any that the program has read. The run proves nothing.
    UnreadLine,
    /// The run has ended without a verdict, for another reason.
    NoVerdict,
    /// The search has ended before the run.
    NoTime,
}

impl Usage {
    /// Whether a program must read a line of this length: it is a usual one, or the program has read one as long.
    pub fn must_read(&self, length: u64) -> bool {
        length <= self.longest_read.max(MAX_USUAL_LINE)
    }

    /// Whether lines of twice the length so far might be too long for the program.
    const fn nears_line_limit(&self) -> bool {
        self.longest_read <= MAX_USUAL_LINE && 2 * self.longest_line > MAX_USUAL_LINE
    }
}

impl<W: Workload, N: Nodes> Runner<'_, W, N> {
    /// Whether the clients may begin no further step. Once that is so, it stays so.
    pub(super) fn is_over_budget(&mut self) -> bool {
        if self.load_limit.is_none() {
            self.load_limit = self
                .plan
                .budget
                .and_then(|budget| self.reached_limit(budget));
        }
        self.load_limit.is_some()
    }

    fn reached_limit(&self, budget: u64) -> Option<LoadLimit> {
        let usage = self.cluster.nodes.usage();
        let per_peer = if self.cluster.capabilities.has_relayed_sockets() {
            PACKETS_PER_PEER
        } else {
            EVENTS_PER_PEER
        };
        let peers = u64::from(self.plan.nodes.max(3) - 1);
        let requests = self.history.operations.len() as u64;
        // A request and its response are messages, too.
        let allowed = budget + (2 + per_peer * peers) * requests;
        let cost = self.cluster.simulation.traffic().sent
            + usage.timers
            + usage.peer_bytes / BYTES_PER_EVENT
            + usage.rewrites * requests / COPIES_PER_EVENT;
        if cost > allowed {
            Some(LoadLimit::Cost)
        } else if self.consecutive_timeouts >= MAX_TIMEOUTS {
            Some(LoadLimit::Timeouts)
        } else {
            usage.nears_line_limit().then_some(LoadLimit::LineLength)
        }
    }

    /// The number of keys that get final reads: all, or those up to the last one that the stopped clients have used.
    pub(super) fn keys_in_use(&self) -> u32 {
        if self.load_limit.is_none() {
            return super::index(self.plan.keys.len());
        }
        let begun = self
            .steps
            .iter()
            .map(|(client, step)| &self.plan.clients[*client][*step]);
        begun
            .flat_map(crate::plans::PlanStep::keys)
            .max()
            .map_or(1, |last| last + 1)
    }
}
