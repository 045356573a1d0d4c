//! The requests that a served store of registers understands: those of Maelstrom's `lin-kv`, `delete`, and the other ways
//! to read and write that the tasks of a store on Raft ask for.
//!
//! All requests share one key space, and any node accepts them. `join`, `leave`, `remove` and `members` are as for
//! `dynamo`, in `requests.rs`.
//!
//! # Writes
//!
//! A request times out after 500 ms with error 0 and may still take effect. If no leader was known throughout, it gets
//! error 11 and has no effect. Values are any JSON within the nesting limit. A stored `null` is a value; reading an
//! absent key gives error 20.
//!
//! A client may number a write, a `txn_execute` or a `region_put` with `client_id` and `seq`, and retry it at any node:
//!
//! - A write with a greater `seq`, or from a new client, is executed.
//! - A write that repeats the last `seq` gets the cached response.
//! - If that response was evicted, or the `seq` is lower, the write gets error 13. It is not executed again, and its
//!   original outcome is unknown.
//!
//! # Reads
//!
//! `read_index`, `read_via_log` and `lease_read` each select a method for a linearizable read.
//!
//! Two other requests accept stale values and need no leader. Their responses name the serving node.
//!
//! - `follower_read` takes a maximum staleness in milliseconds. With a maximum of 0, the node always forwards the read.
//!   The staleness bound can be exceeded if the node's clock runs slow or is set back during a pause.
//! - `ryw_read` takes the largest `commit_index` or `log_index` that the client got, from any region. The node waits up
//!   to 20 ms to apply that entry and read locally, and otherwise forwards the read. `write`, `cas`, `delete` and
//!   `txn_execute` return an index. Responses for numeric keys omit it, because Maelstrom rejects unknown fields.
//!
//! # Transactions and regions
//!
//! `txn_execute` reads, writes and deletes several keys, and is strictly serializable. In the commit of an interactive
//! transaction, `"delete":true` in place of a value deletes a key.
//!
//! A commit returns the `new_version` of the first key written. An abort returns `"committed":false` with a `reason`
//! and has no effect. If the deciding step times out, the commit gets error 0. A client may repeat a commit at any
//! node, and gets the original response. The store rejects an unknown `txn_id`. It also rejects a second, different
//! commit of a transaction, if both commits touch a common region.
//!
//! - `mvcc_get` returns the latest version up to `read_timestamp`, and blocks no writer. Only `mvcc_put` can change
//!   that result later. If the oracle has not reached `read_timestamp` yet, the read returns the current version.
//! - `mvcc_put` writes at a given `timestamp` below 2^52 and advances the oracle to it. It rejects a second value for
//!   the same timestamp. Past timestamps change what snapshots see, so avoid them on keys of running transactions.
//! - `region_info` lists the ranges, with `""` for unbounded. `region_put` and `region_get` report a key's region.
//!
//! Each of these names selects `raft` with the clients of one dialect:
//!
//! | `--store` | dialect |
//! | --- | --- |
//! | `raft:transactions` | `transactions` |
//! | `raft:occ` | `store-2pc-occ` |
//! | `raft:2pc` | `store-2pc-transactions` |
//! | `raft:snapshots` | `store-2pc-snapshots` |
//! | `raft:mvcc` | `store-mvcc` |
//! | `raft:regions` | `store-regions` |
//! | `raft:mixed` | `store-mixed` |
//!
//! # Test and benchmark requests
//!
//! - `become_leader` starts an election in the first region. The current leader may hold a lease, so the node first
//!   asks it to transfer leadership. The transfer is tried once, and only if the candidate has the whole log.
//! - `take_snapshot` compacts the first region's log.
//! - `seed_state` loads registers into an empty single node.
//! - `lease_read_config` reports whether a lease, election timeout and clock skew would be safe. The store's timing is
//!   fixed, so it returns `"applied": false`.
//! - The benchmarks are described in `read_benchmarks.rs` and `contention.rs`.

