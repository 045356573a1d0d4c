//! What a verdict covers, as text.

use std::fmt::{self, Write};

use sibcheck_results::{CoverageRow, NEGATIVE_ADDITIONS, RowState, SubjectResult, grouped};
use sibcheck_simulator::simulation::FaultName;

use super::text::{count, wrapped};

/// Writes a labelled line, which may be wrapped.
fn write_line(out: &mut String, label: &str, text: &str, width: usize) -> fmt::Result {
    writeln!(
        out,
        "{}",
        wrapped(text, &format!("  {label:<11} "), &" ".repeat(14), width)
    )
}

/// The rows in the long report on a result. Unless it is `verbose`, these are what its other lines do not say.
pub(super) fn rows_to_show(result: &SubjectResult, verbose: bool) -> Vec<CoverageRow> {
    if verbose {
        return result.covers(&[]);
    }
    let mut rows = result.omissions();
    if !result.untested().is_empty() {
        rows.retain(|row| {
            row.state != RowState::NotTested || result.basis.other_dialects.contains(row)
        });
    }
    rows
}

/// Writes rows with their details.
pub(super) fn write_rows(out: &mut String, rows: &[CoverageRow], width: usize) -> fmt::Result {
    grouped(rows)
        .iter()
        .try_for_each(|(label, text)| write_line(out, label, text, width))
}

/// Writes how many patterns the logs of a passed check have kept.
pub(super) fn write_logs(out: &mut String, result: &SubjectResult, width: usize) -> fmt::Result {
    let patterns = &result.basis.log_patterns;
    let Some(lines) = patterns.iter().map(|pattern| pattern.lines).max() else {
        return Ok(());
    };
    let text = format!(
        "{} held in {}",
        count(patterns.len() as u64, "pattern"),
        count(lines, "line")
    );
    write_line(out, "logs", &text, width)
}

/// Names the parts of its dialect that a program does not support, and the restarts that a store did not get.
/// `--verbose` has the observations.
pub(super) fn write_unsupported(
    out: &mut String,
    result: &SubjectResult,
    width: usize,
) -> fmt::Result {
    let Some(program) = &result.program else {
        return Ok(());
    };
    let kinds = program.not_taken.iter().filter(|each| !each.is_untested);
    let cas = program.unknown_request.iter().map(|_| "request cas");
    let mut names: Vec<_> = cas.chain(kinds.map(|each| each.kind.name())).collect();
    let rows = result.covers(&[]);
    let restarts = FaultName::RESTARTS.map(FaultName::name);
    if program.dialect.has_shared_state() {
        let omitted = rows
            .iter()
            .filter(|row| row.state == RowState::DoesNotApply);
        names.extend(
            omitted
                .map(|row| row.name.as_str())
                .filter(|name| restarts.contains(name) || *name == NEGATIVE_ADDITIONS),
        );
    }
    if names.is_empty() {
        return Ok(());
    }
    write_line(out, "does not apply", &names.join(", "), width)
}

/// Writes the faults that a passed check could have had. `--verbose` also lists what does not apply.
pub(super) fn write_not_requested(
    out: &mut String,
    result: &SubjectResult,
    width: usize,
) -> fmt::Result {
    let rows = result.covers(&[]);
    let is_not_requested = |row: &&CoverageRow| {
        row.state == RowState::NotRequested && !result.basis.vocabulary.contains(row)
    };
    let names: Vec<_> = rows
        .iter()
        .filter(is_not_requested)
        .map(|row| row.name.as_str())
        .collect();
    if names.is_empty() {
        return Ok(());
    }
    let remedy = if rows
        .iter()
        .filter(is_not_requested)
        .any(|row| row.detail.contains("--faults +"))
    {
        "; add a fault with --faults +NAME"
    } else {
        ""
    };
    write_line(out, "not requested", &(names.join(", ") + remedy), width)
}
