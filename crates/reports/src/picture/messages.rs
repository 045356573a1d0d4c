//! Selects the messages that are drawn: those of the steps, those that the steps depend on, and those that a fault
//! kept from arriving.
//!
//! The causal past of a response has every heartbeat in it, so messages are ranked by what they explain.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use serde_json::Value as Json;
use sibcheck_base::sorting::Order;
use sibcheck_base::{readable::shortened, sorting::Gather as _};
use sibcheck_checkers::{
    AnyCheckedHistory,
    history::{Party, TimeNs},
};

use super::{
    Fate, Scope,
    states::Changes,
    steps::Steps,
    trace::{Trace, TraceMessage, is_handshake},
    ways::Propagation,
};

/// A message between two lanes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Arrow {
    /// The lane of the sender.
    pub from: usize,
    /// The lane of the receiver.
    pub to: usize,
    /// When it was sent.
    pub sent: TimeNs,
    /// When it arrived or was lost on its way; `None` if it was lost at once, or was on its way at the end.
    pub ended: Option<TimeNs>,
    /// What became of it.
    pub fate: Fate,
    /// Its content, as text from outside.
    pub content: String,
}

/// The longest content that an arrow keeps, in characters.
const MAX_CONTENT_LENGTH: usize = 400;

impl Arrow {
    pub(super) fn of(
        message: &TraceMessage,
        place: &impl Fn(Party) -> Option<usize>,
    ) -> Option<Self> {
        let content = match &message.content {
            Json::Null => String::new(),
            Json::String(text) => text.clone(),
            other => other.to_string(),
        };

        Some(Self {
            from: place(message.from)?,
            to: place(message.to)?,
            sent: message.sent,
            ended: message.ended,
            fate: message.fate,
            content: shortened(&content, MAX_CONTENT_LENGTH),
        })
    }
}

/// How much a message between nodes explains, the most first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    /// It led directly to a step's response, or changed a replica that a step depends on.
    Cause,
    /// It had news and did not arrive, or is the first way by which a node could learn of a write.
    Missed,
    /// It is the first on its link that a fault hit.
    Hit,
    /// A step depends on it, and it differs from the previous message of its type. Counts if no states are known.
    News,
    Other,
}

/// The most messages that are followed back from a response.
const MAX_TRIGGERS: usize = 4;

/// The messages to draw from a span of time, each with its label.
pub(super) fn of<'t>(
    checked: &dyn AnyCheckedHistory,
    trace: &'t Trace,
    (steps, states): (&Steps, &Changes),
    ((begin, end), scope): ((TimeNs, TimeNs), Scope),
) -> Vec<(&'t TraceMessage, String)> {
    let all = trace.messages.iter().enumerate();
    let all: Vec<(usize, &TraceMessage)> = all
        .filter(|(_, message)| {
            message.sent <= end && message.ended.unwrap_or(message.sent) >= begin
        })
        .collect();
    let mut selected = step_labels(checked, steps, &all);
    let responses = selected
        .keys()
        .map(|at| &trace.messages[*at])
        .filter(|message| matches!(message.from, Party::Node(_)));
    let between: Vec<_> = all
        .iter()
        .copied()
        .filter(|(_, message)| message.is_between_nodes() && !is_routine(message))
        .collect();
    let triggers = triggers(responses, &between);
    let past = causal_past(checked, steps, &between);
    let ways = if states.is_empty() {
        ways(checked, trace, steps)
    } else {
        BTreeSet::new()
    };
    let changes =
        |at: Option<TimeNs>, party| at.is_some_and(|at| states.contains_key(&(at, number(party))));
    let mut frequency: BTreeMap<&str, usize> = BTreeMap::new();
    for (_, message) in &between {
        *frequency.entry(&message.kind).or_default() += 1;
    }
    let mut previous = BTreeMap::new();
    let mut missed = BTreeSet::new();
    let mut hit = BTreeSet::new();
    let mut ranked = Vec::new();
    for &(at, message) in &between {
        let from = number(message.from);
        let to = number(message.to);
        let fate = message.fate;
        let has_news = if states.is_empty() {
            let body = without_ids(&message.content);
            previous.insert((from, to, &message.kind), body.clone()) != Some(body)
        } else {
            changes(Some(message.sent), message.from)
        };
        let is_hit = !matches!(fate, Fate::Delivered | Fate::Sent);
        let is_first_hit = is_hit && hit.insert((from.min(to), from.max(to), fate));
        let rank =
            if triggers.contains(&at) || past.contains(&at) && changes(message.ended, message.to) {
                Rank::Cause
            } else if ways.contains(&at)
                || is_hit
                    && !fate.is_delivery()
                    && has_news
                    && missed.insert((
                        from,
                        to,
                        states.is_empty().then_some(&message.kind),
                        message.sent >= steps.span.0,
                    ))
            {
                Rank::Missed
            } else if is_first_hit {
                Rank::Hit
            } else if states.is_empty() && has_news && past.contains(&at) {
                Rank::News
            } else {
                Rank::Other
            };
        // Rare types, such as those of an election, come before frequent ones.
        ranked.push((rank, frequency[message.kind.as_str()], Reverse(at)));
    }
    ranked.order();
    let takes_all = scope == Scope::Around || ranked.len() <= scope.messages() / 3;
    let chosen = ranked
        .iter()
        .filter(|(rank, ..)| takes_all || *rank < Rank::Other)
        .take(scope.messages());
    selected.extend(chosen.map(|&(.., Reverse(at))| (at, trace.messages[at].kind.clone())));
    selected
        .into_iter()
        .map(|(at, label)| (&trace.messages[at], label))
        .collect()
}

