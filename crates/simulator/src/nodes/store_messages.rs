//! The messages of tasks 12 to 14 as the store `raft` reads and writes them, both in process and when it is served.

use serde_json::{Map, Value as Json, json};
use sibcheck_clocks::Actor;
use sibcheck_stores::{
    Key, NumberedWrite, RegisterAnswer,
    regions::{
        ClientRequest, Decision, Descriptor, Failure, Mode, MvccValue, RegionStatus, Response,
        key_of,
    },
};

use crate::protocol::{ErrorCode, error_body, object};

pub use crate::workloads::collections::STORE_TASK_REQUESTS as TYPES;

/// Timestamps that clients choose are below this, so that the oracle can go on counting exactly in any JSON parser.
const MAX_TIMESTAMP: u64 = 1 << 52;

/// An object in a request.
#[derive(Clone, Copy)]
struct Fields<'j>(&'j Map<String, Json>);

impl<'j> Fields<'j> {
    fn get(self, name: &str) -> Result<&'j Json, String> {
        self.0
            .get(name)
            .ok_or_else(|| format!("a {name:?} is missing"))
    }

    fn key(self, name: &str) -> Result<Key, String> {
        self.get(name).map(key_of)
    }

    fn number(self, name: &str) -> Result<u64, String> {
        self.get(name)?
            .as_u64()
            .ok_or_else(|| format!("{name:?} has to be a non-negative integer"))
    }

    /// Refuses a field that looks like a misspelling of an optional one, whose default would do harm.
    fn refuse_misspelled(self, known: &[&str]) -> Result<(), String> {
        let is_near = |name: &str, known: &str| {
            name != known && name.get(..4).is_some_and(|start| known.starts_with(start))
        };
        let near = self.0.keys().find_map(|name| {
            Some((
                name,
                known
                    .iter()
                    .find(|known| is_near(name, known) && !self.0.contains_key(**known))?,
            ))
        });
        near.map_or(Ok(()), |(name, known)| {
            Err(format!("there is no field {name:?}; write {known:?}"))
        })
    }

    /// What a write leaves.
    fn value(self) -> Result<MvccValue, String> {
        if self.0.get("delete") == Some(&Json::Bool(true)) {
            return Ok(MvccValue::Absent);
        }
        self.get("value").cloned().map(MvccValue::Present)
    }

    /// The start timestamp in an id such as `t1`. No transaction starts at the one for any other id.
    fn transaction(self) -> Result<u64, String> {
        let start = self
            .get("txn_id")?
            .as_str()
            .and_then(|id| id.strip_prefix('t')?.parse().ok());
        Ok(start.unwrap_or(u64::MAX))
    }

    /// A list of objects with keys, which may be left out.
    fn list<T>(
        self,
        name: &str,
        read: fn(Self) -> Result<T, String>,
    ) -> Result<Vec<(Key, T)>, String> {
        let malformed = || format!("{name:?} has to be a list of objects");
        let items = self
            .0
            .get(name)
            .map_or(Some(&[][..]), |list| list.as_array().map(Vec::as_slice));
        let item = |item: &'j Json| {
            let fields = item.as_object().map(Self).ok_or_else(malformed)?;
            fields
                .key("key")
                .and_then(|key| Ok((key, read(fields)?)))
                .map_err(|what| format!("in {name:?}: {what}"))
        };
        items.ok_or_else(malformed)?.iter().map(item).collect()
    }
}

/// The client's own number for a write, if it has one.
///
/// # Errors
///
/// When only one of its two fields is there.
pub fn numbered(body: &Map<String, Json>) -> Result<Option<NumberedWrite>, String> {
    match (body.get("client_id"), body.get("seq").map(Json::as_u64)) {
        (None, None) => Ok(None),
        (Some(client), Some(Some(number))) => {
            let client = client
                .as_str()
                .map_or_else(|| client.to_string(), str::to_owned);
            Ok(Some(NumberedWrite { client, number }))
        }
        _ => Err("a retryable write needs a \"client_id\" and an integer \"seq\"".to_owned()),
    }
}

