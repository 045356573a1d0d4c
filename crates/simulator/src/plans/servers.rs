//! Plans in real time for servers, which talk over a network of namespaces.
//!
//! A cluster takes seconds to start and to fail over. So a run is long, and its faults come one after the other, each
//! long enough for a failover.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};
use strum::VariantArray;

use super::{
    Plan, Shape, Time, faults,
    generate::{self, LOCAL},
};
use crate::{
    choices::{Choices, narrow},
    simulation::{Fault, FaultKind, FaultName, LeaderFault, Nanos, Purpose},
};

/// How the messages between nodes travel.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NetworkKind {
    /// Through the stdout and stdin of the nodes, and the simulation between them.
    #[default]
    Simulated,
    /// Also through the nodes' own sockets, each node in a network namespace.
    Namespaces,
}

/// The flag for [`NetworkKind::Namespaces`].
pub(super) const FLAG: &str = " --network namespaces";

/// How long a client waits for a response while faults occur. It is short, so that clients go on during a fault.
const TIMEOUT: Nanos = Nanos::from_millis(1_000);

/// The mean pause of a client while faults occur, as a fraction of the failover time.
const STEPS_PER_RECOVERY: u64 = 8;

impl NetworkKind {
    /// The failover time that is assumed of servers, unless one is given.
    pub const RECOVERY: Nanos = Nanos::from_millis(2_000);

    /// Whether a fault can be injected in this network without virtual time.
    pub fn supports(self, fault: FaultName) -> bool {
        let changes_packets = matches!(
            fault,
            FaultName::Reorder | FaultName::Loss | FaultName::Duplicate
        );
        self == Self::Simulated || !changes_packets && fault.in_virtual_time().is_none()
    }
}

impl fmt::Display for NetworkKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// An unknown name of a network.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected simulated or namespaces")]
pub struct UnknownNetwork;

impl FromStr for NetworkKind {
    type Err = UnknownNetwork;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        match name {
            "simulated" => Ok(Self::Simulated),
            "namespaces" => Ok(Self::Namespaces),
            _ => Err(UnknownNetwork),
        }
    }
}

impl Plan {
    /// When its last fault is planned to end.
    pub(crate) fn end_of_faults(&self) -> Option<Nanos> {
        self.faults.iter().map(|fault| fault.end_ns).max()
    }
}

/// Draws a plan. Without faults, clients send requests as fast as in any plan, which makes them contend.
pub(super) fn draw(
    shape: &Shape,
    balanced: bool,
    choices: &mut impl Choices,
    origin: String,
) -> Plan {
    let calm = Shape {
        faults: Vec::new(),
        time: Time::Real,
        period: None,
        recovery: None,
        ..shape.clone()
    };
    let mut plan = generate::generate_mix(&calm, balanced, choices, origin);
    plan.network.client_latency = LOCAL;
    plan.network.node_latency = LOCAL;
    plan.network.links.clear();
    let recovery = shape.recovery.unwrap_or(NetworkKind::RECOVERY);
    let steps = plan.clients.iter().map(Vec::len).max().unwrap_or(0) as u64;
    let length = match shape.conditions.rate {
        Some(rate) => Nanos(1_000_000_000 / u64::from(rate.max(1))).times(shape.operations.into()),
        None => Nanos(recovery.0 / STEPS_PER_RECOVERY).times(steps),
    };
    plan.faults = draw_faults(shape, (recovery, length), choices);
    if let Some(end) = plan.end_of_faults() {
        (plan.timeout_ns, plan.settle_ns) = (TIMEOUT, Nanos(recovery.0 / 2));
        if shape.conditions.rate.is_none() {
            spread(
                &mut plan,
                (end + Nanos(recovery.0 / 2), shape.groups),
                choices,
            );
        }
    }
    plan
}

