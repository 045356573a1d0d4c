//! Tests of the objects whose clients only ask and get an answer: each invariant is broken by a smallest history, kept by
//! a near miss, and agrees with its definition on random small histories.

use std::collections::BTreeSet;

use serde_json::{Value as Json, json};
use sibcheck_checkers::{
    AnyCheckedHistory, CheckedHistory, Claim, Invariant, Outcome, Promise,
    collections::{Action, Call, CollectionHistory, CollectionOperation, Model, Tables, check},
    format::{AnyHistory, read_recorded, write_collections},
    history::{Data, Header, Status},
};
use sibcheck_importers::verify::{HistoryVerdicts, Options, verify};

pub(super) const BOTH: Promise = Promise {
    claim: Claim::Quorum,
    replica_monotonic: true,
};

/// A history in short: an operation a line, as in `1-2 n1 add 3` and `3-4 n1 final read = [3]`. Its times may be equal.
/// `failed` and `unknown` come before the call.
pub(super) fn history(model: Model, text: &str) -> CollectionHistory {
    let mut operations = Vec::new();
    for line in text.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let (invocation, answered) = line.split_once(" = ").unwrap_or((line, "null"));
        let mut words = invocation.splitn(3, ' ');
        let times = words.next().unwrap();
        let node = words.next().unwrap();
        let (begin, end) = times.split_once('-').unwrap();
        let mut rest = words.next().unwrap();
        let mut flag = |word: &str| {
            let found = rest.strip_prefix(word);
            rest = found.map_or(rest, str::trim_start);
            found.is_some()
        };
        let last = flag("final");
        let failed = flag("failed");
        let unknown = flag("unknown");
        // The client of the line before.
        let again = flag("again");
        let (call, argument) = rest.split_once(' ').unwrap_or((rest, "null"));
        let data = |text: &str| Data::from(serde_json::from_str::<Json>(text).unwrap());
        operations.push(CollectionOperation {
            client: u32::try_from(operations.len() - usize::from(again)).unwrap(),
            node: node[1..].parse::<u32>().unwrap() - 1,
            key: 0,
            invoked: begin.parse().unwrap(),
            completed: (!unknown).then(|| end.parse().unwrap()),
            status: match (failed, unknown) {
                (true, _) => Status::Fail,
                (_, true) => Status::Info,
                _ => Status::Ok,
            },
            action: Action {
                call: call.parse().unwrap(),
                request: data(argument),
                response: data(answered),
                last,
            },
        });
    }
    operations.sort_by_key(|operation| operation.invoked);
    of(model, operations)
}

pub(super) fn of(model: Model, operations: Vec<CollectionOperation>) -> CollectionHistory {
    CollectionHistory {
        header: Header::default(),
        clients: (0..=operations.iter().map(|each| each.client).max().unwrap_or(0))
            .map(|at| format!("c{at}").into())
            .collect(),
        nodes: ["n1", "n2", "n3"].map(Into::into).to_vec(),
        keys: vec!["".into()],
        operations,
        faults: Vec::new(),
        tables: Tables { model },
    }
}

/// Checks a history; one of transactions as a file of version 4.
pub(super) fn check_any(
    history: &CollectionHistory,
    promise: Promise,
) -> Box<dyn AnyCheckedHistory> {
    if history.tables.model != Model::Transactions {
        let verdict = check(history, promise).unwrap();
        let history = history.clone().into();
        return Box::new(CheckedHistory { history, verdict });
    }
    let mut file = Vec::new();
    write_collections(history, &mut file).unwrap();
    match verify(&&file[..], &Options::default()).unwrap().found {
        HistoryVerdicts::OneClaim(checked) => checked,
        other => panic!("{other:?}"),
    }
}

pub(super) fn violated(history: &CollectionHistory, promise: Promise) -> BTreeSet<Invariant> {
    let checked = check_any(history, promise);
    assert!(!checked.to_json().is_null());
    let violations = checked.violations();
    assert!(violations.iter().all(|each| !each.sentence().is_empty()));
    violations.iter().map(|each| each.invariant).collect()
}

