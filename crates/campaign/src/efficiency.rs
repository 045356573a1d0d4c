//! The cost of a replicated object: messages between nodes, and the time until a value is visible at all nodes.

use std::{fmt, str::FromStr, time::Duration};

use serde::{Deserialize, Serialize};
use sibcheck_simulator::{durations, facts::Fact};

use super::Tally;

/// The message count and stable latencies of a campaign.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Efficiency {
    /// The number of messages between nodes per client request.
    pub messages: f64,
    /// The stable latencies, if measured: how long after its acknowledgement reads could still miss a value.
    pub delays: Option<Delays>,
}

/// Percentiles of stable latency, the time until a value is visible at all nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Delays {
    /// The median.
    pub median: Duration,
    /// The 95th percentile.
    pub most: Duration,
    /// The 99th percentile.
    pub nearly_all: Duration,
    /// The maximum.
    pub longest: Duration,
}

impl Tally {
    /// The cost of the runs. `None` if nodes sent no messages to each other.
    pub fn efficiency(&self) -> Option<Efficiency> {
        let requests = self.operations + self.final_reads;
        if self.traffic.between == 0 || requests == 0 {
            return None;
        }
        Some(Efficiency {
            messages: ratio(self.traffic.between, requests),
            delays: self
                .stable_latencies()
                .map(|[_, median, p95, p99, max]| Delays {
                    median,
                    most: p95,
                    nearly_all: p99,
                    longest: max,
                }),
        })
    }

    /// The stable latencies at each of [`PERCENTILES`], by Jepsen's rule; `None` if none was measured.
    pub fn stable_latencies(&self) -> Option<[Duration; 5]> {
        let last = self.delays.values().sum::<u64>().checked_sub(1)?;
        Some(PERCENTILES.map(|percent| {
            let mut rank = last.min((last + 1) * percent / 100);
            let delay = self.delays.iter().find(|(_, values)| {
                let found = rank < **values;
                rank = rank.saturating_sub(**values);
                found
            });
            Duration::from_millis(delay.map_or(0, |(delay, _)| *delay))
        }))
    }

    /// Messages per request as Maelstrom counts them: all, and those among servers, which include the services.
    pub fn messages_per_operation(&self) -> [f64; 2] {
        let servers = self.traffic.between + 2 * self.situations.facts.count(Fact::ServiceRequest);
        [self.traffic.sent, servers]
            .map(|messages| ratio(messages, self.operations + self.final_reads))
    }

    /// The fraction of requests that succeeded.
    pub fn availability(&self) -> f64 {
        ratio(
            self.reads.ok + self.writes.ok,
            self.reads.all() + self.writes.all(),
        )
    }
}

/// The percentiles at which stable latencies are reported.
pub const PERCENTILES: [u64; 5] = [0, 50, 95, 99, 100];

#[expect(clippy::cast_precision_loss, reason = "a figure for people")]
fn ratio(part: u64, whole: u64) -> f64 {
    part as f64 / whole.max(1) as f64
}

/// Limits on a program's cost and availability.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Limits {
    /// The maximum number of messages between nodes per request.
    messages: Option<f64>,
    /// The limit for the median stable latency.
    median: Option<Duration>,
    /// The limit for the maximum stable latency.
    longest: Option<Duration>,
    /// The minimum fraction of requests that succeed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    availability: Option<f64>,
}

/// The error for text that cannot be parsed as limits.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{0:?} is not a limit; use messages=20, median=400ms, longest=600ms or availability=0.99, or several separated by commas"
)]
pub struct NoLimit(String);

impl FromStr for Limits {
    type Err = NoLimit;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut limits = Self::default();
        for part in text.split(',') {
            let invalid = || NoLimit(part.to_owned());
            let (name, value) = part.split_once('=').ok_or_else(invalid)?;
            let time = || durations::parse(value).map_err(|_| invalid());
            match name.trim() {
                "messages" => {
                    let max: Option<f64> = value.trim().parse().ok();
                    let max = max.filter(|max| *max >= 0.0 && max.is_finite());
                    limits.messages = Some(max.ok_or_else(invalid)?);
                }
                "availability" => {
                    let min = value.trim().parse().ok();
                    let min = min.filter(|min| (0.0..=1.0).contains(min));
                    limits.availability = Some(min.ok_or_else(invalid)?);
                }
                "median" => limits.median = Some(time()?),
                "longest" => limits.longest = Some(time()?),
                _ => return Err(invalid()),
            }
        }
        Ok(limits)
    }
}

