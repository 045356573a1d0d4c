//! Tests every importer with files in every format, also truncated and damaged ones.
//!
//! No input may make an importer panic, whatever the options are, and its messages must contain no control
//! characters. A history has the same verdict in every format. A truncated file never makes a correct store
//! look wrong.

use std::{collections::BTreeMap, fmt::Write};

use arbitrary::{Arbitrary, Unstructured};
use serde_json::{Value as Json, json};
use sibcheck_checkers::{
    Claim, Outcome, collections,
    format::AnyHistory,
    history::Tombstones,
    judge,
    registers::{self, history::Action},
};
use sibcheck_importers::import::{ImportedHistory, Options, import, write_registers};

use super::{harmless::assert_harmless_line, histories};

/// The format in which events are written.
#[derive(Arbitrary, Clone, Copy, Debug, PartialEq, Eq)]
enum FileFormat {
    Lines,
    Array,
    Pretty,
    ByteOrderMark,
    LittleEndian,
    BigEndian,
    EdnLines,
    EdnVector,
    Log,
}

impl FileFormat {
    /// Whether it is one of Jepsen's formats, which cannot express everything that the plain one can.
    const fn is_jepsen(self) -> bool {
        matches!(self, Self::EdnLines | Self::EdnVector | Self::Log)
    }
}

/// How a file is written and damaged.
#[derive(Arbitrary, Clone, Copy, Debug)]
struct Damage {
    form: FileFormat,
    cut: u16,
    at: u16,
    byte: u8,
}

/// Uses the bytes as a file, with all combinations of options, and also as choices that generate a history,
/// its format and some damage.
///
/// # Panics
///
/// When a format changes the verdict, a truncated file has a violation, or a message contains control
/// characters.
pub fn run(data: &[u8]) {
    for keyed in [None, Some(true), Some(false)] {
        let known = Tombstones::ALL.map(Some);
        for tombstones in [None].into_iter().chain(known) {
            let _ = outcome(
                data,
                &Options {
                    keyed,
                    tombstones,
                    ..Options::default()
                },
            );
        }
    }
    let mut bytes = Unstructured::new(data);
    if let Ok(damage) = Damage::arbitrary(&mut bytes)
        && let Ok(history) = histories::decode(&mut bytes)
    {
        check_damaged(damage, &history);
    }
}

/// Imports and checks a file, and asserts that all messages are harmless. Returns `None` if nothing could be
/// checked.
fn outcome(file: &[u8], options: &Options) -> Option<Outcome> {
    let ImportedHistory {
        history,
        error,
        remarks,
        ..
    } = match import(file, "bytes of a fuzzer", options) {
        Ok(import) => import,
        Err(error) => {
            assert_harmless_line(&error.to_string());
            return None;
        }
    };
    for remark in remarks {
        assert_harmless_line(&remark.text);
    }
    if let Some(error) = error {
        assert_harmless_line(&error.to_string());
    }
    match history {
        AnyHistory::Registers(history) => {
            let verdict = registers::check(&history, histories::BUDGET);
            let verdict = verdict.expect("an importer makes histories that make sense");
            Some(verdict.outcome)
        }
        AnyHistory::Siblings(history) => {
            let verdict = judge(&history, Claim::Causal);
            verdict.ok().map(|verdict| verdict.outcome)
        }
        AnyHistory::Collections(history) => {
            for claim in [Claim::Eventual, Claim::Quorum] {
                let _ = collections::check(&history, claim.into());
            }
            None
        }
        AnyHistory::Transactions(_) => None,
    }
}

/// The same events under a header that names the initial value which a file without one seems to have.
fn with_first_value_of(
    file: &[u8],
    options: &Options,
    history: &registers::RegisterHistory,
) -> Vec<u8> {
    let mut history = history.clone();
    if let Ok(import) = import(file, "bytes", options)
        && let AnyHistory::Registers(imported) = import.history
    {
        let values = &mut history.tables.values;
        let initial = imported.value(imported.tables.initial);
        let known = values.iter().position(|value| value == initial);
        let position = known.unwrap_or_else(|| {
            values.push(initial.clone());
            values.len() - 1
        });
        history.tables.initial = u32::try_from(position).unwrap_or_default();
    }
    written(&history)
}

fn written(history: &registers::RegisterHistory) -> Vec<u8> {
    let mut lines = Vec::new();
    let written = write_registers(history, &mut lines);
    assert!(written.is_ok(), "failed to write: {written:?}");
    lines
}

