//! Words that a file describes, for programs that have one of the objects and call things otherwise.
//!
//! `docs/custom-dialects.md` tells how to write one. Each key alone is checked when it is parsed, so that errors name its
//! line. This module checks that the keys are consistent with each other, and with the object.

use serde::{Deserialize, Deserializer, Serialize, de::Error as _};
use serde_json::{Map, Value as Json, json};
use sibcheck_checkers_core::calls::{Call, Model};

use super::{RequestSchema, spec};
use crate::{
    protocol::{Filling, Numbers, Placeholder, Pointer, StatusSchema, Template, is_one_of, there},
    workloads::{
        DialectError, Field, MembershipSchema,
        glossary::{answer_to, part, request},
    },
};

/// The body of a message.
type Body = Map<String, Json>;

/// A dialect of one object: the words for each of its requests, by Maelstrom's name for the request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Description {
    /// The name of the dialect in reports.
    pub name: String,
    /// The object.
    #[serde(deserialize_with = "by_name")]
    pub object: Model,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    echo: Option<CallWords>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    generate: Option<CallWords>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    broadcast: Option<CallWords>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    add: Option<CallWords>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    read: Option<CallWords>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    send: Option<CallWords>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    poll: Option<CallWords>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    commit_offsets: Option<CallWords>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    list_committed_offsets: Option<CallWords>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    enqueue: Option<CallWords>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    dequeue: Option<CallWords>,
    /// How a node is told who is beside whom, if it is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    topology: Option<GreetingWords>,
    /// Telling a node to join or to leave, if the dialect has words for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub members: Option<MembershipSchema>,
}

/// A request and its answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct CallWords {
    /// The body of the request.
    request: Template,
    /// The types that an answer may have; any, when there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    answers: Vec<String>,
    /// What is answered; of a poll, the message in an item of the list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    value: Option<Pointer>,
    /// Of a poll: the list of messages, in the answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    values: Option<Pointer>,
    /// Of a poll: the offset, in an item of the list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    offset: Option<Pointer>,
    /// How an answer tells whether the request was carried out. If left out, every answer but an error means yes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    status: Option<StatusSchema>,
}

/// What a node is told when it has started.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct GreetingWords {
    /// The body of the message.
    request: Template,
}

fn by_name<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Model, D::Error> {
    let name = String::deserialize(deserializer)?;
    name.parse().map_err(D::Error::custom)
}

/// What a request has to carry.
const fn needed(call: Call) -> &'static [Placeholder] {
    match call {
        Call::Echo | Call::Broadcast | Call::Add | Call::Enqueue => &[Placeholder::Value],
        Call::Send => &[Placeholder::Key, Placeholder::Value],
        Call::Poll | Call::CommitOffsets => &[Placeholder::Key, Placeholder::Offset],
        Call::ListCommittedOffsets => &[Placeholder::Key],
        Call::Generate | Call::Read | Call::Dequeue | Call::TxnExecute | Call::TxnRead => &[],
    }
}

fn wrong(place: &str, what: impl Into<String>) -> DialectError {
    DialectError::meaning(place, what)
}

/// Fills in a template that has no values of a plan.
fn filled(template: &Template, topology: &Json) -> Body {
    template.fill(&Filling {
        key: &Json::Null,
        client: "",
        value: &Json::Null,
        context: topology,
        expected: &Json::Null,
        numbers: Numbers::default(),
    })
}

