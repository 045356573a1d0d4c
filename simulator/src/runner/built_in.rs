//! Runs plans on the built-in stores.

use sibcheck_checkers_core::{calls, registers};
use sibcheck_stores::{Store, raft::Raft, with_store};

use super::{Recorded, drive, drive_traced};
use crate::{
    nodes::{InProcess, Serves},
    plans::Plan,
    workloads::{Calls, Registers, Siblings, Workload, siblings::TaggedValue},
};

/// A run of any workload.
#[derive(Debug)]
#[doc(hidden)]
pub enum AnyRecorded {
    Siblings(Recorded),
    Registers(Recorded<registers::history::Action>),
    Transactions(Recorded<calls::Action>),
}

/// Runs a plan on a built-in store. If `traced`, the text has one JSON object per message; otherwise it is empty.
#[doc(hidden)]
pub fn run_store(store: Store, plan: &Plan, traced: bool) -> (AnyRecorded, String) {
    with_store!(store.profile(),
        siblings Node => {
            let (recorded, trace) = run_on::<Siblings, Node<TaggedValue>>(store, plan, traced);
            (AnyRecorded::Siblings(recorded), trace)
        },
        registers => if store.profile().takes_transactions() {
            let (recorded, trace) = run_on::<Calls, Raft>(store, plan, traced);
            (AnyRecorded::Transactions(recorded), trace)
        } else {
            let (recorded, trace) = run_on::<Registers, Raft>(store, plan, traced);
            (AnyRecorded::Registers(recorded), trace)
        },
    )
}

pub(crate) fn run_on<W: Workload, N: Serves<W>>(
    store: Store,
    plan: &Plan,
    traced: bool,
) -> (Recorded<W::Object>, String) {
    let nodes = &mut InProcess::<W, N>::of_store(store, plan);
    if traced {
        drive_traced(plan, nodes)
    } else {
        (drive(plan, nodes), String::new())
    }
}
