//! A register with a version, which a put or a delete may name as its condition. An absent key has version 0.
//!
//! - `versioned` counts its puts, as the key/value server of MIT 6.5840 does. A delete starts the count again.
//! - `revisioned` chooses its versions. Numbers increase with each put, also across deletes, as etcd's `mod_revision` does.
//!   A tag belongs to one value, as the entity tags of RFC 9110 do.
//!
//! If a response hides the version, the state keeps what is known of it: a lower bound, and what conditions have ruled out.

mod conditions;
mod decode;
mod old_values;
mod responses;
mod results;
mod tags;

use std::collections::{BTreeMap, BTreeSet};

use sibcheck_checkers::{
    history::TimeNs,
    sequential::{Model, Step},
};

use super::{
    Convention, Options,
    event::{CanonicalValue, NULL, VersionToken},
    sentinels::Sentinels,
    shared_array::Array,
    written::ValueUses,
};

const ABSENT: VersionToken = VersionToken::Number(0);

/// Stands for any value that is written once, by a put that timed out, and never read.
const UNREAD: CanonicalValue = CanonicalValue::const_new("an unread value");

/// Stand for the first state of a key that may have been preloaded, and for its value if it was.
const UNTOUCHED: CanonicalValue = CanonicalValue::const_new("an unknown first value");
const PRELOADED: CanonicalValue = CanonicalValue::const_new("a preloaded value");

#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(super) struct VersionedModel {
    /// Whether each put adds 1.
    counts: bool,
    /// What is added to the numbers of a file, so that 0 means absent.
    shift: u64,
    restarts: bool,
    keeps_tombstones: bool,
    is_preloaded: bool,
    /// Whether some response has a version, and whether some bare `expected` is of a `cas`, or was written before.
    returns_versions: bool,
    expects_values: bool,
    /// Whether the user has said that it is a value, and whether it has had one that was written before.
    declares_values: bool,
    expects_written: bool,
    /// Whether it has had 0 or a version that may have been returned, and whether a write was accepted with that.
    expects_returned: bool,
    accepts_returned: bool,
    /// Whether some response has a version that is no number, and whether a write has returned a weak entity tag.
    returns_tags: bool,
    returns_weak_tags: bool,
    /// The path of the first condition that may be a value.
    expected_field: Option<String>,
    /// The first text in the user's field for a put if absent.
    first_mode: Option<CanonicalValue>,
    /// The first versions that were returned.
    returned: BTreeSet<VersionToken>,
    /// The tags that puts have expected without a rejection, although they were not among them.
    unseen_tags: BTreeSet<VersionToken>,
    reads_unseen_as_absent: bool,
    /// Whether a written or expected value is a hash of zeros.
    has_zeros: bool,
    responses: Vec<responses::Responses>,
    returns_old_values: bool,
    fills_results: bool,
    deletes_report_existence: bool,
    /// The keys from which a get has returned 0 or an empty text, with that value.
    zeros_read: BTreeSet<(u32, CanonicalValue)>,
    /// Whether a condition has a number, and how many have only a text, in which undeclared field.
    expects_numbers: bool,
    expected_texts: usize,
    field_of_texts: Option<String>,
    /// Whether such a text ends with a returned version. Any other single one is rather meant not to match.
    has_numbered_text: bool,
    sentinels: Sentinels,
    /// The name of a `cas` that has a pair as its value, whether any has a field for a condition, and whether there is any.
    cas_of_pair: Option<String>,
    has_conditional_cas: bool,
    has_cas: bool,
    /// Whether some put if absent has returned its own value, and whether some has returned null.
    has_own_results: bool,
    has_null_results: bool,
    results: results::Results,
    /// Whether a value was read that no earlier operation writes.
    has_unwritten: bool,
    /// The first such value that is 0 or a word for none, and whether reads are known to have another sign for that.
    word_for_none: Option<CanonicalValue>,
    has_read_null: bool,
    /// Whether a condition is a tag, unless it is a value.
    expects_tags: bool,
    /// What the file has: versions that are numbers, returned tags, a version 1, deletes, flags of success, and several keys.
    has_numbers: bool,
    has_tags: bool,
    has_first: bool,
    has_deletes: bool,
    has_flags: bool,
    has_keys: bool,
    /// Whether some results are in a field of their own, in a store that returns old values.
    has_outputs: bool,
    /// Whether a put if absent has returned something other than a flag.
    creates_may_return_values: bool,
    /// Whether an undeclared field has the old values of writes.
    has_undeclared_results: bool,
    /// The remark on the first rejected write that has found a value which no operation writes.
    unwritten_rejection: Option<String>,
    reuses_tags: bool,
    written: ValueUses<(u32, CanonicalValue)>,
    /// The aliases of the reads that have returned a value, and of those that have returned a version without one.
    reading_values: BTreeSet<u8>,
    reading_versions: BTreeSet<u8>,
    /// The version that each key had without a value before its first put, and whether one ever had another without a value.
    empty_starts: BTreeMap<u32, VersionToken>,
    is_emptied: bool,
    /// The keys that the operations so far have put.
    written_keys: BTreeSet<u32>,
    tags: tags::Tags,
    /// The first two tags that reads have returned without a value. If there is only one, it means absent.
    tags_of_absence: Vec<VersionToken>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct VersionedState {
    value: CanonicalValue,
    /// `None` if no response has shown it.
    version: Option<VersionToken>,
    /// The least number that the latest write can have.
    floor: u64,
    /// While the version is unknown: those that it is not, in order.
    excluded: Vec<VersionToken>,
    /// While the version is unknown: the latest tag that was seen, and its value.
    last_tag: Option<Box<(VersionToken, CanonicalValue)>>,
    /// The value that each reused tag has had since tags last started again.
    tagged: Array,
}

