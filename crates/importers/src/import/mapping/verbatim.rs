//! Reads operations of any kind for a model. The value of each event is the object of all its fields.

use std::{borrow::Cow, collections::BTreeSet};

use sibcheck_base::sorting::Gather as _;
use sibcheck_checkers::{
    ending::{Ending, Rejection},
    history::{Clock, Header, Operation, Status},
    interned::NameTable,
    raw_json::{Raw, push_string},
    sequential::{Exchange, SequentialHistory},
};

use super::{
    columns::Column,
    event::{EventKind, Function, Marks, RecordedEvent, Text, malformed},
    fields::Fields,
    moment::Moment,
    outcome::{self, CompletionSource, is_error},
    outcome_rules::DECLARED_SUCCESS,
    records,
    spelling::Key,
};
use crate::import::{
    LineError,
    pairing::{self, BadEvent, Operations},
};

/// Whether an imported operation is a read.
fn is_read(exchange: &Exchange) -> bool {
    let function = Raw(&exchange.request).field("f");
    function.is_some_and(|name| Function::is_read(&name.as_name()))
}

/// A JSON object with the given fields, and then the other ones of two objects.
fn merged(first: &[(&str, Option<Raw<'_>>)], inner: Option<Raw<'_>>, outer: Raw<'_>) -> String {
    let first = first
        .iter()
        .filter_map(|(name, value)| Some((Cow::from(*name), (*value)?)));
    let inner = || inner.into_iter().flat_map(Raw::fields);
    let shadowed: BTreeSet<_> = inner().map(|(name, _)| name).gather();
    let others = inner().chain(outer.fields().filter(|(name, _)| !shadowed.contains(name)));
    let mut text = String::with_capacity(outer.0.len());
    text.push('{');
    for (name, value) in first
        .clone()
        .chain(others.filter(|(name, _)| first.clone().all(|(given, _)| given != *name)))
    {
        if text.len() > 1 {
            text.push(',');
        }
        push_string(&mut text, &name);
        match value
            .0
            .strip_prefix("\":")
            .filter(|_| name == "f" || name == "type")
        {
            Some(keyword) => text.extend([":\"", keyword]),
            None => text.extend([":", value.0]),
        }
    }
    text + "}"
}

/// The parts of an event or a record, also of one that has an object for its input and one for its output, as in Porcupine.
struct Parts<'f> {
    fields: &'f Fields,
    function: Option<Raw<'f>>,
    key: Option<Raw<'f>>,
}

impl Parts<'_> {
    /// An event with a value, the fields of an inner object, and all outer ones.
    fn event(
        &self,
        line: u64,
        time: Option<Moment>,
        value: Option<Raw<'_>>,
        inner: Option<Raw<'_>>,
    ) -> RecordedEvent {
        let fields = self.fields;
        let client = fields.get(Column::Client);
        let named = [
            ("f", self.function),
            ("value", value),
            ("key", self.key),
            ("process", client),
        ];
        let outer = fields
            .verbatim
            .as_deref()
            .and_then(|all| all.get(1..))
            .unwrap_or_default();
        let mut text = String::with_capacity(outer.len() + 2);
        text.push('{');
        let mut replaces = inner.is_some();
        for ((name, given), column) in
            named
                .into_iter()
                .zip([Column::Function, Column::Value, Column::Key, Column::Client])
        {
            match given {
                Some(_) if fields.for_models.has(column) => {
                    replaces |= given != fields.get(column)
                        || fields.unknown().iter().any(|other| other.as_str() == name);
                }
                Some(given) => {
                    replaces |= given.0.starts_with("\":");
                    text.extend(["\"", name, "\":", given.0, ","]);
                }
                None => {}
            }
        }
        text.extend([outer, "}"]);
        RecordedEvent {
            line,
            time,
            kind: EventKind::Invoke,
            client: client.map_or_default(|client| Key::of(client, true).name),
            function: Some(Function::Operation),
            key: None,
            node: None,
            value: Some(Text::from(if replaces {
                merged(&named, inner, Raw(&text))
            } else {
                text
            })),
            marks: Marks {
                alias: fields.alias,
                ..Marks::default()
            },
            versions: None,
            word: None,
        }
    }
}

