//! The sequence of a search's runs. The seed and the settings determine it, and time decides only how far it gets.
//!
//! It consists of *rounds*. A round has a random run at each fault level, and then calls the *sources* that are due for their
//! plans. Each source gets a share of the cost (`ledger.rs`). Run `n` of a level and call `n` of a source have the seed `seed + n`, so a search of one run from that seed repeats
//! them. The *first pass* calls every source that applies in its first four rounds, and lasts until the levels have also
//! varied their workload.
//!
//! In the check of a program, the first run of each level and source gets a fresh cluster. Later random and reshaped runs that
//! are queued together share one, as a *chain* (`chains.rs`). The runs of the first pass at each level are queued together.
//!
//! Several rounds are queued at once, and rely only on what the runs before them have shown. So the sequence does not depend on
//! the number of threads. A shard is a range of rounds; only the first shard calls the sources in the first four.

mod chains;
pub(crate) mod kind;
pub(crate) mod large;
mod ledger;
pub(crate) mod plan_pool;
mod request;
mod sizes;
mod source_input;
pub(crate) mod sources;

pub use plan_pool::PlanPool;
pub use request::ScheduleRequest;
pub use sizes::{SMALL_RUN, Sizes};
pub use sources::source_names;

use std::{collections::VecDeque, time::Duration};

use sibcheck_base::fault_name::FaultName;
use sibcheck_simulator::plans::{Plan, Shape, Time, condense};

use crate::{CampaignState, FaultLevel, Subject};
use kind::SourceKind;
use ledger::Ledger;
use request::FIRST_ROUNDS;
use source_input::{SourceInput, random_of, with_mixed_faults};
use sources::{MIN_ROUNDS, PlanSource, SOURCES};

/// The time for the runs of a check, unless a time or their number is given.
const DEFAULT_TIME: Duration = Duration::from_secs(3);

/// The same if the nodes follow a leader, since many bugs need several elections in a certain order.
const LEADER_TIME: Duration = Duration::from_secs(20);

/// The most rounds in that time.
const MAX_DEFAULT_ROUNDS: u64 = 500;

/// How many later rounds are queued at once. That grows with the search, since threads idle at the end of the queue.
const MIN_QUEUED_ROUNDS: u64 = 4;
const MAX_QUEUED_ROUNDS: u64 = 256;

/// How far the seeds of a level of disk faults are from those of the level below, whose plans it would otherwise repeat.
const DISK_SEEDS: u64 = 1 << 32;

/// The most saved plans that are queued at once.
const MAX_QUEUED_PLANS: usize = 64;

/// The random runs of a built-in store's check, which has no default time. With a leader, about two scenarios follow each.
pub const fn store_runs(shape: &Shape) -> u64 {
    if shape.has_leader() { 700 } else { 2_000 }
}

/// Where the plan of a run comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Supplier {
    /// The fault level at this position.
    Level(usize),
    /// The source at this position.
    Source(usize),
    /// An earlier search.
    Saved,
}

impl Supplier {
    /// The kind of its source, if it is one.
    pub(crate) const fn kind(self) -> Option<SourceKind> {
        match self {
            Self::Source(source) => Some(SOURCES[source].kind),
            Self::Level(_) | Self::Saved => None,
        }
    }
}

/// A run of the sequence.
#[derive(Clone)]
pub(crate) struct Task {
    pub(crate) supplier: Supplier,
    /// The fault level at which it is counted, if it is.
    pub(crate) level: Option<usize>,
    pub(crate) seed: u64,
    pub(crate) bounds: Shape,
    /// `None` for the random plan of the seed, which the thread that runs it generates.
    pub(crate) plan: Option<Plan>,
    /// The kinds of the disk faults that a random plan gets.
    disk_faults: Vec<FaultName>,
    /// The cost with which the ledger has it until it ends.
    pub(crate) estimate: u64,
    /// Whether it may be a part of a chain.
    may_share_cluster: bool,
    /// The runs that follow it on its cluster.
    pub(crate) later_parts: Vec<Self>,
}

