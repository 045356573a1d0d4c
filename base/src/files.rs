//! Reads and writes the users' files: reads are bounded, and writes are atomic.
//!
//! Files that are read as a whole have a size limit for each kind, so that an endless device or a wrong name
//! cannot fill the memory. Files that are written get their name only after all of their content is on disk,
//! so a full disk or a crash leaves no file that looks complete.

use std::{
    fs::{self, File, OpenOptions},
    io::{self, BufWriter, Cursor, ErrorKind, Read, Seek, SeekFrom, Write},
    path::{Path, PathBuf},
};

use tempfile::{Builder, NamedTempFile};

/// The kind of a file that is read as a whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileKind {
    /// The description of a dialect.
    Dialect,
    /// The list of programs for saved plans.
    Programs,
    /// A conformance case.
    Case,
    /// A plan.
    Plan,
    /// The input of a fuzz target.
    FuzzInput,
    /// A report in JSON.
    Report,
}

impl FileKind {
    /// The size limit in bytes, far above any realistic file.
    pub const fn max_bytes(self) -> u64 {
        match self {
            Self::Dialect | Self::Programs => 1 << 20,
            Self::Case | Self::FuzzInput => 16 << 20,
            Self::Plan | Self::Report => 256 << 20,
        }
    }

    const fn name(self) -> &'static str {
        match self {
            Self::Dialect => "the description of a dialect",
            Self::Programs => "a list of programs",
            Self::Case => "a conformance case",
            Self::Plan => "a plan",
            Self::FuzzInput => "the input of a fuzz target",
            Self::Report => "a report",
        }
    }
}

/// The most bytes of a text in UTF-16, which is converted as a whole.
const MAX_UTF16_BYTES: u64 = 2 << 30;

/// The text of an input, without its byte-order mark. It is converted to UTF-8 if the mark is that of UTF-16.
///
/// # Errors
///
/// When the input cannot be read, or is UTF-16 that is malformed or too long.
pub fn decoded<'r>(mut input: impl Read + 'r) -> io::Result<Box<dyn Read + 'r>> {
    let mut bytes = Vec::new();
    input.by_ref().take(3).read_to_end(&mut bytes)?;
    match bytes[..] {
        [0xef, 0xbb, 0xbf] => return Ok(Box::new(input)),
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => {}
        _ => return Ok(Box::new(Cursor::new(bytes).chain(input))),
    }
    input.take(MAX_UTF16_BYTES).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > MAX_UTF16_BYTES {
        let what = "a file in UTF-16 may have 2 GiB; convert it with iconv -f UTF-16 -t UTF-8";
        return Err(io::Error::new(ErrorKind::FileTooLarge, what));
    }
    let (mark, units) = bytes.split_at(2);
    let text = from_utf16(units, mark == [0xfe, 0xff])?;
    Ok(Box::new(Cursor::new(text)))
}

/// Converts UTF-16. Half of a character is an error: a replacement would make different values equal.
fn from_utf16(bytes: &[u8], is_big_endian: bool) -> io::Result<String> {
    let (pairs, rest) = bytes.as_chunks();
    let unit = if is_big_endian {
        u16::from_be_bytes
    } else {
        u16::from_le_bytes
    };
    let mut text = String::with_capacity(pairs.len());
    let is_valid = char::decode_utf16(pairs.iter().copied().map(unit))
        .try_for_each(|letter| letter.map(|letter| text.push(letter)))
        .is_ok();
    if is_valid && rest.is_empty() {
        return Ok(text);
    }
    let line = 1 + text.matches('\n').count();
    let what = format!(
        "its line {line} has half of a character of UTF-16; copy the file again, or record such text with escapes"
    );
    Err(io::Error::new(ErrorKind::InvalidData, what))
}

/// Whether a file's name has this extension, in any letter case.
pub fn has_extension(path: &Path, extension: &str) -> bool {
    path.extension()
        .is_some_and(|own| own.eq_ignore_ascii_case(extension))
}

/// Reads a whole text file, [`decoded`]. O(length), which is bounded.
///
/// # Errors
///
/// When the file cannot be read, or exceeds the size limit of its kind, which the message then names.
pub fn read(path: &Path, kind: FileKind) -> io::Result<Vec<u8>> {
    read_whole(decoded(File::open(path)?)?, kind)
}

