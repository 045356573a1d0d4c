//! Reads and writes plain JSON: one invocation or completion on each line, or an array of them, in
//! the order in which they happened.
//!
//! ```text
//! {"type":"invoke","client":"c1","f":"cas","key":"x","expected":1,"value":2}
//! {"type":"ok","client":"c1"}
//! ```
//!
//! or, for stores with siblings,
//!
//! ```text
//! {"type":"invoke","client":"c1","f":"write","key":"x","value":"a","context":{"n1":1}}
//! {"type":"ok","client":"c1","clock":{"n1":2}}
//! {"type":"invoke","client":"c2","f":"read","key":"x"}
//! {"type":"ok","client":"c2","siblings":[{"value":"a","clock":{"n1":2}}],"context":{"n1":2}}
//! ```
//!
//! `docs/history-format.md` describes every field. Unknown fields are ignored, so that a recorder
//! may write more than is judged.

use std::{
    collections::BTreeSet,
    io::{self, BufRead, Write},
};

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::{
    Content, Fault, Format, Import, ImportError, Known, Note, Options,
    columns::{Column, Parts},
    documents::{self, Documents},
    encoding::not_utf8,
    event_line::{EventLine, Object},
    events::Events,
    held::Held,
    jepsen::micro_operation,
    keys,
    siblings::Siblings,
    spelling::Key,
};
use crate::{
    history::{Name, Tombstones},
    numbers::{has_whole_floats, long_integer, make_numbers_exact},
    outside::{self, Outside},
    pieces::{Piece, Pieces},
    registers::history::{Action, History, OpId, Status, Time},
};

/// The version of the plain form.
pub(super) const VERSION: u64 = 1;

const REMEDY: &str = "an event is an object such as {\"type\":\"invoke\",\"client\":\"c1\",\"f\":\"read\",\"key\":\"x\"}";

/// The optional header.
#[derive(Serialize, Deserialize)]
struct HeaderLine {
    sibcheck_events: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    object: Option<Object>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    origin: Option<String>,
    /// The initial value of all registers; null (an absent key) if left out.
    #[serde(default)]
    initial: Json,
    /// Whether reads show tombstones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    tombstones: Option<Tombstones>,
    /// When two numbers count as one value; `exact` if left out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    numbers: Option<Numbers>,
}

/// When two numbers count as one value.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Numbers {
    /// When they are equal: `1.0` is `1`.
    Exact,
    /// When they are equal, and either both or neither are integers.
    Typed,
}

/// Collects events, depending on the object that they belong to.
enum Builder {
    /// The object is not known yet.
    Undecided(Vec<(u64, EventLine)>),
    Register(Box<Events>),
    /// Registers whose events have no field for keys: values may be pairs of a key and a value.
    Pairs(Box<Held>),
    Siblings(Box<Siblings>),
}

impl Builder {
    fn of(object: Object) -> Self {
        match object {
            Object::Register => Self::Pairs(Box::default()),
            Object::Siblings => Self::Siblings(Box::default()),
        }
    }

    fn push(&mut self, line: u64, event: EventLine) -> Result<(), ImportError> {
        let function = event.function(line)?;
        if let Some(name) = event.parts.get(Column::Value).and_then(micro_operation) {
            return Err(ImportError::OtherObject {
                line,
                function: name.to_owned(),
            });
        }
        let register = |event: EventLine| {
            let event = event.register(line, function);
            event.map_err(|problem| malformed(line, problem))
        };
        match self {
            Self::Register(events) => events.push(&register(event)?)?,
            Self::Pairs(events) if events.is_empty() && event.key.is_some() => {
                *self = Self::Register(Box::default());
                self.push(line, event)?;
            }
            Self::Pairs(events) => events.push(&register(event)?),
            Self::Siblings(siblings) => siblings.push(line, function, event)?,
            Self::Undecided(waiting) => {
                let object = event.object();
                waiting.push((line, event));
                object.map_or(Ok(()), |object| self.decide(object))?;
            }
        }
        Ok(())
    }

    fn decide(&mut self, object: Object) -> Result<(), ImportError> {
        let before = std::mem::replace(self, Self::of(object));
        let Self::Undecided(waiting) = before else {
            *self = before;
            return Ok(());
        };
        for (line, event) in waiting {
            self.push(line, event)?;
        }
        Ok(())
    }

