//! `sibcheck fuzz`: searches until it is stopped, in every dialect of a program or in built-in stores.

mod corpus;
mod status;
mod target;

use std::{cell::OnceCell, path::PathBuf, time::Duration};

use clap::{Args, Command, builder::Resettable};
use sibcheck_base::{files::IfEmpty, random::mixed, stopwatch::Stopwatch};
use sibcheck_campaign::{CampaignOn, Shard, Subject, single_level};
use sibcheck_checkers::outside::Outside;
use sibcheck_reports::Report;

use super::{
    Exit, Failure,
    check::stores_and_shapes,
    check_flags::{self, fresh_seed, jobs},
    check_program::{figures, fitting, list_unchecked},
    inference::Depth,
    output,
    preparation::{Prepared, detect, folder_of_nodes, prepare},
    results::{can_save, tell},
    signals::{Listening, listen},
};
use status::Status;
use target::Target;

/// The longest time that the search in a target is assumed to need for probes and a first batch.
const MAX_OPENING_TIME: Duration = Duration::from_secs(3);

/// The bounds of the time for which one target has all cores. Some of them are idle during its last runs.
const MIN_TURN: Duration = Duration::from_millis(100);
const MAX_TURN: Duration = Duration::from_secs(5);

/// The distance between the first seeds of two dialects.
const SEEDS_PER_DIALECT: u64 = 1_000_000_000;

/// Search for bugs until stopped, with inferred faults and targeted scenarios
#[derive(Debug, Args)]
#[group(id = "fuzz")]
pub(super) struct Arguments {
    #[command(flatten)]
    pub(super) check: check_flags::Arguments,

    /// Stop at the first finding
    #[arg(long)]
    first: bool,

    /// The folder of plans that reached new behaviour [default: corpus in --results]
    #[arg(long, value_name = "DIR")]
    corpus: Option<PathBuf>,

    /// Rerun plans that reached rare behaviour with another timing
    #[arg(long, conflicts_with = "no_feedback", hide_short_help = true)]
    mutate: bool,

    /// Draw every plan anew, and neither read nor write the corpus
    #[arg(long, conflicts_with = "corpus", hide_short_help = true)]
    no_feedback: bool,
}

/// Adapts the options and the help of `check` to `fuzz`.
pub(super) fn adapt(command: Command) -> Command {
    let examples = "\
Example: sibcheck fuzz --bin 'python3 node.py' --nodes 3 --for 10m
The faults and the claim that a program is built for are inferred, unless given.";
    command
        .after_help(examples)
        .after_long_help(examples)
        .mut_arg("duration", |arg| {
            arg.help("How long to search [default: until Ctrl-C]")
                .long_help(Resettable::Reset)
        })
        .mut_arg("runs", |arg| {
            arg.help("Stop after this many runs of each store or dialect")
        })
        .mut_arg("save_first", |arg| arg.hide(true))
        .mut_arg("shard", |arg| {
            arg.help("Search with other seeds than the other machines, as in 2/3")
                .conflicts_with(Resettable::Reset)
                .requires(Resettable::Reset)
        })
}

/// What all targets of a command share.
struct Session<'a> {
    arguments: &'a Arguments,
    listening: Listening,
    started: Stopwatch,
    seed: u64,
    /// The command line that repeats the search.
    command: String,
}

impl Session<'_> {
    /// Whether the time is over, or the user has stopped the search.
    fn is_over(&self) -> bool {
        self.listening.interrupt.is_raised() || self.ends_within(Duration::ZERO)
    }

    /// What is left of `--for`, if it is given.
    fn time_left(&self) -> Option<Duration> {
        let limit = self.arguments.check.duration?;
        Some(limit.saturating_sub(self.started.elapsed()))
    }

    fn ends_within(&self, time: Duration) -> bool {
        self.time_left().is_some_and(|left| left <= time)
    }

    /// The number of runs after which a target is finished.
    fn max_runs(&self) -> u64 {
        let limit = self.arguments.check.runs.first();
        limit.map_or(u64::MAX, |limit| (*limit).max(1))
    }

    /// The time for the next batch, which grows with the search.
    fn turn(&self) -> Duration {
        (self.started.elapsed() / 4).clamp(MIN_TURN, MAX_TURN)
    }

    /// Searches in up to `count` targets, which `open` creates when their turn comes. The time of each is inversely
    /// proportional to its `rank`.
    fn search<'s, S: Subject>(
        &self,
        count: usize,
        rank: fn(usize) -> usize,
        mut open: impl FnMut(usize) -> Result<Target<'s, S>, Failure>,
    ) -> Result<Vec<Target<'s, S>>, Failure> {
        let limit = self.arguments.check.duration;
        let opening = limit.map_or(MAX_OPENING_TIME, |limit| MAX_OPENING_TIME.min(*limit / 20));
        let mut targets: Vec<Target<'s, S>> = Vec::new();
        let mut status = Status::new(self.started);
        while targets.is_empty() || !self.is_over() {
            // The last quarter of the time opens no target, and goes first to those that would be inconclusive.
            let is_late = limit.is_some_and(|limit| self.ends_within(*limit / 4));
            let may_open = targets.is_empty() || !is_late;
            let is_active = |at: &usize| {
                let target = targets.get(*at);
                target.map_or(may_open, |target| !target.is_finished(self))
            };
            let next = (0..count).filter(is_active).min_by_key(|at| {
                let target = targets.get(*at);
                let elapsed = target.map_or(Duration::ZERO, Target::elapsed);
                let weighted = (elapsed + opening).as_nanos() * rank(*at) as u128;
                // A search without a limit may end at any time.
                let is_urgent = (is_late || limit.is_none())
                    && target.is_some_and(|target| !target.has_minimum_runs());
                (!is_urgent, weighted)
            });
            let Some(at) = next else { break };
            if at == targets.len() {
                targets.push(open(at)?);
            }
            let progress = targets[at].run_batch(self)?;
            status.update(progress, &targets);
            if progress.has_finding && self.arguments.first {
                break;
            }
        }
        status.print(&targets);
        Ok(targets)
    }
}

