//! Prepares a program that a traced process has just executed: its first random bytes, and its clock page.

use std::sync::Arc;

use nix::{errno::Errno, libc, unistd::Pid};

use super::{
    SYSCALLS_32_BIT, Tracer,
    memory::{Memory, page_bytes},
    processor::{self, Registers, Syscall},
    vdso::{self, ClockPage},
};

const AT_IGNORE: u64 = 1;
const AT_RANDOM: u64 = 25;
/// The auxiliary vector entry with the address of the vDSO, the kernel's code for reading clocks without a syscall.
const AT_SYSINFO_EHDR: u64 = 33;

impl Tracer {
    /// Gives a starting program simulated random bytes, and code to read the simulated clock without a stop; if the
    /// latter fails, hides the vDSO.
    pub(super) fn set_up_after_exec(&mut self, tid: i32) -> Result<(), Errno> {
        if let Some(refusals) = self.refusals_mut() {
            refusals.has_gone_on = true;
        }
        let registers = Registers::of(tid)?;
        if registers.is_32_bit() {
            // Its memory is laid out differently.
            self.leaks.calls.insert(SYSCALLS_32_BIT);
            return Ok(());
        }
        let memory = Memory(Pid::from_raw(tid));
        let word = |address: u64| memory.read::<8>(address).map(u64::from_le_bytes);
        let mut address = registers.stack_pointer();
        // The stack holds the number of arguments, the arguments, a zero, the environment, a zero, and the
        // auxiliary vector.
        address += 8 * (word(address)? + 2);
        while word(address)? != 0 {
            address += 8;
        }
        address += 8;
        let mut vdso = None;
        loop {
            match word(address)? {
                0 => break,
                AT_SYSINFO_EHDR => vdso = Some((address, word(address + 8)?)),
                AT_RANDOM => memory.write(word(address + 8)?, &self.randomness.bytes(16))?,
                entry => {
                    let hidden = processor::hidden_features(entry);
                    if hidden != 0 {
                        memory.write_words(address + 8, &[word(address + 8)? & !hidden])?;
                    }
                }
            }
            address += 16;
        }
        let Some((entry, vdso)) = vdso else {
            return Ok(());
        };

        if !self.replace_vdso(tid, vdso)? {
            memory.write_words(entry, &[AT_IGNORE])?;
        }
        Ok(())
    }

    /// Replaces the vDSO. Returns false if that is not possible.
    fn replace_vdso(&mut self, tid: i32, vdso: u64) -> Result<bool, Errno> {
        const READ_WRITE: u64 = 3;
        const READ_WRITE_EXECUTE: u64 = 7;
        const PRIVATE_ANONYMOUS: u64 = 0x22;
        const SHARED_FIXED: u64 = 0x11;
        let image = vdso::image(tid, vdso).unwrap_or_default();
        let Some(instruction) = vdso::syscall_offset(&image).map(|offset| vdso + offset) else {
            return Ok(false);
        };
        self.complete_syscall(tid)?;
        if let Some(trap) = processor::trap_at_exec(tid) {
            self.set_trap(tid, instruction, trap)?;
        }
        let Some(offsets) = vdso::offsets(&image) else {
            return Ok(false);
        };
        let mut call =
            |number, arguments| self.inject(tid, instruction, Syscall { number, arguments });
        // The data page and the code page.
        let private = [
            0,
            2 * page_bytes(),
            READ_WRITE_EXECUTE,
            PRIVATE_ANONYMOUS,
            u64::MAX,
            0,
        ];
        let Some(address) = call(libc::SYS_mmap, private)? else {
            return Ok(false);
        };
        // The new memory serves as an empty name.
        let Some(file) = call(libc::SYS_memfd_create, [address, 0, 0, 0, 0, 0])? else {
            return Ok(false);
        };
        let page = ClockPage::share(tid, file);
        let shared = call(
            libc::SYS_mmap,
            [address, page_bytes(), READ_WRITE, SHARED_FIXED, file, 0],
        )?;
        call(libc::SYS_close, [file, 0, 0, 0, 0, 0])?;
        let (Ok(page), Some(_)) = (page, shared) else {
            return Ok(false);
        };
        page.update(&self.clock, self.now, vdso::READ_BUDGET);
        self.pages.insert(tid, Arc::new(page));
        Ok(vdso::install(tid, address, vdso, offsets).is_ok())
    }
}
