//! Runs nodes of the store `dynamo` without network and disks: messages arrive immediately and in order.
#![allow(dead_code, reason = "no program needs all of it")]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
};

use serde::{Deserialize, Serialize};
use sibcheck_clocks::{Actor, DottedVersionVector, VectorClock};
use sibcheck_simulator::simulation::Nanos;
use sibcheck_stores::{
    Change, Effect, EffectsOf, Key, MaybeTombstone, Setting, SiblingAnswer, SiblingRequest, Store,
    StoreNode,
    dynamo::{Dynamo, DynamoInspection, Message, Place, Record},
};

/// A value; `None` is a tombstone.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct TextValue(pub(crate) Option<String>);

impl MaybeTombstone for TextValue {
    fn is_tombstone(&self) -> bool {
        self.0.is_none()
    }
}

pub(crate) type DynamoNode = Dynamo<TextValue>;
pub(crate) type DynamoResponse = SiblingAnswer<TextValue, DottedVersionVector>;

/// The number of messages and of their bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct MessageCounts {
    pub(crate) messages: u64,
    pub(crate) bytes: u64,
}

/// The nodes of a cluster.
pub(crate) struct DynamoCluster {
    store: Store,
    names: Arc<[Actor]>,
    pub(crate) nodes: Vec<DynamoNode>,
    queue: VecDeque<(u32, u32, Message<TextValue>)>,
    answers: VecDeque<DynamoResponse>,
    /// Counts of the sent messages by kind.
    pub(crate) sent: BTreeMap<&'static str, MessageCounts>,
    /// Nodes that cannot exchange messages with any other.
    pub(crate) cut_off: BTreeSet<u32>,
    /// Whether bytes are counted.
    pub(crate) sized: bool,
}

/// The key with a number, which has 10 bytes.
pub(crate) fn key(number: u32) -> Key {
    format!("key-{number:06}").as_str().into()
}

impl DynamoCluster {
    /// Starts `nodes` nodes of a store.
    pub(crate) fn new(store: &str, nodes: u32) -> Self {
        let store: Store = store.parse().unwrap();
        let mut cluster = Self {
            store,
            names: (1..=nodes).map(|n| format!("n{n}").into()).collect(),
            nodes: Vec::new(),
            queue: VecDeque::new(),
            answers: VecDeque::new(),
            sent: BTreeMap::new(),
            cut_off: BTreeSet::new(),
            sized: false,
        };
        cluster.nodes = (0..nodes).map(|node| cluster.new_node(node)).collect();
        for node in 0..nodes {
            cluster.act(node, |node, effects| {
                node.start(&mut std::iter::empty(), effects);
            });
        }
        cluster
    }

    /// Restarts a node. Its disk has nothing but the number of its starts.
    pub(crate) fn restart(&mut self, node: u32, incarnation: u64) {
        let identity = serde_json::json!({"identity": {"life": incarnation, "epoch": incarnation}});
        let identity: Record<TextValue> = serde_json::from_value(identity).unwrap();
        self.nodes[node as usize] = self.new_node(node);
        self.act(node, |node, effects| {
            let mut found = std::iter::once((Place::Identity, identity));
            node.start(&mut found, effects);
        });
        self.settle();
    }

    fn new_node(&self, position: u32) -> DynamoNode {
        let setting = Setting {
            position,
            cluster: Arc::clone(&self.names),
            disk: 0,
            anti_entropy: Nanos::from_millis(48),
        };
        DynamoNode::build(self.store, setting)
    }

    /// Lets a node do something, and queues the messages that it sends.
    pub(crate) fn act(
        &mut self,
        node: u32,
        act: impl FnOnce(&mut DynamoNode, &mut EffectsOf<DynamoNode>),
    ) {
        let mut effects = Vec::new();
        act(&mut self.nodes[node as usize], &mut effects);
        for effect in effects {
            match effect {
                Effect::Reply(_, answer) => self.answers.push_back(answer),
                Effect::Send(to, message) => {
                    let sent = self.sent.entry(message.body.kind_name()).or_default();
                    sent.messages += 1;
                    sent.bytes += if self.sized { message.bytes() } else { 0 };
                    self.queue.push_back((node, to, message));
                }
                Effect::Persist(..) | Effect::Remove(_) | Effect::Sync | Effect::SetTimer(..) => {}
            }
        }
    }

