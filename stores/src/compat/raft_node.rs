//! The released node of the store `raft`: a [`RegionNode`] that keeps its one region and takes only requests for
//! registers, so that its messages and records fit the released types.

use std::{collections::BTreeMap, sync::Arc};

use serde_json::Value as Json;

use crate::{
    Change, Effect, EffectsOf, Key, Load, Membership, RegisterRequest, RequestId, Setting, Store,
    StoreName, StoreNode,
    raft::{
        FIRST_GROUP, Inspected, Message, Reads,
        freshness::Answered,
        log::Entry,
        message::{Consensus, Place, Record},
        state::Command,
    },
    regions::{Envelope, GroupPlace, GroupRecord, Operation, Outcome, RegionNode, Request},
};

/// A linearizable store of registers with one Raft group.
#[derive(Debug)]
pub struct Raft(RegionNode);

fn entry<A: Clone, B>(entry: &Entry<A>, convert: fn(A) -> B) -> Arc<Entry<B>> {
    let command = match entry.command.clone() {
        Command::Nothing => Command::Nothing,
        Command::Members(members) => Command::Members(members),
        Command::Act {
            request,
            oldest,
            key,
            act,
            numbered,
        } => Command::Act {
            request,
            oldest,
            key,
            act: convert(act),
            numbered,
        },
    };
    Arc::new(Entry {
        term: entry.term,
        command,
    })
}

fn record<A: Clone, B>(record: Record<A>, convert: fn(A) -> B) -> Record<B> {
    match record {
        Record::Starts(starts) => Record::Starts(starts),
        Record::Promise(hard_state) => Record::Promise(hard_state),
        Record::Disks(disks) => Record::Disks(disks),
        Record::Wishes(changes) => Record::Wishes(changes),
        Record::Snapshot(snapshot) => Record::Snapshot(snapshot),
        Record::Entry(found) => Record::Entry(entry(&found, convert)),
    }
}

fn rpc<A: Clone, B>(body: Consensus<A>, convert: fn(A) -> B) -> Consensus<B> {
    use Consensus::{
        Append, Appended, HandOver, Install, Mismatch, RequestVote, SoundOut, TakeOver, Vote,
        WouldVote,
    };
    match body {
        RequestVote { last, resigned } => RequestVote { last, resigned },
        Vote { granted } => Vote { granted },
        SoundOut { last } => SoundOut { last },
        WouldVote => WouldVote,
        HandOver { term } => HandOver { term },
        TakeOver { term } => TakeOver { term },
        Append {
            previous,
            entries,
            committed,
            round,
        } => {
            let entries = entries.iter().map(|each| entry(each, convert)).collect();
            Append {
                previous,
                entries,
                committed,
                round,
            }
        }
        Install { snapshot, round } => Install { snapshot, round },
        Appended { matched, round } => Appended { matched, round },
        Mismatch { from, round } => Mismatch { from, round },
    }
}

fn message<A: Clone, B, R, S>(
    message: Message<A, R>,
    operation: fn(A) -> B,
    response: fn(R) -> S,
) -> Message<B, S> {
    use Message::{Ask, Change, Consensus, First, IsFirst, Remove, Tell};
    match message {
        Consensus { term, disk, body } => Consensus {
            term,
            disk,
            body: rpc(body, operation),
        },
        Ask {
            request,
            oldest,
            what,
        } => Ask {
            request,
            oldest,
            what: what.map(operation),
        },
        Tell {
            request,
            answer,
            basis,
        } => Tell {
            request,
            answer: response(answer),
            basis,
        },
        Change { disk, change } => Change { disk, change },
        Remove { node } => Remove { node },
        IsFirst { disk } => IsFirst { disk },
        First { disk, vouches, own } => First { disk, vouches, own },
    }
}

