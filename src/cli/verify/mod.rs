//! `sibcheck verify`: checks recorded histories.

mod arguments;
mod conversions;
mod filter;
mod shortcuts;
#[cfg(test)]
mod tests;
mod user_model;

use std::{
    path::{Path, PathBuf},
    thread,
};

use sibcheck_base::outside;
use sibcheck_checkers::Outcome;
use sibcheck_importers::{
    import::{self, Remark},
    verify::{self, Error, Options},
};
use sibcheck_reports::ReportContent;
use sibcheck_results::{Verification, VerifyResult};

pub(super) use arguments::Arguments;
use arguments::ModelChoice;
use filter::Filter;
use user_model::ModelFile;

use super::{
    Exit, Failure, output,
    run_folder::{RunFolder, text_beside},
};
use crate::history_file::HistoryFile;
use crate::subjects::library::adapter;

/// Runs the command, on a thread with the stack for a filter if there is one.
pub(super) fn verify(arguments: &Arguments) -> Result<Exit, Failure> {
    let Some(map) = &arguments.map else {
        return verify_all(arguments, None);
    };
    thread::scope(|scope| {
        let builder = thread::Builder::new().stack_size(filter::STACK_BYTES);
        let running =
            builder.spawn_scoped(scope, || verify_all(arguments, Some(&Filter::new(map)?)));
        let running = running
            .map_err(|error| Failure::machine(format!("failed to start a thread: {error}")))?;
        running
            .join()
            .unwrap_or_else(|cause| std::panic::resume_unwind(cause))
    })
}

/// Checks one file after another. If one cannot be read, the others are still checked.
fn verify_all(arguments: &Arguments, filter: Option<&dyn import::Filter>) -> Result<Exit, Failure> {
    let mut options = arguments.options();
    options.filter = filter;
    let own_model;
    if let Some(ModelChoice::File(path)) = &arguments.model {
        own_model = ModelFile(adapter(path.clone(), arguments.call_timeout));
        options.own_model = Some(&own_model);
    }
    // Joined files are reported under the name of the first.
    let count = if arguments.join {
        1
    } else {
        arguments.files.len()
    };
    let (files, joined) = arguments.files.split_at(count);
    let joined = joined
        .iter()
        .map(|path| open(path))
        .collect::<Result<Vec<_>, _>>()?;
    let joined: Vec<&dyn verify::Input> = joined.iter().map(|input| input as _).collect();
    options.joined = arguments.join.then_some(&joined);

    let mut exit = Exit::Holds;
    let mut reporter = arguments.format.begin(arguments.verbose);
    for file in files {
        let verified = VerifyResult {
            file: file.clone(),
            alone: count == 1,
            verification: verify_path(options.clone(), file),
        };
        reporter.add(ReportContent::Verify(&verified))?;
        exit = exit.and(exit_for(&verified.verification));
        match verified.verification {
            Ok(verification) => {
                if let Some(error) = verification.source.and_then(|source| source.error) {
                    let name = name_of(file, &options);
                    output::print_error(&format!("{name}: {error}; what came before was checked"));
                }
                // Freeing millions of operations takes a tenth of the time, and nobody has to wait for it.
                let _ = thread::Builder::new().spawn(move || drop(verification.found));
            }
            Err(failure) => output::print_error(&failure.message),
        }
    }
    reporter.end()?;
    Ok(exit)
}

/// The exit code for one file.
fn exit_for(result: &Result<Verification, Failure>) -> Exit {
    let verification = match result {
        Ok(verification) => verification,
        Err(failure) => return failure.exit,
    };
    let exit = Exit::from(verification.found.outcome());
    match &verification.source {
        Some(source) if source.error.is_some() => exit.and(Exit::Usage),
        _ => exit,
    }
}

/// Checks a file, or the history in a result folder by the workload and claim of its run.
fn verify_path(mut options: Options<'_>, path: &Path) -> Result<Verification, Failure> {
    if !path.is_dir() {
        return Ok(verify_complete(&options, path)?.1);
    }
    let folder = RunFolder::open(path)?;
    options.import.object = options.import.object.or(folder.object);
    options.claim = options.claim.or(folder.claim());
    options.default_level = folder.failed_level();
    // Maelstrom's registers start empty.
    if folder.object == Some(import::DeclaredObject::Registers) {
        options.import.initial.get_or_insert_default();
    }
    let (file, mut verification) = verify_complete(&options, &folder.history)?;
    let remarks = folder.remarks(&file, &verification);
    if let Some(source) = &mut verification.source {
        source.remarks.extend(remarks);
    }
    Ok(verification)
}

/// Checks a file. Some versions of Maelstrom leave the results of the final polls out of `history.edn`; if that leaves
/// the verdict open, `history.txt` is checked. Also returns the file that was checked.
fn verify_complete(options: &Options<'_>, file: &Path) -> Result<(PathBuf, Verification), Failure> {
    let verification = verify_file(options, file)?;
    let gap = verification
        .source
        .as_ref()
        .and_then(|source| source.remark(Remark::UNRECORDED_POLLS));
    if verification.found.outcome() != Outcome::Unknown {
        return Ok((file.to_owned(), verification));
    }
    let Some((gap, text)) = gap.zip(text_beside(file)) else {
        return Ok((file.to_owned(), verification));
    };
    let why = format!(
        "{}, so the history.txt in the same folder was checked",
        gap.text
    );
    let mut verification = verify_file(options, &text)?;
    if let Some(source) = &mut verification.source {
        source
            .remarks
            .insert(0, Remark::new("other_file", "instead", why));
    }
    Ok((text, verification))
}

fn verify_file(options: &Options<'_>, file: &Path) -> Result<Verification, Failure> {
    let input = open(file)?;
    verify::verify(&input, options).map_err(|error| failure(error, &name_of(file, options)))
}

fn open(path: &Path) -> Result<HistoryFile, Failure> {
    HistoryFile::new(path).map_err(|error| {
        Failure::reading(
            &error,
            format!("failed to open {}: {error}", outside::path(path)),
        )
    })
}

/// The name of a history in messages.
fn name_of(file: &Path, options: &Options<'_>) -> String {
    if options.joined.is_some() {
        "the joined files".to_owned()
    } else {
        outside::path(file).to_string()
    }
}

fn failure(error: Error, file: &str) -> Failure {
    let message = format!("{file}: {error}");
    match error {
        Error::Io(error) => Failure::reading(&error, message),
        Error::Unclear(_) => Failure {
            exit: Exit::Inconclusive,
            message,
        },
        Error::OwnModel(error) => error
            .downcast()
            .map_or(Failure::usage(message), |failure| *failure),
        _ => Failure::usage(message),
    }
}
