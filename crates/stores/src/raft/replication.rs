//! Log replication by `AppendEntries` (paper §5.3), the commit rule (paper §5.4.2), and log compaction with
//! `InstallSnapshot` (paper §7). Also the leader's no-op (paper §8), heartbeats and `CheckQuorum` (thesis §6.2).

use std::{collections::VecDeque, ops::RangeInclusive, sync::Arc};

use super::{
    Effects, Group, LEADER_STICKINESS_TICKS, Role, Safeguard, StateMachine,
    configuration::{Member, Members},
    freshness::Because,
    identity::{Position, RequestKey},
    log::{Entry, Snapshot},
    message::{
        AppendAccepted, AppendEntries, AppendRejected, InstallSnapshot, NoOp, Place, Record,
    },
    requests::PendingRead,
    state::{Applying, Command},
};
use crate::Effect;

/// The maximum number of entries in one `AppendEntries`.
const MAX_ENTRIES_PER_MESSAGE: usize = 64;

/// Log compaction waits for this many entries, or for as many as the state machine has items if that is more, so that a
/// snapshot costs no more than the entries it replaces.
const MIN_COMPACTION_ENTRIES: u64 = 32;

/// `CheckQuorum`: a leader steps down after this many ticks without responses from a majority.
const CHECK_QUORUM_TICKS: u32 = 2 * LEADER_STICKINESS_TICKS;

/// The volatile state of a leader (paper, figure 2).
#[derive(Debug)]
pub(super) struct Leader<A> {
    /// The progress of each node, by position. The leader's own element is unused.
    followers: Vec<Progress>,
    /// The latest heartbeat round. Responses from a majority confirm the leadership as of that round.
    pub(super) round: u64,
    /// The index of this term's no-op. Once it is committed, so is everything that earlier terms may have committed.
    pub(super) no_op_index: u64,
    /// The `ReadIndex` reads that wait for their heartbeat round, in order.
    pub(super) pending_reads: VecDeque<PendingRead<A>>,
    /// The ticks since a majority last responded, for `CheckQuorum`.
    ticks_without_quorum: u32,
    /// The end of the lease by the leader's wall clock. No other leader can be elected before it.
    pub(super) lease_until_ns: u64,
}

/// A follower's replication progress, as its leader knows it.
#[derive(Clone, Debug)]
struct Progress {
    /// The number of the follower's disk. The other fields hold only for this disk.
    disk: u64,
    /// The first heartbeat round that started after the leader had heard from this disk.
    first_round: u64,
    /// `nextIndex`: the next entry to send.
    next_index: u64,
    /// `matchIndex`: the follower's log is known to match the leader's up to this index.
    match_index: u64,
    /// The latest heartbeat round that the follower has acknowledged.
    round: u64,
    /// The ticks since the follower's last response.
    ticks_since_response: u32,
}

impl<A> Leader<A> {
    /// The state of a newly elected leader whose log ends at `last_index`.
    pub(super) fn new(nodes: u32, last_index: u64) -> Self {
        let initial = Progress {
            disk: Member::FIRST_DISK,
            first_round: 0,
            next_index: last_index + 1,
            match_index: 0,
            round: 0,
            ticks_since_response: u32::MAX,
        };
        Self {
            followers: vec![initial; nodes as usize],
            round: 0,
            no_op_index: 0,
            pending_reads: VecDeque::new(),
            ticks_without_quorum: 0,
            lease_until_ns: 0,
        }
    }

    /// A member's progress, unless the leader has since heard from another disk of that node.
    fn progress(&self, member: Member) -> Option<&Progress> {
        let follower = self.followers.get(member.node as usize)?;
        (follower.disk == member.disk).then_some(follower)
    }

    /// The highest value that a quorum has reached, where the leader's value is `own`.
    fn quorum_value(
        &self,
        members: &Members,
        (myself, own): (Member, u64),
        value: impl Fn(&Progress) -> u64,
    ) -> u64 {
        members.quorum_value(|member| {
            if member == myself {
                own
            } else {
                self.progress(member).map_or(0, &value)
            }
        })
    }

