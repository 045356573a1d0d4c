//! Follower reads: any node serves a read from its own state machine if the client accepts a stale value. Unlike the
//! follower reads of thesis §6.4, they are not linearizable.
//!
//! A follower does not know what was committed since it last heard from the leader, nor whether that leader was
//! deposed. But each response of a leader bounds its staleness: a node that has applied the log up to the response's
//! index has every write acknowledged before the request. So the node records when it sent the request, and serves
//! reads locally until that time is too long ago. Then it forwards a read again. A client that accepts no staleness
//! always gets the leader's response.
//!
//! Staleness is measured in ticks and by the wall clock, and the larger counts: a paused node misses ticks, and a wall
//! clock may be set back. Both at once would go unnoticed.

use std::fmt;

use serde::{Deserialize, Serialize};
use sibcheck_base::time::Nanos;

use super::{Group, StateMachine, TICK};
use crate::{RegisterAnswer, RegisterRequest};

/// How fresh a value must be, if it need not be the latest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Freshness {
    /// Bounded staleness: the value was overwritten less than this long before the request, or not at all.
    Within(Nanos),
    /// Read your writes: the entry at this index has been applied.
    After(u64),
}

/// A response to a client, with the state it was served from.
#[derive(Clone, PartialEq)]
pub struct ServedResponse<R = RegisterAnswer> {
    /// The response.
    pub answer: R,
    /// The state it was served from; `None` if the request never reached a state machine.
    pub basis: Option<Basis>,
}

// Message traces hold this output, so it keeps the name that saved traces have.
impl<R: fmt::Debug> fmt::Debug for ServedResponse<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Answered")
            .field("answer", &self.answer)
            .field("basis", &self.basis)
            .finish()
    }
}

/// The state of a node when it served a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Basis {
    /// The position of the node.
    pub node: u32,
    /// `lastApplied`: the index of the last entry that the node had applied.
    pub index: u64,
    /// Why that state was fresh enough.
    pub because: Because,
}

/// Why a state is fresh enough to serve a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Because {
    /// The request was itself a log entry.
    Logged,
    /// `ReadIndex`: a majority had confirmed the node's leadership.
    Confirmed,
    /// Lease read: the leader's lease had not expired.
    Leased,
    /// Bounded staleness: the state lacked only writes acknowledged within this time before the request.
    Recent(Nanos),
    /// The node had applied the entry that the client required.
    Reached,
}

/// Reads the wall clock, in nanoseconds.
pub(crate) type WallClockReader<'a> = &'a mut dyn FnMut() -> u64;

/// A point in time, in ticks and by the wall clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Timestamp {
    ticks: u64,
    wall_ns: u64,
}

/// A node that has applied `index` has every write acknowledged before `as_of`.
#[derive(Clone, Copy, Debug)]
pub(super) struct FreshnessBound {
    as_of: Timestamp,
    index: u64,
}

impl Timestamp {
    /// The time elapsed until `now`; `None` if the wall clock was set back since.
    fn age(self, now: Self) -> Option<Nanos> {
        let by_clock = Nanos(now.wall_ns.checked_sub(self.wall_ns)?);
        Some(by_clock.max(TICK.times(now.ticks - self.ticks)))
    }
}

impl<M: StateMachine> Group<M> {
    /// The arrival time of a request, if its response will bound the staleness of this node's state.
    pub(super) fn arrival_time(
        &self,
        request: &RegisterRequest<M::Operation>,
        wall_ns: WallClockReader<'_>,
    ) -> Option<Timestamp> {
        matches!(request.fresh, Some(Freshness::Within(_))).then(|| Timestamp {
            ticks: self.ticks,
            wall_ns: wall_ns(),
        })
    }

    /// Why this node may serve a request from its own state; `None` if it may not.
    pub(super) fn local_read_reason(
        &self,
        request: &RegisterRequest<M::Operation>,
        now: Option<Timestamp>,
    ) -> Option<Because> {
        if !M::is_query(&request.act) {
            return None;
        }
        match request.fresh? {
            Freshness::Within(max_staleness) => {
                let bound = self.freshness_bound?;
                let age = bound.as_of.age(now?)?;
                let is_applied = self.commit_index >= bound.index;
                (is_applied && age < max_staleness).then_some(Because::Recent(age))
            }
            Freshness::After(index) => (self.commit_index >= index).then_some(Because::Reached),
        }
    }

    /// Records that a leader served a request of the time `as_of` at `index`.
    pub(super) fn update_freshness_bound(&mut self, as_of: Timestamp, index: u64) {
        if self.freshness_bound.is_none_or(|bound| bound.as_of < as_of) {
            self.freshness_bound = Some(FreshnessBound { as_of, index });
        }
    }

    /// Serves a read from this node's state machine.
    pub(super) fn read_locally(
        &self,
        request: &RegisterRequest<M::Operation>,
        because: Because,
    ) -> ServedResponse<M::Response> {
        ServedResponse {
            answer: self
                .state
                .query(&request.key, &request.act, self.host.safeguards),
            basis: Some(self.basis(because)),
        }
    }

    /// This node's state, as the basis of a response.
    pub(super) fn basis(&self, because: Because) -> Basis {
        Basis {
            node: self.host.me,
            index: self.commit_index,
            because,
        }
    }
}

impl From<RegisterAnswer> for ServedResponse {
    /// A response that was served from no state.
    fn from(answer: RegisterAnswer) -> Self {
        Self {
            answer,
            basis: None,
        }
    }
}
