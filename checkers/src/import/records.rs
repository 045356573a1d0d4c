//! Reads records of whole operations, each with its start and its end: JSON objects, one on each line or in an array,
//! and the rows of a table.
//!
//! ```text
//! {"client": "a", "op": "put", "key": "x", "value": 1, "start": 0.1, "end": 0.2}
//! {"client": "b", "op": "get", "key": "x", "value": 1, "start": 0.3, "end": 0.4}
//! ```
//!
//! Names may be spelled in many ways ([`super::columns`]). Tables may also have a row for each event, as the plain form
//! has a line; these are handed to its reader.

use std::{collections::BTreeMap, io::BufRead};

use serde_json::Value as Json;

use super::{
    Content, Fault, Format, Import, ImportError, Known, Note,
    columns::{Column, Parts},
    documents::Documents,
    event::{Event, Function, Kind},
    events::Events,
    moment::Moment,
    plain,
    spelling::Key,
    table::Table,
};
use crate::{
    bounded,
    history::{Name, TimeNs as Time},
    outside::{Outside, said},
};

const REMEDY: &str = "record for each operation its client, what it did, its key and value, and the times of its start and its end";

/// True for the parts of an object that records a whole operation.
pub(super) fn is_record(parts: &Parts) -> bool {
    let has = |column| parts.get(column).is_some();
    // The input of Porcupine's operations names the function.
    let input = parts.get(Column::Value).is_some_and(Json::is_object);
    (has(Column::Function) || input) && (has(Column::Start) || has(Column::End))
}

/// Reads a table, or objects in JSON.
pub(super) fn read(
    mut reader: impl BufRead,
    origin: &str,
    known: &Known,
) -> Result<Import, ImportError> {
    let io = |line| move |source| ImportError::Io { line, source };
    let beginning = reader.fill_buf().map_err(io(1))?;
    let is_json = beginning.trim_ascii_start().starts_with(b"{")
        || beginning.trim_ascii_start().starts_with(b"[");
    let table = if is_json {
        None
    } else {
        Table::find(beginning)
    };
    let (mut objects, mut fault) = (Vec::new(), None);
    if let Some(table) = table {
        let mut text = Vec::new();
        bounded::read_whole(&mut reader, &mut text).map_err(io(1))?;
        objects = table.rows(&text)?;
        if objects.first().is_some_and(|(_, row)| is_event(row)) {
            return plain::read_rows(objects, origin, known);
        }
    } else {
        let mut documents = Documents::of(reader).map_err(io(1))?;
        loop {
            let line = documents.line();
            let Some((line, content)) = documents.next().map_err(io(line))? else {
                break;
            };
            let parts = serde_json::from_slice(content);
            let parts = parts.map_err(|error| plain::malformed(line, said(&error)));
            let rounded = parts.as_ref().ok();
            let rounded = rounded.and_then(|parts| plain::rounded(line, parts, content));
            match rounded.map_or(parts, Err) {
                Ok(parts) => objects.push((line, parts)),
                Err(found) => {
                    fault = Some(found);
                    break;
                }
            }
        }
    }
    let mut records = Vec::with_capacity(objects.len());
    for (line, object) in objects {
        match Record::of(line, object)? {
            Ok(record) => records.push(record),
            Err(found) => {
                fault = Some(found);
                break;
            }
        }
    }
    judged(records, fault, origin, known)
}

/// Whether the parts are of an event: their type says that it is an invocation or a completion.
pub(super) fn is_event(parts: &Parts) -> bool {
    let said = parts.get(Column::Type).filter(|said| said.is_string());
    said.and_then(Kind::of).is_some()
}

/// An operation with its times.
struct Record {
    line: u64,
    client: Option<Name>,
    function: Function,
    key: Option<Key>,
    /// What it asks: the written value, or the pair of a compare-and-set.
    asked: Option<Json>,
    found: Option<Json>,
    start: Moment,
    end: Option<Moment>,
    kind: Kind,
    /// False for a compare-and-set that says itself that it was refused.
    swapped: bool,
}

/// How an operation ended, by its status and by whether it has an error.
fn completion(status: Option<Json>, failed: bool) -> Result<Kind, String> {
    let Some(status) = status else {
        // An error alone does not say that nothing happened.
        return Ok(if failed { Kind::Info } else { Kind::Ok });
    };
    let kind = Kind::of(&status).filter(|kind| *kind != Kind::Invoke);
    kind.ok_or_else(|| {
        format!(
            "expected a status of ok, fail or info, found {}",
            Outside(status)
        )
    })
}

impl Record {
    /// The outer error is one that prevents any verdict.
    fn of(line: u64, mut parts: Parts) -> Result<Result<Self, Fault>, ImportError> {
        let fault = |problem: String| {
            Ok(Err(Fault {
                line,
                problem,
                remedy: REMEDY,
            }))
        };
        parts.make_numbers_exact();
        let is_nested = parts.unpack();
        let name = parts.take(Column::Function);
        let Some(function) = name
            .as_ref()
            .and_then(Json::as_str)
            .and_then(Function::named)
        else {
            return match name {
                _ if is_nested => Err(plain::robustness_report()),
                Some(Json::String(function)) => Err(ImportError::OtherObject { line, function }),
                _ => fault("expected what the operation did, such as read or write".to_owned()),
            };
        };
        let (start, end) = match span(&mut parts) {
            Ok(span) => span,
            Err(problem) => return fault(problem),
        };
        let failed = parts.take(Column::Error).is_some_and(says_something);
        let status = parts.take(Column::Status);
        let says_how = status.is_some() || failed;
        let mut kind = match end.map_or(Ok(Kind::Info), |_| completion(status, failed)) {
            Ok(kind) => kind,
            Err(problem) => return fault(problem),
        };
        let output = parts.take(Column::Output);
        let refused = function == Function::CompareAndSet && output == Some(false.into());
        if function != Function::Read && kind == Kind::Ok && !says_how && !refused {
            kind = returned(function, output.as_ref());
        }
        let asked = parts.asked(Some(function));
        let (asked, found) = match function {
            Function::Read => (None, output.or(asked)),
            _ => (asked, None),
        };
        Ok(Ok(Self {
            line,
            client: parts
                .take(Column::Client)
                .filter(|client| !client.is_null())
                .map(|client| Key::of(&client).name),
            function,
            key: parts.take(Column::Key).map(|key| Key::of(&key)),
            asked,
            found: found
                .or_else(|| (function == Function::Read && kind == Kind::Ok).then_some(Json::Null)),
            start,
            end,
            kind,
            swapped: !refused,
        }))
    }

