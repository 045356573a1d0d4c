//! The tasks of a store on Raft that a program does besides those of `lin-kv`.

use sibcheck_programs::driver::Prober;
use sibcheck_simulator::workloads::{Dialect, calls::TransactionOptions, registers::Task};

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

/// Adds the dialects that combine transactions with regions, if a program speaks their parts and collects garbage. They come
/// second, since they cover most of these parts.
pub(super) fn add_combined_tasks(probes: &mut Prober, found: &mut Vec<Dialect>) {
    let speaks = |name: &&str| found.iter().any(|dialect| dialect.name() == *name);
    if ["transactions", "store-occ", "store-regions"]
        .iter()
        .all(speaks)
        && probes.collects_garbage()
    {
        let combined = Dialect::all().iter().filter(|dialect| {
            dialect
                .transactions()
                .is_some_and(TransactionOptions::combines_tasks)
        });
        found.splice(1..1, combined.cloned());
    }
}