    /// The latest heartbeat round that a quorum has acknowledged.
    pub(super) fn confirmed_round(&self, members: &Members, myself: Member) -> u64 {
        self.quorum_value(members, (myself, self.round), |follower| follower.round)
    }

    /// Whether a quorum of `members` has responded within the last `ticks` ticks.
    pub(super) fn is_quorum_active(&self, members: &Members, myself: Member, ticks: u32) -> bool {
        let is_active = |follower: &Progress| (follower.ticks_since_response <= ticks).into();
        self.quorum_value(members, (myself, 1), is_active) > 0
    }

    /// Whether a member's log matches the leader's up to `last_index`.
    pub(super) fn has_whole_log(&self, member: Member, last_index: u64) -> bool {
        let progress = self.progress(member);
        progress.is_some_and(|follower| follower.match_index == last_index)
    }

    /// Whether one `AppendEntries` can carry all committed entries that a member lacks (thesis §4.2.1).
    pub(super) fn is_caught_up(&self, member: Member, commit_index: u64) -> bool {
        let progress = self.progress(member);
        progress.is_some_and(|follower| {
            follower.match_index + MAX_ENTRIES_PER_MESSAGE as u64 > commit_index
        })
    }

    /// Whether a majority has confirmed this term since the leader first heard from a node's disk.
    ///
    /// If so, no earlier disk of that node has won a later term. Otherwise the new disk could campaign in such a term
    /// and count late copies of the votes for the old one: a vote does not name the candidate's disk.
    pub(super) fn is_confirmed_since(
        &self,
        member: Member,
        members: &Members,
        myself: Member,
    ) -> bool {
        let progress = self.progress(member);
        progress
            .is_some_and(|follower| follower.first_round <= self.confirmed_round(members, myself))
    }
}

impl<M: StateMachine> Group<M> {
    /// Starts a leader's term: appends a no-op entry and sends the first heartbeat.
    pub(super) fn start_leader_term(&mut self, effects: &mut Effects<M>) {
        let last = self.log.last().index;
        if let (Role::Leader(leader), true) = (
            &mut self.role,
            self.host.safeguards.has(Safeguard::NoOpAtTermStart),
        ) {
            // The planted bug that commits entries of earlier terms by counting replicas needs no no-op.
            leader.no_op_index =
                last + u64::from(self.host.safeguards.has(Safeguard::CommitCurrentTermOnly));
        }
        if self.host.safeguards.has(Safeguard::NoOpAtTermStart)
            && self.host.safeguards.has(Safeguard::CommitCurrentTermOnly)
        {
            self.propose(NoOp, None, effects);
        }
        self.broadcast_heartbeat(effects);
    }

    /// Appends a command to the leader's log and replicates it.
    pub(super) fn propose(
        &mut self,
        command: Command<M::Operation>,
        request_key: Option<RequestKey>,
        effects: &mut Effects<M>,
    ) {
        let early_response = match &command {
            Command::Act { act, .. }
                if !self.host.safeguards.has(Safeguard::CommitBeforeResponse) =>
            {
                M::blind_response(act)
            }
            _ => None,
        };
        let entry = Arc::new(Entry {
            term: self.hard_state.term,
            command,
        });
        let index = self.log.push(Arc::clone(&entry));
        effects.push(Effect::Persist(Place::Entry(index), Record::Entry(entry)));
        self.sync(effects);
        if let Some((request_key, response)) = request_key.zip(early_response) {
            self.respond(request_key, response, Because::Logged, effects);
        } else if let Some(request_key) = request_key {
            self.proposals
                .insert(index, (self.hard_state.term, request_key));
        }
        self.broadcast_append_entries(effects);
        self.advance_commit_index(effects);
    }

    pub(super) fn broadcast_append_entries(&mut self, effects: &mut Effects<M>) {
        for peer in self.host.peers() {
            self.send_append_entries(peer, effects);
        }
    }

