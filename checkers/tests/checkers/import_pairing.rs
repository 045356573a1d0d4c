//! Answers in foreign formats are taken for those of the operations that they belong to, or for none.

use sibcheck_checkers::{
    Claim, Outcome,
    format::AnyHistory,
    history::Action,
    registers::{self, Budget, history::Status},
};
use sibcheck_importers::import::{ImportedHistory, Options, import};

use crate::support::{self, remarks::has_remark};

fn read(lines: &str) -> ImportedHistory {
    import(lines.as_bytes(), "a test", &Options::default())
        .unwrap_or_else(|error| panic!("{error}\n{lines}"))
}

fn history(import: &ImportedHistory) -> &registers::RegisterHistory {
    match &import.history {
        AnyHistory::Registers(history) => history,
        other => panic!("{other:?}"),
    }
}

fn outcome(import: &ImportedHistory) -> Outcome {
    let verdict = registers::check(history(import), Budget::default()).unwrap();
    verdict.outcome
}

fn sentences(import: &ImportedHistory) -> Vec<String> {
    let history = history(import);
    let verdict = registers::check(history, Budget::default()).unwrap();
    let violations = verdict.violations.iter();
    violations.map(|v| v.sentence(history)).collect()
}

fn statuses(import: &ImportedHistory, client: &str) -> Vec<Status> {
    let history = history(import);
    let of_client =
        |op: &&registers::history::RegisterOperation| history.client_name(op.client) == client;
    let operations = history.operations.iter().filter(of_client);
    operations.map(|op| op.status).collect()
}

/// The line of what is wrong, and that of all that was read nothing is violated.
fn astray(lines: &str, expected: &str) -> (u64, ImportedHistory) {
    let import = read(lines);
    let error = import.error.clone().unwrap_or_else(|| panic!("{lines}"));
    assert!(error.problem.contains(expected), "{error}");
    assert!(error.problem.contains("came late, or twice"), "{error}");
    assert_ne!(outcome(&import), Outcome::Violated, "{lines}");
    (error.line, import)
}

/// The second read of `c1` is answered with what came of the first.
const ANSWERED_TWICE: &str = r#"{"type":"invoke","client":"c1","f":"read"}
{"type":"ok","client":"c1","value":null}
{"type":"invoke","client":"c2","f":"write","value":1}
{"type":"ok","client":"c2"}
{"type":"invoke","client":"c1","f":"read"}
{"type":"ok","client":"c1","value":null}
"#;

#[test]
fn an_answer_that_comes_twice_ends_what_is_known_of_its_client() {
    let alone = read(ANSWERED_TWICE);
    assert_eq!((outcome(&alone), alone.error), (Outcome::Violated, None));
    let surplus = format!("{ANSWERED_TWICE}{{\"type\":\"ok\",\"client\":\"c1\",\"value\":1}}\n");
    let (line, import) = astray(&surplus, "expected an invocation by c1");
    assert_eq!(line, 7);
    assert_eq!(statuses(&import, "c1"), [Status::Info; 2]);
    assert_eq!(statuses(&import, "c2"), [Status::Ok]);
}

