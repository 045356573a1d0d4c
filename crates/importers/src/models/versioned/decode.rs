//! Reads what the events of a versioned store have found and written.

use sibcheck_checkers::{ending::Ending, raw_json::Raw, sequential::Call};

use super::{
    ABSENT, UNREAD, VersionedModel, VersionedRequest,
    conditions::{MAX_RETURNED, demand_one_condition},
    old_values::{is_zero, unwrapped},
    responses::Responses,
};
use crate::{
    import::{
        OtherRoles,
        mapping::{
            outcome::{is_false, result_ending},
            outcome_rules::is_in_result,
            roles::Role,
        },
        objects::absent::is_word_for_none,
    },
    models::{
        Convention, Decode, UntestedReason,
        conditions::{existence, has_declared_text, is_forced, number_within},
        event::{
            CanonicalValue, ModelEvent, NULL, REQUEST, RESPONSE, VersionToken,
            unknown_function_error, value,
        },
        readings::other_versions,
        schema::{Path, Schema},
    },
};

/// Whether the user has said that the `version` of a request is no condition: another field is that, or it is what a record
/// has returned.
fn is_only_returned(event: &ModelEvent<'_>, version: &Path) -> bool {
    let is_returned = version.text == "version" || is_in_result(&version.text);
    event.schema.declares(Role::Condition) && !version.has_role(Role::Condition)
        || event.schema.declares(Role::Version) && is_returned && event.is_record()
}

fn has_weak_tag(event: &ModelEvent<'_>, side: usize, role: Role) -> bool {
    event
        .peek(side, role)
        .is_some_and(|(_, tag)| tag.0.starts_with("\"W/"))
}

/// Whether a test for a key has found it.
fn contains(event: &ModelEvent<'_>) -> Result<bool, String> {
    let flag = |raw: Raw<'_>| matches!(raw.0, "true" | "false" | "1" | "0").then(|| !is_false(raw));
    let result = event.result().or(event.get_non_null(RESPONSE, Role::Value));
    // A record may have its result in the place of a value.
    let requested = event.peek(REQUEST, Role::Value).map(|(_, value)| value);
    if requested.is_some_and(|value| !value.is_null() && Some(value) != result) {
        return Err("in this model, `contains` takes only a key; for the elements of a set, give --model set and --function add=NAME".to_owned());
    }
    // The import has copied the result there.
    event.get(RESPONSE, Role::Value);
    let answer = event
        .is_missing()
        .then_some(false)
        .or(result.and_then(flag));
    answer.ok_or_else(|| {
        "expected true or false as the result; --field output=PATH names it".to_owned()
    })
}

impl VersionedModel {
    /// The version with a role, unless it stands for any.
    fn version(&mut self, event: &ModelEvent<'_>, side: usize, role: Role) -> Option<VersionToken> {
        let raw = event
            .get_non_null(side, role)
            .filter(|raw| !matches!(raw.0, "\"\"" | "\"*\"" | "-1"))?;
        let is_tag = event.peek(side, role)?.0.is_tag && (side == RESPONSE || raw.is_string());
        let are_tags = event.schema.declares(Role::Etag) && !event.schema.etags_increase();
        let parse = if are_tags {
            VersionToken::of_tag
        } else {
            VersionToken::of
        };
        let version = match parse(raw) {
            VersionToken::Number(0) if is_tag && raw.is_string() && self.shift == 0 => {
                VersionToken::Tag("0".into())
            }
            VersionToken::Number(number) => VersionToken::Number(number.saturating_add(self.shift)),
            tag @ VersionToken::Tag(_) => tag,
        };
        let wraps_number = side == REQUEST && number_within(&version).is_some();
        let is_unordered = is_tag || version.number().is_none() && !wraps_number;
        self.has_tags |= is_unordered && side == RESPONSE;
        self.expects_tags |= is_unordered && side == REQUEST;
        self.has_numbers |= version != ABSENT;
        self.has_first |= version == VersionToken::Number(1);
        Some(version)
    }

