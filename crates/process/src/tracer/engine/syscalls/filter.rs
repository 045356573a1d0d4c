//! Compiles rows of the table to a seccomp filter, which stops a program only at their syscalls.
//!
//! It is a classic BPF program, which the kernel runs at every syscall (seccomp(2)). Other syscalls cost almost nothing.
//!
//! It is built without a library, because the library for such filters kills programs that make 32-bit syscalls.

use nix::{errno::Errno, libc};

use super::{
    super::{
        memory::Memory,
        processor::{ARCHITECTURE, Syscall},
    },
    row::{Condition, FUTEX_OPERATION_BITS, FUTEX_WAITS, Scope, SyscallRow},
};

/// One instruction in the kernel's format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Instruction {
    code: u16,
    jump_true: u8,
    jump_false: u8,
    operand: u32,
}

const LOAD: u16 = 0x20;
const AND: u16 = 0x54;
const JUMP_EQUAL: u16 = 0x15;
const JUMP_GREATER: u16 = 0x25;
const JUMP_SET: u16 = 0x45;
const RETURN: u16 = 0x06;

const ALLOW: u32 = 0x7fff_0000;
const TRACE: u32 = 0x7ff0_0000;

/// The `SECCOMP_RET_DATA` value that tags stops at 32-bit syscalls.
pub(super) const SYSCALL_32_BIT_TAG: u16 = 0x3232;

/// The offsets of the syscall number, the architecture, and the arguments (`seccomp_data`).
const NUMBER_OFFSET: u32 = 0;
const ARCHITECTURE_OFFSET: u32 = 4;
const ARGUMENTS_OFFSET: u32 = 16;

fn statement(code: u16, operand: u32) -> Instruction {
    jump(code, operand, 0, 0)
}

fn jump(code: u16, operand: u32, jump_true: u8, jump_false: u8) -> Instruction {
    Instruction {
        code,
        jump_true,
        jump_false,
        operand,
    }
}

fn load_low_half(argument: u8) -> Instruction {
    statement(LOAD, ARGUMENTS_OFFSET + 8 * u32::from(argument))
}

fn load_high_half(argument: u8) -> Instruction {
    statement(LOAD, ARGUMENTS_OFFSET + 8 * u32::from(argument) + 4)
}

/// The distance of a jump over these instructions, or over one for each of these values.
fn distance<T>(items: &[T]) -> u8 {
    u8::try_from(items.len()).unwrap_or(u8::MAX)
}

/// Returns instructions that run `then` if the condition holds, and skip it otherwise.
fn only_if(condition: Condition, then: Vec<Instruction>) -> Vec<Instruction> {
    let skip = distance(&then);
    let test = match condition {
        Condition::Always => Vec::new(),
        Condition::Millis(argument) => {
            vec![load_low_half(argument), jump(JUMP_SET, 1 << 31, skip, 0)]
        }
        Condition::NonNull(argument) => vec![
            load_low_half(argument),
            jump(JUMP_EQUAL, 0, 0, 2),
            load_high_half(argument),
            jump(JUMP_EQUAL, 0, skip, 0),
        ],
        Condition::Equals(argument, value) => {
            vec![load_low_half(argument), jump(JUMP_EQUAL, value, 0, skip)]
        }
        Condition::Flag(argument, bit) => {
            vec![load_low_half(argument), jump(JUMP_SET, bit, 0, skip)]
        }
        Condition::NotStdio => vec![load_low_half(0), jump(JUMP_GREATER, 2, 0, skip)],
        Condition::Stdio(argument) => vec![load_low_half(argument), jump(JUMP_GREATER, 2, skip, 0)],
        Condition::Futex(operations) => {
            let mut test = vec![load_low_half(1), statement(AND, FUTEX_OPERATION_BITS)];
            for (remaining, operation) in (0..distance(operations)).rev().zip(operations) {
                let on_mismatch = if remaining == 0 { skip } else { 0 };
                test.push(jump(JUMP_EQUAL, *operation, remaining, on_mismatch));
            }
            test
        }
        Condition::TimedFutexWait => {
            return only_if(
                Condition::Futex(FUTEX_WAITS),
                only_if(Condition::NonNull(3), then),
            );
        }
    };
    [test, then].concat()
}

