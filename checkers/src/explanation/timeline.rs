//! The timeline of a proof: its relevant operations and, between them, the relevant faults.
//!
//! The relevant operations are the evidence, the sources of its contexts, and their sources in
//! turn. Faults are shown, but no verdict depends on them. A fault is relevant if it affected
//! something during these operations, or may have.

use std::collections::BTreeSet;

use serde_json::{Value as Json, json};
use sibcheck_base::{numbers::plural, sorting::Gather as _};

use super::Describer;
use crate::{
    format::fault_as_json,
    history::{AffectedMessage, FaultKind, FaultRecord, History, OpId, Party, TimeNs},
    object::Object,
    relations::{MAX_OPERATIONS, Relation},
    sorting::Order,
    verdict::Violation,
};

/// The largest number of faults that are listed.
const MAX_FAULTS: usize = 12;

/// A proof in order of time.
#[derive(Clone, Debug)]
pub struct Timeline {
    /// The lines of the timeline.
    pub moments: Vec<Moment>,
    /// The links between the operations, by their numbers:
    /// `1 is before 2 in real time; 3 read what 1 wrote`. Empty if no link needs to be shown.
    pub links: String,
}

/// One line of a timeline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Moment {
    /// `2` for an operation, `2a` for the first fault after it, empty for omitted items.
    pub label: String,
    /// What happened, with the time.
    pub text: String,
    /// The kind of line.
    pub what: MomentKind,
}

/// What a line of a timeline describes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MomentKind {
    /// This operation.
    Operation(OpId),
    /// A fault, by its position in [`History::faults`].
    Fault(usize),
    /// This many operations or faults that are not listed.
    LeftOut(usize),
}

impl Moment {
    /// The line as reports print it: `2a. at 61 ms n3 crashed …`
    pub fn line(&self) -> String {
        match self.what {
            MomentKind::LeftOut(_) => self.text.clone(),
            _ => format!("{}. {}", self.label, self.text),
        }
    }
}

impl<A: Object> Violation<A> {
    /// The proof in order of time. O(operations shown² × siblings + faults).
    pub fn timeline(&self, history: &History<A>) -> Timeline {
        let all = self.relevant_operations(history);
        let listed = self.listed_operations(&all);
        let mut moments = Vec::new();
        let mut next = 0;
        for (place, op) in all.iter().enumerate().filter(|(_, op)| listed.contains(op)) {
            moments.extend(left_out(place - next, "operation"));
            next = place + 1;
            let line = A::proof_line(history, self, *op, &|source| number(&listed, source));
            moments.push(Moment {
                label: line
                    .label
                    .unwrap_or_else(|| number(&listed, *op).unwrap_or(0).to_string()),
                text: Describer::new(history).line(*op, &line.text),
                what: MomentKind::Operation(*op),
            });
        }
        moments.extend(left_out(all.len() - next, "operation"));
        let operations = listed.iter().map(|op| &history.operations[op.at()]);
        let begin = operations.clone().map(|op| op.invoked).min();
        let end = operations
            .map(|op| op.completed.unwrap_or(op.invoked))
            .max();
        if let Some(span) = begin.zip(end) {
            add_faults(history, (&listed, 0), span, &mut moments);
        }
        let links =
            A::proof(history, self).unwrap_or_else(|| self.describe_links(history, &listed));
        Timeline { moments, links }
    }

    /// The timeline as JSON. Faults have the same form as in history files.
    pub(super) fn timeline_as_json(&self, history: &History<A>) -> Json {
        let moments = self.timeline(history).moments.into_iter();
        let entries = moments.map(|moment| match moment.what {
            MomentKind::Operation(op) => {
                json!({"label": moment.label, "op": op, "text": moment.text})
            }
            MomentKind::Fault(at) => json!({
                "label": moment.label,
                "fault": fault_as_json(history, at),
                "text": moment.text,
            }),
            MomentKind::LeftOut(number) => json!({"left_out": number, "text": moment.text}),
        });
        entries.collect()
    }

