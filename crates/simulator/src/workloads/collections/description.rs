//! Dialects that a file describes, for programs that implement one of the objects with their own message format.
//!
//! `docs/reference/dialect-files.md` explains how to write one. Each key alone is checked when it is parsed, so that errors
//! name its line. This module checks that the keys are consistent with each other, and with the object.

use serde::{Deserialize, Deserializer, Serialize, de::Error as _};
use serde_json::{Map, Value as Json, json};
use sibcheck_checkers::collections::{Call, Model};

use super::{RequestSchema, spec};
use crate::{
    protocol::{
        Bindings, Numbers, Placeholder, Pointer, StatusSchema, Template, check_response_type,
        message_type,
    },
    workloads::{
        DialectError, FieldDoc, MembershipSchema,
        glossary::{exchange, response_field},
    },
};

/// The body of a message.
type Body = Map<String, Json>;

/// A dialect of one object: the schema of each of its requests, by Maelstrom's name for the request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Description {
    /// The name of the dialect in reports.
    pub name: String,
    /// The object.
    #[serde(deserialize_with = "deserialize_by_name")]
    pub object: Model,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    echo: Option<CallSchema>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    generate: Option<CallSchema>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    broadcast: Option<CallSchema>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    add: Option<CallSchema>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    read: Option<CallSchema>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    send: Option<CallSchema>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    poll: Option<CallSchema>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    commit_offsets: Option<CallSchema>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    list_committed_offsets: Option<CallSchema>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    enqueue: Option<CallSchema>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    dequeue: Option<CallSchema>,
    /// The topology request, if nodes get one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    topology: Option<TopologySchema>,
    /// The join and leave requests, if the dialect has them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub members: Option<MembershipSchema>,
}

/// The schema of a request and its response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct CallSchema {
    /// The body of the request.
    request: Template,
    /// The allowed response types; empty allows any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    answers: Vec<String>,
    /// The result, in the response; for a poll, the message in an item of the list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    value: Option<Pointer>,
    /// For a poll: the list of messages, in the response.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    values: Option<Pointer>,
    /// For a poll: the offset, in an item of the list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    offset: Option<Pointer>,
    /// The response field that says whether the request was executed. If omitted, every response but an error means
    /// that it was.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    status: Option<StatusSchema>,
}

/// The schema of the topology request that a node gets after it has started.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct TopologySchema {
    /// The body of the message.
    request: Template,
}

fn deserialize_by_name<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Model, D::Error> {
    let name = String::deserialize(deserializer)?;
    name.parse().map_err(D::Error::custom)
}

/// Returns the placeholders that a request must have.
const fn required_placeholders(call: Call) -> &'static [Placeholder] {
    match call {
        Call::Echo | Call::Broadcast | Call::Add | Call::Enqueue => &[Placeholder::Value],
        Call::Send => &[Placeholder::Key, Placeholder::Value],
        Call::Poll | Call::CommitOffsets => &[Placeholder::Key, Placeholder::Offset],
        Call::ListCommittedOffsets => &[Placeholder::Key],
        Call::Generate | Call::Read | Call::Dequeue | Call::TxnExecute | Call::TxnRead => &[],
    }
}

fn invalid(place: &str, what: impl Into<String>) -> DialectError {
    DialectError::meaning(place, what)
}

/// Fills in a topology request, which has no values of a plan.
fn encode_topology(template: &Template, topology: &Json) -> Body {
    template.fill(&Bindings {
        key: &Json::Null,
        client: "",
        value: &Json::Null,
        context: topology,
        expected: &Json::Null,
        numbers: Numbers::default(),
    })
}

impl Description {
    fn call_schema(&self, call: Call) -> Option<&CallSchema> {
        let schema = match call {
            Call::Echo => &self.echo,
            Call::Generate => &self.generate,
            Call::Broadcast => &self.broadcast,
            Call::Add => &self.add,
            Call::Read => &self.read,
            Call::Send => &self.send,
            Call::Poll => &self.poll,
            Call::CommitOffsets => &self.commit_offsets,
            Call::ListCommittedOffsets => &self.list_committed_offsets,
            Call::Enqueue => &self.enqueue,
            Call::Dequeue => &self.dequeue,
            Call::TxnExecute | Call::TxnRead => &None,
        };
        schema.as_ref()
    }

    /// Whether the dialect has this request.
    pub(super) fn supports(&self, call: Call) -> bool {
        self.call_schema(call).is_some()
    }

    /// Returns the message type of a request.
    pub(super) fn kind(&self, call: Call) -> &str {
        self.call_schema(call)
            .map_or("", |schema| schema.request.kind())
    }

