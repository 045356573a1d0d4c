//! Tests that `verify` takes no two values, times or fields for one.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::fs;

use serde_json::{Value as Json, json};

use crate::support::{empty_folder, histories::verify, run_line};

/// JSON lines of operations in a row. Each has its client, its request and its response.
fn events(operations: &[(&str, Json, Json)]) -> String {
    let mut text = String::new();
    for (client, request, response) in operations {
        for (kind, fields) in [("invoke", request), ("ok", response)] {
            let mut event = fields.clone();
            event["type"] = kind.into();
            event["client"] = (*client).into();
            text = format!("{text}{event}\n");
        }
    }
    text
}

/// A table in which one cell is written, and then another is read.
fn write_then_read(written: &str, read: &str) -> String {
    format!("client,op,key,value,start,end\na,write,x,{written},1.50,2\nb,read,x,{read},3,4\n")
}

#[test]
fn halves_of_characters_are_kept_apart_or_refused() {
    let text = r#"{"client":"a","op":"write","value":"\ud83d","start":1,"end":2}
{"client":"b","op":"read","value":"\ud83e","start":3,"end":4}"#;
    verify("escapes", text, "").expect(1, &["Garbage read"]);
    verify("equal", &text.replace("d83e", "d83d"), "").expect(0, &[]);

    let folder = empty_folder("verify-half-characters");
    let marked = format!(
        "\u{feff}{}",
        text.replace(r"\ud83d", "^").replace(r"\ud83e", "~")
    );
    let units = marked.encode_utf16().map(|unit| match u8::try_from(unit) {
        Ok(b'^') => 0xd83d,
        Ok(b'~') => 0xd83e,
        _ => unit,
    });
    let bytes: Vec<u8> = units.flat_map(u16::to_le_bytes).collect();
    fs::write(folder.join("history"), bytes).unwrap();
    run_line(&folder, "verify history").expect(2, &["line 1", "half of a character"]);
}

#[test]
fn cells_that_are_equal_only_as_numbers_raise_a_question() {
    for (written, read) in [("0e1234", "0e5678"), ("1.10", "1.1"), ("1000", "1e3")] {
        let table = write_then_read(written, read);
        for flags in ["", "--map .", "--model revisioned", "--strongest"] {
            verify("open", &table, flags).expect(3, &["--text-cells yes", "--text-cells no"]);
        }
        verify("text", &table, "--text-cells yes").expect(1, &[read]);
        verify("numbers", &table, "--text-cells no").expect(0, &[]);
    }
    for (written, read) in [("0e1234", "0e1234"), ("1.10", "1.10"), ("1.00", "1")] {
        verify("equal", &write_then_read(written, read), "").expect(0, &[]);
    }
}

#[test]
fn times_keep_their_order() {
    let record = |op: &str, value: &str, [start, end]: [&str; 2]| {
        format!(r#"{{"client":"{op}","op":"{op}","value":{value},"start":{start},"end":{end}}}"#)
            + "\n"
    };
    let stale = record(
        "write",
        "1",
        ["1700000000.000000001", "1700000000.000000002"],
    ) + &record(
        "read",
        "null",
        ["1700000000.000000050", "1700000000.000000060"],
    );
    for flags in ["", "--map ."] {
        verify("nanoseconds", &stale, flags).expect(1, &["Stale read"]);
    }
    let leap = record(
        "read",
        "null",
        [r#""2016-12-31T23:59:59.7Z""#, r#""2016-12-31T23:59:59.8Z""#],
    ) + &record(
        "write",
        "1",
        [r#""2016-12-31T23:59:60.1Z""#, r#""2016-12-31T23:59:60.2Z""#],
    ) + &record(
        "read",
        "1",
        [r#""2017-01-01T00:00:00.1Z""#, r#""2017-01-01T00:00:00.2Z""#],
    );
    verify("leap", &leap, "").expect(0, &[]);
    verify("zone", &leap.replace('Z', "[Europe/Berlin]"), "").expect(2, &["+02:00"]);
}

#[test]
fn the_siblings_that_a_write_returns_are_checked() {
    let write = |value: &str, context: &str| json!({"f": "write", "key": "x", "value": value, "context": context});
    let history = |body: Json, last: Json| {
        events(&[
            ("c1", write("a", ""), json!({})),
            (
                "c2",
                write("b", ""),
                json!({"siblings": body, "context": "t2"}),
            ),
            ("c2", write("c", "t2"), json!({"siblings": []})),
            (
                "c1",
                json!({"f": "read", "key": "x", "final": true}),
                json!({"siblings": last, "context": "t3"}),
            ),
        ])
    };
    verify("body", &history(json!(["a", "b"]), json!(["c"])), "").expect(0, &["+body"]);
    verify("others", &history(json!(["a"]), json!(["c"])), "").expect(0, &[]);
    verify("unseen", &history(json!(["b"]), json!(["c"])), "").expect(1, &["\"a\""]);
    verify(
        "garbage",
        &history(json!(["zzz", "b"]), json!(["a", "c"])),
        "",
    )
    .expect(1, &["zzz", "lines 3 and 4"]);
}

#[test]
fn an_unread_field_that_is_named_like_a_condition_raises_a_question() {
    for name in [
        "expected_generation_id",
        "ifUnchangedSince",
        "base_rev",
        "prevIndex",
    ] {
        let put = |value: &str, expected: u64| json!({"f": "put", "key": "x", "value": value, name: expected});
        let history = |last: u64| {
            events(&[
                ("a", put("one", 0), json!({"revision": 1})),
                ("a", put("two", 1), json!({"revision": 2})),
                ("b", put("three", last), json!({"revision": 3})),
                (
                    "b",
                    json!({"f": "get", "key": "x"}),
                    json!({"value": "three", "revision": 3}),
                ),
            ])
        };
        verify("two-winners", &history(1), "").expect(3, &[&format!("--field condition={name}")]);
        verify("one-winner", &history(2), "").expect(0, &[]);
    }
}

#[test]
fn two_fields_that_may_be_the_version_raise_a_question() {
    let put = |value: &str, expected: u64| json!({"f": "put", "key": "x", "value": value, "expected_version": expected});
    let history = |expected: u64| {
        events(&[
            ("a", put("one", 0), json!({"revision": 40})),
            (
                "b",
                json!({"f": "get", "key": "x"}),
                json!({"value": "one", "mod_revision": 40, "version": 1}),
            ),
            ("b", put("two", expected), json!({"revision": 41})),
        ])
    };
    verify("counter", &history(1), "")
        .expect(3, &["--field version=version", "--field ignore=version"]);
    verify("ignored", &history(1), "--field ignore=version").expect(1, &[]);
    verify("revision", &history(40), "").expect(0, &[]);
    verify("neither", &history(7), "").expect(1, &[]);
}
