//! How a node coordinates reads.

use std::collections::BTreeMap;

use sibcheck_base::sorting::Gather as _;
use sibcheck_clocks::{Causality, DottedVersionVector, DvvSet, VectorClock};

use crate::{Effect, Key, RequestId, Sibling, SiblingAnswer, StoredValue};

use crate::safeguards::Safeguard;

use super::{
    Dynamo, Effects, OpId,
    coordinate::{Pending, PendingTask},
    message::Body,
    participants::{InPlaceOf, are_enough, others},
};

impl<V: StoredValue> Dynamo<V> {
    /// Begins a client's read.
    pub(super) fn read(
        &mut self,
        id: RequestId,
        key: &Key,
        quorum: Option<u8>,
        effects: &mut Effects<V>,
    ) {
        let is_cached = !self.safeguards.has(Safeguard::ReadQuorum) && self.kept.contains_key(key);
        let op = self.begin(PendingTask::Read {
            id,
            key: key.clone(),
            wanted: if is_cached {
                1
            } else {
                quorum.unwrap_or(self.quorums.reads)
            },
            participants: BTreeMap::new(),
            result: None,
            answered: false,
        });
        self.send_fetches(op, effects);
    }

    /// Asks all nodes that should have the key of a read.
    pub(super) fn send_fetches(&mut self, op: OpId, effects: &mut Effects<V>) {
        let Some(Pending {
            task: PendingTask::Read { key, .. },
            ..
        }) = self.pending.get(&op)
        else {
            return;
        };
        let key = key.clone();
        let nodes = self.participants(&key);
        self.sync_before_reading(effects);
        let own = self.set(&key);
        let own = |node: u32| (node == self.position).then(|| own.clone());
        let all = nodes
            .iter()
            .map(|(node, places)| (*node, (*places, own(*node))));
        let all: BTreeMap<_, _> = all.gather();
        if let Some(Pending {
            task:
                PendingTask::Read {
                    participants,
                    result,
                    ..
                },
            ..
        }) = self.pending.get_mut(&op)
        {
            (*participants, *result) = (all, None);
        }
        for (node, _) in nodes {
            if node != self.position {
                let key = key.clone();
                self.send(node, Body::Fetch { op, key }, effects);
            }
        }
        self.advance_read(op, effects);
    }

    /// Handles a node's answer to a read.
    pub(super) fn fetched(
        &mut self,
        from: u32,
        op: OpId,
        set: &DvvSet<V>,
        effects: &mut Effects<V>,
    ) {
        let Some(Pending {
            task: PendingTask::Read { participants, .. },
            ..
        }) = self.pending.get_mut(&op)
        else {
            return;
        };
        if let Some((_, answer)) = participants.get_mut(&from) {
            let known = answer.take().unwrap_or_else(DvvSet::empty);
            *answer = Some(known.sync(set));
            self.advance_read(op, effects);
        }
    }

    /// Answers the client when enough nodes have answered, and ends the read when all have.
    fn advance_read(&mut self, op: OpId, effects: &mut Effects<V>) {
        let owners = self.owners_on_rings();
        let Some(Pending {
            task:
                PendingTask::Read {
                    id,
                    wanted,
                    participants,
                    result,
                    answered,
                    ..
                },
            ..
        }) = self.pending.get_mut(&op)
        else {
            return;
        };
        let enough = owners.map(|owners| owners.min(*wanted));
        let known = participants.values().filter(|(_, answer)| answer.is_some());
        let all = known.clone().count() == participants.len();
        if !*answered && are_enough(known.map(|(places, _)| places), enough) {
            let first = result.is_none();
            let merged = result.get_or_insert_with(|| merged(participants));
            let lacks = |answer: &Option<DvvSet<V>>| {
                !answer.as_ref().is_some_and(|set| covers(set, merged))
            };
            let have = participants.values().filter(|(_, answer)| !lacks(answer));
            let enough = owners.map(|owners| owners.min(self.quorums.writes));
            if !self.quorums.blocking || are_enough(have.map(|(places, _)| places), enough) {
                *answered = true;
                let context = merged.join();
                let answer = SiblingAnswer::Siblings {
                    siblings: siblings(merged),
                    context: vec![context.clone()],
                    told: Some(context),
                };
                effects.push(Effect::Reply(*id, answer));
            } else if first {
                let lacking = participants.iter().filter(|(_, (_, answer))| lacks(answer));
                let lacking: Vec<_> = lacking
                    .map(|(node, (places, _))| (*node, *places))
                    .collect();
                return self.write_back(op, lacking, effects);
            }
        }
        if !all || !*answered {
            return;
        }
        if let Some(Pending {
            task: PendingTask::Read {
                key, participants, ..
            },
            ..
        }) = self.pending.remove(&op)
        {
            self.repair(&key, participants, effects);
        }
    }

