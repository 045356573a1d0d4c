//! The header and the writer of plain JSON: one invocation or completion on each line, or an array of them, in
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
//! `docs/reference/foreign-formats.md` describes every field.

use std::{
    collections::BTreeSet,
    io::{self, Write},
};

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use sibcheck_checkers::{
    history::{Name, Tombstones},
    numbers::has_whole_floats,
    registers::history::{Action, OpId, RegisterHistory, Status, Time},
};

use sibcheck_base::{
    outside::{self, Outside},
    sorting::Gather as _,
};

/// The version of the plain form.
pub(crate) const VERSION: u64 = 1;

/// The optional header.
#[derive(Serialize, Deserialize)]
pub(crate) struct HeaderLine {
    sibcheck_events: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) object: Option<Object>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) origin: Option<String>,
    /// The initial value of all registers; null (an absent key) if left out.
    #[serde(default)]
    pub(crate) initial: Json,
    /// Whether reads show tombstones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) tombstones: Option<Tombstones>,
    /// When two numbers count as one value; `exact` if left out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) numbers: Option<Numbers>,
}

/// When two numbers count as one value.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Numbers {
    /// When they are equal: `1.0` is `1`.
    Exact,
    /// When they are equal, and either both or neither are integers.
    Typed,
}

/// The objects that a header can name.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Object {
    Register,
    Siblings,
}

/// Parses the header, if an object is one.
pub(crate) fn header(object: &str) -> Option<Result<HeaderLine, String>> {
    let probe: Json = serde_json::from_str(object).ok()?;
    let version = probe.get("sibcheck_events")?;
    if version.as_u64() != Some(VERSION) {
        return Some(Err(format!(
            "expected version {VERSION} of the plain form, found {}",
            Outside(version)
        )));
    }
    Some(serde_json::from_value(probe).map_err(|error| outside::json_error_message(&error)))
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
pub fn write_registers(history: &RegisterHistory, mut writer: impl Write) -> io::Result<()> {
    history
        .validate()
        .map_err(|error| io::Error::new(io::ErrorKind::InvalidInput, error.to_string()))?;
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
    let mut names = ClientAliases::of(history);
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
fn events(history: &RegisterHistory) -> Vec<(Time, bool, OpId)> {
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
struct ClientAliases<'h> {
    history: &'h RegisterHistory,
    /// For each client the names that it uses, its own first, each with the last operation invoked
    /// under it.
    of_client: Vec<Vec<(Name, Option<OpId>)>>,
    taken: BTreeSet<Name>,
}

impl<'h> ClientAliases<'h> {
    fn of(history: &'h RegisterHistory) -> Self {
        Self {
            history,
            of_client: vec![Vec::new(); history.clients.len()],
            taken: history.clients.iter().cloned().gather(),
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
struct OutputLine<'h> {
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

fn invocation(history: &RegisterHistory, op: OpId, client: Name) -> OutputLine<'_> {
    let operation = &history.operations[op.at()];
    let value = |id| Some(history.value(id));
    let (f, expected, value) = match operation.action {
        Action::Read(_) => ("read", None, None),
        Action::Write(written) => ("write", None, value(written)),
        Action::CompareAndSet { expected, new, .. } => ("cas", value(expected), value(new)),
        Action::Append(added) => ("append", None, value(added)),
    };
    OutputLine {
        r#type: "invoke",
        client,
        f: Some(f),
        key: Some(history.key_name(operation.key).as_str()),
        expected,
        value,
        swapped: None,
    }
}

fn completion(history: &RegisterHistory, op: OpId, client: Name) -> OutputLine<'_> {
    let operation = &history.operations[op.at()];
    let ok = operation.status == Status::Ok;
    let (value, swapped) = match operation.action {
        Action::Read(Some(returned)) if ok => (Some(history.value(returned)), None),
        Action::CompareAndSet { swapped: false, .. } if ok => (None, Some(false)),
        _ => (None, None),
    };
    OutputLine {
        r#type: match operation.status {
            Status::Ok => "ok",
            Status::Fail => "fail",
            Status::Info => "info",
        },
        client,
        value,
        swapped,
        ..OutputLine::default()
    }
}
