//! The built-in [sequential models](crate::sequential). `docs/models/sequential.md` has their functions and fields.

mod counter;
mod event;
mod multi_register;
mod mutex;
mod set;
mod stream;
mod versioned;

use std::collections::BTreeSet;

use sibcheck_checkers_core::{interned::NameTable, raw_json::Raw};

use crate::{
    Judged,
    history::Status,
    sequential::{Budget, Call, Exchange, History, Model, ModelError, check_calls},
};
use event::Event;

/// A built-in model.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, strum::Display, strum::EnumString, strum::VariantNames,
)]
#[strum(serialize_all = "kebab-case")]
#[non_exhaustive]
pub enum BuiltIn {
    /// A register whose version counts its puts, which may name the version that they expect.
    Versioned,
    /// The same with revisions or entity tags that the store chooses.
    Revisioned,
    /// A lock. Owners and fencing tokens are checked where events name them.
    Mutex,
    /// A lock whose owner is the client that acquired it.
    OwnedMutex,
    /// A lock whose acquisitions return their fencing token as their value.
    FencedMutex,
    /// A counter.
    Counter,
    /// A set with removal.
    Set,
    /// A stream of records with conditional appends.
    Stream,
    /// Registers that are read and written several at once.
    MultiRegister,
}

/// A model that reads events.
trait Decode: Model {
    /// The call of an operation; `None` if it had no effect and observed nothing.
    fn decode(
        &mut self,
        request: &Event<'_>,
        response: Option<&Event<'_>>,
    ) -> Result<Option<Call<Self>>, String>;
}

/// A verdict, and the fields that it does not depend on.
#[derive(Debug)]
#[non_exhaustive]
pub struct Checked {
    /// The history with its verdict.
    pub judged: Judged<Exchange>,
    /// The names of the fields that the model did not read.
    pub unused: BTreeSet<String>,
}

impl BuiltIn {
    /// The names of all models.
    pub const NAMES: &[&str] = <Self as strum::VariantNames>::VARIANTS;

    /// The model that the functions and fields of a history show, if any.
    pub fn detect(history: &History) -> Option<Self> {
        // Then the version of a put is the new one, and no condition.
        let has_value_at_zero = std::cell::LazyCell::new(|| {
            history.operations.iter().any(|operation| {
                let response = Event::new(operation.action.response.as_deref().unwrap_or("null"));
                Event::new(&operation.action.request).function() == "get"
                    && response.get(&["version"]) == Some(Raw("0"))
                    && response
                        .given(&["value"])
                        .is_some_and(|value| value.0 != "\"\"")
            })
        });
        history.operations.iter().find_map(|operation| {
            let request = Event::new(&operation.action.request);
            let (has, value) = (
                |names| request.get(names).is_some(),
                request.given(&["value"]),
            );
            Some(match request.function().as_str() {
                "acquire" | "release" | "lock" | "unlock" | "trylock" => Self::Mutex,
                "addandget" | "getandadd" | "incrementandget" | "getandincrement" | "fetchadd" => {
                    Self::Counter
                }
                "contains" | "remove" if value.is_some() => Self::Set,
                "append" if has(stream::CONDITIONS) => Self::Stream,
                "txn"
                    if value?
                        .items()
                        .next()?
                        .items()
                        .next()
                        .is_some_and(|verb| matches!(&*event::plain(verb.0), "read" | "write")) =>
                {
                    Self::MultiRegister
                }
                // A bare `expected` is the condition of a register.
                "put" | "write" | "set" | "cas"
                    if (has(versioned::CONDITIONS) || has(&["ifnonematch"]))
                        && !has(&["expected"]) =>
                {
                    Self::Revisioned
                }
                // The first put of MIT 6.5840.
                "put" | "1"
                    if request.get(&["version"]) == Some(Raw("0")) && !*has_value_at_zero =>
                {
                    Self::Versioned
                }
                _ => return None,
            })
        })
    }

    /// Checks a history of [`import_verbatim`](crate::import::import_verbatim). Each `key` is an object of its own.
    ///
    /// # Errors
    ///
    /// When an event does not fit the model.
    pub fn check(self, history: History, budget: Budget) -> Result<Checked, ModelError> {
        match self {
            Self::Versioned | Self::Revisioned => check(
                history,
                versioned::Versioned {
                    counts: self == Self::Versioned,
                },
                budget,
            ),
            Self::Mutex | Self::OwnedMutex | Self::FencedMutex => check(
                history,
                mutex::Mutex {
                    clients_own: self == Self::OwnedMutex,
                    values_are_tokens: self == Self::FencedMutex,
                },
                budget,
            ),
            Self::Counter => check(history, counter::Counter, budget),
            Self::Set => check(history, set::Set::default(), budget),
            Self::Stream => check(history, stream::Stream::default(), budget),
            Self::MultiRegister => check(history, multi_register::MultiRegister::default(), budget),
        }
    }
}

fn check(
    mut history: History,
    mut model: impl Decode,
    budget: Budget,
) -> Result<Checked, ModelError> {
    let (mut keys, mut calls, mut unused) = (NameTable::default(), Vec::new(), BTreeSet::new());
    for operation in &mut history.operations {
        if operation.status == Status::Fail {
            calls.push(None);
            continue;
        }
        let (request, response) = (
            Event::new(&operation.action.request),
            operation.action.response.as_deref().map(Event::new),
        );
        let key = request
            .given(&["key"])
            .or_else(|| response.as_ref()?.given(&["key"]));
        operation.key = keys.number(&key.map(Raw::as_name).unwrap_or_default());
        calls.push(
            model
                .decode(&request, response.as_ref())
                .map_err(|problem| ModelError::new(operation, problem))?,
        );
        if let Some(response) = &response {
            let names = request
                .unused(Some(response))
                .chain(response.unused(Some(&request)));
            unused.extend(
                names
                    .take(20_usize.saturating_sub(unused.len()))
                    .map(str::to_owned),
            );
        }
    }
    history.keys = keys.names;
    Ok(Checked {
        judged: check_calls(history, &calls, &mut model, budget)?,
        unused,
    })
}