impl Task {
    /// A run of a supplier within these bounds. No level counts it, and it has a random plan and a cluster of its own.
    const fn new(supplier: Supplier, seed: u64, bounds: Shape) -> Self {
        Self {
            supplier,
            level: None,
            seed,
            bounds,
            plan: None,
            disk_faults: Vec::new(),
            estimate: 0,
            may_share_cluster: false,
            later_parts: Vec::new(),
        }
    }

    /// The number of runs on its cluster.
    pub(crate) const fn parts(&self) -> usize {
        1 + self.later_parts.len()
    }

    /// Takes its plan, or generates it.
    pub(crate) fn take_plan(&mut self, subject: &impl Subject, request: &ScheduleRequest) -> Plan {
        self.plan.take().unwrap_or_else(|| {
            let seed = self
                .seed
                .wrapping_add(DISK_SEEDS * self.disk_faults.len() as u64);
            let mut plan = subject.plan(seed, &self.bounds);
            if !self.disk_faults.is_empty() {
                let shape = request.without_guesses(&self.bounds);
                plan.add_disk_faults(&self.disk_faults, &shape, &mut random_of(seed));
            }
            plan
        })
    }
}

/// How far the sequence has been queued.
pub(crate) struct Schedule {
    pub(crate) request: ScheduleRequest,
    pub(crate) state: CampaignState,
    /// The queued runs that have not started.
    pub(crate) queue: VecDeque<Task>,
    pub(crate) pool: PlanPool,
    /// The number of messages and timers in the first run of each source.
    pub(crate) first_events: Vec<Option<u64>>,
    pub(crate) ledger: Ledger,
    /// Whether runs share clusters. That ends when a chain has had to be split.
    pub(crate) makes_chains: bool,
    /// The next round, or `None` before the first is queued.
    round: Option<u64>,
    /// The round before which the sequence ends.
    end: u64,
    /// The number of the next run of each level.
    next_runs: Vec<u64>,
    /// The number of counted runs that may still be queued.
    runs_left: u64,
}

impl Schedule {
    /// The schedule of a campaign. `has_time` tells whether the user has limited its time.
    pub(crate) fn new(
        subject: &impl Subject,
        state: CampaignState,
        mut request: ScheduleRequest,
        has_time: bool,
    ) -> Self {
        request.has_long_runs = subject.capabilities().has_long_runs();
        request.is_program = subject.capabilities().is_program;
        let is_default = request.policy.plans_runs && request.runs.is_empty() && !has_time;

        let rounds = request.rounds();
        let uniform_calls = |source: usize| {
            let PlanSource {
                first_calls,
                weight,
                ..
            } = SOURCES[source];
            let first: u64 = (0..rounds.start)
                .zip(first_calls)
                .map(|(_, calls)| calls)
                .sum();
            let is_weighted = rounds.start > request.first_weighted_round(&state.shape);
            let weighted = u128::from(rounds.start) * u128::from(weight) / 100;
            u128::from(first).max(if is_weighted { weighted } else { 0 })
        };
        let mut schedule = Self {
            queue: VecDeque::new(),
            pool: PlanPool::default(),
            first_events: vec![None; SOURCES.len()],
            makes_chains: request.allows_chains(&state.shape),
            round: None,
            end: match request.runs.iter().max() {
                None if is_default && request.sizes == Sizes::Stateless => FIRST_ROUNDS,
                None if is_default => MAX_DEFAULT_ROUNDS,
                Some(all @ 1..) if rounds.start == 0 => rounds.end.max(
                    (*all).clamp(MIN_ROUNDS, FIRST_ROUNDS) + request.delay(SourceKind::Directed),
                ),
                _ => rounds.end,
            },
            next_runs: vec![rounds.start; state.levels.len()],
            runs_left: if request.policy.plans_runs {
                u64::MAX
            } else {
                rounds.end
            },
            ledger: Ledger::before(
                rounds.start,
                subject.capabilities().is_program,
                uniform_calls,
            ),
            request,
            state,
        };
        schedule.update_planned();
        schedule
    }

    /// Whether all runs before this round have started.
    fn has_reached(&self, round: u64) -> bool {
        self.round > Some(round) || self.round == Some(round) && self.queue.is_empty()
    }

    /// Whether all runs of the first pass have started.
    pub(crate) fn is_past_first_pass(&self) -> bool {
        self.has_reached(
            self.request
                .sizes
                .fewest_runs(&self.state.shape)
                .min(self.end),
        )
    }

