//! Transactions on several keys: strict serializability.
//!
//! - *No thin air*: a transaction returns only what others had written by then, unless they were refused.
//! - *Strict serializability*: one order of all transactions explains everything that they returned. In it, a transaction
//!   that was answered before another one was requested comes first.

use serde_json::Value as Json;

use super::{
    Finding, History, Operation, Tested,
    identities::Identities,
    items,
    orders::{ABSENT, Ordered, Step, Transaction, search},
    witness,
};
use crate::{
    history::{Content, Data, OpId, Status},
    verdict::{Invariant, Reason, Unknown},
};

/// What an operation of a transaction is, by its word in messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Get,
    Put,
    Delete,
}

/// A key: programs may use texts or numbers.
fn name(key: &Json) -> String {
    key.as_str().map_or_else(|| key.to_string(), str::to_owned)
}

fn kind(operation: &Json) -> Option<Kind> {
    match operation["op"].as_str()? {
        "get" => Some(Kind::Get),
        "put" => Some(Kind::Put),
        "delete" => Some(Kind::Delete),
        _ => None,
    }
}

/// Whether this is a list of operations on keys.
pub(super) fn is_transaction(asked: &Data) -> bool {
    let operations = items(asked);
    let known = |operation: &Json| kind(operation).is_some() && !operation["key"].is_null();
    !operations.is_empty() && operations.iter().all(known)
}

/// What the gets of a transaction returned, in their order; `None` where that cannot be told. The answer has an entry for
/// each operation, or for each get, or a field for each key. An entry is the value, or an object that has it.
pub(crate) fn returned<'a>(
    asked: &[Json],
    answered: &'a Data,
    is_written: impl Fn(&Json) -> bool,
) -> Vec<Option<&'a Json>> {
    let gets = || {
        let gets = asked.iter().enumerate();
        gets.filter(|(_, operation)| kind(operation) == Some(Kind::Get))
    };
    let value = |entry: &'a Json| match entry {
        Json::Object(_) | Json::Array(_) if is_written(entry) => Some(entry),
        Json::Object(fields) => fields.get("value"),
        Json::Array(_) => None,
        value => Some(value),
    };
    match answered.content() {
        Content::Other(Json::Array(results)) if results.len() == asked.len() => {
            gets().map(|(at, _)| value(&results[at])).collect()
        }
        Content::Other(Json::Array(results)) if results.len() == gets().count() => {
            results.iter().map(value).collect()
        }
        Content::Other(Json::Object(fields)) => {
            let field = |get: &Json| {
                // If the transaction has the key twice, it is open which moment the field shows.
                let same = asked.iter().filter(|other| other["key"] == get["key"]);
                let field = fields.get(&name(&get["key"])).filter(|_| same.count() == 1);
                field.and_then(value)
            };
            gets().map(|(_, get)| field(get)).collect()
        }
        _ => gets().map(|_| None).collect(),
    }
}

/// Whether an answer can be one to a transaction.
pub(super) fn is_answer(asked: &Data, answered: &Data) -> bool {
    let asked = items(asked);
    let gets = asked.iter();
    let gets = gets.filter(|operation| kind(operation) == Some(Kind::Get));
    match (gets.count(), answered.content()) {
        (0, _) | (_, Content::Other(Json::Object(_))) => true,
        (gets, Content::Other(Json::Array(results))) => {
            [gets, asked.len()].contains(&results.len())
        }
        _ => false,
    }
}

/// Whether an answer has a result for each `get` of a transaction on values that are neither lists nor objects.
pub fn has_results(asked: &Json, answered: &Json) -> bool {
    let (asked, answered) = (Data::from(asked.clone()), Data::from(answered.clone()));
    let results = returned(items(&asked), &answered, |_| false);
    answered.to_json().is_object() || results.iter().all(Option::is_some)
}

/// Whether a transaction returned any value.
pub(super) fn returned_something(operation: &Operation) -> bool {
    let (asked, answered) = (items(&operation.action.asked), &operation.action.answered);
    let values = returned(asked, answered, |_| true);
    operation.status == Status::Ok && values.iter().flatten().any(|value| !value.is_null())
}

