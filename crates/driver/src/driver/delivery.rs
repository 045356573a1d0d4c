//! Hands a message that has arrived to its node, or to the service that it is for.

use std::time::Duration;

use sibcheck_simulator::{nodes::Output, simulation::Address};

use super::{External, Packet, Wire};

impl External {
    /// Delivers a message, or holds it back until a starting node is ready.
    pub(super) fn deliver_packet(
        &mut self,
        node: u32,
        message: Packet,
        out: &mut Vec<Output<Packet>>,
    ) {
        let is_request = matches!(message.wire, Wire::Request { .. });
        self.members[node as usize].got_request_last = is_request;
        if let Some(relayed) = &message.relayed {
            return self.deliver_relayed(node, relayed, out);
        }
        let line = match message.wire {
            Wire::Line(line) => {
                if self.time.is_lockstep()
                    && self.storm.clients_stopped().is_some()
                    && self.members[node as usize].is_ready()
                {
                    // What the node has written since it was last idle is no reaction to this message.
                    self.storm.on_timer(node);
                    self.wait_for_output(node, Duration::ZERO, out);
                }
                if !self.time.is_real() && self.storm.on_delivery(node, message.hop) {
                    return self.end_storm(node);
                }
                line
            }
            Wire::Service { service, body } => {
                let sender = self.names[node as usize].as_str();
                let response = self.services.answer(service, sender, &body).into();
                out.push(Output::Send(
                    Address::Node(node),
                    Wire::Line(response).into(),
                ));
                return;
            }
            Wire::Request { request, line } => {
                self.status.on_request(&line);
                self.storm.on_request(node);
                self.schedule_preemptions();
                if let Some(sent) = self.requests.get_mut(&request) {
                    sent.node = Some(node);
                    self.in_flight.entry(sent.client).or_default().push(request);
                    self.members[node as usize].sent_to_peer = false;
                }
                line
            }
            Wire::Answer { .. } => return,
        };
        if let Some(starting) = &mut self.members[node as usize].starting
            && (is_request || !starting.hears_peers)
        {
            starting.held.push(line);
            return;
        }
        self.send_line(node, &line, out);
    }
}