/// Smallest histories that break an invariant, and for each a near miss that does not.
const CONTROLS: [(Model, Invariant, &str, &str); 32] = [
    (
        Model::Echo,
        Invariant::NoThinAir,
        "1-2 n1 echo \"a\" = \"A\"",
        "1-2 n1 echo {\"a\":1,\"b\":[2.0]} = {\"b\":[2],\"a\":1.0}",
    ),
    (
        Model::UniqueIds,
        Invariant::UniqueIds,
        "1-2 n1 generate = 7\n3-4 n2 generate = 7",
        "1-2 n1 generate = 7\n3-4 n2 generate = \"7\"",
    ),
    (
        Model::UniqueIds,
        Invariant::Linearizability,
        "1-2 n1 generate = 8\n3-4 n2 generate = 7",
        "1-3 n1 generate = 8\n2-4 n2 generate = 7\n5-6 n1 generate = 9",
    ),
    (
        Model::GSet,
        Invariant::NoThinAir,
        "1-2 n1 read = [1]\n3-4 n1 add 1\n5-6 n1 final read = [1]",
        "1-3 n1 read = [1]\n3-4 n1 unknown add 1\n5-6 n1 final read = [1]",
    ),
    (
        Model::GSet,
        Invariant::NoThinAir,
        "1-2 n1 failed add 1\n5-6 n1 final read = [1]",
        "1-2 n1 unknown add 1\n5-6 n1 final read = [1]",
    ),
    (
        Model::GSet,
        Invariant::NoRepeatedElement,
        "1-2 n1 add 1\n5-6 n1 final read = [1,1]",
        "1-2 n1 add 1\n1-2 n2 add 1\n5-6 n1 final read = [1,1]",
    ),
    (
        Model::Broadcast,
        Invariant::NoLostUpdate,
        "1-2 n1 broadcast 1\n5-6 n2 final read = []",
        "1-5 n1 broadcast 1\n5-6 n2 final read = null\n7-8 n2 final read = [1]",
    ),
    (
        Model::Broadcast,
        Invariant::NoLostUpdate,
        "1-2 n1 unknown broadcast 1\n2-3 n1 read = [1]\n5-6 n2 final read = []",
        "1-2 n1 unknown broadcast 1\n2-3 n1 read = [1]\n3-6 n2 final read = []\n7-8 n1 final read = [1]",
    ),
    (
        Model::Broadcast,
        Invariant::RegularReads,
        "1-2 n1 broadcast 1\n3-4 n2 read = []\n5-6 n2 final read = [1]",
        "1-3 n1 broadcast 1\n3-4 n2 read = []\n5-6 n2 final read = [1]",
    ),
    (
        Model::GSet,
        Invariant::ReplicaMonotonicity,
        "1-9 n1 add 1\n2-3 n2 read = [1]\n4-5 n2 read = []\n10-11 n2 final read = [1]",
        "1-9 n1 add 1\n2-3 n2 read = [1]\n3-5 n2 read = []\n10-11 n2 final read = [1]",
    ),
    (
        Model::GCounter,
        Invariant::ExactSum,
        "1-2 n1 add 5\n3-4 n1 final read = 4",
        "1-2 n1 add 5\n1-2 n1 unknown add 2\n3-4 n1 final read = 7",
    ),
    (
        Model::PnCounter,
        Invariant::ExactSum,
        "1-2 n1 add 5\n1-2 n1 add -3\n3-4 n1 final read = 7",
        "1-2 n1 add 5\n1-2 n1 add -3\n3-4 n1 final read = 2",
    ),
    (
        Model::GCounter,
        Invariant::RegularReads,
        "1-2 n1 add 5\n3-4 n1 read = 0\n5-6 n1 final read = 5",
        "1-3 n1 add 5\n3-4 n1 read = 0\n5-6 n1 final read = 5",
    ),
    (
        Model::GCounter,
        Invariant::ReplicaMonotonicity,
        "1-9 n1 add 5\n2-3 n1 read = 5\n4-5 n1 read = 0\n10-11 n1 final read = 5",
        "1-9 n1 add 5\n2-3 n1 read = 5\n4-5 n2 read = 0\n10-11 n1 final read = 5",
    ),
    (
        Model::PnCounter,
        Invariant::NoThinAir,
        "1-9 n1 add 5\n2-3 n1 read = 6\n10-11 n1 final read = 5",
        "1-9 n1 add 5\n1-9 n1 add -5\n2-3 n1 read = 5\n4-5 n1 read = -5\n10-11 n1 final read = 0",
    ),
    (
        Model::Kafka,
        Invariant::MonotonicWrites,
        "1-2 n1 send {\"key\":\"k\",\"msg\":1} = 1\n3-4 n1 again send {\"key\":\"k\",\"msg\":2} = 0\n5-6 n1 final poll {\"k\":0} = {\"k\":[[0,2],[1,1]]}",
        "1-2 n1 send {\"key\":\"k\",\"msg\":1} = 0\n3-4 n1 again send {\"key\":\"k\",\"msg\":2} = 1\n5-6 n1 final poll {\"k\":0} = {\"k\":[[0,1],[1,2]]}",
    ),
    (
        Model::Kafka,
        Invariant::StableOffsets,
        "1-2 n1 send {\"key\":\"k\",\"msg\":1} = 0\n1-2 n2 send {\"key\":\"k\",\"msg\":2} = 0\n5-6 n1 final poll {\"k\":0} = {\"k\":[[0,1]]}",
        "1-2 n1 send {\"key\":\"k\",\"msg\":1} = 0\n1-2 n2 send {\"key\":\"l\",\"msg\":2} = 0\n5-6 n1 final poll {\"k\":0,\"l\":0} = {\"k\":[[0,1]],\"l\":[[0,2]]}",
    ),
    (
        Model::Kafka,
        Invariant::NoThinAir,
        "1-2 n1 poll {\"k\":0} = {\"k\":[[0,1]]}\n3-4 n1 send {\"key\":\"k\",\"msg\":1} = 0\n5-6 n1 final poll {\"k\":0} = {\"k\":[[0,1]]}",
        "1-3 n1 poll {\"k\":0} = {\"k\":[[0,1]]}\n3-4 n1 send {\"key\":\"k\",\"msg\":1} = 0\n5-6 n1 final poll {\"k\":0} = {\"k\":[[0,1]]}",
    ),
    (
        Model::Kafka,
        Invariant::NoRepeatedElement,
        "1-2 n1 send {\"key\":\"k\",\"msg\":1} = 0\n5-6 n1 final poll {\"k\":0} = {\"k\":[[0,1],[1,1]]}",
        "1-2 n1 send {\"key\":\"k\",\"msg\":1} = 0\n1-2 n1 send {\"key\":\"k\",\"msg\":1} = 1\n5-6 n1 final poll {\"k\":0} = {\"k\":[[0,1],[1,1]]}",
    ),
    (
        Model::Kafka,
        Invariant::CompletePolls,
        "1-2 n1 send {\"key\":\"k\",\"msg\":1} = 0\n1-2 n1 send {\"key\":\"k\",\"msg\":2} = 1\n3-4 n1 poll {\"k\":0} = {\"k\":[[1,2]]}\n5-6 n1 final poll {\"k\":0} = {\"k\":[[0,1],[1,2]]}",
        "1-2 n1 send {\"key\":\"k\",\"msg\":1} = 0\n1-2 n1 send {\"key\":\"k\",\"msg\":2} = 5\n3-4 n1 poll {\"k\":1} = {\"k\":[[5,2]]}\n5-6 n1 final poll {\"k\":0} = {\"k\":[[0,1],[5,2]]}",
    ),
    (
        Model::Kafka,
        Invariant::NoLostUpdate,
        "1-2 n1 send {\"key\":\"k\",\"msg\":1} = 0\n5-6 n2 final poll {\"k\":0} = {}",
        "1-2 n1 send {\"key\":\"k\",\"msg\":1} = 0\n1-2 n1 send {\"key\":\"k\",\"msg\":2} = 1\n5-6 n2 final poll {\"k\":0} = {\"k\":[[0,1]]}\n7-8 n2 final poll {\"k\":1} = {\"k\":[[1,2]]}",
    ),
    (
        Model::Kafka,
        Invariant::CommittedOffsets,
        "1-2 n1 list_committed_offsets [\"k\"] = {\"k\":3}",
        "1-2 n1 list_committed_offsets [\"k\"] = {\"k\":0}\n2-3 n1 unknown commit_offsets {\"k\":3}\n4-5 n1 list_committed_offsets [\"k\"] = {\"k\":3}",
    ),
    (
        Model::Kafka,
        Invariant::CommittedOffsets,
        "1-2 n1 commit_offsets {\"k\":1}\n3-4 n1 commit_offsets {\"k\":2}\n5-6 n1 list_committed_offsets [\"k\"] = {\"k\":2}\n7-8 n1 list_committed_offsets [\"k\"] = {\"k\":1}",
        "1-6 n1 commit_offsets {\"k\":1}\n3-4 n1 commit_offsets {\"k\":2}\n5-6 n1 list_committed_offsets [\"k\"] = {\"k\":2}\n7-8 n1 list_committed_offsets [\"k\"] = {\"k\":1}",
    ),
    (
        Model::Kafka,
        Invariant::RegularReads,
        "1-2 n1 send {\"key\":\"k\",\"msg\":1} = 1\n3-4 n1 send {\"key\":\"k\",\"msg\":2} = 0\n5-6 n1 final poll {\"k\":0} = {\"k\":[[0,2],[1,1]]}",
        "1-2 n1 send {\"key\":\"k\",\"msg\":1} = 0\n3-4 n1 send {\"key\":\"k\",\"msg\":2} = 1\n5-6 n1 final poll {\"k\":0} = {\"k\":[[0,1],[1,2]]}",
    ),
    (
        Model::Queue,
        Invariant::NoThinAir,
        "1-2 n1 dequeue = 1\n3-4 n1 enqueue 1\n5-6 n1 final dequeue",
        "1-3 n1 dequeue = 1\n3-4 n1 enqueue 1\n5-6 n1 final dequeue",
    ),
    (
        Model::Queue,
        Invariant::NoLostUpdate,
        "1-2 n1 enqueue 1\n3-4 n1 final dequeue",
        "1-2 n1 enqueue 1\n1-2 n2 unknown dequeue\n3-4 n1 final dequeue",
    ),
    (
        Model::Queue,
        Invariant::NoRepeatedElement,
        "1-2 n1 enqueue 1\n3-4 n1 dequeue = 1\n3-4 n2 dequeue = 1\n5-6 n1 final dequeue",
        "1-2 n1 enqueue 1\n1-2 n2 unknown enqueue 1\n3-4 n1 dequeue = 1\n3-4 n2 dequeue = 1\n5-6 n1 final dequeue",
    ),
    (
        Model::Transactions,
        Invariant::NoThinAir,
        r#"1-2 n1 failed txn_execute [{"op":"put","key":"x","value":1}]
           3-4 n1 txn_read [{"op":"get","key":"x"}] = [1]"#,
        r#"1-2 n1 unknown txn_execute [{"op":"put","key":"x","value":1}]
           3-4 n1 txn_read [{"op":"get","key":"x"}] = [{"value":1.0}]"#,
    ),
    // Half a transaction.
    (
        Model::Transactions,
        Invariant::StrictSerializability,
        r#"1-4 n1 txn_execute [{"op":"put","key":"x","value":1},{"op":"put","key":"y","value":1}] = [null,null]
           2-3 n1 txn_read [{"op":"get","key":"x"},{"op":"get","key":"y"}] = [1,null]"#,
        r#"1-4 n1 txn_execute [{"op":"put","key":"x","value":1},{"op":"put","key":"y","value":1}] = [null,null]
           2-3 n1 txn_read [{"op":"get","key":"x"},{"op":"get","key":"y"}] = {"x":1,"y":1}"#,
    ),
    // Each read what the other one then changed.
    (
        Model::Transactions,
        Invariant::StrictSerializability,
        r#"1-4 n1 txn_execute [{"op":"get","key":"x"},{"op":"put","key":"y","value":1}] = [null]
           2-3 n2 txn_execute [{"op":"get","key":"y"},{"op":"put","key":"x","value":2}] = [null]"#,
        r#"1-4 n1 txn_execute [{"op":"get","key":"x"},{"op":"put","key":"y","value":1}] = [2]
           2-3 n2 txn_execute [{"op":"get","key":"y"},{"op":"put","key":"x","value":2}] = [null]"#,
    ),
    // The past.
    (
        Model::Transactions,
        Invariant::StrictSerializability,
        r#"1-2 n1 txn_execute [{"op":"put","key":"x","value":1}] = [null]
           3-4 n1 txn_execute [{"op":"delete","key":"x"}] = [null]
           5-6 n1 txn_read [{"op":"get","key":"x"}] = [1]"#,
        r#"1-2 n1 txn_execute [{"op":"put","key":"x","value":1}] = [null]
           3-5 n1 txn_execute [{"op":"delete","key":"x"}] = [null]
           5-6 n1 txn_read [{"op":"get","key":"x"}] = [1]"#,
    ),
    // It does not see what it has just written.
    (
        Model::Transactions,
        Invariant::StrictSerializability,
        r#"1-2 n1 txn_execute [{"op":"put","key":"x","value":1},{"op":"get","key":"x"},{"op":"get","key":"y"}] = [0,null,null]"#,
        r#"1-2 n1 txn_execute [{"op":"put","key":"x","value":1},{"op":"get","key":"x"},{"op":"get","key":"y"}] = [0,1,null]"#,
    ),
];

