//! Compares the checker of logs with the definitions, word by word, on small random histories.

#![allow(clippy::cast_possible_truncation, reason = "the numbers are small")]

use std::collections::BTreeSet;

use serde_json::{Value as Json, json};
use sibcheck_checkers::{
    Claim, Invariant, Outcome,
    collections::{Action, Call, CollectionHistory, CollectionOperation, Model, check},
    history::Status,
};

use super::collections::{BOTH, Numbers, history, of, violated};

/// An operation on the only log, with plain numbers.
struct Plain<'h> {
    operation: &'h CollectionOperation,
    /// What a poll, a commit or a list names, or where a send was put.
    offset: u64,
    /// What a send sent.
    message: u64,
    /// What a poll returned.
    returned: Vec<(u64, u64)>,
}

fn plain(operation: &CollectionOperation) -> Plain<'_> {
    let call = &operation.action.call;

    let request = operation.action.request.to_json();
    let response = operation.action.response.to_json();
    let offset = match call {
        Call::Send => &response,
        Call::ListCommittedOffsets => &response["k"],
        _ => &request["k"],
    };
    let returned = response["k"].as_array().into_iter().flatten();
    let number = |json: &Json| json.as_u64().unwrap();
    Plain {
        operation,
        offset: offset.as_u64().unwrap_or(0),
        message: request["msg"].as_u64().unwrap_or(0),
        returned: returned
            .map(|pair| (number(&pair[0]), number(&pair[1])))
            .collect(),
    }
}

fn random(seed: u64) -> CollectionHistory {
    let numbers = &mut Numbers(seed);
    let mut operations = Vec::new();
    let calls = [
        Call::Send,
        Call::Send,
        Call::Poll,
        Call::Poll,
        Call::CommitOffsets,
        Call::ListCommittedOffsets,
    ];
    // Some histories are about offsets alone, others about messages.
    let (first, many) = [(0, 6), (0, 4), (4, 2)][numbers.below(3) as usize];
    for client in 0..2 + numbers.below(5) as u32 {
        let invoked = numbers.below(8);
        let call = calls[first + numbers.below(many) as usize];
        let status = [
            Status::Ok,
            Status::Ok,
            Status::Ok,
            Status::Info,
            Status::Fail,
        ];
        let status = status[numbers.below(5) as usize];
        let offset = numbers.below(3);
        let request = match call {
            Call::Send => json!({"key": "k", "msg": numbers.below(3)}),
            Call::ListCommittedOffsets => json!(["k"]),
            _ => json!({"k": offset}),
        };
        let answered = match call {
            _ if status != Status::Ok => Json::Null,
            Call::Send => offset.into(),
            Call::Poll => {
                let start = numbers.below(3);
                let step = 1 + numbers.below(2);
                let from = if start == 0 { 0 } else { offset };
                let offsets = (0..numbers.below(4)).map(|at| from + at * step);
                let pairs = offsets.map(|offset| json!([offset, numbers.below(3)]));
                json!({"k": pairs.collect::<Vec<_>>()})
            }
            // A log without a committed offset may be left out.
            Call::ListCommittedOffsets if offset == 0 && numbers.below(2) == 0 => json!({}),
            Call::ListCommittedOffsets => json!({"k": offset}),
            _ => Json::Null,
        };
        operations.push(CollectionOperation {
            client: client % 2,
            node: numbers.below(2) as u32,
            key: 0,
            invoked,
            completed: (status != Status::Info).then(|| invoked + numbers.below(5)),
            status,
            action: Action {
                call,
                request: request.into(),
                response: answered.into(),
                last: !call.is_write() && numbers.below(2) == 0,
            },
        });
    }
    operations.sort_by_key(|operation| operation.invoked);
    of(Model::Kafka, operations)
}

/// The last acknowledged send before this one, of the same client at the same node.
fn previous_send<'a>(all: &'a [Plain<'a>], later: &Plain<'_>) -> Option<&'a Plain<'a>> {
    let sender = |send: &Plain<'_>| (send.operation.client, send.operation.node);
    let before = all
        .iter()
        .take_while(|send| !std::ptr::eq(send.operation, later.operation));
    let sends = before.filter(|send| send.operation.action.call == Call::Send);
    sends
        .filter(|send| send.operation.status == Status::Ok && sender(send) == sender(later))
        .last()
}

