//! Reads that any node answers from its own state, since their clients accept an older value.
//!
//! A node that follows does not know what has happened since it last heard from the leader, nor whether that leader was
//! replaced. But each answer of a leader tells it something: whoever has carried out all entries up to the one that the
//! answer rests on lacks nothing that was answered before the question. So the node notes when it has asked, and answers by
//! itself until that is too long ago. Then it asks the leader again, and a client that accepts no age always gets the
//! leader's answer.
//!
//! Time is measured by the ticks of the node and by its wall clock, and the longer one counts: a node that stood still has
//! missed its ticks, and a wall clock may have been set back. Both at once would go unnoticed.

use serde::{Deserialize, Serialize};
use sibcheck_base::time::Nanos;

use super::{Raft, TICK};
use crate::{Key, RegisterAct, RegisterAnswer, RegisterRequest};

/// How new a value must be, where it need not be the latest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Freshness {
    /// It was replaced less than this time before the request, or not at all.
    Within(Nanos),
    /// The entry with this index was carried out before.
    After(u64),
}

/// An answer to a client, and what it rests on.
#[derive(Clone, Debug, PartialEq)]
pub struct Answered {
    /// The answer.
    pub answer: RegisterAnswer,
    /// The state that it is from; `None` if the request never got that far.
    pub basis: Option<Basis>,
}

/// The state of a node at the time of an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Basis {
    /// The position of the node.
    pub node: u32,
    /// The last entry that it had carried out.
    pub index: u64,
    /// Why it was new enough.
    pub because: Because,
}

/// Why a state is new enough to answer from it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Because {
    /// The request was an entry of the log itself.
    Logged,
    /// A majority had confirmed that the node leads.
    Confirmed,
    /// The node leads as long as its lease runs.
    Leased,
    /// It lacked only what was answered within this time before the request.
    Recent(Nanos),
    /// It had the entry that the client asked for.
    Reached,
}

/// Reads the wall clock, in nanoseconds.
pub(super) type Clock<'a> = &'a mut dyn FnMut() -> u64;

/// A point in time, by both measures of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Moment {
    ticks: u64,
    wall_ns: u64,
}

/// Since when a node lacks nothing, once it has carried out an entry.
#[derive(Clone, Copy, Debug)]
pub(super) struct LacksNothing {
    before: Moment,
    index: u64,
}

impl Moment {
    /// How long ago it was; `None` if the wall clock was set back since.
    fn age(self, now: Self) -> Option<Nanos> {
        let by_clock = Nanos(now.wall_ns.checked_sub(self.wall_ns)?);
        Some(by_clock.max(TICK.times(now.ticks - self.ticks)))
    }
}

impl Raft {
    /// The time of a request, if the answer to it will tell how new this node's state is.
    pub(super) fn moment_of(&self, what: &RegisterRequest, wall_ns: Clock<'_>) -> Option<Moment> {
        matches!(what.fresh, Some(Freshness::Within(_))).then(|| Moment {
            ticks: self.ticks,
            wall_ns: wall_ns(),
        })
    }

    /// Why this node may answer a request by itself, if it may.
    pub(super) fn may_answer(
        &self,
        what: &RegisterRequest,
        now: Option<Moment>,
    ) -> Option<Because> {
        if what.act != RegisterAct::Read {
            return None;
        }
        match what.fresh? {
            Freshness::Within(most) => {
                let known = self.lacks_nothing?;
                let age = known.before.age(now?)?;
                let has_all = self.committed >= known.index;
                (has_all && age < most).then_some(Because::Recent(age))
            }
            Freshness::After(index) => (self.committed >= index).then_some(Because::Reached),
        }
    }

    /// Learns from an answer of a leader to a request of that time.
    pub(super) fn learn(&mut self, before: Moment, index: u64) {
        if self.lacks_nothing.is_none_or(|known| known.before < before) {
            self.lacks_nothing = Some(LacksNothing { before, index });
        }
    }

    /// The answer to a read from this node's state.
    pub(super) fn answer_here(&self, key: &Key, because: Because) -> Answered {
        Answered {
            answer: self.state.value(key),
            basis: Some(self.basis(because)),
        }
    }

    /// This node's state, as the basis of an answer.
    pub(super) fn basis(&self, because: Because) -> Basis {
        Basis {
            node: self.me,
            index: self.committed,
            because,
        }
    }
}

impl From<RegisterAnswer> for Answered {
    /// An answer that rests on no state.
    fn from(answer: RegisterAnswer) -> Self {
        Self {
            answer,
            basis: None,
        }
    }
}
