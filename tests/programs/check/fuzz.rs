//! Tests `sibcheck fuzz` on the built-in stores.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{collections::BTreeSet, fs, path::Path, process::Stdio, thread, time::Duration};

use serde_json::Value as Json;

use crate::support::{CommandOutput, empty_folder, run_words, search, sibcheck};

/// The plans of a corpus, as paths within it.
fn plans(corpus: &Path) -> BTreeSet<String> {
    let entries = |folder: &Path| {
        fs::read_dir(folder)
            .into_iter()
            .flatten()
            .map(|entry| entry.unwrap().path())
    };
    let files = entries(corpus).flat_map(|folder| entries(&folder));
    let plans = files.filter(|file| {
        file.extension()
            .is_some_and(|extension| extension == "json")
    });
    plans
        .map(|plan| plan.strip_prefix(corpus).unwrap().display().to_string())
        .collect()
}

#[test]
fn findings_are_grouped_shrunk_and_saved_for_replay() {
    let folder = empty_folder("fuzz-findings");
    let output = run_words(
        &folder,
        "fuzz --store faulty:duplicate-sibling --seed 1 --runs 100 --format json",
    );
    let report: Json = serde_json::from_str(&output.stdout).unwrap();
    assert_eq!(report["stores"].as_array().unwrap().len(), 1, "{output:?}");
    // Short scenarios add to the runs.
    let runs = report["stores"][0]["runs_asked"].as_u64().unwrap();
    assert!((101..150).contains(&runs), "{runs}");
    output.expect(
        1,
        &[
            &format!("runs {runs} "),
            "findings 1",
            "runs showed this anomaly",
        ],
    );
    let replay = "replay sibcheck-results/faulty-duplicate-sibling-seed-1/plan.json";
    run_words(&folder, replay).expect(1, &["no duplicate sibling"]);
}

#[test]
#[ignore = "long; quick: fuzz::the_plan_pool_does_not_use_up_the_runs"]
fn correct_stores_pass_an_open_search() {
    let folder = empty_folder("fuzz-correct");
    let stores = "--store dotted --store dynamo:3-2-2-blocking --store raft --store raft:lease";
    let output = run_words(&folder, &format!("fuzz {stores} --seed 1 --runs 384"))
        .expect(0, &["raft: VALID", "findings 0"]);
    let complete = output.stdout.matches(", 384 runs ").count();
    assert_eq!(complete, 4, "{output:?}");
}

#[test]
#[cfg(target_os = "linux")]
fn paths_need_not_be_unicode() {
    use std::{ffi::OsStr, os::unix::ffi::OsStrExt};

    let folder = empty_folder("fuzz-not-unicode");
    let with_path = |words: &[&str]| {
        CommandOutput::capture(sibcheck(&folder, words).arg(OsStr::from_bytes(b"caf\xe9")))
    };
    with_path(&["conform", "--bin", "cat"]).expect(2, &["failed to read caf"]);
    with_path(&[
        "fuzz",
        "--store",
        "dotted",
        "--seed",
        "1",
        "--runs",
        "300",
        "--results",
    ])
    .expect(0, &["VALID"]);
}

#[test]
fn the_corpus_depends_on_seed_and_shard_but_not_on_threads() {
    let folder = empty_folder("fuzz-seeds");
    let corpus = |name: &str, options: &str| {
        run_words(
            &folder,
            &format!("fuzz --store dotted --seed 1 --runs 400 --corpus {name} {options}"),
        )
        .expect(0, &[]);
        plans(&folder.join(name))
    };
    let one = corpus("one", "--jobs 1");
    assert!((10..200).contains(&one.len()), "{one:?}");
    assert_eq!(one, corpus("three", "--jobs 3"));
    assert!(one.is_disjoint(&corpus("shard", "--shard 2/2")));
}

#[test]
fn the_plan_pool_does_not_use_up_the_runs() {
    let folder = empty_folder("fuzz-pool-runs");
    let search = "fuzz --store dotted --runs 50 --corpus pool --seed";
    run_words(&folder, &format!("{search} 1")).expect(0, &["50 runs"]);
    let runs = plans(&folder.join("pool")).len() + 50;
    assert!(runs > 50);
    run_words(&folder, &format!("{search} 5000")).expect(0, &[&format!("{runs} runs")]);
}

#[test]
fn a_corpus_survives_a_kill_and_a_damaged_plan() {
    let folder = empty_folder("fuzz-kill");
    let corpus = folder.join("sibcheck-results/corpus");
    let mut search = sibcheck(&folder, &["fuzz", "--store", "dotted", "--seed", "1"]);
    let mut search = search
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    while plans(&corpus).len() < 5 && search.try_wait().unwrap().is_none() {
        thread::sleep(Duration::from_millis(10));
    }
    search.kill().unwrap();
    search.wait().unwrap();
    let saved = plans(&corpus);
    let resumed = format!("resuming with {} plans", saved.len());
    let output = run_words(&folder, "fuzz --store dotted --seed 2 --runs 300");
    assert!(!output.stderr.contains("skipping"), "{output:?}");
    output.expect(0, &[&resumed]);
    assert!(plans(&corpus).is_superset(&saved));

    fs::write(corpus.join(saved.first().unwrap()), "{").unwrap();
    let runs = search::quick_or_full(300, 1000);
    run_words(
        &folder,
        &format!("fuzz --store dotted --seed 2 --runs {runs}"),
    )
    .expect(0, &["skipping", "line 1"]);
    let other_bounds = run_words(&folder, "fuzz --store dotted --nodes 2 --runs 8");
    assert!(
        !other_bounds.stderr.contains("resuming"),
        "{other_bounds:?}"
    );
}

#[test]
fn scenarios_reveal_deep_bugs_in_few_runs() {
    let folder = empty_folder("fuzz-scenarios");
    for (bug, runs, words) in [
        ("late-heartbeat", 50, "Stale read"),
        ("snapshot-without-answers", 100, "linearizability"),
        ("rollback-after-commit", 50, "VIOLATED"),
    ] {
        for seed in search::sample(3, [1, 1001, 2001]) {
            let search = format!(
                "fuzz --store faulty:{bug} --seed {seed} --runs {runs} --first --no-feedback --shrink-for 0s"
            );
            run_words(&folder, &search).expect(1, &[words]);
        }
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_full_disk_neither_hides_a_violation_nor_accuses_a_node() {
    let folder = empty_folder("fuzz-full-disk");
    let on_small_disk = |line: &str| {
        let line = format!("mkdir -p small && mount -t tmpfs -o size=200k none small && {line}");
        let mut shell = std::process::Command::new("unshare");
        shell.args(["-rm", "sh", "-c", &line, env!("CARGO_BIN_EXE_sibcheck")]);
        shell.current_dir(&folder).output().map(CommandOutput::new)
    };
    if !on_small_disk("true").is_ok_and(|output| output.code == Some(0)) {
        return crate::support::skip("user namespaces");
    }
    let runs = search::quick_or_full(40, 200);
    let fuzz = format!(
        r#""$0" fuzz --store faulty:follower-reads --seed 1 --runs {runs} --shrink-for 0s --corpus small --format junit"#
    );
    on_small_disk(&fuzz)
        .unwrap()
        .expect(1, &["<failure", "No space left"]);
    for dialect in ["", "--dialect lin-kv"] {
        let line = format!(
            r#""$0" check --bin "'$0' node --store raft" {dialect} --nodes 5 --runs 1 --faults none --results small"#
        );
        on_small_disk(&line).unwrap().expect(5, &["is full"]);
    }
}
