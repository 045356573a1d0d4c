//! A Rust type as a text: the correct one stays clean in every unit, and each law fires on a planted bug.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{cmp::Reverse, collections::BTreeSet};

use serde::Serialize;
use sibcheck::testing::{Contract, Crdt, Library, LibraryCheck, Model, Operation, Unit};

use crate::{
    rust_tests::libraries::{assert_found, library_check},
    support::search,
};

/// The ids of a character's ancestors in the tree of an RGA, and its own.
type TreePath = Vec<Reverse<(usize, u8)>>;

#[derive(Clone, Default)]
struct Changes {
    inserted: BTreeSet<(TreePath, char)>,
    removed: BTreeSet<TreePath>,
}

/// Its positions count units of so many bits.
struct RgaText<const BUG: char, const BITS: u8 = 32> {
    node: u8,
    all: Changes,
    versions: Vec<Changes>,
}

impl Changes {
    fn add(&mut self, other: Self) {
        self.inserted.extend(other.inserted);
        self.removed.extend(other.removed);
    }
    fn visible(&self) -> impl Iterator<Item = &(TreePath, char)> {
        self.inserted
            .iter()
            .filter(|(place, _)| !self.removed.contains(place))
    }
    fn text(&self) -> String {
        self.visible().map(|(_, letter)| letter).collect()
    }
}

impl<const BUG: char, const BITS: u8> Crdt for RgaText<BUG, BITS> {
    type Update = Changes;
    type State = Changes;

    fn contract() -> Contract {
        let mut contract = Contract::new(
            Model::Text,
            &[
                "apply",
                "state",
                "merge",
                "transaction",
                "version",
                "read_at",
            ],
        );
        contract.unit = Some(match BITS {
            8 => Unit::Utf8,
            16 if BUG != 'u' => Unit::Utf16,
            _ => Unit::CodePoints,
        });
        contract
    }
    fn new(node: &str) -> Self {
        Self {
            node: node[1..].parse().unwrap(),
            all: Changes::default(),
            versions: Vec::new(),
        }
    }
    fn update(&mut self, splice: Operation<'_>) -> Changes {
        let mut update = Changes::default();
        let mut parent = TreePath::new();
        let mut offset = 0;
        for (place, letter) in self.all.visible() {
            if offset < splice.n {
                parent.clone_from(place);
            } else if offset < splice.n + splice.count && (BUG != 'd' || offset < splice.n + 64) {
                update.removed.insert(place.clone());
            }
            offset += match BITS {
                8 => letter.len_utf8(),
                16 => letter.len_utf16(),
                _ => 1,
            };
        }
        let latest = self
            .all
            .inserted
            .iter()
            .map(|(place, _)| place.last().unwrap().0.0)
            .max();
        let mut letters: Vec<_> = splice.value.chars().collect();
        letters.truncate(if BUG == 'l' { 255 } else { usize::MAX });
        letters.dedup_by(|one, other| BUG == 'e' && one == other);
        letters.retain(|letter| BUG != 'w' || !letter.is_whitespace());
        for (letter, time) in letters.into_iter().rev().zip(latest.unwrap_or(0) + 1..) {
            let id = Reverse((time, if BUG == 'i' { 0 } else { self.node }));
            update
                .inserted
                .insert(([&parent[..], &[id]].concat(), letter));
        }
        self.all.add(update.clone());
        update
    }
    fn transaction(&mut self, splices: &[Operation<'_>]) -> Changes {
        let mut update = Changes::default();
        for splice in splices {
            if BUG == 't' {
                update.removed.clear();
            }
            update.add(self.update(*splice));
        }
        update
    }
    fn read(&self) -> impl Serialize {
        self.all.text()
    }
    fn apply(&mut self, update: Changes) {
        self.all.add(update);
    }
    fn state(&self) -> Changes {
        self.all.clone()
    }
    fn merge(&mut self, state: Changes) {
        self.all.add(state);
    }
    fn version(&mut self) -> Vec<u8> {
        self.versions.push(self.state());
        vec![0; self.versions.len() - 1]
    }
    fn read_at(&mut self, version: &[u8]) -> serde_json::Value {
        let mut old = self.versions[version.len()].clone();
        if BUG == 'v' {
            old.removed.clone_from(&self.all.removed);
        }
        old.text().into()
    }
}

#[test]
fn a_correct_text_is_valid_in_every_unit() {
    let statistics = library_check()
        .library(Library::crdt::<RgaText<' '>>())
        .unwrap();
    assert_eq!(
        (statistics.complete_scope(), statistics.untracked),
        (Some(2), 0)
    );
    for library in [
        Library::crdt::<RgaText<' ', 8>>(),
        Library::crdt::<RgaText<' ', 16>>(),
    ] {
        assert_eq!(
            library_check()
                .runs(search::quick_or_full(40, 200))
                .library(library.clone())
                .unwrap()
                .complete_scope(),
            None
        );
        LibraryCheck::new(library).fuzz_input(b"any bytes are a script");
    }
}

#[test]
fn units_transactions_and_versions_are_checked() {
    for (buggy, words, steps) in [
        (
            Library::crdt::<RgaText<'u', 16>>(),
            "by values = \"distinct\"",
            3,
        ),
        (Library::crdt::<RgaText<'i'>>(), "splice(", 5),
        (Library::crdt::<RgaText<'t'>>(), "transaction([splice(", 4),
        (Library::crdt::<RgaText<'v'>>(), "Earlier version", 4),
        (Library::crdt::<RgaText<'e'>>(), "Local effect", 7),
        (Library::crdt::<RgaText<'w'>>(), "Local effect", 9),
        (Library::crdt::<RgaText<'l'>>(), "Local effect", 1),
        (Library::crdt::<RgaText<'d'>>(), "Local effect", 2),
    ] {
        assert_found(buggy, Library::crdt::<RgaText<' '>>(), words, steps);
    }
}
