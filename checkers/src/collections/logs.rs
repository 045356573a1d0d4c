//! Logs of messages, one for each key.
//!
//! - *Stable offsets*: an offset of a log holds one message for ever.
//! - *No thin air*: a poll returns only messages that somebody had sent to the log by then, unless that was refused.
//! - *No repeated element*: no message is at more offsets of a log than it was sent.
//! - *Complete polls*: a poll starts where it was asked to and skips nothing that exists.
//! - *No lost update*: the final polls of a node return everything that was acknowledged, or returned by another poll,
//!   before they began. Each speaks for the offsets from where it was to begin up to the last one that it returned, and for
//!   all later ones if it returned none.
//! - *Committed offsets*: see [`commits`].
//! - *Monotonic writes*: the messages that a client sends to a log through one node get ascending offsets.
//! - *Regular reads* (by the claim `quorum`): of two messages the one that was sent after the other had been acknowledged
//!   has the larger offset.
//!
//! A message exists if any response ever shows it, since a consumer that skipped it would never see it.
//!
//! O((operations + returned messages) · log operations).

use std::collections::BTreeMap;

use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use sibcheck_base::sorting::Gather as _;

use super::{
    Call, CollectionHistory, CollectionOperation, VerdictBuilder, commits,
    single_log::{Coverage, FinalPolls, InvariantTests, Log, Messages},
};
use crate::{
    history::{Data, OpId},
    index::number,
    parallel::map_each,
    raw_json::Raw,
    verdict::Invariant,
};

/// The logs by their keys, in the order in which they first appeared.
#[derive(Default)]
struct Logs {
    places: HashMap<String, usize, FxBuildHasher>,
    all: Vec<Log>,
}

impl Logs {
    /// A log, which is made if there is none.
    fn log(&mut self, key: &str) -> &mut Log {
        let next = self.all.len();
        let place = *self.places.entry_ref(key).or_insert(next);
        if place == next {
            self.all.push(Log::new(number(next)));
        }
        &mut self.all[place]
    }
}

/// Whether this is null, or an object of which all values pass a test.
pub(super) fn is_map(data: &Data, is_valid: impl Fn(Raw<'_>) -> bool) -> bool {
    let text = data.text();
    let map = Raw(&text);
    map.is_null() || map.is_object() && map.fields().all(|(_, value)| is_valid(value))
}

/// Whether this can be the answer to a poll.
pub(super) fn is_answer(data: &Data) -> bool {
    is_map(data, |list| {
        list.is_null() || list.is_array() && list.items().all(|pair| message(pair).is_some())
    })
}

/// An offset and its message in the answer to a poll.
fn message(pair: Raw<'_>) -> Option<(u64, Raw<'_>)> {
    let [offset, message] = pair.tuple()?;
    Some((offset.as_u64()?, message))
}

pub(super) fn check(history: &CollectionHistory, results: &mut VerdictBuilder) {
    let operations = history.operations.len();
    let LogObservations {
        mut logs,
        messages,
        finals,
    } = LogObservations::of(history);
    let regular = results.has_regular_reads();
    let by_log = map_each(operations, &mut logs.all, |log| {
        let tests = log.check(history, &messages, regular);
        let coverage = finals
            .iter()
            .map(|(node, polls)| log.coverage(*node, *polls));
        let coverage: Vec<Coverage> = coverage.collect();
        let lacking = finals.values().zip(&coverage);
        let lacking = lacking.map(|(polls, coverage)| log.lacking(polls.began, coverage));
        let lacking: Vec<(u64, u64)> = lacking.collect();
        (tests, lacking, log.unread(coverage))
    });
    let unread = by_log.iter().find_map(|(.., unread)| *unread);
    let mut by_invariant: BTreeMap<Invariant, InvariantTests> = BTreeMap::new();
    let mut lacking = vec![(0, 0); finals.len()];
    for (tests, of_log, _) in by_log {
        for (invariant, tests) in tests {
            by_invariant.entry(invariant).or_default().add(tests);
        }
        for (all, (known, lacks)) in lacking.iter_mut().zip(of_log) {
            *all = (all.0 + known, all.1 + lacks);
        }
    }
    for (invariant, tests) in by_invariant {
        results.record_checks(invariant, tests.counts, || tests.proof());
    }
    for ((node, polls), counts) in finals.iter().zip(lacking) {
        let mut logs = logs.all.iter();
        results.record_checks(Invariant::NoLostUpdate, counts, || {
            logs.find_map(|log| log.missing(&log.coverage(*node, *polls), (*node, *polls), history))
        });
    }
    commits::check(history, results);
    if let Some(write) = unread {
        results.record_missing_final_read(write);
    }
}

/// What the operations of a history say of each log.
#[derive(Default)]
struct LogObservations {
    logs: Logs,
    messages: Messages,
    finals: BTreeMap<u32, FinalPolls>,
}

impl LogObservations {
    fn of(history: &CollectionHistory) -> Self {
        let mut all = Self::default();
        for (op, operation) in history.numbered() {
            match (operation.action.call, operation.acknowledged()) {
                (Call::Send, _) => {
                    let request = operation.action.request.text();
                    let [key, text] = ["key", "msg"].map(|wanted| {
                        let field = Raw(&request).fields().find(|(name, _)| name == wanted);
                        field.map_or(Raw::NULL, |(_, value)| value)
                    });
                    all.logs
                        .log(&key.as_name())
                        .send((op, operation), text, &mut all.messages);
                }
                (Call::Poll, Some(completed)) => all.poll((op, operation), completed),
                _ => {}
            }
        }
        all
    }

    fn poll(&mut self, (op, operation): (OpId, &CollectionOperation), completed: u64) {
        let request = operation.action.request.text();
        let response = operation.action.response.text();
        let mut request: BTreeMap<_, _> = Raw(&request).fields().gather();
        let final_at = operation.action.last.then_some(operation.node);
        if let Some(node) = final_at {
            let polls = self.finals.entry(node).or_insert(FinalPolls {
                began: operation.invoked,
                last: op,
                of_all: false,
            });
            polls.last = op;
            polls.of_all |= request.is_empty();
        }
        for (key, list) in Raw(&response).fields() {
            let poll = (request.remove(&key).and_then(Raw::as_u64), final_at);
            let returned = list.items().filter_map(message);
            self.logs
                .log(&key)
                .poll((op, completed), poll, returned, &mut self.messages);
        }
        if final_at.is_none() {
            return;
        }
        // In the end, what was asked for and not answered counts, too.
        for (key, from) in request {
            let poll = (from.as_u64(), final_at);
            self.logs.log(&key).poll(
                (op, completed),
                poll,
                std::iter::empty(),
                &mut self.messages,
            );
        }
    }
}
