//! The schema of a dialect of registers: request templates, and pointers to response fields.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};
use sibcheck_checkers::Claim;

use super::{Act, Behaviour, Task, redirect};
use crate::{
    protocol::{
        Bindings, ErrorCode, Numbers, Placeholder, Pointer, StatusSchema, Template, message_type,
    },
    workloads::{
        self, DialectError, FieldDoc, MembershipSchema,
        glossary::{KEY, exchange, response_field, response_type},
    },
};

/// A dialect of registers: its request templates and the locations of its response fields.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Schema {
    /// The name of the dialect in reports.
    pub name: String,
    /// Marks the dialect as one of registers.
    pub object: Register,
    /// How keys are sent.
    #[serde(default)]
    pub keys: KeyForm,
    /// Reading a key.
    pub read: ReadSchema,
    /// Writing a value.
    pub write: WriteSchema,
    /// Compare-and-set, if the dialect supports it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cas: Option<CasSchema>,
    /// Deleting a key, if the dialect supports it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delete: Option<WriteSchema>,
    /// The join and leave requests, if the dialect has them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub members: Option<MembershipSchema>,
}

/// The value of `object` in a dialect of registers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Register {
    /// `register`.
    Register,
}

/// How keys are sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum KeyForm {
    /// As text.
    #[default]
    Text,
    /// As a number where the key is a whole number, else as text.
    Numbers,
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
    /// The value, in the response; null means that the key is absent, as error 20 does.
    pub value: Pointer,
}

/// A write or a delete and its response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WriteSchema {
    /// The body of the request.
    pub request: Template,
    /// The allowed response types; empty allows any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub answers: Vec<String>,
    /// The response field that says whether the write was applied. If omitted, every response but an error means that
    /// it was.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<StatusSchema>,
    /// The index that the store assigned to the write, in the response: later writes have larger ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub index: Option<Pointer>,
}

/// A compare-and-set and its response. A refusal means that the key did not hold the expected value.
pub type CasSchema = WriteSchema;

impl Schema {
    /// Returns the consistency that reads promise in this dialect.
    fn claim(&self) -> Claim {
        let read = &self.read.request;
        if read.has(Placeholder::MaxStaleness) {
            Claim::BoundedStaleness
        } else if read.has(Placeholder::LastIndex) {
            Claim::ReadYourWrites
        } else {
            Claim::Linearizable
        }
    }

    /// Returns the client behaviour that this dialect requires.
    pub(super) fn behaviour(&self) -> Behaviour {
        Behaviour {
            repeats: self.write.request.has(Placeholder::Sequence),
            bounds: self.read.request.has(Placeholder::MaxStaleness),
        }
    }

    /// Encodes a key.
    pub(super) fn encode_key(&self, key: &str) -> Json {
        let number = match self.keys {
            KeyForm::Text => None,
            KeyForm::Numbers => key.parse::<i64>().ok(),
        };
        match number {
            // Only if the number round-trips: `01` is a string.
            Some(number) if number.to_string() == key => number.into(),
            _ => key.into(),
        }
    }