    /// Determines the keys of all events, once it can be decided whether values are pairs, and adds
    /// notes on it.
    fn place(
        &mut self,
        options: Options,
        notes: &mut Vec<Note>,
    ) -> Result<Option<Fault>, ImportError> {
        let Self::Pairs(held) = self else {
            return Ok(None);
        };
        let mut events = Box::<Events>::default();
        let placed = keys::place(held, false, options.keyed, &mut events)?;
        *self = Self::Register(events);
        notes.extend(placed.notes());
        Ok(placed.fault)
    }
}

/// Reads events one after the other.
struct Reading {
    origin: String,
    /// The initial value of registers; `None` without a header.
    initial: Option<Json>,
    options: Options,
    numbers: Numbers,
    builder: Builder,
    /// The first fault. Of what comes after it, only the functions are looked at.
    fault: Option<Fault>,
    skipped: u64,
}

impl Reading {
    fn new(origin: &str, known: &Known) -> Self {
        Self {
            origin: origin.to_owned(),
            initial: None,
            options: known.options,
            numbers: Numbers::Exact,
            builder: Builder::Undecided(Vec::new()),
            fault: None,
            skipped: 0,
        }
    }

    fn header(&mut self, header: HeaderLine) -> Result<(), ImportError> {
        self.origin = header.origin.unwrap_or(std::mem::take(&mut self.origin));
        self.initial = Some(header.initial);
        self.options.tombstones = self.options.tombstones.or(header.tombstones);
        self.numbers = header.numbers.unwrap_or(Numbers::Exact);
        header
            .object
            .map_or(Ok(()), |object| self.builder.decide(object))
    }

    /// Takes the next event. A fault in it is kept, and an error prevents any verdict.
    fn event(&mut self, line: u64, event: Read) -> Result<(), ImportError> {
        let (event, rounded) = event;
        let mut event = match event {
            Ok(event) => event,
            Err(fault) => {
                self.fault.get_or_insert(fault);
                return Ok(());
            }
        };
        if event.is_nemesis() {
            self.skipped += 1;
            return Ok(());
        }
        self.fault = self.fault.take().or(rounded);
        if self.fault.is_some() {
            // A single operation of another object makes every verdict wrong, wherever it is.
            return event.function(line).map(|_| ());
        }
        if self.numbers == Numbers::Exact {
            event.parts.make_numbers_exact();
        }
        self.fault = fault_in(self.builder.push(line, event))?;
        Ok(())
    }

    fn finish(mut self, known: &Known) -> Result<Import, ImportError> {
        let exact = self.numbers == Numbers::Exact;
        let fault = self
            .fault
            .or(fault_in(self.builder.decide(Object::Register))?);
        let mut notes = Vec::new();
        // A fault found here comes before the one that ended reading.
        let fault = self.builder.place(self.options, &mut notes)?.or(fault);
        let (content, more) = match self.builder {
            Builder::Siblings(siblings) if !siblings.is_empty() => {
                let (history, notes) = siblings.finish(self.origin, self.options.tombstones)?;
                (Content::Siblings(history), notes)
            }
            Builder::Register(events) if !events.is_empty() => {
                if exact {
                    self.initial.iter_mut().for_each(make_numbers_exact);
                }
                let initial = known.initial.as_ref().or(self.initial.as_ref());
                let (history, notes) = events.finish(&self.origin, initial, known)?;
                (Content::Registers(history), notes)
            }
            _ => {
                let nothing = || malformed(1, "expected events, found none".to_owned());
                return Err(fault.unwrap_or_else(nothing).into());
            }
        };
        notes.extend(more);
        notes.extend(exact.then_some(Note::EqualNumbers));
        let events = self.skipped;
        notes.extend((events > 0).then_some(Note::Skipped { events }));
        Ok(Import {
            format: Format::Plain,
            content,
            fault,
            notes,
        })
    }
}

pub(super) fn read(
    reader: impl BufRead,
    origin: &str,
    known: &Known,
) -> Result<Import, ImportError> {
    let io = |(line, source)| ImportError::Io { line, source };
    let mut documents = Documents::of(reader).map_err(|source| io((1, source)))?;
    let mut reading = Reading::new(origin, known);
    let first = documents.next().map_err(|source| io((1, source)))?;
    match first.map(|(line, text)| (line, text, header(text))) {
        Some((line, _, Some(header))) => {
            reading.header(header.map_err(|problem| malformed(line, problem))?)?;
        }
        Some((line, text, None)) => reading.event(line, parsed(line, text))?,
        None => {}
    }
    if let Documents::Lines { reader, line, .. } = documents {
        let parse = |piece: &Piece| -> Vec<_> {
            let values = piece
                .lines()
                .map(|(line, text)| (line, documents::value(text)));
            let values = values.filter(|(_, text)| !text.is_empty());
            values
                .map(|(line, text)| (line, parsed(line, text)))
                .collect()
        };
        Pieces::after(line, reader).parse(parse, |piece, events| {
            let mut events = events.into_iter();
            events.try_for_each(|(line, event)| reading.event(line, event))?;
            piece.failure.map_or(Ok(()), |failure| Err(io(failure)))
        })?;
        return reading.finish(known);
    }
    loop {
        let line = documents.line();
        match documents.next().map_err(|source| io((line, source)))? {
            Some((line, text)) => reading.event(line, parsed(line, text))?,
            None => return reading.finish(known),
        }
    }
}

