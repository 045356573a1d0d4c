//! An initialised node, with the names of its cluster and the requests that it has not answered yet.

use std::collections::BTreeMap;

use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Map, Value as Json, json};
use sibcheck_base::{outside::Outside, time::nanos};
use sibcheck_clocks::Actor;
use sibcheck_simulator::{
    protocol::{Envelope, ErrorCode, MalformedMessage, error_body, object},
    simulation::Nanos,
    workloads::Siblings,
};
use sibcheck_stores::{
    EffectsOf, GroupCommitStorage, Key, Outgoing, OutgoingOf, RequestId, SiblingAnswer,
    SiblingRequest, Storage, Store, StoreNode, apply_effects,
};

use crate::data_folder::{FolderError, Records};

use super::{
    benchmark::{Benchmark, Measurement},
    content::Content,
    peers::{CONFIGURATION, Configuration, PeerMessage},
    requests::{DecodedRequest, WireStamp, Word},
};

/// An initialised node of any store.
pub(super) trait RunningNode {
    /// The type of the messages between its peers.
    fn peer_type(&self) -> &'static str;

    /// Handles a message; `None` when its type is not known.
    fn handle(&mut self, envelope: &Envelope) -> Option<Result<Vec<NodeOutput>, MalformedMessage>>;

    /// Handles a timer.
    fn timer(&mut self, timer: u32) -> Vec<NodeOutput>;

    /// Requests that the next [`RunningNode::settle`] syncs everything.
    fn sync(&mut self);

    /// Performs the requested sync, or returns an error that has occurred since the last call.
    fn settle(&mut self) -> Result<(), FolderError>;
}

/// An output of an initialised node.
pub(super) enum NodeOutput {
    /// An answer to the request with this `msg_id`.
    Answer {
        to: String,
        msg_id: Json,
        body: Map<String, Json>,
    },
    /// A message to a peer.
    Message { to: String, body: Map<String, Json> },
    /// Something that the operator should know.
    Notice(String),
    /// A timer to set.
    Timer { after: Nanos, timer: u32 },
}

/// A store node that is served over the wire protocol. `K` is the kind of store.
pub(super) struct WireNode<K, N: ServedStore<K>> {
    node: N,
    /// Whether the cluster's membership can change.
    members_change: bool,
    configuration: Configuration,
    storage: GroupCommitStorage<Option<Records<N::Place, N::Record>>>,
    failed: Option<FolderError>,
    names: Vec<Actor>,
    /// The position of this node among them.
    here: u32,
    pending_requests: BTreeMap<RequestId, PendingRequest<N::Word>>,
    next: RequestId,
    measurement: Option<Measurement<N>>,
}

/// The client, key, type and `msg_id` of a request.
struct PendingRequest<W> {
    client: String,
    key: Key,
    word: W,
    msg_id: Option<Json>,
    /// When it came, if its answer tells how long it took.
    since_ns: Option<u64>,
}

/// What an answer may tell besides what the store says.
pub(super) struct Surroundings<'a> {
    /// The nodes of the cluster.
    pub(super) names: &'a [Actor],
    /// The position of this one.
    pub(super) here: u32,
    /// How long the request took, if that was measured.
    pub(super) took_ns: Option<u64>,
}

