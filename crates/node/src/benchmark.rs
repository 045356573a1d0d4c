//! Measurements that a node makes on request: it makes requests of its own, one after the other, and tells how long each
//! way to answer took.

use std::collections::VecDeque;

use serde_json::{Map, Value as Json};
use sibcheck_stores::{RequestId, StoreNode};

/// Makes an answer from the latencies of each way to answer, and from the responses to all requests in order.
type BenchmarkReporter<A> = Box<dyn Fn(&[Latencies], &[A]) -> Map<String, Json>>;

/// What is to be measured on a node of type `N`.
pub(super) struct Benchmark<N: StoreNode> {
    /// The number of ways to answer.
    pub(super) ways: usize,
    /// The requests in order, each with the way that it measures, if any.
    pub(super) requests: Vec<(Option<usize>, N::Request)>,
    /// Makes the answer.
    pub(super) report: BenchmarkReporter<N::Answer>,
}

/// How long requests took, in nanoseconds, and how many failed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Latencies {
    /// Of those that succeeded, the shortest first.
    sorted: Vec<u64>,
    pub(super) failed: u64,
}

/// A measurement that is under way.
pub(super) struct Measurement<N: StoreNode> {
    /// Who has asked for it, and the `msg_id` of the request.
    pub(super) requester: (String, Option<Json>),
    /// The requests that are still to be made, each with its way.
    waiting: VecDeque<(Option<usize>, N::Request)>,
    /// The request that was made, its way and the time.
    made: Option<(RequestId, Option<usize>, u64)>,
    results: Vec<Latencies>,
    responses: Vec<N::Answer>,
    report: BenchmarkReporter<N::Answer>,
}

impl<N: StoreNode> Measurement<N> {
    pub(super) fn new(requester: (String, Option<Json>), benchmark: Benchmark<N>) -> Self {
        Self {
            requester,
            waiting: benchmark.requests.into(),
            made: None,
            results: vec![Latencies::default(); benchmark.ways],
            responses: Vec::new(),
            report: benchmark.report,
        }
    }

    /// The next request, unless the last one was not answered yet.
    pub(super) fn next(&mut self, id: RequestId, now_ns: u64) -> Option<N::Request> {
        if self.made.is_some() {
            return None;
        }
        let (way, request) = self.waiting.pop_front()?;
        self.made = Some((id, way, now_ns));
        Some(request)
    }

    /// Takes in an answer. Returns false if it belongs to another request.
    pub(super) fn answered(
        &mut self,
        id: RequestId,
        response: &N::Answer,
        succeeded: bool,
        now_ns: u64,
    ) -> bool {
        let Some((_, way, began_ns)) = self.made.take_if(|(made, ..)| *made == id) else {
            return false;
        };
        self.responses.push(response.clone());
        if let Some(result) = way.and_then(|way| self.results.get_mut(way)) {
            if succeeded {
                result.sorted.push(now_ns.saturating_sub(began_ns));
            } else {
                result.failed += 1;
            }
        }
        true
    }

    /// The answer, once everything was measured.
    pub(super) fn report(&mut self) -> Option<Map<String, Json>> {
        if self.made.is_some() || !self.waiting.is_empty() {
            return None;
        }
        for result in &mut self.results {
            result.sorted.sort_unstable();
        }
        Some((self.report)(&self.results, &self.responses))
    }
}

#[expect(clippy::cast_precision_loss, reason = "figures for people")]
impl Latencies {
    /// The time that so many percent of the requests did not exceed, in milliseconds.
    pub(super) fn percentile_ms(&self, percent: usize) -> f64 {
        let last = self.sorted.len().saturating_sub(1);
        let at = self.sorted.get(last * percent / 100);
        ms(at.copied().unwrap_or(0))
    }

    /// The mean in milliseconds.
    pub(super) fn mean_ms(&self) -> f64 {
        let count = self.sorted.len().max(1) as f64;
        rounded(self.sorted.iter().sum::<u64>() as f64 / 1e6 / count)
    }

    /// How many requests succeeded in a second, one after the other.
    pub(super) fn a_second(&self) -> f64 {
        let all = self.sorted.iter().sum::<u64>().max(1) as f64;
        (self.sorted.len() as f64 * 1e9 / all).round()
    }
}

/// A time in milliseconds.
#[expect(clippy::cast_precision_loss, reason = "a figure for people")]
pub(super) fn ms(ns: u64) -> f64 {
    rounded(ns as f64 / 1e6)
}

/// To a microsecond: nothing is more exact here.
pub(super) fn rounded(ms: f64) -> f64 {
    (ms * 1e3).round() / 1e3
}

#[cfg(test)]
mod tests {
    use super::*;
    use sibcheck_stores::{
        RegisterAct, RegisterAnswer, RegisterRequest,
        regions::{ClientRequest, RegionNode, Response},
    };

    #[test]
    fn requests_are_made_one_after_the_other_and_measured_by_their_way() {
        let read = |key: &str| {
            ClientRequest::Register(RegisterRequest::new(key.into(), RegisterAct::Read))
        };
        let requests = [(Some(0), "a"), (Some(0), "b"), (Some(1), "c"), (None, "z")];
        let done = Response::Register(RegisterAnswer::Done.into());
        let benchmark = Benchmark::<RegionNode> {
            ways: 2,
            requests: requests.map(|(way, key)| (way, read(key))).into(),
            report: Box::new(|ways, responses| {
                assert_eq!(responses.len(), 4);
                assert_eq!((ways[0].mean_ms(), ways[0].percentile_ms(99)), (1.5, 1.0));
                assert_eq!((ways[0].a_second(), ways[1].failed), (667.0, 1));
                Map::new()
            }),
        };
        let mut measurement = Measurement::new(("c1".to_owned(), None), benchmark);
        let mut made = Vec::new();
        for (id, now) in (1..).zip([0, 1_000_000, 3_000_000, 4_000_000]) {
            made.extend(measurement.next(id, now));
            assert_eq!(measurement.next(id + 1, now), None, "one at a time");
            assert!(measurement.report().is_none());
            assert!(!measurement.answered(id + 1, &done, true, now));
            assert!(measurement.answered(id, &done, id != 3, now + id * 1_000_000));
        }
        assert_eq!(made, ["a", "b", "c", "z"].map(read));
        assert!(measurement.report().is_some());
    }
}
