//! Syscalls that wait for descriptors, locks, signals or time. Their timeouts expire in virtual time.

use nix::{errno::Errno, libc, unistd::Pid};
use sibcheck_base::node_clock::{ClockKind, Reading};

use super::{
    super::{
        Tracer,
        descriptors::Descriptor,
        epoll::MAX_EVENTS,
        memory::{Memory, TimeValue},
        polling::PollKind,
        processor::{RESTARTS_BEFORE_SIGNALS, Registers, Syscall, failure, pause},
        thread::{Channel, Wait, WaitEnd, Waker},
        timeout::{ERESTARTNOHAND, ERESTARTSYS, Timeout, WaitKind, clock_kind},
    },
    Call, Decision, EntryAction, never_restarts,
};

/// The `clock_nanosleep` flag for an absolute time.
const TIMER_ABSTIME: u64 = 1;

/// A sleep shorter than [`TINY_SLEEP_THRESHOLD`] lasts [`TINY_SLEEP_DURATION`]: the kernel only guarantees a minimum.
/// Runtimes that repeatedly sleep for 20 µs while they are busy would otherwise be woken a thousand times per request
/// for nothing.
const TINY_SLEEP_THRESHOLD: u64 = 100_000;
const TINY_SLEEP_DURATION: u64 = 1_500_000;

/// A call that waits for a signal or a child, without a timeout.
pub(super) fn for_signal(_: &mut Tracer, call: &Call) -> Decision {
    Ok(EntryAction::Block(
        call.syscall,
        Wait::new(Waker::Signal, None),
    ))
}

/// A call that waits for a lock of the kernel, without a timeout.
pub(super) fn for_lock(_: &mut Tracer, call: &Call) -> Decision {
    Ok(EntryAction::Block(
        call.syscall,
        Wait::new(Waker::Unknown, None),
    ))
}

/// A call whose timeout is not simulated.
pub(super) fn in_real_time(tracer: &mut Tracer, call: &Call) -> Decision {
    tracer.leaks.calls.insert(call.name);
    Ok(EntryAction::Pass)
}

pub(super) fn sched_yield(_: &mut Tracer, _: &Call) -> Decision {
    Ok(EntryAction::Yield(0))
}

/// A call that has woken another thread if its result is positive.
pub(super) fn wake(tracer: &mut Tracer, call: &Call) -> Decision {
    let switch = tracer.run_queue.next_wakeup();
    Ok(EntryAction::inspect(call, move |_, call| {
        Ok((call.registers.result() > 0).then_some(switch))
    }))
}

pub(super) fn nanosleep(tracer: &mut Tracer, call: &Call) -> Decision {
    let [duration, remaining, ..] = call.syscall.arguments;
    sleep(
        tracer,
        call,
        Limit::after(call, TimeValue::timespec(duration)),
        Some(TimeValue::timespec(remaining)),
    )
}

pub(super) fn clock_nanosleep(tracer: &mut Tracer, call: &Call) -> Decision {
    let [clock, flags, time, remaining, ..] = call.syscall.arguments;
    if flags & TIMER_ABSTIME != 0 {
        return sleep(tracer, call, Limit::at(call, time, clock_kind(clock)), None);
    }
    sleep(
        tracer,
        call,
        Limit::after(call, TimeValue::timespec(time)),
        Some(TimeValue::timespec(remaining)),
    )
}

pub(super) fn poll(tracer: &mut Tracer, call: &Call) -> Decision {
    poll_for_millis(tracer, call, 2)
}

pub(super) fn epoll_wait(tracer: &mut Tracer, call: &Call) -> Decision {
    if call.syscall.int(3) != 0 && defers_to_epoll_waiter(tracer, call) {
        return Ok(EntryAction::Defer);
    }
    let mut action = poll_for_millis(tracer, call, 3)?;
    // The kernel has to see a signal mask or an invalid size at once.
    let has_mask = call.syscall.number == libc::SYS_epoll_pwait && call.syscall.arguments[4] != 0;
    if let EntryAction::Block(_, wait) = &mut action
        && !has_mask
        && (1..=MAX_EVENTS).contains(&call.syscall.int(2))
        && !tracer.wakeups.are_untracked()
        && tracer.descriptor(call) == Descriptor::Other
    {
        wait.epoll = tracer.descriptors.epoll(call.process, call.syscall.int(0));
    }
    Ok(action)
}

