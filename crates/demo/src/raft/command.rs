//! Parses the commands for the Raft store.

use std::path::PathBuf;

use crate::line::{
    self, CHECK, CommandLine, HEAL, KILL, NoCommand, PARTITION, QUIT, RESTART, SAVE, STEP, Usage,
    bounded, usage,
};

use super::play::What;

/// A command of the demo.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// A client sends a request.
    Request {
        /// The kind of request.
        what: What,
        /// The key.
        key: String,
        /// The node that gets the request, by position. `None` for the usual one.
        via: Option<u32>,
        /// The client, if it is not the current one.
        client: Option<String>,
        /// Whether time passes until the answer.
        waits: bool,
    },
    /// Makes this client the current one.
    As(String),
    /// Shows what each node does, and what it has of a key.
    Nodes(Option<String>),
    /// Shows so many of the latest entries in all logs.
    Log(usize),
    /// Measures what a read costs by each way to read.
    Reads,
    /// Shows so many of the latest operations.
    History(usize),
    /// Crashes a node.
    Kill(u32),
    /// Restarts a node.
    Restart(u32),
    /// Lets a node stand still.
    Pause(u32),
    /// Lets a node go on that stands still.
    Resume(u32),
    /// Splits the cluster into groups that cannot reach each other.
    Partition(Vec<Vec<u32>>),
    /// Ends the partition.
    Heal,
    /// Lets this many milliseconds of virtual time pass.
    Step(u64),
    /// Checks the history so far.
    Check,
    /// Saves the plan to a file.
    Save(PathBuf),
    /// Lists the commands.
    Help,
    /// Ends the session.
    Quit,
}

/// How many entries and operations are shown if the command does not say so.
const ROWS: u64 = 10;

/// The most rows that can be asked for, and the most writes of a `fill`.
const MAX_ROWS: u64 = 1_000;
const MAX_FILL_WRITES: u64 = 200;

/// Every command, in the order of `help`.
pub const COMMANDS: [Usage; 20] = [
    usage("write", "write KEY VALUE", "write a value"),
    usage("read", "read KEY", "read the value"),
    usage(
        "cas",
        "cas KEY FROM TO",
        "compare and set: write TO if the value is FROM",
    ),
    usage("delete", "delete KEY", "delete the key"),
    usage(
        "fill",
        "fill KEY COUNT",
        "write 1, 2 and so on up to COUNT, one after the other: the log gets long",
    ),
    usage("as", "as NAME", "switch to this client"),
    usage(
        "nodes",
        "nodes [KEY]",
        "who leads, who follows, how far each log goes, and what each node has of the key",
    ),
    usage(
        "log",
        "log [COUNT]",
        "the latest entries, and which node has them",
    ),
    usage(
        "reads",
        "reads",
        "the cost of each read strategy, on a cluster like this one",
    ),
    KILL,
    RESTART,
    usage(
        "pause",
        "pause NODE",
        "suspend the node until it is resumed",
    ),
    usage("resume", "resume NODE", "resume a paused node"),
    PARTITION,
    HEAL,
    STEP,
    usage(
        "history",
        "history [COUNT]",
        "the latest requests and their answers",
    ),
    CHECK,
    SAVE,
    QUIT,
];

impl Command {
    /// Parses a command for a cluster of `nodes` nodes. Returns `None` for an empty line and for a comment,
    /// which begins with `#`.
    ///
    /// # Errors
    ///
    /// When the line is not a valid command. The message says what is wrong and shows the right form.
    pub fn read(line: &str, nodes: u32) -> Result<Option<Self>, NoCommand> {
        line::read(line, nodes, &COMMANDS, command)
    }
}

