//! A result of a write that has two readings is a question, which one option settles either way.

use crate::support::{
    CommandOutput,
    histories::{edn, verify},
};

const OLD_VALUES: &str = "--model revisioned --convention returns-old-value,usual";

/// Checks a table with these further columns, whose rows follow each other.
fn verify_table(columns: &str, rows: &str, flags: &str) -> CommandOutput {
    let mut lines = vec![format!("start,end,op,{columns}")];
    let rows = rows.split(' ').zip(0..);
    lines.extend(rows.map(|(row, at)| format!("{},{},{row}", 2 * at, 2 * at + 1)));
    verify("results", &lines.join("\n"), flags)
}

#[test]
fn a_change_that_only_returns_zero_may_have_missed() {
    for (model, convention, right, wrong) in [
        (
            "revisioned",
            "deletes-report-existence",
            "delete,,0 put,a, get,,a",
            "put,a, delete,,0 get,,",
        ),
        (
            "set",
            "zero-is-false",
            "remove,5,0 add,5,1 contains,5,1",
            "add,5,1 remove,5,0 contains,5,0",
        ),
        (
            "set",
            "zero-is-false",
            "remove,5,0 contains,5,0",
            "add,5,0 contains,5,1",
        ),
    ] {
        let check = |rows, more: &str| {
            verify_table("value,result", rows, &format!("--model {model} {more}"))
        };
        check(right, "").expect(0, &[]);
        check(wrong, "").expect(3, &[convention]);
        check(wrong, &format!("--convention {convention},usual")).expect(1, &[]);
        check(wrong, "--convention usual").expect(0, &[]);
        check(wrong, "--convention returns-no-value").expect(0, &[]);
    }
}

#[test]
fn a_refusal_that_has_found_an_unwritten_value_is_a_question() {
    for flags in ["--field cas:replaced-value=result", OLD_VALUES] {
        let check = |found: &str, more: &str| {
            let rows = format!("put,1,,, put,2,1,, cas,4,{found},9,false get,,2,,");
            verify_table(
                "value,result,expected,swapped",
                &rows,
                &format!("{flags} {more}"),
            )
        };
        let ignores_puts = if flags == OLD_VALUES {
            ""
        } else {
            "--object register"
        };
        check("2", ignores_puts).expect(0, &[]);
        check("1", ignores_puts).expect(1, &[]);
        check("77", ignores_puts).expect(3, &["has found 77", "--outcome rejected="]);
        let sign = "--outcome rejected=result=77 --outcome ok=result=null";
        check("77", &format!("{ignores_puts} {sign}")).expect(0, &[]);
    }
    let first = "cas,4,77,9,false put,2,,, get,2,,,";
    for start in ["--initial 77", "--absent 77", "--preloaded"] {
        let flags = format!("--field cas:replaced-value=prev {start}");
        verify_table("value,prev,expected,swapped", first, &flags).expect(0, &[]);
    }
}

#[test]
fn a_tag_belongs_to_one_value() {
    let check = |rows, more: &str| {
        verify_table(
            "value,if_match,etag",
            rows,
            &format!("--model revisioned {more}"),
        )
    };
    check(
        "put,a,,x put,b,x,y put,a,y,x put,d,x,z",
        "--convention usual",
    )
    .expect(0, &[]);
    for (reused, convention) in [
        ("put,a,,x put,b,x,y put,c,y,x put,d,x,z", "reuses-tags"),
        ("put,a,,x put,b,x,y put,c,y, get,c,,x", "reuses-tags"),
        (
            "put,a,,x put,b,x,y put,c,y, get,c,,x put,d,x,",
            "reuses-tags",
        ),
        ("put,a,,x delete,,, put,c,,x put,d,x,z", "versions-restart"),
        ("put,a,,1 delete,,, put,c,,1 put,d,1,2", "versions-restart"),
    ] {
        check(reused, "").expect(3, &[convention]);
        check(reused, "--convention usual").expect(1, &["also that of another value"]);
        check(reused, &format!("--convention {convention}")).expect(0, &[]);
    }
}

#[test]
fn a_refusal_has_found_a_value_of_its_own_key() {
    for (found, code) in [("c", 0), ("b", 1), ("a", 3)] {
        let rows = format!("put,k,a,, put,l,b,, put,l,c,b, setnx,l,d,{found},412");
        verify_table(
            "key,value,result,code",
            &rows,
            &format!("{OLD_VALUES} --field status=code"),
        )
        .expect(code, &[]);
    }
}

