//! Handles the syscalls at which a thread stops.
//!
//! [`table`] has a row for each call, which says when it stops and names its handler. A handler only decides: it returns an
//! [`EntryAction`], which [`Tracer::apply`] carries out.

#![expect(clippy::unnecessary_wraps, reason = "all handlers have one signature")]

mod aio;
mod clock;
mod disk_errors;
mod files;
mod filter;
mod futex;
mod io;
mod machine;
mod mappings;
mod operands;
mod outside;
mod random;
mod row;
mod short_write;
mod signals;
mod sites;
mod socket_options;
mod sockets;
mod status;
mod sync_errors;
mod table;
mod timers;
mod waits;
mod written;

use std::{
    cell::OnceCell,
    fmt,
    panic::{RefUnwindSafe, UnwindSafe},
};

use nix::{errno::Errno, libc, sys::ptrace, unistd::Pid};
use sibcheck_base::node_clock::{Reading, RunTimeNs};

use super::{
    SYSCALLS_32_BIT, Tracer,
    descriptors::Descriptor,
    memory::{BorrowedMemory, Memory},
    processor::{Registers, Syscall, failure},
    scheduling::Switch,
    thread::{ThreadState, Wait, Waker},
};
pub(super) use disk_errors::FailingDisk;
pub(super) use files::CrashPoint;
pub(super) use filter::Filter;
pub(super) use outside::Outside;
pub(super) use random::RandomDevices;
pub(super) use sites::Sites;
pub(super) use socket_options::Sockets;
pub(super) use table::program_filter;
pub(crate) use table::{awaits_event, awaits_file_lock, blocks_indefinitely};
use table::{descriptor_filter, never_restarts, redirect_filter, socket_filter, status_filter};
pub(super) use waits::restart_unless_handled;

/// The name in reports for what a program gets that cannot open our pipes.
const NO_DEVICES: &str = "timerfd after a change of user or root folder";

/// A thread at the entry or exit of a syscall.
struct Call {
    tid: i32,
    process: i32,
    name: &'static str,
    syscall: Syscall,
    registers: Registers,
    memory: Memory,
    /// The deadline that the call had before a signal interrupted it.
    earlier_deadline: Option<Reading>,
    descriptor: OnceCell<Descriptor>,
}

impl Call {
    /// Makes the call return this result without being executed.
    fn skip(&self, result: i64) -> nix::Result<()> {
        let mut registers = self.registers;
        registers.skip(result);
        registers.store(self.tid)
    }

    fn replace(&self, syscall: Syscall) -> nix::Result<()> {
        if syscall == self.syscall {
            return Ok(());
        }
        let mut registers = self.registers;
        registers.set_syscall(syscall);
        registers.store(self.tid)
    }
}

/// What happens to a syscall at its entry.
enum EntryAction {
    /// The kernel executes it.
    Pass,
    /// It returns this result without being executed.
    Return(i64),
    /// The same, and the thread then runs after all others.
    Yield(i64),
    /// The kernel executes this syscall in its place, in which the thread may block.
    Block(Syscall, Wait),
    /// The kernel executes this syscall in its place, and the handler looks at the result.
    Inspect(Syscall, ExitHandler),
    /// It is handled again at this time.
    Hold(RunTimeNs),
    /// It is handled again once the threads that were woken have stopped.
    Defer,
    /// The program is killed.
    Crash,
}

impl EntryAction {
    /// Lets the kernel execute the call, and calls `handler` at its exit.
    fn inspect(call: &Call, handler: impl AtExit) -> Self {
        Self::Inspect(call.syscall, ExitHandler(Box::new(handler)))
    }

    /// Lets the kernel execute the call with another argument, which the program does not see.
    fn with_argument(call: &Call, position: usize, value: u64) -> Self {
        Self::with_argument_then(call, position, value, |_, _| {})
    }

    /// Does the same, and calls `then` at the exit.
    fn with_argument_then(
        call: &Call,
        position: usize,
        value: u64,
        then: fn(&mut Tracer, &Call),
    ) -> Self {
        let original = call.syscall;
        let restore = move |tracer: &mut Tracer, call: &Call| {
            then(tracer, call);
            call.replace(original).map(|()| None)
        };
        Self::Inspect(
            original.with_argument(position, value),
            ExitHandler(Box::new(restore)),
        )
    }

    /// Lets the kernel execute `first`, whose arguments `room` holds. The thread then makes its own call again.
    fn repeat_after(call: &Call, first: Syscall, room: Option<BorrowedMemory>) -> Self {
        let original = call.syscall;
        let repeat = move |_: &mut Tracer, call: &Call| {
            drop(room);
            let mut registers = call.registers;
            registers.inject(registers.syscall_address(), original);
            registers.store(call.tid)?;
            Ok(None)
        };
        Self::Inspect(first, ExitHandler(Box::new(repeat)))
    }
}

