//! Diagnoses why a node does not respond, from the state of its input and output.

use std::time::Duration;

use serde_json::{Map, Value as Json};
use sibcheck_process::{Process, StdoutLine};

use super::{FailureKind, NodeFailure, parse};

/// How long a silent node may take to exit after its input was closed.
const EXIT_TIMEOUT: Duration = Duration::from_secs(1);

/// Why a node did not respond, as observed while it is stopped.
#[derive(Clone, Copy, Debug, Default)]
enum SilenceCause {
    /// The node had not read its input.
    InputUnread,
    /// The missing responses arrived when its input was closed: this many lines were buffered.
    Buffered(usize),
    /// The same for a node that was busy-polling, which virtual time slows down.
    Polling,
    /// The node wrote other messages in the meantime, so its output is not buffered.
    OtherOutput,
    /// The node wrote nothing.
    #[default]
    NoOutput,
    /// Nodes could not run for most of the time, so the program is not to blame.
    Stalled,
}

/// What was observed of a silent node.
#[derive(Debug, Default)]
pub(super) struct Silence {
    cause: SilenceCause,
    /// The end of its stderr before it was stopped.
    stderr: String,
    /// Where its server listened, if it is in namespaces.
    listeners: Option<Vec<String>>,
    /// Whether it had responded to `init`.
    pub(super) has_started: bool,
}

impl Silence {
    /// Stops a silent node and determines why it did not respond. `is_response` recognises an awaited response.
    /// `sent_to_peer` says that the node has written other messages since the request, and `stalled` that nodes could
    /// not run for most of the time.
    pub(super) fn diagnose(
        process: &mut Process,
        (sent_to_peer, stalled): (bool, bool),
        is_response: impl Fn(&Map<String, Json>) -> bool,
    ) -> Self {
        let unread = process.leaves_input_unread() && !stalled;
        let stderr = process.stderr_excerpt();
        let listeners = process
            .listeners()
            .map(|all| all.iter().map(ToString::to_string).collect());
        let was_polling = process.is_busy_polling();
        let mut lines = Vec::new();
        process.stop(EXIT_TIMEOUT, &mut lines);
        let has_response = |line: &StdoutLine| {
            let objects = parse::objects(&line.bytes).unwrap_or_default();
            objects.iter().any(&is_response)
        };
        let cause = if unread {
            SilenceCause::InputUnread
        } else if lines.iter().any(has_response) {
            if was_polling {
                SilenceCause::Polling
            } else {
                SilenceCause::Buffered(lines.len())
            }
        } else if stalled {
            SilenceCause::Stalled
        } else if sent_to_peer || !lines.is_empty() {
            SilenceCause::OtherOutput
        } else {
            SilenceCause::NoOutput
        };
        Self {
            cause,
            stderr,
            listeners,
            has_started: false,
        }
    }

    /// Builds the failure for this cause. `what` describes the missing response, and `expectation` what the node should
    /// do.
    pub(super) fn failure(
        self,
        kind: FailureKind,
        node: &str,
        what: &str,
        expectation: &str,
    ) -> NodeFailure {
        let listeners = self.listeners.as_deref().unwrap_or_default();
        let (what, remedy) = match self.cause {
            SilenceCause::Stalled => return NodeFailure::busy_machine(node, what),
            SilenceCause::InputUnread if self.has_started => (
                format!("{what}, and it has not read its input"),
                "it should read every line of its stdin as it comes; look for a handler that never returns".to_owned(),
            ),
            SilenceCause::InputUnread => (
                format!("{what}, and it has not read its input"),
                "it should read every line of its stdin as it comes; a program that needs longer to start \
                 gets more time with --startup-timeout"
                    .to_owned(),
            ),
            SilenceCause::Buffered(count) => (
                format!("{what}, but {count} {} came when its input ended: stdout is block-buffered", if count == 1 { "line" } else { "lines" }),
                "flush stdout after each line: flush=True or `python3 -u`, fflush, setvbuf, `stdbuf -oL`; if the program already \
                 flushes, the code that writes the response is blocked waiting for input"
                    .to_owned(),
            ),
            SilenceCause::Polling => (
                format!("{what} while it was busy-polling, but it responded when its input ended"),
                "flush stdout after each line; if the program already flushes, virtual time has slowed its loop down: use --time real"
                    .to_owned(),
            ),
            _ if self.listeners.is_some() => (
format!("{what}; it listens on {}", if listeners.is_empty() { "no TCP port".to_owned() } else { listeners.join(", ") }),
format!("{expectation}. The shim and the peers have to use these addresses; peers reach 127.0.0.1 only with --localhost-ports"),
),
            SilenceCause::OtherOutput => (
                format!("{what}, although it writes other messages"),
                format!("{expectation}, if only with an error; its output is not buffered, so look at what it waits for"),
            ),
            SilenceCause::NoOutput => (
                what.to_owned(),
                format!(
                    "{expectation}, on a line of its own, and flush stdout after each line; a program that waits \
                     with select and reads with a buffered reader sees a line only when the next one comes; a \
                     handler that waits for a lost message may block the others"
                ),
            ),
        };
        NodeFailure::new(kind, node, &what, &(remedy + &self.stderr))
    }
}
