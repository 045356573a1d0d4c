//! Aims crashes and disk errors at the distinct file operations of a program, after ALICE (Pillai et al. 2014).
//!
//! A run is a function of its plan. So the plan of a run that reached a file operation, with one more fault, crashes there.
//! What follows that crash is no longer known. Further crashes in the same run are aimed only roughly, at sites that none has hit.

use std::{cmp::Reverse, collections::BTreeMap, sync::Arc};

use sibcheck_base::sorting::{Gather as _, Order};
use sibcheck_campaign::CheckedRun;
use sibcheck_checkers::Claim;
use sibcheck_simulator::{
    plans::{
        Plan, Shape, StepPosition,
        restarts::{AfterRestart, Aim, CrashPoint, Ending},
    },
    simulation::{Nanos, Outage},
    workloads::Dialect,
};

use super::START_COST;
use crate::driver::FileOperations;

/// The most sites that are remembered.
const MAX_SITES: usize = 1_000;

/// The number of operations that are remembered of a site.
const POINTS_PER_SITE: usize = 4;

/// The latest occurrence for each. The first tries are cheap, and later ones get deep into the run.
const LATEST_OCCURRENCES: [usize; POINTS_PER_SITE] = [8, 24, 72, usize::MAX];

/// The most sites that a plan aims at after its first.
const MAX_FURTHER_SITES: usize = 6;

/// A site counts as common if no other is more than so many times as frequent.
const MAX_RARITY: usize = 10;

/// The number of runs in which a site is tried.
const RUNS_PER_SITE: usize = 3;

/// One in so many plans prefers the sites of starts. They are many and rare, and would crowd the others out.
const START_PLANS: usize = 3;

/// A job with fewer file operations is a plain write, and no compaction.
const MIN_JOB_LENGTH: u32 = 4;

/// The most plans at once. Their runs show further sites, and which ones were hit.
const MAX_PLANS_PER_CALL: usize = 14;

/// A run in which a site was reached.
#[derive(Debug)]
struct SourceRun {
    run: Plan,
    /// The time and the step of each client operation.
    begun: Vec<(Nanos, StepPosition)>,
    cost: u64,
}

impl SourceRun {
    /// The expected cost of a plan that repeats a part of this run.
    fn cost_of(&self, plan: &Plan) -> u64 {
        let starts = |plan: &Plan| {
            let deaths = plan
                .faults
                .iter()
                .filter(|fault| fault.what.death().is_some());
            (u64::from(plan.nodes) + deaths.count() as u64) * START_COST
        };
        let events = self.cost.saturating_sub(starts(&self.run));
        starts(plan) + events * plan.operations() as u64 / self.run.operations().max(1) as u64
    }
}

/// A distinct file operation.
#[derive(Debug)]
struct Site {
    source: Arc<SourceRun>,
    /// Some of its occurrences in that run, spread over it.
    points: [CrashPoint; POINTS_PER_SITE],
    /// How a further crash may reach it.
    aim: Option<Aim>,
    /// The number of those that were aimed at it.
    further_tries: usize,
    /// The position of the ending of its first plan, from which on the endings take turns.
    first_ending: usize,
    /// The number of its occurrences in all runs.
    count: usize,
    /// The number of plans that were aimed at it.
    tries: usize,
    /// The same for disk errors.
    error_tries: usize,
    /// Whether all plans for its source have been made.
    is_done: bool,
    is_hit: bool,
    is_of_directed_run: bool,
}

/// File operations that a node makes in one go, such as those of a snapshot: the node, and when they began.
type Job = (u32, Nanos);

impl Site {
    /// The job of its first point.
    const fn job(&self) -> Job {
        (self.points[0].node, self.points[0].since)
    }

    /// Whether a power loss at it may tear a record.
    const fn can_tear(&self) -> bool {
        self.points[0].can_tear
    }

    /// Whether no crash has hit it or was aimed at it.
    const fn is_untried(&self) -> bool {
        !self.is_hit && self.tries == 0 && self.further_tries == 0
    }
}

/// The sites that runs have reached, by their hashes.
#[derive(Debug, Default)]
pub(super) struct CrashSites {
    sites: BTreeMap<u64, Site>,
    /// The number of aimed plans so far.
    plans: usize,
    /// Whether the next plan has a disk error, if there are both kinds.
    is_turn_of_errors: bool,
}

