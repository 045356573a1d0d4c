//! Probes one isolated node: whether and how often its timers produce output, and whether it responds without its peers.
//!
//! The peers are killed once the cluster has started. The node gets [`KEYS`] writes, and is then observed for
//! [`OBSERVATION_TIME`] of virtual time. Only output and a failure count as activity, not a runtime's waiting threads, nor
//! output that may be the reaction to a message.

use std::time::Duration;

use sibcheck_base::time::nanos;
use sibcheck_simulator::{simulation::Nanos, with_schema, workloads::Workload};

use super::{
    Prober,
    cluster::{MIN_TIMER_BUDGET, ProbeCluster},
    error::ProbeError,
    vocabulary::ProbeClient,
};
use crate::driver::{FailureKind, activity::MAX_REACTION_TIME};

/// The number of keys written. A node may have to wait for its peers for some of them only.
const KEYS: usize = 8;

/// How long the node is observed without requests, in virtual time.
const OBSERVATION_TIME: Duration = Duration::from_secs(30);

/// The longest time for which nodes are left idle. A node that has done nothing is observed for so long, unless its runtime
/// wakes up more than [`MAX_SILENT_WAKEUPS`] times.
pub(crate) const MAX_IDLE_PERIOD: Nanos = Nanos::from_millis(610_000);
const MAX_SILENT_WAKEUPS: u64 = 2_000;

/// The real-time limit of that observation.
const MAX_REAL_TIME: Duration = Duration::from_secs(5);

/// How long a response is awaited in real time.
const RESPONSE_TIME: Duration = Duration::from_millis(200);

/// This many samples of activity suffice to determine the period, in virtual time and in real time.
const MAX_SAMPLES: usize = 300;
const REAL_SAMPLES: usize = 4;

/// The most messages that the node gets for one write, and during the observation. It may call a service for ever.
const MAX_MESSAGES_PER_WRITE: u64 = 100;
const MAX_IDLE_MESSAGES: u64 = 2_000;

/// The shortest and longest periods of a node's own activity for which plans are made.
pub const PERIODS: [Nanos; 2] = [Nanos::from_millis(1), Nanos::from_millis(30_000)];

/// The observations of an isolated node.
pub(crate) struct Observation {
    /// The start of the observation, then the times at which a timer made the node write something.
    timestamps: Vec<Duration>,
    /// Whether it acknowledged every write.
    pub(crate) acknowledged: bool,
    /// Whether it had sent a message to a peer or a service by the end of the writes.
    pub(crate) sends_messages: bool,
    /// Whether it sent anything to a server outside it while it handled the writes.
    pub(crate) calls_outside: bool,
}

impl Observation {
    /// The observation of a node that has failed, which the runs will report.
    const NONE: Self = Self {
        timestamps: Vec::new(),
        acknowledged: true,
        sends_messages: false,
        calls_outside: false,
    };

    /// Whether it has acknowledged every write and stayed alive.
    pub(crate) const fn has_served(&self) -> bool {
        self.acknowledged && !self.timestamps.is_empty()
    }

    /// The median time between its own activities; `None` for a node that only reacts to messages.
    pub(crate) fn period(&self) -> Option<Nanos> {
        median_gap(&self.timestamps)
    }
}

impl Prober {
    /// Observes an isolated node on a simulated clock.
    ///
    /// # Errors
    ///
    /// When the program cannot run on one, with the reason as a sentence.
    pub(crate) fn observe_in_virtual_time(&mut self) -> Result<Observation, String> {
        let observation = self.observe_isolated(true);
        self.why_real_time.clone().map_or(Ok(observation), Err)
    }

    /// Observes an isolated node on the machine's clock.
    pub(crate) fn observe_in_real_time(&mut self) -> Observation {
        self.expect_real_time();
        self.observe_isolated(false)
    }

    fn observe_isolated(&mut self, is_simulated: bool) -> Observation {
        let is_unfit = |cluster: &ProbeCluster| {
            cluster.has_requests() || cluster.is_simulated() != is_simulated
        };
        self.cluster.take_if(|cluster| is_unfit(cluster));
        // The runs report the deaths that count.
        let deaths = std::mem::take(&mut self.deaths);
        let dialect = self.program.dialect.clone();
        let found = with_schema!(dialect.schema(), W, schema => {
            let values = [W::plain_value(0, true)];
            let mut client = ProbeClient::<W>::new(schema, &values, self);
            self.with_cluster(|cluster| {
                if is_unfit(cluster) { Ok(Observation::NONE) } else { observe(&mut client, cluster) }
            })
        });
        self.deaths = deaths;
        self.cluster.take_if(|cluster| cluster.has_requests());
        found.unwrap_or(Observation::NONE)
    }
}

