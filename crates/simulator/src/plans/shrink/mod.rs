//! Shrinking: finds a small plan that still fails.
//!
//! It edits the plan itself and not the choices that generated it, so it works for saved plans and
//! for every kind of node. Failures depend on time: a crash must fall between two operations, or a
//! message must be on its way when a link is cut. So plans are edited in a form with absolute times
//! (`script.rs`), where removing one operation moves no other. The edits, the most promising first:
//!
//! 1. keep only the operations in the evidence of the failure, at their old times or spread evenly, or
//!    with a little of their surroundings (`race.rs`, `excerpt.rs`);
//! 2. remove ever smaller groups of faults and operations (delta debugging, Zeller & Hildebrandt
//!    2002);
//! 3. use plainer operations, fewer nodes, keys and clients; milder, shorter faults; rounder times;
//! 4. if much is left, look for fates of messages that do not depend on each other, under which it
//!    still fails: who leads a cluster depends on each of them, so leaving out one request changes
//!    everything after it;
//! 5. make several random changes at once, moving from one failing plan to the next (`wander.rs`).
//!
//! Plans for real servers get excerpts of their own (`servers.rs`), and then only the second kind. A backlog shrinks by its
//! counts (`counts.rs`).
//!
//! After each success it starts over, and it ends when no edit helps any more. No plan is tried
//! twice, and the result depends only on the plan and on the results of its runs.

mod counts;
mod excerpt;
mod faults;
mod operations;
mod race;
mod script;
mod servers;
#[cfg(test)]
mod tests;
mod wander;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::{self, Write as _},
    hash::{DefaultHasher, Hasher},
};

use crate::simulation::{Nanos, Purpose, Random};

use self::{
    counts::CountEdit,
    faults::FaultEdit,
    operations::OperationEdit,
    script::{Spacing, TimedScript},
    wander::Wanderer,
};
use super::{NetworkKind, Plan, PlanStep, Time, faults::loses_too_many_disks};

/// The position of a step in a plan: its client, and its index among the client's steps.
pub type StepPosition = (usize, usize);

/// What a failed run shows about its plan. Any of it may be missing; it only reduces the number of
/// tries.
#[derive(Clone, Debug, Default)]
pub struct ShrinkHints {
    /// When the client began and ended each step.
    pub times: BTreeMap<StepPosition, (Nanos, Nanos)>,
    /// Sets of steps that may be enough for the failure, the smallest first.
    pub suspects: Vec<BTreeSet<StepPosition>>,
    /// The positions of faults that affected nothing.
    pub idle: BTreeSet<usize>,
}

/// Proposes smaller plans one at a time.
///
/// After each [`Shrinker::propose`], call [`Shrinker::accept`] if the proposal still fails.
/// Otherwise call [`Shrinker::propose`] again.
#[derive(Clone, Debug)]
pub struct Shrinker {
    network: NetworkKind,
    best: Plan,
    /// The plan that is edited: the best one, or during random changes the last one that failed.
    script: TimedScript,
    /// What the last failed run showed.
    sighting: ShrinkHints,
    candidate: Option<Plan>,
    /// Digests of the plans that were proposed before.
    seen: BTreeSet<u64>,
    stages: &'static [ShrinkStage],
    stage: usize,
    edits: Vec<Edit>,
    /// The next edit to try.
    next: usize,
    improved: bool,
    wanderer: Wanderer,
    /// The number of random variations since the last success.
    wandered: usize,
    /// The size to which the latest proposal has cut the bulk of a backlog, if it has.
    proposed_count: Option<usize>,
    /// The latest such size that was not accepted.
    rejected_count: usize,
}

