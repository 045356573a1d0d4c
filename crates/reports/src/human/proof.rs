//! Writes the proof of a finding as text.

use std::fmt::{self, Write};

use sibcheck_base::outside::{self, Outside, OutsideLines};
use sibcheck_campaign::Repeats;
use sibcheck_results::{Proof, SubjectResult};
use sibcheck_simulator::{
    plans::Time,
    trace::{self, AnnotationKind},
};

use crate::{phrases, timeline::last_steps};

use super::history::{Others, Paragraph, lead_and_others, paragraphs};
use super::text::{first_lines, height, indented, row, wrapped};

/// The number of last operations that the long report shows of a failure.
const LAST_OPERATIONS: usize = 10;

/// A longer scenario is only in its file.
const MAX_SCENARIO_LINES: usize = 20;

/// The same in bytes, since one line may have a large value.
const MAX_SCENARIO_BYTES: usize = 4_000;

/// The whole proof of a finding: what is wrong, the operations that show it, and where it is saved.
pub(super) fn write_proof(
    out: &mut String,
    proof: &Proof,
    result: &SubjectResult,
    width: usize,
) -> fmt::Result {
    if let Some((lead, others)) = lead_and_others(&*proof.run.history) {
        out.push_str(&fitted(&paragraphs(&lead, true, width), None, width));
        Others::Sentences.write(out, &lead, &others, width)?;
        if let Some(breach) = &proof.breach {
            writeln!(
                out,
                "{}",
                indented(&format!("then {}", OutsideLines(breach)), "  ")
            )?;
        }
    } else {
        write_failure(out, proof, LAST_OPERATIONS, width)?;
    }
    write_notes(
        out,
        "note",
        proof
            .notes
            .iter()
            .cloned()
            .chain(phrases::slow_links(proof)),
        width,
    )?;
    if proof.shrunk.tries > 0 && proof.shrunk.plan.operations() > 0 {
        writeln!(out, "  shrunk      {}", phrases::how_far_shrunk(proof))?;
    }
    write_repeats(out, proof, result, width)?;
    write_commands(out, proof, result, width)
}

/// The paragraphs, shortened as little as `room` allows: all to two lines at most, and as a last resort faults to one.
pub(super) fn fitted(paragraphs: &[Paragraph], room: Option<usize>, width: usize) -> String {
    let shortened = |lines: usize, fault_lines: usize| -> String {
        let texts = paragraphs.iter().map(|Paragraph { text, is_fault }| {
            first_lines(text, if *is_fault { fault_lines } else { lines }, width) + "\n"
        });
        texts.collect()
    };
    let Some(room) = room else {
        return shortened(usize::MAX, usize::MAX);
    };
    let limits = (2..8).rev().map(|lines| (lines, lines)).chain([(2, 1)]);
    limits
        .map(|(lines, fault_lines)| shortened(lines, fault_lines))
        .find(|text| height(text, width) <= room)
        .unwrap_or_else(|| shortened(2, 2))
}

/// Writes how a node failed, and so many of the last operations with their faults.
pub(super) fn write_failure(
    out: &mut String,
    proof: &Proof,
    operations: usize,
    width: usize,
) -> fmt::Result {
    let failure = proof
        .breach
        .iter()
        .map(|failure| OutsideLines(failure).to_string());
    for (number, line) in failure.collect::<String>().lines().enumerate() {
        // The other lines quote a log or a message, and keep their layout.
        match number {
            0 => writeln!(out, "{}", wrapped(line, "", "  ", width))?,
            _ => writeln!(out, "  {line}")?,
        }
    }
    let steps = last_steps(&*proof.run.history, operations, width);
    writeln!(out, "{}", indented(&steps, "  "))
}

/// Writes notes with a label. Those of several lines keep their layout.
pub(super) fn write_notes(
    out: &mut String,
    label: &str,
    notes: impl IntoIterator<Item = String>,
    width: usize,
) -> fmt::Result {
    for note in notes {
        let note = OutsideLines(note).to_string();
        let text = if note.contains('\n') {
            indented(&note, "  ")
        } else {
            row(label, &note, width)
        };
        writeln!(out, "{text}")?;
    }
    Ok(())
}

/// Writes how often a finding occurred again, unless every run was the same.
pub(super) fn write_repeats(
    out: &mut String,
    proof: &Proof,
    result: &SubjectResult,
    width: usize,
) -> fmt::Result {
    if let Some(Repeats { failed, runs }) = proof.repeats {
        let why = match result.program.as_ref().map(|program| program.time) {
            Some(Time::Real) => "runs in real time differ",
            _ if failed == runs => "their messages or timing differed",
            _ => "the program is not deterministic",
        };
        let what = format!("in {failed} of {runs} replays ({why})");
        writeln!(out, "{}", row("reproduced", &what, width))?;
    }
    Ok(())
}

/// Writes the steps of a proof that is a short scenario, and the command that runs its file.
fn write_scenario(out: &mut String, proof: &Proof, result: &SubjectResult) -> fmt::Result {
    let Some(text) = proof.run.scenario(&proof.shrunk.plan) else {
        return Ok(());
    };
    let mut label = "scenario";
    if text.lines().count() <= MAX_SCENARIO_LINES && text.len() <= MAX_SCENARIO_BYTES {
        for line in text.lines() {
            writeln!(out, "  {:<12}{}", std::mem::take(&mut label), Outside(line))?;
        }
        label = "edit, rerun";
    }
    phrases::scenario_command(proof, result).map_or(Ok(()), |command| {
        writeln!(out, "  {label:<12}{}", Outside(command))
    })
}

/// Writes where a proof is saved, the commands for it, and the settings for the promises that it needs.
pub(super) fn write_commands(
    out: &mut String,
    proof: &Proof,
    result: &SubjectResult,
    width: usize,
) -> fmt::Result {
    write_scenario(out, proof, result)?;
    match &proof.saved {
        Ok(folder) => {
            let saved = outside::path(folder);
            writeln!(out, "  report      {saved}/report.html")?;
            if result.program.is_some() {
                writeln!(out, "  timeline    {saved}/timeline.txt")?;
            }
            if trace::annotations(&proof.trace, AnnotationKind::Packet)
                .next()
                .is_some()
            {
                writeln!(out, "  packets     {saved}/traffic.pcap")?;
            }
            let command = phrases::replay_command(proof, result).unwrap_or_default();
            writeln!(out, "  replay      {}", Outside(command))?;
            if let Some(command) = phrases::keep_command(proof, result) {
                writeln!(out, "  keep        {}", Outside(command))?;
            }
        }
        Err(why) => writeln!(out, "  not saved: {}", Outside(why))?,
    }
    for (label, text) in phrases::condition_rows(&result.basis) {
        // The settings after each sentence are to be copied, so they are not wrapped.
        match label {
            phrases::UNDECLARED => writeln!(out, "{}", row(label, &text, width))?,
            _ => writeln!(out, "  {label:<12}{text}")?,
        }
    }
    Ok(())
}
