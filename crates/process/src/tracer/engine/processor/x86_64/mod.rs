//! The registers of x86-64, and how they hold a system call and its result.

mod clock_code;
mod cpuid;

use nix::{
    libc::{self, user_regs_struct},
    sys::ptrace,
    unistd::Pid,
};

use super::Syscall;
pub(crate) use clock_code::{CLOCK_FUNCTIONS, RANDOM_FUNCTION, RETURN_ENOSYS, clock_code, jump_to};
pub(crate) use cpuid::{trap_at_exec, trap_at_open};

/// `AUDIT_ARCH_X86_64`.
pub(crate) const ARCHITECTURE: u32 = 0xc000_003e;

/// The machine code of the instruction `syscall`.
pub(crate) const SYSCALL_INSTRUCTION: [u8; 2] = [0x0f, 0x05];

/// The address of each instruction is a multiple of this.
pub(crate) const INSTRUCTION_ALIGNMENT: usize = 1;

/// The column of the table of syscalls that has its numbers.
pub(crate) const NUMBER_COLUMN: usize = 0;

/// Some processors lack this syscall.
pub(crate) const VFORK: Option<i64> = Some(libc::SYS_vfork);

/// Whether the kernel decides on the restart of an interrupted syscall before it reports the signal.
pub(crate) const RESTARTS_BEFORE_SIGNALS: bool = false;

/// A call that waits for a signal, to be made in place of another.
pub(crate) fn pause(_: Syscall) -> Syscall {
    Syscall::new(libc::SYS_pause, [])
}

/// The bits that are cleared in this entry of a program's auxiliary vector.
pub(crate) const fn hidden_features(_: u64) -> u64 {
    0
}

/// The registers of a stopped thread.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Registers(user_regs_struct);

impl Registers {
    pub(crate) fn of(tid: i32) -> nix::Result<Self> {
        ptrace::getregs(Pid::from_raw(tid)).map(Self)
    }

    /// Those at the exit of a syscall, which still has its first argument.
    pub(crate) fn at_exit(tid: i32, _: u64) -> nix::Result<Self> {
        Self::of(tid)
    }

    /// Gives them to a stopped thread.
    pub(crate) fn store(&self, tid: i32) -> nix::Result<()> {
        ptrace::setregs(Pid::from_raw(tid), self.0)
    }

    /// Returns the current syscall.
    pub(crate) fn syscall(&self) -> Syscall {
        let r = &self.0;
        Syscall {
            number: r.orig_rax.cast_signed(),
            arguments: [r.rdi, r.rsi, r.rdx, r.r10, r.r8, r.r9],
        }
    }

    /// Replaces the syscall that the thread is about to make, or has made.
    pub(crate) fn set_syscall(&mut self, syscall: Syscall) {
        let r = &mut self.0;
        r.orig_rax = syscall.number.cast_unsigned();
        [r.rdi, r.rsi, r.rdx, r.r10, r.r8, r.r9] = syscall.arguments;
    }

    /// Returns the syscall's return value.
    pub(crate) fn result(&self) -> i64 {
        self.0.rax.cast_signed()
    }

    pub(crate) fn set_result(&mut self, result: i64) {
        self.0.rax = result.cast_unsigned();
    }

    /// Skips the syscall that the thread is about to make, and returns this result instead.
    pub(crate) fn skip(&mut self, result: i64) {
        self.0.orig_rax = u64::MAX;
        self.set_result(result);
    }

    /// Makes the thread execute this syscall next, with the `syscall` instruction at `address`.
    pub(crate) fn inject(&mut self, address: u64, syscall: Syscall) {
        self.set_syscall(syscall);
        self.0.rip = address;
        self.0.rax = std::mem::replace(&mut self.0.orig_rax, u64::MAX);
    }

    /// Whether the thread entered the kernel by the 64-bit instruction `syscall`, which leaves its return address in `rcx`.
    pub(crate) fn is_native_syscall(&self) -> bool {
        self.0.rcx == self.0.rip && !self.is_32_bit()
    }

    /// Whether the thread runs 32-bit code (`__USER32_CS`).
    pub(crate) fn is_32_bit(&self) -> bool {
        self.0.cs == 0x23
    }

    pub(crate) fn stack_pointer(&self) -> u64 {
        self.0.rsp
    }

    /// Emulates the current instruction if it is `cpuid` or reads the time stamp counter, and returns its name.
    #[expect(
        clippy::cast_possible_truncation,
        reason = "`cpuid` ignores the upper halves"
    )]
    pub(crate) fn emulate(
        &mut self,
        code: [u8; 4],
        counter: impl FnOnce() -> u64,
    ) -> Option<&'static str> {
        let r = &mut self.0;
        match code {
            [0x0f, 0xa2, ..] => {
                [r.rax, r.rbx, r.rcx, r.rdx] =
                    cpuid::without_rdrand(r.rax as u32, r.rcx as u32).map(u64::from);
                r.rip += 2;
                return Some("cpuid");
            }
            [0x0f, 0x31, ..] => r.rip += 2,
            // rdtscp, which also returns the CPU number
            [0x0f, 0x01, 0xf9, _] => {
                r.rcx = 0;
                r.rip += 3;
            }
            _ => return None,
        }
        let counter = counter();
        r.rax = counter & u64::from(u32::MAX);
        r.rdx = counter >> 32;
        Some("rdtsc")
    }

    pub(crate) fn instruction_pointer(&self) -> u64 {
        self.0.rip
    }
}