impl VersionedState {
    /// The state of a key before any write.
    fn first(value: CanonicalValue) -> Self {
        Self {
            version: (value == NULL).then_some(ABSENT),
            value,
            floor: 0,
            excluded: Vec::new(),
            last_tag: None,
            tagged: 0,
        }
    }
}

/// What an operation found, and what it wrote.
#[derive(Default, PartialEq, Eq, Hash)]
pub(super) struct VersionedRequest {
    key: u32,
    value: Option<CanonicalValue>,
    version: Option<VersionToken>,
    other_than: Option<VersionToken>,
    /// Whether it found some value.
    is_present: bool,
    /// A number that the version does not exceed.
    at_most: Option<u64>,
    put: Option<(CanonicalValue, Option<VersionToken>)>,
    /// Whether it does nothing if it finds another version.
    may_be_rejected: bool,
    /// Whether it does nothing if it finds the value that it writes.
    may_find_own: bool,
    /// What a write has returned, until the whole file shows what that means.
    open_result: Option<Box<responses::OpenResult>>,
    /// A value that it has not found.
    other_value: Option<CanonicalValue>,
    /// What a condition has that may be a value, and whether that was rejected, until the whole file shows if it is a value or a version.
    expected: Option<Box<(CanonicalValue, bool)>>,
}

impl VersionedModel {
    pub(super) fn new(counts: bool, options: &Options) -> Self {
        let follows = |convention| options.conventions.contains(&convention);
        let keeps_tombstones = follows(Convention::DeletesHaveVersions);
        Self {
            counts,
            shift: follows(Convention::VersionsFromZero).into(),
            restarts: counts && !keeps_tombstones || follows(Convention::VersionsRestart),
            keeps_tombstones,
            returns_old_values: follows(Convention::ReturnsOldValue),
            fills_results: follows(Convention::FillsResults),
            deletes_report_existence: follows(Convention::DeletesReportExistence),
            reuses_tags: follows(Convention::ReusesTags),
            is_preloaded: !counts && follows(Convention::Preloaded),
            ..Self::default()
        }
    }

    const fn is_ordered(&self) -> bool {
        let are_values = self.returns_versions && self.compares_values();
        self.counts || self.has_numbers && !self.has_tags && (!self.expects_tags || are_values)
    }

    /// Whether all conditions are texts in an undeclared field, while all versions are numbers.
    const fn never_matches(&self) -> bool {
        self.field_of_texts.is_some()
            && self.returns_versions
            && !self.expects_numbers
            && !self.returns_tags
    }

    /// Whether a bare `expected` is a value. Clients can hardly expect versions that they never get.
    const fn compares_values(&self) -> bool {
        self.declares_values
            || self.expects_values && !self.returns_versions
            || self.expects_written && (!self.expects_returned || self.never_matches())
    }

