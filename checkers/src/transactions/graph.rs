//! The graph of dependencies between transactions, and its shortest cycles.
//!
//! Where each of many transactions precedes each of many others, the arcs go through a *hub*, a node that is no
//! transaction. That keeps their number linear.
//!
//! For snapshot isolation the graph is *split*: a transaction is a start node and a commit node after it. An
//! anti-dependency leads from a start to a commit, any other dependency from a commit to a start. This graph has a cycle
//! if and only if the other has one without two anti-dependencies in a row (Cerone and Gotsman 2016).

use std::collections::VecDeque;

use super::{
    finding::{Dependency, Edge},
    index::NONE,
};
use crate::{history::OpId, index::number};

/// A dependency between two transactions or hubs.
#[derive(Clone, Copy)]
pub(super) struct Arc {
    pub(super) from: u32,
    pub(super) to: u32,
    pub(super) dependency: Dependency,
    /// [`NONE`] for orders of sessions and of real time.
    pub(super) key: u32,
    /// The third transaction that shows the arc, if any; else [`NONE`].
    pub(super) reader: u32,
    pub(super) is_inferred: bool,
}

impl Arc {
    pub(super) const fn new(from: u32, to: u32, dependency: Dependency, key: u32) -> Self {
        Self {
            from,
            to,
            dependency,
            key,
            reader: NONE,
            is_inferred: false,
        }
    }
}

/// Transactions, hubs, and the arcs between them.
pub(super) struct Graph {
    transactions: u32,
    hubs: u32,
    pub(super) arcs: Vec<Arc>,
    /// By transaction: whether it is serializable even in the split graph. Empty if none is.
    pub(super) reads_at_commit: Vec<bool>,
}

/// Numbers grouped by a key.
pub(super) struct Groups {
    starts: Vec<u32>,
    items: Vec<u32>,
}

impl Groups {
    /// Groups items by keys below `keys`, and keeps their order. O(keys + items).
    pub(super) fn of<I: Iterator<Item = (u32, u32)>>(keys: usize, pairs: impl Fn() -> I) -> Self {
        let mut starts = vec![0; keys + 2];
        pairs().for_each(|(key, _)| starts[key as usize + 2] += 1);
        for key in 2..starts.len() {
            starts[key] += starts[key - 1];
        }
        let mut items = vec![0; starts[keys + 1] as usize];
        pairs().for_each(|(key, item)| {
            let next = &mut starts[key as usize + 1];
            items[*next as usize] = item;
            *next += 1;
        });
        Self { starts, items }
    }

    pub(super) fn get(&self, key: u32) -> &[u32] {
        &self.items[self.starts[key as usize] as usize..self.starts[key as usize + 1] as usize]
    }
}

impl Graph {
    pub(super) const fn new(transactions: u32) -> Self {
        Self {
            transactions,
            hubs: 0,
            arcs: Vec::new(),
            reads_at_commit: Vec::new(),
        }
    }

    pub(super) const fn add_hub(&mut self) -> u32 {
        self.hubs += 1;
        self.transactions + self.hubs - 1
    }

    /// Adds an arc, unless it leads from a transaction to itself.
    pub(super) fn add(&mut self, from: u32, to: u32, dependency: Dependency, key: u32) {
        if from != to {
            self.arcs.push(Arc::new(from, to, dependency, key));
        }
    }

    /// The nodes in a topological order of the arcs that `keep` accepts, with the predecessors of each; `None` if there is a
    /// cycle. Kahn's algorithm waits for memory far less than a depth-first search. O(graph).
    pub(super) fn sorted(
        &self,
        is_split: bool,
        keep: impl Fn(&Arc) -> bool,
    ) -> Option<(Vec<u32>, Groups)> {
        let nodes = self.nodes(is_split);
        let starts = (0..self.transactions)
            .take_while(|_| is_split)
            .map(|commit| (commit, nodes.start(commit)));
        let pairs = || {
            self.arcs
                .iter()
                .filter(|arc| keep(arc))
                .map(|arc| (nodes.head(arc), nodes.tail(arc)))
                .chain(starts.clone())
        };
        let predecessors = Groups::of(nodes.len(), pairs);
        let mut successors = vec![0_u32; nodes.len()];
        predecessors
            .items
            .iter()
            .for_each(|tail| successors[*tail as usize] += 1);
        let mut order: Vec<u32> = (0..number(nodes.len()))
            .filter(|node| successors[*node as usize] == 0)
            .collect();
        let mut done = 0;
        while let Some(&node) = order.get(done) {
            done += 1;
            for &tail in predecessors.get(node) {
                successors[tail as usize] -= 1;
                if successors[tail as usize] == 0 {
                    order.push(tail);
                }
            }
        }
        order.reverse();
        (done == nodes.len()).then_some((order, predecessors))
    }

