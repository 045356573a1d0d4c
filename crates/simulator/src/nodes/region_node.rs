//! Lets the nodes of the store `raft` serve the clients of registers and of transactions in process.

use serde_json::{Value as Json, json};
use sibcheck_checkers::collections::Model;
use sibcheck_stores::{
    Change, EffectsOf, Load, RegisterAct, RegisterAnswer, RegisterRequest, RequestId, Setting,
    Store, StoreNode,
    raft::freshness::{Freshness, ServedResponse},
    regions::{self, RegionNode, Response, key_of},
};

use super::{
    Serves,
    serves::{numbered_request, parse_micro_op, register_reply, transaction_reply},
    store_messages,
};
use crate::{
    plans::Plan,
    simulation::Nanos,
    workloads::{ClientRequest, Collections, Registers, collections, registers},
};

/// A [`RegionNode`]. Rust cannot tell a type of another crate from those that serve registers by the blanket implementation.
#[derive(Debug)]
pub struct SimulatedRegionNode(pub RegionNode);

impl StoreNode for SimulatedRegionNode {
    type Request = regions::ClientRequest;
    type Answer = Response;
    type Message = regions::Envelope;
    type Place = regions::GroupPlace;
    type Record = regions::GroupRecord;

    const BATCHES_TEAR: bool = RegionNode::BATCHES_TEAR;

    fn create(setting: Setting) -> Self {
        Self(RegionNode::create(setting))
    }

    fn build(store: Store, setting: Setting) -> Self {
        Self(RegionNode::build(store, setting))
    }

    fn start(
        &mut self,
        found: &mut dyn Iterator<Item = (Self::Place, Self::Record)>,
        effects: &mut EffectsOf<Self>,
    ) {
        self.0.start(found, effects);
    }

    fn request(
        &mut self,
        id: RequestId,
        request: Self::Request,
        wall_ns: &mut dyn FnMut() -> u64,
        effects: &mut EffectsOf<Self>,
    ) {
        self.0.request(id, request, wall_ns, effects);
    }

    fn message(&mut self, from: u32, message: &Self::Message, effects: &mut EffectsOf<Self>) {
        self.0.message(from, message, effects);
    }

    fn timer(&mut self, timer: u32, effects: &mut EffectsOf<Self>) {
        self.0.timer(timer, effects);
    }

    fn change_members(&mut self, change: Change, effects: &mut EffectsOf<Self>) {
        self.0.change_members(change, effects);
    }

    fn remove_member(&mut self, node: u32, effects: &mut EffectsOf<Self>) {
        self.0.remove_member(node, effects);
    }

    fn situations(&self) -> Vec<(&'static str, u64)> {
        self.0.situations()
    }

    fn message_type(message: &Self::Message) -> Option<&'static str> {
        RegionNode::message_type(message)
    }

    fn describe_state(&self) -> Vec<(String, String)> {
        self.0.describe_state()
    }

    fn load(&self) -> Load {
        self.0.load()
    }
}

impl Serves<Registers> for SimulatedRegionNode {
    type Recorder = ();

    fn recorder(_: &Plan) {}

    fn behaviour(_: u32) -> registers::Behaviour {
        registers::Behaviour::default()
    }

    fn store_request(request: ClientRequest<Registers>) -> regions::ClientRequest {
        regions::ClientRequest::Register(RegisterRequest::new(request.key, request.payload))
    }

    fn behaviour_with_retries(_: u32) -> registers::Behaviour {
        registers::Behaviour {
            repeats: true,
            ..registers::Behaviour::default()
        }
    }

    fn retryable_request(request: ClientRequest<Registers>) -> regions::ClientRequest {
        regions::ClientRequest::Register(numbered_request(request))
    }

    fn client_reply((): &mut (), response: Response) -> registers::Reply {
        register_reply(response.into())
    }
}

impl Serves<Collections> for SimulatedRegionNode {
    /// Whether the dialect is `store-mixed`, whose clients need whole responses.
    type Recorder = bool;

    fn recorder(plan: &Plan) -> bool {
        plan.transactions()
            .is_some_and(|options| options.messages == collections::Messages::Mixed)
    }

    fn behaviour(_: u32) -> Model {
        Model::Transactions
    }

    fn store_request(request: ClientRequest<Collections>) -> regions::ClientRequest {
        let body = &request.payload.argument;
        let keyed = |operations: &Json| {
            let parts = operations.as_array().into_iter().flatten();
            RegisterAct::Transaction(
                parts
                    .map(|part| (key_of(&part["key"]), parse_micro_op(part).1))
                    .collect(),
            )
        };
        let (Some(fields), Some(kind)) = (body.as_object(), body["type"].as_str()) else {
            return regions::ClientRequest::Register(RegisterRequest::new(
                request.key,
                keyed(body),
            ));
        };
        // Clients send nothing malformed.
        let act = match kind {
            "txn_execute" => keyed(&body["operations"]),
            "write" => RegisterAct::Write(body["value"].clone()),
            "read" | "follower_read" | "ryw_read" => RegisterAct::Read,
            _ => {
                return store_messages::decode(kind, fields)
                    .unwrap_or(regions::ClientRequest::Regions);
            }
        };
        let staleness = body["max_staleness_ms"].as_u64().map(Nanos::from_millis);
        regions::ClientRequest::Register(RegisterRequest {
            numbered: store_messages::numbered(fields).unwrap_or_default(),
            fresh: staleness
                .map(Freshness::Within)
                .or(body["last_write_index"].as_u64().map(Freshness::After)),
            ..RegisterRequest::new(key_of(&body["key"]), act)
        })
    }

    fn client_reply(is_mixed: &mut bool, response: Response) -> collections::Reply {
        match response {
            Response::Register(ServedResponse { answer, basis }) if *is_mixed => {
                collections::Reply::Answered(match answer {
                    RegisterAnswer::Value(value) => json!({"value": value}),
                    RegisterAnswer::Done => json!({"commit_index": basis.map(|basis| basis.index)}),
                    RegisterAnswer::Each { index, answers } => {
                        json!({"log_index": index, "results": store_messages::results(&answers)})
                    }
                    _ => return transaction_reply(answer.into()),
                })
            }
            Response::Register(answered) => transaction_reply(answered),
            Response::Decided(regions::Decision::Aborted { .. }) => collections::Reply::Refused,
            // Of a response's type, clients need only to know whether it is an error.
            other => {
                collections::decode_response("", store_messages::encode("", other, &[]).into())
                    .unwrap_or(collections::Reply::Uncertain)
            }
        }
    }
}
