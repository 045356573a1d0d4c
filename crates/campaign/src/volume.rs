//! How much data the runs of a campaign have held without a finding.

use serde::{Deserialize, Serialize};
use sibcheck_checkers::Outcome;
use sibcheck_simulator::{plans::Plan, runner::LoadLimit};

use crate::{CheckedRun, schedule::large};

/// The largest amounts that were acknowledged in any run that has passed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Volume {
    /// The keys that were written.
    pub keys: u64,
    /// The writes of a backlog.
    pub backlog: u64,
    /// The length of a text.
    pub value_bytes: u64,
    /// Why a backlog has not passed as a whole, if that happened.
    pub backlog_limit: Option<LoadLimit>,
    /// Why a large value was not written or has not passed, if that happened.
    pub value_limit: Option<LoadLimit>,
}

impl Volume {
    /// That of one run without a finding. O(operations).
    pub(crate) fn of(plan: &Plan, run: &CheckedRun) -> Self {
        let has_passed = run.history.verdict().outcome == Outcome::Valid
            && run.record.cut_short.is_none()
            && !run.has_unread_line();
        let mut volume = Self::default();
        let mut keys = vec![false; plan.keys.len()];
        let mut writes = 0;
        for write in run
            .writes(plan)
            .filter(|write| has_passed && write.is_acknowledged)
        {
            writes += 1;
            keys[write.key as usize] = true;
            volume.value_bytes = volume.value_bytes.max(write.text_bytes as u64);
        }
        volume.keys = keys.iter().filter(|is_written| **is_written).count() as u64;
        let limit = match run.record.load_limit {
            None | Some(LoadLimit::Cost | LoadLimit::LineLength) if !has_passed => {
                Some(LoadLimit::NoVerdict)
            }
            limit => limit,
        };
        if plan.has_backlog() {
            volume.backlog = writes;
            volume.backlog_limit = limit;
        } else if plan.budget.is_some() {
            volume.value_limit = limit;
        }
        volume
    }

    /// Notes the names of the sources for which the search had no time.
    pub fn note_left_out(&mut self, sources: &[&str]) {
        let limit_of = |source| sources.contains(&source).then_some(LoadLimit::NoTime);
        self.backlog_limit = self.backlog_limit.or(limit_of(large::BACKLOGS));
        self.value_limit = self.value_limit.or(limit_of(large::VALUES));
    }

    /// Adds the volume of other runs, in any order.
    pub(crate) fn add(&mut self, other: Self) {
        self.keys = self.keys.max(other.keys);
        self.backlog = self.backlog.max(other.backlog);
        self.value_bytes = self.value_bytes.max(other.value_bytes);
        self.backlog_limit = self.backlog_limit.max(other.backlog_limit);
        self.value_limit = self.value_limit.max(other.value_limit);
    }
}

#[cfg(test)]
mod tests {
    use sibcheck_built_in::{AnyRecordedRun, run_store};
    use sibcheck_simulator::{
        plans::Shape,
        scenario::backlog::{Absence, Backlog, backlog},
        workloads::Siblings,
    };
    use sibcheck_stores::Store;

    use super::*;

    #[test]
    fn a_backlog_without_time_is_named() {
        let mut volume = Volume::default();
        volume.note_left_out(&["short scenarios", "backlogs"]);
        assert_eq!(
            (volume.backlog_limit, volume.value_limit),
            (Some(LoadLimit::NoTime), None)
        );
    }

    #[test]
    fn an_inconclusive_backlog_has_not_passed() {
        let wanted = Backlog {
            absence: Absence::CutOff,
            size: 256,
            max_down: None,
            uses_services: false,
        };
        let plan = backlog(&Shape::new(Store::DOTTED), wanted, 1).unwrap();
        let [passed, inconclusive] = [false, true].map(|was_busy| {
            let (AnyRecordedRun::Siblings(mut recorded), _) =
                run_store(Store::DOTTED.into(), &plan, false)
            else {
                unreachable!("the store has siblings");
            };
            recorded.run.machine_was_busy = was_busy;
            Volume::of(
                &plan,
                &crate::check_run::<Siblings>(&plan, recorded).unwrap(),
            )
        });
        assert!(
            passed.backlog >= 256 && passed.backlog_limit.is_none(),
            "{passed:?}"
        );
        assert_eq!(inconclusive.backlog, 0);
        assert_eq!(inconclusive.backlog_limit, Some(LoadLimit::NoVerdict));
    }
}