/// A store of kind `K` that can be served.
pub(super) trait ServedStore<K>:
    StoreNode<
        Message: PeerMessage,
        Place: Serialize + DeserializeOwned,
        Record: Serialize + DeserializeOwned,
    > + Sized
{
    /// A type of request.
    type Word: Copy;

    /// The type of a request, if the store knows it.
    fn word(envelope: &Envelope) -> Option<Self::Word>;

    /// Decodes the rest of the request. `names` are the nodes of the cluster.
    ///
    /// # Errors
    ///
    /// When a field is missing or invalid.
    fn decode(
        word: Self::Word,
        envelope: &Envelope,
        names: &[Actor],
    ) -> Result<DecodedRequest<Self::Request>, MalformedMessage>;

    /// The answer to a request of somebody who tests the node from outside; `None` if it is no such request.
    fn tested(
        &mut self,
        _envelope: &Envelope,
        _effects: &mut EffectsOf<Self>,
    ) -> Option<Result<Map<String, Json>, MalformedMessage>> {
        None
    }

    /// What the node is asked to measure; `None` if it is no such request.
    fn measured(_envelope: &Envelope) -> Option<Result<Benchmark<Self>, MalformedMessage>> {
        None
    }

    /// Whether the answer tells how long the request took.
    fn is_timed(_word: Self::Word) -> bool {
        false
    }

    /// Whether a request was carried out.
    fn succeeded(_answer: &Self::Answer) -> bool {
        true
    }

    /// The key of a request.
    fn key(request: &Self::Request) -> Key;

    /// The body of an answer without any fields.
    fn ok(word: Self::Word) -> Map<String, Json>;

    /// The body of the answer to a request.
    fn answer_body(
        word: Self::Word,
        key: &Key,
        answer: Self::Answer,
        surroundings: &Surroundings<'_>,
    ) -> Map<String, Json>;
}

impl<N, S, M> ServedStore<Siblings> for N
where
    N: StoreNode<
            Request = SiblingRequest<Content>,
            Answer = SiblingAnswer<Content, S>,
            Message = M,
            Place: Serialize + DeserializeOwned,
            Record: Serialize + DeserializeOwned,
        >,
    S: WireStamp,
    M: PeerMessage,
{
    type Word = Word;

    fn word(envelope: &Envelope) -> Option<Word> {
        Word::of(envelope, S::WORDS)
    }

    fn decode(
        word: Word,
        envelope: &Envelope,
        names: &[Actor],
    ) -> Result<DecodedRequest<SiblingRequest<Content>>, MalformedMessage> {
        word.decode(envelope, names)
    }

    fn key(request: &SiblingRequest<Content>) -> Key {
        request.key().clone()
    }

    fn ok(word: Word) -> Map<String, Json> {
        word.ok()
    }

    fn answer_body(
        word: Word,
        key: &Key,
        answer: SiblingAnswer<Content, S>,
        _: &Surroundings<'_>,
    ) -> Map<String, Json> {
        word.answer(key, answer)
    }
}

/// The wall clock of this machine in nanoseconds.
#[expect(clippy::disallowed_types, reason = "a served store lives in real time")]
pub(super) fn wall_ns() -> u64 {
    let since = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
    since.map_or(0, nanos)
}

/// The answer to a request, unless it expects none.
fn answer(envelope: &Envelope, body: Map<String, Json>) -> impl Iterator<Item = NodeOutput> {
    let answer = envelope.msg_id().map(|msg_id| NodeOutput::Answer {
        to: envelope.src.clone(),
        msg_id: msg_id.clone(),
        body,
    });
    answer.into_iter()
}

fn fixed_members() -> Map<String, Json> {
    let text = "this store does not support membership changes";
    error_body(ErrorCode::NotSupported, text)
}

