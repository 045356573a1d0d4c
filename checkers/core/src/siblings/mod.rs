//! Judges stores that keep concurrent writes as siblings, in the manner of Dynamo and Riak.
//!
//! [`Examination`] is the entry: it matches reads with writes ([`provenance`]), computes what each read saw
//! ([`causality`], [`happens_before`], [`clock_table`]), and lets each of the [`invariants`] compare that with the
//! answers. What other objects need, too, is one folder up.

mod causality;
mod clock_table;
mod dot_growth;
mod examination;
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

pub use provenance::HistoryFault;
pub use scarcity::Scarcity;

pub(crate) use examination::Examination;
