//! Tests that every file of the saved corpus gets the expected verdict. There is one test for each
//! folder.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a panic fails the test"
)]

use sibcheck::{corpus, fuzzing::TARGETS};
use sibcheck_checkers::{
    Invariant, Outcome,
    format::{AnyHistory, read_recorded},
};

use crate::support::{empty_folder, root, run_args};

/// Judges every file below a folder of `corpora/`, and returns their number.
fn replay(folder: &str) -> usize {
    let path = root().join("corpora").join(folder);
    let arguments = ["replay", path.to_str().unwrap(), "--format", "json"];
    let results = empty_folder(&format!("corpus-{}", folder.replace('/', "-")));
    let output = run_args(&results, &arguments).expect(0, &[]);
    let report: serde_json::Value = serde_json::from_str(&output.stdout).unwrap();
    let cases = report["cases"].as_array().unwrap();
    for case in cases {
        assert_eq!(case["as_expected"], true, "{case}");
        assert!(case["expected"].is_string(), "it names no verdict: {case}");
    }
    cases.len()
}

#[test]
fn plans_get_their_verdicts() {
    assert!(replay("plans") >= 8);
}

#[test]
fn histories_get_their_verdicts() {
    assert!(replay("histories") >= 10);
}

#[test]
fn conformance_cases_pass() {
    assert!(replay("conformance") >= 4);
}

#[test]
fn fuzz_inputs_pass() {
    for (target, _) in TARGETS {
        assert!(replay(&format!("fuzz/{target}")) >= 3, "{target}");
    }
}

#[test]
fn the_histories_show_every_invariant_violated_and_some_held() {
    let folder = root().join("corpora/histories");
    let mut outcomes = Vec::new();
    let mut named = Vec::new();
    for case in corpus::find(&folder).unwrap() {
        let recorded = read_recorded(&std::fs::read(&case.path).unwrap()[..]).unwrap();
        let header = match recorded {
            AnyHistory::Siblings(history) => history.header,
            AnyHistory::Registers(history) => history.header,
            AnyHistory::Collections(history) => history.header,
            AnyHistory::Transactions(history) => history.header,
        };
        let expect = header.expect.unwrap();
        assert!(
            !expect.why.is_empty(),
            "{}: it says no why",
            case.path.display()
        );
        outcomes.push(expect.outcome);
        named.extend(expect.invariants);
    }
    for outcome in Outcome::ALL {
        assert!(
            outcomes.contains(&outcome),
            "no history is {}",
            outcome.name()
        );
    }
    // A history only names a claim. That nodes never go backwards is an additional promise, so no
    // history can name it.
    let by_claims = |invariant: &Invariant| *invariant != Invariant::ReplicaMonotonicity;
    for invariant in Invariant::ALL.into_iter().filter(by_claims) {
        assert!(
            named.contains(&invariant),
            "no history violates {invariant}"
        );
    }
}