impl<K: 'static, N: ServedStore<K>> WireNode<K, N> {
    /// Starts a node with the records found, and returns its first output.
    pub(super) fn begin(
        node: N,
        store: Store,
        (here, names): (u32, Vec<Actor>),
        records: Option<Records<N::Place, N::Record>>,
    ) -> Result<(Box<dyn RunningNode>, Vec<NodeOutput>), FolderError>
    where
        N: 'static,
    {
        let mut begun = Box::new(Self {
            node,
            members_change: store.members_change(),
            configuration: Configuration::of(store, &names),
            storage: GroupCommitStorage::new(records),
            failed: None,
            names,
            here,
            pending_requests: BTreeMap::new(),
            next: 0,
            measurement: None,
        });
        let mut effects = Vec::new();
        let Self { node, storage, .. } = &mut *begun;
        storage.recover(&mut |found| node.start(found, &mut effects))?;
        let outputs = begun.advance(effects);
        Ok((begun, outputs))
    }

    fn request(
        &mut self,
        envelope: &Envelope,
        word: N::Word,
        request: N::Request,
    ) -> Vec<NodeOutput> {
        let pending = PendingRequest {
            client: envelope.src.clone(),
            key: N::key(&request),
            word,
            msg_id: envelope.msg_id().cloned(),
            since_ns: N::is_timed(word).then(wall_ns),
        };
        self.next += 1;
        self.pending_requests.insert(self.next, pending);
        let mut effects = Vec::new();
        self.node
            .request(self.next, request, &mut wall_ns, &mut effects);
        self.advance(effects)
    }

    /// Lets the node change its own membership or that of another one. The answer only confirms that the node will not
    /// forget this; the change is complete when the members' views show it.
    fn change(
        &mut self,
        envelope: &Envelope,
        word: N::Word,
        change: impl FnOnce(&mut N, &mut EffectsOf<N>),
    ) -> Vec<NodeOutput> {
        if !self.members_change {
            return answer(envelope, fixed_members()).collect();
        }
        let mut effects = Vec::new();
        change(&mut self.node, &mut effects);
        let mut outputs = self.advance(effects);
        outputs.extend(answer(envelope, N::ok(word)));
        outputs
    }

    /// The answer to the question who the members are, as far as this node knows.
    fn members(&self, word: N::Word) -> Map<String, Json> {
        let Some(known) = self.node.membership() else {
            return fixed_members();
        };
        let name = |node: &u32| self.names.get(*node as usize).map(Actor::as_str);
        let names = |nodes: &[u32]| json!(nodes.iter().filter_map(name).collect::<Vec<_>>());
        let suspected_by = known.suspected_by.iter();
        let suspected_by =
            suspected_by.filter_map(|(node, by)| Some((name(node)?.to_owned(), names(by))));
        let mut body = N::ok(word);
        body.extend(object(json!({
            "view": known.version,
            "members": names(&known.members),
            "claimant": known.claimant.as_ref().and_then(name),
            "removed": names(&known.removed),
            "suspected": names(&known.suspected),
            "suspected_by": suspected_by.collect::<Map<_, _>>(),
            "awaited": names(&known.awaited),
        })));
        body.extend(known.next.map(|next| ("next".to_owned(), names(&next))));
        body
    }

    fn hear(&mut self, envelope: &Envelope) -> Result<Vec<NodeOutput>, MalformedMessage> {
        let kind = N::Message::TYPE;
        if let Some(what) = self.configuration.differs(&envelope.body) {
            return Err(envelope.malformed(format!("a message of {:?}: {what}", envelope.src)));
        }
        let message = N::Message::read(Json::Object(envelope.body.clone()))
            .map_err(|error| envelope.malformed(format!("{kind}: {}", Outside(error))))?;
        let Some((peer, _)) = (0u32..)
            .zip(&self.names)
            .find(|(_, name)| name.as_str() == envelope.src)
        else {
            let what = format!("{:?} is not a node of this cluster", envelope.src);
            return Err(envelope.malformed(what));
        };
        let mut effects = Vec::new();
        self.node.message(peer, &message, &mut effects);
        Ok(self.advance(effects))
    }

    /// Begins a measurement, unless one is under way.
    fn measure(&mut self, envelope: &Envelope, benchmark: Benchmark<N>) -> Vec<NodeOutput> {
        if self.measurement.is_some() {
            let text = "this node is already running a benchmark: retry when it is done";
            let body = error_body(ErrorCode::TemporarilyUnavailable, text);
            return answer(envelope, body).collect();
        }
        let requester = (envelope.src.clone(), envelope.msg_id().cloned());
        self.measurement = Some(Measurement::new(requester, benchmark));
        self.advance(Vec::new())
    }

    /// Carries out effects, goes on with a measurement if one is under way, and returns the outputs.
    fn advance(&mut self, effects: EffectsOf<N>) -> Vec<NodeOutput> {
        let mut outputs = self.apply_effects(effects);
        // A request may be answered at once, so this is a loop.
        while let Some(measurement) = &mut self.measurement {
            self.next += 1;
            if let Some(request) = measurement.next(self.next, wall_ns()) {
                let mut effects = Vec::new();
                self.node
                    .request(self.next, request, &mut wall_ns, &mut effects);
                outputs.extend(self.apply_effects(effects));
                continue;
            }
            if let Some(body) = measurement.report() {
                let (to, msg_id) = measurement.requester.clone();
                outputs.extend(msg_id.map(|msg_id| NodeOutput::Answer { to, msg_id, body }));
                self.measurement = None;
            }
            break;
        }
        outputs
    }

    /// Carries out effects, and returns the outputs among them.
    fn apply_effects(&mut self, mut effects: EffectsOf<N>) -> Vec<NodeOutput> {
        let mut outputs = Vec::new();
        let Self {
            names,
            here,
            pending_requests,
            configuration,
            measurement,
            ..
        } = self;
        let mut emit = |outgoing: OutgoingOf<N>| match outgoing {
            Outgoing::Send(peer, message) => {
                let name = names.get(peer as usize);
                let mut body = object(message.body());
                if N::Message::CONFIGURED {
                    body.insert(CONFIGURATION.into(), json!(configuration));
                }
                outputs.extend(name.map(|name| NodeOutput::Message {
                    to: name.as_str().to_owned(),
                    body,
                }));
            }
            Outgoing::Reply(request, answer) => {
                if let Some(measurement) = measurement
                    && measurement.answered(request, &answer, N::succeeded(&answer), wall_ns())
                {
                    return;
                }
                outputs.extend(pending_requests.remove(&request).and_then(|pending| {
                    let took_ns = pending
                        .since_ns
                        .map(|since| wall_ns().saturating_sub(since));
                    let surroundings = Surroundings {
                        names,
                        here: *here,
                        took_ns,
                    };
                    Some(NodeOutput::Answer {
                        to: pending.client,
                        // A request without `msg_id` expects no answer.
                        msg_id: pending.msg_id?,
                        body: N::answer_body(pending.word, &pending.key, answer, &surroundings),
                    })
                }));
            }
            Outgoing::SetTimer(after, timer) => outputs.push(NodeOutput::Timer { after, timer }),
        };
        if let Err(error) = apply_effects::<N, _>(&mut effects, &mut self.storage, &mut emit) {
            self.failed.get_or_insert(error);
        }
        outputs.extend(self.node.take_notices().into_iter().map(NodeOutput::Notice));
        outputs
    }
}

