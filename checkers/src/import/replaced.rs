//! Turns puts and deletes that return the value which they have replaced into compare-and-sets.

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

/// The functions that have the field for replaced values, by their names in the file, and whether they ever have a value in it.
#[derive(Debug, Default)]
pub(super) struct Replacing(Mutex<BTreeMap<String, bool>>);

impl Replacing {
    /// Notes the field of one event.
    pub(super) fn note(&self, function: Raw<'_>, field: Raw<'_>) {
        let name = function.as_name();
        let has_value = !field.is_null() && field != EMPTY && of_result(field).is_none();
        if let Ok(mut functions) = self.0.lock() {
            let name = name.trim_start_matches(':').to_owned();
            *functions.entry(name).or_default() |= has_value;
        }
    }

    /// A remark if the role is declared for all functions, but only some have values. The others may not return any.
    pub(super) fn remark(&self, declared: &[FieldRole]) -> Option<Remark> {
        let fields = declared.iter();
        let fields = fields.filter(|field| field.role == Role::ReplacedValue);
        let functions = self.0.lock().ok()?;
        let (silent, _) = functions.iter().find(|(_, has_value)| !**has_value)?;
        let only_for = |(name, _): (&String, _)| {
            let function = Some(name.clone());
            fields.clone().map(move |field| FieldRole {
                function: function.clone(),
                ..field.clone()
            })
        };
        let with_values = functions.iter().filter(|(_, has_value)| **has_value);
        let roles = OtherRoles {
            assumed: functions.iter().flat_map(only_for).collect(),
            other: with_values.flat_map(only_for).collect(),
            is_stricter: false,
        };
        let is_open =
            !roles.other.is_empty() && fields.clone().all(|field| field.function.is_none());
        let text = format!(
            "{} returns what it has replaced, although that is never a value",
            Outside(silent)
        );
        is_open.then(|| Remark::assumption("empty_replaced_values", text, roles))
    }
}

/// Lets each successful write that returns what it has replaced expect that value. A compare-and-set that returns
/// another than the expected one was refused.
pub(super) fn apply(Operations { list, .. }: &mut Operations, are_pairs: bool) {
    let mut answers = list.iter().filter_map(Operation::answered);
    let reads_empty =
        answers.any(|answer| answer.items().chain([answer]).any(|value| value == EMPTY));
    // A store that reports no refusal leaves it to its clients to compare.
    let reports_refusals = list.iter().any(|each| {
        each.function == Function::CompareAndSet && matches!(each.marks.ending, Ending::Rejected(_))
    });
    for operation in list {
        let replaced = operation.response_field("replaced");
        let Some(replaced) = replaced.filter(|_| operation.marks.ending == Ending::Succeeded)
        else {
            continue;
        };
        let is_absent = replaced == EMPTY && !reads_empty;
        let old = if is_absent { Raw::NULL } else { replaced };
        if let Some(swap) = keys::swap_of(operation, old, are_pairs) {
            (operation.asked, operation.function) = (Some(swap), Function::CompareAndSet);
        } else if !reports_refusals && expects_other(operation, old, are_pairs) {
            operation.answered = Some(old.0.into());
            operation.marks.ending = Ending::Rejected(Rejection::NotSwapped);
        }
    }
}

/// Whether an operation is a compare-and-set that has not expected a value.
fn expects_other(operation: &Operation, found: Raw<'_>, are_pairs: bool) -> bool {
    let values = if are_pairs {
        keys::split(operation).map(|(_, values)| values)
    } else {
        operation.asked().and_then(Raw::tuple)
    };
    operation.function == Function::CompareAndSet
        && values
            .is_some_and(|[expected, _]| expected.to_json_with(true) != found.to_json_with(true))
}
