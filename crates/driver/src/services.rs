//! The services that Maelstrom offers to nodes: a node calls one by sending a request to its name.
//!
//! | name | what it is |
//! | --- | --- |
//! | `lin-kv` | linearizable keys with `read`, `write` and `cas` |
//! | `seq-kv` | the same API, sequentially consistent: a client may see stale states, but only in order |
//! | `lww-kv` | the same API on five replicas that gossip; the last write wins |
//! | `lin-tso` | `ts` returns increasing timestamps |
//!
//! The services are adversarial, to expose programs that assume more than is guaranteed: `seq-kv` rarely returns the
//! newest state to a client that changes nothing. But as in Maelstrom, a client that keeps reading eventually sees it.
//! All random choices follow from a seed.

use std::collections::{BTreeMap, VecDeque};

use serde_json::{Map, Value as Json, json};
use sibcheck_simulator::{
    facts::{Fact, OrderedCounts},
    protocol::{ErrorCode, SERVICES},
    simulation::{Purpose, Random},
};

use crate::big_integers;

/// The body of a message.
type Body = Map<String, Json>;

/// The number of past states that `seq-kv` can serve.
const MAX_PAST_STATES: u64 = 32;

/// The number of replicas of `lww-kv`.
const REPLICAS: u64 = 5;

/// All services of one cluster.
#[derive(Debug)]
pub struct Services {
    random: Random,
    linearizable: Keys,
    sequential: SequentialStore,
    replicas: Vec<LwwReplica>,
    next_timestamp: u64,
    requests: u64,
    /// The number of responses of `lww-kv` that were based on a stale value.
    stale_replicas: u64,
}

/// Keys with their values. Any JSON can be a key.
type Keys = BTreeMap<String, Json>;

/// The effect of a request on a key.
enum KeyEffect {
    Nothing,
    Set(Json),
}

/// Evaluates a request against a key's stored value, if any. Returns the effect and the response.
fn apply(body: &Body, stored: Option<&Json>) -> (KeyEffect, Json) {
    let field = |name| body.get(name).cloned().unwrap_or_default();
    let error = |code: ErrorCode, text: &str| {
        let code = code.number();
        (
            KeyEffect::Nothing,
            json!({"type": "error", "code": code, "text": text}),
        )
    };
    let absent = || error(ErrorCode::KeyDoesNotExist, "key does not exist");
    // As in Clojure, all other values are true.
    let creates = !matches!(
        field("create_if_not_exists"),
        Json::Null | Json::Bool(false)
    );
    match (body.get("type").and_then(Json::as_str), stored) {
        (Some("read"), Some(value)) => (
            KeyEffect::Nothing,
            json!({"type": "read_ok", "value": value}),
        ),
        (Some("write"), _) => (KeyEffect::Set(field("value")), json!({"type": "write_ok"})),
        (Some("cas"), None) if !creates => absent(),
        (Some("cas"), Some(value)) if field("from") != *value => {
            let text = format!("current value {value} is not {}", field("from"));
            error(ErrorCode::PreconditionFailed, &text)
        }
        (Some("cas"), _) => (KeyEffect::Set(field("to")), json!({"type": "cas_ok"})),
        (Some("read"), None) => absent(),
        _ => error(
            ErrorCode::NotSupported,
            "this service knows read, write and cas",
        ),
    }
}

/// A sequentially consistent store: all clients see the states in the same order, but may lag behind.
#[derive(Debug, Default)]
struct SequentialStore {
    /// The newest states, each with the key that it changed and the value before.
    changes: VecDeque<(String, Option<Json>)>,
    current: Keys,
    /// The number of the newest state.
    latest: u64,
    /// The number of the state that each client observed last.
    seen: BTreeMap<String, u64>,
    /// The number of responses that were based on a stale value.
    stale: u64,
}

impl SequentialStore {
    /// The value of a key in an earlier state.
    fn value_at(&self, state: u64, key: &str) -> Option<&Json> {
        let since = usize::try_from(self.latest - state).unwrap_or(usize::MAX);
        let undone = self.changes.len().saturating_sub(since);
        let mut later = self.changes.range(undone..);
        let changed = later.find(|(changed, _)| changed == key);
        changed.map_or_else(|| self.current.get(key), |(_, before)| before.as_ref())
    }

