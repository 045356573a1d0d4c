//! The registers of 64-bit ARM, and how they hold a system call and its result.
//!
//! The result overwrites the first argument. The number is a register set of its own: writing `x8` changes nothing at a stop,
//! but a restarted call uses it. At a syscall-stop, `x7` shows no real value, and the kernel ignores a change of it.

mod clock_code;

use nix::libc;
use sibcheck_base::node_clock::SECOND;
use sibcheck_ptrace::{read_registers, write_registers};

use super::{Syscall, TRAP_COUNTER, Trap};
use crate::tracer::engine::errno;
pub(crate) use clock_code::{CLOCK_FUNCTIONS, RANDOM_FUNCTION, RETURN_ENOSYS, clock_code, jump_to};

/// `AUDIT_ARCH_AARCH64`.
pub(crate) const ARCHITECTURE: u32 = 0xc000_00b7;

/// The machine code of the instruction `svc #0`.
pub(crate) const SYSCALL_INSTRUCTION: [u8; 4] = [1, 0, 0, 0xd4];

/// The address of each instruction is a multiple of this.
pub(crate) const INSTRUCTION_ALIGNMENT: usize = 4;

/// The column of the table of syscalls that has its numbers.
pub(crate) const NUMBER_COLUMN: usize = 1;

/// This syscall does not exist here.
pub(crate) const VFORK: Option<i64> = None;

/// Whether the kernel decides on the restart of an interrupted syscall before it reports the signal.
pub(crate) const RESTARTS_BEFORE_SIGNALS: bool = true;

/// The register sets `NT_PRSTATUS` and `NT_ARM_SYSTEM_CALL`.
const GENERAL: u32 = 1;
const SYSCALL_NUMBER: u32 = 0x404;

/// The general set has `x0` to `x30`, these two, and the flags.
const WORDS: usize = 34;
const STACK_POINTER: usize = 31;
const PROGRAM_COUNTER: usize = 32;

/// The number that skips a call.
const NO_SYSCALL: i32 = -1;

/// A call that waits for a signal, to be made in place of another. It keeps the first argument, since some kernels restart
/// the original call with ours.
pub(crate) fn pause(original: Syscall) -> Syscall {
    Syscall::new(libc::SYS_ppoll, [original.arguments[0]])
}

/// The bits that are cleared in this entry of a program's auxiliary vector: the one for the generator of random numbers.
pub(crate) const fn hidden_features(entry: u64) -> u64 {
    const HWCAP2_RNG: u64 = 1 << 16;
    if entry == libc::AT_HWCAP2 {
        HWCAP2_RNG
    } else {
        0
    }
}

/// Each `exec` makes the counter readable again. Before Linux 6.12 it cannot trap at all.
#[expect(clippy::unnecessary_wraps, reason = "other processors may need none")]
pub(crate) fn trap_at_exec(_: i32) -> Option<Trap> {
    Some(Trap {
        syscall: Syscall::new(libc::SYS_prctl, TRAP_COUNTER),
        leak: None,
    })
}

/// No library needs a trap.
pub(crate) const fn trap_at_open(_: i32, _: &[u8]) -> Option<Trap> {
    None
}

/// The registers of a stopped thread.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Registers {
    words: [u64; WORDS],
    number: i32,
    /// The first argument of the syscall, once `x0` has its result.
    first_argument: Option<u64>,
    is_32_bit: bool,
}

impl Registers {
    pub(crate) fn of(tid: i32) -> nix::Result<Self> {
        let (mut words, mut number) = ([[0; 8]; WORDS], [0; 4]);
        let length = read_registers(tid, GENERAL, words.as_flattened_mut()).map_err(errno)?;
        // A 32-bit thread has a shorter set, and no number.
        let is_32_bit = length < size_of_val(&words);
        if !is_32_bit {
            read_registers(tid, SYSCALL_NUMBER, &mut number).map_err(errno)?;
        }
        Ok(Self {
            words: words.map(u64::from_le_bytes),
            number: i32::from_le_bytes(number),
            first_argument: None,
            is_32_bit,
        })
    }

