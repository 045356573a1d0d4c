//! `verify --map` gives each value of a file to a jq filter, and reads its output strictly.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{fmt::Write, fs};

use crate::support::{CommandOutput, empty_folder, have, histories::verify, run_line};

fn mapped(text: &str, filter: &str) -> CommandOutput {
    verify(
        "map",
        text,
        &format!("--map {}", shell_words::quote(filter)),
    )
}

const RECORD: &str = "{f: .did, value: .n, start: .t, end: (.t + 1)}";
const LINES: &str = "{\"did\":\"put\",\"n\":7,\"t\":1}\n\n{\"did\":\"get\",\"n\":7,\"t\":3}\n";

#[test]
fn a_filter_gets_the_values_of_any_syntax() {
    let words = r#"[splits("[ |]")] | {did: .[0], n: (.[1] | fromjson), t: (.[2] | tonumber)}"#;
    for (text, first) in [
        (
            r#"{"did":"put","n":7,"t":1} {"did":"get","n":X,"t":3}"#,
            ".",
        ),
        (
            "{\n\"ops\": [{\"did\":\"put\",\"n\":7,\"t\":1},\n{\"did\":\"get\",\"n\":X,\"t\":3}]}",
            ".ops[]",
        ),
        (
            "[\"put\",7,1]\n[\"get\",X,3]\n",
            "{did: .[0], n: .[1], t: .[2]}",
        ),
        (
            r#"{"did":"put","n":7} {"did":"get","n":X}"#,
            "[., inputs] | to_entries[] | .value + {t: (2 * .key)}",
        ),
        ("; a run\n{:did :put :n 7 :t 1}\n{:did :get :n X :t 3}", "."),
        ("[{:did :put :n 7 :t 1}\n {:did :get :n X :t 3}]", ".[]"),
        ("did,n,t\nput,7,1\nget,X,3", "."),
        ("did,n,t\n1.0,7,1\n0.0,X,3", r#".did |= ["get", "put"][.]"#),
        (
            "\u{feff}A run;;\r\ndid;n;\"t\"\r\nput;7;\"1\"\r\n;;\r\nget;X;3,5\r\n",
            ".",
        ),
        ("put 7 1\r\n\r\nget X 3", words),
        (
            "connected to n1, n2, n3\nput 7 1\nget X 3",
            &format!("select(.[:3] | IN(\"put\", \"get\")) | {words}"),
        ),
        (
            "(main) put 7 1\n(main) get X 3",
            &format!(".[7:] | {words}"),
        ),
        ("put|7|1\nget|X|3\n", words),
    ] {
        for (value, code) in [("7", 0), ("8", 1)] {
            mapped(&text.replace('X', value), &format!("{first} | {RECORD}")).expect(code, &[]);
        }
    }
}

#[test]
fn values_are_whole_wherever_a_chunk_ends() {
    for line in [
        r#"{"did":"put","pad":"P","n":-1.5e3,"on":true,"t":T}"#,
        r#"{:did :put :pad "P" :n -1.5e3 :t T} ; P"#,
    ] {
        let mut text = String::new();
        for at in 0..900 {
            let pad = "é".repeat(at / 2) + &"x".repeat(at % 2);
            writeln!(
                text,
                "{}",
                line.replace('P', &pad).replace('T', &at.to_string())
            )
            .unwrap();
        }
        let filter = format!("if .n != -1500 or .t == 899 then error else {RECORD} end");
        mapped(&text, &filter).expect(2, &["line 900: the filter failed"]);
    }
}

#[test]
fn a_wrong_output_is_reported_with_its_input_and_line() {
    for (change, problem) in [
        (
            ".kye = 1",
            "the field `kye` is not known; the nearest known name is `key`",
        ),
        (
            ".f = \"raed\"",
            "the function `raed` is not known; the nearest known name is `read`",
        ),
        (
            ".status = \"mising\"",
            "the status `mising` is not known; the nearest known name is `missing`",
        ),
        (".status = null", "`status` is null"),
        (".start = null", "expected the times"),
        (".f = null", "expected what the operation did"),
        (".value = nan", "not JSON"),
        ("[.]", "expected an object"),
    ] {
        let filter = format!("{RECORD} | if .f == \"get\" then {change} end");
        mapped(LINES, &filter).expect(
            2,
            &[
                "line 3:",
                problem,
                r#"{"did":"get","n":7,"t":3}"#,
                "output: ",
            ],
        );
    }
    mapped(LINES, "{type: \"invok\", client: 1, f: .did}").expect(2, &["`invoke`"]);
    mapped(
        LINES,
        r#"{type: ("invoke", "ok"), client: 1, f: .did, value: .n, status}"#,
    )
    .expect(2, &["`status` is null", r#"{"type":"ok""#]);
}

#[test]
fn a_filter_that_fails_is_a_usage_error() {
    for (filter, problem) in [
        (".did + 1", "line 1: the filter failed"),
        ("halt", "it has halted"),
        ("def deeper: 1 + deeper; deeper", "too deep"),
        ("empty", "has returned nothing"),
        ("history", "write @ before"),
        (".a |\n {f: }", "line 2, column 6: expected"),
        ("tonumbr", "undefined filter tonumbr"),
        ("import \"a\" as $a; $a", "not supported"),
        ("@absent.jq", "failed to read absent.jq"),
        (&"(".repeat(16_000), "expected"),
        (&" ".repeat(17_000), "limited to"),
    ] {
        mapped(LINES, filter).expect(2, &[problem]);
    }
    mapped(&format!("{LINES}{{\"did\":"), RECORD).expect(2, &["line 4"]);
    mapped("did,n,t\rput,7,1\r", RECORD).expect(2, &["carriage returns"]);
    mapped(&("[".repeat(100_000) + &"]".repeat(100_000)), ".").expect(2, &["at most 128 deep"]);
}

#[test]
fn a_mistake_in_a_path_is_pointed_out() {
    mapped(LINES, &RECORD.replace(".n", ".m")).expect(3, &["no value was ever written or read"]);
    mapped(LINES, &format!("{RECORD} + {{key: .kye}}"))
        .expect(0, &["inputs 2, outputs 2; only null for: key"]);
}

#[test]
fn the_output_can_say_each_outcome_and_condition() {
    for (second, found, code) in [
        (r#"f: "put", status: "ok""#, 1, 1),
        (r#"f: "put", status: "failed""#, 2, 1),
        (r#"f: "put", status: "unknown""#, 1, 0),
        (r#"f: "get", error: "no such host""#, 1, 0),
        (r#"f: "get", status: "missing""#, 1, 1),
        (r#"f: "cas", expected: 1, status: "mismatch""#, 1, 1),
        (r#"f: "cas", expected: 9, status: "mismatch""#, 1, 0),
        (r#"f: "put", replaced_value: 1"#, 2, 0),
        (r#"f: "put", replaced_value: null"#, 2, 1),
        (r#"f: "put", condition: 5, version: 6"#, 2, 0),
        (r#"f: "put", condition: null"#, 2, 0),
        (r#"f: "put", condition: 3, version: 6"#, 2, 1),
        (r#"f: "put", condition: 3, force: true"#, 2, 0),
        (r#"f: "put", condition: 3, status: "rejected""#, 1, 0),
        (r#"f: "put", expected_version: 5, status: "rejected""#, 1, 1),
        (r#"f: "put", if_absent: true"#, 2, 1),
        (r#"f: "put", if_absent: false"#, 2, 0),
        (r#"f: "put", if_present: true"#, 2, 0),
        (r#"f: "put", if_present: true, status: "rejected""#, 1, 1),
    ] {
        let filter = format!(
            r#"{{f: "put", value: 1, version: 5, start: 1, end: 2}}, {{{second}, value: 2, start: 3, end: 4}},
            {{f: "get", value: {found}, start: 5, end: 6}}"#
        );
        let output = mapped("{}", &filter);
        assert_eq!(
            output.code,
            Some(code),
            "{second}\n{}{}",
            output.stdout,
            output.stderr
        );
    }
    mapped(LINES, "{f: \"acquire\", owner: .t, start: .t, end: .t}").expect(1, &["model: mutex"]);
}

#[test]
fn an_own_model_gets_every_field_of_a_filter_in_a_file() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("map-own-model");
    let model = "initial = 0\ndef step(state, request, response):\n    return [0] if request['colour'] == 'put' else 'not a put'\n";
    fs::write(folder.join("model.py"), model).unwrap();
    fs::write(
        folder.join("map.jq"),
        "# A comment.\n{f: \"paint\", colour: .did, start: .t, end: .t}\n",
    )
    .unwrap();
    fs::write(folder.join("history"), LINES).unwrap();
    run_line(&folder, "verify history --map @map.jq --model model.py").expect(1, &["not a put"]);
}

#[test]
fn an_object_is_the_same_with_and_without_shortcuts() {
    let inputs = r#"{"a":"b","b":{"c":[1,2]},"n":false} {"a":null,"n":0} {"b":7} [3] "text""#;
    for object in [
        r#"{a, "b", x: .b.c[1], y: (.n // .z // "none"), z: {b: 1}[.a], w: .[.a]}"#,
        r#"{a: 1, x: (1, 2), b, y: ("\(.a)", "\n"), a: 2}"#,
        r#"{x: .b.c?, (.a // "k"): ., y: .[0]?}"#,
        "{x: (.b.c // 1)}",
        "{}",
    ] {
        // Nothing within `try` is rewritten, but the argument of a function is.
        let filter = format!(
            r#"def caught(f): [try f catch "failed"] | tojson;
            if caught({object}) != caught(try {object} catch error) then error else {{f: ("put", "get"), value: 1, start: 1, end: 2}} end"#
        );
        mapped(inputs, &filter).expect(0, &["10 operations"]);
    }
}
