//! What the runner and the nodes exchange about internal faults.

use sibcheck_base::disk_error::DiskError;

use crate::simulation::Nanos;

/// What is done to a node.
#[derive(Clone, Copy, Debug)]
pub enum FaultRequest<'a> {
    /// Its disk gets an error, from the file operation with this number on and for this long.
    Fail(DiskError, u32, Nanos),
    /// Its disk works again.
    Repair,
    /// Before its next start, this number chooses a bit of its files that is flipped.
    Corrupt(u64),
    /// It gets a request for the action with this name.
    Act(&'a str),
}

/// What has come of an internal fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultEvent {
    /// The error has struck.
    Struck,
    /// The bit was flipped.
    Flipped,
    /// The node got the request for the action.
    ActionRequested,
    /// The process that got the error has ended, and is to be restarted.
    Exited,
    /// A process that was started on damaged files has ended, and the node stays down.
    GaveUp,
}
