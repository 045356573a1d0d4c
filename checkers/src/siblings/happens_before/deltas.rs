//! For each operation, what its client has learnt about the key since its previous operation on
//! that key.
//!
//! Each key has a log of what can be known about it. An *entry* of the log is a write or a read. A
//! client knows an entry when it knows more than a certain number of operations of the entry's
//! client. Each client goes through the log once, continuing where it stopped at its last operation
//! on the key. It visits entries that it does not know yet again later. Of every other client's
//! entries it remembers only the first unknown one, since later ones cannot become known before
//! that.
//!
//! A client that is new to a key, or has not touched it for long, need not go through the whole
//! log. It copies the state of the client that wrote the latest write it knows, and continues from
//! there.

use crate::{
    history::OpId,
    index::{Index, number},
    siblings::provenance::{OpKind, OpRecord, Slot},
};

/// The flags of a record: `STARTS` if it names a write to start from, `READS` if it gives a number
/// of reads.
const STARTS: u32 = 1;
const READS: u32 = 2;
const FLAGS: u32 = 4;

/// The minimum number of entries between two writes from which a client can start.
const STRIDE: u32 = 32;

/// A client that is behind by more entries than this looks for a write to start from.
const LONG: u32 = 4 * STRIDE;

/// The number of latest possible starts that are tried.
const TRIES: usize = 64;

/// What the clients of one key learnt about it, operation by operation.
#[derive(Default)]
pub(crate) struct KeyDeltas {
    /// All records as one list of numbers; the first record is empty. Each begins with a header:
    /// the number of writes, which is below 2^30, and the two flags `STARTS` and `READS`. Then
    /// follows what the header announces.
    records: Vec<u32>,
    /// Where the record of each write begins, and that of each read.
    of_writes: Vec<u32>,
    of_reads: Vec<u32>,
}

/// What a client has learnt about a key since its previous operation there.
pub(crate) struct Delta<'k> {
    /// A write: the client now knows it, and all that the write's client knew about the key at its
    /// invocation.
    pub(crate) as_known_at: Option<usize>,
    /// Acknowledged writes.
    pub(crate) writes: &'k [u32],
    /// Reads that may have returned writes which counting their clients' operations does not
    /// reveal.
    pub(crate) reads: &'k [u32],
}

impl KeyDeltas {
    /// What an operation's client had newly learnt when it invoked the operation.
    pub(crate) fn of(&self, op: &OpRecord) -> Delta<'_> {
        let at = match op.kind {
            OpKind::Write => &self.of_writes,
            OpKind::Read | OpKind::Nothing => &self.of_reads,
        };
        let at = at.get(op.slot.at()).map_or(0, |at| *at as usize);
        let mut rest = &self.records[at..];
        let mut next = || rest.split_off_first().copied();
        let header = next().unwrap_or(0);
        let as_known_at = if header & STARTS == 0 { None } else { next() };
        let reads = if header & READS == 0 { None } else { next() };
        let (writes, rest) = rest.split_at((header / FLAGS) as usize);
        Delta {
            as_known_at: as_known_at.map(|write| write as usize),
            writes,
            reads: &rest[..reads.unwrap_or(0) as usize],
        }
    }
}

/// An entry of the log: a write or a read that clients can know of.
struct LogEntry {
    /// A client knows the entry when it knows more than `position` operations of this client.
    client: u32,
    position: u32,
    /// A client that knows fewer operations than this does not know the previous entry of the
    /// entry's client, either.
    after: u32,
    /// The next entry of the same client.
    next: Option<Index>,
    /// The number of the write or read.
    slot: Slot,
    is_read: bool,
}

/// A client's progress through the log.
#[derive(Clone, Default)]
struct LogCursor {
    /// The number of entries that it has visited.
    visited: u32,
    /// The first entry of each client that it did not know. While it knows of no other client: its
    /// own entries.
    unknown: Vec<u32>,
    /// Its own last entry, counted from one; zero if it has none.
    last: u32,
    /// True when it looked for a write to start from and knew none.
    is_lost: bool,
}

/// A write from which other clients can start, with the state of its client at that time.
struct Start {
    op: OpId,
    /// The entry of this write in the log.
    entry: u32,
    visited: u32,
    unknown: Vec<u32>,
}

impl LogCursor {
    /// Takes over the state that another client had at the latest write that this one knows, so that it need not go
    /// through the log before that. Returns the write's entry, if there is one, and how many writes were tried.
    fn catch_up(
        &mut self,
        starts: &[Start],
        is_known: impl Fn(&Start) -> bool,
    ) -> (Option<u32>, usize) {
        let is_new = self.visited == 0;
        let mut tried = 0;
        let mut latest = starts.iter().rev().take(TRIES);
        let latest = latest.find(|start| {
            tried += 1;
            is_known(start)
        });
        if let Some(latest) = latest {
            self.visited = latest.visited;
            self.unknown.clone_from(&latest.unknown);
        }
        self.is_lost = latest.is_none() && (is_new || self.is_lost);
        (latest.map(|latest| latest.entry), tried)
    }

    /// Visits again the entries that the client did not know. Passes to `learn` those that it knows now, and remembers
    /// the first unknown one of each other client.
    fn revisit(
        &mut self,
        entries: &[LogEntry],
        is_known: impl Fn(&LogEntry) -> bool,
        mut learn: impl FnMut(&LogEntry),
    ) {
        let visited = self.visited;
        self.unknown.retain_mut(|at| {
            while *at < visited {
                let entry = &entries[*at as usize];
                if !is_known(entry) {
                    return true;
                }
                learn(entry);
                let Some(next) = entry.next else {
                    return false;
                };
                *at = next.number();
            }
            false
        });
    }
}

