//! Released names and functions that the main path no longer uses. Each submodule is re-exported by the module of its name.

mod maelstrom;
mod nodes;
pub(crate) mod plans;
#[cfg(feature = "stores")]
pub(crate) mod runner;

pub use sibcheck_clocks as clocks;
pub use sibcheck_stores::{self as stores, with_store};

/// The laws of clocks.
#[cfg(feature = "fuzzing")]
pub mod fuzzing {
    pub use sibcheck_clocks::laws as clock_merge;
}

pub(crate) mod protocol {
    pub use super::maelstrom::{Workload, WorkloadProbe, workload_probes};
}
