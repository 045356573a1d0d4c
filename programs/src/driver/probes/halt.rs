//! Why a probe cluster cannot go on.

use sibcheck_clocks::Actor;
use sibcheck_process::{ExternalError, Process};

use crate::driver::failures;
use crate::driver::{FailureKind, NodeFailure};

/// Why a cluster cannot go on.
#[derive(Debug)]
pub(in crate::driver) enum Halt {
    /// A node failed.
    Failed(NodeFailure),
    /// The nodes did not start, or failed before anything was asked.
    NotStarted(NodeFailure),
    /// The program's clock cannot be simulated here, with the reason as a sentence.
    Unfit(String),
    /// The program never becomes idle, or only for such short moments that simulated time passes more slowly than
    /// real time.
    Restless,
}

impl From<ExternalError> for Halt {
    fn from(error: ExternalError) -> Self {
        match error {
            ExternalError::System {
                action: Process::TRACE,
                source,
                remedy,
                ..
            } => Self::Unfit(format!("{source}; {remedy}")),
            error => Self::Failed(failures::of_process(&error)),
        }
    }
}

impl Halt {
    /// The failure of a node that no longer reads its input. Its reading thread may have died of an earlier request.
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

/// The same error for a cluster that has not started yet.
pub(super) fn not_started(error: ExternalError) -> Halt {
    match error.into() {
        Halt::Failed(failure) => Halt::NotStarted(failure),
        halt => halt,
    }
}
