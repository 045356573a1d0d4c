//! Built-in models check conditions on existence, special versions, and the limits of reads.

use crate::support::histories::{edn, verify};

#[test]
fn each_condition_is_seen_to_hold_and_to_fail() {
    for (flags, history, right, wrong) in [
        (
            "stream --field if-present=xx",
            "1 append :value 1 :xx X > :ok; 1 length > :ok :value 1",
            "false",
            "true",
        ),
        (
            "stream --field if-present=xx",
            "1 append :key 1 :value 1 > :ok; 1 append :key X :value 2 :xx true > :ok :status 404",
            "2",
            "1",
        ),
        (
            "stream",
            "1 append :key 1 :value 1 > :ok; 1 append :key X :value 2 :expected-revision \"stream_exists\" > :ok",
            "1",
            "2",
        ),
        (
            "stream --field if-absent=base=new --field condition=base",
            "1 append :value 1 :base \"new\" > :ok; 1 append :value 2 :base X > :ok",
            "1",
            "\"new\"",
        ),
        (
            "stream --convention usual",
            "1 append :value 1 :expected-version -1 > :ok; 1 append :value 2 :expected-version X > :ok",
            "1",
            "-1",
        ),
        (
            "stream --convention usual",
            "1 append :value [1 2] > :ok; 1 read :limit X > :ok :value [1 2]",
            "2",
            "1",
        ),
        (
            "stream --convention limit-is-hint",
            "1 append :value [1 2] > :ok; 1 read :limit \"1KB\" > :ok :value X",
            "[1]",
            "[2]",
        ),
        (
            "revisioned --convention unseen-tag-is-absent",
            "1 put :value 1 :if-match \"none\" > :ok :etag \"a\"; 1 put :value 2 :if-match X > :ok :etag \"b\"",
            "\"a\"",
            "\"none\"",
        ),
        (
            "revisioned",
            "1 put :value 1 > :ok :version 5; 1 put :value 2 :if-version \"mod_revision == X\" > :ok :version 6",
            "5",
            "4",
        ),
        (
            "revisioned --field if-present=xx",
            "1 put :value 1 > :ok; 1 put :value 2 :xx true :nx X > :ok :status 412; 1 get > :ok :value 1",
            "true",
            "false",
        ),
        (
            "revisioned --field if-absent=base=new --field force=base=any --field condition=base",
            "1 put :value 1 :base \"new\" > :ok :version 1; 1 put :value 2 :base \"any\" > :ok :version 2; 1 put :value 3 :base X > :ok",
            "2",
            "1",
        ),
        (
            "stream",
            "1 append :key X :value [] > :ok; 1 append :key 2 :value 2 :expected-revision \"stream_exists\" > :ok",
            "2",
            "1",
        ),
        (
            "set --outcome rejected=status=404",
            "1 add :value 1 > :ok; 1 contains :value 2 > :ok :status 404; 1 contains :value X > :ok :status 200",
            "1",
            "2",
        ),
        (
            "set",
            "1 add :value 1 > :ok; 1 contains :value 1 > :ok :value true; 1 contains :value X > :ok :status 404",
            "2",
            "1",
        ),
        (
            "set --field output=rc --convention zero-is-true",
            "1 add :value 1 > :ok :rc 0; 1 add :value X > :ok :rc 0; 1 contains :value 1 > :ok :rc 0",
            "2",
            "1",
        ),
    ] {
        let flags = format!("--model {flags}");
        verify("each", &edn(&history.replace('X', right)), &flags).expect(0, &[]);
        let flags = format!("{flags} --convention usual");
        verify("each", &edn(&history.replace('X', wrong)), &flags).expect(1, &[]);
    }
}

