//! The nodes under test: a reference store in this process, or outside programs. Also the server with
//! which this program itself serves a reference store on stdin/stdout.

#[cfg(feature = "command-line")]
mod data_folder;
#[cfg(feature = "programs")]
pub mod external;
mod failure;
#[cfg(feature = "programs")]
pub mod process;
#[cfg(feature = "command-line")]
mod serve;
#[cfg(feature = "programs")]
mod timers;

#[cfg(feature = "command-line")]
pub use data_folder::{DataFolder, FolderError, FolderFault};
/// The situation of a request from a node to a service. It is listed only if it arose.
pub(crate) const SERVICE_REQUESTS: &str = "requests to services";

/// The situations of runs in which not all planned operations were made. They are listed only if they arose.
pub(crate) const THROTTLED_RUNS: &str = "runs whose clients stopped early because of heavy traffic";
pub(crate) const SLOW_RUNS: &str =
    "runs whose clients stopped early because the program is slower than real time";

pub use failure::{FailureKind, NodeFailure};
#[cfg(feature = "command-line")]
pub use serve::{GROUP, ServeError, Server, serve};
pub use sibcheck_simulator::nodes::*;
