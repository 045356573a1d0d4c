//! The schema of a dialect of sibling stores: request templates, and pointers to response fields.
//!
//! Built-in dialects and those that a file describes are values of one type, [`Schema`], so both use the same codec.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};
use sibcheck_checkers::{Claim, Invariant, history::Tombstones};
use sibcheck_clocks::ClockForm;

use super::{Act, glossary, validation};
use crate::{
    protocol::{Bindings, ErrorCode, Numbers, Placeholder, Pointer, StatusSchema, Template},
    workloads::{self, DialectError, FieldDoc, MembershipSchema, glossary::response_type},
};

/// The name of the dialect that extends `dvv`.
pub const DVV_FULL: &str = "dvv-full";

/// A dialect of sibling stores: its request templates and the locations of its response fields.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Schema {
    /// The name of the dialect in reports.
    pub name: String,
    /// The form in which contexts are sent, or that they are opaque. If left out, contexts are sent in the
    /// form that the node uses.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clocks: Option<ContextForm>,
    /// Whether the store promises to keep concurrent writes, if its dialect file says so.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub siblings: Option<bool>,
    /// Reading all siblings of a key.
    pub read: ReadSchema,
    /// Writing a value.
    pub write: WriteSchema,
    /// Writing one value in place of the siblings just read, if the dialect has a separate request for it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resolve: Option<WriteSchema>,
    /// Deleting a key, if the dialect supports it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub delete: Option<WriteSchema>,
    /// The join and leave requests, if the dialect has them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub members: Option<MembershipSchema>,
}

/// How contexts are encoded.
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
    /// Returns the clock format; `None` if contexts are opaque.
    pub(crate) const fn clock_form(self) -> Option<ClockForm> {
        match self {
            Self::Object => Some(ClockForm::Object),
            Self::Array => Some(ClockForm::Slots),
            Self::Pair => Some(ClockForm::Pair),
            Self::Pairs => Some(ClockForm::Pairs),
            Self::Opaque => None,
        }
    }
}

/// A read and its response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReadSchema {
    /// The body of the request.
    pub request: Template,
    /// The allowed response types; empty allows any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub answers: Vec<String>,
    /// The list of values, in the response.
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
    /// The context of the key, in the response; when it is left out, the joined clocks of the values.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub context: Option<Pointer>,
}

/// A write or a delete and its response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WriteSchema {
    /// The body of the request.
    pub request: Template,
    /// The body of the request when there is no context. If left out, `request` with an empty context.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blind: Option<Template>,
    /// The allowed response types; empty allows any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub answers: Vec<String>,
    /// The vector clock assigned to the value, in the response.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock: Option<Pointer>,
    /// The dot assigned to the value, in the response.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dot: Option<Pointer>,
    /// The version vector that accompanies the dot, in the response.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub past: Option<Pointer>,
    /// The context, in the response, that covers the written value and what it superseded, and nothing else.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub context: Option<Pointer>,
    /// The response field that says whether the write was applied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<StatusSchema>,
}

/// Where the causality of a write comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Contexts {
    /// The client passes back a context from a response.
    Carried,
    /// The client generates the clock of its write: it joins what it read and advances its own slot.
    Made,
    /// There are no contexts: a write supersedes what its node holds.
    Absent,
}

impl Schema {
    /// Returns where the causality of a write comes from.
    pub fn contexts(&self) -> Contexts {
        if self.write.request.has(Placeholder::Clock) {
            Contexts::Made
        } else if self.write.request.has(Placeholder::Context) {
            Contexts::Carried
        } else {
            Contexts::Absent
        }
    }

    /// Whether contexts are declared opaque. In other dialects, too, responses may show that they are.
    pub fn is_opaque(&self) -> bool {
        self.clocks == Some(ContextForm::Opaque)
    }

    /// Whether each sibling has its own opaque clock, and a key has no context: then a client can pass back one clock
    /// at a time.
    pub fn has_clocks_apart(&self) -> bool {
        self.is_opaque()
            && self.contexts() == Contexts::Carried
            && self.read.clock.is_some()
            && self.read.context.is_none()
    }

