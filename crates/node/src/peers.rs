//! The wire format of messages between the nodes of a served store.

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Map, Value as Json, json};
use sibcheck_base::outside::Outside;
use sibcheck_clocks::Actor;
use sibcheck_stores::{
    Key, ReplicaMessage, Siblings, Store,
    dynamo::{self, ring},
};

use super::{content::Content, requests::WireStamp};

/// A message between nodes that can be sent as JSON.
pub(super) trait PeerMessage: Sized {
    /// The type of these messages.
    const TYPE: &'static str;
    /// Whether only nodes with the same configuration can exchange them, so that each message names its
    /// sender's.
    const CONFIGURED: bool = false;

    /// The message's body, including its type.
    fn body(&self) -> Json;

    /// Parses a body.
    fn read(body: Json) -> Result<Self, serde_json::Error>;
}

/// The configuration that all nodes must share: the store with its quorums, and the names of the cluster in
/// order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Configuration {
    store: String,
    /// A hash of the names.
    cluster: u64,
}

impl Configuration {
    pub(super) fn of(store: Store, names: &[Actor]) -> Self {
        let names: Vec<&str> = names.iter().map(Actor::as_str).collect();
        Self {
            store: store.to_string(),
            // Node names contain no line feeds.
            cluster: ring::place(names.join("\n").as_bytes()),
        }
    }

    /// How the sender's configuration differs from this one; `None` if it is equal or the message names none.
    pub(super) fn differs(&self, body: &Map<String, Json>) -> Option<String> {
        let theirs = body.get(CONFIGURATION)?;
        let theirs: Self = match serde_json::from_value(theirs.clone()) {
            Ok(theirs) => theirs,
            Err(error) => return Some(Outside(error).to_string()),
        };
        if theirs.store != self.store {
            let (theirs, ours) = (Outside(theirs.store), &self.store);
            Some(format!(
                "its sender runs the store {theirs}, but this node runs {ours}"
            ))
        } else if theirs.cluster != self.cluster {
            Some("its node_ids differ from this node's, or are in another order".to_owned())
        } else {
            None
        }
    }
}

/// The field with the configuration of a message's sender.
pub(super) const CONFIGURATION: &str = "of";

/// The body that has a message as it is.
pub(super) fn whole<M: PeerMessage + Serialize>(message: &M) -> Json {
    json!({"type": M::TYPE, "told": message})
}

/// Parses a body that [`whole`] has made.
pub(super) fn read_whole<M: DeserializeOwned>(body: Json) -> Result<M, serde_json::Error> {
    #[derive(Deserialize)]
    struct Whole<M> {
        #[serde(rename = "told")]
        message: M,
    }
    serde_json::from_value(body).map(|Whole { message }| message)
}

impl PeerMessage for dynamo::Message<Content> {
    const TYPE: &'static str = "dynamo";
    const CONFIGURED: bool = true;

    fn body(&self) -> Json {
        whole(self)
    }

    fn read(body: Json) -> Result<Self, serde_json::Error> {
        read_whole(body)
    }
}

#[derive(Serialize, Deserialize)]
#[serde(bound(serialize = "S: Serialize", deserialize = "S: DeserializeOwned"))]
struct WireReplicate<S> {
    r#type: String,
    /// See [`ReplicaMessage::exchange`].
    exchange: bool,
    entries: Vec<WireEntry<S>>,
}

#[derive(Serialize, Deserialize)]
#[serde(bound(serialize = "S: Serialize", deserialize = "S: DeserializeOwned"))]
struct WireEntry<S> {
    key: Key,
    siblings: Siblings<Content, S>,
}

impl<S: WireStamp> PeerMessage for ReplicaMessage<Content, S> {
    const TYPE: &'static str = "replicate";

    fn body(&self) -> Json {
        let entry = |(key, siblings): &(Key, Siblings<Content, S>)| WireEntry {
            key: key.clone(),
            siblings: siblings.clone(),
        };
        let wire = WireReplicate {
            r#type: Self::TYPE.to_owned(),
            exchange: self.exchange,
            entries: self.entries.iter().map(entry).collect(),
        };
        serde_json::to_value(wire).unwrap_or_default()
    }

    fn read(body: Json) -> Result<Self, serde_json::Error> {
        let wire: WireReplicate<S> = serde_json::from_value(body)?;
        let entry = |entry: WireEntry<S>| (entry.key, entry.siblings);
        Ok(Self {
            exchange: wire.exchange,
            entries: wire.entries.into_iter().map(entry).collect(),
        })
    }
}
