//! The faults of a program's disk, and the actions of its operator.
//!
//! The released [`Plan`] cannot have further kinds of fault. So these are drawn for a finished plan and go with it, as an
//! [`ExtendedPlan`] in a search and in the [`Setup`](super::Setup) of a saved one.

use serde::{Deserialize, Serialize};
use sibcheck_base::{
    extra_fault::{DiskError, ExtraFaultName},
    sorting::Order,
};

use super::{
    Plan, Shape,
    faults::MOST_FILE_OPERATIONS,
    generate::expected_length,
    restarts::{DOWNTIME, Outage},
};
use crate::{
    choices::narrow,
    simulation::{Fault, Nanos, Random},
};

/// The most actions in a plan beyond one for each name.
const MAX_FURTHER_ACTIONS: u64 = 3;

/// The most names that a plan uses.
const MAX_ACTION_NAMES: usize = 8;

/// A fault of one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExtraFault {
    /// The kind of fault and its parameters.
    pub what: ExtraFaultKind,
    /// The node's position, from 0.
    pub node: u32,
    /// When it begins.
    pub begin_ns: Nanos,
}

/// A kind of extra fault and its parameters. A node that fails after it was started on damaged files stays down.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum ExtraFaultKind {
    /// A file operation fails, and the node may exit. It is restarted after twice the duration, unless its sync has only stalled.
    DiskError {
        /// What happens.
        error: DiskError,
        /// From which file operation on it may strike, counted from 1 since the start of the fault.
        nth: u32,
        /// How long the disk stays full, or the sync stalls.
        duration_ns: Nanos,
        /// How the node goes down for its restart.
        outage: Outage,
    },
    /// The node restarts with a flipped bit, at the latest when the operations are over.
    Corruption {
        /// Chooses the file, the byte and the bit.
        choice: u64,
        /// How the node goes down.
        outage: Outage,
    },
    /// The node is asked for an action, if it is running and offers that.
    Action {
        /// Its name in the node's `init_ok`.
        name: String,
    },
}

impl ExtraFault {
    /// The name used on the command line and in reports.
    pub const fn name(&self) -> ExtraFaultName {
        match self.what {
            ExtraFaultKind::DiskError { .. } => ExtraFaultName::DiskError,
            ExtraFaultKind::Corruption { .. } => ExtraFaultName::Corruption,
            ExtraFaultKind::Action { .. } => ExtraFaultName::Actions,
        }
    }

    /// How it takes its node down, if it does.
    pub const fn outage(&self) -> Option<Outage> {
        match self.what {
            ExtraFaultKind::DiskError { outage, .. }
            | ExtraFaultKind::Corruption { outage, .. } => Some(outage),
            ExtraFaultKind::Action { .. } => None,
        }
    }
}

/// A plan with its extra faults.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExtendedPlan {
    /// The plan.
    pub plan: Plan,
    /// Its extra faults. Those of a disk all hit one node.
    pub extra_faults: Vec<ExtraFault>,
}

impl From<Plan> for ExtendedPlan {
    fn from(plan: Plan) -> Self {
        Self {
            plan,
            extra_faults: Vec::new(),
        }
    }
}

fn pick<T: Clone>(items: &[T], random: &mut Random) -> Option<T> {
    items
        .get(narrow(random.below(items.len().max(1) as u64)) as usize)
        .cloned()
}

/// The outages with which a fault of a disk may restart a node. Every store is taken to survive a clean shutdown then.
pub(super) fn outages_after_damage(shape: &Shape) -> Vec<Outage> {
    let mut outages = Outage::allowed(shape);
    outages.extend(outages.is_empty().then_some(Outage::Stop));
    outages
}

impl ExtendedPlan {
    fn length(&self) -> u64 {
        expected_length(&self.plan.clients, &self.plan.network)
            .0
            .max(1)
    }

