//! Turns a node's output into messages on the network. Messages to other nodes are passed on without
//! interpreting their bodies.

use std::sync::{Arc, atomic::Ordering};

use serde_json::{Map, Value as Json};
use sibcheck_base::outside::Outside;
use sibcheck_process::StdoutLine;
use sibcheck_simulator::{
    nodes::Output, protocol::ErrorCode, runner::Shortfall, simulation::Address,
};

use super::{confinement, failures};
use crate::{big_integers, services::Services};

use super::{
    Deviation, External, FailureKind, INITIATOR, Packet, STDOUT_IS_FOR_MESSAGES, Wire, deviations,
    failures::BadLine,
    framing::{Frame, MalformedText},
    operator::OPERATOR,
    parse,
};

/// The maximum number of message types that are counted. Usually there are a few.
pub(super) const MAX_TYPES: usize = 100;

/// The body of a message.
pub(super) type Body = Map<String, Json>;

impl External {
    /// Routes a node's output. If the node is dead (`ended`), an incomplete last line is ignored, since the death is
    /// the more informative failure.
    pub(super) fn route_output(
        &mut self,
        node: u32,
        lines: &[StdoutLine],
        ended: bool,
        out: &mut Vec<Output<Packet>>,
    ) {
        self.record_log(node);
        if !ended
            && let Some(process) = &mut self.members[node as usize].process
            && let Some(failure) = confinement::check_output(process, lines)
        {
            self.failure.get_or_insert(failure);
        }
        let lines = match lines {
            [before @ .., last] if ended && !last.ended && parse::objects(&last.bytes).is_err() => {
                before
            }
            all => all,
        };
        self.route_all(node, lines, out);
    }

    fn route_all(&mut self, node: u32, lines: &[StdoutLine], out: &mut Vec<Output<Packet>>) {
        for line in lines {
            let bytes = line.bytes.len() as u64;
            let earlier = out.len();
            self.route(node, line, out);
            self.usage.bytes += bytes;
            // The number of requests limits that of responses.
            if let [Output::Send(Address::Client(_), _)] = out[earlier..] {
                self.usage.free_bytes = self.usage.free_bytes.saturating_add(bytes);
            } else {
                self.usage.peer_bytes += bytes;
                self.usage.longest_line = self.usage.longest_line.max(bytes);
            }
        }
    }

    /// If the node is idle, accepts a message without a final line feed, and reports an incomplete one. A node that may
    /// still be writing is not checked.
    pub(super) fn take_unfinished_line(
        &mut self,
        node: u32,
        is_idle: bool,
        out: &mut Vec<Output<Packet>>,
    ) {
        let member = &mut self.members[node as usize];
        let Some(process) = member.process.as_mut().filter(|_| is_idle) else {
            return;
        };
        let has_partial = member.framer.has_partial_message();
        let unfinished = process.unfinished();
        if (has_partial || !unfinished.is_empty()) && process.has_held_thread() {
            return;
        }
        let complete = || parse::objects(unfinished).is_ok_and(|objects| !objects.is_empty());
        if !unfinished.is_empty() && (has_partial || complete()) {
            let mut lines = Vec::new();
            process.take_unfinished(&mut lines);
            self.route_all(node, &lines, out);
        }
        if let Some(malformed) = self.members[node as usize].framer.take_incomplete() {
            self.fail_malformed(node, &malformed);
        }
    }

    fn route(&mut self, node: u32, line: &StdoutLine, out: &mut Vec<Output<Packet>>) {
        let mut frame = match self.members[node as usize].framer.push(line) {
            Ok(Some(frame)) => frame,
            Ok(None) if self.expectations.as_maelstrom && line.bytes.trim_ascii().is_empty() => {
                let blank = MalformedText {
                    number: line.number,
                    text: String::new(),
                    why: "it is blank, which Maelstrom rejects".to_owned(),
                };
                return self.fail_malformed(node, &blank);
            }
            Ok(None) => return,
            Err(malformed) => return self.fail_malformed(node, &malformed),
        };
        let mut objects = std::mem::take(&mut frame.objects);
        let is_whole_line = objects.len() == 1 && !frame.split;
        let framing = [
            (Deviation::NoLineEnd, !line.ended),
            (Deviation::SplitLines, frame.split),
        ];
        if !self.tolerates(node, &framing, &frame) {
            return;
        }
        if !self.tolerates(node, &[(Deviation::MergedLines, objects.len() > 1)], &frame) {
            objects.truncate(1);
        }
        for object in objects {
            self.route_message(node, object, is_whole_line, &frame, out);
        }
    }

