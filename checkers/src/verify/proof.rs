//! Gives the lines of each step of a proof, with the fields in them that were ignored, and the faults near them.

use std::{collections::BTreeMap, io::BufReader};

use sibcheck_checkers_core::raw_json::Raw;

use super::{Input, files, reading::Reading};
use crate::{
    explanation::What,
    import::{
        Remark,
        mapping::{nemesis::NemesisEvent, roles::find},
        pairing::places::Line,
        syntax::{encoding::decode, values::Values},
    },
    outside::Outside,
    shown,
};

/// The most events of the nemesis that are shown before a proof, and during it. One fault mostly has two.
const MAX_EVENTS_BEFORE: usize = 2;
const MAX_EVENTS_DURING: usize = 6;

/// A remark for each step of the main violation, and for each fault near it.
pub(super) fn sources(reading: &Reading<'_>) -> Vec<Remark> {
    let Some(judged) = reading
        .judged()
        .filter(|judged| !judged.violations().is_empty())
    else {
        return Vec::new();
    };
    let mut steps = Vec::new();
    for moment in judged.timeline(judged.lead()).moments {
        if let What::Operation(op) = moment.what
            && let Some(lines) = reading.places.lines_of(judged, op)
        {
            steps.push((moment.label, lines));
        }
    }
    let inputs: Vec<_> = files::all(reading.input, &reading.options).collect();
    let unused = reading.unused();
    let mut records: BTreeMap<_, _> = steps
        .iter()
        .flat_map(|(_, lines)| *lines)
        .map(|line| (line, String::new()))
        .collect();
    if !unused.is_empty() && reading.options.filter.is_none() {
        look_up(&mut records, &inputs);
    }
    let remark = |(label, [first, last]): (String, [Line; 2])| {
        let place = |line: Line| match inputs.len() {
            1 => line.number.to_string(),
            _ => format!("{} of {}", line.number, inputs[line.file].name()),
        };
        let lines = if first == last {
            format!("line {}", place(first))
        } else {
            format!("lines {} and {}", place(first), place(last))
        };
        let field = |name: &&str| {
            let value = [last, first]
                .iter()
                .find_map(|line| find(Raw(&records[line]), name))?;
            Some(format!(
                "{} {}",
                Outside(name),
                shown::value(&Raw(&value).to_json())
            ))
        };
        let ignored: Vec<_> = unused.iter().filter_map(field).collect();
        let separator = if ignored.is_empty() {
            ""
        } else {
            "; ignored: "
        };
        Remark::new(
            "step",
            "source",
            format!("step {label} is {lines}{separator}{}", ignored.join(", ")),
        )
    };
    // The lines of joined files do not show which came first.
    let mut remarks = match inputs.len() {
        1 => faults(&reading.places.nemesis, &steps),
        _ => Vec::new(),
    };
    remarks.extend(steps.into_iter().map(remark));
    remarks
}

/// Remarks on the last events of the nemesis before the steps of a proof, and between them.
fn faults(events: &[NemesisEvent], steps: &[(String, [Line; 2])]) -> Vec<Remark> {
    let lines = || {
        steps
            .iter()
            .flat_map(|(_, lines)| lines)
            .map(|line| line.number)
    };
    let Some((first, last)) = lines().min().zip(lines().max()) else {
        return Vec::new();
    };
    let [start, end] = [first, last].map(|line| events.partition_point(|event| event.line < line));
    let shown_from = start.max(end.saturating_sub(MAX_EVENTS_DURING));
    let describe = |event: &NemesisEvent| {
        // The first step that had not ended.
        let open = steps.iter().filter(|(_, [_, end])| end.number > event.line);
        let place = match open.min_by_key(|(_, [start, _])| start.number) {
            Some((label, [start, _])) if start.number > event.line => {
                format!("before step {label}")
            }
            Some((label, _)) => format!("during step {label}"),
            None => "after the steps".to_owned(),
        };
        format!("{place}, in line {}: {}", event.line, Outside(&event.text))
    };
    let before = &events[start.saturating_sub(MAX_EVENTS_BEFORE)..start];
    let omitted =
        (shown_from > start).then(|| format!("further events in between: {}", shown_from - start));
    let texts = before.iter().map(describe).chain(omitted);
    texts
        .chain(events[shown_from..end].iter().map(describe))
        .map(|text| Remark::new(Remark::NEMESIS, "nemesis", text))
        .collect()
}

/// Fills in the records that begin in some lines, as JSON, as far as the files can be read again.
fn look_up(records: &mut BTreeMap<Line, String>, inputs: &[&dyn Input]) -> Option<()> {
    let mut records: Vec<_> = records.iter_mut().collect();
    for of_file in records.chunk_by_mut(|(one, _), (next, _)| one.file == next.file) {
        let bytes = inputs[of_file[0].0.file].open().ok()?;
        let mut values = Values::new(decode(BufReader::new(bytes)).ok()?).ok()?;
        for (line, record) in of_file {
            **record = values.object_in(line.number)?.json;
        }
    }
    Some(())
}
