//! Turns a node's output into messages on the network. Messages to other nodes are passed on without
//! interpreting their bodies.

use std::sync::{Arc, atomic::Ordering};

use serde_json::{Map, Value as Json};
use sibcheck_base::outside::Outside;
use sibcheck_process::Line;
use sibcheck_simulator::{
    protocol::ErrorCode,
    simulation::Address,
    workloads::{Codec as _, Dialect, Schema as _, Workload},
};

use super::failures;
use crate::{big_integers, services::Services};

use super::{
    Deviation, External, FailureKind, INITIATOR, OPERATOR, Output, STDOUT_IS_FOR_MESSAGES, Wire,
    deviations,
    failures::BadLine,
    intake::{Garbage, Taken},
    speech,
};

/// The most types of messages that are counted. Usually there are a few.
const MOST_TYPES: usize = 100;

/// The body of a message.
type Body = Map<String, Json>;

impl<W: Workload> External<'_, W> {
    /// Routes what a node wrote. `ended` tells that it is dead: then an incomplete last line is
    /// ignored, since the death itself says more.
    pub(super) fn route_written(
        &mut self,
        node: u32,
        lines: &[Line],
        ended: bool,
        out: &mut Vec<Output<Wire>>,
    ) {
        let lines = match lines {
            [before @ .., last]
                if ended && !last.ended && speech::objects(&last.bytes).is_err() =>
            {
                before
            }
            all => all,
        };
        self.route_all(node, lines, out);
    }

    fn route_all(&mut self, node: u32, lines: &[Line], out: &mut Vec<Output<Wire>>) {
        for line in lines {
            self.route(node, line, out);
        }
    }

    /// If the node is idle (`rests`), accepts a message without a final line feed, and reports an
    /// incomplete one. A node that may still be writing is not checked.
    pub(super) fn take_unfinished_line(
        &mut self,
        node: u32,
        rests: bool,
        out: &mut Vec<Output<Wire>>,
    ) {
        let member = &mut self.members[node as usize];
        let Some(process) = member.process.as_mut().filter(|_| rests) else {
            return;
        };
        let begun = member.intake.has_begun();
        let unfinished = process.unfinished();
        let complete = || speech::objects(unfinished).is_ok_and(|objects| !objects.is_empty());
        if !unfinished.is_empty() && (begun || complete()) {
            let mut lines = Vec::new();
            process.take_unfinished(&mut lines);
            self.route_all(node, &lines, out);
        }
        if let Some(garbage) = self.members[node as usize].intake.rest() {
            self.garbage(node, &garbage);
        }
    }

    fn route(&mut self, node: u32, line: &Line, out: &mut Vec<Output<Wire>>) {
        let mut taken = match self.members[node as usize].intake.push(line) {
            Ok(Some(taken)) => taken,
            Ok(None) => return,
            Err(garbage) => return self.garbage(node, &garbage),
        };
        let objects = std::mem::take(&mut taken.objects);
        let alone = objects.len() == 1 && !taken.split;
        for (deviation, found) in [
            (Deviation::NoLineEnd, !line.ended),
            (Deviation::SplitLines, taken.split),
            (Deviation::MergedLines, objects.len() > 1),
        ] {
            if found {
                self.deviation(node, deviation, &taken);
            }
        }
        for object in objects {
            self.route_message(node, object, alone, &taken, out);
        }
    }

    /// Counts a message between nodes by its type.
    fn count_sent(&mut self, object: &Body) {
        let kind = object.get("body").and_then(|body| body["type"].as_str());
        let kind = kind.unwrap_or("without a type");
        if let Some(count) = self.sent.get_mut(kind) {
            *count += 1;
        } else if self.sent.len() < MOST_TYPES {
            self.sent.insert(kind.to_owned(), 1);
        }
    }

    /// Ends the run because of a message storm.
    pub(super) fn fail_storm(&mut self, node: u32) {
        let commonest = self.sent.iter().max_by_key(|(_, count)| **count);
        let what = format!(
            "message storm: the clients have stopped, but messages between the nodes keep causing more, \
             {} so far, mostly of type {}",
            self.sent.values().sum::<u64>(),
            Outside(commonest.map_or("", |(kind, _)| kind))
        );
        let remedy = "forward a value only the first time that it is received, and do not reply to a response";
        self.fail(FailureKind::Output, node, &what, remedy);
    }

    fn route_to_service(
        &mut self,
        node: u32,
        service: &'static str,
        body: Body,
        out: &mut Vec<Output<Wire>>,
    ) {
        // The message goes to the node itself, as services have no address of their own: no fault between nodes
        // affects it.
        if !self.members[node as usize].is_ready() {
            // It may wait for this before it answers, and no time passes until then.
            let name = self.names[node as usize].as_str();
            let answer = self.services.answer(service, name, &body);
            self.members[node as usize].owed.push(answer);
            return;
        }
        let body = Arc::new(body);
        out.push(Output::Send(
            Address::Node(node),
            Wire::Service { service, body },
        ));
    }

    fn route_message(
        &mut self,
        node: u32,
        mut object: Body,
        alone: bool,
        taken: &Taken,
        out: &mut Vec<Output<Wire>>,
    ) {
        let to = match object.get("dest") {
            Some(Json::String(to)) => to.clone(),
            None | Some(Json::Null) => return self.route_unaddressed(node, object, taken, out),
            Some(_) => return self.misaddressed(node, taken),
        };
        let peer = self.names.iter().position(|name| name.as_str() == to);
        self.check_sender(node, object.get("src"), peer.is_some(), taken);
        if let Some(peer) = peer {
            self.count_sent(&object);
            if !self.members[node as usize].initialised {
                self.deviation(node, Deviation::EarlyTalk, taken);
            }
            let line = if alone {
                taken.text.as_str().into()
            } else {
                big_integers::to_text(&Json::Object(object)).into()
            };
            let peer = u32::try_from(peer).unwrap_or(u32::MAX);
            self.storm.sent(node, &line);
            self.members[node as usize].talked = true;
            out.push(Output::Send(Address::Node(peer), Wire::Line(line)));
            return;
        }
        let Some(Json::Object(body)) = object.remove("body") else {
            let why = "it has no \"body\" that is an object";
            return self.no_message(node, taken, why);
        };
        if to == INITIATOR {
            // It may also answer what it was told when it had started.
            let greeted = self.members[node as usize].initialised
                && body.get("type") != Some(&"init_ok".into())
                && self.words.greeting(&self.names, self.topology).is_some();
            if greeted {
                self.members[node as usize].greeting_pending = false;
            } else {
                self.answer_to_init(node, &body, taken);
            }
        } else if to == OPERATOR {
            if body.get("type") == Some(&"error".into()) {
                self.deviation(node, Deviation::RefusedMembership, taken);
            }
        } else if let Some(&client) = self.clients.get(to.as_str()) {
            self.route_answer(node, client, body, taken, out);
        } else if let Some(request) = self.open_requests(&body).first().copied()
            && to.starts_with('c')
        {
            self.wrong_client(node, &to, request, taken);
        } else if let Some(service) = Services::named(&to) {
            self.route_to_service(node, service, body, out);
        } else {
            self.deviation(node, Deviation::NoReceiver, taken);
        }
    }

    /// Routes a message without a receiver. If it is an answer, its `in_reply_to` identifies the
    /// client.
    fn route_unaddressed(
        &mut self,
        node: u32,
        mut object: Body,
        taken: &Taken,
        out: &mut Vec<Output<Wire>>,
    ) {
        let addressed_to_null = object.contains_key("dest");
        let body = match object.remove("body") {
            Some(Json::Object(body)) => body,
            None if object.contains_key("type") => object,
            _ => return self.misaddressed(node, taken),
        };
        if !self.members[node as usize].initialised && body.get("type") == Some(&"init_ok".into()) {
            self.deviation(node, Deviation::NoEnvelope, taken);
            return self.answer_to_init(node, &body, taken);
        }
        // Only a single open request is unambiguous; a wrong guess would accuse the store.
        let client = match self.open_requests(&body).as_slice() {
            [only] => Some(self.asked[only].client),
            _ => None,
        };
        if let Some(client) = client {
            self.deviation(node, Deviation::NoEnvelope, taken);
            self.route_answer(node, client, body, taken, out);
        } else if addressed_to_null {
            self.deviation(node, Deviation::NoReceiver, taken);
        } else {
            self.misaddressed(node, taken);
        }
    }

    /// Checks a message's sender: it must be the node itself. A node may also forward the request of a client to
    /// a peer, and answer such a request in the name of the node that was asked.
    fn check_sender(&mut self, node: u32, src: Option<&Json>, to_peer: bool, taken: &Taken) {
        let honest = src.and_then(Json::as_str).is_some_and(|src| {
            self.names[node as usize] == src
                || to_peer && self.clients.contains_key(src)
                || !to_peer && self.names.iter().any(|name| name.as_str() == src)
        });
        if !honest {
            self.deviation(node, Deviation::ForeignSender, taken);
        }
    }

    fn answer_to_init(&mut self, node: u32, body: &Body, taken: &Taken) {
        self.check_types(node, body, taken);
        if body.get("type") == Some(&"error".into()) {
            return self.fail_at(
                node,
                (taken.number, &taken.text),
                "refuses its init",
                "an init_ok",
                "take whatever node_id and node_ids come; if names are built in, see --node-names",
            );
        }
        if std::mem::replace(&mut self.members[node as usize].initialised, true) {
            self.deviation(node, Deviation::Repeated, taken);
        }
    }

    fn route_answer(
        &mut self,
        node: u32,
        client: u32,
        mut body: Body,
        taken: &Taken,
        out: &mut Vec<Output<Wire>>,
    ) {
        body.values_mut().for_each(big_integers::restore_floats);
        self.check_types(node, &body, taken);
        let request = if let Some(number) = speech::id(&body, "in_reply_to") {
            match self.request_of(client, number) {
                Some(request) => request,
                None => match self.open_requests(&body).first().copied() {
                    Some(request) => {
                        let to = self.client_name(client);
                        return self.wrong_client(node, &to, request, taken);
                    }
                    None => return self.deviation(node, Deviation::Unasked, taken),
                },
            }
        } else {
            self.deviation(node, Deviation::NoReplyTo, taken);
            // Only a single open request is unambiguous; a wrong guess would accuse the store.
            match self.open.get(&client).map(Vec::as_slice) {
                Some([only]) => *only,
                _ => return self.deviation(node, Deviation::Unasked, taken),
            }
        };
        let Some(asked) = self.asked.get_mut(&request) else {
            return;
        };
        let repeated = asked.answered && asked.node == Some(node) && !asked.again;
        asked.answered = true;
        if let Some(asked_at) = asked.node {
            self.members[asked_at as usize].in_vain = 0;
        }
        if let Some(open) = self.open.get_mut(&client) {
            open.retain(|open| *open != request);
        }
        self.tolerated.answers.store(true, Ordering::Relaxed);
        if repeated {
            self.deviation(node, Deviation::Repeated, taken);
        }
        self.note_error(&body);
        let answer = Wire::Answer {
            node,
            request,
            body: Arc::new(body),
        };
        out.push(Output::Send(Address::Client(client), answer));
    }

    /// The request of a client that has this `msg_id`.
    fn request_of(&self, client: u32, number: u64) -> Option<u32> {
        let position = usize::try_from(number.checked_sub(1)?).ok()?;
        self.numbered.get(&client)?.get(position).copied()
    }

    /// The unanswered requests of any client that `in_reply_to` can mean. O(requests).
    fn open_requests(&self, body: &Body) -> Vec<u32> {
        let number = speech::id(body, "in_reply_to");
        let open = self.asked.iter().filter(|(_, asked)| {
            Some(asked.number) == number && !asked.answered && asked.node.is_some()
        });
        open.map(|(request, _)| *request).collect()
    }

    /// Whether this message of a node is an answer that somebody waits for.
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
            .and_then(|client| self.request_of(*client, speech::id(body, "in_reply_to")?));
        request.is_some_and(|request| !self.asked[&request].answered)
    }

    /// Notes deviations in the types of an answer that can still be understood.
    fn check_types(&mut self, node: u32, body: &Body, taken: &Taken) {
        let kind = body.get("type").and_then(Json::as_str).unwrap_or("");
        let value_field = self.speaker.value_field().unwrap_or("value").to_owned();
        let is_null_list = |body: &Body| {
            let may_be_null = [
                value_field.as_str(),
                "value",
                "text",
                "msg_id",
                "in_reply_to",
                "code",
                "key",
                "type",
            ];
            body.iter()
                .any(|(name, value)| value.is_null() && !may_be_null.contains(&name.as_str()))
        };
        let values = body.get("values").and_then(Json::as_array);
        let null_inside = values.is_some_and(|values| {
            values
                .iter()
                .any(|value| value.as_object().is_some_and(is_null_list))
        });
        let loose_id = match body.get("in_reply_to") {
            Some(Json::Number(number)) => !number.is_u64(),
            Some(Json::String(_)) => true,
            _ => false,
        };
        // A file may describe null as the answer for nothing.
        let dialect = &self.program.dialect;
        let says_null = matches!(dialect, Dialect::Custom(_)) && dialect.model().is_some();
        let loose_code = kind == "error" && ErrorCode::of(body).is_none();
        for (deviation, found) in [
            (Deviation::NoType, kind.is_empty()),
            (Deviation::LooseId, loose_id),
            (Deviation::LooseErrorCode, loose_code),
            (
                Deviation::ExtraField,
                self.program.strict && self.has_extra_field(kind, body),
            ),
            (
                Deviation::NullForEmpty,
                kind != "error" && !says_null && is_null_list(body) || null_inside,
            ),
        ] {
            if found {
                self.deviation(node, deviation, taken);
            }
        }
    }

    /// Whether a successful answer in the words of Maelstrom has a field that its schema does not name. A node may tell
    /// more of keys that Maelstrom does not have.
    fn has_extra_field(&self, kind: &str, body: &Body) -> bool {
        let read = format!("{}_ok", self.words.read_type());
        let known = |name: &String| {
            ["type", "msg_id", "in_reply_to"].contains(&name.as_str())
                || kind == read && self.speaker.value_field() == Some(name.as_str())
        };
        self.program.dialect == Dialect::LinKv
            && self.demands.plain_answers
            && !["error", "init_ok"].contains(&kind)
            && !body.keys().all(known)
    }

    /// Notes the first error that a client gets. That a key is absent is an answer.
    fn note_error(&mut self, body: &Body) {
        let is_error = body.get("type") == Some(&"error".into());
        if self.first_error.is_none()
            && is_error
            && ErrorCode::of(body) != Some(ErrorCode::KeyDoesNotExist)
        {
            let error = Json::Object(body.clone()).to_string();
            self.first_error = Some(deviations::cut(&error));
        }
    }

    fn deviation(&mut self, node: u32, deviation: Deviation, taken: &Taken) {
        let name = &self.names[node as usize];
        self.tolerated.note(deviation, || {
            let text = deviations::cut(&taken.text);
            format!("{name} line {}: {text}", taken.number)
        });
        if self.program.strict && deviation.fails_when_strict() {
            let what = format!("would be tolerated without --strict: {}", deviation.name());
            let expected = self.envelope(node);
            self.fail_at(
                node,
                (taken.number, &taken.text),
                &what,
                &expected,
                deviation.remedy(),
            );
        }
    }

    fn wrong_client(&mut self, node: u32, to: &str, request: u32, taken: &Taken) {
        let asked = &self.asked[&request];
        let (by, id) = (self.client_name(asked.client), asked.number);
        let to = Outside(to);
        let what = format!("answers the wrong client: msg_id {id} was asked by {by}, not by {to}");
        self.fail_at(
            node,
            (taken.number, &taken.text),
            &what,
            &format!("\"dest\":\"{by}\" with \"in_reply_to\":{id}"),
            "send an answer to the src of its request, with its msg_id in in_reply_to",
        );
    }

    pub(super) fn client_name(&self, client: u32) -> String {
        let named = self.clients.iter().find(|(_, known)| **known == client);
        named.map_or_else(String::new, |(name, _)| Outside(name).to_string())
    }

    fn misaddressed(&mut self, node: u32, taken: &Taken) {
        self.no_message(node, taken, "it has no \"dest\" that is a string");
    }

    fn no_message(&mut self, node: u32, taken: &Taken, why: &str) {
        let garbage = Garbage {
            number: taken.number,
            text: taken.text.clone(),
            why: why.to_owned(),
        };
        self.garbage(node, &garbage);
    }

    fn garbage(&mut self, node: u32, garbage: &Garbage) {
        let what = format!("is not a message: {}", garbage.why);
        let expected = self.envelope(node);
        self.fail_at(
            node,
            (garbage.number, &garbage.text),
            &what,
            &expected,
            STDOUT_IS_FOR_MESSAGES,
        );
    }

    fn envelope(&self, node: u32) -> String {
        let name = &self.names[node as usize];
        format!("{{\"src\":\"{name}\",\"dest\":\"…\",\"body\":{{\"type\":\"…\",…}}}}")
    }

    /// Records a failure that quotes a line of the node's output.
    fn fail_at(
        &mut self,
        node: u32,
        (number, text): (u64, &str),
        what: &str,
        expected: &str,
        remedy: &str,
    ) {
        let failure = failures::of_line(&BadLine {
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