use serde_json::{Map, Value as Json, json};
use sibcheck_base::sorting::Gather as _;
use sibcheck_clocks::Actor;
use sibcheck_simulator::{
    nodes::store_messages,
    protocol::{Envelope, ErrorCode, MalformedMessage, error_body, object},
    simulation::Nanos,
    workloads::Registers,
};
use sibcheck_stores::{
    Change, EffectsOf, Key, NumberedWrite, RegisterAct, RegisterAnswer, RegisterRequest,
    raft::{
        Reads,
        freshness::{Basis, Because, Freshness, ServedResponse},
    },
    regions::{self, ClientRequest, RegionNode, Response, key_of as key},
};

use super::{
    benchmark::{Benchmark, ms},
    contention,
    node::{ServedStore, Surroundings},
    peers::PeerMessage,
    read_benchmarks::{compare_reads, compare_strategies},
    requests::{DecodedRequest, dead_node},
};

/// A type of request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Word {
    Read,
    Write,
    Cas,
    Delete,
    ReadIndex,
    ReadViaLog,
    LeaseRead,
    FollowerRead,
    RywRead,
    LeaseReadConfig,
    TxnExecute,
    Join,
    Leave,
    Remove,
    Members,
    /// A request of tasks 12 to 14, by its type.
    Task(&'static str),
}

impl Word {
    const ALL: [Self; 15] = [
        Self::Read,
        Self::Write,
        Self::Cas,
        Self::Delete,
        Self::ReadIndex,
        Self::ReadViaLog,
        Self::LeaseRead,
        Self::FollowerRead,
        Self::RywRead,
        Self::LeaseReadConfig,
        Self::TxnExecute,
        Self::Join,
        Self::Leave,
        Self::Remove,
        Self::Members,
    ];

    const fn name(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
            Self::Cas => "cas",
            Self::Delete => "delete",
            Self::ReadIndex => "read_index",
            Self::ReadViaLog => "read_via_log",
            Self::LeaseRead => "lease_read",
            Self::FollowerRead => "follower_read",
            Self::RywRead => "ryw_read",
            Self::LeaseReadConfig => "lease_read_config",
            Self::TxnExecute => "txn_execute",
            Self::Join => "join",
            Self::Leave => "leave",
            Self::Remove => "remove",
            Self::Members => "members",
            Self::Task(kind) => kind,
        }
    }

    /// How the leader makes sure that a read returns the latest value, if the request says so.
    const fn reads(self) -> Option<Reads> {
        match self {
            Self::ReadIndex => Some(Reads::Index),
            Self::ReadViaLog => Some(Reads::Log),
            Self::LeaseRead => Some(Reads::Lease),
            _ => None,
        }
    }
}

/// Whether a lease ends before the others elect another leader, whatever their clocks differ by, and how long the leader
/// may then use it. This only evaluates the given times: the store's own are fixed.
fn lease(
    field: impl Fn(&str) -> Result<u64, MalformedMessage>,
) -> Result<Map<String, Json>, MalformedMessage> {
    let lease = field("lease_duration_ms")?;
    let election = field("election_timeout_ms")?;
    let skew = field("max_clock_skew_ms")?;
    let safe = lease.saturating_add(skew) < election;
    let reason = if safe {
        "the lease ends before another leader can be elected"
    } else {
        "another leader may be elected before the lease ends"
    };
    let usable = if safe { lease.saturating_sub(skew) } else { 0 };
    Ok(object(json!({
        "type": "lease_read_config_ok",
        "safe": safe,
        "effective_lease_ms": usable,
        "reason": reason,
        "applied": false,
        "note": "these times were only evaluated; this store's own lease and election timeout are fixed",
    })))
}

/// The client's own number for a write, if it has one.
fn numbered(envelope: &Envelope) -> Result<Option<NumberedWrite>, MalformedMessage> {
    store_messages::numbered(&envelope.body).map_err(|what| envelope.malformed(what))
}