/// The kind of the event with these fields, which must name its client.
fn kind_of_event(line: u64, fields: &Fields) -> Result<EventKind, LineError> {
    let kind = fields
        .get(Column::Client)
        .and(fields.get(Column::Type))
        .and_then(EventKind::of_event);
    kind.ok_or_else(|| {
        malformed(
            line,
            "expected a \"client\", and a \"type\" of invoke, ok, fail or info (--outcome declares another)",
        )
    })
}

/// Gives `push` the event with these fields, or the invocation and the completion of a record.
pub(crate) fn events(
    line: u64,
    fields: &Fields,
    source: CompletionSource,
    mut push: impl FnMut(RecordedEvent),
) -> Result<(), LineError> {
    let is_record = source == CompletionSource::Record;
    let [mut function, mut key, mut value, mut output] =
        [Column::Function, Column::Key, Column::Value, Column::Output]
            .map(|column| fields.get(column));
    let input = value.filter(|input| is_record && function.is_none() && input.is_object());
    let nested_output = input.and(output).filter(|output| output.is_object());
    let nested =
        input.map(|input| Box::new([input, nested_output.unwrap_or(Raw::NULL)].map(Fields::of)));
    let mut response = fields;
    if let Some([request, inner]) = nested.as_deref() {
        let of_type = request
            .get(Column::Type)
            .filter(|name| name.is_string() && !input.is_some_and(records::is_request_of_etcd));
        function = request.get(Column::Function).or(of_type);
        key = key.or(request.get(Column::Key));
        value = request.get(Column::Value);
        let outer = if nested_output.is_none() {
            output
        } else {
            None
        };
        output = inner
            .get(Column::Value)
            .or(inner.get(Column::Output))
            .or(outer);
        response = inner;
    }
    let parts = Parts {
        fields,
        function,
        key,
    };
    let (kind, end, mut ending) = if is_record {
        let line_error = |problem| LineError {
            line,
            problem,
            remedy: records::REMEDY,
        };
        let (start, end) = records::span(fields).map_err(line_error)?;
        let ending = records::ending(fields, end).map_err(line_error)?;
        push(parts.event(line, Some(start), value, input));
        if end.is_none() {
            return Ok(());
        }
        (records::kind(fields).unwrap_or(EventKind::Ok), end, ending)
    } else {
        let kind = kind_of_event(line, fields)?;
        let time =
            Moment::of_event(fields.get(Column::Time)).map_err(|why| malformed(line, why))?;
        if kind == EventKind::Invoke {
            push(parts.event(line, time, value, None));
            return Ok(());
        }
        (kind, time, outcome::ending(kind, fields, source))
    };
    let is_declared = fields.get(Column::Status) == Some(DECLARED_SUCCESS);
    if ending == Ending::Succeeded && nested.is_some() && !is_declared {
        ending = outcome::ending(kind, response, source);
    }
    let is_read = || function.is_some_and(|name| Function::is_read(&name.as_name()));
    let is_missing = outcome::found_nothing(ending, response) && is_read();
    // A result may be a word for how the operation ended. That of a read is its value, unless it has another.
    let own_output = if input.is_none() { output } else { None };
    let ending_by_result = own_output
        .and_then(outcome::result_ending)
        .filter(|ending_by_result| {
            value.is_some() || *ending_by_result != Ending::Succeeded || !is_read()
        });
    let is_flag = output == Some(Raw("true"))
        && fields.spelling(Column::Output) == Some("found")
        && is_read();
    let is_status = ending_by_result
        .and(value)
        .and(output)
        .and_then(EventKind::of)
        .is_some();
    let returned = match value {
        _ if is_missing => Some(Raw::NULL),
        Some(value) if !is_record && !value.is_null() => Some(value),
        _ if output.is_some() && !is_flag && !is_status => output,
        Some(value) if input.is_none() => Some(value),
        _ => is_record.then_some(Raw::NULL),
    };
    let mut completion = parts.event(line, end, returned, nested_output);
    completion.marks.ending = if ending == Ending::Succeeded {
        ending_by_result.unwrap_or(ending)
    } else {
        ending
    };
    completion.kind = match kind {
        _ if is_missing => EventKind::Ok,
        EventKind::Ok => envelope([fields, response], is_record)
            .or(ending_by_result.and(output).and_then(EventKind::of))
            .unwrap_or(kind),
        _ => kind,
    };
    push(completion);
    Ok(())
}

