//! The results of a command in short, for the formats that show them beside other things.

use crate::{
    human, levels::Levels, phrases, unchecked_invariants::UncheckedInvariants, words::uncoloured,
    writer::ReportContent,
};
use sibcheck_checkers::{AnyCheckedHistory, Object, Outcome, by_claim::ByClaim};

use sibcheck_base::{
    numbers::{count, thousands},
    outside::{Outside, OutsideLines, path},
};
use sibcheck_engine::KeptState;
use sibcheck_results::{
    HistoryVerdicts, LibraryFinding, LibraryResult, ReplayResult, Report, SubjectResult,
    VerifyResult, caveats::caveats, conform, exit::Exit,
};

/// The width of proofs in columns.
const WIDTH: usize = 100;

/// The most lines of a proof. One that was not shrunk may have hundreds.
const MAX_LINES: usize = 40;

/// How something ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ItemOutcome {
    /// It was checked.
    Checked(Outcome),
    /// It could not be checked, since a node, the machine or the command line was at fault.
    Failed,
    /// It is only listed, and does not count.
    Skipped,
}

impl ItemOutcome {
    pub(super) const fn word(self) -> &'static str {
        match self {
            Self::Checked(Outcome::Valid) => "valid",
            Self::Checked(Outcome::Violated) => "VIOLATED",
            Self::Checked(Outcome::Unknown) => "inconclusive",
            Self::Failed => "failed",
            Self::Skipped => "skipped",
        }
    }
}

/// Something that was checked: a store, a program, a file, or a set of cases.
#[derive(Debug)]
pub(super) struct Item {
    pub(super) name: String,
    pub(super) end: ItemOutcome,
    /// The result in a line.
    pub(super) line: String,
    /// The proof or the reasons, in several lines; may be empty.
    pub(super) details: String,
}

/// What a command found.
pub(super) fn items(content: ReportContent<'_>) -> Vec<Item> {
    match content {
        ReportContent::Check(report) => {
            let mut items: Vec<Item> = report
                .subjects
                .iter()
                .map(|result| check(result, report))
                .collect();
            items.extend(
                report
                    .libraries
                    .iter()
                    .flat_map(|result| library(result, report)),
            );
            items.extend(kept(report));
            items.extend(report.interrupted.map(|signal| Item {
                name: "all that was asked for".to_owned(),
                end: ItemOutcome::Checked(Outcome::Unknown),
                line: format!("interrupted by {}", signal.name()),
                details: String::new(),
            }));
            items
        }
        ReportContent::Conform(report) => vec![conform(report)],
        ReportContent::Replay(replayed) => replay(replayed),
        ReportContent::Verify(verified) => vec![verify(verified)],
        ReportContent::Failure(failure) => vec![Item {
            name: "sibcheck".to_owned(),
            end: ItemOutcome::Failed,
            line: first_line(&failure.message),
            details: OutsideLines(&failure.message).to_string(),
        }],
    }
}

/// The verdict with its proof, without colours.
fn verdict(checked: &dyn AnyCheckedHistory) -> String {
    let text = uncoloured(&human::verdict(checked, WIDTH));
    let lines = text.lines().count();
    if lines <= MAX_LINES {
        return text;
    }
    let first: Vec<&str> = text.lines().take(MAX_LINES).collect();
    format!(
        "{}\n  and {}\n",
        first.join("\n"),
        count((lines - MAX_LINES) as u64, "more line")
    )
}

/// Caveats as the end of an item's line.
fn warnings(caveats: &[impl AsRef<str>]) -> String {
    caveats
        .iter()
        .flat_map(|caveat| ["; warning: ", caveat.as_ref()])
        .collect()
}

fn first_line(text: &str) -> String {
    Outside(text.lines().next().unwrap_or_default()).to_string()
}

/// The claim, or the isolation levels that hold and fail if there was none.
fn claim(name: &str, levels: Option<Levels>) -> String {
    let Some(levels) = levels else {
        return format!("claim {name}");
    };
    let rows = levels.rows().into_iter();
    rows.map(|(label, text)| format!("{label} {text}"))
        .collect::<Vec<_>>()
        .join("; ")
}

/// The first violation in a sentence.
fn headline(checked: &dyn AnyCheckedHistory) -> Option<String> {
    let violations = checked.violations();
    let lead = violations.get(checked.lead())?;
    Some(format!("{} ({})", lead.explanation(), lead.anomaly))
}

