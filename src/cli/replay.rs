//! `sibcheck replay`: checks saved cases.

use std::{
    ops::ControlFlow,
    path::{Path, PathBuf},
    sync::RwLock,
    time::Duration,
};

use clap::Args;
use sibcheck_base::{numbers::count, outside, temporary::Temporary};
use sibcheck_campaign::Shard;
use sibcheck_checkers::Outcome;
use sibcheck_engine::{KeptCase, pool};
use sibcheck_reports::ReportContent;
use sibcheck_results::ReplayResult;
use sibcheck_simulator::durations;
use sibcheck_stores::Store;

use super::{
    Exit, Failure,
    command_line::CommandLine,
    format::GivenFormat,
    library::LibraryFlags,
    option_flags::ReplayFlags,
    output,
    progress::ProgressTask,
    selection::{Selection, Subjects},
    terminal::Terminal,
};
use crate::{
    corpus::{TIMELINE_FILE, find},
    finding::FindingHandler,
    job::RESULTS_FOLDER,
    observer::Observer,
    profile::PLANS_FOLDER,
    replay::{
        CaseSource, Checked, ReplayCase, Worker, evidence::RunRecorder, scenario::ScenarioSubject,
    },
    settings::{NamedDialect, Options, Profile, store_bounds},
    subjects::{
        program::{SelectedProgram, has_fallen_back},
        replayer::{Replayer, ReplayersByFolder},
        scenario::SEED,
    },
};

/// The heading of the flags that a plan does not need, since it has their values.
const SCENARIOS: &str = "Scenarios";

/// Run scenarios, and rerun saved plans, histories, cases and fuzz inputs
#[derive(Debug, Args)]
#[command(mut_arg("nodes", |arg| arg.help_heading(SCENARIOS)))]
#[command(mut_arg("claim", |arg| arg.help_heading(SCENARIOS)))]
#[command(mut_arg("faults", |arg| arg.value_name("CHANGES")))]
#[command(after_help = "\
A case passes if it is valid, or if it gets the verdict that its file expects. A kept case also runs \
its plan as it was before shrinking, and variations of its timing. To run one plan alone, name its file; \
only a race, or a plan that was saved under other rules, then still gets its variations. That run, and any that fails, is saved in sibcheck-results/replays.

Examples:
  sibcheck replay
  sibcheck replay corpora/
  sibcheck replay --bin ./node missed-delete.scenario
  sibcheck replay sibcheck-results/dotted-seed-7/plan.json
  sibcheck replay --bin ./node --shrink sibcheck-results/program-seed-7/plan.json
  sibcheck replay --programs plans/programs.toml plans/
  sibcheck replay fuzz/artifacts/histories/crash-0123abcd")]
pub(super) struct Arguments {
    /// Files, or folders to be searched for them [default: the cases that `sibcheck keep` has kept]
    paths: Vec<PathBuf>,

    #[command(flatten)]
    selection: Selection,

    #[command(flatten)]
    library: LibraryFlags,

    /// A TOML file that names the program for the plans of each folder, as in "python" = "python3 node.py";
    /// folders are relative to the file
    #[arg(long, value_name = "FILE", conflicts_with_all = ["bin", "profile", "program_name"])]
    programs: Option<PathBuf>,

    /// Run scenarios on this built-in store
    #[arg(long, value_name = "NAME", conflicts_with_all = ["bin", "profile", "program_name", "programs"], help_heading = SCENARIOS)]
    store: Option<Store>,

    /// The dialect of the program, or its file [default: the first detected one that has the scenario's requests]
    #[arg(long, value_name = "NAME|FILE", conflicts_with = "store", help_heading = SCENARIOS)]
    dialect: Option<NamedDialect>,

    /// The seed of the nodes' randomness
    #[arg(long, default_value_t = SEED, help_heading = SCENARIOS)]
    seed: u64,

    /// Shrink failing plans further, then save and check the results
    #[arg(long)]
    shrink: bool,

    /// The time limit for shrinking each plan, such as 30s or 5m [default: as for check]
    #[arg(long, value_name = "TIME", requires = "shrink", value_parser = durations::parse)]
    shrink_for: Option<Duration>,

    /// Print all violations, and the timeline of each plan: its messages, faults and log lines
    #[arg(long)]
    verbose: bool,
    /// Where runs and shrunk plans are saved
    #[arg(long, value_name = "DIR", default_value = RESULTS_FOLDER)]
    results: PathBuf,

