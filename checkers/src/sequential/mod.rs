//! Linearizability for any sequential model.
//!
//! ```
//! # use sibcheck_checkers;
//! use sibcheck_checkers::{Outcome, sequential::{Budget, Model, Recording, Step}};
//!
//! /// A counter that returns its new value.
//! struct Counter;
//!
//! impl Model for Counter {
//!     type State = u32;
//!     type Request = u32;
//!     type Response = u32;
//!
//!     fn initial(&mut self) -> u32 {
//!         0
//!     }
//!     fn step(&mut self, state: &u32, amount: &u32, response: Option<&u32>) -> Step<u32> {
//!         match response {
//!             Some(sum) if *sum != state + amount => Step::refuse("the sum is wrong"),
//!             _ => Step::Next(state + amount),
//!         }
//!     }
//! }
//!
//! let mut recording = Recording::default();
//! recording.timed_out("c1", 0, 5);
//! recording.completed("c2", 10..20, 1, 6);
//! recording.completed("c2", 30..40, 1, 2);
//! let checked = recording.check(&mut Counter, Budget::default())?;
//! assert_eq!(checked.verdict.outcome, Outcome::Violated);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod check;
mod object;

use std::{borrow::Cow, fmt::Debug, hash::Hash, ops::Range};

use serde::de::DeserializeOwned;

pub use crate::linearize::Budget;
pub use check::check_calls;
pub use object::{DeadEnd, Figures};

use crate::{
    CheckedHistory,
    ending::Ending,
    history::{self, Actions, Clock, Header, Operation, Status, TimeNs},
    interned::NameTable,
};

/// What an object does if it gets one request at a time.
#[allow(unused_variables, reason = "the names document the parameters")]
pub trait Model {
    /// What it holds.
    type State: Clone + Debug + Eq + Hash;
    /// What a client sends. Equal operations are searched as one, so leave out what does not matter.
    type Request: Eq + Hash;
    /// What a client receives.
    type Response: Eq + Hash;

    /// If a step is slow, its cost in the steps of a [`Budget`]. Such steps are memoized.
    const STEP_COST: Option<u64> = None;

    /// The state of each partition before the first operation.
    fn initial(&mut self) -> Self::State;

    /// The effect of a request, which must depend only on the arguments. A request that timed out has no response; the
    /// search decides whether and when it took effect. Failed requests never get here.
    fn step(
        &mut self,
        state: &Self::State,
        request: &Self::Request,
        response: Option<&Self::Response>,
    ) -> Step<Self::State>;

    /// The independent object that a request is for, if there are several.
    fn partition(&mut self, request: &Self::Request) -> Option<String> {
        None
    }

    /// A state as reports show it.
    fn describe(&mut self, state: &Self::State) -> String {
        format!("{state:?}")
    }

    /// Whether an operation leaves every state as it is, if that is known. It speeds up the proof of a violation.
    fn is_read_only(
        &self,
        request: &Self::Request,
        response: Option<&Self::Response>,
    ) -> Option<bool> {
        None
    }

    /// Whether some state would refuse a completed operation. A history without any has tested nothing.
    fn is_observation(&self, request: &Self::Request, response: &Self::Response) -> bool {
        true
    }

    /// Whether an operation is impossible in this state and in all that can follow it.
    fn is_too_late(
        &self,
        state: &Self::State,
        request: &Self::Request,
        response: Option<&Self::Response>,
    ) -> bool {
        false
    }

    /// Something that a request lacks in this state, and that only a request which supplies it can bring about.
    fn lacks(&self, state: &Self::State, request: &Self::Request) -> Option<u64> {
        None
    }

    /// Whether a request may bring about what another lacks.
    fn supplies(&self, request: &Self::Request, need: u64) -> bool {
        true
    }

    /// The time by which a request without a response must have taken effect, if a later response shows that it has.
    fn deadline(&self, request: &Self::Request) -> Option<TimeNs> {
        None
    }

    /// A fuller reason for a refusal, which would be too slow to give in every step.
    fn refusal(&self, state: &Self::State, request: &Self::Request) -> Option<String> {
        None
    }

    /// The memory of what states share, in bytes.
    fn shared_bytes(&self) -> u64 {
        0
    }
}

/// The result of [`Model::step`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Step<S> {
    /// The next state.
    Next(S),
    /// The possible next states.
    OneOf(Vec<S>),
    /// The operation is impossible in this state, for this reason.
    Refuse(Cow<'static, str>),
    /// The model has failed. That ends the check without a verdict.
    Fail(String),
}

impl<S> Step<S> {
    /// A refusal.
    pub fn refuse(reason: impl Into<Cow<'static, str>>) -> Self {
        Self::Refuse(reason.into())
    }

    fn into_states(self) -> impl Iterator<Item = S> {
        let (one, several) = match self {
            Self::Next(state) => (Some(state), Vec::new()),
            Self::OneOf(states) => (None, states),
            Self::Refuse(_) | Self::Fail(_) => (None, Vec::new()),
        };
        one.into_iter().chain(several)
    }
}

