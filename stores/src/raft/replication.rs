//! How the logs of all nodes become equal, and when an entry is committed.

use std::{collections::VecDeque, ops::RangeInclusive, sync::Arc};

use super::{
    Effects, LOYALTY, Raft, Role, Safeguard,
    configuration::{Member, Members},
    freshness::Because,
    identity::{Asked, Position},
    log::{Entry, Snapshot},
    message::{Consensus, Place, Record},
    requests::PendingRead,
    state::Command,
};
use crate::{Effect, RegisterAct, RegisterAnswer};

/// The most entries in a message.
const MOST_ENTRIES: usize = 64;

/// A snapshot is taken after at least this many entries, or as many as there are keys and clients, so that it costs no
/// more than they do.
const FEWEST_IN_SNAPSHOT: u64 = 32;

/// After how many ticks without an answer from a majority a leader gives up.
const MOST_SILENT: u32 = 2 * LOYALTY;

/// What a leader knows in its term.
#[derive(Debug)]
pub(super) struct Leader {
    /// The nodes by position. Its own element is not used.
    followers: Vec<Progress>,
    /// The number of its latest question whether it still leads.
    pub(super) round: u64,
    /// Everything that may have been committed in earlier terms is committed when this index is.
    pub(super) began: u64,
    /// The reads that wait for an answer to such a question, in order.
    pub(super) reads: VecDeque<PendingRead>,
    /// For how many ticks no majority has answered.
    silent: u32,
    /// Until then nobody else can be elected, by its wall clock.
    pub(super) lease_until_ns: u64,
}

/// What a leader knows of a node's log.
#[derive(Clone, Debug)]
struct Progress {
    /// The number of its disk, of which alone the rest is true.
    disk: u64,
    /// The first round that began after the leader had heard from this disk.
    first_round: u64,
    /// The first entry that was not sent yet.
    next: u64,
    /// Up to this entry its log is equal to the leader's.
    matched: u64,
    /// The latest round that it has answered.
    round: u64,
    /// For how many ticks it has not answered.
    unheard: u32,
}

impl Leader {
    /// A leader who knows nothing of the others yet and whose log ends with this index.
    pub(super) fn new(nodes: u32, last: u64) -> Self {
        let unknown = Progress {
            disk: Member::FIRST_DISK,
            first_round: 0,
            next: last + 1,
            matched: 0,
            round: 0,
            unheard: u32::MAX,
        };
        Self {
            followers: vec![unknown; nodes as usize],
            round: 0,
            began: 0,
            reads: VecDeque::new(),
            silent: 0,
            lease_until_ns: 0,
        }
    }

    /// What it knows of a member, unless it has heard from another disk of that node since.
    fn progress(&self, member: Member) -> Option<&Progress> {
        let follower = self.followers.get(member.node as usize)?;
        (follower.disk == member.disk).then_some(follower)
    }

    /// The greatest number that a majority has reached, if the leader itself has reached `own`.
    fn of_majority(
        &self,
        members: &Members,
        (myself, own): (Member, u64),
        number: impl Fn(&Progress) -> u64,
    ) -> u64 {
        members.reached(|member| {
            if member == myself {
                own
            } else {
                self.progress(member).map_or(0, &number)
            }
        })
    }

    /// The latest round in which a majority has said that the leader still leads.
    pub(super) fn confirmed(&self, members: &Members, myself: Member) -> u64 {
        self.of_majority(members, (myself, self.round), |follower| follower.round)
    }

    /// Whether a majority of these members has answered in the latest so many ticks.
    pub(super) fn is_heard_by(&self, members: &Members, myself: Member, ticks: u32) -> bool {
        let answers = |follower: &Progress| (follower.unheard <= ticks).into();
        self.of_majority(members, (myself, 1), answers) > 0
    }

    /// Whether a node has the whole log, up to the last entry.
    pub(super) fn has_all(&self, member: Member, last: u64) -> bool {
        let progress = self.progress(member);
        progress.is_some_and(|follower| follower.matched == last)
    }

    /// Whether a node lacks no more of these entries than a message takes.
    pub(super) fn is_close(&self, member: Member, committed: u64) -> bool {
        let progress = self.progress(member);
        progress.is_some_and(|follower| follower.matched + MOST_ENTRIES as u64 > committed)
    }

