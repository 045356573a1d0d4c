//! Converts between the operations of clients and their messages.

use serde_json::json;
use sibcheck_simulator::workloads::{ClientRequest, Codec as _, Workload};

use super::{External, Packet, SentRequest, Wire, parse};
use crate::big_integers::to_text;

impl<W: Workload> External<'_, W> {
    /// Records a request, and returns its message.
    pub(super) fn encode_request(&mut self, request: &ClientRequest<W>) -> Packet {
        let (mut body, context) = self.codec.encode(request);
        let client = request.identity;
        let by_msg_id = self.by_msg_id.entry(client).or_default();
        by_msg_id.push(request.id);
        let msg_id = by_msg_id.len() as u64;
        body.insert("msg_id".into(), msg_id.into());
        self.clients.insert(request.client.as_str().into(), client);
        let sent = SentRequest {
            client,
            msg_id,
            context,
            node: None,
            answered: false,
            abandoned: false,
            is_retry: self.requests.contains_key(&request.id),
        };
        self.requests.insert(request.id, sent);
        let to = &self.names[request.node as usize];
        let message = json!({"src": request.client, "dest": to, "body": body});
        Wire::Request {
            request: request.id,
            line: to_text(&message).into(),
        }
        .into()
    }

    /// Returns the id of the request that a message responds to, and what it says.
    pub(super) fn decode_response(
        &mut self,
        client: u32,
        message: Packet,
    ) -> Option<(u32, W::Reply)> {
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
        let context = &self.requests.get(&request)?.context;
        match self.codec.decode(context, &body) {
            Ok(reply) => Some((request, reply)),
            Err(why) => {
                self.fail_response(node, request, &body, &why);
                None
            }
        }
    }
}