    /// Encodes the body of a request, without its `msg_id`.
    pub(super) fn encode_body(
        &self,
        template: &Template,
        (client, key): (&str, &str),
        [expected, value]: [&Json; 2],
        numbers: Numbers,
    ) -> Map<String, Json> {
        template.fill(&Bindings {
            key: &self.encode_key(key),
            client,
            value,
            context: &Json::Null,
            expected,
            numbers,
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
        let tables = [
            ("read", Some(&self.read.request), &[][..]),
            ("write", Some(&self.write.request), &[Placeholder::Value]),
            (
                "cas",
                self.cas.as_ref().map(|cas| &cas.request),
                &[Placeholder::Expected, Placeholder::Value],
            ),
            (
                "delete",
                self.delete.as_ref().map(|delete| &delete.request),
                &[],
            ),
        ];
        for (table, template, required) in tables {
            let Some(template) = template else {
                continue;
            };
            let place = format!("{table}.request");
            DialectError::require(&place, template, &[Placeholder::Key])?;
            DialectError::require(&place, template, required)?;
            let inapplicable = if table == "read" {
                [Placeholder::Sequence, Placeholder::Sequence]
            } else {
                [Placeholder::MaxStaleness, Placeholder::LastIndex]
            };
            let others = [
                Placeholder::Value,
                Placeholder::Expected,
                Placeholder::Context,
                Placeholder::Clock,
                Placeholder::Offset,
                Placeholder::Topology,
            ];
            let others = others.into_iter().chain(inapplicable);
            let unexpected = others.filter(|other| !required.contains(other));
            if let Some(token) = template.first_of(unexpected) {
                let what = format!("there is no {token} in a {table} of a register: drop it");
                return Err(DialectError::meaning(&place, what));
            }
        }
        let changes = [
            ("write", Some(&self.write)),
            ("cas", self.cas.as_ref()),
            ("delete", self.delete.as_ref()),
        ];
        for (table, write) in changes {
            DialectError::check_status(table, write.and_then(|write| write.status.as_ref()))?;
        }
        let mut changes = changes.into_iter();
        if self.read.request.has(Placeholder::LastIndex)
            && let Some((table, _)) =
                changes.find(|(_, write)| write.is_some_and(|write| write.index.is_none()))
        {
            let what = format!(
                "reads carry a ${{last_index}}, so say where the response to a {table} has it"
            );
            return Err(DialectError::meaning(&format!("{table}.index"), what));
        }
        self.members
            .as_ref()
            .map_or(Ok(()), MembershipSchema::validate)
    }

    fn demanded(&self, _nodes: u32) -> Claim {
        self.claim()
    }

    fn usual_claim(&self) -> Option<Claim> {
        Some(self.claim())
    }

    fn probe(&self) -> Vec<Map<String, Json>> {
        let value = Json::from(1);
        let write = &self.write.request;
        vec![self.encode_body(
            write,
            ("c1", "0"),
            [&Json::Null, &value],
            Numbers::default(),
        )]
    }

    /// An error that other nodes are unreachable also shows that the node supports the request.
    fn shows_support(&self, response: &Json) -> bool {
        let known = [
            ErrorCode::TemporarilyUnavailable,
            ErrorCode::KeyDoesNotExist,
            ErrorCode::PreconditionFailed,
        ];
        response["type"] == response_type(self.write.request.kind())
            || response["type"] == "error"
                && response
                    .as_object()
                    .and_then(ErrorCode::of)
                    .is_some_and(|code| known.contains(&code))
    }

    fn members(&self) -> Option<&MembershipSchema> {
        self.members.as_ref()
    }

    fn messages(&self) -> Vec<(String, Vec<FieldDoc>)> {
        let value = response_field(
            Some(&self.read.value),
            "any JSON",
            "what the key holds; error 20 where it is absent",
        );
        let mut messages = Vec::from(exchange(&self.read.request, value));
        let others = [Some(&self.write), self.cas.as_ref(), self.delete.as_ref()];
        for write in others.into_iter().flatten() {
            let meaning = "the number of the write: later ones have larger numbers";
            let index = response_field(write.index.as_ref(), "integer", meaning);
            messages.extend(exchange(&write.request, index));
        }
        if self.keys == KeyForm::Numbers {
            let fields = messages.iter_mut().flat_map(|(_, fields)| fields);
            fields
                .filter(|(.., meaning)| meaning == KEY)
                .for_each(|(_, form, _)| *form = "integer");
        }
        messages
    }

    fn lacks(&self, act: Act) -> Option<&'static str> {
        match act {
            Act::Delete if self.delete.is_none() => Some("a delete"),
            Act::Cas { .. } | Act::Update { .. } if self.cas.is_none() => Some("a compare-and-set"),
            Act::Read | Act::Write { .. } | Act::Cas { .. } | Act::Update { .. } | Act::Delete => {
                None
            }
        }
    }

    fn without_cas(&self) -> Self {
        Self {
            cas: None,
            ..self.clone()
        }
    }

    fn not_exercised(&self, _nodes: u32, _opaque_seen: bool) -> Vec<String> {
        let mut untested = Vec::new();
        for (what, missing) in [
            ("deletes", self.delete.is_none()),
            ("compare-and-sets", self.cas.is_none()),
        ] {
            if missing {
                untested.push(format!("{what}: the dialect does not support them"));
            }
        }
        untested.push("compare-and-sets of keys that are absent: none expects that".to_owned());
        untested
    }
}

fn read(request: Json) -> ReadSchema {
    ReadSchema {
        request: Template::new(request),
        answers: Vec::new(),
        value: Pointer::new("/value"),
    }
}

fn write(request: Json) -> WriteSchema {
    WriteSchema {
        request: Template::new(request),
        answers: Vec::new(),
        status: None,
        index: None,
    }
}

/// `lin-kv`, as Maelstrom defines it.
pub(crate) fn lin_kv() -> Schema {
    Schema {
        name: "lin-kv".to_owned(),
        object: Register::Register,
        keys: KeyForm::Numbers,
        read: read(json!({"type": "read", "key": "${key}"})),
        write: write(json!({"type": "write", "key": "${key}", "value": "${value}"})),
        cas: Some(write(
            json!({"type": "cas", "key": "${key}", "from": "${expected}", "to": "${value}"}),
        )),
        delete: None,
        members: None,
    }
}

impl Schema {
    /// Returns the sequence of request bodies that probe whether a program implements `task`.
    pub fn task_probe(&self, task: Task) -> Vec<Map<String, Json>> {
        let write = |sequence: u64, value: u64| {
            let numbers = Numbers {
                sequence,
                ..Numbers::default()
            };
            let client_and_key = ("c1", "0");
            self.encode_body(
                &self.write.request,
                client_and_key,
                [&Json::Null, &value.into()],
                numbers,
            )
        };
        let read = self.encode_body(
            &self.read.request,
            ("c1", "0"),
            [&Json::Null, &Json::Null],
            Numbers::default(),
        );
        if task == Task::Retries {
            return vec![write(1, 1), write(2, 2), write(2, 1), read];
        }
        vec![read]
    }