#[test]
fn the_result_of_an_append_is_a_length() {
    let check = |[first, second]: [u8; 2], convention: &str| {
        let history = edn(&format!(
            "1 append :value [7 8] > :ok :result {first}; 1 append :value 9 > :ok :result {second}; 1 read > :ok :value [7 8 9]"
        ));
        verify("length", &history, &format!("--model stream {convention}"))
    };
    check([2, 3], "").expect(0, &[]);
    check([0, 2], "").expect(3, &["returns-old-value"]);
    check([0, 2], "--convention returns-old-value").expect(0, &[]);
    check([1, 2], "").expect(3, &["versions-from-zero"]);
    check([1, 2], "--convention versions-from-zero,usual").expect(0, &[]);
    check([2, 2], "").expect(3, &["returns-no-value"]);
    check([2, 2], "--convention usual").expect(1, &[]);
    check([2, 2], "--convention returns-no-value").expect(0, &[]);
}

#[test]
fn a_register_does_not_skip_the_members_of_a_result() {
    let history = edn(
        "1 put :value 1 > :ok; 1 put :value 2 > :ok; 1 cas :expected 7 :value 8 > :ok :ret {:success false :seen X}; 1 get > :ok :ret 2",
    );
    let flags = "--field output=ret --outcome mismatch=ret.success=false";
    for (found, code) in [("2", 0), ("1", 1)] {
        let history = history.replace('X', found);
        verify("member", &history, flags).expect(3, &["--field ignore=output.seen"]);
        verify(
            "member",
            &history,
            &format!("{flags} --field ignore=output.seen"),
        )
        .expect(0, &[]);
        verify(
            "member",
            &history,
            &format!("{flags} --field cas:replaced-value=ret.seen"),
        )
        .expect(code, &[]);
    }
}

#[test]
fn a_filled_flag_does_not_hide_the_old_value_of_a_put() {
    for (found, code) in [("2", 0), ("3", 1)] {
        let rows = format!("put,2,,false swap,6,{found},false get,6,,false");
        let flags = "--function put=swap --field swap:replaced-value=prev";
        verify_table("value,prev,swapped", &rows, flags).expect(code, &[]);
    }
}

#[test]
fn a_delete_without_a_result_may_still_report_a_missing_key() {
    let history = edn(
        "1 delete > :ok :status 404; 1 setnx :value 1 > :ok :result nil; 1 delete > :ok :result nil; 1 delete > :ok :status X",
    );
    let (right, wrong) = (history.replace('X', "404"), history.replace('X', "200"));
    let flags = "--model revisioned --convention returns-no-value";
    verify("void", &right, flags).expect(0, &[]);
    verify("void", &wrong, flags).expect(3, &["deletes-report-existence"]);
    verify("void", &wrong, &format!("{flags},usual")).expect(0, &[]);
    let declared = format!("{flags},deletes-report-existence --outcome setnx:ok=result=null");
    verify("void", &wrong, &declared).expect(1, &[]);
}

#[test]
fn an_unwritten_value_of_any_form_is_a_question() {
    let flags = "--field cas:replaced-value=prev --field function=f";
    for found in ["7.5", r#""c d""#, "[7 8]"] {
        let history = edn(&format!(
            "1 put :value 1 > :ok; 1 cas :value [2 3] > :ok :swapped false :prev {found}; 1 get > :ok :value 1"
        ));
        verify("form", &history, flags).expect(3, &["which no operation writes"]);
    }
    let history = edn(
        r#"1 put :value 1 > :ok; 1 cas :value [2 3] > :ok :swapped false :prev "has changed"; 1 get > :ok :value 1"#,
    );
    verify(
        "form",
        &history,
        &format!("{flags} --outcome rejected=prev=changed"),
    )
    .expect(0, &[]);
}

#[test]
fn a_rejected_put_has_found_a_value() {
    let flags = "--field put:replaced-value=prev --outcome put:rejected=code=busy";
    for (found, code) in [("3", 0), ("2", 1), ("7", 3), ("6", 0), ("", 0)] {
        let rows = format!("put,2,, put,3,2, put,6,{found},busy get,3,,");
        verify_table("value,prev,code", &rows, flags).expect(code, &[]);
    }
}

