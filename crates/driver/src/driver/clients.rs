//! Makes the messages of clients, and takes the responses to them.

use std::{collections::BTreeMap, sync::Arc};

use serde_json::json;

use super::{External, Packet, SentRequest, Wire, parse, routing::Body};
use crate::big_integers::to_text;

/// A request of a client, apart from its body.
pub(super) struct Envelope<'a> {
    /// The id of the request. A retry has that of its first attempt.
    pub(super) id: u32,
    /// The number of the client.
    pub(super) client: u32,
    pub(super) client_name: &'a str,
    pub(super) msg_id: u64,
    /// The position of the node that gets it.
    pub(super) node: u32,
    /// Its type, for messages.
    pub(super) kind: &'a str,
}

/// A response that has reached its client.
pub(super) struct Response {
    /// The position of the node that wrote it.
    pub(super) node: u32,
    /// The id of its request.
    pub(super) request: u32,
    pub(super) body: Arc<Body>,
}

impl External {
    /// Records a request, and returns its message.
    pub(super) fn add_request(&mut self, envelope: &Envelope<'_>, mut body: Body) -> Packet {
        let Envelope {
            id,
            client,
            client_name,
            msg_id,
            ..
        } = *envelope;
        self.by_msg_id.insert((client, msg_id), id);
        self.completed.remove(&(client, msg_id));
        body.insert("msg_id".into(), msg_id.into());
        self.clients.insert(client_name.into(), client);
        let sent = SentRequest {
            client,
            msg_id,
            kind: envelope.kind.into(),
            node: None,
            answered: false,
            abandoned: false,
            is_retry: self.requests.contains_key(&id),
        };
        self.requests.insert(id, sent);
        let to = &self.names[envelope.node as usize];
        let message = json!({"src": client_name, "dest": to, "body": body});
        Wire::Request {
            request: id,
            line: to_text(&message).into(),
        }
        .into()
    }

    /// The response in a message that has reached a client, unless it is none or a duplicate.
    pub(super) fn take_response(&mut self, client: u32, message: Packet) -> Option<Response> {
        let Wire::Answer {
            node,
            request,
            body,
        } = message.wire
        else {
            return None;
        };
        // The requests of one operation share an id, so a duplicate would pass for the response to the next one.
        if parse::id(&body, "in_reply_to").is_some_and(|id| !self.completed.insert((client, id))) {
            return None;
        }
        Some(Response {
            node,
            request,
            body,
        })
    }

    /// Stops awaiting a request, so that a response without `in_reply_to` belongs to the next one of its client.
    pub(super) fn abandon_request(&mut self, request: u32) {
        if let Some(sent) = self.requests.get_mut(&request) {
            sent.abandon(request, &mut self.in_flight);
        }
    }
}

impl SentRequest {
    /// Marks the request with this id as no longer awaited, and removes it from the in-flight requests of its client.
    pub(super) fn abandon(&mut self, id: u32, in_flight: &mut BTreeMap<u32, Vec<u32>>) {
        self.abandoned = true;
        if let Some(requests) = in_flight.get_mut(&self.client) {
            requests.retain(|other| *other != id);
        }
    }
}
