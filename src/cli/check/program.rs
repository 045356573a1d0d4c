//! `sibcheck check` of programs: a few small runs in each dialect, and then campaigns that take turns.

use std::cell::OnceCell;

use sibcheck_base::{sorting::Order, stopwatch::Stopwatch};
use sibcheck_campaign::{Shard, TimeBudget};
use sibcheck_programs::program_under_test::Logging;
use sibcheck_reports::{Checked, Report};
use sibcheck_search::{Job, KeptResult};

use super::{
    dialect::{DialectCheck, DialectTarget},
    figures::list_unchecked,
};
use crate::{
    cli::{
        Failure, bin,
        selection::{Selected, Subjects},
        session::Session,
    },
    settings::{Depth, Fact, NamedDialect, Prepared, Probes, Topic},
};

/// Checks each program up to its first violation or failure. Returns the jobs that repeat it.
pub(super) fn check_programs(
    session: &Session<'_>,
    subjects: &Subjects,
    logging: Option<Logging>,
    report: &mut Report,
) -> Result<Vec<Job>, Failure> {
    let (budget, programs) = (session.budget, &subjects.programs);
    let depth = budget.limits.map_or(Depth::Check, |_| Depth::Measure);
    let (mut repeats, mut is_sized) = (Vec::new(), true);
    for program in programs {
        let mut check = ProgramCheck {
            session,
            program,
            logging,
            // Programs share `--for`, but each has the default time.
            sharing: budget.duration.map_or(1, |_| subjects.len()),
            probes: bin::probes(
                &program.profile,
                &budget.nodes_folder(),
                depth,
                &session.listening.interrupt,
            )?,
            begun: Vec::new(),
            results: Vec::new(),
            kept: Vec::new(),
            repeats: Vec::new(),
            is_sized: true,
        };
        let end = check.run();
        list_unchecked(
            &mut check.results,
            program,
            &check.probes.spoken,
            &check.begun,
        );
        report.checked.append(&mut check.results);
        report.kept.append(&mut check.kept);
        end?;
        repeats.append(&mut check.repeats);
        is_sized &= check.is_sized;
        if session.rule.is_over() {
            break;
        }
    }
    if is_sized && programs.iter().all(|program| program.has_file) {
        let mut typed = session.job.clone();
        if let ([only], 1) = (&repeats[..], subjects.len()) {
            typed.runs.clone_from(&only.runs);
        }
        return Ok(vec![typed]);
    }
    for repeat in &mut repeats {
        repeat
            .options
            .extend(budget.limits.map(|limits| format!(" --limits {limits}")));
    }
    Ok(repeats)
}

/// The check of one program.
struct ProgramCheck<'s> {
    session: &'s Session<'s>,
    program: &'s Selected,
    logging: Option<Logging>,
    /// The number of subjects that share the time.
    sharing: usize,
    probes: Probes,
    /// The names of the dialects that have had runs.
    begun: Vec<String>,
    results: Vec<Checked>,
    kept: Vec<KeptResult>,
    repeats: Vec<Job>,
    /// Whether the runs of all results have a declared size.
    is_sized: bool,
}

impl<'s> ProgramCheck<'s> {
    fn run(&mut self) -> Result<(), Failure> {
        let begins_small = self.begins_small()?;
        if begins_small
            && let Some(first) = bin::first_dialect(&mut self.probes)
            && !self.passes_small_runs(&first)?
        {
            return Ok(());
        }
        let mut dialects = bin::dialects(&mut self.probes, &self.program.profile)?;
        dialects.order_by_key(|named| !named.dialect.has_shared_state());
        for dialect in &dialects {
            if begins_small
                && !self.begun.contains(&dialect.name)
                && !self.passes_small_runs(dialect)?
            {
                return Ok(());
            }
        }
        let prepared: Vec<_> = dialects.iter().map(|_| OnceCell::new()).collect();
        let mut checks = Vec::new();
        let end = self.take_turns(&dialects, &prepared, &mut checks);
        // Results come in the order of the dialects, but one that ends the check comes last.
        let is_whole = self.session.budget.shard == Shard::WHOLE;
        checks.order_by_key(|check| {
            let mut spoken = self.probes.spoken.iter();
            (
                is_whole && check.has_failed(),
                spoken.position(|named| named.name == check.target.dialect.name),
            )
        });
        let is_interrupted =
            self.session.rule.is_over() && !checks.iter().any(DialectCheck::has_failed);
        for mut check in checks {
            if is_interrupted {
                check.stop();
            }
            self.add_results(check);
        }
        end
    }

