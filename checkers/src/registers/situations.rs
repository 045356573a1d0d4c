//! Counts situations of registers in which stores that are not linearizable go wrong.

use std::collections::BTreeSet;

use crate::sorting::Order;

use super::history::{Action, RegisterHistory, RegisterOperation, Status, Time};

/// Operations that overlap a write of their key by another client.
pub const CONCURRENT: &str = "operations beside a concurrent write of the key";
/// Reads that returned a value other than null.
pub const NONEMPTY_READS: &str = "reads that returned a value";
/// Writes that were acknowledged.
pub const WRITTEN: &str = "acknowledged writes";
/// Compare-and-sets that found what they expected.
pub const SWAPPED: &str = "compare-and-sets that succeeded";
/// Compare-and-sets that found another value.
pub const REFUSED: &str = "compare-and-sets that were refused";
/// Reads at a different node than the last write before them.
pub const CROSS_NODE_READS: &str = "reads at another node than the last write before them";

/// How often each situation arose. O(operations · (log operations + those in flight at once)).
pub(super) fn of(history: &RegisterHistory) -> Vec<(&'static str, u64)> {
    let null = |value| history.value(value).is_null();
    let count = |arose: &dyn Fn(&RegisterOperation) -> bool| {
        let operations = history.operations.iter();
        operations.filter(|operation| arose(operation)).count() as u64
    };
    let ok = |operation: &RegisterOperation| operation.status == Status::Ok;
    let swaps = |operation: &RegisterOperation, took_effect: bool| matches!(operation.action, Action::CompareAndSet { swapped, .. } if swapped == took_effect);
    vec![
        (
            NONEMPTY_READS,
            count(&|operation| {
                ok(operation)
                    && matches!(operation.action, Action::Read(Some(value)) if !null(value))
            }),
        ),
        (
            WRITTEN,
            count(&|operation| {
                ok(operation) && matches!(operation.action, Action::Write(value) if !null(value))
            }),
        ),
        (CONCURRENT, overlapping(history)),
        (
            SWAPPED,
            count(&|operation| ok(operation) && swaps(operation, true)),
        ),
        (
            REFUSED,
            count(&|operation| ok(operation) && swaps(operation, false)),
        ),
        (CROSS_NODE_READS, elsewhere(history)),
        (
            "reads of an absent key",
            count(&|operation| {
                ok(operation)
                    && matches!(operation.action, Action::Read(Some(value)) if null(value))
            }),
        ),
        (
            "deletes, or writes of null",
            count(&|operation| matches!(operation.action, Action::Write(value) if null(value))),
        ),
        (
            "writes with an unknown outcome",
            count(&|operation| {
                operation.status == Status::Info && !matches!(operation.action, Action::Read(_))
            }),
        ),
        (
            "writes with an unknown outcome that a read returned",
            unknown_seen(history),
        ),
    ]
}

/// The operations of each key that count, in the order of invocation.
fn by_key(history: &RegisterHistory) -> Vec<Vec<&RegisterOperation>> {
    let mut keys = vec![Vec::new(); history.keys.len()];
    for operation in history
        .operations
        .iter()
        .filter(|operation| operation.counts())
    {
        keys[operation.key as usize].push(operation);
    }
    for operations in &mut keys {
        operations.order_by_key(|operation| operation.invoked);
    }
    keys
}

const fn writes(operation: &RegisterOperation) -> bool {
    !matches!(operation.action, Action::Read(_))
}

/// Answered operations that overlap a write of their key by another client.
fn overlapping(history: &RegisterHistory) -> u64 {
    let mut found = 0;
    for operations in by_key(history) {
        // Two passes find overlaps: this one with writes that were invoked earlier and are still in
        // progress, the next one with writes that were invoked later.
        let mut met = vec![false; operations.len()];
        // The writes that end last, of two different clients: one of them is not the operation's own.
        let mut latest: [Option<(Time, u32)>; 2] = [None; 2];
        for (place, operation) in operations.iter().enumerate() {
            let goes_on = |&(end, client): &(Time, u32)| {
                end >= operation.invoked && client != operation.client
            };
            met[place] |= latest.iter().flatten().any(goes_on);
            if writes(operation) {
                let write = (operation.effective_by(), operation.client);
                let same =
                    |known: &Option<(Time, u32)>| known.is_some_and(|known| known.1 == write.1);
                let replaced = latest.iter().position(same).unwrap_or(1);
                latest[replaced] = latest[replaced].max(Some(write));
                latest.sort_unstable_by(|one, other| other.cmp(one));
            }
        }
        for (place, operation) in operations.iter().enumerate() {
            let later = operations[place + 1..].iter();
            let mut later = later.take_while(|later| later.invoked <= operation.effective_by());
            met[place] |= later.any(|later| writes(later) && later.client != operation.client);
        }
        let answered = operations.iter().zip(met);
        found += answered
            .filter(|(operation, met)| *met && operation.status == Status::Ok)
            .count() as u64;
    }
    found
}

