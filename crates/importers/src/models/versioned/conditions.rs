//! Works out what the conditions of a file are: versions, values, or a store's way to require an absent key.

use std::slice;

use sibcheck_checkers::{ending::Ending, raw_json::Raw};

use super::{ABSENT, VersionedModel};
use crate::{
    import::{
        FieldRole, OtherRoles,
        mapping::{outcome::is_false, roles::Role},
        objects::absent::is_zeros,
    },
    models::{
        Convention,
        conditions::{declared_texts, is_forced, is_if_absent, number_after_word, number_within},
        event::{CanonicalValue, ModelEvent, NULL, REQUEST, VersionToken, value},
        schema::Schema,
    },
};
use sibcheck_base::outside::Outside;

/// The greatest number that may be a mode of a put, although it is also a version.
const MAX_MODE: u64 = 4;

/// The most returned versions that are kept to tell conditions from special texts, which occur early in a history.
pub(super) const MAX_RETURNED: usize = 1_000;

/// Refuses a declared expected value beside another condition, since a rejection could be for either.
pub(super) fn demand_one_condition(event: &ModelEvent<'_>) -> Result<(), String> {
    if !event.schema.declares(Role::Expected) {
        return Ok(());
    }
    let condition = event.peek(REQUEST, Role::Condition).map(|(_, value)| value);
    let mut fields = event.fields(REQUEST);
    if fields.any(|(path, value)| {
        path.text == "expected" && !matches!(value.0, "null" | "\"\"") && Some(value) != condition
    }) {
        return Err("this model checks either an expected value or a condition on the version; give one of them the role ignore".to_owned());
    }
    Ok(())
}

impl VersionedModel {
    /// Refuses several texts in the user's field for a put if absent, since only some of them can mean that.
    pub(super) fn demand_one_mode(&mut self, event: &ModelEvent<'_>) -> Result<(), String> {
        let is_open = event.schema.declares(Role::IfAbsent)
            && declared_texts(event, Role::IfAbsent).next().is_none();
        let field = is_open
            .then(|| event.peek(REQUEST, Role::IfAbsent))
            .flatten();
        match field.filter(|(_, mode)| mode.is_string() && mode.0 != "\"\"" && !is_false(*mode)) {
            Some((_, mode)) if *self.first_mode.get_or_insert_with(|| value(mode)) != value(mode) => Err(
                "the field for if-absent has several values; name the value that requires an absent key, as in --field if-absent=mode=add".to_owned(),
            ),
            _ => Ok(()),
        }
    }

    /// Refuses a field for a put if absent whose other texts are versions, unless it is the condition too.
    pub(super) fn demand_condition(&self, event: &ModelEvent<'_>) -> Result<(), String> {
        if declared_texts(event, Role::IfAbsent).next().is_none() {
            return Ok(());
        }
        if let Some((path, mode)) = event.peek(REQUEST, Role::IfAbsent)
            && event.peek(REQUEST, Role::Condition).is_none()
            && !is_if_absent(event)
            && let Some(version) = self.returned.get(&VersionToken::of(mode))
            // A small number may also be a mode.
            && version.number().is_none_or(|number| number > MAX_MODE)
        {
            return Err(format!(
                "the field for if-absent also has versions; add --field condition={}",
                Outside(&path.text)
            ));
        }
        Ok(())
    }

    /// Notes whether a condition is a tag that no response has returned, a number, or another text.
    pub(super) fn note_condition(
        &mut self,
        event: &ModelEvent<'_>,
        expected: Option<&VersionToken>,
    ) {
        if let Some(tag @ VersionToken::Tag(_)) = expected
            && !event.is_rejected()
            && self.returned.len() < MAX_RETURNED
            && !self.returned.contains(tag)
        {
            self.unseen_tags.insert(tag.clone());
            self.reads_unseen_as_absent = event.follows(Convention::UnseenTagIsAbsent);
        }
        if let Some(((path, _), version)) = event.peek(REQUEST, Role::Condition).zip(expected) {
            if version.number().or(number_within(version)).is_some() {
                self.expects_numbers = true;
            } else if !event.schema.declares(Role::Condition) {
                self.field_of_texts.get_or_insert_with(|| path.text.clone());
                self.expected_texts += 1;
                self.has_numbered_text |= number_after_word(version)
                    .is_some_and(|number| self.returned.contains(&VersionToken::Number(number)));
            }
        }
    }

    /// Notes a `cas` whose value may be the pair of what it expects and what it writes, as that of a register is.
    pub(super) fn note_pair(&mut self, event: &ModelEvent<'_>) {
        if self.counts || event.function() != "cas" {
            return;
        }
        let field = |role| event.peek(REQUEST, role).map(|(_, value)| value);
        self.has_cas = true;
        self.has_conditional_cas |= field(Role::Condition).or(field(Role::IfAbsent)).is_some();
        if self.cas_of_pair.is_none()
            && field(Role::Value).and_then(Raw::tuple::<2>).is_some()
            && !event.schema.declares(Role::Value)
        {
            self.cas_of_pair = field(Role::Function).map(|name| name.as_name().into());
        }
    }

