//! Runs on the built-in stores.

use sibcheck_checkers_core::{History, calls, registers};
use sibcheck_stores::{StoreName, raft::Raft};

use super::{Recorded, Run, drive, drive_traced};
use crate::{
    nodes::InProcess,
    plans::Plan,
    with_store,
    workloads::{Calls, Registers, Siblings, siblings::TaggedValue},
};

impl Recorded {
    fn of_nothing() -> Self {
        Self {
            history: History::default(),
            run: Run::default(),
        }
    }
}

/// Runs a plan on a store of siblings in this process. Nothing happens in a store of registers: see
/// [`run_registers`].
pub fn run(store: StoreName, plan: &Plan) -> Recorded {
    with_store!(store,
        siblings Node => {
            drive(plan, &mut InProcess::<Siblings, Node<TaggedValue>>::new(store, plan))
        },
        registers => Recorded::of_nothing(),
    )
}

/// Does the same as [`run`], and returns a trace of all messages: one JSON object a line.
pub fn run_traced(store: StoreName, plan: &Plan) -> (Recorded, String) {
    with_store!(store,
        siblings Node => {
            drive_traced(plan, &mut InProcess::<Siblings, Node<TaggedValue>>::new(store, plan))
        },
        registers => (Recorded::of_nothing(), String::new()),
    )
}

/// Runs a plan on a store of registers in this process.
pub fn run_registers(store: StoreName, plan: &Plan) -> Recorded<registers::history::Action> {
    drive(plan, &mut InProcess::<Registers, Raft>::new(store, plan))
}

/// Does the same as [`run_registers`], and returns a trace as [`run_traced`] does.
pub fn run_registers_traced(
    store: StoreName,
    plan: &Plan,
) -> (Recorded<registers::history::Action>, String) {
    drive_traced(plan, &mut InProcess::<Registers, Raft>::new(store, plan))
}

/// Runs a plan of transactions on a store in this process.
pub fn run_transactions(store: StoreName, plan: &Plan) -> Recorded<calls::Action> {
    drive(plan, &mut InProcess::<Calls, Raft>::new(store, plan))
}

/// Does the same as [`run_transactions`], and returns a trace as [`run_traced`] does.
pub fn run_transactions_traced(store: StoreName, plan: &Plan) -> (Recorded<calls::Action>, String) {
    drive_traced(plan, &mut InProcess::<Calls, Raft>::new(store, plan))
}
