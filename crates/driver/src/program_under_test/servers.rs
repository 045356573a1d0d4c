//! Tells a server that fails from one that cannot run in virtual time.

use sibcheck_campaign::RunError;
use sibcheck_checkers::history::Status;
use sibcheck_simulator::{plans::Plan, simulation::FaultKind};

use super::{ObservedRun, ProgramFacts, ProgramUnderTest, Purpose};
use crate::driver::FailureKind;

fn has_served(observed: &ObservedRun) -> bool {
    observed
        .run
        .operations()
        .any(|operation| operation.status == Status::Ok)
}

impl ProgramUnderTest {
    /// Runs a plan on servers in virtual time. It is an error, and no finding, if they never become idle, or if they fail before
    /// their first response although they work in real time.
    pub(super) fn run_servers(
        &self,
        plan: &Plan,
        purpose: Purpose,
        number: u64,
        stats: &mut ProgramFacts,
    ) -> Result<ObservedRun, RunError> {
        let observed = self.run_once(plan, purpose, number, stats)?;
        let Some(failure) = observed.node_failure() else {
            return Ok(observed);
        };
        // Reordering is on from the start, and stops no server.
        let mut faults = plan.faults.iter().zip(&observed.run.record.faults);
        let had_faults = faults.any(|(fault, record)| {
            fault.what.name().is_internal()
                || fault.what != FaultKind::Reorder && record.began.is_some()
        });
        let needs_real_time = match failure.kind() {
            FailureKind::Restless => true,
            FailureKind::Death | FailureKind::Silence | FailureKind::Mute
                if purpose != Purpose::Shrink && !had_faults && !has_served(&observed) =>
            {
                let mut start = Plan {
                    faults: Vec::new(),
                    ..plan.in_real_time()
                };
                start.clients.iter_mut().for_each(|steps| steps.truncate(1));
                // Its own folder keeps the logs of the first run.
                let real = self.run_once(
                    &start,
                    Purpose::Shrink,
                    u64::MAX - number,
                    &mut stats.carry_over(),
                )?;
                real.breach.is_none() && has_served(&real)
            }
            _ => false,
        };
        if needs_real_time {
            return Err(RunError::Machine(format!(
                "this cluster does not work in virtual time; check it with --time real, or with --date now if it has new certificates. In virtual time:\n{failure}"
            )));
        }
        Ok(observed)
    }
}
