//! The codec for dialects of registers.

use std::collections::BTreeMap;

use serde_json::{Map, Value as Json};
use sibcheck_clocks::Actor;
use sibcheck_stores::RegisterAct;

use super::{Behaviour, Registers, Reply, Schema, WriteSchema, redirect};
use crate::{
    protocol::{ErrorCode, Numbers, check_response_type, message_type},
    workloads::{self, ClientRequest},
};

/// Encodes the requests and decodes the responses of one dialect for the nodes of one run.
#[derive(Debug)]
pub struct Codec<'p> {
    schema: &'p Schema,
    nodes: Vec<Actor>,
    values: &'p [Json],
    /// By client.
    sessions: BTreeMap<u32, WriteSession>,
}

/// The state of its earlier writes that a client sends to the store.
#[derive(Clone, Copy, Debug, Default)]
struct WriteSession {
    /// The request id of the last write, whose number is `sequence`. A retry keeps that number.
    last_write_id: Option<u32>,
    sequence: u64,
    /// The largest index that the store assigned to one of the client's writes.
    index: u64,
}

/// An in-flight request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SentRequest {
    /// The kind of the request.
    pub kind: RequestKind,
    /// The number of the client.
    pub client: u32,
}

/// The kind of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestKind {
    /// A read.
    Read,
    /// A write.
    Write,
    /// A compare-and-set.
    CompareAndSet,
    /// A delete.
    Delete,
}

impl RequestKind {
    /// Returns the schema of any request but a read.
    fn write_schema(self, schema: &Schema) -> &WriteSchema {
        let own = match self {
            Self::Read | Self::Write => None,
            Self::CompareAndSet => schema.cas.as_ref(),
            Self::Delete => schema.delete.as_ref(),
        };
        own.unwrap_or(&schema.write)
    }
}

impl<'p> workloads::Codec<'p, Registers> for Codec<'p> {
    type RequestContext = SentRequest;

    fn new(schema: &'p Schema, nodes: &[Actor], _clients: usize, values: &'p [Json]) -> Self {
        Self {
            schema,
            nodes: nodes.to_vec(),
            values,
            sessions: BTreeMap::new(),
        }
    }

    fn behaviour(&self) -> Behaviour {
        self.schema.behaviour()
    }

    fn kind(&self, sent: &SentRequest) -> &str {
        match sent.kind {
            RequestKind::Read => self.schema.read.request.kind(),
            other => other.write_schema(self.schema).request.kind(),
        }
    }

    fn encode(&mut self, request: &ClientRequest<Registers>) -> (Map<String, Json>, SentRequest) {
        let null = Json::Null;
        let (request_kind, expected, value) = match &request.payload {
            // Clients of registers access one key at a time.
            RegisterAct::Read | RegisterAct::Transaction(_) => (RequestKind::Read, &null, &null),
            RegisterAct::Write(value) => (RequestKind::Write, &null, value),
            RegisterAct::CompareAndSet { from, to } => (RequestKind::CompareAndSet, from, to),
            RegisterAct::Delete => (RequestKind::Delete, &null, &null),
        };
        let template = match request_kind {
            RequestKind::Read => &self.schema.read.request,
            other => &other.write_schema(self.schema).request,
        };
        let client_and_key = (request.client.as_str(), request.key.as_str());
        let client = request.identity;
        let session = self.sessions.entry(client).or_default();
        if request_kind != RequestKind::Read
            && session.last_write_id.replace(request.id) != Some(request.id)
        {
            session.sequence += 1;
        }
        let numbers = Numbers {
            sequence: session.sequence,
            max_staleness_ms: max_staleness_ms(request.id),
            last_index: session.index,
            ..Numbers::default()
        };
        let body = self
            .schema
            .encode_body(template, client_and_key, [expected, value], numbers);
        (
            body,
            SentRequest {
                kind: request_kind,
                client,
            },
        )
    }

    fn decode(
        &mut self,
        SentRequest {
            kind: request_kind,
            client,
        }: &SentRequest,
        body: &Map<String, Json>,
    ) -> Result<Reply, String> {
        let kind = message_type(body);
        if let Some(target) = redirect::target(body, &self.nodes) {
            return Ok(Reply::NotLeading(target));
        }
        if kind == "error" {
            // An error without a numeric code is indefinite.
            return Ok(decode_error(*request_kind, ErrorCode::of(body)));
        }
        let types = match request_kind {
            RequestKind::Read => &self.schema.read.answers,
            other => &other.write_schema(self.schema).answers,
        };
        check_response_type(kind, types)?;
        if *request_kind == RequestKind::Read {
            return Ok(Reply::Value(self.schema.read.value.require(body)?.clone()));
        }
        let applied = match &request_kind.write_schema(self.schema).status {
            Some(status) => {
                // Some languages leave out fields that are false, so a missing status does not mean
                // success.
                status.at.require(body)?;
                status.is_applied(body)?
            }
            None => true,
        };
        let index = request_kind.write_schema(self.schema).index.as_ref();
        if let Some(index) = index
            && applied
        {
            // Without an index, the client has none to send to the other nodes, and may miss its write there.
            let index = index.of(body).and_then(Json::as_u64).unwrap_or(0);
            let session = self.sessions.entry(*client).or_default();
            session.index = session.index.max(index);
        }
        Ok(match (applied, request_kind) {
            (true, _) => Reply::Done,
            (false, RequestKind::CompareAndSet) => Reply::Mismatch,
            (false, _) => Reply::Failed,
        })
    }

    fn value_field(&self) -> Option<&str> {
        self.schema.read.value.first()
    }

    fn probe_requests(&self, position: u32, _tag: u64) -> Vec<(&'static str, RegisterAct)> {
        let value = self.values.get(position as usize);
        let value = value.cloned().unwrap_or_default();
        let mut probes = vec![
            ("write", RegisterAct::Write(value.clone())),
            ("read", RegisterAct::Read),
        ];
        if self.schema.cas.is_some() {
            // Some languages compare arrays by identity, and some not at all.
            let from = value.clone();
            let to = value;
            probes.push(("compare-and-set", RegisterAct::CompareAndSet { from, to }));
        }
        probes
    }

    fn probe_result(reply: Reply) -> Option<Vec<Json>> {
        match reply {
            Reply::Done => Some(Vec::new()),
            Reply::Value(value) => Some(vec![value]),
            Reply::Mismatch | Reply::Failed | Reply::Uncertain | Reply::NotLeading(_) => None,
        }
    }
}