/// What the status or the error of a completion says. A user's model gets any other response, and reads it itself.
fn envelope([fields, response]: [&Fields; 2], is_record: bool) -> Option<EventKind> {
    let status = fields
        .get(Column::Status)
        .filter(|status| is_record || !matches!(status.0, "false" | "null"));
    let has_error = |fields: &Fields| {
        // Under another name it may be an answer, such as `ErrNoKey`.
        let is_open = |error: Raw<'_>| {
            fields.spelling(Column::Error) == Some("error") || outcome::is_of_transport(error.0)
        };
        fields
            .get(Column::Error)
            .is_some_and(|error| is_error(error) && is_open(error))
            || fields.get(Column::TimedOut) == Some(Raw("true"))
    };
    status
        .and_then(EventKind::of)
        .filter(|kind| *kind != EventKind::Invoke)
        .or((is_record && (has_error(fields) || has_error(response))).then_some(EventKind::Info))
}

/// The history. If values are pairs, each key is a partition.
pub(crate) fn interpret(operations: &mut Operations, are_pairs: bool) -> SequentialHistory {
    let push = |(keys, list): &mut (NameTable, Vec<Operation<Exchange>>),
                all: &Operations,
                recorded: &pairing::RecordedOperation|
     -> Result<(), BadEvent> {
        let request = recorded.request().unwrap_or(Raw::NULL);
        let response = recorded.response();
        if let Some(other) = response
            .and_then(|response| response.field("f"))
            .filter(|other| request.field("f") != Some(*other))
        {
            return Err(all.mismatched(
                recorded,
                recorded.completed,
                &format!(
                    "to a {}",
                    sibcheck_checkers::display::value(&other.to_json())
                ),
            ));
        }
        let mut operation = all.timed(recorded, recorded.client, Exchange::default());
        let unpair =
            |event: Raw<'_>| match are_pairs.then(|| event.field("value")?.tuple()).flatten() {
                Some([key, value]) => (
                    Some(Key::of(key, true).name),
                    merged(&[("key", Some(key)), ("value", Some(value))], None, event).into(),
                ),
                None => (None, event.0.into()),
            };
        // A model takes the client for the owner of a lock.
        let with_own_client = all
            .file_of_client(recorded)
            .zip(request.field("process"))
            .map(|(file, name)| {
                let name = serde_json::json!(format!("{}@{file}", name.as_name())).to_string();
                merged(&[("process", Some(Raw(&name)))], None, request)
            });
        let (key, request) = unpair(with_own_client.as_deref().map_or(request, Raw));
        if are_pairs && key.is_none() && recorded.status != Status::Fail {
            return Err(recorded.bad_request(
                "expected the pair of a key and a value",
                "give every operation its key, or use --keyed no",
            ));
        }
        operation.key = key.map_or(0, |key| keys.number(key.as_str()));
        (operation.action.request, operation.action.response) =
            (request, response.map(|response| unpair(response).1));
        operation.action.alias = recorded.marks.alias;
        operation.action.ending = Some(recorded.marks.ending);
        let completed = all.time(recorded.completed);
        let action = &mut operation.action;
        match action.response.take_if(|_| recorded.status != Status::Ok) {
            // Its completion has not repeated the function.
            Some(text)
                if recorded.marks.ending == Ending::Rejected(Rejection::Missing)
                    && is_read(action) =>
            {
                let found = merged(&[("value", Some(Raw::NULL))], None, Raw(&text));
                action.response = Some(found.into());
                (operation.status, operation.completed) = (Status::Ok, Some(completed));
            }
            rejection => action.rejection = rejection.map(|text| Box::new((completed, text))),
        }
        operation.action.line = Some(all.line(recorded.invoked));
        list.push(operation);
        Ok(())
    };
    let (keys, list) = operations.interpret(Default::default, push);
    SequentialHistory {
        clients: operations.clients.names.clone(),
        keys: keys.names,
        operations: list,
        header: Header {
            clock: Clock::Positions,
            ..Header::default()
        },
        ..SequentialHistory::default()
    }
}
