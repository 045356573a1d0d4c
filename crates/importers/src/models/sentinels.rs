//! Finds a condition of -1, null or nothing that may be a store's way to require an absent key or an empty stream.

use sibcheck_checkers::raw_json::Raw;

use super::{
    conditions::{existence, has_declared_text, is_forced},
    event::{CanonicalValue, ModelEvent, REQUEST},
    schema::Schema,
};
use crate::import::{FieldRole, OtherRoles, mapping::roles::Role};

/// What the writes without a version as their condition have had in its place.
#[derive(Default)]
pub(super) struct Sentinels {
    /// The first such text in a write that was rejected, or -1 in a declared field.
    suggested: Option<CanonicalValue>,
}

impl Sentinels {
    /// Notes a write that expects no version.
    pub(super) fn note(&mut self, event: &ModelEvent<'_>, is_put: bool) {
        let condition = event.peek(REQUEST, Role::Condition);
        let (if_absent, if_present) = existence(event);
        let text = match condition.map(|(_, condition)| condition) {
            Some(Raw(text @ ("-1" | "null"))) => text,
            Some(Raw("\"\"")) | None if is_put && !is_forced(event) => "",
            _ => return,
        };
        let names_empty_text = || event.options.fields.iter().any(FieldRole::names_empty_text);
        let has_meaning =
            has_declared_text(event, Role::Condition) || text.is_empty() && names_empty_text();
        if has_meaning || text != "-1" && (if_absent || if_present) {
            return;
        }
        // A write without a condition is not rejected.
        let is_rejected = event.is_rejected() && !event.is_missing();
        if is_rejected || text == "-1" && event.schema.declares(Role::Condition) {
            self.suggested.get_or_insert_with(|| text.into());
        }
    }

    /// The reading in which that text requires absence.
    pub(super) fn other_roles(&self, schema: &Schema<'_>) -> Option<OtherRoles> {
        let text = self.suggested.as_ref()?;
        let mut paths = schema.paths.iter();
        let path =
            paths.find(|path| path.has_role(Role::Condition) && path.is_read[REQUEST].get())?;
        // That name may also be for a value.
        if path.name == "expected" && !schema.declares(Role::Condition) {
            return None;
        }
        let flag = |role| vec![FieldRole::of_text(role, &path.text, text)];
        Some(OtherRoles {
            assumed: flag(Role::Force),
            other: flag(Role::IfAbsent),
            is_stricter: true,
        })
    }
}
