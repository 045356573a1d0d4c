//! Siblings as an object: how they are checked and how their findings are described.

use std::io::{self, Write};

use super::{Describer, Explanation};
use crate::history::Clock;
use crate::{
    claim::Promise,
    display,
    history::{Action, History, OpId},
    object::{Numbers, Object, ObjectInfo},
    relations::Link,
    siblings::{HistoryError, Scarcity, situations::Situation},
    verdict::{Invariant, Verdict, Violation},
};

impl Object for Action {
    type Error = HistoryError;

    const INVARIANTS: &'static [Invariant] = &Invariant::OF_SIBLINGS;

    fn info(_history: &History) -> ObjectInfo {
        ObjectInfo {
            name: "siblings",
            has_keys: true,
            invariants: Self::INVARIANTS,
            counted: Self::INVARIANTS,
            // The JSON of siblings has `invoked_ns`, even where the times are positions.
            clock: Clock::Nanoseconds,
        }
    }

    fn check(history: &History, promise: Promise) -> Result<Verdict, HistoryError> {
        crate::judge(history, promise)
    }

    fn explain(history: &History, violation: &Violation) -> Explanation {
        let key = display::key(history.key_name(violation.key).as_str());
        Describer::with_evidence(history, &violation.evidence).explain(&violation.finding, &key)
    }

    fn harm(verdict: &Verdict) -> Option<usize> {
        crate::siblings::report_order::harm(&verdict.violations)
    }

    fn describe(history: &History, op: OpId) -> String {
        match history.operations[op.at()].action {
            Self::Write(_) => Describer::new(history).described_write(op),
            Self::Read(_) => Describer::new(history).read(op),
        }
    }

    fn step(history: &History, op: OpId, numbers: Numbers<'_>) -> String {
        Self::exchange(history, op, numbers).join(" → ")
    }

    fn exchange(history: &History, op: OpId, numbers: Numbers<'_>) -> [String; 2] {
        Describer::new(history).request_and_response(op, numbers)
    }

    fn expected(history: &History, violation: &Violation) -> Vec<(OpId, String)> {
        Describer::with_evidence(history, &violation.evidence).expected(&violation.finding)
    }

    fn links(history: &History, violation: &Violation) -> Vec<Link> {
        crate::relations::links(violation, history)
    }

    fn why_nothing_was_tested(history: &History) -> &'static str {
        Scarcity::of(history).description()
    }

    fn situations(_history: &History, verdict: &Verdict) -> Vec<(&'static str, u64)> {
        let count = |situation: Situation| (situation.name(), verdict.figures.count(situation));
        Situation::ALL.map(count).to_vec()
    }

    fn write_history(history: &History, writer: &mut dyn Write) -> io::Result<()> {
        crate::format::write_history(history, writer)
    }
}