impl CrashSites {
    /// Adds the file operations of a run.
    pub(super) fn add_run(
        &mut self,
        plan: &Plan,
        run: &CheckedRun,
        operations: &FileOperations,
        cost: u64,
    ) {
        // The times of a scenario are not those of its run.
        if operations.by_site.is_empty() || plan.is_scenario() {
            return;
        }
        let times = run.operations().map(|operation| Nanos(operation.invoked));
        let source = Arc::new(SourceRun {
            run: plan.clone(),
            begun: times.zip(run.record.steps.iter().copied()).collect(),
            cost,
        });
        for (hash, points) in &operations.by_site {
            // At the first occurrence there is little to lose.
            let point = |index: usize| {
                let spread = ((points.len() - 1) * (index + 1)).div_ceil(POINTS_PER_SITE + 1);
                points[spread.min(LATEST_OCCURRENCES[index])]
            };
            let site = Site {
                source: Arc::clone(&source),
                points: std::array::from_fn(point),
                aim: operations.aims.get(hash).copied(),
                count: points.len(),
                further_tries: 0,
                first_ending: 0,
                tries: 0,
                error_tries: 0,
                is_done: false,
                is_hit: operations.hit.contains(hash),
                is_of_directed_run: false,
            };
            self.add(*hash, site);
        }
    }

    /// Adds the sites of other runs.
    pub(super) fn merge(&mut self, other: Self) {
        for (hash, site) in other.sites {
            self.add(hash, site);
        }
    }

    /// Adds the sites of a directed run.
    pub(super) fn merge_directed(&mut self, mut other: Self) {
        for site in other.sites.values_mut() {
            site.is_of_directed_run = true;
        }
        self.merge(other);
    }

    fn add(&mut self, hash: u64, site: Site) {
        if let Some(known) = self.sites.get_mut(&hash) {
            known.count += site.count;
            known.is_hit |= site.is_hit;
            // A random run may reach the site with nothing to lose, and costs more.
            let is_better =
                site.is_of_directed_run && !known.is_of_directed_run && known.tries == 0;
            if is_better || known.is_done && !site.is_of_directed_run {
                known.is_done = false;
                known.is_of_directed_run = site.is_of_directed_run;
                known.source = site.source;
                known.points = site.points;
            }
        } else if self.sites.len() < MAX_SITES {
            self.sites.insert(hash, site);
        }
    }

    /// Whether a node has crashed at each site.
    pub(super) fn hits(&self) -> BTreeMap<u64, bool> {
        self.sites
            .iter()
            .map(|(hash, site)| (*hash, site.is_hit))
            .gather()
    }

    /// The next plans that are aimed at a site: one, and more while they are expected to cost less than `budget`. Given bounds
    /// for disk errors, every other plan has one.
    pub(super) fn next_plans(
        &mut self,
        shape: &Shape,
        of_errors: Option<&Shape>,
        budget: u64,
    ) -> Vec<Plan> {
        let (mut plans, mut spent) = (Vec::new(), 0);
        while spent <= budget
            && plans.len() < MAX_PLANS_PER_CALL
            && let Some((plan, cost)) = self.next_plan(shape, of_errors)
        {
            plans.push(plan);
            spent += cost;
        }
        plans
    }

    /// The next such plan, and its expected cost.
    fn next_plan(&mut self, shape: &Shape, of_errors: Option<&Shape>) -> Option<(Plan, u64)> {
        let Some(of_errors) = of_errors else {
            return self.next_crash(shape);
        };
        self.is_turn_of_errors ^= true;
        if self.is_turn_of_errors {
            self.next_error(shape, of_errors)
                .or_else(|| self.next_crash(shape))
        } else {
            self.next_crash(shape)
                .or_else(|| self.next_error(shape, of_errors))
        }
    }

    /// The next plan with a disk error. The sites take turns, the most frequent first: those of requests have the most to lose.
    fn next_error(&mut self, shape: &Shape, of_errors: &Shape) -> Option<(Plan, u64)> {
        let open = self.sites.values_mut().filter(|site| {
            site.error_tries < Plan::AIMED_ERRORS && is_within(&site.source.run, shape)
        });
        let site = open.min_by_key(|site| (site.error_tries, Reverse(site.count)))?;
        let SourceRun { run, begun, .. } = &*site.source;
        let point = site.points[site.error_tries % POINTS_PER_SITE];
        let plan = run.with_error_at(begun, point, site.error_tries, of_errors);
        site.error_tries += 1;
        let cost = site.source.cost_of(&plan) + START_COST;
        Some((plan, cost))
    }

