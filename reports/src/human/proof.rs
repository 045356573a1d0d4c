//! Writes the proof of a finding as text.

use std::fmt::{self, Write};

use sibcheck_campaign::annotation::{self, Kind};
use sibcheck_checkers::{
    history::OpId,
    outside::{self, Outside, OutsideLines},
};
use sibcheck_programs::program_under_test::Repeats;
use sibcheck_simulator::plans::Time;

use crate::{Basis, Checked, Proof};

use super::judged::{Others, Paragraph, lead_and_others, paragraphs};
use super::text::{count, first_lines, height, indented, row, wrapped};

/// The proof of a finding: what is wrong, the operations that show it, and where it is saved. If
/// `room` is given and there are few operations, the proof fits this many lines, if necessary by
/// shortening long paragraphs. `None` writes everything.
pub(super) fn write_proof(
    out: &mut String,
    proof: &Proof,
    checked: &Checked,
    room: Option<usize>,
    width: usize,
) -> fmt::Result {
    let Some((lead, others)) = lead_and_others(&*proof.judged.told) else {
        write_failure(out, proof, width)?;
        return write_origin(out, proof, checked, width);
    };
    let paragraphs = paragraphs(&lead, "", width);
    let mut end = String::new();
    let how = if room.is_some() {
        Others::Names
    } else {
        Others::Sentences
    };
    how.write(&mut end, &lead, &others, width)?;
    if let Some(failure) = &proof.failure {
        writeln!(
            end,
            "{}",
            indented(&format!("then {}", OutsideLines(failure)), "  ")
        )?;
    }
    write_origin(&mut end, proof, checked, width)?;
    let room = room.map(|room| room.saturating_sub(height(&end, width)));
    out.push_str(&fitted(&paragraphs, room, width));
    out.push_str(&end);
    Ok(())
}

/// The paragraphs, shortened as little as `room` allows: all to two lines at most, and as a last resort faults to one.
fn fitted(paragraphs: &[Paragraph], room: Option<usize>, width: usize) -> String {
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

/// Writes how a node failed, and after which operations.
fn write_failure(out: &mut String, proof: &Proof, width: usize) -> fmt::Result {
    /// The number of last operations shown; the saved history has all of them.
    const SHOWN: usize = 10;
    if let Some(failure) = &proof.failure {
        writeln!(
            out,
            "{}",
            indented(&OutsideLines(failure).to_string(), "  ")
        )?;
    }
    let judged = &proof.judged.told;
    let begun: Vec<OpId> = OpId::all(judged.operations()).collect();
    let last = &begun[begun.len().saturating_sub(SHOWN)..];
    let all = begun.len();
    if all == 0 {
        return writeln!(out, "  it failed before the first operation");
    }
    let of_which = if all > SHOWN {
        format!(", of which the last {SHOWN}")
    } else {
        String::new()
    };
    let operations = count(all as u64, "operation");
    writeln!(out, "  it failed after {operations}{of_which}:")?;
    for (number, step) in (all - last.len() + 1..).zip(judged.told(last)) {
        let text = format!("{number}. {}", step.text);
        writeln!(out, "{}", wrapped(&text, "    ", "       ", width))?;
    }
    Ok(())
}

/// Writes notes. Those of several lines keep their layout.
pub(super) fn write_notes(out: &mut String, notes: &[String], width: usize) -> fmt::Result {
    for note in notes {
        let note = OutsideLines(note).to_string();
        let told = if note.contains('\n') {
            indented(&note, "  ")
        } else {
            row("note", &note, width)
        };
        writeln!(out, "{told}")?;
    }
    Ok(())
}

/// Writes what the proof was shrunk from, and where it is saved.
fn write_origin(out: &mut String, proof: &Proof, checked: &Checked, width: usize) -> fmt::Result {
    write_notes(out, &proof.notes, width)?;
    if proof.shrunk.tries > 0 && proof.shrunk.plan.operations() > 0 {
        let before = count(proof.original as u64, "operation");
        let sizes = match proof.shrunk.plan.operations() {
            after if after == proof.original => format!("not below {before}"),
            after => format!("from {before} to {after}"),
        };
        let runs = count(proof.shrunk.tries, "run");
        writeln!(out, "  shrunk      {sizes} in {runs}")?;
    }
    if let Some(Repeats { failed, runs }) = proof.repeats {
        let why = match checked.program.as_ref().map(|program| program.time) {
            Some(Time::Real) => "runs in real time differ",
            _ if failed == runs => "their messages or timing differed",
            _ => "the program is not deterministic",
        };
        let what = format!("in {failed} of {runs} replays ({why})");
        writeln!(out, "{}", row("reproduced", &what, width))?;
    }
    match &proof.saved {
        Ok(folder) => {
            let saved = outside::path(folder);
            writeln!(out, "  report      {saved}/report.html")?;
            if checked.program.is_some() {
                writeln!(out, "  timeline    {saved}/timeline.txt")?;
            }
            if annotation::of_kind(&proof.trace, Kind::Packet)
                .next()
                .is_some()
            {
                writeln!(out, "  packets     {saved}/traffic.pcap")?;
            }
            let command = proof.replay_command(checked).unwrap_or_default();
            writeln!(out, "  replay      {}", Outside(command))?;
            if let Some(command) = proof.keep_command(checked) {
                writeln!(out, "  keep        {}", Outside(command))?;
            }
        }
        Err(why) => writeln!(out, "  not saved: {}", Outside(why))?,
    }
    for (label, text) in checked.basis.rows() {
        // The settings after each sentence are to be copied, so they are not wrapped.
        match label {
            Basis::UNDECLARED => writeln!(out, "{}", row(label, &text, width))?,
            _ => writeln!(out, "  {label:<12}{text}")?,
        }
    }
    Ok(())
}
