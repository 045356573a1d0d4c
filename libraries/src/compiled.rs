//! Compiled scripts: the calls of a script on numbered variables, and the machines that execute them.

use std::{borrow::Cow, rc::Rc};

use serde::{Deserialize, Serialize, Serializer, ser::SerializeSeq};
use serde_json::Value as Json;

use crate::{assertion::Assertion, contract::Contract, sequence::PlannedRead, splice::Offset};

/// A variable in the adapter's process. The first ones hold the replicas.
pub(crate) type Variable = usize;

/// An argument of a call.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(untagged)]
pub(crate) enum Argument {
    /// The object in a variable.
    Variable(Variable),
    /// A string.
    Text(Rc<str>),
    /// Any other value, in an array that tells it from a variable.
    Value([Json; 1]),
    /// A list of the objects in these variables.
    List { variables: Vec<Variable> },
    /// A function that calls these functions with these arguments.
    Body { calls: Vec<(String, Vec<Argument>)> },
    /// A position in a text, which becomes a value before a library gets it.
    #[serde(skip)]
    Offset(Rc<Offset>),
}

impl Argument {
    pub(crate) fn value(value: impl Into<Json>) -> Self {
        Self::Value([value.into()])
    }

    fn needed_results(&self) -> Option<usize> {
        match self {
            Self::Body { calls } => calls
                .iter()
                .flat_map(|(_, arguments)| arguments)
                .filter_map(Self::needed_results)
                .max(),
            Self::Offset(offset) => Some(offset.before.map_or(0, |at| at + 1)),
            _ => None,
        }
    }

    fn resolve(&mut self, results: &[Json]) {
        match self {
            Self::Offset(offset) => *self = Self::value(offset.resolve(results)),
            Self::Body { calls } => calls
                .iter_mut()
                .flat_map(|(_, arguments)| arguments)
                .for_each(|argument| argument.resolve(results)),
            _ => {}
        }
    }
}

/// What becomes of the result of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ResultUse {
    Discard,
    Store(Variable),
    /// It is sent to the harness.
    Report,
}

/// A call of an adapter's function.
#[derive(Clone, Debug, PartialEq)]
pub struct AdapterCall<'c> {
    pub(crate) function: &'c str,
    pub(crate) target: ResultUse,
    pub(crate) arguments: Vec<Argument>,
    /// The position of its step.
    pub(crate) step: usize,
}

impl<'c> AdapterCall<'c> {
    /// A call that belongs to no script.
    pub(crate) fn new(function: &'c str, target: ResultUse, arguments: &[Argument]) -> Self {
        Self {
            function,
            target,
            arguments: arguments.to_vec(),
            step: 0,
        }
    }

    /// How many results must be known before it is made, if its arguments depend on them.
    pub(crate) fn needed_results(&self) -> Option<usize> {
        self.arguments
            .iter()
            .filter_map(Argument::needed_results)
            .max()
    }

    /// The call as it is made after these results.
    pub(crate) fn resolved(&self, results: &[Json]) -> Cow<'_, Self> {
        let mut call = Cow::Borrowed(self);
        if self.needed_results().is_some() {
            for argument in &mut call.to_mut().arguments {
                argument.resolve(results);
            }
        }
        call
    }
}

impl Serialize for AdapterCall<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut call = serializer.serialize_seq(Some(3))?;
        call.serialize_element(self.function)?;
        match self.target {
            ResultUse::Store(variable) => call.serialize_element(&variable)?,
            target => call.serialize_element(&(target == ResultUse::Report))?,
        }
        call.serialize_element(&self.arguments)?;
        call.end()
    }
}

/// A step as a report shows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ReportedStep {
    /// The position of its replica.
    pub replica: usize,
    /// What happened.
    pub text: String,
    /// The replica from which it received something, and the step at which that was taken.
    pub source: Option<(usize, usize)>,
    /// What the replica returned afterwards.
    pub result: Option<String>,
}

