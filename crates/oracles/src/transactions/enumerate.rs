//! Every small history.

use sibcheck_checkers::history::Status;

use super::{Case, MicroOp, Transaction};

/// Visits every history of this many transactions with these bounds:
///
/// - two keys, both registers or both lists, and one or two micro-operations in each transaction;
/// - a read returns nothing, or any written value, or for a list any one or two different ones;
/// - at most one transaction fails or has an unknown outcome;
/// - the transactions overlap in any way, and have any clients that this allows.
pub fn enumerate(transactions: usize, mut visit: impl FnMut(&Case)) {
    // The choices of the last history, each with its bound, which count up like the digits of a number.
    let mut digits: Vec<(usize, usize)> = Vec::new();
    loop {
        let mut next = 0;
        visit(&build(transactions, |bound| {
            if next == digits.len() {
                digits.push((0, bound));
            }
            next += 1;
            digits[next - 1].0
        }));
        while digits
            .pop_if(|(digit, bound)| *digit + 1 == *bound)
            .is_some()
        {}
        match digits.last_mut() {
            Some((digit, _)) => *digit += 1,
            None => return,
        }
    }
}

#[expect(clippy::cast_possible_truncation, reason = "all numbers are small")]
fn build(count: usize, mut below: impl FnMut(usize) -> usize) -> Case {
    let has_lists = below(2) == 0;
    let unsuccessful = below(count + 1);
    let mut all: Vec<Transaction> = Vec::new();
    let mut value = 0;
    for at in 0..count {
        let steps = (0..=below(2)).map(|step| {
            // The keys are interchangeable.
            let key = if at + step == 0 { 0 } else { below(2) };
            value += 1;
            if below(2) == 0 {
                MicroOp::Write(key, value)
            } else {
                MicroOp::Read(key, Vec::new())
            }
        });
        let steps = steps.collect();
        let status = if at == unsuccessful {
            [Status::Fail, Status::Info][below(2)]
        } else {
            Status::Ok
        };
        let invoked = 2 * at as u64;
        let free: Vec<u32> = (0..at as u32)
            .filter(|client| {
                all.iter()
                    .rfind(|other| other.client == *client)
                    .is_some_and(|last| last.completed < invoked)
            })
            .chain([at as u32])
            .collect();
        let client = free[below(free.len())];
        let completed = invoked + 1 + 2 * below(count - at) as u64;
        all.push(Transaction {
            client,
            status,
            invoked,
            completed,
            steps,
        });
    }
    let written = [0, 1].map(|key| {
        all.iter()
            .flat_map(|each| each.writes(key))
            .collect::<Vec<_>>()
    });
    let successful = all.iter_mut().filter(|each| each.status == Status::Ok);
    for step in successful.flat_map(|each| &mut each.steps) {
        if let MicroOp::Read(key, values) = step {
            let mut left = written[*key].clone();
            while values.len() <= usize::from(has_lists) {
                let Some(chosen) = below(left.len() + 1).checked_sub(1) else {
                    break;
                };
                values.push(left.remove(chosen));
            }
        }
    }
    Case {
        is_list: vec![has_lists; 2],
        transactions: all,
        has_final_read: false,
    }
}
