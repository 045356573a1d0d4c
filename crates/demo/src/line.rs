//! Parses lines of commands: what the commands of all stores have in common.

use serde::de::IgnoredAny;
use sibcheck_base::outside::Outside;
use sibcheck_simulator::nodes::node_name;

/// The help for a command.
#[derive(Clone, Copy, Debug)]
pub struct Usage {
    /// Its first word.
    pub name: &'static str,
    /// The whole command with its arguments.
    pub form: &'static str,
    /// What it does.
    pub about: &'static str,
}

pub(super) const fn usage(name: &'static str, form: &'static str, about: &'static str) -> Usage {
    Usage { name, form, about }
}

/// The commands that every store has, with the same help.
pub(super) const KILL: Usage = usage(
    "kill",
    "kill NODE",
    "the node dies and loses what was not on its storage",
);
pub(super) const RESTART: Usage = usage("restart", "restart NODE", "it starts again");
pub(super) const PARTITION: Usage = usage(
    "partition",
    "partition A B | C D E",
    "nodes reach only their own group; one group alone is cut off from all others",
);
pub(super) const HEAL: Usage = usage("heal", "heal", "all nodes reach each other again");
pub(super) const STEP: Usage = usage(
    "step",
    "step [MS]",
    "advance time by this many milliseconds (default: 50)",
);
pub(super) const CHECK: Usage = usage(
    "judge",
    "judge",
    "heal everything in a copy of the run, read all keys everywhere, and check the history",
);
pub(super) const SAVE: Usage = usage(
    "save",
    "save FILE",
    "write it all as a plan, which sibcheck replay runs",
);
pub(super) const QUIT: Usage = usage("quit", "quit", "end it; so does Ctrl-D");

/// The time that a step lasts if it does not say so.
const STEP_MS: u64 = 50;
/// The longest step; a longer one is probably a typing error.
const MAX_STEP_MS: u64 = 60_000;

/// Why a line is not a valid command, and how to correct it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct NoCommand(String);

pub(super) fn wrong<T>(what: impl Into<String>) -> Result<T, NoCommand> {
    Err(NoCommand(what.into()))
}

/// Splits a line into words. There are none in an empty line and in a comment, which begins with `#`.
pub(super) fn words(line: &str) -> Result<Vec<String>, NoCommand> {
    let line = line.trim();
    if line.is_empty() || line.starts_with('#') {
        return Ok(Vec::new());
    }
    // The bars of `partition` need no spaces around them.
    let words = match line.strip_prefix("partition") {
        Some(groups) => format!("partition{}", groups.replace('|', " | ")),
        None => line.to_owned(),
    };
    split(&words).or_else(|_| {
        wrong("a quote is open at the end of the line: close it, or write \\' or \\\"")
    })
}

/// Splits a line as a shell does. But an object or an array is one word, and keeps its quotes.
fn split(line: &str) -> Result<Vec<String>, shell_words::ParseError> {
    let plain = line.find(['\'', '"', '\\']).unwrap_or(line.len());
    let begins = [" {", " ["].map(|begin| line[..plain].find(begin));
    if let Some(at) = begins.into_iter().flatten().min() {
        let (before, rest) = line.split_at(at + 1);
        let mut values = serde_json::Deserializer::from_str(rest).into_iter::<IgnoredAny>();
        if let Some(Ok(_)) = values.next() {
            let (value, rest) = rest.split_at(values.byte_offset());
            if rest.is_empty() || rest.starts_with(char::is_whitespace) {
                let mut words: Vec<_> = before.split_whitespace().map(str::to_owned).collect();
                words.push(value.to_owned());
                words.extend(shell_words::split(rest)?);
                return Ok(words);
            }
        }
    }
    shell_words::split(line)
}

/// A line, split into words.
pub(super) struct CommandLine<'w> {
    pub(super) name: &'w str,
    pub(super) rest: &'w [String],
    pub(super) nodes: u32,
    /// The commands that there are.
    pub(super) commands: &'static [Usage],
}

/// Parses a line by a store's own `command`. Returns `None` for an empty line and for a comment.
pub(super) fn read<C>(
    line: &str,
    nodes: u32,
    commands: &'static [Usage],
    command: impl Fn(&CommandLine<'_>) -> Result<C, NoCommand>,
) -> Result<Option<C>, NoCommand> {
    let words = words(line)?;
    let Some((name, rest)) = words.split_first() else {
        return Ok(None);
    };
    let line = CommandLine {
        name,
        rest,
        nodes,
        commands,
    };
    command(&line).map(Some)
}

/// A request of a client: its own words, and what stands behind them.
pub(super) struct RequestArguments<'w> {
    pub(super) given: &'w [String],
    pub(super) via: Option<u32>,
    pub(super) client: Option<String>,
    /// Whether the option that only some requests have is there.
    pub(super) flagged: bool,
}

impl<'w> CommandLine<'w> {
    /// The error for a command that does not exist.
    pub(super) fn unknown<T>(&self) -> Result<T, NoCommand> {
        let names: Vec<&str> = self.commands.iter().map(|usage| usage.name).collect();
        wrong(format!(
            "there is no command {}; the commands are {} and help",
            Outside(self.name),
            names.join(", ")
        ))
    }

