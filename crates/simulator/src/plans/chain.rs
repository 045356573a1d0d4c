//! Chains: several plans in a row on one cluster, since starting a program costs more than most of its runs.
//!
//! A chain is an ordinary plan with one history. Each *part* has its own clients, keys, latencies and faults, and the cluster
//! settles between two parts. The final reads of all keys come at the end. A set or a counter goes on with new elements.

use serde::{Deserialize, Serialize};

use super::{Plan, Time, generate::expected_length};
use crate::{
    choices::narrow,
    simulation::{Latency, Link, Nanos},
    workloads::WorkloadName,
};

/// The latencies and the timeout that apply from the beginning of a chain's later part.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Part {
    /// When the part begins.
    pub begin_ns: Nanos,
    /// Replaces [`Plan::timeout_ns`].
    pub timeout_ns: Nanos,
    /// Replaces the network's latency of clients.
    pub client_latency: Latency,
    /// Replaces the network's latency between nodes.
    pub node_latency: Latency,
    /// Replaces the network's links.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<Link>,
}

impl Plan {
    /// Joins plans for one program into a chain. Returns `None` if one of them has to run alone, or the chain would exceed
    /// the limits of a plan.
    pub fn chain(plans: &[Self]) -> Option<Self> {
        let (first, later) = plans.split_first()?;
        let fits = |plan: &Self| {
            plan.leaves_cluster_intact() && plan.network.together_ns == first.network.together_ns
        };
        if !plans.iter().all(fits) {
            return None;
        }
        let mut chain = first.clone();
        let mut begin = Nanos::ZERO;
        for (previous, next) in plans.iter().zip(later) {
            let end = begin + previous.end_of_operations();
            // Faults end with the last operation of their part.
            chain.faults.retain(|fault| fault.begin_ns < end);
            for fault in &mut chain.faults {
                fault.end_ns = fault.end_ns.min(end);
            }
            // The clients of a cluster with a leader begin with a wait of their own.
            begin = end + previous.settle_ns.since(next.first_pause());
            chain.append(next.clone(), begin)?;
        }
        chain.validated().ok().map(|()| chain)
    }

    /// Whether it runs on the virtual clock, and no fault of it damages a disk or replaces the program.
    fn leaves_cluster_intact(&self) -> bool {
        let mut faults = self.faults.iter().map(|fault| fault.what.name());
        self.time == Time::Virtual
            && !self.is_scenario()
            && !self.has_upgrades()
            && !faults.any(|name| name.is_internal() || name.loses_disks())
    }

    /// When its last operation has most likely ended. Clients that are later overlap with the next part, which does no harm.
    fn end_of_operations(&self) -> Nanos {
        let length = expected_length(&self.clients, &self.network);
        length + self.timeout_ns.min(Nanos(length.0 / 2))
    }

    /// The time before its first operation.
    fn first_pause(&self) -> Nanos {
        let first_steps = self.clients.iter().filter_map(|steps| steps.first());
        let pauses = first_steps.map(|step| step.think_ns);
        pauses.min().unwrap_or_default()
    }

    /// Adds a part that begins at this time. Returns `None` if there is no room for its keys.
    fn append(&mut self, part: Self, begin: Nanos) -> Option<()> {
        // A cluster has one speed, and a slow disk reveals more races than a fast one.
        self.slow_down_to(&part);
        let mut keys = Vec::new();
        for _ in &part.keys {
            keys.push(if self.has_keys() { self.add_key()? } else { 0 });
        }
        let mut values = Vec::new();
        for value in part.values {
            values.push(match self.values.iter().position(|own| *own == value) {
                // An element of a collection identifies its write even across keys.
                Some(_) if self.workload() == WorkloadName::Collections => self.add_plain_value(),
                Some(position) => narrow(position as u64),
                None => {
                    self.values.push(value);
                    narrow(self.values.len() as u64 - 1)
                }
            });
        }
        for mut steps in part.clients {
            for step in &mut steps {
                step.map_keys(|key, _| keys[key as usize]);
                step.act = step.act.with_values(&|value| values[value as usize]);
            }
            if let Some(first) = steps.first_mut() {
                first.think_ns = begin + first.think_ns;
            }
            self.clients.push(steps);
        }
        for mut fault in part.faults {
            fault.begin_ns = begin + fault.begin_ns;
            fault.end_ns = begin + fault.end_ns;
            self.faults.push(fault);
        }
        self.settle_ns = self.settle_ns.max(part.settle_ns);
        self.parts.push(Part {
            begin_ns: begin,
            timeout_ns: part.timeout_ns,
            client_latency: part.network.client_latency,
            node_latency: part.network.node_latency,
            links: part.network.links,
        });
        Some(())
    }

