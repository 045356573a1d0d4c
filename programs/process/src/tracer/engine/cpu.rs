//! What a program sees of its processors: the time stamp counter, and affinity masks.

use nix::{errno::Errno, sys::ptrace, unistd::Pid};
use sibcheck_base::node_clock::ClockKind;

use super::{
    SIGSEGV, Tracer, has_signal_handler,
    memory::Memory,
    x86_64::{self as syscalls, Registers},
};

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
        let [_, address, ..] = registers.arguments();
        if let (Ok(action), Ok([handler, flags])) =
            (memory.read(address), memory.read_word_pair(address))
        {
            // 0 and 1 are `SIG_DFL` and `SIG_IGN`.
            if handler > 1 && flags & i64::from(nix::libc::SA_RESETHAND) == 0 {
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

    /// Emulates an instruction that reads the time stamp counter, if that raised the thread's `SIGSEGV`. Returns the
    /// signal to deliver, or 0.
    pub(super) fn emulate_tsc_read(&mut self, tid: i32) -> Result<i32, Errno> {
        let (pid, mut code, mut signal) = (Pid::from_raw(tid), [0; 3], 0);
        let (memory, before) = (Memory(pid), Registers(ptrace::getregs(pid)?));
        // The last byte may lie on a page that is not mapped.
        memory.read_some(before.instruction_pointer(), &mut code)?;
        let mut registers = before;
        if !registers.emulate_rdtsc(code, || self.read_clock(tid, &before, ClockKind::Steady)) {
            return Ok(SIGSEGV);
        }
        ptrace::setregs(pid, registers.0)?;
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
            let (address, number) = (registers.scratch(action.len()), SIGSEGV as u64);
            memory.write(address, &action)?;
            self.inject(
                tid,
                instruction,
                (syscalls::RT_SIGACTION, [number, address, 0, 8, 0, 0]),
                &mut signal,
            )?;
            memory.write_words(address, &[1 << (number - 1)])?;
            let block = [nix::libc::SIG_BLOCK as u64, address, 0, 8, 0, 0];
            self.inject(
                tid,
                instruction,
                (syscalls::RT_SIGPROCMASK, block),
                &mut signal,
            )?;
        }
        Ok(signal)
    }

    /// Emulates `sched_getaffinity` and `sched_setaffinity`. The threads stay on their one real CPU.
    pub(super) fn emulate_affinity(
        &mut self,
        tid: i32,
        registers: &Registers,
        memory: Memory,
    ) -> Result<i64, Errno> {
        let [target, size, address, ..] = registers.arguments();
        let target = i32::try_from(target)
            .ok()
            .filter(|target| *target != 0)
            .unwrap_or(tid);
        let mut of_others = VISIBLE_CPU_MASK;
        let mask = self
            .threads
            .get_mut(&target)
            .map_or(&mut of_others, |thread| &mut thread.affinity);
        match registers.syscall() {
            syscalls::SCHED_GETAFFINITY if size >= 8 => {
                memory.write_words(address, &[*mask]).map(|()| 8)
            }
            syscalls::SCHED_SETAFFINITY if size > 0 => {
                let wanted = u64::from(memory.read::<1>(address)?[0]) & VISIBLE_CPU_MASK;
                *mask = Some(wanted)
                    .filter(|wanted| *wanted != 0)
                    .ok_or(Errno::EINVAL)?;
                Ok(0)
            }
            _ => Err(Errno::EINVAL),
        }
    }
}

/// The CPU time of all threads that a process ever had. It changes whenever one of them leaves a CPU.
pub(crate) fn cpu_time(process: u32) -> Option<std::time::Duration> {
    // As `clock_getcpuclockid` computes it, without that function's extra syscall.
    let clock = nix::time::ClockId::from_raw(!process.cast_signed() << 3 | 2);
    clock.now().ok().map(Into::into)
}
