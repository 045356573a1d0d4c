//! Released paths of the internal crates. They stay reachable, and are hidden from the documentation.

#[cfg(feature = "command-line")]
mod frozen_reports;

pub use sibcheck_base::{interrupt, stopwatch};
pub use sibcheck_campaign as campaign;
#[cfg(feature = "programs")]
pub use sibcheck_programs::{program_under_test, services};
pub use sibcheck_reports::picture;
pub use sibcheck_simulator::{choices, plans, protocol, runner, simulation};
#[cfg(feature = "command-line")]
pub use {sibcheck_demo as demo, sibcheck_reports::exit};

/// Saved cases of the corpus.
#[cfg(feature = "command-line")]
pub mod cases {
    pub use sibcheck_reports::cases::{Judged, Kind};

    pub use crate::corpus::Saved;
}

/// Reports on campaigns and verdicts.
pub mod reports {
    pub use sibcheck_reports::{kept, verdict};

    #[cfg(feature = "command-line")]
    pub use super::frozen_reports::*;
}

/// Bounded reads and atomic writes of files.
#[cfg(feature = "programs")]
pub mod files {
    pub use sibcheck_base::files::*;

    pub use crate::text_file::read_text;
}

/// Nodes in this process, programs, and the server of the reference stores.
pub mod nodes {
    pub use sibcheck_campaign::{FailureKind, NodeFailure};
    #[cfg(feature = "command-line")]
    pub use sibcheck_server::*;
    pub use sibcheck_simulator::nodes::*;
    #[cfg(feature = "programs")]
    pub use {sibcheck_process as process, sibcheck_programs::driver as external};
}
