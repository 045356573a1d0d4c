//! Histories of transactions, version 5.
//!
//! ```text
//! {"sibcheck_history":5,"origin":"…","isolation":"serializable","operations":2,"faults":0}
//! {"op":0,"client":"c1","node":"n1","invoked_ns":12,"completed_ns":55,"status":"ok","txn":[["append","x",1],["w","y",2]]}
//! {"op":1,"client":"c2","node":"n2","invoked_ns":60,"completed_ns":75,"status":"ok","txn":[["r","x",[1]]],"final":true}
//! ```
//!
//! - A write of null is a delete. `"mismatched":true` marks a response with other micro-operations than its request.
//! - `"details"` has what the workloads for OCC, MVCC and regions add: version numbers, a timestamp, regions.
//! - Names, times, status, faults and expected verdicts have the same form as in a history of siblings.
//!
//! All fields of `details` are optional:
//!
//! - `interface` says how the operation reached the store, such as `snapshot` or `follower`.
//! - `max_staleness_ms` says how stale a follower read may be.
//! - `snapshot_before` is the first operation that was invoked after this transaction took its snapshot.
//! - `versions` has the version that each micro-operation read, or null.
//! - `timestamp` is the client's timestamp.
//! - `region` is the serving region, and `regions` are the listed regions, each like `{"id":"2","range":["g","m"]}`.
//! - `split` is the key at which a region is split.
//! - `gc` is true for a garbage collection.

use std::{
    collections::BTreeMap,
    io::{self, BufRead, Write},
};

use crate::history::Clock;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::{
    FormatError, Names, VERSION_OF_TRANSACTIONS,
    lines::ExpectLine,
    reader::read_faults,
    text::Lines,
    writer::{line, write_faults},
};
use crate::{
    history::{Name, OpId, Operation, Status, TimeNs},
    interned::NameTables,
    transactions::{builder::Builder, details::Details, history::TransactionHistory, level::Level},
};

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct HeaderLine {
    sibcheck_history: u64,
    origin: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    isolation: Option<Level>,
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
    txn: Vec<(String, Name, Json)>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    mismatched: bool,
    #[serde(default, rename = "final", skip_serializing_if = "std::ops::Not::not")]
    is_final: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    details: Option<Details>,
}

/// Writes the history of a run. The same history gives the same bytes.
pub(crate) fn write_transactions(
    history: &TransactionHistory,
    writer: &mut dyn Write,
) -> io::Result<()> {
    let imported = || {
        io::Error::new(
            io::ErrorKind::Unsupported,
            "transactions without nodes and times cannot be written",
        )
    };
    if history.header.clock != Clock::Nanoseconds {
        return Err(imported());
    }
    let first = HeaderLine {
        sibcheck_history: VERSION_OF_TRANSACTIONS,
        origin: history.header.origin.clone(),
        isolation: history.tables.claimed,
        operations: history.operations.len() as u64,
        faults: history.faults.len() as u64,
        expect: history.header.expect.as_ref().map(ExpectLine::of),
    };
    line(writer, &first)?;
    write_faults(writer, Names::of(history), &history.faults)?;
    for (op, operation) in history.numbered() {
        let triples = history.tables.triples(&operation.action);
        let written = OperationLine {
            op,
            client: history.client_name(operation.client).clone(),
            node: history
                .nodes
                .get(operation.node as usize)
                .cloned()
                .ok_or_else(imported)?,
            invoked_ns: operation.invoked,
            completed_ns: operation.completed,
            status: operation.status,
            txn: triples
                .map(|(verb, key, value)| (verb.to_owned(), history.key_name(key).clone(), value))
                .collect(),
            mismatched: operation.action.is_mismatched,
            is_final: operation.action.is_final,
            details: history.tables.details.get(&op.0).cloned(),
        };
        line(writer, &written)?;
    }
    writer.flush()
}

/// Reads the lines after a header.
pub(super) fn read(
    header: HeaderLine,
    mut lines: Lines<impl BufRead>,
) -> Result<TransactionHistory, FormatError> {
    let faults = read_faults(&mut lines, header.faults)?;
    let mut builder = Builder::default();
    let mut names = NameTables::default();
    let mut operations = Vec::new();
    let mut details = BTreeMap::new();
    while let Some(line) = lines.read()? {
        let read: OperationLine = line.parse()?;
        line.expect_number(operations.len() as u64, read.op)?;
        if read
            .completed_ns
            .map_or(read.status == Status::Ok, |completed| {
                completed < read.invoked_ns
            })
        {
            return Err(line.malformed(
                "expected a completion after the invocation".to_owned(),
                "correct the times",
            ));
        }
        for (verb, key, value) in &read.txn {
            let added = match verb.as_str() {
                "r" => builder.read_json(key.as_str(), value),
                "w" => builder.write(key.as_str(), &value.to_string()),
                "append" => builder.append(key.as_str(), &value.to_string()),
                _ => {
                    return Err(line.malformed(
                        "expected a micro-operation r, w or append".to_owned(),
                        "correct its name",
                    ));
                }
            };
            added.map_err(|mixed| line.malformed(mixed.to_string(), "use each key in one way"))?;
        }
        details.extend(read.details.map(|found| (read.op.0, found)));
        operations.push(Operation {
            client: names.clients.number(read.client.as_str()),
            node: names.nodes.number(read.node.as_str()),
            key: 0,
            invoked: read.invoked_ns,
            completed: read.completed_ns,
            status: read.status,
            action: builder
                .transaction(read.mismatched)
                .with_final(read.is_final),
        });
    }
    let announced = header.operations;
    let found = operations.len() as u64;
    if announced != found {
        return Err(FormatError::WrongCount {
            line: lines.line,
            announced,
            found,
        });
    }
    let faults = faults
        .into_iter()
        .map(|line| line.fault(&mut names))
        .collect();
    let mut history = builder.finish(header.origin, names.clients.names, operations, true);
    history.header.expect = header.expect.map(ExpectLine::expectation);
    (history.nodes, history.faults) = (names.nodes.names, faults);
    history.tables.details = details;
    history.header.clock = Clock::Nanoseconds;
    history.tables.claimed = header.isolation;
    Ok(history)
}
