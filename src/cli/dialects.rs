//! `sibcheck dialects`: shows the messages that a node has to answer.

use clap::Args;
use sibcheck_simulator::workloads::Dialect;

use crate::workloads::messages;

use super::{Exit, Failure, output};

/// Show the requests and responses of the built-in dialects
#[derive(Debug, Args)]
#[command(after_help = "\
A node reads one JSON object per line on stdin and writes one per line on stdout. The first is init.

Examples:
  sibcheck dialects
  sibcheck dialects lin-kv")]
pub(super) struct Arguments {
    /// The dialects [default: all]
    #[arg(value_name = "NAME")]
    names: Vec<Dialect>,
}

pub(super) fn dialects(arguments: &Arguments) -> Result<Exit, Failure> {
    let dialects = match arguments.names.as_slice() {
        [] => Dialect::all(),
        named => named,
    };
    let texts: Vec<String> = dialects.iter().map(messages).collect();
    output::print(&texts.join("\n"))?;
    Ok(Exit::Holds)
}
