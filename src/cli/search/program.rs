//! The search in the dialects of a program. Each is probed when its first turn comes.

use std::{
    cell::{OnceCell, RefCell},
    rc::Rc,
    time::Duration,
};

use sibcheck_base::{sorting::Order, stopwatch::Stopwatch};
use sibcheck_campaign::Search;
use sibcheck_checkers::{Outcome, outside::Outside};
use sibcheck_programs::{driver::ClusterStatus, program_under_test::ProgramUnderTest};
use sibcheck_reports::Checked;
use sibcheck_search::{Mode, Shard, StopRule};
use sibcheck_simulator::plans::Guarantee;

use super::{
    figures::{add_figures, list_unchecked},
    lane::{Lane, Results, Searched},
    plans::PlanTarget,
    repeat,
    terminal::inference,
};
use crate::{
    cli::{Failure, kept_plans::KeptPlans, output, runs, session::Session},
    settings::{NamedDialect, Prepared, Probes},
    subjects::program::{self as bin, Selected},
};

/// A program, and what its dialects share.
pub(super) struct ProgramSearch<'p> {
    program: &'p Selected,
    /// Whether the command has no other subject.
    is_alone: bool,
    probes: RefCell<Probes>,
    dialects: Vec<(NamedDialect, OnceCell<Prepared>)>,
    /// The names of the dialects that have had runs.
    begun: RefCell<Vec<String>>,
    /// The inferences that have been printed.
    announced: RefCell<Vec<String>>,
    refuted: Rc<RefCell<Vec<Guarantee>>>,
}

impl<'p> ProgramSearch<'p> {
    /// Looks a program up.
    pub(super) fn new(
        session: &Session<'_>,
        program: &'p Selected,
        is_alone: bool,
    ) -> Result<Self, Failure> {
        let probes = bin::probes(
            &program.profile,
            &session.budget.nodes_folder(),
            session.policy(),
            &session.rule.interrupt,
            &session.terminal,
        )?;
        Ok(Self {
            program,
            is_alone,
            probes: RefCell::new(probes),
            dialects: Vec::new(),
            begun: RefCell::default(),
            announced: RefCell::default(),
            refuted: Rc::default(),
        })
    }

    /// Runs probes, and enters their cost in the account.
    fn probe<T>(&self, rule: &StopRule, probe: impl FnOnce(&mut Probes) -> T) -> T {
        let watch = Stopwatch::start();
        let clusters = ClusterStatus::started();
        let result = probe(&mut self.probes.borrow_mut());
        rule.account.add(
            "probes",
            ClusterStatus::started() - clusters,
            watch.elapsed(),
        );
        result
    }

    /// The target for a dialect that has been probed.
    fn target<'s>(
        &'s self,
        session: &'s Session<'s>,
        dialect: &'s NamedDialect,
        prepared: &'s Prepared,
        seed: u64,
    ) -> PlanTarget<'s, ProgramUnderTest> {
        self.begun.borrow_mut().push(dialect.name.clone());
        let complete = move |search: &Search, checked: &mut Checked| {
            let has_passed = checked.proof.is_none()
                && search.error.is_none()
                && !search.rule.interrupt.is_raised();
            let figures = add_figures(checked, self.program, prepared, search.campaign());
            figures.refused.clone_from(&search.error);
            figures.replicates = has_passed && prepared.details.replicates;
            // Small runs alone would be a much weaker check.
            if session.job.mode == Mode::Fuzz
                || prepared.request.policy.is_small && checked.proof.is_none()
            {
                return session.job.clone();
            }
            let mut job = repeat::of_dialect(
                &session.job,
                self.program,
                &dialect.name,
                prepared,
                search,
                checked,
            );
            job.options.extend(
                session
                    .budget
                    .limits
                    .map(|limits| format!(" --limits {limits}")),
            );
            job
        };
        PlanTarget {
            subject: &prepared.subject,
            settings: &prepared.settings,
            seed,
            name: prepared.subject.dialect().name().to_owned(),
            command_line: self.program.profile.command_line(),
            // All parts of a check have to list the same dialects, with the same bounds.
            refuted: if session.job.share() == Shard::WHOLE {
                Rc::clone(&self.refuted)
            } else {
                Rc::default()
            },
            complete: Box::new(complete),
        }
    }

    /// Makes the small runs of a dialect, unless it has had them. They have a result only if they end the check.
    fn passes_small_runs(
        &self,
        session: &Session<'_>,
        rule: &StopRule,
        dialect: &NamedDialect,
        results: &mut Results,
    ) -> Result<bool, Failure> {
        let is_over = || rule.is_over() && !rule.interrupt.is_raised();
        if self.begun.borrow().contains(&dialect.name) || is_over() {
            return Ok(true);
        }
        let has_runs = !session.runs_or(self.program.profile.runs).is_empty();
        let sizes = self.probe(rule, |probes| {
            bin::probing(probes, dialect, &session.terminal, |probes| {
                probes.prepare_small(dialect, has_runs)
            })
        });
        let mut seed = session.job.seed;
        for prepared in &sizes.map_err(bin::refusal(&self.program.profile))? {
            if is_over() {
                break;
            }
            let kept = KeptPlans::of_program(session, self.program, &prepared.subject, false)?;
            let target = self.target(session, dialect, prepared, seed);
            let mut lane = target.open(session, rule, prepared.request.clone(), kept)?;
            while !lane.progress().is_finished {
                lane.take_turn(Duration::ZERO)?;
            }
            if lane.progress().has_certain_finding || rule.interrupt.is_raised() {
                self.report(session, vec![lane], results);
                return Ok(false);
            }
            seed = seed.wrapping_add(prepared.settings.levels().len() as u64);
        }
        Ok(true)
    }

    /// Says in which dialect an open search goes on, and what was inferred that has not been printed yet.
    fn announce(&self, prepared: &Prepared) {
        let of = self
            .program
            .profile
            .name
            .as_ref()
            .map(|name| format!(" of {name}"));
        let dialect = Outside(prepared.subject.dialect().name());
        output::tell(&format!(
            "searching in the dialect {dialect}{}",
            of.unwrap_or_default()
        ));
        let mut announced = self.announced.borrow_mut();
        let inferences = prepared.settings.inferred.iter().copied().map(inference);
        for line in inferences.chain(prepared.facts.unknowns()) {
            if !announced.contains(&line) {
                output::tell(&format!("  {line}"));
                announced.push(line);
            }
        }
    }
}

