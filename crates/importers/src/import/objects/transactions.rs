//! Interprets the operations of Elle's and Maelstrom's histories as transactions, and those of Jepsen's bank test.

use std::{borrow::Cow, collections::BTreeSet};

use sibcheck_base::sorting::Gather as _;
use sibcheck_checkers::{
    history::{self, Name, Status},
    index::number,
    raw_json::Raw,
    transactions::{Builder, Transaction, TransactionHistory},
};
use smallvec::SmallVec;

use crate::import::{
    ImportSettings,
    mapping::{
        event::Function,
        micro_ops::{RecordedMicroOp, Verb},
    },
    pairing::{BadEvent, Operations, RecordedOperation},
};

const REMEDY: &str =
    "a transaction is a list of [r key value], [w key value] and [append key value]";

/// The accounts and balances of a read. EDN's maps with numbers as keys have become lists of pairs.
fn balances(value: Raw<'_>) -> Option<Vec<(Cow<'_, str>, Raw<'_>)>> {
    let pair = |pair: Raw<'_>| {
        pair.tuple::<2>()
            .is_some_and(|[account, _]| account.as_i64().is_some())
    };
    let all: Vec<_> = if value.is_object() {
        value.fields().collect()
    } else if value.is_array() && value.items().all(pair) {
        let pairs = value.items().filter_map(Raw::tuple::<2>);
        pairs
            .map(|[account, balance]| (account.as_name(), balance))
            .collect()
    } else {
        return None;
    };
    all.iter()
        .all(|(_, balance)| balance.as_i64().is_some())
        .then_some(all)
}

/// Whether a read returned the balances of several accounts.
pub(crate) fn has_balances(value: Raw<'_>) -> bool {
    balances(value).is_some_and(|all| all.len() > 1)
}

#[derive(Default)]
struct Interpreter {
    builder: Builder,
    operations: Vec<history::Operation<Transaction>>,
    /// Whether any transaction was recorded with its invocation.
    has_real_time: bool,
    /// The JSON text that stands for an empty register, besides null.
    initial: Option<String>,
    /// Whether a read of null says nothing.
    null_is_unknown: bool,
}

