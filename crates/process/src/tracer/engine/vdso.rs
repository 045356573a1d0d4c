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
//! The code is on the following page, and the clock functions of the vDSO jump to it. When the budget is exhausted, or
//! a clock is requested that is not on the page, the code makes the syscall, and the filter stops it. The kernel allows
//! a tracer to write to the vDSO, for the sake of debuggers; the process then gets its own copy of it. If any of this
//! fails, the vDSO is hidden, and each read is a syscall.

use std::{
    fs::{File, OpenOptions},
    io,
    os::unix::fs::FileExt,
    sync::atomic::Ordering::Relaxed,
};

use sibcheck_base::node_clock::{ClockKind, NodeClock, RunTimeNs, SECOND};
use sibcheck_ptrace::SharedWords;

use super::{
    memory::page_bytes,
    preemption::CLOCK_TICK,
    processor::{
        CLOCK_FUNCTIONS, INSTRUCTION_ALIGNMENT, RANDOM_FUNCTION, RETURN_ENOSYS,
        SYSCALL_INSTRUCTION, clock_code, jump_to,
    },
};

/// How often the threads of a process may read the clock without a stop while time stands still.
pub(super) const READ_BUDGET: u32 = 500;

/// The word with the number of ticks that are left, and the most that the words after it can record.
const TICKS: usize = 8;
const MAX_TICKS: u32 = 500;

/// The maximum number of bytes read of a vDSO, which has a few pages.
const MAX_IMAGE_BYTES: usize = 16 << 10;

/// Offsets in a vDSO.
#[derive(Debug)]
pub(super) struct Offsets {
    functions: Vec<u64>,
    random: Option<u64>,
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
    pub(super) fn update(&self, clock: &NodeClock, now: RunTimeNs, read_budget: u32) {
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

/// Writes the code and the jumps to it. `address` is that of the data page, and `vdso` that of the vDSO.
/// Each precise read of the wall clock is a tick, or else a syscall.
pub(super) fn install(process: i32, address: u64, vdso: u64, offsets: Offsets) -> io::Result<()> {
    let memory = OpenOptions::new()
        .write(true)
        .open(format!("/proc/{process}/mem"))?;
    let mut code_address = address + page_bytes();
    for (function, code) in offsets.functions.into_iter().zip(clock_code(address)) {
        memory.write_all_at(&code, code_address)?;
        memory.write_all_at(&jump_to(code_address), vdso + function)?;
        code_address += code.len() as u64;
    }
    offsets.random.map_or(Ok(()), |random| {
        memory.write_all_at(&RETURN_ENOSYS, vdso + random)
    })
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
    let mut functions = Vec::new();
    for name in CLOCK_FUNCTIONS {
        let (offset, size) = find(name)?;
        if size < jump_to(0).len() as u64 {
            return None;
        }
        functions.push(offset);
    }
    let random = find(RANDOM_FUNCTION).filter(|(_, size)| *size >= RETURN_ENOSYS.len() as u64);
    Some(Offsets {
        functions,
        random: random.map(|(offset, _)| offset),
    })
}

/// The offset of a syscall instruction in a vDSO image. The replaced code may overwrite it, but it is used before that.
pub(super) fn syscall_offset(image: &[u8]) -> Option<u64> {
    let mut offsets = (0..image.len()).step_by(INSTRUCTION_ALIGNMENT);
    let found = offsets.find(|offset| image[*offset..].starts_with(&SYSCALL_INSTRUCTION));
    found.map(|offset| offset as u64)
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
