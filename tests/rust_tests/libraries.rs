//! Rust types as libraries: correct ones stay clean, and each planted bug is found, named and shrunk.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{
    cmp::Ordering,
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use crdts::{CmRDT, CvRDT, Orswot, orswot};
use serde::{Deserialize, Serialize};
use serde_json::json;
use sibcheck::{
    clocks::contract::Clock,
    testing::{
        Check, Contract, Crdt, Delivery, Library, LibraryCheck, Model, Operation, Policy,
        ProblemKind, SiblingStore,
    },
};
use sibcheck_base::random::{Purpose, Random};

pub(crate) fn library_check() -> Check {
    // The reports must not depend on how busy the machine is.
    Check::new()
        .results(concat!(env!("CARGO_TARGET_TMPDIR"), "/libraries"))
        .shrink_for(Duration::from_hours(1))
}

#[track_caller]
pub(crate) fn assert_found(buggy: Library, fixed: Library, words: &str, steps: usize) {
    let problem = library_check().library(buggy.clone()).unwrap_err();
    assert!(problem.to_string().contains(words), "{problem}");
    let script = problem.plan().unwrap();
    assert!(script.matches("replica").count() <= steps, "{problem}");
    assert_eq!(
        library_check()
            .replay(script)
            .library(buggy)
            .unwrap_err()
            .kind(),
        problem.kind()
    );
    library_check().replay(script).library(fixed).unwrap();
}

/// The add-wins set of the crate `crdts`.
struct Set(String, Orswot<String, String>);

impl Crdt for Set {
    type Update = orswot::Op<String, String>;
    type State = Orswot<String, String>;

    fn contract() -> Contract {
        let mut contract = Contract::new(Model::Set, &["remove", "apply", "state", "merge"]);
        (contract.policy, contract.delivery) = (Some(Policy::AddWins), Delivery::Causal);
        contract
    }
    fn new(node: &str) -> Self {
        Self(node.to_owned(), Orswot::new())
    }
    fn update(&mut self, Operation { name, key, .. }: Operation<'_>) -> Self::Update {
        let Self(node, set) = self;
        let update = match name {
            "add" => set.add(key.into(), set.read_ctx().derive_add_ctx(node.clone())),
            _ => set.rm(key.into(), set.contains(&key.into()).derive_rm_ctx()),
        };
        set.apply(update.clone());
        update
    }
    fn read(&self) -> impl Serialize {
        self.1.read().val
    }
    fn apply(&mut self, update: Self::Update) {
        self.1.apply(update);
    }
    fn state(&self) -> Self::State {
        self.1.clone()
    }
    fn merge(&mut self, state: Self::State) {
        self.1.merge(state);
    }
}

#[test]
fn a_published_set_is_valid() {
    assert!(
        library_check()
            .runs(500)
            .library(Library::crdt::<Set>())
            .unwrap()
            .concurrent
            > 500
    );
}

/// Dotted versions, with explicit sets of dots.
#[derive(Serialize, Deserialize)]
struct DottedStore<const BUG: char> {
    node: String,
    counter: u32,
    keys: BTreeMap<String, KeyVersions>,
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct KeyVersions {
    seen: BTreeSet<String>,
    values: BTreeMap<String, String>,
}

impl<const BUG: char> SiblingStore for DottedStore<BUG> {
    type State = KeyVersions;
    type Context = BTreeSet<String>;

