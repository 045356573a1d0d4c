//! Tests that the library can check a program as the command line does.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, clippy::panic, reason = "a panic fails the test")]

use std::{path::PathBuf, time::Duration};

use sibcheck::{
    testing::{Check, Level, ProblemKind},
    workloads::Dialect,
};
use sibcheck_base::interrupt::Interrupt;
use sibcheck_campaign::{
    Campaign, CampaignState, FirstFailure, WantedFaults, fault_levels, reproduce_and_shrink,
};
use sibcheck_checkers::Outcome;
use sibcheck_driver::{driver::Program, program_under_test::ProgramUnderTest};
use sibcheck_simulator::{plans::Shape, simulation::FaultName};

use crate::support::{self, have, runs::until_failure, search::quick_or_full};

const CORRECT: &str = "vc_store.py";
const LOSSY: &str = "vc_store_lossy.py";

fn subject(node: &str, jobs: usize) -> ProgramUnderTest {
    let folder = env!("CARGO_MANIFEST_DIR");
    let argv = support::python(&format!("{folder}/examples/nodes/python/{node}"), &[]);
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR"));
    let folder = folder.join(format!("library-{node}-{jobs}"));
    ProgramUnderTest::new(Program::new(argv, Dialect::Vc, folder))
}

fn campaign(subject: &ProgramUnderTest, jobs: usize) -> (Campaign, Option<FirstFailure>) {
    let shape = Shape::of_program(Dialect::Vc, 1);
    let wanted = WantedFaults::Named(vec![FaultName::Pause]);
    let levels = fault_levels(&wanted, &shape.faults, true);
    until_failure(subject, CampaignState::new(shape, levels, 1), 7, jobs)
}

#[test]
fn the_number_of_runs_at_once_changes_nothing() {
    if !have("python3") {
        return;
    }
    for node in [CORRECT, LOSSY] {
        let summary_with = |jobs| {
            let subject = subject(node, jobs);
            let (campaign, found) = campaign(&subject, jobs);
            let state = campaign.state();
            let found = found.map(|found| {
                (
                    found.seed,
                    found.plan,
                    sibcheck_simulator::trace::text(&found.observed.trace),
                )
            });
            let statistics = (subject.delivered(), subject.tolerated(), subject.leaks());
            let folder = format!("library-{node}-{jobs}");
            let text = format!(
                "{:?} {:?} {found:?} {statistics:?}",
                state.tally, state.levels
            );
            // The runs differ only in the nodes' folders.
            (state.tally.runs(Outcome::Valid), text.replace(&folder, ""))
        };
        let alone = summary_with(1);
        assert_eq!(alone, summary_with(3), "{node}");
        assert!(alone.0 == if node == CORRECT { 21 } else { alone.0 });
    }
}

#[test]
fn what_is_found_is_looked_for_again_and_made_smaller() {
    if !have("python3") {
        return;
    }
    let subject = subject(LOSSY, 0);
    let (campaign, found) = campaign(&subject, 2);
    let first = found.unwrap();
    assert!(campaign.state().levels.iter().any(|level| level.failed));
    assert!(
        first.command.contains(&format!(" --seed {} ", first.seed)),
        "{}",
        first.command
    );
    let mut tries = 0;
    let again = reproduce_and_shrink(
        1,
        &subject,
        &first,
        Some(Duration::from_mins(2)),
        &Interrupt::default(),
        &mut |tried, _| tries = tried,
    );
    let (plan, observed) = again.smallest.unwrap();
    assert!(plan.operations() <= 4, "{:?}", plan.clients);
    assert_eq!(observed.run.history.verdict().outcome, Outcome::Violated);
    assert_eq!(again.repeats, None, "it fails alike each time");
    assert!(tries > 0 && again.tries > 0);
}

#[test]
fn a_program_is_held_to_an_isolation_level_and_may_fail() {
    let node = [env!("CARGO_BIN_EXE_sibcheck"), "node", "--store", "raft"];
    let dialect: Dialect = "store-2pc-snapshots".parse().unwrap();
    // Snapshots allow write skew without any fault.
    let quick = Check::new().runs(3).faults([]).leave_out("all");
    let check = quick_or_full(quick, Check::new().runs(8));
    let with_faults = Check::new().runs(1).operations(40).leave_out("all");
    quick_or_full(&with_faults, &check)
        .program(node, dialect.clone())
        .unwrap();
    let problem = check
        .isolation(Level::STRICT_SERIALIZABLE)
        .program(node, dialect.clone())
        .unwrap_err();
    let again = Check::new()
        .replay(problem.plan().unwrap())
        .program(node, dialect)
        .unwrap_err();
    assert_eq!(again.kind(), ProblemKind::Violation);
    assert_eq!(
        Check::new()
            .program(["false"], Dialect::Vc)
            .unwrap_err()
            .kind(),
        ProblemKind::NodeFailure
    );
}