    /// The shortest timeout of its clients, in any part.
    pub fn shortest_timeout(&self) -> Nanos {
        let later = self.parts.iter().map(|part| part.timeout_ns);
        later.fold(self.timeout_ns, Nanos::min)
    }

    /// The longest time that a message between two nodes can take, in any part.
    pub fn longest_node_latency(&self) -> Nanos {
        let longest = |latency: Latency, links: &[Link]| {
            let to_peers = links.iter().filter(|link| link.from != link.to);
            let of_links = to_peers.map(|link| link.latency.longest());
            of_links.fold(latency.longest(), Nanos::max)
        };
        let later = self.parts.iter();
        later
            .map(|part| longest(part.node_latency, &part.links))
            .fold(
                longest(self.network.node_latency, &self.network.links),
                Nanos::max,
            )
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::{
        plans::{Pacing, PlanStep, SeededChoices, Setup, Shape},
        simulation::FaultName::{self, Crash, DiskLoss, Partition, Reorder},
        workloads::Dialect,
    };

    fn plans(dialect: &Dialect, faults: &[FaultName], first_seed: u64) -> Vec<Plan> {
        let shape = Shape {
            time: Time::Virtual,
            period: Some(Nanos::from_millis(100)),
            faults: faults.to_vec(),
            ..Shape::of_program(dialect.clone(), 3)
        };
        let draw = |seed| {
            let choices = &mut SeededChoices::new(seed);
            Pacing::default().generate(&shape, &Setup::default(), choices, String::new())
        };
        (first_seed..first_seed + 3).map(draw).collect()
    }

    #[test]
    fn parts_share_no_key_no_element_and_no_time_of_faults() {
        for (seed, dialect) in (0..).zip(Dialect::all()) {
            let plans = plans(dialect, &[Reorder, Partition, Crash], seed);
            let chain = Plan::chain(&plans).unwrap();
            let mut clients = chain.clients.iter();
            let (mut keys, mut values) = (BTreeSet::new(), BTreeSet::new());
            for plan in &plans {
                let own = clients.by_ref().take(plan.clients.len());
                let steps: Vec<_> = own.flatten().collect();
                assert_eq!(steps.len(), plan.clients.concat().len());
                let own_keys = BTreeSet::from_iter(steps.iter().copied().flat_map(PlanStep::keys));
                let own_values =
                    BTreeSet::from_iter(steps.iter().flat_map(|step| step.act.values()));
                assert!(!plan.has_keys() || keys.is_disjoint(&own_keys), "{dialect}");
                let is_collection = plan.workload() == WorkloadName::Collections;
                assert!(
                    !is_collection || values.is_disjoint(&own_values),
                    "{dialect}"
                );
                keys.extend(own_keys);
                values.extend(own_values);
            }
            for Part { begin_ns, .. } in &chain.parts {
                let mut faults = chain.faults.iter();
                assert!(
                    faults.all(|fault| fault.end_ns < *begin_ns || fault.begin_ns >= *begin_ns)
                );
            }
            let mut text = Vec::new();
            chain.write(&mut text).unwrap();
            let read = Plan::read(str::from_utf8(&text).unwrap()).unwrap();
            assert_eq!((read.parts.len(), read.parts), (2, chain.parts));
        }
    }

    #[test]
    fn a_chain_is_as_slow_as_its_slowest_part() {
        for seed in 0..20 {
            let plans = plans(&Dialect::Dvv, &[Crash], seed);
            let slowness = |plan: &Plan| Setup::default().machine().slowness(plan);
            let slowest = [0, 1, 2].map(|call| plans.iter().map(|plan| slowness(plan)[call]).max());
            assert_eq!(slowness(&Plan::chain(&plans).unwrap()).map(Some), slowest);
        }
    }

    #[test]
    fn a_plan_that_loses_a_disk_runs_alone() {
        assert_eq!(Plan::chain(&plans(&Dialect::Dvv, &[DiskLoss], 1)), None);
    }
}
