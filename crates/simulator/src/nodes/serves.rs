//! Converts between the requests and responses of clients and those of in-process stores.

use serde_json::Value as Json;
use sibcheck_checkers::{
    display,
    history::{Read, Tombstones},
};
use sibcheck_stores::{
    Key, NumberedWrite, RegisterAct, RegisterAnswer, RegisterRequest, SiblingAnswer,
    SiblingRequest, Stamp, StoreNode, raft::freshness::ServedResponse,
};

use crate::{
    plans::Plan,
    workloads::{
        ClientRequest, Registers, Siblings, Workload, collections, registers,
        siblings::{
            ClientBehaviour, Context, RecordedValues, Reply, Reports, SiblingPayload, TaggedValue,
        },
    },
};

/// A store node that can serve the clients of a workload.
pub trait Serves<W: Workload>: StoreNode {
    /// Converts responses into what clients record in the history.
    type Recorder;

    /// Creates the recorder for a plan's run.
    fn recorder(plan: &Plan) -> Self::Recorder;

    /// The client profile for a cluster of this many nodes.
    fn behaviour(nodes: u32) -> W::Behaviour;

    /// Converts a client's request to the store's type.
    fn store_request(request: ClientRequest<W>) -> Self::Request;

    /// The client profile for clients that retry a request after a timeout.
    fn behaviour_with_retries(nodes: u32) -> W::Behaviour {
        Self::behaviour(nodes)
    }

    /// Converts the request of a client that retries, so that the store can deduplicate it.
    fn retryable_request(request: ClientRequest<W>) -> Self::Request {
        Self::store_request(request)
    }

    /// Converts the store's response to the clients' type.
    fn client_reply(recorder: &mut Self::Recorder, answer: Self::Answer) -> W::Reply;

    /// The node's state for diagrams, by part.
    fn state_for_diagrams(&self, _recorder: &Self::Recorder) -> Vec<(String, String)> {
        self.describe_state()
    }
}

/// The recorder for stores of siblings.
#[derive(Debug)]
pub struct SiblingRecorder {
    reports: Reports,
    values: RecordedValues,
}

impl<N, S> Serves<Siblings> for N
where
    N: StoreNode<Request = SiblingRequest<TaggedValue>, Answer = SiblingAnswer<TaggedValue, S>>,
    S: Stamp,
{
    type Recorder = SiblingRecorder;

    fn recorder(plan: &Plan) -> SiblingRecorder {
        SiblingRecorder {
            reports: Reports::default(),
            values: RecordedValues::of(&plan.values),
        }
    }

    fn behaviour(nodes: u32) -> ClientBehaviour {
        ClientBehaviour {
            tagged: true,
            tombstones: if N::reaps(nodes) {
                Tombstones::Reaped
            } else {
                Tombstones::Visible
            },
            ..ClientBehaviour::default()
        }
    }

    fn store_request(request: ClientRequest<Siblings>) -> SiblingRequest<TaggedValue> {
        let ClientRequest {
            client,
            key,
            payload,
            ..
        } = request;
        match payload {
            SiblingPayload::Read => SiblingRequest::Get { key, quorum: None },
            SiblingPayload::Write { value, context, .. } => SiblingRequest::Put {
                client,
                key,
                parents: match context {
                    Context::Clocks(parents) => parents,
                    // These nodes only ever return clocks as contexts.
                    Context::Opaque(_) => Vec::new(),
                },
                value,
                quorum: None,
            },
        }
    }

    fn state_for_diagrams(&self, recorder: &SiblingRecorder) -> Vec<(String, String)> {
        let mut state = self.describe_state();
        for (key, response) in self.local_reads() {
            if let SiblingAnswer::Siblings { siblings, .. } = response {
                let values = siblings.iter().map(|sibling| match sibling.value.position {
                    Some(_) => display::value(&recorder.values.recorded(sibling.value).data),
                    None => "tombstone".to_owned(),
                });
                let mut values: Vec<String> = values.collect();
                values.sort_unstable();
                state.push((key.as_str().to_owned(), format!("[{}]", values.join(", "))));
            }
        }
        state
    }

    fn client_reply(recorder: &mut SiblingRecorder, answer: Self::Answer) -> Reply {
        let SiblingRecorder { reports, values } = recorder;
        match answer {
            SiblingAnswer::Refused(_) => Reply::Refused,
            SiblingAnswer::Unknown => Reply::Uncertain,
            SiblingAnswer::Written { stamp, context, .. } => Reply::Written {
                version: Some(reports.version(&stamp.version(), true)),
                context: context.map(|clock| Context::Clocks(vec![clock])),
            },
            SiblingAnswer::Siblings {
                siblings,
                context,
                told,
            } => Reply::Siblings {
                read: Read {
                    siblings: siblings
                        .iter()
                        .map(|sibling| reports.sibling(sibling, values))
                        .collect(),
                    context: told.map(|context| reports.clock(&context)),
                    last: false,
                },
                context: Some(Context::Clocks(context)),
                each: Vec::new(),
            },
        }
    }
}

