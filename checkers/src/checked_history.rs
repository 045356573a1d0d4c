//! A checked history of any object, as campaigns, reports and corpora need it.

use std::{
    any::Any,
    borrow::Cow,
    fmt::Debug,
    io::{self, Write},
    sync::Arc,
};

use serde_json::Value as Json;

use crate::{
    anomaly::Anomaly,
    claim::{Claim, Promise},
    collections,
    explanation::{Explanation, Moment, Timeline, last_moments, proof_steps},
    figures::VerdictFigures,
    history::{self, Action, FaultRecord, Header, History, Name, OpId, Status, TimeNs},
    object::{Numbers, Object},
    registers,
    relations::Link,
    sequential::Exchange,
    transactions::Transaction,
    verdict::{Invariant, Outcome, ProofStep, Reason, Unknown, Verdict, Violation},
};

/// A history and the verdict on it. The object is a store of siblings unless `A` names another.
#[derive(Clone, Debug, PartialEq)]
pub struct CheckedHistory<A: Object = Action> {
    /// The checked history.
    pub history: Arc<History<A>>,
    /// The verdict on it.
    pub verdict: Verdict<A>,
}

/// The properties of an operation that all objects have in common.
#[derive(Clone, Copy, Debug)]
pub struct OperationSummary<'c> {
    /// Index into [`HistoryMetadata::clients`].
    pub client: u32,
    /// Index into [`HistoryMetadata::nodes`].
    pub node: u32,
    /// Index into [`HistoryMetadata::keys`].
    pub key: u32,
    /// When the client sent it.
    pub invoked: TimeNs,
    /// When the client learnt the outcome.
    pub completed: Option<TimeNs>,
    /// The outcome that the client learnt.
    pub status: Status,
    /// True when it may change what is stored.
    pub is_write: bool,
    /// The earlier operations whose answers its context was made of.
    pub sources: &'c [OpId],
}

impl OperationSummary<'_> {
    /// The greatest power of two nanoseconds that its client waited for an answer: 10 for 1,024 ns to 2,047 ns.
    /// `None` if it was not answered.
    pub fn latency_power(&self) -> Option<u32> {
        let waited = self.completed?.saturating_sub(self.invoked);
        (self.status == Status::Ok).then(|| waited.max(1).ilog2())
    }
}

/// A violated invariant of a checked history.
#[derive(Clone, Copy, Debug)]
pub struct ViolationRef<'c> {
    proofs: &'c dyn Proofs,
    at: usize,
    has_keys: bool,
    /// The violated invariant.
    pub invariant: Invariant,
    /// The kind of finding.
    pub anomaly: Anomaly,
    /// The key's name.
    pub key: &'c Name,
    /// The operations that prove it, in the order of their invocation.
    pub evidence: &'c [OpId],
}

impl ViolationRef<'_> {
    /// The violation in one sentence.
    pub fn sentence(&self) -> String {
        self.proofs.sentence(self.at)
    }

    /// The violation as reports show it.
    pub fn explanation(&self) -> Explanation {
        self.proofs.explanation(self.at)
    }

    /// Whether the object has several keys, each with its own state.
    pub const fn is_of_a_key(&self) -> bool {
        self.has_keys
    }

    /// The proof in the order of time.
    pub fn timeline(&self) -> Timeline {
        self.proofs.timeline(self.at)
    }

    /// The relations between the operations that prove it.
    pub fn links(&self) -> Vec<Link> {
        self.proofs.links(self.at)
    }

    /// What the answers that prove it should have been, by operation: what follows "it should", as in
    /// `have 1 beside 2`.
    pub fn expected(&self) -> Vec<(OpId, String)> {
        self.proofs.expected(self.at)
    }
}

/// Explains the violations of a checked history by their positions, for [`ViolationRef`].
trait Proofs: Debug + Sync {
    fn explanation(&self, violation: usize) -> Explanation;
    fn sentence(&self, violation: usize) -> String;
    fn timeline(&self, violation: usize) -> Timeline;
    fn links(&self, violation: usize) -> Vec<Link>;
    fn expected(&self, violation: usize) -> Vec<(OpId, String)>;
}

/// Everything about a checked history but its operations and its verdict.
#[derive(Clone, Copy, Debug)]
pub struct HistoryMetadata<'c> {
    /// The name of the object.
    pub object: &'static str,
    /// Whether the object has several keys, each with its own state.
    pub has_keys: bool,
    /// What the history says about itself.
    pub header: &'c Header,
    /// Client names.
    pub clients: &'c [Name],
    /// Node names.
    pub nodes: &'c [Name],
    /// Key names.
    pub keys: &'c [Name],
    /// The faults during the run.
    pub faults: &'c [FaultRecord],
    /// The number of operations.
    pub operation_count: usize,
}

