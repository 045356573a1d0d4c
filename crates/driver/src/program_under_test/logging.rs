//! Prints the messages and the nodes' stderr after each run, on request.

use sibcheck_base::outside;
use sibcheck_simulator::trace::{Fate, MessageEvent, TraceEvent};

/// What is printed of each run of a campaign.
#[derive(Clone, Copy, Debug)]
pub struct Logging {
    /// Whether the nodes' stderr is printed.
    pub stderr: bool,
    /// Whether messages are printed when they are sent.
    pub sent: bool,
    /// Whether messages are printed when they are delivered.
    pub delivered: bool,
    /// Prints a line.
    pub print: fn(&str),
}

impl Logging {
    /// Prints the chosen parts of a run.
    pub(super) fn log(self, trace: &[TraceEvent], logs: &[(String, Vec<u8>)]) {
        for event in trace {
            if let TraceEvent::Message(MessageEvent { fate, .. }) = event
                && (self.sent && *fate == Fate::Sent || self.delivered && fate.is_delivery())
                && let Some(line) = event.line()
            {
                (self.print)(&outside::json_text(&line));
            }
        }
        if !self.stderr {
            return;
        }
        for (node, log) in logs {
            for line in String::from_utf8_lossy(log).lines() {
                (self.print)(&format!("{node}: {}", outside::Outside(line)));
            }
        }
    }
}
