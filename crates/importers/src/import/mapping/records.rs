//! Turns records of whole operations, each with its start and its end, into events. They are JSON objects or the rows of a
//! table.
//!
//! ```text
//! {"client": "a", "op": "put", "key": "x", "value": 1, "start": 0.1, "end": 0.2}
//! {"client": "b", "op": "get", "key": "x", "value": 1, "start": 0.3, "end": 0.4}
//! ```
//!
//! Names may be spelled in many ways ([`super::columns`]).
//!
//! If every read has a status word such as `OK` in `result`, the word is the read's status. It is the value only if the
//! read has no `value` and some write wrote that word. Porcupine's `Output` with an `Error`, `"Ok":false` or
//! `"Unknown":true` has an unknown outcome.

use std::collections::BTreeSet;

use sibcheck_checkers::{
    ending::{Ending, Rejection},
    history::Status,
    raw_json::Raw,
};

use super::{
    columns::Column,
    event::{EventKind, Function, RecordedEvent, Text, has_steps, request_value},
    fields::Fields,
    moment::Moment,
    outcome::{self, CompletionSource, is_false, is_not_found},
    spelling::Key,
};
use crate::import::{
    ImportError, LineError, Remark,
    pairing::{Operations, RecordedOperation},
};
use sibcheck_base::{outside::Outside, sorting::Gather as _};

pub(crate) const REMEDY: &str = "record for each operation its client, what it did, its key and value, and the times of its start and its end; separate events have a type such as invoke or ok";

/// True for the fields of an object that records a whole operation.
pub(crate) fn is_record(fields: &Fields) -> bool {
    let has = |column| fields.columns().has(column);
    // The input of Porcupine's operations names the function.
    let input = fields.get(Column::Value).is_some_and(Raw::is_object);
    // A number names a function once the user says which.
    let is_function = |name| matches!(Column::named(name), Some((Column::Function, _)));
    let is_numbered = || !has(Column::Type) && fields.others().any(|(name, _)| is_function(name));
    (has(Column::Function) || is_numbered() || input || has_steps(fields))
        && (has(Column::Start) || has(Column::End))
        && !is_event(fields)
}

/// Whether the fields are of an event: their type says that it is an invocation or a completion.
pub(crate) fn is_event(fields: &Fields) -> bool {
    let status = fields.get(Column::Type).filter(|status| status.is_string());
    status.is_some_and(|status| EventKind::unless_record(status, fields).is_some())
        && !is_typed_record(fields)
}

/// How the operation of a record has ended, if its type says so.
pub(crate) fn kind(fields: &Fields) -> Option<EventKind> {
    let status = fields
        .get(Column::Type)
        .filter(|status| status.is_string())?;
    EventKind::of(status).filter(|kind| *kind != EventKind::Invoke)
}

/// Whether the first object of a file has the type of a completion, but also the start and the end of its operation.
pub(crate) fn is_typed_record(fields: &Fields) -> bool {
    kind(fields).is_some()
        && fields.get(Column::Start).and_then(Moment::of).is_some()
        && fields.columns().has(Column::End)
}

/// Takes the type for the function in records of whole operations that call it so.
pub(crate) fn settle_function(fields: &mut Fields) {
    let function = fields.get(Column::Type).and_then(Raw::as_str);
    if fields.columns().has(Column::Start)
        && !fields.columns().has(Column::Function)
        && function.and_then(|name| Function::named(&name)).is_some()
        && let Some(function) = fields.take(Column::Type)
    {
        fields.add("f", Raw(&function));
    }
}

/// Whether the input of one of Porcupine's operations has a type of etcd's requests, and neither a function nor a value.
pub(crate) fn is_request_of_etcd(input: Raw<'_>) -> bool {
    let types = [
        "range",
        "txn",
        "leaseGrant",
        "leaseRevoke",
        "defragment",
        "compact",
    ];
    input
        .field("Type")
        .is_some_and(|own| types.contains(&&*own.as_name()))
        && !Fields::of(input)
            .columns()
            .iter()
            .any(|column| matches!(column, Column::Function | Column::Value))
}