/// A transaction in words: `put k1 3, get k2`.
pub(super) fn in_words(asked: &Data) -> String {
    let words = items(asked).iter().map(|operation| {
        let key = crate::shown::key(&name(&operation["key"])).into_owned();
        match kind(operation) {
            Some(Kind::Put) => {
                format!("put {key} {}", crate::shown::value(&operation["value"]))
            }
            Some(Kind::Delete) => format!("delete {key}"),
            Some(Kind::Get) | None => format!("get {key}"),
        }
    });
    words.collect::<Vec<_>>().join(", ")
}

/// All transactions of a history that may have taken effect, with numbers for keys and values.
#[derive(Default)]
struct Transactions {
    all: Vec<Transaction>,
    keys: Identities,
    /// The keys by their numbers.
    names: Vec<Json>,
    values: Identities,
}

impl Transactions {
    fn of(history: &History) -> Self {
        let mut found = Self::default();
        let operations = history.operations.iter();
        let asked = operations.flat_map(|operation| items(&operation.action.asked));
        for put in asked.filter(|operation| kind(operation) == Some(Kind::Put)) {
            number(&mut found.values, &put["value"]);
        }
        for (op, operation) in history.numbered() {
            if operation.status == Status::Fail {
                continue;
            }
            let asked = items(&operation.action.asked);
            let results = found.returned(operation);
            let values: Vec<Option<u32>> = results
                .into_iter()
                .map(|result| result.map(|result| number(&mut found.values, result)))
                .collect();
            let mut values = values.into_iter();
            let steps = asked.iter().map(|asked| {
                let key = found.keys.number(&asked["key"]) as usize;
                if key == found.names.len() {
                    found.names.push(asked["key"].clone());
                }
                match kind(asked) {
                    Some(Kind::Put) => Step::Write {
                        key,
                        value: number(&mut found.values, &asked["value"]),
                    },
                    Some(Kind::Delete) => Step::Write { key, value: ABSENT },
                    Some(Kind::Get) | None => {
                        let value = values.next().flatten();
                        let value = value.filter(|_| operation.status == Status::Ok);
                        Step::Read { key, value }
                    }
                }
            });
            let steps = steps.collect();
            found.all.push(Transaction {
                op,
                invoked: operation.invoked,
                acknowledged: operation.acknowledged(),
                steps,
            });
        }
        found
    }

    /// What the gets of a transaction returned, where that can be told.
    fn returned<'a>(&self, operation: &'a Operation) -> Vec<Option<&'a Json>> {
        let (asked, answered) = (items(&operation.action.asked), &operation.action.answered);
        returned(asked, answered, |value| self.values.find(value).is_some())
    }

    /// The name of a key in sentences.
    fn name(&self, wanted: usize) -> String {
        self.names.get(wanted).map(name).unwrap_or_default()
    }
}

fn number(values: &mut Identities, value: &Json) -> u32 {
    if value.is_null() {
        ABSENT
    } else {
        values.number(value) + 1
    }
}

pub(super) fn judge(history: &History, tested: &mut Tested) {
    let transactions = Transactions::of(history);
    let writers = Writers::of(&transactions.all);
    let answered = || {
        let all = transactions.all.iter();
        all.filter(|transaction| transaction.acknowledged.is_some())
    };
    let mut comes_from_nowhere = false;
    for transaction in answered() {
        let saw = transaction.saw();
        if saw.is_empty() {
            continue;
        }
        let nowhere = saw.into_iter().find(|(key, value)| {
            *value != ABSENT && !writers.had_written(*key, *value, transaction)
        });
        comes_from_nowhere |= nowhere.is_some();
        let broken = nowhere
            .map(|(key, value)| from_nowhere(history, &transactions, transaction, (key, value)));
        tested.test(Invariant::NoThinAir, broken);
    }
    let reads = |transaction: &&Transaction| {
        let mut steps = transaction.steps.iter();
        steps.any(|step| matches!(step, Step::Read { value: Some(_), .. }))
    };
    let count = answered().filter(reads).count() as u64;
    if comes_from_nowhere || count == 0 {
        return;
    }
    let half = answered().find_map(|transaction| writers.half_seen(transaction, &transactions));
    let found = half.or_else(
        || match explained(&transactions.all, transactions.names.len()) {
            Ordered::Found => None,
            Ordered::Impossible(evidence, stuck) => {
                let transactions = evidence.len();
                Some((
                    evidence,
                    Finding::NoOrder {
                        stuck,
                        transactions,
                    },
                ))
            }
            Ordered::TooMany => {
                let reason = Reason::TooManyOrders;
                tested.unknown.push(Unknown { key: None, reason });
                None
            }
        },
    );
    if tested.unknown.is_empty() {
        let counts = (count, u64::from(found.is_some()));
        tested.test_many(Invariant::StrictSerializability, counts, || found);
    }
}