    /// Whether all runs have started.
    pub(crate) fn is_finished(&self) -> bool {
        self.has_reached(self.end) && self.pool.saved.is_none()
    }

    /// Queues the next rounds.
    pub(crate) fn queue_rounds(&mut self, subject: &impl Subject) {
        let Some(first) = self.round else {
            // The first runs show which sources apply.
            let first = self.request.rounds().start;
            self.round = Some(first);
            return self.queue_levels(subject, first);
        };
        if first >= FIRST_ROUNDS.min(self.end) && self.pool.saved.is_some() {
            return self.queue_saved();
        }
        // An early call of a source builds on the runs before it, as when a crash shows the file operations of a restart.
        let length = if first < self.request.end_of_first_calls() {
            1
        } else {
            ((first - self.request.rounds().start) / 4).clamp(MIN_QUEUED_ROUNDS, MAX_QUEUED_ROUNDS)
        };
        for round in (first..self.end).take_while(|round| round - first < length) {
            self.queue_levels(subject, round);
            if round >= FIRST_ROUNDS || self.request.shard.number() == 1 {
                self.queue_sources(subject, round);
            }
            self.round = Some(round + 1);
            if self.runs_left == 0 && round + 1 >= self.request.end_of_first_calls() {
                self.end = round + 1;
                break;
            }
        }
        if self.makes_chains {
            chains::join(&mut self.queue);
        }
        self.update_planned();
    }

    /// Discards the queued and the saved plans, after the bounds have changed. If the first rounds are not over, they begin again.
    pub(crate) fn discard_plans(&mut self) {
        self.discard(|_| true);
        self.pool.saved = None;
        if self
            .round
            .is_some_and(|round| round <= self.request.end_of_first_calls())
        {
            self.round = Some(0);
            self.ledger.repeat_first_calls();
        }
        self.end = u64::MAX;
    }

    /// Removes some runs from the queue. Later runs make up for the counted ones.
    pub(crate) fn discard(&mut self, is_obsolete: impl Fn(&Task) -> bool) {
        let is_counted = |task: &&Task| task.level.is_some() && task.supplier != Supplier::Saved;
        let counted = self
            .queue
            .iter()
            .filter(is_counted)
            .filter(|task| is_obsolete(task))
            .count();
        self.queue.retain(|task| !is_obsolete(task));
        if !self.request.policy.plans_runs && counted > 0 {
            self.runs_left += counted as u64;
            self.end = u64::MAX;
        }
    }

    /// Replaces the rest of the sequence by a run of the first size at each level that a verdict still lacks.
    pub(crate) fn queue_for_verdict(&mut self, subject: &impl Subject) {
        self.queue.clear();
        for level in &mut self.state.levels {
            level.planned = level.done();
        }
        for (at, level) in self.state.levels.iter().enumerate() {
            let needs_more = self.request.may_add_runs(&self.state.shape)
                && level.done() > 0
                && !level.idle().is_empty();
            let is_allowed = needs_more
                || self
                    .request
                    .end_of_level(at)
                    .is_none_or(|end| level.done() < end);
            if is_allowed && self.state.coverage().may_gain_from_runs(level) {
                let mut task = self.level_task(subject, at, level.done());
                task.bounds = self.request.sizes.of_run(self.state.level_shape(at), 0);
                self.queue.push_back(task);
            }
        }
    }

