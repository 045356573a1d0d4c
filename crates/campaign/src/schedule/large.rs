//! Chooses the sizes of the backlogs and of the large values.

use sibcheck_simulator::{
    plans::Plan,
    scenario::backlog::{self, Absence, Backlog, LARGE_VALUES},
};

use super::source_input::SourceInput;

/// The names of the two sources.
pub(crate) const BACKLOGS: &str = "backlogs";
pub(crate) const VALUES: &str = "large values";

/// The writes of a backlog in a check, and the most in an open search.
const FIRST_SIZE: u32 = 2_560;
const MAX_SIZE: u32 = 100_000;

/// The number of sizes from the first to the largest, each twice the one before.
const SIZES: u64 = 7;

/// The backlogs of the first pass: one without restarts, and one with.
pub(super) const FIRST_BACKLOGS: u64 = 2;

/// In this process, all runs count the same. There, a backlog stands for so many calls of its source.
const CALLS_PER_BACKLOG: u64 = 2_000;

/// The backlog of a call. Those of an open search double in size, and begin again after the largest.
pub(super) fn backlog(input: &SourceInput<'_>) -> Vec<Plan> {
    let absences = Absence::all(input.bounds);
    let later = match input.number.checked_sub(FIRST_BACKLOGS) {
        None if input.number >= absences.len() as u64 => return Vec::new(),
        None => 0,
        Some(_) if input.capabilities.is_program => input.number + 1 - FIRST_BACKLOGS,
        Some(_) if input.number.is_multiple_of(CALLS_PER_BACKLOG) => {
            input.number / CALLS_PER_BACKLOG
        }
        Some(_) => return Vec::new(),
    };
    let turn = if later == 0 { input.number } else { later + 1 };
    let absence = absences[usize::try_from(turn % absences.len() as u64).unwrap_or(0)];
    let backlog = Backlog {
        absence,
        size: size(input, later),
        max_down: input.capabilities.max_down,
        uses_services: input.features.uses_services,
    };
    input.directed(|bounds, seed| backlog::backlog(bounds, backlog, seed))
}

/// The writes of the backlog of a call. `later` counts those after the first pass from 1.
fn size(input: &SourceInput<'_>, later: u64) -> u32 {
    let bounds = input.bounds;
    let is_open = !input.request.policy.plans_runs;
    let are_servers = input.capabilities.has_long_runs();
    let has_quorums = bounds.may_need_quorum() && bounds.nodes > 1 && !bounds.has_leader();
    match input.number {
        // Servers keep thousands of entries for their followers, and get few runs.
        0 if is_open && are_servers => 2 * FIRST_SIZE,
        // A write to a server or a quorum makes several records, so fewer writes reach a snapshot, and each costs more.
        1 if are_servers || has_quorums => FIRST_SIZE / 2,
        _ if is_open => (FIRST_SIZE << (later % SIZES)).min(MAX_SIZE),
        _ => FIRST_SIZE,
    }
}

/// The plan with all large values, and then one with the smallest alone if the program has stopped at any of them.
pub(super) fn large_values(input: &SourceInput<'_>) -> Vec<Plan> {
    let lengths = match input.number {
        0 => &LARGE_VALUES[..],
        1 if input.volume.value_limit.is_some()
            && input.volume.value_bytes < LARGE_VALUES[0] as u64 =>
        {
            &LARGE_VALUES[..1]
        }
        _ => return Vec::new(),
    };
    input.directed(|bounds, seed| {
        backlog::large_values(bounds, input.capabilities.max_down, lengths, seed)
    })
}
