//! Lets programs read the simulated clock without a stop. The kernel maps code for reading clocks into
//! every program (the vDSO). It is replaced by our code, which reads a page that is shared with the
//! tracer, and with the processes that the program forks.
//!
//! Runtimes read the clock hundreds of times while they start, and several times per request; a stop for each would
//! cost more than all other stops together. The page has these words:
//!
//! | word | content |
//! | --- | --- |
//! | 0 | the read budget: how often the clock may still be read before the tracer must be called |
//! | 1, 2 | the steady clock, in seconds and nanoseconds |
//! | 3, 4 | the wall clock, in seconds and nanoseconds |
//! | 5 | the microseconds of the wall clock |
//! | 6, 7 | how often the wall clock and the steady clock were read |
//! | 8 | how many ticks are left |
//! | 9 and up | the stack pointer of each tick, from the highest word down |
//!
//! A *tick* is a read of the wall clock that takes time. The code advances both clocks itself, and the tracer catches up
//! at the thread's next stop.
//!
//! The code is on the following page, and the three functions of the vDSO jump to it. When the budget is exhausted, or
//! a clock is requested that is not on the page, the code makes the syscall, and the filter stops it. The kernel allows
//! a tracer to write to the vDSO, for the sake of debuggers; the process then gets its own copy of it. If any of this
//! fails, the vDSO is hidden, and each read is a syscall.

use std::{
    fs::{File, OpenOptions},
    io,
    os::unix::fs::FileExt,
    sync::atomic::Ordering::Relaxed,
};

use sibcheck_base::node_clock::{ClockKind, NodeClock, Run, SECOND};
use sibcheck_ptrace::SharedWords;

use super::{preemption::CLOCK_TICK, rules::Rules};

/// The word with the number of ticks that are left, and the most that the words after it can record.
const TICKS: usize = 8;
const MAX_TICKS: u32 = 500;

/// The maximum number of bytes read of a vDSO, which has a few pages.
const MAX_IMAGE_BYTES: usize = 16 << 10;

/// The data page and the code page.
pub(super) const MAPPING_BYTES: u64 = 2 * PAGE_BYTES;
pub(super) const PAGE_BYTES: u64 = 4096;

/// The ids of wall clocks, as a bit set: `REALTIME`, `REALTIME_COARSE`, `REALTIME_ALARM`, `TAI`.
const WALL_CLOCKS: [u8; 4] = [0x21, 0x09, 0, 0];

/// The functions that are replaced.
const FUNCTIONS: [&[u8]; 3] = [
    b"__vdso_clock_gettime",
    b"__vdso_gettimeofday",
    b"__vdso_time",
];

/// A function that generates random bytes from a state which the program keeps. It is replaced by one that fails, so
/// that programs fall back to the syscall. Only recent kernels have it.
const RANDOM_FUNCTION: &[u8] = b"__vdso_getrandom";

/// `mov rax, -ENOSYS; ret`
const RETURN_ENOSYS: [u8; 8] = [0x48, 0xc7, 0xc0, 0xda, 0xff, 0xff, 0xff, 0xc3];

/// Offsets in a vDSO.
#[derive(Clone, Copy, Debug)]
pub(super) struct Offsets {
    functions: [u64; 3],
    random: Option<u64>,
    /// A `syscall` instruction. The replaced code may overwrite it, but it is used before that.
    pub(super) syscall: u64,
}

/// The page from which a program reads the simulated clock.
#[derive(Debug)]
pub(super) struct ClockPage(SharedWords);

impl ClockPage {
    /// Maps the file that a process has open under this descriptor.
    pub(super) fn share(process: i32, descriptor: u64) -> io::Result<Self> {
        let path = format!("/proc/{process}/fd/{descriptor}");
        SharedWords::map(&OpenOptions::new().read(true).write(true).open(path)?).map(Self)
    }

    /// Whether the read budget is exhausted.
    pub(super) fn is_budget_exhausted(&self) -> bool {
        self.0[0].load(Relaxed).cast_signed() < 0
    }

    /// How many reads were made since [`ClockPage::take_was_read`].
    pub(super) fn reads(&self) -> u64 {
        self.0[6].load(Relaxed) + self.0[7].load(Relaxed)
    }

    /// Whether the wall clock was read since the last call, or with `steady` either clock.
    pub(super) fn take_was_read(&self, steady: bool) -> bool {
        let [wall_read, steady_read] = [6, 7].map(|word| self.0[word].swap(0, Relaxed) != 0);
        wall_read || steady && steady_read
    }

