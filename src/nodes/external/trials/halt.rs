//! Why a probe cluster cannot go on.

use crate::nodes::{
    external::NodeFailure,
    process::{ExternalError, Process},
};

/// Why a cluster cannot go on.
#[derive(Debug)]
pub(in crate::nodes::external) enum Halt {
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
            error => Self::Failed(NodeFailure::process(&error)),
        }
    }
}
