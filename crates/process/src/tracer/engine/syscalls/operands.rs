//! Which file a syscall is about, and what it does to that file.

use std::{
    ffi::OsString,
    os::unix::ffi::OsStringExt,
    path::{Path, PathBuf},
};

use nix::libc;

use super::{
    super::{
        descriptors,
        file_times::{Folder, OwnFile},
    },
    Call,
};

/// A file as a syscall names it.
#[derive(Clone, Debug)]
pub(super) enum Operand {
    Descriptor(u32),
    /// A path. If it is relative, it begins at a descriptor or at `AT_FDCWD`.
    Path(u32, PathBuf),
}

/// What a call changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FileEffect {
    Data,
    Length,
    /// It opens the file, and creates or empties it.
    Open,
    /// It adds or removes a name.
    Name,
    Times,
}

/// A change of a file.
#[derive(Debug)]
pub(super) struct Change {
    pub(super) effect: FileEffect,
    /// The file, or its new name.
    pub(super) file: Operand,
    /// The name that a rename removes.
    pub(super) old_name: Option<Operand>,
    /// The file that gets a further name.
    pub(super) linked: Option<Operand>,
}

impl Change {
    /// The change that a call makes. Any other call is taken for a write to its first argument.
    pub(super) fn of(call: &Call) -> Self {
        let descriptor = |position| Operand::Descriptor(call.syscall.int(position));
        let path = |position| Operand::path(call, position);
        let at = |position| Operand::at(call, position);
        let (effect, file) = match call.name {
            "splice" | "copy_file_range" => (FileEffect::Data, descriptor(2)),
            "ftruncate" | "fallocate" => (FileEffect::Length, descriptor(0)),
            "truncate" => (FileEffect::Length, path(0)),
            "open" | "creat" => (FileEffect::Open, path(0)),
            "openat" => (FileEffect::Open, at(0)),
            "unlink" | "mkdir" | "rmdir" => (FileEffect::Name, path(0)),
            "unlinkat" | "mkdirat" => (FileEffect::Name, at(0)),
            "rename" | "link" | "symlink" => (FileEffect::Name, path(1)),
            "symlinkat" => (FileEffect::Name, at(1)),
            "renameat" | "renameat2" | "linkat" => (FileEffect::Name, at(2)),
            "utime" | "utimes" => (FileEffect::Times, path(0)),
            "utimensat" | "futimesat" => (FileEffect::Times, at(0)),
            _ => (FileEffect::Data, descriptor(0)),
        };
        let old_name = match call.name {
            "rename" => Some(path(0)),
            "renameat" | "renameat2" => Some(at(0)),
            _ => None,
        };
        let linked = match call.name {
            "link" => Some(path(0)),
            "linkat" => Some(at(0)),
            _ => None,
        };
        Self {
            effect,
            file,
            old_name,
            linked,
        }
    }
}

impl Operand {
    /// The path in this argument of a call.
    pub(super) fn path(call: &Call, position: usize) -> Self {
        Self::Path(libc::AT_FDCWD.cast_unsigned(), read_path(call, position))
    }

    /// The descriptor in this argument, with the path in the next.
    pub(super) fn at(call: &Call, position: usize) -> Self {
        let (descriptor, path) = (call.syscall.int(position), read_path(call, position + 1));
        if path.as_os_str().is_empty() {
            Self::Descriptor(descriptor)
        } else {
            Self::Path(descriptor, path)
        }
    }

    /// The folder that has this name.
    pub(super) fn parent(&self) -> Option<Self> {
        match self {
            Self::Descriptor(_) => None,
            Self::Path(start, path) => Some(Self::Path(*start, path.parent()?.join("."))),
        }
    }

    /// The file that a thread means by this, if it exists and is in the node's folder.
    pub(super) fn within(&self, folder: &Folder, tid: i32) -> Option<OwnFile> {
        let (start, path) = match self {
            Self::Descriptor(number) => {
                return folder.linked_file(descriptors::path(tid, *number).into());
            }
            Self::Path(start, path) => (*start, path),
        };
        let start = if path.is_absolute() {
            // Most are paths of libraries.
            folder.contains(path).then(|| format!("/proc/{tid}/root"))?
        } else if start.cast_signed() == libc::AT_FDCWD {
            format!("/proc/{tid}/cwd")
        } else {
            descriptors::path(tid, start)
        };
        folder.file_at(&Path::new(&start).join(path.strip_prefix("/").unwrap_or(path)))
    }
}

/// The path in an argument; empty if it cannot be read.
fn read_path(call: &Call, position: usize) -> PathBuf {
    let bytes = call
        .memory
        .read_c_string(call.syscall.arguments[position], libc::PATH_MAX as usize);
    OsString::from_vec(bytes.unwrap_or_default()).into()
}
