//! A cluster of a user's own nodes as the subject of a campaign.

use sibcheck_campaign::{
    ObservedRun, Planner, Purpose, RunError, Subject, SubjectCapabilities, check_run,
};
use sibcheck_simulator::{
    nodes::{InProcess, Serves},
    plans::{Plan, Setup, Shape},
    runner,
    workloads::Workload,
};
use sibcheck_stores::Store;

use sibcheck_engine::rust_test::SEED;

/// The nodes of a Rust test.
#[derive(Clone, Debug)]
pub(crate) struct TestCluster {
    /// A built-in store of the same kind, from which plans get their usual size and faults.
    like: Store,
    test: String,
    run: fn(Store, &Plan, Purpose) -> Result<ObservedRun, RunError>,
}

impl TestCluster {
    /// Nodes of this type, which serve the clients of a workload in the test with this name.
    pub(crate) fn new<W: Workload, N: Serves<W>>(like: Store, test: String) -> Self {
        Self {
            like,
            test,
            run: run::<W, N>,
        }
    }
}

fn run<W: Workload, N: Serves<W>>(
    like: Store,
    plan: &Plan,
    purpose: Purpose,
) -> Result<ObservedRun, RunError> {
    let nodes = || InProcess::<W, N>::of_store(like, plan);
    let run = || check_run::<W>(plan, runner::drive(plan, &mut nodes()));
    ObservedRun::in_process(purpose, run, || {
        let (recorded, trace) = runner::drive_traced(plan, &mut nodes());
        Ok((check_run::<W>(plan, recorded)?, trace))
    })
}

impl Planner for TestCluster {
    fn command_of_run(&self, seed: u64, _: &Shape) -> String {
        format!("{SEED}={seed} cargo test {}", self.test)
    }
}

impl Subject for TestCluster {
    type Facts = ();

    fn name(&self) -> String {
        self.test.clone()
    }

    fn capabilities(&self) -> SubjectCapabilities {
        SubjectCapabilities::IN_PROCESS
    }

    fn setup(&self, _: &Plan) -> Setup {
        Setup {
            test: Some(self.test.clone()),
            ..Setup::default()
        }
    }

    fn known(&self) {}

    fn learn(&self, (): ()) {}

    fn attempt(
        &self,
        plan: &Plan,
        purpose: Purpose,
        _: u64,
        (): &(),
    ) -> Result<(ObservedRun, ()), RunError> {
        Ok(((self.run)(self.like, plan, purpose)?, ()))
    }
}