/// The invocation of a record, and its completion unless it has no end.
pub(crate) fn events(
    line: u64,
    fields: &mut Fields,
) -> Result<impl Iterator<Item = RecordedEvent> + use<>, ImportError> {
    let line_error = |problem: String| LineError {
        line,
        problem,
        remedy: REMEDY,
    };
    settle_function(fields);
    if fields.get(Column::Value).is_some_and(is_request_of_etcd)
        && !fields.columns().has(Column::Function)
    {
        return Err(ImportError::NoHistory { found: "a list of operations as etcd's robustness tests report them".to_owned(),
 remedy: "turn each into an invocation and a completion with --map; docs/guide/histories.md has examples".to_owned() });
    }
    unpack(fields);
    settle_function(fields);
    let client = fields
        .given(Column::Client)
        .map(|client| Key::of(client, true).name);
    let mut invocation =
        RecordedEvent::common(line, EventKind::Invoke, client.unwrap_or_default(), fields)?;
    let missing = || {
        line_error("expected what the operation did, such as read or write (--field function=PATH names its field; if functions are numbers, add options such as --function get=0)".to_owned())
    };
    let function = invocation.function.ok_or_else(missing)?;
    let (start, end) = span(fields).map_err(line_error)?;
    let mut completion = invocation.clone();
    // The context of a write is the one that it has sent.
    if function != Function::Read
        && let Some(context) = fields.take(Column::Context)
    {
        completion = RecordedEvent::common(line, EventKind::Ok, completion.client, fields)?;
        fields.add("context", Raw(&context));
    }
    if kind(fields).is_none() {
        fields.ignore(Column::Type);
    }
    let output = fields.get(Column::Output);
    completion.time = end;
    completion.kind = EventKind::Ok;
    let mut ending = ending(fields, end).map_err(line_error)?;
    if ending == Ending::Succeeded
        && function == Function::CompareAndSet
        && output == Some(Raw("false"))
    {
        ending = Ending::Rejected(Rejection::NotSwapped);
    }
    let writes = function.returns_nothing()
        || function == Function::CompareAndSet
        || function == Function::Txn && !output.is_some_and(Raw::is_array);
    let is_missing = function == Function::Read && outcome::found_nothing(ending, fields);
    let result = output.filter(|output| {
        !output.is_null() && !is_missing && ending != Ending::Rejected(Rejection::NotSwapped)
    });
    invocation.marks.result = result.and_then(|word| {
        is_not_found(word)
            .then_some(EventKind::Fail)
            .or_else(|| EventKind::of(word))
    });
    if ending == Ending::Succeeded && writes && !fields.columns().has(Column::Status) {
        ending = output
            .and_then(|output| returned(function, output))
            .unwrap_or(ending);
    }
    completion.marks.ending = ending;
    completion.marks.is_missing = is_missing;
    let is_ignored = writes
        && result.is_some_and(|result| {
            outcome::is_ignored(result, fields, function == Function::Delete)
        });
    let value = request_value(fields, Some(function));
    let output = output.map(|output| output.0.into());
    if is_ignored {
        fields.ignore(Column::Output);
    }
    if ending == Ending::Succeeded {
        fields.ignore(Column::Exception);
    }
    (invocation.value, completion.value) = match function {
        _ if is_missing => (None, Some(Raw::NULL.0.into())),
        // `settle_results` chooses between the two.
        Function::Read if invocation.marks.result.is_some() => {
            (value.filter(|value| value != "null"), output)
        }
        Function::Txn if writes => (value.clone(), value),
        Function::Read | Function::Dequeue => (None, output.or(value).or(Some(Raw::NULL.0.into()))),
        Function::Generate | Function::Drain => (None, output.or(value)),
        _ if writes && !function.returns_nothing() => (value, None),
        _ => (value, output),
    };
    invocation.time = Some(start);
    Ok([invocation].into_iter().chain(end.map(|_| completion)))
}

