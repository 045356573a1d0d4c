//! The programs and libraries that a command has selected: how they are started, and how their saved cases are read.

pub(crate) mod kept;
pub(crate) mod library;
pub(crate) mod program;
pub(crate) mod replayer;

use sibcheck_simulator::plans::Shape;
use sibcheck_stores::Store;

/// Something to search.
#[derive(Debug)]
pub(crate) enum AnySubject {
    /// A built-in store, with the bounds of its plans.
    Store(Store, Box<Shape>),
    Program(Box<program::Selected>),
    Library(Box<library::SelectedLibrary>),
}
