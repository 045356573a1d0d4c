//! The lines of a history file that describe faults.
//!
//! They need version 2 or later. A history of siblings is written in the oldest version that can express it.
//!
//! - `fault` is the fault's number, from 0, and `kind` is its name. A fault of a single node also has `node`.
//! - `links` are the links that a partition cut, from sender to receiver.
//! - `jump_ns` is the wall clock's jump, which is undone at the end. A negative jump goes backwards.
//! - `drift_ppm` says how much too fast the node's clocks ran, in parts per million.
//! - `began_ns` and `ended_ns` are its times. There is no `ended_ns` if it lasted to the end.
//! - `affected` counts the messages that were lost, cut off, overtaken, duplicated, delayed or sent to a down node. For
//!   `clock`, it is 1 if the node used its clock, and for `disk-error`, `corruption` and `action` it is 1.
//! - The optional `unsynced` counts the unsynced records lost (`crash`), the files reset (`power-loss`), or the records
//!   or files newer than the restored copy (`old-disk`).
//! - The optional `messages` are the earliest affected messages. `client` replaces `from` in requests, and `to` in
//!   responses. For service calls, `from` equals `to`.

use serde::{Deserialize, Serialize};

use super::{Names, lines::Problem};
use crate::{
    history::{AffectedMessage, FaultKind, FaultRecord, Name, Party, TimeNs},
    interned::NameTables,
};

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct FaultLine {
    fault: u64,
    kind: FaultKindName,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    node: Option<Name>,
    /// Directed links, each from a sender to a receiver.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    links: Vec<(Name, Name)>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    jump_ns: Option<i64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    drift_ppm: Option<i32>,
    began_ns: TimeNs,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    ended_ns: Option<TimeNs>,
    affected: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    unsynced: Option<u64>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    messages: Vec<MessageLine>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum FaultKindName {
    Reorder,
    Loss,
    ClientLoss,
    ServiceLoss,
    Duplicate,
    Partition,
    Crash,
    Stop,
    Pause,
    Leave,
    Clock,
    PowerLoss,
    DiskLoss,
    OldDisk,
    DiskError,
    Corruption,
    Action,
    Upgrade,
}

/// An affected message: from node to node, or with a client at one end.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct MessageLine {
    ns: TimeNs,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    client: Option<Name>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    from: Option<Name>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    to: Option<Name>,
}

impl FaultLine {
    /// The line of a fault; `None` when it refers to a node or client without a name.
    pub(super) fn of(names: Names<'_>, number: u64, fault: &FaultRecord) -> Option<Self> {
        let node = |node: u32| names.nodes.get(node as usize).cloned();
        let mut at = None;
        let mut links = Vec::new();
        let mut jump = None;
        let mut drift = None;
        let mut at_node = |hit: u32, kind: FaultKindName| {
            at = Some(node(hit)?);
            Some(kind)
        };
        let kind = match &fault.kind {
            FaultKind::Reorder => FaultKindName::Reorder,
            FaultKind::Loss => FaultKindName::Loss,
            FaultKind::ClientLoss => FaultKindName::ClientLoss,
            FaultKind::ServiceLoss => FaultKindName::ServiceLoss,
            FaultKind::Duplicate => FaultKindName::Duplicate,
            FaultKind::Partition(cut) => {
                let pairs = cut.iter().map(|&(from, to)| Some((node(from)?, node(to)?)));
                links = pairs.collect::<Option<Vec<_>>>()?;
                FaultKindName::Partition
            }
            FaultKind::Crash(hit) => at_node(*hit, FaultKindName::Crash)?,
            FaultKind::PowerLoss(hit) => at_node(*hit, FaultKindName::PowerLoss)?,
            FaultKind::DiskLoss(hit) => at_node(*hit, FaultKindName::DiskLoss)?,
            FaultKind::OldDisk(hit) => at_node(*hit, FaultKindName::OldDisk)?,
            FaultKind::Stop(hit) => at_node(*hit, FaultKindName::Stop)?,
            FaultKind::Upgrade(hit) => at_node(*hit, FaultKindName::Upgrade)?,
            FaultKind::Pause(hit) => at_node(*hit, FaultKindName::Pause)?,
            FaultKind::Leave(hit) => at_node(*hit, FaultKindName::Leave)?,
            FaultKind::DiskError(hit) => at_node(*hit, FaultKindName::DiskError)?,
            FaultKind::Corruption(hit) => at_node(*hit, FaultKindName::Corruption)?,
            FaultKind::Action(hit) => at_node(*hit, FaultKindName::Action)?,
            FaultKind::Clock {
                node: wrong,
                jump_ns,
                drift_ppm,
            } => {
                (jump, drift) = (Some(*jump_ns), Some(*drift_ppm));
                at_node(*wrong, FaultKindName::Clock)?
            }
        };
        let messages = fault
            .first
            .iter()
            .map(|message| MessageLine::of(names, message));
        Some(Self {
            fault: number,
            kind,
            node: at,
            links,
            jump_ns: jump,
            drift_ppm: drift,
            began_ns: fault.began,
            ended_ns: fault.ended,
            affected: fault.messages,
            unsynced: fault.unsynced,
            messages: messages.collect::<Option<Vec<_>>>()?,
        })
    }

