//! Reads histories of Jepsen and related tools: EDN maps, and lines of logs and of `history.txt`.
//!
//! ```text
//! {:process 0, :type :invoke, :f :write, :value 3}        Jepsen, Knossos
//! {:process 0, :type :ok, :f :read, :value [:x 3]}        with jepsen.independent
//! {:process 0, :type :invoke, :f :append, :key "a", :value "x"}      Porcupine
//! INFO  jepsen.util - 0   :invoke :cas    [1 2]           a log
//! INFO [2024-05-12 13:00:04,071] jepsen worker 0 - jepsen.util 0   :invoke :write  9
//! 0   :info   :write  9   :timeout                        history.txt, with an error
//! ```
//!
//! A line of a log ends with a line feed. Without one, the last line may have been cut off.
//!
//! A failed operation certainly took no effect. The reason is usually not recorded, so nothing is
//! concluded from a failed compare-and-set. Only if Maelstrom's error says that the register held
//! another value, the operation counts as refused for that reason. Processes that are named by a
//! keyword, such as `:nemesis`, are not clients. If any operation is not one of a register, the
//! file is a history of another object.

use std::io::BufRead;

use serde_json::Value as Json;

use crate::{bounded, history::Name, outside::Outside};

use super::{
    Content, Fault, Format, Import, ImportError, Known, Note,
    columns::{Column, Parts},
    edn::{self, EdnFault, Read, Reader},
    encoding::not_utf8,
    event::{Event, Function, Kind, Refusal},
    event_line::EventLine,
    events::Events,
    held::Held,
    keys,
    moment::Moment,
    spelling::Key,
};

const REMEDY: &str = "an event is a map such as {:process 0, :type :invoke, :f :read, :value nil}";

/// True when a line of a log holds an event.
pub(super) fn is_event(line: &[u8]) -> bool {
    words(line).is_some()
}

/// Splits a line of a log that holds an event into process, type, function and the rest.
///
/// The process comes first in the line, or after the prefix of a Jepsen logger, which ends in `-`
/// or in the logger's name. So output of nodes and other programs is not mistaken for events.
fn words(line: &[u8]) -> Option<[&[u8]; 4]> {
    let mut rest = line;
    let mut word = || {
        rest = rest.trim_ascii_start();
        let end = rest.iter().position(u8::is_ascii_whitespace);
        let (word, after) = rest.split_at(end.unwrap_or(rest.len()));
        rest = after;
        (word, after)
    };
    let logger = |word: &[u8]| {
        let word = word.strip_suffix(b":").unwrap_or(word);
        word.is_empty() || word == b"-" || word == b"jepsen.util"
    };
    let (mut before, mut process, mut kind) = (&b""[..], word().0, word().0);
    loop {
        let (function, after) = word();
        let known = [&b":invoke"[..], b":ok", b":fail", b":info"].contains(&kind);
        if known {
            let holds = logger(before) && is_process(process) && function.starts_with(b":");
            return holds.then_some([process, kind, function, after]);
        }
        if function.is_empty() {
            return None;
        }
        (before, process, kind) = (process, kind, function);
    }
}

/// True when a word is a number or a keyword.
fn is_process(word: &[u8]) -> bool {
    let digits = || !word.is_empty() && word.iter().all(u8::is_ascii_digit);
    word.starts_with(b":") || digits()
}

/// The events of clients, and information about the rest of the file.
#[derive(Default)]
struct Contents {
    events: Held,
    fault: Option<Fault>,
    /// The number of lines and events that do not come from clients.
    skipped: u64,
    /// Whether a tag marked values as pairs of a key and a value.
    tagged: bool,
    /// Whether the function names are those of a map of strings.
    as_map: bool,
    /// Whether there is a delete.
    deletes: bool,
}

