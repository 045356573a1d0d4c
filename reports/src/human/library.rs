//! The report on a library.

use std::fmt::{self, Write};

use sibcheck_checkers::{Outcome, outside::Outside};

use super::text::{BOLD, color, row, verdict_word, wrapped};
use crate::{CheckedLibrary, Report};

/// Writes the results of all libraries, and the end of the report if it has no others.
pub(super) fn write_libraries(out: &mut String, report: &Report, width: usize) -> fmt::Result {
    for checked in &report.libraries {
        write_library(out, checked, report, width)?;
    }
    if report.libraries.is_empty() || !report.checked.is_empty() {
        return Ok(());
    }
    if let Some(signal) = report.interrupted {
        writeln!(
            out,
            "{}",
            row("interrupted", &format!("by {}", signal.name()), width)
        )?;
    }
    writeln!(out, "repeat with: {}", Outside(&report.command))
}

fn write_library(
    out: &mut String,
    checked: &CheckedLibrary,
    report: &Report,
    width: usize,
) -> fmt::Result {
    let red = color(Outcome::Violated);
    let verdict = checked
        .outcome(report)
        .map_or_else(|| format!("{red}FAILED{red:#}"), verdict_word);
    writeln!(
        out,
        "{BOLD}{}{BOLD:#}: {verdict} (model {})",
        Outside(&checked.adapter),
        checked.contract.model
    )?;
    for (label, text) in checked.rows() {
        writeln!(out, "{}", row(label, &text, width))?;
    }
    for found in &checked.findings {
        write!(
            out,
            "\n{}\n{}",
            wrapped(&found.finding.headline(), "", "  ", width),
            found.details()
        )?;
    }
    Ok(())
}
