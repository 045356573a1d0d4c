//! Which messages are drawn: those of the steps, those that a fault hit, and those by which one step could know of
//! another.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;
use sibcheck_checkers::{
    AnyJudged,
    history::{Party, TimeNs},
    sorting::Order,
};

use super::{
    Scope,
    steps::Steps,
    trace::{Fate, Message, Trace},
    ways::Reached,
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
const LONGEST: usize = 400;

impl Arrow {
    pub(super) fn of(message: &Message, place: &impl Fn(Party) -> Option<usize>) -> Option<Self> {
        let content = match &message.content {
            Json::Null => String::new(),
            Json::String(text) => text.clone(),
            other => other.to_string(),
        };
        let cut = content.char_indices().nth(LONGEST);
        let content = cut.map_or(content.clone(), |(end, _)| format!("{}…", &content[..end]));
        Some(Self {
            from: place(message.from)?,
            to: place(message.to)?,
            sent: message.sent,
            ended: message.ended,
            fate: message.fate,
            content,
        })
    }
}

/// The messages to draw, and how many others nodes sent to each other meanwhile.
pub(super) fn of<'t>(
    judged: &dyn AnyJudged,
    trace: &'t Trace,
    steps: &Steps,
    scope: Scope,
) -> (Vec<&'t Message>, usize) {
    let (begin, end) = steps.span;
    let under_way =
        |message: &Message| message.sent <= end && message.ended.unwrap_or(message.sent) >= begin;
    let all = trace.messages.iter().enumerate();
    let all: Vec<(usize, &Message)> = all.filter(|(_, message)| under_way(message)).collect();
    let mut shown: BTreeSet<usize> = all
        .iter()
        .filter(|(_, message)| is_of_a_step(judged, steps, message))
        .map(|(at, _)| *at)
        .collect();
    let between = all.iter().filter(|(_, message)| message.is_between_nodes());
    let between: Vec<(usize, &Message)> = between.copied().collect();
    let ways = ways(judged, trace, steps);
    let mut alike: BTreeMap<(usize, usize, Fate), usize> = BTreeMap::new();
    // The more a message tells, the earlier it is chosen.
    let mut ranked: Vec<(usize, usize)> = between
        .iter()
        .map(|(at, message)| {
            let rank = match message.fate {
                _ if ways.contains(at) => 0,
                Fate::Delivered | Fate::UnderWay => 3,
                fate => {
                    let (from, to) = (number(message.from), number(message.to));
                    let link = (from.min(to), from.max(to), fate);
                    let same = alike.entry(link).or_default();
                    *same += 1;
                    if *same == 1 { 1 } else { 2 }
                }
            };
            (rank, *at)
        })
        .collect();
    ranked.order();
    let most = scope.messages();
    // A few that arrived belong to the picture; of many, only those by which something was learnt.
    let many = scope == Scope::Proof && ranked.len() > most / 2;
    let chosen = ranked.iter().filter(|(rank, _)| !many || *rank < 2);
    shown.extend(chosen.take(most).map(|(_, at)| *at));
    let left_out = between.iter().filter(|(at, _)| !shown.contains(at)).count();
    let shown = shown.into_iter().map(|at| &trace.messages[at]);
    (shown.collect(), left_out)
}

const fn number(party: Party) -> usize {
    match party {
        Party::Client(number) | Party::Node(number) => number as usize,
    }
}

/// Whether it is the request or the answer of an operation that is drawn.
fn is_of_a_step(judged: &dyn AnyJudged, steps: &Steps, message: &Message) -> bool {
    let ((Party::Client(client), Party::Node(node)) | (Party::Node(node), Party::Client(client))) =
        (message.from, message.to)
    else {
        return false;
    };
    let at = match message.from {
        Party::Client(_) => message.sent,
        Party::Node(_) => message.ended.unwrap_or(message.sent),
    };
    let is_request = matches!(message.from, Party::Client(_));
    steps.shown.iter().any(|op| {
        let operation = judged.operation(*op);
        let (begun, ended) = (
            operation.invoked,
            operation.completed.unwrap_or(TimeNs::MAX),
        );
        // A client may send its next request at the moment of an answer.
        let within = if is_request {
            at == begun || begun < at && at < ended
        } else {
            at == ended || begun < at && at < ended
        };
        (operation.client, operation.node) == (client, node) && within
    })
}

/// The positions of the messages by which a later step of the proof could first know of a write.
fn ways(judged: &dyn AnyJudged, trace: &Trace, steps: &Steps) -> BTreeSet<usize> {
    let proof: Vec<_> = steps
        .shown
        .iter()
        .filter(|op| steps.number(**op).is_some())
        .map(|op| judged.operation(*op))
        .collect();
    let mut found = BTreeSet::new();
    for (at, write) in proof.iter().enumerate().filter(|(_, step)| step.is_write) {
        let reached = Reached::from(trace, write.node, write.invoked, |_| true);
        for later in &proof[at + 1..] {
            let by = later.completed.unwrap_or(TimeNs::MAX);
            found.extend(reached.way(trace, later.node, by));
        }
    }
    found
}
