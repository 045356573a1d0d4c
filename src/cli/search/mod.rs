//! Connects the searches of `check` and `fuzz` to their subjects, their files and the terminal, and collects their results.

mod corpus;
mod figures;
mod lane;
mod library;
mod plans;
mod program;
mod repeat;
mod status;
mod store;
mod terminal;

use sibcheck_reports::Report;
use sibcheck_search::{Job, Mode, Shard, Slot, StopRule, take_turns};
use sibcheck_stores::Store;

use super::{Exit, Failure, output, progress::Task, runs, selection::Subjects, session::Session};
use crate::settings::Options;
use lane::{Results, Searched};
use program::ProgramSearch;
use status::Status;

/// Searches the user's subjects. Without any, it searches built-in stores with these options.
pub(super) fn run(
    session: &Session<'_>,
    subjects: &Subjects,
    stores: &[Store],
    options: &Options,
) -> Result<Report, Failure> {
    let _task = Task::begin("checking");
    let mut results = Results::default();
    if subjects.is_empty() {
        let mut searches = store::select(stores, options)?;
        runs::check(
            &session.budget.runs,
            "stores",
            searches.iter().map(|search| search.store),
        )?;
        search_all(
            session,
            &mut searches.iter_mut().map(as_searched).collect::<Vec<_>>(),
            &mut results,
        )?;
        results.repeats = vec![store::repeat(session, stores, &searches, &results.repeats)];
    } else {
        let mut libraries = subjects.libraries.clone();
        let programs = subjects
            .programs
            .iter()
            .map(|program| ProgramSearch::new(session, program, subjects.len() == 1));
        let mut programs = programs.collect::<Result<Vec<_>, _>>()?;
        let mut all: Vec<_> = libraries.iter_mut().map(as_searched).collect();
        all.extend(programs.iter_mut().map(as_searched));
        search_all(session, &mut all, &mut results)?;
    }
    let is_one_library = subjects.len() == 1 && subjects.programs.is_empty();
    // A job that repeats all subjects needs no other beside it.
    if session.job.mode == Mode::Fuzz && !is_one_library || results.repeats.contains(&session.job) {
        results.repeats = vec![session.job.clone()];
    }
    Ok(session.complete(results.report, &results.repeats))
}

fn as_searched<'a>(subject: &'a mut (impl Searched + 'a)) -> &'a mut dyn Searched {
    subject
}

/// Checks one subject after the other, each up to its first finding, or fuzzes all of them in turns.
fn search_all(
    session: &Session<'_>,
    subjects: &mut [&mut dyn Searched],
    results: &mut Results,
) -> Result<(), Failure> {
    let count = subjects.len();
    let end = match session.job.mode {
        Mode::Fuzz => search(session, &session.rule, subjects, results),
        Mode::Check => {
            let mut each = subjects.chunks_mut(1).enumerate();
            each.try_for_each(|(at, one)| {
                search(session, &session.rule.next_of(count - at), one, results)
            })
        }
    };
    let has_finding = matches!(results.report.exit(), Exit::Violation | Exit::Node);
    match end {
        // A finding outranks the error in the report and in the exit code.
        Err(failure) if has_finding => {
            output::complain(&failure.message);
            Ok(())
        }
        end => end,
    }
}

/// Lets the dialects of some subjects take turns.
fn search(
    session: &Session<'_>,
    rule: &StopRule,
    subjects: &mut [&mut dyn Searched],
    results: &mut Results,
) -> Result<(), Failure> {
    let Job { mode, .. } = session.job;
    let mut slots = Vec::new();
    for (at, subject) in subjects.iter_mut().enumerate() {
        let dialects = subject.begin(session, rule, results)?;
        slots
            .extend((0..dialects).map(|dialect| Slot::new(mode, session.job.share(), at, dialect)));
    }
    let mut lanes: Vec<_> = slots.iter().map(|_| None).collect();
    let mut status = (mode == Mode::Fuzz).then(|| Status::new(rule.started));
    // All parts of a check have to list the same dialects.
    let mut of_all = rule.clone();
    of_all.stops_at_first &= session.job.share() == Shard::WHOLE;
    let open = |slot: Slot| subjects[slot.subject].open(session, rule, slot.dialect);
    let end = take_turns(&of_all, &slots, &mut lanes, open, |all| {
        if let Some(status) = &mut status {
            status.update(all);
        }
    });
    if let Some(status) = &mut status
        && end.is_ok()
    {
        status.print(
            &lanes
                .iter()
                .flatten()
                .map(|lane| lane.progress())
                .collect::<Vec<_>>(),
        );
    }
    for (at, subject) in subjects.iter().enumerate() {
        let count = slots.iter().filter(|slot| slot.subject == at).count();
        subject.report(session, lanes.drain(..count).flatten().collect(), results);
    }
    end
}
