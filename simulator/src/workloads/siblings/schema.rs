//! The wording of a dialect of sibling stores, as data: requests, and the places of the parts of answers.
//!
//! Built-in dialects and those that a file describes are values of one type, [`Schema`], so both are spoken
//! in the same way.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};
use sibcheck_checkers_core::{Claim, Invariant, history::Tombstones};
use sibcheck_clocks::ClockForm;

use super::{Act, custom, glossary};
use crate::{
    protocol::{ErrorCode, Filling, Numbers, Placeholder, Pointer, StatusSchema, Template},
    workloads::{self, DialectError, Field, MembershipSchema, glossary::answer_to},
};

/// A dialect: its requests and where the parts of its answers are.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Schema {
    /// The name of the dialect in reports.
    pub name: String,
    /// The form in which contexts are sent, or that they are opaque. If left out, contexts are sent in the
    /// form that the node uses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clocks: Option<ContextForm>,
    /// Reading all siblings of a key.
    pub read: ReadSchema,
    /// Writing a value.
    pub write: WriteSchema,
    /// Writing one value in place of the siblings just read, if the dialect has separate words for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resolve: Option<WriteSchema>,
    /// Deleting a key, if the dialect has words for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delete: Option<WriteSchema>,
    /// Telling a node to join or to leave, if the dialect has words for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub members: Option<MembershipSchema>,
}

/// How contexts are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ContextForm {
    /// `{"n1":2}`
    Object,
    /// `[2,0]`: a number for each slot.
    Array,
    /// `["n1",2]`
    Pair,
    /// `[["n1",2]]`
    Pairs,
    /// Any JSON, passed back unchanged.
    Opaque,
}

impl ContextForm {
    /// The form of the clock; `None` when it is opaque.
    pub(crate) const fn readable(self) -> Option<ClockForm> {
        match self {
            Self::Object => Some(ClockForm::Object),
            Self::Array => Some(ClockForm::Slots),
            Self::Pair => Some(ClockForm::Pair),
            Self::Pairs => Some(ClockForm::Pairs),
            Self::Opaque => None,
        }
    }
}

/// A read and its answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReadSchema {
    /// The body of the request.
    pub request: Template,
    /// The types that an answer may have; any, when there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub answers: Vec<String>,
    /// The list of values, in the answer.
    pub values: Pointer,
    /// The value itself, in an item of the list.
    pub value: Pointer,
    /// Its vector clock, in an item of the list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock: Option<Pointer>,
    /// Its dot, in an item of the list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dot: Option<Pointer>,
    /// Whether the item is a tombstone, in an item of the list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tombstone: Option<Pointer>,
    /// Whether a tombstone may be missing later because the store removed it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub reaped: bool,
    /// The context of the key, in the answer; when it is left out, the joined clocks of the values.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub context: Option<Pointer>,
}

/// A write or a delete and its answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WriteSchema {
    /// The body of the request.
    pub request: Template,
    /// The body of the request when there is no context. If left out, `request` with an empty context.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blind: Option<Template>,
    /// The types that an answer may have; any, when there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub answers: Vec<String>,
    /// The vector clock that the value got, in the answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock: Option<Pointer>,
    /// The dot that the value got, in the answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dot: Option<Pointer>,
    /// The version vector beside the dot, in the answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub past: Option<Pointer>,
    /// The context, in the answer, that covers the written value and what it superseded, and nothing else.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub context: Option<Pointer>,
    /// How an answer tells whether the write was carried out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<StatusSchema>,
}

/// Where the causality of a write comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Contexts {
    /// The client passes back a context from an answer.
    Carried,
    /// The client makes the clock of its write: it joins what it read and advances its own slot.
    Made,
    /// There are no contexts: a write supersedes what its node holds.
    Absent,
}

impl Schema {
    /// Where the causality of a write comes from.
    pub fn contexts(&self) -> Contexts {
        if self.write.request.has(Placeholder::Clock) {
            Contexts::Made
        } else if self.write.request.has(Placeholder::Context) {
            Contexts::Carried
        } else {
            Contexts::Absent
        }
    }

    /// True when contexts are declared to be opaque. In other dialects, too, answers may show that they are.
    pub fn is_opaque(&self) -> bool {
        self.clocks == Some(ContextForm::Opaque)
    }

