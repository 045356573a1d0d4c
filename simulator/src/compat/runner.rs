//! The released functions that `sibcheck_built_in::run_store` succeeds: one for each workload, with and without a trace.
//!
//! They are inline so that the runner is compiled for the stores only where they are called.

#![allow(missing_docs, reason = "`run_store` is documented")]

use sibcheck_checkers_core::{History, calls, registers::history::Action};
use sibcheck_stores::{StoreName, raft::Raft, with_store};

use crate::runner::{Recorded, Run, drive_store};
use crate::{
    plans::Plan,
    workloads::{Calls, Registers, Siblings, siblings::TaggedValue},
};

/// Nothing happens in a store of registers.
#[inline]
fn run_siblings(store: StoreName, plan: &Plan, traced: bool) -> (Recorded, String) {
    with_store!(store,
        siblings Node => drive_store::<Siblings, Node<TaggedValue>>(store.into(), plan, traced),
        registers => {
            let (history, run) = (History::default(), Run::default());
            (Recorded { history, run }, String::new())
        },
    )
}

#[inline]
pub fn run(store: StoreName, plan: &Plan) -> Recorded {
    run_siblings(store, plan, false).0
}

#[inline]
pub fn run_traced(store: StoreName, plan: &Plan) -> (Recorded, String) {
    run_siblings(store, plan, true)
}

#[inline]
pub fn run_registers(store: StoreName, plan: &Plan) -> Recorded<Action> {
    drive_store::<Registers, Raft>(store.into(), plan, false).0
}

#[inline]
pub fn run_registers_traced(store: StoreName, plan: &Plan) -> (Recorded<Action>, String) {
    drive_store::<Registers, Raft>(store.into(), plan, true)
}

#[inline]
pub fn run_transactions(store: StoreName, plan: &Plan) -> Recorded<calls::Action> {
    drive_store::<Calls, Raft>(store.into(), plan, false).0
}

#[inline]
pub fn run_transactions_traced(store: StoreName, plan: &Plan) -> (Recorded<calls::Action>, String) {
    drive_store::<Calls, Raft>(store.into(), plan, true)
}
