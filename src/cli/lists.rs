//! Lists of names for help texts, taken from where the names are defined.

use sibcheck_checkers::Claim;
use sibcheck_simulator::simulation::FaultName;
use sibcheck_stores::Store;

fn list<'n>(names: impl IntoIterator<Item = &'n str>) -> String {
    names.into_iter().collect::<Vec<_>>().join(", ")
}

/// The help text of `--claim`, with the isolation levels and the description of its default.
pub(super) fn claims(levels: &str, default: &str) -> String {
    format!(
        "The consistency model to check: {}.\n\nFor transactions, an isolation level: {levels}.\n\n{default}",
        list(Claim::ALL.iter().map(|claim| claim.name()))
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
pub(super) const DIALECTS: &str = "The program's message schema: a name that `sibcheck dialects` lists, such as vc or lin-kv, \
    or a file that describes it (docs/reference/dialect-files.md) [default: detected]";

/// The help text of `--faults`.
pub(super) fn faults() -> String {
    let names = |on_request: bool| {
        let kinds = FaultName::ALL.into_iter();
        let kinds = kinds.filter(|kind| kind.is_on_request() == on_request);
        list(kinds.map(FaultName::name))
    };
    format!(
        "The faults to inject, separated by commas, or `none`, or `all`. +NAME adds a fault to the default, and -NAME \
         declines one, as in +loss,-power-loss.\n\nCommon faults: {}.\nOther faults: {}.\n\n\
         For a built-in store, `all` is the default, and means every fault that the store tolerates. For a program, `all` \
         means the common faults except client-loss, and actions. A program's default is reorder, partition, the actions that \
         its nodes offer, restarts if it keeps its state in files, and other faults that it is built for.",
        names(false),
        names(true)
    )
}