/// Whether only a stronger claim promises this.
fn is_beyond(model: Model, invariant: Invariant) -> bool {
    let beyond = [
        Invariant::RegularReads,
        Invariant::ReplicaMonotonicity,
        Invariant::Linearizability,
    ];
    beyond.contains(&invariant)
        || (model, invariant) == (Model::Queue, Invariant::NoRepeatedElement)
}

#[test]
fn each_invariant_is_broken_by_a_smallest_history_and_kept_by_a_near_miss() {
    for (model, invariant, broken, kept) in CONTROLS {
        let least = Promise {
            claim: match invariant {
                Invariant::ReplicaMonotonicity => Claim::Eventual,
                Invariant::Linearizability => Claim::Linearizable,
                _ if is_beyond(model, invariant) => Claim::Quorum,
                _ => Claim::Eventual,
            },
            replica_monotonic: invariant == Invariant::ReplicaMonotonicity,
        };
        let found = violated(&history(model, broken), least);
        assert_eq!(found, BTreeSet::from([invariant]), "{model}:\n{broken}");
        let kept = history(model, kept);
        let is_linearizable = least.claim == Claim::Linearizable;
        let most = if is_linearizable { least } else { BOTH };
        let verdict = check_any(&kept, most).to_json();
        assert_eq!(
            violated(&kept, most),
            BTreeSet::new(),
            "{model}: {:#?}",
            kept.operations
        );
        assert!(
            verdict["exercised"][invariant.name()].as_u64() > Some(0),
            "{model}: {invariant}"
        );
    }
    for model in Model::ALL {
        for invariant in model.invariants() {
            let mut controls = CONTROLS.iter();
            let same = |other: Model| other.invariants() == model.invariants();
            assert!(
                controls.any(|(other, broken, ..)| same(*other) && broken == invariant),
                "{model}: {invariant}"
            );
        }
    }
}

