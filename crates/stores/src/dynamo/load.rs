//! Counts the messages that a node has sent, and how large its clocks and sets of siblings became.
//!
//! [`Message::bytes`] tells how large a message is on the wire.

use std::{cell::Cell, io};

use serde::Serialize;
use sibcheck_clocks::DvvSet;

use crate::{Amount, Load};

use super::{Body, Message, record::Identity};

const READS_AND_WRITES: &str = "messages of reads and writes";
const HINTS: &str = "messages that hand off hints";
const COMPARISONS: &str = "messages of anti-entropy and read repair";
const MEMBERS: &str = "messages about the members";

/// The kinds of messages, in the order of reports.
const KINDS: [&str; 4] = [READS_AND_WRITES, HINTS, COMPARISONS, MEMBERS];

const SIBLINGS: &str = "the most siblings of a key";
const ENTRIES: &str = "the most entries of a clock";
const SOURCES: &str = "the most dot sources of a node";

/// How many messages a node has sent since it started, and its largest clock and set.
#[derive(Debug, Default)]
pub(super) struct LoadCounters {
    /// Messages by kind. In cells, because sending does not change the node otherwise.
    sent: [Cell<u64>; KINDS.len()],
    siblings: usize,
    entries: usize,
}

impl LoadCounters {
    /// Counts a message that is sent.
    pub(super) fn note_sent<V>(&self, body: &Body<V>) {
        let sent = &self.sent[body.kind()];
        sent.set(sent.get() + 1);
    }

    /// Notes the size of a key's new set. O(rows).
    pub(super) fn note_set<V>(&mut self, set: &DvvSet<V>) {
        let (mut siblings, mut entries) = (0, 0);
        for (_, _, values) in set.rows() {
            siblings += values;
            entries += 1;
        }
        self.siblings = self.siblings.max(siblings);
        self.entries = self.entries.max(entries);
    }

    /// The figures by name.
    pub(super) fn named(&self, identity: Identity) -> Load {
        let sent = KINDS.into_iter().zip(&self.sent);
        let sent = sent.map(|(kind, sent)| (kind, Amount::Sum(sent.get())));
        Load::of(
            sent.chain([
                (SIBLINGS, Amount::Most(self.siblings as u64)),
                (ENTRIES, Amount::Most(self.entries as u64)),
                (SOURCES, Amount::Most(identity.epoch.saturating_add(1))),
            ])
            .collect(),
        )
    }
}

impl<V> Body<V> {
    /// Its kind, as an index into `KINDS`.
    const fn kind(&self) -> usize {
        match self {
            Self::Store { .. }
            | Self::Stored { .. }
            | Self::Fetch { .. }
            | Self::Fetched { .. }
            | Self::Forward { .. }
            | Self::Forwarded { .. } => 0,
            Self::HandOff { .. } => 1,
            Self::CompareAll { .. }
            | Self::Compare { .. }
            | Self::CompareKeys { .. }
            | Self::Differ { .. } => 2,
            Self::View(_)
            | Self::Wish { .. }
            | Self::Remove { .. }
            | Self::Gossip { .. }
            | Self::Empty
            | Self::WishReaping
            | Self::Ready { .. } => 3,
        }
    }

    /// The name of its kind in reports.
    pub const fn kind_name(&self) -> &'static str {
        KINDS[self.kind()]
    }
}

/// A writer that counts bytes and discards them.
#[derive(Default)]
struct Counter(u64);

impl io::Write for Counter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0 += bytes.len() as u64;
        Ok(bytes.len())
    }

    fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.write(bytes).map(drop)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The size of a value as JSON in bytes. O(bytes).
pub(super) fn bytes_of(value: &impl Serialize) -> u64 {
    let mut counter = Counter::default();
    // Serializing cannot fail: all keys are text, and all numbers are integers.
    let written = serde_json::to_writer(&mut counter, value);
    written.map_or(0, |()| counter.0)
}

impl<V: Serialize> Message<V> {
    /// Its size as JSON in bytes, without the envelope in which a served node sends it. O(bytes).
    pub fn bytes(&self) -> u64 {
        bytes_of(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;

    use crate::dynamo::{Dots, Incarnation, OpId};

    #[test]
    fn the_size_of_a_message_is_that_of_its_text() {
        let set = DvvSet::from_rows([("n1".into(), 2, vec!["é", "b"])]).unwrap();
        let mut held = LoadCounters::default();
        held.note_set(&set);
        held.note_set(&DvvSet::<&str>::empty());
        let message = Message {
            life: Incarnation::FIRST,
            to_life: None,
            dots: Arc::new(vec![Dots(0, 12)]),
            view: 0,
            body: Body::Fetched {
                op: OpId {
                    life: Incarnation::FIRST,
                    number: 1,
                },
                set,
            },
        };
        let text = serde_json::to_string(&message).unwrap();
        assert_eq!(message.bytes(), text.len() as u64);
        held.note_sent(&message.body);
        let load = held.named(Identity {
            life: 1,
            epoch: 2,
            ..Identity::default()
        });
        let numbers: Vec<u64> = load.iter().map(|(_, amount)| amount.number()).collect();
        assert_eq!(numbers, [1, 0, 0, 0, 2, 1, 3]);
    }
}
