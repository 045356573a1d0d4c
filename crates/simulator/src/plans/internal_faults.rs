//! Adds faults of a program's disk, and the actions of its operator, to a plan that was drawn.

use sibcheck_base::{disk_error::DiskError, sorting::Order};

use super::{
    Plan, Shape, faults::MAX_FILE_OPERATIONS, generate::expected_length, restarts::DOWNTIME,
};
use crate::{
    choices::narrow,
    simulation::{Fault, FaultKind, FaultName, Nanos, Outage, Random},
};

/// The most actions in a plan beyond one for each name.
const MAX_FURTHER_ACTIONS: u64 = 3;

/// The most names that a plan uses.
const MAX_ACTION_NAMES: usize = 8;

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

impl Plan {
    fn expected_span(&self) -> u64 {
        expected_length(&self.clients, &self.network).0.max(1)
    }

    /// Draws faults of these kinds for the disk of one node.
    pub fn add_disk_faults(&mut self, kinds: &[FaultName], shape: &Shape, random: &mut Random) {
        let node = narrow(random.below(self.nodes.into()));
        let length = self.expected_span();
        let outages = outages_after_damage(shape);
        let outage = |random: &mut Random| pick(&outages, random).unwrap_or(Outage::Stop);
        let has_errors = kinds.contains(&FaultName::DiskError);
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
                        .unwrap_or(self.timeout_ns)
                        .times(2 + random.below(3)),
                    _ => Nanos(length >> (4 + random.below(4))).max(DOWNTIME),
                };
                let what = FaultKind::DiskError {
                    node,
                    error,
                    nth: narrow(1 + random.below(MAX_FILE_OPERATIONS)),
                    duration_ns,
                    outage: outage(random),
                };
                let begin_ns = Nanos((number * length + random.below(length)) / count);
                self.faults.push(Fault::at(begin_ns, what));
            }
        }
        // It may end the node, and with it the errors.
        if kinds.contains(&FaultName::Corruption) && (!has_errors || random.below(4) > 0) {
            let what = FaultKind::Corruption {
                node,
                choice: random.below(u32::MAX.into()),
                outage: outage(random),
            };
            let begin_ns = Nanos(length / 4 + random.below(length));
            self.faults.push(Fault::at(begin_ns, what));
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
        let length = self.expected_span();
        let first = narrow(random.below(names.len().max(1) as u64));
        let mut actions = Vec::new();
        for name in names.into_iter().cycle().skip(first as usize).take(count) {
            let offers: Vec<_> = offered.iter().filter(|(_, own)| own == name).collect();
            let node = pick(&offers, random).map_or(0, |(node, _)| *node);
            let begin_ns = Nanos(length / 8 + random.below(length * 3 / 4 + 1));
            let what = FaultKind::Action {
                node,
                name: name.clone(),
            };
            actions.push(Fault::at(begin_ns, what));
            if let Some(outage) = pick(&outages, random)
                && random.below(3) == 0
            {
                self.faults.push(Fault {
                    what: outage.of(node, Some(narrow(1 + random.below(MAX_FILE_OPERATIONS)))),
                    begin_ns,
                    end_ns: begin_ns + Nanos(length / 8),
                });
            }
        }
        actions.order_by_key(|fault| fault.begin_ns);
        self.faults.extend(actions);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        plans::{SeededChoices, Time, generate},
        simulation::Purpose,
        workloads::Dialect,
    };

    fn drawn(faults: &[FaultName], seed: u64) -> (Plan, Shape, Random) {
        let shape = Shape {
            faults: faults.to_vec(),
            time: Time::Virtual,
            ..Shape::of_program(Dialect::LinKv, 3)
        };
        let plan = generate(&shape, &mut SeededChoices::new(seed), String::new());
        (plan, shape, Random::new(seed, Purpose::Faults))
    }

    #[test]
    fn disk_faults_hit_one_node_with_allowed_outages() {
        for (faults, outage) in [
            (&[][..], Outage::Stop),
            (&[FaultName::Crash], Outage::Crash),
        ] {
            for seed in 0..50 {
                let (mut plan, shape, mut random) = drawn(faults, seed);
                plan.add_disk_faults(&FaultName::ALL, &shape, &mut random);
                plan.faults.retain(|fault| fault.what.name().is_internal());
                let nodes = plan.faults[0].what.nodes();
                for Fault { what, .. } in &plan.faults {
                    assert_eq!((&what.nodes(), what.outage()), (&nodes, Some(outage)));
                }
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
            let before = plan.faults.len();
            plan.add_actions(&offered, &shape, &mut random);
            let action = |fault: &Fault| match &fault.what {
                FaultKind::Action { node, name } => Some((*node, name.clone())),
                _ => None,
            };
            let actions: Vec<_> = plan.faults.iter().filter_map(action).collect();
            assert!(
                actions.iter().all(|action| offered.contains(action))
                    && actions.contains(&offered[2])
            );
            crashes += plan.faults.len() - before - actions.len();
        }
        assert!(crashes > 20);
    }
}
