//! Isolation levels decided from their definitions, and generators of histories of transactions.

mod brute_force;
mod enumerate;
mod generate;
mod list_append;

pub use brute_force::holds;
pub use enumerate::enumerate;
pub use generate::{generate, generate_from};
pub use list_append::write_list_append;

use sibcheck_checkers::{
    history::{Operation, Status},
    transactions::{Builder, Level, TransactionHistory, TransactionVerdict, check},
    verdict::Reason,
};

/// A micro-operation on a key.
#[derive(Clone, Debug)]
enum MicroOp {
    /// The value of a register, or the elements of a list.
    Read(usize, Vec<u64>),
    Write(usize, u64),
}

#[derive(Clone, Debug)]
struct Transaction {
    client: u32,
    status: Status,
    invoked: u64,
    completed: u64,
    steps: Vec<MicroOp>,
}

impl Transaction {
    /// The values that it writes to a key, in order.
    fn writes(&self, key: usize) -> impl Iterator<Item = u64> {
        written(&self.steps, key)
    }
}

fn written(steps: &[MicroOp], key: usize) -> impl Iterator<Item = u64> {
    steps.iter().filter_map(move |step| match step {
        MicroOp::Write(other, value) if *other == key => Some(*value),
        _ => None,
    })
}

/// A small history in which all written values differ.
#[derive(Clone, Debug)]
pub struct Case {
    /// For each key, whether it is a list.
    is_list: Vec<bool>,
    transactions: Vec<Transaction>,
    /// Whether the last transaction is a final read.
    has_final_read: bool,
}

impl Case {
    /// Checks every level, and returns the verdicts.
    ///
    /// # Errors
    ///
    /// When a verdict is undecided, or differs from the definition.
    pub fn compare(&self) -> Result<Vec<TransactionVerdict>, String> {
        let history = self.history();
        let compare = |&level: &Level| {
            let verdict = check(&history, level, u64::MAX).map_err(|error| error.to_string())?;
            let is_decided = verdict
                .unknown
                .iter()
                .all(|unknown| unknown.reason == Reason::NothingTested);
            if is_decided && verdict.violations.is_empty() == holds(self, level) {
                return Ok(verdict);
            }
            Err(format!(
                "{level}: the definition disagrees with {verdict:?} on {self:?}"
            ))
        };
        Level::ALL.iter().map(compare).collect()
    }

    /// The history as the checker takes it.
    pub fn history(&self) -> TransactionHistory {
        let mut builder = Builder::default();
        let mut operations = Vec::new();
        for transaction in &self.transactions {
            for step in &transaction.steps {
                let (MicroOp::Read(key, _) | MicroOp::Write(key, _)) = step;
                let name = format!("k{key}");
                let is_list = self.is_list[*key];
                let added = match step {
                    MicroOp::Write(_, value) if is_list => {
                        builder.append(&name, &value.to_string())
                    }
                    MicroOp::Write(_, value) => builder.write(&name, &value.to_string()),
                    MicroOp::Read(_, values) => {
                        let values: Vec<_> = values.iter().map(u64::to_string).collect();
                        let mut values = values.iter().map(String::as_str);
                        if is_list {
                            builder.read_list(&name, values)
                        } else {
                            builder.read(&name, values.next())
                        }
                    }
                };
                assert!(added.is_ok());
            }
            let Transaction {
                client,
                status,
                invoked,
                completed,
                ..
            } = *transaction;
            let completed = (status != Status::Info).then_some(completed);
            let is_final = self.has_final_read && operations.len() + 1 == self.transactions.len();
            let action = builder.transaction(false).with_final(is_final);
            operations.push(Operation {
                client,
                node: 0,
                key: 0,
                invoked,
                completed,
                status,
                action,
            });
        }
        let clients = (0..=operations.len()).map(|client| format!("c{client}").into());
        builder.finish(
            "a random case".to_owned(),
            clients.collect(),
            operations,
            true,
        )
    }
}
