//! How a set says whether an operation has changed it, or has found its element.
//!
//! Java's says true or false, and Redis 1 or 0. Others return the element or null, or reject an operation that changes
//! nothing. Some return a constant, so a function's results count only if it ever returns 1, or both a yes and a no.
//! If it only returns 0, the user is asked. A function without a field for results may have them as the values of its completions.

use std::collections::{BTreeMap, BTreeSet};

use compact_str::CompactString;
use sibcheck_checkers::{
    ending::{Ending, Rejection},
    raw_json::Raw,
    sequential::{Exchange, SequentialHistory},
};

use super::{
    Convention,
    event::{ModelEvent, REQUEST, RESPONSE},
};
use crate::import::{
    FieldRole, OutcomeRule, is_result_field,
    mapping::{outcome::plain, roles::Role},
};

/// A summary of all responses to one function.
#[derive(Clone, Copy, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
struct ResponseSummary {
    yes: bool,
    no: bool,
    /// Whether a success has a result, or another value than its request.
    has_results: bool,
    /// Whether one is a rejection. Then a success without a result is a yes.
    rejects: bool,
    /// Whether one is a 404 or the like.
    misses: bool,
    is_ever_false: bool,
    /// Whether a result is null or an element that is no count, and whether one is anything but null or its element.
    has_elements: bool,
    has_others: bool,
    /// Whether the values of its completions are its results.
    returns_as_value: bool,
}

/// The responses to each function of a file.
#[derive(Default)]
pub(super) struct Responses(BTreeMap<CompactString, ResponseSummary>);

/// Whether a result says yes or no. An object or a list says neither.
fn is_yes(result: Raw<'_>) -> Option<bool> {
    (!result.is_object() && !result.is_array()).then_some(!matches!(result.0, "0" | "null"))
}

/// The rejections that the user has declared.
fn rejections<'a>(event: &ModelEvent<'a>) -> impl Iterator<Item = &'a OutcomeRule> {
    event
        .options
        .outcomes
        .iter()
        .filter(|rule| rule.is_rejection())
}

/// The plain name of a function.
fn function(exchange: &Exchange) -> CompactString {
    plain(Raw(&exchange.request).field("f").unwrap_or(Raw::NULL).0)
}