#[test]
fn a_special_value_whose_meaning_decides_gives_unknown() {
    for (model, history, valid) in [
        (
            "stream",
            "1 append :value 1 :expected-version -1 > :ok; 1 append :value 2 :expected-version -1 > :ok; 1 length > :ok :value 2",
            "--convention minus-one-is-any",
        ),
        (
            "stream",
            "1 append :value [1 2] > :ok; 1 read :limit {:count 1} > :ok :value [1]",
            "--convention limit-is-hint",
        ),
        (
            "stream --convention offsets-from-one",
            "1 append :value 1 :expected-offset 0 > :ok :offset 1; 1 append :value 2 :expected-offset 1 > :ok :offset 2",
            "--field condition=expected-offset",
        ),
        (
            "revisioned",
            "1 put :value 1 :if-match \"none\" > :ok :etag \"a\"",
            "--convention unseen-tag-is-absent",
        ),
        (
            "revisioned",
            "1 cas :value \"a\" :expected \"0000000000000000000000000000000000000000\" > :ok; 1 cas :value \"b\" :expected \"a\" > :ok",
            "--convention unseen-tag-is-absent",
        ),
        (
            "revisioned --field condition=base",
            "1 put :value 1 :base -1 > :ok :version 1; 1 put :value 2 :base -1 > :ok :version 2; 1 get > :ok :value 2",
            "--field force='base=-1'",
        ),
        (
            "revisioned",
            "1 put :value 1 :if-version -1 > :ok :status 412; 1 get > :ok :value nil",
            "--field force='if-version=-1'",
        ),
    ] {
        let text = edn(history);
        verify("special", &text, &format!("--model {model}")).expect(3, &[valid]);
        verify("special", &text, &format!("--model {model} {valid}")).expect(0, &[]);
    }
    let any = edn(
        "1 put :value 1 :if-version -1 > :ok; 1 put :value 2 :if-version -1 > :ok; 1 get > :ok :value 2",
    );
    verify("special", &any, "--model revisioned").expect(0, &[]);
}

