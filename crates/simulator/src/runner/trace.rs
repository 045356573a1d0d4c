//! The trace of a run as it is saved: one JSON object per line.

use std::fmt::Write;

use serde_json::Value as Json;
use sibcheck_checkers::history::Name;

use crate::{
    nodes::{StateChange, TraceFormat},
    simulation::{Address, TraceEntry, TraceEvent},
};

/// Once the text of a trace has this length, it omits long messages. A storm of them would otherwise fill gigabytes.
const FULL_TEXT_BYTES: usize = 32 << 20;

/// The longest message that is never omitted.
const SHORT_MESSAGE_BYTES: usize = 256;

/// The last field of an event whose message is omitted. No message ends like this, since it is one JSON value.
const OMITTED_FIELD: &str = r#","is_omitted":true"#;

/// The JSON of a message as it is added to a text of this length, with the field that follows it.
fn abridged(message: String, written: usize) -> String {
    if written > FULL_TEXT_BYTES && message.len() > SHORT_MESSAGE_BYTES {
        return format!(r#""({} bytes omitted)"{OMITTED_FIELD}"#, message.len());
    }
    message
}

/// Whether a line of a trace sends a message that it omits.
pub fn sends_omitted_message(line: &str) -> bool {
    let fields = line.trim_end().strip_suffix('}');
    fields.is_some_and(|fields| fields.ends_with(OMITTED_FIELD))
        && serde_json::from_str::<Json>(line).is_ok_and(|event| event["event"] == "sent")
}

/// A trace of all messages, and of all starts and stops of nodes.
#[derive(Clone, Debug)]
pub struct Trace<M>(pub(super) Vec<TraceEntry<M>>);

impl<M: Clone> Trace<M> {
    /// Formats the trace as one JSON object per line. The names and the nodes must be those of the run.
    pub fn text(
        &self,
        (clients, names): (&[Name], &[Name]),
        nodes: &impl TraceFormat<M>,
    ) -> String {
        let name = |address: Address| {
            let name = match address {
                Address::Client(identity) => &clients[identity as usize],
                Address::Node(node) => &names[node as usize],
            };
            Json::from(name.as_str())
        };
        let mut text = String::new();
        let mut changes = nodes.state_changes().iter().peekable();
        let write_change = |text: &mut String,
                            StateChange {
                                at,
                                node,
                                part,
                                state,
                            }: &StateChange| {
            let part = Json::from(part.as_str());
            let state = Json::from(state.as_str());
            let node = name(Address::Node(*node));
            let _ = writeln!(
                text,
                r#"{{"ns":{},"event":"state","node":{node},"part":{part},"state":{state}}}"#,
                at.0
            );
        };
        for TraceEntry { at, what } in &self.0 {
            while let Some(change) = changes.next_if(|change| change.at < *at) {
                write_change(&mut text, change);
            }
            let (event, node) = match what {
                TraceEvent::Message {
                    fate,
                    number,
                    from,
                    to,
                    message,
                } => {
                    let how = fate.how();
                    let how = how.map_or(String::new(), |how| format!(r#","how":"{how}""#));
                    let number =
                        number.map_or(String::new(), |number| format!(r#","number":{number}"#));
                    let kind = nodes.message_type(message);
                    let kind = kind.map_or(String::new(), |kind| {
                        format!(r#","type":{}"#, Json::from(kind))
                    });
                    let json = abridged(nodes.message_json(message), text.len());
                    // Writing to a string cannot fail.
                    let _ = writeln!(
                        text,
                        r#"{{"ns":{},"event":"{}"{how},"from":{},"to":{}{number}{kind},"message":{json}}}"#,
                        at.0,
                        fate.name(),
                        name(*from),
                        name(*to),
                    );
                    continue;
                }
                TraceEvent::Death(node, death) => (death.name().name(), node),
                TraceEvent::Stop(node) => ("stop", node),
                TraceEvent::Restart(node) => ("restart", node),
                TraceEvent::Pause(node) => ("pause", node),
                TraceEvent::Resume(node) => ("resume", node),
                TraceEvent::Clock(node) => ("clock", node),
                TraceEvent::Leave(node) => ("leave", node),
                TraceEvent::Join(node) => ("join", node),
            };
            let node = name(Address::Node(*node));
            let _ = writeln!(text, r#"{{"ns":{},"event":"{event}","node":{node}}}"#, at.0);
        }
        changes.for_each(|change| write_change(&mut text, change));
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_long_messages_of_long_traces_are_omitted() {
        let long = Json::from("x".repeat(998)).to_string();
        assert_eq!(abridged(long.clone(), FULL_TEXT_BYTES), long);
        assert_eq!(abridged("{}".into(), usize::MAX), "{}");
        let line = |event, json| format!("{{\"event\":\"{event}\",\"message\":{json}}}\n");
        let omitted = abridged(long, usize::MAX);
        assert!(omitted.starts_with(r#""(1000 bytes omitted)""#));
        assert!(sends_omitted_message(&line("sent", omitted.as_str())));
        assert!(!sends_omitted_message(&line("delivered", omitted.as_str())));
        for own in [r#""(9 bytes omitted)""#, r#"{"a":1,"is_omitted":true}"#] {
            assert!(!sends_omitted_message(&line("sent", own)));
        }
    }
}