impl Searched for ProgramSearch<'_> {
    fn begin(
        &mut self,
        session: &Session<'_>,
        rule: &StopRule,
        results: &mut Results,
    ) -> Result<usize, Failure> {
        if rule.interrupt.is_raised() && !results.repeats.is_empty() {
            return Ok(0);
        }
        let has_kept_plans = !session.kept_cases(&self.program.plans())?.is_empty();
        let begins_small =
            session.policy().begins_small && session.job.shard == Shard::WHOLE && !has_kept_plans;
        if begins_small
            && let Some(first) =
                self.probe(rule, |probes| bin::first_dialect(probes, &session.terminal))
            && !self.passes_small_runs(session, rule, &first, results)?
        {
            return Ok(0);
        }
        let dialects = self.probe(rule, |probes| {
            bin::dialects(probes, &self.program.profile, &session.terminal)
        })?;
        for evidence in &self.probes.borrow().extensions {
            output::tell(&format!(
                "inferred {evidence}; use --dialect to choose the dialect yourself"
            ));
        }
        for dialect in &dialects {
            if begins_small && !self.passes_small_runs(session, rule, dialect, results)? {
                return Ok(0);
            }
        }
        self.dialects = dialects
            .into_iter()
            .map(|dialect| (dialect, OnceCell::new()))
            .collect();
        Ok(self.dialects.len())
    }

    fn open<'s>(
        &'s self,
        session: &'s Session<'s>,
        rule: &StopRule,
        at: usize,
    ) -> Result<Box<dyn Lane + 's>, Failure> {
        let (dialect, place) = &self.dialects[at];
        let prepared = self.probe(rule, |probes| {
            bin::probing(probes, dialect, &session.terminal, |probes| {
                probes.prepare(dialect, session.logging)
            })
        });
        let prepared = prepared.map_err(bin::refusal(&self.program.profile))?;
        let prepared = place.get_or_init(|| prepared);
        if session.job.mode == Mode::Fuzz && !rule.interrupt.is_raised() {
            self.announce(prepared);
        }
        let mut request = prepared.request.clone();
        request.runs = session.runs_or(self.program.profile.runs);
        runs::check(
            &request.runs,
            "fault levels",
            prepared.settings.levels().iter().map(|level| level.name),
        )?;
        let kept = KeptPlans::of_program(session, self.program, &prepared.subject, at == 0)?;
        let target = self.target(session, dialect, prepared, session.job.seed_of(at));
        target.open(session, rule, request, kept)
    }

    fn report(&self, session: &Session<'_>, lanes: Vec<Box<dyn Lane + '_>>, results: &mut Results) {
        let spoken = &self.probes.borrow().spoken;
        let mut own = Results::default();
        if session.job.mode == Mode::Fuzz {
            report_those_with_time(lanes, &mut own);
        } else {
            let mut lanes: Vec<_> = lanes.into_iter().enumerate().collect();
            // Results come in the order of the dialects, but one that ends the check comes last.
            lanes.order_by_key(|(at, lane)| {
                let name = self.dialects.get(*at).map(|(dialect, _)| &dialect.name);
                let is_last =
                    session.job.shard == Shard::WHOLE && lane.progress().has_certain_finding;
                (
                    is_last,
                    spoken.iter().position(|named| Some(&named.name) == name),
                )
            });
            for (_, lane) in &mut lanes {
                lane.report(&mut own);
            }
        }
        list_unchecked(
            &mut own.report.checked,
            self.program,
            spoken,
            &self.begun.borrow(),
        );
        if self.program.has_file && !self.dialects.is_empty() {
            let mut typed = session.job.clone();
            if let ([only], true) = (&own.repeats[..], self.is_alone) {
                typed.runs.clone_from(&only.runs);
            }
            own.repeats = vec![typed];
        }
        results.report.checked.append(&mut own.report.checked);
        results.report.kept.append(&mut own.report.kept);
        results.repeats.append(&mut own.repeats);
    }
}

/// Adds the results of an open search's dialects. One that had too little time counts as one that had none, unless no other
/// has tested shared state.
fn report_those_with_time(lanes: Vec<Box<dyn Lane + '_>>, results: &mut Results) {
    let mut unfinished = Vec::new();
    for mut lane in lanes {
        let earlier = results.report.checked.len();
        lane.report(results);
        if !lane.progress().is_covered {
            let is_open = |checked: &mut Checked| {
                checked.proof.is_none() && checked.outcome() == Outcome::Unknown
            };
            unfinished.extend(results.report.checked.extract_if(earlier.., is_open));
        }
    }
    let mut figures = results
        .report
        .checked
        .iter()
        .flat_map(|checked| &checked.program);
    if !figures.any(|figures| figures.dialect.has_shared_state()) {
        results.report.checked.append(&mut unfinished);
    }
}
