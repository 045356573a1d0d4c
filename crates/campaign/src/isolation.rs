//! Runs of transactions for which no isolation level is declared.
//!
//! Such a run is checked for all levels, and fails if it violates any. Its plan then gets the weakest level that it violates, so
//! that shrinking cannot trade the anomaly for a milder one. Above read uncommitted, that level is only assumed.

use std::sync::Arc;

use sibcheck_checkers::{
    CheckedHistory,
    registers::Budget,
    transactions::{Level, Transaction, check_all},
};
use sibcheck_simulator::plans::Plan;

use super::{CheckedRun, ObservedRun, checked_run::check_history};

impl CheckedRun {
    /// Makes the weakest violated isolation level its verdict, if all levels were checked.
    pub fn demand_all_levels(&mut self) {
        if let Some(CheckedHistory { history, verdict }) = self.history.of::<Transaction>()
            && let Some(verdict) = verdict.at_weakest_violated_level()
        {
            let history = Arc::clone(history);
            self.history = Arc::new(CheckedHistory { history, verdict });
        }
    }
}

/// Gives a failing plan the weakest level at which its run fails, and checks the run for that level. Returns whether the level is
/// above read uncommitted.
pub(crate) fn narrow(plan: &mut Plan, observed: &mut ObservedRun) -> bool {
    let Some(checked) = observed.run.history.of::<Transaction>() else {
        return false;
    };
    let mut history = (*checked.history).clone();
    let all = check_all(&history, Budget::default().steps).ok();
    let level = match all.and_then(|all| all.at_weakest_violated_level()) {
        Some(violated) if observed.breach.is_none() => violated.figures.level,
        _ => Level::READ_UNCOMMITTED,
    };
    plan.set_isolation(level);
    history.tables.set_claimed(level);
    if let Ok(run) = check_history(plan, history, observed.run.record.clone()) {
        observed.run = run;
    }
    level != Level::READ_UNCOMMITTED
}