    fn event(&self, kind: Kind, client: &Name) -> Event {
        let invokes = kind == Kind::Invoke;
        let value = if invokes { &self.asked } else { &self.found };
        Event {
            line: self.line,
            time: None,
            kind,
            client: client.clone(),
            function: invokes.then_some(self.function),
            key: self.key.clone().filter(|_| invokes),
            value: value.clone(),
            swapped: invokes || self.swapped,
            refusal: None,
        }
    }
}

/// How a write ended that returned this, and of which nothing else tells it. A number may also be a version.
fn returned(function: Function, output: Option<&Json>) -> Kind {
    match output {
        Some(Json::String(_) | Json::Bool(_)) => match output.and_then(Kind::of) {
            Some(Kind::Invoke) | None => Kind::Ok,
            Some(ended) => ended,
        },
        Some(Json::Number(code))
            if function == Function::CompareAndSet && matches!(code.as_u64(), Some(409 | 412)) =>
        {
            Kind::Info
        }
        _ => Kind::Ok,
    }
}

/// Whether an error is one: some recorders always have the field.
fn says_something(error: Json) -> bool {
    let none = [
        "", "0", "false", "null", "nil", "<nil>", "none", "ok", "no error",
    ];
    let said = match error {
        Json::String(said) => said.trim().to_lowercase(),
        other => other.to_string(),
    };
    !none.contains(&&*said)
}

/// Takes the times of an operation's start and end out of its parts, or says what is wrong with them. Without an end
/// its outcome is unknown.
fn span(parts: &mut Parts) -> Result<(Moment, Option<Moment>), String> {
    let (start, end) = (parts.take(Column::Start), parts.take(Column::End));
    let missing = "expected the times of the operation's start and end; one time does not tell what it overlapped";
    let start = start.ok_or(missing)?;
    let time = |value: &Json| {
        let problem = "expected a time as a number or a date in UTC, found";
        Moment::of(value).ok_or_else(|| format!("{problem} {}", Outside(value)))
    };
    let end = end.filter(|end| !end.is_null());
    let (start, end) = (time(&start)?, end.as_ref().map(time).transpose()?);
    if end.is_some_and(|end| end < start) {
        return Err("this operation ends before it starts".to_owned());
    }
    Ok((start, end))
}

fn judged(
    mut records: Vec<Record>,
    fault: Option<Fault>,
    origin: &str,
    known: &Known,
) -> Result<Import, ImportError> {
    if records.is_empty() {
        let nothing = || plain::malformed(1, "expected operations, found none".to_owned());
        return Err(fault.unwrap_or_else(nothing).into());
    }
    if records.iter().all(|record| record.end.is_none()) {
        return Err(ImportError::Fault(Fault {
            line: records[0].line,
            problem: "expected the times at which operations ended, found none in the whole file"
                .to_owned(),
            remedy: REMEDY,
        }));
    }
    records.sort_by_key(|record| record.start);
    let mut lanes = Lanes::default();
    // At equal times answers come first, so that a client's next request follows its last answer. The times stay
    // equal, so the order of different clients stays open.
    let mut events = Vec::with_capacity(2 * records.len());
    for record in &records {
        let client = lanes.client(record);
        events.push((record.start, true, record.event(Kind::Invoke, &client)));
        if let Some(end) = record.end.filter(|_| record.kind != Kind::Info) {
            events.push((end, record.start == end, record.event(record.kind, &client)));
        }
    }
    events.sort_by_key(|(time, invokes, _)| (*time, *invokes));
    let mut builder = Events::default();
    let (mut now, mut last): (Time, _) = (0, None);
    for (time, _, event) in &events {
        now += Time::from(last.replace(*time) != Some(*time));
        builder.push_at(event, now)?;
    }
    let (history, mut notes) = builder.finish(origin, known.initial.as_ref(), known)?;
    notes.push(Note::EqualNumbers);
    Ok(Import {
        format: Format::Records,
        content: Content::Registers(history),
        fault,
        notes,
    })
}

/// Gives operations that overlap different clients: a client that is named twice at one time is several.
#[derive(Default)]
struct Lanes {
    /// For each named client the times until which its lanes are busy; `None` for ever.
    busy: BTreeMap<Name, Vec<Option<Moment>>>,
}

impl Lanes {
    fn client(&mut self, record: &Record) -> Name {
        let name = record.client.clone().unwrap_or_else(|| "client".into());
        let lanes = self.busy.entry(name.clone()).or_default();
        let end = record.end.filter(|_| record.kind != Kind::Info);
        let free = lanes
            .iter()
            .position(|busy| busy.is_some_and(|busy| busy <= record.start));
        let lane = free.unwrap_or(lanes.len());
        if free.is_none() {
            lanes.push(end);
        }
        lanes[lane] = end;
        match (lane, &record.client) {
            (0, Some(_)) => name,
            (lane, _) => format!("{name}~{}", lane + 1).into(),
        }
    }
}
