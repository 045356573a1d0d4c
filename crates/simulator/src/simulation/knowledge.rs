//! An upper bound on what each node can know about the others.
//!
//! Node A can know what node B did up to time t only if a chain of delivered messages leads from B at
//! t or later to A. So each node has a row with the latest such time for every other node. A message
//! carries a copy of its sender's row, with the time of sending as the sender's own entry; on
//! delivery the receiver keeps the maximum of each entry, as with vector clocks. A crash removes
//! nothing, since these are upper bounds.
//!
//! Snapshots of messages in flight are stored in reusable slots. O(nodes) per message; nothing is
//! stored when there is only one node.

use sibcheck_base::time::Nanos;

/// The slot with the row that a message carries, or [`Snapshot::NONE`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Snapshot(u32);

impl Snapshot {
    /// The snapshot of a message that carries no row.
    pub(super) const NONE: Self = Self(u32::MAX);
}

/// The rows of all nodes and of the messages in flight. Times are stored plus one nanosecond, so that
/// 0 means never.
pub(super) struct Knowledge {
    nodes: usize,
    rows: Vec<u64>,
    slots: Vec<u64>,
    free: Vec<u32>,
}

impl Knowledge {
    pub(super) fn new(nodes: u32) -> Self {
        let nodes = nodes as usize;
        Self {
            nodes,
            rows: vec![0; nodes * nodes],
            slots: Vec::new(),
            free: Vec::new(),
        }
    }

    /// Takes the snapshot for a message that a node sends now.
    pub(super) fn snapshot(&mut self, node: u32, now: Nanos) -> Snapshot {
        if self.nodes == 1 {
            return Snapshot::NONE;
        }
        let node = node as usize;
        let row = node * self.nodes..(node + 1) * self.nodes;
        let slot = self.free.pop().unwrap_or_else(|| {
            let slot = self.slots.len() / self.nodes;
            self.slots.resize(self.slots.len() + self.nodes, 0);
            u32::try_from(slot).unwrap_or(u32::MAX)
        });
        let at = slot as usize * self.nodes;
        self.slots[at..at + self.nodes].copy_from_slice(&self.rows[row]);
        self.slots[at + node] = now.0.saturating_add(1);
        Snapshot(slot)
    }

    /// Merges the snapshot of a delivered message into the receiver's row, and frees its slot.
    pub(super) fn merge(&mut self, node: u32, snapshot: Snapshot) {
        if snapshot == Snapshot::NONE {
            return;
        }
        let (at, row) = (snapshot.0 as usize * self.nodes, node as usize * self.nodes);
        let theirs = &self.slots[at..at + self.nodes];
        for (mine, theirs) in self.rows[row..row + self.nodes].iter_mut().zip(theirs) {
            *mine = (*mine).max(*theirs);
        }
        self.release(snapshot);
    }

    /// Frees the snapshot of a message that will not be delivered.
    pub(super) fn release(&mut self, snapshot: Snapshot) {
        if snapshot != Snapshot::NONE {
            self.free.push(snapshot.0);
        }
    }

    /// The latest time up to which `node` can know what `other` did; `None` when no chain of messages
    /// leads from `other` to it.
    pub(super) fn latest_known(&self, node: u32, other: u32) -> Option<Nanos> {
        let at = node as usize * self.nodes + other as usize;
        let time = self.rows.get(at)?.checked_sub(1)?;
        Some(Nanos(time))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn knowledge_propagates_along_chains_of_messages() {
        let mut knowledge = Knowledge::new(3);
        let first = knowledge.snapshot(0, Nanos(5));
        let second = knowledge.snapshot(0, Nanos(9));
        knowledge.merge(1, first);
        assert_eq!(knowledge.latest_known(1, 0), Some(Nanos(5)));
        assert_eq!(
            (knowledge.latest_known(2, 0), knowledge.latest_known(0, 1)),
            (None, None)
        );
        let relayed = knowledge.snapshot(1, Nanos(20));
        knowledge.release(second);
        knowledge.merge(2, relayed);
        assert_eq!(knowledge.latest_known(2, 0), Some(Nanos(5)));
        assert_eq!(knowledge.latest_known(2, 1), Some(Nanos(20)));
        // An older snapshot changes nothing, and slots are reused.
        let third = knowledge.snapshot(0, Nanos(0));
        knowledge.merge(1, third);
        assert_eq!(knowledge.latest_known(1, 0), Some(Nanos(5)));
        assert_eq!(knowledge.slots.len(), 2 * 3);
    }

    #[test]
    fn a_single_node_stores_no_snapshots() {
        let mut knowledge = Knowledge::new(1);
        assert_eq!(knowledge.snapshot(0, Nanos(1)), Snapshot::NONE);
        knowledge.merge(0, Snapshot::NONE);
        assert_eq!(knowledge.latest_known(0, 0), None);
    }
}
