//! The one place where assumptions about a file are tested: one that decides between valid and violated gives unknown.

use std::cmp::Reverse;

use sibcheck_checkers::{
    AnyJudged, Outcome,
    import::{Note, Remark, reads_wrap_values},
    judged::Conditional,
    models::BuiltIn,
    sequential::Exchange,
};
use sibcheck_reports::Found;

use super::{
    Arguments, Reading,
    alternatives::{Alternative, Flag, examine, of_model, of_names, of_object, of_outcomes, typed},
    input::Input,
    unused_fields,
};
use crate::cli::{Exit, Failure};

/// How many operations must fit a reading that nothing else suggests.
const MIN_EVIDENCE: usize = 12;

/// The most fields that are tried as the key together with another alternative.
const MAX_KEYS: usize = 3;

/// The most alternatives that are taken one after the other, as long as each explains more operations.
const MAX_ROUNDS: usize = 3;

/// The reading under other flags, if the file allows it.
fn attempt(arguments: &Arguments, input: &Input) -> Result<Option<Reading>, Failure> {
    match Reading::of(arguments, input) {
        Err(failure) if failure.exit == Exit::Machine => Err(failure),
        result => Ok(result.ok()),
    }
}

/// The alternatives that could reverse the verdict of a reading.
fn alternatives(arguments: &Arguments, input: &Input, reading: &Reading) -> Vec<Alternative> {
    let is_violated = reading.headline().is_some();
    let mut all = match (&reading.model, reading.judged()) {
        (Some(model), _) => of_model(arguments, model, is_violated),
        (None, Some(judged)) => of_object(arguments, reading, judged),
        (None, None) => Vec::new(),
    };
    let names = of_names(reading);
    let outcomes = of_outcomes(arguments, input, reading);
    // If keys are mixed up, no other alternative helps by itself.
    let keys = names.iter().filter(|name| is_violated && name.names_key());
    let others = || all.iter().chain(&outcomes);
    let with_key: Vec<_> = keys
        .take(MAX_KEYS)
        .flat_map(|key| others().map(|other| key.and(other)))
        .collect();
    all.extend([names, outcomes, with_key].concat());
    all
}

/// An alternative that reverses a verdict, and the violation under one of the two readings. If a model is violated under
/// all, the reading becomes that which explains the most operations, and its own alternatives are tried.
fn reversal(
    arguments: &Arguments,
    input: &Input,
    reading: &mut Reading,
) -> Result<Option<(Alternative, String)>, Failure> {
    let violation = reading.headline();
    let mut best: Option<(Alternative, Reading)> = None;
    for _ in 0..MAX_ROUNDS {
        let (taken, base) = match &best {
            Some((taken, base)) => (taken.clone(), base),
            None => (Alternative::default(), &*reading),
        };
        let (mut progress, mut better) = (base.progress(), None);
        for next in alternatives(&arguments.with(&taken.other), input, base) {
            let alternative = taken.and(&next);
            let changed = attempt(&arguments.with(&alternative.other), input)?;
            let Some(changed) = changed
                .filter(|changed| !next.needs_evidence || changed.explained() >= MIN_EVIDENCE)
            else {
                continue;
            };
            if let Some(violation) = violation.clone().xor(changed.headline()) {
                return Ok(Some((alternative, violation)));
            }
            if changed.progress() > progress {
                (progress, better) = (changed.progress(), Some((alternative, changed)));
            }
        }
        match better {
            Some(better) => best = Some(better),
            None => break,
        }
    }
    if let Some((alternative, changed)) = best {
        let flags = typed(&alternative.other);
        let text = format!("{flags}; the other readings are violated sooner");
        *reading = changed;
        let remark = Remark::new("assumed_reading", "assumed", text);
        reading.remarks.push(remark);
    }
    Ok(None)
}

