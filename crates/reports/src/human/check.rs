//! The report of `sibcheck check`, with every count and sentence, or with the main ones if it has no verdict.
//!
//! The configuration comes first and the findings last, since the end of the output is what users see when a
//! command has ended. Stores without a violation come before those with one.

use std::{
    fmt::{self, Write},
    time::Duration,
};

use crate::{
    levels::Levels,
    phrases,
    unchecked_invariants::{UncheckedInvariants, sibling_remedy},
    writer::Canvas,
};
use sibcheck_base::{
    outside::{Outside, OutsideLines},
    sorting::Order,
};
use sibcheck_campaign::FaultLevel;
use sibcheck_checkers::Outcome;
use sibcheck_engine::Work;
use sibcheck_results::{
    ProgramFigures, Proof, Report, SubjectResult, ToleratedDeviation, caveats::warnings,
};
use sibcheck_simulator::{
    facts::Fact,
    plans::{Shape, Time},
};

use super::{
    covers::{rows_to_show, write_rows},
    diagram::picture,
    figures,
    proof::write_proof,
    text::{BOLD, color, count, row, thousands, verdict_word, wrapped},
};

pub(super) fn write_check(
    out: &mut String,
    report: &Report,
    verbose: bool,
    (canvas, width): (Option<Canvas>, usize),
) -> fmt::Result {
    writeln!(out, "seed {}", report.seed)?;
    let programs = report.subjects.iter().flat_map(|result| &result.program);
    let mut dialects: Vec<&str> = programs.map(|program| program.dialect.name()).collect();
    dialects.dedup();
    if dialects.len() > 1 {
        let text = format!("dialects checked: {}", dialects.join(", "));
        writeln!(out, "{}", wrapped(&text, "", "  ", width))?;
    }
    if verbose {
        write_work(out, &report.work)?;
    }
    let mut results: Vec<&SubjectResult> = report.subjects.iter().collect();
    results.order_by_key(|result| result.proof.is_some() || result.failed());
    // A saved proof has a command of its own that runs it again.
    let mut proved = results.iter().filter_map(|result| result.proof.as_ref());
    let last = match proved.next_back() {
        Some(proof) if proof.saved.is_ok() => None,
        Some(proof) => Some(&proof.command),
        None => Some(&report.command),
    };
    let last = last.map(|command| format!("repeat with: {}", Outside(command)));
    for result in &results {
        writeln!(out)?;
        write_result(out, result, report, verbose, (canvas, width))?;
    }
    write_interruption(out, report)?;
    if let Some(line) = phrases::longer_search(report) {
        writeln!(out, "{line}")?;
    }
    last.map_or(Ok(()), |last| writeln!(out, "{last}"))
}

/// Writes that a signal has ended the check, unless a headline says so.
pub(super) fn write_interruption(out: &mut String, report: &Report) -> fmt::Result {
    let has_it_in_headline = |result: &SubjectResult| result.interrupted_after(report).is_some();
    match report.interrupted {
        Some(signal) if !report.subjects.iter().any(has_it_in_headline) => writeln!(
            out,
            "\ninterrupted by {}: the check is incomplete",
            signal.name()
        ),
        _ => Ok(()),
    }
}

/// The runs and the time of each part of a search, and of all.
fn write_work(out: &mut String, all: &[Work]) -> fmt::Result {
    if all.is_empty() {
        return Ok(());
    }
    let runs = count(all.iter().map(|work| work.runs).sum(), "run");
    let seconds: f64 = all.iter().map(|work| work.elapsed_s).sum();
    writeln!(out, "work: {runs} in {seconds:.1} s")?;
    for work in all {
        writeln!(
            out,
            "  {:<16}{:>8} in {:.1} s",
            work.name,
            thousands(work.runs),
            work.elapsed_s
        )?;
    }
    Ok(())
}