    /// True when each sibling has an opaque clock of its own, and a key has no context: then a client can
    /// pass back one at a time.
    pub fn has_clocks_apart(&self) -> bool {
        self.is_opaque()
            && self.contexts() == Contexts::Carried
            && self.read.clock.is_some()
            && self.read.context.is_none()
    }

    /// How reads show tombstones. Those that do not tell which delete they come from count as hidden.
    pub fn tombstones(&self) -> Tombstones {
        match &self.delete {
            Some(delete) if !self.shows(delete) => Tombstones::Hidden,
            Some(_) if self.read.reaped => Tombstones::Reaped,
            Some(_) | None => Tombstones::Shown,
        }
    }

    /// True when a tombstone tells which delete it comes from.
    pub(super) fn shows(&self, delete: &WriteSchema) -> bool {
        self.read.tombstone.is_some() && delete.request.has(Placeholder::Value)
    }

    /// The body of a read, without its id.
    pub(crate) fn read_request(&self, client: &str, key: &str) -> Map<String, Json> {
        let nothing = Json::Null;
        self.read.request.fill(&Filling {
            key: &key.into(),
            client,
            value: &nothing,
            context: &nothing,
            expected: &nothing,
            numbers: Numbers::default(),
        })
    }
}

impl workloads::Schema<Act> for Schema {
    fn name(&self) -> &str {
        &self.name
    }

    fn read_type(&self) -> &str {
        self.read.request.kind()
    }

    fn write_type(&self) -> &str {
        self.write.request.kind()
    }

    fn validate(&self) -> Result<(), DialectError> {
        custom::validate(self)
    }

    fn demanded(&self, nodes: u32) -> Claim {
        // If reads leave out deletes, whether a key is linearizable cannot always be decided.
        if nodes == 1 && !self.tombstones().may_be_left_out() {
            Claim::Linearizable
        } else {
            Claim::Eventual
        }
    }

    fn probe(&self) -> Vec<Map<String, Json>> {
        vec![self.read_request("c1", "sibcheck-probe")]
    }

    fn is_spoken(&self, answer: &Json) -> bool {
        answer["type"] == answer_to(self.read.request.kind())
            || answer["values"].is_array()
            || answer["type"] == "error"
                && answer.as_object().and_then(ErrorCode::of) == Some(ErrorCode::KeyDoesNotExist)
    }

    fn members(&self) -> Option<&MembershipSchema> {
        self.members.as_ref()
    }

    fn messages(&self) -> Vec<(String, Vec<Field>)> {
        glossary::messages(self)
    }

    fn lacks(&self, act: Act) -> Option<&'static str> {
        let delete = matches!(act, Act::Delete { .. });
        (delete && self.delete.is_none()).then_some("a delete")
    }

    /// True for the clock invariants if the clients themselves make the clocks.
    fn cannot_break(&self, invariant: Invariant) -> bool {
        self.contexts() == Contexts::Made
            && matches!(
                invariant,
                Invariant::ClockSoundness | Invariant::ClockPrecision | Invariant::ClockAdvance
            )
    }

    fn not_exercised(&self, nodes: u32, opaque_seen: bool) -> Vec<String> {
        let mut left_out = Vec::new();
        match &self.delete {
            None => left_out.push("deletes: the dialect has no words for them".to_owned()),
            Some(delete) if !self.shows(delete) => left_out.push(
                "linearizability of keys with deletes: reads do not tell which delete was seen"
                    .to_owned(),
            ),
            Some(_) if self.read.reaped => left_out.push(
                "linearizability of keys with deletes whose tombstones are gone: nothing tells whether a read saw a delete that was under way"
                    .to_owned(),
            ),
            Some(_) => {}
        }
        left_out.push(
            "equal values of different writers: only the value tells whose write it is".to_owned(),
        );
        match self.contexts() {
            Contexts::Absent => {
                left_out.push(
                    "contexts, and the invariants that need them: writes of the dialect carry none, so a write supersedes what its node holds"
                        .to_owned(),
                );
                if nodes == 1 {
                    left_out.push(
                        "siblings: on one node every write supersedes all before it; give --nodes 3"
                            .to_owned(),
                    );
                }
            }
            Contexts::Made => left_out.push(
                "clock soundness, clock precision and clock advance: in this dialect clients make the clocks"
                    .to_owned(),
            ),
            Contexts::Carried if self.is_opaque() || opaque_seen => left_out.extend([
                "clock checks of contexts: they are opaque, and only their provenance is known".to_owned(),
                "contexts of two reads joined: opaque contexts cannot be".to_owned(),
            ]),
            Contexts::Carried => {}
        }
        left_out
    }
}

