//! Reads the panics and tracebacks in a log, as Python, Rust, Go, Java and Node.js write them.

/// What stands between the message and the frame of a summary.
const BEFORE_FRAME: &str = "; ";

/// The most lines that are read of one traceback.
const MAX_LINES: usize = 200;

const PYTHON_START: &str = "Traceback (most recent call last)";
const PYTHON_GROUP_START: &str = "  + Exception Group Traceback";

/// How the lines begin that lead from one exception of Python to the next of its chain, or to the members of its group.
const PYTHON_LINKS: [&str; 3] = [
    "During handling of the above exception",
    "The above exception was the direct cause",
    "+-+-",
];

/// Whether a line begins the report of an error that no code has handled.
pub fn is_start(line: &str) -> bool {
    line.starts_with(PYTHON_START)
        || line.starts_with(PYTHON_GROUP_START)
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
    is_start(line) && !line.contains(PYTHON_START)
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

/// The position of the first error in a log, and that error in one line: its message, and its innermost frame.
pub fn first(log: &[&str]) -> Option<(usize, String)> {
    let at = (0..log.len()).find(|at| is_start(log[*at]) || is_of_node_js(&log[*at..]))?;
    let rest = log[at + 1..].iter().take(MAX_LINES);
    let summary = if log[at].contains(PYTHON_START) {
        of_python(rest.map(|line| without_margin(line).to_owned()))
    } else {
        let mut rest = without_runtime(rest.map(ToString::to_string));
        let next = rest.find(|line| !line.trim().is_empty());
        next.map(|next| [log[at].trim_end_matches(':'), next.trim()].join(BEFORE_FRAME))
    };
    Some((at, summary.unwrap_or_else(|| log[at].to_owned())))
}

/// Whether some lines begin with an error that Node.js has logged. Only the frame that follows marks it.
fn is_of_node_js(lines: &[&str]) -> bool {
    let has_position = |frame: &str| {
        let mut parts = frame.trim_end_matches([')', '{', ' ']).rsplit(':');
        parts
            .by_ref()
            .take(2)
            .all(|part| part.parse::<u32>().is_ok())
            && parts.next().is_some()
    };
    matches!(lines, [message, frame, ..]
        if message.contains("Error") && frame.starts_with("    at ") && has_position(frame))
}

/// A line of Python's traceback without the margin that it has in a group of exceptions.
fn without_margin(line: &str) -> &str {
    let inside = line.trim_start().strip_prefix('|');
    inside.map_or(line, |inside| inside.strip_prefix(' ').unwrap_or(inside))
}

/// The exception that a traceback of Python ends with. Of a chain that is the last one, and of a group its first member.
fn of_python(lines: impl Iterator<Item = String>) -> Option<String> {
    let lines: Vec<_> = without_runtime(lines).collect();
    let mut lines = lines
        .iter()
        .filter(|line| !line.trim().is_empty())
        .peekable();
    let mut frame = "";
    while let Some(line) = lines.next() {
        if line.trim_start().starts_with("File \"") {
            frame = line.trim();
        }
        if line.starts_with(' ') || line.contains(PYTHON_START) {
            continue;
        }
        let goes_on = |next: &&String| {
            let next = next.trim_start();
            PYTHON_LINKS.iter().any(|link| next.starts_with(link))
        };
        if lines.next_if(goes_on).is_none() {
            return Some([line, frame].join(BEFORE_FRAME));
        }
    }
    None
}

/// Whether a note ends in a summary whose frame this text quotes as well.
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
        first(&log.lines().collect::<Vec<_>>()).unwrap().1
    }

    #[test]
    fn a_chain_has_its_last_exception_and_a_group_its_first_member() {
        for link in [
            "During handling of the above exception, another exception occurred:",
            "The above exception was the direct cause of the following exception:",
        ] {
            let chain = format!(
                "{PYTHON_START}:\n  File \"node.py\", line 3, in get\nKeyError: 1\n\n{link}\n\n{PYTHON}"
            );
            assert_eq!(summary_of(&chain), summary_of(PYTHON));
        }
        let group = r#"  + Exception Group Traceback (most recent call last):
  |   File "node.py", line 9, in main
  |     async with asyncio.TaskGroup() as group:
  | ExceptionGroup: unhandled errors in a TaskGroup (2 sub-exceptions)
  +-+---------------- 1 ----------------
    | Traceback (most recent call last):
    |   File "node.py", line 4, in gossip
    |     peers[0]
    | IndexError: list index out of range
    +---------------- 2 ----------------
    | ValueError: other
    +------------------------------------"#;
        assert_eq!(
            summary_of(group),
            r#"IndexError: list index out of range; File "node.py", line 4, in gossip"#
        );
    }

    #[test]
    fn an_error_of_node_js_is_known_by_its_frames() {
        let log = "Error rate: 0\nsync failed: TypeError: peers is not iterable\n    at Timeout.f (node:internal/timers:5:7)\n    \
                   at sync (/app/node.js:12:9)";
        assert_eq!(
            summary_of(log),
            "sync failed: TypeError: peers is not iterable; at sync (/app/node.js:12:9)"
        );
        assert_eq!(first(&["Error rate: 0", "    at 12:30"]), None);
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
