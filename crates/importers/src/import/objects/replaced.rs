//! Applies the value that a write has found: a put or a delete expects it, and a compare-and-set may have been rejected by it.
//!
//! With `--field replaced-value=old`, a put without `old` found its key absent if other puts have the field, but never
//! as null. If another put has `"old":null`, nothing is known about the value that the first put replaced.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Mutex,
};

use serde_json::Value as Json;
use sibcheck_base::sorting::Gather as _;
use sibcheck_checkers::{
    display,
    ending::{Ending, Rejection},
    history::Status,
    raw_json::Raw,
};

use super::{
    keys,
    rejections::{may_be_found, remark_on_unwritten},
};
use crate::import::{
    OutcomeRule, Remark,
    mapping::{event::Function, outcome::result_ending},
    pairing::{Operations, RecordedOperation},
};

const EMPTY: Raw<'_> = Raw("\"\"");

/// The member of an [`omission`].
const OMITTED_BY: &str = "(omitted by)";

/// What stands in the place of a replaced value that a function has left out, until the whole file shows what that means.
pub(crate) fn omission(function: Raw<'_>) -> String {
    serde_json::json!({ OMITTED_BY: function.as_name().trim_start_matches(':') }).to_string()
}

/// How a function uses the field for replaced values.
#[derive(Clone, Copy, Debug)]
struct Usage {
    /// Whether it ever has a value there.
    has_values: bool,
    /// Whether it ever has null there.
    has_null: bool,
}

/// The functions that have the field for replaced values, by their names in the file.
#[derive(Debug, Default)]
pub(crate) struct Replacing(Mutex<BTreeMap<String, Usage>>);

impl Replacing {
    /// Notes the field of one event.
    pub(crate) fn note(&self, function: Raw<'_>, field: Raw<'_>) {
        let name = function.as_name();
        let usage = Usage {
            has_values: !matches!(field.0, "null" | "\"\"" | "true" | "false")
                && result_ending(field).is_none(),
            has_null: field.is_null(),
        };
        if let Ok(mut functions) = self.0.lock() {
            let name = name.trim_start_matches(':').to_owned();
            let known = functions.entry(name).or_insert(usage);
            known.has_values |= usage.has_values;
            known.has_null |= usage.has_null;
        }
    }

    /// Whether a write has succeeded without the field, which its function leaves out in the place of null.
    fn has_omitted_null(&self, write: &RecordedOperation) -> Option<bool> {
        let name = write.response_field("replaced")?.field(OMITTED_BY)?;
        let usage = *self.0.lock().ok()?.get(&*name.as_name())?;
        Some(usage.has_values && !usage.has_null && write.marks.ending == Ending::Succeeded)
    }
}

/// Whether some read returns an empty text. Otherwise that stands for no value, as an empty cell does.
fn reads_empty(operations: &[RecordedOperation]) -> bool {
    let mut answers = operations.iter().filter_map(RecordedOperation::response);
    answers.any(|answer| answer.items().chain([answer]).any(|value| value == EMPTY))
}

/// The field for the replaced value, unless it was left out.
fn replaced(operation: &RecordedOperation) -> Option<Raw<'_>> {
    let value = operation.response_field("replaced");
    value.filter(|value| value.field(OMITTED_BY).is_none())
}

/// What a compare-and-set expects, and what it writes.
fn expected_and_new(swap: &RecordedOperation, are_pairs: bool) -> Option<[Raw<'_>; 2]> {
    if are_pairs {
        keys::split(swap).map(|(_, values)| values)
    } else {
        swap.request().and_then(Raw::tuple)
    }
}

/// The value that an operation writes.
fn written(operation: &RecordedOperation, are_pairs: bool) -> Option<Raw<'_>> {
    match operation.function {
        Function::CompareAndSet => expected_and_new(operation, are_pairs).map(|[_, new]| new),
        Function::Write if are_pairs => keys::split(operation).map(|(_, [value, _])| value),
        Function::Write => operation.request(),
        _ => None,
    }
}

fn is_conditional_put(operation: &RecordedOperation) -> bool {
    operation.request_field("expected").is_some()
}

/// What a successful operation has found.
fn found(operation: &RecordedOperation, reads_empty: bool) -> Option<Raw<'_>> {
    let value = replaced(operation)?;
    let is_absent = value == EMPTY && !reads_empty;
    (operation.marks.ending == Ending::Succeeded).then_some(if is_absent {
        Raw::NULL
    } else {
        value
    })
}

/// Lets each put and delete expect the value that it has found.
pub(crate) fn apply(
    Operations { list, .. }: &mut Operations,
    replacing: &Replacing,
    are_pairs: bool,
) {
    let reads_empty = reads_empty(list);
    for operation in list {
        let old = found(operation, reads_empty)
            .or_else(|| replacing.has_omitted_null(operation)?.then_some(Raw::NULL));
        let swap = old.and_then(|old| keys::swap_of(operation, old, are_pairs));
        if swap.is_some() {
            (operation.request, operation.function) = (swap, Function::CompareAndSet);
        }
    }
}

