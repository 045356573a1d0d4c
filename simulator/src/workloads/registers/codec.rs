//! Translates a dialect of registers for one run.

use std::collections::BTreeMap;

use serde_json::{Map, Value as Json};
use sibcheck_clocks::Actor;

use super::{Ask, Behaviour, Registers, Reply, Schema, WriteSchema, redirect};
use crate::{
    protocol::{ErrorCode, Numbers, is_one_of, there},
    workloads::{self, Request},
};

/// Translates one dialect for the nodes of one run.
#[derive(Debug)]
pub struct Codec<'p> {
    words: &'p Schema,
    nodes: Vec<Actor>,
    values: Option<&'p [Json]>,
    /// By client.
    sessions: BTreeMap<u32, Session>,
}

/// What a client tells the store of its earlier writes.
#[derive(Clone, Copy, Debug, Default)]
struct Session {
    /// The last write, and its number. A write that is sent again keeps it.
    last: Option<u32>,
    sequence: u64,
    /// The largest number that the store gave to one of its writes.
    index: u64,
}

/// A request that was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SentRequest {
    /// Its kind.
    pub question: RequestKind,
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
    /// The words of any request but a read.
    fn words(self, words: &Schema) -> &WriteSchema {
        let own = match self {
            Self::Read | Self::Write => None,
            Self::CompareAndSet => words.cas.as_ref(),
            Self::Delete => words.delete.as_ref(),
        };
        own.unwrap_or(&words.write)
    }
}

impl<'p> workloads::Codec<'p, Registers> for Codec<'p> {
    type Question = SentRequest;

    fn new(
        words: &'p Schema,
        nodes: &[Actor],
        _clients: usize,
        values: Option<&'p [Json]>,
    ) -> Self {
        Self {
            words,
            nodes: nodes.to_vec(),
            values,
            sessions: BTreeMap::new(),
        }
    }

    fn behaviour(&self) -> Behaviour {
        self.words.behaviour()
    }

    fn kind(&self, asked: &SentRequest) -> &str {
        match asked.question {
            RequestKind::Read => self.words.read.request.kind(),
            other => other.words(self.words).request.kind(),
        }
    }

    fn ask(&mut self, request: &Request<Registers>) -> (Map<String, Json>, SentRequest) {
        let nothing = Json::Null;
        let (question, expected, value) = match &request.ask {
            // Clients of registers ask for one key at a time.
            Ask::Read | Ask::Transaction(_) => (RequestKind::Read, &nothing, &nothing),
            Ask::Write(value) => (RequestKind::Write, &nothing, value),
            Ask::CompareAndSet { from, to } => (RequestKind::CompareAndSet, from, to),
            Ask::Delete => (RequestKind::Delete, &nothing, &nothing),
        };
        let template = match question {
            RequestKind::Read => &self.words.read.request,
            other => &other.words(self.words).request,
        };
        let who = (request.client.as_str(), request.key.as_str());
        let client = request.identity;
        let session = self.sessions.entry(client).or_default();
        if question != RequestKind::Read && session.last.replace(request.id) != Some(request.id) {
            session.sequence += 1;
        }
        let numbers = Numbers {
            sequence: session.sequence,
            most_stale_ms: most_stale_ms(request.id),
            last_index: session.index,
            ..Numbers::default()
        };
        let body = self.words.body(template, who, [expected, value], numbers);
        (body, SentRequest { question, client })
    }

    fn understand(
        &mut self,
        SentRequest { question, client }: &SentRequest,
        body: &Map<String, Json>,
    ) -> Result<Reply, String> {
        let kind = body.get("type").and_then(Json::as_str).unwrap_or("");
        if let Some(elsewhere) = redirect::leader(body, &self.nodes) {
            return Ok(Reply::NotLeading(elsewhere));
        }
        if kind == "error" {
            // An error without a code, or with one that is no number, may mean anything.
            return Ok(error(*question, ErrorCode::of(body)));
        }
        let types = match question {
            RequestKind::Read => &self.words.read.answers,
            other => &other.words(self.words).answers,
        };
        is_one_of(kind, types)?;
        if *question == RequestKind::Read {
            let pointer = &self.words.read.value;
            return Ok(Reply::Value(there(pointer, pointer.of(body))?.clone()));
        }
        let applied = match &question.words(self.words).status {
            Some(status) => {
                // Some languages leave out fields that are false, so a missing status does not mean
                // success.
                there(&status.at, status.at.of(body))?;
                status.is_applied(body)?
            }
            None => true,
        };
        let index = question.words(self.words).index.as_ref();
        if let Some(index) = index.filter(|_| applied) {
            // Without it, the client has nothing to show to the other nodes, and may miss its write there.
            let index = index.of(body).and_then(Json::as_u64).unwrap_or(0);
            let session = self.sessions.entry(*client).or_default();
            session.index = session.index.max(index);
        }
        Ok(match (applied, question) {
            (true, _) => Reply::Done,
            (false, RequestKind::CompareAndSet) => Reply::Mismatch,
            (false, _) => Reply::Failed,
        })
    }

    fn value_field(&self) -> Option<&str> {
        self.words.read.value.first()
    }

    fn trial(&self, position: u32, _tag: u64) -> Vec<(&'static str, Ask)> {
        let value = self.values.and_then(|values| values.get(position as usize));
        let value = value.cloned().unwrap_or_default();
        let mut trial = vec![("write", Ask::Write(value.clone())), ("read", Ask::Read)];
        if self.words.cas.is_some() {
            // Some languages compare arrays by identity, and some not at all.
            let (from, to) = (value.clone(), value);
            trial.push(("compare-and-set", Ask::CompareAndSet { from, to }));
        }
        trial
    }

    fn came(reply: Reply) -> Option<Vec<Json>> {
        match reply {
            Reply::Done => Some(Vec::new()),
            Reply::Value(value) => Some(vec![value]),
            Reply::Mismatch | Reply::Failed | Reply::Uncertain | Reply::NotLeading(_) => None,
        }
    }
}