impl From<nix::Result<i64>> for EntryAction {
    fn from(result: nix::Result<i64>) -> Self {
        Self::Return(result.unwrap_or_else(failure))
    }
}

impl fmt::Display for EntryAction {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Pass => write!(formatter, "pass"),
            Self::Return(result) => write!(formatter, "return {result}"),
            Self::Yield(_) => write!(formatter, "yield"),
            Self::Block(
                _,
                Wait {
                    timeout: Some(timeout),
                    ..
                },
            ) => write!(formatter, "may block until {}", timeout.deadline.ns),
            Self::Block(..) => write!(formatter, "may block"),
            Self::Inspect(..) => write!(formatter, "inspect"),
            Self::Hold(until) => write!(formatter, "hold until {until}"),
            Self::Defer => write!(formatter, "defer"),
            Self::Crash => write!(formatter, "crash"),
        }
    }
}

/// The result of a handler. An error is the tracer's own, and not one that the syscall returns.
type Decision = nix::Result<EntryAction>;

/// A closure for the exit of a syscall. It returns why the thread may have to wait.
trait AtExit:
    FnOnce(&mut Tracer, &Call) -> nix::Result<Option<Switch>>
    + Send
    + Sync
    + UnwindSafe
    + RefUnwindSafe
    + 'static
{
}

impl<F> AtExit for F where
    F: FnOnce(&mut Tracer, &Call) -> nix::Result<Option<Switch>>
        + Send
        + Sync
        + UnwindSafe
        + RefUnwindSafe
        + 'static
{
}

/// What a handler has left to do at the exit of its syscall.
pub(super) struct ExitHandler(Box<dyn AtExit>);

impl fmt::Debug for ExitHandler {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("ExitHandler")
    }
}

impl Tracer {
    /// Handles a thread that is about to make a syscall that the filter selects.
    pub(super) fn on_seccomp_stop(&mut self, tid: i32) -> nix::Result<()> {
        let call = self.current_call(tid, Registers::of(tid)?)?;
        if !table::find(call.syscall.number)
            .is_some_and(|row| row.is_only_watched(&call.syscall, &self.rules))
        {
            self.count_stop()?;
        }
        self.dispatch(call)
    }

    /// Handles the syscall at whose entry a thread was kept.
    pub(super) fn on_syscall_entry(&mut self, tid: i32) -> nix::Result<()> {
        let call = self.current_call(tid, Registers::of(tid)?)?;
        self.dispatch(call)
    }

    fn dispatch(&mut self, mut call: Call) -> nix::Result<()> {
        self.free_turns.on_call(call.tid);
        let action = if is_32_bit_call(&call)? {
            self.leaks.calls.insert(SYSCALLS_32_BIT);
            self.with_storage(|storage| storage.mark_unknown(SYSCALLS_32_BIT.to_owned()));
            self.has_other_groups = true;
            self.disable_tracking()?;
            EntryAction::Pass
        } else if let Some(row) = table::find(call.syscall.number) {
            call.name = row.name;
            self.record_read(&call);
            let action = (row.handler)(self, &call)?;
            outside::watch(self, &call, action)
        } else {
            // A filter of the program's own has stopped it.
            EntryAction::Pass
        };
        self.apply(&call, action)
    }

    /// Carries out a handler's decision, and logs it.
    fn apply(&mut self, call: &Call, action: EntryAction) -> nix::Result<()> {
        let tid = call.tid;
        self.log(tid, format_args!("{}: {action}", call.name));
        if !matches!(action, EntryAction::Hold(_) | EntryAction::Defer) {
            self.work.finish(tid);
        }
        match action {
            EntryAction::Pass => self.resume(tid, ThreadState::Running),
            EntryAction::Return(result) => {
                call.skip(result)?;
                self.resume(tid, ThreadState::Running)
            }
            EntryAction::Yield(result) => {
                call.skip(result)?;
                self.resume_or_queue(tid, Some(Switch::Yielded))
            }
            EntryAction::Block(syscall, wait) => self.begin_wait(call, syscall, wait),
            EntryAction::Inspect(syscall, handler) => {
                call.replace(syscall)?;
                let first_argument = syscall.arguments[0];
                self.resume(
                    tid,
                    ThreadState::Finishing {
                        handler,
                        first_argument,
                    },
                )
            }
            EntryAction::Hold(until) => {
                self.set_state(tid, ThreadState::Held(until));
                Ok(())
            }
            EntryAction::Defer => self.resume_or_queue(tid, Some(Switch::Deferred)),
            EntryAction::Crash => {
                self.expect_signal()?;
                self.kill_program();
                Ok(())
            }
        }
    }

