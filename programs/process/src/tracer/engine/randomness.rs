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

use super::timers::duplicate;

/// The generator of a program's random bytes.
#[derive(Debug)]
pub(super) struct Randomness(ChaCha8Rng);

/// The number of bytes that a file which replaces `/dev/urandom` has at first, and by which it grows.
const FILE_BYTES: u64 = 256 << 10;

/// The maximum number of files that grow. Programs that open the device again and again read little each time.
const MOST_GROWING: usize = 16;

/// The maximum number of bytes for one call. The kernel may also return fewer than requested.
const MOST: u64 = 1 << 20;

impl Randomness {
    /// The generator for one of the streams under a seed.
    pub(super) fn new(seed: u64, stream: u64) -> Self {
        let mut generator = ChaCha8Rng::seed_from_u64(seed);
        generator.set_stream(stream);
        Self(generator)
    }

    /// Up to `count` random bytes.
    pub(super) fn bytes(&mut self, count: u64) -> Vec<u8> {
        let mut bytes = vec![0; usize::try_from(count.min(MOST)).unwrap_or(0)];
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
    growing: Vec<Growing>,
}

/// A file that a program has open.
#[derive(Debug)]
struct Growing {
    file: File,
    length: u64,
    /// The generator of the bytes that follow.
    next: Randomness,
    /// The program's own descriptor, whose position tells how far it has read.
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

    /// Removes the name of a file that a process has opened under this descriptor, and lets it grow from now on.
    pub(super) fn opened(&mut self, path: &Path, process: i32, descriptor: i64) {
        let growing = Growing::begin(path, process, descriptor);
        // The program keeps it open.
        let _ = fs::remove_file(path);
        if self.growing.len() == MOST_GROWING {
            let least = (0..MOST_GROWING).min_by_key(|at| self.growing[*at].position());
            self.growing.remove(least.unwrap_or(0));
        }
        self.growing.extend(growing);
    }

    /// Appends to the files of which programs have read almost everything.
    pub(super) fn grow(&mut self) {
        self.growing.retain_mut(|file| file.grow().is_some());
    }
}

impl Growing {
    fn begin(path: &Path, process: i32, descriptor: i64) -> Option<Self> {
        // It is negative if the call failed.
        let descriptor = i32::try_from(descriptor).ok().filter(|fd| *fd >= 0);
        let reader = duplicate(process, descriptor?)?;
        let file = File::options().read(true).append(true).open(path).ok()?;
        let length = file.metadata().ok()?.len();
        // What follows is determined by what is there, so it does not matter when the file grows.
        let mut seed = [0; 32];
        file.read_exact_at(&mut seed, length - 32).ok()?;
        Some(Self {
            file,
            length,
            next: Randomness(ChaCha8Rng::from_seed(seed)),
            reader,
        })
    }

    /// How many bytes the program has read.
    fn position(&self) -> Option<u64> {
        seek(&self.reader, SeekFrom::Current(0)).ok()
    }

    fn grow(&mut self) -> Option<()> {
        while self.position()? + FILE_BYTES / 2 > self.length {
            self.file.write_all(&self.next.bytes(FILE_BYTES)).ok()?;
            self.length += FILE_BYTES;
        }
        Some(())
    }
}
