//! Finds violations that only show that values are in another place than was assumed.

use sibcheck_checkers::{
    Outcome,
    import::{
        FieldRole, Remark, Role, expects_no_value, field_with_written_value, is_result_field,
        read_with_flags, reads_add_members, reads_list_values, reads_share_parts,
        reads_wrap_values, result_beside_values, results_wrap_values, values_elsewhere,
        writes_wrap_values,
    },
    models::{BuiltIn, Convention},
    outside::Outside,
    sequential::History,
};

use super::{
    Arguments, Reading, alternatives::Flag, input::Input, reversal::attempt, unused_fields,
};
use crate::cli::Failure;

/// Whether each key of a model holds one value.
const fn has_one_value(model: Option<BuiltIn>) -> bool {
    matches!(model, Some(BuiltIn::Versioned | BuiltIn::Revisioned))
}

/// The advice for values that are within or beside what was taken for them.
fn wrapped_values(
    arguments: &Arguments,
    model: Option<BuiltIn>,
    history: &History,
) -> Option<String> {
    let has_one_value = has_one_value(model);
    let has_old_values = [Convention::ReturnsOldValue, Convention::ReturnsStoredValue]
        .iter()
        .any(|each| arguments.conventions.contains(each));
    if has_one_value && reads_list_values(history) {
        return Some("reads return what was written within a list; name its place, as in --field output=result.0".to_owned());
    } else if (has_one_value || model.is_none()) && writes_wrap_values(history) {
        return Some("writes have what is read within a list or an object; name its place, as in --field put:value=args.0".to_owned());
    } else if has_one_value && has_old_values && results_wrap_values(history) {
        return Some("writes return old values within a list or an object; name their place for each such function, as in --field delete:output=result.1".to_owned());
    } else if reads_wrap_values(history, model.is_some()) {
        return Some("reads return what was written within other fields; name it, as in --field value=records.*.body or --field get:output=reply.*.1".to_owned());
    }
    let flag = Flag::field(Role::Status, &result_beside_values(history)?);
    Some(format!(
        "reads have what was written as their value, but a word as their result; if that is an outcome, give {flag}"
    ))
}

/// The advice for another output, if no read has found a value, and that one explains the history.
fn other_output(
    arguments: &Arguments,
    input: &Input,
    reading: &Reading,
) -> Result<Option<String>, Failure> {
    if !reading.has(Remark::NO_READ_VALUES) {
        return Ok(None);
    }
    // A flag of absence may be that of another function.
    let history = reading.all_fields(arguments, input);
    let beside_flag = history.and_then(field_with_written_value);
    // What a counter returns was never written.
    for path in beside_flag
        .as_deref()
        .into_iter()
        .chain(unused_fields(&reading.remarks))
    {
        let flag = Flag::field(Role::Output, path);
        let changed = attempt(&arguments.with(std::slice::from_ref(&flag)), input)?;
        let is_beside_flag = beside_flag.as_deref() == Some(path);
        let is_better = |changed: Reading| {
            changed.outcome() != Outcome::Violated && changed.last_line() >= reading.last_line()
                || is_beside_flag && reading.is_refuted_by(&changed)
        };
        if changed.is_some_and(is_better) {
            return Ok(Some(if is_beside_flag {
                format!(
                    "a flag says that no read has found a value, but some have a written one; give {flag}, or confirm the flag with --outcome get:missing=PATH=false"
                )
            } else {
                format!(
                    "no read has a value, but there is no violation with {flag}; give that option, or the role ignore"
                )
            }));
        }
    }
    Ok(None)
}

/// Why a violation may only show that the values of reads were not found.
pub(super) fn unread_values(
    arguments: &Arguments,
    input: &Input,
    reading: &Reading,
) -> Result<Option<String>, Failure> {
    if reading.outcome() != Outcome::Violated {
        return Ok(None);
    }
    let model = reading.model.as_ref().map(|reading| reading.model);
    if !arguments.functions.is_empty()
        && (model.is_none() || has_one_value(model))
        && let Some(history) = reading.all_fields(arguments, input)
        && let Some(name) = read_with_flags(history, &arguments.functions)
    {
        let name = Outside(shell_words::quote(name));
        return Ok(Some(format!(
            "{name} only returns true or false; if that says whether its key exists, declare it as --function contains={name} instead, or else name its value with --field output=PATH"
        )));
    }
    if (reading.model.is_some() || reading.has_garbage_read())
        && let Some(why) = reading
            .all_fields(arguments, input)
            .and_then(|history| wrapped_values(arguments, model, history))
    {
        return Ok(Some(why));
    }
    let mut fields = arguments.fields.iter();
    if let Some(path) = fields.find_map(|field| field.path_with(Role::Expected))
        && arguments.allows_detection()
        && reading.model.is_none()
        && reading
            .all_fields(arguments, input)
            .is_some_and(expects_no_value)
    {
        let flag = Flag::field(Role::Condition, path);
        return Ok(Some(format!(
            "no expected value is ever written or read; for versions or hashes give {flag} instead, or confirm it with --object register"
        )));
    }
    let unused = unused_fields(&reading.remarks);
    let is_declared_part = |path: &&&str| {
        path.split_once('.').is_some_and(|(outer, rest)| {
            let mut fields = arguments.fields.iter();
            is_result_field(outer) && fields.any(|field| field.path_with(Role::Value) == Some(rest))
        })
    };
    if let Some(path) = unused
        .iter()
        .find(is_declared_part)
        .filter(|_| model.is_some())
    {
        let flag = Flag::field(Role::Value, path);
        return Ok(Some(format!(
            "a result that lacks the declared value was taken for that as a whole; add {flag}"
        )));
    }
    if !unused.is_empty()
        && let Some(history) = reading.all_fields(arguments, input)
        && let Some(name) = values_elsewhere(history, &unused)
    {
        let flag = Flag::field(Role::Output, &name);
        return Ok(Some(format!(
            "no read returns what was written, but another field has that; give {flag}, or the role ignore"
        )));
    }
    let is_for_reads = |field: &FieldRole| {
        field.path_with(Role::Output).is_some()
            || field.path_with(Role::Value).is_some()
                && field
                    .only_function()
                    .is_none_or(|name| matches!(name, "get" | "read"))
    };
    if (has_one_value(model) || reading.has_garbage_read())
        && !arguments.fields.iter().any(is_for_reads)
        && let Some(history) = reading.all_fields(arguments, input)
        && (arguments.describes_file() || reads_add_members(history))
        && reads_share_parts(history)
    {
        return Ok(Some("no read returns what was written, but responses have a part of it; name that in writes and in reads, with --field value=PATH for each".to_owned()));
    }
    other_output(arguments, input, reading)
}