/// For how many milliseconds the value that a request reads may have been replaced: nothing, less than nodes need to hear
/// of each other, and more.
pub(super) const fn most_stale_ms(request: u32) -> u64 {
    const ALL: [u64; 4] = [0, 50, 500, 5_000];
    ALL[request as usize % ALL.len()]
}

/// The reply that an error amounts to.
fn error(question: RequestKind, code: Option<ErrorCode>) -> Reply {
    let Some(code) = code else {
        return Reply::Uncertain;
    };
    match (question, code) {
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

    fn heard(words: &Schema, question: RequestKind, body: Json) -> Result<Reply, String> {
        let Json::Object(body) = body else {
            panic!("a body is an object");
        };
        let asked = SentRequest {
            question,
            client: 0,
        };
        Codec::new(words, &[], 1, None).understand(&asked, &body)
    }

    #[test]
    fn answers_are_understood() {
        let lin_kv = schema::lin_kv();
        let error = |question, code: Json| {
            heard(&lin_kv, question, json!({"type": "error", "code": code})).unwrap()
        };
        let value = heard(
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
        let odd = heard(&lin_kv, RequestKind::Read, json!({"type": "read_ok"}));
        assert_eq!(odd, Err("it has no \"value\"".to_owned()));
    }

    #[test]
    fn a_status_tells_what_became_of_a_compare_and_set() {
        let text = "name = \"x\"\nobject = \"register\"\n\
            [read]\nrequest = { type = \"r\", key = \"${key}\" }\nvalue = \"/v\"\n\
            [write]\nrequest = { type = \"w\", key = \"${key}\", v = \"${value}\" }\n\
            [cas]\nrequest = { type = \"c\", key = \"${key}\", f = \"${expected}\", v = \"${value}\" }\n\
            answers = [\"c_ok\"]\nstatus = { at = \"/ok\", applied = [1], refused = [0] }\n";
        let dialect = Dialect::from_toml(text).unwrap();
        let AnySchema::Registers(words) = dialect.words() else {
            panic!("it is of registers");
        };
        let cas = |body| heard(words, RequestKind::CompareAndSet, body);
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
