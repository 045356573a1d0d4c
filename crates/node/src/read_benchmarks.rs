//! The benchmarks of the ways to read that a node of the store `raft` runs on request.
//!
//! `read_benchmark` measures read methods sequentially in real time. It checks no values: `consistency` is what the
//! strategy promises.
//!
//! `compare_read_methods` writes a private key before each read, and checks the result. It returns the number of
//! checked reads in `reads_checked`. Its field `both_linearizable` is `false` after a wrong read, `null` if a method
//! had no read to check, and otherwise `true`.
//!
//! ```text
//! {"type":"read_benchmark","msg_id":1,"read_pct":90,"write_pct":10,"total_ops":1000,
//!  "strategies":["linearizable","lease"]}
//! {"type":"compare_read_methods","msg_id":2,"num_reads":1000}
//! ```

use std::collections::BTreeSet;

use serde_json::{Value as Json, json};
use sibcheck_simulator::{
    protocol::{Envelope, MalformedMessage, object},
    simulation::Nanos,
};
use sibcheck_stores::{
    Key, RegisterAct, RegisterAnswer, RegisterRequest,
    raft::{
        Reads,
        freshness::{Freshness, ServedResponse},
    },
    regions::{ClientRequest, RegionNode},
};

use super::benchmark::{Benchmark, Latencies};

/// The most requests that a node makes for one measurement.
const MAX_MEASURED_REQUESTS: u64 = 100_000;

/// The key that measurements write, and delete in the end.
const MEASURED: &str = "\"sibcheck:benchmark\"";

/// A whole number in a request to measure something.
fn count(envelope: &Envelope, name: &str, most: u64) -> Result<u64, MalformedMessage> {
    let count = envelope.body.get(name).and_then(Json::as_u64);
    count.filter(|count| *count <= most).ok_or_else(|| {
        let what = format!("{name:?} has to be a whole number of at most {most}");
        envelope.malformed(what)
    })
}

fn for_registers(
    requests: Vec<(Option<usize>, RegisterRequest)>,
) -> Vec<(Option<usize>, ClientRequest)> {
    requests
        .into_iter()
        .map(|(way, request)| (way, ClientRequest::Register(request)))
        .collect()
}

fn read_by(reads: Reads) -> RegisterRequest {
    RegisterRequest {
        reads: Some(reads),
        ..RegisterRequest::new(MEASURED.into(), RegisterAct::Read)
    }
}

/// How old a value may be that is read to measure how nodes answer by themselves.
const MEASURED_AGE: Nanos = Nanos::from_millis(100);

/// A strategy to read: the request that measures it, and what it promises.
fn strategy(name: &str) -> Option<(RegisterRequest, &'static str)> {
    Some(match name {
        "linearizable" => (read_by(Reads::Index), "linearizable"),
        "lease" => (read_by(Reads::Lease), "linearizable"),
        "follower" => {
            let read = RegisterRequest {
                fresh: Some(Freshness::Within(MEASURED_AGE)),
                ..read_by(Reads::Index)
            };
            (read, "at most 100 ms old")
        }
        _ => return None,
    })
}

/// Reads and writes, with each strategy to read.
pub(super) fn compare_strategies(
    envelope: &Envelope,
) -> Result<Benchmark<RegionNode>, MalformedMessage> {
    let reads = count(envelope, "read_pct", 100)?;
    let writes = count(envelope, "write_pct", 100)?;
    let strategies = envelope.body.get("strategies").and_then(Json::as_array);
    let strategies: Option<Vec<_>> = strategies.and_then(|strategies| {
        let named = strategies.iter().map(Json::as_str);
        let known = named.map(|name| Some((name?.to_owned(), strategy(name?)?)));
        known.collect()
    });
    let strategies = strategies.filter(|strategies| !strategies.is_empty());
    let (Some(strategies), 100) = (strategies, reads + writes) else {
        return Err(envelope.malformed(
            "\"strategies\" has to be a list of linearizable, lease and follower, and \"read_pct\" and \"write_pct\" \
             have to add up to 100"
                .to_owned(),
        ));
    };
    let most = MAX_MEASURED_REQUESTS / strategies.len() as u64;
    let total = count(envelope, "total_ops", most)?;
    let request = |at: u64, read: &RegisterRequest| {
        // Writes are spread evenly.
        if (at + 1) * writes / 100 > at * writes / 100 {
            RegisterRequest::new(MEASURED.into(), RegisterAct::Write(at.into()))
        } else {
            read.clone()
        }
    };
    let mut requests = Vec::new();
    for (way, (_, (read, _))) in strategies.iter().enumerate() {
        requests.extend((0..total).map(|at| (Some(way), request(at, read))));
    }
    requests.push((
        None,
        RegisterRequest::new(MEASURED.into(), RegisterAct::Delete),
    ));
    Ok(Benchmark {
        ways: strategies.len(),
        requests: for_registers(requests),
        report: Box::new(move |results, _| {
            let results = strategies.iter().zip(results);
            let results = results.map(|((name, (_, promise)), way)| {
                json!({
                    "strategy": name,
                    "throughput_ops": way.a_second(),
                    "p50_ms": way.percentile_ms(50),
                    "p99_ms": way.percentile_ms(99),
                    "failed": way.failed,
                    "consistency": promise,
                })
            });
            let results: Vec<Json> = results.collect();
            object(json!({"type": "read_benchmark_ok", "results": results}))
        }),
    })
}

