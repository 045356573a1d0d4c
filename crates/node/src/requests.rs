//! The requests that a served store understands, and its answers.
//!
//! Each store speaks the dialect of its type of versions, `vc` or `dvv`. A store with dots also has requests
//! of its own: deletes, resolving writes, the number of nodes that must answer, and joining and leaving
//! (`examples/dialects/dynamo.toml`).
//!
//! - In `dvv`, a deleted key reads as empty.
//! - In `dvv-full`, `resolve` requires a `context`. `delete` is like `put`, but its `value` is a marker, null by
//!   default. `get` returns the marker with the field `deleted`.
//!
//! Only `dynamo` accepts `r`, `w` and these requests:
//!
//! | request | fields | response |
//! | --- | --- | --- |
//! | `leave`, `join` | none | `leave_ok` or `join_ok` once the request is durable; error 10 if membership is fixed |
//! | `remove` | `node` | `remove_ok`; the node tries for 512 rounds, about a minute, so confirm with `members` |
//! | `members` | none | `members_ok` with the fields below |
//!
//! | field of `members_ok` | meaning |
//! | --- | --- |
//! | `members`, `next` | the members now, and after the pending change |
//! | `view` | the version of the member list |
//! | `claimant` | the node that makes membership changes |
//! | `removed` | the nodes that were removed and have not rejoined |
//! | `suspected` | the peers that this node suspects |
//! | `suspected_by` | for each suspected node, the nodes that suspect it; peers share suspicions only with `-swim` |
//! | `awaited` | the nodes that delay a change; only the claimant returns this field |
//!
//! Reads and writes follow these rules:
//!
//! - `r` in a read and `w` in a write override the quorum, from 1 to N. A larger value gets error 12.
//! - A write takes its `context` from a `get_ok`. A write without a context replaces nothing.
//! - You can also build a context from the `version_vector` and the `dot` of a `put_ok`, if the vector has all earlier
//!   dots of that node. Otherwise such a context would cover values that you have not seen, so read first.
//! - `context` and `version_vector` carry a hash of their key in the entry `sibcheck:key`. Using them for another key
//!   gets error 12. A context without the entry, such as one from `dvv_get_ok`, is accepted as is.
//! - A key's siblings may total 8 MB of JSON, dots included. The merged siblings then fit into one message even if
//!   every owner accepted that much separately. Larger writes get error 12.
//!
//! To remove a dead node, send `remove` to another member. If several nodes are dead, remove them all: a removal waits
//! for every member that is not being removed.
//!
//! - Data held only by removed nodes is lost. Without `-blocking`, that may be a value that was read but never
//!   acknowledged, even if fewer than W nodes are removed.
//! - If a removed node comes back, it discards its data, reports this on stderr, and awaits `join`.
//! - Use `leave` for a reachable node. Removed nodes that can reach only each other keep serving requests, if there are
//!   enough of them for a quorum.

use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Map, Value as Json, json};
use sibcheck_clocks::{Actor, DottedVersionVector, VectorClock};
use sibcheck_simulator::protocol::{Envelope, ErrorCode, MalformedMessage, error_body, object};
use sibcheck_stores::{Change, Key, Sibling, SiblingAnswer, SiblingRequest, Stamp, dynamo::ring};

use super::content::Content;

/// The entry by which a context names its key, beside its events. The counter is a hash of the key.
///
/// Without it, a context that a client mixes up with that of another key could supersede values that nobody has seen.
/// Contexts that clients make themselves from the answers to writes do not have it.
const OF_KEY: &str = "sibcheck:key";

/// The counter of [`OF_KEY`] for a key: 32 bits of its hash, plus one, as clocks have no zeros.
fn mark(key: &Key) -> u64 {
    (ring::place(key.as_str().as_bytes()) >> 32) + 1
}

/// The events of a context that a client sent for this key; `None` if it names another key.
fn events(context: VectorClock, key: &Key) -> Option<VectorClock> {
    match context.get(OF_KEY) {
        0 => Some(context),
        of if of == mark(key) => {
            let entries = context.iter().filter(|(actor, _)| actor.as_str() != OF_KEY);
            let entries = entries.map(|(actor, counter)| (actor.clone(), counter));
            VectorClock::from_entries(entries).ok()
        }
        _ => None,
    }
}

