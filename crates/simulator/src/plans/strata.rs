//! Strata: behaviours of clients that must not be left to chance when there are few runs.
//!
//! Swarm testing finds rare bugs only in many runs. An external program gets few, so a bug that needs one
//! kind of client behaviour would be found with some seeds only. Therefore, of eight runs with consecutive
//! seeds, six have a prescribed behaviour each and two are free; in stores that forget tombstones, these two
//! have many deletes. The stratum follows from the run's own seed, so the seed alone repeats the run.

use sibcheck_stores::Store;

use crate::{
    simulation::{Latency, Nanos, NetworkPlan},
    workloads::{ActGenerator, ClientProfile, Workload, with_schema, with_workload},
};

use super::Shape;

/// The number of consecutive seeds that cover every stratum.
pub const STRATA: u64 = 8;

/// The fewest runs that a program needs if each run has `groups` groups. They cover every stratum, by runs or
/// by their groups, and several networks and faults.
pub fn fewest_runs(groups: u32) -> u64 {
    STRATA.div_ceil(groups.max(1).into()).max(4)
}

/// The behaviour prescribed for a run or for one of its groups. The groups of a run get the same strata as
/// runs with consecutive seeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stratum {
    /// Nothing is prescribed.
    Free,
    /// Clients stay at their nodes.
    Staying,
    /// Clients use another node in most operations.
    Roaming,
    /// Clients get an answer at one node and immediately write with its context at another node, which has
    /// not yet received the writes that the context covers.
    Outrunning,
    /// Nearly all operations are on one key.
    HotKey,
    /// Keys and values are alike: many equal values if tags identify the writes, and otherwise values that
    /// programs confuse.
    Alike,
    /// Deletes are half as frequent as writes, and clients mostly use the context of their own last write. So
    /// keys keep siblings that the deleting clients have not seen.
    Deleting,
    /// Deletes are as frequent as writes, and their clients have just read.
    Emptying,
}

impl Stratum {
    /// The stratum of the run with this seed. A run is free if its behaviour would change nothing or cannot
    /// be used: other nodes need a cluster, contexts need a dialect that has them, and deletes need a dialect
    /// that has them and must not leave linearizability undecided.
    pub fn of(seed: u64, shape: &Shape) -> Self {
        let suits = |profile| match &shape.program {
            Some(dialect) => with_schema!(dialect.schema(), W, schema => {
                <W as Workload>::ActGenerator::suits(profile, Some(schema), shape.claim)
            }),
            None => with_workload!(shape.workload(), W => {
                <W as Workload>::ActGenerator::suits(profile, None, shape.claim)
            }),
        };
        match seed % STRATA {
            0 if shape.nodes > 1 => Self::Staying,
            1 if shape.nodes > 1 => Self::Roaming,
            2 if shape.nodes > 1 && suits(ClientProfile::Outrunning) => Self::Outrunning,
            3 => Self::HotKey,
            4 if suits(ClientProfile::Alike) => Self::Alike,
            5 if suits(ClientProfile::Deleting) => Self::Deleting,
            // These stores remove tombstones, and might do so too early.
            6 | 7 if shape.store.is_some_and(Store::members_change) => Self::Emptying,
            _ => Self::Free,
        }
    }

    /// The profile that it prescribes for the clients' operations, if any.
    pub(super) const fn client_profile(self) -> Option<ClientProfile> {
        match self {
            Self::Free | Self::Staying | Self::Roaming | Self::HotKey => None,
            Self::Outrunning => Some(ClientProfile::Outrunning),
            Self::Alike => Some(ClientProfile::Alike),
            Self::Deleting => Some(ClientProfile::Deleting),
            Self::Emptying => Some(ClientProfile::Emptying),
        }
    }

    /// For [`Stratum::Outrunning`], makes the network between nodes slower than that of clients, so that a
    /// client reaches another node before a write does.
    pub(super) fn slow_down(self, network: &mut NetworkPlan) {
        if self == Self::Outrunning {
            network.client_latency = Latency::Constant {
                ns: Nanos::from_micros(50),
            };
            network.node_latency = Latency::Uniform {
                min_ns: Nanos::from_micros(500),
                max_ns: Nanos::from_millis(4),
            };
        }
    }
}