/// How the operation of a record has ended, unless its status is not understood.
pub(crate) fn ending(fields: &Fields, end: Option<Moment>) -> Result<Ending, String> {
    let is_flag = |status: Raw<'_>| {
        (is_false(status) || status.0 == "1") && outcome::has_flag_as_status(fields)
    };
    match end.and(fields.get(Column::Status)) {
        Some(status)
            if EventKind::of(status).is_none_or(|kind| kind == EventKind::Invoke)
                && outcome::specific(status).is_none()
                && !is_flag(status) =>
        {
            Err(format!(
                "expected a status of ok, fail or info, or one that --outcome declares, found {}; if the field {} is not a status, give it another role with --field",
                Outside(status.to_json()),
                fields.spelling(Column::Status).unwrap_or_default()
            ))
        }
        _ => Ok(outcome::ending(
            kind(fields).unwrap_or(EventKind::Ok),
            fields,
            CompletionSource::Record,
        )),
    }
}

/// A remark if there are records of reads, and all have found nothing. Their values may be in a field with another name.
pub(crate) fn no_read_values(operations: &Operations) -> Option<Remark> {
    let reads = operations
        .list
        .iter()
        .filter(|each| each.function == Function::Read);
    let mut values = reads.filter_map(RecordedOperation::response).peekable();
    (operations.are_records && values.peek().is_some() && values.all(Raw::is_null)).then(|| {
        let text =
            "no read has found a value; if the values are in another field, give --field output=PATH";
        Remark::new("no_read_values", "assumed", text.to_owned())
    })
}

/// Decides whether the results of a register's records are values or say how operations ended. They are the latter if each
/// read has such a word, and either a value beside it or one that nobody wrote. A word for a failure is one in any file.
/// Returns whether they are the latter.
pub(crate) fn settle_results(operations: &mut Operations) -> bool {
    if !operations.are_records {
        return false;
    }
    let (reads, writes): (Vec<_>, Vec<_>) = operations
        .list
        .iter()
        .partition(|each| each.function == Function::Read);
    let mut unwritten: BTreeSet<Text> = reads
        .iter()
        .filter(|read| read.marks.result.is_some())
        .filter_map(|read| read.response.clone())
        .gather();
    let words = unwritten.len();
    for value in writes
        .iter()
        .filter_map(|write| write.request())
        .flat_map(|value| value.items().chain([value]))
    {
        unwritten.remove(value.0);
    }
    let has_own_value =
        |read: &&RecordedOperation| read.request.is_some() && read.request != read.response;
    let are_statuses = words > 0
        && reads.iter().all(|read| {
            read.status != Status::Ok
                || read.marks.result.is_some()
                || read.response() == Some(Raw::NULL)
        })
        && (reads.iter().any(has_own_value)
            || unwritten.len() == words
                && reads
                    .iter()
                    .all(|read| read.response() != Some(Raw("false"))));
    for operation in &mut operations.list {
        let value = operation
            .request
            .take_if(|_| operation.function == Function::Read);
        let word = operation.response().filter(|word| {
            unwritten.contains(word.0) && word.0.contains(char::is_alphabetic) && word.is_string()
        });
        let is_missing = operation.response().is_some_and(is_not_found);
        (operation.status, operation.response) = match operation.marks.result {
            Some(kind)
                if operation.status == Status::Ok
                    && (are_statuses || word.is_some() && kind != EventKind::Ok) =>
            {
                match kind {
                    _ if is_missing => (Status::Ok, Some(Raw::NULL.0.into())),
                    EventKind::Ok if operation.function == Function::Read => {
                        (Status::Ok, value.or(Some(Raw::NULL.0.into())))
                    }
                    EventKind::Ok => (Status::Ok, None),
                    EventKind::Fail => (Status::Fail, None),
                    EventKind::Info | EventKind::Invoke => (Status::Info, None),
                }
            }
            _ => continue,
        };
    }
    are_statuses
}

