//! Finds a program's executable, and summarises what it wrote to stderr.

use std::{
    env,
    fs::{self, File, OpenOptions},
    io,
    ops::Range,
    path::{self, Path, PathBuf},
};

use rustix::fs::Access;
use sibcheck_base::{files, outside::Outside, readable, traceback};

use super::{ExternalError, shims, stderr::MARK};

/// The limits for the part of stderr that a report shows.
const MAX_TAIL_LINES: usize = 10;
const MAX_TAIL_BYTES: u64 = 1 << 20;
const MAX_TAIL_LINE_CHARS: usize = 300;
/// The lines around an error that hold its innermost frame. Python prints that above the error, and most others below.
const FRAME_LINES_ABOVE: usize = 6;
const FRAME_LINES_BELOW: usize = 8;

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
    /// The line that names the error with the frames next to it, if they end before the last lines.
    pub error: Option<String>,
    /// The last lines, truncated.
    pub tail: Vec<String>,
}

/// Returns the last lines of a file, truncated, and those around the last error; empty if the
/// file cannot be read.
pub(super) fn read_stderr_tail(path: &Path) -> StderrTail {
    let bytes = files::read_end(path, MAX_TAIL_BYTES).unwrap_or_default();
    let log = bytes.strip_prefix(MARK).unwrap_or(&bytes);
    stderr_tail_of(&String::from_utf8_lossy(log))
}

fn stderr_tail_of(text: &str) -> StderrTail {
    let lines = text.lines().map(|line| readable::log_line(line.as_bytes()));
    let lines: Vec<String> = traceback::without_runtime(lines).collect();
    let truncate = |line: &String| {
        Outside(line.chars().take(MAX_TAIL_LINE_CHARS).collect::<String>()).to_string()
    };
    let excerpt = |range: Range<usize>| lines[range].iter().map(truncate).collect::<Vec<_>>();
    let start = lines.len().saturating_sub(MAX_TAIL_LINES);
    let (error, start) = match last_error(&lines) {
        Some(error) if error.end < start => (Some(excerpt(error).join("\n  ")), start),
        Some(error) => (None, start.min(error.start)),
        None => (None, start),
    };
    StderrTail {
        error,
        tail: excerpt(start..lines.len()),
    }
}

/// The positions of the last line that names an error, and of the frames next to it.
fn last_error(lines: &[String]) -> Option<Range<usize>> {
    // Go does not indent the function of a frame, whose file follows.
    let is_go_frame = |at: usize| {
        lines
            .get(at + 1)
            .is_some_and(|next| next.starts_with(' ') && next.contains(".go:"))
    };
    let error = (0..lines.len()).rfind(|at| names_an_error(&lines[*at]) && !is_go_frame(*at))?;
    let above = lines[..error]
        .iter()
        .rev()
        .take(FRAME_LINES_ABOVE)
        .take_while(|line| line.starts_with(' '));
    Some(error - above.count()..lines.len().min(error + 1 + FRAME_LINES_BELOW))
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
    let indented = line.starts_with(' ');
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
            assert_eq!(stderr.error.unwrap().lines().next(), Some(error));
            assert_eq!(stderr.tail.len(), MAX_TAIL_LINES);
        }
    }

    #[test]
    fn the_innermost_frame_is_displayed_without_colors() {
        for depth in 0..30 {
            let frames = "\tat outer\n".repeat(depth);
            let go_frames = "main.onError(0x1)\n\t/a/main.go:9 +0x1d\n".repeat(depth);
            let noise = "shutting down\n".repeat(depth);
            for text in [
                format!("\x1b[31mTypeError: x\x1b[0m\n\x1b[90m    at innermost\x1b[39m\n{frames}"),
                format!("Exception: x\n{frames}Caused by: IOException\n\tat innermost\n{frames}"),
                format!(
                    "panic: x\n[signal SIGSEGV]\n\ngoroutine 1 [running]:\nmain.innermost()\n\t/a/main.go:3\n{go_frames}"
                ),
                format!(
                    "Traceback\n{frames}  File a.py, in innermost\n    x[0]\n    ~^^^\nKeyError: 0\n{noise}"
                ),
            ] {
                let excerpt = crate::format_stderr_tail(&stderr_tail_of(&text));
                assert_eq!(excerpt.matches("innermost").count(), 1, "{excerpt}");
                assert!(!excerpt.contains(['\\', '\x1b']), "{excerpt}");
            }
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
