//! Imports and checks untrusted histories, of registers and of siblings.
//!
//! No input may make an importer or a checker panic or hang. For small histories of registers, the checker
//! and the search alone must agree with a brute-force test of all orders, independent of the order of the
//! operations in the file, and the evidence of a violation must itself prove it. A history keeps its verdict
//! when it is written and read again.

use arbitrary::{Arbitrary, Unstructured};
use serde_json::json;
use sibcheck_checkers::{
    Claim, Outcome,
    format::{AnyHistory, read_history},
    judge,
    registers::{
        self, Budget, HistoryError, RegisterHistory,
        history::{Action, Clock, Interner, RegisterOperation, Status, ValueId},
    },
};
use sibcheck_importers::import::{Options, import, write_registers};
use sibcheck_oracles::registers::brute_force;

/// The limits of a search; a search that exceeds them returns unknown.
pub const BUDGET: Budget = Budget {
    steps: 1_000_000,
    bytes: 8 << 20,
};

/// The most operations for which all orders are tried.
const MAX_OPERATIONS: usize = 7;

/// Uses the bytes as a file, and also as choices that generate a small history.
///
/// # Panics
///
/// When a checker disagrees with brute force, or a history changes its verdict by being saved.
pub fn run(data: &[u8]) {
    if let Ok(import) = import(data, "bytes of a fuzzer", &Options::default()) {
        match &import.history {
            AnyHistory::Registers(history) => check_registers(history),
            AnyHistory::Siblings(history) => check_siblings(history),
            AnyHistory::Collections(_) | AnyHistory::Transactions(_) => {}
        }
    }
    if let Ok(history) = read_history(data) {
        check_siblings(&history);
    }
    if let Ok(history) = decode(&mut Unstructured::new(data)) {
        check_registers(&history);
    }
}

/// Decodes the bytes into a small history.
pub(super) fn decode(bytes: &mut Unstructured<'_>) -> arbitrary::Result<RegisterHistory> {
    let mut names = Interner::default();
    let text = bool::arbitrary(bytes)?;
    let initial = names.value(&if text { json!("") } else { json!(null) });
    let mut operations = Vec::new();
    for number in 0..bytes.int_in_range(1..=MAX_OPERATIONS)? {
        let mut value = |names: &mut Interner| {
            let choice = bytes.int_in_range(0..=5_u8)?;
            Ok(names.value(&match (choice, text) {
                (0, _) => json!(null),
                (_, true) => json!(&"abcabc"[..usize::from(choice)]),
                (_, false) => json!(choice),
            }))
        };
        let [first, second] = [value(&mut names)?, value(&mut names)?];
        let status = *bytes.choose(&[Status::Ok, Status::Ok, Status::Info, Status::Fail])?;
        let action = match bytes.int_in_range(0..=4)? {
            0 | 1 => Action::Read((status == Status::Ok).then_some(first)),
            2 => Action::Write(first),
            3 => Action::CompareAndSet {
                expected: first,
                new: second,
                swapped: status != Status::Ok || bool::arbitrary(bytes)?,
            },
            _ if text => Action::Append(names.value(&json!("c"))),
            _ => Action::Write(second),
        };
        let invoked = bytes.int_in_range(0..=15)?;
        let length: u64 = bytes.int_in_range(0..=7)?;
        operations.push(RegisterOperation {
            client: names.client(&number.to_string()),
            node: 0,
            key: names.key("x"),
            action,
            status,
            invoked,
            completed: (status == Status::Ok).then_some(invoked + length),
        });
    }
    while !bytes.is_empty() {
        change(bytes, &mut names, &mut operations)?;
    }
    Ok(names.history("bytes".to_owned(), Clock::Nanoseconds, initial, operations))
}

/// Changes one operation to something more unusual.
fn change(
    bytes: &mut Unstructured<'_>,
    names: &mut Interner,
    operations: &mut [RegisterOperation],
) -> arbitrary::Result<()> {
    let last = operations.len() - 1;
    let [at, other] = [bytes.int_in_range(0..=last)?, bytes.int_in_range(0..=last)?];
    let other = operations[other];
    let operation = &mut operations[at];
    match bytes.int_in_range(0..=7)? {
        0 => operation.client = other.client,
        1 => operation.key = names.key(bytes.choose(&["x", "y"])?),
        2 => operation.status = *bytes.choose(&[Status::Ok, Status::Info, Status::Fail])?,
        3 => {
            if let Action::CompareAndSet { swapped, .. } = &mut operation.action {
                *swapped = !*swapped;
            }
        }
        choice @ (4 | 5) => {
            let value = odd_value(bytes, names)?;
            match &mut operation.action {
                Action::Read(returned) => *returned = Some(value),
                Action::Write(written) => *written = value,
                Action::CompareAndSet { expected, .. } if choice == 4 => *expected = value,
                Action::CompareAndSet { new, .. } => *new = value,
                // Appended values must be texts.
                Action::Append(_) => {}
            }
        }
        6 => operation.invoked = other.completed.unwrap_or(other.invoked),
        _ => {
            let text = *bytes.choose(&["", "a", "b", "c", "ab", "bc"])?;
            operation.action = Action::Append(names.value(&json!(text)));
        }
    }
    repair(operation, names);
    Ok(())
}

