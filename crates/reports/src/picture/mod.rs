//! The picture of a run, as plain data: who did what when, which messages passed, what went wrong, and how the steps
//! of a proof depend on each other.
//!
//! It is made from a checked history and, if there is one, the trace of the messages. The page for browsers and the
//! diagram for terminals draw it; neither computes anything about the run.

mod causes;
mod faults;
mod lanes;
mod messages;
mod states;
mod steps;
mod trace;
mod versions;
mod ways;

use sibcheck_checkers::{
    AnyCheckedHistory,
    explanation::moment,
    history::{Clock, OpId, Party, Status, TimeNs},
};

pub use causes::{Reason, Relation};
pub use faults::{Span, SpanKind};
pub use messages::Arrow;
pub use sibcheck_simulator::trace::Fate;
pub use states::States;
pub(crate) use trace::is_handshake;
pub use trace::{Trace, TraceMessage, fate_label};
pub use versions::{Disagreement, Replacement, StoredVersion, Versions};
pub use ways::{Hop, Way};

/// A space-time diagram.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Picture {
    /// What the times mean.
    pub clock: Clock,
    /// The clients and nodes, from left to right.
    pub lanes: Vec<Lane>,
    /// The operations, in the order of their invocation.
    pub bars: Vec<Bar>,
    /// The messages, in the order in which they were sent.
    pub arrows: Vec<Arrow>,
    /// The faults.
    pub spans: Vec<Span>,
    /// Why one step comes before another.
    pub relations: Vec<Relation>,
    /// The label of each arrow: the type of its message, or `retry`. May be empty.
    pub labels: Vec<String>,
    /// The states of replicas where they change: the lane, the time, and a line for each part that changed.
    pub states: Vec<(usize, TimeNs, Vec<String>)>,
    /// How many messages the nodes sent to each other in the whole run.
    pub messages: usize,
    /// Whether the lanes are replicas of a library, whose steps have no times.
    pub is_script: bool,
    /// What was not drawn.
    pub left_out: LeftOut,
}

/// A client or a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lane {
    /// Its name, which comes from outside.
    pub name: String,
    /// Who it is.
    pub party: Party,
}

impl Lane {
    /// Whether it is a node.
    pub const fn is_node(&self) -> bool {
        matches!(self.party, Party::Node(_))
    }
}

/// An operation of a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bar {
    /// Its number in the history.
    pub op: OpId,
    /// Its number in the proof, from 1, if it belongs to that.
    pub number: Option<usize>,
    /// The lane of its client.
    pub lane: usize,
    /// The lane of the node that got the request, if the history names nodes.
    pub node: Option<usize>,
    /// When it was invoked.
    pub begin: TimeNs,
    /// When its client learnt the outcome; `None` if it never did.
    pub end: Option<TimeNs>,
    /// The request.
    pub request: String,
    /// The response.
    pub response: String,
    /// What the client knows of it.
    pub status: Status,
    /// What the response should have been, if the proof says so: what follows "it should".
    pub expected: Option<String>,
    /// The key, if the object has several.
    pub key: Option<String>,
}

/// How much was not drawn.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LeftOut {
    /// Operations.
    pub operations: usize,
    /// Messages between nodes.
    pub messages: usize,
}

/// How much is drawn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// What the proof touches. Of a history without a violation, the first operations.
    Proof,
    /// The operations and messages around that, too.
    Around,
}

impl Scope {
    /// The most operations besides those of the proof.
    const fn operations(self) -> usize {
        match self {
            Self::Proof => 0,
            Self::Around => 100,
        }
    }

    /// The most messages between nodes.
    const fn messages(self) -> usize {
        match self {
            Self::Proof => 24,
            Self::Around => 300,
        }
    }
}

impl Picture {
    /// Draws the violation at a position, or the first operations if there is none.
    /// O(operations · log + lines of the trace).
    pub fn of(
        checked: &dyn AnyCheckedHistory,
        violation: Option<usize>,
        (trace, states): (&Trace, &States),
        scope: Scope,
    ) -> Self {
        let steps = steps::Steps::of(checked, violation, scope);
        let faults = faults::of(checked, violation, &steps);
        // What a fault led to, such as an election, may precede the first step.
        let begins = faults
            .iter()
            .filter(|drawn| !drawn.nodes().is_empty())
            .map(|drawn| drawn.fault.began);
        let span = (begins.fold(steps.span.0, TimeNs::min), steps.span.1);
        let states = states.during(checked, &steps, span, scope.messages() * 3 / 2);
        let labelled = messages::of(checked, trace, (&steps, &states), (span, scope));
        let messages: Vec<&TraceMessage> = labelled.iter().map(|(message, _)| *message).collect();
        let lanes = lanes::of(checked, &steps, &faults, &messages);
        let place = |party: Party| lanes.iter().position(|lane| lane.party == party);
        let arrows = labelled
            .into_iter()
            .filter_map(|(message, label)| Some((Arrow::of(message, &place)?, label)));
        let (arrows, labels) = arrows.unzip();
        let states = states
            .into_iter()
            .filter_map(|((at, node), lines)| Some((place(Party::Node(node))?, at, lines)));
        let is_counted =
            |message: &&TraceMessage| message.is_between_nodes() && message.fate != Fate::Again;
        let all = trace.messages.iter().filter(is_counted).count();
        Self {
            labels,
            states: states.collect(),
            messages: all,
            is_script: false,
            clock: steps.clock,
            bars: steps.bars(checked, &place),
            arrows,
            spans: faults.into_iter().map(|fault| fault.span(&place)).collect(),
            relations: violation.map_or_else(Vec::new, |at| causes::of(checked, at, &steps)),
            left_out: LeftOut {
                operations: checked.metadata().operation_count - steps.drawn.len(),
                messages: all - messages.into_iter().filter(is_counted).count(),
            },
            lanes,
        }
    }

    /// Whether there is anything to see.
    pub const fn is_empty(&self) -> bool {
        self.bars.is_empty()
    }

    /// Whether the operations are about more than one key, so that each has to say about which.
    pub fn has_several_keys(&self) -> bool {
        let mut pairs = self.bars.windows(2);
        pairs.any(|pair| pair[0].key != pair[1].key)
    }

    /// A time as labels have it: `2 ms`.
    pub fn time(&self, at: TimeNs) -> String {
        let text = moment(self.clock, at);
        text.strip_prefix("at ").unwrap_or(&text).to_owned()
    }
}