    fn contract() -> Contract {
        Contract::new(
            Model::Siblings,
            &["state", "merge", "context", "delete", "save", "load"],
        )
    }
    fn new(node: &str) -> Self {
        Self {
            node: node.to_owned(),
            counter: 0,
            keys: BTreeMap::new(),
        }
    }
    fn write(&mut self, key: &str, value: Option<&str>, context: Option<Self::Context>, _: &str) {
        self.counter += 1;
        let (dot, context) = (
            format!("{}:{}", self.node, self.counter),
            context.unwrap_or_default(),
        );
        let own = self.keys.entry(key.to_owned()).or_default();
        own.values
            .retain(|dot, _| !context.contains(dot) && BUG != 'o');
        own.values
            .extend(value.map(|value| (dot.clone(), value.to_owned())));
        own.seen.extend(context.into_iter().chain([dot]));
    }
    fn read(&self, key: &str) -> Vec<String> {
        let mut values: Vec<_> = self
            .keys
            .get(key)
            .iter()
            .flat_map(|own| own.values.values().cloned())
            .collect();
        match BUG {
            'c' => values.truncate(16),
            'g' => values.push("?".to_owned()),
            't' => values.extend(values.clone()),
            'p' => assert!(values.len() < 2, "too many"),
            _ => {}
        }
        values
    }
    fn state(&self, key: &str) -> KeyVersions {
        self.keys.get(key).cloned().unwrap_or_default()
    }
    fn merge(&mut self, key: &str, theirs: KeyVersions) {
        let own = self.keys.entry(key.to_owned()).or_default();
        own.values
            .retain(|dot, _| theirs.values.contains_key(dot) || !theirs.seen.contains(dot));
        own.values.extend(
            theirs
                .values
                .into_iter()
                .filter(|(dot, _)| !own.seen.contains(dot) || BUG == 'r'),
        );
        own.seen.extend(theirs.seen);
    }
    fn context(&self, key: &str) -> Self::Context {
        self.state(key).seen
    }
    fn save(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap()
    }
    fn load(node: &str, saved: &[u8]) -> Self {
        if BUG == 'l' {
            Self::new(node)
        } else {
            serde_json::from_slice(saved).unwrap()
        }
    }
}

#[test]
fn bugs_of_stores_have_the_names_of_the_invariants() {
    let correct = Library::siblings::<DottedStore<' '>>;
    library_check().library(correct()).unwrap();
    for (buggy, words, steps) in [
        (
            Library::siblings::<DottedStore<'o'>>(),
            "by contexts = \"fresh\"",
            3,
        ),
        (
            Library::siblings::<DottedStore<'c'>>(),
            "Sibling preservation",
            20,
        ),
        (Library::siblings::<DottedStore<'l'>>(), "No lost update", 2),
        (Library::siblings::<DottedStore<'r'>>(), "Dominance", 4),
        (Library::siblings::<DottedStore<'g'>>(), "Garbage read", 1),
        (
            Library::siblings::<DottedStore<'t'>>(),
            "Duplicate sibling",
            1,
        ),
        (
            Library::siblings::<DottedStore<'p'>>(),
            "Panic: too many",
            3,
        ),
    ] {
        assert_found(buggy, correct(), words, steps);
    }
}

/// A counter, an add-wins map, a remove-wins set or a list, computed from all operations whose past has arrived.
#[derive(Serialize, Deserialize)]
struct Log<const TYPE: char, const BUG: char>(String, Vec<LogEntry>);

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct LogEntry {
    id: String,
    key: String,
    value: String,
    amount: i64,
    is_removal: bool,
    past: BTreeSet<String>,
}

impl<const TYPE: char, const BUG: char> Log<TYPE, BUG> {
    fn applied(&self) -> Vec<&LogEntry> {
        let ids = self.1.iter().map(|entry| entry.id.clone()).collect();
        self.1
            .iter()
            .filter(|entry| entry.past.is_subset(&ids))
            .collect()
    }
}

impl<const TYPE: char, const BUG: char> Crdt for Log<TYPE, BUG> {
    type Update = LogEntry;
    type State = Vec<LogEntry>;

