//! Searches for an order of the open blocks of each key under which the graph has no cycle. This is NP-complete.
//!
//! If block P precedes block Q, the last writer of P precedes the first writer of Q (ww), and so do the readers of P's
//! last version (rw). The search keeps a topological order of the graph (Pearce and Kelly 2006), which starts from the
//! order of completion. If no two blocks of a key overlap in it, it is a witness. So only overlapping pairs are ever
//! looked at, and in real histories they are few.
//!
//! An overlapping pair of which one order closes a cycle gets the other: it is *inferred*. When nothing more can be
//! inferred, pairs are *decided*. If both orders close a cycle, the latest decision that these rest on is reversed, and
//! only what rests on it is taken back (dynamic backtracking, Ginsberg 1993). If they rest on none, no order exists.

use std::collections::BTreeSet;

use super::{
    dependencies::{Block, Blocks},
    finding::{Dependency, Edge},
    graph::{Arc, NodeNumbering, View},
    index::{Index, NONE},
};
use crate::index::number;

/// The search used up its steps.
pub(super) struct OutOfSteps;

/// The assignments that were decided, by their numbers.
type Decisions = BTreeSet<u32>;

/// An order of two blocks.
struct Assignment {
    blocks: (Block, Block),
    /// The decisions that it follows from; itself if it is one.
    rests_on: Decisions,
    /// Its links.
    links: std::ops::Range<u32>,
}

/// An arc between two nodes.
struct Link {
    arc: Arc,
    /// [`NONE`] for an arc of the graph.
    assignment: u32,
}

/// A cycle that an order of two blocks would close.
struct Conflict {
    cycle: Vec<Arc>,
    rests_on: Decisions,
}

struct VersionOrderSearch<'s, 'h> {
    index: &'s Index<'h>,
    blocks: &'s Blocks,
    nodes: NodeNumbering<'s>,
    position: Vec<u32>,
    links: Vec<Link>,
    /// By node: the next nodes with their links, and the same against the arcs. Built at the first overlap.
    neighbours: [Vec<Vec<(u32, u32)>>; 2],
    assignments: Vec<Assignment>,
    /// The assignments that rest on a decision and are not taken back.
    tentative: Vec<u32>,
    /// By node: the traversal that last reached it, and by which node and link.
    reached: Vec<(u64, u32, u32)>,
    traversals: u64,
    steps: u64,
}

/// The number of blocks in the smallest window.
pub(super) const WINDOW: usize = 2_048;

const FORWARD: usize = 0;
const BACKWARD: usize = 1;

/// A cycle that no order of the blocks avoids, or `None` if one avoids all. The view must be free of cycles.
pub(super) fn cycle(
    index: &Index<'_>,
    view: &View<'_>,
    blocks: &Blocks,
    max_steps: u64,
) -> Result<Option<Vec<Edge>>, OutOfSteps> {
    let mut search = VersionOrderSearch {
        index,
        blocks,
        nodes: view.nodes,
        position: view.components(&likely_order(index)).0,
        links: Vec::new(),
        neighbours: Default::default(),
        assignments: Vec::new(),
        tentative: Vec::new(),
        reached: Vec::new(),
        traversals: 0,
        steps: 0,
    };
    // Keys are numbered in the order of their first use, so neighbours interact most. Settling them window by window keeps the
    // rounds that one conflict takes from visiting all keys.
    let mut open = blocks.open.clone();
    let boundary = |at: usize| {
        blocks.open.get(at).map_or(blocks.open.len(), |block| {
            blocks.open.partition_point(|other| other.key < block.key)
        })
    };
    let mut size = WINDOW;
    loop {
        for start in (0..open.len().saturating_sub(size / 2).max(1)).step_by(size / 2) {
            if let Some(cycle) = search.settle(
                &mut open[boundary(start)..boundary(start + size)],
                view,
                max_steps,
            )? {
                return Ok(Some(cycle));
            }
        }
        if size >= open.len() {
            return Ok(None);
        }
        size *= 4;
    }
}

/// The committed transactions by completion, or without times by how far they are in their sessions.
fn likely_order(index: &Index<'_>) -> Vec<u32> {
    let history = index.history;
    let mut lengths = vec![(0_u64, 0_u64); history.clients.len()];
    history
        .operations
        .iter()
        .for_each(|operation| lengths[operation.client as usize].1 += 1);
    let times = history.operations.iter().map(|operation| {
        let (before, all) = &mut lengths[operation.client as usize];
        *before += 1;
        if history.tables.has_real_time {
            operation.acknowledged().unwrap_or(operation.invoked)
        } else {
            (*before << 32) / *all
        }
    });
    let times: Vec<u64> = times.collect();
    let mut order: Vec<u32> = index.committed().collect();
    order.sort_by_key(|transaction| times[*transaction as usize]);
    order
}

