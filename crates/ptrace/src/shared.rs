//! Memory that is shared with a traced process.

use std::{fs::File, io, ops::Deref, os::fd::AsRawFd, ptr, sync::atomic::AtomicU64};

type Words = [AtomicU64; 512];

/// The first page of a file, mapped into memory. If somebody truncates the file, an access raises `SIGBUS`.
#[derive(Debug)]
pub struct SharedWords(*const Words);

// SAFETY: the mapping belongs to no thread, and holds only atomics.
unsafe impl Send for SharedWords {}
// SAFETY: as above.
unsafe impl Sync for SharedWords {}

impl SharedWords {
    /// Gives a file the size of the words, and maps it.
    ///
    /// # Errors
    ///
    /// When the file is not open for reading and writing, or memory has run out.
    pub fn map(file: &File) -> io::Result<Self> {
        file.set_len(size_of::<Words>() as u64)?;
        let access = libc::PROT_READ | libc::PROT_WRITE;
        // SAFETY: the kernel chooses an unused address, so no memory in use changes.
        let address = unsafe {
            libc::mmap(
                ptr::null_mut(),
                size_of::<Words>(),
                access,
                libc::MAP_SHARED,
                file.as_raw_fd(),
                0,
            )
        };
        if address == libc::MAP_FAILED {
            return Err(io::Error::last_os_error());
        }
        Ok(Self(address.cast()))
    }
}

impl Deref for SharedWords {
    type Target = Words;

    fn deref(&self) -> &Words {
        // SAFETY: the mapping is page-aligned and lives until `drop`. Any bits are valid, and atomics may change meanwhile.
        unsafe { &*self.0 }
    }
}

impl Drop for SharedWords {
    fn drop(&mut self) {
        // SAFETY: `map` made this mapping, and no reference to it outlives `self`.
        unsafe { libc::munmap(self.0.cast_mut().cast(), size_of::<Words>()) };
    }
}
