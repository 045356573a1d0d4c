//! Rust types as clocks with an owner, hashed clocks, and stores whose siblings have clocks.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{
    cmp::Ordering,
    collections::{BTreeMap, BTreeSet},
};

use sibcheck::{
    clocks::contract::Clock,
    testing::{Contract, Library, LibraryCheck, Model, ProcessClock, SiblingStore},
};

use crate::{
    rust_tests::libraries::{assert_found, library_check},
    support::search,
};

/// The events of a causal history.
type CausalHistory = BTreeSet<(String, usize)>;

fn inclusion(a: &CausalHistory, b: &CausalHistory) -> Option<Ordering> {
    let after = !a.is_subset(b);
    let before = !b.is_subset(a);
    (!after || !before).then(|| after.cmp(&before))
}

struct Process<const BUG: char>(usize, Vector<false>);

impl<const BUG: char> ProcessClock for Process<BUG> {
    type Stamp = Vector<false>;

    fn new(node: &str) -> Self {
        Self(node[1..].parse().unwrap(), Vector::new())
    }
    fn tick(&mut self) -> Self::Stamp {
        self.1.increment(self.0);
        self.1.clone()
    }
    fn receive(&mut self, stamp: &Self::Stamp) -> Self::Stamp {
        self.1.merge(stamp);
        if BUG == 'r' {
            self.1.clone()
        } else {
            self.tick()
        }
    }
    fn compare(a: &Self::Stamp, b: &Self::Stamp) -> Option<Ordering> {
        if BUG == 'c' {
            Some(a.0.values().sum::<u64>().cmp(&b.0.values().sum()))
        } else {
            a.compare(b)
        }
    }
}

#[test]
fn a_receipt_is_an_event_and_concurrency_is_detected() {
    let correct = Library::process_clock::<Process<' '>>;
    library_check().runs(20).library(correct()).unwrap();
    LibraryCheck::new(correct()).fuzz_input(b"any bytes are a script");
    assert_found(
        Library::process_clock::<Process<'r'>>(),
        correct(),
        "by receive_ticks = false",
        2,
    );
    assert_found(
        Library::process_clock::<Process<'c'>>(),
        correct(),
        "detects_concurrency = false",
        2,
    );
}

struct Lamport<const BUG: char>(u64);

impl<const BUG: char> ProcessClock for Lamport<BUG> {
    type Stamp = u64;

    fn contract() -> Contract {
        let mut contract = Contract::new(Model::ProcessClock, &["save", "load"]);
        (contract.detects_concurrency, contract.receive_ticks) = (false, false);
        contract
    }
    fn new(_: &str) -> Self {
        Self(0)
    }
    fn tick(&mut self) -> u64 {
        self.0 += 1;
        self.0
    }
    fn receive(&mut self, stamp: &u64) -> u64 {
        self.0 = if BUG == 'o' {
            *stamp
        } else {
            self.0.max(*stamp)
        };
        self.0
    }
    fn compare(a: &u64, b: &u64) -> Option<Ordering> {
        Some(a.cmp(b))
    }
    fn save(&self) -> Vec<u8> {
        (self.0 - u64::from(BUG == 's' && self.0 > 0))
            .to_be_bytes()
            .into()
    }
    fn load(_: &str, saved: &[u8]) -> Self {
        Self(u64::from_be_bytes(saved.try_into().unwrap()))
    }
}

#[test]
fn a_lamport_clock_never_goes_back() {
    let correct = Library::process_clock::<Lamport<' '>>;
    library_check().runs(2000).library(correct()).unwrap();
    assert_found(
        Library::process_clock::<Lamport<'o'>>(),
        correct(),
        "Causal order",
        5,
    );
    assert_found(
        Library::process_clock::<Lamport<'s'>>(),
        correct(),
        "Causal order",
        3,
    );
}

/// A vector clock whose derived equality sees zeros, if it has any.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Vector<const ZEROS: bool>(BTreeMap<usize, u64>);

