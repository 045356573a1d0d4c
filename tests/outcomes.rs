//! `verify` reads an outcome alike for every object, tries the readings that a file allows, and takes the user's roles.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::fmt::Write;

use crate::readings::{edn, verify};

#[test]
fn an_outcome_means_the_same_for_a_register_and_a_model() {
    // The exit codes if the second put does not show, and if it does.
    for (completion, codes) in [
        (":ok", [1, 0]),
        (":ok :status 200", [1, 0]),
        (":ok :success false", [0, 1]),
        (":ok :status 412", [0, 1]),
        (":ok :err \"ErrVersion\"", [0, 1]),
        (":ok :result \"failed\"", [0, 1]),
        (":ok :status 503", [0, 0]),
        (":ok :success false :err \"timeout\"", [0, 0]),
    ] {
        for (value, code) in [1, 2].into_iter().zip(codes) {
            let text = edn(&format!(
                "1 write :value 1 > :ok; 2 write :value 2 > {completion}; 1 read > :ok :value {value}"
            ));
            for flags in ["", "--model revisioned"] {
                verify("outcomes", &text, flags).expect(code, &[]);
            }
        }
    }
}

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
    let said = verify("disagree", &text, "--format json").expect(3, &[option]);
    for (before, after, code) in [("violated with ", " (", 1), ("but not with ", ";", 0)] {
        let flags = said.stdout.split(before).nth(1).unwrap();
        verify("disagree", &text, flags.split(after).next().unwrap()).expect(code, &[]);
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
        (&rejected(":code 409"), "--field status=code"),
        (&rejected(":conflict true"), "rejected=conflict=true"),
        (
            &rejected(":reply \"NOT_STORED\""),
            "rejected=reply=NOT_STORED",
        ),
        (
            "1 lock > :ok :busy false; 2 lock > :ok :busy true",
            "rejected=busy=true",
        ),
        (
            "1 write :value 1 :_id 1 > :ok; 1 read :_id 2 > :ok :value nil",
            "--field key=_id",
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
            "1 write :value 1 > :ok :gen 5; 1 write :value 2 :base 5 > :ok :gen 6; \
             1 write :value 3 :base 5 > :ok :gen 7; 1 read > :ok :value 3",
            "--field condition=base",
        ),
        (
            "1 write :value 1 > :ok :revision 5; 1 write :value 2 > :ok :revision 4; \
             1 read > :ok :value 2",
            "--object register",
        ),
        (
            "1 write :value 1 > :ok; 1 read > :ok :value 1 :stat {:version 0}; \
             1 write :value 2 :version 0 > :ok; 2 write :value 3 :version 0 > :ok",
            "--convention versions-from-zero --field condition=version",
        ),
        (
            "1 append :value [1 2] :expected-revision \"no_stream\" > :ok; \
             1 append :value 3 :expected-revision 1 > :ok",
            "--model stream --convention versions-from-zero",
        ),
    ] {
        assert_disagree(history, option);
    }
}

#[test]
fn a_declared_model_is_not_violated_by_the_fields_that_it_ignores() {
    for (model, history, options) in [
        (
            "counter",
            "1 add-and-get :by 5 > :ok :result 5; 1 get > :ok :result 5",
            "--field amount=by",
        ),
        (
            "mutex",
            "1 lock :name \"a\" > :ok :result 1; 2 lock :name \"b\" > :ok :result 1; 3 lock :name \"a\" > :ok :result 0",
            "--field key=name --convention zero-is-false",
        ),
        (
            "revisioned",
            "1 put :value 1 > :ok :result {:etag \"x\"}; 1 put :value 2 > :ok :result nil; 1 get > :ok :value 1",
            "--outcome 'rejected=result=null'",
        ),
        (
            "revisioned",
            "1 put :value 1 > :ok :rows 1; 1 put :value 2 > :ok :rows 0; 1 put :value 3 > :ok :errno 17; 1 get > :ok :value 1",
            "--outcome 'rejected=errno=17' --outcome 'rejected=rows=0'",
        ),
        (
            "revisioned --outcome missing=code=ABSENT",
            "1 get > :ok :code \"ABSENT\"; 1 put :value 1 > :ok; 1 put :value 2 > :ok :code \"STALE\"; 1 get > :ok :value 1",
            "--outcome 'rejected=code=STALE'",
        ),
        (
            "stream",
            "1 append :value 1 > :ok :exception \"Conflict\"; 1 append :value 2 > :ok; 1 read > :ok :value [2]",
            "--outcome 'rejected=exception=Conflict'",
        ),
        (
            "revisioned",
            "1 put :value 1 > :ok :version 0 :reply \"OK\"; 1 put :value 2 > :ok :reply \"BUSY\"; 1 get > :ok :value 1 :version 0",
            "--convention versions-from-zero --outcome 'rejected=reply=BUSY'",
        ),
        (
            "mutex --convention usual",
            "1 lock > :ok :result 0; 2 lock > :ok :result -1",
            "--outcome 'rejected=result=-1'",
        ),
    ] {
        let verify = |options| {
            verify(
                "ignored",
                &edn(history),
                &format!("--model {model} {options}"),
            )
        };
        verify("").expect(3, &[options]);
        verify(options).expect(0, &[]);
    }
    let lost = "1 put :value 1 > :ok :result nil :rows 0; 1 get > :ok :value nil";
    verify("ignored", &edn(lost), "--model revisioned").expect(1, &[]);
    let signs = "1 del > :ok :reply 0; 1 set :value \"a-0\" :nx true > :ok :reply \"OK\"; 1 set :value 2 :nx true > :ok :reply nil; \
                 1 del > :ok :reply 1; 1 set :value 3 :nx true > :ok :reply \"OK\"";
    for (read, code) in [("3", 0), ("\"a-0\"", 1), ("nil", 1)] {
        verify(
            "ignored",
            &edn(&format!("{signs}; 1 get > :ok :reply {read}")),
            "",
        )
        .expect(code, &[]);
    }
}

#[test]
fn a_field_that_never_varies_excuses_no_violation() {
    let lost = "1 write :value 1 > :ok :reply \"STORED\" :synced true; 1 read > :ok :value nil";
    verify("constant", &edn(lost), "").expect(1, &[]);
    let stable = "1 write :value 1 > :ok; 1 read > :ok :value 1 :created 5 :modified 5; \
                  1 write :value 2 :cas 5 > :ok; 1 read > :ok :value 2 :created 5 :modified 6";
    verify("constant", &edn(stable), "").expect(0, &[]);
}

#[test]
fn a_valid_verdict_rests_on_no_unknown_word() {
    let table = |word| {
        format!("op,value,reply,start,end\nput,a,STORED,1,2\nput,b,{word},3,4\nget,b,,5,6\n")
    };
    for model in ["", "--model revisioned"] {
        let verify = |word, flags| verify("doubted", &table(word), &format!("{flags} {model}"));
        let [rejected, ok] = [
            "--outcome 'rejected=reply=EXISTS'",
            "--outcome 'ok=reply=EXISTS'",
        ];
        verify("EXISTS", "").expect(3, &[rejected, ok]);
        verify("EXISTS", "--outcome ok=reply=STORED").expect(3, &[rejected]);
        verify("EXISTS", rejected).expect(1, &[]);
        verify("EXISTS", ok).expect(0, &[]);
        verify("updated", "").expect(0, &[]);
        verify("E11000", "").expect(3, &["--outcome 'rejected=reply=E11000'"]);
    }
    for (first, second, code) in [
        ("etag6", "etag7", 0),
        ("etag6", "CONFLICT", 3),
        ("0a1b2c3d", "fcfaebdc", 0),
        ("NEW", "CHANGED", 0),
        ("PUT_DONE", "PUT_DONE", 0),
        ("EXISTS", "EXISTS", 3),
        ("TAKEN", "TAKEN", 3),
        ("OK", "rejected: disconnected", 3),
        ("Ack", "Ack", 0),
    ] {
        verify("doubted", &table(second).replace("STORED", first), "").expect(code, &[]);
    }
    let unchanged =
        "1 put :value 1 > :ok :rows 1; 1 put :value 2 > :ok :rows 0; 1 get > :ok :value 2";
    verify("doubted", &edn(unchanged), "").expect(3, &["--outcome 'rejected=rows=0'"]);
}

/// Two writes that succeed, one that may have been refused, and a read: as events, and as records.
fn three_writes(function: &str, [success, refusal]: [&str; 2], read: &str) -> [String; 2] {
    let operations = [
        (function, "1", success),
        (function, "2", success),
        (function, "3", refusal),
        ("read", read, ""),
    ];
    let (mut events, mut records) = (String::new(), String::new());
    for (at, (f, value, said)) in operations.into_iter().enumerate() {
        let asked = if f == "read" { "null" } else { value };
        let said = if said.is_empty() {
            ""
        } else {
            &format!(",{said}")
        };
        let (start, end) = (2 * at, 2 * at + 1);
        writeln!(
            events,
            r#"{{"type":"invoke","client":1,"f":"{f}","value":{asked}}}"#
        )
        .unwrap();
        writeln!(
            events,
            r#"{{"type":"ok","client":1,"f":"{f}","value":{value}{said}}}"#
        )
        .unwrap();
        writeln!(
            records,
            r#"{{"op":"{f}","value":{value},"start":{start},"end":{end}{said}}}"#
        )
        .unwrap();
    }
    [events, records]
}

