//! Turns the events of a trace into rows.

use serde::Deserialize;
use serde_json::{Value as Json, value::RawValue};
use sibcheck_base::readable::shortened;
use sibcheck_checkers::history::Name;
use sibcheck_simulator::trace::{
    Annotation, AnnotationKind, Fate, MessageEvent, NodeChange, TraceEvent,
};

use super::{Category, FROM, TO, TimelineRow};
use crate::picture::is_handshake;

/// How many characters of a message are repeated at its arrival.
const REPEATED_LENGTH: usize = 500;

/// What surrounds the body of a program's message. A socket's has neither `src` nor `dest`.
#[derive(Default, Deserialize)]
struct Envelope<'t> {
    src: Option<String>,
    dest: Option<String>,
    #[serde(borrow)]
    body: Option<&'t RawValue>,
}

/// The fields of a body that tell what kind of message it is.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Label {
    #[serde(rename = "type")]
    kind: Json,
    port: Json,
}

/// The row of an event, if it has one.
pub(super) fn row(event: &TraceEvent, nodes: &[Name]) -> Option<TimelineRow> {
    let row = |ns: u64, category, node: &Name, event, text| {
        Some(TimelineRow::new(
            ns.cast_signed(),
            category,
            node.as_str(),
            event,
            text,
        ))
    };
    match event {
        TraceEvent::Message(message) => Some(message_row(message, nodes)),
        // The history has its size.
        TraceEvent::Node {
            event: NodeChange::Clock,
            ..
        } => None,
        TraceEvent::Node { ns, event, node } => {
            row(*ns, Category::Fault, node, (*event).into(), String::new())
        }
        TraceEvent::State(change) => {
            let text = format!("{}: {}", change.part, change.state);
            row(change.ns, Category::Log, &change.node, "state", text)
        }
        TraceEvent::Annotation(annotation) => annotation_row(annotation.clone()),
    }
}

fn annotation_row(
    Annotation {
        kind,
        ns,
        node,
        sender,
        text,
    }: Annotation,
) -> Option<TimelineRow> {
    let (event, (category, text)) = match kind {
        AnnotationKind::Log => ("log", (Category::Log, text)),
        AnnotationKind::Files | AnnotationKind::CrashPoint => ("files", (Category::Fault, text)),
        AnnotationKind::Limit => ("limit", (Category::Fault, text)),
        AnnotationKind::Startup => (
            "startup",
            content(&text, &serde_json::from_str(&text).unwrap_or_default(), ""),
        ),
        AnnotationKind::Packet => return None,
    };
    Some(TimelineRow {
        peer: sender.map(|sender| (FROM, sender)),
        ..TimelineRow::new(ns, category, &node, event, text)
    })
}

fn message_row(line: &MessageEvent, nodes: &[Name]) -> TimelineRow {
    let message = line.message.get();
    let envelope = serde_json::from_str(message).unwrap_or_default();
    let (category, content) = content(message, &envelope, line.kind.unwrap_or_default());
    let is_client = |name: &Name| !nodes.contains(name);
    let event = match line.fate {
        Fate::Sent if is_client(&line.from) => "request",
        Fate::Sent if is_client(&line.to) => "response",
        Fate::Sent => "sent",
        Fate::Late => "late",
        Fate::Again => "duplicate",
        Fate::Delivered => "received",
        Fate::Lost => "lost",
        Fate::Cut => "cut off",
        Fate::AtDeadNode => "node down",
    };
    let category = if is_client(&line.from) || is_client(&line.to) {
        Category::Client
    } else if line.fate == Fate::Sent || line.fate.is_delivery() {
        category
    } else {
        Category::Message
    };
    // A service has no address of its own.
    let end = |address: &Name, named: Option<String>| match named {
        Some(name) if line.from == line.to => name,
        _ => address.as_str().to_owned(),
    };
    let from = end(&line.from, envelope.src);
    let to = end(&line.to, envelope.dest);
    let (place, peer, text) = match line.number {
        None => (from, (TO, to), content),
        Some(number) if line.fate == Fate::Sent => (from, (TO, to), format!("#{number} {content}")),
        Some(number) => (
            to,
            (FROM, from),
            format!("#{number} {}", shortened(&content, REPEATED_LENGTH)),
        ),
    };
    TimelineRow {
        peer: Some(peer),
        ..TimelineRow::new(line.ns.cast_signed(), category, &place, event, text)
    }
}

/// The type and the body of a message, or the connection and the payload of a socket's.
fn content(message: &str, envelope: &Envelope<'_>, kind: &str) -> (Category, String) {
    let text = envelope.body.map_or(message, RawValue::get);
    let label: Label = if text.starts_with('{') {
        serde_json::from_str(text).unwrap_or_default()
    } else {
        Label::default()
    };
    let kind = label.kind.as_str().unwrap_or(kind);
    if envelope.src.is_some() || envelope.dest.is_some() || label.port.is_null() {
        return (
            Category::Message,
            format!("{kind} {text}").trim_start().to_owned(),
        );
    }
    let body: Json = serde_json::from_str(text).unwrap_or_default();
    let socket = body
        .get("connection")
        .map_or_else(|| "udp".to_owned(), |number| format!("tcp {number}"));
    let category = if is_handshake(&body) {
        Category::Handshake
    } else {
        Category::Message
    };
    (
        category,
        format!(
            "[{socket} :{}] {}",
            body["port"],
            with_counted_zeros(body["text"].as_str().unwrap_or(kind))
        ),
    )
}

/// A payload in which each long run of zero bytes is written as one, with their number: `\x00{512}`.
fn with_counted_zeros(mut payload: &str) -> String {
    const ZERO: &str = "\\x00";
    const MIN_RUN: usize = 3;
    let mut text = String::new();
    while let Some(start) = payload.find(ZERO) {
        let rest = payload[start..].trim_start_matches(ZERO);
        let end = payload.len() - rest.len();
        match (end - start) / ZERO.len() {
            zeros @ MIN_RUN.. => text.extend([&payload[..start], &format!("{ZERO}{{{zeros}}}")]),
            _ => text.push_str(&payload[..end]),
        }
        payload = rest;
    }
    text + payload
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_runs_of_zero_bytes_are_counted() {
        let payload = format!(r"\x00\x00a{}b\x00", r"\x00".repeat(512));
        assert_eq!(with_counted_zeros(&payload), r"\x00\x00a\x00{512}b\x00");
    }
}
