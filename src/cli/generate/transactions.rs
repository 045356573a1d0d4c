//! `sibcheck generate list-append`: writes big histories of transactions with a known verdict.

use std::path::PathBuf;

use clap::Args;
use sibcheck_oracles::transactions::write_list_append;

use super::register::save;
use crate::cli::{Exit, Failure};

/// Strictly serializable transactions on lists, in Elle's EDN
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  sibcheck generate list-append | sibcheck verify --claim strict-serializable -")]
pub(super) struct Arguments {
    /// How many transactions
    #[arg(long, value_name = "N", default_value = "1000000")]
    transactions: u32,

    /// How many clients: that many transactions may be in flight at once
    #[arg(long, value_name = "N", default_value = "10", value_parser = clap::value_parser!(u32).range(1..=10_000))]
    clients: u32,

    /// The same seed gives the same bytes
    #[arg(long, value_name = "N", default_value = "1")]
    seed: u64,

    /// End with a stale read
    #[arg(long)]
    broken: bool,

    /// Where to write it [default: standard output]
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,
}

pub(super) fn generate(arguments: &Arguments) -> Result<Exit, Failure> {
    let size = (arguments.transactions, arguments.clients);
    save(arguments.output.as_ref(), |writer| {
        write_list_append(size, (arguments.seed, arguments.broken), writer)
    })
}