/// Answered reads that were sent to a different node than the last write of their key that was
/// acknowledged before them.
fn elsewhere(history: &RegisterHistory) -> u64 {
    if history.nodes.len() < 2 {
        return 0;
    }
    let mut found = 0;
    for operations in by_key(history) {
        let mut acknowledged: Vec<(Time, u32)> = operations
            .iter()
            .filter(|operation| writes(operation) && operation.status == Status::Ok)
            .map(|operation| (operation.effective_by(), operation.node))
            .collect();
        acknowledged.sort_unstable();
        for read in operations.iter().filter(|operation| !writes(operation)) {
            let before = acknowledged.partition_point(|(end, _)| *end < read.invoked);
            let last = before.checked_sub(1).map(|last| acknowledged[last].1);
            found += u64::from(last.is_some_and(|node| node != read.node));
        }
    }
    found
}

/// Writes with an unknown outcome whose value an answered read of the key returned.
fn unknown_seen(history: &RegisterHistory) -> u64 {
    let mut returned = BTreeSet::new();
    for operation in &history.operations {
        if let (Action::Read(Some(value)), Status::Ok) = (operation.action, operation.status) {
            returned.insert((operation.key, value));
        }
    }
    let seen = |operation: &&RegisterOperation| {
        let value = match operation.action {
            Action::Write(value) | Action::CompareAndSet { new: value, .. } => value,
            Action::Read(_) | Action::Append(_) => return false,
        };
        operation.status == Status::Info && returned.contains(&(operation.key, value))
    };
    history.operations.iter().filter(seen).count() as u64
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::registers::history::{Clock, Interner};

    #[test]
    fn each_situation_is_counted() {
        let mut names = Interner::default();
        let initial = names.value(&json!(null));
        let one = names.value(&json!(1));
        let two = names.value(&json!(2));
        let mut operations = Vec::new();
        let mut at =
            |names: &mut Interner, client: &str, node: &str, times: (u64, Option<u64>), action| {
                operations.push(RegisterOperation {
                    client: names.client(client),
                    node: names.node(node),
                    key: names.key("x"),
                    action,
                    status: if times.1.is_some() {
                        Status::Ok
                    } else {
                        Status::Info
                    },
                    invoked: times.0,
                    completed: times.1,
                });
            };
        let cas = |swapped| Action::CompareAndSet {
            expected: one,
            new: two,
            swapped,
        };
        at(
            &mut names,
            "c1",
            "n1",
            (0, Some(2)),
            Action::Read(Some(initial)),
        );
        at(&mut names, "c1", "n1", (3, Some(6)), Action::Write(one));
        at(
            &mut names,
            "c2",
            "n2",
            (4, Some(8)),
            Action::Read(Some(one)),
        );
        at(
            &mut names,
            "c2",
            "n2",
            (10, Some(12)),
            Action::Read(Some(one)),
        );
        at(&mut names, "c3", "n1", (13, None), cas(true));
        at(&mut names, "c1", "n1", (20, Some(22)), cas(false));
        at(
            &mut names,
            "c2",
            "n1",
            (23, Some(24)),
            Action::Read(Some(two)),
        );
        let history = names.history(String::new(), Clock::Nanoseconds, initial, operations);
        let counts: Vec<u64> = of(&history).into_iter().map(|(_, times)| times).collect();
        // The third count, of concurrent operations, consists of the first read of the write and
        // the operations after the write with an unknown outcome.
        assert_eq!(counts, [3, 1, 3, 0, 1, 1, 1, 0, 1, 1]);
    }
    #[test]
    fn a_clients_own_write_does_not_hide_one_of_another() {
        let mut names = Interner::default();
        let initial = names.value(&json!(null));
        let one = names.value(&json!(1));
        let mut operation =
            |client: &str, invoked, completed: Option<Time>, action| RegisterOperation {
                client: names.client(client),
                node: names.node("n1"),
                key: names.key("x"),
                action,
                status: completed.map_or(Status::Info, |_| Status::Ok),
                invoked,
                completed,
            };
        let operations = vec![
            operation("c1", 0, None, Action::Write(one)),
            operation("c2", 1, Some(10), Action::Write(one)),
            operation("c1", 5, Some(6), Action::Read(Some(one))),
        ];
        let history = names.history(String::new(), Clock::Nanoseconds, initial, operations);
        assert_eq!(overlapping(&history), 2);
    }
}
