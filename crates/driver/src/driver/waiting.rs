//! Gives nodes more time when a response is late or their final reads differ.

use std::{sync::atomic::Ordering, time::Duration};

use sibcheck_base::time::nanos;
use sibcheck_checkers::collections::Model;
use sibcheck_process::{Process, await_any, now};
use sibcheck_simulator::{
    nodes::{Grace, Output},
    simulation::Nanos,
};

use super::{External, Packet, Transport, member, quiescence::Quiescence};

/// The maximum number of gossip rounds for nodes to converge.
const MAX_ROUNDS: u32 = 20;

/// How long a round of simultaneous gossip takes. A round is over when all nodes have been silent for this
/// long, or have been sending messages for twice as long.
const ROUND: Duration = Duration::from_millis(200);

/// After this many consecutive unanswered requests, a node's response timeout drops to a tenth.
const MAX_UNANSWERED: u32 = 10;

impl External {
    /// In lockstep, waits in real time for a node that has not responded, and returns its output. Once such a wait has
    /// failed and none has helped, the timeout is very short.
    pub(super) fn wait_for_response(&mut self, request: u32) -> Vec<(u32, Output<Packet>)> {
        let mut all = Vec::new();
        if let Some(sent) = self.requests.get_mut(&request)
            && !sent.answered
            && !sent.abandoned
            && let Some(node) = sent.node
        {
            sent.abandoned = true;
            if self.time.simulated().is_some() {
                // The node is idle, so only a later event can make it respond.
                self.record_timeout(request, node);
                return all;
            }
            let timeout = self.program.response_timeout;
            let is_responsive = self.members[node as usize].unanswered < MAX_UNANSWERED;
            // Real time is costly, so the wait is much shorter if no earlier wait has produced a response.
            let timeout = match (self.tolerated.waiting_is_useless(), is_responsive) {
                (true, _) => timeout / 100,
                (false, true) => timeout,
                (false, false) => timeout / 10,
            };
            if self.wait_real_time(node, timeout, &mut all) {
                self.tolerated.record_wait(!all.is_empty());
            }
            self.record_timeout(request, node);
        }
        all
    }

    /// Waits in real time until a node writes something, and returns that.
    pub(super) fn wait_for_any_output(&mut self, up_to: Nanos) -> Vec<(u32, Output<Packet>)> {
        let deadline = now() + Duration::from_nanos(up_to.0);
        let mut all = Vec::new();
        loop {
            self.collect(&mut all);
            let left = deadline.saturating_duration_since(now());
            if !all.is_empty() || left.is_zero() || self.failure.is_some() {
                return all;
            }
            let awaited: Vec<&Process> = member::processes(&self.members).collect();
            await_any(&awaited, left);
        }
    }

    /// Whether stable latencies would be wrong: the run is in lockstep, and a node may have timers on the machine's clock.
    pub(crate) fn detect_unseen_timers(&mut self) -> bool {
        self.time.is_lockstep()
            && self.program.dialect.model().is_some_and(Model::is_set)
            && (0..)
                .take(self.members.len())
                .any(|node| self.wait_real_time(node, Duration::ZERO, &mut Vec::new()))
    }

    /// Lets the nodes' timers run. `changed` tells whether the last round changed the final reads.
    pub(super) fn wait_for_gossip(&mut self, changed: bool) -> Option<Grace<Packet>> {
        let is_slow = self.time.is_real() || self.transport.is_relayed();
        if self.usage.needs_only_verdict && is_slow && self.expectations.fails_before_convergence {
            return None;
        }
        if let Some(sockets) = self.transport.relayed_mut() {
            return sockets.next_round();
        }
        if let Some(time) = self.time.simulated_mut() {
            let mut processes = member::processes(&self.members);
            let has_timers = processes.any(|process| process.due().is_some());
            return (has_timers && time.grant_round(changed, self.usage.needs_only_verdict)).then(
                || Grace {
                    outputs: Vec::new(),
                    settle: Nanos::ZERO,
                },
            );
        }
        if let Transport::Routed(network) = &mut self.transport {
            return network.next_round(self.members.iter().any(|member| member.starting.is_some()));
        }
        if changed {
            self.quiescence = Quiescence::default();
        }
        // In lockstep, the runner cannot wait for timers itself.
        let limits = self.long_wait.filter(|_| self.time.is_lockstep());
        let expected = limits.map_or_default(|limits| Duration::from(limits.expected));
        let owed = expected.saturating_sub(self.waited_for_timers);
        let timeout = self.program.timer_timeout.max(owed);
        let no_timers = !self.time.is_real() && self.tolerated.no_timers.load(Ordering::Relaxed);
        let is_quiescent =
            self.quiescence
                .is_reached(self.names.len(), timeout, self.usage.needs_only_verdict);
        if owed.is_zero() && (self.rounds >= MAX_ROUNDS || is_quiescent || no_timers) {
            return None;
        }
        self.rounds += 1;
        let mut outputs = Vec::new();
        if self.time.is_real() {
            // In total as long as the rounds below.
            let settle = timeout / 2;
            self.quiescence.add(settle, []);
            let settle = Nanos(nanos(settle));
            return Some(Grace { outputs, settle });
        }
        let began = now();
        let mut activity = None;
        let mut may_act;
        loop {
            let before = outputs.len();
            may_act = false;
            for node in 0..u32::try_from(self.members.len()).unwrap_or(u32::MAX) {
                may_act |= self.wait_real_time(node, Duration::ZERO, &mut outputs);
            }
            let moment = now();
            if outputs.len() > before {
                activity = Some((activity.map_or(moment, |(first, _)| first), moment));
            }
            let round_ended = activity.is_some_and(|(first, latest)| {
                moment - latest >= ROUND || moment - first >= ROUND * 2
            });
            if round_ended || !may_act || moment - began >= timeout || self.failure.is_some() {
                break;
            }
            let awaited: Vec<&Process> = member::processes(&self.members).collect();
            await_any(&awaited, ROUND / 2);
        }
        if may_act || !outputs.is_empty() {
            self.waited_for_timers += now() - began;
        }
        if outputs.is_empty() {
            // If no wait took place, the program may still have timers that it sets only occasionally.
            self.tolerated
                .no_timers
                .fetch_or(may_act, Ordering::Relaxed);
            return None;
        }
        let senders = outputs.iter().map(|(node, _)| *node);
        self.quiescence.add(now() - began, senders);
        let settle = Nanos::ZERO;
        Some(Grace { outputs, settle })
    }
}
