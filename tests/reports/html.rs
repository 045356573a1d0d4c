//! Tests the page for browsers and the picture that it draws. If Chromium is installed, it opens all pages at once.

#![cfg(unix)]
#![allow(clippy::unwrap_used, clippy::panic, reason = "a panic fails the test")]

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use serde_json::json;
use sibcheck_campaign::{CheckedRun, Purpose, Subject};
use sibcheck_checkers::{
    CheckedHistory, Claim, collections,
    format::{AnyHistory, read_recorded},
    registers::{self, Budget},
};
use sibcheck_reports::picture::{
    Fate, Picture, Reason, Replacement, Scope, SpanKind, States, Trace, Versions, Way,
};
use sibcheck_simulator::{
    nodes::StoreUnderTest,
    plans::Plan,
    trace::{self, MessageEvent, TraceEvent},
};
use sibcheck_stores::Store;

use crate::support::{
    browser::{console, with_script},
    empty_folder, root, search,
};

/// The most bytes of a page with a shrunk proof.
const MAX_BYTES: usize = 500_000;

/// A violation whose page has to be understood at one look.
struct PageExample {
    name: &'static str,
    /// The command that makes the page, without its `--format` and `--output`.
    command: &'static str,
    /// What a reader of the picture says.
    cause: &'static str,
    /// What the picture has to show for that.
    shows: &'static [&'static str],
}

const EXAMPLES: [PageExample; 5] = [
    PageExample {
        name: "lost-update-by-a-crash",
        command: "replay tests/fixtures/pages/lost-update-by-a-crash.json",
        cause: "n1 acknowledged order-17, lost it in a crash since it had not synced it, and then returned nothing",
        shows: &[
            "1a crash",
            "1 record lost",
            "✗ should have",
            "order-17",
            "→ ok []",
        ],
    },
    PageExample {
        name: "dropped-sibling-under-a-partition",
        command: "replay corpora/plans/last-writer-wins-across-a-partition.json",
        cause: "the nodes could not hear each other while both took a write, and afterwards only one of the two was kept",
        shows: &["partition", "cut off", "✗ should have", "real time"],
    },
    PageExample {
        name: "false-dominance",
        command: "check --store faulty:server-id-clock --seed 1",
        cause: "c2 had seen nothing, and yet its write got a clock above that of c1's write",
        shows: &[
            "with no context",
            "{server:2}",
            "✗ should not have a",
            "by clock only",
        ],
    },
    PageExample {
        name: "stale-read",
        command: "check --store faulty:stale-leader --seed 13 --faults partition",
        cause: "n3 was cut off from the others, did not hear of the write of 1, and still answered with the old value",
        shows: &[
            "partition",
            "→ ok, no value",
            "✗ should find &quot;a&quot;",
            "LEADER, term 2",
            "request-vote",
            "program order",
        ],
    },
    PageExample {
        name: "convergence-failure",
        command: "verify corpora/histories/fallback-data-never-handed-off.jsonl",
        cause: "only n3 got the write of c, and never gave it to the others",
        shows: &[
            "✗ should have the same",
            "write &quot;c&quot;",
            "in the end at n3",
        ],
    },
];

/// Makes a page with a command, and returns its text.
fn page(folder: &Path, name: &str, command: &str) -> String {
    let file = folder.join(format!("{name}.html"));
    for linked in ["corpora", "tests"] {
        let _ = std::os::unix::fs::symlink(root().join(linked), folder.join(linked));
    }
    // On a busy machine shrinking would end before the proof is as small as it is here.
    let shrink_limit = (command.starts_with("check ") && !command.contains("--shrink-for"))
        .then_some(["--shrink-for", "5m"]);
    let output = Command::new(env!("CARGO_BIN_EXE_sibcheck"))
        .args(command.split(' '))
        .args(shrink_limit.iter().flatten())
        .args(["--format", "html", "--output"])
        .arg(&file)
        .current_dir(folder)
        .output()
        .unwrap();
    assert!(output.stdout.is_empty(), "the report is in the file only");
    let errors = String::from_utf8_lossy(&output.stderr);
    fs::read_to_string(&file).unwrap_or_else(|_| panic!("{command}: {errors}"))
}

