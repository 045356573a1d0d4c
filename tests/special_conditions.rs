//! Built-in models check conditions on existence, special versions, and the limits of reads.

use crate::readings::{edn, verify};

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
fn a_detected_model_is_confirmed_with_the_convention_of_its_proof() {
    let history = edn(
        "1 lock :ttl 9 > :ok; 1 lock > :ok; 1 unlock > :ok; 1 unlock > :ok; 2 lock > :ok; 3 lock > :ok",
    );
    verify("confirm", &history, "")
        .expect(3, &["violated with --model mutex --convention reentrant"]);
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
fn a_delete_may_say_whether_its_key_existed() {
    let missing =
        "op,key,value,status,start,end\nput,1,a,200,1,2\ndelete,X,,404,3,4\nget,1,a,200,5,6\n";
    for (key, code) in [("2", 0), ("1", 1)] {
        verify("delete", &missing.replace('X', key), "").expect(code, &[]);
    }
    let empty = edn(
        r#"1 read > :ok :value ""; 1 delete > :ok :status 404; 1 write :value "a" > :ok; 1 read > :ok :value "a""#,
    );
    verify("delete", &empty, "").expect(0, &[]);
    let stale = edn(
        "1 put :value 1 :version 0 > :ok; 1 delete :version 7 > :ok :result false; 1 get > :ok :value 1",
    );
    verify("delete", &stale, "--model versioned").expect(0, &[]);
    let flags = edn(
        "1 put :value 1 > :ok; 1 delete > :ok :result true; 1 delete > :ok :result X; 1 delete > :ok :result Y; 1 get > :ok :value nil",
    );
    let history = |second, third| flags.replace('X', second).replace('Y', third);
    verify("delete", &history("false", "false"), "--model revisioned").expect(0, &[]);
    verify("delete", &history("true", "true"), "--model revisioned").expect(3, &[]);
    let names = "--model revisioned --function del=delete --convention usual";
    verify("delete", &history("true", "true"), names).expect(1, &[]);
    let twice = history("true", "false");
    verify("delete", &twice, "--model revisioned").expect(3, &["--convention returns-no-value"]);
    verify("delete", &twice, "--model revisioned --convention usual").expect(1, &[]);
    verify("delete", &twice, "").expect(3, &["--model revisioned --convention usual"]);
    verify("delete", &twice, "--object register").expect(0, &[]);
    verify("delete", &history("false", "false"), "").expect(0, &[]);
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
    let refused = "client,op,start,end,value,expected,version,applied\n1,put,0,1,10,,1,\n1,cas,2,3,20,10,2,\n1,cas,4,5,30,20,,false\n";
    verify("refused", refused, "").expect(3, &["applied=false"]);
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
fn a_delete_may_count_what_it_has_found() {
    let history = edn(
        "1 put :value 1 > :ok; 1 delete > :ok :result X; 1 put :value 2 > :ok; 1 delete > :ok :result Y; 1 delete > :ok :result 0; 1 get > :ok :value nil",
    );
    for (first, second, code, open) in [("1", "1", 0, 0), ("0", "0", 0, 3), ("1", "0", 1, 3)] {
        let history = history.replace('X', first).replace('Y', second);
        verify("count", &history, "--model revisioned --convention usual").expect(code, &[]);
        verify("count", &history, "").expect(open, &[]);
    }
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
fn an_expected_number_may_be_a_value_or_a_version() {
    let stale = edn(
        "1 put :value 1 > :ok :version 1; 1 put :value 1 > :ok :version 2; 1 cas :expected 1 :value 2 > :ok :version 3",
    );
    verify("stale", &stale, "").expect(3, &["--field condition=expected"]);
    verify(
        "stale",
        &stale,
        "--model revisioned --field condition=expected",
    )
    .expect(1, &[]);
    for history in [
        "1 put :value 70 > :ok :version 1; 1 cas :expected 70 :value 71 > :ok :swapped false",
        "1 put :value 5 > :ok :version 1; 1 put :value 1 > :ok :version 2; 1 cas :expected 1 :value 3 > :ok :swapped false",
    ] {
        let history = edn(history);
        verify("rejected", &history, "--model revisioned")
            .expect(3, &["--field expected=expected"]);
        verify(
            "rejected",
            &history,
            "--model revisioned --field expected=expected",
        )
        .expect(1, &[]);
    }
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
fn a_delete_may_answer_in_the_place_of_a_value() {
    let table = "client,op,start,end,value\n1,put,0,1,7\n1,delete,2,3,true\n1,delete,4,5,false\n1,put,6,7,8\n1,delete,8,9,X\n1,get,10,11,\n";
    let events = edn(
        "1 put :value 7 > :ok; 1 delete > :ok :value true; 1 delete > :ok :value false; 1 put :value 8 > :ok; 1 delete > :ok :value X; 1 get > :ok :value nil",
    );
    for history in [table, &events] {
        let [right, wrong] = ["true", "false"].map(|answer| history.replace('X', answer));
        verify("right", &right, "").expect(0, &[]);
        verify("wrong", &wrong, "").expect(3, &["--model revisioned"]);
        verify("wrong", &wrong, "--model revisioned --convention usual").expect(1, &[]);
    }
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
fn an_empty_result_may_be_no_refusal() {
    let history = |first: &str, second: &str| {
        edn(&format!(
            "1 setnx :value 1 > :ok {first}; 1 put :value 2 > :ok :result nil; 1 setnx :value 3 > :ok {second}; 1 get > :ok :value 2"
        ))
    };
    let empty = history(":result nil", ":status 412");
    verify(
        "empty",
        &empty,
        "--model revisioned --convention returns-no-value",
    )
    .expect(0, &[]);
    verify("empty", &empty, "--model revisioned").expect(3, &["returns-no-value"]);
    let usual = "--model revisioned --convention usual";
    verify("empty", &empty, usual).expect(1, &[]);
    verify(
        "empty",
        &empty,
        &format!("{usual} --outcome ok=result=null"),
    )
    .expect(0, &[]);
    let within = empty.replace(":ok :value 2", ":ok :result {:text 2}");
    verify(
        "empty",
        &within,
        &format!("{usual} --field output=result.text"),
    )
    .expect(0, &[]);
    let flags = history(":found true", ":found false");
    verify("flags", &flags, "--model revisioned --convention usual")
        .expect(3, &["setnx:rejected=found=false"]);
    verify(
        "flags",
        &flags,
        &format!("{usual} --outcome setnx:ok=found=true --outcome setnx:failed=found=false"),
    )
    .expect(0, &[]);
    verify(
        "flags",
        &flags.replace(":f :setnx", ":f :put :nx true"),
        usual,
    )
    .expect(3, &["put:unknown=found=false"]);
    for (text, code) in [(false, 0), (true, 1)] {
        let options =
            format!("--model revisioned --convention usual --outcome setnx:rejected=found={text}");
        verify("flags", &flags, &options).expect(code, &[]);
    }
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
    verify("misspelt", table, &flags("no")).expect(2, &["the field and the text"]);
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
fn an_etag_that_is_declared_as_the_version_may_be_a_hash() {
    let history = |tags: &[u32]| {
        let puts = tags
            .iter()
            .zip(0..)
            .map(|(tag, value)| format!("1 put :value {value} > :ok :etag {tag}"));
        edn(&puts.collect::<Vec<_>>().join("; "))
    };
    for (tags, open, ordered) in [
        (&[1, 2, 3][..], 0, 0),
        (&[1, 2, 1], 3, 1),
        (&[4, 5, 6, 1, 2, 3], 3, 1),
        (&[9012, 7145], 3, 1),
        (&[7, 7], 1, 1),
    ] {
        let declared = "--model revisioned --field version=etag";
        verify("version", &history(tags), declared).expect(open, &[]);
        for flags in [declared, "--model revisioned"] {
            let flags = format!("{flags} --convention etags-increase");
            verify("ordered", &history(tags), &flags).expect(ordered, &[]);
        }
        verify(
            "tag",
            &history(tags),
            "--model revisioned --field etag=etag --convention reuses-tags",
        )
        .expect(i32::from(open == 1), &[]);
    }
    let same = edn("1 put :value 1 > :ok :etag 1; 1 put :value 1 > :ok :etag 1");
    let flags = "--model revisioned --field version=etag --convention usual";
    verify("same", &same, flags).expect(3, &["--convention etags-increase", "--field etag=etag"]);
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
fn an_old_value_within_a_pair_needs_its_path() {
    let flags = "--model revisioned --convention returns-old-value";
    for (old, code) in [(8, 0), (7, 1)] {
        let history = edn(&format!(
            "1 put :value 7 > :ok; 1 put :value 8 > :ok; 1 delete > :ok :result [:k {old}]"
        ));
        verify("pair", &history, flags).expect(3, &["delete:output=result.1"]);
        let flags = format!("{flags} --field delete:output=result.1 --field ignore=result.0");
        verify("path", &history, &flags).expect(code, &[]);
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
fn a_preloaded_zero_does_not_hide_a_word_for_none() {
    let history = edn(
        r#"1 get :key 1 > :ok :value 0; 1 put :key 2 :value 5 > :ok; 1 delete :key 2 > :ok; 1 get :key 2 > :ok :value "nil""#,
    );
    verify("both", &history, "--model revisioned").expect(3, &["--convention preloaded", "nil"]);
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
fn deletes_that_all_return_true_may_have_found_their_keys() {
    for result in ["true", "1"] {
        let delete = format!("1 delete > :ok :result {result}; ");
        let history = |deletes| {
            let deletes = delete.repeat(deletes);
            edn(&format!(
                "1 put :value 5 > :ok; {deletes}1 put :value 6 > :ok; 1 get > :ok :value 6"
            ))
        };
        for flags in ["", "--model revisioned"] {
            verify("once", &history(1), flags).expect(0, &[]);
            verify("twice", &history(2), flags).expect(3, &["deletes-report-existence"]);
            verify("constant", &history(12), flags).expect(3, &["deletes-report-existence"]);
        }
        for (convention, code) in [("usual", 0), ("deletes-report-existence", 1)] {
            let flags = format!("--model revisioned --convention {convention}");
            verify("twice", &history(2), &flags).expect(code, &[]);
            verify("constant", &history(12), &flags).expect(code, &[]);
        }
    }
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
fn a_completion_may_have_the_old_value_as_its_value() {
    let flags = "--model revisioned --function put=swap";
    let history = |[second, third, last]: [&str; 3]| {
        edn(&format!(
            "1 setnx :value 4 > :ok :value true; 1 swap :value 5 > :ok :value {second}; 1 swap :value 6 > :ok :value {third}; 1 swap :value 7 > :ok :value {last}; 1 get > :ok :value 7"
        ))
    };
    verify("own", &history(["4", "5", "6"]), flags).expect(0, &[]);
    verify("own", &history(["4", "5", "5"]), flags).expect(3, &["returns-old-value"]);
    verify("own", &history(["4", "5", "77"]), flags).expect(3, &["returns-old-value"]);
    verify("own", &history(["77", "6", "7"]), flags).expect(3, &["returns-old-value"]);
    verify("own", &history(["1", "1", "1"]), flags).expect(0, &[]);
    let words = "op,value,result,start,end\nswap,a,STORED,1,2\nget,,a,3,4\n";
    verify("own", words, flags).expect(3, &["returns-old-value"]);
    verify("own", words, &format!("{flags} --outcome ok=result=STORED")).expect(0, &[]);
    let declared = format!("{flags} --convention returns-old-value,usual");
    verify("own", &history(["4", "5", "6"]), &declared).expect(0, &[]);
    verify("own", &history(["nil", "nil", "nil"]), &declared).expect(1, &[]);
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
fn declared_old_values_may_be_in_an_unused_field() {
    let flags = "--model revisioned --convention returns-old-value,usual";
    for (old, open, named) in [("1", 3, 0), ("2", 1, 1)] {
        let table = format!("op,value,before,start,end\nput,1,,1,2\nput,2,{old},3,4\nget,2,,5,6\n");
        verify("before", &table, flags).expect(open, &[]);
        verify(
            "before",
            &table,
            &format!("{flags} --field put:output=before"),
        )
        .expect(named, &[]);
    }
}

#[test]
fn the_results_of_deletes_are_checked_under_every_name_of_a_register() {
    for [swap, delete, read] in [
        ["cas", "remove", "get"],
        ["compare-and-set", "delete", "get"],
        ["compare_and_swap", "delete", "final-read"],
        ["cas", "delete", "strong_read"],
    ] {
        for (second, open, declared) in [(false, 0, 0), (true, 3, 1)] {
            let table = format!(
                "op,start,end,value,expected,result\nput,0,1,a,,\n{swap},2,3,b,a,true\n{delete},4,5,,,true\n{delete},6,7,,,{second}\n{delete},8,9,,,false\n{read},10,11,,,\n"
            );
            verify("names", &table, "").expect(open, &[]);
            verify("names", &table, "--model revisioned --convention usual").expect(declared, &[]);
        }
    }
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

#[test]
fn a_condition_of_null_may_require_an_absent_key() {
    let nested = edn(
        "1 put :value 1 :check {:stamp nil} > :ok :etag \"a\"; 1 put :value 2 :check {:stamp nil} > :ok :status X",
    );
    let plain = edn(
        "1 put :value 1 :if-match nil > :ok :etag \"a\"; 1 put :value 2 :if-match nil > :ok :status 412; 1 put :value 3 :if-match nil > :ok :status X",
    );
    for (history, path, role) in [
        (nested, "check.stamp", "--field condition=check.stamp"),
        (plain, "if-match", ""),
    ] {
        let flags = format!("--model revisioned {role}");
        let [absent, any] =
            ["if-absent", "force"].map(|role| format!("--field {role}='{path}=null'"));
        let (right, wrong) = (history.replace('X', "412"), history.replace('X', "200"));
        verify("null", &right, &flags).expect(0, &[]);
        verify("null", &wrong, &flags).expect(3, &[&absent, &any]);
        verify("null", &wrong, &format!("{flags} {absent}")).expect(1, &[]);
        verify("null", &wrong, &format!("{flags} {any}")).expect(0, &[]);
    }
}
