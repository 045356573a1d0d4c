//! Turns puts and deletes that expect a value, or return the one that they have replaced, into compare-and-sets.

use std::collections::BTreeSet;

use compact_str::format_compact;
use sibcheck_checkers_core::{ending::Ending, raw_json::Raw};

use super::{
    FieldRole, OtherRoles, Remark, Role,
    event::Function,
    pairing::{Operation, Operations},
};

/// The sides of [`Operation::versions`].
const REQUEST: usize = 0;
const RESPONSE: usize = 1;

/// A field of an operation's request or of its response.
fn field<'o>(operation: &'o Operation, side: usize, name: &str) -> Option<Raw<'o>> {
    Raw(operation.versions.as_ref()?[side].as_deref()?).field(name)
}

/// The value that an operation has expected.
fn condition(operation: &Operation) -> Option<Raw<'_>> {
    field(operation, REQUEST, "expected")
}

/// Lets each successful write that returns what it has replaced expect that value.
pub(super) fn apply_replaced(Operations { list, .. }: &mut Operations) {
    let empty = Raw("\"\"");
    let reads_empty = list.iter().any(|each| each.answered() == Some(empty));
    let is_filled = |each: &&Operation| {
        field(each, RESPONSE, "replaced").is_some_and(|value| !value.is_null() && value != empty)
    };
    let reporting: BTreeSet<_> = list
        .iter()
        .filter(is_filled)
        .map(|each| each.function as u8)
        .collect();
    // A function that always leaves the field empty, while another fills it, does not return that value.
    let reports =
        |function: Function| reporting.is_empty() || reporting.contains(&(function as u8));
    for operation in list.iter_mut().filter(|each| reports(each.function)) {
        let replaced = field(operation, RESPONSE, "replaced");
        let Some(replaced) = replaced.filter(|_| operation.marks.ending == Ending::Succeeded)
        else {
            continue;
        };
        let new = match (operation.function, operation.asked()) {
            (Function::Write, Some(new)) => new,
            (Function::Delete, _) => Raw::NULL,
            _ => continue,
        };
        let is_absent = replaced == empty && !reads_empty;
        let old = if is_absent { Raw::NULL } else { replaced };
        operation.asked = Some(format_compact!("[{},{}]", old.0, new.0));
        operation.function = Function::CompareAndSet;
    }
}

/// A remark if the response to a write has an expected value that its request has not.
pub(super) fn late_conditions(operations: &Operations, declared: &[FieldRole]) -> Option<Remark> {
    let mut late = operations.list.iter().filter(|each| {
        matches!(each.function, Function::Write | Function::Delete) && condition(each).is_none()
    });
    late.find_map(|each| field(each, RESPONSE, "expected").filter(|value| !value.is_null()))?;
    let text = "an expected value that only a completion has is no condition".to_owned();
    let path = declared
        .iter()
        .find_map(|field| field.path_with(Role::Expected));
    let path = path.unwrap_or("expected");
    let roles = OtherRoles {
        assumed: vec![FieldRole::new(Role::Ignore, path)],
        other: vec![FieldRole::new(Role::ReplacedValue, path)],
        is_stricter: true,
    };
    Some(Remark::assumption("late_conditions", text, roles))
}

/// Applies the conditions, and returns a remark on what was assumed or ignored.
pub(super) fn apply(
    Operations { list, .. }: &mut Operations,
    expects_absent: Option<bool>,
) -> Option<Remark> {
    // Beside compare-and-sets, the field may be theirs, and have a default in other records.
    let has_swaps = list
        .iter()
        .any(|operation| operation.function == Function::CompareAndSet);
    let only_zeros = has_swaps
        && list
            .iter()
            .filter_map(condition)
            .all(|expected| expected.0 == "0");
    let is_empty = |expected: &Raw<'_>| only_zeros || matches!(expected.0, "null" | "\"\"");
    let expected: BTreeSet<_> = list
        .iter()
        .filter_map(condition)
        .filter(|expected| !is_empty(expected))
        .map(|expected| expected.0)
        .collect();
    let values = || {
        list.iter()
            .flat_map(|operation| [operation.asked(), operation.answered()])
            .flatten()
    };
    if !expected.is_empty()
        && !values()
            .flat_map(|value| value.items().chain([value]))
            .any(|value| expected.contains(value.0))
    {
        return Some(Remark::new(
            Remark::IGNORED_CONDITIONS,
            "ignored",
            "the field expected of puts, which has no value of the file".to_owned(),
        ));
    }
    let mut is_assumed = false;
    for operation in list {
        let (expected, new) = match (condition(operation), operation.function, operation.asked()) {
            (Some(expected), Function::Delete, _) if !is_empty(&expected) => (expected, Raw::NULL),
            (Some(expected), Function::Write, Some(new)) if !is_empty(&expected) => (expected, new),
            (Some(_), Function::Write, Some(new)) if expects_absent.unwrap_or(!has_swaps) => {
                (Raw::NULL, new)
            }
            _ => continue,
        };
        is_assumed |= expected.is_null() && expects_absent.is_none();
        (operation.asked, operation.function) = (
            Some(format_compact!("[{},{}]", expected.0, new.0)),
            Function::CompareAndSet,
        );
    }
    let text = "a put with an empty expected value requires that its key is absent";
    is_assumed.then(|| Remark::new(Remark::EXPECTS_ABSENT, "assumed", text.to_owned()))
}
