//! The lines of a trace that tell what the simulation does not see: logs, files and packets.
//!
//! A log may have pids, paths and added prints. So traces are compared and saved without their annotations.

use serde::{Deserialize, Serialize};
pub use sibcheck_simulator::runner::sends_omitted_message;

/// How the line of an annotation begins.
const PREFIX: &str = r#"{"annotation":"#;

/// What the text of an annotation is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AnnotationKind {
    /// A line of the node's stderr.
    Log,
    /// A message in JSON that a starting node got outside the simulated network.
    Startup,
    /// What a fault did to the node's files, as a phrase that follows its name.
    Files,
    /// An IP packet that the node sent, in Base64.
    Packet,
    /// A sentence on what a limit of size has left out.
    Limit,
}

/// Something that happened at a node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Annotation {
    /// What its text is.
    #[serde(rename = "annotation")]
    pub kind: AnnotationKind,
    /// The time since the clients began. It is negative during the first start of the nodes.
    pub ns: i64,
    /// The node's name.
    pub node: String,
    /// The node that sent a message, if one did.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sender: Option<String>,
    /// Untrusted text.
    pub text: String,
}

impl Annotation {
    /// Parses a line of a trace, if it is an annotation.
    pub fn parse(line: &str) -> Option<Self> {
        line.starts_with(PREFIX)
            .then(|| serde_json::from_str(line).ok())?
    }

    /// Appends its line to a trace.
    pub fn append_to(&self, trace: &mut String) {
        trace.extend(serde_json::to_string(self));
        trace.push('\n');
    }
}

/// The annotations of one kind in a trace.
pub fn of_kind(trace: &str, kind: AnnotationKind) -> impl Iterator<Item = Annotation> {
    let prefix = format!("{PREFIX}{}", serde_json::json!(kind));
    trace
        .lines()
        .filter(move |line| line.starts_with(&prefix))
        .filter_map(Annotation::parse)
}

/// The other lines of a trace, with their line feeds.
pub fn events(trace: &str) -> impl Iterator<Item = &str> {
    trace
        .split_inclusive('\n')
        .filter(|line| !line.starts_with(PREFIX))
}
