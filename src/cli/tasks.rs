//! The dialects that a program speaks besides those that are detected by their message types.

use sibcheck_programs::driver::Prober;
use sibcheck_simulator::workloads::{
    Dialect, calls::TransactionOptions, registers::Task, siblings::DVV_FULL,
};

use super::output;

const REGIONS: &str = "store-regions";

/// Adds the dialects of the tasks that a program does, if it was found to speak `lin-kv`. Retries come first, since their
/// check covers most of `lin-kv`, too.
pub(super) fn with_tasks(trials: &mut Prober, mut found: Vec<Dialect>) -> Vec<Dialect> {
    if let Some(at) = found.iter().position(|dialect| *dialect == Dialect::LinKv) {
        for task in trials.tasks() {
            let place = if task == Task::Retries {
                at
            } else {
                found.len()
            };
            found.insert(place, Dialect::Store(task));
        }
    }
    found
}

/// Extends the first dialect of registers by the retries, deletes and membership changes that a program offers.
pub(super) fn add_register_options(probes: &mut Prober, found: &mut Vec<Dialect>) {
    let retries = Dialect::Store(Task::Retries);
    let is_base = |dialect: &Dialect| *dialect == retries || *dialect == Dialect::LinKv;
    let Some(at) = found.iter().position(is_base) else {
        return;
    };
    if found[at] != retries && probes.validates_sequence_numbers() {
        output::tell(
            "inferred retries: nodes validate client_id and seq; --dialect lin-kv turns them off",
        );
        found.insert(at, retries);
    }
    let base = found[at].clone();
    for request in ["delete", "join"] {
        if let Some(extended) = found[at]
            .extended(request)
            .filter(|_| probes.accepts(request))
        {
            output::tell(&format!(
                "inferred the request {request}: a node accepted it; --dialect {base} turns it off"
            ));
            found[at] = extended;
        }
    }
}

/// Adds the dialects that combine transactions with regions, if a program speaks their parts and collects garbage. They come
/// second, since they cover most of these parts. Then comes `store-regions`, whose writes take no part in a transaction.
pub(super) fn add_combined_tasks(probes: &mut Prober, found: &mut Vec<Dialect>) {
    let speaks = |name: &&str| found.iter().any(|dialect| dialect.name() == *name);
    if ["transactions", "store-occ", REGIONS].iter().all(speaks) && probes.collects_garbage() {
        let combined = Dialect::all().iter().filter(|dialect| {
            dialect
                .transactions()
                .is_some_and(TransactionOptions::combines_tasks)
        });
        let regions = found.iter().position(|dialect| dialect.name() == REGIONS);
        let regions = regions.map(|at| found.remove(at));
        found.splice(1..1, combined.cloned().chain(regions));
    }
}

/// If a program speaks `dvv-full`, puts it first, since it covers `dvv`. If requests can choose their quorums, the two
/// extreme pairs that overlap come next.
pub(super) fn add_quorum_options(probes: &mut Prober, found: &mut Vec<Dialect>) {
    if let Some(at) = found.iter().position(|dialect| dialect.name() == DVV_FULL) {
        found[..=at].rotate_right(1);
        let pairs = probes.replicas().map(|all| [(1, all), (all, 1)]);
        let pairs = pairs.into_iter().flatten();
        found.splice(
            1..1,
            pairs.map(|(reads, writes)| Dialect::with_quorums(reads, writes)),
        );
    }
}