    /// Notes that a state has a version, unless it cannot have it.
    fn reveal(&self, state: &mut VersionedState, version: Option<&VersionToken>) -> bool {
        let Some(version) = version else {
            return true;
        };
        if let Some(known) = &state.version {
            return known == version;
        }
        let number = match version.number() {
            Some(number) if self.is_ordered() => number,
            _ => state.floor,
        };
        let fits = *version != ABSENT && number >= state.floor && !state.excluded.contains(version);
        state.version = Some(version.clone());
        state.floor = number;
        state.excluded.clear();
        state.last_tag = None;
        fits
    }

    /// Notes that a state has not a version, unless it must have it.
    fn rule_out(&self, state: &mut VersionedState, version: &VersionToken) -> bool {
        let is_below = self.is_ordered() && version.number() < Some(state.floor);
        if state.version.is_none()
            && *version != ABSENT
            && !is_below
            && let Err(place) = state.excluded.binary_search(version)
        {
            state.excluded.insert(place, version.clone());
            while self.is_ordered()
                && state.excluded.first() == Some(&VersionToken::Number(state.floor))
            {
                state.excluded.remove(0);
                state.floor = state.floor.saturating_add(1);
            }
        }
        state.version.as_ref() != Some(version)
    }

    /// The value that an operation has found, if none of those so far writes it.
    fn unwritten<'r>(&self, request: &'r VersionedRequest) -> Option<&'r CanonicalValue> {
        let expected = request.expected.as_deref();
        let accepted = expected.filter(|(_, is_rejected)| !is_rejected && self.compares_values());
        let found = request.value.as_ref().or(accepted.map(|(value, _)| value));
        found.filter(|value| {
            **value != NULL && self.written.of(&(request.key, (*value).clone())).writes == 0
        })
    }

    /// The state after an operation.
    fn next(
        &mut self,
        state: &VersionedState,
        request: &VersionedRequest,
    ) -> Result<VersionedState, &'static str> {
        let next = self.apply(state, request)?;
        self.tags.remember(request.key, next)
    }

    fn apply(
        &self,
        state: &VersionedState,
        request: &VersionedRequest,
    ) -> Result<VersionedState, &'static str> {
        let mut old = state.clone();
        if request.may_find_own && matches!(&request.put, Some((own, _)) if *own == old.value) {
            return Ok(old);
        }
        if old.value == PRELOADED
            && let Some(found) = request.value.as_ref().filter(|value| **value != NULL)
        {
            old.value.clone_from(found);
        }
        if !self.reveal(&mut old, request.version.as_ref())
            || request.at_most.is_some_and(|most| most < old.floor)
        {
            return Err("the key has another version");
        } else if request
            .value
            .as_ref()
            .is_some_and(|value| *value != old.value)
        {
            let expects_absent = request.put.is_some() && request.value == Some(NULL);
            return Err(if expects_absent {
                "the key exists"
            } else {
                "the key has another value"
            });
        } else if request.is_present && old.value == NULL
            || request.other_value.as_ref() == Some(&old.value)
            || request
                .other_than
                .as_ref()
                .is_some_and(|other| !self.rule_out(&mut old, other))
        {
            return Err("its condition gives the opposite result");
        }
        let Some((value, version)) = &request.put else {
            return Ok(old);
        };
        let cannot_follow = "its new version cannot follow the old one";
        if *value == NULL && !self.keeps_tombstones {
            // A delete may return the version that it has deleted, and anything if there was none.
            let number = version
                .as_ref()
                .and_then(VersionToken::number)
                .filter(|number| {
                    *number > 0 && old.value != NULL && self.is_ordered() && !self.restarts
                });
            let floor = Some(number.unwrap_or(old.floor))
                .filter(|floor| *floor >= old.floor)
                .ok_or(cannot_follow)?;
            return Ok(VersionedState {
                value: NULL,
                version: Some(ABSENT),
                floor: if self.restarts { 0 } else { floor },
                excluded: Vec::new(),
                last_tag: None,
                tagged: if self.restarts { 0 } else { old.tagged },
            });
        }
        let floor = old.floor.saturating_add(self.is_ordered().into());
        let mut new = VersionedState {
            value: value.clone(),
            version: self.counts.then_some(VersionToken::Number(floor)),
            floor,
            excluded: Vec::new(),
            last_tag: None,
            tagged: old.tagged,
        };
        if !self.is_ordered() {
            let seen = old
                .version
                .filter(|tag| *tag != ABSENT)
                .map(|tag| Box::new((tag, old.value)));
            new.last_tag = seen.or(old.last_tag);
            let outdated = new
                .last_tag
                .as_deref()
                .filter(|(_, its)| its != value || *value == UNREAD);
            new.excluded.extend(outdated.map(|(tag, _)| tag.clone()));
        }
        self.reveal(&mut new, version.as_ref())
            .then_some(new)
            .ok_or(cannot_follow)
    }
}

