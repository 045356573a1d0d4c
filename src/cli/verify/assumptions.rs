//! The one place where assumptions about a file are tested: one that decides between valid and violated gives unknown.

use sibcheck_checkers::{
    AnyJudged, Outcome, import::Remark, judged::Conditional, models::BuiltIn, outside::Outside,
    sequential::Exchange,
};
use sibcheck_reports::Found;

use super::{Arguments, Deleted, Reading, YesOrNo, input::Input, models::Choice};
use crate::cli::{Exit, Failure};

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
    if judged.outcome() == Outcome::Violated && reading.has(Remark::EXPECTS_ABSENT) {
        add("--expects-absent yes", "--expects-absent no", &|it| {
            it.expects_absent = Some(YesOrNo::No);
        });
    }
    if judged.outcome() == Outcome::Violated && reading.has(Remark::SHARED_CONTEXTS) {
        add("--revisions no", "--revisions yes", &|it| {
            it.revisions = Some(YesOrNo::Yes);
        });
    }
    if judged.outcome() == Outcome::Valid {
        if reading.detected == Some(BuiltIn::Mutex) {
            for model in [BuiltIn::OwnedMutex, BuiltIn::FencedMutex] {
                add("--model mutex", &format!("--model {model}"), &|it| {
                    it.model = Some(Choice::BuiltIn(model));
                });
            }
        }
        if reading.has(Remark::DROPPED_TOMBSTONES) {
            add("--tombstones hidden", "--tombstones shown", &|it| {
                it.tombstones = Some(Deleted::Shown);
            });
        }
    } else if judged.outcome() == Outcome::Violated
        && !arguments.preloaded
        && let [assumed, others @ ..] = &reading.initials[..]
    {
        let flag = |value| format!("--initial {}", Outside(shell_words::quote(value)));
        for value in others {
            add(&flag(assumed), &flag(value), &|it| {
                it.initial = Some(value.clone());
            });
        }
        if judged.keys().len() > 1 {
            add(&flag(assumed), "--preloaded", &|it| it.preloaded = true);
        }
    } else if arguments.initial.is_none()
        && judged
            .violations()
            .iter()
            .any(|violation| violation.anomaly.name == "garbage-read")
    {
        add("--initial null", "--initial 0", &|it| {
            it.initial = Some("0".to_owned());
        });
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
    if let Some(model) = reading.detected
        && let Some(violation) = headline(&**judged)
    {
        let mut ends = judged
            .of::<Exchange>()
            .into_iter()
            .flat_map(|model| &model.verdict.violations);
        // An ignored field may name a lock, or its lease.
        let lacks_field = reading.has(Remark::UNUSED_FIELDS)
            && !matches!(model, BuiltIn::Versioned | BuiltIn::Revisioned);
        let why = lacks_field.then_some("ignores the fields below").or(ends
            .all(|end| end.finding.length == 0)
            .then_some("starts empty"));
        return Ok(why.map(|why| format!("violated with --model {model} ({violation}), which {why}; give that option, or a model of your own")));
    }
    if judged.outcome() == Outcome::Valid
        && judged.object() == "register"
        && arguments.object.is_none()
        && reading.ignores_conditions()
    {
        return Ok(Some("the conditions of puts were not checked; give --model revisioned for that, or --object register to ignore them".to_owned()));
    }
    for Alternative {
        flags: [assumed, other],
        arguments,
    } in alternatives(arguments, reading, &**judged)
    {
        let changed = match Reading::of(&arguments, input).map(|other| other.judgement.found) {
            Ok(Found::Judged(changed)) => changed,
            Err(failure) if failure.exit == Exit::Machine => return Err(failure),
            // The file does not allow it.
            _ => continue,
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
    fn ignores_conditions(&self) -> bool {
        let is_condition = |name: &str| {
            name.starts_with("if") && name.contains("match")
                || name.starts_with("expected") && name.contains("sion")
        };
        let mut unused = self
            .remarks
            .iter()
            .filter(|remark| remark.kind == Remark::UNUSED_FIELDS);
        self.has(Remark::IGNORED_CONDITIONS)
            || unused.any(|remark| remark.text.to_lowercase().split(' ').any(is_condition))
    }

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
        && !reading.remarks.is_empty()
        && !matches!(reading.judgement.found, Found::Judged(_))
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
