//! Turns findings into sentences that use the names of the history.

mod expected;
mod faults;
mod replicas;
mod sibling_findings;
mod sibling_phrases;
mod siblings;
mod timeline;
mod times;
mod unknown;

use std::{
    borrow::Cow,
    fmt::{self, Display},
};

use serde_json::{Value as Json, json};
use sibcheck_base::numbers::thousands;

use crate::{
    display,
    figures::VerdictFigures,
    history::{
        Action, Clock, Data, History, NAMELESS, Name, OpId, Operation, Read, ReportedClock,
        Sibling, Status, Version, Write,
    },
    object::{Numbers, Object},
    object_model::ObjectModel,
    relations::Link,
    verdict::{ProofStep, Verdict, Violation},
};

pub(crate) use crate::finding_kinds as kinds;
pub use crate::finding_kinds::{Explanation, FindingKind};
pub(crate) use timeline::last_moments;
pub use timeline::{Moment, MomentKind, Timeline};
pub use times::moment;
pub(crate) use times::time;

/// The largest number of siblings of one answer that are listed.
const SIBLINGS: usize = 10;

/// The largest number of entries of one clock that are listed.
const ENTRIES: usize = 20;

/// The largest number of operations of the evidence that the JSON lists.
const MAX_JSON_STEPS: usize = 1_000;

impl<A: Object> Verdict<A> {
    /// The verdict as JSON with names; it has the same content as the sentences.
    pub fn to_json(&self, history: &History<A>) -> Json {
        let violations: Vec<_> = self.violations.iter().map(|v| v.to_json(history)).collect();
        let unknown: Vec<_> = self.unknown.iter().map(|u| u.to_json(history)).collect();
        let count = |invariant: &crate::verdict::Invariant| {
            let count = self.exercised.count(*invariant);
            (invariant.name().to_owned(), count.into())
        };
        let object = A::info(history);
        let exercised: serde_json::Map<_, _> = object.counted.iter().map(count).collect();
        let mut verdict = json!({
            "object": object.name,
            "outcome": self.outcome,
            "claim": self.claim_name(),
            "replica_monotonic": self.replica_monotonic,
            "violations": violations,
            "unknown": unknown,
            "exercised": exercised,
        });
        let keeps = A::keeps(history, self);
        if !keeps.is_empty() {
            verdict["keeps"] = json!(keeps);
        }
        if let Some(figures) = self.figures.to_json() {
            verdict["figures"] = figures;
        }
        verdict
    }
}

/// The given operations as reports list them, in the given order.
pub fn proof_steps<A: Object>(history: &History<A>, operations: &[OpId]) -> Vec<ProofStep> {
    let describer = Describer::new(history);
    operations.iter().map(|op| describer.step(*op)).collect()
}

impl<A: Object> Violation<A> {
    /// The violation in one line. [`Violation::explanation`] has it as reports show it.
    pub fn sentence(&self, history: &History<A>) -> String {
        A::explain(history, self).to_string()
    }

    /// The name of the anomaly, one sentence, details, and the usual cause.
    pub fn explanation(&self, history: &History<A>) -> Explanation {
        let mut explanation = A::explain(history, self);
        explanation.name_causes(&history.faults);
        explanation
    }

    /// The links of the proof, sorted by the later operation and then by the earlier one.
    /// O(operations² · siblings) of at most 30 operations.
    pub fn links(&self, history: &History<A>) -> Vec<Link> {
        A::links(history, self)
    }

    /// The operations of the evidence, in the order of their invocation.
    pub fn steps(&self, history: &History<A>) -> Vec<ProofStep> {
        proof_steps(history, &self.evidence)
    }

