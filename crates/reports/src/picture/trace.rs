//! Reads the trace of a run: what became of each message.
//!
//! A message is found again at its arrival by its number on its link. Traces of earlier versions have no such numbers;
//! there, the earliest message with the same content counts.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value as Json;
use sibcheck_base::sorting::Order;
use sibcheck_campaign::annotation;
use sibcheck_checkers::{
    AnyCheckedHistory,
    history::{FaultKind, Name, Party, TimeNs},
};

/// What became of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fate {
    /// It arrived.
    Delivered,
    /// It arrived after one that was sent later.
    Late,
    /// It arrived a second time.
    Again,
    /// It was lost by chance.
    Lost,
    /// A partition kept it from arriving.
    Cut,
    /// It arrived at a node that was down.
    AtDeadNode,
    /// It was on its way at the end.
    InFlight,
}

impl Fate {
    /// The word at the arrow; empty for a usual delivery.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Delivered | Self::InFlight => "",
            Self::Late => "late",
            Self::Again => "twice",
            Self::Lost => "lost",
            Self::Cut => "cut off",
            Self::AtDeadNode => "node down",
        }
    }

    /// Whether it reached its receiver.
    pub const fn arrives(self) -> bool {
        matches!(self, Self::Delivered | Self::Late | Self::Again)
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
    /// Its content.
    pub content: Json,
    number: Option<u32>,
    /// Its type; empty if it has none.
    pub(super) kind: String,
}

impl TraceMessage {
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

/// A line of the trace. Lines about nodes have other fields, and are left out.
#[derive(Deserialize)]
struct MessageLine {
    ns: TimeNs,
    event: String,
    how: Option<String>,
    number: Option<u32>,
    from: Option<String>,
    to: Option<String>,
    #[serde(rename = "type")]
    kind: Option<String>,
    #[serde(default)]
    message: Json,
}

/// The most lines that are read; a picture shows far fewer messages.
pub(super) const MAX_LINES: usize = 200_000;

impl Trace {
    /// Reads the first lines of a trace. If it has no messages, those that the history's faults name are used.
    /// O(length).
    pub fn read(text: &str, checked: &dyn AnyCheckedHistory) -> Self {
        let parties = Parties::of(checked);
        let mut reader = TraceReader::default();
        for line in annotation::events(text).take(MAX_LINES) {
            // A line that is cut off or of a later version tells nothing.
            let Ok(line) = serde_json::from_str::<MessageLine>(line) else {
                continue;
            };
            let ends = (line.from.as_deref(), line.to.as_deref());
            if let (Some(from), Some(to)) = ends
                && let (Some(from), Some(to)) = (parties.named(from), parties.named(to))
            {
                reader.add(line, from, to);
            }
        }
        if reader.messages.is_empty() {
            return Self::of_faults(checked);
        }
        Self {
            messages: reader.messages,
        }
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
                number: None,
                kind: String::new(),
            }));
        }
        messages.order_by_key(|message| message.sent);
        Self { messages }
    }
}

/// Clients and nodes by their names.
struct Parties<'j>(BTreeMap<&'j str, Party>);

impl<'j> Parties<'j> {
    fn of(checked: &'j dyn AnyCheckedHistory) -> Self {
        let clients = (0..).map(Party::Client).zip(checked.metadata().clients);
        let nodes = (0..).map(Party::Node).zip(checked.metadata().nodes);
        let named = clients.chain(nodes);
        Self(
            named
                .map(|(party, name)| (Name::as_str(name), party))
                .collect(),
        )
    }

    fn named(&self, name: &str) -> Option<Party> {
        self.0.get(name).copied()
    }
}

#[derive(Default)]
struct TraceReader {
    messages: Vec<TraceMessage>,
    /// The positions of messages by their link and number.
    numbered: BTreeMap<(PartyKey, PartyKey, u32), usize>,
    /// Of messages without a number, those that are still on their way, by their link.
    open: BTreeMap<(PartyKey, PartyKey), Vec<usize>>,
}

/// A party in an order.
type PartyKey = (bool, u32);

const fn party_key(party: Party) -> PartyKey {
    match party {
        Party::Client(client) => (false, client),
        Party::Node(node) => (true, node),
    }
}

impl TraceReader {
    fn add(&mut self, line: MessageLine, from: Party, to: Party) {
        let fate = match (line.event.as_str(), line.how.as_deref()) {
            ("sent", _) => Fate::InFlight,
            ("lost", Some("cut")) => Fate::Cut,
            ("lost", _) => Fate::Lost,
            ("at-dead-node", _) => Fate::AtDeadNode,
            ("delivered", Some("late")) => Fate::Late,
            ("delivered", Some("again")) => Fate::Again,
            ("delivered", _) => Fate::Delivered,
            _ => return,
        };
        let content = content(line.message);
        let message = TraceMessage {
            kind: line
                .kind
                .or_else(|| content["type"].as_str().map(str::to_owned))
                .unwrap_or_default(),
            from,
            to,
            sent: line.ns,
            ended: None,
            fate,
            content,
            number: line.number,
        };
        let ends = (party_key(from), party_key(to));
        if fate == Fate::InFlight {
            let at = self.messages.len();
            match message.number {
                Some(number) => drop(self.numbered.insert((ends.0, ends.1, number), at)),
                None => self.open.entry(ends).or_default().push(at),
            }
            self.messages.push(message);
            return;
        }
        let Some(at) = self.sent(ends, &message) else {
            // It was lost at once.
            self.messages.push(message);
            return;
        };
        let earlier = &mut self.messages[at];
        if earlier.fate == Fate::InFlight {
            earlier.ended = Some(line.ns);
            earlier.fate = fate;
        } else {
            let sent = earlier.sent;
            self.messages.push(TraceMessage {
                sent,
                ended: Some(line.ns),
                ..message
            });
        }
    }

    /// The position of the message that arrives or is lost on its way.
    fn sent(&mut self, link: (PartyKey, PartyKey), arriving: &TraceMessage) -> Option<usize> {
        if let Some(number) = arriving.number {
            return self.numbered.get(&(link.0, link.1, number)).copied();
        }
        let open = self.open.get_mut(&link)?;
        let same = |at: &usize| self.messages[*at].content == arriving.content;
        let found = open.iter().position(same)?;
        Some(open.remove(found))
    }
}

/// The part of a message that says something: its body, if it is one of Maelstrom's.
fn content(mut message: Json) -> Json {
    match message.get_mut("body") {
        Some(body) => body.take(),
        None => message,
    }
}
