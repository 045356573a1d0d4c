//! The faults of a plan, each with a start and an end time.

use serde::{Deserialize, Serialize};
use sibcheck_base::{
    disk_error::DiskError, fault_name::FaultName, names::variants, sorting::Order, time::Nanos,
};
use strum::VariantArray;

#[cfg(doc)]
use super::Leadership;
use super::{Address, MessageFault, Outage};

/// One scheduled fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Fault {
    /// The kind of fault and its parameters.
    pub what: FaultKind,
    /// When it begins.
    pub begin_ns: Nanos,
    /// When it ends. All faults end at the latest when the run's operations are over. An internal fault ignores this.
    pub end_ns: Nanos,
}

impl Fault {
    /// A fault that has no planned duration.
    pub const fn at(time: Nanos, what: FaultKind) -> Self {
        Self {
            what,
            begin_ns: time,
            end_ns: time,
        }
    }

    /// Whether it targets the node that is the leader when it begins.
    pub fn hits_leader(&self) -> bool {
        matches!(self.what, FaultKind::Leader(_) | FaultKind::LeaderAt(..))
    }
}

/// A kind of fault and its parameters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum FaultKind {
    /// Messages can overtake each other; without this fault every link delivers in order.
    Reorder,
    /// Messages between nodes are lost with this probability.
    Loss {
        /// Parts per million.
        probability_ppm: u32,
    },
    /// Messages between clients and nodes, both requests and responses, are lost with this probability.
    ClientLoss {
        /// Parts per million.
        probability_ppm: u32,
    },
    /// Messages between nodes and services, both requests and responses, are lost with this probability.
    ServiceLoss {
        /// Parts per million.
        probability_ppm: u32,
    },
    /// Messages between nodes arrive twice with this probability. Client requests never do: a duplicated
    /// request would be a second operation that is missing from the history.
    Duplication {
        /// Parts per million.
        probability_ppm: u32,
    },
    /// These directed links between nodes are cut.
    Partition {
        /// The shape it was drawn from.
        shape: PartitionShape,
        /// The cut links, each from a sender to a receiver (positions, from 0).
        cut: Vec<(u32, u32)>,
    },
    /// The node dies, loses its unsynced data, and restarts at the end.
    Crash {
        /// The node's position, from 0.
        node: u32,
    },
    /// The node dies just before its n-th write, sync, rename or removal of a file, and restarts at the end; if it does
    /// not get that far, it survives. This needs programs on simulated clocks: others die at the start of the fault.
    #[serde(rename = "crash-at-deed")]
    CrashAtFileOperation {
        /// The node's position, from 0.
        node: u32,
        /// Which file operation since the start of the fault, counted from 1.
        #[serde(rename = "deeds")]
        nth: u32,
    },
    /// The node's machine loses power, and the node restarts at the end. Its files keep only what is
    /// guaranteed to be on storage, see [`Death::PowerLoss`]. This needs programs on simulated clocks: for
    /// others it is a crash.
    PowerLoss {
        /// The node's position, from 0.
        node: u32,
        /// The file operation just before which power is lost, counted from 1 since the start of the fault; `None` for
        /// the start itself.
        #[serde(rename = "deeds", default, skip_serializing_if = "Option::is_none")]
        nth: Option<u32>,
        /// Whether changes of file names survive even if they were not synced.
        keeps_names: bool,
    },
    /// The node shuts down cleanly, keeps everything it had accepted, and restarts at the end.
    Stop {
        /// The node's position, from 0.
        node: u32,
    },
    /// The node shuts down cleanly, and restarts at the end as the program under test. In a plan with this fault, all nodes
    /// begin as the old program.
    Upgrade {
        /// The node's position, from 0.
        node: u32,
    },
    /// The next message of a type between nodes is held, dropped or duplicated.
    Message(MessageFault),
    /// The node is paused, and then resumes with all messages that arrived meanwhile.
    Pause {
        /// The node's position, from 0.
        node: u32,
    },
    /// The node dies at the start, its disk is lost, and it restarts at the end with an empty one.
    DiskLoss {
        /// The node's position, from 0.
        node: u32,
    },
    /// The node dies at the start, and restarts at the end with its disk as it was some time before the start, as if a
    /// backup had been restored.
    OldDisk {
        /// The node's position, from 0.
        node: u32,
        /// The age of the backup at the start of the fault.
        age_ns: Nanos,
    },
    /// The node leaves the cluster at the start and hands off its data; it rejoins at the end and gets the data back. A
    /// node that is down or paused at the start stays a member.
    Leave {
        /// The node's position, from 0.
        node: u32,
    },
    /// At the start, another node is requested to forcibly remove this one from the cluster as permanently failed. The
    /// node rejoins at the end. Few stores support this.
    Remove {
        /// The node's position, from 0.
        node: u32,
    },
    /// The node's clock is skewed: its wall clock jumps at the start and back at the end, and in between all its clocks
    /// drift. This needs nodes on simulated clocks.
    Clock {
        /// The node's position, from 0.
        node: u32,
        /// How far the wall clock jumps, in nanoseconds; backwards if negative.
        jump_ns: i64,
        /// The drift in parts per million: the clocks run fast if it is positive, and slow if negative.
        drift_ppm: i32,
    },
    /// All machines are suspended: their wall clocks jump ahead at the start, for good. This needs nodes on simulated clocks.
    Suspend {
        /// How far they jump.
        duration_ns: Nanos,
    },
    /// The fault hits the node that is the leader when it begins; see [`Leadership`]. It does not happen if the nodes
    /// have not exchanged any messages by then.
    Leader(LeaderFault),
    /// Like [`FaultKind::Leader`], but delayed until the trigger next occurs after the start; it keeps its planned
    /// duration. Partitions, pauses, stops and crashes that are active end then.
    LeaderAt(Moment, LeaderFault),
    /// A file operation of a program fails, and the node may exit. It is restarted after twice the duration, unless its sync
    /// has only stalled. A node that fails after it was started on damaged files stays down.
    DiskError {
        /// The node's position, from 0. All faults of a plan that damage files hit the same node.
        node: u32,
        /// What happens.
        error: DiskError,
        /// From which file operation on it may strike, counted from 1 since the start of the fault.
        nth: u32,
        /// How long the disk stays full, or the sync stalls.
        duration_ns: Nanos,
        /// How the node goes down for its restart.
        outage: Outage,
    },
    /// The node of a program restarts with a flipped bit, at the latest when the operations are over.
    Corruption {
        /// The node's position, from 0.
        node: u32,
        /// Chooses the file, the byte and the bit.
        choice: u64,
        /// How the node goes down.
        outage: Outage,
    },
    /// The node of a program is asked for an action, if it is running and offers that.
    Action {
        /// The node's position, from 0.
        node: u32,
        /// Its name in the node's `init_ok`.
        name: String,
    },
}

