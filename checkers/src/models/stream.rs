//! A stream of records. An append may name the length that it expects.

use std::collections::BTreeMap;

use super::{
    Decode,
    event::{Event, Value, integer, unknown, value},
};
use crate::sequential::{Call, Model, Step};

/// The names of an append's condition.
pub(super) const CONDITIONS: &[&str] = &[
    "expectedlength",
    "expectedoffset",
    "expectedseq",
    "matchseqnum",
];

/// Contents share their prefixes in a trie, so that an append takes constant space.
#[derive(Default)]
pub(super) struct Stream {
    /// The parent and the last record of each node. The root, 0, has no entry.
    nodes: Vec<(usize, Value)>,
    numbers: BTreeMap<(usize, Value), usize>,
}

/// A length, and a node of the trie.
type State = (i128, usize);

#[derive(PartialEq, Eq, Hash)]
pub(super) enum Request {
    /// The records, and the lengths that its condition and its response say it found. Without records it only observes.
    Append(Vec<Value>, [Option<i128>; 2]),
    /// An append that did not find this length.
    Rejected(i128),
    /// The first offset, and the records from there to the end.
    Read(i128, Vec<Value>),
}

impl Stream {
    fn backwards(&self, node: usize) -> impl Iterator<Item = &Value> {
        let entry = |node: usize| self.nodes.get(node.checked_sub(1)?);
        std::iter::successors(entry(node), move |(parent, _)| entry(*parent))
            .map(|(_, record)| record)
    }

    fn append(&mut self, (length, node): State, record: &Value) -> State {
        let next = self
            .numbers
            .entry((node, record.clone()))
            .or_insert_with_key(|entry| {
                self.nodes.push(entry.clone());
                self.nodes.len()
            });
        (length + 1, *next)
    }
}

impl Model for Stream {
    type State = State;
    type Request = Request;
    type Response = ();

    fn initial(&mut self) -> State {
        (0, 0)
    }

    fn step(&mut self, &state: &State, request: &Request, _: Option<&()>) -> Step<State> {
        let (length, node) = state;
        match request {
            Request::Append(_, found) if found.iter().flatten().any(|found| *found != length) => {
                Step::refuse("the stream has another length")
            }
            Request::Append(records, _) => Step::Next(
                records
                    .iter()
                    .fold(state, |state, record| self.append(state, record)),
            ),
            Request::Rejected(expected) if *expected == length => {
                Step::refuse("its condition holds")
            }
            Request::Read(from, records)
                if length.saturating_sub(*from).max(0) != records.len() as i128
                    || !self
                        .backwards(node)
                        .take(records.len())
                        .eq(records.iter().rev()) =>
            {
                Step::refuse("the stream has other records")
            }
            _ => Step::Next(state),
        }
    }

    fn describe(&mut self, (length, node): &State) -> String {
        let mut last: Vec<_> = self.backwards(*node).take(4).map(Value::as_str).collect();
        last.reverse();
        format!("length {length}, ending in [{}]", last.join(", "))
    }

    fn is_read_only(&self, request: &Request, _: Option<&()>) -> Option<bool> {
        Some(!matches!(request, Request::Append(records, _) if !records.is_empty()))
    }

    fn is_observation(&self, request: &Request, (): &()) -> bool {
        !matches!(request, Request::Append(_, [None, None]))
    }
}

impl Decode for Stream {
    fn decode(
        &mut self,
        request: &Event<'_>,
        response: Option<&Event<'_>>,
    ) -> Result<Option<Call<Self>>, String> {
        let number = |event: Option<&Event<'_>>, names| {
            event
                .and_then(|event| event.given(names))
                .map(integer)
                .transpose()
        };
        let request = match (&*request.function(), response) {
            ("append", _) => {
                let (expected, given) = (number(Some(request), CONDITIONS)?, request.value()?);
                if response.is_some_and(|response| response.rejects(request)) {
                    return Ok(expected.map(|expected| (Request::Rejected(expected), Some(()))));
                }
                let records = given.items().chain((!given.is_array()).then_some(given));
                Request::Append(
                    records.map(value).collect(),
                    [expected, number(response, &["offset"])?],
                )
            }
            ("read" | "length" | "tail" | "checktail", None) => return Ok(None),
            ("read", Some(response)) => Request::Read(
                number(Some(request), &["from"])?.unwrap_or(0),
                response.list()?.map(value).collect(),
            ),
            ("length" | "tail" | "checktail", Some(response)) => {
                Request::Append(Vec::new(), [None, Some(integer(response.value()?)?)])
            }
            _ => return unknown("append, read and length"),
        };
        Ok(Some((request, response.map(drop))))
    }
}
