//! The columns of the table of syscalls.

use super::{
    super::{
        Tracer,
        processor::{RESTARTS_BEFORE_SIGNALS, Syscall},
        rules::Rules,
    },
    Call, Decision,
};

/// The bits of the second argument of `futex` that are the operation, and not flags.
pub(super) const FUTEX_OPERATION_BITS: u32 = 0x7f;

/// Operations of `futex` that wait: `WAIT`, `WAIT_BITSET`, `LOCK_PI`, `WAIT_REQUEUE_PI`, `LOCK_PI2`.
pub(super) const FUTEX_WAITS: &[u32] = &[0, 9, 6, 11, 13];

/// Those that wake: `WAKE`, `WAKE_BITSET`, `WAKE_OP`.
pub(super) const FUTEX_WAKES: &[u32] = &[1, 10, 5];

/// What the tracer knows of a syscall.
pub(super) struct SyscallRow {
    pub(super) name: &'static str,
    /// `None` if this processor lacks the call.
    pub(super) number: Option<u32>,
    pub(super) handler: fn(&mut Tracer, &Call) -> Decision,
    /// A thread stops at the call if any of these pairs applies.
    pub(super) stops: &'static [(Scope, Condition)],
    pub(super) sleep: Sleep,
}

impl SyscallRow {
    /// Whether a call has stopped only so that the tracer learns of it. Such a stop does not count towards the length of a turn.
    pub(super) fn is_only_watched(&self, syscall: &Syscall, rules: &Rules) -> bool {
        let applies = |scope: Scope| {
            matches!(scope, Scope::FileStatus | Scope::Redirected) || scope.includes(rules)
        };
        let reasons = self
            .stops
            .iter()
            .filter(|(scope, condition)| applies(*scope) && condition.holds(syscall));
        let mut scopes = reasons.map(|(scope, _)| *scope).peekable();
        scopes.peek().is_some()
            && scopes.all(|scope| {
                matches!(
                    scope,
                    Scope::Watch
                        | Scope::Signals
                        | Scope::Durability
                        | Scope::FileStatus
                        | Scope::RecordsReads
                        | Scope::Redirects
                        | Scope::Redirected
                )
            })
    }
}

/// The programs in which a syscall stops. Most are named after a field of [`Rules`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scope {
    All,
    StrictTurns,
    /// Those with strict turns, but only so that the tracer learns of a wake-up or a changed descriptor.
    Watch,
    /// All, but only so that parked threads can receive a signal.
    Signals,
    /// Marks a call that the kernel never restarts. It stops all programs if the tracer can restart it only at its exit.
    NeverRestarts,
    WokenFirst,
    WakerFirst,
    Preemption,
    FileOperations,
    /// Programs whose durable state is tracked, but only so that the tracer learns of a mapped file.
    Durability,
    /// Those that have found a file at their start, or have changed one.
    FileStatus,
    /// All, but only so that the tracer learns that a descriptor from 0 to 2 may have become a file.
    Redirects,
    /// Those that have closed one of these, or replaced it by a file.
    Redirected,
    RecordsReads,
    SlowDisk,
    HiddenUsage,
    /// Those that have opened a random device, if that is the call's first argument.
    RandomDevice,
    /// Those that have created a socket.
    Sockets,
}

impl Scope {
    /// Whether it includes a program from its start.
    pub(super) const fn includes(self, rules: &Rules) -> bool {
        match self {
            Self::All | Self::Signals | Self::Redirects => true,
            Self::StrictTurns | Self::Watch => rules.strict_turns,
            Self::NeverRestarts => RESTARTS_BEFORE_SIGNALS,
            Self::WokenFirst => rules.woken_runs_first,
            Self::WakerFirst => !rules.woken_runs_first,
            Self::Preemption => rules.preempts_at_writes,
            Self::FileOperations => rules.file_operations,
            Self::Durability => rules.durability,
            Self::FileStatus => rules.starts_with_files,
            Self::RecordsReads => rules.records_reads,
            Self::SlowDisk => rules.work_times.write > 0 || rules.work_times.sync > 0,
            Self::HiddenUsage => rules.hides_usage,
            Self::RandomDevice | Self::Sockets | Self::Redirected => false,
        }
    }
}

/// The arguments with which a syscall stops. Positions count from 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Condition {
    Always,
    /// This argument is a number of milliseconds, as a signed 32-bit integer that is not negative.
    Millis(u8),
    /// This argument is not a null pointer.
    NonNull(u8),
    /// This argument is this number.
    Equals(u8, u32),
    /// This argument has this bit.
    Flag(u8, u32),
    /// The first argument is a file descriptor other than stdin, stdout and stderr.
    NotStdio,
    /// This argument is one of those three.
    Stdio(u8),
    /// It is one of these operations of `futex`.
    Futex(&'static [u32]),
    /// It is an operation of `futex` that waits with a timeout.
    TimedFutexWait,
}

impl Condition {
    pub(super) fn holds(self, syscall: &Syscall) -> bool {
        match self {
            Self::Always => true,
            Self::Millis(position) => syscall.int(position.into()).cast_signed() >= 0,
            Self::NonNull(position) => syscall.arguments[usize::from(position)] != 0,
            Self::Equals(position, value) => syscall.int(position.into()) == value,
            Self::Flag(position, bit) => syscall.int(position.into()) & bit != 0,
            Self::NotStdio => syscall.int(0) > 2,
            Self::Stdio(position) => syscall.int(position.into()) <= 2,
            Self::Futex(operations) => {
                operations.contains(&(syscall.int(1) & FUTEX_OPERATION_BITS))
            }
            Self::TimedFutexWait => {
                Self::Futex(FUTEX_WAITS).holds(syscall) && Self::NonNull(3).holds(syscall)
            }
        }
    }
}

/// What a thread waits for if `/proc` shows it in a syscall.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Sleep {
    /// Anything, such as a disk.
    Unknown,
    /// Input, or a disk if its descriptor is a file.
    Read,
    /// Input, a child or another thread.
    Event,
    /// A socket or a signal.
    External,
}