#[test]
fn a_sign_of_a_refusal_is_tried_for_every_object_and_format() {
    // Successes often have the weak signs too, so these are tried only for a violation.
    for (signs, word, is_strong) in [
        (
            [r#""reply":"OK""#, r#""reply":"E11000""#],
            "reply=E11000",
            true,
        ),
        (["", r#""reply":"E11000""#], "reply=E11000", true),
        ([r#""reply":"OK""#, r#""reply":null"#], "reply=null", true),
        ([r#""result":200"#, r#""result":409"#], "result=409", true),
        (
            [r#""state":"applied""#, r#""state":"skipped""#],
            "state=skipped",
            true,
        ),
        (
            [r#""result":{"n":1}"#, r#""result":{"n":0}"#],
            "result.n=0",
            true,
        ),
        (
            [r#""resp_status":200"#, r#""resp_status":423"#],
            "resp_status=423",
            true,
        ),
        ([r#""rc":0"#, r#""rc":-103"#], "rc=-103", true),
        (["", r#""exception":"Late""#], "exception=Late", true),
        (["", r#""Exception":"Late""#], "Exception=Late", true),
        (["", r#""conflict":true"#], "conflict=true", true),
        ([r#""result":1"#, r#""result":0"#], "result=0", true),
        ([r#""busy":false"#, r#""busy":true"#], "busy=true", false),
        (
            [r#""phase":"kept""#, r#""phase":"dropped""#],
            "phase=dropped",
            false,
        ),
        ([r#""affected":1"#, r#""affected":0"#], "affected=0", false),
        ([r#""ret":0"#, r#""ret":7"#], "ret=7", false),
        ([r#""lease":81"#, r#""lease":null"#], "lease=null", false),
        (["", r#""why":"slot 17 is in use""#], "why=slot", false),
    ] {
        for (function, flags, [unseen, seen]) in [
            ("put", "", ["2", "3"]),
            ("put", "--model revisioned", ["2", "3"]),
            ("add", "", ["[1,2]", "[1,2,3]"]),
            ("append", "--model stream", ["[1,2]", "[1,2,3]"]),
        ] {
            let option = format!("--outcome 'rejected={word}'");
            let declared = format!("{flags} {option}");
            for correct in three_writes(function, signs, unseen) {
                verify("signs", &correct, flags).expect(3, &[&option]);
                verify("signs", &correct, &declared).expect(0, &[]);
            }
            for broken in three_writes(function, signs, seen) {
                verify("signs", &broken, flags).expect(if is_strong { 3 } else { 0 }, &[]);
                verify("signs", &broken, &declared).expect(1, &[]);
            }
        }
    }
}

#[test]
fn an_empty_cell_may_be_a_refusal() {
    let table = "op,value,reply,start,end\nset,a,OK,1,2\nset,b,,3,4\nget,,X,5,6\n";
    for (read, code) in [("a", 0), ("b", 1)] {
        let (text, option) = (table.replace('X', read), "--outcome 'rejected=reply=null'");
        verify("empty", &text, "").expect(3, &[option]);
        verify("empty", &text, option).expect(code, &[]);
    }
}

#[test]
fn an_unknown_error_may_leave_the_outcome_open() {
    let late = ":ok :reply \"DEADLINE\"";
    let text = edn(&format!(
        "1 put :value 1 > :ok :reply \"OK\"; 2 put :value 2 > {late}; 1 get > :ok :value 1; \
         3 put :value 3 > {late}; 1 get > :ok :value 3"
    ));
    let option = "--outcome 'unknown=reply=DEADLINE'";
    verify("open", &text, "").expect(3, &[option]);
    verify("open", &text, option).expect(0, &[]);
}

#[test]
fn a_field_that_holds_no_outcomes_excuses_no_violation() {
    for signs in [
        [r#""region":"east""#, r#""region":"west""#],
        [r#""attempt":1"#, r#""attempt":2"#],
        [r#""served_by":"n1""#, r#""served_by":"n2""#],
    ] {
        for (read, code) in [("2", 1), ("3", 0)] {
            for text in three_writes("put", signs, read) {
                verify("unrelated", &text, "").expect(code, &[]);
            }
        }
    }
}

#[test]
fn a_violation_stands_if_no_value_of_a_field_explains_it() {
    let versions = "1 put :value 1 > :ok :gen 5; 1 put :value 2 > :ok :gen 6; 1 get > :ok :value 1";
    verify("unexplained", &edn(versions), "").expect(1, &[]);
    let colours = r#"1 put :value 1 > :ok :colour "red"; 1 get > :ok :value 1;
        1 put :value 2 > :ok :colour "blue"; 1 get > :ok :value 2;
        1 put :value 3 > :ok :colour "red"; 1 get > :ok :value 2"#;
    verify("unexplained", &edn(colours), "").expect(1, &[]);
}

#[test]
fn refusals_that_differ_only_in_their_details_are_one_sign() {
    let refused =
        (2..10).map(|at| format!(r#"1 put :value {at} > :ok :note "held by owner {at}";"#));
    let history = format!(
        "1 put :value 1 > :ok; {} 1 get > :ok :value 1",
        refused.collect::<String>()
    );
    let option = "--outcome 'rejected=note=held by owner'";
    verify("details", &edn(&history), "").expect(3, &[option]);
    verify("details", &edn(&history), option).expect(0, &[]);
}

#[test]
fn an_unrelated_number_is_no_result_of_a_counter() {
    let reads = (0..12).map(|_| "1 read > :ok :value 0".to_owned());
    let additions = (0..12).map(|at| format!("1 add :value 1 > :ok :micros {}", 90 - at));
    let history = edn(&reads.chain(additions).collect::<Vec<_>>().join(";"));
    verify("micros", &history, "--model counter").expect(0, &[]);
}

#[test]
fn an_error_of_a_set_need_not_say_what_it_holds() {
    let history = "1 add :value 1 > :ok :busy false; 1 add :value 2 > :ok :busy true; 1 read > :ok :value [1]";
    let flags = "--model set --outcome 'failed=busy=true'";
    verify("busy", &edn(history), "--model set").expect(3, &["'failed=busy=true'"]);
    verify("busy", &edn(history), flags).expect(0, &[]);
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
fn a_word_beside_the_value_of_a_read_is_no_garbage() {
    let table = "op,value,response,start,end\nget,,Miss,1,2\nset,a,Success,3,4\nget,X,5,6\n";
    let flags = "--field status=response --outcome missing=response=Miss --outcome ok=response=Hit";
    for model in ["", "--model revisioned"] {
        let verify = |read, flags| {
            verify(
                "beside",
                &table.replace('X', read),
                &format!("{flags} {model}"),
            )
        };
        verify("a,Hit", "").expect(3, &["--field status=response"]);
        verify("a,Hit", flags).expect(0, &[]);
        verify(",Miss", flags).expect(1, &[]);
    }
}

#[test]
fn a_lock_may_have_its_name_in_any_field_that_its_clients_share() {
    let history = |door: fn(usize, usize) -> usize| {
        let round = |at: usize| {
            let [first, second] = [1, 2].map(|client| door(at, client));
            format!(
                "1 lock :door {first} > :ok; 2 lock :door {second} > :ok; \
                 1 unlock :door {first} > :ok; 2 unlock :door {second} > :ok"
            )
        };
        edn(&(0..4).map(round).collect::<Vec<_>>().join(";"))
    };
    let shared = history(|round, client| (round + client) % 2);
    verify("doors", &shared, "--model mutex").expect(3, &["--field key=door"]);
    verify("doors", &history(|_, client| client), "--model mutex").expect(1, &[]);
}

#[test]
fn a_register_may_need_two_alternatives() {
    let history = "1 read > :ok :value 7; 1 put :value 1 > :ok :reply \"OK\"; \
                   1 put :value 2 > :ok :reply \"BUSY\"; 1 read > :ok :value 1";
    let options = ["--initial 7", "--outcome 'rejected=reply=BUSY'"];
    verify("two", &edn(history), "").expect(3, &options);
    verify("two", &edn(history), &options.join(" ")).expect(0, &[]);
    let flags = "1 put :value 1 > :ok :late false :full false; 1 put :value 2 > :ok :late true :full false; \
                 1 get > :ok :value 1; 1 put :value 3 > :ok :late false :full true; 1 get > :ok :value 1";
    verify("two", &edn(flags), "").expect(3, &["rejected=late=true", "rejected=full=true"]);
}

#[test]
fn a_record_after_an_error_may_explain_a_read() {
    let table = "op,value,start,end\nput,a,1,2\nget,b,3,9\nput,b,4,soon\n";
    for model in ["", "--model revisioned"] {
        verify("partial", table, model).expect(2, &["UNKNOWN", "line 4"]);
    }
}

#[test]
fn a_proof_is_that_of_the_most_plausible_reading() {
    let history = "1 lock > :ok :rc 0; 2 lock > :ok :rc -16; 1 unlock > :ok :rc 0; \
                   2 lock > :ok :rc 0; 2 unlock > :ok :rc -16; 1 lock > :ok :rc 0";
    let expected = [
        "violated with --outcome 'rejected=rc=-16'",
        "'unknown=rc=-16'",
    ];
    verify("plausible", &edn(history), "--model mutex").expect(3, &expected);
}

#[test]
fn the_value_that_a_write_has_replaced_is_checked() {
    let events = edn(
        "1 put :value 1 > :ok :prev nil; 1 put :value 2 > :ok :prev 1; 2 put :value 4 > :info; \
         1 put :value 3 > :ok :prev X; 1 get > :ok :value 3",
    );
    let table =
        "op,value,result,start,end\nput,v1,,1,2\nput,v2,v1,3,4\nput,v3,vX,5,6\nget,,v3,7,8\n";
    for (text, option) in [
        (&*events, "--field replaced-value=prev"),
        (table, "--field replaced-value=result"),
        (
            "op,value,prev,start,end\nput,v1,,1,2\nput,v2,v1,3,4\nput,v4,,3,\nput,v3,vX,5,6\nget,v3,,7,8\n",
            "--field replaced-value=prev",
        ),
        (
            &edn(
                "1 put :value 1 > :ok; 1 put :value 2 > :ok; 1 put :value 3 > :ok :expected X; 1 get > :ok :value 3",
            ),
            "--field replaced-value=expected",
        ),
    ] {
        let [right, wrong] = ["2", "1"].map(|value| text.replace('X', value));
        verify("replaced", &right, "").expect(0, &[]);
        verify("replaced", &right, option).expect(0, &[]);
        verify("replaced", &wrong, "").expect(3, &[option]);
        verify("replaced", &wrong, option).expect(1, &[]);
    }
    let late = events
        .replace('X', "1")
        .replace(":f :put :type  :ok", ":type :ok");
    verify("replaced", &late, "--field expected=prev").expect(3, &["replaced-value=prev"]);
    let only_cas = "op,value,expected,actual,start,end\nset,a,,,1,2\nset,b,,,3,4\ncas,c,b,b,5,6\n";
    verify("replaced", only_cas, "").expect(0, &[]);
    let never = "op,value,prev,start,end\nset,a,,1,2\nset,b,,3,4\nget,b,b,5,6\n";
    verify("replaced", never, "--field replaced-value=prev").expect(1, &[]);
    let lost = "op,value,prev,start,end\nput,a,,1,2\nput,b,,3,4\nput,c,b,5,6\nget,c,,7,8\n";
    let role = "--field replaced-value=prev";
    verify("replaced", lost, "").expect(3, &[role]);
    verify("replaced", lost, role).expect(1, &[]);
    verify("replaced", lost, "--object register").expect(0, &[]);
    verify("replaced", lost, &format!("{role} --model revisioned"))
        .expect(2, &["only for registers"]);
}

#[test]
fn numbers_are_replaced_values_only_if_they_vary() {
    let history = |returned: fn(usize) -> usize| {
        let puts = (2..20).map(|at| format!("1 put :value {at} > :ok :n {};", returned(at)));
        edn(&format!(
            "1 put :value 1 > :ok; {} 1 get > :ok :value 19",
            puts.collect::<String>()
        ))
    };
    let garbage = history(|at| if at == 9 { 778 } else { at - 1 });
    verify("varying", &garbage, "").expect(3, &["replaced-value=n"]);
    verify("varying", &history(|_| 1), "").expect(0, &[]);
    verify("varying", &history(|at| at - 1), "").expect(0, &[]);
    verify("varying", &history(|at| (at - 1).min(17)), "").expect(3, &["replaced-value=n"]);
}

#[test]
fn a_part_of_a_result_does_not_hide_the_rest() {
    let records = r#"{"op":"put","request":{"text":1},"start":1,"end":2,"response":{"text":{"size":1}}}
        {"op":"get","start":3,"end":4,"response":{"text":1,"sum":"a"}}
        {"op":"put","request":{"text":2,"sum":"a"},"start":5,"end":6,"response":{}}
        {"op":"get","start":7,"end":8,"response":{"text":2,"sum":"b"}}
        {"op":"put","request":{"text":3,"sum":"X"},"start":9,"end":10,"response":{}}"#;
    let roles = "--field value=request.text --field output=response.text";
    verify("rest", &records.replace('X', "b"), roles).expect(0, &[]);
    verify("rest", &records.replace('X', "a"), roles).expect(3, &["condition=request.sum"]);
}

#[test]
fn an_error_may_say_that_a_key_is_absent() {
    for error in ["store: not found", "ItemNotFound"] {
        let table = format!("op,value,Err,start,end\nget,,{error},1,2\nput,a,,3,4\nget,a,,5,6\n");
        let lost = format!("{table}get,,{error},7,8\n");
        let words = error.trim_start_matches("store: ");
        for model in ["", "--model revisioned"] {
            verify("absent", &table, model).expect(0, &[]);
            verify("absent", &lost, model).expect(3, &["--outcome 'missing=err="]);
            for (outcome, code) in [("missing", 1), ("unknown", 0)] {
                let flags = format!("{model} --outcome '{outcome}=err={words}'");
                verify("absent", &lost, &flags).expect(code, &[]);
            }
        }
    }
}

#[test]
fn an_error_in_any_words_may_mean_absence_if_it_comes_before_the_first_write() {
    let table = |first: &str, last: &str| {
        format!(
            "op,value,err,start,end\nget,,{first},1,2\nput,a,,3,4\nget,a,,5,6\nget,{last},7,8\n"
        )
    };
    for model in ["", "--model revisioned"] {
        let verify = |first, last| verify("early", &table(first, last), model);
        verify("db: no rows", "a,").expect(0, &[]);
        verify("db: no rows", ",db: no rows").expect(3, &["--outcome 'missing=err=db: no rows'"]);
        verify("", ",cache miss").expect(3, &["--outcome 'missing=err=miss'"]);
        // Another read shows how this store says that it has found nothing.
        verify("", ",db: no rows").expect(0, &[]);
        verify("i/o timeout", ",i/o timeout").expect(0, &[]);
    }
}

#[test]
fn a_field_that_all_refused_writes_have_may_be_their_condition() {
    let history = |last| {
        let put = |value, replaces, end| {
            format!("1 put :value {value} :options {{:replace {replaces}}} > {end};")
        };
        let refused = (2..10).map(|value| put(value, false, ":ok :status 412"));
        let puts = [
            put(1, false, ":ok"),
            refused.collect(),
            put(10, true, ":ok"),
            put(11, false, last),
        ];
        edn(&(puts.concat()
            + "1 get :key nil > :info; 1 put :value 12 > :ok; 1 get > :ok :value 12"))
    };
    let [right, wrong] = [":ok :status 412", ":ok"].map(history);
    let role = "--field if-absent=options.replace";
    let inverted = format!("{role} --model revisioned --convention inverts-if-absent");
    verify("refused", &wrong, "").expect(3, &["options.replace may be a condition"]);
    verify("refused", &right, &format!("{role} --model revisioned"))
        .expect(3, &["inverts-if-absent"]);
    let other = format!("{role} --model revisioned --convention versions-restart");
    verify("refused", &right, &other).expect(3, &["inverts-if-absent"]);
    verify("refused", &right, &format!("{other},usual")).expect(1, &[]);
    verify("refused", &wrong, "--field ignore=options.replace").expect(0, &[]);
    verify("refused", &right, &inverted).expect(0, &[]);
    verify("refused", &wrong, &inverted).expect(1, &[]);
}

#[test]
fn a_key_may_be_within_a_request() {
    let history =
        "1 put :value 1 :request {:name 1} > :ok; 1 get :request {:name 2} > :ok :value nil";
    verify("within", &edn(history), "").expect(3, &["--field key=request.name"]);
    verify("within", &edn(history), "--field key=request.name").expect(0, &[]);
    verify("within", &edn(history), "--field ignore=request.name").expect(1, &[]);
}

#[test]
fn a_key_may_have_several_parts() {
    let table = "op,bucket,NAME,value,start,end\nput,a,x,1,1,2\nput,a,y,2,3,4\nput,b,x,3,5,6\n\
                 get,a,x,1,7,8\nget,a,y,2,9,10\nget,b,x,X,11,12\n";
    let events = edn(
        r#"1 put :bucket "a/b" :NAME "c" :value 1 > :ok :NAME "c"; 1 put :bucket "a/b" :NAME "b/c" :value 2 > :ok;
        1 put :bucket "a" :NAME "b/c" :value 3 > :ok; 1 get :bucket "a/b" :NAME "c" > :ok :value 1;
        1 get :bucket "a/b" :NAME "b/c" > :ok :value 2; 1 get :bucket "a" :NAME "b/c" > :ok :value X"#,
    );
    for (name, options) in [
        ("key", "--field key-part=bucket"),
        ("shelf", "--field key=bucket --field key-part=shelf"),
    ] {
        for text in [table, &events] {
            let [right, wrong] =
                ["3", "1"].map(|value| text.replace("NAME", name).replace('X', value));
            for model in ["", "--model revisioned"] {
                let declared = format!("{model} {options}");
                verify("parts", &right, model).expect(3, &[options]);
                verify("parts", &right, &declared).expect(0, &[]);
                verify("parts", &wrong, &declared).expect(1, &[]);
            }
        }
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
fn a_put_if_absent_may_return_the_value_that_it_has_found() {
    let history = |[found, replaced]: [&str; 2]| {
        edn(&format!(
            r#"1 setnx :value "a" > :ok :result nil; 2 setnx :value "b" > :ok :result {found};
            1 put :value "c" > :ok :result "a"; 1 put :value "d" > :ok :result {replaced}"#
        ))
    };
    let option = "--convention returns-old-value";
    let (a, c) = (r#""a""#, r#""c""#);
    verify("found", &history([a, c]), "").expect(3, &[option]);
    let late = edn(r#"1 put :value "a" > :info; 2 put :value "b" > :ok :result "a""#);
    verify("found", &late, &format!("--model revisioned {option}")).expect(0, &[]);
    let own = |found| history([found, c]).replacen(":result nil", r#":result "a""#, 1);
    let stored = "--convention returns-stored-value";
    for flags in ["", option] {
        verify("found", &own(a), flags).expect(3, &[stored]);
    }
    verify(
        "found",
        &own(a),
        &format!("--model revisioned {option},usual"),
    )
    .expect(1, &[]);
    verify("found", &own(a), &format!("{option} {stored}")).expect(0, &[]);
    verify("found", &own(r#""b""#), &format!("{option} {stored}")).expect(1, &[]);
    let mixed = edn(
        r#"1 setnx :key 1 :value "a" > :ok :result nil; 1 setnx :key 2 :value "b" > :ok :result "b""#,
    );
    verify("found", &mixed, &format!("--model revisioned {option}")).expect(1, &[]);
    for (results, code) in [([a, c], 0), (["nil", c], 1), ([c, c], 1), ([a, a], 1)] {
        verify("found", &history(results), option).expect(code, &[]);
    }
    let stale = edn(
        r#"1 put :value "a" > :ok; 1 put :value "b" > :ok :result "a"; 1 put :value "c" > :ok :result "a";
        1 get > :ok :value "c""#,
    );
    verify("found", &stale, "--model revisioned").expect(3, &[option]);
}

#[test]
fn the_tag_that_reads_return_for_an_absent_key_means_absent() {
    let history = r#"1 get > :ok :value nil :etag "none"; 1 put :value 1 :if-match "none" > :ok :etag "a";
        2 put :value 2 :if-match "none" > :ok X"#;
    verify("tag", &edn(&history.replace('X', ":status 412")), "").expect(0, &[]);
    verify("tag", &edn(&history.replace('X', ":status 200")), "").expect(1, &[]);
}

#[test]
fn the_version_that_reads_of_records_return_is_no_condition() {
    let gets = (0..5).map(|at| format!("get,a,,r1,{},{}\n", 3 + 2 * at, 4 + 2 * at));
    let table = format!(
        "op,value,base,rev,start,end\nput,a,,r1,1,2\n{}put,b,r1,r2,20,21\nput,c,X,r3,22,23\nget,c,,r3,24,25\n",
        gets.collect::<String>()
    );
    verify("returned", &table.replace('X', "r2"), "").expect(0, &[]);
    verify("returned", &table.replace('X', "r1"), "").expect(3, &["condition=base"]);
}

#[test]
fn a_value_within_a_list_is_no_garbage() {
    let history = edn("1 put :value 1 > :ok; 1 put :value 2 > :ok; 1 get > :ok :result [X]");
    let flags = "--model revisioned --field output=result.0";
    verify("row", &history.replace('X', "2"), "--model revisioned").expect(3, &["within a list"]);
    verify("row", &history.replace('X', "2"), flags).expect(0, &[]);
    verify("row", &history.replace('X', "1"), flags).expect(1, &[]);
}

#[test]
fn a_write_may_have_its_result_as_the_value_of_its_completion() {
    for [yes, no] in [["OK", "TAKEN"], ["kept", "dropped"]] {
        let history = edn(&format!(
            r#"1 put :value 1 > :ok :value "{yes}"; 1 put :value 2 > :ok :value "{no}"; 1 get > :ok :value X"#
        ));
        let option = format!("--outcome 'rejected=value={no}'");
        for model in ["", "--model revisioned"] {
            let declared = format!("{model} {option}");
            verify("own", &history.replace('X', "1"), model).expect(3, &[&option]);
            verify("own", &history.replace('X', "1"), &declared).expect(0, &[]);
            verify("own", &history.replace('X', "2"), &declared).expect(1, &[]);
        }
    }
}

#[test]
fn events_may_be_requests_and_responses() {
    let table = "event,client,op,value,status\nrequest,1,put,a,\nresponse,1,put,a,200\ncall,1,put,b,\n\
                 return,1,put,b,412\nrequest,1,get,,\nresponse,1,get,X,200\n";
    let records = "type,op,value,start,end\nrequest,put,a,1,2\nrequest,get,X,3,4\n";
    for (text, model) in [(table, ""), (table, "--model revisioned"), (records, "")] {
        verify("types", &text.replace('X', "a"), model).expect(0, &[]);
        verify("types", &text.replace('X', "b"), model).expect(1, &[]);
    }
}

#[test]
fn the_values_of_a_key_are_not_suggested_as_refusals() {
    let table = "client,op,door,state,start,end\n1,lock,front,acquired,1,2\n2,lock,back,acquired,3,4\n\
                 3,lock,back,busy,5,6\n2,unlock,back,released,7,8\n3,lock,back,acquired,9,10\n";
    let options = "--field key=door --outcome 'rejected=state=busy'";
    verify("door", table, "--model mutex").expect(3, &[options]);
    verify("door", table, &format!("--model mutex {options}")).expect(0, &[]);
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
fn reads_that_have_their_values_in_an_unused_field_are_not_judged() {
    let table =
        "op,old,new,stdout,start,end\ncas,zero,a,,1,2\nget,,,a,3,4\ncas,a,b,,5,6\nget,,,X,7,8\n";
    let lists = edn(
        r#"1 append :value "a" :part 0 > :ok; 1 append :value "b" :part 1 > :ok; 1 read :part 0 > :ok :value nil :records ["a"]"#,
    );
    verify("elsewhere", &lists, "").expect(3, &["--field output=records"]);
    let flags = "--field output=stdout --initial zero";
    verify("elsewhere", &table.replace('X', "b"), "").expect(3, &["--field output=stdout"]);
    verify("elsewhere", &table.replace('X', "b"), flags).expect(0, &[]);
    verify("elsewhere", &table.replace('X', "a"), flags).expect(1, &[]);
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
fn records_may_be_edn() {
    let records = "{:thread 1 :op :get :value X :start 5 :end 6}\n{:thread 0 :op :put :value 1 :start 1 :end 2}\n\
                   {:thread 0 :op :put :value 2 :start 3 :end 4 :error :timeout}\n";
    for model in ["", "--model revisioned"] {
        for (read, code) in [("1", 0), ("2", 0), ("nil", 1)] {
            verify("maps", &records.replace('X', read), model).expect(code, &["read as records"]);
        }
    }
}

#[test]
fn a_declared_mismatch_shows_what_a_register_did_not_hold() {
    let history = edn(
        "1 write :value 1 > :ok; 1 cas :value [X 3] > :fail :error :cas-failed; 1 read > :ok :value 1",
    );
    for (expected, outcome, code) in [
        ("2", "mismatch", 0),
        ("1", "mismatch", 1),
        ("1", "rejected", 3),
        ("1", "failed", 0),
    ] {
        let flags = format!("--outcome {outcome}=error=cas-failed");
        verify("mismatch", &history.replace('X', expected), &flags).expect(code, &[]);
    }
}

#[test]
fn a_value_may_be_a_refusal_of_one_function() {
    let history = edn(
        "1 LoadOrStore :value 1 > :ok :loaded false; 2 LoadOrStore :value 2 > :ok :loaded true; \
         1 get > :ok :value 1; 1 put :value 3 > :ok :loaded true; 1 get > :ok :value X",
    );
    let (right, names) = (
        history.replace('X', "3"),
        "--function setnx=LoadOrStore --model revisioned",
    );
    verify("one", &right, names).expect(3, &["--outcome 'setnx:rejected=loaded=true'"]);
    for function in ["setnx", "LoadOrStore"] {
        let flags = format!("{names} --outcome {function}:rejected=loaded=true");
        verify("one", &right, &flags).expect(0, &[]);
        verify("one", &history.replace('X', "1"), &flags).expect(1, &[]);
        let nameless = right.replace(":f :put :type  :ok", ":type :ok");
        verify("one", &nameless, &flags).expect(2, &["repeat the function"]);
    }
}

#[test]
fn a_flag_or_an_error_of_a_read_may_say_that_it_has_no_value() {
    let flagged = "op,value,Result,Held,start,end\nput,1,True,,1,2\nget,,True,1,3,4\nX,,True,,5,6\nget,,False,,7,8\n";
    let defaults =
        "op,value,exists,start,end\nput,1,,1,2\nget,1,true,3,4\nX,,,5,6\nget,0,false,7,8\n";
    for model in ["", "--model revisioned --convention usual"] {
        verify("flag", &flagged.replace('X', "delete"), model).expect(3, &["--field output=Held"]);
        for (text, roles, option) in [
            (
                flagged,
                "--field output=Held",
                "--outcome 'get:missing=Result=false'",
            ),
            (defaults, "", "--outcome 'get:missing=exists=false'"),
        ] {
            let flags = format!("{model} {roles}");
            let declared = format!("{flags} {option}");
            verify("flag", &text.replace('X', "delete"), &flags).expect(3, &[option]);
            verify("flag", &text.replace('X', "delete"), &declared).expect(0, &[]);
            verify("flag", &text.replace("X,", "put,2"), &declared).expect(1, &[]);
        }
        let failed = "op,value,exception,start,end\nput,1,,1,2\nget,1,,3,4\nget,,Broken,5,6\n";
        let option = "--outcome 'unknown=exception=Broken'";
        verify("flag", failed, model).expect(3, &[option]);
        verify("flag", failed, &format!("{model} {option}")).expect(0, &[]);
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
        let flags = format!("{model} --field expected=expected.held");
        verify("values", &nested.replace('X', "2"), &flags).expect(0, &["not used: expected"]);
        verify("values", &nested.replace('X', "1"), &flags).expect(1, &[]);
    }
}

#[test]
fn one_text_of_a_field_may_mean_if_absent() {
    let table = "op,value,mode,start,end\nput,a,add,1,2\nput,b,X,3,4\nget,b,,5,6\n";
    let [right, wrong] = ["overwrite", "add"].map(|mode| table.replace('X', mode));
    verify("mode", &right, "--field if-absent=mode").expect(2, &["several texts"]);
    verify("mode", &right, "--field if-absent=mode=add").expect(0, &[]);
    verify("mode", &wrong, "--field if-absent=mode=add").expect(1, &[]);
    let tags = "op,value,if_match,etag,start,end\nput,a,unset,t1,1,2\nput,b,X,t2,3,4\n";
    for (tag, code) in [("t1", 0), ("unset", 1), ("t0", 1)] {
        verify(
            "mode",
            &tags.replace('X', tag),
            "--field if-absent=if_match=unset",
        )
        .expect(code, &[]);
    }
}

#[test]
fn a_function_that_was_explained_hides_no_other_error() {
    let table = "op,value,start,end\nTryAdd,a,2,1\n";
    verify("explained", table, "--function setnx=TryAdd").expect(2, &["ends before it starts"]);
}

#[test]
fn versions_without_an_order_are_suggested_as_tags() {
    let history = |last: usize| {
        let hash = |at: usize| 1 + at * 7_919 % 1_009;
        let put = |at, base| {
            format!(
                "1 put :value {at} :base {} > :ok :gen {};",
                hash(base),
                hash(at)
            )
        };
        let puts: String = (1..20).map(|at| put(at, at - 1)).collect();
        edn(&format!(
            "1 put :value 0 > :ok :gen 1; {puts} {} 1 get > :ok :value 20",
            put(20, last)
        ))
    };
    let options = "--field condition=base --field etag=gen";
    verify("hashes", &history(19), "").expect(0, &[]);
    verify("hashes", &history(18), "").expect(3, &[options]);
    verify("hashes", &history(18), options).expect(1, &[]);
}

#[test]
fn a_record_may_have_two_versions_with_one_name() {
    let records = r#"{"op":"put","value":"a","start":1,"end":2,"result":{"version":10}}
        {"op":"put","value":"b","version":10,"start":3,"end":4,"result":{"version":20}}
        {"op":"put","value":"c","version":X,"start":5,"end":6,"result":{"version":30}}
        {"op":"get","start":7,"end":8,"result":{"value":"c","version":30}}"#;
    let [right, wrong] = ["20", "10"].map(|version| records.replace('X', version));
    let model = "--model revisioned";
    verify("twice", &right, model).expect(0, &[]);
    verify("twice", &wrong, model).expect(3, &["condition=version"]);
    for roles in ["", "--field version=result.version"] {
        let flags = format!("{model} --field condition=version {roles}");
        verify("twice", &right, &flags).expect(0, &[]);
        verify("twice", &wrong, &flags).expect(1, &[]);
    }
}

#[test]
fn a_mode_that_is_never_refused_shows_a_condition() {
    let history = |field: &str, last: &str| {
        let put = |value, mode, end| format!(r#"1 put :value {value} :{field} "{mode}" > {end};"#);
        let round = |at| {
            [
                put(at, "any", ":ok"),
                put(at + 20, "new", ":fail"),
                put(at + 40, "old", ":fail"),
            ]
            .concat()
        };
        edn(&format!(
            "{} {} 1 put :value 99 > :ok; 1 get > :ok :value 99",
            (0..8).map(round).collect::<String>(),
            put(70, "new", last)
        ))
    };
    verify("modes", &history("mode", ":ok"), "").expect(3, &["mode may be a condition"]);
    verify("modes", &history("host", ":ok"), "").expect(0, &[]);
    let role = "--field if-absent=mode=new";
    verify("modes", &history("mode", ":ok"), role).expect(1, &[]);
    verify("modes", &history("mode", ":fail"), role).expect(0, &[]);
}

#[test]
fn records_without_clients_may_have_several_locks() {
    let table = "op,handle,start,end\nlock,a,1,2\nlock,b,3,4\nunlock,a,5,6\nlock,a,7,8\n";
    verify("handles", table, "--model mutex").expect(3, &["--field key=handle"]);
}

#[test]
fn the_first_event_may_have_a_list_of_typed_records() {
    let events = r#"{"type":"invoke","client":0,"f":"append","value":[{"type":"Added"}]}
        {"type":"ok","client":0}
        {"type":"invoke","client":0,"f":"read"}
        {"type":"ok","client":0,"value":[{"type":"X"}]}"#;
    verify("typed", &events.replace('X', "Added"), "--model stream").expect(0, &[]);
    verify("typed", &events.replace('X', "Other"), "--model stream").expect(1, &[]);
}

#[test]
fn a_flag_counts_beside_a_status() {
    let table = "op,value,status,success,start,end\nput,a,ok,true,1,2\nput,b,ok,false,3,4\nget,X,ok,true,5,6\n";
    for (read, code, of_model) in [("a", 0, 0), ("b", 1, 3)] {
        let text = table.replace('X', read);
        verify("both", &text, "").expect(3, &["rejected=success=false"]);
        verify("both", &text, "--model revisioned").expect(of_model, &[]);
        for model in ["", "--model revisioned"] {
            let flags = |outcome| format!("{model} --outcome {outcome}=success=false");
            verify("both", &text, &flags("rejected")).expect(code, &[]);
            verify("both", &text, &flags("unknown")).expect(0, &[]);
        }
    }
}

#[test]
fn a_guess_is_found_in_a_long_file_in_any_order() {
    let rows = |late: usize, last: &str| {
        let round = |at: usize| {
            let (start, phase) = (6 * at, if at >= late { "dropped" } else { "kept" });
            let read = if at >= late { 2 * at } else { 2 * at + 1 };
            [
                format!("put,{},kept,{start},{}\n", 2 * at, start + 1),
                format!("put,{},{phase},{},{}\n", 2 * at + 1, start + 2, start + 3),
                format!("get,{read},,{},{}\n", start + 4, start + 5),
            ]
        };
        let mut rows: Vec<_> = (0..3_000).flat_map(round).collect();
        rows.push(format!("get,{last},,20000,20001\n"));
        rows
    };
    for (late, last, code) in [(0, "5998", 3), (2_990, "5998", 3), (0, "2", 1)] {
        let mut rows = rows(late, last);
        for _ in 0..2 {
            let table = format!("op,value,phase,start,end\n{}", rows.concat());
            verify("long", &table, "").expect(code, &[]);
            rows.sort();
        }
    }
}

#[test]
fn a_host_is_no_version() {
    let table = "op,value,host,start,end\nput,1,a,1,2\nput,2,b,3,4\nput,3,a,5,6\nput,4,b,7,8\nput,5,c,9,10\n\
                 put,6,a,11,12\nget,6,a,13,14\n";
    verify("host", table, "").expect(0, &[]);
}

#[test]
fn the_version_of_a_record_may_be_the_returned_one() {
    let table =
        "op,value,expected_version,version,start,end\nput,a,,1,1,2\nput,b,X,2,3,4\nget,b,,2,5,6\n";
    let declared = "--model versioned --field version=version";
    verify("bare", &table.replace('X', "1"), "--model versioned")
        .expect(3, &["--field version=version"]);
    verify("bare", &table.replace('X', "1"), declared).expect(0, &[]);
    verify("bare", &table.replace('X', "0"), declared).expect(1, &[]);
}

#[test]
fn some_functions_may_return_no_replaced_value() {
    let table = |last| {
        format!("op,value,expected,prev,start,end\nset,a,,X,1,2\nset,b,,X,3,4\n{last},5,6\n")
    };
    for (function, last) in [
        ("delete", "delete,,,b"),
        ("cas", "cas,c,b,b"),
        ("getset", "getset,c,,b"),
    ] {
        for silence in ["", "OK"] {
            let text = table(last).replace('X', silence);
            let role = "--function put=getset --expects-absent no --field replaced-value=prev";
            let only = format!("--field {function}:replaced-value=prev");
            let also = "--field set:replaced-value=prev";
            verify("some", &text, role).expect(3, &[&only, also]);
            verify("some", &text, &format!("{role} {only}")).expect(0, &[]);
            verify("some", &text, &format!("{role} {only} {also}")).expect(1, &[]);
        }
    }
    let stale = table("getset,c,,a").replace('X', "");
    let both = table("delete,,,b").replace('X', "");
    verify("some", &both, "--field replaced-value=prev").expect(3, &["--expects-absent no"]);
    let only = "--function put=getset --expects-absent no --field getset:replaced-value=prev";
    verify("some", &stale, only).expect(1, &[]);
}

#[test]
fn a_flag_may_be_the_key() {
    let history = "1 put :value 1 :side true > :ok; 1 put :value 2 :side false > :ok; \
                   1 get :side false > :ok :value 2; 1 get :side true > :ok :value X";
    let [right, wrong] = ["1", "nil"].map(|value| edn(&history.replace('X', value)));
    verify("side", &right, "").expect(3, &["--field key=side"]);
    verify("side", &right, "--field key=side").expect(0, &[]);
    verify("side", &wrong, "").expect(1, &[]);
}

#[test]
fn a_request_may_say_in_words_that_its_key_must_be_absent() {
    let history = |condition: &str, read| {
        edn(&format!(
            "1 put :value 1 > :ok; 1 put :value 2 {condition} > :ok; 1 get > :ok :value {read}"
        ))
    };
    for (condition, option) in [
        (
            r#":existence "EXPECT_NOT_EXIST""#,
            "--field if-absent=existence",
        ),
        (":create-only true", "--field if-absent=create-only"),
    ] {
        verify("words", &history(condition, 2), "").expect(3, &[option]);
        verify(
            "words",
            &history(condition, 2),
            &format!("{option} --convention usual"),
        )
        .expect(1, &[]);
    }
    for other in [r#":existence "IGNORE""#, ":create-only false"] {
        verify("words", &history(other, 2), "").expect(0, &[]);
    }
}

#[test]
fn locks_that_are_taken_once_may_have_their_names_in_a_field() {
    let history = edn(r#"1 lock :lock-name "a" > :ok; 2 lock :lock-name X > :ok"#);
    for (name, code) in [(r#""b""#, 3), (r#""a""#, 1)] {
        verify("once", &history.replace('X', name), "--model mutex").expect(code, &[]);
    }
}

#[test]
fn values_that_are_pairs_may_have_a_condition_or_a_replaced_value() {
    for (last, flags) in [
        ("put :value [7 2] :expected X > :ok", ""),
        ("put :value [7 2] :expected [7 X] > :ok", "--keyed yes"),
        ("delete :value [7 nil] :expected X > :ok", ""),
        (
            "put :value [7 2] > :ok :prev X",
            "--field replaced-value=prev",
        ),
    ] {
        let history = edn(&format!(
            "1 write :value [7 1] > :ok; 1 write :value [7 3] > :ok; 1 write :value [8 1] > :ok; 1 {last}"
        ));
        for (found, code) in [("3", 0), ("1", 1)] {
            verify("pairs", &history.replace('X', found), flags).expect(code, &[]);
        }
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
fn a_read_of_a_stream_may_select_its_records() {
    let history = |read: &str| edn(&format!("1 append :value [1 2 3] > :ok; 1 read {read}"));
    for (request, right, wrong, options) in [
        (":lowest 1", "[2 3]", "[2]", "--field from=lowest"),
        (
            ":lowest 2",
            "[2 3]",
            "[1 2 3]",
            "--field from=lowest --convention offsets-from-one",
        ),
        (":from 1", "[1 2 3]", "[3]", "--convention offsets-from-one"),
        (":page 2", "[1 2]", "[1]", "--field limit=page"),
    ] {
        let [right, wrong] =
            [right, wrong].map(|list| history(&format!("{request} > :ok :value {list}")));
        verify("select", &right, "--model stream").expect(3, &[options]);
        let flags = format!("--model stream {options}");
        verify("select", &right, &flags).expect(0, &[]);
        verify("select", &wrong, &flags).expect(1, &[]);
    }
    let start = history(":from 0 :limit 5 > :ok :value [1 2 3]");
    verify("select", &start, "--convention offsets-from-one").expect(0, &[]);
}

#[test]
fn an_error_may_say_that_a_condition_was_false() {
    let table = "op,value,if_version,version,err,start,end\nput,a,,5,,1,2\nput,b,X,,precondition failed: key k,3,4\nget,a,,5,,5,6\n";
    let [right, wrong] = ["4", "5"].map(|version| table.replace('X', version));
    let [rejected, unknown] =
        ["rejected", "unknown"].map(|outcome| format!("--outcome '{outcome}=err=precondition'"));
    verify("refusal", &right, "").expect(0, &[]);
    verify("refusal", &wrong, "").expect(3, &[&rejected, &unknown]);
    verify("refusal", &wrong, &rejected).expect(1, &["→ rejected"]);
    verify("refusal", &wrong, &unknown).expect(0, &[]);
}

#[test]
fn a_call_may_have_a_list_of_arguments() {
    let history = edn(
        "1 put :args [1] > :ok :args [1]; 1 cas :args [1 2] > :ok :args [1 2] :ret true; 1 get :args [] > :ok :args [] :ret X",
    );
    let [right, wrong] = ["2", "1"].map(|value| history.replace('X', value));
    let [output, value] = ["--field output=ret", "--field put:value=args.0"];
    verify("arguments", &right, "").expect(3, &[output]);
    verify("arguments", &right, output).expect(3, &[value]);
    for cas in [
        "",
        "--field cas:expected=args.0 --field cas:value=args.1",
        "--model revisioned --field cas:expected=args.0 --field cas:value=args.1",
    ] {
        let flags = format!("{output} {value} {cas}");
        verify("arguments", &right, &flags).expect(0, &[]);
        verify("arguments", &wrong, &flags).expect(1, &[]);
    }
    verify("arguments", &right, "--field put:client=ret").expect(2, &["FUNCTION:"]);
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
fn a_written_value_may_be_deep_within_a_response() {
    let wrapped =
        edn("1 put :value [1 2] > :ok; 1 get > :ok :value {:set {:members [1 2]} :lock 7}");
    verify("deep", &wrapped, "").expect(3, &["within other fields"]);
    let records = r#"[{"op":"append","value":"a","start":1,"end":2}, {"op":"read","events":[{"n":1,"payload":"a"}],"start":3,"end":4}]"#;
    verify("deep", records, "--model stream").expect(3, &["output='events.*.payload'"]);
    verify(
        "deep",
        records,
        "--model stream --field output=events.*.payload",
    )
    .expect(0, &[]);
}

#[test]
fn a_rejected_condition_may_be_about_the_value() {
    let table =
        "op,if_value,value,reply,start,end\ncas,,v1,OK,1,2\nget,,v1,OK,3,4\ncas,X,v2,NO,5,6\n";
    let [right, wrong] = ["v0", "v1"].map(|value| table.replace('X', value));
    let [expected, condition] = ["expected", "condition"]
        .map(|role| format!("--field {role}=if_value --outcome rejected=reply=NO"));
    for flags in [&expected, &condition] {
        verify("about", &right, flags).expect(0, &[]);
    }
    verify("about", &wrong, &condition).expect(1, &[]);
    verify("about", &wrong, &expected).expect(3, &["mismatch=reply=NO", "failed=reply=NO"]);
    for (outcome, code) in [("mismatch", 1), ("failed", 0)] {
        verify(
            "about",
            &wrong,
            &format!("{expected} --outcome {outcome}=reply=NO"),
        )
        .expect(code, &[]);
    }
}

#[test]
fn a_set_may_answer_in_any_field() {
    let table = |name, last| {
        let round = |at: usize| {
            format!(
                "add,{at},1,{0},{0}\nadd,{at},0,{1},{1}\n",
                2 * at,
                2 * at + 1
            )
        };
        let rounds: String = (0..8).map(round).collect();
        format!(
            "op,value,{name},start,end\n{rounds}add,0,{last},20,20\nread,\"[0,1,2,3,4,5,6,7]\",,22,22\n"
        )
    };
    for name in ["changes", "n"] {
        let option = format!("--model set --field output={name}");
        verify("answers", &table(name, 0), "--model set").expect(0, &[]);
        verify("answers", &table(name, 1), "--model set").expect(3, &[&option]);
        verify(
            "answers",
            &table(name, 1),
            &format!("{option} --convention usual"),
        )
        .expect(1, &[]);
    }
}

#[test]
fn a_field_with_a_declared_outcome_stays_in_its_response() {
    let history = edn(r#"1 lock > :ok; 2 lock > :ok :why "GRANTED""#);
    let said = verify("stays", &history, "--model mutex --outcome ok=why=GRANTED");
    said.expect(1, &[r#"→ ok why="GRANTED""#]);
}

#[test]
fn a_flag_may_switch_a_condition_off() {
    let history = edn(
        "1 put :value 1 > :ok :version 4; 1 put :value 2 :if-version 3 :clobber X > :ok :version 5",
    );
    let [right, wrong] = ["true", "false"].map(|flag| history.replace('X', flag));
    let [model, option] = ["--model revisioned", "--field force=clobber"];
    verify("force", &right, model).expect(3, &[option]);
    verify("force", &wrong, model).expect(1, &[]);
    for (text, code) in [(right, 0), (wrong, 1)] {
        verify("force", &text, &format!("{model} {option}")).expect(code, &[]);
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
        "--field output=rc --outcome rejected=rc=1",
    ] {
        verify("exit", &right, &format!("--model set {flags}")).expect(0, &[]);
        verify("exit", &wrong, &format!("--model set {flags}")).expect(1, &[]);
    }
}

#[test]
fn a_read_may_return_a_value_that_stands_for_absence() {
    let history = edn(
        "1 get > :ok :body {:id -1}; 1 cas :expected nil :value 7 > :ok; 1 get > :ok :body {:id X}",
    );
    let [right, wrong] = ["7", "-1"].map(|value| history.replace('X', value));
    let [output, option] = [
        "--field output=body.id",
        "--outcome 'get:missing=body.id=-1'",
    ];
    verify("sentinel", &edn("1 get > :ok :value -1"), "--initial -1").expect(0, &[]);
    verify("sentinel", &right, output).expect(3, &[option]);
    verify("sentinel", &right, &format!("{output} --initial -1")).expect(3, &[option]);
    verify("sentinel", &right, &format!("{output} {option}")).expect(0, &[]);
    for flags in ["", option] {
        verify("sentinel", &wrong, &format!("{output} {flags}")).expect(1, &[]);
    }
}

#[test]
fn a_declared_expected_value_may_be_a_hash() {
    let history = edn(
        r#"1 put :value "a" > :ok; 1 cas :value "b" :md5 "0cc1" > :ok; 1 get > :ok :value "b""#,
    );
    verify("hash", &history, "--field expected=md5").expect(3, &["--field condition=md5"]);
    verify("hash", &history, "--field condition=md5").expect(0, &[]);
    verify("hash", &history, "--field expected=md5 --object register").expect(1, &[]);
}

#[test]
fn one_field_may_have_a_success_a_refusal_and_a_timeout() {
    let table = "op,value,ret,start,end\nput,a,0,1,2\nput,b,DB_KEYEXIST,3,4\nget,a,0,5,6\nput,c,TIMEOUT,7,8\nget,a,0,9,10\n\
                 put,d,Timeout::Error,11,12\nget,d,0,13,14\nput,e,0,15,16\nget,?,0,17,18\n";
    let options = "--outcome 'rejected=ret=DB_KEYEXIST' --outcome 'unknown=ret=TIMEOUT' --outcome 'unknown=ret=Timeout::Error'";
    verify("codes", &table.replace('?', "e"), "").expect(3, &[options]);
    verify("codes", &table.replace('?', "e"), options).expect(0, &[]);
    verify("codes", &table.replace('?', "a"), options).expect(1, &[]);
}

#[test]
fn a_compare_and_set_may_return_the_value_that_it_has_found() {
    let table = "op,value,expected,result,start,end\nput,1,,1,1,2\ncas,2,1,1,3,4\ncas,3,1,X,5,6\nget,,,2,7,8\n";
    let option = "--field cas:replaced-value=result";
    verify("exchange", &table.replace('X', "2"), "").expect(3, &[option]);
    for (found, code) in [("2", 0), ("1", 1), ("9", 1)] {
        verify("exchange", &table.replace('X', found), option).expect(code, &[]);
    }
}

#[test]
fn a_counter_may_repeat_its_amount_beside_its_result() {
    let history = edn(
        "1 add-and-get :value 2 > :ok :value 2 :now 2; 1 add-and-get :value 5 > :ok :value 5 :now X",
    );
    let option = "--model counter --field output=now";
    verify("echo", &history.replace('X', "7"), "--model counter").expect(3, &[option]);
    verify("echo", &history.replace('X', "7"), option).expect(0, &[]);
    verify("echo", &history.replace('X', "5"), "--model counter").expect(1, &[]);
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
fn the_amount_of_an_eventual_counter_may_be_in_any_field() {
    let history = edn("1 increment :n 5 > :ok; 1 read > :ok :value X");
    verify("amount", &history.replace('X', "5"), "").expect(3, &["--field value=n"]);
    verify("amount", &history.replace('X', "5"), "--field value=n").expect(0, &[]);
    verify("amount", &history.replace('X', "7"), "").expect(1, &[]);
}

#[test]
fn a_condition_may_wrap_its_number() {
    let history = edn(
        r#"1 put :value 1 > :ok :version 4; 1 put :value 2 :if-match "revision=X" > :ok :version 5"#,
    );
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
fn a_lock_may_have_its_owner_in_any_field() {
    let turns =
        (0..8).map(|at| format!("1 lock :ticket {at} > :ok; 1 unlock :ticket {at} > :ok; "));
    let history =
        edn(&(turns.collect::<String>() + "1 lock :ticket 8 > :ok; 1 unlock :ticket X > :ok"));
    let option = "--model mutex --field owner=ticket";
    verify("owner", &history.replace('X', "8"), "--model mutex").expect(0, &[]);
    verify("owner", &history.replace('X', "7"), "--model mutex").expect(3, &[option]);
    verify("owner", &history.replace('X', "7"), option).expect(1, &[]);
}

#[test]
fn times_may_have_a_prefix_or_count_ticks() {
    for names in [
        "t_begin,t_end",
        "t_start_ns,t_end_ns",
        "StartTicks,EndTicks",
    ] {
        let table = format!("op,value,{names}\nput,a,1,2\nget,,3,4\nget,a,5,6\n");
        verify("times", &table, "").expect(1, &[]);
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
fn the_headline_says_that_only_a_part_is_valid() {
    let history = edn("1 put :value 1 > :ok; 1 get > :ok :value 1; 1 cas :value 2 > :ok");
    verify("headline", &history, "").expect(2, &["VALID (claim linearizable) only before line 5"]);
}

#[test]
fn a_proof_shows_a_value_on_one_line() {
    let records = "[{\"op\":\"get\",\"start\":1,\"end\":2,\"value\":[\n1,\n2]}]";
    verify("pretty", records, "--model revisioned --convention usual").expect(1, &["ok [1,2]"]);
}

#[test]
fn appends_that_are_read_as_a_list_are_those_of_a_stream() {
    for (list, code) in [(r#"["a" "b"]"#, 0), (r#"["b" "a"]"#, 1)] {
        let history = format!(
            r#"1 append :value "a" > :ok; 1 append :value "b" > :ok; 1 read > :ok :value {list}"#
        );
        let flags = if code == 0 { "" } else { "--model stream" };
        verify("lists", &edn(&history), flags).expect(code, &["model: stream"]);
    }
}

#[test]
fn an_index_is_ignored_only_if_it_numbers_the_events() {
    let history = |[first, second, third]: [u8; 3]| {
        edn(&format!(
            "1 put :value 1 :index 0 > :ok :index 5; 1 put :value 2 :index {first} > :ok :index {second}; \
             2 put :value 3 :index {third} > :ok :index 9; 1 get :index 10 > :ok :value 3 :index 11"
        ))
    };
    let said = verify("index", &history([6, 7, 8]), "").expect(0, &[]);
    assert!(!said.stdout.contains("index"), "{}", said.stdout);
    let stale = edn(
        "1 put :value 1 > :ok :index 5; 1 put :value 2 :index 5 > :ok :index 6; \
         2 put :value 3 :index 5 > :ok :index 7; 1 get > :ok :value 3 :index 7",
    );
    verify("index", &stale, "").expect(3, &["--field condition=index"]);
}

#[test]
fn the_new_value_of_a_counter_is_not_its_amount() {
    let table = "op,amount,newValue,result,start,end\nincr,2,2,,1,2\nincr,3,X,,3,4\nget,,,5,5,6\n";
    verify("sums", &table.replace('X', "5"), "").expect(0, &["newvalue"]);
    verify("sums", &table.replace('X', "5"), "--model counter").expect(0, &[]);
    verify("sums", &table.replace('X', "3"), "--model counter").expect(3, &["output=newValue"]);
    let only_amount = "op,to,result,start,end\nincr,5,,1,2\nget,,5,5,6\n";
    verify("sums", only_amount, "--claim quorum").expect(0, &[]);
    let only_sums = "op,new_value,result,start,end\nincr,1,,1,2\nincr,2,,3,4\nget,,X,5,6\n";
    let [sums, amounts] = ["--field output=newvalue", "--field value=newvalue"];
    verify("sums", &only_sums.replace('X', "2"), "").expect(3, &[sums, amounts]);
    verify("sums", &only_sums.replace('X', "2"), amounts).expect(1, &[]);
    verify("sums", &only_sums.replace('X', "2"), sums).expect(0, &[]);
    verify("sums", &only_sums.replace('X', "1"), "").expect(1, &[]);
}

#[test]
fn a_role_that_no_name_suggests_is_tried_if_many_operations_fit_it() {
    let operations = |count: usize, each: &dyn Fn(usize) -> String| {
        edn(&(0..count).map(each).collect::<Vec<_>>().join(";"))
    };
    let two_registers = |at: usize| {
        let (shelf, value) = (at % 2, at / 4 * 2 + at % 2);
        match at % 4 {
            0 | 1 => format!("1 write :value {value} :shelf {shelf} > :ok"),
            _ => format!("1 read :shelf {shelf} > :ok :value {value}"),
        }
    };
    verify("evidence", &operations(16, &two_registers), "").expect(3, &["--field key=shelf"]);
    verify("evidence", &operations(4, &two_registers), "").expect(3, &["--field key=shelf"]);
    let two_hosts = operations(16, &two_registers).replace("shelf", "host_id");
    verify("evidence", &two_hosts, "").expect(1, &[]);
    let appends = |slot: fn(usize) -> usize| {
        operations(16, &|at| match at {
            15 => format!("1 read > :ok :value {:?}", (0..15).collect::<Vec<_>>()),
            _ => format!("1 append :value {at} > :ok :slot {}", slot(at)),
        })
    };
    verify("evidence", &appends(|at| at), "").expect(0, &[]);
    verify("evidence", &appends(|at| at.min(13)), "").expect(3, &["--field offset=slot"]);
    verify("evidence", &appends(|at| 40 - at), "").expect(0, &[]);
}

#[test]
fn a_condition_is_named_although_a_model_misreads_the_file() {
    let records = r#"{"op":"put","value":1,"start":1,"end":2,"response":{"tag":"a"}}
        {"op":"put","value":2,"base":"a","start":3,"end":4,"response":{"tag":"b"}}
        {"op":"put","value":3,"base":"a","start":5,"end":6,"response":{"tag":"c"}}
        {"op":"get","start":7,"end":8,"response":{"tag":"c","val":3}}"#;
    verify("misread", records, "").expect(3, &["base may be a condition"]);
    let roles = "--field condition=base --field etag=response.tag --field value=response.val";
    verify("misread", records, roles).expect(1, &[]);
    let fresh = records.replace(r#"3,"base":"a""#, r#"3,"base":"b""#);
    verify("misread", &fresh, roles).expect(0, &[]);
}

#[test]
fn the_keys_of_maelstrom_are_not_taken_to_start_at_zero() {
    let history = |error| {
        edn(&format!(
            "1 cas :value [4 2] > :fail {error}; 1 read > :ok :value 0; 1 write :value 2 > :ok; 1 read > :ok :value 2"
        ))
    };
    let refused = history(":error [:precondition-failed \"the value differs\"]");
    verify("zero", &refused, "").expect(3, &["--initial null", "--initial 0"]);
    verify("zero", &refused, "--initial null").expect(1, &[]);
    verify("zero", &refused, "--initial 0").expect(0, &[]);
    verify("zero", &history(""), "").expect(0, &[]);
}

#[test]
fn the_user_says_which_texts_are_outcomes() {
    let history = |version| {
        edn(&format!(
            "1 put :value 1 > :ok :revision 4; \
             1 put :value 2 :if-version {version} > :fail :error {{:text \"wrong sequence: 4\"}}"
        ))
    };
    let rejected = "--outcome 'rejected=error=wrong sequence'";
    verify("words", &history(4), "").expect(0, &["--outcome rejected="]);
    verify("words", &history(4), rejected).expect(1, &[]);
    verify("words", &history(3), rejected).expect(0, &[]);
    verify("words", &history(4), "--outcome rejected=error=seq").expect(0, &[]);
    verify("words", &history(4), "--outcome refused=error=x").expect(2, &["the outcomes are"]);
    let table = "op,value,status,start,end\nput,a,STORED,1,2\nput,b,LATE,3,4\nget,b,ok,5,6\n";
    for (outcome, code) in [("ok", 0), ("unknown", 0), ("failed", 1), ("rejected", 1)] {
        for model in ["", "--model revisioned"] {
            let flags =
                format!("--outcome ok=status=STORED --outcome {outcome}=status=LATE {model}");
            verify("words", table, &flags).expect(code, &[]);
        }
    }
}

#[test]
fn one_column_may_hold_the_versions_that_are_read_and_expected() {
    let table = "op,value,cas,start,end\nput,a,,1,2\nget,a,7,3,4\nput,b,X,5,6\n";
    let flags = "--field condition=cas --field version=cas";
    verify("column", &table.replace('X', "7"), flags).expect(0, &[]);
    verify("column", &table.replace('X', "6"), flags).expect(1, &[]);
}

#[test]
fn a_value_in_another_place_is_no_violation() {
    for (history, flags) in [
        (
            "1 write :value {:n 1} > :ok; 1 read > :ok :value {:data {:n X} :age 7}",
            "--field value=value.data",
        ),
        (
            "1 append :value [{:body 1}] :expected-length 0 > :ok; 1 read > :ok :value [{:body X :at 0}]",
            "--model stream --field value=value.*.body",
        ),
    ] {
        let [right, wrong] = ["1", "2"].map(|value| edn(&history.replace('X', value)));
        verify("wrapped", &right, "").expect(3, &["within other fields"]);
        verify("wrapped", &right, flags).expect(0, &[]);
        verify("wrapped", &wrong, flags).expect(1, &[]);
    }
    verify(
        "wrapped",
        &edn("1 write :value 1 > :ok; 1 read > :ok :result 1 :delta 9"),
        "",
    )
    .expect(0, &[]);
    let table = "op,delta,content,start,end\nincrement,2,,1,2\nget,,X,3,4\n";
    verify("wrapped", &table.replace('X', "2"), "").expect(3, &["--field output=content"]);
    verify(
        "wrapped",
        &table.replace('X', "2"),
        "--field output=content",
    )
    .expect(0, &[]);
    verify("wrapped", &table.replace('X', "1"), "").expect(1, &[]);
}

#[test]
fn an_error_in_a_table_has_its_line() {
    for end in ["\n", "\r\n"] {
        let rows = [
            "title",
            "op,value,start,end",
            "put,a,1,2",
            "",
            "put,b,4,3",
            "",
        ];
        verify("lines", &rows.join(end), "")
            .expect(2, &["line 5:", "only up to the error in line 5"]);
    }
}

#[test]
fn fields_get_the_roles_that_the_user_gives() {
    let roles = "--explain --field f=what --field start=t0 --field end=t1 --field value=";
    let json = "{\"what\":\"put\",\"t0\":1,\"t1\":2,\"body\":[{\"n\":5}]}\n{\"what\":\"get\",\"t0\":3,\"t1\":4,\"body\":[{\"n\":X}]}\n";
    for (text, path) in [
        (json, "body.0.n"),
        ("what;t0;t1;n\nput;1;2;5\nget;3;4;X\n", "n"),
    ] {
        for (value, model, code) in [("5", "", 0), ("6", "", 1), ("6", "--model revisioned", 1)] {
            verify(
                "roles",
                &text.replace('X', value),
                &format!("{roles}{path} {model}"),
            )
            .expect(code, &["t0: start, as given", "read as: "]);
        }
        verify("roles", &text.replace('X', "5"), &format!("{roles}absent"))
            .expect(2, &["no event has"]);
    }
    let porcupine = "{\"Input\":{\"Op\":\"Store\",\"N\":5},\"Output\":{},\"Call\":1,\"Return\":2}\n{\"Input\":{\"Op\":\"get\"},\"Output\":{\"Value\":5},\"Call\":3,\"Return\":4}\n";
    for model in ["", "--model revisioned"] {
        verify(
            "roles",
            porcupine,
            &format!("--function put=Store --field value=Input.N {model}"),
        )
        .expect(0, &[]);
    }
    let both =
        edn("1 put :value 1 > :ok :meta {:n 3}; 1 put :value 2 :meta {:n 3} > :ok :meta {:n 2}");
    verify(
        "roles",
        &both,
        "--field condition=meta.n --field version=meta.n",
    )
    .expect(1, &[]);
    verify(
        "roles",
        "op,value,attempt,host,start,end\nput,a,1,x,1,2\nput,b,1,x,3,4\nget,b,1,x,5,6\n",
        "",
    )
    .expect(0, &[]);
    let twice = edn(
        "1 write :value 1 :condition \"new\" > :ok; 1 write :value 2 :condition \"new\" > :ok; 1 read > :ok :value 2",
    );
    verify("roles", &twice, "").expect(3, &["may be a condition"]);
    verify("roles", &twice, "--field if-absent=condition").expect(1, &[]);
    verify("roles", json, "--field colour=n").expect(2, &["the roles are"]);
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
    crate::support::Said::by(shell.args(["-c", script, env!("CARGO_BIN_EXE_sibcheck")]))
        .expect(5, &["out of memory"]);
}
