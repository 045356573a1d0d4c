//! Checks a register or a counter again with the built-in model that would read its unused fields.

use sibcheck_checkers::{
    Outcome,
    import::{FieldRole, Note, OtherRoles, Remark, Role, delete_with_flags, is_result_field},
    models::{BuiltIn, Convention},
};

use super::{
    Arguments, Reading,
    alternatives::{Alternative, Flag},
    arguments::OUTPUT,
    input::Input,
    reversal::{attempt, reversal},
    unused_fields,
};
use crate::cli::Failure;

/// What a stricter model says of a history without a violation.
pub(super) enum Stricter {
    /// It finds none either, or does not apply.
    Agrees,
    /// It finds this violation under these flags.
    Violated(Alternative, String),
    /// It does not understand the file, in which it may have found a condition.
    Misreads {
        condition: Option<String>,
        /// Whether results of writes seem to say whether their keys existed, or are in a described file that it refuses.
        has_results: bool,
    },
    /// It finds none, without reading these parts of results.
    Skips(Vec<String>),
    /// It cannot read the declared replaced values, and without them does not accept the results of this delete.
    DoubtsDelete(String),
}

/// Whether some roles would replace that of an expected value.
fn expects_value(roles: &OtherRoles) -> bool {
    let mut assumed = roles.assumed.iter();
    assumed.any(|field| field.path_with(Role::Expected).is_some())
}

/// The first field that a model has taken for a condition, or would.
fn possible_condition(reading: &Reading) -> Option<String> {
    let model = reading.model.as_ref()?;
    let unused = model
        .other_roles
        .iter()
        .filter(|roles| !expects_value(roles));
    let mut fields = unused.flat_map(|roles| &roles.other);
    let path = fields.find_map(|field| field.path_with(Role::Condition));
    path.map(str::to_owned).or_else(|| model.condition.clone())
}

/// What a model has noticed in a file that it does not understand.
fn misreading(reading: &Reading) -> Stricter {
    use Convention::{DeletesReportExistence, ReturnsNoValue};
    let mut conventions = reading.model.iter().flat_map(|model| &model.conventions);
    Stricter::Misreads {
        condition: possible_condition(reading),
        has_results: conventions
            .any(|each| matches!(each, ReturnsNoValue | DeletesReportExistence)),
    }
}

/// The result field that a path leads into.
fn result_of(path: &str) -> Option<&str> {
    let (outer, _) = path.split_once('.')?;
    is_result_field(outer).then_some(outer)
}

/// The members that a model has not read within a declared output, or beside a declared part of a result. A register takes such a result as a whole.
fn unread_results(arguments: &Arguments, reading: &Reading) -> Vec<String> {
    let mut declared: Vec<_> = arguments
        .value_paths()
        .into_iter()
        .filter_map(result_of)
        .collect();
    declared.extend(
        arguments
            .output_paths()
            .any(|path| !path.contains('.'))
            .then_some(OUTPUT),
    );
    let unread = reading.model.iter().flat_map(|model| &model.unread);
    let is_beside = |path: &&String| result_of(path).is_some_and(|outer| declared.contains(&outer));
    unread.filter(is_beside).cloned().collect()
}

/// What a model says of the flags and counts of deletes, if it leaves out the values that other writes have replaced.
fn beside_replaced_values(
    arguments: &Arguments,
    input: &Input,
    reading: &Reading,
) -> Result<Stricter, Failure> {
    let history = reading.all_fields(arguments, input);
    let Some(name) = history.and_then(|history| delete_with_flags(history, &arguments.functions))
    else {
        return Ok(Stricter::Agrees);
    };
    let mut plain = arguments.with(&[Flag::Convention(Convention::DeletesReportExistence)]);
    plain
        .fields
        .retain(|field| field.path_with(Role::ReplacedValue).is_none());
    let is_valid = attempt(&plain, input)?.is_some_and(|model| model.outcome() == Outcome::Valid);
    Ok(if is_valid {
        Stricter::Agrees
    } else {
        Stricter::DoubtsDelete(name)
    })
}

