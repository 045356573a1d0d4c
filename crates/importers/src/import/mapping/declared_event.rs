//! One event with the values of the fields that the user has declared, and the outcome that they give it.

use std::borrow::Cow;

use sibcheck_checkers::{ending::Ending, raw_json::Raw};

use super::{
    columns::Column,
    fields::Fields,
    outcome::{self, CompletionSource, EventKind},
    outcome_rules::{OutcomeRule, is_in_result},
    roles::{FieldRole, Role, find},
};

/// An event with the values of its declared fields.
pub(crate) struct DeclaredEvent<'e> {
    pub(crate) given: &'e Fields,
    pub(crate) found: Vec<(&'e FieldRole, Raw<'e>)>,
    pub(crate) function: Option<Raw<'e>>,
    pub(crate) key: Option<Raw<'e>>,
    pub(crate) is_read: bool,
}

impl<'e> DeclaredEvent<'e> {
    /// An event with all its declared values. `request` has the fields of its request.
    pub(crate) fn new(
        given: &'e Fields,
        request: &'e Fields,
        values: &'e [(&FieldRole, Cow<'_, str>)],
    ) -> Self {
        let found = values.iter().map(|(field, text)| (*field, Raw(text)));
        let mut event = Self {
            given,
            found: found.collect(),
            function: request.get(Column::Function),
            key: request.get(Column::Key),
            is_read: false,
        };
        event.function = event.declared_as(Role::Function).or(event.function);
        event.key = event.declared_as(Role::Key).or(event.key);
        event
    }

    /// The first of its declared fields that has a role.
    pub(crate) fn declared_as(&self, role: Role) -> Option<Raw<'e>> {
        let mut found = self.found.iter();
        found.find_map(|(field, value)| field.path_with(role).and(Some(*value)))
    }

    pub(crate) fn is_record(&self) -> bool {
        self.given.columns().has(Column::Start)
    }

    /// What a read has at the path of a value within its result, whose name a path may leave out. Its arguments may have
    /// that path too.
    pub(crate) fn value_read(&self, field: &FieldRole) -> Option<Cow<'e, str>> {
        let is_open =
            self.is_read && field.role == Role::Value && self.declared_as(Role::Output).is_none();
        find(
            self.given.get(Column::Output).filter(|_| is_open)?,
            &field.path,
        )
    }

    /// Whether a declared field is a part of its result.
    pub(crate) fn is_of_result(&self, field: &FieldRole) -> bool {
        is_in_result(&field.path) || self.value_read(field).is_some()
    }

    /// Its type; `None` for a record.
    pub(crate) fn kind(&self) -> Option<EventKind> {
        let status = self.declared_as(Role::Type);
        EventKind::unless_record(status.or(self.given.get(Column::Type))?, self.given)
    }

    /// Its key after the declared parts, as one JSON string. A completion may repeat only some parts, and gets null.
    pub(crate) fn whole_key(&self) -> String {
        if !self.is_record() && self.kind() != Some(EventKind::Invoke) {
            return "null".to_owned();
        }
        let found = self.found.iter();
        let parts = found.filter(|(field, _)| field.role == Role::KeyPart);
        let parts = parts.map(|(_, part)| *part).chain(self.key);
        let escaped = |part: Raw<'_>| part.as_name().replace('%', "%25").replace('/', "%2F");
        serde_json::json!(parts.map(escaped).collect::<Vec<_>>().join("/")).to_string()
    }

    /// Its declared fields that say how it has ended, under their usual names.
    fn declared_ending(&self) -> Fields {
        let mut fields = Fields::new(false);
        for (role, name) in [
            (Role::Type, "type"),
            (Role::Status, "status"),
            (Role::Error, "error"),
        ] {
            if let Some(value) = self.declared_as(role) {
                fields.add(name, value);
            }
        }
        fields
    }

    /// Whether a field is only false or null because its operation has failed, and so shows nothing of what was found.
    fn is_left_empty(&self, rule: &OutcomeRule, value: Raw<'_>) -> bool {
        if !matches!(value.0, "false" | "null")
            || [rule.as_failure(), rule.as_unknown()].contains(rule)
        {
            return false;
        }
        let failure = |fields: &Fields| {
            let own = outcome::ending(
                self.kind().unwrap_or(EventKind::Ok),
                fields,
                CompletionSource::Event,
            );
            matches!(own, Ending::Failed | Ending::Unknown).then_some(())
        };
        // An error may quote a key such as `connections`. A write whose connection was refused has had no effect.
        let is_lost = |error: &str| {
            let key = self.key.map(Raw::as_name);
            let key = key.filter(|key| outcome::is_of_transport(key));
            let error = key.map_or(error.to_owned(), |key| error.replacen(&*key, "", 1));
            outcome::is_of_transport(&error)
                && (self.is_read || !rule.is_rejection() || !error.contains("refused"))
        };
        let needs_success = (self.is_read || *rule == rule.as_success()) && value.is_null();
        [self.given, &self.declared_ending()]
            .into_iter()
            .any(|fields| {
                outcome::has_timed_out(fields, is_lost)
                    || needs_success && outcome::find_in_completion(fields, failure).is_some()
            })
    }

    /// Gives a completion the status of the first declared outcome that one of its fields has.
    pub(crate) fn add_outcome(&self, fields: &mut Fields) {
        let mut found = self.found.iter().filter(|(field, value)| {
            field
                .outcome()
                .is_some_and(|rule| !self.is_left_empty(rule, *value))
        });
        let status = found.find_map(|(field, value)| field.outcome()?.status(*value, self.is_read));
        if let Some(status) = status {
            self.add_status(fields, status);
        }
    }

    /// Gives a completion the failure that the members of its result report, and returns whether they do. Their error or
    /// flag is kept, since it may mean more than a timeout.
    pub(crate) fn add_failure(
        &self,
        fields: &mut Fields,
        members: &Fields,
        source: CompletionSource,
    ) -> bool {
        let ending = outcome::ending(EventKind::Ok, members, source);
        if !matches!(ending, Ending::Failed | Ending::Unknown) {
            return false;
        }
        if fields.columns().has(Column::Status) {
            return true;
        }
        let error = members
            .get(Column::Error)
            .filter(|error| outcome::is_error(*error));
        let flag = members
            .spelling(Column::Status)
            .zip(members.get(Column::Status));
        match (error, flag) {
            _ if ending == Ending::Failed => self.add_status(fields, Raw("\"fail\"")),
            _ if outcome::has_timed_out(members, |_| false) => {
                self.add_status(fields, Raw("\"info\""));
            }
            (None, Some((name, flag))) if self.is_record() => _ = fields.add(name, flag),
            _ => self.add_status(fields, Raw("\"error\"")),
        }
        let own = self
            .declared_as(Role::Error)
            .or(self.given.get(Column::Error));
        if let Some((name, error)) = members.spelling(Column::Error).zip(error)
            && !own.is_some_and(outcome::is_error)
        {
            fields.add(name, error);
        }
        true
    }

    /// Gives a completion a status, which counts before its type.
    fn add_status(&self, fields: &mut Fields, status: Raw<'_>) {
        let kind = self.kind();
        if kind != Some(EventKind::Invoke) && !fields.columns().has(Column::Status) {
            fields.add("status", status);
            // A type such as `raise` is not understood by itself.
            let has_type = self
                .declared_as(Role::Type)
                .or(self.given.get(Column::Type));
            let has_start = self.is_record() || self.declared_as(Role::Start).is_some();
            if kind.is_some() || has_type.is_some() && !has_start {
                fields.add("type", Raw("\"ok\""));
            }
        }
    }
}