/// One way to make a plan smaller or plainer.
#[derive(Clone, Copy, Debug)]
enum Edit {
    /// Keep only the steps of one set of suspects, spread anew if a spacing is given.
    Suspects(usize, Option<Spacing>),
    /// Keep the operations of a race, under another seed.
    Race(u64),
    /// Keep the excerpt that this seed selects.
    Excerpt(u64),
    ServerExcerpt(servers::Excerpt),
    /// Remove the faults that affected nothing.
    DropIdle,
    /// Let the calls of a program take no time.
    InstantWork,
    Operations(OperationEdit),
    Faults(FaultEdit),
    Counts(CountEdit),
    Latency(Nanos),
    Respace(Spacing),
    /// Let fates be [steady](crate::simulation::NetworkPlan::steady), under another seed; and keep only the steps of one
    /// set of suspects, if it is named.
    Steady(u64, Option<usize>),
}

/// Lists the edits of one kind.
type ShrinkStage = fn(&Shrinker) -> Vec<Edit>;

/// The stages for real servers. Other edits squeeze time, or need hundreds of tries.
const SERVER_STAGES: [ShrinkStage; 7] = [
    |shrinker| all(servers::excerpts(shrinker.best.time), Edit::ServerExcerpt),
    first_fault_cuts,
    |shrinker| {
        let count = if shrinker.is_long_and_repeatable() {
            shrinker.sighting.suspects.len()
        } else {
            0
        };
        // The excerpts have tried the first two sets.
        (2..count)
            .map(|which| Edit::Suspects(which, None))
            .collect()
    },
    large_cuts,
    |_| vec![Edit::DropIdle, Edit::InstantWork],
    |shrinker| all(faults::cuts(&shrinker.script), Edit::Faults),
    |shrinker| {
        if shrinker.best.operations() > FEW && shrinker.best.time == Time::Real {
            return Vec::new();
        }
        all(operations::cuts(&shrinker.script), Edit::Operations)
    },
];

/// The stages for a scenario. They change only what its steps can say, so it stays one.
const SCENARIO_STAGES: [ShrinkStage; 6] = [
    |shrinker| {
        (0..shrinker.sighting.suspects.len())
            .map(|which| Edit::Suspects(which, None))
            .collect()
    },
    |shrinker| all(faults::cuts(&shrinker.script), Edit::Faults),
    large_cuts,
    |shrinker| all(operations::cuts(&shrinker.script), Edit::Operations),
    |shrinker| {
        (0..shrinker.best.faults.len())
            .map(|at| Edit::Faults(FaultEdit::Gentler(at)))
            .collect()
    },
    |shrinker| {
        all(
            operations::plainer_names(&shrinker.script),
            Edit::Operations,
        )
    },
];

/// The stages for a scenario with a backlog.
const BACKLOG_STAGES: [ShrinkStage; 9] = [
    // The later sets may have most of the backlog.
    |_| vec![Edit::Suspects(1, None)],
    |shrinker| all(counts::beginnings(&shrinker.script), Edit::Counts),
    |shrinker| all(counts::without_others(&shrinker.script), Edit::Counts),
    |shrinker| {
        all(
            counts::without_steps_of_faults(&shrinker.script),
            Edit::Counts,
        )
    },
    |shrinker| {
        all(
            counts::bisection(&shrinker.script, shrinker.rejected_count),
            Edit::Counts,
        )
    },
    |_| vec![Edit::Counts(CountEdit::Squeeze)],
    |shrinker| all(counts::other_cuts(&shrinker.script), Edit::Counts),
    SCENARIO_STAGES[1],
    SCENARIO_STAGES[4],
];

