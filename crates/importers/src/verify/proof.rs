//! Gives the lines of each step of a proof, with the fields in them that were ignored, and the faults near them.

use std::{collections::BTreeMap, io::BufReader};

use sibcheck_checkers::{display, explanation::MomentKind, raw_json::Raw};

use super::{Input, files, nemesis, reading::Reading};
use crate::import::{
    Remark,
    mapping::roles::find,
    pairing::places::FileLine,
    syntax::{encoding::decode, values::ValueReader},
};
use sibcheck_base::{outside::Outside, sorting::Gather as _};

/// A remark for each step of the main violation, and for each fault near it.
pub(super) fn sources(reading: &Reading<'_>) -> Vec<Remark> {
    let Some(checked) = reading
        .checked()
        .filter(|checked| !checked.violations().is_empty())
    else {
        return Vec::new();
    };
    let mut steps = Vec::new();
    for moment in checked.violation(checked.lead()).timeline().moments {
        if let MomentKind::Operation(op) = moment.what
            && let Some(lines) = reading.places.lines_of(checked, op)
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
        .gather();
    if !unused.is_empty() && reading.options.filter.is_none() {
        look_up(&mut records, &inputs);
    }
    let remark = |(label, [first, last]): (String, [FileLine; 2])| {
        let place = |line: FileLine| match inputs.len() {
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
                display::value(&Raw(&value).to_json())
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
        1 => nemesis::remarks(&reading.places.nemesis, &steps),
        _ => Vec::new(),
    };
    remarks.extend(steps.into_iter().map(remark));
    remarks
}

/// Fills in the records that begin in some lines, as JSON, as far as the files can be read again.
fn look_up(records: &mut BTreeMap<FileLine, String>, inputs: &[&dyn Input]) -> Option<()> {
    let mut records: Vec<_> = records.iter_mut().collect();
    for of_file in records.chunk_by_mut(|(one, _), (next, _)| one.file == next.file) {
        let bytes = inputs[of_file[0].0.file].open().ok()?;
        let mut values = ValueReader::new(decode(BufReader::new(bytes)).ok()?).ok()?;
        for (line, record) in of_file {
            **record = values.object_in(line.number)?.json;
        }
    }
    Some(())
}
