//! Diagnoses missing and invalid responses.

use std::{collections::BTreeSet, sync::atomic::Ordering};

use serde_json::{Map, Value as Json};
use sibcheck_base::{outside::Outside, sorting::Gather as _};
use sibcheck_checkers::{Object, history::Operation};

use super::{Deviation, External, FailureKind, confinement, deviations, member::Member};

/// The remedy for a silent node.
const EXPECTATION: &str = "it should answer every request";

/// A node that lets so many requests in a row time out without any fault, while it makes so many requests to services, is in
/// a retry loop. Its run would take minutes.
const LIVELOCK: (u32, u32) = (2, 1_000);

impl External {
    /// Records the failure of a node whose response to a request cannot be decoded, and `why`.
    pub(super) fn fail_response(
        &mut self,
        node: u32,
        request: u32,
        body: &Map<String, Json>,
        why: &str,
    ) {
        let kind_of = |request: &u32| self.requests[request].kind.as_str();
        let kind = kind_of(&request);
        let response_kind = body.get("type").and_then(Json::as_str);
        let response_kind = response_kind.and_then(|name| name.strip_suffix("_ok"));
        let other = self
            .requests
            .keys()
            .map(kind_of)
            .find(|other| Some(*other) == response_kind);
        let (kind, excerpt) = (
            Outside(kind),
            deviations::excerpt(&Json::Object(body.clone()).to_string()),
        );
        let (what, remedy) = match other.filter(|other| *other != kind.0) {
            Some(other) => (
                format!("its response to {kind} belongs to another request, a {}\n  {excerpt}", Outside(other)),
                "pair each result with the request that caused it, also after a retry or a change of leader".to_owned(),
            ),
            None => (
                format!("its response to {kind} is invalid: {why}\n  {excerpt}"),
                format!("it should answer as the dialect {} does; is --dialect right?", self.program.dialect),
            ),
        };
        self.fail(FailureKind::Output, node, &what, &remedy);
    }

    /// Records that a request to this node has timed out.
    pub(super) fn record_timeout(&mut self, request: u32, node: u32) {
        let sent = self.requests.get(&request);
        if self.failure.is_some() || sent.is_none_or(|sent| sent.answered) {
            return;
        }
        let process = self.members[node as usize].process.as_ref();
        self.failure = process.and_then(confinement::check_silence);
        self.members[node as usize].unanswered += 1;
        let name = &self.names[node as usize];
        // A node may be unable to respond if it is partitioned or waits for a delayed message.
        if self.expectations.timely_responses {
            self.tolerated.record(Deviation::Silence, || {
                let sent = &self.requests[&request];
                let client = self.client_name(sent.client);
                format!("{name}, msg_id {} of {client}", sent.msg_id)
            });
        }
        let Member {
            unanswered,
            service_requests,
            ..
        } = self.members[node as usize];
        if self.expectations.timely_responses
            && unanswered >= LIVELOCK.0
            && service_requests >= LIVELOCK.1
        {
            let what = format!(
                "livelock: without any fault it has made {service_requests} requests to services, and answered no client meanwhile"
            );
            return self.fail(FailureKind::Silence, node, &what, &self.livelock_remedy());
        }
        // A store without a quorum may have to stay silent; its final reads are checked in any case.
        let never_responded = !self.tolerated.has_responded.load(Ordering::Relaxed);
        let unanswered: u32 = self.members.iter().map(|member| member.unanswered).sum();
        if never_responded
            && self
                .expectations
                .max_unanswered
                .is_some_and(|max| unanswered >= max)
        {
            // Competing proposers may starve each other. The final reads come one at a time, and show whether the nodes
            // can respond.
            if self.expectations.needs_consensus && !self.sent.is_empty() {
                return self.storm.stop_clients();
            }
            let what = format!("none of its first {unanswered} requests was answered");
            self.fail_unresponsive(FailureKind::Mute, node, &what, EXPECTATION);
        }
    }

    /// The remedy for a livelock. It names the most frequent type of message between nodes, if there was at least one such
    /// message for every two requests to services.
    fn livelock_remedy(&self) -> String {
        let members = self.members.iter();
        let requests: u64 = members.map(|each| u64::from(each.service_requests)).sum();
        match self.most_frequent_type() {
            Some((kind, count)) if 2 * count >= requests => format!(
                "the nodes have sent each other {count} messages of type {}; look for a chain of them that has no end",
                Outside(kind)
            ),
            _ => "look for a retry that cannot succeed, such as a compare-and-set that keeps its old value".to_owned(),
        }
    }

    /// Describes the first delivered request without a response. Types that never got one are left out: a node may ignore what
    /// it does not support.
    pub(super) fn first_unanswered(&self, counts: &dyn Fn(u32) -> bool) -> Option<String> {
        let answered = self.requests.values().filter(|sent| sent.answered);
        let supported: BTreeSet<&str> = answered.map(|sent| sent.kind.as_str()).gather();
        let (_, sent) = self.requests.iter().find(|(id, sent)| {
            sent.node.is_some()
                && !sent.answered
                && supported.contains(sent.kind.as_str())
                && counts(**id)
        })?;
        Some(format!(
            "{} never responded to the request {} (msg_id {} of {})",
            self.names[sent.node? as usize],
            sent.kind.as_str(),
            sent.msg_id,
            self.client_name(sent.client)
        ))
    }

    /// Fails when a node responded to none of its final reads, although all faults had ended: such a run could hide
    /// anything. The final reads are the operations from `first` on.
    ///
    /// Nodes that need consensus to respond and have no timers are exempt if there were faults: nothing makes them
    /// retransmit a lost message, and their earlier responses can be checked without final reads.
    pub fn check_final_reads<A: Object>(&mut self, operations: &[Operation<A>], first: usize) {
        for node in 0..u32::try_from(self.names.len()).unwrap_or(u32::MAX) {
            let mut final_reads = (0..)
                .zip(operations)
                .skip(first)
                .filter(|(_, operation)| operation.node == node)
                .filter_map(|(op, _)| self.requests.get(&op))
                .peekable();
            if final_reads.peek().is_some()
                && final_reads.all(|sent| !sent.answered && sent.node.is_some())
                && self.failure.is_none()
            {
                if self.expectations.needs_consensus
                    && self.expectations.max_unanswered.is_none()
                    && self.time.is_lockstep()
                {
                    let name = &self.names[node as usize];
                    let stuck = || format!("{name} after a fault, since it has no timers");
                    self.tolerated.record(Deviation::Silence, stuck);
                    continue;
                }
                let what = "it answered no read after all faults had healed";
                self.fail_unresponsive(FailureKind::Silence, node, what, EXPECTATION);
            }
        }
    }
}