impl Raft {
    /// Calls the node, and converts its effects.
    fn call<T>(
        &mut self,
        effects: &mut EffectsOf<Self>,
        call: impl FnOnce(&mut RegionNode, &mut EffectsOf<RegionNode>) -> T,
    ) -> T {
        let mut inner = Vec::new();
        let result = call(&mut self.0, &mut inner);
        effects.extend(inner.into_iter().filter_map(|effect| {
            Some(match effect {
                Effect::Reply(id, response) => Effect::Reply(id, response.into()),
                Effect::Send(to, envelope) => Effect::Send(
                    to,
                    message(
                        envelope.into_single()?,
                        Operation::into_register,
                        Outcome::into_register,
                    ),
                ),
                Effect::Persist(place, GroupRecord(found)) => {
                    Effect::Persist(place.place, record(found, Operation::into_register))
                }
                Effect::Remove(place) => Effect::Remove(place.place),
                Effect::Sync => Effect::Sync,
                Effect::SetTimer(after, timer) => Effect::SetTimer(after, timer),
            })
        }));
        result
    }

    /// Starts an election in `term` or a later one, unless this node already leads.
    pub fn stand_in_term(&mut self, term: u64, effects: &mut EffectsOf<Self>) {
        self.call(effects, |node, effects| node.stand_in_term(term, effects));
    }

    /// Installs these registers as a snapshot with this last index and term, if the node is alone and has no data.
    pub fn begin_with(
        &mut self,
        registers: BTreeMap<Key, Json>,
        last: (u64, u64),
        effects: &mut EffectsOf<Self>,
    ) -> bool {
        self.call(effects, |node, effects| {
            node.begin_with(registers, last, effects)
        })
    }

    /// Compacts the log up to `up_to`. Returns the snapshot's last included index and term.
    pub fn take_snapshot(&mut self, up_to: u64, effects: &mut EffectsOf<Self>) -> (u64, u64) {
        self.call(effects, |node, effects| node.take_snapshot(up_to, effects))
    }

    /// Inspects the node and a key. O(entries + log keys).
    pub fn inspected(&self, key: &Key) -> Inspected {
        let group = self.0.first_group();
        group.inspected(group.state().value(key).cloned(), |each| {
            entry(each, Operation::into_register)
        })
    }
}

impl StoreNode for Raft {
    type Request = RegisterRequest;
    type Answer = Answered;
    type Message = Message;
    type Place = Place;
    type Record = Record;

    const BATCHES_TEAR: bool = true;

    fn create(setting: Setting) -> Self {
        Self::new(StoreName::Raft(Reads::default()), setting)
    }

    fn new(store: StoreName, setting: Setting) -> Self {
        Self::build(store.into(), setting)
    }

    fn build(store: Store, setting: Setting) -> Self {
        Self(RegionNode::build(store, setting).with_split_size(usize::MAX))
    }

    fn start(
        &mut self,
        found: &mut dyn Iterator<Item = (Place, Record)>,
        effects: &mut EffectsOf<Self>,
    ) {
        let group = FIRST_GROUP;
        let mut found = found.map(|(place, found)| {
            (
                GroupPlace { group, place },
                GroupRecord(record(found, Operation::from)),
            )
        });
        self.call(effects, |node, effects| node.start(&mut found, effects));
    }

    fn request(
        &mut self,
        id: RequestId,
        request: RegisterRequest,
        wall_ns: &mut dyn FnMut() -> u64,
        effects: &mut EffectsOf<Self>,
    ) {
        self.call(effects, |node, effects| {
            node.request(id, Request::Register(request), wall_ns, effects);
        });
    }

    fn message(&mut self, from: u32, received: &Message, effects: &mut EffectsOf<Self>) {
        let envelope = Envelope::single(message(
            received.clone(),
            Operation::from,
            Outcome::Register,
        ));
        self.call(effects, |node, effects| {
            node.message(from, &envelope, effects);
        });
    }

    fn timer(&mut self, timer: u32, effects: &mut EffectsOf<Self>) {
        self.call(effects, |node, effects| node.timer(timer, effects));
    }

    fn change_members(&mut self, change: Change, effects: &mut EffectsOf<Self>) {
        self.call(effects, |node, effects| {
            node.change_members(change, effects);
        });
    }

    fn remove_member(&mut self, dead: u32, effects: &mut EffectsOf<Self>) {
        self.call(effects, |node, effects| node.remove_member(dead, effects));
    }

    fn membership(&self) -> Option<Membership> {
        self.0.membership()
    }

    fn situations(&self) -> Vec<(&'static str, u64)> {
        self.0.situations()
    }

    fn load(&self) -> Load {
        self.0.load()
    }
}
