//! Checks transactions over registers and lists for an isolation [`Level`].
//!
//! A level holds if the versions of each key have an order that agrees with all reads and under which none of the
//! level's anomalies occurs. The check is sound and complete, or says that it is undecided. It goes from weak to strong
//! and stops at the first stage that fails, so that it names the weakest anomaly:
//!
//! 1. `index`, `final_reads`, `store_tasks`: the writer of each read, and anomalies of single reads.
//! 2. `dependencies`, `graph`: cycles of certain dependencies, G0 and G1c.
//! 3. `commit_order`, `causal_past`: read atomic, causal and their like.
//! 4. `dependencies` again, and `search`: snapshot isolation and serializability.
//! 5. `deletes`: strict serializability where reads do not tell their writers.
//!
//! ```
//! use sibcheck_checkers::{Outcome, history::{Operation, Status}, transactions::{Builder, check}};
//!
//! // Write skew: each transaction finds empty the key that the other one writes.
//! let mut builder = Builder::default();
//! let mut operations = Vec::new();
//! for (client, read, written) in [(0, "x", "y"), (1, "y", "x")] {
//!     builder.read(read, None)?;
//!     builder.write(written, "1")?;
//!     let action = builder.transaction(false);
//!     operations.push(Operation { client, node: 0, key: 0, invoked: 1, completed: Some(2), status: Status::Ok, action });
//! }
//! let history = builder.finish(String::new(), vec!["a".into(), "b".into()], operations, true);
//! assert_eq!(check(&history, "snapshot-isolation".parse()?, 1_000)?.outcome, Outcome::Valid);
//! let verdict = check(&history, "serializable".parse()?, 1_000)?;
//! assert_eq!(verdict.violations[0].finding.anomaly().name, "G2-item");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod bank;
pub(crate) mod builder;
mod causal_past;
mod commit_order;
mod convert;
mod deletes;
mod dependencies;
pub(crate) mod details;
mod explanation;
mod final_reads;
mod finding;
mod graph;
pub(crate) mod history;
mod index;
mod interfaces;
pub(crate) mod level;
mod object;
mod orders;
mod repeats;
mod search;
mod stages;
mod store_tasks;
mod undeclared;
pub(crate) mod version_4;
mod witness;

pub use builder::{Builder, KeyTypeConflict};
pub use convert::{MISMATCHED, from_calls};
pub use convert::{NotTransactions, check_registers};
pub use explanation::label_in_proof;
pub use finding::{Dependency, Edge, TransactionFinding};
pub use history::{Tables, Transaction, TransactionHistory};
pub use index::RepeatedWrite;
pub use interfaces::Interface;
pub use level::Level;
pub use repeats::check_with_repeats;

use crate::{invariant::Outcome, verdict::Checkable};
use stages::Checker;

/// The verdict on a history of transactions.
pub type TransactionVerdict = crate::verdict::Verdict<Transaction>;

/// What a verdict has besides its violations.
#[derive(Clone, Debug, PartialEq)]
pub struct Figures {
    /// The level that the verdict is about.
    pub level: Level,
    /// After [`check_all`]: the outcome of every level.
    pub levels: Vec<(Level, Outcome)>,
    /// After [`check_all`]: the verdicts on the weakest levels that are violated, unless this verdict is one.
    pub failures: Vec<TransactionVerdict>,
    /// What was checked, if not the level's anomalies.
    decided_by: Option<&'static str>,
}

impl Default for Figures {
    fn default() -> Self {
        Self {
            level: Level::READ_UNCOMMITTED,
            levels: Vec::new(),
            failures: Vec::new(),
            decided_by: None,
        }
    }
}

impl Checkable for Transaction {
    type Finding = TransactionFinding;
    type Figures = Figures;
}

/// Checks a history for one level. The search for a version order takes at most `max_steps`, some nanoseconds each.
///
/// # Errors
///
/// When a value is written twice to a key.
pub fn check(
    history: &TransactionHistory,
    level: Level,
    max_steps: u64,
) -> Result<TransactionVerdict, RepeatedWrite> {
    if history.tables.is_bank {
        return Ok(stages::check_bank(history, level));
    }
    let mut checker = Checker::of(history, max_steps)?;
    checker.index.is_mixed = level == Level::STRICT_SERIALIZABLE && interfaces::are_named(history);
    Ok(checker.check(level))
}

/// Checks a history for every level. The verdict is that of the weakest, and its [`Figures`] have all outcomes. A bank
/// history is checked for snapshot isolation alone.
///
/// # Errors
///
/// As [`check`].
pub fn check_all(
    history: &TransactionHistory,
    max_steps: u64,
) -> Result<TransactionVerdict, RepeatedWrite> {
    if history.tables.is_bank {
        return check(history, Level::SNAPSHOT_ISOLATION, max_steps);
    }
    let checker = Checker::of(history, max_steps)?;
    let mut verdict = checker.check(Level::READ_UNCOMMITTED);
    let is_strict = verdict.outcome != Outcome::Violated
        && history.tables.has_real_time
        && checker.check(Level::STRICT_SERIALIZABLE).outcome == Outcome::Valid;
    let Figures {
        levels, failures, ..
    } = &mut verdict.figures;
    for &level in Level::ALL {
        let is_implied = |failure: &TransactionVerdict| level.implies(failure.figures.level);
        let outcome = if is_strict {
            Outcome::Valid
        } else if verdict.outcome == Outcome::Violated || failures.iter().any(is_implied) {
            Outcome::Violated
        } else {
            let own = checker.check(level);
            let outcome = own.outcome;
            failures.extend((outcome == Outcome::Violated).then_some(own));
            outcome
        };
        // A search that runs out of steps may succeed with more order.
        for (_, weaker) in levels
            .iter_mut()
            .filter(|(weaker, _)| outcome == Outcome::Valid && level.implies(*weaker))
        {
            *weaker = Outcome::Valid;
        }
        levels.push((level, outcome));
    }
    Ok(verdict)
}
