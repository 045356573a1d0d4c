//! Runs a subject many times and climbs the ladder of faults again and again.
//!
//! A climb has one run on each rung, so a bug that only shows on a high rung is found early, however many
//! runs the lower rungs have. Run `k` of each rung has the seed `seed + k`. Several runs may go on in
//! parallel: they are started in batches, rely only on what earlier batches have shown, and are counted in
//! their order up to the first finding. So the result does not depend on the number of threads; only the
//! number of runs may depend on their speed.

use std::{
    ops::Range,
    sync::{
        Mutex, PoisonError,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use sibcheck_base::{interrupt::Interrupt, stopwatch::Stopwatch};
use sibcheck_simulator::plans::{Plan, Shape, Time, fewest_runs};

use super::{Coverage, FaultLevel, FirstFailure, Purpose, RunError, Subject, Tally, TimeBudget};

/// The time for all runs, unless their number is given.
const BUDGET: Duration = Duration::from_secs(10);

/// The same for each rung that replaces leaders: many mistakes show only after several changes in a certain
/// order.
const BUDGET_OF_LEADERS: Duration = Duration::from_secs(20);

/// After this time there are no more runs of something slow, even if they were too few.
const LONGEST: Duration = Duration::from_secs(30);

/// The most runs on a rung, even if they are fast.
const MOST_RUNS: u64 = 500;

/// The number of runs on rungs that leave the leader alone, if nodes follow one: mistakes in following it need
/// faults. So many are also made on rungs that act on messages between nodes, as long as there are none.
const LOWER_RUNS: u64 = 1;

/// The number of runs in a batch, rounded up to whole climbs. That is enough for a few processors, and few
/// runs are wasted after a finding.
const BATCH: usize = 8;

/// How many runs there are.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Effort {
    /// As many as fit in ten seconds, or 20 to 40 if nodes follow a leader: on each rung at most 500, and at
    /// least 8, or 4 if runs have several groups, unless that takes more than half a minute.
    #[default]
    Usual,
    /// As many as fit in this time.
    For(Duration),
    /// As many as planned for each rung.
    Planned,
}

/// Many runs of one subject.
#[derive(Debug)]
pub struct CampaignOn<'a, S: Subject> {
    /// The store or program.
    pub subject: &'a S,
    /// The bounds of the plans. Each rung replaces the faults.
    pub shape: Shape,
    /// The rungs of the ladder, with their faults and results.
    pub rungs: Vec<FaultLevel>,
    /// The seed of the first run of each rung.
    pub seed: u64,
    /// How many runs there are.
    pub effort: Effort,
    /// The most parallel runs. In real time there is only one.
    pub jobs: usize,
    /// Statistics over the runs.
    pub tally: Tally,
}

/// Runs on one rung that a thread makes one after the other.
struct Task {
    rung: usize,
    seeds: Range<u64>,
    /// The number of the first run.
    number: u64,
}

/// What the runs of a task have given, up to the first finding.
struct Part<S: Subject> {
    tally: Tally,
    /// The rung with the results of these runs only.
    rung: FaultLevel,
    shown: Vec<S::Shown>,
    found: Option<FirstFailure>,
    interrupted: bool,
}

/// The result of a task, or `None` if it was skipped because of an earlier finding or an interrupt.
type Done<S> = Option<Result<Part<S>, RunError>>;

impl<'a, S: Subject> CampaignOn<'a, S> {
    /// A campaign with the usual number of runs, one after the other.
    pub fn new(subject: &'a S, shape: Shape, rungs: Vec<FaultLevel>, seed: u64) -> Self {
        Self {
            subject,
            shape,
            rungs,
            seed,
            effort: Effort::default(),
            jobs: 1,
            tally: Tally::default(),
        }
    }

    /// Runs until a run violates its claim, a node fails, all runs are done, or `interrupt` is raised.
    /// `progress` gets the number of finished runs and the planned total.
    ///
    /// # Errors
    ///
    /// When the operating system refused something, or a run was interrupted.
    pub fn run(
        &mut self,
        interrupt: &Interrupt,
        mut progress: impl FnMut(u64, u64),
    ) -> Result<Option<FirstFailure>, RunError> {
        self.run_while(interrupt, |done, all| {
            progress(done, all);
            true
        })
    }