/// Reads the rows of a table as events, each with its line.
pub(super) fn read_rows(
    rows: Vec<(u64, Parts)>,
    origin: &str,
    known: &Known,
) -> Result<Import, ImportError> {
    let mut reading = Reading::new(origin, known);
    for (line, row) in rows {
        reading.event(line, (event(line, row), None))?;
    }
    reading.finish(known)
}

/// An event or what is wrong with it, and the fault of an integer in it that was rounded.
type Read = (Result<EventLine, Fault>, Option<Fault>);

/// Parses a line.
fn parsed(line: u64, text: &[u8]) -> Read {
    match serde_json::from_slice(text) {
        Ok(parts) => {
            let rounded = rounded(line, &parts, text);
            (event(line, parts), rounded)
        }
        Err(_) if std::str::from_utf8(text).is_err() => (Err(not_utf8(line)), None),
        Err(error) => {
            let line = line + (error.line() as u64).saturating_sub(1);
            (Err(malformed(line, outside::said(&error))), None)
        }
    }
}

fn event(line: u64, parts: Parts) -> Result<EventLine, Fault> {
    EventLine::of(parts, Key::named).map_err(|problem| malformed(line, problem))
}

/// The fault of parts with an integer that was rounded when `text` was parsed.
pub(super) fn rounded(line: u64, parts: &Parts, text: &[u8]) -> Option<Fault> {
    let (problem, remedy) = parts.may_be_rounded().then(|| long_integer(text))??;
    Some(Fault {
        line,
        problem,
        remedy,
    })
}

/// Separates a fault, after which the earlier events can still be judged, from errors that prevent
/// any verdict.
fn fault_in(pushed: Result<(), ImportError>) -> Result<Option<Fault>, ImportError> {
    match pushed {
        Ok(()) => Ok(None),
        Err(ImportError::Fault(fault)) => Ok(Some(fault)),
        Err(error) => Err(error),
    }
}

/// Parses the header, if the first value is one.
fn header(content: &[u8]) -> Option<Result<HeaderLine, String>> {
    let probe: Json = serde_json::from_slice(content).ok()?;
    let version = probe.get("sibcheck_events")?;
    if version.as_u64() != Some(VERSION) {
        return Some(Err(format!(
            "expected version {VERSION} of the plain form, found {}",
            Outside(version)
        )));
    }
    Some(serde_json::from_value(probe).map_err(|error| outside::said(&error)))
}

/// The refusal of operations that were reported by etcd's robustness tests.
pub(super) fn robustness_report() -> ImportError {
    ImportError::NoHistory {
        found: "a list of operations as etcd's robustness tests report them".to_owned(),
        remedy: "write each as an invocation and a completion, in the order of Call and Return; docs/history-format.md has the fields".to_owned(),
    }
}

pub(super) fn malformed(line: u64, problem: String) -> Fault {
    Fault {
        line,
        problem,
        remedy: REMEDY,
    }
}

/// Writes a history of registers in the plain form, in the order of its times.
///
/// Reading the result gives the same operations in the same real-time order. Of events at the same
/// time, invocations come first, since neither operation then precedes the other. A completion is
/// matched to its invocation only by the client. So if a client invoked an operation while it was
/// waiting for another answer, that operation is written under a different client name. The same
/// history always gives the same bytes.
///
/// # Errors
///
/// When the writer fails, or the history contradicts itself.
pub fn write_registers(history: &History, mut writer: impl Write) -> io::Result<()> {
    history
        .validate()
        .map_err(|fault| io::Error::new(io::ErrorKind::InvalidInput, fault.to_string()))?;
    let header = HeaderLine {
        sibcheck_events: VERSION,
        object: Some(Object::Register),
        origin: Some(history.header.origin.clone()),
        initial: history.value(history.tables.initial).clone(),
        tombstones: None,
        numbers: (history.tables.values.iter().any(has_whole_floats)).then_some(Numbers::Typed),
    };
    serde_json::to_writer(&mut writer, &header)?;
    writer.write_all(b"\n")?;
    let mut names = EventNames::of(history);
    for (_, completes, op) in events(history) {
        let line = if completes {
            let client = names.completed(op);
            client.map(|client| completion(history, op, client))
        } else {
            Some(invocation(history, op, names.invoked(op)))
        };
        if let Some(line) = line {
            serde_json::to_writer(&mut writer, &line)?;
            writer.write_all(b"\n")?;
        }
    }
    writer.flush()
}

