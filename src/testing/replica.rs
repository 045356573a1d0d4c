//! Replicated data types as nodes of a simulated cluster, which send each other their whole state.

use std::{fmt, sync::Arc};

use serde::{Serialize, de::DeserializeOwned};
use serde_json::Value as Json;
use sibcheck_checkers::history::{Read, Sibling};
use sibcheck_simulator::{
    nodes::Serves,
    plans::Plan,
    workloads::{
        ClientRequest, Siblings,
        siblings::{ClientBehaviour, Context, RecordedValues, Reply, SiblingPayload, TaggedValue},
    },
};
use sibcheck_stores::{Effect, EffectsOf, Key, RequestId, Setting, StoreNode};

/// A value that a client writes. Stores can only copy and compare it.
pub use sibcheck_simulator::workloads::siblings::TaggedValue as Value;

/// One copy of a data type that keeps concurrent writes of a key beside each other.
///
/// sibcheck makes a cluster of several replicas. Now and then each sends its state to the others, which merge it.
/// What a replica has acknowledged survives a crash.
///
/// Prefer [`SiblingStore`](super::SiblingStore), whose every read is compared exactly.
pub trait Replica: Clone {
    /// What a client learns from a read beside the values, and passes back with a write that replaces them. `()`
    /// for types without such a context.
    type Context: Serialize + DeserializeOwned;

    /// An empty replica on the node with this name.
    fn new(node: &str) -> Self;

    /// The values of a key, none if it was never written.
    fn read(&self, key: &str) -> (Vec<Value>, Self::Context);

    /// Writes a value. It replaces what `context` covers; a client that has read nothing has no context.
    fn write(&mut self, key: &str, value: Value, context: Option<Self::Context>);

    /// Takes in what another replica has. A single node needs no such thing.
    fn merge(&mut self, _other: &Self) {}
}

/// A replica as a node of a cluster.
#[derive(Debug)]
pub(super) struct GossipNode<R> {
    replica: R,
    setting: Setting,
}

/// A client's request to a replica.
#[derive(Debug)]
pub(super) struct ReplicaRequest {
    key: Key,
    payload: SiblingPayload,
}

/// The answer of a replica.
#[derive(Clone, Debug)]
pub(super) enum ReplicaAnswer {
    /// The value was written.
    Written,
    /// The context was none that the replica gives out.
    Refused,
    /// The values of the key, and their context.
    Values(Vec<TaggedValue>, Json),
}

/// The state of a replica on its way to another one.
#[derive(Clone)]
pub(super) struct GossipState<R>(Arc<R>);

impl<R> fmt::Debug for GossipState<R> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("state")
    }
}

/// The only timer of a node.
const GOSSIP: u32 = 0;

impl<R: Replica> GossipNode<R> {
    fn write(&mut self, key: &Key, value: TaggedValue, context: Context) -> ReplicaAnswer {
        let context = match context {
            // A client that has read nothing.
            Context::Clocks(_) => None,
            Context::Opaque(context) => match serde_json::from_value(context) {
                Ok(context) => Some(context),
                Err(_) => return ReplicaAnswer::Refused,
            },
        };
        self.replica.write(key.as_str(), value, context);
        ReplicaAnswer::Written
    }
}

impl<R: Replica> StoreNode for GossipNode<R> {
    type Request = ReplicaRequest;
    type Answer = ReplicaAnswer;
    type Message = GossipState<R>;
    type Place = ();
    type Record = R;

    fn create(setting: Setting) -> Self {
        let replica = R::new(setting.name().as_str());
        Self { replica, setting }
    }

    fn start(&mut self, found: &mut dyn Iterator<Item = ((), R)>, effects: &mut EffectsOf<Self>) {
        if let Some(((), saved)) = found.last() {
            self.replica = saved;
        }
        if self.setting.cluster.len() > 1 {
            effects.push(Effect::SetTimer(self.setting.anti_entropy, GOSSIP));
        }
    }

    fn request(
        &mut self,
        id: RequestId,
        request: ReplicaRequest,
        _: &mut dyn FnMut() -> u64,
        effects: &mut EffectsOf<Self>,
    ) {
        let ReplicaRequest { key, payload } = request;
        let answer = match payload {
            SiblingPayload::Read => {
                let (values, context) = self.replica.read(key.as_str());
                match serde_json::to_value(context) {
                    Ok(context) => ReplicaAnswer::Values(values, context),
                    Err(_) => ReplicaAnswer::Refused,
                }
            }
            SiblingPayload::Write { value, context, .. } => self.write(&key, value, context),
        };
        if matches!(answer, ReplicaAnswer::Written) {
            effects.push(Effect::Persist((), self.replica.clone()));
            effects.push(Effect::Sync);
        }
        effects.push(Effect::Reply(id, answer));
    }

    fn message(&mut self, _: u32, message: &GossipState<R>, _: &mut EffectsOf<Self>) {
        self.replica.merge(&message.0);
    }

    fn timer(&mut self, _: u32, effects: &mut EffectsOf<Self>) {
        let state = GossipState(Arc::new(self.replica.clone()));
        let peers = self.setting.peers().into_iter();
        effects.extend(peers.map(|peer| Effect::Send(peer, state.clone())));
        effects.push(Effect::SetTimer(self.setting.anti_entropy, GOSSIP));
    }
}

/// The values of a run as they are recorded.
#[derive(Debug)]
pub(super) struct Recorder(RecordedValues);

impl<R: Replica> Serves<Siblings> for GossipNode<R> {
    type Recorder = Recorder;

    fn recorder(plan: &Plan) -> Recorder {
        Recorder(RecordedValues::of(&plan.values))
    }

    fn behaviour(_: u32) -> ClientBehaviour {
        ClientBehaviour {
            tagged: true,
            ..ClientBehaviour::default()
        }
    }

    fn store_request(request: ClientRequest<Siblings>) -> ReplicaRequest {
        ReplicaRequest {
            key: request.key,
            payload: request.payload,
        }
    }

    fn client_reply(Recorder(values): &mut Recorder, answer: ReplicaAnswer) -> Reply {
        match answer {
            ReplicaAnswer::Refused => Reply::Refused,
            ReplicaAnswer::Written => Reply::Written {
                version: None,
                context: None,
            },
            ReplicaAnswer::Values(siblings, context) => Reply::Siblings {
                read: Read {
                    siblings: siblings
                        .into_iter()
                        .map(|value| Sibling {
                            value: values.recorded(value),
                            tombstone: value.position.is_none(),
                            version: None,
                        })
                        .collect(),
                    context: None,
                    last: false,
                },
                context: Some(Context::Opaque(context)),
                each: Vec::new(),
            },
        }
    }
}
