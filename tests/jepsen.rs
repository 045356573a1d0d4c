//! What `verify` makes of the nemesis, and of sets and records in EDN.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::fs;

use crate::support::{Said, empty_folder, run_line};

fn verify(name: &str, history: &str, flags: &str) -> Said {
    let folder = empty_folder(&format!("jepsen-{name}"));
    fs::write(folder.join("history"), history).unwrap();
    run_line(&folder, &format!("verify history {flags}"))
}

const EVENTS: [[&str; 4]; 10] = [
    [":nemesis", ":info", ":pause", "nil"],
    [":nemesis", ":info", ":resume", "nil"],
    [":nemesis", ":info", ":start", "nil"],
    ["0", ":invoke", ":write", "1"],
    ["0", ":ok", ":write", "1"],
    [
        ":nemesis",
        ":info",
        ":start",
        r#"[:isolated {"n1" #{"n2" "n3"}}]"#,
    ],
    ["1", ":invoke", ":read", "nil"],
    [":nemesis", ":info", ":kill", "nil"],
    ["1", ":ok", ":read", "nil"],
    [":nemesis", ":info", ":stop", "nil"],
];

#[test]
fn the_nemesis_is_shown_near_a_proof() {
    let edn = EVENTS.map(|[process, kind, f, value]| {
        format!("{{:process {process} :type {kind} :f {f} :value {value}}}\n")
    });
    let log = EVENTS.map(|words| words.join("\t") + "\n");
    for (history, flags) in [
        (&edn, ""),
        (&log, ""),
        (&edn, "--map ."),
        (&edn, "--format html"),
    ] {
        let shown = [
            "before step 1, in line 2: resume",
            "before step 2, in line 6: start [",
            "during step 2, in line 8: kill",
        ];
        let said = verify("nemesis", &history.concat(), flags).expect(1, &shown);
        assert!(!said.stdout.contains("line 1: pause") && !said.stdout.contains("line 10: stop"));
    }
}

#[test]
fn a_set_has_no_order_that_could_be_wrong() {
    let history = |read: &str| {
        let steps = ["[:append :x 2]", "[:r :x [2]]", "[:append :x 1]", read];
        let event = |step| format!("{{:process 0 :type :ok :f :txn :value [{step}]}}\n");
        steps.map(event).concat()
    };
    for (read, code) in [("[2 1]", 0), ("[1 2]", 1), ("#{1 2}", 3)] {
        verify(
            "sets",
            &history(&format!("[:r :x {read}]")),
            "--claim causal",
        )
        .expect(code, &[]);
    }
}

#[test]
fn records_may_have_a_type() {
    for (kind, code) in [(":ok", 0), (":info", 0), (":fail", 1)] {
        let history = format!(
            "{{:process 0 :type {kind} :f :write :value 2 :start 1 :end 2}}
            {{:process 1 :type :ok :f :read :value 2 :start 3 :end 4}}\n"
        );
        verify("records", &history, "--initial null").expect(code, &["read as records"]);
    }
}