/// Decodes a request of one of the [`TYPES`].
///
/// # Errors
///
/// Names the field that is missing or invalid.
pub fn decode(kind: &str, body: &Map<String, Json>) -> Result<ClientRequest, String> {
    let fields = Fields(body);
    let key = || fields.key("key");
    match kind {
        "occ_commit" => fields.refuse_misspelled(&["txn_id", "writes", "read_versions"])?,
        "mvcc_gc" => fields.refuse_misspelled(&["safe_point"])?,
        _ => {}
    }
    Ok(match kind {
        "occ_begin" => ClientRequest::Begin(match body.get("isolation").map(Json::as_str) {
            None | Some(Some("serializable")) => Mode::Optimistic,
            Some(Some("snapshot")) => Mode::Snapshot,
            _ => return Err("\"isolation\" has to be \"serializable\" or \"snapshot\"".to_owned()),
        }),
        "occ_read" => ClientRequest::Read {
            transaction: fields.transaction()?,
            key: key()?,
        },
        "occ_commit" => ClientRequest::Commit {
            transaction: fields.transaction()?,
            reads: fields.list("read_versions", |read| read.number("version"))?,
            writes: fields.list("writes", Fields::value)?,
        },
        "mvcc_put" => match fields.number("timestamp")? {
            MAX_TIMESTAMP.. => return Err("\"timestamp\" has to be below 2^52".to_owned()),
            timestamp => ClientRequest::PutAt {
                key: key()?,
                value: fields.value()?,
                timestamp,
            },
        },
        "mvcc_get" => ClientRequest::GetAt {
            key: key()?,
            timestamp: fields.number("read_timestamp")?,
        },
        "mvcc_gc" if body.contains_key("safe_point") => ClientRequest::Collect {
            safe_point: fields.number("safe_point")?,
        },
        "mvcc_gc" => ClientRequest::Collect {
            safe_point: u64::MAX,
        },
        "region_put" => ClientRequest::InRegion {
            key: key()?,
            value: Some(fields.get("value")?.clone()),
            numbered: numbered(body)?,
        },
        "region_get" => ClientRequest::InRegion {
            key: key()?,
            value: None,
            numbered: None,
        },
        "region_split" => ClientRequest::Split {
            region: fields.number("region_id")?,
            key: fields.key("split_key")?,
        },
        _ => ClientRequest::Regions,
    })
}

/// The body of an error response.
pub fn failure(failure: &Failure) -> Map<String, Json> {
    let code = match failure {
        Failure::Unavailable => ErrorCode::TemporarilyUnavailable,
        Failure::Unknown => ErrorCode::Timeout,
        Failure::Expired | Failure::StaleRetry => ErrorCode::Crash,
        _ => ErrorCode::PreconditionFailed,
    };
    error_body(code, &failure.to_string())
}

/// The `results` of a `txn_execute_ok`.
pub fn results(answers: &[RegisterAnswer]) -> Vec<Json> {
    let result = |answer: &RegisterAnswer| match answer {
        RegisterAnswer::Value(value) => json!({"value": value}),
        _ => json!({"ok": true}),
    };
    answers.iter().map(result).collect()
}

fn range(region: &Descriptor) -> Json {
    json!([region.start, region.end.as_deref().unwrap_or_default()])
}

/// Encodes the response to a request of type `kind`. `names` are those of the nodes.
pub fn encode(kind: &str, response: Response, names: &[Actor]) -> Map<String, Json> {
    let aborted = |reason: String| json!({"committed": false, "reason": reason});
    let mut body = object(match response {
        // The published sample expects this form.
        Response::Failed(unknown @ Failure::UnknownTransaction) if kind == "occ_commit" => {
            aborted(unknown.to_string())
        }
        Response::Failed(failed) => return failure(&failed),
        Response::Begun(start) => json!({"txn_id": format!("t{start}")}),
        Response::Version(version) => match kind {
            "mvcc_put" => json!({"version": version.number, "timestamp": version.timestamp}),
            "occ_read" => json!({"value": version.value.json(), "version": version.number}),
            _ => {
                json!({"value": version.value.json(), "version": version.number, "as_of_timestamp": version.timestamp})
            }
        },
        Response::Decided(Decision::Committed { version, .. }) => {
            json!({"committed": true, "new_version": version})
        }
        Response::Decided(Decision::Aborted {
            conflict: Some(key),
        }) => aborted(format!("the key {} has changed", key.as_str())),
        Response::Decided(Decision::Aborted { conflict: None }) => {
            aborted("it waited too long for a lock or a leader, and was rolled back".to_owned())
        }
        Response::Collected(safe_point) => json!({"safe_point": safe_point}),
        Response::InRegion(region, _) if kind == "region_put" => {
            json!({"region_id": region.id, "key_range": range(&region)})
        }
        Response::InRegion(region, value) => {
            json!({"value": value, "region_id": region.id, "key_range": range(&region)})
        }
        Response::Regions(regions) => {
            let status = |RegionStatus {
                              descriptor: region,
                              leader,
                              bytes,
                              ..
                          }| {
                let leader = leader.and_then(|leader| names.get(leader as usize));
                json!({"id": region.id, "range": range(&region), "leader": leader, "size_bytes": bytes})
            };
            json!({"regions": regions.into_iter().map(status).collect::<Json>()})
        }
        Response::Split(halves) => {
            json!({"new_regions": halves.map(|half| json!({"id": half.id, "range": range(&half)}))})
        }
        _ => return failure(&Failure::Unknown),
    });
    body.insert("type".into(), format!("{kind}_ok").into());
    body
}