#[test]
fn what_maelstrom_does_not_demand_is_promised_by_stronger_claims_only() {
    for (model, invariant, broken, _) in CONTROLS {
        let found = violated(&history(model, broken), Claim::Eventual.into());
        assert_eq!(
            found.is_empty(),
            is_beyond(model, invariant),
            "{model}: {invariant}"
        );
    }
}

#[test]
fn a_wrong_sum_of_many_signed_numbers_blames_no_single_one() {
    let adds = [5, -2, -4, 1, -6, 3, -2].map(|number| format!("1-2 n1 add {number}\n"));
    let clamped = history(Model::PnCounter, &(adds.concat() + "3-4 n1 final read = 0"));
    let verdict = check(&clamped, Claim::Eventual.into()).unwrap();
    assert_eq!(verdict.violations[0].evidence.len(), adds.len() + 1);
}

#[test]
fn what_was_not_exercised_is_unknown() {
    for (model, text) in [
        (Model::Echo, ""),
        (Model::Echo, "1-2 n1 unknown echo 1"),
        (Model::GSet, "1-2 n1 add 1\n3-4 n1 read = [1]"),
        (Model::GCounter, "1-2 n1 add 1\n3-4 n1 read = 1"),
        (Model::Queue, "1-2 n1 enqueue 1\n3-4 n1 dequeue"),
        (Model::Kafka, "1-2 n1 send {\"key\":\"k\",\"msg\":1} = 0"),
        (
            Model::Transactions,
            r#"1-2 n1 txn_execute [{"op":"put","key":"x","value":1}] = [null]"#,
        ),
    ] {
        let outcome = check_any(&history(model, text), Claim::Eventual.into())
            .verdict()
            .outcome;
        assert_eq!(outcome, Outcome::Unknown, "{model}: {text}");
    }
    let odd = history(Model::GCounter, "1-2 n1 add \"x\"");
    let error = check(&odd, Claim::Eventual.into()).unwrap_err().to_string();
    assert!(
        error.starts_with("operation 0: it adds something"),
        "{error}"
    );
}

