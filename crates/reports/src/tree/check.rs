//! The suites of `check` and `fuzz`.

use sibcheck_base::{
    numbers::count,
    outside::{Outside, path},
};
use sibcheck_checkers::Outcome;
use sibcheck_engine::KeptState;
use sibcheck_results::{LibraryFinding, LibraryResult, Report, SubjectResult, caveats::caveats};

use super::{
    Case, State, Suite,
    proofs::{claim, headline, invariants, verdict},
};
use crate::{levels::Levels, phrases, unchecked_invariants::UncheckedInvariants};

/// A suite for each store, program and library, and one each for the kept cases and an interrupt.
pub(super) fn suites(report: &Report) -> Vec<Suite> {
    let subjects = report.subjects.iter().map(|result| subject(result, report));
    let libraries = report.libraries.iter();
    let libraries = libraries.map(|result| library(result, report));
    let mut suites: Vec<_> = subjects.chain(libraries).collect();
    if !report.kept.is_empty() {
        suites.push(Suite::of_cases("kept cases", kept_cases(report)));
    }
    if let Some(signal) = report.interrupted {
        let why = format!("interrupted by {}", signal.name());
        let case = Case::inconclusive("all that was asked for", &why);
        suites.push(Suite::of_cases("interrupted", vec![case]));
    }
    suites
}

fn subject(result: &SubjectResult, report: &Report) -> Suite {
    let tally = &result.tally;
    let mut suite = Suite::new(phrases::name_of(report, result));
    suite.time = Some(result.elapsed);
    let proof = result.proof.as_ref();
    let repeat = proof.map_or(&report.command, |proof| &proof.command);
    suite.add_row("claim", result.claim_name());
    suite.add_row("outcome", report.outcome_of(result).name());
    suite.add_row("nodes", result.shape.nodes);
    suite.add_row("runs", tally.outcomes.values().sum::<u64>());
    suite.add_row("operations", tally.operations);
    suite.add_row("repeat", repeat);
    suite.add_rows(result.claim_because().map(|why| ("claim because", why)));
    suite.add_rows(Levels::of_runs(tally).iter().flat_map(Levels::rows));
    suite.add_rows(caveats(result).iter().map(|caveat| ("caveat", caveat)));
    if let Some(proof) = proof {
        match &proof.saved {
            Ok(folder) => suite.add_row("saved in", path(folder)),
            Err(why) => suite.add_row("not saved", why),
        }
        suite.add_rows(proof.notes.iter().map(|note| ("note", note)));
        if let Some(repeats) = proof.repeats {
            let frequency = format!("{} of {} times", repeats.failed, repeats.runs);
            suite.add_row("failed again", frequency);
        }
    }
    let summary = summary(result, report, repeat);
    if result.basis.is_conditional() {
        suite.cases = vec![Case::inconclusive("undeclared promise", &summary.text())];
    } else {
        let found = proof.map(|proof| proof.run.history.violations());
        suite.cases = invariants(result.promise(), result.tested(), found.as_deref());
        suite.cases.extend(shortcomings(result));
    }
    suite.summary.push(summary);
    suite
}

/// A whole result as one case, with the commands that repeat it.
fn summary(result: &SubjectResult, report: &Report, repeat: &str) -> Case {
    let mut case = main_result(result, report);
    if !case.details.is_empty() && !case.details.ends_with('\n') {
        case.details.push('\n');
    }
    if result.basis.is_conditional() {
        case.state = State::Checked(Outcome::Unknown);
        case.line = format!("only under an undeclared promise: {}", case.line);
        case.details += &phrases::conditions_text(&result.basis);
    }
    let proof = result.proof.as_ref();
    if let Some(replay) = proof.and_then(|proof| phrases::replay_command(proof, result)) {
        case.details = format!("{}replay with: {}\n", case.details, Outside(replay));
    }
    case.details = format!("{}repeat with: {}", case.details, Outside(repeat));
    case.warn(&caveats(result));
    case
}

