//! The state of a node, and how it handles requests, messages and timers.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use sibcheck_base::time::Nanos;
use sibcheck_clocks::{Actor, DvvSet, VectorClock};

use crate::{
    Change, Effect, Key, Load, Membership, RequestId, Setting, SiblingAnswer, SiblingRequest,
    Store, StoreError, StoreNode, StoredValue,
    safeguards::{Safeguard, Safeguards},
};

use super::{
    Effects, Message, OpId, Place, Quorums, Record, Ring,
    coordinate::{Pending, PendingTask},
    gossip::Gossip,
    load::LoadCounters,
    mechanisms::MechanismCounts,
    members::{ReadyReport, is_deleted},
    message::{Body, Write},
    record::{Dots, Identity, Incarnation, KeyRecord},
    ring,
    rules::{Hints, Rules, Trees},
    tree::{Tree, digest},
    view::View,
};

/// A node of a Dynamo-style cluster.
#[derive(Debug)]
pub struct Dynamo<V> {
    pub(super) name: Actor,
    /// Its position in the cluster.
    pub(super) position: u32,
    pub(super) disk: u64,
    pub(super) peers: Vec<u32>,
    pub(super) quorums: Quorums,
    pub(super) rules: Rules<V>,
    pub(super) safeguards: Safeguards,
    pub(super) identity: Identity,
    /// The number of this start, see [`StoreNode::mark_start`].
    pub(super) start: u64,
    /// Whether it found no records when it started.
    pub(super) is_new_disk: bool,
    /// Whether others know dots of this node that it does not remember giving out.
    pub(super) is_outdated: bool,
    /// The nodes that have told since this start how many dots of this node they know of.
    pub(super) confirmed: BTreeSet<u32>,
    /// How many dots each node has given out, by position.
    pub(super) dots: Arc<Vec<Dots>>,
    /// The ring with every node of the cluster as a member.
    pub(super) everybody: Arc<Ring>,
    /// The node's view of the members.
    pub(super) view: View,
    /// The ring of the members.
    pub(super) ring: Arc<Ring>,
    /// The ring after the pending change, if it changes the members.
    pub(super) next_ring: Option<Arc<Ring>>,
    /// The change of membership that was last requested of it.
    pub(super) requested_change: Option<Change>,
    /// Whether that was requested since it started.
    pub(super) is_change_requested_since_start: bool,
    /// Nodes that it was told to remove by force, each with the round in which it was.
    pub(super) removing: BTreeMap<u32, u64>,
    /// What the operator should know.
    pub(super) notices: Vec<String>,
    /// For the claimant: the reports of members that use the pending view.
    pub(super) ready: BTreeMap<u32, ReadyReport>,
    /// For the claimant: nodes that have left and handed everything over.
    pub(super) emptied: BTreeSet<u32>,
    /// Keys that it has handed over to all new owners during the pending change, with the hash of what it
    /// sent.
    pub(super) handed_over: BTreeMap<Key, u64>,
    /// The newest version of the view that each node is known to use.
    pub(super) versions: BTreeMap<u32, u64>,
    pub(super) kept: BTreeMap<Key, KeyRecord<V>>,
    /// The hints: for each owner, the keys that it must still be sent.
    pub(super) hinted: BTreeMap<u32, BTreeSet<Key>>,
    /// Keys that have only tombstones.
    pub(super) deleted: BTreeSet<Key>,
    /// For each peer, the ranges whose keys both own. Computed when first needed.
    pub(super) shared: Option<BTreeMap<u32, Vec<u32>>>,
    pub(super) tree: Tree,
    /// Unfinished operations.
    pub(super) pending: BTreeMap<OpId, Pending<V>>,
    /// Owners to which a hand-off is under way.
    pub(super) handing_off_to: BTreeSet<u32>,
    /// Writes that others forwarded, with the round in which each arrived, so that none is done twice.
    pub(super) forwarded: BTreeMap<(u32, OpId), u64>,
    /// The latest known incarnation of each other node.
    pub(super) incarnations: BTreeMap<u32, Incarnation>,
    /// The failure detector, if the store has one.
    pub(super) gossip: Option<Box<Gossip>>,
    /// Nodes that did not answer in time and have not been heard of since.
    pub(super) suspected: BTreeSet<u32>,
    /// Counts the rounds of background work.
    pub(super) round: u64,
    pub(super) mechanisms: MechanismCounts,
    pub(super) held: LoadCounters,
    every: Nanos,
    numbers: u64,
}

/// The only timer of a node.
const ROUND: u32 = 0;

/// Rounds from one comparison with a peer to the next.
const COMPARES: u64 = 8;

/// Rounds from one attempt to reap tombstones to the next.
const REAPS: u64 = 16;

