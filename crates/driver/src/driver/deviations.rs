//! Deviations of real programs from the protocol.
//!
//! A deviation that can be understood without guessing is tolerated, counted, and reported with its
//! first instance; `--strict` turns it into a failure. Anything else is an immediate failure of the
//! node: no line is ever ignored silently.

use std::sync::{
    Arc, Mutex, PoisonError,
    atomic::{AtomicBool, AtomicU64, Ordering},
};

use serde::{Deserialize, Serialize};
use sibcheck_base::{outside::Outside, secrets};

/// The maximum length of a line in reports, in characters.
const MAX_EXCERPT_CHARS: usize = 200;

/// Formats a node's output for reports: without secrets, escaped onto one line, and truncated.
pub(super) fn excerpt(text: &str) -> String {
    let text = secrets::masked(text.trim());
    let prefix: String = text.chars().take(MAX_EXCERPT_CHARS).collect();
    let left = text.chars().count() - prefix.chars().count();
    let prefix = Outside(prefix);
    if left == 0 {
        prefix.to_string()
    } else {
        format!("{prefix}… ({left} more characters)")
    }
}

macro_rules! deviations {
    ($($(#[$doc:meta])* $deviation:ident: $name:literal, $remedy:literal;)*) => {
        /// A violation of the protocol that can still be understood.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        pub enum Deviation {
            $($(#[$doc])* $deviation,)*
        }

        impl Deviation {
            /// Every kind, in the order of reports.
            pub const ALL: [Self; [$($name),*].len()] = [$(Self::$deviation),*];

            /// Its name in reports.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$deviation => $name,)*
                }
            }

            /// Advice on how to fix it.
            pub const fn remedy(self) -> &'static str {
                match self {
                    $(Self::$deviation => $remedy,)*
                }
            }
        }
    };
}

deviations! {
    /// Several messages were on one line.
    MergedLines: "several messages on one line",
        "write a message and its line feed under one lock";
    /// A message spanned several lines.
    SplitLines: "one message over several lines",
        "write JSON without pretty printing";
    /// A message had no line feed at its end.
    NoLineEnd: "messages without a line feed behind them",
        "end every message with a line feed";
    /// A response had no envelope, or no receiver.
    NoEnvelope: "answers without an envelope or without a dest",
        "wrap each answer: {\"src\":…,\"dest\":…,\"body\":{…}}";
    /// A response had no `in_reply_to`, or 0 in it.
    NoReplyTo: "answers without in_reply_to",
        "copy the msg_id of the request into in_reply_to";
    /// An id was a string, or a number with a fraction.
    LooseId: "ids that are not whole numbers",
        "write in_reply_to and msg_id as integers";
    /// A response's type was missing or empty.
    NoType: "answers without a type",
        "name the type of each answer, such as vc_read_ok";
    /// A response had null in place of a list or a map.
    NullForEmpty: "null for an empty list or map",
        "initialise the field, and write [] or {}";
    /// An error's code was missing or not a number.
    LooseErrorCode: "errors without a numeric code",
        "give one of the protocol's codes; without one the outcome counts as unknown";
    /// A response had a field that Maelstrom's schema does not allow. Only `--strict` and Maelstrom tests look for that.
    ExtraField: "answers with fields of their own",
        "leave out what the protocol does not name";
    /// A message named another sender than the node that wrote it.
    ForeignSender: "messages whose src is not the node that wrote them",
        "put the node_id of init into src, and see --node-names if a name is built in";
    /// A message had a receiver that does not exist.
    NoReceiver: "messages to somebody who does not exist",
        "take names from node_ids and from src; if they are built in, see --node-names";
    /// A response matched no request of its client.
    #[serde(rename = "Unasked")]
    Unsolicited: "answers that nobody waited for",
        "answer requests only, with the msg_id of the request";
    /// A request was answered a second time.
    Repeated: "requests answered more than once",
        "answer each request once";
    /// A node sent messages to peers before it had answered its `init`.
    EarlyTalk: "messages to peers before init_ok",
        "answer init before anything else is sent";
    /// A node kept running after its input had been closed, and had to be killed.
    StaysAlive: "nodes that did not end with their input",
        "exit when stdin closes";
    /// A node answered a request to join or to leave with an error.
    RefusedMembership: "nodes that refused to join or to leave",
        "accept the requests under [members] in the dialect file, and keep them pending until they can be applied";
    /// A request got no response in time.
    Silence: "requests that got no answer in time",
        "answer every request, if only with an error; a program that waits with \
         select and reads with a buffered reader sees a line only when the next one comes";
}

/// What becomes of a message that has a deviation. The deviation is counted in any case.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Treatment {
    /// The message is delivered.
    Counted,
    /// The message is dropped.
    Lost,
    /// The node has failed.
    Fails,
}

impl Deviation {
    /// What Maelstrom does with it, by the files in `src/maelstrom/` of its commit `cb7f072`.
    pub const fn in_maelstrom(self) -> Treatment {
        match self {
            // `process.clj` needs an envelope on each line, and `net.clj` a sender and a receiver that exist. After an error,
            // nothing more is read from the node. `client.clj` throws if a response does not match its schema.
            Self::SplitLines
            | Self::NoEnvelope
            | Self::ForeignSender
            | Self::NoReceiver
            | Self::NoType
            | Self::ExtraField => Treatment::Fails,
            // `process.clj` parses only the first value of a whole line. `client.clj` skips every message whose `in_reply_to`
            // is not the integer that it waits for.
            Self::MergedLines | Self::NoLineEnd | Self::NoReplyTo | Self::LooseId => {
                Treatment::Lost
            }
            // So further responses do no harm. Null matches the schema of a list, an unknown code is an indefinite error, a
            // timeout is an indefinite result, and nodes are killed at the end.
            Self::Unsolicited
            | Self::Repeated
            | Self::NullForEmpty
            | Self::LooseErrorCode
            | Self::Silence
            | Self::StaysAlive
            | Self::EarlyTalk
            | Self::RefusedMembership => Treatment::Counted,
        }
    }

