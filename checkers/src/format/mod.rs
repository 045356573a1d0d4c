//! Histories as files: JSON lines, readable forever.
//!
//! The first line is a header, every further line one operation, ordered by invocation:
//!
//! ```text
//! {"sibcheck_history":1,"origin":"…","claim":"eventual","tombstones":"shown","operations":2,"expect":{"verdict":"violated","invariants":["no lost update"],"why":"…"}}
//! {"op":0,"client":"c1","node":"n1","key":"x","invoked_ns":12,"completed_ns":55,"status":"ok","write":{"value":3,"tag":1,"sources":[],"context":{},"clock":{"n1":1}}}
//! {"op":1,"client":"c2","node":"n1","key":"x","invoked_ns":60,"completed_ns":75,"status":"ok","read":{"siblings":[{"value":3,"tag":1,"clock":{"n1":1}}],"final":true}}
//! ```
//!
//! - `claim` and `expect` may be left out; `operations` makes it possible to detect a truncated
//!   file.
//! - `"model":"replica"` says that a write supersedes what its replica holds, instead of what its
//!   context covers ([`object_model`](crate::object_model)).
//! - An operation has exactly one of `write`, `delete` (a write of a tombstone, without a value)
//!   and `read`.
//! - A version is `"clock":{…}`, or `"dot":["n1",2]`, with `"past":{…}` if that is known.
//! - A sibling is `{"value":…}` or `{"tombstone":true}`, with `tag` and version if there are any.
//! - Version 2 may have lines of faults between the header and the operations; the header then says
//!   how many. No verdict depends on them.
//!
//! ```text
//! {"sibcheck_history":2,"origin":"…","tombstones":"shown","operations":2,"faults":2}
//! {"fault":0,"kind":"partition","links":[["n1","n2"]],"began_ns":10,"ended_ns":90,"affected":1,"messages":[{"ns":15,"from":"n1","to":"n2"}]}
//! {"fault":1,"kind":"crash","node":"n2","began_ns":20,"ended_ns":60,"affected":1,"unsynced":3,"messages":[{"ns":30,"client":"c1","to":"n2"}]}
//! ```
//!
//! - Version 6 adds `replica` to writes and deletes: an [`Observation`](crate::history::Observation).
//! - Counters of zero mean the same as no entry. Unknown fields are errors.
//!
//! Histories of registers have version 3; see `registers.rs`. Those of echoes, ids, sets, counters and logs have
//! version 4; see `calls.rs`. Those of transactions have version 5; see `transactions.rs`.
//!
//! The same history always gives the same bytes. Reading never panics, whatever the bytes, and
//! holds one line in memory at a time; [`HistoryReader`] and [`HistoryWriter`] also hold only one
//! operation at a time. Reading checks only the form; whether a history is consistent is checked by
//! [`judge`](crate::judge).
//!
//! # Observed replicas
//!
//! `replica` describes what the replica held at the moment of a write. If any write has this field, `sources` names the
//! read that the node served directly before each write.
//!
//! - `exact` is true if the replica held only what the reads in `sources` saw. The default is false.
//! - `horizon_ns` limits the writes that could have reached the replica. `{"n1":90,"n2":41}` allows only writes invoked
//!   at n1 before 90 ns, or at n2 before 41 ns. By default there is no limit.
//! - `siblings` says whether the store promises to keep concurrent writes. The first write with this field sets it for
//!   the history. By default it is true if any read returns several values.

mod any;
mod collections;
mod faults;
mod lines;
mod operations;
mod plain;
mod reader;
mod registers;
mod text;
mod transactions;
mod writer;

use std::io;

use serde_json::Value as Json;
use sibcheck_base::numbers::plural;

use crate::{
    history::{Actions, History},
    outside::Outside,
};

pub use any::{AnyHistory, read_recorded};
pub use collections::write_collections;
pub use lines::version;
pub use reader::{HistoryReader, ReadableHistory, read_history, read_what_is_readable};
pub use registers::write_registers;
pub(crate) use transactions::write_transactions;
pub use writer::{HistoryWriter, Names, write_history};

