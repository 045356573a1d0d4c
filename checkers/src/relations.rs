//! Relations: the links between the operations of a violation's evidence, as data.
//!
//! A proof rests on an order of its operations. Each link of this order is of one of four kinds.
//! Reports show them beside the sentence, and the JSON beside the evidence:
//!
//! - *visibility*: a read returned a write;
//! - *context*: a write's context was made of an answer;
//! - *program order*: a client had the answer of one operation when it invoked another;
//! - *real time*: an operation had completed when another client invoked its own.
//!
//! Visibility and context links are listed for all evidence; the other two only where the finding
//! rests on them.

use std::collections::BTreeSet;

use serde::Serialize;

use crate::{
    history::{Action, Actions, History, OpId, Operation, Sibling, Status, Write},
    object_model::ObjectModel,
    verdict::{Checkable, SiblingFinding, Violation},
};

/// Why one operation comes before another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Relation {
    /// The second is a read that returned the first.
    Visibility,
    /// The second is a write whose context was made of the first one's answer.
    Context,
    /// One client had the first one's answer when it invoked the second.
    ProgramOrder,
    /// The first had completed when another client invoked the second.
    RealTime,
}

impl Relation {
    /// The name for people.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Visibility => "seen by",
            Self::Context => "context",
            Self::ProgramOrder => "program order",
            Self::RealTime => "real time",
        }
    }

    /// The relation between two steps with these numbers, in a few words.
    pub fn describe(self, from: usize, to: usize) -> String {
        match self {
            Self::Visibility => format!("step {to} read what step {from} wrote"),
            Self::Context => format!("step {to} has the context of step {from}"),
            Self::ProgramOrder => format!("step {from} precedes step {to} in program order"),
            Self::RealTime => format!("step {from} precedes step {to} in real time"),
        }
    }
}

/// One link of a proof.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Link {
    /// The operation that comes first.
    pub from: OpId,
    /// The operation that comes after it.
    pub to: OpId,
    /// The reason for this order.
    pub relation: Relation,
}

/// The largest number of operations whose links are listed. Of more evidence, only the first and
/// last operations are used.
pub(crate) const MAX_OPERATIONS: usize = 30;

impl<A: Checkable> Violation<A> {
    /// The evidence that is listed one by one: all of it, or only the first and last operations if
    /// there are too many.
    pub(crate) fn listed_evidence(&self) -> Vec<OpId> {
        let few = MAX_OPERATIONS / 2;
        match self.evidence.len() {
            0..=MAX_OPERATIONS => self.evidence.clone(),
            many => [&self.evidence[..few], &self.evidence[many - few..]].concat(),
        }
    }
}

/// The links of a proof about siblings.
pub(crate) fn links(violation: &Violation, history: &History) -> Vec<Link> {
    let mut links = BTreeSet::new();
    let mut link = |from: OpId, to: OpId, relation| {
        links.insert((to, from, relation));
    };
    let evidence = violation.listed_evidence();
    for &to in &evidence {
        for &from in &evidence {
            if let Some(relation) = direct(history, from, to) {
                link(from, to, relation);
            }
        }
    }
    for (from, to) in violation.rests_on(history) {
        if direct(history, from, to).is_none()
            && let Some(relation) = precedes(history, from, to)
        {
            link(from, to, relation);
        }
    }
    let link = |(to, from, relation)| Link { from, to, relation };
    links.into_iter().map(link).collect()
}

