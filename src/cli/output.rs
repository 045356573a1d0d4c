//! Output for people: reports on stdout, progress on stderr.

use std::{
    fmt::{Display, Write as _},
    io::{self, IsTerminal, Write as _},
    path::Path,
    sync::{LazyLock, Mutex, PoisonError},
    time::Duration,
};

use anstyle::{AnsiColor, Style};
use indicatif::{MultiProgress, ProgressBar, ProgressFinish};

use sibcheck_base::{
    files,
    outside::{self, Outside, OutsideLines},
    readable, secrets,
    stopwatch::Stopwatch,
};
use sibcheck_reports::Canvas;

use super::{Failure, invocation::rewrite_program_name};

/// The progress bars on stderr.
static BARS: LazyLock<MultiProgress> = LazyLock::new(MultiProgress::new);

/// When stderr last showed something new.
static LAST_OUTPUT: LazyLock<Mutex<Stopwatch>> = LazyLock::new(|| Mutex::new(Stopwatch::start()));

/// Writes a whole report to stdout. It is no error if the reader has closed the pipe.
pub(super) fn print(report: &str) -> Result<(), Failure> {
    let mut stdout = anstream::stdout().lock();
    let write = || {
        stdout
            .write_all(escape_controls(report).as_bytes())
            .and_then(|()| stdout.flush())
    };
    match BARS.suspend(write) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(Failure::machine(format!(
            "failed to write the report to standard output: {error}"
        ))),
        _ => Ok(()),
    }
}

/// Prints a text for people, with commands that they can paste.
pub(super) fn print_with_commands(text: &str) -> Result<(), Failure> {
    print(&without_runner_commands(&rewrite_program_name(text)))
}

/// Writes a whole report into a file, without colours, and says so on stderr.
pub(super) fn save(path: &Path, report: &str) -> Result<(), Failure> {
    let text = anstream::adapter::strip_str(&escape_controls(report)).to_string();
    let name = outside::path(path);
    files::write(path, |out| out.write_all(text.as_bytes()))
        .map_err(|error| Failure::machine(format!("failed to write {name}: {error}")))?;
    note(&format!("report written to {name}"));
    Ok(())
}

/// Writes a line to stderr immediately. Only a terminal gets its secrets. Errors are ignored, since a closed stderr must not end
/// a campaign.
pub(super) fn note(line: &str) {
    let mut line = without_runner_commands(&escape_controls(line));
    if !io::stderr().is_terminal() {
        line = secrets::masked(&line);
    }
    let _ = BARS.suspend(|| writeln!(anstream::stderr(), "{line}"));
    *LAST_OUTPUT.lock().unwrap_or_else(PoisonError::into_inner) = Stopwatch::start();
}

/// Adds a progress bar below all lines on stderr. It disappears when it is dropped.
pub(super) fn add_bar() -> ProgressBar {
    BARS.add(ProgressBar::new(0).with_finish(ProgressFinish::AndClear))
}

/// Whether stderr is a terminal that can show a bar.
pub(super) fn shows_bars() -> bool {
    !BARS.is_hidden()
}

/// The time since stderr last showed something new.
pub(super) fn silence() -> Duration {
    LAST_OUTPUT
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .elapsed()
}

/// Writes an error message to stderr.
pub(super) fn print_error(what: &str) {
    note(&format!(
        "{}: {}",
        bold_red("error"),
        OutsideLines(rewrite_program_name(what))
    ));
}

/// Escapes every control character except line feeds and colour sequences. Text from outside should be
/// escaped already, including its line feeds and colours; this is the last safeguard.
fn escape_controls(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find('\u{1b}') {
        let (before, from) = rest.split_at(at);
        let style = readable::color_length(from.as_bytes());
        // Writing to a string cannot fail.
        let _ = write!(escaped, "{}", OutsideLines(before));
        let _ = match style {
            0 => write!(escaped, "{}", Outside('\u{1b}')),
            length => write!(escaped, "{}", &from[..length]),
        };
        rest = &from[style.max(1)..];
    }
    let _ = write!(escaped, "{}", OutsideLines(rest));
    escaped
}

