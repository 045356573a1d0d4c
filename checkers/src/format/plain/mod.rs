//! A fast parser for operations in the form in which they are usually written.
//!
//! Most lines are as [`write_history`](super::write_history) makes them: without spaces and
//! escapes, and with fields of the right types. These are parsed here, directly into an
//! [`Operation`]. All other lines, valid or not, are left to the full definition in `lines.rs`,
//! which also reports errors. Hence everything here returns `None` when in doubt.

use std::{hash::Hasher as _, ops::Range};

use rustc_hash::FxHasher;

use super::lines::version;
use crate::{
    history::{
        Action, Actions, ClockPool, Content, Data, Name, OpId, Operation, Read, ReportedClock,
        Sibling, Siblings, Sources, Status, TimeNs, Value, Version, Write,
    },
    interned::NameTables,
};

#[cfg(test)]
mod tests;

/// The number of clocks that are remembered.
const CLOCKS: usize = 1 << 12;

/// The number of answers that are remembered.
const ANSWERS: usize = 1 << 12;

/// The first size of both caches, and the number of lines after which they get their full size. Allocating that
/// takes longer than reading a short history.
const FEW: usize = 64;

/// State that is kept from line to line: values that may recur, and reusable buffers.
pub(super) struct SiblingParserState {
    lines: usize,
    clocks: ClockPool,
    names: Vec<Range<usize>>,
    counters: Vec<u64>,
    answers: RecentResponses,
    siblings: Vec<Sibling>,
    sources: Vec<OpId>,
}

impl Default for SiblingParserState {
    fn default() -> Self {
        Self {
            lines: 0,
            clocks: ClockPool::remembering(FEW),
            names: Vec::new(),
            counters: Vec::new(),
            answers: RecentResponses(vec![Siblings::NONE; FEW]),
            siblings: Vec::new(),
            sources: Vec::new(),
        }
    }
}

/// Parses a line that holds the operation number `expected` of siblings.
pub(super) fn operation(
    text: &[u8],
    expected: u64,
    names: &mut NameTables,
    state: &mut SiblingParserState,
) -> Option<Operation> {
    state.lines += 1;
    if state.lines == FEW {
        state.clocks = ClockPool::remembering(CLOCKS);
        state.answers = RecentResponses(vec![Siblings::NONE; ANSWERS]);
    }
    let fields = Fields::of(text, expected, |text, first| match first {
        b'w' if text.field(b"write\":") => text.write(false, state),
        b'd' if text.field(b"delete\":") => text.write(true, state),
        b'r' if text.field(b"read\":") => text.read(state),
        _ => None,
    })?;
    fields.node?;
    Some(fields.operation(names))
}

/// The fields of an operation of any object.
pub(super) struct Fields<'t, A> {
    client: &'t str,
    pub(super) node: Option<&'t str>,
    key: &'t str,
    invoked: TimeNs,
    completed: Option<TimeNs>,
    status: Status,
    action: A,
}

impl<'t, A: Actions> Fields<'t, A> {
    /// Parses a line that holds the operation number `expected`. `read` parses the action, beginning at the first letter
    /// of its name.
    pub(super) fn of(
        text: &'t [u8],
        expected: u64,
        mut read: impl FnMut(&mut Plain<'t>, u8) -> Option<A>,
    ) -> Option<Self> {
        let mut text = Plain { text, at: 0 };
        let mut op = None;
        let mut client = None;
        let mut node = None;
        let mut key = None;
        let mut invoked = None;
        let mut completed = None;
        let mut status = None;
        let mut action = None;
        text.object(|text, first| match first {
            b'o' if text.field(b"op\":") => once(&mut op, text.number()?),
            b'c' if text.field(b"client\":") => once(&mut client, text.string()?),
            b'c' if text.field(b"completed_ns\":") => once(&mut completed, text.number()?),
            b'n' if text.field(b"node\":") => once(&mut node, text.string()?),
            b'k' if text.field(b"key\":") => once(&mut key, text.string()?),
            b'i' if text.field(b"invoked_ns\":") => once(&mut invoked, text.number()?),
            b's' if text.field(b"status\":") => once(&mut status, text.status()?),
            _ => once(&mut action, read(text, first)?),
        })?;
        if text.at != text.text.len() || op? != expected {
            return None;
        }
        Some(Self {
            client: client?,
            node,
            key: key?,
            invoked: invoked?,
            completed,
            status: status?,
            action: action?,
        })
    }

    /// The operation, whose node is number 0 if it names none.
    pub(super) fn operation(self, names: &mut NameTables) -> Operation<A> {
        Operation {
            client: names.clients.number(self.client),
            node: self.node.map_or(0, |node| names.nodes.number(node)),
            key: names.keys.number(self.key),
            invoked: self.invoked,
            completed: self.completed,
            status: self.status,
            action: self.action,
        }
    }
}

/// Sets a field. `None` if it was set before.
pub(super) fn once<T>(field: &mut Option<T>, value: T) -> Option<()> {
    field.is_none().then(|| *field = Some(value))
}

/// A position in a line.
pub(super) struct Plain<'t> {
    text: &'t [u8],
    at: usize,
}