/// The parts of a transaction: what is done, in their order.
fn transaction(
    envelope: &Envelope,
    operations: &Json,
) -> Result<Vec<(Key, RegisterAct)>, MalformedMessage> {
    let odd = |why: &str| {
        envelope.malformed(format!(
            "\"operations\" {why}, as in [{{\"op\":\"put\",\"key\":\"a\",\"value\":1}},{{\"op\":\"get\",\"key\":\"b\"}}]"
        ))
    };
    let operations = operations.as_array().ok_or_else(|| odd("is not a list"))?;
    let part = |operation: &Json| {
        let named = operation.get("key").filter(|key| !key.is_null());
        let named = named.ok_or_else(|| odd("has an element without a key"))?;
        let act = match operation["op"].as_str() {
            Some("get") => RegisterAct::Read,
            Some("put") => {
                let value = operation.get("value").cloned();
                RegisterAct::Write(value.ok_or_else(|| odd("has a put without a value"))?)
            }
            Some("delete") => RegisterAct::Delete,
            _ => return Err(odd("has an element whose op is not put, get or delete")),
        };
        Ok((key(named), act))
    };
    operations.iter().map(part).collect()
}

impl ServedStore<Registers> for RegionNode {
    type Word = Word;

    fn word(envelope: &Envelope) -> Option<Word> {
        let mut all = Word::ALL
            .into_iter()
            .chain(store_messages::TYPES.map(Word::Task));
        all.find(|word| word.name() == envelope.kind())
    }

    fn decode(
        word: Word,
        envelope: &Envelope,
        names: &[Actor],
    ) -> Result<DecodedRequest<ClientRequest>, MalformedMessage> {
        match word {
            Word::Join => return Ok(DecodedRequest::Change(Change::Join)),
            Word::Leave => return Ok(DecodedRequest::Change(Change::Leave)),
            Word::Remove => return dead_node(envelope, names).map(DecodedRequest::Remove),
            Word::Members => return Ok(DecodedRequest::Members),
            Word::Task(kind) => {
                let request = store_messages::decode(kind, &envelope.body);
                return request
                    .map(DecodedRequest::Store)
                    .map_err(|what| envelope.malformed(format!("{kind}: {what}")));
            }
            _ => {}
        }
        let field = |name: &str| {
            let found = envelope.body.get(name).cloned();
            let lacks = || envelope.malformed(format!("{} needs a {name:?}", word.name()));
            found.ok_or_else(lacks)
        };
        if word == Word::LeaseReadConfig {
            let number = |name: &str| whole_number(envelope, name, &field(name)?);
            return lease(number).map(DecodedRequest::Immediate);
        }
        if word == Word::TxnExecute {
            let parts = transaction(envelope, &field("operations")?)?;
            // The parts name the keys.
            let request = RegisterRequest::new("".into(), RegisterAct::Transaction(parts));
            return Ok(DecodedRequest::Store(ClientRequest::Register(
                RegisterRequest {
                    numbered: numbered(envelope)?,
                    ..request
                },
            )));
        }
        let key = key(&field("key")?);
        let act = match word {
            Word::Write => RegisterAct::Write(field("value")?),
            Word::Cas => RegisterAct::CompareAndSet {
                from: field("from")?,
                to: field("to")?,
            },
            Word::Delete => RegisterAct::Delete,
            _ => RegisterAct::Read,
        };
        let numbered = if act == RegisterAct::Read {
            None
        } else {
            numbered(envelope)?
        };
        Ok(DecodedRequest::Store(ClientRequest::Register(
            RegisterRequest {
                reads: word.reads(),
                fresh: freshness(word, envelope)?,
                numbered,
                ..RegisterRequest::new(key, act)
            },
        )))
    }

