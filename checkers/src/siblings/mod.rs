//! Checks stores that keep concurrent writes as siblings, in the manner of Dynamo and Riak.
//!
//! [`SiblingAnalysis`] is the entry: it matches reads with writes ([`provenance`]), computes what each read saw
//! ([`causality`], [`happens_before`], [`clock_table`]), and lets each of the [`invariants`] compare that with the
//! answers. What other objects need, too, is one folder up.
//!
//! # Definitions
//!
//! `docs/models/siblings.md` states the invariants in words. The header of each file in `invariants/` defines them in
//! the terms below, and `causality.rs` defines `Covers` and `Covers_may`: what a write must and may supersede.
//!
//! An operation *precedes* another if it completed before the other was invoked. At equal times, operations of one
//! client follow the order of the history, and operations of different clients are unordered. An `info` operation never
//! completes, so it precedes nothing. A *session* is one client's operations. Operations that overlap are unordered,
//! even within a session.
//!
//! Causality is computed from the sources of contexts, because a store that merges clocks wrongly would otherwise
//! confirm its own mistakes. Only clock advance uses the clock inside a context. A write may supersede its client's
//! earlier writes because a store whose clock entries are client names does so even for a blind write.
//!
//! Each check uses the bound that favours the store. A check that misses only violations between the two bounds is
//! called *complete under must*.
//!
//! The clients of `sibcheck check` never send a context that covers more than they saw. After an unanswered write, a
//! client continues under a new name. The exception is the `kv` dialect, in which clients create the clocks.
//!
//! # What a read saw
//!
//! Every write that a replica holds is either returned or superseded by a returned write. The checks therefore compare
//! sets. For a read `r`:
//!
//! - `S(r)` is the set of writes that it returned.
//! - `V_must(r)` is the set of writes that the replica certainly held. It is `S(r)` plus `Covers(s)` for each `s` in
//!   `S(r)`.
//! - `V_may(r)` is the set of writes that the replica possibly held. It is `V_must(r)`, plus `Covers_may(s)` for each
//!   `s` in `S(r)`, plus the deletes that `r` may omit (see below).
//!
//! Two rules narrow `V_may(r)`:
//!
//! - If `s` is a late write (`causality/late_writes.rs`), it adds only those later writes of its client that were
//!   invoked by the time `r` completed.
//! - The *exclusion rule* removes a write outside `V_must(r)` if the write must supersede a returned sibling. A replica
//!   that held the write would not have returned that sibling. The write stays in `Covers_may` of a write whose source
//!   is `r`, because a merged context can cover more than the replica held.
//!
//! `V_must(r)` and `V_may(r)` are equal if tombstones are shown, clients wait for a response before writing again, and
//! each write covers its client's earlier writes. The set is then written `V(r)`.
//!
//! The replica model differs in two ways:
//!
//! - A final read cannot have omitted a delete whose version is above the version of a returned sibling. By the store's
//!   own versions, that delete would have replaced the sibling.
//! - The guarantees across responses use `S(q)` in place of `V_must(q)` for the earlier read `q`.
//!
//! Unless tombstones are shown, a read `r` may omit any delete `d` that was invoked before `r` completed. This excludes
//! a delete whose client or context already had the response of `r`. For each delete that `r` may omit, `V_may(r)`
//! contains `d` and `Covers_may(d)`, unless `d` must supersede a returned sibling. A reaped tombstone may be omitted
//! even if an earlier read or another node showed it.
//!
//! # Cost
//!
//! A read of a multi-value register shows exactly what its replica had seen. So every check compares sets, and nothing is
//! searched. In a healthy history neighbouring sets are nearly equal, and each step costs only their difference:
//!
//! - Writes that left no trace are numbered after all others, so that they leave no holes in these sets
//!   (`provenance/mod.rs`).
//! - Sets share their equal parts (`write_set/mod.rs`), and so do the rows of what clients know of
//!   each other (`happens_before/rows.rs`).
//! - What happened before an operation is first bounded from above, which needs a row for each concurrent client instead
//!   of one for each client (`happens_before/chain_clocks.rs`).
//! - The number of clocks below a write's clock is first compared with the size of the write's past. Clocks are compared
//!   one by one only if the numbers differ (`invariants/clocks/mod.rs`).
//!
//! These cases are not linear:
//!
//! - From the first violation on, clock precision compares clocks one by one. So do dominance and the antichain of clocks,
//!   which count every pair in which one sibling supersedes the other.
//! - A client whose contexts have little in common from write to write, over many chains of blind writes, costs O(writes /
//!   64 · log writes) for each write.
//! - If tombstones are not shown, each read costs O(writes / 64). With late writes, or in the replica model, it costs one
//!   union for each earlier delete.
//! - Clients that only write blindly have pasts that share nothing. Each read that returns several of their writes computes
//!   their union again.
//!
//! The operations of a key lie far apart in memory, so tests that need only one operation run first, in the order of the
//! history (`invariants/local_results.rs`). Keys are checked in parallel, and so are the invariants of a
//! large key. Vector clocks cost more than dots. The clock of a blind write is above the client's earlier writes, although
//! no context covers them, so the sets share less.

mod analysis;
mod causality;
mod clock_table;
mod dot_growth;
mod happens_before;
mod informative;
mod invariants;
mod mangled;
mod pending;
pub(crate) mod provenance;
mod ranks;
pub(crate) mod report_order;
mod same_answer;
mod same_clock;
mod scarcity;
pub(crate) mod semantics;
pub mod situations;
pub mod strongest;
mod write_chains;
mod write_set;

pub use provenance::HistoryError;
pub use scarcity::Scarcity;

pub(crate) use analysis::SiblingAnalysis;