impl<'s> VersionOrderSearch<'s, '_> {
    /// Orders the blocks of some keys until none overlap, or returns the cycle that prevents it.
    fn settle(
        &mut self,
        open: &mut [Block],
        view: &View<'_>,
        max_steps: u64,
    ) -> Result<Option<Vec<Edge>>, OutOfSteps> {
        let mut may_decide = false;
        loop {
            let mut has_overlap = false;
            let mut has_assigned = false;
            for of_key in open.chunk_by_mut(|one, other| one.key == other.key) {
                of_key.sort_by_key(|block| self.position[block.first as usize]);
                for pair in of_key.windows(2) {
                    self.steps += 1;
                    if self.is_ordered(pair[0], pair[1])
                        || self.is_ordered(pair[1], pair[0]) && has_assigned
                    {
                        continue;
                    }
                    if self.steps > max_steps {
                        return Err(OutOfSteps);
                    }
                    if self.reached.is_empty() {
                        self.link(view);
                    }
                    has_overlap = true;
                    match self.resolve(pair[0], pair[1], may_decide) {
                        Ok(assigned) => has_assigned |= assigned,
                        Err(cycle) => return Ok(Some(view.nodes.edges(cycle))),
                    }
                }
            }
            if !has_overlap {
                return Ok(None);
            }
            may_decide = !has_assigned;
        }
    }

    /// The arcs that hold if `first` precedes `second`.
    fn arcs(&self, first: Block, second: Block) -> impl Iterator<Item = Arc> + use<'s> {
        let readers = self
            .blocks
            .readers
            .get(first.last_write)
            .iter()
            .map(|reader| (*reader, Dependency::Rw));
        let tails =
            std::iter::once((self.index.writer(first.last_write), Dependency::Ww)).chain(readers);
        tails.map(move |(from, dependency)| Arc {
            is_inferred: true,
            ..Arc::new(from, second.first, dependency, first.key)
        })
    }

    fn is_ordered(&self, first: Block, second: Block) -> bool {
        let position = |node: u32| self.position[node as usize];
        self.arcs(first, second)
            .all(|arc| position(self.nodes.tail(&arc)) < position(self.nodes.head(&arc)))
    }

    fn link(&mut self, view: &View<'_>) {
        let len = self.nodes.len();
        self.neighbours = [vec![Vec::new(); len], vec![Vec::new(); len]];
        self.reached = vec![(0, NONE, NONE); len];
        for node in 0..number(len) {
            for arc in view.incoming.get(node) {
                self.add_link(view.arcs[*arc as usize], NONE);
            }
            if let Some(commit) = self.nodes.commit_after(node) {
                self.connect(node, commit, NONE);
            }
        }
    }

    fn connect(&mut self, tail: u32, head: u32, link: u32) {
        self.neighbours[FORWARD][tail as usize].push((head, link));
        self.neighbours[BACKWARD][head as usize].push((tail, link));
    }

    fn add_link(&mut self, arc: Arc, assignment: u32) {
        self.connect(
            self.nodes.tail(&arc),
            self.nodes.head(&arc),
            number(self.links.len()),
        );
        self.links.push(Link { arc, assignment });
    }

    /// Orders two blocks, unless both orders are possible and `may_decide` is false. Returns whether it did, or the
    /// cycle that proves that no order of all blocks exists.
    fn resolve(&mut self, one: Block, other: Block, may_decide: bool) -> Result<bool, Vec<Arc>> {
        match (self.conflict(one, other), self.conflict(other, one)) {
            (None, None) if !may_decide => return Ok(false),
            (None, None) => self.assign(one, other, [number(self.assignments.len())].into()),
            (None, Some(reversed)) => self.assign(one, other, reversed.rests_on),
            (Some(straight), None) => self.assign(other, one, straight.rests_on),
            (Some(straight), Some(reversed)) => {
                let rests_on = &straight.rests_on | &reversed.rests_on;
                // A cycle of overwrites alone is the reason for the other order, and not what went wrong.
                let rank = |cycle: &Vec<Arc>| {
                    (
                        cycle.iter().all(|arc| arc.dependency != Dependency::Rw),
                        cycle.len(),
                    )
                };
                let cycle = std::cmp::min_by_key(straight.cycle, reversed.cycle, rank);
                self.backtrack(Conflict { cycle, rests_on })?;
            }
        }
        Ok(true)
    }

    fn backtrack(&mut self, mut conflict: Conflict) -> Result<(), Vec<Arc>> {
        while let Some(decision) = conflict.rests_on.pop_last() {
            cov_mark::hit!(a_decision_is_reversed);
            self.take_back(decision);
            let (first, second) = self.assignments[decision as usize].blocks;
            let Some(mut next) = self.conflict(second, first) else {
                self.assign(second, first, conflict.rests_on);
                return Ok(());
            };
            next.rests_on.append(&mut conflict.rests_on);
            conflict = next;
        }
        Err(conflict.cycle)
    }

    /// Removes the links of all assignments that rest on a decision. The topological order stays valid.
    fn take_back(&mut self, decision: u32) {
        let first = self.tentative.partition_point(|at| *at < decision);
        self.steps += (self.tentative.len() - first) as u64;
        let assignments = &self.assignments;
        let affected = self.tentative.extract_if(first.., |at| {
            assignments[*at as usize].rests_on.contains(&decision)
        });
        for link in affected.flat_map(|at| assignments[at as usize].links.clone()) {
            let arc = &self.links[link as usize].arc;
            for (direction, node) in [
                (FORWARD, self.nodes.tail(arc)),
                (BACKWARD, self.nodes.head(arc)),
            ] {
                self.neighbours[direction][node as usize].retain(|(_, other)| *other != link);
            }
        }
    }

    /// Visits, breadth first, the nodes that `from` reaches without passing the position `bound`, and returns them.
    fn traverse(&mut self, from: u32, direction: usize, bound: u32) -> Vec<u32> {
        self.traversals += 1;
        self.reached[from as usize] = (self.traversals, NONE, NONE);
        let mut visited = vec![from];
        let mut next = 0;
        while let Some(&node) = visited.get(next) {
            next += 1;
            for &(neighbour, link) in &self.neighbours[direction][node as usize] {
                self.steps += 1;
                let position = self.position[neighbour as usize];
                let is_within = if direction == FORWARD {
                    position <= bound
                } else {
                    position >= bound
                };
                if is_within && self.reached[neighbour as usize].0 != self.traversals {
                    self.reached[neighbour as usize] = (self.traversals, node, link);
                    visited.push(neighbour);
                }
            }
        }
        visited
    }

    /// The cycle that it would close if `first` preceded `second`. All its arcs lead to one transaction, so a cycle needs
    /// only one of them.
    fn conflict(&mut self, first: Block, second: Block) -> Option<Conflict> {
        let arcs: Vec<Arc> = self.arcs(first, second).collect();
        let nodes = self.nodes;
        for same_head in arcs.chunk_by(|one, other| nodes.head(one) == nodes.head(other)) {
            let tails = same_head
                .iter()
                .map(|arc| self.position[nodes.tail(arc) as usize]);
            self.traverse(nodes.head(&same_head[0]), FORWARD, tails.max().unwrap_or(0));
            let is_reached =
                |arc: &&Arc| self.reached[nodes.tail(arc) as usize].0 == self.traversals;
            let Some(closing) = same_head.iter().find(is_reached) else {
                continue;
            };
            let mut conflict = Conflict {
                cycle: vec![*closing],
                rests_on: Decisions::new(),
            };
            let mut node = nodes.tail(closing);
            while let Some(&(_, previous, link)) = self.reached.get(node as usize) {
                if let Some(Link { arc, assignment }) = self.links.get(link as usize) {
                    conflict.cycle.push(*arc);
                    let assignment = self.assignments.get(*assignment as usize);
                    conflict.rests_on.extend(
                        assignment
                            .iter()
                            .flat_map(|assignment| &assignment.rests_on),
                    );
                }
                node = previous;
            }
            self.steps += conflict.rests_on.len() as u64;
            conflict.cycle.reverse();
            return Some(conflict);
        }
        None
    }

    /// Adds the arcs of an order that closes no cycle, and repairs the topological order.
    fn assign(&mut self, first: Block, second: Block, rests_on: Decisions) {
        let at = number(self.assignments.len());
        let first_link = number(self.links.len());
        for arc in self.arcs(first, second) {
            let tail = self.nodes.tail(&arc);
            let head = self.nodes.head(&arc);
            let low = self.position[head as usize];
            let high = self.position[tail as usize];
            if low < high {
                let mut moved = [
                    self.traverse(tail, BACKWARD, low),
                    self.traverse(head, FORWARD, high),
                ];
                for nodes in &mut moved {
                    nodes.sort_unstable_by_key(|node| self.position[*node as usize]);
                }
                let moved = moved.concat();
                let mut places: Vec<u32> = moved
                    .iter()
                    .map(|node| self.position[*node as usize])
                    .collect();
                places.sort_unstable();
                for (node, place) in moved.into_iter().zip(places) {
                    self.position[node as usize] = place;
                }
            }
            self.add_link(arc, at);
        }
        self.tentative.extend((!rests_on.is_empty()).then_some(at));
        let links = first_link..number(self.links.len());
        self.assignments.push(Assignment {
            blocks: (first, second),
            rests_on,
            links,
        });
    }
}
