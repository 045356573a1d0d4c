//! Looks for state outside the nodes' folders before a run on the real clock accuses them. Only the tracer sees their files.

use std::{sync::atomic::Ordering, time::Duration};

use sibcheck_campaign::{Purpose, Subject as _};
use sibcheck_simulator::plans::{Plan, Time};

use super::ProgramUnderTest;
use crate::driver::why_no_virtual_time;

/// The steps of each client in the traced run, and its time limit. The program may not work in virtual time at all.
const STEPS: usize = 5;
const TIME_LIMIT: Duration = Duration::from_secs(5);

impl ProgramUnderTest {
    /// Runs the beginning of a failing plan in virtual time, once for a program. Only the files that its nodes use count.
    pub(super) fn look_for_outside_state(&self, plan: &Plan) {
        if plan.time == Time::Virtual
            || self.setup.has_namespaces()
            || why_no_virtual_time().is_some()
            || self.has_traced_files.swap(true, Ordering::Relaxed)
        {
            return;
        }
        let mut beginning = Plan {
            time: Time::Virtual,
            faults: Vec::new(),
            ..plan.clone()
        };
        for steps in &mut beginning.clients {
            steps.truncate(STEPS);
        }
        let run = || {
            let stats = &mut self.known();
            self.run_in_folder(&beginning, Purpose::Shrink, self.next_run(), stats)
        };
        drop(self.program.interrupt.within(TIME_LIMIT, run));
    }
}
