//! How the groups of a node share its network and its storage: messages and places carry the id of their group.
//!
//! All messages that one event causes for a peer travel in one envelope. So idle regions cost one message a tick between
//! two nodes, however many they are. The first group's places, and its messages while it is alone, have the form of the
//! releases without regions.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::{operation::RoutedOperation, region::State};
use crate::raft::{
    FIRST_GROUP, GroupId, Message, MessageOf,
    message::{AppendAccepted, InstallSnapshot, Place, Record},
};

/// A message from node to node.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Envelope(pub(super) Box<Content>);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[expect(clippy::large_enum_variant, reason = "its envelope boxes it")]
pub(super) enum Content {
    /// A message of the first group.
    #[serde(rename = "told")]
    Single(MessageOf<State>),
    #[serde(rename = "groups")]
    Batch {
        /// Whether a tick caused it, so that acknowledgements are not urgent.
        is_periodic: bool,
        messages: Vec<(GroupId, MessageOf<State>)>,
    },
}

impl Envelope {
    fn single(message: MessageOf<State>) -> Self {
        Self(Box::new(Content::Single(message)))
    }

    fn batch(is_periodic: bool, messages: Vec<(GroupId, MessageOf<State>)>) -> Self {
        Self(Box::new(Content::Batch {
            is_periodic,
            messages,
        }))
    }

    /// The type of its message; of several, the first that is no heartbeat or acknowledgement.
    pub(super) fn type_name(&self) -> Option<&'static str> {
        match &*self.0 {
            Content::Single(message) => Some(message.type_name()),
            Content::Batch { messages, .. } => {
                let types = messages.iter().map(|(_, message)| message.type_name());
                types.min_by_key(|name| ["heartbeat", "append-ok"].contains(name))
            }
        }
    }
}

impl fmt::Debug for Envelope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &*self.0 {
            Content::Single(message) => message.fmt(f),
            batch @ Content::Batch { .. } => batch.fmt(f),
        }
    }
}

/// What made a node act.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Cause {
    Tick,
    /// The heartbeats of a peer, when this node sends its own at the next tick. Their acknowledgements wait for that.
    Heartbeats,
    Other,
}

/// The messages that a node has not sent yet, by peer.
#[derive(Debug)]
pub(super) struct Outbox(Vec<Vec<(GroupId, MessageOf<State>)>>);

impl Outbox {
    pub(super) fn new(nodes: u32) -> Self {
        Self(vec![Vec::new(); nodes as usize])
    }

    /// Takes a message of one of the node's `groups`. Returns its envelope if it is sent alone, as snapshots are for their size.
    pub(super) fn add(
        &mut self,
        (to, group): (u32, GroupId),
        message: MessageOf<State>,
        groups: usize,
    ) -> Option<Envelope> {
        if groups == 1 {
            return Some(Envelope::single(message));
        }
        if matches!(
            message,
            Message::Consensus {
                body: InstallSnapshot { .. },
                ..
            }
        ) {
            return Some(Envelope::batch(false, vec![(group, message)]));
        }
        self.0.get_mut(to as usize)?.push((group, message));
        None
    }

    /// The envelopes that are due at the end of an event, each with its receiver.
    pub(super) fn flush(&mut self, cause: Cause) -> impl Iterator<Item = (u32, Envelope)> {
        let can_wait = move |(_, message): &(GroupId, MessageOf<State>)| {
            cause == Cause::Heartbeats
                && matches!(
                    message,
                    Message::Consensus {
                        body: AppendAccepted { .. },
                        ..
                    }
                )
        };
        let due = (0..)
            .zip(&mut self.0)
            .filter(move |(_, messages)| !messages.iter().all(can_wait));
        due.map(move |(to, messages)| {
            (
                to,
                Envelope::batch(cause == Cause::Tick, std::mem::take(messages)),
            )
        })
    }
}

/// The storage key of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "StoredPlace", into = "StoredPlace")]
pub struct GroupPlace {
    pub(crate) group: GroupId,
    pub(crate) place: Place,
}

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum StoredPlace {
    First(Place),
    Other(GroupId, Place),
}

impl From<StoredPlace> for GroupPlace {
    fn from(stored: StoredPlace) -> Self {
        match stored {
            StoredPlace::First(place) => Self {
                group: FIRST_GROUP,
                place,
            },
            StoredPlace::Other(group, place) => Self { group, place },
        }
    }
}

impl From<GroupPlace> for StoredPlace {
    fn from(GroupPlace { group, place }: GroupPlace) -> Self {
        if group == FIRST_GROUP {
            Self::First(place)
        } else {
            Self::Other(group, place)
        }
    }
}

/// A record on storage.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct GroupRecord(pub(crate) Record<RoutedOperation, State>);