/// Takes the fields of an operation out of an object for its input, and the value out of one for its output, as Porcupine
/// has them.
fn unpack(fields: &mut Fields) {
    if fields.get(Column::Output).is_some_and(Raw::is_object) {
        unpack_output(fields);
    }
    // Otherwise an object is a value like others.
    let is_nested = !fields.columns().has(Column::Function)
        && fields.get(Column::Value).is_some_and(Raw::is_object);
    if let Some(input) = is_nested.then(|| fields.take(Column::Value)).flatten() {
        for (name, value) in Raw(&input).fields() {
            fields.add(&name, value);
        }
    }
}

/// Replaces an output by the value, the status and the error in it, unless it is a value itself.
fn unpack_output(fields: &mut Fields) {
    let Some(output) = fields.take(Column::Output) else {
        return;
    };
    let (inner, mut is_wrapper) = (
        Fields::of(Raw(&output)),
        Raw(&output).fields().next().is_none(),
    );
    let mut answer = inner.get(Column::Value).or(inner.get(Column::Output));
    let function = fields
        .get(Column::Function)
        .and_then(|name| Function::named(&name.as_name()));
    let may_be_value = answer.is_none()
        && function.is_some_and(|(function, _)| {
            !function.returns_nothing() && function != Function::CompareAndSet
        });
    let mut others = Vec::new();
    for (name, value) in Raw(&output).fields().filter(|_| !may_be_value) {
        match (&*name.to_lowercase(), value.0) {
            ("error" | "err", _) => _ = fields.add(&name, value),
            ("found" | "exists", "false") => answer = Some(Raw::NULL),
            ("unknown" | "timeout", "true") => _ = fields.add("status", Raw("\"info\"")),
            ("found" | "exists" | "ok" | "success" | "succeeded", "true")
            | ("unknown" | "timeout", "false") => {}
            ("ok" | "success" | "succeeded" | "status" | "swapped", _) => {
                _ = fields.add(&name, value);
            }
            _ => {
                others.extend(
                    (!matches!(
                        Column::named(&name),
                        Some((Column::Value | Column::Output, _))
                    ))
                    .then_some((name, value)),
                );
                continue;
            }
        }
        is_wrapper = true;
    }
    if answer.is_some() || is_wrapper {
        for (name, value) in others {
            fields.add_as(&name, None, value);
        }
    }
    answer
        .or((!is_wrapper).then_some(Raw(&output)))
        .map(|answer| fields.add("output", answer));
}

/// How a write ended that returned this, and of which nothing else tells it. A number may also be a version.
fn returned(function: Function, output: Raw<'_>) -> Option<Ending> {
    match output.0 {
        "409" | "412" if function == Function::CompareAndSet => Some(Ending::Unknown),
        "false" => Some(Ending::Unknown),
        _ if output.is_string() => {
            outcome::result_ending(output).or(EventKind::of(output).map(Ending::from))
        }
        _ => outcome::result_ending(output),
    }
}

/// The times of an operation's start and end, or what is wrong with them. Without an end its outcome is unknown.
pub(crate) fn span(fields: &Fields) -> Result<(Moment, Option<Moment>), String> {
    let missing = "expected the times of the operation's start and end; one time does not tell what it overlapped";
    let time = |value: Raw<'_>| {
        let problem =
            "expected a time as a number or a date such as 2024-05-01T12:00:00+02:00, found";
        Moment::of(value).ok_or_else(|| format!("{problem} {}", Outside(value.to_json())))
    };
    let start = time(fields.get(Column::Start).ok_or(missing)?)?;
    let end = fields.given(Column::End).map(time).transpose()?;
    if end.is_some_and(|end| end < start) {
        return Err("this operation ends before it starts".to_owned());
    }
    Ok((start, end))
}
