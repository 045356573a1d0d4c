//! The results of commands as text.

use super::{check, conform, library, passed, replay, verify};
use crate::exit::Exit;
use crate::writer::{Canvas, Page, ReportContent, Writer};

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
        let (Page { width, verbose }, canvas) = (self.page, self.canvas);
        let mut text = String::new();
        // Writing to a string cannot fail.
        let _ = match content {
            ReportContent::Check(report) if !verbose && report.exit() == Exit::Holds => {
                passed::write_passed(&mut text, report, width)
            }
            ReportContent::Check(report) => {
                check::write_check(&mut text, report, verbose, (canvas, width))
            }
            ReportContent::Library(report) => library::write_library(&mut text, report, width),
            ReportContent::Conform(report) => {
                conform::write_conform(&mut text, report, width.max(20))
            }
            ReportContent::Replay(replayed) => {
                replay::write_replay(&mut text, replayed, (canvas, width))
            }
            ReportContent::Verify(verified, remarks) => {
                verify::write_verified(&mut text, (verified, remarks), canvas, width)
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
