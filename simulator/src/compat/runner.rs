//! The released functions that [`run_store`] succeeds: one for each workload, with and without a trace.

#![allow(missing_docs, reason = "`run_store` is documented")]

use sibcheck_checkers_core::{History, calls, registers::history::Action};
use sibcheck_stores::{StoreName, raft::Raft};

use crate::runner::{
    Recorded, Run,
    built_in::{AnyRecorded, run_on, run_store},
};
use crate::{
    plans::Plan,
    workloads::{Calls, Registers},
};

/// Nothing happens in a store of registers.
fn run_siblings(store: StoreName, plan: &Plan, traced: bool) -> (Recorded, String) {
    if !store.has_registers()
        && let (AnyRecorded::Siblings(recorded), trace) = run_store(store.into(), plan, traced)
    {
        return (recorded, trace);
    }
    let (history, run) = (History::default(), Run::default());
    (Recorded { history, run }, String::new())
}

pub fn run(store: StoreName, plan: &Plan) -> Recorded {
    run_siblings(store, plan, false).0
}

pub fn run_traced(store: StoreName, plan: &Plan) -> (Recorded, String) {
    run_siblings(store, plan, true)
}

pub fn run_registers(store: StoreName, plan: &Plan) -> Recorded<Action> {
    run_on::<Registers, Raft>(store.into(), plan, false).0
}

pub fn run_registers_traced(store: StoreName, plan: &Plan) -> (Recorded<Action>, String) {
    run_on::<Registers, Raft>(store.into(), plan, true)
}

pub fn run_transactions(store: StoreName, plan: &Plan) -> Recorded<calls::Action> {
    run_on::<Calls, Raft>(store.into(), plan, false).0
}

pub fn run_transactions_traced(store: StoreName, plan: &Plan) -> (Recorded<calls::Action>, String) {
    run_on::<Calls, Raft>(store.into(), plan, true)
}
