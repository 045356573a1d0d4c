//! Gives a text to one parser: that of histories in any foreign format, of plans, of scripts or of profiles.
//!
//! The first byte chooses the parser, and the second its options. Saved inputs depend on these numbers, so a new parser takes
//! a free one.

use std::{fmt::Display, path::Path};

use sibcheck_checkers::{
    history::Tombstones,
    import::{self, Choices, Doubted, FieldRole, Known, Numbers, OutcomeWord, other_outcomes},
    models::{BuiltIn, Options},
    sequential::Budget,
};
use sibcheck_libraries::Script;
use sibcheck_simulator::plans::PlanFile;

use super::reports::assert_harmless_line;

/// Searches are the subject of other targets.
const BUDGET: Budget = Budget {
    steps: 10_000,
    bytes: 1 << 20,
};

/// Parses a text.
///
/// # Panics
///
/// When a parser does, a message has control characters, or a script changes when it is written and read.
pub fn run(data: &[u8]) {
    let [parser, options, bytes @ ..] = data else {
        return;
    };
    let text = || String::from_utf8_lossy(bytes);
    let has = |bit: u8| options >> bit & 1 == 1;
    let mut known = Known {
        initial: has(0).then(|| 0.into()),
        null_is_unknown: has(1),
        ..Known::default()
    };
    known.options.keyed = has(2).then(|| has(3));
    known.options.tombstones = has(4).then_some(Tombstones::Shown);
    let fields = ["value=a.0.b", "version=c"].into_iter().filter(|_| has(7));
    let mut fields: Vec<FieldRole> = fields.flat_map(str::parse).collect();
    let word = "rejected=error=é"
        .parse::<OutcomeWord>()
        .ok()
        .filter(|_| has(5) && has(7));
    fields.extend(word.map(FieldRole::from));
    if has(6) && has(7) {
        // An option for one function makes the scan sequential.
        let word = "put:rejected=c=0".parse::<OutcomeWord>().ok();
        fields.extend(word.map(FieldRole::from));
        fields.push(FieldRole::of_absent("".into()));
    }
    match parser % 32 {
        1 => drop(harmless(PlanFile::read(&text()))),
        2 => {
            if let Some(script) = harmless(Script::read(&text())) {
                assert_eq!(Script::read(&script.to_json()).ok(), Some(script));
            }
        }
        3 => drop(harmless(crate::profile::parse(
            &text(),
            Path::new(""),
            |_, _| Err("no files".to_owned()),
        ))),
        model @ 16.. => {
            let Some(file) = harmless(import::import_verbatim_with_roles(bytes, &known, &fields))
            else {
                return;
            };
            let doubted = Doubted {
                unused: &["a", "code"],
                declared: &[],
                tries_weak_signs: true,
                numbers: Numbers::Unknown,
            };
            other_outcomes(&file.history, doubted);
            let mut options = Options::default();
            options.fields = fields;
            options.explains = has(6);
            let named = BuiltIn::NAMES
                .get(usize::from(model - 16))
                .and_then(|name| name.parse().ok());
            if let Some(model) = named.or_else(|| BuiltIn::detect_with(&file.history, &options))
                && let Some(checked) = harmless(model.check_with(file.history, BUDGET, &options))
            {
                for remark in checked.explanation {
                    assert_harmless_line(&remark.text);
                }
            }
        }
        _ => drop(harmless(import::import_with_roles(
            bytes,
            "",
            &known,
            Choices::default(),
            &fields,
        ))),
    }
}

fn harmless<T>(result: Result<T, impl Display>) -> Option<T> {
    result
        .map_err(|error| error.to_string().lines().for_each(assert_harmless_line))
        .ok()
}