    /// Whether small runs come first. Kept plans are likelier to fail, and shards and measurements need runs of one size.
    fn begins_small(&self) -> Result<bool, Failure> {
        let budget = self.session.budget;
        Ok(budget.shard == Shard::WHOLE
            && budget.limits.is_none()
            && self.session.kept_cases(&self.program.plans())?.is_empty())
    }

    /// Makes the small runs of a dialect. They have a result only if they end the check.
    fn passes_small_runs(&mut self, dialect: &NamedDialect) -> Result<bool, Failure> {
        let Self {
            session, program, ..
        } = *self;
        let has_runs = !session.budget.runs_or(program.profile.runs).is_empty();
        if has_runs && program.profile.options(Some(&dialect.dialect)).has_size() {
            return Ok(true);
        }
        let sizes = bin::probing(dialect, || self.probes.prepare_small(dialect))
            .map_err(bin::refusal(&program.profile))?;
        let mut seed = session.job.seed;
        for prepared in &sizes {
            self.begun.push(dialect.name.clone());
            let target = DialectTarget {
                session,
                program,
                dialect,
                prepared,
                seed,
                time: TimeBudget::alone(),
                is_first_dialect: false,
            };
            let mut check = DialectCheck::new(target, &[])?;
            while !check.is_finished() {
                check.take_turn(&mut Vec::new(), &mut self.kept)?;
            }
            if check.has_failed() || session.rule.is_over() {
                self.is_sized = false;
                if !check.has_failed() {
                    // These runs alone would be a much weaker check.
                    check.repeat = Some(session.job.clone());
                }
                self.add_results(check);
                return Ok(false);
            }
            seed = seed.wrapping_add(prepared.settings.levels().len() as u64);
        }
        Ok(true)
    }

    /// Lets the dialects make one batch of runs after the other, so that the first finding does not depend on their speed.
    /// Each is `prepared`, and added to `checks`, when its first turn comes.
    fn take_turns<'d>(
        &mut self,
        dialects: &'d [NamedDialect],
        prepared: &'d [OnceCell<Prepared>],
        checks: &mut Vec<DialectCheck<'d>>,
    ) -> Result<(), Failure>
    where
        's: 'd,
    {
        let Self {
            session,
            program,
            logging,
            ..
        } = *self;
        let time = TimeBudget::of_check(Stopwatch::start(), dialects.len() * self.sharing, 1);
        let time = time.with_limit(session.budget.duration.map(|all| time.share_of(*all)));
        let mut refuted = Vec::new();
        for (at, dialect) in dialects.iter().enumerate().cycle() {
            if at == checks.len() {
                let ready = bin::probing(dialect, || self.probes.prepare(dialect, logging))
                    .map_err(bin::refusal(&program.profile))?;
                self.is_sized &= ready.facts.topics[&Topic::Size] == Fact::Declared;
                self.begun.push(dialect.name.clone());
                let target = DialectTarget {
                    session,
                    program,
                    dialect,
                    prepared: prepared[at].get_or_init(|| ready),
                    seed: session.job.seed,
                    time,
                    is_first_dialect: at == 0,
                };
                checks.push(DialectCheck::new(target, &refuted)?);
            }
            checks[at].take_turn(&mut refuted, &mut self.kept)?;
            if session.budget.shard != Shard::WHOLE {
                // All parts of a check have to list the same dialects, with the same bounds.
                refuted.clear();
            } else if checks[at].has_failed() {
                break;
            }
            let are_finished =
                checks.len() == dialects.len() && checks.iter().all(DialectCheck::is_finished);
            if are_finished || session.rule.is_over() {
                break;
            }
        }
        Ok(())
    }

    fn add_results(&mut self, check: DialectCheck<'_>) {
        self.results.extend(check.results);
        self.repeats.extend(check.repeat);
    }
}
