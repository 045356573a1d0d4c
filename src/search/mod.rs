//! Runs every search: those of `check`, `fuzz` and `test`, and those of Rust tests.
//!
//! A *target* is a store, a library, or one dialect of a program. One loop lets the targets run until the stop rule holds. A
//! program may have several *phases*, each with targets of its own: its small runs come first.

#[cfg(feature = "programs")]
mod dialect;
#[cfg(feature = "programs")]
mod figures;
mod in_process;
mod kept;
#[cfg(feature = "command-line")]
mod library;
mod plans;
mod pool_folder;
#[cfg(feature = "programs")]
mod program;
#[cfg(feature = "programs")]
mod repeat;
#[cfg(feature = "command-line")]
pub(crate) mod stores;
#[cfg(feature = "programs")]
mod vocabulary;

use sibcheck_engine::{Progress, Shard, StopRule, next_target};
use sibcheck_results::{
    Report,
    exit::{Exit, Failure},
};

use crate::{job::Job, observer::Observer, subjects::AnySubject};
use in_process::InProcessSearch;

/// What all targets of a search share.
#[derive(Clone, Copy)]
struct SearchContext<'a> {
    job: &'a Job,
    observer: &'a dyn Observer,
}

/// A report, and the jobs that repeat its runs.
#[derive(Default)]
struct Results {
    report: Report,
    repeats: Vec<Job>,
}

/// The search in a store, a library or a program.
trait SubjectSearch {
    /// Determines the targets of its next phase.
    fn begin_phase(&mut self, _rule: &StopRule, _earlier: &Results) -> Result<(), Failure> {
        Ok(())
    }

    /// The progress of each of these targets, if it has begun.
    fn progress(&self) -> Vec<Option<Progress>>;

    /// Lets the target at this position run for a while.
    fn advance(&mut self, rule: &StopRule, target: usize) -> Result<(), Failure>;

    /// Adds the results of the phase, and returns whether another follows.
    fn end_phase(&mut self, rule: &StopRule, results: &mut Results) -> bool;
}

/// Searches the subjects as the job asks, and returns the report on all of them.
pub(crate) fn search(
    job: &Job,
    subjects: &[AnySubject],
    observer: &dyn Observer,
) -> Result<Report, Failure> {
    let _task = observer.begin_task("checking");
    let context = SearchContext { job, observer };
    let policy = job.policy();
    let mut rule = StopRule::until_finding(observer.interrupt());
    rule.duration = job.duration;
    observer.expect_end(job.duration.unwrap_or_default());
    rule.has_limit = policy.plans_runs || job.has_limit();
    rule.stops_at_first = policy.ends_at_failure || job.first;

    // All programs are looked up before the first run.
    let mut searches: Vec<Box<dyn SubjectSearch>> = Vec::new();
    for (position, subject) in subjects.iter().enumerate() {
        searches.push(match subject {
            AnySubject::Nodes(cluster, shape, kept_folder) => Box::new(InProcessSearch::new(
                context,
                cluster.clone(),
                shape,
                job.runs.first().copied(),
                kept_folder,
            )),
            #[cfg(feature = "command-line")]
            AnySubject::Store(store, shape) => {
                Box::new(stores::search(context, *store, shape, position))
            }
            #[cfg(feature = "programs")]
            AnySubject::Program(program) => Box::new(program::ProgramSearch::new(
                context,
                program,
                subjects.len() == 1,
            )?),
            #[cfg(feature = "command-line")]
            AnySubject::Library(library) => Box::new(library::LibrarySearch::new(context, library)),
        });
    }
    let mut results = Results::default();
    let group_size = if policy.ends_at_failure {
        1
    } else {
        subjects.len().max(1)
    };
    let groups = subjects.len().div_ceil(group_size);
    let mut error = None;
    for (at, group) in searches.chunks_mut(group_size).enumerate() {
        if let Err(failure) = run(context, &rule.next_of(groups - at), group, &mut results) {
            // A later subject may still get a verdict if this one has run out of time, or has met a busy machine.
            let goes_on = failure.exit == Exit::Inconclusive;
            if let Some(earlier) = error.replace(failure) {
                observer.error(&earlier.message);
            }
            if !goes_on {
                break;
            }
        }
    }
    if let Some(failure) = error {
        // A finding outranks the error in the report and in the exit code.
        if !matches!(results.report.exit(), Exit::Violation | Exit::Node) {
            return Err(failure);
        }
        observer.error(&failure.message);
    }

    let Results {
        mut report,
        repeats,
    } = results;
    #[cfg(feature = "command-line")]
    {
        stores::list_other_cases(&mut report, job, subjects)?;
        repeat::add_commands(&mut report, job, subjects, repeats);
    }
    rule.account.close(rule.started.elapsed());
    Ok(Report {
        work: rule.account.entries(),
        seed: job.seed,
        threads: job.threads(),
        // Ctrl-C is the normal end of a search without a limit.
        interrupted: if rule.has_limit {
            rule.interrupt.signal()
        } else {
            None
        },
        shard: job.share(),
        ..report
    })
}

/// Runs the phases of subjects that share their time. What was found before an error is added to the results.
fn run(
    SearchContext { job, observer }: SearchContext<'_>,
    rule: &StopRule,
    subjects: &mut [Box<dyn SubjectSearch + '_>],
    results: &mut Results,
) -> Result<(), Failure> {
    // All shards of a check have to list the same dialects.
    let stops_at_first = rule.stops_at_first && job.share() == Shard::WHOLE;
    loop {
        let mut progress = Vec::new();
        for subject in &mut *subjects {
            subject.begin_phase(rule, results)?;
            progress.push(subject.progress());
        }
        let mut outcome = Ok(());
        let mut all = Vec::new();
        while let Some((at, target)) = next_target(rule, job.policy(), job.share(), &progress) {
            outcome = subjects[at].advance(rule, target);
            if outcome.is_err() {
                break;
            }
            all = subjects
                .iter()
                .flat_map(|subject| subject.progress())
                .map(Option::unwrap_or_default)
                .collect();
            rule.observe(&all);
            observer.on_progress(&all, false);
            if let Some(left) = rule.time_left() {
                observer.expect_end(left);
            }
            // Targets are finished once the rule has found that their default time is over.
            progress = subjects.iter().map(|subject| subject.progress()).collect();
            let own = progress[at][target].unwrap_or_default();
            if stops_at_first && (own.has_certain_finding || !rule.has_limit && own.findings > 0) {
                break;
            }
        }
        if outcome.is_ok() {
            observer.on_progress(&all, true);
        }
        let mut has_next_phase = false;
        for subject in &mut *subjects {
            has_next_phase |= subject.end_phase(rule, results);
        }
        if outcome.is_err() || !has_next_phase {
            return outcome;
        }
    }
}