    /// A value, or null for a hash of zeros if that stands for an absent key.
    pub(super) fn unless_zeros(&mut self, event: &ModelEvent<'_>, raw: Raw<'_>) -> CanonicalValue {
        let is_hash = raw.is_string() && is_zeros(raw.0.trim_matches('"'));
        self.has_zeros |= is_hash;
        if is_hash && event.follows(Convention::UnseenTagIsAbsent) {
            NULL
        } else {
            event.null_if_absent(raw)
        }
    }

    /// See [`Request::expected`]. Only a `cas` can expect null or an empty text.
    pub(super) fn bare_expected(
        &mut self,
        event: &ModelEvent<'_>,
    ) -> Option<(CanonicalValue, bool)> {
        let (path, raw) = event.peek(REQUEST, Role::Condition)?;
        let is_bare = path.name == "expected" && !event.schema.declares(Role::Condition);
        // The user may have named a value as the condition, which shows only if it is a text.
        let is_text = event.schema.declares(Role::Condition)
            && raw.is_string()
            && !matches!(raw.0, "\"\"" | "\"*\"")
            && VersionToken::of(raw).number().is_none();
        if self.counts
            || !is_bare && !is_text
            || event.is_missing()
            || is_forced(event)
            || matches!(raw.0, "null" | "\"\"") && event.function() != "cas"
        {
            return None;
        }
        let expected = self.unless_zeros(event, raw);
        self.expected_field.get_or_insert_with(|| path.text.clone());
        // A number beside a text is no value of the same kind.
        let is_like_new =
            |(_, new): (_, Raw<'_>)| raw.is_null() || new.is_string() == raw.is_string();
        self.declares_values |= is_bare && event.schema.declares(Role::Expected);
        self.expects_values |= is_bare
            && event.function() == "cas"
            && event.peek(REQUEST, Role::Value).is_some_and(is_like_new);
        let was_written =
            !raw.is_null() && self.written.of(&(event.key, expected.clone())).writes > 0;
        self.expects_values |= was_written;
        self.expects_written |= was_written && is_bare;
        let version = VersionToken::of(raw);
        let was_returned = version == ABSENT
            || self.returned.contains(&version)
            || self.returned.len() >= MAX_RETURNED;
        self.expects_returned |= was_returned;
        self.accepts_returned |= was_returned && event.ending.get() == Ending::Succeeded;
        Some((expected, event.is_rejected()))
    }

    /// Replaces a text by the version that the whole file shows it to stand for.
    pub(super) fn settle(&self, condition: &mut VersionToken) {
        if !self.keeps_tombstones && self.tags_of_absence == slice::from_ref(condition)
            || self.reads_unseen_as_absent && self.unseen_tags.contains(condition)
        {
            *condition = ABSENT;
        } else if let Some(number) = number_within(condition)
            && self.returns_versions
            && !self.returns_tags
        {
            *condition = VersionToken::Number(number.saturating_add(self.shift));
        }
    }

    /// The field of conditions, if they are no values, and none can match a version.
    pub(super) fn field_without_match(&self) -> Option<&str> {
        let path = self.field_of_texts.as_deref();
        path.filter(|_| self.never_matches() && !self.compares_values())
    }

    /// The other roles that the field of conditions may have.
    pub(super) fn other_conditions(&self, schema: &Schema<'_>) -> Option<OtherRoles> {
        if let Some(name) = self
            .cas_of_pair
            .as_ref()
            .filter(|_| !self.has_conditional_cas)
        {
            let of_cas = |role, path| FieldRole::new(role, path).only_for(name);
            return Some(OtherRoles {
                assumed: vec![of_cas(Role::Value, "value")],
                other: vec![
                    of_cas(Role::Expected, "value.0"),
                    of_cas(Role::Value, "value.1"),
                ],
                is_stricter: true,
            });
        }
        // No client sends only texts that cannot match, so these stand for the numbers in some way.
        if let Some(path) = self
            .field_without_match()
            .filter(|_| self.expected_texts > 1 || self.has_numbered_text)
        {
            return Some(OtherRoles {
                assumed: vec![FieldRole::new(Role::Condition, path)],
                other: vec![FieldRole::new(Role::Ignore, path)],
                is_stricter: false,
            });
        }
        let path = self
            .expected_field
            .as_ref()
            .filter(|_| self.expects_values && !self.declares_values)?;
        let (assumed, other) = match self.compares_values() {
            // Clients may know how the store numbers its versions.
            true if self.is_ordered() && !self.expects_tags && !schema.declares(Role::Expected) => {
                (Role::Expected, Role::Condition)
            }
            // A store may compare values, and still return versions.
            false if self.expects_written => (Role::Condition, Role::Expected),
            _ => return None,
        };
        Some(OtherRoles {
            assumed: vec![FieldRole::new(assumed, path)],
            other: vec![FieldRole::new(other, path)],
            is_stricter: if other == Role::Expected {
                // Rejections alone fit nearly any wrong reading.
                !self.accepts_returned
            } else {
                self.returns_versions
            },
        })
    }
}
