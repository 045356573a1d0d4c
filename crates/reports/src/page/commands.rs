//! The results of commands as sections of a page.

use maud::html;
use sibcheck_base::{
    outside::{self, Outside, OutsideLines},
    sorting::Order,
};
use sibcheck_checkers::Outcome;
use sibcheck_importers::import::Remark;
use sibcheck_results::{
    HistoryVerdicts, LibraryResult, Report, VerifyResult,
    conform::{self, CaseResult},
};

use super::{Section, check, document, library, proof, text, title};
use crate::{
    tree::{State, kept_cases},
    writer::{ReportContent, Writer},
};

/// The report as a page.
#[derive(Default)]
pub struct HtmlReport {
    sections: Vec<Section>,
}

impl Writer for HtmlReport {
    fn add(&mut self, content: ReportContent<'_>) -> String {
        match content {
            ReportContent::Check(report) => self.sections.extend(check_sections(report)),
            ReportContent::Conform(report) => self.sections.push(conformance_section(report)),
            ReportContent::Replay(replayed) => {
                for (case, result) in &replayed.cases {
                    if let Some(finding) = replayed.scripts.get(&case.path) {
                        self.sections.push(library::section(
                            &case.path.to_string_lossy(),
                            finding,
                            self.sections.len(),
                        ));
                        continue;
                    }
                    let content = html! {
                        @for caveat in replayed.caveats() { p { "Warning: " (caveat) } }
                        @if let Some(evidence) = &result.evidence {
                            (proof::checked_history(&**evidence, &result.trace, self.sections.len()))
                        }
                        p.file { (case.kind) ": " (Outside(&result.found)) }
                    };
                    let path = || outside::path(&case.path).to_string();
                    let sentence = result
                        .evidence
                        .as_ref()
                        .and_then(|evidence| title(&**evidence));
                    self.sections.push(Section {
                        subject: path(),
                        title: sentence.unwrap_or_else(path),
                        // A proof that was expected is still one of a violation.
                        outcome: Some(match result.evidence {
                            Some(_) if result.as_expected => result.outcome,
                            _ => result.standing(),
                        }),
                        content,
                    });
                }
                let unreadable = replayed.unreadable.iter();
                self.sections
                    .extend(unreadable.map(|(path, failure)| Section {
                        subject: String::new(),
                        title: outside::path(path).to_string(),
                        outcome: None,
                        content: text(&failure.message),
                    }));
            }
            ReportContent::Verify(verified) => {
                self.sections
                    .push(verify_section(verified, self.sections.len()));
            }
            ReportContent::Failure(failure) => self.sections.push(Section {
                subject: String::new(),
                title: "sibcheck could not finish".to_owned(),
                outcome: None,
                content: text(&failure.message),
            }),
        }
        String::new()
    }

    fn end(&mut self) -> String {
        document(&std::mem::take(&mut self.sections))
    }
}

/// The pages of a check, one for each saved finding: its proof, and the check as a whole.
pub fn finding_pages(report: &Report) -> Vec<(std::path::PathBuf, String)> {
    let mut pages = Vec::new();
    for result in &report.subjects {
        let saved = result
            .proof
            .as_ref()
            .and_then(|proof| proof.saved.as_ref().ok());
        if let Some(folder) = saved {
            pages.push((
                folder.clone(),
                document(&[check::subject_section(result, report.outcome_of(result), 0)]),
            ));
        }
    }
    pages
}

fn check_sections(report: &Report) -> Vec<Section> {
    let mut results: Vec<_> = report.subjects.iter().collect();
    // What was found comes first: a page is read from the top.
    results.order_by_key(|result| result.proof.is_none() && !result.failed());
    let sections = results.into_iter().enumerate();
    let mut sections: Vec<Section> = sections
        .map(|(at, result)| check::subject_section(result, report.outcome_of(result), at))
        .collect();
    for library in &report.libraries {
        add_library(&mut sections, library, report);
    }
    // A page must not begin with a pass if a kept case fails the command.
    let is_pass = |section: &Section| section.outcome == Some(Outcome::Valid);
    if sections.iter().all(is_pass) {
        let failing = kept_cases(report)
            .into_iter()
            .filter_map(|case| match case.state {
                State::Checked(outcome) if outcome != Outcome::Valid => Some(Section {
                    subject: case.name,
                    title: case.line,
                    outcome: Some(outcome),
                    content: html! {},
                }),
                _ => None,
            });
        sections.splice(..0, failing);
    }
    if let Some(last) = sections.last_mut() {
        let content = html! {
            (last.content)
            @for case in kept_cases(report) { p { (case.name) ": " (case.line) } }
            p.command { "Repeat it with " code { (Outside(&report.command)) } }
            @if let Some(signal) = report.interrupted {
                p { "Interrupted by " (signal.name()) ": the check is incomplete." }
            }
        };
        last.content = content;
    }
    sections
}

