//! The errors of probe clusters.

use sibcheck_clocks::Actor;
use sibcheck_process::{ExternalError, Process};

use crate::driver::failures;
use crate::driver::{FailureKind, NodeFailure};

/// Why a probe has no answer. It says nothing about what the program supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Inconclusive {
    /// It reached its limit of real time.
    #[error("a probe timed out")]
    Timeout,
    /// A node failed, and not on a request that it need not know.
    #[error("a node failed in a probe")]
    NodeFailure,
    /// Ordinary requests did not succeed.
    #[error("a probe's requests did not succeed")]
    Unavailable,
}

/// Why a probe cluster cannot continue.
#[derive(Debug)]
pub(in crate::driver) enum ProbeError {
    /// A node failed.
    Failed(NodeFailure),
    /// The nodes did not start, or failed before the first request.
    NotStarted(NodeFailure),
    /// The program's clock cannot be simulated here, with the reason as a sentence.
    Untraceable(String),
    /// The program never becomes idle, or only for such short moments that simulated time passes more slowly than
    /// real time.
    NeverIdle,
}

impl From<ExternalError> for ProbeError {
    fn from(error: ExternalError) -> Self {
        match error {
            ExternalError::System {
                action: Process::TRACE,
                source,
                remedy,
                ..
            } => Self::Untraceable(format!("{source}; {remedy}")),
            error => Self::Failed(failures::of_process(&error)),
        }
    }
}

impl ProbeError {
    /// The failure of a node that no longer reads its input. Its reading thread may have crashed on an earlier request.
    pub(super) fn input_unread(node: &Actor) -> Self {
        let remedy = "it should read every line of its stdin as it comes";
        Self::Failed(NodeFailure::new(
            FailureKind::Silence,
            node.as_str(),
            "it stopped reading its input",
            remedy,
        ))
    }
}

/// Converts an error of a cluster that has not started yet.
pub(super) fn not_started(error: ExternalError) -> ProbeError {
    match error.into() {
        ProbeError::Failed(failure) => ProbeError::NotStarted(failure),
        error => error,
    }
}
