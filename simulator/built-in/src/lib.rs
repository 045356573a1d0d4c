//! Runs plans on the built-in stores.

mod region_cluster;
mod transaction_store;

pub use region_cluster::RegionCluster;

use sibcheck_checkers_core::{calls, registers};
use sibcheck_simulator::{
    nodes::SimulatedRegionNode,
    plans::Plan,
    runner::{Recorded, drive_store},
    workloads::{Calls, Registers, Siblings, siblings::TaggedValue},
};
use sibcheck_stores::{Store, with_store};
use transaction_store::TransactionStore;

/// A run of any workload.
#[derive(Debug)]
pub enum AnyRecorded {
    /// On a store of siblings.
    Siblings(Recorded),
    /// On a store of registers.
    Registers(Recorded<registers::history::Action>),
    /// With transactions.
    Transactions(Recorded<calls::Action>),
}

/// Runs a plan on a built-in store. If `traced`, the text has one JSON object per message; otherwise it is empty.
pub fn run_store(store: Store, plan: &Plan, traced: bool) -> (AnyRecorded, String) {
    if store.isolation().is_some() {
        let (recorded, trace) = drive_store::<Calls, TransactionStore>(store, plan, traced);
        return (AnyRecorded::Transactions(recorded), trace);
    }
    with_store!(store.profile(),
        siblings Node => {
            let (recorded, trace) = drive_store::<Siblings, Node<TaggedValue>>(store, plan, traced);
            (AnyRecorded::Siblings(recorded), trace)
        },
        registers => if store.profile().takes_transactions() {
            let (recorded, trace) = drive_store::<Calls, SimulatedRegionNode>(store, plan, traced);
            (AnyRecorded::Transactions(recorded), trace)
        } else {
            let (recorded, trace) = drive_store::<Registers, SimulatedRegionNode>(store, plan, traced);
            (AnyRecorded::Registers(recorded), trace)
        },
    )
}
