//! Writes a Rust test with an adapter to fill in, and a fuzz target for the same adapter.

use sibcheck_engine::rust_test::KEPT_FOLDER;

use crate::contract::Model;

/// A test of this name.
pub fn test(name: &str, model: Model) -> String {
    let adapter = match model {
        Model::Clock => include_str!("templates/clock.txt"),
        Model::ProcessClock => include_str!("templates/process_clock.txt"),
        Model::Siblings => include_str!("templates/siblings.txt"),
        _ => include_str!("templates/crdt.txt"),
    };
    let (option, operation) = match model {
        Model::Text => (
            "contract.unit = Some(sibcheck_libraries::Unit::Utf8);",
            "Replace `operation.count` bytes from `operation.n` by `operation.value`.",
        ),
        Model::Opaque => (
            "contract.operations = vec![\"change\".to_owned()];",
            "Change the replica by `operation.n` and `operation.value`.",
        ),
        Model::Counter => (CAUSAL, "Add `operation.n`."),
        Model::Set => (CAUSAL, "Add `operation.key`."),
        Model::Map => (CAUSAL, "Set `operation.key` to `operation.value`."),
        _ => (
            CAUSAL,
            "Insert `operation.value` at `operation.n` modulo (length + 1).",
        ),
    };
    let adapter = adapter
        .replace("$MODEL", &format!("{model:?}"))
        .replace("$OPTION", option)
        .replace("$OPERATION", operation);
    format!(
        r#"//! An adapter for sibcheck. Put your type into `Subject`, and replace each `todo!`.

{adapter}
#[test]
fn keeps_its_promises() {{
    sibcheck_libraries::LibraryCheck::new(library())
        .kept("{KEPT_FOLDER}/{name}")
        .run()
        .unwrap();
}}
"#
    )
}

/// The option that replicated types need most often.
const CAUSAL: &str = "// contract.delivery = sibcheck_libraries::Delivery::Causal; // if apply refuses early updates";

/// The fuzz target for the test of this name.
pub fn fuzz_target(name: &str) -> String {
    format!(
        r#"#![no_main]

#[path = "../../tests/{name}.rs"]
mod adapter;

/// The test runs the failures that are kept here.
const KEPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../{KEPT_FOLDER}/{name}");

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {{
    sibcheck_libraries::LibraryCheck::new(adapter::library())
        .kept(KEPT)
        .fuzz_input(bytes);
}});
"#
    )
}

/// The folder of this crate when it was built, from which users can take it as long as it is there.
pub const SOURCE_FOLDER: &str = env!("CARGO_MANIFEST_DIR");