/// The trigger of a leader fault: a point at which the leader knows something that the others do not know yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, VariantArray, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Moment {
    /// A client's request has reached the leader.
    Request,
    /// A client's write request has reached the leader.
    Write,
    /// The leader responds to a client.
    Answer,
    /// A node that the others do not follow yet becomes the leader; see [`Leadership::takes_over`].
    Takeover,
}

/// A fault that targets the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, VariantArray, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LeaderFault {
    /// It is cut off from all other nodes, but not from its clients.
    Partition,
    /// It is paused.
    Pause,
    /// It shuts down cleanly.
    Stop,
    /// It dies.
    Crash,
}

impl LeaderFault {
    /// The corresponding fault of a given node in a cluster of this size.
    pub fn of(self, leader: u32, nodes: u32) -> FaultKind {
        match self {
            Self::Partition => {
                let others = (0..nodes).filter(|node| *node != leader);
                let order: Vec<u32> = std::iter::once(leader).chain(others).collect();
                let shape = PartitionShape::SingleNode;
                FaultKind::Partition {
                    shape,
                    cut: shape.cut(&order),
                }
            }
            Self::Pause => FaultKind::Pause { node: leader },
            Self::Stop => FaultKind::Stop { node: leader },
            Self::Crash => FaultKind::Crash { node: leader },
        }
    }

    /// The next milder fault; `None` for the mildest of their kind.
    pub const fn milder(self) -> Option<Self> {
        match self {
            Self::Crash => Some(Self::Stop),
            Self::Stop => Some(Self::Pause),
            Self::Pause | Self::Partition => None,
        }
    }

    /// The kind of fault.
    pub const fn name(self) -> FaultName {
        match self {
            Self::Partition => FaultName::Partition,
            Self::Pause => FaultName::Pause,
            Self::Stop => FaultName::Stop,
            Self::Crash => FaultName::Crash,
        }
    }
}

/// How a node dies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Death {
    /// Its process is killed. The machine keeps running, so everything written to files survives.
    Kill,
    /// Its machine loses power: each file has the content of its last sync.
    PowerLoss {
        /// If true, created, renamed and removed file names survive; if false, names are as they were when
        /// any file or folder of the node was last synced.
        keeps_names: bool,
    },
    /// Its process is killed and its storage is lost.
    DiskLoss,
    /// Its process is killed, and its storage is restored from the latest backup.
    OldDisk,
}

impl Death {
    /// The kind of fault that causes this death.
    pub const fn name(self) -> FaultName {
        match self {
            Self::Kill => FaultName::Crash,
            Self::PowerLoss { .. } => FaultName::PowerLoss,
            Self::DiskLoss => FaultName::DiskLoss,
            Self::OldDisk => FaultName::OldDisk,
        }
    }
}

