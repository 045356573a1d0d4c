//! Built-in models keep what they have seen, and follow or try the conventions in which stores differ.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::fmt::Write;

use crate::support::histories::{edn, verify, verify_confirmed};

#[test]
fn models_keep_what_they_have_seen() {
    for (model, history, right, wrong) in [
        (
            "revisioned",
            "1 put :value 1 > :ok :etag \"\\\"a\\\"\"; 1 put :value 2 :if-match X > :ok :status 412",
            "\"b\"",
            "\"a\"",
        ),
        (
            "revisioned",
            "1 put :value 1 > :ok :revision 4; 1 put :value 2 :if-version X > :ok",
            "4.0",
            "5.0",
        ),
        (
            "revisioned",
            "1 put :value 1 > :ok :revision 7; 1 delete > :ok :revision 8; 1 put :value 1 > :ok :revision X",
            "9",
            "8",
        ),
        (
            "revisioned",
            "1 put :value 1 > :ok :revision 7; 1 put :value 2 > :ok; 1 put :value 3 > :ok :revision X",
            "9",
            "8",
        ),
        (
            "revisioned",
            "1 setnx :value 5 > :ok :reply 1; 1 del > :ok :reply X",
            "1",
            "0",
        ),
        (
            "revisioned",
            "1 put :value 1 > :ok :etag 5; 1 put :value 2 > :ok; 1 put :value X > :ok :etag 5",
            "1",
            "3",
        ),
        (
            "versioned",
            "1 put :value 1 :version 0 > :ok :err \"ErrMaybe\"; 1 get > :ok :value X",
            "1",
            "nil",
        ),
        (
            "mutex",
            "1 lock > :ok; 1 unlock :token 9 > :ok; 2 lock > :ok :token X",
            "10",
            "4",
        ),
        (
            "mutex",
            "1 lock > :ok :token \"a\"; 1 unlock :token X > :ok",
            "\"a\"",
            "\"b\"",
        ),
        (
            "mutex --field key=name",
            "1 lock :name 1 > :ok :key 7; 1 lock :name 2 > :ok :key 8; 1 unlock :key X > :ok; 2 lock :name 1 > :ok",
            "7",
            "8",
        ),
        (
            "counter",
            "1 incr > :ok :value 1; 1 incr > :ok :value X",
            "2",
            "3",
        ),
        (
            "multi-register",
            "1 write :value {:y nil} > :ok; 1 read > :ok :value {:x 0 :y X}",
            "nil",
            "0",
        ),
    ] {
        for (part, code) in [(right, 0), (wrong, 1)] {
            verify(
                "memory",
                &edn(&history.replace('X', part)),
                &format!("--model {model}"),
            )
            .expect(code, &[]);
        }
    }
}

/// Checks that a history is unknown, that its report names an option, and that both suggestions settle it.
fn assert_disagree(history: &str, option: &str) {
    let text = edn(history);
    let output = verify("disagree", &text, "--format json").expect(3, &[option]);
    for (before, after, code) in [("violated with ", " (", 1), ("but not with ", ";", 0)] {
        let flags = output.stdout.split(before).nth(1).unwrap();
        let flags = flags.split(after).next().unwrap();
        verify_confirmed("disagree", &text, flags).expect(code, &[]);
    }
}