    /// The number of cases that run in parallel. A plan in real time always runs alone [default: 1; the variations of a kept
    /// case use all processors]
    #[arg(long, conflicts_with = "shrink", value_parser = clap::value_parser!(u16).range(1..=1_024))]
    jobs: Option<u16>,

    /// Only the case with this name or path
    #[arg(long, value_name = "NAME")]
    only: Option<PathBuf>,

    /// Print the paths of the cases instead of running them
    #[arg(long)]
    list: bool,

    #[command(flatten)]
    setup: ReplayFlags,

    #[arg(
        long,
        value_name = "K/N",
        help = format!("Run only shard K of N of the cases, as in 2/3. {}", super::shard::HELP),
        value_parser = super::shard::parse,
        default_value_t,
        hide_default_value = true,
        conflicts_with = "shrink"
    )]
    shard: Shard,

    #[command(flatten)]
    pub(super) format: GivenFormat,
}

impl Arguments {
    fn recorder(&self) -> RunRecorder<'_> {
        RunRecorder {
            results: &self.results,
            is_single: matches!(&self.paths[..], [path] if path.is_file()),
            is_verbose: self.verbose,
        }
    }

    /// The programs for the plans of each folder: those of `--programs`, or else the selected ones.
    fn replayers(
        &self,
        selected: &[SelectedProgram],
        overrides: &Options,
        folder: &Path,
    ) -> Result<ReplayersByFolder, Failure> {
        let listed = |line: &str| {
            let command = Some((line.to_owned(), PathBuf::new()));
            Replayer::new(
                Profile {
                    command,
                    overrides: overrides.clone(),
                    ..Profile::default()
                },
                folder,
            )
        };
        if let Some(file) = &self.programs {
            return ReplayersByFolder::read(file, listed);
        }
        let entry = |program: &SelectedProgram| {
            let plans = if selected.len() == 1 {
                "/".into()
            } else {
                program.plans().canonicalize().unwrap_or_default()
            };
            Ok((plans, Replayer::new(program.profile.clone(), folder)?))
        };
        selected
            .iter()
            .map(entry)
            .collect::<Result<_, _>>()
            .map(ReplayersByFolder)
    }

    /// The options that its flags set.
    fn overrides(&self) -> Result<Options, Failure> {
        let options = self.setup.options()?;
        if options.faults.is_some() {
            return Err(Failure::usage(
                "--faults: a saved plan has its own faults; give +NAME or -NAME",
            ));
        }
        Ok(options)
    }

    /// The paths to replay, each with the subjects for its cases. Nodes get folders in `folder`.
    fn sources(&self, folder: &Path, line: &CommandLine) -> Result<Vec<CaseSource>, Failure> {
        let overrides = self.overrides()?;
        let subjects = match (&self.programs, self.store) {
            (Some(_), _) | (_, Some(_)) => Subjects::default(),
            (None, None) => self.selection.subjects(
                &self.library,
                &overrides,
                self.dialect.as_ref(),
                &self.paths,
            )?,
        };
        let scenarios = ScenarioSubject {
            store: self
                .store
                .map(|store| store_bounds(&overrides, store))
                .transpose()?,
            seed: self.seed,
        };
        line.validate(&subjects)?;
        let Subjects {
            programs: selected,
            libraries,
            ..
        } = subjects;
        if selected.is_empty()
            && libraries.is_empty()
            && (self.shrink || overrides.node_names.is_some())
        {
            return Err(Selection::missing(if self.shrink {
                "--shrink"
            } else {
                "--node-names"
            }));
        }
        let sources: Vec<(PathBuf, &[SelectedProgram])> = match (&self.paths[..], &selected[..]) {
            ([], [SelectedProgram { has_file: true, .. }, ..]) => {
                let kept = selected.chunks(1).map(|one| (one[0].plans(), one));
                let (kept, absent): (Vec<_>, Vec<_>) = kept.partition(|(plans, _)| plans.exists());
                for (plans, _) in absent {
                    output::note(&format!("no kept plans in {}", outside::path(&plans)));
                }
                kept
            }
            ([], _) if !libraries.is_empty() => Vec::new(),
            ([], _) if Path::new(PLANS_FOLDER).exists() => vec![(PLANS_FOLDER.into(), &selected)],
            ([], _) if self.list => Vec::new(),
            ([], _) => {
                return Err(Failure::usage(
                    "give the <PATHS> to replay, or keep a failure with `sibcheck keep`",
                ));
            }
            (paths, _) => paths
                .iter()
                .map(|path| (path.clone(), &selected[..]))
                .collect(),
        };
        let source = |(path, own): (PathBuf, _)| {
            let folders = selected
                .iter()
                .map(SelectedProgram::plans)
                .chain([PLANS_FOLDER.into()]);
            let whole = path.canonicalize().unwrap_or_default();
            let is_kept = path.is_dir()
                && folders
                    .flat_map(|folder| folder.canonicalize())
                    .any(|folder| whole.starts_with(folder));
            Ok(CaseSource {
                is_kept,
                scenarios: scenarios.clone(),
                path,
                programs: self.replayers(own, &overrides, folder)?,
                library: match &libraries[..] {
                    [only] => Some(only.clone()),
                    _ => None,
                },
                has_only_scripts: self.library.library.is_some(),
            })
        };
        let mut sources = sources
            .into_iter()
            .map(source)
            .collect::<Result<Vec<_>, Failure>>()?;
        let kept = libraries
            .into_iter()
            .filter(|library| self.paths.is_empty() && library.scripts_folder().exists());
        sources.extend(kept.map(|library| CaseSource {
            path: library.scripts_folder(),
            programs: ReplayersByFolder::default(),
            library: Some(library),
            has_only_scripts: true,
            scenarios: ScenarioSubject::default(),
            is_kept: true,
        }));
        Ok(sources)
    }
}