impl Violation {
    /// The pairs of operations whose order in time the finding rests on.
    fn rests_on(&self, history: &History) -> Vec<(OpId, OpId)> {
        match self.finding {
            SiblingFinding::SiblingDropped {
                read,
                write,
                seen_by,
                ..
            }
            | SiblingFinding::UpdateLost {
                read,
                write,
                seen_by,
                ..
            } => {
                let mut pairs = vec![(seen_by.unwrap_or(write), read)];
                if history.header.model == ObjectModel::Replica {
                    pairs.extend(self.evidence.iter().map(|other| (*other, write)));
                }
                pairs
            }
            SiblingFinding::Resurrected { read, seen_by, .. } => vec![(seen_by, read)],
            SiblingFinding::FalseDominance { lower, upper } => match history.header.model {
                ObjectModel::Replica => vec![(upper, lower)],
                ObjectModel::Context => Vec::new(),
            },
            SiblingFinding::CounterNotGrown { earlier, later } => vec![(earlier, later)],
            SiblingFinding::WriteMissed { read, write, .. } => vec![(write, read)],
            SiblingFinding::ContextShrank { earlier, read }
            | SiblingFinding::ReadWentBack { earlier, read, .. } => vec![(earlier, read)],
            SiblingFinding::WritesReordered { missed, saw, .. } => vec![(missed, saw)],
            SiblingFinding::ReadNotFollowed { seen_by, saw, .. } => vec![(seen_by, saw)],
            SiblingFinding::CauseMissed { ref chain, .. }
            | SiblingFinding::CausalCycle { ref chain, .. } => {
                chain.windows(2).map(|pair| (pair[0], pair[1])).collect()
            }
            SiblingFinding::RegisterWentBack {
                read,
                first_done,
                begun,
                done,
                ..
            } => {
                let first = first_done.map(|first| (first, begun));
                first.into_iter().chain([(done, read)]).collect()
            }
            SiblingFinding::ThinAir { .. }
            | SiblingFinding::Duplicate { .. }
            | SiblingFinding::Dominated { .. }
            | SiblingFinding::TooManySiblings { .. }
            | SiblingFinding::Diverged { .. }
            | SiblingFinding::ClockNotAbove { .. }
            | SiblingFinding::NotAdvanced { .. }
            | SiblingFinding::SharedVersion { .. }
            | SiblingFinding::VersionChanged { .. }
            | SiblingFinding::OrderedAnswer { .. }
            | SiblingFinding::ContextOmitsDot { .. }
            | SiblingFinding::DotInOwnPast { .. }
            | SiblingFinding::ReadsCross { .. }
            | SiblingFinding::RegisterSplit { .. }
            | SiblingFinding::RegisterCircle { .. } => Vec::new(),
        }
    }
}

/// The link that the two operations themselves show: visibility or context.
fn direct(history: &History, from: OpId, to: OpId) -> Option<Relation> {
    let first = operation(history, from);
    let second = operation(history, to);
    match (&first.action, &second.action) {
        (_, Action::Write(write)) if write.sources.contains(&from) => {
            let is_used =
                history.header.model == ObjectModel::Context || second.observation().is_some();
            is_used.then_some(Relation::Context)
        }
        (Action::Write(write), Action::Read(read)) if first.key == second.key => {
            let returned = |sibling: &Sibling| is_of(sibling, write);
            let explained = first.status != Status::Fail && first.invoked <= completed(second);
            let returned = explained && read.siblings.iter().any(returned);
            returned.then_some(Relation::Visibility)
        }
        _ => None,
    }
}

fn is_of(sibling: &Sibling, write: &Write) -> bool {
    sibling.tombstone == write.tombstone
        && sibling.value.tag == write.value.tag
        && (write.tombstone || sibling.value.data == write.value.data)
}

/// The relation by which one operation precedes another in time, if it does.
pub(crate) fn precedes<A: Actions>(history: &History<A>, from: OpId, to: OpId) -> Option<Relation> {
    let first = operation(history, from);
    let second = operation(history, to);
    let one_client = first.client == second.client;
    let at_once = one_client && from < to;
    let done = first.acknowledged()?;
    let before = done < second.invoked || at_once && done == second.invoked;
    before.then_some(if one_client {
        Relation::ProgramOrder
    } else {
        Relation::RealTime
    })
}

fn completed(op: &Operation) -> u64 {
    op.completed.unwrap_or(u64::MAX)
}

fn operation<A: Actions>(history: &History<A>, op: OpId) -> &Operation<A> {
    &history.operations[op.at()]
}
