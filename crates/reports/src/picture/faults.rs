//! The faults that a picture shows, as spans of time on the lanes of nodes.

use std::time::Duration;

use sibcheck_base::numbers::count;
use sibcheck_checkers::{
    AnyCheckedHistory,
    explanation::MomentKind,
    history::{self, FaultKind, Party, TimeNs},
};

use super::steps::Steps;

/// A fault on the lanes of the nodes that it hit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Span {
    /// What it did.
    pub kind: SpanKind,
    /// The lanes of the nodes that it hit; none if it hit messages only.
    pub lanes: Vec<usize>,
    /// When it began.
    pub begin: TimeNs,
    /// When it ended; `None` if it lasted until the end of the run.
    pub end: Option<TimeNs>,
    /// Its label among the steps, as in `1a`.
    pub label: String,
    /// What it did, in a sentence.
    pub text: String,
    /// What was lost with it or how it was, in a few words; empty if there is nothing to say.
    pub detail: String,
}

impl Span {
    /// The lanes after which a partition has a wall, each with whether it blocks what goes to the right, and to the
    /// left.
    pub fn walls(&self, lanes: usize) -> impl Iterator<Item = (usize, bool, bool)> + '_ {
        let cut = match &self.kind {
            SpanKind::Partition(cut) => cut.as_slice(),
            _ => &[],
        };
        (0..lanes.saturating_sub(1))
            .map(|left| {
                let blocks = |from, to| cut.contains(&(from, to));
                (left, blocks(left, left + 1), blocks(left + 1, left))
            })
            .filter(|(_, there, back)| *there || *back)
    }
}

/// What a fault did.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SpanKind {
    /// It hit messages: they were lost, late or doubled.
    Messages,
    /// Messages did not pass these links, each from one lane to another.
    Partition(Vec<(usize, usize)>),
    /// The node crashed and forgot something, or may have.
    Crash,
    /// The node lost power, and with it what it had not synced.
    PowerLoss,
    /// The node lost its disk.
    DiskLoss,
    /// The disk of the node was replaced by an old copy.
    OldDisk,
    /// The node was ended in good order.
    Stop,
    /// The same, and it came back as the new program.
    Upgrade,
    /// The node stood still.
    Pause,
    /// The node was no member of the cluster.
    Leave,
    /// Something with this name happened inside a node.
    Event(&'static str),
    /// The node's clock was wrong.
    Clock,
}

impl SpanKind {
    /// What happened, in a word or two.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Messages => "messages hit",
            Self::Partition(_) => "partition",
            Self::Crash => "crash",
            Self::PowerLoss => "power loss",
            Self::DiskLoss => "disk lost",
            Self::OldDisk => "old disk",
            Self::Stop => "stop",
            Self::Upgrade => "upgrade",
            Self::Pause => "pause",
            Self::Leave => "left",
            Self::Clock => "wrong clock",
            Self::Event(name) => name,
        }
    }

    /// Whether the node was away, and came back at the end.
    pub const fn restarts(&self) -> bool {
        matches!(
            self,
            Self::Crash
                | Self::PowerLoss
                | Self::DiskLoss
                | Self::OldDisk
                | Self::Stop
                | Self::Upgrade
        )
    }
}

/// A fault of a history that is to be drawn.
pub(super) struct DrawnFault<'j> {
    pub(super) fault: &'j history::FaultRecord,
    label: String,
    text: String,
}

/// The faults that the proof lists, or those that affected something while these operations were in flight.
pub(super) fn of<'j>(
    checked: &'j dyn AnyCheckedHistory,
    violation: Option<usize>,
    steps: &Steps,
) -> Vec<DrawnFault<'j>> {
    if let Some(at) = violation {
        let moments = checked.violation(at).timeline().moments.into_iter();
        return moments
            .filter_map(|moment| match moment.what {
                MomentKind::Fault(at) => Some(DrawnFault {
                    fault: checked.metadata().faults.get(at)?,
                    label: moment.label,
                    text: moment.text,
                }),
                MomentKind::Operation(_) | MomentKind::LeftOut(_) => None,
            })
            .collect();
    }
    let (begin, end) = steps.span;
    let faults = checked.metadata().faults.iter();
    let overlapping = faults.filter(|fault| {
        fault.may_have_affected()
            && fault.began <= end
            && fault.ended.is_none_or(|ended| ended >= begin)
    });
    let unlabelled = |fault| DrawnFault {
        fault,
        label: String::new(),
        text: String::new(),
    };
    overlapping.map(unlabelled).take(12).collect()
}