    /// Sends `AppendEntries` from a follower's `next_index` on; without entries it is a heartbeat. Sends
    /// `InstallSnapshot` instead if those entries were compacted.
    fn send_append_entries(&mut self, peer: u32, effects: &mut Effects<M>) {
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        let (round, commit_index) = (leader.round, self.commit_index);
        let Some(follower) = leader.followers.get_mut(peer as usize) else {
            return;
        };
        let snapshot = self.log.snapshot();
        let prev_log = self.log.position(follower.next_index.saturating_sub(1));
        let body = if let Some(prev_log) = prev_log {
            let entries = self
                .log
                .entries_from(follower.next_index, MAX_ENTRIES_PER_MESSAGE);
            follower.next_index += entries.len() as u64;
            AppendEntries {
                previous: prev_log,
                entries,
                committed: commit_index,
                round,
            }
        } else {
            follower.next_index = snapshot.last.index + 1;
            let snapshot = snapshot.clone();
            InstallSnapshot { snapshot, round }
        };
        self.send(peer, body, effects);
    }

    /// Runs `CheckQuorum`, stepping down if no majority has responded for too long, and otherwise sends a heartbeat.
    pub(super) fn broadcast_heartbeat(&mut self, effects: &mut Effects<M>) {
        let myself = self.myself();
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        for follower in &mut leader.followers {
            follower.ticks_since_response = follower.ticks_since_response.saturating_add(1);
        }
        leader.ticks_without_quorum += 1;
        if leader.is_quorum_active(self.log.members(), myself, leader.ticks_without_quorum) {
            leader.ticks_without_quorum = 0;
        }
        // With the planted bug, the leader must not step down before its overlong lease ends.
        let max_ticks = CHECK_QUORUM_TICKS
            * if self.host.safeguards.has(Safeguard::ShortLease) {
                1
            } else {
                3
            };
        if leader.ticks_without_quorum > max_ticks {
            self.leader = None;
            self.become_follower();
            return;
        }
        self.start_heartbeat_round(effects);
    }

    /// Starts a heartbeat round. `ReadIndex` reads wait until a majority has acknowledged it.
    pub(super) fn start_heartbeat_round(&mut self, effects: &mut Effects<M>) {
        if let Role::Leader(leader) = &mut self.role {
            leader.round += 1;
        }
        self.broadcast_append_entries(effects);
    }

    /// Handles `AppendAccepted` (`Ok` with the match index) or `AppendRejected` (`Err` with the next index to try).
    pub(super) fn handle_append_entries_response(
        &mut self,
        from: Member,
        result: Result<u64, u64>,
        round: u64,
        effects: &mut Effects<M>,
    ) {
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        let Some(follower) = leader.followers.get_mut(from.node as usize) else {
            return;
        };
        if follower.disk != from.disk {
            // The entries on the previous disk are lost.
            (follower.disk, follower.match_index, follower.round) = (from.disk, 0, 0);
            follower.first_round = leader.round + 1;
        }
        follower.ticks_since_response = 0;
        let is_stale = round < follower.round;
        follower.round = follower.round.max(round);
        match result {
            Ok(match_index) => {
                follower.match_index = follower.match_index.max(match_index);
                follower.next_index = follower.next_index.max(match_index + 1);
                if follower.next_index <= self.log.last().index {
                    self.send_append_entries(from.node, effects);
                }
            }
            Err(index) if index < follower.next_index && !is_stale => {
                follower.next_index = index.max(1);
                self.send_append_entries(from.node, effects);
            }
            Err(_) => {}
        }
        self.advance_commit_index(effects);
        self.serve_confirmed_reads(effects);
    }