/// The stages, the most promising first.
const STAGES: [ShrinkStage; 15] = [
    |shrinker| {
        let suspects = 0..shrinker.sighting.suspects.len();
        let style = [None, Some(Spacing::ALL[0]), Some(Spacing::ALL[1])];
        suspects
            .flat_map(|which| style.map(|way| Edit::Suspects(which, way)))
            .collect()
    },
    |shrinker| race::seeds(&shrinker.best).map(Edit::Race).collect(),
    first_fault_cuts,
    large_cuts,
    |shrinker| {
        let is_open = shrinker.best.has_store_tasks() && shrinker.best.operations() > 6;
        (0..if is_open { EXCERPTS } else { 0 })
            .map(Edit::Excerpt)
            .collect()
    },
    |shrinker| {
        let cuts = all(faults::cuts(&shrinker.script), Edit::Faults);
        [Edit::DropIdle, Edit::InstantWork]
            .into_iter()
            .chain(cuts)
            .collect()
    },
    |shrinker| {
        if shrinker.script.has_constant_latency() {
            return Vec::new();
        }
        let latencies = [Nanos::from_millis(1), shrinker.script.typical_latency()];
        latencies.map(Edit::Latency).to_vec()
    },
    |shrinker| all(operations::cuts(&shrinker.script), Edit::Operations),
    |shrinker| all(operations::plainer_acts(&shrinker.script), Edit::Operations),
    |shrinker| {
        all(
            operations::plainer_places(&shrinker.script),
            Edit::Operations,
        )
    },
    |shrinker| {
        all(
            operations::plainer_names(&shrinker.script),
            Edit::Operations,
        )
    },
    |shrinker| Spacing::ALL.map(Edit::Respace)[..shrinker.spacing_rank()].to_vec(),
    |shrinker| all(faults::milder(&shrinker.script), Edit::Faults),
    |shrinker| all(operations::pairs(&shrinker.script), Edit::Operations),
    |shrinker| {
        let is_open = shrinker.best.operations() > FEW && !shrinker.best.network.steady;
        let seeds = 0..if is_open { SEEDS } else { 0 };
        let suspects = (0..shrinker.sighting.suspects.len())
            .map(Some)
            .chain([None]);
        suspects
            .flat_map(|which| seeds.clone().map(move |seed| Edit::Steady(seed, which)))
            .collect()
    },
];

/// So many operations are few enough to be read as they are.
const FEW: usize = 10;

/// How many excerpts are tried.
const EXCERPTS: u64 = 1_500;

/// How many seeds are tried for steady fates.
const SEEDS: u64 = 500;

/// Removes many faults of a program's plan at once. Each costs more than an operation, and says more about the failure.
fn first_fault_cuts(shrinker: &Shrinker) -> Vec<Edit> {
    if shrinker.best.program.is_none() {
        return Vec::new();
    }
    let cuts = all(faults::first_cuts(&shrinker.script), Edit::Faults);
    [vec![Edit::DropIdle], cuts].concat()
}

/// Removes halves and quarters of a program's long plan, which makes all further tries cheaper.
fn large_cuts(shrinker: &Shrinker) -> Vec<Edit> {
    if !shrinker.is_long_and_repeatable() {
        return Vec::new();
    }
    let length = shrinker.script.lines.len();
    operations::chunks(length)
        .filter(|(_, count)| (length / 5..length).contains(count))
        .map(|(from, count)| Edit::Operations(OperationEdit::Drop { from, count }))
        .collect()
}

fn all<T>(edits: Vec<T>, edit: fn(T) -> Edit) -> Vec<Edit> {
    edits.into_iter().map(edit).collect()
}

impl Edit {
    /// The edited script, or `None` if the edit does not apply.
    fn apply(self, shrinker: &Shrinker) -> Option<TimedScript> {
        let mut edited = shrinker.script.clone();
        match self {
            Self::Suspects(which, spacing) => {
                let suspects = shrinker.sighting.suspects.get(which)?;
                edited.lines.retain(|line| suspects.contains(&line.origin));
                if let Some(spacing) = spacing {
                    edited.respace(spacing);
                }
            }
            Self::Race(seed) => {
                race::isolate(&mut edited, shrinker.sighting.suspects.first()?, seed)?;
            }
            Self::Excerpt(seed) => {
                excerpt::excerpt(&mut edited, shrinker.sighting.suspects.first()?, seed)?;
            }
            Self::ServerExcerpt(excerpt) => {
                // The second set has the sources of contexts, too.
                let suspects = &shrinker.sighting.suspects;
                excerpt.apply(&mut edited, suspects.get(1).or(suspects.first())?)?;
            }
            Self::DropIdle => {
                let mut position = 0;
                edited.plan.faults.retain(|_| {
                    position += 1;
                    !shrinker.sighting.idle.contains(&(position - 1))
                });
            }
            Self::InstantWork => edited.plan.network.seed = edited.plan.seed_for_instant_work()?,
            Self::Operations(edit) => edit.apply(&mut edited)?,
            Self::Faults(edit) => edit.apply(&mut edited)?,
            Self::Counts(edit) => edit.apply(&mut edited),
            Self::Latency(ns) => edited.set_latency(ns),
            Self::Respace(spacing) => edited.respace(spacing),
            Self::Steady(seed, which) => {
                if let Some(which) = which {
                    let suspects = shrinker.sighting.suspects.get(which)?;
                    edited.lines.retain(|line| suspects.contains(&line.origin));
                }
                let network = &mut edited.plan.network;
                network.steady = true;
                network.seed = network.seed.wrapping_add(seed);
                if seed > 0 {
                    let random = &mut Random::new(network.seed, Purpose::Shape);
                    edited.jitter_times(random);
                }
            }
        }
        Some(edited)
    }
}