impl<K: 'static, N: ServedStore<K>> RunningNode for WireNode<K, N> {
    fn peer_type(&self) -> &'static str {
        N::Message::TYPE
    }

    fn handle(&mut self, envelope: &Envelope) -> Option<Result<Vec<NodeOutput>, MalformedMessage>> {
        if envelope.kind() == N::Message::TYPE {
            return Some(self.hear(envelope));
        }
        let mut effects = Vec::new();
        if let Some(done) = self.node.tested(envelope, &mut effects) {
            let mut outputs = self.advance(effects);
            return Some(done.map(|body| {
                outputs.extend(answer(envelope, body));
                outputs
            }));
        }
        if let Some(benchmark) = N::measured(envelope) {
            return Some(benchmark.map(|benchmark| self.measure(envelope, benchmark)));
        }
        let word = N::word(envelope)?;
        let decoded = N::decode(word, envelope, &self.names);
        Some(decoded.map(|decoded| match decoded {
            DecodedRequest::Store(request) => self.request(envelope, word, request),
            DecodedRequest::Change(change) => self.change(envelope, word, |node, effects| {
                node.change_members(change, effects);
            }),
            DecodedRequest::Remove(dead) => self.change(envelope, word, |node, effects| {
                node.remove_member(dead, effects);
            }),
            DecodedRequest::Members => answer(envelope, self.members(word)).collect(),
            DecodedRequest::Immediate(body) => answer(envelope, body).collect(),
        }))
    }

    fn timer(&mut self, timer: u32) -> Vec<NodeOutput> {
        let mut effects = Vec::new();
        self.node.timer(timer, &mut effects);
        self.advance(effects)
    }

    fn sync(&mut self) {
        // This only schedules the sync, so it cannot fail.
        let _ = Storage::sync(&mut self.storage);
    }

    fn settle(&mut self) -> Result<(), FolderError> {
        match self.failed.take() {
            Some(error) => Err(error),
            None => self.storage.settle(),
        }
    }
}
