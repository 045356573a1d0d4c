//! Fault levels: each level adds one kind of fault.

use std::collections::BTreeSet;

use serde::{Deserialize, Deserializer, Serialize};
use sibcheck_base::sorting::{Gather as _, Order};
use sibcheck_checkers::Outcome;
use sibcheck_simulator::{facts::Fact, plans::Plan, simulation::FaultName};

use super::CheckedRun;

/// The levels above the fault-free one, in order, with their names. Each adds its fault to those below. Faults that
/// make even correct stores unavailable come later. Some, such as lost requests of clients, are left out unless they
/// are named.
const LEVELS: [(FaultName, &str); 15] = [
    (FaultName::Reorder, "reordering"),
    (FaultName::Partition, "partitions"),
    (FaultName::Clock, "wrong clocks"),
    (FaultName::Duplicate, "duplication"),
    (FaultName::Loss, "loss"),
    (FaultName::Pause, "pauses"),
    (FaultName::Stop, "restarts"),
    (FaultName::Crash, "crashes"),
    (FaultName::PowerLoss, "power losses"),
    (FaultName::DiskLoss, "lost disks"),
    (FaultName::OldDisk, "old disks"),
    (FaultName::Leave, "nodes that leave and join"),
    (FaultName::ServiceLoss, "silent services"),
    (FaultName::ClientLoss, "lost requests"),
    (FaultName::Upgrade, "upgrades"),
];

/// The name of the only level.
const ALL_AT_ONCE: &str = "all at once";

/// The faults that get a level.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WantedFaults {
    /// Reordering and partitions, which leave most stores available.
    Usual,
    /// All except those that must be named.
    All,
    /// These kinds.
    Named(Vec<FaultName>),
}

impl WantedFaults {
    /// The wanted faults among the possible ones.
    pub fn of(&self, possible: &[FaultName]) -> Vec<FaultName> {
        let possible = possible.iter().copied();
        possible.filter(|fault| self.contains(*fault)).collect()
    }

    fn contains(&self, fault: FaultName) -> bool {
        match self {
            Self::Usual => fault.is_harmless(),
            Self::All => fault != FaultName::ClientLoss && !fault.is_on_request(),
            Self::Named(named) => named.contains(&fault),
        }
    }
}

/// Builds the fault levels for the wanted faults among the possible ones. With `bursts` there is one more level, at
/// which nodes get several messages at once.
pub fn fault_levels(
    wanted: &WantedFaults,
    possible: &[FaultName],
    bursts: bool,
) -> Vec<FaultLevel> {
    let mut faults = Vec::new();
    let mut levels = vec![FaultLevel::lowest()];
    for (fault, name) in LEVELS {
        if wanted.contains(fault) && possible.contains(&fault) {
            faults.push(fault);
            faults.order();
            levels.push(FaultLevel::new(name, faults.clone(), vec![fault]));
        }
    }
    if bursts {
        levels.push(FaultLevel {
            bursts: true,
            ..FaultLevel::new("bursts", faults, Vec::new())
        });
    }
    levels
}

/// A single level with all these faults at once.
pub fn single_level(faults: Vec<FaultName>, bursts: bool) -> Vec<FaultLevel> {
    let only = if faults.is_empty() {
        FaultLevel::lowest()
    } else {
        FaultLevel::new(ALL_AT_ONCE, faults.clone(), faults)
    };
    vec![FaultLevel { bursts, ..only }]
}

/// The levels of the faults that damage files, which follow all others.
const DISK_LEVELS: [(FaultName, &str); 2] = [
    (FaultName::DiskError, "disk errors"),
    (FaultName::Corruption, "corruption"),
];

/// Adds a level for each of these kinds that is a fault of a disk. Without `has_levels`, the only one gets them all.
pub fn add_disk_levels(levels: &mut Vec<FaultLevel>, kinds: &[FaultName], has_levels: bool) {
    for (kind, name) in DISK_LEVELS
        .into_iter()
        .filter(|(kind, _)| kinds.contains(kind))
    {
        let Some(highest) = levels.last_mut() else {
            return;
        };
        if has_levels {
            let faults = [&highest.faults[..], &[kind]].concat();
            levels.push(FaultLevel::new(name, faults, Vec::new()));
        } else {
            highest.name = ALL_AT_ONCE;
            highest.faults.push(kind);
        }
    }
}

