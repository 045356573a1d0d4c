//! Chooses the faults and the scenario of each new plan of a search.

use sibcheck_simulator::{
    plans::{
        Plan, Shape, condense, delay_retries, hold_messages, race_for_new_keys, replace_disk,
        restarts::restart_quickly, schedule_leaders, stall_commits,
    },
    simulation::{FaultName, Random},
};

use Scenario::{
    Contention, HeldMessages, LateRetries, Leaders, LostDisk, NewKeys, QuickRestart, RandomFaults,
    ReplacedDisk, StalledCommits,
};

use super::Subject;

/// A way to shape a plan. One whose faults are not allowed leaves the plan as it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Scenario {
    RandomFaults,
    Contention,
    NewKeys,
    StalledCommits,
    HeldMessages,
    Leaders,
    LateRetries,
    QuickRestart,
    LostDisk,
    ReplacedDisk,
}

/// Scenarios that take turns. Their number is coprime to those of the generator's strata and variants.
/// A scenario that is listed several times gets a larger share of the plans.
#[derive(Clone, Copy, Debug)]
pub(super) struct Scheduler([Scenario; 7]);

impl Scheduler {
    /// The scheduler for a kind of store.
    pub(super) fn new(bounds: &Shape, replaces_disks: bool) -> Self {
        let last = if replaces_disks && bounds.has_leader() {
            LostDisk
        } else {
            QuickRestart
        };
        Self(if bounds.has_transactions() && !bounds.has_leader() {
            [
                NewKeys,
                RandomFaults,
                NewKeys,
                RandomFaults,
                NewKeys,
                RandomFaults,
                last,
            ]
        } else if bounds.has_transactions() {
            [
                HeldMessages,
                Contention,
                RandomFaults,
                StalledCommits,
                NewKeys,
                StalledCommits,
                last,
            ]
        } else if replaces_disks && !bounds.has_leader() {
            [
                ReplacedDisk,
                RandomFaults,
                RandomFaults,
                RandomFaults,
                ReplacedDisk,
                RandomFaults,
                last,
            ]
        } else {
            [
                HeldMessages,
                Leaders,
                RandomFaults,
                Leaders,
                LateRetries,
                Leaders,
                last,
            ]
        })
    }

    /// The scenario of a seed, and the number of lower seeds that have it.
    fn turn(self, seed: u64) -> (Scenario, u64) {
        let length = self.0.len() as u64;
        let at = usize::try_from(seed % length).unwrap_or(0);
        let count =
            |turns: &[Scenario]| turns.iter().filter(|turn| **turn == self.0[at]).count() as u64;
        (
            self.0[at],
            seed / length * count(&self.0) + count(&self.0[..at]),
        )
    }

    /// Draws the plan of a seed. The first plan of a program has no faults.
    pub(super) fn draw(
        self,
        subject: &impl Subject,
        bounds: &Shape,
        seed: u64,
        is_first: bool,
        random: &mut Random,
    ) -> Plan {
        let (scenario, turn) = if is_first {
            (Contention, 0)
        } else {
            self.turn(seed)
        };
        // Swarm testing: faults hide each other. The plans of built-in stores have mixes of their own.
        let mut shape = bounds.clone();
        if shape.store.is_none() && (is_first || random.below(2) == 0) {
            shape.faults.retain(|_| !is_first && random.below(2) == 0);
        }
        if scenario == LostDisk {
            // Another disk has each acknowledged write only as long as all nodes are members.
            shape.faults.clone_from(&bounds.faults);
            shape.faults.retain(|fault| *fault == FaultName::Partition);
            shape.faults.push(FaultName::DiskLoss);
        }
        let mut plan = subject.plan(seed, &shape);
        match scenario {
            RandomFaults | LostDisk => {}
            Contention => condense(&mut plan, bounds),
            NewKeys => {
                condense(&mut plan, bounds);
                race_for_new_keys(&mut plan, bounds, random);
            }
            StalledCommits => stall_commits(&mut plan, bounds, random),
            HeldMessages => hold_messages(&mut plan, bounds, random),
            Leaders => schedule_leaders(&mut plan, bounds, turn, random),
            LateRetries => delay_retries(&mut plan, bounds, random),
            QuickRestart => restart_quickly(&mut plan, bounds, random),
            ReplacedDisk => replace_disk(&mut plan, random),
        }
        plan
    }
}
