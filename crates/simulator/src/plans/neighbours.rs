//! The neighbours of a kept plan: the same requests and faults with another timing.
//!
//! Shrinking leaves the narrowest plan that shows a bug, so the bug escapes it after a harmless edit of the program. A
//! neighbour demands nothing new: it has the plan's faults and claim, faults that take a node down keep their order and at
//! least their distance, and the time to settle grows with the faults.

use sibcheck_base::random::mixed;

use super::{Act, Plan, PlanStep, Time};
use crate::{
    simulation::{FaultKind, FaultName, Nanos},
    workloads::{registers, siblings},
};

/// The most neighbours of a case. With its plan and its original that makes 20 runs.
const MAX_NEIGHBOURS: usize = 18;

/// The most in real time, where each takes seconds.
const MAX_IN_REAL_TIME: usize = 6;

/// The most file operations by which a crash point of a plan with other rules is moved. Each distance is a further neighbour.
const MAX_CRASH_SHIFT: u32 = 4;

/// How a neighbour differs from its plan.
#[derive(Clone, Copy)]
struct Recipe {
    /// Whether it starts from the plan before shrinking, if that is known.
    of_original: bool,
    /// The factor of all pauses and fault times, in percent.
    percent: u64,
    /// The time that is added to each fault, in milliseconds.
    extra_ms: u64,
    /// Whether latencies, losses and the nodes' random numbers are drawn anew.
    reseeds: bool,
}

impl Recipe {
    const fn new(of_original: bool, percent: u64, extra_ms: u64, reseeds: bool) -> Self {
        Self {
            of_original,
            percent,
            extra_ms,
            reseeds,
        }
    }
}

/// The recipes, the nearest first.
const RECIPES: [Recipe; MAX_NEIGHBOURS] = [
    Recipe::new(false, 100, 10, false),
    Recipe::new(false, 100, 300, false),
    Recipe::new(false, 200, 1_000, true),
    Recipe::new(true, 100, 0, true),
    Recipe::new(false, 50, 100, true),
    Recipe::new(false, 100, 0, true),
    Recipe::new(false, 100, 10_000, false),
    Recipe::new(false, 300, 3_000, true),
    Recipe::new(true, 200, 300, true),
    Recipe::new(false, 150, 30, true),
    Recipe::new(false, 200, 0, false),
    Recipe::new(true, 100, 1_000, true),
    Recipe::new(false, 70, 0, true),
    Recipe::new(false, 100, 1_000, true),
    Recipe::new(true, 50, 100, true),
    Recipe::new(false, 300, 100, true),
    Recipe::new(true, 150, 0, true),
    Recipe::new(false, 150, 10_000, true),
];

/// The neighbours of a plan and of its `original` before shrinking, each with a description. They depend on nothing else.
pub fn neighbours(plan: &Plan, original: Option<&Plan>) -> Vec<(String, Plan)> {
    let is_real = plan.time == Time::Real;
    let mut all: Vec<(String, Plan)> = Vec::new();
    for (number, recipe) in (1..).zip(RECIPES) {
        let original = original.filter(|_| recipe.of_original);
        let parent = original.unwrap_or(plan);
        let recipe = recipe.safe_for(parent);
        let neighbour = recipe.apply(parent, number);
        let is_new = neighbour != *parent && all.iter().all(|(_, known)| *known != neighbour);
        if is_new && neighbour.validated().is_ok() && !(is_real && recipe.extra_ms > 1_000) {
            let of = if original.is_some() {
                " of the unshrunk plan"
            } else {
                ""
            };
            all.push((
                format!("variation {number}{of} ({})", recipe.describe()),
                neighbour,
            ));
        }
    }
    all.truncate(if is_real {
        MAX_IN_REAL_TIME
    } else {
        MAX_NEIGHBOURS
    });
    if plan.setup.had_other_rules {
        all.extend((1..=MAX_CRASH_SHIFT).filter_map(|shift| with_later_crashes(plan, shift)));
    }
    all
}

/// The plan with its crash points so many file operations later, if it has any. Earlier rules counted fewer operations.
fn with_later_crashes(plan: &Plan, shift: u32) -> Option<(String, Plan)> {
    let mut later = plan.clone();
    for fault in &mut later.faults {
        if let FaultKind::CrashAtFileOperation { nth, .. }
        | FaultKind::PowerLoss { nth: Some(nth), .. } = &mut fault.what
        {
            *nth = nth.saturating_add(shift);
        }
    }
    let is_new = later != *plan && later.validated().is_ok();
    is_new.then(|| (format!("a variation (crash points {shift} later)"), later))
}

/// Whether a plan has a fault that takes a node down or out of its cluster.
fn takes_nodes_down(plan: &Plan) -> bool {
    let mut names = plan.faults.iter().map(|fault| fault.what.name());
    names.any(|name| {
        name.loses_disks()
            || name.damages_files()
            || matches!(
                name,
                FaultName::Stop | FaultName::Crash | FaultName::PowerLoss | FaultName::Leave
            )
    })
}

