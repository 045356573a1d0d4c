//! Works out whether the result of a write is a rejection.

use sibcheck_checkers::{ending::Ending, raw_json::Raw};

use crate::{
    import::mapping::{outcome::is_false, roles::Role},
    models::{
        Convention,
        event::{CanonicalValue, ModelEvent, NULL, RESPONSE},
    },
};

/// What the results of conditional writes and deletes have been.
#[derive(Default)]
pub(super) struct Results {
    /// Whether some were null or an unset `found`, and whether some were anything else.
    has_empty: bool,
    has_other: bool,
}

/// Whether null at a path is a success: the status or the user says so, or the result is only a part of that field.
fn is_empty_body(event: &ModelEvent<'_>, path: &str) -> bool {
    // A 200 may also carry a rejection.
    if matches!(
        event.peek(RESPONSE, Role::Status),
        Some((_, Raw("201" | "204")))
    ) {
        return true;
    }
    let fields = &event.options.fields;
    let outcomes = &event.options.outcomes;
    let mut outputs = fields
        .iter()
        .filter_map(|field| field.path_with(Role::Output));
    outputs.any(|output| {
        output
            .split_once('.')
            .is_some_and(|(outer, _)| outer == path)
    }) || outcomes.iter().any(|rule| rule.explains(path, Raw::NULL))
}

impl Results {
    /// Whether all are empty, as those of functions that return nothing are.
    pub(super) const fn are_empty(&self) -> bool {
        self.has_empty && !self.has_other
    }

    /// Notes the result of a write, and returns whether it is a rejection. `old` is the value that it has found, if it
    /// returns that.
    pub(super) fn note_and_detect_rejection(
        &mut self,
        event: &ModelEvent<'_>,
        if_absent: bool,
        needs_key: bool,
        old: Option<&CanonicalValue>,
    ) -> bool {
        let Some(result) = event.result() else {
            return false;
        };
        if event.ending.get() != Ending::Succeeded {
            return false;
        }
        let flag = event.boolean_result();
        let path = event.peek(RESPONSE, Role::Output).map(|(path, _)| path);
        if result.is_null() && path.is_some_and(|path| is_empty_body(event, &path.text)) {
            return false;
        }
        let found = path.filter(|path| path.name == "found" && flag.is_some());
        let is_empty = result.is_null() || found.is_some() && flag == Some(false);
        if if_absent || needs_key {
            self.has_empty |= is_empty;
            self.has_other |= !is_empty;
        }
        let counts = || !is_empty || !event.follows(Convention::ReturnsNoValue);
        let Some(path) = found else {
            let has_found_one = || match old {
                Some(old) => *old != NULL,
                None => (result.is_null() || is_false(result)) && counts(),
            };
            return flag == Some(false) || if_absent && has_found_one();
        };
        if !if_absent {
            return needs_key && is_empty && counts();
        }
        let mut declared = event.outcomes().filter(|rule| rule.is_at(&path.text));
        !is_empty && !declared.any(|rule| rule.is_rejection() || rule.matches(result))
    }
}
