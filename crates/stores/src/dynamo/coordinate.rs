//! How a node coordinates writes, and its unfinished operations.

use std::collections::BTreeMap;

use sibcheck_base::sorting::Gather as _;
use sibcheck_clocks::{Dot, DottedVersionVector, DvvSet, VectorClock};

use crate::{
    DottedStore, Effect, Key, RequestId, SiblingAnswer, SiblingStore, StoreError, StoredValue,
    safeguards::Safeguard,
};

use super::{
    Dynamo, Effects, OpId, WriteOutcome,
    load::bytes_of,
    message::{Body, Write},
    participants::{InPlaceOf, are_enough, others},
    record::Incarnation,
    rules::{ActorNames, Durable},
};

/// The most bytes of a key with its siblings and known events, as JSON, that a write may make. A node reads lines that
/// have room for as many of all owners, before and after a change of the members: each may have accepted other siblings
/// while they did not hear each other.
const MAX_KEY_BYTES: u64 = 8_000_000;

/// Rounds after which an operation is given up. Seven whole rounds are longer than a request and its answer
/// take over the slowest links. Otherwise a node behind one would be suspected for ever, and sloppy reads would
/// miss what only it has.
const LATE: u64 = 8;

/// Rounds for which forwarded writes are remembered: longer than any message is under way.
const REMEMBERED: u64 = 512;

/// An unfinished operation, and the round in which it began.
#[derive(Clone, Debug)]
pub(super) struct Pending<V> {
    pub(super) task: PendingTask<V>,
    pub(super) round: u64,
}

/// An unfinished operation.
#[derive(Clone, Debug)]
pub(super) enum PendingTask<V> {
    /// A write that this node coordinates. Waits for nodes to have it on storage.
    Write {
        waiter: Waiter,
        key: Key,
        value: V,
        stamp: DottedVersionVector,
        /// How many nodes must have it; all owners if there are fewer.
        wanted: u8,
        /// The participants, each with the owners for which it answers, and whether the write is durable
        /// there.
        participants: BTreeMap<u32, (InPlaceOf, bool)>,
        acknowledged: bool,
    },
    /// A read. Waits for nodes to send their data for the key.
    Read {
        id: RequestId,
        key: Key,
        /// How many nodes must answer; all owners if there are fewer.
        wanted: u8,
        /// The participants, each with the owners for which it answers, and its answer.
        participants: BTreeMap<u32, (InPlaceOf, Option<DvvSet<V>>)>,
        /// The result that the client gets when enough nodes have it.
        result: Option<DvvSet<V>>,
        answered: bool,
    },
    /// A write that was forwarded. Waits for its coordinator.
    Forward { id: RequestId, key: Key, to: u32 },
    /// A hand-off. Waits for the owner to have the sets on storage.
    HandOff {
        to: u32,
        sets: Vec<(Key, DvvSet<V>)>,
    },
}

/// Who waits for the outcome of a write.
#[derive(Clone, Copy, Debug)]
pub(super) enum Waiter {
    /// A client.
    Client(RequestId),
    /// A node that forwarded it.
    Node(u32, OpId),
    /// Nobody any more: it was acknowledged before it had to be written again.
    Nobody,
}

impl<V: StoredValue> Dynamo<V> {
    /// Begins a client's write: coordinates it, or forwards it to a node that can.
    pub(super) fn write(&mut self, id: RequestId, write: Write<V>, effects: &mut Effects<V>) {
        let nodes = self.participants(&write.key);
        if nodes.iter().any(|(node, _)| *node == self.position) {
            self.coordinate(Waiter::Client(id), write, None, effects);
            return;
        }
        let healthy = nodes
            .iter()
            .find(|(node, _)| !self.suspected.contains(node));
        if let Some(&coordinator) = healthy.or(nodes.first()) {
            self.forward(id, coordinator, write, effects);
        } else {
            let why = "all owners of the key were removed, and others do not own it yet; try again";
            answer(
                id,
                write.key,
                WriteOutcome::Refused(why.to_owned()),
                effects,
            );
        }
    }

    /// Forwards a write to a coordinator. If that node does not answer, no other one is asked: it may have
    /// done the write, and the same value under a second dot would be a sibling of itself.
    fn forward(
        &mut self,
        id: RequestId,
        (to, places): (u32, InPlaceOf),
        write: Write<V>,
        effects: &mut Effects<V>,
    ) {
        self.mechanisms.forwarded += 1;
        let op = self.begin(PendingTask::Forward {
            id,
            key: write.key.clone(),
            to,
        });
        let to_life = self
            .incarnations
            .get(&to)
            .copied()
            .unwrap_or(Incarnation::FIRST);
        let body = Body::Forward {
            op,
            to_life,
            write,
            instead_of: others(to, places).next(),
        };
        self.send(to, body, effects);
    }

