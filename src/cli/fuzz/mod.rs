//! `sibcheck fuzz`: searches until it is stopped, in every dialect of a program or in built-in stores.

mod corpus;
mod status;
mod target;

use std::{cell::OnceCell, path::PathBuf, time::Duration};

use clap::{Args, Command, builder::Resettable};
use sibcheck_base::{files::IfEmpty, random::mixed, stopwatch::Stopwatch};
use sibcheck_campaign::{Shard, Subject};
use sibcheck_checkers::{Outcome, outside::Outside};
use sibcheck_reports::Checked;
use sibcheck_stores::Store;

use super::{
    Exit, Failure, bin,
    check::{
        flags,
        program::{add_figures, list_unchecked},
        store_settings,
    },
    conduct::inference,
    library::search::{Mode, search},
    output,
    results::{can_save, print_report},
    runs::Budget,
    selection::Selected,
    signals::{Listening, listen},
};
use crate::settings::{Depth, Options, Prepared};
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
    pub(super) check: flags::Arguments,

    /// Stop at the first finding that needs no guess; without a limit, at any
    #[arg(long)]
    first: bool,

    /// The folder of plans that reached new behaviour [default: corpus in --results]
    #[arg(long, value_name = "DIR")]
    corpus: Option<PathBuf>,

    /// Rerun plans that reached rare behaviour with another timing
    #[arg(long, conflicts_with = "no_feedback", hide_short_help = true)]
    mutate: bool,

    /// Neither read nor write the corpus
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
        .mut_arg("no_ladder", |arg| arg.hide(true))
        .mut_arg("save_first", |arg| arg.hide(true))
        .mut_arg("shard", |arg| {
            arg.help("Search with other seeds than the other machines, as in 2/3")
                .conflicts_with(Resettable::Reset)
                .requires(Resettable::Reset)
        })
}

/// The positions of a dialect among those of its store or program, and of that subject.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Slot {
    dialect: usize,
    subject: usize,
}

impl Slot {
    /// Its time is inversely proportional to this. The first few dialects cover most of the others.
    const fn rank(self) -> usize {
        match self.dialect {
            0 => 1,
            1..5 => 2,
            later => 2 * later,
        }
    }
}

