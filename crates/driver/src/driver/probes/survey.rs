//! Probes which node names a cluster works with, and whether its nodes try to share their state.
//!
//! The attempt counts, not its success: a message to a wrong address counts, and so does a thread that dies before it sends any.
//!
//! Maelstrom calls nodes `n0`, `n1`, … and The Store `n1`, `n2`, …, and programs for either may depend on that.

use std::{fs::File, io::Read as _, time::Duration};

use sibcheck_base::traceback;
use sibcheck_simulator::{with_schema, workloads::Workload};

use crate::driver::{FailureKind, NodeNames};

use super::{
    Prober,
    cluster::ProbeCluster,
    error::ProbeError,
    vocabulary::{ProbeClient, ROUNDS},
};

/// How many writes and reads are made. A node may keep some keys to itself.
const REQUESTS: usize = 8;

/// The number of steps of [`IDLE_STEP`] in which nodes may start sending messages on their own, on a simulated clock.
const IDLE_STEPS: u32 = 20;

/// The same in real time.
const REAL_TIME_IDLE_STEPS: u32 = 2;

/// A step of the cluster's clock.
const IDLE_STEP: Duration = Duration::from_millis(500);

/// How much of a node's log is searched for exceptions.
const MAX_LOG_BYTES: u64 = 16 << 20;

/// The observations from writes and reads at all nodes.
#[derive(Clone, Copy, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Survey {
    /// Whether the nodes started, and none crashed or wrote to a name such as `n0` that no node has.
    clean: bool,
    /// Whether all requests succeeded; where nodes need consensus, whether any did.
    available: bool,
    /// Whether a node sent a message to anything but a client or itself.
    pub has_sent: bool,
    /// Whether a node failed after its start, or one of its threads had an uncaught exception.
    has_crashed: bool,
    /// Whether that was a whole node.
    has_died: bool,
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

    /// Whether the nodes of a survey tried to share their state: they sent a message, or crashed although a lone node does not.
    pub fn needs_cluster(&mut self, survey: Survey) -> bool {
        if survey.has_sent || !survey.has_died {
            return survey.has_sent || survey.has_crashed;
        }
        let (names, nodes) = (self.program.names.clone(), self.nodes);
        self.set_cluster(names.clone(), 1);
        let alone = self.survey();
        self.set_cluster(names, nodes);
        !alone.has_died
    }

    /// Writes and reads at the nodes of a new cluster.
    pub fn survey(&mut self) -> Survey {
        let dialect = self.program.dialect.clone();
        let found = with_schema!(dialect.schema(), W, schema => {
            let values = [W::plain_value(0, true)];
            let mut client = ProbeClient::<W>::new(schema, &values, self);
            self.with_cluster(|cluster| survey(&mut client, cluster))
        });
        self.end();
        let has_crashed = match &found {
            Ok(_) => self.has_logged(traceback::is_in_thread),
            Err(ProbeError::Failed(failure)) => failure.kind() != FailureKind::BusyMachine,
            // A program may refuse to start in a cluster.
            Err(_) => self.has_logged(traceback::is_start),
        };
        self.remove_files();
        let has_died = has_crashed && found.is_err();
        let found = found.unwrap_or(Survey {
            has_sent: self.has_sent,
            ..Survey::default()
        });
        Survey {
            clean: found.clean && !has_crashed,
            has_crashed,
            has_died,
            ..found
        }
    }

    /// Whether a node of the last cluster has logged such a line.
    fn has_logged(&self, is_wanted: fn(&str) -> bool) -> bool {
        let folder = self.program.folder.join(self.started.to_string());
        (0..self.nodes).any(|node| {
            let path = folder.join(format!("{}.stderr", self.program.names.of(node)));
            let mut log = Vec::new();
            // A log that cannot be read is no evidence.
            let _ =
                File::open(path).and_then(|file| file.take(MAX_LOG_BYTES).read_to_end(&mut log));
            String::from_utf8_lossy(&log).lines().any(is_wanted)
        })
    }
}

fn survey<W: Workload>(
    client: &mut ProbeClient<'_, W>,
    cluster: &mut ProbeCluster,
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
        if is_decided || cluster.nodes().activity.is_misaddressed {
            break;
        }
        if !success {
            // They may still have to elect a leader.
            cluster.pause()?;
        }
    }
    let steps = if cluster.is_simulated() {
        IDLE_STEPS
    } else {
        REAL_TIME_IDLE_STEPS
    };
    for _ in 0..steps {
        let is_last = cluster.has_sent();
        if is_last && !cluster.is_simulated() {
            break;
        }
        cluster.run_for(IDLE_STEP)?;
        if is_last {
            break;
        }
    }
    Ok(Survey {
        clean: !cluster.nodes().activity.is_misaddressed,
        available: succeeded >= if W::AGREES_FIRST { 1 } else { REQUESTS },
        has_sent: cluster.has_sent(),
        ..Survey::default()
    })
}