    /// Coordinates a write for another node, unless it may have done so before.
    pub(super) fn take_forwarded(
        &mut self,
        from: u32,
        op: OpId,
        to_life: Incarnation,
        write: &Write<V>,
        instead_of: Option<u32>,
        effects: &mut Effects<V>,
    ) {
        if to_life != self.incarnation() {
            // This node may have done the write in an earlier incarnation.
            let outcome = WriteOutcome::Unknown;
            self.send(from, Body::Forwarded { op, outcome }, effects);
        } else if self.forwarded.insert((from, op), self.round).is_none()
            || !self.safeguards.has(Safeguard::DeduplicateRequests)
        {
            self.coordinate(Waiter::Node(from, op), write.clone(), instead_of, effects);
        }
    }

    /// Handles the outcome of a write that this node forwarded.
    pub(super) fn forwarded(&mut self, op: OpId, outcome: &WriteOutcome, effects: &mut Effects<V>) {
        let Some(Pending {
            task: PendingTask::Forward { id, key, .. },
            ..
        }) = self.pending.remove(&op)
        else {
            return;
        };
        answer(id, key, outcome.clone(), effects);
    }

    /// Coordinates a write, unless its key would grow too large to be sent to other nodes.
    fn coordinate(
        &mut self,
        waiter: Waiter,
        write: Write<V>,
        instead_of: Option<u32>,
        effects: &mut Effects<V>,
    ) {
        if self.is_too_large(&write) {
            let why = format!(
                "the siblings of a key may have {} MB together, and with this value they would have more: \
                 replace siblings with the context of a read, or write less",
                MAX_KEY_BYTES / 1_000_000
            );
            self.answer(waiter, write.key, WriteOutcome::Refused(why), effects);
        } else {
            self.give_dot(waiter, write, instead_of, effects);
        }
    }

    /// Whether a write would make its key too large. One that makes a key smaller never does. O(bytes).
    fn is_too_large(&self, write: &Write<V>) -> bool {
        let before = self.set(&write.key);
        let size = bytes_of(&before);
        if size + bytes_of(write) <= MAX_KEY_BYTES {
            return false;
        }
        let after = before.event(&self.actor(), write.value.clone(), &write.context);
        let after = after.map_or(0, |after| bytes_of(&(&write.key, after)));
        after > MAX_KEY_BYTES && after > size
    }

    /// Gives the value of a write a new dot, and sends it to all owners of the key. `instead_of` is
    /// the owner for which this node stands in, if the node that forwarded the write suspects one.
    fn give_dot(
        &mut self,
        waiter: Waiter,
        write: Write<V>,
        instead_of: Option<u32>,
        effects: &mut Effects<V>,
    ) {
        let Write {
            key,
            context,
            value,
            quorum,
        } = write;
        let nodes = self.participants_instead_of(&key, instead_of);
        if nodes.iter().all(|(node, _)| *node != self.position) {
            let why = "this node does not own the key any more, or does not yet; try again";
            self.answer(waiter, key, WriteOutcome::Refused(why.to_owned()), effects);
            return;
        }
        self.renew_names(effects);
        let before = self.kept.get(&key).and_then(|kept| kept.actor.as_ref());
        let actor = self.actor_after(before);
        let kept = self.kept.entry(key.clone()).or_default();
        let deletes_all = value.is_tombstone() && !self.safeguards.has(Safeguard::DeleteByContext);
        let superseded = if deletes_all {
            &kept.set.join().merge(&context)
        } else {
            &context
        };
        let written = kept.set.event(&actor, value.clone(), superseded);
        let stamp = written.and_then(|set| {
            let dot = Dot::new(actor.clone(), set.count(&actor))?;
            let stamp = DottedVersionVector::new(dot, context)?;
            Ok((set, stamp))
        });
        let (set, stamp) = match stamp {
            Ok(made) => made,
            Err(error) => {
                self.answer(
                    waiter,
                    key,
                    WriteOutcome::Refused(error.to_string()),
                    effects,
                );
                return;
            }
        };
        kept.set = set;
        kept.actor = Some(actor);
        // A coordinator that stands in for an owner keeps a hint for it.
        let own = nodes.iter().filter(|(node, _)| *node == self.position);
        kept.hints
            .extend(own.flat_map(|(node, places)| others(*node, *places)));
        self.count_dot(effects);
        self.persist(&key, effects);
        if self.rules.durable == Durable::First {
            effects.push(Effect::Sync);
        }
        let op = self.begin(PendingTask::Write {
            waiter,
            key,
            value,
            stamp,
            wanted: quorum.unwrap_or(self.quorums.writes).max(1),
            participants: BTreeMap::new(),
            acknowledged: false,
        });
        self.send_write(op, nodes, effects);
    }

