//! Reads operations of any kind for a model. The value of each event is the object of all its fields.

use std::{borrow::Cow, collections::BTreeSet};

use sibcheck_checkers_core::{
    interned::NameTable,
    raw_json::{Raw, push_string},
};

use super::{
    Fault,
    columns::{Column, Fields},
    event::{Event, Function, Kind, Marks, Text, is_error, malformed, says_missing},
    moment::Moment,
    pairing::{self, BadEvent, Operations},
    records,
    spelling::Key,
};
use crate::{
    history::{Clock, Operation, Status},
    sequential::{Exchange, History},
};

/// A JSON object with the given fields, and then the other ones of two objects.
fn merged(first: &[(&str, Option<Raw<'_>>)], inner: Option<Raw<'_>>, outer: Raw<'_>) -> String {
    let first = first
        .iter()
        .filter_map(|(name, value)| Some((Cow::from(*name), (*value)?)));
    let inner = || inner.into_iter().flat_map(Raw::fields);
    let shadowed: BTreeSet<_> = inner().map(|(name, _)| name).collect();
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

/// The event with these fields, or the invocation and the completion of a record.
pub(super) fn events(
    line: u64,
    fields: &Fields,
    is_record: bool,
) -> Result<impl Iterator<Item = Event> + use<>, Fault> {
    let all = [
        "{",
        fields
            .verbatim
            .as_deref()
            .and_then(|all| all.get(1..))
            .unwrap_or_default(),
        "}",
    ]
    .concat();
    let [client, mut function, mut key, mut value, mut output] = [
        Column::Client,
        Column::Function,
        Column::Key,
        Column::Value,
        Column::Output,
    ]
    .map(|column| fields.get(column));
    // Porcupine's operations have an object for the input, and one for the output.
    let input = value.filter(|input| is_record && function.is_none() && input.is_object());
    let nested_output = input.and(output).filter(|output| output.is_object());
    let nested = input.map(|input| [input, nested_output.unwrap_or(Raw::NULL)].map(Fields::of));
    if let Some([request, response]) = &nested {
        [function, key, value] =
            [Column::Function, Column::Key, Column::Value].map(|column| request.get(column));
        output = response
            .get(Column::Value)
            .or(response.get(Column::Output))
            .or(output.filter(|_| nested_output.is_none()));
    }
    let responses = [Some(fields), nested.as_ref().map(|[_, response]| response)];
    let is_read = matches!(
        function.and_then(|name| Function::named(&name.as_name())),
        Some((Function::Read, _))
    );
    let is_missing = is_read && responses.into_iter().flatten().any(says_missing);
    // A result may be a word for how the operation ended. That of a read is its value, unless it has another.
    let said = output
        .filter(|word| word.is_string() && word.0.contains(char::is_alphabetic) && input.is_none())
        .and_then(Kind::of);
    let said = said
        .filter(|kind| *kind != Kind::Invoke && (!is_read || value.is_some() || *kind != Kind::Ok));
    let is_flag =
        output == Some(Raw("true")) && fields.spelling(Column::Output) == Some("found") && is_read;
    let returned = output
        .filter(|_| !is_flag && (said.is_none() || value.is_none()))
        .or(value.filter(|_| input.is_none()));
    let returned = if is_missing {
        Some(Raw::NULL)
    } else {
        returned
    };
    let event = |kind, time, value, inner| Event {
        line,
        time,
        kind,
        client: client
            .map(|client| Key::of(client, true).name)
            .unwrap_or_default(),
        function: Some(Function::Operation),
        key: None,
        node: None,
        value: Some(Text::from(merged(
            &[
                ("f", function),
                ("value", value),
                ("key", key),
                ("process", client),
            ],
            inner,
            Raw(&all),
        ))),
        marks: Marks::default(),
        versions: None,
    };
    if !is_record {
        let kind = event_kind(line, fields, is_missing, said)?;
        return Ok(std::iter::once(event(
            kind,
            fields.get(Column::Time).and_then(Moment::of),
            if kind == Kind::Invoke || !is_missing && value.is_some_and(|value| !value.is_null()) {
                value
            } else {
                returned
            },
            None,
        ))
        .chain(None));
    }
    let (start, end, kind) =
        record_end(fields, nested_output, is_missing, said).map_err(|problem| Fault {
            line,
            problem,
            remedy: records::REMEDY,
        })?;
    let returned = returned.or(Some(Raw::NULL));
    let completion = end.map(|_| event(kind, end, returned, nested_output));
    Ok(std::iter::once(event(Kind::Invoke, Some(start), value, input)).chain(completion))
}

/// The type of an event, whose result may have `said` how it ended.
fn event_kind(
    line: u64,
    fields: &Fields,
    is_missing: bool,
    said: Option<Kind>,
) -> Result<Kind, Fault> {
    let kind = fields
        .get(Column::Client)
        .and(fields.get(Column::Type))
        .and_then(Kind::of);
    let kind = kind.ok_or_else(|| {
        malformed(
            line,
            "expected a \"client\", and a \"type\" of invoke, ok, fail or info",
        )
    })?;
    let status = fields
        .given(Column::Status)
        .filter(|status| status.0 != "false")
        .and_then(Kind::of);
    Ok(match kind {
        Kind::Ok | Kind::Fail if is_missing => Kind::Ok,
        Kind::Ok => status
            .or(said)
            .filter(|kind| *kind != Kind::Invoke)
            .unwrap_or(kind),
        _ => kind,
    })
}

/// The times of a record, and how it ended.
fn record_end(
    fields: &Fields,
    nested_output: Option<Raw<'_>>,
    is_missing: bool,
    said: Option<Kind>,
) -> Result<(Moment, Option<Moment>, Kind), String> {
    let (start, end) = records::span(fields)?;
    let has_error = [fields, &Fields::of(nested_output.unwrap_or(Raw::NULL))]
        .into_iter()
        .any(|fields| fields.get(Column::Error).is_some_and(is_error))
        || nested_output.and_then(|output| output.field("Unknown").or(output.field("unknown")))
            == Some(Raw("true"));
    let kind = match fields.get(Column::Status).filter(|_| end.is_some()) {
        _ if is_missing => Kind::Ok,
        Some(status) => records::status(status)?,
        None if has_error => Kind::Info,
        None => said.unwrap_or(Kind::Ok),
    };
    Ok((start, end, kind))
}

/// The history. If values are pairs, each key is a partition.
pub(super) fn interpret(operations: &mut Operations, are_pairs: bool) -> History {
    let push = |(keys, list): &mut (NameTable, Vec<Operation<Exchange>>),
                all: &Operations,
                recorded: &pairing::Operation|
     -> Result<(), BadEvent> {
        let (request, response) = (recorded.asked().unwrap_or(Raw::NULL), recorded.answered());
        if let Some(other) = response
            .and_then(|response| response.field("f"))
            .filter(|other| request.field("f") != Some(*other))
        {
            return Err(all.mismatched(
                recorded,
                recorded.completed,
                &format!("to a {}", crate::shown::value(&other.0)),
            ));
        }
        let mut operation = all.timed(recorded, recorded.client, Exchange::default());
        let unpair = |event: Raw<'_>| match event
            .field("value")
            .filter(|_| are_pairs)
            .and_then(Raw::tuple)
        {
            Some([key, value]) => (
                Some(Key::of(key, true).name),
                merged(&[("key", Some(key)), ("value", Some(value))], None, event).into(),
            ),
            None => (None, event.0.into()),
        };
        let (key, request) = unpair(request);
        if are_pairs && key.is_none() && recorded.status != Status::Fail {
            return Err(recorded.bad_request(
                "expected the pair of a key and a value",
                "give every operation its key, or use --keyed no",
            ));
        }
        operation.key = key.map_or(0, |key| keys.number(key.as_str()));
        (operation.action.request, operation.action.response) =
            (request, response.map(|response| unpair(response).1));
        operation.action.line = Some(all.line(recorded.invoked));
        list.push(operation);
        Ok(())
    };
    let (keys, list) = operations.interpret(Default::default, push);
    History {
        clients: operations.clients.names.clone(),
        keys: keys.names,
        operations: list,
        tables: Clock::Positions,
        ..History::default()
    }
}