    /// Counts a message between nodes by its type.
    fn count_sent(&mut self, object: &Body) {
        let kind = object.get("body").and_then(|body| body["type"].as_str());
        let kind = kind.unwrap_or("without a type");
        if let Some(count) = self.sent.get_mut(kind) {
            *count += 1;
        } else if self.sent.len() < MAX_TYPES {
            self.sent.insert(kind.to_owned(), 1);
        }
    }

    /// The type that most messages between nodes have, and their number.
    pub(super) fn most_frequent_type(&self) -> Option<(&str, u64)> {
        let types = self
            .sent
            .iter()
            .map(|(kind, count)| (kind.as_str(), *count));
        types.max_by_key(|(_, count)| *count)
    }

    /// Ends the run because of a message storm, or of timers in lockstep that cannot be told from one.
    pub(super) fn end_storm(&mut self, node: u32) {
        if !self.members[node as usize].initialised && self.requests.is_empty() {
            return self.fail_init_timeout(node);
        }
        if self.time.is_lockstep() && self.storm.have_timers_gone_on() {
            self.shortfalls.insert(Shortfall::Backlog);
            return;
        }
        let what = format!(
            "message storm: the clients have stopped, but messages between the nodes keep causing more, \
             {} so far, mostly of type {}",
            self.sent.values().sum::<u64>(),
            Outside(self.most_frequent_type().map_or("", |(kind, _)| kind))
        );
        let remedy = "forward a value only the first time that it is received, and do not reply to a response";
        self.fail(FailureKind::Output, node, &what, remedy);
    }

    fn route_to_service(
        &mut self,
        node: u32,
        service: &'static str,
        body: Body,
        out: &mut Vec<Output<Packet>>,
    ) {
        // The message goes to the node itself, as services have no address of their own: no fault between nodes
        // affects it.
        if !self.members[node as usize].is_ready() {
            // The node may need this response to become ready, and no time passes until then.
            let name = self.names[node as usize].as_str();
            let response = self.services.answer(service, name, &body);
            self.members[node as usize].service_responses.push(response);
            return;
        }
        self.members[node as usize].service_requests += 1;
        let body = Arc::new(body);
        out.push(Output::Send(
            Address::Node(node),
            Wire::Service { service, body }.into(),
        ));
    }

    fn route_message(
        &mut self,
        node: u32,
        mut object: Body,
        is_whole_line: bool,
        frame: &Frame,
        out: &mut Vec<Output<Packet>>,
    ) {
        if object
            .get("body")
            .is_some_and(|body| !body["in_reply_to"].is_null())
            && let Some(process) = &mut self.members[node as usize].process
        {
            process.on_response();
        }
        let to = match object.get("dest") {
            Some(Json::String(to)) => to.clone(),
            None | Some(Json::Null) => return self.route_unaddressed(node, object, frame, out),
            Some(_) => return self.fail_misaddressed(node, frame),
        };
        let peer = self.names.iter().position(|name| name.as_str() == to);
        self.check_envelope(node, &object, peer.is_some(), frame);
        if let Some(peer) = peer {
            self.count_sent(&object);
            self.activity.has_sent |= peer != node as usize;
            if !self.members[node as usize].initialised {
                self.record_deviation(node, Deviation::EarlyTalk, frame);
            }
            let line = if is_whole_line {
                frame.text.as_str().into()
            } else {
                big_integers::to_text(&Json::Object(object)).into()
            };
            let peer = u32::try_from(peer).unwrap_or(u32::MAX);
            let (wire, hop) = (Wire::Line(line), Some(self.storm.on_send(node)));
            self.members[node as usize].sent_to_peer = true;
            out.push(Output::Send(
                Address::Node(peer),
                Packet { hop, ..wire.into() },
            ));
            return;
        }
        let Some(Json::Object(body)) = object.remove("body") else {
            let why = "its \"body\" is missing or not an object";
            return self.fail_not_a_message(node, frame, why);
        };
        if to == INITIATOR {
            // This may also be the response to the greeting.
            let greeted = self.members[node as usize].initialised
                && body.get("type") != Some(&"init_ok".into())
                && self.greeting.is_some();
            if !greeted {
                self.handle_init_response(node, &body, frame);
            } else if !self.expectations.as_maelstrom || self.check_response(node, &body, frame) {
                self.members[node as usize].greeting_pending = false;
            }
        } else if to == OPERATOR {
            if !self.take_action_response(node, &body) && body.get("type") == Some(&"error".into())
            {
                self.record_deviation(node, Deviation::RefusedMembership, frame);
            }
        } else if let Some(&client) = self.clients.get(to.as_str()) {
            self.route_response(node, client, body, frame, out);
        } else if let Some(request) = self.in_flight_requests(&body).first().copied()
            && to.starts_with('c')
        {
            self.fail_wrong_client(node, &to, request, frame);
        } else if let Some(service) = Services::named(&to) {
            self.route_to_service(node, service, body, out);
        } else {
            self.activity.on_stray_message(&to, &body);
            self.record_deviation(node, Deviation::NoReceiver, frame);
        }
    }

