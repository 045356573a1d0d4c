//! Reads the text formats of transactions that list sessions and have no times: Plume's, AWDIT's and dbcop's.
//!
//! | format | a micro-operation | transactions and sessions | initial value |
//! | --- | --- | --- | --- |
//! | Plume, PolySI | a line `w(key,value,session,txn)` or `r(…)` | by their numbers; `txn` -1 aborted | 0 |
//! | AWDIT | a line `w key value` or `r key value` | end at `-----` and `=====` | none |
//! | dbcop | `x:=1` or `x==1` | `[…]`, with `!` if aborted; end at `---` | `?` |

use std::{borrow::Cow, io::BufRead};

use sibcheck_checkers::{
    history::{Operation, Status},
    interned::NameTable,
    pieces::Pieces,
    transactions::{Builder, Transaction, TransactionHistory},
};

use crate::import::{ImportError, LineError, mapping::event::not_utf8};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Syntax {
    Plume,
    Awdit,
    Dbcop,
}

/// The lines with content, each with its number.
fn lines(text: &str) -> impl Iterator<Item = (u64, &str)> {
    let mut start = 0;
    let ends = memchr::memchr_iter(b'\n', text.as_bytes()).chain([text.len()]);
    let lines = (1..)
        .zip(ends.map(move |end| text[std::mem::replace(&mut start, end + 1)..end].trim_ascii()));
    lines.filter(|(_, line)| !line.is_empty() && !line.starts_with("//") && !line.starts_with('#'))
}

/// A micro-operation: whether it writes, its key and its value.
type SessionMicroOp<'t> = (bool, &'t str, &'t str);

fn is_write(verb: &str) -> Option<bool> {
    matches!(verb, "r" | "w").then_some(verb == "w")
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// A step with its session and transaction.
fn plume_step(line: &str) -> Option<(SessionMicroOp<'_>, &str, i64)> {
    let (verb, rest) = line.split_at_checked(1)?;
    let mut rest = rest.strip_circumfix('(', ')')?;
    // The fields are too short for a vectorized search to pay.
    let mut field = || {
        let comma = rest.bytes().position(|byte| byte == b',')?;
        let field;
        (field, rest) = (rest[..comma].trim_ascii(), &rest[comma + 1..]);
        Some(field)
    };
    let step = (is_write(verb)?, field()?, field()?);
    let session = field()?;
    let has_numbers =
        is_number(step.1.trim_start_matches('-')) && is_number(step.2.trim_start_matches('-'));
    has_numbers.then_some((step, session, rest.trim_ascii().parse().ok()?))
}

fn awdit_step(line: &str) -> Option<SessionMicroOp<'_>> {
    let mut words = line.split_ascii_whitespace();
    let step = (is_write(words.next()?)?, words.next()?, words.next()?);
    (words.next().is_none() && is_number(step.2)).then_some(step)
}

fn dbcop_step(word: &str) -> Option<SessionMicroOp<'_>> {
    let write = word.split_once(":=").map(|(key, value)| (true, key, value));
    let step = write.or_else(|| {
        word.split_once("==")
            .map(|(key, value)| (false, key, value))
    })?;
    (is_number(step.2) || !step.0 && step.2 == "?").then_some(step)
}

impl Syntax {
    /// The syntax of a file, from its first line.
    pub(crate) fn detect(beginning: &[u8]) -> Option<Self> {
        let text: Cow<'_, str> =
            String::from_utf8_lossy(&beginning[..beginning.len().min(1 << 12)]);
        let (_, line) = lines(&text).next()?;
        let first_word = line
            .strip_prefix('[')
            .and_then(|rest| rest.split([' ', ']']).next());
        let plume = plume_step(line).map(|_| Self::Plume);
        plume
            .or(awdit_step(line).map(|_| Self::Awdit))
            .or(first_word.and_then(dbcop_step).map(|_| Self::Dbcop))
    }

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Plume => "Plume's text format",
            Self::Awdit => "AWDIT's test format",
            Self::Dbcop => "dbcop's text format",
        }
    }

    /// Reads a whole file. A part of one would have reads without their writers, so any error refuses it.
    pub(crate) fn read(
        self,
        reader: impl BufRead,
        origin: &str,
    ) -> Result<TransactionHistory, ImportError> {
        let (add, remedy): (fn(&mut Sessions, &str) -> Option<()>, _) = match self {
            Self::Plume => (
                Sessions::add_plume,
                "write w(key,value,session,txn) or r(key,value,session,txn)",
            ),
            Self::Awdit => (
                Sessions::add_awdit,
                "write \"w key value\", \"r key value\", ----- or =====",
            ),
            Self::Dbcop => (
                Sessions::add_dbcop,
                "write transactions such as [x:=1 y==2 z==?], or ---",
            ),
        };
        let mut sessions = Sessions::default();
        Pieces::after(0, reader).parse(
            |_| (),
            |piece, ()| {
                let text = str::from_utf8(&piece.text).map_err(|error| {
                    not_utf8(
                        piece.line
                            + 1
                            + memchr::memchr_iter(b'\n', &piece.text[..error.valid_up_to()]).count()
                                as u64,
                    )
                })?;
                for (number, line) in lines(text) {
                    add(&mut sessions, line).ok_or_else(|| LineError {
                        line: piece.line + number,
                        problem: format!("expected a line of {}", self.name()),
                        remedy,
                    })?;
                }
                piece.failure.map_or(Ok(()), |(line, source)| {
                    Err(ImportError::Io { line, source })
                })
            },
        )?;
        Ok(sessions.finish(origin))
    }
}