impl Recipe {
    /// The nearest recipe that asks no more of a store than the plan does.
    fn safe_for(mut self, plan: &Plan) -> Self {
        if takes_nodes_down(plan) {
            self.percent = self.percent.max(100);
        }
        // A disk may have been lost only after its data had spread, which must then have at least as much time.
        let loses_disks = plan
            .faults
            .iter()
            .any(|fault| fault.what.name().loses_disks());
        if loses_disks {
            self.percent += 100;
        }
        if loses_disks || plan.faults.is_empty() {
            self.extra_ms = 0;
        }
        self
    }

    fn apply(self, plan: &Plan, number: u64) -> Plan {
        let (mut plan, extra) = (plan.clone(), Nanos::from_millis(self.extra_ms));
        let scaled = |time: Nanos| Nanos(time.times(self.percent).0 / 100);
        if self.reseeds {
            plan.network.seed = mixed(plan.network.seed, number);
        }
        for step in plan.clients.iter_mut().flatten() {
            step.think_ns = scaled(step.think_ns);
        }
        for fault in &mut plan.faults {
            (fault.begin_ns, fault.end_ns) = (scaled(fault.begin_ns), scaled(fault.end_ns));
        }
        plan.settle_ns = plan.settle_ns.max(scaled(plan.settle_ns)) + extra;
        if extra > Nanos::ZERO {
            lengthen_faults(&mut plan, extra);
            add_late_read(&mut plan);
        }
        plan
    }

    fn describe(self) -> String {
        let changes = [
            self.reseeds.then(|| "another seed".to_owned()),
            (self.percent != 100).then(|| format!("times at {} %", self.percent)),
            (self.extra_ms > 0).then(|| format!("faults {} ms longer", self.extra_ms)),
        ];
        changes.into_iter().flatten().collect::<Vec<_>>().join(", ")
    }
}

/// Inserts time before the end of each fault. Later faults and requests move back, so their order stays.
fn lengthen_faults(plan: &mut Plan, extra: Nanos) {
    let mut ends: Vec<_> = plan.faults.iter().map(|fault| fault.end_ns).collect();
    ends.sort_unstable();
    ends.dedup();
    let moved = |time: Nanos| time + extra.times(ends.partition_point(|end| *end <= time) as u64);
    for fault in &mut plan.faults {
        (fault.begin_ns, fault.end_ns) = (moved(fault.begin_ns), moved(fault.end_ns));
    }
    for steps in &mut plan.clients {
        // The time of a step is estimated from the pauses alone.
        let mut before = Nanos::ZERO;
        for step in steps {
            let time = before + step.think_ns;
            (step.think_ns, before) = (moved(time).since(moved(before)), time);
        }
    }
}

/// Adds a client that reads once when the last fault is to end, since all faults end with the last operation.
fn add_late_read(plan: &mut Plan) {
    let (Some(end), Some(step)) = (plan.end_of_faults(), plan.clients.iter().flatten().next())
    else {
        return;
    };
    let act = match step.act {
        Act::Siblings(_) => siblings::Act::Read.into(),
        Act::Registers(_) => registers::Act::Read.into(),
        Act::Collections(act) => act.as_read().into(),
    };
    plan.clients.push(vec![PlanStep {
        think_ns: end,
        act,
        ..*step
    }]);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        plans::{SeededChoices, Shape, generate},
        workloads::Dialect,
    };

    #[test]
    fn neighbours_keep_the_faults_and_their_order_in_every_dialect() {
        for name in [
            "dvv",
            "lin-kv",
            "echo",
            "unique-ids",
            "broadcast",
            "g-counter",
            "kafka",
            "txn-list-append",
        ] {
            let shape = Shape::of_program(name.parse::<Dialect>().unwrap(), 3);
            for seed in 0..20 {
                let plan = generate(&shape, &mut SeededChoices::new(seed), String::new());
                let all = neighbours(&plan, None);
                assert!(all.len() >= 15, "{name} {seed}: {}", all.len());
                assert_eq!(all, neighbours(&plan, None));
                for (_, neighbour) in all {
                    assert!(neighbour.claim == plan.claim && neighbour.settle_ns >= plan.settle_ns);
                    let pairs: Vec<_> = plan.faults.iter().zip(&neighbour.faults).collect();
                    assert_eq!(neighbour.faults.len(), plan.faults.len());
                    for (old, new) in &pairs {
                        assert_eq!(old.what, new.what);
                        let mut later = pairs
                            .iter()
                            .filter(|(other, _)| other.begin_ns >= old.end_ns);
                        assert!(later.all(|(_, other)| other.begin_ns >= new.end_ns));
                    }
                }
            }
        }
    }
}
