//! Released ways to run a built-in store. The main path is a search with a [`Store`] as its subject.

use sibcheck_base::interrupt::Interrupt;
use sibcheck_checkers_core::Invariant;
use sibcheck_simulator::plans::{Plan, Shape, Shrunk};
use sibcheck_stores::{Store, StoreName};

use crate::{
    CampaignOn, CheckedRun, Effort, Observed, Purpose, RunError, Subject, Tally,
    of_store::run_and_check,
    reproduce::{Finding, shrink},
    single_level,
};

/// Runs a plan on an in-process store, and checks the history.
///
/// # Errors
///
/// When the recorded history contradicts itself, which is a bug of this program.
pub fn run_and_judge(store: StoreName, plan: &Plan) -> Result<CheckedRun, RunError> {
    Ok(run_and_check(store.into(), plan, false)?.0)
}

/// Like [`run_and_judge`], but also returns a trace of all messages: one JSON object per line.
///
/// # Errors
///
/// As [`run_and_judge`].
pub fn run_and_judge_traced(
    store: StoreName,
    plan: &Plan,
) -> Result<(CheckedRun, String), RunError> {
    run_and_check(store.into(), plan, true)
}

impl Subject for StoreName {
    type Shown = ();
    const IS_DETERMINISTIC: bool = Store::IS_DETERMINISTIC;

    fn name(&self) -> String {
        self.to_string()
    }

    fn built_in(&self) -> Option<Store> {
        Some((*self).into())
    }

    fn command_of_run(&self, seed: u64, shape: &Shape) -> String {
        Store::from(*self).command_of_run(seed, shape)
    }

    fn known(&self) {}

    fn learn(&self, (): ()) {}

    fn attempt(
        &self,
        plan: &Plan,
        purpose: Purpose,
        number: u64,
        (): &(),
    ) -> Result<(Observed, ()), RunError> {
        Store::from(*self).attempt(plan, purpose, number, &())
    }
}

/// Many runs of one in-process store.
#[derive(Clone, Debug)]
pub struct Campaign {
    /// The store.
    pub store: StoreName,
    /// The bounds within which plans are drawn.
    pub shape: Shape,
    /// The seed of the first run.
    pub seed: u64,
    /// The number of runs.
    pub runs: u64,
    /// The number of threads.
    pub threads: usize,
}

/// A run that violated its claim.
#[derive(Clone, Debug)]
pub struct Failure {
    /// The run's own seed.
    pub seed: u64,
    /// Its plan.
    pub plan: Plan,
}

impl Campaign {
    fn to_campaign_on(&self) -> CampaignOn<'_, StoreName> {
        let levels = single_level(self.shape.faults.clone(), self.shape.bursts);
        let mut campaign = CampaignOn::new(&self.store, self.shape.clone(), levels, self.seed);
        campaign.effort = Effort::Planned;
        campaign.jobs = self.threads;
        for level in &mut campaign.rungs {
            level.planned = self.runs;
        }
        campaign
    }

    /// The command line that reproduces only the run with this seed.
    pub fn command(&self, seed: u64) -> String {
        self.store.command_of_run(seed, &self.shape)
    }

    /// The plan of the run with this seed.
    pub fn plan(&self, seed: u64) -> Plan {
        self.to_campaign_on().plan(0, seed)
    }

    /// Runs until a run violates its claim, all runs are done, or `interrupt` is raised. From time to time,
    /// `progress` is called with the number of finished runs.
    ///
    /// # Errors
    ///
    /// As [`run_and_judge`].
    pub fn run(
        &self,
        interrupt: &Interrupt,
        mut progress: impl FnMut(u64),
    ) -> Result<(Tally, Option<Failure>), RunError> {
        self.run_while(interrupt, |done| {
            progress(done);
            true
        })
    }

    /// Like [`Campaign::run`], but `should_continue` is called from time to time with the number of finished runs and
    /// returns whether to continue.
    ///
    /// # Errors
    ///
    /// As [`run_and_judge`].
    pub fn run_while(
        &self,
        interrupt: &Interrupt,
        mut should_continue: impl FnMut(u64) -> bool,
    ) -> Result<(Tally, Option<Failure>), RunError> {
        let mut campaign = self.to_campaign_on();
        let found = campaign.run_while(interrupt, |done, _| should_continue(done))?;
        let failure = found.map(|found| Failure {
            seed: found.seed,
            plan: found.plan,
        });
        Ok((campaign.tally, failure))
    }
}

/// Shrinks a failing plan to a small one that violates the same invariant, or any if `None`. `should_continue` is
/// called with the number of plans tried and the number of operations in the smallest failing plan, and returns whether
/// to continue.
pub fn shrink_failure(
    store: StoreName,
    plan: Plan,
    invariant: Option<Invariant>,
    mut should_continue: impl FnMut(u64, usize) -> bool,
) -> Shrunk {
    let finding = Finding::Violation(invariant);
    let first = store.run(&plan, Purpose::Shrink).ok();
    let first = first.and_then(|observed| finding.shrink_hints(&plan, &observed));
    shrink(
        &store,
        finding,
        (plan, &first.unwrap_or_default()),
        1,
        |tries, best| should_continue(tries, best.operations()),
    )
    .0
}

#[cfg(test)]
mod tests {
    use sibcheck_checkers_core::Outcome;

    use super::*;

    fn campaign(store: StoreName, threads: usize) -> Campaign {
        Campaign {
            store,
            shape: Shape::new(store),
            seed: 11,
            runs: 150,
            threads,
        }
    }

    fn outcome(campaign: &Campaign) -> (String, Option<u64>) {
        let (tally, failure) = campaign.run(&Interrupt::default(), |_| {}).unwrap();
        (format!("{tally:?}"), failure.map(|failure| failure.seed))
    }

    #[test]
    fn the_number_of_threads_changes_nothing() {
        for store in ["dotted", "faulty:last-writer-wins"] {
            let store: StoreName = store.parse().unwrap();
            assert_eq!(outcome(&campaign(store, 1)), outcome(&campaign(store, 3)));
        }
    }

    #[test]
    fn a_failing_run_is_reproduced_by_its_seed_alone() {
        let many = campaign("faulty:last-writer-wins".parse().unwrap(), 1);
        let (_, failure) = many.run(&Interrupt::default(), |_| {}).unwrap();
        let failure = failure.unwrap();
        let one = Campaign {
            seed: failure.seed,
            runs: 1,
            ..many
        };
        let (tally, replayed) = one.run(&Interrupt::default(), |_| {}).unwrap();
        assert_eq!(tally.outcome(), Outcome::Violated);
        assert_eq!(replayed.map(|failure| failure.plan), Some(failure.plan));
    }

    #[test]
    fn a_campaign_in_which_nothing_happens_is_unknown() {
        let mut campaign = campaign(StoreName::Dotted, 1);
        campaign.shape.operations = 1;
        campaign.shape.clients = 1;
        let (tally, _) = campaign.run(&Interrupt::default(), |_| {}).unwrap();
        assert_eq!(tally.outcome(), Outcome::Unknown);
        assert!(!tally.unknown.is_empty());
    }

    #[test]
    fn shrinking_keeps_the_invariant_and_makes_it_small() {
        let campaign = campaign("faulty:never-supersede".parse().unwrap(), 1);
        let (_, failure) = campaign.run(&Interrupt::default(), |_| {}).unwrap();
        let shrunk = shrink_failure(
            campaign.store,
            failure.unwrap().plan,
            Some(Invariant::Dominance),
            |_, _| true,
        );
        assert!(shrunk.plan.operations() <= 4, "{:?}", shrunk.plan.clients);
    }
}
