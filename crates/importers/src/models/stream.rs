//! An append-only stream of records, in which an append may name the length that it expects, as in S2's `match_seq_num`.
//!
//! A record never moves, so all reads together say which one is at each offset that was read. Each append is held to that,
//! and a state needs only the length, and the number of appends if versions count those.

use std::{
    cmp::Ordering,
    collections::{BTreeMap, BTreeSet},
};

use sibcheck_checkers::{
    history::TimeNs,
    raw_json::Raw,
    sequential::{Call, Model, Step},
};

use super::{
    Convention, Decode, Options,
    conditions::{existence, has_declared_text, is_forced},
    event::{
        CanonicalValue, ModelEvent, REQUEST, RESPONSE, integer, unknown_function_error, value,
    },
    schema::Schema,
    sentinels::Sentinels,
    written::ValueUses,
};
use crate::import::{
    FieldRole, OtherRoles,
    mapping::{
        outcome::{is_success, plain},
        roles::Role,
    },
};

/// How the refusal of an append begins that a read contradicts.
pub(super) const READ_LATER: &str = "a read shows";

/// The fewest appends that may show versions under the usual names to count otherwise.
const MIN_FOR_OTHER_COUNT: usize = 10;

#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(super) struct Stream {
    /// The record at each key and offset, according to the first read of it.
    records: BTreeMap<(u32, i128), CanonicalValue>,
    /// The last offset at which a record was read.
    offsets: BTreeMap<(u32, CanonicalValue), i128>,
    written: ValueUses<(u32, CanonicalValue)>,
    /// The keys with an append of no records, which may create an empty stream.
    may_be_empty: BTreeSet<u32>,
    /// Whether some append has returned a number that is no status code.
    has_lengths: bool,
    /// Whether versions count appends, and whether that differs from counting records.
    counts_appends: bool,
    has_batches: bool,
    /// Whether the user has named a field for versions, and the number of appends that were not rejected.
    declares_versions: bool,
    appends: usize,
    sentinels: Sentinels,
}

/// What a condition or a response says of a stream.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Size {
    Records(i128),
    Appends(i128),
}

