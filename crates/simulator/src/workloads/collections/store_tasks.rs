//! The messages of tasks 12 to 14 of The Store, and the clients' side of their conversations.
//!
//! One operation of a history may take several requests: an interactive transaction begins, reads and commits, and a
//! split first asks for the regions. It is recorded like a `txn_execute`, as a list of operations with a result for each.

use serde_json::{Map, Value as Json, json};
use sibcheck_checkers::numbers::make_numbers_exact;

use super::{Reply, txn::Messages};
use crate::{
    protocol::{ErrorCode, object},
    workloads::FieldDoc,
};

/// The types of these requests.
pub const TYPES: [&str; 10] = [
    "occ_begin",
    "occ_read",
    "occ_commit",
    "mvcc_put",
    "mvcc_get",
    "mvcc_gc",
    "region_put",
    "region_get",
    "region_info",
    "region_split",
];

/// The timestamp of final reads, which is above all others.
pub(super) const LAST_TIMESTAMP: u32 = 1_000_000;

/// An operation in progress.
#[derive(Debug)]
pub(super) struct Conversation {
    messages: Messages,
    operations: Vec<Json>,
    /// The results of the operations so far.
    results: Vec<Json>,
    /// The latest request.
    pub(super) request: Json,
}

impl Conversation {
    /// Begins an operation, unless it is a `txn_execute` or a `txn`.
    pub(super) fn begin(messages: Messages, operations: &[Json]) -> Option<Self> {
        let first = operations.first()?;
        let (key, value, timestamp) = (&first["key"], &first["value"], &first["timestamp"]);
        let request = match (first["op"].as_str()?, messages) {
            ("split", _) => json!({"type": "region_info"}),
            ("gc", _) => json!({"type": "mvcc_gc"}),
            (_, Messages::Occ | Messages::RegionOcc) => json!({"type": "occ_begin"}),
            (_, Messages::RegionSnapshots) => json!({"type": "occ_begin", "isolation": "snapshot"}),
            ("get", Messages::Mvcc) => {
                json!({"type": "mvcc_get", "key": key, "read_timestamp": timestamp})
            }
            (_, Messages::Mvcc) => {
                json!({"type": "mvcc_put", "key": key, "value": value, "timestamp": timestamp})
            }
            ("get", Messages::Regions) => json!({"type": "region_get", "key": key}),
            (_, Messages::Regions) => json!({"type": "region_put", "key": key, "value": value}),
            _ => return None,
        };
        Some(Self::new(messages, operations, request))
    }

    pub(super) fn new(messages: Messages, operations: &[Json], request: Json) -> Self {
        Self {
            messages,
            operations: operations.to_vec(),
            results: Vec::new(),
            request,
        }
    }

    /// Whether the latest request is one that changes the store.
    pub(super) fn is_decisive(&self) -> bool {
        !matches!(
            self.request["type"].as_str(),
            Some("occ_begin" | "occ_read" | "region_info")
        )
    }

    /// Takes the reply to the latest request. Returns the reply to the whole operation, or `None` if there is another request.
    pub(super) fn advance(&mut self, reply: Reply) -> Option<Reply> {
        let mut body = match reply {
            Reply::Answered(body) => body,
            // The regions were listed, whatever became of the split.
            _ if self.request["type"] == "region_split" => return Some(self.done()),
            Reply::Uncertain if self.is_decisive() => return Some(Reply::Uncertain),
            _ => return Some(Reply::Refused),
        };
        match self.request["type"].as_str().unwrap_or_default() {
            "occ_begin" => return self.continue_transaction(&body["txn_id"]),
            "occ_read" => {
                self.results.push(json!({"value": body["value"], "version": body["version"].as_u64().unwrap_or(0)}));
                return self.continue_transaction(&self.request["txn_id"].clone());
            }
            "region_info" => {
                return self.split(body["regions"].as_array().map_or(&[], Vec::as_slice));
            }
            "occ_commit" | "region_split" => {}
            "txn_execute" => return Some(Reply::Answered(body["results"].take())),
            "mvcc_get" if self.results.len() + 1 < self.operations.len() => {
                self.results.push(json!({"value": body["value"]}));
                self.request["read_timestamp"] = body["as_of_timestamp"].take();
                return None;
            }
            _ => {
                let region = (self.messages == Messages::Regions)
                    .then(|| region(&body["region_id"], &body["key_range"]));
                self.results
                    .push(json!({"value": body["value"].take(), "region": region.flatten()}));
            }
        }
        Some(self.done())
    }

