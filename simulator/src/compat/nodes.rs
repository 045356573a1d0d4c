//! The released constructor of nodes in this process.

use sibcheck_stores::StoreName;

use crate::{
    nodes::{InProcess, Serves},
    plans::Plan,
    workloads::Workload,
};

impl<W: Workload, N: Serves<W>> InProcess<W, N> {
    /// As [`InProcess::of_store`], but clients retry if the name of the store implied that in the first releases.
    pub fn new(store: StoreName, plan: &Plan) -> Self {
        let nodes = Self::of_store(store.into(), plan);
        if store.clients_retry() {
            nodes.asked_again()
        } else {
            nodes
        }
    }
}
