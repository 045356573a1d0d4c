//! A partitioned, replicated store that is always writable, in the manner of Dynamo (DeCandia et al. 2007),
//! Riak and Cassandra.
//!
//! A key has N owners, the first nodes of its preference list on a [`Ring`]. Clients may ask any node. An
//! owner *coordinates* each write: it gives the value a new dot, makes it durable, sends the key's whole set
//! to the other owners, and answers when W owners have it on storage. A read asks all owners, merges the
//! first R answers, and repairs the owners that were behind. Writes that an unreachable owner missed are kept
//! for it as *hints* and handed off later; anti-entropy finds what hints miss.
//!
//! - `ring.rs`: which nodes own a key.
//! - `quorums.rs`: N, R and W, and the claim that follows from them.
//! - `record.rs`: a node's records on storage, and the actor names of its dots.
//! - `names.rs`: how a node makes sure that it gives no dot out twice.
//! - `message.rs`: messages between nodes.
//! - `node.rs`: the node; `coordinate.rs`: its writes; `reads.rs`: its reads; `asked.rs`: the nodes that they
//!   ask.
//! - `rules.rs`: the steps that a planted bug may replace.
//! - `mechanisms.rs`: how often each mechanism was at work.
//! - `load.rs`: how many messages a node sent, and how large its data became.
//! - `inspected.rs`: a read-only view of a node's state.
//! - `handoff.rs`: hints for owners that missed something.
//! - `gossip.rs`: an optional failure detector.
//! - `anti_entropy.rs`: comparisons of owners, by the Merkle trees of `tree.rs`.
//! - `members.rs`: how nodes join and leave, in the versions of `view.rs`, and how tombstones are reaped.
//!
//! Ownership depends only on the names of the members, never on which of them seem to be alive.

#[cfg(feature = "dynamo")]
mod anti_entropy;
#[cfg(feature = "dynamo")]
mod asked;
#[cfg(feature = "dynamo")]
mod coordinate;
#[cfg(feature = "dynamo")]
mod gossip;
#[cfg(feature = "dynamo")]
mod handoff;
#[cfg(feature = "dynamo")]
mod inspected;
#[cfg(feature = "dynamo")]
mod load;
mod mechanisms;
#[cfg(feature = "dynamo")]
mod members;
#[cfg(feature = "dynamo")]
mod message;
#[cfg(feature = "dynamo")]
mod names;
#[cfg(feature = "dynamo")]
mod node;
mod quorums;
#[cfg(feature = "dynamo")]
mod reads;
#[cfg(feature = "dynamo")]
mod record;
#[cfg(feature = "dynamo")]
#[doc(hidden)]
pub mod ring;
mod rules;
#[cfg(feature = "dynamo")]
mod tree;
#[cfg(feature = "dynamo")]
mod view;

#[cfg(feature = "dynamo")]
pub use node::Dynamo;
pub use quorums::{Detector, Quorums, UnknownQuorums};
#[doc(hidden)]
pub use rules::{Disks, Durable, Hints, Names, Reaping, Rules, Trees, Views};
#[cfg(feature = "dynamo")]
#[doc(hidden)]
pub use {
    inspected::Inspected,
    message::{Body, Message, OpId, Outcome, Write},
    record::{Dots, Life, Place, Record},
    ring::Ring,
    tree::Part,
    view::View,
};

/// The effects of a node.
#[cfg(feature = "dynamo")]
type Effects<V> = super::EffectsOf<Dynamo<V>>;
