//! Splits a line into words, and parses the arguments that commands have in common.

use std::time::Duration;

use serde::de::IgnoredAny;
use sibcheck_base::outside::Outside;
use sibcheck_clocks::Actor;

use super::step::{Command, Operation, Request, Step, StepError, Target, wrong};
use crate::durations;

/// The options of requests.
const OPTIONS: [&str; 4] = ["via", "as", "blind", "nowait"];

/// What the lines of a scenario or a console may name.
#[derive(Clone, Copy, Debug)]
pub struct Grammar<'a> {
    /// The names of the nodes.
    pub nodes: &'a [Actor],
    /// The names of the commands; `None` for all, with `leader` for a node.
    pub commands: Option<&'static [&'static str]>,
    /// The options of requests.
    pub options: &'static [&'static str],
    /// Whether the workload has keys, and not a single object.
    pub has_keys: bool,
}

impl<'a> Grammar<'a> {
    /// The whole language.
    pub const fn of_scenarios(nodes: &'a [Actor], has_keys: bool) -> Self {
        Self {
            nodes,
            commands: None,
            options: &OPTIONS,
            has_keys,
        }
    }

    /// The error for a word that is none of these commands.
    pub(super) fn unknown<T>(&self, word: &str, mut names: Vec<&str>) -> Result<T, StepError> {
        if self.commands.is_none() {
            // A scenario skips what only consoles have.
            names.truncate(names.iter().position(|name| *name == "ring").unwrap_or(0));
        }
        let last = names.pop().unwrap_or_default();
        wrong(format!(
            "there is no command {}; the commands are {} and {last}",
            Outside(word),
            names.join(", ")
        ))
    }
}

/// Splits a line into words. There are none in an empty line and in a comment, which begins with `#`.
///
/// # Errors
///
/// When a quote is not closed.
pub fn words(line: &str) -> Result<Vec<String>, StepError> {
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

/// A command and its words.
pub(super) struct Line<'w> {
    pub(super) name: &'w str,
    /// The command's form, as in its help.
    pub(super) form: &'static str,
    pub(super) rest: &'w [String],
    pub(super) grammar: &'w Grammar<'w>,
}

impl<'w> Line<'w> {
    pub(super) fn alone<C>(&self, command: C) -> Result<C, StepError> {
        match self.rest.first() {
            None => Ok(command),
            Some(word) => wrong(format!(
                "{} takes no arguments, but got {}: leave it out",
                self.name,
                Outside(word)
            )),
        }
    }

    pub(super) fn one(&self) -> Result<String, StepError> {
        match self.rest {
            [word] if !word.is_empty() => Ok(word.clone()),
            [] | [_] => wrong(format!(
                "{} needs another argument: {}",
                self.name, self.form
            )),
            [_, more, ..] => wrong(format!(
                "{} takes one argument, but got {}: {}, with quotes around what has spaces",
                self.name,
                Outside(more),
                self.form
            )),
        }
    }

    /// The only word. Unlike names, a key may be empty.
    pub(super) fn key(&self) -> Result<String, StepError> {
        match self.rest {
            [key] => Ok(key.clone()),
            _ => self.one(),
        }
    }

    /// The only word, if there is one.
    pub(super) fn optional_key(&self) -> Result<Option<String>, StepError> {
        (!self.rest.is_empty()).then(|| self.key()).transpose()
    }

