//! Sends the requests of a probe, and awaits their responses.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use serde_json::Value as Json;
use sibcheck_simulator::simulation::Address;

use super::ProbeCluster;
use crate::driver::{
    Packet, clients::Envelope, confinement, probes::error::ProbeError, routing::Body,
};

/// The requests of a probe cluster.
#[derive(Default)]
pub(super) struct Requests {
    /// Their number, which is the id of the last one.
    count: u32,
    /// All clients count their `msg_id` together, so that it identifies a response without an envelope.
    last_msg_id: u64,
    /// The responses that have not been taken, by the id of their request.
    responses: BTreeMap<u32, Body>,
}

impl ProbeCluster {
    /// Whether it has had any request.
    pub(in crate::driver::probes) const fn has_requests(&self) -> bool {
        self.requests.count > 0
    }

    /// Makes the next request reuse the `msg_id` of the last one.
    pub(in crate::driver::probes) const fn reuse_message_id(&mut self) {
        self.requests.last_msg_id = self.requests.last_msg_id.saturating_sub(1);
    }

    /// Sends a request from the client at one position to the node at another, and returns its id.
    pub(in crate::driver::probes) fn send(&mut self, client: u32, node: usize, body: &Body) -> u32 {
        self.requests.count += 1;
        self.requests.last_msg_id += 1;
        let envelope = Envelope {
            id: self.requests.count,
            client,
            client_name: &format!("c{}", client + 1),
            msg_id: self.requests.last_msg_id,
            node: u32::try_from(node).unwrap_or(u32::MAX),
            kind: body.get("type").and_then(Json::as_str).unwrap_or_default(),
        };
        let message = self.cluster.nodes.add_request(&envelope, body.clone());
        let (from, to) = (Address::Client(client), Address::Node(envelope.node));
        self.cluster.simulation.send(from, to, message);
        envelope.id
    }

    /// Keeps the response in a message that has reached a client.
    pub(super) fn receive(&mut self, client: u32, message: Packet) {
        let Some(response) = self.cluster.nodes.take_response(client, message) else {
            return;
        };
        let mut body = Arc::unwrap_or_clone(response.body);
        // A run takes a response without a type for that of its request.
        let kind = body.entry("type").or_insert(Json::Null);
        if kind.as_str().is_none_or(str::is_empty) {
            *kind = format!("{}_ok", self.nodes().requests[&response.request].kind).into();
        }
        self.requests.responses.insert(response.request, body);
    }

    /// Whether the response to a request has arrived, and has not been taken.
    pub(in crate::driver::probes) fn has_response(&self, request: u32) -> bool {
        self.requests.responses.contains_key(&request)
    }

    /// Takes the body of the response to a request, if that has arrived.
    pub(in crate::driver::probes) fn take_response(&mut self, request: u32) -> Option<Body> {
        self.requests.responses.remove(&request)
    }

    /// Runs the cluster until so many of these requests have a response, or for `timeout`. Later responses are still kept.
    pub(in crate::driver::probes) fn await_responses(
        &mut self,
        requests: &[u32],
        count: usize,
        timeout: Duration,
    ) -> Result<(), ProbeError> {
        let is_done = |cluster: &Self| {
            let answered = requests.iter().filter(|id| cluster.has_response(**id));
            answered.count() >= count
        };
        self.wait(timeout, is_done)?;
        for request in requests {
            self.cluster.nodes.abandon_request(*request);
        }
        let mut silent = self.processes().filter(|_| !is_done(self));
        let refused = silent.find_map(confinement::check_silence);
        refused.map_or(Ok(()), |failure| Err(ProbeError::Failed(failure)))
    }

    /// Sends a request to a node. Returns the body of its response; `None` after the timeout.
    pub(in crate::driver::probes) fn request(
        &mut self,
        node: usize,
        body: &Body,
    ) -> Result<Option<Body>, ProbeError> {
        let request = self.send(0, node, body);
        self.await_responses(&[request], 1, self.timeout)?;
        Ok(self.take_response(request))
    }

    /// Sends a request to all nodes at once, each from a client of its own, and waits for so many responses. Returns those that
    /// have arrived.
    pub(in crate::driver::probes) fn request_all(
        &mut self,
        body: &Body,
        count: usize,
    ) -> Result<Vec<Body>, ProbeError> {
        let requests: Vec<u32> = self
            .positions()
            .map(|node| self.send(node, node as usize, body))
            .collect();
        self.await_responses(&requests, count, self.timeout)?;
        let responses = requests.into_iter().filter_map(|id| self.take_response(id));
        Ok(responses.collect())
    }
}
