//! Adds a rolling upgrade to a random plan.

use std::num::NonZeroU32;

use super::{
    Plan, Shape, directed::start_time, faults::shuffled, generate::expected_length,
    restarts::DOWNTIME,
};
use crate::{
    choices::Choices,
    simulation::{Fault, FaultKind, FaultName, Nanos, Purpose},
};

/// The least time in which nodes hand their state to each other, as in Maelstrom.
const MIN_HANDOVER_TIME: Nanos = Nanos::from_millis(10_000);

/// The time between two steps that follow each other at once.
const AT_ONCE: Nanos = Nanos::from_micros(1);

/// In how many of a hundred plans all nodes are upgraded at once, where that is allowed.
const AT_ONCE_PERCENT: u64 = 25;

impl Shape {
    /// The harshest restart among its faults, if it has any.
    pub(crate) fn harshest_restart(&self) -> Option<FaultName> {
        FaultName::RESTARTS
            .into_iter()
            .rfind(|fault| self.faults.contains(fault))
    }

    /// Whether all its nodes may be down at once, if no more than `max_down` may.
    pub(crate) fn may_restart_all(&self, max_down: Option<NonZeroU32>) -> bool {
        self.harshest_restart().is_some() && max_down.is_none_or(|max| max.get() >= self.nodes)
    }
}

impl Plan {
    /// How long nodes are left alone before and after an upgrade, if they may keep their state only in memory.
    pub(crate) fn handover_time(&self) -> Nanos {
        self.settle_ns.max(MIN_HANDOVER_TIME)
    }
}

/// Upgrades all nodes, if the bounds have upgrades. Nodes that survive restarts are upgraded among the plan's other faults.
pub(super) fn add(
    plan: &mut Plan,
    shape: &Shape,
    max_down: Option<NonZeroU32>,
    choices: &mut impl Choices,
) {
    if !shape.faults.contains(&FaultName::Upgrade) {
        return;
    }
    let order = shuffled(plan.nodes, choices);
    if shape.harshest_restart().is_none() {
        return add_when_settled(plan, shape, &order);
    }
    let start = start_time(shape).min(Nanos(plan.planned_length().0 / 2));
    let length = expected_length(&plan.clients, &plan.network).since(start);
    let slot = length.0 / (u64::from(plan.nodes) + 2);
    let is_at_once =
        shape.may_restart_all(max_down) && choices.percent(Purpose::Faults, AT_ONCE_PERCENT);
    for (turn, node) in (1..).zip(order) {
        let begin_ns = start
            + Nanos(if is_at_once {
                length.0 / 2
            } else {
                slot * turn
            });
        plan.faults.push(Fault {
            what: FaultKind::Upgrade { node },
            begin_ns,
            end_ns: begin_ns + DOWNTIME,
        });
    }
}

/// Turns a plan into a scenario without other faults, in which the cluster settles before and after each upgrade.
fn add_when_settled(plan: &mut Plan, shape: &Shape, order: &[u32]) {
    let wait = plan.handover_time();
    let rounds = plan.clients.iter().map(Vec::len).max().unwrap_or(0);
    let mut upgrades = order.iter().enumerate().peekable();
    let mut now = start_time(shape);
    let mut previous = Nanos::ZERO;
    plan.faults.clear();
    for round in 0..=rounds {
        let is_due =
            |(turn, _): &(usize, _)| round > 0 && (turn + 1) * rounds <= round * (order.len() + 1);
        while let Some((_, &node)) = upgrades.next_if(is_due) {
            plan.faults.push(Fault {
                what: FaultKind::Upgrade { node },
                begin_ns: now + wait,
                end_ns: now + wait + DOWNTIME,
            });
            now = now + wait.times(2);
        }
        for step in plan
            .clients
            .iter_mut()
            .filter_map(|steps| steps.get_mut(round))
        {
            step.think_ns = now.since(previous);
        }
        (previous, now) = (now, now + AT_ONCE);
    }
    plan.scenario_ns = Some(now);
}
