//! Explains why something could not be tested.

use serde_json::{Value as Json, json};

use crate::{
    display,
    history::History,
    object::Object,
    verdict::{Reason, Unknown},
};

impl Unknown {
    /// One sentence: what was not tested, and why.
    pub fn sentence<A: Object>(&self, history: &History<A>) -> String {
        let key = self.key.map_or("the history".into(), |key| {
            display::key(history.key_name(key).as_str())
        });
        match self.reason {
            Reason::NothingTested => A::why_nothing_was_tested(history).to_owned(),
            Reason::NoFinalRead { write, left_out } => {
                let write = A::describe(history, write);
                match left_out {
                    None if self.key.is_none() => {
                        format!("no final read followed {write}, so a lost update would not show")
                    }
                    None => format!(
                        "no final read of {key} followed {write}, so a lost update would not show"
                    ),
                    Some(read) => format!(
                        "{} followed {write}, but its response is itself invalid, so a lost update would not show",
                        A::describe(history, read)
                    ),
                }
            }
            Reason::HiddenTombstones => format!(
                "a read of {key} may or may not have seen a delete whose tombstone it leaves out, so linearizability of {key} cannot be decided"
            ),
            Reason::TooManyOperations => format!(
                "linearizability of {key} was not decided: its clients do not wait for responses, and it has \
                 too many operations to search for an order; check a shorter history"
            ),
            Reason::TooManyOrders => {
                "strict serializability was not decided: too many transactions were concurrent \
                 or got no response; check a shorter history"
                    .to_owned()
            }
            Reason::NotExercised { invariant } => format!(
                "nothing in the history could have broken {invariant}: {}",
                invariant.statement()
            ),
            Reason::Steps { .. } | Reason::Memory { .. } if A::info(history).name == "model" => {
                let place = if A::info(history).has_keys { format!("key {key}: ") } else { String::new() };
                place + &self.reason.briefly("")
            }
            Reason::Steps { steps } if self.key.is_none() => {
                format!("the search for an order of the writes gave up after {steps} steps")
            }
            Reason::Steps { steps } => format!(
                "key {key}: the search gave up after {steps} steps; values that are written only once need no search"
            ),
            Reason::Memory { bytes } => format!(
                "key {key}: the search gave up at {bytes} bytes; values that are written only once need no search"
            ),
            Reason::Appends => format!(
                "{key} has appends, so its reads were tested for linearizability and convergence only"
            ),
            Reason::CutShort { events } => format!(
                "the run was ended after {events} simulated events: it exceeded the budget for its operations. Either the nodes send ever more or ever larger messages, or the plan's times are too long or its anti-entropy is too frequent"
            ),
            Reason::BusyMachine => {
                "this machine was busy: other programs kept the nodes from running for most of the time, so it \
                 is not known what they would have answered; run fewer programs during the check"
                    .to_owned()
            }
            Reason::Shortfall { ref what } => what.clone(),
            Reason::UndeclaredLevel => {
                "no isolation level is declared; to demand one, give --claim strict-serializable; to permit this \
                 anomaly, give the weaker level that the store promises, such as --claim read-uncommitted"
                    .to_owned()
            }
            Reason::UnorderedIds => "ids can be ordered only if all are integers or lists of them, or all are strings; convert them with --map".to_owned(),
            Reason::Assumption(ref why) => format!("the verdict depends on an assumption: {why}"),
            Reason::TooManyClients => {
                "causality was not tested: there are too many clients for so many operations; \
                 check a shorter history"
                    .to_owned()
            }
        }
    }

    pub(super) fn to_json<A: Object>(&self, history: &History<A>) -> Json {
        json!({
            "key": self.key.map(|key| history.key_name(key)),
            "sentence": self.sentence(history),
            "reason": self.reason,
        })
    }
}

impl Reason {
    /// Why something could not be tested, without details that differ from history to history.
    /// `nothing` is the reason used when the whole history is uninformative.
    pub(crate) fn briefly(&self, nothing: &str) -> String {
        match self {
            Self::NothingTested => nothing.to_owned(),
            Self::NoFinalRead { .. } => "an acknowledged write had no final read".to_owned(),
            Self::HiddenTombstones => "reads leave tombstones out".to_owned(),
            Self::TooManyOperations => {
                "clients did not wait for answers, and a key has too many operations".to_owned()
            }
            Self::TooManyOrders => "too many orders of the transactions are possible".to_owned(),
            Self::NotExercised { invariant } => format!("nothing could have broken {invariant}"),
            Self::Steps { .. } => "the search for an order ran out of steps".to_owned(),
            Self::Memory { .. } => "the search for an order ran out of memory".to_owned(),
            Self::Appends => "a key has appends".to_owned(),
            Self::CutShort { .. } => "the run exceeded its event budget".to_owned(),
            Self::BusyMachine => "this machine was busy".to_owned(),
            Self::Shortfall { .. } => "this machine fell short of what the run needed".to_owned(),
            Self::UndeclaredLevel => "an undeclared isolation level is violated".to_owned(),
            Self::UnorderedIds => "the ids have no order".to_owned(),
            Self::Assumption(_) => "the verdict depends on an assumption".to_owned(),
            Self::TooManyClients => "there are too many clients to test causality".to_owned(),
        }
    }
}
