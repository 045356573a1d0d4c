//! How far something got through the nodes, and by which messages.

use std::collections::BTreeMap;

use serde_json::Value as Json;
use sibcheck_base::sorting::Order;
use sibcheck_checkers::{
    AnyCheckedHistory, collections, display,
    history::{Name, OpId, Party, TimeNs},
};

use super::{Fate, Trace, TraceMessage};

/// The nodes that could know of something, each with when it first could, and by which message.
pub(super) struct Propagation(BTreeMap<u32, (TimeNs, Option<usize>)>);

impl Propagation {
    /// What started at a node at this time, and spread by messages that may carry it. O(messages · log).
    pub(super) fn from(
        trace: &Trace,
        node: u32,
        at: TimeNs,
        carries: impl Fn(&TraceMessage) -> bool,
    ) -> Self {
        let arrived = |(at, message): (usize, &TraceMessage)| {
            let arrives = message.fate.is_delivery() && message.is_between_nodes();
            arrives.then_some((message.ended?, at))
        };
        let messages = trace.messages.iter().enumerate();
        let mut arrivals: Vec<(TimeNs, usize)> = messages.filter_map(arrived).collect();
        arrivals.order();
        let mut reached = BTreeMap::from([(node, (at, None))]);
        for (ended, at) in arrivals {
            let message = &trace.messages[at];
            if let (Party::Node(from), Party::Node(to)) = (message.from, message.to)
                && reached
                    .get(&from)
                    .is_some_and(|(knew, _)| *knew <= message.sent)
                && !reached.contains_key(&to)
                && carries(message)
            {
                reached.insert(to, (ended, Some(at)));
            }
        }
        Self(reached)
    }

    /// The messages that led to a node, if it was reached by this time; the last one first.
    pub(super) fn way(&self, trace: &Trace, node: u32, by: TimeNs) -> Vec<usize> {
        let mut way = Vec::new();
        let mut at = self.0.get(&node).filter(|(at, _)| *at <= by);
        while let Some((_, Some(message))) = at {
            way.push(*message);
            at = match trace.messages[*message].from {
                Party::Node(node) => self.0.get(&node),
                Party::Client(_) => None,
            };
        }
        way
    }
}

/// How a value that was sent to one node got to the others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Way {
    /// The value.
    pub value: String,
    /// The node that got it from a client.
    pub first: String,
    /// When it was sent there.
    pub at: TimeNs,
    /// The messages by which others first got it, in the order of their arrival.
    pub hops: Vec<Hop>,
    /// The nodes that never got it, each with what became of the messages that should have brought it.
    pub missed: Vec<(String, Vec<Fate>)>,
}

/// A message by which a node first got a value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hop {
    /// The sender.
    pub from: String,
    /// The receiver.
    pub to: String,
    /// When it arrived.
    pub at: TimeNs,
}

impl Way {
    /// The way of the value that a violation is about, of a set or a broadcast. `None` for other objects, and if
    /// nodes exchanged no message that shows the value.
    pub fn of(checked: &dyn AnyCheckedHistory, violation: usize, trace: &Trace) -> Option<Self> {
        let history = &checked.of::<collections::Action>()?.history;
        if !history.tables.model.is_set() {
            return None;
        }
        let violations = checked.violations();
        let evidence = violations.get(violation)?.evidence;
        let is_write = |op: &&OpId| checked.operation(**op).is_write;
        let write = *evidence.iter().find(is_write)?;
        let operation = checked.operation(write);
        let value = history.operations[write.at()].action.request.to_json();
        let carries = |message: &TraceMessage| has(&message.content, &value);
        let shows = |message: &TraceMessage| message.is_between_nodes() && carries(message);
        if !trace.messages.iter().any(shows) {
            return None;
        }
        let reached = Propagation::from(trace, operation.node, operation.invoked, carries);
        let name = |node: u32| {
            let name = checked.metadata().nodes.get(node as usize);
            name.map_or("?", Name::as_str).to_owned()
        };
        let mut hops: Vec<(TimeNs, u32, u32)> = Vec::new();
        for (to, (at, message)) in &reached.0 {
            if let Some(message) = message
                && let Party::Node(from) = trace.messages[*message].from
            {
                hops.push((*at, from, *to));
            }
        }
        hops.order();
        let missed = (0..).take(checked.metadata().nodes.len());
        let missed = missed.filter(|node| !reached.0.contains_key(node));
        let fates = |node: u32| {
            let to = trace.messages.iter().filter(|message| {
                message.to == Party::Node(node) && shows(message) && !message.fate.is_delivery()
            });
            (name(node), to.map(|message| message.fate).collect())
        };
        Some(Self {
            value: display::value(&value),
            first: name(operation.node),
            at: operation.invoked,
            missed: missed.map(fates).collect(),
            hops: hops
                .into_iter()
                .map(|(at, from, to)| Hop {
                    from: name(from),
                    to: name(to),
                    at,
                })
                .collect(),
        })
    }
}

/// Whether a value is part of a message, apart from the numbers by which responses are matched.
fn has(message: &Json, value: &Json) -> bool {
    message == value
        || match message {
            Json::Array(items) => items.iter().any(|item| has(item, value)),
            Json::Object(fields) => fields.iter().any(|(name, field)| {
                let is_number = name == "msg_id" || name == "in_reply_to";
                !is_number && has(field, value)
            }),
            _ => false,
        }
}
