//! Describes the cluster in words: operations, rings, and siblings with their dots.

use std::fmt::Write as _;

use sibcheck_checkers::{
    display,
    history::{Action, Name, Read, ReportedClock, Sibling, Status, Version, Write},
};
use sibcheck_simulator::{nodes::node_name, workloads::siblings::TaggedValue};
use sibcheck_stores::dynamo::DynamoInspection;

use crate::{
    cluster::{RequestResult, value_text},
    words::{latency, line, listed, row, unsure},
};

use super::play::{Play, SiblingOperation};

/// A client's request and its answer, with a line for each operation.
pub(super) fn describe_request(play: &Play, result: &RequestResult, width: usize) -> String {
    let operations = result.operations.iter();
    let text: String = operations
        .map(|operation| line(&describe_operation(play, result, operation), width))
        .collect();
    text + &unsure(play, &result.client, result.operations.last(), width)
}

fn describe_operation(play: &Play, result: &RequestResult, operation: &SiblingOperation) -> String {
    let client = &result.client;
    let node = node_name(result.node);
    let (what, answer) = match &operation.action {
        Action::Write(write) => (
            describe_write(write),
            written(play, result, operation.status, write),
        ),
        Action::Read(read) => (
            "get".to_owned(),
            found(play, result, operation.status, read),
        ),
    };
    format!(
        "{client} at {node}: {what} → {}{answer}",
        latency(operation)
    )
}

fn describe_write(write: &Write) -> String {
    let what = if write.tombstone {
        "delete".to_owned()
    } else {
        format!("put {}", data(&write.value.data))
    };
    match &write.context {
        Some(context) if !write.sources.is_empty() => {
            format!("{what} in place of {}", clock(context))
        }
        _ => format!("{what} in place of nothing"),
    }
}

/// The result of a write.
fn written(play: &Play, result: &RequestResult, status: Status, write: &Write) -> String {
    let wanted = play.quorums().writes;
    match (status, &write.version) {
        (Status::Ok, Some(Version::Dotted { actor, counter, .. })) => {
            format!("ok, dot ({actor},{counter})")
        }
        (Status::Ok, _) => "ok".to_owned(),
        (Status::Fail, _) => "refused".to_owned(),
        (Status::Info, _) if result.down => timed_out(play, result),
        (Status::Info, _) => format!(
            "unknown: {} confirmed in time that it is on storage. It is not undone, and may be read later",
            too_few(wanted)
        ),
    }
}

/// The result of a request to a node that is down.
fn timed_out(play: &Play, result: &RequestResult) -> String {
    let node = node_name(result.node);
    format!("no answer within {}: {node} is down", play.timeout())
}

/// Fewer nodes than were wanted.
fn too_few(wanted: u8) -> String {
    if wanted == 1 {
        "no node".to_owned()
    } else {
        format!("fewer than {wanted} nodes")
    }
}

/// The result of a read.
fn found(play: &Play, result: &RequestResult, status: Status, read: &Read) -> String {
    if status != Status::Ok {
        if result.down {
            return timed_out(play, result);
        }
        let wanted = play.quorums().reads;
        return format!("failed: {} answered in time", too_few(wanted));
    }
    let context = read.context.as_ref().map_or_default(clock);
    let siblings: Vec<String> = read.siblings.iter().map(sibling).collect();
    match siblings.as_slice() {
        [] => "nothing".to_owned(),
        [one] => format!("{one}; context {context}"),
        several => format!(
            "{} siblings: {}; context {context}",
            several.len(),
            several.join(", ")
        ),
    }
}

fn sibling(sibling: &Sibling) -> String {
    let value = if sibling.tombstone {
        "a tombstone".to_owned()
    } else {
        data(&sibling.value.data)
    };
    match &sibling.version {
        Some(Version::Dotted { actor, counter, .. }) => format!("{value} ({actor},{counter})"),
        _ => value,
    }
}

fn data(data: &sibcheck_checkers::history::Data) -> String {
    value_text(&data.to_json())
}

/// A clock in the form `{n1:2, n2:1}`.
fn clock(clock: &ReportedClock) -> String {
    let entries = clock.entries();
    let entries = entries.iter().map(|(name, counter)| entry(name, *counter));
    format!("{{{}}}", entries.collect::<Vec<_>>().join(", "))
}

fn entry(name: &Name, counter: u64) -> String {
    format!("{name}:{counter}")
}

/// The owners of a key, and the quorums.
pub(super) fn owners(play: &Play, key: &str) -> String {
    let owners = play.owners(key);
    let quorums = play.quorums();
    if owners.is_empty() {
        return format!(
            "all nodes are down, so none can tell who owns {}",
            display::key(key)
        );
    }
    format!(
        "{} is owned by {}: a read waits for {} of them, a write for {}",
        display::key(key),
        listed(owners),
        quorums.reads,
        quorums.writes
    )
}

/// The state of each node.
pub(super) fn nodes(play: &Play, width: usize) -> String {
    let mut text = String::new();
    let newest = play.newest("");
    for (node, found) in (0..).zip(play.inspected("")) {
        let mut how = vec![if found.is_some() { "up" } else { "down" }.to_owned()];
        let members = newest.as_ref().map(|newest| &newest.members);
        if members.is_some_and(|members| !members.contains(&node)) {
            how.push("no member".to_owned());
        }
        how.extend(hears(play.groups(), node));
        let suspected = found.map_or_default(|found| found.suspected);
        if !suspected.is_empty() {
            how.push(format!("suspects {}", listed(suspected)));
        }
        text += &row(&node_name(node).to_string(), &how.join(", "), width);
    }
    if newest.is_some_and(|newest| newest.changes) {
        text += &line("a membership change is pending", width);
    }
    text
}

/// Whom a node hears in a partition; `None` if there is none.
fn hears(groups: &[Vec<u32>], node: u32) -> Option<String> {
    let group = groups.iter().find(|group| group.contains(&node))?;
    let others = group.iter().copied().filter(|other| *other != node);
    Some(format!("hears {}", listed(others)))
}

/// The siblings of a key on each node.
pub(super) fn siblings(play: &Play, key: &str, width: usize) -> String {
    let owners = play.owners(key);
    let mut text = line(&format!("{} on each node:", display::key(key)), width);
    let mut without = Vec::new();
    for (node, found) in (0..).zip(play.inspected(key)) {
        let owner = owners.contains(&node);
        let role = if owner { ", an owner" } else { "" };
        let has = match found {
            None => "down".to_owned(),
            Some(found) if found.context.entries().is_empty() && !owner => {
                without.push(node);
                continue;
            }
            Some(found) => has(play, &found),
        };
        text += &row(&format!("{}{role}", node_name(node)), &has, width);
    }
    if !without.is_empty() {
        let nodes = listed(without);
        text += &row(&nodes, "nothing (no owner)", width);
    }
    text
}

fn has(play: &Play, found: &DynamoInspection<TaggedValue>) -> String {
    let value = |value| {
        play.display_value(value)
            .unwrap_or_else(|| "a tombstone".to_owned())
    };
    let siblings = found.siblings.iter();
    let siblings: Vec<String> = siblings
        .map(|(dot, tagged)| format!("{} {dot}", value(*tagged)))
        .collect();
    if found.context.entries().is_empty() {
        return "nothing".to_owned();
    }
    let mut has = format!("{}; knows {}", siblings.join(", "), found.context);
    if !found.hints.is_empty() {
        let _ = write!(
            has,
            "; keeps a hint for {}",
            listed(found.hints.iter().copied())
        );
    }
    has
}