/// Asks the model that reads more of a file than `reading` has.
pub(super) fn stricter_model(
    arguments: &Arguments,
    input: &Input,
    reading: &Reading,
) -> Result<Stricter, Failure> {
    // A model has a convention in place of these flags.
    let preloaded = arguments
        .declares_initial()
        .then_some(Flag::Convention(Convention::Preloaded));
    let mut arguments = arguments.clone();
    (arguments.preloaded, arguments.initial) = (false, None);
    let unused = unused_fields(&reading.remarks);
    let (Some(judged), Some(source)) = (reading.judged(), &reading.judgement.source) else {
        return Ok(Stricter::Agrees);
    };
    let model = match judged.object() {
        _ if !arguments.allows_detection() || reading.headline().is_some() => {
            return Ok(Stricter::Agrees);
        }
        "register" if !unused.is_empty() || reading.has(Remark::MISSED_DELETES) => {
            BuiltIn::Revisioned
        }
        _ if unused.contains(&Remark::SUMS) => BuiltIn::Counter,
        _ => return Ok(Stricter::Agrees),
    };
    let mut alternative = Alternative::new(Flag::Object(judged.object()), Flag::Model(model));
    alternative.other.extend(
        (arguments.keyed.is_none() && source.notes.contains(&Note::Keyed))
            .then_some(Flag::Keyed(true)),
    );
    alternative
        .other
        .extend(preloaded.filter(|_| model == BuiltIn::Revisioned));
    arguments.absent.take_if(|_| model != BuiltIn::Revisioned);
    let plain = arguments.with(&alternative.other);
    if arguments.declares(Role::ReplacedValue) && model == BuiltIn::Revisioned {
        return beside_replaced_values(&plain, input, reading);
    }
    // Without these fields the model has to agree, or it has misread something else.
    // Reads may need their results, though.
    let agrees_without = |keeps_results: bool| -> Result<bool, Failure> {
        let ignore = |name: &str| FieldRole::new(Role::Ignore, name);
        // A delete may have its result in the place of a value.
        let mut ignored = vec![ignore("value").only_for("delete")];
        for name in &unused {
            if !(keeps_results && is_result_field(name)) {
                ignored.push(ignore(name));
            }
        }
        let mut ignored: Vec<_> = ignored.into_iter().map(Flag::Field).collect();
        ignored.extend(keeps_results.then_some(Flag::Convention(Convention::ReturnsNoValue)));
        let reading = attempt(&plain.with(&ignored), input)?;
        Ok(reading.is_some_and(|reading| reading.outcome() == Outcome::Valid))
    };
    let has_results =
        unused.iter().any(|name| is_result_field(name)) || reading.has(Remark::MISSED_DELETES);
    // A convention may remove a violation, and a further field then show another.
    for is_first in [true, false] {
        let arguments = arguments.with(&alternative.other);
        let Some(mut stricter) = attempt(&arguments, input)? else {
            if is_first && model == BuiltIn::Revisioned && has_results && arguments.describes_file()
            {
                return Ok(Stricter::Misreads {
                    condition: None,
                    has_results,
                });
            }
            break;
        };
        // What a register expects is a value.
        if stricter.outcome() == Outcome::Valid
            && let Some(model) = &mut stricter.model
        {
            model.other_roles.retain(|roles| !expects_value(roles));
        }
        if is_first
            && model == BuiltIn::Revisioned
            && stricter.outcome() != Outcome::Valid
            && !(agrees_without(false)? || has_results && agrees_without(true)?)
        {
            return Ok(misreading(&stricter));
        }
        match (
            stricter.headline(),
            reversal(&arguments, input, &mut stricter)?,
        ) {
            (None, None) => return Ok(Stricter::Skips(unread_results(&arguments, &stricter))),
            (Some(violation), None) => return Ok(Stricter::Violated(alternative, violation)),
            (Some(violation), Some((further, _)))
                if model == BuiltIn::Revisioned
                    && (further.ignores_results()
                        || further.expects_value() && !stricter.is_refuted_by(reading)) =>
            {
                alternative.other.extend(further.assumed);
                return Ok(Stricter::Violated(alternative, violation));
            }
            (None, Some((further, violation))) => {
                alternative.other.extend(further.other);
                return Ok(Stricter::Violated(alternative, violation));
            }
            (Some(_), Some((further, _))) => alternative.other.extend(further.other),
        }
    }
    Ok(Stricter::Agrees)
}
