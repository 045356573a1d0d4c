//! Random histories: serial executions whose reads see older states, and now and then anything.

use sibcheck_checkers::history::Status;

use super::{Case, MicroOp, Transaction, written};
use crate::SplitMix64;

/// A history of at most this many transactions.
#[expect(clippy::cast_possible_truncation, reason = "all bounds are small")]
pub fn generate(seed: u64, max_transactions: u64) -> Case {
    let mut random = SplitMix64::new(seed);
    generate_from(
        |bound| random.below(bound as u64) as usize,
        max_transactions as usize,
    )
}

/// The same, with each choice made by `below`, which returns a number below its argument.
pub fn generate_from(mut below: impl FnMut(usize) -> usize, max_transactions: usize) -> Case {
    let kind = below(5);
    let is_list: Vec<bool> = (0..=below(3))
        .map(|_| kind == 0 || kind == 1 && below(2) == 0)
        .collect();
    let count = 2 + below(max_transactions - 1);
    // How reads go wrong: not at all, by an old snapshot, by a state for each read, or by any values.
    let disorder = below(6);
    // Long forks need transactions that write one key, and others that read all.
    let is_split = below(5) == 0;
    let mut commits = vec![vec![Vec::new(); is_list.len()]];
    let mut transactions = Vec::new();
    let mut next_value = 0;
    let has_final_read = below(4) == 0;
    for _ in 0..count - usize::from(has_final_read) {
        let mut snapshot = if disorder == 0 {
            commits.len() - 1
        } else {
            below(commits.len())
        };
        let mut steps = Vec::new();
        let only_reads = is_split && below(2) == 0;
        let length = if only_reads {
            is_list.len()
        } else if is_split {
            1
        } else {
            1 + below(4)
        };
        for nth in 0..length {
            let key = if only_reads {
                nth
            } else {
                below(is_list.len())
            };
            if !only_reads && (is_split || below(2) == 0) {
                next_value += 1;
                steps.push(MicroOp::Write(key, next_value));
                continue;
            }
            if disorder >= 3 && below(2) == 0 {
                snapshot = below(commits.len());
            }
            let mut values: Vec<u64> = commits[snapshot][key].clone();
            values.extend(written(&steps, key));
            steps.push(MicroOp::Read(key, values));
        }
        let status = [Status::Fail, Status::Info]
            .get(below(14))
            .copied()
            .unwrap_or(Status::Ok);
        if status == Status::Ok || below(2) == 0 && (status == Status::Info || disorder == 5) {
            let mut state = commits[commits.len() - 1].clone();
            (0..state.len()).for_each(|key| state[key].extend(written(&steps, key)));
            commits.push(state);
        }
        transactions.push(Transaction {
            client: 0,
            status,
            invoked: 0,
            completed: 0,
            steps,
        });
    }
    if has_final_read {
        let stale = below(3) == 0;
        let read = |key| {
            MicroOp::Read(
                key,
                commits[if stale {
                    below(commits.len())
                } else {
                    commits.len() - 1
                }][key]
                    .clone(),
            )
        };
        let steps = (0..is_list.len()).map(read).collect();
        transactions.push(Transaction {
            client: 0,
            status: Status::Ok,
            invoked: 0,
            completed: 0,
            steps,
        });
    }
    corrupt(&mut transactions, (&is_list, disorder), &mut below);
    schedule(&mut transactions, has_final_read, below);
    Case {
        is_list,
        transactions,
        has_final_read,
    }
}

/// Draws the clients and times.
#[expect(clippy::cast_possible_truncation, reason = "all bounds are small")]
fn schedule(
    transactions: &mut [Transaction],
    has_final_read: bool,
    mut below: impl FnMut(usize) -> usize,
) {
    let count = transactions.len();
    // Sessions and times have little to do with the order of execution in half of the cases.
    if below(2) == 0 {
        (1..count - usize::from(has_final_read))
            .for_each(|at| transactions.swap(at, below(at + 1)));
    }
    let clients = 1 + below(count);
    let (mut free_at, mut now) = (vec![0; clients], 0);
    for transaction in transactions {
        let client = below(clients);
        now = free_at[client].max(now + below(2) as u64);
        free_at[client] = now + 1 + below(6) as u64;
        (
            transaction.client,
            transaction.invoked,
            transaction.completed,
        ) = (client as u32, now, free_at[client]);
    }
}

/// Lets some reads return anything if there is that much disorder, and cuts those of registers to their last value.
fn corrupt(
    transactions: &mut [Transaction],
    (is_list, disorder): (&[bool], usize),
    mut below: impl FnMut(usize) -> usize,
) {
    let all = transactions.to_vec();
    for step in transactions
        .iter_mut()
        .flat_map(|transaction| &mut transaction.steps)
    {
        let MicroOp::Read(key, values) = step else {
            continue;
        };
        if disorder >= 4 && below(5) == 0 {
            let choices: Vec<u64> = all.iter().flat_map(|other| other.writes(*key)).collect();
            values.truncate(below(values.len() + 1));
            values.extend(
                choices
                    .get(below(choices.len() + 1))
                    .or((below(10) == 0).then_some(&0)),
            );
        }
        if !is_list[*key] {
            values.drain(..values.len().saturating_sub(1));
        }
    }
}
