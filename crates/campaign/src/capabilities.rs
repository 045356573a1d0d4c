//! What a campaign knows of its subject: constant properties, and features that runs reveal.

use std::num::NonZeroU32;

use sibcheck_simulator::{plans::NetworkKind, simulation::Nanos};
use sibcheck_stores::Store;

/// The properties of a subject that no run changes.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct SubjectCapabilities {
    /// Whether each run of a plan is the same, so that a finding need not be confirmed by replays.
    pub is_deterministic: bool,
    /// The built-in store that the subject is, if any. Saved plans name it.
    pub built_in: Option<Store>,
    /// Whether it is a program. Subjects in process get enough runs to do without directed ones.
    pub is_program: bool,
    /// Whether its plans have to be those of Maelstrom.
    pub is_steady: bool,
    /// Whether its nodes may need consensus to respond.
    pub may_need_consensus: bool,
    /// How the messages between its nodes travel.
    pub network: NetworkKind,
    /// The most nodes that may be down at once, if that was declared.
    pub max_down: Option<NonZeroU32>,
    /// The longest time for which it can be left idle.
    pub max_idle_period: Nanos,
}

impl SubjectCapabilities {
    /// The capabilities of nodes that run in this process.
    pub const IN_PROCESS: Self = Self {
        is_deterministic: true,
        built_in: None,
        is_program: false,
        is_steady: false,
        may_need_consensus: false,
        network: NetworkKind::Simulated,
        max_down: None,
        max_idle_period: Nanos::ZERO,
    };

    /// Whether each run takes many seconds, as for real servers. It decides how time is spent, and never what a plan has.
    pub fn has_long_runs(&self) -> bool {
        self.network == NetworkKind::Namespaces
    }
}

/// The features of a subject that its runs have revealed so far. Some sources of plans apply only with one of them.
#[derive(Clone, Copy, Debug, Default)]
pub struct ObservedFeatures {
    /// Whether a node has had several threads, and this machine can preempt them.
    pub has_threads: bool,
    /// Whether a node has called a service.
    pub uses_services: bool,
}
