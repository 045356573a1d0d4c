//! Reads the users' text files, in the encodings that editors save.

use std::{
    fs::File,
    io::{self, BufReader, ErrorKind},
    path::Path,
};

use sibcheck_base::files::{FileKind, read_whole};
use sibcheck_importers::import::{self, ImportError};

/// Reads a whole text file of bounded size. It may be UTF-16, or packed by gzip.
///
/// # Errors
///
/// When it cannot be read, is too long for its kind, or is no text.
pub(crate) fn read_text(path: &Path, kind: FileKind) -> io::Result<String> {
    let input = import::decode(BufReader::new(File::open(path)?)).map_err(|error| match error {
        ImportError::Io { source, .. } => source,
        other => io::Error::new(ErrorKind::InvalidData, other.to_string()),
    })?;
    let text = read_whole(input, kind)?;
    String::from_utf8(text)
        .map_err(|error| io::Error::new(ErrorKind::InvalidData, error.utf8_error()))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use sibcheck_base::temporary::Temporary;

    use super::*;

    #[test]
    fn text_is_bounded_and_decoded() {
        let folder = Temporary::new("test").unwrap();
        let path = folder.path().join("dialect");
        fs::write(&path, vec![b'#'; 1 << 20]).unwrap();
        assert_eq!(read_text(&path, FileKind::Dialect).unwrap().len(), 1 << 20);
        fs::write(&path, vec![b'#'; (1 << 20) + 1]).unwrap();
        assert!(read_text(&path, FileKind::Dialect).is_err());
        fs::write(&path, [b'a', 0xff]).unwrap();
        let error = read_text(&path, FileKind::Dialect).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::InvalidData);
        for marked in [&b"\xef\xbb\xbfa"[..], b"\xff\xfea\0", b"\xfe\xff\0a"] {
            fs::write(&path, marked).unwrap();
            assert_eq!(read_text(&path, FileKind::Dialect).unwrap(), "a");
        }
    }
}
