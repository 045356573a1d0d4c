//! Edits of the clients' operations.

use std::collections::BTreeSet;

use sibcheck_base::sorting::Order;

use super::super::{Act, Plan};
use super::script::{TimedLine, TimedScript};

/// An edit that removes operations or makes them plainer. Operations are numbered by time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OperationEdit {
    /// Remove some operations.
    Drop { from: usize, count: usize },
    /// Remove two operations.
    DropTwo { one: usize, other: usize },
    /// Remove all operations of a client.
    DropClient(usize),
    /// Replace an operation.
    Replace { line: usize, act: Act },
    /// Keep only writes and deletes, each without a context and by its own client.
    Scatter,
    /// Merge two clients into one.
    MergeClients { from: usize, into: usize },
    /// Send all operations of a client to one node.
    Stay { client: usize, node: u32 },
    /// Send one operation to another node.
    Move { line: usize, node: u32 },
    /// Merge two nodes into one, so that the cluster has one node less.
    MergeNodes { from: u32, into: u32 },
    /// Merge two keys into one, or move a key to the first free position.
    MergeKeys { from: u32, into: u32 },
    /// Use another key in one operation.
    ChangeKey { line: usize, key: u32 },
    /// Replace a delete by a write.
    WriteInstead { line: usize },
    /// Replace all deletes by writes of one value.
    WriteEverywhere,
    /// Give a write of siblings a value of its own, if an earlier one has the same.
    DistinctValue { line: usize },
    /// Replace the key at this position, or all keys, by plain ones.
    PlainKeys(Option<u32>),
    /// Replace the value at this position, or all values, by plain ones.
    PlainValues(Option<u32>),
}

/// Every chunk of `0..length`, halves first, then quarters, down to single items.
pub(super) fn chunks(length: usize) -> impl Iterator<Item = (usize, usize)> {
    std::iter::successors(Some(length), |size| (*size > 1).then(|| size.div_ceil(2)))
        .filter(|size| *size > 0)
        .flat_map(move |size| {
            (0..length)
                .step_by(size)
                .map(move |from| (from, size.min(length - from)))
        })
}

/// The clients that do something, in order.
fn clients(script: &TimedScript) -> Vec<usize> {
    let mut clients: Vec<usize> = script.lines.iter().map(|line| line.client).collect();
    clients.order();
    clients.dedup();
    clients
}

/// Removes whole clients first, then stretches of time, the longest first.
pub(super) fn cuts(script: &TimedScript) -> Vec<OperationEdit> {
    let clients = clients(script).into_iter().map(OperationEdit::DropClient);
    let stretches =
        chunks(script.lines.len()).map(|(from, count)| OperationEdit::Drop { from, count });
    clients.chain(stretches).collect()
}

/// Up to this many operations are tried in pairs, and up to this many keys or values one by one.
const FEW: usize = 12;

/// Removes two operations at a time, for failures that need both or neither.
pub(super) fn pairs(script: &TimedScript) -> Vec<OperationEdit> {
    let lines = script.lines.len();
    if lines > FEW {
        return Vec::new();
    }
    (0..lines)
        .flat_map(|one| (one + 1..lines).map(move |other| OperationEdit::DropTwo { one, other }))
        .collect()
}

/// Replaces operations by plainer ones.
pub(super) fn plainer_acts(script: &TimedScript) -> Vec<OperationEdit> {
    let plainer = |(line, act): (usize, Act)| {
        act.plainer()
            .into_iter()
            .map(move |act| OperationEdit::Replace { line, act })
    };
    let acts = || script.lines.iter().map(|line| line.step.act).enumerate();
    let deletes = || acts().filter(|(_, act)| act.write_in_place_of_delete(0).is_some());
    let mut edits = Vec::new();
    // In a program, only the value identifies a write, so values must stay unique.
    if script.plan.program.is_none() && deletes().next().is_some() {
        edits.push(OperationEdit::WriteEverywhere);
    }
    if script.lines.len() <= FEW {
        edits.push(OperationEdit::Scatter);
    }
    edits.extend(deletes().map(|(line, _)| OperationEdit::WriteInstead { line }));
    edits.extend(acts().flat_map(plainer));
    edits
}

