//! How the operations and violations of a model are described.

use std::io::{self, Write};

use serde::Serialize;
use serde_json::{Value as Json, json};
use sibcheck_base::numbers::plural;

use super::{Exchange, ModelError, SequentialHistory};
use crate::{
    Claim, Invariant, Promise, display,
    ending::{Ending, Rejection},
    explanation::{Explanation, kinds, moment},
    figures::VerdictFigures,
    history::{OpId, Operation, Status},
    object::{Numbers, Object, ObjectInfo},
    outside::Outside,
    raw_json::Raw,
    relations::Link,
    verdict::{Checkable, Verdict, Violation},
};

/// The end of the longest valid order. Nothing is left out before it, since that could create a violation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct DeadEnd {
    /// The number of its operations.
    pub length: usize,
    /// The last of them, each with the state after it.
    pub order: Vec<(OpId, String)>,
    /// The state at its end.
    pub state: String,
    /// The number of completed operations that real time allows next.
    pub pending: usize,
    /// The first of them, each with the reason for its refusal.
    pub refused: Vec<(OpId, String)>,
}

/// What a verdict has cost.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Figures {
    /// The steps of all searches.
    pub search_steps: u64,
}

impl Checkable for Exchange {
    type Finding = DeadEnd;
    type Figures = Figures;
}

impl Exchange {
    /// Whether a field says who made an operation when, and not what it was.
    pub fn is_envelope(field: &str) -> bool {
        [
            "type", "process", "client", "clientid", "node", "time", "index", "start", "end",
            "call", "return", "input", "output", "status", "op", "method",
        ]
        .iter()
        .any(|name| name.eq_ignore_ascii_case(field))
    }
}

/// A value as the file has it, unless it spans lines there.
fn on_one_line(value: Raw<'_>) -> String {
    if value.0.contains(['\n', '\r']) {
        display::value(&value.to_json())
    } else {
        display::value(&value.0)
    }
}

/// The request and the response of an operation: `put 7 version=1`, `ok`.
pub(super) fn request_and_response(operation: &Operation<Exchange>) -> [String; 2] {
    let Exchange {
        request,
        response,
        line,
        ending,
        ..
    } = &operation.action;
    let words = |text: &str, known: &str| {
        if line.is_none() {
            return vec![display::value(&text)];
        }
        let mut fields: Vec<_> = Raw(text)
            .fields()
            .filter(|(name, _)| !Exchange::is_envelope(name))
            .collect();
        fields.retain(|field| {
            (field.0 == "value" && !known.is_empty())
                || !field.1.is_null() && Raw(known).fields().all(|other| other != *field)
        });
        fields.sort_by_cached_key(|(name, _)| {
            (
                name != "f",
                !name.eq_ignore_ascii_case("value"),
                name.to_lowercase(),
                name != "value",
            )
        });
        fields.dedup_by(|one, other| one.0.eq_ignore_ascii_case(&other.0));
        let words = fields.iter().take(8).map(|(name, value)| match &**name {
            "f" => Outside(&display::value(&value.as_name())).to_string(),
            "value" => on_one_line(*value),
            _ => format!("{}={}", display::key(name), on_one_line(*value)),
        });
        words.collect()
    };
    // A read that has found nothing is no rejection to its user.
    let is_rejected = matches!(ending, Some(Ending::Rejected(why)) if *why != Rejection::Missing);
    let status = match operation.status {
        Status::Ok if is_rejected => "rejected",
        Status::Ok => "ok",
        Status::Fail => "failed",
        Status::Info => "unknown",
    };
    let returned = response
        .iter()
        .flat_map(|response| words(response, request));
    [
        words(request, "").join(" "),
        returned.fold(status.to_owned(), |all, word| all + " " + &word),
    ]
}

impl Object for Exchange {
    type Error = ModelError;

    const INVARIANTS: &'static [Invariant] = &[Invariant::Linearizability];
    const DEFAULT_CLAIM: Claim = Claim::Linearizable;

    fn info(history: &SequentialHistory) -> ObjectInfo {
        ObjectInfo {
            name: "model",
            has_keys: history.keys.iter().any(|key| !key.as_str().is_empty()),
            invariants: Self::INVARIANTS,
            counted: &Invariant::OF_SIBLINGS,
            clock: history.header.clock,
        }
    }

    fn check(_: &SequentialHistory, _: Promise) -> Result<Verdict<Self>, ModelError> {
        Err(ModelError {
            operation: "the history".to_owned(),
            problem: "it needs a model; use sequential::check".to_owned(),
        })
    }

    fn explain(_: &SequentialHistory, violation: &Violation<Self>) -> Explanation {
        let DeadEnd { length, state, .. } = &violation.finding;
        let state = display::value(state);
        let plural = plural(*length as u64);
        kinds::NOT_LINEARIZABLE.explain(format!("the longest valid order has {length} operation{plural}, and none can follow in its state, {state}"))
    }

    fn proof(
        _: &SequentialHistory,
        Violation {
            evidence, finding, ..
        }: &Violation<Self>,
    ) -> Option<String> {
        let step = |op| 1 + evidence.partition_point(|other| other < op);
        let order = finding
            .order
            .iter()
            .map(|(op, state)| format!("after step {}: {}", step(op), display::value(state)));
        let refused = finding
            .refused
            .iter()
            .map(|(op, reason)| format!("step {} is refused: {}", step(op), Outside(reason)));
        let more = finding.pending - finding.refused.len();
        let lines: Vec<_> = order
            .chain(refused)
            .chain((more > 0).then(|| format!("so are {more} more")))
            .collect();
        Some(lines.join("\n"))
    }

    fn expected(_: &SequentialHistory, violation: &Violation<Self>) -> Vec<(OpId, String)> {
        let refused = violation.finding.refused.iter();
        refused
            .map(|(op, reason)| (*op, format!("fit, but {}", Outside(reason))))
            .collect()
    }

    fn describe(history: &SequentialHistory, op: OpId) -> String {
        request_and_response(&history.operations[op.at()]).join(" → ")
    }

    fn step(history: &SequentialHistory, op: OpId, _: Numbers<'_>) -> String {
        let end = history.operations[op.at()]
            .completed
            .map(|end| format!(" {}", moment(history.header.clock, end)));
        Self::describe(history, op) + &end.unwrap_or_default()
    }

    fn exchange(history: &SequentialHistory, op: OpId, _: Numbers<'_>) -> [String; 2] {
        request_and_response(&history.operations[op.at()])
    }

    fn links(_: &SequentialHistory, _: &Violation<Self>) -> Vec<Link> {
        Vec::new()
    }

    fn why_nothing_was_tested(_: &SequentialHistory) -> &'static str {
        "no operation observed anything, so nothing was tested"
    }

    fn situations(_: &SequentialHistory, _: &Verdict<Self>) -> Vec<(&'static str, u64)> {
        Vec::new()
    }

    fn write_history(_: &SequentialHistory, _: &mut dyn Write) -> io::Result<()> {
        Err(io::Error::new(
            io::ErrorKind::Unsupported,
            "sibcheck's format has no histories of models",
        ))
    }
}

impl VerdictFigures for Figures {
    fn how_decided(&self) -> Option<String> {
        Some(format!("a search of {} steps", self.search_steps))
    }

    fn to_json(&self) -> Option<Json> {
        Some(json!(self))
    }
}
