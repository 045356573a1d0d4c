//! What a read costs by each way to read: messages, round trips and time, counted in the simulation.

use sibcheck_simulator::{
    nodes::{InProcess, SimulatedRegionNode},
    plans::{Plan, PlanStep, Shape, Time},
    runner::{RecordedRun, drive_until},
    simulation::{Latency, Nanos, NetworkPlan},
    workloads::{Registers, registers::Act},
};
use sibcheck_stores::{
    Base, Store,
    raft::{NodeRole, Reads},
};
use strum::VariantArray as _;

use crate::cluster::ObjectOf;

use super::tables::table_row;

/// How many reads are made, one after the other.
const READS: u32 = 100;

/// By then the nodes have a leader, and some time later all reads are answered.
const BEGIN: Nanos = Nanos::from_millis(3_000);
const END: Nanos = Nanos::from_millis(6_000);

/// How long each message takes between nodes, and between a client and a node.
const BETWEEN_NODES: Nanos = Nanos::from_millis(2);
const OF_CLIENT: Nanos = Nanos::from_micros(100);

/// What reads cost on average, and how long they take.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Cost {
    /// Messages between nodes for each read.
    messages: f64,
    /// How often half of the reads wait for an answer of another node.
    round_trips: f64,
    /// Half of the reads take no longer.
    half: Nanos,
    /// 99 % of the reads take no longer.
    nearly_all: Nanos,
}

/// A cluster that nobody asks anything.
fn idle(store: Store, nodes: u32, seed: u64) -> Plan {
    let network = NetworkPlan {
        seed,
        client_latency: Latency::Constant { ns: OF_CLIENT },
        node_latency: Latency::Constant { ns: BETWEEN_NODES },
        links: Vec::new(),
        together_ns: Nanos::ZERO,
        steady: false,
    };
    let mut plan = Plan::blank(&Shape::with_nodes(store, nodes), network, String::new());
    plan.keys = vec!["cart".into()];
    plan.time = Time::Virtual;
    plan
}

/// Runs a plan, and returns its nodes, too.
fn run(
    store: Store,
    plan: &Plan,
) -> (
    InProcess<Registers, SimulatedRegionNode>,
    RecordedRun<ObjectOf<SimulatedRegionNode>>,
) {
    let mut nodes = InProcess::of_store(store, plan);
    let recorded = drive_until(plan, &mut nodes, END);
    (nodes, recorded)
}

/// Measures a way to read on a cluster of this size, at the leader or at another node.
#[expect(clippy::cast_precision_loss, reason = "figures for people")]
fn measure(reads: Reads, nodes: u32, seed: u64, at_leader: bool) -> Cost {
    let store = Base::Raft(reads).into();
    let mut plan = idle(store, nodes, seed);
    let (cluster, without) = run(store, &plan);
    let role = |node: u32| Some(cluster.store(node)?.0.inspected(&"".into()).role);
    let mut all = 0..nodes;
    let coordinator = all.find(|node| (role(*node) == Some(NodeRole::Leader)) == at_leader);
    let step = |number: u32| PlanStep {
        think_ns: if number == 0 { BEGIN } else { Nanos::ZERO },
        node: coordinator.unwrap_or(0),
        key: 0,
        act: Act::Read.into(),
        nowait: false,
    };
    plan.clients = vec![(0..READS).map(step).collect()];
    let (_, with) = run(store, &plan);
    let operations = with.history.operations.iter();
    let times = operations.filter_map(|read| Some(read.completed? - read.invoked));
    let mut times: Vec<u64> = times.collect();
    times.sort_unstable();
    let within = |percent: usize| {
        let at = times.len().saturating_sub(1) * percent / 100;
        Nanos(times.get(at).copied().unwrap_or_default())
    };
    // The signs of life are the same in both runs.
    let more = with.run.traffic.between as f64 - without.run.traffic.between as f64;
    let among_nodes = within(50).since(OF_CLIENT.times(2));
    Cost {
        messages: more / f64::from(READS),
        round_trips: among_nodes.0 as f64 / BETWEEN_NODES.times(2).0 as f64,
        half: within(50),
        nearly_all: within(99),
    }
}

/// A table of all ways to read, on a cluster of this size.
pub(super) fn table(nodes: u32, seed: u64, width: usize) -> String {
    let mut text = table_row("  way   asked    messages round trips", "", width);
    for reads in Reads::VARIANTS {
        for (receiver, at_leader) in [("leader", true), ("follower", false)] {
            if nodes == 1 && !at_leader {
                continue;
            }
            let cost = measure(*reads, nodes, seed, at_leader);
            let name = reads.to_string();
            let columns = format!(
                "  {name:<5} {receiver:<8} {:>8.1} {:>11.1}",
                cost.messages, cost.round_trips
            );
            let times = format!("half in {}, 99 % in {}", cost.half, cost.nearly_all);
            text += &table_row(&columns, &times, width);
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_way_to_read_costs_what_it_has_to() {
        for nodes in [3, 5] {
            let others = f64::from(nodes - 1);
            let cost = |reads, at_leader| measure(reads, nodes, 1, at_leader);
            for reads in [Reads::Index, Reads::Log] {
                let at_leader = cost(reads, true);
                assert!((at_leader.round_trips - 1.0).abs() < 0.01, "{at_leader:?}");
                assert!(
                    (at_leader.messages - 2.0 * others).abs() < 0.5,
                    "{reads}: {at_leader:?}"
                );
                let elsewhere = cost(reads, false);
                assert!((elsewhere.round_trips - 2.0).abs() < 0.01, "{elsewhere:?}");
            }
            let lease = cost(Reads::Lease, true);
            assert!(
                lease.round_trips < 0.01 && lease.messages < 1.0,
                "{lease:?}"
            );
        }
    }
}
