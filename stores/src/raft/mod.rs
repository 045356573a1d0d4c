//! A linearizable store of registers: all nodes carry out the same log of requests, which they agree on by Raft
//! (Ongaro and Ousterhout 2014).
//!
//! One node leads. It puts each write into its log, sends the entry to the others, and answers when a majority
//! has it on storage. If the others hear nothing from it for a while, they elect another leader, which has every
//! entry that was answered, since a majority votes for nobody whose log is behind.
//!
//! - [`log`]: the entries, and the snapshot that takes the place of old ones.
//! - [`state`]: what the entries do, and why a request that arrives twice is carried out once.
//! - `election`: terms, votes, and how long a node is loyal to a leader.
//! - `replication`: how the logs become equal, and when an entry is committed.
//! - [`configuration`]: who decides.
//! - `members`: how nodes leave and join.
//! - `disks`: why a node that has lost its disk does no harm.
//! - `requests`: clients' requests at any node, and the three ways to read the latest value.
//! - [`freshness`]: reads of older values, which any node answers.
//! - `rules`: the ways to read, and the safeguards that planted bugs omit.
//!
//! A node has no clock but its ticks. Only a leader that answers reads by a lease uses the wall clock.

pub mod configuration;
mod disks;
mod election;
pub mod freshness;
mod hooks;
pub mod identity;
mod inspected;
pub mod log;
mod mechanisms;
mod members;
pub mod message;
mod parts;
mod replication;
mod requests;
mod rules;
pub mod state;

pub use inspected::{Inspected, NodeRole};
pub(super) use mechanisms::mechanisms;
pub use message::Message;
pub(crate) use rules::Safeguard;
pub use rules::{Reads, UnknownReads};

#[doc(hidden)]
pub use crate::compat::RaftRules as Rules;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use sibcheck_base::time::Nanos;

use super::{
    Change, Effect, EffectsOf, Load, Membership, RegisterRequest, RequestId, Setting, Store,
    StoreName, StoreNode,
};
use configuration::{Disks, Member, Wishes};
use disks::Vouching;
use freshness::{Answered, LacksNothing};
use identity::{Asked, Life};
use log::{Log, Snapshot};
use mechanisms::MechanismCounts;
use message::{Consensus, Place, Promise, Record};
use parts::InParts;
use replication::Leader;
use requests::Waiting;
use state::State;

/// The effects of a node.
pub(crate) type Effects = EffectsOf<Raft>;

/// A node of the store.
#[derive(Debug)]
pub struct Raft {
    me: u32,
    nodes: u32,
    reads: Reads,
    /// The safeguard that a planted bug omits.
    omitted: Option<Safeguard>,
    life: Life,
    disks: Disks,
    /// Who has vouched for its disk.
    vouching: Vouching,
    wishes: Wishes,
    promise: Promise,
    log: Log,
    /// The state after the committed entries.
    state: Arc<State>,
    /// The index of the last committed entry.
    committed: u64,
    role: Role,
    /// The leader of this term, if it is known.
    leader: Option<u32>,
    /// For how many more ticks it votes for nobody, since it has heard from a leader.
    loyal: u32,
    /// After how many more ticks without a leader it stands for election.
    patience: u32,
    /// Who waits for which entry that it has proposed as a leader, with the term of the entry.
    proposed: BTreeMap<u64, (u64, Asked)>,
    /// The clients' requests that it has not answered yet.
    waiting: BTreeMap<RequestId, Waiting>,
    /// Those of them that wait until the entry with this index is carried out here.
    behind: BTreeSet<(u64, RequestId)>,
    /// What it knows of how new its state is.
    lacks_nothing: Option<LacksNothing>,
    /// How many ticks it has lived.
    ticks: u64,
    /// The transactions that a planted bug carries out in parts.
    parts: InParts,
    mechanisms: MechanismCounts,
}

/// What a node does in its term.
#[derive(Debug)]
enum Role {
    Follower,
    /// It hears of no leader, and these would vote for it.
    Hopeful(BTreeSet<Member>),
    /// It stands for election and has these votes.
    Candidate(BTreeSet<Member>),
    Leader(Leader),
}