/// A store's type of versions, with its wire format.
pub(super) trait WireStamp: Stamp + Serialize + DeserializeOwned {
    /// The request types that such a store understands.
    const WORDS: &'static [Word];
    /// Whether answers to reads contain the number of siblings.
    const COUNTS: bool = false;

    /// Adds the version of a write to its answer.
    fn written(&self, key: &Key, body: &mut Map<String, Json>);

    /// The field that holds a sibling's version, with its value.
    fn field(&self) -> (&'static str, Json);
}

impl WireStamp for VectorClock {
    const WORDS: &'static [Word] = &[
        word("vc_read", Does::Read { own: false }),
        word("vc_write", Does::Write { own: false }),
    ];
    const COUNTS: bool = true;

    fn written(&self, key: &Key, body: &mut Map<String, Json>) {
        body.insert("key".into(), json!(key));
        body.insert("vc".into(), json!(self));
    }

    fn field(&self) -> (&'static str, Json) {
        ("vc", json!(self))
    }
}

impl WireStamp for DottedVersionVector {
    const WORDS: &'static [Word] = &[
        word("dvv_get", Does::Read { own: false }),
        word("dvv_update", Does::Write { own: false }),
        word("get", Does::Read { own: true }),
        word("put", Does::Write { own: true }),
        word("resolve", Does::Resolve),
        word("delete", Does::Delete),
        word("join", Does::Change(Change::Join)),
        word("leave", Does::Change(Change::Leave)),
        word("remove", Does::Remove),
        word("members", Does::ListMembers),
    ];

    fn written(&self, _: &Key, body: &mut Map<String, Json>) {
        body.insert("dot".into(), json!(self.dot()));
        body.insert("version_vector".into(), json!(self.past()));
    }

    fn field(&self) -> (&'static str, Json) {
        ("dot", json!(self.dot()))
    }
}

/// A type of request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Word {
    name: &'static str,
    does: Does,
}

const fn word(name: &'static str, does: Does) -> Word {
    Word { name, does }
}

/// What a request does. Only the store's own requests can set the number of nodes that must answer, and see
/// tombstones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Does {
    Read { own: bool },
    Write { own: bool },
    Resolve,
    Delete,
    Change(Change),
    Remove,
    ListMembers,
}

/// A decoded request.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum DecodedRequest<R = SiblingRequest<Content>> {
    /// A read or write.
    Store(R),
    /// A change of the node's membership.
    Change(Change),
    /// The removal of another node, by position.
    Remove(u32),
    /// The question who the members are.
    Members,
    /// The response to a request that needs no store.
    Immediate(Map<String, Json>),
}

/// The position of the node that is to be removed.
///
/// # Errors
///
/// When the request names none, or the node that is asked.
pub(super) fn dead_node(envelope: &Envelope, names: &[Actor]) -> Result<u32, MalformedMessage> {
    let dead = envelope.body.get("node").and_then(Json::as_str);
    let mut all = (0..).zip(names);
    let what = match all.find(|(_, name)| Some(name.as_str()) == dead) {
        Some((_, name)) if name.as_str() == envelope.dest => {
            "a \"node\" other than the receiver: tell this one to leave"
        }
        Some((node, _)) => return Ok(node),
        None => "the name of a \"node\" of this cluster",
    };
    Err(envelope.malformed(format!("{} needs {what}", envelope.kind())))
}

impl Word {
    /// The request type of a message, if it is one of `words`.
    pub(super) fn of(envelope: &Envelope, words: &[Self]) -> Option<Self> {
        let kind = envelope.kind();
        words.iter().copied().find(|word| word.name == kind)
    }