/// Makes equal values distinct. Replaces keys and values by plain ones: all at once, then one by one.
pub(super) fn plainer_names(script: &TimedScript) -> Vec<OperationEdit> {
    let Plan { keys, values, .. } = &script.plan;
    let each = |length: usize| {
        let few = if length > FEW { 0 } else { length };
        let positions = 0..u32::try_from(few).unwrap_or(0);
        std::iter::once(None).chain(positions.map(Some))
    };
    let keys = each(keys.len()).map(OperationEdit::PlainKeys);
    let values = each(values.len()).map(OperationEdit::PlainValues);
    let lines = each(script.lines.len()).flatten();
    let distinct = lines.map(|line| OperationEdit::DistinctValue {
        line: line as usize,
    });
    distinct.chain(keys).chain(values).collect()
}

/// Reduces the number of nodes, keys and clients.
pub(super) fn plainer_places(script: &TimedScript) -> Vec<OperationEdit> {
    let nodes = script.plan.nodes;
    let keys = u32::try_from(script.plan.keys.len()).unwrap_or(u32::MAX);
    let mut edits = Vec::new();
    for from in (1..nodes).rev() {
        edits.extend((0..from).map(|into| OperationEdit::MergeNodes { from, into }));
    }
    for from in (1..keys).rev() {
        edits.extend((0..from).map(|into| OperationEdit::MergeKeys { from, into }));
    }
    let clients = clients(script);
    for (position, &from) in clients.iter().enumerate().rev() {
        let into = clients[..position].iter();
        edits.extend(into.map(|&into| OperationEdit::MergeClients { from, into }));
    }
    for &client in &clients {
        edits.extend((0..nodes).map(|node| OperationEdit::Stay { client, node }));
    }
    for (line, at) in script.lines.iter().enumerate() {
        if at.step.key > 0 {
            edits.push(OperationEdit::ChangeKey { line, key: 0 });
        }
        if at.step.node > 0 {
            edits.push(OperationEdit::Move { line, node: 0 });
        }
    }
    edits
}

impl OperationEdit {
    /// Applies the edit to a script. Returns `None` if that changes nothing.
    pub(super) fn apply(self, script: &mut TimedScript) -> Option<()> {
        let TimedScript { plan, lines } = script;
        match self {
            Self::Drop { from, count } => {
                lines.drain(from..(from + count).min(lines.len()));
            }
            Self::DropTwo { one, other } => {
                lines.remove(other);
                lines.remove(one);
            }
            Self::DropClient(client) => lines.retain(|line| line.client != client),
            Self::Replace { line, act } => lines.get_mut(line)?.step.act = act,
            Self::Scatter => scatter(lines)?,
            Self::MergeClients { from, into } => {
                for line in lines.iter_mut().filter(|line| line.client == from) {
                    line.client = into;
                }
            }
            Self::Stay { client, node } => {
                let of_client = || lines.iter().filter(|line| line.client == client);
                let first = of_client().next()?.step.node;
                if of_client().all(|line| line.step.node == first) {
                    return None;
                }
                for line in lines.iter_mut().filter(|line| line.client == client) {
                    line.step.node = node;
                }
            }
            Self::Move { line, node } => lines.get_mut(line)?.step.node = node,
            Self::MergeNodes { from, into } => merge_nodes(script, from, into),
            Self::MergeKeys { from, into } => {
                lines.iter().find(|line| line.step.keys().contains(&from))?;
                for line in lines {
                    line.step
                        .map_keys(|key, _| if key == from { into } else { key });
                }
            }
            Self::ChangeKey { line, key } => lines.get_mut(line)?.step.map_keys(|_, _| key),
            Self::WriteInstead { line } => {
                let act = &mut lines.get_mut(line)?.step.act;
                act.write_in_place_of_delete(0)?;
                *act = act.write_in_place_of_delete(plan.add_plain_value())?;
            }
            Self::WriteEverywhere => {
                let value = plan.add_plain_value();
                for act in lines.iter_mut().map(|line| &mut line.step.act) {
                    *act = act.write_in_place_of_delete(value).unwrap_or(*act);
                }
            }
            Self::DistinctValue { line } => {
                let act = lines.get(line)?.step.act;
                let is_equal = |earlier: &TimedLine| earlier.step.act.values() == act.values();
                if !matches!(act, Act::Siblings(_))
                    || act.values().is_empty()
                    || !lines[..line].iter().any(is_equal)
                {
                    return None;
                }
                let value = plan.add_plain_value();
                lines[line].step.act = act.with_values(&|_| value);
            }
            Self::PlainKeys(which) => {
                let order = by_first_use(lines.iter().flat_map(|line| line.step.keys()));
                let mut keys = std::mem::take(&mut plan.keys);
                let replaced = replace(&mut keys, &order, which, |rank| plan.plain_key(rank));
                plan.keys = keys;
                replaced?;
            }
            Self::PlainValues(which) => {
                let order = by_first_use(lines.iter().flat_map(|line| line.step.act.values()));
                let mut values = std::mem::take(&mut plan.values);
                replace(&mut values, &order, which, |rank| plan.plain_value(rank))?;
                plan.values = values;
            }
        }
        Some(())
    }
}