    /// Advances `commit_index` to the highest `match_index` of a quorum, if that entry is of the current term.
    fn advance_commit_index(&mut self, effects: &mut Effects<M>) {
        let Role::Leader(leader) = &self.role else {
            return;
        };
        let own = (self.myself(), self.log.last().index);
        let members = self.log.members();
        let index = leader.quorum_value(members, own, |follower| follower.match_index);
        let term = self.log.position(index).map(|position| position.term);
        // An entry of an earlier term can still be overwritten although a majority has it (paper, figure 8). It is
        // committed together with the first entry of the current term.
        let is_safe = term == Some(self.hard_state.term)
            || !self.host.safeguards.has(Safeguard::CommitCurrentTermOnly);
        if index > self.commit_index && is_safe {
            self.commit_and_apply(index, effects);
            self.advance_membership_change(effects);
        }
    }

    /// Advances `commit_index` to `index`, applies the entries to the state machine, and responds to their requests.
    fn commit_and_apply(&mut self, index: u64, effects: &mut Effects<M>) {
        while self.commit_index < index {
            let Some(entry) = self.log.entry(self.commit_index + 1).cloned() else {
                break;
            };
            self.commit_index += 1;
            if let Command::Members(members) = &entry.command {
                self.clear_completed_removals(members, effects);
            }
            let state = Arc::make_mut(&mut self.state);
            if !self.host.safeguards.has(Safeguard::DeduplicateRequests) {
                state.clear_sessions();
            }
            let applying = Applying {
                index: self.commit_index,
                members: self.log.members_at(self.commit_index),
                safeguards: self.host.safeguards,
            };
            let response = state.apply(&entry.command, applying);
            // Another leader may have committed the entry, or overwritten it.
            if let Some((term, request_key)) = self.proposals.remove(&self.commit_index)
                && let Some(response) = response
                && term == entry.term
            {
                self.respond(request_key, response, Because::Logged, effects);
            }
        }
        self.serve_reads_awaiting_apply(effects);
        self.serve_confirmed_reads(effects);
        self.compact_log(effects);
    }

    /// Log compaction: replaces the applied entries with a snapshot, if there are enough of them.
    fn compact_log(&mut self, effects: &mut Effects<M>) {
        let threshold = if self.host.safeguards.has(Safeguard::SessionsInSnapshots) {
            MIN_COMPACTION_ENTRIES.max(self.state.size() as u64)
        } else {
            // Frequent snapshots expose this planted bug sooner.
            MIN_COMPACTION_ENTRIES / 8
        };
        let last = self.log.position(self.commit_index);
        let (Some(last), true) = (
            last,
            self.commit_index - self.log.snapshot().last.index >= threshold,
        ) else {
            return;
        };
        self.mechanisms.compactions += 1;
        let mut state = Arc::clone(&self.state);
        if !self.host.safeguards.has(Safeguard::SessionsInSnapshots) {
            Arc::make_mut(&mut state).clear_sessions();
        }
        let snapshot = Snapshot {
            last,
            state,
            members: self.log.members_at(self.commit_index).clone(),
        };
        self.replace_log_prefix(snapshot, effects);
    }

    /// Replaces a prefix of the log with a snapshot, in memory and on storage.
    pub(super) fn replace_log_prefix(&mut self, snapshot: Snapshot<M>, effects: &mut Effects<M>) {
        let last = snapshot.last.index;
        let discarded = self.log.compact_to(snapshot.clone());
        let remove = |entries: RangeInclusive<u64>, effects: &mut Effects<M>| {
            let places = entries.rev().map(Place::Entry);
            effects.extend(places.map(Effect::Remove));
        };
        // A crash may keep only a prefix of these changes. Conflicting entries must not follow the snapshot.
        remove(
            (last + 1).max(*discarded.start())..=*discarded.end(),
            effects,
        );
        effects.push(Effect::Persist(Place::Snapshot, Record::Snapshot(snapshot)));
        remove(*discarded.start()..=last.min(*discarded.end()), effects);
    }

    /// Recognizes the leader of the current term: renews leader stickiness and resets the election timeout.
    fn follow_leader(&mut self, leader: u32) {
        self.become_follower();
        self.leader = Some(leader);
        self.leader_stickiness_ticks = LEADER_STICKINESS_TICKS;
        self.reset_election_timeout();
    }

