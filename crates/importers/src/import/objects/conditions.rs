//! Turns puts and deletes that expect a value into compare-and-sets.
//!
//! If `expected` never equals a value in the file, it may be a version. The conditions are then not checked, and the
//! verdict is unknown.

use std::collections::BTreeSet;

use sibcheck_base::sorting::Gather as _;
use sibcheck_checkers::{
    ending::{Ending, Rejection},
    raw_json::Raw,
};

use super::keys;
use crate::import::{
    Remark,
    mapping::event::Function,
    pairing::{Operations, RecordedOperation},
};

/// The value that an operation has expected.
fn condition(operation: &RecordedOperation) -> Option<Raw<'_>> {
    operation.request_field("expected")
}

/// Applies the conditions, and returns a remark on what was assumed or ignored.
pub(crate) fn apply(
    Operations { list, .. }: &mut Operations,
    expects_absent: Option<bool>,
    are_pairs: bool,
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
        .gather();
    let values = || {
        list.iter()
            .flat_map(|operation| [operation.request(), operation.response()])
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
        let expected = match (condition(operation), operation.function) {
            (Some(expected), _) if !is_empty(&expected) => expected,
            (Some(_), Function::Write) if expects_absent.unwrap_or(!has_swaps) => Raw::NULL,
            _ => continue,
        };
        if let Some(swap) = keys::swap_of(operation, expected, are_pairs) {
            is_assumed |= expected.is_null() && expects_absent.is_none();
            (operation.request, operation.function) = (Some(swap), Function::CompareAndSet);
        }
    }
    let text = "a put with an empty expected value requires that its key is absent";
    is_assumed.then(|| Remark::new(Remark::EXPECTS_ABSENT, "assumed", text.to_owned()))
}

/// Lets puts and deletes without a condition succeed in spite of a false `swapped`. Typed languages fill that in for all functions.
pub(crate) fn accept_unswapped(operations: &mut Operations) {
    for operation in &mut operations.list {
        if matches!(operation.function, Function::Write | Function::Delete)
            && operation.marks.ending == Ending::Rejected(Rejection::NotSwapped)
        {
            operation.marks.ending = Ending::Succeeded;
        }
    }
}
