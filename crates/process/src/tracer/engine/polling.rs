//! Lets time pass for threads that poll with a zero timeout, and so would never be idle.
//!
//! An event loop polls in this way between any two tasks, so many polls may be finite work. It therefore first runs at about
//! the speed of a real machine. Only if it goes on does it count as busy-polling: then each poll blocks for milliseconds,
//! which keeps an endless loop cheap to simulate.

use std::collections::BTreeMap;

use sibcheck_base::node_clock::{NodeClock, RunTimeNs};

use super::{
    free_turns::{OUTPUT_CHECK, Turn},
    timeout::Timeout,
};

/// After this many polls with `select` and its like, a thread is busy-polling. A poll is a call with a zero timeout.
/// A long sleep resets the count.
const MAX_SELECTS: u32 = 200;

/// This many polls of an event loop in a row take no time.
const FREE_EVENT_POLLS: u32 = 5_000;

/// Of the following polls, one in [`EVENT_POLLS_PER_PAUSE`] blocks for [`PAUSE`] nanoseconds.
const EVENT_POLLS_PER_PAUSE: u32 = 1_000;
const PAUSE: RunTimeNs = 1_000_000;

/// After this many, the loop is busy-polling.
const MAX_EVENT_POLLS: u32 = 25_000;

/// The same while the program has a [`Backlog`], so that it may be working on a response.
const MAX_EVENT_POLLS_BEFORE_OUTPUT: u32 = 1_000_000;

/// How long a poll of a busy-polling thread blocks, unless there is input. The thread may have work to do after the first
/// one; each further empty poll blocks twice as long, up to [`MAX_BACKOFF_DOUBLINGS`] doublings.
const INITIAL_BACKOFF: RunTimeNs = 2_000_000;
const MAX_BACKOFF_DOUBLINGS: u32 = 4;

/// The kind of call with which a thread polls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PollKind {
    /// `poll` and `epoll_wait`.
    EventLoop,
    /// `select` and its like.
    Select,
}

/// The threads of a program that have polled recently.
#[derive(Debug, Default)]
pub(super) struct Pollers {
    by_thread: BTreeMap<i32, Polling>,
    backlog: Backlog,
}

impl Pollers {
    pub(super) fn of(&mut self, tid: i32) -> &mut Polling {
        self.by_thread.entry(tid).or_default()
    }

    pub(super) fn remove(&mut self, tid: i32) {
        self.by_thread.remove(&tid);
    }

    pub(super) fn any_slowed(&self) -> bool {
        self.by_thread.values().any(Polling::is_slowed)
    }

    /// Notes that the program is idle after so many lines of input and output.
    pub(super) fn on_idle<'t>(
        &mut self,
        inputs: usize,
        outputs: usize,
        clock: &NodeClock,
        timeout_of: impl Fn(i32) -> Option<&'t Timeout>,
    ) {
        self.backlog.update(inputs, outputs);
        self.by_thread.retain(|tid, polling| {
            polling.on_idle(timeout_of(*tid), clock, self.backlog);
            *polling != Polling::default()
        });
        if !self.any_slowed() {
            self.backlog = Backlog::default();
        }
    }
}

/// The input lines that a program with a polling thread has not followed by an output line yet.
#[derive(Clone, Copy, Debug, Default)]
struct Backlog {
    lines: usize,
    /// Whether the latest output came while earlier input was waiting. An endless loop responds at once instead.
    has_progressed: bool,
}

impl Backlog {
    /// Counts the lines since the program was last idle.
    fn update(&mut self, inputs: usize, outputs: usize) {
        self.has_progressed = self.lines > 0 && outputs > 0;
        self.lines = (self.lines + inputs).saturating_sub(outputs);
    }
}

/// The recent polls of a thread.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Polling {
    /// The polls with `select` and its like since the thread last slept for long.
    selects: u32,
    /// The polls with `poll` and `epoll_wait` since it last blocked by itself.
    event_polls: u32,
    /// If it is busy-polling: the number of its latest consecutive polls that found no input.
    empty_polls: Option<u32>,
    /// Whether its current poll blocks only for an [`OUTPUT_CHECK`].
    is_looking: bool,
}

impl Polling {
    /// Counts a poll. Returns how long it has to block, if at all.
    pub(super) fn on_poll(
        &mut self,
        kind: PollKind,
        take_turn: impl FnOnce() -> Turn,
    ) -> Option<RunTimeNs> {
        if self.selects >= MAX_SELECTS {
            self.empty_polls.get_or_insert(0);
        }
        if let Some(count) = self.empty_polls {
            let turn = take_turn();
            self.is_looking = turn == Turn::OutputCheck;
            return match turn {
                Turn::Free => None,
                Turn::OutputCheck => Some(OUTPUT_CHECK),
                Turn::Slow => Some(INITIAL_BACKOFF << count.min(MAX_BACKOFF_DOUBLINGS)),
            };
        }
        if kind == PollKind::Select {
            self.selects += 1;
            return None;
        }
        self.event_polls += 1;
        (self.is_slowed() && self.event_polls.is_multiple_of(EVENT_POLLS_PER_PAUSE))
            .then_some(PAUSE)
    }

    /// Notes the end of a poll that had to block.
    pub(super) fn on_poll_end(&mut self, timed_out: bool) {
        if !std::mem::take(&mut self.is_looking)
            && let Some(count) = &mut self.empty_polls
        {
            *count = if timed_out { *count + 1 } else { 0 };
        }
    }

    /// Notes that the program is idle, with the thread's timed wait if it is in one.
    fn on_idle(&mut self, wait: Option<&Timeout>, clock: &NodeClock, backlog: Backlog) {
        // A loop that sleeps briefly between its polls is still busy-polling.
        if !wait.is_some_and(|wait| wait.is_short_sleep(clock)) {
            self.selects = 0;
        }
        if backlog.has_progressed && self.empty_polls.is_none() {
            self.event_polls = self.event_polls.min(FREE_EVENT_POLLS);
        }
        let limit = if backlog.lines > 0 {
            MAX_EVENT_POLLS_BEFORE_OUTPUT
        } else {
            MAX_EVENT_POLLS
        };
        if wait.is_some_and(|wait| wait.is_poll) {
            if self.event_polls >= limit {
                self.empty_polls.get_or_insert(0);
            }
        } else if std::mem::take(&mut self.event_polls) >= MAX_EVENT_POLLS || wait.is_none() {
            // The loop has finished its work.
            self.empty_polls = None;
        }
    }

    /// Whether the thread is idle only because some of its polls are made to block.
    fn is_slowed(&self) -> bool {
        self.empty_polls.is_some() || self.event_polls >= FREE_EVENT_POLLS
    }
}