    /// Does the same as [`CampaignOn::run`]. `go_on` also returns whether to continue.
    ///
    /// # Errors
    ///
    /// As [`CampaignOn::run`].
    pub fn run_while(
        &mut self,
        interrupt: &Interrupt,
        go_on: impl FnMut(u64, u64) -> bool,
    ) -> Result<Option<FirstFailure>, RunError> {
        self.run_within(TimeBudget::alone(), interrupt, go_on)
    }

    /// Does the same as [`CampaignOn::run_while`], in a share of the usual time of a check.
    #[doc(hidden)]
    pub fn run_within(
        &mut self,
        allowance: TimeBudget,
        interrupt: &Interrupt,
        mut go_on: impl FnMut(u64, u64) -> bool,
    ) -> Result<Option<FirstFailure>, RunError> {
        let watch = Stopwatch::start();
        let first_runs = fewest_runs(self.shape.groups);
        let budget = allowance.share_of(self.budget());
        let available = allowance.for_runs();
        // The number of climbs, unless each rung has a planned number of runs.
        let mut climbs = first_runs;
        // The number of runs that each rung has had.
        let mut made = vec![0; self.rungs.len()];
        let (mut climb, mut done) = (0, 0);
        while !interrupt.is_raised() {
            let elapsed = watch.elapsed();
            let mut at_once = self.climbs_at_once(climb);
            match self.effort {
                Effort::Usual if climb > 0 => {
                    if climb == first_runs {
                        climbs += more_climbs(budget.saturating_sub(elapsed), elapsed, climb);
                    }
                    let fitting = climbs_in(available.saturating_sub(elapsed), elapsed, climb);
                    at_once = at_once.min(fitting);
                    if fitting == 0 || elapsed > LONGEST.max(budget) {
                        climbs = climb;
                    }
                }
                Effort::For(budget) if climb >= first_runs && elapsed <= budget => {
                    at_once =
                        climbs_in(budget.saturating_sub(elapsed), elapsed, climb).clamp(1, at_once);
                    climbs = climb + at_once;
                }
                _ => {}
            }
            if self.effort != Effort::Planned {
                self.plan_climbs(climbs);
            }
            let next = climb + at_once;
            let tasks = self.tasks(&mut made, next);
            if tasks.is_empty() {
                break;
            }
            let results = interrupt.cancellable(|| self.batch(&tasks, interrupt));
            for (task, result) in tasks.iter().zip(results) {
                let Some(part) = result else {
                    return Ok(None);
                };
                let part = part?;
                let interrupted = part.interrupted;
                let found = self.add(task.rung, part);
                done += task.seeds.end - task.seeds.start;
                let all = self.rungs.iter().map(|rung| rung.planned).sum();
                if found.is_some() || interrupted || !go_on(done, all) {
                    return Ok(found);
                }
            }
            climb = next;
        }
        Ok(None)
    }

    /// Whether a rung has only a few runs, because its faults do not hit the leader that nodes follow.
    fn spares_leaders(&self, rung: &FaultLevel) -> bool {
        let mut faults = rung.faults.iter();
        self.shape.recovery.is_some() && !faults.any(|fault| fault.is_of_leaders())
    }

    /// The usual time for all runs.
    fn budget(&self) -> Duration {
        let rungs = self.rungs.iter();
        let replacing = rungs.filter(|rung| !self.spares_leaders(rung)).count();
        match self.shape.recovery {
            Some(_) => BUDGET_OF_LEADERS * u32::try_from(replacing).unwrap_or(1).clamp(1, 2),
            None => BUDGET,
        }
    }

