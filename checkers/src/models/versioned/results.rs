//! Works out whether the result of a write is a rejection.

use sibcheck_checkers_core::{ending::Ending, raw_json::Raw};

use crate::{
    import::{OtherRoles, OutcomeWord, outcome::is_false, roles::Role},
    models::{
        Convention,
        event::{Event, NULL, RESPONSE, Value},
    },
};

/// What the results of conditional writes and deletes have been.
#[derive(Default)]
pub(super) struct Results {
    /// Whether some were null or an unset `found`, and whether some were anything else.
    has_empty: bool,
    has_other: bool,
    /// The function and the path in which a put if absent has returned whether it has found its key.
    found: Option<(String, String)>,
    /// The path in which a `setnx` has returned null, and whether one has returned anything else.
    null_of_creates: Option<String>,
    has_other_creates: bool,
    /// The false result of the first put without a condition that has one, as a sign of a rejection at each of its paths.
    false_of_put: Vec<OutcomeWord>,
}

/// Whether null at a path is a success: the status or the user says so, or the result is only a part of that field.
fn is_empty_body(event: &Event<'_>, path: &str) -> bool {
    // A 200 may also carry a rejection.
    if matches!(
        event.peek(RESPONSE, Role::Status),
        Some((_, Raw("201" | "204")))
    ) {
        return true;
    }
    let (fields, outcomes) = (&event.options.fields, &event.options.outcomes);
    let mut outputs = fields
        .iter()
        .filter_map(|field| field.path_with(Role::Output));
    outputs.any(|output| {
        output
            .split_once('.')
            .is_some_and(|(outer, _)| outer == path)
    }) || outcomes.iter().any(|word| word.explains(path, Raw::NULL))
}

impl Results {
    /// Whether all are empty, as those of functions that return nothing are.
    pub(super) const fn are_empty(&self) -> bool {
        self.has_empty && !self.has_other
    }

    /// The reading in which `found` says whether such a put has succeeded, as if it were the only flag of a recorder.
    pub(super) fn other_outcomes(&self) -> Option<OtherRoles> {
        let (function, path) = self.found.as_ref()?;
        let [yes, no] =
            ["true", "false"].map(|text| OutcomeWord::rejection(path, text).only_for(function));
        // Other puts may have no condition, and leave the flag unset.
        let other = if function == "setnx" {
            vec![no.into()]
        } else {
            vec![yes.as_success().into(), no.as_unknown().into()]
        };
        Some(OtherRoles {
            assumed: vec![yes.into()],
            other,
            is_stricter: false,
        })
    }

    /// The reading in which a `setnx` does not say whether it has written, since it always returns null.
    pub(super) fn silent_creates(&self) -> Option<OtherRoles> {
        let path = self
            .null_of_creates
            .as_ref()
            .filter(|_| !self.has_other_creates)?;
        let null = OutcomeWord::rejection(path, "null").only_for("setnx");
        Some(OtherRoles {
            assumed: vec![null.as_success().into()],
            other: vec![null.as_unknown().into()],
            is_stricter: false,
        })
    }

    /// The reading in which a put without a condition says with false that it has replaced a value, or the like.
    pub(super) fn false_successes(&self) -> Option<OtherRoles> {
        let words = || self.false_of_put.iter();
        words().next()?;
        Some(OtherRoles {
            assumed: words().map(|word| word.clone().into()).collect(),
            other: words().map(|word| word.as_success().into()).collect(),
            is_stricter: false,
        })
    }

    /// Notes the result of a `setnx`, unless the user or a status says what null means.
    pub(super) fn note_create(&mut self, event: &Event<'_>) {
        let Some((path, result)) = event.peek(RESPONSE, Role::Output) else {
            self.has_other_creates |= event.is_rejected();
            return;
        };
        let has = |convention| event.options.conventions.contains(&convention);
        let is_declared = has(Convention::ReturnsOldValue)
            || has(Convention::Usual) && !has(Convention::ReturnsNoValue)
            || is_empty_body(event, &path.text);
        if result.is_null() && !is_declared && !event.is_rejected() {
            self.null_of_creates
                .get_or_insert_with(|| path.text.clone());
        } else {
            self.has_other_creates = true;
        }
    }

    /// Whether the result of a write is a rejection. `old` is the value that it has found, if it returns that.
    pub(super) fn is_rejection(
        &mut self,
        event: &Event<'_>,
        if_absent: bool,
        needs_key: bool,
        old: Option<&Value>,
    ) -> bool {
        let Some(result) = event
            .result()
            .filter(|_| event.ending.get() == Ending::Succeeded)
        else {
            return false;
        };
        let flag = event.flag();
        let path = event.peek(RESPONSE, Role::Output).map(|(path, _)| path);
        if result.is_null() && path.is_some_and(|path| is_empty_body(event, &path.text)) {
            return false;
        }
        let found = path.filter(|path| path.name == "found" && flag.is_some());
        let is_empty = result.is_null() || found.is_some() && flag == Some(false);
        if if_absent || needs_key {
            self.has_empty |= is_empty;
            self.has_other |= !is_empty;
        } else if flag == Some(false)
            && found.is_none()
            && self.false_of_put.is_empty()
            && event.outcome_of_result().is_none()
            && let Some(name) = event.own_name()
        {
            let paths = event.paths_of_result().into_iter();
            let words = paths.map(|path| OutcomeWord::rejection(path, "false").only_for(&name));
            self.false_of_put = words.collect();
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
        let function = event.function();
        if event
            .outcomes()
            .any(|word| word.is_at(&path.text) && (word.is_rejection() || word.matches(result)))
        {
            return false;
        }
        self.found
            .get_or_insert_with(|| (function.into(), path.text.clone()));
        !is_empty
    }
}
