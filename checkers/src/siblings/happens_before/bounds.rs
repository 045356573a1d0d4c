//! Bounds on what happened before the operations of a key, expressed by what reads held.
//!
//! In a healthy history, a client's last read of a key held nearly everything that the client knows
//! of it. So the client's past is bounded from above by what that read may have held, plus the few
//! writes that the client has learnt of since. If a later read may have held all of this, it may
//! have held the whole past, and the exact set of what happened before is never built.

use crate::index::number;

/// The largest number of writes missing from a read that is listed one by one.
pub(crate) const MAX_MISSING: usize = 64;

/// The budget of writes that are examined one by one, per operation. Once it is spent, answers are
/// in doubt.
const MAX_COMPARISONS_PER_OPERATION: usize = 16;

/// Tells what the reads of a key may have held. Reads and writes are given by their numbers.
pub(crate) trait VisibleSets {
    /// Whether a read may have held a write.
    fn holds(&self, read: usize, write: usize) -> bool;

    /// Whether `read` may have held everything that `other` may have held.
    fn holds_all(&self, read: usize, other: usize) -> bool;

    /// Whether a write must supersede everything that a read may have held.
    fn covers_all(&self, write: usize, read: usize) -> bool;
}

/// Whether a read may have held all of a past.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PastCoverage {
    /// The past is empty.
    EmptyPast,
    HeldAll,
    Lacked,
    /// The bounds do not decide it: the exact past is needed.
    InDoubt,
}

/// The main part of an upper bound on a past.
#[derive(Clone, Copy, Default)]
enum Base {
    #[default]
    Nothing,
    /// Everything that this read may have held.
    Read(u32),
    /// No bound is known.
    Everything,
}

/// An upper bound of a past: a base, and further writes that belong to the past.
#[derive(Clone, Copy, Default)]
struct PastBound {
    any: bool,
    base: Base,
    /// The client whose list holds the further writes, and their range there.
    session: u32,
    others: (u32, u32),
    /// True when the write that this bound belongs to must supersede the whole base.
    is_covered: bool,
}

/// What a client knows about the key.
#[derive(Default)]
struct SessionBound {
    any: bool,
    base: Base,
    /// The writes that the client has learnt of; those since the base begin at `start`.
    others: Vec<u32>,
    start: usize,
}

/// The bounds of the pasts of one key's operations, which must be taken in the order of invocation.
pub(crate) struct Bounds {
    sessions: Vec<SessionBound>,
    of_writes: Vec<PastBound>,
    /// How many more writes may be examined one by one.
    looks: usize,
}

impl Bounds {
    pub(crate) fn new(writes: usize, reads: usize) -> Self {
        Self {
            sessions: Vec::new(),
            of_writes: vec![PastBound::default(); writes],
            looks: MAX_COMPARISONS_PER_OPERATION * (writes + reads),
        }
    }

    /// Adds to a client's knowledge: `writes`, and, if `as_known_at` names a write, that write and
    /// all that its client knew when it invoked it.
    pub(crate) fn add(
        &mut self,
        session: usize,
        as_known_at: Option<usize>,
        writes: impl Iterator<Item = u32>,
    ) {
        if session >= self.sessions.len() {
            self.sessions
                .resize_with(session + 1, SessionBound::default);
        }
        if let Some(write) = as_known_at {
            self.start_from(session, write);
        }
        let own = &mut self.sessions[session];
        let before = own.others.len();
        own.others.extend(writes);
        own.any |= own.others.len() > before;
    }

    fn start_from(&mut self, session: usize, write: usize) {
        let bound = self.of_writes[write];
        let is_listed = self.may_look_at(bound);
        let others = is_listed.then(|| self.others(bound).to_vec());
        let own = &mut self.sessions[session];
        own.any = true;
        own.start = own.others.len();
        own.base = if is_listed {
            bound.base
        } else {
            Base::Everything
        };
        own.others.extend(others.unwrap_or_default());
        own.others.push(number(write));
    }

    /// Stores the past of a write of this client.
    pub(crate) fn keep(&mut self, session: usize, write: usize, held: &impl VisibleSets) {
        let own = &self.sessions[session];
        self.of_writes[write] = PastBound {
            any: own.any,
            base: own.base,
            session: number(session),
            others: (number(own.start), number(own.others.len())),
            is_covered: match own.base {
                Base::Nothing => true,
                Base::Read(read) => held.covers_all(write, read as usize),
                Base::Everything => false,
            },
        };
    }

    /// Whether a sound read of this client may have held all that happened before it. If the answer
    /// is in doubt, the caller has to find the exact one and report it with [`record_missing`](Self::tell).
    pub(crate) fn test_read(
        &mut self,
        session: usize,
        read: usize,
        held: &impl VisibleSets,
    ) -> PastCoverage {
        let own = &mut self.sessions[session];
        if !own.any {
            return PastCoverage::EmptyPast;
        }
        if !holds_base(held, read, own.base) {
            return PastCoverage::InDoubt;
        }
        let others = own.others[own.start..].iter().copied();
        let lacked = others.filter(|write| !held.holds(read, *write as usize));
        let lacked: Vec<_> = lacked.collect();
        let answer = if lacked.is_empty() {
            PastCoverage::HeldAll
        } else {
            PastCoverage::Lacked
        };
        self.record_missing(session, read, lacked);
        answer
    }

    /// Records which writes that happened before a read of this client are missing from the read.
    pub(crate) fn record_missing(
        &mut self,
        session: usize,
        read: usize,
        lacked: impl IntoIterator<Item = u32>,
    ) {
        let own = &mut self.sessions[session];
        own.start = own.others.len();
        own.others.extend(lacked.into_iter().take(MAX_MISSING + 1));
        own.base = if own.others.len() - own.start > MAX_MISSING {
            Base::Everything
        } else {
            Base::Read(number(read))
        };
    }

    /// Whether a read may have held all that happened before a write.
    pub(crate) fn test_write(
        &mut self,
        write: usize,
        read: usize,
        held: &impl VisibleSets,
    ) -> PastCoverage {
        let bound = self.of_writes[write];
        if !bound.any {
            return PastCoverage::EmptyPast;
        }
        if !self.may_look_at(bound) || !bound.is_covered && !holds_base(held, read, bound.base) {
            return PastCoverage::InDoubt;
        }
        let mut others = self.others(bound).iter();
        if others.all(|write| held.holds(read, *write as usize)) {
            PastCoverage::HeldAll
        } else {
            PastCoverage::Lacked
        }
    }

    fn others(&self, bound: PastBound) -> &[u32] {
        let first = bound.others.0 as usize;
        let end = bound.others.1 as usize;
        &self.sessions[bound.session as usize].others[first..end]
    }

    /// Whether the budget allows the further writes of a past to be examined one by one.
    fn may_look_at(&mut self, bound: PastBound) -> bool {
        let many = (bound.others.1 - bound.others.0) as usize;
        let left = self.looks.checked_sub(many);
        self.looks = left.unwrap_or(self.looks);
        left.is_some()
    }
}

fn holds_base(held: &impl VisibleSets, read: usize, base: Base) -> bool {
    match base {
        Base::Nothing => true,
        Base::Read(other) => held.holds_all(read, other as usize),
        Base::Everything => false,
    }
}
