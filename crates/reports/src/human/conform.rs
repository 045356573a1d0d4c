//! The report of `sibcheck conform`, with the messages or a diff for what fails.

use std::fmt::{self, Write};

use anstyle::{AnsiColor, Style};
use serde_json::Value as Json;
use sibcheck_base::outside::{Outside, OutsideLines};
use sibcheck_checkers::Outcome;
use sibcheck_results::conform::{CaseResult, ConformCase, ConformResult, DemandRun};
use sibcheck_simulator::protocol::{Difference, LineComparison};

use crate::phrases;

use super::{
    history::{Others, write_violations},
    text::{color, count, indented, wrapped as filled},
};

pub(super) fn write_conform(out: &mut String, report: &ConformResult, width: usize) -> fmt::Result {
    if let Some(dialect) = &report.dialect {
        writeln!(out, "dialect {}", Outside(dialect))?;
    }
    let mut first = true;
    for ConformCase { name, result } in &report.cases {
        let (outcome, mark) = if result.is_met() {
            (Outcome::Valid, "ok")
        } else {
            (Outcome::Violated, "FAIL")
        };
        let what = match result {
            CaseResult::Run(demand) if demand.is_met() => match demand.refused {
                (0, _) => String::new(),
                (refused, writes) => format!(" ({refused} of {writes} writes refused)"),
            },
            CaseResult::Run(demand) => format!(": {}", demand.why_unmet()),
            CaseResult::Lines(difference) if difference.is_none() => {
                format!(": {}", count(difference.same() as u64, "line"))
            }
            CaseResult::Lines(difference) => {
                let wrong = count(difference.wrong() as u64, "line");
                let same = difference.same();
                format!(": {wrong} not as expected, {same} as expected")
            }
            CaseResult::Failed(how) => {
                let how = OutsideLines(how).to_string();
                format!(": the node failed\n{}", indented(&how, "  "))
            }
        };
        let style = color(outcome);
        let name = Outside(name);
        writeln!(out, "{style}{mark:4}{style:#}  {name}{what}")?;
        match result {
            // Only the first failure is shown in full, since later ones usually have the same
            // cause.
            CaseResult::Run(demand) if !demand.is_met() && std::mem::take(&mut first) => {
                if let Some(nodes) = report.silent_nodes() {
                    writeln!(
                        out,
                        "{}",
                        filled(&phrases::silence(nodes), "  ", "    ", width)
                    )?;
                }
                write_demand_run(out, demand, width)?;
            }
            CaseResult::Lines(difference) if !difference.is_none() => {
                write_difference(out, difference, width)?;
            }
            _ => {}
        }
    }
    if !report.notes.is_empty() {
        let what = "not required, but different from the published samples (--strict requires it):";
        writeln!(out, "{}", filled(what, "note  ", "      ", width))?;
        for note in &report.notes {
            let note = Outside(note).to_string();
            writeln!(out, "{}", filled(&note, "      ", "        ", width))?;
        }
    }
    let met = report
        .cases
        .iter()
        .filter(|case| case.result.is_met())
        .count();
    let run = count(report.cases.len() as u64, "case");
    writeln!(out, "{run} run, {met} passed")
}

/// The violations in the run of a demand, and its messages.
fn write_demand_run(out: &mut String, demand: &DemandRun, width: usize) -> fmt::Result {
    write_violations(out, &*demand.run.history, "", Others::Names, width)?;
    writeln!(out, "  messages")?;
    for (from, to, body) in &demand.client_messages {
        let line = Outside(format!("{from} → {to}  {body}")).to_string();
        for (first, part) in wrapped(&line, width.saturating_sub(8)) {
            let indent = if first { "    " } else { "        " };
            writeln!(out, "{indent}{part}")?;
        }
    }
    Ok(())
}

const EXPECTED: Style = Style::new().fg_color(Some(anstyle::Color::Ansi(AnsiColor::Red)));
const GOT: Style = Style::new().fg_color(Some(anstyle::Color::Ansi(AnsiColor::Green)));

fn write_difference(out: &mut String, difference: &Difference, width: usize) -> fmt::Result {
    writeln!(out, "  - expected, + got")?;
    for (destination, lines) in &difference.destinations {
        if lines
            .iter()
            .all(|line| matches!(line, LineComparison::Same(_)))
        {
            continue;
        }
        writeln!(out, "  to {}", Outside(destination))?;
        let mut show = |style: Style, mark: char, line: &Json| {
            let line = Outside(line).to_string();
            for (first, part) in wrapped(&line, width.saturating_sub(6)) {
                let mark = if first { mark } else { ' ' };
                writeln!(out, "    {style}{mark} {part}{style:#}")?;
            }
            Ok(())
        };
        for line in lines {
            match line {
                LineComparison::Same(line) => show(Style::new(), ' ', line)?,
                LineComparison::Missing(line) => show(EXPECTED, '-', line)?,
                LineComparison::Unexpected(line) => show(GOT, '+', line)?,
                LineComparison::Other { expected, got, .. } => {
                    show(EXPECTED, '-', expected)?;
                    show(GOT, '+', got)?;
                }
            }
        }
        for line in lines {
            let LineComparison::Other { fields, .. } = line else {
                continue;
            };
            for field in fields {
                let describe = |json: &Option<Json>| {
                    json.as_ref()
                        .map_or_else(|| "nothing".to_owned(), |json| Outside(json).to_string())
                };
                let expected = describe(&field.expected);
                let got = describe(&field.got);
                let text = format!(
                    "at {}: expected {expected}, got {got}",
                    Outside(&field.pointer)
                );
                for (first, part) in wrapped(&text, width.saturating_sub(8)) {
                    let indent = if first { "      " } else { "        " };
                    writeln!(out, "{indent}{part}")?;
                }
            }
        }
    }
    Ok(())
}

/// Wraps a long line and marks the first part with true. JSON has few spaces, so words are broken.
fn wrapped(text: &str, width: usize) -> Vec<(bool, String)> {
    textwrap::wrap(text, textwrap::Options::new(width.max(10)))
        .into_iter()
        .enumerate()
        .map(|(number, part)| (number == 0, part.into_owned()))
        .collect()
}
