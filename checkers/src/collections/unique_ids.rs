//! Ids: none is given out twice, at any node, before and after restarts. Under the claim `linearizable` they also rise in real
//! time, as those of a timestamp oracle must.

use serde_json::Value as Json;

use super::{Call, CollectionFinding, CollectionHistory, VerdictBuilder, identities::Identities};
use crate::{
    history::{OpId, Status},
    numbers::make_numbers_exact,
    sorting::Order,
    verdict::{Invariant, Reason, Unknown},
};

pub(super) fn check(history: &CollectionHistory, results: &mut VerdictBuilder) {
    let mut ids = Identities::default();
    let mut given: Vec<OpId> = Vec::new();
    for (op, id) in given_ids(history) {
        let first = given.get(ids.number(&id) as usize).copied();
        if first.is_none() {
            given.push(op);
        }
        let broken = first.map(|first| {
            (
                vec![first, op],
                CollectionFinding::GivenTwice { ops: [first, op] },
            )
        });
        results.record_check(Invariant::UniqueIds, broken);
    }
    if !results.promise.includes(Invariant::Linearizability) {
        return;
    }
    if let Some(ids) = sort_keys(history, integers) {
        check_order(history, &ids, results);
    } else if let Some(ids) = sort_keys(history, |id| id.as_str().map(str::to_owned)) {
        check_order(history, &ids, results);
    } else {
        let reason = Reason::UnorderedIds;
        results.unknown.push(Unknown { key: None, reason });
    }
}

/// The requests that have got an id, in the order of their invocations.
fn given_ids(history: &CollectionHistory) -> impl Iterator<Item = (OpId, Json)> {
    history
        .numbered()
        .filter(|(_, each)| each.status == Status::Ok && each.action.call == Call::Generate)
        .map(|(op, each)| (op, each.action.response.to_json()))
}

/// The key by which each id sorts, if all have one.
fn sort_keys<K>(history: &CollectionHistory, key: fn(Json) -> Option<K>) -> Option<Vec<(OpId, K)>> {
    let ids = given_ids(history);
    ids.map(|(op, id)| Some((op, key(id)?))).collect()
}

/// The parts of an id that is an integer or a list of integers. Large ones are often written as strings.
fn integers(mut id: Json) -> Option<Vec<i128>> {
    make_numbers_exact(&mut id);
    let parts = id
        .as_array()
        .map_or(std::slice::from_ref(&id), Vec::as_slice);
    let integer = |part: &Json| match part {
        Json::String(digits) => digits.parse().ok(),
        other => other.as_number()?.as_i128(),
    };
    parts.iter().map(integer).collect()
}

/// Compares each id with the greatest one that had been given out before its request began. O(n log n).
fn check_order<K: Ord>(
    history: &CollectionHistory,
    ids: &[(OpId, K)],
    results: &mut VerdictBuilder,
) {
    let end = |op: OpId| history.operations[op.at()].completed;
    let mut by_end: Vec<_> = ids.iter().collect();
    by_end.order_by_key(|(op, _)| end(*op));
    let mut by_end = by_end.into_iter().peekable();
    let mut greatest = None;
    for (later, id) in ids {
        let began = Some(history.operations[later.at()].invoked);
        while let Some((op, id)) = by_end.next_if(|(op, _)| end(*op) < began) {
            greatest = greatest.max(Some((id, *op)));
        }
        if let Some((greatest, earlier)) = greatest {
            let later = *later;
            let finding = CollectionFinding::LowerId { earlier, later };
            let broken = (id < greatest).then(|| (vec![earlier, later], finding));
            results.record_check(Invariant::Linearizability, broken);
        }
    }
}
