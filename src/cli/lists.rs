//! Lists of names for help texts, taken from where the names are defined.

use sibcheck_checkers::Claim;
use sibcheck_simulator::{simulation::FaultName, workloads::Dialect};
use sibcheck_stores::Store;

use crate::settings::Claimed;

fn list<'n>(names: impl IntoIterator<Item = &'n str>) -> String {
    names.into_iter().collect::<Vec<_>>().join(", ")
}

/// The help text of `--claim`: `what` describes the claim's purpose, and `usual` the default.
pub(super) fn claims(what: &str, usual: &str) -> String {
    let claims = list(Claim::ALL.iter().map(|claim| claim.name()));
    format!("{what}: one of {claims} [default: {usual}]")
}

/// The help text of `--claim` where it also takes isolation levels.
pub(super) fn claims_and_levels(what: &str, usual: &str) -> String {
    format!(
        "{}. For transactions: one of {} [default: find the strongest]",
        claims(what, usual),
        Claimed::levels()
    )
}

/// The values of `--store`, for its help text.
pub(super) fn stores(is_accepted: fn(&Store) -> bool) -> String {
    let correct = Store::all().filter(|store| store.bug().is_none() && is_accepted(store));
    let correct: Vec<_> = correct.map(|store| store.to_string()).collect();
    format!(
        "{}, or another name that `sibcheck stores` lists",
        correct.join(", ")
    )
}

/// The help text of `--dialect`.
pub(super) fn dialects() -> String {
    let dialects = list(Dialect::all().iter().map(Dialect::name));
    format!(
        "The program's message schema: {dialects}, or a file that describes it \
         (docs/reference/dialect-files.md) [default: detected]"
    )
}

/// The help text of `--faults`.
pub(super) fn faults() -> String {
    let names = |on_request: bool| {
        let kinds = FaultName::ALL.into_iter();
        let kinds = kinds.filter(|kind| kind.is_on_request() == on_request);
        list(kinds.map(FaultName::name))
    };
    format!(
        "Faults to inject, separated by commas, or none. The usual ones are {}. Further ones are {}. For a store, `all` is \
         every fault that it tolerates. For a program, it is the usual ones but client-loss, and check adds them one at a \
         time [default: all for a store; for a program reorder, partition and those that it is seen to survive]",
        names(false),
        names(true)
    )
}