#[test]
fn an_answer_to_something_else_is_no_answer() {
    let late = r#"{"type":"invoke","client":"c1","f":"read","key":"x"}
{"type":"invoke","client":"c1","f":"write","key":"x","value":5}
{"type":"ok","client":"c1","f":"get","key":"x","value":3}
"#;
    let (line, import) = astray(
        late,
        "expected the response to the write that c1 invoked in line 2, found one to a read",
    );
    assert_eq!(line, 3);
    assert_eq!(statuses(&import, "c1"), [Status::Info; 2]);
    let elsewhere = late
        .replace("\"f\":\"get\",\"key\":\"x\"", "\"key\":\"y\"")
        .replace("\"write\"", "\"put\"");
    let (line, _) = astray(&elsewhere, "found one about the key y and not x");
    assert_eq!(line, 3);
    // What names the same in other words is the answer.
    let same = late.replace("\"f\":\"get\"", "\"f\":\"set\"");
    let import = read(&same);
    assert_eq!(import.error, None);
    assert_eq!(statuses(&import, "c1"), [Status::Info, Status::Ok]);
    assert!(has_remark(&import, "asked_again", "1 operations"));
    for log in [
        "0 :invoke :write 5\n0 :ok :read 3\n",
        "{:process 0 :type :invoke :f :write :value 5}\n{:process 0 :type :ok :f :read :value 3}\n",
        "{:process 0 :type :invoke :f :write :value [:x 5]}\n{:process 0 :type :fail :f :cas :value [:x [1 3]]}\n",
        "{:process 0 :type :invoke :f :read :value [:x nil]}\n{:process 0 :type :ok :f :read :value [:y 3]}\n",
    ] {
        let (line, _) = astray(log, "0 invoked in line 1");
        assert_eq!(line, 2);
    }
}

#[test]
fn a_refusal_that_belongs_to_something_else_lets_a_compare_and_set_have_taken_effect() {
    let lines = r#"{"type":"invoke","client":"c2","f":"write","value":1}
{"type":"ok","client":"c2"}
{"type":"invoke","client":"c1","f":"cas","expected":1,"value":2}
{"type":"ok","client":"c1","swapped":false,"value":7}
{"type":"invoke","client":"c3","f":"read"}
{"type":"ok","client":"c3","value":2}
"#;
    assert_eq!(outcome(&read(lines)), Outcome::Violated);
    let surplus = format!("{lines}{{\"type\":\"ok\",\"client\":\"c1\"}}\n");
    let (_, import) = astray(&surplus, "expected an invocation by c1");
    assert_eq!(outcome(&import), Outcome::Valid);
}

#[test]
fn duplicate_responses_with_siblings_are_reported_too() {
    let lines = r#"{"type":"invoke","client":"c1","f":"write","key":"x","value":"a"}
{"type":"ok","client":"c1","tag":1,"clock":{"n1":1}}
{"type":"invoke","client":"c1","f":"read","key":"x"}
{"type":"ok","client":"c1","siblings":[]}
{"type":"ok","client":"c1","siblings":[{"value":"a","clock":{"n1":1}}]}
"#;
    let import = read(lines);
    let AnyHistory::Siblings(history) = &import.history else {
        panic!()
    };
    assert_eq!(import.error.unwrap().line, 5);
    assert!(
        history
            .operations
            .iter()
            .all(|op| op.status == Status::Info)
    );
    let Action::Write(write) = &history.operations[0].action else {
        panic!()
    };
    assert_eq!((write.value.tag, &write.version), (None, &None));
    let verdict = support::verdict(history, Claim::ReadYourWrites);
    assert_ne!(verdict.outcome, Outcome::Violated);
    let other = lines.replace(
        "{\"type\":\"ok\",\"client\":\"c1\",\"siblings\":[]}",
        "{\"type\":\"ok\",\"client\":\"c1\",\"f\":\"write\"}",
    );
    let error = read(&other).error.unwrap();
    assert!(error.problem.contains("found one to a write"), "{error}");
    assert_eq!(error.line, 4);
}

/// A compare-and-set from 1 of a register that holds 1 fails for this reason.
fn failed_for(error: &str) -> ImportedHistory {
    read(&format!(
        "{{:process 0 :type :invoke :f :write :value 1}}\n{{:process 0 :type :ok :f :write :value 1}}\n\
         {{:process 1 :type :invoke :f :cas :value [1 2]}}\n{{:process 1 :type :fail :f :cas :value [1 2] :error {error}}}\n\
         {{:process 0 :type :invoke :f :read :value nil}}\n{{:process 0 :type :ok :f :read :value 1}}\n"
    ))
}

