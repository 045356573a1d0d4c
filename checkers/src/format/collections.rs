//! Histories of objects whose clients only ask and get an answer, version 4.
//!
//! ```text
//! {"sibcheck_history":4,"object":"g-set","origin":"…","claim":"eventual","operations":2,"faults":0}
//! {"op":0,"client":"c1","node":"n1","invoked_ns":12,"completed_ns":55,"status":"ok","call":"add","asked":3}
//! {"op":1,"client":"c2","node":"n2","invoked_ns":60,"completed_ns":75,"status":"ok","call":"read","answered":[3],"final":true}
//! ```
//!
//! - Where there are several sets, counters or queues, each operation names its `key`.
//! - The module [`collections`](crate::collections) lists the objects with their calls.
//! - Names, times, status, faults and expected verdicts have the same form as in a history of siblings.
//! - The object `transactions` is read as a history of [`transactions`](crate::transactions).

use std::io::{self, BufRead, Write};

use serde::{Deserialize, Serialize};

use super::{
    FormatError, Names, VERSION_OF_COLLECTIONS,
    lines::{ByName, ExpectLine},
    operations::{LineFormat, Operations},
    reader::read_faults,
    text::{Line, Lines},
    writer::{line, write_faults},
};
use crate::{
    claim::Claim,
    collections::history::{
        Action, Call, CollectionHistory, CollectionOperation, Model, Tables, is_keyed,
    },
    history::{Data, Header, Name, OpId, Status, TimeNs},
    interned::NameTables,
};

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct HeaderLine {
    sibcheck_history: u64,
    object: ByName<Model>,
    origin: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    claim: Option<ByName<Claim>>,
    operations: u64,
    #[serde(default)]
    faults: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    expect: Option<ExpectLine>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct OperationLine {
    op: OpId,
    client: Name,
    node: Name,
    invoked_ns: TimeNs,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    completed_ns: Option<TimeNs>,
    status: Status,
    call: ByName<Call>,
    /// Only where there are several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    key: Option<Name>,
    #[serde(default, rename = "asked", skip_serializing_if = "Data::is_null")]
    request: Data,
    #[serde(default, rename = "answered", skip_serializing_if = "Data::is_null")]
    response: Data,
    #[serde(default, rename = "final", skip_serializing_if = "std::ops::Not::not")]
    last: bool,
}

/// Writes a history. The same history gives the same bytes.
///
/// # Errors
///
/// When the writer fails, or an operation or a fault refers to a name that the history does not have.
pub fn write_collections(history: &CollectionHistory, writer: &mut dyn Write) -> io::Result<()> {
    let nameless = || {
        let problem = "an operation refers to a client or node without a name";
        io::Error::new(io::ErrorKind::InvalidInput, problem)
    };
    let header = &history.header;
    let first = HeaderLine {
        sibcheck_history: VERSION_OF_COLLECTIONS,
        object: ByName(history.tables.model),
        origin: header.origin.clone(),
        claim: header.claim.map(ByName),
        operations: history.operations.len() as u64,
        faults: history.faults.len() as u64,
        expect: header.expect.as_ref().map(ExpectLine::of),
    };
    line(writer, &first)?;
    write_faults(writer, Names::of(history), &history.faults)?;
    for (op, operation) in history.numbered() {
        let Action {
            call,
            request,
            response,
            last,
        } = operation.action.clone();
        let name = |of: &[Name], at: u32| of.get(at as usize).cloned().ok_or_else(nameless);
        let operation_line = OperationLine {
            op,
            client: name(&history.clients, operation.client)?,
            node: name(&history.nodes, operation.node)?,
            invoked_ns: operation.invoked,
            completed_ns: operation.completed,
            status: operation.status,
            call: ByName(call),
            key: is_keyed(history).then(|| history.key_name(operation.key).clone()),
            request,
            response,
            last,
        };
        line(writer, &operation_line)?;
    }
    writer.flush()
}

/// Reads the lines after a header.
pub(super) fn read(
    header: HeaderLine,
    mut lines: Lines<impl BufRead>,
) -> Result<CollectionHistory, FormatError> {
    let faults = read_faults(&mut lines, header.faults)?;
    let mut operations = Operations::after(0, NameTables::default(), ());
    operations.read_all(lines, header.operations)?;
    if operations.names.keys.names.is_empty() {
        operations.names.keys.number("");
    }
    let meta = Header {
        origin: header.origin,
        claim: header.claim.map(|ByName(claim)| claim),
        expect: header.expect.map(ExpectLine::expectation),
        ..Header::default()
    };
    Ok(operations.into_history(meta, faults, |()| Tables {
        model: header.object.0,
    }))
}

impl LineFormat for Action {
    type ParserState = ();

    fn operation(
        line: &Line<'_>,
        expected: u64,
        names: &mut NameTables,
        (): &mut (),
    ) -> Result<CollectionOperation, FormatError> {
        let read: OperationLine = line.parse()?;
        line.expect_number(expected, read.op)?;
        let of_log = matches!(read.call.0, Call::Send | Call::Poll);
        let pack = |data: Data| if of_log { data.pack() } else { data };
        Ok(CollectionOperation {
            client: names.clients.number(read.client.as_str()),
            node: names.nodes.number(read.node.as_str()),
            key: names
                .keys
                .number(read.key.as_ref().map_or("", Name::as_str)),
            invoked: read.invoked_ns,
            completed: read.completed_ns,
            status: read.status,
            action: Self {
                call: read.call.0,
                request: pack(read.request),
                response: pack(read.response),
                last: read.last,
            },
        })
    }

    fn join((): &mut (), (): (), _operations: &mut [CollectionOperation]) -> bool {
        true
    }
}