#[expect(clippy::too_many_lines, reason = "a paragraph for each definition")]
fn by_definition(history: &CollectionHistory) -> BTreeSet<Invariant> {
    let all: Vec<Plain<'_>> = history.operations.iter().map(plain).collect();
    let of = |call: Call| {
        all.iter()
            .filter(move |each| each.operation.action.call == call)
    };
    let ok = |each: &&Plain<'_>| each.operation.status == Status::Ok;
    let tried = |each: &&Plain<'_>| each.operation.status != Status::Fail;
    let end = |each: &Plain<'_>| {
        if ok(&each) {
            each.operation.completed
        } else {
            None
        }
    };
    let precedes = |one: &Plain<'_>, other: &Plain<'_>| {
        end(one).is_some_and(|end| end < other.operation.invoked)
    };
    // Every place at which a message was shown, and by whom. A message that nobody ever sent is no one's.
    let is_sent = |message: u64| of(Call::Send).any(|send| send.message == message);
    let polled = of(Call::Poll).filter(ok).flat_map(|poll| {
        let returned = poll
            .returned
            .iter()
            .filter(|(_, message)| is_sent(*message));
        returned.map(move |(offset, message)| (*offset, *message, poll))
    });
    let sends = of(Call::Send).filter(ok);
    let sends = sends.map(|send| (send.offset, send.message, send));
    let observed: Vec<(u64, u64, &Plain<'_>)> = sends.chain(polled).collect();
    let mut broken = BTreeSet::new();
    let mut demand = |invariant, holds: bool| {
        if !holds {
            broken.insert(invariant);
        }
    };
    for (offset, message, _) in &observed {
        let mut same = observed.iter().filter(|(other, ..)| other == offset);
        demand(
            Invariant::StableOffsets,
            same.all(|(_, other, _)| other == message),
        );
        let places = observed.iter().filter(|(_, other, _)| other == message);
        let places: BTreeSet<u64> = places.map(|(offset, ..)| *offset).collect();
        let sends = of(Call::Send).filter(tried);
        let sends = sends.filter(|send| send.message == *message).count();
        demand(Invariant::NoRepeatedElement, places.len() <= sends.max(1));
    }
    for poll in of(Call::Poll).filter(ok) {
        let mut next = poll.offset;
        for (offset, message) in &poll.returned {
            let mut sends = of(Call::Send).filter(tried);
            let could = sends.any(|send| {
                send.message == *message && Some(send.operation.invoked) <= poll.operation.completed
            });
            demand(Invariant::NoThinAir, could);
            let skipped = observed
                .iter()
                .any(|(other, ..)| (next..*offset).contains(other));
            demand(Invariant::CompletePolls, !skipped && *offset >= next);
            next = offset + 1;
        }
    }
    for node in 0..2 {
        let finals = of(Call::Poll).filter(ok);
        let finals =
            finals.filter(|poll| poll.operation.action.last && poll.operation.node == node);
        let finals: Vec<&Plain<'_>> = finals.collect();
        let returned = |offset: u64| {
            let mut all = finals.iter().flat_map(|poll| &poll.returned);
            all.any(|(other, _)| *other == offset)
        };
        for (offset, _, by) in &observed {
            let covers = |poll: &&Plain<'_>| {
                let last = poll.returned.iter().map(|(at, _)| *at).max();
                poll.offset <= *offset && last.is_none_or(|last| *offset <= last)
            };
            let due = finals.iter().any(covers) && finals.iter().all(|poll| precedes(by, poll));
            demand(Invariant::NoLostUpdate, !due || returned(*offset));
        }
    }
    for list in of(Call::ListCommittedOffsets).filter(ok) {
        let commits = || {
            let commits = of(Call::CommitOffsets).filter(tried);
            commits.filter(|commit| [commit.offset, commit.offset + 1].contains(&list.offset))
        };
        let could =
            commits().any(|commit| Some(commit.operation.invoked) <= list.operation.completed);
        let went_back = of(Call::ListCommittedOffsets).filter(ok).any(|earlier| {
            earlier.offset > list.offset
                && earlier.operation.node == list.operation.node
                && precedes(earlier, list)
                && commits().all(|commit| precedes(commit, earlier))
        });
        let lost = of(Call::CommitOffsets).any(|lost| {
            lost.offset > list.offset
                && precedes(lost, list)
                && commits().all(|commit| precedes(commit, lost))
        });
        demand(
            Invariant::CommittedOffsets,
            !(lost && list.operation.action.last),
        );
        let committed = list.offset == 0 || could;
        demand(Invariant::CommittedOffsets, committed && !went_back);
    }
    for later in of(Call::Send).filter(ok) {
        let mut before = of(Call::Send).filter(|send| precedes(send, later));
        let in_order = before.all(|earlier| earlier.offset <= later.offset);
        demand(Invariant::RegularReads, in_order);
        let previous = previous_send(&all, later);
        let went_back = |send: &Plain<'_>| precedes(send, later) && send.offset > later.offset;
        demand(Invariant::MonotonicWrites, !previous.is_some_and(went_back));
    }
    broken
}

