//! Lets a loop that never blocks finish its work before time passes for it.
//!
//! `polling.rs` and `watchers.rs` make each turn of such a loop block for milliseconds. A loop that takes one item from a queue in
//! each turn would then miss its own deadlines. So whatever may give it work also gives it turns that take no time: input, output,
//! or a call of another thread. It gets twice as many as have ever led from input to a response. Unanswered input adds a reserve,
//! which halves whenever it was of no use. Other output proves no work, since a timer may fire during any of the turns.
//!
//! A faulty loop may send a message in each turn, and each message would earn it further turns. So the lines that free turns may
//! write are limited, apart from responses.
//!
//! A turn is a call that stops the thread. Output is seen only when the program is idle, so some turns block for a moment.

use std::collections::BTreeSet;

use sibcheck_base::node_clock::RunTimeNs;

/// The reserve of a new program, and the most turns that follow one input.
const MAX_TURNS: u32 = 4_096;

/// The turns before the output is first checked. The interval then doubles, up to [`MAX_UNSEEN_TURNS`].
const MIN_UNSEEN_TURNS: u32 = 4;
const MAX_UNSEEN_TURNS: u32 = 256;

/// The lines that free turns may write at once, and the nanoseconds after which they may write one more.
const MAX_LINES: u64 = 1_000;
const TIME_PER_LINE: RunTimeNs = 10_000_000;

/// How long a turn blocks so that the output can be checked, in nanoseconds.
pub(super) const OUTPUT_CHECK: RunTimeNs = 10_000;

/// What happens in one turn of a loop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Turn {
    /// It takes no time.
    Free,
    /// It blocks for [`OUTPUT_CHECK`].
    OutputCheck,
    /// The loop is taken to have nothing to do, so time passes.
    Slow,
}

/// The free turns of a program.
#[derive(Debug)]
pub(super) struct FreeTurns {
    /// The threads that have been in such a loop.
    loops: BTreeSet<i32>,
    /// Whether another thread has made a call since the latest grant.
    have_others_run: bool,
    /// The turns since the latest grant, and how many of them are free.
    taken: u32,
    granted: u32,
    /// The turn of the next output check.
    next_check: u32,
    /// Whether the latest turn was an output check.
    is_checking: bool,
    /// Whether the latest input has had no output yet.
    awaits_output: bool,
    /// The turns that have led from input to the latest output.
    until_output: u32,
    /// The most turns that have led from input to a response.
    needed: u32,
    reserve: u32,
    /// The state of the rate limit on output: each line of a free turn moves this time on by [`TIME_PER_LINE`].
    paid_until: RunTimeNs,
}

impl Default for FreeTurns {
    fn default() -> Self {
        Self {
            loops: BTreeSet::new(),
            have_others_run: false,
            taken: 0,
            granted: 0,
            next_check: 0,
            is_checking: false,
            awaits_output: false,
            until_output: 0,
            needed: MIN_UNSEEN_TURNS / 2,
            reserve: MAX_TURNS,
            paid_until: 0,
        }
    }
}

impl FreeTurns {
    /// Notes a call of any thread.
    pub(super) fn on_call(&mut self, tid: i32) {
        self.have_others_run |= !self.loops.is_empty() && !self.loops.contains(&tid);
    }

    /// Forgets a thread that has ended.
    pub(super) fn remove(&mut self, tid: i32) {
        self.loops.remove(&tid);
    }

    /// Counts a turn of a thread whose loop would be slowed down.
    pub(super) fn take(&mut self, tid: i32, now: RunTimeNs) -> Turn {
        self.loops.insert(tid);
        self.is_checking = false;
        if self.taken >= self.granted || self.paid_until > now + MAX_LINES * TIME_PER_LINE {
            return Turn::Slow;
        }
        self.taken += 1;
        if self.taken < self.next_check || self.taken == self.granted {
            return Turn::Free;
        }
        self.next_check += self.taken.min(MAX_UNSEEN_TURNS);
        self.is_checking = true;
        Turn::OutputCheck
    }

