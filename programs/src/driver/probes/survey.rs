//! Finds out under which names a cluster works, and whether its nodes cooperate.
//!
//! Maelstrom calls nodes `n0`, `n1`, … and The Store `n1`, `n2`, …, and programs for either may depend on that.

use std::time::Duration;

use sibcheck_simulator::{with_words, workloads::Workload};

use crate::driver::NodeNames;

use super::{
    Prober,
    cluster::Cluster,
    halt::Halt,
    vocabulary::{ROUNDS, Talk},
};

/// How many writes and reads are made. A node may keep some keys to itself.
const REQUESTS: usize = 8;

/// In how many steps of [`IDLE_STEP`] nodes may begin to talk by themselves.
const IDLE_STEPS: u32 = 20;

/// A step of simulated time.
const IDLE_STEP: Duration = Duration::from_millis(500);

/// What writes and reads at all nodes have shown.
#[derive(Clone, Copy, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Survey {
    /// Whether no node failed or wrote to a node that does not exist.
    clean: bool,
    /// Whether all requests succeeded; where nodes agree first, whether any did.
    available: bool,
    /// Whether nodes sent messages to each other.
    talks_to_peers: bool,
    /// Whether nodes asked a service.
    uses_services: bool,
}

impl Survey {
    /// Whether the nodes share state through messages that pass through us.
    pub const fn cooperates(self) -> bool {
        self.talks_to_peers || self.uses_services
    }
}

impl Prober {
    /// Whether nodes send messages to each other, by themselves or when a client writes or reads.
    pub fn talk_to_each_other(&mut self) -> bool {
        self.survey().talks_to_peers
    }

    /// Keeps the present names of the nodes, unless the program does better with the other usual ones.
    #[doc(hidden)]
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
            return second;
        }
        self.set_cluster(names, self.nodes);
        first
    }

    /// Writes and reads at the nodes of a new cluster.
    #[doc(hidden)]
    pub fn survey(&mut self) -> Survey {
        let dialect = self.program.dialect.clone();
        let found = with_words!(dialect.words(), W, words => {
            let values = [W::plain_value(0, true)];
            let mut talk = Talk::<W>::new(words, &values, self);
            let between = self.between_attempts();
            self.ask(|cluster| survey(&mut talk, cluster, between))
        });
        self.end();
        self.remove_files();
        found.unwrap_or_default()
    }
}

fn survey<W: Workload>(
    talk: &mut Talk<'_, W>,
    cluster: &mut Cluster,
    between: Duration,
) -> Result<Survey, Halt> {
    let nodes = cluster.names().len();
    let mut succeeded = 0;
    for attempt in 0..REQUESTS.max(ROUNDS * nodes * usize::from(W::AGREES_FIRST)) {
        let (success, _) = talk.writes_and_reads(cluster, attempt % nodes)?;
        succeeded += usize::from(success);
        let is_known = if W::AGREES_FIRST {
            success && cluster.leader().is_some()
        } else {
            !success
        };
        if is_known || cluster.missed_a_node() {
            break;
        }
        if !success {
            // They may still have to elect a leader.
            cluster.pass(between)?;
        }
    }
    for _ in 0..if cluster.is_simulated() {
        IDLE_STEPS
    } else {
        0
    } {
        let has_talked = cluster.leader().is_some() || cluster.uses_services();
        cluster.pass(IDLE_STEP)?;
        if has_talked {
            break;
        }
    }
    Ok(Survey {
        clean: !cluster.missed_a_node(),
        available: succeeded >= if W::AGREES_FIRST { 1 } else { REQUESTS },
        talks_to_peers: cluster.leader().is_some(),
        uses_services: cluster.uses_services(),
    })
}