pub(super) fn read(
    reader: impl BufRead,
    format: Format,
    origin: &str,
    known: &Known,
) -> Result<Import, ImportError> {
    let found = match format {
        Format::JepsenLog => read_log(reader)?,
        _ => read_edn(reader)?,
    };
    let mut events = Events::default();
    events.lines_are_in_order = format == Format::JepsenLog;
    let placed = keys::place(
        &found.events,
        found.tagged,
        known.options.keyed,
        &mut events,
    )?;
    let placed_notes = placed.notes();
    // What does not belong to the others comes before the fault that ended reading.
    let fault = placed.fault.or(found.fault);
    drop(found.events);
    if events.is_empty() {
        let nothing = Fault {
            line: 1,
            problem: "expected operations of clients, found none".to_owned(),
            remedy: REMEDY,
        };
        return Err(fault.unwrap_or(nothing).into());
    }
    let empty = found.as_map && !found.deletes && !events.saw_absence();
    let initial = empty.then(|| Json::from(""));
    let initial = known.initial.clone().or(initial);
    let (history, mut notes) = events.finish(origin, initial.as_ref(), known)?;
    notes.extend(placed_notes);
    let events = found.skipped;
    notes.extend((events > 0).then_some(Note::Skipped { events }));
    Ok(Import {
        format,
        content: Content::Registers(history),
        fault,
        notes,
    })
}

/// The name of the first micro-operation of a transaction, such as `[[:r 9 nil] [:append 9 1]]`.
pub(super) fn micro_operation(value: &Json) -> Option<&str> {
    let names = value
        .as_array()?
        .iter()
        .map(|each| match each.as_array()?.as_slice() {
            [Json::String(name), _, _] => Some(name.as_str()),
            _ => None,
        });
    let names: Option<Vec<&str>> = names.collect();
    let known = |name: &&str| ["r", "w", "append"].contains(&name.trim_start_matches(':'));
    names?.into_iter().find(known)
}

fn is_keyword(value: &Json) -> bool {
    value.as_str().is_some_and(|name| name.starts_with(':'))
}

impl From<EdnFault> for Fault {
    fn from(fault: EdnFault) -> Self {
        Self {
            line: fault.line,
            problem: fault.problem,
            remedy: "correct the EDN, or record or copy the file again",
        }
    }
}

impl Contents {
    /// Adds the event with these parts, unless it is none of a client.
    fn take(&mut self, line: u64, parts: Parts) -> Result<(), ImportError> {
        if parts.get(Column::Client).is_some_and(is_keyword) {
            self.skipped += 1;
            return Ok(());
        }
        match event(line, parts) {
            Ok((function, event)) => self.push(function.as_str(), event),
            Err(problem) => {
                self.fault.get_or_insert_with(|| malformed(line, problem));
                Ok(())
            }
        }
    }

    /// Adds an event of a client. After a fault only its function is checked, because a single
    /// operation of another object would make every verdict wrong.
    fn push(&mut self, function: &str, mut event: Event) -> Result<(), ImportError> {
        let name = function.trim_start_matches(':');
        event.function = Function::named(name);
        if event.function.is_none() && !name.is_empty() {
            return Err(ImportError::OtherObject {
                line: event.line,
                function: name.to_owned(),
            });
        }
        if let Some(name) = event.value.as_ref().and_then(micro_operation) {
            return Err(ImportError::OtherObject {
                line: event.line,
                function: name.to_owned(),
            });
        }
        self.as_map |= ["get", "put", "append"].contains(&name);
        self.deletes |= event.function == Some(Function::Delete);
        if self.fault.is_none() {
            self.events.push(&event);
        }
        Ok(())
    }
}

fn read_edn(reader: impl BufRead) -> Result<Contents, ImportError> {
    let mut found = Contents::default();
    let end = edn::each_map(reader, |line, map, foreign| {
        let foreign = foreign.map(not_utf8);
        found.fault = found.fault.take().or(foreign);
        let map = match map {
            Read::Parts(parts) => return found.take(line, parts),
            Read::Form(Json::Object(map)) => map,
            Read::Form(_) => {
                let fault = || malformed(line, "expected a map".to_owned());
                found.fault.get_or_insert_with(fault);
                return Ok(());
            }
        };
        if found.events.is_empty() && map.contains_key(":valid?") && !map.contains_key(":type") {
            return Err(ImportError::NoHistory {
                found: "a map with :valid?, the results of a test of Jepsen".to_owned(),
                remedy: "give the history.edn that lies beside it".to_owned(),
            });
        }
        found.take(line, Parts::of(map))
    })?;
    found.tagged = end.tuples;
    found.fault = found.fault.or(end.fault.map(Fault::from));
    Ok(found)
}

fn malformed(line: u64, problem: String) -> Fault {
    Fault {
        line,
        problem,
        remedy: REMEDY,
    }
}