fn command(line: &CommandLine<'_>) -> Result<Command, NoCommand> {
    let rows = |what| {
        let rows = line.number(ROWS, MAX_ROWS, what)?;
        Ok(usize::try_from(rows).unwrap_or(usize::MAX))
    };
    Ok(match line.name {
        "write" | "read" | "cas" | "delete" | "fill" => return parse_request(line),
        "as" => Command::As(line.one()?),
        "nodes" if line.rest.is_empty() => Command::Nodes(None),
        "nodes" => Command::Nodes(Some(line.key()?)),
        "log" => Command::Log(rows("number of entries")?),
        "reads" => line.alone(Command::Reads)?,
        "history" => Command::History(rows("number of requests")?),
        "kill" => Command::Kill(line.one_node()?),
        "restart" => Command::Restart(line.one_node()?),
        "pause" => Command::Pause(line.one_node()?),
        "resume" => Command::Resume(line.one_node()?),
        "partition" => Command::Partition(line.groups()?),
        "heal" => line.alone(Command::Heal)?,
        "step" => Command::Step(line.milliseconds()?),
        "judge" | "check" => line.alone(Command::Check)?,
        "save" => Command::Save(line.one()?.into()),
        "help" | "?" => Command::Help,
        "quit" | "exit" => line.alone(Command::Quit)?,
        _ => return line.unknown(),
    })
}

fn parse_request(line: &CommandLine<'_>) -> Result<Command, NoCommand> {
    let needed = match line.name {
        "cas" => 3,
        "write" | "fill" => 2,
        _ => 1,
    };
    let flag = (line.name != "fill").then_some("nowait");
    let arguments = line.request_arguments(needed, flag)?;
    let what = match (line.name, arguments.given) {
        ("write", [_, value]) => What::Write(value.clone()),
        ("cas", [_, from, to]) => What::Cas {
            from: from.clone(),
            to: to.clone(),
        },
        ("fill", [_, count]) => What::Fill(bounded(count, MAX_FILL_WRITES, "number of writes")?),
        ("delete", _) => What::Delete,
        _ => What::Read,
    };
    Ok(Command::Request {
        what,
        key: arguments.given[0].clone(),
        via: arguments.via,
        client: arguments.client,
        waits: !arguments.flagged,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(line: &str) -> Result<Option<Command>, String> {
        Command::read(line, 5).map_err(|wrong| wrong.to_string())
    }

    #[test]
    fn requests_are_read() {
        let request = |what, via, client: Option<&str>, waits| {
            Ok(Some(Command::Request {
                what,
                key: "k".to_owned(),
                via,
                client: client.map(str::to_owned),
                waits,
            }))
        };
        let write = What::Write("a b".to_owned());
        assert_eq!(
            read("write k 'a b' as bob nowait via n5"),
            request(write, Some(4), Some("bob"), false)
        );
        let from = "via".to_owned();
        let to = "{\"a\": 1}".to_owned();
        let cas = What::Cas { from, to };
        assert_eq!(read("cas k via {\"a\": 1}"), request(cas, None, None, true));
        assert_eq!(read("fill k 40"), request(What::Fill(40), None, None, true));
        assert_eq!(read("read k"), request(What::Read, None, None, true));
        assert_eq!(read("delete k"), request(What::Delete, None, None, true));
    }

    #[test]
    fn other_commands_are_read() {
        assert_eq!(read("check"), Ok(Some(Command::Check)));
        assert_eq!(read("log"), Ok(Some(Command::Log(10))));
        assert_eq!(read("history 3"), Ok(Some(Command::History(3))));
        assert_eq!(read("nodes"), Ok(Some(Command::Nodes(None))));
        assert_eq!(
            read("nodes ''"),
            Ok(Some(Command::Nodes(Some(String::new()))))
        );
        for usage in COMMANDS {
            assert!(usage.form.starts_with(usage.name));
            let message = read(usage.name).err().unwrap_or_default();
            assert!(!message.contains("there is no command"), "{message}");
        }
    }

    #[test]
    fn an_invalid_command_is_reported_with_a_remedy() {
        for (line, message) in [
            (
                "put k v",
                "there is no command put; the commands are write,",
            ),
            ("cas k a", "cas needs more: cas KEY FROM TO"),
            (
                "write k v w",
                "write does not take w: write KEY VALUE, then via NODE, as NAME or nowait",
            ),
            ("fill k x", "x is not a number of writes from 1 to 200"),
            ("fill k 9 nowait", "fill does not take nowait"),
            ("log 0", "0 is not a number of entries from 1 to 1000"),
            ("pause n9", "there is no node n9; the nodes are n1 to n5"),
            ("check now", "check takes no arguments, but got now"),
        ] {
            let wrong = read(line).unwrap_err();
            assert!(wrong.contains(message), "{line}: {wrong}");
        }
    }
}