    /// The violation as JSON, with names.
    ///
    /// Long answers and long evidence are cut off, and the JSON says how much is missing.
    pub fn to_json(&self, history: &History<A>) -> Json {
        let evidence = self.evidence.iter().take(MAX_JSON_STEPS);
        let evidence: Vec<ProofStep> = evidence
            .map(|op| Describer::new(history).step(*op))
            .collect();
        let explanation = self.explanation(history);
        let mut json = json!({
            "invariant": self.invariant,
            "key": history.key_name(self.key),
            "sentence": explanation.to_string(),
            "details": explanation.details,
            "usual_cause": explanation.kind.usual_cause,
            "evidence": evidence,
            "evidence_left_out": self.evidence.len() - evidence.len(),
            "links": self.links(history),
            "timeline": self.timeline_as_json(history),
            "more": self.more,
            "finding": self.finding,
        });
        let anomaly = A::anomaly(self);
        if anomaly != self.invariant.into() {
            json["anomaly"] = anomaly.name.into();
        }
        json
    }
}

/// Describes operations with the names of a history, and as part of the given evidence, if any.
struct Describer<'h, A: Object = Action> {
    history: &'h History<A>,
    evidence: &'h [OpId],
}

impl<'h, A: Object> Describer<'h, A> {
    const fn new(history: &'h History<A>) -> Self {
        Self::with_evidence(history, &[])
    }

    const fn with_evidence(history: &'h History<A>, evidence: &'h [OpId]) -> Self {
        Self { history, evidence }
    }

    fn step(&self, id: OpId) -> ProofStep {
        let op = &self.history.operations[id.at()];
        ProofStep {
            op: id,
            client: self.history.client_name(op.client).clone(),
            node: self.history.nodes.get(op.node as usize).cloned(),
            clock: A::info(self.history).clock,
            invoked: op.invoked,
            completed: op.completed,
            text: self.line(id, &A::step(self.history, id, &|_| None)),
        }
    }

    /// One line for an operation: time, client, node, and the `step` with its request and answer.
    fn line(&self, id: OpId, step: &str) -> String {
        format!("at {} {}: {step}", self.when(id), self.who(id))
    }

    /// The time at which an operation was invoked: `2 ms`, or `7` for a position.
    fn when(&self, id: OpId) -> String {
        let invoked = self.history.operations[id.at()].invoked;
        if self.history.header.clock == Clock::Positions {
            invoked.to_string()
        } else {
            time(invoked)
        }
    }

    /// The node of an operation, if the history names it.
    fn named_node(&self, id: OpId) -> Option<&Name> {
        let node = self
            .history
            .nodes
            .get(self.history.operations[id.at()].node as usize);
        node.filter(|node| **node != NAMELESS)
    }

    /// `c1 at n2`
    fn who(&self, id: OpId) -> String {
        let op = &self.history.operations[id.at()];
        let client = display::client(self.history.client_name(op.client));
        match self.named_node(id) {
            Some(node) => format!("{client} at {node}"),
            None => client,
        }
    }
}