#[test]
fn a_failure_that_names_its_cause_is_a_refusal() {
    for error in [
        "[:precondition-failed \"expected 1, but had 3\"]",
        "[:key-does-not-exist \"not found\"]",
    ] {
        let import = failed_for(error);
        assert!(has_remark(&import, "refused", ": 1"));
        assert_eq!(
            sentences(&import),
            [
                "Stale read: client 1's compare-and-set from 1 to 2 was refused, although key register held 1."
            ]
        );
    }
    for error in [
        "[:temporarily-unavailable \"no leader\"]",
        ":timeout",
        ":precondition-failed",
        "[:precondition-failed \"version 7 is not the latest\"]",
        "nil",
        "22",
    ] {
        let import = failed_for(error);
        assert!(
            has_remark(&import, "failures_say_nothing", ": 1;"),
            "{error}"
        );
        assert_eq!(outcome(&import), Outcome::Valid, "{error}");
    }
    let log = "0 :invoke :write 1\n0 :ok :write 1\n1 :invoke :cas [1 2]\n\
        1 :fail :cas [1 2] [:precondition-failed \"expected 1, but had 3\"]\n";
    assert_eq!(outcome(&read(log)), Outcome::Violated);
}

#[test]
fn plain_lines_name_the_cause_of_a_failure_too() {
    let lines = r#"{"type":"invoke","client":"c1","f":"write","value":1}
{"type":"ok","client":"c1"}
{"type":"invoke","client":"c2","f":"cas","expected":1,"value":2}
{"type":"fail","client":"c2","error":"precondition-failed"}
{"type":"invoke","client":"c1","f":"read"}
{"type":"ok","client":"c1","value":1}
"#;
    assert_eq!(outcome(&read(lines)), Outcome::Violated);
    let unexplained = lines.replace("precondition-failed", "timeout");
    assert_eq!(outcome(&read(&unexplained)), Outcome::Valid);
}

#[test]
fn absence_does_not_contradict_a_compare_and_set_from_nothing() {
    let refused = |error: &str| {
        read(&format!(
            "0 :invoke :read nil\n0 :ok :read nil\n1 :invoke :cas [nil 2]\n1 :fail :cas [nil 2] {error}\n"
        ))
    };
    let absent = refused(":key-does-not-exist");
    assert_eq!(outcome(&absent), Outcome::Valid);
    assert!(has_remark(&absent, "failures_say_nothing", ": 1;"));
    let held = refused("[:precondition-failed \"expected nil, but had 3\"]");
    assert_eq!(outcome(&held), Outcome::Violated);
}

#[test]
fn deletes_are_described_as_deletes() {
    let lines = "{:process 0 :type :invoke :f :write :value 1}\n{:process 0 :type :ok :f :write}\n\
         {:process 1 :type :invoke :f :delete}\n{:process 1 :type :ok :f :delete}\n\
         {:process 0 :type :invoke :f :read}\n{:process 0 :type :ok :f :read :value 1}\n";
    assert_eq!(
        sentences(&read(lines)),
        ["Stale read: client 0 read 1 for key register after client 1's delete was acknowledged."]
    );
}

#[test]
fn a_zero_that_is_found_before_any_write_and_written_by_nobody_was_there_at_first() {
    let first = "0 :invoke :read nil\n0 :ok :read 0\n0 :invoke :write 1\n0 :ok :write 1\n";
    let import = read(first);
    assert!(
        has_remark(&import, "initial", "hold 0 at"),
        "{:?}",
        import.remarks
    );
    let later = |lines: &str| outcome(&read(&format!("{first}{lines}")));
    assert_eq!(
        later("0 :invoke :read nil\n0 :ok :read 1\n"),
        Outcome::Valid
    );
    assert_eq!(
        later("0 :invoke :read nil\n0 :ok :read 0\n"),
        Outcome::Violated
    );
    assert_eq!(
        later("0 :invoke :read nil\n0 :ok :read 8\n"),
        Outcome::Violated
    );
    // A value that appears only after a write is no initial one.
    let late = "0 :invoke :write 1\n0 :ok :write 1\n0 :invoke :read nil\n0 :ok :read 0\n";
    assert_eq!(outcome(&read(late)), Outcome::Violated);
}

