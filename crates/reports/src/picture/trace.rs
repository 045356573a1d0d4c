//! Reads the trace of a run: what became of each message.
//!
//! A message is found again at its arrival by its number on its link.

use std::collections::BTreeMap;

use serde_json::Value as Json;
use sibcheck_base::sorting::{Gather as _, Order};
use sibcheck_checkers::{
    AnyCheckedHistory,
    history::{FaultKind, Name, Party, TimeNs},
};
use sibcheck_simulator::trace::{self, Fate, MessageEvent, TraceEvent};

/// The word at the arrow of a message; empty for a usual delivery.
pub const fn fate_label(fate: Fate) -> &'static str {
    match fate {
        Fate::Delivered | Fate::Sent => "",
        Fate::Late => "late",
        Fate::Again => "twice",
        Fate::Lost => "lost",
        Fate::Cut => "cut off",
        Fate::AtDeadNode => "node down",
    }
}

/// A message, and what became of it.
#[derive(Clone, Debug, PartialEq)]
pub struct TraceMessage {
    /// The sender.
    pub from: Party,
    /// The intended receiver.
    pub to: Party,
    /// When it was sent.
    pub sent: TimeNs,
    /// When it arrived or was lost on its way; `None` if it was lost at once, or was on its way at the end.
    pub ended: Option<TimeNs>,
    /// What became of it.
    pub fate: Fate,
    /// Its content: its body, if it is one of Maelstrom's.
    pub content: Json,
    /// Its type; empty if it has none.
    pub(super) kind: String,
}

impl TraceMessage {
    /// A message of which only this event is known.
    fn new(event: &MessageEvent, from: Party, to: Party) -> Self {
        let mut content: Json = serde_json::from_str(event.message.get()).unwrap_or_default();
        if let Some(body) = content.get_mut("body") {
            content = body.take();
        }
        let kind = event.kind.or_else(|| content["type"].as_str());
        Self {
            from,
            to,
            sent: event.ns,
            ended: None,
            fate: event.fate,
            kind: kind.unwrap_or_default().to_owned(),
            content,
        }
    }

    /// Whether one node sent it to another.
    pub fn is_between_nodes(&self) -> bool {
        let nodes = matches!((self.from, self.to), (Party::Node(_), Party::Node(_)));
        nodes && self.from != self.to
    }
}

/// Whether the body of a message only opens or closes a connection of sockets.
pub(crate) fn is_handshake(body: &Json) -> bool {
    body["connection"].is_u64()
        && body["bytes"].is_null()
        && matches!(
            body["type"].as_str(),
            Some("connect" | "accept" | "connected" | "close")
        )
}

/// The messages of a run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Trace {
    /// All messages, in the order in which they were sent.
    pub messages: Vec<TraceMessage>,
}

/// The most events that are read; a picture shows far fewer messages.
pub(super) const MAX_EVENTS: usize = 200_000;

impl Trace {
    /// Reads the first messages of a trace. If it has none, those that the history's faults name are used. O(length).
    pub fn read(trace: &[TraceEvent], checked: &dyn AnyCheckedHistory) -> Self {
        let clients = checked
            .metadata()
            .clients
            .iter()
            .zip((0..).map(Party::Client));
        let nodes = checked.metadata().nodes.iter().zip((0..).map(Party::Node));
        let parties: BTreeMap<&Name, Party> = clients.chain(nodes).gather();
        let mut messages: Vec<TraceMessage> = Vec::new();
        // The positions of the messages that were sent, by their link and number.
        let mut positions = BTreeMap::new();
        for event in trace::messages(trace).take(MAX_EVENTS) {
            let (Some(from), Some(to)) = (parties.get(&event.from), parties.get(&event.to)) else {
                continue;
            };
            let mut message = TraceMessage::new(event, *from, *to);
            let key = (&event.from, &event.to, event.number);
            if message.fate == Fate::Sent {
                positions.insert(key, messages.len());
            } else if let Some(&position) = positions.get(&key) {
                let first: &mut TraceMessage = &mut messages[position];
                if first.fate == Fate::Sent {
                    first.ended = Some(event.ns);
                    first.fate = message.fate;
                    continue;
                }
                message.sent = first.sent;
                message.ended = Some(event.ns);
            }
            messages.push(message);
        }
        if messages.is_empty() {
            return Self::of_faults(checked);
        }
        Self { messages }
    }

    /// The messages of which a history itself says that a fault hit them.
    fn of_faults(checked: &dyn AnyCheckedHistory) -> Self {
        let mut messages = Vec::new();
        for fault in checked.metadata().faults {
            let (fate, arrives) = match fault.kind {
                FaultKind::Reorder | FaultKind::Pause(_) => (Fate::Late, true),
                FaultKind::Duplicate => (Fate::Again, true),
                FaultKind::Loss | FaultKind::ClientLoss | FaultKind::ServiceLoss => {
                    (Fate::Lost, false)
                }
                FaultKind::Partition(_) => (Fate::Cut, false),
                FaultKind::Crash(_)
                | FaultKind::PowerLoss(_)
                | FaultKind::DiskLoss(_)
                | FaultKind::OldDisk(_)
                | FaultKind::Stop(_)
                | FaultKind::Upgrade(_)
                | FaultKind::Leave(_) => (Fate::AtDeadNode, true),
                FaultKind::Clock { .. }
                | FaultKind::DiskError(_)
                | FaultKind::Corruption(_)
                | FaultKind::Action(_) => continue,
            };
            messages.extend(fault.first.iter().map(|message| TraceMessage {
                from: message.from,
                to: message.to,
                sent: message.at,
                ended: arrives.then_some(message.at),
                fate,
                content: Json::Null,
                kind: String::new(),
            }));
        }
        messages.order_by_key(|message| message.sent);
        Self { messages }
    }
}
