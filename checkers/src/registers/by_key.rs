//! The operations of a history that count, grouped by key.

use super::{history::RegisterHistory, observed::RelevantOperation};

/// The operations that count, grouped by key.
pub(super) struct ByKey {
    starts: Vec<usize>,
    operations: Vec<RelevantOperation>,
}

impl ByKey {
    pub(super) fn of(history: &RegisterHistory) -> Self {
        let counting = || {
            let operations = history.numbered();
            operations.filter(|(_, operation)| operation.counts())
        };
        let mut starts = vec![0; history.keys.len() + 1];
        for (_, operation) in counting() {
            starts[operation.key as usize + 1] += 1;
        }
        for key in 1..starts.len() {
            starts[key] += starts[key - 1];
        }
        let mut next = starts.clone();
        let Some(first) = counting().next() else {
            let operations = Vec::new();
            return Self { starts, operations };
        };
        let mut operations = vec![RelevantOperation::of(first); starts[starts.len() - 1]];
        for (op, operation) in counting() {
            let place = &mut next[operation.key as usize];
            operations[*place] = RelevantOperation::of((op, operation));
            *place += 1;
        }
        Self { starts, operations }
    }

    pub(super) fn operations(&self, key: u32) -> &[RelevantOperation] {
        &self.operations[self.starts[key as usize]..self.starts[key as usize + 1]]
    }
}
