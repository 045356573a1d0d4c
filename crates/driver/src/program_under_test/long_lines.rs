//! Excuses a node that stops at a line which the program need not read.

use sibcheck_campaign::{Breach, CheckedRun};
use sibcheck_simulator::{plans::Plan, runner::LoadLimit, scenario::backlog::LARGE_VALUES};

use crate::driver::External;

/// Marks a run with a budget if such a stop explains all that went wrong in it.
pub(super) fn note_unread_line(
    plan: &Plan,
    nodes: &External,
    breach: Option<&Breach>,
    run: &mut CheckedRun,
) {
    if plan.budget.is_none() || !nodes.may_have_stopped_at_long_line() {
        return;
    }
    let has_stopped = match breach {
        Some(Breach::Log(_)) => false,
        Some(_) => true,
        None => !run.has_complete_final_reads(),
    };
    // A node that has stopped passes nothing on, so the others may lag.
    let violations = run.history.violations();
    let only_lags = violations
        .iter()
        .all(|violation| violation.invariant.needs_convergence());
    if has_stopped && only_lags && !has_accepted_largest_value(plan, run) {
        run.record.load_limit = Some(LoadLimit::UnreadLine);
    }
}

/// Whether a large value was written, and the largest was acknowledged. The program then has to cope with it everywhere.
fn has_accepted_largest_value(plan: &Plan, run: &CheckedRun) -> bool {
    let writes = run.writes(plan);
    let largest = writes
        .map(|write| (write.text_bytes, write.is_acknowledged))
        .max();
    largest.is_some_and(|(bytes, is_acknowledged)| bytes >= LARGE_VALUES[0] && is_acknowledged)
}
