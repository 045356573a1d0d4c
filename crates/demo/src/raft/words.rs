//! Describes requests and their answers in words.

use sibcheck_base::numbers::count;
use sibcheck_checkers::{display, history::Status, registers::history::Action};
use sibcheck_simulator::{
    nodes::{SimulatedRegionNode, node_name},
    simulation::Nanos,
};

use crate::{
    cluster::{ObjectOf, OperationOf, RequestResult, value_text},
    words::{latency, line, unsure},
};

use super::play::Play;

/// An operation on a register.
type RegisterOperation = OperationOf<SimulatedRegionNode>;

/// A client's request and its answer.
pub(super) fn describe_request(
    play: &Play,
    result: &RequestResult<ObjectOf<SimulatedRegionNode>>,
    width: usize,
) -> String {
    let place = format!("{} at {}", result.client, node_name(result.node));
    let mut text = match result.operations.as_slice() {
        [] => line(&format!("{place}: does not wait for the answer"), width),
        [one] => line(&format!("{place}: {}", described(play, one)), width),
        several => line(&format!("{place}: {}", counted(several)), width),
    };
    let last = result.operations.last();
    if last.is_some_and(|operation| operation.status != Status::Ok) && !play.is_awake(result.node) {
        let node = node_name(result.node);
        let (state, remedy) = if result.down {
            ("is down", "restart")
        } else {
            ("is paused", "resume")
        };
        let why = format!("{node} {state}: {remedy} {node}, or ask another node with via");
        text += &line(&why, width);
    }
    text + &unsure(play, &result.client, last, width)
}

/// How many of several writes have which result.
fn counted(operations: &[RegisterOperation]) -> String {
    let with = |status| {
        let all = operations.iter();
        all.filter(|operation| operation.status == status).count()
    };
    let results = [
        (with(Status::Ok), "ok"),
        (with(Status::Fail), "refused"),
        (with(Status::Info), "unknown"),
    ];
    let results = results.iter().filter(|(count, _)| *count > 0);
    let results: Vec<String> = results
        .map(|(count, how)| format!("{count} {how}"))
        .collect();
    let begun = operations.first().map_or(0, |first| first.invoked);
    let ended = operations
        .iter()
        .filter_map(|operation| operation.completed);
    let took = Nanos(ended.max().unwrap_or(begun)).since(Nanos(begun));
    let stops = if with(Status::Ok) < operations.len() {
        "; no more are sent"
    } else {
        ""
    };
    format!(
        "{} → in {took}: {}{stops}",
        count(operations.len() as u64, "write"),
        results.join(", ")
    )
}

/// The answer to an earlier operation, if it has one or will never get one.
pub(super) fn answered(play: &Play, operation: usize, width: usize) -> String {
    let found = play.operations().get(operation);
    let Some(found) = found.filter(|found| !play.is_open(found)) else {
        return String::new();
    };
    let mut text = line(&in_history(play, operation, found), width);
    if let Some(client) = play.client_of(operation) {
        text += &unsure(play, client, Some(found), width);
    }
    text
}

/// The latest operations and their answers.
pub(super) fn history(play: &Play, rows: usize, width: usize) -> String {
    let all = play.operations();
    if all.is_empty() {
        return line("no requests have been sent yet", width);
    }
    let earlier = all.len().saturating_sub(rows);
    let mut text = String::new();
    if earlier > 0 {
        let what = format!("{} before these", count(earlier as u64, "request"));
        text += &line(&what, width);
    }
    for (position, operation) in all.iter().enumerate().skip(earlier) {
        let description = in_history(play, position, operation);
        text += &line(
            &format!("{} {description}", Nanos(operation.invoked)),
            width,
        );
    }
    text
}

/// An operation with its client and its node.
fn in_history(play: &Play, position: usize, operation: &RegisterOperation) -> String {
    let client = play.client_of(position);
    let client = client.map_or_else(String::new, ToString::to_string);
    let node = node_name(operation.node);
    format!("{client} at {node}: {}", described(play, operation))
}

/// An operation and its result.
fn described(play: &Play, operation: &RegisterOperation) -> String {
    let value = |id: u32| {
        let value = play.tables().values.get(id as usize);
        value.filter(|value| !value.is_null()).map(value_text)
    };
    let key = play.keys().get(operation.key as usize);
    let key = key.map_or_else(String::new, |key| display::key(key.as_str()).into_owned());
    let (what, result) = match operation.action {
        Action::Read(found) => (
            format!("read {key}"),
            found
                .and_then(value)
                .unwrap_or_else(|| "(no value)".to_owned()),
        ),
        Action::Write(new) | Action::Append(new) => {
            let what = value(new).map(|new| format!("write {key} {new}"));
            (
                what.unwrap_or_else(|| format!("delete {key}")),
                "ok".to_owned(),
            )
        }
        Action::CompareAndSet {
            expected,
            new,
            swapped,
        } => {
            let [from, to] = [expected, new].map(|id| value(id).unwrap_or_default());
            let result = if swapped {
                "ok".to_owned()
            } else {
                format!("not done, since it is not {from}")
            };
            (format!("cas {key} {from} {to}"), result)
        }
    };
    let result = match operation.status {
        Status::Ok => result,
        Status::Fail => "no answer: no leader that a majority follows was found".to_owned(),
        Status::Info if play.is_open(operation) => "waits for the answer".to_owned(),
        Status::Info => {
            "unknown: timed out before a majority confirmed it. It may still take effect".to_owned()
        }
    };
    format!("{what} → {}{result}", latency(operation))
}
