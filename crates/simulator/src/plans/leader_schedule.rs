//! Plans that decide who leads in each term, and which followers hear of it (after Twins, Bano et al. 2021).
//!
//! Faults that hit whichever node leads seldom let the same node lead again, with what it remembers of its earlier term and
//! the messages that are still on their way. Any protocol with election timeouts can be steered from outside: while all
//! other nodes are paused, the chosen one becomes a candidate, and its vote requests are the first that they hear. If the steering
//! fails, the plan is merely another one with pauses and partitions.

use super::{
    Plan, PlanStep, Shape, Time,
    faults::shuffled,
    leaders::{RECOVERIES_TO_START, hold},
    rotation,
};
use crate::{
    choices::{Choices, SeededChoices, narrow},
    simulation::{Fault, FaultKind, FaultName, Latency, Nanos, PartitionShape, Purpose, Random},
    workloads::{WorkloadName, registers},
};

/// The node that leads.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Leader {
    /// The same node throughout the plan.
    Recurring,
    /// Another node, drawn for each repetition of the pattern. It is the last one that the recurring leader reaches.
    Other,
}

/// How a phase begins.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Election {
    /// The nodes go on as they are, or elect whom they like.
    Free,
    /// Only the leader becomes a candidate.
    Forced,
    /// A second node becomes a candidate in the same term. The two never hear each other, and both get requests.
    SplitVote,
}

/// The nodes that take part in a phase, including the leader. The others are paused.
#[derive(Clone, Copy)]
enum Reach {
    Minority,
    Majority,
    All,
}

