//! Limits the size of a program's stderr, and notices when it loses lines.
//!
//! It is a file, since a full pipe would block the program, and so change its run. A program may write while nobody waits for it,
//! so one thread watches all these files, and cuts off the start of those that grow too long.
//!
//! A file can lose lines without anybody's notice: a program that opens `/dev/stderr` anew may truncate it or write over it, and
//! loggers ignore a full disk. So a file whose every line is to be read begins with a mark, which the former destroys, and has
//! room reserved beyond its end, which rules out the latter.

use std::{
    fs::{File, OpenOptions},
    io::{self, Read, Seek, SeekFrom},
    ops::Range,
    os::unix::fs::{FileExt, MetadataExt},
    path::Path,
    sync::{Arc, Mutex, Once},
    thread,
    time::Duration,
};

use rustix::process::{Resource, getrlimit};
use sibcheck_base::registry::{Registry, lock};

/// How much of the end of a file is kept. It is cut when it has twice that.
const KEPT_BYTES: u64 = 16 << 20;
/// The length at which a file is cut whose every line is to be read.
const MAX_WHOLE_BYTES: u64 = 1 << 30;
const CHECK_INTERVAL: Duration = Duration::from_millis(20);
const CHUNK_BYTES: usize = 64 << 10;

/// The first line of a file whose every line is to be read. It is no part of the log.
pub(crate) const MARK: &[u8] = b"sibcheck: this log is checked against patterns\n";
/// The room that is reserved beyond the end of such a file. It is renewed when half of it is used.
const RESERVED_BYTES: u64 = 128 << 10;

/// Why a file may lack some of what was written to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StderrLoss {
    /// The program has truncated it, or written over its start.
    Overwritten,
    /// It could not grow.
    NoRoom,
    /// Its start was cut off.
    Cut,
}

static FILES: Registry<FileState> = Registry::new();

#[derive(Debug)]
struct FileState {
    file: File,
    /// Its device and inode.
    identity: (u64, u64),
    /// The number of bytes that were cut off its start.
    dropped: u64,
    /// The number of bytes that had been written when it was last checked for a cut.
    checked: u64,
    /// The length beyond which it is cut.
    max_length: u64,
    /// The length of its mark, or 0.
    marked: u64,
    /// The length up to which it has room.
    reserved: u64,
    loss: Option<StderrLoss>,
}

impl FileState {
    fn length(&self) -> u64 {
        self.file.metadata().map_or(0, |file| file.len())
    }

    fn has_mark(&self) -> bool {
        let mut start = [0; MARK.len()];
        self.file.read_exact_at(&mut start, 0).is_ok() && start == MARK
    }

    /// Makes sure that it can grow for a while, and returns whether it can.
    fn reserve(&mut self) -> bool {
        let length = self.length();
        // Asking for more than the limit would end this process by a signal.
        let limit = getrlimit(Resource::Fsize).current.unwrap_or(u64::MAX);
        if length + RESERVED_BYTES / 2 > self.reserved {
            self.reserved = limit.min(length + RESERVED_BYTES);
            return length < limit && allocate(&self.file, length..self.reserved);
        }
        true
    }

    /// Moves the end of a long file to its start, with what is appended meanwhile.
    fn trim(&mut self) -> io::Result<()> {
        let length = self.length();
        self.checked = self.dropped + length;
        if length <= self.max_length {
            return Ok(());
        }
        let start = length - KEPT_BYTES;
        let (mut chunk, mut moved) = (vec![0; CHUNK_BYTES], 0);
        // A program that writes faster than this loses the rest.
        while moved < 2 * KEPT_BYTES {
            let count = self.file.read_at(&mut chunk, start + moved)?;
            if count == 0 {
                break;
            }
            self.file.write_all_at(&chunk[..count], moved)?;
            moved += count as u64;
        }
        self.dropped += self.length().saturating_sub(moved);
        self.file.set_len(moved)
    }
}

/// Reserves room for a range of a file without changing its length. Where that is not supported, returns whether the room is free.
fn allocate(file: &File, range: Range<u64>) -> bool {
    let bytes = range.end - range.start;
    #[cfg(target_os = "linux")]
    {
        use rustix::{
            fs::{FallocateFlags, fallocate},
            io::{Errno, retry_on_intr},
        };
        match retry_on_intr(|| fallocate(file, FallocateFlags::KEEP_SIZE, range.start, bytes)) {
            Ok(()) => return true,
            Err(Errno::NOSPC | Errno::DQUOT | Errno::FBIG) => return false,
            Err(_) => {}
        }
    }
    rustix::fs::fstatvfs(file)
        .is_ok_and(|disk| disk.f_bavail.saturating_mul(disk.f_frsize) >= bytes)
}