    /// Whether a majority has confirmed this term since the leader first heard from a node's disk.
    ///
    /// If so, no earlier disk of that node has won a later term. Otherwise the new disk could stand for such a term, and
    /// count late copies of the votes for the old one: a vote does not name the candidate's disk.
    pub(super) fn is_confirmed_since(
        &self,
        disk: Member,
        members: &Members,
        myself: Member,
    ) -> bool {
        let progress = self.progress(disk);
        progress.is_some_and(|follower| follower.first_round <= self.confirmed(members, myself))
    }
}

impl Raft {
    /// Begins its term as the leader.
    pub(super) fn begin_term(&mut self, effects: &mut Effects) {
        let last = self.log.last().index;
        if let (Role::Leader(leader), true) = (
            &mut self.role,
            self.omitted != Some(Safeguard::NoOpAtTermStart),
        ) {
            // Who commits entries of earlier terms by counting needs none of its own.
            leader.began = last + u64::from(self.omitted != Some(Safeguard::CommitCurrentTermOnly));
        }
        if self.omitted != Some(Safeguard::NoOpAtTermStart)
            && self.omitted != Some(Safeguard::CommitCurrentTermOnly)
        {
            self.propose(Command::Nothing, None, effects);
        }
        self.give_a_sign_of_life(effects);
    }

    /// Puts a command into the log, and sends it to all.
    pub(super) fn propose(
        &mut self,
        command: Command,
        asked: Option<Asked>,
        effects: &mut Effects,
    ) {
        let is_write = matches!(&command, Command::Act { act, .. } if act.changes_always());
        let entry = Arc::new(Entry {
            term: self.promise.term,
            command,
        });
        let index = self.log.push(Arc::clone(&entry));
        effects.push(Effect::Persist(Place::Entry(index), Record::Entry(entry)));
        self.sync(effects);
        if let (Some(asked), true, false) = (
            asked,
            is_write,
            self.omitted != Some(Safeguard::CommitBeforeResponse),
        ) {
            self.tell(asked, RegisterAnswer::Done, Because::Logged, effects);
        } else if let Some(asked) = asked {
            self.proposed.insert(index, (self.promise.term, asked));
        }
        self.send_entries_to_all(effects);
        self.commit(effects);
    }

    pub(super) fn send_entries_to_all(&mut self, effects: &mut Effects) {
        for peer in self.peers() {
            self.send_entries(peer, effects);
        }
    }

    /// Sends a follower what it was not sent yet, or nothing, as a sign of life.
    fn send_entries(&mut self, peer: u32, effects: &mut Effects) {
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        let (round, committed) = (leader.round, self.committed);
        let Some(follower) = leader.followers.get_mut(peer as usize) else {
            return;
        };
        let snapshot = self.log.snapshot();
        let previous = self.log.position(follower.next.saturating_sub(1));
        let body = if let Some(previous) = previous {
            let entries = self.log.from(follower.next, MOST_ENTRIES);
            follower.next += entries.len() as u64;
            Consensus::Append {
                previous,
                entries,
                committed,
                round,
            }
        } else {
            follower.next = snapshot.last.index + 1;
            let snapshot = snapshot.clone();
            Consensus::Install { snapshot, round }
        };
        self.send(peer, body, effects);
    }

    /// Tells the others that it still leads, and gives up if no majority answers for long.
    pub(super) fn give_a_sign_of_life(&mut self, effects: &mut Effects) {
        let myself = self.myself();
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        for follower in &mut leader.followers {
            follower.unheard = follower.unheard.saturating_add(1);
        }
        leader.silent += 1;
        if leader.is_heard_by(self.log.members(), myself, leader.silent) {
            leader.silent = 0;
        }
        // Who relies on too long a lease does not give up before it ends.
        let most = MOST_SILENT
            * if self.omitted != Some(Safeguard::ShortLease) {
                1
            } else {
                3
            };
        if leader.silent > most {
            self.leader = None;
            self.follow();
            return;
        }
        self.ask_who_follows(effects);
    }

