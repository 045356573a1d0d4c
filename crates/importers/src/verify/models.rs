//! Checks a history against a sequential model: a built-in one, or the user's own.

use sibcheck_checkers::{Claim, history::Status, sequential::SequentialHistory};

use super::{Error, HistoryVerdicts, Input, Options, OwnModel, files, reading::Reading};
use crate::{
    import::{Format, OutcomeRule, Remark, Role, pipeline::ParsedFile},
    models::{self, BuiltIn, Convention, ModelResult},
};
use sibcheck_base::outside::Outside;

/// Reads a file without interpreting its operations.
pub(super) fn import(
    input: &dyn Input,
    options: &Options<'_>,
) -> Result<ParsedFile<SequentialHistory>, Error> {
    let claim = options.claim().map_err(Error::Invalid)?;
    if claim.is_some_and(|claim| claim != Claim::Linearizable) {
        return Err(Error::invalid(
            "a model is checked for linearizability; leave --claim out",
        ));
    }
    files::read_verbatim(input, options)
}

/// Checks a file against the built-in model that it shows, if there is one.
pub(super) fn check_detected<'a>(
    input: &'a dyn Input,
    options: &Options<'a>,
) -> Option<Result<Reading<'a>, Error>> {
    let file = match import(input, options) {
        Ok(file) => file,
        // The other import would stop at a function that the user has already explained.
        Err(error) => return (!options.functions.is_empty()).then_some(Err(error)),
    };
    let model = BuiltIn::detect(&file.history, &options.model_options(&file.hints))?;
    Some(check(input, model, options.clone(), file))
}

/// Checks a file against a built-in model.
pub(super) fn check<'a>(
    input: &'a dyn Input,
    model: BuiltIn,
    options: Options<'a>,
    mut file: ParsedFile<SequentialHistory>,
) -> Result<Reading<'a>, Error> {
    refuse_options_of_objects(&options, Some(model))?;
    let mut of_model = options.model_options(&file.hints);
    of_model.start_is_data = model == BuiltIn::Stream && file.source.format != Format::Records;
    let mut result = model
        .check(file.history, options.budget, &of_model)
        .map_err(|error| Error::invalid(format!("model {model}: {error}")))?;
    let remarks = &mut file.source.remarks;
    remarks.extend(result.lacks_values.then(Remark::no_values));
    remarks.extend(Remark::unused_fields(result.unused.iter().map(Outside)));
    remarks.extend(limits(model, &of_model, &result));
    remarks.append(&mut result.explanation);
    remarks.push(Remark::new("model", "model", model.to_string()));
    let found = HistoryVerdicts::OneClaim(Box::new(result.checked.clone()));
    Ok(Reading {
        hints: file.hints,
        places: file.places,
        model: Some((model, result)),
        ..Reading::new(input, options, found, Some(file.source))
    })
}

/// Checks a file against the user's model. That reads all fields and errors itself, so they raise no questions.
pub(super) fn check_own<'a>(
    input: &'a dyn Input,
    model: &dyn OwnModel,
    options: Options<'a>,
) -> Result<Reading<'a>, Error> {
    let file = import(input, &options)?;
    refuse_options_of_objects(&options, None)?;
    let checked = model.check(&input.name(), file.history, options.budget)?;
    let mut source = file.source.with_notes_only();
    source
        .remarks
        .push(Remark::new("model", "model", model.name()));
    Ok(Reading {
        places: file.places,
        ..Reading::new(
            input,
            options,
            HistoryVerdicts::OneClaim(Box::new(checked)),
            Some(source),
        )
    })
}

/// Refuses the options that a built-in model, or else the user's, would not follow.
fn refuse_options_of_objects(options: &Options<'_>, model: Option<BuiltIn>) -> Result<(), Error> {
    let has_registers = matches!(model, Some(BuiltIn::Versioned | BuiltIn::Revisioned));
    let problem = if options.import.null_is_unknown {
        "a model cannot treat null as unknown; leave --null out, and give reads with an unknown result the type info"
    } else if options.declares(Role::ReplacedValue) {
        "the role replaced-value is only for registers; for a model, give --field output=PATH with --convention returns-old-value"
    } else if options.absent.is_some() && !has_registers {
        "of the models, only versioned and revisioned take --absent; give --outcome missing=FIELD=TEXT instead"
    } else if model.is_none() && options.needs_model() {
        "your own model reads its fields itself; leave out --convention and the roles of built-in models"
    } else {
        return Ok(());
    };
    Err(Error::invalid(problem))
}

/// The remarks on what a built-in model allows or demands by its definition, where that bears on a file.
fn limits(model: BuiltIn, options: &models::Options, result: &ModelResult) -> Vec<Remark> {
    let mut remarks = Vec::new();
    let mut assume = |kind, text: &str| remarks.push(Remark::new(kind, "assumed", text.to_owned()));
    let operations = result.checked.history.operations.iter();
    let count = |status| {
        operations
            .clone()
            .filter(|each| each.status == status)
            .count()
    };
    let is_violated = !result.checked.verdict.violations.is_empty();
    let failed = count(Status::Fail);
    if failed > 0
        && matches!(
            model,
            BuiltIn::Versioned | BuiltIn::Revisioned | BuiltIn::Stream
        )
    {
        let text = format!(
            "failed operations had no effect, and observed nothing: {failed}; if an error means that a condition was false, give --outcome rejected=FIELD=TEXT"
        );
        assume(Remark::FAILURES_SAY_NOTHING, &text);
    }
    if result.conventions.contains(&Convention::FailsOnlyIfHeld) {
        assume(
            "spurious_failures",
            "an acquire may fail although the lock is free; if it fails only while the lock is held, give --convention fails-only-if-held",
        );
    }
    let reentries = [Convention::Reentrant, Convention::Renewable];
    if is_violated
        && reentries
            .iter()
            .all(|each| result.conventions.contains(each))
    {
        assume(
            "not_reentrant",
            "the holder may not acquire again; if it may, give --convention reentrant or renewable",
        );
    }
    if is_violated && model == BuiltIn::Counter && options.leaves_open(Convention::Preloaded) {
        assume(
            "starts_at_zero",
            "the counter starts at 0; if not, give --convention preloaded, or record an addition before all other operations",
        );
    }
    if is_violated
        && model == BuiltIn::Set
        && options.outcomes.iter().any(OutcomeRule::is_rejection)
    {
        assume(
            "rejections_show_elements",
            "a rejected add means that the element was present, and a rejected remove that it was absent; declare other errors with --outcome failed=PATH=TEXT",
        );
    }
    if is_violated
        && model == BuiltIn::Stream
        && result.conventions.contains(&Convention::VersionsFromZero)
    {
        assume(
            "versions_count_records",
            "a version is the number of records; if not, give --convention versions-from-two or versions-count-appends",
        );
    }
    if !is_violated && model == BuiltIn::Mutex && !result.has_owners {
        assume(
            "any_release",
            "any client may release the lock; if not, give --model owned-mutex or --field owner=PATH",
        );
    }
    remarks
}