/// Whether a call on an epoll instance has to wait until the thread that is parked for it has entered the kernel.
pub(super) fn defers_to_epoll_waiter(tracer: &mut Tracer, call: &Call) -> bool {
    let has_waiter = tracer
        .descriptors
        .give_up_epoll_in_use(call.process, call.syscall.int(0));
    if has_waiter {
        tracer.wakeups.require_scan();
    }
    has_waiter
}

pub(super) fn epoll_pwait2(tracer: &mut Tracer, call: &Call) -> Decision {
    let duration = TimeValue::timespec(call.syscall.arguments[3]);
    WaitRequest::new(call, 3, Limit::after(call, duration), WaitKind::Poll(None))
        .poll(tracer, PollKind::Select)
}

pub(super) fn ppoll(tracer: &mut Tracer, call: &Call) -> Decision {
    let duration = TimeValue::timespec(call.syscall.arguments[2]);
    WaitRequest::new(
        call,
        2,
        Limit::after(call, duration),
        WaitKind::Poll(Some(duration)),
    )
    .poll(tracer, PollKind::Select)
}

pub(super) fn select(tracer: &mut Tracer, call: &Call) -> Decision {
    let duration = TimeValue::timeval(call.syscall.arguments[4]);
    WaitRequest::new(
        call,
        4,
        Limit::after(call, duration),
        WaitKind::Select(duration),
    )
    .poll(tracer, PollKind::Select)
}

pub(super) fn pselect(tracer: &mut Tracer, call: &Call) -> Decision {
    let duration = TimeValue::timespec(call.syscall.arguments[4]);
    WaitRequest::new(
        call,
        4,
        Limit::after(call, duration),
        WaitKind::Select(duration),
    )
    .poll(tracer, PollKind::Select)
}

pub(super) fn sigtimedwait(tracer: &mut Tracer, call: &Call) -> Decision {
    let limit = Limit::after(call, TimeValue::timespec(call.syscall.arguments[2]));
    WaitRequest::new(call, 2, limit, WaitKind::Fails(Errno::EAGAIN)).block(tracer, Waker::Signal)
}

/// A poll whose timeout is the argument at this position.
fn poll_for_millis(tracer: &mut Tracer, call: &Call, position: usize) -> Decision {
    let millis = u64::try_from(call.syscall.int(position).cast_signed());
    let limit = millis.map_or(Limit::None, |millis| Limit::After(millis * 1_000_000));
    let mut request = WaitRequest::new(call, position, limit, WaitKind::Poll(None));
    request.untimed.arguments[position] = match limit {
        Limit::None => call.syscall.arguments[position],
        _ => u32::MAX.into(),
    };
    request.poll(tracer, PollKind::EventLoop)
}

fn sleep(tracer: &Tracer, call: &Call, limit: Limit, remaining: Option<TimeValue>) -> Decision {
    let limit = match limit {
        Limit::After(1..TINY_SLEEP_THRESHOLD) => Limit::After(TINY_SLEEP_DURATION),
        Limit::None => return Ok(EntryAction::Pass),
        other => other,
    };
    let request = WaitRequest {
        call,
        untimed: call.syscall,
        limit,
        kind: WaitKind::Sleep(remaining),
        is_poll: false,
    };
    match request.deadline(tracer) {
        Some(deadline) if tracer.clock.when(deadline) > tracer.now => request.pause(tracer),
        None if limit == Limit::Invalid => Ok(EntryAction::Pass),
        _ => Ok(EntryAction::Return(0)),
    }
}

/// How long a call may wait.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Limit {
    None,
    /// For so many nanoseconds.
    After(u64),
    At(Reading),
    /// The kernel would reject the timeout.
    Invalid,
}

impl Limit {
    /// Reads a duration.
    pub(super) fn after(call: &Call, duration: TimeValue) -> Self {
        if duration.address == 0 {
            return Self::None;
        }
        duration
            .read(call.memory)
            .map_or(Self::Invalid, Self::After)
    }

    /// Reads a `timespec` with a time of a clock.
    pub(super) fn at(call: &Call, address: u64, kind: ClockKind) -> Self {
        match Self::after(call, TimeValue::timespec(address)) {
            Self::After(ns) => Self::At(Reading { kind, ns }),
            other => other,
        }
    }
}

/// The wait that a call asks for.
pub(super) struct WaitRequest<'c> {
    call: &'c Call,
    /// The same call without its timeout.
    untimed: Syscall,
    limit: Limit,
    kind: WaitKind,
    /// It is made to wait although its timeout is zero.
    is_poll: bool,
}