#[test]
fn an_outcome_among_the_results_of_appends_leaves_their_lengths() {
    for (outcome, sign) in [("unknown", "timeout"), ("rejected", "-1")] {
        let flags = format!("--model stream --convention usual --outcome {outcome}=result={sign}");
        for (second, code) in [(2, 0), (1, 1)] {
            let rows = format!("append,a,1 append,b,{second} length,,2 append,c,{sign}");
            verify_table("value,result", &rows, &flags).expect(code, &[]);
        }
    }
}

#[test]
fn the_results_of_appends_may_be_status_codes() {
    let check =
        |rows: &str| verify_table("value,result", rows, "--model stream --convention usual");
    check("append,a,201 append,b,200 length,,2").expect(0, &[]);
    check("append,a,201 append,b,200 length,,1").expect(1, &[]);
    check("append,a,1 append,b,200 length,,2").expect(1, &[]);
}

#[test]
fn tags_start_again_only_after_a_delete_of_their_key() {
    let flags = "--model revisioned --convention versions-restart,usual";
    for (rows, code) in [
        ("put,k,a,x put,k,b,y delete,k,, put,k,c,x get,k,c,x", 0),
        ("put,k,a,x put,k,b,y put,k,c,x delete,k,,", 1),
        ("put,k,a,x put,k,b,y delete,l,, put,k,c,x", 1),
        ("put,k,a,x delete,k,, put,k,b,x put,k,c,y put,k,d,x", 1),
    ] {
        verify_table("key,value,etag", rows, flags).expect(code, &[]);
    }
    // The delete overlaps a put, or has timed out long before.
    for delete in ["5,7,delete,,", "0,,delete,,"] {
        let table =
            format!("start,end,op,value,etag\n1,2,put,a,x\n3,6,put,b,x\n{delete}\n8,9,get,b,x");
        verify("overlap", &table, flags).expect(0, &[]);
        verify("overlap", &format!("{table}\n10,11,put,c,x"), flags).expect(1, &[]);
    }
}

#[test]
fn a_read_may_return_only_a_version() {
    let check = |rows: &str, more: &str| {
        let flags = format!("--model revisioned --function get=head {more}");
        verify_table("value,version", rows, &flags)
    };
    let declared = "--convention reads-omit-values";
    let right = "head,, put,a,1 head,,1 put,b,2 get,b,2 head,,2";
    check(right, "").expect(3, &[declared]);
    check(right, declared).expect(0, &[]);
    check(right, "--convention usual").expect(1, &[]);
    for wrong in [
        "put,a,1 put,b,2 head,,1",
        "put,a,1 delete,, head,,1",
        "put,a,1 head,,",
    ] {
        check(wrong, declared).expect(1, &[]);
    }
    check("put,a,1 get,a,1 get,,1", "").expect(1, &[]);
}

#[test]
fn a_version_may_be_ignored_for_one_function() {
    for (path, [open, close]) in [("ver", [":ver ", ""]), ("meta.ver", [":meta {:ver ", "}"])] {
        let flags = format!("--model revisioned --field version={path}");
        let ignored = format!("{flags} --field get:ignore={path}");
        for (second, code) in [(2, 0), (1, 1)] {
            let history = edn(&format!(
                "1 put :value 5 > :ok {open}1{close}; 1 put :value 6 > :ok {open}{second}{close}; 1 get > :ok :value 6 {open}9{close}"
            ));
            verify("ignored", &history, &ignored).expect(code, &[]);
            verify("ignored", &history, &flags).expect(1, &[]);
        }
    }
}

#[test]
fn a_set_that_returns_nothing_may_still_reject() {
    let flags = "--model set --convention returns-no-value --outcome rejected=error=Exists";
    for (rows, code) in [
        ("add,a, add,a,Exists remove,a, remove,a,404", 0),
        ("add,a, add,a, add,a,Exists", 1),
        ("add,a,Exists contains,a,,false", 1),
        ("add,a, remove,a, remove,a, remove,a,404", 1),
    ] {
        verify_table("value,error,result", rows, flags).expect(code, &[]);
    }
}

#[test]
fn the_members_of_records_that_a_read_returns_are_used() {
    for (read, code) in [(1, 0), (2, 1)] {
        let history = edn(&format!(
            "1 insert :value {{:n 1}} > :ok; 1 read > :ok :result [{{:n {read}}}]"
        ));
        verify(
            "members",
            &history,
            "--model stream --function append=insert",
        )
        .expect(code, &[]);
    }
}

