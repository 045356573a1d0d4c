//! The services that Maelstrom offers to nodes: a node asks one by sending a message to its name.
//!
//! | name | what it is |
//! | --- | --- |
//! | `lin-kv` | linearizable keys with `read`, `write` and `cas` |
//! | `seq-kv` | the same words, but an asker may be shown the past, as long as it only moves forward |
//! | `lww-kv` | the same words on five replicas that gossip; the newest write wins |
//! | `lin-tso` | `ts` returns ever larger numbers |
//!
//! They are unhelpful, because programs that forget how little is promised are the bug to find: `seq-kv` rarely shows the
//! newest state to an asker that does not change anything. But as in Maelstrom, who asks again and again sees it in the
//! end. What they draw follows from a seed.

use std::collections::{BTreeMap, VecDeque};

use serde_json::{Map, Value as Json, json};
use sibcheck_simulator::{
    protocol::{ErrorCode, SERVICES},
    simulation::{Purpose, Random},
};

use crate::big_integers;

/// The body of a message.
type Body = Map<String, Json>;

/// How many past states `seq-kv` can show.
const PAST: u64 = 32;

/// How many replicas `lww-kv` has.
const REPLICAS: u64 = 5;

/// The situation of a `read` or `cas` that `seq-kv` answered from an old value of its key.
pub const STALE_SEQ_KV: &str = "old values from seq-kv";

/// The same for `lww-kv`.
pub const STALE_LWW_KV: &str = "old values from lww-kv";

/// All services of one cluster.
#[derive(Debug)]
pub struct Services {
    random: Random,
    linearizable: Keys,
    sequential: Sequential,
    replicas: Vec<Replica>,
    next_stamp: u64,
    requests: u64,
    /// How often a replica of `lww-kv` answered from an old value.
    stale_replicas: u64,
}

/// Keys with their values. Any JSON can be a key.
type Keys = BTreeMap<String, Json>;

/// What a request does to a key.
enum Effect {
    Nothing,
    Set(Json),
}

/// Carries out a request on a key that holds a value, or is absent.
fn request(body: &Body, held: Option<&Json>) -> (Effect, Json) {
    let field = |name| body.get(name).cloned().unwrap_or_default();
    let error = |code: ErrorCode, text: &str| {
        let code = code.number();
        (
            Effect::Nothing,
            json!({"type": "error", "code": code, "text": text}),
        )
    };
    let absent = || error(ErrorCode::KeyDoesNotExist, "key does not exist");
    match (body.get("type").and_then(Json::as_str), held) {
        (Some("read"), Some(value)) => {
            (Effect::Nothing, json!({"type": "read_ok", "value": value}))
        }
        (Some("write"), _) => (Effect::Set(field("value")), json!({"type": "write_ok"})),
        (Some("cas"), None) if field("create_if_not_exists") != true => absent(),
        (Some("cas"), Some(value)) if field("from") != *value => {
            let text = format!("expected {}, but had {value}", field("from"));
            error(ErrorCode::PreconditionFailed, &text)
        }
        (Some("cas"), _) => (Effect::Set(field("to")), json!({"type": "cas_ok"})),
        (Some("read"), None) => absent(),
        _ => error(
            ErrorCode::NotSupported,
            "this service knows read, write and cas",
        ),
    }
}

/// A store in which every asker sees one order of states, but may be behind.
#[derive(Debug, Default)]
struct Sequential {
    /// The newest states, each with the key that it changed and the value before.
    changes: VecDeque<(String, Option<Json>)>,
    now: Keys,
    /// The number of the newest state.
    latest: u64,
    /// The number of the state that each asker saw last.
    seen: BTreeMap<String, u64>,
    /// How often it answered from an old value.
    stale: u64,
}

impl Sequential {
    /// The value of a key in an earlier state.
    fn held_at(&self, state: u64, key: &str) -> Option<&Json> {
        let since = usize::try_from(self.latest - state).unwrap_or(usize::MAX);
        let undone = self.changes.len().saturating_sub(since);
        let mut later = self.changes.range(undone..);
        let changed = later.find(|(changed, _)| changed == key);
        changed.map_or_else(|| self.now.get(key), |(_, before)| before.as_ref())
    }