    /// Notes that the program is idle after so many lines of input and output.
    pub(super) fn on_idle(&mut self, inputs: usize, outputs: usize, now: RunTimeNs) {
        if self.taken > 0 {
            self.paid_until = self.paid_until.max(now) + outputs as u64 * TIME_PER_LINE;
        }
        let is_used_up = self.granted > 0 && self.taken >= self.granted;
        if outputs > 0 {
            self.until_output = if self.awaits_output { self.taken } else { 0 };
        } else if self.awaits_output && is_used_up {
            self.reserve /= 2;
        }
        if self.taken > 0 && !self.is_checking {
            // The loop has used them all, or has blocked by itself.
            (self.taken, self.granted) = (0, 0);
        }
        if inputs > 0 || outputs > 0 {
            self.awaits_output = inputs > outputs;
            self.grant();
        } else if self.have_others_run && self.granted == 0 {
            self.grant();
        }
    }

    /// Notes that the latest output had a response.
    pub(super) fn on_response(&mut self) {
        self.paid_until = self.paid_until.saturating_sub(TIME_PER_LINE);
        self.needed = self.needed.max(self.until_output);
        self.granted = self.granted.max(MAX_TURNS.min(2 * self.needed));
    }

    fn grant(&mut self) {
        let reserve = if self.awaits_output { self.reserve } else { 0 };
        self.granted = MAX_TURNS.min(2 * self.needed + reserve);
        (self.taken, self.next_check) = (0, MIN_UNSEEN_TURNS);
        self.have_others_run = false;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Gives a loop one input that it answers after so many turns, if at all. Returns the turns until time passes, and whether it
    /// has answered by then.
    fn feed(turns: &mut FreeTurns, work: Option<u32>, is_response: bool) -> (u32, bool) {
        turns.on_idle(1, 0, 0);
        let (mut count, mut outputs) = (0, 0);
        loop {
            let turn = turns.take(1, 0);
            if turn != Turn::Free {
                turns.on_idle(0, outputs, 0);
                if std::mem::take(&mut outputs) > 0 && is_response {
                    turns.on_response();
                }
            }
            if turn == Turn::Slow {
                return (count, work.is_some_and(|work| work <= count));
            }
            count += 1;
            outputs += usize::from(work == Some(count));
        }
    }

    #[test]
    fn work_that_a_loop_has_shown_stays_free_after_any_number_of_idle_inputs() {
        let mut turns = FreeTurns::default();
        assert!(feed(&mut turns, Some(1_000), true).1);
        for _ in 0..50 {
            feed(&mut turns, None, true);
        }
        assert!(feed(&mut turns, Some(1_900), true).1);
    }

    #[test]
    fn a_loop_without_work_soon_gets_few_turns() {
        let mut turns = FreeTurns::default();
        // A heartbeat is no sign of work.
        feed(&mut turns, Some(1_000), false);
        let counts: Vec<_> = (0..20).map(|_| feed(&mut turns, None, true).0).collect();
        assert!(counts.iter().sum::<u32>() < 3 * MAX_TURNS);
        assert_eq!(counts[19], MIN_UNSEEN_TURNS);
    }

    #[test]
    fn a_loop_that_writes_in_each_turn_is_slowed_down_unless_it_responds() {
        for (is_response, last) in [(false, Turn::Slow), (true, Turn::Free)] {
            let mut turns = FreeTurns::default();
            for _ in 0..2 * MAX_LINES {
                turns.take(1, 0);
                turns.on_idle(1, 1, 0);
                if is_response {
                    turns.on_response();
                }
            }
            assert_eq!(turns.take(1, 0), last);
            assert_eq!(turns.take(1, TIME_PER_LINE), Turn::Free);
        }
    }

    #[test]
    fn a_loop_that_sleeps_by_itself_gives_its_turns_up_until_another_thread_runs() {
        let mut turns = FreeTurns::default();
        turns.on_idle(1, 0, 0);
        assert_eq!(turns.take(1, 0), Turn::Free);
        turns.on_idle(0, 0, 0);
        assert_eq!(turns.take(1, 0), Turn::Slow);
        for (caller, turn) in [(1, Turn::Slow), (2, Turn::Free)] {
            turns.on_call(caller);
            turns.on_idle(0, 0, 0);
            assert_eq!(turns.take(1, 0), turn);
        }
    }
}
