//! `sibcheck check --bin`: checks an external program on a ladder of faults.

use sibcheck_base::{files::IfEmpty, stopwatch::Stopwatch};
use sibcheck_campaign::{Effort, Shard, TimeBudget, WantedFaults};
use sibcheck_checkers::outside::Outside;
use sibcheck_programs::program_under_test::{Logging, ProgramCampaign, ProgramUnderTest};
use sibcheck_reports::{Checked, Oddity, ProgramFigures, Report};
use sibcheck_simulator::{plans::Shape, workloads::Dialect};

use super::{
    Failure,
    check_flags::{self, Arguments},
    conduct::conduct,
    inference::Depth,
    preparation::{Prepared, detect, folder_of_nodes, options_fit, prepare},
    results::can_save,
    runs,
    signals::Listening,
};

/// Sets how many runs there are, and how many at once. Returns the numbers that a command has to ask for to repeat them, if
/// they are not simply those of the rungs.
fn set_effort(
    campaign: &mut ProgramCampaign<'_>,
    arguments: &Arguments,
    allowance: TimeBudget,
) -> Result<Option<Vec<u64>>, Failure> {
    campaign.effort = match arguments.duration {
        _ if !arguments.runs.is_empty() => Effort::Planned,
        Some(duration) => Effort::For(allowance.share_of(*duration)),
        None => Effort::Usual,
    };
    campaign.jobs = check_flags::jobs(arguments);
    for (position, rung) in campaign.rungs.iter_mut().enumerate() {
        rung.planned = runs::asked(&arguments.runs, position).unwrap_or(0);
    }
    if arguments.shard == Shard::WHOLE {
        return Ok(None);
    }
    if arguments.runs.is_empty() {
        return Err(Failure::usage(format!(
            "--shard {} of a program needs --runs: how many runs fit in a time differs from machine to machine",
            arguments.shard
        )));
    }
    let all: Vec<u64> = campaign.rungs.iter().map(|rung| rung.planned).collect();
    // A climb has one run on each rung, so a part is a part of the climbs.
    let climbs = runs::share(arguments.shard, all.iter().copied().max().unwrap_or(0))?;
    campaign.seed = campaign.seed.wrapping_add(climbs.start);
    for rung in &mut campaign.rungs {
        rung.planned = rung.planned.min(climbs.end).saturating_sub(climbs.start);
    }
    Ok(Some(all))
}

/// Checks a program in each of its dialects, up to the first finding. The dialects share the time.
pub(super) fn check_program(
    arguments: &Arguments,
    command_line: &str,
    logging: Option<Logging>,
    listening: &Listening,
) -> Result<Report, Failure> {
    let began = Stopwatch::start();
    can_save(&arguments.results)?;
    let _results = IfEmpty::goes(&arguments.results);
    let _nodes = IfEmpty::goes(&folder_of_nodes(arguments));
    let mut detected = detect(arguments, command_line, Depth::Check, &listening.interrupt)?;
    let dialects = fitting(arguments, &detected.dialects)?;
    let mut report = Report {
        seed: arguments.seed.unwrap_or_else(check_flags::fresh_seed),
        command: String::new(),
        threads: check_flags::jobs(arguments),
        checked: Vec::new(),
        interrupted: None,
        shard: arguments.shard,
    };
    let mut commands = Vec::new();
    for dialect in &dialects {
        let prepared = prepare(
            arguments,
            command_line,
            (&mut detected, dialect),
            (logging, Depth::Check),
        )?;
        let remaining = dialects[report.checked.len()..].iter();
        let remaining = remaining.filter(|dialect| dialect.has_shared_state());
        let allowance = TimeBudget::of_check(began, dialects.len(), remaining.count());
        let (checked, command) =
            check_dialect(arguments, prepared, (report.seed, allowance), listening)?;
        // The parts of a check have to list the same dialects.
        let is_over =
            (checked.proof.is_some() || checked.failed()) && arguments.shard == Shard::WHOLE;
        report.checked.push(checked);
        commands.push(command);
        if is_over || listening.interrupt.is_raised() {
            break;
        }
    }
    list_unchecked(&mut report, &detected.dialects);
    report.command = commands.join(" && ");
    report.interrupted = listening.interrupt.signal();
    Ok(report)
}

/// Adds the dialects that a program speaks, and that have no results, to what the report calls not exercised.
pub(super) fn list_unchecked(report: &mut Report, spoken: &[Dialect]) {
    let mut unchecked = spoken.to_vec();
    for figures in report.checked.iter().flat_map(|checked| &checked.program) {
        unchecked.retain(|dialect| *dialect != figures.dialect);
    }
    if let Some(figures) = report
        .checked
        .last_mut()
        .and_then(|checked| checked.program.as_mut())
    {
        let line = |dialect| {
            format!("{dialect} (--dialect {dialect}): the program answers these requests, too")
        };
        figures
            .not_exercised
            .splice(..0, unchecked.iter().map(line));
    }
}

