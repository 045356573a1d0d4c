//! Reports as `JUnit` XML, which CI servers read.
//!
//! A suite is a store, a program, a file, or all saved cases. A test case is an invariant, a claim, a saved
//! case or a demand. What was not exercised never passes: an invariant that had nothing to test is skipped,
//! and if this makes the outcome inconclusive, there is an error.

use crate::{
    levels::Levels,
    phrases,
    summary::{self, Item, ItemOutcome},
    writer::{ReportContent, Writer},
};
use sibcheck_checkers::{
    AnyCheckedHistory, CheckedHistory, History, Invariant, Object, Outcome, Promise, Verdict,
    by_claim::ByClaim, checked_history::ViolationRef, explanation::Moment, verdict::Reason,
};
use sibcheck_simulator::protocol::{Difference, LineComparison};
use std::sync::Arc;

use quick_junit::{
    NonSuccessKind, Property, Report as Document, TestCase, TestCaseStatus, TestSuite,
};
use sibcheck_base::{
    numbers::count,
    outside::{Outside, OutsideLines, path},
};
use sibcheck_results::{
    HistoryVerdicts, LibraryResult, Proof, ReplayResult, Report, SubjectResult, Verification,
    VerifyResult,
    caveats::caveats,
    conform::{self, CaseResult},
    exit::Failure,
};

/// The report: one XML document for all results.
#[derive(Default)]
pub(super) struct JunitReport {
    suites: Vec<TestSuite>,
    strict: bool,
}

impl JunitReport {
    /// A report for the schema of Jenkins's xUnit plugin, which has neither `assertions`, nor `skipped` at the root.
    pub(super) fn strict() -> Self {
        Self {
            strict: true,
            ..Self::default()
        }
    }
}

impl Writer for JunitReport {
    fn add(&mut self, content: ReportContent<'_>) -> String {
        match content {
            ReportContent::Check(report) => {
                let suites = report.subjects.iter().map(|result| check(result, report));
                self.suites.extend(suites);
                self.suites.extend(
                    report
                        .libraries
                        .iter()
                        .map(|result| library(result, report)),
                );
                if !report.kept.is_empty() {
                    self.suites
                        .push(suite_of_items("kept cases", summary::kept(report)));
                }
                if let Some(signal) = report.interrupted {
                    let why = format!("interrupted by {}", signal.name());
                    let mut suite = TestSuite::new("interrupted");
                    suite.add_test_case(inconclusive("all that was asked for", &why));
                    self.suites.push(suite);
                }
            }
            ReportContent::Conform(report) => self.suites.push(conform(report)),
            ReportContent::Replay(replayed) => self.suites.push(replay(replayed)),
            ReportContent::Verify(verified) => self.suites.push(verify(verified)),
            ReportContent::Failure(failure) => {
                let mut suite = TestSuite::new("sibcheck");
                suite.add_test_case(failed("command", failure));
                self.suites.push(suite);
            }
        }
        String::new()
    }

    fn end(&mut self) -> String {
        let mut document = Document::new("sibcheck");
        for mut suite in std::mem::take(&mut self.suites) {
            for case in &mut suite.test_cases {
                // CI servers group test cases by class name.
                case.set_classname(suite.name.clone());
                let checks = case.assertions;
                if self.strict {
                    case.assertions = None;
                }
                suite.properties.extend(
                    checks.map(|count| {
                        property(&format!("checks of {}", case.name.as_str()), &count)
                    }),
                );
            }
            document.add_test_suite(suite);
        }
        // Writing to a string cannot fail.
        let xml = document.to_string().unwrap_or_default();
        if self.strict {
            xml.replacen(&format!(" skipped=\"{}\"", document.skipped), "", 1)
        } else {
            xml
        }
    }
}

