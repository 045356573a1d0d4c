//! Reads lines of commands, either typed at a prompt with history and completion, or from a file or pipe.

use std::io::{self, BufRead, Read, StdinLock};

use rustyline::{
    Config, Context, Editor, Helper, completion::Completer, error::ReadlineError,
    highlight::Highlighter, hint::Hinter, history::MemHistory, validate::Validator,
};
use sibcheck_checkers::{display, history::Name};
use sibcheck_demo::{Playable, SteppedCluster};
use sibcheck_simulator::nodes::node_name;

use super::{Failure, output};

/// The longest line that is read. It leaves room for the longest value that a plan can have, written in
/// escapes.
const MAX_LINE_BYTES: u64 = 8 << 20;

/// Where lines come from.
pub(super) enum LineReader {
    /// A person at a terminal.
    Typed(Box<Editor<Completions, MemHistory>>),
    /// A file or a pipe.
    Read(StdinLock<'static>),
}

/// The result of reading a line.
pub(super) enum InputLine {
    /// A line.
    Text(String),
    /// A line that is no text, and why.
    Invalid(String),
    /// The user cancelled the line with Ctrl-C.
    Cancelled,
    /// The input has ended.
    End,
}

impl LineReader {
    /// Opens standard input, as a prompt if `typed`.
    ///
    /// # Errors
    ///
    /// When the terminal cannot be opened.
    pub(super) fn open(typed: bool) -> Result<Self, Failure> {
        if !typed {
            return Ok(Self::Read(io::stdin().lock()));
        }
        let config = Config::builder().auto_add_history(true).build();
        let mut editor =
            Editor::with_history(config, MemHistory::new()).map_err(terminal_failure)?;
        editor.set_helper(Some(Completions::default()));
        Ok(Self::Typed(Box::new(editor)))
    }

    /// Reads the next line. At a prompt, `words` are offered as completions.
    ///
    /// # Errors
    ///
    /// When reading fails, or a line is too long.
    pub(super) fn next(
        &mut self,
        prompt: &str,
        words: impl FnOnce() -> Completions,
    ) -> Result<InputLine, Failure> {
        let editor = match self {
            Self::Read(input) => return read(input),
            Self::Typed(editor) => editor,
        };
        if let Some(offered) = editor.helper_mut() {
            *offered = words();
        }
        match editor.readline(prompt) {
            Ok(line) => Ok(InputLine::Text(line)),
            Err(ReadlineError::Interrupted) => {
                output::print("(quit or Ctrl-D ends it)\n")?;
                Ok(InputLine::Cancelled)
            }
            Err(ReadlineError::Eof) => Ok(InputLine::End),
            Err(error) => Err(terminal_failure(error)),
        }
    }
}

fn terminal_failure(error: impl std::fmt::Display) -> Failure {
    Failure::machine(format!("failed to read from the terminal: {error}"))
}

/// Reads a line of bounded length from a file or pipe.
fn read(input: &mut impl BufRead) -> Result<InputLine, Failure> {
    let mut bytes = Vec::new();
    let length = input
        .by_ref()
        .take(MAX_LINE_BYTES)
        .read_until(b'\n', &mut bytes)
        .map_err(|error| Failure::reading(&error, format!("failed to read a command: {error}")))?;
    if length == 0 {
        return Ok(InputLine::End);
    }
    if length as u64 == MAX_LINE_BYTES {
        return Err(Failure::usage(format!(
            "a line of standard input has more than the {MAX_LINE_BYTES} bytes that a command may have"
        )));
    }
    Ok(match String::from_utf8(bytes) {
        Ok(text) => InputLine::Text(text.trim_end_matches(['\n', '\r']).to_owned()),
        Err(error) => InputLine::Invalid(format!("the line is not UTF-8: {}", error.utf8_error())),
    })
}

/// The words that are offered as completions.
#[derive(Default)]
pub(super) struct Completions {
    /// The first words of a line.
    commands: Vec<&'static str>,
    others: Vec<String>,
}

impl Completions {
    /// These commands alone.
    pub(super) const fn of_commands(commands: Vec<&'static str>) -> Self {
        Self {
            commands,
            others: Vec::new(),
        }
    }

