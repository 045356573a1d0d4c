//! Decides from the definitions what registers promise below linearizability, by comparing everything with everything.
//!
//! The definitions are those of `docs/models/registers.md`. Appends are not supported: a value then stems from several writes.

use sibcheck_checkers::{
    Invariant,
    registers::history::{Action, OpId, RegisterHistory, RegisterOperation, Status, Time, ValueId},
};

/// Whether an invariant is violated on any key.
pub fn violates(history: &RegisterHistory, invariant: Invariant) -> bool {
    let keys = (0..).take(history.keys.len());
    let mut keys = keys.map(|key| Naive { history, key });
    keys.any(|key| key.violates(invariant))
}

/// A write, or the initial state if there is none.
type WriteOrInitial = Option<OpId>;

struct Naive<'h> {
    history: &'h RegisterHistory,
    key: u32,
}

impl<'h> Naive<'h> {
    fn violates(&self, invariant: Invariant) -> bool {
        let mut reads = self.reads();
        match invariant {
            Invariant::NoThinAir => reads.any(|(op, value)| self.sources(op, value).is_empty()),
            Invariant::Convergence => self.diverges(),
            Invariant::NoLostUpdate => reads.any(|(op, value)| {
                self.is_final(op)
                    && self.replaces_all(op, value, |source, by| {
                        self.op(by).completed < Some(self.op(op).invoked)
                            && self.replaces_for_sure(source, by, value)
                    })
            }),
            Invariant::ReadYourWrites => reads.any(|(op, value)| {
                self.is_stale(op, value, 0, |by| self.op(by).client == self.op(op).client)
            }),
            Invariant::RegularReads => {
                reads.any(|(op, value)| self.is_stale(op, value, 0, |_| true))
            }
            Invariant::BoundedStaleness => reads.any(|(op, value)| {
                let most = self.history.tables.most_stale.get(&op);
                most.is_some_and(|most| self.is_stale(op, value, *most, |_| true))
            }),
            _ => false,
        }
    }

    fn op(&self, op: OpId) -> &'h RegisterOperation {
        &self.history.operations[op.at()]
    }

    fn ops(&self) -> impl Iterator<Item = OpId> + use<'_, 'h> {
        let numbered = self.history.numbered();
        let of_key = numbered.filter(|(_, operation)| operation.key == self.key);
        of_key.map(|(op, _)| op)
    }

    /// The answered reads with what they returned.
    fn reads(&self) -> impl Iterator<Item = (OpId, ValueId)> + use<'_, 'h> {
        self.ops().filter_map(|op| match self.op(op).action {
            Action::Read(Some(value)) if self.op(op).status == Status::Ok => Some((op, value)),
            _ => None,
        })
    }

    fn is_final(&self, op: OpId) -> bool {
        self.history.tables.final_reads.contains(&op)
    }

    /// What an operation writes unless it fails.
    fn written(&self, op: OpId) -> Option<ValueId> {
        match self.op(op).action {
            _ if self.op(op).status == Status::Fail => None,
            Action::Write(value) => Some(value),
            Action::CompareAndSet { new, swapped, .. } => swapped.then_some(new),
            Action::Read(_) | Action::Append(_) => None,
        }
    }

    fn is_acknowledged(&self, op: OpId) -> bool {
        self.written(op).is_some() && self.op(op).status == Status::Ok
    }

    /// All writes of a value, and the initial state if it has it.
    fn writes(&self, value: ValueId) -> Vec<WriteOrInitial> {
        let initial = (value == self.history.tables.initial).then_some(None);
        let writes = self.ops().filter(|op| self.written(*op) == Some(value));
        initial.into_iter().chain(writes.map(Some)).collect()
    }

    /// What a read can have its value from.
    fn sources(&self, read: OpId, value: ValueId) -> Vec<WriteOrInitial> {
        let mut sources = self.writes(value);
        sources.retain(|source| {
            source.is_none_or(|write| Some(self.op(write).invoked) <= self.op(read).completed)
        });
        sources
    }

    /// Whether each of a read's sources has been replaced, by some acknowledged write.
    fn replaces_all(
        &self,
        read: OpId,
        value: ValueId,
        replaces: impl Fn(WriteOrInitial, OpId) -> bool,
    ) -> bool {
        let sources = self.sources(read, value);
        let gone = |source: &WriteOrInitial| {
            let mut by = self.ops().filter(|by| self.is_acknowledged(*by));
            by.any(|by| replaces(*source, by))
        };
        !sources.is_empty() && sources.iter().all(gone)
    }

    fn ended_before(&self, write: OpId, time: Time) -> bool {
        let write = self.op(write);
        write.status == Status::Ok && write.completed < Some(time)
    }

    fn is_stale(
        &self,
        read: OpId,
        value: ValueId,
        most: Time,
        counts: impl Fn(OpId) -> bool,
    ) -> bool {
        self.replaces_all(read, value, |source, by| {
            let follows = |write| self.ended_before(write, self.op(by).invoked);
            let gone_at = self.op(by).completed.unwrap_or(Time::MAX);
            counts(by)
                && source.is_none_or(follows)
                && gone_at.saturating_add(most) < self.op(read).invoked
        })
    }

    /// Whether `by` has replaced a source in every store, whatever clocks it orders writes by.
    fn replaces_for_sure(&self, source: WriteOrInitial, by: OpId, value: ValueId) -> bool {
        let Some(write) = source else { return true };
        let began = self.op(by).invoked;
        let node = self.op(by).node;
        let known = !self.history.nodes.is_empty();
        if known && self.op(write).node == node && self.ended_before(write, began) {
            return true;
        }
        if self.writes(value).len() > 1 {
            return false;
        }
        let is_observed = self.reads().any(|(read, found)| {
            found == value && self.op(read).node == node && self.op(read).completed < Some(began)
        });
        let swaps = matches!(self.op(by).action, Action::CompareAndSet { expected, new, .. }
            if expected == value && new != value);
        known && is_observed || swaps
    }

    /// Whether a final read differs from the first one, and no write of unknown outcome explains it.
    fn diverges(&self) -> bool {
        let settled = |read: OpId| {
            let mut writes = self.ops().filter(|op| self.written(*op).is_some());
            writes.all(|write| {
                let write = self.op(write);
                write.completed.unwrap_or(write.invoked) < self.op(read).invoked
            })
        };
        let last = self
            .reads()
            .filter(|(op, _)| self.is_final(*op) && settled(*op));
        let mut last: Vec<_> = last.collect();
        last.sort_by_key(|(op, _)| (self.op(*op).invoked, *op));
        let Some(&first) = last.first() else {
            return false;
        };
        last.iter().any(|other| {
            let overlap = Some(self.op(other.0).invoked) <= self.op(first.0).completed;
            other.1 != first.1
                && !self.changes_between(first, *other)
                && !(overlap && self.changes_between(*other, first))
        })
    }

    fn changes_between(&self, before: (OpId, ValueId), after: (OpId, ValueId)) -> bool {
        let writes = self.writes(after.1);
        let open =
            |source: &WriteOrInitial| source.is_some_and(|op| self.op(op).status == Status::Info);
        let seen = self.reads().any(|(read, value)| {
            value == after.1 && self.op(read).completed < Some(self.op(before.0).invoked)
        });
        writes.iter().any(open) && !(writes.len() == 1 && seen)
    }
}
