//! A pipe that a program reads in place of a `timerfd`.
//!
//! The program opens it through `/proc`, so no descriptor has to be passed: containers refuse `pidfd_getfd`. A write
//! wakes its readers at once, so the program cannot seem idle in between.

use std::{
    fs::{self, File},
    io::{self, PipeReader, PipeWriter, Read, Write},
    os::{
        fd::{AsRawFd, OwnedFd},
        unix::fs::OpenOptionsExt,
    },
};

use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    fs::{CWD, Mode, OFlags, fstat, mkfifoat, open},
    io::{ioctl_fionbio, ioctl_fionread},
    pipe::fcntl_setpipe_size,
};

/// The tracer's end of the pipe.
#[derive(Debug)]
pub(super) struct Device(PipeWriter);

impl Device {
    /// Also returns a reader, which has to stay until the program has opened the pipe.
    ///
    /// A program in namespaces cannot see our descriptors, so its pipe gets a `name`.
    pub(super) fn new(capacity: usize, name: Option<&str>) -> io::Result<(Self, PipeReader)> {
        let (reader, writer) = name.map_or_else(io::pipe, named_pipe)?;
        ioctl_fionbio(&writer, true)?;
        // Beyond the user's quota, the default has to do.
        let _ = fcntl_setpipe_size(&writer, capacity);
        Ok((Self(writer), reader))
    }

    /// Identifies the pipe, whatever descriptors refer to it.
    pub(super) fn inode(&self) -> io::Result<u64> {
        Ok(fstat(&self.0)?.st_ino)
    }

    /// Whether the pipe has room; `None` once the program has closed it.
    pub(super) fn has_room(&self) -> Option<bool> {
        let mut polled = [PollFd::new(&self.0, PollFlags::OUT)];
        let _ = poll(&mut polled, Some(&Timespec::default()));
        let events = polled[0].revents();
        (!events.contains(PollFlags::ERR)).then_some(events.contains(PollFlags::OUT))
    }

    /// Writes as much as there is room for.
    pub(super) fn write(&self, bytes: &[u8]) -> usize {
        (&self.0).write(bytes).unwrap_or(0)
    }

    /// Takes back a word that the program has not read.
    pub(super) fn take_word(&self) -> Option<u64> {
        ioctl_fionread(&self.0).ok().filter(|unread| *unread > 0)?;
        let mut reader = File::options()
            .read(true)
            .custom_flags(nix::libc::O_NONBLOCK)
            .open(path_of(&self.0, std::process::id()))
            .ok()?;
        let mut word = [0; 8];
        reader.read_exact(&mut word).ok()?;
        Some(u64::from_ne_bytes(word))
    }
}

/// Creates a pipe under a name that an earlier one may have had.
fn named_pipe(path: &str) -> io::Result<(PipeReader, PipeWriter)> {
    let _ = fs::remove_file(path);
    mkfifoat(CWD, path, Mode::RUSR | Mode::WUSR)?;
    let end = |access| -> io::Result<OwnedFd> {
        Ok(open(
            path,
            access | OFlags::NONBLOCK | OFlags::CLOEXEC,
            Mode::empty(),
        )?)
    };
    Ok((end(OFlags::RDONLY)?.into(), end(OFlags::WRONLY)?.into()))
}

/// The path by which a process opens a descriptor of ours, if it may inspect this thread of ours.
pub(super) fn path_of(descriptor: &impl AsRawFd, thread: u32) -> String {
    format!("/proc/{thread}/fd/{}", descriptor.as_raw_fd())
}
