//! `contention_benchmark`: measures concurrent increments of one key under each strategy, one after the other.
//!
//! It runs up to 100 concurrent clients inside a node. Each client increments the same key up to 100 times, and retries
//! after aborts. The response reports commits, aborts, retries, throughput in real time and `key_increased_by`. The
//! increase equals the number of commits, unless some operations are reported as `failed`. No dialect checks these
//! figures.
//!
//! The strategies `occ` and `mvcc_snapshot` both forbid lost updates, so they abort in the same cases. `serializable`
//! makes each increment one log entry and never aborts.
//!
//! ```text
//! {"type":"contention_benchmark","msg_id":1,"clients":10,"key":"hot","ops_per_client":10,
//!  "strategies":["occ","mvcc_snapshot","serializable"]}
//! ```

use serde_json::{Value as Json, json};
use sibcheck_simulator::{
    nodes::store_messages,
    protocol::{Envelope, MalformedMessage, object},
};
use sibcheck_stores::regions::{ClientRequest, RegionNode, Response, Strategy, key_of};

use super::benchmark::{Benchmark, Latencies, rounded};

/// The most clients, and the most operations of each. Nearly all optimistic attempts abort, so the work grows with the
/// square of the clients.
const MAX_COUNT: u64 = 100;

/// Decodes the request.
pub(super) fn benchmark(envelope: &Envelope) -> Result<Benchmark<RegionNode>, MalformedMessage> {
    let count = |name: &str| {
        let count = envelope
            .body
            .get(name)
            .and_then(Json::as_u64)
            .filter(|count| (1..=MAX_COUNT).contains(count));
        count.ok_or_else(|| {
            envelope.malformed(format!(
                "{name:?} has to be a whole number from 1 to {MAX_COUNT}"
            ))
        })
    };
    let clients = count("clients")?;
    let increments = count("ops_per_client")?;
    let key = envelope
        .body
        .get("key")
        .map(key_of)
        .ok_or_else(|| envelope.malformed("it needs a \"key\"".to_owned()))?;
    let strategies =
        envelope
            .body
            .get("strategies")
            .map_or(Some(Strategy::NAMED.to_vec()), |names| {
                let names = names
                    .as_array()
                    .filter(|names| (1..=Strategy::NAMED.len()).contains(&names.len()))?;
                names
                    .iter()
                    .map(|name| Strategy::NAMED.into_iter().find(|(known, _)| name == known))
                    .collect()
            });
    let strategies = strategies.ok_or_else(|| {
        envelope.malformed("\"strategies\" has to be a list of one to three of occ, mvcc_snapshot and serializable".to_owned())
    })?;
    let request = |(way, &(_, strategy))| {
        (
            Some(way),
            ClientRequest::Contend {
                strategy,
                key: key.clone(),
                clients,
                increments,
            },
        )
    };
    Ok(Benchmark {
        ways: strategies.len(),
        requests: strategies.iter().enumerate().map(request).collect(),
        report: Box::new(move |times, responses| {
            if let Some(Response::Failed(failure)) = responses
                .iter()
                .find(|response| matches!(response, Response::Failed(_)))
            {
                return store_messages::failure(failure);
            }
            let results = strategies
                .iter()
                .zip(times)
                .zip(responses)
                .filter_map(|(((name, _), time), response)| result(name, time, response));
            object(json!({"type": "contention_benchmark_ok", "results": results.collect::<Json>()}))
        }),
    })
}

#[expect(clippy::cast_precision_loss, reason = "figures for people")]
fn result(strategy: &str, time: &Latencies, response: &Response) -> Option<Json> {
    let Response::Contended(counts) = response else {
        return None;
    };
    let (commits, aborts) = (counts.commits as f64, counts.aborts as f64);
    Some(json!({
        "strategy": strategy,
        "total_commits": counts.commits,
        "total_aborts": counts.aborts,
        "abort_rate_pct": rounded(100.0 * aborts / (commits + aborts).max(1.0)),
        "avg_retries": rounded(aborts / commits.max(1.0)),
        "throughput_commits_sec": (commits * 1e3 / time.mean_ms().max(0.001)).round(),
        "failed": counts.failures,
        "key_increased_by": counts.increase,
    }))
}