/// Reads by a read index and through the log. A new value is written before each read, so that a stale one shows.
pub(super) fn compare_reads(
    envelope: &Envelope,
) -> Result<Benchmark<RegionNode>, MalformedMessage> {
    let reads = count(envelope, "num_reads", MAX_MEASURED_REQUESTS / 2)?;
    // Only this node writes the key: the keys of clients are JSON texts, and this one is not.
    let key = Key::from(format!("sibcheck:benchmark:{}", envelope.dest).as_str());
    let request = |act| RegisterRequest::new(key.clone(), act);
    let mut requests = Vec::new();
    for value in 0..2 * reads {
        // The methods take turns, so that they meet the same conditions.
        let (way, method) = if value % 2 == 0 {
            (0, Reads::Index)
        } else {
            (1, Reads::Log)
        };
        let read = RegisterRequest {
            reads: Some(method),
            ..request(RegisterAct::Read)
        };
        requests.push((None, request(RegisterAct::Write(value.into()))));
        requests.push((Some(way), read));
    }
    requests.push((None, request(RegisterAct::Delete)));
    Ok(Benchmark {
        ways: 2,
        requests: for_registers(requests),
        report: Box::new(|results, responses| {
            let mean = |way: usize| results.get(way).map(Latencies::mean_ms);
            let (linearizable, checked) = check_reads(
                &responses
                    .iter()
                    .cloned()
                    .map(ServedResponse::from)
                    .collect::<Vec<_>>(),
            );
            object(json!({
                "type": "compare_read_methods_ok",
                "read_index_avg_ms": mean(0),
                "read_via_log_avg_ms": mean(1),
                "both_linearizable": linearizable,
                "reads_checked": checked,
            }))
        }),
    })
}

/// Checks the responses to the sequential requests of [`compare_reads`]: write 0, read, write 1, read, and so on.
///
/// Returns whether they are linearizable, and how many reads were checked. The verdict is `None` if no read was wrong but
/// one of the two methods had none to check.
fn check_reads(responses: &[ServedResponse]) -> (Option<bool>, u64) {
    // The register's value is unknown until a write is acknowledged.
    let mut current = None;
    // Writes that timed out. Each may still take effect, once.
    let mut pending = BTreeSet::new();
    let mut checked = [0, 0];
    let mut valid = true;
    for (value, [write, read]) in (0_u64..).zip(responses.as_chunks().0) {
        match write.answer {
            RegisterAnswer::Done => current = Some(value),
            RegisterAnswer::Unavailable => {}
            _ => _ = pending.insert(value),
        }
        if let (RegisterAnswer::Value(found), Some(_)) = (&read.answer, current) {
            checked[usize::from(value % 2 == 1)] += 1;
            let found = found.as_ref().and_then(Json::as_u64);
            if found.is_some_and(|found| pending.remove(&found)) {
                current = found;
            }
            valid &= found == current;
        }
    }
    let is_decided = !valid || !checked.contains(&0);
    (is_decided.then_some(valid), checked.iter().sum())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_read_returns_the_last_write_or_one_that_timed_out() {
        use RegisterAnswer::{Done, Unavailable, Unknown, Value};
        let read = |value: u64| Value(Some(value.into()));
        for (responses, verdict) in [
            (vec![Done, read(0), Done, read(1)], Some(true)),
            (vec![Done, read(0), Done, read(0)], Some(false)),
            (vec![Done, Value(None)], Some(false)),
            (vec![Done, read(0), Done, Unknown], None),
            (vec![Unknown, read(9), Done, read(1)], None),
            (vec![Done, read(0), Unavailable, read(1)], Some(false)),
            (
                vec![Done, read(0), Unknown, read(0), Done, read(1)],
                Some(true),
            ),
            (
                vec![Done, read(0), Unknown, read(1), Unknown, read(0)],
                Some(false),
            ),
        ] {
            let responses: Vec<ServedResponse> = responses.into_iter().map(Into::into).collect();
            assert_eq!(check_reads(&responses).0, verdict, "{responses:?}");
        }
    }
}
