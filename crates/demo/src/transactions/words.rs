//! The commands of the demo of transactions: their list, their arguments, and responses in words.

use serde_json::Value as Json;
use sibcheck_checkers::history::Status;
use sibcheck_stores::{
    Key,
    regions::{Decision, Failure, Response, Version, key_of},
};

/// Each command with its arguments, and what it does.
pub const COMMANDS: [(&str, &str); 18] = [
    (
        "begin NAME [snapshot]",
        "begins a transaction: an optimistic one, or one under snapshot isolation",
    ),
    ("get NAME KEY", "reads a key in a transaction"),
    (
        "put NAME KEY VALUE",
        "adds a write to a transaction; the client keeps it until the commit",
    ),
    (
        "commit NAME [crash-after prewrite|primary]",
        "commits it; its coordinator can be killed after either phase",
    ),
    (
        "write KEY VALUE [at TIMESTAMP]",
        "writes outside a transaction",
    ),
    (
        "read KEY [at TIMESTAMP]",
        "reads the latest version, or the latest up to a timestamp",
    ),
    (
        "gc [TIMESTAMP]",
        "discards the versions that no read at this safe point or later needs",
    ),
    (
        "split KEY",
        "splits a region, so that a new one begins with the key",
    ),
    ("regions", "lists the regions with their leaders and locks"),
    (
        "load COUNT KEY...",
        "starts this many writes in the background, one each millisecond",
    ),
    (
        "step MS",
        "lets time pass, and tells what became of these writes",
    ),
    ("via NODE", "sends later requests to this node"),
    ("kill NODE", "kills a node"),
    ("restart NODE", "starts it again"),
    (
        "contend CLIENTS COUNT",
        "lets clients increment one key concurrently, under each strategy",
    ),
    (
        "judge [LEVEL]",
        "checks all transactions so far for an isolation level, or finds those that hold",
    ),
    ("help", "shows this"),
    ("quit", "ends the demo"),
];

/// The greatest count in a command.
pub(super) const MAX_COUNT: u64 = 100;

/// The greatest timestamp in a command, and the longest step in milliseconds.
pub(super) const MAX_TIME: u64 = 100_000;

pub(super) fn key(name: &str) -> Key {
    key_of(&name.into())
}

/// A number, or else a string.
pub(super) fn value(word: &str) -> Json {
    word.parse::<i64>().map_or_else(|_| word.into(), Json::from)
}

pub(super) fn number(word: &str, max: u64) -> Result<u64, String> {
    word.parse()
        .ok()
        .filter(|number| *number <= max)
        .ok_or_else(|| format!("{word} is not an integer from 0 to {max}"))
}

pub(super) fn describe_version(key: &str, version: &Version) -> String {
    match version.value.json() {
        Some(value) => format!(
            "{key} = {value} (version {}, timestamp {})",
            version.number, version.timestamp
        ),
        None => format!("{key} has no value"),
    }
}

/// What a response means for a write.
pub(super) const fn status(response: Option<&Response>) -> Status {
    match response {
        None | Some(Response::Failed(Failure::Unknown | Failure::Expired)) => Status::Info,
        Some(Response::Failed(_) | Response::Decided(Decision::Aborted { .. })) => Status::Fail,
        Some(_) => Status::Ok,
    }
}

/// A response other than the expected one, in words.
pub(super) fn refusal(response: Option<Response>) -> String {
    match response {
        Some(Response::Failed(Failure::Unknown)) => Failure::Unknown.to_string(),
        Some(Response::Failed(failure)) => format!("refused: {failure}"),
        _ => "no response".to_owned(),
    }
}
