//! Finds a program's executable, and summarises what it wrote to stderr.

use std::{
    env,
    fs::{self, File, OpenOptions},
    io,
    path::{self, Path, PathBuf},
};

use rustix::fs::Access;
use sibcheck_base::{files, outside::Outside};

use super::{ExternalError, shims};

/// The limits for the part of stderr that a report shows.
const MAX_TAIL_LINES: usize = 10;
const MAX_TAIL_BYTES: u64 = 64 << 10;
const MAX_TAIL_LINE_CHARS: usize = 300;

/// Finds a program as a shell would, or returns the reason why it cannot be started.
///
/// # Errors
///
/// When the program is not found or not executable.
pub fn locate(name: &str, program: &str) -> Result<PathBuf, ExternalError> {
    let not_found = |place: &str| ExternalError::NotFound {
        name: name.to_owned(),
        program: program.to_owned(),
        place: place.to_owned(),
    };
    let not_executable = || ExternalError::NotExecutable {
        name: name.to_owned(),
        program: program.to_owned(),
    };
    let folder = || ExternalError::Folder {
        name: name.to_owned(),
        program: program.to_owned(),
    };
    let is_executable =
        |path: &Path| path.is_file() && rustix::fs::access(path, Access::EXEC_OK).is_ok();
    if program.contains('/') {
        // The program gets another working folder, so the path must not depend on ours.
        let path = path::absolute(program).map_err(|_| not_found("there"))?;
        return if is_executable(&path) {
            Ok(path)
        } else if path.is_dir() {
            Err(folder())
        } else if path.exists() {
            Err(not_executable())
        } else {
            Err(not_found("there"))
        };
    }
    let folders = env::var_os("PATH").unwrap_or_default();
    let mut found_non_executable = false;
    for folder in env::split_paths(&folders) {
        let Ok(path) = path::absolute(folder.join(program)) else {
            continue;
        };
        if is_executable(&path) {
            return Ok(shims::resolve(path));
        }
        found_non_executable |= path.is_file();
    }
    Err(if found_non_executable {
        not_executable()
    } else if Path::new(program).is_dir() {
        folder()
    } else {
        not_found("in PATH")
    })
}

pub(super) fn open_for_append(path: &Path) -> io::Result<File> {
    if let Some(folder) = path.parent() {
        fs::create_dir_all(folder)?;
    }
    OpenOptions::new().append(true).create(true).open(path)
}

/// The part of a program's stderr that reports show.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StderrTail {
    /// The line that names the error, if it comes before the last lines: in the stack traces of
    /// many languages the message comes first.
    pub error: Option<String>,
    /// The last lines, truncated.
    pub tail: Vec<String>,
}

/// Returns the last lines of a file, truncated, and the line that names the error if it comes before them; empty if the
/// file cannot be read.
pub(super) fn read_stderr_tail(path: &Path) -> StderrTail {
    let bytes = files::read_end(path, MAX_TAIL_BYTES).unwrap_or_default();
    stderr_tail_of(&String::from_utf8_lossy(&bytes))
}

fn stderr_tail_of(text: &str) -> StderrTail {
    let lines: Vec<&str> = text.lines().collect();
    let (before, tail) = lines.split_at(lines.len().saturating_sub(MAX_TAIL_LINES));
    let truncate = |line: &&str| {
        Outside(line.chars().take(MAX_TAIL_LINE_CHARS).collect::<String>()).to_string()
    };
    let error_in_tail = tail.iter().any(|line| names_an_error(line));
    let error = before.iter().rev().find(|line| names_an_error(line));
    StderrTail {
        error: error.filter(|_| !error_in_tail).map(truncate),
        tail: tail.iter().map(truncate).collect(),
    }
}

/// True for a line that names an error in the way of Node.js, Java, Go, Rust, Python and others.
/// Stack frames are indented and do not count.
fn names_an_error(line: &str) -> bool {
    const KEYWORDS: [&str; 7] = [
        "error",
        "exception",
        "panic",
        "fatal",
        "assertion",
        "abort",
        "segmentation fault",
    ];
    let indented = line.starts_with([' ', '\t']);
    let lower = line.to_lowercase();
    !indented && KEYWORDS.iter().any(|word| lower.contains(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_message_above_a_long_stack_is_kept() {
        let frames = "    at a frame\n".repeat(30);
        let node = format!("/node.js:7\n  throw new Error('x')\n  ^\n\nError: no quorum\n{frames}");
        let java = format!(
            "starting\nException in thread \"main\" java.lang.Exception: no quorum\n{frames}"
        );
        let go = format!("panic: no quorum\n\ngoroutine 1 [running]:\n{frames}");
        for (text, error) in [
            (node, "Error: no quorum"),
            (
                java,
                "Exception in thread \"main\" java.lang.Exception: no quorum",
            ),
            (go, "panic: no quorum"),
        ] {
            let stderr = stderr_tail_of(&text);
            assert_eq!(stderr.error.as_deref(), Some(error));
            assert_eq!(stderr.tail.len(), MAX_TAIL_LINES);
        }
    }

    #[test]
    fn a_message_among_the_last_lines_is_not_repeated() {
        let python = "an old error\n".to_owned() + &"noise\n".repeat(20) + "ValueError: x\n";
        assert_eq!(stderr_tail_of(&python).error, None);
        assert_eq!(stderr_tail_of("fine\n").error, None);
        assert_eq!(stderr_tail_of(""), StderrTail::default());
    }
}