#[test]
fn an_owner_within_an_object_of_a_record_may_be_that_of_its_response() {
    let records = r#"{"user":"bo","op":"lock","start":1,"end":2,"lock":{"owner":"Bo"}}
        {"user":"bo","op":"unlock","start":3,"end":4}
        {"user":"cy","op":"lock","start":5,"end":6,"lock":{"owner":"Cy"}}"#;
    for records in [records, &records.replace("\"lock\":", "\"data\":")] {
        verify("owner", records, "--model owned-mutex").expect(0, &[]);
        let other = records.replace(r#""bo","op":"unlock""#, r#""cy","op":"unlock""#);
        verify("owner", &other, "--model owned-mutex").expect(1, &[]);
    }
    let requests = r#"{"client":1,"op":"lock","start":1,"end":2,"payload":{"owner":"bo"}}
        {"client":1,"op":"unlock","start":3,"end":4,"payload":{"owner":"X"}}"#;
    let role = "--field owner=payload.owner";
    verify("owner", &requests.replace('X', "bo"), "").expect(0, &[]);
    verify("owner", &requests.replace('X', "cy"), "").expect(3, &[role]);
    verify("owner", &requests.replace('X', "cy"), role).expect(1, &[]);
}

#[test]
fn versions_beside_the_value_in_an_output_are_tried() {
    let operations = r#"{"Input":{"op":"put","value":"a"},"Output":{"version":2},"Call":1,"Return":2}
        {"Input":{"op":"put","value":"b"},"Output":{"version":X},"Call":3,"Return":4}
        {"Input":{"op":"get"},"Output":{"value":"b","version":X},"Call":5,"Return":6}"#;
    let results = edn(
        "1 put :value 1 > :ok :result {:version 2}; 1 put :value 2 > :ok :result {:version 1}; 1 get > :ok :value 2",
    );
    verify("output", &results, "").expect(3, &["--model revisioned"]);
    verify("output", &operations.replace('X', "3"), "").expect(0, &[]);
    verify("output", &operations.replace('X', "1"), "").expect(3, &["--model revisioned"]);
}

#[test]
fn conditions_that_are_all_texts_beside_numbered_versions_are_no_violation() {
    let history = edn(
        r#"1 put :value 1 > :ok :version 5; 1 put :value 2 :if-version "v-5" > :ok :version 6; 1 put :value 3 :if-version X > :ok :version 7; 1 get > :ok :value 3"#,
    );
    verify(
        "texts",
        &history.replace('X', r#""v-6""#),
        "--model revisioned",
    )
    .expect(3, &["ignore=if-version"]);
    verify("texts", &history.replace('X', "6"), "--model revisioned").expect(1, &[]);
}

#[test]
fn conditions_that_can_never_match_give_no_verdict() {
    for (response, read, confirmed) in [(":version 6", 2, 1), (":status 412", 1, 0)] {
        let history = edn(&format!(
            "1 put :value 1 > :ok :version 5; 1 put :value 2 :if-version X > :ok {response}; 1 get > :ok :value {read}"
        ));
        let (numbered, word) = (
            history.replace('X', "\"v-5\""),
            history.replace('X', "\"bogus\""),
        );
        verify("never", &numbered, "--model revisioned").expect(3, &["condition=if-version"]);
        verify(
            "never",
            &numbered,
            "--model revisioned --field condition=if-version",
        )
        .expect(confirmed, &[]);
        verify("never", &word, "--model revisioned").expect(confirmed, &[]);
    }
}

#[test]
fn an_expected_value_is_checked_beside_versions() {
    let history = |expected: &str, response: &str| {
        edn(&format!(
            "1 put :value 70 > :ok :version 1; 1 cas :expected {expected} :value 71 > :ok {response}"
        ))
    };
    let right = history("70", ":version 2");
    verify("values", &right, "--model revisioned").expect(3, &["--field expected=expected"]);
    verify("values", &right, "").expect(0, &[]);
    verify(
        "values",
        &right,
        "--model revisioned --field condition=expected",
    )
    .expect(1, &[]);
    for (expected, response, code) in [
        ("70", ":version 2", 0),
        ("69", ":status 412", 0),
        ("1", ":version 2", 1),
        ("70", ":version 1", 1),
        ("70", ":status 412", 1),
    ] {
        let flags = "--model revisioned --field expected=expected";
        verify("values", &history(expected, response), flags).expect(code, &[]);
        // Texts that were written are no numbered versions.
        let texts = history(expected, response).replace("70", "\"v1\"");
        if expected == "70" {
            verify("values", &texts, "--model revisioned").expect(code, &[]);
        }
    }
    let both = history("69 :if-version 1", ":version 2");
    verify(
        "values",
        &both,
        "--model revisioned --field expected=expected",
    )
    .expect(2, &[]);
}

#[test]
fn a_cas_of_a_pair_is_not_taken_for_a_put_of_a_list() {
    let roles = "--field cas:expected=value.0 --field cas:value=value.1";
    for (rest, code) in [
        ("[1 2] > :ok :version 2; 1 get > :ok :value 2", 0),
        ("[7 2] > :ok :version 2", 1),
    ] {
        let history = edn(&format!(
            "1 put :value 1 > :ok :version 1; 1 cas :value {rest}"
        ));
        verify("pair", &history, "--model revisioned").expect(3, &[roles]);
        verify("pair", &history, &format!("--model revisioned {roles}")).expect(code, &[]);
    }
}

#[test]
fn a_cas_of_null_expects_an_absent_key_beside_versions() {
    let history =
        edn("1 cas :expected nil :value 1 > :ok :version 1; 1 cas :expected nil :value 2 > :ok X");
    for (response, code) in [(":status 412", 0), (":version 2", 1)] {
        verify(
            "null",
            &history.replace('X', response),
            "--model revisioned",
        )
        .expect(code, &[]);
    }
}

#[test]
fn a_cas_may_expect_the_version_that_a_register_ignores() {
    let history =
        edn("1 put :value 70 > :ok :version 1; 1 cas :expected X :value 71 > :ok :version 2");
    verify("version", &history.replace('X', "1"), "").expect(3, &["--model revisioned"]);
    verify("version", &history.replace('X', "1"), "--model revisioned").expect(0, &[]);
    let put = edn(
        "1 put :value 2 > :ok :version 1; 1 put :value 70 > :ok :version 2; 1 put :expected 2 :value 71 > :ok :version 3",
    );
    verify("version", &put, "").expect(3, &["--model revisioned"]);
    verify("version", &history.replace('X', "5"), "").expect(1, &[]);
    verify("version", &history.replace("expected X", "old 1"), "").expect(1, &[]);
}

#[test]
fn old_values_and_exit_codes_of_deletes_are_no_counts() {
    for history in [
        "1 put :value 0 > :ok; 1 delete > :ok :result 0; 1 put :value 1 > :ok; 1 delete > :ok :result 1; 1 put :value 2 > :ok; 1 delete > :ok :result 2",
        "1 put :value 5 > :ok; 1 delete > :ok :result 0; 1 delete > :ok :result 1",
    ] {
        verify(
            "codes",
            &edn(&format!("{history}; 1 get > :ok :value nil")),
            "",
        )
        .expect(0, &[]);
    }
}

#[test]
fn an_empty_condition_hides_no_other() {
    let history = edn(
        r#"1 put :value "a" :expected "" :if-match "" > :ok :version 1; 1 cas :expected "X" :if-match "" :value "b" > :ok :version 2"#,
    );
    for (expected, code) in [("a", 0), ("c", 1)] {
        verify(
            "empty",
            &history.replace('X', expected),
            "--model revisioned --field expected=expected",
        )
        .expect(code, &[]);
    }
}

#[test]
fn a_cas_without_a_condition_gives_no_pass() {
    let history = edn("1 put :value 1 > :ok :version 1; 1 cas :old 7 :value 2 > :ok :version 2");
    verify("none", &history, "--model revisioned").expect(3, &["no cas has a condition"]);
    verify("none", &history, "--model revisioned --field expected=old").expect(1, &[]);
}

#[test]
fn many_swaps_show_that_they_expect_values() {
    let swaps = (1..20).map(|at| {
        let (old, new) = ((at - 1) % 3 + 1, at % 3 + 1);
        format!(
            "; 1 cas :expected {old} :value {new} > :ok :version {}",
            at + 1
        )
    });
    let history = format!(
        "1 put :value 1 > :ok :version 1{}",
        swaps.collect::<String>()
    );
    verify("values", &edn(&history), "").expect(0, &[]);
}

#[test]
fn whether_a_write_has_found_its_key_is_not_its_outcome() {
    let history = |found| {
        edn(&format!(
            "1 put :value 1 > :ok :found false; 1 setnx :value 2 > :ok :found {found}; 1 get > :ok :value 1 :found true; 1 delete > :ok :found false; 1 get > :ok :found false"
        ))
    };
    let [right, wrong] = [true, false].map(history);
    verify("unset", &right, "--model revisioned").expect(3, &["returns-no-value"]);
    let flags = "--model revisioned --convention returns-no-value";
    verify("unset", &right, flags).expect(0, &[]);
    verify(
        "replaced",
        &wrong,
        &format!("{flags} --outcome setnx:rejected=found=true"),
    )
    .expect(1, &[]);
}

#[test]
fn a_function_may_also_be_a_condition() {
    let flags = "--model revisioned --function put=Replace --field if-present=op=Replace";
    for (first, code) in [("put", 0), ("delete", 1)] {
        let table =
            format!("client,op,start,end,value\n1,{first},0,1,a\n1,Replace,2,3,b\n1,get,4,5,b\n");
        verify("replace", &table, &format!("{flags} --convention usual")).expect(code, &[]);
    }
}

#[test]
fn texts_stay_values_beside_many_versions() {
    let swaps = (1..1_100).map(|at| {
        format!(
            r#"; 1 cas :expected "v{}" :value "v{at}" > :ok :version {}"#,
            at - 1,
            at + 1
        )
    });
    let history = format!(
        r#"1 put :value "v0" > :ok :version 1{}"#,
        swaps.collect::<String>()
    );
    verify("long", &edn(&history), "--model revisioned").expect(0, &[]);
}

#[test]
fn any_condition_may_name_the_next_version() {
    for (count, undeclared) in [(2, 1), (20, 3)] {
        let appends =
            (1..=count).map(|at| format!("1 append :value {at} :expected-version {at} > :ok"));
        let history = edn(&appends.collect::<Vec<_>>().join("; "));
        verify("next", &history, "--model stream").expect(undeclared, &[]);
        verify(
            "next",
            &history,
            "--model stream --convention names-next-version",
        )
        .expect(0, &[]);
    }
}

#[test]
fn a_delete_that_can_miss_its_key_has_otherwise_found_it() {
    for (last, open, usual) in [(404, 0, 0), (204, 3, 1)] {
        let history = edn(&format!(
            "1 delete > :ok :status 404; 1 put :value 1 > :ok; 1 delete > :ok :status 204; 1 delete > :ok :status {last}"
        ));
        verify("twice", &history, "--model revisioned").expect(open, &[]);
        verify("twice", &history, "--model revisioned --convention usual").expect(usual, &[]);
        let renamed = history.replace(":delete", ":rm");
        verify(
            "renamed",
            &renamed,
            "--model revisioned --function delete=rm",
        )
        .expect(open, &[]);
        let history = history.replacen(":delete", ":pop", 2);
        verify("two", &history, "--model revisioned --function delete=pop").expect(0, &[]);
    }
}

#[test]
fn an_unused_argument_of_a_delete_is_no_count() {
    let table = "client,op,start,end,value\n1,delete,0,1,1\n1,put,2,3,4\n1,delete,4,5,0\n1,delete,6,7,3\n1,get,8,9,\n";
    verify("argument", table, "--model revisioned").expect(0, &[]);
}

#[test]
fn a_model_takes_a_word_for_no_value() {
    for (change, code) in [("delete", 0), ("put :value 2", 1)] {
        let history = edn(&format!(
            r#"1 put :value 1 > :ok; 1 {change} > :ok; 1 get > :ok :value "none""#
        ));
        verify("word", &history, "--model revisioned --absent none").expect(code, &[]);
        verify("word", &history, "--model revisioned --absent null").expect(1, &[]);
        verify("word", &history, "--model revisioned").expect(if code == 0 { 3 } else { 1 }, &[]);
    }
}

#[test]
fn a_filled_result_is_no_old_value() {
    for (deleted, code) in [("b", 0), ("a", 1)] {
        let history = edn(&format!(
            r#"1 put :value "a" > :ok :result ""; 1 put :value "b" > :ok :result ""; 1 delete > :ok :result "{deleted}""#
        ));
        let flags = "--model revisioned --convention returns-old-value";
        verify("filled", &history, &format!("{flags},fills-results")).expect(code, &[]);
    }
}

#[test]
fn the_text_of_a_condition_has_to_occur() {
    let table =
        "client,op,start,end,value,overwrite\n1,put,0,1,a,True\n1,put,2,3,b,False\n1,get,4,5,b,\n";
    let flags = |text| {
        format!("--field if-absent=overwrite={text} --field ignore=overwrite --convention usual")
    };
    verify("python", table, &flags("False")).expect(1, &[]);
    verify(
        "other",
        table,
        &format!("{} --field force=overwrite=always", flags("False")),
    )
    .expect(1, &[]);
    verify("misspelt", table, &flags("no")).expect(2, &["the field and the value"]);
}

#[test]
fn a_filled_result_beside_old_values_shows_absence() {
    for (last, code) in [("b", 0), ("", 1)] {
        let history = edn(&format!(
            r#"1 put :value "a" > :ok :result ""; 1 put :value "b" > :ok :result "a"; 1 put :value "c" > :ok :result "{last}""#
        ));
        verify(
            "swap",
            &history,
            "--model revisioned --convention returns-old-value",
        )
        .expect(code, &[]);
    }
}

#[test]
fn null_may_be_the_text_of_a_condition() {
    for (status, code) in [(412, 0), (200, 1)] {
        let table = format!(
            "client,op,start,end,value,if_version,status\n1,put,0,1,a,None,200\n1,put,2,3,b,None,{status}\n1,put,4,5,c,,200\n1,get,6,7,c,,200\n"
        );
        verify(
            "none",
            &table,
            "--model revisioned --field if-absent=if_version=None",
        )
        .expect(code, &[]);
    }
}

#[test]
fn each_function_shows_by_itself_whether_it_returns_old_values() {
    let flags = "--model revisioned --function put=Swap --function put=Store --convention returns-old-value";
    for (last, code) in [(2, 0), (0, 1)] {
        let table = format!(
            "client,op,start,end,value,result\n1,Swap,0,1,1,0\n1,Swap,2,3,2,1\n1,Swap,4,5,3,{last}\n1,get,6,7,,3\n"
        );
        verify("swap", &table, flags).expect(code, &[]);
        for other in ["Store", "put"] {
            let table = format!("{table}1,{other},8,9,4,0\n");
            verify("both", &table, &format!("{flags},fills-results")).expect(code, &[]);
        }
    }
}

#[test]
fn a_delete_that_always_returns_true_is_not_compared_with_another() {
    for (second, code) in [("remove", 0), ("pop", 1)] {
        let history = edn(&format!(
            "1 pop > :ok :result false; 1 {second} > :ok :result true; 1 get > :ok :value nil"
        ));
        let flags =
            "--model revisioned --function delete=pop --function delete=remove --convention usual";
        verify("flags", &history, flags).expect(code, &[]);
    }
}

#[test]
fn a_delete_that_requires_its_key_is_not_compared_with_others() {
    for (strict, code) in [(false, 0), (true, 1)] {
        let history = edn(&format!(
            "1 delete :strict true > :ok :status 404; 1 delete :strict {strict} > :ok :status 204"
        ));
        let flags = "--model revisioned --field if-present=strict --convention usual";
        verify("strict", &history, flags).expect(code, &[]);
    }
}

#[test]
fn a_function_without_old_values_may_have_lost_them() {
    let flags = "--model revisioned --convention returns-old-value";
    for none in ["nil", "0"] {
        let history = edn(&format!(
            "1 put :value 1 > :ok :result {none}; 1 put :value 2 > :ok :result {none}; 1 delete > :ok :result 2"
        ));
        verify("open", &history, flags).expect(3, &["--convention fills-results"]);
        verify("lost", &history, &format!("{flags},usual")).expect(1, &[]);
        verify("filled", &history, &format!("{flags},fills-results")).expect(0, &[]);
    }
}

#[test]
fn an_old_value_of_zero_may_have_been_preloaded() {
    for (first, code) in [(0, 0), (5, 1)] {
        let history = edn(&format!(
            "1 get > :ok :value {first}; 1 put :value 1 > :ok :result 0; 1 put :value 2 > :ok :result 1"
        ));
        let flags = "--model revisioned --convention returns-old-value,preloaded";
        verify("zero", &history, flags).expect(code, &[]);
    }
}

#[test]
fn a_stored_value_may_be_within_ok() {
    for (second, open, declared) in [(4, 3, 0), (5, 1, 1)] {
        let history = edn(&format!(
            r#"1 setnx :value 4 > :ok :result {{"Ok" 4}}; 1 setnx :value 5 > :ok :result {{"Ok" {second}}}; 1 get > :ok :value 4"#
        ));
        verify("open", &history, "--model revisioned").expect(open, &[]);
        let flags = "--model revisioned --convention returns-stored-value";
        verify("stored", &history, flags).expect(declared, &[]);
    }
}

#[test]
fn a_zero_that_nobody_wrote_may_stand_for_no_value() {
    for (second, open, declared) in [("delete", 3, 0), ("put :value 6", 1, 1)] {
        let history = edn(&format!(
            "1 put :value 5 > :ok; 1 {second} > :ok; 1 get > :ok :value 0"
        ));
        verify("zero", &history, "--model revisioned").expect(open, &[]);
        verify("zero", &history, "--model revisioned --absent 0").expect(declared, &[]);
    }
}

#[test]
fn a_returned_version_is_no_condition_of_its_record() {
    let roles = "--model versioned --field value=request.text --field version=response.version --field condition=request.version";
    for (expected, code) in [(1, 0), (0, 1)] {
        let history = format!(
            r#"{{"op":"put","start":1,"end":2,"request":{{"text":"a"}},"response":{{"version":1}}}}
{{"op":"put","start":3,"end":4,"request":{{"text":"b","version":{expected}}},"response":{{"version":2}}}}"#
        );
        verify("returned", &history, roles).expect(code, &[]);
    }
}

#[test]
fn an_old_value_that_is_left_out_may_be_null() {
    let flags = "--model revisioned --convention returns-old-value";
    for (second, third, code) in [("a", "b", 0), ("a", "", 1), ("", "", 1)] {
        let table = format!(
            "client,op,start,end,value,result\n1,put,0,1,a,\n1,put,2,3,b,{second}\n1,put,4,5,c,{third}\n1,delete,6,7,,\n1,put,8,9,d,\n1,get,10,11,,d\n"
        );
        verify("left-out", &table, flags).expect(code * 3, &[]);
        verify("left-out", &table, &format!("{flags},usual")).expect(code, &[]);
        verify("left-out", &table, &format!("{flags},fills-results")).expect(0, &[]);
    }
    let beside = "client,op,start,end,value,result\n1,put,0,1,a,\n1,put,2,3,b,\n1,setnx,4,5,c,b\n1,get,6,7,,b\n";
    verify("beside", beside, flags).expect(0, &[]);
}

#[test]
fn deletes_may_return_counts_beside_old_values() {
    let flags = "--model revisioned --convention returns-old-value";
    for (second, code) in [(0, 0), (1, 1)] {
        let history = edn(&format!(
            "1 put :value 1 > :ok :result nil; 1 put :value 2 > :ok :result 1; 1 delete > :ok :result 1; 1 delete > :ok :result {second}; 1 put :value 3 > :ok :result nil; 1 get > :ok :value 3"
        ));
        verify("open", &history, flags).expect(3 - 2 * code, &[]);
        let declared = format!("{flags},deletes-report-existence");
        verify("declared", &history, &declared).expect(code, &[]);
    }
}

#[test]
fn a_version_beside_a_returned_one_may_be_a_condition() {
    let records = r#"{"op":"put","value":"a","start":1,"end":2,"stat":{"version":1}}
        {"op":"put","value":"b","version":1,"start":3,"end":4,"stat":{"version":2}}
        {"op":"put","value":"c","version":X,"start":5,"end":6,"stat":{"version":3}}"#;
    let [right, wrong] = ["2", "1"].map(|version| records.replace('X', version));
    verify("beside", &right, "--model revisioned").expect(3, &["--field condition=version"]);
    for (history, code) in [(right, 0), (wrong, 1)] {
        verify(
            "beside",
            &history,
            "--model revisioned --field condition=version",
        )
        .expect(code, &[]);
    }
}

#[test]
fn a_set_may_return_the_element_zero() {
    for (second, code) in [("null", 0), ("0", 1)] {
        let table = format!(
            "op,value,result,start,end\nadd,2,true,1,2\nremove,2,2,3,4\nadd,0,true,5,6\nremove,0,0,7,8\nremove,0,{second},9,10\nremove,2,null,11,12\n"
        );
        verify("zero", &table, "--model set --convention usual").expect(code, &[]);
    }
    let like_counts = "op,value,result,start,end\nadd,1,true,1,2\nremove,1,1,3,4\nadd,0,true,5,6\nremove,0,0,7,8\n";
    verify("zero", like_counts, "--model set").expect(3, &["returns-old-value"]);
    for (convention, code) in [("usual", 1), ("returns-old-value,usual", 0)] {
        let flags = format!("--model set --convention {convention}");
        verify("zero", like_counts, &flags).expect(code, &[]);
    }
}

#[test]
fn a_write_without_a_result_has_found_its_own_value_or_none() {
    let table = |rows: &str| {
        let mut lines = vec!["start,end,op,value,result".to_owned()];
        let rows = rows.split(' ').enumerate();
        lines.extend(rows.map(|(at, row)| format!("{},{},{row}", 2 * at, 2 * at + 1)));
        lines.join("\n")
    };
    let events = |last| {
        edn(&format!(
            "1 put :value 5 > :ok :value nil; 1 put :value 6 > :ok :value 5; 1 put :value {last} > :ok :value {last}"
        ))
    };
    let flags = "--model revisioned --convention returns-old-value";
    for (history, code) in [
        (table("put,a, delete,a, put,c, get,,c"), 0),
        (table("put,a, delete,b, put,c, get,,c"), 1),
        (table("put,a, put,b, delete,b, delete,, get,,"), 0),
        (table("put,a, delete,a, put,c, delete,, get,,"), 1),
        (table("put,a, delete,x,a delete,y, get,,"), 0),
        (table("put,a, delete,OK, get,,"), 0),
        (table("put,a, delete,true, delete,false, get,,"), 0),
        (table("put,a, get,a,"), 0),
        (table("put,a, put,b, get,b,"), 1),
        (events(6), 0),
        (events(7), 1),
    ] {
        verify("found", &history, &format!("{flags},usual")).expect(code, &[]);
        verify("found", &history, flags).expect(3 * code, &[]);
    }
    let after_timeout =
        edn("1 put :value 5 > :info; 2 delete :value 5 > :ok :value 5; 2 get > :ok :value nil");
    verify("found", &after_timeout, &format!("{flags},usual")).expect(0, &[]);
}

#[test]
fn a_code_is_not_offered_as_a_version() {
    let rows = [(1, 0), (2, 3), (3, 5), (4, 3), (5, 5), (6, 3)]
        .map(|(at, code)| format!("put,{at}0,{at}1,v{at},{code}\n"));
    let table = format!(
        "op,start,end,value,result_code\n{}get,70,71,v1,0\n",
        rows.concat()
    );
    let flags = "--outcome rejected=result_code=3 --outcome rejected=result_code=5";
    verify("code", &table, flags).expect(0, &[]);
}

#[test]
fn a_put_that_timed_out_has_not_got_the_tag_of_another_value() {
    let history = |timed_out: &str, [first, second]: [&str; 2], between: &str| {
        edn(&format!(
            "2 put :value {timed_out} > :info; 1 put :value 5 > :ok :etag {first}; 1 put :value 6 :if-match {first} > :ok :etag {second}; {between}1 put :value 7 :if-match {first} > :ok"
        ))
    };
    let (hashes, counts) = (["\"x\"", "\"y\""], ["\"1\"", "\"2\""]);
    for (history, code) in [
        (history("4", hashes, ""), 1),
        (history("4", counts, ""), 1),
        (history("4", hashes, "1 delete > :ok; "), 1),
        (history("5", hashes, ""), 0),
        (history("4", counts, "1 delete > :ok; "), 1),
    ] {
        verify(
            "hidden-tag",
            &history,
            "--model revisioned --convention usual",
        )
        .expect(code, &[]);
    }
}

#[test]
fn a_refused_swap_has_found_its_replaced_value() {
    for (flag, outcome) in [
        ("swapped", ""),
        ("done", "--outcome mismatch=done=false"),
        ("done", "--outcome rejected=done=false"),
        ("done", "--field accepted=done"),
    ] {
        for (found, code) in [("b", 0), ("", 0), ("0", 0), ("-1", 0), ("a", 1)] {
            let table = format!(
                "op,start,end,value,expected,{flag},prev\nput,0,1,a,,,\nput,2,3,b,,,\ncas,4,5,c,z,false,{found}\nget,6,7,b,,,\n"
            );
            verify(
                "refused",
                &table,
                &format!("--field cas:replaced-value=prev {outcome}"),
            )
            .expect(code, &[]);
        }
    }
}

#[test]
fn a_rejected_write_has_found_the_old_value_that_it_returns() {
    let flags = "--model revisioned --convention returns-old-value,usual";
    for write in ["setnx :value 7", "cas :value 7 :expected 4"] {
        for (found, code) in [("6", 0), ("nil", 0), ("7", 0), ("-1", 0), ("5", 1)] {
            let history = edn(&format!(
                "1 put :value 5 > :ok :result nil; 1 put :value 6 > :ok :result 5; 1 {write} > :ok :status 412 :result {found}"
            ));
            verify("rejected-old", &history, flags).expect(code, &[]);
        }
    }
}

#[test]
fn tags_may_start_again_after_a_delete() {
    let table = "op,start,end,value,if_match,etag\nput,0,1,a,,v1\nput,2,3,b,v1,v2\ndelete,4,5,,,\nput,6,7,c,,\nput,8,9,d,v1,\n";
    verify("restart", table, "").expect(3, &["versions-restart"]);
    verify("restart", table, "--convention versions-restart").expect(0, &[]);
    verify("restart", table, "--convention usual").expect(1, &[]);
}