    /// Whether responses to reads and writes give the version of each value, which then tells equal values apart.
    pub(crate) fn reports_versions(&self) -> bool {
        let is_required = |clock: &Pointer| !clock.is_optional();
        let is_read = self.read.clock.as_ref().is_some_and(is_required) || self.read.dot.is_some();
        let is_written =
            self.write.clock.as_ref().is_some_and(is_required) || self.write.dot.is_some();
        is_read && is_written && !self.is_opaque() && self.contexts() == Contexts::Carried
    }

    /// Returns how reads expose tombstones. Those that do not identify their delete count as hidden.
    pub fn tombstones(&self) -> Tombstones {
        match &self.delete {
            Some(delete) if !self.tombstone_identifies(delete) => Tombstones::Hidden,
            Some(_) if self.read.reaped => Tombstones::Reaped,
            Some(_) | None => Tombstones::Visible,
        }
    }

    /// Whether a tombstone identifies the delete that wrote it.
    pub(super) fn tombstone_identifies(&self, delete: &WriteSchema) -> bool {
        self.read.tombstone.is_some() && delete.request.has(Placeholder::Value)
    }

    /// Whether a field of a response has a list or a clock that should not be null.
    pub fn forbids_null(&self, field: &str) -> bool {
        let writes = [&self.write]
            .into_iter()
            .chain(&self.resolve)
            .chain(&self.delete);
        let clocks = writes
            .flat_map(|write| [&write.clock, &write.past, &write.context])
            .chain([&self.read.context])
            .flatten();
        let required = clocks.filter(|clock| !self.is_opaque() && !clock.is_optional());
        required
            .chain([&self.read.values])
            .any(|pointer| pointer.first() == Some(field))
    }

    /// Whether a response has a sibling whose required clock is null. Nulls within values are the client's own.
    pub fn has_null_clock(&self, body: &Map<String, Json>) -> bool {
        let clock = self
            .read
            .clock
            .as_ref()
            .filter(|clock| !clock.is_optional());
        let siblings = self.read.values.of(body).and_then(Json::as_array);
        clock.zip(siblings).is_some_and(|(clock, siblings)| {
            siblings
                .iter()
                .any(|sibling| clock.within(sibling) == Some(&Json::Null))
        })
    }

