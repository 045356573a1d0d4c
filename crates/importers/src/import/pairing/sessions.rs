//! Decides which operations are those of one client, where a file's order does not show it: in records and in joined files.
//!
//! Overlapping records of the client `c1` are split into `c1`, `c1~2` and so on. `sibcheck generate` splits clients in
//! the same way.

use std::{cmp::Reverse, collections::BinaryHeap};

use super::{Operations, RecordedOperation};

/// The clients that share one name.
#[derive(Clone, Default)]
struct Lanes {
    count: u32,
    free: BinaryHeap<Reverse<u32>>,
    /// The others, each after the time at which it will be free.
    busy: BinaryHeap<Reverse<(u32, u32)>>,
}

impl Lanes {
    /// Takes the first one that is free for a span of time, and returns its number, from 1.
    fn take(&mut self, (start, end): (u32, u32)) -> u32 {
        while let Some(Reverse((until, lane))) = self.busy.peek().copied()
            && until <= start
        {
            self.busy.pop();
            self.free.push(Reverse(lane));
        }
        self.count += u32::from(self.free.is_empty());
        let Reverse(lane) = self.free.pop().unwrap_or(Reverse(self.count));
        self.busy.push(Reverse((end, lane)));
        lane
    }
}

impl Operations {
    /// Gives sorted operations their clients. One without a name has its own, and a name that is used twice at a time is several.
    pub(super) fn assign_clients(&mut self) {
        self.has_names_per_file = self.has_name_in_two_files_at_once();
        if self.has_names_per_file {
            self.rename(|all, operation, name| match name {
                "" => String::new(),
                _ => format!("{name}@{}", all.files[all.file_of(operation)].1),
            });
        }
        let (mut lanes, mut unnamed) = (vec![Lanes::default(); self.clients.names.len()], 0);
        self.rename(|all, operation, name| {
            match (
                name,
                lanes[operation.client as usize].take(all.span(operation)),
            ) {
                ("", _) => {
                    unnamed += 1;
                    format!("client~{unnamed}")
                }
                (_, 1) => name.to_owned(),
                (_, lane) => format!("{name}~{lane}"),
            }
        });
    }

    /// What follows the name of an operation's client, if each file has its own names.
    pub(crate) fn file_of_client(&self, operation: &RecordedOperation) -> Option<&str> {
        self.has_names_per_file
            .then(|| self.files[self.file_of(operation)].1.as_str())
    }

    /// Whether operations of two files have one client's name and overlap. Each file then has its own names.
    fn has_name_in_two_files_at_once(&self) -> bool {
        // For each name, its latest end so far, and the file of that.
        let mut latest = vec![(0, 0); self.clients.names.len()];
        self.list
            .iter()
            .filter(|operation| !self.client(operation).is_empty())
            .any(|operation| {
                let ((start, end), file) = (self.span(operation), self.file_of(operation));
                let (until, other) = latest[operation.client as usize];
                latest[operation.client as usize] = (until, other).max((end, file));
                start < until && file != other
            })
    }

    /// Replaces the name of each operation's client.
    fn rename(&mut self, mut new_name: impl FnMut(&Self, &RecordedOperation, &str) -> String) {
        let old = std::mem::take(&mut self.clients);
        for at in 0..self.list.len() {
            let operation = &self.list[at];
            let name = new_name(self, operation, old.name(operation.client).as_str());
            self.list[at].client = self.clients.number(&name);
        }
    }

    /// The ranks of an operation's start and end. Without an end, its client may have given up at once.
    fn span(&self, operation: &RecordedOperation) -> (u32, u32) {
        (
            self.ranks[operation.invoked as usize],
            self.ranks[operation.completed as usize],
        )
    }

    /// The position of the joined file that has an operation's invocation.
    fn file_of(&self, operation: &RecordedOperation) -> usize {
        self.files
            .partition_point(|(first, _)| *first <= operation.invoked)
            .saturating_sub(1)
    }
}
