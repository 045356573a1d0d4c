//! `sibcheck generate siblings`: writes a big history of a sibling store.

use std::{
    io::{self, ErrorKind, Write},
    path::PathBuf,
};

use clap::{Args, ValueEnum};
use sibcheck_base::{files, outside};
use sibcheck_checkers::format::{HistoryWriter, Names};
use sibcheck_oracles::siblings::generate::{Shape, SiblingHistory, Versions};

use crate::cli::{Exit, Failure};

/// A history of a sibling store: overlapping clients, replicas that lag, lost answers, final reads
#[derive(Debug, Args)]
#[command(after_help = "\
The same options give the same history. With one node the store is linearizable, with several it
is eventually consistent; with --broken the final reads of one key lack a write.

Examples:
  sibcheck generate siblings --operations 1000000 --keys 100 > history.jsonl
  sibcheck generate siblings --operations 1000000 --keys 1 --nodes 1 --output history.jsonl
  sibcheck generate siblings --operations 1000 --broken | sibcheck verify -")]
pub(super) struct Arguments {
    /// How many operations
    #[arg(long, default_value_t = 10_000)]
    operations: u32,

    /// How many keys
    #[arg(long, default_value_t = 10)]
    keys: u32,

    /// How many concurrent clients
    #[arg(long, default_value_t = 10)]
    clients: u32,

    /// How many nodes serve them
    #[arg(long, default_value_t = 3)]
    nodes: u32,

    /// The same seed gives the same bytes
    #[arg(long, default_value_t = 1)]
    seed: u64,

    /// What the store reports
    #[arg(long, value_enum, default_value = "dots")]
    versions: StampKind,

    /// Let clients change to another node now and then
    #[arg(long)]
    roaming: bool,

    /// Leave one write out of the final reads of one key
    #[arg(long)]
    broken: bool,

    /// The file to write [default: standard output]
    #[arg(long, value_name = "FILE")]
    output: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum StampKind {
    /// Dotted version vectors with an entry for each node
    Dots,
    /// Vector clocks with an entry for each client
    Clocks,
}

pub(super) fn generate(arguments: &Arguments) -> Result<Exit, Failure> {
    let shape = Shape {
        operations: arguments.operations,
        keys: arguments.keys,
        clients: arguments.clients,
        nodes: arguments.nodes,
        versions: match arguments.versions {
            StampKind::Dots => Versions::Dots,
            StampKind::Clocks => Versions::Clocks,
        },
        roaming: arguments.roaming,
        seed: arguments.seed,
        broken: arguments.broken,
    };
    let history = SiblingHistory::new(shape).map_err(|error| Failure::usage(error.to_string()))?;
    let (written, name) = match &arguments.output {
        None => (
            write(history, shape, io::stdout().lock()),
            "the history".into(),
        ),
        Some(path) => {
            let written = files::write(path, |file| write(history, shape, file));
            (written, outside::path(path).to_string())
        }
    };
    match written {
        // The reader has closed the pipe, which is no error.
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(Exit::Holds),
        Err(error) => Err(Failure::machine(format!("failed to write {name}: {error}"))),
        Ok(()) => Ok(Exit::Holds),
    }
}

fn write(mut history: SiblingHistory, shape: Shape, writer: impl Write) -> io::Result<()> {
    let mut writer = HistoryWriter::new(writer, &history.header(), shape.operations.into())?;
    while let Some(operation) = history.next() {
        let names = Names {
            clients: history.clients(),
            nodes: history.nodes(),
            keys: history.keys(),
        };
        writer.write(names, &operation)?;
    }
    writer.finish()
}
