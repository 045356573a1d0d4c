//! The results of `sibcheck conform`: of the demands on every store, and of conformance cases.

use serde_json::Value as Json;
use sibcheck_campaign::CheckedRun;
use sibcheck_checkers::Outcome;
use sibcheck_simulator::{
    protocol::{Difference, LineComparison},
    scenario::{Demand, Denial},
    trace::{self, Fate, MessageEvent, TraceEvent},
};

use crate::exit::Exit;

/// The results of `sibcheck conform`.
#[derive(Debug, Default)]
pub struct ConformResult {
    /// The dialect that was tested, or `None` if cases were given.
    pub dialect: Option<String>,
    /// The number of nodes, or 0 if cases were given.
    pub nodes: u32,
    /// The demands or cases, in order.
    pub cases: Vec<ConformCase>,
    /// Differences from the published samples that are allowed, one sentence each.
    pub notes: Vec<String>,
    /// Whether a node failed only because it needs a service that does not exist here.
    pub service_missing: bool,
    /// Whether a node failed only because other programs kept it from running.
    pub machine_was_busy: bool,
}

/// A demand or a case, and its result.
#[derive(Debug)]
pub struct ConformCase {
    /// The demand, the name of a sample, or the path of a file.
    pub name: String,
    /// The result.
    pub result: CaseResult,
}

/// The result of a demand or a case.
#[derive(Debug)]
pub enum CaseResult {
    /// A demand's operations were run and checked.
    Run(Box<DemandRun>),
    /// The lines of a case were compared with those expected.
    Lines(Difference),
    /// The node failed in this way.
    Failed(String),
}

/// The run of a demand.
#[derive(Debug)]
pub struct DemandRun {
    /// The run, and the verdict on its history.
    pub run: CheckedRun,
    denied: Option<Denial>,
    /// The number of refused writes, and the number of all writes.
    pub refused: (usize, usize),
    /// The messages between clients and nodes: sender, recipient and body.
    pub client_messages: Vec<(String, String, Json)>,
    /// The number of messages between nodes.
    among_nodes: usize,
}

impl DemandRun {
    /// The run of a demand, with its message trace.
    pub fn new(demand: &Demand, run: CheckedRun, trace: &[TraceEvent]) -> Self {
        let history = &*run.history;
        let nodes = history.metadata().nodes;
        let is_among_nodes = |event: &&MessageEvent| {
            event.fate == Fate::Sent && nodes.contains(&event.from) && nodes.contains(&event.to)
        };
        Self {
            denied: demand.denied(history),
            refused: Demand::refused(history),
            client_messages: trace::messages(trace).filter_map(client_message).collect(),
            among_nodes: trace::messages(trace).filter(is_among_nodes).count(),
            run,
        }
    }

    /// Whether no operation was denied and nothing was violated.
    pub fn is_met(&self) -> bool {
        self.denied.is_none() && self.run.history.verdict().outcome != Outcome::Violated
    }

    /// Why the demand is not met.
    pub fn why_unmet(&self) -> String {
        let history = &*self.run.history;
        let violations = history.violations();
        let (op, what) = match (self.denied, violations.first()) {
            (None, Some(violation)) => return violation.anomaly.to_string(),
            (None, None) => return String::new(),
            (Some(Denial::Refused(op)), _) => (op, "was refused"),
            (Some(Denial::Unanswered(op)), _) => (op, "got no definite response"),
        };
        let steps = history.steps(&[op]);
        let operation = steps.first().map_or("", |step| step.text.as_str());
        format!("an operation {what}: {operation}")
    }
}

/// The ends and the body of a message, if it was delivered from or to a client.
fn client_message(event: &MessageEvent) -> Option<(String, String, Json)> {
    let mut message: Json = serde_json::from_str(event.message.get()).ok()?;
    let of_client = message.get("dest").is_none() || event.from.as_str().starts_with('c');
    let body = message.get_mut("body")?.take();
    (event.fate.is_delivery() && of_client).then(|| {
        (
            event.from.as_str().to_owned(),
            event.to.as_str().to_owned(),
            body,
        )
    })
}

impl CaseResult {
    /// Whether the demand or the case is met.
    pub fn is_met(&self) -> bool {
        match self {
            Self::Run(demand) => demand.is_met(),
            Self::Lines(difference) => difference.is_none(),
            Self::Failed(_) => false,
        }
    }
}

impl ConformResult {
    /// Whether all demands and cases are met.
    pub fn is_met(&self) -> bool {
        self.cases.iter().all(|case| case.result.is_met())
    }

    /// A likely reason why demands fail on several nodes: none of them ever sent a message to another.
    /// Returns the number of nodes in that case.
    pub fn silent_nodes(&self) -> Option<u32> {
        let runs = self.cases.iter().filter_map(|case| match &case.result {
            CaseResult::Run(demand) => Some(demand),
            CaseResult::Lines(_) | CaseResult::Failed(_) => None,
        });
        let among_nodes: usize = runs.map(|demand| demand.among_nodes).sum();
        (self.nodes > 1 && among_nodes == 0 && !self.is_met()).then_some(self.nodes)
    }

    /// How the process should exit.
    pub fn exit(&self) -> Exit {
        let exits = self.cases.iter().map(|case| match &case.result {
            result if result.is_met() => Exit::Holds,
            CaseResult::Failed(_) if self.service_missing => Exit::Usage,
            CaseResult::Failed(_) if self.machine_was_busy => Exit::Inconclusive,
            CaseResult::Failed(_) => Exit::Node,
            CaseResult::Run(_) | CaseResult::Lines(_) => Exit::Violation,
        });
        exits.fold(Exit::Holds, Exit::and)
    }

    /// Adds notes about differences from a published sample.
    pub fn note(&mut self, sample: &str, result: &CaseResult) {
        let difference = match result {
            CaseResult::Lines(difference) if !difference.is_none() => difference,
            CaseResult::Failed(how) => {
                let how = how.lines().next().unwrap_or_default();
                return self.notes.push(format!("{sample}: {how}"));
            }
            CaseResult::Lines(_) | CaseResult::Run(_) => return,
        };
        let mut pointers: Vec<String> = Vec::new();
        for (_, lines) in &difference.destinations {
            for line in lines {
                match line {
                    LineComparison::Other { fields, .. } => {
                        let describe = |value: &Option<_>| {
                            value
                                .as_ref()
                                .map_or("nothing".to_owned(), ToString::to_string)
                        };
                        pointers.extend(fields.iter().map(|field| {
                            format!(
                                "{}: expected {}, got {}",
                                field.pointer,
                                describe(&field.expected),
                                describe(&field.got)
                            )
                        }));
                    }
                    LineComparison::Missing(line) => pointers.push(format!(
                        "a missing {}",
                        line["body"]["type"].as_str().unwrap_or("line")
                    )),
                    LineComparison::Unexpected(_) => pointers.push("an extra line".to_owned()),
                    LineComparison::Same(_) => {}
                }
            }
        }
        // Each field is shown once, with its first difference.
        let field = |line: &String| line.split(": expected").next().map(str::to_owned);
        pointers.sort_by_key(field);
        pointers.dedup_by_key(|line| field(line));
        self.notes
            .push(format!("{sample}: {}", pointers.join("; ")));
    }
}
