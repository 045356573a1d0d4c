//! Reads operations of any kind for a model. The value of each event is the object of all its fields.

use sibcheck_checkers_core::{
    interned::NameTable,
    raw_json::{Raw, push_string},
};

use super::{
    Fault,
    columns::{Column, Fields},
    event::{Event, Function, Kind, Marks, Text, malformed},
    moment::Moment,
    pairing::{self, BadEvent, Operations},
    records,
    spelling::Key,
};
use crate::{
    history::{Clock, Operation, Status},
    sequential::{Exchange, History},
};

/// A JSON object with the given fields, and then the other ones of several objects.
fn merged(first: &[(&str, Option<Raw<'_>>)], objects: &[Option<Raw<'_>>]) -> String {
    let (mut text, mut names) = (
        String::with_capacity(128),
        std::collections::BTreeSet::new(),
    );
    let first = first
        .iter()
        .filter_map(|(name, value)| Some(((*name).into(), (*value)?)));
    for (name, value) in first.chain(objects.iter().flatten().flat_map(|object| object.fields())) {
        if !names.contains(&name) {
            text.push(if names.is_empty() { '{' } else { ',' });
            push_string(&mut text, &name);
            match value
                .0
                .strip_prefix("\":")
                .filter(|_| name == "f" || name == "type")
            {
                Some(keyword) => text.extend([":\"", keyword]),
                None => text.extend([":", value.0]),
            }
            names.insert(name);
        }
    }
    if text.is_empty() {
        "{}".to_owned()
    } else {
        text + "}"
    }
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
            &[inner, Some(Raw(&all))],
        ))),
        marks: Marks::default(),
        versions: None,
    };
    if !is_record {
        let kind = client.and(fields.get(Column::Type)).and_then(Kind::of);
        let kind = kind.ok_or_else(|| {
            malformed(
                line,
                "expected a \"client\", and a \"type\" of invoke, ok, fail or info",
            )
        })?;
        return Ok(std::iter::once(event(
            kind,
            fields.get(Column::Time).and_then(Moment::of),
            value.or(output),
            None,
        ))
        .chain(None));
    }
    let fault = |problem| Fault {
        line,
        problem,
        remedy: records::REMEDY,
    };
    let (start, end) = records::span(fields).map_err(fault)?;
    let is_missing = records::is_read_of_nothing(fields, function);
    let has_error = |fields: &Fields| fields.get(Column::Error).is_some_and(records::is_error);
    let kind = match fields.get(Column::Status).filter(|_| end.is_some()) {
        _ if is_missing => Kind::Ok,
        Some(status) => records::status(status).map_err(fault)?,
        None if has_error(fields)
            || nested
                .as_ref()
                .is_some_and(|[_, response]| has_error(response)) =>
        {
            Kind::Info
        }
        None => Kind::Ok,
    };
    let returned = output
        .or(value.filter(|_| input.is_none()))
        .filter(|_| !is_missing)
        .or(Some(Raw::NULL));
    let completion = end.map(|_| event(kind, end, returned, nested_output));
    Ok(std::iter::once(event(Kind::Invoke, Some(start), value, input)).chain(completion))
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
                merged(
                    &[("key", Some(key)), ("value", Some(value))],
                    &[Some(event)],
                )
                .into(),
            ),
            None => (None, event.0.into()),
        };
        let (key, request) = unpair(request);
        if are_pairs && key.is_none() && recorded.status != Status::Fail {
            return Err(recorded.bad_request(
                "expected the pair of a key and a value",
                "give every operation its key, or say --keyed no",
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