/// The selected cases of the sources. Those that cannot be read are added to `replayed`.
fn find_cases<'s>(
    arguments: &Arguments,
    sources: &'s [CaseSource],
    replayed: &mut ReplayResult,
) -> Result<Vec<ReplayCase<'s>>, Failure> {
    let mut cases = Vec::new();
    for source in sources {
        match find(&source.path) {
            Ok(found) => cases.extend(found.into_iter().map(|saved| ReplayCase { saved, source })),
            // The first shard reports it for all.
            Err(_) if arguments.shard.number() > 1 => {}
            Err(error) => replayed.unreadable.push((source.path.clone(), error)),
        }
    }
    cases.retain(|case| !(case.source.is_kept && KeptCase::is_original(&case.saved.path)));
    if let Ok(replays) = arguments.recorder().folder().canonicalize() {
        // Otherwise each replay of a results folder would add cases to it.
        let is_replay = |path: &Path| {
            path.canonicalize()
                .is_ok_and(|path| path.starts_with(&replays))
        };
        cases.retain(|case| is_replay(&case.source.path) || !is_replay(&case.saved.path));
    }
    if let Some(only) = &arguments.only {
        cases.retain(|ReplayCase { saved, .. }| {
            saved.path == *only || saved.path.file_stem() == Some(only.as_os_str())
        });
        if cases.is_empty() && replayed.unreadable.is_empty() {
            return Err(Failure::usage(format!(
                "there is no case {}; --list prints them",
                outside::path(only)
            )));
        }
    }
    Ok(cases)
}