/// The time between two ticks, at which a leader gives a sign of life.
pub(super) const TICK: Nanos = Nanos::from_millis(20);

/// The time in which most likely another leader is found.
pub(super) const RECOVERY: Nanos = TICK.times(15);

/// For how many ticks a node votes for nobody after it has heard from a leader. A lease is shorter than that.
const LOYALTY: u32 = 5;

/// The only timer.
const TICKS: u32 = 0;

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
        Self {
            me: setting.position,
            nodes: u32::try_from(setting.cluster.len())
                .unwrap_or(u32::MAX)
                .max(1),
            reads: store.base().reads(),
            omitted: store.mutation().omitted(),
            life: Life {
                disk: setting.disk,
                starts: 0,
            },
            disks: Disks::FIRST,
            vouching: Vouching::new(),
            wishes: Wishes::default(),
            promise: Promise::default(),
            log: Log::default(),
            state: Arc::default(),
            committed: 0,
            role: Role::Follower,
            leader: None,
            loyal: 0,
            patience: 0,
            proposed: BTreeMap::new(),
            waiting: BTreeMap::new(),
            behind: BTreeSet::new(),
            lacks_nothing: None,
            ticks: 0,
            parts: InParts::new(),
            mechanisms: MechanismCounts::default(),
        }
    }

    fn start(&mut self, found: &mut dyn Iterator<Item = (Place, Record)>, effects: &mut Effects) {
        let (mut snapshot, mut entries) = (Snapshot::default(), BTreeMap::new());
        for (place, record) in found {
            match (place, record) {
                (_, Record::Starts(starts)) => self.life.starts = starts,
                (_, Record::Promise(promise)) => self.promise = promise,
                (_, Record::Disks(disks)) => self.disks = disks,
                (_, Record::Wishes(wishes)) => self.wishes = wishes,
                (_, Record::Snapshot(found)) => snapshot = found,
                (Place::Entry(index), Record::Entry(entry)) => {
                    entries.insert(index, entry);
                }
                // No other combination is ever written.
                (_, Record::Entry(_)) => {}
            }
        }
        let snapshot = snapshot.with_members(self.nodes);
        self.committed = snapshot.last.index;
        self.state = Arc::clone(&snapshot.state);
        self.log = Log::recovered(snapshot, entries.into_iter().collect());
        if self.life.starts > 0 {
            // It may have heard from a leader just before it ended.
            self.loyal = LOYALTY;
        } else {
            self.begin_with_empty_disk(effects);
        }
        self.life.starts += 1;
        effects.push(Effect::Persist(
            Place::Starts,
            Record::Starts(self.life.starts),
        ));
        effects.push(Effect::Sync);
        self.be_patient();
        if self.nodes == 1 {
            self.stand_for_election(None, effects);
            return;
        }
        effects.push(Effect::SetTimer(TICK, TICKS));
        if !self.disks.is_known() {
            self.ask_about_disk(effects);
        }
    }

    fn request(
        &mut self,
        id: RequestId,
        request: RegisterRequest,
        wall_ns: &mut dyn FnMut() -> u64,
        effects: &mut Effects,
    ) {
        self.asked(id, request, wall_ns, effects);
    }

    fn message(&mut self, from: u32, message: &Message, effects: &mut Effects) {
        match message {
            Message::Ask {
                request,
                oldest,
                what,
            } => self.lead(*request, *oldest, what.clone(), None, effects),
            Message::Tell {
                request,
                answer,
                basis,
            } => self.answer(*request, answer.clone(), *basis, effects),
            Message::Consensus { term, disk, body } => {
                let from = Member {
                    node: from,
                    disk: *disk,
                };
                self.agree(from, *term, body, effects);
            }
            Message::Change { disk, change } => {
                let member = Member {
                    node: from,
                    disk: *disk,
                };
                self.change(member, *change, effects);
            }
            Message::Remove { node } => self.remove(*node, effects),
            Message::IsFirst { disk } => self.tell_about_disk(from, *disk, effects),
            Message::First { disk, vouches, own } => {
                self.hear_about_disk((from, *own), (*disk, *vouches), effects);
            }
        }
    }

    fn timer(&mut self, _: u32, effects: &mut Effects) {
        effects.push(Effect::SetTimer(TICK, TICKS));
        self.ticks += 1;
        self.ask_again(effects);
        if !self.disks.is_known() {
            self.ask_about_disk(effects);
            return;
        }
        self.ask_for_changes(effects);
        if matches!(self.role, Role::Leader(_)) {
            self.give_a_sign_of_life(effects);
            return;
        }
        self.loyal = self.loyal.saturating_sub(1);
        self.patience = self.patience.saturating_sub(1);
        if self.patience == 0 && self.may_lead() {
            self.sound_out(effects);
        }
    }

    fn change_members(&mut self, change: Change, effects: &mut Effects) {
        self.wish_for(change, effects);
    }

    fn remove_member(&mut self, node: u32, effects: &mut Effects) {
        self.wish_gone(node, effects);
    }

    fn membership(&self) -> Option<Membership> {
        Some(self.known_membership())
    }

    fn situations(&self) -> Vec<(&'static str, u64)> {
        self.mechanisms.named(self.reads)
    }

    fn load(&self) -> Load {
        self.mechanisms.load()
    }
}