    /// Delivers all queued messages, and those that are sent as a result.
    pub(crate) fn settle(&mut self) {
        while let Some((from, to, message)) = self.queue.pop_front() {
            if !self.cut_off.contains(&from) && !self.cut_off.contains(&to) {
                self.act(to, |node, effects| node.message(from, &message, effects));
            }
        }
    }

    /// Fires the timer of every node, one after the other.
    pub(crate) fn round(&mut self) {
        for node in 0..u32::try_from(self.nodes.len()).unwrap() {
            self.act(node, |node, effects| node.timer(0, effects));
            self.settle();
        }
    }

    fn send_request(
        &mut self,
        node: u32,
        request: SiblingRequest<TextValue>,
    ) -> Option<DynamoResponse> {
        self.act(node, |node, effects| {
            node.request(1, request, &mut || 0, effects);
        });
        self.settle();
        self.answers.pop_front()
    }

    /// Writes a value, or deletes the key for `None`. Returns `None` if there is no answer yet.
    pub(crate) fn put(
        &mut self,
        node: u32,
        key: Key,
        context: Option<VectorClock>,
        value: Option<String>,
    ) -> Option<DynamoResponse> {
        let request = SiblingRequest::Put {
            client: "c1".into(),
            key,
            parents: context.into_iter().collect(),
            value: TextValue(value),
            quorum: None,
        };
        self.send_request(node, request)
    }

    /// Reads a key.
    pub(crate) fn get(&mut self, node: u32, key: Key) -> Option<DynamoResponse> {
        self.send_request(node, SiblingRequest::Get { key, quorum: None })
    }

    /// Writes a value of 100 bytes to each of `keys` keys, through an owner.
    pub(crate) fn fill(&mut self, keys: u32) {
        for number in 0..keys {
            let key = key(number);
            let owner = self.seen(0, &key).owners[0];
            let written = self.put(owner, key, None, Some(format!("{number:0100}")));
            assert!(matches!(written, Some(SiblingAnswer::Written { .. })));
        }
        self.sent.clear();
    }

    /// The state of a key at a node.
    pub(crate) fn seen(&self, node: u32, key: &Key) -> DynamoInspection<TextValue> {
        self.nodes[node as usize].inspected(key)
    }

    /// Lets a node leave or join, and returns the number of timer rounds until all nodes use the settled view
    /// and nothing more is handed over.
    pub(crate) fn change(&mut self, node: u32, change: Change) -> u32 {
        let handed = |cluster: &Self| cluster.of("messages that hand off hints").messages;
        let view = self.seen(0, &key(0)).view;
        self.act(node, |node, effects| node.change_members(change, effects));
        self.settle();
        let mut rounds = 0;
        loop {
            let before = handed(self);
            self.round();
            rounds += 1;
            let quiet = handed(self) == before;
            let settled = self.nodes.iter().all(|node| {
                let seen = node.inspected(&key(0));
                seen.view >= view + 2 && !seen.changes
            });
            if quiet && settled {
                return rounds;
            }
            assert!(rounds < 100_000, "it never ends");
        }
    }

    /// The count of sent messages of one kind.
    pub(crate) fn of(&self, kind: &str) -> MessageCounts {
        self.sent.get(kind).copied().unwrap_or_default()
    }

    /// The count of all messages sent since the last call.
    pub(crate) fn take_sent(&mut self) -> MessageCounts {
        let all = std::mem::take(&mut self.sent).into_values();
        all.fold(MessageCounts::default(), |all, sent| MessageCounts {
            messages: all.messages + sent.messages,
            bytes: all.bytes + sent.bytes,
        })
    }
}