fn read(request: Json, value: &str) -> ReadSchema {
    ReadSchema {
        request: Template::new(request),
        answers: Vec::new(),
        values: Pointer::new("/values"),
        value: Pointer::new(value),
        clock: None,
        dot: None,
        tombstone: None,
        reaped: false,
        context: None,
    }
}

fn write(request: Json) -> WriteSchema {
    WriteSchema {
        request: Template::new(request),
        blind: None,
        answers: Vec::new(),
        clock: None,
        dot: None,
        past: None,
        context: None,
        status: None,
    }
}

fn built_in(name: &str, read: ReadSchema, write: WriteSchema) -> Schema {
    Schema {
        name: name.to_owned(),
        clocks: None,
        read,
        write,
        resolve: None,
        delete: None,
        members: None,
    }
}

/// The wording of `vc` and `vv`, which differ in the prefix only.
fn clock_a_value(prefix: &str) -> Schema {
    let read = ReadSchema {
        clock: Some(Pointer::new("/vc")),
        ..read(
            json!({"type": format!("{prefix}_read"), "key": "${key}"}),
            "/value",
        )
    };
    let write = WriteSchema {
        clock: Some(Pointer::new("/vc")),
        ..write(json!({
            "type": format!("{prefix}_write"),
            "key": "${key}",
            "value": "${value}",
            "context": "${context}",
        }))
    };
    built_in(prefix, read, write)
}

/// `dvv`; see [`Dialect`](crate::workloads::Dialect).
pub(crate) fn dvv() -> Schema {
    let read = ReadSchema {
        dot: Some(Pointer::new("/dot")),
        context: Some(Pointer::new("/context")),
        ..read(json!({"type": "dvv_get", "key": "${key}"}), "/value")
    };
    let write = WriteSchema {
        dot: Some(Pointer::new("/dot")),
        past: Some(Pointer::new("/version_vector")),
        ..write(json!({
            "type": "dvv_update",
            "key": "${key}",
            "value": "${value}",
            "context": "${context}",
        }))
    };
    built_in("dvv", read, write)
}

/// `kv`; see [`Dialect`](crate::workloads::Dialect).
pub(crate) fn kv() -> Schema {
    let words = |list: &[&str]| list.iter().map(|word| Json::from(*word)).collect();
    let write = |kind: &str| WriteSchema {
        status: Some(StatusSchema {
            at: Pointer::new("/status"),
            applied: words(&["written", "conflict", "resolved", "ok"]),
            refused: words(&["stale", "rejected", "refused"]),
        }),
        ..write(json!({
            "type": kind,
            "key": "${key}",
            "value": "${value}",
            "clock": "${clock}",
        }))
    };
    let read = ReadSchema {
        clock: Some(Pointer::new("/clock")),
        ..read(json!({"type": "kv_get", "key": "${key}"}), "/value")
    };
    Schema {
        resolve: Some(write("kv_resolve")),
        ..built_in("kv", read, write("kv_put"))
    }
}

/// `mv`; see [`Dialect`](crate::workloads::Dialect).
pub(crate) fn mv() -> Schema {
    let read = ReadSchema {
        clock: Some(Pointer::new("/vclock")),
        ..read(json!({"type": "mv_read", "key": "${key}"}), "/value")
    };
    let write = WriteSchema {
        clock: Some(Pointer::new("/vclock")),
        ..write(json!({"type": "mv_write", "key": "${key}", "value": "${value}"}))
    };
    built_in("mv", read, write)
}

/// `vc`: a vector clock for each value.
pub(crate) fn vc() -> Schema {
    clock_a_value("vc")
}

/// Like `vc`, with other message types.
pub(crate) fn vv() -> Schema {
    clock_a_value("vv")
}