    fn apply(&mut self, client: &str, key: String, body: &Body, random: &mut Random) -> Json {
        let oldest = self.latest - self.changes.len() as u64;
        let seen = self.seen.get(client).copied().unwrap_or(0).max(oldest);
        let state = match self.latest - seen {
            0 => seen,
            _ if random.below(4) == 0 => self.latest,
            behind => seen + random.below(behind),
        };
        let stored = self.value_at(state, &key);
        let (effect, response) = apply(body, stored);
        let changes = matches!(&effect, KeyEffect::Set(value) if stored != Some(value));
        if !changes {
            self.stale +=
                u64::from(stored != self.current.get(&key) && response["type"] != "write_ok");
            self.seen.insert(client.to_owned(), state);
            return response;
        }
        // A request that changes the state must apply to the newest state.
        let (effect, response) = apply(body, self.current.get(&key));
        if let KeyEffect::Set(value) = effect
            && self.current.get(&key) != Some(&value)
        {
            let before = self.current.insert(key.clone(), value);
            self.changes.push_back((key, before));
            self.latest += 1;
            if self.changes.len() as u64 > MAX_PAST_STATES {
                self.changes.pop_front();
            }
        }
        self.seen.insert(client.to_owned(), self.latest);
        response
    }
}

/// One replica of `lww-kv`: each value has the timestamp of its write.
#[derive(Clone, Debug, Default)]
struct LwwReplica(BTreeMap<String, (u64, Json)>);

impl Services {
    /// Creates the services in their initial state.
    pub fn new(seed: u64) -> Self {
        Self {
            random: Random::new(seed, Purpose::Services),
            linearizable: Keys::new(),
            sequential: SequentialStore::default(),
            replicas: vec![LwwReplica::default(); usize::try_from(REPLICAS).unwrap_or(1)],
            next_timestamp: 0,
            requests: 0,
            stale_replicas: 0,
        }
    }

    /// The number of requests served.
    pub(crate) const fn requests(&self) -> u64 {
        self.requests
    }

    /// Its requests, and the responses that were based on a stale value.
    pub(crate) fn facts(&self) -> OrderedCounts<Fact> {
        let mut facts = OrderedCounts::default();
        facts.note(Fact::ServiceRequest, self.requests);
        facts.note(Fact::StaleSeqKv, self.sequential.stale);
        facts.note(Fact::StaleLwwKv, self.stale_replicas);
        facts
    }

