//! The traced threads, and what each of them waits for.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    ops::Deref,
    sync::OnceLock,
};

use sibcheck_base::node_clock::{NodeClock, RunTimeNs};

use super::{
    ExitHandler,
    descriptors::Descriptor,
    epoll::Epoll,
    processor::{Registers, Syscall},
    timeout::{InterruptedWait, Timeout},
};
use crate::threads::Blocking;

/// The state of a thread.
#[derive(Debug)]
pub(super) enum ThreadState {
    /// It has not reached its first stop.
    New,
    /// It was resumed. It may be blocked in a syscall that is not traced.
    Running,
    /// It is in a syscall that does not block, and stops again at the exit.
    Finishing {
        handler: ExitHandler,
        /// On some processors, the result overwrites it.
        first_argument: u64,
    },
    /// It is in a syscall that may block, and stops again at the exit.
    Blocked(Wait),
    /// It is in the run queue.
    Ready,
    /// It is in the run queue at the entry of a syscall, which is handled in its next turn.
    Deferred,
    /// It is kept at the entry of a syscall until this time.
    Held(RunTimeNs),
}

/// What can end a wait, besides its timeout and a signal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Waker {
    /// Nothing is needed: the call returns at once.
    NonBlocking,
    /// The tracer, which has replaced this call by `pause`.
    Tracer(Syscall),
    /// Nothing else. The exit of a child is a signal too.
    Signal,
    Io(Channel),
    Unknown,
}

/// What a thread waits on, or what a call acts on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Channel {
    /// The data of pipes.
    Pipes,
    /// The data and connections of sockets.
    Sockets,
    /// The futexes that the kernel keeps.
    Futexes,
    /// The room in buffers, and the state of other descriptors.
    Other,
    /// All of these, as for `poll` or `exec`.
    Any,
}

impl Channel {
    /// The channel of the data of a descriptor.
    pub(super) const fn of(descriptor: Descriptor) -> Self {
        match descriptor {
            Descriptor::Pipe(_) => Self::Pipes,
            Descriptor::Socket(_) => Self::Sockets,
            Descriptor::Other => Self::Other,
            _ => Self::Any,
        }
    }

    pub(super) fn overlaps(self, other: Self) -> bool {
        self == other || self == Self::Any || other == Self::Any
    }
}

/// How the tracer ends a wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WaitEnd {
    TimesOut,
    Returns(i64),
}

/// A syscall that may block.
#[derive(Debug)]
pub(super) struct Wait {
    pub(super) waker: Waker,
    pub(super) timeout: Option<Timeout>,
    /// The registers with which the thread would enter the kernel, while it is kept at the entry of its call.
    pub(super) parked: Option<Box<Registers>>,
    /// The epoll instance for which it is the only thread to wait.
    pub(super) epoll: Option<Epoll>,
    /// The tracer has ended it, and the stop at its exit is yet to be handled.
    pub(super) end: Option<WaitEnd>,
}

impl Wait {
    pub(super) const fn new(waker: Waker, timeout: Option<Timeout>) -> Self {
        Self {
            waker,
            timeout,
            parked: None,
            epoll: None,
            end: None,
        }
    }

    /// The syscall as the program made it, if the tracer has replaced it or supplies its result.
    pub(super) fn changed_syscall(&self) -> Option<Syscall> {
        match (&self.timeout, self.waker) {
            (Some(timeout), _) => Some(timeout.syscall),
            (None, Waker::Tracer(syscall)) => Some(syscall),
            (None, _) => self.parked.as_deref().map(Registers::syscall),
        }
    }
}

/// A traced thread.
#[derive(Debug)]
pub(super) struct Thread {
    /// The id of its process.
    pub(super) process: i32,
    /// The id of the process whose memory it uses. After `vfork`, that is the parent.
    pub(super) address_space: i32,
    /// Its position in the creation order of all threads and timers of the node.
    pub(super) number: u64,
    state: ThreadState,
    /// The time under which it is listed in [`Threads::deadlines`].
    deadline: Option<RunTimeNs>,
    pub(super) interrupted_wait: Option<InterruptedWait>,
    /// The signal that it gets when it is resumed, or 0.
    pub(super) signal: i32,
    /// It is in a group-stop.
    pub(super) group_stopped: bool,
    /// It is suspended until its `vfork` child releases its memory.
    pub(super) in_vfork: bool,
    /// The CPUs on which it believes it may run.
    pub(super) affinity: u64,
    /// It has spawned a process, which may get a signal at its exit.
    pub(super) has_children: bool,
    syscall_file: OnceLock<Option<File>>,
}

impl Thread {
    /// A thread that has yet to get its number.
    pub(super) const fn new(process: i32, address_space: i32, affinity: u64) -> Self {
        Self {
            process,
            address_space,
            number: 0,
            state: ThreadState::New,
            deadline: None,
            interrupted_wait: None,
            signal: 0,
            group_stopped: false,
            in_vfork: false,
            affinity,
            has_children: false,
            syscall_file: OnceLock::new(),
        }
    }

