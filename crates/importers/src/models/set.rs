//! A set with removal, which starts empty, as Java's `Set`: `add` and `remove` may return whether they have changed it.

use std::{collections::BTreeMap, rc::Rc};

use sibcheck_checkers::{
    history::TimeNs,
    interned::NameTable,
    raw_json::Raw,
    sequential::{Call, Model, SequentialHistory, Step},
};

use super::{
    Decode,
    event::{ModelEvent, REQUEST, unknown_function_error, value},
    set_responses::{Responses, ignoring_size},
    settled::{Span, first_within, open_periods},
    shared_array::{Array, SharedArrays},
    written::ValueUses,
};
use crate::import::FieldRole;

/// The most elements of a set that is never partitioned.
const MAX_WHOLE: usize = 32;

/// Elements are numbered, and a state has a bit for each.
#[derive(Default)]
pub(super) struct Set {
    elements: NameTable,
    states: SharedArrays,
    /// The additions of each element, and the responses that show it.
    written: ValueUses<u32>,
    /// The removals that may have changed it.
    removed: ValueUses<u32>,
    /// When each element was present, by the response to an addition.
    added_by: BTreeMap<u32, TimeNs>,
    /// The elements of each read of all.
    reads: Vec<(Span, Rc<[u32]>)>,
    /// For each element, whether each change adds it, and whether each test has found it.
    changes: BTreeMap<u32, Vec<(Span, bool)>>,
    tests: BTreeMap<u32, Vec<(Span, bool)>>,
    /// For each call, the elements that it is held to.
    calls: Vec<(Span, ElementPresence)>,
    /// The number of calls that have been refined.
    refined: usize,
    has_keys: bool,
    responses: Responses,
    ignored_sizes: Option<FieldRole>,
}

/// Elements, each with whether a later response shows that it is present by now.
type ElementPresence = Vec<(u32, bool)>;

#[derive(PartialEq, Eq, Hash)]
pub(super) struct Response {
    /// Whether the element was present, if the response shows it.
    found: Option<bool>,
    settled: ElementPresence,
}

#[derive(PartialEq, Eq, Hash)]
pub(super) enum SetRequest {
    Add(u32),
    Remove(u32),
    Contains(u32),
    /// A read with the sorted elements that it returned. It becomes `Equals`, unless it has one twice.
    Read(Rc<[u32]>),
    Equals(Array),
}

impl Set {
    pub(super) fn new(history: &SequentialHistory) -> Self {
        Self {
            responses: Responses::of(history),
            ..Self::default()
        }
    }

    fn has(&self, state: Array, element: u32) -> bool {
        self.states.get(state, element / 32) >> (element % 32) & 1 == 1
    }

    /// The end of the first read that lacks an element after its addition, if only one removal can explain that.
    fn removed_by(&self, element: u32) -> Option<TimeNs> {
        let added = self
            .added_by
            .get(&element)
            .copied()
            .or(self.written.of(&element).read_by)
            .filter(|_| self.removed.of(&element).writes == 1 && !self.has_keys)?;
        let mut later = self.reads.iter().filter(|((start, _), _)| *start > added);
        later
            .find(|(_, all)| all.binary_search(&element).is_err())
            .map(|((_, end), _)| *end)
    }

    /// Holds the first call after concurrent changes of an element to what a response shows before its next change.
    fn settle(&mut self) {
        for (&element, changes) in &self.changes {
            let tests = self.tests.get(&element).map_or(&[][..], Vec::as_slice);
            for period in open_periods(changes) {
                let tested = first_within(tests, period).map(|at| tests[at].1);
                let read = first_within(&self.reads, period)
                    .map(|at| self.reads[at].1.binary_search(&element).is_ok());
                if let Some((is_present, at)) =
                    tested.or(read).zip(first_within(&self.calls, period))
                {
                    self.calls[at].1.push((element, is_present));
                }
            }
        }
    }

    fn number(&mut self, element: Raw<'_>) -> u32 {
        let number = self.elements.number(&value(element));
        self.states.allow(number / 32);
        number
    }
}

impl Model for Set {
    type State = Array;
    type Request = SetRequest;
    type Response = Response;

    fn initial(&mut self) -> Array {
        0
    }

    fn step(
        &mut self,
        &state: &Array,
        request: &SetRequest,
        response: Option<&Response>,
    ) -> Step<Array> {
        let mut settled = response.iter().flat_map(|response| &response.settled);
        if settled.any(|(element, is_present)| self.has(state, *element) != *is_present) {
            return Step::refuse(
                "a later response shows that concurrent changes had another order",
            );
        }
        let found = response.and_then(|response| response.found);
        let element = match *request {
            SetRequest::Equals(all) if all == state => return Step::Next(state),
            SetRequest::Equals(_) | SetRequest::Read(_) => {
                return Step::refuse("the set has other elements");
            }
            SetRequest::Add(element)
            | SetRequest::Remove(element)
            | SetRequest::Contains(element) => element,
        };
        match (self.has(state, element), found, request) {
            (true, Some(false), _) => Step::refuse("the element is present"),
            (false, Some(true), _) => Step::refuse("the element is absent"),
            (false, _, SetRequest::Add(_)) | (true, _, SetRequest::Remove(_)) => {
                let word = self.states.get(state, element / 32) ^ (1 << (element % 32));
                Step::Next(self.states.with(state, element / 32, word))
            }
            _ => Step::Next(state),
        }
    }