/// What the responses to the compare-and-sets of a file have.
pub(crate) struct Swaps<'a> {
    /// Whether those of a `cas` have the replaced value, as those of a conditional put do.
    pub(crate) return_values: bool,
    /// Whether they say if they were accepted.
    pub(crate) have_flags: bool,
    /// A value that they may have in the place of null.
    pub(crate) absent: Option<&'a Json>,
    /// The value before any write, and the declared outcomes.
    pub(crate) initial: Option<&'a Json>,
    pub(crate) outcomes: Vec<&'a OutcomeRule>,
}

impl Swaps<'_> {
    /// What a rejected write may have found.
    fn result_of_rejection<'o>(
        &self,
        write: &'o RecordedOperation,
        are_pairs: bool,
    ) -> Option<Raw<'o>> {
        if !matches!(write.marks.ending, Ending::Rejected(why) if why != Rejection::Missing) {
            return None;
        }
        let swap = expected_and_new(write, are_pairs);
        let expected = if write.function == Function::CompareAndSet {
            swap
        } else {
            None
        };
        let request = expected
            .map(|[expected, _]| expected)
            .into_iter()
            .chain(written(write, are_pairs));
        replaced(write).filter(|value| may_be_found(*value, request, self.outcomes.iter().copied()))
    }

    /// A value as JSON, unless it stands for none.
    fn held(&self, value: Raw<'_>) -> Option<Json> {
        Some(value.to_json_with(true))
            .filter(|value| !value.is_null() && Some(value) != self.absent)
    }

    /// Whether the response to an operation has the value that it has found, if it is a compare-and-set.
    fn returns_value(&self, each: &RecordedOperation) -> bool {
        each.function == Function::CompareAndSet && (self.return_values || is_conditional_put(each))
    }

    /// Lets each rejected write read the value that it has found. Returns a remark on the first such value that nobody writes.
    pub(crate) fn read_rejections(
        &self,
        list: &mut [RecordedOperation],
        are_pairs: bool,
    ) -> Option<Remark> {
        let values = list.iter().filter_map(|each| written(each, are_pairs));
        let values: BTreeSet<_> = values.map(|value| value.0.to_owned()).gather();
        let mut unwritten = None;
        for write in list {
            let is_plain = matches!(write.function, Function::Write | Function::Delete);
            let old = (is_plain || self.returns_value(write))
                .then(|| self.result_of_rejection(write, are_pairs));
            let Some(old) = old.flatten() else {
                continue;
            };
            if values.contains(old.0) {
                write.response = Some(old.0.into());
                // A compare-and-set that has found neither of its values is a read.
                if let Some(swap) = keys::swap_of(write, Raw::NULL, are_pairs) {
                    (write.request, write.function) = (Some(swap), Function::CompareAndSet);
                }
                (write.status, write.marks.ending) =
                    (Status::Ok, Ending::Rejected(Rejection::NotSwapped));
            } else if self.held(old).is_some_and(|old| Some(&old) != self.initial) {
                unwritten = unwritten.or_else(|| remark_on_unwritten(old));
            }
        }
        unwritten.map(|text| Remark::new(Remark::UNWRITTEN_REJECTION, Remark::NOT_CHECKED, text))
    }

    /// Rejects each compare-and-set that has found another value than it expected, and keeps that value. If the store reports rejections itself,
    /// returns a remark on the first such operation that it has accepted.
    pub(crate) fn apply(&self, operations: &mut Operations, are_pairs: bool) -> Option<Remark> {
        let reads_empty = reads_empty(&operations.list);
        let puts_fill_field = operations.list.iter().any(|each| {
            let old = found(each, reads_empty).filter(|old| !old.is_null());
            old.is_some() && old == each.request_field("expected")
        });
        let is_rejection =
            |each: &RecordedOperation| matches!(each.marks.ending, Ending::Rejected(_));
        let mut swaps = operations
            .list
            .iter()
            .filter(|each| self.returns_value(each));
        let reports_rejections = self.have_flags || swaps.any(is_rejection);
        for swap in operations
            .list
            .iter_mut()
            .filter(|each| self.returns_value(each))
        {
            let Some([expected, new]) = expected_and_new(swap, are_pairs) else {
                continue;
            };
            let Some(old) = found(swap, reads_empty || expected == EMPTY) else {
                continue;
            };
            let is_old = |value| self.held(old) == self.held(value);
            // After a success, some stores return nothing or the new value.
            let shows_success = if old.is_null() {
                reports_rejections
                    || is_conditional_put(swap) && !puts_fill_field && !self.return_values
            } else {
                reports_rejections && is_old(new)
            };
            if is_old(expected) || shows_success {
                continue;
            }
            if reports_rejections {
                let [old, expected] = [old, expected].map(|value| display::value(&value.to_json()));
                let position = swap.completed;
                let text = format!(
                    "the write in line {} expected {expected}, but replaced {old}",
                    operations.line(position)
                );
                return Some(Remark::new(
                    Remark::IGNORED_MISMATCH,
                    Remark::NOT_CHECKED,
                    text,
                ));
            }
            swap.response = Some(old.0.into());
            swap.marks.ending = Ending::Rejected(Rejection::NotSwapped);
        }
        None
    }
}
