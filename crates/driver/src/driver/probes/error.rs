//! The errors of probe clusters.

use crate::driver::NodeFailure;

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