/// Whether a message is part of a handshake, and was not lost.
fn is_routine(message: &TraceMessage) -> bool {
    is_handshake(&message.content) && (message.fate.is_delivery() || message.fate == Fate::Sent)
}

const fn number(party: Party) -> u32 {
    match party {
        Party::Client(number) | Party::Node(number) => number,
    }
}

/// A body without the numbers by which responses are matched.
fn without_ids(content: &Json) -> Json {
    let mut content = content.clone();
    if let Some(fields) = content.as_object_mut() {
        fields.retain(|name, _| name != "msg_id" && name != "in_reply_to");
    }
    content
}

/// The requests and responses of the drawn operations by position. Requests after an operation's first have a label.
fn step_labels(
    checked: &dyn AnyCheckedHistory,
    steps: &Steps,
    all: &[(usize, &TraceMessage)],
) -> BTreeMap<usize, String> {
    let mut found = BTreeMap::new();
    for op in &steps.drawn {
        let operation = checked.operation(*op);
        let client = Party::Client(operation.client);
        let begun = operation.invoked;
        let ended = operation.completed.unwrap_or(TimeNs::MAX);
        let mut last_request: Option<&TraceMessage> = None;
        for &(at, message) in all {
            // A client may send its next request at the moment of a response.
            let arrived = message.ended.unwrap_or(message.sent);
            if message.to == client && (arrived == ended || begun < arrived && arrived < ended) {
                found.insert(at, String::new());
            } else if message.from == client
                && (message.sent == begun || (begun..ended).contains(&message.sent))
            {
                let label = match last_request.replace(message) {
                    Some(last) if last.sent == message.sent => "",
                    Some(last)
                        if last.to != message.to
                            || without_ids(&last.content) == without_ids(&message.content) =>
                    {
                        "retry"
                    }
                    Some(_) => &message.kind,
                    None => "",
                };
                found.insert(at, label.to_owned());
            }
        }
    }
    found
}

/// The chains of messages of which each was sent at the moment when the one before arrived, and that end in a response.
fn triggers<'t>(
    responses: impl Iterator<Item = &'t TraceMessage>,
    between: &[(usize, &'t TraceMessage)],
) -> BTreeSet<usize> {
    let arrived = between
        .iter()
        .filter(|(_, message)| message.fate.is_delivery());
    let arrivals: BTreeMap<_, _> = arrived
        .map(|&(at, message)| ((message.ended, number(message.to)), (at, message)))
        .gather();
    let trigger = |message: &TraceMessage| {
        arrivals
            .get(&(Some(message.sent), number(message.from)))
            .copied()
    };
    let chain = |response| {
        std::iter::successors(trigger(response), |(_, message)| trigger(message)).take(MAX_TRIGGERS)
    };
    responses.flat_map(chain).map(|(at, _)| at).gather()
}

/// The messages that happened before the response of some step of the proof. O(messages · log).
fn causal_past(
    checked: &dyn AnyCheckedHistory,
    steps: &Steps,
    between: &[(usize, &TraceMessage)],
) -> BTreeSet<usize> {
    // Up to which time each node's events belong to that past.
    let mut horizon: BTreeMap<u32, TimeNs> = BTreeMap::new();
    for op in steps.drawn.iter().filter(|op| steps.number(**op).is_some()) {
        let operation = checked.operation(*op);
        let until = horizon.entry(operation.node).or_default();
        *until = operation.completed.unwrap_or(steps.span.1).max(*until);
    }
    let mut arrived: Vec<_> = between
        .iter()
        .filter(|(_, message)| message.fate.is_delivery())
        .collect();
    arrived.order_by_key(|(at, message)| Reverse((message.ended, *at)));
    let mut past = BTreeSet::new();
    for (at, message) in arrived {
        if message.ended <= horizon.get(&number(message.to)).copied() {
            let until = horizon.entry(number(message.from)).or_default();
            *until = message.sent.max(*until);
            past.insert(*at);
        }
    }
    past
}

/// The positions of the messages by which a later step of the proof could first know of a write.
fn ways(checked: &dyn AnyCheckedHistory, trace: &Trace, steps: &Steps) -> BTreeSet<usize> {
    let proof: Vec<_> = steps
        .drawn
        .iter()
        .filter(|op| steps.number(**op).is_some())
        .map(|op| checked.operation(*op))
        .collect();
    let mut found = BTreeSet::new();
    for (at, write) in proof.iter().enumerate().filter(|(_, step)| step.is_write) {
        let reached = Propagation::from(trace, write.node, write.invoked, |message| {
            !is_routine(message)
        });
        for later in &proof[at + 1..] {
            let by = later.completed.unwrap_or(TimeNs::MAX);
            found.extend(reached.way(trace, later.node, by));
        }
    }
    found
}