/// A model that finds a violation in the fields that a register or a counter has not used, and that violation.
fn stricter_model(
    arguments: &Arguments,
    input: &Input,
    reading: &Reading,
) -> Result<Option<(Alternative, String)>, Failure> {
    let unused = unused_fields(&reading.remarks);
    let (Some(judged), Some(source)) = (reading.judged(), &reading.judgement.source) else {
        return Ok(None);
    };
    let model = match judged.object() {
        _ if !arguments.allows_detection() || reading.headline().is_some() => return Ok(None),
        "register" if !unused.is_empty() => BuiltIn::Revisioned,
        _ if unused.contains(&Remark::SUMS) => BuiltIn::Counter,
        _ => return Ok(None),
    };
    let mut alternative = Alternative::new(Flag::Object(judged.object()), Flag::Model(model));
    alternative.other.extend(
        (arguments.keyed.is_none() && source.notes.contains(&Note::Keyed))
            .then_some(Flag::Keyed(true)),
    );
    if model == BuiltIn::Revisioned {
        // Without these fields the model has to agree, or it has misread something else.
        let ignored: Vec<_> = unused
            .iter()
            .filter_map(|name| format!("ignore={name}").parse().ok())
            .map(Flag::Field)
            .collect();
        if attempt(&arguments.with(&alternative.other).with(&ignored), input)?
            .is_none_or(|plain| plain.outcome() != Outcome::Valid)
        {
            return Ok(None);
        }
    }
    // A convention may remove a violation, and a further field then show another.
    for _ in 0..2 {
        let arguments = arguments.with(&alternative.other);
        let Some(mut stricter) = attempt(&arguments, input)? else {
            break;
        };
        let violation = stricter.headline();
        let Some((further, found)) = reversal(&arguments, input, &mut stricter)? else {
            return Ok(violation.map(|violation| (alternative, violation)));
        };
        alternative.other.extend(further.other);
        if violation.is_none() {
            return Ok(Some((alternative, found)));
        }
    }
    Ok(None)
}

/// Whether the name of a field says that it is a condition.
fn is_condition(name: &str) -> bool {
    let name = name.to_lowercase();
    name.starts_with("if") && name.contains("match")
        || name.starts_with("expected") && name.contains("sion")
        || name.contains("condition")
        || name == "overwrite"
}

/// An unused field of a valid history that may be a condition. Its name says so, or it repeats what responses have returned,
/// and the model that would check it does not understand the file.
fn condition(
    arguments: &Arguments,
    input: &Input,
    reading: &Reading,
) -> Result<Option<String>, Failure> {
    let unused = unused_fields(&reading.remarks);
    let named = unused.iter().find(|name| is_condition(name));
    if named.is_some() || unused.is_empty() || reading.model.is_some() {
        return Ok(named.map(ToString::to_string));
    }
    let arguments = arguments.with(&[Flag::Model(BuiltIn::Revisioned)]);
    let misread = attempt(&arguments, input)?.filter(|found| found.outcome() == Outcome::Violated);
    let model = misread.and_then(|reading| reading.model);
    let roles = model.into_iter().flat_map(|model| model.other_roles);
    let mut fields = roles.flat_map(|roles| roles.other);
    Ok(fields.find_map(|field| Some(field.to_string().strip_prefix("condition=")?.to_owned())))
}

/// Why a violation may only show that the values of reads were not found.
fn unread_values(
    arguments: &Arguments,
    input: &Input,
    reading: &Reading,
) -> Result<Option<String>, Failure> {
    let Some(judged) = reading
        .judged()
        .filter(|judged| judged.outcome() == Outcome::Violated)
    else {
        return Ok(None);
    };
    let has_garbage = judged
        .violations()
        .iter()
        .any(|violation| violation.explanation().kind.name == "Garbage read");
    if (reading.model.is_some() || has_garbage && judged.object() == "register")
        && examine(arguments, input, reading, reads_wrap_values) == Some(true)
    {
        return Ok(Some("reads return what was written within other fields; name it, as in --field value=records.*.body".to_owned()));
    }
    let unused = unused_fields(&reading.remarks)
        .into_iter()
        .filter(|_| reading.has(Remark::NO_READ_VALUES));
    for flag in unused.flat_map(|name| format!("output={name}").parse().map(Flag::Field)) {
        let changed = attempt(&arguments.with(std::slice::from_ref(&flag)), input)?;
        if changed.is_some_and(|changed| changed.outcome() == Outcome::Valid) {
            return Ok(Some(format!(
                "no read has a value, but the history is valid with {flag}; give that option, or the role ignore"
            )));
        }
    }
    Ok(None)
}

