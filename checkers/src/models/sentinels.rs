//! Finds a condition of -1, null or nothing that may be a store's way to require an absent key or an empty stream.

use sibcheck_checkers_core::raw_json::Raw;

use super::{
    Convention,
    conditions::{existence, has_declared_text, is_forced},
    event::{Event, REQUEST, Value},
    schema::Schema,
};
use crate::import::{FieldRole, OtherRoles, roles::Role};

/// What the writes without a version as their condition have had in its place.
#[derive(Default)]
pub(super) struct Sentinels {
    /// The first text that something suggests to be one, and the first that may also be filled in.
    suggested: Option<Value>,
    filler: Option<Value>,
    /// Whether a `cas` has the latter, and whether some write requires absence in another way.
    has_filled_cas: bool,
    expects_absence: bool,
}

impl Sentinels {
    /// Notes a write. If it expects a version, `expects_absent` says whether that stands for absence.
    pub(super) fn note(&mut self, event: &Event<'_>, expects_absent: Option<bool>, is_put: bool) {
        if let Some(expects_absent) = expects_absent {
            self.expects_absence |= expects_absent;
            return;
        }
        let condition = event.peek(REQUEST, Role::Condition);
        let (if_absent, if_present) = existence(event);
        self.expects_absence |= if_absent;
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
        // A declared field has no usual meaning, but recorders fill one at the top for all functions.
        let is_declared = event.schema.declares(Role::Condition);
        let is_nested =
            !text.is_empty() && condition.is_some_and(|(path, _)| path.text.contains('.'));
        if is_rejected || is_declared && (text == "-1" || is_nested) {
            self.suggested.get_or_insert_with(|| text.into());
        } else if is_declared && is_put && event.options.leaves_open(Convention::Usual) {
            self.filler.get_or_insert_with(|| text.into());
            self.has_filled_cas |= event.function() == "cas";
        }
    }

    /// The reading in which that text requires absence.
    pub(super) fn other_roles(
        &self,
        schema: &Schema<'_>,
        has_conditional_cas: bool,
    ) -> Option<OtherRoles> {
        // Beside another way to require that, or a function for conditions, an empty one is only filled in.
        let is_open = !self.expects_absence && (self.has_filled_cas || !has_conditional_cas);
        let filler = self.filler.as_ref().filter(|_| is_open);
        let text = self.suggested.as_ref().or(filler)?;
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