/// A verdict on any object, without its violations.
#[derive(Clone, Copy, Debug)]
pub struct VerdictSummary<'c> {
    /// The outcome.
    pub outcome: Outcome,
    /// The promise that was tested.
    pub promise: Promise,
    /// The name of the claim or isolation level that was tested.
    pub claim_name: &'static str,
    /// Everything that could not be tested.
    pub unknown: &'c [Unknown],
    /// What the checker measured besides.
    pub figures: &'c dyn VerdictFigures,
}

/// A checked history of any object.
pub trait AnyCheckedHistory: Any + Debug + Send + Sync {
    /// Everything about the history but its operations.
    fn metadata(&self) -> HistoryMetadata<'_>;

    /// The verdict without its violations.
    fn verdict(&self) -> VerdictSummary<'_>;

    /// The violations, causes before their consequences.
    fn violations(&self) -> Vec<ViolationRef<'_>>;

    /// The violation at a position, which must exist.
    fn violation(&self, at: usize) -> ViolationRef<'_>;

    /// Makes the outcome unknown, since it depends on an assumption. `why` names the options that settle it.
    fn withhold(&mut self, why: String);

    /// The strongest claims that the history keeps although it violates the promise, as far as that is known, each with
    /// what it promises in a few words.
    fn keeps(&self) -> Vec<(Claim, &'static str)>;

    /// The invariants that this history was tested for, each with how often there was
    /// something to test.
    fn exercised(&self) -> Vec<(Invariant, u64)>;

    /// The position of the violation that reports lead with. If it is not 0, the first violation is its cause, and
    /// its proof includes the proof of that.
    fn lead(&self) -> usize;

    /// The request of an operation, and its answer. Other operations are referred to by their numbers if they
    /// have any.
    fn exchange(&self, op: OpId, numbers: Numbers<'_>) -> [String; 2];

    /// One sentence: what was not tested, and why.
    fn why(&self, unknown: &Unknown) -> String;

    /// The same sentence without details that differ from history to history.
    fn why_briefly(&self, unknown: &Unknown) -> String;

    /// The verdict as JSON with names; it has the same content as the sentences.
    fn to_json(&self) -> Json;

    /// How often the history got into each interesting situation, by name. The order is the same
    /// for every history of the object.
    fn situations(&self) -> Vec<(&'static str, u64)>;

    /// The common properties of the operation with this number, which must exist.
    fn operation(&self, op: OpId) -> OperationSummary<'_>;

    /// The given operations as reports list them, in the given order.
    fn steps(&self, operations: &[OpId]) -> Vec<ProofStep>;

    /// So many of the last operations, and the faults among and after them.
    fn last_moments(&self, most: usize) -> Vec<Moment>;

    /// Writes the history as a file.
    ///
    /// # Errors
    ///
    /// When the writer fails.
    fn write_history(&self, writer: &mut dyn Write) -> io::Result<()>;

    /// Whether `other` holds the same history.
    fn has_history_of(&self, other: &dyn AnyCheckedHistory) -> bool;
}

impl dyn AnyCheckedHistory {
    /// The checked history with its type, if it is of the object `A`.
    pub fn of<A: Object>(&self) -> Option<&CheckedHistory<A>> {
        (self as &dyn Any).downcast_ref()
    }
}

impl<A: Object> CheckedHistory<A> {
    /// The first violation, if it is the cause of the one at this position.
    fn cause(&self, at: usize) -> Option<&Violation<A>> {
        if A::harm(&self.verdict) == Some(at) {
            self.verdict.violations.first()
        } else {
            None
        }
    }

    /// The violation at a position, with the evidence of its cause.
    fn with_cause(&self, at: usize) -> Cow<'_, Violation<A>> {
        let mut violation = Cow::Borrowed(&self.verdict.violations[at]);
        if let Some(cause) = self.cause(at) {
            let evidence = &mut violation.to_mut().evidence;
            evidence.extend(&cause.evidence);
            evidence.sort_unstable();
            evidence.dedup();
        }
        violation
    }
}

/// Makes this crate compile [`AnyCheckedHistory`] for each of its objects. Other crates then call these copies of the
/// methods that are marked `#[inline(never)]`, instead of compiling their own.
#[doc(hidden)]
#[inline(never)]
pub fn compiled_once<'c>(
    siblings: &'c CheckedHistory<Action>,
    registers: &'c CheckedHistory<registers::history::Action>,
    collections: &'c CheckedHistory<collections::Action>,
    transactions: &'c CheckedHistory<Transaction>,
    exchanges: &'c CheckedHistory<Exchange>,
) -> [&'c dyn AnyCheckedHistory; 5] {
    [siblings, registers, collections, transactions, exchanges]
}

impl<A: Object> Proofs for CheckedHistory<A> {
    #[inline(never)]
    fn explanation(&self, violation: usize) -> Explanation {
        let mut explanation = self.verdict.violations[violation].explanation(&self.history);
        if let Some(cause) = self.cause(violation) {
            let cause = cause.explanation(&self.history);
            let name = cause.kind.name.to_lowercase();
            explanation
                .details
                .push(format!("Cause ({name}): {}", cause.summary));
            explanation.kind.usual_cause = cause.kind.usual_cause;
            explanation.usual_cause = cause.usual_cause;
        }
        explanation
    }