/// What all targets of a command share.
struct Session<'a> {
    budget: &'a Budget,
    corpus: Option<PathBuf>,
    mutates: bool,
    stops_at_first: bool,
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
        let limit = self.budget.duration?;
        Some(limit.saturating_sub(self.started.elapsed()))
    }

    fn ends_within(&self, time: Duration) -> bool {
        self.time_left().is_some_and(|left| left <= time)
    }

    /// The number of runs after which a target is finished.
    fn max_runs(&self) -> u64 {
        let limit = self.budget.runs.first();
        limit.map_or(u64::MAX, |limit| (*limit).max(1))
    }

    /// The time for the next batch, which grows with the search.
    fn turn(&self) -> Duration {
        (self.started.elapsed() / 4).clamp(MIN_TURN, MAX_TURN)
    }

    fn has_limit(&self) -> bool {
        self.budget.duration.is_some() || !self.budget.runs.is_empty()
    }

    /// Searches in the targets that `open` creates for the slots when their turn comes. The slots are in the order of their
    /// dialects.
    fn search<'s, S: Subject>(
        &self,
        slots: &[Slot],
        open: impl FnMut(usize) -> Result<Target<'s, S>, Failure>,
    ) -> Result<Vec<Target<'s, S>>, Failure> {
        let mut targets = Vec::new();
        if let Err(failure) = self.take_turns(slots, &mut targets, open) {
            // A finding outranks the error in the report and in the exit code.
            if !targets.iter().any(Target::has_certain_finding) {
                return Err(failure);
            }
            output::complain(&failure.message);
        }
        Ok(targets)
    }

    fn take_turns<'s, S: Subject>(
        &self,
        slots: &[Slot],
        targets: &mut Vec<Target<'s, S>>,
        mut open: impl FnMut(usize) -> Result<Target<'s, S>, Failure>,
    ) -> Result<(), Failure> {
        let limit = self.budget.duration;
        let opening = limit.map_or(MAX_OPENING_TIME, |limit| MAX_OPENING_TIME.min(*limit / 20));
        let mut status = Status::new(self.started);
        // Every program has a result, however short the time is.
        let required = if S::IS_DETERMINISTIC {
            1
        } else {
            slots.partition_point(|slot| slot.dialect == 0)
        };
        while targets.len() < required || !self.is_over() {
            // The last quarter of the time opens no target, and goes first to those that would be inconclusive.
            let is_late = limit.is_some_and(|limit| self.ends_within(*limit / 4));
            let is_active = |at: &usize| {
                let target = targets.get(*at);
                target.map_or(!is_late, |target| !target.is_finished(self))
            };
            let next = (0..slots.len()).filter(is_active).min_by_key(|at| {
                let target = targets.get(*at);
                let elapsed = target.map_or(Duration::ZERO, Target::elapsed);
                let weighted = (elapsed + opening).as_nanos() * slots[*at].rank() as u128;
                // A search without a limit may end at any time.
                let is_urgent = (is_late || limit.is_none())
                    && target.is_some_and(|target| !target.has_minimum_runs());
                (!is_urgent, weighted)
            });
            let Some(at) = Some(targets.len()).filter(|at| *at < required).or(next) else {
                break;
            };
            if at == targets.len() {
                targets.push(open(at)?);
            }
            let related = targets
                .iter()
                .zip(slots)
                .filter(|(_, slot)| slot.subject == slots[at].subject);
            let refuted: Vec<_> = related
                .flat_map(|(target, _)| target.refuted.clone())
                .collect();
            let target = &mut targets[at];
            target.withdraw(&refuted)?;
            let has_new_behaviour = target.run_batch(self)?;
            // A search with a limit makes them at its end, where they take no time from the random runs.
            if !self.has_limit() && target.has_minimum_runs() {
                target.run_directed(self)?;
            }
            let has_found =
                target.has_certain_finding() || !self.has_limit() && !target.refuted.is_empty();
            status.update(has_new_behaviour, targets);
            if has_found && self.stops_at_first {
                break;
            }
        }
        for at in 0..targets.len() {
            if !(self.stops_at_first && targets.iter().any(Target::has_certain_finding)) {
                targets[at].run_directed(self)?;
            }
        }
        status.print(targets);
        Ok(())
    }
}

pub(super) fn fuzz(arguments: &Arguments) -> Result<Exit, Failure> {
    let (check, budget) = (&arguments.check, &arguments.check.budget);
    if budget.save_first || budget.runs.len() > 1 {
        return Err(Failure::usage(
            "fuzz takes no --save-first, and one number for --runs; `sibcheck check` takes more",
        ));
    }
    if let Some(adapter) = check.library.adapter() {
        let mode = if arguments.first {
            Mode::FuzzUntilFirst
        } else {
            Mode::Fuzz
        };
        return search(adapter, mode, budget, &check.format);
    }
    let programs = check.programs()?;
    can_save(&budget.results)?;
    let _results = IfEmpty::goes(&budget.results);
    let mut report = budget.new_report();
    let mut words: Vec<String> = super::command_line().skip(1).collect();
    words.extend(
        budget
            .seed
            .is_none()
            .then(|| format!("--seed={}", report.seed)),
    );
    (report.command, report.shard) = (
        format!("sibcheck {}", shell_words::join(words)),
        Shard::WHOLE,
    );
    let corpus = arguments
        .corpus
        .clone()
        .unwrap_or_else(|| budget.results.join("corpus"));
    let session = Session {
        budget,
        corpus: (!arguments.no_feedback).then_some(corpus),
        mutates: arguments.mutate,
        stops_at_first: arguments.first,
        listening: listen()?,
        started: Stopwatch::start(),
        seed: match budget.shard {
            Shard::WHOLE => report.seed,
            shard => mixed(report.seed, shard.number().into()),
        },
        command: report.command.clone(),
    };
    report.checked = match &programs[..] {
        [] => fuzz_stores(&session, &check.store, &check.options()?)?,
        programs => fuzz_programs(&session, programs)?,
    };
    // Ctrl-C is the normal end of a search without a limit.
    report.interrupted = session
        .listening
        .interrupt
        .signal()
        .filter(|_| session.has_limit());
    print_report(&report, &check.format, check.verbose)
}

