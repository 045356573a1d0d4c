//! An append-only stream of records, in which an append may name the length that it expects, as in S2's `match_seq_num`.
//!
//! A record never moves, so all reads together say which one is at each offset that was read. Each append is held to that,
//! and a state needs only the length.

use std::collections::BTreeMap;

use sibcheck_checkers_core::raw_json::Raw;

use super::{
    Convention, Decode,
    conditions::is_forced,
    event::{Event, REQUEST, RESPONSE, Value, integer, unknown, value},
    written::Written,
};
use crate::{
    history::TimeNs,
    import::{outcome::plain, roles::Role},
    sequential::{Call, Model, Step},
};

/// How the refusal of an append begins that a read contradicts.
pub(super) const READ_LATER: &str = "a read shows";

#[derive(Default)]
pub(super) struct Stream {
    /// The record at each key and offset, according to the first read of it.
    records: BTreeMap<(u32, i128), Value>,
    /// The last offset at which a record was read.
    offsets: BTreeMap<(u32, Value), i128>,
    written: Written<(u32, Value)>,
}

#[derive(PartialEq, Eq, Hash)]
pub(super) enum Request {
    /// The key, the records, and the lengths that its condition, its response and the reads say it found.
    Append(u32, Vec<Value>, [Option<i128>; 3]),
    /// An append that did not find this length.
    Rejected(i128),
    /// The least and the greatest length that a read allows.
    Length(i128, i128),
    /// A read that differs from another at this offset.
    Differs(i128),
}

impl Model for Stream {
    type State = i128;
    type Request = Request;
    type Response = ();

    fn initial(&mut self) -> i128 {
        0
    }

    fn step(&mut self, &length: &i128, request: &Request, _: Option<&()>) -> Step<i128> {
        match request {
            Request::Append(_, _, [expected, returned, _])
                if [expected, returned]
                    .iter()
                    .any(|found| found.is_some_and(|found| found != length)) =>
            {
                Step::refuse("the stream has another length")
            }
            Request::Append(_, _, [.., Some(offset)]) if *offset != length => {
                Step::refuse("a read shows it at another offset")
            }
            Request::Append(key, records, _) => {
                for (offset, record) in (length..).zip(records) {
                    if let Some(read) = self
                        .records
                        .get(&(*key, offset))
                        .filter(|read| *read != record)
                    {
                        return Step::refuse(format!("{READ_LATER} {read} at offset {offset}"));
                    }
                }
                Step::Next(length + records.len() as i128)
            }
            Request::Rejected(expected) if *expected == length => {
                Step::refuse("its condition holds")
            }
            Request::Length(least, most) if !(*least..=*most).contains(&length) => {
                Step::refuse("the stream has another length")
            }
            Request::Differs(offset) => {
                Step::refuse(format!("the stream has another record at offset {offset}"))
            }
            _ => Step::Next(length),
        }
    }

    fn describe(&mut self, length: &i128) -> String {
        format!("length {length}")
    }

    fn is_read_only(&self, request: &Request, _: Option<&()>) -> Option<bool> {
        Some(!matches!(request, Request::Append(_, records, _) if !records.is_empty()))
    }

    fn is_observation(&self, request: &Request, (): &()) -> bool {
        !matches!(request, Request::Append(_, _, [None, None, _]))
    }

    fn is_too_late(&self, length: &i128, request: &Request, _: Option<&()>) -> bool {
        match request {
            Request::Append(_, _, found) => found.iter().flatten().any(|found| found < length),
            Request::Length(_, most) => most < length,
            _ => false,
        }
    }

    fn deadline(&self, request: &Request) -> Option<TimeNs> {
        let Request::Append(key, records, _) = request else {
            return None;
        };
        records
            .iter()
            .filter_map(|record| self.written.of(&(*key, record.clone())).deadline())
            .min()
    }
}

impl Stream {
    /// Notes the records that a read has returned from an offset on.
    fn read(&mut self, from: i128, event: &Event<'_>) -> Result<Request, String> {
        let mut end = from;
        for record in event.list()?.map(value) {
            if end < 0
                || *self
                    .records
                    .entry((event.key, end))
                    .or_insert_with(|| record.clone())
                    != record
            {
                return Ok(Request::Differs(end));
            }
            self.offsets.insert((event.key, record.clone()), end);
            self.written.read((event.key, record), event.completed);
            end = end.saturating_add(1);
        }
        let limit = event
            .given(REQUEST, Role::Limit)
            .and_then(|limit| integer(limit).ok());
        let is_full = limit.is_some_and(|limit| limit > 0 && limit == end - from);
        let least = if end == from { 0 } else { end };
        Ok(Request::Length(
            least,
            if is_full { i128::MAX } else { end },
        ))
    }
}