    /// Allows up to so many ticks, and returns their number. None may reach a full second, since the code does not carry.
    pub(super) fn grant_ticks(&self, wanted: u32) -> u32 {
        let fraction = self.0[2].load(Relaxed).max(self.0[4].load(Relaxed));
        let within_second = (SECOND - 1).saturating_sub(fraction) / CLOCK_TICK;
        let ticks = wanted
            .min(MAX_TICKS)
            .min(within_second.try_into().unwrap_or(0));
        self.0[TICKS].store(ticks.into(), Relaxed);
        ticks
    }

    /// How many of the `granted` ticks were taken.
    pub(super) fn ticks_taken(&self, granted: u32) -> u32 {
        granted.saturating_sub(self.0[TICKS].load(Relaxed).try_into().unwrap_or(0))
    }

    /// Allows no further tick, and returns the stack pointers of those that were taken.
    pub(super) fn revoke_ticks(&self, granted: u32) -> impl Iterator<Item = u64> {
        let taken = self.ticks_taken(granted);
        self.0[TICKS].store(0, Relaxed);
        (0..taken).map(move |tick| self.0[TICKS + (granted - tick) as usize].load(Relaxed))
    }

    /// Writes the current time and the read budget to the page.
    pub(super) fn update(&self, clock: &NodeClock, now: Run, read_budget: u32) {
        let [steady, wall] =
            [ClockKind::Steady, ClockKind::Wall].map(|kind| clock.shows(kind, now));
        let words = [
            read_budget.into(),
            steady / SECOND,
            steady % SECOND,
            wall / SECOND,
            wall % SECOND,
            wall % SECOND / 1_000,
        ];
        for (word, value) in self.0.iter().zip(words) {
            word.store(value, Relaxed);
        }
    }
}

/// Writes the code and the jumps to it. `address` is that of the [`MAPPING_BYTES`], and `vdso` that of the vDSO.
/// If the wall clock ticks, each precise read of it is a tick, or else a syscall.
pub(super) fn install(
    process: i32,
    address: u64,
    vdso: u64,
    offsets: Offsets,
    rules: &Rules,
) -> io::Result<()> {
    let memory = OpenOptions::new()
        .write(true)
        .open(format!("/proc/{process}/mem"))?;
    let mut code_address = address + PAGE_BYTES;
    for (function, code) in offsets.functions.into_iter().zip(code(address, rules)) {
        memory.write_all_at(&code, code_address)?;
        memory.write_all_at(&jump_to(code_address), vdso + function)?;
        code_address += code.len() as u64;
    }
    offsets.random.map_or(Ok(()), |random| {
        memory.write_all_at(&RETURN_ENOSYS, vdso + random)
    })
}

/// `mov rax, address; jmp rax`.
fn jump_to(address: u64) -> Vec<u8> {
    [&[0x48, 0xb8][..], &address.to_le_bytes(), &[0xff, 0xe0]].concat()
}

/// `mov eax, number; syscall; ret`.
const fn syscall(number: u8) -> [u8; 8] {
    [0xb8, number, 0, 0, 0, 0x0f, 0x05, 0xc3]
}

/// The length of [`tick`].
const TICK_BYTES: u8 = 53;

/// Code that takes a tick from the page in `rax`. If none is left, it makes this syscall and returns.
fn tick(number: u8, read_budget: u32) -> Vec<u8> {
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
        &read_budget.to_le_bytes(),
    ]
    .concat()
}

