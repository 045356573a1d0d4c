//! The recorded times of events. If all events have one, and they are not listed in its order, they are sorted by it:
//! logs of several clients may have been joined one after the other.

use std::collections::BTreeMap;

use super::{Fault, Note, moment::Moment};
use crate::{
    history::{Name, Operation, TimeNs},
    sorting::Order,
};

/// The times of the events so far, in the order of the file.
#[derive(Debug, Default)]
pub(super) struct Times {
    /// Some event had no time, so the order of the file counts.
    missing: bool,
    of_events: Vec<Moment>,
    /// The last time of each client, with its line.
    last: BTreeMap<Name, (Moment, u64)>,
    /// Whether some event is earlier than one that is listed before it.
    is_unsorted: bool,
    /// The first event that is earlier than another one of its client that is listed before it.
    backwards: Option<Fault>,
}

impl Times {
    /// Takes the time of the next event. O(log clients).
    pub(super) fn take(&mut self, line: u64, client: &Name, time: Option<Moment>) {
        let Some(time) = time.filter(|_| !self.missing) else {
            *self = Self {
                missing: true,
                ..Self::default()
            };
            return;
        };
        self.is_unsorted |= self.of_events.last().is_some_and(|last| *last > time);
        self.of_events.push(time);
        if let Some(last) = self.last.get_mut(client) {
            if last.0 > time {
                let before = last.1;
                self.backwards.get_or_insert_with(|| Fault {
                    line,
                    problem: format!(
                        "expected times that do not run backwards within a client, but this event of {client} is earlier than that in line {before}"
                    ),
                    remedy: "list the events of each client as they happened, or leave the times out if their order is right",
                });
            }
            *last = (time, line);
        } else {
            self.last.insert(client.clone(), (time, line));
        }
    }

    /// Puts operations at the times of their events, if these are listed in another order. Returns a note that says which
    /// order counts.
    ///
    /// # Errors
    ///
    /// When the times of a client run backwards.
    pub(super) fn sort<A>(self, operations: &mut [Operation<A>]) -> Result<Note, Fault> {
        let Some(places) = self.places()? else {
            return Ok(Note::OrderOnly);
        };
        for operation in &mut *operations {
            operation.invoked = places.of(operation.invoked);
            operation.completed = operation.completed.map(|at| places.of(at));
        }
        operations.order_by_key(|operation| operation.invoked);
        Ok(Note::Sorted)
    }

    /// The places of the events; `None` if the order of the file is right or the only
    /// one known. Events of equal times share a place.
    ///
    /// # Errors
    ///
    /// When the times of a client run backwards.
    pub(super) fn places(self) -> Result<Option<Places>, Fault> {
        if let Some(fault) = self.backwards {
            return Err(fault);
        }
        if !self.is_unsorted {
            return Ok(None);
        }
        let mut sorted = self.of_events.clone();
        sorted.order();
        sorted.dedup();
        let place = |time: &Moment| sorted.partition_point(|other| other <= time) as TimeNs;
        Ok(Some(Places(self.of_events.iter().map(place).collect())))
    }
}

/// The place of each event among the different times, by its number, from 1.
pub(super) struct Places(Vec<TimeNs>);

impl Places {
    /// The place of an event.
    pub(super) fn of(&self, event: TimeNs) -> TimeNs {
        let at = usize::try_from(event)
            .ok()
            .and_then(|event| event.checked_sub(1));
        at.and_then(|at| self.0.get(at).copied()).unwrap_or(event)
    }
}
