//! Demands: basic requirements that every store of a dialect must meet, as small scenarios without faults.
//!
//! A demand tests only what the protocol requires. The usual checkers check the result, so a store may name
//! actors as it likes, count siblings or not, and write clocks in any notation. Ten milliseconds pass between
//! operations, so that on several nodes a write can reach the others; concurrent operations start together. If nodes
//! have timers, several periods pass, also before the first operation, so that the nodes can elect a leader.

use sibcheck_checkers::{
    AnyCheckedHistory,
    history::{OpId, Status},
};

use super::{Call, Sequence, builder::network};
use crate::{
    plans::{PERIODS_TO_SETTLE, Plan, PlanStep, Shape, plain_keys},
    simulation::Nanos,
    workloads::{Dialect, Schema, Script, Workload, with_schema},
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
    let bounds = Shape {
        time: shape.time,
        period: shape.period,
        claim: schema.demanded(nodes),
        ..Shape::of_program(dialect.clone(), nodes)
    };
    let blank = Plan::blank(&bounds, network(0), format!("sibcheck conform: {what}"));
    let mut sequence = Sequence::new(blank, Nanos::ZERO);
    for together in script.lines.chunk_by(|_, next| next.at_once) {
        sequence.wait(slot);
        sequence.send(together.iter().map(|line| Call {
            client: line.client as usize,
            node: line.client % nodes,
            key: line.key,
            act: line.act.into(),
        }));
    }
    let mut plan = sequence.finish();
    let keys = plan.clients.iter().flatten().flat_map(PlanStep::keys);
    plan.keys = plain_keys::<W>(Some(schema), keys.max().unwrap_or(0) as usize + 1);
    plan.values = (0..script.values as usize)
        .map(|at| W::plain_value(at, true))
        .collect();
    plan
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
