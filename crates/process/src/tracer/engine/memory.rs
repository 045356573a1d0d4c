//! Reading and writing the memory of a traced thread.

use std::io::{IoSlice, IoSliceMut};

use nix::{
    errno::Errno,
    sys::uio::{RemoteIoVec, process_vm_readv, process_vm_writev},
    unistd::Pid,
};
use sibcheck_base::node_clock::SECOND;

use super::processor::Registers;

/// The memory of the thread with this id.
#[derive(Clone, Copy, Debug)]
pub(super) struct Memory(pub(super) Pid);

/// The size of a page of memory.
pub(super) fn page_bytes() -> u64 {
    rustix::param::page_size() as u64
}

fn remote_iovec(base: u64, len: usize) -> Result<RemoteIoVec, Errno> {
    let base = usize::try_from(base).map_err(|_| Errno::EFAULT)?;
    Ok(RemoteIoVec { base, len })
}

impl Memory {
    /// Fills the buffer from address `base` as far as it can be read; returns the number of bytes.
    pub(super) fn read_some(self, base: u64, buffer: &mut [u8]) -> Result<usize, Errno> {
        let remote = remote_iovec(base, buffer.len())?;
        process_vm_readv(self.0, &mut [IoSliceMut::new(buffer)], &[remote])
    }

    pub(super) fn read<const N: usize>(self, base: u64) -> Result<[u8; N], Errno> {
        let mut buffer = [0; N];
        match self.read_some(base, &mut buffer)? {
            read if read == N => Ok(buffer),
            _ => Err(Errno::EFAULT),
        }
    }

    pub(super) fn write(self, base: u64, bytes: &[u8]) -> Result<(), Errno> {
        let remote = remote_iovec(base, bytes.len())?;
        match process_vm_writev(self.0, &[IoSlice::new(bytes)], &[remote])? {
            written if written == bytes.len() => Ok(()),
            _ => Err(Errno::EFAULT),
        }
    }

    /// Reads two words, the format of time values.
    pub(super) fn read_word_pair(self, base: u64) -> Result<[i64; 2], Errno> {
        let bytes: [u8; 16] = self.read(base)?;
        let (first, second) = bytes.split_at(8);
        let word = |half: &[u8]| i64::from_le_bytes(half.try_into().unwrap_or_default());
        Ok([word(first), word(second)])
    }

    /// Writes consecutive words.
    pub(super) fn write_words(self, base: u64, words: &[u64]) -> Result<(), Errno> {
        let bytes: Vec<u8> = words.iter().flat_map(|word| word.to_le_bytes()).collect();
        self.write(base, &bytes)
    }

    /// Writes words to an optional output parameter: does nothing if the program passed a null pointer.
    pub(super) fn write_words_if_non_null(self, base: u64, words: &[u64]) -> Result<(), Errno> {
        if base == 0 {
            return Ok(());
        }
        self.write_words(base, words)
    }

    /// Reads a NUL-terminated string, stopping once it has at least `max_bytes` bytes.
    pub(super) fn read_c_string(self, base: u64, max_bytes: usize) -> Result<Vec<u8>, Errno> {
        let mut text = Vec::new();
        while text.len() < max_bytes {
            // Read only up to the end of the page: the next one may not be mapped.
            let address = base + text.len() as u64;
            let mut chunk = [0; 256];
            let page_remainder = usize::try_from(4096 - address % 4096).unwrap_or(chunk.len());
            let length = page_remainder.min(chunk.len());
            let read = self.read_some(address, &mut chunk[..length])?;
            if read == 0 {
                return Err(Errno::EFAULT);
            }
            if let Some(end) = chunk[..read].iter().position(|byte| *byte == 0) {
                text.extend_from_slice(&chunk[..end]);
                return Ok(text);
            }
            text.extend_from_slice(&chunk[..read]);
        }
        Ok(text)
    }
}

/// A `timespec` or `timeval` in a program's memory.
#[derive(Clone, Copy, Debug)]
pub(super) struct TimeValue {
    pub(super) address: u64,
    /// The unit of its fraction of a second, in nanoseconds.
    pub(super) unit: u64,
}

impl TimeValue {
    pub(super) const fn timespec(address: u64) -> Self {
        Self { address, unit: 1 }
    }

    pub(super) const fn timeval(address: u64) -> Self {
        Self {
            address,
            unit: 1_000,
        }
    }

    /// Reads it as nanoseconds; `None` for a value that the kernel would reject.
    pub(super) fn read(self, memory: Memory) -> Option<u64> {
        let [seconds, fraction] = memory.read_word_pair(self.address).ok()?;
        let seconds = u64::try_from(seconds).ok()?;
        let fraction = u64::try_from(fraction).ok()?;
        (fraction < SECOND / self.unit).then(|| {
            seconds
                .saturating_mul(SECOND)
                .saturating_add(fraction * self.unit)
        })
    }

    /// Writes the remaining time of a wait. Like the kernel, it ignores a failure.
    pub(super) fn write(self, memory: Memory, ns: u64) {
        let _ =
            memory.write_words_if_non_null(self.address, &[ns / SECOND, ns % SECOND / self.unit]);
    }
}

/// Memory below a thread's stack, borrowed for the arguments of a syscall of ours. Dropping it puts the old content back:
/// below a small stack, such as a goroutine's, there may be other data.
#[derive(Debug)]
pub(super) struct BorrowedMemory {
    memory: Memory,
    pub(super) address: u64,
    saved: Vec<u8>,
}

impl BorrowedMemory {
    /// Borrows room for these bytes, and writes them there.
    pub(super) fn new(memory: Memory, registers: &Registers, bytes: &[u8]) -> Result<Self, Errno> {
        Self::at(memory, registers.scratch(bytes.len()), bytes)
    }

    /// Replaces the bytes at any address.
    pub(super) fn at(memory: Memory, address: u64, bytes: &[u8]) -> Result<Self, Errno> {
        let mut saved = vec![0; bytes.len()];
        memory.read_some(address, &mut saved)?;
        let borrowed = Self {
            memory,
            address,
            saved,
        };
        memory.write(address, bytes)?;
        Ok(borrowed)
    }
}

impl Drop for BorrowedMemory {
    fn drop(&mut self) {
        // It fails only if the thread is gone.
        let _ = self.memory.write(self.address, &self.saved);
    }
}