// A crate that uses a method with `#[inline(never)]` calls the copy of a dependency, instead of compiling its own.
impl<V: StoredValue> StoreNode for Dynamo<V> {
    type Request = SiblingRequest<V>;
    type Answer = SiblingAnswer<V, sibcheck_clocks::DottedVersionVector>;
    type Message = Message<V>;
    type Place = Place;
    type Record = Record<V>;

    const BATCHES_TEAR: bool = true;

    fn create(setting: Setting) -> Self {
        Self::build(Store::DYNAMO, setting)
    }

    #[inline(never)]
    fn build(store: Store, setting: Setting) -> Self {
        let name = setting.name();
        let peers = setting.peers();
        let Setting {
            position,
            cluster,
            disk,
            anti_entropy,
        } = setting;
        let everybody = Arc::new(Ring::new((0..).zip(&*cluster), ring::TOKENS));
        let view = View::first(u32::try_from(cluster.len()).unwrap_or(u32::MAX));
        Self {
            name,
            position,
            disk,
            peers,
            quorums: store.quorums(),
            safeguards: Safeguards {
                omitted: store.mutation().omitted(),
            },
            rules: store.mutation().dynamo(),
            identity: Identity::default(),
            start: 0,
            is_new_disk: true,
            is_outdated: false,
            confirmed: BTreeSet::new(),
            dots: Arc::new(vec![Dots::default(); cluster.len()]),
            ring: Arc::clone(&everybody),
            next_ring: None,
            everybody,
            view,
            requested_change: None,
            is_change_requested_since_start: false,
            removing: BTreeMap::new(),
            notices: Vec::new(),
            ready: BTreeMap::new(),
            emptied: BTreeSet::new(),
            handed_over: BTreeMap::new(),
            versions: BTreeMap::new(),
            kept: BTreeMap::new(),
            hinted: BTreeMap::new(),
            deleted: BTreeSet::new(),
            shared: None,
            tree: Tree::default(),
            pending: BTreeMap::new(),
            handing_off_to: BTreeSet::new(),
            forwarded: BTreeMap::new(),
            incarnations: BTreeMap::new(),
            gossip: None,
            suspected: BTreeSet::new(),
            round: 0,
            mechanisms: MechanismCounts::default(),
            held: LoadCounters::default(),
            every: Nanos(anti_entropy.0 / COMPARES),
            numbers: 0,
        }
    }

    fn mark_start(&mut self, number: u64) {
        self.start = number;
    }

    #[inline(never)]
    fn start(
        &mut self,
        found: &mut dyn Iterator<Item = (Place, Record<V>)>,
        effects: &mut Effects<V>,
    ) {
        for (place, record) in found {
            match (place, record) {
                (_, Record::Identity(identity)) => {
                    self.identity = identity;
                    self.is_new_disk = false;
                }
                (_, Record::Membership(view, requested_change)) => {
                    self.view = view;
                    self.requested_change = requested_change;
                }
                (Place::Key(key), Record::Kept(kept)) => {
                    self.kept.insert(key, kept);
                }
                (Place::DotsOf(node), Record::Dots(dots)) => {
                    if let Some(known) = Arc::make_mut(&mut self.dots).get_mut(node as usize) {
                        *known = dots;
                    }
                }
                (_, Record::Kept(_) | Record::Dots(_)) => {}
            }
        }
        // An old copy does not know how often the node has started.
        self.identity.life = self.start.max(self.identity.life + 1);
        if self.is_new_disk && self.incarnation().disk > 0 {
            self.know_dots(self.position, Dots(self.incarnation().disk, 0), effects);
        }
        self.keep_identity(effects);
        self.form_rings();
        let keys: Vec<Key> = self.kept.keys().cloned().collect();
        for key in keys {
            self.note_set(&key);
            self.note_hints(&key);
        }
        if self.is_removed() && !self.kept.is_empty() {
            self.forget_all(effects);
        }
        self.hand_over(effects);
        if self.incarnation() != Incarnation::FIRST {
            // Peers must learn of the new incarnation: the node refuses forwarded writes that are meant for an
            // earlier one.
            for &peer in &self.peers {
                self.send(peer, Body::View(self.view.clone()), effects);
            }
        }
        self.begin_gossip(effects);
        if !self.peers.is_empty() {
            effects.push(Effect::SetTimer(self.every, ROUND));
        }
    }

