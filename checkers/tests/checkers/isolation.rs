//! Tests of the checker of isolation levels: it agrees with their definitions, and reads other tools' files.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use sibcheck_checkers::{
    Outcome,
    format::AnyHistory,
    history::{Operation, Status},
    transactions::{Builder, Level, TransactionHistory, check, check_all},
};
use sibcheck_importers::import::{Options, import};
use sibcheck_oracles::{
    SplitMix64,
    transactions::{enumerate, generate},
};

use crate::search::{self, Sample};

const STEPS: u64 = 100_000_000;

pub(super) fn read(text: &str) -> TransactionHistory {
    let imported = import(text.as_bytes(), "a test", &Options::default()).unwrap();
    assert_eq!(imported.error, None);
    match imported.history {
        AnyHistory::Transactions(history) => history,
        other => panic!("{other:?}"),
    }
}

/// The outcome, or the name of the first anomaly.
fn found(text: &str, level: &str) -> &'static str {
    let verdict = check(&read(text), level.parse().unwrap(), STEPS).unwrap();
    let first = verdict.violations.first();
    first.map_or(verdict.outcome.name(), |first| first.finding.anomaly().name)
}

fn agrees_on_random_histories(seeds: Range<u64>, max_transactions: fn(u64) -> u64) {
    let (mut anomalies, mut outcomes) = (BTreeMap::new(), BTreeSet::new());
    for seed in seeds {
        let case = generate(seed, max_transactions(seed));
        let history = case.history();
        let verdicts = case
            .compare()
            .unwrap_or_else(|error| panic!("seed {seed}, {error}"));
        let all = check_all(&history, STEPS).unwrap().figures.levels;
        for (verdict, (level, outcome)) in verdicts.iter().zip(all) {
            assert_eq!(verdict.outcome, outcome, "seed {seed}, {level}");
            outcomes.insert((level.name(), verdict.violations.is_empty()));
            for violation in &verdict.violations {
                *anomalies
                    .entry(violation.finding.anomaly().name)
                    .or_insert(0) += 1;
                let cycle = violation.finding.cycle();
                let mut pairs = cycle.iter().zip(cycle.iter().cycle().skip(1));
                assert!(
                    pairs.all(|(edge, next)| edge.to == next.from),
                    "seed {seed}"
                );
                assert!(violation.timeline(&history).links.lines().count() >= cycle.len());
            }
        }
    }
    println!("{anomalies:#?}");
    assert_eq!(outcomes.len(), 2 * Level::ALL.len());
    assert!(anomalies.len() >= 25, "{anomalies:#?}");
}

fn agrees_on_all_histories(transactions: usize, sample: Sample) -> u64 {
    let (mut number, mut cases) = (0_u64, 0);
    enumerate(transactions, |case| {
        number += 1;
        if sample.includes(number) {
            case.compare().unwrap();
            cases += 1;
        }
    });
    println!("{cases} histories of {transactions} transactions");
    cases
}