pub(super) fn check(result: &SubjectResult, report: &Report) -> Item {
    let program = result.program.as_ref();
    let name = phrases::name_of(report, result);
    let proof = result.proof.as_ref();
    let command = proof.map_or(&report.command, |proof| &proof.command);
    let repeat = format!("repeat with: {}", Outside(command));
    let runs: u64 = result.tally.outcomes.values().sum();
    let held = format!(
        "{}: {} with {}",
        claim(result.claim_name(), Levels::of_runs(&result.tally)),
        count(runs, "run"),
        count(result.tally.operations, "operation")
    );
    let mut reasons = result.exceeded();
    reasons.extend(result.untested());
    let refused = program.and_then(|program| program.refused.clone());
    let breach = proof.and_then(|proof| proof.breach.as_ref());
    let (mut end, mut line, mut details) = match (proof, breach, refused) {
        (Some(proof), _, _) if proof.run.violates(None) => {
            let checked = &*proof.run.history;
            let line = headline(checked).unwrap_or_default();
            let text = verdict(checked);
            (ItemOutcome::Checked(Outcome::Violated), line, text)
        }
        (_, Some(breach), _) => {
            let text = breach.to_string();
            (
                match breach.log_violation() {
                    Some(_) => ItemOutcome::Checked(Outcome::Violated),
                    None => ItemOutcome::Failed,
                },
                first_line(&text),
                OutsideLines(text).to_string(),
            )
        }
        (_, _, Some(why)) => (
            ItemOutcome::Failed,
            first_line(&why),
            OutsideLines(why).to_string(),
        ),
        _ if !result.exceeded().is_empty() => (
            ItemOutcome::Checked(Outcome::Violated),
            "a performance limit was exceeded".to_owned(),
            reasons.join("\n"),
        ),
        _ => {
            let unchecked = UncheckedInvariants::of_runs(result)
                .summary()
                .map(|names| format!("; not checked: {names}"));
            let line = held + &unchecked.unwrap_or_default();
            (
                ItemOutcome::Checked(report.outcome_of(result)),
                line,
                reasons.join("\n"),
            )
        }
    };
    if !details.is_empty() && !details.ends_with('\n') {
        details.push('\n');
    }
    if result.basis.is_conditional() {
        (end, line) = (
            ItemOutcome::Checked(Outcome::Unknown),
            format!("only under an undeclared promise: {line}"),
        );
        details += &phrases::conditions_text(&result.basis);
    }
    if let Some(replay) = proof.and_then(|proof| phrases::replay_command(proof, result)) {
        details = format!("{details}replay with: {}\n", Outside(replay));
    }
    details += &repeat;
    line += &warnings(&caveats(result));
    Item {
        name,
        end,
        line,
        details,
    }
}

/// The items of the kept cases.
pub(super) fn kept(report: &Report) -> Vec<Item> {
    let item = |(state, name, line)| Item {
        name,
        end: match state {
            KeptState::Passed => ItemOutcome::Checked(Outcome::Valid),
            KeptState::Known | KeptState::Inconclusive => ItemOutcome::Skipped,
            KeptState::Stale | KeptState::Untested => ItemOutcome::Checked(Outcome::Unknown),
            KeptState::Violated | KeptState::Fixed => ItemOutcome::Checked(Outcome::Violated),
            KeptState::Failed => ItemOutcome::Failed,
        },
        line,
        details: String::new(),
    };
    phrases::kept_rows(report).into_iter().map(item).collect()
}

/// An item for each finding, or one if there is none.
pub(super) fn library(result: &LibraryResult, report: &Report) -> Vec<Item> {
    let name = Outside(&result.adapter);
    let repeat = format!("repeat with: {}", Outside(&report.command));
    let item = |found: &LibraryFinding| Item {
        name: format!("{name} ({})", Outside(found.finding.cause())),
        end: if found.finding.is_violation() {
            ItemOutcome::Checked(Outcome::Violated)
        } else {
            ItemOutcome::Failed
        },
        line: found.finding.headline(),
        details: crate::library::details(found, true) + &repeat,
    };
    if !result.findings.is_empty() {
        return result.findings.iter().map(item).collect();
    }
    let rows: Vec<_> = crate::library::rows(result)
        .iter()
        .map(|(label, text)| format!("{label}: {text}"))
        .collect();
    vec![Item {
        name: name.to_string(),
        end: result
            .outcome(report)
            .map_or(ItemOutcome::Failed, ItemOutcome::Checked),
        line: rows.join("; "),
        details: repeat,
    }]
}

