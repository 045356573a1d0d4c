//! Decides which queued runs share a cluster.

use std::collections::VecDeque;

use super::Task;

/// The most plans in a chain. Requests grow expensive in a program that gossips its whole state, and a failure runs each
/// part again.
const MAX_PARTS: usize = 4;

/// Moves each task that may share a cluster into the chain of an earlier one from the same supplier.
pub(super) fn join(queue: &mut VecDeque<Task>) {
    for task in std::mem::take(queue) {
        let has_room = |first: &&mut Task| {
            first.may_share_cluster && first.supplier == task.supplier && first.parts() < MAX_PARTS
        };
        match queue.iter_mut().rev().find(has_room) {
            Some(first) if task.may_share_cluster => first.later_parts.push(task),
            _ => queue.push_back(task),
        }
    }
}
