//! Finds the old value in the result of a write.

use sibcheck_checkers::{ending::Ending, raw_json::Raw};

use super::{
    VersionedModel, VersionedRequest,
    responses::{OpenResult, Responses},
};
use crate::{
    import::{
        mapping::{outcome::result_ending, roles::Role},
        objects::rejections::{may_be_found, remark_on_unwritten},
    },
    models::{
        Convention,
        event::{CanonicalValue, ModelEvent, NULL, REQUEST, RESPONSE},
    },
};

/// Whether a value is one that typed languages have in the place of none.
pub(super) fn is_zero(value: &str) -> bool {
    matches!(value, "0" | "\"\"")
}

/// The value within a result such as `{"Ok":4}`, as Rust's serde writes it, unless values have that form themselves.
pub(super) fn unwrapped<'r>(result: Raw<'r>, event: &ModelEvent<'_>) -> Raw<'r> {
    let within = |raw: Raw<'r>| {
        let inner = raw.field("Ok")?;
        (raw.fields().count() == 1).then_some(inner)
    };
    let own = event.peek(REQUEST, Role::Value);
    let is_value = || own.is_some_and(|(_, own)| own.field("Ok").is_some());
    match within(result) {
        Some(inner) if !is_value() => inner,
        _ => result,
    }
}

/// The result of a write, unless that is only an object around the place of one: Porcupine's output, or a response that
/// lacks the declared path.
fn own_result<'e>(event: &ModelEvent<'e>) -> Option<Raw<'e>> {
    let fields = event.options.fields.iter();
    let mut outputs = fields.filter_map(|field| field.path_with(Role::Output));
    let is_wrapper = match event
        .peek(RESPONSE, Role::Output)
        .map(|(path, _)| &*path.text)
    {
        Some("Output") => true,
        // The import has copied a declared one there.
        Some("output") => false,
        _ => outputs.any(|output| output.contains('.')),
    };
    event
        .result()
        .filter(|result| !(is_wrapper && result.is_object()))
}

impl VersionedModel {
    /// The value that a write has found, if the store returns that, as Java's `put` and `putIfAbsent` do.
    fn old_value(
        &self,
        event: &ModelEvent<'_>,
        result: Raw<'_>,
        if_absent: bool,
    ) -> Option<CanonicalValue> {
        let result = unwrapped(result, event);
        if matches!(result.0, "true" | "false") || result_ending(result).is_some() {
            return None;
        }
        // Only the outcome of a put if absent depends on it.
        let returns_old = if if_absent {
            let conventions = [Convention::ReturnsOldValue, Convention::ReturnsStoredValue];
            conventions.map(|each| event.follows(each)).contains(&true)
        } else {
            self.returns_old_values
        };
        if !returns_old || event.ending.get() != Ending::Succeeded {
            return None;
        }
        // The import has copied the result there.
        event.get(RESPONSE, Role::Value);
        Some(event.null_if_absent(result))
    }

    /// The value that a rejected write may have found, unless it only repeats the request.
    fn result_of_rejection(event: &ModelEvent<'_>, result: Raw<'_>) -> Option<CanonicalValue> {
        let request = [Role::Value, Role::Condition].map(|role| event.peek(REQUEST, role));
        let request = request.into_iter().flatten().map(|(_, own)| own);
        let found = event.null_if_absent(unwrapped(result, event));
        may_be_found(Raw(&found), request, event.outcomes()).then_some(found)
    }

    /// Lets a rejected write read the value that it has found, if some operation writes that. Otherwise returns a remark on it.
    pub(super) fn apply_rejection(&self, request: &mut VersionedRequest) -> Option<String> {
        let found = request.open_result.as_mut()?.found_by_rejection.take()?;
        request.open_result = None;
        if self.written.of(&(request.key, found.clone())).writes == 0 {
            if self.is_preloaded {
                return None;
            }
            return remark_on_unwritten(Raw(&found));
        }
        request.value.get_or_insert(found);
        None
    }

