use clojure_reader::edn::{Edn, read_string};
use proptest::prelude::*;
use serde_json::{Value as Json, json};

use super::*;
use crate::import::mapping::batch::Syntax;

fn read(text: &str) -> Result<Json, LineError> {
    let mut reader = Reader::new(text);
    let mut out = String::new();
    let error = reader.next_form(&mut out).err();
    if error.is_none() && !out.is_empty() {
        serde_json::from_str::<serde::de::IgnoredAny>(&out).expect("valid JSON");
    }
    match error.or(reader.flaw) {
        Some(error) => Err(error.at_line(1, text.as_bytes())),
        None => Ok(sibcheck_checkers::raw_json::Raw(&out).to_json()),
    }
}

fn scanned(text: &[u8], is_last: bool) -> Batch {
    let mut batch = Batch {
        syntax: Syntax::Edn,
        line: 1,
        ..Batch::default()
    };
    scan(&mut batch, text, is_last);
    batch
}

#[test]
fn every_notation_becomes_a_value() {
    for (text, value) in [
        ("[nil -12 +7 -0 7N -7N]", json!([null, -12, 7, 0, 7, -7])),
        ("[0x1F 017 2r101 1.5 1e3]", json!([31, 15, 5, 1.5, 1000.0])),
        ("18446744073709551615", json!(u64::MAX)),
        ("18446744073709551616", json!("18446744073709551616N")),
        (
            "[1/3 1.5M ##Inf :read]",
            json!(["1/3", "1.5M", "##Inf", ":read"]),
        ),
        ("\"a\\n\\\"\\u00e4\n\"", json!("a\n\"ä\n")),
        ("[1, (2 3) #{10 4}]", json!([1, [2, 3], [4, 10]])),
        ("{:a 1, \"b\" nil}", json!({":a": 1, "b": null})),
        ("{3 4, 1 {}}", json!([[1, {}], [3, 4]])),
        ("#jepsen.Op{:a #_ 1 2} ; more", json!({":a": 2})),
        ("#_ #_ 1 2 3", json!(3)),
        (
            "[#inst \"2020\" \\a \\] \\space]",
            json!(["2020", "a", "]", " "]),
        ),
        ("#object[a.B$c 0x2f \"d@2f\"]", json!(["a.B$c", 47, "d@2f"])),
    ] {
        assert_eq!(read(text), Ok(value), "{text}");
    }
}

#[test]
fn errors_name_their_line() {
    let error_of = |text: &str| read(text).unwrap_err();
    assert_eq!(error_of("\n\n[1\n 2").line, 4);
    assert!(error_of("{:a}").problem.contains("every key"));
    assert!(error_of("\"abc").problem.contains("cut off"));
    assert!(error_of("[7x]").problem.contains("\"7x\""));
    for opening in ["[", "#_", "#a "] {
        assert!(
            error_of(&opening.repeat(100_000))
                .problem
                .contains("nested")
        );
    }
}

const EVENTS: &str = "; a comment\n#History [{:type :invoke :process 1 :f :read}\n\n #Op{:type :ok :process 1 \
    :value \"ä\" :exception [10.0.0.1 #\"\\d\"]} #_ {:v\n3}\n{:process :nemesis :value 1.2.3}]\n{:type :ok :process 7x}\n";

fn lines(batch: &Batch) -> Vec<Result<u64, String>> {
    let events = batch.events.iter();
    let line = |event: &Result<_, ImportError>| match event {
        Ok(crate::import::mapping::event::RecordedEvent { line, .. }) => Ok(*line),
        Err(error) => Err(error.to_string()[..6].to_owned()),
    };
    events.map(line).collect()
}

#[test]
fn flaws_count_only_in_fields_that_are_used() {
    let batch = scanned(EVENTS.as_bytes(), true);
    assert_eq!(lines(&batch), [Ok(2), Ok(4), Err("line 7".to_owned())]);
    assert_eq!(batch.extras.skipped, 1);
}

#[test]
fn a_piece_may_end_anywhere() {
    let text = EVENTS.as_bytes();
    for end in 0..text.len() {
        let mut batch = scanned(&text[..end], false);
        let rest = &text[std::mem::take(&mut batch.consumed)..];
        scan(&mut batch, rest, true);
        assert_eq!(lines(&batch), lines(&scanned(text, true)), "{end}");
    }
}

/// The JSON for what `clojure-reader` has read, unless its order or notation may differ.
fn expected(form: &Edn<'_>) -> Option<Json> {
    Some(match form {
        Edn::Nil => Json::Null,
        Edn::Bool(value) => (*value).into(),
        Edn::Int(value) => (*value).into(),
        Edn::Double(value) => value.0.into(),
        Edn::Str(text) | Edn::Symbol(text) => text.as_ref().into(),
        Edn::Key(name) => format!(":{name}").into(),
        Edn::Vector(items) | Edn::List(items) => {
            items.iter().map(expected).collect::<Option<_>>()?
        }
        Edn::Map(entries) => {
            let field =
                |(key, value)| Some((expected(key)?.as_str()?.to_owned(), expected(value)?));
            Json::Object(entries.iter().map(field).collect::<Option<_>>()?)
        }
        Edn::Tagged(_, form) => expected(form)?,
        _ => return None,
    })
}

const WORDS: [&str; 22] = [
    ":f", ":x?", ":a/b", "nil", "true", "0", "-7", "+7", "1.5", "1e3", "0x1f", "\"a b\"",
    "\"a\\n\"", "\"ä\n\"", "[", "]", "(", ")", "{", "}", "#t", "a",
];

proptest! {
    #![proptest_config(crate::property_tests::drawing(4096))]

    #[test]
    fn forms_are_read_as_another_reader_does(
        words in proptest::collection::vec(proptest::sample::select(&WORDS[..]), 0..9),
        glue in proptest::sample::select(&[" ", ", ", "\n", " ; ]\n", " #_ 1 "][..]),
    ) {
        let text = format!("[{}]", words.join(glue));
        if let Some(value) = read_string(&text).ok().as_ref().and_then(expected) {
            prop_assert_eq!(read(&text), Ok(value), "{}", text);
        }
    }

    #[test]
    fn any_text_gives_json_or_an_error(text in "[\\[\\](){}#_:;,\"\\\\0-9a-zNM<>é \n+/.-]{0,24}") {
        let _ = read(&text);
        scanned(text.as_bytes(), true);
    }
}
