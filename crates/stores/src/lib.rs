//! The reference stores: pure state machines that keep concurrent writes as siblings.
//!
//! They do no I/O and have neither time nor randomness of their own: their driver passes in requests,
//! messages, timers and clock readings, and carries out their effects. [`VersionedStore`] tracks causality by
//! vector clocks, [`DottedStore`] by dotted version vectors. A delete writes a tombstone, which the stores
//! treat like any other value (`V` says which values are tombstones), so that no late replica can undo a
//! delete. [`Replica`] makes either store a node of a fully replicated cluster, a [`StoreNode`]. [`dynamo`]
//! is a store in which each key has a few owners. `regions` is a transactional store with a [`raft`] group for each key range.
//! [`Store`] names each of them, and each planted bug: a small change to one of these stores.
//!
//! By default, `sibcheck check` injects every fault that a store is designed to survive. Wrong clocks and lost disks
//! occur in every third run. In another third of the runs, clients of `raft` retry at another node after a timeout.
//!
//! This crate is internal, except for the interface of a node, which users reach as `sibcheck::stores`.

#![cfg_attr(
    not(feature = "dynamo"),
    allow(dead_code, reason = "the Dynamo-style store uses the rest")
)]

mod dotted;
pub mod dynamo;
mod faulty;
mod load;
mod name;
mod node;
#[cfg(test)]
#[path = "../../../tests/support/property_tests.rs"]
mod property_tests;
pub mod raft;
pub mod regions;
mod registry;
mod replica;
mod requests;
mod safeguards;
mod siblings;
mod storage;
mod store;
pub mod transaction_store;
mod versioned;

pub use dotted::DottedStore;
pub use load::{Amount, Load};
pub use name::UnknownStore;
pub use node::{Change, Effect, EffectsOf, Membership, RequestId, Setting, StoreNode};
pub use registry::Isolation;
pub use registry::PlantedBug;
pub use replica::Replica;
pub use requests::{
    NumberedWrite, RegisterAct, RegisterAnswer, RegisterRequest, SiblingAnswer, SiblingRequest,
};
pub use siblings::{MaybeTombstone, Sibling, Siblings, Stamp, StoredValue};
pub use store::{Base, Store};
pub use versioned::VersionedStore;
pub use {
    dotted::{DotCounter, DottedRules},
    replica::{ReplicaMessage, ReplicaRules},
    storage::{DurableRecords, GroupCommitStorage, Outgoing, OutgoingOf, Storage, apply_effects},
    versioned::{ActorScheme, Advance, ClientWrite, StoreEvent, VersionedRules},
};

use std::fmt::Debug;

use sibcheck_base::outside::Name;
use sibcheck_clocks::{ClockError, DottedVersionVector, VectorClock};

/// A key of a store.
pub type Key = Name;

/// The version that a store gave to one value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Version {
    /// A vector clock.
    Clock(VectorClock),
    /// A dot with its causal past.
    Dotted(DottedVersionVector),
}

/// Why a store refused a request. Its state is then unchanged.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StoreError {
    /// The context cannot be advanced.
    #[error(transparent)]
    Clock(#[from] ClockError),
    /// The coordinator cannot carry out the write, for this reason.
    #[error("{0}")]
    Coordinator(String),
    /// The request names a quorum, but this store answers from a single node.
    #[error("this store has no quorums: omit r and w")]
    NoQuorums,
    /// The request names a quorum of no nodes, or of more than a key has owners.
    #[error(
        "a quorum of {asked} nodes is not possible: use a number from 1 to {owners}, the number of a key's owners"
    )]
    Quorum {
        /// How many were asked for.
        asked: u8,
        /// How many nodes own a key.
        owners: u8,
    },
}

/// One replica's map from keys to siblings: what both reference stores have in common. To check a store of your own,
/// implement `sibcheck::testing::SiblingStore` instead.
pub trait SiblingStore {
    /// The values that clients write.
    type Value: Clone + Debug;
    /// The version of a value, which tracks its causality.
    type Stamp: Stamp;

    /// The siblings of a key, tombstones included; none for a key never written. O(log keys).
    fn get(&self, key: &Key) -> Siblings<Self::Value, Self::Stamp>;

    /// Writes a value on behalf of `client`. `parents` are the versions that the
    /// client's context is made of; none for a blind write. Returns the new version.
    ///
    /// # Errors
    ///
    /// When a counter would overflow. Nothing has changed then.
    fn put(
        &mut self,
        client: &str,
        key: &Key,
        parents: &[VectorClock],
        value: Self::Value,
    ) -> Result<Self::Stamp, StoreError>;

    /// Called before each write. A store that uses the node's wall clock reads it here, in nanoseconds.
    fn look_at_clock(&mut self, _wall_ns: &mut dyn FnMut() -> u64) {}

    /// Merges the siblings that another replica holds. Returns true when this changed the state.
    fn receive_replica(&mut self, key: &Key, siblings: &Siblings<Self::Value, Self::Stamp>)
    -> bool;

    /// The keys that hold at least one version, in order.
    fn keys(&self) -> impl Iterator<Item = &Key>;

    /// The context that a client passes back after it has read these siblings.
    fn read_context(siblings: &Siblings<Self::Value, Self::Stamp>) -> ReadContext;

    /// The context that a client passes back after this write, if one can be formed that covers no more than
    /// the client saw.
    fn write_context(stamp: &Self::Stamp) -> Option<VectorClock>;
}

/// The context that a client gets from a read and passes back with a write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReadContext {
    /// The context of the whole key, which the read returns.
    OfKey(VectorClock),
    /// The vector clocks of the siblings, to be joined.
    OfSiblings(Vec<VectorClock>),
}
