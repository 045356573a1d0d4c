//! `verify --model`, and the detection of built-in models.

use std::{path::PathBuf, str::FromStr};

use sibcheck_checkers::{
    Claim,
    format::{AnyHistory, read_recorded},
    history::Status,
    import::{
        self, Format, OtherRoles, OutcomeWord, Remark, Role, Verbatim, import_verbatim,
        import_verbatim_with_roles,
    },
    models::{BuiltIn, Checked, Convention, Options, Untested},
    outside::{self, Outside},
};
use sibcheck_reports::{Found, Judgement, Source};

use super::{Arguments, Reading, input::Input, user_model};
use crate::cli::{Failure, library::adapter};

/// A sequential model.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Choice {
    BuiltIn(BuiltIn),
    File(PathBuf),
}

impl FromStr for Choice {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let file = || {
            Some(PathBuf::from(name))
                .filter(|path| path.is_file())
                .map(Self::File)
        };
        name.parse()
            .ok()
            .map(Self::BuiltIn)
            .or_else(file)
            .ok_or_else(|| {
                format!(
                    "there is no such file, and the built-in models are {}",
                    BuiltIn::NAMES.join(", ")
                )
            })
    }
}

/// A built-in model, and what its reading of a file leaves open.
pub(super) struct ModelReading {
    pub(super) model: BuiltIn,
    pub(super) conventions: Vec<Convention>,
    pub(super) other_roles: Vec<OtherRoles>,
    /// The flags of the alternative that has replaced the first reading, as they are typed.
    pub(super) chosen: Option<String>,
    /// See [`Checked::unread`].
    pub(super) unread: Vec<String>,
    pub(super) untested: Option<Untested>,
    /// The role of a bare `version`, if the store may choose its versions itself.
    pub(super) bare_condition: Option<import::FieldRole>,
    /// See [`Checked::condition`].
    pub(super) condition: Option<String>,
    /// See [`Checked::possible_hash`].
    pub(super) possible_hash: Option<import::FieldRole>,
    /// See [`Checked::ignored_sizes`].
    pub(super) ignored_sizes: Option<import::FieldRole>,
    /// Whether values may be pairs of a key and a value.
    pub(super) has_pairs: bool,
    /// Whether writes may have results.
    pub(super) has_results: bool,
    /// Whether another initial state could explain its violations.
    pub(super) fails_at_once: bool,
}

/// Reads a file for a model.
fn import(arguments: &Arguments, input: &Input) -> Result<Verbatim, Failure> {
    if arguments
        .claim()
        .map_err(Failure::usage)?
        .is_some_and(|claim| claim != Claim::Linearizable)
    {
        return Err(Failure::usage(
            "a model is checked for linearizability; leave --claim out",
        ));
    }
    verbatim(arguments, input)
}

/// Reads a file without interpreting its operations.
pub(super) fn verbatim(arguments: &Arguments, input: &Input) -> Result<Verbatim, Failure> {
    let (reader, is_foreign) = input.open()?;
    if is_foreign || !arguments.fields.is_empty() {
        return import_verbatim_with_roles(reader, &arguments.known(), &arguments.roles())
            .map_err(|error| input.not_imported(&error));
    }
    let AnyHistory::Registers(history) =
        read_recorded(reader).map_err(|error| input.refuse(error))?
    else {
        return Err(input.refuse(
            "of sibcheck's own histories, only those of registers take a model; leave --model out",
        ));
    };
    let mut events = Vec::new();
    import::write_registers(&history, &mut events).map_err(|error| input.refuse(error))?;
    import_verbatim(&events[..], &arguments.known()).map_err(|error| input.not_imported(&error))
}

/// Checks a file against the given model.
pub(super) fn check(
    arguments: &Arguments,
    input: &Input,
    model: &Choice,
) -> Result<Reading, Failure> {
    judge(arguments, input, model, import(arguments, input)?)
}

/// Checks a file against the built-in model that it shows, if there is one.
pub(super) fn check_detected(
    arguments: &Arguments,
    input: &Input,
) -> Option<Result<Reading, Failure>> {
    let file = match import(arguments, input) {
        Ok(file) => file,
        // The other import would stop at a function that the user has already explained.
        Err(failure) => return (!arguments.functions.is_empty()).then_some(Err(failure)),
    };
    let model = BuiltIn::detect_with(&file.history, &arguments.model_options())?;
    Some(judge(arguments, input, &Choice::BuiltIn(model), file))
}

