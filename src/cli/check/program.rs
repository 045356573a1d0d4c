//! `sibcheck check` of programs: a campaign over the fault levels for each dialect.

use sibcheck_base::stopwatch::Stopwatch;
use sibcheck_campaign::{Effort, Shard, TimeBudget, WantedFaults};
use sibcheck_checkers::outside::Outside;
use sibcheck_programs::program_under_test::{Logging, ProgramCampaign};
use sibcheck_reports::{Checked, NO_VIRTUAL_TIME, Oddity, ProgramFigures, Report};
use sibcheck_search::Job;
use sibcheck_simulator::{
    plans::{Guarantee, Time},
    simulation::FaultName,
};

use super::{repeat, schedule::Rounds};
use crate::cli::{
    Failure, bin,
    kept_plans::KeptPlans,
    runs::{self, Budget},
    selection::{Selected, Subjects},
    session::Session,
};
use crate::{
    profile::values::fault_names,
    settings::{Depth, Fact, NamedDialect, Prepared, Topic},
};

/// Checks each program in each of its dialects, up to its first violation or failure. The dialects share the time.
/// Returns the jobs that repeat it.
pub(super) fn check_programs(
    session: &Session<'_>,
    subjects: &Subjects,
    logging: Option<Logging>,
    report: &mut Report,
) -> Result<Vec<Job>, Failure> {
    let (budget, listening, programs) = (session.budget, &session.listening, &subjects.programs);
    let depth = budget.limits.map_or(Depth::Check, |_| Depth::Measure);
    let (mut repeats, mut is_sized) = (Vec::new(), true);
    for program in programs {
        let (began, first, mut refuted) = (Stopwatch::start(), report.checked.len(), Vec::new());
        let mut probes = bin::probe(
            &program.profile,
            &budget.nodes_folder(),
            depth,
            &listening.interrupt,
        )?;
        let dialects = probes.dialects().map_err(bin::refusal(&program.profile))?;
        for (at, dialect) in dialects.iter().enumerate() {
            let prepared = bin::prepare(&mut probes, dialect, logging)
                .map_err(bin::refusal(&program.profile))?;
            is_sized &= prepared.facts.topics[&Topic::Size] == Fact::Declared;
            let remaining = dialects[at..]
                .iter()
                .filter(|named| named.dialect.has_shared_state());
            // Programs share `--for`, but each has the default time.
            let sharing = dialects.len() * budget.duration.map_or(1, |_| subjects.len());
            let time = TimeBudget::of_check(began, sharing, remaining.count());
            let time = time.with_limit(budget.duration.map(|duration| time.share_of(*duration)));
            repeats.push(check_dialect(
                session,
                (program, dialect, &prepared),
                at == 0,
                time,
                &mut refuted,
                report,
            )?);
            // The parts of a check have to list the same dialects.
            let has_failed = report
                .checked
                .last()
                .is_some_and(|last| last.proof.is_some() || last.failed());
            if has_failed && budget.shard == Shard::WHOLE || listening.interrupt.is_raised() {
                break;
            }
        }
        list_unchecked(&mut report.checked[first..], program, &probes.spoken);
        if listening.interrupt.is_raised() {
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

/// Runs the campaign of one dialect, and again without each guess that a finding refutes, since that finding may hide a
/// violation. Returns the job that repeats it.
fn check_dialect(
    session: &Session<'_>,
    (program, dialect, prepared): (&Selected, &NamedDialect, &Prepared),
    is_first_dialect: bool,
    time: TimeBudget,
    refuted: &mut Vec<Guarantee>,
    report: &mut Report,
) -> Result<Job, Failure> {
    let (budget, requested) = (session.budget, session.budget.runs_or(program.profile.runs));
    runs::check(
        &requested,
        "fault levels",
        prepared.settings.levels().iter().map(|level| level.name),
    )?;
    let (mut runs, first, mut first_repeat) = (Vec::new(), report.checked.len(), None);
    loop {
        let settings = prepared.settings.without(refuted);
        let mut campaign = ProgramCampaign::new(
            &prepared.subject,
            settings.shape.clone(),
            settings.levels(),
            session.job.seed,
        );
        set_effort(&mut campaign, budget, &requested, time)?;
        let name = Outside(program.profile.command_line()).to_string();
        let mut kept =
            KeptPlans::of_program(session, program, &prepared.subject, is_first_dialect)?;
        kept.cases.retain(|_| first_repeat.is_none());
        let mut rounds = Rounds::new(session, campaign, name, time);
        rounds.has_deadline = prepared.facts.options.schedule.steady_for.is_some();
        let (mut checked, result) = rounds.check(&settings, kept, report)?;
        let campaign = &result.campaign;
        let is_interrupted = session.listening.interrupt.is_raised();
        let has_passed = checked.proof.is_none() && result.error.is_none() && !is_interrupted;
        let figures = add_figures(&mut checked, program, prepared, campaign);
        figures.refused.clone_from(&result.error);
        figures.replicates = has_passed && prepared.details.replicates;
        let repeat = match program.flags.as_ref().filter(|_| program.has_file) {
            Some(selection) => {
                repeat::with_profile(&session.job, selection, &dialect.name, prepared)
            }
            None => repeat::with_flags(
                &session.job,
                &dialect.name,
                prepared,
                &campaign.shape,
                &checked,
            ),
        };
        match &mut checked.proof {
            _ if checked.basis.is_of_kept_plan => {}
            Some(proof) if program.has_file || !prepared.settings.guesses().is_empty() => {
                proof.command = repeat.single_run(proof.seed).to_string();
            }
            Some(proof) => proof.command += &repeat::disclaimers(prepared),
            None => {}
        }
        checked.basis.warnings.extend(
            settings
                .replaces_disks
                .then(|| "only fuzz replaces disks".to_owned()),
        );
        if budget.shard == Shard::WHOLE {
            report.checked.push(checked);
        } else if report.checked.len() == first
            || checked.proof.is_some() && result.refuted.is_empty()
        {
            // Parts are merged by their bounds, with one result for each dialect: the most severe.
            checked.shape = prepared.settings.shape.clone();
            report.checked.truncate(first);
            report.checked.push(checked);
            runs.clone_from(&requested);
        }
        if runs.is_empty() {
            runs.extend(campaign.rungs.iter().map(|level| level.planned));
        }
        if result.refuted.is_empty() || is_interrupted {
            if budget.shard != Shard::WHOLE {
                // The next dialect must start alike in all parts.
                refuted.clear();
            }
            return Ok(Job {
                runs,
                ..first_repeat.unwrap_or(repeat)
            });
        }
        first_repeat.get_or_insert(repeat);
        refuted.extend(result.refuted);
    }
}

/// Sets the number of runs at each level, or the time for all.
fn set_effort(
    campaign: &mut ProgramCampaign<'_>,
    budget: &Budget,
    requested: &[u64],
    time: TimeBudget,
) -> Result<(), Failure> {
    let Some(rounds) = requested.iter().max() else {
        if budget.shard != Shard::WHOLE {
            return Err(Failure::usage(format!(
                "--shard {} of a program needs --runs: how many runs fit in the time limit differs from machine to machine",
                budget.shard
            )));
        }
        campaign.effort = budget.duration.map_or(Effort::Usual, |duration| {
            Effort::For(time.share_of(*duration))
        });
        return Ok(());
    };
    // A round has one run at each level, so a shard is a range of rounds.
    let rounds = runs::share(budget.shard, *rounds)?;
    (campaign.effort, campaign.seed) = (Effort::Planned, campaign.seed.wrapping_add(rounds.start));
    for (position, level) in campaign.rungs.iter_mut().enumerate() {
        let requested = runs::requested(requested, position).unwrap_or(0);
        level.planned = requested.min(rounds.end).saturating_sub(rounds.start);
    }
    Ok(())
}

/// Adds to a program's last result what none of them covers: dialects that it speaks, and faults that it declares.
pub(in crate::cli) fn list_unchecked(
    results: &mut [Checked],
    program: &Selected,
    spoken: &[NamedDialect],
) {
    let mut dialects: Vec<_> = spoken.iter().map(|named| &named.dialect).collect();
    let mut faults = match program.profile.options(None).survives {
        Some(WantedFaults::Named(faults)) => faults,
        _ => Vec::new(),
    };
    for checked in &*results {
        dialects.retain(|dialect| {
            checked
                .program
                .iter()
                .all(|figures| figures.dialect != **dialect)
        });
        faults.retain(|fault| !checked.shape.faults.contains(fault));
    }
    let Some(Checked {
        program: Some(figures),
        basis,
        ..
    }) = results.last_mut()
    else {
        return;
    };
    let line = |dialect| {
        format!("{dialect} (--dialect {dialect}): the program answers these requests, too")
    };
    figures.not_exercised.splice(..0, dialects.iter().map(line));
    if !faults.is_empty() {
        basis.warnings.push(format!(
            "declared faults that cannot occur here: {}",
            fault_names(&faults).join(", ")
        ));
    }
    if !dialects.is_empty() {
        let names: Vec<_> = dialects.iter().map(|dialect| dialect.name()).collect();
        basis
            .warnings
            .push(format!("dialects not checked: {}", names.join(", ")));
    }
}

/// Adds what the probes and the runs have shown of a program to a result.
pub(in crate::cli) fn add_figures<'c>(
    checked: &'c mut Checked,
    program: &Selected,
    prepared: &Prepared,
    campaign: &ProgramCampaign<'_>,
) -> &'c mut ProgramFigures {
    let Prepared {
        subject,
        details,
        facts,
        ..
    } = prepared;
    let (declared, nodes) = (&details.declared, campaign.shape.nodes);
    let nodes_because = match (&facts.topics[&Topic::Nodes], declared.claim) {
        (Fact::Observed(evidence), _) => Some(evidence.clone()),
        _ if declared.nodes.is_some() || declared.has_namespaces() => None,
        (_, Some(claim)) if nodes == 1 => Some(format!(
            "1, as --claim {claim} is tested on one node unless --nodes says otherwise"
        )),
        (_, claim) => claim.map(|claim| {
            format!("{nodes}, as --claim {claim} needs replicas; use --nodes N for another number")
        }),
    };
    let tolerated = subject.tolerated().into_iter();
    (checked.basis.profile, checked.basis.warnings) = (program.flags.clone(), facts.unknowns());
    let own = program.profile.by_dialect.get(subject.dialect().name());
    let lacks_fault = matches!(own.and(declared.survives.as_ref()), Some(WantedFaults::Named(faults))
        if faults.iter().any(|fault| *fault != FaultName::Leave && !prepared.settings.faults.contains(fault)));
    if lacks_fault || declared.replace_disks == Some(true) && nodes == 1 {
        checked
            .basis
            .warnings
            .push("not all declared faults can occur in this cluster".to_owned());
    }
    checked
        .basis
        .warnings
        .extend(bin::has_fallen_back().then(|| NO_VIRTUAL_TIME.to_owned()));
    if details.seems_broken && (checked.proof.is_some() || checked.tally.writes.ok == 0) {
        let why = "this dialect is checked because the program has a handler for one of its requests; if it is not meant \
                   to work, respond with error 10, or give --dialect";
        checked.basis.warnings.push(why.to_owned());
    }
    if declared.has_namespaces() && campaign.coverage().has_no_peer_traffic() {
        let why = "no packet went from one node to another; if they look for their peers on localhost, give --localhost-ports";
        checked.basis.warnings.push(why.to_owned());
    }
    if campaign.shape.time == Time::Lockstep
        && prepared.settings.faults.contains(&FaultName::Crash)
        && checked.proof.is_none()
    {
        checked
            .basis
            .warnings
            .push("without --time virtual, nodes crash only when they are idle".to_owned());
    }
    checked.basis.crash_sites = subject.crash_sites();
    checked.basis.inferred_faults = prepared.settings.inferred_faults();
    checked.basis.has_random_addresses =
        campaign.shape.time == Time::Virtual && sibcheck_process::addresses_stay_random();
    checked.program.insert(ProgramFigures {
        command_line: subject.command_line().to_owned(),
        names_flag: details.program.names.flag(),
        dialect: checked
            .shape
            .program
            .as_ref()
            .unwrap_or(subject.dialect())
            .clone(),
        time: campaign.shape.time,
        clock_refused: details.clock_refused.clone(),
        leaks: subject.leaks(),
        real_time_because: subject.real_time_because(),
        rungs: campaign.rungs.clone(),
        nodes_because,
        messages: subject.delivered(),
        sent: subject.sent(),
        first_error: subject.first_error(),
        not_taken: details.vocabulary.not_taken.clone(),
        links: subject.has_links(),
        unknown_request: details.vocabulary.unknown.clone(),
        replicates: false,
        not_exercised: subject.not_exercised(nodes),
        tolerated: tolerated
            .map(|(deviation, count, first)| Oddity {
                deviation,
                count,
                first,
            })
            .collect(),
        refused: None,
    })
}
