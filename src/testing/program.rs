//! Checks of programs from a Rust test.

use std::sync::atomic::{AtomicU64, Ordering};

use sibcheck_campaign::{CampaignOn, Tally, WantedFaults, fault_levels};
use sibcheck_programs::{
    driver::Program,
    program_under_test::{ProgramUnderTest, settle_time},
};
use sibcheck_simulator::plans::Shape;

use super::{Check, Dialect, Problem};

/// The usual number of runs of a program under each kind of fault.
const USUAL_RUNS_OF_PROGRAMS: u64 = 10;

/// The number of the next program: several tests run side by side, each with a folder of its own.
static NEXT: AtomicU64 = AtomicU64::new(0);

impl Check {
    /// Checks a program that speaks Maelstrom's protocol on stdin and stdout, first without faults, then with more
    /// and more of them.
    ///
    /// # Errors
    ///
    /// When the claim is violated, a node fails, or too little happened to tell.
    pub fn program(
        &self,
        command_line: impl IntoIterator<Item = impl Into<String>>,
        dialect: Dialect,
    ) -> Result<Tally, Problem> {
        let argv = command_line.into_iter().map(Into::into).collect();
        let own = (std::process::id(), NEXT.fetch_add(1, Ordering::Relaxed));
        let folder = std::env::temp_dir().join(format!("sibcheck-{}-{}", own.0, own.1));
        let mut program = Program::new(argv, dialect.clone(), folder);
        let shape = Shape::of_program(dialect, self.nodes.unwrap_or(1));
        let mut shape = self.within(shape);
        let wanted = match &self.faults {
            Some(faults) => WantedFaults::Named(faults.clone()),
            None => WantedFaults::Usual,
        };
        shape.faults = wanted.of(&shape.faults);
        settle_time(&mut program, None, &mut shape).map_err(Problem::unknown)?;
        let rungs = fault_levels(&wanted, &shape.faults, false);
        let subject = ProgramUnderTest::new(program);
        self.campaign(
            CampaignOn::new(&subject, shape, rungs, 1),
            USUAL_RUNS_OF_PROGRAMS,
        )
    }
}
