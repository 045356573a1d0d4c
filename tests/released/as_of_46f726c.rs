//! The API of `sibcheck-libraries` at 46f726c, except what `as_of_efc78a7.rs` pins through `sibcheck::testing`. Never edit it.
//!
//! If this file does not compile, a change breaks users' code: make that change in a compatible way.
#![allow(
    warnings,
    unused,
    deprecated,
    clippy::all,
    clippy::pedantic,
    clippy::restriction
)]

use std::{error::Error, fmt::Debug, path::PathBuf, time::Duration};

use sibcheck::testing;
use sibcheck_libraries::{
    Clock, Contexts, Contract, Crdt, Delivery, Library, LibraryCheck, LibraryProblem, Model, Names,
    Operation, Policy, ProcessClock, Serialize, SiblingStore, Statistics, Unit, Values,
};

// Both paths name the same items, so the earlier pins hold for both.
fn same_types() {
    let _: Option<Contexts> = None::<testing::Contexts>;
    let _: Option<Contract> = None::<testing::Contract>;
    let _: Option<Delivery> = None::<testing::Delivery>;
    let _: Option<Library> = None::<testing::Library>;
    let _: Option<LibraryCheck> = None::<testing::LibraryCheck>;
    let _: Option<LibraryProblem> = None::<testing::LibraryProblem>;
    let _: Option<Model> = None::<testing::Model>;
    let _: Option<Names> = None::<testing::Names>;
    let _: Option<Operation> = None::<testing::Operation>;
    let _: Option<Policy> = None::<testing::Policy>;
    let _: Option<Statistics> = None::<testing::Statistics>;
    let _: Option<Unit> = None::<testing::Unit>;
    let _: Option<Values> = None::<testing::Values>;
}

fn same_traits<A: Clock, B: Crdt, C: ProcessClock, D: SiblingStore>() {
    fn conversely<
        A: testing::Clock,
        B: testing::Crdt,
        C: testing::ProcessClock,
        D: testing::SiblingStore,
    >() {
        let _ = same_traits::<A, B, C, D>;
    }
    let _ = conversely::<A, B, C, D>;
}

fn check(folder: impl Into<PathBuf>) {
    let _: fn(Library) -> LibraryCheck = LibraryCheck::new;
    let _: fn(LibraryCheck, u64) -> LibraryCheck = LibraryCheck::runs;
    let _: fn(LibraryCheck, u64) -> LibraryCheck = LibraryCheck::seed;
    let _: fn(LibraryCheck, Duration) -> LibraryCheck = LibraryCheck::shrink_for;
    let _: fn(LibraryCheck) -> Result<Statistics, LibraryProblem> = LibraryCheck::run;
    let _: fn(LibraryCheck, &str) -> Result<(), LibraryProblem> = LibraryCheck::replay;
    let _: fn(LibraryCheck, &[u8]) = LibraryCheck::fuzz;
    let _ = |check: LibraryCheck| -> LibraryCheck { check.kept(folder) };
}

const fn problem(problem: &LibraryProblem) {
    let _: fn(&LibraryProblem) -> Option<String> = LibraryProblem::script;
    let _: Option<u64> = problem.seed();
}

fn options(library: Library, change: impl FnOnce(&mut Contract), contract: Contract) {
    let _: Library = library.with_options(change);
    let _: bool = contract.detects_equality;
    let _: u32 = contract.time_error_ms;
    let _: bool = contract.counters_leap;
}

fn clock<C: sibcheck_clocks::contract::Clock>() {
    let _: fn(&C) -> Option<Vec<u8>> = <C as Clock>::save;
    let _: fn(&[u8]) -> Option<C> = <C as Clock>::load;
}

#[derive(Serialize)]
struct Value;

fn traits()
where
    LibraryCheck: Clone + Debug + Send + Sync,
    LibraryProblem: Clone + Error + Send + Sync,
    Value: Serialize + serde::Serialize,
{
}