    fn contract() -> Contract {
        let (model, policy) = match TYPE {
            'c' => (Model::Counter, None),
            'm' => (Model::Map, Some(Policy::AddWins)),
            's' => (Model::Set, Some(Policy::RemoveWins)),
            _ => (Model::List, None),
        };
        let mut contract = Contract::new(
            model,
            &[
                "remove",
                "decrement",
                "apply",
                "state",
                "diff",
                "merge",
                "save",
                "load",
            ],
        );
        (
            contract.policy,
            contract.exports_pending,
            contract.saves_pending,
        ) = (policy, BUG == 'x', BUG == 's');
        // The list ignores positions.
        contract.local_effect = Some(model != Model::List);
        contract
    }
    fn new(node: &str) -> Self {
        Self(node.to_owned(), Vec::new())
    }
    fn update(
        &mut self,
        Operation {
            name,
            key,
            n,
            value,
            ..
        }: Operation<'_>,
    ) -> LogEntry {
        let past: BTreeSet<_> = self
            .applied()
            .iter()
            .map(|entry| entry.id.clone())
            .collect();
        let entry = LogEntry {
            id: format!("{}:{}", self.0, past.len()),
            key: key.to_owned(),
            value: value.to_owned(),
            amount: i64::try_from(n).unwrap()
                * if name == "decrement" && BUG != 'v' {
                    -1
                } else {
                    1
                },
            is_removal: name == "remove",
            past,
        };
        self.apply(entry.clone());
        entry
    }
    fn read(&self) -> impl Serialize {
        let all = self.applied();
        let mut latest = BTreeMap::<_, Vec<&LogEntry>>::new();
        for entry in &all {
            let supersedes = |other: &&LogEntry| {
                other.key == entry.key
                    && other.past.contains(&entry.id)
                    && (BUG != 'v' || other.is_removal)
            };
            if !all.iter().any(supersedes) {
                latest.entry(&entry.key).or_default().push(entry);
            }
        }
        let values = |entries: &[&LogEntry]| {
            entries
                .iter()
                .filter(|entry| !entry.is_removal)
                .map(|entry| entry.value.clone())
                .collect::<Vec<_>>()
        };
        latest.retain(|_, entries| {
            values(entries).len()
                >= if (TYPE == 's') == (BUG == 'w') {
                    1
                } else {
                    entries.len()
                }
        });
        match TYPE {
            'c' => json!(all.iter().map(|entry| entry.amount).sum::<i64>()),
            'm' => latest
                .iter()
                .map(|(key, entries)| (*key, values(entries)))
                .collect(),
            's' => latest.into_keys().cloned().collect(),
            _ if BUG == '0' => json!([]),
            _ => json!(values(&all)),
        }
    }
    fn apply(&mut self, entry: LogEntry) {
        if BUG == 'd' || self.1.iter().all(|own| own.id != entry.id) {
            self.1.push(entry);
        }
        match BUG {
            'o' => return,
            'e' => self.1 = self.state(),
            _ => {}
        }
        self.1.sort();
    }
    fn state(&self) -> Vec<LogEntry> {
        self.applied().into_iter().cloned().collect()
    }
    fn diff(&self, other: &Self) -> Vec<LogEntry> {
        let known = other.applied();
        self.state()
            .into_iter()
            .filter(|entry| !known.contains(&entry))
            .collect()
    }
    fn merge(&mut self, mut state: Vec<LogEntry>) {
        state.retain(|entry| self.1.iter().all(|own| own.id != entry.id));
        self.1.extend(state);
        self.1.sort();
    }
    fn save(&self) -> Vec<u8> {
        serde_json::to_vec(&self.state()).unwrap()
    }
    fn load(node: &str, saved: &[u8]) -> Self {
        Self(
            node.to_owned(),
            if BUG == 'l' {
                Vec::new()
            } else {
                serde_json::from_slice(saved).unwrap()
            },
        )
    }
}

fn log<const TYPE: char, const BUG: char>() -> Library {
    Library::crdt::<Log<TYPE, BUG>>()
}

#[test]
fn types_that_buffer_early_updates_are_valid() {
    for correct in [
        log::<'c', ' '>(),
        log::<'m', ' '>(),
        log::<'s', ' '>(),
        log::<'l', ' '>(),
    ] {
        library_check().runs(200).library(correct).unwrap();
    }
    assert_eq!(
        library_check()
            .runs(20)
            .library(log::<'l', '0'>())
            .unwrap_err()
            .kind(),
        ProblemKind::Inconclusive
    );
}

#[test]
fn each_law_fires_and_names_the_option_that_permits_it() {
    assert_found(log::<'c', 'v'>(), log::<'c', ' '>(), "Counter value", 1);
    assert_found(log::<'m', 'v'>(), log::<'m', ' '>(), "Map value", 3);
    assert_found(log::<'m', 'w'>(), log::<'m', ' '>(), "must be present", 3);
    assert_found(log::<'s', 'w'>(), log::<'s', ' '>(), "must be absent", 3);
    for (buggy, words, steps) in [
        (log::<'l', 'o'>(), "the same updates gave two values", 4),
        (log::<'l', 'l'>(), "Save and load", 2),
        (log::<'l', 'd'>(), "by duplicates = false", 3),
        (log::<'l', 'e'>(), "by delivery = \"causal\"", 5),
        (log::<'l', 'x'>(), "by exports_pending = false", 6),
        (log::<'l', 's'>(), "by saves_pending = false", 7),
    ] {
        assert_found(buggy, log::<'l', ' '>(), words, steps);
    }
}

/// A clock with room for so many actors, whose counters wrap.
#[derive(Clone, Debug)]
struct Counters<const ACTORS: usize, const WRAP: u64>(BTreeMap<usize, u64>);

impl<const ACTORS: usize, const WRAP: u64> Clock for Counters<ACTORS, WRAP> {
    fn new() -> Self {
        Self(BTreeMap::new())
    }
    fn increment(&mut self, actor: usize) {
        let counter = self.0.entry(actor % ACTORS).or_default();
        *counter = (*counter + 1) % WRAP;
    }
    fn merge(&mut self, other: &Self) {
        for (actor, counter) in &other.0 {
            self.0
                .insert(*actor, *self.0.get(actor).unwrap_or(&0).max(counter));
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
fn clocks_get_many_actors_and_long_runs() {
    let correct = Library::clock::<Counters<64, { u64::MAX }>>;
    library_check().runs(400).library(correct(64)).unwrap();
    assert_found(
        Library::clock::<Counters<32, { u64::MAX }>>(64),
        correct(64),
        "Clock order",
        3,
    );
    assert_found(
        Library::clock::<Counters<64, 256>>(64),
        correct(64),
        "Clock order",
        3,
    );
}

#[test]
fn any_bytes_are_a_script() {
    let inputs = || {
        (0..1_000).map(|seed| {
            let mut random = Random::new(seed, Purpose::Operations);
            let bytes = (0..seed % 256).map(|_| random.below(256).to_le_bytes()[0]);
            bytes.collect::<Vec<_>>()
        })
    };
    let fuzz = |library: fn() -> Library| {
        inputs().for_each(|bytes| LibraryCheck::new(library()).fuzz_input(&bytes));
    };
    fuzz(Library::siblings::<DottedStore<' '>>);
    let panic = std::panic::catch_unwind(|| fuzz(Library::siblings::<DottedStore<'r'>>));
    assert!(
        panic
            .unwrap_err()
            .downcast_ref::<String>()
            .unwrap()
            .contains("sibcheck_script")
    );
}

#[test]
fn the_script_in_the_manual_replays() {
    let page = include_str!("../../docs/reference/library-protocol.md");
    let script = page
        .rsplit("```json")
        .next()
        .unwrap()
        .split("```")
        .next()
        .unwrap();
    library_check()
        .replay(script)
        .library(log::<'c', ' '>())
        .unwrap();
    for (old, new, words) in [
        (": 1,", ": 2,", "newer"),
        ("\"deliver\":0", "\"deliver\":1", "steps[1]"),
        ("counter", "set", "model set"),
        ("increment", "double", "step 1"),
    ] {
        let problem = library_check()
            .replay(script.replace(old, new))
            .library(log::<'c', ' '>())
            .unwrap_err();
        assert!(
            problem.kind() == ProblemKind::Inconclusive && problem.to_string().contains(words),
            "{problem}"
        );
    }
}

#[test]
fn kept_scripts_run_first_and_a_known_panic_is_excused() {
    let folder = crate::support::empty_folder("libraries-kept");
    let buggy = Library::siblings::<DottedStore<'p'>>;
    let correct = Library::siblings::<DottedStore<' '>>;
    let problem = library_check().library(buggy()).unwrap_err();
    std::fs::write(folder.join("panic.json"), problem.plan().unwrap()).unwrap();
    let check = library_check().kept(&folder).runs(100);
    let text = |library, check: &Check| check.library(library).unwrap_err().to_string();
    assert!(text(buggy(), &check).contains("panic.json: fails with too many"));
    assert!(!text(buggy(), &check.clone().no_kept()).contains("panic.json"));
    check.library(correct()).unwrap();
    std::fs::write(folder.join("panic.known"), "").unwrap();
    assert!(check.library(buggy()).unwrap().failed > 0);
    assert!(text(correct(), &check).contains("passes now"));
}

/// Saves a byte of each counter.
#[derive(Clone, Debug)]
struct SavedInBytes([u64; 2]);

impl Clock for SavedInBytes {
    fn new() -> Self {
        Self([0; 2])
    }
    fn increment(&mut self, actor: usize) {
        self.0[actor] += 1;
    }
    fn merge(&mut self, other: &Self) {
        self.0 = [0, 1].map(|actor| self.0[actor].max(other.0[actor]));
    }
    fn compare(&self, other: &Self) -> Option<Ordering> {
        let [a, b] = [0, 1].map(|actor| self.0[actor].cmp(&other.0[actor]));
        (a.then(b) == b.then(a)).then_some(a.then(b))
    }
    fn save(&self) -> Option<Vec<u8>> {
        Some(self.0.map(|counter| counter.to_le_bytes()[0]).into())
    }
    fn load(saved: &[u8]) -> Option<Self> {
        Some(Self([0, 1].map(|actor| saved[actor].into())))
    }
}

#[test]
fn a_clock_is_saved_and_takes_options() {
    let clock = Library::clock::<SavedInBytes>(2);
    let problem = library_check().library(clock.clone()).unwrap_err();
    assert!(problem.plan().unwrap().contains("reload"), "{problem}");
    library_check()
        .library(clock.with_options(|options| options.max_counter = 255))
        .unwrap();
}