/// Reads an input to its end, up to the size limit of its kind.
///
/// # Errors
///
/// As [`read`].
pub fn read_whole(input: impl Read, kind: FileKind) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let max_bytes = kind.max_bytes();
    input.take(max_bytes + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > max_bytes {
        let name = kind.name();
        let what = format!("it exceeds the limit of {max_bytes} bytes for {name}");
        return Err(io::Error::new(ErrorKind::FileTooLarge, what));
    }
    Ok(bytes)
}

/// Reads the last bytes of a file, at most `most`.
///
/// # Errors
///
/// When it cannot be read.
pub fn read_end(path: &Path, max_bytes: u64) -> io::Result<Vec<u8>> {
    let mut file = File::open(path)?;
    let length = file.metadata()?.len();
    file.seek(SeekFrom::Start(length.saturating_sub(max_bytes)))?;
    let mut bytes = Vec::new();
    file.take(max_bytes).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Returns whether a file has exactly this content. O(length), or O(1) if the lengths differ.
///
/// # Errors
///
/// When it cannot be read.
pub fn holds(path: &Path, content: &[u8]) -> io::Result<bool> {
    let length = content.len() as u64;
    if fs::metadata(path)?.len() != length {
        return Ok(false);
    }
    Ok(read_end(path, length)? == content)
}

/// Writes a file atomically. The content first goes into a temporary file in the same folder. If writing
/// fails, the temporary file is removed and an existing file stays unchanged. A file that is replaced keeps its mode.
/// Devices, pipes and open descriptors such as `/dev/stdout` are written directly, and keep what they have.
///
/// # Errors
///
/// When `write` or the machine fails.
pub fn write(path: &Path, write: impl FnOnce(&mut dyn Write) -> io::Result<()>) -> io::Result<()> {
    let fill = |file: &File| {
        let mut writer = BufWriter::with_capacity(1 << 16, file);
        write(&mut writer)?;
        writer.flush()
    };
    if let Some(stream) = open_stream(path)? {
        return fill(&stream);
    }
    // For a symbolic link, the file that it points to is replaced.
    let path = &fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    let unfinished = temporary_file_in(path.parent().unwrap_or(Path::new("")))?;
    if let Ok(old) = fs::metadata(path) {
        take_over_access(unfinished.as_file(), &old);
    }
    fill(unfinished.as_file())?;
    unfinished.as_file().sync_all()?;
    unfinished.persist(path)?;
    Ok(())
}

/// Opens a path that must not be replaced: a device, a pipe, or a file that this process was given open.
fn open_stream(path: &Path) -> io::Result<Option<File>> {
    let Ok(there) = fs::metadata(path) else {
        return Ok(None);
    };
    #[cfg(unix)]
    {
        use std::os::{fd::AsFd as _, unix::fs::MetadataExt as _};
        // A copy of the descriptor shares its position with whoever else writes there.
        for descriptor in [io::stdout().as_fd(), io::stderr().as_fd()] {
            let stream = File::from(descriptor.try_clone_to_owned()?);
            let own = stream.metadata()?;
            if (own.dev(), own.ino()) == (there.dev(), there.ino()) {
                return Ok(Some(stream));
            }
        }
    }
    let is_descriptor = path.starts_with("/dev/fd") || path.starts_with("/proc/self/fd");
    let append = || OpenOptions::new().append(true).open(path);
    (is_descriptor || !there.is_file()).then(append).transpose()
}

/// Gives a new file the owner and the mode of the one that it replaces, as far as the user and the file system may.
fn take_over_access(new: &File, old: &fs::Metadata) {
    #[cfg(unix)]
    {
        use std::os::unix::fs::{MetadataExt as _, fchown};
        let _ = fchown(new, Some(old.uid()), None);
        let _ = fchown(new, None, Some(old.gid()));
    }
    let _ = new.set_permissions(old.permissions());
}

/// Creates a hidden file with a new name and the usual permissions. It is removed unless it is persisted.
pub(crate) fn temporary_file_in(folder: &Path) -> io::Result<NamedTempFile> {
    Builder::new()
        .prefix(".sibcheck-")
        .suffix(".part")
        .make_in(folder, |path| File::create_new(path))
}

/// Removes a folder when this value is dropped, if the folder is empty and did not exist before.
#[derive(Debug)]
pub struct IfEmpty(Option<PathBuf>);

impl IfEmpty {
    /// Notes whether the folder exists already.
    pub fn goes(folder: &Path) -> Self {
        Self((!folder.exists()).then(|| folder.to_owned()))
    }
}

impl Drop for IfEmpty {
    fn drop(&mut self) {
        if let Some(folder) = &self.0 {
            // This fails if the folder is not empty.
            let _ = fs::remove_dir(folder);
        }
    }
}

/// How often a folder is made again that another process has removed.
const ATTEMPTS: usize = 100;

/// Creates a folder and writes into it. Another process that ends at this moment may remove the folder as
/// [its own](IfEmpty) while it is still empty; then both are done again.
///
/// # Errors
///
/// When the folder cannot be created, or `write` fails.
pub fn in_folder<T>(folder: &Path, mut write: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    let mut attempt = || make(folder).and_then(|()| write());
    for _ in 1..ATTEMPTS {
        match attempt() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            done => return done,
        }
    }
    attempt()
}