/// A test case that did not pass, with a short type, a message, and all details.
fn unsuccessful(name: &str, kind: NonSuccessKind, words: &str, all: &str) -> TestCase {
    let mut status = TestCaseStatus::non_success(kind);
    // A line that ends with a colon says nothing without the next one.
    let mut lines = all.lines().map(str::trim);
    let mut first = lines.next().unwrap_or_default().to_owned();
    if first.ends_with(':') {
        first.extend(lines.next().into_iter().flat_map(|next| [" ", next]));
    }
    status.set_type(Outside(words).to_string());
    status.set_message(Outside(first).to_string());
    status.set_description(OutsideLines(all).to_string());
    TestCase::new(Outside(name).to_string(), status)
}

/// A test case that could not be decided.
fn inconclusive(name: &str, why: &str) -> TestCase {
    unsuccessful(name, NonSuccessKind::Error, "inconclusive", why)
}

fn failed(name: &str, failure: &Failure) -> TestCase {
    let words = format!("exit code {}", failure.exit.code());
    unsuccessful(name, NonSuccessKind::Error, &words, &failure.message)
}

fn passed(name: &str) -> TestCase {
    TestCase::new(Outside(name).to_string(), TestCaseStatus::success())
}

fn skipped(name: &str, why: &str) -> TestCase {
    let mut status = TestCaseStatus::skipped();
    status.set_message(Outside(why).to_string());
    TestCase::new(Outside(name).to_string(), status)
}

fn property(name: &str, value: &impl ToString) -> Property {
    Property::new(name, Outside(value.to_string()).to_string())
}

/// Properties for the isolation levels that hold and fail, if none was claimed.
fn levels(levels: Option<Levels>) -> impl Iterator<Item = Property> {
    let rows = levels.into_iter().flat_map(|levels| levels.rows());
    rows.map(|(label, text)| property(label, &text))
}

/// A violation as text: a sentence, the operations that prove it, and their relations.
fn describe(violation: &ViolationRef<'_>) -> String {
    let explanation = violation.explanation();
    let timeline = violation.timeline();
    let mut lines = vec![explanation.to_string()];
    lines.extend(explanation.details);
    lines.extend(timeline.moments.iter().map(Moment::line));
    lines.extend(Some(timeline.links).filter(|links| !links.is_empty()));
    let cause = explanation.usual_cause;
    lines.extend((!cause.is_empty()).then(|| format!("Usual cause: {cause}")));
    lines.join("\n")
}

