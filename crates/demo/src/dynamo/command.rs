//! Parses the commands for the Dynamo-style store.

use std::path::PathBuf;

use crate::line::{
    self, CHECK, CommandLine, HEAL, KILL, NoCommand, PARTITION, QUIT, RESTART, SAVE, STEP, Usage,
    usage,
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
    },
    /// Makes this client the current one.
    As(String),
    /// Crashes a node.
    Kill(u32),
    /// Restarts a node.
    Restart(u32),
    /// Tells a node to leave the cluster.
    Leave(u32),
    /// Removes a node that is down from the cluster by force.
    Remove(u32),
    /// Tells a node to join the cluster again.
    Join(u32),
    /// Splits the cluster into groups that cannot reach each other.
    Partition(Vec<Vec<u32>>),
    /// Ends the partition.
    Heal,
    /// Shows the state of the nodes, and the owners of a key.
    Ring(Option<String>),
    /// Shows the siblings of a key on each node.
    Siblings(String),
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

/// Every command, in the order of `help`.
pub const COMMANDS: [Usage; 18] = [
    usage(
        "put",
        "put KEY VALUE",
        "write a value that supersedes what the client has seen of the key; with blind it supersedes nothing",
    ),
    usage("get", "get KEY", "read all siblings of the key"),
    usage(
        "delete",
        "delete KEY",
        "write a tombstone, which is a sibling like any other",
    ),
    usage(
        "resolve",
        "resolve KEY VALUE",
        "read all siblings, and write a value in place of all of them",
    ),
    usage(
        "as",
        "as NAME",
        "switch to this client; each has its own contexts",
    ),
    KILL,
    RESTART,
    usage(
        "leave",
        "leave NODE",
        "the node hands off its keys and leaves the cluster",
    ),
    usage(
        "remove",
        "remove NODE",
        "remove a node that is down; data that only it had is lost, even if it comes back",
    ),
    usage("join", "join NODE", "it becomes a member again"),
    PARTITION,
    HEAL,
    usage(
        "ring",
        "ring [KEY]",
        "the state of each node, or the owners of a key",
    ),
    usage(
        "siblings",
        "siblings KEY",
        "what each node has of the key: values with their dots, the events it knows, and hints",
    ),
    STEP,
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
    Ok(match line.name {
        "put" | "get" | "delete" | "resolve" => return parse_request(line),
        "as" => Command::As(line.one()?),
        "kill" => Command::Kill(line.one_node()?),
        "restart" => Command::Restart(line.one_node()?),
        "leave" => Command::Leave(line.one_node()?),
        "remove" => Command::Remove(line.one_node()?),
        "join" => Command::Join(line.one_node()?),
        "partition" => Command::Partition(line.groups()?),
        "heal" => line.alone(Command::Heal)?,
        "ring" if line.rest.is_empty() => Command::Ring(None),
        "ring" => Command::Ring(Some(line.key()?)),
        "siblings" => Command::Siblings(line.key()?),
        "step" => Command::Step(line.milliseconds()?),
        "judge" => line.alone(Command::Check)?,
        "save" => Command::Save(line.one()?.into()),
        "help" | "?" => Command::Help,
        "quit" | "exit" => line.alone(Command::Quit)?,
        _ => return line.unknown(),
    })
}

fn parse_request(line: &CommandLine<'_>) -> Result<Command, NoCommand> {
    let needed = if matches!(line.name, "put" | "resolve") {
        2
    } else {
        1
    };
    let flag = matches!(line.name, "put" | "delete").then_some("blind");
    let arguments = line.request_arguments(needed, flag)?;
    let value = || arguments.given.get(1).cloned().unwrap_or_default();
    let blind = arguments.flagged;
    let what = match line.name {
        "put" => What::Put {
            value: value(),
            blind,
        },
        "resolve" => What::Resolve { value: value() },
        "delete" => What::Delete { blind },
        _ => What::Get,
    };
    Ok(Command::Request {
        what,
        key: arguments.given[0].clone(),
        via: arguments.via,
        client: arguments.client,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(line: &str) -> Result<Option<Command>, String> {
        Command::read(line, 5).map_err(|wrong| wrong.to_string())
    }

    fn request(what: What, via: Option<u32>, client: Option<&str>) -> Command {
        Command::Request {
            what,
            key: "k".to_owned(),
            via,
            client: client.map(str::to_owned),
        }
    }

    #[test]
    fn commands_are_read() {
        let put = |value: &str, blind| What::Put {
            value: value.to_owned(),
            blind,
        };
        assert_eq!(
            read("put k v"),
            Ok(Some(request(put("v", false), None, None)))
        );
        let all = "  put k 'a  b' as bob via n5 blind ";
        assert_eq!(
            read(all),
            Ok(Some(request(put("a  b", true), Some(4), Some("bob"))))
        );
        // A word such as `via` is a plain key or value in the place of one.
        assert_eq!(
            read("put k via via n1"),
            Ok(Some(request(put("via", false), Some(0), None)))
        );
        assert_eq!(
            read("put k ''"),
            Ok(Some(request(put("", false), None, None)))
        );
        assert_eq!(
            read("delete k blind"),
            Ok(Some(request(What::Delete { blind: true }, None, None)))
        );
        assert_eq!(
            read("siblings ''"),
            Ok(Some(Command::Siblings(String::new())))
        );
        assert_eq!(read("step"), Ok(Some(Command::Step(50))));
        assert_eq!(read(""), Ok(None));
        assert_eq!(read("# put k v"), Ok(None));
        let two = Command::Partition(vec![vec![0, 1], vec![2, 3, 4]]);
        assert_eq!(read("partition n1 n2|n3 n4 n5"), Ok(Some(two.clone())));
        assert_eq!(read("partition n1 n2"), Ok(Some(two)));
    }

    #[test]
    fn each_command_is_in_the_help_and_is_known() {
        for usage in COMMANDS {
            assert!(usage.form.starts_with(usage.name));
            let message = read(usage.name).err().unwrap_or_default();
            assert!(!message.contains("there is no command"), "{message}");
        }
    }

    #[test]
    fn an_invalid_command_is_reported_with_a_remedy() {
        for (line, message) in [
            ("pot k v", "there is no command pot; the commands are put,"),
            ("put k", "put needs more: put KEY VALUE"),
            ("put k 'v", "a quote is open"),
            (
                "put k v w",
                "put does not take w: put KEY VALUE, then via NODE",
            ),
            ("get k blind", "get does not take blind"),
            ("get k via", "via needs a node"),
            (
                "get k via n6",
                "there is no node n6; the nodes are n1 to n5",
            ),
            ("kill", "kill needs another argument: kill NODE"),
            ("kill \u{1b}[2J", "there is no node \\u001b[2J"),
            ("kill n1 n2", "kill takes one argument, but got n2"),
            ("partition n1 n2 | n3", "n4 is in no group: add it"),
            ("partition n1 n1", "n1 is named twice"),
            ("partition n1 |", "a group is empty: partition A B | C D E"),
            ("partition n1 n2 n3 n4 n5", "no partition"),
            (
                "step 0",
                "0 is not a number of milliseconds from 1 to 60000",
            ),
            ("step x", "x is not a number"),
            ("heal now", "heal takes no arguments, but got now"),
            ("siblings", "siblings needs another argument: siblings KEY"),
        ] {
            let wrong = read(line).unwrap_err();
            assert!(wrong.contains(message), "{line}: {wrong}");
        }
    }
}
