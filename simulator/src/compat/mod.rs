//! Released names and functions that the main path no longer uses. Each submodule is re-exported by the module of its name.

mod maelstrom;
mod nodes;
pub(crate) mod plans;
#[cfg(feature = "stores")]
pub(crate) mod runner;

pub use sibcheck_clocks as clocks;
pub use sibcheck_stores::{self as stores, with_store};

/// The laws of clocks.
#[cfg(feature = "fuzzing")]
pub mod fuzzing {
    pub use sibcheck_clocks::laws as clock_merge;
}

pub(crate) mod protocol {
    pub use super::maelstrom::{Workload, WorkloadProbe, workload_probes};
    #[deprecated = "renamed"]
    pub use crate::protocol::StatusSchema as StatusWords;
}

pub(crate) mod workloads {
    #[deprecated = "renamed"]
    pub use crate::workloads::{
        AnySchema as Words, ClientProfile as Habit, Codec as Speaker, Invocation as Begun,
        MembershipSchema as MemberWords, RetryTarget as Elsewhere, Schema as Wording,
    };
}

pub(crate) mod calls {
    #[deprecated = "renamed"]
    pub use crate::workloads::calls::{Codec as Speaker, Schema as Words};
}

pub(crate) mod registers {
    #[deprecated = "renamed"]
    pub use crate::workloads::registers::{
        CasSchema as CasWords, Codec as Speaker, ReadSchema as ReadWords, RequestKind as Question,
        Schema as Wording, SentRequest as Asked, WriteSchema as WriteWords,
    };
}

pub(crate) mod siblings {
    #[deprecated = "renamed"]
    pub use crate::workloads::siblings::{
        Codec as Speaker, ReadSchema as ReadWords, RequestKind as Question, Schema as Wording,
        WriteSchema as WriteWords,
    };
}
