//! Drives a node outside of any plan: starts it, waits for it, and reads its messages.
//!
//! Probe clusters, the probe of timers and scripted conversations only decide what such a node gets, and when.

use std::time::Duration;

use serde_json::{Map, Value as Json};
use sibcheck_process::{
    ExternalError, Idle, Launch, Process, SpawnOptions, StdoutLine, WaitOutcome,
};

use crate::driver::{FailureKind, NodeFailure, failures, framing::Framer, parse, silence::Silence};

/// A running node.
pub(in crate::driver) struct ProbeNode {
    pub(in crate::driver) process: Process,
    pub(in crate::driver) name: String,
    framer: Framer,
}

impl ProbeNode {
    /// Starts a node. A wait for it to become idle ends after `timeout`.
    pub(in crate::driver) fn spawn(
        launch: &Launch,
        options: &SpawnOptions,
        timeout: Duration,
    ) -> Result<Self, ExternalError> {
        let mut process = Process::spawn(launch, options)?;
        process.set_idle_timeout(timeout);
        Ok(Self {
            process,
            name: launch.name.clone(),
            framer: Framer::default(),
        })
    }

    /// Fires the timer that is due at this virtual time, and waits until the node is idle again.
    pub(in crate::driver) fn fire_timer(
        &mut self,
        due: Duration,
        lines: &mut Vec<StdoutLine>,
    ) -> Result<Idle, ExternalError> {
        self.process.pass_to(due);
        self.process.fire()?;
        self.process.settle(lines)
    }

    /// Waits in real time until `is_done` holds or `timeout` expires.
    pub(in crate::driver) fn wait_until(
        &mut self,
        timeout: Duration,
        lines: &mut Vec<StdoutLine>,
        is_done: impl Fn(&[StdoutLine]) -> bool,
    ) -> Result<(), ExternalError> {
        const POLL_INTERVAL: Duration = Duration::from_millis(20);
        let mut left = timeout;
        while !is_done(lines) && !left.is_zero() {
            let slice = POLL_INTERVAL.min(left);
            if self.process.wait(slice, lines)? == WaitOutcome::ForEver {
                break;
            }
            left -= slice;
        }
        Ok(())
    }

    /// Takes the output after the last line feed, if it consists of whole messages.
    pub(in crate::driver) fn take_unfinished(&mut self, lines: &mut Vec<StdoutLine>) {
        if parse::objects(self.process.unfinished()).is_ok_and(|objects| !objects.is_empty()) {
            self.process.take_unfinished(lines);
        }
    }

    /// The messages that its next line completes.
    pub(in crate::driver) fn messages(
        &mut self,
        line: &StdoutLine,
    ) -> Result<Vec<Map<String, Json>>, NodeFailure> {
        match self.framer.push(line) {
            Ok(frame) => Ok(frame.map_or_default(|frame| frame.objects)),
            Err(malformed) => Err(failures::of_malformed(&self.name, &malformed)),
        }
    }

    /// The failure of a node that has not responded to `init`. The other arguments are those of [`Silence::diagnose`].
    pub(in crate::driver) fn silence(
        &mut self,
        what: &str,
        evidence: (bool, bool),
        is_response: impl Fn(&Map<String, Json>) -> bool,
    ) -> NodeFailure {
        let silence = Silence::diagnose(&mut self.process, evidence, is_response);
        silence.failure(
            FailureKind::Silence,
            &self.name,
            what,
            "it should answer init with init_ok",
        )
    }
}
