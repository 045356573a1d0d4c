//! An allocator that reports a lack of memory. Stable Rust has no other hook for that, and aborts.

use std::alloc::{GlobalAlloc, Layout, System};

/// The system's allocator. If it fails, the process prints a message and exits.
#[derive(Debug)]
pub struct ExitingAllocator {
    /// The line for stderr.
    pub message: &'static str,
    /// The exit code.
    pub code: u8,
}

impl ExitingAllocator {
    #[inline]
    fn checked(&self, memory: *mut u8) -> *mut u8 {
        if memory.is_null() {
            // SAFETY: the pointer and the length are those of a static string. Neither call allocates or unwinds.
            unsafe {
                libc::write(
                    libc::STDERR_FILENO,
                    self.message.as_ptr().cast(),
                    self.message.len(),
                );
                libc::_exit(self.code.into());
            }
        }
        memory
    }
}

// SAFETY: every call is passed on to `System` unchanged, and so is every result.
unsafe impl GlobalAlloc for ExitingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller keeps the same contract.
        self.checked(unsafe { System.alloc(layout) })
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller keeps the same contract.
        self.checked(unsafe { System.alloc_zeroed(layout) })
    }

    unsafe fn realloc(&self, memory: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: the caller keeps the same contract.
        self.checked(unsafe { System.realloc(memory, layout, size) })
    }

    unsafe fn dealloc(&self, memory: *mut u8, layout: Layout) {
        // SAFETY: the caller keeps the same contract.
        unsafe { System.dealloc(memory, layout) }
    }
}