    /// A cycle of the arcs that `keep` accepts, if there is one.
    pub(super) fn cycle(&self, is_split: bool, keep: impl Fn(&Arc) -> bool) -> Option<Vec<Edge>> {
        self.sorted(is_split, &keep)
            .is_none()
            .then(|| self.view(is_split, &keep).cycle())?
    }

    fn nodes(&self, is_split: bool) -> NodeNumbering<'_> {
        NodeNumbering {
            reads_at_commit: &self.reads_at_commit,
            transactions: self.transactions,
            hubs: self.hubs,
            is_split,
        }
    }

    /// The part of the graph with the arcs that `keep` accepts. O(graph).
    pub(super) fn view(&self, is_split: bool, keep: impl Fn(&Arc) -> bool) -> View<'_> {
        let nodes = self.nodes(is_split);
        let kept = || (0..).zip(&self.arcs).filter(|(_, arc)| keep(arc));
        let incoming = Groups::of(nodes.len(), || {
            kept().map(|(at, arc)| (nodes.head(arc), at))
        });
        View {
            arcs: &self.arcs,
            nodes,
            incoming,
        }
    }
}

/// The numbering of a view's nodes: commits and hubs have their own numbers, and starts follow.
#[derive(Clone, Copy)]
pub(super) struct NodeNumbering<'g> {
    reads_at_commit: &'g [bool],
    transactions: u32,
    hubs: u32,
    is_split: bool,
}

impl NodeNumbering<'_> {
    pub(super) const fn len(self) -> usize {
        (self.transactions + self.hubs + if self.is_split { self.transactions } else { 0 }) as usize
    }

    /// The start node of a transaction. A hub has only one node.
    pub(super) const fn start(self, node: u32) -> u32 {
        if self.is_split && node < self.transactions {
            self.transactions + self.hubs + node
        } else {
            node
        }
    }

    /// The commit node that follows a start node of a split graph.
    pub(super) const fn commit_after(self, node: u32) -> Option<u32> {
        node.checked_sub(self.transactions + self.hubs)
    }

    pub(super) fn tail(self, arc: &Arc) -> u32 {
        let is_from_start = match arc.dependency {
            Dependency::Rw => self.reads_at_commit.get(arc.from as usize) != Some(&true),
            Dependency::Realtime => arc.reader != NONE,
            _ => false,
        };
        if is_from_start {
            self.start(arc.from)
        } else {
            arc.from
        }
    }

    pub(super) fn head(self, arc: &Arc) -> u32 {
        if arc.dependency == Dependency::Rw {
            arc.to
        } else {
            self.start(arc.to)
        }
    }

    /// The edges of a cycle of arcs, without hubs, and with each run of session order as one.
    pub(super) fn edges(self, mut cycle: Vec<Arc>) -> Vec<Edge> {
        let continues = |arc: &Arc, next: &Arc| {
            next.from >= self.transactions
                || [arc.dependency, next.dependency] == [Dependency::Process; 2]
        };
        let len = cycle.len();
        let firsts = (0..len).filter(|at| !continues(&cycle[(at + len - 1) % len], &cycle[*at]));
        let first = firsts.min_by_key(|at| cycle[*at].from);
        cycle.rotate_left(first.unwrap_or(0));
        let edge = |run: &[Arc]| Edge {
            from: OpId(run[0].from),
            to: OpId(run[run.len() - 1].to),
            dependency: run[0].dependency,
            key: (run[0].key != NONE).then_some(run[0].key),
            reader: (run[0].reader != NONE).then_some(OpId(run[0].reader)),
            is_inferred: run[0].is_inferred,
        };
        cycle.chunk_by(continues).map(edge).collect()
    }
}

/// Some arcs of a graph, by the node that they lead to.
pub(super) struct View<'g> {
    pub(super) arcs: &'g [Arc],
    pub(super) nodes: NodeNumbering<'g>,
    pub(super) incoming: Groups,
}

/// How many arcs the search for a shorter cycle may follow, besides a few times all of them.
const SHORTENING_STEPS: usize = 5_000_000;

