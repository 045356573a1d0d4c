//! A program as the subject of a search.

use std::{cmp::Reverse, sync::atomic::Ordering};

use sibcheck_base::{registry::lock, secrets, sorting::Order};
use sibcheck_campaign::{
    ObservedFeatures, ObservedRun, Planner, Purpose, RunError, RunStatistics, Subject,
    SubjectCapabilities,
};
use sibcheck_simulator::{
    plans::{Flags, Pacing, Plan, SeededChoices, Setup, Shape, Time},
    runner::Behaviours,
    simulation::{FaultName, Nanos},
};

use super::{ProgramFacts, ProgramUnderTest, may_follow_leader};
use crate::driver::{MAX_IDLE_PERIOD, NodeFailure, why_no_virtual_time};

impl Planner for ProgramUnderTest {
    fn command_of_run(&self, seed: u64, shape: &Shape) -> String {
        let has_upgrades = shape.faults.contains(&FaultName::Upgrade);
        let old = Flags::default().text(
            "upgrade-from",
            self.old_command_line.as_ref().filter(|_| has_upgrades),
        );
        format!(
            "{}{old}{}",
            self.command(shape),
            self.flags_of_run(seed, shape)
        )
    }

    /// Leaves out the command line and all secrets, since plans are committed.
    fn origin(&self, seed: u64, shape: &Shape) -> String {
        let flags = self.flags_of_run(seed, shape);
        secrets::masked(&format!(
            "sibcheck check --dialect {}{flags}",
            self.dialect_name(shape.program.as_ref())
        ))
    }

    fn plan(&self, seed: u64, shape: &Shape) -> Plan {
        let origin = self.origin(seed, shape);
        self.schedule
            .generate(shape, &self.setup, &mut SeededChoices::new(seed), origin)
    }

    fn fit(&self, plan: &mut Plan, shape: &Shape) {
        Pacing::fit(plan, shape, &self.setup);
    }

    fn next_aimed_plans(&self, shape: &Shape, of_errors: Option<&Shape>, budget: u64) -> Vec<Plan> {
        lock(&self.stats)
            .crash_sites
            .next_plans(shape, of_errors, budget)
    }

    fn message_types(&self) -> Vec<String> {
        let mut counts = Vec::from_iter(self.sent());
        counts.order_by_key(|(_, count)| Reverse(*count));
        counts.into_iter().map(|(kind, _)| kind).collect()
    }

    fn offered_actions(&self) -> Vec<(u32, String)> {
        self.with_stats(|stats| stats.actions.iter().cloned().collect())
    }
}

impl Subject for ProgramUnderTest {
    type Facts = ProgramFacts;

    fn name(&self) -> String {
        "program".to_owned()
    }

    fn capabilities(&self) -> SubjectCapabilities {
        SubjectCapabilities {
            is_deterministic: false,
            built_in: None,
            is_program: true,
            is_steady: self.schedule.steady_for.is_some(),
            may_need_consensus: may_follow_leader(self.dialect()),
            network: self.setup.network,
            max_down: self.setup.max_down,
            max_idle_period: MAX_IDLE_PERIOD,
        }
    }

    fn features(&self) -> ObservedFeatures {
        ObservedFeatures {
            has_threads: self.with_stats(|stats| stats.has_threads)
                && why_no_virtual_time().is_none(),
            uses_services: self.with_stats(|stats| stats.uses_services),
        }
    }

    fn setup(&self, plan: &Plan) -> Setup {
        let mut setup = Setup {
            preempts_threads: self.setup.preempts_threads && plan.allows_preemption(),
            node_names: Some(self.program.names.to_string()),
            machine: Some(self.setup.machine()),
            needed_wait_ns: Some(self.with_stats(|stats| self.needed_wait(stats)))
                .filter(|wait| *wait > Nanos::ZERO),
            ..self.setup.clone()
        };
        setup.add_log_patterns(&self.log_checks.patterns);
        setup
    }

