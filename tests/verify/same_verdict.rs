//! Small histories whose layout must not change their verdict. `programs/verdicts/layouts.rs` generates others.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::fs;

use serde_json::json;

use crate::support::{empty_folder, run_line};

fn expect(name: &str, text: &str, flags: &str, code: i32, words: &[&str]) {
    let folder = empty_folder(&format!("same-verdict-{name}"));
    fs::write(folder.join("history"), text).unwrap();
    run_line(&folder, &format!("verify history {flags}")).expect(code, words);
}

#[test]
fn records_without_a_client_form_no_session() {
    let text = "f,key,value,siblings,final,start,end\nwrite,k,1,,,1,2\nwrite,k,2,,,3,4\nread,k,,[2],true,5,6\n";
    expect("unnamed", text, "", 1, &["3 clients"]);
}

#[test]
fn an_empty_cell_of_a_read_is_null_in_events_too() {
    let text = "type,client,f,value\ninvoke,a,put,1\nok,a,put,\ninvoke,a,get,\nok,a,get,\n";
    for flags in ["", "--map ."] {
        expect("empty", text, flags, 1, &["Stale read"]);
    }
}

#[test]
fn a_filter_gets_all_digits_of_a_cell() {
    let text = "f,id,value,start,end\nput,1.1,a,1,2\nput,1.10,b,3,4\nget,1.1,a,5,6\n";
    expect(
        "digits",
        text,
        "--map '{f, key: .id, value, start, end}'",
        0,
        &["2 keys"],
    );
}

#[test]
fn raw_input_is_lines_and_tonumber_takes_no_part_of_a_text() {
    let text = "connected to n1, n2, n3\nput 3fa9 01 02, a, b\n\nput 3c07 03 04, a, b\nget 3fa9 05 06, a, b\n";
    let filter = r#"capture("(?<f>put|get) (?<value>\\w+) (?<start>\\d+) (?<end>\\d+)") | map_values(tonumber? // .)"#;
    expect(
        "raw",
        text,
        &format!("--raw-input --map '{filter}'"),
        1,
        &["Stale read"],
    );
}

#[test]
fn two_puts_on_one_version_are_a_violation_whoever_chooses_the_versions() {
    for (last_expected, code) in [(4, 1), (7, 3)] {
        let put = |(expected, version)| {
            [
                json!({"type": "invoke", "client": 1, "f": "put", "key": "k", "value": version, "version": expected}),
                json!({"type": "ok", "client": 1, "version": version}),
            ]
        };
        expect(
            "versions",
            &[(0, 4), (4, 7), (last_expected, 9)]
                .map(|versions| put(versions).map(|event| format!("{event}\n")).concat())
                .concat(),
            "",
            code,
            &["revisioned"],
        );
    }
}