/// Why a verdict cannot stand, if it cannot.
fn doubt(
    arguments: &Arguments,
    input: &Input,
    reading: &mut Reading,
) -> Result<Option<String>, Failure> {
    if let Some(why) = unread_values(arguments, input, reading)? {
        return Ok(Some(why));
    }
    let reversed = match reversal(arguments, input, reading)? {
        None => stricter_model(arguments, input, reading)?,
        found => found,
    };
    if let Some((Alternative { assumed, other, .. }, violation)) = reversed {
        let [violated, valid] = if reading.headline().is_some() {
            [assumed, other]
        } else {
            [other, assumed]
        }
        .map(|flags| typed(&flags));
        return Ok(Some(format!(
            "violated with {violated} ({violation}), but not with {valid}; give one of the two"
        )));
    }
    let is_register = arguments.object.is_none()
        && reading
            .judged()
            .is_some_and(|judged| judged.object() == "register");
    let has_versions = reading.model.as_ref().is_some_and(|reading| {
        matches!(
            reading.model,
            BuiltIn::Versioned | BuiltIn::Revisioned | BuiltIn::Stream
        )
    });
    if reading.outcome() == Outcome::Valid && is_register && reading.has(Remark::IGNORED_CONDITIONS)
    {
        return Ok(Some("the conditions of puts were not checked; give --model revisioned for that, or --object register to ignore them".to_owned()));
    } else if reading.outcome() == Outcome::Valid
        && (is_register || has_versions)
        && let Some(name) = condition(arguments, input, reading)?
    {
        let name = shell_words::quote(&name);
        return Ok(Some(format!(
            "{name} may be a condition, and was not checked; name the expected version with --field condition=PATH and the returned one with --field version=PATH, or give --field if-absent={name}, or --field ignore={name}"
        )));
    }
    if reading.outcome() == Outcome::Unknown
        && arguments.allows_detection()
        && unused_fields(&reading.remarks).contains(&Remark::SUMS)
    {
        return Ok(Some("the results of additions were not checked; give --model counter if the counter is linearizable".to_owned()));
    }
    let (Some(detected), None, Some(violation)) =
        (&reading.model, &arguments.model, reading.headline())
    else {
        return Ok(None);
    };
    // An ignored field may name a lock, or its lease.
    let why = reading
        .has(Remark::UNUSED_FIELDS)
        .then_some("ignores the fields below")
        .or(detected.fails_at_once.then_some("starts empty"));
    Ok(why.map(|why| format!("violated with --model {} ({violation}), which {why}; correct the reading with --field, --outcome or a model of your own, or confirm it with that option", detected.model)))
}

impl Reading {
    pub(super) fn judged(&self) -> Option<&dyn AnyJudged> {
        match &self.judgement.found {
            Found::Judged(judged) => Some(&**judged),
            _ => None,
        }
    }

    pub(super) fn outcome(&self) -> Outcome {
        self.judgement.found.outcome()
    }

    /// How far a model has come: the fewer keys are violated and the longer their orders, the further.
    fn progress(&self) -> Option<(Reverse<usize>, usize)> {
        let violations = &self.judged()?.of::<Exchange>()?.verdict.violations;
        Some((
            Reverse(violations.len()),
            violations
                .iter()
                .map(|violation| violation.finding.length)
                .sum(),
        ))
    }

    /// The number of operations that are known to fit it: all, or the mean for the keys that violate a model.
    fn explained(&self) -> usize {
        match (self.judged(), self.progress()) {
            (Some(judged), _) if self.outcome() != Outcome::Violated => judged.operations(),
            (_, Some((Reverse(keys), length))) => length / keys.max(1),
            _ => 0,
        }
    }

    /// Its main violation.
    fn headline(&self) -> Option<String> {
        let judged = self.judged()?;
        let sentence = judged
            .violations()
            .get(judged.lead())?
            .explanation()
            .to_string();
        Some(sentence.trim_end_matches('.').to_owned())
    }

    pub(super) fn has(&self, kind: &str) -> bool {
        self.remarks.iter().any(|remark| remark.kind == kind)
    }
}

/// Judges a file, and again under each alternative.
pub(super) fn settle(arguments: &Arguments, input: &Input) -> Result<Reading, Failure> {
    let mut reading = Reading::of(arguments, input)?;
    if let Some(why) = doubt(arguments, input, &mut reading)?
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
