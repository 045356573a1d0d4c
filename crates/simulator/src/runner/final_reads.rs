//! Ends a run: lets the healed cluster settle, and repeats the final reads for as long as more time may help.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use sibcheck_checkers::{Claim, history::Status};

use super::{Alarm, FailedWait, RunStage, Runner, WaitEnd, Work, index};
use crate::{
    nodes::{Grace, Nodes, Output, WaitLimits},
    plans::Time,
    simulation::{FaultKind, Nanos},
    workloads::{Clients, ReplicaObserver, Workload, WorkloadName},
};

/// The minimum time that programs get to converge after the end of all faults, as in Maelstrom.
const MIN_CONVERGENCE_TIME: Nanos = Nanos::from_millis(10_000);

/// A cluster that responds to nothing gets at least this many settling times to come back.
const SILENT_SETTLING_TIMES: u64 = 5;

/// The state of the latest round of final reads.
#[derive(Default)]
pub(super) struct Round {
    /// Whether it has begun, and no node has responded since.
    pub(super) is_silent: bool,
    /// Whether its reads no longer wait for each other.
    pub(super) overlaps: bool,
    /// The number of clients that share the keys at each node.
    pub(super) lanes: usize,
    /// The reads at each node in it, and in the silent rounds just before it.
    reads: u32,
    /// The nodes that have responded in it.
    responders: BTreeSet<u32>,
}

impl Round {
    /// Notes that a node has responded to a client.
    pub(super) fn note_response(&mut self, node: u32) {
        self.is_silent = false;
        if self.reads > 0 {
            self.responders.insert(node);
        }
    }
}

/// The results of the final reads of one key by node, `None` for a read that failed.
type Reads = BTreeMap<u32, Option<String>>;

/// The results of the latest final reads of each key.
#[derive(Default, PartialEq)]
pub(super) struct FinalReadResults(BTreeMap<u32, Reads>);

impl FinalReadResults {
    /// Whether every read succeeded.
    fn are_complete(&self) -> bool {
        self.0.values().flat_map(Reads::values).all(Option::is_some)
    }

    /// Whether every read succeeded, and all nodes returned the same value for each key.
    pub(super) fn agree(&self) -> bool {
        self.differing_keys().next().is_none()
    }

    /// The keys for which a read failed, or two nodes returned different values.
    pub(super) fn differing_keys(&self) -> impl Iterator<Item = u32> {
        let differs = |reads: &Reads| {
            reads
                .values()
                .any(|value| value.is_none() || Some(value) != reads.values().next())
        };
        self.0
            .iter()
            .filter(move |(_, reads)| differs(reads))
            .map(|(key, _)| *key)
    }
}