impl FaultKind {
    /// The crash at the same point, if this is a power loss.
    pub const fn crash_for_power_loss(&self) -> Option<Self> {
        let Self::PowerLoss { node, nth, .. } = *self else {
            return None;
        };
        Some(match nth {
            Some(nth) => Self::CrashAtFileOperation { node, nth },
            None => Self::Crash { node },
        })
    }

    /// How this fault kills a node; `None` if it kills none.
    pub fn death(&self) -> Option<Death> {
        match *self {
            Self::Crash { .. } | Self::CrashAtFileOperation { .. } => Some(Death::Kill),
            Self::PowerLoss { keeps_names, .. } => Some(Death::PowerLoss { keeps_names }),
            Self::DiskLoss { .. } => Some(Death::DiskLoss),
            Self::OldDisk { .. } => Some(Death::OldDisk),
            _ => None,
        }
    }

    /// The positions of the nodes that this fault names.
    pub fn nodes(&self) -> Vec<u32> {
        match self {
            Self::Crash { node }
            | Self::CrashAtFileOperation { node, .. }
            | Self::PowerLoss { node, .. }
            | Self::DiskLoss { node }
            | Self::OldDisk { node, .. }
            | Self::Stop { node }
            | Self::Upgrade { node }
            | Self::Pause { node }
            | Self::Leave { node }
            | Self::Remove { node }
            | Self::Clock { node, .. }
            | Self::DiskError { node, .. }
            | Self::Corruption { node, .. }
            | Self::Action { node, .. } => vec![*node],
            Self::Partition { cut, .. } => cut.iter().flat_map(|&(from, to)| [from, to]).collect(),
            Self::Message(fault) => fault.from.into_iter().chain(fault.to).collect(),
            _ => Vec::new(),
        }
    }

    /// Whether this fault cuts the link.
    pub(super) fn cuts(&self, from: Address, to: Address) -> bool {
        match (self, from, to) {
            (Self::Partition { cut, .. }, Address::Node(from), Address::Node(to)) => {
                cut.contains(&(from, to))
            }
            _ => false,
        }
    }

    /// Whether this fault may lose messages on the link.
    pub(super) fn loses(&self, from: Address, to: Address) -> bool {
        let (probability_ppm, applies_to_link) = match self {
            Self::Loss { probability_ppm } => (probability_ppm, Self::is_between_nodes(from, to)),
            Self::ClientLoss { probability_ppm } => {
                let is_client = |end| matches!(end, Address::Client(_));
                (probability_ppm, is_client(from) || is_client(to))
            }
            // A request to a service is a message from a node to itself.
            Self::ServiceLoss { probability_ppm } => (probability_ppm, from == to),
            _ => return false,
        };
        applies_to_link && *probability_ppm > 0
    }

    /// True for a link between two nodes.
    fn is_between_nodes(from: Address, to: Address) -> bool {
        matches!((from, to), (Address::Node(one), Address::Node(other)) if one != other)
    }

    /// Whether this fault may duplicate messages.
    pub(super) fn duplicates(&self) -> bool {
        matches!(self, Self::Duplication { probability_ppm } if *probability_ppm > 0)
    }

    /// Whether this fault takes the node down.
    pub fn takes_down(&self, node: Address) -> bool {
        match self {
            Self::Crash { node: down }
            | Self::CrashAtFileOperation { node: down, .. }
            | Self::PowerLoss { node: down, .. }
            | Self::DiskLoss { node: down }
            | Self::OldDisk { node: down, .. }
            | Self::Stop { node: down }
            | Self::Upgrade { node: down } => node == Address::Node(*down),
            _ => false,
        }
    }

    /// The same fault with each node position replaced by `map_node`, which may map several nodes to one; `None` when
    /// nothing is left of the fault.
    #[must_use]
    pub fn with_nodes(&self, map_node: impl Fn(u32) -> u32) -> Option<Self> {
        let mut mapped = self.clone();
        match &mut mapped {
            Self::Partition { cut, .. } => {
                for (from, to) in cut.iter_mut() {
                    *from = map_node(*from);
                    *to = map_node(*to);
                }
                cut.retain(|(from, to)| from != to);
                cut.order();
                cut.dedup();
                if cut.is_empty() {
                    return None;
                }
            }
            Self::Crash { node }
            | Self::CrashAtFileOperation { node, .. }
            | Self::PowerLoss { node, .. }
            | Self::DiskLoss { node }
            | Self::OldDisk { node, .. }
            | Self::Stop { node }
            | Self::Upgrade { node }
            | Self::Pause { node }
            | Self::Leave { node }
            | Self::Remove { node }
            | Self::Clock { node, .. }
            | Self::DiskError { node, .. }
            | Self::Corruption { node, .. }
            | Self::Action { node, .. } => *node = map_node(*node),
            Self::Message(fault) => {
                (fault.from, fault.to) = (fault.from.map(&map_node), fault.to.map(&map_node));
            }
            _ => {}
        }
        Some(mapped)
    }

