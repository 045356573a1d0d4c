//! The wording of a dialect of registers, as data.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};
use sibcheck_checkers_core::Claim;

use super::{Act, Behaviour, Task, redirect};
use crate::{
    protocol::{ErrorCode, Filling, Numbers, Placeholder, Pointer, StatusSchema, Template},
    workloads::{
        self, DialectError, Field, MembershipSchema,
        glossary::{answer_to, part, request},
    },
};

/// A dialect of registers: its requests, and where the parts of its answers are.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Schema {
    /// The name of the dialect in reports.
    pub name: String,
    /// Says that the dialect is one of registers.
    pub object: Register,
    /// How keys are sent.
    #[serde(default)]
    pub keys: KeyForm,
    /// Reading a key.
    pub read: ReadSchema,
    /// Writing a value.
    pub write: WriteSchema,
    /// Compare-and-set, if the dialect has words for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cas: Option<CasSchema>,
    /// Deleting a key, if the dialect has words for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delete: Option<WriteSchema>,
    /// Telling a node to join or to leave, if the dialect has words for it.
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

/// A read and its answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReadSchema {
    /// The body of the request.
    pub request: Template,
    /// The types that an answer may have; any, when there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub answers: Vec<String>,
    /// The value, in the answer; null says that the key is absent, as error 20 does.
    pub value: Pointer,
}

/// A write or a delete and its answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WriteSchema {
    /// The body of the request.
    pub request: Template,
    /// The types that an answer may have; any, when there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub answers: Vec<String>,
    /// How an answer tells whether the write was carried out. If left out, every answer but an
    /// error says that it was.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<StatusSchema>,
    /// The number that the store gave to the write, in the answer: later ones are larger.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub index: Option<Pointer>,
}

/// A compare-and-set and its answer. A refusal means that the key did not hold the expected value.
pub type CasSchema = WriteSchema;

impl Schema {
    /// What reads promise in these words.
    fn claim(&self) -> Claim {
        let read = &self.read.request;
        if read.has(Placeholder::MostStale) {
            Claim::BoundedStaleness
        } else if read.has(Placeholder::LastIndex) {
            Claim::ReadYourWrites
        } else {
            Claim::Linearizable
        }
    }

    /// How clients speak in these words.
    pub(super) fn behaviour(&self) -> Behaviour {
        Behaviour {
            repeats: self.write.request.has(Placeholder::Sequence),
            bounds: self.read.request.has(Placeholder::MostStale),
        }
    }

    /// A key as it is sent.
    pub(super) fn key(&self, key: &str) -> Json {
        let number = match self.keys {
            KeyForm::Text => None,
            KeyForm::Numbers => key.parse::<i64>().ok(),
        };
        match number {
            // Only if the number is written in the same way: `01` is a text.
            Some(number) if number.to_string() == key => number.into(),
            _ => key.into(),
        }
    }

