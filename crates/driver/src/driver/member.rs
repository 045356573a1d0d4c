//! The state of one node during a run.

use std::{sync::Arc, time::Duration};

use sibcheck_process::Process;
use sibcheck_simulator::{
    nodes::Output,
    simulation::{Death, Transition},
};

use super::{framing::Framer, internal_faults::DiskState, wire::Packet};

/// A node of a run.
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(super) struct Member {
    /// Its process, while it runs.
    pub(super) process: Option<Process>,
    /// The buffer for its incomplete message.
    pub(super) framer: Framer,
    /// Whether it has responded to its `init`.
    pub(super) initialised: bool,
    /// Whether it is started as the old program, since its upgrade is yet to come.
    pub(super) is_old: bool,
    /// Whether it was started more than once.
    pub(super) has_restarted: bool,
    /// Whether it was sent the workload's greeting, such as `topology`, and has not responded yet.
    pub(super) greeting_pending: bool,
    /// Its output during startup.
    pub(super) outbox: Vec<Output<Packet>>,
    /// Its startup state from a restart until it is ready.
    pub(super) starting: Option<PendingStart>,
    /// Responses from services, queued while it is not ready.
    pub(super) service_responses: Vec<String>,
    /// The number of consecutive requests that it has not answered.
    pub(super) unanswered: u32,
    /// The number of its requests to services since it last answered a client.
    pub(super) service_requests: u32,
    /// Whether it has written to a peer since it last got a request.
    pub(super) sent_to_peer: bool,
    /// Whether its latest input was a client's request.
    pub(super) got_request_last: bool,
    /// Its crash point, which each new process gets until one reaches it.
    pub(super) crash_point: Option<u32>,
    /// How it dies at a crash point.
    pub(super) death: Death,
    pub(super) disk: DiskState,
    pub(super) paused: bool,
    /// Whether it is a server in virtual time whose input was closed. It runs until it exits or has to restart.
    pub(super) is_stopping: bool,
    /// Whether it has received messages and was not yet allowed to become idle.
    pub(super) needs_settling: bool,
    /// The lines that it gets before that. They are written at once, or the kernel would decide how many it reads together.
    pub(super) burst: Vec<String>,
    /// The length of the longest line that its current process has got.
    pub(super) longest_input: u64,
    /// Whether its process has ended by itself, and so has failed the run.
    pub(super) has_died: bool,
}

impl Default for Member {
    fn default() -> Self {
        Self {
            longest_input: 0,
            has_died: false,
            process: None,
            framer: Framer::default(),
            initialised: false,
            is_old: false,
            has_restarted: false,
            greeting_pending: false,
            outbox: Vec::new(),
            starting: None,
            service_responses: Vec::new(),
            unanswered: 0,
            service_requests: 0,
            sent_to_peer: false,
            got_request_last: false,
            crash_point: None,
            death: Death::Kill,
            disk: DiskState::default(),
            paused: false,
            is_stopping: false,
            needs_settling: false,
            burst: Vec::new(),
        }
    }
}

impl Member {
    /// Whether it is still stopping or starting.
    pub(super) fn transition(&self) -> Option<Transition> {
        self.process.as_ref()?;
        if self.is_stopping {
            return Some(Transition::Stopping);
        }
        (!self.initialised).then_some(Transition::Starting)
    }

    /// Whether it has responded to its `init` and its greeting.
    pub(super) const fn is_ready(&self) -> bool {
        self.initialised && !self.greeting_pending
    }
}

/// The running processes.
pub(super) fn processes(members: &[Member]) -> impl Iterator<Item = &Process> {
    members.iter().flat_map(|member| &member.process)
}

/// A node that was restarted while the others go on: in real time, if it is a server, or if it may wait for them.
pub(super) struct PendingStart {
    /// The deadline for its response to `init`, and then to the greeting, on the run's clock.
    pub(super) deadline: Duration,
    /// Whether it was sent its greeting.
    pub(super) greeted: bool,
    /// Whether it gets the messages of its peers meanwhile.
    pub(super) hears_peers: bool,
    /// The messages that it gets once it is ready.
    pub(super) held: Vec<Arc<str>>,
}
