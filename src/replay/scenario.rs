//! Replays scenarios. Unlike a plan, a scenario does not say what it is run on.

use std::path::Path;

use sibcheck_base::outside;
use sibcheck_campaign::kept::KeptRun;
use sibcheck_results::exit::Failure;
use sibcheck_simulator::{plans::Shape, scenario::Scenario, simulation::FaultKind};

use crate::{
    observer::Observer,
    subjects::{replayer::Replayer, scenario::read_in_process},
};

/// What scenarios are run on, unless it is a program.
#[derive(Clone, Debug, Default)]
pub(crate) struct ScenarioSubject {
    /// The bounds of a built-in store.
    pub(crate) store: Option<Shape>,
    /// The seed of the nodes' randomness.
    pub(crate) seed: u64,
}

impl ScenarioSubject {
    /// Reads a scenario for its store, or else for a program.
    pub(super) fn read(
        &self,
        path: &Path,
        program: Option<&Replayer>,
        observer: &dyn Observer,
    ) -> Result<Scenario, Failure> {
        match (&self.store, program) {
            (Some(shape), _) => read_in_process(path, shape, self.seed, observer),
            (None, Some(program)) => program.read_scenario(path, self.seed, observer),
            (None, None) => Err(Failure::usage(format!(
                "{}: a scenario needs something to run on: give --bin COMMAND or --store NAME",
                outside::path(path)
            ))),
        }
    }
}

/// Which fault of a scenario has not happened in its run, and why. `lines` has the line of each.
pub(super) fn unused_fault(run: &KeptRun, lines: &[usize]) -> Option<String> {
    let position = run.observed.run.unused_fault(&run.plan)?;
    let line = lines.get(position)?;
    let why = match &run.plan.faults[position] {
        fault if matches!(fault.what, FaultKind::Message(_)) => {
            "no such message was sent between nodes; check its type, or add a step that waits for it"
        }
        fault if fault.what.name().is_internal() => {
            "the node did not get that far, or does not offer it"
        }
        fault if fault.hits_leader() => {
            "no node was leading, or more would have been down than --max-down allows"
        }
        _ => "more nodes would have been down than --max-down allows, or the node was not running",
    };
    Some(format!("not tested: line {line} had no effect: {why}"))
}