    /// Begins another round, in which a majority must answer before a read is answered.
    pub(super) fn ask_who_follows(&mut self, effects: &mut Effects) {
        if let Role::Leader(leader) = &mut self.role {
            leader.round += 1;
        }
        self.send_entries_to_all(effects);
    }

    /// Handles a follower's answer: up to where its log is equal, or from where on it needs entries.
    pub(super) fn hear_of(
        &mut self,
        from: Member,
        matched: Result<u64, u64>,
        round: u64,
        effects: &mut Effects,
    ) {
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        let Some(follower) = leader.followers.get_mut(from.node as usize) else {
            return;
        };
        if follower.disk != from.disk {
            // What the disk before had is lost.
            (follower.disk, follower.matched, follower.round) = (from.disk, 0, 0);
            follower.first_round = leader.round + 1;
        }
        follower.unheard = 0;
        let is_late = round < follower.round;
        follower.round = follower.round.max(round);
        match matched {
            Ok(matched) => {
                follower.matched = follower.matched.max(matched);
                follower.next = follower.next.max(matched + 1);
                if follower.next <= self.log.last().index {
                    self.send_entries(from.node, effects);
                }
            }
            Err(index) if index < follower.next && !is_late => {
                follower.next = index.max(1);
                self.send_entries(from.node, effects);
            }
            Err(_) => {}
        }
        self.commit(effects);
        self.answer_reads(effects);
    }

    /// Commits what a majority has.
    fn commit(&mut self, effects: &mut Effects) {
        let Role::Leader(leader) = &self.role else {
            return;
        };
        let own = (self.myself(), self.log.last().index);
        let members = self.log.members();
        let index = leader.of_majority(members, own, |follower| follower.matched);
        let term = self.log.position(index).map(|position| position.term);
        // An entry of an earlier term can still be replaced, although a majority has it (figure 8 of the paper). It is
        // committed together with the first one of this term.
        let is_safe = term == Some(self.promise.term)
            || self.omitted == Some(Safeguard::CommitCurrentTermOnly);
        if index > self.committed && is_safe {
            self.carry_out(index, effects);
            self.go_on_with_change(effects);
        }
    }

    /// Applies the entries up to an index to the state, and answers those who wait for them.
    fn carry_out(&mut self, index: u64, effects: &mut Effects) {
        while self.committed < index {
            let Some(entry) = self.log.entry(self.committed + 1).cloned() else {
                break;
            };
            self.committed += 1;
            if let Command::Members(members) = &entry.command {
                self.note_removed(members, effects);
            }
            let state = Arc::make_mut(&mut self.state);
            if self.omitted == Some(Safeguard::DeduplicateRequests) {
                state.forget_requests();
            }
            let answer = state.apply(&entry.command, self.committed);
            // Another leader may have committed the entry, or put another one in its place.
            if let Some((term, asked)) = self.proposed.remove(&self.committed)
                && let Some(answer) = answer
                && term == entry.term
            {
                self.tell(asked, answer, Because::Logged, effects);
            }
        }
        self.answer_those_behind(effects);
        self.answer_reads(effects);
        self.shorten(effects);
    }

    /// Puts a snapshot in the place of the entries that were carried out, if they are many.
    fn shorten(&mut self, effects: &mut Effects) {
        let many = if self.omitted != Some(Safeguard::SessionsInSnapshots) {
            FEWEST_IN_SNAPSHOT.max(self.state.size() as u64)
        } else {
            // Where a snapshot loses something, many of them show it soon.
            FEWEST_IN_SNAPSHOT / 8
        };
        let last = self.log.position(self.committed);
        let (Some(last), true) = (
            last,
            self.committed - self.log.snapshot().last.index >= many,
        ) else {
            return;
        };
        self.mechanisms.shortened += 1;
        let mut state = Arc::clone(&self.state);
        if self.omitted == Some(Safeguard::SessionsInSnapshots) {
            Arc::make_mut(&mut state).forget_requests();
        }
        let snapshot = Snapshot {
            last,
            state,
            members: self.log.members_at(self.committed).clone(),
        };
        self.begin_log_with(snapshot, effects);
    }

