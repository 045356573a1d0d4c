//! Plans that repeat a run up to one of its file operations, which then fails.

use sibcheck_base::disk_error::DiskError;

use super::{
    Plan, Shape, StepPosition,
    internal_faults::outages_after_damage,
    restarts::{CrashPoint, add_client, cut_at},
};
use crate::simulation::{Fault, FaultKind, Nanos, Outage};

/// The errors that are aimed at each file operation, in turn.
const ERRORS: [DiskError; 3] = [DiskError::Io, DiskError::ShortWrite, DiskError::NoSpace];

impl Plan {
    /// The number of different plans for one file operation.
    pub const AIMED_ERRORS: usize = 2 * ERRORS.len();

    /// The plan with this number for a file operation of its run. `begun` has the time and the step of each client operation.
    ///
    /// In the first plans no write follows the error, since it may repair the damage. In the others one does, since the damage
    /// may hide it.
    #[must_use]
    pub fn with_error_at(
        &self,
        begun: &[(Nanos, StepPosition)],
        point: CrashPoint,
        number: usize,
        shape: &Shape,
    ) -> Self {
        let (mut plan, _, mut spare) = cut_at(self, begun, point);
        let duration_ns = Nanos(plan.timeout_ns.0 / 8);
        let mut write = spare.writes.pop_front();
        if number < ERRORS.len() && spare.read.is_some() {
            write = None;
        }
        let key = plan.add_key().unwrap_or(0);
        let at = point.at + Nanos(duration_ns.0 * 3 / 2);
        add_client(&mut plan, [write, spare.read], point.node, key, at);
        let outages = outages_after_damage(shape);
        let gravest = outages
            .iter()
            .min_by_key(|outage| **outage != Outage::PowerLoss);
        plan.faults.retain(|fault| {
            !fault.what.name().damages_files() || fault.what.nodes() == [point.node]
        });
        let error = FaultKind::DiskError {
            node: point.node,
            error: ERRORS[number % ERRORS.len()],
            nth: point.nth,
            duration_ns,
            outage: gravest.copied().unwrap_or(Outage::Stop),
        };
        plan.faults.push(Fault::at(point.since, error));
        plan
    }
}
