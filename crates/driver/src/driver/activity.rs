//! What nodes do besides responding: to whom they write, and when their timers make them write.
//!
//! Every cluster of a program records this, so a run has the same evidence as a probe.

use std::{collections::BTreeSet, time::Duration};

use super::{
    External,
    routing::{Body, MAX_TYPES},
};

/// How long after a message a runtime may still be handling it. In virtual time Go needs 3 ms to start a handler.
pub(super) const MAX_REACTION_TIME: Duration = Duration::from_millis(10);

/// The most outputs that are recorded for a node.
const MAX_OUTPUTS: usize = 20_000;

/// Output that a node has written while it was not being given a message.
#[derive(Clone, Copy, Debug)]
pub(super) struct OwnOutput {
    /// Its time on the run's clock.
    pub(super) at: Duration,
    /// Whether it came so soon after a message that it may be the reaction to that.
    pub(super) may_be_reaction: bool,
}

/// The activity of the nodes of one cluster.
#[derive(Debug, Default)]
pub(super) struct Activity {
    /// Whether a node has written to a peer, or to somebody who does not exist. A message to itself does not count.
    pub(super) has_sent: bool,
    /// Whether a node has written to a name such as `n0` that no node has.
    pub(super) is_misaddressed: bool,
    /// The types of the messages without a known receiver.
    pub(super) stray_types: BTreeSet<String>,
    /// The first outputs of each node.
    pub(super) own_outputs: Vec<Vec<OwnOutput>>,
    /// The time of each node's latest message.
    last_inputs: Vec<Duration>,
}

impl Activity {
    pub(super) fn new(nodes: u32) -> Self {
        Self {
            own_outputs: vec![Vec::new(); nodes as usize],
            last_inputs: vec![Duration::ZERO; nodes as usize],
            ..Self::default()
        }
    }

    /// Records that a node gets a message from somebody else.
    pub(super) fn on_input(&mut self, node: u32, now: Duration) {
        self.last_inputs[node as usize] = now;
    }

    /// Records a message to a receiver that does not exist.
    pub(super) fn on_stray_message(&mut self, to: &str, body: &Body) {
        let number = to.strip_prefix('n');
        self.is_misaddressed |= number.is_some_and(|number| number.parse::<u32>().is_ok());
        self.has_sent = true;
        if self.stray_types.len() < MAX_TYPES {
            let kind = body.get("type").and_then(|kind| kind.as_str());
            self.stray_types.extend(kind.map(str::to_owned));
        }
    }
}

impl External {
    /// Routes what a node has written when a timer fired, or at any moment of real time, and records whether that was anything.
    pub(super) fn as_own_output(&mut self, node: u32, route: impl FnOnce(&mut Self)) {
        let (at, bytes) = (self.time.now(), self.usage.bytes);
        route(self);
        let last_input = self.activity.last_inputs[node as usize];
        let outputs = &mut self.activity.own_outputs[node as usize];
        if self.usage.bytes > bytes && outputs.len() < MAX_OUTPUTS {
            outputs.push(OwnOutput {
                at,
                may_be_reaction: at <= last_input + MAX_REACTION_TIME,
            });
        }
    }
}
