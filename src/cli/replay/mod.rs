//! `sibcheck replay`: judges saved cases.

use std::{
    cell::Cell,
    io,
    path::{Path, PathBuf},
};

use clap::Args;
use sibcheck_base::files::{self, Temporary};
use sibcheck_campaign::{Assumptions, FirstFailure, Purpose, RunError, Shard};
use sibcheck_programs::{driver::NodeNames, program_under_test::ProgramUnderTest};
use sibcheck_reports::{Replayed, ReportContent, cases::Kind};
use sibcheck_simulator::plans::{PlanFile, Time};

use super::{
    Exit, Failure,
    finding::Handling,
    format::GivenFormat,
    library::{LibraryFlags, replay::ScriptRunner, scripts_folder},
    output,
    profile_flags::NetworkFlags,
    programs::{Programs, Replayer},
    selection::{Selected, Selection},
    signals::listen,
};
use crate::{
    corpus::{CorpusError, find},
    profile::PLANS_FOLDER,
    settings::{Options, Profile},
};

/// Rerun saved plans, histories, cases and fuzz inputs
#[derive(Debug, Args)]
#[command(after_help = "\
A case that names the verdict it expects must get it; any other must be valid.

Examples:
  sibcheck replay
  sibcheck replay corpora/
  sibcheck replay sibcheck-results/dotted-seed-7/plan.json
  sibcheck replay --bin ./node --shrink sibcheck-results/program-seed-7/plan.json
  sibcheck replay --programs plans/programs.toml plans/
  sibcheck replay fuzz/artifacts/histories/crash-0123abcd")]
pub(super) struct Arguments {
    /// Files, or folders to be searched for them [default: the plans that `sibcheck keep` has kept]
    paths: Vec<PathBuf>,

    #[command(flatten)]
    selection: Selection,

    #[command(flatten)]
    library: LibraryFlags,

    /// A TOML file that names the program for the plans of each folder, as in "python" = "python3 node.py";
    /// folders are relative to the file
    #[arg(long, value_name = "FILE", conflicts_with_all = ["bin", "profile", "program_name"])]
    programs: Option<PathBuf>,

    /// What the program's nodes are called [default: as in the plan]
    #[arg(long, value_name = "NAMES")]
    node_names: Option<NodeNames>,

    /// Shrink failing plans further, then save and check the results
    #[arg(long)]
    shrink: bool,

    /// The time limit for shrinking each plan, such as 30s or 5m [default: 10s, or up to 25s for a program
    /// that is slow]
    #[arg(long, value_name = "TIME", requires = "shrink")]
    shrink_for: Option<humantime::Duration>,

    /// Where shrunk plans are saved
    #[arg(
        long,
        value_name = "DIR",
        default_value = "sibcheck-results",
        requires = "shrink"
    )]
    results: PathBuf,

    #[command(flatten)]
    setup: NetworkFlags,

    /// Check only one shard of the cases, as in 2/3 for the second third; `sibcheck merge` combines the reports
    #[arg(
        long,
        value_name = "K/N",
        default_value_t,
        hide_default_value = true,
        conflicts_with = "shrink"
    )]
    shard: Shard,

    #[command(flatten)]
    pub(super) format: GivenFormat,
}

/// Shrinks a plan further if it fails on the program, and returns the path of the smallest plan. Anything else is left to
/// the replay, which reports what is wrong with it.
fn shrink(
    path: &Path,
    replayer: &Replayer,
    handling: Handling<'_>,
) -> Option<Result<PathBuf, Failure>> {
    let text = crate::text_file::read_text(path, files::Kind::Plan).ok()?;
    let mut file = PlanFile::read(&text)
        .ok()
        .filter(|file| file.plan.program.is_some())?;
    let mut program = replayer.adapt(&mut file);
    program.interrupt = handling.listening.interrupt.clone();
    let subject = ProgramUnderTest::for_replay(program, &file).ok()?;
    let PlanFile { plan, setup, .. } = file;
    let observed = match subject.run(&plan, Purpose::Search) {
        Ok(observed) if observed.is_finding() => observed,
        Err(RunError::Machine(why)) => return Some(Err(Failure::machine(why))),
        _ => return None,
    };
    let needs = Assumptions::of_saved(setup.assumes);
    let failure = FirstFailure {
        seed: plan.network.seed,
        command: String::new(),
        plan,
        observed,
    };
    let proof = handling.follow_up(&subject, failure, needs).proof;
    let (before, after) = (proof.original, proof.shrunk.plan.operations());
    output::tell(&format!("shrunk from {before} to {after} operations"));
    Some(
        proof
            .saved
            .map(|folder| folder.join("plan.json"))
            .map_err(Failure::machine),
    )
}

