//! Histories, verdicts, and the checker of each data model: siblings, [`registers`], [`transactions`], and the
//! collections, logs and ids of [`calls`].
//!
//! Users depend on `sibcheck-checkers`, which re-exports this crate and adds the importers of foreign formats. The
//! simulator needs no importer, so it depends on this crate alone.
//!
//! This crate is internal: users depend on `sibcheck-checkers`.

mod anomaly;
pub mod bounded;
pub mod by_claim;
pub mod calls;
pub mod ending;
pub mod explanation;
mod finding_kinds;
pub mod format;
pub mod history;
pub mod index;
pub mod interned;
pub mod judged;
mod linearize;
pub mod numbers;
pub mod object;
pub mod object_model;
mod parallel;
pub mod pieces;
#[cfg(test)]
#[path = "../../../tests/support/property_tests.rs"]
mod property_tests;
pub mod raw_json;
pub mod registers;
pub mod relations;
pub mod sequential;
pub mod shown;
mod siblings;
pub mod transactions;
pub mod verdict;

pub use anomaly::Anomaly;
pub use claim::{Claim, Promise};
pub use explanation::told_operations;
pub use history::History;
pub use judged::{AnyJudged, Judged};
pub use object::Object;
pub use object_model::ObjectModel;
pub use sibcheck_base::{claim, invariant, names, outside, sorting};
pub use siblings::situations::{Situation, Situations};
pub use siblings::{HistoryFault, Scarcity, situations, strongest, strongest::strongest};
pub use verdict::{Invariant, Outcome, Verdict, Violation};

use siblings::Examination;

/// Tests on every key of `history` everything that a claim or a [`Promise`] includes.
///
/// # Errors
///
/// When the history contradicts itself, so that no verdict on the store would mean anything.
pub fn judge(history: &History, promise: impl Into<Promise>) -> Result<Verdict, HistoryFault> {
    let promise = promise.into();
    Ok(Examination::of(history, &[promise])?.verdict(promise))
}