    /// Decodes the rest of the request. `slots` are the nodes to which the entries of clocks belong that are
    /// written as arrays.
    ///
    /// # Errors
    ///
    /// When a field is missing or invalid.
    pub(super) fn decode(
        self,
        envelope: &Envelope,
        slots: &[Actor],
    ) -> Result<DecodedRequest, MalformedMessage> {
        let name = self.name;
        let fields = &envelope.body;
        let needs = |what: &str| Err(envelope.malformed(format!("{name} needs {what}")));
        if let Does::Change(change) = self.does {
            return Ok(DecodedRequest::Change(change));
        }
        if self.does == Does::ListMembers {
            return Ok(DecodedRequest::Members);
        }
        if self.does == Does::Remove {
            return dead_node(envelope, slots).map(DecodedRequest::Remove);
        }
        let Some(Json::String(key)) = fields.get("key") else {
            return needs("a \"key\" that is a string");
        };
        let key = Key::from(key.as_str());
        let quorum = |field| match fields.get(field) {
            None => Ok(None),
            Some(_) if !self.is_own() => Ok(None),
            Some(number) => match number.as_u64().map(u8::try_from) {
                Some(Ok(number)) => Ok(Some(number)),
                _ => Err(envelope.malformed(format!(
                    "the {field:?} of {name} is the number of nodes that must respond, as in 2"
                ))),
            },
        };
        if matches!(self.does, Does::Read { .. }) {
            let quorum = quorum("r")?;
            return Ok(DecodedRequest::Store(SiblingRequest::Get { key, quorum }));
        }
        let context = match fields.get("context") {
            None => VectorClock::new(),
            Some(context) => VectorClock::from_json(context, slots).map_err(|error| {
                envelope.malformed(format!("the \"context\" of {name}: {error}"))
            })?,
        };
        let Some(context) = events(context, &key) else {
            return Err(envelope.malformed(format!(
                "the \"context\" of {name} is that of another key: read this key, and use what that returns"
            )));
        };
        if self.does == Does::Resolve && context.is_empty() {
            return needs(
                "the \"context\" of a read that returned something; write a new key with put",
            );
        }
        let value = match (fields.get("value"), self.does) {
            (mark, Does::Delete) => Content::Tombstone(mark.cloned().unwrap_or_default()),
            (Some(value), _) => Content::Value(value.clone()),
            (None, _) => return needs("a \"value\""),
        };
        Ok(DecodedRequest::Store(SiblingRequest::Put {
            client: envelope.src.as_str().into(),
            key,
            parents: if context.is_empty() {
                Vec::new()
            } else {
                vec![context]
            },
            value,
            quorum: quorum("w")?,
        }))
    }

    /// Whether it is one of the store's own request types, which are not part of the dialects.
    const fn is_own(self) -> bool {
        !matches!(
            self.does,
            Does::Read { own: false } | Does::Write { own: false }
        )
    }

    /// The body of an answer without any fields.
    pub(super) fn ok(self) -> Map<String, Json> {
        object(json!({"type": format!("{}_ok", self.name)}))
    }

    /// The body of the answer to a request for this key.
    pub(super) fn answer<S: WireStamp>(
        self,
        key: &Key,
        answer: SiblingAnswer<Content, S>,
    ) -> Map<String, Json> {
        let mut body = self.ok();
        match answer {
            SiblingAnswer::Written { stamp, .. } => {
                stamp.written(key, &mut body);
                // A version covers the context that it was written with, and so the entry that names the key.
                if let Some(Json::Object(past)) = body.get_mut("version_vector")
                    && self.is_own()
                {
                    past.insert(OF_KEY.into(), mark(key).into());
                }
            }
            SiblingAnswer::Siblings {
                siblings,
                told: key_context,
                ..
            } => {
                let encoded = siblings.iter().filter_map(|sibling| self.sibling(sibling));
                let values: Vec<Json> = encoded.collect();
                if let Some(mut context) = key_context {
                    if self.is_own() && !context.is_empty() {
                        context = context.with_entry(&OF_KEY.into(), mark(key));
                    }
                    body.insert("context".into(), json!(context));
                }
                if S::COUNTS {
                    body.insert("siblings".into(), values.len().into());
                }
                body.insert("values".into(), values.into());
            }
            SiblingAnswer::Refused(error) => {
                return error_body(ErrorCode::MalformedRequest, &error.to_string());
            }
            SiblingAnswer::Unknown => {
                return error_body(ErrorCode::Timeout, "too few nodes have answered in time");
            }
        }
        body
    }