    fn next_run(&self) -> u64 {
        self.next_run.fetch_add(1, Ordering::Relaxed)
    }

    fn known(&self) -> ProgramFacts {
        self.with_stats(ProgramFacts::carry_over)
    }

    fn learn(&self, run: ProgramFacts) {
        let mut stats = lock(&self.stats);
        stats.merge(run);
    }

    fn attempt(
        &self,
        plan: &Plan,
        purpose: Purpose,
        number: u64,
        known: &ProgramFacts,
    ) -> Result<(ObservedRun, ProgramFacts), RunError> {
        let mut stats = known.carry_over();
        stats.is_watched = purpose == Purpose::Search
            && lock(&self.watched)
                .0
                .take_if(|watched| watched == plan)
                .is_some();
        let observed = self.run_in_any_time(plan, purpose, number, &mut stats)?;
        if stats.is_watched {
            lock(&self.watched).1 = Some(observed.clone());
        }
        Ok((observed, stats))
    }

    fn watch(&self, plan: Plan) {
        *lock(&self.watched) = (Some(plan), None);
    }

    fn take_watched(&self) -> Option<ObservedRun> {
        lock(&self.watched).1.take()
    }

    fn explore(
        &self,
        plan: &Plan,
        number: u64,
        known: &ProgramFacts,
    ) -> Result<(ObservedRun, ProgramFacts, Behaviours), RunError> {
        let mut stats = known.carry_over();
        stats.behaviours = Some(Behaviours::default());
        let observed = self.run_in_any_time(plan, Purpose::Search, number, &mut stats)?;
        let behaviours = stats.behaviours.take().unwrap_or_default();
        Ok((observed, stats, behaviours))
    }

    fn attempt_directed(
        &self,
        plan: &Plan,
        time: Time,
        number: u64,
        known: &ProgramFacts,
    ) -> Result<Option<(ObservedRun, ProgramFacts)>, RunError> {
        let mut stats = known.carry_over();
        let observed = self.run_once(plan, Purpose::Search, number, &mut stats)?;
        // Such a run is not repeated in real time, where its waits would take minutes.
        if observed
            .node_failure()
            .and_then(NodeFailure::why_restless)
            .is_some()
        {
            return Ok(None);
        }
        if plan.time != time {
            // A program in lockstep may not work in virtual time at all. Then the plan fails without bursts, too.
            let mut control = plan.clone();
            control.network.together_ns = Nanos::ZERO;
            let run_control = || {
                self.run_once(
                    &control,
                    Purpose::Repeat,
                    self.next_run(),
                    &mut known.carry_over(),
                )
            };
            if observed.is_finding() && run_control()?.is_finding() {
                return Ok(None);
            }
            stats = ProgramFacts {
                cost: stats.cost,
                ..known.carry_over()
            };
        }
        Ok(Some((observed, stats)))
    }

    fn learn_uncounted(&self, run: ProgramFacts) {
        let mut stats = lock(&self.stats);
        stats.merge_action_errors(&run);
        stats.needed_wait = stats.needed_wait.max(run.needed_wait);
        stats.longest_read = stats.longest_read.max(run.longest_read);
        stats.crash_sites.merge_directed(run.crash_sites);
    }

    fn statistics(run: &ProgramFacts) -> RunStatistics {
        RunStatistics {
            events: run.delivered + run.timers_fired,
            cost: run.cost,
            was_in_real_time: run.real_time_because.is_some(),
        }
    }

    fn take_failed_probe(&self) -> Option<Plan> {
        lock(&self.failed_probe).take()
    }

    fn fails_only_in_the_past(&self, plan: &Plan) -> bool {
        self.depends_on_date(plan)
    }

    /// Shrinking does not wait for timers, so the program may seem to have none. The next wait uses the full timeout.
    fn end_of_shrinking(&self) {
        self.with_stats(|stats| stats.tolerated.expect_timers());
    }
}