    /// The value that a read has found, unless it only shows that there is one.
    fn found_by_read(
        &mut self,
        event: &ModelEvent<'_>,
        returned: Option<&VersionToken>,
    ) -> Result<Option<CanonicalValue>, String> {
        if event.function() == "contains" {
            let is_present = contains(event)?;
            self.has_unwritten |= is_present && !self.written_keys.contains(&event.key);
            return Ok((!is_present).then_some(NULL));
        }
        let flag = event.peek(RESPONSE, Role::Output);
        if event.is_missing()
            || flag.is_some_and(|(path, flag)| path.name == "found" && flag.0 == "false")
        {
            return Ok(Some(NULL));
        }
        // A response with a header leaves out a value that does not exist.
        let name = event.peek(RESPONSE, Role::Version).map(|(path, _)| path);
        let has_header = name.is_some_and(|path| path.text.contains('.'));
        let raw = match event.get(RESPONSE, Role::Value) {
            None if has_header => Raw::NULL,
            Some(Raw("\"\"")) if returned == Some(&ABSENT) => Raw::NULL,
            _ => event.value(RESPONSE)?,
        };
        let found = event.null_if_absent(raw);
        let has_only_version = raw.is_null()
            && returned.is_some_and(|version| *version != ABSENT)
            && !(has_header && name.is_some_and(|path| path.name == "revision"));
        self.reading_values
            .extend((found != NULL).then_some(event.alias));
        self.reading_versions
            .extend(has_only_version.then_some(event.alias));
        if let Some(version) = returned
            && has_only_version
        {
            if !self.written_keys.contains(&event.key) {
                self.empty_starts
                    .entry(event.key)
                    .or_insert_with(|| version.clone());
            }
            self.is_emptied |= self.empty_starts.get(&event.key) != Some(version);
        }
        Ok((!(has_only_version && event.follows(Convention::ReadsOmitValues))).then_some(found))
    }

    fn get(
        &mut self,
        event: &ModelEvent<'_>,
        returned: Option<VersionToken>,
    ) -> Result<VersionedRequest, String> {
        let name = event.peek(RESPONSE, Role::Version).map(|(path, _)| path);
        let found = self.found_by_read(event, returned.as_ref())?;
        let is_absent = found == Some(NULL);
        if let Some(tag @ VersionToken::Tag(_)) = &returned
            && is_absent
            && self.tags_of_absence.len() < 2
            && !self.tags_of_absence.contains(tag)
        {
            self.tags_of_absence.push(tag.clone());
        }
        event.follows(Convention::Preloaded);
        self.has_read_null |=
            is_absent && event.function() != "contains" || event.options.absent.is_some();
        let mut request = VersionedRequest {
            key: event.key,
            version: if is_absent { None } else { returned },
            is_present: found.is_none(),
            ..VersionedRequest::default()
        };
        if request.version == Some(ABSENT) {
            event.follows(Convention::VersionsFromZero);
        }
        if request.version.is_some()
            && name.is_some_and(|path| path.name == "revision")
            && event.follows(Convention::StoreRevision)
        {
            request.at_most = request.version.take().and_then(|version| version.number());
        }
        if let Some(found) = &found {
            self.written
                .read((event.key, found.clone()), event.completed);
            if is_zero(found) {
                self.zeros_read.insert((event.key, found.clone()));
            }
        }
        request.value = found;
        Ok(request)
    }

    /// The version that a put expects, and the returned one unless that only repeats the request.
    fn versions_of_put(
        &mut self,
        event: &ModelEvent<'_>,
        returned: Option<VersionToken>,
    ) -> (Option<VersionToken>, Option<VersionToken>) {
        let named = self
            .version(event, REQUEST, Role::Condition)
            .map(|version| {
                let wrapped =
                    number_within(&version).map(|number| number.saturating_add(self.shift));
                let next = match version.number().or(wrapped) {
                    Some(next) if event.follows(Convention::NamesNextVersion) => Some(next),
                    _ => None,
                };
                // No version comes before 0.
                next.map_or(version, |next| VersionToken::Number(next.wrapping_sub(1)))
            });
        let is_bare = self.counts
            && named.is_none()
            && event
                .peek(REQUEST, Role::Version)
                .is_some_and(|(path, _)| path.name == "version" && !is_only_returned(event, path));
        let bare = is_bare
            .then(|| self.version(event, REQUEST, Role::Version))
            .flatten();
        // With a bare condition, a response may repeat it or leave the field at 0.
        let returned =
            returned.filter(|new| bare.as_ref().is_none_or(|old| new != old && *new != ABSENT));
        // The same field with the same value only repeats the request, as in a record.
        let place = |side, role| {
            event
                .peek(side, role)
                .map(|(path, value)| (&path.text, value))
        };
        let returned = if place(RESPONSE, Role::Version) == place(REQUEST, Role::Condition) {
            None
        } else {
            returned
        };
        let role = if is_bare {
            Role::Version
        } else {
            Role::Condition
        };
        let expected = match named.or(bare) {
            Some(version) if !has_declared_text(event, role) && !is_forced(event) => Some(version),
            _ => None,
        };
        (expected, returned)
    }