#[test]
fn what_is_written_reads_back_as_it_was() {
    for (model, _, broken, kept) in CONTROLS {
        if model == Model::Transactions {
            continue;
        }
        for text in [broken, kept] {
            let history = history(model, text);
            let mut file = Vec::new();
            write_collections(&history, &mut file).unwrap();
            let AnyHistory::Collections(read) = read_recorded(&file[..]).unwrap() else {
                panic!("{model}");
            };
            assert_eq!(read.operations.len(), history.operations.len());
            let mut again = Vec::new();
            write_collections(&read, &mut again).unwrap();
            assert_eq!(file, again);
            assert_eq!(violated(&read, BOTH), violated(&history, BOTH));
        }
    }
}

/// Numbers that follow from a seed.
pub(super) struct Numbers(pub(super) u64);

impl Numbers {
    pub(super) fn below(&mut self, bound: u64) -> u64 {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % bound
    }
}

/// A small history of a set or a counter, which may be wrong in any way.
fn random(model: Model, seed: u64) -> CollectionHistory {
    let numbers = &mut Numbers(seed);
    let counts = matches!(model, Model::GCounter | Model::PnCounter);
    let mut operations = Vec::new();
    for client in 0..2 + u32::try_from(numbers.below(6)).unwrap() {
        let invoked = numbers.below(8);
        let reads = numbers.below(2) == 0;
        let element = |numbers: &mut Numbers| {
            let number = 1 + i64::try_from(numbers.below(3)).unwrap();
            let negative = model == Model::PnCounter && numbers.below(3) == 0;
            if negative { -number } else { number }
        };
        let answered = match (reads, counts) {
            (false, _) => Json::Null,
            (true, true) => json!(
                i64::try_from(numbers.below(8)).unwrap()
                    - if model == Model::PnCounter { 3 } else { 0 }
            ),
            (true, false) => (0..numbers.below(4)).map(|_| element(numbers)).collect(),
        };
        let status = [
            Status::Ok,
            Status::Ok,
            Status::Ok,
            Status::Info,
            Status::Fail,
        ][usize::try_from(numbers.below(if reads { 3 } else { 5 })).unwrap()];
        operations.push(CollectionOperation {
            client,
            node: u32::try_from(numbers.below(2)).unwrap(),
            key: 0,
            invoked,
            completed: (status != Status::Info).then(|| invoked + numbers.below(5)),
            status,
            action: Action {
                call: if reads { Call::Read } else { Call::Add },
                request: if reads {
                    Data::NULL
                } else {
                    Data::from(json!(element(numbers)))
                },
                response: answered.into(),
                last: reads && numbers.below(2) == 0,
            },
        });
    }
    operations.sort_by_key(|operation| operation.invoked);
    of(model, operations)
}