impl fmt::Display for Limits {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let time = durations::format;
        let parts = [
            self.messages.map(|max| format!("messages={max}")),
            self.median.map(|max| format!("median={}", time(max))),
            self.longest.map(|max| format!("longest={}", time(max))),
            self.availability.map(|min| format!("availability={min}")),
        ];
        f.write_str(&parts.into_iter().flatten().collect::<Vec<_>>().join(","))
    }
}

impl Limits {
    /// The same limits without those of latencies.
    #[must_use]
    pub const fn without_latencies(self) -> Self {
        Self {
            median: None,
            longest: None,
            ..self
        }
    }

    /// Whether no limit is set.
    pub fn are_none(&self) -> bool {
        *self == Self::default()
    }

    /// Whether messages or delays are limited.
    pub const fn has_cost_limits(&self) -> bool {
        self.messages.is_some() || self.median.is_some() || self.longest.is_some()
    }

    /// Returns a message if availability is below its limit.
    pub fn unavailable(&self, tally: &Tally) -> Option<String> {
        let min = self
            .availability
            .filter(|min| tally.availability() < *min)?;
        let (ok, all) = (
            tally.reads.ok + tally.writes.ok,
            tally.reads.all() + tally.writes.all(),
        );
        Some(format!(
            "{ok} of {all} requests succeeded, and an availability of {min} is required"
        ))
    }

    /// Returns a message for each limit that is exceeded, or whose quantity was not measured.
    pub fn exceeded(&self, measured: Option<Efficiency>) -> Vec<String> {
        let Some(measured) = measured else {
            let none = "nodes sent no messages to each other, so there is nothing to compare with the limits";
            return Vec::from_iter(self.has_cost_limits().then(|| none.to_owned()));
        };
        let mut exceeded = Vec::new();
        if let Some(max) = self.messages.filter(|max| measured.messages > *max) {
            exceeded.push(format!(
                "{:.1} messages per request, and at most {max} are allowed",
                measured.messages
            ));
        }
        for (what, max, delay) in [
            (
                "median",
                self.median,
                measured.delays.map(|delays| delays.median),
            ),
            (
                "longest",
                self.longest,
                measured.delays.map(|delays| delays.longest),
            ),
        ] {
            match (max, delay) {
                (Some(max), Some(delay)) if delay > max => exceeded.push(format!(
                    "the {what} delay is {delay:.0?}, and at most {max:?} are allowed"
                )),
                (Some(_), None) => exceeded.push(format!(
                    "no {what} delay was observed: only a broadcast and a g-set have delays"
                )),
                _ => {}
            }
        }
        exceeded
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_round_trip_through_text() {
        for text in [
            "messages=20,median=400ms,longest=2s",
            "messages=0.5",
            "longest=1m",
            "availability=0.99",
        ] {
            assert_eq!(text.parse::<Limits>().unwrap().to_string(), text);
        }
        for text in [
            "",
            "messages",
            "messages=many",
            "messages=-1",
            "messages=nan",
            "median=4",
            "speed=1",
            "availability=2",
        ] {
            assert!(text.parse::<Limits>().is_err(), "{text}");
        }
    }

    #[test]
    fn only_exceeded_limits_are_reported() {
        let millis = Duration::from_millis;
        let found = Efficiency {
            messages: 12.5,
            delays: Some(Delays {
                median: millis(300),
                most: millis(500),
                nearly_all: millis(600),
                longest: millis(700),
            }),
        };
        let exceeded =
            |limits: &str, found| limits.parse::<Limits>().unwrap().exceeded(found).len();
        assert_eq!(
            exceeded("messages=12.5,median=300ms,longest=700ms", Some(found)),
            0
        );
        assert_eq!(
            exceeded("messages=12,median=299ms,longest=1ms", Some(found)),
            3
        );
        let none = Efficiency {
            delays: None,
            ..found
        };
        assert_eq!(exceeded("median=1h", Some(none)), 1);
        assert_eq!(exceeded("messages=100", None), 1);
    }
}
