//! The tasks of a store on Raft that a program does besides those of `lin-kv`.

use sibcheck_programs::driver::Prober;
use sibcheck_simulator::workloads::{Dialect, registers::Task};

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