    /// Checks that the object has these requests, and that each is fully described.
    pub(super) fn validate(&self) -> Result<(), DialectError> {
        let (object, spec) = (self.object, spec(self.object));
        for call in Call::ALL {
            let place = call.name();
            match (spec.request(call), self.call_schema(call)) {
                (None, Some(_)) => {
                    let what = format!("a {object} has no such request: drop it");
                    return Err(invalid(place, what));
                }
                (Some(standard), Some(schema)) => schema.validate(object, standard)?,
                (Some(_), None)
                    if !matches!(call, Call::CommitOffsets | Call::ListCommittedOffsets) =>
                {
                    let what = format!("clients of a {object} make this request: describe it");
                    return Err(invalid(place, what));
                }
                _ => {}
            }
        }
        if self.commit_offsets.is_some() != self.list_committed_offsets.is_some() {
            let what =
                "committed offsets are checked by listing them: describe both requests or none";
            return Err(invalid("commit_offsets", what));
        }
        if let Some(topology) = &self.topology {
            let place = "topology.request";
            if spec.topology_request.is_none() {
                let what = format!("nodes of a {object} get no topology message: drop it");
                return Err(invalid("topology", what));
            }
            let required = [Placeholder::Topology];
            check_placeholders(place, &topology.request, &required, &[])?;
        }
        self.members
            .as_ref()
            .map_or(Ok(()), MembershipSchema::validate)
    }

    /// Encodes the body of a request, without its `msg_id`.
    pub(super) fn encode(&self, call: Call, argument: &Json, client: &str) -> Body {
        let Some(schema) = self.call_schema(call) else {
            return Body::new();
        };
        let entry = argument
            .as_object()
            .and_then(|offsets| offsets.iter().next());
        let (key, value, offset) = match call {
            Call::Send => (argument["key"].clone(), &argument["msg"], 0),
            // Clients access one log at a time.
            Call::Poll | Call::CommitOffsets => {
                let (key, offset) = entry.map_or(("", 0), |(key, offset)| {
                    (key.as_str(), offset.as_u64().unwrap_or(0))
                });
                (key.into(), &Json::Null, offset)
            }
            Call::ListCommittedOffsets => (argument[0].clone(), &Json::Null, 0),
            _ => (Json::Null, argument, 0),
        };
        schema.request.fill(&Bindings {
            key: &key,
            client,
            value,
            context: &Json::Null,
            expected: &Json::Null,
            numbers: Numbers {
                offset,
                ..Numbers::default()
            },
        })
    }

    /// Decodes the result of a response into Maelstrom's format; `None` if the request was refused.
    pub(super) fn decode(
        &self,
        call: Call,
        argument: &Json,
        body: &Body,
    ) -> Result<Option<Json>, String> {
        let Some(schema) = self.call_schema(call) else {
            return Ok(Some(Json::Null));
        };
        check_response_type(message_type(body), &schema.answers)?;
        if let Some(status) = &schema.status
            && !status.is_applied(body)?
        {
            return Ok(None);
        }
        let Some(value) = &schema.value else {
            return Ok(Some(Json::Null));
        };
        let result = match (call, &schema.values, &schema.offset) {
            (Call::Poll, Some(values), Some(offset)) => {
                let key = argument
                    .as_object()
                    .and_then(|offsets| offsets.keys().next());
                let list = match values.require(body)? {
                    Json::Array(items) => items.as_slice(),
                    Json::Null => &[],
                    _ => return Err(format!("its {values} should be a list")),
                };
                let message = |item: &Json| {
                    let offset = offset.require_within(item)?;
                    Ok(json!([offset, value.require_within(item)?]))
                };
                let messages: Result<Vec<Json>, String> = list.iter().map(message).collect();
                json!({key.map_or("", String::as_str): messages?})
            }
            // A log without a commit has no offset.
            (Call::ListCommittedOffsets, ..) => match value.of(body) {
                None | Some(Json::Null) => json!({}),
                Some(offset) => json!({argument[0].as_str().unwrap_or(""): offset}),
            },
            (Call::Dequeue, ..) => value.of(body).cloned().unwrap_or_default(),
            _ => value.require(body)?.clone(),
        };
        Ok(Some(result))
    }

    /// Returns the response field that holds the result of the final read.
    pub(super) fn value_field(&self, final_read: Call) -> Option<&str> {
        let schema = self.call_schema(final_read)?;
        let pointer = schema.values.as_ref().or(schema.value.as_ref());
        pointer.and_then(Pointer::first)
    }

    /// Encodes the topology request, if the dialect has one.
    pub(super) fn greeting(&self, neighbours: &Json) -> Option<Body> {
        let topology = self.topology.as_ref()?;
        Some(encode_topology(&topology.request, neighbours))
    }