/// How many random variations of a plan with this many operations are tried without success before
/// shrinking ends. Few failures need more than four operations, and chance hardly ever reduces
/// three to two.
fn max_failed_variations(operations: usize) -> usize {
    match operations {
        0..=3 => 0,
        4 => 100,
        5 => 1_000,
        _ => 3_000,
    }
}

/// Random changes end after this many plans in a row that were seen before.
const MAX_REPETITIONS: usize = 100;

impl Shrinker {
    /// Starts with a failing plan.
    pub fn new(failing: Plan, hints: &ShrinkHints) -> Self {
        Self::on(NetworkKind::Simulated, failing, hints)
    }

    /// The same for runs on a network.
    pub fn on(network: NetworkKind, failing: Plan, sighting: &ShrinkHints) -> Self {
        let mut shrinker = Self {
            network,
            script: TimedScript::new(&failing, sighting),
            sighting: sighting.clone(),
            candidate: None,
            seen: BTreeSet::from([digest(&failing)]),
            stages: &[],
            stage: 0,
            edits: Vec::new(),
            next: 0,
            improved: false,
            wanderer: Wanderer::new(failing.network.seed),
            wandered: 0,
            proposed_count: None,
            rejected_count: 0,
            best: failing,
        };
        shrinker.begin();
        shrinker
    }

    /// The smallest plan that is known to fail.
    pub fn best(&self) -> &Plan {
        &self.best
    }

    /// The plan that was proposed last and not yet accepted, or else the best one.
    pub fn current(&self) -> &Plan {
        self.candidate.as_ref().unwrap_or(&self.best)
    }

    /// The size to which the latest proposal has cut the [backlog](Plan::backlog_writes), if it has.
    pub const fn proposed_count(&self) -> Option<usize> {
        self.proposed_count
    }

    /// Proposes the next smaller plan, or `None` when nothing is left to try.
    pub fn propose(&mut self) -> Option<&Plan> {
        self.candidate = None;
        self.rejected_count = self.proposed_count.take().unwrap_or(self.rejected_count);
        while self.stage < self.stages.len() {
            if let Some(&edit) = self.edits.get(self.next) {
                self.next += 1;
                if let Some(edited) = edit.apply(self)
                    && self.propose_if_new(edited.to_plan())
                {
                    if let Edit::Counts(edit) = edit {
                        self.proposed_count = edit.count();
                    }
                    return self.candidate.as_ref();
                }
                continue;
            }
            self.stage += 1;
            if self.stage == self.stages.len() && self.improved {
                self.begin();
            } else if let Some(edits) = self.stages.get(self.stage) {
                self.edits = edits(self);
                self.next = 0;
            }
        }
        if self.network == NetworkKind::Namespaces || self.best.is_scenario() {
            return None;
        }
        let mut repetitions = 0;
        while self.wandered < max_failed_variations(self.best.operations())
            && repetitions < MAX_REPETITIONS
        {
            let varied = self.wanderer.vary(&self.script).to_plan();
            if varied.operations() <= self.best.operations() && self.propose_if_new(varied) {
                self.wandered += 1;
                return self.candidate.as_ref();
            }
            repetitions += 1;
        }
        None
    }