    /// The next plan with a crash.
    ///
    /// A site's run gets a plan for each allowed outage, and one in which all nodes go down and no write follows. If there are
    /// peers, which would repair the damage, a site begins with that one, apart from every other untried site. One that can tear
    /// begins with that. The sites take turns: first the end of the longest job, then those that can tear, then those that were
    /// not hit, and of these the beginning of the longest job, or else the rarest.
    fn next_crash(&mut self, shape: &Shape) -> Option<(Plan, u64)> {
        let mut outages = Outage::allowed(shape);
        outages.retain(|outage| *outage != Outage::Stop);
        let mildest = *outages
            .iter()
            .min_by_key(|outage| **outage != Outage::Crash)?;
        let all_down_at = if shape.nodes > 1 { 0 } else { outages.len() };
        outages.insert(all_down_at, mildest);
        self.plans += 1;
        let prefers_starts = self.plans.is_multiple_of(START_PLANS);
        let mut job_lengths: BTreeMap<Job, usize> = BTreeMap::new();
        for site in self.sites.values().filter(|site| site.is_untried()) {
            *job_lengths.entry(site.job()).or_default() += 1;
        }
        let job_end = self.end_of_longest_job(shape);
        let open = self.sites.iter_mut().filter(|(_, site)| {
            !site.is_done
                && site.tries < RUNS_PER_SITE * outages.len()
                && is_within(&site.source.run, shape)
        });
        let (hash, site) = open.min_by_key(|(hash, site)| {
            (
                job_end != Some(**hash),
                site.points[0].is_of_start != prefers_starts,
                site.tries,
                !site.can_tear(),
                site.is_hit,
                !site.is_untried(),
                Reverse(job_lengths.get(&site.job()).copied()),
                site.points[0].nth,
                site.count,
            )
        })?;
        let tearing = outages.iter().position(|outage| *outage == Outage::Torn);
        if job_end == Some(*hash) {
            site.first_ending = all_down_at;
        } else if let Some(tearing) = tearing.filter(|_| site.can_tear()) {
            site.first_ending = tearing;
        } else if site.is_untried() && shape.nodes > 1 {
            site.first_ending = (self.plans + 1) % 2;
        }
        let turn = (site.first_ending + site.tries) % outages.len();
        let hits_all = turn == all_down_at;
        let ending = Ending {
            outage: outages[turn],
            hits_all,
            is_cut_off: outages[turn] == Outage::Torn && shape.may_cut_off_writer(),
            after_restart: if hits_all {
                AfterRestart::Reads
            } else {
                AfterRestart::SecondOutage
            },
        };
        let (job, point) = (site.job(), site.points[site.tries % POINTS_PER_SITE]);
        site.tries += 1;
        site.is_done = site.tries.is_multiple_of(outages.len());
        let source = Arc::clone(&site.source);
        // Further crashes come with writes. Under the claim eventual, these could repair a loss before a read must show it.
        let is_last = hits_all && shape.claim == Claim::Eventual;
        let further = if is_last {
            Vec::new()
        } else {
            self.further_aims(job, point.node, ending)
        };
        let plan = ending.at_crash_point(&source.run, &source.begun, point, &further);
        let cost = source.cost_of(&plan);
        Some((plan, cost))
    }

    /// The site that ends the longest job of a request, unless a plan was aimed at it. A compaction leaves files as nothing else
    /// does, such as an empty log, and the next write changes that again.
    fn end_of_longest_job(&self, shape: &Shape) -> Option<u64> {
        let of_requests = self.sites.iter().filter(|(_, site)| {
            let is_of_request = |aim: Aim| !aim.is_of_start && !aim.is_of_peer;
            site.aim.is_some_and(is_of_request) && is_within(&site.source.run, shape)
        });
        let (hash, site) = of_requests.max_by_key(|(_, site)| site.points[0].nth)?;
        (site.tries == 0 && site.points[0].nth >= MIN_JOB_LENGTH).then_some(*hash)
    }