/// The event of a map, with its function as it was named.
fn event(line: u64, parts: Parts) -> Result<(Name, Event), String> {
    let refusal = parts.get(Column::Error).and_then(Refusal::explained);
    let mut event = EventLine::of(parts, |name| Ok(Key::of(name)))?;
    let name = event.f.take().unwrap_or_default();
    let function = Function::named(name.as_str());
    let event = Event {
        refusal,
        ..event.register(line, function)?
    };
    Ok((name, event))
}

/// The fault of the last line of a log if it has no line feed, and its last word may have been cut
/// off in a way that matters. `value` is what was parsed as its value.
fn cut_off(line: u64, kind: Kind, function: &str, value: Option<&Json>) -> Option<Fault> {
    let known = Function::named(function.trim_start_matches(':'));
    let (what, counts) = match (value, known) {
        (None, None) => (function.to_owned(), true),
        (Some(value), Some(function)) => {
            let read = function == Function::Read;
            let counts = read && kind == Kind::Ok || !read && kind == Kind::Invoke;
            let word = matches!(value, Json::Null | Json::Bool(_));
            (value.to_string(), counts && !word)
        }
        _ => return None,
    };
    counts.then(|| Fault {
        line,
        problem: format!(
            "expected a line feed behind the last line: {} may be the beginning of something longer",
            Outside(what)
        ),
        remedy: "copy the file again, or end it with a line feed if it is whole",
    })
}

/// The date and time with which a logger begins a line, as in `2024-05-12 13:00:04,071`.
fn date(line: &[u8]) -> Option<Moment> {
    const FORM: &[u8] = b"0000-00-00 00:00:00";
    let fits = |text: &&[u8]| {
        let mut pairs = text.iter().zip(FORM);
        pairs.all(|(byte, form)| byte == form || byte.is_ascii_digit() && *form == b'0')
    };
    let beginning = &line[..line.len().min(64)];
    let at = beginning.windows(FORM.len()).position(|text| fits(&text))?;
    let (date, rest) = line[at..].split_at(FORM.len());
    let is_part = |byte: &&u8| byte.is_ascii_digit() || matches!(byte, b',' | b'.');
    let parts = rest.iter().take_while(is_part).count();
    let text = [date, &rest[..parts]].concat();
    let text = String::from_utf8(text).ok()?.replace(',', ".");
    Moment::of(&text.into())
}

fn read_log(mut reader: impl BufRead) -> Result<Contents, ImportError> {
    let mut found = Contents::default();
    let (mut line, mut text) = (0, Vec::new());
    loop {
        line += 1;
        text.clear();
        let read = bounded::read_line(&mut reader, &mut text);
        if read.map_err(|source| ImportError::Io { line, source })? == 0 {
            return Ok(found);
        }
        let is_ended = text.ends_with(b"\n");
        let Some([process, kind, function, rest]) = words(&text) else {
            found.skipped += u64::from(!text.trim_ascii().is_empty());
            continue;
        };
        let utf8 = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let (process, function) = (Json::from(utf8(process)), utf8(function));
        let Some(kind) = Kind::of(&utf8(kind).into()).filter(|_| !is_keyword(&process)) else {
            found.skipped += 1;
            continue;
        };
        // The error follows the value.
        let rest = String::from_utf8_lossy(rest);
        let mut reader = Reader::new(&rest);
        let value = reader.next_form();
        found.tagged |= reader.saw_tuples();
        let error = value.as_ref().ok().and(reader.next_form().ok().flatten());
        let refusal = error.as_ref().and_then(Refusal::explained);
        let open = !is_ended && (reader.may_be_cut_off() || rest.is_empty());
        let (value, fault) = match value {
            Ok(value) => {
                let cut_off = || cut_off(line, kind, &function, value.as_ref());
                let fault = open.then(cut_off).flatten();
                (value, fault)
            }
            Err(fault) => (
                None,
                Some(Fault {
                    line,
                    ..fault.into()
                }),
            ),
        };
        let event = Event {
            line,
            time: date(&text),
            kind,
            client: Key::of(&process).name,
            function: None,
            key: None,
            value,
            swapped: true,
            refusal,
        };
        let is_cut_off = open && fault.is_some();
        let foreign = std::str::from_utf8(&text).is_err();
        let fault = fault.or_else(|| foreign.then(|| not_utf8(line)));
        found.fault = found.fault.or(fault);
        if !is_cut_off {
            found.push(&function, event)?;
        }
    }
}