/// A static name. Deserialized names are leaked.
type Name = &'static str;

fn deserialize_leaked<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Name, D::Error> {
    Ok(String::deserialize(deserializer)?.leak())
}

/// A fault level and the results of its runs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FaultLevel {
    /// The name.
    #[serde(deserialize_with = "deserialize_leaked")]
    pub name: Name,
    /// All faults that may occur at this level.
    pub faults: Vec<FaultName>,
    /// Whether nodes get several messages at once.
    pub bursts: bool,
    /// The faults that this level adds to the lower ones.
    pub own: Vec<FaultName>,
    /// The planned number of runs; 0 if the level was not reached.
    pub planned: u64,
    /// The number of valid runs in which one of the level's own faults affected something.
    pub held: u64,
    /// The number of inconclusive runs.
    pub inconclusive: u64,
    /// The number of valid runs in which the level's own faults had no effect.
    pub not_exercised: u64,
    /// The level's own faults that affected something in some run.
    pub affected: BTreeSet<FaultName>,
    /// Whether a run violated its claim or a node failed.
    pub failed: bool,
}

impl FaultLevel {
    fn lowest() -> Self {
        Self::new("no faults", Vec::new(), Vec::new())
    }

    /// Creates a level without any runs.
    pub fn new(name: &'static str, faults: Vec<FaultName>, own: Vec<FaultName>) -> Self {
        Self {
            name,
            faults,
            bursts: false,
            own,
            planned: 0,
            held: 0,
            inconclusive: 0,
            not_exercised: 0,
            affected: BTreeSet::new(),
            failed: false,
        }
    }

    /// Counts a run without a violation and without a failed node.
    pub fn count(&mut self, plan: &Plan, run: &CheckedRun) {
        let faults = plan.faults.iter().zip(&run.record.faults);
        let affected: BTreeSet<FaultName> = faults
            .filter(|(_, record)| record.affected() > 0)
            .map(|(fault, _)| fault.what.name())
            .filter(|name| self.own.contains(name))
            .gather();
        let exercised = self.own.is_empty() || !affected.is_empty();
        self.affected.extend(affected);
        // A node may stay down after a fault of its disk, although that leaves the run without final reads.
        if run.history.verdict().outcome == Outcome::Unknown
            && !run.record.facts.has(Fact::StayedDown)
        {
            self.inconclusive += 1;
        } else if exercised {
            self.held += 1;
        } else {
            self.not_exercised += 1;
        }
    }

    /// Adds the results of other runs at the same level.
    pub fn add(&mut self, other: Self) {
        self.held += other.held;
        self.inconclusive += other.inconclusive;
        self.not_exercised += other.not_exercised;
        self.affected.extend(other.affected);
        self.failed |= other.failed;
    }

    /// The number of finished runs.
    pub fn done(&self) -> u64 {
        self.held + self.inconclusive + self.not_exercised
    }

    /// If all runs of the level are done, returns those of its own faults that never affected anything.
    pub fn idle(&self) -> Vec<FaultName> {
        let is_finished = !self.failed && self.done() > 0 && self.done() == self.planned;
        let idle = |fault: &FaultName| is_finished && !self.affected.contains(fault);
        self.own.iter().copied().filter(idle).collect()
    }

    /// If all runs of the level are done but prove nothing, returns the reason.
    pub fn why_untested(&self) -> Option<String> {
        let idle = self.idle();
        if !idle.is_empty() {
            return Some(format!("{}: {}", self.name, had_no_effect(&idle)));
        }
        let all_done = !self.failed && self.planned > 0 && self.done() == self.planned;
        (all_done && self.held == 0).then(|| format!("{}: every run was inconclusive", self.name))
    }
}

/// Formats the message that these faults affected nothing.
pub fn had_no_effect(faults: &[FaultName]) -> String {
    let clock = "no node used its clock while it was wrong";
    let others = faults.iter().filter(|fault| **fault != FaultName::Clock);
    let others: Vec<_> = others.map(|fault| fault.name()).collect();
    match (others.join(", "), faults.contains(&FaultName::Clock)) {
        (others, _) if others.is_empty() => clock.to_owned(),
        (others, false) => format!("no message was affected by {others}"),
        (others, true) => format!("no message was affected by {others}, and {clock}"),
    }
}
