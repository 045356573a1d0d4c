//! Makes the times of a node's files follow its clock.
//!
//! The kernel gives a changed file the machine's time, as its modification time and its change time alike. After each
//! such call we *stamp* the file: its modification time becomes the node's. The two times then differ. So a file whose
//! times are equal has changed unseen, as through a mapping, and is stamped when the program next looks at it.
//!
//! The other times of a file cannot be set. `syscalls/status.rs` replaces them in the results of calls.

use std::{
    collections::BTreeSet,
    fs::{self, Metadata},
    io,
    os::{
        fd::{AsRawFd, OwnedFd},
        unix::fs::MetadataExt,
    },
    path::{Path, PathBuf},
};

use rustix::fs::{AtFlags, CWD, Mode, OFlags, Timespec, Timestamps, UTIME_OMIT, open, utimensat};
use sibcheck_base::node_clock::SECOND;

use super::Tracer;
use crate::namespaces::NODE_FOLDER;

/// The folder of a node. No file outside it is ever stamped.
#[derive(Debug)]
pub(super) struct Folder {
    /// The paths by which the program knows it.
    paths: Vec<PathBuf>,
    /// The processes that have installed the filter for the status of files.
    pub(super) filtered: BTreeSet<i32>,
    /// Those that have installed the filter for writes to stdout and stderr.
    pub(super) redirected: BTreeSet<i32>,
}

/// A file or folder within a node's folder.
#[derive(Debug)]
pub(super) struct OwnFile {
    /// A link to it in `/proc`.
    link: PathBuf,
    /// Our descriptor that the link belongs to, unless it is the program's.
    _descriptor: Option<OwnedFd>,
}

impl Folder {
    /// The folder at this absolute path. A server sees it elsewhere.
    pub(super) fn new(path: &Path, is_of_server: bool) -> io::Result<Self> {
        let mut paths = vec![path.to_owned()];
        // A link in the folder's place leads to files of others.
        if !path.is_symlink() {
            paths.push(path.canonicalize()?);
        }
        paths.extend(is_of_server.then(|| NODE_FOLDER.into()));
        Ok(Self {
            paths,
            filtered: BTreeSet::new(),
            redirected: BTreeSet::new(),
        })
    }

    /// Whether an absolute path begins with this folder.
    pub(super) fn contains(&self, path: &Path) -> bool {
        self.paths.iter().any(|folder| path.starts_with(folder))
    }

    /// The file behind the link of a descriptor, if it is in this folder.
    pub(super) fn linked_file(&self, link: PathBuf) -> Option<OwnFile> {
        self.contains(&fs::read_link(&link).ok()?)
            .then_some(OwnFile {
                link,
                _descriptor: None,
            })
    }

    /// The file or symbolic link at a path, if it exists and is in this folder.
    pub(super) fn file_at(&self, path: &Path) -> Option<OwnFile> {
        let flags = OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let descriptor = open(path, flags, Mode::empty()).ok()?;
        let file = self.linked_file(format!("/proc/self/fd/{}", descriptor.as_raw_fd()).into())?;
        Some(OwnFile {
            _descriptor: Some(descriptor),
            ..file
        })
    }
}

impl OwnFile {
    pub(super) fn metadata(&self) -> Option<Metadata> {
        fs::metadata(&self.link).ok()
    }
}

impl Tracer {
    /// Gives a file the node's time, if it has the machine's.
    pub(super) fn stamp(&self, file: &OwnFile) {
        if file
            .metadata()
            .is_some_and(|file| stamp_of(&file).is_none())
        {
            let now = self.clock.wall(self.now);
            let time = Timespec {
                tv_sec: (now / SECOND).cast_signed(),
                tv_nsec: (now % SECOND).cast_signed(),
            };
            set_modified(&file.link, time, AtFlags::empty());
        }
    }
}

/// The modification time of a file, unless the kernel has chosen it.
pub(super) fn stamp_of(file: &Metadata) -> Option<Timespec> {
    ((file.mtime(), file.mtime_nsec()) != (file.ctime(), file.ctime_nsec())).then(|| Timespec {
        tv_sec: file.mtime(),
        tv_nsec: file.mtime_nsec(),
    })
}

/// Sets the modification time of a file. One that is gone, or belongs to another user, keeps its time.
pub(super) fn set_modified(path: &Path, time: Timespec, flags: AtFlags) {
    let times = Timestamps {
        last_access: Timespec {
            tv_sec: 0,
            tv_nsec: UTIME_OMIT,
        },
        last_modification: time,
    };
    let _ = utimensat(CWD, path, &times, flags);
}
