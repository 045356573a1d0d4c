//! Converts the internal faults of plans that have them in their setup, with the node beside the kind.

use serde::Deserialize;
use sibcheck_base::disk_error::DiskError;

use crate::simulation::{Fault, FaultKind, Nanos, Outage};

/// Such a fault.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct SeparateFault {
    what: Kind,
    node: u32,
    begin_ns: Nanos,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
enum Kind {
    DiskError {
        error: DiskError,
        nth: u32,
        duration_ns: Nanos,
        outage: Outage,
    },
    Corruption {
        choice: u64,
        outage: Outage,
    },
    Action {
        name: String,
    },
}

impl From<SeparateFault> for Fault {
    fn from(fault: SeparateFault) -> Self {
        let node = fault.node;
        let what = match fault.what {
            Kind::DiskError {
                error,
                nth,
                duration_ns,
                outage,
            } => FaultKind::DiskError {
                node,
                error,
                nth,
                duration_ns,
                outage,
            },
            Kind::Corruption { choice, outage } => FaultKind::Corruption {
                node,
                choice,
                outage,
            },
            Kind::Action { name } => FaultKind::Action { node, name },
        };
        Self::at(fault.begin_ns, what)
    }
}
