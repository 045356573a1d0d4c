//! Reads the panics and tracebacks in a log, as Python, Rust, Go, Java and Node.js write them.

/// What stands between the message and the frame of a [`summary`].
const BEFORE_FRAME: &str = "; ";

/// The most lines that are read of one traceback.
const MAX_LINES: usize = 200;

const PYTHON_START: &str = "Traceback (most recent call last)";

/// Whether a line begins the report of an error that no code has handled.
pub fn is_start(line: &str) -> bool {
    line.starts_with(PYTHON_START)
        || line.starts_with("thread '") && line.contains(" panicked at ")
        || line.starts_with("Exception in thread \"")
        || line.contains("http: panic serving ")
        || line.starts_with("panic: ")
}

/// Whether a line reports that an error has ended a thread or a task. A bare traceback of Python does not, since programs also
/// log the errors that they handle.
pub fn is_in_thread(line: &str) -> bool {
    const REPORTS: [&str; 6] = [
        // Python's threads and asyncio
        "Exception in thread ",
        "Exception ignored in thread ",
        "Task exception was never retrieved",
        "Exception in callback ",
        // Ruby and Perl
        " terminated with exception ",
        " terminated abnormally: ",
    ];
    is_start(line) && !line.starts_with(PYTHON_START)
        || REPORTS.iter().any(|report| line.contains(report))
}

/// Whether a line names a frame of a language's own runtime or library.
fn is_frame_of_runtime(line: &str) -> bool {
    let frame = line.trim_start();
    if let Some(file) = frame.strip_prefix("File \"") {
        return file.starts_with("<frozen ")
            || file.contains("/lib/python3") && !file.contains("-packages/");
    }
    frame.starts_with("at ")
        && ["node:", "java.base/", "/rustc/"]
            .iter()
            .any(|place| frame.contains(place))
}

/// The lines of a log without the frames of the runtime, and without the lines that only point into a line of code.
pub fn without_runtime(lines: impl IntoIterator<Item = String>) -> impl Iterator<Item = String> {
    let indent = |line: &str| line.len() - line.trim_start().len();
    // The indentation of the frame whose lines of code are being skipped.
    let mut skipped = None;
    lines.into_iter().filter(move |line| {
        skipped = skipped.filter(|frame| indent(line) > *frame);
        if is_frame_of_runtime(line) {
            skipped = Some(indent(line));
        }
        let is_pointer = indent(line) > 0
            && line.contains('^')
            && line.trim().chars().all(|sign| matches!(sign, '^' | '~'));
        skipped.is_none() && !is_pointer
    })
}

/// The error that begins with the line `first`, in one line: its message, and its innermost frame.
pub fn summary(first: &str, rest: impl IntoIterator<Item = String>) -> String {
    let mut rest = without_runtime(rest.into_iter().take(MAX_LINES));
    if !first.starts_with(PYTHON_START) {
        let next = rest
            .find(|line| !line.trim().is_empty())
            .unwrap_or_default();
        return [first.trim_end_matches(':'), next.trim()].join(BEFORE_FRAME);
    }
    let mut frame = String::new();
    for line in rest {
        if !line.starts_with(' ') {
            return [&line, frame.trim()].join(BEFORE_FRAME);
        }
        if line.trim_start().starts_with("File \"") {
            frame = line;
        }
    }
    first.to_owned()
}

/// Whether a note ends in a [`summary`] whose frame this text quotes as well.
pub fn is_quoted_in(note: &str, text: &str) -> bool {
    note.split_once(BEFORE_FRAME)
        .is_some_and(|(_, frame)| text.contains(frame))
}

#[cfg(test)]
mod tests {
    use super::*;

    const PYTHON: &str = r#"Traceback (most recent call last):
  File "/usr/lib/python3.11/threading.py", line 975, in run
    self._target()
  File "node.py", line 28, in load
    state = json.load(file)
            ^^^^^^^^^^^^^^^
  File "/usr/lib/python3.11/json/decoder.py", line 355, in raw_decode
    raise JSONDecodeError("Expecting value")
    ^^^^^
JSONDecodeError: Expecting value
later"#;

    fn summary_of(log: &str) -> String {
        let mut lines = log.lines().map(str::to_owned);
        let first = lines.find(|line| is_start(line)).unwrap();
        summary(&first, lines)
    }

    #[test]
    fn a_logged_traceback_is_no_death_of_a_thread() {
        assert!(!PYTHON.lines().any(is_in_thread));
        for line in [
            "Exception in thread Thread-1 (gossip):",
            "ERROR:asyncio:Task exception was never retrieved",
            "thread '<unnamed>' panicked at src/main.rs:7:5:",
            "#<Thread:0x01 node.rb:9 run> terminated with exception (report_on_exception is true):",
        ] {
            assert!(is_in_thread(line), "{line}");
        }
    }

    #[test]
    fn only_the_frames_of_the_user_stay() {
        let kept: Vec<_> = without_runtime(PYTHON.lines().map(str::to_owned)).collect();
        assert_eq!(
            kept[1..4],
            [
                r#"  File "node.py", line 28, in load"#,
                "    state = json.load(file)",
                "JSONDecodeError: Expecting value"
            ]
        );
    }

    #[test]
    fn a_summary_has_the_message_and_the_place() {
        assert_eq!(
            summary_of(PYTHON),
            r#"JSONDecodeError: Expecting value; File "node.py", line 28, in load"#
        );
        let rust =
            "info\nthread 'log' panicked at src/wal.rs:7:5:\nindex out of bounds\nnote: run with";
        assert_eq!(
            summary_of(rust),
            "thread 'log' panicked at src/wal.rs:7:5; index out of bounds"
        );
        let java = "Exception in thread \"t\" Oops\n    at java.base/List.get(List.java:1)\n    at Node.run(Node.java:9)";
        assert_eq!(
            summary_of(java),
            "Exception in thread \"t\" Oops; at Node.run(Node.java:9)"
        );
    }
}