    /// Draws faults of these kinds for the disk of one node.
    pub fn add_disk_faults(
        &mut self,
        kinds: &[ExtraFaultName],
        shape: &Shape,
        random: &mut Random,
    ) {
        let (node, length) = (narrow(random.below(self.plan.nodes.into())), self.length());
        let outages = outages_after_damage(shape);
        let outage = |random: &mut Random| pick(&outages, random).unwrap_or(Outage::Stop);
        let has_errors = kinds.contains(&ExtraFaultName::DiskError);
        if has_errors {
            let mut errors = DiskError::ALL;
            errors.rotate_left(narrow(random.below(DiskError::ALL.len() as u64)) as usize);
            let count = 1 + random.below(errors.len() as u64);
            // A stall outlasts the other times of the plan, so it comes last.
            errors[..narrow(count) as usize].order_by_key(|error| *error == DiskError::Stall);
            for (number, error) in (0..count).zip(errors) {
                let duration_ns = match error {
                    DiskError::Stall => shape
                        .recovery
                        .unwrap_or(self.plan.timeout_ns)
                        .times(2 + random.below(3)),
                    _ => Nanos(length >> (4 + random.below(4))).max(DOWNTIME),
                };
                let what = ExtraFaultKind::DiskError {
                    error,
                    nth: narrow(1 + random.below(MOST_FILE_OPERATIONS)),
                    duration_ns,
                    outage: outage(random),
                };
                let begin_ns = Nanos((number * length + random.below(length)) / count);
                self.extra_faults.push(ExtraFault {
                    what,
                    node,
                    begin_ns,
                });
            }
        }
        // It may end the node, and with it the errors.
        if kinds.contains(&ExtraFaultName::Corruption) && (!has_errors || random.below(4) > 0) {
            let what = ExtraFaultKind::Corruption {
                choice: random.below(u32::MAX.into()),
                outage: outage(random),
            };
            let begin_ns = Nanos(length / 4 + random.below(length));
            self.extra_faults.push(ExtraFault {
                what,
                node,
                begin_ns,
            });
        }
    }

    /// Draws actions, each of one of these nodes and names. In a third of them the node dies, if the bounds allow that.
    pub fn add_actions(&mut self, offered: &[(u32, String)], shape: &Shape, random: &mut Random) {
        let mut names: Vec<&String> = offered.iter().map(|(_, name)| name).collect();
        names.order();
        names.dedup();
        let mut outages = Outage::allowed(shape);
        outages.retain(|outage| *outage != Outage::Stop);
        let count = names.len().min(MAX_ACTION_NAMES)
            + narrow(random.below(MAX_FURTHER_ACTIONS + 1)) as usize;
        let (length, first) = (
            self.length(),
            narrow(random.below(names.len().max(1) as u64)),
        );
        for name in names.into_iter().cycle().skip(first as usize).take(count) {
            let offers: Vec<_> = offered.iter().filter(|(_, own)| own == name).collect();
            let node = pick(&offers, random).map_or(0, |(node, _)| *node);
            let begin_ns = Nanos(length / 8 + random.below(length * 3 / 4 + 1));
            let what = ExtraFaultKind::Action { name: name.clone() };
            self.extra_faults.push(ExtraFault {
                what,
                node,
                begin_ns,
            });
            if let Some(outage) = pick(&outages, random).filter(|_| random.below(3) == 0) {
                self.plan.faults.push(Fault {
                    what: outage.of(node, Some(narrow(1 + random.below(MOST_FILE_OPERATIONS)))),
                    begin_ns,
                    end_ns: begin_ns + Nanos(length / 8),
                });
            }
        }
        self.extra_faults.order_by_key(|fault| fault.begin_ns);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        plans::{SeededChoices, Time, generate},
        simulation::{FaultName, Purpose},
        workloads::Dialect,
    };

    fn drawn(faults: &[FaultName], seed: u64) -> (ExtendedPlan, Shape, Random) {
        let shape = Shape {
            faults: faults.to_vec(),
            time: Time::Virtual,
            ..Shape::of_program(Dialect::LinKv, 3)
        };
        let plan = generate(&shape, &mut SeededChoices::new(seed), String::new());
        (plan.into(), shape, Random::new(seed, Purpose::Faults))
    }

    #[test]
    fn disk_faults_hit_one_node_with_allowed_outages() {
        for (faults, outage) in [
            (&[][..], Outage::Stop),
            (&[FaultName::Crash], Outage::Crash),
        ] {
            for seed in 0..50 {
                let (mut plan, shape, mut random) = drawn(faults, seed);
                plan.add_disk_faults(&ExtraFaultName::ALL, &shape, &mut random);
                let node = plan.extra_faults[0].node;
                assert!(
                    plan.extra_faults
                        .iter()
                        .all(|fault| (fault.node, fault.outage()) == (node, Some(outage)))
                );
            }
        }
    }

    #[test]
    fn each_action_goes_to_a_node_that_offers_it() {
        let offered = [
            (0, "compact".to_owned()),
            (2, "compact".to_owned()),
            (1, "upgrade".to_owned()),
        ];
        let mut crashes = 0;
        for seed in 0..50 {
            let (mut plan, shape, mut random) = drawn(&[FaultName::Crash], seed);
            let before = plan.plan.faults.len();
            plan.add_actions(&offered, &shape, &mut random);
            let action = |fault: &ExtraFault| match &fault.what {
                ExtraFaultKind::Action { name } => (fault.node, name.clone()),
                other => panic!("{other:?}"),
            };
            let actions: Vec<_> = plan.extra_faults.iter().map(action).collect();
            assert!(
                actions.iter().all(|action| offered.contains(action))
                    && actions.contains(&offered[2])
            );
            crashes += plan.plan.faults.len() - before;
        }
        assert!(crashes > 20);
    }
}
