//! A counter that starts at 0.

use super::{
    Decode,
    event::{Event, integer, unknown},
};
use crate::sequential::{Call, Model, Step};

pub(super) struct Counter;

impl Model for Counter {
    type State = i128;
    /// The amount that is added.
    type Request = i128;
    /// The value before that, if the response shows it.
    type Response = Option<i128>;

    fn initial(&mut self) -> i128 {
        0
    }

    fn step(&mut self, state: &i128, amount: &i128, found: Option<&Option<i128>>) -> Step<i128> {
        match found {
            Some(Some(found)) if found != state => Step::refuse("the counter has another value"),
            _ => Step::Next(state.wrapping_add(*amount)),
        }
    }

    fn is_read_only(&self, amount: &i128, _: Option<&Option<i128>>) -> Option<bool> {
        Some(*amount == 0)
    }

    fn is_observation(&self, _: &i128, found: &Option<i128>) -> bool {
        found.is_some()
    }
}

impl Decode for Counter {
    fn decode(
        &mut self,
        request: &Event<'_>,
        response: Option<&Event<'_>>,
    ) -> Result<Option<Call<Self>>, String> {
        if response.is_some_and(Event::is_rejection) {
            return Ok(None);
        }
        let (function, given) = (request.function(), || {
            request
                .given(&["amount", "delta", "value"])
                .map_or(Ok(1), integer)
        });
        let (amount, is_observation) = match &*function {
            "read" | "get" => (0, true),
            "add" | "increment" | "incr" | "inc" => (given()?, false),
            "decrement" | "decr" | "dec" => (given()?.wrapping_neg(), false),
            "addandget" | "getandadd" | "fetchadd" => (given()?, true),
            "incrementandget" | "getandincrement" => (1, true),
            _ => return unknown("read, add, increment, decrement, add-and-get and get-and-add"),
        };
        let included = if function.ends_with("andget") {
            amount
        } else {
            0
        };
        let found =
            |response: &Event<'_>| match is_observation.then(|| response.value()).transpose()? {
                None => Ok(None),
                Some(value) if value.is_null() && amount == 0 => Ok(Some(0)),
                Some(value) => integer(value).map(|value| Some(value.wrapping_sub(included))),
            };
        Ok(Some((amount, response.map(found).transpose()?)))
    }
}