    /// Routes a message without a receiver. If it is a response, its `in_reply_to` identifies the client.
    fn route_unaddressed(
        &mut self,
        node: u32,
        mut object: Body,
        frame: &Frame,
        out: &mut Vec<Output<Packet>>,
    ) {
        let addressed_to_null = object.contains_key("dest");
        let body = match object.remove("body") {
            Some(Json::Object(body)) => body,
            None if object.contains_key("type") => object,
            _ => return self.fail_misaddressed(node, frame),
        };
        if !self.members[node as usize].initialised && body.get("type") == Some(&"init_ok".into()) {
            self.record_deviation(node, Deviation::NoEnvelope, frame);
            return self.handle_init_response(node, &body, frame);
        }
        // Only a single in-flight request is unambiguous; a wrong guess would blame the store.
        let client = match self.in_flight_requests(&body).as_slice() {
            [only] => Some(self.requests[only].client),
            _ => None,
        };
        if let Some(client) = client {
            self.record_deviation(node, Deviation::NoEnvelope, frame);
            self.route_response(node, client, body, frame, out);
            return;
        }
        if !body.contains_key("in_reply_to") {
            self.activity.on_stray_message("", &body);
        }
        if addressed_to_null {
            self.record_deviation(node, Deviation::NoReceiver, frame);
        } else {
            self.fail_misaddressed(node, frame);
        }
    }

    fn handle_init_response(&mut self, node: u32, body: &Body, frame: &Frame) {
        if !self.check_response(node, body, frame) {
            return;
        }
        if body.get("type") == Some(&"error".into()) {
            if self.excuse_by_disk_fault(node) {
                return;
            }
            return self.fail_at(
                node,
                (frame.number, &frame.text),
                "refuses its init",
                "an init_ok",
                "accept any node_id and node_ids; if names are hard-coded, list them in --node-names",
            );
        }
        self.internal.on_init(node, body);
        self.status.end_start(self.names[node as usize].as_str());
        if std::mem::replace(&mut self.members[node as usize].initialised, true) {
            self.record_deviation(node, Deviation::Repeated, frame);
        }
    }

    fn route_response(
        &mut self,
        node: u32,
        client: u32,
        mut body: Body,
        frame: &Frame,
        out: &mut Vec<Output<Packet>>,
    ) {
        body.values_mut().for_each(big_integers::restore_floats);
        if !self.check_response(node, &body, frame) {
            return;
        }
        self.usage.longest_read = self
            .usage
            .longest_read
            .max(self.members[node as usize].longest_input);
        let reply_to = parse::id(&body, "in_reply_to");
        let request = if let Some(msg_id) = reply_to {
            match self.request_of(client, msg_id) {
                Some(request) => request,
                None => match self.in_flight_requests(&body).first().copied() {
                    // A client of Maelstrom skips the responses to other requests.
                    Some(request) if !self.expectations.as_maelstrom => {
                        let to = self.client_name(client);
                        return self.fail_wrong_client(node, &to, request, frame);
                    }
                    _ => return self.record_deviation(node, Deviation::Unsolicited, frame),
                },
            }
        } else {
            self.record_deviation(node, Deviation::NoReplyTo, frame);
            // Only a single in-flight request is unambiguous; a wrong guess would blame the store.
            match self.in_flight.get(&client).map(Vec::as_slice) {
                Some([only]) => *only,
                _ => return self.record_deviation(node, Deviation::Unsolicited, frame),
            }
        };
        let Some(sent) = self.requests.get_mut(&request) else {
            return;
        };
        if reply_to.is_some_and(|id| id != sent.msg_id && self.completed.contains(&(client, id))) {
            // The operation has gone on with another request, which is still unanswered.
            return self.record_deviation(node, Deviation::Repeated, frame);
        }
        let repeated = sent.answered && sent.node == Some(node) && !sent.is_retry;
        sent.answered = true;
        if let Some(receiver) = sent.node {
            let member = &mut self.members[receiver as usize];
            (member.unanswered, member.service_requests) = (0, 0);
        }
        if let Some(in_flight) = self.in_flight.get_mut(&client) {
            in_flight.retain(|id| *id != request);
        }
        self.tolerated.has_responded.store(true, Ordering::Relaxed);
        if repeated {
            self.record_deviation(node, Deviation::Repeated, frame);
        }
        self.record_error(&body);
        let response = Wire::Answer {
            node,
            request,
            body: Arc::new(body),
        };
        out.push(Output::Send(Address::Client(client), response.into()));
    }

