//! The codec for the dialects of [`Collections`].

use serde_json::{Map, Value as Json};
use sibcheck_checkers::{
    collections::{Call, Model, has_results},
    numbers::make_numbers_exact,
};
use sibcheck_clocks::Actor;

use super::{CallPayload, Collections, Reply, Schema, kafka, mixed, spec, store_tasks};
use crate::{
    protocol::{ErrorCode, message_type, object},
    workloads::{self, ClientRequest},
};

/// Encodes the requests and decodes the responses of one workload.
#[derive(Clone, Debug)]
pub struct Codec {
    schema: Schema,
    /// The values with which a program is probed.
    values: Vec<Json>,
}

impl Codec {
    /// Whether the argument of a request is its body, as in the tasks of The Store.
    fn is_whole_body(&self, payload: &CallPayload) -> bool {
        self.schema.model == Model::Transactions && payload.argument.is_object()
    }
}

impl<'p> workloads::Codec<'p, Collections> for Codec {
    type RequestContext = CallPayload;

    fn new(schema: &'p Schema, _nodes: &[Actor], _clients: usize, values: &'p [Json]) -> Self {
        Self {
            schema: schema.clone(),
            values: values.to_vec(),
        }
    }

    fn behaviour(&self) -> Model {
        self.schema.model
    }

    fn kind(&self, sent: &CallPayload) -> &str {
        let kind = match sent.argument["type"].as_str() {
            Some(kind) if self.is_whole_body(sent) => Some(kind),
            _ => None,
        };
        let known = kind.and_then(|kind| {
            store_tasks::TYPES
                .into_iter()
                .chain(mixed::TYPES)
                .find(|known| *known == kind)
        });
        known.unwrap_or_else(|| self.schema.kind(sent.call))
    }

    fn encode(&mut self, request: &ClientRequest<Collections>) -> (Map<String, Json>, CallPayload) {
        let CallPayload { call, argument } = &request.payload;
        if let Some(description) = &self.schema.description {
            let body = description.encode(*call, argument, request.client.as_str());
            return (body, request.payload.clone());
        }
        if self.is_whole_body(&request.payload) {
            return (object(argument.clone()), request.payload.clone());
        }
        if let Some(options) = self.schema.txn() {
            return (options.encode(argument), request.payload.clone());
        }
        let fields = spec(self.schema.model)
            .request(*call)
            .map_or(&[][..], |schema| schema.request_fields);
        let mut body = Map::from_iter([("type".to_owned(), call.message().into())]);
        match (fields, argument) {
            ([(name, ..)], argument) => {
                body.insert((*name).to_owned(), argument.clone());
            }
            ([], _) => {}
            (_, Json::Object(fields)) => body.extend(fields.clone()),
            _ => {}
        }
        (body, request.payload.clone())
    }

    fn decode(&mut self, sent: &CallPayload, body: &Map<String, Json>) -> Result<Reply, String> {
        if self.is_whole_body(sent) {
            return store_tasks::decode(self.kind(sent), body.clone().into());
        }
        if message_type(body) == "error" {
            return Ok(match ErrorCode::of(body) {
                // Nothing is left in the queue.
                Some(ErrorCode::KeyDoesNotExist) if sent.call == Call::Dequeue => {
                    Reply::Answered(Json::Null)
                }
                Some(code) if code.is_definite() => Reply::Refused,
                _ => Reply::Uncertain,
            });
        }
        if let Some(options) = self.schema.txn() {
            return options.decode(&sent.argument, body).map(Reply::Answered);
        }
        let schema = spec(self.schema.model).request(sent.call);
        let response_field = schema.and_then(|schema| schema.response_field);
        if let Some(description) = &self.schema.description {
            let result = description.decode(sent.call, &sent.argument, body)?;
            return match (result, response_field) {
                (None, _) => Ok(Reply::Refused),
                (Some(result), Some((_, form, _))) => {
                    typed_reply(sent.call, result, "what it answers", form)
                }
                (Some(result), None) => Ok(Reply::Answered(result)),
            };
        }
        match body.get("committed") {
            Some(Json::Bool(false)) => return Ok(Reply::Refused),
            None | Some(Json::Bool(true)) => {}
            Some(other) => return Err(format!("its \"committed\" is {other}, not true or false")),
        }
        let Some((name, form, _)) = response_field else {
            return Ok(Reply::Answered(Json::Null));
        };
        let result = match body.get(name) {
            None if sent.call == Call::Dequeue => &Json::Null,
            result => result.ok_or_else(|| format!("it has no {name:?}"))?,
        };
        let result = result.clone();
        if self.schema.model == Model::Transactions && !has_results(&sent.argument, &result) {
            return Err(format!(
                "its {name:?} should be a list with a result for each operation, or for each get: a value, or an \
                 object with a \"value\""
            ));
        }
        typed_reply(sent.call, result, &format!("its {name:?}"), form)
    }

