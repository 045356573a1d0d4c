//! A planted bug and a kind of finding keep their names from the search to the report.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{fs, io, sync::Arc};

use serde_json::Value as Json;
use sibcheck_checkers::{
    Anomaly, AnyCheckedHistory, CheckedHistory, Claim, History, Invariant, Object, Outcome,
    Promise, Verdict, Violation,
    explanation::{Explanation, FindingKind},
    history::{Actions, Header, OpId},
    object::{Numbers, ObjectInfo},
    relations::Link,
    verdict::{Checkable, ExerciseCounts},
};
use sibcheck_reports as reports;
use sibcheck_stores::Store;

use crate::support::{bugs::measured_bugs, empty_folder, for_each_parallel, run_args, search};

#[test]
fn a_planted_bug_is_caught_saved_replayed_and_merged_under_its_name() {
    let bugs: Vec<_> = Store::all()
        .filter(|store| {
            store.breaks().is_some() && !measured_bugs().any(|measured| measured == *store)
        })
        // Only leader schedules find it: see `cli/fuzz.rs`.
        .filter(|store| store.to_string() != "faulty:late-heartbeat")
        .collect();
    assert!(!bugs.is_empty());
    // Quick runs take about two. The corpus has a plan for each, which `neighbours.rs` also runs on the correct store.
    for_each_parallel(&search::sample(bugs.len().div_ceil(2), bugs), |store| {
        let name = store.to_string();
        let breaks = store.breaks().unwrap().name();
        let folder = empty_folder(&format!("registry-{}", name.replace(':', "-")));
        let run = |words: &[&str]| run_args(&folder, words);
        let check = ["check", "--store", &name, "--seed", "1", "--runs", "200"];
        // Findings about transactions go by the names of their anomalies.
        let breaks = if store.dialect().is_some() {
            "T1"
        } else {
            breaks
        };
        run(&[&check[..], &["--verbose"]].concat())
            .expect(1, &[&format!("{name}: VIOLATED"), breaks]);

        let mut saved = crate::support::results_in(folder.join("sibcheck-results")).unwrap();
        let plan = saved.next().unwrap().unwrap().path().join("plan.json");
        let replay = ["replay", "--verbose", plan.to_str().unwrap()];
        run(&replay).expect(1, &[breaks]);
        let text = fs::read_to_string(&plan).unwrap();
        let is_its_own =
            |other: &Store| (other.base(), other.dialect()) == (store.base(), store.dialect());
        let correct = Store::all()
            .filter(|store| store.bug().is_none())
            .find(is_its_own);
        let correct = correct.unwrap_or_else(|| store.base().into());
        fs::write(&plan, text.replace(&name, &correct.to_string())).unwrap();
        run(&replay).expect(0, &[]);

        for (shard, file) in [("1/2", "1.json"), ("2/2", "2.json")] {
            run(&[
                &check[..],
                &["--shrink-for", "0s"],
                &["--shard", shard, "--format", "json", "--output", file],
            ]
            .concat());
        }
        let merged: Json =
            serde_json::from_str(&run(&["merge", "1.json", "2.json"]).stdout).unwrap();
        assert_eq!(merged["stores"][0]["store"], name);
    });
}

/// An object whose checker finds a long fork in every history.
#[derive(Clone, Debug, PartialEq)]
struct Forking;

impl Actions for Forking {
    type Tables = ();

    fn is_write(&self) -> bool {
        false
    }
}

impl Checkable for Forking {
    type Finding = ();
    type Figures = ();
}

impl Object for Forking {
    type Error = !;
    const INVARIANTS: &[Invariant] = &[Invariant::Causality];

    fn info(history: &History<Self>) -> ObjectInfo {
        ObjectInfo {
            name: "forking",
            has_keys: true,
            invariants: Self::INVARIANTS,
            counted: &Invariant::OF_SIBLINGS,
            clock: history.header.clock,
        }
    }
    fn check(_: &History<Self>, promise: Promise) -> Result<Verdict<Self>, !> {
        let violation = Violation {
            invariant: Invariant::Causality,
            key: 0,
            evidence: Vec::new(),
            more: 0,
            finding: (),
        };
        Ok(Verdict {
            outcome: Outcome::Violated,
            claim: promise.claim,
            replica_monotonic: false,
            violations: vec![violation],
            unknown: Vec::new(),
            exercised: ExerciseCounts::default(),
            figures: (),
        })
    }
    fn anomaly(violation: &Violation<Self>) -> Anomaly {
        Anomaly::new(
            "long fork",
            "readers agree on the order of writes",
            violation.invariant,
        )
    }
    fn explain(_: &History<Self>, _: &Violation<Self>) -> Explanation {
        FindingKind::ALL[0].explain("two readers disagree")
    }
    fn describe(_: &History<Self>, _: OpId) -> String {
        String::new()
    }
    fn step(_: &History<Self>, _: OpId, _: Numbers<'_>) -> String {
        String::new()
    }
    fn links(_: &History<Self>, _: &Violation<Self>) -> Vec<Link> {
        Vec::new()
    }
    fn why_nothing_was_tested(_: &History<Self>) -> &'static str {
        ""
    }
    fn situations(_: &History<Self>, _: &Verdict<Self>) -> Vec<(&'static str, u64)> {
        Vec::new()
    }
    fn write_history(_: &History<Self>, _: &mut dyn io::Write) -> io::Result<()> {
        Ok(())
    }
}

#[test]
fn a_later_kind_of_finding_is_reported_under_its_name() {
    let history = Arc::new(History::<Forking> {
        header: Header::default(),
        clients: Vec::new(),
        nodes: Vec::new(),
        keys: vec!["x".into()],
        operations: Vec::new(),
        faults: Vec::new(),
        tables: (),
    });
    let verdict = Forking::check(&history, Claim::Causal.into()).unwrap();
    let checked = CheckedHistory { history, verdict };
    let text = reports::verdict(&checked, 100);
    assert!(text.contains("long fork (key x)"), "{text}");
    let json = &checked.to_json()["violations"][0];
    assert_eq!(
        [&json["anomaly"], &json["invariant"]],
        ["long fork", "causality"]
    );
}
