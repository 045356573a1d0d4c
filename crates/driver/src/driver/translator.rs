//! Translates between the operations of a run's workload and the messages of a program.

use std::collections::BTreeMap;

use sibcheck_simulator::{
    nodes::Translator,
    plans::Plan,
    workloads::{ClientRequest, Codec, Workload},
};

use super::{External, Packet, clients::Envelope};

/// The codec of a run, with what it needs to decode the responses.
pub(crate) struct ProgramTranslator<'p, W: Workload> {
    codec: W::Codec<'p>,
    /// The state of each request, by its id.
    contexts: BTreeMap<u32, <W::Codec<'p> as Codec<'p, W>>::RequestContext>,
    /// The latest `msg_id` of each client, which counts from 1 as in Maelstrom.
    msg_ids: BTreeMap<u32, u64>,
}

impl<'p, W: Workload> ProgramTranslator<'p, W> {
    /// Creates the translator for the run of a plan on these nodes.
    pub(crate) fn new(schema: &'p W::Schema, plan: &'p Plan, nodes: &mut External) -> Self {
        let codec = W::Codec::new(schema, &nodes.names, plan.clients.len(), &plan.values);
        if let Some(field) = codec.value_field() {
            nodes.value_field = field.into();
        }
        Self {
            codec,
            contexts: BTreeMap::new(),
            msg_ids: BTreeMap::new(),
        }
    }

    /// Whether a node has sent a clock or a context that cannot be interpreted.
    pub(crate) fn has_seen_opaque_clock(&self) -> bool {
        self.codec.has_seen_opaque_clock()
    }
}

impl<W: Workload> Translator<W, External> for ProgramTranslator<'_, W> {
    fn client_behaviour(&self, _: &External) -> W::Behaviour {
        self.codec.behaviour()
    }

    fn request(&mut self, nodes: &mut External, request: ClientRequest<W>) -> Packet {
        nodes.stop_if_too_slow();
        let (body, context) = self.codec.encode(&request);
        let msg_id = self.msg_ids.entry(request.identity).or_default();
        *msg_id += 1;
        let envelope = Envelope {
            id: request.id,
            client: request.identity,
            client_name: request.client.as_str(),
            msg_id: *msg_id,
            node: request.node,
            kind: self.codec.kind(&context),
        };
        let message = nodes.add_request(&envelope, body);
        self.contexts.insert(request.id, context);
        message
    }

    fn reply(
        &mut self,
        nodes: &mut External,
        client: u32,
        message: Packet,
    ) -> Option<(u32, W::Reply)> {
        let response = nodes.take_response(client, message)?;
        let context = self.contexts.get(&response.request)?;
        match self.codec.decode(context, &response.body) {
            Ok(reply) => Some((response.request, reply)),
            Err(why) => {
                nodes.fail_response(response.node, response.request, &response.body, &why);
                None
            }
        }
    }
}
