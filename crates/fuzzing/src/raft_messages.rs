//! Sends hostile messages to nodes of the store `raft`.
//!
//! Three nodes exchange real messages, which the input delays, repeats, attributes to other senders and falsifies: any
//! term, index or flag may be changed. Such peers can make a node lose data. They must not make it panic, respond twice to
//! a request, or send to a node that does not exist.

use std::collections::{BTreeSet, VecDeque};

use arbitrary::{Result, Unstructured};
use serde_json::{Value as Json, json};
use sibcheck_simulator::simulation::{Disk, Nanos};
use sibcheck_stores::{
    Change, Effect, EffectsOf, RegisterAct, RequestId, Setting, StoreNode,
    regions::{ClientRequest, Envelope, GroupPlace, GroupRecord, RegionNode},
};

const NODES: u8 = 3;

/// The most messages that are in flight. Older ones are lost.
const MAX_IN_FLIGHT: usize = 64;

/// Runs a cluster through the steps that the bytes encode.
///
/// # Panics
///
/// When a node breaks one of the laws above.
pub fn run(data: &[u8]) {
    let mut bytes = Unstructured::new(data);
    let mut cluster = RegionCluster::default();
    for node in 0..NODES {
        cluster.disks.push(Disk::default());
        cluster.nodes.push(create(node.into()));
        cluster.restart(node.into());
    }
    // Long enough for an election.
    (0..30).for_each(|_| cluster.tick());
    while !bytes.is_empty() && cluster.step(&mut bytes).is_ok() {}
}

fn create(position: u32) -> RegionNode {
    let setting = Setting {
        disk: 0,
        position,
        cluster: (1..=NODES).map(|node| format!("n{node}").into()).collect(),
        anti_entropy: Nanos::from_millis(50),
    };
    RegionNode::create(setting)
}

#[derive(Default)]
struct RegionCluster {
    nodes: Vec<RegionNode>,
    disks: Vec<Disk<GroupPlace, GroupRecord>>,
    /// The timers that are set, by node and number.
    timers: BTreeSet<(u32, u32)>,
    /// Messages with their senders and receivers.
    in_flight: VecDeque<(u32, u32, Envelope)>,
    unanswered: BTreeSet<RequestId>,
    requests: RequestId,
}

impl RegionCluster {
    fn step(&mut self, bytes: &mut Unstructured<'_>) -> Result<()> {
        let node = u32::from(bytes.int_in_range(0..=NODES - 1)?);
        match bytes.int_in_range(0..=15_u8)? {
            0 => self.restart(node),
            1 => {
                let change = *bytes.choose(&[Change::Join, Change::Leave])?;
                self.act(node, |node, effects| node.change_members(change, effects));
            }
            2 | 3 => (0..bytes.int_in_range(1..=20_u8)?).for_each(|_| self.tick()),
            4 | 5 => self.fire_timers(),
            6..=8 => {
                self.requests += 1;
                let id = self.requests;
                self.unanswered.insert(id);
                let act = if bytes.arbitrary()? {
                    RegisterAct::Read
                } else {
                    RegisterAct::Write(id.into())
                };
                let request = serde_json::from_value(json!({"key": "k", "act": act}))
                    .expect("it is a request");
                self.act(node, |node, effects| {
                    node.request(id, ClientRequest::Register(request), &mut || 0, effects);
                });
            }
            _ if self.in_flight.is_empty() => self.fire_timers(),
            how => {
                let at = bytes.choose_index(self.in_flight.len())?;
                let (from, to, mut message) = self.in_flight[at].clone();
                if how > 9 {
                    self.in_flight.remove(at);
                }
                if how > 12 {
                    message = falsified(message, bytes)?;
                }
                let from = if how == 15 && node != to { node } else { from };
                self.act(to, |node, effects| node.message(from, &message, effects));
            }
        }
        Ok(())
    }

    fn restart(&mut self, position: u32) {
        let disk = &mut self.disks[position as usize];
        disk.crash(0);
        let found = disk
            .recover()
            .map(|(place, record)| (*place, record.clone()));
        let mut found = found.collect::<Vec<_>>().into_iter();
        self.nodes[position as usize] = create(position);
        self.timers.retain(|(node, _)| *node != position);
        self.act(position, |node, effects| node.start(&mut found, effects));
    }

    fn fire_timers(&mut self) {
        for (node, timer) in std::mem::take(&mut self.timers) {
            self.act(node, |node, effects| node.timer(timer, effects));
        }
    }

    /// Fires all timers, and delivers messages faithfully for a while.
    fn tick(&mut self) {
        self.fire_timers();
        for _ in 0..MAX_IN_FLIGHT {
            if let Some((from, to, message)) = self.in_flight.pop_front() {
                self.act(to, |node, effects| node.message(from, &message, effects));
            }
        }
    }

    /// Calls a node, and executes its effects.
    fn act(&mut self, node: u32, call: impl FnOnce(&mut RegionNode, &mut EffectsOf<RegionNode>)) {
        let mut effects = Vec::new();
        call(&mut self.nodes[node as usize], &mut effects);
        let disk = &mut self.disks[node as usize];
        for effect in effects {
            match effect {
                Effect::Persist(place, record) => disk.write(place, record),
                Effect::Remove(place) => disk.remove(place),
                Effect::Sync => disk.sync(),
                Effect::SetTimer(_, timer) => drop(self.timers.insert((node, timer))),
                Effect::Reply(id, _) => assert!(
                    self.unanswered.remove(&id),
                    "request {id} is answered twice"
                ),
                Effect::Send(to, message) => {
                    assert!(to < NODES.into(), "a message goes to node {to}");
                    if self.in_flight.len() == MAX_IN_FLIGHT {
                        self.in_flight.pop_front();
                    }
                    self.in_flight.push_back((node, to, message));
                }
            }
        }
    }
}

/// The message with one number or flag changed, if it still has the right form then.
fn falsified(message: Envelope, bytes: &mut Unstructured<'_>) -> Result<Envelope> {
    fn collect<'j>(json: &'j mut Json, scalars: &mut Vec<&'j mut Json>) {
        match json {
            Json::Array(items) => items.iter_mut().for_each(|item| collect(item, scalars)),
            Json::Object(fields) => fields
                .values_mut()
                .for_each(|field| collect(field, scalars)),
            Json::Number(_) | Json::Bool(_) => scalars.push(json),
            Json::Null | Json::String(_) => {}
        }
    }
    let mut json = json!(message);
    // The statistics and counters in a snapshot's state are not validated.
    let largest = if json.to_string().contains("\"install\"") {
        1 << 63
    } else {
        u64::MAX
    };
    let mut scalars = Vec::new();
    collect(&mut json, &mut scalars);
    let scalar = scalars.swap_remove(bytes.choose_index(scalars.len())?);
    *scalar = match (scalar.as_bool(), scalar.as_u64().unwrap_or(0)) {
        (Some(flag), _) => (!flag).into(),
        (None, number) => (*bytes.choose(&[
            0,
            number.saturating_sub(1),
            number.saturating_add(1),
            number.saturating_add(100),
            1 << 40,
            largest,
        ])?)
        .into(),
    };
    Ok(serde_json::from_value(json).unwrap_or(message))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    proptest! {
        #![proptest_config(crate::property_tests::drawing(256))]

        #[test]
        fn hostile_peers_break_no_node_on_random_inputs(data in proptest::collection::vec(any::<u8>(), 0..800)) {
            super::run(&data);
        }
    }
}
