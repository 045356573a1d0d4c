//! Gives a text to `verify`, or to the parser of plans, of scripts or of profiles.
//!
//! The first byte chooses the parser, and the second its options. Saved inputs depend on these numbers, so a new parser takes
//! a free one.

use std::{fmt::Display, ops::ControlFlow, path::Path};

use sibcheck_checkers::{history::Tombstones, sequential::Budget};
use sibcheck_fuzzing::harmless::assert_harmless_line;
use sibcheck_importers::{
    import::Filter,
    models::BuiltIn,
    verify::{Input, Options, verify},
};
use sibcheck_libraries::Script;
use sibcheck_simulator::plans::Plan;

/// Searches are the subject of other targets.
const BUDGET: Budget = Budget {
    steps: 10_000,
    bytes: 1 << 20,
};

/// The filter `.`, which checks that its inputs are JSON.
struct Identity;

impl Filter for Identity {
    fn run(
        &self,
        inputs: &mut dyn Iterator<Item = String>,
        take: &mut dyn FnMut(&str) -> ControlFlow<()>,
    ) -> Result<(), String> {
        for json in inputs {
            assert!(
                serde_json::from_str::<serde::de::IgnoredAny>(&json).is_ok(),
                "{json}"
            );
            if take(&json).is_break() {
                break;
            }
        }
        Ok(())
    }
}

/// Parses a text.
///
/// # Panics
///
/// When a parser does, a message has control characters, or a script changes when it is written and read.
pub fn run(data: &[u8]) {
    let [parser, flags, bytes @ ..] = data else {
        return;
    };
    let text = || String::from_utf8_lossy(bytes);
    match parser % 32 {
        1 => drop(ok_or_check_message(Plan::read(&text()))),
        2 => {
            if let Some(script) = ok_or_check_message(Script::read(&text())) {
                assert_eq!(Script::read(&script.to_json()).ok(), Some(script));
            }
        }
        3 => drop(ok_or_check_message(crate::profile::parse(
            &text(),
            Path::new(""),
            |_, _| Err("no files".to_owned()),
        ))),
        other => {
            let mut options = options(other, *flags);
            let copy: [&dyn Input; 1] = [&bytes];
            options.filter = (other == 4).then_some(&Identity);
            options.joined = (other == 5).then_some(&copy);
            let verified = ok_or_check_message(verify(&bytes, &options));
            let source = verified.and_then(|verification| verification.source);
            for remark in source.iter().flat_map(|source| &source.remarks) {
                assert_harmless_line(&remark.text);
            }
        }
    }
}

/// The options for a history. The parsers from 16 on are the built-in models.
fn options(parser: u8, flags: u8) -> Options<'static> {
    let has = |bit: u8| flags >> bit & 1 == 1;
    let mut options = Options {
        budget: BUDGET,
        model: parser
            .checked_sub(16)
            .and_then(|model| BuiltIn::NAMES.get(usize::from(model))?.parse().ok()),
        ..Options::default()
    };
    options.import.initial = has(0).then(|| 0.into());
    options.import.null_is_unknown = has(1);
    options.import.keyed = has(2).then(|| has(3));
    options.import.tombstones = has(4).then_some(Tombstones::Visible);
    options.explains = has(6);
    if has(7) {
        options.fields.extend(
            ["value=a.0.b", "version=c"]
                .into_iter()
                .flat_map(str::parse),
        );
    }
    if has(5) && has(7) {
        options.outcomes.extend("rejected=error=é".parse());
    }
    if has(6) && has(7) {
        // An option for one function makes the scan sequential.
        options.outcomes.extend("put:rejected=c=0".parse());
        options.absent = Some("".into());
    }
    options
}

fn ok_or_check_message<T>(result: Result<T, impl Display>) -> Option<T> {
    result
        .map_err(|error| error.to_string().lines().for_each(assert_harmless_line))
        .ok()
}
