//! The names of the kinds of fault.

use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantArray};

use crate::names::variants;

/// The kinds of fault by name.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    IntoStaticStr,
    VariantArray,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum FaultName {
    /// Messages overtake each other.
    Reorder,
    /// Messages between nodes are lost.
    Loss,
    /// Requests and answers of clients are lost.
    ClientLoss,
    /// Messages between nodes arrive twice.
    Duplicate,
    /// Directed links between nodes are cut.
    Partition,
    /// Nodes die, lose unsynced data, and restart.
    Crash,
    /// Nodes are paused for a while.
    Pause,
    /// Nodes shut down cleanly and restart.
    Stop,
    /// Clocks of nodes are wrong.
    Clock,
    /// Nodes leave the cluster and join again.
    Leave,
    /// Nodes lose power and the unsynced content of their files, and restart.
    PowerLoss,
    /// Nodes die, and restart with an empty disk.
    DiskLoss,
    /// Nodes die, and restart with an old copy of their disk.
    OldDisk,
    /// What nodes ask services, and their answers, is lost.
    ServiceLoss,
    /// A file operation of a program fails or stalls.
    DiskError,
    /// A bit of a program's file is flipped while its node is down.
    Corruption,
    /// A node is asked for one of the actions that it offers.
    Actions,
    /// Nodes begin as an old version of their program, shut down cleanly, and restart as the new one.
    Upgrade,
}

impl FaultName {
    /// Every kind, in the order of reports.
    pub const ALL: [Self; Self::VARIANTS.len()] = variants();

    /// The kinds of restart, from the mildest to the harshest. A store that promises to survive one promises the milder ones, too.
    pub const RESTARTS: [Self; 3] = [Self::Stop, Self::Crash, Self::PowerLoss];

    /// The name on the command line.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// True when this fault is drawn only on request, or for stores that are known to tolerate it: few stores
    /// use their clocks, few have nodes that can leave, few promise to survive the loss of power or of a
    /// disk, and few expect a service to be silent.
    pub const fn is_on_request(self) -> bool {
        matches!(
            self,
            Self::Clock
                | Self::Leave
                | Self::PowerLoss
                | Self::DiskLoss
                | Self::OldDisk
                | Self::ServiceLoss
                | Self::Upgrade
        ) || self.is_internal()
    }

    /// True for faults that happen inside a program, so that only its run shows whether they strike. They are no part of the
    /// bounds of plans, and are added to a plan that was drawn.
    pub const fn is_internal(self) -> bool {
        self.damages_files() || matches!(self, Self::Actions)
    }

    /// True for faults after which a node may refuse to work, since its files may be damaged.
    pub const fn damages_files(self) -> bool {
        matches!(self, Self::DiskError | Self::Corruption)
    }

    /// True for faults after which a node lacks what it had on storage.
    pub const fn loses_disks(self) -> bool {
        matches!(self, Self::DiskLoss | Self::OldDisk)
    }

    /// True for faults that leave most stores available, whatever they keep in memory: programs meet these by
    /// default.
    pub const fn is_harmless(self) -> bool {
        matches!(self, Self::Reorder | Self::Partition)
    }

    /// True for faults that can hit whoever leads.
    pub fn is_of_leaders(self) -> bool {
        matches!(
            self,
            Self::Partition | Self::Pause | Self::Stop | Self::Crash
        )
    }

    /// True when only programs can have this fault: a store in this process loses its unsynced data in every
    /// crash anyway, and asks no services.
    pub const fn is_of_programs(self) -> bool {
        matches!(self, Self::PowerLoss | Self::ServiceLoss | Self::Upgrade) || self.is_internal()
    }

    /// For a fault that needs virtual time: what can happen there, in words.
    pub const fn in_virtual_time(self) -> Option<&'static str> {
        match self {
            Self::Clock => Some("clocks can be wrong"),
            Self::PowerLoss => Some("power can be lost"),
            Self::ServiceLoss => Some("messages to a service can be lost"),
            Self::DiskError => Some("file operations can fail"),
            Self::Corruption => Some("files can be corrupted"),
            _ => None,
        }
    }

    /// True for faults that make no sense with a single node: those of links between nodes, of membership,
    /// and of disks whose data other nodes have too. Reordering is one of them, since a client waits for each
    /// answer and so its messages never overtake each other.
    pub const fn needs_peers(self) -> bool {
        matches!(
            self,
            Self::Reorder
                | Self::Loss
                | Self::Duplicate
                | Self::Partition
                | Self::Leave
                | Self::DiskLoss
                | Self::OldDisk
        )
    }
}
