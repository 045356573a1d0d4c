//! One node of a fully replicated cluster: a sibling store with replication and anti-entropy.
//!
//! The node that receives a write coordinates it: it creates the version, makes it durable, sends
//! the key's **whole** sibling set to every peer, and answers without waiting for them. Whole sets
//! keep every replica causally closed. Contexts rely on this: a context that covers a dot covers
//! all that the dot superseded. Anti-entropy repairs what lost messages leave behind: on a timer
//! each node sends its state to the next peer in turn, which merges it and sends back what the
//! first one lacks.

use std::{collections::BTreeMap, fmt::Debug, sync::Arc};

use sibcheck_base::{sorting::Gather as _, time::Nanos};

use super::{
    ActorScheme, DottedStore, Effect, EffectsOf, Key, ReadContext, RequestId, Setting,
    SiblingAnswer, SiblingRequest, SiblingStore, Siblings, Store, StoreError, StoreNode,
    VersionedStore,
    faulty::{FaultyStep, Mutation},
};

/// The steps of [`Replica`] that a planted bug may replace.
#[derive(Clone, Copy, Debug)]
pub struct ReplicaRules {
    /// A write is durable before it is acknowledged and replicated.
    pub sync_before_answer: bool,
}

impl Default for ReplicaRules {
    /// The correct replica.
    fn default() -> Self {
        Self {
            sync_before_answer: true,
        }
    }
}

/// A message between replicas.
#[derive(Clone, Debug, PartialEq)]
pub struct ReplicaMessage<V, S> {
    /// The keys of the message, each with its whole sibling set.
    pub entries: Arc<[(Key, Siblings<V, S>)]>,
    /// True when the receiver should send back what the sender lacks, of these keys and of all
    /// others.
    pub exchange: bool,
}

impl<V, S> ReplicaMessage<V, S> {
    fn new(entries: impl IntoIterator<Item = (Key, Siblings<V, S>)>, exchange: bool) -> Self {
        Self {
            entries: entries.into_iter().collect(),
            exchange,
        }
    }
}

/// A sibling store as a node of a fully replicated cluster.
#[derive(Clone, Debug)]
pub struct Replica<T> {
    store: T,
    /// The positions of the other nodes.
    peers: Vec<u32>,
    anti_entropy: Nanos,
    rules: ReplicaRules,
    mutation: Mutation,
    /// How many rounds of anti-entropy there were. Decides which peer is next.
    rounds: usize,
}

/// The siblings of a store.
type SiblingsOf<T> = Siblings<<T as SiblingStore>::Value, <T as SiblingStore>::Stamp>;

/// The messages of its replicas.
type MessageOf<T> = ReplicaMessage<<T as SiblingStore>::Value, <T as SiblingStore>::Stamp>;

/// The effects of its replicas.
type Effects<T> = EffectsOf<Replica<T>>;

/// The only timer of a replica.
const ANTI_ENTROPY: u32 = 0;

/// A sibling store that can be created for a node.
pub trait MakeStore: SiblingStore {
    /// Creates the store of a node, with the planted bug of `store` if it has one.
    fn make(store: Store, setting: &Setting) -> Self;
}

impl<V: Clone + Debug + PartialEq> MakeStore for VersionedStore<V> {
    fn make(store: Store, setting: &Setting) -> Self {
        let scheme = if setting.cluster.len() < 2 {
            ActorScheme::Client
        } else {
            ActorScheme::ClientAtNode(setting.name())
        };
        let rules = store.mutation().versioned();
        Self::new(scheme, rules)
    }
}

impl<V: Clone + Debug + PartialEq> MakeStore for DottedStore<V> {
    fn make(store: Store, setting: &Setting) -> Self {
        let rules = store.mutation().dotted();
        Self::new(setting.name(), rules)
    }
}

impl<T: MakeStore> StoreNode for Replica<T> {
    type Request = SiblingRequest<T::Value>;
    type Answer = SiblingAnswer<T::Value, T::Stamp>;
    type Message = MessageOf<T>;
    type Place = Key;
    type Record = SiblingsOf<T>;