impl<'t> Plain<'t> {
    pub(super) fn peek(&self) -> Option<u8> {
        self.text.get(self.at).copied()
    }

    #[inline]
    fn take(&mut self, byte: u8) -> Option<()> {
        (self.peek()? == byte).then(|| self.at += 1)
    }

    #[inline]
    pub(super) fn word<const N: usize>(&mut self, word: &[u8; N]) -> Option<()> {
        let there = self.text.get(self.at..)?.first_chunk::<N>()? == word;
        there.then(|| self.at += N)
    }

    /// Consumes the rest of a field's name, with its quote and colon, if it is next.
    #[inline]
    pub(super) fn field<const N: usize>(&mut self, name: &[u8; N]) -> bool {
        self.word(name).is_some()
    }

    /// Parses an object. `read` parses each field, beginning at the first letter of its name.
    #[inline]
    pub(super) fn object(
        &mut self,
        mut read: impl FnMut(&mut Self, u8) -> Option<()>,
    ) -> Option<()> {
        self.take(b'{')?;
        if self.take(b'}').is_some() {
            return Some(());
        }
        loop {
            self.take(b'"')?;
            let first = self.peek()?;
            read(self, first)?;
            if self.take(b',').is_none() {
                return self.take(b'}');
            }
        }
    }

    /// Parses an array. `read` parses each item.
    #[inline]
    fn array(&mut self, mut read: impl FnMut(&mut Self) -> Option<()>) -> Option<()> {
        self.take(b'[')?;
        if self.take(b']').is_some() {
            return Some(());
        }
        loop {
            read(self)?;
            if self.take(b',').is_none() {
                return self.take(b']');
            }
        }
    }

    /// The range of a quoted string without escapes.
    #[inline]
    fn quoted(&mut self) -> Option<Range<usize>> {
        self.take(b'"')?;
        let rest = self.text.get(self.at..)?;
        let special = |byte: &u8| *byte == b'"' || *byte == b'\\' || *byte < b' ';
        let end = self.at + rest.iter().position(special)?;
        let quoted = self.at..end;
        self.at = end;
        self.take(b'"')?;
        Some(quoted)
    }

