//! `sibcheck replay`: judges saved cases.

use std::{
    io,
    path::{Path, PathBuf},
};

use clap::Args;
use sibcheck_base::files::{self, Temporary};
use sibcheck_campaign::{RunError, Shard};
use sibcheck_checkers::Outcome;
use sibcheck_programs::{
    driver::{NodeNames, Program},
    program_under_test::{FirstFailure, ProgramUnderTest, Purpose},
};
use sibcheck_reports::{Replayed, ReportContent};
use sibcheck_simulator::{
    plans::{Plan, PlanFile},
    workloads::Dialect,
};

use crate::corpus::{CorpusError, find};

use super::{
    Exit, Failure, bin,
    format::GivenFormat,
    network, output,
    programs::Programs,
    sighting::{Handling, follow_up},
    signals::{Listening, listen},
};

/// Rerun saved plans, histories, cases and fuzz inputs
#[derive(Debug, Args)]
#[command(after_help = "\
A case that names the verdict it expects must get it; any other must be valid.

Examples:
  sibcheck replay corpora/
  sibcheck replay sibcheck-results/dotted-seed-7/plan.json
  sibcheck replay --bin ./node --shrink sibcheck-results/program-seed-7/plan.json
  sibcheck replay --programs plans/programs.toml plans/
  sibcheck replay fuzz/artifacts/histories/crash-0123abcd")]
pub(super) struct Arguments {
    /// Files, or folders to be searched for them
    #[arg(required = true)]
    paths: Vec<PathBuf>,

    /// The program on which plans that were made for a program are run
    #[arg(long, value_name = "COMMAND")]
    bin: Option<String>,

    /// A TOML file that names the program for the plans of each folder, as in "python" = "python3 node.py";
    /// folders are given from where the file is
    #[arg(long, value_name = "FILE", conflicts_with = "bin")]
    programs: Option<PathBuf>,

    /// What the program's nodes are called, unless the plan's origin says it
    #[arg(long, value_name = "NAMES", requires = "bin", default_value_t)]
    node_names: NodeNames,

    /// Shrink failing plans further, then save and check the results
    #[arg(long, requires = "bin")]
    shrink: bool,

    /// How long each plan is shrunk at most, such as 30s or 5m [default: 10s, or up to 25s for a program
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
    setup: network::Arguments,

    /// Check only a part of the cases, as in 2/3 for the second third; `sibcheck merge` combines the reports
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

impl Arguments {
    /// Applies the options to a saved plan and to the program that runs it.
    fn adapt(&self, plan: &mut Plan, program: &mut Program) {
        if let Some(network) = self.setup.network {
            *plan = plan.on_network(network);
        }
        program.start_patience = self.setup.start_patience(plan.network_kind());
    }
}

/// Shrinks a plan further if it fails on the program. Returns the path of the smallest plan.
fn shrink(
    arguments: &Arguments,
    program: &Program,
    path: &Path,
    listening: &Listening,
) -> Result<PathBuf, Failure> {
    let read = crate::text_file::read_text(path, files::Kind::Plan).ok();
    let Some(PlanFile { mut plan, .. }) = read.and_then(|text| PlanFile::read(&text).ok()) else {
        // It is judged as it is, which tells what is wrong with it.
        return Ok(path.to_owned());
    };
    let Some(dialect) = plan.program.clone() else {
        return Ok(path.to_owned());
    };
    let mut program = Program {
        interrupt: listening.interrupt.clone(),
        ..program.for_plan(dialect, &plan)
    };
    arguments.adapt(&mut plan, &mut program);
    let subject = ProgramUnderTest::new(program);
    let observed = match subject.run(&plan, Purpose::Search) {
        Ok(observed) => observed,
        Err(RunError::Machine(why)) => return Err(Failure::machine(why)),
        Err(RunError::Interrupted) => return Ok(path.to_owned()),
    };
    if observed.judged.told.outcome() != Outcome::Violated && observed.failure.is_none() {
        return Ok(path.to_owned());
    }
    let sighting = FirstFailure {
        seed: plan.network.seed,
        command: String::new(),
        plan,
        observed,
    };
    let handling = Handling {
        results: &arguments.results,
        shrink_for: arguments.shrink_for.map(Into::into),
    };
    let proof = follow_up(&subject, handling, listening, sighting);
    let (before, after) = (proof.original, proof.shrunk.plan.operations());
    output::tell(&format!("shrunk from {before} to {after} operations"));
    let folder = proof.saved.map_err(Failure::machine)?;
    Ok(folder.join("plan.json"))
}

pub(super) fn replay(arguments: &Arguments) -> Result<Exit, Failure> {
    let folder = Temporary::of_process("replay");
    let make = |command_line: &str| {
        let argv = bin::words(command_line)?;
        let program = Program {
            guard: std::env::current_exe().ok(),
            names: arguments.node_names.clone(),
            ..Program::new(argv, Dialect::Vc, folder.path().to_owned())
        };
        bin::look_up(&program)?;
        Ok(program)
    };
    let program = arguments.bin.as_deref().map(make).transpose()?;
    let mut replayed = Replayed {
        shard: arguments.shard,
        ..Replayed::default()
    };
    let mut cases = Vec::new();
    let mut paths = arguments.paths.clone();
    if let Some(program) = program.as_ref().filter(|_| arguments.shrink) {
        let listening = listen()?;
        for path in &mut paths {
            *path = shrink(arguments, program, path, &listening)?;
        }
    }
    let programs = match (&arguments.programs, program) {
        (Some(file), _) => Programs::read(file, make)?,
        (None, program) => program.map(Programs::one).unwrap_or_default(),
    };
    for path in &paths {
        match find(path) {
            Ok(found) => cases.extend(found),
            // The first part tells it for all.
            Err(_) if arguments.shard.number() > 1 => {}
            Err(error) => replayed.unreadable.push((path.clone(), to_failure(error))),
        }
    }
    let share = arguments.shard.share(cases.len() as u64);
    let here = |(number, case)| share.contains(&number).then_some(case);
    for case in (0..).zip(cases).filter_map(here) {
        // One bad file must not hide the verdicts of the others.
        match case.judge_adapted(programs.of(&case.path), &|plan, program| {
            arguments.adapt(plan, program);
        }) {
            Ok(verdict) => replayed.judged.push((case.into(), verdict)),
            Err(error) => replayed.unreadable.push((case.path, to_failure(error))),
        }
    }
    let is_empty = replayed.judged.is_empty() && replayed.unreadable.is_empty();
    // There may be fewer cases than parts.
    if is_empty && arguments.shard == Shard::WHOLE {
        return Err(Failure {
            exit: Exit::Inconclusive,
            message: "there is no case to be judged in what was given".to_owned(),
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