    /// The number of the fault, as given in the line.
    pub(super) fn number(&self) -> u64 {
        self.fault
    }

    /// What is wrong with the line, if anything is.
    pub(super) fn problem(&self) -> Option<Problem> {
        let on_a_node = matches!(
            self.kind,
            FaultKindName::Crash
                | FaultKindName::PowerLoss
                | FaultKindName::DiskLoss
                | FaultKindName::OldDisk
                | FaultKindName::Stop
                | FaultKindName::Pause
                | FaultKindName::Leave
                | FaultKindName::Clock
                | FaultKindName::DiskError
                | FaultKindName::Corruption
                | FaultKindName::Action
                | FaultKindName::Upgrade
        );
        let on_links = matches!(self.kind, FaultKindName::Partition);
        if on_a_node != self.node.is_some() || on_links == self.links.is_empty() {
            return Some((
                "a crash, power-loss, disk-loss, old-disk, stop, pause, leave, clock, disk-error, corruption, action or upgrade names its \"node\", a partition its \"links\", and no other fault has these fields",
                "name the target of the fault",
            ));
        }
        let on_a_clock = matches!(self.kind, FaultKindName::Clock);
        if on_a_clock != self.jump_ns.is_some() || on_a_clock != self.drift_ppm.is_some() {
            return Some((
                "a wrong clock has its \"jump_ns\" and \"drift_ppm\", and no other fault has them",
                "give both, 0 where there is none",
            ));
        }
        let loses = matches!(
            self.kind,
            FaultKindName::Crash | FaultKindName::PowerLoss | FaultKindName::OldDisk
        );
        if self.unsynced.is_some() && !loses {
            return Some((
                "only a crash, a power-loss or an old-disk loses what was \"unsynced\"",
                "leave \"unsynced\" out",
            ));
        }
        if self.affected < self.messages.len() as u64 {
            return Some((
                "there are more \"messages\" than were \"affected\"",
                "count all messages in \"affected\"",
            ));
        }
        if self.messages.iter().any(|message| message.ends().is_none()) {
            return Some((
                "a message goes \"from\" a node \"to\" a node, or has a \"client\" in place of one of them",
                "name two of the three",
            ));
        }
        None
    }

