//! Decides whether a failure is due to the date at which runs begin, which lies before many programs were written.

use sibcheck_campaign::{CheckedRun, Purpose, Subject as _};
use sibcheck_checkers::history::Status;
use sibcheck_simulator::plans::{Date, Plan, Time};

use super::{ProgramFacts, ProgramUnderTest};

/// On so many days from today on a plan has to pass, and on so many others in the past it has to fail. A program may seed its
/// randomness from the clock. Whatever its chance to fail, less than 1 % of its findings then meet both demands.
const COMING_DAYS: usize = 4;
const PAST_DAYS: usize = 3;

impl ProgramUnderTest {
    /// See [`sibcheck_campaign::Subject::fails_only_in_the_past`]. For most findings this takes one run.
    pub(super) fn depends_on_date(&self, plan: &Plan) -> bool {
        let fails_on = |date| {
            let known = ProgramFacts {
                date: Some(date),
                ..self.known()
            };
            let attempt = self.attempt(plan, Purpose::Shrink, self.next_run(), &known);
            let (observed, _) = attempt.ok()?;
            (observed.is_finding() || has_served(&observed.run)).then(|| observed.is_finding())
        };
        plan.time == Time::Virtual
            && self.setup.machine().date == Date::default()
            && Date::coming_days()
                .take(COMING_DAYS)
                .all(|date| fails_on(date) == Some(false))
            && Date::days_after_default()
                .take(PAST_DAYS)
                .all(|date| fails_on(date) == Some(true))
    }
}

/// Whether a run has gone to its end with a successful request. Any other run shows nothing about its date.
fn has_served(run: &CheckedRun) -> bool {
    run.record.cut_short.is_none()
        && !run.record.machine_was_busy
        && run
            .operations()
            .any(|operation| operation.status == Status::Ok)
}
