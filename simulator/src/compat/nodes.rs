//! The released constructor of nodes in this process.

use sibcheck_stores::StoreName;

use crate::{
    nodes::{InProcess, Serves},
    plans::Plan,
    workloads::Workload,
};

impl<W: Workload, N: Serves<W>> InProcess<W, N> {
    /// As [`InProcess::of_store`].
    pub fn new(store: StoreName, plan: &Plan) -> Self {
        Self::of_store(store.into(), plan)
    }
}