    /// Converts the line to a fault. If the line has a problem, the invalid part is dropped.
    pub(super) fn fault(self, names: &mut NameTables) -> FaultRecord {
        let node = self
            .node
            .map_or(0, |node| names.nodes.number(node.as_str()));
        let kind = match self.kind {
            FaultKindName::Reorder => FaultKind::Reorder,
            FaultKindName::Loss => FaultKind::Loss,
            FaultKindName::ClientLoss => FaultKind::ClientLoss,
            FaultKindName::ServiceLoss => FaultKind::ServiceLoss,
            FaultKindName::Duplicate => FaultKind::Duplicate,
            FaultKindName::Partition => {
                let nodes = &mut names.nodes;
                let mut link = |(from, to): &(Name, Name)| {
                    (nodes.number(from.as_str()), nodes.number(to.as_str()))
                };
                FaultKind::Partition(self.links.iter().map(&mut link).collect())
            }
            FaultKindName::Crash => FaultKind::Crash(node),
            FaultKindName::PowerLoss => FaultKind::PowerLoss(node),
            FaultKindName::DiskLoss => FaultKind::DiskLoss(node),
            FaultKindName::OldDisk => FaultKind::OldDisk(node),
            FaultKindName::Stop => FaultKind::Stop(node),
            FaultKindName::Upgrade => FaultKind::Upgrade(node),
            FaultKindName::Pause => FaultKind::Pause(node),
            FaultKindName::Leave => FaultKind::Leave(node),
            FaultKindName::DiskError => FaultKind::DiskError(node),
            FaultKindName::Corruption => FaultKind::Corruption(node),
            FaultKindName::Action => FaultKind::Action(node),
            FaultKindName::Clock => FaultKind::Clock {
                node,
                jump_ns: self.jump_ns.unwrap_or_default(),
                drift_ppm: self.drift_ppm.unwrap_or_default(),
            },
        };
        let messages = self.messages.iter();
        FaultRecord {
            kind,
            began: self.began_ns,
            ended: self.ended_ns,
            messages: self.affected,
            first: messages
                .filter_map(|message| message.message(names))
                .collect(),
            unsynced: self.unsynced,
        }
    }
}

/// The two ends of a message, by name.
enum MessageEnds<'l> {
    Nodes(&'l Name, &'l Name),
    Request(&'l Name, &'l Name),
    Answer(&'l Name, &'l Name),
}

impl MessageLine {
    fn of(names: Names<'_>, message: &AffectedMessage) -> Option<Self> {
        let client = |client: u32| names.clients.get(client as usize).cloned();
        let node = |node: u32| names.nodes.get(node as usize).cloned();
        let (client, from, to) = match (message.from, message.to) {
            (Party::Node(from), Party::Node(to)) => (None, Some(node(from)?), Some(node(to)?)),
            (Party::Client(from), Party::Node(to)) => (Some(client(from)?), None, Some(node(to)?)),
            (Party::Node(from), Party::Client(to)) => (Some(client(to)?), Some(node(from)?), None),
            (Party::Client(_), Party::Client(_)) => return None,
        };
        Some(Self {
            ns: message.at,
            client,
            from,
            to,
        })
    }

    fn ends(&self) -> Option<MessageEnds<'_>> {
        match (&self.client, &self.from, &self.to) {
            (None, Some(from), Some(to)) => Some(MessageEnds::Nodes(from, to)),
            (Some(client), None, Some(to)) => Some(MessageEnds::Request(client, to)),
            (Some(client), Some(from), None) => Some(MessageEnds::Answer(from, client)),
            _ => None,
        }
    }

    fn message(&self, names: &mut NameTables) -> Option<AffectedMessage> {
        let NameTables { clients, nodes, .. } = names;
        let (from, to) = match self.ends()? {
            MessageEnds::Nodes(from, to) => (
                Party::Node(nodes.number(from.as_str())),
                Party::Node(nodes.number(to.as_str())),
            ),
            MessageEnds::Request(client, to) => (
                Party::Client(clients.number(client.as_str())),
                Party::Node(nodes.number(to.as_str())),
            ),
            MessageEnds::Answer(from, client) => (
                Party::Node(nodes.number(from.as_str())),
                Party::Client(clients.number(client.as_str())),
            ),
        };
        let at = self.ns;
        Some(AffectedMessage { at, from, to })
    }
}