    fn tested(
        &mut self,
        envelope: &Envelope,
        effects: &mut EffectsOf<Self>,
    ) -> Option<Result<Map<String, Json>, MalformedMessage>> {
        let number = |name: &str| {
            // Terms and indices grow by one, so none is ever larger.
            let number = envelope.body.get(name).and_then(Json::as_u64);
            let number = number.filter(|number| *number < 1 << 53);
            number.ok_or_else(|| {
                envelope.malformed(format!("it needs a whole number {name:?} below 2^53"))
            })
        };
        let tested = || {
            Ok(object(match envelope.kind() {
                "become_leader" => {
                    self.stand_in_term(number("term")?, effects);
                    json!({"type": "become_leader_ok"})
                }
                "seed_state" => {
                    let last = (number("commit_index")?, number("term")?);
                    let state = envelope.body.get("state").and_then(Json::as_object);
                    let state = state.into_iter().flatten();
                    let registers = state.map(|(name, value)| (key(&json!(name)), value.clone()));
                    if !self.begin_with(registers.gather(), last, effects) {
                        let text = "only a node without peers and data takes a state";
                        return Ok(error_body(ErrorCode::PreconditionFailed, text));
                    }
                    json!({"type": "seed_state_ok"})
                }
                _ => {
                    let (index, term) = self.take_snapshot(number("up_to_index")?, effects);
                    json!({
                        "type": "snapshot_ok",
                        "last_included_index": index,
                        "last_included_term": term,
                    })
                }
            }))
        };
        let known = ["become_leader", "seed_state", "take_snapshot"];
        known.contains(&envelope.kind()).then(tested)
    }

    fn measured(envelope: &Envelope) -> Option<Result<Benchmark<Self>, MalformedMessage>> {
        match envelope.kind() {
            "read_benchmark" => Some(compare_strategies(envelope)),
            "contention_benchmark" => Some(contention::benchmark(envelope)),
            "compare_read_methods" => Some(compare_reads(envelope)),
            _ => None,
        }
    }

    fn is_timed(word: Word) -> bool {
        matches!(word, Word::ReadViaLog | Word::RywRead)
    }

    fn succeeded(response: &Response) -> bool {
        !matches!(response, Response::Failed(_))
    }

    fn key(request: &ClientRequest) -> Key {
        match request {
            ClientRequest::Register(request) => request.key.clone(),
            _ => Key::default(),
        }
    }

    fn ok(word: Word) -> Map<String, Json> {
        object(json!({"type": format!("{}_ok", word.name())}))
    }

    fn answer_body(
        word: Word,
        key: &Key,
        response: Response,
        surroundings: &Surroundings<'_>,
    ) -> Map<String, Json> {
        if let Word::Task(kind) = word {
            return store_messages::encode(kind, response, surroundings.names);
        }
        let ServedResponse { answer, basis } = response.into();
        let absent = || {
            error_body(
                ErrorCode::KeyDoesNotExist,
                &format!("there is no key {key}"),
            )
        };
        let with = |value: Json| {
            let mut body = Self::ok(word);
            body.insert("value".into(), value);
            body
        };
        match answer {
            RegisterAnswer::Value(Some(value)) if word == Word::Read => with(value),
            // Maelstrom answers an absent key with an error; the tasks ask for null.
            RegisterAnswer::Value(value) if word != Word::Read => {
                let mut body = with(value.unwrap_or_default());
                if let Some(basis) = basis {
                    body.extend(explained(word, basis, surroundings));
                }
                body
            }
            RegisterAnswer::Done => {
                let mut body = Self::ok(word);
                // With it, any node can tell whether it has the write. Maelstrom, whose keys are numbers, refuses answers
                // with fields that it does not know.
                if let Some(basis) = basis
                    && key.as_str().starts_with('"')
                {
                    body.insert("commit_index".to_owned(), basis.index.into());
                }
                body
            }
            RegisterAnswer::Each { index, answers } => {
                let results = store_messages::results(&answers);
                object(json!({
                    "type": "txn_execute_ok",
                    "committed": true,
                    "log_index": index,
                    "ops_applied": results.len(),
                    "results": results,
                }))
            }
            RegisterAnswer::Value(_) | RegisterAnswer::Mismatch(None) => absent(),
            RegisterAnswer::Mismatch(Some(found)) => {
                let text = format!("the key {key} has the value {found}");
                error_body(ErrorCode::PreconditionFailed, &text)
            }
            RegisterAnswer::Unavailable => store_messages::failure(&regions::Failure::Unavailable),
            RegisterAnswer::Unknown if basis.is_some() => {
                store_messages::failure(&regions::Failure::StaleRetry)
            }
            RegisterAnswer::Unknown => store_messages::failure(&regions::Failure::Unknown),
        }
    }
}