    fn value_field(&self) -> Option<&str> {
        let spec = spec(self.schema.model);
        if let Some(description) = &self.schema.description {
            return description.value_field(spec.final_read);
        }
        if self.schema.txn().is_some() {
            return Some("txn");
        }
        if self.schema.store_task_probe().is_some() {
            return Some("value");
        }
        let response_field = spec.request(spec.final_read)?.response_field;
        response_field.map(|(name, ..)| name)
    }

    /// The result of an echo is compared with what was sent. Other reads may lag, and are not compared.
    fn probe_requests(&self, position: u32, _tag: u64) -> Vec<(&'static str, CallPayload)> {
        if let Some([write, read]) = self.schema.store_task_probe() {
            let payload = |call, body: Map<String, Json>| CallPayload {
                call,
                argument: body.into(),
            };
            return vec![
                ("write", payload(Call::TxnExecute, write)),
                ("query", payload(Call::TxnRead, read)),
            ];
        }
        let spec = spec(self.schema.model);
        let value = self
            .values
            .get(position as usize)
            .cloned()
            .unwrap_or_default();
        let call = spec.write_call();
        let log = if self.schema.description.is_some() {
            "k1"
        } else {
            "0"
        };
        let key = if self.schema.txn().is_some() {
            "0"
        } else {
            "k1"
        };
        let argument = match call {
            Call::Send => serde_json::json!({"key": log, "msg": value}),
            Call::Generate => Json::Null,
            Call::TxnExecute => serde_json::json!([{"op": "put", "key": key, "value": value}]),
            _ => value,
        };
        let name = if spec.sends_unusual_values {
            "read"
        } else {
            "write"
        };
        let mut probes = vec![(name, CallPayload { call, argument })];
        if spec.has_reads() {
            let call = spec.final_read;
            let argument = match call {
                Call::Poll => serde_json::json!({log: 0}),
                Call::TxnRead => serde_json::json!([{"op": "get", "key": key}]),
                _ => Json::Null,
            };
            probes.push(("query", CallPayload { call, argument }));
        }
        probes
    }

    fn probe_result(reply: Reply) -> Option<Vec<Json>> {
        match reply {
            // In the tasks of The Store, the reply is the whole body.
            Reply::Answered(mut body)
                if body["type"] == "mvcc_get_ok" || body["type"] == "region_get_ok" =>
            {
                Some(vec![body["value"].take()])
            }
            Reply::Answered(result) => Some(vec![result]),
            Reply::Refused | Reply::Uncertain => None,
        }
    }
}

/// Checks that a result has the type that the workload expects, and normalizes it.
fn typed_reply(call: Call, mut result: Json, name: &str, form: &str) -> Result<Reply, String> {
    if form != "any JSON" {
        make_numbers_exact(&mut result);
    }
    let text_of_number = result.as_str().and_then(|text| text.parse::<i64>().ok());
    let fits = match form {
        "integer" => {
            if let Some(number) = text_of_number {
                result = number.into();
            }
            result.as_i64().is_some()
        }
        // Some languages write an empty list or object as null.
        "list" => result.is_array() || result.is_null(),
        "object" => result.is_object() || result.is_null(),
        _ => true,
    };
    if fits {
        kafka::normalize_and_validate_offsets(call, &mut result)
            .map_err(|form| format!("{name} should be {form}"))?;
        return Ok(Reply::Answered(result));
    }
    let article = if form.starts_with(['i', 'o']) {
        "an"
    } else {
        "a"
    };
    Err(format!("{name} should be {article} {form}"))
}