#[test]
fn readings_that_disagree_give_unknown_and_the_options_for_both() {
    let created = "1 put :key 1 :value 1 :expected-version 0 > :ok :succeeded true :revision 1";
    let rejected = |sign| {
        format!(
            "1 write :value 1 > :ok :reply \"STORED\"; 1 write :value 2 > :ok {sign}; 1 read > :ok :value 1"
        )
    };
    for (history, option) in [
        (
            "1 put :value 1 > :ok :version 0; 1 put :value 2 :if-version 0 > :ok :version 1",
            "versions-from-zero",
        ),
        (
            &format!("{created}; 1 delete :key 1 > :ok; {created}"),
            "versions-restart",
        ),
        (
            &format!(
                "{created}; 1 delete :key 1 > :ok :revision 2; \
                 1 put :key 1 :value 2 :expected-version 2 > :ok :succeeded true"
            ),
            "deletes-have-versions",
        ),
        (
            &format!(
                "{created}; 1 put :key 2 :value 2 > :ok :revision 2; \
                 1 get :key 1 > :ok :value 1 :revision 2"
            ),
            "store-revision",
        ),
        (
            &format!(
                "{created}; \
                 1 txn :compare [{{:key 1 :mod_revision 0}}] :success [{{:put {{:value 2}}}}] > :ok"
            ),
            "omits-false",
        ),
        (
            "1 incrby :value 2 > :ok :reply 0; 1 incrby :value 2 > :ok :reply 2",
            "returns-old-value",
        ),
        (
            "1 incrby :value 2 > :ok :reply 1; 1 get > :ok :value 2",
            "returns-no-value",
        ),
        (
            "1 lock > :ok :result 1; 2 lock > :ok :result 0",
            "zero-is-false",
        ),
        (&rejected(":code 409"), "rejected=code=409"),
        (&rejected(":conflict true"), "rejected=conflict=true"),
        (
            &rejected(":reply \"NOT_STORED\""),
            "rejected=reply=NOT_STORED",
        ),
        (
            "1 write :value 1 :pk 1 > :ok; 1 read :pk 2 > :ok :value nil",
            "--field key=pk",
        ),
        ("1 lock > :ok; 1 lock > :ok", "reentrant"),
        (
            "1 write :value 1 :options {:cas 0} > :ok; 2 write :value 2 :options {:cas 0} > :ok; \
             1 read > :ok :value 2",
            "--model revisioned",
        ),
        (
            "1 lock :value [1 nil] > :ok; 1 unlock :value [2 nil] > :ok",
            "--keyed yes",
        ),
        (
            "1 put :value 1 > :ok :etag \"a\" :version 9; 1 put :value 2 :if-match \"a\" > :ok",
            "--field version=etag",
        ),
        (
            "1 write :value 1 > :ok :revision 5; 1 write :value 2 > :ok :revision 4; \
             1 read > :ok :value 2",
            "--object register",
        ),
        (
            "1 append :value [1 2] :expected-revision \"no_stream\" > :ok; \
             1 append :value 3 :expected-revision 1 > :ok",
            "--convention versions-from-zero",
        ),
    ] {
        assert_disagree(history, option);
    }
}

#[test]
fn a_set_may_answer_with_a_count_or_its_element() {
    for [yes, no] in [["1", "0"], ["9", "nil"]] {
        let history = |second| {
            edn(&format!(
                "1 remove :value 9 > :ok :result {no}; 1 add :value 9 > :ok; \
                 1 remove :value 9 > :ok :result {yes}; 1 remove :value 9 > :ok :result {second}"
            ))
        };
        verify("answers", &history(no), "").expect(0, &[]);
        verify("answers", &history(yes), "").expect(3, &["returns-no-value"]);
        verify("answers", &history(yes), "--convention usual").expect(1, &[]);
    }
    let void = "1 add :value 9 > :ok :result nil; 1 remove :value 9 > :ok :result nil; 1 contains :value 9 > :ok :result 0";
    verify("answers", &edn(void), "").expect(0, &[]);
    let table = "op,value,result,start,end\nset,a,OK,1,2\nset,b,None,3,4\nget,,b,5,6\n";
    verify("answers", table, "--outcome rejected=result=None").expect(1, &[]);
}

#[test]
fn a_set_that_rejects_operations_says_whether_it_has_changed() {
    let table = "op,value,result,start,end\nadd,1,Ok,1,2\nadd,1,Err,3,4\nadd,X,5,6\n";
    let flags = "--model set --convention usual --outcome rejected=result=Err";
    for (last, code) in [("1,Err", 0), ("2,Ok", 0), ("1,Ok", 1), ("2,Err", 1)] {
        verify("rejecting", &table.replace('X', last), flags).expect(code, &[]);
    }
}

#[test]
fn an_attempt_on_a_lock_may_fail_by_returning_nothing() {
    let history = "1 try-lock > :ok :value {:version 1}; 2 try-lock > :ok :value X; \
                   1 unlock > :ok :value nil; 2 try-lock > :ok :value {:version 3}";
    let [right, wrong] = ["nil", "{:version 2}"].map(|value| edn(&history.replace('X', value)));
    for flags in ["--model mutex", "--field token=value.version"] {
        let declared = format!("{flags} --convention null-is-false");
        verify("nothing", &right, flags).expect(3, &["null-is-false"]);
        verify("nothing", &right, &declared).expect(0, &[]);
        verify("nothing", &wrong, &declared).expect(1, &[]);
    }
}

