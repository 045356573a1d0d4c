//! Interruption of this process, by Ctrl-C, SIGTERM or SIGHUP.
//!
//! An [`Interrupt`] is a flag that all long tasks check: campaigns between runs, shrinking between
//! tries, and the process layer whenever it waits for a program. Findings so far are still
//! reported.

use std::{
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering},
    },
    time::Duration,
};

use crate::stopwatch::Stopwatch;

/// A signal that asks this process to end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EndSignal {
    /// SIGINT: Ctrl-C.
    Interrupt,
    /// SIGTERM: what service managers and CI send.
    Terminate,
    /// SIGHUP: the terminal is gone.
    HangUp,
}

impl EndSignal {
    /// The signal with this number, if it is one of them.
    pub fn of_number(number: u8) -> Option<Self> {
        [Self::Interrupt, Self::Terminate, Self::HangUp]
            .into_iter()
            .find(|signal| signal.number() == number)
    }

    /// Its number on every Unix.
    pub const fn number(self) -> u8 {
        match self {
            Self::Interrupt => 2,
            Self::Terminate => 15,
            Self::HangUp => 1,
        }
    }

    /// Its name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Interrupt => "SIGINT",
            Self::Terminate => "SIGTERM",
            Self::HangUp => "SIGHUP",
        }
    }
}

/// Whether this process was asked to end, or its present task to end at some time. Clones share one state.
#[derive(Clone, Debug, Default)]
pub struct Interrupt(Arc<InterruptState>);

#[derive(Debug, Default)]
struct InterruptState {
    signal: AtomicU8,
    /// The present task must end at this time, in nanoseconds since [`epoch`]; 0 for none.
    deadline: AtomicU64,
    /// The number of [`Reprieve`]s that exist.
    reprieves: AtomicU64,
}

/// The deadline of a task that was cancelled.
const CANCELLED: u64 = 1;

/// Keeps deadlines from ending a task for as long as it exists. A signal or a cancellation still ends it.
#[derive(Debug)]
pub struct Reprieve(Interrupt);

impl Drop for Reprieve {
    fn drop(&mut self) {
        self.0.0.reprieves.fetch_sub(1, Ordering::Relaxed);
    }
}

/// The beginning of this process's deadlines.
fn epoch() -> Stopwatch {
    static EPOCH: OnceLock<Stopwatch> = OnceLock::new();
    *EPOCH.get_or_init(Stopwatch::start)
}

impl Interrupt {
    /// Records the signal, unless an earlier one was recorded.
    pub fn raise(&self, signal: EndSignal) {
        let signals = &self.0.signal;
        let _ = signals.compare_exchange(0, signal.number(), Ordering::Relaxed, Ordering::Relaxed);
    }

    /// Does a task that must end after this time: whatever waits for a program then gives up. The limit of an
    /// enclosing task still holds.
    pub fn within<T>(&self, limit: Duration, task: impl FnOnce() -> T) -> T {
        let deadline = epoch().elapsed().saturating_add(limit).as_nanos();
        let deadline = u64::try_from(deadline)
            .unwrap_or(u64::MAX)
            .max(CANCELLED + 1);
        self.cancellable(|| {
            let outer = self.0.deadline.load(Ordering::Relaxed);
            if outer == 0 || deadline < outer {
                self.0.deadline.store(deadline, Ordering::Relaxed);
            }
            task()
        })
    }

    /// Does a task that [`Interrupt::cancel`] may end early.
    pub fn cancellable<T>(&self, task: impl FnOnce() -> T) -> T {
        let deadline = self.0.deadline.load(Ordering::Relaxed);
        let done = task();
        self.0.deadline.store(deadline, Ordering::Relaxed);
        done
    }

    /// Ends the present task of [`Interrupt::cancellable`].
    pub fn cancel(&self) {
        self.0.deadline.store(CANCELLED, Ordering::Relaxed);
    }

