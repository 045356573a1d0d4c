//! Finds out whether nodes follow a leader, and how long they need to go on without it.
//!
//! The cluster is left alone for a while, which shows how often nodes act by themselves. Then the node that
//! the others talk to is cut off, and the others are asked until one of them takes a write.

use std::time::Duration;

use sibcheck_base::{stopwatch::Stopwatch, time::nanos};
use sibcheck_simulator::{simulation::Nanos, with_words, workloads::Workload};

use crate::driver::timers::{median_gap, rounded, within_periods};

use super::{Prober, cluster::Cluster, halt::Halt, vocabulary::Talk};

/// How long the cluster is left alone, in simulated time.
const LEFT_ALONE: Duration = Duration::from_secs(10);

/// How long that may take in real time.
const BUDGET: Duration = Duration::from_secs(2);

/// How long the others may take to go on without the leader, in simulated time.
const LONGEST_RECOVERY: Duration = Duration::from_secs(30);

/// How long one of them may take to answer before the next one is asked.
const PATIENCE: Duration = Duration::from_millis(200);

/// How nodes behave that agree with each other before they answer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Followers {
    /// The shortest usual time between two acts that a node begins by itself, such as heartbeats. `None` if
    /// nodes only react to messages.
    pub period: Option<Nanos>,
    /// How long the others need to take a write again after the node that they followed was cut off. `None`
    /// if they never do, or if that is not known.
    pub recovery: Option<Nanos>,
    /// Whether the others took a write at once, without time to agree on another leader: each node answers on its
    /// own.
    pub at_once: bool,
}

impl Prober {
    /// Finds out how the nodes do without their leader. `None` if the program cannot run on a simulated clock
    /// or fails; then the real runs will show why.
    pub fn followers(&mut self) -> Option<Followers> {
        if !self.simulated {
            return None;
        }
        let dialect = self.program.dialect.clone();
        let found = with_words!(dialect.words(), W, words => {
            let values = [W::plain_value(0, true)];
            let mut talk = Talk::<W>::new(words, &values, self);
            self.ask(|cluster| {
                if cluster.is_simulated() { lose_leader(&mut talk, cluster) } else { Ok(None) }
            })
        });
        // It may have lost a node for good.
        self.end();
        self.remove_files();
        found.ok().flatten()
    }
}

fn lose_leader<W: Workload>(
    talk: &mut Talk<'_, W>,
    cluster: &mut Cluster,
) -> Result<Option<Followers>, Halt> {
    let watch = Stopwatch::start();
    for _ in 0..LEFT_ALONE.as_secs() {
        cluster.pass(Duration::from_secs(1))?;
        if watch.elapsed() > BUDGET {
            break;
        }
    }
    let periods = cluster.acts().filter_map(median_gap);
    let Some(period) = periods.min() else {
        return Ok(Some(Followers::default()));
    };
    let alone = Followers {
        period: Some(period),
        ..Followers::default()
    };
    let nodes = cluster.names().len();
    let Some(leader) = cluster.leader().filter(|_| nodes > 1) else {
        return Ok(Some(alone));
    };
    cluster.cut_off(Some(leader));
    let began = cluster.time();
    for attempt in 0.. {
        let node = (leader + 1 + attempt % (nodes - 1)) % nodes;
        let took = talk.writes_plainly(cluster, node, PATIENCE)?;
        let recovery = cluster.time().saturating_sub(began);
        if took {
            let within = within_periods(Nanos(nanos(recovery)).max(period.times(2)));
            return Ok(Some(Followers {
                recovery: Some(rounded(within)),
                at_once: attempt == 0 && recovery < Duration::from_nanos(period.0),
                ..alone
            }));
        }
        if recovery > LONGEST_RECOVERY || !cluster.goes_on() {
            break;
        }
        // A refusal takes no time.
        cluster.pass(Duration::from_nanos(period.0))?;
    }
    Ok(Some(alone))
}