/// Test cases for the invariants of a promise.
fn invariants(
    promise: Promise,
    tests: impl Iterator<Item = (Invariant, u64)>,
    found: Option<&[ViolationRef<'_>]>,
) -> Vec<TestCase> {
    let of = |(invariant, times): (Invariant, u64)| {
        let name = invariant.name();
        let violations = found.into_iter().flatten();
        let of_invariant = violations.filter(|violation| violation.invariant == invariant);
        if let Some(first) = of_invariant.clone().next() {
            let name = first.anomaly.name;
            let all = of_invariant.map(describe).collect::<Vec<_>>().join("\n\n");
            return unsuccessful(name, NonSuccessKind::Failure, name, &all);
        }
        if found.is_some_and(|violations| !violations.is_empty()) {
            // The original run may have violated it, too.
            return skipped(
                name,
                "the shrunk run does not violate it; the original run may have",
            );
        }
        if times == 0 {
            return skipped(name, "no operation exercised it");
        }
        let mut case = passed(name);
        case.set_assertions(usize::try_from(times).unwrap_or(usize::MAX));
        case
    };
    let mut promised: Vec<_> = tests
        .filter(|(invariant, _)| promise.includes(*invariant))
        .collect();
    // An anomaly may refine an invariant whose tests are not counted.
    for violation in found.into_iter().flatten() {
        if promised
            .iter()
            .all(|(invariant, _)| *invariant != violation.invariant)
        {
            promised.push((violation.invariant, 0));
        }
    }
    promised.into_iter().map(of).collect()
}

fn check(result: &SubjectResult, report: &Report) -> TestSuite {
    let shape = &result.shape;
    let tally = &result.tally;
    let mut suite = TestSuite::new(phrases::name_of(report, result));
    suite.set_time(result.elapsed);
    let proof = result.proof.as_ref();
    let repeat = proof.map_or(&report.command, |proof| &proof.command);
    suite.add_properties([
        property("claim", &result.claim_name()),
        property("outcome", &report.outcome_of(result).name()),
        property("nodes", &shape.nodes),
        property("runs", &tally.outcomes.values().sum::<u64>()),
        property("operations", &tally.operations),
        property("repeat", &repeat),
    ]);
    if let Some(because) = result.claim_because() {
        suite.add_property(property("claim because", &because));
    }
    suite.add_properties(levels(Levels::of_runs(tally)));
    for caveat in caveats(result) {
        suite.add_property(property("caveat", &caveat));
    }
    if let Some(proof) = proof {
        suite.add_property(match &proof.saved {
            Ok(folder) => property("saved in", &path(folder)),
            Err(why) => property("not saved", &why),
        });
        for note in &proof.notes {
            suite.add_property(property("note", &note));
        }
        if let Some(repeats) = proof.repeats {
            let frequency = format!("{} of {} times", repeats.failed, repeats.runs);
            suite.add_property(property("failed again", &frequency));
        }
    }
    if result.basis.is_conditional() {
        let item = crate::summary::check(result, report);
        suite.add_test_case(inconclusive(
            "undeclared promise",
            &format!("{}\n{}", item.line, item.details),
        ));
        return suite;
    }
    let found = proof.map(|proof| proof.run.history.violations());
    suite.add_test_cases(invariants(
        result.promise(),
        result.tested(),
        found.as_deref(),
    ));
    suite.add_test_cases(shortcomings(result));
    suite
}

/// Test cases for everything other than violations that keeps a check from being valid.
fn shortcomings(result: &SubjectResult) -> Vec<TestCase> {
    let mut cases = Vec::new();
    if let Some(breach) = result
        .proof
        .as_ref()
        .and_then(|proof: &Proof| proof.breach.as_ref())
    {
        let why = breach.to_string();
        cases.push(if breach.is_breakdown() {
            unsuccessful("node", NonSuccessKind::Error, "node failed", &why)
        } else {
            unsuccessful("logs", NonSuccessKind::Failure, breach.label(), &why)
        });
    }
    let program = result.program.as_ref();
    if let Some(refused) = program.and_then(|program| program.refused.as_ref()) {
        cases.push(unsuccessful(
            "machine",
            NonSuccessKind::Error,
            "refused",
            refused,
        ));
    }
    for exceeded in result.exceeded() {
        cases.push(unsuccessful(
            "costs",
            NonSuccessKind::Failure,
            "too much",
            &exceeded,
        ));
    }
    for untested in result.untested() {
        cases.push(inconclusive(&format!("exercised: {untested}"), &untested));
    }
    for (reason, runs) in &result.tally.unknown {
        let why = format!("{}: {reason}", count(*runs, "run"));
        cases.push(inconclusive(&format!("decided: {reason}"), &why));
    }
    if cases.is_empty() && result.outcome() == Outcome::Unknown {
        cases.push(inconclusive("outcome", "nothing was decided"));
    }
    cases
}

fn verify(verified: &VerifyResult) -> TestSuite {
    let mut suite = TestSuite::new(path(&verified.file).to_string());
    match &verified.verification {
        Ok(verification) => add_verification(&mut suite, verification),
        Err(failure) => {
            suite.add_test_case(failed("readable", failure));
        }
    }
    suite
}

fn add_verification(suite: &mut TestSuite, verification: &Verification) {
    suite.add_property(property("outcome", &verification.found.outcome().name()));
    match &verification.found {
        HistoryVerdicts::OneClaim(checked) => {
            suite.add_property(property("claim", &checked.verdict().claim_name));
            suite.add_properties(levels(Levels::of_history(&**checked)));
            suite.add_test_cases(cases_of_history(&**checked));
            if let Some(caveat) = crate::levels::caveat(&**checked) {
                let name = format!("{}{caveat}", checked.verdict().claim_name);
                let proofs = crate::levels::failures(&**checked)
                    .into_iter()
                    .filter_map(|failure| failure.violations().first().map(describe));
                suite.add_test_case(skipped(
                    &name,
                    &proofs.fold(name.clone(), |all, proof| {
                        all + "; " + &proof.replace('\n', " ")
                    }),
                ));
            }
        }
        HistoryVerdicts::Strongest { history, strongest } => {
            suite.add_test_cases(claims(history, strongest.by_claim()));
            let backwards = strongest.replica_monotonic();
            suite.add_test_case(match backwards.outcome {
                Outcome::Valid => passed("nodes never go backwards"),
                other => skipped("nodes never go backwards", other.name()),
            });
        }
        HistoryVerdicts::ByClaim { history, verdicts } => {
            suite.add_test_cases(claims(history, verdicts));
        }
        HistoryVerdicts::CollectionsByClaim { history, verdicts } => {
            suite.add_test_cases(claims(history, verdicts));
        }
    }
    let Some(source) = &verification.source else {
        return;
    };
    suite.add_property(property("format", &source.format));
    for remark in &source.remarks {
        suite.add_property(property(remark.label, &remark.text));
    }
    if let Some(error) = &source.error {
        suite.add_test_case(inconclusive("whole file", &error.to_string()));
    }
}

/// Test cases for the promised invariants, and for what was not decided.
fn cases_of_history(checked: &dyn AnyCheckedHistory) -> Vec<TestCase> {
    let violations = checked.violations();
    if let (Some(proof), [unknown]) = (violations.first(), checked.verdict().unknown)
        && unknown.reason == Reason::UndeclaredLevel
    {
        let why = format!("{}\n{}", describe(proof), checked.why(unknown));
        return vec![inconclusive(proof.anomaly.name, &why)];
    }
    let mut cases = invariants(
        checked.verdict().promise,
        checked.exercised().into_iter(),
        Some(&violations),
    );
    let unknown = checked.verdict().unknown.iter();
    cases.extend(unknown.map(|unknown| inconclusive("decided", &checked.why(unknown))));
    cases
}

/// Test cases for the claims. The store did not promise them, so a violated claim is a failure only if no
/// claim holds, and an undecided one is an error only then. Otherwise they are skipped, with the reason.
fn claims<A: Object>(history: &Arc<History<A>>, verdicts: &ByClaim<A>) -> Vec<TestCase> {
    let outcome = verdicts.outcome();
    let case = |verdict: &Verdict<A>| {
        let name = verdict.claim.to_string();
        let checked = CheckedHistory {
            history: Arc::clone(history),
            verdict: verdict.clone(),
        };
        let all: Vec<String> = checked.violations().iter().map(describe).collect();
        let all = all.join("\n\n");
        let unknown = verdict.unknown.iter();
        let why: Vec<String> = unknown.map(|each| each.sentence(history)).collect();
        let why = why.join("\n");
        match (verdict.outcome, outcome) {
            (Outcome::Valid, _) => passed(&name),
            (Outcome::Violated, Outcome::Violated) => {
                unsuccessful(&name, NonSuccessKind::Failure, "fails", &all)
            }
            (Outcome::Violated, _) => skipped(&name, &format!("fails: {all}")),
            (Outcome::Unknown, Outcome::Unknown) => inconclusive(&name, &why),
            (Outcome::Unknown, _) => skipped(&name, &format!("undecided: {why}")),
        }
    };
    verdicts.verdicts().iter().map(case).collect()
}

fn library(result: &LibraryResult, report: &Report) -> TestSuite {
    let mut suite = suite_of_items(&result.adapter, summary::library(result, report));
    suite.add_property(property("model", &result.contract.model));
    suite.add_properties(
        crate::library::rows(result)
            .iter()
            .map(|(label, text)| property(label, text)),
    );
    suite
}

/// A suite with a test case for each item.
fn suite_of_items(name: &str, items: Vec<Item>) -> TestSuite {
    let mut suite = TestSuite::new(Outside(name).to_string());
    for Item {
        name,
        end,
        line,
        details,
    } in items
    {
        let all = format!("{line}\n{details}");
        suite.add_test_case(match end {
            ItemOutcome::Checked(Outcome::Valid) => passed(&name),
            ItemOutcome::Skipped => skipped(&name, &line),
            ItemOutcome::Checked(Outcome::Violated) => {
                unsuccessful(&name, NonSuccessKind::Failure, "verdict", &all)
            }
            _ => unsuccessful(&name, NonSuccessKind::Error, end.word(), &all),
        });
    }
    suite
}

fn replay(replayed: &ReplayResult) -> TestSuite {
    let mut suite = TestSuite::new("replay");
    suite.add_properties(
        replayed
            .caveats()
            .iter()
            .map(|caveat| property("caveat", caveat)),
    );
    for (case, result) in &replayed.cases {
        let name = path(&case.path).to_string();
        let expected = result.expected.as_ref();
        let expected = expected.map_or_else(String::new, |what| format!("; expected: {what}"));
        let mut all = vec![format!("{}{expected}", result.found)];
        all.extend(replayed.scripts.get(&case.path).map(ToString::to_string));
        if let Some(evidence) = &result.evidence {
            all.extend(evidence.violations().iter().map(describe));
            let unknown = evidence.verdict().unknown.iter();
            all.extend(unknown.map(|each| format!("not tested: {}", evidence.why(each))));
        }
        let all = all.join("\n\n");
        let is_unchecked = result.evidence.is_none() && result.outcome == Outcome::Unknown;
        suite.add_test_case(match (result.as_expected, &result.expected) {
            (true, _) if is_unchecked => skipped(&name, &result.found),
            (true, _) => passed(&name),
            (false, None) if result.outcome == Outcome::Unknown => inconclusive(&name, &all),
            (false, _) => unsuccessful(&name, NonSuccessKind::Failure, "verdict", &all),
        });
    }
    for (file, failure) in &replayed.unreadable {
        suite.add_test_case(failed(&path(file).to_string(), failure));
    }
    suite
}

fn conform(report: &conform::ConformResult) -> TestSuite {
    let dialect = report.dialect.as_deref();
    let name = dialect.map_or_else(|| "conform".to_owned(), |name| format!("conform {name}"));
    let mut suite = TestSuite::new(Outside(name).to_string());
    for case in &report.cases {
        let name = &case.name;
        suite.add_test_case(match &case.result {
            result if result.is_met() => passed(name),
            CaseResult::Run(demand) => {
                let all: Vec<String> = demand
                    .run
                    .history
                    .violations()
                    .iter()
                    .map(describe)
                    .collect();
                let all = [vec![demand.why_unmet()], all].concat().join("\n\n");
                unsuccessful(name, NonSuccessKind::Failure, "demand", &all)
            }
            CaseResult::Lines(difference) => {
                unsuccessful(name, NonSuccessKind::Failure, "lines", &lines(difference))
            }
            CaseResult::Failed(how) => {
                unsuccessful(name, NonSuccessKind::Error, "node failed", how)
            }
        });
    }
    for note in &report.notes {
        suite.add_property(property("not demanded", &note));
    }
    if let Some(nodes) = report.silent_nodes() {
        suite.add_property(property("cause", &phrases::silence(nodes)));
    }
    suite
}

/// The lines that differ from the expected ones: `-` expected, `+` got.
fn lines(difference: &Difference) -> String {
    let mut text = vec![format!(
        "{} not as expected",
        count(difference.wrong() as u64, "line")
    )];
    for (to, lines) in &difference.destinations {
        for line in lines {
            match line {
                LineComparison::Same(_) => {}
                LineComparison::Missing(line) => text.push(format!("to {to}\n- {line}")),
                LineComparison::Unexpected(line) => text.push(format!("to {to}\n+ {line}")),
                LineComparison::Other { expected, got, .. } => {
                    text.push(format!("to {to}\n- {expected}\n+ {got}"));
                }
            }
        }
    }
    text.join("\n")
}
