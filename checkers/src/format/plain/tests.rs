//! Tests that the fast parser agrees with the full definition on all kinds of lines.

use std::cell::Cell;

use proptest::{
    collection::vec,
    option::weighted,
    prelude::*,
    sample::{Index, select},
    test_runner::TestRunner,
};

use super::{SiblingParserState, operation};
use crate::{
    format::{Names, lines::OperationLine, text::Lines},
    history::{OpId, Operation},
    interned::NameTables,
};

/// One of the plain texts in most cases, otherwise one of the others.
fn spelled(
    plain: &'static [&'static str],
    others: &'static [&'static str],
) -> BoxedStrategy<String> {
    prop_oneof![39 => select(plain), 1 => select(others)]
        .prop_map(str::to_owned)
        .boxed()
}

fn number() -> BoxedStrategy<String> {
    let plain = &["1", "2", "7", "10", "4294967295", "9999999999999999999"];
    let others = &[
        "0",
        "00",
        "01",
        "-1",
        "-0",
        "1.0",
        "1e3",
        "1E0",
        "4294967296",
        "10000000000000000000",
        "18446744073709551615",
        "18446744073709551616",
        "99999999999999999999",
        "100000000000000000000",
        "null",
        "\"1\"",
        "true",
        "0x1",
        "+1",
        "1a",
        "",
    ];
    spelled(plain, others)
}

fn text() -> BoxedStrategy<String> {
    let plain = &["\"x\"", "\"größe\"", "\"fourteen bytes\"", "\"a b: {\""];
    let others = &[
        "\"\"",
        r#""\u0078""#,
        r#""\ud83d\ude00""#,
        r#""\ud800""#,
        r#""\u00""#,
        r#""a\"b""#,
        r#""\n""#,
        r#""\x""#,
        "\"fifteen bytes..\"",
        "\"\t\"",
        "\"\0\"",
        "\"\u{7f}\"",
        "\"x",
        "x\"",
        "'x'",
        "null",
        "1",
        "[\"x\"]",
    ];
    spelled(plain, others)
}

fn value() -> BoxedStrategy<String> {
    let other = select(&["null", "true", "1.5", "-1", "[1]", "{}", "{\"a\":1}", "nul"][..]);
    prop_oneof![9 => text(), 9 => number(), 1 => other.prop_map(str::to_owned)].boxed()
}

fn flag() -> BoxedStrategy<String> {
    spelled(
        &["true", "false"],
        &["null", "1", "\"true\"", "True", "tru", "falsefalse"],
    )
}

/// A field whose name is spelled correctly in most cases.
fn field(name: &'static str, value: BoxedStrategy<String>) -> BoxedStrategy<String> {
    let spelling = prop_oneof![
        400 => Just(format!("\"{name}\"")),
        1 => Just(format!("\"\\u{:04x}{}\"", u32::from(name.as_bytes()[0]), &name[1..])),
        1 => Just(format!("\"{name} \"")),
        1 => Just(format!("\"{}\"", name.to_uppercase())),
        1 => Just(format!("\"{}\"", &name[..name.len() - 1])),
        1 => Just(format!("\"{name}")),
        1 => Just(name.to_owned()),
    ];
    let colon = prop_oneof![400 => Just(":"), 1 => Just(" :"), 1 => Just(": "), 1 => Just("")];
    (spelling, colon, value)
        .prop_map(|(name, colon, value)| format!("{name}{colon}{value}"))
        .boxed()
}

/// A field that is present with this probability.
fn some(often: f64, field: BoxedStrategy<String>) -> BoxedStrategy<Option<String>> {
    weighted(often, field).boxed()
}