pub(super) fn replay(arguments: &Arguments, line: &CommandLine) -> Result<Exit, Failure> {
    let task = ProgressTask::begin("replaying");
    let folder = Temporary::new("replay").map_err(|error| Failure::machine(error.to_string()))?;
    let machine = RwLock::new(());
    let sources = arguments.sources(folder.path(), line)?;
    let threads = arguments.jobs.map_or_else(pool::processors, |_| 1);
    let terminal = Terminal::listen(&arguments.results)?;
    let uninterrupted = Terminal::new(&arguments.results);
    let mut workers: Vec<_> = (0..arguments.jobs.unwrap_or(1))
        .map(|number| Worker::new(number, &machine, arguments.recorder(), &terminal, threads))
        .collect();
    // An adapter that cannot be loaded is one error, not one for each script.
    for source in sources.iter().filter(|source| source.has_only_scripts) {
        source
            .library
            .as_ref()
            .map(|library| workers[0].runner(library))
            .transpose()?;
    }
    let mut replayed = ReplayResult {
        shard: arguments.shard,
        ..ReplayResult::default()
    };
    let cases = find_cases(arguments, &sources, &mut replayed)?;
    if arguments.list {
        let lines = cases
            .iter()
            .map(|case| format!("{}\n", outside::path(&case.saved.path)));
        output::print(&lines.collect::<Vec<_>>().concat())?;
        return replayed
            .unreadable
            .pop()
            .map_or(Ok(Exit::Holds), |(_, failure)| Err(failure));
    }
    let share = arguments.shard.share(cases.len() as u64);
    let here = |(number, case)| share.contains(&number).then_some(case);
    let mut cases: Vec<_> = (0..).zip(cases).filter_map(here).collect();
    let mut unfinished = Vec::new();
    if arguments.shrink {
        let handler = FindingHandler {
            observer: &terminal,
            shrink_for: arguments.shrink_for,
        };
        for mut case in std::mem::take(&mut cases) {
            if terminal.interrupt().is_raised() {
                unfinished.push(case.saved.path);
            } else {
                workers[0].shrink(&mut case, handler)?;
                cases.push(case);
            }
        }
        // Ctrl-C keeps the smallest plan so far, which still needs its verdict.
        if terminal.interrupt().is_raised() {
            workers[0].observer = &uninterrupted;
        }
    }
    unfinished.extend(check_all(cases, &mut workers, &terminal, &mut replayed));
    drop(task);
    let interrupted = terminal.interrupt().signal().map(Exit::Interrupted);
    if let (Some(exit), Some(first)) = (interrupted, unfinished.first()) {
        let cases = count(unfinished.len() as u64, "case");
        let message = format!(
            "interrupted: no verdict on {cases}, from {}",
            outside::path(first)
        );
        replayed
            .unreadable
            .push((first.clone(), Failure { exit, message }));
    }
    for worker in workers {
        worker.finish(&mut replayed);
    }
    replayed.has_fallen_back = has_fallen_back();
    let is_empty = replayed.cases.is_empty() && replayed.unreadable.is_empty();
    // There may be fewer cases than parts.
    if is_empty && arguments.shard == Shard::WHOLE {
        return Err(Failure {
            exit: Exit::Inconclusive,
            message: if arguments.paths.is_empty() {
                "no failure is kept yet; `sibcheck keep` adds one"
            } else {
                "the given paths contain no case to check"
            }
            .to_owned(),
        });
    }
    arguments
        .format
        .print(arguments.verbose, ReportContent::Replay(&replayed))?;
    for (_, failure) in &replayed.unreadable {
        output::print_error(&failure.message);
    }
    note_folders(&replayed);
    Ok(replayed.exit().and(interrupted.unwrap_or(Exit::Holds)))
}

/// Adds the verdicts on cases to `replayed`, and returns the paths of those that an interrupt has left without one.
fn check_all(
    cases: Vec<ReplayCase<'_>>,
    workers: &mut [Worker<'_>],
    terminal: &Terminal,
    replayed: &mut ReplayResult,
) -> Vec<PathBuf> {
    let check = |worker: &mut Worker<'_>, case: &ReplayCase<'_>| {
        let interrupt = worker.observer.interrupt();
        if interrupt.is_raised() {
            return None;
        }
        let Checked {
            verdict, finding, ..
        } = worker.check(case);
        let is_violation = verdict
            .as_ref()
            .is_ok_and(|result| result.outcome == Outcome::Violated && !result.as_expected);
        if is_violation {
            terminal.remember(format!("{} has failed", outside::path(&case.saved.path)));
        }
        // Any other result may be an effect of the signal.
        (is_violation || !interrupt.is_raised()).then_some((verdict, finding))
    };
    // One bad file must not hide the verdicts of the others.
    let verdicts = pool::map(cases.iter(), workers, check, |_| ControlFlow::Continue(()));
    let mut unfinished = Vec::new();
    for (ReplayCase { saved, .. }, verdict) in cases.into_iter().zip(verdicts) {
        match verdict {
            Some((Ok(verdict), finding)) => {
                replayed
                    .scripts
                    .extend(finding.map(|finding| (saved.path.clone(), finding)));
                replayed.cases.push((saved, verdict));
            }
            Some((Err(failure), _)) => replayed.unreadable.push((saved.path, failure)),
            None => unfinished.push(saved.path),
        }
    }
    unfinished
}

/// Says on stderr where the runs were saved. That differs from one replay to the next, which the report should not.
fn note_folders(replayed: &ReplayResult) {
    for (plan, run) in &replayed.runs {
        if let Some(folder) = &run.saved {
            let plan = outside::path(plan);
            let folder = outside::path(folder);
            output::note(&format!(
                "saved the run of {plan}; see {folder}/{TIMELINE_FILE}"
            ));
        }
    }
}