/// The line with the subject and its verdict, which `scope` follows.
pub(super) fn write_headline(
    out: &mut String,
    result: &SubjectResult,
    report: &Report,
    scope: &str,
) -> fmt::Result {
    let outcome = report.outcome_of(result);
    write!(
        out,
        "{BOLD}{}{BOLD:#}: {} ({}",
        result.subject(),
        if result.failed() {
            format!("{red}FAILED{red:#}", red = color(Outcome::Violated))
        } else if outcome == Outcome::Valid && !result.exceeded().is_empty() {
            let unavailable = result.limits.unavailable(&result.tally).is_some();
            let word = if unavailable {
                "UNAVAILABLE"
            } else {
                "TOO COSTLY"
            };
            format!("{red}{word}{red:#}", red = color(Outcome::Violated))
        } else {
            verdict_word(outcome)
        },
        match result
            .proof
            .as_ref()
            .filter(|proof| !proof.run.violates(None))
            .and_then(Proof::log_violation)
        {
            Some(violation) => violation.pattern.rule().name().to_owned(),
            None => format!("claim {}", result.claim_name()),
        }
    )?;
    if result.basis.is_conditional() {
        write!(out, ", fails only under an undeclared promise")?;
    }
    let inconclusive = result.tally.runs(Outcome::Unknown);
    if inconclusive > 0 {
        let runs = count(result.tally.outcomes.values().sum(), "run");
        write!(out, ", {} of {runs} inconclusive", thousands(inconclusive))?;
    }
    if let Some(after) = result.interrupted_after(report) {
        let runs = count(result.runs, "run");
        write!(out, ", interrupted after {} of {runs}", thousands(after))?;
    }
    let unchecked = UncheckedInvariants::of_runs(result).headline(sibling_remedy(result));
    writeln!(out, "){scope}{unchecked}")
}

/// Writes a result with its figures.
pub(super) fn write_result(
    out: &mut String,
    result: &SubjectResult,
    report: &Report,
    verbose: bool,
    (canvas, width): (Option<Canvas>, usize),
) -> fmt::Result {
    let shape = &result.shape;
    write_headline(out, result, report, "")?;
    if let Some(unchecked) = UncheckedInvariants::of_runs(result).summary() {
        writeln!(out, "{}", row("not checked", &unchecked, width))?;
    }
    if let Some(because) = result.claim_because() {
        let because = format!("{}, since {because}", shape.claim);
        writeln!(out, "{}", row("claim", &because, width))?;
    }
    if result.proof.is_none() {
        for (label, text) in Levels::of_runs(&result.tally).iter().flat_map(Levels::rows) {
            writeln!(out, "{}", row(label, &text, width))?;
        }
        for untested in result.untested() {
            writeln!(out, "{}", row("not tested", &untested, width))?;
        }
        if let Some(advice) = result.advice() {
            writeln!(out, "{}", row("hint", &advice, width))?;
        }
    }
    if let Some(program) = &result.program {
        write_program(out, program, (result, verbose), width)?;
    }
    if !result.tally.outcomes.is_empty() || result.tally.traffic.sent > 0 {
        if verbose {
            figures::write_all(out, result, report.threads, width)?;
        } else {
            figures::write_brief(out, result, width)?;
        }
    }
    write_rows(out, &rows_to_show(result, verbose), width)?;
    let caveats = warnings(result);
    if !caveats.is_empty() {
        writeln!(out, "{}", row("warning", &caveats.join("; "), width))?;
    }
    let program = result.program.as_ref();
    if let Some(refused) = program.and_then(|program| program.refused.as_ref()) {
        writeln!(out, "  {}", refused.replace('\n', "\n  "))?;
    }
    match &result.proof {
        Some(proof) => {
            writeln!(out)?;
            out.push_str(&picture(&*proof.run.history, &proof.trace, canvas));
            write_proof(out, proof, result, width)
        }
        None => Ok(()),
    }
}

