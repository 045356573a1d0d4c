//! `verify` reads an outcome alike for every object, and tries those that unknown words and flags may stand for.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::fmt::Write;

use crate::{
    readings::{edn, verify},
    support::search,
};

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
    for (signs, word, is_strong) in search::sample(
        6,
        [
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
            (
                [r#""generation":"01""#, r#""generation":"""#],
                "generation=",
                false,
            ),
            (["", r#""why":"slot 17 is in use""#], "why=slot", false),
        ],
    ) {
        for (function, flags, [unseen, seen]) in [
            ("put", "", ["2", "3"]),
            ("put", "--model revisioned", ["2", "3"]),
            ("add", "", ["[1,2]", "[1,2,3]"]),
            ("append", "--model stream", ["[1,2]", "[1,2,3]"]),
        ] {
            let option = format!("--outcome 'rejected={word}'");
            let mut declared = format!("{flags} {option}");
            // A 1 as the result of an append may also be a length.
            if function == "append" && word == "result=0" {
                declared += " --convention returns-no-value";
            }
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
fn an_error_of_a_set_need_not_say_what_it_holds() {
    let history = "1 add :value 1 > :ok :busy false; 1 add :value 2 > :ok :busy true; 1 read > :ok :value [1]";
    let flags = "--model set --outcome 'failed=busy=true'";
    verify("busy", &edn(history), "--model set").expect(3, &["'failed=busy=true'"]);
    verify("busy", &edn(history), flags).expect(0, &[]);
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
fn a_record_after_an_error_may_explain_a_read() {
    let table = "op,value,start,end\nput,a,1,2\nget,b,3,9\nput,b,4,soon\n";
    for model in ["", "--model revisioned"] {
        verify("partial", table, model).expect(2, &["UNKNOWN", "line 4"]);
    }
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
fn the_values_of_a_key_are_not_suggested_as_refusals() {
    let table = "client,op,door,state,start,end\n1,lock,front,acquired,1,2\n2,lock,back,acquired,3,4\n\
                 3,lock,back,busy,5,6\n2,unlock,back,released,7,8\n3,lock,back,acquired,9,10\n";
    let options = "--field key=door --outcome 'rejected=state=busy'";
    verify("door", table, "--model mutex").expect(3, &[options]);
    verify(
        "door",
        table,
        &format!("--model mutex {options} --field ignore=state"),
    )
    .expect(0, &[]);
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
        verify("one", &right, &flags).expect(3, &["--field ignore=loaded"]);
        let flags = format!("{flags} --field ignore=loaded");
        verify("one", &right, &flags).expect(0, &[]);
        verify("one", &history.replace('X', "1"), &flags).expect(1, &[]);
        let nameless = right.replace(":f :put :type  :ok", ":type :ok");
        verify("one", &nameless, &flags).expect(0, &[]);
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
fn a_function_that_was_explained_hides_no_other_error() {
    let table = "op,value,start,end\nTryAdd,a,2,1\n";
    verify("explained", table, "--function setnx=TryAdd").expect(2, &["ends before it starts"]);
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
    for (late, last, code) in search::sample(3, [(2_990, "5998", 3), (0, "5998", 3), (0, "2", 1)]) {
        let mut rows = rows(late, last);
        for _ in 0..2 {
            let table = format!("op,value,phase,start,end\n{}", rows.concat());
            verify("long", &table, "").expect(code, &[]);
            rows.sort();
        }
    }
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
fn a_field_with_a_declared_outcome_stays_in_its_response() {
    let history = edn(r#"1 lock > :ok; 2 lock > :ok :why "GRANTED""#);
    let said = verify("stays", &history, "--model mutex --outcome ok=why=GRANTED");
    said.expect(1, &[r#"→ ok why="GRANTED""#]);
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
fn one_field_may_have_a_success_a_refusal_and_a_timeout() {
    let table = "op,value,ret,start,end\nput,a,0,1,2\nput,b,DB_KEYEXIST,3,4\nget,a,0,5,6\nput,c,TIMEOUT,7,8\nget,a,0,9,10\n\
                 put,d,Timeout::Error,11,12\nget,d,0,13,14\nput,e,0,15,16\nget,?,0,17,18\n";
    let options = "--outcome 'rejected=ret=DB_KEYEXIST' --outcome 'unknown=ret=TIMEOUT' --outcome 'unknown=ret=Timeout::Error'";
    verify("codes", &table.replace('?', "e"), "").expect(3, &[options]);
    verify("codes", &table.replace('?', "e"), options).expect(0, &[]);
    verify("codes", &table.replace('?', "a"), options).expect(1, &[]);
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
fn a_refusal_may_be_in_a_list_of_errors() {
    for (errors, option) in [
        (
            r#"[{:code "STALE"}]"#,
            "--outcome 'rejected=userErrors.0.code=STALE'",
        ),
        (
            r#"[{:text "conflict"}]"#,
            "--outcome 'rejected=userErrors.0.text=conflict'",
        ),
    ] {
        let history = edn(&format!(
            "1 put :value 1 > :ok :userErrors []; 1 put :value 2 > :ok :userErrors {errors}; 1 get > :ok :value X"
        ));
        for (read, code) in [("1", 0), ("2", 1)] {
            verify("list", &history.replace('X', read), "").expect(3, &[option]);
            verify("list", &history.replace('X', read), option).expect(code, &[]);
        }
    }
}

#[test]
fn a_flag_may_be_a_refusal_of_only_some_writes() {
    let history = edn(
        "1 put :value 1 > :ok :exists false; 1 put :value 2 :keep true > :ok :exists true :keep true; 1 get > :ok :value 1; \
        1 put :value 3 :keep false > :ok :exists true :keep false; 1 get > :ok :value 3",
    );
    verify("some", &history, "").expect(3, &["unknown=exists=true"]);
    verify(
        "some",
        &history,
        "--outcome ok=keep=false --outcome rejected=exists=true",
    )
    .expect(0, &[]);
}

#[test]
fn a_flag_of_a_compare_and_set_counts_before_what_it_has_found() {
    let history = edn(
        "1 put :value 1 > :ok; 1 cas :value [5 2] > :ok :swapped true :prev 1; 1 get > :ok :value 1",
    );
    for role in ["replaced-value", "cas:replaced-value"] {
        verify("flag", &history, &format!("--field {role}=prev")).expect(1, &[]);
    }
    let undeclared =
        edn("1 put :value 1 > :ok; 1 delete > :ok :replaced-value nil; 1 get > :ok :value nil");
    verify("flag", &undeclared, "").expect(0, &[]);
}

#[test]
fn an_error_may_have_words_of_several_kinds() {
    let table = |row: &str| format!("op,value,err,start,end\nput,a,,1,2\n{row},3,4\nget,X,,5,6\n");
    let lost = table("get,,key not found or already deleted").replace('X', "a");
    verify("kinds", &lost, "").expect(3, &["missing=err=not found"]);
    let timeout = table("put,b,connection already closed").replace('X', "b");
    verify("kinds", &timeout, "").expect(0, &[]);
}

#[test]
fn a_compare_and_set_that_returns_false_may_have_been_refused() {
    for field in ["result", "value"] {
        let history = edn(&format!(
            "1 write :value 1 > :ok; 1 cas :value [2 3] > :ok :{field} false; 1 read > :ok :value X"
        ));
        let option = format!("--outcome 'rejected={field}=false'");
        verify("false", &history.replace('X', "1"), "").expect(3, &[&option]);
        verify("false", &history.replace('X', "1"), &option).expect(0, &[]);
        verify("false", &history.replace('X', "3"), &option).expect(1, &[]);
    }
}

#[test]
fn a_false_flag_beside_words_of_a_timeout_may_leave_the_outcome_open() {
    let history = edn(
        r#"1 put :value 1 > :ok :succeeded true; 2 put :value 2 > :ok :succeeded false :cause "X"; 1 get > :ok :value 2"#,
    );
    for model in ["", "--model revisioned"] {
        let (timeout, open) = (
            history.replace('X', "Timeout"),
            "--outcome 'unknown=cause=Timeout'",
        );
        verify("cause", &timeout, model).expect(3, &[open]);
        verify("cause", &timeout, &format!("{model} {open}")).expect(0, &[]);
        verify("cause", &history.replace('X', "Quota"), model).expect(1, &[]);
    }
}

#[test]
fn a_declared_failure_is_not_asked_about_again() {
    let table = "op,value,error,start,end\nget,,Busy,1,2\nput,1,,3,4\nget,,Busy,5,6\nget,1,,7,8\n";
    verify("again", table, "").expect(3, &["missing=error=Busy"]);
    verify("again", table, "--outcome failed=error=Busy").expect(0, &[]);
}

#[test]
fn a_declared_status_must_be_understood() {
    let history = edn("1 lock > :ok :ret 0; 2 lock > :ok :ret -1");
    let flags = "--model mutex --field status=ret --outcome ok=ret=0";
    verify("status", &history, flags).expect(2, &["the status -1 is not known"]);
    verify(
        "status",
        &history,
        &format!("{flags} --outcome rejected=ret=-1"),
    )
    .expect(0, &[]);
}

#[test]
fn a_success_that_hides_a_rejection_in_another_field_is_doubted() {
    let table =
        "op,value,rpc,rows,start,end\nput,1,FINE,1,1,2\nput,2,FINE,0,3,4\nget,1,FINE,1,5,6\n";
    let (ok, rejected) = ("--outcome ok=rpc=FINE", "--outcome rejected=rows=0");
    verify("two", table, &format!("{ok} {rejected}")).expect(3, &["give them last"]);
    verify("two", table, &format!("{rejected} {ok}")).expect(0, &[]);
    verify(
        "two",
        table,
        &format!("--outcome put:ok=rpc=FINE {rejected} --field ignore=rows"),
    )
    .expect(1, &[]);
}

#[test]
fn a_404_about_a_container_need_not_show_an_absent_key() {
    for (function, field) in [
        ("delete", "msg"),
        ("delete", "err"),
        ("get", "msg"),
        ("get", "err"),
    ] {
        let history = |text: &str| {
            format!(
                r#"{{"op":"put","value":1,"start":1,"end":2,"status":200}}
                {{"op":"{function}","start":3,"end":4,"status":404,"{field}":"{text}"}}
                {{"op":"get","value":1,"start":5,"end":6,"status":200}}"#
            )
        };
        for model in ["", "--model revisioned"] {
            let lacks_bucket = history("NoSuchBucket");
            let outcome = |name| format!("{name}={field}=NoSuchBucket");
            let [missing, unknown] = ["missing", "unknown"].map(outcome);
            verify("bucket", &lacks_bucket, model).expect(3, &[&missing, &unknown]);
            verify(
                "bucket",
                &lacks_bucket,
                &format!("{model} --outcome {missing}"),
            )
            .expect(1, &[]);
            verify(
                "bucket",
                &lacks_bucket,
                &format!("{model} --outcome {unknown}"),
            )
            .expect(0, &[]);
            let named = history("An error occurred: table 'users' not found");
            verify("bucket", &named, model).expect(3, &[&format!("unknown={field}=table")]);
            for text in [
                "k not found in table kv",
                "Not Found for url: /my-bucket/k",
                "k in bucket b does not exist",
            ] {
                verify("bucket", &history(text), model).expect(1, &[]);
            }
        }
    }
}

#[test]
fn a_found_value_is_tried_for_each_name_of_a_compare_and_set() {
    let history = edn(
        "1 put :value 1 > :ok; 1 compare-and-swap :value [1 2] > :ok :w 1; 1 CAS :value [1 3] > :ok :w 2; 1 get > :ok :value 2",
    );
    let roles = "--field CAS:replaced-value=w --field compare-and-swap:replaced-value=w";
    verify("names", &history, "").expect(3, &[roles]);
    verify("names", &history, roles).expect(0, &[]);
}

#[test]
fn a_report_says_that_a_missed_delete_counts_as_a_read() {
    let history = edn("1 put :value 1 > :ok; 1 delete > :ok :status 404");
    verify("missed", &history, "").expect(1, &["count as reads of no value: 1"]);
}

#[test]
fn a_table_in_which_only_conditional_puts_return_a_value_is_doubted() {
    let table = "client,op,start,end,value,expected,w\n1,put,0,5,1,,\n1,put,10,15,2,1,1\n1,put,20,25,3,1,2\n1,put,30,35,4,,\n";
    verify("table", table, "").expect(3, &["record them as cas"]);
    verify("table", table, "--object register").expect(1, &[]);
}

#[test]
fn a_declared_outcome_completes_an_event_of_any_type() {
    let history = [
        r#"{"event":"call","thread":1,"f":"put","value":1}"#,
        r#"{"event":"raise","thread":1,"exception":"Stale"}"#,
        r#"{"event":"call","thread":2,"f":"get"}"#,
        r#"{"event":"return","thread":2,"value":1}"#,
    ]
    .join("\n");
    verify("raise", &history, "").expect(2, &[]);
    for model in ["--initial null", "--model revisioned --convention usual"] {
        for (outcome, code) in [("unknown=event=raise", 0), ("failed=exception=Stale", 1)] {
            verify("raise", &history, &format!("{model} --outcome {outcome}")).expect(code, &[]);
        }
    }
}

#[test]
fn a_false_flag_says_nothing_beside_a_timeout() {
    for (error, code) in [("i/o timeout", 0), ("", 1)] {
        let table = format!(
            "client,op,start,end,value,hit,err\n1,put,0,1,a,,\n1,get,2,3,a,true,\n1,get,4,5,,false,{error}\n"
        );
        verify("flag", &table, "--outcome get:missing=hit=false").expect(code, &[]);
    }
    let table =
        "client,op,start,end,value,sent,err\n1,put,0,1,a,false,connection refused\n1,get,2,3,a,,\n";
    verify(
        "unsent",
        table,
        "--initial null --outcome failed=sent=false",
    )
    .expect(1, &[]);
}

#[test]
fn a_status_before_any_write_may_mean_absence() {
    let table = "client,op,start,end,value,status\n1,get,0,1,,403\n1,put,2,3,a,200\n1,get,4,5,a,200\n1,get,6,7,,403\n";
    verify("forbidden", table, "").expect(3, &["missing=status=403"]);
    verify("forbidden", table, "--outcome missing=status=403").expect(1, &[]);
    verify("forbidden", table, "--outcome failed=status=403").expect(0, &[]);
    verify("late", &table.replace("1,get,0,1,,403\n", ""), "").expect(3, &["missing=status=403"]);
    verify("throttled", &table.replace("403", "429"), "").expect(0, &[]);
}

#[test]
fn the_lack_of_a_timeout_is_no_refusal() {
    for (read, code) in [(2, 0), (1, 1)] {
        let history = edn(&format!(
            "1 put :value 1 > :ok :unknown false; 1 put :value 2 > :ok :unknown false; 1 get > :ok :value {read} :unknown false"
        ));
        verify("known", &history, "--model revisioned").expect(code, &[]);
    }
}

#[test]
fn an_outcome_for_a_function_applies_to_its_synonyms() {
    let table = "client,op,start,end,value,hit\n1,Set,0,1,a,\n1,Read,2,3,a,yes\n1,Read,4,5,a,no\n";
    for (function, code) in [("get", 1), ("read", 1), ("put", 0)] {
        let flags = format!("--outcome {function}:missing=hit=no --outcome ok=hit=yes");
        verify("synonym", table, &flags).expect(code, &[]);
    }
}

#[test]
fn an_empty_result_says_nothing_after_a_timeout() {
    let flags = "--outcome get:missing=result=null";
    for (status, kind, code) in [("ok", "ok", 1), ("timeout", "info", 0), ("fail", "fail", 0)] {
        let table = format!(
            "client,op,start,end,value,result,status\n1,put,0,1,a,OK,ok\n1,get,2,3,,a,ok\n1,get,4,5,,,{status}\n"
        );
        verify("record", &table, flags).expect(code, &[]);
        let events = edn(&format!(
            "1 put :value 1 > :ok; 1 get > :ok :result 1; 1 get > :{kind}"
        ));
        verify("event", &events, flags).expect(code, &[]);
    }
    let failed = edn("1 put :value 1 > :ok; 1 delete > :fail; 1 get > :ok :value 1");
    verify(
        "failed",
        &failed,
        &format!("{flags} --outcome delete:missing=result=null"),
    )
    .expect(0, &[]);
    let table = "client,op,start,end,value,result,ok\n1,put,0,1,a,OK,true\n1,get,2,3,,a,true\n1,get,4,5,,,false\n";
    verify("flag", table, flags).expect(1, &[]);
    let table = "client,op,start,end,value,status,definite,error\n1,put,0,1,a,failed,false,i/o timeout\n2,get,2,3,a,ok,,\n";
    verify(
        "open",
        table,
        "--initial null --outcome unknown=definite=false",
    )
    .expect(0, &[]);
}

#[test]
fn a_false_flag_counts_if_no_response_was_lost() {
    let header = "client,op,key,start,end,value,hit,err";
    let quoted = format!(
        "{header}\n1,put,connections,0,1,a,,\n1,get,connections,2,3,,false,no entry for connections\n"
    );
    verify("quoted", &quoted, "--outcome get:missing=hit=false").expect(1, &[]);
    let refused = format!("{header}\n1,put,k,0,1,a,false,connection refused\n1,get,k,2,3,a,,\n");
    verify(
        "refused",
        &refused,
        "--initial null --outcome rejected=hit=false",
    )
    .expect(1, &[]);
}

#[test]
fn a_synonym_beside_the_named_function_may_be_another() {
    for (read, alone, both) in [("b", 0, 1), ("a", 1, 0)] {
        let table = format!(
            "client,op,start,end,value,result\n1,put,0,1,a,\n1,put,2,3,c,no\n1,set,4,5,b,no\n1,get,6,7,,{read}\n"
        );
        for model in ["", "--model revisioned"] {
            let flags = |more| format!("--outcome put:rejected=result=no {model} {more}");
            let options = ["--function put=put", "--outcome set:rejected=result=no"];
            verify("open", &table, &flags("")).expect(3, &[options[0], "set:rejected"]);
            verify("alone", &table, &flags(options[0])).expect(alone, &[]);
            verify("both", &table, &flags(options[1])).expect(both, &[]);
        }
    }
}

#[test]
fn an_empty_result_beside_created_is_no_refusal() {
    let flags = "--model revisioned --convention usual";
    for (status, code) in [(201, 0), (204, 0), (200, 1)] {
        let history = edn(&format!(
            "1 setnx :value 1 > :ok :status {status} :result nil; 1 get > :ok :status 200 :result 1"
        ));
        verify("created", &history, flags).expect(code, &[]);
    }
}

#[test]
fn a_failure_within_an_output_is_doubted_however_that_is_read() {
    let history = |last: &str| {
        format!(
            r#"[{{"ClientId":0,"Input":{{"Op":"put","Value":"a"}},"Call":1,"Output":{{}},"Return":2}},
{{"ClientId":0,"Input":{{"Op":"get"}},"Call":3,"Output":{{"Value":"a"}},"Return":4}},
{{"ClientId":0,"Input":{{"Op":"get"}},"Call":5,"Output":{last},"Return":6}}]"#
        )
    };
    let (lost, late) = (
        r#"{"Err":"key not found in database"}"#,
        r#"{"Err":"timeout"}"#,
    );
    for model in ["", "--model revisioned"] {
        for roles in ["", "--field output=Output.Value --field error=Output.Err"] {
            let flags = format!("{model} {roles}");
            verify("late", &history(late), &flags).expect(0, &[]);
            verify("lost", &history(lost), &flags).expect(3, &["=not found'"]);
            let declared = format!("{flags} --outcome missing=err=found");
            verify("lost", &history(lost), &declared).expect(1, &[]);
        }
        let flags = format!(
            "{model} --field output=Output.Value --field error=Output.Code --field ignore=Output.Err"
        );
        verify("own", &history(r#"{"Code":"NotFound","Err":{}}"#), &flags).expect(1, &[]);
        let flags = format!("{model} --field output=Output.Value");
        verify("flag", &history(r#"{"Ok":false}"#), &flags).expect(3, &[]);
    }
}

#[test]
fn a_flag_that_no_read_sets_may_be_that_of_another_function() {
    let history = |read: &str| {
        format!(
            r#"[{{"ClientId":0,"Input":{{"Op":"put","Value":"a"}},"Call":1,"Output":{{"Value":"","Exists":false}},"Return":2}},
{{"ClientId":0,"Input":{{"Op":"get"}},"Call":3,"Output":{{"Value":"{read}","Exists":false}},"Return":4}}]"#
        )
    };
    verify("lost", &history(""), "").expect(1, &[]);
    verify("unset", &history("a"), "").expect(3, &["--field output=Output.Value"]);
    verify(
        "unset",
        &history("a"),
        "--field output=Output.Value --field ignore=Output.Exists",
    )
    .expect(0, &[]);
    verify(
        "absent",
        &history("a"),
        "--outcome get:missing=Exists=false",
    )
    .expect(1, &[]);
}

#[test]
fn a_timeout_in_a_declared_field_has_no_empty_result() {
    for (role, timeout) in [("error", "TimeoutException"), ("status", "timeout")] {
        for (read, code) in [("1", 0), ("2", 0), ("3", 1)] {
            let table = format!(
                "op,start,end,value,result,raised\nput,0,1,1,,\nput,2,3,2,,{timeout}\nget,4,5,,{read},\n"
            );
            for model in ["", "--model revisioned"] {
                let flags = format!("--field {role}=raised --outcome ok=result=null {model}");
                verify("raised", &table, &flags).expect(code, &[]);
            }
        }
    }
}

#[test]
fn a_rejected_read_may_have_found_no_value() {
    let table = "op,start,end,value,errno\nget,0,1,,ENODATA\nput,2,3,a,\nget,4,5,a,\n";
    let lost = format!("{table}get,6,7,,ENODATA\n");
    let [missing, failed] =
        ["missing", "failed"].map(|name| format!("--outcome 'get:{name}=errno=ENODATA'"));
    for model in ["", "--model revisioned"] {
        let flags = format!("{model} --outcome rejected=errno=ENODATA");
        verify("read", table, &flags).expect(0, &[]);
        verify("read", &lost, &flags).expect(3, &[&missing, &failed]);
        verify("read", &lost, &format!("{flags} {missing}")).expect(1, &[]);
        verify("read", &lost, &format!("{flags} {failed}")).expect(0, &[]);
    }
}

#[test]
fn any_field_of_a_failure_may_say_that_a_key_is_missing() {
    for (reason, word) in [
        (r#""statusCode":404"#, "statusCode=404"),
        (r#""code":"ResourceNotFound""#, "code=ResourceNotFound"),
        (r#""status":"ResourceNotFound""#, "status=ResourceNotFound"),
        (r#""error":{"code":404}"#, "error.code=404"),
        (r#""exception":"KeyError""#, "exception=KeyError"),
        (r#""result":"ENOENT""#, "result=ENOENT"),
        (r#""http":{"status":404}"#, "http.status=404"),
    ] {
        let put = r#"{"type":"invoke","client":1,"f":"put","value":1}
            {"type":"ok","client":1}
            {"type":"invoke","client":1,"f":"get"}
            {"type":"ok","client":1,"value":1}"#;
        let get = format!(
            r#"{{"type":"invoke","client":1,"f":"get"}}
            {{"type":"fail","client":1,{reason}}}"#
        );
        for model in ["", "--model revisioned"] {
            let (right, wrong) = (format!("{get}\n{put}"), format!("{put}\n{get}"));
            let [missing, failed] =
                ["missing", "failed"].map(|name| format!("{model} --outcome {name}={word}"));
            verify("reason", &right, model).expect(0, &[]);
            verify("reason", &right, &missing).expect(0, &[]);
            verify("reason", &wrong, model).expect(3, &[&format!("missing={word}")]);
            verify("reason", &wrong, &missing).expect(1, &[]);
            verify("reason", &wrong, &failed).expect(0, &[]);
        }
    }
}

#[test]
fn any_field_of_a_failure_may_say_that_a_condition_was_false() {
    let history = "1 put :value 1 > :ok :version 1; 1 get > :ok :value 1 :version 1; \
                   1 put :value 2 :if_version X > :fail :NAME 412";
    let check = |version, name, more: &str| {
        let history = edn(&history.replace('X', version).replace("NAME", name));
        verify("reason", &history, &format!("--model revisioned {more}"))
    };
    let rejected = "--outcome 'rejected=code=412'";
    check("7", "code", "").expect(0, &[]);
    check("1", "code", "").expect(3, &[rejected]);
    check("1", "code", rejected).expect(1, &[]);
    check("1", "millis", "").expect(0, &[]);
}

#[test]
fn a_declared_field_may_say_that_a_key_is_missing() {
    let history = edn(
        r#"1 put :value 1 > :ok; 1 get > :ok :value 1; 1 get > :fail :code "ResourceNotFound""#,
    );
    for role in ["status", "output"] {
        let check = |more: &str| verify("reason", &history, &format!("--field {role}=code {more}"));
        let missing = "--outcome 'missing=code=ResourceNotFound'";
        check("").expect(3, &[missing]);
        check(missing).expect(1, &[]);
    }
}

#[test]
fn an_earlier_word_for_absence_does_not_hide_a_later_one() {
    let history = edn(
        r#"1 get > :fail :why "leader not found"; 1 put :value 1 > :ok; 1 get > :ok :value 1; 1 get > :fail :code 404"#,
    );
    for more in ["", "--outcome failed=why=leader"] {
        verify("reason", &history, more).expect(3, &["missing=code=404"]);
    }
}