impl<N> Serves<Registers> for N
where
    N: StoreNode<Request = RegisterRequest, Answer: Into<ServedResponse>>,
{
    type Recorder = ();

    fn recorder(_: &Plan) {}

    fn behaviour(_: u32) -> registers::Behaviour {
        registers::Behaviour::default()
    }

    fn store_request(request: ClientRequest<Registers>) -> RegisterRequest {
        RegisterRequest::new(request.key, request.payload)
    }

    fn behaviour_with_retries(_: u32) -> registers::Behaviour {
        registers::Behaviour {
            repeats: true,
            ..registers::Behaviour::default()
        }
    }

    fn retryable_request(request: ClientRequest<Registers>) -> RegisterRequest {
        numbered_request(request)
    }

    fn client_reply((): &mut (), answer: N::Answer) -> registers::Reply {
        register_reply(answer.into())
    }
}

/// The request of a client that retries, which numbers its writes.
pub(super) fn numbered_request(request: ClientRequest<Registers>) -> RegisterRequest {
    // The operations of a run are numbered in the order in which they begin.
    let numbered = NumberedWrite {
        client: request.client.as_str().to_owned(),
        number: request.id.into(),
    };
    let is_write = request.payload != RegisterAct::Read;
    RegisterRequest {
        numbered: is_write.then_some(numbered),
        ..RegisterRequest::new(request.key, request.payload)
    }
}

pub(super) fn register_reply(response: ServedResponse) -> registers::Reply {
    match response.answer {
        RegisterAnswer::Value(value) => registers::Reply::Value(value.unwrap_or_default()),
        // Clients of registers access one key per request.
        RegisterAnswer::Done | RegisterAnswer::Each { .. } => registers::Reply::Done,
        RegisterAnswer::Mismatch(_) => registers::Reply::Mismatch,
        RegisterAnswer::Unavailable => registers::Reply::Failed,
        RegisterAnswer::Unknown => registers::Reply::Uncertain,
    }
}

pub(super) fn transaction_reply(response: ServedResponse) -> collections::Reply {
    let read_value = |answer| match answer {
        RegisterAnswer::Value(value) => value.unwrap_or_default(),
        _ => Json::Null,
    };
    match response.answer {
        RegisterAnswer::Each { answers, .. } => {
            collections::Reply::Answered(answers.into_iter().map(read_value).collect())
        }
        RegisterAnswer::Unavailable => collections::Reply::Refused,
        // Clients of transactions send no other requests.
        _ => collections::Reply::Uncertain,
    }
}

/// Decodes one micro-operation of a transaction from the clients' JSON.
pub(super) fn parse_micro_op(operation: &Json) -> (Key, RegisterAct) {
    let act = match operation["op"].as_str() {
        Some("put") => RegisterAct::Write(operation["value"].clone()),
        Some("delete") => RegisterAct::Delete,
        _ => RegisterAct::Read,
    };
    (operation["key"].as_str().unwrap_or_default().into(), act)
}