    /// The request of a client that has this `msg_id`.
    fn request_of(&self, client: u32, msg_id: u64) -> Option<u32> {
        self.by_msg_id.get(&(client, msg_id)).copied()
    }

    /// The in-flight requests of any client that `in_reply_to` can refer to. O(requests).
    fn in_flight_requests(&self, body: &Body) -> Vec<u32> {
        let msg_id = parse::id(body, "in_reply_to");
        let in_flight = self.requests.iter().filter(|(_, sent)| {
            Some(sent.msg_id) == msg_id && !sent.answered && sent.node.is_some()
        });
        in_flight.map(|(request, _)| *request).collect()
    }

    /// Whether this message of a node is an awaited response.
    pub(super) fn is_awaited(&self, node: u32, message: &Body) -> bool {
        let to = message
            .get("dest")
            .and_then(Json::as_str)
            .unwrap_or_default();
        if to == INITIATOR {
            return !self.members[node as usize].initialised;
        }
        let Some(Json::Object(body)) = message.get("body") else {
            return false;
        };
        let request = self
            .clients
            .get(to)
            .and_then(|client| self.request_of(*client, parse::id(body, "in_reply_to")?));
        request.is_some_and(|request| !self.requests[&request].answered)
    }

    /// Records the first error that a client gets. An absent key does not count as an error.
    fn record_error(&mut self, body: &Body) {
        let is_error = body.get("type") == Some(&"error".into());
        if self.first_error.is_none()
            && is_error
            && ErrorCode::of(body) != Some(ErrorCode::KeyDoesNotExist)
        {
            let error = Json::Object(body.clone()).to_string();
            self.first_error = Some(deviations::excerpt(&error));
        }
    }

    fn fail_wrong_client(&mut self, node: u32, to: &str, request: u32, frame: &Frame) {
        let sent = &self.requests[&request];
        let (by, id) = (self.client_name(sent.client), sent.msg_id);
        let to = Outside(to);
        let what = format!("answers the wrong client: msg_id {id} was sent by {by}, not by {to}");
        self.fail_at(
            node,
            (frame.number, &frame.text),
            &what,
            &format!("\"dest\":\"{by}\" with \"in_reply_to\":{id}"),
            "send the response to the src of its request, with its msg_id in in_reply_to",
        );
    }

    pub(super) fn client_name(&self, client: u32) -> String {
        let named = self.clients.iter().find(|(_, known)| **known == client);
        named.map_or_else(String::new, |(name, _)| Outside(name).to_string())
    }

    fn fail_misaddressed(&mut self, node: u32, frame: &Frame) {
        self.fail_not_a_message(node, frame, "its \"dest\" is missing or not a string");
    }

    fn fail_not_a_message(&mut self, node: u32, frame: &Frame, why: &str) {
        let malformed = MalformedText {
            number: frame.number,
            text: frame.text.clone(),
            why: why.to_owned(),
        };
        self.fail_malformed(node, &malformed);
    }

    fn fail_malformed(&mut self, node: u32, malformed: &MalformedText) {
        let what = format!("is not a message: {}", malformed.why);
        let expected = self.example_envelope(node);
        self.fail_at(
            node,
            (malformed.number, &malformed.text),
            &what,
            &expected,
            STDOUT_IS_FOR_MESSAGES,
        );
    }

    pub(super) fn example_envelope(&self, node: u32) -> String {
        let name = &self.names[node as usize];
        format!("{{\"src\":\"{name}\",\"dest\":\"…\",\"body\":{{\"type\":\"…\",…}}}}")
    }

    /// Records a failure that quotes a line of the node's output.
    pub(super) fn fail_at(
        &mut self,
        node: u32,
        (number, text): (u64, &str),
        what: &str,
        expected: &str,
        remedy: &str,
    ) {
        let failure = failures::line_failure(&BadLine {
            node: self.names[node as usize].as_str(),
            number,
            what,
            text,
            expected,
            remedy,
        });
        self.failure.get_or_insert(failure);
    }
}
