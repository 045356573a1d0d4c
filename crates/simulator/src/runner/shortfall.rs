//! What this machine could not do for a run: inject a fault of its plan, deliver its messages, or keep all of its evidence.
//!
//! A run with a shortfall may still show a violation, but it is never valid.

use std::fmt;

use serde::{Deserialize, Serialize};
use sibcheck_base::outside::Outside;

use crate::simulation::FaultName;

/// The remedy for all that needs virtual time.
const NEEDS_VIRTUAL_TIME: &str =
    "needs virtual time, which was not used; pass --time virtual, on a machine that allows ptrace";

/// A fault that was not injected, a run that was not finished, or evidence that was lost. It is printed with its remedy.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Shortfall {
    /// A fault of this kind was planned outside virtual time.
    Fault(FaultName),
    /// The same for a crash at a file operation.
    CrashPoint,
    /// The same for the preemption of threads.
    Preemption,
    /// In lockstep, timers sent messages faster than they were delivered, so the run was ended.
    Backlog,
    /// The plan has upgrades, but no old program was given.
    NoOldProgram,
    /// A power loss dropped nothing, since the synced data of its node was not known, for this reason.
    UnknownDurableState(String),
    /// Some lines of a log were not checked against the patterns.
    Log(LogLoss),
}

/// Why some lines of a log were not checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LogLoss {
    /// The node has truncated its log, or written over it.
    Overwritten,
    /// The log had no room to grow.
    NoRoom,
    /// The log exceeded its limit.
    LongLog,
    /// A line exceeded its limit.
    LongLine,
    /// The patterns of agreement had more keys than a run remembers.
    ManyKeys,
}

impl Shortfall {
    /// The kind of fault that it has kept from being tested, if any.
    pub const fn fault(&self) -> Option<FaultName> {
        match self {
            Self::Fault(fault) => Some(*fault),
            Self::CrashPoint => Some(FaultName::Crash),
            Self::UnknownDurableState(_) => Some(FaultName::PowerLoss),
            Self::NoOldProgram => Some(FaultName::Upgrade),
            Self::Preemption | Self::Backlog | Self::Log(_) => None,
        }
    }

    /// Whether its only cause is the lack of virtual time.
    pub const fn is_of_time(&self) -> bool {
        matches!(self, Self::Fault(_) | Self::CrashPoint | Self::Preemption)
    }
}

impl fmt::Display for Shortfall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Fault(fault) => write!(f, "the fault {} {NEEDS_VIRTUAL_TIME}", fault.name()),
            Self::CrashPoint => write!(f, "a crash at a file operation {NEEDS_VIRTUAL_TIME}"),
            Self::Preemption => write!(f, "the preemption of threads {NEEDS_VIRTUAL_TIME}"),
            Self::Backlog => f.write_str(
                "the nodes sent messages faster than lockstep could deliver them, because of frequent timers or of a message storm; \
                 pass --time virtual, or lengthen the timers",
            ),
            Self::NoOldProgram => {
                f.write_str("an upgrade needs the old program; give --upgrade-from COMMAND")
            }
            Self::UnknownDurableState(why) => write!(
                f,
                "a power loss dropped no data, since sibcheck lost track of what was synced ({}); \
                 it needs an open file (ulimit -n) and room on the disk for a copy of each file of a node",
                Outside(why)
            ),
            Self::Log(loss) => write!(f, "a part of a log was not checked: {loss}"),
        }
    }
}

impl fmt::Display for LogLoss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Overwritten => {
                "a node truncated or overwrote its stderr; write to descriptor 2, or open /dev/stderr for appending"
            }
            Self::NoRoom => {
                "there was no room for a node's stderr; free some space on the disk, or raise ulimit -f"
            }
            Self::LongLog => "a node logged more than 1 GiB in a run; lower --ops",
            Self::LongLine => "a line had more than 16 MiB; log shorter lines",
            Self::ManyKeys => "a run had more than two million keys; lower --ops",
        })
    }
}
