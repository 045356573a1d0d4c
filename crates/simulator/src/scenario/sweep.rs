//! A scenario that delays each type of message between nodes past a write.
//!
//! A message that was overtaken may undo what a later one has done. Its sender would repair that with its next message, so the
//! leader is cut off right afterwards.

use sibcheck_clocks::Actor;

use super::{
    builder::Builder,
    step::{Change, Operation, Request, Step, StepError},
};
use crate::{
    nodes::node_name,
    plans::{Plan, Shape, directed::start_time},
    simulation::{FaultKind, FaultName, LeaderFault, MessageEffect, MessageFault},
    workloads::WorkloadName,
};

/// The most types in a plan. Each costs a failover.
const MAX_TYPES: usize = 6;

/// The plan for the first of these types of messages. `None` unless registers follow a leader, and the bounds allow reordering and
/// partitions.
pub fn overtaken_messages(shape: &Shape, seed: u64, types: &[String]) -> Option<Plan> {
    let allows = |fault| shape.faults.contains(&fault);
    let applies = shape.workload() == WorkloadName::Registers
        && shape.has_leader()
        && allows(FaultName::Reorder)
        && allows(FaultName::Partition);
    if !applies || types.is_empty() {
        return None;
    }
    let names: Vec<Actor> = (0..shape.nodes).map(node_name).collect();
    let mut builder = Builder::new(shape, &names, seed);
    for (position, kind) in types.iter().take(MAX_TYPES).enumerate() {
        overtake(&mut builder, shape, kind, position).ok()?;
    }
    Some(builder.finish().0)
}

/// Holds the next message of a type to each node, while the key at this position is written.
fn overtake(
    builder: &mut Builder<'_>,
    shape: &Shape,
    kind: &str,
    position: usize,
) -> Result<(), StepError> {
    let key = builder
        .sequence
        .plan
        .plain_key(position)
        .as_str()
        .to_owned();
    let request = |operation| {
        Step::Request(Request {
            operation,
            key: key.clone(),
            via: None,
            client: Some(key.clone()),
            nowait: false,
        })
    };
    let write = |value: usize| {
        request(Operation::Write {
            value: value.to_string(),
            blind: false,
        })
    };
    let hold = |node| {
        FaultKind::Message(MessageFault {
            effect: MessageEffect::Hold,
            kind: kind.to_owned(),
            from: None,
            to: Some(node),
        })
    };
    builder.add(&write(2 * position + 1))?;
    builder.add(&Step::Change(Change::Begin(
        (0..shape.nodes).map(hold).collect(),
    )))?;
    let two_periods = shape.period.unwrap_or_default().times(2);
    builder.wait(two_periods);
    builder.add(&write(2 * position + 2))?;
    builder.add(&Step::Change(Change::Release))?;
    builder.add(&Step::Change(Change::Begin(vec![FaultKind::Leader(
        LeaderFault::Partition,
    )])))?;
    builder.wait(start_time(shape));
    builder.add(&Step::Change(Change::Heal))?;
    // The former leader has to learn of the new one, which alone can show the loss.
    builder.wait(two_periods);
    builder.add(&request(Operation::Read))
}
