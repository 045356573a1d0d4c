//! Keeps a node from being accused of what its confinement, or the state of another run, has caused.

use std::path::Path;

use serde_json::{Map, Value as Json};
use sibcheck_base::outside;
use sibcheck_campaign::{Blame, RunError};
use sibcheck_process::{Process, Refusal, StdoutLine};
use sibcheck_simulator::protocol::ErrorCode;

use super::{FailureKind, NodeFailure, Program, deviations::excerpt, parse};

/// The note for a death that a refusal may have caused unseen.
pub(super) const UNSEEN_REFUSAL: &str =
    "if it had to write outside its own folder, allow that with --writable PATH";

/// Adds to a failure the refusal that has caused it.
pub(super) fn caused_by(failure: NodeFailure, refusal: &Refusal) -> NodeFailure {
    failure
        .with_note(&refusal.to_string())
        .blaming(Blame::Refusal)
}

/// The failure of a node that has responded with an error directly after a refusal. Any other output tolerates the refusal.
pub(super) fn check_output(process: &mut Process, lines: &[StdoutLine]) -> Option<NodeFailure> {
    if lines.is_empty() || !process.has_pending_refusal() {
        return None;
    }
    let error = lines.iter().find(|line| {
        let messages = parse::objects(&line.bytes).unwrap_or_default();
        messages.iter().any(reports_failure)
    });
    if let Some(error) = error
        && let Some(refusal) = process.blame_refusal()
    {
        let error = excerpt(&String::from_utf8_lossy(&error.bytes));
        let message = format!("node {} responded with an error: {error}", process.name());
        let failure = NodeFailure::with_message(FailureKind::Output, message, None);
        return Some(caused_by(failure, &refusal));
    }
    process.tolerate_refusals();
    None
}

/// The failure of a node that has logged a refusal instead of responding, as when the thread of a request has died.
pub(super) fn check_silence(process: &Process) -> Option<NodeFailure> {
    if !process.has_pending_refusal() || !process.has_logged_denial() {
        return None;
    }
    let refusal = process.blame_refusal()?;
    let log = process.stderr_excerpt();
    let message = format!("node {} did not respond{log}", process.name());
    let failure = NodeFailure::with_message(FailureKind::Silence, message, None);
    Some(caused_by(failure, &refusal))
}

/// Whether a message is an error, other than those with which a healthy store turns a request down.
fn reports_failure(message: &Map<String, Json>) -> bool {
    let body = message.get("body").and_then(Json::as_object);
    let body = body.unwrap_or(message);
    let is_ordinary = matches!(
        ErrorCode::of(body),
        Some(
            ErrorCode::NotSupported
                | ErrorCode::KeyDoesNotExist
                | ErrorCode::KeyAlreadyExists
                | ErrorCode::PreconditionFailed
                | ErrorCode::TxnConflict
        )
    );
    body.get("type").is_some_and(|kind| kind == "error") && !is_ordinary
}

/// Says why a failure is no finding, if nodes keep state in this file.
fn state_note(file: &Path) -> String {
    format!(
        "this is no finding, since nodes keep state in {}, which outlives a run\n\
         give the program a relative path that does not exist in your directory, and each node has its own file",
        outside::path(file)
    )
}

impl Program {
    /// Takes the blame for a failure off the node, if nodes keep state outside their folders.
    pub(crate) fn unless_state_is_outside(&self, failure: NodeFailure) -> NodeFailure {
        match self.confinement.outside_state() {
            Some(file) if failure.blame() == Blame::Node => failure
                .with_note(&state_note(&file))
                .blaming(Blame::OutsideState),
            _ => failure,
        }
    }

    /// The error for a run that has failed as `describe` says, if nodes keep state outside their folders.
    pub(crate) fn outside_state_error(
        &self,
        describe: impl FnOnce() -> String,
    ) -> Option<RunError> {
        let note = state_note(&self.confinement.outside_state()?);
        let failure = describe();
        Some(RunError::OutsideState(format!(
            "a run failed: {}\n{note}",
            failure.trim_end()
        )))
    }
}