pub(super) fn fuzz(arguments: &Arguments) -> Result<Exit, Failure> {
    let check = &arguments.check;
    if check.save_first || check.runs.len() > 1 {
        return Err(Failure::usage(
            "fuzz takes no --save-first, and one number for --runs; `sibcheck check` takes more",
        ));
    }
    can_save(&check.results)?;
    let _results = IfEmpty::goes(&check.results);
    let seed = check.seed.unwrap_or_else(fresh_seed);
    let mut words: Vec<String> = super::command_line().skip(1).collect();
    words.extend(check.seed.is_none().then(|| format!("--seed={seed}")));
    let session = Session {
        arguments,
        listening: listen()?,
        started: Stopwatch::start(),
        seed: match check.shard {
            Shard::WHOLE => seed,
            shard => mixed(seed, shard.number().into()),
        },
        command: format!("sibcheck {}", shell_words::join(words)),
    };
    let mut report = Report {
        seed,
        command: session.command.clone(),
        threads: jobs(check),
        checked: Vec::new(),
        interrupted: None,
        shard: Shard::WHOLE,
    };
    match &check.bin {
        Some(command_line) => fuzz_program(&session, command_line, &mut report)?,
        None => fuzz_stores(&session, &mut report)?,
    }
    // Ctrl-C is the normal end of a search without a limit.
    let has_limit = check.duration.is_some() || !check.runs.is_empty();
    report.interrupted = session.listening.interrupt.signal().filter(|_| has_limit);
    tell(&report, &check.format, check.verbose)
}

fn fuzz_stores(session: &Session<'_>, report: &mut Report) -> Result<(), Failure> {
    let check = &session.arguments.check;
    let (stores, shapes) = stores_and_shapes(check)?;
    let open = |at: usize| {
        let (store, shape) = (&stores[at], shapes[at].clone());
        let levels = single_level(shape.faults.clone(), shape.bursts);
        let campaign = CampaignOn::new(store, shape, levels, session.seed);
        Target::new(session, campaign, &store.to_string(), "")
    };
    for target in session.search(stores.len(), |_| 1, open)? {
        report.checked.extend(target.results(check, None));
    }
    Ok(())
}

fn fuzz_program(
    session: &Session<'_>,
    command_line: &str,
    report: &mut Report,
) -> Result<(), Failure> {
    let check = &session.arguments.check;
    let _nodes = IfEmpty::goes(&folder_of_nodes(check));
    let mut detected = detect(
        check,
        command_line,
        Depth::Fuzz,
        &session.listening.interrupt,
    )?;
    let dialects = fitting(check, &detected.dialects)?;
    let slots: Vec<OnceCell<Prepared>> = dialects.iter().map(|_| OnceCell::new()).collect();
    let mut announced = Vec::new();
    let open = |at: usize| {
        let dialect = &dialects[at];
        let prepared = prepare(
            check,
            command_line,
            (&mut detected, dialect),
            (None, Depth::Fuzz),
        )?;
        let Prepared {
            subject,
            shape,
            rungs,
            inferred,
            ..
        } = slots[at].get_or_init(|| prepared);
        output::tell(&format!("searching in the dialect {}", Outside(dialect)));
        for line in inferred.lines() {
            if !announced.contains(&line) {
                output::tell(&format!("  {line}"));
                announced.push(line);
            }
        }
        // With equal seeds, all dialects would get the same faults.
        let seed = session.seed.wrapping_add(at as u64 * SEEDS_PER_DIALECT);
        let campaign = CampaignOn::new(subject, shape.clone(), rungs.clone(), seed);
        // All other inferences are part of the bounds.
        let disks = if inferred.replaces_disks() {
            " disks"
        } else {
            ""
        };
        let identity = format!("{command_line}{disks}");
        let mut target = Target::new(session, campaign, dialect.name(), &identity)?;
        target.search.replaces_disks = inferred.replaces_disks();
        Ok(target)
    };
    // The first few dialects cover most of the others.
    let rank = |at| match at {
        0 => 1,
        1..5 => 2,
        _ => 2 * at,
    };
    let targets = session.search(dialects.len(), rank, open)?;
    for (target, prepared) in targets
        .into_iter()
        .zip(slots.iter().filter_map(OnceCell::get))
    {
        let figures = figures(prepared, target.campaign());
        for mut checked in target.results(check, Some(&figures)) {
            if let Some(proof) = &mut checked.proof {
                prepared.inferred.annotate(proof);
            }
            report.checked.push(checked);
        }
    }
    list_unchecked(report, &detected.dialects);
    Ok(())
}