/// The results of an external program, level by level.
fn write_program(
    out: &mut String,
    program: &ProgramFigures,
    (result, verbose): (&SubjectResult, bool),
    width: usize,
) -> fmt::Result {
    writeln!(
        out,
        "  program     {} (dialect {})",
        Outside(&program.command_line),
        program.dialect
    )?;
    if let Some(because) = &program.nodes_because {
        writeln!(out, "{}", row("nodes", because, width))?;
    }
    if result.shape.conditions.mixes_contexts {
        let contexts = "some writes carry the context of another key (--mix-contexts)";
        writeln!(out, "{}", row("contexts", contexts, width))?;
    }
    if let Some(files) = &program.provided_files {
        writeln!(out, "{}", row("files", files, width))?;
    }
    write_time(out, program, &result.shape, width)?;
    for level in &program.levels {
        writeln!(out, "    {:<21} {}", level.name, level_result(level))?;
    }

    let coverage = result.coverage();
    if result.proof.is_none()
        && coverage.needs_no_messages()
        && program
            .levels
            .iter()
            .any(|level| coverage.has_nothing_to_affect(level))
    {
        let text =
            "network faults had no effect: the nodes send each other no messages, and need none";
        writeln!(out, "{}", wrapped(text, "    ", "      ", width))?;
    }
    for text in first_failure(result)
        .as_deref()
        .into_iter()
        .chain(phrases::lacks_peer_traffic(result))
    {
        writeln!(out, "{}", wrapped(text, "    ", "      ", width))?;
    }
    if let Some(text) = phrases::crash_coverage(&result.basis) {
        writeln!(out, "{}", row("crashes", &text, width))?;
    }
    if let Some(text) = &result.basis.broken_promises {
        writeln!(out, "{}", row("allowed", text, width))?;
    }
    for fact in [Fact::Throttled, Fact::Slow, Fact::Oversized] {
        if let runs @ 1.. = result.tally.situations.facts.count(fact) {
            writeln!(
                out,
                "{}",
                row("shortened", &format!("{}: {runs}", fact.name()), width)
            )?;
        }
    }
    for text in program.tolerated.iter().map(describe_deviation) {
        writeln!(out, "{}", row("tolerated", &text, width))?;
    }
    if !verbose {
        return Ok(());
    }
    if !program.not_exercised.is_empty() {
        writeln!(out, "  not exercised by this dialect")?;
    }
    for left_out in &program.not_exercised {
        writeln!(out, "{}", wrapped(left_out, "    ", "      ", width))?;
    }
    Ok(())
}

/// What a program did wrong without failing: how often, where first, and the remedy.
pub(super) fn describe_deviation(tolerated: &ToleratedDeviation) -> String {
    let count = thousands(tolerated.count);
    let name = tolerated.deviation.name();
    format!(
        "{count} {name} ({}): {}",
        tolerated.first,
        tolerated.deviation.remedy()
    )
}

/// The kind of time in which a program ran, and what did not follow it.
fn write_time(
    out: &mut String,
    program: &ProgramFigures,
    shape: &Shape,
    width: usize,
) -> fmt::Result {
    match (&program.real_time_because, program.time) {
        (Some(why), _) => {
            writeln!(
                out,
                "  time        real instead of virtual: {}",
                OutsideLines(why).to_string().replace('\n', "\n  ")
            )?;
        }
        (None, Time::Real) => writeln!(out, "  time        real")?,
        (None, Time::Virtual) => writeln!(out, "{}", row("time", &virtual_time(shape), width))?,
        (None, Time::Lockstep) => {}
    }
    for text in notes_on_time(program) {
        writeln!(
            out,
            "{}",
            wrapped(&text, "              ", "              ", width)
        )?;
    }
    Ok(())
}

/// Virtual time in words, with what was measured of the program's timers.
fn virtual_time(shape: &Shape) -> String {
    let period = shape.period.map(|period| {
        let period = Duration::from_nanos(period.0);
        format!("; timers fire about every {period:?}")
    });
    let recovery = shape.recovery.map(|recovery| {
        let recovery = Duration::from_nanos(recovery.0);
        format!("; failover takes about {recovery:?}")
    });
    let agrees = if shape.agrees_first {
        "; nodes wait for peers before they respond"
    } else {
        ""
    };
    format!(
        "virtual{}{}{agrees}",
        period.unwrap_or_default(),
        recovery.unwrap_or_default()
    )
}

