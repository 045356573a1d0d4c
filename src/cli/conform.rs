//! `sibcheck conform`: checks what every store of a dialect has to do, and runs scripted cases.

use std::{
    env,
    path::{Path, PathBuf},
    time::Duration,
};

use clap::Args;
use sibcheck_base::files::{self, Temporary};
use sibcheck_campaign::RunError;
use sibcheck_checkers::outside;
use sibcheck_programs::{
    driver::{FailureKind, NodeNames, Prober, Program, converse},
    program_under_test::{ProgramUnderTest, Purpose, settle_time},
};
use sibcheck_reports::{
    ReportContent,
    conform::{CaseResult, Conformed, Ran, Report},
};
use sibcheck_simulator::{
    plans::{Shape, demands},
    protocol::Case,
    workloads::Dialect,
};

use crate::workloads::samples_of;

use super::{
    Exit, Failure, bin, dialect::GivenDialect, format::GivenFormat, lists, signals::listen,
};

/// Run a few fixed cases against a program, as a smoke test
#[derive(Debug, Args)]
#[command(after_help = "\
Without files a few operations are asked that every store of the dialect has to answer right, one
process after the other, and judged as by check; and without a dialect it is found out by asking. Where
a built-in dialect has published samples, what is different there is a note: habits such as msg_ids are
not demanded, unless --strict is given.
A case in a file is text; see corpora/conformance/. Lines are compared as JSON, in their order for each
destination; output beyond them is allowed, and every field counts.

Examples:
  sibcheck conform --bin 'python3 node.py'
  sibcheck conform --bin 'python3 node.py' --nodes 3
  sibcheck conform --bin 'python3 node.py' --dialect vc --strict
  sibcheck conform --bin ./node corpora/conformance/vc-write-read.txt")]
pub(super) struct Arguments {
    /// The program: its command line, as a shell would split it
    #[arg(long, value_name = "COMMAND")]
    bin: String,

    #[arg(long, value_name = "NAME|FILE", conflicts_with = "files", help = lists::dialects())]
    dialect: Option<GivenDialect>,

    /// The number of nodes; clients are spread over them
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=100), conflicts_with = "files")]
    nodes: u32,

    /// What the program's nodes are called: the first name, as in n0 or n1, a prefix, or a list [default: n1,
    /// unless the program needs n0]
    #[arg(long, value_name = "NAMES", conflicts_with = "files")]
    node_names: Option<NodeNames>,

    /// Fail on protocol errors that are normally tolerated, and on differences from the published
    /// samples, such as a node's own `msg_id`s
    #[arg(long)]
    strict: bool,

    #[command(flatten)]
    pub(super) format: GivenFormat,

    /// Files with cases
    files: Vec<PathBuf>,
}

pub(super) fn conform(arguments: &Arguments) -> Result<Exit, Failure> {
    let argv = bin::words(&arguments.bin)?;
    let listening = listen()?;
    let folder = Temporary::of_process("conform");
    let mut program = Program {
        guard: env::current_exe().ok(),
        names: arguments.node_names.clone().unwrap_or_default(),
        strict: arguments.strict,
        interrupt: listening.interrupt.clone(),
        ..Program::new(argv, Dialect::Vc, folder.path().to_owned())
    };
    let cases = arguments.files.iter().map(|file| read(file));
    let cases = cases.collect::<Result<Vec<_>, _>>()?;
    bin::look_up(&program)?;
    let mut report = Report::default();
    let mut tasks = Vec::new();
    if cases.is_empty() {
        program.dialect = if let Some(given) = &arguments.dialect {
            given.dialect.clone()
        } else {
            let mut trials = Prober::new(&program, arguments.nodes);
            let may_rename = arguments.node_names.is_none();
            let found =
                bin::found_out(&mut trials, false, may_rename, &listening.interrupt)?.remove(0);
            program.names = trials.names().clone();
            if found == Dialect::LinKv {
                tasks = trials.tasks();
            }
            found
        };
        report.dialect = Some(program.dialect.to_string());
        report.nodes = arguments.nodes;
        ask_all(program.clone(), arguments.nodes, &mut report)?;
        if arguments.nodes == 1 {
            compare_habits(&program, arguments.strict, &mut report)?;
        }
        for task in tasks {
            program.dialect = Dialect::Store(task);
            let first = report.cases.len();
            ask_all(program.clone(), arguments.nodes, &mut report)?;
            for case in &mut report.cases[first..] {
                case.name = format!("{}: {}", task.name(), case.name);
            }
            if arguments.nodes == 1 {
                compare_habits(&program, arguments.strict, &mut report)?;
            }
        }
    }
    for (number, (name, case)) in cases.into_iter().enumerate() {
        let result = run_case(&program, &case, number, &mut report);
        report.cases.push(Conformed { name, result });
    }
    if let Some(signal) = listening.interrupt.signal() {
        return Err(Failure {
            exit: Exit::Interrupted(signal),
            message: "interrupted before all was asked".to_owned(),
        });
    }
    arguments
        .format
        .print(false, ReportContent::Conform(&report))?;
    Ok(report.exit())
}

