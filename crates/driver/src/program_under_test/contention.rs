//! Slows down the clients of a program without timers, if they get in each other's way.

use sibcheck_campaign::Subject as _;
use sibcheck_checkers::history::Status;
use sibcheck_simulator::{
    plans::{SeededChoices, Shape, Time, generate},
    simulation::Nanos,
};

use super::{ProgramUnderTest, Purpose, experiments::TIME_LIMIT};

/// If more writes of a run than this get no response although there are no faults, clients contend with each other.
const MAX_UNANSWERED: usize = 2;

/// The interval between the operations of such clients: about their response timeout.
const CONTENDED_INTERVAL: Nanos = Nanos::from_millis(40);

/// Makes a run without faults, and gives the bounds a period if its clients contend. If the program fails, the first counted
/// run will report why.
pub fn pace_clients(subject: &ProgramUnderTest, shape: &mut Shape) {
    // The clients of Maelstrom's workloads wait for seconds.
    if shape.time == Time::Real
        || subject.dialect().is_maelstrom_workload()
        || shape.period.is_some()
        || !subject.dialect().has_shared_state()
    {
        return;
    }
    let calm = Shape {
        faults: Vec::new(),
        ..shape.clone()
    };
    let plan = generate(&calm, &mut SeededChoices::new(0), String::new());
    let program = &subject.program;
    let attempt = || subject.attempt(&plan, Purpose::Shrink, 0, &subject.known());
    let Ok((observed, _)) = program
        .interrupt
        .within(program.startup_timeout + TIME_LIMIT, attempt)
    else {
        return;
    };
    let planned = observed.run.operations().take(observed.run.record.planned);
    let unanswered = planned
        .filter(|operation| operation.status == Status::Info)
        .count();
    if observed.breach.is_none() && unanswered > MAX_UNANSWERED {
        shape.period = Some(CONTENDED_INTERVAL);
    }
}
