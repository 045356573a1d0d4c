//! Begins and ends the faults of a plan that grows step by step. A fault that has not ended yet ends at [`OPEN`].

use sibcheck_clocks::Actor;

use super::step::{Change, StepError, Target, wrong};
use crate::{
    plans::{MAX_TIME_NS, Plan},
    simulation::{
        Address, Fault, FaultKind, FaultName, LeaderFault, MessageEffect, Nanos, PartitionShape,
    },
};

/// The end of a fault that is still going on: the latest time that a plan can have.
pub const OPEN: Nanos = Nanos(MAX_TIME_NS);

/// How long a node is down for its upgrade, besides the time that it takes to stop and to start.
pub(super) const UPGRADE_TIME: Nanos = Nanos(1);

impl Target {
    fn is_down_by(self, fault: &FaultKind) -> bool {
        match self {
            Self::Node(node) => fault.takes_down(Address::Node(node)),
            Self::Leader => matches!(
                fault,
                FaultKind::Leader(LeaderFault::Crash | LeaderFault::Stop)
            ),
        }
    }

    fn is_paused_by(self, fault: &FaultKind) -> bool {
        match self {
            Self::Node(node) => *fault == FaultKind::Pause { node },
            Self::Leader => *fault == FaultKind::Leader(LeaderFault::Pause),
        }
    }

    fn name(self, nodes: &[Actor]) -> &str {
        match self {
            Self::Node(node) => nodes[node as usize].as_str(),
            Self::Leader => "leader",
        }
    }
}

/// Whether `heal` ends a fault.
pub(super) fn is_of_network(fault: &FaultKind) -> bool {
    use FaultName::{ClientLoss, Duplicate, Loss, Partition, Reorder, ServiceLoss};
    matches!(
        fault.name(),
        Partition | Reorder | Loss | ClientLoss | ServiceLoss | Duplicate
    )
}

/// Whether `release` ends a fault.
pub(super) fn is_hold(fault: &FaultKind) -> bool {
    matches!(fault, FaultKind::Message(fault) if fault.effect == MessageEffect::Hold)
}

fn makes_leave(fault: &FaultKind, node: u32) -> bool {
    fault.name() == FaultName::Leave && fault.nodes() == [node]
}

impl Plan {
    fn open_faults(&self) -> impl Iterator<Item = &FaultKind> {
        let open = self.faults.iter().filter(|fault| fault.end_ns == OPEN);
        open.map(|fault| &fault.what)
    }

    /// Whether the steps so far have left a node down.
    pub fn is_down(&self, target: Target) -> bool {
        self.open_faults().any(|fault| target.is_down_by(fault))
    }

    /// Whether they have left it paused.
    pub fn is_paused(&self, target: Target) -> bool {
        self.open_faults().any(|fault| target.is_paused_by(fault))
    }

    /// The first node that they have left running.
    pub fn first_running(&self) -> u32 {
        let runs =
            |node: &u32| !self.is_down(Target::Node(*node)) && !self.is_paused(Target::Node(*node));
        (0..self.nodes).find(runs).unwrap_or(0)
    }

    /// Ends the open faults that are meant, and returns whether there were any.
    fn end_faults(&mut self, at: Nanos, is_meant: impl Fn(&FaultKind) -> bool) -> bool {
        let mut any = false;
        for fault in &mut self.faults {
            if fault.end_ns == OPEN && is_meant(&fault.what) {
                (fault.end_ns, any) = (at, true);
            }
        }
        any
    }

