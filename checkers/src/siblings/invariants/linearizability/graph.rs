//! The explicit graph of the linearizability criterion, for keys whose clients do not wait for
//! answers.
//!
//! An operation comes before those that were invoked after it completed, and before the writes
//! whose context was made of its answer. A write comes before the reads that returned it, a read
//! before the writes that it cannot have seen. Cost: quadratic in the operations of the key, cubic
//! if there is a cycle. Keys that are too large for this are not examined.

use std::collections::VecDeque;

use super::{OrderedRead, add_order_witnesses, disproof, ignored};
use crate::{
    history::OpId,
    siblings::{causality::KeyView, write_set::WriteSet},
    verdict::SiblingFinding,
};

/// The largest number of operations for which a graph is built.
const MAX_OPERATIONS: usize = 1_000;

/// The result of the search for a cycle.
pub(super) enum GraphResult {
    /// All operations can be put into one order.
    Acyclic,
    /// They cannot: a shortest proof.
    Cycle(Vec<OpId>, SiblingFinding),
    /// Undecided: the graph is too large.
    Unknown,
}

/// The operations that have to be in the order, and the edges between them.
struct Graph<'v, 'h> {
    view: &'v KeyView<'h>,
    reads: &'v [OrderedRead<'v, 'h>],
    /// The writes that were acknowledged or returned.
    writes: Vec<usize>,
    /// The successors of each operation. Writes are numbered first, then reads.
    after: Vec<Vec<usize>>,
}

/// Looks for a cycle in the graph of a key.
pub(super) fn find_cycle<'h>(view: &KeyView<'h>, reads: &[OrderedRead<'_, 'h>]) -> GraphResult {
    let returned = reads.iter().flat_map(|read| read.read.returned.iter());
    let returned: WriteSet = returned.collect();
    let placed = |write: &usize| view.writes[*write].acknowledged() || returned.contains(*write);
    let writes: Vec<_> = (0..view.writes.len()).filter(placed).collect();
    let many = writes.len() + reads.len();
    if many > MAX_OPERATIONS {
        return GraphResult::Unknown;
    }
    let mut graph = Graph {
        view,
        reads,
        writes,
        after: Vec::new(),
    };
    let after = |first| {
        let after = (0..many).filter(|second| graph.comes_before(first, *second));
        after.collect()
    };
    graph.after = (0..many).map(after).collect();
    let cycles = (0..many).filter_map(|node| graph.cycle(node));
    let shortest = cycles.min_by_key(Vec::len);
    shortest.map_or(GraphResult::Acyclic, |cycle| graph.reason(&cycle))
}

impl Graph<'_, '_> {
    /// The number among the reads of a node that is a read.
    fn read(&self, node: usize) -> Option<usize> {
        node.checked_sub(self.writes.len())
    }

    fn id(&self, node: usize) -> OpId {
        match self.read(node) {
            Some(read) => self.reads[read].read.id,
            None => self.view.writes[self.writes[node]].id,
        }
    }

    fn comes_before(&self, first: usize, second: usize) -> bool {
        let (one, other) = (self.id(first), self.id(second));
        let orders = match (self.read(first), self.read(second)) {
            (None, Some(read)) => {
                let read = self.reads[read].read;
                read.returned.contains(self.writes[first])
            }
            (Some(_), None) => {
                self.lacks(first, second)
                    || self.view.writes[self.writes[second]].sources.contains(&one)
            }
            (None, None) => self.view.writes[self.writes[second]].sources.contains(&one),
            (Some(_), Some(_)) => false,
        };
        orders || self.view.precedes(one, other)
    }

    /// Whether a read cannot have seen a write.
    fn lacks(&self, read: usize, write: usize) -> bool {
        let seen = |read: usize| self.reads[read].read.visible_may();
        let write = self.writes.get(write);
        let (Some(read), Some(write)) = (self.read(read), write) else {
            return false;
        };
        !seen(read).contains(*write)
    }

    /// A shortest cycle through a node.
    fn cycle(&self, node: usize) -> Option<Vec<usize>> {
        let mut reached_from = vec![None; self.after.len()];
        let mut queue = VecDeque::from([node]);
        while let Some(at) = queue.pop_front() {
            for &next in &self.after[at] {
                if next == node {
                    let way = std::iter::successors(Some(at), |at| reached_from[*at]);
                    let mut way: Vec<_> = way.collect();
                    way.reverse();
                    return Some(way);
                }
                if reached_from[next].is_none() {
                    reached_from[next] = Some(at);
                    queue.push_back(next);
                }
            }
        }
        None
    }

    /// The finding and evidence that a cycle proves.
    fn reason(&self, cycle: &[usize]) -> GraphResult {
        let view = self.view;
        let next = |at: usize| cycle[at % cycle.len()];
        let lacks = |at: &usize| self.lacks(next(*at), next(at + 1));
        let Some(at) = (0..cycle.len()).find(lacks) else {
            return GraphResult::Unknown;
        };
        let lacking = next(at);
        let missed = next(at + 1);
        let mut evidence: Vec<_> = cycle.iter().map(|node| self.id(*node)).collect();
        for at in 0..cycle.len() {
            let Some(read) = self.read(next(at)) else {
                continue;
            };
            let read = self.reads[read].read;
            evidence.extend(view.ids(&read.returned));
            if lacks(&at) {
                evidence.extend(disproof(view, read, self.writes[next(at + 1)]));
            }
        }
        add_order_witnesses(view, &mut evidence);
        let read = self.id(lacking);
        let write = self.id(missed);
        let refuted = self.read(lacking).and_then(|number| {
            let read = self.reads[number].read;
            ignored(view, read, self.writes[missed])
        });
        let others: Vec<_> = (at + 2..at + cycle.len()).map(next).collect();
        let finding = match others[..] {
            [] => SiblingFinding::WriteMissed {
                read,
                write,
                ignored: refuted,
            },
            [earlier] if self.read(earlier).is_some() => SiblingFinding::ReadWentBack {
                earlier: self.id(earlier),
                read,
                write,
                ignored: refuted,
            },
            [saw] => SiblingFinding::WritesReordered {
                read,
                missed: write,
                saw: self.id(saw),
                ignored: refuted,
            },
            [.., last] => {
                let other = others.iter().find(|node| self.read(**node).is_some());
                SiblingFinding::ReadsCross {
                    reads: [read, self.id(*other.unwrap_or(&last))],
                    writes: [self.id(last), write],
                }
            }
        };
        GraphResult::Cycle(evidence, finding)
    }
}
