//! The codec for dialects of sibling stores.
//!
//! It tracks the format in which the nodes encode clocks and, if clients generate the clocks, how far each client has
//! advanced its own slot.

use std::collections::BTreeMap;

use compact_str::format_compact;
use serde_json::{Map, Value as Json};
use sibcheck_checkers::{
    ObjectModel,
    history::{Name, Value, Version},
};
use sibcheck_clocks::{Actor, ClockForm, VectorClock};
use sibcheck_stores::Key;

use super::{
    ClientBehaviour, Context, Contexts, Reply, Schema, SiblingPayload, Siblings, TaggedValue,
    decoder::{Decoder, ObservedFormat, OpKind},
    reported,
};
use crate::{
    protocol::{Bindings, Numbers},
    workloads::{self, ClientRequest},
};

/// Encodes the requests and decodes the responses of one dialect for the nodes of one run.
#[derive(Debug)]
pub struct Codec<'p> {
    schema: &'p Schema,
    contexts: Contexts,
    /// The slot names of clocks that are encoded as arrays.
    slots: Vec<Actor>,
    observed: ObservedFormat,
    /// The last counter that each client used in its own slot, by client and key.
    client_counters: BTreeMap<(Name, Key), u64>,
    /// The values of the plan.
    values: &'p [Json],
}

/// The state of an in-flight request that is needed to decode its response.
#[derive(Debug)]
pub struct RequestKind {
    op_kind: OpKind,
    /// The clock that the client generated, if it generates its own.
    client_clock: Option<VectorClock>,
}

impl<'p> workloads::Codec<'p, Siblings> for Codec<'p> {
    type RequestContext = RequestKind;

    fn new(schema: &'p Schema, nodes: &[Actor], clients: usize, values: &'p [Json]) -> Self {
        let contexts = schema.contexts();
        let slots = match contexts {
            Contexts::Made => (1..=clients)
                .map(|client| format_compact!("c{client}").into())
                .collect(),
            Contexts::Carried | Contexts::Absent => nodes.to_vec(),
        };
        Self {
            schema,
            contexts,
            slots,
            observed: ObservedFormat::default(),
            client_counters: BTreeMap::new(),
            values,
        }
    }

    fn behaviour(&self) -> ClientBehaviour {
        ClientBehaviour {
            tombstones: self.schema.tombstones(),
            model: match self.contexts {
                Contexts::Absent => ObjectModel::Replica,
                Contexts::Carried | Contexts::Made => ObjectModel::Context,
            },
            tagged: false,
            clocks_apart: self.schema.has_clocks_apart(),
            clients_make_clocks: self.contexts == Contexts::Made,
        }
    }

    fn kind(&self, sent: &RequestKind) -> &str {
        sent.op_kind.kind(self.schema)
    }

    fn encode(&mut self, request: &ClientRequest<Siblings>) -> (Map<String, Json>, RequestKind) {
        let (value, context, op_kind) = match &request.payload {
            SiblingPayload::Read => {
                let body = self
                    .schema
                    .read_request(request.client.as_str(), request.key.as_str());
                let op_kind = OpKind::Read;
                return (
                    body,
                    RequestKind {
                        op_kind,
                        client_clock: None,
                    },
                );
            }
            SiblingPayload::Write {
                value,
                context,
                resolving,
            } => {
                let op_kind = if value.position.is_none() {
                    OpKind::Delete
                } else if *resolving {
                    OpKind::Resolve
                } else {
                    OpKind::Write
                };
                (*value, context, op_kind)
            }
        };
        let client_clock = (self.contexts == Contexts::Made)
            .then(|| self.next_client_clock(&request.client, &request.key, context));
        let clock = client_clock.clone().or_else(|| context.joined());
        let write = op_kind.write_schema(self.schema);
        let template = match &write.blind {
            Some(template) if clock.as_ref().is_some_and(VectorClock::is_empty) => template,
            _ => &write.request,
        };
        let body = template.fill(&Bindings {
            key: &request.key.as_str().into(),
            client: request.client.as_str(),
            value: &self.encode_value(value),
            context: &self.encode_context(context, clock.as_ref()),
            expected: &Json::Null,
            numbers: Numbers::default(),
        });
        (
            body,
            RequestKind {
                op_kind,
                client_clock,
            },
        )
    }

    fn decode(&mut self, sent: &RequestKind, body: &Map<String, Json>) -> Result<Reply, String> {
        let mut decoder = Decoder {
            schema: self.schema,
            slots: &self.slots,
            observed: &mut self.observed,
        };
        let reply = decoder.decode(sent.op_kind, body)?;
        Ok(match (reply, &sent.client_clock) {
            (Reply::Written { .. }, Some(clock)) => Reply::Written {
                version: Some(Version::Clock(reported(clock))),
                context: Some(Context::Clocks(vec![clock.clone()])),
            },
            (reply, _) => reply,
        })
    }

    fn has_seen_opaque_clock(&self) -> bool {
        self.observed.opaque
    }

    fn probe_requests(&self, position: u32, tag: u64) -> Vec<(&'static str, SiblingPayload)> {
        let value = TaggedValue {
            tag,
            position: Some(position),
        };
        let write = SiblingPayload::Write {
            value,
            context: Context::BLIND,
            resolving: false,
        };
        vec![("write", write), ("read", SiblingPayload::Read)]
    }

    fn probe_result(reply: Reply) -> Option<Vec<Json>> {
        match reply {
            Reply::Written { .. } => Some(Vec::new()),
            Reply::Siblings { read, .. } => {
                let siblings = read.siblings.iter();
                let values = siblings.filter(|sibling| !sibling.tombstone);
                Some(values.map(|sibling| sibling.value.data.to_json()).collect())
            }
            Reply::Refused | Reply::Uncertain => None,
        }
    }
}

impl Codec<'_> {
    /// Generates the clock of a client's next write: the join of what it read, with its own slot advanced beyond all
    /// counters that it has used for the key, even in writes that failed.
    fn next_client_clock(&mut self, client: &Name, key: &Key, context: &Context) -> VectorClock {
        let read = context.joined().unwrap_or_default();
        let used = self
            .client_counters
            .entry((client.clone(), key.clone()))
            .or_default();
        *used = read.get(client.as_str()).max(*used).saturating_add(1);
        let others = read.entries().iter().filter(|entry| entry.0 != *client);
        let entries: Vec<_> = others.cloned().chain([(client.clone(), *used)]).collect();
        VectorClock::from_entries(entries).unwrap_or(read)
    }

    /// Encodes a value, which identifies its write. A delete sends a marker that no write uses.
    fn encode_value(&self, value: TaggedValue) -> Json {
        match value.position {
            Some(at) => self.values.get(at as usize).cloned().unwrap_or_default(),
            None => Value::delete_marker(value.tag).into(),
        }
    }

    /// Encodes a context in the format that the nodes use.
    fn encode_context(&self, context: &Context, clock: Option<&VectorClock>) -> Json {
        let form = match (self.schema.clocks, self.contexts) {
            (Some(form), _) => form.clock_form(),
            (None, Contexts::Made) => Some(self.observed.form.unwrap_or(ClockForm::Slots)),
            (None, _) => Some(self.observed.form.unwrap_or(if self.observed.empty_list {
                ClockForm::Pairs
            } else {
                ClockForm::Object
            })),
        };
        match (context, clock, form) {
            (Context::Opaque(json), _, _) => json.clone(),
            (_, Some(clock), Some(form)) => clock.to_json(form, &self.slots),
            _ => Json::Null,
        }
    }
}