    /// The command's form, as in its help.
    pub(super) fn form(&self) -> &'static str {
        let usage = self.commands.iter().find(|usage| usage.name == self.name);
        usage.map_or("", |usage| usage.form)
    }

    pub(super) fn alone<C>(&self, command: C) -> Result<C, NoCommand> {
        match self.rest.first() {
            None => Ok(command),
            Some(word) => wrong(format!(
                "{} takes no arguments, but got {}: leave it out",
                self.name,
                Outside(word)
            )),
        }
    }

    pub(super) fn one(&self) -> Result<String, NoCommand> {
        match self.rest {
            [word] if !word.is_empty() => Ok(word.clone()),
            [] | [_] => wrong(format!(
                "{} needs another argument: {}",
                self.name,
                self.form()
            )),
            [_, more, ..] => wrong(format!(
                "{} takes one argument, but got {}: {}, with quotes around what has spaces",
                self.name,
                Outside(more),
                self.form()
            )),
        }
    }

    /// The only word. Unlike names, a key may be empty.
    pub(super) fn key(&self) -> Result<String, NoCommand> {
        match self.rest {
            [key] => Ok(key.clone()),
            _ => self.one(),
        }
    }

    /// The position of the node that is the only word.
    pub(super) fn one_node(&self) -> Result<u32, NoCommand> {
        self.node(&self.one()?)
    }

    /// The position of the node with this name.
    fn node(&self, name: &str) -> Result<u32, NoCommand> {
        let found = (0..self.nodes).find(|node| node_name(*node) == name);
        found.map_or_else(
            || {
                wrong(format!(
                    "there is no node {}; the nodes are n1 to n{}",
                    Outside(name),
                    self.nodes
                ))
            },
            Ok,
        )
    }

    /// A client's request with this many words of its own, then options. `flag` is one that not all requests have.
    pub(super) fn request_arguments(
        &self,
        needed: usize,
        flag: Option<&str>,
    ) -> Result<RequestArguments<'w>, NoCommand> {
        if self.rest.len() < needed {
            return wrong(format!("{} needs more: {}", self.name, self.form()));
        }
        let (given, mut options) = self.rest.split_at(needed);
        let mut via = None;
        let mut client = None;
        let mut flagged = false;
        while let Some((word, rest)) = options.split_first() {
            options = rest;
            let mut named = |of: &str| {
                let (name, rest) = options
                    .split_first()
                    .ok_or_else(|| NoCommand(format!("{word} needs {of} after it")))?;
                options = rest;
                Ok(name)
            };
            match word.as_str() {
                "via" => via = Some(self.node(named("a node")?)?),
                "as" => client = Some(named("the name of a client")?.clone()),
                word if Some(word) == flag => flagged = true,
                other => {
                    let flag = flag.map(|flag| format!(" or {flag}"));
                    return wrong(format!(
                        "{} does not take {}: {}, then via NODE, as NAME{}; quotes go around what has spaces",
                        self.name,
                        Outside(other),
                        self.form(),
                        flag.unwrap_or_default()
                    ));
                }
            }
        }
        Ok(RequestArguments {
            given,
            via,
            client,
            flagged,
        })
    }

    /// The groups of a partition. No node may be in two groups.
    pub(super) fn groups(&self) -> Result<Vec<Vec<u32>>, NoCommand> {
        let mut groups = Vec::new();
        for words in self.rest.split(|word| word == "|") {
            let nodes: Result<Vec<u32>, _> = words.iter().map(|word| self.node(word)).collect();
            let nodes = nodes?;
            if nodes.is_empty() {
                return wrong(format!("a group is empty: {}", self.form()));
            }
            groups.push(nodes);
        }
        let count = |node: u32| {
            groups
                .iter()
                .flatten()
                .filter(|other| **other == node)
                .count()
        };
        if let Some(twice) = (0..self.nodes).find(|node| count(*node) > 1) {
            let name = node_name(twice);
            return wrong(format!("{name} is named twice: a node is in one group"));
        }
        let others: Vec<u32> = (0..self.nodes).filter(|node| count(*node) == 0).collect();
        match (groups.len(), others.first()) {
            (1, Some(_)) => groups.push(others),
            (1, None) => {
                return wrong(
                    "that is all nodes in one group, which is no partition: leave some out",
                );
            }
            (_, Some(left_out)) => {
                let name = node_name(*left_out);
                return wrong(format!("{name} is in no group: add it to one"));
            }
            (_, None) => {}
        }
        Ok(groups)
    }

    /// The length of a step.
    pub(super) fn milliseconds(&self) -> Result<u64, NoCommand> {
        self.number(STEP_MS, MAX_STEP_MS, "number of milliseconds")
    }

    /// The only word as a number from 1, or the usual one if there is no word.
    pub(super) fn number(&self, usual: u64, most: u64, what: &str) -> Result<u64, NoCommand> {
        if self.rest.is_empty() {
            return Ok(usual);
        }
        bounded(&self.one()?, most, what)
    }
}

/// A number from 1 to `most`.
pub(super) fn bounded(word: &str, most: u64, what: &str) -> Result<u64, NoCommand> {
    let given = word
        .parse()
        .ok()
        .filter(|number| (1..=most).contains(number));
    given.map_or_else(
        || {
            wrong(format!(
                "{} is not a {what} from 1 to {most}",
                Outside(word)
            ))
        },
        Ok,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_is_one_word_and_keeps_its_quotes() {
        for (line, words) in [
            (
                r#"put k {"name": "Alice O'Hara"} via n2"#,
                &["put", "k", r#"{"name": "Alice O'Hara"}"#, "via", "n2"][..],
            ),
            (r#"put k ["a b"]"#, &["put", "k", r#"["a b"]"#]),
            ("put k '{\"a\": 1}'", &["put", "k", r#"{"a": 1}"#]),
            ("put k [x] as 'a b'", &["put", "k", "[x]", "as", "a b"]),
            ("put k {}x", &["put", "k", "{}x"]),
        ] {
            assert_eq!(split(line).unwrap(), words, "{line}");
        }
    }
}
