//! Why a step of the demo cannot be done.

use sibcheck_campaign::RunError;
use sibcheck_checkers::display;
use sibcheck_simulator::{plans::PlanError, scenario::StepError, simulation::Nanos};
use sibcheck_stores::{Key, Store};

/// The longest virtual time of a demo, since each step runs everything again.
pub(super) const MAX_VIRTUAL_TIME: Nanos = Nanos::from_millis(600_000);

/// Why a step cannot be done. A refused step changes nothing.
#[derive(Debug, thiserror::Error)]
pub enum Refusal {
    /// The store is of another kind.
    #[error(
        "the store {0} has neither a ring nor a leader to demonstrate: give dynamo, dynamo:3-1-1, raft, or a planted bug of one"
    )]
    Store(Store),
    /// The step makes no sense after the earlier ones.
    #[error("{0}")]
    Step(#[from] StepError),
    /// The client still waits for an answer.
    #[error(
        "{} still waits for an answer: let time pass with step, or ask as another client", display::key(.0.as_str())
    )]
    Waits(Key),
    /// The demo has reached its longest virtual time.
    #[error("a demo is limited to {} s of virtual time, since each step replays it from the start: save it, and begin again", MAX_VIRTUAL_TIME.0 / 1_000_000_000)]
    TooLong,
    /// The plan could not be run.
    #[error("{0}")]
    Plan(#[from] PlanError),
    /// The scripted play needs at least two owners of a key.
    #[error(
        "the scripted demo needs two owners of a key, and here each key has one: use --nodes 2 or more and a store such as dynamo:2-1-1, or --interactive"
    )]
    Alone,
    /// The scripted play needs nodes that can go on without one.
    #[error(
        "the scripted demo needs a majority that survives the loss of one node: use --nodes 3 or more, or --interactive"
    )]
    NoMajority,
    /// There was no request yet.
    #[error("no requests have been sent yet: read or write something first")]
    Nothing,
    /// The history could not be checked.
    #[error("{0}")]
    Run(#[from] RunError),
}
