//! Chooses the size of a program's runs: the longer it takes to start, the larger they are.
//!
//! A Python program starts in about the time of some hundred operations, and a JVM takes longer. Small runs
//! would spend most of their time on starting. A larger run is equivalent to many small ones side by side:
//! its clients and keys are in groups ([`Shape::groups`]) of the usual size, and what happens in a group does
//! not depend on the number of groups.
//!
//! If requests without faults go unanswered, clients are in each other's way: then runs stay small, and clients do
//! things more slowly.

use std::time::Duration;

use sibcheck_base::stopwatch::Stopwatch;
use sibcheck_campaign::Subject;
use sibcheck_checkers_core::history::Status;
use sibcheck_simulator::{
    choices::SeededChoices,
    plans::{Shape, Time, generate},
    simulation::Nanos,
    with_words,
    workloads::{Schema, Workload},
};

use super::{ProgramUnderTest, Purpose};

/// The possible numbers of groups in a run, each with the usual number of operations, clients and keys.
const GROUPS: [u32; 4] = [1, 3, 10, 30];

/// How often a nearly empty run is timed. The first one must load the program from disk.
const STARTS: usize = 2;

/// If a nearly empty run takes longer than this, larger ones are not tried.
const SLOW: Duration = Duration::from_secs(3);

/// The minimum that is assumed for the operations of a group.
const LEAST: Duration = Duration::from_millis(1);

/// If more of the operations of a group than this get no answer although there are no faults, clients are in each
/// other's way.
const MOST_UNANSWERED: usize = 2;

/// The time between the operations of such clients: about as long as they wait for an answer.
const APART: Nanos = Nanos::from_millis(40);

/// How many times the usual number of operations a run has at most if it cannot be divided into groups.
const MOST_OF_ONE_OBJECT: u32 = 3;

/// The number of groups for a program with these times for starting and for the operations of one group: as
/// many as take at most twice as long as the start.
fn groups(start: Duration, group: Duration) -> u32 {
    let worth = 2 * start.as_nanos() / group.max(LEAST).as_nanos();
    let fits = |groups: &&u32| u128::from(**groups) <= worth;
    let most = GROUPS.iter().rev().find(fits);
    most.copied().unwrap_or(GROUPS[0])
}

/// Sets the size of runs according to the program's start time. If the program cannot be started, the size
/// stays the usual one, and the first run will report why.
pub fn size_runs(subject: &ProgramUnderTest, shape: &mut Shape) {
    let mut start: Option<Duration> = None;
    for _ in 0..STARTS {
        let Some((took, ..)) = time(subject, shape, 1) else {
            return;
        };
        start = Some(start.map_or(took, |start| start.min(took)));
    }
    let start = start.unwrap_or_default();
    if start > SLOW {
        return;
    }
    let usual_run = || time(subject, shape, Shape::OPERATIONS);
    let measured = if shape.time == Time::Lockstep {
        usual_run()
    } else {
        // Only the time matters, and a run that takes this long is not made larger.
        let limit = SLOW.max(start * 2);
        let measured = subject.program.interrupt.within(limit, usual_run);
        measured.or(Some((limit, 0, 0)))
    };
    let Some((usual, succeeded, unanswered)) = measured else {
        return;
    };
    if unanswered > MOST_UNANSWERED && shape.time == Time::Lockstep && shape.period.is_none() {
        shape.period = Some(APART);
        return;
    }
    // Requests that are refused take less time than those that runs are about.
    let groups = if succeeded * 2 < Shape::OPERATIONS as usize {
        GROUPS[0]
    } else {
        groups(start, usual.saturating_sub(start))
    };
    let has_keys = with_words!(subject.dialect().words(), W, words => {
        <<W as Workload>::Words as Schema<_>>::has_keys(words)
    });
    if !has_keys {
        // All clients use one object, and each answer may hold all that was sent.
        let times = groups.min(MOST_OF_ONE_OBJECT);
        shape.operations = times * Shape::OPERATIONS;
        shape.clients = times * Shape::CLIENTS;
        return;
    }
    shape.groups = groups;
    shape.operations = groups * Shape::OPERATIONS;
    shape.clients = groups * Shape::CLIENTS;
    shape.keys = groups * Shape::KEYS;
}

/// Measures a run with this many operations and no faults. Returns how long it took, how many of the planned
/// operations succeeded, and of how many writes the outcome is unknown; `None` if the program fails. The run is not
/// counted.
fn time(
    subject: &ProgramUnderTest,
    shape: &Shape,
    operations: u32,
) -> Option<(Duration, usize, usize)> {
    let mut shape = shape.clone();
    shape.operations = operations;
    shape.faults.clear();
    let plan = generate(&shape, &mut SeededChoices::new(0), String::new());
    let watch = Stopwatch::start();
    let done = subject.attempt(&plan, Purpose::Shrink, 0, &subject.known());
    let (observed, _) = done.ok()?;
    let ended = |status| {
        let planned = observed.judged.operations();
        let planned = planned.take(observed.judged.run.planned);
        planned
            .filter(|operation| operation.status == status)
            .count()
    };
    let (succeeded, unanswered) = (ended(Status::Ok), ended(Status::Info));
    observed
        .failure
        .is_none()
        .then(|| (watch.elapsed(), succeeded, unanswered))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_are_as_large_as_a_start_is_worth() {
        let groups_of =
            |start, group| groups(Duration::from_millis(start), Duration::from_millis(group));
        assert_eq!(groups_of(0, 0), 1);
        assert_eq!(groups_of(100, 80), 1);
        assert_eq!(groups_of(100, 60), 3);
        assert_eq!(groups_of(100, 20), 10);
        assert_eq!(groups_of(100, 0), 30);
        assert_eq!(groups_of(1_000, 1_100), 1);
    }
}