    #[inline(never)]
    fn request(
        &mut self,
        id: RequestId,
        request: SiblingRequest<V>,
        _: &mut dyn FnMut() -> u64,
        effects: &mut Effects<V>,
    ) {
        let owners = self.quorums.among(self.ring.nodes()).owners;
        if let Some(quorum) = request.quorum()
            && (quorum == 0 || quorum > owners)
        {
            let error = StoreError::Quorum {
                asked: quorum,
                owners,
            };
            effects.push(Effect::Reply(id, SiblingAnswer::Refused(error)));
            return;
        }
        match request {
            SiblingRequest::Get { key, quorum } => self.read(id, &key, quorum, effects),
            SiblingRequest::Put {
                key,
                parents,
                value,
                quorum,
                ..
            } => {
                let context = parents
                    .iter()
                    .fold(VectorClock::new(), |joined, parent| joined.merge(parent));
                let write = Write {
                    key,
                    context,
                    value,
                    quorum,
                };
                self.write(id, write, effects);
            }
        }
    }

    #[inline(never)]
    fn message(&mut self, from: u32, message: &Message<V>, effects: &mut Effects<V>) {
        if let Some(known) = message.to_life
            && known > self.incarnation()
        {
            self.start_later_incarnation(known, effects);
        }
        self.compare_dots(from, message, effects);
        if self.safeguards.has(Safeguard::SuspicionEnds) {
            self.suspected.remove(&from);
        }
        let latest = self.incarnations.entry(from).or_insert(message.life);
        *latest = (*latest).max(message.life);
        if message.life < *latest && message.body.is_bound_to_view() {
            // The sender may have lost what it knew when it sent this. If it does not know of its later incarnation, it learns.
            self.send(from, Body::View(self.view.clone()), effects);
            return;
        }
        let knows_me = message.to_life == Some(self.incarnation());
        if knows_me {
            // A message from before this incarnation may name a view that was lost with a disk.
            let version = self.versions.entry(from).or_insert(message.view);
            *version = (*version).max(message.view);
        }
        if self.is_of_another_view(from, message, effects) {
            return;
        }
        match &message.body {
            Body::Store {
                op,
                key,
                set,
                instead_of,
            } => self.store(from, *op, (key, set), instead_of, effects),
            Body::HandOff { op, sets } => self.take_hand_off(from, *op, sets, effects),
            Body::Stored { op, ahead } => self.stored(from, *op, ahead, effects),
            Body::Fetch { op, key } => {
                self.sync_before_reading(effects);
                let set = self.set(key);
                self.send(from, Body::Fetched { op: *op, set }, effects);
            }
            Body::Fetched { op, set } => self.fetched(from, *op, set, effects),
            Body::Forward {
                op,
                to_life,
                write,
                instead_of,
            } => self.take_forwarded(from, *op, *to_life, write, *instead_of, effects),
            Body::Forwarded { op, outcome } => self.forwarded(*op, outcome, effects),
            Body::CompareAll { hash } => self.compare_all(from, *hash, effects),
            Body::Compare { parts } => self.compare(from, parts, effects),
            Body::CompareKeys { part, keys } => self.compare_keys(from, *part, keys, effects),
            Body::Differ { sets, wanted } => self.differ(from, sets, wanted, effects),
            Body::View(view) => self.hear_of_view(from, view, knows_me, effects),
            Body::Wish { change } => self.change(from, *change, effects),
            Body::Gossip { packet, suspects } => self.take_gossip(from, packet, suspects, effects),
            Body::Remove { nodes } => self.remove(nodes, effects),
            Body::Empty => {
                self.emptied.insert(from);
            }
            Body::WishReaping => self.begin_reaping(effects),
            Body::Ready { tombstones, held } => {
                let report = ReadyReport::of(tombstones, held);
                self.member_is_ready(from, report, effects);
            }
        }
    }

    /// Runs one round of background work, and sets the timer for the next one.
    #[inline(never)]
    fn timer(&mut self, _: u32, effects: &mut Effects<V>) {
        self.round += 1;
        self.give_up_late(effects);
        self.gossip(effects);
        self.advance_removals(effects);
        self.advance_membership_change(effects);
        self.hand_off(effects);
        if self.round.is_multiple_of(COMPARES) {
            self.compare_with_next(self.round / COMPARES, effects);
        }
        if self.round.is_multiple_of(REAPS) {
            self.look_for_tombstones(effects);
        }
        effects.push(Effect::SetTimer(self.every, ROUND));
    }

    #[inline(never)]
    fn change_members(&mut self, change: Change, effects: &mut Effects<V>) {
        self.request_change(change, effects);
    }

    #[inline(never)]
    fn remove_member(&mut self, node: u32, effects: &mut Effects<V>) {
        self.remove(&[node], effects);
    }

    fn take_notices(&mut self) -> Vec<String> {
        std::mem::take(&mut self.notices)
    }

    fn membership(&self) -> Option<Membership> {
        Some(self.known_membership())
    }

    fn reaps(nodes: u32) -> bool {
        nodes > 1
    }

    fn situations(&self) -> Vec<(&'static str, u64)> {
        self.mechanisms.named()
    }