    /// Returns the body of a read, without its `msg_id`.
    pub(crate) fn read_request(&self, client: &str, key: &str) -> Map<String, Json> {
        let null = Json::Null;
        self.read.request.fill(&Bindings {
            key: &key.into(),
            client,
            value: &null,
            context: &null,
            expected: &null,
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
        validation::validate(self)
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

    fn shows_support(&self, response: &Json) -> bool {
        response["type"] == response_type(self.read.request.kind())
            || response["values"].is_array()
            || response["type"] == "error"
                && response.as_object().and_then(ErrorCode::of) == Some(ErrorCode::KeyDoesNotExist)
    }

    fn members(&self) -> Option<&MembershipSchema> {
        self.members.as_ref()
    }

    fn messages(&self) -> Vec<(String, Vec<FieldDoc>)> {
        glossary::messages(self)
    }

    fn lacks(&self, act: Act) -> Option<&'static str> {
        let delete = matches!(act, Act::Delete { .. });
        (delete && self.delete.is_none()).then_some("a delete")
    }

    /// True for the clock invariants if the clients themselves generate the clocks.
    fn cannot_break(&self, invariant: Invariant) -> bool {
        self.contexts() == Contexts::Made
            && matches!(
                invariant,
                Invariant::ClockSoundness | Invariant::ClockPrecision | Invariant::ClockAdvance
            )
    }

    fn not_exercised(&self, nodes: u32, opaque_seen: bool) -> Vec<String> {
        let mut untested = Vec::new();
        match &self.delete {
            None => untested.push("deletes: the dialect does not support them".to_owned()),
            Some(delete) if !self.tombstone_identifies(delete) => untested.push(
                "linearizability of keys with deletes: reads do not tell which delete was seen"
                    .to_owned(),
            ),
            Some(_) if self.read.reaped => untested.push(
                "linearizability of keys with deletes whose tombstones are gone: nothing tells whether a read saw a concurrent delete"
                    .to_owned(),
            ),
            Some(_) => {}
        }
        if !self.reports_versions() || opaque_seen {
            untested.push(
                "equal values of different writers: only the value identifies a write".to_owned(),
            );
        }
        match self.contexts() {
            Contexts::Absent => {
                untested.push(
                    "contexts: writes of the dialect carry none, so a write supersedes what its node holds"
                        .to_owned(),
                );
                if nodes == 1 {
                    untested.push(
                        "siblings: on one node every write supersedes all before it; give --nodes 3"
                            .to_owned(),
                    );
                }
            }
            Contexts::Made => untested.push(
                "clock soundness, clock precision and clock advance: in this dialect clients make the clocks"
                    .to_owned(),
            ),
            Contexts::Carried if self.is_opaque() || opaque_seen => untested.extend([
                "clock checks of contexts: they are opaque, and only their provenance is known".to_owned(),
                "joined contexts of two reads: opaque contexts cannot be joined".to_owned(),
            ]),
            Contexts::Carried => {}
        }
        untested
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
        siblings: None,
        read,
        write,
        resolve: None,
        delete: None,
        members: None,
    }
}

/// Returns the schema of `vc` or `vv`, which differ in the prefix only.
fn clock_per_value(prefix: &str) -> Schema {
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

/// `dvv-full`: dotted versions with resolving writes, deletes and membership changes.
pub(crate) fn dvv_full() -> Schema {
    dvv_full_with(DVV_FULL, None)
}

/// `dvv-full` under this name. With `quorums`, each read has the first in its field `r`, and each write the second in `w`.
pub(crate) fn dvv_full_with(name: &str, quorums: Option<(u32, u32)>) -> Schema {
    let dvv = dvv();
    let template = |mut body: Json| {
        match quorums {
            Some((reads, _)) if body["type"] == "get" => body["r"] = reads.into(),
            Some((_, writes)) => body["w"] = writes.into(),
            None => {}
        }
        Template::new(body)
    };
    let write = |kind: &str| WriteSchema {
        request: template(
            json!({"type": kind, "key": "${key}", "value": "${value}", "context": "${context}"}),
        ),
        ..dvv.write.clone()
    };
    let read = ReadSchema {
        request: template(json!({"type": "get", "key": "${key}"})),
        tombstone: Some(Pointer::new("/deleted")),
        reaped: true,
        ..dvv.read.clone()
    };
    Schema {
        resolve: Some(WriteSchema {
            blind: Some(template(
                json!({"type": "put", "key": "${key}", "value": "${value}", "context": {}}),
            )),
            ..write("resolve")
        }),
        delete: Some(write("delete")),
        members: Some(MembershipSchema::built_in()),
        ..built_in(name, read, write("put"))
    }
}

/// `kv`; see [`Dialect`](crate::workloads::Dialect).
pub(crate) fn kv() -> Schema {
    let statuses = |list: &[&str]| list.iter().map(|status| Json::from(*status)).collect();
    let write = |kind: &str| WriteSchema {
        status: Some(StatusSchema {
            at: Pointer::new("/status"),
            applied: statuses(&["written", "conflict", "resolved", "ok"]),
            refused: statuses(&["stale", "rejected", "refused"]),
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
        clock: Some(Pointer::optional("/vclock")),
        ..read(json!({"type": "mv_read", "key": "${key}"}), "/value")
    };
    let write = WriteSchema {
        clock: Some(Pointer::optional("/vclock")),
        ..write(json!({"type": "mv_write", "key": "${key}", "value": "${value}"}))
    };
    built_in("mv", read, write)
}

/// `vc`: a vector clock for each value.
pub(crate) fn vc() -> Schema {
    clock_per_value("vc")
}

/// Like `vc`, with other message types.
pub(crate) fn vv() -> Schema {
    clock_per_value("vv")
}