impl<'c> WaitRequest<'c> {
    /// The wait of a call whose argument at this position points to its timeout.
    pub(super) const fn new(call: &'c Call, position: usize, limit: Limit, kind: WaitKind) -> Self {
        Self {
            call,
            untimed: call.syscall.with_argument(position, 0),
            limit,
            kind,
            is_poll: false,
        }
    }

    fn deadline(&self, tracer: &Tracer) -> Option<Reading> {
        self.call.earlier_deadline.or(match self.limit {
            Limit::None | Limit::Invalid | Limit::After(0) => None,
            Limit::After(duration) => Some(tracer.clock.after(tracer.now, duration)),
            Limit::At(time) => Some(time),
        })
    }

    /// Waits for descriptors. A thread that polls them all the time has to wait even with a timeout of zero.
    fn poll(mut self, tracer: &mut Tracer, kind: PollKind) -> Decision {
        self.is_poll = self.limit == Limit::After(0);
        if self.is_poll && self.call.earlier_deadline.is_none() {
            let polling = tracer.pollers.of(self.call.tid);
            let pause = polling.on_poll(kind, || tracer.free_turns.take(self.call.tid, tracer.now));
            self.limit = Limit::After(pause.unwrap_or(0));
        }
        self.block(tracer, Waker::Io(Channel::Any))
    }

    /// Waits until the tracer ends the wait.
    pub(super) fn pause(mut self, tracer: &Tracer) -> Decision {
        self.untimed = pause(self.call.syscall);
        let waker = Waker::Tracer(self.call.syscall);
        self.block(tracer, waker)
    }

    pub(super) fn block(self, tracer: &Tracer, waker: Waker) -> Decision {
        let Self {
            call,
            kind,
            is_poll,
            ..
        } = self;
        Ok(match self.deadline(tracer) {
            Some(deadline) => {
                let timeout = Timeout {
                    deadline,
                    started: tracer.now,
                    kind,
                    syscall: call.syscall,
                    is_poll,
                };
                EntryAction::Block(self.untimed, Wait::new(waker, Some(timeout)))
            }
            None if self.limit == Limit::None => {
                EntryAction::Block(self.untimed, Wait::new(waker, None))
            }
            // It does not wait, or the kernel returns the right error.
            None => EntryAction::Pass,
        })
    }
}

impl Tracer {
    /// Handles a thread at the exit of a syscall that may have blocked.
    pub(super) fn finish_wait(&mut self, tid: i32, wait: &Wait) -> nix::Result<()> {
        self.futexes.remove(tid);
        self.sockets.on_wait_end(tid)?;
        let timed_out = wait.end == Some(WaitEnd::TimesOut);
        if wait.timeout.as_ref().is_some_and(|timeout| timeout.is_poll) {
            self.pollers.of(tid).on_poll_end(timed_out);
        }
        if let Some(syscall) = wait.changed_syscall() {
            let mut registers = match wait.parked.as_deref().copied() {
                Some(mut registers) => {
                    // As if it had been interrupted in the kernel.
                    registers.set_result(ERESTARTNOHAND);
                    registers
                }
                None => Registers::at_exit(tid, syscall.arguments[0])?,
            };
            registers.set_syscall(syscall);
            if let Some(WaitEnd::Returns(result)) = wait.end {
                registers.skip(result);
            } else if let Some(timeout) = &wait.timeout {
                let memory = Memory(Pid::from_raw(tid));
                let interrupted =
                    timeout.end(&mut registers, memory, &self.clock, self.now, timed_out);
                self.threads
                    .get_mut(tid)
                    .ok_or(Errno::ESRCH)?
                    .interrupted_wait = interrupted;
            } else {
                // A signal has interrupted the `pause` that stood for a futex.
                registers.set_result(ERESTARTSYS);
            }
            registers.store(tid)?;
        }
        if RESTARTS_BEFORE_SIGNALS && wait.end.is_none() {
            restart_unless_handled(tid, Registers::of(tid)?)?;
        }
        self.resume_or_queue_after_wait(tid, timed_out)
    }
}

/// Turns the `EINTR` of a syscall that the kernel never restarts into a restart. A traced thread is interrupted even by
/// signals that it ignores, which it would never notice otherwise.
pub(in super::super) fn restart_unless_handled(
    tid: i32,
    mut registers: Registers,
) -> nix::Result<()> {
    if never_restarts(registers.syscall().number) && registers.result() == failure(Errno::EINTR) {
        registers.set_result(ERESTARTNOHAND);
        registers.store(tid)?;
    }
    Ok(())
}