    /// The old value that a write has returned, or else the result that may be one.
    pub(super) fn found_by_write(
        &mut self,
        event: &ModelEvent<'_>,
        written: &CanonicalValue,
        if_absent: bool,
    ) -> (Option<CanonicalValue>, Option<Box<OpenResult>>) {
        self.creates_may_return_values |= if_absent && event.boolean_result().is_none();
        let Some(result) = own_result(event) else {
            let is_omitted =
                self.returns_old_values && !if_absent && event.ending.get() == Ending::Succeeded;
            let open_result = is_omitted.then(|| Box::new(self.omission(event, written)));
            return (None, open_result);
        };
        if self.returns_old_values && event.is_rejected() && !event.is_missing() {
            let Some(found) = Self::result_of_rejection(event, result) else {
                return (None, None);
            };
            self.written
                .read((event.key, found.clone()), event.completed);
            let open_result = OpenResult {
                found_by_rejection: Some(found),
                ..OpenResult::default()
            };
            return (None, Some(Box::new(open_result)));
        }
        let Some(old) = self.old_value(event, result, if_absent) else {
            return (None, None);
        };
        if self.deletes_report_existence && *written == NULL && matches!(&*old, "0" | "1") {
            return (None, None);
        }
        if old != *written {
            self.written.read((event.key, old.clone()), event.completed);
        }
        let is_zero = is_zero(&old) && self.written.of(&(event.key, old.clone())).writes == 0;
        if if_absent {
            return ((!is_zero).then_some(old), None);
        }
        self.has_undeclared_results |=
            !event.schema.declares(Role::Output) && event.peek(RESPONSE, Role::Output).is_some();
        let function = Responses::position(&mut self.responses, event);
        if !is_zero && old != NULL {
            self.responses[function].returns_old_values = true;
            return (Some(old), None);
        }
        self.responses[function].has_filled = true;
        event.follows(Convention::FillsResults);
        let open_result = OpenResult {
            function,
            filled: Some(old),
            ..OpenResult::default()
        };
        (None, Some(Box::new(open_result)))
    }

    /// Notes a write that has succeeded without a result, as in an empty cell, although the store returns old values.
    fn omission(&mut self, event: &ModelEvent<'_>, written: &CanonicalValue) -> OpenResult {
        let function = Responses::position(&mut self.responses, event);
        self.responses[function].has_omitted = true;
        event.follows(Convention::FillsResults);
        // The record of a put needs that place for what it writes.
        let own = event
            .peek(RESPONSE, Role::Value)
            .filter(|(_, own)| !own.is_null() && (*written == NULL || !event.is_record()));
        OpenResult {
            function,
            is_omitted: true,
            own: own.map(|(_, own)| event.null_if_absent(own)),
            ..OpenResult::default()
        }
    }

    /// Whether a function has old values as its own values, unless those of others are in a place that is known to be for it too.
    fn has_old_as_own(&self, responses: &Responses) -> bool {
        responses.has_own_values
            && (self.has_undeclared_results || !self.responses.iter().any(Responses::has_results))
    }

    /// Whether a function leaves out the results that are null. Beside others that may return old values, it may have none.
    pub(super) fn omits_null(&self, responses: &Responses) -> bool {
        let is_silent = |each: &Responses| !each.has_results() && !each.has_own_values;
        let are_all_silent =
            || !self.creates_may_return_values && self.responses.iter().all(is_silent);
        responses.has_omitted
            && (responses.returns_old_values || self.has_old_as_own(responses) || are_all_silent())
    }

    /// The old value of a write without a result: its own value if results have no other place, and otherwise null.
    fn implied(&self, open_result: &OpenResult, is_delete: bool) -> Option<CanonicalValue> {
        let responses = &self.responses[open_result.function];
        let has_no_place = !self.has_outputs || is_delete && !responses.has_results();
        match &open_result.own {
            // If all completions of a put repeat their requests, it has no results.
            Some(own) if has_no_place => (responses.returns_old_values
                || self.has_old_as_own(responses))
            .then(|| own.clone()),
            _ => self.omits_null(responses).then_some(NULL),
        }
    }

    /// Adds what the result of a write says, given the other responses of its function.
    pub(super) fn apply_result(&self, request: &mut VersionedRequest) {
        let Some(open_result) = request.open_result.take() else {
            return;
        };
        let responses = &self.responses[open_result.function];
        let has_found = open_result.has_found(responses, self.deletes_report_existence);
        let old = if open_result.is_omitted && !self.fills_results {
            let is_delete = matches!(&request.put, Some((written, _)) if *written == NULL);
            self.implied(&open_result, is_delete)
        } else {
            let is_filled = self.fills_results && responses.are_filled();
            if is_filled { None } else { open_result.filled }
        };
        if let Some(old) = old {
            let held = (request.key, old.clone());
            let is_value = !is_zero(&old)
                || self.written.of(&held).writes > 0
                || self.zeros_read.contains(&held);
            request
                .value
                .get_or_insert(if is_value { old } else { NULL });
        }
        match has_found {
            Some(true) => request.is_present = true,
            Some(false) => request.value = Some(NULL),
            None => {}
        }
    }
}
