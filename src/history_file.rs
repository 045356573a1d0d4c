//! A history file, which can be read several times under different options.

use std::{
    cell::RefCell,
    fs::File,
    io::{self, Read},
    path::{Path, PathBuf},
};

use sibcheck_base::outside;
use sibcheck_importers::verify;

/// The most bytes of a pipe that are kept for a second reading.
const MAX_KEPT_BYTES: usize = 1 << 30;

pub(crate) struct HistoryFile {
    path: PathBuf,
    /// Unless it is a regular file.
    pipe: Option<RefCell<Pipe>>,
}

/// A stream with all that was read of it, as long as that is within the limit.
struct Pipe {
    source: Box<dyn Read>,
    kept: Vec<u8>,
    length: usize,
}

impl Pipe {
    fn of(source: Box<dyn Read>) -> RefCell<Self> {
        RefCell::new(Self {
            source,
            kept: Vec::new(),
            length: 0,
        })
    }
}

/// Reads a pipe from its start.
struct PipeReader<'p> {
    pipe: &'p RefCell<Pipe>,
    position: usize,
}

impl Read for PipeReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let pipe = &mut *self.pipe.borrow_mut();
        let count = if self.position < pipe.length {
            let kept = pipe.kept.get(self.position..pipe.length);
            kept.ok_or_else(|| {
                io::Error::other("a pipe of over 1 GiB cannot be read again; give a file")
            })?
            .read(buffer)?
        } else {
            let count = pipe.source.read(buffer)?;
            pipe.length += count;
            if pipe.length <= MAX_KEPT_BYTES {
                pipe.kept.extend_from_slice(&buffer[..count]);
            }
            count
        };
        self.position += count;
        Ok(count)
    }
}

impl HistoryFile {
    /// A file, or standard input for `-`.
    pub(crate) fn new(path: &Path) -> io::Result<Self> {
        let pipe = if path.as_os_str() == "-" {
            Some(Pipe::of(Box::new(io::stdin())))
        } else {
            let file = File::open(path)?;
            (!path.is_file()).then(|| Pipe::of(Box::new(file)))
        };
        let path = path.to_owned();
        Ok(Self { path, pipe })
    }
}

impl verify::Input for HistoryFile {
    fn name(&self) -> String {
        outside::path(&self.path).to_string()
    }

    fn open(&self) -> io::Result<Box<dyn Read + '_>> {
        Ok(match &self.pipe {
            Some(pipe) => Box::new(PipeReader { pipe, position: 0 }),
            None => Box::new(File::open(&self.path)?),
        })
    }
}