    /// Plans so many runs for each rung, but few for those that cannot show much. A rung whose faults had no messages to
    /// act on catches up as soon as a run has any.
    fn plan_climbs(&mut self, climbs: u64) {
        for position in 0..self.rungs.len() {
            let rung = &self.rungs[position];
            let few = self.spares_leaders(rung) && position + 1 < self.rungs.len()
                || position > 0 && self.coverage().is_dormant(rung);
            self.rungs[position].planned = if few { climbs.min(LOWER_RUNS) } else { climbs };
        }
    }

    /// What the runs so far have exercised.
    #[doc(hidden)]
    pub fn coverage(&self) -> Coverage<'_> {
        Coverage {
            shape: &self.shape,
            tally: &self.tally,
            levels: &self.rungs,
            faults: &[],
        }
    }

    /// The most climbs in the next batch.
    fn climbs_at_once(&self, climb: u64) -> u64 {
        let first_runs = fewest_runs(self.shape.groups);
        // The first climb shows what the later ones may rely on.
        let most = match climb {
            0 => 1,
            _ if S::IN_A_ROW > 1 => S::IN_A_ROW * self.jobs.max(1) as u64,
            _ => BATCH.div_ceil(self.rungs.len().max(1)) as u64,
        };
        if climb < first_runs {
            return most.min(first_runs - climb);
        }
        most
    }

    /// The planned runs before the climb `end` that are not among those `made` on each rung, to which they are added.
    fn tasks(&self, made: &mut [u64], end: u64) -> Vec<Task> {
        let mut tasks = Vec::new();
        loop {
            let limit = |rung: usize| end.min(self.rungs[rung].planned);
            let behind = (0..made.len()).filter(|rung| made[*rung] < limit(*rung));
            let Some(rung) = behind.min_by_key(|rung| made[*rung]) else {
                return tasks;
            };
            let seeds = made[rung]..limit(rung).min(made[rung] + S::IN_A_ROW);
            made[rung] = seeds.end;
            let number = self.subject.next_run();
            tasks.push(Task {
                rung,
                seeds,
                number,
            });
        }
    }

    /// Does runs in parallel. Runs after a finding are skipped or cancelled.
    fn batch(&self, tasks: &[Task], interrupt: &Interrupt) -> Vec<Done<S>> {
        let known = self.subject.known();
        let threads = if self.shape.time == Time::Real || S::was_in_real_time(&known) {
            1
        } else {
            self.jobs.clamp(1, tasks.len().max(1))
        };
        let (next, found) = (AtomicUsize::new(0), AtomicUsize::new(usize::MAX));
        let results: Mutex<Vec<Done<S>>> = Mutex::new(tasks.iter().map(|_| None).collect());
        let work = || {
            loop {
                let position = next.fetch_add(1, Ordering::Relaxed);
                let Some(task) = tasks.get(position) else {
                    return;
                };
                if interrupt.is_raised() || position > found.load(Ordering::Relaxed) {
                    return;
                }
                let result = self.part(task, &known, interrupt);
                if result.as_ref().map_or(true, |part| part.found.is_some()) {
                    found.fetch_min(position, Ordering::Relaxed);
                }
                let mut results = results.lock().unwrap_or_else(PoisonError::into_inner);
                results[position] = Some(result);
                let up_to_finding = results.get(..=found.load(Ordering::Relaxed).min(tasks.len()));
                if !S::IS_DETERMINISTIC
                    && up_to_finding.is_some_and(|results| results.iter().all(Option::is_some))
                {
                    interrupt.cancel();
                }
            }
        };
        if threads == 1 {
            work();
        } else {
            std::thread::scope(|scope| {
                for _ in 0..threads {
                    scope.spawn(work);
                }
            });
        }
        results.into_inner().unwrap_or_else(PoisonError::into_inner)
    }

    /// Does the runs of a task until one is a finding.
    fn part(
        &self,
        task: &Task,
        known: &S::Shown,
        interrupt: &Interrupt,
    ) -> Result<Part<S>, RunError> {
        let of = &self.rungs[task.rung];
        let mut part = Part {
            tally: Tally::default(),
            rung: FaultLevel::new(of.name, of.faults.clone(), of.own.clone()),
            shown: Vec::new(),
            found: None,
            interrupted: false,
        };
        for run in task.seeds.clone() {
            if interrupt.is_raised() {
                part.interrupted = true;
                break;
            }
            let seed = self.seed.wrapping_add(run);
            let mut shape = self.shape_of(task.rung);
            let mut plan = self.subject.plan(seed, &shape);
            let subject = self.subject;
            let (observed, shown) = subject.attempt(&plan, Purpose::Search, task.number, known)?;
            if S::was_in_real_time(&shown) && plan.time != Time::Real {
                // The command that repeats the run must ask for real time, too.
                shape = in_real_time(shape);
                plan = subject.plan(seed, &shape);
            }
            part.shown.push(shown);
            let finding = observed.is_finding();
            if !finding || observed.is_violation() {
                part.tally.count(&plan, &observed.judged);
            }
            if finding {
                part.rung.failed = true;
                if observed.failure.is_none() && observed.judged.run.cut_short.is_none() {
                    drop_unreached_steps(&mut plan, &observed.judged.run.steps);
                }
                part.found = Some(FirstFailure {
                    command: subject.command_of_run(seed, &shape),
                    seed,
                    plan,
                    observed,
                });
                break;
            }
            part.rung.count(&plan, &observed.judged);
        }
        Ok(part)
    }

    /// Adds the results of a task, and returns the finding if there is one.
    fn add(&mut self, rung: usize, part: Part<S>) -> Option<FirstFailure> {
        if self.shape.time != Time::Real && part.shown.iter().any(S::was_in_real_time) {
            self.shape = in_real_time(self.shape.clone());
        }
        for shown in part.shown {
            self.subject.learn(shown);
        }
        self.tally.add(&part.tally);
        self.rungs[rung].add(part.rung);
        part.found
    }

    /// The bounds of the plans of a rung.
    fn shape_of(&self, rung: usize) -> Shape {
        let mut shape = self.shape.clone();
        if let Some(rung) = self.rungs.get(rung) {
            shape.faults.clone_from(&rung.faults);
            shape.bursts = rung.bursts;
        }
        shape
    }

    /// The plan of a rung for a seed.
    pub fn plan(&self, rung: usize, seed: u64) -> Plan {
        self.subject.plan(seed, &self.shape_of(rung))
    }
}