/// `SIBCHECK_HISTORIES=1000000 cargo test --release -p sibcheck-checkers --test checkers logs -- --nocapture`
#[test]
fn random_logs_agree_with_the_definitions() {
    let histories =
        std::env::var("SIBCHECK_HISTORIES").map_or(20_000, |many| many.parse().unwrap());
    let mut seen = BTreeSet::new();
    let mut held = 0;
    for seed in 0..histories {
        let history = random(seed);
        let found = violated(&history, BOTH);
        let operations = &history.operations;
        assert_eq!(
            found,
            by_definition(&history),
            "seed {seed}: {operations:#?}"
        );
        held += u64::from(found.is_empty());
        seen.extend(found);
    }
    println!("{histories} histories, {held} of them right");
    assert!(held > histories / 100, "{held}");
    assert_eq!(seen.len(), Model::Kafka.invariants().len(), "{seen:?}");
}

#[test]
fn a_final_list_has_the_commits_of_its_node_or_of_all() {
    use Outcome::{Unknown, Valid, Violated};
    for (list, expected) in [
        (
            r#"n1 final list_committed_offsets ["k"] = {"k":3}"#,
            [Valid, Valid],
        ),
        (
            r#"n1 final list_committed_offsets ["k"] = {"k":1}"#,
            [Violated, Violated],
        ),
        (
            r#"n2 final list_committed_offsets ["k"] = {"k":1}"#,
            [Valid, Violated],
        ),
        (
            r#"n1 final failed list_committed_offsets ["k"]"#,
            [Unknown, Unknown],
        ),
    ] {
        let before = r#"1-2 n1 commit_offsets {"k":1}
            3-4 n1 commit_offsets {"k":3}
            5-6 n1 list_committed_offsets ["k"] = {"k":1}"#;
        let history = history(Model::Kafka, &format!("{before}\n7-8 {list}"));
        let found = [Claim::Eventual, Claim::Quorum]
            .map(|claim| check(&history, claim.into()).unwrap().outcome);
        assert_eq!(found, expected, "{list}");
    }
}

#[test]
fn a_proof_shows_a_long_poll_around_the_named_offset() {
    let mut lines: Vec<_> = (0..40)
        .map(|at| format!(r#"1-2 n1 send {{"key":"k","msg":{at}}} = {at}"#))
        .collect();
    let polled: Vec<_> = (0..40).filter(|at| *at != 20).map(|at| [at, at]).collect();
    lines.push(format!(
        r#"3-4 n1 poll {{"k":0}} = {}"#,
        json!({"k": polled})
    ));
    let history = history(Model::Kafka, &lines.join("\n"));
    let verdict = check(&history, Claim::Eventual.into()).unwrap();
    let poll = &verdict.violations[0].timeline(&history).moments[1].text;
    assert!(poll.contains(r#"{"k":[…,[19,19],[21,21],…]}"#), "{poll}");
}
