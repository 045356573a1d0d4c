//! Finds the lines of an operation in its file. A history does not keep them, but keeps the times that they gave it.

use sibcheck_checkers::{AnyCheckedHistory, history::OpId};

use super::{Operations, Position};
use crate::import::mapping::nemesis::NemesisEvent;

/// What follows the name of a client in that of the reads which stand for the siblings that its writes have returned.
pub(crate) const BODY_SUFFIX: &str = "+body";

/// The client and the events of an operation.
pub(crate) struct OperationPlace {
    client: u32,
    events: [Position; 2],
}

impl OperationPlace {
    /// The places of all operations, before an object takes them.
    pub(crate) fn of_all(all: &Operations) -> Vec<Self> {
        let operations = all.list.iter();
        operations
            .map(|each| Self {
                client: each.client,
                events: [each.invoked, each.completed],
            })
            .collect()
    }
}

/// A line of one of the files of a history, which are numbered from 0.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FileLine {
    pub(crate) file: usize,
    pub(crate) number: u64,
}

/// Where the operations of a history stand.
#[derive(Default)]
pub(crate) struct Places {
    list: Vec<OperationPlace>,
    /// The lines and times of all events, without the operations.
    events: Box<Operations>,
    /// The events of the nemesis, in the order of their lines.
    pub(crate) nemesis: Vec<NemesisEvent>,
}

impl Places {
    pub(crate) fn new(
        list: Vec<OperationPlace>,
        mut events: Operations,
        nemesis: Vec<NemesisEvent>,
    ) -> Self {
        events.list = Vec::new();
        Self {
            list,
            events: Box::new(events),
            nemesis,
        }
    }

    fn lines(&self, place: &OperationPlace) -> [FileLine; 2] {
        let files = &self.events.files;
        place.events.map(|event| FileLine {
            file: files
                .partition_point(|(first, _)| *first <= event)
                .saturating_sub(1),
            number: self.events.line(event),
        })
    }

    /// The lines of an operation's invocation and completion, unless others share them. O(operations).
    pub(crate) fn lines_of(
        &self,
        checked: &dyn AnyCheckedHistory,
        op: OpId,
    ) -> Option<[FileLine; 2]> {
        let operation = checked.operation(op);
        let client = checked.metadata().clients[operation.client as usize].as_str();
        let is_same = |place: &&OperationPlace| {
            let [invoked, completed] = place.events.map(|event| self.events.time(event));
            let name = self.events.clients.name(place.client).as_str();
            // A transaction may lack its invocation and its client, and a number as its client gets a prefix.
            (operation.invoked == invoked || operation.invoked == 0)
                && operation.completed.is_none_or(|time| time == completed)
                && (name == client
                    || Some(name) == client.strip_suffix(BODY_SUFFIX)
                    || name.is_empty()
                    || Some(name) == client.strip_prefix('p'))
        };
        let lines = self.lines(only(self.list.iter().filter(is_same))?);
        only(
            self.list
                .iter()
                .filter(|other| self.lines(other)[0] == lines[0]),
        )
        .and(Some(lines))
    }
}

fn only<T>(mut all: impl Iterator<Item = T>) -> Option<T> {
    all.next().filter(|_| all.next().is_none())
}