impl<const ZEROS: bool> Clock for Vector<ZEROS> {
    fn new() -> Self {
        Self(BTreeMap::new())
    }
    fn increment(&mut self, actor: usize) {
        *self.0.entry(actor).or_default() += 1;
    }
    fn merge(&mut self, other: &Self) {
        for (actor, counter) in other.0.iter().chain(ZEROS.then_some((&0, &0))) {
            let own = self.0.entry(*actor).or_default();
            *own = (*own).max(*counter);
        }
    }
    fn compare(&self, other: &Self) -> Option<Ordering> {
        let exceeds = |a: &Self, b: &Self| {
            a.0.iter()
                .any(|(actor, counter)| counter > b.0.get(actor).unwrap_or(&0))
        };
        let (after, before) = (exceeds(self, other), exceeds(other, self));
        (!after || !before).then(|| after.cmp(&before))
    }
}

#[test]
fn equality_agrees_with_the_order() {
    let correct = Library::hashed_clock::<Vector<false>>;
    let check = search::quick_or_full(library_check().runs(100), library_check());
    check.library(correct(64)).unwrap();
    check.library(Library::clock::<Vector<true>>(64)).unwrap();
    assert_found(
        Library::hashed_clock::<Vector<true>>(64),
        correct(64),
        "Clock equality",
        2,
    );
}

/// A register whose siblings have their causal histories as clocks.
struct Register<const BUG: char> {
    node: String,
    writes: usize,
    siblings: BTreeMap<CausalHistory, String>,
}

impl<const BUG: char> SiblingStore for Register<BUG> {
    type State = BTreeMap<CausalHistory, String>;
    type Context = CausalHistory;

    fn contract() -> Contract {
        let functions = [
            "state",
            "merge",
            "context",
            "reconcile",
            "clock_of",
            "compare",
        ];
        let mut contract = Contract::new(Model::Siblings, &functions);
        contract.max_keys = 1;
        contract
    }
    fn new(node: &str) -> Self {
        Self {
            node: node.to_owned(),
            writes: 0,
            siblings: BTreeMap::new(),
        }
    }
    fn write(&mut self, key: &str, value: Option<&str>, context: Option<CausalHistory>, _: &str) {
        self.writes += 1;
        let mut clock = context.unwrap_or_default();
        clock.insert((self.node.clone(), self.writes));
        self.merge(key, [(clock, value.unwrap().to_owned())].into());
    }
    fn reconcile(&mut self, key: &str, value: &str, contexts: Vec<CausalHistory>, client: &str) {
        let used = contexts
            .into_iter()
            .take(if BUG == 'f' { 1 } else { usize::MAX });
        self.write(key, Some(value), Some(used.flatten().collect()), client);
    }
    fn read(&self, _: &str) -> Vec<String> {
        self.siblings.values().cloned().collect()
    }
    fn state(&self, _: &str) -> Self::State {
        self.siblings.clone()
    }
    fn merge(&mut self, _: &str, state: Self::State) {
        for (clock, value) in state {
            if !self.siblings.keys().any(|own| clock.is_subset(own)) {
                self.siblings.retain(|own, _| !own.is_subset(&clock));
                self.siblings.insert(clock, value);
            }
        }
    }
    fn context(&self, _: &str) -> CausalHistory {
        self.siblings.keys().flatten().cloned().collect()
    }
    fn clock_of(&self, key: &str, value: &str) -> CausalHistory {
        let (clock, _) = self.siblings.iter().find(|(_, own)| *own == value).unwrap();
        match BUG {
            'k' => self.context(key),
            'o' => [(value.to_owned(), 1)].into(),
            _ => clock.clone(),
        }
    }
    fn compare(a: &CausalHistory, b: &CausalHistory) -> Option<Ordering> {
        inclusion(a, b)
    }
}

#[test]
fn siblings_are_reconciled_and_their_clocks_are_concurrent() {
    let correct = Library::siblings::<Register<' '>>;
    library_check().runs(100).library(correct()).unwrap();
    assert_found(
        Library::siblings::<Register<'f'>>(),
        correct(),
        "reconcile(",
        6,
    );
    assert_found(
        Library::siblings::<Register<'o'>>(),
        correct(),
        "Clock dominance",
        2,
    );
    assert_found(
        Library::siblings::<Register<'k'>>(),
        correct(),
        "concurrent",
        3,
    );
}