#[test]
fn the_tag_that_reads_return_for_an_absent_key_means_absent() {
    let history = r#"1 get > :ok :value nil :etag "none"; 1 put :value 1 :if-match "none" > :ok :etag "a";
        2 put :value 2 :if-match "none" > :ok X"#;
    verify("tag", &edn(&history.replace('X', ":status 412")), "").expect(0, &[]);
    verify("tag", &edn(&history.replace('X', ":status 200")), "").expect(1, &[]);
}

#[test]
fn a_tag_may_name_the_version_zero() {
    let history = r#"1 put :value 1 > :ok :revision "0"; 1 put :value 2 :if-match "0" > :ok :revision "1";
        2 put :value 3 :if-match "X" > :ok :revision "2""#;
    let option = "--convention versions-from-zero";
    verify("first", &edn(&history.replace('X', "1")), "").expect(3, &[option]);
    verify("first", &edn(&history.replace('X', "1")), option).expect(0, &[]);
    verify("first", &edn(&history.replace('X', "0")), option).expect(1, &[]);
}

#[test]
fn a_key_of_a_model_may_exist_before_the_history() {
    let history = |read: &str| {
        edn(&format!(
            "1 put :key 1 :value 1 :if-version 4 > :ok :version 5; 1 get :key 2 > :ok :value 70 :version 3; \
             1 get :key 3 > :ok :value nil; 2 get {read}"
        ))
    };
    let [model, option] = ["--model revisioned", "--convention preloaded"];
    let same = ":key 2 > :ok :value 70 :version 3";
    verify("preloaded", &history(same), model).expect(3, &[option]);
    verify("preloaded", &history(same), &format!("{model} {option}")).expect(0, &[]);
    for wrong in [
        ":key 2 > :ok :value 71 :version 3",
        ":key 2 > :ok :value 70 :version 4",
        ":key 2 > :ok :value nil",
        ":key 1 > :ok :value 70",
        ":key 3 > :ok :value 70",
    ] {
        verify("preloaded", &history(wrong), model).expect(1, &[]);
    }
}

#[test]
fn a_model_compares_values_if_the_store_has_no_versions() {
    let history = "1 setnx :value 9 > :ok; 1 cas :expected 9 :value 4 > :ok; 1 put :value 2 > :info; \
                   2 cas :expected 2 :value 7 > :ok; 2 cas :expected X";
    for (last, code) in [
        ("7 :value 1 > :ok", 0),
        ("4 :value 1 > :ok :swapped false", 0),
        ("4 :value 1 > :ok", 1),
        ("nil :value 1 > :ok", 1),
        ("7 :value 1 > :ok :swapped false", 1),
    ] {
        verify(
            "values",
            &edn(&history.replace('X', last)),
            "--model revisioned",
        )
        .expect(code, &[]);
    }
    let version = edn(
        r#"1 put :value "a" > :ok; 1 cas :expected 1 :value "b" > :ok; 1 get > :ok :value "b""#,
    );
    verify("values", &version, "--model revisioned").expect(0, &[]);
    let unwritten = edn("1 setnx :value 9 > :ok; 1 cas :expected 8 :value 4 > :ok");
    let [value, version] = ["--field expected=expected", "--field condition=expected"];
    verify("values", &unwritten, "--model revisioned").expect(3, &[value, version]);
    for (option, code) in [(value, 1), (version, 0)] {
        verify(
            "values",
            &unwritten,
            &format!("--model revisioned {option}"),
        )
        .expect(code, &[]);
    }
    let put = edn("1 put :value 1 > :ok; 1 put :value 2 :expected 3 > :ok");
    verify("values", &put, &format!("--model revisioned {value}")).expect(1, &[]);
    let nested = edn(
        "1 put :value 1 > :ok; 1 put :value 2 :expected {:exists true} > :ok; \
         1 put :value 3 :expected {:held X} > :ok; 1 get > :ok :value 3",
    );
    for model in ["", "--model revisioned"] {
        let flags =
            format!("{model} --field expected=expected.held --field ignore=expected.exists");
        verify("values", &nested.replace('X', "2"), &flags).expect(0, &[]);
        verify("values", &nested.replace('X', "1"), &flags).expect(1, &[]);
    }
}

