//! Converts the faults of a run to the records of its history.

use sibcheck_checkers::history::{self, Party};

use crate::simulation::{self, Address, Fault, FaultEffects, FaultKind, MessageEffect};

/// The records of a fault. A history has a suspension as a jump of each clock that never ends.
pub(super) fn history_faults(
    nodes: u32,
    fault: &Fault,
    record: &FaultEffects,
) -> Vec<history::FaultRecord> {
    let FaultKind::Suspend { duration_ns } = fault.what else {
        return history_fault(nodes, fault, record).into_iter().collect();
    };
    let of_node = |node| {
        let what = FaultKind::Clock {
            node,
            jump_ns: duration_ns.0.cast_signed(),
            drift_ppm: 0,
        };
        let jump = history_fault(nodes, &Fault { what, ..*fault }, record)?;
        Some(history::FaultRecord {
            ended: None,
            ..jump
        })
    };
    (0..nodes).filter_map(of_node).collect()
}

/// Converts a fault for a history with `nodes` nodes. Returns `None` if it never began, or if its node does
/// not exist.
fn history_fault(nodes: u32, fault: &Fault, record: &FaultEffects) -> Option<history::FaultRecord> {
    let existing = |node: u32| (node < nodes).then_some(node);
    let party = |address| match address {
        Address::Client(identity) => Party::Client(identity),
        Address::Node(node) => Party::Node(node),
    };
    // A proof takes the count of a node that was down for the messages that it missed.
    let is_triggered = record.was_triggered && !matches!(fault.what, FaultKind::Upgrade { .. });
    let affected = |message: &simulation::AffectedMessage| history::AffectedMessage {
        at: message.at.0,
        from: party(message.from),
        to: party(message.to),
    };
    Some(history::FaultRecord {
        kind: match &fault.what {
            FaultKind::Reorder => history::FaultKind::Reorder,
            FaultKind::Loss { .. } => history::FaultKind::Loss,
            FaultKind::ClientLoss { .. } => history::FaultKind::ClientLoss,
            FaultKind::ServiceLoss { .. } => history::FaultKind::ServiceLoss,
            FaultKind::Duplication { .. } => history::FaultKind::Duplicate,
            FaultKind::Partition { cut, .. } => {
                let cut = cut.iter().copied();
                let cut: Vec<_> = cut
                    .filter(|&(from, to)| from < nodes && to < nodes)
                    .collect();
                if cut.is_empty() {
                    return None;
                }
                history::FaultKind::Partition(cut)
            }
            FaultKind::Crash { node } | FaultKind::CrashAtFileOperation { node, .. } => {
                history::FaultKind::Crash(existing(*node)?)
            }
            FaultKind::PowerLoss { node, .. } => history::FaultKind::PowerLoss(existing(*node)?),
            FaultKind::DiskLoss { node } => history::FaultKind::DiskLoss(existing(*node)?),
            FaultKind::OldDisk { node, .. } => history::FaultKind::OldDisk(existing(*node)?),
            FaultKind::Stop { node } => history::FaultKind::Stop(existing(*node)?),
            FaultKind::Upgrade { node } => history::FaultKind::Upgrade(existing(*node)?),
            FaultKind::Message(fault) => match fault.effect {
                MessageEffect::Hold => history::FaultKind::Reorder,
                MessageEffect::Drop => history::FaultKind::Loss,
                MessageEffect::Duplicate => history::FaultKind::Duplicate,
            },
            FaultKind::Pause { node } => history::FaultKind::Pause(existing(*node)?),
            FaultKind::Leave { node } | FaultKind::Remove { node } => {
                history::FaultKind::Leave(existing(*node)?)
            }
            FaultKind::DiskError { node, .. } => history::FaultKind::DiskError(*node),
            FaultKind::Corruption { node, .. } => history::FaultKind::Corruption(*node),
            FaultKind::Action { node, .. } => history::FaultKind::Action(*node),
            // There was no leader, or the trigger never occurred, so nothing happened.
            FaultKind::Leader(_) | FaultKind::LeaderAt(..) | FaultKind::Suspend { .. } => {
                return None;
            }
            FaultKind::Clock {
                node,
                jump_ns,
                drift_ppm,
            } => history::FaultKind::Clock {
                node: existing(*node)?,
                jump_ns: *jump_ns,
                drift_ppm: *drift_ppm,
            },
        },
        began: record.began?.0,
        ended: record.ended.map(|ended| ended.0),
        messages: record.messages + u64::from(record.clock_used) + u64::from(is_triggered),
        first: record.first.iter().map(affected).collect(),
        unsynced: record.unsynced,
    })
}
