//! Compares the checker of queues with the definitions, word by word, on small random histories.

#![allow(clippy::cast_possible_truncation, reason = "the numbers are small")]

use std::collections::BTreeSet;

use serde_json::Value as Json;
use sibcheck_checkers::{
    Invariant,
    collections::{Action, Call, CollectionHistory, CollectionOperation, Model},
    history::Status,
};

use super::collections::{BOTH, Numbers, of, violated};

/// The elements are 1 to 3.
const ELEMENTS: std::ops::RangeInclusive<u64> = 1..=3;

fn random(seed: u64) -> CollectionHistory {
    let numbers = &mut Numbers(seed);
    let mut operations = Vec::new();
    for client in 0..2 + numbers.below(6) as u32 {
        let invoked = numbers.below(8);
        let status = [
            Status::Ok,
            Status::Ok,
            Status::Ok,
            Status::Info,
            Status::Fail,
        ][numbers.below(5) as usize];
        let puts = numbers.below(2) == 0;
        let element = Json::from(1 + numbers.below(3));
        let finds = numbers.below(2) == 0;
        let answered = !puts && finds && status == Status::Ok;
        operations.push(CollectionOperation {
            client,
            node: 0,
            key: 0,
            invoked,
            completed: (status != Status::Info).then(|| invoked + numbers.below(5)),
            status,
            action: Action {
                call: if puts { Call::Enqueue } else { Call::Dequeue },
                request: if puts { element.clone() } else { Json::Null }.into(),
                response: if answered { element } else { Json::Null }.into(),
                last: !puts && numbers.below(2) == 0,
            },
        });
    }
    operations.sort_by_key(|operation| operation.invoked);
    of(Model::Queue, operations)
}

/// Whether requests of unknown outcome can have taken what is missing of each element.
fn can_be_taken(missing: [u64; 3], unknown: usize) -> bool {
    missing == [0; 3]
        || unknown > 0
            && (0..3).any(|element| {
                let mut left = missing;
                left[element] = left[element].saturating_sub(1);
                left != missing && can_be_taken(left, unknown - 1)
            })
}

fn by_definition(history: &CollectionHistory) -> BTreeSet<Invariant> {
    let all = &history.operations;
    let of = |call: Call, status: Status| {
        let of_call = all.iter().filter(move |each| each.action.call == call);
        of_call.filter(move |each| each.status == status)
    };
    let taken = |element: u64| {
        let taken = of(Call::Dequeue, Status::Ok);
        taken.filter(move |each| each.action.response.as_u64() == Some(element))
    };
    let put = |element: u64| {
        let puts = of(Call::Enqueue, Status::Ok).chain(of(Call::Enqueue, Status::Info));
        puts.filter(move |each| each.action.request.as_u64() == Some(element))
    };
    let mut broken = BTreeSet::new();
    for element in ELEMENTS {
        let nowhere =
            |take: &CollectionOperation| put(element).all(|put| Some(put.invoked) > take.completed);
        if taken(element).any(nowhere) {
            broken.insert(Invariant::NoThinAir);
        }
        let refused = of(Call::Enqueue, Status::Fail);
        let mut refused = refused.filter(|each| each.action.request.as_u64() == Some(element));
        let known = put(element).next().is_some() || refused.next().is_some();
        if known && taken(element).count() > put(element).count().max(1) {
            broken.insert(Invariant::NoRepeatedElement);
        }
    }
    let unknown = of(Call::Dequeue, Status::Info).count();
    let found_nothing = of(Call::Dequeue, Status::Ok);
    for empty in found_nothing.filter(|each| each.action.last && each.action.response.is_null()) {
        let missing = [1, 2, 3].map(|element| {
            let before = put(element).filter(|put| {
                put.status == Status::Ok && put.completed.is_some_and(|end| end < empty.invoked)
            });
            (before.count() as u64).saturating_sub(taken(element).count() as u64)
        });
        if !can_be_taken(missing, unknown) {
            broken.insert(Invariant::NoLostUpdate);
        }
    }
    broken
}

/// `SIBCHECK_HISTORIES=1000000 cargo test --release -p sibcheck-checkers --test checkers queues -- --nocapture`
#[test]
fn random_histories_agree_with_the_definitions() {
    let histories = std::env::var("SIBCHECK_HISTORIES").map_or(4_000, |many| many.parse().unwrap());
    let (mut seen, mut held) = (BTreeSet::new(), 0);
    for seed in 0..histories {
        let history = random(seed);
        let found = violated(&history, BOTH);
        assert_eq!(
            found,
            by_definition(&history),
            "seed {seed}: {:#?}",
            history.operations
        );
        held += u64::from(found.is_empty());
        seen.extend(found);
    }
    println!("queue: {histories} histories, {held} of them right");
    assert!(held > histories / 100, "{held}");
    assert_eq!(seen.len(), Model::Queue.invariants().len(), "{seen:?}");
}