    /// The JSON of a sibling; `None` for a tombstone if this request does not show them.
    fn sibling<S: WireStamp>(self, sibling: &Sibling<Content, S>) -> Option<Json> {
        let (name, version) = sibling.stamp.field();
        match &sibling.value {
            Content::Value(value) => Some(json!({"value": value, name: version})),
            Content::Tombstone(mark) => self
                .is_own()
                .then(|| json!({"value": mark, "deleted": true, name: version})),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sibcheck_simulator::workloads::Dialect;

    fn decode(body: &Json) -> Result<DecodedRequest, String> {
        let line = json!({"src": "c1", "dest": "n1", "body": body}).to_string();
        let envelope = sibcheck_simulator::protocol::parse_line(line.as_bytes()).unwrap();
        let word = Word::of(&envelope, DottedVersionVector::WORDS).unwrap();
        let decoded = word.decode(&envelope, &["n1".into()]);
        decoded.map_err(|malformed| malformed.what)
    }

    #[test]
    fn the_words_of_the_dialect_file_are_understood() {
        let text = include_str!("../../../examples/dialects/dynamo.toml");
        let dialect = Dialect::from_toml(text).unwrap();
        assert_eq!(dialect.name(), "dynamo");
        let written: toml::Table = text.parse().unwrap();
        let requests = written
            .iter()
            .filter_map(|(table, words)| Some((table.as_str(), words.get("request")?)));
        let members = ["join", "leave"].map(|change| (change, &written["members"][change]));
        let mut understood = 0;
        for (table, request) in requests.chain(members) {
            let mut body = serde_json::to_value(request).unwrap();
            if body["context"].is_string() {
                body["context"] = json!({"n1": 1});
            }
            body["msg_id"] = 1.into();
            let decoded = decode(&body).unwrap_or_else(|what| panic!("{table}: {what}"));
            understood += 1;
            let deletes = matches!(
                decoded,
                DecodedRequest::Store(SiblingRequest::Put {
                    value: Content::Tombstone(_),
                    ..
                })
            );
            assert_eq!(deletes, table == "delete");
        }
        assert_eq!(understood, 6);
    }

    #[test]
    fn a_context_is_that_of_its_key() {
        let seen = VectorClock::from_entries([("n1".into(), 2)]).unwrap();
        let marked = seen.with_entry(&OF_KEY.into(), mark(&"x".into()));
        let parents = |key: &str, context: &VectorClock| {
            let put = json!({"type": "put", "key": key, "value": 1, "context": context});
            decode(&put).map(|decoded| match decoded {
                DecodedRequest::Store(SiblingRequest::Put { parents, .. }) => parents,
                other => panic!("{other:?}"),
            })
        };
        assert_eq!(parents("x", &marked), Ok(vec![seen.clone()]));
        assert!(parents("y", &marked).unwrap_err().contains("another key"));
        // From an answer to a write, or an older node.
        assert_eq!(parents("y", &seen), Ok(vec![seen]));
    }

    #[test]
    fn missing_and_wrong_fields_are_reported() {
        for (body, words) in [
            (json!({"type": "put", "key": "x"}), "put needs a \"value\""),
            (json!({"type": "get"}), "get needs a \"key\""),
            (
                json!({"type": "resolve", "key": "x", "value": 1}),
                "resolve needs the \"context\"",
            ),
            (
                json!({"type": "get", "key": "x", "r": 300}),
                "the \"r\" of get is the number of nodes",
            ),
            (
                json!({"type": "delete", "key": "x", "w": "all"}),
                "the \"w\" of delete is",
            ),
        ] {
            let what = decode(&body).unwrap_err();
            assert!(what.contains(words), "{body}: {what}");
        }
        // This dialect has no such field, so it is ignored.
        assert!(decode(&json!({"type": "dvv_get", "key": "x", "r": "all"})).is_ok());
    }
}
