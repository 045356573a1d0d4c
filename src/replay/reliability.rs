//! Measures how reliably a kept plan fails.

use sibcheck_base::temporary::Temporary;
use sibcheck_campaign::kept::{KeptPlan, MAX_MEASURING_TIME, Reliability};
use sibcheck_engine::pool::processors;
use sibcheck_results::exit::Failure;
use sibcheck_simulator::nodes::StoreUnderTest;

use crate::{
    observer::Observer,
    subjects::{program::SelectedProgram, replayer::Replayer},
};

/// Replays a plan on its store or on the program. The command in a plan's origin is never started.
pub(crate) fn measure(
    mut kept: KeptPlan,
    program: Option<&SelectedProgram>,
    observer: &dyn Observer,
) -> Result<Reliability, Failure> {
    let _task = observer.begin_task("replaying the case, to see how reliably it fails");
    observer.expect_end(MAX_MEASURING_TIME);
    let reliability = match (kept.plan.store, program) {
        _ if kept.plan.setup.test.is_some() => {
            return Err(Failure::usage(
                "it is for a Rust test, which keeps it under SIBCHECK_KEEP=1",
            ));
        }
        (Some(store), _) => {
            kept.reliability(&StoreUnderTest::for_replay(store, &kept.plan), processors())
        }
        (None, Some(program)) => {
            let folder =
                Temporary::new("keep").map_err(|error| Failure::machine(error.to_string()))?;
            let subject = Replayer::new(program.profile.clone(), folder.path())?.subject_for(
                &mut kept,
                observer,
                |_| {},
            )?;
            kept.reliability(&subject, processors())
        }
        (None, None) => {
            return Err(Failure::usage(
                "to see how reliably it fails, add --bin COMMAND",
            ));
        }
    };
    reliability.map_err(|error| Failure::machine(error.to_string()))
}
