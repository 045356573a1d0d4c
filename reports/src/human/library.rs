//! The report on a library.

use std::fmt::{self, Write};

use sibcheck_checkers::{Outcome, outside::Outside};

use super::text::{BOLD, color, row, verdict_word, wrapped};
use crate::LibraryReport;

pub(super) fn write_library(out: &mut String, report: &LibraryReport, width: usize) -> fmt::Result {
    let red = color(Outcome::Violated);
    let verdict = report
        .outcome()
        .map_or_else(|| format!("{red}FAILED{red:#}"), verdict_word);
    writeln!(
        out,
        "{BOLD}{}{BOLD:#}: {verdict} (model {})",
        Outside(&report.adapter),
        report.contract.model
    )?;
    for (label, text) in report.rows() {
        writeln!(out, "{}", row(label, &text, width))?;
    }
    for found in &report.findings {
        write!(
            out,
            "\n{}\n{}",
            wrapped(&found.finding.headline(), "", "  ", width),
            found.details()
        )?;
    }
    writeln!(out, "repeat with: {}", Outside(report.repeat()))
}