/// Items in brackets, in most cases separated by commas alone.
fn listed(items: BoxedStrategy<Vec<String>>, brackets: [&'static str; 2]) -> BoxedStrategy<String> {
    let comma = spelled(&[","], &[", ", " ,", "\t,", "\r,", ",,", "", ";"]);
    let ends = prop_oneof![200 => Just(["", ""]), 1 => Just([" ", ""]), 1 => Just(["", " "]), 1 => Just([",", ""]), 1 => Just(["", ","])];
    (items, comma, ends)
        .prop_map(move |(items, comma, ends)| {
            let items = items.join(&comma);
            format!(
                "{}{}{items}{}{}",
                brackets[0], ends[0], ends[1], brackets[1]
            )
        })
        .boxed()
}

/// An object with some of these fields in any order; occasionally one field occurs twice.
fn object(fields: Vec<BoxedStrategy<Option<String>>>) -> BoxedStrategy<String> {
    let again = weighted(0.02, any::<Index>());
    let fields = (fields, again).prop_map(|(fields, again)| {
        let mut fields: Vec<_> = fields.into_iter().flatten().collect();
        if let (Some(again), false) = (again, fields.is_empty()) {
            fields.push(again.get(&fields).clone());
        }
        fields
    });
    listed(fields.prop_shuffle().boxed(), ["{", "}"])
}

/// A clock whose entries are sorted in most cases.
fn clock() -> BoxedStrategy<String> {
    let entries = ["a", "b", "größe"].map(|name| some(0.5, field(name, number())));
    let entries = Vec::from(entries).prop_map(|entries| entries.into_iter().flatten().collect());
    let sorted = listed(entries.boxed(), ["{", "}"]);
    let any = ["a", "b"].map(|name| some(0.9, field(name, number())));
    let others = select(&["null", "{\"a\":0}", "{\"\":1}", "[]", "{\"b\":1,\"b\":1}"][..]);
    prop_oneof![
        30 => sorted,
        1 => object(any.into()),
        1 => others.prop_map(str::to_owned),
    ]
    .boxed()
}

/// The fields of a version: none, a clock or a dot, and occasionally a contradictory combination.
fn version() -> BoxedStrategy<[Option<String>; 3]> {
    let dot = (text(), number(), listed_pair());
    let dot = dot.prop_map(|(actor, counter, brackets)| {
        format!("{}{actor},{counter}{}", brackets[0], brackets[1])
    });
    let which = prop_oneof![
        12 => Just([false, false, false]),
        12 => Just([true, false, false]),
        6 => Just([false, true, false]),
        6 => Just([false, true, true]),
        1 => any::<[bool; 3]>(),
    ];
    let fields = (
        field("clock", clock()),
        field("dot", dot.boxed()),
        field("past", clock()),
    );
    (which, fields)
        .prop_map(|(which, (clock, dot, past))| {
            let mut which = which.into_iter();
            [clock, dot, past].map(|field| (which.next() == Some(true)).then_some(field))
        })
        .boxed()
}

fn listed_pair() -> BoxedStrategy<[&'static str; 2]> {
    prop_oneof![60 => Just(["[", "]"]), 1 => Just(["[", ",1]"]), 1 => Just(["{", "}"]), 1 => Just(["[ ", "]"])]
        .boxed()
}

/// An object with these fields and those of a version.
fn versioned(fields: Vec<BoxedStrategy<Option<String>>>) -> BoxedStrategy<String> {
    version()
        .prop_flat_map(move |version| {
            let version = version.map(|field| Just(field).boxed());
            object([fields.clone(), version.into()].concat())
        })
        .boxed()
}

fn write() -> BoxedStrategy<String> {
    let sources = listed(vec(number(), 0..4).boxed(), ["[", "]"]);
    versioned(vec![
        some(0.99, field("value", value())),
        some(0.4, field("tag", number())),
        some(0.5, field("sources", sources)),
        some(0.4, field("context", clock())),
    ])
}

fn delete() -> BoxedStrategy<String> {
    versioned(vec![
        some(0.02, field("value", value())),
        some(0.4, field("tag", number())),
        some(0.4, field("context", clock())),
    ])
}

fn read() -> BoxedStrategy<String> {
    // There are few different answers, so that equal and nearly equal ones meet in the memory of
    // recent answers.
    let few = select(
        &[
            r#"{"value":1}"#,
            r#"{"value":1,"tag":1}"#,
            r#"{"value":"x"}"#,
            r#"{"value":"x","clock":{"a":1}}"#,
            r#"{"value":"x","dot":["a",1]}"#,
            r#"{"tombstone":true}"#,
            r#"{"tombstone":true,"value":1}"#,
        ][..],
    );
    let any = versioned(vec![
        some(0.97, field("value", value())),
        some(0.2, field("tombstone", flag())),
        some(0.3, field("tag", number())),
    ]);
    let sibling = prop_oneof![1 => few.prop_map(str::to_owned), 1 => any].boxed();
    let siblings = listed(vec(sibling, 0..3).boxed(), ["[", "]"]);
    object(vec![
        some(0.95, field("siblings", siblings)),
        some(0.3, field("context", clock())),
        some(0.3, field("final", flag())),
    ])
}

/// The line of an operation, which has number 1 in most cases, and may be damaged.
fn line() -> BoxedStrategy<Vec<u8>> {
    let status = spelled(
        &["\"ok\"", "\"fail\"", "\"info\""],
        &["\"OK\"", "ok", "null", "\"o\\u006b\"", "\"\""],
    );
    let action = prop_oneof![
        8 => field("write", write()),
        2 => field("delete", delete()),
        8 => field("read", read()),
    ];
    let whole = object(vec![
        some(
            0.998,
            field("op", spelled(&["1"], &["0", "2", "01", "1.0"])),
        ),
        some(0.998, field("client", text())),
        some(0.998, field("node", text())),
        some(0.998, field("key", text())),
        some(0.998, field("invoked_ns", number())),
        some(0.8, field("completed_ns", number())),
        some(0.998, field("status", status)),
        some(0.998, action.boxed()),
        some(0.01, field("read", read())),
        some(0.01, field("other", value())),
    ]);
    let damage = (any::<Index>(), 0..4_u8, any::<u8>());
    let around = spelled(
        &[""],
        &[" ", "\t", "\r", "x", ",", "}", "\u{feff}", "\u{c}"],
    );
    (whole, around.clone(), around, weighted(0.05, damage))
        .prop_map(|(whole, before, after, damage)| {
            let mut bytes = [before, whole, after].concat().into_bytes();
            if let Some((at, how, byte)) = damage {
                let at = at.index(bytes.len());
                match how {
                    0 => bytes[at] = byte,
                    1 => bytes.insert(at, byte),
                    2 => bytes.truncate(at),
                    _ => drop(bytes.remove(at)),
                }
            }
            bytes
        })
        .boxed()
}

/// How often lines were parsed by the fast parser, needed the full definition, or were invalid.
#[derive(Default)]
struct ParserCounts {
    plain: Cell<u32>,
    detours: Cell<u32>,
    broken: Cell<u32>,
}

fn count(of: &Cell<u32>) {
    of.set(of.get() + 1);
}

/// The state of reading the same lines in both ways.
#[derive(Default)]
struct BothParsers {
    state: SiblingParserState,
    /// The names found by reading as for a file: with the fast parser where possible.
    names: NameTables,
    /// The names found by reading with the full definition.
    defined: NameTables,
}

impl BothParsers {
    /// Reads a line in both ways; `None` when the full definition rejects it.
    fn read(
        &mut self,
        text: &[u8],
        counts: &ParserCounts,
    ) -> Result<Option<Operation>, TestCaseError> {
        let mut lines = Lines::new(text);
        let Some(line) = lines.read().expect("no input fails") else {
            return Ok(None);
        };
        let plain = operation(line.text, 1, &mut self.names, &mut self.state);
        let defined = match line.operation(1, &mut self.defined) {
            Ok(defined) => defined,
            Err(error) => {
                prop_assert_eq!(plain, None, "the definition says: {}", error);
                count(&counts.broken);
                return Ok(None);
            }
        };
        if let Some(plain) = plain {
            prop_assert_eq!(&plain, &defined);
            count(&counts.plain);
        } else {
            let again = line.operation(1, &mut self.names);
            prop_assert!(again.is_ok_and(|again| again == defined));
            count(&counts.detours);
        }
        for (names, defined) in [
            (&self.names.clients, &self.defined.clients),
            (&self.names.nodes, &self.defined.nodes),
            (&self.names.keys, &self.defined.keys),
        ] {
            prop_assert_eq!(&names.names, &defined.names);
        }
        Ok(Some(defined))
    }

    /// The line that is written for an operation.
    fn written(&self, operation: &Operation) -> Vec<u8> {
        let names = Names {
            clients: &self.defined.clients.names,
            nodes: &self.defined.nodes.names,
            keys: &self.defined.keys.names,
        };
        let line = OperationLine::of(names, OpId(1), operation).expect("it has names");
        serde_json::to_vec(&line).expect("it is JSON")
    }
}

/// Reads lines up to the first invalid one, and reads each again after writing it.
fn agree(lines: &[Vec<u8>], counts: &ParserCounts) -> Result<(), TestCaseError> {
    let mut both = BothParsers::default();
    for line in lines {
        let Some(operation) = both.read(line, counts)? else {
            break;
        };
        let written = both.written(&operation);
        let again = both.read(&written, &ParserCounts::default())?;
        prop_assert_eq!(again, Some(operation));
    }
    Ok(())
}

#[test]
fn every_line_is_read_as_the_definition_reads_it() {
    let counts = ParserCounts::default();
    let mut runner = TestRunner::new(crate::property_tests::drawing(4_096));
    let lines = vec(line(), 1..6);
    if let Err(failure) = runner.run(&lines, |lines| agree(&lines, &counts)) {
        panic!("{failure}");
    }
    let [plain, detours, broken] = [&counts.plain, &counts.detours, &counts.broken].map(Cell::get);
    println!("{plain} lines read plainly, {detours} with a detour, {broken} broken");
    assert!(plain > 2_000 && detours > 500 && broken > 1_000);
}
