//! Causality in the replica model, where a write supersedes what its replica holds.

use sibcheck_checkers::{
    history::{Action, History, Observation, Status},
    object_model::ObjectModel,
};

use super::{Relation, clocks::below, naive::Naive};

/// What is required of a store whose replicas were observed.
#[derive(Clone, Copy, Debug)]
pub(super) struct ReplicaRequirements {
    pub(super) keeps_siblings: bool,
    is_declared: bool,
}

impl ReplicaRequirements {
    /// `None` for the context model, and for histories without observations.
    pub(super) fn of(history: &History) -> Option<Self> {
        let (mut observations, mut has_siblings) = (Vec::new(), false);
        for op in &history.operations {
            match &op.action {
                Action::Write(write) => observations.extend(write.sources.observation()),
                Action::Read(read) => {
                    has_siblings |= op.status == Status::Ok && read.siblings.len() > 1;
                }
            }
        }
        let declared = observations.iter().find_map(|each| each.keeps_siblings);
        (history.header.model == ObjectModel::Replica && !observations.is_empty()).then_some(Self {
            keeps_siblings: declared.unwrap_or(has_siblings),
            is_declared: declared.is_some(),
        })
    }
}

impl Naive<'_> {
    pub(super) fn relate_replicas(&mut self) {
        let observed = ReplicaRequirements::of(self.history);
        self.must = match observed {
            Some(_) => self.must(),
            None => self.returned.clone(),
        };
        self.in_time = self.upper_bounds(observed.is_some_and(|store| store.keeps_siblings));
        let mut may = self.must.clone();
        for by in self.applied {
            may[by] |= self.in_time[by].that(|write| self.is_below(write, by) != Some(false));
        }
        for read in self.answered {
            let returned = self.returned[read];
            for write in returned {
                let superseded = may[write];
                may[read] |= superseded;
            }
            // A delete is not just left out if the store says itself that it replaced a returned sibling.
            let replaced =
                |delete| returned.that(|sibling| self.is_below(sibling, delete) == Some(true));
            let hidden = self
                .hidden_from(read)
                .that(|delete| replaced(delete).is_empty());
            for delete in hidden {
                may[read] |= self.in_time[delete];
            }
            if let Some(register) = observed.filter(|store| !store.keeps_siblings) {
                for winner in if returned.is_empty() {
                    hidden
                } else {
                    returned
                } {
                    may[read] |= self
                        .applied
                        .that(|loser| self.may_win(register, winner, loser));
                }
            }
        }
        self.may = self.without_the_impossible(may);
        self.in_order.clone_from(&self.may);
    }

    /// What the replica of each operation may have held, without the evidence of clocks.
    fn upper_bounds(&self, keeps_siblings: bool) -> Relation {
        let mut relation = self.must.clone();
        loop {
            let mut next = relation.clone();
            for write in self.applied {
                let bound = self
                    .write(write)
                    .and_then(|write| write.sources.observation());
                let bound = bound.filter(|_| keeps_siblings);
                next[write].insert(write);
                next[write] |= self.applied.that(|other| {
                    let was_seen = self
                        .sources(write)
                        .any(|source| relation[source].contains(other));
                    !self.over_before(write, other)
                        && bound.is_none_or(|bound| {
                            self.is_in_horizon(other, bound) && (was_seen || !bound.is_exact)
                        })
                });
            }
            for read in self.answered {
                for write in self.returned[read] | self.hidden_from(read) {
                    next[read] |= relation[write];
                }
            }
            next = self.without_the_impossible(next);
            if next == relation {
                return relation;
            }
            relation = next;
        }
    }

    fn is_in_horizon(&self, write: usize, observation: &Observation) -> bool {
        let write = self.op(write);
        let node = self.history.nodes[write.node as usize].as_str();
        let horizon = observation.horizon.as_ref();
        horizon.is_none_or(|horizon| write.invoked < horizon.get(node))
    }

    /// Whether a register may resolve a conflict between two writes in this way.
    fn may_win(&self, register: ReplicaRequirements, winner: usize, loser: usize) -> bool {
        let at_one_node = self.op(winner).node == self.op(loser).node;
        if self.must[loser].contains(winner) || at_one_node && self.precedes(winner, loser) {
            return false;
        }
        match self.is_below(winner, loser) {
            None => true,
            Some(true) => false,
            Some(false) => register.is_declared,
        }
    }

    /// Whether the version of one write is below that of another, if they are comparable.
    fn is_below(&self, lower: usize, upper: usize) -> Option<bool> {
        below(self.versions[lower]?, self.versions[upper]?)
    }

    /// Whether a write had certainly taken effect when another operation was invoked.
    fn over_before(&self, write: usize, other: usize) -> bool {
        let write = self.op(write);
        let completed = write.completed.filter(|_| write.status != Status::Info);
        completed.is_some_and(|completed| completed < self.op(other).invoked)
    }
}