/// Escapes what a GitHub runner takes for a command: `::` after any indentation, and `##[` anywhere.
fn without_runner_commands(text: &str) -> String {
    let escape = |line: &str| {
        if line.trim_start().starts_with("::") {
            line.replacen("::", "\\u003a:", 1)
        } else {
            line.to_owned()
        }
    };
    let text: String = text.split_inclusive('\n').map(escape).collect();
    text.replace("##[", "#\\u0023[")
}

/// Red and bold, for what must not be overlooked.
pub(super) fn bold_red(text: impl Display) -> String {
    let style = Style::new().bold().fg_color(Some(AnsiColor::Red.into()));
    format!("{style}{text}{style:#}")
}

/// The width to wrap text at: the terminal's, or what `COLUMNS` says where there is none.
pub(super) fn width() -> usize {
    columns().unwrap_or(MAX_WIDTH).clamp(MIN_WIDTH, MAX_WIDTH)
}

/// The room for diagrams, if standard output is a terminal.
pub(super) fn canvas() -> Option<Canvas> {
    io::stdout().is_terminal().then(canvas_anywhere)
}

/// The room for diagrams: the terminal's, or what `COLUMNS` says where there is none.
pub(super) fn canvas_anywhere() -> Canvas {
    let locale = ["LC_ALL", "LC_CTYPE", "LANG"].map(|name| std::env::var(name).unwrap_or_default());
    let locale = locale.into_iter().find(|value| !value.is_empty());
    Canvas {
        columns: columns().unwrap_or(MAX_WIDTH),
        ascii: locale.is_none_or(|locale| !is_unicode(&locale)),
    }
}

/// Whether a locale has signs beyond ASCII: `de_DE.UTF-8` does, `C` does not.
fn is_unicode(locale: &str) -> bool {
    let locale = locale.to_lowercase().replace('-', "");
    locale.contains("utf8")
}

/// The columns of the terminal, or of `COLUMNS` where there is none.
fn columns() -> Option<usize> {
    if io::stdout().is_terminal() {
        return Some(textwrap::termwidth());
    }
    let columns = std::env::var("COLUMNS").ok();
    columns.and_then(|columns| columns.parse().ok())
}

/// Text in wider columns would be hard to read.
const MAX_WIDTH: usize = 100;

/// Writes a file whole or not at all.
pub(super) fn write_file(path: &Path, text: &str) -> Result<(), Failure> {
    files::write(path, |out| out.write_all(text.as_bytes())).map_err(|error| {
        Failure::machine(format!("failed to write {}: {error}", outside::path(path)))
    })
}

/// Text in narrower columns would be unreadable.
const MIN_WIDTH: usize = 40;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signs_beyond_ascii_need_a_locale_that_has_them() {
        assert!(
            ["de_DE.UTF-8", "C.utf8", "en_US.UTF-8@euro"]
                .into_iter()
                .all(is_unicode)
        );
        assert!(
            ["C", "POSIX", "de_DE.ISO-8859-1"]
                .into_iter()
                .all(|locale| !is_unicode(locale))
        );
    }

    #[test]
    fn no_line_is_a_command_for_a_runner() {
        assert_eq!(
            without_runner_commands("  ::error::x\nstd::io ##[group]\n"),
            "  \\u003a:error::x\nstd::io #\\u0023[group]\n"
        );
    }

    #[test]
    fn only_colours_and_line_feeds_pass_the_gate() {
        let red = bold_red("x");
        for (text, printed) in [
            (format!("{red}\ny"), format!("{red}\ny")),
            (
                "a\u{1b}[2Jb\u{1b}".to_owned(),
                "a\\u001b[2Jb\\u001b".to_owned(),
            ),
            ("\u{1b}[1;31".to_owned(), "\\u001b[1;31".to_owned()),
            (
                "\u{9b}2J\u{202e}\r\u{7}".to_owned(),
                "\\u009b2J\\u202e\\r\\u0007".to_owned(),
            ),
        ] {
            assert_eq!(escape_controls(&text), printed);
        }
    }
}
