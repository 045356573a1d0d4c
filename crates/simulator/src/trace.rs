//! The trace of a run: what happened to its messages and nodes, in order.
//!
//! Reports read the events. They become text, one JSON object per line, only when they are saved or printed.

use serde::{Serialize, Serializer, ser::SerializeMap};
use serde_json::value::RawValue;
use sibcheck_checkers::history::Name;

pub use crate::simulation::{Fate, NodeChange};

/// An event of a run. Times are nanoseconds since the clients began.
#[derive(Clone, Debug, Serialize)]
#[serde(untagged)]
pub enum TraceEvent {
    /// A message was sent, lost or delivered.
    Message(MessageEvent),
    /// A fault of a node began or ended.
    Node {
        /// The time.
        ns: u64,
        /// What happened to the node.
        event: NodeChange,
        /// The node.
        node: Name,
    },
    /// A part of an in-process node changed.
    State(StateEvent),
    /// Something that the simulation does not see. It may have pids, paths and added prints, so it has no line.
    #[serde(skip)]
    Annotation(Annotation),
}

/// A stage in the life of a message.
#[derive(Clone, Debug, Serialize)]
pub struct MessageEvent {
    /// The time.
    pub ns: u64,
    /// The stage.
    #[serde(flatten)]
    pub fate: Fate,
    /// The sender.
    pub from: Name,
    /// The intended receiver.
    pub to: Name,
    /// Its number on its link, from 1, which a duplicate has too. `None` if it was lost at sending.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub number: Option<u32>,
    /// Its type, unless its JSON has one.
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    pub kind: Option<&'static str>,
    /// The message as it was written.
    pub message: Box<RawValue>,
    /// Whether `message` only tells the length of the message, since the trace is full.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_omitted: bool,
}

/// The fields `event` and `how`.
impl Serialize for Fate {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut fields = serializer.serialize_map(None)?;
        fields.serialize_entry("event", self.name())?;
        if let Some(how) = self.how() {
            fields.serialize_entry("how", how)?;
        }
        fields.end()
    }
}

/// A new state of one part of a node: a key, a role or a log.
#[derive(Clone, Debug, Serialize)]
pub struct StateEvent {
    /// The time.
    pub ns: u64,
    /// The name of the event in files.
    pub(crate) event: &'static str,
    /// The node.
    pub node: Name,
    /// The name of the part.
    pub part: String,
    /// Its new state.
    pub state: String,
}

/// What the text of an annotation is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AnnotationKind {
    /// A line of the node's stderr.
    Log,
    /// A message in JSON that a starting node got outside the simulated network.
    Startup,
    /// What a fault did to the node's files, as a phrase that follows its name.
    Files,
    /// The file operation at which the node crashed, as such a phrase.
    CrashPoint,
    /// An IP packet that the node sent, in Base64.
    Packet,
    /// A sentence on what a limit of size has left out.
    Limit,
}

/// Something that happened at a node outside the simulation: to its log, its files or its sockets.
#[derive(Clone, Debug)]
pub struct Annotation {
    /// What its text is.
    pub kind: AnnotationKind,
    /// The time. It is negative during the first start of the nodes.
    pub ns: i64,
    /// The node's name.
    pub node: String,
    /// The node that sent a message, if one did.
    pub sender: Option<String>,
    /// Untrusted text.
    pub text: String,
}

impl TraceEvent {
    /// The event as one line of JSON, without a line feed. An annotation has none.
    pub fn line(&self) -> Option<String> {
        serde_json::to_string(self).ok()
    }
}

/// A trace as it is saved, and as two traces are compared.
pub fn text(trace: &[TraceEvent]) -> String {
    let lines = sibcheck_base::interrupt::until_ending(trace).filter_map(TraceEvent::line);
    lines.map(|line| line + "\n").collect()
}

/// The events of messages.
pub fn messages(trace: &[TraceEvent]) -> impl Iterator<Item = &MessageEvent> {
    trace.iter().filter_map(|event| match event {
        TraceEvent::Message(message) => Some(message),
        _ => None,
    })
}

/// The annotations of one kind.
pub fn annotations(
    trace: &[TraceEvent],
    kind: AnnotationKind,
) -> impl Iterator<Item = &Annotation> {
    trace.iter().filter_map(move |event| match event {
        TraceEvent::Annotation(annotation) if annotation.kind == kind => Some(annotation),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_saved_trace_has_a_line_for_each_event_and_none_for_annotations() {
        let trace = [
            TraceEvent::Message(MessageEvent {
                ns: 5,
                fate: Fate::Cut,
                from: "n1".into(),
                to: "n2".into(),
                number: Some(3),
                kind: None,
                message: RawValue::from_string(r#"{"b": 1.50, "a": 2}"#.to_owned()).unwrap(),
                is_omitted: false,
            }),
            TraceEvent::Annotation(Annotation {
                kind: AnnotationKind::Log,
                ns: 5,
                node: "n1".to_owned(),
                sender: None,
                text: "pid 77".to_owned(),
            }),
            TraceEvent::Node {
                ns: 6,
                event: NodeChange::Restart,
                node: "n1".into(),
            },
        ];
        let expected = concat!(
            r#"{"ns":5,"event":"lost","how":"cut","from":"n1","to":"n2","number":3,"message":{"b": 1.50, "a": 2}}"#,
            "\n",
            r#"{"ns":6,"event":"restart","node":"n1"}"#,
            "\n"
        );
        assert_eq!(text(&trace), expected);
    }
}
