//! Probes which node names a cluster works with, and whether its nodes cooperate.
//!
//! Maelstrom calls nodes `n0`, `n1`, … and The Store `n1`, `n2`, …, and programs for either may depend on that.

use std::time::Duration;

use sibcheck_simulator::{with_schema, workloads::Workload};

use crate::driver::NodeNames;

use super::{
    Prober,
    cluster::ProbeCluster,
    error::ProbeError,
    vocabulary::{ProbeClient, ROUNDS},
};

/// How many writes and reads are made. A node may keep some keys to itself.
const REQUESTS: usize = 8;

/// The number of steps of [`IDLE_STEP`] in which nodes may start sending messages on their own.
const IDLE_STEPS: u32 = 20;

/// A step of simulated time.
const IDLE_STEP: Duration = Duration::from_millis(500);

/// The observations from writes and reads at all nodes.
#[derive(Clone, Copy, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Survey {
    /// Whether no node failed or wrote to a node that does not exist.
    clean: bool,
    /// Whether all requests succeeded; where nodes need consensus, whether any did.
    available: bool,
    /// Whether nodes sent messages to each other.
    sends_to_peers: bool,
    /// Whether nodes called a service.
    uses_services: bool,
}

impl Survey {
    /// Whether the nodes share state through messages that pass through the harness.
    pub const fn cooperates(self) -> bool {
        self.sends_to_peers || self.uses_services
    }
}

impl Prober {
    /// Keeps the current names of the nodes, unless the program does better with the other usual ones.
    pub fn choose_names(&mut self) -> Survey {
        let (names, first) = (self.program.names.clone(), self.survey());
        if first.clean && first.available {
            return first;
        }
        let other = if names == NodeNames::default() {
            NodeNames::from_zero()
        } else {
            NodeNames::default()
        };
        self.set_cluster(other, self.nodes);
        let second = self.survey();
        if (second.clean, second.available) > (first.clean, first.available) {
            // Nodes that died had the wrong names.
            self.deaths.clear();
            return second;
        }
        self.set_cluster(names, self.nodes);
        first
    }

    /// Writes and reads at the nodes of a new cluster.
    pub fn survey(&mut self) -> Survey {
        let dialect = self.program.dialect.clone();
        let found = with_schema!(dialect.schema(), W, schema => {
            let values = [W::plain_value(0, true)];
            let mut client = ProbeClient::<W>::new(schema, &values, self);
            let interval = self.retry_interval();
            self.once(|cluster| survey(&mut client, cluster, interval))
        });
        // A node may have died on the message of a peer.
        found.unwrap_or(Survey {
            sends_to_peers: !self.peer_types.is_empty(),
            ..Survey::default()
        })
    }
}

fn survey<W: Workload>(
    client: &mut ProbeClient<'_, W>,
    cluster: &mut ProbeCluster,
    interval: Duration,
) -> Result<Survey, ProbeError> {
    let nodes = cluster.names().len();
    let mut succeeded = 0;
    for attempt in 0..REQUESTS.max(ROUNDS * nodes * usize::from(W::AGREES_FIRST)) {
        let (success, _) = client.write_and_read(cluster, attempt % nodes)?;
        succeeded += usize::from(success);
        let is_decided = if W::AGREES_FIRST {
            success && cluster.leader().is_some()
        } else {
            !success
        };
        if is_decided || cluster.misaddressed() {
            break;
        }
        if !success {
            // They may still have to elect a leader.
            cluster.run_for(interval)?;
        }
    }
    for _ in 0..if cluster.is_simulated() {
        IDLE_STEPS
    } else {
        0
    } {
        let has_sent = cluster.leader().is_some() || cluster.uses_services();
        cluster.run_for(IDLE_STEP)?;
        if has_sent {
            break;
        }
    }
    Ok(Survey {
        clean: !cluster.misaddressed(),
        available: succeeded >= if W::AGREES_FIRST { 1 } else { REQUESTS },
        sends_to_peers: cluster.leader().is_some(),
        uses_services: cluster.uses_services(),
    })
}
