//! The short report of a check that has passed.

use std::fmt::{self, Write};

use sibcheck_base::outside::Outside;
use sibcheck_results::{
    ProgramFigures, Report, RowState, SubjectResult,
    caveats::{RANDOM_ADDRESSES, weaknesses},
};
use sibcheck_simulator::{plans::Time, simulation::FaultName};

use super::{
    check::{notes_on_time, write_headline},
    covers::{write_logs, write_not_requested, write_rows, write_unsupported},
    figures::{write_efficiency, write_saved_first},
    text::{count, row, thousands},
};
use crate::{levels::Levels, phrases, unchecked_invariants::UncheckedInvariants};

/// Writes a line for each subject, more for a single one, and the command that repeats the check.
pub(super) fn write_success(out: &mut String, report: &Report, width: usize) -> fmt::Result {
    for result in &report.subjects {
        let mut scope = String::new();
        if let Some(program) = &result.program {
            write!(scope, ", dialect {}", program.dialect)?;
        }
        let runs = result.tally.outcomes.values().sum();
        let nodes = result.shape.nodes;
        write!(
            scope,
            ", {} on {}",
            count(runs, "run"),
            count(nodes.into(), "node")
        )?;
        let mut text = String::new();
        write_headline(&mut text, result, report, &scope)?;
        let mut add = |name: &str, value: &str| writeln!(text, "{}", row(name, value, width));
        write_saved_first(result, &mut add)?;
        let levels = Levels::of_runs(&result.tally);
        for (label, levels) in levels.iter().flat_map(Levels::rows) {
            add(label, &levels)?;
        }
        if report.subjects.len() == 1 && levels.is_none() {
            add("faults", &faults(result))?;
        }
        if let (Some(_), passed @ 1..) = (&result.program, result.tally.short_scenarios) {
            add("passed", &count(passed, "short scenario"))?;
        }
        let volume = result.volume_row();
        if volume.state == RowState::Passed
            && (result.program.is_some() || report.subjects.len() == 1)
        {
            add(&volume.name, &volume.detail)?;
        }
        let vocabulary = result.basis.vocabulary.iter();
        for passed in vocabulary.filter(|row| row.state == RowState::Passed) {
            add("passed", &passed.name)?;
        }
        if !result.limits.are_none() || result.shape.conditions.rate.is_some() {
            write_efficiency(result, &mut add)?;
        }
        if let Some(coverage) = phrases::crash_coverage(&result.basis) {
            writeln!(text, "{}", row("crashes", &coverage, width))?;
        }
        let mut warnings: Vec<_> = result.program.iter().flat_map(program_warnings).collect();
        warnings.extend(weaknesses(result));
        if !warnings.is_empty() {
            writeln!(text, "{}", row("warning", &warnings.join("; "), width))?;
        }
        if let Some(broken) = &result.basis.broken_promises {
            writeln!(text, "{}", row("allowed", broken, width))?;
        }
        if let Some(unchecked) = UncheckedInvariants::of_runs(result).short_summary() {
            writeln!(text, "{}", row("not checked", &unchecked, width))?;
        }
        if let Some(files) = result.provided_files() {
            writeln!(text, "{}", row("files", files, width))?;
        }
        let because = result
            .program
            .as_ref()
            .and_then(|program| program.nodes_because.as_ref());
        if let Some(because) = because
            && nodes == 1
        {
            writeln!(text, "{}", row("nodes", because, width))?;
        }
        write_logs(&mut text, result, width)?;
        write_unsupported(&mut text, result, width)?;
        write_rows(&mut text, &result.omissions(), width)?;
        if report.subjects.len() == 1 {
            write_not_requested(&mut text, result, width)?;
        }
        out.push_str(&text);
    }
    if report
        .subjects
        .iter()
        .any(|result| result.basis.has_random_addresses)
    {
        writeln!(out, "{}", row("warning", RANDOM_ADDRESSES, width))?;
    }
    if let Some(line) = phrases::longer_search(report) {
        writeln!(out, "{line}")?;
    }
    writeln!(out, "for details: {} --verbose", Outside(&report.command))
}

/// The kinds of faults that had an effect.
fn faults(result: &SubjectResult) -> String {
    let had_effect = |name: &FaultName| {
        result
            .tally
            .faults
            .get(name)
            .is_some_and(|faults| faults.exercised > 0)
    };
    let names: Vec<&str> = FaultName::ALL
        .into_iter()
        .filter(had_effect)
        .map(FaultName::name)
        .collect();
    if names.is_empty() {
        "none".to_owned()
    } else {
        names.join(", ")
    }
}

/// What limited the check of a program, and what it did wrong without failing.
fn program_warnings(program: &ProgramFigures) -> Vec<String> {
    let mut warnings = notes_on_time(program);
    warnings.extend(program.tolerated.iter().map(|tolerated| {
        format!(
            "tolerated {} {}",
            thousands(tolerated.count),
            tolerated.deviation.name()
        )
    }));
    if program.time == Time::Real && program.real_time_because.is_some() {
        warnings.push("ran in real time, not virtual".to_owned());
    }
    warnings
}