/// The definitions, word by word.
fn by_definition(history: &CollectionHistory) -> BTreeSet<Invariant> {
    match history.tables.model {
        Model::GCounter | Model::PnCounter => counter_by_definition(history),
        _ => set_by_definition(history),
    }
}

fn adds(history: &CollectionHistory) -> impl Iterator<Item = &CollectionOperation> {
    let all = history.operations.iter();
    all.filter(|o| o.action.call == Call::Add && o.status != Status::Fail)
}

fn reads(history: &CollectionHistory) -> impl Iterator<Item = &CollectionOperation> {
    let all = history.operations.iter();
    all.filter(|o| o.action.call == Call::Read && o.status == Status::Ok)
}

fn precedes(one: &CollectionOperation, other: &CollectionOperation) -> bool {
    one.status == Status::Ok && one.completed.is_some_and(|end| end < other.invoked)
}

fn by(add: &CollectionOperation, read: &CollectionOperation) -> bool {
    Some(add.invoked) <= read.completed
}

fn number(data: &Data) -> i64 {
    data.to_json().as_i64().unwrap()
}

fn counter_by_definition(history: &CollectionHistory) -> BTreeSet<Invariant> {
    let mut broken = BTreeSet::new();
    let mut demand = |invariant, holds: bool| {
        if !holds {
            broken.insert(invariant);
        }
    };
    let unknown: Vec<i64> = adds(history)
        .filter(|o| o.status == Status::Info)
        .map(|o| number(&o.action.request))
        .collect();
    let sum: i64 = adds(history)
        .filter(|o| o.status == Status::Ok)
        .map(|o| number(&o.action.request))
        .sum();
    for read in reads(history) {
        let value = number(&read.action.response);
        let some = |chosen: u32| -> i64 {
            let chosen = |at: &usize| chosen >> at & 1 == 1;
            (0..unknown.len())
                .filter(chosen)
                .map(|at| unknown[at])
                .sum()
        };
        let possible = (0..1 << unknown.len()).any(|chosen| sum + some(chosen) == value);
        demand(Invariant::ExactSum, !read.action.last || possible);
        let bounds = |must: &dyn Fn(&CollectionOperation) -> bool| {
            let part = |sign: i64| -> i64 {
                let counts = adds(history).filter(|add| by(add, read) || must(add));
                let counts = counts.map(|add| (must(add), number(&add.action.request)));
                counts
                    .filter(|(must, number)| *must || number.signum() == sign)
                    .map(|(_, number)| number)
                    .sum()
            };
            (part(-1)..=part(1)).contains(&value)
        };
        demand(Invariant::NoThinAir, read.action.last || bounds(&|_| false));
        demand(Invariant::RegularReads, bounds(&|add| precedes(add, read)));
        let shrank = history.tables.model == Model::GCounter
            && reads(history).any(|other| {
                other.node == read.node
                    && precedes(other, read)
                    && number(&other.action.response) > value
            });
        demand(
            Invariant::ReplicaMonotonicity,
            bounds(&|_| false) && !shrank,
        );
    }
    if broken.contains(&Invariant::ExactSum) {
        broken.remove(&Invariant::NoThinAir);
    }
    broken
}