    fn create(setting: Setting) -> Self {
        Self::build(Store::DOTTED, setting)
    }

    fn build(store: Store, setting: Setting) -> Self {
        Self {
            store: T::make(store, &setting),
            peers: setting.peers(),
            anti_entropy: setting.anti_entropy,
            rules: store.mutation().replica(),
            mutation: store.mutation(),
            rounds: 0,
        }
    }

    fn start(
        &mut self,
        found: &mut dyn Iterator<Item = (Key, SiblingsOf<T>)>,
        effects: &mut Effects<T>,
    ) {
        for (key, siblings) in found {
            self.store.receive_replica(&key, &siblings);
        }
        if !self.peers.is_empty() {
            effects.push(Effect::SetTimer(self.anti_entropy, ANTI_ENTROPY));
        }
    }

    fn request(
        &mut self,
        id: RequestId,
        request: SiblingRequest<T::Value>,
        wall_ns: &mut dyn FnMut() -> u64,
        effects: &mut Effects<T>,
    ) {
        let answer = match request {
            _ if request.quorum().is_some() => SiblingAnswer::Refused(StoreError::NoQuorums),
            SiblingRequest::Get { key, .. } => {
                let siblings = self.lookup(&key);
                let (context, key_context) = match T::read_context(&siblings) {
                    ReadContext::OfKey(clock) => {
                        let clock = self.mutation.context(&siblings, clock);
                        (vec![clock.clone()], Some(clock))
                    }
                    ReadContext::OfSiblings(clocks) => (clocks, None),
                };
                SiblingAnswer::Siblings {
                    context,
                    told: key_context,
                    siblings,
                }
            }
            SiblingRequest::Put {
                client,
                key,
                parents,
                value,
                ..
            } => {
                self.store.look_at_clock(wall_ns);
                match self.store.put(client.as_str(), &key, &parents, value) {
                    Ok(stamp) => {
                        self.spread(&key, effects);
                        SiblingAnswer::Written {
                            context: T::write_context(&stamp),
                            stamp,
                            key,
                        }
                    }
                    Err(error) => SiblingAnswer::Refused(error),
                }
            }
        };
        effects.push(Effect::Reply(id, answer));
    }

    /// Merges a peer's siblings. They are written to storage but not synced: the coordinator has
    /// them on storage.
    fn message(&mut self, from: u32, message: &MessageOf<T>, effects: &mut Effects<T>) {
        for (key, siblings) in message.entries.iter() {
            if self.store.receive_replica(key, siblings) {
                effects.push(Effect::Persist(key.clone(), self.store.get(key)));
            }
        }
        if message.exchange {
            let theirs: BTreeMap<_, _> = message
                .entries
                .iter()
                .map(|(key, siblings)| (key, siblings))
                .gather();
            let lacking: Vec<_> = self
                .state()
                .filter(|(key, mine)| theirs.get(key).is_none_or(|theirs| theirs.lacks(mine)))
                .collect();
            if !lacking.is_empty() {
                effects.push(Effect::Send(from, ReplicaMessage::new(lacking, false)));
            }
        }
    }

    /// Starts a round of anti-entropy, and sets the timer for the next one.
    fn timer(&mut self, _: u32, effects: &mut Effects<T>) {
        if self.peers.is_empty() {
            return;
        }
        let peer = self.peers[self.rounds % self.peers.len()];
        self.rounds += 1;
        effects.push(Effect::Send(peer, ReplicaMessage::new(self.state(), true)));
        effects.push(Effect::SetTimer(self.anti_entropy, ANTI_ENTROPY));
    }

    fn message_type(message: &MessageOf<T>) -> Option<&'static str> {
        Some(if message.exchange {
            "anti-entropy"
        } else {
            "replicate"
        })
    }

    fn local_reads(&self) -> Vec<(Key, Self::Answer)> {
        self.state()
            .map(|(key, siblings)| (key, siblings.into_response()))
            .collect()
    }
}

impl<T: MakeStore> Replica<T> {
    /// The underlying store.
    pub const fn store(&self) -> &T {
        &self.store
    }