impl Describer<'_> {
    /// The request of an operation and its answer.
    fn request_and_response(&self, id: OpId, number: Numbers<'_>) -> [String; 2] {
        let op = self.op(id);
        let request = match &op.action {
            Action::Write(write) => {
                let what = if write.tombstone {
                    "delete".to_owned()
                } else {
                    format!("write {}", self.value(id))
                };
                match self.carried(write, number) {
                    None => what,
                    Some(carried) => format!("{what} {carried}"),
                }
            }
            Action::Read(read) if read.last => "final read".to_owned(),
            Action::Read(_) => "read".to_owned(),
        };
        let response = match (&op.action, op.status) {
            (_, Status::Fail) => "failed".to_owned(),
            (_, Status::Info) => "unknown outcome".to_owned(),
            (Action::Write(write), Status::Ok) => match &write.version {
                Some(version) => format!("ok {}", Notation(version)),
                None => "ok".to_owned(),
            },
            (Action::Read(read), Status::Ok) => {
                let siblings = elided(read.siblings.len(), |at| {
                    let version = read.siblings[at].version.as_ref();
                    let version =
                        version.map_or(String::new(), |version| format!(" {}", Notation(version)));
                    format!("{}{version}", self.sibling(id, at))
                });
                match &read.context {
                    Some(context) => format!("ok [{siblings}] with context {}", Notation(context)),
                    None => format!("ok [{siblings}]"),
                }
            }
        };
        [request, response]
    }

    /// The sources of a write's context, and its content.
    fn carried(&self, write: &Write, number: Numbers<'_>) -> Option<String> {
        let nothing = write.sources.is_empty() && write.context.is_none();
        if nothing && self.history.header.model == ObjectModel::Replica {
            return None;
        }
        let sources = write.sources.iter().map(|source| match number(*source) {
            Some(number) => format!("step {number}"),
            None => self.source(*source),
        });
        let sources: Vec<_> = sources.collect();
        let context = write
            .context
            .as_ref()
            .map_or(String::new(), |c| format!(" {}", Notation(c)));
        Some(match sources.as_slice() {
            [] if write
                .context
                .as_ref()
                .is_some_and(|c| !c.entries().is_empty()) =>
            {
                format!("with a context of unknown origin{context}")
            }
            [] => "with no context".to_owned(),
            [source] if write.sources.observation().is_some() => format!("directly after {source}"),
            [source] => format!("with the context of {source}{context}"),
            several => format!(
                "with the joined contexts of {}{context}",
                several.join(" and ")
            ),
        })
    }

    /// An answer as the source of a context, identified by the time that its step begins with.
    fn source(&self, id: OpId) -> String {
        let what = match &self.op(id).action {
            Action::Read(_) => "read".to_owned(),
            Action::Write(write) if write.tombstone => "delete".to_owned(),
            Action::Write(_) => format!("write of {}", self.value(id)),
        };
        format!("the {what} at {}", self.when(id))
    }

    fn op(&self, id: OpId) -> &Operation {
        &self.history.operations[id.at()]
    }

    fn answered(&self, id: OpId) -> Option<&Read> {
        match &self.op(id).action {
            Action::Read(read) => Some(read),
            Action::Write(_) => None,
        }
    }

    fn key(&self, id: OpId) -> Cow<'_, str> {
        display::key(self.history.keys[self.op(id).key as usize].as_str())
    }

    /// `the final read by c1 at n2`. Other reads are identified by the time that their step begins
    /// with, since a client makes many.
    fn read(&self, id: OpId) -> String {
        if self.answered(id).is_some_and(|read| read.last) {
            format!("the final read by {}", self.who(id))
        } else {
            format!("the read by {} at {}", self.who(id), self.when(id))
        }
    }

    fn client(&self, id: OpId) -> String {
        display::client(&self.history.clients[self.op(id).client as usize])
    }

    fn is_delete(&self, id: OpId) -> bool {
        matches!(&self.op(id).action, Action::Write(write) if write.tombstone)
    }

    /// `"a"`, or `c1's delete`. Equal values in the evidence are told apart by their writers or times.
    fn value(&self, id: OpId) -> String {
        match &self.op(id).action {
            Action::Write(write) if write.tombstone => {
                format!("{}'s delete", self.client(id))
            }
            Action::Write(write) => {
                let value = display::value(&write.value.data);
                let others = self
                    .writes_of(id, &write.value.data)
                    .filter(|other| *other != id);
                match others
                    .map(|other| self.op(other).client == self.op(id).client)
                    .max()
                {
                    None => value,
                    Some(false) => format!("{}'s {value}", self.client(id)),
                    Some(true) => format!("{value} of {}", self.when(id)),
                }
            }
            Action::Read(_) => self.read(id),
        }
    }

    /// The writes of this value to the key of `op` in the evidence.
    fn writes_of(&self, op: OpId, value: &Data) -> impl Iterator<Item = OpId> {
        self.evidence.iter().copied().filter(move |id| {
            self.op(*id).key == self.op(op).key &&
            matches!(&self.op(*id).action, Action::Write(write) if !write.tombstone && write.value.data == *value)
        })
    }

    /// `the write of "a" by c1 at n2` or `the delete by c1 at n2`
    fn described_write(&self, id: OpId) -> String {
        if self.is_delete(id) {
            return format!("the delete by {}", self.who(id));
        }
        let value = display::value(&self.op(id).write().value.data);
        format!("the write of {value} by {}", self.who(id))
    }

    fn sibling(&self, read: OpId, at: usize) -> String {
        match self.answered(read).and_then(|read| read.siblings.get(at)) {
            Some(sibling) if sibling.tombstone => "a tombstone".to_owned(),
            Some(sibling) => self
                .writes_of(read, &sibling.value.data)
                .find(|write| self.op(*write).write().value.tag == sibling.value.tag)
                .map_or_else(
                    || display::value(&sibling.value.data),
                    |write| self.value(write),
                ),
            None => "nothing".to_owned(),
        }
    }

    fn siblings(&self, read: OpId) -> String {
        let siblings = self.answered(read).map_or(0, |read| read.siblings.len());
        elided(siblings, |at| self.sibling(read, at))
    }

    fn sibling_version(&self, read: OpId, at: usize) -> String {
        let sibling = self.answered(read).and_then(|read| read.siblings.get(at));
        describe_version(sibling.and_then(|sibling| sibling.version.as_ref()))
    }

    /// The version of a write, from the first operation that reported it.
    fn version(&self, write: OpId) -> String {
        let reads = self.history.numbered().map(|(id, _)| id);
        let mut reports = std::iter::once(write).chain(reads);
        describe_version(reports.find_map(|op| self.reported(op, write)))
    }

    /// The version of a write that an operation reported.
    fn version_in(&self, op: OpId, write: OpId) -> String {
        describe_version(self.reported(op, write))
    }

    fn reported(&self, op: OpId, write: OpId) -> Option<&Version> {
        match &self.op(op).action {
            Action::Write(original) if op == write => original.version.as_ref(),
            Action::Write(_) => None,
            Action::Read(read) => self.returned_as(op, read, write)?.version.as_ref(),
        }
    }

    /// The sibling by which a read returned a write.
    fn returned_as<'r>(&self, id: OpId, read: &'r Read, write: OpId) -> Option<&'r Sibling> {
        let Action::Write(original) = &self.op(write).action else {
            return None;
        };
        read.siblings.iter().find(|sibling| {
            let value = &sibling.value;
            sibling.tombstone == original.tombstone
                && value.tag == original.value.tag
                && (original.tombstone || value.data == original.value.data)
                && self.op(id).key == self.op(write).key
        })
    }

    /// The context that an answer or a write carried.
    fn context(&self, id: OpId) -> String {
        let context = match &self.op(id).action {
            Action::Write(write) => write.context.as_ref(),
            Action::Read(read) => read.context.as_ref(),
        };
        context.map_or("no context".to_owned(), |context| {
            Notation(context).to_string()
        })
    }

    fn completed(&self, id: OpId) -> String {
        self.op(id)
            .completed
            .map_or("an unknown time".to_owned(), time)
    }
}