/// The version for histories of siblings with faults, and without observations of replicas.
pub const VERSION: u64 = 2;

/// The version before it, which has no faults. Histories without faults are written in it.
const VERSION_WITHOUT_FAULTS: u64 = 1;

/// The version of histories of registers.
const VERSION_OF_REGISTERS: u64 = 3;

/// The version of histories of objects whose clients only ask and get an answer.
const VERSION_OF_COLLECTIONS: u64 = 4;

/// The version of histories of transactions.
const VERSION_OF_TRANSACTIONS: u64 = 5;

/// The version of histories of siblings with observations of replicas.
const VERSION_WITH_OBSERVATIONS: u64 = 6;

/// The value of `object` in the header of a history of registers.
const OBJECT_OF_REGISTERS: &str = "register";

/// All versions of histories of siblings that can be read.
const VERSIONS: [u64; 3] = [VERSION_WITHOUT_FAULTS, VERSION, VERSION_WITH_OBSERVATIONS];

/// A fault of a history in the same form as in a file.
pub(crate) fn fault_as_json<A: Actions>(history: &History<A>, fault: usize) -> Json {
    let names = Names {
        clients: &history.clients,
        nodes: &history.nodes,
        keys: &history.keys,
    };
    let line = history
        .faults
        .get(fault)
        .and_then(|record| faults::FaultLine::of(names, fault as u64, record));
    serde_json::to_value(line).unwrap_or_default()
}

/// Why a file cannot be read as a history.
#[derive(Debug, thiserror::Error)]
pub enum FormatError {
    /// Reading the bytes failed.
    #[error("line {line}: reading failed: {source}")]
    Io {
        /// The line, from 1.
        line: u64,
        /// The cause.
        source: io::Error,
    },
    /// The first line is not a header.
    #[error(
        "line 1: expected a header such as {{\"sibcheck_history\":{VERSION_WITHOUT_FAULTS},\"origin\":\"…\",\"tombstones\":\"shown\",\"operations\":3}}, \
         found {found}"
    )]
    MissingHeader {
        /// What is there instead, and what to do.
        found: String,
    },
    /// The file has an unknown version of the format.
    #[error(
        "line 1: this build reads versions {VERSION_WITHOUT_FAULTS} to {VERSION_WITH_OBSERVATIONS} of the history format, and the file has version {}; use a build that reads it, or convert the file",
        Outside(.found)
    )]
    UnknownVersion {
        /// The file's version.
        found: Json,
    },
    /// A line does not have the required form.
    #[error("line {line}, column {column}: {problem}; {remedy}")]
    Malformed {
        /// The line, from 1.
        line: u64,
        /// The column in bytes, from 1; the end of the line if nothing more precise is known.
        column: usize,
        /// What is wrong, and what was expected.
        problem: String,
        /// What to do.
        remedy: &'static str,
    },
    /// The last line ends in the middle.
    #[error(
        "line {line}: the file ends in the middle of this line; it was cut off: record or copy it again"
    )]
    Truncated {
        /// The line, from 1.
        line: u64,
    },
    /// A transaction of a file of version 4 makes no sense.
    #[error("the history contradicts itself: {0}")]
    Contradiction(#[from] crate::collections::validation::HistoryError),
    /// There are fewer faults than the header says.
    #[error(
        "after line {line}: the header announces {announced} fault{} and the file holds {found}; it was cut off, or edited without the header: correct \"faults\"",
        plural(*announced)
    )]
    MissingFaults {
        /// The last line, from 1.
        line: u64,
        /// The number that the header says.
        announced: u64,
        /// The number that the file has.
        found: u64,
    },
    /// There are more or fewer operations than the header says.
    #[error(
        "after line {line}: the header announces {announced} operation{} and the file holds {found}; it was cut off, or edited without the header: correct \"operations\"",
        plural(*announced)
    )]
    WrongCount {
        /// The last line, from 1.
        line: u64,
        /// The number that the header says.
        announced: u64,
        /// The number that the file has.
        found: u64,
    },
}
