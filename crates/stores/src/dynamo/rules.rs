//! The steps of a node that a planted bug may replace.

use sibcheck_clocks::DvvSet;

/// The steps that a planted bug may replace.
#[derive(Clone, Copy, Debug)]
pub struct Rules<V> {
    /// How many nodes must have a write on storage before it is acknowledged, given the write quorum.
    pub enough: fn(u8) -> u8,
    /// Merges a set that arrives, the second, into the node's own.
    pub merge: fn(&DvvSet<V>, &DvvSet<V>) -> DvvSet<V>,
    /// When a coordinator makes its own copy durable.
    pub durable: Durable,
    /// How hints are kept and handed off.
    pub hints: Hints,
    /// Which owners count while the members change.
    pub views: Views,
    /// Which keys are in the Merkle trees that anti-entropy compares.
    pub trees: Trees,
    /// When a tombstone is dropped.
    pub reaping: Reaping,
    /// Whether a node takes another actor name on a new disk.
    pub disks: Disks,
    /// What a node does when others know dots of it that it does not remember.
    pub names: ActorNames,
}

/// When a coordinator makes its own copy of a write durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durable {
    /// Before any other node learns of its dot, so that no dot is given out twice.
    First,
    /// With some later sync, relying on the copies of the other nodes.
    Later,
}

/// How hints are kept and handed off.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hints {
    /// Hints are durable, and handed off unchanged.
    Kept,
    /// Hints are in memory only.
    InMemory,
    /// A node that has handed a key off keeps its actor name, and so reuses dots.
    SameName,
    /// A value is handed off as a new write, with a new dot.
    WrittenAnew,
}

/// Which owners count while the members change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Views {
    /// The owners before and after the change. Nodes with another view than the sender refuse its requests.
    Agreed,
    /// The owners in the sender's latest view. Nodes accept requests under any view, and do not correct each
    /// other's.
    Disagreeing,
}

/// Which keys are in the Merkle trees that anti-entropy compares.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trees {
    /// All keys.
    Whole,
    /// A delete does not update the tree.
    WithoutTombstones,
}

/// When a tombstone is dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reaping {
    /// When all owners have the same tombstones, and no other node still keeps the key for them.
    Agreed,
    /// As soon as the node has acknowledged it.
    Early,
}

/// Whether a node takes another actor name on a new disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Disks {
    /// The actor name is different on each disk of a node.
    Distinct,
    /// The actor name is the same on all disks of a node.
    TakenForOne,
}

/// What a node does when others know dots of it that it does not remember: an old copy of its data folder was put
/// back, or a client has used the context of another key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ActorNames {
    /// It takes a new actor name, and writes again what it had given such a dot.
    Renewed,
    /// It does not notice.
    Kept,
}

impl<V: Clone> Default for Rules<V> {
    /// The correct node.
    fn default() -> Self {
        Self {
            enough: |wanted| wanted,
            merge: DvvSet::sync,
            durable: Durable::First,
            hints: Hints::Kept,
            views: Views::Agreed,
            trees: Trees::Whole,
            reaping: Reaping::Agreed,
            disks: Disks::Distinct,
            names: ActorNames::Renewed,
        }
    }
}