    /// Without reads of all, elements are independent. A small set stays whole, so that reports show it.
    fn partition(&mut self, request: &SetRequest) -> Option<String> {
        let (SetRequest::Add(element)
        | SetRequest::Remove(element)
        | SetRequest::Contains(element)) = request
        else {
            return None;
        };
        (self.reads.is_empty() && self.elements.names.len() > MAX_WHOLE)
            .then(|| self.elements.name(*element).as_str().to_owned())
    }

    fn describe(&mut self, state: &Array) -> String {
        let present = self
            .elements
            .names
            .iter()
            .zip(0..)
            .filter(|(_, element)| self.has(*state, *element));
        format!(
            "{{{}}}",
            present
                .map(|(name, _)| name.as_str())
                .collect::<Vec<_>>()
                .join(", ")
        )
    }

    fn is_read_only(&self, request: &SetRequest, response: Option<&Response>) -> Option<bool> {
        let found = response.and_then(|response| response.found);
        Some(match request {
            SetRequest::Add(_) => found == Some(true),
            SetRequest::Remove(_) => found == Some(false),
            _ => true,
        })
    }

    fn is_observation(&self, request: &SetRequest, response: &Response) -> bool {
        response.found.is_some() || matches!(request, SetRequest::Read(_) | SetRequest::Equals(_))
    }

    fn deadline(&self, request: &SetRequest) -> Option<TimeNs> {
        match request {
            SetRequest::Add(element) => self.written.of(element).deadline(),
            SetRequest::Remove(element) => self.removed_by(*element),
            _ => None,
        }
    }

    fn shared_bytes(&self) -> u64 {
        self.states.bytes()
    }
}

impl Decode for Set {
    fn decode(&mut self, event: &ModelEvent<'_>) -> Result<Option<Call<Self>>, String> {
        let flag = self.responses.read(event);
        self.ignored_sizes = self.ignored_sizes.take().or_else(|| ignoring_size(event));
        self.has_keys |= event.key > 0;
        let mut element = || event.value(REQUEST).map(|element| self.number(element));
        let (request, found) = match &*event.function() {
            "contains" | "read" | "get" if !event.has_read() && flag.is_none() => return Ok(None),
            "read" | "get" => {
                let mut all: Vec<_> = event.list()?.map(|element| self.number(element)).collect();
                all.sort_unstable();
                for element in &all {
                    self.written.read(*element, event.completed);
                }
                let all: Rc<[u32]> = all.into();
                self.reads.extend(
                    event
                        .completed
                        .map(|end| ((event.invoked, end), Rc::clone(&all))),
                );
                (SetRequest::Read(all), None)
            }
            _ if event.is_rejected() && flag.is_none() => return Ok(None),
            "add" | "insert" => (SetRequest::Add(element()?), flag.map(|is_new| !is_new)),
            "remove" | "delete" => (SetRequest::Remove(element()?), flag),
            "contains" => {
                (
                    SetRequest::Contains(element()?),
                    Some(flag.ok_or(
                        "expected true or false as the result; --field output=PATH names it, or --outcome rejected=PATH=TEXT says which response means false; if the result means something else, add --field ignore=PATH",
                    )?),
                )
            }
            _ => return unknown_function_error("add, remove, contains and read"),
        };
        match (&request, found) {
            (
                SetRequest::Add(element)
                | SetRequest::Remove(element)
                | SetRequest::Contains(element),
                Some(true),
            ) => self.written.read(*element, event.completed),
            (SetRequest::Add(element), _) => self.written.write(*element),
            _ => {}
        }
        let end = event.response().and(event.completed);
        match request {
            SetRequest::Add(element) => self.added_by.extend(end.map(|end| (element, end))),
            SetRequest::Remove(element) if found != Some(false) => self.removed.write(element),
            _ => {}
        }
        let span = (event.invoked, end.unwrap_or(TimeNs::MAX));
        match request {
            SetRequest::Add(element) | SetRequest::Remove(element) => {
                let adds = matches!(request, SetRequest::Add(_));
                self.changes.entry(element).or_default().push((span, adds));
            }
            SetRequest::Contains(element) => {
                self.tests
                    .entry(element)
                    .or_default()
                    .push((span, found == Some(true)));
            }
            _ => {}
        }
        self.calls.push((span, Vec::new()));
        let settled = Vec::new();
        Ok(Some((
            request,
            event.response().map(|()| Response { found, settled }),
        )))
    }

    fn ignored_sizes(&self) -> Option<FieldRole> {
        self.ignored_sizes.clone()
    }

    fn refine(&mut self, call: &mut Option<Call<Self>>) {
        // Without reads of all, elements may be in different partitions.
        if self.refined == 0 && call.is_some() && !self.reads.is_empty() && !self.has_keys {
            self.settle();
        }
        if let Some((_, response)) = call {
            if let Some(response) = response {
                response.settled = std::mem::take(&mut self.calls[self.refined].1);
            }
            self.refined += 1;
        }
        match call {
            // An element that nobody has seen need not have been added.
            Some((SetRequest::Add(element), None))
                if self.written.of(element).read_by.is_none() =>
            {
                *call = None;
            }
            Some((SetRequest::Read(all), response)) if all.is_sorted_by(|one, next| one < next) => {
                let state =
                    all.chunk_by(|one, next| one / 32 == next / 32)
                        .fold(0, |state, word| {
                            self.states.with(
                                state,
                                word[0] / 32,
                                word.iter().map(|element| 1 << (element % 32)).sum(),
                            )
                        });
                *call = Some((SetRequest::Equals(state), response.take()));
            }
            _ => {}
        }
    }
}