#[derive(Default)]
struct Sessions {
    builder: Builder,
    names: NameTable,
    operations: Vec<Operation<Transaction>>,
    /// The session of the open transaction, and whether it has a micro-operation.
    session: u32,
    is_open: bool,
    /// In Plume's format: the number of each transaction, and of the open one.
    numbers: Vec<i64>,
    number: i64,
}

/// The methods for lines return `None` for a malformed one.
impl Sessions {
    /// Adds a micro-operation. A read of `initial` found the key empty.
    fn add(&mut self, (is_write, key, value): SessionMicroOp<'_>, initial: u8) -> Option<()> {
        self.is_open = true;
        if is_write {
            self.builder.write(key, value)
        } else {
            self.builder
                .read(key, (value.as_bytes() != [initial]).then_some(value))
        }
        .ok()
    }

    /// Ends the open transaction, unless it is empty.
    fn end(&mut self, status: Status) {
        if std::mem::take(&mut self.is_open) {
            let position = self.operations.len() as u64 + 1;
            self.numbers.push(self.number);
            self.operations.push(Operation {
                client: self.session,
                node: 0,
                key: 0,
                invoked: position,
                completed: Some(position),
                status: if self.number < 0 {
                    Status::Fail
                } else {
                    status
                },
                action: self.builder.transaction(false),
            });
        }
    }

    fn add_plume(&mut self, line: &str) -> Option<()> {
        let (step, session, number) = plume_step(line)?;
        if number != self.number || !self.is_open {
            self.end(Status::Ok);
            (self.session, self.number) = (self.names.number(session), number);
        }
        // Some tools write the initial values in a first transaction.
        if step.0 && step.2 == "0" {
            Some(())
        } else {
            self.add(step, b'0')
        }
    }

    fn add_awdit(&mut self, line: &str) -> Option<()> {
        if !line.bytes().all(|byte| matches!(byte, b'-' | b'=')) {
            return self.add(awdit_step(line)?, b'?');
        }
        self.end(Status::Ok);
        self.session += u32::from(line.starts_with('='));
        Some(())
    }

    fn add_dbcop(&mut self, line: &str) -> Option<()> {
        let mut rest = line.split("//").next()?.trim_end();
        if rest.bytes().all(|byte| byte == b'-') {
            (self.session, rest) = (self.session + 1, "");
        }
        while !rest.is_empty() {
            let (inside, after) = rest.strip_prefix('[')?.split_once(']')?;
            inside
                .split_whitespace()
                .try_for_each(|word| self.add(dbcop_step(word)?, b'?'))?;
            self.end(if after.starts_with('!') {
                Status::Fail
            } else {
                Status::Ok
            });
            rest = after.trim_start_matches('!').trim_start();
        }
        Some(())
    }

    /// Joins the parts of Plume's transactions whose lines alternate. Each stays where its first line was.
    fn join_parts(&mut self) {
        let mut parts: Vec<usize> = (0..self.numbers.len())
            .filter(|at| self.numbers[*at] >= 0)
            .collect();
        parts.sort_by_key(|at| self.numbers[*at]);
        let mut is_joined = vec![false; self.numbers.len()];
        for parts in parts
            .chunk_by(|one, other| self.numbers[*one] == self.numbers[*other])
            .filter(|parts| parts.len() > 1)
        {
            self.operations[parts[0]].action = self
                .builder
                .join(parts.iter().map(|at| &self.operations[*at].action));
            parts[1..].iter().for_each(|at| is_joined[*at] = true);
        }
        let mut is_joined = is_joined.into_iter();
        self.operations.retain(|_| is_joined.next() == Some(false));
    }

    fn finish(mut self, origin: &str) -> TransactionHistory {
        self.end(Status::Ok);
        let names: Vec<String> = if self.names.names.is_empty() {
            (1..=self.session + 1)
                .map(|number| number.to_string())
                .collect()
        } else {
            self.join_parts();
            self.names
                .names
                .iter()
                .map(|name| name.as_str().to_owned())
                .collect()
        };
        let clients = names.iter().map(|name| format!("s{name}").into()).collect();
        self.builder
            .finish(origin.to_owned(), clients, self.operations, false)
    }
}