/// A field that has to be a whole number.
fn whole_number(envelope: &Envelope, name: &str, value: &Json) -> Result<u64, MalformedMessage> {
    let odd = || envelope.malformed(format!("{name:?} has to be a whole number"));
    value.as_u64().ok_or_else(odd)
}

/// How new the value of a read has to be, if it need not be the latest.
fn freshness(word: Word, envelope: &Envelope) -> Result<Option<Freshness>, MalformedMessage> {
    let number = |name: &str| {
        let given = envelope.body.get(name).filter(|given| !given.is_null());
        let given = given.map(|given| whole_number(envelope, name, given));
        given.transpose()
    };
    Ok(match word {
        Word::FollowerRead => {
            let most = number("max_staleness_ms")?.unwrap_or(0);
            Some(Freshness::Within(Nanos(most.saturating_mul(1_000_000))))
        }
        Word::RywRead if envelope.body.get("prefer_follower") != Some(&Json::Bool(false)) => {
            number("last_write_index")?.map(Freshness::After)
        }
        _ => None,
    })
}

/// What the answer to a read tells besides the value: where it is from, and why it is new enough.
fn explained(word: Word, basis: Basis, surroundings: &Surroundings<'_>) -> Map<String, Json> {
    let name = surroundings.names.get(basis.node as usize);
    let served_by = name.map(Actor::as_str);
    let is_latest = !matches!(basis.because, Because::Recent(_) | Because::Reached);
    let by_leader = is_latest.then_some(if basis.node == surroundings.here {
        "this node leads"
    } else {
        "the leader answered, since this node may lack something"
    });
    let body = match word {
        Word::ReadIndex => json!({
            "read_at_index": basis.index,
            "heartbeat_confirmed": basis.because == Because::Confirmed,
        }),
        Word::ReadViaLog => json!({
            "log_index_used": basis.index,
            "latency_ms": surroundings.took_ns.map(ms),
        }),
        Word::LeaseRead => {
            let is_valid = basis.because == Because::Leased;
            let is_passed_on = basis.node != surroundings.here;
            json!({
                "lease_valid": is_valid,
                "network_round_trips": u8::from(!is_valid) + u8::from(is_passed_on),
            })
        }
        Word::FollowerRead => {
            let age = match basis.because {
                Because::Recent(age) => age,
                _ => Nanos::default(),
            };
            json!({"actual_staleness_ms": ms(age.0), "served_by": served_by, "reason": by_leader})
        }
        Word::RywRead => json!({
            "served_by": served_by,
            "follower_applied_index": basis.index,
            "waited_ms": surroundings.took_ns.map(ms),
            "reason": by_leader,
        }),
        _ => json!({}),
    };
    let mut body = object(body);
    body.retain(|_, value| !value.is_null());
    body.insert("linearizable".to_owned(), is_latest.into());
    body
}

impl PeerMessage for regions::Envelope {
    const TYPE: &'static str = "raft";
    const CONFIGURED: bool = true;

    fn body(&self) -> Json {
        let mut body = json!(self);
        body["type"] = Self::TYPE.into();
        body
    }

    fn read(body: Json) -> Result<Self, serde_json::Error> {
        let mut body = object(body);
        body.retain(|field, _| matches!(field.as_str(), "told" | "groups"));
        serde_json::from_value(body.into())
    }
}