    /// Rejects a conditional write whose response has no flag of success, if the store leaves out a false one.
    fn demand_flag(&mut self, event: &ModelEvent<'_>, written: &CanonicalValue) {
        let is_yes = |(path, flag): (&Path, Raw<'_>)| {
            matches!(
                path.role,
                Some(Role::Status | Role::Accepted | Role::Output | Role::Value)
            ) && matches!(flag.0, "true" | "\"OK\"")
                && flag.0 != written
        };
        let has_flag = event.fields(RESPONSE).any(is_yes);
        self.has_flags |= has_flag;
        event.reject_if(!has_flag && event.follows(Convention::OmitsFalse));
    }

    /// A delete. Without a condition, its flag may say whether the key existed.
    fn delete(
        &mut self,
        event: &ModelEvent<'_>,
        returned: Option<VersionToken>,
    ) -> VersionedRequest {
        let is_plain = event
            .peek(REQUEST, Role::Condition)
            .is_none_or(|(_, condition)| condition.is_null());
        let has_responded = event.ending.get() == Ending::Succeeded || event.is_missing();
        let mut request = self.put(event, NULL, returned);
        let has_version = request.version.is_some() || request.other_than.is_some();
        // A record may have its result in the place of a value, unless that is what it has deleted.
        let own = event.peek(RESPONSE, Role::Value).map(|(_, own)| own);
        let has_value = own.is_some_and(|own| !matches!(own.0, "null" | "\"\""));
        let own = own.filter(|own| {
            matches!(own.0, "true" | "false" | "0" | "1")
                && self.written.of(&(event.key, value(*own))).writes == 0
        });
        let result = event.result();
        let result = result
            .filter(|result| !result.is_object())
            .or(own)
            .or(result);
        let result = if is_plain && has_responded && !has_version {
            result
        } else {
            None
        };
        let may_be_count = matches!(result, Some(Raw("0" | "1")));
        let is_count = may_be_count && request.put.is_some() && request.value.is_none();
        let is_inverted = is_count && event.follows(Convention::ZeroIsTrue);
        let is_yes_or_no = is_count || matches!(result, Some(Raw("true" | "false")));
        let function = Responses::position(&mut self.responses, event);
        let responses = &mut self.responses[function];
        responses.reports_absence |=
            matches!(&*event.function(), "del" | "deleterange") && event.boolean_result().is_some();
        let has_deleted = request.put.is_some();
        responses.results[2] |= (result.is_some() || has_value && is_plain && has_responded)
            && has_deleted
            && !may_be_count
            && !is_yes_or_no;
        let mut open_result = request.open_result.take().unwrap_or_default();
        open_result.function = function;
        let is_data = |own: &CanonicalValue| !is_yes_or_no && result_ending(Raw(own)).is_none();
        if open_result.own.as_ref().is_some_and(is_data) {
            responses.has_own_values = true;
        }
        match result.filter(|_| is_yes_or_no && !event.follows(Convention::ReturnsNoValue)) {
            Some(Raw("true")) => open_result.is_true = true,
            Some(Raw("false")) => (request.value, responses.reports_absence) = (Some(NULL), true),
            Some(count) => {
                let is_one = count == Raw("1");
                responses.results[usize::from(is_one)] = true;
                open_result.has_deleted = Some(is_one != is_inverted);
            }
            None if is_plain && has_responded && !is_yes_or_no => {
                responses.misses |= event.is_missing();
                open_result.has_not_missed = !event.follows(Convention::ReturnsNoValue)
                    || event.follows(Convention::DeletesReportExistence);
            }
            None => {}
        }
        if has_deleted && matches!(result, Some(Raw("true" | "1" | "0"))) {
            responses.has_flag_or_count = true;
            event.follows(Convention::DeletesReportExistence);
        }
        let is_open = has_deleted || open_result.found_by_rejection.is_some();
        request.open_result = is_open.then_some(open_result);
        request
    }