    #[inline(never)]
    fn sentence(&self, violation: usize) -> String {
        self.verdict.violations[violation].sentence(&self.history)
    }

    #[inline(never)]
    fn timeline(&self, violation: usize) -> Timeline {
        self.with_cause(violation).timeline(&self.history)
    }

    #[inline(never)]
    fn links(&self, violation: usize) -> Vec<Link> {
        self.with_cause(violation).links(&self.history)
    }

    #[inline(never)]
    fn expected(&self, violation: usize) -> Vec<(OpId, String)> {
        let all = self
            .cause(violation)
            .into_iter()
            .chain([&self.verdict.violations[violation]]);
        all.flat_map(|violation| A::expected(&self.history, violation))
            .collect()
    }
}

impl<A: Object> AnyCheckedHistory for CheckedHistory<A> {
    fn metadata(&self) -> HistoryMetadata<'_> {
        let history = &*self.history;
        let object = A::info(history);
        HistoryMetadata {
            object: object.name,
            has_keys: object.has_keys,
            header: &history.header,
            clients: &history.clients,
            nodes: &history.nodes,
            keys: &history.keys,
            faults: &history.faults,
            operation_count: history.operations.len(),
        }
    }

    fn verdict(&self) -> VerdictSummary<'_> {
        let verdict = &self.verdict;
        VerdictSummary {
            outcome: verdict.outcome,
            promise: verdict.promise(),
            claim_name: verdict.claim_name(),
            unknown: &verdict.unknown,
            figures: &verdict.figures,
        }
    }

    fn violations(&self) -> Vec<ViolationRef<'_>> {
        (0..self.verdict.violations.len())
            .map(|at| self.violation(at))
            .collect()
    }

    fn violation(&self, at: usize) -> ViolationRef<'_> {
        let violation = &self.verdict.violations[at];
        ViolationRef {
            proofs: self,
            at,
            has_keys: A::info(&self.history).has_keys,
            invariant: violation.invariant,
            anomaly: A::anomaly(violation),
            key: self.history.key_name(violation.key),
            evidence: &violation.evidence,
        }
    }

    fn lead(&self) -> usize {
        A::harm(&self.verdict).unwrap_or(0)
    }

    fn withhold(&mut self, why: String) {
        let reason = Reason::Assumption(why);
        self.verdict.outcome = Outcome::Unknown;
        self.verdict.violations.clear();
        self.verdict.unknown = vec![Unknown { key: None, reason }];
    }

    fn exercised(&self) -> Vec<(Invariant, u64)> {
        let times = |invariant: &Invariant| (*invariant, self.verdict.exercised.count(*invariant));
        let tested = A::promised_invariants(self.verdict.promise());
        let invariants = A::info(&self.history).invariants.iter();
        let invariants = invariants.filter(|invariant| tested.contains(invariant));
        invariants.map(times).collect()
    }

    #[inline(never)]
    fn keeps(&self) -> Vec<(Claim, &'static str)> {
        let claims = A::keeps(&self.history, &self.verdict).into_iter();
        claims.map(|claim| (claim, A::summary(claim))).collect()
    }

    #[inline(never)]
    fn exchange(&self, op: OpId, numbers: Numbers<'_>) -> [String; 2] {
        A::exchange(&self.history, op, numbers)
    }

    #[inline(never)]
    fn why(&self, unknown: &Unknown) -> String {
        unknown.sentence(&self.history)
    }

    #[inline(never)]
    fn why_briefly(&self, unknown: &Unknown) -> String {
        unknown
            .reason
            .briefly(A::why_nothing_was_tested(&self.history))
    }

    #[inline(never)]
    fn to_json(&self) -> Json {
        self.verdict.to_json(&self.history)
    }

    #[inline(never)]
    fn situations(&self) -> Vec<(&'static str, u64)> {
        A::situations(&self.history, &self.verdict)
    }

    fn operation(&self, op: OpId) -> OperationSummary<'_> {
        let history::Operation {
            client,
            node,
            key,
            invoked,
            completed,
            status,
            action,
        } = &self.history.operations[op.at()];
        OperationSummary {
            client: *client,
            node: *node,
            key: *key,
            invoked: *invoked,
            completed: *completed,
            status: *status,
            is_write: action.is_write(),
            sources: action.sources(),
        }
    }

    #[inline(never)]
    fn steps(&self, operations: &[OpId]) -> Vec<ProofStep> {
        proof_steps(&self.history, operations)
    }

    #[inline(never)]
    fn last_moments(&self, most: usize) -> Vec<Moment> {
        last_moments(&self.history, most)
    }

    #[inline(never)]
    fn write_history(&self, writer: &mut dyn Write) -> io::Result<()> {
        A::write_history(&self.history, writer)
    }

    #[inline(never)]
    fn has_history_of(&self, other: &dyn AnyCheckedHistory) -> bool {
        let other = other.of::<A>();
        other.is_some_and(|other| other.history == self.history)
    }
}
