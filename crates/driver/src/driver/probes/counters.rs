//! Probes whether a counter can decrease.
//!
//! A grow-only counter often accepts a negative number, and shows it at one node. But its other nodes keep the greater sum, once
//! they have seen that.

use std::time::Duration;

use serde_json::json;
use sibcheck_simulator::{protocol::object, simulation::Nanos};

use super::{Prober, cluster::ProbeCluster, error::ProbeError};

/// The number that is added, and the smaller one that is then subtracted.
const ADDED: i64 = 5;
const SUBTRACTED: i64 = 2;

/// How often all nodes are read at most until they agree, with a period of their timers in between.
const ROUNDS: u32 = 12;

/// The shortest time between two such rounds.
const MIN_ROUND: Duration = Duration::from_millis(100);

impl Prober {
    /// Whether every node of a counter with timers of this period shows a subtraction, and still does a period later.
    pub fn subtracts(&mut self, period: Option<Nanos>) -> bool {
        let round = Duration::from_nanos(period.unwrap_or_default().0).max(MIN_ROUND);
        // A grow-only counter may die of a negative number.
        self.deaths = crate::driver::ProbeDeaths::default();
        let subtracts = self.once(|cluster| {
            if !agree_after(cluster, ADDED, ADDED, round)?
                || !agree_after(cluster, -SUBTRACTED, ADDED - SUBTRACTED, round)?
            {
                return Ok(false);
            }
            cluster.run_for(round)?;
            all_show(cluster, ADDED - SUBTRACTED)
        });
        subtracts == Some(true)
    }
}

/// Adds a number at the first node, and returns whether all nodes come to show this sum.
fn agree_after(
    cluster: &mut ProbeCluster,
    delta: i64,
    sum: i64,
    round: Duration,
) -> Result<bool, ProbeError> {
    let response = cluster.request(0, &object(json!({"type": "add", "delta": delta})))?;
    if response.is_none_or(|body| body.get("type").is_some_and(|kind| kind == "error")) {
        return Ok(false);
    }
    for _ in 0..ROUNDS {
        if all_show(cluster, sum)? {
            return Ok(true);
        }
        cluster.run_for(round)?;
    }
    Ok(false)
}

/// Reads at one node after the other, and returns whether all show this sum.
fn all_show(cluster: &mut ProbeCluster, sum: i64) -> Result<bool, ProbeError> {
    let mut all = true;
    for node in 0..cluster.names().len() {
        let response = cluster.request(node, &object(json!({"type": "read"})))?;
        let value = response.and_then(|body| body.get("value")?.as_f64());
        #[expect(clippy::cast_precision_loss, reason = "the sum is small")]
        let is_right = value == Some(sum as f64);
        all &= is_right;
    }
    Ok(all)
}