    fn put(
        &mut self,
        event: &ModelEvent<'_>,
        written: CanonicalValue,
        returned: Option<VersionToken>,
    ) -> VersionedRequest {
        let (expected, returned) = self.versions_of_put(event, returned);
        let (if_absent, if_present) = existence(event);
        self.returns_weak_tags |= has_weak_tag(event, RESPONSE, Role::Version);
        let (old, open_result) = self.found_by_write(event, &written, if_absent);
        if let Some(result) = event.result()
            && if_absent
        {
            self.has_own_results |= value(unwrapped(result, event)) == written;
            self.has_null_results |= result.is_null() && event.ending.get() == Ending::Succeeded;
        }
        let may_find_own = if_absent
            && old.as_ref() == Some(&written)
            && event.follows(Convention::ReturnsStoredValue);
        let needs_key = expected.is_some() || if_present || written == NULL;
        let is_rejected =
            self.results
                .note_and_detect_rejection(event, if_absent, needs_key, old.as_ref());
        event.reject_if(is_rejected && !may_find_own);
        if (expected.is_some() || if_absent) && event.ending.get() == Ending::Succeeded {
            self.demand_flag(event, &written);
        }
        self.note_condition(event, expected.as_ref());
        if expected.is_none() {
            self.sentinels.note(event, written != NULL);
        }
        let mut request = VersionedRequest::default();
        let has_two_conditions = if_present && (if_absent || expected.is_some());
        if event.is_rejected() && !event.is_missing() && has_two_conditions {
            // Either of its two conditions may have been false.
            return request;
        } else if event.is_missing() || event.is_rejected() && if_present {
            request.value = Some(NULL);
            request.other_than = if written == NULL { None } else { expected };
        } else if event.is_rejected() {
            let reports_missing = event
                .options
                .conventions
                .contains(&Convention::ReportsMissing);
            request.is_present = if expected.is_some() {
                reports_missing
            } else {
                if_absent
            };
            // By RFC 9110 a weak tag never matches, but stores whose writes return such tags compare them.
            let never_matches =
                !self.returns_weak_tags && has_weak_tag(event, REQUEST, Role::Condition);
            request.other_than = if !if_absent && !never_matches {
                expected
            } else {
                None
            };
        } else {
            if written == NULL {
                self.has_deletes = true;
                self.tags
                    .restarted
                    .extend(self.restarts.then_some(event.key));
                if returned.is_some() {
                    event.follows(Convention::DeletesHaveVersions);
                }
                event.follows(Convention::VersionsRestart);
            } else if returned == Some(ABSENT) {
                event.follows(Convention::VersionsFromZero);
            }
            self.written.write((event.key, written.clone()));
            self.written_keys
                .extend((written != NULL).then_some(event.key));
            request = VersionedRequest {
                key: event.key,
                value: if_absent.then_some(NULL),
                version: expected,
                is_present: if_present,
                put: Some((written, returned)),
                may_be_rejected: event.ending.get() == Ending::Executed,
                may_find_own,
                ..request
            };
        }
        request.value = request.value.or(old);
        request.open_result =
            open_result.filter(|open| request.put.is_some() || open.found_by_rejection.is_some());
        request.expected = self.bare_expected(event).map(Box::new);
        request
    }
}

impl Decode for VersionedModel {
    fn decode(&mut self, event: &ModelEvent<'_>) -> Result<Option<Call<Self>>, String> {
        self.has_keys |= event.key > 0;
        self.has_outputs |= self.returns_old_values && event.peek(RESPONSE, Role::Output).is_some();
        self.demand_one_mode(event)?;
        demand_one_condition(event)?;
        if event
            .peek(RESPONSE, Role::Version)
            .is_some_and(|(path, version)| version.is_object() && !path.is_tag)
        {
            return Err("the version is an object; name the number within it with --field version=PATH, before any other path for the version, or compare it as a whole with --field etag=PATH".to_owned());
        }
        let returned = self.version(event, RESPONSE, Role::Version);
        self.demand_condition(event)?;
        self.returns_versions |= returned.is_some();
        self.returns_tags |= matches!(returned, Some(VersionToken::Tag(_)));
        if self.returned.len() < MAX_RETURNED {
            self.returned.extend(returned.clone());
        }
        let mut request = match &*event.function() {
            "get" | "read" | "range" | "0" | "contains" if !event.has_read() => return Ok(None),
            "get" | "read" | "range" | "0" | "contains" => self.get(event, returned)?,
            "txn"
                if event
                    .fields(REQUEST)
                    .any(|(path, _)| path.text.to_lowercase().contains("delete")) =>
            {
                self.put(event, NULL, returned)
            }
            "put" | "write" | "set" | "setnx" | "cas" | "txn" | "1" => {
                self.note_pair(event);
                let written = self.unless_zeros(event, event.value(REQUEST)?);
                self.put(event, written, returned)
            }
            "delete" | "remove" => self.delete(event, returned),
            // Redis and etcd return how many keys they have deleted, and some clients whether they have.
            "del" | "deleterange" => {
                let mut request = self.delete(event, returned);
                match event.result().map(VersionToken::of) {
                    _ if request.put.is_none() => {}
                    Some(VersionToken::Number(0)) => request.value = Some(NULL),
                    Some(VersionToken::Number(1)) => request.is_present = true,
                    _ => {}
                }
                request
            }
            _ => {
                return unknown_function_error(
                    "get, contains, put, cas, setnx (a put if absent) and delete",
                );
            }
        };
        self.note_tag(event, &request);
        let response = event.response().or(request.may_be_rejected.then_some(()));
        let has_content = request != VersionedRequest::default();
        request.key = event.key;
        self.has_unwritten |= self.unwritten(&request).is_some();
        Ok(has_content.then_some((request, response)))
    }