/// The stderr of all incarnations of a node. Its size is limited as long as this exists.
#[derive(Clone, Debug)]
pub struct StderrFile(Arc<Mutex<FileState>>);

impl StderrFile {
    /// Begins to watch a file, or joins those who watch it.
    pub(crate) fn watch(path: &Path) -> io::Result<Self> {
        static TRIMMER: Once = Once::new();
        TRIMMER.call_once(|| {
            // A machine that starts no thread will start no program either.
            let _ = thread::Builder::new()
                .name("stderr".to_owned())
                .spawn(trim_forever);
        });
        let file = OpenOptions::new().read(true).write(true).open(path)?;
        let identity = file.metadata().map(|file| (file.dev(), file.ino()))?;
        let known = FILES
            .all()
            .into_iter()
            .find(|known| lock(known).identity == identity);
        Ok(Self(known.unwrap_or_else(|| {
            FILES.add(FileState {
                file,
                identity,
                dropped: 0,
                checked: 0,
                max_length: 2 * KEPT_BYTES,
                marked: 0,
                reserved: 0,
                loss: None,
            })
        })))
    }

    /// Keeps up to 1 GiB of it, for a reader of all lines. No program may have written to it before the first call.
    pub(crate) fn keep_whole(&self) {
        let mut state = lock(&self.0);
        if state.marked == 0 {
            state.max_length = MAX_WHOLE_BYTES;
            state.marked = MARK.len() as u64;
            if !state.reserve() || state.file.write_all_at(MARK, 0).is_err() {
                state.loss = Some(StderrLoss::NoRoom);
            }
        }
    }

    /// Why a file that is kept whole may lack some lines, if it may. Call it whenever the file has grown, since it renews the
    /// reserved room.
    pub fn loss(&self) -> Option<StderrLoss> {
        let mut state = lock(&self.0);
        if state.loss.is_none() {
            state.loss = if state.dropped > 0 {
                Some(StderrLoss::Cut)
            } else if !state.has_mark() {
                Some(StderrLoss::Overwritten)
            } else {
                (!state.reserve()).then_some(StderrLoss::NoRoom)
            };
        }
        state.loss
    }

    /// Some of the bytes that were ever written, unless they are gone.
    pub fn read_range(&self, range: Range<u64>) -> Option<Vec<u8>> {
        let state = lock(&self.0);
        let mut bytes = vec![0; usize::try_from(range.end - range.start).ok()?];
        let offset = (range.start + state.marked).checked_sub(state.dropped)?;
        state.file.read_exact_at(&mut bytes, offset).ok()?;
        Some(bytes)
    }

    /// The number of bytes that were ever written.
    pub fn written(&self) -> u64 {
        let state = lock(&self.0);
        (state.dropped + state.length()).saturating_sub(state.marked)
    }

    /// The same when the log was last checked for a cut. It needs no system call.
    pub(crate) fn written_at_last_check(&self) -> u64 {
        lock(&self.0).checked
    }

    /// The number of bytes that were not kept, and the bytes after them.
    pub fn read(&self) -> (u64, Vec<u8>) {
        let state = lock(&self.0);
        let (mut file, mut bytes) = (&state.file, Vec::new());
        let first = if state.has_mark() { state.marked } else { 0 };
        let start = state.length().saturating_sub(KEPT_BYTES).max(first);
        // A log that cannot be read must not hide a finding.
        let _ = file
            .seek(SeekFrom::Start(start))
            .and_then(|_| file.take(KEPT_BYTES).read_to_end(&mut bytes));
        ((state.dropped + start).saturating_sub(state.marked), bytes)
    }
}

fn trim_forever() {
    loop {
        thread::sleep(CHECK_INTERVAL);
        for file in FILES.all() {
            // The next check tries again.
            let _ = lock(&file).trim();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use sibcheck_base::temporary::Temporary;

    use super::*;

    #[test]
    fn a_cut_keeps_the_end_and_its_offset() {
        let folder = Temporary::new("test").unwrap();
        let path = folder.path().join("n1.stderr");
        let mut program = crate::files::open_for_append(&path).unwrap();
        program.set_len(5 * KEPT_BYTES).unwrap();
        program.write_all(b"old ").unwrap();
        let first = StderrFile::watch(&path).unwrap();
        lock(&first.0).trim().unwrap();
        assert_eq!(program.metadata().unwrap().len(), KEPT_BYTES);

        let restarted = StderrFile::watch(&path).unwrap();
        program.write_all(b"new").unwrap();
        let (dropped, end) = restarted.read();
        assert_eq!(
            (dropped, restarted.written()),
            (4 * KEPT_BYTES + 7, 5 * KEPT_BYTES + 7)
        );
        assert!(end.ends_with(b"\0old new"));
    }
}