/// A history with a violation in which every name and value is hostile.
fn hostile(folder: &Path) -> String {
    let script = |name: &str| format!("{name}\"'><script>console.log('ACTS')</script>");
    let image = "</title></style><img src=x onerror=console.log('ACTS')>";
    let svg = "</text></svg><svg onload=console.log('ACTS')>";
    let write = |op: u32, client: &str, value: &str| {
        json!({"op": op, "client": client, "node": image, "key": script("k"), "invoked_ns": op * 10,
            "completed_ns": op * 10 + 5, "status": "ok",
            "write": {"value": value, "clock": {script("actor"): op + 1}}})
    };
    let lines = [
        json!({"sibcheck_history": 1, "origin": script("o"), "tombstones": "shown", "operations": 3}),
        write(0, &script("c"), svg),
        write(1, "javascript:console.log('ACTS')", "]]>--><!--"),
        json!({"op": 2, "client": svg, "node": image, "key": script("k"), "invoked_ns": 50, "completed_ns": 60,
            "status": "ok", "read": {"siblings": [{"value": "]]>--><!--"}], "final": true}}),
    ];
    let text: Vec<String> = lines.iter().map(ToString::to_string).collect();
    fs::write(folder.join("hostile.jsonl"), text.join("\n") + "\n").unwrap();
    page(folder, "hostile", "verify hostile.jsonl")
}

#[test]
fn a_page_shows_its_cause_is_small_and_lets_nothing_act() {
    let folder = empty_folder("pages");
    let mut files = Vec::new();
    let mut first = None;
    for PageExample {
        name,
        command,
        cause,
        shows,
    } in EXAMPLES
    {
        let text = page(&folder, name, command);
        for label in shows {
            assert!(
                text.contains(label),
                "{name}: {cause}, but {label} is not in the page"
            );
        }
        assert!(text.len() < MAX_BYTES, "{name} has {} bytes", text.len());
        assert_eq!(text.matches("<script").count(), 1, "{name}");
        files.push(format!("{name}.html"));
        first.get_or_insert(text);
    }
    let text = hostile(&folder);
    assert_eq!(text.matches("<script").count(), 1, "only its own");
    assert_eq!(text.matches("<img").count(), 0);
    assert!(text.contains("ACTS"), "the names are shown");
    fs::write(
        folder.join("used.html"),
        with_script(&first.unwrap(), "use.js"),
    )
    .unwrap();
    files.extend(["hostile.html".to_owned(), "used.html".to_owned()]);
    let Some(console) = console(&folder, &files) else {
        return;
    };
    let problems: Vec<&str> = console
        .lines()
        .filter(|line| !line.contains("\"USED "))
        .collect();
    assert!(problems.is_empty(), "{problems:#?}");
    assert!(console.contains("USED all"), "{console}");
}

#[test]
fn no_label_covers_another_for_any_planted_bug() {
    let folder = empty_folder("page-geometry");
    let corpus = fs::read_dir(root().join("corpora/plans")).unwrap();
    let mut plans: Vec<PathBuf> = corpus.map(|entry| entry.unwrap().path()).collect();
    plans.sort();
    let bugs = Store::all().filter(|store| store.breaks().is_some());
    let mut commands: Vec<String> = search::sample(12, bugs)
        .into_iter()
        .map(|store| {
            let shows_it = |plan: &&PathBuf| {
                let plan: serde_json::Value =
                    serde_json::from_slice(&fs::read(plan).unwrap()).unwrap();
                plan["store"] == store.to_string() && plan["expect"]["verdict"] == "violated"
            };
            let plan = plans
                .iter()
                .find(shows_it)
                .unwrap_or_else(|| panic!("{store} has no saved plan"));
            format!(
                "replay corpora/plans/{}",
                plan.file_name().unwrap().display()
            )
        })
        .collect();
    commands.extend(EXAMPLES.map(|example| example.command.to_owned()));
    commands.push("verify corpora/histories/register-read-goes-back.jsonl".to_owned());
    let mut files = Vec::new();
    for (at, command) in commands.iter().enumerate() {
        let name = format!(
            "{at}-{}",
            command.rsplit(['/', ' ']).next().unwrap_or_default()
        );
        let text = with_script(&page(&folder, &name, command), "geometry.js");
        files.push(format!("{name}.html"));
        fs::write(folder.join(&files[at]), text).unwrap();
    }
    let Some(console) = console(&folder, &files) else {
        return;
    };
    let (measured, problems): (Vec<&str>, Vec<&str>) = console
        .lines()
        .partition(|line| line.contains("MEASURED some"));
    assert!(problems.is_empty(), "{problems:#?}");
    assert_eq!(measured.len(), files.len());
}

#[test]
fn a_recorded_register_shows_its_longest_valid_order() {
    let text = page(
        &empty_folder("page-timeline"),
        "timeline",
        "verify corpora/histories/register-read-goes-back.jsonl",
    );
    for label in [
        "The longest valid order has 3 operations.",
        "✗ cannot come next",
    ] {
        assert!(text.contains(label), "{label}");
    }
}