    /// Whether the last response to [`Self::task_probe`] shows that the program implements `task`; `None` if it only
    /// shows that the node is not the leader.
    pub fn does_task(&self, task: Task, response: &Map<String, Json>) -> Option<bool> {
        let kind = message_type(response);
        if kind == "error" {
            let absent = ErrorCode::of(response) == Some(ErrorCode::KeyDoesNotExist);
            return match ErrorCode::of(response) {
                _ if redirect::target(response, &[]).is_some() => None,
                Some(ErrorCode::TemporarilyUnavailable) => None,
                _ => Some(absent && task != Task::Retries),
            };
        }
        let value = self.read.value.of(response);
        Some(match task {
            Task::Retries => value == Some(&Json::from(2)),
            _ => value.is_some() && kind == response_type(self.read.request.kind()),
        })
    }
}

/// Adds the requests of an extension to a schema, and its name to the schema's. `None` if it is unknown, or there already.
pub(crate) fn extend(mut schema: Schema, extension: &str) -> Option<Schema> {
    match extension {
        "delete" if schema.delete.is_none() => {
            let mut request = json!({"type": "delete", "key": "${key}"});
            if schema.write.request.has(Placeholder::Sequence) {
                request["client_id"] = "${client}".into();
                request["seq"] = "${seq}".into();
            }
            schema.delete = Some(write(request));
        }
        "join" if schema.members.is_none() => schema.members = Some(MembershipSchema::built_in()),
        _ => return None,
    }
    schema.name = format!("{}+{extension}", schema.name);
    Some(schema)
}

/// Returns the schema of one task of a store on Raft: `lin-kv` with a different read or write.
pub(crate) fn for_task(task: Task) -> Schema {
    let plain = lin_kv();
    let named = Schema {
        name: task.name().to_owned(),
        keys: KeyForm::Text,
        ..plain
    };
    match task {
        Task::Retries => Schema {
            write: write(
                json!({"type": "write", "key": "${key}", "value": "${value}", "client_id": "${client}", "seq": "${seq}"}),
            ),
            cas: Some(write(
                json!({"type": "cas", "key": "${key}", "from": "${expected}", "to": "${value}", "client_id": "${client}", "seq": "${seq}"}),
            )),
            ..named
        },
        Task::ReadIndex => Schema {
            read: read(json!({"type": "read_index", "key": "${key}"})),
            ..named
        },
        Task::LogReads => Schema {
            read: read(json!({"type": "read_via_log", "key": "${key}"})),
            ..named
        },
        Task::LeaseReads => Schema {
            read: read(json!({"type": "lease_read", "key": "${key}"})),
            ..named
        },
        Task::FollowerReads => Schema {
            read: read(
                json!({"type": "follower_read", "key": "${key}", "max_staleness_ms": "${most_stale_ms}"}),
            ),
            ..named
        },
        Task::OwnWrites => {
            let index = Some(Pointer::new("/commit_index"));
            Schema {
                read: read(
                    json!({"type": "ryw_read", "key": "${key}", "last_write_index": "${last_index}", "prefer_follower": true}),
                ),
                write: WriteSchema {
                    index,
                    ..named.write
                },
                // The task does not require an index in the response to a compare-and-set.
                cas: None,
                ..named
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::workloads::Dialect;

    use super::*;

    const VALID: &str = r#"
name = "etcd"
object = "register"

[read]
request = { type = "get", k = "${key}" }
value = "/v"

[write]
request = { type = "put", k = "${key}", v = "${value}" }

[cas]
request = { type = "txn", k = "${key}", if = "${expected}", then = "${value}" }
status = { at = "/succeeded", applied = [true], refused = [false] }

[delete]
request = { type = "del", k = "${key}" }
"#;

    #[test]
    fn a_valid_description_parses_and_round_trips_through_a_plan() {
        let dialect = Dialect::from_toml(VALID).unwrap();
        assert_eq!(dialect.name(), "etcd");
        let json = serde_json::to_string(&dialect).unwrap();
        assert_eq!(serde_json::from_str::<Dialect>(&json).unwrap(), dialect);
    }

    #[test]
    fn inconsistent_keys_are_reported_with_their_location() {
        for (old, new, start) in [
            (
                ", v = \"${value}\"",
                "",
                "write.request: the placeholder ${value} is missing",
            ),
            (
                "if = \"${expected}\", ",
                "",
                "cas.request: the placeholder ${expected} is missing",
            ),
            (
                "{ type = \"get\", k = \"${key}\" }",
                "{ type = \"get\", k = \"${key}\", c = \"${context}\" }",
                "read.request: there is no ${context}",
            ),
            (
                "applied = [true]",
                "applied = [false]",
                "cas.status: false is in both",
            ),
            (
                "object = \"register\"",
                "object = \"stack\"",
                "object: there is no object \"stack\"",
            ),
            (
                "name = \"etcd\"",
                "name = \"lin-kv\"",
                "name: lin-kv is a built-in",
            ),
        ] {
            let bad = VALID.replacen(old, new, 1);
            assert_ne!(bad, VALID, "{old}");
            let message = Dialect::from_toml(&bad).unwrap_err().to_string();
            assert!(message.starts_with(start), "{new}: {message}");
        }
    }

    #[test]
    fn a_dialect_specific_error_identifies_the_dialect() {
        for (code, supported) in [(json!(20), true), (json!(20.0), true), (json!(10), false)] {
            let response = json!({"type": "error", "code": code});
            assert_eq!(
                workloads::Schema::shows_support(&lin_kv(), &response),
                supported,
                "{response}"
            );
        }
    }

    #[test]
    fn keys_are_sent_as_numbers_if_they_round_trip() {
        let schema = lin_kv();
        assert_eq!(schema.encode_key("7"), json!(7));
        assert_eq!(schema.encode_key("-7"), json!(-7));
        for text in ["07", "-0", "7.0", "", "k7", "99999999999999999999"] {
            assert_eq!(schema.encode_key(text), json!(text));
        }
    }
}
