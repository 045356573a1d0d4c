//! The registers of x86-64, and how they hold a system call and its result.

use nix::{errno::Errno, libc::user_regs_struct, sys::ptrace, unistd::Pid};

/// `AUDIT_ARCH_X86_64`.
pub(super) const ARCHITECTURE: u32 = 0xc000_003e;

/// The machine code of the instruction `syscall`.
pub(super) const SYSCALL_INSTRUCTION: [u8; 2] = [0x0f, 0x05];

/// A system call with its arguments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Syscall {
    pub(super) number: i64,
    pub(super) arguments: [u64; 6],
}

impl Syscall {
    /// A call whose further arguments are zero.
    pub(super) fn new<const N: usize>(number: i64, first: [u64; N]) -> Self {
        let mut arguments = [0; 6];
        arguments[..N].copy_from_slice(&first);
        Self { number, arguments }
    }

    pub(super) const fn with_argument(mut self, position: usize, value: u64) -> Self {
        self.arguments[position] = value;
        self
    }

    /// An argument of 32 bits.
    #[expect(
        clippy::cast_possible_truncation,
        reason = "the kernel ignores the upper half"
    )]
    pub(super) const fn int(&self, position: usize) -> u32 {
        self.arguments[position] as u32
    }
}

/// The result of a syscall that fails.
pub(super) const fn failure(errno: Errno) -> i64 {
    -(errno as i64)
}

/// The registers of a stopped thread.
#[derive(Clone, Copy, Debug)]
pub(super) struct Registers(user_regs_struct);

impl Registers {
    pub(super) fn of(tid: i32) -> nix::Result<Self> {
        ptrace::getregs(Pid::from_raw(tid)).map(Self)
    }

    /// Gives them to a stopped thread.
    pub(super) fn store(&self, tid: i32) -> nix::Result<()> {
        ptrace::setregs(Pid::from_raw(tid), self.0)
    }

    /// Returns the current syscall.
    pub(super) fn syscall(&self) -> Syscall {
        let r = &self.0;
        Syscall {
            number: r.orig_rax.cast_signed(),
            arguments: [r.rdi, r.rsi, r.rdx, r.r10, r.r8, r.r9],
        }
    }

    /// Replaces the syscall that the thread is about to make, or has made.
    pub(super) fn set_syscall(&mut self, syscall: Syscall) {
        let r = &mut self.0;
        r.orig_rax = syscall.number.cast_unsigned();
        [r.rdi, r.rsi, r.rdx, r.r10, r.r8, r.r9] = syscall.arguments;
    }

    /// Returns the syscall's return value.
    pub(super) fn result(&self) -> i64 {
        self.0.rax.cast_signed()
    }

    pub(super) fn set_result(&mut self, result: i64) {
        self.0.rax = result.cast_unsigned();
    }

    /// Skips the syscall that the thread is about to make, and returns this result instead.
    pub(super) fn skip(&mut self, result: i64) {
        self.0.orig_rax = u64::MAX;
        self.set_result(result);
    }

    /// Makes the thread execute this syscall next, with the `syscall` instruction at `address`.
    pub(super) fn inject(&mut self, address: u64, syscall: Syscall) {
        self.set_syscall(syscall);
        self.0.rip = address;
        self.0.rax = std::mem::replace(&mut self.0.orig_rax, u64::MAX);
    }

    /// Returns the address of the `syscall` instruction of the current or last syscall.
    pub(super) fn syscall_address(&self) -> u64 {
        self.0.rip.wrapping_sub(SYSCALL_INSTRUCTION.len() as u64)
    }

    /// Whether the thread entered the kernel by the 64-bit instruction `syscall`, which leaves its return address in `rcx`.
    pub(super) fn is_native_syscall(&self) -> bool {
        self.0.rcx == self.0.rip && !self.is_32_bit()
    }

    /// An address for this many bytes below the stack's red zone, which functions use without moving the stack pointer.
    pub(super) fn scratch(&self, bytes: usize) -> u64 {
        self.0.rsp.wrapping_sub(256 + bytes as u64) & !15
    }

    /// Whether the thread runs 32-bit code (`__USER32_CS`).
    pub(super) fn is_32_bit(&self) -> bool {
        self.0.cs == 0x23
    }

    pub(super) fn stack_pointer(&self) -> u64 {
        self.0.rsp
    }

    /// If the current instruction reads the time stamp counter, emulates it with `tsc`. Returns false if it does
    /// not.
    pub(super) fn emulate_rdtsc(&mut self, code: [u8; 3], tsc: impl FnOnce() -> u64) -> bool {
        let length = match code {
            // rdtsc
            [0x0f, 0x31, _] => 2,
            // rdtscp, which also returns the CPU number
            [0x0f, 0x01, 0xf9] => {
                self.0.rcx = 0;
                3
            }
            _ => return false,
        };
        let tsc = tsc();
        self.0.rax = tsc & u64::from(u32::MAX);
        self.0.rdx = tsc >> 32;
        self.0.rip += length;
        true
    }

    /// If the current instruction is `cpuid`, emulates it with a function of its leaf and subleaf. Returns false if it is not.
    #[expect(
        clippy::cast_possible_truncation,
        reason = "the instruction ignores the upper halves"
    )]
    pub(super) fn emulate_cpuid(&mut self, code: [u8; 3], cpuid: fn(u32, u32) -> [u32; 4]) -> bool {
        let is_cpuid = code.starts_with(&[0x0f, 0xa2]);
        if is_cpuid {
            let r = &mut self.0;
            [r.rax, r.rbx, r.rcx, r.rdx] = cpuid(r.rax as u32, r.rcx as u32).map(u64::from);
            r.rip += 2;
        }
        is_cpuid
    }

    pub(super) fn instruction_pointer(&self) -> u64 {
        self.0.rip
    }
}
