//! The committed offsets of logs.
//!
//! - Only offsets that somebody has committed are listed, or the next one to read after such an offset.
//! - They never go back at a node.
//! - A final list has every commit that its node acknowledged before; by the claim `quorum`, that any node did.
//!
//! A store may keep the greatest offset or the latest, so a smaller offset may replace a greater one unless all its commits
//! had ended before. A log that is left out counts as offset 0. O(offsets · log operations).
//!
//! ```text
//! c1  commit_offsets {"a":3} at n1 ─ ok
//! c2                                      final list_committed_offsets ["a"] at n1 ─ ok {}
//! ```

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap},
    ops::Bound,
};

use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use serde_json::Value as Json;

use super::{
    Call, CollectionFinding, CollectionHistory, CollectionOperation, VerdictBuilder, field, fields,
    items, tries::Tries,
};
use crate::{claim::Claim, history::OpId, verdict::Invariant};

/// The requests to commit, by log and offset.
type Commits<'h> = HashMap<(&'h str, u64), Tries, FxBuildHasher>;

pub(super) fn check(history: &CollectionHistory, results: &mut VerdictBuilder) {
    let committed = committed(history);
    check_lists(history, &committed, results);
    check_final_lists(history, &committed, results);
}

/// Turns the final lists into ordinary ones, as Maelstrom has them. Returns whether they showed a lost commit.
pub fn excuse_lost_commits(history: &mut CollectionHistory) -> bool {
    let mut results = VerdictBuilder::new(Claim::Eventual.into());
    check_final_lists(history, &committed(history), &mut results);
    for operation in &mut history.operations {
        operation.action.last &= operation.action.call != Call::ListCommittedOffsets;
    }
    !results.found.is_empty()
}

/// The commits that explain a listed offset: a node may list the committed one, or the next one to read.
fn sources<'c>(
    committed: &'c Commits<'c>,
    key: &'c str,
    offset: u64,
) -> impl Iterator<Item = &'c Tries> {
    let sources = [Some(offset), offset.checked_sub(1)].into_iter();
    sources.filter_map(move |source| committed.get(&(key, source?)))
}

/// The final lists lack no acknowledged commit.
fn check_final_lists(
    history: &CollectionHistory,
    committed: &Commits<'_>,
    results: &mut VerdictBuilder,
) {
    let is_per_node = !results.has_regular_reads();
    let mut acknowledged: BTreeMap<(Option<u32>, &str), CommittedOffsets> = BTreeMap::new();
    for (op, operation) in history.numbered() {
        let action = &operation.action;
        let node = is_per_node.then_some(operation.node);
        if action.call == Call::CommitOffsets {
            for (key, offset) in fields(&action.request) {
                acknowledged.entry((node, key)).or_default().push(
                    op,
                    operation,
                    offset.as_u64().unwrap_or(0),
                );
            }
        }
        if action.call != Call::ListCommittedOffsets || !action.last {
            continue;
        }
        for key in items(&action.request).iter().filter_map(Json::as_str) {
            let listed = field(&action.response, key).and_then(Json::as_u64);
            let listed = listed.unwrap_or(0);
            let over = sources(committed, key, listed)
                .filter_map(Tries::over)
                .max();
            let commits = acknowledged.entry((node, key)).or_default();
            let Some((required, write)) = commits.greatest(operation.invoked, over) else {
                continue;
            };
            if operation.acknowledged().is_none() {
                results.record_missing_final_read(write);
                continue;
            }
            let finding = CollectionFinding::Missing {
                read: op,
                write,
                seen_by: None,
            };
            results.record_check(
                Invariant::CommittedOffsets,
                (listed < required).then(|| (vec![write, op], finding)),
            );
        }
    }
}

/// The requests to commit each offset of each log.
fn committed(history: &CollectionHistory) -> Commits<'_> {
    let mut committed = Commits::default();
    for (op, operation) in history.numbered() {
        if operation.action.call == Call::CommitOffsets {
            for (key, offset) in fields(&operation.action.request) {
                let offset = (key, offset.as_u64().unwrap_or(0));
                committed.entry(offset).or_default().push(op, operation);
            }
        }
    }
    committed
}

/// Only committed offsets are returned, and they do not go back at a node: once it has returned an offset, it returns a
/// smaller one only if somebody has committed that since.
fn check_lists(history: &CollectionHistory, committed: &Commits<'_>, results: &mut VerdictBuilder) {
    let mut listed: BTreeMap<(u32, &str), CommittedOffsets> = BTreeMap::new();
    for (op, operation) in history.numbered() {
        let action = &operation.action;
        let Some(completed) = operation.acknowledged() else {
            continue;
        };
        if action.call != Call::ListCommittedOffsets {
            continue;
        }
        let returned = fields(&action.response);
        let returned = returned.map(|(key, offset)| (key, offset.as_u64().unwrap_or(0)));
        // A log that is left out has no committed offset. Maelstrom's clients then begin anew.
        let requested = if results.has_regular_reads() {
            items(&action.request)
        } else {
            &[]
        };
        let requested = requested.iter().filter_map(Json::as_str);
        let left_out = requested.filter(|key| field(&action.response, key).is_none());
        let left_out = left_out.filter(|key| listed.contains_key(&(operation.node, *key)));
        let left_out: Vec<_> = left_out.map(|key| (key, 0)).collect();
        for (key, offset) in returned.chain(left_out) {
            let commits = || sources(committed, key, offset);
            // Some programs have all offsets at 0 from the start.
            let nowhere = offset > 0 && commits().all(|commits| commits.by(completed) == 0);
            let mut broken =
                nowhere.then(|| (vec![op], CollectionFinding::NotCommitted { op, offset }));
            let listed = listed.entry((operation.node, key)).or_default();
            let over = commits().filter_map(Tries::over).max();
            let greatest = listed.greatest(operation.invoked, over);
            if let Some((_, earlier)) = greatest.filter(|(greatest, _)| *greatest > offset) {
                let finding = CollectionFinding::Shrank { earlier, read: op };
                broken = broken.or(Some((vec![earlier, op], finding)));
            }
            listed.push(op, operation, offset);
            results.record_check(Invariant::CommittedOffsets, broken);
        }
    }
}

/// The committed offsets of a log that a node has returned or acknowledged.
#[derive(Default)]
struct CommittedOffsets {
    /// The requests that had not ended when the last one began: their end, beginning, offset and number.
    in_flight: BinaryHeap<Reverse<(u64, u64, u64, OpId)>>,
    /// The others by their beginning, without those that another one exceeds which began later. So the offsets fall.
    ended: BTreeMap<u64, (u64, OpId)>,
}

impl CommittedOffsets {
    /// Adds the offset of a request, if that succeeded.
    fn push(&mut self, op: OpId, operation: &CollectionOperation, offset: u64) {
        if let Some(completed) = operation.acknowledged() {
            self.in_flight
                .push(Reverse((completed, operation.invoked, offset, op)));
        }
    }

    /// The greatest offset that was returned before a moment to a request that began after another moment, if one is
    /// given. The first moment must not run backwards. O(log requests), spread over all calls.
    fn greatest(&mut self, before: u64, after: Option<u64>) -> Option<(u64, OpId)> {
        while let Some(Reverse((ended, began, offset, op))) = self.in_flight.peek().copied()
            && ended < before
        {
            self.in_flight.pop();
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