    /// The names of the sources that have plans for the first pass, but have had no run.
    pub(crate) fn left_out(&self, subject: &impl Subject) -> Vec<&'static str> {
        let is_left_out = |at: &usize| {
            self.first_events[*at].is_none() && !self.source_tasks(subject, *at, 0, true).is_empty()
        };
        (0..SOURCES.len())
            .filter(is_left_out)
            .map(|at| SOURCES[at].name)
            .collect()
    }

    /// The run of a level with this number.
    pub(crate) fn level_task(&self, subject: &impl Subject, level: usize, number: u64) -> Task {
        let ScheduleRequest { policy, sizes, .. } = self.request;
        // A single round has to vary the workload, too.
        let offset = if policy.is_small {
            level as u64
        } else {
            number
        };
        let seed = self.state.seed.wrapping_add(offset);
        // Each size is first tried at the lowest level, where it costs least.
        let size = number.saturating_sub(u64::from(level > 0));
        let mut bounds = with_mixed_faults(
            sizes.of_run(self.state.level_shape(level), size),
            policy,
            &mut random_of(seed),
        );
        let mut plan = None;
        if policy.mixes_faults && number == 0 && bounds.store.is_none() {
            // An open search has no level without faults. Its first run has none, and so need not wait for elections.
            bounds.faults.clear();
            let mut first = subject.plan(seed, &bounds);
            condense(&mut first, &bounds);
            plan = Some(first);
        }
        let mut disk_faults = self.state.levels[level].faults.clone();
        disk_faults.retain(|fault| fault.damages_files());
        Task {
            level: Some(level),
            plan,
            disk_faults,
            may_share_cluster: number > 0,
            ..Task::new(Supplier::Level(level), seed, bounds)
        }
    }

    /// Queues the runs that the levels lack up to this round.
    fn queue_levels(&mut self, subject: &impl Subject, round: u64) {
        let rounds = if self.makes_chains && round > 0 {
            FIRST_ROUNDS.max(round + 1)
        } else {
            round + 1
        };
        for level in 0..self.state.levels.len() {
            while self.next_runs[level] < self.runs_of_level(level, rounds).min(rounds) {
                self.enqueue(self.level_task(subject, level, self.next_runs[level]));
                self.next_runs[level] += 1;
            }
        }
    }

    /// Makes the first calls of this round, and then those that the shares of the sources allow.
    fn queue_sources(&mut self, subject: &impl Subject, round: u64) {
        let own_rounds: Vec<_> = SOURCES
            .iter()
            .map(|source| round.checked_sub(self.request.delay(source.kind)))
            .collect();
        for (at, source) in SOURCES.iter().enumerate() {
            let own = (0..)
                .zip(source.first_calls)
                .find(|(own, _)| Some(*own) == own_rounds[at]);
            for _ in 0..own.map_or(0, |(_, calls)| calls) {
                self.call_source(subject, at, true);
            }
        }
        let first_weighted = Some(self.request.first_weighted_round(&self.state.shape));
        while let Some(at) = self
            .ledger
            .next_source(|at| own_rounds[at] >= first_weighted)
        {
            self.call_source(subject, at, false);
        }
    }

    fn call_source(&mut self, subject: &impl Subject, at: usize, is_first_call: bool) {
        let number = self.ledger.call(at);
        let tasks = self.source_tasks(subject, at, number, is_first_call);
        if tasks.is_empty() {
            // A source that has nothing to offer does not save its share up.
            self.ledger.charge(Supplier::Source(at));
        }
        for task in tasks {
            self.enqueue(task);
        }
    }

    fn queue_saved(&mut self) {
        let PlanPool { saved, skipped, .. } = &mut self.pool;
        let plans = saved
            .iter_mut()
            .flatten()
            .filter_map(|plan| plan.map_err(|why| skipped.push(why)).ok())
            .filter(|plan| self.request.permits(plan))
            .take(MAX_QUEUED_PLANS);
        for plan in plans {
            let task = Task::new(Supplier::Saved, plan.network.seed, self.state.shape.clone());
            self.queue.push_back(Task {
                level: Some(self.state.highest_level()),
                plan: Some(plan),
                ..task
            });
        }
        if self.queue.is_empty() {
            self.pool.saved = None;
        }
    }

    /// The runs of a source's call with this number.
    fn source_tasks(
        &self,
        subject: &impl Subject,
        at: usize,
        number: u64,
        is_first_call: bool,
    ) -> Vec<Task> {
        let source = &SOURCES[at];

        let capabilities = subject.capabilities();
        let is_reshaped = source.kind == SourceKind::Reshaped;
        // Directed plans do not wait for servers in real time.
        let can_be_directed = capabilities.is_program
            && !(capabilities.has_long_runs() && self.state.shape.time == Time::Real);
        if capabilities.is_steady
            || self
                .request
                .skipped_sources
                .iter()
                .any(|name| name == source.name)
            || source.kind.is_directed() && !can_be_directed
            || self.request.policy.is_small && source.kind != SourceKind::Early
        {
            return Vec::new();
        }
        let Some(level) =
            (0..self.state.levels.len()).rfind(|level| self.request.runs.get(*level) != Some(&0))
        else {
            return Vec::new();
        };
        let mut bounds = self.state.level_shape(level);
        // Upgrades come with their own waits, which the other sources would not keep.
        if source.kind != SourceKind::Short {
            bounds.faults.retain(|fault| *fault != FaultName::Upgrade);
        }
        // Many small scenarios test more failovers than a few large ones.
        if is_reshaped && !bounds.has_leader() {
            bounds = self.request.sizes.of_run(bounds, number);
        }
        let seed = self.state.seed.wrapping_add(number);
        let input = SourceInput {
            subject,
            capabilities,
            features: subject.features(),
            request: &self.request,
            bounds: &bounds,
            number,
            seed,
            is_first_call,
            first_events: self.first_events[at],
            volume: self.state.tally.volume,
        };
        if !(source.applies)(&input) {
            return Vec::new();
        }
        let task = |plan| Task {
            level: (is_reshaped && !self.request.policy.plans_runs).then_some(level),
            plan: Some(plan),
            may_share_cluster: is_reshaped && number > 0,
            ..Task::new(Supplier::Source(at), seed, bounds.clone())
        };
        (source.plans)(&input).into_iter().map(task).collect()
    }

    /// Adds a run to the queue, unless it would be counted and there are enough.
    fn enqueue(&mut self, mut task: Task) {
        task.estimate = self.ledger.charge(task.supplier);
        if let Some(left) = self.runs_left.checked_sub(task.level.is_some().into()) {
            self.runs_left = left;
            self.queue.push_back(task);
        }
    }

    /// The number of a level's runs in so many rounds, or else the number that was given. A level that is unlikely to find
    /// anything gets one run. One whose faults had no messages to affect catches up as soon as a run has any.
    fn runs_of_level(&self, at: usize, rounds: u64) -> u64 {
        if !self.request.policy.plans_runs {
            return rounds;
        }
        self.request.end_of_level(at).unwrap_or_else(|| {
            let level = &self.state.levels[at];
            // Among long runs, those without faults are the short ones, and have the most contention.
            let spares_leader = self.state.shape.has_leader()
                && !hits_leaders(level)
                && at < self.state.highest_level()
                && !self.request.has_long_runs;
            let has_no_effect = at > 0 && self.state.coverage().has_nothing_to_affect(level);
            let is_above = |fault| {
                self.state.levels[at + 1..].iter().any(|higher| {
                    higher.own == [fault] && !self.state.coverage().has_nothing_to_affect(higher)
                })
            };
            // The level of the harshest restart has the milder ones, too, and that of partitions has reordering.
            let is_covered = match level.own[..] {
                [FaultName::Reorder] => is_above(FaultName::Partition),
                [fault] if FaultName::RESTARTS.contains(&fault) => {
                    FaultName::RESTARTS.into_iter().any(is_above)
                }
                // Each request to a set or a counter may spread to all nodes, and runs with partitions test that, too.
                _ => {
                    at == 0
                        && self.request.sizes == Sizes::OneObject
                        && is_above(FaultName::Partition)
                }
            };
            if spares_leader || has_no_effect || is_covered {
                1
            } else {
                rounds
            }
        })
    }

    /// Tells each level of a check how many runs it is to get, as far as that is known.
    fn update_planned(&mut self) {
        if self.request.policy.plans_runs {
            let rounds = self
                .request
                .sizes
                .fewest_runs(&self.state.shape)
                .max(self.round.unwrap_or(0));
            for at in 0..self.state.levels.len() {
                let end = self.runs_of_level(at, rounds);
                self.state.levels[at].planned = end.saturating_sub(self.request.rounds().start);
            }
        }
    }

    /// The time for the runs of a check whose number is not given.
    pub(crate) fn default_time(&self) -> Option<Duration> {
        if !self.request.policy.plans_runs || !self.request.runs.is_empty() {
            return None;
        }
        Some(if self.state.shape.has_leader() {
            LEADER_TIME
        } else {
            DEFAULT_TIME
        })
    }
}

/// Whether any fault of a level can target a leader.
fn hits_leaders(level: &FaultLevel) -> bool {
    level.faults.iter().any(|fault| fault.is_of_leaders())
}
