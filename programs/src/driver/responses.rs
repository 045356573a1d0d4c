//! Diagnoses responses that are missing or make no sense.

use std::sync::atomic::Ordering;

use serde_json::{Map, Value as Json};
use sibcheck_base::outside::Outside;
use sibcheck_checkers_core::history::Operation;
use sibcheck_simulator::workloads::{Codec as _, Workload};

use super::{Deviation, External, FailureKind, deviations};

/// The remedy for a silent node.
const DUTY: &str = "it should answer every request";

impl<W: Workload> External<'_, W> {
    /// Records the failure of a node whose response to a request cannot be understood, and `why`.
    pub(super) fn fail_response(
        &mut self,
        node: u32,
        request: u32,
        body: &Map<String, Json>,
        why: &str,
    ) {
        let kind_of = |request: &u32| self.speaker.kind(&self.asked[request].question);
        let kind = kind_of(&request);
        let answered = body.get("type").and_then(Json::as_str);
        let answered = answered.and_then(|answered| answered.strip_suffix("_ok"));
        let other = self
            .asked
            .keys()
            .map(kind_of)
            .find(|other| Some(*other) == answered);
        let (kind, shown) = (
            Outside(kind),
            deviations::cut(&Json::Object(body.clone()).to_string()),
        );
        let (what, remedy) = match other.filter(|other| *other != kind.0) {
            Some(other) => (
                format!("its answer to {kind} belongs to another request, a {}\n  {shown}", Outside(other)),
                "pair each result with the request that caused it, also after a retry or a change of leader".to_owned(),
            ),
            None => (
                format!("its answer to {kind} makes no sense: {why}\n  {shown}"),
                format!("it should answer as the dialect {} does; is --dialect right?", self.program.dialect),
            ),
        };
        self.fail(FailureKind::Output, node, &what, &remedy);
    }

    /// Notes that a client gave up waiting for this node's answer.
    pub(super) fn note_silence(&mut self, request: u32, node: u32) {
        let asked = self.asked.get(&request);
        if self.failure.is_some() || asked.is_none_or(|asked| asked.answered) {
            return;
        }
        self.members[node as usize].in_vain += 1;
        let name = &self.names[node as usize];
        // A node that is cut off may have no answer, nor one that waits for a late message.
        if self.demands.answers_in_time {
            self.tolerated.note(Deviation::Silence, || {
                let asked = &self.asked[&request];
                let client = self.client_name(asked.client);
                format!("{name}, msg_id {} of {client}", asked.number)
            });
        }
        // A store without a quorum may have to stay silent; its final reads are checked in any case.
        let never = !self.tolerated.answers.load(Ordering::Relaxed);
        let in_vain: u32 = self.members.iter().map(|member| member.in_vain).sum();
        if never && self.demands.mute_after.is_some_and(|most| in_vain >= most) {
            let what = format!("none of its first {in_vain} requests was answered");
            self.fail_mute(FailureKind::Mute, node, &what, DUTY);
        }
    }

    /// Fails when a node answered none of its final reads, although all faults had ended: such a run
    /// could hide anything. The final reads are the operations from `first` on.
    ///
    /// Nodes that agree before they answer, and have no timers, are excused if there were faults: nothing makes them
    /// send a lost message again, and what they answered before can be judged without final reads.
    pub fn check_final_reads(&mut self, operations: &[Operation<W::Object>], first: usize) {
        for node in 0..u32::try_from(self.names.len()).unwrap_or(u32::MAX) {
            let mut final_reads = (0..)
                .zip(operations)
                .skip(first)
                .filter(|(_, operation)| operation.node == node)
                .filter_map(|(op, _)| self.asked.get(&op))
                .peekable();
            if final_reads.peek().is_some()
                && final_reads.all(|asked| !asked.answered && asked.node.is_some())
                && self.failure.is_none()
            {
                if W::AGREES_FIRST && self.demands.mute_after.is_none() && self.time.is_lockstep() {
                    let name = &self.names[node as usize];
                    let stuck = || format!("{name} after a fault, since it has no timers");
                    self.tolerated.note(Deviation::Silence, stuck);
                    continue;
                }
                let what = "it answered no read after all faults had healed";
                self.fail_mute(FailureKind::Silence, node, what, DUTY);
            }
        }
    }
}