#[test]
fn every_level_agrees_with_its_definition() {
    agrees_on_random_histories(0..5_000, |seed| if seed % 50 == 0 { 7 } else { 5 });
    assert!(agrees_on_all_histories(1, Sample::ALL) < agrees_on_all_histories(2, Sample::ALL));
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn long_many_random_histories_agree() {
    agrees_on_random_histories(search::seeds(0..1_000_000), |_| 7);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn long_all_histories_of_three_transactions_agree() {
    agrees_on_all_histories(3, Sample::from_env());
}

/// Serial executions of blind writes and reads, listed in a random order without times or sessions: the search has no
/// hint, and must find an order all the same.
#[test]
fn the_search_reverses_decisions_until_it_finds_the_order() {
    cov_mark::check!(a_decision_is_reversed);
    for seed in 0..150 {
        let mut random = SplitMix64::new(seed);
        let mut state = [None; 12];
        let mut transactions: Vec<(u64, Vec<_>)> = Vec::new();
        for number in 0..60 {
            let (is_writer, first, stride) =
                (random.below(2) == 0, random.below(12), 1 + random.below(3));
            let steps = (0..3).map(|nth| {
                let key = usize::try_from((first + nth * stride) % 12).unwrap();
                state[key] = if is_writer { Some(number) } else { state[key] };
                (
                    is_writer,
                    key.to_string(),
                    state[key].map(|value: u32| value.to_string()),
                )
            });
            transactions.push((random.below(1 << 30), steps.collect()));
        }
        transactions.sort();
        let (mut builder, mut operations) = (Builder::default(), Vec::new());
        for (_, steps) in &transactions {
            for (is_write, key, value) in steps {
                match value.as_deref() {
                    Some(value) if *is_write => builder.write(key, value).unwrap(),
                    value => builder.read(key, value).unwrap(),
                }
            }
            let action = builder.transaction(false);
            operations.push(Operation {
                client: 0,
                node: 0,
                key: 0,
                invoked: 0,
                completed: Some(1),
                status: Status::Ok,
                action,
            });
        }
        let history = builder.finish(String::new(), vec!["c".into()], operations, false);
        for level in ["serializable", "snapshot-isolation"].map(|name| name.parse().unwrap()) {
            assert_eq!(
                check(&history, level, STEPS).unwrap().outcome,
                Outcome::Valid,
                "seed {seed}, {level}"
            );
            assert_eq!(check(&history, level, 1).unwrap().outcome, Outcome::Unknown);
        }
    }
}

#[test]
fn the_text_formats_have_sessions_and_no_times() {
    for text in [
        "w(1,0,0,0)\nw(1,5,1,1)\nr(1,0,1,2)\nw(2,5,1,1)\nw(2,6,1,-1)",
        "w 1 4\n-----\nw 1 5\n-----\nr 1 4\n=====\nr 1 5\n",
        "// A client misses its own write.\n[x:=5] [y:=6]! [x==?] // here\n---\n[x==5 y==?]",
    ] {
        assert_eq!(found(text, "serializable"), "valid", "{text}");
        assert_eq!(found(text, "read-atomic"), "fractured-read", "{text}");
        assert_eq!(found(text, "strong-read-committed"), "unknown", "{text}");
    }
    assert_eq!(found("w(1,5,0,-1)\nr(1,5,1,1)", "read-committed"), "G1a");
    let error = import(&b"w(1,5,0,0)\nr(1,5)"[..], "", &Options::default()).unwrap_err();
    assert!(
        error
            .to_string()
            .starts_with("line 2: expected a line of Plume's"),
        "{error}"
    );
}

#[test]
fn elles_histories_may_lack_functions_clients_and_invocations() {
    let stale =
        "{:type :invoke :process 0 :value [[:w :x 1]]} {:type :ok :process 0 :value [[:w :x 1]]}
        {:type :invoke :process 1 :value [[:r :x]]} {:type :ok :process 1 :value [[:r :x nil]]}";
    assert_eq!(found(stale, "strong-session-serializable"), "valid");
    assert_eq!(
        found(stale, "strict-serializable"),
        "G-single-item-realtime"
    );
    let completions = "{:type :ok :value [[:w :x 1]]} {:type :ok :value [[:r :x nil]]}";
    assert_eq!(found(completions, "strong-session-serializable"), "valid");
    assert_eq!(found(completions, "strict-serializable"), "unknown");
    let forked = r#"[{"type":"ok","f":"read","value":[["r",0,1],["r",1,null]]},{"type":"ok","f":"read","value":[["r",0,null],["r",1,1]]}]"#;
    assert_eq!(found(forked, "snapshot-isolation"), "G-nonadjacent-item");
    let altered = "{:type :invoke :process 0 :value [[:append 1 1] [:r 1]]} {:type :ok :process 0 :value [[:r 1 []]]}";
    assert_eq!(found(altered, "read-uncommitted"), "mismatched-response");
}

#[test]
fn a_bank_keeps_its_total_and_has_no_debts() {
    let bank = |second| {
        format!("{{:type :invoke :f :read :process 0}} {{:type :ok :f :read :process 0 :value {{0 7, 1 3}}}}
        {{:type :invoke :f :read :process 0}} {{:type :ok :f :read :process 0 :value {{{second}}}}}")
    };
    for (second, expected) in [
        ("0 1, 1 9", "valid"),
        ("0 1, 1 3", "wrong-total"),
        ("0 11, 1 -1", "negative-value"),
    ] {
        assert_eq!(found(&bank(second), "snapshot-isolation"), expected);
        assert_eq!(
            found(&bank(second), "serializable"),
            expected.replace("valid", "unknown")
        );
        assert_eq!(found(&bank(second), "read-committed"), "unknown");
    }
}

#[test]
fn ambiguous_histories_are_refused() {
    let error = check_all(&read("[x:=1] [x:=1]"), STEPS).unwrap_err();
    assert!(error.to_string().starts_with("1 is written twice to key x"));
    let mixed = "{:type :ok :value [[:w 1 1]]}\n{:type :ok :value [[:append 1 2]]}";
    let imported = import(mixed.as_bytes(), "", &Options::default()).unwrap();
    assert!(
        imported
            .error
            .unwrap()
            .to_string()
            .starts_with("line 2: key 1 is used both")
    );
}

#[test]
fn deletes_are_decided_for_strict_serializability() {
    let history = |last: &str| {
        let steps = ["[:w :x 1]", "[:w :x nil]", "[:w :x 2]", last];
        steps.map(|step| format!("{{:type :invoke :process 0 :value [{step}]}} {{:type :ok :process 0 :value [{step}]}}")).join("\n")
    };
    assert_eq!(
        found(
            &history("[:w :x nil] [:r :x nil] [:r :y nil]"),
            "strict-serializable"
        ),
        "valid"
    );
    assert_eq!(
        found(&history("[:r :x 1]"), "strict-serializable"),
        "G-single-item-process"
    );
    assert_eq!(
        found(&history("[:r :x nil]"), "strict-serializable"),
        "no-serial-order"
    );
    assert_eq!(found(&history("[:r :x nil]"), "serializable"), "unknown");
    assert_eq!(found(&history("[:r :x nil]"), "read-committed"), "valid");
}

/// More sessions than one pass over the clocks takes, and one that is longer than a chain.
#[test]
fn a_causal_past_spans_many_sessions_and_long_ones() {
    let relay = (1..100)
        .map(|key| format!("[k{}==1 k{key}:=1]\n---\n", key - 1))
        .collect::<Vec<_>>()
        .concat();
    let long = (1..40_000)
        .map(|value| format!("[y:={value}]\n"))
        .collect::<Vec<_>>()
        .concat();
    for (last, expected) in [("[x==2]", "valid"), ("[x==1]", "causality-violation")] {
        let text = format!("[x:=1]\n{long}[x:=2 k0:=1]\n---\n{relay}[k99==1]\n{last}");
        assert_eq!(found(&text, "read-atomic"), "valid");
        assert_eq!(found(&text, "causal"), expected);
    }
}

#[test]
fn values_are_the_same_version_however_far_apart_they_come() {
    let writes = (1..=100)
        .map(|value| format!("[x:={value}]"))
        .collect::<Vec<_>>()
        .concat();
    assert_eq!(
        found(
            &format!("[x==100 007==5000000]\n---\n{writes}[007:=5000000 7:=5000000]"),
            "serializable"
        ),
        "valid"
    );
}