fn add_library(sections: &mut Vec<Section>, result: &LibraryResult, report: &Report) {
    for found in &result.findings {
        sections.push(library::section(
            &result.adapter,
            &found.finding,
            sections.len(),
        ));
    }
    sections.push(Section {
        subject: Outside(&result.adapter).to_string(),
        title: format!("A library of the model {}", result.contract.model),
        outcome: result.outcome(report),
        content: html! {
            ul { @for (label, text) in crate::library::rows(result) { li { (label) ": " (text) } } }
        },
    });
}

fn verify_section(verified: &VerifyResult, at: usize) -> Section {
    let file = outside::path(&verified.file).to_string();
    let verification = match &verified.verification {
        Ok(verification) => verification,
        Err(failure) => {
            return Section {
                subject: String::new(),
                title: file,
                outcome: None,
                content: text(&failure.message),
            };
        }
    };
    let error = verification
        .source
        .as_ref()
        .and_then(|source| source.error.as_ref());
    let (faults, remarks): (Vec<_>, Vec<_>) = verification
        .source
        .iter()
        .flat_map(|source| &source.remarks)
        .partition(|remark| remark.kind == Remark::NEMESIS);
    let source = html! {
        @if let Some(source) = &verification.source {
            p { "Read as " (source.format) "." }
            ul { @for note in &remarks {
                li { (note.label) ": " (note.text) }
            } }
        }
    };
    let (title, content) = match &verification.found {
        HistoryVerdicts::OneClaim(checked) => {
            let caveat = crate::levels::caveat(&**checked)
                .map(|caveat| format!("Claim {}{caveat}", checked.verdict().claim_name));
            (
                title(&**checked).or(caveat),
                proof::checked_history(&**checked, &[], at),
            )
        }
        HistoryVerdicts::Strongest { history, strongest } => {
            (None, proof::by_claim(history, strongest.by_claim(), at))
        }
        HistoryVerdicts::ByClaim { history, verdicts } => {
            (None, proof::by_claim(history, verdicts, at))
        }
        HistoryVerdicts::CollectionsByClaim { history, verdicts } => {
            (None, proof::by_claim(history, verdicts, at))
        }
    };
    let outcome = verification.found.outcome();
    if let Some(error) = error
        && outcome != Outcome::Violated
    {
        return Section {
            subject: file,
            title: "Only a part of the file can be read".to_owned(),
            outcome: None,
            content: html! { (text(&error.to_string())) (source) },
        };
    }
    Section {
        subject: file,
        title: title.unwrap_or_else(|| match outcome {
            Outcome::Valid => "No violation was found".to_owned(),
            Outcome::Violated => "Some claims fail".to_owned(),
            Outcome::Unknown => "Inconclusive: not enough was tested".to_owned(),
        }),
        outcome: Some(outcome),
        content: html! {
            @if !faults.is_empty() {
                p { "The nemesis, near the steps of this proof:" }
                ul { @for fault in &faults { li { (fault.text) } } }
            }
            (content) (source)
        },
    }
}

fn conformance_section(report: &conform::ConformResult) -> Section {
    let met = |result: &CaseResult| if result.is_met() { "met" } else { "NOT MET" };
    Section {
        subject: String::new(),
        title: "Conformance".to_owned(),
        outcome: report.exit().outcome(),
        content: html! {
            table { tbody { @for case in &report.cases {
                tr { th scope="row" { (Outside(&case.name)) } td { (met(&case.result)) } }
            } } }
            @for note in &report.notes { p { (OutsideLines(note)) } }
        },
    }
}