/// Draws faults for at least `length`, and until each kind has occurred. There are too few to leave their targets to chance:
/// each kind hits the leader first, and other nodes the next time. Consecutive seeds go through all nodes.
fn draw_faults(
    shape: &Shape,
    (recovery, length): (Nanos, Nanos),
    choices: &mut impl Choices,
) -> Vec<Fault> {
    let mut kinds = shape.faults.clone();
    kinds.retain(|kind| NetworkKind::Namespaces.supports(*kind) && *kind != FaultName::Upgrade);
    kinds.retain(|kind| shape.nodes > 1 || !kind.needs_peers());
    let order = faults::shuffled(narrow(kinds.len() as u64), choices);
    let mut drawn: Vec<Fault> = Vec::new();
    let mut at = Nanos::ZERO;
    for (turn, kind) in order.iter().cycle().enumerate() {
        let (kind, round) = (kinds[*kind as usize], turn / kinds.len());
        if round > 0 && at >= length {
            break;
        }
        let mut quarters = |low, high| {
            let quarter = recovery.0 / 4;
            Nanos(choices.between(Purpose::Faults, low * quarter, high * quarter))
        };
        let begin_ns = at + quarters(2, 3);
        let end_ns = begin_ns + quarters(6, 10);
        // The cluster may have acknowledged a write that is on two disks only.
        let loses_disk = |fault: &Fault| fault.what.name().loses_disks();
        if kind.loses_disks() && drawn.iter().any(loses_disk) {
            at = at + recovery;
            continue;
        }
        let mut aimed = LeaderFault::VARIANTS.iter();
        let what = match aimed.find(|aimed| aimed.name() == kind) {
            Some(aimed) if round % 2 == 0 && shape.nodes > 1 => FaultKind::Leader(*aimed),
            Some(aimed) if round == 1 && shape.nodes > 1 => aimed.of(
                narrow(choices.seed().unwrap_or(0) % u64::from(shape.nodes)),
                shape.nodes,
            ),
            _ => match faults::fault(kind, (shape.nodes, recovery.times(2)), shape, choices) {
                Some(what) => what,
                None => continue,
            },
        };
        drawn.push(Fault {
            what,
            begin_ns,
            end_ns,
        });
        at = end_ns;
    }
    drawn
}

/// Draws pauses that fill `length`. Half of the requests follow the previous response at once, which is when a replica is
/// most likely behind. The clients of a group have the same pauses, so that their requests still overlap.
fn spread(plan: &mut Plan, (length, groups): (Nanos, u32), choices: &mut impl Choices) {
    let size = plan.clients.len().div_ceil(groups.max(1) as usize);
    for group in plan.clients.chunks_mut(size.max(1)) {
        let max_steps = group.iter().map(Vec::len).max().unwrap_or(0);
        // No weight is zero, so any steps have a sum.
        let weight = |_| {
            choices
                .below(Purpose::Operations, 2_000_000)
                .saturating_sub(1_000_000)
                + 1
        };
        let weights: Vec<u64> = (0..max_steps).map(weight).collect();
        for steps in group {
            let total = u128::from(weights[..steps.len()].iter().sum::<u64>());
            for (step, weight) in steps.iter_mut().zip(&weights) {
                let share = u128::from(length.0) * u128::from(*weight) / total;
                step.think_ns = Nanos(u64::try_from(share).unwrap_or(length.0));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{plans::SeededChoices, workloads::Dialect};

    fn plan(dialect: &Dialect, faults: &[FaultName], seed: u64) -> Plan {
        let shape = Shape {
            faults: faults.to_vec(),
            operations: 200,
            ..Shape::of_program(dialect.clone(), 3)
        };
        draw(&shape, false, &mut SeededChoices::new(seed), String::new())
    }

    #[test]
    fn saved_plans_of_every_dialect_keep_their_network() {
        for dialect in Dialect::all() {
            for seed in 0..8 {
                let mut plan = plan(dialect, &[FaultName::Partition, FaultName::Crash], seed);
                let mut text = Vec::new();
                plan.setup.network = NetworkKind::Namespaces;
                plan.write(&mut text).unwrap();
                let read = Plan::read(std::str::from_utf8(&text).unwrap());
                let read = read.unwrap_or_else(|error| panic!("{dialect} {seed}: {error}"));
                assert_eq!(read, plan);
            }
        }
    }

    #[test]
    fn each_kind_of_fault_occurs_alone_and_while_clients_are_active() {
        let kinds = [
            FaultName::Partition,
            FaultName::Crash,
            FaultName::Pause,
            FaultName::DiskLoss,
        ];
        for seed in 0..50 {
            let plan = plan(&Dialect::LinKv, &kinds, seed);
            let count = |kind| {
                plan.faults
                    .iter()
                    .filter(|fault| fault.what.name() == kind)
                    .count()
            };
            assert!(kinds.into_iter().all(|kind| count(kind) > 0));
            assert_eq!(count(FaultName::DiskLoss), 1);
            assert!(
                plan.faults
                    .is_sorted_by(|one, next| one.end_ns < next.begin_ns)
            );
            for steps in &plan.clients {
                let length = Nanos(steps.iter().map(|step| step.think_ns.0).sum());
                assert!(Some(length) > plan.end_of_faults());
            }
        }
    }
}
