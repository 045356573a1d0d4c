//! Gives nodes more time when a response is late or their final reads differ.

use std::{sync::atomic::Ordering, time::Duration};

use sibcheck_base::time::nanos;
use sibcheck_process::{Process, await_any, now};
use sibcheck_simulator::{
    nodes::{Grace, Output},
    simulation::Nanos,
    workloads::Workload,
};

use super::{External, Wire, lull::Lull, member};

/// The maximum number of gossip rounds for nodes to converge.
const MOST_ROUNDS: u32 = 20;

/// How long a round of simultaneous gossip takes. A round is over when all nodes have been silent for this
/// long, or have been sending messages for twice as long.
const ROUND: Duration = Duration::from_millis(200);

/// After this many consecutive unanswered requests, a node gets only a tenth of the real time to answer.
const IN_VAIN: u32 = 10;

impl<W: Workload> External<'_, W> {
    /// In lockstep, lets real time pass for a node that has not answered, and returns its output. Once that has failed and
    /// never helped, hardly any time passes.
    pub(super) fn wait_for_response(&mut self, request: u32) -> Vec<(u32, Output<Wire>)> {
        let mut all = Vec::new();
        if let Some(asked) = self.asked.get_mut(&request)
            && !asked.answered
            && !asked.waited
            && let Some(node) = asked.node
        {
            asked.waited = true;
            if self.time.simulated().is_some() {
                // The node is idle, so only a later event can make it answer.
                self.note_silence(request, node);
                return all;
            }
            let patience = self.program.patience;
            let fair = self.members[node as usize].in_vain < IN_VAIN;
            let patience = match (self.tolerated.waiting_is_useless(), fair) {
                (true, _) => patience / 100,
                (false, true) => patience,
                (false, false) => patience / 10,
            };
            if self.let_time_pass(node, patience, &mut all) {
                self.tolerated.note_wait(!all.is_empty());
            }
            self.note_silence(request, node);
        }
        all
    }

    /// Lets the nodes' timers run. `changed` tells whether the last round changed the final reads.
    pub(super) fn wait_for_gossip(&mut self, changed: bool) -> Option<Grace<Wire>> {
        if let Some(time) = self.time.simulated_mut() {
            let mut processes = member::processes(&self.members);
            let acts = processes.any(|process| process.due().is_some());
            return (acts && time.goes_on(changed, self.hurried)).then(|| Grace {
                outputs: Vec::new(),
                settle: Nanos::ZERO,
            });
        }
        if changed {
            self.lull = Lull::default();
        }
        let patience = self.program.timer_patience;
        let no_timers = !self.time.is_real() && self.tolerated.no_timers.load(Ordering::Relaxed);
        let over = self.lull.is_over(self.names.len(), patience, self.hurried);
        if self.rounds >= MOST_ROUNDS || over || no_timers {
            return None;
        }
        self.rounds += 1;
        let mut outputs = Vec::new();
        if self.time.is_real() {
            // In total as long as the rounds below.
            let settle = patience / 2;
            self.lull.add(settle, []);
            let settle = Nanos(nanos(settle));
            return Some(Grace { outputs, settle });
        }
        let began = now();
        let mut talk = None;
        let mut may_act;
        loop {
            let before = outputs.len();
            may_act = false;
            for node in 0..u32::try_from(self.members.len()).unwrap_or(u32::MAX) {
                may_act |= self.let_time_pass(node, Duration::ZERO, &mut outputs);
            }
            let moment = now();
            if outputs.len() > before {
                talk = Some((talk.map_or(moment, |(first, _)| first), moment));
            }
            let round = talk.is_some_and(|(first, latest)| {
                moment - latest >= ROUND || moment - first >= ROUND * 2
            });
            if round || !may_act || moment - began >= patience || self.failure.is_some() {
                break;
            }
            let awaited: Vec<&Process> = member::processes(&self.members).collect();
            await_any(&awaited, ROUND / 2);
        }
        if outputs.is_empty() {
            // Where no time was let pass, there may still be timers that are set on occasion.
            self.tolerated
                .no_timers
                .fetch_or(may_act, Ordering::Relaxed);
            return None;
        }
        let talkers = outputs.iter().map(|(node, _)| *node);
        self.lull.add(now() - began, talkers);
        let settle = Nanos::ZERO;
        Some(Grace { outputs, settle })
    }
}