impl Description {
    fn words(&self, call: Call) -> Option<&CallWords> {
        let words = match call {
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
        words.as_ref()
    }

    /// Whether there are words for this request.
    pub(super) fn knows(&self, call: Call) -> bool {
        self.words(call).is_some()
    }

    /// The type of a request.
    pub(super) fn kind(&self, call: Call) -> &str {
        self.words(call).map_or("", |words| words.request.kind())
    }

    /// Checks that the object has these requests, and that each says all that is needed.
    pub(super) fn validate(&self) -> Result<(), DialectError> {
        let (object, spec) = (self.object, spec(self.object));
        for call in Call::ALL {
            let place = call.name();
            match (spec.words(call), self.words(call)) {
                (None, Some(_)) => {
                    let what = format!("nobody makes this request to a {object}: drop it");
                    return Err(wrong(place, what));
                }
                (Some(asked), Some(described)) => described.validate(object, asked)?,
                (Some(_), None)
                    if !matches!(call, Call::CommitOffsets | Call::ListCommittedOffsets) =>
                {
                    let what = format!("clients of a {object} make this request: describe it");
                    return Err(wrong(place, what));
                }
                _ => {}
            }
        }
        if self.commit_offsets.is_some() != self.list_committed_offsets.is_some() {
            let what = "what was committed is tested by listing it: describe both requests or none";
            return Err(wrong("commit_offsets", what));
        }
        if let Some(topology) = &self.topology {
            let place = "topology.request";
            if spec.greeting.is_none() {
                let what = format!("nodes of a {object} are not told who is beside whom: drop it");
                return Err(wrong("topology", what));
            }
            DialectError::needs(place, &topology.request, Placeholder::Topology)?;
            refuse_others(place, &topology.request, &[Placeholder::Topology])?;
        }
        self.members
            .as_ref()
            .map_or(Ok(()), MembershipSchema::validate)
    }

    /// The body of a request, without its id.
    pub(super) fn body(&self, call: Call, asked: &Json, client: &str) -> Body {
        let Some(words) = self.words(call) else {
            return Body::new();
        };
        let entry = asked.as_object().and_then(|offsets| offsets.iter().next());
        let (key, value, offset) = match call {
            Call::Send => (asked["key"].clone(), &asked["msg"], 0),
            // Clients ask about one log at a time.
            Call::Poll | Call::CommitOffsets => {
                let (key, offset) = entry.map_or(("", 0), |(key, offset)| {
                    (key.as_str(), offset.as_u64().unwrap_or(0))
                });
                (key.into(), &Json::Null, offset)
            }
            Call::ListCommittedOffsets => (asked[0].clone(), &Json::Null, 0),
            _ => (Json::Null, asked, 0),
        };
        words.request.fill(&Filling {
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

    /// What an answer holds, in the form of Maelstrom's; `None` if it says that nothing was done.
    pub(super) fn answer(
        &self,
        call: Call,
        asked: &Json,
        body: &Body,
    ) -> Result<Option<Json>, String> {
        let Some(words) = self.words(call) else {
            return Ok(Some(Json::Null));
        };
        let kind = body.get("type").and_then(Json::as_str).unwrap_or("");
        is_one_of(kind, &words.answers)?;
        if let Some(status) = &words.status
            && !status.is_applied(body)?
        {
            return Ok(None);
        }
        let Some(value) = &words.value else {
            return Ok(Some(Json::Null));
        };
        let answered = match (call, &words.values, &words.offset) {
            (Call::Poll, Some(values), Some(offset)) => {
                let key = asked.as_object().and_then(|offsets| offsets.keys().next());
                let list = match there(values, values.of(body))? {
                    Json::Array(items) => items.as_slice(),
                    Json::Null => &[],
                    _ => return Err(format!("its {values} should be a list")),
                };
                let message = |item: &Json| {
                    let offset = there(offset, offset.within(item))?;
                    Ok(json!([offset, there(value, value.within(item))?]))
                };
                let messages: Result<Vec<Json>, String> = list.iter().map(message).collect();
                json!({key.map_or("", String::as_str): messages?})
            }
            // Who has committed nothing has no offset.
            (Call::ListCommittedOffsets, ..) => match value.of(body) {
                None | Some(Json::Null) => json!({}),
                Some(offset) => json!({asked[0].as_str().unwrap_or(""): offset}),
            },
            (Call::Dequeue, ..) => value.of(body).cloned().unwrap_or_default(),
            _ => there(value, value.of(body))?.clone(),
        };
        Ok(Some(answered))
    }

    /// The field of an answer to the request that shows everything.
    pub(super) fn value_field(&self, last: Call) -> Option<&str> {
        let words = self.words(last)?;
        let pointer = words.values.as_ref().or(words.value.as_ref());
        pointer.and_then(Pointer::first)
    }

    /// What a node is told of its neighbours.
    pub(super) fn greeting(&self, neighbours: &Json) -> Option<Body> {
        let topology = self.topology.as_ref()?;
        Some(filled(&topology.request, neighbours))
    }

    /// The messages with their fields.
    pub(super) fn messages(&self) -> Vec<(String, Vec<Field>)> {
        let described = spec(self.object).requests.iter();
        let described = described.filter_map(|asked| Some((asked, self.words(asked.call)?)));
        let messages = described.flat_map(|(asked, words)| {
            let kind = words.request.kind();
            let pointer = words.values.as_ref().or(words.value.as_ref());
            let answered = asked
                .answers
                .and_then(|(_, form, meaning)| part(pointer, form, meaning));
            [
                (kind.to_owned(), request(&words.request)),
                (answer_to(kind), answered.into_iter().collect()),
            ]
        });
        messages.collect()
    }
}

/// Refuses placeholders that stand for nothing in a request.
fn refuse_others(
    place: &str,
    template: &Template,
    known: &[Placeholder],
) -> Result<(), DialectError> {
    let strange = |each: &Placeholder| !known.contains(each) && template.has(*each);
    match Placeholder::every().find(strange) {
        Some(strange) => {
            let what = format!("there is no {} in this request: drop it", strange.word());
            Err(wrong(place, what))
        }
        None => Ok(()),
    }
}

impl CallWords {
    fn validate(&self, object: Model, asked: &RequestSchema) -> Result<(), DialectError> {
        let call = asked.call;
        let place = |key: &str| format!("{call}.{key}");
        for placeholder in needed(call) {
            DialectError::needs(&place("request"), &self.request, *placeholder)?;
        }
        let known = [needed(call), &[Placeholder::Client]].concat();
        refuse_others(&place("request"), &self.request, &known)?;
        let polls = call == Call::Poll;
        let parts = [
            ("value", &self.value, asked.answers.is_some()),
            ("values", &self.values, polls),
            ("offset", &self.offset, polls),
        ];
        for (key, pointer, is_needed) in parts {
            match (pointer, is_needed) {
                (None, true) => {
                    let what = match key {
                        "values" => "say where the answer has the list of messages".to_owned(),
                        "offset" => "say where a message of the list has its offset".to_owned(),
                        _ => {
                            let meaning = asked.answers.map_or("", |(.., meaning)| meaning);
                            format!("say where the answer has this: {meaning}")
                        }
                    };
                    return Err(wrong(&place(key), what));
                }
                (Some(_), false) => {
                    let what = format!(
                        "nothing like it is looked for in this answer of a {object}: drop it"
                    );
                    return Err(wrong(&place(key), what));
                }
                _ => {}
            }
        }
        match &self.status {
            Some(status) => DialectError::status(&place("status"), status),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::workloads::Dialect;

    const GOOD: &str = r#"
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
    fn a_good_description_is_read_and_stands_in_a_plan() {
        let dialect = Dialect::from_toml(GOOD).unwrap();
        assert_eq!((dialect.name(), dialect.write_type()), ("chat", "post"));
        let json = serde_json::to_string(&dialect).unwrap();
        assert_eq!(serde_json::from_str::<Dialect>(&json).unwrap(), dialect);
    }

    #[test]
    fn mistakes_are_told_with_their_place() {
        let queue = "[enqueue]\nrequest = { type = \"put\", v = \"${value}\" }\n[read]";
        for (old, new, words) in [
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
                ["broadcast.request: nothing in it", "${value}"],
            ),
            (
                "\"${value}\"",
                "\"${value}\", k = \"${key}\"",
                ["broadcast.request: there is no", "${key}"],
            ),
            ("[read]", queue, ["enqueue: nobody makes", "broadcast"]),
            (
                "\"${topology}\"",
                "1",
                ["topology.request: ", "${topology}"],
            ),
            (
                "\"broadcast\"\n",
                "\"g-set\"\n",
                ["broadcast: nobody makes this request to a g-set", "drop it"],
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
                ["read.status: ", "among"],
            ),
        ] {
            let bad = GOOD.replacen(old, new, 1);
            assert_ne!(bad, GOOD, "{old}");
            let message = Dialect::from_toml(&bad).unwrap_err().to_string();
            for word in words {
                assert!(
                    message.contains(word),
                    "{new}: {word:?} is not in\n{message}"
                );
            }
        }
    }
}
