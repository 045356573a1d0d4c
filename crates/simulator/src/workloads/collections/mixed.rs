//! The clients of `store-mixed`, which use all interfaces of the store `raft` on the same keys.

use serde_json::{Value as Json, json};
use sibcheck_checkers::transactions::Interface;

use super::{
    Reply,
    micro_ops::{MicroOps, Verb},
};
use crate::{choices::Choices, simulation::Purpose};

/// The requests that the dialect has besides those of `store_tasks.rs`.
pub(super) const TYPES: [&str; 5] = ["read", "write", "txn_execute", "follower_read", "ryw_read"];

/// Several heartbeats, so that followers do serve reads.
const MAX_STALENESS_MS: u64 = 100;

/// A timestamp in the future, at which `mvcc_get` reads the present.
const FUTURE: u64 = 1 << 50;

/// Draws an interface, and cuts a transaction down to what it takes.
pub(super) fn draw(steps: MicroOps, choices: &mut impl Choices) -> (Interface, MicroOps) {
    use Interface::{
        Execute, Follower, Optimistic, OwnWrites, Region, Register, Retry, Snapshot, Timestamp,
    };
    let all = [
        (Register, 3),
        (Region, 2),
        (Execute, 4),
        (Optimistic, 2),
        (Snapshot, 4),
        (Timestamp, 1),
        (Follower, 1),
        (OwnWrites, 2),
        (Retry, 1),
    ];
    let (interface, _) = all[choices.weighted(Purpose::Operations, &all.map(|(_, weight)| weight))];
    let steps = match interface {
        Execute | Optimistic | Snapshot => steps,
        Register | Region => steps.iter().take(1).collect(),
        Timestamp | Follower | OwnWrites | Retry => [(Verb::Read, 0)].into_iter().collect(),
    };
    (interface, steps)
}

/// What one client remembers between its operations.
#[derive(Debug, Default)]
pub(super) struct MixedSession {
    /// The number of its latest numbered write.
    seq: u64,
    /// That write, unless it was refused.
    last_write: Option<Json>,
    /// The greatest log index in the responses to its writes.
    index: u64,
    /// How many operations had begun when its current one took its snapshot.
    snapshot_before: Option<u32>,
}

impl MixedSession {
    /// Returns the first request of an operation, and records the interface in `operations`. Where they do not fit the
    /// `wanted` one, it is `txn_execute`. Returns `None` for a split or a collection.
    pub(super) fn begin(
        &mut self,
        client: usize,
        wanted: Option<Interface>,
        operations: &mut Vec<Json>,
    ) -> Option<Json> {
        self.snapshot_before = None;
        let first = operations
            .first()
            .filter(|first| first["op"] == "get" || first["op"] == "put")?
            .clone();
        let (key, value) = (&first["key"], &first["value"]);
        let only = first["op"].as_str().filter(|_| operations.len() == 1);
        let mut interface = wanted.unwrap_or(Interface::Execute);
        let mut request = match (interface, only, &self.last_write) {
            (Interface::Optimistic, ..) => json!({"type": "occ_begin"}),
            (Interface::Snapshot, ..) => json!({"type": "occ_begin", "isolation": "snapshot"}),
            (Interface::Register, Some("get"), _) => json!({"type": "read", "key": key}),
            (Interface::Register, Some(_), _) => {
                json!({"type": "write", "key": key, "value": value})
            }
            (Interface::Region, Some("get"), _) => json!({"type": "region_get", "key": key}),
            (Interface::Region, Some(_), _) => {
                json!({"type": "region_put", "key": key, "value": value})
            }
            (Interface::Timestamp, Some("get"), _) => {
                operations.push(first.clone());
                json!({"type": "mvcc_get", "key": key, "read_timestamp": FUTURE})
            }
            (Interface::Follower, Some("get"), _) => {
                operations[0]["max_staleness_ms"] = MAX_STALENESS_MS.into();
                json!({"type": "follower_read", "key": key, "max_staleness_ms": MAX_STALENESS_MS})
            }
            (Interface::OwnWrites, Some("get"), _) => {
                json!({"type": "ryw_read", "key": key, "last_write_index": self.index, "prefer_follower": true})
            }
            (Interface::Retry, Some("get"), Some(write)) => {
                operations[0] = json!({"op": "retry"});
                write.clone()
            }
            _ => {
                interface = Interface::Execute;
                json!({"type": "txn_execute", "operations": operations})
            }
        };
        operations[0]["interface"] = json!(interface);
        if request["type"] != "occ_begin" && operations.iter().any(|each| each["op"] == "put") {
            self.seq += 1;
            request["client_id"] = format!("c{}", client + 1).into();
            request["seq"] = self.seq.into();
            self.last_write = Some(request.clone());
        }
        Some(request)
    }

    /// Adds to the results of an operation when it took its snapshot.
    pub(super) fn annotate(&self, reply: &mut Reply) {
        if let (Reply::Answered(results), Some(next)) = (reply, self.snapshot_before) {
            results[0]["snapshot_before"] = next.into();
        }
    }

    /// Takes note of the reply to a request, which came when this many operations had `begun`.
    pub(super) fn observe(&mut self, request: &Json, reply: &Reply, begun: u32) {
        match reply {
            _ if request["isolation"] == "snapshot" => self.snapshot_before = Some(begun),
            _ if request["seq"].is_null() => {}
            Reply::Answered(body) => {
                let index = body["commit_index"].as_u64().or(body["log_index"].as_u64());
                self.index = self.index.max(index.unwrap_or(0));
            }
            // It is recorded as failed, so a retry must not make it succeed.
            Reply::Refused => self.last_write = None,
            Reply::Uncertain => {}
        }
    }
}