/// The remarks on what a built-in model allows or demands by its definition, where that bears on a file.
fn limits(model: BuiltIn, options: &Options, checked: &Checked) -> Vec<Remark> {
    let mut remarks = Vec::new();
    let mut assume = |kind, text: &str| remarks.push(Remark::new(kind, "assumed", text.to_owned()));
    let operations = checked.judged.history.operations.iter();
    let count = |status| {
        operations
            .clone()
            .filter(|each| each.status == status)
            .count()
    };
    let is_violated = !checked.judged.verdict.violations.is_empty();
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
        assume("failures_say_nothing", &text);
    }
    if checked.conventions.contains(&Convention::FailsOnlyIfHeld) {
        assume(
            "spurious_failures",
            "an attempt may fail although the lock is free; if not, give --convention fails-only-if-held",
        );
    }
    let reentries = [Convention::Reentrant, Convention::Renewable];
    if is_violated
        && reentries
            .iter()
            .all(|each| checked.conventions.contains(each))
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
        && options.outcomes.iter().any(OutcomeWord::is_rejection)
    {
        assume(
            "rejections_show_elements",
            "a change is rejected exactly if it would change nothing; declare other errors with --outcome failed=PATH=TEXT",
        );
    }
    if is_violated
        && model == BuiltIn::Stream
        && checked.conventions.contains(&Convention::VersionsFromZero)
    {
        assume(
            "versions_count_records",
            "a version is the number of records; if not, give --convention versions-from-two or versions-count-appends",
        );
    }
    if !is_violated && model == BuiltIn::Mutex && !checked.has_owners {
        assume(
            "any_release",
            "any client may release the lock; if not, give --model owned-mutex or --field owner=PATH",
        );
    }
    remarks
}

fn judge(
    arguments: &Arguments,
    input: &Input,
    model: &Choice,
    Verbatim {
        format,
        history,
        fault,
        notes,
        mut remarks,
        ..
    }: Verbatim,
) -> Result<Reading, Failure> {
    if arguments.known().null_is_unknown {
        return Err(Failure::usage(
            "a model takes null as it is; leave --null out, and record such reads as info",
        ));
    }
    if arguments.declares(Role::ReplacedValue) {
        return Err(Failure::usage(
            "the role replaced-value is only for registers; for a model, name it as the output, with --convention returns-old-value",
        ));
    }
    let has_registers = matches!(
        model,
        Choice::BuiltIn(BuiltIn::Versioned | BuiltIn::Revisioned)
    );
    if arguments.absent.is_some() && !has_registers {
        return Err(Failure::usage(
            "of the models, only versioned and revisioned take --absent; give --outcome missing=FIELD=TEXT instead",
        ));
    }
    let mut built_in = None;
    let (name, judged) = match model {
        Choice::BuiltIn(model) => {
            let mut options = arguments.model_options();
            options.start_is_data = *model == BuiltIn::Stream && format != Format::Records;
            let checked = model
                .check_with(history, arguments.budget(), &options)
                .map_err(|error| input.refuse(format!("model {model}: {error}")))?;
            remarks.extend(Remark::unused_fields(checked.unused.iter().map(Outside)));
            remarks.extend(limits(*model, &options, &checked));
            built_in = Some(ModelReading {
                model: *model,
                fails_at_once: checked.fails_at_once(),
                conventions: checked.conventions,
                other_roles: checked.other_roles,
                chosen: None,
                unread: checked.unread,
                untested: checked.untested,
                has_pairs: checked.has_pairs,
                has_results: checked.has_results,
                bare_condition: checked.bare_condition,
                possible_hash: checked.possible_hash,
                ignored_sizes: checked.ignored_sizes,
                condition: checked.condition.clone(),
            });
            remarks.extend(checked.explanation);
            (model.to_string(), checked.judged)
        }
        Choice::File(_) if arguments.needs_model() => {
            return Err(Failure::usage(
                "your own model reads its fields itself; leave out --convention and the roles of built-in models",
            ));
        }
        Choice::File(path) => {
            // It reads errors itself.
            remarks.clear();
            let judged = user_model::check(
                &adapter(path.clone(), arguments.call_timeout),
                &input.name,
                history,
                arguments.budget(),
            )?;
            (outside::path(path).to_string(), judged)
        }
    };
    remarks.push(Remark::new("model", "model", name));
    let judgement = Judgement {
        found: Found::Judged(Box::new(judged)),
        source: Some(Source {
            format,
            notes,
            fault,
        }),
    };
    Ok(Reading {
        model: built_in,
        ..Reading::new(judgement, remarks)
    })
}