fn check_damaged(damage: Damage, history: &registers::RegisterHistory) {
    let mut lines = written(history);
    let options = &Options {
        // Values that are pairs by chance must not be read as a key and a value.
        keyed: damage.form.is_jepsen().then_some(false),
        ..Options::default()
    };
    let file = if damage.form.is_jepsen() {
        if !fits_jepsen(history) {
            return;
        }
        jepsen(damage.form, &lines)
    } else {
        plain(damage.form, lines.clone())
    };
    if damage.form.is_jepsen() {
        lines = with_first_value_of(&file, options, history);
    }
    let whole = outcome(&file, options);
    let right = outcome(&lines, &Options::default());
    let unknown = |outcome| outcome == Some(Outcome::Unknown);
    assert!(
        whole == right || unknown(whole) || unknown(right),
        "{right:?} became {whole:?} as {:?}: {history:?}",
        damage.form
    );
    let end = usize::from(damage.cut) % (file.len() + 1);
    let cut = outcome(&file[..end], options);
    assert!(
        whole != Some(Outcome::Valid) || cut != Some(Outcome::Violated),
        "a valid history is violated when it ends after {end} bytes as {:?}: {history:?}",
        damage.form
    );
    let mut damaged = file;
    if let Some(byte) = damaged.get_mut(usize::from(damage.at)) {
        *byte = damage.byte;
    }
    let _ = outcome(&damaged, options);
}

/// Converts plain lines into another of the plain formats.
fn plain(form: FileFormat, lines: Vec<u8>) -> Vec<u8> {
    let values = || -> Vec<Json> {
        let values = serde_json::Deserializer::from_slice(&lines).into_iter();
        values.collect::<Result<_, _>>().unwrap_or_default()
    };
    let text = || String::from_utf8_lossy(&lines).into_owned();
    match form {
        FileFormat::Array => Json::from(values()).to_string().into_bytes(),
        FileFormat::Pretty => format!("{:#}", Json::from(values())).into_bytes(),
        FileFormat::ByteOrderMark => format!("\u{feff}{}", text()).into_bytes(),
        FileFormat::LittleEndian => {
            let units = format!("\u{feff}{}", text());
            units.encode_utf16().flat_map(u16::to_le_bytes).collect()
        }
        FileFormat::BigEndian => {
            let units = format!("\u{feff}{}", text());
            units.encode_utf16().flat_map(u16::to_be_bytes).collect()
        }
        _ => lines,
    }
}

/// Whether Jepsen's formats can express a history: one register that is empty at first, simple values, and no
/// appends or refused compare-and-sets. The latter would be failed operations there, which prove nothing.
fn fits_jepsen(history: &registers::RegisterHistory) -> bool {
    let simple = |value: &Json| value.is_null() || value.is_u64() || value.is_string();
    let fits_jepsen = |operation: &registers::history::RegisterOperation| {
        let refused = matches!(
            operation.action,
            Action::CompareAndSet { swapped: false, .. }
        );
        let append = matches!(operation.action, Action::Append(_));
        operation.key == history.operations[0].key && !refused && !append
    };
    !history.operations.is_empty()
        && history.value(history.tables.initial).is_null()
        && history.tables.values.iter().all(simple)
        && history.operations.iter().all(fits_jepsen)
}

/// Converts the events of the plain format into one of Jepsen's.
fn jepsen(form: FileFormat, lines: &[u8]) -> Vec<u8> {
    let events = serde_json::Deserializer::from_slice(lines).into_iter::<Json>();
    let mut invocations = BTreeMap::new();
    let mut processes: Vec<String> = Vec::new();
    let mut text = String::new();
    // The first line is a header.
    for event in events.skip(1).filter_map(Result::ok) {
        let client = event["client"].to_string();
        let known = processes.iter().position(|process| *process == client);
        let process = known.unwrap_or_else(|| {
            processes.push(client.clone());
            processes.len() - 1
        });
        let function = event["f"].as_str().map(str::to_owned);
        if let Some(function) = function {
            let value = match function.as_str() {
                "cas" => json!([event["expected"], event["value"]]),
                _ => event["value"].clone(),
            };
            invocations.insert(process, (function, value));
        }
        let Some((function, value)) = invocations.get(&process) else {
            continue;
        };
        let returned = if event.get("f").is_none() {
            event.get("value")
        } else {
            None
        };
        let value = edn(returned.unwrap_or(value));
        let kind = event["type"].as_str().unwrap_or_default();
        // Writing to a string cannot fail.
        let _ = match form {
            FileFormat::Log => writeln!(text, "{process}\t:{kind}\t:{function}\t{value}"),
            _ => writeln!(
                text,
                "{{:process {process}, :type :{kind}, :f :{function}, :value {value}}}"
            ),
        };
    }
    match form {
        FileFormat::EdnVector => format!("[{text}]").into_bytes(),
        _ => text.into_bytes(),
    }
}

fn edn(value: &Json) -> String {
    match value {
        Json::Null => "nil".to_owned(),
        Json::Array(items) => {
            let items: Vec<String> = items.iter().map(edn).collect();
            format!("[{}]", items.join(" "))
        }
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    proptest! {
        #![proptest_config(crate::property_tests::drawing(250))]

        #[test]
        fn no_format_and_no_damage_changes_a_verdict_on_random_inputs(data in proptest::collection::vec(any::<u8>(), 0..120)) {
            super::run(&data);
        }
    }
}
