//! Histories, verdicts, and a checker for each data model: siblings, registers, transactions, collections and
//! sequential models.
//!
//! A [`History`] goes in, a [`Verdict`] comes out, and nothing else happens: no I/O beyond decoding
//! a history ([`mod@format`]), no store, no clock library, no randomness. For siblings, causality is recomputed from
//! provenance (which answer each context came from), so a store's own clocks can never vouch for
//! themselves. With unique values a read of a multi-value register determines exactly what its
//! replica had seen; every check is therefore a comparison of sets, sound and complete for the
//! class it names.
//!
//! ```
//! use sibcheck_checkers::{Claim, Outcome, format::read_history, judge};
//!
//! let lines = r#"{"sibcheck_history":1,"origin":"example","tombstones":"shown","operations":3}
//! {"op":0,"client":"c1","node":"n1","key":"x","invoked_ns":0,"completed_ns":5,"status":"ok","write":{"value":"a"}}
//! {"op":1,"client":"c2","node":"n2","key":"x","invoked_ns":1,"completed_ns":6,"status":"ok","write":{"value":"b"}}
//! {"op":2,"client":"c3","node":"n2","key":"x","invoked_ns":9,"completed_ns":12,"status":"ok","read":{"siblings":[{"value":"b"}],"final":true}}
//! "#;
//! let history = read_history(lines.as_bytes())?;
//! let verdict = judge(&history, Claim::Eventual)?;
//! assert_eq!(verdict.outcome, Outcome::Violated);
//! assert_eq!(
//!     verdict.violations[0].explanation(&history).to_string(),
//!     "Dropped sibling: \"a\" and \"b\" were written concurrently to key x, but the final read at n2 returns only \"b\"."
//! );
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod anomaly;
pub mod bounded;
pub mod by_claim;
pub mod checked_history;
pub mod collections;
pub mod display;
pub mod ending;
pub mod explanation;
pub mod figures;
mod finding_kinds;
pub mod format;
pub mod history;
pub mod index;
pub mod interned;
mod linearize;
pub mod numbers;
pub mod object;
pub mod object_model;
mod parallel;
pub mod pieces;
#[cfg(test)]
#[path = "../../tests/support/property_tests.rs"]
mod property_tests;
pub mod raw_json;
pub mod registers;
pub mod relations;
pub mod sequential;
mod siblings;
pub mod transactions;
pub mod verdict;

pub use anomaly::Anomaly;
pub use checked_history::{AnyCheckedHistory, CheckedHistory};
pub use claim::{Claim, Promise};
pub use explanation::proof_steps;
pub use history::History;
pub use object::Object;
pub use object_model::ObjectModel;
pub use sibcheck_base::{claim, invariant, names, outside, sorting};
pub use siblings::situations::{Situation, Situations};
pub use siblings::{HistoryError, Scarcity, situations, strongest, strongest::strongest};
pub use verdict::{Invariant, Outcome, Verdict, Violation};

use siblings::SiblingAnalysis;

/// Tests on every key of `history` everything that a claim or a [`Promise`] includes.
///
/// # Errors
///
/// When the history contradicts itself, so that no verdict on the store would mean anything.
pub fn judge(history: &History, promise: impl Into<Promise>) -> Result<Verdict, HistoryError> {
    let promise = promise.into();
    Ok(SiblingAnalysis::of(history, &[promise])?.verdict(promise))
}