impl Model for VersionedModel {
    type State = VersionedState;
    type Request = VersionedRequest;
    type Response = ();

    fn initial(&mut self) -> VersionedState {
        VersionedState::first(if self.is_preloaded { UNTOUCHED } else { NULL })
    }

    fn step(
        &mut self,
        state: &VersionedState,
        request: &VersionedRequest,
        _: Option<&()>,
    ) -> Step<VersionedState> {
        if state.value == UNTOUCHED {
            let firsts = [NULL, PRELOADED].map(VersionedState::first);
            let next = firsts
                .iter()
                .filter_map(|first| self.next(first, request).ok());
            let unchanged = request.may_be_rejected.then(|| state.clone());
            let next: Vec<_> = next.chain(unchanged).collect();
            if next.is_empty() {
                return Step::refuse("no first state of the key allows it");
            }
            return Step::OneOf(next);
        }
        let next = self.next(state, request);
        let expected = match &request.version {
            Some(expected) if request.may_be_rejected => expected,
            _ => return next.map_or_else(Step::refuse, Step::Next),
        };
        let mut same = state.clone();
        Step::OneOf(
            next.into_iter()
                .chain(self.rule_out(&mut same, expected).then_some(same))
                .collect(),
        )
    }

    fn describe(
        &mut self,
        VersionedState {
            value,
            version,
            floor,
            ..
        }: &VersionedState,
    ) -> String {
        let floor = floor.saturating_sub(self.shift);
        match version {
            Some(VersionToken::Number(0)) if floor > 0 => format!("{value} after version {floor}"),
            Some(VersionToken::Number(number)) => {
                format!("{value} at version {}", number.saturating_sub(self.shift))
            }
            Some(tag) => format!("{value} at version {tag}"),
            None if self.is_ordered() => format!("{value} at version {floor} or later"),
            None => format!("{value} at an unknown version"),
        }
    }

    fn is_read_only(&self, request: &VersionedRequest, _: Option<&()>) -> Option<bool> {
        // A read may reveal a version, or a rejection rule one out. But where it changes nothing, placing it loses no order.
        Some(request.put.is_none())
    }

    fn is_observation(&self, request: &VersionedRequest, (): &()) -> bool {
        !request.may_be_rejected
            && (request.version.is_some()
                || request.value.is_some()
                || request.is_present
                || request.other_value.is_some()
                || !matches!(request.put, Some((_, None))))
    }

    fn is_too_late(
        &self,
        state: &VersionedState,
        request: &VersionedRequest,
        _: Option<&()>,
    ) -> bool {
        let number =
            |version: Option<&VersionToken>| version?.number().filter(|number| *number > 0);
        let written = request
            .put
            .as_ref()
            .filter(|(value, _)| *value != NULL)
            .and_then(|(_, version)| number(version.as_ref()));
        let only_grows = !self.restarts || !self.has_deletes;
        only_grows
            && !request.may_be_rejected
            && (number(request.version.as_ref()).is_some_and(|found| found < state.floor)
                || written.is_some_and(|new| new <= state.floor))
    }

    fn shared_bytes(&self) -> u64 {
        self.tags.arrays.bytes()
    }

    fn deadline(&self, request: &VersionedRequest) -> Option<TimeNs> {
        // A read may have found the same value preloaded.
        let put = if self.is_preloaded {
            None
        } else {
            request.put.as_ref()
        };
        let (value, _) = put.filter(|(value, _)| *value != NULL)?;
        self.written.of(&(request.key, value.clone())).deadline()
    }
}