impl Arguments {
    /// The paths to replay, each with the programs for its plans. Nodes get folders in `folder`.
    fn sources(&self, folder: &Path) -> Result<Vec<(PathBuf, Programs)>, Failure> {
        if let Some(adapter) = self.library.adapter() {
            let kept = Some(scripts_folder(&adapter.path))
                .filter(|kept| self.paths.is_empty() && kept.exists());
            return Ok(self
                .paths
                .iter()
                .cloned()
                .chain(kept)
                .map(|path| (path, Programs([].into())))
                .collect());
        }
        let overrides = Options {
            node_names: self.node_names.clone(),
            network: self.setup.network,
            start_patience: self.setup.start_patience,
            ..Options::default()
        };
        let selected = match self.programs {
            Some(_) => Vec::new(),
            None => self.selection.programs(&overrides, None, &self.paths)?,
        };
        if selected.is_empty() && (self.shrink || self.node_names.is_some()) {
            return Err(Selection::missing(if self.shrink {
                "--shrink"
            } else {
                "--node-names"
            }));
        }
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
        let programs = |selected: &[Selected]| -> Result<Programs, Failure> {
            if let Some(file) = &self.programs {
                return Programs::read(file, listed);
            }
            let entry = |program: &Selected| {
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
                .map(Programs)
        };
        let sources: Vec<(PathBuf, &[Selected])> = match (&self.paths[..], &selected[..]) {
            ([], [Selected { has_file: true, .. }, ..]) => {
                let kept = selected.chunks(1).map(|one| (one[0].plans(), one));
                let (kept, absent): (Vec<_>, Vec<_>) = kept.partition(|(plans, _)| plans.exists());
                for (plans, _) in absent {
                    output::tell(&format!(
                        "no kept plans in {}",
                        sibcheck_checkers::outside::path(&plans)
                    ));
                }
                kept
            }
            ([], _) if Path::new(PLANS_FOLDER).exists() => vec![(PLANS_FOLDER.into(), &selected)],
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
        sources
            .into_iter()
            .map(|(path, selected)| Ok((path, programs(selected)?)))
            .collect()
    }
}

pub(super) fn replay(arguments: &Arguments) -> Result<Exit, Failure> {
    let folder = Temporary::of_process("replay");
    let sources = arguments.sources(folder.path())?;
    let mut library = arguments
        .library
        .adapter()
        .map(ScriptRunner::new)
        .transpose()?;
    let listening = (arguments.shrink && library.is_none())
        .then(listen)
        .transpose()?;
    let mut replayed = Replayed {
        shard: arguments.shard,
        ..Replayed::default()
    };
    let mut cases = Vec::new();
    for (path, programs) in &sources {
        match find(path) {
            Ok(found) => cases.extend(
                found
                    .into_iter()
                    .map(|case| (case.path == *path, programs.of(&case.path), case)),
            ),
            // The first part tells it for all.
            Err(_) if arguments.shard.number() > 1 => {}
            Err(error) => replayed.unreadable.push((path.clone(), to_failure(error))),
        }
    }
    let has_traced = Cell::new(false);
    let share = arguments.shard.share(cases.len() as u64);
    let here = |(number, case)| share.contains(&number).then_some(case);
    for (is_named, replayer, mut case) in (0..).zip(cases).filter_map(here) {
        if let (Some(listening), Some(replayer), Kind::Plan, true) =
            (&listening, replayer, case.kind, is_named)
        {
            let handling = Handling {
                results: &arguments.results,
                shrink_for: arguments.shrink_for.map(Into::into),
                listening,
            };
            case.path = shrink(&case.path, replayer, handling).unwrap_or(Ok(case.path))?;
        }
        let verdict = if let Some(library) = &mut library {
            if arguments.shrink {
                case.path = library
                    .shrink(
                        &case.path,
                        &arguments.results,
                        arguments.shrink_for.map(Into::into),
                    )
                    .unwrap_or(case.path);
            }
            library.judge(&case.path).map(|(verdict, finding)| {
                replayed
                    .scripts
                    .extend(finding.map(|finding| (case.path.clone(), finding)));
                verdict
            })
        } else {
            case.judge_on(&|file| {
                let program = replayer?.adapt(file);
                has_traced.set(has_traced.get() || file.plan.time == Time::Virtual);
                Some(program)
            })
            .map_err(to_failure)
        };
        // One bad file must not hide the verdicts of the others.
        match verdict {
            Ok(verdict) => replayed.judged.push((case.into(), verdict)),
            Err(failure) => replayed.unreadable.push((case.path, failure)),
        }
    }
    replayed.has_random_addresses = has_traced.get() && sibcheck_process::addresses_stay_random();
    let is_empty = replayed.judged.is_empty() && replayed.unreadable.is_empty();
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
        .print(false, ReportContent::Replay(&replayed))?;
    for (_, failure) in &replayed.unreadable {
        output::complain(&failure.message);
    }
    Ok(replayed.exit())
}

/// The failure to report, with an exit code that says what was at fault.
fn to_failure(failed: CorpusError) -> Failure {
    let failed = match failed {
        CorpusError::Node { path, failure } => CorpusError::Node {
            path,
            // The folder of the run is removed, so the message must not name it.
            failure: failure.without_place(),
        },
        other => other,
    };
    let message = failed.to_string();
    match failed {
        CorpusError::Io { error, .. } if error.kind() == io::ErrorKind::NotFound => {
            Failure::usage(message)
        }
        CorpusError::Io { .. } | CorpusError::Run { .. } => Failure::machine(message),
        CorpusError::Node { .. } => Failure {
            exit: Exit::Node,
            message,
        },
        CorpusError::Malformed { .. } => Failure::usage(message),
    }
}