    /// How a fault that damages files takes its node down.
    pub const fn outage(&self) -> Option<Outage> {
        match *self {
            Self::DiskError { outage, .. } | Self::Corruption { outage, .. } => Some(outage),
            _ => None,
        }
    }

    /// The name used on the command line and in reports.
    pub const fn name(&self) -> FaultName {
        match self {
            Self::Reorder => FaultName::Reorder,
            Self::Loss { .. } => FaultName::Loss,
            Self::ClientLoss { .. } => FaultName::ClientLoss,
            Self::ServiceLoss { .. } => FaultName::ServiceLoss,
            Self::Duplication { .. } => FaultName::Duplicate,
            Self::Partition { .. } => FaultName::Partition,
            Self::Crash { .. } | Self::CrashAtFileOperation { .. } => FaultName::Crash,
            Self::PowerLoss { .. } => FaultName::PowerLoss,
            Self::DiskLoss { .. } => FaultName::DiskLoss,
            Self::OldDisk { .. } => FaultName::OldDisk,
            Self::Stop { .. } => FaultName::Stop,
            Self::Upgrade { .. } => FaultName::Upgrade,
            Self::Message(fault) => fault.effect.name(),
            Self::Pause { .. } => FaultName::Pause,
            Self::Leave { .. } | Self::Remove { .. } => FaultName::Leave,
            Self::Clock { .. } | Self::Suspend { .. } => FaultName::Clock,
            Self::Leader(fault) | Self::LeaderAt(_, fault) => fault.name(),
            Self::DiskError { .. } => FaultName::DiskError,
            Self::Corruption { .. } => FaultName::Corruption,
            Self::Action { .. } => FaultName::Actions,
        }
    }
}

/// The shapes of partitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, VariantArray, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PartitionShape {
    /// Two groups that cannot communicate.
    Halves,
    /// Every node receives from a majority, itself included, and each from a different one.
    MajorityRing,
    /// Messages pass only from one of two groups to the other.
    OneWay,
    /// One node is cut off.
    SingleNode,
}

impl PartitionShape {
    /// Every shape.
    pub const ALL: [Self; Self::VARIANTS.len()] = variants();

    /// The directed links that this shape cuts among `order.len()` nodes. `order` is a permutation of their
    /// positions, which decides which node is on which side.
    pub fn cut(self, order: &[u32]) -> Vec<(u32, u32)> {
        let nodes = order.len();
        let majority = nodes / 2 + 1;
        let severed = |from: usize, to: usize| match self {
            Self::Halves => (from < nodes / 2) != (to < nodes / 2),
            // The node at `to` receives from itself and from the next ones, a majority in total.
            Self::MajorityRing => (from + nodes - to) % nodes >= majority,
            Self::OneWay => from < nodes / 2 && to >= nodes / 2,
            Self::SingleNode => (from == 0) != (to == 0),
        };
        let mut cut: Vec<_> = (0..nodes)
            .flat_map(|from| (0..nodes).map(move |to| (from, to)))
            .filter(|&(from, to)| from != to && severed(from, to))
            .map(|(from, to)| (order[from], order[to]))
            .collect();
        cut.sort_unstable();
        cut
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_shape_cuts_the_expected_links() {
        assert_eq!(
            PartitionShape::Halves.cut(&[0, 1, 2]),
            [(0, 1), (0, 2), (1, 0), (2, 0)]
        );
        assert_eq!(PartitionShape::OneWay.cut(&[2, 0, 1]), [(2, 0), (2, 1)]);
        assert_eq!(
            PartitionShape::SingleNode.cut(&[1, 0, 2]),
            [(0, 1), (1, 0), (1, 2), (2, 1)]
        );
        assert!(PartitionShape::ALL.iter().all(|s| s.cut(&[0]).is_empty()));
    }

    #[test]
    fn in_a_majority_ring_each_node_receives_from_a_different_majority() {
        let cut = PartitionShape::MajorityRing.cut(&[0, 1, 2, 3, 4]);
        let senders =
            |to: u32| -> Vec<u32> { (0..5).filter(|&from| !cut.contains(&(from, to))).collect() };
        let majorities: Vec<_> = (0..5).map(senders).collect();
        assert!(majorities.iter().all(|nodes| nodes.len() == 3));
        for (i, a) in majorities.iter().enumerate() {
            assert!(majorities[i + 1..].iter().all(|b| a != b));
        }
    }
}
