//! A set with removal, which starts empty.

use sibcheck_checkers_core::{interned::NameTable, raw_json::Raw};

use super::{
    Decode,
    event::{Event, unknown, value},
};
use crate::sequential::{Call, Model, Step};

/// Elements are numbered, and a state is their sorted list.
#[derive(Default)]
pub(super) struct Set(NameTable);

#[derive(PartialEq, Eq, Hash)]
pub(super) enum Request {
    Add(u32),
    Remove(u32),
    Contains(u32),
    /// With the elements that it returned.
    Read(Vec<u32>),
}

impl Model for Set {
    type State = Vec<u32>;
    type Request = Request;
    /// Whether the element was present, if the response shows it.
    type Response = Option<bool>;

    fn initial(&mut self) -> Vec<u32> {
        Vec::new()
    }

    fn step(
        &mut self,
        state: &Vec<u32>,
        request: &Request,
        found: Option<&Option<bool>>,
    ) -> Step<Vec<u32>> {
        let element = match request {
            Request::Read(all) if all == state => return Step::Next(state.clone()),
            Request::Read(_) => return Step::refuse("the set has other elements"),
            Request::Add(element) | Request::Remove(element) | Request::Contains(element) => {
                element
            }
        };
        match (state.binary_search(element), found, request) {
            (Ok(_), Some(Some(false)), _) => Step::refuse("the element is present"),
            (Err(_), Some(Some(true)), _) => Step::refuse("the element is absent"),
            (Err(at), _, Request::Add(_)) => {
                Step::Next([&state[..at], &[*element], &state[at..]].concat())
            }
            (Ok(at), _, Request::Remove(_)) => {
                Step::Next([&state[..at], &state[at + 1..]].concat())
            }
            _ => Step::Next(state.clone()),
        }
    }

    fn describe(&mut self, state: &Vec<u32>) -> String {
        let elements: Vec<_> = state
            .iter()
            .map(|element| self.0.name(*element).as_str())
            .collect();
        format!("{{{}}}", elements.join(", "))
    }

    fn is_read_only(&self, request: &Request, found: Option<&Option<bool>>) -> Option<bool> {
        Some(matches!(
            (request, found),
            (Request::Contains(_) | Request::Read(_), _)
                | (Request::Add(_), Some(Some(true)))
                | (Request::Remove(_), Some(Some(false)))
        ))
    }

    fn is_observation(&self, request: &Request, found: &Option<bool>) -> bool {
        found.is_some() || matches!(request, Request::Read(_))
    }
}

impl Decode for Set {
    fn decode(
        &mut self,
        request: &Event<'_>,
        response: Option<&Event<'_>>,
    ) -> Result<Option<Call<Self>>, String> {
        if response.is_some_and(Event::is_rejection) {
            return Ok(None);
        }
        let mut number = |element: Raw<'_>| self.0.number(&value(element));
        let flag = response
            .and_then(|response| {
                response
                    .flag()
                    .or_else(|| response.get(&["result"])?.0.parse().ok())
            })
            .filter(|_| request.flag().is_none());
        let (request, found) = match (&*request.function(), response) {
            ("add" | "insert", _) => (
                Request::Add(number(request.value()?)),
                flag.map(|is_new| !is_new),
            ),
            ("remove" | "delete", _) => (Request::Remove(number(request.value()?)), flag),
            ("contains" | "read" | "get", None) => return Ok(None),
            ("contains", _) => (
                Request::Contains(number(request.value()?)),
                Some(flag.ok_or("expected true or false as the result")?),
            ),
            ("read" | "get", Some(response)) => {
                let mut all: Vec<_> = response.list()?.map(number).collect();
                all.sort_unstable();
                (Request::Read(all), None)
            }
            _ => return unknown("add, remove, contains and read"),
        };
        Ok(Some((request, response.map(|_| found))))
    }
}