/// Removes the steps that a time limit has cut off, so that the plan gives the same run without that limit.
fn drop_unreached_steps(plan: &mut Plan, begun: &[(usize, usize)]) {
    let mut reached = vec![0; plan.clients.len()];
    for (client, step) in begun {
        reached[*client] = step + 1;
    }
    for (steps, reached) in plan.clients.iter_mut().zip(reached) {
        steps.truncate(reached);
    }
}

/// The same bounds for plans in real time.
fn in_real_time(shape: Shape) -> Shape {
    Shape {
        time: Time::Real,
        period: None,
        ..shape
    }
}

/// How many climbs fit in the time left, estimated from those so far.
fn climbs_in(left: Duration, elapsed: Duration, climbs: u64) -> u64 {
    let each = (elapsed.as_nanos() / u128::from(climbs.max(1))).max(1);
    u64::try_from(left.as_nanos() / each).unwrap_or(u64::MAX)
}

/// How many more climbs fill the time left, but never too many.
fn more_climbs(left: Duration, elapsed: Duration, climbs: u64) -> u64 {
    let more = climbs_in(left, elapsed, climbs);
    more.min(MOST_RUNS.saturating_sub(climbs))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_number_of_climbs_fills_ten_seconds() {
        let second = Duration::from_secs(1);
        assert_eq!(more_climbs(second * 9, second, 2), 18);
        assert_eq!(more_climbs(second, second * 9, 9), 1);
        assert_eq!(more_climbs(Duration::ZERO, second * 11, 3), 0);
        let at_once = more_climbs(second * 10, Duration::from_nanos(3), 3);
        assert_eq!(at_once, MOST_RUNS - 3);
    }
}
