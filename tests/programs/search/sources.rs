//! Each source of plans has a bug that a short check finds with it, and misses without it.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::collections::BTreeSet;

use serde_json::Value as Json;
use sibcheck_campaign::schedule::source_names;

use crate::support::{TEST_NODES, empty_folder, for_each_parallel, have, run_script};

/// A source, its bug as a built-in store, a served store or a test node, and the flags of the check.
#[rustfmt::skip]
const BUGS: [(&str, &str, &str); 22] = [
    ("short scenarios", "tombstones.py forgets",
        "--dialect lin-kv+delete --claim eventual --leave-out all,cas --nodes 3 --faults partition --runs 1"),
    ("contention", "faulty:local-timestamps", "--faults partition --runs 1"),
    ("slow writer", "first_runs.py Log skips", "--dialect kafka --faults none --runs 1 --ops 100"),
    ("slow writer", "own_total.py", "--dialect g-counter --nodes 3 --faults reorder --all-faults-at-once --runs 1 --ops 6"),
    ("bursts", "races/ids.py racy", "--dialect unique-ids --nodes 1 --faults none --runs 4 --ops 30"),
    ("isolated reads", "raft_variants.py ReadsLocallyWhenIdle",
        "--dialect lin-kv --nodes 3 --leave-out all --faults partition --all-faults-at-once --runs 1 --ops 1"),
    ("leader schedule", "faulty:late-heartbeat", "--runs 50"),
    ("unusual values", "storage.py LosesFalse", "--dialect lin-kv --nodes 1 --faults none --runs 1"),
    ("piled-up input", "tombstones.py one-read",
        "--dialect lin-kv+delete --claim eventual --leave-out all,cas --nodes 1 --faults none --runs 1"),
    ("new keys", "absent_keys.py ignores", "--dialect txn-list-append --claim serializable --nodes 1 --faults none --runs 1"),
    ("stalled commits", "faulty:rollback-after-commit", "--faults pause --runs 4"),
    ("actions", "failing_disk.py forgets", "--dialect lin-kv --nodes 1 --leave-out all,cas --runs 4 --ops 40"),
    ("restarts", "crashes.py journal drops-journal", "--dialect g-set --nodes 1 --faults stop --runs 1 --ops 20"),
    ("overtaken messages", "raft_variants.py TruncatesForOldMessages",
        "--dialect lin-kv --nodes 3 --leave-out all --all-faults-at-once --runs 1 --ops 20 --faults reorder,partition"),
    ("held messages", "faulty:rollback-after-commit", "--faults reorder,partition --runs 4"),
    ("late retries", "faulty:snapshot-without-answers", "--runs 40"),
    ("lost disk", "raft_variants.py TrustsItsDisk",
        "--dialect lin-kv --nodes 3 --leave-out all --all-faults-at-once --runs 1 --ops 20 --faults partition --replace-disks"),
    ("replaced disk", "sibcheck node --store faulty:old-disk-trusted",
        "--dialect dvv --nodes 5 --replace-disks --faults crash --leave-out all --runs 4 --ops 100"),
    ("crash sites", "crashes.py journal checkpoint", "--dialect g-set --nodes 1 --faults crash --runs 4"),
    ("idle periods", "storage.py ExpiresAfterFiveMinutes",
        "--dialect lin-kv --nodes 1 --leave-out all,cas --faults none --runs 4"),
    ("large values", "thresholds.py saves long-record", "--dialect lin-kv --nodes 1 --leave-out cas --faults stop --runs 1"),
    ("backlogs", "faulty:large-snapshot-skipped", "--runs 4"),
];

#[test]
fn every_source_is_listed() {
    let listed = BUGS.iter().map(|(source, ..)| *source);
    assert_eq!(BTreeSet::from_iter(listed), source_names().collect());
}

#[test]
fn each_bug_needs_its_source() {
    if !have("python3") {
        return;
    }
    for_each_parallel(&BUGS, |(source, bug, flags)| {
        let folder = empty_folder(&format!("sources-{source}-{bug}").replace([' ', '/', ':'], "-"));
        let subject = if bug.starts_with("faulty:") {
            format!("--store {bug}")
        } else if bug.starts_with("sibcheck ") {
            format!("--bin '{bug}'")
        } else {
            format!("--bin 'python3 -SB {TEST_NODES}/{bug}'")
        };
        let finder = |more: &str| {
            let check = format!(
                "sibcheck check {subject} {flags} --seed 1 --shrink-for 0s --format json {more}"
            );
            let output = run_script(&folder, &check);
            let report: Json = serde_json::from_str(&output.stdout).expect(&output.stderr);
            let mut work = report["work"].as_array().unwrap().iter();
            let failed = work.find(|part| part["failures"].as_u64().unwrap() > 0);
            failed.map(|part| part["name"].as_str().unwrap().to_owned())
        };
        assert_eq!(finder("").as_deref(), Some(*source));
        assert_eq!(
            finder(&format!("--skip-source '{source}'")),
            None,
            "{source}"
        );
    });
}
