//! The interface between commands and the formats of reports.

use sibcheck_results::{ReplayResult, Report, VerifyResult, conform, exit::Failure};

/// The content of a report: the result of a command.
#[derive(Clone, Copy, Debug)]
pub enum ReportContent<'a> {
    /// The results of `sibcheck check` and `sibcheck fuzz`.
    Check(&'a Report),
    /// The results of `sibcheck conform`.
    Conform(&'a conform::ConformResult),
    /// The results of `sibcheck replay`.
    Replay(&'a ReplayResult),
    /// The result of `sibcheck verify` for one file.
    Verify(&'a VerifyResult),
    /// Why a command failed.
    Failure(&'a Failure),
}

/// A report that is being written.
///
/// A format must not make an inconclusive result look like success. Pass external text (names, values, paths, node
/// output) through `Outside`, `OutsideLines` or `outside::path`, which escape it. The cases of `tree` are escaped already.
pub trait Writer {
    /// Allows diagrams in the text. Formats without any ignore it.
    fn draw(&mut self, _canvas: Canvas) {}

    /// Adds content to the report, and returns the part of the text that is to be printed
    /// immediately.
    fn add(&mut self, content: ReportContent<'_>) -> String;

    /// Returns the rest of the text, after all content was added.
    fn end(&mut self) -> String;
}

/// The room for diagrams made of letters and signs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Canvas {
    /// The width in columns.
    pub columns: usize,
    /// Whether the terminal shows ASCII only.
    pub ascii: bool,
}

/// The layout of a report.
#[derive(Clone, Copy, Debug)]
pub struct Page {
    /// The width in columns, for formats that wrap text.
    pub width: usize,
    /// Whether to write every count and sentence.
    pub verbose: bool,
}
