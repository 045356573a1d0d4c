//! `sibcheck dialects`: shows the messages that a node has to answer.

use std::io::{IsTerminal, stdout};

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
    /// The dialects [default: all; on a terminal, only their names]
    #[arg(value_name = "NAME")]
    names: Vec<Dialect>,
}

pub(super) fn dialects(arguments: &Arguments) -> Result<Exit, Failure> {
    let dialects = match arguments.names.as_slice() {
        [] if stdout().is_terminal() => {
            let names: Vec<_> = Dialect::all().iter().map(Dialect::name).collect();
            output::print_with_commands(&format!(
                "{}\n\nfor the messages of one: sibcheck dialects NAME\n",
                names.join("\n")
            ))?;
            return Ok(Exit::Holds);
        }
        [] => Dialect::all(),
        named => named,
    };
    let texts: Vec<String> = dialects.iter().map(messages).collect();
    output::print(&texts.join("\n"))?;
    Ok(Exit::Holds)
}
