//! The stub that replaces Landlock on other systems.

use std::{
    io,
    path::Path,
    process::{Child, Command},
};

/// Always false.
pub(super) const fn is_available() -> bool {
    false
}

/// Always fails.
#[allow(dead_code, reason = "only the launchers of Linux call it")]
pub(crate) fn restrict_this_thread(_: &[&Path]) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

/// No thread is confined here.
#[derive(Debug)]
pub(crate) struct ConfinedThread {
    pub(crate) id: u32,
}

/// Always fails.
pub(crate) fn spawn_confined(_: Command, _: &[&Path]) -> io::Result<(Child, ConfinedThread)> {
    Err(io::ErrorKind::Unsupported.into())
}