    fn refine(&mut self, call: &mut Option<Call<Self>>) {
        let Some((request, response)) = call else {
            return;
        };
        if let Some(expected) = request.expected.take()
            && (self.compares_values() || expected.0 == NULL)
        {
            (request.version, request.other_than) = (None, None);
            match *expected {
                (value, true) => request.other_value = Some(value),
                (value, false) => request.value = Some(value),
            }
        }
        if let Some(finding) = self.apply_rejection(request) {
            self.unwritten_rejection.get_or_insert(finding);
        }
        self.apply_result(request);
        if let Some(found) = self.unwritten(request) {
            self.has_unwritten = true;
            // Beside a word, a 0 was rather preloaded.
            let is_open = self.word_for_none.as_ref().is_none_or(|word| word == "0");
            if is_open && (is_zero(found) || is_word_for_none(Raw(found))) {
                self.word_for_none = Some(found.clone());
            }
        }
        for condition in [&mut request.version, &mut request.other_than]
            .into_iter()
            .flatten()
        {
            self.settle(condition);
        }
        self.apply_tag(request);
        if let (Some((value, _)), None) = (&mut request.put, response) {
            let uses = self.written.of(&(request.key, value.clone()));
            if *value != NULL
                && uses.writes == 1
                && uses.read_by.is_none()
                && !self.compares_values()
                && !self.responses.iter().any(|each| each.has_own_values)
            {
                *value = UNREAD;
            }
        }
    }

    fn other_roles(&self, schema: &Schema<'_>) -> impl IntoIterator<Item = OtherRoles> {
        let word = self.word_for_none.as_ref().filter(|_| !self.has_read_null);
        let absent = word.map(|word| OtherRoles::of_absent(Raw(word)));
        let others = [
            absent,
            self.other_conditions(schema),
            self.sentinels.other_roles(schema),
        ];
        other_versions(schema).chain(others.into_iter().flatten())
    }

    fn untested(&self) -> Option<UntestedReason> {
        if self.has_cas && !self.has_conditional_cas {
            return Some(UntestedReason::Unread);
        } else if let Some(finding) = &self.unwritten_rejection {
            return Some(UntestedReason::UnwrittenRejection(finding.clone()));
        }
        if !self.has_numbered_text {
            return None;
        }
        let path = self.field_without_match()?;
        Some(UntestedReason::NeverMatch(path.to_owned()))
    }

    fn allows(&self, convention: Convention) -> bool {
        let may_start_empty = !self.empty_starts.is_empty() && !self.is_emptied;
        match convention {
            Convention::VersionsRestart => (self.has_first || self.has_tags) && !self.counts,
            Convention::StoreRevision => self.has_keys,
            Convention::UnseenTagIsAbsent => self.returns_tags || self.has_zeros,
            Convention::ReturnsNoValue => {
                self.responses.iter().any(Responses::show_existence) || self.results.are_empty()
            }
            Convention::ZeroIsTrue => self.responses.iter().any(Responses::are_counts),
            Convention::FillsResults => self
                .responses
                .iter()
                .any(|each| each.are_filled() || self.omits_null(each)),
            Convention::DeletesReportExistence => {
                // The user may have declared `returns-no-value` only for the empty results.
                let may_miss = |each: &Responses| each.misses && self.results.are_empty();
                self.responses
                    .iter()
                    .any(|each| each.may_show_existence() || may_miss(each))
            }
            Convention::ReadsOmitValues => {
                may_start_empty || !self.reading_versions.is_subset(&self.reading_values)
            }
            Convention::OmitsFalse => self.has_flags,
            Convention::ReturnsStoredValue => self.has_own_results && !self.has_null_results,
            Convention::Preloaded => (self.has_unwritten || may_start_empty) && !self.counts,
            _ => true,
        }
    }
}