    /// Sends the key's whole set to all nodes that must have a write.
    fn send_write(&mut self, op: OpId, nodes: Vec<(u32, InPlaceOf)>, effects: &mut Effects<V>) {
        let own = self.position;
        let Some(Pending {
            task: PendingTask::Write {
                key, participants, ..
            },
            ..
        }) = self.pending.get_mut(&op)
        else {
            return;
        };
        *participants = nodes
            .iter()
            .map(|&(node, places)| (node, (places, node == own)))
            .gather();
        let key = key.clone();
        let set = self.set(&key);
        for (node, places) in nodes {
            let instead_of: Vec<u32> = others(node, places).collect();
            self.mechanisms.stood_in += u64::from(!instead_of.is_empty());
            if node != own {
                let body = Body::Store {
                    op,
                    key: key.clone(),
                    set: set.clone(),
                    instead_of,
                };
                self.send(node, body, effects);
            }
        }
        self.advance_write(op, effects);
    }

    /// After a change of view, repeats unanswered reads and writes with the nodes that count now. Answers
    /// under an earlier view count no more.
    pub(super) fn resend_pending(&mut self, effects: &mut Effects<V>) {
        let ops: Vec<OpId> = self.pending.keys().copied().collect();
        for op in ops {
            match self.pending.get(&op).map(|pending| &pending.task) {
                Some(PendingTask::Read { answered, .. }) => {
                    if *answered {
                        self.pending.remove(&op);
                    } else {
                        self.send_fetches(op, effects);
                    }
                }
                Some(PendingTask::Write {
                    waiter,
                    key,
                    stamp,
                    acknowledged,
                    participants,
                    ..
                }) => {
                    let waiter = *waiter;
                    let key = key.clone();
                    let dot = stamp.dot();
                    if *acknowledged {
                        let missed = missed(participants);
                        self.pending.remove(&op);
                        self.remember(&key, missed.into_iter(), effects);
                    } else if self.set(&key).count(dot.actor()) < dot.counter() {
                        // The node has handed the key off and forgotten it, so it has nothing to send.
                        cov_mark::hit!(a_written_key_was_handed_off);
                        self.pending.remove(&op);
                        self.answer(waiter, key, WriteOutcome::Unknown, effects);
                    } else {
                        let nodes = self.participants(&key);
                        self.send_write(op, nodes, effects);
                    }
                }
                Some(PendingTask::HandOff { .. }) => {
                    self.pending.remove(&op);
                }
                Some(PendingTask::Forward { .. }) | None => {}
            }
        }
    }

    /// Handles a node's message that it has something on storage.
    pub(super) fn stored(
        &mut self,
        from: u32,
        op: OpId,
        ahead: &VectorClock,
        effects: &mut Effects<V>,
    ) {
        match self.pending.get_mut(&op) {
            Some(Pending {
                task: PendingTask::Write { key, stamp, .. },
                ..
            }) if self.rules.names == ActorNames::Renewed
                && self.kept.get(key).is_some_and(|kept| {
                    let actor = stamp.dot().actor();
                    kept.actor.as_ref() == Some(actor)
                        && ahead.get(actor.as_str()) > kept.set.count(actor)
                }) =>
            {
                self.write_again(op, effects);
            }
            Some(Pending {
                task: PendingTask::Write { participants, .. },
                ..
            }) => {
                if let Some((_, durable)) = participants.get_mut(&from) {
                    *durable = true;
                }
                self.advance_write(op, effects);
            }
            Some(Pending {
                task: PendingTask::HandOff { .. },
                ..
            }) => self.handed_off(op, effects),
            Some(Pending {
                task: PendingTask::Read { .. },
                ..
            }) => self.written_back(op, from, effects),
            _ => {}
        }
    }

    /// Gives a value another dot under a new name, since others know its dot from before: they take the value for one
    /// that was superseded.
    fn write_again(&mut self, op: OpId, effects: &mut Effects<V>) {
        let Some(PendingTask::Write {
            waiter,
            key,
            value,
            stamp,
            wanted,
            acknowledged,
            ..
        }) = self.pending.remove(&op).map(|pending| pending.task)
        else {
            return;
        };
        let dot = stamp.dot();
        // The value must not become a sibling of itself. If it is the only one under its old name, its event can be
        // superseded; otherwise its copy goes when this node hears what the others know.
        let set = self.set(&key);
        let mut rows = set.rows();
        let is_alone = rows.any(|(actor, _, values)| actor == dot.actor() && values == 1);
        let mut context = stamp.past().clone();
        if is_alone {
            context = context.with_entry(dot.actor(), dot.counter());
        }
        self.is_outdated = true;
        let write = Write {
            key,
            context,
            value,
            quorum: Some(wanted),
        };
        let waiter = if acknowledged { Waiter::Nobody } else { waiter };
        self.give_dot(waiter, write, None, effects);
    }