    /// Returns the messages with their fields.
    pub(super) fn messages(&self) -> Vec<(String, Vec<FieldDoc>)> {
        let requests = spec(self.object).requests.iter();
        let requests =
            requests.filter_map(|standard| Some((standard, self.call_schema(standard.call)?)));
        let messages = requests.flat_map(|(standard, schema)| {
            let pointer = schema.values.as_ref().or(schema.value.as_ref());
            let result = standard
                .response_field
                .and_then(|(_, form, meaning)| response_field(pointer, form, meaning));
            exchange(&schema.request, result)
        });
        messages.collect()
    }
}

/// Checks that a request has the required placeholders, and no others but the optional ones.
fn check_placeholders(
    place: &str,
    request: &Template,
    required: &[Placeholder],
    optional: &[Placeholder],
) -> Result<(), DialectError> {
    DialectError::require(place, request, required)?;
    let others = Placeholder::all().filter(|it| !required.contains(it) && !optional.contains(it));
    if let Some(token) = request.first_of(others) {
        let what = format!("there is no {token} in this request: drop it");
        return Err(invalid(place, what));
    }
    Ok(())
}

impl CallSchema {
    fn validate(&self, object: Model, standard: &RequestSchema) -> Result<(), DialectError> {
        let call = standard.call;
        let place = |key: &str| format!("{call}.{key}");
        let (required, optional) = (required_placeholders(call), [Placeholder::Client]);
        check_placeholders(&place("request"), &self.request, required, &optional)?;
        let polls = call == Call::Poll;
        let parts = [
            ("value", &self.value, standard.response_field.is_some()),
            ("values", &self.values, polls),
            ("offset", &self.offset, polls),
        ];
        for (key, pointer, is_needed) in parts {
            match (pointer, is_needed) {
                (None, true) => {
                    let what = match key {
                        "values" => "say where the response has the list of messages".to_owned(),
                        "offset" => "say where a message of the list has its offset".to_owned(),
                        _ => {
                            let meaning =
                                standard.response_field.map_or("", |(.., meaning)| meaning);
                            format!("say where the response has this: {meaning}")
                        }
                    };
                    return Err(invalid(&place(key), what));
                }
                (Some(_), false) => {
                    let what =
                        format!("this field is not used in this response of a {object}: drop it");
                    return Err(invalid(&place(key), what));
                }
                _ => {}
            }
        }
        DialectError::check_status(&call.to_string(), self.status.as_ref())
    }
}

#[cfg(test)]
mod tests {
    use crate::workloads::Dialect;

    const VALID: &str = r#"
name = "chat"
object = "broadcast"

[broadcast]
request = { type = "post", text = "${value}" }

[read]
request = { type = "history" }
value = "/texts"

[topology]
request = { type = "neighbours", of = "${topology}" }
"#;

    #[test]
    fn a_valid_description_parses_and_round_trips_through_a_plan() {
        let dialect = Dialect::from_toml(VALID).unwrap();
        assert_eq!((dialect.name(), dialect.write_type()), ("chat", "post"));
        let json = serde_json::to_string(&dialect).unwrap();
        assert_eq!(serde_json::from_str::<Dialect>(&json).unwrap(), dialect);
    }

    #[test]
    fn errors_are_reported_with_their_location() {
        let queue = "[enqueue]\nrequest = { type = \"put\", v = \"${value}\" }\n[read]";
        for (old, new, fragments) in [
            (
                "value = \"/texts\"",
                "valu = \"/texts\"",
                ["line 10", "valu"],
            ),
            (
                "value = \"/texts\"\n",
                "",
                ["read.value: say where", "all messages"],
            ),
            (
                "\"${value}\"",
                "7",
                ["broadcast.request: the placeholder", "${value}"],
            ),
            (
                "\"${value}\"",
                "\"${value}\", k = \"${key}\"",
                ["broadcast.request: there is no", "${key}"],
            ),
            (
                "[read]",
                queue,
                ["enqueue: a broadcast has no such request", "broadcast"],
            ),
            (
                "\"${topology}\"",
                "1",
                ["topology.request: ", "${topology}"],
            ),
            (
                "\"broadcast\"\n",
                "\"g-set\"\n",
                ["broadcast: a g-set has no such request", "drop it"],
            ),
            (
                "\"broadcast\"\n",
                "\"transactions\"\n",
                ["object: there is no", "kafka"],
            ),
            ("\"chat\"", "\"kafka\"", ["name: kafka is", "built-in"]),
            (
                "[topology]",
                "status = { at = \"/s\", applied = [1], refused = [1] }\n[topology]",
                ["read.status: ", "is in both"],
            ),
        ] {
            let bad = VALID.replacen(old, new, 1);
            assert_ne!(bad, VALID, "{old}");
            let message = Dialect::from_toml(&bad).unwrap_err().to_string();
            for fragment in fragments {
                assert!(
                    message.contains(fragment),
                    "{new}: {fragment:?} is not in\n{message}"
                );
            }
        }
    }
}
