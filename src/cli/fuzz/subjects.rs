//! `sibcheck fuzz` of a user's subjects: libraries, and every dialect of programs.

use std::{
    cell::{OnceCell, RefCell},
    time::Duration,
};

use sibcheck_checkers::{Outcome, outside::Outside};
use sibcheck_programs::program_under_test::ProgramUnderTest;
use sibcheck_reports::{Checked, Report};
use sibcheck_search::{Job, Progress, Slot, Turns};

use super::{Lane, schedule::OpenSearch, search};
use crate::{
    cli::{
        Failure, bin,
        check::figures::{add_figures, list_unchecked},
        kept_plans::KeptPlans,
        library::target::LibraryRun,
        output,
        plans::{self, PlanEngine, inference},
        selection::{Selected, Subjects},
        session::Session,
    },
    settings::{Depth, Prepared},
};

/// The distance between the first seeds of two dialects.
const SEEDS_PER_DIALECT: u64 = 1_000_000_000;

/// The engine of one dialect of a program.
struct DialectLane<'s> {
    engine: PlanEngine<'s, OpenSearch<'s, ProgramUnderTest>>,
    program: &'s Selected,
    prepared: &'s Prepared,
}

impl Turns<Failure> for DialectLane<'_> {
    fn progress(&self) -> Progress {
        self.engine.progress()
    }

    fn take_turn(&mut self, turn: Duration) -> Result<(), Failure> {
        self.engine.take_turn(turn)
    }

    fn conclude(&mut self) -> Result<(), Failure> {
        self.engine.conclude()
    }
}

impl Lane for DialectLane<'_> {
    fn report(&mut self, report: &mut Report) -> Option<Job> {
        for mut checked in plans::take_results(&mut self.engine, &mut report.kept) {
            let campaign = &self.engine.target.schedule.search.campaign;
            add_figures(&mut checked, self.program, self.prepared, campaign);
            report.checked.push(checked);
        }
        None
    }
}

/// The slot of the dialect at this position among a program's. The first few cover most of the others, and every program
/// has a result, however short the time is.
const fn slot(dialect: usize) -> Slot {
    Slot {
        rank: match dialect {
            0 => 1,
            1..5 => 2,
            later => 2 * later,
        },
        is_required: dialect == 0,
    }
}

/// Searches the subjects, and adds their results to the report. For a single library it returns the job that repeats its
/// scripts.
pub(super) fn fuzz(
    session: &Session<'_>,
    Subjects {
        libraries,
        programs,
        ..
    }: &Subjects,
    mutates: bool,
    report: &mut Report,
) -> Result<Option<Job>, Failure> {
    // Each target is a dialect of a program, by their positions.
    let (mut detected, mut targets) = (Vec::new(), Vec::new());
    for (position, program) in programs.iter().enumerate() {
        let folder = session.budget.nodes_folder();
        let mut probes = bin::probes(
            &program.profile,
            &folder,
            Depth::Fuzz,
            &session.listening.interrupt,
        )?;
        let dialects = bin::dialects(&mut probes, &program.profile)?;
        for evidence in &probes.extensions {
            output::tell(&format!(
                "inferred {evidence}; use --dialect to choose the dialect yourself"
            ));
        }
        targets.extend((0..dialects.len()).map(|dialect| (dialect, position)));
        detected.push((probes, dialects, Vec::new()));
    }
    targets.sort_unstable();
    let mut slots = vec![slot(0); libraries.len()];
    slots.extend(targets.iter().map(|(dialect, _)| slot(*dialect)));
    let cells: Vec<OnceCell<Prepared>> = targets.iter().map(|_| OnceCell::new()).collect();
    let refuted = vec![RefCell::default(); programs.len()];
    let mut lanes = search(session, &slots, |at| {
        let Some(at) = at.checked_sub(libraries.len()) else {
            let planned = session.job.runs.first().copied();
            return Ok(Box::new(LibraryRun::engine(
                session,
                libraries[at].clone(),
                planned,
                session.rule.clone(),
            )?));
        };
        let (dialect, position) = targets[at];
        let ((probes, dialects, announced), program) =
            (&mut detected[position], &programs[position]);
        let next = &dialects[dialect];
        let prepared = bin::probing(next, || probes.prepare(next, None))
            .map_err(bin::refusal(&program.profile))?;
        let prepared = cells[at].get_or_init(|| prepared);
        announce(program, prepared, announced);
        let Prepared {
            subject, settings, ..
        } = prepared;
        // With equal seeds, all dialects would get the same faults.
        let seed = session
            .job
            .first_seed()
            .wrapping_add(dialect as u64 * SEEDS_PER_DIALECT);
        let names = (subject.dialect().name(), program.profile.command_line());
        let mut schedule = OpenSearch::new(
            session,
            (subject, settings),
            seed,
            names,
            &refuted[position],
        )?;
        schedule.search.has_feedback = mutates;
        let kept = KeptPlans::of_program(session, program, subject, dialect == 0)?;
        let engine = plans::engine(session, settings, schedule, kept);
        Ok(Box::new(DialectLane {
            engine,
            program,
            prepared,
        }))
    })?;
    let mut dialects = lanes.split_off(libraries.len().min(lanes.len()));
    let repeats: Vec<_> = lanes
        .iter_mut()
        .filter_map(|lane| lane.report(report))
        .collect();
    for (position, program) in programs.iter().enumerate() {
        let own = dialects
            .iter_mut()
            .zip(&targets)
            .filter(|(_, target)| target.1 == position);
        let mut results = take_results(own.map(|(lane, _)| lane), report);
        list_unchecked(&mut results, program, &detected[position].0.spoken, &[]);
        report.checked.append(&mut results);
    }
    Ok(repeats.into_iter().next().filter(|_| slots.len() == 1))
}

/// Says in which dialect the search goes on, and what was inferred that is not `announced` yet.
fn announce(program: &Selected, prepared: &Prepared, announced: &mut Vec<String>) {
    let of = program
        .profile
        .name
        .as_ref()
        .map(|name| format!(" of {name}"));
    let dialect = Outside(prepared.subject.dialect().name());
    output::tell(&format!(
        "searching in the dialect {dialect}{}",
        of.unwrap_or_default()
    ));
    let inferences = prepared.settings.inferred.iter().copied().map(inference);
    for line in inferences.chain(prepared.facts.unknowns()) {
        if !announced.contains(&line) {
            output::tell(&format!("  {line}"));
            announced.push(line);
        }
    }
}

/// The results of a program's dialects. One that had too little time counts as one that had none, unless no other has
/// tested shared state. All else that they have to say is added to the report.
fn take_results<'l, 's: 'l>(
    lanes: impl Iterator<Item = &'l mut Box<dyn Lane + 's>>,
    report: &mut Report,
) -> Vec<Checked> {
    let (mut results, mut unfinished, earlier) = (Vec::new(), Vec::new(), report.checked.len());
    for lane in lanes {
        let progress = lane.progress();
        let lacked_time = !progress.is_covered && !progress.is_finished;
        lane.report(report);
        for checked in report.checked.drain(earlier..) {
            if lacked_time && checked.proof.is_none() && checked.outcome() == Outcome::Unknown {
                unfinished.push(checked);
            } else {
                results.push(checked);
            }
        }
    }
    let mut figures = results.iter().flat_map(|checked| &checked.program);
    if !figures.any(|figures| figures.dialect.has_shared_state()) {
        results.append(&mut unfinished);
    }
    results
}