    pub(super) const fn state(&self) -> &ThreadState {
        &self.state
    }

    /// Whether the tracer keeps it in a ptrace-stop.
    pub(super) const fn is_kept_stopped(&self) -> bool {
        matches!(
            self.state,
            ThreadState::Ready
                | ThreadState::Deferred
                | ThreadState::Held(_)
                | ThreadState::Blocked(Wait {
                    parked: Some(_),
                    ..
                })
        )
    }

    /// Whether a thread that is awake is expected to stop before it blocks.
    pub(super) const fn will_stop(&self) -> bool {
        match &self.state {
            ThreadState::Blocked(wait) => {
                wait.end.is_some() || matches!(wait.waker, Waker::NonBlocking)
            }
            _ => true,
        }
    }

    /// Its wait, if that goes on and has not entered the kernel.
    pub(super) const fn parked_wait(&self) -> Option<&Wait> {
        match &self.state {
            ThreadState::Blocked(wait) if wait.parked.is_some() && wait.end.is_none() => Some(wait),
            _ => None,
        }
    }

    /// Asks `/proc` whether it is blocked.
    pub(super) fn blocking(&self, tid: i32) -> Blocking {
        let open = || File::open(format!("/proc/{}/task/{tid}/syscall", self.process)).ok();
        Blocking::read(self.syscall_file.get_or_init(open).as_ref())
    }

    /// The timeout of its wait, until that has ended.
    pub(super) const fn timeout(&self) -> Option<&Timeout> {
        match &self.state {
            ThreadState::Blocked(wait) if wait.end.is_none() => wait.timeout.as_ref(),
            _ => None,
        }
    }
}

/// The threads of a program by id, with an index of their deadlines. Each change costs O(log threads).
#[derive(Debug, Default)]
pub(super) struct Threads {
    by_id: BTreeMap<i32, Thread>,
    /// The time, number and id of each thread that is held or in a timed wait.
    deadlines: BTreeSet<(RunTimeNs, u64, i32)>,
}

impl Deref for Threads {
    type Target = BTreeMap<i32, Thread>;

    fn deref(&self) -> &Self::Target {
        &self.by_id
    }
}

impl Threads {
    pub(super) fn insert(&mut self, tid: i32, thread: Thread) {
        self.by_id.insert(tid, thread);
    }

    pub(super) fn remove(&mut self, tid: i32) {
        if let Some(Thread {
            deadline: Some(deadline),
            number,
            ..
        }) = self.by_id.remove(&tid)
        {
            self.deadlines.remove(&(deadline, number, tid));
        }
    }

    pub(super) fn get_mut(&mut self, tid: i32) -> Option<&mut Thread> {
        self.by_id.get_mut(&tid)
    }

    pub(super) fn state(&self, tid: i32) -> Option<&ThreadState> {
        self.by_id.get(&tid).map(Thread::state)
    }

    /// The ids of the threads that have a property. O(threads).
    pub(super) fn ids(&self, has_property: impl Fn(&Thread) -> bool) -> Vec<i32> {
        let found = self.by_id.iter().filter(|(_, thread)| has_property(thread));
        found.map(|(tid, _)| *tid).collect()
    }

    /// Changes the state of a thread, and returns the previous one.
    pub(super) fn set_state(
        &mut self,
        tid: i32,
        state: ThreadState,
        clock: &NodeClock,
    ) -> Option<ThreadState> {
        let previous = std::mem::replace(&mut self.by_id.get_mut(&tid)?.state, state);
        self.update_deadline(tid, clock);
        Some(previous)
    }

    /// Records how the wait of a thread ends, and returns that wait.
    pub(super) fn end_wait(&mut self, tid: i32, end: WaitEnd) -> Option<&Wait> {
        let thread = self.by_id.get_mut(&tid)?;
        let ThreadState::Blocked(wait) = &mut thread.state else {
            return None;
        };
        wait.end = Some(end);
        if let Some(deadline) = thread.deadline.take() {
            self.deadlines.remove(&(deadline, thread.number, tid));
        }
        Some(wait)
    }

    /// The time, number and id of the thread that is due first.
    pub(super) fn next_deadline(&self) -> Option<(RunTimeNs, u64, i32)> {
        self.deadlines.first().copied()
    }

    /// Recomputes the deadlines for a clock that has jumped or changed its rate.
    pub(super) fn on_clock_change(&mut self, clock: &NodeClock) {
        for (.., tid) in std::mem::take(&mut self.deadlines) {
            self.update_deadline(tid, clock);
        }
    }

    fn update_deadline(&mut self, tid: i32, clock: &NodeClock) {
        let Some(thread) = self.by_id.get_mut(&tid) else {
            return;
        };
        if let Some(deadline) = thread.deadline {
            self.deadlines.remove(&(deadline, thread.number, tid));
        }
        thread.deadline = match thread.state {
            ThreadState::Held(until) => Some(until),
            _ => thread.timeout().map(|timeout| timeout.when(clock)),
        };
        if let Some(deadline) = thread.deadline {
            self.deadlines.insert((deadline, thread.number, tid));
        }
    }
}