/// What a node lost when it ended, or how wrong its clock was.
fn detail(fault: &history::FaultRecord) -> String {
    match (&fault.kind, fault.unsynced) {
        (FaultKind::Crash(_), Some(0)) => "nothing lost".to_owned(),
        (FaultKind::Crash(_), Some(records)) => format!("{} lost", count(records, "record")),
        (FaultKind::PowerLoss(_), Some(files)) if files > 0 => {
            format!("{} rolled back", count(files, "file"))
        }
        (FaultKind::Clock { jump_ns, .. }, _) if *jump_ns != 0 => {
            let sign = if *jump_ns < 0 { '-' } else { '+' };
            format!("{sign}{:?}", Duration::from_nanos(jump_ns.unsigned_abs()))
        }
        _ => String::new(),
    }
}

impl DrawnFault<'_> {
    /// The nodes that it hit.
    pub(super) fn nodes(&self) -> Vec<u32> {
        match &self.fault.kind {
            FaultKind::Reorder
            | FaultKind::Loss
            | FaultKind::ClientLoss
            | FaultKind::ServiceLoss
            | FaultKind::Duplicate => Vec::new(),
            FaultKind::Partition(cut) => {
                let mut nodes: Vec<u32> = cut.iter().flat_map(|(from, to)| [*from, *to]).collect();
                nodes.sort_unstable();
                nodes.dedup();
                nodes
            }
            FaultKind::Crash(node)
            | FaultKind::PowerLoss(node)
            | FaultKind::DiskLoss(node)
            | FaultKind::OldDisk(node)
            | FaultKind::Stop(node)
            | FaultKind::Upgrade(node)
            | FaultKind::Pause(node)
            | FaultKind::Leave(node)
            | FaultKind::DiskError(node)
            | FaultKind::Corruption(node)
            | FaultKind::Action(node)
            | FaultKind::Clock { node, .. } => vec![*node],
        }
    }

    pub(super) fn span(self, place: &impl Fn(Party) -> Option<usize>) -> Span {
        let node = |node: &u32| place(Party::Node(*node));
        let kind = match &self.fault.kind {
            FaultKind::Reorder
            | FaultKind::Loss
            | FaultKind::ClientLoss
            | FaultKind::ServiceLoss
            | FaultKind::Duplicate => SpanKind::Messages,
            FaultKind::Partition(cut) => {
                let cut = cut.iter();
                let cut = cut.filter_map(|(from, to)| Some((node(from)?, node(to)?)));
                SpanKind::Partition(cut.collect())
            }
            FaultKind::Crash(_) => SpanKind::Crash,
            FaultKind::PowerLoss(_) => SpanKind::PowerLoss,
            FaultKind::DiskLoss(_) => SpanKind::DiskLoss,
            FaultKind::OldDisk(_) => SpanKind::OldDisk,
            FaultKind::Stop(_) => SpanKind::Stop,
            FaultKind::Upgrade(_) => SpanKind::Upgrade,
            FaultKind::Pause(_) => SpanKind::Pause,
            FaultKind::Leave(_) => SpanKind::Leave,
            FaultKind::Clock { .. } => SpanKind::Clock,
            FaultKind::DiskError(_) => SpanKind::Event("disk error"),
            FaultKind::Corruption(_) => SpanKind::Event("flipped bit"),
            FaultKind::Action(_) => SpanKind::Event("action"),
        };
        Span {
            detail: detail(self.fault),
            kind,
            lanes: self.nodes().iter().filter_map(node).collect(),
            begin: self.fault.began,
            end: self.fault.ended,
            label: self.label,
            text: self.text,
        }
    }
}