impl View<'_> {
    /// The `nth` node with an arc to this one, and that arc; [`NONE`] for the step from a start to its commit.
    fn predecessor(&self, node: u32, nth: usize) -> Option<(u32, u32)> {
        let incoming = self.incoming.get(node);
        if let Some(&arc) = incoming.get(nth) {
            return Some((self.nodes.tail(&self.arcs[arc as usize]), arc));
        }
        let start = self.nodes.start(node);
        (nth == incoming.len() && start != node).then_some((start, NONE))
    }

    /// Numbers the strongly connected components in a topological order, by Tarjan's algorithm. As far as the arcs
    /// allow, the nodes of `preferred` keep their order. Also returns the number of components. O(graph).
    pub(super) fn components(&self, preferred: &[u32]) -> (Vec<u32>, usize) {
        let len = self.nodes.len();
        let mut component = vec![NONE; len];
        let mut low = vec![NONE; len];
        let mut open = Vec::new();
        let mut path = Vec::new();
        let mut count = 0;
        for root in preferred.iter().copied().chain(0..number(len)) {
            let mut entering = (low[root as usize] == NONE).then_some(root);
            loop {
                if let Some(node) = entering.take() {
                    low[node as usize] = number(open.len());
                    path.push((node, 0, open.len()));
                    open.push(node);
                }
                let Some((node, nth, depth)) = path.last_mut() else {
                    break;
                };
                match self.predecessor(*node, *nth) {
                    Some((next, _)) if low[next as usize] == NONE => entering = Some(next),
                    Some((next, _)) => {
                        if component[next as usize] == NONE {
                            low[*node as usize] = low[*node as usize].min(low[next as usize]);
                        }
                        *nth += 1;
                    }
                    None => {
                        if low[*node as usize] as usize == *depth {
                            open.drain(*depth..)
                                .for_each(|member| component[member as usize] = count);
                            count += 1;
                        }
                        path.pop();
                    }
                }
            }
        }
        (component, count as usize)
    }

    /// A cycle, if there is one. It is a shortest one unless the components are too large to try every transaction.
    fn cycle(&self) -> Option<Vec<Edge>> {
        let (component, count) = self.components(&[]);
        if count == component.len() {
            return None;
        }
        let mut sizes = vec![0_u32; count];
        for id in &component {
            sizes[*id as usize] += 1;
        }
        let mut reached = vec![(NONE, 0, NONE, NONE); component.len()];
        let mut steps = SHORTENING_STEPS + 4 * self.arcs.len();
        let mut best: Option<(u32, Vec<Arc>)> = None;
        let is_on_cycle = |node: &u32| sizes[component[*node as usize] as usize] > 1;
        for root in (0..self.nodes.transactions)
            .flat_map(|commit| [commit, self.nodes.start(commit)])
            .filter(is_on_cycle)
        {
            let bound = best.as_ref().map_or(NONE, |(length, _)| *length);
            if bound <= 2 || steps == 0 && best.is_some() {
                break;
            }
            if reached[root as usize].0 != root {
                best = self
                    .cycle_through(root, bound, &component, &mut reached, &mut steps)
                    .or(best);
            }
        }
        Some(self.nodes.edges(best?.1))
    }

    /// The shortest cycle through `root` with fewer than `bound` edges, and their number. Searches breadth first against
    /// the arcs; `reached` has for each node the root, its distance, and the next node and arc towards the root.
    fn cycle_through(
        &self,
        root: u32,
        bound: u32,
        component: &[u32],
        reached: &mut [(u32, u32, u32, u32)],
        steps: &mut usize,
    ) -> Option<(u32, Vec<Arc>)> {
        let mut queue = VecDeque::from([(root, 0)]);
        while let Some((node, distance)) = queue.pop_front() {
            if node == root && distance > 0 {
                let mut cycle = Vec::new();
                let mut at = root;
                loop {
                    let (.., next, arc) = reached[at as usize];
                    cycle.extend(self.arcs.get(arc as usize));
                    at = next;
                    if at == root {
                        return Some((distance, cycle));
                    }
                }
            }
            for (previous, arc) in (0..).map_while(|nth| self.predecessor(node, nth)) {
                *steps = steps.saturating_sub(1);
                let is_edge = self
                    .arcs
                    .get(arc as usize)
                    .is_some_and(|arc| arc.from < self.nodes.transactions);
                let further = distance + u32::from(is_edge);
                let known = &mut reached[previous as usize];
                let is_shorter = further < bound && (known.0 != root || further < known.1);
                if is_shorter && component[previous as usize] == component[root as usize] {
                    *known = (root, further, node, arc);
                    if is_edge {
                        queue.push_back((previous, further));
                    } else {
                        queue.push_front((previous, further));
                    }
                }
            }
        }
        None
    }
}