/// The possible numbers of requests in a phase.
#[derive(Clone, Copy)]
enum Requests {
    Any(&'static [usize]),
    /// These show what the leader has committed, in most stores without adding to its log.
    Reads(&'static [usize]),
    /// Each writes a key of its own, so that no later write hides its loss.
    ColdWrites(&'static [usize]),
}

/// A phase of a plan: the leader, how it begins, who takes part, the requests, and the length in failovers. With
/// a length of 0 it ends after a few messages, while the leader is still replicating its log.
struct LeaderPhase(Leader, Election, Reach, Requests, u64);

/// A sequence of phases that a plan repeats.
struct Pattern {
    phases: &'static [LeaderPhase],
    /// If messages are held: for how many failovers at most, and which share of them in parts per million. Many late
    /// heartbeats keep nodes from voting.
    hold: Option<(u64, u32)>,
    /// In how many plans, in percent, all nodes are cut off before a forced election. Nodes that count ticks, or that ignore
    /// candidates while they have a leader, need that to notice that it is gone.
    isolation_percent: u64,
    /// The phases of every other repetition, if these are to be as quick as elections allow. Many nodes give a request up after
    /// a few failovers, and only an acknowledged write can be seen to be lost.
    hurried: Option<&'static [LeaderPhase]>,
}

/// The situations that the safety argument of a consensus protocol has to cover.
const PATTERNS: [Pattern; 5] = {
    use Election::{Forced, Free, SplitVote};
    use Leader::{Other, Recurring};
    use Reach::{All, Majority, Minority};
    use Requests::{Any, ColdWrites, Reads};
    [
        // A leader returns after its long uncommitted log was replaced by a short one.
        Pattern {
            phases: &[
                LeaderPhase(Recurring, Forced, Minority, Any(&[3, 10]), 8),
                LeaderPhase(Other, Forced, All, Any(&[0, 1, 2]), 1),
            ],
            hold: Some((20, FAULTY_PPM)),
            isolation_percent: 25,
            hurried: None,
        },
        // Entries of an earlier term reach a majority, and are replaced all the same (figure 8 of the Raft paper).
        Pattern {
            phases: &[
                LeaderPhase(Recurring, Forced, Minority, Any(&[4, 8]), 1),
                LeaderPhase(Other, Forced, Minority, Any(&[2]), 1),
                LeaderPhase(Recurring, Forced, Majority, Reads(&[3]), 0),
                LeaderPhase(Other, Forced, All, Reads(&[3]), 1),
            ],
            hold: None,
            isolation_percent: 100,
            hurried: Some(&[
                LeaderPhase(Recurring, Forced, Minority, ColdWrites(&[6, 10]), 1),
                LeaderPhase(Other, Forced, Minority, Any(&[0, 0, 1]), 0),
                LeaderPhase(Recurring, Forced, Majority, Any(&[0]), 0),
                LeaderPhase(Other, Forced, All, Reads(&[3]), 1),
            ]),
        },
        // A leader is re-elected after a long term, replaced while it is paused, and then gets requests.
        Pattern {
            phases: &[
                LeaderPhase(Recurring, Forced, All, Any(&[2, 8]), 6),
                LeaderPhase(Recurring, Forced, All, Any(&[0, 1]), 2),
                LeaderPhase(Other, Free, Majority, Any(&[0]), 2),
                LeaderPhase(Other, Free, Majority, Any(&[12]), 1),
                LeaderPhase(Recurring, Free, Minority, Reads(&[4]), 1),
                // It has to catch up before it can be elected again.
                LeaderPhase(Other, Free, All, Any(&[0]), 2),
            ],
            hold: Some((10, FAULTY_PPM / 5)),
            isolation_percent: 100,
            hurried: None,
        },
        // Two candidates compete for the same votes.
        Pattern {
            phases: &[
                LeaderPhase(Recurring, Forced, All, Any(&[3]), 2),
                LeaderPhase(Other, SplitVote, All, Any(&[3, 6]), 4),
            ],
            hold: Some((2, FAULTY_PPM)),
            isolation_percent: 0,
            hurried: None,
        },
        // Figure 8 for a leader that appends nothing when it is elected. It gets no requests while it reaches a majority,
        // since even a read may become an entry. Acknowledgements of the old entries arrive after its first new one, and
        // in its next term.
        Pattern {
            phases: &[
                LeaderPhase(Recurring, Forced, Minority, Any(&[6, 10]), 1),
                LeaderPhase(Other, Forced, Minority, Any(&[1]), 1),
                LeaderPhase(Recurring, Forced, Majority, Any(&[0]), 4),
                LeaderPhase(Recurring, Free, Minority, Any(&[0, 1, 1]), 3),
                LeaderPhase(Other, Forced, All, Any(&[0, 1]), 1),
                LeaderPhase(Recurring, Forced, Minority, Any(&[4, 10]), 6),
                LeaderPhase(Other, Forced, All, Reads(&[3]), 1),
                LeaderPhase(Recurring, Forced, All, Reads(&[3]), 1),
            ],
            hold: Some((20, FAULTY_PPM)),
            isolation_percent: 25,
            hurried: None,
        },
    ]
};

/// No pattern is repeated after this many phases.
const MAX_PHASES: usize = 24;

/// Voters restart in one of so many split votes, since a start costs as much as many phases.
const RESTART_PERIOD: usize = 3;

/// How long a new leader reaches all nodes, in message delays: not at all, until a pre-vote is over, or until its first
/// entries have spread.
const GRACE: [u64; 3] = [0, 3, 10];

/// The share of messages that are held or duplicated, if any are, in parts per million.
const FAULTY_PPM: u32 = 300_000;

/// The shortest phase, in which nodes only read the messages that have waited for them.
const INSTANT: Nanos = Nanos(2);

/// For a program, that phase is this part of a message's delay instead. Its nodes read one after the other, and each takes time.
const INSTANTS_PER_LATENCY: u64 = 32;

/// How the elections of one repetition are steered.
#[derive(Clone, Copy)]
struct Steering {
    /// Whether all nodes are cut off before a forced election.
    isolates: bool,
    /// The time in which the chosen node becomes a candidate.
    to_stand: Nanos,
    /// How long it then reaches all nodes.
    grace: Nanos,
    /// Whether voters restart during a split vote.
    restarts: bool,
    /// A further fault of the network.
    extra: Option<FaultName>,
}

/// The faults and clients of a plan, up to some time.
struct LeaderScript {
    nodes: u32,
    /// The time that the nodes need to go on without their leader.
    recovery: Nanos,
    /// The longest delay of a message that is not held.
    latency: Nanos,
    /// The length of the shortest phase.
    instant: Nanos,
    now: Nanos,
    faults: Vec<Fault>,
    /// The number of keys in use.
    keys: u32,
    /// The steps that are yet to be scheduled.
    steps: Vec<PlanStep>,
    clients: Vec<Vec<PlanStep>>,
    choices: SeededChoices,
}

impl LeaderScript {
    /// Adds a fault that begins now.
    fn add(&mut self, what: FaultKind, length: Nanos) {
        self.faults.push(Fault {
            what,
            begin_ns: self.now,
            end_ns: self.now + length,
        });
    }

    /// Lets time pass with these nodes paused and these links cut.
    fn pass(&mut self, length: Nanos, paused: &[u32], is_cut: impl Fn(u32, u32) -> bool) {
        for &node in paused {
            // A node reads what has waited for it as soon as it resumes, so the next faults must have begun by then.
            self.add(
                FaultKind::Pause { node },
                length + Nanos(self.instant.0 / 2),
            );
        }
        let nodes = self.nodes;
        let links = (0..nodes).flat_map(|from| (0..nodes).map(move |to| (from, to)));
        let cut: Vec<_> = links
            .filter(|&(from, to)| from != to && is_cut(from, to))
            .collect();
        if !cut.is_empty() {
            let shape = PartitionShape::OneWay;
            self.add(FaultKind::Partition { shape, cut }, length);
        }
        self.now = self.now + length;
    }

    /// Sends requests to a node once an election is over, at random times within `span`. Each has a client of its own,
    /// since a client that waits for a response would be late for its next request.
    fn request(&mut self, requests: Requests, node: u32, span: Nanos) {
        let (Requests::Any(counts) | Requests::Reads(counts) | Requests::ColdWrites(counts)) =
            requests;
        let count = self.pick(counts).unwrap_or(0);
        for mut step in self.steps.split_off(self.steps.len().saturating_sub(count)) {
            match (requests, step.act.values().first()) {
                (Requests::Reads(_), _) => step.act = registers::Act::Read.into(),
                (Requests::ColdWrites(_), Some(&value)) => {
                    step.act = registers::Act::Write { value }.into();
                    step.key = self.keys;
                    self.keys += 1;
                }
                (Requests::Any(_) | Requests::ColdWrites(_), _) => {}
            }
            let delay = Nanos(self.choices.below(Purpose::Operations, span.0.max(1)));
            self.clients.push(vec![PlanStep {
                think_ns: self.now + self.latency.times(4) + delay,
                node,
                ..step
            }]);
        }
    }

    fn pick<T: Copy>(&mut self, items: &[T]) -> Option<T> {
        self.choices.pick(Purpose::Faults, items).copied()
    }

    /// Lets the first node win an election by the votes of the next ones. It has the time `to_stand` to become a candidate, and
    /// then reaches all nodes for the time `grace`.
    fn force_election(&mut self, order: &[u32], reach: Reach, to_stand: Nanos, grace: Nanos) {
        self.pass(to_stand, &order[1..], |_, to| to == order[0]);
        // These may refuse their votes and start an election, unless they hear from the new leader first.
        let rest = &order[order.len() / 2 + 1..];
        if matches!(reach, Reach::All) {
            self.pass(grace + self.latency.times(4), rest, |_, _| false);
        } else {
            self.pass(grace + self.instant, &[], |from, _| rest.contains(&from));
        }
    }

    /// Adds a phase. The nodes are given in an order that begins with the recurring leader.
    fn play(&mut self, phase: &LeaderPhase, from_recurring: &[u32], steering: Steering) {
        let &LeaderPhase(leader, election, reach, requests, length) = phase;
        let mut order = from_recurring.to_vec();
        if leader == Leader::Other {
            order.reverse();
        }
        if election == Election::Forced && steering.isolates {
            self.pass(self.recovery.times(2), &[], |_, _| true);
        }
        match election {
            Election::Free => {}
            Election::Forced => {
                self.force_election(&order, reach, steering.to_stand, steering.grace);
            }
            Election::SplitVote => self.split_vote(&order, steering.restarts),
        }
        let length = match length {
            0 => self
                .latency
                .times(self.choices.between(Purpose::Faults, 3, 10)),
            _ => self.recovery.times(length),
        };
        let leaders = &order[..=usize::from(election == Election::SplitVote)];
        for &node in leaders {
            self.request(requests, node, Nanos(length.0 / 5));
        }
        match steering.extra {
            // A bare majority would seldom complete an election.
            Some(FaultName::Reorder) if election != Election::Free => {
                self.add(FaultKind::Reorder, length);
            }
            Some(FaultName::Duplicate) => {
                let probability_ppm = FAULTY_PPM;
                self.add(FaultKind::Duplication { probability_ppm }, length);
            }
            _ => {}
        }
        let minority = (order.len() - 1) / 2;
        let paused = &order[match reach {
            Reach::Minority => minority,
            Reach::Majority => order.len() - minority,
            Reach::All => order.len(),
        }..];
        // Held messages of paused nodes can still arrive.
        self.pass(length, paused, |from, to| {
            paused.contains(&to) || leaders.contains(&from) && leaders.contains(&to)
        });
    }

    /// Lets the first two nodes become candidates in the same term. With `restarts`, voters crash between the two requests.
    fn split_vote(&mut self, order: &[u32], restarts: bool) {
        let (candidates, voters) = order.split_at(2);
        let between = |from, to| candidates.contains(&from) && candidates.contains(&to);
        self.pass(self.recovery.times(2), order, |_, _| true);
        if !restarts {
            return self.pass(self.latency.times(2), voters, between);
        }
        self.pass(self.latency.times(2), &order[1..], between);
        // A heartbeat of a voter would keep the other node from standing.
        self.pass(self.instant, &order[1..2], |from, to| {
            between(from, to) || to == order[1]
        });
        for &node in &voters[..(order.len() - 1) / 2] {
            self.add(FaultKind::Crash { node }, self.instant);
        }
        // Entries of the winner would make the voters refuse the other candidate.
        let is_cut = |from, to| from == order[0] || between(from, to);
        self.pass(self.latency, &order[1..2], is_cut);
        self.pass(self.latency.times(2), &[], is_cut);
    }
}

/// Whether a plan has three or more nodes of registers, which may be paused and partitioned.
fn can_schedule_leaders(plan: &Plan, shape: &Shape) -> bool {
    plan.nodes > 2
        && plan.time != Time::Real
        && shape.workload() == WorkloadName::Registers
        && shape.conditions.latency.is_none()
        && shape.faults.contains(&FaultName::Pause)
        && shape.faults.contains(&FaultName::Partition)
}

/// Replaces the faults of a plan and the timing of its requests by a repeated sequence of phases. Does nothing unless three
/// or more nodes of a store of registers follow a leader, and may be paused and partitioned. Consecutive values of `turn` go
/// through all sequences, so that a short search misses none.
pub fn schedule_leaders(plan: &mut Plan, shape: &Shape, turn: u64, random: &mut Random) {
    let allows = |fault| shape.faults.contains(&fault);
    if !can_schedule_leaders(plan, shape) {
        return;
    }
    let Some(recovery) = shape.recovery else {
        return;
    };
    // Requests get new times, so keys that replace each other would seldom be read after they were written.
    rotation::fold_keys(plan, shape.keys.max(1));
    let latency = Nanos(recovery.0 / 50);
    let mut script = LeaderScript {
        nodes: plan.nodes,
        recovery,
        latency,
        instant: match plan.program {
            Some(_) => Nanos(latency.0 / INSTANTS_PER_LATENCY),
            None => INSTANT,
        },
        now: recovery.times(RECOVERIES_TO_START),
        faults: Vec::new(),
        keys: narrow(plan.keys.len() as u64),
        steps: std::mem::take(&mut plan.clients).concat(),
        clients: Vec::new(),
        choices: SeededChoices::new(random.below(u64::MAX)),
    };
    // The two lengths are coprime.
    let position = |length: usize| narrow(turn % length as u64) as usize;
    let pattern = &PATTERNS[position(PATTERNS.len())];
    let grace = GRACE[position(GRACE.len())];
    let isolates = script
        .choices
        .percent(Purpose::Faults, pattern.isolation_percent);
    // A plan has at most one further kind of network fault. Only split votes need duplicates.
    let has_split_vote = pattern
        .phases
        .iter()
        .any(|phase| phase.1 == Election::SplitVote);
    let mut extras = vec![FaultName::Reorder, FaultName::Duplicate];
    extras.retain(|fault| allows(*fault) && (has_split_vote || *fault == FaultName::Reorder));
    // It is drawn for every pattern, but used only with one that holds messages.
    let extra = pattern.hold.and(script.pick(&extras));

    plan.timeout_ns = recovery.times(10);
    // A slow disk would send the messages of a phase only in the next one.
    plan.network.seed = plan.seed_for_instant_work().unwrap_or(plan.network.seed);
    plan.network.links.clear();
    plan.network.node_latency = Latency::Uniform {
        min_ns: Nanos::ZERO,
        max_ns: script.latency,
    };
    if let (Some(FaultName::Reorder), Some((failovers, ppm))) = (extra, pattern.hold) {
        let late_ns = recovery.times(failovers);
        hold(&mut plan.network, plan.nodes, late_ns, ppm);
    }
    let recurring = shuffled(plan.nodes, &mut script.choices)[0];
    for repetition in 0..MAX_PHASES.div_ceil(pattern.phases.len()) {
        if script.steps.is_empty() {
            break;
        }
        let mut from_recurring = shuffled(plan.nodes, &mut script.choices);
        from_recurring.sort_by_key(|node| *node != recurring);
        let mut steering = Steering {
            isolates,
            to_stand: recovery.times(2),
            grace: latency.times(grace),
            restarts: allows(FaultName::Crash) && repetition % RESTART_PERIOD == 0,
            extra,
        };
        let mut phases = pattern.phases;
        if let Some(hurried) = pattern.hurried
            && repetition % 2 == 1
        {
            phases = hurried;
            steering.isolates = false;
            steering.to_stand = recovery;
            steering.grace = Nanos::ZERO;
        }
        for phase in phases {
            script.play(phase, &from_recurring, steering);
        }
    }
    while plan.keys.len() < script.keys as usize {
        plan.keys.push(plan.free_key());
    }
    (plan.faults, plan.clients) = (script.faults, script.clients);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{plans::generate, workloads::Dialect};

    fn scripted(nodes: u32, faults: &[FaultName], seed: u64) -> (Plan, Plan) {
        let shape = Shape {
            faults: faults.to_vec(),
            period: Some(Nanos::from_millis(50)),
            recovery: Some(Nanos::from_millis(300)),
            ..Shape::of_program(Dialect::LinKv, nodes)
        };
        let drawn = generate(&shape, &mut SeededChoices::new(seed), String::new());
        let mut plan = drawn.clone();
        let random = &mut Random::new(seed, Purpose::Faults);
        schedule_leaders(&mut plan, &shape, seed, random);
        (drawn, plan)
    }

    #[test]
    fn scripts_are_valid_and_have_only_the_allowed_faults() {
        let faults = [FaultName::Partition, FaultName::Pause, FaultName::Crash];
        for (seed, nodes) in (0..60).zip([3, 4, 5, 8].into_iter().cycle()) {
            let (drawn, plan) = scripted(nodes, &faults, seed);
            assert_ne!(drawn, plan);
            plan.validated().unwrap();
            assert!(
                plan.faults
                    .iter()
                    .all(|fault| faults.contains(&fault.what.name()))
            );
        }
    }

    #[test]
    fn a_plan_stays_as_it_is_if_leaders_cannot_be_chosen() {
        let both = [FaultName::Partition, FaultName::Pause];
        for (nodes, faults) in [(2, &both[..]), (3, &both[..1]), (3, &both[1..])] {
            let (drawn, plan) = scripted(nodes, faults, 1);
            assert_eq!(drawn, plan);
        }
    }
}