    fn done(&mut self) -> Reply {
        Reply::Answered(std::mem::take(&mut self.results).into())
    }

    /// Asks for the next key that the transaction has not touched, or else commits. The client buffers its writes.
    fn continue_transaction(&mut self, id: &Json) -> Option<Reply> {
        while let Some(operation) = self.operations.get(self.results.len()) {
            let mut earlier = self.operations.iter().zip(&self.results).rev();
            let value = match earlier.find(|(earlier, _)| earlier["key"] == operation["key"]) {
                _ if operation["op"] == "put" => &operation["value"],
                Some((_, result)) => &result["value"],
                None => {
                    self.request =
                        json!({"type": "occ_read", "txn_id": id, "key": operation["key"]});
                    return None;
                }
            };
            self.results.push(json!({"value": value}));
        }
        let (mut reads, mut writes) = (Vec::new(), Vec::<Json>::new());
        for (operation, result) in self.operations.iter().zip(&self.results) {
            let key = &operation["key"];
            reads.extend(
                result
                    .get("version")
                    .map(|version| json!({"key": key, "version": version})),
            );
            if operation["op"] == "put" {
                writes.retain(|write| write["key"] != *key);
                writes.push(json!({"key": key, "value": operation["value"]}));
            }
        }
        self.request =
            json!({"type": "occ_commit", "txn_id": id, "writes": writes, "read_versions": reads});
        None
    }

    /// Asks the region of the operation's key to split there, unless it begins with it.
    fn split(&mut self, regions: &[Json]) -> Option<Reply> {
        let listed: Vec<_> = regions
            .iter()
            .filter_map(|each| region(&each["id"], &each["range"]))
            .collect();
        self.results.push(json!({"regions": listed}));
        let key = self.operations[0]["key"].as_str().unwrap_or_default();
        let is_inside = |region: &&Json| {
            range(&region["range"])
                .is_some_and(|[start, end]| start < key && (end.is_empty() || key < end))
        };
        let Some(region) = regions.iter().find(is_inside) else {
            return Some(self.done());
        };
        self.request = json!({"type": "region_split", "region_id": region["id"], "split_key": key});
        None
    }
}

/// The bounds of a range. Null, like the empty string, is no bound.
fn range(range: &Json) -> Option<[&str; 2]> {
    let [start, end] = range.as_array()?.as_slice() else {
        return None;
    };
    let [start, end] = [start, end].map(|bound| bound.as_str().or(bound.is_null().then_some("")));
    Some([start?, end?])
}

/// A region as histories have it.
fn region(id: &Json, bounds: &Json) -> Option<Json> {
    let text = id.as_str().map_or_else(|| id.to_string(), str::to_owned);
    (!id.is_null()).then(|| json!({"id": text, "range": range(bounds)}))
}

/// Checks the response to a request, and returns its body as the reply.
pub(crate) fn decode(request: &str, mut body: Json) -> Result<Reply, String> {
    make_numbers_exact(&mut body);
    let is_read = request.ends_with("read") || request.ends_with("_get");
    if body["type"] == "error" {
        return Ok(match body.as_object().and_then(ErrorCode::of) {
            Some(ErrorCode::KeyDoesNotExist) if is_read => Reply::Answered(json!({})),
            Some(code) if code.is_definite() => Reply::Refused,
            _ => Reply::Uncertain,
        });
    }
    let is_region = |region: &Json| !region["id"].is_null() && range(&region["range"]).is_some();
    let (field, fits, form) = match request {
        "occ_begin" => (
            "txn_id",
            !body["txn_id"].is_null(),
            "the id of the transaction",
        ),
        "occ_read" => (
            "version",
            body["version"].is_u64() || body["value"].is_null(),
            "a whole number",
        ),
        "occ_commit" | "txn_execute" if body["committed"] == false => return Ok(Reply::Refused),
        "txn_execute" => ("results", body["results"].is_array(), "a list"),
        "occ_commit" => ("committed", body["committed"] == true, "true or false"),
        "region_info" => (
            "regions",
            body["regions"]
                .as_array()
                .is_some_and(|regions| regions.iter().all(is_region)),
            "a list of objects, each with an \"id\" and a \"range\" of two strings",
        ),
        _ => (
            "key_range",
            body["key_range"].is_null() || range(&body["key_range"]).is_some(),
            "a pair of strings",
        ),
    };
    if !fits {
        return Err(format!("its {field:?} should be {form}"));
    }
    if body["value"].is_array() {
        return Err("its \"value\" should be one that was written, or null".to_owned());
    }
    Ok(Reply::Answered(body))
}

