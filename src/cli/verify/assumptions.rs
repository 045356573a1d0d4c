//! The one place where assumptions about a file are tested: one that decides between valid and violated gives unknown.

use sibcheck_checkers::{
    AnyJudged, Outcome,
    import::{
        FieldShape, Format, Note, Remark, reads_wrap_values, result_beside_values, unused_paths,
    },
    judged::Conditional,
    models::BuiltIn,
    sequential::History,
};
use sibcheck_reports::Found;

use super::{
    Arguments, Reading,
    alternatives::{Alternative, Flag, examine, typed},
    input::Input,
    reversal::{attempt, reversal},
    unused_fields,
};
use crate::cli::Failure;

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
    // Without these fields the model has to agree, or it has misread something else.
    let ignored = unused
        .iter()
        .filter_map(|name| format!("ignore={name}").parse().ok());
    let ignored: Vec<_> = ignored.map(Flag::Field).collect();
    let plain = arguments.with(&alternative.other).with(&ignored);
    // A convention may remove a violation, and a further field then show another.
    for is_first in [true, false] {
        let arguments = arguments.with(&alternative.other);
        let Some(mut stricter) = attempt(&arguments, input)? else {
            break;
        };
        if is_first
            && model == BuiltIn::Revisioned
            && stricter.outcome() != Outcome::Valid
            && attempt(&plain, input)?.is_none_or(|plain| plain.outcome() != Outcome::Valid)
        {
            break;
        }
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
        || name.contains("onlyif")
        || name.starts_with("expected") && name.contains("sion")
        || name.contains("condition")
        || name == "overwrite"
}

/// An unused field of a valid history that may be a condition. Its name says so, or only writes that have it are refused.
/// Or it repeats what responses have returned, and the model that would check it does not understand the file.
fn condition(
    arguments: &Arguments,
    input: &Input,
    reading: &Reading,
) -> Result<Option<String>, Failure> {
    let unused = unused_fields(&reading.remarks);
    let named = unused.iter().find(|name| is_condition(name));
    if named.is_some() || unused.is_empty() {
        return Ok(named.map(ToString::to_string));
    }
    let find = |history: &History| {
        let mut paths = unused_paths(history, &unused, &arguments.fields).into_iter();
        paths.find(|path| {
            path.rsplit('.').next().is_some_and(is_condition)
                || FieldShape::of(history, path).may_be_condition
        })
    };
    let refused = examine(arguments, input, reading, find).flatten();
    if refused.is_some() || reading.model.is_some() {
        return Ok(refused);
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
    let find = |history: &History| {
        if reads_wrap_values(history) {
            return Some("reads return what was written within other fields; name it, as in --field value=records.*.body".to_owned());
        }
        let name = result_beside_values(history)?;
        let flag = Flag::Field(format!("status={name}").parse().ok()?);
        Some(format!(
            "reads have what was written as their value, but a word as their result; if that is an outcome, give {flag}"
        ))
    };
    if (reading.model.is_some() || has_garbage && judged.object() == "register")
        && let Some(why) = examine(arguments, input, reading, find).flatten()
    {
        return Ok(Some(why));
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
    if reading.outcome() == Outcome::Violated && reading.may_lack_writes() {
        return Ok(Some("the lines after the error may have writes that explain what was read before it; correct the file".to_owned()));
    }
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

    /// Whether the file was read in part, and its lines are not in the order of events.
    fn may_lack_writes(&self) -> bool {
        self.judgement.source.as_ref().is_some_and(|source| {
            source.fault.is_some()
                && (source.format == Format::Records || source.notes.contains(&Note::Sorted))
        })
    }

    /// Its main violation.
    pub(super) fn headline(&self) -> Option<String> {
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
