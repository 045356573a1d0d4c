//! Demands: basic requirements that every store of a dialect must meet, as small fixed plans without faults.
//!
//! A demand tests only what the protocol requires. The usual checkers check the result, so a store may name
//! actors as it likes, count siblings or not, and write clocks in any notation. Operations start ten
//! milliseconds apart, so that on several nodes a write can reach the others before the next operation;
//! concurrent operations start together. If nodes have timers, operations are several periods apart, and the
//! first one waits as long, so that the nodes can elect a leader.

use sibcheck_checkers::{
    AnyCheckedHistory,
    history::{OpId, Status},
};

use crate::{
    simulation::{Nanos, NetworkPlan},
    workloads::{Act, Acts, Dialect, Schema, Script, Workload, with_schema},
};

use super::{
    Plan, PlanStep, Shape,
    generate::{PERIODS_TO_SETTLE, plain_keys},
};

/// A requirement that every store of a dialect must meet.
#[derive(Clone, Debug)]
pub struct Demand {
    /// The requirement, as a sentence without a full stop.
    pub what: &'static str,
    /// The operations that test it.
    pub plan: Plan,
    /// Whether a write of a key that was written before may be refused, as in stores where a write
    /// names the one version that it replaces.
    may_refuse: bool,
}

/// An operation that did not succeed although it had to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Denial {
    /// It was refused, or ended in an error.
    Refused(OpId),
    /// There was no answer, or one that leaves the result open.
    Unanswered(OpId),
}

impl Demand {
    /// The first operation that was refused or not answered. With a custom dialect, a write may be refused if
    /// the key was written before.
    pub fn denied(&self, checked: &dyn AnyCheckedHistory) -> Option<Denial> {
        let mut denied = OpId::all(checked.metadata().operation_count).filter_map(|op| {
            let operation = checked.operation(op);
            let written = |key| {
                let mut earlier = OpId::all(op.at()).map(|earlier| checked.operation(earlier));
                earlier
                    .any(|other| other.key == key && other.is_write && other.status == Status::Ok)
            };
            match operation.status {
                Status::Ok => None,
                Status::Fail if operation.is_write && self.may_refuse && written(operation.key) => {
                    None
                }
                Status::Fail => Some(Denial::Refused(op)),
                Status::Info => Some(Denial::Unanswered(op)),
            }
        });
        denied.next()
    }

    /// The number of refused writes, and the number of all writes.
    pub fn refused(checked: &dyn AnyCheckedHistory) -> (usize, usize) {
        let writes = OpId::all(checked.metadata().operation_count)
            .map(|op| checked.operation(op))
            .filter(|op| op.is_write);
        let statuses: Vec<Status> = writes.map(|write| write.status).collect();
        let refused = statuses.iter().filter(|status| **status == Status::Fail);
        (refused.count(), statuses.len())
    }
}

/// The time between two operations for nodes without timers.
const SLOT: Nanos = Nanos::from_millis(10);

/// The latency of requests and answers.
const CLIENT_LATENCY: Nanos = Nanos::from_micros(100);

/// The latency of messages between nodes.
const NODE_LATENCY: Nanos = Nanos::from_millis(1);

/// The steps of each client, with pauses so that one operation of the script begins in every slot.
fn timed<A: Acts + Into<Act>>(script: &Script<A>, nodes: u32, slot: Nanos) -> Vec<Vec<PlanStep>> {
    let mut clients: Vec<(Nanos, Vec<PlanStep>)> = Vec::new();
    let mut begin = slot.since(SLOT);
    for line in &script.lines {
        let at = line.client as usize;
        while clients.len() <= at {
            clients.push((Nanos::ZERO, Vec::new()));
        }
        if line.at_once {
            begin = begin.since(slot);
        }
        let legs = 2 * u64::from(line.act.operations());
        let (free, steps) = &mut clients[at];
        steps.push(PlanStep {
            think_ns: begin.since(*free),
            node: line.client % nodes,
            key: line.key,
            act: line.act.into(),
            nowait: false,
        });
        *free = begin + CLIENT_LATENCY.times(legs);
        begin = begin + slot;
    }
    clients.into_iter().map(|(_, steps)| steps).collect()
}

/// The plan of a script.
fn plan<W: Workload>(
    schema: &W::Schema,
    dialect: &Dialect,
    what: &str,
    script: &Script<W::Act>,
    shape: &Shape,
) -> Plan {
    let nodes = shape.nodes.max(1);
    let slot = match shape.period {
        Some(period) => SLOT + period.times(PERIODS_TO_SETTLE * u64::from(nodes)),
        None => SLOT,
    };
    let clients = timed(script, nodes, slot);
    let keys = clients
        .iter()
        .flatten()
        .flat_map(PlanStep::keys)
        .max()
        .map(|key| key as usize + 1);
    let network = NetworkPlan::constant(0, CLIENT_LATENCY, NODE_LATENCY);
    let bounds = Shape {
        time: shape.time,
        period: shape.period,
        claim: schema.demanded(nodes),
        ..Shape::of_program(dialect.clone(), nodes)
    };
    Plan {
        keys: plain_keys::<W>(Some(schema), keys.unwrap_or(1)),
        values: (0..script.values as usize)
            .map(|at| W::plain_value(at, true))
            .collect(),
        clients,
        ..Plan::blank(&bounds, network, format!("sibcheck conform: {what}"))
    }
}

/// The demands on every store of this dialect, each for fresh nodes. Only the number of nodes, the kind of
/// time and the period of `shape` matter.
pub fn demands(dialect: &Dialect, shape: &Shape) -> Vec<Demand> {
    let nodes = shape.nodes.max(1);
    with_schema!(dialect.schema(), W, schema => {
        let scripts = <W as Workload>::demand_scripts(schema, nodes).into_iter();
        let demand = |(what, script): (&'static str, Script<<W as Workload>::Act>)| Demand {
            what,
            plan: plan::<W>(schema, dialect, what, &script, shape),
            // Concurrent optimistic transactions may abort.
            may_refuse: !dialect.is_built_in() || dialect.transactions().is_some() && script.lines.iter().any(|line| line.at_once),
        };
        scripts.map(demand).collect()
    })
}

#[cfg(test)]
mod tests {
    use sibcheck_stores::{Replica, Store, VersionedStore};

    use super::*;
    use crate::{
        runner::drive_store,
        workloads::{Siblings, siblings::TaggedValue},
    };

    #[test]
    fn operations_follow_each_other_unless_they_begin_at_once() {
        for demand in demands(&Dialect::Vc, &Shape::of_program(Dialect::Vc, 1)) {
            let recorded = drive_store::<Siblings, Replica<VersionedStore<TaggedValue>>>(
                Store::VERSIONED.into(),
                &demand.plan,
                false,
            )
            .0;
            let planned = &recorded.history.operations[..recorded.run.planned];
            for pair in planned.windows(2) {
                let at_once = pair[0].invoked == pair[1].invoked;
                let after = pair[0].completed <= Some(pair[1].invoked);
                assert!(at_once || after, "{}", demand.what);
            }
        }
    }
}
