//! The one place where assumptions about a file are tested: one that decides between valid and violated gives unknown.

use sibcheck_checkers::{
    AnyJudged, Outcome,
    import::{Remark, initial},
    judged::Conditional,
    models::BuiltIn,
    outside::Outside,
    registers,
};
use sibcheck_reports::Found;

use super::{Arguments, Deleted, Reading, input::Input, models::Choice};
use crate::cli::Failure;

/// Another reading that a file allows.
struct Alternative {
    /// The flag that confirms the assumption, and the one that replaces it.
    flags: [String; 2],
    arguments: Arguments,
}

/// The alternatives that could reverse a verdict.
fn alternatives(
    arguments: &Arguments,
    reading: &Reading,
    judged: &dyn AnyJudged,
) -> Vec<Alternative> {
    let mut all = Vec::new();
    let mut add = |assumed: &str, other: &str, change: &dyn Fn(&mut Arguments)| {
        let mut arguments = arguments.clone();
        change(&mut arguments);
        all.push(Alternative {
            flags: [assumed, other].map(str::to_owned),
            arguments,
        });
    };
    if judged.outcome() == Outcome::Valid {
        if reading.detected == Some(BuiltIn::Mutex) {
            add("--model mutex", "--model owned-mutex", &|it| {
                it.model = Some(Choice::BuiltIn(BuiltIn::OwnedMutex));
            });
        }
        if reading.has(Remark::DROPPED_TOMBSTONES) {
            add("--tombstones hidden", "--tombstones shown", &|it| {
                it.tombstones = Some(Deleted::Shown);
            });
        }
    } else if let Some(registers) = judged.of::<registers::history::Action>()
        && judged.outcome() == Outcome::Violated
        && reading.has(Remark::ASSUMED_INITIAL)
        && !arguments.preloaded
    {
        let history = &*registers.history;
        let flag = |value| {
            format!(
                "--initial {}",
                Outside(shell_words::quote(&history.value(value).to_string()))
            )
        };
        let (assumed, others) = (flag(history.tables.initial), initial::candidates(history));
        for value in &others {
            add(&assumed, &flag(*value), &|it| {
                it.initial = Some(history.value(*value).to_string());
            });
        }
        if !others.is_empty() && history.keys.len() > 1 {
            add(&assumed, "--preloaded", &|it| it.preloaded = true);
        }
    }
    all
}

fn headline(judged: &dyn AnyJudged) -> Option<String> {
    let sentence = judged
        .violations()
        .get(judged.lead())?
        .explanation()
        .to_string();
    Some(sentence.trim_end_matches('.').to_owned())
}

/// Why a verdict cannot stand, if it cannot.
fn doubt(
    arguments: &Arguments,
    input: &Input,
    reading: &Reading,
) -> Result<Option<String>, Failure> {
    let Found::Judged(judged) = &reading.judgement.found else {
        return Ok(None);
    };
    // An ignored field may name a lock, or its lease.
    if let Some(model) = reading
        .detected
        .filter(|_| reading.has(Remark::UNUSED_FIELDS))
        && let Some(violation) = headline(&**judged)
    {
        return Ok(Some(format!(
            "violated with --model {model} ({violation}), which ignores the fields below; give that option, or a model of your own"
        )));
    }
    for Alternative {
        flags: [assumed, other],
        arguments,
    } in alternatives(arguments, reading, &**judged)
    {
        let Found::Judged(changed) = Reading::of(&arguments, input)?.judgement.found else {
            continue;
        };
        let (violation, violated, valid) = match (headline(&**judged), headline(&*changed)) {
            (Some(violation), None) => (violation, assumed, other),
            (None, Some(violation)) => (violation, other, assumed),
            _ => continue,
        };
        return Ok(Some(format!(
            "violated with {violated} ({violation}), but not with {valid}; give one of the two"
        )));
    }
    Ok(None)
}

impl Reading {
    fn has(&self, kind: &str) -> bool {
        self.remarks.iter().any(|remark| remark.kind == kind)
    }
}

/// Judges a file, and again under each alternative.
pub(super) fn settle(arguments: &Arguments, input: &Input) -> Result<Reading, Failure> {
    let mut reading = Reading::of(arguments, input)?;
    if let Some(why) = doubt(arguments, input, &reading)?
        && let Found::Judged(judged) = reading.judgement.found
    {
        reading.judgement.found = Found::Judged(Box::new(Conditional::new(judged, why)));
    } else if arguments.strongest
        && (reading.has(Remark::ASSUMED_INITIAL) || reading.has(Remark::DROPPED_TOMBSTONES))
    {
        let usual = settle(
            &Arguments {
                strongest: false,
                ..arguments.clone()
            },
            input,
        )?;
        if matches!(&usual.judgement.found, Found::Judged(judged) if (&**judged as &dyn std::any::Any).is::<Conditional>())
        {
            return Ok(usual);
        }
    }
    Ok(reading)
}
