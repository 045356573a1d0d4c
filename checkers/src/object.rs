//! Objects: the kinds of replicated data that can be checked, each by its own definitions.
//!
//! An object is identified by the type of its actions. It defines what these are, how a history of
//! them is checked, and how operations and violations are described. Everything else (names, times,
//! faults, verdicts, timelines, JSON) is the same for all objects.

use std::{
    error::Error,
    io::{self, Write},
};

use crate::{
    anomaly::Anomaly,
    claim::{Claim, Promise},
    finding_kinds::Explanation,
    history::{Clock, History, OpId},
    invariant::Invariant,
    relations::Link,
    verdict::{Checkable, Verdict, Violation},
};

/// The position of an operation in a numbered proof, by which other steps refer to it: `2` for the
/// second.
pub type Numbers<'n> = &'n dyn Fn(OpId) -> Option<usize>;

/// The facts about an object that reports need.
#[derive(Clone, Copy, Debug)]
pub struct ObjectInfo {
    /// The name in files and reports.
    pub name: &'static str,
    /// Whether it has several keys, each with its own state.
    pub has_keys: bool,
    /// Those of [`Object::INVARIANTS`] that apply to it.
    pub invariants: &'static [Invariant],
    /// The invariants whose counts the JSON of a verdict has.
    pub counted: &'static [Invariant],
    /// The unit that reports name for its times.
    pub clock: Clock,
}

/// An operation as the proof of a violation lists it.
#[derive(Clone, Debug)]
pub struct ProofLine {
    /// Its name, if that is not its number in the proof.
    pub label: Option<String>,
    /// Its request and its answer.
    pub text: String,
}

/// A kind of replicated data, identified by the type of its actions.
pub trait Object: Checkable {
    /// Why a history cannot be checked.
    type Error: Error + Send + Sync + 'static;

    /// The invariants that its histories are tested for, whatever is promised. Other invariants do
    /// not apply to it.
    const INVARIANTS: &'static [Invariant];

    /// The claim against which a history is checked if it names none.
    const DEFAULT_CLAIM: Claim = Claim::Eventual;

    /// The facts about the object of a history. They depend on the history where one type stands for several objects.
    fn info(history: &History<Self>) -> ObjectInfo;

    /// What a claim promises of this object, in a few words.
    fn summary(claim: Claim) -> &'static str {
        claim.summary()
    }

    /// Those of [`Object::INVARIANTS`] that are tested if this is promised.
    fn promised_invariants(_promise: Promise) -> &'static [Invariant] {
        Self::INVARIANTS
    }

    /// Tests on every key everything that is promised.
    ///
    /// # Errors
    ///
    /// When the history contradicts itself.
    fn check(history: &History<Self>, promise: Promise) -> Result<Verdict<Self>, Self::Error>;

    /// The kind of a violation, if the object tells more kinds apart than there are invariants.
    fn anomaly(violation: &Violation<Self>) -> Anomaly {
        violation.invariant.into()
    }

    /// A violation as reports show it.
    fn explain(history: &History<Self>, violation: &Violation<Self>) -> Explanation;

    /// The position of the violation that clients suffer from, if the first one is only its cause.
    fn harm(_verdict: &Verdict<Self>) -> Option<usize> {
        None
    }

    /// Why the operations of a proof are a violation, in lines, if [`Object::links`] cannot express that.
    fn proof(_history: &History<Self>, _violation: &Violation<Self>) -> Option<String> {
        None
    }

    /// An operation as part of a sentence: `the write of "a" by c1 at n2`.
    fn describe(history: &History<Self>, op: OpId) -> String;

    /// The request of an operation and its answer: `read → ok ["a"]`.
    fn step(history: &History<Self>, op: OpId, numbers: Numbers<'_>) -> String;

    /// An operation in the proof of a violation. It differs from [`Object::step`] where the violation gives the operation a
    /// name or a role, or where a long answer has to keep the part that the violation names.
    fn proof_line(
        history: &History<Self>,
        _violation: &Violation<Self>,
        op: OpId,
        numbers: Numbers<'_>,
    ) -> ProofLine {
        ProofLine {
            label: None,
            text: Self::step(history, op, numbers),
        }
    }

    /// The request of an operation, and its answer: the two parts of [`Object::step`].
    fn exchange(history: &History<Self>, op: OpId, numbers: Numbers<'_>) -> [String; 2] {
        [Self::step(history, op, numbers), String::new()]
    }

    /// What the answers that prove a violation should have been, by operation: what follows "it should", as in
    /// `have 1 beside 2`.
    fn expected(_history: &History<Self>, _violation: &Violation<Self>) -> Vec<(OpId, String)> {
        Vec::new()
    }

    /// The relations between the operations of a proof.
    fn links(history: &History<Self>, violation: &Violation<Self>) -> Vec<Link>;

    /// Why a history without a violation proves nothing either.
    fn why_nothing_was_tested(history: &History<Self>) -> &'static str;

    /// How often a history got into each interesting situation, by name and always in the same
    /// order.
    fn situations(history: &History<Self>, verdict: &Verdict<Self>) -> Vec<(&'static str, u64)>;

    /// The strongest claims that a history keeps although it violates the one that it was checked against, as far as that is
    /// known.
    fn keeps(_history: &History<Self>, _verdict: &Verdict<Self>) -> Vec<Claim> {
        Vec::new()
    }

    /// Writes a history as a file.
    ///
    /// # Errors
    ///
    /// When the writer fails.
    fn write_history(history: &History<Self>, writer: &mut dyn Write) -> io::Result<()>;
}
