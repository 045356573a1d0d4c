//! `verify` reads an outcome alike for every object, and tries those that unknown words and flags may stand for.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::fmt::Write;

use crate::support::{
    histories::{edn, verify},
    search,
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
    for (at, (f, value, output)) in operations.into_iter().enumerate() {
        let argument = if f == "read" { "null" } else { value };
        let output = if output.is_empty() {
            ""
        } else {
            &format!(",{output}")
        };
        let (start, end) = (2 * at, 2 * at + 1);
        writeln!(
            events,
            r#"{{"type":"invoke","client":1,"f":"{f}","value":{argument}}}"#
        )
        .unwrap();
        writeln!(
            events,
            r#"{{"type":"ok","client":1,"f":"{f}","value":{value}{output}}}"#
        )
        .unwrap();
        writeln!(
            records,
            r#"{{"op":"{f}","value":{value},"start":{start},"end":{end}{output}}}"#
        )
        .unwrap();
    }
    [events, records]
}

#[test]
fn a_sign_of_a_refusal_is_tried_for_every_object_and_format() {
    for (signs, word) in search::sample(
        3,
        [
            ([r#""reply":"OK""#, r#""reply":"E11000""#], "reply=E11000"),
            (["", r#""reply":"TAKEN""#], "reply=TAKEN"),
            ([r#""rc":0"#, r#""rc":-103"#], "rc=-103"),
            (["", r#""exception":"Late""#], "exception=Late"),
            (["", r#""conflict":true"#], "conflict=true"),
            ([r#""rows":1"#, r#""rows":0"#], "rows=0"),
        ],
    ) {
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
                verify("signs", &broken, flags).expect(3, &[]);
                verify("signs", &broken, &declared).expect(1, &[]);
            }
        }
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
fn a_function_that_was_explained_hides_no_other_error() {
    let table = "op,value,start,end\nTryAdd,a,2,1\n";
    verify("explained", table, "--function setnx=TryAdd").expect(2, &["ends before it starts"]);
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
fn a_field_with_a_declared_outcome_stays_in_its_response() {
    let history = edn(r#"1 lock > :ok; 2 lock > :ok :why "GRANTED""#);
    let output = verify("stays", &history, "--model mutex --outcome ok=why=GRANTED");
    output.expect(1, &[r#"→ ok why="GRANTED""#]);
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
fn a_report_says_that_a_missed_delete_counts_as_a_read() {
    let history = edn("1 put :value 1 > :ok; 1 delete > :ok :status 404");
    verify("missed", &history, "").expect(1, &["count as reads of no value: 1"]);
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
fn an_earlier_word_for_absence_does_not_hide_a_later_one() {
    let history = edn(
        r#"1 get > :fail :why "leader not found"; 1 put :value 1 > :ok; 1 get > :ok :value 1; 1 get > :fail :code 404"#,
    );
    for more in ["", "--outcome failed=why=leader"] {
        verify("reason", &history, more).expect(3, &["missing=code=404"]);
    }
}
