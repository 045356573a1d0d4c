//! `verify` ignores a field unless its name raises a question, and all commands give a file the same verdict.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::fs;

use sibcheck::testing::Check;

use crate::support::{
    empty_folder,
    histories::{edn, verify},
    run_line,
};

#[test]
fn everyday_fields_change_no_verdict() {
    for (name, [usual, other]) in [
        ("level", ["\"info\"", "\"warn\""]),
        ("trace_id", ["\"2013867\"", "\"3575e01\""]),
        ("phase", ["\"kept\"", "\"dropped\""]),
        ("redirected", ["false", "true"]),
        ("epoch", ["2", "3"]),
        ("base_version", ["\"1.2.0\"", "\"1.2.0\""]),
        ("applied", ["0", "1"]),
        ("cas", ["false", "false"]),
        ("version", ["\"2.3.0\"", "\"2.4.0\""]),
        ("version", ["2", "2"]),
        ("revision", ["4", "7"]),
    ] {
        for (value, field, code) in [(2, other, 0), (1, usual, 1)] {
            let history = edn(&format!(
                "1 write :value 1 > :ok :{name} {usual}; 1 write :value 2 > :ok :{name} {other}; \
                 2 read > :ok :value {value} :{name} {field}"
            ));
            verify("everyday", &history, "").expect(code, &[&format!("not used: {name}")]);
        }
    }
}

#[test]
fn a_detected_lock_is_violated_unless_it_has_a_lease() {
    for (field, code) in [(":trace 7", 1), (":ttl 30", 3)] {
        let history = edn(&format!("1 lock {field} > :ok; 2 lock {field} > :ok"));
        verify("lease", &history, "").expect(code, &[]);
        verify("lease", &history, "--model mutex").expect(1, &[]);
    }
}

#[test]
fn a_context_may_have_another_name() {
    for name in ["vclock", "causal_context"] {
        for (last, code) in [("[3]", 0), ("[1 3]", 1)] {
            let history = edn(&format!(
                r#"1 write :key 1 :value 1 > :ok; 2 write :key 1 :value 2 > :ok; 3 read :key 1 > :ok :siblings [1 2] :{name} "a";
                3 write :key 1 :value 3 :{name} "a" > :ok; 1 read :key 1 :final true > :ok :siblings {last} :{name} "b""#
            ));
            let option = format!("--field context={name}");
            verify("context", &history, &option).expect(code, &[]);
            if code == 0 {
                verify("context", &history, "").expect(3, &[&option]);
            } else {
                let unmerged = history.replace(last, "[1 2 3]");
                verify("context", &unmerged, "").expect(3, &[&option]);
            }
        }
    }
}

#[test]
fn a_name_from_the_table_is_a_question_that_its_role_settles() {
    for (history, option, code) in [
        (
            "1 lock > :ok :fencing 2; 1 unlock > :ok; 2 lock > :ok :fencing 1",
            "--field token=fencing",
            1,
        ),
        (
            "1 write :value 1 > :ok; 1 write :value 2 :create-only true > :ok; 1 read > :ok :value 2",
            "--field if-absent=create-only",
            1,
        ),
        (
            "1 write :value 1 :if-exists true > :ok; 1 read > :ok :value 1",
            "--model revisioned --field if-present=if-exists",
            1,
        ),
        (
            "1 put :value 1 > :ok :version 4; 1 put :value 2 :if-version 9 :force true > :ok :version 5",
            "--field force=force",
            0,
        ),
        (
            "1 write :value 1 > :ok; 1 write :value 2 > :ok :status \"dropped\"; 1 read > :ok :value 1",
            "--outcome 'rejected=status=dropped'",
            0,
        ),
    ] {
        verify("names", &edn(history), "").expect(3, &[option]);
        verify("names", &edn(history), option).expect(code, &[]);
    }
}

#[test]
fn a_history_without_values_is_not_valid() {
    let register = "1 write :value nil > :ok; 2 read > :ok :value nil";
    for (history, flags) in [
        (register, ""),
        (register, "--strongest"),
        (register, "--model revisioned"),
        (
            "1 write :key 1 :value nil > :ok; 2 read :key 1 :final true > :ok :siblings [{:value nil}]",
            "",
        ),
        (
            "1 txn :value [[:w 1 nil]] > :ok :value [[:w 1 nil]]; 2 txn :value [[:r 1 nil]] > :ok :value [[:r 1 nil]]",
            "",
        ),
    ] {
        verify("nulls", &edn(history), flags).expect(3, &[]);
    }
}

#[test]
fn replay_and_rust_tests_agree_with_verify() {
    let folder = empty_folder("questions-agree");
    let puts =
        "1 put :value 1 > :ok :version 1; 1 put :value 2 :expected-version 1 > :ok :version 2";
    for (history, code) in [
        (format!("{puts}; 2 get > :ok :value 2"), 0),
        (
            format!(
                "{puts}; 2 put :value 3 :expected-version 1 > :ok :version 3; 2 get > :ok :value 3"
            ),
            1,
        ),
        (
            "1 write :value 1 > :ok :reply \"EXISTS\"; 1 read > :ok :value 1".to_owned(),
            3,
        ),
    ] {
        let text = edn(&history);
        fs::write(folder.join("history.edn"), &text).unwrap();
        run_line(&folder, "verify history.edn").expect(code, &[]);
        run_line(&folder, "replay history.edn").expect(code, &[]);
        let problem = Check::new().history(text.as_bytes()).err();
        assert_eq!(
            problem.map(|problem| problem.to_string().contains("VIOLATED")),
            (code > 0).then_some(code == 1)
        );
    }
}

#[test]
fn conditions_that_no_model_can_read_leave_the_verdict_open() {
    let history = edn(
        r#"1 put :value "a" :expected-version 0 > :ok; 1 append :value "b" > :ok; 1 get > :ok :value "ab""#,
    );
    verify("unread", &history, "").expect(
        3,
        &[
            "conditions of puts were not checked",
            "this model has the functions",
        ],
    );
    verify("unread", &history, "--object register").expect(0, &[]);
}