    /// Returns the static name of the service called `name`, if there is one.
    pub fn named(name: &str) -> Option<&'static str> {
        SERVICES.into_iter().find(|service| *service == name)
    }

    /// Handles a node's request to a service, and returns the response as a whole line. O(log keys), and O(keys) for
    /// `lww-kv`.
    pub fn answer(&mut self, service: &str, client: &str, body: &Body) -> String {
        let key = body.get("key").unwrap_or(&Json::Null).to_string();
        self.requests += 1;
        let mut response = match service {
            "lin-kv" => {
                let (effect, response) = apply(body, self.linearizable.get(&key));
                if let KeyEffect::Set(value) = effect {
                    self.linearizable.insert(key, value);
                }
                response
            }
            "seq-kv" => self.sequential.apply(client, key, body, &mut self.random),
            "lww-kv" => self.apply_at_replica(key, body),
            _ if body.get("type") == Some(&"ts".into()) => {
                json!({"type": "ts_ok", "ts": self.take_timestamp()})
            }
            _ => {
                let code = ErrorCode::NotSupported.number();
                json!({"type": "error", "code": code, "text": "this service knows ts"})
            }
        };
        if let Some(id) = body.get("msg_id") {
            response["in_reply_to"] = id.clone();
        }
        big_integers::to_text(&json!({"src": service, "dest": client, "body": response}))
    }

    fn take_timestamp(&mut self) -> u64 {
        self.next_timestamp += 1;
        self.next_timestamp - 1
    }

    /// Applies a request at a random replica, after one random replica has gossiped to another.
    fn apply_at_replica(&mut self, key: String, body: &Body) -> Json {
        let mut any = || usize::try_from(self.random.below(REPLICAS)).unwrap_or(0);
        let from = any();
        let to = any();
        let target = any();
        for (key, (timestamp, value)) in self.replicas[from].clone().0 {
            let stored = self.replicas[to].0.entry(key);
            let stored = stored.or_insert_with(|| (timestamp, value.clone()));
            if stored.0 < timestamp {
                *stored = (timestamp, value);
            }
        }
        let stored = self.replicas[target].0.get(&key).map(|(_, value)| value);
        let (effect, response) = apply(body, stored);
        let versions = self
            .replicas
            .iter()
            .filter_map(|replica| replica.0.get(&key));
        let newest = versions
            .max_by_key(|(timestamp, _)| *timestamp)
            .map(|(_, value)| value);
        self.stale_replicas += u64::from(stored != newest && response["type"] != "write_ok");
        if let KeyEffect::Set(value) = effect {
            self.replicas[target].0.insert(key, (self.requests, value));
        }
        response
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct TestClient(Services);

    impl TestClient {
        fn send(&mut self, service: &str, client: &str, body: &Json) -> Json {
            let body = body.as_object().unwrap().clone();
            let line = self.0.answer(service, client, &body);
            let mut message: Json = serde_json::from_str(&line).unwrap();
            assert_eq!(
                (&message["src"], &message["dest"]),
                (&service.into(), &client.into())
            );
            message["body"].take()
        }

        fn read(&mut self, service: &str, client: &str) -> Json {
            let read = json!({"type": "read", "key": "x", "msg_id": 7});
            let response = self.send(service, client, &read);
            assert_eq!(response["in_reply_to"], 7);
            response["value"].clone()
        }

        fn write(&mut self, service: &str, client: &str, value: u64) {
            let write = json!({"type": "write", "key": "x", "value": value});
            assert_eq!(self.send(service, client, &write)["type"], "write_ok");
        }
    }

    #[test]
    fn lin_kv_returns_the_last_write() {
        let mut services = TestClient(Services::new(1));
        let mut send = |body: Json| services.send("lin-kv", "n1", &body);
        assert_eq!(send(json!({"type": "read", "key": 1}))["code"], 20);
        let cas = |from: u64, to: u64, create: bool| json!({"type": "cas", "key": 1, "from": from, "to": to, "create_if_not_exists": create});
        assert_eq!(send(cas(0, 5, false))["code"], 20);
        assert_eq!(send(cas(0, 5, true))["type"], "cas_ok");
        assert_eq!(send(cas(0, 6, true))["code"], 22);
        assert_eq!(send(json!({"type": "read", "key": 1}))["value"], 5);
        assert_eq!(send(json!({"type": "add"}))["code"], 10);
    }

    #[test]
    fn any_flag_but_null_and_false_creates_a_key() {
        let flags = json!([true, "true", "false", 0, "", [], false, null]);
        for service in ["lin-kv", "seq-kv", "lww-kv"] {
            for (at, flag) in flags.as_array().unwrap().iter().enumerate() {
                let cas = json!({"type": "cas", "key": 1, "from": 0, "to": 1, "create_if_not_exists": flag});
                let response = TestClient(Services::new(1)).send(service, "n1", &cas);
                assert_eq!(response["type"] == "cas_ok", at < 6, "{service} {flag}");
            }
        }
    }

    #[test]
    fn a_missing_key_is_the_key_null() {
        let mut services = TestClient(Services::new(1));
        services.send("lin-kv", "n1", &json!({"type": "write", "value": 4}));
        let cas = json!({"type": "cas", "key": null, "from": 3, "to": 5});
        let response = services.send("lin-kv", "n1", &cas);
        assert_eq!(response["text"], "current value 4 is not 3");
    }

    #[test]
    fn seq_kv_reads_are_stale_but_monotonic() {
        let (mut stale, mut services) = (0, TestClient(Services::new(1)));
        let mut latest = 0;
        for value in 1..400 {
            services.write("seq-kv", "n1", value);
            assert_eq!(services.read("seq-kv", "n1"), value, "its own write");
            let read = services.read("seq-kv", "n2").as_u64().unwrap_or(0);
            assert!(read >= latest, "{read} after {latest}");
            latest = read;
            stale += u64::from(read < value);
        }
        assert!(stale > 250, "{stale}");
        // A client that keeps reading eventually sees the newest value.
        let mut reads = (0..100).map(|_| services.read("seq-kv", "n2"));
        assert!(reads.any(|read| read == 399));
        // A client that writes sees all earlier writes.
        services.write("seq-kv", "n2", 400);
        assert_eq!(services.read("seq-kv", "n2"), 400);
    }

    #[test]
    fn lww_kv_replicas_diverge_and_then_converge() {
        let mut services = TestClient(Services::new(1));
        services.write("lww-kv", "n1", 1);
        services.write("lww-kv", "n2", 2);
        let reads: Vec<Json> = (0..300).map(|_| services.read("lww-kv", "n1")).collect();
        assert!(reads[..10].iter().any(|read| *read != 2));
        assert!(reads[200..].iter().all(|read| *read == 2));
    }

    #[test]
    fn timestamps_increase() {
        let mut services = TestClient(Services::new(1));
        services.write("lww-kv", "n1", 1);
        let timestamps: Vec<Json> = (0..3)
            .map(|_| services.send("lin-tso", "n1", &json!({"type": "ts"}))["ts"].clone())
            .collect();
        assert_eq!(timestamps, [0, 1, 2]);
    }
}
