//! Runs in which each node has a network namespace: faults act on its routes and on all its processes.

use std::{
    io,
    time::{Duration, Instant},
};

use sibcheck_process::{Namespaces, now};
use sibcheck_simulator::{
    nodes::Grace,
    plans::Plan,
    simulation::{Nanos, Packets},
};

use super::{
    super::{External, Packet},
    Transport,
};

/// How often packets are counted, besides whenever a fault begins or ends.
const COUNT_INTERVAL: Duration = Duration::from_millis(100);

/// How long final reads are repeated at least while they differ or fail. TCP alone may stay silent for as long as a link was
/// cut.
const MIN_CONVERGENCE_TIMEOUT: Duration = Duration::from_secs(30);

/// The same as a multiple of a plan's time to settle, which grows with the failover time.
const SETTLE_TIMES: u64 = 30;

/// The pause between two rounds of final reads.
const ROUND: Nanos = Nanos::from_millis(500);

/// The namespaces of a run, and the state of their links. Links are at the index sender × nodes + receiver.
pub(in crate::driver) struct RoutedNetwork {
    pub(in crate::driver) namespaces: Namespaces,
    cut: Vec<bool>,
    packets_sent: Vec<u64>,
    counted_at: Option<Instant>,
    convergence_timeout: Duration,
    /// When the final reads first differed.
    diverged_at: Option<Instant>,
}

impl RoutedNetwork {
    pub(super) fn new(namespaces: Namespaces, plan: &Plan) -> Self {
        let settle_times = Duration::from_nanos(plan.settle_ns.times(SETTLE_TIMES).0);
        let links = (plan.nodes as usize).pow(2);
        Self {
            namespaces,
            cut: vec![false; links],
            packets_sent: vec![0; links],
            counted_at: None,
            convergence_timeout: MIN_CONVERGENCE_TIMEOUT.max(settle_times),
            diverged_at: None,
        }
    }

    /// The time until the next round of final reads; `None` when the nodes have had enough.
    pub(in crate::driver) fn next_round(&mut self, is_restarting: bool) -> Option<Grace<Packet>> {
        if is_restarting {
            self.diverged_at = None;
        }
        let diverged_at = *self.diverged_at.get_or_insert_with(now);
        (now() - diverged_at < self.convergence_timeout).then(|| Grace {
            outputs: Vec::new(),
            settle: ROUND,
        })
    }
}

impl External {
    /// Acts on the run's network, if it has one. An error ends the run.
    pub(in crate::driver) fn with_network<T>(
        &mut self,
        action: impl FnOnce(&mut RoutedNetwork) -> io::Result<T>,
    ) -> Option<T> {
        let Transport::Routed(network) = &mut self.transport else {
            return None;
        };
        let result = action(network);
        result.map_err(|error| self.fail_network(&error)).ok()
    }

    /// Every directed link, in the order of its index.
    fn links(&self) -> impl Iterator<Item = (u32, u32)> + use<> {
        let nodes = u32::try_from(self.names.len()).unwrap_or(0);
        (0..nodes).flat_map(move |from| (0..nodes).map(move |to| (from, to)))
    }

    /// Changes the routes of the links that were cut or healed since the last call.
    pub(in crate::driver) fn update_routes(&mut self, is_cut: &dyn Fn(u32, u32) -> bool) {
        let links = self.links();
        self.with_network(|network| {
            for ((from, to), was_cut) in links.zip(&mut network.cut) {
                if from != to && is_cut(from, to) != *was_cut {
                    *was_cut = !*was_cut;
                    network.namespaces.set_cut(from, to, *was_cut)?;
                }
            }
            Ok(())
        });
    }

    /// Returns the packets since the last count, if `is_urgent` or the next count is due.
    pub(in crate::driver) fn count_packets(&mut self, is_urgent: bool) -> Vec<Packets> {
        let links = self.links();
        let packets = self.with_network(|network| {
            let is_recent = |at: Instant| now() - at < COUNT_INTERVAL;
            if !is_urgent && network.counted_at.is_some_and(is_recent) {
                return Ok(Vec::new());
            }
            network.counted_at = Some(now());
            let sent = network.namespaces.packets_sent()?;
            let before = std::mem::replace(&mut network.packets_sent, sent);
            let counts = network.packets_sent.iter().zip(before);
            let counts = counts.map(|(sent, before)| sent.saturating_sub(before));
            let used = links.zip(counts).filter(|(_, count)| *count > 0);
            Ok(used
                .map(|((from, to), count)| Packets::new(from, to, count))
                .collect())
        });
        packets.unwrap_or_default()
    }
}
