//! `verify --model`, and the detection of built-in models.

use std::{path::PathBuf, str::FromStr};

use sibcheck_checkers::{
    Claim,
    format::{AnyHistory, read_recorded},
    import::{self, Remark, Verbatim, import_verbatim},
    models::BuiltIn,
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
    let (reader, is_foreign) = input.open()?;
    if is_foreign {
        return import_verbatim(reader, &arguments.known())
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

/// Checks a file against the built-in model that it shows, if there is one and all events fit it.
pub(super) fn check_detected(arguments: &Arguments, input: &Input) -> Option<Reading> {
    let file = import(arguments, input).ok()?;
    let model = BuiltIn::detect(&file.history)?;
    let reading = judge(arguments, input, &Choice::BuiltIn(model), file).ok()?;
    Some(Reading {
        detected: Some(model),
        ..reading
    })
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
        ..
    }: Verbatim,
) -> Result<Reading, Failure> {
    let mut remarks = Vec::new();
    let (name, judged) = match model {
        Choice::BuiltIn(model) => {
            let checked = model
                .check(history, arguments.budget())
                .map_err(|error| input.refuse(format!("model {model}: {error}")))?;
            remarks.extend(Remark::unused_fields(checked.unused.iter().map(Outside)));
            (model.to_string(), checked.judged)
        }
        Choice::File(path) => {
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
        judgement,
        remarks,
        detected: None,
        initials: Vec::new(),
    })
}