/// An unusual value: one that nothing writes, or one that is easily confused with another.
fn odd_value(bytes: &mut Unstructured<'_>, names: &mut Interner) -> arbitrary::Result<ValueId> {
    let values = [
        json!("never"),
        json!(null),
        json!(""),
        json!(1.0),
        json!(0.0),
        json!(-0.0),
        json!(u64::MAX),
        json!([[1, null], {"type": "invoke"}]),
    ];
    Ok(names.value(bytes.choose(&values)?))
}

/// Repairs an operation that no valid history can have.
fn repair(operation: &mut RegisterOperation, names: &mut Interner) {
    match &mut operation.action {
        Action::CompareAndSet { swapped, .. } => *swapped |= operation.status != Status::Ok,
        Action::Read(None) if operation.status == Status::Ok => {
            operation.action = Action::Read(Some(names.value(&json!(null))));
        }
        _ => {}
    }
    let known = operation.status == Status::Ok;
    let completed = operation.completed.or(known.then_some(operation.invoked));
    operation.completed = completed.map(|completed| completed.max(operation.invoked));
}

fn check_siblings(history: &sibcheck_checkers::History) {
    for claim in Claim::OF_SIBLINGS {
        if let Ok(verdict) = judge(history, claim) {
            let report = verdict.to_json(history).to_string();
            assert!(!report.is_empty(), "a verdict has a report");
        }
    }
}

fn check_registers(history: &RegisterHistory) {
    let verdict = match registers::check(history, BUDGET) {
        Ok(verdict) => verdict,
        Err(error) => panic!("an importer made a history that makes no sense: {error}"),
    };
    let small = history.operations.len() <= MAX_OPERATIONS;
    if small {
        let linearizable = brute_force::linearizable(history);
        assert!(
            linearizable == Ok(verdict.violations.is_empty()),
            "all orders say {linearizable:?}, the checker {verdict:?} of {history:?}"
        );
    }
    for violation in &verdict.violations {
        assert!(!violation.evidence.is_empty(), "a violation has evidence");
        assert!(!violation.sentence(history).is_empty(), "and a sentence");
        assert!(
            !small || brute_force::proves(history, violation),
            "{violation:?} is not proved of {history:?}"
        );
    }
    let same = |how: &str, outcome: Result<Outcome, HistoryError>| {
        // A search may run out of steps.
        let unknown = outcome == Ok(Outcome::Unknown) || verdict.outcome == Outcome::Unknown;
        assert!(
            unknown || outcome == Ok(verdict.outcome),
            "{:?} became {outcome:?} {how}: {history:?}",
            verdict.outcome
        );
    };
    let outcome = |history: &RegisterHistory| {
        registers::check(history, BUDGET).map(|verdict| verdict.outcome)
    };
    if small {
        let searched = registers::check_by_search(history, BUDGET);
        same("by search", searched.map(|verdict| verdict.outcome));
        let mut reversed = history.clone();
        reversed.operations.reverse();
        same("listed in another order", outcome(&reversed));
    }
    let mut saved = Vec::new();
    let written = write_registers(history, &mut saved);
    assert!(written.is_ok(), "failed to write: {written:?}");
    let again = match import(saved.as_slice(), "written", &Options::default()) {
        Ok(import) => import.history,
        Err(_) if history.operations.is_empty() => return,
        Err(error) => panic!("what was written does not read back: {error}"),
    };
    let AnyHistory::Registers(again) = again else {
        panic!("registers became siblings by being written");
    };
    same("by being written", outcome(&again));
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    proptest! {
        #![proptest_config(crate::property_tests::drawing(700))]

        #[test]
        fn no_choice_contradicts_the_definition_on_random_inputs(data in proptest::collection::vec(any::<u8>(), 0..120)) {
            super::run(&data);
        }
    }
}