fn set_by_definition(history: &CollectionHistory) -> BTreeSet<Invariant> {
    let all = &history.operations;
    let mut broken = BTreeSet::new();
    let mut demand = |invariant, holds: bool| {
        if !holds {
            broken.insert(invariant);
        }
    };
    let elements = |read: &CollectionOperation| -> Vec<i64> {
        read.action
            .response
            .to_json()
            .as_array()
            .into_iter()
            .flatten()
            .map(|json| json.as_i64().unwrap())
            .collect()
    };
    for read in reads(history) {
        let returned = elements(read);
        for element in &returned {
            let sent = adds(history)
                .filter(|add| number(&add.action.request) == *element && by(add, read))
                .count();
            let times = returned.iter().filter(|other| *other == element).count();
            demand(Invariant::NoThinAir, sent > 0);
            let known = all
                .iter()
                .any(|o| o.action.call == Call::Add && number(&o.action.request) == *element);
            demand(
                Invariant::NoRepeatedElement,
                times == 1 || times <= sent || !known,
            );
        }
        let known_by = |other: &CollectionOperation| -> Vec<i64> {
            if other.action.call == Call::Add {
                vec![number(&other.action.request)]
            } else {
                elements(other)
            }
        };
        let sent = |element: &i64| {
            all.iter()
                .any(|o| o.action.call == Call::Add && number(&o.action.request) == *element)
        };
        for other in all.iter().filter(|other| precedes(other, read)) {
            let is_add = other.action.call == Call::Add;
            let complete = known_by(other)
                .iter()
                .filter(|element| sent(element))
                .all(|element| returned.contains(element));
            demand(Invariant::NoLostUpdate, complete || !read.action.last);
            demand(Invariant::RegularReads, complete || !is_add);
            demand(
                Invariant::ReplicaMonotonicity,
                complete || is_add || other.node != read.node,
            );
        }
    }
    broken
}

