//! Turns invalid output and errors of processes into failures of nodes.

use sibcheck_process::{ConfinementRole, ExternalError, Process};

use super::{
    FailureKind, NodeFailure, STDOUT_IS_FOR_MESSAGES, confinement, deviations::excerpt,
    framing::MalformedText,
};

/// An invalid line of a node's output.
pub(super) struct BadLine<'a> {
    pub(super) node: &'a str,
    /// The line's number in the node's output, from 1.
    pub(super) number: u64,
    /// Continues the phrase "line 7 of its output".
    pub(super) what: &'a str,
    pub(super) text: &'a str,
    pub(super) expected: &'a str,
    pub(super) remedy: &'a str,
}

/// A failure that quotes a line of the node's output, with what was expected and the remedy.
pub(super) fn line_failure(line: &BadLine<'_>) -> NodeFailure {
    let BadLine {
        node,
        number,
        what,
        text,
        expected,
        remedy,
    } = line;
    let quoted = excerpt(text);
    let message = format!(
        "node {node}: line {number} of its output {what}\n  got       {quoted}\n  expected  \
         {expected}\n  remedy    {remedy}"
    );
    NodeFailure::with_message(FailureKind::Output, message, None)
}

/// The failure of a node in a conversation that wrote something other than a message.
pub(super) fn of_malformed(node: &str, malformed: &MalformedText) -> NodeFailure {
    line_failure(&BadLine {
        node,
        number: malformed.number,
        what: &format!("is not a message: {}", malformed.why),
        text: &malformed.text,
        expected: "one JSON object on each line",
        remedy: STDOUT_IS_FOR_MESSAGES,
    })
}

/// Whether an error means that the process has ended by itself.
pub(super) const fn is_exit(error: &ExternalError) -> bool {
    matches!(
        error,
        ExternalError::Died { .. } | ExternalError::Closed { .. }
    )
}

/// If an error means that the program's clock cannot be simulated, the reason and the remedy.
pub(super) fn why_untraceable(error: &ExternalError) -> Option<String> {
    match error {
        ExternalError::System {
            action: Process::TRACE,
            source,
            remedy,
            ..
        } => Some(format!("{source}; {remedy}")),
        _ => None,
    }
}

/// The failure of a process, whose error already contains the node and the remedy.
pub(super) fn of_process(error: &ExternalError) -> NodeFailure {
    let kind = match error {
        ExternalError::Died { .. } | ExternalError::Closed { .. } => FailureKind::Death,
        ExternalError::Storm { .. } => FailureKind::Output,
        ExternalError::Interrupted { .. } => FailureKind::Interrupted,
        ExternalError::NoProgram { .. }
        | ExternalError::NotFound { .. }
        | ExternalError::NotExecutable { .. }
        | ExternalError::Folder { .. }
        | ExternalError::Spawn { .. }
        | ExternalError::Create { .. }
        | ExternalError::System { .. } => FailureKind::Start,
    };
    let log = match error {
        ExternalError::Died { stderr_file, .. } => Some(stderr_file.clone()),
        _ => None,
    };
    let failure = NodeFailure::with_message(kind, error.to_string(), log);
    match error {
        ExternalError::Died { confinement, .. } => match confinement {
            ConfinementRole::None => failure,
            ConfinementRole::Unknown => failure.with_note(confinement::UNSEEN_REFUSAL),
            ConfinementRole::Cause(refusal) => confinement::caused_by(failure, refusal),
        },
        _ if error.is_of_machine() => failure.of_machine(),
        _ => failure,
    }
}
