//! The Rust names that the manual, the templates and the examples show. If this file no longer compiles, a change breaks
//! users' programs. `rust_tests/` and `manual/tutorials.rs` implement the traits.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]
#![expect(dead_code, reason = "most of this only has to compile")]

use std::{collections::BTreeMap, error::Error, hash::Hash, time::Duration};

use sibcheck::{
    clocks::{
        Actor, Causality, ClockError, Dot, DottedVersionVector, DvvSet, VectorClock, VersionVector,
        contract,
    },
    stores::{
        Amount, Change, Effect, EffectsOf, Key, Load, MaybeTombstone, Membership, NumberedWrite,
        RegisterAct, RegisterAnswer, RegisterRequest, RequestId, Setting, Sibling, SiblingAnswer,
        SiblingRequest, Siblings, Stamp, StoreError, StoreNode, StoredValue, Version,
    },
    testing::{
        self, Check, Claim, Dialect, FaultName, Level, Outcome, Problem, ProblemKind, Replica,
        Tally, Value,
    },
};
use sibcheck_checkers::{
    CheckedHistory, Verdict,
    sequential::{self, Budget, Exchange, ModelError, Recording, Step},
};
use sibcheck_libraries::{
    Clock, Contexts, Contract, Crdt, Delivery, Library, LibraryCheck, LibraryProblem, Model, Names,
    Operation, Policy, ProcessClock, Serialize, SiblingStore, Statistics, Unit, Values,
};

fn settings() -> Check {
    Check::new()
        .nodes(3)
        .clients(2)
        .operations(10)
        .runs(5)
        .faults([FaultName::Partition, FaultName::Crash])
        .claim(Claim::Linearizable)
        .isolation(Level::STRICT_SERIALIZABLE)
        .seed(1)
        .replay("{}")
        .results("results")
        .kept("kept")
        .no_kept()
        .shrink_for(Duration::ZERO)
        .log_never("panicked")
        .log_agree("owns (?<key>.*)")
        .log_sometimes("snapshot")
        .writable("cover")
}

fn checks<R: Replica>(check: &Check, library: Library) -> Result<(), Box<dyn Error>> {
    let held: Tally = check.replicas::<R>()?;
    let _: (u64, u64, BTreeMap<Outcome, u64>) = (held.operations, held.final_reads, held.outcomes);
    let _: Tally = check.registers::<Unavailable>()?;
    let _: Tally = check.siblings::<Unsure>()?;
    let _: Tally = check.program(["python3", "node.py"], Dialect::LinKv)?;
    let _: Statistics = check.library(library)?;
    Ok(check.history(b"")?)
}

fn problem(problem: &Problem) -> (Outcome, ProblemKind, Option<u64>, Option<&str>) {
    (
        problem.outcome,
        problem.kind(),
        problem.seed(),
        problem.plan(),
    )
}

fn libraries<A: Clock + Eq + Hash + 'static, B: ProcessClock, C: SiblingStore, D: Crdt>()
-> [testing::Library; 5] {
    [
        Library::hashed_clock::<A>(4),
        Library::clock::<A>(4)
            .with_options(|contract: &mut Contract| contract.detects_equality = false),
        Library::process_clock::<B>(),
        Library::siblings::<C>(),
        Library::crdt::<D>(),
    ]
}

fn library_check(check: testing::LibraryCheck) -> Result<Statistics, LibraryProblem> {
    let _: fn(Library) -> LibraryCheck = LibraryCheck::new;
    let _: fn(LibraryCheck, &str) -> Result<(), LibraryProblem> = LibraryCheck::replay;
    let _: fn(LibraryCheck, &[u8]) = LibraryCheck::fuzz_input;
    let _: fn(&LibraryProblem) -> Option<String> = LibraryProblem::script;
    let _: fn(&LibraryProblem) -> Option<u64> = LibraryProblem::seed;
    check
        .runs(1)
        .seed(1)
        .shrink_for(Duration::ZERO)
        .kept("kept")
        .run()
}

