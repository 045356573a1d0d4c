//! Turns what the simulation has recorded into a trace. Most runs pass, and never pay for that.

use serde_json::value::{RawValue, to_raw_value};
use sibcheck_base::interrupt::until_ending;
use sibcheck_checkers::history::Name;

use crate::{
    nodes::{StateChange, TraceFormat},
    simulation::{Address, RecordedEvent, TraceEntry},
    trace::{Annotation, AnnotationKind, MessageEvent, StateEvent, TraceEvent},
};

/// Once the messages of a trace have this length, it omits long ones. A storm of them would otherwise fill gigabytes.
const FULL_TEXT_BYTES: usize = 32 << 20;

/// The longest message that is never omitted.
const SHORT_MESSAGE_BYTES: usize = 256;

/// What a report says where a trace has a gap.
const GAP: &str = "the trace omits messages between nodes during long waits";

/// The messages of a run, and all starts and stops of its nodes.
#[derive(Clone, Debug)]
pub struct Recording<M>(pub(super) Vec<TraceEntry<M>>);

impl<M: Clone> Recording<M> {
    /// The trace. The names and the nodes must be those of the run.
    pub fn trace(
        &self,
        clients: &[Name],
        names: &[Name],
        nodes: &impl TraceFormat<M>,
    ) -> Vec<TraceEvent> {
        let name = |address: Address| match address {
            Address::Client(identity) => clients[identity as usize].clone(),
            Address::Node(node) => names[node as usize].clone(),
        };
        let state_event = |change: &StateChange| {
            TraceEvent::State(StateEvent {
                ns: change.at.0,
                event: "state",
                node: name(Address::Node(change.node)),
                part: change.part.clone(),
                state: change.state.clone(),
            })
        };
        let mut trace = Vec::new();
        let mut written = 0;
        let mut changes = nodes.state_changes().iter().peekable();
        for TraceEntry { at, what } in until_ending(&self.0) {
            while let Some(change) = changes.next_if(|change| change.at < *at) {
                trace.push(state_event(change));
            }
            trace.push(match *what {
                RecordedEvent::Node(node, event) => TraceEvent::Node {
                    ns: at.0,
                    event,
                    node: name(Address::Node(node)),
                },
                RecordedEvent::Gap(node) => TraceEvent::Annotation(Annotation {
                    kind: AnnotationKind::Limit,
                    ns: at.0.cast_signed(),
                    node: name(Address::Node(node)).to_string(),
                    sender: None,
                    text: GAP.to_owned(),
                }),
                RecordedEvent::Message {
                    fate,
                    number,
                    from,
                    to,
                    ref message,
                } => {
                    let (json, is_omitted) = abridged(&nodes.message_text(message), written);
                    written += json.get().len();
                    TraceEvent::Message(MessageEvent {
                        ns: at.0,
                        fate,
                        from: name(from),
                        to: name(to),
                        number,
                        kind: nodes.message_type(message),
                        message: json,
                        is_omitted,
                    })
                }
            });
        }
        trace.extend(changes.map(state_event));
        trace
    }
}

/// The JSON of a message that follows so many bytes of messages, and whether its text is omitted.
fn abridged(text: &str, written: usize) -> (Box<RawValue>, bool) {
    let is_omitted = written > FULL_TEXT_BYTES && text.len() > SHORT_MESSAGE_BYTES;
    let json = if is_omitted {
        to_raw_value(&format!("({} bytes omitted)", text.len()))
    } else {
        serde_json::from_str(text).or_else(|_| to_raw_value(text))
    };
    (json.unwrap_or_default(), is_omitted)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_long_messages_of_long_traces_are_omitted() {
        let long = format!("[{}1]", " ".repeat(997));
        for (text, written, expected) in [
            (long.as_str(), FULL_TEXT_BYTES, (long.as_str(), false)),
            (&long, usize::MAX, (r#""(1000 bytes omitted)""#, true)),
            ("{}", usize::MAX, ("{}", false)),
            ("Peer(\"a\")", 0, (r#""Peer(\"a\")""#, false)),
        ] {
            let (json, is_omitted) = abridged(text, written);
            assert_eq!((json.get(), is_omitted), expected);
        }
    }
}
