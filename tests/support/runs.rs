//! Runs of a subject in this process, without the command line. `benches/in-process/shrink_sizes.rs` includes this file.
#![allow(dead_code, reason = "no program needs all of it")]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::time::Duration;

use sibcheck_base::interrupt::Interrupt;
use sibcheck_campaign::{
    Campaign, CampaignState, CheckedRun, FirstFailure, Planner as _, Purpose, Subject, Tally,
    reproduce_and_shrink, schedule::ScheduleRequest, single_level,
};
use sibcheck_checkers::{History, history::Action};
use sibcheck_engine::StopRule;
use sibcheck_simulator::{
    nodes::StoreUnderTest,
    plans::{Plan, Shape, ShrinkResult},
};
use sibcheck_stores::Store;

/// Makes this many runs at each fault level, or fewer if one fails.
pub(crate) fn until_failure(
    subject: &impl Subject,
    state: CampaignState,
    runs: u64,
    jobs: usize,
) -> (Campaign, Option<FirstFailure>) {
    let mut request = ScheduleRequest::default();
    request.runs.push(runs);
    let rule = StopRule::until_finding(Interrupt::default());
    let mut campaign = Campaign::new(subject, state, request, rule, jobs);
    let mut failure = None;
    while failure.is_none() && !campaign.progress().is_finished {
        failure = campaign.advance(subject, Box::new(|_, _| {})).pop();
    }
    assert_eq!(campaign.error, None);
    (campaign, failure)
}

/// Runs of a built-in store from consecutive seeds, with all faults of their bounds at once.
#[expect(clippy::struct_field_names, reason = "it is the name of the flag")]
pub(crate) struct Runs {
    pub(crate) store: Store,
    pub(crate) shape: Shape,
    pub(crate) seed: u64,
    pub(crate) runs: u64,
    pub(crate) threads: usize,
}

impl Runs {
    /// The plan of the run with this seed.
    pub(crate) fn plan(&self, seed: u64) -> Plan {
        StoreUnderTest::from(self.store).plan(seed, &self.shape)
    }

    /// Makes them, up to the first failure.
    pub(crate) fn run(&self) -> (Tally, Option<FirstFailure>) {
        let levels = single_level(self.shape.faults.clone(), self.shape.bursts);
        let state = CampaignState::new(self.shape.clone(), levels, self.seed);
        let (campaign, failure) = until_failure(
            &StoreUnderTest::from(self.store),
            state,
            self.runs,
            self.threads,
        );
        (campaign.state().tally.clone(), failure)
    }
}

/// Runs a plan on a store, and checks the history.
pub(crate) fn checked(store: Store, plan: &Plan) -> CheckedRun {
    StoreUnderTest::from(store)
        .run(plan, Purpose::Shrink)
        .unwrap()
        .run
}

/// The history of a plan's run on a store of siblings.
pub(crate) fn history_of(store: Store, plan: &Plan) -> History {
    let run = checked(store, plan);
    History::clone(&run.history.of::<Action>().unwrap().history)
}

/// Shrinks a failure of a store, with at most `most` tries.
pub(crate) fn shrink(store: Store, failure: &FirstFailure, most: u64) -> ShrinkResult {
    let interrupt = Interrupt::default();
    let mut before_try = |tries, _| {
        if tries + 1 >= most {
            interrupt.cancel();
        }
    };
    let limit = Some(Duration::from_hours(1));
    let found = reproduce_and_shrink(
        1,
        &StoreUnderTest::from(store),
        failure,
        limit,
        &interrupt,
        &mut before_try,
    );
    ShrinkResult {
        plan: found.smallest.unwrap().0,
        tries: found.tries,
    }
}
