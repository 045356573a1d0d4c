//! Chooses the size of a program's runs: the longer it takes to start, the larger they are.
//!
//! A Python program starts in about the time of some hundred operations, and a JVM takes longer. Small runs
//! would spend most of their time on starting. A larger run is equivalent to many small ones side by side:
//! its clients and keys are in groups ([`Shape::groups`]) of the usual size, and what happens in a group does
//! not depend on the number of groups.
//!
//! If requests go unanswered without faults, clients contend with each other: then runs keep the usual number of
//! clients, which send requests at a lower rate if even that is too many.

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

use super::{ProgramUnderTest, Purpose, may_follow_leader};

/// The possible numbers of groups in a run, each with the usual number of operations, clients and keys.
const GROUPS: [u32; 4] = [1, 3, 10, 30];

/// If a nearly empty run takes longer than this, larger ones are not tried.
const MAX_START_TIME: Duration = Duration::from_secs(3);

/// The minimum time that is assumed for the operations of a group. It is the difference of two measurements, which on a
/// busy machine may be anything.
const MIN_GROUP_TIME: Duration = Duration::from_millis(20);

/// If more operations of a group than this get no response although there are no faults, clients contend with each
/// other.
const MAX_UNANSWERED: usize = 2;

/// The interval between the operations of such clients: about their response timeout.
const CONTENDED_INTERVAL: Nanos = Nanos::from_millis(40);

/// The maximum size of a run that cannot be divided into groups, as a multiple of the usual number of operations.
const MAX_UNGROUPED_SCALE: u32 = 3;

/// The number of groups for a program with these times for starting and for the operations of one group: as
/// many as take at most twice as long as the start.
fn groups(start: Duration, group: Duration) -> u32 {
    let affordable = 2 * start.as_nanos() / group.max(MIN_GROUP_TIME).as_nanos();
    let fits = |groups: &&u32| u128::from(**groups) <= affordable;
    let largest = GROUPS.iter().rev().find(fits);
    largest.copied().unwrap_or(GROUPS[0])
}

/// Sets the size of runs according to the program's start time. If the program cannot be started, the size
/// stays the usual one, and the first run will report why.
pub fn size_runs(subject: &ProgramUnderTest, shape: &mut Shape) {
    if !subject.dialect().has_shared_state() {
        // Such a request costs next to nothing beside a start.
        return scale_ungrouped(shape, MAX_UNGROUPED_SCALE);
    }
    let Some((start, ..)) =
        measure_run(subject, shape, 1).filter(|(took, ..)| *took <= MAX_START_TIME)
    else {
        return;
    };
    let usual_run = || measure_run(subject, shape, Shape::OPERATIONS);
    let measured = if shape.time == Time::Lockstep {
        usual_run()
    } else {
        // Only the time matters, and a run that takes this long is not made larger.
        let limit = MAX_START_TIME.max(start * 2);
        let measured = subject.program.interrupt.within(limit, usual_run);
        measured.or(Some((limit, 0, 0)))
    };
    let Some((usual, succeeded, unanswered)) = measured else {
        return;
    };
    let may_contend = shape.time == Time::Lockstep && shape.period.is_none();
    if unanswered > MAX_UNANSWERED && may_contend {
        shape.period = Some(CONTENDED_INTERVAL);
        shape.operations = MAX_UNGROUPED_SCALE * Shape::OPERATIONS;
        return;
    }
    // Refused requests are faster than successful ones, so the measurement is not representative.
    let groups = if succeeded * 2 < Shape::OPERATIONS as usize {
        GROUPS[0]
    } else {
        groups(start, usual.saturating_sub(start))
    };
    // Elections make the times vary by more than the operations take, so a large estimate is most likely noise.
    let groups = if shape.has_leader() {
        groups.min(GROUPS[1])
    } else if may_contend {
        // Without timers a group is cheap, so the machine's load must not decide against it.
        groups.max(GROUPS[1])
    } else {
        groups
    };
    let has_keys = with_words!(subject.dialect().words(), W, schema => {
        <<W as Workload>::Words as Schema<_>>::has_keys(schema)
    });
    if !has_keys {
        // All clients use one object, and each response may hold all that was sent.
        return scale_ungrouped(shape, groups.min(MAX_UNGROUPED_SCALE));
    }
    let larger = Shape {
        groups,
        operations: groups * Shape::OPERATIONS,
        clients: groups * Shape::CLIENTS,
        keys: groups * Shape::KEYS,
        ..shape.clone()
    };
    if groups > 1
        && shape.nodes > 1
        && !shape.has_leader()
        && may_follow_leader(subject.dialect())
        && starves(subject, &larger)
    {
        shape.operations = MAX_UNGROUPED_SCALE * Shape::OPERATIONS;
    } else {
        *shape = larger;
    }
}

/// Gives runs a multiple of the usual operations and clients.
const fn scale_ungrouped(shape: &mut Shape, scale: u32) {
    shape.operations = scale * Shape::OPERATIONS;
    shape.clients = scale * Shape::CLIENTS;
}

/// Whether most requests fail without any fault if there are this many clients.
fn starves(subject: &ProgramUnderTest, shape: &Shape) -> bool {
    let operations = 2 * shape.clients;
    measure_run(subject, shape, operations)
        .is_none_or(|(_, succeeded, _)| 2 * succeeded < operations as usize)
}

/// Measures a run with this many operations and no faults. Returns how long it took, how many of the planned
/// operations succeeded, and of how many writes the outcome is unknown; `None` if the program fails. The run is not
/// counted.
fn measure_run(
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
    let count_of = |status| {
        let planned = observed.judged.operations();
        let planned = planned.take(observed.judged.run.planned);
        planned
            .filter(|operation| operation.status == status)
            .count()
    };
    let (succeeded, unanswered) = (count_of(Status::Ok), count_of(Status::Info));
    observed
        .failure
        .is_none()
        .then(|| (watch.elapsed(), succeeded, unanswered))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn run_size_grows_with_start_time() {
        let groups_of =
            |start, group| groups(Duration::from_millis(start), Duration::from_millis(group));
        assert_eq!(groups_of(0, 0), 1);
        assert_eq!(groups_of(100, 80), 1);
        assert_eq!(groups_of(100, 60), 3);
        assert_eq!(groups_of(100, 20), 10);
        assert_eq!(groups_of(100, 0), 10);
        assert_eq!(groups_of(1_000, 50), 30);
        assert_eq!(groups_of(1_000, 1_100), 1);
    }
}
