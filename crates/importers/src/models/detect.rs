//! Guesses the model of a history from its functions and fields.
//!
//! Detection can be wrong. A detected model therefore gives `UNKNOWN` instead of `VIOLATED` if it refuses only the
//! first operation of a key, or if a lock has a field such as `ttl`.

use std::{cell::LazyCell, ops::ControlFlow};

use sibcheck_checkers::{raw_json::Raw, sequential::SequentialHistory};

use super::{
    BuiltIn, Options, Reader,
    event::{ModelEvent, REQUEST, RESPONSE},
};
use crate::import::mapping::{event::Function, outcome::plain, roles::Role};

impl BuiltIn {
    /// The model that the functions and fields of a history show, if any.
    pub fn detect(history: &SequentialHistory, options: &Options) -> Option<Self> {
        let options = &Options {
            explains: true,
            ..options.clone()
        };
        let find = |recognize: &dyn Fn(&ModelEvent<'_>) -> Option<Self>| {
            Reader::new(options, false, history).each(history, |_, event| {
                recognize(event).map_or(ControlFlow::Continue(()), ControlFlow::Break)
            })
        };
        // Then the version of a put is the new one, and no condition.
        let has_value_at_zero = LazyCell::new(|| {
            find(&|event| {
                let has_value = event
                    .get_non_null(RESPONSE, Role::Value)
                    .is_some_and(|value| value.0 != "\"\"");
                (has_value
                    && event.function() == "get"
                    && event.get(RESPONSE, Role::Version) == Some(Raw("0")))
                .then_some(Self::Versioned)
            })
            .is_some()
        });
        // Then an append adds a record, and no text.
        let has_lists = LazyCell::new(|| {
            find(&|event| {
                let is_list = event
                    .get_non_null(RESPONSE, Role::Value)
                    .is_some_and(Raw::is_array);
                (is_list && event.function() == "read").then_some(Self::Stream)
            })
            .is_some()
        });
        // Then `contains` is about a key, and not the element of a set.
        let has_puts = LazyCell::new(|| {
            find(&|event| Function::is_put(&event.function()).then_some(Self::Revisioned)).is_some()
        });
        find(&|event| {
            if event.function() == "contains" && *has_puts {
                return Some(Self::Revisioned);
            }
            let is_of_stream = || event.function() == "append" && *has_lists;
            implied_model(event)
                .filter(|model| *model != Self::Versioned || !*has_value_at_zero)
                .or_else(|| is_of_stream().then_some(Self::Stream))
        })
    }
}

fn implied_model(event: &ModelEvent<'_>) -> Option<BuiltIn> {
    let name = |role| event.peek(REQUEST, role).map(|(path, _)| &*path.name);
    let value = event.get_non_null(REQUEST, Role::Value);
    let verb = value
        .and_then(|steps| steps.items().next()?.items().next())
        .map(|verb| plain(verb.0));
    // A bare `expected` is the condition of a register, and `cas` may be that or a flag.
    let has_versions = name(Role::Condition)
        .is_some_and(|name| name != "expected" && name != "cas")
        || name(Role::IfAbsent).is_some()
        || event.schema.declares(Role::IfPresent)
        || event.schema.declares(Role::Version)
        || event.schema.declares(Role::Condition);
    Some(match event.function().as_str() {
        "acquire" | "release" | "lock" | "unlock" | "trylock" => BuiltIn::Mutex,
        "addandget" | "getandadd" | "incrementandget" | "getandincrement" | "fetchadd"
        | "incrby" | "decrby" => BuiltIn::Counter,
        "contains" => BuiltIn::Set,
        "remove" if value.is_some() => BuiltIn::Set,
        "append" if name(Role::ExpectedLength).is_some() || has_versions => BuiltIn::Stream,
        "txn" if matches!(verb.as_deref(), Some("read" | "write")) => BuiltIn::MultiRegister,
        "put" | "write" | "set" | "cas" | "txn" | "delete" if has_versions => BuiltIn::Revisioned,
        "setnx" | "range" => BuiltIn::Revisioned,
        // The first put of MIT 6.5840.
        "put" | "1"
            if name(Role::Version) == Some("version")
                && event.get(REQUEST, Role::Version) == Some(Raw("0")) =>
        {
            BuiltIn::Versioned
        }
        _ => return None,
    })
}