    fn answer(&mut self, asker: &str, key: String, body: &Body, random: &mut Random) -> Json {
        let oldest = self.latest - self.changes.len() as u64;
        let seen = self.seen.get(asker).copied().unwrap_or(0).max(oldest);
        let state = match self.latest - seen {
            0 => seen,
            _ if random.below(4) == 0 => self.latest,
            behind => seen + random.below(behind),
        };
        let held = self.held_at(state, &key);
        let (effect, answer) = request(body, held);
        let changes = matches!(&effect, Effect::Set(value) if held != Some(value));
        if !changes {
            self.stale += u64::from(held != self.now.get(&key) && answer["type"] != "write_ok");
            self.seen.insert(asker.to_owned(), state);
            return answer;
        }
        // What changes the state can only happen now.
        let (effect, answer) = request(body, self.now.get(&key));
        if let Effect::Set(value) = effect
            && self.now.get(&key) != Some(&value)
        {
            let before = self.now.insert(key.clone(), value);
            self.changes.push_back((key, before));
            self.latest += 1;
            if self.changes.len() as u64 > PAST {
                self.changes.pop_front();
            }
        }
        self.seen.insert(asker.to_owned(), self.latest);
        answer
    }
}

/// One replica of `lww-kv`: each value has the stamp of its write.
#[derive(Clone, Debug, Default)]
struct Replica(BTreeMap<String, (u64, Json)>);

impl Services {
    /// Services that nobody has asked yet.
    pub fn new(seed: u64) -> Self {
        Self {
            random: Random::new(seed, Purpose::Services),
            linearizable: Keys::new(),
            sequential: Sequential::default(),
            replicas: vec![Replica::default(); usize::try_from(REPLICAS).unwrap_or(1)],
            next_stamp: 0,
            requests: 0,
            stale_replicas: 0,
        }
    }

    /// How many requests the services have answered.
    pub(crate) const fn requests(&self) -> u64 {
        self.requests
    }

    /// How often each service has answered from an old value.
    pub(crate) const fn stale_answers(&self) -> [(&'static str, u64); 2] {
        [
            (STALE_SEQ_KV, self.sequential.stale),
            (STALE_LWW_KV, self.stale_replicas),
        ]
    }

    /// The name of the service with this name, if there is one.
    pub fn named(name: &str) -> Option<&'static str> {
        SERVICES.into_iter().find(|service| *service == name)
    }

    /// The message with which a service answers a node's request: a whole line. O(log keys), and
    /// O(keys) for `lww-kv`.
    pub fn answer(&mut self, service: &str, asker: &str, body: &Body) -> String {
        let key = body.get("key").map(ToString::to_string).unwrap_or_default();
        self.requests += 1;
        let mut answer = match service {
            "lin-kv" => {
                let (effect, answer) = request(body, self.linearizable.get(&key));
                if let Effect::Set(value) = effect {
                    self.linearizable.insert(key, value);
                }
                answer
            }
            "seq-kv" => self.sequential.answer(asker, key, body, &mut self.random),
            "lww-kv" => self.ask_replica(key, body),
            _ if body.get("type") == Some(&"ts".into()) => {
                json!({"type": "ts_ok", "ts": self.take_stamp()})
            }
            _ => {
                let code = ErrorCode::NotSupported.number();
                json!({"type": "error", "code": code, "text": "this service knows ts"})
            }
        };
        if let Some(id) = body.get("msg_id") {
            answer["in_reply_to"] = id.clone();
        }
        big_integers::to_text(&json!({"src": service, "dest": asker, "body": answer}))
    }

    fn take_stamp(&mut self) -> u64 {
        self.next_stamp += 1;
        self.next_stamp - 1
    }