    pub(super) fn begin_log_with(&mut self, snapshot: Snapshot, effects: &mut Effects) {
        let last = snapshot.last.index;
        let gone = self.log.begin_with(snapshot.clone());
        let remove = |entries: RangeInclusive<u64>, effects: &mut Effects| {
            let places = entries.rev().map(Place::Entry);
            effects.extend(places.map(Effect::Remove));
        };
        // A crash may keep only the first of these changes. Entries of another history must not follow the snapshot.
        remove((last + 1).max(*gone.start())..=*gone.end(), effects);
        effects.push(Effect::Persist(Place::Snapshot, Record::Snapshot(snapshot)));
        remove(*gone.start()..=last.min(*gone.end()), effects);
    }

    /// Follows a leader from which it has heard in this term.
    fn hear_leader(&mut self, leader: u32) {
        self.follow();
        self.leader = Some(leader);
        self.loyal = LOYALTY;
        self.be_patient();
    }

    /// Takes the entries that a leader sends, if the one before them is there.
    pub(super) fn take_entries(
        &mut self,
        from: u32,
        (mut previous, entries): (Position, &[Arc<Entry>]),
        (committed, round): (u64, u64),
        effects: &mut Effects,
    ) {
        self.hear_leader(from);
        let matched = previous.index + entries.len() as u64;
        let snapshot = self.log.snapshot().last;
        // Committed entries are the same everywhere.
        let known = snapshot.index.saturating_sub(previous.index);
        let known = usize::try_from(known).unwrap_or(usize::MAX);
        let entries = entries.get(known..).unwrap_or_default();
        if known > 0 {
            previous = snapshot;
        }
        if self.log.position(previous.index) != Some(previous) {
            let from_there = self.first_in_doubt(previous.index);
            let body = Consensus::Mismatch {
                from: from_there,
                round,
            };
            self.send(from, body, effects);
            return;
        }
        let mut is_new = false;
        for (index, entry) in (previous.index + 1..).zip(entries) {
            let here = self.log.entry(index).map(|entry| entry.term);
            if here == Some(entry.term) {
                continue;
            }
            self.drop_from(index, effects);
            self.log.push(Arc::clone(entry));
            let record = Record::Entry(Arc::clone(entry));
            effects.push(Effect::Persist(Place::Entry(index), record));
            is_new = true;
        }
        if is_new {
            self.sync(effects);
        }
        self.send(from, Consensus::Appended { matched, round }, effects);
        self.carry_out(committed.min(matched), effects);
    }

    /// The index from which on its log may differ from the leader's, who has another entry at `index`: the whole
    /// term of the entry is in doubt.
    fn first_in_doubt(&self, index: u64) -> u64 {
        let last = self.log.last().index;
        if index > last {
            return last + 1;
        }
        let term = |index| self.log.position(index).map(|position| position.term);
        let (mut first, doubtful) = (index, term(index));
        while first > self.committed + 1 && term(first - 1) == doubtful {
            first -= 1;
        }
        first
    }

    /// Removes the entries from an index on, the last one first: a crash may keep only some of the removals.
    fn drop_from(&mut self, index: u64, effects: &mut Effects) {
        while self.log.last().index >= index && self.log.len() > 0 {
            effects.push(Effect::Remove(Place::Entry(self.log.last().index)));
            self.log.pop();
            self.mechanisms.replaced += 1;
        }
    }

    /// Takes a leader's snapshot, unless it has more already.
    pub(super) fn install(
        &mut self,
        from: u32,
        snapshot: &Snapshot,
        round: u64,
        effects: &mut Effects,
    ) {
        self.hear_leader(from);
        let matched = snapshot.last.index;
        if matched > self.committed {
            self.mechanisms.installed += 1;
            self.committed = matched;
            self.proposed = self.proposed.split_off(&(matched + 1));
            self.state = Arc::clone(&snapshot.state);
            let snapshot = snapshot.clone().with_members(self.nodes);
            self.begin_log_with(snapshot, effects);
            self.sync(effects);
            self.answer_those_behind(effects);
        }
        self.send(from, Consensus::Appended { matched, round }, effects);
    }
}

impl RegisterAct {
    /// Whether it changes the key whatever is there.
    const fn changes_always(&self) -> bool {
        matches!(self, Self::Write(_) | Self::Delete)
    }
}
