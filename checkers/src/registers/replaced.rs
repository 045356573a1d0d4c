//! Finds what had replaced the value of a register by a time, from real time and the answers alone.
//!
//! A value *stems from* a write of it that did not fail and was invoked before the value was seen, or from the initial
//! state. An acknowledged write that was invoked after that write had ended has *replaced* it. Of all writes that a value
//! can stem from, the one that ended last was replaced last; a write of unknown outcome never ends. So a search in
//! sorted lists finds the reading that favours the store, in O(log operations).

use std::collections::BTreeMap;

use super::history::{Action, OpId, RegisterHistory, RegisterOperation, Status, Time, ValueId};

/// What a value stems from: a write, or the initial state if there is none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ValueOrigin {
    /// When it had ended; `None` for the initial state, which comes before everything.
    pub(super) ended: Option<Time>,
    pub(super) write: Option<OpId>,
}

impl ValueOrigin {
    pub(super) const INITIAL: Self = Self {
        ended: None,
        write: None,
    };
}

/// Acknowledged writes, by which earlier ones were replaced.
#[derive(Debug, Default)]
pub(super) struct Successors {
    /// Each with its invocation; ascending. With it stands the one that was acknowledged first, of it and all later ones.
    writes: Vec<(Time, (Time, OpId))>,
}

impl Successors {
    /// From the writes with their invocations and completions.
    pub(super) fn of(writes: impl IntoIterator<Item = (Time, Time, OpId)>) -> Self {
        let writes = writes.into_iter();
        let mut writes: Vec<_> = writes.map(|(from, to, op)| (from, (to, op))).collect();
        writes.sort_unstable();
        let mut first = None;
        for (_, acknowledged) in writes.iter_mut().rev() {
            let earliest = first.map_or(*acknowledged, |first| (*acknowledged).min(first));
            (first, *acknowledged) = (Some(earliest), earliest);
        }
        Self { writes }
    }

    /// The first acknowledgement of a write that was invoked later than this.
    pub(super) fn after(&self, ended: Option<Time>) -> Option<(Time, OpId)> {
        let from = self
            .writes
            .partition_point(|(invoked, _)| Some(*invoked) <= ended);
        self.writes.get(from).map(|(_, first)| *first)
    }
}

/// The writes of one value.
#[derive(Debug, Default)]
pub(super) struct Writes {
    /// Each with its invocation; ascending.
    pub(super) all: Vec<(Time, ValueOrigin)>,
    /// For each, the one that ended last of it and all before.
    latest: Vec<ValueOrigin>,
}

/// The writes of one key, by value, and those that are acknowledged.
#[derive(Debug)]
pub(super) struct KeyWrites {
    initial: ValueId,
    values: BTreeMap<ValueId, Writes>,
    pub(super) acknowledged: Successors,
}

/// The value that an operation may have written; `None` if it certainly wrote nothing.
pub(super) fn written(operation: &RegisterOperation) -> Option<ValueId> {
    match operation.action {
        _ if operation.status == Status::Fail => None,
        Action::Write(value)
        | Action::CompareAndSet {
            new: value,
            swapped: true,
            ..
        } => Some(value),
        Action::Read(_) | Action::CompareAndSet { .. } | Action::Append(_) => None,
    }
}

/// An acknowledged write as [`Successors`] take it.
pub(super) fn acknowledged(history: &RegisterHistory, op: OpId) -> Option<(Time, Time, OpId)> {
    let operation = &history.operations[op.at()];
    let ok = operation.status == Status::Ok && written(operation).is_some();
    ok.then_some((operation.invoked, operation.effective_by(), op))
}

impl KeyWrites {
    /// Of the operations of one key.
    pub(super) fn of(history: &RegisterHistory, ops: &[OpId]) -> Self {
        let mut values: BTreeMap<ValueId, Writes> = BTreeMap::new();
        for &op in ops {
            let operation = &history.operations[op.at()];
            if let Some(value) = written(operation) {
                let origin = ValueOrigin {
                    ended: Some(operation.effective_by()),
                    write: Some(op),
                };
                let writes = values.entry(value).or_default();
                writes.all.push((operation.invoked, origin));
            }
        }
        for writes in values.values_mut() {
            writes.all.sort_unstable();
            let mut latest = ValueOrigin::INITIAL;
            for (_, origin) in &writes.all {
                latest = latest.max(*origin);
                writes.latest.push(latest);
            }
        }
        let acknowledged = ops.iter().filter_map(|op| acknowledged(history, *op));
        Self {
            initial: history.tables.initial,
            values,
            acknowledged: Successors::of(acknowledged),
        }
    }

    /// What a value stems from that was seen by this time: the write that ended last. `None` if nothing wrote it.
    pub(super) fn origin(&self, value: ValueId, seen: Time) -> Option<ValueOrigin> {
        let initial = (value == self.initial).then_some(ValueOrigin::INITIAL);
        let writes = self.values.get(&value).and_then(|writes| {
            let begun = writes.all.partition_point(|(invoked, _)| *invoked <= seen);
            writes.latest.get(begun.checked_sub(1)?).copied()
        });
        writes.or(initial)
    }

    /// All that a value can stem from if it was seen by this time.
    pub(super) fn origins(
        &self,
        value: ValueId,
        seen: Time,
    ) -> impl Iterator<Item = ValueOrigin> + '_ {
        let initial = (value == self.initial).then_some(ValueOrigin::INITIAL);
        let writes = self.values.get(&value).into_iter();
        let writes = writes.flat_map(|writes| &writes.all);
        let begun = writes.take_while(move |(invoked, _)| *invoked <= seen);
        initial.into_iter().chain(begun.map(|(_, origin)| *origin))
    }

    /// The only write of a value that is not the initial one; `None` if there are others.
    pub(super) fn only_write(&self, value: ValueId) -> Option<OpId> {
        if value == self.initial {
            return None;
        }
        let writes = self.values.get(&value)?;
        match writes.all[..] {
            [(_, origin)] => origin.write,
            _ => None,
        }
    }

    /// The first write of a value.
    pub(super) fn first_write(&self, value: ValueId) -> Option<OpId> {
        let (_, origin) = self.values.get(&value)?.all.first()?;
        origin.write
    }

    /// Whether a write of unknown outcome has this value.
    pub(super) fn may_come_late(&self, value: ValueId) -> bool {
        let writes = self.values.get(&value).into_iter();
        let mut writes = writes.flat_map(|writes| &writes.all);
        writes.any(|(_, origin)| origin.ended == Some(Time::MAX))
    }
}