    /// The evidence and all direct and indirect sources of its contexts, in the order of
    /// invocation. O(relevant operations · log).
    fn relevant_operations(&self, history: &History<A>) -> Vec<OpId> {
        let mut found: BTreeSet<OpId> = self.evidence.iter().copied().gather();
        let mut open = self.evidence.clone();
        while let Some(op) = open.pop() {
            let sources = history.operations[op.at()].action.sources();
            open.extend(sources.iter().filter(|source| found.insert(**source)));
        }
        found.into_iter().collect()
    }

    /// The relevant operations that are listed, in order.
    fn listed_operations(&self, all: &[OpId]) -> Vec<OpId> {
        if all.len() <= MAX_OPERATIONS {
            all.to_vec()
        } else {
            self.listed_evidence()
        }
    }

    /// The links of the proof in words. Context links are left out, since their operations show
    /// them already.
    fn describe_links(&self, history: &History<A>, listed: &[OpId]) -> String {
        let links = self.links(history).into_iter().filter_map(|link| {
            let from = number(listed, link.from)?;
            let to = number(listed, link.to)?;
            (link.relation != Relation::Context).then(|| link.relation.describe(from, to))
        });
        links.collect::<Vec<_>>().join("; ")
    }
}

/// The number, from 1, of an operation among those that are listed.
fn number(listed: &[OpId], op: OpId) -> Option<usize> {
    listed.binary_search(&op).ok().map(|place| place + 1)
}

fn left_out(number: usize, what: &str) -> Option<Moment> {
    (number > 0).then(|| Moment {
        label: String::new(),
        text: format!("… {number} more {what}{}", plural(number as u64)),
        what: MomentKind::LeftOut(number),
    })
}

/// The last operations of a history, and the faults among and after them, or else the last one.
pub(crate) fn last_moments<A: Object>(history: &History<A>, most: usize) -> Vec<Moment> {
    let skipped = history.operations.len().saturating_sub(most);
    let listed: Vec<OpId> = OpId::all(history.operations.len()).skip(skipped).collect();
    let moment = |(number, op): (usize, &OpId)| Moment {
        label: number.to_string(),
        text: Describer::new(history).step(*op).text,
        what: MomentKind::Operation(*op),
    };
    let mut moments = (skipped + 1..).zip(&listed).map(moment).collect();
    let first = match listed.first() {
        Some(op) if skipped > 0 => history.operations[op.at()].invoked,
        _ => 0,
    };
    // A cluster that has not recovered may fail long after its last fault.
    let faults = history.faults.iter().filter(|fault| is_step(fault));
    let begin = faults
        .map(|fault| fault.began)
        .max()
        .map_or(first, |last| last.min(first));
    add_faults(
        history,
        (&listed, skipped),
        (begin, TimeNs::MAX),
        &mut moments,
    );
    moments
}

/// Whether a fault can be a step of a proof. A report takes those inside a node from the trace, which says what they did.
fn is_step(fault: &FaultRecord) -> bool {
    let is_inside = matches!(
        fault.kind,
        FaultKind::DiskError(_) | FaultKind::Corruption(_) | FaultKind::Action(_)
    );
    !is_inside && (fault.messages > 0 || is_relevant_restart(fault))
}

/// Whether a node may have forgotten something. A power loss takes a program's memory, even if its files were synced.
fn is_relevant_restart(fault: &FaultRecord) -> bool {
    fault.may_have_forgotten() || matches!(fault.kind, FaultKind::PowerLoss(_))
}