/// Looks for an order that explains what all transactions returned.
pub(crate) fn explained(all: &[Transaction], keys: usize) -> Ordered {
    if witness::explains(all, keys) {
        return Ordered::Found;
    }
    search(all, keys)
}

/// The transactions that may have written a value, by key and value, and those that delete a key.
struct Writers<'t>(Vec<((usize, u32), &'t Transaction)>);

impl<'t> Writers<'t> {
    fn of(all: &'t [Transaction]) -> Self {
        let written = all.iter().flat_map(|transaction| {
            let leaves = transaction.leaves().into_iter();
            leaves.map(move |left| (left, transaction))
        });
        let mut written: Vec<_> = written.collect();
        written.sort_by_key(|(left, _)| *left);
        Self(written)
    }

    fn find(&self, key: usize, value: u32) -> &[((usize, u32), &'t Transaction)] {
        let start = self.0.partition_point(|(left, _)| *left < (key, value));
        let found = self.0[start..].partition_point(|(left, _)| *left == (key, value));
        &self.0[start..start + found]
    }

    /// Whether another transaction may have left this value before this one ended.
    fn had_written(&self, key: usize, value: u32, reader: &Transaction) -> bool {
        let mut writers = self.find(key, value).iter();
        writers.any(|(_, writer)| {
            writer.op != reader.op && Some(writer.invoked) <= reader.acknowledged
        })
    }

    /// Whether a transaction saw one part of another, and for another key something that was there before.
    fn half_seen(
        &self,
        reader: &Transaction,
        transactions: &Transactions,
    ) -> Option<(Vec<OpId>, Finding)> {
        let saw = reader.saw();
        for &(seen, value) in &saw {
            // A key may have had no value from the start.
            let (&[(_, write)], true) = (self.find(seen, value), value != ABSENT) else {
                continue;
            };
            for (missed, left) in write.leaves() {
                let found = saw.binary_search_by_key(&missed, |(key, _)| *key);
                let other = found.map_or(left, |at| saw[at].1);
                if other == left {
                    continue;
                }
                let before = match self.find(missed, other) {
                    // Nobody has ever deleted it, so it was never written before.
                    [] if other == ABSENT => None,
                    [(_, before)] if before.acknowledged.is_some_and(|end| end < write.invoked) => {
                        Some(before.op)
                    }
                    _ => continue,
                };
                let finding = Finding::HalfSeen {
                    read: reader.op,
                    write: write.op,
                    seen: transactions.name(seen),
                    missed: transactions.name(missed),
                };
                let evidence = before.into_iter().chain([write.op, reader.op]);
                return Some((evidence.collect(), finding));
            }
        }
        None
    }
}

/// The violation for a value that nobody had written to this key by then, or only somebody who was refused.
fn from_nowhere(
    history: &History,
    transactions: &Transactions,
    reader: &Transaction,
    (key, value): (usize, u32),
) -> (Vec<OpId>, Finding) {
    let op = reader.op;
    let operation = &history.operations[op.at()];
    let asked = items(&operation.action.asked).iter();
    let gets = asked.filter(|asked| kind(asked) == Some(Kind::Get));
    let is_key = |asked: &Json| {
        transactions
            .keys
            .find(&asked["key"])
            .map(|found| found as usize)
            == Some(key)
    };
    let is_it = |(get, result): &(&Json, Option<&Json>)| {
        let found = result.and_then(|result| transactions.values.find(result));
        is_key(get) && found.map(|found| found + 1) == Some(value)
    };
    let found = gets.zip(transactions.returned(operation)).find(is_it);
    let element = found
        .and_then(|(_, result)| result.cloned())
        .unwrap_or_default();
    let writes = |operation: &Operation| {
        let mut puts = items(&operation.action.asked).iter();
        puts.any(|put| {
            let written = transactions.values.find(&put["value"]);
            kind(put) == Some(Kind::Put) && is_key(put) && written.map(|at| at + 1) == Some(value)
        })
    };
    let mut others = history.numbered().filter(|(other, _)| *other != op);
    let sent = others
        .find(|(_, other)| writes(other))
        .map(|(sent, _)| sent);
    let element = element.into();
    (
        sent.into_iter().chain([op]).collect(),
        Finding::FromNowhere { op, element, sent },
    )
}
