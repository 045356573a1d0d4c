//! Writes a judged history and its violations as text.

use std::fmt::{self, Write};

use sibcheck_checkers::{AnyJudged, judged::Violated, shown, verdict::Reason};

use crate::levels::{self, Levels};

use super::text::{count, first_lines, row, thousands, verdict_word, wrapped};
use crate::kept::kept;

/// Writes the verdict, what was tested, the picture if there is one, and the violations.
pub(super) fn write_judged(
    out: &mut String,
    judged: &dyn AnyJudged,
    picture: &str,
    width: usize,
) -> fmt::Result {
    let promise = judged.promise();
    let monotonic = if promise.replica_monotonic {
        ", replica-monotonic"
    } else {
        ""
    };
    writeln!(
        out,
        "{} (claim {}{monotonic})",
        verdict_word(judged.outcome()),
        judged.claim_name()
    )?;
    let tests = judged
        .exercised()
        .into_iter()
        .filter(|(_, times)| *times > 0);
    let tests = tests.map(|(invariant, times)| format!("{} {invariant}", thousands(times)));
    let tests = tests.collect::<Vec<_>>().join(", ");
    let mut figures = vec![count(judged.operations() as u64, "operation")];
    // Of other objects, keys belong to what is asked.
    if judged.has_keys() {
        figures.push(count(judged.keys().len() as u64, "key"));
    }
    figures.push(count(judged.clients().len() as u64, "client"));
    if !judged.nodes().is_empty() {
        figures.push(count(judged.nodes().len() as u64, "node"));
    }
    writeln!(out, "{}", row("history", &figures.join(", "), width))?;
    if !tests.is_empty() {
        writeln!(out, "{}", row("tests", &tests, width))?;
    }
    if let Some(how) = judged.how_decided() {
        writeln!(out, "{}", row("decided", &how, width))?;
    }
    for (label, text) in Levels::of_history(judged).iter().flat_map(Levels::rows) {
        writeln!(out, "{}", row(label, &text, width))?;
    }
    write_unknown(out, judged, width)?;
    out.push_str(picture);
    write_violations(out, judged, Others::Sentences, width)?;
    for failure in levels::failures(judged) {
        writeln!(out, "\n  not {}:", failure.claim_name())?;
        write_violations(out, &failure, Others::Sentences, width)?;
    }
    match kept(judged, "the history") {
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
}

/// Writes the first violation in full, and the others in short.
pub(super) fn write_violations(
    out: &mut String,
    judged: &dyn AnyJudged,
    others: Others,
    width: usize,
) -> fmt::Result {
    let violations = judged.violations();
    let Some((first, rest)) = violations.split_first() else {
        return Ok(());
    };
    write_one(out, first, width)?;
    others.write(out, rest, width)
}

fn write_one(out: &mut String, violation: &Violated<'_>, width: usize) -> fmt::Result {
    let title = headline(violation);
    writeln!(out, "{}", wrapped(&title, "  ", "    ", width))?;
    for line in steps(violation, width) {
        writeln!(out, "{line}")?;
    }
    Ok(())
}

/// The violation in one sentence, as in `dominance, key k1: the read by c1 …`.
pub(super) fn headline(violation: &Violated<'_>) -> String {
    let key = shown::key(violation.key.as_str());
    let of_key = if violation.is_of_a_key() {
        format!(", key {key}")
    } else {
        String::new()
    };
    let sentence = violation.sentence();
    format!("{}{of_key}: {sentence}", violation.anomaly)
}

/// The operations of the proof, the faults between them and their relations, a paragraph each.
pub(super) fn steps(violation: &Violated<'_>, width: usize) -> Vec<String> {
    let timeline = violation.timeline();
    let moments = timeline.moments.iter();
    let mut paragraphs: Vec<String> = moments
        .map(|moment| wrapped(&moment.line(), "    ", "       ", width))
        .collect();
    if !timeline.links.is_empty() {
        paragraphs.push(wrapped(&timeline.links, "    ", "    ", width));
    }
    paragraphs
}

impl Others {
    pub(super) fn write(
        self,
        out: &mut String,
        others: &[Violated<'_>],
        width: usize,
    ) -> fmt::Result {
        if self == Self::Names {
            return write_names(out, others, width);
        }
        for violation in others.iter().take(MOST_OTHERS) {
            let line = format!("also {}", headline(violation));
            writeln!(out, "{}", wrapped(&line, "  ", "    ", width))?;
        }
        match others.len().saturating_sub(MOST_OTHERS) {
            0 => Ok(()),
            more => writeln!(
                out,
                "  and {} more; --format json lists them",
                thousands(more as u64)
            ),
        }
    }
}

/// Writes the names of the other violated invariants.
fn write_names(out: &mut String, others: &[Violated<'_>], width: usize) -> fmt::Result {
    if others.is_empty() {
        return Ok(());
    }
    let names = others.iter().map(|violation| {
        let key = shown::key(violation.key.as_str());
        format!("{} ({key})", violation.anomaly)
    });
    let names = names.collect::<Vec<_>>().join(", ");
    let line = wrapped(&format!("also violated: {names}"), "  ", "    ", width);
    writeln!(out, "{}", first_lines(&line, 2, width))
}

/// Writes what could not be tested, and why.
pub(super) fn write_unknown(out: &mut String, judged: &dyn AnyJudged, width: usize) -> fmt::Result {
    let all = judged.unknown();
    // A history may have thousands of keys, for each of which the same is lacking.
    for unknown in all.iter().take(MOST_UNKNOWN) {
        let more = match unknown.reason {
            Reason::Steps { .. } => "; --budget-steps allows more",
            Reason::Memory { .. } => "; --budget-bytes allows more",
            _ => "",
        };
        let line = format!("not tested: {}{more}", judged.why(unknown));
        writeln!(out, "{}", wrapped(&line, "  ", "    ", width))?;
    }
    match all.len().saturating_sub(MOST_UNKNOWN) {
        0 => Ok(()),
        more => writeln!(out, "  and {more} more; --format json lists them"),
    }
}

/// The most violations after the first that get a sentence.
const MOST_OTHERS: usize = 20;

/// The most reasons for which something was not tested that are listed.
const MOST_UNKNOWN: usize = 5;
