//! The machine code that reads the [clock page](crate::tracer::engine::vdso) on 64-bit ARM.
//!
//! `x9` has the address of the page, and `x10` to `x12` are scratch registers.

use crate::tracer::engine::{preemption::CLOCK_TICK, processor::WALL_CLOCKS, vdso::READ_BUDGET};

/// The functions that are replaced.
pub(crate) const CLOCK_FUNCTIONS: &[&[u8]] = &[b"__kernel_clock_gettime", b"__kernel_gettimeofday"];

/// A function that generates random bytes from a state which the program keeps. Only recent kernels have it.
pub(crate) const RANDOM_FUNCTION: &[u8] = b"__kernel_getrandom";

/// `bti c; mov x0, #-ENOSYS; ret`
pub(crate) const RETURN_ENOSYS: [u8; 12] = [
    0x5f, 0x24, 0x03, 0xd5, 0xa0, 0x04, 0x80, 0x92, 0xc0, 0x03, 0x5f, 0xd6,
];

const CLOCK_GETTIME: u32 = 113;
const GETTIMEOFDAY: u32 = 169;

/// The conditions of branches.
const EQUAL: u32 = 0;
const NOT_EQUAL: u32 = 1;
const UNSIGNED_AT_MOST: u32 = 9;
const AT_LEAST: u32 = 10;
const GREATER: u32 = 12;

const RETURN: u32 = 0xd65f_03c0;

type Code = Vec<u32>;

/// `bti c; ldr x16, address; br x16`. The vDSO may demand the first of a function that is called through a pointer.
pub(crate) fn jump_to(address: u64) -> Vec<u8> {
    let mut code = bytes(&[0xd503_245f, 0x5800_0050, 0xd61f_0200]);
    code.extend(address.to_le_bytes());
    code
}

/// Returns the machine code of each function, for a page at this address.
pub(crate) fn clock_code(page: u64) -> Vec<Vec<u8>> {
    let clock_gettime = [
        set(9, page),
        spend_budget(CLOCK_GETTIME),
        // cmp w0, #11
        vec![0x7100_2c1f],
        unless(UNSIGNED_AT_MOST, syscall(CLOCK_GETTIME)),
        set(10, WALL_CLOCKS.into()),
        // lsr w10, w10, w0; tst w10, #1
        vec![0x1ac0_254a, 0x7200_015f],
        unless(NOT_EQUAL, [copy_time(1, [1, 2], 7), succeed()].concat()),
        tick(CLOCK_GETTIME),
        copy_time(1, [3, 4], 6),
        succeed(),
    ];
    let gettimeofday = [
        vec![compare_with_zero(1)],
        unless(EQUAL, syscall(GETTIMEOFDAY)),
        set(9, page),
        tick(GETTIMEOFDAY),
        vec![compare_with_zero(0)],
        unless(EQUAL, copy_time(0, [3, 5], 6)),
        succeed(),
    ];
    vec![
        bytes(&clock_gettime.concat()),
        bytes(&gettimeofday.concat()),
    ]
}

/// Counts a read against the budget. If that is exhausted, makes this syscall and returns.
fn spend_budget(number: u32) -> Code {
    [
        add(0, -1),
        vec![compare_with_zero(10)],
        unless(AT_LEAST, syscall(number)),
    ]
    .concat()
}

/// Takes a tick. If none is left, makes this syscall and returns.
fn tick(number: u32) -> Code {
    const { assert!(CLOCK_TICK == 1_000, "the code adds one microsecond") };
    [
        vec![load(10, 8), compare_with_zero(10)],
        unless(GREATER, syscall(number)),
        // add x11, x9, x10, lsl #3; mov x12, sp; str x12, [x11, #64]
        vec![0x8b0a_0d2b, 0x9100_03ec, 0xf900_216c],
        add(8, -1),
        add(2, 1_000),
        add(4, 1_000),
        add(5, 1),
        set(10, READ_BUDGET.into()),
        // str x10, [x9]
        vec![0xf900_012a],
    ]
    .concat()
}

/// Copies two words to the address in a register, and counts the read in a third word.
fn copy_time(register: u32, [seconds, fraction]: [u32; 2], count: u32) -> Code {
    // stp x10, x11, [register]
    let store = 0xa900_2c0a | register << 5;
    [
        add(count, 1),
        vec![load(10, seconds), load(11, fraction), store],
    ]
    .concat()
}

/// Adds to a word, which the tracer may write meanwhile, and leaves the sum in `x10`.
fn add(word: u32, amount: i32) -> Code {
    let operation = if amount < 0 { 0xd100_014a } else { 0x9100_014a };
    vec![
        // add x12, x9, #offset
        0x9100_012c | (8 * word) << 10,
        // again: ldxr x10, [x12]; add or sub x10, x10, #amount; stxr w11, x10, [x12]; cbnz w11, again
        0xc85f_7d8a,
        operation | amount.unsigned_abs() << 10,
        0xc80b_7d8a,
        0x35ff_ffab,
    ]
}

/// Runs some code unless the last comparison has met a condition.
fn unless(condition: u32, mut code: Code) -> Code {
    let distance = u32::try_from(code.len() + 1).unwrap_or(0);
    code.insert(0, 0x5400_0000 | distance << 5 | condition);
    code
}

/// `movz`, and a `movk` for each further quarter of the value.
fn set(register: u32, value: u64) -> Code {
    let instruction = |quarter: u32| {
        let operation = if quarter == 0 {
            0xd280_0000
        } else {
            0xf280_0000
        };
        let bits = (value >> (16 * quarter) & 0xffff) as u32;
        operation | quarter << 21 | bits << 5 | register
    };
    (0..4).map(instruction).collect()
}

/// `ldr register, [x9, #offset]`
const fn load(register: u32, word: u32) -> u32 {
    0xf940_0120 | word << 10 | register
}

/// `cmp register, #0`
const fn compare_with_zero(register: u32) -> u32 {
    0xf100_001f | register << 5
}

/// `mov x8, #number; svc #0; ret`
fn syscall(number: u32) -> Code {
    vec![0xd280_0008 | number << 5, 0xd400_0001, RETURN]
}

/// `mov x0, #0; ret`
fn succeed() -> Code {
    vec![0xd280_0000, RETURN]
}

fn bytes(code: &[u32]) -> Vec<u8> {
    code.iter().flat_map(|word| word.to_le_bytes()).collect()
}
