//! The records of a node in redb, a copy-on-write B-tree in one file that needs no threads.
//!
//! A batch is one transaction with two syncs (redb's two-phase commit): the second sync commits which of
//! two roots is valid. With a single sync, redb would silently fall back to the previous batch if the last
//! one were damaged, and an acknowledged write would be lost.

use std::{marker::PhantomData, path::Path};

use redb::{
    Builder, Database, DatabaseError, ReadableDatabase, ReadableTable, StorageError,
    TableDefinition,
};
use serde::{Serialize, de::DeserializeOwned};
use sibcheck_stores::{DurableRecords, Storage};

use super::{DataFolder, FolderError, FolderErrorKind, RECORDS as FILE, nested, printable};

/// Maps places to records, both as JSON.
const RECORDS: TableDefinition<&[u8], &[u8]> = TableDefinition::new("records");

/// The size of redb's cache. It can be small: the node keeps all records in memory itself, and the file is
/// in the system's page cache.
const CACHE_BYTES: usize = 16 << 20;

/// The deepest record that is read. It has room for any value that a node takes from a client or a peer.
const MAX_RECORD_DEPTH: usize = 256;

/// The records of a node, by place.
#[derive(Debug)]
pub(crate) struct Records<P, R> {
    database: Database,
    /// What the next sync writes, in order; `None` for a removed record.
    batch: Vec<(Vec<u8>, Option<Vec<u8>>)>,
    folder: DataFolder,
    types: PhantomData<fn(P) -> R>,
}

fn builder() -> Builder {
    let mut builder = Builder::new();
    builder
        .set_cache_size(CACHE_BYTES)
        .set_check_integrity_on_open(true);
    builder
}

/// Creates an empty file of records, durably.
pub(super) fn create(path: &Path) -> Result<(), FolderErrorKind> {
    let create = || -> Result<(), redb::Error> {
        let database = builder().create(path)?;
        commit(&database, &mut Vec::new())
    };
    create().map_err(failed_to("create the records file"))
}

/// Commits a batch and clears it.
fn commit(
    database: &Database,
    batch: &mut Vec<(Vec<u8>, Option<Vec<u8>>)>,
) -> Result<(), redb::Error> {
    let mut transaction = database.begin_write()?;
    transaction.set_two_phase_commit(true);
    {
        let mut records = transaction.open_table(RECORDS)?;
        for (place, record) in batch.drain(..) {
            match record {
                Some(record) => records.insert(&*place, &*record)?,
                None => records.remove(&*place)?,
            };
        }
    }
    Ok(transaction.commit()?)
}

/// Converts an error of redb into one of the folder.
fn failed_to(doing: &'static str) -> impl Fn(redb::Error) -> FolderErrorKind {
    move |error| match error {
        redb::Error::DatabaseAlreadyOpen => FolderErrorKind::InUse,
        redb::Error::Io(error) => FolderErrorKind::Failed { doing, error },
        redb::Error::PreviousIo | redb::Error::DatabaseClosed | redb::Error::LockPoisoned(_) => {
            FolderErrorKind::Failed {
                doing,
                error: std::io::Error::other(printable(error)),
            }
        }
        error => FolderErrorKind::Damaged {
            file: FILE,
            what: printable(error),
        },
    }
}

impl<P, R> Records<P, R> {
    /// The id of the node's disk.
    pub(crate) fn disk(&self) -> u64 {
        self.folder.disk()
    }

    /// Opens the file and verifies the checksums of all its pages. O(file length).
    pub(super) fn open(folder: DataFolder, path: &Path) -> Result<Self, FolderErrorKind> {
        let opened = builder().open(path).map_err(|error| match error {
            // redb returns these errors for a file that is too short.
            DatabaseError::Storage(StorageError::Io(error))
                if matches!(
                    error.kind(),
                    std::io::ErrorKind::InvalidData | std::io::ErrorKind::UnexpectedEof
                ) =>
            {
                FolderErrorKind::Damaged {
                    file: FILE,
                    what: printable(error),
                }
            }
            error => failed_to("open the records")(error.into()),
        });
        Ok(Self {
            database: opened?,
            batch: Vec::new(),
            folder,
            types: PhantomData,
        })
    }

    fn in_folder(&self, kind: FolderErrorKind) -> FolderError {
        FolderError {
            folder: self.folder.path.clone(),
            kind,
        }
    }

    fn bytes(&self, of: &impl Serialize) -> Result<Vec<u8>, FolderError> {
        serde_json::to_vec(of).map_err(|error| {
            self.in_folder(FolderErrorKind::Failed {
                doing: "write a record",
                error: error.into(),
            })
        })
    }
}

impl<P: DeserializeOwned, R: DeserializeOwned> Records<P, R> {
    /// Passes the records to `start`, up to the first that cannot be read.
    fn read(
        &self,
        start: &mut dyn FnMut(&mut DurableRecords<'_, P, R>),
    ) -> Result<(), FolderErrorKind> {
        let failed = failed_to("read the records");
        let read = |error: redb::StorageError| failed(error.into());
        let transaction = self.database.begin_read().map_err(|e| failed(e.into()))?;
        let table = transaction
            .open_table(RECORDS)
            .map_err(|e| failed(e.into()))?;
        let mut wrong = None;
        let mut found = table.iter().map_err(read)?.map_while(|entry| {
            let decoded = entry.map_err(read).and_then(|(place, record)| {
                let decode = || {
                    Ok((
                        serde_json::from_slice(place.value())?,
                        nested::parse(record.value(), MAX_RECORD_DEPTH)?,
                    ))
                };
                decode().map_err(|error: serde_json::Error| FolderErrorKind::Damaged {
                    file: FILE,
                    what: format!(
                        "the record of {}: {}",
                        printable(String::from_utf8_lossy(place.value())),
                        printable(error)
                    ),
                })
            });
            decoded.map_err(|kind| wrong = Some(kind)).ok()
        });
        start(&mut found);
        drop(found);
        wrong.map_or(Ok(()), Err)
    }
}

impl<P, R> Storage<P, R> for Records<P, R>
where
    P: Serialize + DeserializeOwned,
    R: Serialize + DeserializeOwned,
{
    type Error = FolderError;

    fn write(&mut self, place: P, record: R) -> Result<(), FolderError> {
        let written = (self.bytes(&place)?, Some(self.bytes(&record)?));
        self.batch.push(written);
        Ok(())
    }

    fn remove(&mut self, place: P) -> Result<(), FolderError> {
        let removed = (self.bytes(&place)?, None);
        self.batch.push(removed);
        Ok(())
    }

    fn sync(&mut self) -> Result<(), FolderError> {
        if self.batch.is_empty() {
            return Ok(());
        }
        commit(&self.database, &mut self.batch)
            .map_err(|error| self.in_folder(failed_to("write the records")(error)))
    }

    fn recover(
        &mut self,
        start: &mut dyn FnMut(&mut DurableRecords<'_, P, R>),
    ) -> Result<(), FolderError> {
        self.read(start).map_err(|kind| self.in_folder(kind))
    }
}