    /// The siblings that a read of a key returns.
    fn lookup(&self, key: &Key) -> SiblingsOf<T> {
        if self.mutation.is(FaultyStep::ValueOfOtherKey)
            && let Some(next) = self.store.keys().find(|stored| *stored >= key)
        {
            return self.store.get(next);
        }
        self.store.get(key)
    }

    /// Makes the siblings of a key durable, and sends them to every peer.
    fn spread(&mut self, key: &Key, effects: &mut Effects<T>) {
        let siblings = self.store.get(key);
        effects.push(Effect::Persist(key.clone(), siblings.clone()));
        if self.rules.sync_before_answer {
            effects.push(Effect::Sync);
        }
        if !self.peers.is_empty() {
            let message = ReplicaMessage::new([(key.clone(), siblings)], false);
            let to_peers = self
                .peers
                .iter()
                .map(|&peer| Effect::Send(peer, message.clone()));
            effects.extend(to_peers);
        }
    }

    fn state(&self) -> impl Iterator<Item = (Key, SiblingsOf<T>)> + '_ {
        self.store
            .keys()
            .map(|key| (key.clone(), self.store.get(key)))
    }
}

#[cfg(test)]
mod tests {
    use super::super::DottedStore;
    use super::*;

    type Node = Replica<DottedStore<u32>>;

    fn node(position: u32, nodes: u32) -> Node {
        let setting = Setting {
            disk: 0,
            position,
            cluster: (1..=nodes).map(|node| format!("n{node}").into()).collect(),
            anti_entropy: Nanos(10),
        };
        Replica::create(setting)
    }

    fn values(node: &Node, key: &str) -> Vec<u32> {
        let mut values: Vec<_> = node
            .store()
            .get(&key.into())
            .iter()
            .map(|sibling| sibling.value)
            .collect();
        values.sort_unstable();
        values
    }

    fn write(node: &mut Node, key: &str, value: u32, effects: &mut EffectsOf<Node>) {
        let put = SiblingRequest::Put {
            client: "c1".into(),
            key: key.into(),
            parents: Vec::new(),
            value,
            quorum: None,
        };
        node.request(7, put, &mut || 0, effects);
    }

    fn sent(effects: EffectsOf<Node>) -> Vec<(u32, <Node as StoreNode>::Message)> {
        effects
            .into_iter()
            .filter_map(|effect| match effect {
                Effect::Send(to, message) => Some((to, message)),
                _ => None,
            })
            .collect()
    }

    #[test]
    fn a_write_is_durable_before_it_is_sent() {
        let mut node = node(0, 3);
        let mut effects = Vec::new();
        write(&mut node, "x", 1, &mut effects);
        assert!(matches!(
            effects[..],
            [
                Effect::Persist(..),
                Effect::Sync,
                Effect::Send(1, _),
                Effect::Send(2, _),
                Effect::Reply(7, SiblingAnswer::Written { .. })
            ]
        ));
    }

    #[test]
    fn one_exchange_makes_two_replicas_equal() {
        let (mut a, mut b) = (node(0, 2), node(1, 2));
        let mut ignored = Vec::new();
        write(&mut a, "x", 1, &mut ignored);
        write(&mut b, "x", 2, &mut ignored);
        write(&mut b, "y", 3, &mut ignored);
        let mut effects = Vec::new();
        a.timer(ANTI_ENTROPY, &mut effects);
        let mut answers = Vec::new();
        for (_, message) in sent(effects) {
            b.message(0, &message, &mut answers);
        }
        for (to, message) in sent(answers) {
            assert_eq!(to, 0);
            a.message(1, &message, &mut ignored);
        }
        for node in [&a, &b] {
            assert_eq!(values(node, "x"), [1, 2]);
            assert_eq!(values(node, "y"), [3]);
        }
        let mut quiet = Vec::new();
        b.timer(ANTI_ENTROPY, &mut quiet);
        let mut answers = Vec::new();
        for (_, message) in sent(quiet) {
            a.message(1, &message, &mut answers);
        }
        assert_eq!(
            answers,
            [],
            "equal replicas have nothing to tell each other"
        );
    }
}