/// The dialects to which the options apply. A claim is meant for dialects that promise what the first of them does.
///
/// # Errors
///
/// When they apply to none.
pub(super) fn fitting(
    arguments: &Arguments,
    dialects: &[Dialect],
) -> Result<Vec<Dialect>, Failure> {
    let mut fitting = dialects.to_vec();
    fitting.retain(|dialect| options_fit(arguments, dialect).is_ok());
    let promise = |dialect: &Dialect| Shape::of_program(dialect.clone(), Shape::NODES).claim;
    match (fitting.first().map(promise), dialects.first()) {
        (Some(first), _) => {
            fitting.retain(|dialect| arguments.claim.is_none() || promise(dialect) == first);
        }
        (None, Some(dialect)) => options_fit(arguments, dialect)?,
        (None, None) => {}
    }
    Ok(fitting)
}

/// Runs the campaign of one dialect, in its share of the time. Also returns the command line that repeats it.
fn check_dialect(
    arguments: &Arguments,
    mut prepared: Prepared,
    (seed, allowance): (u64, TimeBudget),
    listening: &Listening,
) -> Result<(Checked, String), Failure> {
    let Prepared {
        subject,
        shape,
        rungs,
        ..
    } = &prepared;
    let mut campaign = ProgramCampaign::new(subject, shape.clone(), rungs.clone(), seed);
    let all = set_effort(&mut campaign, arguments, allowance)?;
    let name = Outside(subject.command_line()).to_string();
    let mut conducted = conduct(&mut campaign, (&name, allowance), arguments, listening);
    let all = all.unwrap_or_else(|| campaign.rungs.iter().map(|rung| rung.planned).collect());
    let command = whole_command(&campaign, arguments, (seed, all), &prepared.faults);
    let mut figures = figures(&prepared, &campaign);
    let usual = arguments.nodes.is_none() && arguments.claim.is_none();
    let on_one_node = usual && campaign.shape.nodes == 1 && subject.dialect().has_shared_state();
    figures.refused = conducted.refused.take();
    let may_replicate = conducted.held && on_one_node;
    let mut checked = conducted.checked(&campaign, arguments);
    figures.replicates = may_replicate && prepared.cluster.talk_to_each_other();
    checked.program = Some(figures);
    if let Some(proof) = &mut checked.proof {
        prepared.inferred.annotate(proof);
    }
    Ok((checked, command))
}

/// What the runs of a campaign have shown of a program.
pub(super) fn figures(prepared: &Prepared, campaign: &ProgramCampaign<'_>) -> ProgramFigures {
    let Prepared {
        subject,
        vocabulary,
        ..
    } = prepared;
    ProgramFigures {
        command_line: subject.command_line().to_owned(),
        names_flag: prepared.cluster.names().flag(),
        dialect: subject.dialect().clone(),
        time: campaign.shape.time,
        clock_refused: prepared.clock_refused.clone(),
        leaks: subject.leaks(),
        real_time_because: subject.real_time_because(),
        rungs: campaign.rungs.clone(),
        nodes_because: prepared.nodes_because.clone(),
        messages: subject.delivered(),
        sent: subject.sent(),
        first_error: subject.first_error(),
        not_taken: vocabulary.not_taken.clone(),
        links: subject.has_links(),
        unknown_request: vocabulary.unknown.clone(),
        replicates: false,
        not_exercised: subject.not_exercised(campaign.shape.nodes),
        tolerated: oddities(subject),
        refused: None,
    }
}

/// The deviations from the protocol that were tolerated.
fn oddities(subject: &ProgramUnderTest) -> Vec<Oddity> {
    let tolerated = subject.tolerated().into_iter();
    tolerated
        .map(|(deviation, count, first)| Oddity {
            deviation,
            count,
            first,
        })
        .collect()
}

/// The command line that repeats all runs.
fn whole_command(
    campaign: &ProgramCampaign<'_>,
    arguments: &Arguments,
    (seed, runs): (u64, Vec<u64>),
    faults: &[String],
) -> String {
    let mut shape = campaign.shape.clone();
    // The command line names the faults as given, and the ladder is rebuilt from them.
    shape.faults = WantedFaults::Usual.of(&Shape::usual_faults(None, shape.nodes));
    shape.bursts = arguments.bursts;
    let mut flags = shape.flags() + &campaign.subject.flags();
    if !faults.is_empty() {
        flags.push_str(" --faults ");
        flags.push_str(&faults.join(","));
    }
    if arguments.no_ladder {
        flags.push_str(" --no-ladder");
    }
    // An interrupt may come before any run is planned.
    let runs = match runs::flag(runs) {
        none if none.is_empty() => none,
        runs => format!(" --runs {runs}"),
    };
    format!(
        "{} --seed {seed}{runs}{flags}{}{}",
        campaign.subject.command(),
        arguments.limits(),
        arguments.shard.flag(),
    )
}
