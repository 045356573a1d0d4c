//! The results of commands as text.

use std::fmt::{self, Write};

use sibcheck_results::{Report, exit::Exit};

use super::{
    check, conform, finding, history::Others, library, replay, success, text::wrapped, verify,
};
use crate::{
    phrases,
    writer::{Canvas, Page, ReportContent, Writer},
};

/// The writer of reports as text.
pub(crate) struct Human {
    pub(crate) page: Page,
    /// The room for diagrams, if they are wanted.
    pub(crate) canvas: Option<Canvas>,
}

impl Writer for Human {
    fn draw(&mut self, canvas: Canvas) {
        self.canvas = Some(canvas);
    }

    fn add(&mut self, content: ReportContent<'_>) -> String {
        let Page { width, verbose } = self.page;
        let canvas = self.canvas;
        let mut text = String::new();
        // Writing to a string cannot fail.
        let _ = match content {
            ReportContent::Check(report) => {
                write_search(&mut text, report, verbose, (canvas, width))
            }
            ReportContent::Conform(report) => {
                conform::write_conform(&mut text, report, width.max(20))
            }
            ReportContent::Replay(replayed) => {
                replay::write_replay(&mut text, replayed, Others::of(verbose), (canvas, width))
            }
            ReportContent::Verify(verified) => {
                verify::write_verified(&mut text, verified, (canvas, Others::of(verbose)), width)
            }
            // This is written to standard error instead.
            ReportContent::Failure(_) => Ok(()),
        };
        text
    }

    fn end(&mut self) -> String {
        String::new()
    }
}

/// Writes the report of `check` or `fuzz`, in short unless that is `verbose` or has no verdict.
fn write_search(
    out: &mut String,
    report: &Report,
    verbose: bool,
    (canvas, width): (Option<Canvas>, usize),
) -> fmt::Result {
    for (_, name, line) in phrases::kept_rows(report) {
        writeln!(
            out,
            "{}",
            wrapped(&format!("{name}: {line}"), "", "  ", width)
        )?;
    }
    library::write_libraries(out, report, verbose, width)?;
    if report.subjects.is_empty() && !report.libraries.is_empty() {
        Ok(())
    } else if !verbose && report.exit() == Exit::Holds {
        success::write_success(out, report, width)
    } else if !verbose && report.subjects.iter().any(|result| result.proof.is_some()) {
        finding::write_findings(out, report, (canvas, width))
    } else {
        check::write_check(out, report, verbose, (canvas, width))
    }
}