#[test]
fn a_star_may_require_an_absent_key() {
    let history = edn(
        r#"1 put :value 1 :base "*" > :ok :etag "a"; 1 put :value 2 :base "a" > :ok :etag "b";
        1 put :value 3 :base X > :ok :etag "c""#,
    );
    let [condition, text] = [
        "--model revisioned --field condition=base",
        "--field if-absent=base=*",
    ];
    let convention = "--convention star-is-absent";
    let [right, wrong, again] = [r#""b""#, r#""a""#, r#""*""#].map(|tag| history.replace('X', tag));
    verify("star", &right, condition).expect(3, &[convention]);
    verify("star", &right, text).expect(2, &["--field condition=base"]);
    for option in [text, convention] {
        for (history, code) in [(&right, 0), (&wrong, 1), (&again, 1)] {
            verify("star", history, &format!("{condition} {option}")).expect(code, &[]);
        }
    }
}

#[test]
fn a_refused_attempt_may_show_that_a_lock_is_held() {
    let option = "--convention fails-only-if-held";
    for (before, code) in [
        ("1 acquire > :ok", 0),
        ("1 acquire > :info", 0),
        ("1 acquire > :ok; 1 release > :info", 0),
        ("1 acquire > :ok; 1 release > :ok", 1),
    ] {
        let history = edn(&format!(
            "3 acquire > :ok; 3 release > :ok; {before}; 2 acquire > :ok :acquired false"
        ));
        verify("held", &history, "--model mutex").expect(0, &["fails-only-if-held"]);
        verify("held", &history, &format!("--model mutex {option}")).expect(code, &[]);
    }
}

#[test]
fn a_set_may_answer_with_an_exit_code() {
    let history = edn(
        "1 contains :value 1 > :ok :rc 1; 1 add :value 1 > :ok :rc 0; 1 add :value 1 > :ok :rc 1; 1 contains :value 1 > :ok :rc X",
    );
    let [right, wrong] = ["0", "1"].map(|code| history.replace('X', code));
    verify("exit", &right, "--model set --field output=rc").expect(3, &["zero-is-true"]);
    for flags in [
        "--field output=rc --convention zero-is-true",
        "--outcome rejected=rc=1 --outcome ok=rc=0",
        "--field output=rc --outcome rejected=rc=1 --convention zero-is-true",
    ] {
        verify("exit", &right, &format!("--model set {flags}")).expect(0, &[]);
        verify("exit", &wrong, &format!("--model set {flags}")).expect(1, &[]);
    }
}

#[test]
fn a_report_says_what_a_lock_allows_by_definition() {
    verify(
        "defined",
        &edn("1 lock > :ok; 1 lock > :ok"),
        "--model mutex",
    )
    .expect(1, &["--convention reentrant"]);
    let history = edn("1 unlock > :info; 2 lock > :ok; 3 lock > :ok");
    verify("defined", &history, "--model mutex").expect(0, &["--model owned-mutex"]);
    verify("defined", &history, "--model owned-mutex").expect(1, &[]);
}

#[test]
fn a_condition_may_wrap_its_number() {
    let history = edn(
        r#"1 put :value 1 > :ok :version 4; 1 put :value 2 :if-match "revision=X" > :ok :version 5"#,
    );
    let falling = edn(
        r#"1 put :value 1 > :ok :version 4; 1 put :value 2 :if-version "rev=4" > :ok :version 2"#,
    );
    verify("wrapped", &falling, "--model revisioned").expect(1, &[]);
    let other = history.replace("revision=X", "bogus-4");
    verify("wrapped", &other, "--model revisioned").expect(3, &["condition=if-match"]);
    verify(
        "wrapped",
        &other,
        "--model revisioned --field condition=if-match",
    )
    .expect(1, &[]);
    for (number, code) in [("4", 0), ("3", 1)] {
        verify(
            "wrapped",
            &history.replace('X', number),
            "--model revisioned",
        )
        .expect(code, &[]);
    }
}

#[test]
fn a_rejection_may_show_that_a_key_exists() {
    let option = "--model revisioned --convention reports-missing";
    for (between, code) in [("put :value 2 > :ok", 0), ("delete > :ok", 1)] {
        let history = edn(&format!(
            "1 put :value 1 > :ok :version 4; 1 {between}; 1 put :value 3 :if-version 4 > :ok :status 412"
        ));
        verify("exists", &history, "--model revisioned").expect(0, &[]);
        verify("exists", &history, option).expect(code, &[]);
    }
}

#[test]
fn reads_say_which_timed_out_operations_took_effect() {
    for (model, function) in [("stream", "append"), ("set", "add")] {
        let mut history = String::new();
        for value in 0..60 {
            write!(history, "{value} {function} :value {value} > :info;").unwrap();
        }
        write!(
            history,
            "60 read > :ok :value {:?}",
            (0..60).step_by(2).rev().collect::<Vec<_>>()
        )
        .unwrap();
        verify(
            "timeouts",
            &edn(&history),
            &format!("--model {model} --budget-steps 100000"),
        )
        .expect(0, &[]);
    }
}

#[test]
fn a_late_read_says_how_concurrent_changes_of_a_set_were_ordered() {
    let mut history = String::new();
    for value in 0..60 {
        for kind in ["invoke", "ok"] {
            for (process, function) in [(1, "add"), (2, "remove")] {
                writeln!(
                    history,
                    "{{:process {process} :type :{kind} :f :{function} :value {value}}}"
                )
                .unwrap();
            }
        }
    }
    let even: Vec<_> = (0..60).step_by(2).collect();
    history += &edn(&format!("3 read > :ok :value {even:?}"));
    let options = "--model set --budget-steps 100000";
    verify("settled", &history, options).expect(0, &[]);
    verify(
        "settled",
        &(history + &edn("3 contains :value 7 > :ok :result true")),
        options,
    )
    .expect(1, &[]);
}

#[test]
#[cfg(target_os = "linux")]
fn a_lack_of_memory_is_a_message() {
    let script =
        "ulimit -d 100000; (printf '{\"type\":\"'; head -c 200000000 /dev/zero) | \"$0\" verify -";
    let mut shell = std::process::Command::new("sh");
    crate::support::CommandOutput::capture(shell.args([
        "-c",
        script,
        env!("CARGO_BIN_EXE_sibcheck"),
    ]))
    .expect(5, &["out of memory"]);
}

#[test]
fn a_condition_may_name_the_next_version() {
    for (model, function) in [("versioned", "put"), ("stream", "append")] {
        let history = edn(&format!(
            "1 {function} :value 1 :seq 1 > :ok; 1 {function} :value 2 :seq X > :ok"
        ));
        let flags = format!("--model {model} --field condition=seq");
        let option = "--convention names-next-version";
        verify("next", &history.replace('X', "2"), &flags).expect(3, &[option]);
        for (next, code) in [("2", 0), ("1", 1), ("3", 1)] {
            verify(
                "next",
                &history.replace('X', next),
                &format!("{flags} {option}"),
            )
            .expect(code, &[]);
        }
    }
}

#[test]
fn a_rejected_test_of_a_set_hides_no_answer() {
    let history = edn(
        "1 add :value 1 > :ok; 1 contains :value 1 > :ok :success false; 1 contains :value 1 > :ok :result X",
    );
    for (answer, code) in [("true", 0), ("1", 0), ("false", 1), ("0", 1)] {
        verify("hidden", &history.replace('X', answer), "--model set").expect(code, &[]);
    }
}

#[test]
fn a_put_may_require_that_its_key_exists() {
    let history = edn(
        r#"1 put :value 1 :mode "NX" > :ok; 1 BETWEEN > :ok; 1 put :value 2 :mode "XX" > :ok :status END"#,
    );
    let flags = "--field if-absent=mode=NX --field if-present=mode=XX --model revisioned";
    for (between, status, code) in [
        ("put :value 3", "200", 0),
        ("delete", "412", 0),
        ("delete", "200", 1),
        ("put :value 3", "412", 1),
    ] {
        verify(
            "present",
            &history.replace("BETWEEN", between).replace("END", status),
            flags,
        )
        .expect(code, &[]);
    }
}

#[test]
fn one_release_may_free_a_lock_that_was_renewed() {
    let history = edn("1 lock > :ok; 1 lock > :ok; 1 unlock > :ok; 2 lock > :ok");
    verify("renewed", &history, "").expect(3, &["--convention renewable"]);
    verify("renewed", &history, "--convention renewable").expect(0, &[]);
    verify("renewed", &history, "--model mutex --convention reentrant").expect(3, &["renewable"]);
    verify("renewed", &history, "--convention reentrant,usual").expect(1, &["2 times"]);
    let stolen = edn("1 lock > :ok; 1 lock > :ok; 2 lock > :ok");
    verify("renewed", &stolen, "--convention renewable").expect(1, &[]);
}

#[test]
fn a_weak_tag_need_not_match_a_strong_one() {
    let history = edn(
        r#"1 put :value 1 > :ok :etag "X\"a\""; 1 put :value 2 :if-match "W/\"a\"" > :ok :status 412"#,
    );
    for (prefix, code) in [("", 0), ("W/", 1)] {
        verify("weak", &history.replace('X', prefix), "--model revisioned").expect(code, &[]);
    }
}

#[test]
fn one_convention_rules_out_no_other() {
    let history =
        edn("1 get > :ok :value 7 :version 0; 1 put :value 1 :if-version 0 > :ok :version 1");
    let flags = "--model revisioned --convention preloaded";
    verify("other", &history, flags).expect(3, &["versions-from-zero"]);
    verify("other", &history, &format!("{flags},versions-from-zero")).expect(0, &[]);
    verify("other", &history, &format!("{flags},usual")).expect(1, &[]);
}

#[test]
fn an_append_may_expect_any_length() {
    for (condition, flags, code) in [
        (":expected-offset -1", "", 3),
        (":expected-offset -1", "--convention minus-one-is-any", 0),
        (":expected-offset 7 :any true", "--field force=any", 0),
        (":expected-offset 7", "", 1),
    ] {
        let history = edn(&format!(
            "1 append :value 1 :expected-offset 0 > :ok; 1 append :value 2 {condition} > :ok"
        ));
        verify("any", &history, &format!("--model stream {flags}")).expect(code, &[]);
    }
}

#[test]
fn a_put_that_needs_its_key_may_be_rejected_for_its_version() {
    let history = edn(
        "1 put :value 1 > :ok :version 4; 1 put :value 2 :xx true :if-version 3 > :ok :status 412; 1 get > :ok :value 1",
    );
    verify("both", &history, "--model revisioned --field if-present=xx").expect(0, &[]);
}

#[test]
fn arguments_that_are_named_like_times_are_read() {
    for (owner, code) in [("a", 0), ("b", 1)] {
        let history = edn(&format!(
            r#"1 lock :call {{:owner "a"}} > :ok; 2 unlock :call {{:owner "{owner}"}} > :ok"#
        ));
        for name in ["call", "start", "end"] {
            verify(
                "call",
                &history.replace("call", name),
                "--model owned-mutex",
            )
            .expect(code, &[]);
        }
    }
    let records = r#"{"Input":{"op":"append","value":[1,2]},"Call":0,"Output":{},"Return":5}
        {"Input":{"op":"read","start":1},"Call":10,"Output":{"value":[2]},"Return":15}"#;
    verify("start", records, "--model stream --field from=start").expect(0, &[]);
}

#[test]
fn a_release_just_in_case_may_do_nothing() {
    let history = edn("1 lock > :ok; 2 lock > :X; 2 unlock > :ok; 3 lock > :Y; 1 unlock > :ok");
    let history = |second, third| history.replace('X', second).replace('Y', third);
    let (model, convention) = ("--model owned-mutex", "--convention ignores-other-releases");
    verify("idle", &history("info", "fail"), model).expect(3, &[convention]);
    verify("idle", &history("fail", "fail"), model).expect(1, &[]);
    verify("idle", &history("info", "ok"), model).expect(1, &[]);
    verify(
        "idle",
        &history("fail", "fail"),
        &format!("{model} {convention}"),
    )
    .expect(0, &[]);
    verify(
        "idle",
        &history("fail", "ok"),
        &format!("{model} {convention}"),
    )
    .expect(1, &[]);
}

#[test]
fn a_stream_may_return_its_version() {
    let history =
        edn("1 version > :ok :value nil; 1 append :value 7 > :ok; 1 version > :ok :value X");
    for (convention, right, wrong) in [("usual", "1", "0"), ("versions-from-zero", "0", "1")] {
        let flags = format!("--model stream --convention {convention}");
        verify("version", &history.replace('X', right), &flags).expect(0, &[]);
        verify("version", &history.replace('X', wrong), &flags).expect(1, &[]);
    }
}

#[test]
fn a_set_whose_changes_always_return_true_may_say_nothing() {
    let history = edn(
        "1 add :value 4 > :ok :result true; 1 add :value 4 > :ok :result true; 1 add :value 4 > :ok :result X",
    );
    let (always, once) = (history.replace('X', "true"), history.replace('X', "false"));
    verify("constant", &always, "--model set").expect(3, &["--convention returns-no-value"]);
    verify("constant", &always, "--model set --convention usual").expect(1, &[]);
    let read = always + &edn("1 read > :ok :value [4]");
    verify(
        "constant",
        &read,
        "--model set --convention returns-no-value",
    )
    .expect(0, &[]);
    verify("constant", &once, "--model set").expect(1, &[]);
}

#[test]
fn a_lock_with_a_holder_needs_owners() {
    let history = r#"{"pid":1,"op":"acquire","start":1,"end":2,"status":"ok"}
        {"pid":2,"op":"acquire","start":3,"end":4,"status":"X"}
        {"pid":2,"op":"release","start":5,"end":6,"status":"ok"}"#;
    let (flags, owner) = ("--model mutex --convention renewable", "--field owner=pid");
    verify("holder", &history.replace('X', "ok"), flags).expect(3, &["--field owner=PATH"]);
    verify(
        "holder",
        &history.replace('X', "ok"),
        &format!("{flags} {owner}"),
    )
    .expect(1, &[]);
    verify(
        "holder",
        &history.replace('X', "timeout"),
        &format!("{flags} {owner}"),
    )
    .expect(3, &["ignores-other-releases"]);
}

#[test]
fn a_preloaded_value_may_be_written_again() {
    for (first, flags) in [
        ("cas :value 2 :expected 7 > :ok", ""),
        (
            "put :value 2 > :ok :result 7",
            "--convention returns-old-value",
        ),
    ] {
        let history = edn(&format!(
            "1 {first}; 1 put :value 7 > :ok :result 2; 1 get > :ok :value 7"
        ));
        verify("again", &history, &format!("--model revisioned {flags}")).expect(3, &["preloaded"]);
    }
    for last in [":ok", ":info"] {
        let history = edn(&format!(
            "1 get > :ok :value 7; 1 get > :ok :value X; 1 put :value 2 > :ok; 1 put :value 7 > {last}"
        ));
        let (right, wrong) = (history.replace('X', "7"), history.replace('X', "2"));
        let flags = "--model revisioned --convention preloaded";
        verify("again", &right, "--model revisioned").expect(3, &["preloaded"]);
        verify("again", &right, flags).expect(0, &[]);
        verify("again", &wrong, flags).expect(1, &[]);
    }
}

#[test]
fn a_counter_may_be_preloaded() {
    let history = edn("1 add :value 2 > :ok; 1 read > :ok :value 3");
    verify("start", &history, "--model counter")
        .expect(1, &["starts at 0", "--convention preloaded"]);
    let preloaded = "--model counter --convention preloaded";
    verify("start", &history, preloaded).expect(0, &[]);
    for (last, open, code) in [(12, 3, 0), (11, 1, 1)] {
        let results = (2..12).chain([last]);
        let steps = results.map(|result| format!("1 increment-and-get > :ok :value {result}"));
        let history = edn(&steps.collect::<Vec<_>>().join("; "));
        verify("start", &history, "--model counter").expect(open, &["preloaded"]);
        verify("start", &history, preloaded).expect(code, &[]);
        verify("start", &history, "--model counter --convention usual").expect(1, &[]);
    }
}

#[test]
fn a_named_owner_is_not_compared_with_a_client() {
    for (client, code) in [(1, 0), (2, 1)] {
        let history = edn(&format!(
            "1 lock :owner 77 > :ok; {client} unlock > :ok; 2 lock :owner 1 > :ok"
        ));
        verify("owner", &history, "--model owned-mutex").expect(code, &[]);
    }
    let history = edn("1 lock :owner 77 > :ok; 2 unlock :owner 77 > :ok");
    verify("owner", &history, "--model owned-mutex").expect(0, &[]);
}
