//! Objects: the kinds of replicated data that can be checked, each by its own definitions.
//!
//! An object is identified by the type of its actions. It defines what these are, how a history of
//! them is checked, and how operations and violations are described. Everything else (names, times,
//! faults, verdicts, timelines, JSON) is the same for all objects.

use std::{
    error::Error,
    io::{self, Write},
};

use serde_json::Value as Json;

use crate::{
    anomaly::Anomaly,
    claim::{Claim, Promise},
    finding_kinds::Explanation,
    history::{Clock, History, OpId, TimeNs},
    invariant::Invariant,
    relations::Link,
    verdict::{Checkable, Verdict, Violation},
};

/// The position of an operation in a numbered proof, by which other steps refer to it: `2` for the
/// second.
pub type Numbers<'n> = &'n dyn Fn(OpId) -> Option<usize>;

/// A kind of replicated data, identified by the type of its actions.
pub trait Object: Checkable {
    /// Why a history cannot be checked.
    type Error: Error + Send + Sync + 'static;

    /// The name in files and reports.
    const NAME: &'static str;

    /// Whether it has several keys, each with its own state.
    const HAS_KEYS: bool = true;

    /// The invariants that its histories are tested for, whatever is promised. Other invariants do
    /// not apply to it.
    const INVARIANTS: &'static [Invariant];

    /// The claims that stores of this object can make. Each comes after all claims that it implies.
    const CLAIMS: &'static [Claim] = &Claim::OF_SIBLINGS;

    /// What a claim promises of this object, in a few words.
    fn summary(claim: Claim) -> &'static str {
        claim.summary()
    }

    /// The claim against which a history is checked that names none.
    const USUAL_CLAIM: Claim = Claim::Eventual;

    /// Those of [`Object::INVARIANTS`] that are tested if this is promised.
    fn tested(_promise: Promise) -> &'static [Invariant] {
        Self::INVARIANTS
    }

    /// Whether a history has several keys, each with its own state, if the type stands for several objects.
    fn has_keys(_history: &History<Self>) -> bool {
        Self::HAS_KEYS
    }

    /// The name of a history's object, if the type stands for several.
    fn name(_history: &History<Self>) -> &'static str {
        Self::NAME
    }

    /// The invariants that a history is tested for, if the type stands for several objects.
    fn invariants(_history: &History<Self>) -> &'static [Invariant] {
        Self::INVARIANTS
    }

    /// The invariants whose counts the JSON of a verdict has.
    fn counted(_history: &History<Self>) -> &'static [Invariant] {
        &Invariant::OF_SIBLINGS
    }

    /// Tests on every key everything that is promised.
    ///
    /// # Errors
    ///
    /// When the history contradicts itself.
    fn check(history: &History<Self>, promise: Promise) -> Result<Verdict<Self>, Self::Error>;

    /// The name of what a verdict is about, if the object has more claims than [`Claim`] can name.
    fn claim_name(verdict: &Verdict<Self>) -> &'static str {
        verdict.claim.name()
    }

    /// The unit that reports name for the times of a history.
    fn clock(history: &History<Self>) -> Clock {
        history.header.clock
    }

    /// True when the action may change what is stored.
    fn is_write(&self) -> bool;

    /// The earlier operations whose answers the action's context was made of.
    fn sources(&self) -> &[OpId] {
        &[]
    }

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

    /// The name of an operation in a proof, if it is not its number there.
    fn label(_violation: &Violation<Self>, _op: OpId) -> Option<String> {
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

    /// The same in the proof of a violation, where a long answer keeps the part that the violation names.
    fn step_of_proof(
        history: &History<Self>,
        _violation: &Violation<Self>,
        op: OpId,
        numbers: Numbers<'_>,
    ) -> String {
        Self::step(history, op, numbers)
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

    /// A remark on the role of an operation in a proof; empty for most.
    fn part(_violation: &Violation<Self>, _history: &History<Self>, _op: OpId) -> &'static str {
        ""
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

    /// How a verdict was reached, in a few words, if that is of interest.
    fn how_decided(_verdict: &Verdict<Self>) -> Option<String> {
        None
    }

    /// For each acknowledged value, how long after that reads could still lack it, where that is measured.
    fn delays(_verdict: &Verdict<Self>) -> &[TimeNs] {
        &[]
    }

    /// Writes a history as a file.
    ///
    /// # Errors
    ///
    /// When the writer fails.
    fn write_history(history: &History<Self>, writer: &mut dyn Write) -> io::Result<()>;

    /// The figures by name, if the verdict's JSON includes them.
    fn figures_as_json(_figures: &Self::Figures) -> Option<Json> {
        None
    }
}
