//! Who gets a lane, and in which order.
//!
//! The nodes are in the middle, those on one side of a partition beside each other. Each client is on the side of the
//! node that it asked first, so that few messages cross the lanes of others.

use std::collections::{BTreeMap, BTreeSet};

use sibcheck_base::sorting::{Gather as _, Order};
use sibcheck_checkers::{
    AnyCheckedHistory,
    history::{FaultKind, Name, Party},
};

use super::{Lane, faults::DrawnFault, steps::Steps, trace::TraceMessage};

pub(super) fn of(
    checked: &dyn AnyCheckedHistory,
    steps: &Steps,
    faults: &[DrawnFault<'_>],
    messages: &[&TraceMessage],
) -> Vec<Lane> {
    // The first node that each client asked, in the order in which the clients began.
    let mut clients: Vec<(u32, u32)> = Vec::new();
    let mut nodes: BTreeSet<u32> = BTreeSet::new();
    let named = checked.metadata().nodes.len();
    for op in &steps.drawn {
        let operation = checked.operation(*op);
        if !clients
            .iter()
            .any(|(client, _)| *client == operation.client)
        {
            clients.push((operation.client, operation.node));
        }
        nodes.insert(operation.node);
    }
    let parties = messages
        .iter()
        .flat_map(|message| [message.from, message.to]);
    nodes.extend(parties.filter_map(|party| match party {
        Party::Node(node) => Some(node),
        Party::Client(_) => None,
    }));
    nodes.extend(faults.iter().flat_map(DrawnFault::nodes));
    nodes.retain(|node| (*node as usize) < named);
    let mut nodes: Vec<u32> = nodes.into_iter().collect();
    // `n2` comes before `n10`.
    nodes.order_by_key(|node| {
        checked
            .metadata()
            .nodes
            .get(*node as usize)
            .map(|name| (name.as_str().len(), name))
    });
    let nodes = by_side(nodes, faults);
    let place: BTreeMap<u32, usize> = nodes.iter().copied().zip(0..).gather();
    let mut sides = [Vec::new(), Vec::new()];
    for (client, node) in clients {
        let of_node = place.get(&node).map(|place| 2 * place + 1);
        // A client of the node in the middle goes where there are fewer.
        let right = match of_node.map(|middle| middle.cmp(&nodes.len())) {
            Some(std::cmp::Ordering::Greater) => true,
            Some(std::cmp::Ordering::Equal) => sides[1].len() < sides[0].len(),
            Some(std::cmp::Ordering::Less) | None => false,
        };
        sides[usize::from(right)].push(Party::Client(client));
    }
    let [left, right] = sides;
    let nodes = nodes.into_iter().map(Party::Node);
    let lanes = left.into_iter().chain(nodes).chain(right);
    lanes.map(|party| lane(checked, party)).collect()
}

fn lane(checked: &dyn AnyCheckedHistory, party: Party) -> Lane {
    let name = match party {
        Party::Client(client) => checked.metadata().clients.get(client as usize),
        Party::Node(node) => checked.metadata().nodes.get(node as usize),
    };
    Lane {
        name: name.map_or("?", Name::as_str).to_owned(),
        party,
    }
}

/// The nodes, with those beside each other that the first partition left together.
fn by_side(mut nodes: Vec<u32>, faults: &[DrawnFault<'_>]) -> Vec<u32> {
    let cut = faults.iter().find_map(|fault| match &fault.fault.kind {
        FaultKind::Partition(cut) => Some(cut),
        _ => None,
    });
    let Some(cut) = cut else {
        return nodes;
    };
    let order = nodes.clone();
    let place = |node: &u32| order.iter().position(|other| other == node);
    let mut sides = Vec::new();
    while !nodes.is_empty() {
        let mut side = vec![nodes.remove(0)];
        let mut at = 0;
        while let Some(&node) = side.get(at) {
            let is_beside =
                |other: &u32| !cut.contains(&(node, *other)) && !cut.contains(&(*other, node));
            let beside: Vec<u32> = nodes.iter().copied().filter(is_beside).collect();
            nodes.retain(|other| !beside.contains(other));
            side.extend(beside);
            at += 1;
        }
        side.order_by_key(place);
        sides.extend(side);
    }
    sides
}
