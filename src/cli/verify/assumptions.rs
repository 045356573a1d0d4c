//! The one place where assumptions about a file are tested: one that decides between valid and violated gives unknown.

use sibcheck_checkers::{
    AnyJudged, Outcome,
    import::{
        FieldRole, FieldShape, Format, Note, OutcomeWord, Remark, Role, found_values, is_old_field,
        is_result_field, unused_paths,
    },
    judged::Conditional,
    models::{BuiltIn, Untested},
    outside::Outside,
};
use sibcheck_reports::Found;

use super::{
    Arguments, Reading,
    alternatives::{Alternative, Flag, typed},
    input::Input,
    reversal::{attempt, reversal},
    stricter::{Stricter, stricter_model},
    unread_values::unread_values,
    unused_fields,
};
use crate::cli::Failure;

/// Whether the name of a field says that it is a condition.
fn is_condition(name: &str) -> bool {
    let name = name.to_lowercase();
    name.starts_with("if") && (name.contains("match") || name.contains("equal"))
        || name.contains("onlyif")
        || name.starts_with("expected") && name.contains("sion")
        || name.contains("condition")
        || name == "overwrite"
}

/// An unused field of a valid history that may be a condition: its name says so, or only writes that have it are rejected.
fn condition(arguments: &Arguments, input: &Input, reading: &Reading) -> Option<String> {
    let unused = unused_fields(&reading.remarks);
    let named = unused.iter().find(|name| is_condition(name));
    if named.is_some() || unused.is_empty() {
        return named.map(ToString::to_string);
    }
    let history = reading.all_fields(arguments, input)?;
    let paths = unused_paths(history, &unused, &arguments.fields).into_iter();
    // The request of a record has its result too.
    let is_result = |path: &str| {
        is_result_field(path) || arguments.outcomes.iter().any(|word| word.is_at(path))
    };
    let mut paths = paths.filter(|path| !is_result(path));
    paths.find(|path| {
        path.rsplit('.').next().is_some_and(is_condition)
            || FieldShape::of(history, path).may_be_condition
    })
}

/// Why a valid history says nothing about its conditions or owners.
fn untested(reading: &Reading) -> Option<String> {
    let model = reading
        .model
        .as_ref()
        .filter(|_| reading.outcome() == Outcome::Valid)?;
    Some(match model.untested.as_ref()? {
        Untested::Unread => "no cas has a condition; name it with --field condition=PATH for a version or --field expected=PATH for a value, or give --function put=NAME".to_owned(),
        Untested::NoOwners => "operations have neither an owner nor a client, so all count as those of the holder; name one with --field owner=PATH".to_owned(),
        Untested::UnwrittenRejection(finding) => unwritten_rejection(finding),
        Untested::NeverMatch(path) => format!(
            "all conditions are texts and all versions are numbers, so none could match; record them alike, or confirm that with {}",
            Flag::field(Role::Condition, path)
        ),
    })
}

/// Adds the possible meanings to the finding that a rejected write has returned an unwritten value.
fn unwritten_rejection(finding: &str) -> String {
    format!(
        "{finding}; that is a violation, unless it is the store's sign for a rejection (--outcome rejected=PATH=TEXT) or for no value (--absent)"
    )
}

/// Why a valid register may be violated by a replaced value that the import could not apply.
fn unfit_replaced_value(arguments: &Arguments, reading: &Reading) -> Option<String> {
    if reading.outcome() != Outcome::Valid {
        return None;
    } else if reading.has(Remark::IGNORED_MISMATCH) {
        return Some("a write was accepted although it replaced another value than it expected; either the store has ignored its condition, or the role replaced-value is not for that function".to_owned());
    }
    let mut remarks = reading.remarks.iter();
    let remark = remarks.find(|remark| remark.kind == Remark::UNWRITTEN_REJECTION)?;
    (!arguments.preloaded).then(|| unwritten_rejection(&remark.text))
}

/// Why a violation may only show that conditional puts return what they have found. No role fits if the other puts have
/// that field too, as in a table.
fn unread_rejections(arguments: &Arguments, input: &Input, reading: &Reading) -> Option<String> {
    let unused = unused_fields(&reading.remarks);
    let is_open = reading.outcome() == Outcome::Violated
        && reading.judged()?.object() == "register"
        && arguments.allows_detection()
        && !unused.is_empty();
    let history = is_open.then(|| reading.all_fields(arguments, input))??;
    let roles = found_values(history, |name| unused.contains(&name))?;
    let of_puts = roles
        .iter()
        .find(|role| matches!(role.only_function(), Some("put" | "write" | "set")))?;
    Some(format!(
        "conditional puts may return what they have found in {}; record them as cas, or confirm the violation with --object register",
        Outside(of_puts.path_with(Role::ReplacedValue)?)
    ))
}

