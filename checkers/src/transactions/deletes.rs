//! Decides strict serializability of registers by a search over states, which needs no writer for a read. It completes the
//! check where reads are ambiguous because of deletes. A history that passes keeps every level.

use super::{
    finding::Proof,
    history::Effect,
    index::Index,
    orders::{ABSENT, KeyAccess, OrderResult, Transaction, search},
    witness,
};
use crate::{history::Status, verdict::Reason};

/// How many transactions of unknown outcome are tried one by one, before all are.
const MAX_ADDED: usize = 16;

/// Whether a transaction deleted, in time, a key that a reader found empty.
fn may_explain(deleter: &Transaction, reader: &Transaction) -> bool {
    let is_read = |key| {
        reader.steps.contains(&KeyAccess::Read {
            key,
            value: Some(ABSENT),
        })
    };
    let deletes_it =
        |step: &KeyAccess| matches!(*step, KeyAccess::Write { key, value: ABSENT } if is_read(key));
    Some(deleter.invoked) <= reader.acknowledged && deleter.steps.iter().any(deletes_it)
}

/// Looks for an order that explains what all transactions returned: by a guess, and else by a search.
fn explained(all: &[Transaction], keys: usize) -> OrderResult {
    if witness::explains(all, keys) {
        return OrderResult::Found;
    }
    search(all, keys)
}

/// Why the history is not strictly serializable, if it is not.
pub(super) fn contradiction(index: &Index<'_>) -> Result<Option<Proof>, Reason> {
    let history = index.history;
    let tables = &history.tables;
    if !tables.has_real_time || tables.is_list.contains(&true) {
        return Err(Reason::NothingTested);
    }
    let value = |version: Option<&u32>| {
        version
            .filter(|version| !tables.is_delete(**version))
            .map_or(ABSENT, |version| version + 1)
    };
    // A transaction of unknown outcome has taken effect by the time that another one has read its write.
    let mut seen_by: Vec<Option<u64>> = vec![None; history.operations.len()];
    for reader in index.committed() {
        let completed = history.operations[reader as usize].completed;
        for read in index.reads(reader) {
            if let Some(time) = seen_by.get_mut(read.writer as usize) {
                *time = time.iter().copied().chain(completed).min();
            }
        }
    }
    let possible = history
        .numbered()
        .filter(|(_, operation)| operation.status != Status::Fail);
    let transactions = possible.map(|(op, operation)| {
        let is_ok = operation.status == Status::Ok;
        let steps = tables.steps(&operation.action).iter().map(|step| {
            let key = step.key as usize;
            match step.effect {
                Effect::Write(version) => KeyAccess::Write {
                    key,
                    value: value(Some(&version)),
                },
                Effect::Read { start, end } => KeyAccess::Read {
                    key,
                    value: is_ok.then(|| value(tables.observed(start, end).first())),
                },
            }
        });
        Transaction {
            op,
            invoked: operation.invoked,
            acknowledged: if is_ok {
                operation.completed
            } else {
                seen_by[op.at()]
            },
            steps: steps.collect(),
        }
    });
    let possible: Vec<Transaction> = transactions.collect();
    // Each delete of unknown outcome doubles the states, and most never took effect. So they are added as reads need them.
    let mut is_included = index.is_committed.clone();
    for _ in 0..MAX_ADDED {
        let included: Vec<Transaction> = possible
            .iter()
            .filter(|each| is_included[each.op.at()])
            .cloned()
            .collect();
        let stuck = match explained(&included, history.keys.len()) {
            OrderResult::Found => return Ok(None),
            OrderResult::Impossible(_, stuck) => included.iter().find(|each| each.op == stuck),
            OrderResult::TooMany => None,
        };
        let helps = |other: &&Transaction| {
            !is_included[other.op.at()] && stuck.is_some_and(|stuck| may_explain(other, stuck))
        };
        let Some(added) = possible.iter().rfind(helps) else {
            break;
        };
        is_included[added.op.at()] = true;
    }
    match explained(&possible, history.keys.len()) {
        OrderResult::Found => Ok(None),
        OrderResult::Impossible(transactions, stuck) => Ok(Some(Proof::NoOrder {
            transactions,
            stuck,
        })),
        OrderResult::TooMany => Err(Reason::TooManyOrders),
    }
}
