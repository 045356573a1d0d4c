//! What a program sees of its processors: how many there are, and their time stamp counter.

use nix::{
    libc::{self, SIGSEGV},
    unistd::Pid,
};
use sibcheck_base::node_clock::ClockKind;

use super::{
    Tracer,
    memory::{BorrowedMemory, Memory},
    processor::{Registers, Syscall, Trap},
};
use crate::threads::has_signal_handler;

/// The CPU affinity mask reported to a program: four CPUs, on every machine. Runtimes start a worker for each, and a
/// single worker starves as soon as one task blocks.
pub(super) const VISIBLE_CPU_MASK: u64 = 0b1111;

/// A process's handler of `SIGSEGV`. A read of the counter raises that signal, and if the thread blocks it, the kernel
/// unblocks it and removes the handler. So both have to be restored.
#[derive(Clone, Copy, Debug)]
pub(super) struct FaultHandler {
    /// The kernel's `struct sigaction`.
    action: [u8; 32],
    /// The `syscall` instruction that installed it.
    instruction: u64,
}

impl Tracer {
    /// Records what a call of `rt_sigaction` does with `SIGSEGV`.
    pub(super) fn record_fault_handler(
        &mut self,
        process: i32,
        registers: &Registers,
        memory: Memory,
    ) {
        let [_, address, ..] = registers.syscall().arguments;
        if let (Ok(action), Ok([handler, flags])) =
            (memory.read(address), memory.read_word_pair(address))
        {
            // 0 and 1 are `SIG_DFL` and `SIG_IGN`.
            if handler > 1 && flags & i64::from(libc::SA_RESETHAND) == 0 {
                self.fault_handlers.insert(
                    process,
                    FaultHandler {
                        action,
                        instruction: registers.syscall_address(),
                    },
                );
            } else {
                self.fault_handlers.remove(&process);
            }
        }
    }

    /// Makes instructions trap in a thread, and in those that it spawns. `instruction` is that of a syscall.
    pub(super) fn set_trap(&mut self, tid: i32, instruction: u64, trap: Trap) -> nix::Result<()> {
        if self.inject(tid, instruction, trap.syscall)?.is_none() {
            self.leaks.calls.extend(trap.leak);
        }
        Ok(())
    }

    /// Emulates the instruction that has raised the thread's `SIGSEGV`, if we made it trap, and returns its name.
    pub(super) fn emulate_instruction(
        &mut self,
        tid: i32,
        before: Registers,
    ) -> nix::Result<Option<&'static str>> {
        let memory = Memory(Pid::from_raw(tid));
        let mut code = [0; 4];
        // The last bytes may lie on a page that is not mapped.
        memory.read_some(before.instruction_pointer(), &mut code)?;
        let mut registers = before;
        let counter = || self.read_clock(tid, &before, ClockKind::Steady);
        let Some(name) = registers.emulate(code, counter) else {
            return Ok(None);
        };
        registers.store(tid)?;
        let handler = self
            .threads
            .get(&tid)
            .and_then(|thread| self.fault_handlers.get(&thread.process));
        if let Some(&FaultHandler {
            action,
            instruction,
        }) = handler
            && !has_signal_handler(tid, SIGSEGV)
        {
            let room = BorrowedMemory::new(memory, &registers, &action)?;
            let install =
                Syscall::new(libc::SYS_rt_sigaction, [SIGSEGV as u64, room.address, 0, 8]);
            self.inject(tid, instruction, install)?;
            memory.write_words(room.address, &[1 << (SIGSEGV - 1)])?;
            let block = Syscall::new(
                libc::SYS_rt_sigprocmask,
                [libc::SIG_BLOCK as u64, room.address, 0, 8],
            );
            self.inject(tid, instruction, block)?;
        }
        Ok(Some(name))
    }
}

/// The CPU time of all threads that a process ever had. It changes whenever one of them leaves a CPU.
pub(crate) fn cpu_time(process: u32) -> Option<std::time::Duration> {
    // As `clock_getcpuclockid` computes it, without that function's extra syscall.
    let clock = nix::time::ClockId::from_raw(!process.cast_signed() << 3 | 2);
    clock.now().ok().map(Into::into)
}
