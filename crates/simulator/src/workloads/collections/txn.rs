//! The dialects of transactions, and the messages of Maelstrom's `txn-list-append` and `txn-rw-register`.
//!
//! Clients record every transaction in the form of `txn_execute`: a list of operations, and a result for each. This file
//! translates between that and Maelstrom's `txn`.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};
use sibcheck_checkers::{
    numbers::make_numbers_exact,
    transactions::{Level, MISMATCHED},
};

use super::micro_ops::{MAX_TXN_LENGTH, Verb};
use crate::{protocol::object, workloads::FieldDoc};

/// The messages of a dialect of transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, strum::VariantArray)]
pub enum Messages {
    /// Transactions of one request.
    #[serde(rename = "transactions")]
    Execute,
    /// Maelstrom's appends to lists.
    #[serde(rename = "txn-list-append")]
    ListAppend,
    /// Maelstrom's reads and writes of registers.
    #[serde(rename = "txn-rw-register")]
    RwRegister,
    /// Optimistic transactions.
    #[serde(rename = "store-occ")]
    Occ,
    /// Reads at a timestamp.
    #[serde(rename = "store-mvcc")]
    Mvcc,
    /// Regions that split.
    #[serde(rename = "store-regions")]
    Regions,
    /// `Occ` with splits and garbage collection.
    #[serde(rename = "store-2pc-occ")]
    RegionOcc,
    /// The same under snapshot isolation.
    #[serde(rename = "store-2pc-snapshots")]
    RegionSnapshots,
    /// `Execute` with splits and garbage collection.
    #[serde(rename = "store-2pc-transactions")]
    RegionExecute,
    /// All interfaces of the store `raft` on the same keys.
    #[serde(rename = "store-mixed")]
    Mixed,
}

/// A dialect of transactions, with what is claimed of its stores. A plan holds this in place of the dialect's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TransactionOptions {
    /// The dialect.
    #[serde(rename = "object")]
    pub messages: Messages,
    /// The level that is required, if it is not the dialect's default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub isolation: Option<Level>,
    /// The most micro-operations in a drawn transaction.
    pub max_txn_length: u8,
}

impl TransactionOptions {
    /// Maelstrom's default for [`TransactionOptions::max_txn_length`].
    pub const MAX_TXN_LENGTH: u8 = 4;

    pub(crate) const fn of(messages: Messages) -> Self {
        Self {
            messages,
            isolation: None,
            max_txn_length: Self::MAX_TXN_LENGTH,
        }
    }

    /// Whether the dialect is one of Maelstrom's.
    pub fn is_maelstrom(self) -> bool {
        matches!(self.messages, Messages::ListAppend | Messages::RwRegister)
    }

    /// Whether the dialect has messages of tasks 12 to 14 of The Store.
    pub fn is_store_task(self) -> bool {
        !self.is_maelstrom() && self.messages != Messages::Execute
    }

    /// Whether the dialect combines tasks, with requests that only the store `raft` has.
    pub const fn combines_tasks(self) -> bool {
        matches!(
            self.messages,
            Messages::RegionOcc
                | Messages::RegionSnapshots
                | Messages::RegionExecute
                | Messages::Mixed
        )
    }

    /// Whether a transaction takes several requests.
    pub(crate) const fn is_interactive(self) -> bool {
        matches!(
            self.messages,
            Messages::Occ | Messages::RegionOcc | Messages::RegionSnapshots | Messages::Mixed
        )
    }

    /// Whether clients split regions.
    pub(crate) fn has_splits(self) -> bool {
        self.combines_tasks() || self.messages == Messages::Regions
    }

    /// Whether keys are replaced by fresh ones as they are written.
    pub(crate) fn rotates_keys(self) -> bool {
        self.is_maelstrom() || self.has_splits()
    }

    /// Whether clients may send a micro-operation in a transaction of this length.
    pub(super) fn allows(self, verb: Verb, length: usize) -> bool {
        match verb {
            Verb::Split => self.has_splits() && length == 1,
            Verb::Gc => self.combines_tasks() && length == 1,
            _ if length > 1 && self.has_single_steps() => false,
            Verb::Delete => matches!(self.messages, Messages::Execute | Messages::RegionExecute),
            _ => [Verb::Read, self.write_verb()].contains(&verb),
        }
    }

    pub(super) const fn has_single_steps(self) -> bool {
        matches!(self.messages, Messages::Mvcc | Messages::Regions)
    }

    /// The level that is required. With `None`, runs check all levels, and a search guesses that all hold.
    pub fn level(self) -> Option<Level> {
        self.isolation.or_else(|| match self.messages {
            Messages::ListAppend | Messages::RwRegister => None,
            Messages::Occ => "serializable".parse().ok(),
            Messages::RegionSnapshots => "strong-snapshot-isolation".parse().ok(),
            _ => Some(Level::STRICT_SERIALIZABLE),
        })
    }