/// `SIBCHECK_HISTORIES=1000000 cargo test --release -p sibcheck-checkers --test checkers collections -- --nocapture`
#[test]
fn random_histories_agree_with_the_definitions() {
    let histories = std::env::var("SIBCHECK_HISTORIES").map_or(4_000, |many| many.parse().unwrap());
    for model in [Model::GSet, Model::GCounter, Model::PnCounter] {
        let mut seen = BTreeSet::new();
        let mut held = 0;
        for seed in 0..histories {
            let history = random(model, seed);
            let found = violated(&history, BOTH);
            let defined = by_definition(&history);
            assert_eq!(
                found, defined,
                "{model}, seed {seed}: {:#?}",
                history.operations
            );
            held += u64::from(found.is_empty());
            seen.extend(found);
        }
        println!("{model}: {histories} histories, {held} of them right");
        assert!(held > histories / 100, "{model}: {held}");
        assert_eq!(seen.len(), model.invariants().len(), "{model}: {seen:?}");
    }
}

/// A node may return a log in parts.
#[test]
fn a_final_poll_speaks_for_what_it_covers() {
    let sent = r#"
        1-2 n1 send {"key":"k","msg":1} = 0
        3-4 n1 send {"key":"k","msg":2} = 1
        5-6 n1 commit_offsets {"k":1}
        7-8 n1 list_committed_offsets ["k"] = {"k":1}"#;
    let whole = format!("{sent}\n9-10 n1 final poll {{\"k\":0}} = {{\"k\":[[0,1],[1,2]]}}");
    let whole = history(Model::Kafka, &whole);
    assert_eq!(check(&whole, BOTH).unwrap().outcome, Outcome::Valid);
    for (rest, broken) in [
        (r#"9-10 n1 final poll {"k":0} = {"k":[[0,1]]}"#, None),
        (r#"9-10 n1 final poll {"k":1} = {"k":[[1,2]]}"#, None),
        (r#"9-10 n1 final poll {"j":0} = {"j":[]}"#, None),
        (
            r#"9-10 n1 final poll {"k":1} = {"k":[]}"#,
            Some(Invariant::NoLostUpdate),
        ),
        (
            r#"9-10 n1 final poll {"k":0} = {}"#,
            Some(Invariant::NoLostUpdate),
        ),
        // What was committed may not be left out later.
        (
            r#"9-10 n1 list_committed_offsets ["k"] = {}"#,
            Some(Invariant::CommittedOffsets),
        ),
    ] {
        let history = history(Model::Kafka, &format!("{sent}\n{rest}"));
        let found: Vec<_> = violated(&history, BOTH).into_iter().collect();
        assert_eq!(found, Vec::from_iter(broken), "{rest}");
        // What no final poll covers may be lost.
        let outcome = check(&history, BOTH).unwrap().outcome;
        assert_ne!(outcome, Outcome::Valid, "{rest}");
    }
}

#[test]
fn reports_count_every_invariant_of_every_model() {
    let counted = <sibcheck_checkers::collections::Action as sibcheck_checkers::Object>::INVARIANTS;
    for model in Model::ALL {
        for invariant in model.invariants() {
            assert!(counted.contains(invariant), "{model}: {invariant}");
        }
    }
}
