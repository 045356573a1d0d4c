//! How operations and findings are described.

use std::io::{self, Write};

use super::{
    Action, Call, CollectionHistory, CollectionVerdict, CollectionViolation, Figures, HistoryError,
    Model,
    finding_text::{describe, final_prefix},
    sets,
};
use crate::{
    claim::{Claim, Promise},
    display,
    explanation::{Explanation, moment},
    figures::VerdictFigures,
    history::{OpId, Status, TimeNs},
    object::{Numbers, Object, ObjectInfo, ProofLine},
    relations::{Link, precedes},
    verdict::Invariant,
};

/// Requests that were answered.
pub const ANSWERED: &str = "answered requests";
/// Reads that returned something.
pub const NONEMPTY_READS: &str = "reads that returned something";
/// Reads at a different node than the last acknowledged write before them.
pub const CROSS_NODE_READS: &str = "reads at another node than the last write before them";

impl Object for Action {
    type Error = HistoryError;

    const INVARIANTS: &'static [Invariant] = &[
        Invariant::NoThinAir,
        Invariant::NoLostUpdate,
        Invariant::RegularReads,
        Invariant::MonotonicWrites,
        Invariant::ReplicaMonotonicity,
        Invariant::Linearizability,
        Invariant::UniqueIds,
        Invariant::NoRepeatedElement,
        Invariant::ExactSum,
        Invariant::StableOffsets,
        Invariant::CompletePolls,
        Invariant::CommittedOffsets,
        Invariant::StrictSerializability,
    ];

    fn summary(claim: Claim) -> &'static str {
        match claim {
            Claim::Eventual => "nothing is lost or made up",
            Claim::Linearizable => "ids rise in real time",
            other => other.summary(),
        }
    }

    fn info(history: &CollectionHistory) -> ObjectInfo {
        let model = history.tables.model;
        ObjectInfo {
            name: model.name(),
            // A log has keys, but they belong to its requests.
            has_keys: super::history::is_keyed(history),
            invariants: model.invariants(),
            counted: model.invariants(),
            clock: history.header.clock,
        }
    }

    fn check(
        history: &CollectionHistory,
        promise: Promise,
    ) -> Result<CollectionVerdict, HistoryError> {
        super::check(history, promise)
    }

    fn explain(history: &CollectionHistory, violation: &CollectionViolation) -> Explanation {
        super::finding_text::explain(history, violation)
    }

    fn describe(history: &CollectionHistory, op: OpId) -> String {
        describe(history, op)
    }

    fn step(history: &CollectionHistory, op: OpId, numbers: Numbers<'_>) -> String {
        format_step(history, op, Self::exchange(history, op, numbers))
    }

    fn proof_line(
        history: &CollectionHistory,
        violation: &CollectionViolation,
        op: OpId,
        numbers: Numbers<'_>,
    ) -> ProofLine {
        let [request, response] = Self::exchange(history, op, numbers);
        let excerpt = super::excerpt::response(history, &violation.finding, op);
        let response = excerpt.map_or(response, |excerpt| format!("ok {excerpt}"));
        ProofLine {
            label: None,
            text: format_step(history, op, [request, response]),
        }
    }

    fn expected(
        history: &CollectionHistory,
        violation: &CollectionViolation,
    ) -> Vec<(OpId, String)> {
        super::expected::expected(history, &violation.finding)
    }

    fn exchange(history: &CollectionHistory, op: OpId, _numbers: Numbers<'_>) -> [String; 2] {
        let operation = &history.operations[op.at()];
        let Action {
            call,
            request,
            response,
            ..
        } = &operation.action;
        let value = |data| {
            let value = display::value(data);
            format!(" {value}")
        };
        let request_text = if request.is_null() && *call != Call::Echo {
            call.to_string()
        } else {
            format!("{call}{}", value(request))
        };
        let response_text = match operation.status {
            Status::Ok if response.is_null() && *call == Call::Dequeue => "nothing".to_owned(),
            Status::Ok if response.is_null() && call.is_write() => "ok".to_owned(),
            Status::Ok => format!("ok{}", value(response)),
            Status::Fail => "failed".to_owned(),
            Status::Info => "unknown".to_owned(),
        };
        [
            final_prefix(&operation.action).to_owned() + &request_text,
            response_text,
        ]
    }

    fn links(history: &CollectionHistory, violation: &CollectionViolation) -> Vec<Link> {
        let pairs = violation.evidence.windows(2);
        let links = pairs.filter_map(|pair| {
            let from = pair[0];
            let to = pair[1];
            let relation = precedes(history, from, to)?;
            Some(Link { from, to, relation })
        });
        links.take(crate::relations::MAX_OPERATIONS).collect()
    }

    fn why_nothing_was_tested(_history: &CollectionHistory) -> &'static str {
        "no request got a response that could show an anomaly, so nothing was tested"
    }

    fn situations(
        history: &CollectionHistory,
        _verdict: &CollectionVerdict,
    ) -> Vec<(&'static str, u64)> {
        let mut answered = 0;
        let mut returned = 0;
        let mut elsewhere = 0;
        let mut written_at = None;
        for operation in history
            .operations
            .iter()
            .filter(|op| op.status == Status::Ok)
        {
            answered += 1;
            if operation.action.call.is_write() {
                written_at = Some(operation.node);
                continue;
            }
            let something = match history.tables.model {
                Model::GCounter | Model::PnCounter => {
                    super::whole(&operation.action.response) != Some(0)
                }
                Model::Kafka => crate::raw_json::Raw(&operation.action.response.text())
                    .fields()
                    .next()
                    .is_some(),
                _ => sets::returned_something(operation),
            };
            returned += u64::from(something);
            elsewhere +=
                u64::from(something && written_at.is_some_and(|node| node != operation.node));
        }
        let shows_nothing = [Model::Echo, Model::UniqueIds, Model::Queue];
        if shows_nothing.contains(&history.tables.model) {
            return vec![(ANSWERED, answered)];
        }
        vec![
            (ANSWERED, answered),
            (NONEMPTY_READS, returned),
            (CROSS_NODE_READS, elsewhere),
        ]
    }

    fn write_history(history: &CollectionHistory, writer: &mut dyn Write) -> io::Result<()> {
        crate::format::write_collections(history, writer)
    }
}

impl VerdictFigures for Figures {
    fn delays(&self) -> &[TimeNs] {
        &self.delays
    }
}

/// A request and its response, with the time of the latter.
fn format_step(history: &CollectionHistory, op: OpId, [request, response]: [String; 2]) -> String {
    let completed = history.operations[op.at()].completed;
    let done = completed.map_or(String::new(), |completed| {
        format!(" {}", moment(history.header.clock, completed))
    });
    format!("{request} → {response}{done}")
}