    /// Asks any replica, after two others have exchanged what they have.
    fn ask_replica(&mut self, key: String, body: &Body) -> Json {
        let mut any = || usize::try_from(self.random.below(REPLICAS)).unwrap_or(0);
        let (from, to, asked) = (any(), any(), any());
        for (key, (stamp, value)) in self.replicas[from].clone().0 {
            let held = self.replicas[to].0.entry(key);
            let held = held.or_insert_with(|| (stamp, value.clone()));
            if held.0 < stamp {
                *held = (stamp, value);
            }
        }
        let held = self.replicas[asked].0.get(&key).map(|(_, value)| value);
        let (effect, answer) = request(body, held);
        let versions = self
            .replicas
            .iter()
            .filter_map(|replica| replica.0.get(&key));
        let newest = versions
            .max_by_key(|(stamp, _)| *stamp)
            .map(|(_, value)| value);
        self.stale_replicas += u64::from(held != newest && answer["type"] != "write_ok");
        if let Effect::Set(value) = effect {
            let stamp = self.take_stamp();
            self.replicas[asked].0.insert(key, (stamp, value));
        }
        answer
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Asked(Services);

    impl Asked {
        fn ask(&mut self, service: &str, asker: &str, body: &Json) -> Json {
            let body = body.as_object().unwrap().clone();
            let line = self.0.answer(service, asker, &body);
            let mut message: Json = serde_json::from_str(&line).unwrap();
            assert_eq!(
                (&message["src"], &message["dest"]),
                (&service.into(), &asker.into())
            );
            message["body"].take()
        }

        fn read(&mut self, service: &str, asker: &str) -> Json {
            let read = json!({"type": "read", "key": "x", "msg_id": 7});
            let answer = self.ask(service, asker, &read);
            assert_eq!(answer["in_reply_to"], 7);
            answer["value"].clone()
        }

        fn write(&mut self, service: &str, asker: &str, value: u64) {
            let write = json!({"type": "write", "key": "x", "value": value});
            assert_eq!(self.ask(service, asker, &write)["type"], "write_ok");
        }
    }

    #[test]
    fn a_linearizable_key_holds_what_was_written_last() {
        let mut services = Asked(Services::new(1));
        let mut ask = |body: Json| services.ask("lin-kv", "n1", &body);
        assert_eq!(ask(json!({"type": "read", "key": 1}))["code"], 20);
        let cas = |from: u64, to: u64, create: bool| json!({"type": "cas", "key": 1, "from": from, "to": to, "create_if_not_exists": create});
        assert_eq!(ask(cas(0, 5, false))["code"], 20);
        assert_eq!(ask(cas(0, 5, true))["type"], "cas_ok");
        assert_eq!(ask(cas(0, 6, true))["code"], 22);
        assert_eq!(ask(json!({"type": "read", "key": 1}))["value"], 5);
        assert_eq!(ask(json!({"type": "add"}))["code"], 10);
    }

    #[test]
    fn a_sequential_store_shows_the_past_and_never_goes_back() {
        let (mut stale, mut services) = (0, Asked(Services::new(1)));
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
        // Who keeps asking is told in the end.
        let mut reads = (0..100).map(|_| services.read("seq-kv", "n2"));
        assert!(reads.any(|read| read == 399));
        // Who changes something sees everything before that.
        services.write("seq-kv", "n2", 400);
        assert_eq!(services.read("seq-kv", "n2"), 400);
    }

    #[test]
    fn replicas_differ_at_first_and_agree_in_the_end() {
        let mut services = Asked(Services::new(1));
        services.write("lww-kv", "n1", 1);
        services.write("lww-kv", "n2", 2);
        let reads: Vec<Json> = (0..300).map(|_| services.read("lww-kv", "n1")).collect();
        assert!(reads[..10].iter().any(|read| *read != 2));
        assert!(reads[200..].iter().all(|read| *read == 2));
    }

    #[test]
    fn numbers_only_grow() {
        let mut services = Asked(Services::new(1));
        let stamps: Vec<Json> = (0..3)
            .map(|_| services.ask("lin-tso", "n1", &json!({"type": "ts"}))["ts"].clone())
            .collect();
        assert_eq!(stamps, [0, 1, 2]);
    }
}
