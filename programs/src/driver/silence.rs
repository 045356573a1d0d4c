//! Why a node does not answer, as far as its output and its input tell.

use std::time::Duration;

use serde_json::{Map, Value as Json};
use sibcheck_process::{Line, Process};

use super::{FailureKind, NodeFailure, speech};

/// How long a silent node may take to exit after its input was closed.
const LAST_WORDS: Duration = Duration::from_secs(1);

/// What the last moments of a silent node show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Silence {
    /// It had not read what was sent to it.
    InputUnread,
    /// The missing answers came when its input ended: this many lines were held back in a buffer.
    Buffered(usize),
    /// It wrote other messages in the meantime, so its output is not held back.
    TalksToOthers,
    /// It wrote nothing.
    Mute,
    /// Nodes could not run for most of the time, so it is not to blame.
    HeldUp,
}

impl Silence {
    /// Ends a silent node, and finds out what kept its answers. `is_answer` tells whether a message answers
    /// what somebody waits for. `talked` says that it has written other messages since it was asked, and `held_up`
    /// that nodes could not run for most of the time.
    pub(super) fn of(
        process: &mut Process,
        (talked, held_up): (bool, bool),
        is_answer: impl Fn(&Map<String, Json>) -> bool,
    ) -> Self {
        let unread = process.leaves_input_unread() && !held_up;
        let mut lines = Vec::new();
        process.stop(LAST_WORDS, &mut lines);
        let answers = |line: &Line| {
            let objects = speech::objects(&line.bytes).unwrap_or_default();
            objects.iter().any(&is_answer)
        };
        if unread {
            Self::InputUnread
        } else if lines.iter().any(answers) {
            Self::Buffered(lines.len())
        } else if held_up {
            Self::HeldUp
        } else if talked || !lines.is_empty() {
            Self::TalksToOthers
        } else {
            Self::Mute
        }
    }

    /// The failure of a node that was silent in this way. `what` says what did not come, and `duty` what the
    /// node should do.
    pub(super) fn failure(
        self,
        kind: FailureKind,
        node: &str,
        what: &str,
        duty: &str,
    ) -> NodeFailure {
        let (what, remedy) = match self {
            Self::HeldUp => return NodeFailure::busy_machine(node, what),
            Self::InputUnread => (
                format!("{what}, and it has not read its input"),
                "it should read every line of its stdin as it comes; a program that needs longer to start \
                 gets more time with --start-patience"
                    .to_owned(),
            ),
            Self::Buffered(count) => (
                format!("{what}, but {count} lines came when its input ended: stdout is block-buffered"),
                "flush stdout after each line: flush=True or `python3 -u`, fflush, setvbuf, `stdbuf -oL`; if it does, \
                 what writes the answer waits until more input comes"
                    .to_owned(),
            ),
            Self::TalksToOthers => (
                format!("{what}, although it writes other messages"),
                format!("{duty}, if only with an error; its output is not held back, so look at what it waits for"),
            ),
            Self::Mute => (
                what.to_owned(),
                format!(
                    "{duty}, on a line of its own, and flush stdout after each line; a program that waits \
                     with select and reads with a buffered reader sees a line only when the next one comes; a \
                     handler that waits for a lost message may block the others"
                ),
            ),
        };
        NodeFailure::new(kind, node, &what, &remedy)
    }
}
