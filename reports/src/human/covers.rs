//! What a verdict covers, as text.

use std::fmt::{self, Write};

use super::text::{count, wrapped};
use crate::{Aspect, Checked, Row, RowState, covers::grouped};

/// Writes a labelled line, which may be wrapped.
fn write_line(out: &mut String, label: &str, text: &str, width: usize) -> fmt::Result {
    writeln!(
        out,
        "{}",
        wrapped(text, &format!("  {label:<11} "), &" ".repeat(14), width)
    )
}

/// The rows in the long report on a result. Unless it is `verbose`, these are what its other lines do not say.
pub(super) fn rows_to_show(checked: &Checked, verbose: bool) -> Vec<Row> {
    let mut rows = checked.covers(&[]);
    if verbose {
        return rows;
    }
    if checked.row_of(Aspect::Recovery).state == RowState::Failed
        || checked.basis.is_of_kept_plan
        || !checked.basis.extra_faults_of_finding.is_empty()
    {
        // Neither the steps nor the totals of such a finding need show its faults.
        rows.retain(|row| row.state == RowState::Failed);
        return rows;
    }
    let mut rows = checked.omissions();
    if !checked.untested().is_empty() {
        rows.retain(|row| {
            row.state != RowState::NotTested || checked.basis.other_dialects.contains(row)
        });
    }
    rows
}

/// Writes rows with their details.
pub(super) fn write_rows(out: &mut String, rows: &[Row], width: usize) -> fmt::Result {
    grouped(rows)
        .iter()
        .try_for_each(|(label, text)| write_line(out, label, text, width))
}

/// Writes how many patterns the logs of a passed check have kept.
pub(super) fn write_logs(out: &mut String, checked: &Checked, width: usize) -> fmt::Result {
    let patterns = &checked.basis.log_patterns;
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

/// Writes the names of what a passed check has left out by design, which `--verbose` explains.
pub(super) fn write_left_out(out: &mut String, checked: &Checked, width: usize) -> fmt::Result {
    let rows = checked.covers(&[]);
    let is_left_out =
        |row: &&Row| matches!(row.state, RowState::NotRequested | RowState::DoesNotApply);
    let names: Vec<_> = rows
        .iter()
        .filter(is_left_out)
        .map(|row| row.name.as_str())
        .collect();
    if names.is_empty() {
        return Ok(());
    }
    write_line(out, "left out", &names.join(", "), width)
}
