//! Adds the rows that only the history has: the faults of the network and of clocks, and the steps of the proof.

use std::collections::BTreeMap;

use sibcheck_base::sorting::{Gather as _, Order};
use sibcheck_checkers::{
    AnyCheckedHistory,
    explanation::MomentKind,
    history::{FaultKind, FaultRecord, Name, OpId, TimeNs},
};

use super::{Category, FROM, TO, TimelineRow};

/// A row, after so many rows of the trace.
type PlacedRow = (usize, TimelineRow);

/// Merges the rows of a history into those of its trace.
pub(super) fn merge(checked: &dyn AnyCheckedHistory, traced: Vec<TimelineRow>) -> Vec<TimelineRow> {
    let faults = checked
        .metadata()
        .faults
        .iter()
        .flat_map(|fault| fault_rows(fault, checked.metadata().nodes));
    let mut placed: Vec<PlacedRow> = faults.map(|row| (first_at(&traced, row.ns), row)).collect();
    if !checked.violations().is_empty() {
        placed.extend(steps(checked, &traced));
    }
    placed.order_by_key(|(position, row)| (*position, row.ns));
    let mut rows = Vec::new();
    let mut traced = traced.into_iter();
    let mut taken = 0;
    for (position, row) in placed {
        rows.extend(traced.by_ref().take(position - taken));
        taken = position;
        rows.push(row);
    }
    rows.extend(traced);
    rows
}

/// The position of the first row that is not before a time.
fn first_at(rows: &[TimelineRow], ns: i64) -> usize {
    rows.partition_point(|row| row.ns < ns)
}

/// The beginning and the end of a fault, unless the trace has them.
fn fault_rows(fault: &FaultRecord, nodes: &[Name]) -> Vec<TimelineRow> {
    let name = |node: u32| nodes.get(node as usize).map_or("", Name::as_str);
    let (place, event, detail) = match &fault.kind {
        FaultKind::Partition(links) => {
            let mut unreachable: BTreeMap<u32, Vec<&str>> = BTreeMap::new();
            for (from, to) in links {
                unreachable.entry(*from).or_default().push(name(*to));
            }
            let cuts = unreachable
                .iter()
                .map(|(from, to)| format!("{} cannot reach {}", name(*from), to.join(", ")));
            ("", "partition", cuts.collect::<Vec<_>>().join("; "))
        }
        FaultKind::Clock {
            node,
            jump_ns,
            drift_ppm,
        } => (
            name(*node),
            "clock",
            format!(
                "off by {} µs, with a drift of {drift_ppm} ppm",
                jump_ns / 1_000
            ),
        ),
        _ => return Vec::new(),
    };
    let row = |at: TimeNs, edge| {
        TimelineRow::new(
            at.cast_signed(),
            Category::Fault,
            place,
            event,
            format!("{edge}: {detail}"),
        )
    };
    [row(fault.began, "begins")]
        .into_iter()
        .chain(fault.ended.map(|at| row(at, "ends")))
        .collect()
}

/// The steps of the leading violation. An operation has a row before its request, and one after its response.
fn steps(checked: &dyn AnyCheckedHistory, traced: &[TimelineRow]) -> Vec<PlacedRow> {
    let moments = checked.violation(checked.lead()).timeline().moments;
    let expected: BTreeMap<OpId, String> = checked
        .violation(checked.lead())
        .expected()
        .into_iter()
        .gather();
    let number = |op| {
        moments
            .iter()
            .find(|moment| moment.what == MomentKind::Operation(op))?
            .label
            .parse()
            .ok()
    };
    let mut placed: Vec<PlacedRow> = Vec::new();
    let mut previous = 0;
    for (step, moment) in moments.iter().enumerate() {
        let row = |at: TimeNs, place, text| {
            TimelineRow::new(
                at.cast_signed(),
                Category::Proof,
                place,
                &format!("step {}", moment.label),
                text,
            )
        };
        match moment.what {
            MomentKind::Operation(op) => {
                let operation = checked.operation(op);
                let client = checked.metadata().clients[operation.client as usize].as_str();
                let [request, response] = checked.exchange(op, &number);
                previous = operation.invoked;
                placed.push(beside_message(
                    traced,
                    TO,
                    TimelineRow {
                        step: Some(step),
                        ..row(operation.invoked, client, request)
                    },
                ));
                let wrong = expected
                    .get(&op)
                    .map_or_else(String::new, |expected| format!("; it should {expected}"));
                let end = operation
                    .completed
                    .map(|at| row(at, client, format!("→ {response}{wrong}")));
                placed.extend(end.map(|row| beside_message(traced, FROM, row)));
            }
            MomentKind::Fault(index) => {
                let fault = &checked.metadata().faults[index];
                // A fault that began before the previous step shows at the next message that it hit.
                let mut times = [fault.began]
                    .into_iter()
                    .chain(fault.first.iter().map(|message| message.at));
                let row = row(
                    times.find(|at| *at >= previous).unwrap_or(previous),
                    "",
                    moment.text.clone(),
                );
                placed.push((
                    first_at(traced, row.ns),
                    TimelineRow {
                        step: Some(step),
                        ..row
                    },
                ));
            }
            MomentKind::LeftOut(_) => {}
        }
    }
    placed
}

/// Places a row before what its client sent at its time, or after what that received.
fn beside_message(traced: &[TimelineRow], arrow: &str, row: TimelineRow) -> PlacedRow {
    let first = first_at(traced, row.ns);
    let mut simultaneous = traced[first..]
        .iter()
        .take_while(|other| other.ns == row.ns);
    let found = simultaneous.position(|other| {
        other.place == row.place && other.peer.as_ref().is_some_and(|peer| peer.0 == arrow)
    });
    (
        found.map_or(first, |offset| first + offset + usize::from(arrow == FROM)),
        row,
    )
}
