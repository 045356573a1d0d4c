//! A counter that starts at 0 unless it was preloaded, with the operations of Java's `AtomicLong` and Redis's `INCR`.
//!
//! An addition that returns a number returns the new value, unless all of them only repeat their amounts.

use std::collections::BTreeSet;

use sibcheck_checkers::sequential::{Call, Model, Step};

use super::{
    Convention, Decode, Options,
    event::{ModelEvent, REQUEST, RESPONSE, integer, unknown_function_error},
};
use crate::import::mapping::roles::Role;

/// The fewest observations for each key that may show it to have been preloaded. Fewer would explain a lost addition.
const MIN_FOR_PRELOADED: usize = 10;

#[derive(Default)]
pub(super) struct Counter {
    is_preloaded: bool,
    /// The number of responses that show a value, and the keys that have one.
    observations: usize,
    observed_keys: BTreeSet<u32>,
    has_decrements: bool,
    /// The least and the greatest result of the additions that do not repeat their amounts.
    results: Option<(i128, i128)>,
}

/// What a response shows of the value before its operation.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum PriorValue {
    Nothing,
    Value(i128),
    /// This value, unless the response only repeats its request.
    ValueOrEcho(i128),
}

impl Model for Counter {
    /// `None` until a response has shown the value of a preloaded counter.
    type State = Option<i128>;
    /// The amount that is added.
    type Request = i128;
    type Response = PriorValue;

    fn initial(&mut self) -> Option<i128> {
        (!self.is_preloaded).then_some(0)
    }

    fn step(
        &mut self,
        state: &Option<i128>,
        amount: &i128,
        found: Option<&PriorValue>,
    ) -> Step<Option<i128>> {
        let value = match found {
            Some(PriorValue::Value(found)) if state.is_some_and(|value| value != *found) => {
                return Step::refuse("the counter has another value");
            }
            Some(PriorValue::Value(found)) => Some(*found),
            _ => *state,
        };
        Step::Next(value.map(|value| value.saturating_add(*amount)))
    }

    fn describe(&mut self, state: &Option<i128>) -> String {
        state.map_or_else(|| "an unknown value".to_owned(), |value| value.to_string())
    }

    fn is_read_only(&self, amount: &i128, _: Option<&PriorValue>) -> Option<bool> {
        Some(*amount == 0)
    }

    fn is_observation(&self, _: &i128, found: &PriorValue) -> bool {
        *found != PriorValue::Nothing
    }

    fn is_too_late(&self, state: &Option<i128>, _: &i128, found: Option<&PriorValue>) -> bool {
        !self.has_decrements
            && matches!(found, Some(PriorValue::Value(found)) if Some(*found) < *state)
    }
}

impl Counter {
    pub(super) fn new(options: &Options) -> Self {
        Self {
            is_preloaded: options.conventions.contains(&Convention::Preloaded),
            ..Self::default()
        }
    }

    /// The number that an addition has returned. A result beside its value may be a code, unless the user has named it.
    fn returned(event: &ModelEvent<'_>) -> Result<i128, String> {
        let value = event.value(RESPONSE).and_then(integer);
        match event.peek(RESPONSE, Role::Output) {
            Some((_, result)) if event.schema.declares(Role::Output) => integer(result).or(value),
            _ => value,
        }
    }

    /// What an addition has found, by its result.
    fn found_by(&mut self, amount: i128, event: &ModelEvent<'_>) -> PriorValue {
        let own = event.result();
        let Some(result) = own
            .or(event.get_non_null(RESPONSE, Role::Value))
            .and_then(|result| integer(result).ok())
        else {
            return PriorValue::Nothing;
        };
        let before = result.saturating_sub(if event.follows(Convention::ReturnsOldValue) {
            0
        } else {
            amount
        });
        if event.follows(Convention::ReturnsNoValue) {
            return PriorValue::Nothing;
        }
        if own.is_none() {
            // A record without a result has its own value in that place.
            let has_outputs = event
                .schema
                .paths
                .iter()
                .any(|path| matches!(path.role, Some(Role::Output | Role::Start)));
            return if has_outputs {
                PriorValue::Nothing
            } else {
                PriorValue::ValueOrEcho(before)
            };
        }
        let (least, greatest) = self.results.unwrap_or((result, result));
        self.results = Some((least.min(result), greatest.max(result)));
        PriorValue::Value(before)
    }
}

impl Decode for Counter {
    fn decode(&mut self, event: &ModelEvent<'_>) -> Result<Option<Call<Self>>, String> {
        let function = event.function();
        let given = || {
            event
                .get_non_null(REQUEST, Role::Amount)
                .or(event.get_non_null(REQUEST, Role::Value))
                .map_or(Ok(1), integer)
        };
        let amount = match &*function {
            "read" | "get" if !event.has_read() => return Ok(None),
            "read" | "get" => 0,
            "add" | "increment" | "incr" | "inc" | "incrby" | "addandget" | "getandadd"
            | "fetchadd" => given()?,
            "decrement" | "decr" | "dec" | "decrby" => given()?.saturating_neg(),
            "incrementandget" | "getandincrement" => 1,
            "decrementandget" | "getanddecrement" => -1,
            _ => {
                return unknown_function_error(
                    "read, add, increment, decrement, add-and-get and get-and-add",
                );
            }
        };
        self.has_decrements |= amount < 0;
        let found = match &*function {
            "read" | "get" if event.is_missing() || event.value(RESPONSE)?.is_null() => {
                PriorValue::Value(0)
            }
            "read" | "get" => PriorValue::Value(integer(event.value(RESPONSE)?)?),
            _ if event.is_rejected() => return Ok(None),
            _ if event.response().is_none() => return Ok(Some((amount, None))),
            "addandget" | "incrementandget" | "decrementandget" => {
                PriorValue::Value(Self::returned(event)?.saturating_sub(amount))
            }
            "getandadd" | "fetchadd" | "getandincrement" | "getanddecrement" => {
                PriorValue::Value(Self::returned(event)?)
            }
            _ => self.found_by(amount, event),
        };
        if matches!(found, PriorValue::Value(_)) {
            event.follows(Convention::Preloaded);
            self.observations += 1;
            self.observed_keys.insert(event.key);
        }
        Ok(Some((amount, Some(found))))
    }

    fn refine(&mut self, call: &mut Option<Call<Self>>) {
        if let Some((_, Some(found))) = call
            && let PriorValue::ValueOrEcho(value) = *found
        {
            *found = self
                .results
                .map_or(PriorValue::Nothing, |_| PriorValue::Value(value));
        }
    }

    fn allows(&self, convention: Convention) -> bool {
        if convention == Convention::Preloaded {
            return self.observations >= MIN_FOR_PRELOADED * self.observed_keys.len();
        }
        self.results.is_some_and(|(least, greatest)| {
            convention != Convention::ReturnsNoValue || least == greatest
        })
    }
}
