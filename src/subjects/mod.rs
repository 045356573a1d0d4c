//! What a command or a test has selected: how it is started, and how its saved cases are read.

pub(crate) mod cluster;
pub(crate) mod kept;
#[cfg(feature = "command-line")]
pub(crate) mod library;
#[cfg(feature = "programs")]
pub(crate) mod program;
#[cfg(feature = "programs")]
pub(crate) mod replayer;
pub(crate) mod scenario;

use std::path::PathBuf;

use sibcheck_simulator::plans::Shape;
use sibcheck_stores::Store;

/// Something to search.
#[derive(Debug)]
pub(crate) enum AnySubject {
    /// The nodes of a Rust test, with the bounds of their plans and the folder of their kept ones.
    Nodes(cluster::TestCluster, Box<Shape>, PathBuf),
    /// A built-in store, with the bounds of its plans.
    #[cfg(feature = "command-line")]
    Store(Store, Box<Shape>),
    #[cfg(feature = "programs")]
    Program(Box<program::SelectedProgram>),
    #[cfg(feature = "command-line")]
    Library(Box<library::SelectedLibrary>),
}
