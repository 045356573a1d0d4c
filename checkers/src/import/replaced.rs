//! Applies the value that a write has found: a put or a delete expects it, and a compare-and-set may have been refused by it.

use std::{collections::BTreeMap, sync::Mutex};

use sibcheck_checkers_core::{
    ending::{Ending, Rejection},
    raw_json::Raw,
};

use super::{
    FieldRole, OtherRoles, Remark, Role,
    event::Function,
    keys,
    outcome::of_result,
    pairing::{Operation, Operations},
};
use crate::outside::Outside;

const EMPTY: Raw<'_> = Raw("\"\"");

/// How a function uses the field for replaced values.
#[derive(Clone, Copy, Debug)]
struct Usage {
    is_swap: bool,
    /// Whether it ever has a value there.
    has_values: bool,
}

/// The functions that have the field for replaced values, by their names in the file.
#[derive(Debug, Default)]
pub(super) struct Replacing(Mutex<BTreeMap<String, Usage>>);

impl Replacing {
    /// Notes the field of one event. `meaning` is the function that the user has declared its name to stand for.
    pub(super) fn note(&self, function: Raw<'_>, meaning: Option<&str>, field: Raw<'_>) {
        let name = function.as_name();
        let usage = Usage {
            is_swap: Function::is_swap(meaning.unwrap_or(&name)),
            has_values: !matches!(field.0, "null" | "\"\"" | "true" | "false")
                && of_result(field).is_none(),
        };
        if let Ok(mut functions) = self.0.lock() {
            let name = name.trim_start_matches(':').to_owned();
            functions.entry(name).or_insert(usage).has_values |= usage.has_values;
        }
    }

    /// A remark if the role is declared for no particular function, and others than puts and deletes have the values.
    pub(super) fn remark(&self, declared: &[FieldRole]) -> Option<Remark> {
        let fields = declared.iter();
        let fields = fields.filter(|field| field.role == Role::ReplacedValue);
        let functions = self.0.lock().ok()?;
        let names = |keep: fn(&Usage) -> bool| -> Vec<_> {
            let kept = functions.iter().filter(|(_, usage)| keep(usage));
            kept.map(|(name, _)| name.as_str()).collect()
        };
        let (mut assumed, other) = (
            names(|usage| !usage.is_swap),
            names(|usage| usage.has_values),
        );
        if other.is_empty()
            || other == assumed
            || fields.clone().any(|field| field.function.is_some())
        {
            return None;
        }
        assumed.extend(assumed.is_empty().then_some("put"));
        let only_for = |name: &str| {
            let function = Some(name.to_owned());
            fields.clone().map(move |field| FieldRole {
                function: function.clone(),
                ..field.clone()
            })
        };
        let text = format!(
            "the replaced value is that of {}",
            Outside(assumed.join(" and "))
        );
        let roles = OtherRoles {
            assumed: assumed.into_iter().flat_map(only_for).collect(),
            other: other.into_iter().flat_map(only_for).collect(),
            is_stricter: false,
        };
        Some(Remark::assumption("replacing_functions", text, roles))
    }
}

/// Whether some read returns an empty text. Otherwise that stands for no value, as an empty cell does.
fn reads_empty(operations: &[Operation]) -> bool {
    let mut answers = operations.iter().filter_map(Operation::answered);
    answers.any(|answer| answer.items().chain([answer]).any(|value| value == EMPTY))
}

/// What a successful operation has found.
fn found(operation: &Operation, reads_empty: bool) -> Option<Raw<'_>> {
    let value = operation.response_field("replaced")?;
    let is_absent = value == EMPTY && !reads_empty;
    (operation.marks.ending == Ending::Succeeded).then_some(if is_absent {
        Raw::NULL
    } else {
        value
    })
}

/// Lets each put and delete expect the value that it has found.
pub(super) fn apply(Operations { list, .. }: &mut Operations, are_pairs: bool) {
    let reads_empty = reads_empty(list);
    for operation in list {
        let swap =
            found(operation, reads_empty).and_then(|old| keys::swap_of(operation, old, are_pairs));
        if swap.is_some() {
            (operation.asked, operation.function) = (swap, Function::CompareAndSet);
        }
    }
}

/// Refuses each compare-and-set that has found another value than it expected, unless the store reports refusals itself.
pub(super) fn apply_to_swaps(Operations { list, .. }: &mut Operations, are_pairs: bool) {
    let reads_empty = reads_empty(list);
    let is_swap = |each: &Operation| each.function == Function::CompareAndSet;
    if list
        .iter()
        .any(|each| is_swap(each) && matches!(each.marks.ending, Ending::Rejected(_)))
    {
        return;
    }
    for swap in list.iter_mut().filter(|each| is_swap(each)) {
        let values = if are_pairs {
            keys::split(swap).map(|(_, values)| values)
        } else {
            swap.asked().and_then(Raw::tuple)
        };
        if let Some([expected, _]) = values
            && let Some(old) = found(swap, reads_empty || expected == EMPTY)
            && old.to_json_with(true) != expected.to_json_with(true)
        {
            swap.answered = Some(old.0.into());
            swap.marks.ending = Ending::Rejected(Rejection::NotSwapped);
        }
    }
}
