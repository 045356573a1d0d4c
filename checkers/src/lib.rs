//! Judges recorded histories of replicated sibling stores (Dynamo, Riak and their family).
//!
//! A [`History`] goes in, a [`Verdict`] comes out, and nothing else happens: no I/O beyond decoding
//! a history ([`mod@format`]), no store, no clock library, no randomness. Causality is recomputed from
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

pub mod import;
pub mod models;
#[cfg(test)]
#[path = "../../tests/support/property_tests.rs"]
mod property_tests;
pub mod verify;

pub use sibcheck_checkers_core::{
    Anomaly, AnyJudged, Claim, History, HistoryFault, Invariant, Judged, Object, ObjectModel,
    Outcome, Promise, Scarcity, Situation, Situations, Verdict, Violation, by_claim, calls, claim,
    explanation, format, history, invariant, judge, judged, object, object_model, registers,
    relations, sequential, shown, situations, strongest, told_operations, transactions, verdict,
};