    /// Whether `--strict` turns it into a failure. The protocol lets nodes outlive their input, send messages while they start,
    /// and omit an error's code. A store may also leave a request unanswered, for instance when it cannot reach its peers.
    pub const fn fails_when_strict(self) -> bool {
        !matches!(
            self,
            Self::Silence | Self::StaysAlive | Self::EarlyTalk | Self::LooseErrorCode
        )
    }
}

/// The deviations and other observations from all runs of a program so far.
#[derive(Debug, Default)]
pub struct ProtocolObservations {
    /// In some run, nodes did not exit at the end of their input and had to be killed. Runs share this at once, since each
    /// would wait for it in real time.
    pub(crate) ignores_eof: Arc<AtomicBool>,
    counts: [AtomicU64; Deviation::ALL.len()],
    first: Mutex<[Option<String>; Deviation::ALL.len()]>,
    /// Some request of a client got a response.
    pub(super) has_responded: AtomicBool,
    /// The program was given the full real time for its timers, and wrote nothing.
    pub(super) no_timers: AtomicBool,
    /// In lockstep, a node was given real time to respond, and wrote nothing.
    wait_failed: AtomicBool,
    /// A node wrote something during such a wait.
    wait_helped: AtomicBool,
}

impl ProtocolObservations {
    /// Counts a deviation, and keeps the location of the first of its kind.
    pub(super) fn record(&self, deviation: Deviation, place: impl FnOnce() -> String) {
        if self.counts[deviation as usize].fetch_add(1, Ordering::Relaxed) == 0 {
            let mut first = self.first.lock().unwrap_or_else(PoisonError::into_inner);
            first[deviation as usize].get_or_insert_with(place);
        }
    }

    /// A copy for a new run with the observations of earlier runs, but without their counts.
    pub(crate) fn without_counts(&self) -> Self {
        let copy = |flag: &AtomicBool| AtomicBool::new(flag.load(Ordering::Relaxed));
        Self {
            ignores_eof: Arc::clone(&self.ignores_eof),
            has_responded: copy(&self.has_responded),
            no_timers: copy(&self.no_timers),
            wait_failed: copy(&self.wait_failed),
            wait_helped: copy(&self.wait_helped),
            ..Self::default()
        }
    }

    /// Adds the observations of a later run.
    pub(crate) fn merge(&self, run: &Self) {
        for (deviation, count, first) in run.iter() {
            self.record(deviation, || first);
            self.counts[deviation as usize].fetch_add(count - 1, Ordering::Relaxed);
        }
        for (flag, observed) in [
            (&self.has_responded, &run.has_responded),
            (&self.no_timers, &run.no_timers),
            (&self.wait_failed, &run.wait_failed),
            (&self.wait_helped, &run.wait_helped),
        ] {
            flag.fetch_or(observed.load(Ordering::Relaxed), Ordering::Relaxed);
        }
    }

    /// Records whether a node wrote something when it was given real time to respond.
    pub(super) fn record_wait(&self, helped: bool) {
        let outcome = if helped {
            &self.wait_helped
        } else {
            &self.wait_failed
        };
        outcome.store(true, Ordering::Relaxed);
    }

    /// Whether nodes were given real time to respond, and it never helped.
    pub(super) fn waiting_is_useless(&self) -> bool {
        self.wait_failed.load(Ordering::Relaxed) && !self.wait_helped.load(Ordering::Relaxed)
    }

    /// The number of deviations of this kind.
    pub fn count(&self, deviation: Deviation) -> u64 {
        self.counts[deviation as usize].load(Ordering::Relaxed)
    }

    /// Every kind that occurred, with its count and its first instance.
    pub fn iter(&self) -> impl Iterator<Item = (Deviation, u64, String)> + '_ {
        Deviation::ALL.into_iter().filter_map(|deviation| {
            let count = self.count(deviation);
            let first = self.first.lock().unwrap_or_else(PoisonError::into_inner);
            (count > 0).then(|| {
                (
                    deviation,
                    count,
                    first[deviation as usize].clone().unwrap_or_default(),
                )
            })
        })
    }

    /// Clears the observation that the program has no timers, so that the next wait for them uses the full timeout.
    pub fn expect_timers(&self) {
        self.no_timers.store(false, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_lines_are_truncated_at_a_character_boundary_with_a_note() {
        assert_eq!(excerpt(" a\tb\r"), "a\\tb");
        let long = "ä".repeat(MAX_EXCERPT_CHARS + 7);
        assert!(excerpt(&long).ends_with("ä… (7 more characters)"));
        assert!(excerpt(&long).starts_with(&"ä".repeat(MAX_EXCERPT_CHARS)));
    }

    #[test]
    fn the_first_of_a_kind_is_kept() {
        let tolerated = ProtocolObservations::default();
        for number in [4, 9] {
            tolerated.record(Deviation::MergedLines, || format!("n1 line {number}"));
        }
        let reported: Vec<_> = tolerated.iter().collect();
        assert_eq!(
            reported,
            [(Deviation::MergedLines, 2, "n1 line 4".to_owned())]
        );
    }
}
