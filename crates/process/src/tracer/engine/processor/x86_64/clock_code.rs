//! The machine code that reads the [clock page](crate::tracer::engine::vdso) on x86-64.

use crate::tracer::engine::{preemption::CLOCK_TICK, processor::WALL_CLOCKS, vdso::READ_BUDGET};

/// The functions that are replaced.
pub(crate) const CLOCK_FUNCTIONS: &[&[u8]] = &[
    b"__vdso_clock_gettime",
    b"__vdso_gettimeofday",
    b"__vdso_time",
];

/// A function that generates random bytes from a state which the program keeps. It is replaced by one that fails, so
/// that programs fall back to the syscall. Only recent kernels have it.
pub(crate) const RANDOM_FUNCTION: &[u8] = b"__vdso_getrandom";

/// `mov rax, -ENOSYS; ret`
pub(crate) const RETURN_ENOSYS: [u8; 8] = [0x48, 0xc7, 0xc0, 0xda, 0xff, 0xff, 0xff, 0xc3];

/// `mov rax, address; jmp rax`.
pub(crate) fn jump_to(address: u64) -> Vec<u8> {
    [&[0x48, 0xb8][..], &address.to_le_bytes(), &[0xff, 0xe0]].concat()
}

/// `mov eax, number; syscall; ret`.
const fn syscall(number: u8) -> [u8; 8] {
    [0xb8, number, 0, 0, 0, 0x0f, 0x05, 0xc3]
}

/// The length of [`tick`].
const TICK_BYTES: u8 = 53;

/// Code that takes a tick from the page in `rax`. If none is left, it makes this syscall and returns.
fn tick(number: u8) -> Vec<u8> {
    const { assert!(CLOCK_TICK == 1_000, "the code adds one microsecond") };
    let nanoseconds = &CLOCK_TICK.to_le_bytes()[..4];
    [
        // mov rcx, [rax+64]; test rcx, rcx; jg take; call
        &[0x48, 0x8b, 0x48, 64, 0x48, 0x85, 0xc9, 0x7f, 8][..],
        &syscall(number),
        // take: mov [rax+64+8*rcx], rsp; dec qword [rax+64]
        &[0x48, 0x89, 0x64, 0xc8, 64, 0x48, 0xff, 0x48, 64],
        // add qword [rax+16], nanoseconds; add qword [rax+32], nanoseconds
        &[0x48, 0x81, 0x40, 16],
        nanoseconds,
        &[0x48, 0x81, 0x40, 32],
        nanoseconds,
        // inc qword [rax+40]; mov qword [rax], budget
        &[0x48, 0xff, 0x40, 40, 0x48, 0xc7, 0x00],
        &READ_BUDGET.to_le_bytes(),
    ]
    .concat()
}

/// Returns the machine code of each function, for a page at this address.
pub(crate) fn clock_code(page: u64) -> Vec<Vec<u8>> {
    // mov rax, page; dec qword [rax]; js, whose offset follows
    let prologue = [
        &[0x48, 0xb8][..],
        &page.to_le_bytes(),
        &[0x48, 0xff, 0x08, 0x78],
    ]
    .concat();
    let [bit_0, bit_1, bit_2, bit_3] = WALL_CLOCKS.to_le_bytes();
    let clock_gettime = [
        &prologue[..],
        &[51],
        // cmp edi, 11; ja call
        &[0x83, 0xff, 11, 0x77, 46],
        // mov ecx, wall clocks; bt ecx, edi; jc tick
        &[0xb9, bit_0, bit_1, bit_2, bit_3, 0x0f, 0xa3, 0xf9, 0x72, 44],
        // mov rcx, [rax+8]; mov rdx, [rax+16]; inc qword [rax+56]; jmp store
        &[0x48, 0x8b, 0x48, 8, 0x48, 0x8b, 0x50, 16],
        &[0x48, 0xff, 0x40, 56, 0xeb, 12],
        // wall: mov rcx, [rax+24]; mov rdx, [rax+32]; inc qword [rax+48]
        &[
            0x48, 0x8b, 0x48, 24, 0x48, 0x8b, 0x50, 32, 0x48, 0xff, 0x40, 48,
        ],
        // store: mov [rsi], rcx; mov [rsi+8], rdx; xor eax, eax; ret
        &[0x48, 0x89, 0x0e, 0x48, 0x89, 0x56, 8, 0x31, 0xc0, 0xc3],
        &syscall(228),
        // tick: …; jmp wall
        &tick(228),
        &[0xeb, 0_u8.wrapping_sub(TICK_BYTES + 32)],
    ]
    .concat();
    let gettimeofday = [
        // test rsi, rsi; jz page; call
        &[0x48, 0x85, 0xf6, 0x74, 8][..],
        &syscall(96),
        // page: mov rax, page
        &prologue[..10],
        &tick(96),
        // test rdi, rdi; jz zone
        &[0x48, 0x85, 0xff, 0x74, 19],
        // mov rcx, [rax+24]; mov rdx, [rax+40]; inc qword [rax+48]; mov [rdi], rcx; mov [rdi+8], rdx
        &[
            0x48, 0x8b, 0x48, 24, 0x48, 0x8b, 0x50, 40, 0x48, 0xff, 0x40, 48,
        ],
        &[0x48, 0x89, 0x0f, 0x48, 0x89, 0x57, 8],
        // zone: test rsi, rsi; jnz call; xor eax, eax; ret
        &[0x48, 0x85, 0xf6, 0x75, 3, 0x31, 0xc0, 0xc3],
        &syscall(96),
    ]
    .concat();
    let time = [
        &prologue[..],
        &[17],
        // inc qword [rax+48]; mov rax, [rax+24]; test rdi, rdi; jz done; mov [rdi], rax; done: ret
        &[
            0x48, 0xff, 0x40, 48, 0x48, 0x8b, 0x40, 24, 0x48, 0x85, 0xff, 0x74, 3, 0x48, 0x89,
            0x07, 0xc3,
        ],
        &syscall(201),
    ]
    .concat();
    vec![clock_gettime, gettimeofday, time]
}