    /// Sends the result of a read to nodes that lack it, before the client gets it: a client may rely on a
    /// value that it has read as it does on an acknowledged write (Attiya, Bar-Noy, Dolev 1995, §3).
    fn write_back(&mut self, op: OpId, lacking: Vec<(u32, InPlaceOf)>, effects: &mut Effects<V>) {
        let Some(Pending {
            task:
                PendingTask::Read {
                    key,
                    result: Some(set),
                    ..
                },
            ..
        }) = self.pending.get(&op)
        else {
            return;
        };
        let key = key.clone();
        let set = set.clone();
        self.mechanisms.written_back += 1;
        let own = self.position;
        for (node, places) in lacking {
            let instead_of: Vec<u32> = others(node, places).collect();
            if node == own {
                let kept = self.kept.entry(key.clone()).or_default();
                kept.set = kept.set.sync(&set);
                kept.hints.extend(instead_of);
                self.persist(&key, effects);
                effects.push(Effect::Sync);
                self.written_back(op, own, effects);
            } else {
                let body = Body::Store {
                    op,
                    key: key.clone(),
                    set: set.clone(),
                    instead_of,
                };
                self.send(node, body, effects);
            }
        }
    }

    /// Notes that a node has the result of a read on storage.
    pub(super) fn written_back(&mut self, op: OpId, node: u32, effects: &mut Effects<V>) {
        if let Some(Pending {
            task:
                PendingTask::Read {
                    participants,
                    result: Some(result),
                    ..
                },
            ..
        }) = self.pending.get_mut(&op)
            && let Some((_, answer)) = participants.get_mut(&node)
        {
            let known = answer.take().unwrap_or_else(DvvSet::empty);
            *answer = Some(known.sync(result));
            self.advance_read(op, effects);
        }
    }

    /// Read repair: sends owners that have answered a read what they lacked.
    pub(super) fn repair(
        &mut self,
        key: &Key,
        participants: BTreeMap<u32, (InPlaceOf, Option<DvvSet<V>>)>,
        effects: &mut Effects<V>,
    ) {
        if self.quorums.background {
            return;
        }
        let merged = merged(&participants);
        for (node, (_, answer)) in participants {
            let behind = answer.is_some_and(|set| set.compare(&merged) != Causality::Equal);
            if behind && self.owns(node, key) {
                self.mechanisms.repaired += 1;
                self.push_set(node, key, &merged, effects);
            }
        }
    }
}

/// The siblings of a set in the form of an answer.
pub(super) fn siblings<V: Clone>(set: &DvvSet<V>) -> crate::Siblings<V, DottedVersionVector> {
    let version = |dot| DottedVersionVector::new(dot, VectorClock::new()).ok();
    let sibling = |(dot, value): (_, &V)| {
        Some(Sibling {
            value: value.clone(),
            stamp: version(dot)?,
        })
    };
    set.values().filter_map(sibling).collect::<Vec<_>>().into()
}

/// Whether `has` includes everything in `wanted`.
fn covers<V: Clone + PartialEq>(has: &DvvSet<V>, wanted: &DvvSet<V>) -> bool {
    matches!(has.compare(wanted), Causality::Equal | Causality::After)
}

/// The merge of all answers.
fn merged<V: Clone>(participants: &BTreeMap<u32, (InPlaceOf, Option<DvvSet<V>>)>) -> DvvSet<V> {
    let answers = participants
        .values()
        .filter_map(|(_, answer)| answer.as_ref());
    answers.fold(DvvSet::empty(), |merged, set| merged.sync(set))
}
