//! `sibcheck check --bin`: checks an external program on a ladder of faults.

use sibcheck_checkers::outside::Outside;

use crate::{
    campaign::{Effort, Shard, Wanted},
    files::IfEmpty,
    plans::Shape,
    program_under_test::{ProgramCampaign, ProgramUnderTest},
    reports::{Oddity, ProgramFigures, Report},
};

use super::{
    Exit, Failure,
    check_flags::{self, Arguments},
    conduct::conduct,
    preparation::{Prepared, folder_of_nodes, prepare},
    results::tell,
    runs,
    signals::Listening,
};

/// Sets how many runs there are, and how many at once. Returns the numbers that a command has to ask for to repeat them, if
/// they are not simply those of the rungs.
fn set_effort(
    campaign: &mut ProgramCampaign<'_>,
    arguments: &Arguments,
) -> Result<Option<Vec<u64>>, Failure> {
    campaign.effort = match arguments.duration {
        _ if !arguments.runs.is_empty() => Effort::Planned,
        Some(duration) => Effort::For(duration.into()),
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

pub(super) fn check_program(
    arguments: &Arguments,
    command_line: &str,
    given: &Shape,
    listening: &Listening,
) -> Result<Exit, Failure> {
    let _results = IfEmpty::goes(&arguments.results);
    let _nodes = IfEmpty::goes(&folder_of_nodes(arguments));
    let interrupt = &listening.interrupt;
    let Prepared {
        subject,
        mut cluster,
        shape,
        faults,
        rungs,
        vocabulary,
        clock_refused,
        other_tasks,
    } = prepare(arguments, command_line, given, interrupt)?;
    let seed = arguments.seed.unwrap_or_else(check_flags::fresh_seed);
    let mut campaign = ProgramCampaign::new(&subject, shape, rungs, seed);
    let all = set_effort(&mut campaign, arguments)?;
    let name = Outside(command_line).to_string();
    let mut conducted = conduct(&mut campaign, &name, arguments, listening);
    let all = all.unwrap_or_else(|| campaign.rungs.iter().map(|rung| rung.planned).collect());
    let command = whole_command(&campaign, arguments, (seed, all), &faults);
    let usual = arguments.nodes.is_none() && arguments.claim.is_none();
    let on_one_node = usual && campaign.shape.nodes == 1;
    let replicates = conducted.held && on_one_node && cluster.talk_to_each_other();
    drop(cluster);
    let figures = ProgramFigures {
        command_line: command_line.to_owned(),
        names_flag: arguments.node_names.flag(),
        dialect: subject.dialect().clone(),
        time: campaign.shape.time,
        clock_refused,
        leaks: subject.leaks(),
        real_time_because: subject.real_time_because(),
        rungs: campaign.rungs.clone(),
        nodes_because: check_flags::nodes_because(arguments, campaign.shape.nodes),
        messages: subject.delivered(),
        sent: subject.sent(),
        first_error: subject.first_error(),
        not_taken: vocabulary.not_taken,
        links: subject.has_links(),
        unknown_request: vocabulary.unknown,
        replicates,
        not_exercised: [other_tasks, subject.not_exercised(campaign.shape.nodes)].concat(),
        tolerated: oddities(&subject),
        refused: conducted.refused.take(),
    };
    let report = Report {
        seed,
        command,
        threads: campaign.jobs,
        checked: vec![conducted.checked(campaign, arguments, None, Some(figures))],
        interrupted: interrupt.signal(),
        shard: arguments.shard,
    };
    tell(&report, &arguments.format, arguments.verbose)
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
    shape.faults = Wanted::Usual.of(&Shape::usual_faults(None, shape.nodes));
    shape.bursts = arguments.bursts;
    let mut flags = shape.flags() + &campaign.subject.flags();
    if !faults.is_empty() {
        flags.push_str(" --faults ");
        flags.push_str(&faults.join(","));
    }
    if arguments.no_ladder {
        flags.push_str(" --no-ladder");
    }
    format!(
        "{} --seed {seed} --runs {}{flags}{}{}",
        campaign.subject.command(),
        runs::flag(runs),
        arguments.limits(),
        arguments.shard.flag(),
    )
}
