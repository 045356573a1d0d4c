//! Why a step of the demo cannot be done.

use sibcheck_campaign::RunError;
use sibcheck_checkers::display;
use sibcheck_clocks::Actor;
use sibcheck_simulator::{plans::PlanError, simulation::Nanos};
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
    /// The node is down already.
    #[error("{0} is down already: restart {0} brings it back")]
    Down(Actor),
    /// The node is up.
    #[error("{0} is up: kill {0} takes it down")]
    Up(Actor),
    /// The node stands still.
    #[error("{0} is paused: resume {0} continues it")]
    Paused(Actor),
    /// The node does not stand still.
    #[error("{0} is not paused: pause {0} stops it for a while")]
    Awake(Actor),
    /// The client still waits for an answer.
    #[error(
        "{} still waits for an answer: let time pass with step, or ask as another client", display::key(.0.as_str())
    )]
    Waits(Key),
    /// The node was told to leave already.
    #[error("{0} was told to leave already: join {0} brings it back")]
    Left(Actor),
    /// All other nodes were told to leave already.
    #[error("{0} is the last node: no other could take over its data")]
    Last(Actor),
    /// The node was not told to leave.
    #[error("{0} was not told to leave")]
    Member(Actor),
    /// The node is down, so it cannot be told anything.
    #[error("{0} is down and hears nothing: restart {0} brings it back")]
    Deaf(Actor),
    /// There is no partition.
    #[error("nothing is partitioned: a node that was killed comes back by restart")]
    Whole,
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
