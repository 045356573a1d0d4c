//! Probes whether nodes follow a leader, and how long failover takes.
//!
//! The cluster first runs without requests, which shows the period of its timers. Then the leader is partitioned, and
//! writes are sent to the others until one of them accepts.

use std::time::Duration;

use sibcheck_base::time::nanos;
use sibcheck_simulator::{simulation::Nanos, with_schema, workloads::Workload};

use super::{
    Prober,
    cluster::ProbeCluster,
    error::ProbeError,
    timers::{clamp_period, median_gap, round_to_two_digits},
    vocabulary::ProbeClient,
};

/// The limit of the observation for nodes that poll. Unlike real time, it does not depend on the machine's load.
const MAX_WAKEUPS: u64 = 12_000;

/// The observation ends early once the timers of a single node, the leader, have made it write this often.
const ENOUGH_HEARTBEATS: usize = 80;

/// The number of failovers of which the median is taken. One with a split vote takes several times as long, and all runs
/// would be longer by that factor.
const FAILOVERS: usize = 3;

/// The maximum time for a failover, in simulated time.
const MAX_RECOVERY_TIME: Duration = Duration::from_secs(30);

/// The time after which a write is sent to the next node.
const ATTEMPT_TIME: Duration = Duration::from_millis(200);

/// The behaviour of nodes that need consensus to respond.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Followers {
    /// The shortest of the nodes' median periods of timer activity, such as heartbeats. `None` if nodes only react to
    /// messages.
    pub period: Option<Nanos>,
    /// The failover time: how long the others need to accept a write again after their leader was partitioned. `None`
    /// if they never do, or if that is not known.
    pub recovery: Option<Nanos>,
    /// Whether the others accepted a write at once, without time to elect another leader: each node responds on its
    /// own.
    pub at_once: bool,
}

impl Followers {
    /// How long the cluster runs without requests, in simulated time.
    pub(crate) const OBSERVATION_TIME: Duration = Duration::from_secs(10);
}

impl Prober {
    /// Probes how the nodes fail over. `None` if the program cannot run on a simulated clock or fails; then the real
    /// runs will show why. A cluster without timers has had no request, and stays for the next probe.
    pub fn followers(&mut self) -> Option<Followers> {
        if !self.simulated {
            return None;
        }
        let dialect = self.program.dialect.clone();
        let found = with_schema!(dialect.schema(), W, schema => {
            let values = [W::plain_value(0, true)];
            let mut client = ProbeClient::<W>::new(schema, &values, self);
            self.with_cluster(|cluster| {
                if cluster.is_simulated() { measure_failover(&mut client, cluster) } else { Ok(None) }
            })
        });
        found.ok().flatten()
    }
}

fn measure_failover<W: Workload>(
    client: &mut ProbeClient<'_, W>,
    cluster: &mut ProbeCluster,
) -> Result<Option<Followers>, ProbeError> {
    for _ in 0..Followers::OBSERVATION_TIME.as_secs() {
        cluster.run_for(Duration::from_secs(1))?;
        let outputs = cluster.nodes().activity.own_outputs.iter();
        let senders = outputs.filter(|outputs| outputs.len() >= ENOUGH_HEARTBEATS);
        if cluster.wakeups() > MAX_WAKEUPS || senders.count() == 1 {
            break;
        }
    }
    let periods = cluster
        .nodes()
        .activity
        .own_outputs
        .iter()
        .filter_map(|outputs| median_gap(&Vec::from_iter(outputs.iter().map(|output| output.at))));
    let Some(period) = periods.min() else {
        return Ok(Some(Followers::default()));
    };
    let heartbeat = Duration::from_nanos(period.0);
    let is_slow = cluster.wakeups() > MAX_WAKEUPS;
    let mut times = Vec::new();
    let mut next = fail_over(client, cluster, heartbeat)?;
    while let Some(time) = next {
        times.push(time);
        if times.len() == FAILOVERS || time < heartbeat || is_slow {
            break;
        }
        cluster.isolate(None);
        // A faulty program may die when its old leader returns, which the runs will show.
        let healed = cluster.run_for(time * 2);
        next = healed
            .and_then(|()| fail_over(client, cluster, heartbeat))
            .unwrap_or(None);
    }
    let at_once = times.first().is_some_and(|time| *time < heartbeat);
    // After a real failover, an immediate write shows only that the wrong node was taken for the leader.
    times.retain(|time| at_once || *time >= heartbeat);
    times.sort_unstable();
    let recovery = times
        .get(times.len().saturating_sub(1) / 2)
        .map(|time| Nanos(nanos(*time)).max(period.times(2)));
    Ok(Some(Followers {
        period: Some(period),
        recovery: recovery.map(clamp_period).map(round_to_two_digits),
        at_once,
    }))
}

/// Partitions the leader, and returns the time until another node accepts a write, if one does.
fn fail_over<W: Workload>(
    client: &mut ProbeClient<'_, W>,
    cluster: &mut ProbeCluster,
    heartbeat: Duration,
) -> Result<Option<Duration>, ProbeError> {
    let nodes = cluster.names().len();
    if nodes <= 1 {
        return Ok(None);
    }
    let Some(leader) = cluster.leader() else {
        return Ok(None);
    };
    cluster.isolate(Some(leader));
    let began = cluster.time();
    // A write that had to be repeated was not accepted at once.
    let mut waited = Duration::ZERO;
    let mut first_request = None;
    // The time of the first success that came after its attempt. All of a slow store's do.
    let mut late = None;
    for offset in (1..nodes).cycle() {
        let (node, key) = ((leader + offset) % nodes, client.fresh_key());
        let Some(request) = client.begin_write(cluster, node, key) else {
            break;
        };
        let first = *first_request.get_or_insert(request);
        cluster.await_responses(&[request], 1, ATTEMPT_TIME)?;
        let elapsed = cluster.time().saturating_sub(began);
        let acknowledged = client.take_acknowledged(cluster);
        if acknowledged.contains(&request) {
            return Ok(Some(elapsed.max(waited)));
        }
        if acknowledged.iter().any(|request| *request >= first) {
            late.get_or_insert(elapsed);
        }
        if elapsed > late.map_or(MAX_RECOVERY_TIME, |late| late * 2) || !cluster.has_budget() {
            break;
        }
        // A refusal takes no time.
        cluster.run_for(heartbeat)?;
        waited = heartbeat;
    }
    Ok(late)
}
