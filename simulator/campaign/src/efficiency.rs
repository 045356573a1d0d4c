//! What a replicated object costs: messages between nodes, and how long a value needs to be everywhere.

use std::{fmt, str::FromStr, time::Duration};

use serde::{Deserialize, Serialize};

use super::Tally;
use crate::SERVICE_REQUESTS;

/// The messages and delays of a campaign.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Efficiency {
    /// How many messages nodes sent to each other for each request of a client.
    pub messages: f64,
    /// How long after its acknowledgement reads could still lack a value, if that was observed.
    pub delays: Option<Delays>,
}

/// How long values took to be everywhere.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Delays {
    /// For half of the values.
    pub median: Duration,
    /// For 95 % of them.
    pub most: Duration,
    /// For 99 % of them.
    pub nearly_all: Duration,
    /// For all of them.
    pub longest: Duration,
}

impl Tally {
    /// What the runs cost. `None` if nodes sent no messages to each other.
    pub fn efficiency(&self) -> Option<Efficiency> {
        let requests = self.operations + self.final_reads;
        if self.traffic.between == 0 || requests == 0 {
            return None;
        }
        Some(Efficiency {
            messages: ratio(self.traffic.between, requests),
            delays: self
                .stable_latencies()
                .map(|[_, median, most, nearly_all, longest]| Delays {
                    median,
                    most,
                    nearly_all,
                    longest,
                }),
        })
    }

    /// The stable latencies at each of [`PERCENTILES`], by Jepsen's rule; `None` if none was measured.
    #[doc(hidden)]
    pub fn stable_latencies(&self) -> Option<[Duration; 5]> {
        let last = self.delays.values().sum::<u64>().checked_sub(1)?;
        Some(PERCENTILES.map(|percent| {
            let mut before = last.min((last + 1) * percent / 100);
            let delay = self.delays.iter().find(|(_, values)| {
                let found = before < **values;
                before = before.saturating_sub(**values);
                found
            });
            Duration::from_millis(delay.map_or(0, |(delay, _)| *delay))
        }))
    }

    /// Messages for each request as Maelstrom counts them: all, and those among servers, which include the services.
    #[doc(hidden)]
    pub fn messages_per_operation(&self) -> [f64; 2] {
        let servers = self.traffic.between + 2 * self.situations.count(SERVICE_REQUESTS);
        [self.traffic.sent, servers]
            .map(|messages| ratio(messages, self.operations + self.final_reads))
    }

    /// The fraction of requests that succeeded.
    #[doc(hidden)]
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

/// What a program may cost at most.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Limits {
    /// Messages between nodes for each request.
    messages: Option<f64>,
    /// The median delay.
    median: Option<Duration>,
    /// The longest delay.
    longest: Option<Duration>,
    /// The least fraction of requests that succeed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    availability: Option<f64>,
}

/// The text does not name limits.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{0:?} is no limit; it is messages=20, median=400ms, longest=600ms or availability=0.99, or several with commas between"
)]
pub struct NoLimit(String);

impl FromStr for Limits {
    type Err = NoLimit;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut limits = Self::default();
        for part in text.split(',') {
            let no_limit = || NoLimit(part.to_owned());
            let (what, most) = part.split_once('=').ok_or_else(no_limit)?;
            let time = || humantime::parse_duration(most).map_err(|_| no_limit());
            match what.trim() {
                "messages" => {
                    let most: Option<f64> = most.trim().parse().ok();
                    let most = most.filter(|most| *most >= 0.0 && most.is_finite());
                    limits.messages = Some(most.ok_or_else(no_limit)?);
                }
                "availability" => {
                    let least = most.trim().parse().ok();
                    let least = least.filter(|least| (0.0..=1.0).contains(least));
                    limits.availability = Some(least.ok_or_else(no_limit)?);
                }
                "median" => limits.median = Some(time()?),
                "longest" => limits.longest = Some(time()?),
                _ => return Err(no_limit()),
            }
        }
        Ok(limits)
    }
}

impl fmt::Display for Limits {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let time = |span: Duration| {
            humantime::format_duration(span)
                .to_string()
                .replace(' ', "")
        };
        let parts = [
            self.messages.map(|most| format!("messages={most}")),
            self.median.map(|most| format!("median={}", time(most))),
            self.longest.map(|most| format!("longest={}", time(most))),
            self.availability
                .map(|least| format!("availability={least}")),
        ];
        f.write_str(&parts.into_iter().flatten().collect::<Vec<_>>().join(","))
    }
}

impl Limits {
    /// Whether there are none.
    pub fn are_none(&self) -> bool {
        *self == Self::default()
    }

    /// Whether messages or delays are limited.
    #[doc(hidden)]
    pub const fn bound_costs(&self) -> bool {
        self.messages.is_some() || self.median.is_some() || self.longest.is_some()
    }

    /// A sentence if too few requests succeeded.
    #[doc(hidden)]
    pub fn unavailable(&self, tally: &Tally) -> Option<String> {
        let least = self
            .availability
            .filter(|least| tally.availability() < *least)?;
        let (ok, all) = (
            tally.reads.ok + tally.writes.ok,
            tally.reads.all() + tally.writes.all(),
        );
        Some(format!(
            "{ok} of {all} requests succeeded, and an availability of {least} is required"
        ))
    }

    /// What exceeds its limit, a sentence each. What was not observed does, too.
    pub fn exceeded(&self, found: Option<Efficiency>) -> Vec<String> {
        let Some(found) = found else {
            let none = "nodes sent no messages to each other, so there is nothing to compare with the limits";
            return Vec::from_iter(self.bound_costs().then(|| none.to_owned()));
        };
        let mut exceeded = Vec::new();
        if let Some(most) = self.messages.filter(|most| found.messages > *most) {
            exceeded.push(format!(
                "{:.1} messages a request, and at most {most} are allowed",
                found.messages
            ));
        }
        for (what, most, delay) in [
            (
                "median",
                self.median,
                found.delays.map(|delays| delays.median),
            ),
            (
                "longest",
                self.longest,
                found.delays.map(|delays| delays.longest),
            ),
        ] {
            match (most, delay) {
                (Some(most), Some(delay)) if delay > most => exceeded.push(format!(
                    "the {what} delay is {delay:.0?}, and at most {most:?} are allowed"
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
    fn limits_are_read_and_written_alike() {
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
    fn only_what_is_over_its_limit_is_told() {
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
        let told = |limits: &str, found| limits.parse::<Limits>().unwrap().exceeded(found).len();
        assert_eq!(
            told("messages=12.5,median=300ms,longest=700ms", Some(found)),
            0
        );
        assert_eq!(told("messages=12,median=299ms,longest=1ms", Some(found)), 3);
        let none = Efficiency {
            delays: None,
            ..found
        };
        assert_eq!(told("median=1h", Some(none)), 1);
        assert_eq!(told("messages=100", None), 1);
    }
}
