//! Shortens `-h` of each command to one screen of 80 by 24 characters. `--help` keeps all options and their full text.

use clap::{Arg, Command};

/// What `-h` shows of a command.
struct ShortHelp {
    command: &'static str,
    /// The ids of the common arguments, in order, each with a description that fits one line.
    arguments: &'static [(&'static str, &'static str)],
    example: &'static str,
}

const BIN: (&str, &str) = ("bin", "The node program, with its arguments");
const LIBRARY: (&str, &str) = ("library", "The adapter of a clock, store or CRDT");
const STORE: (&str, &str) = ("store", "A built-in store (see `sibcheck stores`)");
const DIALECT: (&str, &str) = (
    "dialect",
    "The program's message schema [default: detected]",
);
const NODES: (&str, &str) = ("nodes", "The number of nodes");
const FAULTS: (&str, &str) = ("faults", "Faults to inject, as in partition,crash");
const NETWORK: (&str, &str) = ("network", "`namespaces` for servers with their own sockets");
const CLAIM: (&str, &str) = ("claim", "The consistency model, as in linearizable");
const SEED: (&str, &str) = ("seed", "The seed of the first run [default: random]");
const FORMAT: (&str, &str) = ("format", "The report format");

/// The commands whose full help is longer than a screen.
const SHORT_HELP: &[ShortHelp] = &[
    ShortHelp {
        command: "check",
        arguments: &[
            BIN,
            LIBRARY,
            STORE,
            DIALECT,
            NODES,
            FAULTS,
            NETWORK,
            ("time", "How time passes: virtual, real or lockstep"),
            CLAIM,
            ("duration", "How long to check, as in 30s or 10m"),
            SEED,
            FORMAT,
            ("verbose", "Show all statistics and full proofs"),
        ],
        example: "check --bin 'python3 node.py' --nodes 3 --faults partition",
    },
    ShortHelp {
        command: "fuzz",
        arguments: &[
            BIN,
            LIBRARY,
            STORE,
            DIALECT,
            NODES,
            FAULTS,
            CLAIM,
            ("duration", "How long to search [default: until Ctrl-C]"),
            ("first", "Stop at the first finding"),
            SEED,
            ("shard", "This machine's shard, as in 2/3, or auto"),
            FORMAT,
        ],
        example: "fuzz --bin 'python3 node.py' --nodes 3 --for 10m",
    },
    ShortHelp {
        command: "verify",
        arguments: &[
            (
                "files",
                "History files or Jepsen result folders; - is standard input",
            ),
            CLAIM,
            ("strongest", "Find the strongest models that hold"),
            ("model", "A sequential model, built in or your own"),
            ("map", "A jq filter that converts your own layout"),
            ("join", "Treat all files as one history"),
            ("explain", "Show how the file was interpreted"),
            FORMAT,
        ],
        example: "verify --claim linearizable history.edn",
    },
    ShortHelp {
        command: "init",
        arguments: &[
            ("bin", "Probe this program, and write sibcheck.toml"),
            ("library", "Write an adapter: .py, .mjs, .go, .java or .rs"),
            ("model", "The adapter's data type"),
            ("shim", "Write a shim (.py) for an HTTP server"),
            ("force", "Overwrite the file if it exists"),
            DIALECT,
            NODES,
            CLAIM,
            FAULTS,
            NETWORK,
        ],
        example: "init --bin 'python3 node.py' --nodes 3",
    },
    ShortHelp {
        command: "keep",
        arguments: &[
            (
                "finding",
                "The folder of a finding, or a whole results folder",
            ),
            BIN,
            LIBRARY,
            ("name", "The name of the kept case"),
            (
                "known",
                "Mark the case as a known bug, which is expected to fail",
            ),
        ],
        example: "keep sibcheck-results/program-seed-7 --name lost-gossip",
    },
    ShortHelp {
        command: "replay",
        arguments: &[
            (
                "paths",
                "Saved files, or folders of them [default: the kept cases]",
            ),
            BIN,
            LIBRARY,
            ("shrink", "Shrink failing plans further"),
            ("only", "Run only the case with this name or path"),
            ("list", "List the cases instead of running them"),
            FORMAT,
        ],
        example: "replay --bin ./node sibcheck-results/program-seed-7/plan.json",
    },
    ShortHelp {
        command: "test",
        arguments: &[
            ("workload", "The workload"),
            ("bin", "The node program"),
            ("node_count", "The number of nodes [default: 5]"),
            ("time_limit", "How long clients send requests"),
            ("rate", "Requests per second"),
            ("nemesis", "Faults to inject"),
        ],
        example: "test -w broadcast --bin ./node --rate 10 --nemesis partition",
    },
    ShortHelp {
        command: "conform",
        arguments: &[
            (
                "files",
                "Files with cases [default: the dialect's built-in cases]",
            ),
            BIN,
            DIALECT,
            NODES,
            (
                "strict",
                "Fail on protocol errors that are usually tolerated",
            ),
            FORMAT,
        ],
        example: "conform --bin 'python3 node.py'",
    },
    ShortHelp {
        command: "node",
        arguments: &[STORE, ("data_dir", "Keep the data in this folder")],
        example: "check --bin 'sibcheck node --store dynamo' --nodes 5",
    },
    ShortHelp {
        command: "demo",
        arguments: &[
            ("store", "dynamo, raft, or a variant"),
            ("interactive", "Read commands instead of running the script"),
            NODES,
        ],
        example: "demo --store raft --interactive",
    },
    ShortHelp {
        command: "siblings",
        arguments: &[
            ("operations", "How many operations"),
            ("keys", "How many keys"),
            ("broken", "Plant a lost write"),
        ],
        example: "generate siblings --broken | sibcheck verify -",
    },
];

/// Shortens `-h` of a command and of its subcommands.
pub(super) fn shorten(command: Command) -> Command {
    let Some(short) = SHORT_HELP
        .iter()
        .find(|short| short.command == command.get_name())
    else {
        return command.mut_subcommands(shorten);
    };
    let full = command.get_after_help().cloned().unwrap_or_default();
    let mut command = command
        .after_long_help(full)
        .after_help(format!("Example: sibcheck {}", short.example))
        .mut_args(|arg| {
            // In `--help`, the other arguments follow the common ones.
            let order = short.arguments.len() + arg.get_display_order();
            arg.hide_short_help(true).display_order(order)
        });
    for (order, (id, line)) in short.arguments.iter().enumerate() {
        command = command.mut_arg(id, |arg| show(arg, line).display_order(order));
    }
    command
}

/// Shows an argument in `-h`, with this description.
fn show(arg: Arg, line: &'static str) -> Arg {
    let full = arg
        .get_long_help()
        .or(arg.get_help())
        .cloned()
        .unwrap_or_default();
    arg.help(line).long_help(full).hide_short_help(false)
}