/// The run of a plan of the corpus, and its trace.
fn traced(name: &str) -> (CheckedRun, Vec<TraceEvent>) {
    let text = fs::read_to_string(root().join("corpora/plans").join(name)).unwrap();
    let plan = Plan::read(&text).unwrap();
    let observed = StoreUnderTest::from(plan.store.unwrap())
        .run(&plan, Purpose::Repeat)
        .unwrap();
    (observed.run, observed.trace)
}

#[test]
fn a_picture_has_lanes_messages_faults_and_reasons() {
    let (run, events) = traced("ack-before-durable-crash-before-sync.json");
    let trace = Trace::read(&events, &*run.history);
    let picture = Picture::of(
        &*run.history,
        Some(0),
        (&trace, &States::default()),
        Scope::Proof,
    );
    let lanes: Vec<&str> = picture
        .lanes
        .iter()
        .map(|lane| lane.name.as_str())
        .collect();
    assert_eq!(
        lanes,
        ["c1", "c4", "n1", "n2", "c2"],
        "clients are beside their nodes"
    );
    let wrong: Vec<_> = picture
        .bars
        .iter()
        .filter_map(|bar| Some((bar.number?, bar.expected.as_deref()?)))
        .collect();
    assert_eq!(wrong, [(3, "have both 4970 and 1")]);
    let kinds: Vec<&str> = picture.spans.iter().map(|span| span.kind.name()).collect();
    assert_eq!(kinds, ["partition", "crash"]);
    assert_eq!(picture.spans[0].kind, SpanKind::Partition(vec![(2, 3)]));
    assert_eq!(picture.spans[1].detail, "2 records lost");
    assert!(
        picture
            .arrows
            .iter()
            .any(|arrow| arrow.fate == Fate::Cut && (arrow.from, arrow.to) == (2, 3))
    );
    let reasons: Vec<_> = picture
        .relations
        .iter()
        .map(|relation| (relation.from, relation.to, relation.reason))
        .collect();
    assert_eq!(
        reasons,
        [(1, 3, Reason::Visibility), (2, 3, Reason::RealTime)]
    );
    let around = Picture::of(
        &*run.history,
        Some(0),
        (&trace, &States::default()),
        Scope::Around,
    );
    assert!(around.bars.len() > picture.bars.len() && around.arrows.len() > picture.arrows.len());
    assert_eq!(around.left_out.operations, 0);
}

#[test]
fn a_cycle_of_steps_is_marked_as_one() {
    let lines = [
        json!({"sibcheck_history": 3, "object": "register", "origin": "a test", "claim": "linearizable",
            "operations": 2, "faults": 0}),
        json!({"op": 0, "client": "c1", "node": "n1", "key": "x", "invoked_ns": 1, "completed_ns": 4,
            "status": "ok", "read": {"value": 5}}),
        json!({"op": 1, "client": "c2", "node": "n2", "key": "x", "invoked_ns": 10, "completed_ns": 12,
            "status": "ok", "write": {"value": 5}}),
    ];
    let text: Vec<String> = lines.iter().map(ToString::to_string).collect();
    let AnyHistory::Registers(history) = read_recorded(text.join("\n").as_bytes()).unwrap() else {
        panic!("it is a history of registers");
    };
    let verdict = registers::check(&history, Budget::default()).unwrap();
    let checked = CheckedHistory {
        history: history.into(),
        verdict,
    };
    let picture = Picture::of(
        &checked,
        Some(0),
        (&Trace::default(), &States::default()),
        Scope::Proof,
    );
    let relations: Vec<_> = picture
        .relations
        .iter()
        .map(|relation| (relation.describe(), relation.in_cycle))
        .collect();
    let expected = [
        "step 1 read what step 2 wrote",
        "step 1 precedes step 2 in real time",
    ];
    assert_eq!(
        relations,
        expected.map(|expected| (expected.to_owned(), true))
    );
}

#[test]
fn versions_show_where_clocks_and_contexts_disagree() {
    let (run, _) = traced("server-id-clock-two-blind-writers-through-one-node.json");
    let versions = Versions::of(&*run.history, 0).unwrap();
    let found = versions.disagreement.unwrap();
    assert_eq!(found.versions.len(), 2, "{}", found.explanation);
    let between = |pair: &&Replacement| {
        found.versions.contains(&pair.old) && found.versions.contains(&pair.by)
    };
    let pair = versions.replaced.iter().find(between).unwrap();
    assert!(pair.by_clock && !pair.by_context);
    assert!(versions.stored.iter().any(|stored| stored.is_lost));
}