    /// Lets the present task go on beyond its deadline.
    #[must_use]
    pub fn reprieve(&self) -> Reprieve {
        self.0.reprieves.fetch_add(1, Ordering::Relaxed);
        Reprieve(self.clone())
    }

    /// The first signal, if there was one.
    pub fn signal(&self) -> Option<EndSignal> {
        EndSignal::of_number(self.0.signal.load(Ordering::Relaxed))
    }

    /// Whether there was a signal, or the time of the present task is over.
    pub fn is_raised(&self) -> bool {
        let deadline = self.0.deadline.load(Ordering::Relaxed);
        self.0.signal.load(Ordering::Relaxed) != 0
            || deadline == CANCELLED
            || deadline != 0
                && self.0.reprieves.load(Ordering::Relaxed) == 0
                && epoch().elapsed().as_nanos() >= u128::from(deadline)
    }
}

/// Whether this process has got a signal to end.
static IS_ENDING: AtomicBool = AtomicBool::new(false);

/// Records that this process has got a signal to end, so that each [`Grace`] begins.
pub fn begin_ending() {
    IS_ENDING.store(true, Ordering::Relaxed);
}

/// The time that a computation gets after a signal. A short one still ends by itself, since the report may need it.
#[derive(Debug, Default)]
pub struct Grace(Option<Stopwatch>);

impl Grace {
    const LENGTH: Duration = Duration::from_millis(250);

    /// Whether the computation has to be given up. The time counts from the first call after a signal.
    #[inline]
    pub fn is_over(&mut self) -> bool {
        IS_ENDING.load(Ordering::Relaxed)
            && self.0.get_or_insert_with(Stopwatch::start).elapsed() > Self::LENGTH
    }
}

/// Whether [`until_ending`] has cut a sequence short.
static HAS_CUT: AtomicBool = AtomicBool::new(false);

/// Ends a long sequence, such as the events of a trace, when its [`Grace`] is over or an earlier one was cut.
pub fn until_ending<T>(items: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
    let mut grace = Grace::default();
    items.into_iter().take_while(move |_| {
        if grace.is_over() {
            HAS_CUT.store(true, Ordering::Relaxed);
        }
        !has_cut()
    })
}

/// Whether what was made with [`until_ending`] may be incomplete.
pub fn has_cut() -> bool {
    HAS_CUT.load(Ordering::Relaxed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_signal_counts_and_clones_see_it() {
        let interrupt = Interrupt::default();
        let clone = interrupt.clone();
        assert_eq!(clone.signal(), None);
        interrupt.raise(EndSignal::Terminate);
        interrupt.raise(EndSignal::Interrupt);
        assert!(clone.is_raised());
        assert_eq!(clone.signal(), Some(EndSignal::Terminate));
    }

    #[test]
    fn a_task_whose_time_is_over_is_to_end_and_the_next_one_is_not() {
        let interrupt = Interrupt::default();
        let clone = interrupt.clone();
        assert!(interrupt.within(Duration::ZERO, || clone.is_raised()));
        assert!(!interrupt.within(Duration::from_hours(1), || clone.is_raised()));
        assert!(!clone.is_raised() && clone.signal().is_none());
    }

    #[test]
    fn a_reprieve_outlasts_a_deadline_but_no_cancellation() {
        let interrupt = Interrupt::default();
        interrupt.within(Duration::ZERO, || {
            let reprieve = interrupt.reprieve();
            assert!(!interrupt.is_raised());
            drop(reprieve);
            assert!(interrupt.is_raised());
            let _reprieve = interrupt.reprieve();
            interrupt.cancel();
            assert!(interrupt.is_raised());
        });
    }

    #[test]
    fn an_inner_task_neither_extends_nor_clears_a_limit() {
        let interrupt = Interrupt::default();
        interrupt.within(Duration::ZERO, || {
            assert!(interrupt.within(Duration::from_hours(1), || interrupt.is_raised()));
            assert!(interrupt.is_raised());
        });
    }
}
