//! Released probes for Maelstrom's workloads. Each dialect has its own probe now.

use std::fmt;

use serde_json::{Map, Value as Json, json};
use sibcheck_clocks::Actor;

/// A workload of Maelstrom's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Workload {
    /// `echo`.
    Echo,
    /// `generate`.
    UniqueIds,
    /// `broadcast`, `read`, `topology`.
    Broadcast,
    /// `add` an element, `read` a list.
    GSet,
    /// `add` a number, `read` a number that only grows or may shrink.
    Counter,
    /// `read`, `write`, `cas` of keys.
    LinKv,
    /// `send`, `poll`, `commit_offsets`, `list_committed_offsets`.
    Kafka,
    /// `txn` of `r` and `append`.
    TxnListAppend,
    /// `txn` of `r` and `w`.
    TxnRwRegister,
}

impl fmt::Display for Workload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Echo => "echo",
            Self::UniqueIds => "unique-ids",
            Self::Broadcast => "broadcast",
            Self::GSet => "g-set",
            Self::Counter => "g-counter or pn-counter",
            Self::LinKv => "lin-kv",
            Self::Kafka => "kafka",
            Self::TxnListAppend => "txn-list-append",
            Self::TxnRwRegister => "txn-rw-register",
        })
    }
}

/// Requests to a probe node, and how its responses identify a workload.
#[derive(Clone, Debug)]
pub struct WorkloadProbe {
    /// The request bodies in order, without `msg_id`.
    pub requests: Vec<Json>,
    /// The type of the response that identifies the workload.
    response_type: &'static str,
    /// The workloads that these requests may belong to.
    candidates: &'static [Workload],
    classify: fn(&[&Json]) -> Workload,
}

impl WorkloadProbe {
    /// Returns the request bodies for a fully connected cluster of these nodes.
    pub fn requests_to(&self, names: &[Actor]) -> Vec<Map<String, Json>> {
        let neighbours = |name: &Actor| {
            names
                .iter()
                .filter(|other| *other != name)
                .collect::<Vec<_>>()
        };
        let topology = names
            .iter()
            .map(|name| (name.to_string(), json!(neighbours(name))));
        let topology: Map<String, Json> = topology.collect();
        let bodies = self.requests.iter().filter_map(Json::as_object).cloned();
        bodies
            .map(|mut body| {
                if let Some(field) = body.get_mut("topology") {
                    *field = topology.clone().into();
                }
                body
            })
            .collect()
    }

    /// Identifies a node's workload from its response bodies, in order.
    pub fn recognise(&self, responses: &[&Json]) -> Option<Workload> {
        let matched = responses
            .iter()
            .any(|body| body["type"] == self.response_type);
        matched.then(|| (self.classify)(responses))
    }

    /// Returns the possible workloads of a node that supported the requests, but did not respond to all of them.
    pub const fn candidates(&self) -> &'static [Workload] {
        self.candidates
    }
}

/// Returns all probes, each for a process of its own. A node that supports a request responds with its type and `_ok`.
/// If two workloads have the same request, the content of the responses tells them apart.
pub fn workload_probes() -> Vec<WorkloadProbe> {
    use Workload::{
        Broadcast, Counter, Echo, GSet, Kafka, LinKv, TxnListAppend, TxnRwRegister, UniqueIds,
    };
    let probe = |requests, response_type, candidates, classify| WorkloadProbe {
        requests,
        response_type,
        candidates,
        classify,
    };
    vec![
        probe(
            vec![json!({"type": "echo", "echo": "sibcheck"})],
            "echo_ok",
            &[Echo],
            |_| Echo,
        ),
        probe(
            vec![json!({"type": "generate"})],
            "generate_ok",
            &[UniqueIds],
            |_| UniqueIds,
        ),
        probe(
            vec![
                json!({"type": "topology", "topology": {}}),
                json!({"type": "broadcast", "message": 1}),
            ],
            "broadcast_ok",
            &[Broadcast],
            |_| Broadcast,
        ),
        probe(
            vec![
                json!({"type": "add", "element": 1, "delta": 1}),
                json!({"type": "read"}),
            ],
            "add_ok",
            &[GSet, Counter],
            set_or_counter,
        ),
        probe(
            vec![json!({"type": "write", "key": 0, "value": 1})],
            "write_ok",
            &[LinKv],
            |_| LinKv,
        ),
        probe(
            vec![json!({"type": "send", "key": "k1", "msg": 1})],
            "send_ok",
            &[Kafka],
            |_| Kafka,
        ),
        probe(
            vec![json!({"type": "txn", "txn": [["append", 1, 1], ["r", 1, null]]})],
            "txn_ok",
            &[TxnListAppend, TxnRwRegister],
            lists_or_registers,
        ),
        probe(
            vec![json!({"type": "txn", "txn": [["w", 1, 1], ["r", 1, null]]})],
            "txn_ok",
            &[TxnRwRegister],
            |_| TxnRwRegister,
        ),
    ]
}

/// Tells the workloads with an `add` apart: a counter reads as a number, and a set as a list.
fn set_or_counter(responses: &[&Json]) -> Workload {
    let read = responses.iter().find(|body| body["type"] == "read_ok");
    let is_number =
        read.is_some_and(|read| read["value"].is_number() || read["value"].as_str().is_some());
    if is_number {
        Workload::Counter
    } else {
        Workload::GSet
    }
}

/// Tells the workloads with a `txn` apart: where values are appended, a read returns a list.
fn lists_or_registers(responses: &[&Json]) -> Workload {
    if responses.iter().any(|body| body["txn"][1][2].is_array()) {
        Workload::TxnListAppend
    } else {
        Workload::TxnRwRegister
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn recognised(responses: &[Json]) -> Vec<String> {
        let responses: Vec<&Json> = responses.iter().collect();
        let probes = workload_probes();
        let found = probes
            .iter()
            .filter_map(|probe| probe.recognise(&responses));
        found.map(|workload| workload.to_string()).collect()
    }

    #[test]
    fn responses_identify_the_workload() {
        let add = json!({"type": "add_ok"});
        let read = |value: Json| json!({"type": "read_ok", "value": value});
        assert_eq!(recognised(&[add.clone(), read(json!([1]))]), ["g-set"]);
        let counter = "g-counter or pn-counter";
        assert_eq!(recognised(&[add.clone(), read(json!(1))]), [counter]);
        assert_eq!(recognised(&[json!({"type": "echo_ok"})]), ["echo"]);
        assert_eq!(recognised(&[json!({"type": "error", "code": 10})]), [""; 0]);
        let txn = |read: Json| json!({"type": "txn_ok", "txn": [["append", 1, 1], ["r", 1, read]]});
        assert_eq!(recognised(&[txn(json!([1]))])[0], "txn-list-append");
        assert_eq!(recognised(&[txn(json!(1))])[0], "txn-rw-register");
    }
}