/// Inserts the faults that affected something in a span of time, or may have, each after the operation that it followed. The
/// numbers of the `listed` operations follow those of `skipped` ones.
fn add_faults<A: Object>(
    history: &History<A>,
    (listed, skipped): (&[OpId], usize),
    (begin, end): (TimeNs, TimeNs),
    moments: &mut Vec<Moment>,
) {
    let nodes: BTreeSet<u32> = listed
        .iter()
        .map(|op| history.operations[op.at()].node)
        .gather();
    let mut faults: Vec<(TimeNs, usize, String)> = (0..)
        .zip(&history.faults)
        .filter(|(_, fault)| is_step(fault))
        .filter_map(|(at, fault)| {
            let within = FaultInSpan {
                fault,
                begin,
                end,
                nodes: &nodes,
            };
            Some((
                within.shows_at()?,
                at,
                Describer::new(history).fault(&within),
            ))
        })
        .collect();
    faults.order_by_key(|(time, at, _)| (*time, *at));
    // Faults that overlap may have had the same effects.
    let mut seen = BTreeSet::new();
    faults.retain(|(_, _, text)| seen.insert(text.clone()));
    let more = faults.len().saturating_sub(MAX_FAULTS);
    faults.truncate(MAX_FAULTS);
    for (time, at, text) in faults {
        let earlier = |moment: &Moment| match moment.what {
            MomentKind::Operation(op) => history.operations[op.at()].invoked <= time,
            MomentKind::Fault(_) => true,
            MomentKind::LeftOut(_) => false,
        };
        let place = moments
            .iter()
            .rposition(earlier)
            .map_or(0, |before| before + 1);
        let number =
            skipped + listed.partition_point(|op| history.operations[op.at()].invoked <= time);
        let same = |moment: &&Moment| {
            let of_fault = matches!(moment.what, MomentKind::Fault(_));
            of_fault && moment.label.trim_end_matches(char::is_alphabetic) == number.to_string()
        };
        let letter = moments.iter().filter(same).count();
        let letter = char::from(b'a' + u8::try_from(letter).unwrap_or(25).min(25));
        let moment = Moment {
            label: format!("{number}{letter}"),
            text,
            what: MomentKind::Fault(at),
        };
        moments.insert(place, moment);
    }
    moments.extend(left_out(more, "fault"));
}

/// A fault, restricted to a span of time.
pub(super) struct FaultInSpan<'h> {
    pub(super) fault: &'h FaultRecord,
    begin: TimeNs,
    end: TimeNs,
    /// The nodes of the steps.
    nodes: &'h BTreeSet<u32>,
}

impl FaultInSpan<'_> {
    /// The number of messages that it affected during the span, or may have, and those of them that are known.
    pub(super) fn messages(&self) -> (u64, &[AffectedMessage]) {
        let first = self.fault.first.as_slice();
        let from = first.partition_point(|message| message.at < self.begin);
        let to = first.partition_point(|message| message.at <= self.end);
        let within = first.get(from..to).unwrap_or_default();
        if to == first.len() {
            let unknown = self.fault.messages.saturating_sub(first.len() as u64);
            return (within.len() as u64 + unknown, within);
        }
        (within.len() as u64, within)
    }

    /// The messages to name, in their order: first those between the nodes of the steps, and of a failure the last ones.
    pub(super) fn nearest(&self, most: usize) -> Vec<AffectedMessage> {
        let is_elsewhere =
            |party| matches!(party, Party::Node(node) if !self.nodes.contains(&node));
        let mut all = self.messages().1.to_vec();
        if self.end == TimeNs::MAX {
            all.reverse();
        } else {
            all.order_by_key(|message| {
                (
                    is_elsewhere(message.from) || is_elsewhere(message.to),
                    message.at,
                )
            });
        }
        all.truncate(most);
        all.order_by_key(|message| message.at);
        all
    }

    /// When it first had an effect during the span; `None` if it had none.
    fn shows_at(&self) -> Option<TimeNs> {
        use crate::history::FaultKind as Kind;

        let (messages, known) = self.messages();
        let lost =
            is_relevant_restart(self.fault) && (self.begin..=self.end).contains(&self.fault.began);
        let lasts = self.fault.ended.is_none_or(|ended| ended >= self.begin);
        if self.fault.began > self.end || !lasts || (messages == 0 && !lost) {
            return None;
        }
        match self.fault.kind {
            Kind::Reorder | Kind::Loss | Kind::ClientLoss | Kind::ServiceLoss | Kind::Duplicate => {
                Some(
                    known
                        .first()
                        .map_or(self.fault.began.max(self.begin), |message| message.at),
                )
            }
            Kind::Partition(_)
            | Kind::Crash(_)
            | Kind::PowerLoss(_)
            | Kind::DiskLoss(_)
            | Kind::OldDisk(_)
            | Kind::Stop(_)
            | Kind::Upgrade(_)
            | Kind::Pause(_)
            | Kind::Leave(_)
            | Kind::DiskError(_)
            | Kind::Corruption(_)
            | Kind::Action(_)
            | Kind::Clock { .. } => Some(self.fault.began),
        }
    }
}