/// The calls of a script, with an assertion for each reported result.
#[derive(Clone, Debug, Default)]
pub(crate) struct CompiledScript<'c> {
    pub(crate) calls: Vec<AdapterCall<'c>>,
    /// Each with the position of its call.
    pub(crate) assertions: Vec<(usize, Assertion)>,
    /// The seed of its script.
    pub(crate) seed: Option<u32>,
    /// The steps that were left out, since the contract does not allow them.
    pub(crate) skipped: Vec<usize>,
    /// The number of assertions that involve concurrent updates.
    pub(crate) concurrent: u64,
    /// Whether it compares only the pairs of clocks that can tell something new. Saved and shrunk scripts compare more.
    pub(crate) is_sparse: bool,
    /// The reads of a list or a text, up to the first of the adapter's own operations.
    pub(crate) sequence: Vec<PlannedRead>,
    /// Under `writes_on_receive`, the positions of a replica's results before and after each `apply`.
    pub(crate) around_apply: Vec<(usize, usize)>,
}

impl CompiledScript<'_> {
    /// The compiled script as it has run with these results.
    pub(crate) fn resolved(mut self, results: &[Json]) -> Self {
        for argument in self.calls.iter_mut().flat_map(|call| &mut call.arguments) {
            argument.resolve(results);
        }
        self
    }
}

/// The reported results of calls, up to the first that did not return.
#[derive(Debug, Default)]
pub struct Execution {
    pub(crate) results: Vec<Json>,
    pub(crate) crash: Option<Crash>,
}

/// A call that did not return.
#[derive(Clone, Debug)]
pub(crate) struct Crash {
    pub(crate) call: usize,
    /// `exception`, `panic`, `crash` or `hang`.
    pub(crate) kind: &'static str,
    /// The error in a line.
    pub(crate) message: String,
    pub(crate) traceback: String,
    /// Where it was thrown; `None` unless it is an exception or a panic.
    pub(crate) origin: Option<ExceptionOrigin>,
}

/// The type of an exception, and its place.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct ExceptionOrigin {
    #[serde(rename = "type")]
    pub(crate) type_name: String,
    /// The file and the function.
    pub(crate) place: String,
    pub(crate) line: Option<u64>,
}

impl ExceptionOrigin {
    /// For an error of which only the message and the called function are known. Its type is the beginning of the
    /// message, without the data in it.
    pub(crate) fn of_message(message: &str, function: &str) -> Self {
        let beginning = message
            .split([':', '\n', '(', '[', '{', '"', '\''])
            .next()
            .unwrap_or_default();
        let words = beginning
            .split_whitespace()
            .filter(|word| !word.contains(char::is_numeric));
        Self {
            type_name: words.collect::<Vec<_>>().join(" "),
            place: function.to_owned(),
            line: None,
        }
    }
}

/// Why a library could not be checked.
#[derive(Clone, Debug, thiserror::Error)]
pub enum LibraryError {
    /// The adapter cannot be loaded, or does not fit its model.
    #[error("{0}")]
    Adapter(String),
    /// An operating system call failed.
    #[error("{0}")]
    Machine(String),
    /// This process was asked to end.
    #[error("interrupted")]
    Interrupted,
}

/// Executes calls on a library.
pub trait Machine {
    /// What the library offers and promises.
    fn contract(&self) -> &Contract;

    /// Executes calls. If a hang is `expected`, it is assumed after a short wait.
    ///
    /// # Errors
    ///
    /// When the adapter is at fault, and not its library.
    fn execute(
        &mut self,
        calls: &[AdapterCall<'_>],
        expects_hang: bool,
    ) -> Result<Execution, LibraryError>;

    /// Sets the seed of the random numbers in the next execution, where that is possible.
    #[doc(hidden)]
    fn seed(&mut self, _seed: Option<u32>) {}

    /// Discards the library's global state, where that is possible.
    fn restart(&mut self) {}

    /// Whether a call has thrown since the last restart, which may have damaged that state.
    fn has_thrown(&self) -> bool {
        false
    }
}