    /// The words, of which there must be at least one.
    pub(super) fn some(&self) -> Result<&'w [String], StepError> {
        if self.rest.is_empty() {
            self.one()?;
        }
        Ok(self.rest)
    }

    /// The position of the node that is the only word.
    pub(super) fn one_node(&self) -> Result<u32, StepError> {
        self.node(&self.one()?)
    }

    /// The position of the node that is the first of two words, and the second word.
    pub(super) fn node_and_word(&self) -> Result<(u32, &'w str), StepError> {
        match self.rest {
            [node, word] => Ok((self.node(node)?, word)),
            _ => wrong(format!("{} takes two arguments: {}", self.name, self.form)),
        }
    }

    /// The position of the node with this name.
    pub(super) fn node(&self, name: &str) -> Result<u32, StepError> {
        let nodes = self.grammar.nodes;
        if let Some((position, _)) = (0..).zip(nodes).find(|(_, node)| node.as_str() == name) {
            return Ok(position);
        }
        let known = match nodes {
            [first, .., last] => format!("the nodes are {first} to {last}"),
            _ => "there is only one node: add --nodes 3".to_owned(),
        };
        wrong(format!("there is no node {}; {known}", Outside(name)))
    }

    /// The node with this name, or the leader.
    pub(super) fn target(&self, name: &str) -> Result<Target, StepError> {
        match self.node(name) {
            Err(_) if name == "leader" && self.grammar.commands.is_none() => Ok(Target::Leader),
            node => node.map(Target::Node),
        }
    }

    /// The targets that all words name.
    pub(super) fn targets(&self) -> Result<Vec<Target>, StepError> {
        self.some()?.iter().map(|word| self.target(word)).collect()
    }

    /// A request with so many words of its own, and then options, among them these `flags`. `operation` gets the words, and
    /// whether the request is blind.
    pub(super) fn request(
        &self,
        needed: usize,
        flags: &[&str],
        operation: impl FnOnce(&[String], bool) -> Result<Operation, StepError>,
    ) -> Result<Command, StepError> {
        let Some((given, options)) = self.rest.split_at_checked(needed) else {
            return wrong(format!("{} needs more: {}", self.name, self.form));
        };
        let mut flags = flags.to_vec();
        flags.retain(|flag| self.grammar.options.contains(flag));
        let (mut via, mut client, mut given_flags) = (None, None, Vec::new());
        let mut options = options.iter();
        while let Some(word) = options.next() {
            let mut named = |of: &str| {
                let name = options.next();
                name.ok_or_else(|| StepError::new(format!("{word} needs {of} after it")))
            };
            match word.to_lowercase().as_str() {
                "via" => via = Some(self.node(named("a node")?)?),
                "as" => client = Some(named("the name of a client")?.clone()),
                flag if flags.contains(&flag) => given_flags.push(flag.to_owned()),
                _ => return self.refuse_option(word, &flags),
            }
        }
        let has_flag = |name: &str| given_flags.iter().any(|flag| flag == name);
        let has_key = self.grammar.has_keys && self.form.split(' ').nth(1) == Some("KEY");
        let request = Request {
            operation: operation(given, has_flag("blind"))?,
            key: given
                .first()
                .filter(|_| has_key)
                .cloned()
                .unwrap_or_default(),
            via,
            client,
            nowait: has_flag("nowait"),
        };
        Ok(Step::Request(request).into())
    }

    fn refuse_option(&self, word: &str, flags: &[&str]) -> Result<Command, StepError> {
        let form = if self.grammar.has_keys {
            self.form
        } else {
            self.form.trim_end_matches(" KEY")
        };
        let flags: Vec<_> = flags.iter().map(|flag| format!(" or {flag}")).collect();
        wrong(format!(
            "{} does not take {}: {form}, then via NODE, as NAME{}; quotes go around what has spaces",
            self.name,
            Outside(word),
            flags.concat()
        ))
    }

    /// The groups of a partition. No node may be in two groups.
    pub(super) fn groups(&self) -> Result<Vec<Vec<u32>>, StepError> {
        let names = self.grammar.nodes;
        let all = 0..u32::try_from(names.len()).unwrap_or(0);
        let mut groups = Vec::new();
        for words in self.rest.split(|word| word == "|") {
            let nodes: Result<Vec<u32>, _> = words.iter().map(|word| self.node(word)).collect();
            let nodes = nodes?;
            if nodes.is_empty() {
                return wrong(format!("a group is empty: {}", self.form));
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
        if let Some(twice) = all.clone().find(|node| count(*node) > 1) {
            let name = &names[twice as usize];
            return wrong(format!("{name} is named twice: a node is in one group"));
        }
        let others: Vec<u32> = all.clone().filter(|node| count(*node) == 0).collect();
        match (groups.len(), others.first()) {
            (1, Some(_)) => groups.push(others),
            (1, None) => {
                return wrong(
                    "that is all nodes in one group, which is no partition: leave some out",
                );
            }
            (_, Some(left_out)) => {
                let name = &names[*left_out as usize];
                return wrong(format!("{name} is in no group: add it to one"));
            }
            (_, None) => {}
        }
        Ok(groups)
    }

    /// All words as a duration.
    pub(super) fn duration(&self) -> Result<Duration, StepError> {
        let text = self.some()?.join(" ");
        durations::parse(&text)
            .or_else(|error| wrong(format!("{} is not a time: {error}", Outside(&text))))
    }

    /// The only word as a number from 1, or the usual one if there is no word.
    pub(super) fn number(&self, usual: u64, most: u64, what: &str) -> Result<u64, StepError> {
        if self.rest.is_empty() {
            return Ok(usual);
        }
        bounded(&self.one()?, most, what)
    }
}

/// A number from 1 to `most`.
pub(super) fn bounded(word: &str, most: u64, what: &str) -> Result<u64, StepError> {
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