#[test]
fn a_tag_of_digits_may_stand_for_an_absent_key() {
    for (absent, first, role) in [
        ("02", "00", ""),
        ("02", "002", ""),
        ("2", "7", "--field if-absent=cond=2"),
    ] {
        let flags = format!(
            "--model revisioned --field condition=cond --field etag=gen --convention usual {role}"
        );
        for (second, code) in [(first, 0), (absent, 1)] {
            let history = edn(&format!(
                r#"1 get > :ok :value nil :gen "{absent}"; 1 put :value 5 :cond "{absent}" > :ok :gen "{first}"; 1 put :value 6 :cond "{second}" > :ok :gen "01""#
            ));
            verify("digits", &history, &flags).expect(code, &[]);
        }
    }
}

#[test]
fn a_star_may_be_no_condition() {
    let check = |name: &str, more: &str| {
        let flags = format!("--model revisioned --field condition={name} {more}");
        verify_table(&format!("value,{name}"), "put,a,* put,b,* get,b,", &flags)
    };
    check("tag", "").expect(3, &["star-is-any"]);
    check("tag", "--convention star-is-any").expect(0, &[]);
    check("tag", "--convention usual").expect(1, &[]);
    check("if_match", "").expect(1, &[]);
}

#[test]
fn the_field_of_a_condition_may_have_the_version_of_a_read() {
    let flags = "--model revisioned --field condition=old --field version=old --field version=next --convention usual";
    for (read, code) in [(2, 0), (3, 1)] {
        let rows = format!("put,a,0,1 put,b,1,2 get,b,{read},");
        verify_table("value,old,next", &rows, flags).expect(code, &[]);
    }
}

#[test]
fn a_test_for_a_key_is_read_like_a_get() {
    let check = |rows| verify_table("value,result,version", rows, "--model revisioned");
    check("contains,,true, put,a,,1").expect(3, &["preloaded"]);
    check("put,a,,1 put,b,,2 contains,,true,2").expect(0, &[]);
    check("put,a,,1 put,b,,2 contains,,true,1").expect(1, &[]);
    check("put,a,, contains,true,, delete,,, contains,false,,").expect(0, &[]);
    check("put,a,, contains,c,false,").expect(2, &["--model set"]);
    let stat = edn("1 put :value 5 > :ok :stat {:version 1}; 1 get > :ok :stat {:version 1}");
    verify("stat", &stat, "--model revisioned").expect(3, &["reads-omit-values"]);
}

#[test]
fn an_empty_condition_may_require_an_empty_stream() {
    let check = |rows, more: &str| {
        verify_table(
            "value,if_version,status",
            rows,
            &format!("--model stream {more}"),
        )
    };
    let right = "append,a,,200 append,b,,412 append,c,1,200";
    let wrong = "append,a,,200 append,b,,412 append,d,,200 append,c,2,200";
    let role = "--field if-absent=if_version=";
    check(right, "").expect(0, &[]);
    check(right, role).expect(0, &[]);
    check(wrong, "").expect(3, &["if-absent", "force"]);
    check(wrong, role).expect(1, &[]);
    check(wrong, "--field force=if_version=").expect(0, &[]);
}

#[test]
fn a_described_file_needs_a_role_for_a_field_that_other_objects_know() {
    let check = |more: &str| {
        verify_table(
            "value,amount",
            "put,1, put,2,7 get,2,",
            &format!("--function put=put {more}"),
        )
    };
    check("").expect(3, &["--field ignore=amount"]);
    check("--field ignore=amount").expect(0, &[]);
    check("--field replaced-value=amount").expect(1, &[]);
}

#[test]
fn appends_may_return_any_code_of_success() {
    for code in [200, 202] {
        for (length, exit) in [(2, 0), (1, 1)] {
            let rows = format!("append,a,{code} append,b,{code} length,,{length}");
            verify_table("value,result", &rows, "--model stream --convention usual")
                .expect(exit, &[]);
        }
    }
}

#[test]
fn a_violation_says_how_rejections_and_versions_were_read() {
    let full = |outcome: &str| {
        let flags = format!("--model set --outcome {outcome}=error=Full");
        verify_table("value,error", "add,a, add,b,Full read,[\"a\"],", &flags)
    };
    full("rejected").expect(1, &["--outcome failed=PATH=TEXT"]);
    full("failed").expect(0, &[]);
    let stream = |more: &str| {
        let flags = format!("--model stream {more}");
        verify_table("value,if_version", "append,a,1 append,b,2", &flags)
    };
    stream("").expect(1, &["versions-from-two"]);
    stream("--convention versions-from-two").expect(0, &[]);
}