/// The gravest thing that a result has.
fn main_result(result: &SubjectResult, report: &Report) -> Case {
    let name = phrases::name_of(report, result);
    let violated = State::Checked(Outcome::Violated);
    let proof = result.proof.as_ref();
    if let Some(proof) = proof.filter(|proof| proof.run.violates(None)) {
        let checked = &*proof.run.history;
        let line = headline(checked).unwrap_or_default();
        return Case::new(name, violated, &line, &verdict(checked));
    }
    if let Some(breach) = proof.and_then(|proof| proof.breach.as_ref()) {
        let state = breach.log_violation().map_or(State::Failed, |_| violated);
        return Case::quoting(name, state, &breach.to_string());
    }
    let program = result.program.as_ref();
    if let Some(why) = program.and_then(|program| program.refused.as_ref()) {
        return Case::quoting(name, State::Failed, why);
    }
    let reasons = [result.exceeded(), result.untested()].concat().join("\n");
    if !result.exceeded().is_empty() {
        return Case::new(name, violated, "a performance limit was exceeded", &reasons);
    }
    let unchecked = UncheckedInvariants::of_runs(result).summary();
    let line = format!(
        "{}: {} with {}{}",
        claim(result.claim_name(), Levels::of_runs(&result.tally)),
        count(result.tally.outcomes.values().sum(), "run"),
        count(result.tally.operations, "operation"),
        unchecked.map_or_default(|names| format!("; not checked: {names}"))
    );
    Case::new(
        name,
        State::Checked(report.outcome_of(result)),
        &line,
        &reasons,
    )
}

/// Cases for everything other than violations that keeps a check from being valid.
fn shortcomings(result: &SubjectResult) -> Vec<Case> {
    let mut cases = Vec::new();
    let proof = result.proof.as_ref();
    if let Some(breach) = proof.and_then(|proof| proof.breach.as_ref()) {
        let why = breach.to_string();
        cases.push(if breach.is_breakdown() {
            Case::failed("node", "node failed", &why)
        } else {
            Case::violated("logs", breach.label(), &why)
        });
    }
    let program = result.program.as_ref();
    if let Some(refused) = program.and_then(|program| program.refused.as_ref()) {
        cases.push(Case::failed("machine", "refused", refused));
    }
    for exceeded in result.exceeded() {
        cases.push(Case::violated("costs", "too much", &exceeded));
    }
    for untested in result.untested() {
        cases.push(Case::inconclusive(
            format!("exercised: {untested}"),
            &untested,
        ));
    }
    for (reason, runs) in &result.tally.unknown {
        let why = format!("{}: {reason}", count(*runs, "run"));
        cases.push(Case::inconclusive(format!("decided: {reason}"), &why));
    }
    if cases.is_empty() && result.outcome() == Outcome::Unknown {
        cases.push(Case::inconclusive("outcome", "nothing was decided"));
    }
    cases
}

/// The kept cases; those that have passed are one.
pub(crate) fn kept_cases(report: &Report) -> Vec<Case> {
    let case = |(state, name, line): (_, String, String)| {
        let state = match state {
            KeptState::Passed => State::Checked(Outcome::Valid),
            KeptState::Known | KeptState::Inconclusive => State::Skipped,
            KeptState::Stale | KeptState::Untested => State::Checked(Outcome::Unknown),
            KeptState::Violated | KeptState::Fixed => State::Checked(Outcome::Violated),
            KeptState::Failed => State::Failed,
        };
        Case::of_text(name, state, &line)
    };
    phrases::kept_rows(report).into_iter().map(case).collect()
}

/// A case for each finding, or one if there is none.
fn library(result: &LibraryResult, report: &Report) -> Suite {
    let name = &result.adapter;
    let repeat = format!("repeat with: {}", Outside(&report.command));
    let case = |found: &LibraryFinding| {
        let state = if found.finding.is_violation() {
            State::Checked(Outcome::Violated)
        } else {
            State::Failed
        };
        let name = format!("{name} ({})", found.finding.cause());
        let details = crate::library::details(found, true) + &repeat;
        Case::new(name, state, &found.finding.headline(), &details)
    };
    let mut suite = Suite::of_cases(name, result.findings.iter().map(case).collect());
    let rows = crate::library::rows(result);
    if result.findings.is_empty() {
        let state = result.outcome(report).map_or(State::Failed, State::Checked);
        let texts = rows.iter().map(|(label, text)| format!("{label}: {text}"));
        let line = texts.collect::<Vec<_>>().join("; ");
        suite.cases.push(Case::new(name, state, &line, &repeat));
    }
    suite.add_row("model", result.contract.model);
    suite.add_rows(rows);
    suite
}