/// Sends writes to the first node without its peers, and then observes its timers.
fn observe<W: Workload>(
    client: &mut ProbeClient<'_, W>,
    cluster: &mut ProbeCluster,
) -> Result<Observation, ProbeError> {
    client.reset();
    cluster.kill_peers();
    // Many programs look up a user or a host when they start.
    cluster.take_outside_call();
    let timeout = if cluster.is_simulated() {
        OBSERVATION_TIME
    } else {
        RESPONSE_TIME
    };
    let outputs = |cluster: &ProbeCluster| {
        let of_timers = cluster.nodes().activity.own_outputs[0].len();
        (cluster.messages_between(), of_timers)
    };
    for key in 0..KEYS {
        let Some(request) = client.begin_write(cluster, 0, W::plain_key(key)) else {
            break;
        };
        let (before, delivered) = (outputs(cluster), cluster.nodes().delivered);
        cluster.wait(timeout, |cluster| {
            let has_received = cluster.nodes().delivered > delivered;
            cluster.has_response(request)
                || has_received && outputs(cluster) != before
                || cluster.nodes().delivered > delivered + MAX_MESSAGES_PER_WRITE
        })?;
    }
    if !cluster.is_simulated() {
        cluster.run_for(RESPONSE_TIME)?;
    }
    let calls_outside = cluster.take_outside_call();
    let sends_messages = cluster.has_sent();
    let timestamps = observe_timers(cluster)?;
    client.take_acknowledged(cluster);
    Ok(Observation {
        timestamps,
        acknowledged: !client.has_open_writes(),
        sends_messages,
        calls_outside,
    })
}

/// Leaves the first node alone, and returns the timestamps of [`Observation`].
fn observe_timers(cluster: &mut ProbeCluster) -> Result<Vec<Duration>, ProbeError> {
    let (longest, max_samples, min_gap) = if cluster.is_simulated() {
        let longest = Duration::from_nanos(MAX_IDLE_PERIOD.0);
        (longest, MAX_SAMPLES, Duration::ZERO)
    } else {
        (MAX_REAL_TIME, REAL_SAMPLES, MAX_REACTION_TIME)
    };
    let idle_since = cluster.time();
    let (wakeups, delivered) = (cluster.wakeups(), cluster.nodes().delivered);
    let mut seen = cluster.nodes().activity.own_outputs[0].len();
    let mut timestamps = vec![idle_since];
    cluster.begin_probe();
    let result = cluster.wait(longest, |cluster| {
        let is_silent = timestamps.len() == 1 && cluster.wakeups() - wakeups <= MAX_SILENT_WAKEUPS;
        if !is_silent && cluster.time() > idle_since + OBSERVATION_TIME {
            return true;
        }
        let outputs = &cluster.nodes().activity.own_outputs[0];
        for output in &outputs[std::mem::replace(&mut seen, outputs.len())..] {
            let is_new = timestamps
                .last()
                .is_none_or(|last| output.at > *last + min_gap);
            timestamps.extend((is_new && !output.may_be_reaction).then_some(output.at));
        }
        timestamps.len() >= max_samples
            || cluster.nodes().delivered > delivered + MAX_IDLE_MESSAGES
            || cluster.timer_cpu > MIN_TIMER_BUDGET * 3 / 4
            || !cluster.is_within(MAX_REAL_TIME)
    });
    match result {
        // Only runs in which timers fire can report this.
        Err(ProbeError::Failed(failure))
            if matches!(failure.kind(), FailureKind::Death | FailureKind::Output) =>
        {
            timestamps.push(cluster.time());
        }
        result => result?,
    }
    Ok(timestamps)
}

/// The median gap between consecutive timestamps, rounded and clamped to [`PERIODS`]. A burst of timestamps, such as
/// the retries of several messages, counts as one.
pub(super) fn median_gap(timestamps: &[Duration]) -> Option<Nanos> {
    let pairs = timestamps.windows(2);
    let mut gaps: Vec<Duration> = pairs.map(|pair| pair[1].saturating_sub(pair[0])).collect();
    gaps.sort_unstable();
    let (short, long) = gaps.split_at(gaps.partition_point(|gap| *gap <= MAX_REACTION_TIME));
    let are_bursts = long.iter().sum::<Duration>() > short.iter().sum();
    let gaps = if are_bursts { long } else { &gaps };
    let median = *gaps.get(gaps.len() / 2)?;
    Some(round_to_two_digits(clamp_period(Nanos(nanos(median)))))
}

/// Clamps a time to [`PERIODS`].
pub(super) fn clamp_period(time: Nanos) -> Nanos {
    let [shortest, longest] = PERIODS;
    time.clamp(shortest, longest)
}

/// Rounds to two digits: the number is shown to people, and no timer is more exact.
pub(super) fn round_to_two_digits(Nanos(nanos): Nanos) -> Nanos {
    let mut unit = 1;
    while nanos / unit >= 100 {
        unit *= 10;
    }
    Nanos((nanos + unit / 2) / unit * unit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_period_is_the_median_gap_between_activities() {
        let timestamps = |millis: &[u64]| -> Vec<Duration> {
            millis.iter().copied().map(Duration::from_millis).collect()
        };
        assert_eq!(median_gap(&timestamps(&[7])), None);
        assert_eq!(
            median_gap(&timestamps(&[0, 200, 400, 900, 1_100])),
            Some(Nanos::from_millis(200))
        );
        assert_eq!(
            median_gap(&timestamps(&[0, 3, 6, 1_006, 1_009, 1_012, 2_012, 2_015])),
            Some(Nanos::from_millis(1_000))
        );
        assert_eq!(
            median_gap(&[Duration::ZERO, Duration::from_nanos(5)]),
            Some(PERIODS[0])
        );
        assert_eq!(
            median_gap(&[Duration::ZERO, Duration::from_nanos(281_497_261)]),
            Some(Nanos::from_millis(280))
        );
    }
}