    /// Begins or ends faults at a time after all earlier steps. `nodes` has the names for messages.
    ///
    /// # Errors
    ///
    /// When the step makes no sense after the earlier ones. It may then have been applied in part.
    pub fn change(&mut self, change: &Change, at: Nanos, nodes: &[Actor]) -> Result<(), StepError> {
        let require = |holds: bool, message: &str| if holds { Ok(()) } else { wrong(message) };
        match change {
            Change::Begin(faults) => faults
                .iter()
                .try_for_each(|fault| self.begin(fault.clone(), at, nodes)),
            Change::Partition(groups) => {
                let group = |node: u32| groups.iter().position(|group| group.contains(&node));
                let links =
                    (0..self.nodes).flat_map(|from| (0..self.nodes).map(move |to| (from, to)));
                let cut = links
                    .filter(|(from, to)| group(*from) != group(*to))
                    .collect();
                // The shape is only a description; the links decide what is cut.
                let shape = PartitionShape::Halves;
                self.begin(FaultKind::Partition { shape, cut }, at, nodes)
            }
            Change::Restart(targets) => targets.iter().try_for_each(|target| {
                let name = target.name(nodes);
                let was_down = self.end_faults(at, |fault| target.is_down_by(fault));
                require(
                    was_down,
                    &format!("{name} is up: kill {name} takes it down"),
                )
            }),
            Change::Resume(target) => {
                let name = target.name(nodes);
                let was_paused = self.end_faults(at, |fault| target.is_paused_by(fault));
                require(
                    was_paused,
                    &format!("{name} is not paused: pause {name} stops it for a while"),
                )
            }
            Change::Join(node) => {
                let has_left = self.end_faults(at, |fault| makes_leave(fault, *node));
                require(
                    has_left,
                    &format!("{} was not told to leave", nodes[*node as usize]),
                )?;
                self.require_up(*node, nodes)
            }
            Change::Release => require(
                self.end_faults(at, is_hold),
                "no message is held: hold TYPE holds one",
            ),
            Change::Heal => require(
                self.end_faults(at, is_of_network),
                "nothing is partitioned: a node that was killed comes back by restart",
            ),
        }
    }

    fn begin(&mut self, what: FaultKind, at: Nanos, nodes: &[Actor]) -> Result<(), StepError> {
        let mut end_ns = OPEN;
        match what {
            _ if what.name() == FaultName::Partition => {
                self.end_faults(at, |fault| fault.name() == FaultName::Partition);
            }
            _ if is_of_network(&what) => {}
            FaultKind::Clock { node, jump_ns, .. } => {
                self.end_faults(at, |fault| {
                    fault.name() == FaultName::Clock && fault.nodes() == [node]
                });
                if jump_ns == 0 {
                    return Ok(());
                }
            }
            FaultKind::Suspend { .. } => end_ns = at,
            FaultKind::Leave { node } => {
                self.require_up(node, nodes)?;
                self.require_member(node, nodes)?;
            }
            FaultKind::Remove { node } => {
                if !self.is_down(Target::Node(node)) {
                    let name = &nodes[node as usize];
                    return wrong(format!("{name} is up: kill {name} takes it down"));
                }
                self.require_member(node, nodes)?;
            }
            _ => {
                let target = what
                    .nodes()
                    .first()
                    .copied()
                    .map_or(Target::Leader, Target::Node);
                self.require_running(target, nodes)?;
                if what.name().is_internal() {
                    end_ns = at;
                } else if what.name() == FaultName::Upgrade {
                    end_ns = at + UPGRADE_TIME;
                }
            }
        }
        self.faults.push(Fault {
            what,
            begin_ns: at,
            end_ns,
        });
        Ok(())
    }

    fn require_running(&self, target: Target, nodes: &[Actor]) -> Result<(), StepError> {
        let name = target.name(nodes);
        if self.is_down(target) {
            return wrong(format!(
                "{name} is down already: restart {name} brings it back"
            ));
        }
        if self.is_paused(target) {
            return wrong(format!("{name} is paused: resume {name} continues it"));
        }
        Ok(())
    }

    fn require_up(&self, node: u32, nodes: &[Actor]) -> Result<(), StepError> {
        if self.is_down(Target::Node(node)) {
            let name = &nodes[node as usize];
            return wrong(format!(
                "{name} is down and hears nothing: restart {name} brings it back"
            ));
        }
        Ok(())
    }

    /// Requires that a node is a member, and not the last one.
    fn require_member(&self, node: u32, nodes: &[Actor]) -> Result<(), StepError> {
        let name = &nodes[node as usize];
        if self.open_faults().any(|fault| makes_leave(fault, node)) {
            return wrong(format!(
                "{name} was told to leave already: join {name} brings it back"
            ));
        }
        let left = self
            .open_faults()
            .filter(|fault| fault.name() == FaultName::Leave);
        if left.count() + 1 == self.nodes as usize {
            return wrong(format!(
                "{name} is the last node: no other could take over its data"
            ));
        }
        Ok(())
    }
}