    fn message_type(message: &Message<V>) -> Option<&'static str> {
        Some((&message.body).into())
    }

    #[inline(never)]
    fn local_reads(&self) -> Vec<(Key, Self::Answer)> {
        let read = |(key, kept): (&Key, &KeyRecord<V>)| {
            (
                key.clone(),
                super::reads::siblings(&kept.set).into_response(),
            )
        };
        self.kept.iter().map(read).collect()
    }

    fn load(&self) -> Load {
        self.held.named(self.identity)
    }

    #[inline(never)]
    fn bytes(message: &Message<V>) -> Option<u64> {
        Some(message.bytes())
    }
}

impl<V: StoredValue> Dynamo<V> {
    /// The siblings and known events of a key.
    pub(super) fn set(&self, key: &Key) -> DvvSet<V> {
        self.kept
            .get(key)
            .map_or_else(DvvSet::empty, |kept| kept.set.clone())
    }

    /// With blocking reads, makes this node's data durable before it answers: they wait until enough nodes
    /// have the result on storage.
    pub(super) fn sync_before_reading(&self, effects: &mut Effects<V>) {
        if self.quorums.blocking {
            effects.push(Effect::Sync);
        }
    }

    pub(super) fn send(&self, to: u32, body: Body<V>, effects: &mut Effects<V>) {
        self.held.note_sent(&body);
        let message = Message {
            life: self.incarnation(),
            to_life: self.incarnations.get(&to).copied(),
            dots: Arc::clone(&self.dots),
            view: self.view.version,
            body,
        };
        effects.push(Effect::Send(to, message));
    }

    /// Registers a new operation.
    pub(super) fn begin(&mut self, task: PendingTask<V>) -> OpId {
        self.numbers += 1;
        let op = OpId {
            life: self.incarnation(),
            number: self.numbers,
        };
        let round = self.round;
        self.pending.insert(op, Pending { task, round });
        op
    }

    /// Writes a changed key to storage, where the next sync makes it durable, and updates the tree and the
    /// list of hints.
    pub(super) fn persist(&mut self, key: &Key, effects: &mut Effects<V>) {
        self.note_set(key);
        self.note_hints(key);
        let Some(kept) = self.kept.get(key) else {
            return;
        };
        if self.rules.hints == Hints::InMemory && !self.owns(self.position, key) {
            return;
        }
        let record = Record::Kept(kept.clone());
        effects.push(Effect::Persist(Place::Key(key.clone()), record));
    }

    /// Updates the tree and the list of deleted keys after a key has changed.
    pub(super) fn note_set(&mut self, key: &Key) {
        let kept = self.kept.get(key);
        if let Some(kept) = kept {
            self.held.note_set(&kept.set);
        }
        if kept.is_some_and(|kept| is_deleted(&kept.set)) {
            self.deleted.insert(key.clone());
        } else {
            self.deleted.remove(key);
        }
        if let (Trees::WithoutTombstones, Some(kept)) = (self.rules.trees, kept)
            && kept.set.values().any(|(_, value)| value.is_tombstone())
        {
            return;
        }
        let digest = if self.safeguards.has(Safeguard::VersionsInDigests) {
            kept.map(|kept| digest(key, &kept.set))
        } else {
            kept.map(|_| digest(key, &DvvSet::<V>::empty()))
        };
        let place = ring::place(key.as_str().as_bytes());
        self.tree.set(self.ring.range(place), place, key, digest);
    }

    /// Updates the list of hints after a key has changed. O(nodes × log keys).
    pub(super) fn note_hints(&mut self, key: &Key) {
        let hints = self.kept.get(key).map(|kept| &kept.hints);
        for (owner, keys) in &mut self.hinted {
            if !hints.is_some_and(|hints| hints.contains(owner)) {
                keys.remove(key);
            }
        }
        for owner in hints.into_iter().flatten() {
            let keys = self.hinted.entry(*owner).or_default();
            keys.insert(key.clone());
        }
        self.hinted.retain(|_, keys| !keys.is_empty());
    }

    /// Forgets a key that it has handed off and does not own, or whose tombstones nobody needs. If it has
    /// written the key under one of its present actor names, it first takes new ones: otherwise it would reuse
    /// dots.
    pub(super) fn forget(&mut self, key: &Key, effects: &mut Effects<V>) {
        let Some(kept) = self.kept.remove(key) else {
            return;
        };
        self.note_set(key);
        self.note_hints(key);
        let keeps_name = self.rules.hints == Hints::SameName
            || !self.safeguards.has(Safeguard::NewNameAfterReaping)
                && self.owns(self.position, key);
        if self.has_written(&kept.set) && !keeps_name {
            self.take_new_name(effects);
        }
        effects.push(Effect::Remove(Place::Key(key.clone())));
    }
}
