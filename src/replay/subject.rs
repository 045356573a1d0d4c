//! The store or the program on which `replay` and `keep` run a saved plan.

use sibcheck_base::temporary::Temporary;
use sibcheck_campaign::kept::{KeptPlan, MAX_MEASURING_TIME, Reliability};
use sibcheck_driver::program_under_test::ProgramUnderTest;
use sibcheck_engine::pool::processors;
use sibcheck_results::exit::Failure;
use sibcheck_simulator::{nodes::StoreUnderTest, plans::PlanError};

use crate::{
    observer::Observer,
    subjects::{program::SelectedProgram, replayer::Replayer},
};

/// What a saved plan runs on.
pub(super) enum SavedSubject {
    Store(StoreUnderTest),
    Program(Box<ProgramUnderTest>),
}

impl SavedSubject {
    /// The store that a plan names, or else the given program, to which the plan is then adapted. The command in a plan's
    /// origin is never started. The nodes get a folder of this name.
    pub(super) fn of(
        kept: &mut KeptPlan,
        replayer: Option<&Replayer>,
        folder: &str,
        observer: &dyn Observer,
    ) -> Result<Self, Failure> {
        let plan = &kept.plan;
        if plan.setup.test.is_some() {
            return Err(Failure::usage(
                "this plan was made for the nodes of a Rust test: run it with Check::replay, or keep it with SIBCHECK_KEEP=1",
            ));
        }
        match (plan.store, &plan.program, replayer) {
            (Some(store), dialect, _) if dialect.is_none() || store.dialect().is_some() => {
                Ok(Self::Store(StoreUnderTest::for_replay(store, plan)))
            }
            (_, Some(_), Some(replayer)) => {
                let program =
                    replayer.subject_for(kept, observer, |program| program.folder.push(folder))?;
                Ok(Self::Program(Box::new(program)))
            }
            (_, Some(dialect), None) => Err(Failure::usage(format!(
                "this plan was made for a program that speaks {dialect}: name it with --bin or --program, or add the plan's folder to the --programs file"
            ))),
            (_, None, _) => Err(Failure::usage(PlanError::Subject.to_string())),
        }
    }
}

/// Measures how reliably a kept plan fails.
pub(crate) fn measure(
    mut kept: KeptPlan,
    program: Option<&SelectedProgram>,
    observer: &dyn Observer,
) -> Result<Reliability, Failure> {
    if kept.plan.store.is_none() && kept.plan.program.is_some() && program.is_none() {
        return Err(Failure::usage(
            "to see how reliably it fails, add --bin COMMAND",
        ));
    }
    let _task = observer.begin_task("replaying the case, to see how reliably it fails");
    observer.expect_end(MAX_MEASURING_TIME);
    let folder = Temporary::new("keep").map_err(|error| Failure::machine(error.to_string()))?;
    let replayer = program
        .map(|program| Replayer::new(program.profile.clone(), folder.path()))
        .transpose()?;
    match SavedSubject::of(&mut kept, replayer.as_ref(), "nodes", observer)? {
        SavedSubject::Store(store) => kept.reliability(&store, processors()),
        SavedSubject::Program(program) => kept.reliability(&*program, processors()),
    }
    .map_err(Failure::from)
}