fn verify(verified: &VerifyResult) -> Item {
    let name = path(&verified.file).to_string();
    let verification = match &verified.verification {
        Ok(verification) => verification,
        Err(failure) => {
            return Item {
                name,
                end: ItemOutcome::Failed,
                line: first_line(&failure.message),
                details: OutsideLines(&failure.message).to_string(),
            };
        }
    };
    let source = verification.source.as_ref();
    let error = source.and_then(|source| source.error.as_ref());
    if let Some(error) = error
        && verification.found.outcome() != Outcome::Violated
    {
        let error = error.to_string();
        return Item {
            name,
            end: ItemOutcome::Failed,
            line: first_line(&error),
            details: OutsideLines(error).to_string(),
        };
    }
    let (line, details) = match &verification.found {
        HistoryVerdicts::OneClaim(checked) => {
            let claim = claim(checked.verdict().claim_name, Levels::of_history(&**checked));
            let caveat = crate::levels::caveat(&**checked)
                .map(|caveat| format!("claim {}{caveat}", checked.verdict().claim_name));
            let line = headline(&**checked).or(caveat).unwrap_or(claim);
            (line, verdict(&**checked))
        }
        HistoryVerdicts::Strongest { strongest, .. } => by_claim(strongest.by_claim()),
        HistoryVerdicts::ByClaim { verdicts, .. } => by_claim(verdicts),
        HistoryVerdicts::CollectionsByClaim { verdicts, .. } => by_claim(verdicts),
    };
    Item {
        name,
        end: ItemOutcome::Checked(verification.found.outcome()),
        line,
        details,
    }
}

/// The strongest claims that hold, and the verdict on each.
fn by_claim<A: Object>(verdicts: &ByClaim<A>) -> (String, String) {
    let holding: Vec<&str> = verdicts
        .holding()
        .iter()
        .map(|verdict| verdict.claim.name())
        .collect();
    let line = match holding.as_slice() {
        [] => "no claim is known to hold".to_owned(),
        holding => format!("holds: {}", holding.join(", ")),
    };
    let each = verdicts.verdicts().iter();
    let each = each.map(|verdict| format!("{}: {}", verdict.claim, verdict.outcome.name()));
    (line, each.collect::<Vec<_>>().join("\n"))
}

/// An item for each case that is not as expected, and one for all others.
fn replay(replayed: &ReplayResult) -> Vec<Item> {
    let (kept, broken): (Vec<_>, Vec<_>) = replayed
        .cases
        .iter()
        .partition(|(_, result)| result.as_expected);
    let of_case = broken.into_iter().map(|(case, result)| {
        let expected = result.expected.as_ref();
        let expected = expected.map_or_else(String::new, |what| format!("; expected: {what}"));
        let evidence = result.evidence.as_deref();
        Item {
            name: path(&case.path).to_string(),
            end: ItemOutcome::Checked(match (&result.expected, result.outcome) {
                (None, Outcome::Unknown) => Outcome::Unknown,
                _ => Outcome::Violated,
            }),
            line: first_line(&format!("{}{expected}", result.found)),
            details: evidence.map_or_else(|| phrases::script_proof(replayed, case), verdict),
        }
    });
    let unreadable = replayed.unreadable.iter().map(|(file, failure)| Item {
        name: path(file).to_string(),
        end: ItemOutcome::Failed,
        line: first_line(&failure.message),
        details: String::new(),
    });
    let kept = (!kept.is_empty()).then(|| Item {
        name: "saved cases".to_owned(),
        end: ItemOutcome::Checked(Outcome::Valid),
        line: format!("{} as expected", thousands(kept.len() as u64)),
        details: String::new(),
    });
    let mut items: Vec<_> = of_case.chain(unreadable).chain(kept).collect();
    if let Some(last) = items.last_mut() {
        last.line += &warnings(&replayed.caveats());
    }
    items
}

fn conform(report: &conform::ConformResult) -> Item {
    let dialect = report.dialect.as_deref().unwrap_or("given cases");
    let unmet: Vec<String> = report
        .cases
        .iter()
        .filter(|case| !case.result.is_met())
        .map(|case| Outside(&case.name).to_string())
        .collect();
    let all = report.cases.len() as u64;
    let failed = unmet.len() as u64;
    Item {
        name: format!("conform {}", Outside(dialect)),
        end: match (report.exit(), failed) {
            (Exit::Holds, _) => ItemOutcome::Checked(Outcome::Valid),
            (Exit::Violation, _) => ItemOutcome::Checked(Outcome::Violated),
            (Exit::Inconclusive, _) => ItemOutcome::Checked(Outcome::Unknown),
            _ => ItemOutcome::Failed,
        },
        line: format!(
            "{} of {} met",
            thousands(all - failed),
            count(all, "demand")
        ),
        details: unmet.join("\n"),
    }
}
