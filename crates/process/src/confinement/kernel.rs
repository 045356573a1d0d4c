//! Enforces a confinement with Landlock, which needs no privileges.
//!
//! Landlock restricts a thread and all that it starts. So a node is started by a thread of its own, which restricts itself first.

use std::{
    io,
    path::Path,
    process::{Child, Command},
    sync::{LazyLock, mpsc},
    thread,
};

use landlock::{
    ABI, AccessFs, CompatLevel, Compatible as _, PathBeneath, Ruleset, RulesetAttr as _,
    RulesetCreated, RulesetCreatedAttr as _, RulesetError,
};
use rustix::fs::{CWD, Mode, OFlags, ResolveFlags, openat2};

/// The version whose rights to write are restricted. Later ones add rights to devices and sockets, which nodes keep.
const VERSION: ABI = ABI::V3;

/// Whether this kernel can confine nodes.
pub(super) fn is_available() -> bool {
    static IS_AVAILABLE: LazyLock<bool> = LazyLock::new(|| empty_rules().is_ok());
    *IS_AVAILABLE
}

/// Rules that allow no change.
fn empty_rules() -> Result<RulesetCreated, RulesetError> {
    Ruleset::default()
        // Before Linux 5.19, a confined node could not move a file between its own folders.
        .set_compatibility(CompatLevel::HardRequirement)
        .handle_access(AccessFs::from_write(ABI::V2))?
        .set_compatibility(CompatLevel::BestEffort)
        .handle_access(AccessFs::from_write(VERSION))?
        .create()
}

/// Rules that allow changes below these canonical paths.
fn rules_for(places: &[&Path]) -> Result<RulesetCreated, RulesetError> {
    let mut rules = empty_rules()?;
    let flags = OFlags::PATH | OFlags::CLOEXEC;
    for place in places {
        // A temporary file may be gone, or have become a link.
        if let Ok(place) = openat2(CWD, *place, flags, Mode::empty(), ResolveFlags::NO_SYMLINKS) {
            rules = rules.add_rule(PathBeneath::new(place, AccessFs::from_write(VERSION)))?;
        }
    }
    Ok(rules)
}

/// Lets the calling thread, and all that it starts, change only what is below these canonical paths.
#[allow(dead_code, reason = "some builds have no namespaces")]
pub(crate) fn restrict_this_thread(places: &[&Path]) -> io::Result<()> {
    let restricted = rules_for(places).and_then(RulesetCreated::restrict_self);
    restricted.map(drop).map_err(io::Error::other)
}

/// The thread that has started a confined node. It ends when this value is dropped, and a guarded node dies with it.
#[derive(Debug)]
pub(crate) struct ConfinedThread {
    /// Its tid. Of our threads, only this one shows the node our descriptors in `/proc`.
    pub(crate) id: u32,
    _end: mpsc::Sender<()>,
}

/// Starts a command that can change only what is below these canonical paths.
pub(crate) fn spawn_confined(
    mut command: Command,
    places: &[&Path],
) -> io::Result<(Child, ConfinedThread)> {
    let rules = rules_for(places).map_err(io::Error::other)?;
    let (report, result) = mpsc::channel();
    let (end, ended) = mpsc::channel();
    thread::Builder::new().spawn(move || {
        let restricted = rules.restrict_self().map_err(io::Error::other);
        let child = restricted.and_then(|_| command.spawn());
        // The command holds a descriptor of the node's log.
        drop(command);
        let id = rustix::thread::gettid().as_raw_pid().cast_unsigned();
        if report.send((child, id)).is_ok() {
            // Nothing is ever sent, so this returns when the sender is dropped.
            let _ = ended.recv();
        }
    })?;
    let (child, id) = result.recv().map_err(io::Error::other)?;
    Ok((child?, ConfinedThread { id, _end: end }))
}