    /// Accepts the last proposal, which still fails. `sighting` is what its run showed.
    pub fn accept(&mut self, sighting: &ShrinkHints) {
        let Some(plan) = self.candidate.take() else {
            return;
        };
        self.script = TimedScript::new(&plan, sighting);
        self.sighting.clone_from(sighting);
        if self.stage < self.stages.len() {
            let has_lost_backlog = self.best.has_backlog() && !plan.has_backlog();
            self.best = plan;
            if has_lost_backlog {
                self.proposed_count = None;
                return self.begin();
            }
            self.improved = true;
            // The positions have shifted, so continue near the same place in the new list.
            self.edits = self.stages[self.stage](self);
            self.next = match self.proposed_count.take() {
                // A bisection begins again, between its new bounds.
                Some(_) => 0,
                None => self.next.saturating_sub(1),
            };
        } else if plan.size() < self.best.size() {
            self.best = plan;
            self.wandered = 0;
            self.begin();
        }
    }

    /// Whether the plan is a long one for a program, outside real time.
    fn is_long_and_repeatable(&self) -> bool {
        self.best.program.is_some()
            && self.best.time != Time::Real
            && self.script.lines.len() > 2 * FEW
    }

    /// Starts over with the first edits on the current plan.
    fn begin(&mut self) {
        self.stages = match self.network {
            _ if self.best.has_backlog() => &BACKLOG_STAGES,
            _ if self.best.is_scenario() => &SCENARIO_STAGES,
            NetworkKind::Simulated => &STAGES,
            NetworkKind::Namespaces => &SERVER_STAGES,
        };
        self.stage = 0;
        self.edits = self.stages[0](self);
        self.next = 0;
        self.improved = false;
    }

    /// Proposes a plan, if it was not proposed before and a correct store can pass it.
    fn propose_if_new(&mut self, plan: Plan) -> bool {
        let is_permitted = !loses_too_many_disks(&plan, &self.best)
            && moving_clients(&plan) <= moving_clients(&self.best)
            // A smaller cluster may not survive an upgrade at all.
            && (plan.nodes == self.best.nodes || !plan.has_upgrades());
        let new = is_permitted && self.seen.insert(digest(&plan));
        self.candidate = new.then_some(plan);
        new
    }

    /// The rank of the plan's spacing in [`Spacing::ALL`], where plainer ones come first.
    fn spacing_rank(&self) -> usize {
        let is = |spacing: &Spacing| {
            let mut respaced = self.script.clone();
            respaced.respace(*spacing);
            respaced.to_plan() == self.best
        };
        let all = &Spacing::ALL;
        all.iter().position(is).unwrap_or(all.len())
    }
}

/// The number of a plan's clients that move between nodes although they should stay.
fn moving_clients(plan: &Plan) -> usize {
    let moves = |steps: &&Vec<PlanStep>| steps.windows(2).any(|two| two[0].node != two[1].node);
    plan.clients
        .iter()
        .filter(|steps| plan.binds_clients() && moves(steps))
        .count()
}

/// A digest of everything that shrinking changes. A collision only means that one plan is not
/// tried.
fn digest(plan: &Plan) -> u64 {
    struct Sink(DefaultHasher);
    impl fmt::Write for Sink {
        fn write_str(&mut self, text: &str) -> fmt::Result {
            self.0.write(text.as_bytes());
            Ok(())
        }
    }
    let mut sink = Sink(DefaultHasher::new());
    let changed = (
        (plan.nodes, &plan.keys, &plan.values, &plan.network),
        (&plan.clients, &plan.faults),
    );
    // Writing to the hasher cannot fail.
    let _ = write!(sink, "{changed:?}");
    sink.0.finish()
}

/// The result of shrinking.
#[derive(Clone, Debug)]
pub struct ShrinkResult {
    /// The smallest plan that still fails.
    pub plan: Plan,
    /// How many plans were tried.
    pub tries: u64,
}
