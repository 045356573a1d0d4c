//! The reasons to withhold a verdict for which no other answer can be tried.

use crate::{
    import::{
        FieldRole, Format, Remark, Role,
        mapping::{
            hints::Hint,
            outcome_rules::{is_in_result, is_result_field},
            roles::is_old_field,
        },
    },
    models::{BuiltIn, UntestedReason},
    verify::{
        answers::{Flag, typed},
        reading::Reading,
    },
};
use sibcheck_base::outside::Outside;

pub(super) fn incomplete_file(reading: &Reading<'_>) -> Option<String> {
    let source = reading.verification.source.as_ref()?;
    let is_unordered = source.format == Format::Records || source.remark(Remark::SORTED).is_some();
    let why = "the lines after the error may have writes that explain what was read before it; correct the file";
    (reading.is_violated() && source.error.is_some() && is_unordered).then(|| why.to_owned())
}

pub(super) fn unfit_model(reading: &Reading<'_>) -> Option<String> {
    if reading.options.model.is_some() {
        return None;
    }
    let (model, result) = reading.model.as_ref()?;
    let violation = reading.headline()?;
    let why = if result.fails_at_once() && !reading.fits_own_versions {
        "starts empty"
    } else if model.is_lock() && !reading.named(Hint::Lease).is_empty() {
        "never expires"
    } else {
        return None;
    };
    Some(format!(
        "violated with --model {model} ({violation}), which {why}; this model was guessed, so confirm it with --model {model}, or give a model of your own"
    ))
}

pub(super) fn unchecked(reading: &Reading<'_>) -> Option<String> {
    let left_out = reading
        .remarks()
        .find(|remark| remark.leaves_operations_out());
    if let Some(remark) = left_out
        && !reading.is_violated()
    {
        return Some(remark.text.clone());
    }
    let options = &reading.options;
    let has = |kind| reading.remark(kind).is_some();
    // A replaced value may show that a condition was false.
    let needs_conditions = reading.is_valid() || options.declares(Role::ReplacedValue);
    let why = if needs_conditions
        && options.import.object.is_none()
        && has(Remark::IGNORED_CONDITIONS)
    {
        "the conditions of puts were not checked; give --model revisioned to check them, or --object register to ignore them"
    } else if reading.is_violated() || reading.violates_undeclared_level() {
        let why =
            "reads return sets, which do not show the order of appends; record them as vectors";
        has(Remark::SORTED_SETS).then_some(why)?
    } else if !reading.is_valid() {
        let why = "the results of additions were not checked; give --model counter if the counter is linearizable";
        (options.allows_detection() && reading.unused().contains(&Remark::SUMS)).then_some(why)?
    } else if has(Remark::NO_VALUES) {
        "no value was ever written or read; check the name or the path of the field that has the values"
    } else if has(Remark::IGNORED_MISMATCH) {
        "a write was accepted although it replaced another value than it expected; either the store has ignored its condition, or the role replaced-value is not for that function"
    } else if let Some(remark) = reading.remark(Remark::UNWRITTEN_REJECTION)
        && !options.preloaded
    {
        return Some(advice(&UntestedReason::UnwrittenRejection(
            remark.text.clone(),
        )));
    } else {
        return reading.model.as_ref()?.1.untested.as_ref().map(advice);
    };
    Some(why.to_owned())
}

fn advice(untested: &UntestedReason) -> String {
    match untested {
        UntestedReason::Unread => "no cas has a condition; name it with --field condition=PATH for a version or --field expected=PATH for a value, or give --function put=NAME".to_owned(),
        UntestedReason::NoOwners => "operations have neither an owner nor a client, so all were treated as coming from the lock's holder; name the owner with --field owner=PATH".to_owned(),
        UntestedReason::UnwrittenRejection(finding) => format!(
            "{finding}; that is a violation, unless the value means a rejection (give --outcome rejected=PATH=TEXT) or an absent key (give --absent VALUE)"
        ),
        UntestedReason::NeverMatch(path) => format!(
            "all conditions are strings and all versions are numbers, so none could match; record both in the same form, or confirm the field with {}",
            Flag::field(Role::Condition, path)
        ),
    }
}

/// Where the usual names do not hold, any other field may matter too.
pub(super) fn fields_without_role(reading: &Reading<'_>) -> Option<String> {
    if !reading.options.describes_file() {
        return None;
    }
    let verdict = match reading.headline() {
        Some(violation) => format!("violated ({violation})"),
        None if reading.is_valid() => "valid".to_owned(),
        None => return None,
    };
    let mut names: Vec<&str> = match &reading.model {
        Some((_, result)) => result.unread.iter().map(String::as_str).collect(),
        None => reading.remarks().flat_map(Remark::unknown_fields).collect(),
    };
    let members = unread_members(reading).unwrap_or_default();
    names.extend(members.iter().map(String::as_str));
    let fields = &reading.options.fields;
    names.retain(|name| {
        !fields
            .iter()
            .any(|field| field.only_function().is_none() && field.covers(name))
    });
    let mut ignored = Vec::new();
    for name in &names {
        let field = FieldRole::new(Role::Ignore, name);
        // A register's compare-and-set needs that field.
        if reading.object() == "register" && is_old_field(name) {
            ignored.extend(
                ["put", "delete", "get"].map(|only| Flag::Field(field.clone().only_for(only))),
            );
        } else {
            ignored.push(Flag::Field(field));
        }
    }
    (!ignored.is_empty()).then(|| {
        format!(
            "{verdict} without reading {}; give a role to each field that matters, and confirm the others with {}",
            Outside(names.join(", ")),
            typed(&ignored)
        )
    })
}

/// The other members of the results that the user has described. A register skips a result as a whole, so a model lists them.
fn unread_members(reading: &Reading<'_>) -> Option<Vec<String>> {
    let options = &reading.options;
    let fields = options.fields.iter();
    let paths = fields.filter_map(|field| {
        field.path_with(Role::Output).or(field
            .path_with(Role::Value)
            .filter(|path| is_in_result(path)))
    });
    // The import renames a field that is the output as a whole.
    let results: Vec<_> = paths
        .map(|path| path.split_once('.').map_or("output", |(outer, _)| outer))
        .collect();
    let has_members = reading.is_valid()
        && reading.is_detected_register()
        && reading.unused().into_iter().any(is_result_field)
        && !results.is_empty();
    let options = has_members.then(|| options.with(&[Flag::Model(BuiltIn::Revisioned)]))?;
    let (_, mut result) = Reading::of(reading.input, options)
        .ok()
        .filter(Reading::is_valid)?
        .model?;
    result.unread.retain(|path| {
        path.split_once('.')
            .is_some_and(|(outer, _)| is_result_field(outer) && results.contains(&outer))
    });
    Some(result.unread)
}

/// If the detected model `versioned` refuses the first operation: the violation that remains if the store chooses its own versions.
pub(in crate::verify) fn with_own_versions<'a>(reading: &Reading<'a>) -> Option<Reading<'a>> {
    let Some((BuiltIn::Versioned, result)) = &reading.model else {
        return None;
    };
    if reading.options.model.is_some() || !reading.is_violated() || !result.fails_at_once() {
        return None;
    }
    let flags = [
        Flag::Model(BuiltIn::Revisioned),
        Flag::Field(result.bare_condition.clone()?),
    ];
    let other = Reading::of(reading.input, reading.options.with(&flags)).ok()?;
    (other.is_violated() && !other.model.as_ref()?.1.fails_at_once()).then_some(other)
}
