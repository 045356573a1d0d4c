//! What differs between processors. Each has a module with the same items, and no other file asks which one it is.

#[cfg_attr(target_arch = "aarch64", path = "aarch64/mod.rs")]
#[cfg_attr(target_arch = "x86_64", path = "x86_64/mod.rs")]
mod native;

use nix::errno::Errno;

pub(crate) use native::{
    ARCHITECTURE, CLOCK_FUNCTIONS, INSTRUCTION_ALIGNMENT, NUMBER_COLUMN, RANDOM_FUNCTION,
    RESTARTS_BEFORE_SIGNALS, RETURN_ENOSYS, Registers, SYSCALL_INSTRUCTION, VFORK, clock_code,
    hidden_features, jump_to, pause, trap_at_exec, trap_at_open,
};

/// A system call with its arguments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Syscall {
    pub(crate) number: i64,
    pub(crate) arguments: [u64; 6],
}

impl Syscall {
    /// A call whose further arguments are zero.
    pub(crate) fn new<const N: usize>(number: i64, first: [u64; N]) -> Self {
        let mut arguments = [0; 6];
        arguments[..N].copy_from_slice(&first);
        Self { number, arguments }
    }

    pub(crate) const fn with_argument(mut self, position: usize, value: u64) -> Self {
        self.arguments[position] = value;
        self
    }

    /// An argument of 32 bits.
    #[expect(
        clippy::cast_possible_truncation,
        reason = "the kernel ignores the upper half"
    )]
    pub(crate) const fn int(&self, position: usize) -> u32 {
        self.arguments[position] as u32
    }
}

/// The result of a syscall that fails.
pub(crate) const fn failure(errno: Errno) -> i64 {
    -(errno as i64)
}

/// `PR_SET_TSC` with `PR_TSC_SIGSEGV`: the arguments of `prctl` that make reads of the processor's counter trap.
pub(crate) const TRAP_COUNTER: [u64; 2] = [26, 2];

/// The ids of wall clocks, as a bit set: `REALTIME`, `REALTIME_COARSE`, `REALTIME_ALARM`, `TAI`.
const WALL_CLOCKS: u32 = 0x921;

/// A syscall that makes some instructions trap, so that the tracer can emulate them.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Trap {
    pub(crate) syscall: Syscall,
    /// What reports call uncontrolled if the syscall fails.
    pub(crate) leak: Option<&'static str>,
}

impl Registers {
    /// Returns the address of the instruction of the current or last syscall.
    pub(crate) fn syscall_address(&self) -> u64 {
        self.instruction_pointer()
            .wrapping_sub(SYSCALL_INSTRUCTION.len() as u64)
    }

    /// An address for this many bytes below the stack's red zone, which functions use without moving the stack pointer.
    pub(crate) fn scratch(&self, bytes: usize) -> u64 {
        self.stack_pointer().wrapping_sub(256 + bytes as u64) & !15
    }
}
