//! Words that the demos of all stores need.

use sibcheck_checkers::history::{Operation, Status};
use sibcheck_reports::words::wrapped;
use sibcheck_simulator::{
    nodes::node_name,
    scenario::{Change, Target, Usage},
    simulation::{FaultKind, Nanos},
};
use sibcheck_stores::Key;

use super::cluster::{OperationOf, Steppable, SteppedCluster};

const INDENT: &str = "  ";
const DEEPER: &str = "      ";

/// A line of an answer, wrapped.
pub(super) fn line(text: &str, width: usize) -> String {
    wrapped(text, INDENT, DEEPER, width) + "\n"
}

/// A row about one node: `  n1, an owner   …`.
pub(super) fn row(name: &str, text: &str, width: usize) -> String {
    wrapped(text, &format!("  {name:<13} "), "                ", width) + "\n"
}

/// Node names as a list: `n1, n2 and n3`.
pub(super) fn listed(nodes: impl IntoIterator<Item = u32>) -> String {
    let names: Vec<String> = nodes
        .into_iter()
        .map(|node| node_name(node).to_string())
        .collect();
    match names.split_last() {
        Some((last, [])) => last.clone(),
        Some((last, first)) => format!("{} and {last}", first.join(", ")),
        None => "none".to_owned(),
    }
}

/// The groups of a partition in a sentence.
pub(super) fn apart(groups: &[Vec<u32>]) -> String {
    let groups = groups.iter().map(|group| listed(group.iter().copied()));
    let groups: Vec<String> = groups.collect();
    format!("{} no longer reach each other", groups.join(" | "))
}

/// What a step has done to the nodes or the network, in sentences.
pub(super) fn of_change(change: &Change) -> Vec<String> {
    let of_target = |target: &Target, state: &str| match target {
        Target::Node(node) => format!("{} {state}", node_name(*node)),
        Target::Leader => format!("the leader {state}"),
    };
    let of_fault = |fault: &FaultKind| match (fault, listed(fault.nodes())) {
        (FaultKind::Pause { .. }, node) => format!("{node} is paused"),
        (FaultKind::Leave { .. }, node) => format!("{node} is told to leave"),
        (FaultKind::Remove { .. }, node) => format!("the others are told to go on without {node}"),
        (_, node) => format!("{node} is down"),
    };
    match change {
        Change::Begin(faults) => faults.iter().map(of_fault).collect(),
        Change::Partition(groups) => vec![apart(groups)],
        Change::Restart(targets) => targets
            .iter()
            .map(|target| of_target(target, "is up"))
            .collect(),
        Change::Resume(target) => vec![of_target(target, "resumes")],
        Change::Join(node) => vec![of_target(&Target::Node(*node), "is told to join")],
        Change::Release | Change::Heal => vec!["all nodes reach each other".to_owned()],
    }
}

/// The latency of a successful operation, as a prefix for its result. Empty for other operations.
pub(super) fn latency<A>(operation: &Operation<A>) -> String {
    match (operation.status, operation.completed) {
        (Status::Ok, Some(at)) => format!("in {}: ", Nanos(at).since(Nanos(operation.invoked))),
        _ => String::new(),
    }
}

/// A line that says what becomes of a client if the result of its `last` operation is unknown. Empty otherwise.
pub(super) fn unsure<N: Steppable>(
    play: &SteppedCluster<N>,
    client: &Key,
    last: Option<&OperationOf<N>>,
    width: usize,
) -> String {
    if last.is_none_or(|operation| operation.status != Status::Info) {
        return String::new();
    }
    let text = format!(
        "{client} cannot know whether it was done, and goes on as a new client, which judge calls {}",
        play.next_name(client)
    );
    line(&text, width)
}

/// The mechanisms of the nodes that were used between two counts.
pub(super) fn meanwhile(
    before: &[(&'static str, u64)],
    after: &[(&'static str, u64)],
    width: usize,
) -> String {
    let done = before.iter().zip(after);
    let done: Vec<String> = done
        .filter(|((_, before), (_, after))| before < after)
        .map(|((_, before), (name, after))| format!("{name} ({})", after - before))
        .collect();
    if done.is_empty() {
        return String::new();
    }
    line(&format!("meanwhile: {}", done.join(", ")), width)
}

/// The help text with every command, and what can be said of all requests.
pub(super) fn help(
    commands: impl Iterator<Item = &'static Usage>,
    requests: &str,
    width: usize,
) -> String {
    const NARROW: usize = 64;
    let mut text = String::new();
    for usage in commands {
        if width < NARROW {
            text += &line(usage.form, width);
            text += &(wrapped(usage.about, DEEPER, DEEPER, width) + "\n");
        } else {
            let form = format!("  {:<24}", usage.form);
            text += &(wrapped(usage.about, &form, &" ".repeat(26), width) + "\n");
        }
    }
    text + &line(requests, width)
}
