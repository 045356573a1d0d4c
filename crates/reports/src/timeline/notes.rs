//! What a report has to say from a trace: what faults did to files, which thread failed, and what limits have cut.

use std::collections::BTreeMap;

use sibcheck_base::{
    numbers::count, outside::Outside, readable::shortened, sorting::Gather as _, traceback,
};
use sibcheck_checkers::{AnyCheckedHistory, explanation::moment, history::Clock};
use sibcheck_simulator::trace::{self, Annotation, AnnotationKind, Fate, TraceEvent};

use crate::words::wrapped;

/// The most notes on files, and the characters of each. The timeline has them all.
const MAX_FILE_NOTES: usize = 4;
const MAX_NOTE_LENGTH: usize = 400;

/// The notes on a run, one line each.
pub fn notes(checked: &dyn AnyCheckedHistory, trace: &[TraceEvent]) -> Vec<String> {
    let mut notes = on_files(checked, trace);
    notes.extend(first_thread_error(trace, i64::MAX));
    for limit in trace::annotations(trace, AnnotationKind::Limit) {
        if !notes.contains(&limit.text) {
            notes.push(limit.text.clone());
        }
    }
    let omitted =
        trace::messages(trace).filter(|event| event.is_omitted && event.fate == Fate::Sent);
    let abridged = omitted.count() as u64;
    notes.extend((abridged > 0).then(|| {
        format!(
            "the trace is full, so the text of {} was cut",
            count(abridged, "long message")
        )
    }));
    notes.iter().map(|note| Outside(note).to_string()).collect()
}

/// Those notes that may explain a finding: what faults did to files, and the first error of a thread.
pub fn causes(checked: &dyn AnyCheckedHistory, trace: &[TraceEvent]) -> Vec<String> {
    let all = on_files(checked, trace)
        .into_iter()
        .chain(first_thread_error(trace, end_of_proof(checked)));
    all.map(|note| Outside(note).to_string()).collect()
}

/// The time of the last step of a proof. Nothing after it is its cause.
fn end_of_proof(checked: &dyn AnyCheckedHistory) -> i64 {
    let violations = checked.violations();
    let lead = violations.get(checked.lead());
    let evidence = lead.iter().flat_map(|lead| lead.evidence);
    let ends = evidence.map(|op| checked.operation(*op));
    let end = ends.map(|op| op.completed.unwrap_or(op.invoked)).max();
    end.map_or(i64::MAX, u64::cast_signed)
}

/// The first panic or traceback that a log has begun by `end`, with its message and its innermost frame of the user's code.
fn first_thread_error(trace: &[TraceEvent], end: i64) -> Option<String> {
    let mut logs = BTreeMap::<_, Vec<_>>::new();
    for line in trace::annotations(trace, AnnotationKind::Log) {
        logs.entry(&line.node).or_default().push(line);
    }
    let errors = logs.values().filter_map(|lines| {
        let texts: Vec<&str> = lines.iter().map(|line| &*line.text).collect();
        let (at, summary) = traceback::first(&texts)?;
        Some((lines[at], summary))
    });
    let (Annotation { ns, node, .. }, summary) = errors
        .filter(|(line, _)| line.ns <= end)
        .min_by_key(|(line, _)| line.ns)?;
    let when = u64::try_from(*ns).map_or_else(
        |_| "at its start,".to_owned(),
        |ns| moment(Clock::Nanoseconds, ns),
    );
    Some(shortened(
        &format!("{when} {node} logged an error: {summary}"),
        MAX_NOTE_LENGTH,
    ))
}

/// The last operations of a run that a failure has ended, with the faults among and after them.
pub fn last_steps(checked: &dyn AnyCheckedHistory, most: usize, width: usize) -> String {
    let mut text = match checked.metadata().operation_count {
        0 => "it failed before the first operation".to_owned(),
        all if all > most => format!(
            "it failed after {}, of which the last {most}:",
            count(all as u64, "operation")
        ),
        all => format!("it failed after {}:", count(all as u64, "operation")),
    };
    for moment in checked.last_moments(most) {
        text = text + "\n" + &wrapped(&moment.line(), "  ", "     ", width.saturating_sub(2));
    }
    text
}

/// The last effects on files before the proof ends. Those that changed a file take precedence over the points of crashes.
fn on_files(checked: &dyn AnyCheckedHistory, trace: &[TraceEvent]) -> Vec<String> {
    let end = end_of_proof(checked);
    let effects = trace.iter().filter_map(|event| match event {
        TraceEvent::Annotation(effect)
            if matches!(
                effect.kind,
                AnnotationKind::Files | AnnotationKind::CrashPoint
            ) =>
        {
            Some(effect)
        }
        _ => None,
    });
    let mut effects: Vec<_> = effects
        .filter(|effect| effect.ns <= end)
        .enumerate()
        .collect();
    effects.sort_by_key(|(_, effect)| effect.kind == AnnotationKind::Files);
    let omitted = effects.len().saturating_sub(MAX_FILE_NOTES);
    let shown: BTreeMap<_, _> = effects.drain(omitted..).gather();
    let note = |Annotation { ns, node, text, .. }: &&Annotation| {
        shortened(
            &format!(
                "{} {node} {text}",
                moment(Clock::Nanoseconds, ns.unsigned_abs())
            ),
            MAX_NOTE_LENGTH,
        )
    };
    let more = (omitted > 0).then(|| {
        format!(
            "the timeline has {} on files",
            count(omitted as u64, "more effect")
        )
    });
    shown.values().map(note).chain(more).collect()
}