/// Returns the machine code of each function, for a page at this address.
fn code(page: u64, rules: &Rules) -> [Vec<u8>; 3] {
    let Rules {
        wall_clock_ticks,
        read_budget,
        ..
    } = *rules;
    // mov rax, page; dec qword [rax]; js, whose offset follows
    let prologue = [
        &[0x48, 0xb8][..],
        &page.to_le_bytes(),
        &[0x48, 0xff, 0x08, 0x78],
    ]
    .concat();
    let [bit_0, bit_1, bit_2, bit_3] = WALL_CLOCKS;
    let to_wall = if wall_clock_ticks { 44 } else { 14 };
    let clock_gettime = [
        &prologue[..],
        &[51],
        // cmp edi, 11; ja call
        &[0x83, 0xff, 11, 0x77, 46],
        // mov ecx, wall clocks; bt ecx, edi; jc wall, or tick
        &[
            0xb9, bit_0, bit_1, bit_2, bit_3, 0x0f, 0xa3, 0xf9, 0x72, to_wall,
        ],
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
        &tick(228, read_budget),
        &[0xeb, 0_u8.wrapping_sub(TICK_BYTES + 32)],
    ]
    .concat();
    let gettimeofday = [
        &prologue[..],
        &[32],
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
    let ticking_gettimeofday = [
        // test rsi, rsi; jz page; call
        &[0x48, 0x85, 0xf6, 0x74, 8][..],
        &syscall(96),
        // page: mov rax, page
        &prologue[..10],
        &tick(96, read_budget),
        // What follows the prologue and its offset.
        &gettimeofday[prologue.len() + 1..],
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
    [
        clock_gettime,
        if wall_clock_ticks {
            ticking_gettimeofday
        } else {
            gettimeofday
        },
        time,
    ]
}

/// Finds the offsets in a vDSO image. `None` if it is not as expected, or a function has no room for a jump.
pub(super) fn offsets(image: &[u8]) -> Option<Offsets> {
    let word = |offset: usize| -> Option<u64> {
        let bytes = image.get(offset..offset.checked_add(8)?)?;
        Some(u64::from_le_bytes(bytes.try_into().ok()?))
    };
    let read_u16 = |offset: usize| -> Option<usize> {
        let bytes = image.get(offset..offset.checked_add(2)?)?;
        Some(u16::from_le_bytes(bytes.try_into().ok()?).into())
    };
    let to_usize = |value: u64| usize::try_from(value).ok();
    if !image.starts_with(b"\x7fELF\x02\x01") {
        return None;
    }
    // The program headers: type, offset in the file, address.
    let (headers, size, count) = (to_usize(word(0x20)?)?, read_u16(0x36)?, read_u16(0x38)?);
    let header = |kind: u64| {
        (0..count)
            .map(|index| headers + index * size)
            .find(|offset| word(*offset).is_some_and(|word| word & 0xffff_ffff == kind))
    };
    let (load, dynamic) = (header(1)?, header(2)?);
    let base = word(load + 16)?.checked_sub(word(load + 8)?)?;
    // Pairs of a tag and an address.
    let table = to_usize(word(dynamic + 8)?)?;
    let tagged = |tag: u64| {
        (0..64)
            .map(|index| table + 16 * index)
            .find(|offset| word(*offset) == Some(tag))
            .and_then(|offset| to_usize(word(offset + 8)?.checked_sub(base)?))
    };
    let (strtab, symtab) = (tagged(5)?, tagged(6)?);
    // The string table follows the symbols, which have 24 bytes each: name, …, address, size.
    let count = strtab.checked_sub(symtab)? / 24;
    let find = |name: &[u8]| {
        (0..count)
            .map(|index| symtab + 24 * index)
            .find(|offset| {
                let start = word(*offset).and_then(|word| to_usize(word & 0xffff_ffff));
                let text = start.and_then(|start| image.get(strtab.checked_add(start)?..));
                text.is_some_and(|text| text.starts_with(name) && text.get(name.len()) == Some(&0))
            })
            .and_then(|offset| Some((word(offset + 8)?.checked_sub(base)?, word(offset + 16)?)))
    };
    let mut functions = [0; 3];
    for (slot, name) in functions.iter_mut().zip(FUNCTIONS) {
        let (offset, size) = find(name)?;
        if size < jump_to(0).len() as u64 {
            return None;
        }
        *slot = offset;
    }
    let instruction = super::x86_64::SYSCALL_INSTRUCTION;
    let syscall = image
        .windows(instruction.len())
        .position(|bytes| bytes == instruction)?;
    let random = find(RANDOM_FUNCTION).filter(|(_, size)| *size >= RETURN_ENOSYS.len() as u64);
    Some(Offsets {
        functions,
        random: random.map(|(offset, _)| offset),
        syscall: syscall as u64,
    })
}

/// Reads the vDSO up to its end.
pub(super) fn image(process: i32, address: u64) -> io::Result<Vec<u8>> {
    let memory = File::open(format!("/proc/{process}/mem"))?;
    let mut image = Vec::new();
    let mut page = [0; 4096];
    while image.len() < MAX_IMAGE_BYTES {
        match memory.read_at(&mut page, address + image.len() as u64) {
            Ok(read) if read > 0 => image.extend_from_slice(&page[..read]),
            // The memory after it is not mapped.
            _ if !image.is_empty() => break,
            Ok(_) => return Err(io::ErrorKind::UnexpectedEof.into()),
            Err(error) => return Err(error),
        }
    }
    Ok(image)
}