/// The log of one key.
#[derive(Default)]
pub(super) struct KeyLog {
    entries: Vec<LogEntry>,
    sessions: Vec<LogCursor>,
    starts: Vec<Start>,
    pub(super) deltas: KeyDeltas,
    writes: Vec<u32>,
    reads: Vec<u32>,
}

/// An operation with its client.
pub(super) struct ClientOperation<'b> {
    pub(super) op: OpId,
    pub(super) record: &'b OpRecord,
    pub(super) client: u32,
}

impl KeyLog {
    /// Finds what an operation's client has newly learnt. `known` tells how many operations it
    /// knows of each client, `knows_others` whether it knows of any other client. Returns how many
    /// entries were visited.
    pub(super) fn visit(
        &mut self,
        step: &ClientOperation<'_>,
        known: impl Fn(u32) -> u32,
        knows_others: bool,
    ) -> usize {
        let at = step.record.session.at();
        if at >= self.sessions.len() {
            self.sessions.resize_with(at + 1, LogCursor::default);
        }
        let session = &mut self.sessions[at];
        let entries = &self.entries;
        let is_known = |entry: &LogEntry| known(entry.client) > entry.position;
        let writes = &mut self.writes;
        let reads = &mut self.reads;
        let mut learn = |entry: &LogEntry| {
            let of_kind = if entry.is_read {
                &mut *reads
            } else {
                &mut *writes
            };
            of_kind.push(entry.slot.number());
        };
        if !knows_others {
            let looked_at = session.unknown.len();
            session.unknown.retain(|own| {
                let entry = &entries[*own as usize];
                let is_known = is_known(entry);
                if is_known {
                    learn(entry);
                }
                !is_known
            });
            self.note(step.record, None);
            return looked_at;
        }
        let mut start = None;
        let end = number(entries.len());
        let mut looked_at = 0;
        let is_new = session.visited == 0;
        if is_new {
            session.unknown.clear();
        }
        if is_new && end > STRIDE || session.is_lost || end - session.visited > LONG {
            let (latest, tried) = session.catch_up(&self.starts, |start| {
                start.op < step.op && is_known(&entries[start.entry as usize])
            });
            start = latest.map(|entry| entries[entry as usize].slot);
            looked_at += tried;
        }
        let visited = session.visited;
        looked_at += session.unknown.len() + (end - visited) as usize;
        session.revisit(entries, is_known, &mut learn);
        for (at, entry) in (visited..end).zip(&entries[visited as usize..]) {
            let known = known(entry.client);
            if known > entry.position {
                learn(entry);
            } else if known >= entry.after {
                session.unknown.push(at);
            }
        }
        session.visited = end;
        self.note(step.record, start);
        looked_at
    }

    /// Stores what was found as the delta of an operation.
    fn note(&mut self, op: &OpRecord, start: Option<Slot>) {
        let records = &mut self.deltas.records;
        if records.is_empty() {
            records.push(0);
        }
        if start.is_none() && self.writes.is_empty() && self.reads.is_empty() {
            return;
        }
        let of_kind = match op.kind {
            OpKind::Write => &mut self.deltas.of_writes,
            OpKind::Read | OpKind::Nothing => &mut self.deltas.of_reads,
        };
        let slot = op.slot.at();
        if slot >= of_kind.len() {
            of_kind.resize(slot + 1, 0);
        }
        of_kind[slot] = number(records.len());
        let starts = if start.is_none() { 0 } else { STARTS };
        let reads_flag = if self.reads.is_empty() { 0 } else { READS };
        records.push(number(self.writes.len()) * FLAGS + starts + reads_flag);
        records.extend(start.map(Slot::number));
        if reads_flag != 0 {
            records.push(number(self.reads.len()));
        }
        records.append(&mut self.writes);
        records.append(&mut self.reads);
    }

    /// Adds an entry for an operation, given its position among those of its client. If `may_start`
    /// is set, other clients may start from it: whoever knows it knows all that its client did
    /// before.
    pub(super) fn add(&mut self, step: &ClientOperation<'_>, position: u32, may_start: bool) {
        let session = &mut self.sessions[step.record.session.at()];
        let at = number(self.entries.len());
        let mut after = 0;
        if let Some(last) = session.last.checked_sub(1) {
            let last = &mut self.entries[last as usize];
            if last.position < position {
                last.next = Some(Index::new(at));
                after = last.position + 1;
            }
        }
        session.last = at + 1;
        if session.visited == 0 {
            session.unknown.push(at);
        }
        self.entries.push(LogEntry {
            client: step.client,
            position,
            after,
            next: None,
            slot: step.record.slot,
            is_read: step.record.kind == OpKind::Read,
        });
        let last = self.starts.last().map_or(0, |start| start.entry);
        if may_start && session.visited > 0 && at >= last + STRIDE {
            self.starts.push(Start {
                op: step.op,
                entry: at,
                visited: session.visited,
                unknown: session.unknown.clone(),
            });
        }
    }

    /// How many numbers are stored permanently.
    pub(super) fn kept(&self) -> usize {
        self.deltas.records.len()
    }
}
