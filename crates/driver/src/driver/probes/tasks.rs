//! Probes which tasks of a store on Raft a program implements, besides those of `lin-kv`.
//!
//! Each task adds a way to read or to write. One request shows whether the program supports it; exactly-once writes
//! take several requests to verify.

use serde_json::{Map, Value as Json, json};
use sibcheck_simulator::{
    protocol::object,
    workloads::{AnySchema, Dialect, registers::Task},
};

use super::{Prober, cluster::ProbeCluster};

/// The number of attempts before a request counts as unsupported. Nodes may still have to elect a leader.
const ATTEMPTS: usize = 6;

impl Prober {
    /// The tasks that a program implements, given that it speaks `lin-kv`.
    pub fn tasks(&mut self) -> Vec<Task> {
        let mut supported = Vec::new();
        for task in Task::ALL {
            let dialect = Dialect::Store(task);
            let AnySchema::Registers(schema) = dialect.schema() else {
                continue;
            };
            let result = self.with_cluster(|cluster| {
                for attempt in 0..ATTEMPTS {
                    let node = attempt % cluster.names().len();
                    let mut last = None;
                    for body in schema.task_probe(task) {
                        last = cluster.request(node, &body)?;
                        if last.is_none() {
                            return Ok(None);
                        }
                    }
                    let is_supported = last.and_then(|response| schema.does_task(task, &response));
                    if is_supported.is_some() || !cluster.has_budget() {
                        return Ok(is_supported);
                    }
                    cluster.pause()?;
                }
                Ok(None)
            });
            match result {
                Ok(Some(true)) => supported.push(task),
                Ok(Some(false)) if task == Task::Retries && self.uses_client_ids() => {
                    supported.push(task);
                }
                Ok(Some(false)) => {}
                Ok(None) if self.responds_to(&object(json!({"type": "read", "key": 0}))) => {}
                // The request may have crashed the node or one of its threads. The next probe gets a new cluster.
                Ok(None) | Err(_) => self.end(),
            }
        }
        self.end();
        self.remove_files();
        supported
    }

    /// Whether the program collects old versions on request. Only stores that combine transactions with regions do.
    pub(super) fn collects_garbage(&mut self) -> bool {
        let body = Map::from_iter([("type".to_owned(), "mvcc_gc".into())]);
        let accepts = self.once(|cluster| {
            for attempt in 0..ATTEMPTS {
                let response = cluster.request(attempt % cluster.names().len(), &body)?;
                if response.is_some_and(|body| body.get("type") == Some(&"mvcc_gc_ok".into())) {
                    return Ok(true);
                }
                cluster.pause()?;
            }
            Ok(false)
        });
        accepts.unwrap_or(false)
    }

    /// Whether the program accepts a write with a `client_id` and a `seq`, and refuses one that has only either of them.
    /// Then it offers retries, even if it fails to deduplicate them.
    pub(super) fn validates_sequence_numbers(&mut self) -> bool {
        let bodies = [
            json!({"type": "write", "key": 0, "value": 1, "client_id": "c1", "seq": 1}),
            json!({"type": "write", "key": 0, "value": 1, "client_id": "c1"}),
            json!({"type": "write", "key": 0, "value": 1, "seq": 2}),
        ];
        self.outcomes(&bodies) == Some([Some(true), Some(false), Some(false)])
    }

    /// Sends requests to a node that has just accepted a write of the key 0, if one does. Returns for each whether it
    /// succeeded, or `None` if it got no response.
    fn outcomes<const N: usize>(&mut self, bodies: &[Json; N]) -> Option<[Option<bool>; N]> {
        let write = json!({"type": "write", "key": 0, "value": 0});
        let send = |cluster: &mut ProbeCluster, node, body: &Json| {
            let response = cluster.request(node, &object(body.clone())).ok()??;
            Some(response.get("type")?.as_str()?.strip_suffix("_ok") == body["type"].as_str())
        };
        self.once(|cluster| {
            for _ in 0..ATTEMPTS {
                if let Some(node) = (0..cluster.names().len())
                    .find(|node| send(cluster, *node, &write) == Some(true))
                {
                    return Ok(Some(
                        bodies.each_ref().map(|body| send(cluster, node, body)),
                    ));
                }
                cluster.pause()?;
            }
            Ok(None)
        })?
    }

    /// Whether a program that applies a duplicate write again still treats writes differently if they have a
    /// `client_id` and a `seq`: it ignores the duplicate only if the `msg_id` is the same, too. That is a faulty
    /// implementation of the task, while a program that ignores these fields has not promised anything.
    fn uses_client_ids(&mut self) -> bool {
        self.ignores_duplicate(&Dialect::Store(Task::Retries))
            && !self.ignores_duplicate(&Dialect::LinKv)
    }

    /// Whether a write in this dialect is ignored if it has the `msg_id` of the one before.
    fn ignores_duplicate(&mut self, dialect: &Dialect) -> bool {
        let AnySchema::Registers(schema) = dialect.schema() else {
            return false;
        };
        let [first, second, duplicate, read] = &schema.task_probe(Task::Retries)[..] else {
            return false;
        };
        self.end();
        let ignored = self.with_cluster(|cluster| {
            for attempt in 0..ATTEMPTS {
                let node = attempt % cluster.names().len();
                cluster.request(node, first)?;
                cluster.request(node, second)?;
                cluster.reuse_message_id();
                cluster.request(node, duplicate)?;
                let response = cluster.request(node, read)?;
                if let Some(ignored) =
                    response.and_then(|response| schema.does_task(Task::Retries, &response))
                {
                    return Ok(ignored);
                }
                cluster.pause()?;
            }
            Ok(false)
        });
        ignored.unwrap_or(false)
    }
}
