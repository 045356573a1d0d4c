//! What `verify` makes of the nemesis, and of sets and records in EDN.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use crate::support::histories::verify;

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
fn the_nemesis_appears_near_a_proof() {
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
        let expected = [
            "before step 1, in line 1: pause; healed by resume in line 2",
            "begun before step 1, in lines 3 and 6: start [",
            "during step 2, in line 8: kill",
        ];
        let output = verify("nemesis", &history.concat(), flags).expect(1, &expected);
        assert!(!output.stdout.contains("line 10: stop"));
    }
}

const STALE_READ: &str =
    "0 :invoke :write 1\n0 :ok :write 1\n1 :invoke :read nil\n1 :ok :read nil\n";

#[test]
fn faults_are_in_force_until_their_own_kind_is_healed() {
    for (operations, expected, hidden) in [
        (
            &["start-partition n1", "kill n2", "start n2", "resume all"][..],
            &[
                "start-partition \"n1\"; not healed by then",
                "kill \"n2\"; healed by start in line 6",
            ][..],
            "resume",
        ),
        (
            &["start n1", "stop all", "start n2", "stop all"],
            &["start \"n2\"; healed by stop in line 8"],
            "n1",
        ),
        (
            &["kill n3", "start n1", "stop all"],
            &[
                "kill \"n3\"; not healed by then",
                "start \"n1\"; healed by stop",
            ],
            "healed by start",
        ),
        (
            &["pause n3", "grow n4", "grow n5", "grow n6"],
            &[
                "pause \"n3\"; not healed by then",
                "grow \"n6\"\n",
                "and 1 earlier",
            ],
            "n4",
        ),
    ] {
        let events = operations.iter().map(|operation| {
            let (name, nodes) = operation.split_once(' ').unwrap();
            format!(":nemesis :info :{name} nil\n:nemesis :info :{name} \"{nodes}\"\n")
        });
        let history = events.collect::<Vec<_>>().concat() + STALE_READ;
        let output = verify("in-force", &history, "").expect(1, expected);
        assert!(!output.stdout.contains(hidden), "{}", output.stdout);
    }
}

#[test]
fn a_logger_may_have_any_name() {
    for logger in ["jepsen.print:", "jepsen.util", "my-test.core:"] {
        let line = |event| format!("2026-07-30 12:00:01,000 INFO [worker 0] {logger} {event}\n");
        let log: Vec<_> = STALE_READ.lines().map(line).collect();
        verify("logger", &log.concat(), "").expect(1, &["2 operations"]);
    }
}

#[test]
fn the_numbers_of_events_have_no_unit() {
    let history = r#"{"type":"invoke","client":"ann","f":"write","key":"k","value":"tea"}
{"type":"ok","client":"ann"}
{"type":"invoke","client":"ann","f":"read","key":"k","final":true}
{"type":"ok","client":"ann","siblings":[]}
"#;
    let output =
        verify("numbers", history, "").expect(1, &["1. at 1 ann: write", "2. at 3 ann: final"]);
    assert!(
        !output.stdout.contains(" ns") && !output.stdout.contains("at ?"),
        "{}",
        output.stdout
    );
}

#[test]
fn a_start_that_is_no_time_is_not_called_missing() {
    let history = "client,op,key,value,start,end\nann,put,x,1,n/a,20\n";
    let output = verify("start", history, "").expect(2, &["not a time: .start"]);
    assert!(!output.stderr.contains("not under a known name"));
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
