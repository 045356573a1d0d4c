//! Tells which faults of Jepsen's nemesis are in force during a proof.
//!
//! Jepsen's own names say what heals what. An operation with another name is shown, but never taken for healed.

use std::collections::{BTreeMap, BTreeSet};

use crate::import::{Remark, mapping::nemesis::NemesisEvent, pairing::places::FileLine};
use sibcheck_base::{outside::Outside, sorting::Gather as _};

/// The first word of an operation that heals, and that of the fault. The rest is equal, as in `stop-partition`.
const HEALS: [(&str, &str); 7] = [
    ("stop", "start"),
    ("start", "kill"),
    ("restart", "kill"),
    ("resume", "pause"),
    ("reset", "bump"),
    ("reset", "strobe"),
    ("heal", "partition"),
];

/// The most operations with one name that are shown before a proof, and during it.
const MAX_PER_NAME: usize = 2;

/// The label of a step, with its first and last line.
pub(super) type ProofStepLines = (String, [FileLine; 2]);

/// An operation of the nemesis. Jepsen records it twice: when it begins, and when it has taken effect.
#[derive(Clone, Copy)]
struct NemesisOperation<'e> {
    first: &'e NemesisEvent,
    last: &'e NemesisEvent,
}

fn operations(mut events: &[NemesisEvent]) -> Vec<NemesisOperation<'_>> {
    let mut all = Vec::new();
    while let [first, rest @ ..] = events {
        let second = rest.first().filter(|next| next.function == first.function);
        events = &rest[usize::from(second.is_some())..];
        let last = second.unwrap_or(first);
        all.push(NemesisOperation { first, last });
    }
    all
}

/// The first word of a name, and the rest.
fn parts(name: &str) -> (&str, &str) {
    name.split_at(name.find('-').unwrap_or(name.len()))
}

/// The names of the faults that an operation heals, in a history with these names.
fn healed_by(name: &str, names: &BTreeSet<&str>) -> Vec<String> {
    let (verb, rest) = parts(name);
    // A `start` that is ever stopped begins a fault.
    if verb == "start" && names.contains(&*format!("stop{rest}")) {
        return Vec::new();
    }
    let pairs = HEALS.iter().filter(|(healer, _)| *healer == verb);
    let faults = pairs.map(|(_, fault)| format!("{fault}{rest}"));
    let is_fault = |fault: &String| verb != "start" || names.contains(fault.as_str());
    faults.filter(is_fault).collect()
}

impl NemesisOperation<'_> {
    fn name(&self) -> &str {
        &self.first.function
    }

    /// When it began, and what it did. Its result names the nodes, if it has one.
    fn describe(&self, steps: &[ProofStepLines]) -> String {
        let line = self.first.line;
        let last = self.last.line;
        // The first step that had not ended.
        let open = steps.iter().filter(|(_, [_, end])| end.number > line);
        let place = match open.min_by_key(|(_, [start, _])| start.number) {
            Some((label, [start, _])) if start.number > last => format!("before step {label}"),
            Some((label, [start, _])) if start.number > line => {
                format!("begun before step {label}")
            }
            Some((label, _)) => format!("during step {label}"),
            None => "after the steps".to_owned(),
        };
        let lines = if line == last {
            format!("line {line}")
        } else {
            format!("lines {line} and {last}")
        };
        let values = [&self.last.value, &self.first.value];
        let value = values.into_iter().find(|value| !value.is_empty());
        let text = format!("{} {}", self.name(), value.map_or("", String::as_str));
        format!("{place}, in {lines}: {}", Outside(text.trim_end()))
    }
}

/// The last few operations with each name.
fn latest<'e>(all: &[NemesisOperation<'e>]) -> Vec<NemesisOperation<'e>> {
    let mut counts = BTreeMap::new();
    let is_late = |operation: &&NemesisOperation<'e>| {
        let count = counts.entry(&operation.first.function).or_insert(0);
        *count += 1;
        *count <= MAX_PER_NAME
    };
    let mut latest: Vec<_> = all.iter().rev().filter(is_late).copied().collect();
    latest.reverse();
    latest
}

/// Remarks on the last fault that was healed before a proof, on those that were not, and on all operations during it.
pub(super) fn remarks(events: &[NemesisEvent], steps: &[ProofStepLines]) -> Vec<Remark> {
    let lines = steps.iter().flat_map(|(_, lines)| lines);
    let lines = lines.map(|line| line.number);
    let Some((start, end)) = lines.clone().min().zip(lines.max()) else {
        return Vec::new();
    };
    let names = events.iter().map(|event| event.function.as_str()).gather();
    let mut by_name: BTreeMap<&str, Vec<NemesisOperation<'_>>> = BTreeMap::new();
    let mut healed = None;
    let mut during = Vec::new();
    for operation in operations(events) {
        let faults = healed_by(operation.name(), &names);
        if operation.last.line >= start {
            during.extend((operation.first.line < end).then_some(operation));
        } else if faults.is_empty() {
            by_name
                .entry(&operation.first.function)
                .or_default()
                .push(operation);
        } else {
            let faults = faults
                .iter()
                .filter_map(|name| by_name.remove(name.as_str()));
            let last = faults.flatten().max_by_key(|fault| fault.first.line);
            healed = last.map(|fault| (fault, operation)).or(healed);
        }
    }
    let before: Vec<_> = by_name.into_values().flatten().collect();
    let mut texts = BTreeMap::new();
    if let Some((fault, healer)) = healed {
        let name = Outside(healer.name());
        let line = healer.last.line;
        let text = format!("{}; healed by {name} in line {line}", fault.describe(steps));
        texts.insert(fault.first.line, text);
    }
    let late_before = latest(&before);
    let late_during = latest(&during);
    let omitted = before.len() + during.len() - late_before.len() - late_during.len();
    for operation in late_before {
        let is_known = HEALS
            .iter()
            .any(|(_, fault)| *fault == parts(operation.name()).0);
        let state = if is_known { "; not healed by then" } else { "" };
        texts.insert(operation.first.line, operation.describe(steps) + state);
    }
    for operation in late_during {
        texts.insert(operation.first.line, operation.describe(steps));
    }
    let omitted = (omitted > 0).then(|| format!("and {omitted} earlier ones with these names"));
    texts
        .into_values()
        .chain(omitted)
        .map(|text| Remark::new(Remark::NEMESIS, "nemesis", text))
        .collect()
}