/// Why a violation may only show that a declared success has hidden what another field says.
fn hidden_outcome(
    arguments: &Arguments,
    input: &Input,
    reading: &Reading,
) -> Result<Option<String>, Failure> {
    let is_success = |word: &OutcomeWord| {
        *word == word.as_success() && FieldRole::from(word.clone()).only_function().is_none()
    };
    let given: Vec<_> = arguments.outcomes().cloned().collect();
    let (mut outcomes, successes): (Vec<_>, Vec<_>) =
        given.iter().cloned().partition(|word| !is_success(word));
    outcomes.extend(successes);
    if reading.outcome() != Outcome::Violated || outcomes == given {
        return Ok(None);
    }
    let reordered = attempt(
        &Arguments {
            outcomes,
            ..arguments.clone()
        },
        input,
    )?;
    Ok(reordered.filter(|reordered| reordered.outcome() == Outcome::Valid).map(|_| {
        "violated if the first outcome that matches counts, but not if those for ok come last; give them last, or for one FUNCTION: if they are to count first".to_owned()
    }))
}

/// A flag or an error that was read as a timeout, although it may show a violation.
fn undeclared_outcome(reading: &Reading) -> Option<String> {
    if reading.has(Remark::FALSE_FLAG) {
        return Some(
            "valid if a false flag is a timeout; declare its outcome as shown below".to_owned(),
        );
    }
    let mut remarks = reading.remarks.iter();
    let remark = remarks.find(|remark| remark.kind == Remark::UNEXPLAINED_ERROR)?;
    let word = remark.other_roles.as_ref()?.assumed.first()?.outcome()?;
    Some(format!(
        "valid with {}; give that option, or another outcome for that error (missing, rejected, failed)",
        Flag::Outcome(word.clone())
    ))
}

/// Why the user's description of a file is incomplete. Where the usual names do not hold, any other field may matter too.
fn undeclared_fields(arguments: &Arguments, reading: &Reading) -> Option<String> {
    if !arguments.describes_file() || reading.outcome() == Outcome::Unknown {
        return None;
    }
    let names: Vec<&str> = if let Some(model) = &reading.model {
        model.unread.iter().map(String::as_str).collect()
    } else {
        let remarks = reading.remarks.iter();
        remarks.flat_map(Remark::unknown_fields).collect()
    };
    let is_valid = reading.outcome() == Outcome::Valid;
    without_reading(arguments, reading, names)
        .or_else(|| is_valid.then(|| undeclared_outcome(reading)).flatten())
}

/// The advice for those of some unread fields that have no role.
fn without_reading(
    arguments: &Arguments,
    reading: &Reading,
    mut names: Vec<&str>,
) -> Option<String> {
    names.retain(|name| {
        let mut fields = arguments.fields.iter();
        !fields.any(|field| field.only_function().is_none() && field.covers(name))
    });
    let is_register = reading
        .judged()
        .is_some_and(|judged| judged.object() == "register");
    let mut ignored = Vec::new();
    for name in &names {
        let field = FieldRole::new(Role::Ignore, name);
        // A register's compare-and-set needs that field.
        if is_register && is_old_field(name) {
            ignored.extend(
                ["put", "delete", "get"].map(|only| Flag::Field(field.clone().only_for(only))),
            );
        } else {
            ignored.push(Flag::Field(field));
        }
    }
    let verdict = match reading.headline() {
        Some(violation) => format!("violated ({violation})"),
        None => "valid".to_owned(),
    };
    (!ignored.is_empty()).then(|| {
        format!(
            "{verdict} without reading {}; give a role to each field that matters, and confirm the others with {}",
            Outside(names.join(", ")),
            typed(&ignored)
        )
    })
}

/// Why the results of a register's writes may hide a violation, although the model that reads them has shown none.
fn unchecked_results(
    arguments: &Arguments,
    reading: &Reading,
    stricter: &Stricter,
) -> Option<String> {
    if reading.outcome() != Outcome::Valid {
        return None;
    }
    match stricter {
        Stricter::Skips(names) => {
            without_reading(arguments, reading, names.iter().map(String::as_str).collect())
        }
        Stricter::DoubtsDelete(name) => Some(format!(
            "the results of {} may say whether its key existed; to check that, replace the role replaced-value by --model revisioned --convention returns-old-value,deletes-report-existence, or else give --object register",
            Outside(name)
        )),
        Stricter::Misreads { has_results: true, .. } => Some(
            "the results of writes were not checked; give --model revisioned for that, --field FUNCTION:replaced-value=PATH for old values, or --object register to ignore them".to_owned(),
        ),
        _ => None,
    }
}