    /// Those at the exit of a syscall that had this first argument.
    pub(crate) fn at_exit(tid: i32, first_argument: u64) -> nix::Result<Self> {
        Ok(Self {
            first_argument: Some(first_argument),
            ..Self::of(tid)?
        })
    }

    /// Gives them to a stopped thread.
    pub(crate) fn store(&self, tid: i32) -> nix::Result<()> {
        write_registers(
            tid,
            GENERAL,
            self.words.map(u64::to_le_bytes).as_flattened(),
        )
        .map_err(errno)?;
        write_registers(tid, SYSCALL_NUMBER, &self.number.to_le_bytes()).map_err(errno)
    }

    /// Returns the current syscall.
    pub(crate) fn syscall(&self) -> Syscall {
        let [x0, x1, x2, x3, x4, x5, ..] = self.words;
        Syscall {
            number: self.number.into(),
            arguments: [self.first_argument.unwrap_or(x0), x1, x2, x3, x4, x5],
        }
    }

    /// Replaces the syscall that the thread is about to make, or has made.
    pub(crate) fn set_syscall(&mut self, Syscall { number, arguments }: Syscall) {
        self.number = number.try_into().unwrap_or(NO_SYSCALL);
        *self.first_argument.as_mut().unwrap_or(&mut self.words[0]) = arguments[0];
        self.words[1..6].copy_from_slice(&arguments[1..]);
    }

    /// Returns the syscall's return value.
    pub(crate) fn result(&self) -> i64 {
        self.words[0].cast_signed()
    }

    pub(crate) fn set_result(&mut self, result: i64) {
        self.first_argument.get_or_insert(self.words[0]);
        self.words[0] = result.cast_unsigned();
    }

    /// Skips the syscall that the thread is about to make, and returns this result instead.
    pub(crate) fn skip(&mut self, result: i64) {
        self.number = NO_SYSCALL;
        self.set_result(result);
    }

    /// Makes the thread execute this syscall next, with the instruction at `address`.
    pub(crate) fn inject(&mut self, address: u64, syscall: Syscall) {
        self.first_argument = None;
        self.set_syscall(syscall);
        self.number = NO_SYSCALL;
        self.words[8] = syscall.number.cast_unsigned();
        self.words[PROGRAM_COUNTER] = address;
    }

    /// Whether the thread's syscall is one of 64 bits.
    pub(crate) fn is_native_syscall(&self) -> bool {
        !self.is_32_bit
    }

    /// Whether the thread runs 32-bit code.
    pub(crate) fn is_32_bit(&self) -> bool {
        self.is_32_bit
    }

    pub(crate) fn stack_pointer(&self) -> u64 {
        self.words[STACK_POINTER]
    }

    /// Emulates the current instruction if it reads the counter or its frequency, and returns the name of that register.
    pub(crate) fn emulate(
        &mut self,
        code: [u8; 4],
        counter: impl FnOnce() -> u64,
    ) -> Option<&'static str> {
        const TARGET_BITS: u32 = 0x1f;
        let instruction = u32::from_le_bytes(code);
        let (name, value) = match instruction & !TARGET_BITS {
            0xd53b_e000 => ("cntfrq_el0", SECOND),
            // The second is its self-synchronised variant.
            0xd53b_e040 | 0xd53b_e0c0 => ("cntvct_el0", counter()),
            _ => return None,
        };
        // The last target discards the value.
        if let Some(target) =
            self.words[..STACK_POINTER].get_mut((instruction & TARGET_BITS) as usize)
        {
            *target = value;
        }
        self.words[PROGRAM_COUNTER] += 4;
        Some(name)
    }

    pub(crate) fn instruction_pointer(&self) -> u64 {
        self.words[PROGRAM_COUNTER]
    }
}
