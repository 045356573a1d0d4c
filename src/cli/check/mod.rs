//! `sibcheck check`: generates plans, runs them, checks the histories and reports.

pub(super) mod flags;
pub(super) mod help;

use sibcheck_base::{
    files::{self, IfEmpty},
    outside,
    stopwatch::Stopwatch,
};
use sibcheck_driver::program_under_test::Logging;
use sibcheck_engine::{Mode, Shard};
use sibcheck_reports::{ReportContent, page};
use sibcheck_results::Report;

use super::{
    Exit, Failure, command_line::CommandLine, format::GivenFormat, output, selection::Subjects,
    status::StatusLine, terminal::Terminal,
};
use crate::{
    corpus::PAGE_FILE,
    job::Job,
    results::can_save,
    search::{search, stores},
    subjects::AnySubject,
};
use flags::Arguments;

pub(super) fn check(arguments: &Arguments, line: &CommandLine) -> Result<Exit, Failure> {
    let mut report = run(arguments, arguments.job()?, line, None)?;
    print_report(&mut report, &arguments.format, arguments.verbose)
}

/// Finds the subjects of the job that these arguments ask for, and has them searched. `logging` is what is printed of the runs
/// of programs.
pub(super) fn run(
    arguments: &Arguments,
    mut job: Job,
    line: &CommandLine,
    logging: Option<Logging>,
) -> Result<Report, Failure> {
    let mut own = Subjects::default();
    if arguments.store.is_empty() {
        own = arguments.selection.subjects(
            &arguments.library,
            &job.options,
            job.dialect.as_ref(),
            &[],
        )?;
        line.validate(&own)?;
    }
    if job.mode == Mode::Check && arguments.budget.seed.is_none() {
        if own.seed.is_none() && job.shard != Shard::WHOLE {
            return Err(Failure::usage(
                "--shard needs --seed, or a seed in the profile, since all shards must use the same seed",
            ));
        }
        job.seed = own.seed.unwrap_or(job.seed);
    }
    can_save(job.results())?;
    let mut terminal = Terminal::listen(job.results())?;
    terminal.logging = logging;
    // The findings of an open search are shown when they occur.
    terminal.is_brief = output::shows_bars() && !arguments.verbose && job.mode != Mode::Fuzz;
    terminal.status = (job.mode == Mode::Fuzz).then(|| StatusLine::new(Stopwatch::start()).into());
    let subjects = if own.is_empty() {
        stores::select(&job)?
    } else {
        let libraries = own
            .libraries
            .into_iter()
            .map(Box::new)
            .map(AnySubject::Library);
        libraries
            .chain(
                own.programs
                    .into_iter()
                    .map(Box::new)
                    .map(AnySubject::Program),
            )
            .collect()
    };
    let _results = IfEmpty::goes(job.results());
    search(&job, &subjects, &terminal)
}

/// Writes the report of a check, completes the pages of its findings, and returns how to exit.
pub(super) fn print_report(
    report: &mut Report,
    format: &GivenFormat,
    verbose: bool,
) -> Result<Exit, Failure> {
    let print = |report: &Report| format.print(verbose, ReportContent::Check(report));
    // People paste the commands of the text, so only these stay whole.
    let printed = format.is_for_people().then(|| print(report));
    report.mask_secrets();
    complete_pages(report);
    printed
        .unwrap_or_else(|| print(report))
        .map_err(|failure| Failure {
            exit: failure.exit.and(report.exit()),
            ..failure
        })?;
    Ok(report.exit())
}

/// Writes the pages of all findings anew, now that the check as a whole is known.
fn complete_pages(report: &Report) {
    for (folder, text) in page::finding_pages(report) {
        let path = folder.join(PAGE_FILE);
        if let Err(error) = files::write(&path, |out| out.write_all(text.as_bytes())) {
            let path = outside::path(&path);
            output::print_error(&format!("failed to write {path}: {error}"));
        }
    }
}
