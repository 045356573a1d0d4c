//! The limit on open files. This process needs descriptors for the threads and timers of all nodes together, so it takes
//! the hard limit, while each node keeps the user's soft limit.

use std::{io, sync::OnceLock};

use rustix::{
    io::Errno,
    process::{Pid, Resource, Rlimit, getrlimit, setrlimit},
};

/// Raises the limit of this process, and gives a new child the original one.
pub(super) fn raise_limit_except_for(child: Pid) {
    static ORIGINAL: OnceLock<Rlimit> = OnceLock::new();
    let original = *ORIGINAL.get_or_init(|| {
        let original = getrlimit(Resource::Nofile);
        let raised = Rlimit {
            current: original.maximum,
            ..original
        };
        // The original limit may be enough. If not, that is reported when it is reached.
        let _ = setrlimit(Resource::Nofile, raised);
        original
    });
    #[cfg(target_os = "linux")]
    let _ = rustix::process::prlimit(Some(child), Resource::Nofile, original);
    #[cfg(not(target_os = "linux"))]
    let _ = (child, original);
}

/// Whether an error means that this process or the system has no descriptor left.
pub(super) fn are_exhausted(error: &io::Error) -> bool {
    matches!(
        Errno::from_io_error(error),
        Some(Errno::MFILE | Errno::NFILE)
    )
}
