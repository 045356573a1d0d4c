//! Records what the clients of the console did, for the checker of transactions.

use std::{collections::BTreeSet, sync::Arc};

use serde_json::Value as Json;
use sibcheck_base::outside::Outside;
use sibcheck_checkers::{
    CheckedHistory,
    history::{Name, Operation, Status},
    registers::Budget,
    transactions::{self, Builder, Level, Transaction},
};
use sibcheck_reports::words::wrapped;

/// A read with its result, or a write.
#[derive(Clone, Debug)]
pub(super) struct ConsoleMicroOp {
    pub(super) is_write: bool,
    pub(super) key: String,
    pub(super) value: Option<Json>,
}

/// A transaction. Times count the console's events.
#[derive(Clone, Debug)]
pub(super) struct ConsoleTransaction {
    pub(super) client: String,
    pub(super) steps: Vec<ConsoleMicroOp>,
    pub(super) began: u64,
    pub(super) ended: u64,
    pub(super) status: Status,
}

#[derive(Debug, Default)]
pub(super) struct ConsoleHistory {
    pub(super) transactions: Vec<ConsoleTransaction>,
    /// The keys with writes that are not recorded: at timestamps of the client's choice, or by the benchmark.
    pub(super) unchecked: BTreeSet<String>,
}

impl ConsoleHistory {
    /// A line on the keys that are not checked, if there are any.
    pub(super) fn left_out(&self, width: usize) -> String {
        if self.unchecked.is_empty() {
            return String::new();
        }
        let keys = self
            .unchecked
            .iter()
            .map(String::as_str)
            .collect::<Vec<_>>()
            .join(", ");
        let text = format!(
            "not checked, since they were written at timestamps or by contend: {}",
            Outside(keys)
        );
        wrapped(&text, "  ", "      ", width) + "\n"
    }

    /// Checks the history for one level, or for all.
    pub(super) fn check(
        &self,
        level: Option<Level>,
    ) -> Result<CheckedHistory<Transaction>, String> {
        let mut builder = Builder::default();
        let mut operations = Vec::new();
        let mut all: Vec<_> = self.transactions.iter().collect();
        all.sort_by_key(|transaction| transaction.began);
        for (client, transaction) in (0..).zip(&all) {
            for ConsoleMicroOp {
                is_write,
                key,
                value,
            } in transaction
                .steps
                .iter()
                .filter(|step| !self.unchecked.contains(&step.key))
                // A retry may write the same values. If anybody read an aborted write, it is then found as one that nobody wrote.
                .filter(|step| !step.is_write || transaction.status != Status::Fail)
            {
                let value = value.as_ref().map(Json::to_string);
                let added = if *is_write {
                    builder.write(key, value.as_deref().unwrap_or("null"))
                } else {
                    builder.read(key, value.as_deref())
                };
                added.map_err(|error| error.to_string())?;
            }
            let status = transaction.status;
            let action = builder.transaction(false);
            let completed = (status != Status::Info).then_some(transaction.ended);
            operations.push(Operation {
                client,
                node: 0,
                key: 0,
                invoked: transaction.began,
                completed,
                status,
                action,
            });
        }
        let clients = all
            .iter()
            .map(|transaction| Name::from(&transaction.client))
            .collect();
        let history = builder.finish("a demo".to_owned(), clients, operations, true);
        let steps = Budget::default().steps;
        let verdict = level.map_or_else(
            || transactions::check_all(&history, steps),
            |level| transactions::check(&history, level, steps),
        );
        let verdict = verdict.map_err(|repeated| repeated.to_string())?;
        Ok(CheckedHistory {
            history: Arc::new(history),
            verdict,
        })
    }
}
