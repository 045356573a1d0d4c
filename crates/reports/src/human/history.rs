//! Writes a checked history and its violations as text.

use std::fmt::{self, Write};

use sibcheck_checkers::{
    AnyCheckedHistory, ObjectModel, Outcome, checked_history::ViolationRef, display,
    explanation::MomentKind, verdict::Reason,
};

use crate::levels::{self, Levels};

use super::text::{color, count, first_lines, row, thousands, verdict_word, wrapped};
use crate::{unchecked_invariants::UncheckedInvariants, weaker_claims::kept};

/// Writes the verdict, which `scope` follows, the violations with the picture if there is one, and what was tested.
pub(super) fn write_history(
    out: &mut String,
    checked: &dyn AnyCheckedHistory,
    (picture, scope): (&str, &str),
    others: Others,
    width: usize,
) -> fmt::Result {
    let promise = checked.verdict().promise;
    let monotonic = if promise.replica_monotonic {
        ", replica-monotonic"
    } else {
        ""
    };
    let unchecked = UncheckedInvariants::of_history(checked);
    let note = match checked.metadata().header.model {
        ObjectModel::Context => levels::caveat(checked).unwrap_or_default(),
        ObjectModel::Replica => unchecked.headline(None),
    };
    writeln!(
        out,
        "{} (claim {}{monotonic}){scope}{note}",
        verdict_word(checked.verdict().outcome),
        checked.verdict().claim_name
    )?;
    write_violations(out, checked, picture, others, width)?;
    let tests = checked
        .exercised()
        .into_iter()
        .filter(|(_, times)| *times > 0);
    let tests = tests.map(|(invariant, times)| format!("{} {invariant}", thousands(times)));
    let tests = tests.collect::<Vec<_>>().join(", ");
    let mut figures = vec![count(
        checked.metadata().operation_count as u64,
        "operation",
    )];
    // Of other objects, keys belong to what is asked.
    if checked.metadata().has_keys {
        figures.push(count(checked.metadata().keys.len() as u64, "key"));
    }
    figures.push(count(checked.metadata().clients.len() as u64, "client"));
    if !checked.metadata().nodes.is_empty() {
        figures.push(count(checked.metadata().nodes.len() as u64, "node"));
    }
    writeln!(out, "{}", row("history", &figures.join(", "), width))?;
    let is_brief = others == Others::Number && checked.verdict().outcome == Outcome::Violated;
    if !tests.is_empty() && !is_brief {
        writeln!(out, "{}", row("checks", &tests, width))?;
    }
    if let Some(unchecked) = unchecked.summary() {
        writeln!(out, "{}", row("not checked", &unchecked, width))?;
    }
    if let Some(how) = checked.verdict().figures.how_decided()
        && !is_brief
    {
        writeln!(out, "{}", row("method", &how, width))?;
    }
    for (label, text) in Levels::of_history(checked).iter().flat_map(Levels::rows) {
        writeln!(out, "{}", row(label, &text, width))?;
    }
    write_unknown(out, checked, width)?;
    for failure in levels::failures(checked) {
        writeln!(out, "\n  not {}:", failure.verdict().claim_name)?;
        write_violations(out, &failure, "", others, width)?;
    }
    match kept(checked, "the history") {
        Some(kept) => writeln!(out, "{}", wrapped(&kept, "  ", "    ", width)),
        None => Ok(()),
    }
}

/// How the violations after the first are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Others {
    /// A sentence each.
    Sentences,
    /// All names in a line or two.
    Names,
    /// Only their number. The usual cause of the first is left out as well, since it is a guess.
    Number,
}

/// Writes the leading violation in full, and the others in short. A picture replaces its steps.
pub(super) fn write_violations(
    out: &mut String,
    checked: &dyn AnyCheckedHistory,
    picture: &str,
    others: Others,
    width: usize,
) -> fmt::Result {
    let Some((lead, rest)) = lead_and_others(checked) else {
        return Ok(());
    };
    for paragraph in paragraphs(&lead, picture.is_empty(), width) {
        writeln!(out, "{}", paragraph.text)?;
    }
    out.push_str(picture);
    others.write(out, &lead, &rest, width)
}

/// The violation that a report leads with, and the others.
pub(super) fn lead_and_others(
    checked: &dyn AnyCheckedHistory,
) -> Option<(ViolationRef<'_>, Vec<ViolationRef<'_>>)> {
    let mut violations = checked.violations();
    let lead = (!violations.is_empty()).then(|| violations.remove(checked.lead()))?;
    Some((lead, violations))
}

/// A wrapped part of a proof.
pub(super) struct Paragraph {
    pub(super) text: String,
    /// Whether it describes a fault, which only gives context to the operations.
    pub(super) is_fault: bool,
}

impl From<String> for Paragraph {
    fn from(text: String) -> Self {
        let is_fault = false;
        Self { text, is_fault }
    }
}

