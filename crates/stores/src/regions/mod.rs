//! The store `raft`: a transactional key-value store in the manner of `TiKV`.
//!
//! The key space is divided into ranges, the *regions*. Each is a multi-version store that a [Raft](crate::raft) group
//! of its own replicates on every node. The node that receives a request *coordinates* it: it routes operations to the
//! regions, and commits transactions across regions in two phases, as Percolator does (Peng and Dabek 2010).
//!
//! | concept | file |
//! | --- | --- |
//! | clients' requests and responses | `api.rs`, `dispatch.rs` |
//! | a node: its groups and ticks | `node/mod.rs` |
//! | creation of regions, splits by size, leader placement | `node/placement.rs` |
//! | group ids in messages and storage; coalesced heartbeats | `transport.rs` |
//! | coordinator: routing, retries, single keys, splits | `coordinator.rs`, `routing.rs` |
//! | coordinator: OCC, snapshot isolation, two-phase commit, lock resolution | `transactions.rs` |
//! | coordinator: the contention benchmark | `contention.rs` |
//! | how coordinators wait without threads | `tasks.rs` |
//! | a region's state machine: epochs, splits | `region.rs`, `operation.rs` |
//! | version chains, tombstones, garbage collection | `mvcc.rs` |
//! | locks, validation, prewrite, commit records | `participant.rs` |
//! | the timestamp oracle | `oracle.rs` |
//! | the timestamps of writes and reads outside two-phase commit | `ordering.rs` |
//! | client sessions, deduplication | `sessions.rs` |

mod api;
mod contention;
mod coordinator;
mod dispatch;
mod mechanisms;
mod mvcc;
mod node;
mod operation;
mod oracle;
mod ordering;
mod participant;
mod region;
mod routing;
mod sessions;
mod tasks;
mod transactions;
mod transport;

pub use api::{
    ClientRequest, Contention, Decision, Failure, Mode, MvccValue, RegionStatus, Response,
    Strategy, Version,
};
pub use node::RegionNode;
pub use operation::RoutedOperation;
pub use region::State;
pub use routing::{Descriptor, key_of};
pub use transport::{Envelope, GroupPlace, GroupRecord};
