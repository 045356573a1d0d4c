//! Logs of messages, one for each key.
//!
//! - *Stable offsets*: an offset of a log holds one message for ever.
//! - *No thin air*: a poll returns only messages that somebody had sent to the log by then, unless that was refused.
//! - *No repeated element*: no message is at more offsets of a log than it was sent.
//! - *Complete polls*: a poll starts where it was asked to and skips nothing that exists.
//! - *No lost update*: the final polls of a node return everything that was acknowledged, or returned by another poll,
//!   before they began. Each speaks for the offsets from where it was to begin up to the last one that it returned, and for
//!   all later ones if it returned none.
//! - *Committed offsets*: only offsets that somebody has committed are returned, or the next one to read after such an
//!   offset, and they never go back.
//! - *Monotonic writes*: the messages that a client sends to a log through one node get ascending offsets.
//! - *Regular reads* (by the claim `quorum`): of two messages the one that was sent after the other had been acknowledged
//!   has the larger offset.
//!
//! O((operations + returned messages) · log operations).

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap},
    ops::Bound,
};

use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use serde_json::Value as Json;

use super::{
    Call, Finding, History, Operation, Tested, field, fields, items,
    log::{Coverage, FinalPolls, Log, Messages, Tests},
    tries::Tries,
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

pub(super) fn judge(history: &History, tested: &mut Tested) {
    let operations = history.operations.len();
    let Gathered {
        mut logs,
        messages,
        finals,
    } = Gathered::of(history);
    let regular = tested.has_regular_reads();
    let by_log = map_each(operations, &mut logs.all, |log| {
        let tests = log.judge(history, &messages, regular);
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
    let mut by_invariant: BTreeMap<Invariant, Tests> = BTreeMap::new();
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
        tested.test_many(invariant, tests.counts, || tests.proof());
    }
    for ((node, polls), counts) in finals.iter().zip(lacking) {
        let mut logs = logs.all.iter();
        tested.test_many(Invariant::NoLostUpdate, counts, || {
            logs.find_map(|log| log.missing(&log.coverage(*node, *polls), (*node, *polls), history))
        });
    }
    check_committed(history, tested);
    if let Some(write) = unread {
        tested.lacks_final_read(write);
    }
}

/// What the operations of a history say of each log.
#[derive(Default)]
struct Gathered {
    logs: Logs,
    messages: Messages,
    finals: BTreeMap<u32, FinalPolls>,
}

impl Gathered {
    fn of(history: &History) -> Self {
        let mut all = Self::default();
        for (op, operation) in history.numbered() {
            match (operation.action.call, operation.acknowledged()) {
                (Call::Send, _) => {
                    let asked = operation.action.asked.text();
                    let [key, text] = ["key", "msg"].map(|wanted| {
                        let field = Raw(&asked).fields().find(|(name, _)| name == wanted);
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

    fn poll(&mut self, (op, operation): (OpId, &Operation), completed: u64) {
        let (asked, answered) = (
            operation.action.asked.text(),
            operation.action.answered.text(),
        );
        let mut asked: BTreeMap<_, _> = Raw(&asked).fields().collect();
        let final_at = operation.action.last.then_some(operation.node);
        if let Some(node) = final_at {
            let polls = self.finals.entry(node).or_insert(FinalPolls {
                began: operation.invoked,
                last: op,
                of_all: false,
            });
            polls.last = op;
            polls.of_all |= asked.is_empty();
        }
        for (key, list) in Raw(&answered).fields() {
            let poll = (asked.remove(&key).and_then(Raw::as_u64), final_at);
            let returned = list.items().filter_map(message);
            self.logs
                .log(&key)
                .poll((op, completed), poll, returned, &mut self.messages);
        }
        // In the end, what was asked for and not answered counts, too.
        for (key, from) in asked.into_iter().filter(|_| final_at.is_some()) {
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

/// The requests to commit each offset of each log.
fn committed(history: &History) -> HashMap<(&str, u64), Tries, FxBuildHasher> {
    let mut committed: HashMap<(&str, u64), Tries, _> = HashMap::default();
    for (op, operation) in history.numbered() {
        if operation.action.call == Call::CommitOffsets {
            for (key, offset) in fields(&operation.action.asked) {
                let offset = (key, offset.as_u64().unwrap_or(0));
                committed.entry(offset).or_default().push(op, operation);
            }
        }
    }
    committed
}

/// Only committed offsets are returned, and they do not go back at a node: once it has returned an offset, it returns a
/// smaller one only if somebody has committed that since.
fn check_committed(history: &History, tested: &mut Tested) {
    let committed = committed(history);
    let mut listed: BTreeMap<(u32, &str), Listed> = BTreeMap::new();
    for (op, operation) in history.numbered() {
        let action = &operation.action;
        let Some(completed) = operation.acknowledged() else {
            continue;
        };
        if action.call != Call::ListCommittedOffsets {
            continue;
        }
        let answered = fields(&action.answered);
        let answered = answered.map(|(key, offset)| (key, offset.as_u64().unwrap_or(0)));
        // A log that is left out has no committed offset. Maelstrom's clients then begin anew.
        let asked = items(&action.asked).iter().filter_map(Json::as_str);
        let asked = asked.filter(|_| tested.has_regular_reads());
        let left_out = asked.filter(|asked| field(&action.answered, asked).is_none());
        let left_out = left_out.filter(|key| listed.contains_key(&(operation.node, *key)));
        let left_out: Vec<_> = left_out.map(|key| (key, 0)).collect();
        for (key, offset) in answered.chain(left_out) {
            // A node may list the committed offset, or the next one to read.
            let sources = [Some(offset), offset.checked_sub(1)];
            let commits = sources.map(|source| committed.get(&(key, source?)));
            let commits = || commits.into_iter().flatten();
            // Some programs have all offsets at 0 from the start.
            let nowhere = offset > 0 && commits().all(|commits| commits.by(completed) == 0);
            let mut broken = nowhere.then(|| (vec![op], Finding::NotCommitted { op, offset }));
            let listed = listed.entry((operation.node, key)).or_default();
            let over = commits().filter_map(Tries::over).max();
            let greatest = listed.greatest(operation.invoked, over);
            if let Some((_, earlier)) = greatest.filter(|(greatest, _)| *greatest > offset) {
                let finding = Finding::Shrank { earlier, read: op };
                broken = broken.or(Some((vec![earlier, op], finding)));
            }
            let began = operation.invoked;
            listed
                .under_way
                .push(Reverse((completed, began, offset, op)));
            tested.test(Invariant::CommittedOffsets, broken);
        }
    }
}

/// The committed offsets of a log that a node has returned.
#[derive(Default)]
struct Listed {
    /// The requests that had not ended when the last one began: their end, beginning, offset and number.
    under_way: BinaryHeap<Reverse<(u64, u64, u64, OpId)>>,
    /// The others by their beginning, without those that another one exceeds which began later. So the offsets fall.
    ended: BTreeMap<u64, (u64, OpId)>,
}

impl Listed {
    /// The greatest offset that was returned before a moment to a request that began after another moment, if one is
    /// given. The first moment must not run backwards. O(log requests), spread over all calls.
    fn greatest(&mut self, before: u64, after: Option<u64>) -> Option<(u64, OpId)> {
        while let Some(Reverse((ended, began, offset, op))) = self.under_way.peek().copied()
            && ended < before
        {
            self.under_way.pop();
            let mut later = self.ended.range(began..);
            if later.next().is_some_and(|(_, (other, _))| *other >= offset) {
                continue;
            }
            while let Some((&at, _)) = self.ended.range(..=began).next_back()
                && self.ended[&at].0 <= offset
            {
                self.ended.remove(&at);
            }
            self.ended.insert(began, (offset, op));
        }
        let start = after.map_or(Bound::Unbounded, Bound::Excluded);
        let mut since = self.ended.range((start, Bound::Unbounded));
        since.next().map(|(_, found)| *found)
    }
}
