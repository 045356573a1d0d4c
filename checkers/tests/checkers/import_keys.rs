//! Keys of foreign formats that look alike are kept apart, or it is told that they are not.

use sibcheck_checkers::{format::AnyHistory, history::Name};
use sibcheck_importers::import::{Options, import};

/// The keys that lines name, and what is told of those that are written in several ways.
fn keys(lines: &str) -> (Vec<Name>, Option<String>) {
    let import = import(lines.as_bytes(), "a test", &Options::default()).unwrap();
    assert_eq!(import.error, None, "{lines}");
    let alike = import
        .remarks
        .iter()
        .find(|remark| remark.kind == "alike_keys");
    let alike = alike.map(|remark| {
        assert!(!remark.limits());
        remark
            .text
            .split_once("taken for one: ")
            .unwrap()
            .1
            .to_owned()
    });
    let keys = match import.history {
        AnyHistory::Registers(history) => history.keys,
        AnyHistory::Siblings(history) => history.keys,
        other => panic!("{other:?}"),
    };
    (keys, alike)
}

fn plain(keys: &[&str]) -> String {
    let write = |(client, key)| {
        format!(
            "{{\"type\":\"invoke\",\"client\":{client},\"f\":\"write\",\"key\":{key},\"value\":1}}\n"
        )
    };
    (0..).zip(keys).map(write).collect()
}

fn edn(keys: &[&str]) -> String {
    let write = |(process, key)| {
        format!("{{:process {process} :type :invoke :f :write :key {key} :value 1}}\n")
    };
    (0..).zip(keys).map(write).collect()
}

fn pairs(keys: &[&str]) -> String {
    let read = |(process, key)| {
        format!("{{:process {process} :type :invoke :f :write :value [{key} 3]}}\n")
    };
    (0..).zip(keys).map(read).collect()
}

#[test]
fn spellings_of_one_key_are_merged_with_a_remark() {
    for write in [plain, edn, pairs] {
        let (keys, alike) = keys(&write(&["1", "\"x\"", "\"1\"", "2", "1", "\"2\""]));
        assert_eq!(keys, ["1", "x", "2"]);
        assert_eq!(alike, Some("2, of which the first is 1".to_owned()));
    }
    for write in [edn, pairs] {
        let (keys, alike) = keys(&write(&[":x", "\"x\""]));
        assert_eq!(keys, ["x"]);
        assert_eq!(alike, Some("1, of which the first is x".to_owned()));
    }
    let siblings = plain(&["1", "\"1\""]).replace("\"value\"", "\"context\":{},\"value\"");
    assert_eq!(
        keys(&siblings),
        (
            vec!["1".into()],
            Some("1, of which the first is 1".to_owned())
        )
    );
}

#[test]
fn what_only_looks_alike_is_several_keys() {
    for write in [plain, edn, pairs] {
        let (keys, alike) = keys(&write(&["1", "\"01\"", "\"1.0\"", "\" 1\"", "-1", "10"]));
        assert_eq!(keys, ["1", "01", "1.0", " 1", "-1", "10"]);
        assert_eq!(alike, None);
    }
    for write in [edn, pairs] {
        let (keys, alike) = keys(&write(&["1", "1.0", "[1]"]));
        assert_eq!(keys, ["1", "1.0", "[1]"]);
        assert_eq!(alike, None);
    }
}
