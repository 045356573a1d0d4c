//! Tests of the reference stores that call their nodes directly.

mod cluster;
mod nodes;
mod orders;
mod raft_late_messages;
mod raft_orders;
mod raft_reads;
mod raft_retries;
mod regions;
#[path = "../../../../tests/support/search.rs"]
mod search;

use sibcheck_oracles::SplitMix64;
use sibcheck_simulator::simulation::Disk;
use sibcheck_stores::{EffectsOf, Outgoing, RequestId, StoreNode, apply_effects};

/// What a node finds on its disk when it starts.
fn recovered<P: Ord + Clone, R: Clone>(disk: &mut Disk<P, R>) -> Vec<(P, R)> {
    let found = disk.recover();
    found
        .map(|(place, record)| (place.clone(), record.clone()))
        .collect()
}

/// Lets the node at a position do something. Its messages join those under way, and its answers are returned.
fn answers_of<N: StoreNode>(
    node: &mut N,
    at: u32,
    disk: &mut Disk<N::Place, N::Record>,
    in_flight: &mut Vec<(u32, u32, N::Message)>,
    act: impl FnOnce(&mut N, &mut EffectsOf<N>),
) -> Vec<(RequestId, N::Answer)> {
    let mut effects = Vec::new();
    let mut answers = Vec::new();
    act(node, &mut effects);
    let mut leaves = |outgoing| match outgoing {
        Outgoing::Send(to, message) => in_flight.push((at, to, message)),
        Outgoing::Reply(id, answer) => answers.push((id, answer)),
        Outgoing::SetTimer(..) => {}
    };
    let Ok(()) = apply_effects::<N, _>(&mut effects, disk, &mut leaves);
    answers
}

/// Takes a message from those under way, usually the oldest one. If the network is faulty, it may be lost, or stay for
/// another time.
fn next_message<M: Clone>(
    in_flight: &mut Vec<M>,
    random: &mut SplitMix64,
    is_faulty: bool,
) -> Option<M> {
    if in_flight.is_empty() {
        return None;
    }
    let late = is_faulty && random.below(4) == 0;
    let at = if late {
        usize::try_from(random.below(in_flight.len() as u64)).unwrap_or(0)
    } else {
        0
    };
    let fate = if is_faulty { random.below(40) } else { 2 };
    if fate == 1 {
        return in_flight.get(at).cloned();
    }
    let message = in_flight.remove(at);
    (fate > 0).then_some(message)
}