/// A list of `number` items, cut off after the first few, with the number of the others.
fn elided(number: usize, describe_item: impl Fn(usize) -> String) -> String {
    let items: Vec<String> = (0..number.min(SIBLINGS)).map(describe_item).collect();
    let list = items.join(", ");
    match number.saturating_sub(SIBLINGS) {
        0 => list,
        more => format!("{list}, … and {} more", thousands(more as u64)),
    }
}

fn describe_version(version: Option<&Version>) -> String {
    match version {
        Some(version @ Version::Clock(_)) => format!("the clock {}", Notation(version)),
        Some(version @ Version::Dotted { .. }) => format!("the {}", Notation(version)),
        None => "an unreported clock".to_owned(),
    }
}

/// Displays a version or context in the usual notation.
struct Notation<'a, T>(&'a T);

impl Display for Notation<'_, ReportedClock> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("{")?;
        let entries = self.0.entries();
        for (at, (name, counter)) in entries.iter().take(ENTRIES).enumerate() {
            let comma = if at > 0 { ", " } else { "" };
            write!(f, "{comma}{name}:{counter}")?;
        }
        match entries.len().saturating_sub(ENTRIES) {
            0 => f.write_str("}"),
            more => write!(f, ", … and {} more}}", thousands(more as u64)),
        }
    }
}

impl Display for Notation<'_, Version> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Version::Clock(clock) => Notation(clock).fmt(f),
            Version::Dotted {
                actor,
                counter,
                past: None,
            } => write!(f, "dot ({actor}, {counter})"),
            Version::Dotted {
                actor,
                counter,
                past: Some(past),
            } => {
                write!(f, "dot ({actor}, {counter}) over {}", Notation(past))
            }
        }
    }
}