    /// The body of a request, without its id.
    pub(super) fn body(
        &self,
        template: &Template,
        (client, key): (&str, &str),
        [expected, value]: [&Json; 2],
        numbers: Numbers,
    ) -> Map<String, Json> {
        template.fill(&Filling {
            key: &self.key(key),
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
        for (table, template, needed) in tables {
            let Some(template) = template else {
                continue;
            };
            let place = format!("{table}.request");
            DialectError::needs(&place, template, Placeholder::Key)?;
            for placeholder in needed {
                DialectError::needs(&place, template, *placeholder)?;
            }
            let of_one = if table == "read" {
                [Placeholder::Sequence, Placeholder::Sequence]
            } else {
                [Placeholder::MostStale, Placeholder::LastIndex]
            };
            let others = [
                Placeholder::Value,
                Placeholder::Expected,
                Placeholder::Context,
                Placeholder::Clock,
                Placeholder::Offset,
                Placeholder::Topology,
            ];
            let others = others.into_iter().chain(of_one);
            let strange = others.filter(|other| !needed.contains(other));
            let mut strange = strange;
            if let Some(strange) = strange.find(|strange| template.has(*strange)) {
                let word = strange.word();
                let what = format!("there is no {word} in a {table} of a register: drop it");
                return Err(DialectError::meaning(&place, what));
            }
        }
        let changes = [
            ("write", Some(&self.write)),
            ("cas", self.cas.as_ref()),
            ("delete", self.delete.as_ref()),
        ];
        for (table, words) in changes {
            if let Some(status) = words.and_then(|words| words.status.as_ref()) {
                DialectError::status(&format!("{table}.status"), status)?;
            }
        }
        let mut changes = changes.into_iter();
        if self.read.request.has(Placeholder::LastIndex)
            && let Some((table, _)) =
                changes.find(|(_, words)| words.is_some_and(|words| words.index.is_none()))
        {
            let what = format!(
                "reads carry a ${{last_index}}, so say where the answer to a {table} has it"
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
        vec![self.body(
            write,
            ("c1", "0"),
            [&Json::Null, &value],
            Numbers::default(),
        )]
    }

    /// An error that other nodes cannot be reached also shows that the node knows the request.
    fn is_spoken(&self, answer: &Json) -> bool {
        let known = [
            ErrorCode::TemporarilyUnavailable,
            ErrorCode::KeyDoesNotExist,
            ErrorCode::PreconditionFailed,
        ];
        answer["type"] == answer_to(self.write.request.kind())
            || answer["type"] == "error"
                && answer
                    .as_object()
                    .and_then(ErrorCode::of)
                    .is_some_and(|code| known.contains(&code))
    }

    fn members(&self) -> Option<&MembershipSchema> {
        self.members.as_ref()
    }

    fn messages(&self) -> Vec<(String, Vec<Field>)> {
        let mut messages = Vec::new();
        let read = self.read.request.kind();
        let value = part(
            Some(&self.read.value),
            "any JSON",
            "what the key holds; error 20 where it is absent",
        );
        messages.push((read.to_owned(), request(&self.read.request)));
        messages.push((answer_to(read), value.into_iter().collect()));
        let others = [Some(&self.write), self.cas.as_ref(), self.delete.as_ref()];
        for words in others.into_iter().flatten() {
            let kind = words.request.kind();
            messages.push((kind.to_owned(), request(&words.request)));
            let meaning = "the number of the write: later ones have larger numbers";
            let index = part(words.index.as_ref(), "integer", meaning);
            messages.push((answer_to(kind), index.into_iter().collect()));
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
        let mut left_out = Vec::new();
        for (what, missing) in [
            ("deletes", self.delete.is_none()),
            ("compare-and-sets", self.cas.is_none()),
        ] {
            if missing {
                left_out.push(format!("{what}: the dialect has no words for them"));
            }
        }
        left_out.push("compare-and-sets of keys that are absent: none expects that".to_owned());
        left_out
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

/// `lin-kv`, in the words of Maelstrom.
pub(crate) fn lin_kv() -> Schema {
    Schema {
        name: "lin-kv".to_owned(),
        object: Register::Register,
        keys: KeyForm::Numbers,
        read: ReadSchema {
            request: Template::new(json!({"type": "read", "key": "${key}"})),
            answers: Vec::new(),
            value: Pointer::new("/value"),
        },
        write: write(json!({"type": "write", "key": "${key}", "value": "${value}"})),
        cas: Some(write(
            json!({"type": "cas", "key": "${key}", "from": "${expected}", "to": "${value}"}),
        )),
        delete: None,
        members: None,
    }
}

impl Schema {
    /// The bodies of requests that show, one after the other, whether a program does a task.
    pub fn asks_for_task(&self, task: Task) -> Vec<Map<String, Json>> {
        let write = |sequence: u64, value: u64| {
            let numbers = Numbers {
                sequence,
                ..Numbers::default()
            };
            let who = ("c1", "0");
            self.body(
                &self.write.request,
                who,
                [&Json::Null, &value.into()],
                numbers,
            )
        };
        let read = self.body(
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

    /// Whether the last answer to these shows that the program does the task; `None` if it only shows that the node does
    /// not lead.
    pub fn does_task(&self, task: Task, answer: &Map<String, Json>) -> Option<bool> {
        let kind = answer.get("type").and_then(Json::as_str).unwrap_or("");
        if kind == "error" {
            let absent = ErrorCode::of(answer) == Some(ErrorCode::KeyDoesNotExist);
            return match ErrorCode::of(answer) {
                _ if redirect::leader(answer, &[]).is_some() => None,
                Some(ErrorCode::TemporarilyUnavailable) => None,
                _ => Some(absent && task != Task::Retries),
            };
        }
        let value = self.read.value.of(answer);
        Some(match task {
            Task::Retries => value == Some(&Json::from(2)),
            _ => value.is_some() && kind == answer_to(self.read.request.kind()),
        })
    }
}

/// A way to read or write that one of the tasks of a store on Raft asks for: `lin-kv` in other words.
pub(crate) fn of_task(task: Task) -> Schema {
    let read = |request: Json| ReadSchema {
        request: Template::new(request),
        answers: Vec::new(),
        value: Pointer::new("/value"),
    };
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
                // The task does not ask for its number.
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

    const GOOD: &str = r#"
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
    fn a_good_description_is_read_and_stands_in_a_plan() {
        let dialect = Dialect::from_toml(GOOD).unwrap();
        assert_eq!(dialect.name(), "etcd");
        let json = serde_json::to_string(&dialect).unwrap();
        assert_eq!(serde_json::from_str::<Dialect>(&json).unwrap(), dialect);
    }

    #[test]
    fn keys_that_do_not_go_together_are_told_with_their_place() {
        for (old, new, start) in [
            (
                ", v = \"${value}\"",
                "",
                "write.request: nothing in it is ${value}",
            ),
            (
                "if = \"${expected}\", ",
                "",
                "cas.request: nothing in it is ${expected}",
            ),
            (
                "{ type = \"get\", k = \"${key}\" }",
                "{ type = \"get\", k = \"${key}\", c = \"${context}\" }",
                "read.request: there is no ${context}",
            ),
            (
                "applied = [true]",
                "applied = [false]",
                "cas.status: false is among",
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
            let bad = GOOD.replacen(old, new, 1);
            assert_ne!(bad, GOOD, "{old}");
            let message = Dialect::from_toml(&bad).unwrap_err().to_string();
            assert!(message.starts_with(start), "{new}: {message}");
        }
    }

    #[test]
    fn an_error_that_only_a_speaker_gives_shows_the_dialect() {
        for (code, spoken) in [(json!(20), true), (json!(20.0), true), (json!(10), false)] {
            let answer = json!({"type": "error", "code": code});
            assert_eq!(
                workloads::Schema::is_spoken(&lin_kv(), &answer),
                spoken,
                "{answer}"
            );
        }
    }

    #[test]
    fn keys_are_sent_as_numbers_where_they_read_the_same() {
        let words = lin_kv();
        assert_eq!(words.key("7"), json!(7));
        assert_eq!(words.key("-7"), json!(-7));
        for text in ["07", "-0", "7.0", "", "k7", "99999999999999999999"] {
            assert_eq!(words.key(text), json!(text));
        }
    }
}
