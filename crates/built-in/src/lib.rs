//! Runs plans on the built-in stores.
//!
//! This crate is internal: users depend on `sibcheck`.

mod region_cluster;

pub use region_cluster::RegionCluster;

use sibcheck_checkers::{collections, registers};
use sibcheck_simulator::{
    nodes::{SimulatedRegionNode, StoreUnderTest},
    plans::Plan,
    runner::{Behaviours, RecordedRun, drive_store, explore_store},
    trace::TraceEvent,
    workloads::{Collections, Registers, Siblings, siblings::TaggedValue},
};
use sibcheck_stores::{transaction_store::TransactionStore, with_store};

/// A run of any workload.
#[derive(Debug)]
pub enum AnyRecordedRun {
    /// On a store of siblings.
    Siblings(RecordedRun),
    /// On a store of registers.
    Registers(RecordedRun<registers::history::Action>),
    /// With transactions.
    Transactions(RecordedRun<collections::Action>),
}

/// Calls a function of the runner with the workload and the node type of a store.
macro_rules! drive {
    ($store:ident, $drive:ident $arguments:tt) => {
        if $store.store.isolation().is_some() {
            let (recorded, more) = $drive::<Collections, TransactionStore> $arguments;
            (AnyRecordedRun::Transactions(recorded), more)
        } else {
            with_store!($store.store,
                siblings Node => {
                    let (recorded, more) = $drive::<Siblings, Node<TaggedValue>> $arguments;
                    (AnyRecordedRun::Siblings(recorded), more)
                },
                registers => if $store.store.takes_transactions() {
                    let (recorded, more) = $drive::<Collections, SimulatedRegionNode> $arguments;
                    (AnyRecordedRun::Transactions(recorded), more)
                } else {
                    let (recorded, more) = $drive::<Registers, SimulatedRegionNode> $arguments;
                    (AnyRecordedRun::Registers(recorded), more)
                },
            )
        }
    };
}

/// Runs a plan on a built-in store. If `traced`, the text has one JSON object per message; otherwise it is empty.
pub fn run_store(
    store: StoreUnderTest,
    plan: &Plan,
    traced: bool,
) -> (AnyRecordedRun, Vec<TraceEvent>) {
    drive!(store, drive_store(store, plan, traced))
}

/// Runs a plan on a built-in store, and returns the behaviours of its nodes.
pub fn explore(store: StoreUnderTest, plan: &Plan) -> (AnyRecordedRun, Behaviours) {
    drive!(store, explore_store(store, plan))
}