impl<W: Workload, N: Nodes> Runner<'_, W, N> {
    /// When the faults of servers end, if they outlast the operations. If they ended with the last one, TCP would still deliver
    /// what that has sent.
    pub(super) fn end_of_server_faults(&mut self) -> Option<Nanos> {
        if !self.cluster.capabilities.has_relayed_sockets() || self.can_end_early() {
            return None;
        }
        let faults = self
            .plan
            .faults
            .iter()
            .filter(|fault| fault.what != FaultKind::Reorder);
        faults
            .map(|fault| fault.end_ns)
            .max()
            .filter(|end| *end > self.cluster.simulation.now())
    }

    /// Continues after the last planned operation.
    pub(super) fn begin_settling(&mut self) {
        if self.can_end_early() {
            return self.end_without_final_reads();
        }
        let mut span = self.plan.settle_ns;
        if self.has_single_round() {
            span = span + self.time_to_converge();
        }
        // The run that this one repeats has had a local network after its first final reads.
        if self.quiet_period.is_some() && self.cluster.capabilities.long_wait.is_some() {
            self.cluster.simulation.speed_up();
        }
        self.settle(span.max(self.quiet_period.unwrap_or_default()));
    }

    fn end_without_final_reads(&mut self) {
        self.demote_final_reads();
        self.first_final_read = self.history.operations.len();
        self.stage = RunStage::Done;
    }

    pub(super) fn begin_final_reads(&mut self) {
        // In lockstep, simulated time does not fire timers. If the nodes have any, the period was no test of them.
        if self.quiet_period.is_some()
            && self.plan.time == Time::Lockstep
            && let Some(grace) = self.await_timers(false)
        {
            self.quiet_period = None;
            return self.settle_again(grace);
        }
        if self.prolong_quiet_wait() {
            return;
        }
        self.stage = RunStage::FinalReads;
        self.wait.begin_reads(self.mark());
        self.was_quiescent = if self.reads_once() {
            // Flushing buffered updates to a service just after the last request does not indicate a polling
            // timer.
            let active_span = self.cluster.last_output.since(self.healed);
            active_span
                < self
                    .cluster
                    .simulation
                    .now()
                    .since(self.cluster.last_output)
        } else {
            // Servers may be silent for minutes before their anti-entropy.
            !self.cluster.capabilities.has_relayed_sockets()
                && self.cluster.simulation.traffic().sent == self.sent_before_settling
        };
        let keys: VecDeque<u32> = if let Some(keys) = self.keys_to_repeat() {
            keys.into_iter().collect()
        } else {
            self.first_final_read = self.history.operations.len();
            (0..self.keys_in_use()).collect()
        };
        self.clients.clear();
        self.round = Round {
            is_silent: !keys.is_empty(),
            overlaps: false,
            lanes: self.final_read_lanes().min(keys.len()).max(1),
            reads: index(keys.len())
                + if self.round.is_silent {
                    self.round.reads
                } else {
                    0
                },
            responders: BTreeSet::new(),
        };
        for node in 0..self.plan.nodes {
            if self.internal.has_given_up(node) {
                continue;
            }
            for lane in 0..self.round.lanes {
                let own = keys.iter().skip(lane).step_by(self.round.lanes);
                let keys = own.copied().collect();
                self.add_client(Work::FinalReads { node, keys });
            }
        }
        self.begin_stage();
    }

    /// If a single round of final reads decides, makes the next pause of the long wait before it. Returns false if there is none.
    fn prolong_quiet_wait(&mut self) -> bool {
        let is_first = self.previous_results.is_none() && self.has_single_round();
        let Some(mut limits) = self.wait_limits().filter(|_| is_first) else {
            return false;
        };
        if !limits.is_quiet {
            limits.longest = Nanos::ZERO;
        }
        self.has_lagged = limits.is_quiet;
        let Ok(pause) = self.wait.next_pause(limits, self.mark()) else {
            return false;
        };
        if limits.is_quiet {
            self.announce_long_wait();
        }
        self.cluster.simulation.speed_up();
        self.settle(pause);
        true
    }

    /// If the first read of a round times out in virtual time, sends all others within one more timeout. They are spread over it,
    /// so that they do not block each other.
    pub(super) fn overlap_silent_reads(&mut self) {
        if self.stage != RunStage::FinalReads
            || !self.round.is_silent
            || !self.cluster.capabilities.fault_rules.in_virtual_time
            || std::mem::replace(&mut self.round.overlaps, true)
        {
            return;
        }
        let mut reads = Vec::new();
        for client in &mut self.clients {
            if let Work::FinalReads { node, keys } = &mut client.work {
                reads.extend(keys.drain(..).map(|key| (*node, key)));
            }
        }
        let waiting = self
            .clients
            .iter()
            .filter(|client| client.pending.is_some());
        self.active_clients = waiting.count() + reads.len();
        let interval = Nanos(self.timeout().0 / reads.len().max(1) as u64);
        for (number, (node, key)) in (0..).zip(reads) {
            let client = index(self.clients.len());
            let at = self.cluster.simulation.now() + interval.times(number);
            self.add_client(Work::FinalReads {
                node,
                keys: [key].into(),
            });
            self.cluster
                .simulation
                .set_alarm(at, Alarm::Invoke(client).pack());
        }
    }

    /// Whether no node has responded to two final reads or more, although each has had time to back off for as long as the faults lasted.
    /// Servers may take minutes.
    pub(super) fn is_hung(&self) -> bool {
        let backoff = self
            .plan
            .end_of_faults()
            .unwrap_or_default()
            .min(self.healed)
            .times(2);
        let silence_timeout = backoff.max(self.plan.settle_ns.times(SILENT_SETTLING_TIMES));
        self.round.is_silent
            && self.round.overlaps
            && self.round.reads > 1
            && !self.cluster.capabilities.has_relayed_sockets()
            && self.cluster.simulation.now() >= self.healed + silence_timeout
    }

    /// Ends the run if all nodes returned the same values, or if more time would not help. Otherwise repeats the final
    /// reads.
    pub(super) fn end_final_reads(&mut self) {
        if self.lacks_damaged_node() {
            return self.end_without_final_reads();
        }
        if self.cluster.nodes.processes().is_none() {
            self.stage = RunStage::Done;
            if self.plan.has_backlog() {
                let results = self.final_read_results();
                if let Some(pause) = self.pause_to_catch_up(&results) {
                    self.read_again_after(pause, results);
                }
            }
            return;
        }
        let results = self.final_read_results();
        if self.is_hung() || self.wait.has_paused && !self.has_single_round() {
            return self.end_or_wait_longer(results);
        }
        let is_decisive = if self.reads_once() {
            self.was_quiescent
        } else {
            self.quiet_period.is_some()
        };
        if is_decisive && results.are_complete() {
            return self.end_or_wait_longer(results);
        }
        let simulated = !self.cluster.capabilities.in_real_time;
        let may_lag = simulated && self.plan.claim != Claim::Linearizable;
        // Maelstrom gives the nodes of a set or a counter its wait even if they agree.
        let is_owed_time = may_lag
            && self.previous_results.is_none()
            && self.plan.workload() == WorkloadName::Collections;
        if results.agree() && !(is_owed_time && self.lags()) {
            return self.end_or_wait_longer(results);
        }
        // After a long run, waiting for convergence takes even longer.
        let is_long = may_lag && self.time_limit().is_some();
        if self.can_end_early() || is_long && self.detect_safety_violation() {
            return self.end_without_final_reads();
        }
        if !results.are_complete() || self.cluster.capabilities.long_wait.is_some() {
            // The links may be slower than the store's own timeouts.
            self.cluster.simulation.speed_up();
        }
        let grace = match &self.previous_results {
            // The reads may have started a read repair, and updates may still be in flight, so read once more.
            None => Some(Grace {
                outputs: Vec::new(),
                settle: if may_lag {
                    self.time_to_converge()
                } else {
                    Nanos::ZERO
                },
            }),
            // The nodes have sent nothing meanwhile, so only a long wait can help.
            Some(_) if may_lag && self.was_quiescent && self.plan.time == Time::Virtual => None,
            Some(before) => self.await_timers(*before != results),
        };
        if grace.is_none() && !self.may_have_missed_timers() {
            return self.end_or_wait_longer(results);
        }
        self.previous_results = Some(results);
        if let Some(grace) = grace {
            return self.settle_again(grace);
        }
        self.demote_repeated_reads();
        self.settle(self.plan.settle_ns);
        self.between_before_settling = None;
    }

    /// Ends the run after the usual wait, unless the [long wait](super::long_wait) has another pause for it.
    fn end_or_wait_longer(&mut self, results: FinalReadResults) {
        self.stage = RunStage::Done;
        let Some(mut limits) = self.wait_limits() else {
            return;
        };
        let span = self.cluster.simulation.now().since(self.healed);
        let would_accuse = self.has_silent_node() || self.lags();
        if !would_accuse && std::mem::take(&mut self.has_lagged) {
            self.needed_wait = span;
        }
        if !would_accuse && results.are_complete() {
            return;
        }
        if !would_accuse {
            limits.longest = Nanos::ZERO;
        }
        let pause = match self.next_pause_between_reads(limits, results.are_complete()) {
            Err(failed) if !self.has_single_round() && !limits.is_declared => {
                self.pause_to_catch_up(&results).ok_or(failed)
            }
            pause => pause,
        };
        match pause {
            Ok(pause) => {
                self.has_lagged = would_accuse;
                if would_accuse {
                    self.announce_long_wait();
                }
                self.cluster.simulation.speed_up();
                self.read_again_after(pause, results);
            }
            Err(failed) => self.failed_wait = would_accuse.then_some(failed),
        }
    }

    /// Repeats the final reads that have had these results, after a pause.
    fn read_again_after(&mut self, pause: Nanos, results: FinalReadResults) {
        self.previous_results = Some(results);
        self.demote_repeated_reads();
        self.settle(pause);
    }

    /// The next pause of the long wait, unless further reads could hide what complete ones have shown.
    fn next_pause_between_reads(
        &mut self,
        limits: WaitLimits,
        are_complete: bool,
    ) -> Result<Nanos, FailedWait> {
        let pause = self.wait.next_pause(limits, self.mark())?;
        if self.has_single_round() && are_complete {
            return Err(FailedWait {
                span: self.cluster.simulation.now().since(self.healed),
                end: WaitEnd::SingleRound,
            });
        }
        Ok(pause)
    }

    /// Whether the final reads violate an invariant that lagging nodes can violate, too. Nodes may agree and still be behind.
    fn lags(&mut self) -> bool {
        if self.plan.claim == Claim::Linearizable {
            return false;
        }
        // Without its observations, a store that need not keep siblings would seem to drop them.
        let (mut history, channels) = (self.history.clone(), self.channels());
        self.client_state
            .attach_observations(&mut history, channels);
        let mut violated = self.client_state.violations(&history);
        violated.retain(|(invariant, _)| invariant.needs_convergence());
        self.lagging_keys = violated.iter().filter_map(|(_, key)| *key).collect();
        !violated.is_empty()
    }

    /// Whether a node has responded to none of its final reads.
    fn has_silent_node(&self) -> bool {
        let mut final_reads = self.history.operations[self.first_final_read..].iter();
        final_reads.any(|read| !self.round.responders.contains(&read.node))
    }

    /// Whether the first final reads are to decide.
    fn has_single_round(&self) -> bool {
        self.reads_once() || self.quiet_period.is_some()
    }

    /// Whether timers on the machine's clock may have sent their last messages during the final reads.
    fn may_have_missed_timers(&self) -> bool {
        self.plan.time == Time::Lockstep
            && self
                .between_before_settling
                .is_some_and(|before| self.cluster.simulation.traffic().between > before)
    }

    /// Whether there is only one round of final reads, because the nodes share state through services alone. Every
    /// request lets a stale service catch up, so a second round would hide what the first one observed. Such nodes get
    /// all their convergence time before the first: always in virtual time, and otherwise when a run is repeated for that.
    fn reads_once(&self) -> bool {
        (self.plan.time == Time::Virtual || self.quiet_period.is_some())
            && self.plan.claim != Claim::Linearizable
            && self.cluster.simulation.traffic().between == 0
            && self.nodes_used_services()
    }

    /// The time that nodes get to converge beyond the plan's settling time. A node that retries with exponential
    /// backoff may be silent for as long as the faults lasted.
    fn time_to_converge(&self) -> Nanos {
        let deadline = self.healed + self.longest_convergence();
        deadline.since(self.cluster.simulation.now() + self.plan.settle_ns)
    }

    /// The whole of that time.
    pub(super) fn longest_convergence(&self) -> Nanos {
        MIN_CONVERGENCE_TIME.max(self.healed.times(2))
    }

    fn settle(&mut self, span: Nanos) {
        self.stage = RunStage::Settling;
        self.sent_before_settling = self.cluster.simulation.traffic().sent;
        self.between_before_settling = Some(self.cluster.simulation.traffic().between);
        let settled = self.cluster.simulation.now() + span;
        self.cluster
            .simulation
            .set_alarm(settled, Alarm::Settled.pack());
    }

    /// Sends what the nodes' timers produced, lets the cluster settle, and repeats the final reads.
    fn settle_again(&mut self, grace: Grace<N::Message>) {
        self.demote_repeated_reads();
        self.send_all(grace.outputs);
        self.settle(self.plan.settle_ns + grace.settle);
    }

    /// Turns the last round of final reads into ordinary reads.
    pub(super) fn demote_final_reads(&mut self) {
        if self.stage == RunStage::FinalReads || self.previous_results.is_some() {
            self.client_state
                .demote_final_reads(&mut self.history.operations);
        }
    }

    /// The results of the last final reads. O(final reads).
    fn final_read_results(&self) -> FinalReadResults {
        let final_reads = self.history.operations[self.first_final_read..].iter();
        let mut all = FinalReadResults::default();
        for read in final_reads {
            let value = (read.status == Status::Ok)
                .then(|| self.client_state.final_read_result(&read.action));
            all.0.entry(read.key).or_default().insert(read.node, value);
        }
        all
    }

    /// See [`crate::nodes::Processes::await_timers`].
    fn await_timers(&mut self, changed: bool) -> Option<crate::nodes::Grace<N::Message>> {
        self.cluster.nodes.processes_mut()?.await_timers(changed)
    }

    fn send_all(&mut self, outputs: Vec<(u32, Output<N::Message>)>) {
        for (node, output) in outputs {
            self.cluster.out.push(output);
            self.flush(node);
        }
    }
}
