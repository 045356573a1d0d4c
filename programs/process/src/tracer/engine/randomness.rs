//! The random bytes of a node, determined by the plan's seed and the node.

use std::{
    fs::{self, File},
    io::{self, Write},
    os::{fd::OwnedFd, unix::fs::FileExt},
    path::{self, Path, PathBuf},
};

use chacha20::{
    ChaCha8Rng,
    rand_core::{Rng, SeedableRng},
};
use rustix::fs::{SeekFrom, seek};

use super::timers::duplicate_fd;

/// The generator of a program's random bytes.
#[derive(Debug)]
pub(super) struct Randomness(ChaCha8Rng);

/// The initial size of a file that replaces `/dev/urandom`, and the size by which it grows.
const FILE_BYTES: u64 = 256 << 10;

/// The maximum number of growing files. Programs that reopen the device repeatedly read little each time.
const MAX_GROWING_FILES: usize = 16;

/// The maximum number of bytes for one syscall. The kernel may also return fewer than requested.
const MAX_BYTES_PER_CALL: u64 = 1 << 20;

impl Randomness {
    /// Creates the generator for one of the streams under a seed.
    pub(super) fn new(seed: u64, stream: u64) -> Self {
        let mut generator = ChaCha8Rng::seed_from_u64(seed);
        generator.set_stream(stream);
        Self(generator)
    }

    /// Returns up to `count` random bytes.
    pub(super) fn bytes(&mut self, count: u64) -> Vec<u8> {
        let mut bytes = vec![0; usize::try_from(count.min(MAX_BYTES_PER_CALL)).unwrap_or(0)];
        self.0.fill_bytes(&mut bytes);
        bytes
    }
}

/// The files that replace `/dev/urandom`. They grow while programs read them, since a device has no end.
#[derive(Debug)]
pub(super) struct RandomFiles {
    /// The path prefix for new files.
    prefix: PathBuf,
    /// The number of files so far.
    count: u32,
    growing: Vec<GrowingFile>,
}

/// A file of random bytes that a program has open.
#[derive(Debug)]
struct GrowingFile {
    file: File,
    length: u64,
    /// The generator of the bytes that follow.
    generator: Randomness,
    /// A duplicate of the program's descriptor, whose offset shows how far it has read.
    reader: OwnedFd,
}

impl RandomFiles {
    pub(super) fn new(prefix: &Path) -> Self {
        Self {
            // Programs may run in other folders.
            prefix: path::absolute(prefix).unwrap_or_else(|_| prefix.to_owned()),
            count: 0,
            growing: Vec::new(),
        }
    }

    /// Writes a new file.
    pub(super) fn write(&mut self, randomness: &mut Randomness) -> io::Result<PathBuf> {
        self.count += 1;
        let mut path = self.prefix.clone().into_os_string();
        path.push(format!(".random-{}", self.count));
        fs::write(&path, randomness.bytes(FILE_BYTES))?;
        Ok(path.into())
    }

    /// Unlinks a file that a process has opened under this descriptor, and lets it grow from now on.
    pub(super) fn on_opened(&mut self, path: &Path, process: i32, descriptor: i64) {
        let growing = GrowingFile::open(path, process, descriptor);
        // The program keeps it open.
        let _ = fs::remove_file(path);
        if self.growing.len() == MAX_GROWING_FILES {
            let least_read =
                (0..MAX_GROWING_FILES).min_by_key(|index| self.growing[*index].position());
            self.growing.remove(least_read.unwrap_or(0));
        }
        self.growing.extend(growing);
    }

    /// Appends to the files of which programs have read almost everything.
    pub(super) fn grow(&mut self) {
        self.growing.retain_mut(|file| file.grow().is_some());
    }
}

impl GrowingFile {
    fn open(path: &Path, process: i32, descriptor: i64) -> Option<Self> {
        // It is negative if the call failed.
        let descriptor = i32::try_from(descriptor).ok().filter(|fd| *fd >= 0);
        let reader = duplicate_fd(process, descriptor?)?;
        let file = File::options().read(true).append(true).open(path).ok()?;
        let length = file.metadata().ok()?.len();
        // Further bytes are seeded from the existing ones, so it does not matter when the file grows.
        let mut seed = [0; 32];
        file.read_exact_at(&mut seed, length - 32).ok()?;
        Some(Self {
            file,
            length,
            generator: Randomness(ChaCha8Rng::from_seed(seed)),
            reader,
        })
    }

    /// Returns how many bytes the program has read.
    fn position(&self) -> Option<u64> {
        seek(&self.reader, SeekFrom::Current(0)).ok()
    }

    fn grow(&mut self) -> Option<()> {
        while self.position()? + FILE_BYTES / 2 > self.length {
            self.file
                .write_all(&self.generator.bytes(FILE_BYTES))
                .ok()?;
            self.length += FILE_BYTES;
        }
        Some(())
    }
}
