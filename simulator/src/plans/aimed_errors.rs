//! Plans that repeat a run up to one of its file operations, which then fails.

use sibcheck_base::extra_fault::DiskError;

use super::{
    ExtendedPlan, ExtraFault, ExtraFaultKind, Position, Shape,
    extra_faults::outages_after_damage,
    restarts::{CrashPoint, Outage, add_client, cut_at},
};
use crate::simulation::Nanos;

/// The errors that are aimed at each file operation, in turn.
const ERRORS: [DiskError; 3] = [DiskError::Io, DiskError::ShortWrite, DiskError::NoSpace];

impl ExtendedPlan {
    /// The number of different plans for one file operation.
    pub const AIMED_ERRORS: usize = 2 * ERRORS.len();

    /// The plan with this number for a file operation of its run. `begun` has the time and the step of each client operation.
    ///
    /// In the first plans no write follows the error, since it may repair the damage. In the others one does, since the damage
    /// may hide it.
    #[must_use]
    pub fn with_error_at(
        &self,
        begun: &[(Nanos, Position)],
        point: CrashPoint,
        number: usize,
        shape: &Shape,
    ) -> Self {
        let (mut plan, _, mut spare) = cut_at(&self.plan, begun, point);
        let duration_ns = Nanos(plan.timeout_ns.0 / 8);
        let write = spare
            .writes
            .pop_front()
            .filter(|_| number >= ERRORS.len() || spare.read.is_none());
        let (key, at) = (
            plan.add_key().unwrap_or(0),
            point.at + Nanos(duration_ns.0 * 3 / 2),
        );
        add_client(&mut plan, [write, spare.read], point.node, key, at);
        let outages = outages_after_damage(shape);
        let gravest = outages
            .iter()
            .min_by_key(|outage| **outage != Outage::PowerLoss);
        let mut extra_faults = self.extra_faults_until(point.at);
        extra_faults.retain(|fault| fault.node == point.node || !fault.name().is_of_disk());
        extra_faults.push(ExtraFault {
            what: ExtraFaultKind::DiskError {
                error: ERRORS[number % ERRORS.len()],
                nth: point.nth,
                duration_ns,
                outage: gravest.copied().unwrap_or(Outage::Stop),
            },
            node: point.node,
            begin_ns: point.since,
        });
        Self { plan, extra_faults }
    }

    /// Its extra faults that have begun by a time.
    pub fn extra_faults_until(&self, time: Nanos) -> Vec<ExtraFault> {
        let all = self.extra_faults.iter();
        all.filter(|fault| fault.begin_ns <= time)
            .cloned()
            .collect()
    }
}