/// The field for the result in a response.
fn result_field(response: Raw<'_>) -> Option<Raw<'_>> {
    let (_, result) = response.fields().find(|(name, _)| is_result_field(name))?;
    Some(result)
}

/// The functions that never have a field for their result, but sometimes a number or null in the place of their element.
fn returning_as_value(history: &SequentialHistory) -> BTreeSet<CompactString> {
    let mut answering = BTreeSet::new();
    let mut with_fields = BTreeSet::new();
    let exchanges = history.operations.iter().map(|operation| &operation.action);
    for exchange in exchanges.filter(|each| each.ending == Some(Ending::Succeeded)) {
        let response = Raw(exchange.response.as_deref().unwrap_or("{}"));
        let [requested, returned] =
            [Raw(&exchange.request), response].map(|side| side.field("value"));
        let is_answer = |own: Raw<'_>| own.is_null() || own.as_u64().is_some();
        if result_field(response).is_some() {
            with_fields.insert(function(exchange));
        } else if returned != requested && returned.is_some_and(is_answer) {
            answering.insert(function(exchange));
        }
    }
    &answering - &with_fields
}

/// The role that ignores the results of an operation's function, if its own may be the size of the set.
pub(super) fn ignoring_size(event: &ModelEvent<'_>) -> Option<FieldRole> {
    let (_, result) = event.peek(RESPONSE, Role::Output)?;
    let (_, element) = event.peek(REQUEST, Role::Value)?;
    if result.as_u64()? <= 1 || result == element {
        return None;
    }
    let role = FieldRole::new(Role::Ignore, event.paths_of_result().first()?);
    Some(role.only_for(&event.original_function_name()?))
}

impl Responses {
    pub(super) fn of(history: &SequentialHistory) -> Self {
        let mut all = BTreeMap::<_, ResponseSummary>::new();
        for name in returning_as_value(history) {
            all.entry(name).or_default().returns_as_value = true;
        }
        for exchange in history.operations.iter().map(|operation| &operation.action) {
            let summary = all.entry(function(exchange)).or_default();
            let response = Raw(exchange.response.as_deref().unwrap_or("{}"));
            let returned = response.field("value").filter(|value| !value.is_null());
            let result = result_field(response);
            summary.is_ever_false |= response.fields().any(|(_, value)| value.0 == "false");
            if matches!(exchange.ending, Some(Ending::Rejected(_))) {
                summary.rejects = true;
                summary.misses |= exchange.ending == Some(Ending::Rejected(Rejection::Missing));
                continue;
            }
            summary.has_results |= result.is_some()
                || returned.is_some() && returned != Raw(&exchange.request).field("value");
            let as_value = || {
                if summary.returns_as_value {
                    response.field("value")
                } else {
                    None
                }
            };
            if let Some(result) = result.or_else(as_value) {
                summary.yes |= is_yes(result) == Some(true);
                summary.no |= is_yes(result) == Some(false) || result.0 == "1";
                let is_own = Some(result) == Raw(&exchange.request).field("value");
                summary.has_elements |=
                    result.is_null() || is_own && !matches!(result.0, "0" | "1");
                summary.has_others |= !result.is_null() && !is_own;
            }
        }
        Self(all)
    }

    /// Whether an operation says yes, if it says either. Even if its result says nothing, a known outcome may.
    pub(super) fn read(&self, event: &ModelEvent<'_>) -> Option<bool> {
        self.by_result(event).or_else(|| {
            let function = event.function();
            let summary = event.response().and(self.0.get(&function))?;
            let is_declared = || summary.rejects && event.outcomes().any(OutcomeRule::is_rejection);
            let is_known = match &*function {
                "add" | "insert" => is_declared(),
                "remove" | "delete" => summary.misses || is_declared(),
                _ => false,
            };
            is_known.then(|| !event.is_rejected())
        })
    }

    /// The same, unless the store's results say nothing.
    fn by_result(&self, event: &ModelEvent<'_>) -> Option<bool> {
        let function = event.function();
        let result = event.get(RESPONSE, Role::Output);
        if let Some(flag) = event.boolean_result()
            && event.has_read()
        {
            let convention = Convention::ReturnsNoValue;
            // A change that only ever returns true may just say that it has succeeded.
            let is_ignored = match self.0.get(&function) {
                _ if function == "contains" || !flag => false,
                Some(summary) if !summary.is_ever_false => event.follows(convention),
                _ => event.options.conventions.contains(&convention),
            };
            return (!is_ignored).then_some(flag);
        }
        let summary = event.response().and(self.0.get(&function))?;
        let result = result.or_else(|| {
            summary
                .returns_as_value
                .then(|| event.get(RESPONSE, Role::Value))?
        });
        // Only a field that the user has named may hold exit codes.
        let is_inverted =
            || event.schema.declares(Role::Output) && event.follows(Convention::ZeroIsTrue);
        let means_yes =
            |result: Raw<'_>| Some(is_yes(result)? != (result.as_u64().is_some() && is_inverted()));
        if function == "contains" && event.is_missing() {
            return Some(false);
        } else if function == "contains"
            && !summary.has_results
            && summary.rejects
            && rejections(event).next().is_some()
        {
            return Some(!event.is_rejected());
        } else if function == "contains" {
            // The user may have declared one of the results as a rejection too.
            let counts = event.has_read()
                || event
                    .options
                    .fields
                    .iter()
                    .filter_map(|field| field.path_with(Role::Output))
                    .any(|path| rejections(event).any(|rule| rule.is_at(path)));
            return result
                .filter(|count| counts && matches!(count.0, "0" | "1"))
                .and_then(means_yes);
        }
        let is_declared = |convention| event.options.conventions.contains(&convention);
        let is_true = match result {
            _ if matches!(&*function, "read" | "get") => return None,
            _ if event.is_rejected() => false,
            // The element 0 does not mean no.
            Some(Raw("0"))
                if !summary.has_others
                    && (summary.has_elements || event.follows(Convention::ReturnsOldValue)) =>
            {
                true
            }
            Some(result)
                if summary.yes && (summary.no || summary.rejects)
                    || is_declared(Convention::ZeroIsTrue) =>
            {
                means_yes(result)?
            }
            Some(Raw("0"))
                if !summary.rejects
                    && !is_declared(Convention::ReturnsNoValue)
                    && event.follows(Convention::ZeroIsFalse) =>
            {
                return Some(false);
            }
            _ => summary.rejects.then_some(true)?,
        };
        if result.is_some() {
            // The import has copied it there.
            event.get(RESPONSE, Role::Value);
        }
        (!event.follows(Convention::ReturnsNoValue)).then_some(is_true)
    }
}
