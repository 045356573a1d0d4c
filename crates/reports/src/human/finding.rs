//! The short report of a search with a finding: what is wrong, why, and what to type next.

use std::fmt::{self, Write};

use crate::{levels::Levels, phrases, timeline, writer::Canvas};
use sibcheck_base::{outside::Outside, traceback};
use sibcheck_checkers::Outcome;
use sibcheck_results::{Deviation, Proof, Report, SubjectResult, caveats::RANDOM_ADDRESSES};

use super::{
    check::{
        describe_deviation, first_failure, notes_on_time, write_headline, write_interruption,
        write_result,
    },
    covers::write_rows,
    diagram::picture,
    history::{lead_and_others, paragraphs},
    proof::{fitted, write_commands, write_failure, write_notes, write_repeats},
    text::{height, row},
};

/// The lines that a finding should fit in. Long steps are shortened for that.
const MAX_LINES: usize = 20;

/// The number of last operations that are shown of a failure. The timeline has all of them.
const LAST_OPERATIONS: usize = 4;

/// Writes the findings, and then the other results. No `VALID` follows a finding: other subjects come first, and a subject
/// with a finding is not valid.
pub(super) fn write_findings(
    out: &mut String,
    report: &Report,
    (canvas, width): (Option<Canvas>, usize),
) -> fmt::Result {
    let has_passed = |result: &SubjectResult| {
        result.proof.is_none() && report.outcome_of(result) == Outcome::Valid && !result.failed()
    };
    let has_finding = |result: &SubjectResult| {
        let is_same = |other: &SubjectResult| {
            other.store == result.store && other.basis.profile == result.basis.profile
        };
        report
            .subjects
            .iter()
            .any(|other| other.proof.is_some() && is_same(other))
    };
    for result in &report.subjects {
        if has_passed(result) && !has_finding(result) {
            write_headline(out, result, report, &dialect_of(result))?;
        }
    }
    let mut has_earlier = false;
    for result in &report.subjects {
        if let Some(proof) = &result.proof {
            out.extend(std::mem::replace(&mut has_earlier, true).then_some('\n'));
            write_finding(out, (result, proof), report, (canvas, width))?;
        }
    }
    for result in report
        .subjects
        .iter()
        .filter(|result| result.proof.is_none())
    {
        if !has_passed(result) {
            write_result(out, result, report, false, (canvas, width))?;
        } else if has_finding(result) {
            let claim = result.claim_name();
            writeln!(
                out,
                "other runs passed: claim {claim}{}",
                dialect_of(result)
            )?;
            for (label, levels) in Levels::of_runs(&result.tally).iter().flat_map(Levels::rows) {
                writeln!(out, "{}", row(label, &levels, width))?;
            }
        }
    }
    write_interruption(out, report)
}

/// The end of a headline that names the dialect of a program.
fn dialect_of(result: &SubjectResult) -> String {
    let program = result.program.as_ref();
    program.map_or_else(String::new, |program| {
        format!(", dialect {}", program.dialect)
    })
}

fn write_finding(
    out: &mut String,
    (result, proof): (&SubjectResult, &Proof),
    report: &Report,
    (canvas, width): (Option<Canvas>, usize),
) -> fmt::Result {
    let mut headline = String::new();
    let mut end = String::new();
    let checked = &*proof.run.history;
    write_headline(&mut headline, result, report, &dialect_of(result))?;
    write_context(&mut end, result, proof, width)?;
    if let Some(files) = result.provided_files() {
        writeln!(end, "{}", row("files", files, width))?;
    }
    write_commands(&mut end, proof, result, width)?;
    if proof.saved.is_err() {
        writeln!(end, "repeat with: {}", Outside(&proof.command))?;
    }
    out.push_str(&headline);
    if let Some((lead, _)) = lead_and_others(checked) {
        let picture = picture(checked, &proof.trace, canvas);
        let all = paragraphs(&lead, picture.is_empty(), width);
        let room = MAX_LINES.saturating_sub(height(&headline, width) + height(&end, width));
        out.push_str(&fitted(&all, Some(room), width));
        out.push_str(&picture);
        write_notes(
            out,
            "then",
            proof.breach.iter().map(ToString::to_string),
            width,
        )?;
    } else {
        write_failure(out, proof, LAST_OPERATIONS, width)?;
    }
    out.push_str(&end);
    Ok(())
}

/// Writes the observed causes of a finding, and what else is needed to understand it.
fn write_context(
    out: &mut String,
    result: &SubjectResult,
    proof: &Proof,
    width: usize,
) -> fmt::Result {
    let causes = timeline::causes(&*proof.run.history, &proof.trace);
    // The failure of a node quotes the end of its log.
    let failure = proof.breach.as_ref().map_or_default(ToString::to_string);
    let is_new = |cause: &&String| !traceback::is_quoted_in(cause, &failure);
    write_notes(
        out,
        "cause",
        causes
            .iter()
            .filter(is_new)
            .cloned()
            .chain(phrases::slow_links(proof)),
        width,
    )?;
    let mut add = |label: &str, text: &str| writeln!(out, "{}", row(label, text, width));
    if let Some(because) = result.claim_because() {
        add("claim", &format!("{}, since {because}", result.shape.claim))?;
    }
    let mut warnings = result.basis.warnings.clone();
    warnings.extend(
        result
            .basis
            .has_random_addresses
            .then(|| RANDOM_ADDRESSES.to_owned()),
    );
    if let Some(program) = &result.program {
        if let Some(text) = first_failure(result)
            && program.levels.first().is_some_and(|lowest| !lowest.failed)
        {
            add("faults", &text)?;
        }
        if let Some(text) = phrases::lacks_peer_traffic(result) {
            add("hint", text)?;
        }
        warnings.extend(notes_on_time(program));
        // How nodes end after a run cannot explain what happened in it.
        let deviations = program.tolerated.iter();
        let deviations =
            deviations.filter(|tolerated| tolerated.deviation != Deviation::StaysAlive);
        warnings.extend(
            deviations.map(|tolerated| format!("tolerated {}", describe_deviation(tolerated))),
        );
        warnings.extend(program.refused.clone());
    }
    write_notes(
        out,
        "note",
        proof
            .notes
            .iter()
            .filter(|note| !causes.contains(note))
            .cloned(),
        width,
    )?;
    write_notes(out, "warning", warnings, width)?;
    write_rows(out, &result.basis.other_dialects, width)?;
    write_repeats(out, proof, result, width)
}