/// Checks everything that a store of the dialect has to do. Stops after a failure that does not depend on
/// what is asked.
fn ask_all(mut program: Program, nodes: u32, report: &mut Report) -> Result<(), Failure> {
    let mut shape = Shape {
        faults: Vec::new(),
        ..Shape::of_program(program.dialect.clone(), nodes)
    };
    // If its clock cannot be replaced, a program with timers runs in real time.
    settle_time(&mut program, None, &mut shape)
        .map_err(|error| Failure::usage(error.to_string()))?;
    let demands = demands(&program.dialect, &shape);
    let subject = ProgramUnderTest::new(program);
    for demand in demands {
        let observed = match subject.run(&demand.plan, Purpose::Repeat) {
            Ok(observed) => observed,
            Err(RunError::Machine(why)) => return Err(Failure::machine(why)),
            Err(RunError::Interrupted) => return Ok(()),
        };
        let name = demand.what.to_owned();
        let hopeless = observed.fails_whatever_is_asked();
        if observed.judged.run.machine_was_busy {
            report.machine_was_busy = true;
            let told = &observed.judged.told;
            let why = told.unknown().first().map(|unknown| told.why(unknown));
            let result = CaseResult::Failed(why.unwrap_or_default());
            report.cases.push(Conformed { name, result });
            break;
        }
        let Some(failure) = observed.failure else {
            let ran = Ran::new(&demand, observed.judged, &observed.trace);
            let result = CaseResult::Run(Box::new(ran));
            report.cases.push(Conformed { name, result });
            continue;
        };
        report.service_missing |= failure.kind() == FailureKind::Service;
        let result = CaseResult::Failed(failure.without_place().to_string());
        report.cases.push(Conformed { name, result });
        if hopeless {
            break;
        }
    }
    Ok(())
}

/// Compares a program with the published samples of its dialect. Differences are only notes, unless `strict`
/// makes them failures.
fn compare_habits(program: &Program, strict: bool, report: &mut Report) -> Result<(), Failure> {
    if !report.is_met() {
        return Ok(());
    }
    let name = program.dialect.to_string();
    let built_in = program.dialect.is_built_in();
    let samples = samples_of(&name).filter(|_| built_in);
    for (number, sample) in samples.enumerate() {
        let (name, script) = parse(sample.name, sample.text)?;
        let result = run_case(program, &script, number, report);
        if strict {
            report.cases.push(Conformed { name, result });
        } else {
            report.note(&name, &result);
        }
    }
    Ok(())
}

fn run_case(program: &Program, case: &Case, number: usize, report: &mut Report) -> CaseResult {
    let program = Program {
        folder: program.folder.join(format!("case-{number}")),
        ..program.clone()
    };
    let patience = Duration::from_millis(case.timeout_ms);
    match converse(&program, &case.input, case.expected.len(), patience) {
        Ok(lines) => CaseResult::Lines(case.difference(&lines)),
        Err(failure) => {
            report.machine_was_busy |= failure.kind() == FailureKind::BusyMachine;
            CaseResult::Failed(failure.without_place().to_string())
        }
    }
}

fn read(file: &Path) -> Result<(String, Case), Failure> {
    let name = outside::path(file).to_string();
    let words: Vec<String> = super::command_line().collect();
    let hint = bin::hint(&words, &name).map_or_else(String::new, |hint| format!("; {hint}"));
    let text = crate::text_file::read_text(file, files::Kind::Case).map_err(|error| {
        let message = format!("failed to read {name}: {error}{hint}");
        Failure::reading(&error, message)
    })?;
    parse(&name, &text).map_err(|failure| Failure {
        message: failure.message + &hint,
        ..failure
    })
}

fn parse(name: &str, text: &str) -> Result<(String, Case), Failure> {
    let case = Case::parse(text).map_err(|error| Failure::usage(format!("{name}: {error}")))?;
    Ok((name.to_owned(), case))
}