/// The choice between a reading and an alternative that reverses its verdict.
fn question(
    arguments: &Arguments,
    reading: &Reading,
    alternative: Alternative,
    violation: &str,
) -> String {
    let third = if alternative.guesses_outcome() {
        ", or if that field has no outcomes, name its role with --field, such as key or ignore"
    } else {
        ""
    };
    let Alternative { assumed, other, .. } = alternative;
    let [violated, valid] = if reading.headline().is_some() {
        [assumed, other]
    } else {
        [other, assumed]
    };
    let names_model = violated.iter().any(|flag| matches!(flag, Flag::Model(_)));
    let conflict = if arguments.declares_initial() && names_model {
        "; a model takes no --initial or --preloaded"
    } else {
        ""
    };
    let mut flags = violated.iter().chain(&valid);
    let effect = if flags.any(|flag| matches!(flag, Flag::Object(_))) {
        "; --object leaves the other fields of writes unchecked"
    } else {
        ""
    };
    let [violated, valid] = [violated, valid].map(|flags| typed(&flags));
    format!(
        "violated with {violated} ({violation}), but not with {valid}; give one of the two{third}{conflict}{effect}"
    )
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
    if let Some(why) = unfit_replaced_value(arguments, reading) {
        return Ok(Some(why));
    }
    if let Some(why) = unread_values(arguments, input, reading)? {
        return Ok(Some(why));
    }
    if let Some(why) = hidden_outcome(arguments, input, reading)? {
        return Ok(Some(why));
    }
    let (reversed, stricter) = match reversal(arguments, input, reading)? {
        None => match stricter_model(arguments, input, reading)? {
            Stricter::Violated(alternative, violation) => {
                (Some((alternative, violation)), Stricter::Agrees)
            }
            other => (None, other),
        },
        found => (found, Stricter::Agrees),
    };
    let unchecked = match &stricter {
        Stricter::Misreads { condition, .. } => condition.clone(),
        _ => None,
    };
    if let Some((alternative, violation)) = reversed {
        return Ok(Some(question(arguments, reading, alternative, &violation)));
    }
    if let Some(why) = untested(reading).or_else(|| unread_rejections(arguments, input, reading)) {
        return Ok(Some(why));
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
    // A replaced value may show that a condition was false.
    let is_open = reading.outcome() == Outcome::Valid || arguments.declares(Role::ReplacedValue);
    if is_open && is_register && reading.has(Remark::IGNORED_CONDITIONS) {
        return Ok(Some("the conditions of puts were not checked; give --model revisioned for that, or --object register to ignore them".to_owned()));
    } else if reading.outcome() == Outcome::Valid
        && (is_register || has_versions)
        && let Some(name) = condition(arguments, input, reading).or(unchecked)
    {
        let name = shell_words::quote(&name);
        return Ok(Some(format!(
            "{name} may be a condition, and was not checked; name the expected version with --field condition=PATH and the returned one with --field version=PATH, or give --field expected={name} for a value, --field if-absent={name}, --field if-present={name}, or --field ignore={name}"
        )));
    }
    if let Some(why) = unchecked_results(arguments, reading, &stricter) {
        return Ok(Some(why));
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
    let flags = detected
        .chosen
        .clone()
        .unwrap_or_else(|| Flag::Model(detected.model).to_string());
    Ok(why.map(|why| format!("violated with {flags} ({violation}), which {why}; correct the reading with --field, --outcome or a model of your own, or confirm it with that option")))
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

    /// Whether it has concluded nothing from some failed compare-and-sets.
    pub(super) fn has_failed_swaps(&self) -> bool {
        let mut notes = self
            .judgement
            .source
            .iter()
            .flat_map(|source| &source.notes);
        notes.any(|note| matches!(note, Note::FailuresSayNothing { .. }))
    }

    /// Whether a register has returned a value that nobody wrote.
    pub(super) fn has_garbage_read(&self) -> bool {
        let register = self.judged().filter(|judged| judged.object() == "register");
        let mut violations = register.into_iter().flat_map(AnyJudged::violations);
        violations.any(|violation| violation.explanation().kind.is_garbage_read())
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
    let why = doubt(arguments, input, &mut reading)?;
    if let Some(why) = why.or_else(|| undeclared_fields(arguments, &reading))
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