/// Notes on what does not follow the kind of time in the report.
pub(super) fn notes_on_time(program: &ProgramFigures) -> Vec<String> {
    let mut notes = Vec::new();
    if let Some(why) = &program.clock_refused {
        notes.push(format!(
            "chose --time {}, because the clock cannot be virtualized: {}",
            program.time.name(),
            Outside(why)
        ));
    }
    if !program.leaks.calls.is_empty() {
        let calls: Vec<&str> = program.leaks.calls.iter().copied().collect();
        notes.push(format!(
            "not virtualized: {}; runs may not repeat. If the program relies on this for its timing, use --time real",
            calls.join(", ")
        ));
    }
    notes.extend(program.leaks.storage.iter().map(|why| {
        format!(
            "power loss dropped no data on some node, because its unsynced writes are not known: {}",
            Outside(why)
        )
    }));
    if program.leaks.crept > 0 {
        let crept = Duration::from_nanos(program.leaks.crept);
        notes.push(format!(
            "long computations advanced its clock by up to {crept:.1?}; runs may not repeat"
        ));
    }
    notes
}

/// The fault level at which a program first failed, unless an internal fault is the cause.
pub(super) fn first_failure(result: &SubjectResult) -> Option<String> {
    let program = result.program.as_ref()?;
    let mut faults = result
        .proof
        .iter()
        .flat_map(|proof| &proof.shrunk.plan.faults);
    if faults.any(|fault| fault.what.name().is_internal()) {
        return None;
    }
    // A crash loses the node's state, even if it affects no message.
    let is_faultless = |proof: &Proof| proof.is_faultless() && proof.shrunk.plan.faults.is_empty();
    first_failed_level(
        &program.levels,
        result.proof.as_ref().is_some_and(is_faultless),
    )
}

/// The level on which a program first failed, unless there is one level with all faults. `faultless` is true if the shrunk plan
/// fails without any fault.
fn first_failed_level(levels: &[FaultLevel], faultless: bool) -> Option<String> {
    if matches!(levels, [only] if !only.faults.is_empty()) {
        return None;
    }
    let first = levels.iter().position(|level| level.failed)?;
    let name = levels[first].name;
    let passed = levels[..first].iter().filter(|level| level.held > 0);
    let below: Vec<_> = passed.map(|level| format!("\"{}\"", level.name)).collect();
    let faultless = faultless && !levels[first].bursts;
    Some(match (below.join(", "), faultless) {
        _ if first == 0 => format!("first failed at the lowest fault level, {name}"),
        (_, true) => format!("found with {name}, but it needs no fault"),
        (below, false) if below.is_empty() => format!("first failed with {name}"),
        (below, false) => format!("first failed with {name}; passed the levels {below}"),
    })
}

/// The result of a level. Runs that held, inconclusive ones, and those in which the level's faults affected
/// nothing are counted separately.
fn level_result(level: &FaultLevel) -> String {
    if level.failed {
        return format!("failed in run {}", level.done() + 1);
    }
    let mut results = Vec::new();
    if level.held > 0 {
        results.push(format!("passed {}", count(level.held, "run")));
    }
    if level.inconclusive > 0 {
        results.push(format!("inconclusive in {}", thousands(level.inconclusive)));
    }
    if level.not_exercised > 0 {
        results.push(format!(
            "not exercised in {}",
            thousands(level.not_exercised)
        ));
    }
    if results.is_empty() {
        return "not tested".to_owned();
    }
    results.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_is_named_only_if_it_takes_one() {
        let level = |name, failed: bool| FaultLevel {
            failed,
            held: (!failed).into(),
            ..FaultLevel::new(name, Vec::new(), Vec::new())
        };
        let levels = [level("no faults", false), level("partitions", true)];
        let sentence = |levels: &[FaultLevel], faultless| {
            first_failed_level(levels, faultless).unwrap_or_default()
        };
        assert!(sentence(&levels, false).starts_with("first failed with partitions; passed the"));
        assert!(
            sentence(&levels, true).starts_with("found with partitions, but it needs no fault")
        );
        assert!(sentence(&levels[1..], true).starts_with("first failed at the lowest"));
        assert_eq!(first_failed_level(&levels[..1], false), None);
        let untested = FaultLevel::new("no faults", Vec::new(), Vec::new());
        assert_eq!(
            sentence(&[untested, levels[1].clone()], false),
            "first failed with partitions"
        );
        let mut only = level("all at once", true);
        only.faults
            .push(sibcheck_simulator::simulation::FaultName::Loss);
        assert_eq!(first_failed_level(&[only], false), None);
    }
}