    pub(super) fn string(&mut self) -> Option<&'t str> {
        let quoted = self.quoted()?;
        std::str::from_utf8(&self.text[quoted]).ok()
    }

    /// A non-negative whole number of up to 19 digits; more digits might overflow.
    #[inline]
    pub(super) fn number(&mut self) -> Option<u64> {
        let rest = self.text.get(self.at..)?;
        let mut number = 0_u64;
        let mut digits = 0;
        for byte in rest.iter().take(20) {
            let digit = byte.wrapping_sub(b'0');
            if digit > 9 {
                break;
            }
            number = number.wrapping_mul(10).wrapping_add(digit.into());
            digits += 1;
        }
        let leading_zero = digits > 1 && rest[0] == b'0';
        let ends = matches!(rest.get(digits)?, b',' | b'}' | b']');
        self.at += digits;
        (ends && (1..20).contains(&digits) && !leading_zero).then_some(number)
    }

    pub(super) fn flag(&mut self) -> Option<bool> {
        match self.peek()? {
            b't' => self.word(b"true").map(|()| true),
            _ => self.word(b"false").map(|()| false),
        }
    }

    fn status(&mut self) -> Option<Status> {
        let quoted = self.quoted()?;
        match &self.text[quoted] {
            b"ok" => Some(Status::Ok),
            b"fail" => Some(Status::Fail),
            b"info" => Some(Status::Info),
            _ => None,
        }
    }

    /// A value that is a string or a whole number.
    fn value(&mut self) -> Option<Data> {
        match self.peek()? {
            b'"' => self.string().map(Data::from),
            _ => self.number().map(Data::from),
        }
    }

    fn write(&mut self, tombstone: bool, state: &mut SiblingParserState) -> Option<Action> {
        let mut value = None;
        let mut tag = None;
        let mut sources = None;
        let mut context = None;
        let mut reported = VersionFields::default();
        self.object(|text, first| match first {
            b'v' if !tombstone && text.field(b"value\":") => once(&mut value, text.value()?),
            b't' if text.field(b"tag\":") => once(&mut tag, text.number()?),
            b's' if text.field(b"sources\":") => once(&mut sources, text.sources(state)?),
            b'c' if text.field(b"context\":") => once(&mut context, text.clock(state)?),
            first => reported.field(text, first, state),
        })?;
        let data = if tombstone { Data::NULL } else { value? };
        Some(Action::Write(Box::new(Write {
            value: Value { tag, data },
            tombstone,
            sources: sources.unwrap_or_default(),
            context,
            version: reported.version()?,
        })))
    }

    fn sources(&mut self, state: &mut SiblingParserState) -> Option<Sources> {
        state.sources.clear();
        self.array(|text| {
            state
                .sources
                .push(OpId(u32::try_from(text.number()?).ok()?));
            Some(())
        })?;
        Some(state.sources.as_slice().into())
    }

    fn read(&mut self, state: &mut SiblingParserState) -> Option<Action> {
        let mut siblings = None;
        let mut context = None;
        let mut last = None;
        self.object(|text, first| match first {
            b's' if text.field(b"siblings\":") => once(&mut siblings, text.siblings(state)?),
            b'c' if text.field(b"context\":") => once(&mut context, text.clock(state)?),
            b'f' if text.field(b"final\":") => once(&mut last, text.flag()?),
            _ => None,
        })?;
        Some(Action::Read(Read {
            siblings: siblings.unwrap_or_default(),
            context,
            last: last.unwrap_or(false),
        }))
    }

    fn siblings(&mut self, state: &mut SiblingParserState) -> Option<Siblings> {
        state.siblings.clear();
        self.array(|text| {
            let sibling = text.sibling(state)?;
            state.siblings.push(sibling);
            Some(())
        })?;
        Some(state.answers.siblings(&mut state.siblings))
    }

    fn sibling(&mut self, state: &mut SiblingParserState) -> Option<Sibling> {
        let mut value = None;
        let mut tombstone = None;
        let mut tag = None;
        let mut reported = VersionFields::default();
        self.object(|text, first| match first {
            b'v' if text.field(b"value\":") => once(&mut value, text.value()?),
            b't' if text.field(b"tombstone\":") => once(&mut tombstone, text.flag()?),
            b't' if text.field(b"tag\":") => once(&mut tag, text.number()?),
            first => reported.field(text, first, state),
        })?;
        let tombstone = tombstone.unwrap_or(false);
        let data = if tombstone {
            value.unwrap_or(Data::NULL)
        } else {
            value?
        };
        Some(Sibling {
            value: Value { tag, data },
            tombstone,
            version: reported.version()?,
        })
    }

    /// A clock with sorted entries.
    fn clock(&mut self, state: &mut SiblingParserState) -> Option<ReportedClock> {
        state.names.clear();
        state.counters.clear();
        self.take(b'{')?;
        if self.take(b'}').is_none() {
            loop {
                state.names.push(self.quoted()?);
                self.take(b':')?;
                state.counters.push(self.number()?);
                if self.take(b',').is_none() {
                    self.take(b'}')?;
                    break;
                }
            }
        }
        let names = state.names.iter().map(|name| &self.text[name.clone()]);
        state.clocks.clock(names, &state.counters)
    }

    fn dot(&mut self) -> Option<(Name, u64)> {
        self.take(b'[')?;
        let actor = Name::from(self.string()?);
        self.take(b',')?;
        let counter = self.number()?;
        self.take(b']')?;
        Some((actor, counter))
    }
}

/// The fields that together report a version.
#[derive(Default)]
struct VersionFields {
    clock: Option<ReportedClock>,
    dot: Option<(Name, u64)>,
    past: Option<ReportedClock>,
}

impl VersionFields {
    #[inline]
    fn field(
        &mut self,
        text: &mut Plain<'_>,
        first: u8,
        state: &mut SiblingParserState,
    ) -> Option<()> {
        match first {
            b'c' if text.field(b"clock\":") => once(&mut self.clock, text.clock(state)?),
            b'd' if text.field(b"dot\":") => once(&mut self.dot, text.dot()?),
            b'p' if text.field(b"past\":") => once(&mut self.past, text.clock(state)?),
            _ => None,
        }
    }

    /// The version that they report, if any. The outer `None` means that they contradict each
    /// other.
    #[expect(
        clippy::option_option,
        reason = "no version is one that can be reported"
    )]
    fn version(self) -> Option<Option<Version>> {
        version(self.clock, self.dot, self.past).ok()
    }
}

/// Recent answers, so that equal ones share their siblings: several reads often return the same
/// ones.
struct RecentResponses(Vec<Siblings>);

impl RecentResponses {
    /// Converts the siblings of an answer and reuses an equal recent list. Equal means written with
    /// the same text.
    fn siblings(&mut self, taken: &mut Vec<Sibling>) -> Siblings {
        let Some(first) = taken.first() else {
            return Siblings::NONE;
        };
        let mut hasher = FxHasher::default();
        match first.value.data.content() {
            Content::Text(text) => hasher.write(text),
            Content::Whole(number) => hasher.write_u64(number),
            _ => hasher.write_u64(first.value.tag.unwrap_or(0)),
        }
        hasher.write_usize(taken.len());
        let place = usize::try_from(hasher.finish() >> 32).unwrap_or(0) % self.0.len();
        let recent = &mut self.0[place];
        if **recent != **taken {
            *recent = taken.drain(..).collect();
        }
        recent.clone()
    }
}