/// The time of each invocation (`false`) and completion (`true`), sorted.
fn events(history: &History) -> Vec<(Time, bool, OpId)> {
    let mut events = Vec::with_capacity(2 * history.operations.len());
    for (op, operation) in history.numbered() {
        events.push((operation.invoked, false, op));
        // A failure has to be written even if it has no time.
        let failed = (operation.status == Status::Fail).then_some(operation.invoked);
        let completed = operation.completed.or(failed);
        events.extend(completed.map(|completed| (completed, true, op)));
    }
    events.sort_unstable();
    events
}

/// The client names under which operations are written.
struct EventNames<'h> {
    history: &'h History,
    /// For each client the names that it uses, its own first, each with the last operation invoked
    /// under it.
    of_client: Vec<Vec<(Name, Option<OpId>)>>,
    taken: BTreeSet<Name>,
}

impl<'h> EventNames<'h> {
    fn of(history: &'h History) -> Self {
        Self {
            history,
            of_client: vec![Vec::new(); history.clients.len()],
            taken: history.clients.iter().cloned().collect(),
        }
    }

    /// The name for an operation that is invoked now: one that is not waiting for an answer.
    fn invoked(&mut self, op: OpId) -> Name {
        let operations = &self.history.operations;
        let client = operations[op.at()].client;
        let waits = |op: OpId| operations[op.at()].status != Status::Info;
        let names = &mut self.of_client[client as usize];
        if let Some((name, last)) = names.iter_mut().find(|(_, last)| !last.is_some_and(waits)) {
            *last = Some(op);
            return name.clone();
        }
        let own = self.history.client_name(client).clone();
        let name = if names.is_empty() {
            own
        } else {
            let numbered = (names.len() + 1..).map(|n| Name::from(format!("{}~{n}", own.as_str())));
            let mut free = numbered.filter(|name| !self.taken.contains(name));
            free.next().unwrap_or(own)
        };
        self.taken.insert(name.clone());
        names.push((name.clone(), Some(op)));
        name
    }

    /// The name of an operation that completes now; `None` if its name has been used for another
    /// operation since.
    fn completed(&mut self, op: OpId) -> Option<Name> {
        let client = self.history.operations[op.at()].client;
        let mut names = self.of_client[client as usize].iter_mut();
        let (name, last) = names.find(|(_, last)| *last == Some(op))?;
        *last = None;
        Some(name.clone())
    }
}

/// A line in the form in which it is written.
#[derive(Default, Serialize)]
struct Written<'h> {
    r#type: &'static str,
    client: Name,
    #[serde(skip_serializing_if = "Option::is_none")]
    f: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<&'h str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    expected: Option<&'h Json>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<&'h Json>,
    #[serde(skip_serializing_if = "Option::is_none")]
    swapped: Option<bool>,
}

fn invocation(history: &History, op: OpId, client: Name) -> Written<'_> {
    let operation = &history.operations[op.at()];
    let value = |id| Some(history.value(id));
    let (f, expected, value) = match operation.action {
        Action::Read(_) => ("read", None, None),
        Action::Write(written) => ("write", None, value(written)),
        Action::CompareAndSet { expected, new, .. } => ("cas", value(expected), value(new)),
        Action::Append(added) => ("append", None, value(added)),
    };
    Written {
        r#type: "invoke",
        client,
        f: Some(f),
        key: Some(history.key_name(operation.key).as_str()),
        expected,
        value,
        swapped: None,
    }
}

fn completion(history: &History, op: OpId, client: Name) -> Written<'_> {
    let operation = &history.operations[op.at()];
    let ok = operation.status == Status::Ok;
    let (value, swapped) = match operation.action {
        Action::Read(Some(returned)) if ok => (Some(history.value(returned)), None),
        Action::CompareAndSet { swapped: false, .. } if ok => (None, Some(false)),
        _ => (None, None),
    };
    Written {
        r#type: match operation.status {
            Status::Ok => "ok",
            Status::Fail => "fail",
            Status::Info => "info",
        },
        client,
        value,
        swapped,
        ..Written::default()
    }
}