/// A BPF program.
pub(in super::super) struct Filter(Vec<Instruction>);

impl Filter {
    /// The size of `struct sock_fprog`, which the instructions follow.
    const HEADER_BYTES: usize = 16;

    /// Builds the filter that stops each row's syscall under the conditions that `select` returns for it.
    pub(super) fn new(
        rows: &[SyscallRow],
        select: impl Fn(Scope, Condition) -> Option<Condition>,
    ) -> Self {
        let mut program = vec![
            statement(LOAD, ARCHITECTURE_OFFSET),
            // 32-bit syscalls are executed unchanged, but reported.
            jump(JUMP_EQUAL, ARCHITECTURE, 1, 0),
            statement(RETURN, TRACE | u32::from(SYSCALL_32_BIT_TAG)),
            statement(LOAD, NUMBER_OFFSET),
        ];
        for row in rows {
            let conditions = row
                .stops
                .iter()
                .filter_map(|(scope, condition)| select(*scope, *condition));
            let mut block: Vec<_> = conditions
                .flat_map(|condition| only_if(condition, vec![statement(RETURN, TRACE)]))
                .collect();
            if let Some(number) = row.number
                && !block.is_empty()
            {
                block.push(statement(RETURN, ALLOW));
                program.push(jump(JUMP_EQUAL, number, 0, distance(&block)));
                program.extend(block);
            }
        }
        program.push(statement(RETURN, ALLOW));
        Self(program)
    }

    /// The number of bytes that [`Filter::write`] needs.
    pub(super) fn size(&self) -> usize {
        Self::HEADER_BYTES + self.0.len() * size_of::<u64>()
    }

    /// Writes the filter to a program's memory, and returns the syscall that installs it in all threads of the process.
    pub(in super::super) fn write(&self, memory: Memory, address: u64) -> Result<Syscall, Errno> {
        let mut words = vec![self.0.len() as u64, address + Self::HEADER_BYTES as u64];
        words.extend(self.0.iter().map(|instruction| {
            u64::from(instruction.code)
                | u64::from(instruction.jump_true) << 16
                | u64::from(instruction.jump_false) << 24
                | u64::from(instruction.operand) << 32
        }));
        memory.write_words(address, &words)?;
        let arguments = [
            libc::SECCOMP_SET_MODE_FILTER.into(),
            libc::SECCOMP_FILTER_FLAG_TSYNC,
            address,
        ];
        Ok(Syscall::new(libc::SYS_seccomp, arguments))
    }

    /// Runs the filter as the kernel does.
    #[cfg(test)]
    pub(super) fn stops(&self, Syscall { number, arguments }: Syscall) -> bool {
        let (program, number) = (&self.0, u32::try_from(number).unwrap());
        let (mut pc, mut accumulator) = (0, 0_u32);
        loop {
            let instruction = program[pc];
            pc += 1;
            let jump = |condition: bool| {
                usize::from(if condition {
                    instruction.jump_true
                } else {
                    instruction.jump_false
                })
            };
            match instruction.code {
                LOAD => {
                    accumulator = match instruction.operand {
                        NUMBER_OFFSET => number,
                        ARCHITECTURE_OFFSET => ARCHITECTURE,
                        offset => {
                            let argument = arguments[(offset - ARGUMENTS_OFFSET) as usize / 8];
                            let half = argument >> (8 * (offset % 8));
                            u32::try_from(half & u64::from(u32::MAX)).unwrap()
                        }
                    }
                }
                AND => accumulator &= instruction.operand,
                JUMP_EQUAL => pc += jump(accumulator == instruction.operand),
                JUMP_GREATER => pc += jump(accumulator > instruction.operand),
                JUMP_SET => pc += jump(accumulator & instruction.operand != 0),
                RETURN => return instruction.operand == TRACE,
                code => panic!("no such instruction: {code:#x}"),
            }
        }
    }
}
