//! The report on a library.

use std::fmt::{self, Write};

use sibcheck_base::outside::Outside;
use sibcheck_checkers::Outcome;
use sibcheck_results::{LibraryResult, Report};

use super::text::{BOLD, color, row, verdict_word, wrapped};

/// Writes the results of all libraries, and the end of the report if it has no others.
pub(super) fn write_libraries(
    out: &mut String,
    report: &Report,
    verbose: bool,
    width: usize,
) -> fmt::Result {
    for result in &report.libraries {
        write_library(out, result, report, verbose, width)?;
    }
    if report.libraries.is_empty() || !report.subjects.is_empty() {
        return Ok(());
    }
    if let Some(signal) = report.interrupted {
        writeln!(
            out,
            "{}",
            row("interrupted", &format!("by {}", signal.name()), width)
        )?;
    }
    // A saved finding has a command of its own that runs it again.
    let mut findings = report.libraries.iter().flat_map(|result| &result.findings);
    if !verbose && findings.any(|found| found.folder.is_some()) {
        return Ok(());
    }
    writeln!(out, "repeat with: {}", Outside(&report.command))
}

fn write_library(
    out: &mut String,
    result: &LibraryResult,
    report: &Report,
    verbose: bool,
    width: usize,
) -> fmt::Result {
    let red = color(Outcome::Violated);
    let verdict = result
        .outcome(report)
        .map_or_else(|| format!("{red}FAILED{red:#}"), verdict_word);
    writeln!(
        out,
        "{BOLD}{}{BOLD:#}: {verdict} (model {})",
        Outside(&result.adapter),
        result.contract.model
    )?;
    if verbose || result.findings.is_empty() {
        for (label, text) in crate::library::rows(result) {
            writeln!(out, "{}", row(label, &text, width))?;
        }
    }
    for (position, found) in result.findings.iter().enumerate() {
        out.extend((verbose || position > 0).then_some('\n'));
        write!(
            out,
            "{}\n{}",
            wrapped(&found.finding.headline(), "", "  ", width),
            crate::library::details(found, verbose)
        )?;
    }
    Ok(())
}
