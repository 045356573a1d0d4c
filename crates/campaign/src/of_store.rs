//! A built-in store as the subject of a campaign.

use sibcheck_built_in::{AnyRecordedRun, explore, run_store};
use sibcheck_simulator::trace::TraceEvent;
use sibcheck_simulator::{
    nodes::StoreUnderTest,
    plans::{Plan, Shape},
    runner::Behaviours,
    workloads::{Collections, Registers, Siblings},
};

use super::{
    CheckedRun, ObservedRun, Planner, Purpose, RunError, Subject, SubjectCapabilities, check_run,
};

/// Runs a plan on a store and checks the history. The trace is empty unless `traced`.
fn run_and_check(
    store: StoreUnderTest,
    plan: &Plan,
    traced: bool,
) -> Result<(CheckedRun, Vec<TraceEvent>), RunError> {
    let (recorded, trace) = run_store(store, plan, traced);
    Ok((check(plan, recorded)?, trace))
}

fn check(plan: &Plan, recorded: AnyRecordedRun) -> Result<CheckedRun, RunError> {
    match recorded {
        AnyRecordedRun::Siblings(recorded) => check_run::<Siblings>(plan, recorded),
        AnyRecordedRun::Registers(recorded) => check_run::<Registers>(plan, recorded),
        AnyRecordedRun::Transactions(recorded) => check_run::<Collections>(plan, recorded),
    }
}

impl Planner for StoreUnderTest {
    fn command_of_run(&self, seed: u64, shape: &Shape) -> String {
        format!(
            "sibcheck check --store {} --seed {seed} --runs 1{}",
            self.store,
            shape.flags()
        )
    }
}

impl Subject for StoreUnderTest {
    type Facts = ();

    fn name(&self) -> String {
        self.store.to_string()
    }

    fn capabilities(&self) -> SubjectCapabilities {
        SubjectCapabilities {
            built_in: Some(self.store),
            ..SubjectCapabilities::IN_PROCESS
        }
    }

    fn known(&self) {}

    fn learn(&self, (): ()) {}

    fn attempt(
        &self,
        plan: &Plan,
        purpose: Purpose,
        _number: u64,
        (): &(),
    ) -> Result<(ObservedRun, ()), RunError> {
        let run = || Ok(run_and_check(*self, plan, false)?.0);
        let observed = ObservedRun::in_process(purpose, run, || run_and_check(*self, plan, true))?;
        Ok((observed, ()))
    }

    fn explore(
        &self,
        plan: &Plan,
        _number: u64,
        (): &(),
    ) -> Result<(ObservedRun, (), Behaviours), RunError> {
        let (recorded, behaviours) = explore(*self, plan);
        let traced = || run_and_check(*self, plan, true);
        let observed = ObservedRun::in_process(Purpose::Search, || check(plan, recorded), traced)?;
        Ok((observed, (), behaviours))
    }
}
