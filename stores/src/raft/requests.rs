//! Clients' requests: any node takes them, and the leader answers them.

use super::{
    Effects, Raft, Reads, Role, Safeguard,
    freshness::{Answered, Basis, Because, Clock, Freshness, Moment},
    identity::Asked,
    message::Message,
    state::Command,
};
use crate::{Effect, Key, RegisterAct, RegisterAnswer, RegisterRequest, RequestId};

/// After how many ticks a node gives up a request.
const MOST_TICKS: u32 = 25;

/// After how many ticks without an answer a node asks the same leader again: a message may be lost.
const AGAIN: u32 = 4;

/// How long a leader answers reads by itself after a majority has followed it, by its own clock. The others are loyal
/// for four ticks at least, so its clock may be a third too slow. It must not jump back.
const LEASE_NS: u64 = 50_000_000;

/// A request that a node has not answered yet.
#[derive(Clone, Debug)]
pub(super) struct Waiting {
    what: RegisterRequest,
    /// When it came, if the answer tells how new this node's state is.
    began: Option<Moment>,
    ticks: u32,
    /// The latest term in which a leader was asked.
    asked_in: Option<u64>,
}

/// A read at the leader.
#[derive(Debug)]
pub(super) struct PendingRead {
    pub(super) asked: Asked,
    key: Key,
    /// The entries up to this one must have been carried out.
    index: u64,
    /// A majority must have answered this round.
    round: u64,
    /// When it was asked for, by the leader's wall clock, if that begins a lease.
    began_ns: Option<u64>,
}

/// How long a lease is with a planted bug: another leader may be elected in that time.
const LONG_LEASE_NS: u64 = 10 * LEASE_NS;

impl Raft {
    /// Takes a client's request, and sees to it that the leader carries it out.
    pub(super) fn asked(
        &mut self,
        id: RequestId,
        what: RegisterRequest,
        wall_ns: Clock<'_>,
        effects: &mut Effects,
    ) {
        let now = self.moment_of(&what, wall_ns);
        let is_careless =
            what.act == RegisterAct::Read && self.omitted == Some(Safeguard::LeaderOnlyReads);
        let may_answer = is_careless.then_some(Because::Reached);
        if let Some(because) = may_answer.or_else(|| self.may_answer(&what, now)) {
            effects.push(Effect::Reply(id, self.answer_here(&what.key, because)));
        } else if self.omitted != Some(Safeguard::AtomicTransactions) {
            self.pass_on(id, what, now, Some(wall_ns), effects);
        } else {
            self.ask_in_parts(id, what, wall_ns, effects);
        }
    }

    /// Asks the leader, and goes on asking until there is an answer or too much time has passed. A follower that needs no more
    /// than an entry of the log waits for that first, until its next tick.
    pub(super) fn pass_on(
        &mut self,
        id: RequestId,
        what: RegisterRequest,
        began: Option<Moment>,
        wall_ns: Option<Clock<'_>>,
        effects: &mut Effects,
    ) {
        let needs = what.needs_entry();
        let waiting = Waiting {
            what,
            began,
            ticks: 0,
            asked_in: None,
        };
        self.waiting.insert(id, waiting);
        if let Some(index) = needs.filter(|_| self.leader != Some(self.me)) {
            self.behind.insert((index, id));
        } else {
            self.ask_leader(id, wall_ns, effects);
        }
    }

    /// Takes a request out of those that wait for an answer.
    fn take_waiting(&mut self, id: RequestId) -> Option<Waiting> {
        let waiting = self.waiting.remove(&id)?;
        if let Some(index) = waiting.what.needs_entry() {
            self.behind.remove(&(index, id));
        }
        Some(waiting)
    }

    /// Answers the reads that waited for an entry which was carried out now.
    pub(super) fn answer_those_behind(&mut self, effects: &mut Effects) {
        while let Some((index, id)) = self.behind.first().copied()
            && index <= self.committed
        {
            let Some(waiting) = self.take_waiting(id) else {
                return;
            };
            let answered = self.answer_here(&waiting.what.key, Because::Reached);
            self.reply(id, answered, effects);
        }
    }

    fn reply(&mut self, id: RequestId, answered: Answered, effects: &mut Effects) {
        if self.omitted != Some(Safeguard::AtomicTransactions) {
            effects.push(Effect::Reply(id, answered));
        } else {
            self.answer_part(id, answered, effects);
        }
    }

    /// Asks the leader, if one is known, or carries the request out as the leader.
    fn ask_leader(&mut self, id: RequestId, wall_ns: Option<Clock<'_>>, effects: &mut Effects) {
        let oldest = self
            .waiting
            .first_key_value()
            .map_or(id, |(first, _)| *first);
        let (Some(waiting), Some(leader)) = (self.waiting.get_mut(&id), self.leader) else {
            return;
        };
        waiting.asked_in = Some(self.promise.term);
        let what = waiting.what.clone();
        let request = Asked {
            node: self.me,
            life: self.life,
            id,
        };
        if leader == self.me {
            self.lead(request, oldest, what, wall_ns, effects);
            return;
        }
        self.mechanisms.passed_on += 1;
        let ask = Message::Ask {
            request,
            oldest,
            what,
        };
        effects.push(Effect::Send(leader, ask));
    }

