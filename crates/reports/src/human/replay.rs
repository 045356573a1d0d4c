//! The report of `sibcheck replay`.

use std::fmt::{self, Write};

use sibcheck_base::outside::{self, Outside};
use sibcheck_checkers::Outcome;
use sibcheck_results::{
    ReplayResult,
    cases::{CaseFile, CaseKind},
    exit::Exit,
};

use crate::{phrases, writer::Canvas};

use super::{
    diagram::picture,
    history::{Others, write_unknown, write_violations},
    proof::write_notes,
    text::{color, count, row},
};

/// Writes a table of checked cases, and how many got the expected verdict. The evidence is shown for
/// the others, and for a single case.
pub(super) fn write_replay(
    out: &mut String,
    replayed: &ReplayResult,
    others: Others,
    (canvas, width): (Option<Canvas>, usize),
) -> fmt::Result {
    let cases = &replayed.cases;
    let path = |case: &CaseFile| outside::path(&case.path).to_string();
    let widest = cases
        .iter()
        .map(|(case, _)| path(case).chars().count())
        .max();
    let widest = widest.unwrap_or(0);
    for (case, result) in cases {
        let run = replayed.runs.get(&case.path);
        out.extend(run.map(|run| &*run.timeline));
        let mark = match (&result.expected, result.as_expected) {
            (_, true) => "ok",
            (Some(_), false) => "FAIL",
            (None, false) => "BAD",
        };
        let style = color(result.standing());
        let kind = case.kind;
        let path = path(case);
        let found = Outside(&result.found);
        write!(
            out,
            "{style}{mark:4}{style:#}  {kind:<15}  {path:<widest$}  {found}"
        )?;
        match &result.expected {
            Some(expected) if !result.as_expected => {
                writeln!(out, "; expected: {}", Outside(expected))?;
            }
            _ => writeln!(out)?,
        }
        out.push_str(&phrases::script_proof(replayed, case));
        if let Some(evidence) = &result.evidence
            && (!result.as_expected || cases.len() == 1)
        {
            let canvas = if cases.len() == 1 { canvas } else { None };
            let picture = picture(&**evidence, &result.trace, canvas);
            write_violations(out, &**evidence, &picture, others, width)?;
            write_unknown(out, &**evidence, width)?;
        }
        if let Some(run) = run {
            write_notes(out, "note", run.notes.iter().cloned(), width)?;
        }
    }
    for (path, failure) in &replayed.unreadable {
        if let Some(run) = replayed.runs.get(path)
            && failure.exit == Exit::Node
            && !(run.timeline.is_empty() && run.notes.is_empty())
        {
            writeln!(
                out,
                "{}{}: a node failed",
                run.timeline,
                outside::path(path)
            )?;
            write_notes(out, "note", run.notes.iter().cloned(), width)?;
        }
    }
    for caveat in replayed.caveats() {
        writeln!(out, "{}", row("warning", caveat, width))?;
    }
    let good = cases
        .iter()
        .filter(|(_, result)| result.as_expected)
        .count();
    let has_recorded_failure = cases.iter().any(|(case, result)| {
        case.kind == CaseKind::History
            && result.expected.is_none()
            && result.outcome == Outcome::Violated
    }) && cases.iter().any(|(case, _)| case.kind == CaseKind::Plan);
    let failures = replayed.unreadable.iter();
    let failed = failures
        .filter(|(_, failure)| failure.exit == Exit::Node)
        .count();
    let cases = count((cases.len() + failed) as u64, "case");
    write!(out, "{cases} checked, {good} as expected")?;
    if failed > 0 {
        write!(out, "; a node failed in {failed}")?;
    }
    match replayed.unreadable.len() - failed {
        0 => writeln!(out)?,
        errors => writeln!(out, "; {errors} more ended with an error")?,
    }
    if has_recorded_failure {
        writeln!(
            out,
            "hint: a history is a recording and is not run again; to test a fix, replay only plan.json"
        )?;
    }
    Ok(())
}