/// Lets one node do what two did, and removes the links and faults that had only to do with both.
fn merge_nodes(TimedScript { plan, lines }: &mut TimedScript, from: u32, into: u32) {
    let kept = |node: u32| match node {
        node if node == from => into,
        node => node - u32::from(node > from),
    };
    for line in lines {
        line.step.node = kept(line.step.node);
    }
    plan.nodes -= 1;
    let later_links = plan.parts.iter_mut().map(|part| &mut part.links);
    for links in later_links.chain([&mut plan.network.links]) {
        links.retain_mut(|link| {
            (link.from, link.to) = (kept(link.from), kept(link.to));
            link.from != link.to
        });
    }
    plan.faults.retain_mut(|fault| {
        let what = fault.what.with_nodes(kept);
        what.map(|what| fault.what = what).is_some()
    });
}

/// Keeps only the writes and deletes, each without a context and by its own client. Returns `None` if there
/// is nothing else.
fn scatter(lines: &mut Vec<TimedLine>) -> Option<()> {
    let alone = |act: Act| act.alone() == Some(act);
    if lines.iter().all(|line| alone(line.step.act)) {
        return None;
    }
    lines.retain_mut(|line| match line.step.act.alone() {
        Some(act) => {
            line.step.act = act;
            true
        }
        None => false,
    });
    for (client, line) in lines.iter_mut().enumerate() {
        line.client = client;
    }
    Some(())
}

/// Removes repeated positions and keeps the order of first use. O(n log n).
fn by_first_use(positions: impl Iterator<Item = u32>) -> Vec<u32> {
    let mut seen = BTreeSet::new();
    positions
        .filter(|position| seen.insert(*position))
        .collect()
}

/// Replaces one entry of a table, or all used ones, by plain ones. Returns `None` if two entries would be
/// equal. O(entries).
fn replace<T: PartialEq>(
    table: &mut [T],
    order: &[u32],
    which: Option<u32>,
    plain: impl Fn(usize) -> T,
) -> Option<()> {
    let Some(which) = which else {
        for (rank, &position) in order.iter().enumerate() {
            *table.get_mut(position as usize)? = plain(rank);
        }
        return Some(());
    };
    let plain = plain(order.iter().position(|&position| position == which)?);
    if table.contains(&plain) {
        return None;
    }
    *table.get_mut(which as usize)? = plain;
    Some(())
}