#[test]
fn the_way_of_a_value_ends_where_its_messages_did() {
    let lines = [
        json!({"sibcheck_history": 4, "object": "broadcast", "origin": "a test", "claim": "eventual",
            "operations": 4, "faults": 0}),
        json!({"op": 0, "client": "c1", "node": "n1", "invoked_ns": 1, "completed_ns": 4, "status": "ok",
            "call": "broadcast", "asked": 7}),
        json!({"op": 1, "client": "c2", "node": "n1", "invoked_ns": 90, "completed_ns": 91, "status": "ok",
            "call": "read", "answered": [7], "final": true}),
        json!({"op": 2, "client": "c3", "node": "n2", "invoked_ns": 90, "completed_ns": 92, "status": "ok",
            "call": "read", "answered": [7], "final": true}),
        json!({"op": 3, "client": "c4", "node": "n3", "invoked_ns": 90, "completed_ns": 93, "status": "ok",
            "call": "read", "answered": [], "final": true}),
    ];
    let text: Vec<String> = lines.iter().map(ToString::to_string).collect();
    let AnyHistory::Collections(history) = read_recorded(text.join("\n").as_bytes()).unwrap()
    else {
        panic!("it is a history of collections");
    };
    let verdict = collections::check(&history, Claim::Eventual.into()).unwrap();
    let checked = CheckedHistory {
        history: history.into(),
        verdict,
    };
    let message = |fate, ns, to: &str| {
        let body = json!({"type": "pass_on", "msg_id": 7, "messages": [7]});
        let message = json!({"src": "n1", "dest": to, "body": body});
        TraceEvent::Message(MessageEvent {
            ns,
            fate,
            from: "n1".into(),
            to: to.into(),
            number: Some(1),
            kind: None,
            message: serde_json::value::to_raw_value(&message).unwrap(),
            is_omitted: false,
        })
    };
    let trace = [
        message(trace::Fate::Sent, 2, "n2"),
        message(trace::Fate::Sent, 2, "n3"),
        message(trace::Fate::Delivered, 5, "n2"),
        message(trace::Fate::Cut, 6, "n3"),
    ];
    let trace = Trace::read(&trace, &checked);
    let way = Way::of(&checked, 0, &trace).unwrap();
    assert_eq!((way.value.as_str(), way.first.as_str()), ("7", "n1"));
    let hops: Vec<_> = way
        .hops
        .iter()
        .map(|hop| (hop.from.as_str(), hop.to.as_str(), hop.at))
        .collect();
    assert_eq!(hops, [("n1", "n2", 5)]);
    assert_eq!(way.missed, [("n3".to_owned(), vec![Fate::Cut])]);
}

#[test]
fn a_folder_of_results_is_completed_by_its_page() {
    let folder = empty_folder("page-in-results");
    let results = folder.join("sibcheck-results");
    let check = || {
        let output = Command::new(env!("CARGO_BIN_EXE_sibcheck"))
            .args(["check", "--store", "faulty:server-id-clock", "--seed", "1"])
            .current_dir(&folder)
            .output()
            .unwrap();
        assert_eq!(output.status.code(), Some(1));
        let saved: Vec<PathBuf> = crate::support::results_in(&results)
            .unwrap()
            .map(|entry| entry.unwrap().path())
            .collect();
        assert_eq!(saved.len(), 1, "the same finding is saved once: {saved:?}");
        saved[0].join("report.html")
    };
    let page = check();
    let text = fs::read_to_string(&page).unwrap();
    assert!(text.contains("The check as a whole"));
    // As an earlier version left it.
    fs::remove_file(&page).unwrap();
    assert_eq!(fs::read_to_string(check()).unwrap(), text);
    let replayed = Command::new(env!("CARGO_BIN_EXE_sibcheck"))
        .arg("replay")
        .arg(&results)
        .current_dir(&folder)
        .output()
        .unwrap();
    let errors = String::from_utf8_lossy(&replayed.stderr);
    assert!(
        !errors.contains("report.html"),
        "a page is no case: {errors}"
    );
}

#[test]
fn a_report_that_cannot_be_written_is_refused_before_the_work() {
    let folder = empty_folder("page-refused");
    for (file, why) in [
        (".", "it is a folder"),
        ("none/report.html", "there is no folder none"),
    ] {
        let output = Command::new(env!("CARGO_BIN_EXE_sibcheck"))
            .args(["check", "--seed", "1", "--format", "html", "--output", file])
            .current_dir(&folder)
            .output()
            .unwrap();
        let errors = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(output.status.code(), Some(2), "{errors}");
        assert!(errors.contains(why), "{errors}");
    }
}
