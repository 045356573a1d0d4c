//! `sibcheck generate`: writes histories with a known verdict, for benchmarks.

mod register;
mod siblings;
mod transactions;

use clap::Subcommand;

use super::{Exit, Failure};

/// Write a big history with a known verdict
#[derive(Debug, clap::Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    kind: HistoryKind,
}

#[derive(Debug, Subcommand)]
enum HistoryKind {
    Register(register::Arguments),
    Siblings(siblings::Arguments),
    ListAppend(transactions::Arguments),
}

pub(super) fn generate(arguments: &Arguments) -> Result<Exit, Failure> {
    match &arguments.kind {
        HistoryKind::Register(arguments) => register::generate(arguments),
        HistoryKind::Siblings(arguments) => siblings::generate(arguments),
        HistoryKind::ListAppend(arguments) => transactions::generate(arguments),
    }
}
