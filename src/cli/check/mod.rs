//! `sibcheck check`: generates plans, runs them, judges the histories and reports.

pub(super) mod flags;
pub(super) mod help;

use sibcheck_base::{files, outside};
use sibcheck_programs::program_under_test::Logging;
use sibcheck_reports::{Report, ReportContent, page};
use sibcheck_search::{Mode, Shard};

use super::{Exit, Failure, format::GivenFormat, output, search, session::Session};
use crate::corpus::PAGE_FILE;
use flags::Arguments;

pub(super) fn check(arguments: &Arguments) -> Result<Exit, Failure> {
    print_report(&run(arguments, None)?, &arguments.format, arguments.verbose)
}

/// Checks the selected subjects. `logging` is what is printed of the runs of programs.
pub(super) fn run(arguments: &Arguments, logging: Option<Logging>) -> Result<Report, Failure> {
    let (subjects, budget) = (arguments.subjects()?, &arguments.budget);
    let seed = budget.seed.or(subjects.seed);
    if seed.is_none() && budget.shard != Shard::WHOLE {
        return Err(Failure::usage(
            "--shard needs --seed, or a seed in the profile, since all shards must use the same seed",
        ));
    }
    let mut session = Session::begin(Mode::Check, arguments.subject_flags(), budget)?;
    session.job.seed = seed.unwrap_or(session.job.seed);
    session.logging = logging;
    search::run(&session, &subjects, &arguments.store, &arguments.options()?)
}

/// Writes the report of a check, completes the pages of its findings, and returns how to exit.
pub(super) fn print_report(
    report: &Report,
    format: &GivenFormat,
    verbose: bool,
) -> Result<Exit, Failure> {
    complete_pages(report);
    format
        .print(verbose, ReportContent::Check(report))
        .map_err(|failure| Failure {
            exit: failure.exit.and(report.exit()),
            ..failure
        })?;
    Ok(report.exit())
}

/// Writes the pages of all findings anew, now that the check as a whole is known.
fn complete_pages(report: &Report) {
    for (folder, text) in page::of_findings(report) {
        let path = folder.join(PAGE_FILE);
        if let Err(error) = files::write(&path, |out| out.write_all(text.as_bytes())) {
            let path = outside::path(&path);
            output::complain(&format!("failed to write {path}: {error}"));
        }
    }
}