#[test]
fn no_initial_value_is_chosen_to_avoid_a_violation() {
    let lines = |last: u8| {
        format!(
            "0 :invoke :write 0\n1 :invoke :read nil\n1 :ok :read 0\n1 :invoke :write 1\n1 :ok :write 1\n\
             1 :invoke :read nil\n1 :ok :read 0\n0 :ok :write 0\n1 :invoke :read nil\n1 :ok :read {last}\n"
        )
    };
    for (last, expected, initial) in [
        (0, Outcome::Violated, "null"),
        (1, Outcome::Violated, "null"),
    ] {
        let import = read(&lines(last));
        assert_eq!(outcome(&import), expected);
        assert!(
            has_remark(&import, "initial", &format!("hold {initial} at")),
            "{:?}",
            import.remarks
        );
    }
}

#[test]
fn any_number_of_colons_and_blanks_may_precede_a_function() {
    let name = ": ".repeat(100_000) + "Write ";
    let import = read(&format!(
        r#"{{"type":"invoke","client":1,"f":"{name}","value":1}}"#
    ));
    assert_eq!(import.error, None);
}

#[test]
fn a_compare_and_set_may_name_its_key_beside_its_values() {
    let lines = |found: &str| {
        format!(
            "0 :invoke :write [:x 1]\n0 :ok :write [:x 1]\n1 :invoke :cas [:x 1 2]\n1 :ok :cas [:x 1 2]\n\
             0 :invoke :read [:x nil]\n0 :ok :read [:x {found}]\n"
        )
    };
    assert_eq!(outcome(&read(&lines("2"))), Outcome::Valid);
    assert_eq!(outcome(&read(&lines("1"))), Outcome::Violated);
}

#[test]
fn other_encodings_and_other_objects_are_refused() {
    let write = b"{:process 0 :type :invoke :f :write :value \"\xe4\"}\n";
    let refused = |bytes: &[u8]| {
        import(bytes, "given", &Options::default())
            .unwrap_err()
            .to_string()
    };
    assert!(
        refused(write).contains("line 1: expected UTF-8"),
        "{}",
        refused(write)
    );
    let log = b"0 :invoke :write \"\xe4\"\n0 :ok :write \"\xe4\"\n";
    assert!(refused(log).contains("UTF-8"), "{}", refused(log));
    let unknown = b"{:process 0 :type :invoke :f :juggle :value 9}\n";
    assert!(refused(unknown).contains("another object"));
    let transaction = read("{:process 0 :type :invoke :f :read :value [[:r 9 nil]]}\n");
    assert!(matches!(transaction.history, AnyHistory::Transactions(_)));
}

#[test]
fn a_log_may_begin_with_the_command_that_wrote_it() {
    let log =
        "# lein run test\n0 :invoke :write 1\n0 :ok :write 1\n0 :invoke :read nil\n0 :ok :read 1\n";
    assert_eq!(outcome(&read(log)), Outcome::Valid);
}

#[test]
fn registers_may_name_the_node_of_a_request() {
    let lines = r#"{"type":"invoke","client":"c1","node":"n1","f":"write","key":"x","value":1}
{"type":"ok","client":"c1"}
{"type":"invoke","client":"c1","node":"n2","f":"read","key":"x"}
{"type":"ok","client":"c1","value":1}
"#;
    assert_eq!(outcome(&read(lines)), Outcome::Valid);
    let stale = lines.replace(
        "\"client\":\"c1\",\"value\":1}\n",
        "\"client\":\"c1\",\"value\":2}\n",
    );
    assert_eq!(outcome(&read(&stale)), Outcome::Violated);
}