/// Creates a folder and its parents, which other processes may remove meanwhile: see [`in_folder`].
///
/// # Errors
///
/// When the folder cannot be created.
pub fn create_folder(folder: &Path) -> io::Result<()> {
    in_folder(folder, || Ok(()))
}

/// Creates a folder. The error is `NotFound` if the folder was there, and was removed before that could be seen.
fn make(folder: &Path) -> io::Result<()> {
    let is_in_the_way = || fs::metadata(folder).is_ok_and(|found| !found.is_dir());
    fs::create_dir_all(folder).map_err(|error| match error.kind() {
        io::ErrorKind::AlreadyExists if !is_in_the_way() => io::ErrorKind::NotFound.into(),
        _ => error,
    })
}

/// Removes a folder with all that is in it, if it exists, although a part of it is read-only. Follows no link.
///
/// # Errors
///
/// When it exists and cannot be removed.
pub fn remove_folder(folder: &Path) -> io::Result<()> {
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        #[cfg(unix)]
        Err(error) if error.kind() == ErrorKind::PermissionDenied => {
            unlock_folders(folder)?;
            fs::remove_dir_all(folder)
        }
        result => result,
    }
}

/// Gives the owner full access to a folder and to those below it. Follows no link. Returns the folders that lacked it,
/// outermost first, with their former permissions.
///
/// # Errors
///
/// When a folder belongs to another user.
#[cfg(unix)]
pub fn unlock_folders(folder: &Path) -> io::Result<Vec<(PathBuf, fs::Permissions)>> {
    use std::os::unix::fs::PermissionsExt;
    const FULL_ACCESS: u32 = 0o700;

    let mut unlocked = Vec::new();
    let mut pending = vec![folder.to_owned()];
    while let Some(path) = pending.pop() {
        let metadata = fs::symlink_metadata(&path)?;
        if !metadata.is_dir() {
            continue;
        }
        let mode = metadata.permissions().mode();
        if mode & FULL_ACCESS != FULL_ACCESS {
            fs::set_permissions(&path, fs::Permissions::from_mode(mode | FULL_ACCESS))?;
            unlocked.push((path.clone(), metadata.permissions()));
        }
        for entry in fs::read_dir(&path)? {
            pending.push(entry?.path());
        }
    }
    Ok(unlocked)
}

/// Checks that files can be written into a folder, which need not exist yet. Leaves nothing behind.
///
/// # Errors
///
/// When the path is a file, or the folder cannot be created or written to.
pub fn can_hold_files(folder: &Path) -> io::Result<()> {
    let missing: Vec<&Path> = folder
        .ancestors()
        .take_while(|part| !part.as_os_str().is_empty() && !part.exists())
        .collect();
    let tried = in_folder(folder, || temporary_file_in(folder)?.write_all(b"probe"));
    for made in missing {
        let _ = fs::remove_dir(made);
    }
    tried
}

