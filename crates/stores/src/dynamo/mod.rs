//! A partitioned, replicated store that is always writable, in the manner of Dynamo (DeCandia et al. 2007),
//! Riak and Cassandra.
//!
//! A key has N owners, the first nodes of its preference list on a [`Ring`]. Clients may ask any node. An
//! owner *coordinates* each write: it gives the value a new dot, makes it durable, sends the key's whole set
//! to the other owners, and answers when W owners have it on storage. A read asks all owners, merges the
//! first R answers, and repairs the owners that were behind. Writes that an unreachable owner missed are kept
//! for it as *hints* and handed off later; anti-entropy finds what hints miss.
//!
//! The store tracks causality with dotted version vector sets (Almeida et al. 2014). Each write gets a *dot*: the name
//! of the coordinating node, called the *actor*, and a counter. A set has one row per actor, however many clients
//! write.
//!
//! Below, a `faulty:` name in parentheses is the planted bug that breaks the rule just described.
//!
//! # Reads and writes
//!
//! Each node has 64 tokens on the ring, and `sibcheck ring` shows the owners of a key. Ownership depends only on the
//! names of the members, never on which of them seem to be alive.
//!
//! A node that is no owner forwards a write exactly once, because a retry would get a second dot and become its own
//! sibling. A request without a quorum times out after eight rounds of periodic work (50 ms in simulations). A write
//! may then still take effect.
//!
//! If R + W > N, every read quorum meets every write quorum (`faulty:write-quorum-short`). Sloppy quorums need not
//! intersect (`faulty:sloppy-quorum-strict`). Strict quorums give two session guarantees (Terry et al. 1994): read your
//! writes and monotonic writes. But one read can return an unacknowledged write that the next read misses, even at the
//! same node. Monotonic reads and writes follow reads therefore need `-blocking`: a read responds only once W nodes
//! have persisted its result, as in ABD (Attiya, Bar-Noy and Dolev 1995) and Cassandra's blocking read repair.
//!
//! # Replica repair
//!
//! - **Hinted handoff.** If an owner does not respond, the coordinator keeps the write with a *hint* that names the
//!   owner. A fallback node also keeps the writes that it accepts for an owner. These writes are durable
//!   (`faulty:hint-in-memory`) and are resent unchanged (`faulty:hint-written-anew`) until the owner has persisted
//!   them (`faulty:handoff-truncated`). Non-owners then drop the key.
//! - **Read repair.** After a read, the responding owners receive and merge what they lacked
//!   (`faulty:repair-overwrites`).
//! - **Anti-entropy.** Each node compares Merkle trees of the shared keys with each peer in turn
//!   (`faulty:tree-without-deletes`, `faulty:leaf-truncated`). Hashes cover dots, which identify their values.
//!
//! After a timeout, a node *suspects* the peer until it receives another message from that peer. Suspected nodes are
//! contacted last, and sloppy quorums replace them. Nothing else depends on suspicion. `-swim` adds probes and gossip
//! (SWIM, Das et al. 2002). It costs messages and helps only where a node contacts a peer less than once in twenty
//! rounds.
//!
//! `check --verbose` shows how often each mechanism ran. Under `load`, it shows the messages and bytes of each kind,
//! measured as JSON without the envelope. It also shows the largest number of siblings per key, entries per clock and
//! actors per node.
//!
//! # Unique dots
//!
//! Reusing a dot loses a value, as happened in Riak. A coordinator therefore persists a dot before any peer sees it
//! (`faulty:counter-lost`), and changes its actor name whenever it may have forgotten dots:
//!
//! - `n1+1` after it drops a key that it wrote and has handed off (`faulty:actor-reused`);
//! - `n1~1` on a replacement disk (`faulty:disk-forgotten`);
//! - `n1@3`, for this start only, if its disk may be an old copy (`faulty:old-disk-trusted`).
//!
//! Under `sibcheck node`, a disk's id is the creation time of the data folder, in milliseconds. A node without a data
//! folder gets a new id at every start.
//!
//! **Restarts.** A node numbers requests within its *incarnation*, a durable restart counter, so pre-crash responses
//! never match later requests. A write forwarded to an earlier incarnation is not applied, and its outcome is unknown.
//! To make that rarer, a starting node exchanges incarnations with its peers.
//!
//! **Restored backups.** A node cannot tell by itself that its disk is an old copy. Every message therefore carries the
//! number of dots that each node has issued, and nodes persist these numbers with the dots. A restarted node trusts its
//! disk once all other members have responded. If a member knows of more dots than the disk has, the node stops using
//! its old actor names.
//!
//! If the copy predates the last membership change or tombstone removal, it may contain deleted values. The node then
//! also discards its data and fetches everything again. It keeps only what it has written since this start, so a write
//! with W = 1 is lost if the node restarts once more before it has the current view. With a larger W, the other owners
//! would have refused that write.
//!
//! While a member is down, no restarted node can confirm its disk. Each restart then adds an actor name to the clocks
//! of the keys that the node writes. Remove dead members to stop this growth.
//!
//! **A context from another key.** If a client sends the wrong key's context, that context can cover dots that the
//! coordinator never issued. Peers would then drop the coordinator's next write as already superseded. To prevent this,
//! a replica responds to a write with the dots that it knows and the write lacks. If these include dots of the
//! coordinator, the coordinator rewrites the value under a new actor name before acknowledging. This protection needs a
//! response from such a replica, so it can fail if W is 1.
//!
//! # Lost disks
//!
//! With `--faults disk-loss` or `old-disk`:
//!
//! - A run that loses a disk is checked against `eventual`, because two quorums may have shared only that disk.
//! - A run loses at most W − 1 disks, or fewer if departing nodes reduce the number of copies.
//! - The store must be `-blocking`. Otherwise a read may return an unacknowledged write whose only copy is then lost.
//!
//! Anti-entropy and read repair refill an empty node. The node starts with the initial member list. If it is the
//! claimant (see below), it makes no membership change until every member has reported its own list since the restart.
//!
//! # Membership and deletes
//!
//! Nodes join and leave only on request. One node, the *claimant*, issues the versions of the member list, the *views*.
//! Owners reject requests from another view and return their own view, and the sender retries
//! (`faulty:views-disagree`). `view.rs` shows why no change loses an acknowledged write.
//!
//! With `-blocking` and W ≥ 2, `--faults leave` also removes nodes by force, mostly while they are down. These runs are
//! checked against the same claim.
//!
//! A delete writes a tombstone, which must stay while any node can still send a value that it covers
//! (`faulty:reaped-early`). There is no grace period. Instead, a change of the view invalidates all messages in flight,
//! as `members.rs` explains. A single-node cluster keeps its tombstones.
//!
//! # Files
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

#[cfg(feature = "dynamo")]
mod anti_entropy;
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
#[cfg(feature = "dynamo")]
mod participants;
mod quorums;
#[cfg(feature = "dynamo")]
mod reads;
#[cfg(feature = "dynamo")]
mod record;
#[cfg(feature = "dynamo")]
pub mod ring;
mod rules;
#[cfg(feature = "dynamo")]
mod tree;
#[cfg(feature = "dynamo")]
mod view;

#[cfg(feature = "dynamo")]
pub use node::Dynamo;
pub use quorums::{Detector, Quorums, UnknownQuorums};
pub use rules::{ActorNames, Disks, Durable, Hints, Reaping, Rules, Trees, Views};
#[cfg(feature = "dynamo")]
pub use {
    inspected::DynamoInspection,
    message::{Body, Message, OpId, Write, WriteOutcome},
    record::{Dots, Incarnation, Place, Record},
    ring::Ring,
    tree::Part,
    view::View,
};

/// The effects of a node.
#[cfg(feature = "dynamo")]
type Effects<V> = super::EffectsOf<Dynamo<V>>;