#[derive(Serialize)]
struct Payload;

type OfContracts = (
    Contexts,
    Delivery,
    Model,
    Names,
    Operation<'static>,
    Policy,
    Unit,
    Values,
);
type OfNodes = (
    Amount,
    Change,
    Load,
    Membership,
    NumberedWrite,
    StoreError,
    Version,
);
type OfClocks = (ClockError, DvvSet<Value>, VersionVector);
type OfModels = (Verdict<Exchange>, CheckedHistory<Exchange>, ModelError);

fn sibling_types<V: StoredValue + MaybeTombstone, S: Stamp>(_: &Sibling<V, S>, _: &Siblings<V, S>) {
}

fn laws<C: contract::Clock>(script: &contract::Script) -> Result<(), contract::Counterexample> {
    let _ = (contract::ACTORS, contract::scripts());
    contract::fuzz::<C>(b"");
    contract::check::<C>(script)
}

/// Users match these without a wildcard.
fn is_write(act: &RegisterAct) -> bool {
    match act {
        RegisterAct::Read => false,
        RegisterAct::Write(_)
        | RegisterAct::CompareAndSet { .. }
        | RegisterAct::Delete
        | RegisterAct::Transaction(_) => true,
    }
}

/// A node with only the required methods, which gives every request the same answer.
macro_rules! node {
    ($name:ident, $request:ty, $answer:ty, $reply:expr) => {
        struct $name;

        impl StoreNode for $name {
            type Request = $request;
            type Answer = $answer;
            type Message = ();
            type Place = Key;
            type Record = ();

            fn create(_: Setting) -> Self {
                Self
            }
            fn start(&mut self, _: &mut dyn Iterator<Item = (Key, ())>, _: &mut EffectsOf<Self>) {}
            fn request(
                &mut self,
                id: RequestId,
                _: $request,
                _: &mut dyn FnMut() -> u64,
                effects: &mut EffectsOf<Self>,
            ) {
                effects.push(Effect::Reply(id, $reply));
            }
            fn message(&mut self, _: u32, (): &(), _: &mut EffectsOf<Self>) {}
            fn timer(&mut self, _: u32, _: &mut EffectsOf<Self>) {}
        }
    };
}

node!(
    Unavailable,
    RegisterRequest,
    RegisterAnswer,
    RegisterAnswer::Unavailable
);
node!(Unsure, SiblingRequest<Value>, SiblingAnswer<Value, VectorClock>, SiblingAnswer::Unknown);

#[test]
fn clocks_are_compared_and_merged() {
    let [a, b]: [Actor; 2] = ["a", "b"].map(Into::into);
    let one = VectorClock::new().increment(&a).unwrap();
    let other = VectorClock::new().increment(&b).unwrap();
    assert_eq!(one.compare(&other), Causality::Concurrent);
    assert_eq!(one.merge(&other).compare(&one), Causality::After);
    let version = DottedVersionVector::new(Dot::new(a, 2).unwrap(), other).unwrap();
    assert_eq!(version.past().get("b"), 1);
}

/// Gives out each number once.
struct Tickets;

impl sequential::Model for Tickets {
    type State = u32;
    type Request = ();
    type Response = u32;

    fn initial(&mut self) -> u32 {
        0
    }

    fn step(&mut self, next: &u32, (): &(), ticket: Option<&u32>) -> Step<u32> {
        match ticket {
            Some(ticket) if ticket != next => Step::refuse("it is not the next ticket"),
            _ => Step::Next(next + 1),
        }
    }
}

#[test]
fn a_recording_is_checked_against_a_model() {
    let _ = sequential::check::<Tickets>;
    for (second, outcome) in [(1, Outcome::Valid), (0, Outcome::Violated)] {
        let mut recording = Recording::default();
        recording.completed("c1", 0..10, (), 0);
        recording.completed("c2", 20..30, (), second);
        let checked = recording.check(&mut Tickets, Budget::default()).unwrap();
        assert_eq!(checked.verdict.outcome, outcome);
    }
}