/// Whether the disk of a folder, or the user's quota on it, lacks room for another MiB.
pub fn is_disk_full(folder: &Path) -> bool {
    let written =
        temporary_file_in(folder).and_then(|mut probe| probe.write_all(&vec![1; 1 << 20]));
    written.is_err_and(|error| {
        matches!(
            error.kind(),
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn folder() -> tempfile::TempDir {
        tempfile::tempdir().unwrap()
    }

    fn inside(folder: &Path) -> Vec<String> {
        let entries = fs::read_dir(folder).unwrap();
        let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        names.collect()
    }

    #[test]
    fn what_has_no_end_is_not_read_to_it() {
        let zero = Path::new("/dev/zero");
        if !zero.exists() {
            return;
        }
        let error = read(zero, FileKind::Dialect).unwrap_err().to_string();
        assert!(error.contains("1048576 bytes"), "{error}");
    }

    #[test]
    fn a_file_is_written_whole_or_not_at_all() {
        let folder = folder();
        let path = folder.path().join("file");
        write(&path, |out| out.write_all(b"first")).unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"first");
        let full = || io::Error::from(ErrorKind::StorageFull);
        let failed = write(&path, |out| {
            out.write_all(&vec![b'x'; 1 << 17])?;
            Err(full())
        });
        assert_eq!(failed.unwrap_err().kind(), ErrorKind::StorageFull);
        assert_eq!(fs::read(&path).unwrap(), b"first");
        assert_eq!(inside(folder.path()), ["file"]);
        let none = write(&folder.path().join("none"), |_| Err(full()));
        assert!(none.is_err());
        assert_eq!(inside(folder.path()), ["file"]);
        assert!(holds(&path, b"first").unwrap());
        assert!(!holds(&path, b"fir").unwrap() && !holds(&path, b"fIrst").unwrap());
        assert_eq!(read_end(&path, 3).unwrap(), b"rst");
    }

    #[test]
    #[cfg(unix)]
    fn a_replaced_file_keeps_its_mode() {
        use std::os::unix::fs::PermissionsExt as _;
        let folder = folder();
        let path = folder.path().join("file");
        for mode in [0o600, 0o775] {
            fs::write(&path, "old").unwrap();
            fs::set_permissions(&path, fs::Permissions::from_mode(mode)).unwrap();
            write(&path, |out| out.write_all(b"new")).unwrap();
            assert_eq!(
                fs::metadata(&path).unwrap().permissions().mode() & 0o777,
                mode
            );
        }
    }

    #[test]
    fn utf16_is_converted_whole_or_refused() {
        let text = |bytes: &[u8]| io::read_to_string(decoded(bytes)?);
        assert_eq!(text(b"\xff\xfe\x3d\xd8\x00\xde").unwrap(), "\u{1f600}");
        assert_eq!(text(b"\xfe\xff\xff\xfd").unwrap(), "\u{fffd}");
        assert_eq!(text(b"a").unwrap(), "a");
        for half in [
            &b"\xff\xfe\n\0\x3d\xd8a\0"[..],
            b"\xfe\xff\0\n\xde\x00",
            b"\xff\xfe\n\0a",
        ] {
            let error = text(half).unwrap_err().to_string();
            assert!(error.contains("line 2"), "{error}");
        }
    }

    #[test]
    fn a_full_device_is_reported_too() {
        let full = Path::new("/dev/full");
        if !full.exists() {
            return;
        }
        let failed = write(full, |out| out.write_all(b"text")).unwrap_err();
        assert_eq!(failed.kind(), ErrorKind::StorageFull);
        assert!(full.exists());
    }

    #[test]
    fn a_folder_that_others_remove_is_made_again() {
        let folder = folder();
        let shared = folder.path().join("results");
        std::thread::scope(|scope| {
            for _ in 0..4 {
                scope.spawn(|| {
                    for _ in 0..500 {
                        let _gone = IfEmpty(Some(shared.clone()));
                        can_hold_files(&shared).unwrap();
                    }
                });
            }
        });
    }

    #[test]
    fn a_folder_is_tried_and_nothing_is_left() {
        let folder = folder();
        let deep = folder.path().join("a/b");
        can_hold_files(&deep).unwrap();
        assert_eq!(inside(folder.path()), [""; 0]);
        let file = folder.path().join("file");
        fs::write(&file, "").unwrap();
        assert!(can_hold_files(&file).is_err());
        assert!(can_hold_files(&file.join("below")).is_err());
        assert_eq!(inside(folder.path()), ["file"]);
    }
}