    /// Carries out a request as the leader. There is no clock for a request from another node. If it does not lead any
    /// more, the node that was asked will find the next leader.
    pub(super) fn lead(
        &mut self,
        request: Asked,
        oldest: u64,
        RegisterRequest {
            key,
            act,
            numbered,
            reads,
            ..
        }: RegisterRequest,
        wall_ns: Option<Clock<'_>>,
        effects: &mut Effects,
    ) {
        if !matches!(self.role, Role::Leader(_)) {
            return;
        }
        let reads = reads.unwrap_or(self.reads);
        if act == RegisterAct::Read && reads != Reads::Log {
            let wall_ns = wall_ns.filter(|_| reads == Reads::Lease);
            self.read(request, key, wall_ns, effects);
            return;
        }
        let command = Command::Act {
            request,
            oldest,
            key,
            act,
            numbered: numbered.filter(|_| self.omitted != Some(Safeguard::DeduplicateRetries)),
        };
        self.propose(command, Some(request), effects);
    }

    /// Reads a key as the leader, without an entry in the log. With a clock it may answer by a lease.
    fn read(&mut self, asked: Asked, key: Key, wall_ns: Option<Clock<'_>>, effects: &mut Effects) {
        let now_ns = wall_ns.map(|now| now());
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        let knows_all = self.committed >= leader.began;
        let by_lease = now_ns.is_some_and(|now| now < leader.lease_until_ns);
        if knows_all && by_lease || self.omitted == Some(Safeguard::ReadIndex) {
            self.mechanisms.by_lease += u64::from(by_lease);
            let answer = self.state.value(&key);
            self.tell(asked, answer, Because::Leased, effects);
            return;
        }
        leader.reads.push_back(PendingRead {
            asked,
            key,
            index: self.committed.max(leader.began),
            round: leader.round + 1,
            began_ns: now_ns,
        });
        self.ask_who_follows(effects);
        self.answer_reads(effects);
    }

    /// Answers the reads for which a majority has said that it still leads.
    pub(super) fn answer_reads(&mut self, effects: &mut Effects) {
        let myself = self.myself();
        while let Role::Leader(leader) = &mut self.role {
            let confirmed = leader.confirmed(self.log.members(), myself);
            let is_ready =
                |read: &mut PendingRead| read.round <= confirmed && read.index <= self.committed;
            let Some(read) = leader.reads.pop_front_if(is_ready) else {
                return;
            };
            if let Some(from_ns) = read.began_ns {
                let is_short = self.omitted != Some(Safeguard::ShortLease);
                leader.lease_until_ns = from_ns + if is_short { LEASE_NS } else { LONG_LEASE_NS };
            }
            let answer = self.state.value(&read.key);
            self.tell(read.asked, answer, Because::Confirmed, effects);
        }
    }

    /// Tells the node that a client has asked what the answer is.
    pub(super) fn tell(
        &mut self,
        request: Asked,
        answer: RegisterAnswer,
        because: Because,
        effects: &mut Effects,
    ) {
        let basis = self.basis(because);
        if request.node == self.me {
            self.answer(request, answer, basis, effects);
        } else {
            let tell = Message::Tell {
                request,
                answer,
                basis,
            };
            effects.push(Effect::Send(request.node, tell));
        }
    }

    /// Answers a client, unless that was done, or was asked in an earlier life.
    pub(super) fn answer(
        &mut self,
        request: Asked,
        answer: RegisterAnswer,
        basis: Basis,
        effects: &mut Effects,
    ) {
        if request.life != self.life {
            return;
        }
        let Some(waiting) = self.take_waiting(request.id) else {
            return;
        };
        if let Some(began) = waiting.began {
            self.learn(began, basis.index);
        }
        let basis = Some(basis);
        self.reply(request.id, Answered { answer, basis }, effects);
    }

    /// Asks again for what was not answered, since the leader or a message may be gone, and gives up what has waited for
    /// too long.
    pub(super) fn ask_again(&mut self, effects: &mut Effects) {
        let (term, leads) = (self.promise.term, self.leader == Some(self.me));
        let (mut again, mut given_up) = (Vec::new(), Vec::new());
        for (id, waiting) in &mut self.waiting {
            waiting.ticks += 1;
            if waiting.ticks > MOST_TICKS {
                given_up.push(*id);
                continue;
            }
            let is_asked = waiting.asked_in == Some(term);
            if !is_asked || !leads && waiting.ticks.is_multiple_of(AGAIN) {
                again.push(*id);
            }
        }
        for id in given_up {
            let asked_in = self.take_waiting(id).and_then(|waiting| waiting.asked_in);
            let answer = match asked_in {
                // Nobody else has heard of it.
                None => RegisterAnswer::Unavailable,
                Some(_) => RegisterAnswer::Unknown,
            };
            self.reply(id, answer.into(), effects);
        }
        for id in again {
            self.ask_leader(id, None, effects);
        }
    }
}

impl RegisterRequest {
    /// The entry that a node must have carried out to answer it, if that is all it needs.
    const fn needs_entry(&self) -> Option<u64> {
        match self.fresh {
            Some(Freshness::After(index)) => Some(index),
            _ => None,
        }
    }
}