impl Size {
    /// The size before an append of `count` records.
    const fn before(self, count: i128) -> Self {
        match self {
            Self::Records(length) => Self::Records(length.saturating_sub(count)),
            Self::Appends(appends) => Self::Appends(appends.saturating_sub(1)),
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct StreamState {
    length: i128,
    /// Stays 0 unless versions count appends.
    appends: i128,
}

impl StreamState {
    fn compare(self, size: Size) -> Ordering {
        match size {
            Size::Records(length) => self.length.cmp(&length),
            Size::Appends(appends) => self.appends.cmp(&appends),
        }
    }
}

#[derive(PartialEq, Eq, Hash)]
pub(super) struct Append {
    key: u32,
    records: Vec<CanonicalValue>,
    /// Whether it requires earlier records.
    if_present: bool,
    /// The sizes that it has found according to its condition, its response, and the reads.
    expected: Option<Size>,
    returned: Option<Size>,
    read_at: Option<Size>,
    /// Whether the returned one follows from a result that may be a status code.
    may_be_code: bool,
}

#[derive(PartialEq, Eq, Hash)]
pub(super) enum StreamRequest {
    Append(Append),
    /// An append that did not find this size.
    Rejected(Size),
    Version(Size),
    /// The least and the greatest length that a read allows.
    Length(i128, i128),
    /// A read that differs from another at this offset.
    Differs(i128),
    BeyondLimit,
}

impl Model for Stream {
    type State = StreamState;
    type Request = StreamRequest;
    type Response = ();

    fn initial(&mut self) -> StreamState {
        StreamState::default()
    }

    fn step(
        &mut self,
        &state: &StreamState,
        request: &StreamRequest,
        _: Option<&()>,
    ) -> Step<StreamState> {
        match request {
            StreamRequest::Append(append) => self.append(state, append),
            StreamRequest::Rejected(expected) if state.compare(*expected).is_eq() => {
                Step::refuse("its condition holds")
            }
            StreamRequest::Version(size) if state.compare(*size).is_ne() => {
                Step::refuse("the stream has another version")
            }
            StreamRequest::Length(least, most) if !(*least..=*most).contains(&state.length) => {
                Step::refuse("the stream has another length")
            }
            StreamRequest::BeyondLimit => {
                Step::refuse("it has returned more records than its limit")
            }
            StreamRequest::Differs(offset) => {
                Step::refuse(format!("the stream has another record at offset {offset}"))
            }
            _ => Step::Next(state),
        }
    }

    fn describe(&mut self, StreamState { length, appends }: &StreamState) -> String {
        if self.counts_appends {
            format!("length {length} after {appends} appends")
        } else {
            format!("length {length}")
        }
    }

    fn is_read_only(&self, request: &StreamRequest, _: Option<&()>) -> Option<bool> {
        Some(
            !matches!(request, StreamRequest::Append(append) if !append.records.is_empty() || self.counts_appends),
        )
    }

    fn is_observation(&self, request: &StreamRequest, (): &()) -> bool {
        !matches!(
            request,
            StreamRequest::Append(Append {
                expected: None,
                returned: None,
                if_present: false,
                ..
            })
        )
    }

    fn is_too_late(&self, state: &StreamState, request: &StreamRequest, _: Option<&()>) -> bool {
        match request {
            StreamRequest::Append(append) => [append.expected, append.returned, append.read_at]
                .iter()
                .flatten()
                .any(|found| state.compare(*found).is_gt()),
            StreamRequest::Version(size) => state.compare(*size).is_gt(),
            StreamRequest::Length(_, most) => *most < state.length,
            _ => false,
        }
    }

    fn deadline(&self, request: &StreamRequest) -> Option<TimeNs> {
        let StreamRequest::Append(Append { key, records, .. }) = request else {
            return None;
        };
        records
            .iter()
            .filter_map(|record| self.written.of(&(*key, record.clone())).deadline())
            .min()
    }
}

impl Stream {
    pub(super) fn new(options: &Options) -> Self {
        let mut roles = options.fields.iter().map(|field| field.role);
        Self {
            counts_appends: options
                .conventions
                .contains(&Convention::VersionsCountAppends),
            declares_versions: roles
                .any(|role| matches!(role, Role::Version | Role::Etag | Role::Condition)),
            ..Self::default()
        }
    }

    fn append(&self, state: StreamState, append: &Append) -> Step<StreamState> {
        let StreamState { length, appends } = state;
        let differs = |found: Option<Size>| found.is_some_and(|found| state.compare(found).is_ne());
        if differs(append.expected) || differs(append.returned) {
            return Step::refuse("the stream has another length");
        } else if append.if_present && length == 0 && !self.may_be_empty.contains(&append.key) {
            return Step::refuse("the stream does not exist");
        } else if differs(append.read_at) {
            return Step::refuse("a read shows it at another offset");
        }
        for (offset, record) in (length..).zip(&append.records) {
            let read = self.records.get(&(append.key, offset));
            if let Some(read) = read.filter(|read| *read != record) {
                return Step::refuse(format!("{READ_LATER} {read} at offset {offset}"));
            }
        }
        Step::Next(StreamState {
            length: length + append.records.len() as i128,
            appends: appends + i128::from(self.counts_appends),
        })
    }

    /// What an append has done or found, unless it was rejected for an unknown reason.
    fn decode_append(&mut self, event: &ModelEvent<'_>) -> Result<Option<StreamRequest>, String> {
        let (expected, if_present) = conditions(event)?;
        let given = event.value(REQUEST)?;
        event.reject_if(event.boolean_result() == Some(false));
        // The conventions say what -1 means.
        if event
            .peek(REQUEST, Role::Condition)
            .is_none_or(|(_, own)| own.0 != "-1")
            && expected.is_none()
        {
            self.sentinels.note(event, true);
        }
        if event.is_rejected() {
            return Ok(match (expected, if_present) {
                (None, true) => Some(StreamRequest::Length(0, 0)),
                (Some(expected), false) if !event.is_missing() => {
                    Some(StreamRequest::Rejected(expected))
                }
                _ => None,
            });
        }
        let single = (!given.is_array()).then_some(given);
        let records: Vec<_> = given.items().chain(single).map(value).collect();
        self.may_be_empty
            .extend(records.is_empty().then_some(event.key));
        for record in &records {
            self.written.write((event.key, record.clone()));
        }
        let count = records.len() as i128;
        self.has_batches |= count != 1;
        self.appends += 1;
        let before = new_size(event)?.map(|size| size.before(count));
        let returned = offset(event, RESPONSE, Role::Offset)?
            .map(Size::Records)
            .or(before);
        let by_result = returned
            .is_none()
            .then(|| size_by_result(event, count))
            .flatten();
        // If all appends return a code of success, none has returned the first length.
        let may_be_code = by_result
            .and(event.result())
            .is_some_and(|code| is_success(code) && integer(code).is_ok_and(|code| count < code));
        self.has_lengths |= by_result.is_some() && !may_be_code;
        Ok(Some(StreamRequest::Append(Append {
            key: event.key,
            records,
            if_present,
            expected,
            returned: returned.or(by_result),
            may_be_code,
            read_at: None,
        })))
    }

    /// Notes the records that a read has returned from an offset on.
    fn read(&mut self, from: i128, event: &ModelEvent<'_>) -> Result<StreamRequest, String> {
        let mut end = from;
        for record in event.list()?.map(value) {
            if *self
                .records
                .entry((event.key, end))
                .or_insert_with(|| record.clone())
                != record
            {
                return Ok(StreamRequest::Differs(end));
            }
            self.offsets.insert((event.key, record.clone()), end);
            self.written.read((event.key, record), event.completed);
            end = end.saturating_add(1);
        }
        let least = if end == from { 0 } else { end };
        let Some(limit) = event.get_non_null(REQUEST, Role::Limit) else {
            return Ok(StreamRequest::Length(least, end));
        };
        // A limit of 0 or less stands for none.
        let order = integer(limit).ok().map(|limit| {
            if limit > 0 {
                (end - from).cmp(&limit)
            } else {
                Ordering::Less
            }
        });
        // Only a limit that does not count records suggests the convention.
        let is_hint = if matches!(order, None | Some(Ordering::Greater)) {
            event.follows(Convention::LimitIsHint)
        } else {
            event.options.conventions.contains(&Convention::LimitIsHint)
        };
        Ok(match order {
            _ if is_hint => StreamRequest::Length(least, i128::MAX),
            Some(Ordering::Greater) => StreamRequest::BeyondLimit,
            Some(Ordering::Equal) => StreamRequest::Length(least, i128::MAX),
            _ => StreamRequest::Length(least, end),
        })
    }
}

/// The size of a stream at a version, unless that stands for any. The words are those of `EventStoreDB`.
fn size_at(version: Raw<'_>, event: &ModelEvent<'_>) -> Result<Option<Size>, String> {
    let number = match &*plain(version.0) {
        "nostream" => return Ok(Some(Size::Records(0))),
        "any" | "streamexists" => return Ok(None),
        _ => integer(version).map_err(|problem| {
            format!("{problem}; the words for a condition are no_stream, stream_exists and any; declare others with --field if-absent=PATH=TEXT or force=PATH=TEXT")
        })?,
    };
    let count = number.saturating_add(event.follows(Convention::VersionsFromZero).into());
    if count < 0 {
        return Ok(None);
    }
    let count = count - i128::from(event.follows(Convention::VersionsFromTwo));
    Ok(Some(if event.follows(Convention::VersionsCountAppends) {
        Size::Appends(count)
    } else {
        Size::Records(count)
    }))
}

/// The offset with a role, counted from 0.
fn offset(event: &ModelEvent<'_>, side: usize, role: Role) -> Result<Option<i128>, String> {
    let given = event.get_non_null(side, role).map(integer).transpose().map_err(|problem| {
        format!("{problem}; an offset counts records; if this field is another kind of position, give --field ignore=PATH")
    })?;
    Ok(given.map(|number| number.saturating_sub(event.follows(Convention::OffsetsFromOne).into())))
}

/// The size that an append expects.
fn expected_size(event: &ModelEvent<'_>) -> Result<Option<Size>, String> {
    let given = event.get_non_null(REQUEST, Role::ExpectedLength);
    let has_condition = event.schema.declares(Role::Condition);
    match if has_condition { None } else { given } {
        Some(Raw("-1")) if event.follows(Convention::MinusOneIsAny) => Ok(None),
        Some(_)
            if event
                .peek(REQUEST, Role::ExpectedLength)
                .is_some_and(|(path, _)| path.name == "expectedoffset") =>
        {
            Ok(offset(event, REQUEST, Role::ExpectedLength)?.map(Size::Records))
        }
        Some(length) => Ok(Some(Size::Records(integer(length)?))),
        None => {
            let version = event
                .get_non_null(REQUEST, Role::Condition)
                .filter(|version| {
                    version.0 != "\"*\"" && !has_declared_text(event, Role::Condition)
                });
            let Some(version) = version else {
                return Ok(None);
            };
            if version.0 == "-1" {
                return Ok((!event.follows(Convention::MinusOneIsAny)).then_some(Size::Records(0)));
            }
            let is_next = integer(version).is_ok() && event.follows(Convention::NamesNextVersion);
            Ok(size_at(version, event)?.map(|size| if is_next { size.before(1) } else { size }))
        }
    }
}

/// The size that an append expects by all its conditions, and whether it requires earlier records.
fn conditions(event: &ModelEvent<'_>) -> Result<(Option<Size>, bool), String> {
    let expected = expected_size(event)?;
    if is_forced(event) {
        return Ok((None, false));
    }
    let (if_absent, if_present) = existence(event);
    let word = event.peek(REQUEST, Role::Condition);
    let must_exist = word.is_some_and(|(_, word)| plain(word.0) == "streamexists");
    Ok((
        expected.or(if_absent.then_some(Size::Records(0))),
        if_present || must_exist,
    ))
}

/// The size after an append, if the user has named the field with its version.
fn new_size(event: &ModelEvent<'_>) -> Result<Option<Size>, String> {
    if !event.schema.declares(Role::Version) {
        return Ok(None);
    }
    event
        .get_non_null(RESPONSE, Role::Version)
        .map_or(Ok(None), |version| size_at(version, event))
}

/// The size that an append of `count` records has found, if its result is a number. That is the new version, which is usually the length.
fn size_by_result(event: &ModelEvent<'_>, count: i128) -> Option<Size> {
    let result = event.response().and(event.result())?;
    let is_outcome = event.outcomes().any(|rule| rule.matches(result));
    if is_outcome || integer(result).is_err() {
        return None;
    }
    let is_before = event.follows(Convention::ReturnsOldValue);
    let size = size_at(result, event).ok()??;
    let is_ignored = event.follows(Convention::ReturnsNoValue);
    (!is_ignored).then_some(if is_before { size } else { size.before(count) })
}

/// The reading in which an expected offset is that of the last record, which is a version.
fn offset_as_version(schema: &Schema<'_>) -> Option<OtherRoles> {
    let mut paths = schema.paths.iter();
    let path = paths.find(|path| path.name == "expectedoffset" && path.is_used())?;
    let is_open = !schema.declares(Role::ExpectedLength) && !schema.declares(Role::Condition);
    is_open.then(|| OtherRoles {
        assumed: vec![FieldRole::new(Role::ExpectedLength, &path.text)],
        other: vec![FieldRole::new(Role::Condition, &path.text)],
        is_stricter: false,
    })
}

impl Decode for Stream {
    fn decode(&mut self, event: &ModelEvent<'_>) -> Result<Option<Call<Self>>, String> {
        let request = match &*event.function() {
            "append" => {
                return Ok(self
                    .decode_append(event)?
                    .map(|request| (request, event.response())));
            }
            "read" | "length" | "tail" | "checktail" | "version" if !event.has_read() => {
                return Ok(None);
            }
            "read" if event.get_non_null(REQUEST, Role::From) == Some(Raw("\"start\"")) => {
                self.read(0, event)?
            }
            "read" => {
                let from = offset(event, REQUEST, Role::From)?;
                // Where offsets begin at 1, 0 also means the beginning.
                let is_start = event.get_non_null(REQUEST, Role::From) == Some(Raw("0"));
                let from = if is_start { 0 } else { from.unwrap_or(0) };
                if from < 0 {
                    return Err("a negative offset may count from the end, or mean the beginning; record the position, or give --field ignore=PATH if all reads start at the beginning".to_owned());
                }
                self.read(from, event)?
            }
            "length" | "tail" | "checktail" => {
                let length = if event.is_missing() {
                    0
                } else {
                    integer(event.value(RESPONSE)?)?
                };
                StreamRequest::Length(length, length)
            }
            "version" => {
                let is_empty = event.is_missing() || event.value(RESPONSE)?.is_null();
                let size = if is_empty {
                    None
                } else {
                    size_at(event.value(RESPONSE)?, event)?
                };
                StreamRequest::Version(size.unwrap_or(Size::Records(0)))
            }
            _ => return unknown_function_error("append, read, length and version"),
        };
        Ok(Some((request, event.response())))
    }

    fn other_roles(&self, schema: &Schema<'_>) -> impl IntoIterator<Item = OtherRoles> {
        let of_sentinel = self.sentinels.other_roles(schema);
        offset_as_version(schema).into_iter().chain(of_sentinel)
    }

    fn allows(&self, convention: Convention) -> bool {
        let has_evidence = self.declares_versions || self.appends >= MIN_FOR_OTHER_COUNT;
        match convention {
            Convention::VersionsFromTwo => has_evidence,
            Convention::VersionsCountAppends => has_evidence && self.has_batches,
            _ => true,
        }
    }

    /// Makes the records that nobody has read alike, and gives an append the offset at which it alone can have been read.
    fn refine(&mut self, call: &mut Option<Call<Self>>) {
        let Some((
            StreamRequest::Append(Append {
                key,
                records,
                returned,
                may_be_code,
                read_at,
                ..
            }),
            _,
        )) = call
        else {
            return;
        };
        returned.take_if(|_| *may_be_code && !self.has_lengths);
        for (at, record) in (0..).zip(records) {
            let place = (*key, record.clone());
            match self.offsets.get(&place) {
                None => record.clear(),
                Some(offset) if self.written.of(&place).writes == 1 => {
                    *read_at = Some(Size::Records(offset - at));
                }
                Some(_) => {}
            }
        }
    }
}
