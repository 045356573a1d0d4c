//! What is known of one node during a run.

use std::{sync::Arc, time::Instant};

use sibcheck_process::Process;
use sibcheck_simulator::{nodes::Output, simulation::Death};

use super::{intake::Intake, wire::Wire};

/// A node of a run.
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(super) struct Member {
    /// Its process, while it runs.
    pub(super) process: Option<Process>,
    /// Its incomplete message.
    pub(super) intake: Intake,
    /// Whether it has answered its `init`.
    pub(super) initialised: bool,
    /// Whether it was sent the workload's greeting, such as `topology`, and has not answered yet.
    pub(super) greeting_pending: bool,
    /// What it wrote while it started.
    pub(super) outbox: Vec<Output<Wire>>,
    /// In real time, what it waits for after a restart until it is ready.
    pub(super) starting: Option<Starting>,
    /// What services have answered before it is ready.
    pub(super) owed: Vec<String>,
    /// The number of consecutive requests that it has not answered.
    pub(super) in_vain: u32,
    /// Whether it has written to a peer since it last got a request.
    pub(super) talked: bool,
    /// How it dies when it is made to die at a file operation.
    pub(super) death: Death,
    pub(super) paused: bool,
    /// Whether it has received messages and was not yet allowed to become idle.
    pub(super) handed: bool,
}

impl Default for Member {
    fn default() -> Self {
        Self {
            process: None,
            intake: Intake::default(),
            initialised: false,
            greeting_pending: false,
            outbox: Vec::new(),
            starting: None,
            owed: Vec::new(),
            in_vain: 0,
            talked: false,
            death: Death::Kill,
            paused: false,
            handed: false,
        }
    }
}

impl Member {
    /// Whether it has answered its `init` and its greeting.
    pub(super) const fn is_ready(&self) -> bool {
        self.initialised && !self.greeting_pending
    }
}

/// The processes that run.
pub(super) fn processes(members: &[Member]) -> impl Iterator<Item = &Process> {
    members.iter().flat_map(|member| &member.process)
}

/// A node that was restarted during a run in real time.
pub(super) struct Starting {
    /// Until when it must answer its `init`, and then its greeting.
    pub(super) deadline: Instant,
    /// Whether it was sent its greeting.
    pub(super) greeted: bool,
    /// The messages that it gets once it is ready.
    pub(super) held: Vec<Arc<str>>,
}