impl Raft {
    fn peers(&self) -> impl Iterator<Item = u32> + use<> {
        let me = self.me;
        (0..self.nodes).filter(move |node| *node != me)
    }

    /// Sends a message of the present term.
    fn send(&self, to: u32, body: Consensus, effects: &mut Effects) {
        let (term, disk) = (self.promise.term, self.disks.number());
        let message = Message::Consensus { term, disk, body };
        effects.push(Effect::Send(to, message));
    }

    /// Makes everything durable that was written, before what follows leaves the node.
    fn sync(&self, effects: &mut Effects) {
        if self.omitted != Some(Safeguard::SyncBeforeSend) {
            effects.push(Effect::Sync);
        }
    }

    /// Handles a message of the protocol for consensus.
    fn agree(&mut self, from: Member, term: u64, body: &Consensus, effects: &mut Effects) {
        if !self.disks.is_known() {
            return;
        }
        let disturbs = match body {
            Consensus::RequestVote { resigned, .. } => *resigned != Some(self.promise.term),
            Consensus::SoundOut { .. } => true,
            _ => false,
        };
        if disturbs && self.is_loyal() {
            // Even the term is ignored, so a candidate that is cut off from the leader alone does not bring it down.
            return;
        }
        if term > self.promise.term {
            self.enter(term, effects);
        }
        if term < self.promise.term {
            // The answer has the present term, from which the sender learns that its own is over.
            match body {
                Consensus::RequestVote { .. } | Consensus::SoundOut { .. } => {
                    self.send(from.node, Consensus::Vote { granted: false }, effects);
                }
                Consensus::Append { .. } | Consensus::Install { .. } => {
                    // Nothing of the request is echoed: its sender may lead again, and rounds restart in each term.
                    let rejection = Consensus::Mismatch { from: 0, round: 0 };
                    self.send(from.node, rejection, effects);
                }
                _ => {}
            }
            return;
        }
        match body {
            Consensus::RequestVote { last, .. } => self.vote(from, *last, effects),
            Consensus::Vote { granted } => self.count_vote(from, *granted, effects),
            Consensus::SoundOut { last } => self.encourage(from, *last, effects),
            Consensus::WouldVote => self.count_wanted(from, effects),
            Consensus::HandOver { term } => self.hand_over(from, *term, effects),
            Consensus::TakeOver { term } => self.take_over(*term, effects),
            Consensus::Append {
                previous,
                entries,
                committed,
                round,
            } => {
                let entries = (*previous, &**entries);
                self.take_entries(from.node, entries, (*committed, *round), effects);
            }
            Consensus::Install { snapshot, round } => {
                self.install(from.node, snapshot, *round, effects);
            }
            Consensus::Appended { matched, round } => {
                self.hear_of(from, Ok(*matched), *round, effects);
            }
            // It rejects a request of an earlier term, so it says nothing about this term's log or rounds.
            Consensus::Mismatch { from: 0, .. } => {}
            Consensus::Mismatch { from: index, round } => {
                self.hear_of(from, Err(*index), *round, effects);
            }
        }
    }
}