    /// Handles `AppendEntries`: runs the consistency check, truncates conflicting entries, appends the new ones, and
    /// applies what the leader has committed.
    pub(super) fn handle_append_entries(
        &mut self,
        from: u32,
        (mut prev_log, entries): (Position, &[Arc<Entry<M::Operation>>]),
        (leader_commit, round): (u64, u64),
        effects: &mut Effects<M>,
    ) {
        self.follow_leader(from);
        let match_index = prev_log.index + entries.len() as u64;
        let snapshot = self.log.snapshot().last;
        // Committed entries are the same everywhere.
        let compacted = snapshot.index.saturating_sub(prev_log.index);
        let compacted = usize::try_from(compacted).unwrap_or(usize::MAX);
        let entries = entries.get(compacted..).unwrap_or_default();
        if compacted > 0 {
            prev_log = snapshot;
        }
        if self.log.position(prev_log.index) != Some(prev_log) {
            let next_index = self.conflict_index(prev_log.index);
            let body = AppendRejected {
                from: next_index,
                round,
            };
            self.send(from, body, effects);
            return;
        }
        let mut has_appended = false;
        for (index, entry) in (prev_log.index + 1..).zip(entries) {
            let local_term = self.log.entry(index).map(|entry| entry.term);
            if local_term == Some(entry.term) {
                continue;
            }
            self.truncate_log(index, effects);
            self.log.push(Arc::clone(entry));
            let record = Record::Entry(Arc::clone(entry));
            effects.push(Effect::Persist(Place::Entry(index), record));
            has_appended = true;
        }
        if has_appended {
            self.sync(effects);
        }
        self.send(
            from,
            AppendAccepted {
                matched: match_index,
                round,
            },
            effects,
        );
        self.commit_and_apply(leader_commit.min(match_index), effects);
    }

    /// The index from which the leader should retry after the consistency check failed at `index`. It skips the whole
    /// term of the conflicting entry (paper §5.3).
    fn conflict_index(&self, index: u64) -> u64 {
        let last = self.log.last().index;
        if index > last {
            return last + 1;
        }
        let term = |index| self.log.position(index).map(|position| position.term);
        let (mut first, conflict_term) = (index, term(index));
        while first > self.commit_index + 1 && term(first - 1) == conflict_term {
            first -= 1;
        }
        first
    }

    /// Removes the entries from `index` on, the last one first: a crash may keep only some of the removals.
    fn truncate_log(&mut self, index: u64, effects: &mut Effects<M>) {
        while self.log.last().index >= index && self.log.len() > 0 {
            effects.push(Effect::Remove(Place::Entry(self.log.last().index)));
            self.log.pop();
            self.mechanisms.truncated += 1;
        }
    }

    /// Replaces the state machine and the log with a snapshot of committed state beyond `commit_index`.
    pub(crate) fn restore(&mut self, snapshot: Snapshot<M>, effects: &mut Effects<M>) {
        self.commit_index = snapshot.last.index;
        self.proposals = self.proposals.split_off(&(self.commit_index + 1));
        if snapshot.state.size() <= self.host.safeguards.limit(Safeguard::WholeSnapshots) {
            self.state = Arc::clone(&snapshot.state);
        }
        self.replace_log_prefix(snapshot, effects);
        self.sync(effects);
        self.serve_reads_awaiting_apply(effects);
    }

    /// Handles `InstallSnapshot`. A snapshot that does not exceed `commit_index` is only acknowledged.
    pub(super) fn handle_install_snapshot(
        &mut self,
        from: u32,
        snapshot: &Snapshot<M>,
        round: u64,
        effects: &mut Effects<M>,
    ) {
        self.follow_leader(from);
        let match_index = snapshot.last.index;
        if match_index > self.commit_index {
            self.mechanisms.snapshots_installed += 1;
            self.restore(
                snapshot.clone().or_initial_members(self.host.nodes),
                effects,
            );
        }
        self.send(
            from,
            AppendAccepted {
                matched: match_index,
                round,
            },
            effects,
        );
    }
}
