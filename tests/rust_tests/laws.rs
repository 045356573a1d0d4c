//! The laws on pruning, amounts, equal values, wall times and sources of ids fire for Rust types.

use std::{cmp::Ordering, collections::BTreeMap, time::Duration};

use serde::Serialize;
use sibcheck::{
    clocks::contract::Clock,
    testing::{Contract, Crdt, Library, Model, Operation, ProcessClock},
};

use crate::rust_tests::libraries::{assert_found, library_check};

#[track_caller]
fn assert_fires(buggy: Library, fixed: Library, words: &str, steps: usize) {
    let result = library_check().runs(300).library(fixed.clone());
    assert!(result.is_ok(), "{result:?}");
    assert_found(buggy, fixed, words, steps);
}

/// Keeps three entries. With the bug, it may drop the one that it has just incremented.
#[derive(Clone, Debug, Default)]
struct Pruned<const BUG: bool>(BTreeMap<usize, u64>);

impl<const BUG: bool> Clock for Pruned<BUG> {
    fn new() -> Self {
        Self::default()
    }
    fn increment(&mut self, actor: usize) {
        *self.0.entry(actor).or_default() += 1;
        for other in (0..8).filter(|other| BUG || *other != actor) {
            if self.0.len() > 3 {
                self.0.remove(&other);
            }
        }
    }
    fn merge(&mut self, other: &Self) {
        for (actor, counter) in &other.0 {
            let own = self.0.entry(*actor).or_default();
            *own = (*own).max(*counter);
        }
    }
    fn compare(&self, other: &Self) -> Option<Ordering> {
        let exceeds = |a: &Self, b: &Self| a.0.iter().any(|(actor, n)| Some(n) > b.0.get(actor));
        let (after, before) = (exceeds(self, other), exceeds(other, self));
        (!after || !before).then(|| after.cmp(&before))
    }
}

#[test]
fn pruning_hides_no_fresh_increment() {
    let [buggy, fixed] = [
        Library::clock::<Pruned<true>>(8),
        Library::clock::<Pruned<false>>(8),
    ]
    .map(|library| library.with_options(|options| options.max_entries = Some(3)));
    assert_fires(buggy, fixed, "Pruned order", 8);
}

/// With the bug, an update has 32 bits.
struct Sum<const BUG: bool>(usize);

impl<const BUG: bool> Crdt for Sum<BUG> {
    type Update = usize;
    type State = ();

    fn contract() -> Contract {
        let mut contract = Contract::new(Model::Counter, &["apply"]);
        contract.duplicates = false;
        contract
    }
    fn new(_: &str) -> Self {
        Self(0)
    }
    fn update(&mut self, Operation { n, .. }: Operation<'_>) -> usize {
        self.0 += n;
        if BUG { n & 0xffff_ffff } else { n }
    }
    fn apply(&mut self, amount: usize) {
        self.0 += amount;
    }
    fn read(&self) -> impl Serialize {
        self.0
    }
}

#[test]
fn a_counter_gets_large_amounts() {
    let (buggy, fixed) = (Library::crdt::<Sum<true>>(), Library::crdt::<Sum<false>>());
    assert_fires(buggy, fixed, "increment(4294967296)", 3);
}

/// The last writer wins. With `'o'` the oldest one does, and with `'u'` a received value that is unchanged keeps its old time.
#[derive(Default)]
struct Timed<const BUG: char>(i128, BTreeMap<String, (i128, String)>);

impl<const BUG: char> Crdt for Timed<BUG> {
    type Update = (String, (i128, String));
    type State = ();

    fn contract() -> Contract {
        Contract::new(Model::Map, &["apply", "set_time"])
    }
    fn new(_: &str) -> Self {
        Self::default()
    }
    fn set_time(&mut self, time: Duration) {
        self.0 = time.as_millis().cast_signed() * if BUG == 'o' { -1 } else { 1 };
    }
    fn update(&mut self, Operation { key, value, .. }: Operation<'_>) -> Self::Update {
        let update = (key.to_owned(), (self.0, value.to_owned()));
        self.apply(update.clone());
        update
    }
    fn apply(&mut self, (key, cell): Self::Update) {
        let old = self.1.entry(key).or_insert_with(|| cell.clone());
        if cell > *old && (BUG != 'u' || cell.1 != old.1) {
            *old = cell;
        }
    }
    fn read(&self) -> impl Serialize {
        let values = self.1.iter().map(|(key, (_, value))| (key, value));
        values.collect::<BTreeMap<_, _>>()
    }
}

#[test]
fn a_later_write_takes_effect_even_with_the_same_value() {
    let fixed = Library::crdt::<Timed<' '>>;
    assert_fires(Library::crdt::<Timed<'o'>>(), fixed(), "Local effect", 3);
    assert_fires(Library::crdt::<Timed<'u'>>(), fixed(), "\"v0\"", 10);
}

/// With `'n'` its ids lack the node, and with `'t'` their serial numbers sort as text.
struct Tickets<const BUG: char>(u64, String);

impl<const BUG: char> ProcessClock for Tickets<BUG> {
    type Stamp = (String, String);
    const RECEIVES: bool = false;

    fn contract() -> Contract {
        let mut contract = Contract::new(Model::ProcessClock, &[]);
        contract.detects_concurrency = false;
        contract
    }
    fn new(node: &str) -> Self {
        Self(0, if BUG == 'n' { "" } else { node }.to_owned())
    }
    fn tick(&mut self) -> Self::Stamp {
        self.0 += 1;
        let width = if BUG == 't' { 0 } else { 20 };
        (format!("{:0width$}", self.0), self.1.clone())
    }
    fn compare(a: &Self::Stamp, b: &Self::Stamp) -> Option<Ordering> {
        Some(a.cmp(b))
    }
}

#[test]
fn a_source_of_ids_needs_no_receive() {
    let fixed = Library::process_clock::<Tickets<' '>>;
    assert_fires(
        Library::process_clock::<Tickets<'n'>>(),
        fixed(),
        "Unique stamps",
        2,
    );
    assert_fires(
        Library::process_clock::<Tickets<'t'>>(),
        fixed(),
        "Causal order",
        3,
    );
}