#[test]
fn a_position_that_is_no_offset_is_refused() {
    let check = |from: &str, more: &str| {
        let rows = format!("append,a, read,[\"a\"],{from}");
        verify_table("value,from", &rows, &format!("--model stream {more}"))
    };
    for from in ["-1", "0001_0002"] {
        check(from, "").expect(2, &["--field ignore=PATH"]);
        check(from, "--field ignore=from").expect(0, &[]);
    }
}

#[test]
fn versions_may_restart_after_a_delete_that_returns_one() {
    let check = |more: &str| {
        let rows = "put,a,1 put,b,2 delete,,2 put,c,1 get,c,1";
        verify_table(
            "value,revision",
            rows,
            &format!("--model revisioned {more}"),
        )
    };
    check("").expect(3, &["versions-restart"]);
    check("--convention versions-restart").expect(0, &[]);
    check("--convention usual").expect(1, &[]);
}

#[test]
fn an_outcome_for_one_name_comes_before_that_for_its_synonyms() {
    let rows = "change,w,false put,x,true put,y,false get,,y";
    let roles = "--model revisioned --function put=change --field if-present=op=change";
    let check = |more: &str| verify_table("value,result", rows, &format!("{roles} {more}"));
    let rejected = "--outcome change:rejected=result=false";
    check(&format!("--outcome put:ok=result=false {rejected}")).expect(0, &[]);
    check(rejected).expect(1, &[]);
}

#[test]
fn a_set_may_answer_in_the_value_of_a_completion() {
    for (yes, no) in [("1", "0"), ("7", "nil")] {
        let check = |last: &str, flags: &str| {
            let history = format!(
                "1 add :value 7 > :ok :value {yes}; 1 add :value 7 > :ok :value {no}; \
                 1 add :value 7 > :ok :value {last}; 1 contains :value 7 > :ok :value 1"
            );
            verify("results", &edn(&history), flags)
        };
        check(no, "").expect(0, &[]);
        check("2", "").expect(3, &["returns-no-value"]);
        check(yes, "").expect(3, &["returns-no-value"]);
        check(yes, "--model set --convention usual").expect(1, &[]);
    }
}

#[test]
fn a_declared_text_leaves_the_other_versions_of_puts_checked() {
    for roles in [
        "--field version=version --field if-absent=version=none --field ignore=mode",
        "--field force=version=none --field version=version --field if-absent=mode= --field ignore=mode",
    ] {
        for (version, code) in [(1, 0), (7, 1)] {
            let history = edn(&format!(
                r#"1 put :value "a" :version "none" :mode "" > :ok; 1 put :value "b" :version {version} :mode "x" > :ok; 1 get > :ok :value "b" :version 2"#
            ));
            let flags =
                format!("--model versioned --convention usual --field ignore=version {roles}");
            verify("results", &history, &flags).expect(code, &[]);
        }
    }
}

/// Checks records that follow each other, given their other fields.
fn check_records(records: &[String], flags: &str) -> CommandOutput {
    let lines = records
        .iter()
        .zip(0..)
        .map(|(fields, at)| format!(r#"{{"start":{},"end":{},{fields}}}"#, 2 * at, 2 * at + 1));
    verify("results", &lines.collect::<Vec<_>>().join("\n"), flags)
}

#[test]
fn the_sizes_of_one_function_do_not_excuse_the_answers_of_another() {
    let check = |removed: &str, flags: &str| {
        let rows = format!("add,7,1 add,8,2 add,8,2 remove,6,false remove,{removed},true");
        verify_table("value,result", &rows, &format!("--model set {flags}"))
    };
    check("7", "").expect(3, &["add:ignore=result"]);
    for (removed, code) in [("7", 0), ("9", 1)] {
        check(removed, "--field add:ignore=result").expect(code, &[]);
    }
}

#[test]
fn a_version_in_a_where_clause_is_a_condition() {
    for (version, code) in [(1, 0), (7, 1)] {
        let records = [
            r#""op":"put","value":5"#.to_owned(),
            r#""op":"get","value":5,"row":{"version":1}"#.to_owned(),
            format!(r#""op":"put","value":6,"where":{{"version":{version}}}"#),
        ];
        check_records(&records, "--model revisioned").expect(code, &[]);
    }
}

#[test]
fn a_read_of_zero_is_no_rejection() {
    let history = edn(
        "1 write :value 0 > :ok :value 1; 1 write :value 6 > :ok :value 1; 1 read > :ok :value 0",
    );
    verify("results", &history, "--outcome rejected=value=0").expect(1, &[]);
}
