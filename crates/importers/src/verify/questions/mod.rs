//! The table of all that a file can leave open. `docs/reference/questions.md` is generated from it.
//!
//! A question makes a verdict unknown if another answer would reverse it. Each answer is tried by itself.

mod gaps;
mod triggers;

pub(super) use gaps::with_own_versions;

use std::fmt::Write;

use super::{
    Error,
    answers::{Alternatives, Flag, typed},
    reading::Reading,
};
use crate::{
    import::{
        FieldRole, Remark, Role, is_result_field,
        mapping::hints::{self, Hint},
    },
    models::BuiltIn,
};

/// A row of the table.
struct Question {
    name: &'static str,
    trigger: &'static str,
    options: &'static str,
    test: Test,
}

/// How a question is decided.
enum Test {
    /// The file is checked under these other answers.
    Try(fn(&Reading<'_>) -> Vec<Alternatives>),
    /// There is nothing to try. This gives the reason to withhold the verdict.
    Withhold(fn(&Reading<'_>) -> Option<String>),
}

const QUESTIONS: [Question; 17] = [
    Question {
        name: "Is the file complete?",
        trigger: "Reading stopped at an error, and the lines before it show a violation. The file has records or unsorted events, so a later line could explain the violation.",
        options: "Correct the file.",
        test: Test::Withhold(gaps::incomplete_file),
    },
    Question {
        name: "Are cells such as `1.10` and `0e12` text?",
        trigger: "Different cells of a table are equal as numbers. A cell such as `1.0` is always an integer.",
        options: "`--text-cells`",
        test: Test::Try(triggers::text_cells),
    },
    Question {
        name: "What is the initial value?",
        trigger: "A read returns a value before any write of that key has completed.",
        options: "`--initial`, `--preloaded`",
        test: Test::Try(triggers::initial_value),
    },
    Question {
        name: "Does a special value mean that the key is absent?",
        trigger: "A register holds an all-zero hash, or a read returns an empty string in a history with deletes.",
        options: "`--absent`",
        test: Test::Try(triggers::absent_value),
    },
    Question {
        name: "Are values pairs of a key and a value?",
        trigger: "Every request to a built-in model has a pair as its value.",
        options: "`--keyed`",
        test: Test::Try(triggers::pairs),
    },
    Question {
        name: "Do reads always show tombstones?",
        trigger: "A read of siblings returns a tombstone.",
        options: "`--tombstones`",
        test: Test::Try(triggers::tombstones),
    },
    Question {
        name: "Are contexts revisions, as in CouchDB?",
        trigger: "A read returns several siblings, with the same context that a single write returned.",
        options: "`--revisions`",
        test: Test::Try(triggers::revisions),
    },
    Question {
        name: "Does an empty `expected` require an absent key?",
        trigger: "A put has an empty `expected`, and the file has no `cas`.",
        options: "`--expects-absent`",
        test: Test::Try(triggers::empty_expected),
    },
    Question {
        name: "What does a status or an error mean?",
        trigger: "A write has an unrecognized status or result, or an error contains words such as `not found` or `conflict`.",
        options: "`--outcome`",
        test: Test::Try(triggers::unknown_words),
    },
    Question {
        name: "Did a rejected `cas` find another value?",
        trigger: "You pass `--outcome rejected=…`, and a register's `cas` has failed.",
        options: "`--outcome mismatch=…`, `--outcome failed=…`",
        test: Test::Try(triggers::rejected_swaps),
    },
    Question {
        name: "Which conventions does the store follow?",
        trigger: "A built-in model is used, and a [convention](conventions.md) would change the meaning of an operation.",
        options: "`--convention`",
        test: Test::Try(triggers::conventions),
    },
    Question {
        name: "Which of two meanings does a field have?",
        trigger: "A built-in model reads a field such as `expected`, which may hold a value or a version, or one of two fields that may be the version.",
        options: "`--field`, `--absent`",
        test: Test::Try(triggers::two_meanings),
    },
    Question {
        name: "Does another model apply?",
        trigger: "sibcheck guessed the model, a register's operations have versions, or a counter's additions return numbers.",
        options: "`--model`, `--object`",
        test: Test::Try(triggers::other_model),
    },
    Question {
        name: "Does an unused field matter?",
        trigger: "The field's name [suggests a role](#names-that-raise-a-question) that the data type or model has.",
        options: "`--field`",
        test: Test::Try(triggers::named_fields),
    },
    Question {
        name: "Does the detected model fit?",
        trigger: "The model refuses the first operation of a key, or a lock with a violation has a field such as `ttl`.",
        options: "`--model`",
        test: Test::Withhold(gaps::unfit_model),
    },
    Question {
        name: "Was anything left unchecked?",
        trigger: "Operations were left out, no value is written or read, or conditions, owners or replaced values could not be compared. Or transactions read unordered EDN sets.",
        options: "The report names the options.",
        test: Test::Withhold(gaps::unchecked),
    },
    Question {
        name: "Does every field have a role?",
        trigger: "You pass `--field` or `--function`, and another field has no role.",
        options: "`--field ignore=PATH`",
        test: Test::Withhold(gaps::fields_without_role),
    },
];

/// Why the verdict on a foreign file cannot stand, by the first question that decides it.
pub(super) fn reason_to_withhold(reading: &Reading<'_>) -> Result<Option<String>, Error> {
    if reading.verification.source.is_none() || reading.checked().is_none() {
        return Ok(None);
    }
    for question in &QUESTIONS {
        let withheld = match question.test {
            Test::Try(trigger) => try_answers(reading, trigger(reading))?,
            Test::Withhold(reason) => reason(reading),
        };
        if withheld.is_some() {
            return Ok(withheld);
        }
    }
    Ok(None)
}

/// The reading under another initial value, if that explains a value which the proof says nobody wrote. The verdict
/// itself has to be the same under all of them.
pub(super) fn with_sounder_proof<'a>(reading: &Reading<'a>) -> Option<Reading<'a>> {
    let unwritten = reading.unwritten_reads();
    if unwritten == 0 {
        return None;
    }
    let others = triggers::initial_value(reading).into_iter().filter_map(
        |Alternatives { other, .. }| {
            let found = Reading::of(reading.input, reading.options.with(&other)).ok()?;
            found.is_violated().then_some((found, other))
        },
    );
    let (mut best, flags) = others.min_by_key(|(other, _)| other.unwritten_reads())?;
    let text = format!(
        "the file does not show the initial value, and has a violation with each; this one is found with {}",
        typed(&flags)
    );
    let remark = Remark::new(Remark::ASSUMED_INITIAL, "assumed", text);
    let remarks = &mut best.verification.source.as_mut()?.remarks;
    remarks.retain(|other| other.kind != remark.kind);
    remarks.push(remark);
    (best.unwritten_reads() <= unwritten && best.headline() != reading.headline()).then_some(best)
}

/// The choice between the first two answers that give different verdicts.
fn try_answers(reading: &Reading<'_>, all: Vec<Alternatives>) -> Result<Option<String>, Error> {
    for Alternatives { assumed, other } in all {
        let Some(reversed) = reading.reversed_by(&other)? else {
            continue;
        };
        if reading.is_violated() {
            return Ok(Some(choice(reading, &assumed, &other)));
        } else if reading.model.is_some() || is_due_to_unused_fields(reading, &reversed)? {
            return Ok(Some(choice(&reversed, &other, &assumed)));
        }
    }
    Ok(None)
}

/// Whether a violation is due to fields that an object has left unused, and not to what a model assumes about the rest.
fn is_due_to_unused_fields(object: &Reading<'_>, violated: &Reading<'_>) -> Result<bool, Error> {
    let mut answers = triggers::conventions(violated);
    answers.extend(triggers::two_meanings(violated));
    // Nobody has asked for this model, so the store may differ from it in two ways.
    for (at, first) in answers.iter().enumerate() {
        for second in &answers[at..] {
            let flags = [&first.other[..], &second.other].concat();
            if violated.reversed_by(&flags)?.is_some() {
                return Ok(false);
            }
        }
    }
    if violated.options.model != Some(BuiltIn::Revisioned) {
        return Ok(true);
    }
    let mut without = violated.options.clone();
    without.fields.clone_from(&object.options.fields);
    for name in object.unused() {
        let ignored = FieldRole::new(Role::Ignore, name);
        // Reads need their results.
        without.fields.push(if is_result_field(name) {
            ignored.only_for("put")
        } else {
            ignored
        });
    }
    Ok(Reading::of(object.input, without).is_ok_and(|control| !control.is_violated()))
}

fn choice(violated: &Reading<'_>, its_flags: &[Flag], other_flags: &[Flag]) -> String {
    // A violation under a detected model would raise a further question.
    let mut its_flags = its_flags.to_vec();
    if let Some((model, _)) = violated.model
        && violated.options.model.is_none()
        && !matches!(its_flags[..], [Flag::Model(_), ..])
    {
        its_flags.insert(0, Flag::Model(model));
    }
    let has_conflict = violated.model.is_some() && violated.options.declares_initial();
    format!(
        "violated with {} ({}), but not with {}; give one of the two{}",
        typed(&its_flags),
        violated.headline().unwrap_or_default(),
        typed(other_flags),
        if has_conflict {
            "; a model takes no --initial or --preloaded"
        } else {
            ""
        }
    )
}

/// The questions and the names that raise them, as two Markdown tables.
pub fn reference() -> [String; 2] {
    let mut questions =
        "| question | it arises if | settled by |\n| --- | --- | --- |\n".to_owned();
    for row in &QUESTIONS {
        let _ = writeln!(
            questions,
            "| {} | {} | {} |",
            row.name, row.trigger, row.options
        );
    }
    let mut names = "| names | they suggest |\n| --- | --- |\n".to_owned();
    for (hint, list) in hints::NAMES {
        let _ = writeln!(names, "| `{}` | {hint} |", list.replace(' ', "`, `"));
    }
    let _ = writeln!(
        names,
        "| {} | {} |",
        hints::OTHER_CONDITIONS,
        Hint::Role(Role::Condition)
    );
    [questions, names]
}