    /// Acknowledges a write when enough nodes have it on storage, and ends it when all have.
    fn advance_write(&mut self, op: OpId, effects: &mut Effects<V>) {
        let owners = self.owners_on_rings();
        let rule = self.rules.enough;
        let Some(Pending {
            task:
                PendingTask::Write {
                    waiter,
                    key,
                    stamp,
                    wanted,
                    participants,
                    acknowledged,
                    ..
                },
            ..
        }) = self.pending.get_mut(&op)
        else {
            return;
        };
        let enough = owners.map(|owners| rule(owners.min(*wanted)));
        let durable = participants.values().filter(|(_, durable)| *durable);
        let all = durable.clone().count() == participants.len();
        if are_enough(durable.map(|(places, _)| places), enough) && !*acknowledged {
            *acknowledged = true;
            let waiter = *waiter;
            let key = key.clone();
            let outcome = WriteOutcome::Written(stamp.clone());
            self.reap_early(&key, effects);
            self.answer(waiter, key, outcome, effects);
        }
        if all {
            self.pending.remove(&op);
        }
    }

    /// Reports the outcome of a write to the client or the node that waits for it.
    fn answer(&self, waiter: Waiter, key: Key, outcome: WriteOutcome, effects: &mut Effects<V>) {
        match waiter {
            Waiter::Client(id) => answer(id, key, outcome, effects),
            Waiter::Node(node, op) => self.send(node, Body::Forwarded { op, outcome }, effects),
            Waiter::Nobody => {}
        }
    }

    /// Gives up operations that have taken too long. Nodes that did not answer are suspected from then on,
    /// and hints are kept for owners that may have missed a write.
    pub(super) fn give_up_late(&mut self, effects: &mut Effects<V>) {
        let round = self.round;
        self.forwarded
            .retain(|_, arrived| round.saturating_sub(*arrived) < REMEMBERED);
        let late = |pending: &Pending<V>| round.saturating_sub(pending.round) >= LATE;
        let late: Vec<OpId> = self
            .pending
            .iter()
            .filter(|(_, pending)| late(pending))
            .map(|(op, _)| *op)
            .collect();
        for op in late {
            match self.pending.remove(&op).map(|pending| pending.task) {
                Some(PendingTask::Read {
                    id,
                    key,
                    participants,
                    answered,
                    ..
                }) => {
                    let silent = participants
                        .iter()
                        .filter(|(_, (_, answer))| answer.is_none());
                    self.suspected.extend(silent.map(|(node, _)| *node));
                    if !answered {
                        effects.push(Effect::Reply(id, SiblingAnswer::Unknown));
                    }
                    self.repair(&key, participants, effects);
                }
                Some(PendingTask::Write {
                    waiter,
                    key,
                    participants,
                    acknowledged,
                    ..
                }) => {
                    if !acknowledged {
                        self.answer(waiter, key.clone(), WriteOutcome::Unknown, effects);
                    }
                    let silent = participants.iter().filter(|(_, (_, durable))| !durable);
                    self.suspected.extend(silent.map(|(node, _)| *node));
                    let missed = missed(&participants);
                    self.remember(&key, missed.into_iter(), effects);
                }
                Some(PendingTask::Forward { id, key, to }) => {
                    self.suspected.insert(to);
                    answer(id, key, WriteOutcome::Unknown, effects);
                }
                Some(PendingTask::HandOff { to, .. }) => {
                    self.handing_off_to.remove(&to);
                    self.suspected.insert(to);
                }
                None => {}
            }
        }
    }
}

/// The owners for which no node has acknowledged a write.
fn missed(participants: &BTreeMap<u32, (InPlaceOf, bool)>) -> Vec<u32> {
    let silent = participants.values().filter(|(_, durable)| !durable);
    silent
        .flat_map(|(places, _)| places.iter().flatten().copied())
        .collect()
}

/// Answers a client's write.
fn answer<V: StoredValue>(
    id: RequestId,
    key: Key,
    outcome: WriteOutcome,
    effects: &mut Effects<V>,
) {
    let answer = match outcome {
        WriteOutcome::Written(stamp) => SiblingAnswer::Written {
            key,
            context: DottedStore::<()>::write_context(&stamp),
            stamp,
        },
        WriteOutcome::Refused(why) => SiblingAnswer::Refused(StoreError::Coordinator(why)),
        WriteOutcome::Unknown => SiblingAnswer::Unknown,
    };
    effects.push(Effect::Reply(id, answer));
}