    /// Lets a thread wait in a syscall, with as few further stops as possible.
    fn begin_wait(&mut self, call: &Call, syscall: Syscall, mut wait: Wait) -> nix::Result<()> {
        let tid = call.tid;
        match wait.waker {
            Waker::NonBlocking if self.wakeups.are_known() && self.run_queue.keeps_turn(tid) => {
                self.count_stop()?;
                self.resume_or_queue_after_wait(tid, false)
            }
            Waker::Io(_) if self.wakeups.are_known() && wait.epoll.is_some() => {
                wait.parked
                    .insert(Box::new(call.registers))
                    .set_syscall(syscall);
                self.set_state(tid, ThreadState::Blocked(wait));
                self.wakeups.on_wake(tid);
                Ok(())
            }
            Waker::Tracer(_)
                if self.wakeups.are_known() || !self.rules.strict_turns || wait.end.is_some() =>
            {
                wait.parked
                    .insert(Box::new(call.registers))
                    .set_syscall(syscall);
                let end = wait.end;
                self.set_state(tid, ThreadState::Blocked(wait));
                end.map_or(Ok(()), |end| self.end_wait(tid, end))
            }
            _ => {
                call.replace(syscall)?;
                self.resume(tid, ThreadState::Blocked(wait))
            }
        }
    }

    /// Handles a thread at the exit of a syscall.
    pub(super) fn on_syscall_exit(&mut self, tid: i32) -> nix::Result<()> {
        match self.set_state(tid, ThreadState::Running) {
            Some(ThreadState::Blocked(wait)) => self.finish_wait(tid, &wait),
            Some(ThreadState::Finishing {
                handler: ExitHandler(handler),
                first_argument,
            }) => {
                let call = self.current_call(tid, Registers::at_exit(tid, first_argument)?)?;
                let switch = handler(self, &call)?;
                self.resume_or_queue(tid, switch)
            }
            _ => self.resume(tid, ThreadState::Running),
        }
    }

    fn current_call(&mut self, tid: i32, registers: Registers) -> nix::Result<Call> {
        let syscall = registers.syscall();
        let thread = self.threads.get_mut(tid).ok_or(Errno::ESRCH)?;
        let interrupted = thread
            .interrupted_wait
            .take()
            .filter(|wait| wait.syscall == syscall);
        Ok(Call {
            tid,
            process: thread.process,
            name: "unknown",
            syscall,
            registers,
            memory: Memory(Pid::from_raw(tid)),
            earlier_deadline: interrupted.map(|wait| wait.deadline),
            descriptor: OnceCell::new(),
        })
    }

    /// Adds a filter to the process of a thread that is at the exit of a call. Returns whether that has worked.
    fn add_filter(&mut self, call: &Call, filter: &Filter) -> nix::Result<bool> {
        let room = BorrowedMemory::new(call.memory, &call.registers, &vec![0; filter.size()])?;
        let install = filter.write(call.memory, room.address)?;
        Ok(self.inject(call.tid, call.registers.syscall_address(), install)? == Some(0))
    }

    /// What the first argument of a call refers to.
    fn descriptor(&mut self, call: &Call) -> Descriptor {
        *call
            .descriptor
            .get_or_init(|| self.look_up(call, call.syscall.int(0)))
    }

    /// What any descriptor of a call refers to.
    fn descriptor_at(&mut self, call: &Call, number: u32) -> Descriptor {
        if number == call.syscall.int(0) {
            self.descriptor(call)
        } else {
            self.look_up(call, number)
        }
    }

    fn look_up(&mut self, call: &Call, number: u32) -> Descriptor {
        if self.wakeups.are_untracked() {
            Descriptor::of(call.tid, number)
        } else {
            self.descriptors.get(call.process, call.tid, number)
        }
    }
}

/// Whether a call is one of 32 bits, whose number means something else.
fn is_32_bit_call(call: &Call) -> nix::Result<bool> {
    Ok(!call.registers.is_native_syscall()
        && ptrace::getevent(Pid::from_raw(call.tid))? == i64::from(filter::SYSCALL_32_BIT_TAG))
}

/// Replaces a syscall that returns a descriptor by one that opens a path for reading. `pipe` stays open until then.
fn open_instead(
    call: &Call,
    path: &str,
    flags: u64,
    pipe: Option<std::io::PipeReader>,
) -> Decision {
    let path = BorrowedMemory::new(call.memory, &call.registers, format!("{path}\0").as_bytes())?;
    let open = Syscall::new(libc::SYS_openat, [0, path.address, flags]);
    let original = call.syscall;
    let restore = move |tracer: &mut Tracer, call: &Call| {
        drop((path, pipe));
        let mut registers = call.registers;
        registers.set_syscall(original);
        // A program that has changed its user may not open our pipes. It repeats the syscall, and gets the real thing.
        if [Errno::EACCES, Errno::ENOENT]
            .map(failure)
            .contains(&registers.result())
        {
            tracer.leaks.calls.insert(NO_DEVICES);
            registers.inject(registers.syscall_address(), original);
        }
        registers.store(call.tid)?;
        Ok(None)
    };
    Ok(EntryAction::Inspect(open, ExitHandler(Box::new(restore))))
}