/// The length of a stream at a version, unless that stands for any. The words are those of `EventStoreDB`.
fn length_at(version: Raw<'_>, event: &Event<'_>) -> Result<Option<i128>, String> {
    Ok(match &*plain(version.0) {
        "nostream" => Some(0),
        "any" | "streamexists" => None,
        _ => {
            let number = integer(version).map_err(|problem| {
                format!("{problem}; the words for a condition are no_stream, stream_exists and any")
            })?;
            let shift = event.follows(Convention::VersionsFromZero).into();
            Some(number.saturating_add(shift)).filter(|length| *length >= 0)
        }
    })
}

/// The offset with a role, counted from 0.
fn offset(event: &Event<'_>, side: usize, role: Role) -> Result<Option<i128>, String> {
    let given = event.given(side, role).map(integer).transpose()?;
    Ok(given.map(|number| number.saturating_sub(event.follows(Convention::OffsetsFromOne).into())))
}

/// The length that an append expects.
fn expected_length(event: &Event<'_>) -> Result<Option<i128>, String> {
    match event
        .given(REQUEST, Role::ExpectedLength)
        .filter(|_| !event.schema.declares(Role::Condition))
    {
        Some(Raw("-1")) if event.follows(Convention::MinusOneIsAny) => Ok(None),
        Some(_)
            if event
                .peek(REQUEST, Role::ExpectedLength)
                .is_some_and(|(path, _)| path.name == "expectedoffset") =>
        {
            offset(event, REQUEST, Role::ExpectedLength)
        }
        Some(length) => integer(length).map(Some),
        None => {
            let Some(version) = event.given(REQUEST, Role::Condition) else {
                return Ok(None);
            };
            let is_next = integer(version).is_ok() && event.names_next_version();
            Ok(length_at(version, event)?.map(|length| length - i128::from(is_next)))
        }
    }
}

/// The length after an append, if the user has named the field with its version.
fn new_length(event: &Event<'_>) -> Result<Option<i128>, String> {
    if !event.schema.declares(Role::Version) {
        return Ok(None);
    }
    event
        .given(RESPONSE, Role::Version)
        .map_or(Ok(None), |version| length_at(version, event))
}

impl Decode for Stream {
    fn decode(&mut self, event: &Event<'_>) -> Result<Option<Call<Self>>, String> {
        let request = match &*event.function() {
            "append" => {
                let expected = expected_length(event)?.filter(|_| !is_forced(event));
                let given = event.value(REQUEST)?;
                event.reject_if(event.flag() == Some(false));
                if event.is_rejected() {
                    return Ok(expected
                        .filter(|_| !event.is_missing())
                        .map(|expected| (Request::Rejected(expected), Some(()))));
                }
                let records: Vec<_> = given
                    .items()
                    .chain((!given.is_array()).then_some(given))
                    .map(value)
                    .collect();
                for record in &records {
                    self.written.write((event.key, record.clone()));
                }
                let offset = offset(event, RESPONSE, Role::Offset)?
                    .or(new_length(event)?
                        .map(|length| length.saturating_sub(records.len() as i128)));
                Request::Append(event.key, records, [expected, offset, None])
            }
            "read" | "length" | "tail" | "checktail" if !event.has_read() => return Ok(None),
            "read" if event.given(REQUEST, Role::From) == Some(Raw("\"start\"")) => {
                self.read(0, event)?
            }
            "read" => {
                let from = offset(event, REQUEST, Role::From)?;
                // Where offsets begin at 1, 0 also means the beginning.
                let is_start = event.given(REQUEST, Role::From) == Some(Raw("0"));
                self.read(from.filter(|_| !is_start).unwrap_or(0), event)?
            }
            "length" | "tail" | "checktail" => {
                let length = if event.is_missing() {
                    0
                } else {
                    integer(event.value(RESPONSE)?)?
                };
                Request::Length(length, length)
            }
            _ => return unknown("append, read and length"),
        };
        Ok(Some((request, event.response())))
    }

    /// Makes the records that nobody has read alike, and gives an append the offset at which it alone can have been read.
    fn refine(&mut self, call: &mut Option<Call<Self>>) {
        let Some((Request::Append(key, records, [.., found]), _)) = call else {
            return;
        };
        for (at, record) in (0..).zip(records) {
            let place = (*key, record.clone());
            match self.offsets.get(&place) {
                None => record.clear(),
                Some(offset) if self.written.of(&place).writes == 1 => *found = Some(offset - at),
                Some(_) => {}
            }
        }
    }
}
