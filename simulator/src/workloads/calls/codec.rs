//! Turns requests into messages, and answers into what is recorded.

use serde_json::{Map, Value as Json};
use sibcheck_checkers_core::{
    calls::{Call, Model, has_results},
    numbers::make_numbers_exact,
};
use sibcheck_clocks::Actor;

use super::{Ask, Calls, Description, Reply, Schema, kafka, spec};
use crate::{
    protocol::ErrorCode,
    workloads::{self, Request},
};

/// Speaks the words of one workload.
#[derive(Clone, Debug)]
pub struct Codec {
    model: Model,
    /// Words of its own, if a file describes them.
    described: Option<Description>,
    /// The values with which a program is tried.
    values: Vec<Json>,
}

impl<'p> workloads::Codec<'p, Calls> for Codec {
    type Question = Ask;

    fn new(
        words: &'p Schema,
        _nodes: &[Actor],
        _clients: usize,
        values: Option<&'p [Json]>,
    ) -> Self {
        Self {
            model: words.model,
            described: words.described.clone(),
            values: values.unwrap_or_default().to_vec(),
        }
    }

    fn behaviour(&self) -> Model {
        self.model
    }

    fn kind(&self, question: &Ask) -> &str {
        match &self.described {
            Some(described) => described.kind(question.call),
            None => question.call.message(),
        }
    }

    fn ask(&mut self, request: &Request<Calls>) -> (Map<String, Json>, Ask) {
        let Ask { call, asked } = &request.ask;
        if let Some(described) = &self.described {
            let body = described.body(*call, asked, request.client.as_str());
            return (body, request.ask.clone());
        }
        let fields = spec(self.model)
            .words(*call)
            .map_or(&[][..], |words| words.asks);
        let mut body = Map::from_iter([("type".to_owned(), call.message().into())]);
        match (fields, asked) {
            ([(name, ..)], asked) => {
                body.insert((*name).to_owned(), asked.clone());
            }
            ([], _) => {}
            (_, Json::Object(fields)) => body.extend(fields.clone()),
            _ => {}
        }
        (body, request.ask.clone())
    }

    fn understand(&mut self, question: &Ask, body: &Map<String, Json>) -> Result<Reply, String> {
        if body.get("type").is_some_and(|kind| kind == "error") {
            return Ok(match ErrorCode::of(body) {
                // Nothing is left in the queue.
                Some(ErrorCode::KeyDoesNotExist) if question.call == Call::Dequeue => {
                    Reply::Answered(Json::Null)
                }
                Some(code) if code.is_definite() => Reply::Refused,
                _ => Reply::Uncertain,
            });
        }
        let words = spec(self.model).words(question.call);
        let answers = words.and_then(|words| words.answers);
        if let Some(described) = &self.described {
            let answer = described.answer(question.call, &question.asked, body)?;
            return match (answer, answers) {
                (None, _) => Ok(Reply::Refused),
                (Some(answer), Some((_, form, _))) => {
                    in_form(question.call, answer, "what it answers", form)
                }
                (Some(answer), None) => Ok(Reply::Answered(answer)),
            };
        }
        match body.get("committed") {
            Some(Json::Bool(false)) => return Ok(Reply::Refused),
            None | Some(Json::Bool(true)) => {}
            Some(other) => return Err(format!("its \"committed\" is {other}, not true or false")),
        }
        let Some((name, form, _)) = answers else {
            return Ok(Reply::Answered(Json::Null));
        };
        let answer = match body.get(name) {
            None if question.call == Call::Dequeue => &Json::Null,
            answer => answer.ok_or_else(|| format!("it has no {name:?}"))?,
        };
        let answer = answer.clone();
        if self.model == Model::Transactions && !has_results(&question.asked, &answer) {
            return Err(format!(
                "its {name:?} should be a list with a result for each operation, or for each get: a value, or an \
                 object with a \"value\""
            ));
        }
        in_form(question.call, answer, &format!("its {name:?}"), form)
    }

    fn value_field(&self) -> Option<&str> {
        let spec = spec(self.model);
        if let Some(described) = &self.described {
            return described.value_field(spec.last);
        }
        let answers = spec.words(spec.last)?.answers;
        answers.map(|(name, ..)| name)
    }

    /// What comes back from an echo is compared with what was sent. Other reads may lag, and are not compared.
    fn trial(&self, position: u32, _tag: u64) -> Vec<(&'static str, Ask)> {
        let spec = spec(self.model);
        let value = self
            .values
            .get(position as usize)
            .cloned()
            .unwrap_or_default();
        let call = spec.first();
        let log = if self.described.is_some() { "k1" } else { "0" };
        let asked = match call {
            Call::Send => serde_json::json!({"key": log, "msg": value}),
            Call::Generate => Json::Null,
            Call::TxnExecute => serde_json::json!([{"op": "put", "key": "k1", "value": value}]),
            _ => value,
        };
        let what = if spec.sends_anything { "read" } else { "write" };
        let mut trial = vec![(what, Ask { call, asked })];
        if spec.shows() {
            let call = spec.last;
            let asked = match call {
                Call::Poll => serde_json::json!({log: 0}),
                Call::TxnRead => serde_json::json!([{"op": "get", "key": "k1"}]),
                _ => Json::Null,
            };
            trial.push(("query", Ask { call, asked }));
        }
        trial
    }

    fn came(reply: Reply) -> Option<Vec<Json>> {
        match reply {
            Reply::Answered(answer) => Some(vec![answer]),
            Reply::Refused | Reply::Uncertain => None,
        }
    }
}

/// An answer of the type that a workload asks for.
fn in_form(call: Call, mut answer: Json, name: &str, form: &str) -> Result<Reply, String> {
    if form != "any JSON" {
        make_numbers_exact(&mut answer);
    }
    let text_of_number = answer.as_str().and_then(|text| text.parse::<i64>().ok());
    let fits = match form {
        "integer" => {
            if let Some(number) = text_of_number {
                answer = number.into();
            }
            answer.as_i64().is_some()
        }
        // Some languages write an empty list or object as null.
        "list" => answer.is_array() || answer.is_null(),
        "object" => answer.is_object() || answer.is_null(),
        _ => true,
    };
    if fits {
        kafka::read_offsets(call, &mut answer)
            .map_err(|form| format!("{name} should be {form}"))?;
        return Ok(Reply::Answered(answer));
    }
    let article = if form.starts_with(['i', 'o']) {
        "an"
    } else {
        "a"
    };
    Err(format!("{name} should be {article} {form}"))
}