/// A violation in paragraphs: its headline, details, and steps if it `has_steps`.
pub(super) fn paragraphs(
    violation: &ViolationRef<'_>,
    has_steps: bool,
    width: usize,
) -> Vec<Paragraph> {
    let explanation = violation.explanation();
    let name = explanation.kind.name;
    let red = color(Outcome::Violated);
    // The literature on isolation knows these only by their codes, such as G2-item.
    let code = match violation.anomaly.name {
        code if code.starts_with('G') => format!(" Its code is {code}."),
        _ => String::new(),
    };
    // The colour is added after wrapping, since it takes no columns.
    let headline = wrapped(&format!("{explanation}{code}"), "", "  ", width);
    let headline = headline.replacen(name, &format!("{red}{name}{red:#}"), 1);
    let mut all = vec![Paragraph::from(headline)];
    let paragraph = |text: &String| Paragraph::from(wrapped(text, "  ", "    ", width));
    all.extend(explanation.details.iter().map(paragraph));
    if has_steps {
        all.extend(steps(violation, width));
    }
    all
}

/// The violated invariant, with the key if there are several: `dominance (key k1)`.
fn invariant(violation: &ViolationRef<'_>) -> String {
    if violation.is_of_a_key() {
        format!(
            "{} (key {})",
            violation.anomaly,
            display::key(violation.key.as_str())
        )
    } else {
        violation.anomaly.to_string()
    }
}

/// The operations of the proof, the faults between them and their relations, a paragraph each.
fn steps(violation: &ViolationRef<'_>, width: usize) -> Vec<Paragraph> {
    let timeline = violation.timeline();
    let moments = timeline.moments.iter().map(|moment| Paragraph {
        text: wrapped(&moment.line(), "    ", "       ", width),
        is_fault: matches!(moment.what, MomentKind::Fault(_)),
    });
    let mut paragraphs: Vec<_> = moments.collect();
    if !timeline.links.is_empty() {
        paragraphs.push(wrapped(&timeline.links, "    ", "    ", width).into());
    }
    paragraphs
}

impl Others {
    /// That of a report in short, or of one that is `verbose`.
    #[cfg(feature = "command-line")]
    pub(super) const fn of(verbose: bool) -> Self {
        if verbose {
            Self::Sentences
        } else {
            Self::Number
        }
    }

    /// Writes what follows the proof of the leading violation.
    pub(super) fn write(
        self,
        out: &mut String,
        lead: &ViolationRef<'_>,
        others: &[ViolationRef<'_>],
        width: usize,
    ) -> fmt::Result {
        if self == Self::Number {
            if others.is_empty() {
                return Ok(());
            }
            let text = format!(
                "{}; see --verbose",
                count(others.len() as u64, "more violation")
            );
            return writeln!(out, "{}", row("also", &text, width));
        }
        let cause = lead.explanation().usual_cause;
        if !cause.is_empty() {
            writeln!(
                out,
                "{}",
                wrapped(&format!("Usual cause: {cause}"), "  ", "    ", width)
            )?;
        }
        let listed = if self == Self::Names { others } else { &[] };
        let names: Vec<String> = [lead].into_iter().chain(listed).map(invariant).collect();
        writeln!(
            out,
            "{}",
            first_lines(&row("violations", &names.join(", "), width), 2, width)
        )?;
        if self == Self::Names {
            return Ok(());
        }
        for violation in others.iter().take(MAX_OTHER_VIOLATIONS) {
            let line = format!("{}. {}", invariant(violation), violation.explanation());
            writeln!(out, "{}", wrapped(&line, "  also: ", "    ", width))?;
        }
        match others.len().saturating_sub(MAX_OTHER_VIOLATIONS) {
            0 => Ok(()),
            more => writeln!(
                out,
                "  and {} more; --format json lists them",
                thousands(more as u64)
            ),
        }
    }
}

/// Writes what could not be tested, and why.
pub(super) fn write_unknown(
    out: &mut String,
    checked: &dyn AnyCheckedHistory,
    width: usize,
) -> fmt::Result {
    let all = checked.verdict().unknown;
    // A history may have thousands of keys, for each of which the same is lacking.
    for unknown in all.iter().take(MAX_UNKNOWN_REASONS) {
        let more = match unknown.reason {
            Reason::Steps { .. } => "; raise --budget-steps",
            Reason::Memory { .. } => "; raise --budget-bytes",
            _ => "",
        };
        let label = match unknown.reason {
            Reason::UndeclaredLevel => "conditional",
            _ => "not tested",
        };
        let line = format!("{label}: {}{more}", checked.why(unknown));
        writeln!(out, "{}", wrapped(&line, "  ", "    ", width))?;
    }
    match all.len().saturating_sub(MAX_UNKNOWN_REASONS) {
        0 => Ok(()),
        more => writeln!(out, "  and {more} more; --format json lists them"),
    }
}

/// The most violations after the first that get a sentence.
const MAX_OTHER_VIOLATIONS: usize = 20;

/// The most reasons for which something was not tested that are listed.
const MAX_UNKNOWN_REASONS: usize = 5;
