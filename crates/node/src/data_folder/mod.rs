//! The folder in which a served node keeps what must survive a kill or a power failure.
//!
//! ```text
//! DIR/
//!   node.json      the owner: written once, checked at every start
//!   records.redb   the node's records, in redb
//!   records.new    the same file while it is being created
//! ```
//!
//! A folder that belongs to another node, is in use, or is damaged is refused without changing any of its
//! files: the owner is recorded outside the records, and redb verifies the checksums of all pages before it
//! writes.

mod header;
pub(super) mod nested;
mod records;

pub(super) use records::Records;

use std::{
    fs::{self, File, TryLockError},
    io,
    path::{Path, PathBuf},
};

use sibcheck_base::{files, outside::Outside};
use sibcheck_clocks::Actor;
use sibcheck_stores::Store;

use self::header::Header;

/// Why a folder cannot be used, or can no longer be used.
#[derive(Debug, thiserror::Error)]
#[error("the data folder {:?}: {kind}", .folder)]
pub struct FolderError {
    /// The folder.
    pub folder: PathBuf,
    /// What is wrong with it.
    pub kind: FolderErrorKind,
}

/// What is wrong with a folder.
#[derive(Debug, thiserror::Error)]
pub enum FolderErrorKind {
    /// Another process uses it.
    #[error("another process uses it; give each node a folder of its own")]
    InUse,
    /// It belongs to another node, or to one of another store or cluster.
    #[error("it was written for {what} {theirs}, not for {ours}; use another folder")]
    Foreign {
        /// What differs.
        what: &'static str,
        /// The value in the folder.
        theirs: String,
        /// The value of this node.
        ours: String,
    },
    /// It was written by a version of this program with another format.
    #[error(
        "it has format {theirs}, and this version reads format {ours}; use the version that wrote it"
    )]
    Version {
        /// The folder's format.
        theirs: u64,
        /// The format of this version.
        ours: u64,
    },
    /// Its content is not what was written.
    #[error(
        "{file} is damaged: {what}; nothing was changed. If other nodes have copies of the data, start this one with an empty folder. Do not use an old copy of the folder: the node would use version numbers twice"
    )]
    Damaged {
        /// The file.
        file: &'static str,
        /// What is wrong.
        what: String,
    },
    /// An operation of the system failed.
    #[error("failed to {doing}: {error}")]
    Failed {
        /// What was attempted.
        doing: &'static str,
        /// Why it failed.
        error: io::Error,
    },
}

impl FolderErrorKind {
    fn failed(doing: &'static str) -> impl FnOnce(io::Error) -> Self {
        move |error| Self::Failed { doing, error }
    }
}

const HEADER: &str = "node.json";
const RECORDS: &str = "records.redb";
const NEW_RECORDS: &str = "records.new";

/// A data folder that this process has locked for itself.
#[derive(Debug)]
pub struct DataFolder {
    path: PathBuf,
    store: Store,
    header: Option<Header>,
    _lock: Lock,
}

/// A locked file, which is unlocked when dropped. Closing it is not enough: a child that another thread is starting has a
/// copy of the descriptor until it executes its program.
#[derive(Debug)]
struct Lock(File);

impl Drop for Lock {
    fn drop(&mut self) {
        // If this fails, closing the last copy releases the lock.
        let _ = self.0.unlock();
    }
}

impl DataFolder {
    /// Locks a folder for a node of this store, and creates it if it is missing. Whether it belongs to the
    /// right node is checked when it is opened.
    ///
    /// # Errors
    ///
    /// When another process uses it, it belongs to another store, it has another format, or its header cannot
    /// be read.
    pub fn lock(path: &Path, store: Store) -> Result<Self, FolderError> {
        Self::taken(path, store).map_err(|kind| FolderError {
            folder: path.to_owned(),
            kind,
        })
    }

    fn taken(path: &Path, store: Store) -> Result<Self, FolderErrorKind> {
        fs::create_dir_all(path).map_err(FolderErrorKind::failed("make it"))?;
        let lock = File::open(path).map_err(FolderErrorKind::failed("open it"))?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Err(FolderErrorKind::InUse),
            Err(TryLockError::Error(error)) => {
                return Err(FolderErrorKind::failed("lock it")(error));
            }
        }
        let lock = Lock(lock);
        let header = Header::read(&path.join(HEADER))?;
        if let Some(header) = &header {
            header.serves(store)?;
        }
        Ok(Self {
            path: path.to_owned(),
            store,
            header,
            _lock: lock,
        })
    }

    /// Opens the records of this node of this cluster, and creates them in a new folder, whose disk gets the
    /// id `new`. The order of `cluster` matters, as records refer to nodes by position. O(records): all are
    /// checked.
    ///
    /// # Errors
    ///
    /// When the folder belongs to another node or cluster, is damaged, or an operation of the system fails.
    pub(super) fn open<P, R>(
        self,
        node: &Actor,
        cluster: &[Actor],
        new: u64,
    ) -> Result<Records<P, R>, FolderError> {
        let folder = self.path.clone();
        let ours = Header::of(self.store, node, cluster, new);
        self.opened(ours)
            .map_err(|kind| FolderError { folder, kind })
    }

    /// The id of the node's disk.
    fn disk(&self) -> u64 {
        self.header.as_ref().map_or(0, |header| header.disk)
    }

    fn opened<P, R>(mut self, ours: Header) -> Result<Records<P, R>, FolderErrorKind> {
        let records = self.path.join(RECORDS);
        let new = self.path.join(NEW_RECORDS);
        let there = |path: &Path| {
            path.try_exists()
                .map_err(FolderErrorKind::failed("list its files"))
        };
        match &self.header {
            Some(theirs) => theirs.is(&ours)?,
            None if there(&records)? => {
                return Err(FolderErrorKind::Damaged {
                    file: HEADER,
                    what: "it is missing, and there are records".to_owned(),
                });
            }
            None => {
                // A leftover of an interrupted start holds no records yet.
                if there(&new)? {
                    fs::remove_file(&new).map_err(FolderErrorKind::failed("begin anew"))?;
                }
                records::create(&new)?;
                self.write_header(&ours)?;
                self.header = Some(ours);
            }
        }
        if !there(&records)? {
            if !there(&new)? {
                return Err(FolderErrorKind::Damaged {
                    file: RECORDS,
                    what: "it is missing".to_owned(),
                });
            }
            fs::rename(&new, &records)
                .map_err(FolderErrorKind::failed("rename the records file"))?;
            self.sync_names()?;
        }
        Records::open(self, &records)
    }

    fn write_header(&self, header: &Header) -> Result<(), FolderErrorKind> {
        let text = header.to_text();
        files::write(&self.path.join(HEADER), |out| {
            out.write_all(text.as_bytes())
        })
        .map_err(FolderErrorKind::failed("write its header"))?;
        self.sync_names()
    }

    /// Syncs the folder itself, which makes its file names durable.
    fn sync_names(&self) -> Result<(), FolderErrorKind> {
        let folder = File::open(&self.path).and_then(|folder| folder.sync_all());
        folder.map_err(FolderErrorKind::failed("make its files durable"))
    }
}

/// An error about a file, as text that is safe to print.
fn printable(error: impl std::fmt::Display) -> String {
    Outside(error).to_string()
}

#[cfg(test)]
mod tests;
