//! `sibcheck check`: generates plans, runs them, judges the histories and reports.

pub(super) mod flags;
pub(super) mod help;

use sibcheck_programs::program_under_test::Logging;
use sibcheck_reports::Report;
use sibcheck_search::{Mode, Shard};

use super::{Exit, Failure, results::print_report, search, session::Session};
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