    /// The names of nodes, keys and clients, and the options of commands.
    pub(super) fn of<N: Playable>(play: &SteppedCluster<N>) -> Self {
        let nodes = (0..play.nodes()).map(|node| node_name(node).to_string());
        let given = play.keys().iter().chain(play.clients());
        // Names that need quotes are not offered.
        let given = given
            .map(Name::as_str)
            .filter(|name| display::key(name) == *name && shell_words::quote(name) == *name);
        let options = N::OPTIONS.iter().copied();
        let mut others: Vec<String> = nodes
            .chain(given.chain(options).map(str::to_owned))
            .collect();
        others.sort();
        others.dedup();
        Self {
            commands: N::COMMANDS.to_vec(),
            others,
        }
    }

    /// The start of the word that is being typed, and its possible completions.
    fn complete(&self, typed: &str) -> (usize, Vec<String>) {
        let start = typed.rfind(char::is_whitespace).map_or(0, |at| at + 1);
        let word = &typed[start..];
        let fits = |name: &&str| name.starts_with(word);
        let found: Vec<&str> = if typed[..start].trim().is_empty() {
            self.commands.iter().copied().filter(fits).collect()
        } else {
            self.others
                .iter()
                .map(String::as_str)
                .filter(fits)
                .collect()
        };
        let found = found.into_iter().map(|name| format!("{name} "));
        (start, found.collect())
    }
}

impl Completer for Completions {
    type Candidate = String;

    fn complete(
        &self,
        line: &str,
        at: usize,
        _: &Context<'_>,
    ) -> rustyline::Result<(usize, Vec<String>)> {
        Ok(self.complete(line.get(..at).unwrap_or_default()))
    }
}

impl Hinter for Completions {
    type Hint = String;
}

impl Highlighter for Completions {}
impl Validator for Completions {}
impl Helper for Completions {}

#[cfg(test)]
mod tests {
    use super::*;
    use sibcheck_demo::{DemoSession, Play};

    #[test]
    fn commands_nodes_keys_and_clients_complete_a_line() {
        let play = Play::new("dynamo".parse().unwrap(), 3, 1).unwrap();
        let mut session = DemoSession::new(play);
        for line in ["put cart x as carol", "put 'a b' x", "put \u{1b}c x"] {
            session.answer(line, 80).unwrap();
        }
        let words = Completions::of(session.play());
        let complete = |typed| words.complete(typed);
        assert_eq!(
            complete("re"),
            (
                0,
                ["resolve ", "restart ", "remove "]
                    .map(str::to_owned)
                    .to_vec()
            )
        );
        assert_eq!(
            complete("get c"),
            (4, vec!["carol ".to_owned(), "cart ".to_owned()])
        );
        assert_eq!(complete("kill n2"), (5, vec!["n2 ".to_owned()]));
        // Names with control characters, or that need quotes, are not offered.
        assert_eq!(complete("get \u{1b}"), (4, Vec::new()));
        assert_eq!(complete("get a "), (6, words.complete("x ").1.clone()));
    }

    #[test]
    fn lines_are_read_within_bounds() {
        let mut input = &b"put k v\r\nget k"[..];
        for expected in ["put k v", "get k"] {
            assert!(matches!(read(&mut input), Ok(InputLine::Text(line)) if line == expected));
        }
        assert!(matches!(read(&mut input), Ok(InputLine::End)));
        let message_of = |result: Result<InputLine, Failure>| result.err().unwrap().message;
        let invalid = read(&mut &b"\xff\n"[..]).unwrap();
        assert!(matches!(invalid, InputLine::Invalid(what) if what.contains("not UTF-8")));
        assert!(message_of(read(&mut io::BufReader::new(io::repeat(b'x')))).contains("more than"));
    }
}
