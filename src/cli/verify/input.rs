//! A history file, which can be read several times under different options.

use std::{
    cell::RefCell,
    fmt::Display,
    fs::File,
    io::{self, BufRead, BufReader, Read},
    path::{Path, PathBuf},
};

use sibcheck_checkers::{
    import::{self, ImportError},
    outside,
};

use crate::cli::{Exit, Failure};

/// The most bytes of a pipe that are kept for a second reading.
const MAX_KEPT: usize = 1 << 30;

pub(super) struct Input {
    /// Its name in messages.
    pub(super) name: String,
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
struct Replay<'p>(&'p RefCell<Pipe>, usize);

impl Read for Replay<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let pipe = &mut *self.0.borrow_mut();
        let count = if self.1 < pipe.length {
            let kept = pipe.kept.get(self.1..pipe.length);
            kept.ok_or_else(|| {
                io::Error::other("a pipe of over 1 GiB cannot be read again; give a file")
            })?
            .read(buffer)?
        } else {
            let count = pipe.source.read(buffer)?;
            pipe.length += count;
            if pipe.length <= MAX_KEPT {
                pipe.kept.extend_from_slice(&buffer[..count]);
            }
            count
        };
        self.1 += count;
        Ok(count)
    }
}

impl Input {
    /// A file, or standard input for `-`.
    pub(super) fn new(path: &Path) -> Result<Self, Failure> {
        let mut input = Self {
            name: outside::path(path).to_string(),
            path: path.to_owned(),
            pipe: None,
        };
        let source = match path.as_os_str() == "-" {
            true => Box::new(io::stdin()),
            false if path.is_file() => return Ok(input),
            false => input.file()?,
        };
        input.pipe = Some(Pipe::of(source));
        Ok(input)
    }

    /// The whole lines in the first bytes of the decoded text, and their number. `None` if there is no more.
    pub(super) fn beginning(&self, bytes: u64) -> Option<(Self, u64)> {
        let (mut text, _) = self.open().ok()?;
        let mut first = Vec::new();
        text.by_ref().take(bytes).read_to_end(&mut first).ok()?;
        text.fill_buf().ok()?.first()?;
        first.truncate(first.iter().rposition(|byte| *byte == b'\n')? + 1);
        let lines = first.split_inclusive(|byte| *byte == b'\n').count() as u64;
        let input = Self {
            name: self.name.clone(),
            path: self.path.clone(),
            pipe: Some(Pipe::of(Box::new(io::Cursor::new(first)))),
        };
        Some((input, lines))
    }

    fn file(&self) -> Result<Box<dyn Read>, Failure> {
        let file = File::open(&self.path).map_err(|error| {
            Failure::reading(&error, format!("failed to open {}: {error}", self.name))
        })?;
        Ok(Box::new(file))
    }

    /// The decoded text, and whether it is in another tool's format.
    pub(super) fn open(&self) -> Result<(impl BufRead, bool), Failure> {
        let bytes: Box<dyn Read> = match &self.pipe {
            Some(pipe) => Box::new(Replay(pipe, 0)),
            None => self.file()?,
        };
        let mut text =
            import::open(BufReader::new(bytes)).map_err(|error| self.not_imported(&error))?;
        let beginning = text.fill_buf().map_err(|error| {
            Failure::reading(&error, format!("failed to read {}: {error}", self.name))
        })?;
        let is_foreign = !beginning.is_empty()
            && import::Format::detect(beginning) != Some(import::Format::Sibcheck);
        Ok((text, is_foreign))
    }

    /// The failure for a problem of the file.
    pub(super) fn refuse(&self, problem: impl Display) -> Failure {
        Failure::usage(format!("{}: {problem}", self.name))
    }

    /// The failure for a file that could not be imported.
    pub(super) fn not_imported(&self, error: &ImportError) -> Failure {
        let message = format!("{}: {error}", self.name);
        match error {
            ImportError::Io { source, .. } => Failure::reading(source, message),
            // The file is valid but ambiguous.
            ImportError::Unclear { .. } => Failure {
                exit: Exit::Inconclusive,
                message,
            },
            ImportError::Fault(_)
            | ImportError::Unrecognised { .. }
            | ImportError::OtherObject { .. }
            | ImportError::NoHistory { .. } => Failure::usage(message),
        }
    }
}
