//! Probes whether requests can choose their quorums.

use serde_json::{Map, Value as Json};

use super::Prober;

impl Prober {
    /// The number of replicas of a key, if nodes that speak `dvv-full` take the quorum of a read from its field `r`: they
    /// accept this number, and refuse a larger one.
    pub fn replicas(&mut self) -> Option<u32> {
        let (timeout, nodes) = (self.response_timeout(), self.nodes);
        let largest = self.with_cluster(|cluster| {
            for quorum in (2..=nodes + 1).rev() {
                let fields: [(_, Json); 3] = [
                    ("type", "get".into()),
                    ("key", "x".into()),
                    ("r", quorum.into()),
                ];
                let body = Map::from_iter(fields.map(|(name, value)| (name.to_owned(), value)));
                let response = cluster.request(0, &body, timeout)?;
                if response.is_some_and(|body| body.get("type") == Some(&"get_ok".into())) {
                    return Ok(Some(quorum));
                }
            }
            Ok(None)
        });
        self.end();
        self.remove_files();
        largest.ok()?.filter(|largest| *largest <= nodes)
    }
}
