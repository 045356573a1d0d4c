//! Jepsen's bank test. Its histories do not tell which transfers a read saw, so only the balances are checked: every
//! read has the total of the first one, and none is negative. Snapshot isolation implies both; they prove no level.

use super::{
    finding::Local,
    history::{Effect, Scalar, Transaction, TransactionHistory},
    index::{Locals, NONE, note},
};
use crate::history::Status;

/// The balances that a read returned, each with its step, account and version.
fn balances<'h>(
    history: &'h TransactionHistory,
    read: &Transaction,
) -> impl Iterator<Item = (i64, u32, u32, u32)> + use<'h> {
    let tables = &history.tables;
    (0..).zip(tables.steps(read)).filter_map(|(step, micro)| {
        let Effect::Read { start, end } = micro.effect else {
            return None;
        };
        let version = *tables.observed(start, end).first()?;
        let Scalar::Integer(balance) = tables.values[version as usize] else {
            return None;
        };
        Some((balance, step, micro.key, version))
    })
}

pub(super) fn total(history: &TransactionHistory, read: &Transaction) -> i128 {
    balances(history, read)
        .map(|(balance, ..)| i128::from(balance))
        .sum()
}

/// The anomalies of the reads, and how many reads there are.
pub(super) fn check(history: &TransactionHistory) -> (Locals, u64) {
    let mut locals = Locals::new();
    let mut first = None;
    let mut reads = 0;
    for (at, read) in (0..).zip(&history.operations) {
        if read.status != Status::Ok || history.tables.steps(&read.action).is_empty() {
            continue;
        }
        reads += 1;
        let total = total(history, &read.action);
        let (first, expected) = *first.get_or_insert((at, total));
        if total != expected {
            note(&mut locals, Local::WrongTotal, (at, 0, 0), first, NONE);
        }
        for (_, step, account, version) in
            balances(history, &read.action).filter(|(balance, ..)| *balance < 0)
        {
            note(
                &mut locals,
                Local::NegativeBalance,
                (at, step, account),
                NONE,
                version,
            );
        }
    }
    (locals, reads)
}
