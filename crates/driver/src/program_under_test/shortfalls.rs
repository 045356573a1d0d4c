//! Collects what this machine could not do for a run. `check_run` turns that into its verdict.

use std::collections::BTreeSet;

use sibcheck_simulator::{
    plans::{Plan, Time},
    runner::Shortfall,
    simulation::{FaultKind, Nanos, Outage},
};

use super::ProgramUnderTest;
use crate::driver::External;

impl ProgramUnderTest {
    /// The shortfalls that follow from the plan of a run, while its nodes still exist.
    pub(super) fn shortfalls(&self, plan: &Plan, nodes: &External) -> BTreeSet<Shortfall> {
        let mut all = BTreeSet::new();
        if plan.has_upgrades() && self.program.old_argv.is_none() {
            all.insert(Shortfall::NoOldProgram);
        }
        if plan.time == Time::Virtual {
            return all;
        }
        let faults = plan.faults.iter().map(|fault| fault.what.name());
        let outages = plan.faults.iter().filter_map(|fault| fault.what.outage());
        for fault in faults.chain(outages.map(Outage::name)) {
            if fault.in_virtual_time().is_some() {
                all.insert(Shortfall::Fault(fault));
            }
        }
        // A search asks only for crashes and bursts, which need no virtual time. A saved failure may need their exact place.
        if self.is_replay {
            let mut faults = plan.faults.iter();
            if faults.any(|fault| matches!(fault.what, FaultKind::CrashAtFileOperation { .. })) {
                all.insert(Shortfall::CrashPoint);
            }
            let has_bursts = plan.network.together_ns > Nanos::ZERO;
            if self.setup.preempts_threads && has_bursts && nodes.have_threads() {
                all.insert(Shortfall::Preemption);
            }
        }
        all
    }
}
