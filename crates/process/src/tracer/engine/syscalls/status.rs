//! Syscalls that read the status of a file. All times of a node's file are reported as its modification time.
//!
//! Runtimes make hundreds of these calls when they start. So they stop only once the node has a file.

use std::mem::offset_of;

use nix::libc;

use super::{super::Tracer, Call, Decision, EntryAction, operands::Operand, status_filter};

/// The offsets of the modification time in a result, and of the other times. Each has 16 bytes.
type Layout = (usize, &'static [usize]);

const STAT: Layout = (
    offset_of!(libc::stat, st_mtime),
    &[
        offset_of!(libc::stat, st_atime),
        offset_of!(libc::stat, st_ctime),
    ],
);

/// `struct statx` is the same on all processors.
const STATX: Layout = (112, &[64, 80, 96]);

pub(super) fn stat(tracer: &mut Tracer, call: &Call) -> Decision {
    replace_times(tracer, call, &Operand::path(call, 0), 1, STAT)
}

pub(super) fn fstat(tracer: &mut Tracer, call: &Call) -> Decision {
    let file = Operand::Descriptor(call.syscall.int(0));
    replace_times(tracer, call, &file, 1, STAT)
}

pub(super) fn fstatat(tracer: &mut Tracer, call: &Call) -> Decision {
    replace_times(tracer, call, &Operand::at(call, 0), 2, STAT)
}

pub(super) fn statx(tracer: &mut Tracer, call: &Call) -> Decision {
    replace_times(tracer, call, &Operand::at(call, 0), 4, STATX)
}

/// Makes these calls stop in the process of a thread that is at the exit of a call, unless they already do.
pub(super) fn watch(tracer: &mut Tracer, call: &Call) -> nix::Result<()> {
    if !tracer.rules.starts_with_files
        && tracer.folder.filtered.insert(call.process)
        && !tracer.add_filter(call, &status_filter())?
    {
        tracer.leaks.calls.insert("the change times of files");
    }
    Ok(())
}

/// Replaces the times in the result to which the argument at this position points.
fn replace_times(
    tracer: &mut Tracer,
    call: &Call,
    file: &Operand,
    position: usize,
    (modified, others): Layout,
) -> Decision {
    let Some(file) = file.within(&tracer.folder, call.tid) else {
        return Ok(EntryAction::Pass);
    };
    tracer.stamp(&file);
    let result = call.syscall.arguments[position];
    Ok(EntryAction::inspect(call, move |_, call| {
        if call.registers.result() == 0 {
            let time: [u8; 16] = call.memory.read(result + modified as u64)?;
            for offset in others {
                call.memory.write(result + *offset as u64, &time)?;
            }
        }
        Ok(None)
    }))
}