fn steps(value: Raw<'_>) -> Option<SmallVec<RecordedMicroOp<'_>, 4>> {
    value
        .is_array()
        .then(|| value.items().map(RecordedMicroOp::of).collect())?
}

impl Interpreter {
    fn add(&mut self, all: &Operations, operation: &RecordedOperation) -> Result<(), BadEvent> {
        let malformed = "expected a list of micro-operations";
        let request = operation
            .request()
            .and_then(steps)
            .ok_or_else(|| operation.bad_request(malformed, REMEDY))?;
        let is_ok = operation.status == Status::Ok;
        let response = match operation.response() {
            Some(value) => {
                Some(steps(value).ok_or_else(|| operation.bad_response(malformed, REMEDY))?)
            }
            None if is_ok && request.iter().any(|step| step.verb == Verb::Read) => {
                return Err(operation.bad_response(malformed, REMEDY));
            }
            None => None,
        };
        let answers = |response: &[RecordedMicroOp<'_>]| {
            request.len() == response.len()
                && request
                    .iter()
                    .zip(response)
                    .all(|(requested, answer)| requested.is_answered_by(*answer))
        };
        let is_mismatched = response
            .as_deref()
            .is_some_and(|response| !answers(response));
        for RecordedMicroOp { verb, key, value } in response.unwrap_or(request) {
            let key = key.as_name();
            let key = if all.has_keywords {
                key.trim_start_matches(':')
            } else {
                &key
            };
            let is_initial = self.initial.as_deref() == Some(value.0);
            let added = match verb {
                Verb::Write if is_initial => self.builder.write(key, "null"),
                Verb::Read if self.null_is_unknown && value.is_null() => continue,
                Verb::Write => self.builder.write(key, value.0),
                Verb::Append => self.builder.append(key, value.0),
                Verb::Read if !is_ok || value.is_null() || is_initial => {
                    self.builder.read(key, None)
                }
                Verb::Read if value.is_array() => self
                    .builder
                    .read_list(key, value.items().map(|element| element.0)),
                Verb::Read => self.builder.read(key, Some(value.0)),
            };
            added.map_err(|mixed| {
                operation.bad_request(
                    mixed.to_string(),
                    "write a key or append to it, and give registers no lists as values",
                )
            })?;
        }
        self.push(all, operation, is_mismatched);
        Ok(())
    }

    fn add_to_bank(
        &mut self,
        all: &Operations,
        operation: &RecordedOperation,
    ) -> Result<(), BadEvent> {
        self.builder.mark_as_bank();
        let wrong = || {
            operation.bad_response(
                "expected the balances of the accounts",
                "a read of a bank returns a map of accounts to whole numbers",
            )
        };
        if operation.function == Function::Read && operation.status == Status::Ok {
            for (account, balance) in operation.response().and_then(balances).ok_or_else(wrong)? {
                self.builder
                    .read(&account, Some(balance.0))
                    .map_err(|_| wrong())?;
            }
        }
        self.push(all, operation, false);
        Ok(())
    }

    fn push(&mut self, all: &Operations, operation: &RecordedOperation, is_mismatched: bool) {
        let mut timed = all.timed(
            operation,
            operation.client,
            self.builder
                .transaction(is_mismatched)
                .with_final(operation.marks.is_final),
        );
        if operation.invoked == operation.completed && operation.status != Status::Info {
            // Without an invocation it may have begun at any time.
            timed.invoked = 0;
        } else {
            self.has_real_time = true;
        }
        self.operations.push(timed);
    }

    /// Jepsen's long-fork test writes each key once, and its checker needs only the reads. If a file has nothing else,
    /// each value gets a writer of unknown outcome.
    fn assume_writes(&mut self, all: &Operations, clients: &mut Vec<Name>) {
        let reads = all
            .list
            .iter()
            .filter_map(|read| steps(read.response()?))
            .flatten();
        let values: BTreeSet<_> = reads
            .filter(|step| step.verb == Verb::Read && !step.value.is_null())
            .map(|step| (step.key.as_name(), step.value.0))
            .gather();
        for (key, value) in values {
            if self
                .builder
                .write(key.trim_start_matches(':'), value)
                .is_ok()
            {
                let client = number(clients.len());
                let action = self.builder.transaction(false);
                clients.push("an assumed writer".into());
                self.operations.push(history::Operation {
                    client,
                    node: 0,
                    key: 0,
                    invoked: 0,
                    completed: None,
                    status: Status::Info,
                    action,
                });
            }
        }
    }
}

pub(crate) fn interpret(
    all: &mut Operations,
    is_bank: bool,
    settings: &ImportSettings<'_>,
) -> TransactionHistory {
    let add = if is_bank {
        Interpreter::add_to_bank
    } else {
        Interpreter::add
    };
    let start = || Interpreter {
        initial: settings.initial.as_ref().map(ToString::to_string),
        null_is_unknown: settings.options.null_is_unknown,
        ..Interpreter::default()
    };
    let mut interpreter = all.interpret(start, add);
    // In proofs a bare number would look like a value.
    let named = |name: &Name| {
        name.as_str()
            .parse::<u64>()
            .map_or_else(|_| name.clone(), |number| format!("p{number}").into())
    };
    let mut clients: Vec<Name> = all.clients.names.iter().map(named).collect();
    for (at, operation) in interpreter.operations.iter_mut().enumerate() {
        // Events that name no client share no session.
        if clients[operation.client as usize] == "" {
            operation.client = number(clients.len());
            clients.push(format!("client~{}", at + 1).into());
        }
    }
    if !is_bank
        && all
            .list
            .iter()
            .all(|operation| operation.function == Function::Read)
    {
        interpreter.assume_writes(all, &mut clients);
    }
    let Interpreter {
        builder,
        operations,
        has_real_time,
        ..
    } = interpreter;
    builder.finish(
        settings.origin.to_owned(),
        clients,
        operations,
        has_real_time,
    )
}

/// Parses the balances that are given as text, as in the cell of a table.
pub(crate) fn unquote_balances(all: &mut Operations) {
    for operation in &mut all.list {
        if let Some(text) = operation.response().and_then(Raw::as_str)
            && let Ok(balances @ serde_json::Value::Object(_)) = serde_json::from_str(&text)
        {
            operation.response = Some(balances.to_string().into());
        }
    }
}
