//! `sibcheck node`: serves a reference store as a Maelstrom node.

use std::{io, path::PathBuf, time::Duration};

use clap::Args;
use sibcheck_node::{DataFolder, GROUP, ServeError, Server, serve};
use sibcheck_process::DATA_DIR_VARIABLE;
use sibcheck_stores::Store;

use super::{Exit, Failure, lists};

/// Serve a store on stdin and stdout as a Maelstrom node
#[derive(Debug, Args)]
#[command(after_help = "\
versioned speaks the dialect vc. dotted and dynamo speak dvv. raft speaks lin-kv, with deletes.

With --data-dir, the node responds only after its data is synced, and recovers that data after a \
crash. It refuses, and leaves unchanged, a folder that is damaged or that belongs to another node, \
store, cluster or version.

Examples:
  echo '{\"src\":\"c0\",\"dest\":\"n1\",\"body\":{\"type\":\"init\",\"msg_id\":1,' \\
       '\"node_id\":\"n1\",\"node_ids\":[\"n1\"]}}' | sibcheck node --store dotted
  sibcheck check --bin 'sibcheck node --store dynamo' --nodes 5 --faults crash")]
pub(super) struct Arguments {
    #[arg(long, value_name = "NAME", value_hint = clap::ValueHint::Other, help = format!("The store: {}", lists::stores(|store| store.isolation().is_none())))]
    store: Store,

    /// Time between two exchanges of state with a peer, in a cluster
    #[arg(long, value_name = "MS", default_value_t = 1_000, value_parser = clap::value_parser!(u64).range(1..=3_600_000))]
    anti_entropy_ms: u64,

    /// Keep what the node accepts in this folder, which is created if it is missing [default: in memory]
    #[arg(long, value_name = "DIR", env = DATA_DIR_VARIABLE)]
    data_dir: Option<PathBuf>,

    /// For the store raft: a new folder belongs to a new cluster, so the node need not wait until all others are up. Never
    /// use it to replace a lost folder
    #[arg(long, requires = "data_dir")]
    first_start: bool,

    /// How many requests and messages that wait together may share one sync; 1 syncs for each
    #[arg(long, value_name = "N", default_value_t = GROUP as u64, value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    group_commit: u64,
}

pub(super) fn node(arguments: &Arguments) -> Result<Exit, Failure> {
    if arguments.store.isolation().is_some() {
        let store = arguments.store;
        return Err(Failure::usage(format!(
            "the store {store} is not served; it runs only in `sibcheck check --store {store}`"
        )));
    }
    let refused = |error: sibcheck_node::FolderError| Failure::machine(error.to_string());
    let mut server = Server::of_store(
        arguments.store,
        Duration::from_millis(arguments.anti_entropy_ms),
    );
    if let Some(path) = &arguments.data_dir {
        let folder = DataFolder::lock(path, arguments.store).map_err(refused)?;
        let group = usize::try_from(arguments.group_commit).unwrap_or(GROUP);
        server = server.durable(folder, group);
    }
    if arguments.first_start {
        server = server.for_the_first_time();
    }
    let input = io::BufReader::new(io::stdin());
    let output = io::BufWriter::new(io::stdout().lock());
    match serve(server, input, output, io::stderr()) {
        Ok(()) => Ok(Exit::Holds),
        // The reader of the answers has closed the pipe, which ends the node normally.
        Err(ServeError::Output(error)) if error.kind() == io::ErrorKind::BrokenPipe => {
            Ok(Exit::Holds)
        }
        Err(error) => Err(Failure::machine(error.to_string())),
    }
}