fn fuzz_stores(
    session: &Session<'_>,
    named: &[Store],
    options: &Options,
) -> Result<Vec<Checked>, Failure> {
    let stores = store_settings(named, options)?;
    let slots: Vec<_> = (0..stores.len())
        .map(|subject| Slot {
            dialect: 0,
            subject,
        })
        .collect();
    let targets = session.search(&slots, |at| {
        let (store, settings) = &stores[at];
        Target::new(
            session,
            (store, settings),
            session.seed,
            (&store.to_string(), ""),
        )
    })?;
    let results = targets
        .into_iter()
        .flat_map(|mut target| target.take_results(session.budget));
    Ok(results
        .map(|checked| Checked {
            asked: options.named_faults().to_vec(),
            ..checked
        })
        .collect())
}

fn fuzz_programs(session: &Session<'_>, programs: &[Selected]) -> Result<Vec<Checked>, Failure> {
    let folder = session.budget.nodes_folder();
    let _nodes = IfEmpty::goes(&folder);
    let (mut detected, mut slots) = (Vec::new(), Vec::new());
    for (subject, program) in programs.iter().enumerate() {
        let probes = bin::probe(
            &program.profile,
            &folder,
            Depth::Fuzz,
            &session.listening.interrupt,
        )?;
        for evidence in &probes.extensions {
            output::tell(&format!("inferred {evidence}; --dialect replaces it"));
        }
        let dialects = probes.dialects()?;
        slots.extend((0..dialects.len()).map(|dialect| Slot { dialect, subject }));
        detected.push((probes, dialects, Vec::new()));
    }
    slots.sort_unstable();
    let cells: Vec<OnceCell<Prepared>> = slots.iter().map(|_| OnceCell::new()).collect();
    let mut targets = session.search(&slots, |at| {
        let Slot { dialect, subject } = slots[at];
        let ((probes, dialects, announced), profile) =
            (&mut detected[subject], &programs[subject].profile);
        let prepared = probes.prepare(&dialects[dialect], None)?;
        let Prepared {
            subject,
            settings,
            facts,
            ..
        } = cells[at].get_or_init(|| prepared);
        let (name, of) = (
            subject.dialect().name(),
            profile.name.as_ref().map(|name| format!(" of {name}")),
        );
        output::tell(&format!(
            "searching in the dialect {}{}",
            Outside(name),
            of.unwrap_or_default()
        ));
        for line in settings
            .inferred
            .iter()
            .copied()
            .map(inference)
            .chain(facts.unknowns())
        {
            if !announced.contains(&line) {
                output::tell(&format!("  {line}"));
                announced.push(line);
            }
        }
        // With equal seeds, all dialects would get the same faults.
        let seed = session
            .seed
            .wrapping_add(dialect as u64 * SEEDS_PER_DIALECT);
        Target::new(
            session,
            (subject, settings),
            seed,
            (name, profile.command_line()),
        )
    })?;
    let mut all = Vec::new();
    for (subject, program) in programs.iter().enumerate() {
        let (mut results, mut unfinished) = (Vec::new(), Vec::new());
        let opened = targets
            .iter_mut()
            .zip(cells.iter().filter_map(OnceCell::get));
        for ((target, prepared), _) in opened
            .zip(&slots)
            .filter(|(_, slot)| slot.subject == subject)
        {
            let lacked_time = !target.has_minimum_runs() && !target.is_finished(session);
            for mut checked in target.take_results(session.budget) {
                add_figures(&mut checked, program, prepared, target.campaign());
                let is_open =
                    lacked_time && checked.proof.is_none() && checked.outcome() == Outcome::Unknown;
                if is_open {
                    &mut unfinished
                } else {
                    &mut results
                }
                .push(checked);
            }
        }
        // A dialect that had too little time counts as one that had none, unless no other has tested shared state.
        if !results
            .iter()
            .flat_map(|checked| &checked.program)
            .any(|figures| figures.dialect.has_shared_state())
        {
            results.append(&mut unfinished);
        }
        list_unchecked(&mut results, program, &detected[subject].0.spoken);
        all.append(&mut results);
    }
    Ok(all)
}