/// The first request of a write and of a read, which a fresh node answers.
pub(super) fn probe(messages: Messages) -> Option<[Map<String, Json>; 2]> {
    let request = |op: &str| {
        let operation = json!({"op": op, "key": "c", "value": 1, "timestamp": 1});
        Conversation::begin(messages, &[operation]).map(|conversation| object(conversation.request))
    };
    Some([request("put")?, request("get")?])
}

/// A message, with the name, type and meaning of each field.
type MessageDoc = (
    &'static str,
    &'static [(&'static str, &'static str, &'static str)],
);

const KEY: (&str, &str, &str) = ("key", "string", "the key");
const VALUE: (&str, &str, &str) = ("value", "any JSON", "the value; null if a read finds none");
const TXN_ID: (&str, &str, &str) = ("txn_id", "any JSON", "names the transaction");
const REGION_ID: (&str, &str, &str) = ("region_id", "any JSON", "names the region");

const OCC: &[MessageDoc] = &[
    ("occ_begin", &[]),
    ("occ_begin_ok", &[TXN_ID]),
    ("occ_read", &[TXN_ID, KEY]),
    (
        "occ_read_ok",
        &[
            VALUE,
            ("version", "integer", "grows with each write of the key"),
        ],
    ),
    (
        "occ_commit",
        &[
            TXN_ID,
            ("writes", "list", "each key with its value"),
            (
                "read_versions",
                "list",
                "each key that was read, with its version",
            ),
        ],
    ),
    (
        "occ_commit_ok",
        &[("committed", "boolean", "false if the transaction aborted")],
    ),
];

const SNAPSHOT_BEGIN: &[MessageDoc] = &[
    ("occ_begin", &[("isolation", "string", "\"snapshot\"")]),
    ("occ_begin_ok", &[TXN_ID]),
];

const MVCC: &[MessageDoc] = &[
    (
        "mvcc_put",
        &[
            KEY,
            VALUE,
            (
                "timestamp",
                "integer",
                "from when on the key has the value; puts come in any order",
            ),
        ],
    ),
    ("mvcc_put_ok", &[]),
    (
        "mvcc_get",
        &[
            KEY,
            (
                "read_timestamp",
                "integer",
                "the latest version up to it is read",
            ),
        ],
    ),
    ("mvcc_get_ok", &[VALUE]),
];

const REGIONS: &[MessageDoc] = &[
    ("region_put", &[KEY, VALUE]),
    (
        "region_put_ok",
        &[
            REGION_ID,
            (
                "key_range",
                "list",
                "its first key, and the one after its last",
            ),
        ],
    ),
    ("region_get", &[KEY]),
    (
        "region_get_ok",
        &[
            VALUE,
            REGION_ID,
            ("key_range", "list", "as in `region_put_ok`; may be missing"),
        ],
    ),
    ("region_info", &[]),
    (
        "region_info_ok",
        &[(
            "regions",
            "list",
            "each with an id and a range; \"\" or null is no bound",
        )],
    ),
    (
        "region_split",
        &[
            REGION_ID,
            ("split_key", "string", "the first key of the right half"),
        ],
    ),
    ("region_split_ok", &[]),
];

/// The messages of a dialect. Those that combine tasks list only what they add to `store-occ` or `transactions`.
pub(super) fn documentation(messages: Messages) -> Vec<(String, Vec<FieldDoc>)> {
    let added = [&REGIONS[4..], &[("mvcc_gc", &[]), ("mvcc_gc_ok", &[])]].concat();
    let all = match messages {
        Messages::Occ => OCC.to_vec(),
        Messages::Mvcc => MVCC.to_vec(),
        Messages::Regions => REGIONS.to_vec(),
        Messages::RegionSnapshots => [SNAPSHOT_BEGIN, &added].concat(),
        _ => added,
    };
    let fields = |fields: &[(&str, &'static str, &str)]| {
        fields
            .iter()
            .map(|(name, form, meaning)| ((*name).to_owned(), *form, (*meaning).to_owned()))
            .collect()
    };
    all.iter()
        .map(|(kind, own)| ((*kind).to_owned(), fields(own)))
        .collect()
}