    pub(crate) const fn name(self) -> &'static str {
        match self.messages {
            Messages::Execute => "transactions",
            Messages::ListAppend => "txn-list-append",
            Messages::RwRegister => "txn-rw-register",
            Messages::Occ => "store-occ",
            Messages::Mvcc => "store-mvcc",
            Messages::Regions => "store-regions",
            Messages::RegionOcc => "store-2pc-occ",
            Messages::RegionSnapshots => "store-2pc-snapshots",
            Messages::RegionExecute => "store-2pc-transactions",
            Messages::Mixed => "store-mixed",
        }
    }

    pub(super) fn write_verb(self) -> Verb {
        if self.messages == Messages::ListAppend {
            Verb::Append
        } else {
            Verb::Write
        }
    }

    /// Whether clients delete keys. Only strict serializability can be decided then.
    pub(super) fn has_deletes(self) -> bool {
        self.allows(Verb::Delete, 1) && self.level() == Some(Level::STRICT_SERIALIZABLE)
    }

    pub(super) fn length(self) -> u8 {
        self.max_txn_length.clamp(
            1,
            if self.has_single_steps() {
                1
            } else {
                MAX_TXN_LENGTH
            },
        )
    }

    /// The body of a `txn` with these operations. Keys are integers.
    pub(super) fn encode(self, operations: &Json) -> Map<String, Json> {
        let steps = operations
            .as_array()
            .into_iter()
            .flatten()
            .map(|operation| {
                let key = &operation["key"];
                let key = key
                    .as_str()
                    .and_then(|key| key.parse::<i64>().ok())
                    .map_or_else(|| key.clone(), Json::from);
                let verb = if operation["op"] == "get" {
                    Verb::Read
                } else {
                    self.write_verb()
                };
                json!([verb, key, operation["value"]])
            });
        object(json!({"type": "txn", "txn": steps.collect::<Json>()}))
    }

    /// The result of each operation in a `txn_ok`.
    pub(super) fn decode(
        self,
        operations: &Json,
        body: &Map<String, Json>,
    ) -> Result<Json, String> {
        let mut response = body.get("txn").cloned().ok_or("it has no \"txn\"")?;
        make_numbers_exact(&mut response);
        let request = self.encode(operations);
        let requested = request["txn"].as_array().map_or(&[][..], Vec::as_slice);
        let returned = response
            .as_array()
            .filter(|steps| steps.iter().all(Json::is_array));
        let returned = returned.ok_or("its \"txn\" should be the request's list of micro-operations, with the reads filled in")?;
        let text = |value: &Json| {
            value
                .as_str()
                .map_or_else(|| value.to_string(), str::to_owned)
        };
        let matches = |(requested, returned): (&Json, &Json)| {
            let fields = if requested[0] == "r" { 0..2 } else { 0..3 };
            fields
                .into_iter()
                .all(|at| text(&requested[at]) == text(&returned[at]))
        };
        if requested.len() != returned.len() || !requested.iter().zip(returned).all(matches) {
            return Ok(json!({MISMATCHED: response}));
        }
        let has_lists = self.messages == Messages::ListAppend;
        let results = returned.iter().map(|step| match &step[2] {
            _ if step[0] != "r" => Ok(Json::Null),
            Json::Null => Ok(if has_lists { json!([]) } else { Json::Null }),
            value if value.is_array() == has_lists && !value.is_object() => Ok(value.clone()),
            _ if has_lists => Err("a read in its \"txn\" should return a list, or null".to_owned()),
            _ => Err("a read in its \"txn\" should return an integer, or null".to_owned()),
        });
        results.collect()
    }

    /// A write with a read, then reads alone for nodes that do not see their own writes. The first may overtake the write.
    pub(super) fn probe(self) -> Vec<Map<String, Json>> {
        let (put, get) = (
            json!({"op": "put", "key": "0", "value": 1}),
            json!({"op": "get", "key": "0"}),
        );
        vec![
            self.encode(&json!([put, get])),
            self.encode(&json!([get])),
            self.encode(&json!([get])),
        ]
    }

    /// Whether writes append to lists.
    pub fn appends_to_lists(self) -> bool {
        self.messages == Messages::ListAppend
    }

    /// Whether the last read of a response returned what this dialect's write leaves.
    pub(super) fn shows_support(self, response: &Json) -> bool {
        let read = response["txn"].as_array().and_then(|steps| steps.last());
        read.is_some_and(|read| match self.messages {
            Messages::ListAppend => read[2].as_array().is_some_and(|list| !list.is_empty()),
            _ => read[2].as_f64().is_some_and(|value| value > 0.0),
        })
    }

    pub(super) fn documentation(self) -> Vec<(String, Vec<FieldDoc>)> {
        let request = match self.messages {
            Messages::ListAppend => {
                "micro-operations, done in this order: [\"r\", key, null] or [\"append\", key, element]"
            }
            _ => "micro-operations, done in this order: [\"r\", key, null] or [\"w\", key, value]",
        };
        let response =
            "the same, with what each read returned; null for a key that was never written";
        let message = |kind: &str, meaning: &str| {
            (
                kind.to_owned(),
                vec![("txn".to_owned(), "list", meaning.to_owned())],
            )
        };
        vec![message("txn", request), message("txn_ok", response)]
    }
}
