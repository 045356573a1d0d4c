//! The timeline of a run: its messages, faults and log lines in the order of its trace, with the steps of its proof.
//!
//! The text file and the page show the same rows.
//!
//! Colour codes are removed from logs, and other control characters and binary data are escaped. The `.stderr` files
//! have the original bytes.

mod history;
mod notes;
#[cfg(feature = "command-line")]
mod pcap;
mod trace;

use std::fmt::{self, Write as _};

use sibcheck_base::{interrupt::until_ending, outside::Outside};
use sibcheck_checkers::AnyCheckedHistory;
use sibcheck_simulator::trace::TraceEvent;

pub use notes::{causes, last_steps, notes};
#[cfg(feature = "command-line")]
pub use pcap::pcap;

/// What a row is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Category {
    Proof,
    Client,
    Message,
    Handshake,
    Log,
    Fault,
}

impl Category {
    /// Its name in the page's filter and style sheet.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Proof => "proof",
            Self::Client => "clients",
            Self::Message => "messages",
            Self::Handshake => "handshakes",
            Self::Log => "logs",
            Self::Fault => "faults",
        }
    }
}

/// One event. Its texts are untrusted; it displays as one line that is safe to print.
#[derive(Debug)]
pub(crate) struct TimelineRow {
    /// The time since the clients began.
    ns: i64,
    pub(crate) category: Category,
    /// The node or client at which it happened; empty for the whole network.
    pub(crate) place: String,
    /// For a message, an arrow and its other end.
    pub(crate) peer: Option<(&'static str, String)>,
    /// What happened, in a word or two.
    event: String,
    text: String,
    /// The position of the proof's step that begins here.
    pub(crate) step: Option<usize>,
}

/// The arrows of rows at a sender and at a receiver.
const TO: &str = "->";
const FROM: &str = "<-";

impl TimelineRow {
    fn new(ns: i64, category: Category, place: &str, event: &str, text: String) -> Self {
        Self {
            ns,
            category,
            place: place.to_owned(),
            peer: None,
            event: event.to_owned(),
            text,
            step: None,
        }
    }
}

impl fmt::Display for TimelineRow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.ns < 0 { "-" } else { "" };
        let micros = self.ns.unsigned_abs() / 1_000;
        let time = format!("{sign}{}.{:03}", micros / 1_000, micros % 1_000);
        let place = match &self.peer {
            Some((arrow, peer)) => format!("{} {arrow} {peer}", self.place),
            None => self.place.clone(),
        };
        let line = format!(
            "{time:>10} ms  {place:<12} {:<10} {}",
            self.event, self.text
        );
        Outside(line.trim_end_matches(' ')).fmt(f)
    }
}

/// The rows of a run. O(length of the trace + operations · log).
pub(crate) fn rows(checked: &dyn AnyCheckedHistory, trace: &[TraceEvent]) -> Vec<TimelineRow> {
    let rows = until_ending(trace).filter_map(|event| trace::row(event, checked.metadata().nodes));
    history::merge(checked, rows.collect())
}

/// The timeline of a run as text, with a line for each event.
pub fn text(checked: &dyn AnyCheckedHistory, trace: &[TraceEvent]) -> String {
    let mut text = String::new();
    for row in until_ending(rows(checked, trace)) {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "{row}");
    }
    text
}