    /// The aims of the crashes that follow one of `node` in a job.
    ///
    /// A node that was interrupted in a job usually begins it again, so the job's other operations are hit in their order. Then
    /// come those that a restart or almost any write reaches: the untried ones, and the others if each crash tears anew.
    /// A node that is cut off gets all crashes, and none at a message from a peer.
    fn further_aims(&mut self, job: Job, node: u32, ending: Ending) -> Vec<Aim> {
        let tears = ending.outage == Outage::Torn;
        let most = self.sites.values().map(|site| site.count).max();
        let is_next =
            |site: &Site| site.is_untried() && site.job() == job && !site.points[0].is_of_start;
        let is_reached = |site: &Site| {
            let is_common = Some(site.count * MAX_RARITY) >= most;
            (is_common || site.can_tear()) && tears
                || site.is_untried() && (is_common || site.points[0].is_of_start)
        };
        let mut open: Vec<&mut Site> = self.sites.values_mut().collect();
        open.retain(|site| is_next(site) || is_reached(site));
        if ending.is_cut_off {
            open.retain(|site| site.aim.is_some_and(|aim| !aim.is_of_peer));
        }
        open.order_by_key(|site| {
            let is_torn = tears && site.can_tear();
            (
                !is_next(site),
                !is_torn,
                !site.is_untried(),
                site.points[0].nth,
            )
        });
        let aims = open.into_iter().take(MAX_FURTHER_SITES).filter_map(|site| {
            let is_of_interrupted_job = is_next(site);
            site.further_tries += 1;
            site.aim.map(|aim| Aim {
                node: if is_of_interrupted_job || ending.is_cut_off {
                    node
                } else {
                    aim.node
                },
                is_of_interrupted_job,
                ..aim
            })
        });
        aims.collect()
    }
}

/// Whether a plan demands no more than some bounds do. A search withdraws the guesses that it has refuted.
fn is_within(plan: &Plan, shape: &Shape) -> bool {
    plan.claim == shape.claim
        && plan.program.as_ref().map(Dialect::model) == shape.program.as_ref().map(Dialect::model)
        && plan
            .faults
            .iter()
            .map(|fault| fault.what.name())
            .all(|name| name.is_internal() || shape.faults.contains(&name))
}

#[cfg(test)]
mod tests {
    use sibcheck_simulator::{
        plans::{SeededChoices, Time, generate},
        simulation::{FaultKind, FaultName},
        workloads::Dialect,
    };

    use super::*;

    /// The faults of the first plan for two sites of one job, on three nodes.
    fn first_faults(claim: Claim) -> Vec<FaultKind> {
        let mut shape = Shape {
            claim,
            faults: Vec::new(),
            time: Time::Virtual,
            ..Shape::of_program(Dialect::LinKv, 3)
        };
        let source = Arc::new(SourceRun {
            run: generate(&shape, &mut SeededChoices::new(1), String::new()),
            begun: Vec::new(),
            cost: 1,
        });
        let mut sites = CrashSites::default();
        for nth in [1, 2] {
            let point = CrashPoint {
                node: 0,
                since: Nanos(1),
                nth,
                at: Nanos(2),
                can_tear: false,
                is_of_start: false,
            };
            let site = Site {
                source: Arc::clone(&source),
                points: [point; POINTS_PER_SITE],
                aim: Some(Aim {
                    node: 2,
                    nth,
                    delay: Nanos(1),
                    is_of_start: false,
                    is_of_peer: false,
                    is_of_interrupted_job: false,
                }),
                count: 1,
                further_tries: 0,
                first_ending: 0,
                tries: 0,
                error_tries: 0,
                is_done: false,
                is_hit: false,
                is_of_directed_run: false,
            };
            sites.add(nth.into(), site);
        }
        shape.faults.push(FaultName::Crash);
        let plan = sites.next_plans(&shape, None, 0).remove(0);
        plan.faults.into_iter().map(|fault| fault.what).collect()
    }

    #[test]
    fn nothing_follows_a_crash_of_all_nodes_if_only_final_reads_show_a_loss() {
        assert_eq!(first_faults(Claim::Eventual).len(), 3);
        assert_eq!(first_faults(Claim::Linearizable).len(), 4);
    }

    #[test]
    fn further_crashes_go_through_the_interrupted_job_on_its_node() {
        let faults = first_faults(Claim::Linearizable);
        let crash = |nth| FaultKind::CrashAtFileOperation { node: 0, nth };
        assert_eq!([&faults[0], &faults[3]], [&crash(1), &crash(2)]);
    }
}