/// Returns the staleness bound of a read in milliseconds: zero, less than nodes need to exchange messages, or more.
pub(super) const fn max_staleness_ms(request: u32) -> u64 {
    const BOUNDS_MS: [u64; 4] = [0, 50, 500, 5_000];
    BOUNDS_MS[request as usize % BOUNDS_MS.len()]
}

/// Maps an error code to a reply.
fn decode_error(request_kind: RequestKind, code: Option<ErrorCode>) -> Reply {
    let Some(code) = code else {
        return Reply::Uncertain;
    };
    match (request_kind, code) {
        (RequestKind::Read, ErrorCode::KeyDoesNotExist) => Reply::Value(Json::Null),
        // The key was absent already.
        (RequestKind::Delete, ErrorCode::KeyDoesNotExist) => Reply::Done,
        (
            RequestKind::CompareAndSet,
            ErrorCode::KeyDoesNotExist | ErrorCode::PreconditionFailed,
        ) => Reply::Mismatch,
        (_, code) if code.is_definite() => Reply::Failed,
        _ => Reply::Uncertain,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::workloads::{AnySchema, Codec as _, Dialect, registers::schema};

    fn decode(schema: &Schema, request_kind: RequestKind, body: Json) -> Result<Reply, String> {
        let Json::Object(body) = body else {
            panic!("a body is an object");
        };
        let sent = SentRequest {
            kind: request_kind,
            client: 0,
        };
        Codec::new(schema, &[], 1, &[]).decode(&sent, &body)
    }

    #[test]
    fn responses_are_decoded() {
        let lin_kv = schema::lin_kv();
        let error = |request_kind, code: Json| {
            decode(
                &lin_kv,
                request_kind,
                json!({"type": "error", "code": code}),
            )
            .unwrap()
        };
        let value = decode(
            &lin_kv,
            RequestKind::Read,
            json!({"type": "read_ok", "value": [1]}),
        );
        assert_eq!(value, Ok(Reply::Value(json!([1]))));
        assert_eq!(
            error(RequestKind::Read, json!(20)),
            Reply::Value(Json::Null)
        );
        for code in [20, 22] {
            assert_eq!(
                error(RequestKind::CompareAndSet, json!(code)),
                Reply::Mismatch
            );
        }
        assert_eq!(error(RequestKind::Write, json!(11)), Reply::Failed);
        assert_eq!(
            error(RequestKind::Read, json!(20.0)),
            Reply::Value(Json::Null)
        );
        for code in [json!(0), json!(13), json!("22"), json!(null)] {
            assert_eq!(error(RequestKind::CompareAndSet, code), Reply::Uncertain);
        }
        let odd = decode(&lin_kv, RequestKind::Read, json!({"type": "read_ok"}));
        assert_eq!(odd, Err("it has no \"value\"".to_owned()));
    }

    #[test]
    fn the_status_determines_the_outcome_of_a_compare_and_set() {
        let text = "name = \"x\"\nobject = \"register\"\n\
            [read]\nrequest = { type = \"r\", key = \"${key}\" }\nvalue = \"/v\"\n\
            [write]\nrequest = { type = \"w\", key = \"${key}\", v = \"${value}\" }\n\
            [cas]\nrequest = { type = \"c\", key = \"${key}\", f = \"${expected}\", v = \"${value}\" }\n\
            answers = [\"c_ok\"]\nstatus = { at = \"/ok\", applied = [1], refused = [0] }\n";
        let dialect = Dialect::from_toml(text).unwrap();
        let AnySchema::Registers(schema) = dialect.schema() else {
            panic!("it is of registers");
        };
        let cas = |body| decode(schema, RequestKind::CompareAndSet, body);
        assert_eq!(cas(json!({"type": "c_ok", "ok": 1})), Ok(Reply::Done));
        assert_eq!(cas(json!({"type": "c_ok", "ok": 0})), Ok(Reply::Mismatch));
        assert!(cas(json!({"type": "c_ok", "ok": 2})).is_err());
        let silent = cas(json!({"type": "c_ok"}));
        assert_eq!(silent, Err("it has no \"ok\"".to_owned()));
        assert!(
            cas(json!({"type": "r_ok"}))
                .unwrap_err()
                .contains("not c_ok")
        );
    }
}