/// A request and its response as text: JSON objects, if they come from a file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Exchange {
    /// The request.
    pub request: Box<str>,
    /// The response, if the status is `ok`.
    pub response: Option<Box<str>>,
    /// The line of the request in its file.
    pub line: Option<u64>,
    /// What the whole completion says. The status follows only from its envelope, since a user's model reads the rest itself.
    pub ending: Option<Ending>,
    /// The time and the text of a rejection whose status is not `ok`.
    pub rejection: Option<Box<(TimeNs, Box<str>)>>,
    /// The number of the declaration that has renamed its function, from 1; 0 if none has.
    pub alias: u8,
}

impl Actions for Exchange {
    type Tables = ();

    fn is_write(&self) -> bool {
        true
    }
}

/// A history that only a model can interpret. Its operations are in the order of their invocation.
pub type SequentialHistory = history::History<Exchange>;

/// An operation as a model takes it.
pub type Call<M> = (<M as Model>::Request, Option<<M as Model>::Response>);

/// A model could not interpret an operation, or failed on it.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{operation}: {problem}")]
#[non_exhaustive]
pub struct ModelError {
    /// The operation, in words.
    pub operation: String,
    /// What went wrong.
    pub problem: String,
}

impl ModelError {
    /// An error about an operation.
    pub fn new(operation: &Operation<Exchange>, problem: impl Into<String>) -> Self {
        let line = operation.action.line.map(|line| format!("line {line}: "));
        Self {
            operation: line.unwrap_or_default()
                + &object::request_and_response(operation).join(" → "),
            problem: problem.into(),
        }
    }
}

/// Checks the history of a file, whose events are deserialized as requests and responses.
///
/// # Errors
///
/// When an event does not fit its type, or the model fails.
pub fn check<M>(
    history: SequentialHistory,
    model: &mut M,
    budget: Budget,
) -> Result<CheckedHistory<Exchange>, ModelError>
where
    M: Model<Request: DeserializeOwned, Response: DeserializeOwned>,
{
    let decode = |Exchange {
                      request, response, ..
                  }: &Exchange|
     -> serde_json::Result<Call<M>> {
        Ok((
            serde_json::from_str(request)?,
            response.as_deref().map(serde_json::from_str).transpose()?,
        ))
    };
    let calls = history.operations.iter().map(|operation| {
        let call = (operation.status != Status::Fail).then(|| decode(&operation.action));
        call.transpose()
            .map_err(|error| ModelError::new(operation, crate::outside::json_error_message(&error)))
    });
    let calls: Vec<_> = calls.collect::<Result<_, _>>()?;
    check_calls(history, &calls, model, budget)
}

/// Operations that a test has collected, in any order. Leave out those that certainly had no effect.
pub struct Recording<M: Model> {
    clients: NameTable,
    operations: Vec<(Operation<Exchange>, Option<Call<M>>)>,
}

impl<M: Model> Default for Recording<M> {
    fn default() -> Self {
        Self {
            clients: NameTable::default(),
            operations: Vec::new(),
        }
    }
}

impl<M: Model<Request: Debug, Response: Debug>> Recording<M> {
    /// Adds an operation with the times of its invocation and its response. Equal times are unordered.
    pub fn completed(
        &mut self,
        client: &str,
        during: Range<TimeNs>,
        request: M::Request,
        response: M::Response,
    ) {
        self.push(
            client,
            during.start,
            Some(during.end),
            (request, Some(response)),
        );
    }

    /// Adds an operation that may take effect at any time after its invocation, or never.
    pub fn timed_out(&mut self, client: &str, invoked: TimeNs, request: M::Request) {
        self.push(client, invoked, None, (request, None));
    }

    fn push(&mut self, client: &str, invoked: TimeNs, completed: Option<TimeNs>, call: Call<M>) {
        let action = Exchange {
            request: format!("{:?}", call.0).into(),
            response: call
                .1
                .as_ref()
                .map(|response| format!("{response:?}").into()),
            ..Exchange::default()
        };
        let client = self.clients.number(client);
        let status = completed.map_or(Status::Info, |_| Status::Ok);
        self.operations.push((
            Operation {
                client,
                node: 0,
                key: 0,
                invoked,
                completed,
                status,
                action,
            },
            Some(call),
        ));
    }

    /// Checks that the operations are linearizable. The budget applies to each partition.
    ///
    /// # Errors
    ///
    /// When an operation ends before it starts, or the model fails.
    pub fn check(
        mut self,
        model: &mut M,
        budget: Budget,
    ) -> Result<CheckedHistory<Exchange>, ModelError> {
        self.operations
            .sort_by_key(|(operation, _)| operation.invoked);
        let (operations, calls): (_, Vec<_>) = self.operations.into_iter().unzip();
        let history = SequentialHistory {
            clients: self.clients.names,
            operations,
            header: Header {
                clock: Clock::Positions,
                ..Header::default()
            },
            ..SequentialHistory::default()
        };
        check_calls(history, &calls, model, budget)
    }
}
